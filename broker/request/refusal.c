#include "broker/request/refusal.h"
#include "broker/request/internal.h"
#include <stdio.h>

enum { OPERATIONS_TEXT_MAX = 100 };

static struct refusals *refusals_of(const struct request *r)
{
    return &container_of(r, struct net_request, r)->refusals;
}

/* ---- What handlers note ---- */

void refusal_note_denial(const struct request *r, enum acl_operation op, enum acl_resource type,
                         struct slice name)
{
    struct refusals *refusals = refusals_of(r);
    const bool is_in_frame = (uintptr_t)name.p - (uintptr_t)r->frame.p < r->frame.len;

    refusals->denied[type] |= (uint16_t)(1 << op);
    refusals->last_type = type;
    refusals->last_name = is_in_frame ? name : SLICE_NULL;
}

enum err request_explain(const struct request *r, enum err err, const char *why)
{
    struct refusals *refusals = refusals_of(r);

    for (int i = 0; i < REASONS_MAX; i++) {
        if (refusals->reasons[i].code == err_wire(err)) /* the first reason for a code stays */
            break;
        if (!refusals->reasons[i].why) {
            refusals->reasons[i].code = err_wire(err);
            refusals->reasons[i].why = why;
            break;
        }
    }
    return err;
}

struct slice refusal_message(enum err err, const char *why)
{
    if (why)
        return SLICE(why);
    return err_is_own(err) ? SLICE(err_text(err)) : SLICE_NULL;
}

/* ---- The name of what was refused ---- */

/* The fields that name an element of a response. With RES_ANY, the request says what the name stands for. */
static const struct {
    const char *field;
    enum acl_resource type;
} naming_fields[] = {{"name", RES_TOPIC},    {"topic", RES_TOPIC},     {"topicName", RES_TOPIC},
                     {"topicId", RES_TOPIC}, {"groupId", RES_GROUP},   {"user", RES_USER},
                     {"key", RES_ANY},       {"resourceName", RES_ANY}};

static bool is_name_of(const struct proto_field *f, enum acl_resource type)
{
    if (f->flags & PROTO_ARRAY || (f->kind != PROTO_STRING && f->kind != PROTO_UUID))
        return false;
    for (size_t i = 0; i < sizeof(naming_fields) / sizeof(naming_fields[0]); i++)
        if (strcmp(f->name, naming_fields[i].field) == 0)
            return type == RES_ANY || naming_fields[i].type == RES_ANY || naming_fields[i].type == type;
    return false;
}

/* Returns the name or id of the innermost element around the error that is a resource of this type, or NULL
 * if there is none. */
static const char *element_name(const struct request *r, const struct proto_place *at, enum acl_resource type,
                                char to[CLIENT_NAME_MAX])
{
    for (; at; at = at->outer)
        for (const struct proto_field *f = at->type->fields; f < at->type->fields + at->type->n_fields; f++) {
            const void *value = (const char *)at->value + f->offset;

            if (!proto_in(f->versions, r->version) || !is_name_of(f, type))
                continue;
            if (f->kind == PROTO_UUID) {
                uuid_text(*(const struct uuid *)value, to);
                return to;
            }
            if (((const struct slice *)value)->p)
                return client_name_text(to, *(const struct slice *)value);
        }
    return NULL;
}

/* ---- Denied rights ---- */

static const struct denial {
    enum err err;
    enum acl_resource type;
    const char *noun;
    const char *kafkas_noun; /* a denial begins with Kafka's sentence, which applications match */
} denials[] = {
    {E_TOPIC_AUTHORIZATION_FAILED, RES_TOPIC, "topic", "Topic"},
    {E_GROUP_AUTHORIZATION_FAILED, RES_GROUP, "group", "Group"},
    {E_CLUSTER_AUTHORIZATION_FAILED, RES_CLUSTER, "cluster", "Cluster"},
    {E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, RES_TRANSACTIONAL_ID, "transactional id", "Transactional Id"}};

/* Returns NULL unless the error is about a right that authorize() has denied to this request. */
static const struct denial *find_denial(const struct refusals *refusals, enum err err)
{
    for (size_t i = 0; i < sizeof(denials) / sizeof(denials[0]); i++)
        if (denials[i].err == err && refusals->denied[denials[i].type])
            return &denials[i];
    return NULL;
}

/* Returns the names of the operations in a bit set, such as "WRITE". The rare request that was denied two
 * operations on one type of resource gets "WRITE or ALTER_CONFIGS". */
static const char *operations_text(unsigned operations, char to[OPERATIONS_TEXT_MAX])
{
    int len = 0;

    for (; operations && len < OPERATIONS_TEXT_MAX; operations &= operations - 1)
        len += snprintf(to + len, (size_t)(OPERATIONS_TEXT_MAX - len), "%s%s", len ? " or " : "",
                        acl_operation_name(__builtin_ctz(operations)));
    return to;
}

static void write_denial(const struct request *r, const struct denial *d, const struct proto_place *at,
                         char to[PROTO_MESSAGE_MAX])
{
    const struct refusals *refusals = refusals_of(r);
    char user[CLIENT_NAME_MAX], operations[OPERATIONS_TEXT_MAX], buffer[CLIENT_NAME_MAX];
    const char *name = d->type == RES_CLUSTER ? NULL : element_name(r, at, d->type, buffer);

    /* An error of the whole request, such as a heartbeat's, lies in no element. The handler has stopped at
     * its first denial. */
    if (!name && refusals->last_type == d->type && refusals->last_name.p && r->frame.p)
        name = client_name_text(buffer, refusals->last_name);
    (void)snprintf(to, PROTO_MESSAGE_MAX,
                   "%s authorization failed. %.*s:%s lacks the right %s on the %s%s%s; `weir acls` lists and "
                   "grants rights",
                   d->kafkas_noun, STR(r->principal->type), client_name_text(user, r->principal->name),
                   operations_text(refusals->denied[d->type], operations), d->noun, name ? " " : "",
                   name ? name : "");
}

/* ---- The message ---- */

/* Returns NULL if no reason was noted for the code. */
static const char *find_reason(const struct refusals *refusals, int16_t code)
{
    for (int i = 0; i < REASONS_MAX; i++)
        if (refusals->reasons[i].code == code)
            return refusals->reasons[i].why;
    return NULL;
}

static void write_reason(const struct request *r, const char *reason, const struct proto_place *at,
                         char to[PROTO_MESSAGE_MAX])
{
    char buffer[CLIENT_NAME_MAX];
    const char *name = element_name(r, at, RES_ANY, buffer);

    (void)snprintf(to, PROTO_MESSAGE_MAX, "%s%s%s", name ? name : "", name ? ": " : "", reason);
}

/* The encoder calls this for each error code that has no message. Returns null if there is nothing to say
 * beyond the code, and once the messages have used up their memory. */
static struct slice explain(struct proto_explainer *explainer, int16_t code, const struct proto_place *at,
                            char to[PROTO_MESSAGE_MAX])
{
    struct net_request *q = container_of(explainer, struct net_request, refusals.explainer);
    struct refusals *refusals = &q->refusals;
    const struct denial *denial = find_denial(refusals, err_of_wire(code));
    const char *text = find_reason(refusals, code);

    if (!denial && !text)
        return SLICE_NULL;
    if (refusals->n_messages++ == 0)
        refusals->bytes_left = request_growth_left(q) / 4;
    if (refusals->n_messages <= DETAILED_MESSAGES_MAX) {
        if (denial)
            write_denial(&q->r, denial, at, to);
        else
            write_reason(&q->r, text, at, to);
        text = to;
    }
    if (!text || strlen(text) > refusals->bytes_left)
        return SLICE_NULL;
    refusals->bytes_left -= strlen(text);
    return SLICE(text);
}

struct proto_explainer *refusal_explainer(const struct request *r)
{
    struct proto_explainer *explainer = &refusals_of(r)->explainer;

    explainer->explain = explain;
    return explainer;
}
