/* `weir storage`: info about the directories of a node, version-mapping, feature-dependencies and
 * random-uuid. `format` is in cmd_format.c. This file also loads the settings file for other commands. */
#include "log/dir/dir.h"
#include "metadata/features.h"
#include "quorum/quorum.h"
#include "tools/cli/commands.h"
#include "tools/cli/message.h"
#include "tools/cli/settings.h"
#include "tools/node/storage.h"
#include <stdlib.h>

/* ---- Settings ---- */

struct config *storage_load_node_config(struct tool *t, const struct node_source *node,
                                        struct node_presets *presets)
{
    struct config_world world = tool_config_world(t);
    struct config_load from = {.world = &world, .path = node->path, .strict = node->strict};
    VECTOR(const char *) sets = {0};
    struct config *c = NULL;
    struct bytes why;

    if (!node_presets_find(t->io, &world, &t->arena, node, presets)) {
        tool_fail(t, "%s", presets->error.text);
        if (presets->error.temporary)
            t->exit = EXIT_AGAIN;
        return NULL;
    }
    for (int i = 0; i < node->n_sets; i++)
        *vector_add(&t->arena, &sets) = node->sets[i];
    each_value (override, presets->overrides)
        *vector_add(&t->arena, &sets) = override;
    from.sets = sets.v;
    from.n_sets = sets.n;
    from.presets = presets->v;
    from.n_presets = presets->n;
    bytes_init(&why, t->heap);
    enum err err = config_load(t->heap, &from, &why, &c);
    while (why.len && why.p[why.len - 1] == '\n')
        why.len--;
    if (err && why.len)
        message_fail_lines(t, bytes_slice(&why));
    else if (err)
        tool_fail(t, "%s can't be read: %s", node->path, err_text(err));
    bytes_drop(&why);
    return err ? NULL : c;
}

bool storage_read_node_settings(struct tool *t, const char *path, struct properties *out)
{
    const struct config_world world = tool_config_world(t);
    const struct node_source node = {.path = path, .port = NODE_PORT};
    struct node_presets presets;
    struct properties file;

    if (!node_presets_find(t->io, &world, &t->arena, &node, &presets)) {
        tool_fail(t, "%s", presets.error.text);
        return false;
    }
    if (!tool_read_properties(t, path, &file))
        return false;
    *out = (struct properties){0}; /* The last value of a name counts. */
    for (int i = 0; i < presets.n; i++)
        (void)property_split(&t->arena, presets.v[i], vector_add(&t->arena, out));
    each_value (setting, file)
        *vector_add(&t->arena, out) = setting;
    each_value (override, presets.overrides)
        (void)property_split(&t->arena, override, vector_add(&t->arena, out));
    return tool_expand_settings(t, out);
}

struct config *storage_load_config_from_flags(struct tool *t)
{
    const char *path = flag_text(&t->flags, "config");
    const struct flag_value *sets = flag_list(&t->flags, "set");

    if (!path && sets->n == 0) {
        tool_usage(t, "--config FILE is missing: the server.properties of the node");
        return NULL;
    }

    const struct node_source node = {.path = path, .sets = sets->list, .n_sets = sets->n, .port = NODE_PORT};
    struct node_presets presets;

    return storage_load_node_config(t, &node, &presets);
}

/* ---- Directories ---- */

int storage_dirs(struct tool *t, const struct config *c, const char ***out)
{
    struct config_list dirs = config_log_dirs(c);
    const char **v = arena_array(&t->arena, const char *, dirs.n + 1);
    int n = 0;

    v[n++] = config_metadata_dir(c);
    each_value (dir, dirs)
        if (strcmp(dir, v[0]) != 0)
            v[n++] = dir;
    *out = v;
    return n;
}

void storage_random_uuid(struct tool *t, char text[])
{
    struct uuid id;

    do {
        io_random(t->io, id.b, sizeof(id.b));
        id.b[6] = (id.b[6] & 0x0f) | 0x40; /* a version 4 UUID, as in Java */
        id.b[8] = (id.b[8] & 0x3f) | 0x80;
        uuid_text(id, text);
    } while (text[0] == '-');
}

bool storage_is_formatted(struct tool *t, const struct config *c)
{
    const char **dirs;
    struct log_meta meta;

    for (int i = storage_dirs(t, c, &dirs) - 1; i >= 0; i--)
        if (log_meta_read(t->io, dirs[i], &meta) == E_NOENT)
            return false;
    return true;
}

/* ---- info ---- */

/* Reads the directory's meta.properties into `meta`. Returns what is wrong with the directory, or NULL.
 * `first` is from the first good directory, whose cluster id the others must share. */
static const char *dir_problem_text(struct tool *t, const char *dir, const struct log_meta *first,
                                    struct log_meta *meta)
{
    enum err err = log_meta_read(t->io, dir, meta);
    int64_t ignored;

    if (err == E_NOENT)
        return path_space(t->io, dir, &ignored, &ignored) ? "does not exist" : "is not formatted.";
    if (err)
        return arena_printf(&t->arena, "has a meta.properties that can't be read: %s", err_text(err));
    if (first->cluster_id[0] && strcmp(first->cluster_id, meta->cluster_id) != 0)
        return arena_printf(&t->arena, "belongs to another cluster: %s", meta->cluster_id);
    return NULL;
}

static void info_print(struct rows *r, const char **dirs, const char *const *problems, int n, int faults,
                       const struct log_meta *meta)
{
    char id[UUID_TEXT_LEN + 1];

    row_begin(r, NULL);
    row_str(r, "clusterId", meta->cluster_id[0] ? meta->cluster_id : NULL);
    row_int(r, "nodeId", meta->node_id);
    rows_printf(r, "Found log director%s:\n", n == 1 ? "y" : "ies");
    rows_begin(r, "directories", NULL);
    for (int i = 0; i < n; i++) {
        row_begin(r, NULL);
        row_str(r, "path", dirs[i]);
        row_str(r, "problem", problems[i]);
        if (!problems[i] || strcmp(problems[i], "does not exist") != 0)
            row_print(r, "  {path}\n");
        row_end(r);
    }
    rows_end(r);
    row_end(r);
    rows_printf(r, "\n");
    if (meta->cluster_id[0]) {
        uuid_text(meta->directory_id, id);
        rows_printf(r, "Found metadata: {cluster.id=%s, directory.id=%s, node.id=%d, version=1}\n\n",
                    meta->cluster_id, id, meta->node_id);
    }
    if (!faults)
        return;
    rows_printf(r, "Found problem%s:\n", faults == 1 ? "" : "s");
    for (int i = 0; i < n; i++)
        if (problems[i])
            rows_printf(r, "  %s %s\n", dirs[i], problems[i]);
    rows_printf(r, "\n");
}

static void show_storage_info(struct tool *t)
{
    struct config *c = storage_load_config_from_flags(t);
    struct log_meta first = {.cluster_id = ""}, meta;
    const char **dirs;

    if (!c)
        return;
    const int n = storage_dirs(t, c, &dirs);
    int faults = 0;
    const char **problems = arena_array(&t->arena, const char *, n);
    for (int i = 0; i < n; i++) {
        problems[i] = dir_problem_text(t, dirs[i], &first, &meta);
        faults += problems[i] != NULL;
        if (!problems[i] && !first.cluster_id[0])
            first = meta;
    }
    info_print(&t->rows, dirs, problems, n, faults, &first);
    t->exit = faults ? EXIT_FAILED : EXIT_OK;
    config_drop(c);
}

/* ---- version-mapping, feature-dependencies ---- */

void storage_print_version_mapping(struct tool *t)
{
    const char *text = flag_text(&t->flags, "release-version");
    int level = metadata_version_find(text ? text : metadata_version_name(METADATA_VERSION));
    struct rows *r = &t->rows;

    if (level < 0) {
        tool_fail(t, "there is no release version \"%s\"; the versions are %s to %s", text,
                  metadata_version_name(METADATA_VERSION_MIN), metadata_version_name(METADATA_VERSION));
        return;
    }
    row_begin(r, NULL);
    row_int(r, FEATURE_METADATA, level);
    rows_printf(r, "%s=%d (%s)\n", FEATURE_METADATA, level, text ? text : metadata_version_name(level));
    for (const struct feature_row *f = FEATURES + 1; f < FEATURES + KAFKA_FEATURE_COUNT; f++) {
        row_int(r, f->name, feature_default_level(f, level));
        rows_printf(r, "%s=%d\n", f->name, feature_default_level(f, level));
    }
    row_end(r);
}

static void dependencies_print(struct rows *r, const struct feature_row *f, int level)
{
    bool depends = f->needs_metadata > 0 && level > 0;

    row_begin(r, NULL);
    row_str(r, "feature", f->name);
    row_int(r, "level", level);
    if (strcmp(f->name, FEATURE_METADATA) == 0)
        row_label(r, "level", "%d (%s)", level, metadata_version_name(level));
    row_print(r, depends ? "{feature}={level} requires:\n" : "{feature}={level} has no dependencies.\n");
    row_begin(r, "requires");
    if (depends) {
        row_int(r, FEATURE_METADATA, f->needs_metadata);
        rows_printf(r, "    %s=%d (%s)\n", FEATURE_METADATA, f->needs_metadata,
                    metadata_version_name(f->needs_metadata));
    }
    row_end(r);
    row_end(r);
}

void storage_print_feature_dependencies(struct tool *t)
{
    const struct flag_value *list = flag_list(&t->flags, "feature");
    struct property p;

    if (list->n == 0)
        tool_usage(t, "--feature name=level is missing");
    for (int i = 0; i < list->n && !t->ended; i++) {
        if (!property_parse(&t->arena, list->list[i], &p)) {
            tool_usage(t, "--feature takes name=level, not \"%s\"", list->list[i]);
            return;
        }
        const int level = atoi(p.value);
        const struct feature_row *f = feature_find(SLICE(p.name));
        if (!f)
            tool_fail(t, "there is no feature \"%s\"", p.name);
        else if (level < f->min || level > f->max)
            tool_fail(t, "%s has no level %s", p.name, p.value);
        else
            dependencies_print(&t->rows, f, level);
    }
}

void cmd_random_uuid(struct tool *t)
{
    char text[UUID_TEXT_LEN + 1];

    storage_random_uuid(t, text);
    row_str(&t->rows, NULL, text);
    rows_printf(&t->rows, "%s\n", text);
}

void cmd_storage(struct tool *t)
{
    static const struct {
        const char *name;
        void (*run)(struct tool *t);
    } actions[] = {{"format", cmd_format},
                   {"info", show_storage_info},
                   {"version-mapping", storage_print_version_mapping},
                   {"feature-dependencies", storage_print_feature_dependencies},
                   {"random-uuid", cmd_random_uuid}};
    const char *word = t->flags.n_rest == 1 ? t->flags.rest[0] : "";

    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
        if (strcmp(actions[i].name, word) == 0) {
            actions[i].run(t);
            return;
        }
    tool_usage(t, "storage takes one of format, info, version-mapping, feature-dependencies, random-uuid");
}

/* Returns the settings with which a command opens a stopped controller's metadata log. Retention is off, so
 * that the command deletes nothing. */
static struct quorum_settings offline_settings(const struct config *c, const struct log_meta *meta)
{
    struct quorum_settings s = {.dir = config_metadata_dir(c),
                                .node_id = meta->node_id,
                                .directory_id = meta->directory_id,
                                .segment_bytes = config_int(c, C_metadata_log_segment_bytes),
                                .segment_ms = config_int(c, C_metadata_log_segment_ms),
                                .retention_bytes = -1,
                                .retention_ms = -1};
    const struct config_voter *voters = config_voters(c, &s.n_voters);

    s.fixed = s.n_voters > 0;
    for (int i = 0; i < s.n_voters; i++)
        s.voters[i] = voters[i].id;
    return s;
}

struct file *storage_lock_controller(struct tool *t, const struct config *c, struct quorum_settings *out)
{
    const char *dir = config_metadata_dir(c);
    struct file *lock = NULL;
    struct log_meta meta;

    if (!config_is_controller(c)) {
        tool_fail(t, "process.roles: this node isn't a controller. Only controllers need this command; give "
                     "it a controller's settings");
        return NULL;
    }
    const enum err lock_err = log_dir_lock(t->io, dir, &lock);
    const enum err meta_err = lock_err ? E_OK : log_meta_read(t->io, dir, &meta);
    if (lock_err == E_BUSY) {
        tool_fail(t, "%s: a process uses this directory: stop the node first", dir);
    } else if (lock_err) {
        tool_fail(t, "%s: %s", dir, err_text(lock_err));
    } else if (meta_err) {
        tool_fail(t, "%s/meta.properties: %s", dir, err_text(meta_err));
    } else if (meta.node_id != config_int(c, C_node_id)) {
        tool_fail(t, "%s: meta.properties says node.id=%d, the settings say %d", dir, meta.node_id,
                  (int)config_int(c, C_node_id));
    } else {
        *out = offline_settings(c, &meta);
        out->cluster_id = arena_str(&t->arena, SLICE(meta.cluster_id));
        return lock;
    }
    if (lock)
        file_unref(lock);
    return NULL;
}
