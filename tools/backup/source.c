/* Turns the flags of source.h into an open folder and a point. */
#include "tools/backup/source.h"
#include "base/text/properties.h"
#include "base/text/text.h"
#include "tools/backup/threads.h"
#include "tools/cli/moment.h"
#include "tools/cli/screen.h"
#include "tools/metadata/point.h"
#include "tools/node/storage.h"
#include <unistd.h>

enum { FOLDERS_MAX = 100, PATIENCE_MS = 10 * 60 * 1000 };

const char *backup_time_text(struct arena *a, int64_t ms)
{
    return meta_format_time(ms, arena_alloc(a, META_TIME_LEN + 1));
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

/* The file's other settings are left out: they may name machines and files that have burnt down. */
struct config *backup_load_settings(struct tool *t, const char *url)
{
    const struct flag_value *given = flag_list(&t->flags, "set");
    const char *path = flag_text(&t->flags, "config");
    VECTOR(const char *) sets = {0};
    struct properties file = {0};

    if (!path && access(PACKAGED_SETTINGS, url || given->n ? R_OK : F_OK) == 0)
        path = PACKAGED_SETTINGS;
    if (path && !tool_read_properties(t, path, &file))
        return NULL;
    for (int i = 0; i < file.n; i++)
        if (concerns_bucket(SLICE(file.v[i].name)))
            *vector_add(&t->arena, &sets) = arena_printf(&t->arena, "%s=%s", file.v[i].name, file.v[i].value);
    for (int i = 0; i < given->n; i++)
        *vector_add(&t->arena, &sets) = given->list[i];
    if (url)
        *vector_add(&t->arena, &sets) = arena_printf(&t->arena, "bucket.url=%s", url);
    /* With `data`, the presets of a single node make the settings complete. */
    const struct node_source node = {.sets = sets.v, .n_sets = sets.n, .data = ".", .port = NODE_PORT};
    return storage_load_node_config(t, &node, &(struct node_presets){0});
}

/* It runs on any thread, so it can't use tool_warn(). At a terminal it replaces the line that shows the progress. */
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

struct folders {
    VECTOR(const char *);
    struct arena *arena;
};

static bool add_folder(void *arg, const char *name, int64_t size)
{
    struct folders *f = arg;
    const struct slice id = slice_of(name, strcspn(name, "/"));

    (void)size;
    for (int i = 0; i < f->n; i++)
        if (slice_is(id, f->v[i]))
            return true;
    if (uuid_parse(id, &(struct uuid){{0}}))
        *vector_add(f->arena, f) = arena_str(f->arena, id);
    return f->n < FOLDERS_MAX;
}

static void ask_for_cluster(struct backup_source *s, const struct folders *f)
{
    const char *lines = "";
    struct point_ids points;

    for (int i = 0; i < f->n; i++) {
        if (!open_folder(s, f->v[i]) || !backup_source_check(s, points_list(&s->call, f->arena, &points)))
            return;
        lines = arena_printf(f->arena, "%s\n  --cluster-id=%s   last restore point: %s", lines, f->v[i],
                             points.n ? backup_time_text(f->arena, points.v[points.n - 1].stamp.ms) : "none");
    }
    tool_usage(s->t, "the bucket has several clusters; choose one:%s", lines);
}

/* Leaves out the target of a restore, and clusters without a point. The last one stays, so that the error can name it. */
static bool keep_restorable(struct backup_source *s, struct folders *f, const char *target)
{
    struct point_ids points;

    for (int i = f->n - 1; i >= 0 && f->n > 1; i--) {
        if (!open_folder(s, f->v[i]) || !backup_source_check(s, points_list(&s->call, f->arena, &points)))
            return false;
        if (points.n == 0 || strcmp(f->v[i], target) == 0)
            vector_remove(f, i, 1);
    }
    return true;
}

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

bool backup_source_open_except(struct tool *t, const char *unlikely, struct backup_source *out)
{
    *out = (struct backup_source){.t = t,
                                  .settings = backup_load_settings(t, flag_text(&t->flags, "bucket")),
                                  .cluster_id = flag_text(&t->flags, "cluster-id"),
                                  .call = {.heap = t->heap, .run_at_once = threads_run_at_once}};
    if (!out->settings)
        return false;
    if (config_is_null(out->settings, C_bucket_url))
        tool_usage(t, "name the bucket by --bucket URL, or by --config with a file that has bucket.url");
    else if ((out->cluster_id || find_cluster(out, unlikely)) && open_folder(out, out->cluster_id))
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

bool backup_source_find_point(struct backup_source *s, struct object_id *out)
{
    struct tool *t = s->t;
    const char *text = flag_text(&t->flags, "point");
    int64_t number = -1, latest_ms = INT64_MAX;
    struct point_ids points;

    if (text && object_name_parse(text, out) && out->kind == OBJECT_POINT)
        return true;
    if (text && !slice_int(SLICE(text), 0, UINT32_MAX, &number) &&
        !moment_parse(text, io_wall_ms(t->io), &latest_ms)) {
        tool_usage(t, "--point takes a number from `weir backup list`, or a time: " MOMENT_EXAMPLES);
        return false;
    }
    if (!backup_source_check(s, points_list(&s->call, &t->arena, &points)))
        return false;
    for (int i = points.n - 1; i >= 0; i--) {
        *out = points.v[i];
        if (number >= 0 ? point_number(out) == number : out->stamp.ms <= latest_ms)
            return true;
    }
    if (points.n == 0)
        tool_fail(t, "%s has no restore point", bucket_url(s->call.bucket));
    else
        tool_fail(t,
                  "no restore point fits --point %s; the oldest is %u, of %s. `weir backup list` shows all",
                  text, point_number(out), backup_time_text(&t->arena, out->stamp.ms));
    return false;
}
