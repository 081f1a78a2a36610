/* Decides AlterTier, and what a change of settings means for tiered storage. Any copy of a request may arrive
 * at any later time.
 *
 * 1. Only the leader changes a tier, in its current epoch. It never lowers the start or the end.
 * 2. A catalog replaces only the one that it was made from.
 * 3. Objects that nothing names are removed after a grace period. So a request that names new ones has a
 *    deadline on this controller's clock.
 * 4. Turning tiering off begins a new leader epoch, so that no earlier request counts when it is turned on
 *    again.
 * 5. An operator's tool may install any catalog, with any offsets. Rules 2 and 3 hold for it too. */
#include "metadata/kinds/tiers.h"
#include "base/text/text.h"
#include "metadata/decide/decide.h"
#include "metadata/image_check.h"
#include "proto/records/RemoveTierRecord.h"
#include "proto/records/TierRecord.h"
#include "proto/schema/AlterTier.h"

/* ---- AlterTier ---- */

static struct TierRecord changed_tier(const struct image_tier *old, const struct AlterTierRequest_Change *c,
                                      bool is_of_leader)
{
    struct TierRecord now = old ? tier_record(old) : (struct TierRecord){0};
    const bool may_lower = !is_of_leader && c->catalog.len > 0;
    const int64_t start = may_lower || c->start > now.start ? c->start : now.start;

    if (c->catalog.len > 0)
        now = (struct TierRecord){.end = c->end,
                                  .catalog = c->catalog,
                                  .bytes = c->bytes,
                                  .last_epoch = c->last_epoch,
                                  .max_timestamp = c->max_timestamp,
                                  .oldest_end = c->oldest_end,
                                  .oldest_bytes = c->oldest_bytes,
                                  .oldest_timestamp = c->oldest_timestamp};
    if (start >= now.end)
        now = (struct TierRecord){.end = start, .catalog = SLICE(""), .last_epoch = -1};
    now.topic_id = c->topic_id;
    now.partition_id = c->partition_id;
    now.start = start;
    now.is_first_start = old ? old->is_first_start && start == old->start : c->is_first_start;
    return now;
}

static enum err alter_one_tier(const struct image *tip, int32_t broker,
                               const struct AlterTierRequest_Change *c, struct ctl_out *o)
{
    const struct image_topic *topic = image_topic_by_id(tip, c->topic_id);
    const struct image_partition *p = topic ? image_partition(topic, c->partition_id) : NULL;
    const struct image_tier *old = image_tier(tip, c->topic_id, c->partition_id);
    const struct slice old_catalog = old ? old->catalog : SLICE("");
    const bool is_of_leader = broker >= 0;
    struct meta_record r = {.type = RECORD_TIER, .tier = changed_tier(old, c, is_of_leader)};

    if (!p)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (!topic_is_tiered(tip, topic->name))
        return E_INVALID_CONFIG;
    if (is_of_leader && (broker != p->leader || c->leader_epoch != p->leader_epoch))
        return E_FENCED_LEADER_EPOCH;
    if (old && c->is_first_start) /* it would delete what a tool has just installed */
        return E_OK;
    if (old && c->start <= old->start && (c->catalog.len == 0 || slice_eq(c->catalog, old_catalog)))
        return E_OK; /* it was sent before */
    if (c->catalog.len > 0 && !slice_eq(c->old_catalog, old_catalog))
        return E_INVALID_UPDATE_VERSION;
    if ((is_of_leader && old && r.tier.end < old->end) || image_check_record(tip, &r, o->work))
        return E_INVALID_REQUEST;
    if (r.tier.catalog.len > 0) /* replay frees the old one */
        r.tier.catalog = arena_copy(o->work, r.tier.catalog);
    *ctl_emit(o, RECORD_TIER, false) = r;
    return E_OK;
}

/* The tip doesn't have the records of this step yet. */
static bool has_changed_in_step(const struct ctl_out *o, const struct AlterTierRequest_Change *c)
{
    each (record, o->records) {
        const struct TierRecord *t = &record->record.tier;

        if (t->partition_id == c->partition_id && uuid_eq(t->topic_id, c->topic_id))
            return true;
    }
    return false;
}

void decide_alter_tier(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AlterTierRequest *req = in;
    struct AlterTierResponse *resp = out;
    const bool is_late =
        req->deadline_ms && (req->controller_epoch != o->epoch || o->now_ms > req->deadline_ms);

    if (!o->state) {
        resp->results.v = o->state = arena_array(o->arena, *resp->results.v, req->changes.n + 1);
        resp->results.n = 0;
    }
    while (resp->results.n < req->changes.n && !ctl_pause(o)) {
        const struct AlterTierRequest_Change *c = &req->changes.v[resp->results.n];

        o->cost++;
        resp->results.v[resp->results.n++] =
            err_wire(is_late                     ? E_REQUEST_TIMED_OUT
                     : has_changed_in_step(o, c) ? E_INVALID_REQUEST
                                                 : alter_one_tier(tip, req->broker_id, c, o));
    }
    /* The other nodes count a change of the voters in their images' offsets. This one does so only with its
     * next record. */
    if (o->records.n == 0 && tip->offset < o->base_offset - 1)
        ctl_emit(o, RECORD_NO_OP, false);
    resp->now_ms = o->now_ms;
    resp->controller_epoch = o->epoch;
    resp->metadata_offset = o->records.n > 0 ? o->base_offset + o->records.n - 1 : tip->offset;
}

/* ---- settings; config/alter.c has the rules that need no metadata ---- */

static struct slice value_after(struct slice now, const char *name, const struct config_change *v, int n)
{
    for (int i = 0; i < n; i++)
        if (slice_is(v[i].name, name))
            now = v[i].value;
    return now;
}

static bool will_be_true(const struct image *tip, struct slice topic, const char *name,
                         const struct config_change *v, int n)
{
    return slice_is_true(value_after(image_config(tip, CONFIG_TOPIC, topic, name), name, v, n));
}

static bool names_compaction(struct slice policy)
{
    return policy.p && memmem(policy.p, policy.len, "compact", strlen("compact"));
}

static struct api_error check_topic_tiering(const struct image *tip, struct ctl_out *o, struct slice topic,
                                            const struct config_change *v, int n)
{
    if (!will_be_true(tip, topic, SETTING_TIERED, v, n)) {
        if (!topic_asks_for_tiering(tip, topic) ||
            will_be_true(tip, topic, "remote.log.delete.on.disable", v, n))
            return API_OK;
        return api_error(o, E_INVALID_CONFIG,
                         "It is invalid to disable remote storage without deleting remote data. If you want "
                         "to keep the remote data and turn to read only, please set "
                         "`remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable "
                         "remote storage and delete all remote data, please set "
                         "`remote.storage.enable=false,remote.log.delete.on.disable=true`.");
    }
    if (names_compaction(image_config(tip, CONFIG_BROKER, SLICE(""), "log.cleanup.policy")) &&
        !value_after(image_config(tip, CONFIG_TOPIC, topic, "cleanup.policy"), "cleanup.policy", v, n).p)
        return api_error(o, E_INVALID_CONFIG, TIERED_POLICY_TEXT);
    if (image_feature(tip, FEATURE_WEIR) < WEIR_VERSION_TIERS)
        return api_error(o, E_INVALID_CONFIG,
                         "Tiered storage needs weir.version 2, which closes the way back to Kafka for good. "
                         "To raise it, run `weir features upgrade --feature weir.version=2`.");
    return API_OK;
}

static struct api_error check_default_policy(const struct image *tip, struct ctl_out *o,
                                             const struct config_change *v, int n)
{
    const struct slice policy = value_after(SLICE_NULL, "log.cleanup.policy", v, n);
    struct image_topics w = image_topics_from(tip, SLICE_NULL);
    const struct image_topic *t;

    if (!names_compaction(policy))
        return API_OK;
    o->cost += CTL_STEP_MAX;
    while ((t = image_topics_next(&w)))
        if (topic_is_tiered(tip, t->name) && !image_config(tip, CONFIG_TOPIC, t->name, "cleanup.policy").p)
            return api_error(o, E_INVALID_CONFIG,
                             "Topic %.*s has tiered storage, so it can't be compacted. Give it a "
                             "cleanup.policy of its own first.",
                             QUOTED(t->name));
    return API_OK;
}

struct api_error check_tiering(const struct image *tip, struct ctl_out *o, enum config_resource type,
                               struct slice resource, const struct config_change *v, int n)
{
    return type == CONFIG_TOPIC    ? check_topic_tiering(tip, o, resource, v, n)
           : type == CONFIG_BROKER ? check_default_policy(tip, o, v, n)
                                   : API_OK;
}

void emit_tier_removal(const struct image *tip, struct ctl_out *o, const struct image_topic *t,
                       const struct image_partition *p)
{
    struct record_partition_change change = partition_unchanged(t->id, partition_index(p));

    ctl_emit(o, RECORD_REMOVE_TIER, false)->remove_tier =
        (struct RemoveTierRecord){.topic_id = t->id, .partition_id = change.index};
    change.leader = p->leader;
    if (p->leader >= 0)
        ctl_emit(o, RECORD_PARTITION_CHANGE, true)->partition_change = change;
}
