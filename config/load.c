/* Turns server.properties and --set into a config, or lists their errors. A setting that weir doesn't use
 * gets one warning. Such a setting stops the start only if ignoring it could lose data or weaken security. */
#include "config/rows.h"
#include <stdio.h>
#include <strings.h>

struct loading {
    const struct config_load *from;
    struct config *c;
    struct bytes *why;
    struct properties given; /* the presets, the file and --set, in this order */
    int faults;
};

static const char *place_of(struct loading *l, const struct property *p)
{
    return p->line ? arena_printf(&l->c->arena, "%s:%d", l->from->path, p->line) : "--set";
}

/* Returns name=value for a message. The value is shown as it was written, with its ${…} unexpanded, because
 * what a provider has read may be a secret. */
static const char *shown_entry(struct loading *l, const struct property *p)
{
    bool hidden = config_is_sensitive(CONFIG_BROKER, SLICE(p->name));

    return arena_printf(&l->c->arena, "%s=%s", p->name, hidden ? "[hidden]" : p->value);
}

/* Reports a problem of the setting `p`: as an error that stops the start if `is_fault`, and otherwise as a
 * warning. */
static void report(struct loading *l, const struct property *p, bool is_fault, const char *text)
{
    const char *line = arena_printf(&l->c->arena, "%s: %s", place_of(l, p), text);

    if (is_fault)
        bytes_printf(l->why, "%s\n", line);
    else
        l->from->world->warn(l->from->world->arg, line);
    l->faults += is_fault;
}

static void report_verdict(struct loading *l, const struct property *p, struct config_verdict v)
{
    struct arena *a = &l->c->arena;

    if (v.outcome == SETTING_IGNORED)
        report(l, p, false, arena_printf(a, "%s has no effect: %s", p->name, v.why));
    else if (v.outcome == SETTING_UNKNOWN)
        report(l, p, l->from->strict, arena_printf(a, "%s: %s", p->name, v.why));
    else if (v.outcome != SETTING_USED)
        report(l, p, true, arena_printf(a, "%s: %s", shown_entry(l, p), v.why));
}

/* Adds the file's settings to l->given. Returns an error only if the file can't be read. A syntax error
 * counts as a fault, and the lines before it are still checked. */
static enum err read_file(struct loading *l)
{
    const struct config_world *w = l->from->world;
    struct bytes text;
    struct properties file = {0};

    bytes_init(&text, l->c->heap);

    const enum err err = w->read(w->arg, l->from->path, &text);
    const char *problem;

    if (err)
        problem = err_text(err);
    else
        problem = properties_parse(&l->c->arena, bytes_slice(&text), &file);
    each_value (property, file)
        *vector_add(&l->c->arena, &l->given) = property;
    if (problem)
        bytes_printf(l->why, "%s: %s\n", l->from->path, problem);
    if (problem && !err)
        l->faults++;
    bytes_drop(&text);
    return err;
}

static void read_set_arguments(struct loading *l, const char *const *sets, int n)
{
    for (int i = 0; i < n; i++) {
        struct property p = {0};

        if (!property_split(&l->c->arena, sets[i], &p) || !*p.name) {
            bytes_printf(l->why, "--set %s: it must be name=value\n", sets[i]);
            l->faults++;
        } else {
            *vector_add(&l->c->arena, &l->given) = p;
        }
    }
}

/* Of several entries with one name, only the last counts. */
static bool is_replaced(const struct loading *l, const struct property *p)
{
    for (const struct property *later = p + 1; later < l->given.v + l->given.n; later++)
        if (strcmp(later->name, p->name) == 0)
            return true;
    return false;
}

/* Expands, stores and judges a setting that has a row, and reports its problems. Returns true if weir uses
 * the setting with this value. */
static bool add_known_setting(struct loading *l, const struct property *p, const struct config_row *row)
{
    struct arena *a = &l->c->arena;
    const bool is_unused = row->idle && !row->builtin; /* No value of such a setting stops the start. */
    struct config_verdict verdict = {.outcome = SETTING_INVALID};
    const char *value = config_expand(l->from->world, &l->given, p->value, a, &verdict.why);

    /* A reference to an unknown provider stays plain text, which as a password anybody could guess. */
    if (value && config_is_sensitive(CONFIG_BROKER, SLICE(p->name)) &&
        config_names_unknown_provider(&l->given, p->value, a)) {
        verdict.why = "it has a ${NAME:...}, but config.providers doesn't list that NAME";
    } else if (value) {
        config_put(l->c, LAYER_FILE, SLICE(p->name), SLICE(value));
        verdict = config_judge(row, SLICE(value), a);
    }
    if (is_unused && verdict.outcome == SETTING_INVALID)
        verdict = (struct config_verdict){SETTING_IGNORED, row->idle};
    if (verdict.outcome == SETTING_IGNORED && row->builtin)
        report(l, p, false,
               arena_printf(a, "%s: values other than %s have no effect: %s", p->name, row->builtin,
                            verdict.why));
    else
        report_verdict(l, p, verdict);
    return verdict.outcome == SETTING_USED;
}

/* Returns true if `name` is LISTENER.SETTING, and SETTING is a setting of brokers. */
static bool ends_with_setting(struct slice name)
{
    struct slice listener;

    return slice_cut(&name, '.', &listener) && name.p && config_find(CONFIG_BROKER, name) != CONFIG_COUNT;
}

/* True for settings that Kafka 4 has removed. Old files still have them. */
static bool is_obsolete(const char *name)
{
    static const char *const begins[] = {"auto.include.jmx.reporter",
                                         "broker.id.generation.enable",
                                         "controlled.shutdown.max.retries",
                                         "controlled.shutdown.retry.backoff.ms",
                                         "eligible.leader.replicas.enable",
                                         "group.coordinator.new.enable",
                                         "group.share.enable",
                                         "group.share.max.groups",
                                         "inter.broker.protocol.version",
                                         "leader.imbalance.per.broker.percentage",
                                         "log.message.downconversion.enable",
                                         "log.message.format.version",
                                         "log.message.timestamp.difference.max.ms",
                                         "offsets.commit.required.acks",
                                         "password.encoder.",
                                         "reserved.broker.max.id",
                                         "zookeeper."};

    for (size_t i = 0; i < sizeof(begins) / sizeof(begins[0]); i++)
        if (strncmp(name, begins[i], strlen(begins[i])) == 0)
            return true;
    return false;
}

/* Adds one setting of the file or of --set, and reports its problems. Returns true if the setting has a row,
 * and weir uses the setting with this value. */
static bool add_setting(struct loading *l, const struct property *p)
{
    struct arena *a = &l->c->arena;
    const struct slice name = SLICE(p->name);
    const enum config_id id = config_find(CONFIG_BROKER, name);
    const struct config_row *row = id == CONFIG_COUNT ? config_override_row(name) : config_row(id);

    if (row)
        return add_known_setting(l, p, row);
    config_put(l->c, LAYER_FILE, name, SLICE(p->value));

    struct slice listener;
    const enum config_own what = config_classify_override(name, &listener);

    /* An unknown setting of a listener stops the start, because it may have been meant to protect the
     * listener. */
    if (what == OWN_OTHER && !ends_with_setting(listener))
        report(l, p, true,
               arena_printf(a,
                            "%s: there is no such setting; those of TLS and SASL are named "
                            "listener.name.LISTENER.ssl.* and listener.name.LISTENER.sasl.*",
                            p->name));
    else if (what != OWN_NONE)
        report_verdict(l, p, config_judge_override(name, SLICE(p->value), a));
    else if (strncmp(p->name, PROVIDERS_PREFIX, strlen(PROVIDERS_PREFIX)) == 0)
        report_verdict(l, p, config_judge_provider(&l->given, p, a));
    else if (is_obsolete(p->name))
        report_verdict(l, p, (struct config_verdict){SETTING_IGNORED, "Kafka 4 has removed it too"});
    else
        report(l, p, l->from->strict, config_no_such_setting(name, a));
    return false;
}

/* Checks that the listener of a listener.name.* setting exists. A listener that only the protocol map names
 * gets just a warning, because one file often serves nodes with different listeners. */
static void check_listener_exists(struct loading *l, const struct property *p)
{
    struct slice who;
    const enum config_own what = config_classify_override(SLICE(p->name), &who);

    if (what == OWN_NONE || config_uses_listener(l->c, who))
        return;

    const struct config_listener *meant =
        what == OWN_SECURITY ? config_listener_with_protocol(l->c, who) : NULL;

    if (meant)
        report(l, p, true,
               arena_printf(&l->c->arena, "%s: this names a protocol; name the listener instead, such as %s",
                            p->name, meant->name));
    else if (config_maps_listener(l->c, who))
        report_verdict(l, p,
                       (struct config_verdict){SETTING_IGNORED, "this node doesn't have that listener"});
    else /* after a misspelt name, the listener that was meant would lack its protection */
        report(l, p, what == OWN_SECURITY || l->from->strict,
               arena_printf(&l->c->arena, "%s: there is no such listener", p->name));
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

static void resolve_and_check_together(struct loading *l)
{
    const char *cordoned = l->c->text[LAYER_FILE][C_cordoned_log_dirs];
    char reason[512];

    unify_node_and_broker_id(l->c);
    config_resolve(l->c);
    if (config_listeners_resolve(l->c, reason, sizeof(reason)) &&
        config_check_consistency(l->c, reason, sizeof(reason)) &&
        (!cordoned || config_check_cordoned_dirs(l->c, SLICE(cordoned), reason, sizeof(reason))))
        return;
    bytes_printf(l->why, "%s: %s\n", l->from->path ? l->from->path : "settings", reason);
    l->faults++;
}

/* Accepts delegation.token.master.key, which is Kafka 3's second name for the key of delegation tokens. If
 * that name were ignored, no token could log in. */
static void rename_token_key(struct properties *given)
{
    const char *name = config_row(C_delegation_token_secret_key)->name;

    if (properties_get(given, name))
        return;
    each (p, *given)
        if (strcmp(p->name, "delegation.token.master.key") == 0)
            p->name = name;
}

/* Warns of a difference from Kafka, which ignores ssl.client.auth on a SASL_SSL listener unless it is set for
 * that listener. weir applies the setting there too, because existing clusters rely on that. */
static void warn_of_client_auth(struct loading *l, const struct property *p)
{
    struct arena *a = &l->c->arena;

    if (strcmp(p->name, "ssl.client.auth") != 0 ||
        strcasecmp(config_str(l->c, C_ssl_client_auth), "none") == 0)
        return;
    for (int i = 0; i < l->c->n_listeners; i++) {
        const struct config_listener *listener = &l->c->listeners[i];

        if (strcmp(listener->protocol, "SASL_SSL") == 0 &&
            !config_listener_override(l->c, listener->name, p->name))
            report(
                l, p, false,
                arena_printf(a,
                             "unlike in Kafka, ssl.client.auth also applies to the SASL_SSL listener %s. Set "
                             "listener.name.NAME.ssl.client.auth for it, with its name in lower case; none "
                             "gives Kafka's behaviour",
                             listener->name));
    }
}

/* Checks the settings one by one, then together, and then against the listeners. Each stage runs only if the
 * stages before it have found no fault. */
static void add_settings(struct loading *l)
{
    bool *used = arena_alloc(&l->c->arena, (size_t)l->given.n + 1);

    for (int i = 0; i < l->given.n; i++)
        used[i] = !is_replaced(l, &l->given.v[i]) && add_setting(l, &l->given.v[i]);
    if (l->faults == 0)
        resolve_and_check_together(l);
    if (l->faults > 0)
        return;
    for (int i = 0; i < l->given.n; i++)
        if (used[i]) {
            check_listener_exists(l, &l->given.v[i]);
            warn_of_client_auth(l, &l->given.v[i]);
        }
}

enum err config_load(struct heap *h, const struct config_load *from, struct bytes *why, struct config **out)
{
    struct loading l = {.from = from, .c = config_new(h), .why = why};
    const char *java_options = from->world->env(from->world->arg, "KAFKA_OPTS");
    enum err err = E_OK;

    l.c->java_options = java_options ? arena_str(&l.c->arena, SLICE(java_options)) : NULL;
    if (from->world->working_dir)
        l.c->working_dir = arena_str(&l.c->arena, SLICE(from->world->working_dir));
    read_set_arguments(&l, from->presets, from->n_presets);
    if (from->path)
        err = read_file(&l);
    if (!err) {
        read_set_arguments(&l, from->sets, from->n_sets);
        rename_token_key(&l.given);
        add_settings(&l);
        err = l.faults ? E_INVALID_CONFIG : E_OK;
    }
    if (err) {
        config_drop(l.c);
        *out = NULL;
        return err;
    }
    if (from->world->machine_name && config_needs_machine_name(l.c)) /* The lookup may take seconds. */
        from->world->machine_name(from->world->arg, l.c->machine_name, sizeof(l.c->machine_name));
    *out = l.c;
    return E_OK;
}
