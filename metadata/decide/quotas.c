/* Decides AlterClientQuotas with Kafka's rules and messages. */
#include "base/text/ip.h"
#include "metadata/decide/decide.h"
#include "metadata/mentions.h"
#include "metadata/quota.h"
#include "proto/schema/AlterClientQuotas.h"
#include <math.h>

typedef struct AlterClientQuotasRequest_EntryData entry;

static const struct {
    const char *name;
    bool of_ip;
    double max; /* the largest value, which must be whole; 0: any value, also with a fraction */
} keys[] = {{QUOTA_PRODUCE, false, 9.2e18},
            {QUOTA_FETCH, false, 9.2e18},
            {QUOTA_REQUESTS, false, 0},
            {QUOTA_MUTATIONS, false, 0},
            {QUOTA_CONNECTS, true, INT32_MAX}};

enum { KEYS = sizeof(keys) / sizeof(keys[0]) };

static int key_find(struct slice name)
{
    int i = 0;

    while (i < KEYS && !slice_eq(name, SLICE(keys[i].name)))
        i++;
    return i;
}

static struct api_error check_value(struct ctl_out *o, int key, struct slice name, double value, bool of_ip)
{
    if (key == KEYS || keys[key].of_ip != of_ip)
        return api_error(o, E_INVALID_REQUEST, "Invalid configuration key %.*s", QUOTED(name));
    if (!isfinite(value))
        return api_error(o, E_INVALID_REQUEST, "Quota %s must be a finite number", keys[key].name);
    if (!(value > 0))
        return api_error(o, E_INVALID_REQUEST, "Quota %s must be greater than 0", keys[key].name);
    if (keys[key].max > 0 && value > keys[key].max)
        return api_error(o, E_INVALID_REQUEST, "Proposed value for %s is too large for %s.", keys[key].name,
                         of_ip ? "an INT" : "a LONG");
    if (keys[key].max > 0 && value != floor(value))
        return api_error(o, E_INVALID_REQUEST, "%s cannot be a fractional value.", keys[key].name);
    return API_OK;
}

static bool only_removes_stored_quotas(const struct image *tip, const entry *e,
                                       const struct quota_part of[QUOTA_ENTITIES])
{
    each (op, e->ops)
        if (!op->remove || !image_quota(tip, of, op->key))
            return false;
    return e->ops.n > 0;
}

static struct api_error read_entity(const struct image *tip, struct ctl_out *o, const entry *e,
                                    struct quota_part of[QUOTA_ENTITIES])
{
    uint8_t ip[IP_BYTES];

    memset(of, 0, QUOTA_ENTITIES * sizeof(*of));
    if (e->entity.n <= 0)
        return api_error(o, E_INVALID_REQUEST, "Invalid empty client quota entity");
    for (int i = 0; i < e->entity.n; i++) {
        struct slice name = e->entity.v[i].entity_name;
        enum quota_entity type;

        if (!quota_entity_find(e->entity.v[i].entity_type, &type))
            return api_error(o, E_INVALID_REQUEST, "Unhandled client quota entity type: %.*s",
                             QUOTED(e->entity.v[i].entity_type));
        if (of[type].how != QUOTA_ANY)
            return api_error(o, E_INVALID_REQUEST, "Invalid client quota entity, duplicate entity entry %s",
                             quota_entity_name(type));
        of[type].how = name.p ? QUOTA_NAMED : QUOTA_DEFAULT;
        of[type].name = name;
    }
    /* What is stored can be removed, even under an invalid name: Kafka stores host names. weir 0.1.0 stored
     * empty names, and no upgrade removes those. */
    if (only_removes_stored_quotas(tip, e, of))
        return API_OK;
    for (enum quota_entity type = 0; type < QUOTA_ENTITIES; type++)
        if (of[type].how == QUOTA_NAMED && of[type].name.len == 0)
            return api_error(o, E_INVALID_REQUEST, "The name of a quota's %s can't be empty.",
                             quota_entity_name(type));
    if (of[QUOTA_IP].how == QUOTA_ANY)
        return API_OK;
    if (of[QUOTA_USER].how != QUOTA_ANY || of[QUOTA_CLIENT].how != QUOTA_ANY)
        return api_error(o, E_INVALID_REQUEST,
                         "Invalid quota entity combination, IP entity should not be combined with User or "
                         "ClientId");
    if (of[QUOTA_IP].how == QUOTA_NAMED && !ip_parse(of[QUOTA_IP].name, ip))
        return api_error(o, E_INVALID_REQUEST, "%.*s is not a valid IP address.", QUOTED(of[QUOTA_IP].name));
    if (of[QUOTA_IP].how == QUOTA_NAMED) {
        char *text = arena_alloc(o->work, IP_TEXT_MAX);

        ip_text(ip, text);
        of[QUOTA_IP].name = SLICE(text);
    }
    return API_OK;
}

static struct api_error check_entry(const struct image *tip, struct ctl_out *o, const entry *e,
                                    struct quota_part of[QUOTA_ENTITIES])
{
    struct api_error err = read_entity(tip, o, e, of);
    int seen = 0;

    for (int i = 0; i < e->ops.n && !err.err; i++) {
        struct slice name = e->ops.v[i].key;
        int key = key_find(name);

        if (key < KEYS && seen & 1 << key)
            err = api_error(o, E_INVALID_REQUEST, "Duplicate quota key %.*s", QUOTED(name));
        else if (!e->ops.v[i].remove)
            err = check_value(o, key, name, e->ops.v[i].value, of[QUOTA_IP].how != QUOTA_ANY);
        seen |= key < KEYS ? 1 << key : 0;
    }
    return err;
}

static struct growth entry_growth(const struct image *tip, const entry *e,
                                  const struct quota_part of[QUOTA_ENTITIES])
{
    size_t each = sizeof(struct image_quota), bytes = 0;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        each
            += of[i].name.len;
    each (op, e->ops)
        if (!op->remove && !image_quota(tip, of, op->key))
            bytes += each + op->key.len;
    return (struct growth){.bytes = bytes};
}

static void emit_quota_changes(const struct image *tip, struct ctl_out *o, const entry *e,
                               const struct quota_part of[QUOTA_ENTITIES])
{
    each (op, e->ops) {
        const struct image_quota *now = image_quota(tip, of, op->key);
        struct record_quota *r;

        if (op->remove ? !now : now && now->quota.value == op->value)
            continue;
        r = &ctl_emit(o, RECORD_QUOTA, false)->quota;
        memcpy(r->of, of, sizeof(r->of));
        r->name = op->key;
        r->value = op->remove ? 0 : op->value;
        r->remove = op->remove;
    }
}

/* If a request names an entity more than once, only the first change is made. The others are refused. */
struct altering {
    struct mentions seen;
    int at;
};

static bool is_repeated(struct altering *s, struct ctl_out *o, const struct quota_part of[QUOTA_ENTITIES])
{
    size_t len = 3 * QUOTA_ENTITIES;
    struct slice key;
    uint8_t *at;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        len += of[i].name.len;
    key = slice_of(arena_alloc(o->arena, len), len);
    at = key.p;
    for (int i = 0; i < QUOTA_ENTITIES; i++) {
        *at++ = (uint8_t)of[i].how;
        *at++ = (uint8_t)(of[i].name.len >> 8);
        *at++ = (uint8_t)of[i].name.len;
        if (of[i].name.len)
            memcpy(at, of[i].name.p, of[i].name.len);
        at += of[i].name.len;
    }
    if (mentions_find_count(&s->seen, key))
        return true;
    mentions_add(&s->seen, key);
    return false;
}

void decide_alter_client_quotas(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AlterClientQuotasRequest *req = in;
    struct AlterClientQuotasResponse *resp = out;
    struct altering *s = o->state;

    if (!s) {
        s = o->state = arena_alloc(o->arena, sizeof(*s));
        mentions_init(&s->seen, o->arena, ctl_random(o), req->entries.n);
        o->together = "AlterClientQuotas";
        PROTO_ARRAY_NEW(o->arena, AlterClientQuotasResponse_EntryData, resp->entries, req->entries.n);
    }
    for (; s->at < req->entries.n && !ctl_pause(o); s->at++) {
        const entry *e = &req->entries.v[s->at];
        struct AlterClientQuotasResponse_EntryData *r = &resp->entries.v[s->at];
        struct quota_part of[QUOTA_ENTITIES];
        struct api_error err = check_entry(tip, o, e, of);

        if (!err.err && is_repeated(s, o, of))
            err = api_error(o, E_INVALID_REQUEST, "Ignoring duplicate entity");
        if (!err.err)
            err = reserve_memory(tip, o, entry_growth(tip, e, of));
        api_error_set(err, &r->error_code, &r->error_message);
        PROTO_ARRAY_NEW(o->arena, AlterClientQuotasResponse_EntityData, r->entity, e->entity.n);
        for (int i = 0; i < e->entity.n; i++)
            r->entity.v[i] = (struct AlterClientQuotasResponse_EntityData){
                .entity_type = e->entity.v[i].entity_type, .entity_name = e->entity.v[i].entity_name};
        if (!err.err && !req->validate_only)
            emit_quota_changes(tip, o, e, of);
        o->cost += 1 + e->ops.n / 8;
    }
}
