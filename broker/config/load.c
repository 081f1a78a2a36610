/* Turns server.properties and --set into a config, or lists their errors. */
#include "base/properties.h"
#include "broker/config/rows.h"
#include <stdio.h>

struct loading {
    const struct config_load *from;
    struct config *c;
    struct bytes *why;
    const char *path; /* NULL while --set is read */
    const char *where[CONFIG_COUNT];
    int faults;
};

static void report_invalid_setting(struct loading *l, const char *where, const char *name, const char *value,
                                   const char *reason)
{
    bool hidden = config_is_sensitive(CONFIG_BROKER, SLICE(name));

    bytes_printf(l->why, "%s: %s=%s: %s\n", where, name, hidden ? "[hidden]" : value, reason);
    l->faults++;
}

static void warn_unknown(struct loading *l, const char *where, const char *name)
{
    const char *near = config_nearest_name(SLICE(name));
    const char *line = arena_printf(&l->c->arena, "%s: there is no setting %s%s%s%s", where, name,
                                    near ? "; did you mean " : "", near ? near : "", near ? "?" : "");

    l->from->world->warn(l->from->world->arg, line);
}

static bool starts_with(const char *s, const char *prefix)
{
    return strncmp(s, prefix, strlen(prefix)) == 0;
}

/* Checks a setting that has no row in config.def: a listener's own setting, a config provider, or an unknown name. */
static void check_unknown_setting(struct loading *l, const char *where, const char *name, const char *value)
{
    size_t len = strlen(name);

    struct slice listener;
    enum config_own own = config_classify_override(SLICE(name), &listener);
    char why[256];

    if (own != OWN_NONE) {
        if (!config_check_override(own, SLICE(name), SLICE(value), &l->c->arena, why, sizeof(why)))
            report_invalid_setting(l, where, name, value, why);
    } else if (starts_with(name, "config.providers.") && len > 6 && strcmp(name + len - 6, ".class") == 0 &&
               strcmp(value, "org.apache.kafka.common.config.provider.EnvVarConfigProvider") != 0 &&
               strcmp(value, "org.apache.kafka.common.config.provider.FileConfigProvider") != 0)
        report_invalid_setting(
            l, where, name, value,
            "Java classes aren't supported; ${env:…} and ${file:…} work without this setting");
    else if (!starts_with(name, "config.providers."))
        warn_unknown(l, where, name);
}

static void property_add(struct loading *l, const struct property *p)
{
    struct slice name = SLICE(p->name), value = SLICE(p->value);
    struct arena *a = &l->c->arena;
    const char *where = l->path ? arena_printf(a, "%s:%d", l->path, p->line) : "--set";
    const char *text = p->name;
    enum config_id id = config_find(CONFIG_BROKER, name);
    struct slice expanded;
    char why[512];

    if (!config_expand(l->from->world, value, a, &expanded, why, sizeof(why))) {
        report_invalid_setting(l, where, text, arena_str(a, value), why);
        return;
    }
    config_put(l->c, LAYER_FILE, name, expanded);
    if (id == CONFIG_COUNT)
        check_unknown_setting(l, where, text, arena_str(a, expanded));
    else
        l->where[id] = where;
}

static enum err read_file(struct loading *l)
{
    const struct config_world *w = l->from->world;
    struct bytes text;
    struct properties file = {0};
    const char *wrong;
    enum err err;

    bytes_init(&text, l->c->heap);
    l->path = l->from->path;
    err = w->read(w->arg, l->path, &text);
    wrong = err ? err_text(err) : properties_parse(&l->c->arena, bytes_slice(&text), &file);
    for (int i = 0; i < file.n; i++)
        property_add(l, &file.v[i]);
    if (wrong)
        bytes_printf(l->why, "%s: %s\n", l->path, wrong);
    l->faults += wrong && !err;
    l->path = NULL;
    bytes_drop(&text);
    return err;
}

static void read_set_arguments(struct loading *l, const char *const *sets, int n)
{
    for (int i = 0; i < n; i++) {
        struct property p;

        if (!property_split(&l->c->arena, sets[i], &p) || !*p.name) {
            bytes_printf(l->why, "--set %s: it must be name=value\n", sets[i]);
            l->faults++;
        } else {
            property_add(l, &p);
        }
    }
}

/* Checks the last value of each setting against its row. */
static void check_rows(struct loading *l)
{
    struct arena *a = &l->c->arena;
    struct config_value v;
    char why[512];

    for (int i = 0; i < CONFIG_COUNT; i++) {
        enum config_id id = (enum config_id)i;
        const struct config_row *row = config_row(id);
        const char *text = l->c->text[LAYER_FILE][id];
        if (!text)
            continue;
        if (!config_parse(row, SLICE(text), a, &v, why, sizeof(why)))
            report_invalid_setting(l, l->where[id], row->name, text, why);
        else if (row->later && !config_is_default_value(row, &v, a))
            report_invalid_setting(
                l, l->where[id], row->name, text,
                arena_printf(a, "weir doesn't support %s yet; only the default (%s) is allowed", row->later,
                             row->preset ? row->preset : "nothing"));
        else if (row->idle && !config_is_default_value(row, &v, a))
            l->from->world->warn(l->from->world->arg, arena_printf(a, "%s: %s=%s has no effect: %s",
                                                                   l->where[id], row->name, text, row->idle));
    }
}

/* broker.id and node.id mean the same setting. */
static void unify_node_and_broker_id(struct config *c)
{
    const char **file = c->text[LAYER_FILE];

    if (!file[C_broker_id])
        file[C_broker_id] = file[C_node_id];
    else if (!file[C_node_id])
        file[C_node_id] = file[C_broker_id];
}

enum err config_load(struct heap *h, const struct config_load *from, struct bytes *why, struct config **out)
{
    struct loading l = {.from = from, .c = config_new(h), .why = why};
    const char *name = from->path ? from->path : "settings";
    const char *java_options = from->world->env(from->world->arg, "KAFKA_OPTS");
    enum err err = E_OK;
    char reason[512];

    *out = NULL;
    l.c->java_options = java_options ? arena_str(&l.c->arena, SLICE(java_options)) : NULL;
    read_set_arguments(&l, from->presets, from->n_presets);
    if (from->path)
        err = read_file(&l);
    if (err)
        goto out;
    read_set_arguments(&l, from->sets, from->n_sets);
    check_rows(&l);
    unify_node_and_broker_id(l.c);
    if (l.faults == 0) {
        const char *cordoned = l.c->text[LAYER_FILE][C_cordoned_log_dirs];

        config_resolve(l.c);
        if (!config_listeners_resolve(l.c, reason, sizeof(reason)) ||
            !config_check_consistency(l.c, reason, sizeof(reason)) ||
            (cordoned && !config_check_cordoned_dirs(l.c, SLICE(cordoned), reason, sizeof(reason)))) {
            bytes_printf(why, "%s: %s\n", name, reason);
            l.faults++;
        }
    }
    err = l.faults ? E_INVALID_CONFIG : E_OK;
out:
    if (err)
        config_drop(l.c);
    else
        *out = l.c;
    return err;
}

enum err config_read_file(struct io *io, const char *path, struct bytes *to)
{
    struct file *f;
    size_t got, len;
    int64_t size;
    enum err err;

    err = file_open(io, path, 0, &f);
    if (err)
        return err;
    err = file_size(f, &size);
    len = (size_t)size;
    if (!err)
        err = file_read(f, 0, bytes_more(to, len), len, &got);
    if (err)
        got = 0;
    to->len -= len - got;
    file_unref(f);
    return err;
}
