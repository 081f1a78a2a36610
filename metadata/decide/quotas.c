/* Decides AlterClientQuotas with Kafka's rules and messages. */
#include "base/text/ip.h"
#include "metadata/decide/decide.h"
#include "metadata/mentions.h"
#include "metadata/quota.h"
#include "proto/schema/AlterClientQuotas.h"
#include <math.h>

typedef struct AlterClientQuotasRequest_EntryData entry;

/* The quotas that a client may set. 9.2e18 is a little below the highest value of Java's long. */
static const struct {
    const char *name;
    bool of_ip; /* the quota is for an IP address, and not for a user or a client id */
    double max; /* the highest value, if values must be whole numbers; 0 allows any value, also a fraction */
} keys[] = {{QUOTA_PRODUCE, false, 9.2e18},
            {QUOTA_FETCH, false, 9.2e18},
            {QUOTA_REQUESTS, false, 0},
            {QUOTA_MUTATIONS, false, 0},
            {QUOTA_CONNECTS, true, INT32_MAX}};

enum { KEYS = sizeof(keys) / sizeof(keys[0]) };

/* Returns the index of the quota in keys[], or KEYS if there is no such quota. */
static int key_find(struct slice name)
{
    int i = 0;

    while (i < KEYS && !slice_eq(name, SLICE(keys[i].name)))
        i++;
    return i;
}

/* Checks that the entity can have the quota keys[key], and that the value is valid for that quota. */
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

/* Checks a quota's entity that includes an IP address. Replaces the address by its standard notation, under
 * which the brokers look the quota up. */
static struct api_error check_ip_entity(struct ctl_out *o, struct quota_part of[QUOTA_ENTITIES])
{
    struct quota_part *address = &of[QUOTA_IP];
    uint8_t ip[IP_BYTES];

    if (of[QUOTA_USER].how != QUOTA_ANY || of[QUOTA_CLIENT].how != QUOTA_ANY)
        return api_error(o, E_INVALID_REQUEST,
                         "Invalid quota entity combination, IP entity should not be combined with User or "
                         "ClientId");
    if (address->how != QUOTA_NAMED)
        return API_OK;
    if (!ip_parse(address->name, ip))
        return api_error(o, E_INVALID_REQUEST, "%.*s is not a valid IP address.", QUOTED(address->name));
    char *text = arena_alloc(o->work, IP_TEXT_MAX);

    ip_text(ip, text);
    address->name = SLICE(text);
    return API_OK;
}

/* Fills `of` with the user, client id or address whose quotas the request's entry changes, and checks that
 * entity. */
static struct api_error read_entity(const struct image *tip, struct ctl_out *o, const entry *e,
                                    struct quota_part of[QUOTA_ENTITIES])
{
    memset(of, 0, QUOTA_ENTITIES * sizeof(*of));
    if (e->entity.n <= 0)
        return api_error(o, E_INVALID_REQUEST, "Invalid empty client quota entity");
    each (part, e->entity) {
        const struct slice name = part->entity_name;
        enum quota_entity type;

        if (!quota_entity_find(part->entity_type, &type))
            return api_error(o, E_INVALID_REQUEST, "Unhandled client quota entity type: %.*s",
                             QUOTED(part->entity_type));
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
    return check_ip_entity(o, of);
}

/* Checks one entry of the request: its entity, which is stored in `of`, and its changes of that entity's
 * quotas. */
static struct api_error check_entry(const struct image *tip, struct ctl_out *o, const entry *e,
                                    struct quota_part of[QUOTA_ENTITIES])
{
    struct api_error err = read_entity(tip, o, e, of);
    bool seen[KEYS] = {false};

    if (err.err)
        return err;
    each (op, e->ops) {
        const int key = key_find(op->key);

        if (key < KEYS) {
            if (seen[key])
                return api_error(o, E_INVALID_REQUEST, "Duplicate quota key %.*s", QUOTED(op->key));
            seen[key] = true;
        }
        if (op->remove) /* any quota can be removed, even one that this build doesn't know */
            continue;
        err = check_value(o, key, op->key, op->value, of[QUOTA_IP].how != QUOTA_ANY);
        if (err.err)
            return err;
    }
    return API_OK;
}

/* Estimates the memory of the quotas that the entry adds. Changing the value of a quota needs no memory. */
static struct growth entry_growth(const struct image *tip, const entry *e,
                                  const struct quota_part of[QUOTA_ENTITIES])
{
    size_t bytes_per_quota = sizeof(struct image_quota);
    size_t bytes = 0;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        bytes_per_quota += of[i].name.len;
    each (op, e->ops)
        if (!op->remove && !image_quota(tip, of, op->key))
            bytes += bytes_per_quota + op->key.len;
    return (struct growth){.bytes = bytes};
}

/* Writes a record for each of the entry's changes, except those that would leave a quota as it is. */
static void emit_quota_changes(const struct image *tip, struct ctl_out *o, const entry *e,
                               const struct quota_part of[QUOTA_ENTITIES])
{
    each (op, e->ops) {
        const struct image_quota *stored = image_quota(tip, of, op->key);
        const bool has_this_value = stored && stored->quota.value == op->value;
        const bool changes_nothing = op->remove ? !stored : has_this_value;

        if (changes_nothing)
            continue;
        struct record_quota *r = &ctl_emit(o, RECORD_QUOTA, false)->quota;

        memcpy(r->of, of, sizeof(r->of));
        r->name = op->key;
        r->value = op->remove ? 0 : op->value;
        r->remove = op->remove;
    }
}

/* The progress of the decision between its steps. */
struct altering {
    struct mentions seen; /* the entities of the valid entries so far */
    int at;               /* the next entry of the request */
};

/* Returns a key that identifies the entity. For each of the entity's parts, the key has `how` in one byte,
 * the length of the name in two bytes, and the name. */
static struct slice entity_key(struct arena *a, const struct quota_part of[QUOTA_ENTITIES])
{
    size_t len = 0;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        len += 3 + of[i].name.len;
    uint8_t *key = arena_alloc(a, len);
    uint8_t *at = key;

    for (int i = 0; i < QUOTA_ENTITIES; i++) {
        *at++ = (uint8_t)of[i].how;
        *at++ = (uint8_t)(of[i].name.len >> 8);
        *at++ = (uint8_t)of[i].name.len;
        if (of[i].name.len)
            memcpy(at, of[i].name.p, of[i].name.len);
        at += of[i].name.len;
    }
    return slice_of(key, len);
}

/* Returns true if an earlier entry of the request has the same entity, and otherwise remembers the entity.
 * Only the first entry for an entity is carried out. */
static bool is_repeated(struct altering *s, struct ctl_out *o, const struct quota_part of[QUOTA_ENTITIES])
{
    const struct slice key = entity_key(o->arena, of);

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
        o->cost += 1 + e->ops.n / 8; /* checking eight changes costs as much as one record */
    }
}
