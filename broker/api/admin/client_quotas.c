/* DescribeClientQuotas and AlterClientQuotas. Any broker describes quotas from its image; the controller
 * changes them (metadata/decide/quotas.c). */
#include "base/text/ip.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "metadata/quota.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/DescribeClientQuotas.h"

/* ---- DescribeClientQuotas ---- */

enum match { MATCH_EXACT, MATCH_DEFAULT, MATCH_SPECIFIED };

/* The request's filter: an `enum match` for each kind of entity, or -1 if the request doesn't name that
 * kind. */
struct filter {
    int how[QUOTA_ENTITIES];
    struct slice name[QUOTA_ENTITIES];
    bool strict; /* only quotas without entities of the kinds that aren't named */
};

static enum err set_describe_error(struct request *r, enum err err, const char *why)
{
    struct DescribeClientQuotasResponse *out = r->out;

    out->error_code = err_wire(err);
    out->error_message = why ? SLICE(why) : SLICE_NULL;
    out->entries.n = -1;
    return err;
}

/* Adds one component of the request to the filter. If it is invalid, sets the response's error. */
static enum err read_component(struct request *r, const struct DescribeClientQuotasRequest_ComponentData *c,
                               struct filter *f)
{
    enum quota_entity type;
    uint8_t ip[IP_BYTES];

    if (c->entity_type.len == 0)
        return set_describe_error(r, E_INVALID_REQUEST, "Invalid empty entity type.");
    if (!quota_entity_find(c->entity_type, &type))
        return set_describe_error(
            r, E_UNSUPPORTED_VERSION,
            arena_printf(&r->arena, "Unsupported entity type %.*s", STR(c->entity_type)));
    if (f->how[type] >= 0)
        return set_describe_error(r, E_INVALID_REQUEST,
                                  arena_printf(&r->arena,
                                               "Entity type %s cannot appear more than once in the filter.",
                                               quota_entity_name(type)));
    if (c->match_type < MATCH_EXACT || c->match_type > MATCH_SPECIFIED)
        return set_describe_error(r, E_INVALID_REQUEST,
                                  arena_printf(&r->arena, "Unknown match type %d", c->match_type));
    if ((c->match_type == MATCH_EXACT) != (c->match.p != NULL))
        return set_describe_error(r, E_INVALID_REQUEST, "Only an exact match has a match string.");
    f->how[type] = c->match_type;
    f->name[type] = c->match;
    /* An address can be written in several ways, and the image has the canonical one. */
    if (type == QUOTA_IP && c->match.p && ip_parse(c->match, ip)) {
        char *text = arena_alloc(&r->arena, IP_TEXT_MAX);

        ip_text(ip, text);
        f->name[type] = SLICE(text);
    }
    return E_OK;
}

static enum err read_filter(struct request *r, struct filter *f)
{
    const struct DescribeClientQuotasRequest *in = r->in;
    enum err err = E_OK;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        f->how[i] = -1;
    f->strict = in->strict;
    for (int i = 0; i < in->components.n && !err; i++)
        err = read_component(r, &in->components.v[i], f);
    if (!err && f->how[QUOTA_IP] >= 0 && (f->how[QUOTA_USER] >= 0 || f->how[QUOTA_CLIENT] >= 0))
        err = set_describe_error(
            r, E_INVALID_REQUEST,
            "Invalid entity filter component combination. IP filter component should not be used "
            "with user or clientId filter component.");
    return err;
}

/* Returns true if a quota's user, client id or address (`entity`) fits what the filter says about that kind
 * of entity. */
static bool entity_matches(const struct filter *f, const struct record_quota *q, int entity)
{
    const bool quota_has_entity = q->of[entity].how != QUOTA_ANY;

    switch (f->how[entity]) {
    case MATCH_EXACT:
        return q->of[entity].how == QUOTA_NAMED && slice_eq(f->name[entity], q->of[entity].name);
    case MATCH_DEFAULT:
        return q->of[entity].how == QUOTA_DEFAULT;
    case MATCH_SPECIFIED:
        return quota_has_entity;
    default: /* the filter doesn't name this kind */
        return !f->strict || !quota_has_entity;
    }
}

static bool quota_matches_filter(const struct filter *f, const struct record_quota *q)
{
    for (int i = 0; i < QUOTA_ENTITIES; i++)
        if (!entity_matches(f, q, i))
            return false;
    return true;
}

typedef struct DescribeClientQuotasResponse_EntryData entry;

static void init_response_entry(struct request *r, entry *e, const struct record_quota *q)
{
    PROTO_ARRAY_NEW(&r->arena, DescribeClientQuotasResponse_EntityData, e->entity, QUOTA_ENTITIES);
    e->entity.n = 0;
    for (int i = 0; i < QUOTA_ENTITIES; i++)
        if (q->of[i].how != QUOTA_ANY)
            e->entity.v[e->entity.n++] = (struct DescribeClientQuotasResponse_EntityData){
                .entity_type = SLICE(quota_entity_name((enum quota_entity)i)),
                .entity_name = q->of[i].how == QUOTA_NAMED ? q->of[i].name : SLICE_NULL};
    PROTO_ARRAY_NEW(&r->arena, DescribeClientQuotasResponse_ValueData, e->values, QUOTAS_OF_ENTITY_MAX);
    e->values.n = 0;
}

/* Adds one entry for each entity that has matching quotas. The image has the quotas of one entity next to
 * each other. */
static void add_matching_quotas(struct request *r, const struct filter *f)
{
    struct DescribeClientQuotasResponse *out = r->out;
    struct image_quotas w = image_quotas_all(r->net->image);
    const struct image_quota *q;
    const struct image_quota *last = NULL;
    entry *e = NULL;

    PROTO_ARRAY_NEW(&r->arena, DescribeClientQuotasResponse_EntryData, out->entries,
                    (int32_t)r->net->image->quotas.count);
    out->entries.n = 0;
    while ((q = image_quotas_next(&w))) {
        if (!quota_matches_filter(f, &q->quota))
            continue;
        if (!last || !image_quota_same_entity(last, q)) {
            e = &out->entries.v[out->entries.n++];
            init_response_entry(r, e, &q->quota);
        }
        last = q;
        if (e->values.n < QUOTAS_OF_ENTITY_MAX)
            e->values.v[e->values.n++] = (struct DescribeClientQuotasResponse_ValueData){
                .key = q->quota.name, .value = q->quota.value};
    }
}

void describe_client_quotas(struct request *r)
{
    struct filter f;

    if (!authorize(r, OP_DESCRIBE_CONFIGS, RES_CLUSTER, CLUSTER_NAME))
        (void)set_describe_error(r, E_CLUSTER_AUTHORIZATION_FAILED, NULL);
    else if (!read_filter(r, &f))
        add_matching_quotas(r, &f);
    request_respond(r);
}

/* ---- AlterClientQuotas ---- */

static void set_alter_error(struct request *r, enum err err)
{
    const struct AlterClientQuotasRequest *in = r->in;
    struct AlterClientQuotasResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, AlterClientQuotasResponse_EntryData, out->entries, in->entries.n);
    for (int i = 0; i < out->entries.n; i++) {
        struct AlterClientQuotasResponse_EntryData *e = &out->entries.v[i];

        e->error_code = err_wire(err);
        PROTO_ARRAY_NEW(&r->arena, AlterClientQuotasResponse_EntityData, e->entity,
                        in->entries.v[i].entity.n);
        for (int k = 0; k < e->entity.n; k++) {
            e->entity.v[k].entity_type = in->entries.v[i].entity.v[k].entity_type;
            e->entity.v[k].entity_name = in->entries.v[i].entity.v[k].entity_name;
        }
    }
}

void alter_client_quotas(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER_CONFIGS, decide_alter_client_quotas, set_alter_error);
}
