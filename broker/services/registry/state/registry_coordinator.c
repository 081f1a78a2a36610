#include "broker/services/registry/state/registry_coordinator.h"
#include "broker/services/coordinator/calls.h"
#include "config/topic_config.h"

bool registry_is_enabled(const struct config *c)
{
    const char *listener = config_str(c, C_schema_registry_listener);

    return listener && *listener;
}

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

static bool note_topic_settings(struct coordinator *c, struct coordinator_call *call)
{
    struct log_config settings;

    topic_log_config(c->owner->config, c->owner->image, SLICE(REGISTRY_TOPIC), &settings);
    registry_set_records_expire(c->core, settings.cleanup_delete);
    return false;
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

    .defer = note_topic_settings,
};
