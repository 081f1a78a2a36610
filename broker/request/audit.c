/* The audit log: denied operations, and every change that was allowed.
 *
 *     denied: User:eve from 192.0.2.7: DELETE TOPIC payroll (DeleteTopics)
 *     request: User:ann from 192.0.2.8: AlterConfigs resources=[{resourceType=TOPIC resourceName=orders …}]
 *     allowed: User:ann from 192.0.2.8: ALTER_CONFIGS TOPIC orders (AlterConfigs)
 *
 * 1. Each allowed change gets a line, whatever the log level, and none is dropped. audit_backlog.h slows the
 *    user instead. Without an authorizer there is no audit log.
 * 2. The request's fields are logged before its first allowed change. They are taken from the schema, so a
 *    new API needs nothing here. Fields of bytes and the values of secret settings are never written.
 * 3. Lines about refusals are rate-limited for each address (client_log.h).
 * 4. The controller logs a forwarded change too, because any holder of CLUSTER_ACTION can send an Envelope.
 *    The user inside is only what the sender claims, so a line for the Envelope names the sender first. */
#include "broker/request/audit.h"
#include "base/crypto/authorities.h"
#include "base/text/text.h"
#include "broker/request/internal.h"
#include "broker/request/refusal_events.h"
#include "proto/field.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include <stdio.h>

enum { WHO_MAX = CLIENT_NAME_MAX + 64, DETAILS_LINE_MAX = 560 };

struct client_log *net_client_log(struct net *net)
{
    return &net->log;
}

static char *caller_text(char to[WHO_MAX], const struct principal *who, const struct addr *peer)
{
    char ip[IP_TEXT_MAX], name[CLIENT_NAME_MAX];

    ip_text(peer->ip, ip);
    (void)snprintf(to, WHO_MAX, "%.*s:%s from %s", STR(who->type), client_name_text(name, who->name), ip);
    return to;
}

static const char *principal_and_ip_text(const struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);

    if (!q->who)
        q->who = caller_text(arena_alloc(&q->r.arena, WHO_MAX), r->principal, r->peer);
    return q->who;
}

/* ---- The request's fields ---- */

/* The log line to which a request's fields are being added. */
struct details {
    struct io *io;
    const struct request *r;
    enum config_resource resource; /* whose settings follow */
    struct slice name;             /* the last field "name": the setting that a "value" belongs to */
    size_t len;
    char line[DETAILS_LINE_MAX];
};

static void details_flush(struct details *d)
{
    TRACE_ALWAYS(d->io, audit_details, principal_and_ip_text(d->r), proto_api(d->r->handler->key)->name,
                 (int)d->len, d->line);
    audit_backlog_add_line(d->r->net->net, request_account(d->r));
    d->len = 0;
}

static bool is_bracket(char c, const char pair[2])
{
    return c == pair[0] || c == pair[1];
}

/* Adds `text` or `field=text`, with a space before it unless it is next to a bracket. A full line is
 * continued in the next one. */
static void append_detail(struct details *d, const char *field, const char *text)
{
    size_t field_len = field ? strlen(field) : 0, text_len = strlen(text);

    if (d->len + field_len + text_len + 2 > sizeof(d->line))
        details_flush(d);
    if (d->len > 0 && !is_bracket(d->line[d->len - 1], "[{") && !is_bracket(text[0], "]}"))
        d->line[d->len++] = ' ';
    if (field) {
        memcpy(d->line + d->len, field, field_len);
        d->len += field_len;
        d->line[d->len++] = '=';
    }
    memcpy(d->line + d->len, text, text_len);
    d->len += text_len;
}

/* is_named() and starts_with() run several times for each field of a request. Comparing the first letter
 * spares them most calls of the C library. */
static bool is_named(const char *field, const char *name)
{
    return field[0] == name[0] && strcmp(field, name) == 0;
}

static bool starts_with(const char *text, const char *with)
{
    return text[0] == with[0] && strncmp(text, with, strlen(with)) == 0;
}

static const char *acl_code_name(const char *field, int code)
{
    if (starts_with(field, "resourceType"))
        return acl_resource_name(code);
    if (starts_with(field, "operation"))
        return acl_operation_name(code);
    if (starts_with(field, "permissionType"))
        return acl_permission_name(code);
    return acl_pattern_name(code);
}

/* Returns the word for a code in a request about ACLs or settings, or NULL if the code has none. Remembers a
 * type of resource, because the type decides which of the following values are secret. */
static const char *code_name(struct details *d, const char *field, int code)
{
    static const char *const resources[] = {[CONFIG_TOPIC] = "TOPIC",
                                            [CONFIG_BROKER] = "BROKER",
                                            [CONFIG_BROKER_LOGGER] = "BROKER_LOGGER",
                                            [CONFIG_CLIENT_METRICS] = "CLIENT_METRICS",
                                            [CONFIG_GROUP] = "GROUP"};
    static const char *const operations[] = {"SET", "DELETE", "APPEND", "SUBTRACT"};
    int16_t key = d->r->handler->key;

    if (key == API_CreateAcls || key == API_DeleteAcls)
        return acl_code_name(field, code);
    if (starts_with(field, "configOperation"))
        return code >= 0 && code < 4 ? operations[code] : NULL;
    if (!starts_with(field, "resourceType"))
        return NULL;
    const char *name = code >= 0 && code <= CONFIG_GROUP ? resources[code] : NULL;
    d->resource = name ? (enum config_resource)code : CONFIG_BROKER; /* BROKER hides unknown settings */
    return name;
}

/* Returns the text for a string field. The value of a secret setting is hidden. */
static const char *string_text(struct details *d, const char *field, struct slice s, char to[CLIENT_NAME_MAX])
{
    if (is_named(field, "name"))
        d->name = s;
    if (is_named(field, "value"))
        s = config_value_for_log(d->resource, d->name, s);
    return s.p ? client_name_text(to, s) : "null";
}

/* Most quotas are whole numbers, for which %g takes several times as long. */
static const char *double_text(double v, char to[CLIENT_NAME_MAX])
{
    if (v >= 1 && v < 1e15 && v == (double)(int64_t)v)
        (void)snprintf(to, CLIENT_NAME_MAX, "%" PRId64, (int64_t)v);
    else
        (void)snprintf(to, CLIENT_NAME_MAX, "%.15g", v);
    return to;
}

/* Returns the text for a field's value, or NULL for a struct and for bytes, which are never logged. */
static const char *value_text(struct details *d, const struct proto_field *f, const void *at,
                              char to[CLIENT_NAME_MAX])
{
    const char *word;
    int64_t number;

    switch (f->kind) {
    case PROTO_STRING:
        return string_text(d, f->name, *(const struct slice *)at, to);
    case PROTO_BOOL:
        return *(const bool *)at ? "true" : "false";
    case PROTO_UUID:
        uuid_text(*(const struct uuid *)at, to);
        return to;
    case PROTO_FLOAT64:
        return double_text(*(const double *)at, to);
    case PROTO_INT8:
        number = *(const int8_t *)at;
        word = code_name(d, f->name, (int)number);
        if (word)
            return word;
        break;
    case PROTO_INT16:
        number = *(const int16_t *)at;
        break;
    case PROTO_UINT16:
        number = *(const uint16_t *)at;
        break;
    case PROTO_INT32:
        number = *(const int32_t *)at;
        break;
    case PROTO_INT64:
        number = *(const int64_t *)at;
        break;
    default:
        return NULL;
    }
    (void)snprintf(to, CLIENT_NAME_MAX, "%" PRId64, number);
    return to;
}

static void append_fields(struct details *d, const struct proto_type *type, const void *message);

/* Adds a value to the line; a struct's fields stand in braces. `label` is NULL for an element of an array. */
static void append_value(struct details *d, const struct proto_field *f, const char *label, const void *at)
{
    char buffer[CLIENT_NAME_MAX];
    const char *text = value_text(d, f, at, buffer);

    if (text)
        append_detail(d, label, text);
    if (f->kind != PROTO_STRUCT || (f->flags & PROTO_POINTER))
        return;
    append_detail(d, label, "{");
    append_fields(d, f->sub, at);
    append_detail(d, NULL, "}");
}

static void append_fields(struct details *d, const struct proto_type *type, const void *message)
{
    for (const struct proto_field *f = type->fields; f < type->fields + type->n_fields; f++) {
        const void *at = (const char *)message + f->offset;
        const struct proto_array *array = at;

        if (!proto_in(f->versions, d->r->version) || is_named(f->name, "timeoutMs"))
            continue;
        if (!(f->flags & PROTO_ARRAY)) {
            append_value(d, f, f->name, at);
        } else if (array->n < 0) {
            append_detail(d, f->name, "null");
        } else if (array->n > 0) {
            append_detail(d, f->name, "[");
            for (int32_t i = 0; i < array->n; i++)
                append_value(d, f, NULL, (const char *)array->v + (size_t)i * proto_item_size(f));
            append_detail(d, NULL, "]");
        }
    }
}

static void log_request_details(const struct request *r)
{
    struct details d = {.io = r->net->node->io, .r = r, .resource = CONFIG_TOPIC};

    append_fields(&d, r->handler->in, r->in);
    details_flush(&d);
    container_of(r, struct net_request, r)->details_logged = true;
}

/* ---- Decisions ---- */

static bool is_change(enum acl_operation op)
{
    return op == OP_CREATE || op == OP_DELETE || op == OP_ALTER || op == OP_ALTER_CONFIGS ||
           op == OP_CREATE_TOKENS;
}

bool audit_admits_change(const struct caller_identity *c)
{
    if (!c->net->node->authorizer)
        return true;
    ASSERT(c->net->net);
    struct account *account = open_account_of(c->net->node, c->principal);
    const bool has_room = audit_backlog_admits(c->net->net, account, c->peer);

    account_unref(account);
    return has_room;
}

static void charge_line(const struct caller_identity *c)
{
    struct account *account = open_account_of(c->net->node, c->principal);

    audit_backlog_add_line(c->net->net, account);
    account_unref(account);
}

void audit_change(const struct caller_identity *c, const char *what)
{
    char who[WHO_MAX];

    if (!c->net->node->authorizer)
        return;
    TRACE_ALWAYS(c->net->node->io, audit_changed, caller_text(who, c->principal, c->peer), what);
    charge_line(c);
}

const char *audit_caller_text(struct arena *a, const struct caller_identity *c)
{
    return caller_text(arena_alloc(a, WHO_MAX), c->principal, c->peer);
}

void audit_denial(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                  struct slice name)
{
    char who[WHO_MAX], text[CLIENT_NAME_MAX];

    if (!client_log_admits(c->log, c->peer, TR_audit_denied))
        return;
    TRACE(c->net->node->io, audit_denied, caller_text(who, c->principal, c->peer),
          acl_operation_name((int)op), acl_resource_name((int)type), client_name_text(text, name),
          c->request_name);
    tell_denial(c, op, type, name);
}

bool audit_caller(const struct caller_identity *c, bool allowed, enum acl_operation op,
                  enum acl_resource type, struct slice name)
{
    const struct node *node = c->net->node;
    char who[WHO_MAX], text[CLIENT_NAME_MAX];

    if (!allowed)
        audit_denial(c, op, type, name);
    if (!allowed || !node->authorizer || !is_change(op))
        return allowed;
    if (!audit_admits_change(c))
        return false;
    TRACE_ALWAYS(node->io, audit_allowed, caller_text(who, c->principal, c->peer),
                 acl_operation_name((int)op), acl_resource_name((int)type), client_name_text(text, name),
                 c->request_name);
    charge_line(c);
    return true;
}

/* ---- Decisions about Kafka's requests, which are admitted once and logged with their fields ---- */

/* Returns true if the request's fields must be logged. They needn't be if the resource's name describes the
 * change completely: for a deletion by name, or a topic that is created automatically. */
static bool has_details(const struct request *r, enum acl_operation op, enum acl_resource type)
{
    int16_t key = r->handler->key;

    if (key == API_Envelope || key == API_DeleteGroups)
        return false;
    if (key == API_DeleteTopics && type == RES_TOPIC)
        return false;
    return op != OP_CREATE || key == API_CreateTopics;
}

/* Logs an allowed change, after the lines for its Envelope and its fields. The line counts against the
 * backlog of the user who has sent the request `payer`. */
static void log_change(const struct request *r, const struct request *payer, enum acl_operation op,
                       enum acl_resource type, struct slice name)
{
    struct net_request *q = container_of(r, struct net_request, r);
    struct io *io = r->net->node->io;
    uint64_t hash = map_hash((uint64_t)r->received_at + (op << 8 | type), name);
    char text[CLIENT_NAME_MAX];

    if (hash == q->last_logged) /* handlers authorize the topic once per partition */
        return;
    if (q->outer_request)
        log_change(q->outer_request, r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
    if (!q->details_logged && has_details(r, op, type))
        log_request_details(r);
    TRACE_ALWAYS(io, audit_allowed, principal_and_ip_text(r), acl_operation_name((int)op),
                 acl_resource_name((int)type), client_name_text(text, name),
                 proto_api(r->handler->key)->name);
    q->last_logged = hash;
    audit_backlog_add_line(r->net->net, request_account(payer));
}

bool audit(const struct request *r, bool allowed, enum acl_operation op, enum acl_resource type,
           struct slice name)
{
    const bool only_reads = r->handler->key == API_DescribeCluster || r->handler->key == API_NodeLog;

    if (!allowed) {
        const struct caller_identity c = request_caller(r);

        return audit_caller(&c, false, op, type, name);
    }
    if (!r->net->node->authorizer || !is_change(op) || only_reads)
        return true;
    if (!request_may_change(r))
        return false;
    log_change(r, r, op, type, name);
    return true;
}

void audit_request(const struct request *r)
{
    const struct net_request *q = container_of(r, struct net_request, r);

    if (!r->net->node->authorizer || q->details_logged)
        return;
    if (q->outer_request)
        log_change(q->outer_request, r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
    log_request_details(r);
}

/* ---- Requests that are administrative only at times ---- */

static bool admit_and_log(const struct request *r)
{
    if (!request_may_change(r))
        return false;
    audit_request(r);
    return true;
}

bool audit_offset_reset(const struct request *r)
{
    if (!r->conn || commit_is_routine(r, &r->conn->allowed_commit))
        return true;
    if (!admit_and_log(r))
        return false;
    r->conn->allowed_commit = last_commit_of(r);
    return true;
}

/* A client chooses its own client id. With secure=true, the login tells more: brokers have a user of their own.
 * Otherwise each broker may log in as another user, whom this node doesn't know. */
bool audit_sender_is_broker(const struct request *r)
{
    const struct conn *c = r->conn;

    if (!c)
        return true;

    const bool has_login = slice_starts_with(SLICE(c->net_listener->config->protocol), "SASL");

    if (has_login && config_bool(r->net->node->config, C_secure))
        return slice_is(c->authentication.name, SECURED_NODE) && c->has_broker_client_id;
    return c->has_broker_client_id;
}

bool audit_forced_markers(const struct request *r)
{
    return audit_sender_is_broker(r) || admit_and_log(r);
}

/* ---- A long list of changes ---- */

/* The state of audit_list_request(), which logs the elements of a list in steps. */
struct list_details {
    struct details details;
    struct request *request;
    const struct proto_array *list;
    void (*done)(struct request *r);
};

static void append_list_element(struct request *r, int32_t index, void *state)
{
    const struct proto_field *f = r->handler->in->fields;
    struct list_details *l = state;

    append_value(&l->details, f, NULL, (const char *)l->list->v + (size_t)index * proto_item_size(f));
    if ((index + 1) % ELEMENTS_PER_STEP == 0) /* lines of other requests must not come inside an element */
        details_flush(&l->details);
}

static void end_list(void *state)
{
    struct list_details *l = state;

    append_detail(&l->details, NULL, "]");
    details_flush(&l->details);
    container_of(l->request, struct net_request, r)->details_logged = true;
    l->done(l->request);
}

void audit_list_request(struct request *r, void (*done)(struct request *r))
{
    const struct proto_field *f = r->handler->in->fields;

    ASSERT(r->handler->in->n_fields == 1 && f->flags & PROTO_ARRAY);
    if (!r->net->node->authorizer || !r->conn) {
        audit_request(r);
        done(r);
        return;
    }
    struct list_details *l = arena_alloc(&r->arena, sizeof(*l));
    *l = (struct list_details){.details = {.io = r->net->node->io, .r = r, .resource = CONFIG_TOPIC},
                               .request = r,
                               .list = (const void *)((const char *)r->in + f->offset),
                               .done = done};
    append_detail(&l->details, f->name, "[");
    request_for_each(r, l->list->n, l, append_list_element, end_list);
}
