/* `weir configs`: shows and changes the settings of topics, brokers, loggers, client metrics and groups. */
#include "tools/admin/cmd_configs.h"
#include "config/rows.h"
#include "metadata/image.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/cli/settings.h"
#include "tools/client/doomed_records.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_configs[] = {
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show settings"},
    {"alter", 0, FLAG_BOOL, NULL, NULL, NULL, "change settings"},
    {"entity-type", 0, FLAG_LIST, "TYPE", NULL, NULL, "topics, brokers, broker-loggers, client-metrics, groups; or for quotas: users, clients, both, or ips"},
    {"entity-name", 0, FLAG_LIST, "NAME", NULL, NULL, "the name of the topic, user, group, ...; the id of a broker"},
    {"entity-default", 0, FLAG_BOOL, NULL, NULL, NULL, "the defaults of all brokers, or of all users, clients or ips"},
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "short for --entity-type topics --entity-name NAME"},
    {"broker", 0, FLAG_TEXT, "ID", NULL, NULL, "short for --entity-type brokers --entity-name ID"},
    {"broker-defaults", 0, FLAG_BOOL, NULL, NULL, NULL, "short for --entity-type brokers --entity-default"},
    {"broker-logger", 0, FLAG_TEXT, "ID", NULL, NULL, "short for --entity-type broker-loggers --entity-name ID"},
    {"client-metrics", 0, FLAG_TEXT, "NAME", NULL, NULL, "short for --entity-type client-metrics --entity-name NAME"},
    {"group", 0, FLAG_TEXT, "NAME", NULL, NULL, "short for --entity-type groups --entity-name NAME"},
    {"all", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: also show settings that have their default value"},
    {"scram", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe of users: show their SCRAM mechanisms and not their quotas, also in JSON"},
    {"add-config", 0, FLAG_TEXT, "K=V,K=[V,V]", NULL, NULL, "settings to add or change; lists in brackets"},
    {"add-config-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file with settings to add or change, as properties"},
    {"delete-config", 0, FLAG_TEXT, "K,K", NULL, NULL, "settings to reset to their defaults"},
    {"user", 0, FLAG_TEXT, "NAME", NULL, NULL, "short for --entity-type users --entity-name NAME"},
    {"user-defaults", 0, FLAG_BOOL, NULL, NULL, NULL, "short for --entity-type users --entity-default"},
    {"client", 0, FLAG_TEXT, "NAME", NULL, NULL, "short for --entity-type clients --entity-name NAME"},
    {"client-defaults", 0, FLAG_BOOL, NULL, NULL, NULL, "short for --entity-type clients --entity-default"},
    {"ip", 0, FLAG_TEXT, "ADDRESS", NULL, NULL, "short for --entity-type ips --entity-name ADDRESS"},
    {"ip-defaults", 0, FLAG_BOOL, NULL, NULL, NULL, "short for --entity-type ips --entity-default"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAG_CONTROLLERS,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

static const struct entity_type {
    const char *plural, *singular;
    const char *flag; /* the shorthand flag, such as --topic */
    int8_t resource;
    /* The source of a value that is set on the entity itself, as an index into sources[]; 0 means any
     * source. */
    int8_t own_source;
} types[] = {
    {"topics", "topic", "topic", CONFIG_TOPIC, 1},
    {"brokers", "broker", "broker", CONFIG_BROKER, 2},
    {"broker-loggers", "broker-logger", "broker-logger", CONFIG_BROKER_LOGGER, 0},
    {"client-metrics", "client-metric", "client-metrics", CONFIG_CLIENT_METRICS, 7},
    {"groups", "group", "group", CONFIG_GROUP, 8},
};
enum { N_TYPES = sizeof(types) / sizeof(types[0]), FROM_DEFAULT_BROKER = 3 };

/* Kafka's names for where a value comes from, by their number in DescribeConfigs. */
static const char *const sources[] = {"UNKNOWN",
                                      "DYNAMIC_TOPIC_CONFIG",
                                      "DYNAMIC_BROKER_CONFIG",
                                      "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                      "STATIC_BROKER_CONFIG",
                                      "DEFAULT_CONFIG",
                                      "DYNAMIC_BROKER_LOGGER_CONFIG",
                                      "DYNAMIC_CLIENT_METRICS_CONFIG",
                                      "DYNAMIC_GROUP_CONFIG"};

typedef struct DescribeConfigsResponse_DescribeConfigsResult entity_configs;
typedef struct DescribeConfigsResponse_DescribeConfigsResourceResult config_entry;

struct entity {
    struct slice name; /* empty for the defaults of all brokers */
    struct client_call *call;
};

struct configs {
    const struct entity_type *type;
    const char *name; /* NULL for all entities of the type; "" for the defaults */
    VECTOR(struct entity) entities;
    struct properties add, remove;
    struct client_route shared; /* to a node that knows the settings in the metadata */
};

static const char *source_name(int8_t source)
{
    return source >= 0 && source < (int)(sizeof(sources) / sizeof(sources[0])) ? sources[source] : sources[0];
}

static bool is_node_entity(const struct configs *s, struct slice name)
{
    return name.len && (s->type->resource == CONFIG_BROKER || s->type->resource == CONFIG_BROKER_LOGGER);
}

/* Returns the node to ask about an entity. Only a node itself knows its settings and the levels of its
 * loggers. */
static struct client_route route_for_entity(const struct configs *s, struct slice name)
{
    return is_node_entity(s, name) ? client_node(atoi((const char *)name.p)) : s->shared;
}

/* ---- Selecting entities ---- */

static void entity_add(struct tool *t, struct configs *s, struct slice name)
{
    vector_add(&t->arena, &s->entities)->name = name;
}

const struct ListConfigResourcesResponse *configs_list_resources(struct tool *t, int8_t type,
                                                                 const char *plural)
{
    struct ListConfigResourcesRequest *in = session_request(t, API_ListConfigResources);

    in->resource_types.v = &type;
    in->resource_types.n = 1;
    const struct ListConfigResourcesResponse *out =
        session_send(t, client_any(), API_ListConfigResources, in);
    if (out && out->error_code)
        tool_fail(t, "the %s can't be listed: %s", plural, tool_error_text(t, out->error_code, SLICE_NULL));
    return t->ended ? NULL : out;
}

static void add_entities_from_config_resources(struct tool *t, struct configs *s)
{
    const struct ListConfigResourcesResponse *out =
        configs_list_resources(t, s->type->resource, s->type->plural);

    if (out)
        each (resource, out->config_resources)
            entity_add(t, s, resource->resource_name);
}

/* Selects all topics, or all running brokers and their defaults. */
static void add_entities_from_metadata(struct tool *t, struct configs *s)
{
    if (s->type->resource == CONFIG_TOPIC) {
        const struct MetadataResponse *m = session_list_topics(t, NULL);

        if (m)
            each (topic, m->topics)
                entity_add(t, s, topic->name);
        return;
    }
    const struct MetadataResponse *m = session_list_brokers(t);
    if (m)
        each (broker, m->brokers)
            entity_add(t, s, SLICE(arena_printf(&t->arena, "%d", broker->node_id)));
    if (s->type->resource == CONFIG_BROKER)
        entity_add(t, s, SLICE(""));
}

/* Selects the controller that the user has named, or else all controllers and the defaults. With
 * --bootstrap-controller, only those nodes can be asked. */
static void add_controller_entities(struct tool *t, struct configs *s)
{
    const struct DescribeClusterResponse *out = tool_response_or_fail(t, session_list_controllers(t));

    if (out && out->error_code)
        tool_fail(t, "the controllers can't be listed: %s",
                  tool_error_text(t, out->error_code, out->error_message));
    if (out)
        each (controller, out->brokers)
            if (!s->name || atoi(s->name) == controller->broker_id)
                entity_add(t, s, SLICE(arena_printf(&t->arena, "%d", controller->broker_id)));
    if (!s->name)
        entity_add(t, s, SLICE(""));
    else if (s->entities.n == 0 && !t->ended)
        tool_fail(t, "node %s isn't a controller; ask it with --bootstrap-server", s->name);
}

/* ---- --describe ---- */

struct client_call *configs_queue_describe(struct tool *t, struct client_route route, int8_t type,
                                           struct slice name)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);

    PROTO_ARRAY_NEW(&t->arena, DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = type;
    in->resources.v[0].resource_name = name;
    in->resources.v[0].configuration_keys.n = -1;
    in->include_synonyms = true;
    return session_queue_call(t, route, API_DescribeConfigs, in);
}

/* Finds the entities and requests their settings. Returns false after printing an error. */
static bool entities_describe(struct tool *t, struct configs *s)
{
    const bool asks_nodes = s->name ? is_node_entity(s, SLICE(s->name)) : s->type->resource == CONFIG_BROKER;

    if (t->to_controllers && asks_nodes)
        add_controller_entities(t, s);
    else if (s->name)
        entity_add(t, s, SLICE(s->name));
    else if (s->type->resource == CONFIG_CLIENT_METRICS || s->type->resource == CONFIG_GROUP)
        add_entities_from_config_resources(t, s);
    else
        add_entities_from_metadata(t, s);
    if (t->ended)
        return false;
    each (e, s->entities)
        e->call = configs_queue_describe(t, route_for_entity(s, e->name), s->type->resource, e->name);
    session_wait(t);
    return true;
}

static int compare_setting_names(const void *a, const void *b)
{
    const config_entry *x = a, *y = b;

    return slice_cmp(x->name, y->name);
}

const struct DescribeConfigsResponse_DescribeConfigsResult *configs_described(struct tool *t,
                                                                              const struct client_call *call,
                                                                              struct slice name)
{
    const struct DescribeConfigsResponse *out = tool_response_or_fail(t, call);

    if (!out || !tool_response_check(t, call, out->results.n == 1))
        return NULL;
    const entity_configs *result = &out->results.v[0];
    if (result->error_code) {
        tool_fail(t, "%s: %s",
                  name.len > 0 ? arena_str(&t->arena, name) : "the default settings can't be read",
                  tool_error_text(t, result->error_code, result->error_message));
        return NULL;
    }
    if (result->configs.n > 0)
        qsort(result->configs.v, (size_t)result->configs.n, sizeof(config_entry), compare_setting_names);
    return result;
}

/* Returns an entity's settings, sorted by name, or NULL after printing why there are none. For Kafka's
 * script, a topic or broker that doesn't exist is no error, but a line of output. */
static const entity_configs *described_settings(struct tool *t, const struct configs *s,
                                                const struct entity *e)
{
    const struct DescribeConfigsResponse *out = e->call->err ? NULL : e->call->out;
    int16_t code = 0;

    if (!out)
        code = err_wire(e->call->err);
    else if (out->results.n == 1)
        code = out->results.v[0].error_code;
    if (t->as_script &&
        (code == err_wire(E_UNKNOWN_TOPIC_OR_PARTITION) || e->call->err == E_BROKER_NOT_AVAILABLE)) {
        rows_printf(&t->rows, "The %s '%.*s' doesn't exist and doesn't have dynamic config.\n",
                    s->type->singular, STR(e->name));
        return NULL;
    }
    return configs_described(t, e->call, e->name);
}

/* True if the value is set on the entity itself, and not inherited. */
static bool is_set_on_entity(const struct configs *s, const struct entity *e, int8_t source)
{
    int8_t own =
        s->type->resource == CONFIG_BROKER && e->name.len == 0 ? FROM_DEFAULT_BROKER : s->type->own_source;

    return own == 0 || source == own;
}

static const char *value_or_null_text(struct tool *t, struct slice value)
{
    return value.p ? arena_str(&t->arena, value) : "null";
}

static void print_setting_row(struct tool *t, const config_entry *c)
{
    struct rows *r = &t->rows;
    const char *synonyms = "";

    row_begin(r, NULL);
    row_text(r, "name", c->name);
    row_text(r, "value", c->value);
    row_str(r, "source", source_name(c->config_source));
    row_bool(r, "readOnly", c->read_only);
    row_bool(r, "sensitive", c->is_sensitive);
    rows_begin(r, "synonyms", NULL);
    for (int i = 0; i < c->synonyms.n; i++) {
        const struct DescribeConfigsResponse_DescribeConfigsSynonym *synonym = &c->synonyms.v[i];

        row_begin(r, NULL);
        row_text(r, "name", synonym->name);
        row_text(r, "value", synonym->value);
        row_str(r, "source", source_name(synonym->source));
        row_end(r);
        synonyms =
            arena_printf(&t->arena, "%s%s%s:%.*s=%s", synonyms, i ? ", " : "", source_name(synonym->source),
                         STR(synonym->name), value_or_null_text(t, synonym->value));
    }
    rows_end(r);
    row_label(r, "synonyms", "{%s}", synonyms);
    row_label(r, "visible", "%s", c->is_sensitive ? "(secret)" : value_or_null_text(t, c->value));
    row_end(r);
}

static void configs_describe(struct tool *t, struct configs *s)
{
    static const struct column columns[] = {
        COLUMN("SETTING", "{name}"),
        COLUMN("FROM", "{source}"),
        COLUMN("VALUE", "{visible}"),
        {0},
    };
    const struct layout layout = {.line = "  {name}={value|null} sensitive={sensitive} synonyms={synonyms}\n",
                                  .columns = columns,
                                  .empty = screen_is_terminal(t) ? "none\n" : NULL};
    bool all = flag_given(&t->flags, "all");
    struct rows *r = &t->rows;

    if (!entities_describe(t, s))
        return;
    rows_begin(r, NULL, NULL);
    each (e, s->entities) {
        const entity_configs *result = described_settings(t, s, e);

        if (!result)
            break;
        row_begin(r, NULL);
        row_str(r, "entityType", s->type->plural);
        row_text(r, "entityName", e->name);
        if (e->name.len)
            rows_printf(r, "%s configs for %s %.*s are:\n", all ? "All" : "Dynamic", s->type->singular,
                        STR(e->name));
        else
            row_print(r, "Default configs for {entityType} in the cluster are:\n");
        rows_begin(r, "configs", &layout);
        each (config, result->configs)
            if (all || is_set_on_entity(s, e, config->config_source))
                print_setting_row(t, config);
        rows_end(r);
        row_end(r);
    }
    rows_end(r);
}

/* ---- --alter ---- */

/* Checks that each setting of --delete-config is set on the entity itself, as Kafka's tool does. Returns
 * false if one isn't. */
static bool removals_check(struct tool *t, struct configs *s)
{
    if (!entities_describe(t, s))
        return false;
    const struct entity *e = &s->entities.v[0];
    const entity_configs *result = described_settings(t, s, e);
    for (int i = 0; result && i < s->remove.n && !t->ended; i++) {
        bool found = false;

        each (config, result->configs)
            found = found || (slice_eq(config->name, SLICE(s->remove.v[i].name)) &&
                              is_set_on_entity(s, e, config->config_source));
        if (!found)
            tool_fail(t, "%s isn't set here, so it can't be deleted", s->remove.v[i].name);
    }
    return !t->ended;
}

void configs_print_altered(struct tool *t, const char *plural, const char *singular, const char *name,
                           int changes)
{
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    if (flag_given(&t->flags, "dry-run")) {
        row_int(r, "changed", 0);
        row_print(r, "The cluster accepts these changes. Nothing was changed.\n");
    } else {
        row_str(r, "entityType", plural);
        row_str(r, "entityName", name);
        row_int(r, "changed", changes);
        row_label(r, "singular", "%s", singular);
        row_print(r, *name ? "Completed updating config for {singular} {entityName}.\n"
                           : "Completed updating default config for {entityType} in the cluster.\n");
    }
    row_end(r);
}

/* Returns advice, or "", for a broker's error message that ends with the name of an unknown setting. */
static const char *unknown_setting_advice(struct tool *t, enum config_resource type, struct slice message)
{
    const char *space = message.len > 0 ? strrchr(arena_str(&t->arena, message), ' ') : NULL;
    const struct slice name = SLICE(space ? space + 1 : "");

    if (type != CONFIG_TOPIC && type != CONFIG_GROUP)
        return "";
    if (config_find(type, name) != CONFIG_COUNT || config_find(CONFIG_BROKER, name) != CONFIG_COUNT)
        return "";
    if (config_find(CONFIG_TOPIC, name) != CONFIG_COUNT)
        return "; it is a setting of topics";
    if (config_find(CONFIG_GROUP, name) != CONFIG_COUNT)
        return "; it is a setting of groups";
    const char *near = config_nearest_name(type, name);
    return near ? arena_printf(&t->arena, "; did you mean %s?", near) : "";
}

bool configs_send_changes(struct tool *t, struct client_route route, int8_t type, const char *name,
                          const struct properties *add, const struct properties *remove)
{
    enum { OPERATION_DELETE = 1 };
    struct IncrementalAlterConfigsRequest *in = session_request(t, API_IncrementalAlterConfigs);

    in->validate_only = flag_given(&t->flags, "dry-run");
    PROTO_ARRAY_NEW(&t->arena, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    struct IncrementalAlterConfigsRequest_AlterConfigsResource *resource = &in->resources.v[0];
    resource->resource_type = type;
    resource->resource_name = SLICE(name);
    PROTO_ARRAY_NEW(&t->arena, IncrementalAlterConfigsRequest_AlterableConfig, resource->configs,
                    add->n + remove->n);
    for (int i = 0; i < add->n; i++) {
        resource->configs.v[i].name = SLICE(add->v[i].name);
        resource->configs.v[i].value = SLICE(add->v[i].value);
    }
    for (int i = 0; i < remove->n; i++) {
        resource->configs.v[add->n + i].name = SLICE(remove->v[i].name);
        resource->configs.v[add->n + i].config_operation = OPERATION_DELETE;
        resource->configs.v[add->n + i].value = SLICE_NULL;
    }
    const struct IncrementalAlterConfigsResponse *out =
        session_send(t, route, API_IncrementalAlterConfigs, in);
    if (out && out->responses.n && out->responses.v[0].error_code)
        tool_fail(t, "nothing was changed: %s%s",
                  tool_error_text(t, out->responses.v[0].error_code, out->responses.v[0].error_message),
                  unknown_setting_advice(t, (enum config_resource)type, out->responses.v[0].error_message));
    return !t->ended;
}

/* Returns true unless the changes shorten the retention of topics, and a person at a terminal then declines. */
static bool confirm_retention(struct tool *t, const struct configs *s)
{
    const enum setting_owner type = s->type->resource == CONFIG_TOPIC ? SETTING_TOPIC : SETTING_BROKER;
    VECTOR(struct setting_change) changes = {0};

    if (s->type->resource != CONFIG_TOPIC && s->type->resource != CONFIG_BROKER)
        return true;
    each (setting, s->add)
        *vector_add(&t->arena, &changes) =
            (struct setting_change){type, SLICE(s->name), SLICE(setting->name), SLICE(setting->value)};
    each (setting, s->remove)
        *vector_add(&t->arena, &changes) =
            (struct setting_change){type, SLICE(s->name), SLICE(setting->name), SLICE_NULL};
    return doomed_confirm_settings(t, changes.v, changes.n);
}

static void configs_alter(struct tool *t, struct configs *s)
{
    /* The active controller changes the settings of any broker, but can't describe them first. */
    const bool by_controller = t->to_controllers && s->type->resource == CONFIG_BROKER && *s->name;

    if (s->remove.n && !by_controller && !removals_check(t, s))
        return;
    if (!confirm_retention(t, s))
        return;
    if (configs_send_changes(t, by_controller ? s->shared : route_for_entity(s, SLICE(s->name)),
                             s->type->resource, s->name, &s->add, &s->remove))
        configs_print_altered(t, s->type->plural, s->type->singular, s->name, s->add.n + s->remove.n);
}

/* ---- Arguments ---- */

/* Sets s->type and s->name from --entity-type and --entity-name, or from a shorthand such as --topic NAME. */
static void entity_parse(struct tool *t, struct configs *s)
{
    const struct flag_value *given = flag_list(&t->flags, "entity-type");
    const struct flag_value *name = flag_list(&t->flags, "entity-name");
    const char *type = given->n ? given->list[0] : NULL;

    for (int i = 0; i < N_TYPES; i++) {
        bool chosen = type && strcmp(type, types[i].plural) == 0;

        if (!type && types[i].flag && flag_given(&t->flags, types[i].flag)) {
            s->name = flag_text(&t->flags, types[i].flag);
            chosen = true;
        }
        if (chosen)
            s->type = &types[i];
    }
    if (!type && flag_given(&t->flags, "broker-defaults")) {
        s->type = &types[1]; /* brokers */
        s->name = "";
    }
    if (!s->type)
        tool_usage(t, "configs needs --entity-type topics, brokers, broker-loggers, client-metrics, groups, "
                      "users, clients or ips");
    else if (name->n)
        s->name = name->list[0];
    else if (flag_given(&t->flags, "entity-default"))
        s->name = "";
}

static void entity_check(struct tool *t, const struct configs *s)
{
    bool broker = s->type->resource == CONFIG_BROKER || s->type->resource == CONFIG_BROKER_LOGGER;

    if (s->name && !s->name[0] && s->type->resource != CONFIG_BROKER)
        tool_usage(t, "only brokers have defaults of their own: --entity-type brokers --entity-default");
    else if (s->name && broker && s->name[strspn(s->name, "0123456789")])
        tool_usage(t, "a broker is named by its number, not \"%s\"", s->name);
    else if (!s->name && (flag_given(&t->flags, "alter") || s->type->resource == CONFIG_BROKER_LOGGER))
        tool_usage(t, "--entity-type %s also needs --entity-name NAME", s->type->plural);
}

void configs_parse_changes(struct tool *t, struct properties *added, struct properties *removed)
{
    const char *add = flag_text(&t->flags, "add-config");
    const char *file = flag_text(&t->flags, "add-config-file");
    const char *remove = flag_text(&t->flags, "delete-config");
    struct bytes why;

    bytes_init(&why, t->heap);
    if (add && file)
        tool_usage(t, "--add-config can't be combined with --add-config-file");
    else if (add && !properties_parse_inline(&t->arena, add, added, &why))
        tool_usage(t, "%.*s", STR(why));
    else if (file)
        (void)tool_read_properties(t, file, added);
    tool_convert_durations(t, added);
    if (remove)
        properties_parse_names(&t->arena, remove, removed);
    if (added->n + removed->n == 0 && !t->ended)
        tool_usage(t, "--alter takes --add-config, --add-config-file or --delete-config");
    bytes_drop(&why);
}

void cmd_configs(struct tool *t)
{
    struct configs *s = &(struct configs){0};
    bool altering = flag_given(&t->flags, "alter");

    if (altering == flag_given(&t->flags, "describe"))
        tool_usage(t, "configs takes one of --describe and --alter");
    else if (altering && flag_given(&t->flags, "scram"))
        tool_usage(t, "--scram is only for --describe");
    if (t->ended || configs_handle_client_entities(t))
        return;
    entity_parse(t, s);
    if (!t->ended)
        entity_check(t, s);
    if (!t->ended && altering)
        configs_parse_changes(t, &s->add, &s->remove);
    if (t->ended || !session_begin(t))
        return;
    s->shared = session_controller_route(t);
    if (altering)
        configs_alter(t, s);
    else
        configs_describe(t, s);
}
