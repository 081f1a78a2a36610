#include "config/rows.h"
#include "base/check.h"
#include <ctype.h>
#include <math.h>
#include <stdlib.h>

/* Builds the tables of settings and synonyms from config.def, and looks settings up by name. The head of
 * config.def explains the macros below. */
#define ANY                         .min = -INFINITY, .max = INFINITY
#define AT_LEAST(n)                 .min = (n), .max = INFINITY
#define BETWEEN(a, b)               .min = (double)(a), .max = (double)(b)
#define SEGMENT_SIZE                AT_LEAST(1048576), .rules = SMALL_IN_KAFKA_3
#define RULE(r)                     ANY, .rules = (r)
#define ONE_OF(w)                   ANY, .words = (w)
#define ONE_OF_CASELESS(w)          ANY, .words = (w), .rules = CASELESS
#define LIST_OF(w, r)               ANY, .words = (w), .rules = (r)
#define WORKS                       .idle = NULL
#define INTERNAL                    .is_internal = true
#define IDLE(why)                   .idle = (why)
#define IDLE_EXCEPT(values, why)    .builtin = (values), .idle = (why)
#define REFUSED(why)                .refused = (why)
#define REFUSED_EXCEPT(values, why) .builtin = (values), .refused = (why)
#define FIELDS_(n, t, p, i, u, d)                                                                            \
    .name = (n), .type = CONFIG_##t, .preset = (p), .importance = CONFIG_##i, .update = CONFIG_##u, .doc = (d)
#define BROKER(id, n, t, p, i, u, check, state, d)                                                           \
    [C_##id] = {.resource = CONFIG_BROKER, FIELDS_(n, t, p, i, u, d), check, state},
#define TOPIC(id, n, t, p, i, u, check, state, d)                                                            \
    [T_##id] = {.resource = CONFIG_TOPIC, FIELDS_(n, t, p, i, u, d), check, state},
#define GROUP(id, n, t, p, i, u, check, state, d)                                                            \
    [G_##id] = {.resource = CONFIG_GROUP, FIELDS_(n, t, p, i, u, d), check, state},
#define METRICS(id, n, t, p, i, u, check, state, d)                                                          \
    [M_##id] = {.resource = CONFIG_CLIENT_METRICS, FIELDS_(n, t, p, i, u, d), check, state},
static const struct config_row rows[CONFIG_COUNT] = {
#include "config/config.def"
};
#undef BROKER
#undef TOPIC
#undef GROUP
#undef METRICS

#define BROKER(...)
#define TOPIC(...)
#define GROUP(...)
#define METRICS(...)
#define SYNONYM(id, by, times) {.of = (id), .broker = (by), .factor = (times)},
const struct config_synonym_row config_synonyms[] = {
#include "config/config.def"
};
const int config_synonyms_count = sizeof(config_synonyms) / sizeof(config_synonyms[0]);

const struct config_row *config_row(enum config_id id)
{
    ASSERT(id < CONFIG_COUNT);
    return &rows[id];
}

/* Returns the position of the resource's rows in config.def. */
static int place_of(enum config_resource resource)
{
    static const enum config_resource order[] = {CONFIG_BROKER, CONFIG_TOPIC, CONFIG_GROUP,
                                                 CONFIG_CLIENT_METRICS};
    int place = 0;

    while (place < (int)(sizeof(order) / sizeof(order[0])) && order[place] != resource)
        place++;
    return place;
}

/* This is a binary search, because a request may name a hundred thousand settings. The rows are sorted by
 * resource and then by name, which a test checks. */
enum config_id config_find(enum config_resource resource, struct slice name)
{
    int low = 0;
    int high = CONFIG_COUNT;

    while (low < high) {
        const int mid = low + (high - low) / 2;
        const int order = resource == rows[mid].resource ? slice_cmp(name, SLICE(rows[mid].name))
                                                         : place_of(resource) - place_of(rows[mid].resource);

        if (order == 0)
            return (enum config_id)mid;
        if (order < 0)
            high = mid;
        else
            low = mid + 1;
    }
    return CONFIG_COUNT;
}

enum config_id config_broker_synonym(enum config_id id)
{
    for (int i = 0; i < config_synonyms_count; i++)
        if (config_synonyms[i].of == id)
            return config_synonyms[i].broker;
    return CONFIG_COUNT;
}

int config_family(enum config_id id, enum config_id to[3])
{
    static const enum config_id families[][3] = {
        {C_log_roll_ms, C_log_roll_hours, CONFIG_COUNT},
        {C_log_roll_jitter_ms, C_log_roll_jitter_hours, CONFIG_COUNT},
        {C_log_retention_ms, C_log_retention_minutes, C_log_retention_hours},
    };

    for (size_t i = 0; i < sizeof(families) / sizeof(families[0]); i++)
        for (int j = 0; j < 3; j++)
            if (families[i][j] == id) {
                memcpy(to, families[i], sizeof(families[i]));
                return families[i][2] == CONFIG_COUNT ? 2 : 3;
            }
    /* log.flush.scheduler.interval.ms is the default of log.flush.interval.ms, but not the other way
     * around. */
    to[0] = id;
    to[1] = C_log_flush_scheduler_interval_ms;
    return id == C_log_flush_interval_ms ? 2 : 1;
}

const char *config_nearest_name(enum config_resource resource, struct slice name)
{
    enum { NAME_LEN_MAX = 100 }; /* limits the work that a client can cause */
    const char *best = NULL;
    int best_distance = (int)name.len / 3 + 1; /* At most one letter in three may differ. */

    if (name.len > NAME_LEN_MAX)
        return NULL;
    for (int id = 0; id < CONFIG_COUNT; id++) {
        if (rows[id].resource != resource || rows[id].is_internal)
            continue;
        int d = slice_edit_distance(name, SLICE(rows[id].name));
        const char *dot = strchr(rows[id].name, '.');

        if (resource == CONFIG_GROUP && dot && slice_is(name, dot + 1))
            d = 1; /* Only the prefix for the group's type is missing, as in session.timeout.ms. */
        if (d < best_distance) {
            best_distance = d;
            best = rows[id].name;
        }
    }
    return best;
}

const char *config_no_such_setting(struct slice name, struct arena *a)
{
    const char *near = config_nearest_name(CONFIG_BROKER, name);
    const char *text = arena_str(a, name);

    if (near)
        return arena_printf(a, "there is no setting %s; did you mean %s?", text, near);
    /* A name with unusual characters may be a line of a key or of a password, so it isn't shown. */
    if (text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789._-")])
        return "this isn't a setting; if it continues the line above, that line must end with \\";
    return arena_printf(a, "there is no setting %s", text);
}

static enum config_id find_or_none(enum config_resource resource, struct slice name)
{
    return name.p ? config_find(resource, name) : CONFIG_COUNT;
}

bool config_is_throttle_rate(enum config_id id)
{
    return id == C_leader_replication_throttled_rate || id == C_follower_replication_throttled_rate ||
           id == C_replica_alter_log_dirs_io_max_bytes_per_second;
}

bool config_is_list(enum config_resource resource, struct slice name)
{
    enum config_id id = find_or_none(resource, name);
    return id != CONFIG_COUNT && rows[id].type == CONFIG_LIST;
}

const char *config_default(enum config_resource resource, struct slice name)
{
    enum config_id id = find_or_none(resource, name);
    return id == CONFIG_COUNT ? NULL : rows[id].preset;
}

bool config_is_sensitive(enum config_resource resource, struct slice name)
{
    enum config_id id = find_or_none(resource, name);
    const struct config_row *row = id == CONFIG_COUNT ? config_override_row(name) : &rows[id];

    if (!row) /* An unknown setting of a broker may be a secret of one of Kafka's plug-ins. */
        return resource == CONFIG_BROKER;
    return row->type == CONFIG_PASSWORD;
}

struct slice config_value_for_log(enum config_resource resource, struct slice name, struct slice value)
{
    static const char *const words[] = {"password", "secret",     "jaas",
                                        "private",  "credential", "keystore.key"};
    char lower[256];
    const size_t len = min(name.len, sizeof(lower) - 1);
    bool secret = config_is_sensitive(resource, name);

    for (size_t i = 0; i < len; i++)
        lower[i] = (char)tolower(name.p[i]);
    lower[len] = '\0';
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]) && !secret; i++)
        secret = strstr(lower, words[i]) != NULL;
    return secret && value.p ? SLICE("(hidden)") : value;
}
