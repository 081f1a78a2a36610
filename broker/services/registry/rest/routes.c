/* The routes of the REST API, and those of its requests that parse no schema. */
#include "broker/services/registry/rest/rest_internal.h"
#include "proto/schema/Registry.h"
#include "schema/contract.h"

enum {
    SCHEMA_BODY_MAX = 2 * SCHEMA_TEXT_MAX,
    SMALL_BODY_MAX = 4096,
    /* For this long, a broker may still serve an id that was deleted permanently through another broker. */
    ID_FRESH_MS = 5000,
    SCHEMAS_LISTED = 1000 /* unless the client names a limit */
};

/* ---- results ---- */

static void write_subject(struct exchange *x, const registry_entry *e)
{
    json_text(&x->json, NULL, e->subject);
}

static void write_number(struct exchange *x, const registry_entry *e)
{
    json_int(&x->json, NULL,
             e->is_deleted && exchange_flag(x, P_DELETED_AS_NEGATIVE) ? -e->version : e->version);
}

static void write_id(struct exchange *x, const registry_entry *e)
{
    json_int(&x->json, NULL, e->id);
}

/* A schema has no GUID if MD5 isn't available. */
static void write_guid(struct exchange *x, const registry_entry *e)
{
    char text[GUID_TEXT_LEN + 1];

    guid_text(e->guid, text);
    if (!uuid_is_zero(e->guid))
        json_str(&x->json, "guid", text);
}

/* The response has the schema only if the client must learn something new: a serializer that gets a schema
 * back uses that schema in place of its own, and so learns of inherited rules. */
static void write_registered(struct exchange *x, const registry_entry *e)
{
    json_open(&x->json, NULL, '{');
    json_int(&x->json, "id", e->id);
    json_int(&x->json, "version", e->version);
    write_guid(x, e);
    if (e->extras.len > 0 || (x->wants_format && e->text.len > 0))
        entry_write_schema(&x->json, e);
    json_close(&x->json, '}');
}

static void write_context_ids(struct exchange *x, const registry_entry *e)
{
    bytes_printf(&x->body, "[{\"context\":\".\",\"id\":%d}]", e->id);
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
    if (e->subject.p) {
        json_text(&x->json, "subject", e->subject);
        json_int(&x->json, "version", e->version);
    }
    write_guid(x, e);
    entry_write_schema(&x->json, e);
    if (exchange_flag(x, P_FETCH_MAX_ID))
        json_int(&x->json, "maxId", x->call.out.last_id);
    json_close(&x->json, '}');
}

static void write_version(struct exchange *x, const registry_entry *e)
{
    json_open(&x->json, NULL, '{');
    entry_write_place(&x->json, e);
    write_guid(x, e);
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

/* Writes the entries that the client asked for and may see, and then asks the coordinator for its next page.
 * `offset` and `limit` count only those entries, so they are applied here and not by the coordinator. */
static void on_page(struct exchange *x)
{
    const struct RegistryResponse *out = &x->call.out;
    const bool is_deleted_only = exchange_flag(x, P_DELETED_ONLY);

    each (e, out->entries) {
        if (x->to_list <= 0)
            break;
        if (is_deleted_only && !e->is_deleted)
            continue;
        if (!exchange_may_see(x, e->subject) || x->to_skip-- > 0)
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
    const struct slice prefix = x->parameters[P_SUBJECT_PREFIX];
    struct RegistryRequest *in = &x->call.in;

    if (!slice_int(x->parameters[P_OFFSET], 0, INT32_MAX, &x->to_skip))
        x->to_skip = 0;
    if (!slice_int(x->parameters[P_LIMIT], 1, INT32_MAX, &x->to_list))
        x->to_list = in->with_text ? SCHEMAS_LISTED : INT32_MAX;
    /* Confluent's prefixes for all contexts and for the default context. */
    if (slice_starts_with(prefix, ":*:") || slice_starts_with(prefix, ":.:"))
        in->prefix = slice_of(prefix.p + 3, prefix.len - 3);
    else if (subject_has_context(prefix))
        exchange_fail(x, SR_INVALID_SUBJECT, "weir has no contexts");
    else if (prefix.p)
        in->prefix = prefix;
    in->with_deleted = exchange_flag(x, P_DELETED) || exchange_flag(x, P_DELETED_ONLY);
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
    x->call.in.latest_only = exchange_flag(x, P_LATEST_ONLY);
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

/* A version is never cached: after a permanent deletion, the version's number may mean another schema. */
static void serve_version(struct exchange *x)
{
    x->call.in.with_deleted = exchange_flag(x, P_DELETED);
    x->call.in.with_imports = x->wants_format;
    exchange_call(x, on_found);
}

/* Finds the newest version whose metadata has the query's properties. The first parameter `key` belongs to
 * the first `value`, and so on. */
static void serve_by_metadata(struct exchange *x)
{
    struct slice keys = x->http->query, values = keys, key, value;
    struct bytes text = {.heap = x->body.heap};

    bytes_printf(&text, "\"metadata\":{\"properties\":{");
    for (int n = 0;; n++) {
        const bool has_key = exchange_next_parameter(x, P_KEY, &keys, &key);

        if (has_key != exchange_next_parameter(x, P_VALUE, &values, &value))
            exchange_fail(x, SR_BAD_REQUEST, "Each parameter 'key' needs one parameter 'value'");
        if (!has_key || x->status)
            break;
        bytes_add(&text, ",", n > 0);
        json_quote(&text, key);
        bytes_add(&text, ":", 1);
        json_quote(&text, value);
    }
    bytes_printf(&text, "}}");
    if (text.len > CONTRACT_TEXT_MAX)
        exchange_fail(x, SR_TOO_LARGE, "The keys and values have more than %d bytes", CONTRACT_TEXT_MAX);
    x->call.in.extras = arena_copy(&x->http->arena, bytes_slice(&text));
    bytes_drop(&text);
    serve_version(x);
}

/* Returns the first result whose subject the client may see, or NULL. Unless `subject` is empty, only the
 * results of that subject count. */
static const registry_entry *find_visible(const struct exchange *x, struct slice subject)
{
    each (e, x->call.out.entries) {
        const bool is_wanted = subject.len == 0 || slice_eq(e->subject, subject);

        if (e->roles & ENTRY_RESULT && is_wanted && exchange_may_see(x, e->subject))
            return e;
    }
    return NULL;
}

/* A client gets a schema by its id if the client may see one of the schema's subjects. Before refusing, this
 * asks the coordinator itself and reads all its pages: the schema may have come into one of the client's
 * subjects since the response was cached.
 *
 * With the parameter `subject`, the client also learns the schema's version in that subject. No further page
 * is read for that, because only the first page is sure to be cached for an outage. A deserializer that gets
 * no version looks the version up. */
static void on_subjects_of_id(struct exchange *x)
{
    const struct slice subject = x->parameters[P_SUBJECT];
    const registry_entry *place = subject.p ? find_visible(x, subject) : NULL;
    const bool may_see = find_visible(x, SLICE_NULL);
    const bool may_lack_subject = subject.p && !place;

    if (x->is_from_cache && (!may_see || may_lack_subject)) {
        exchange_call_cached(x, 0, on_subjects_of_id);
    } else if (may_see) {
        x->result = *exchange_first_result(x); /* only this entry has the schema's text */
        x->result.subject = place ? place->subject : SLICE_NULL;
        x->result.version = place ? place->version : 0;
        respond_with_result(x);
    } else if (x->call.out.has_more) {
        turn_page(x);
        exchange_call_cached(x, 0, on_subjects_of_id);
    } else {
        const registry_entry *hidden = exchange_first_result(x);

        exchange_audit_unseen(x, hidden ? hidden->subject : SLICE(""));
        exchange_fail(x, SR_FORBIDDEN,
                      "This needs the right DESCRIBE on the topic of a subject that has the schema");
        exchange_respond(x);
    }
}

static void serve_id(struct exchange *x)
{
    x->call.in.with_deleted = x->call.in.with_text = x->call.in.latest_only = true;
    x->call.in.with_imports = x->wants_format;
    exchange_call_cached(x, exchange_flag(x, P_FETCH_MAX_ID) ? 0 : ID_FRESH_MS, on_subjects_of_id);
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
    each (entry, x->call.out.entries)
        write_number(x, entry);
    if (is_list)
        json_close(&x->json, ']');
    exchange_respond(x);
}

static void serve_deletion(struct exchange *x)
{
    x->call.in.permanent = exchange_flag(x, P_PERMANENT);
    exchange_call(x, on_deleted);
}

/* ---- settings ---- */

#define LEVELS_MESSAGE                                                                                       \
    "The compatibility must be NONE, or BACKWARD, FORWARD or FULL with or without _TRANSITIVE"

/* A read gets the settings that hold. A change gets back what it has set, under the names that its request
 * used. */
static void respond_with_settings(struct exchange *x)
{
    const struct RegistryRequest *in = &x->call.in;
    const struct RegistryResponse *out = &x->call.out;
    const struct slice further = in->settings.len > 0 ? in->settings : out->settings;
    const int8_t level = in->level ? in->level : out->level;
    const int8_t normalize = in->normalize ? in->normalize : out->normalize;
    const int8_t mode = in->mode ? in->mode : out->mode;

    json_open(&x->json, NULL, '{');
    if (level)
        json_str(&x->json, in->level ? "compatibility" : "compatibilityLevel", compatibility_name(level));
    if (normalize)
        json_bool(&x->json, "normalize", normalize == NORMALIZE_YES);
    if (mode)
        json_str(&x->json, "mode", registry_mode_name(mode));
    if (further.len > 0)
        json_raw(&x->json, NULL, slice_of(further.p + 1, further.len - strlen("{}")));
    json_close(&x->json, '}');
    exchange_respond(x);
}

static void serve_settings(struct exchange *x)
{
    x->call.in.with_defaults = exchange_flag(x, P_DEFAULT_TO_GLOBAL);
    x->call.in.force = exchange_flag(x, P_FORCE);
    exchange_call(x, respond_with_settings);
}

static const struct doc *parse_settings(struct exchange *x)
{
    struct schema_work w = schema_work_begin(&x->call_arena, x->rest->seed);
    const struct doc *body = schema_parse_json(&w, x->http->body);

    if (doc_is(body, DOC_OBJECT))
        return body;
    exchange_fail(x, SR_BAD_REQUEST, "The body is invalid: %s",
                  body ? "it must be an object" : schema_why(&w));
    return NULL;
}

/* Reads one member of the body of PUT /config. The level and `normalize` have fields of their own in the
 * request, and other settings are written to `further`. So is a null, which removes its setting. A member
 * that is no setting is ignored, as in Confluent's registry. */
static void read_setting(struct exchange *x, const struct doc *d, struct json *further)
{
    struct RegistryRequest *in = &x->call.in;
    const bool is_null = d->kind == DOC_NULL;
    const char *name = (const char *)d->name.p;

    if (slice_is(d->name, "compatibility")) {
        /* The client for Go sends an empty string when it sets no level. */
        const bool is_empty = is_null || (d->kind == DOC_STRING && d->text.len == 0);

        if (!is_empty) {
            in->level = (int8_t)compatibility_by_name(doc_string(d));
            if (!in->level)
                exchange_fail(x, SR_INVALID_LEVEL, LEVELS_MESSAGE);
        }
        if (is_null)
            doc_write(further, name, d, DOC_AS_GIVEN);
    } else if (slice_is(d->name, "normalize")) {
        in->normalize = (int8_t)normalization_of(d);
        if (is_null)
            doc_write(further, name, d, DOC_AS_GIVEN);
        else if (!in->normalize)
            exchange_fail(x, SR_NOT_PERMITTED, "The setting 'normalize' must be true or false");
    } else if (setting_exists(d->name)) {
        const char *problem = setting_problem(&x->call_arena, d);

        if (problem)
            exchange_fail(x, SR_NOT_PERMITTED, "The setting '%.100s' %s", name, problem);
        else
            doc_write(further, name, d, DOC_AS_GIVEN);
    }
}

/* Reads the body of PUT /config into the request for the coordinator. Runs in the pool, because default rules
 * can be large. */
static void read_config(struct exchange *x)
{
    const struct doc *body = parse_settings(x);
    struct RegistryRequest *in = &x->call.in;
    struct bytes text = {.heap = x->body.heap};
    struct json further = {.out = &text};

    json_open(&further, NULL, '{');
    for (int i = 0; body && i < body->n && !x->status; i++)
        read_setting(x, &body->v[i], &further);
    json_close(&further, '}');
    if (text.len > SETTINGS_TEXT_MAX)
        exchange_fail(x, SR_TOO_LARGE, "The settings have more than %d bytes", SETTINGS_TEXT_MAX);
    if (text.len > strlen("{}"))
        in->settings = arena_copy(&x->http->arena, bytes_slice(&text));
    bytes_drop(&text);
    if (!request_has_settings(in))
        exchange_fail(x, SR_INVALID_LEVEL, LEVELS_MESSAGE);
}

static void serve_new_config(struct exchange *x)
{
    exchange_work(x, read_config, serve_settings);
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

/* weir has only the default context, ".". */
static void serve_contexts(struct exchange *x)
{
    int64_t offset;
    const bool skips_first = slice_int(x->parameters[P_OFFSET], 1, INT32_MAX, &offset);

    bytes_printf(&x->body, skips_first ? "[]" : "[\".\"]");
    exchange_respond(x);
}

/* weir has no associations, but serializers ask for them before their first record. After a 404, Confluent's
 * client for JavaScript would try its other addresses, and fail if the last address is down. */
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

#define P(name) (1u << P_##name)
#define PAGE    (P(OFFSET) | P(LIMIT))

/* clang-format off */
const struct http_route registry_routes[] = {
    ROUTE("GET", "/schemas/ids/{id}", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_id, write_schema,
          P(SUBJECT) | P(FORMAT) | P(FETCH_MAX_ID) | P(FIND_TAGS)),
    ROUTE("GET", "/schemas/ids/{id}/schema", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_id, write_text,
          P(SUBJECT) | P(FORMAT)),
    ROUTE("GET", "/schemas/ids/{id}/subjects", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_subjects, write_subject,
          P(SUBJECT) | P(DELETED) | PAGE),
    ROUTE("GET", "/schemas/ids/{id}/versions", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_list, write_place,
          P(SUBJECT) | P(DELETED) | PAGE),
    ROUTE("GET", "/schemas/guids/{guid}", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_id, write_schema,
          P(FORMAT)),
    ROUTE("GET", "/schemas/guids/{guid}/ids", 0, OP_DESCRIBE, REGISTRY_GET_ID, serve_id, write_context_ids, 0),
    ROUTE("GET", "/schemas", 0, OP_DESCRIBE, REGISTRY_LIST, serve_schemas, write_version,
          P(SUBJECT_PREFIX) | P(DELETED) | P(LATEST_ONLY) | P(RULE_TYPE) | PAGE),
    ROUTE("GET", "/subjects", 0, OP_DESCRIBE, REGISTRY_LIST, serve_subjects, write_subject,
          P(SUBJECT_PREFIX) | P(DELETED) | P(DELETED_ONLY) | PAGE),
    ROUTE("GET", "/subjects/{subject}/versions", 0, OP_DESCRIBE, REGISTRY_LIST_VERSIONS, serve_list, write_number,
          P(DELETED) | P(DELETED_ONLY) | P(DELETED_AS_NEGATIVE) | PAGE),
    ROUTE("GET", "/subjects/{subject}/versions/{version}", 0, OP_DESCRIBE, REGISTRY_GET_VERSION, serve_version, write_version,
          P(DELETED) | P(FORMAT) | P(FIND_TAGS)),
    ROUTE("GET", "/subjects/{subject}/versions/{version}/schema", 0, OP_DESCRIBE, REGISTRY_GET_VERSION, serve_version, write_text,
          P(DELETED) | P(FORMAT)),
    ROUTE("GET", "/subjects/{subject}/versions/{version}/referencedby", 0, OP_DESCRIBE, REGISTRY_LIST_REFERRERS, serve_list, write_id,
          P(DELETED) | PAGE),
    ROUTE("GET", "/subjects/{subject}/metadata", 0, OP_DESCRIBE, REGISTRY_FIND_BY_METADATA, serve_by_metadata, write_version,
          P(KEY) | P(VALUE) | P(DELETED) | P(FORMAT)),
    ROUTE("POST", "/subjects/{subject}", SCHEMA_BODY_MAX, OP_DESCRIBE, REGISTRY_LOOK_UP, serve_posted_schema, write_version,
          P(NORMALIZE) | P(DELETED) | P(FORMAT)),
    ROUTE("POST", "/subjects/{subject}/versions", SCHEMA_BODY_MAX, OP_WRITE, REGISTRY_REGISTER, serve_posted_schema, write_registered,
          P(NORMALIZE) | P(FORMAT)),
    ROUTE("POST", "/compatibility/subjects/{subject}/versions", SCHEMA_BODY_MAX, OP_DESCRIBE, REGISTRY_CHECK, serve_posted_schema, NULL,
          P(NORMALIZE) | P(VERBOSE)),
    ROUTE("POST", "/compatibility/subjects/{subject}/versions/{version}", SCHEMA_BODY_MAX, OP_DESCRIBE, REGISTRY_CHECK, serve_posted_schema, NULL,
          P(NORMALIZE) | P(VERBOSE)),
    ROUTE("DELETE", "/subjects/{subject}", SMALL_BODY_MAX, OP_DELETE, REGISTRY_DELETE, serve_deletion, NULL,
          P(PERMANENT)),
    ROUTE("DELETE", "/subjects/{subject}/versions/{version}", SMALL_BODY_MAX, OP_DELETE, REGISTRY_DELETE, serve_deletion, NULL,
          P(PERMANENT)),
    ROUTE("GET", "/config", 0, OP_DESCRIBE, REGISTRY_GET_CONFIG, serve_settings, NULL,
          P(DEFAULT_TO_GLOBAL)),
    ROUTE("PUT", "/config", SETTINGS_TEXT_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_new_config, NULL, 0),
    ROUTE("DELETE", "/config", SMALL_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_settings, NULL, 0),
    ROUTE("GET", "/config/{subject}", 0, OP_DESCRIBE, REGISTRY_GET_CONFIG, serve_settings, NULL,
          P(DEFAULT_TO_GLOBAL)),
    ROUTE("PUT", "/config/{subject}", SETTINGS_TEXT_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_new_config, NULL, 0),
    ROUTE("DELETE", "/config/{subject}", SMALL_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_CONFIG, serve_settings, NULL, 0),
    ROUTE("GET", "/mode", 0, OP_DESCRIBE, REGISTRY_GET_MODE, serve_settings, NULL,
          P(DEFAULT_TO_GLOBAL)),
    ROUTE("PUT", "/mode", SMALL_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_new_mode, NULL,
          P(FORCE)),
    ROUTE("DELETE", "/mode", SMALL_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_settings, NULL,
          P(RECURSIVE)),
    ROUTE("GET", "/mode/{subject}", 0, OP_DESCRIBE, REGISTRY_GET_MODE, serve_settings, NULL,
          P(DEFAULT_TO_GLOBAL)),
    ROUTE("PUT", "/mode/{subject}", SMALL_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_new_mode, NULL,
          P(FORCE)),
    ROUTE("DELETE", "/mode/{subject}", SMALL_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_SET_MODE, serve_settings, NULL, 0),
    ROUTE("POST", "/weir/take-over", SMALL_BODY_MAX, OP_ALTER_CONFIGS, REGISTRY_TAKE_OVER, serve_settings, NULL, 0),
    ROUTE("GET", "/schemas/types", 0, OP_DESCRIBE, 0, serve_types, NULL, 0),
    ROUTE("GET", "/v1/metadata/id", 0, OP_DESCRIBE, 0, serve_cluster_id, NULL, 0),
    ROUTE("GET", "/contexts", 0, OP_DESCRIBE, 0, serve_contexts, NULL,
          PAGE),
    ROUTE("GET", "/associations/resources/{namespace}/{topic}", 0, OP_DESCRIBE, 0, serve_associations, NULL, 0),
    ROUTE("GET", "/", 0, OP_DESCRIBE, 0, respond_with_settings, NULL, 0),
    {0},
};
/* clang-format on */
