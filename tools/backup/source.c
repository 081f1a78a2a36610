/* Turns the flags of source.h into the bucket's settings, and opens a cluster's folder with them. */
#include "tools/backup/source.h"
#include "base/text/properties.h"
#include "base/text/text.h"
#include "tools/backup/points.h"
#include "tools/backup/threads.h"
#include "tools/cli/message.h"
#include "tools/cli/screen.h"
#include "tools/metadata/point.h"
#include "tools/node/storage.h"
#include <unistd.h>

enum {
    FOLDERS_MAX = 100,            /* the search for the cluster looks at no more folders */
    PATIENCE_MS = 10 * 60 * 1000, /* for how long a request waits out an outage of the S3 server */
};

const char *backup_time_text(struct arena *a, int64_t ms)
{
    return moment_format(ms, arena_alloc(a, MOMENT_TEXT_LEN + 1));
}

bool backup_source_check(struct backup_source *s, enum err err)
{
    if (err)
        tool_fail(s->t, "%s", s->call.why);
    return !err;
}

static bool concerns_bucket(struct slice name)
{
    return slice_starts_with(name, "bucket.") || slice_starts_with(name, "backup.") ||
           slice_starts_with(name, "config.providers");
}

/* The file's other settings are left out, because they may name machines and files that are lost. */
bool backup_add_settings(struct tool *t, const char *path, const char *flag, struct backup_settings *to)
{
    const struct flag_value *given = flag_list(&t->flags, flag);
    struct properties file = {0};

    if (path && !tool_read_properties(t, path, &file))
        return false;
    each (property, file)
        if (concerns_bucket(SLICE(property->name)))
            *vector_add(&t->arena, to) = arena_printf(&t->arena, "%s=%s", property->name, property->value);
    for (int i = 0; i < given->n; i++)
        *vector_add(&t->arena, to) = given->list[i];
    return true;
}

bool backup_add_source_settings(struct tool *t, struct backup_settings *to)
{
    const char *path = flag_text(&t->flags, "config");
    const char *url = flag_text(&t->flags, "bucket");
    /* Packaged settings that this user can't read are an error, unless the flags may be enough without
     * them. */
    const bool has_own_settings = url || flag_list(&t->flags, "set")->n > 0;

    if (!path && access(PACKAGED_SETTINGS, has_own_settings ? R_OK : F_OK) == 0)
        path = PACKAGED_SETTINGS;
    if (!backup_add_settings(t, path, "set", to))
        return false;
    if (url)
        *vector_add(&t->arena, to) = arena_printf(&t->arena, "bucket.url=%s", url);
    return true;
}

bool backup_flags_name_bucket(struct tool *t)
{
    const struct flag_value *sets = flag_list(&t->flags, "set");

    for (int i = 0; i < sets->n; i++)
        if (slice_starts_with(SLICE(sets->list[i]), "bucket.url"))
            return true;
    return flag_given(&t->flags, "bucket") || flag_given(&t->flags, "config");
}

struct config *backup_load_settings(struct tool *t, const struct backup_settings *settings)
{
    /* With `data` set, the presets of a single node supply all other settings that a node must have. */
    const struct node_source node = {
        .sets = settings->v, .n_sets = settings->n, .data = ".", .port = NODE_PORT};

    return storage_load_node_config(t, &node, &(struct node_presets){0});
}

/* Tells the user that a request waits for the bucket. This runs on any thread, so it can't use tool_warn().
 * At a terminal, the text replaces the line that shows the progress. */
static void announce_wait(void *tool, const char *text)
{
    const struct tool *t = tool;
    struct bytes line = {.heap = t->heap};

    bytes_printf(&line, "%s%s\n", screen_is_terminal(t) ? "\r\033[K" : "", text);
    t->world->write(t->world->arg, STDERR_FILENO, bytes_slice(&line));
    bytes_drop(&line);
}

struct bucket *backup_open_folder(struct tool *t, const struct config *settings, const char *folder,
                                  char why[BUCKET_WHY_MAX])
{
    struct bucket *b = bucket_open(t->io, settings, folder, why);

    if (b)
        bucket_set_patience(b, (struct bucket_patience){PATIENCE_MS, announce_wait, t});
    return b;
}

static void close_folder(struct backup_source *s)
{
    if (s->call.bucket)
        bucket_close(s->call.bucket);
    s->call.bucket = NULL;
}

static bool open_folder(struct backup_source *s, const char *folder)
{
    close_folder(s);
    s->call.bucket = backup_open_folder(s->t, s->settings, folder, s->call.why);
    return backup_source_check(s, s->call.bucket ? E_OK : E_INVALID_CONFIG);
}

/* The ids of the clusters that have a folder in the bucket. */
struct folders {
    VECTOR(const char *);
    struct arena *arena;
};

/* Adds a listed folder if its name is a cluster id. A listing may repeat a name. */
static bool add_folder(void *arg, const char *name, int64_t size)
{
    struct folders *f = arg;
    const struct slice id = slice_of(name, strcspn(name, "/"));

    (void)size;
    each_value (known, *f)
        if (slice_is(id, known))
            return true;
    if (uuid_parse(id, &(struct uuid){{0}}))
        *vector_add(f->arena, f) = arena_str(f->arena, id);
    return f->n < FOLDERS_MAX;
}

/* Fails the command with a list of the clusters, from which the user must choose. */
static void ask_for_cluster(struct backup_source *s, const struct folders *f)
{
    const char *lines = "";

    each_value (id, *f) {
        struct point_ids points;

        if (!open_folder(s, id) || !backup_source_check(s, points_list(&s->call, f->arena, &points)))
            return;
        const char *time = points.n ? backup_time_text(f->arena, points.v[points.n - 1].stamp.ms) : "none";
        lines = arena_printf(f->arena, "%s\n  --cluster-id=%s   last restore point: %s", lines, id, time);
    }
    tool_usage(s->t, "the bucket has several clusters; choose one:");
    message_warn_lines(s->t, SLICE(lines));
}

/* Removes the clusters from `f` that a restore into the cluster `target` hardly means. Those are the clusters
 * without a point, and the target itself, unless an earlier cluster had the same id. The last remaining
 * cluster always stays, so that an error can name it. */
static bool keep_restorable(struct backup_source *s, struct folders *f, const char *target)
{
    for (int i = f->n - 1; i >= 0 && f->n > 1; i--) {
        struct folder_points points;

        if (!open_folder(s, f->v[i]) || !backup_list_points(s, &points))
            return false;
        const bool has_only_points_of_target = points.lineages.n == 1 && strcmp(f->v[i], target) == 0;
        if (points.lineages.n == 0 || has_only_points_of_target)
            vector_remove(f, i, 1);
    }
    return true;
}

/* Sets s->cluster_id if the bucket has exactly one cluster that can be meant. Otherwise fails the command. */
static bool find_cluster(struct backup_source *s, const char *unlikely)
{
    struct folders f = {.arena = &s->t->arena};

    if (!open_folder(s, "") || !backup_source_check(s, bucket_list_folders(&s->call, add_folder, &f)))
        return false;
    if (unlikely && !keep_restorable(s, &f, unlikely))
        return false;
    if (f.n == 0)
        tool_fail(s->t,
                  "no cluster has written to %s; give the URL as bucket.url has it, without a cluster's id",
                  bucket_url(s->call.bucket));
    else if (f.n > 1)
        ask_for_cluster(s, &f);
    else
        s->cluster_id = f.v[0];
    return f.n == 1;
}

static bool open_cluster(struct backup_source *s, const char *unlikely)
{
    if (config_is_null(s->settings, C_bucket_url)) {
        tool_usage(s->t, "name the bucket by --bucket URL, or by --config with a file that has bucket.url");
        return false;
    }
    if (!s->cluster_id && !find_cluster(s, unlikely))
        return false;
    return open_folder(s, s->cluster_id);
}

bool backup_source_open_except(struct tool *t, const char *unlikely, struct backup_source *out)
{
    struct backup_settings settings = {0};

    io_keep_free_memory();
    *out = (struct backup_source){
        .t = t,
        .cluster_id = flag_text(&t->flags, "cluster-id"),
        .call = {.heap = t->heap, .run_at_once = t->world->yield ? NULL : threads_run_at_once}};
    if (!backup_add_source_settings(t, &settings))
        return false;
    out->settings = backup_load_settings(t, &settings);
    if (!out->settings)
        return false;
    if (open_cluster(out, unlikely))
        return true;
    backup_source_close(out);
    return false;
}

void backup_source_close(struct backup_source *s)
{
    close_folder(s);
    if (s->settings)
        config_drop(s->settings);
    s->settings = NULL;
}
