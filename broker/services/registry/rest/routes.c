/* The routes of the REST API, and those of its requests that parse no schema. */
#include "broker/services/registry/rest/rest_internal.h"
#include "proto/schema/Registry.h"

enum {
    SCHEMA_BODY_MAX = 2 * SCHEMA_TEXT_MAX,
    SETTINGS_BODY_MAX = 4096,
    ID_FRESH_MS =
        5000, /* so long, a broker may still serve an id that was deleted permanently through another one */
    SCHEMAS_LISTED = 1000 /* unless the client names a limit */
};

/* ---- results ---- */

static void write_subject(struct exchange *x, const registry_entry *e)
{
    json_text(&x->json, NULL, e->subject);
}

static void write_number(struct exchange *x, const registry_entry *e)
{
    json_int(&x->json, NULL, e->version);
}

static void write_id(struct exchange *x, const registry_entry *e)
{
    json_int(&x->json, NULL, e->id);
}

static void write_new_id(struct exchange *x, const registry_entry *e)
{
    bytes_printf(&x->body, "{\"id\":%d}", e->id);
}

static void write_text(struct exchange *x, const registry_entry *e)
{
    bytes_add(&x->body, e->text.p, e->text.len);
}

static void write_place(struct exchange *x, const registry_entry *e)
{
    json_open(&x->json, NULL, '{');
    json_text(&x->json, "subject", e->subject);
    json_int(&x->json, "version", e->version);
    json_close(&x->json, '}');
}

static void write_schema(struct exchange *x, const registry_entry *e)
{
    json_open(&x->json, NULL, '{');
    entry_write_schema(&x->json, e);
    json_close(&x->json, '}');
}

static void write_version(struct exchange *x, const registry_entry *e)
{
    json_open(&x->json, NULL, '{');
    entry_write_place(&x->json, e);
    entry_write_schema(&x->json, e);
    if (e->is_deleted)
        json_bool(&x->json, "deleted", true);
    json_close(&x->json, '}');
}

/* ---- lists ---- */

static void turn_page(struct exchange *x)
{
    x->call.in.subject = arena_copy(&x->http->arena, x->call.out.next_subject);
    x->call.in.skip = x->call.out.next_skip;
}

static void on_page(struct exchange *x)
{
    const struct RegistryResponse *out = &x->call.out;
    const bool is_deleted_only = exchange_flag(x, "deletedOnly");

    for (const registry_entry *e = out->entries.v; e < out->entries.v + out->entries.n && x->to_list > 0;
         e++) {
        if ((is_deleted_only && !e->is_deleted) || !exchange_may_see(x, e->subject) || x->to_skip-- > 0)
            continue;
        x->route->write(x, e);
        x->to_list--;
    }
    if (x->body.len > REGISTRY_RESPONSE_MAX)
        exchange_fail(x, SR_TOO_LARGE,
                      "The list has more than %d MiB. Ask for parts of it, with offset and limit",
                      REGISTRY_RESPONSE_MAX >> 20);
    if (out->has_more && x->to_list > 0) {
        turn_page(x);
        exchange_call(x, on_page);
    } else {
        json_close(&x->json, ']');
        exchange_respond(x);
    }
}

static void serve_list(struct exchange *x)
{
    const struct slice prefix = http_parameter(x->http, "subjectPrefix");
    struct RegistryRequest *in = &x->call.in;

    if (!slice_int(http_parameter(x->http, "offset"), 0, INT32_MAX, &x->to_skip))
        x->to_skip = 0;
    if (!slice_int(http_parameter(x->http, "limit"), 1, INT32_MAX, &x->to_list))
        x->to_list = in->with_text ? SCHEMAS_LISTED : INT32_MAX;
    if (slice_starts_with(prefix, ":*:") ||
        slice_starts_with(prefix, ":.:")) /* all contexts, or the default */
        in->prefix = slice_of(prefix.p + 3, prefix.len - 3);
    else if (subject_has_context(prefix))
        exchange_fail(x, SR_INVALID_SUBJECT, "weir has no contexts");
    else if (prefix.p)
        in->prefix = prefix;
    in->with_deleted = exchange_flag(x, "deleted") || exchange_flag(x, "deletedOnly");
    json_open(&x->json, NULL, '[');
    exchange_call(x, on_page);
}

static void serve_subjects(struct exchange *x)
{
    x->call.in.latest_only = true;
    serve_list(x);
}

static void serve_schemas(struct exchange *x)
{
    x->call.in.latest_only = exchange_flag(x, "latestOnly");
    x->call.in.with_text = true;
    serve_list(x);
}

/* ---- one schema ---- */

static void on_found(struct exchange *x)
{
    const registry_entry *e = exchange_first_result(x);

    if (e) {
        x->result = *e;
        respond_with_result(x);
    } else {
        exchange_fail(x, SR_NO_SCHEMA, "Schema not found");
        exchange_respond(x);
    }
}

/* It is never cached: after a permanent deletion, a version's number may mean another schema. */
static void serve_version(struct exchange *x)
{
    x->call.in.with_deleted = exchange_flag(x, "deleted");
    x->call.in.with_imports = x->wants_serialized;
    exchange_call(x, on_found);
}

/* The schema may have come into one of the client's subjects since the response was cached. */
static void on_subjects_of_id(struct exchange *x)
{
    const struct RegistryResponse *out = &x->call.out;

    for (const registry_entry *e = out->entries.v; e < out->entries.v + out->entries.n; e++)
        if (e->roles & ENTRY_RESULT && exchange_may_see(x, e->subject)) {
            on_found(x);
            return;
        }
    if (!x->is_from_cache && !out->has_more)
        exchange_fail(x, SR_FORBIDDEN,
                      "This needs the right DESCRIBE on the topic of a subject that has the schema");
    else if (!x->is_from_cache)
        turn_page(x);
    exchange_call_cached(x, 0, on_subjects_of_id);
}

static void serve_id(struct exchange *x)
{
    x->call.in.with_deleted = x->call.in.with_text = true;
    x->call.in.with_imports = x->wants_serialized;
    exchange_call_cached(x, ID_FRESH_MS, on_subjects_of_id);
}

bool registry_rest_has_cached(const struct registry_rest *rest, struct http_request *r)
{
    const struct rest_route *route = r->route ? r->route->data : NULL;

    return route && route->begin == serve_id && map_get(&rest->cache.entries, look_up_key(r, 0));
}

/* ---- deleting ---- */

static void on_deleted(struct exchange *x)
{
    const bool is_list = x->call.in.version == 0;

    x->rest->cache.deleted_at = loop_now(x->rest->net->loop);
    if (is_list)
        json_open(&x->json, NULL, '[');
    for (int i = 0; i < x->call.out.entries.n; i++)
        write_number(x, &x->call.out.entries.v[i]);
    if (is_list)
        json_close(&x->json, ']');
    exchange_respond(x);
}

static void serve_deletion(struct exchange *x)
{
    x->call.in.permanent = exchange_flag(x, "permanent");
    exchange_call(x, on_deleted);
}

/* ---- settings ---- */

/* A change gets back what it has set, under the names of its request. */
static void respond_with_settings(struct exchange *x)
{
    const struct RegistryRequest *in = &x->call.in;
    const struct RegistryResponse *out = &x->call.out;

    json_open(&x->json, NULL, '{');
    if (in->level || out->level)
        json_str(&x->json, in->level ? "compatibility" : "compatibilityLevel",
                 compatibility_name(in->level ? in->level : out->level));
    if (in->normalize || out->normalize)
        json_bool(&x->json, "normalize", (in->normalize ? in->normalize : out->normalize) == NORMALIZE_YES);
    if (in->mode || out->mode)
        json_str(&x->json, "mode", registry_mode_name(in->mode ? in->mode : out->mode));
    json_close(&x->json, '}');
    exchange_respond(x);
}

static void serve_settings(struct exchange *x)
{
    x->call.in.with_defaults = x->route->right == OP_DESCRIBE && exchange_flag(x, "defaultToGlobal");
    x->call.in.force = exchange_flag(x, "force");
    exchange_call(x, respond_with_settings);
}

static const struct doc *parse_settings(struct exchange *x)
{
    struct schema_work w = schema_work_begin(&x->http->arena, x->rest->seed);
    const struct doc *body = schema_parse_json(&w, x->http->body);

    if (doc_is(body, DOC_OBJECT))
        return body;
    exchange_fail(x, SR_BAD_REQUEST, "The body is invalid: %s",
                  body ? "it must be an object" : schema_why(&w));
    return NULL;
}

static void serve_new_config(struct exchange *x)
{
    const struct doc *body = parse_settings(x);
    struct RegistryRequest *in = &x->call.in;
    struct slice level = SLICE_NULL;

    for (int i = 0; body && i < body->n; i++) {
        const struct doc *d = &body->v[i];

        if (slice_is(d->name, "compatibility") || slice_is(d->name, "compatibilityLevel"))
            level = d->text.len > 0 ? d->text : level;
        else if (slice_is(d->name, "normalize"))
            in->normalize = (int8_t)normalization_of(d);
        else if (d->n > 0 || d->text.len > 0 || d->kind == DOC_TRUE)
            exchange_fail(x, SR_NOT_PERMITTED,
                          "weir has no setting '%s', only 'compatibility' and 'normalize'",
                          (const char *)d->name.p);
    }
    in->level = (int8_t)compatibility_by_name(level);
    if (!in->level && (level.p || !in->normalize))
        exchange_fail(
            x, SR_INVALID_LEVEL,
            "The compatibility must be NONE, or BACKWARD, FORWARD or FULL with or without _TRANSITIVE");
    serve_settings(x);
}

static void serve_new_mode(struct exchange *x)
{
    x->call.in.mode = (int8_t)registry_mode_by_name(doc_string(doc_get(parse_settings(x), "mode")));
    if (!x->call.in.mode)
        exchange_fail(x, SR_INVALID_MODE,
                      "The mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT");
    serve_settings(x);
}

/* ---- what needs no coordinator ---- */

static void serve_types(struct exchange *x)
{
    bytes_printf(&x->body, "[\"JSON\",\"PROTOBUF\",\"AVRO\"]");
    exchange_respond(x);
}

static void serve_cluster_id(struct exchange *x)
{
    bytes_printf(&x->body, "{\"scope\":{\"path\":[],\"clusters\":{");
    json_str(&x->json, "kafka-cluster", x->rest->net->node->cluster_id);
    json_str(&x->json, "schema-registry-cluster", "schema-registry");
    bytes_printf(&x->body, "}},\"id\":\"\"}");
    exchange_respond(x);
}

static void serve_contexts(struct exchange *x)
{
    bytes_printf(&x->body, "[\".\"]"); /* the default one */
    exchange_respond(x);
}

/* Serializers ask this before their first record. After a 404, Confluent's client for JavaScript would try its other addresses, and fail
 * if the last one is down. */
static void serve_associations(struct exchange *x)
{
    bytes_printf(&x->body, "[]");
    exchange_respond(x);
}

/* ---- the table ---- */

#define ROUTE(method, path, body_max, ...)                                                                   \
    {                                                                                                        \
        method, path, exchange_serve, body_max, &(const struct rest_route)                                   \
        {                                                                                                    \
            __VA_ARGS__                                                                                      \
        }                                                                                                    \
    }

/* clang-format off */
const struct http_route registry_routes[] = {
    ROUTE("GET", "/schemas/ids/{id}", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_id, write_schema),
    ROUTE("GET", "/schemas/ids/{id}/schema", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_id, write_text),
    ROUTE("GET", "/schemas/ids/{id}/subjects", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_subjects, write_subject),
    ROUTE("GET", "/schemas/ids/{id}/versions", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_list, write_place),
    ROUTE("GET", "/schemas", 0, OP_DESCRIBE, REGISTRY_LIST, serve_schemas, write_version),
    ROUTE("GET", "/subjects", 0, OP_DESCRIBE, REGISTRY_LIST, serve_subjects, write_subject),
    ROUTE("GET", "/subjects/{subject}/versions", 0, OP_DESCRIBE, REGISTRY_LIST_VERSIONS, serve_list, write_number),
    ROUTE("GET", "/subjects/{subject}/versions/{version}", 0, OP_DESCRIBE, REGISTRY_GET_VERSION, serve_version, write_version),
    ROUTE("GET", "/subjects/{subject}/versions/{version}/schema", 0, OP_DESCRIBE, REGISTRY_GET_VERSION, serve_version, write_text),
    ROUTE("GET", "/subjects/{subject}/versions/{version}/referencedby", 0, OP_DESCRIBE, REGISTRY_LIST_REFERRERS, serve_list, write_id),
    ROUTE("POST", "/subjects/{subject}", SCHEMA_BODY_MAX, OP_DESCRIBE, REGISTRY_LOOK_UP, serve_posted_schema, write_version),
    ROUTE("POST", "/subjects/{subject}/versions", SCHEMA_BODY_MAX, OP_WRITE, REGISTRY_REGISTER, serve_posted_schema, write_new_id),
    ROUTE("POST", "/compatibility/subjects/{subject}/versions", SCHEMA_BODY_MAX, OP_DESCRIBE, REGISTRY_CHECK, serve_posted_schema, NULL),
    ROUTE("POST", "/compatibility/subjects/{subject}/versions/{version}", SCHEMA_BODY_MAX, OP_DESCRIBE, REGISTRY_CHECK, serve_posted_schema, NULL),
    ROUTE("DELETE", "/subjects/{subject}", SETTINGS_BODY_MAX, OP_DELETE, REGISTRY_DELETE, serve_deletion, NULL),
    ROUTE("DELETE", "/subjects/{subject}/versions/{version}", SETTINGS_BODY_MAX, OP_DELETE, REGISTRY_DELETE, serve_deletion, NULL),
    ROUTE("GET", "/config", 0, OP_DESCRIBE, REGISTRY_GET_CONFIG, serve_settings, NULL),
    ROUTE("PUT", "/config", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_new_config, NULL),
    ROUTE("DELETE", "/config", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_settings, NULL),
    ROUTE("GET", "/config/{subject}", 0, OP_DESCRIBE, REGISTRY_GET_CONFIG, serve_settings, NULL),
    ROUTE("PUT", "/config/{subject}", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_new_config, NULL),
    ROUTE("DELETE", "/config/{subject}", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_settings, NULL),
    ROUTE("GET", "/mode", 0, OP_DESCRIBE, REGISTRY_GET_MODE, serve_settings, NULL),
    ROUTE("PUT", "/mode", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_new_mode, NULL),
    ROUTE("DELETE", "/mode", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_settings, NULL),
    ROUTE("GET", "/mode/{subject}", 0, OP_DESCRIBE, REGISTRY_GET_MODE, serve_settings, NULL),
    ROUTE("PUT", "/mode/{subject}", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_new_mode, NULL),
    ROUTE("DELETE", "/mode/{subject}", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_settings, NULL),
    ROUTE("POST", "/weir/take-over", SETTINGS_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_TAKE_OVER, serve_settings, NULL),
    ROUTE("GET", "/schemas/types", 0, OP_DESCRIBE, 0, serve_types, NULL),
    ROUTE("GET", "/v1/metadata/id", 0, OP_DESCRIBE, 0, serve_cluster_id, NULL),
    ROUTE("GET", "/contexts", 0, OP_DESCRIBE, 0, serve_contexts, NULL),
    ROUTE("GET", "/associations/resources/{namespace}/{topic}", 0, OP_DESCRIBE, 0, serve_associations, NULL),
    ROUTE("GET", "/", 0, OP_DESCRIBE, 0, respond_with_settings, NULL),
    {0},
};
/* clang-format on */
