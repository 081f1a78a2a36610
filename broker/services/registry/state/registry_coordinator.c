#include "broker/services/registry/state/registry_coordinator.h"
#include "broker/security/quotas.h"
#include "broker/services/coordinator/calls.h"
#include "config/topic_config.h"
#include "proto/schema/Registry.h"

enum err registry_admit_produce(struct serving_loop *owner, const struct partition_id *id)
{
    struct coordinator *c;
    const enum err err = coordinator_find(owner, &registry_coordinator, id->index, &c);

    if (!c || !uuid_eq(c->topic_id, id->topic_id))
        return E_OK;
    if (err) /* weir has written nothing since it admitted the batch for which loading was resumed */
        return c->core && c->is_resumed ? E_OK : E_NOT_ENOUGH_REPLICAS;
    if (registry_owns_topic(c->core))
        return E_INVALID_TOPIC_EXCEPTION;
    coordinator_resume_loading(c);
    return E_OK;
}

static bool runs_for(const struct config *c, int32_t partition)
{
    return partition == 0 && registry_is_enabled(c);
}

static void *open_registry(struct coordinator *c, uint64_t seed)
{
    const struct node *node = c->owner->node;

    return registry_new(node->heap, seed, node->accounts, state_memory_max(node->io, STATE_SCHEMAS));
}

/* Returns whether the response may tell a client that an id doesn't exist. Such a response must not come from
 * a deposed leader, because clients don't retry it: a consumer may skip the record, and a producer gives the
 * record up. */
static bool denies_ids(const struct registry *reg, const struct RegistryRequest *in)
{
    if (in->operation != REGISTRY_GET_ID)
        return in->operation == REGISTRY_LIST_IDS;
    if (in->id)
        return in->id > registry_last_id(reg);
    return !registry_has_guid(reg, in->guid);
}

/* Returns false if the followers have confirmed lately that this broker still leads the registry's
 * partition. */
static bool may_have_successor(struct coordinator *c)
{
    enum { CONFIRMATION_MS = 1000 }; /* by default it takes longer to fence a broker */
    struct partitions *all = c->owner->partitions;
    struct partition *p;

    return partition_find(all, &(struct partition_id){c->topic_id, c->partition}, &p) == E_OK &&
           !partition_confirm_end(all, p, partition_end(p) + 1, CONFIRMATION_MS);
}

/* Charges `bytes` to the request's user, and returns true if that user is over its quota. */
static bool use_quota(const struct coordinator *c, const struct RegistryRequest *in, size_t bytes)
{
    const struct serving_loop *owner = c->owner;

    return in->user.p && owner->node->quotas &&
           quotas_charge_schemas(owner->node->quotas, owner->image, in->user, bytes, loop_now(owner->loop)) >
               0;
}

static void charge_records(struct coordinator *c, const struct coordinator_call *call)
{
    size_t bytes = 0;

    each (record, c->fx->records)
        bytes += record->key.len + record->value.len;
    (void)use_quota(c, call->request.in, bytes);
}

/* Tells the registry's logic what it can't see itself: the topic's cleanup.policy and the user's quota.
 * Returns true if the call was refused instead, because another broker may know newer ids. */
static bool prepare_or_refuse(struct coordinator *c, struct coordinator_call *call)
{
    registry_set_records_expire(c->core, registry_topic_asks_for_deletion(c->owner->config, c->owner->image));
    registry_set_over_quota(c->core, use_quota(c, call->request.in, 0));
    if (!denies_ids(c->core, call->request.in) || !may_have_successor(c))
        return false;
    coordinator_call_return(call, E_COORDINATOR_NOT_AVAILABLE);
    return true;
}

const struct coordinator_kind registry_coordinator = {
    .topic = REGISTRY_TOPIC,
    .load_buffer_size = C_offsets_load_buffer_size,
    .commit_timeout = C_offsets_commit_timeout_ms,
    .memory = STATE_SCHEMAS,
    .runs_for = runs_for,

    .open = open_registry,
    .replay = registry_replay,
    .request = registry_request,
    .appended = registry_appended,
    .refuse = registry_refuse,
    .close = registry_close,

    .defer = prepare_or_refuse,
    .decided = charge_records,
};
