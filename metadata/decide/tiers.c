/* Decides AlterTier, and what a change of settings means for tiered storage. A partition's *tier* is what the
 * metadata knows about its records in the bucket (kinds/tiers.h). Any copy of a request may arrive at any
 * later time, so these rules keep an old request from doing harm:
 *
 * 1. Only the leader changes a tier, in its current leader epoch. The leader never lowers the tier's start or
 *    end.
 * 2. A catalog replaces only the catalog that it was made from.
 * 3. Objects that no metadata names are removed from the bucket after a grace period. So a request that names
 *    new objects has a deadline on this controller's clock.
 * 4. Turning tiering off begins a new leader epoch, so that no earlier request counts when tiering is turned
 *    on again.
 * 5. An operator's tool may install any catalog, with any offsets. Rules 2 and 3 hold for that tool too. */
#include "metadata/kinds/tiers.h"
#include "base/text/text.h"
#include "metadata/decide/decide.h"
#include "metadata/image_check.h"
#include "proto/records/RemoveTierRecord.h"
#include "proto/records/TierRecord.h"
#include "proto/schema/AlterTier.h"

/* ---- AlterTier ---- */

/* Returns the partition's tier after the change `c`. `old` is NULL if the partition has no tier yet. A change
 * without a catalog only raises the start offset. */
static struct TierRecord changed_tier(const struct image_tier *old, const struct AlterTierRequest_Change *c,
                                      bool is_of_leader)
{
    struct TierRecord now = old ? tier_record(old) : (struct TierRecord){0};
    const bool may_lower = !is_of_leader && c->catalog.len > 0; /* rule 5 */
    const int64_t start = may_lower ? c->start : max(c->start, now.start);

    if (c->catalog.len > 0)
        now = (struct TierRecord){.end = c->end,
                                  .catalog = c->catalog,
                                  .bytes = c->bytes,
                                  .last_epoch = c->last_epoch,
                                  .max_timestamp = c->max_timestamp,
                                  .oldest_end = c->oldest_end,
                                  .oldest_bytes = c->oldest_bytes,
                                  .oldest_timestamp = c->oldest_timestamp};
    if (start >= now.end) /* all tiered records are deleted, so the tier has no catalog any more */
        now = (struct TierRecord){.end = start, .catalog = SLICE(""), .last_epoch = -1};
    now.topic_id = c->topic_id;
    now.partition_id = c->partition_id;
    now.start = start;
    if (old)
        now.is_first_start = old->is_first_start && start == old->start;
    else
        now.is_first_start = c->is_first_start;
    return now;
}

/* Returns true if the tier `old` already has what the change asks for, as when a request is sent twice. */
static bool is_already_applied(const struct image_tier *old, const struct AlterTierRequest_Change *c)
{
    const bool keeps_catalog = c->catalog.len == 0 || slice_eq(c->catalog, old->catalog);

    return keeps_catalog && c->start <= old->start;
}

/* Checks the change of one partition's tier, and writes its record. `broker` is the partition's leader, or -1
 * for an operator's tool. */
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
    const bool is_current_leader = broker == p->leader && c->leader_epoch == p->leader_epoch;

    if (is_of_leader && !is_current_leader) /* rule 1 */
        return E_FENCED_LEADER_EPOCH;
    /* A first start only creates a tier. On an existing tier, it could delete what a tool has just
     * installed. */
    if (old && c->is_first_start)
        return E_OK;
    if (old && is_already_applied(old, c))
        return E_OK;
    if (c->catalog.len > 0 && !slice_eq(c->old_catalog, old_catalog)) /* rule 2 */
        return E_INVALID_UPDATE_VERSION;
    if (is_of_leader && old && r.tier.end < old->end) /* rule 1 */
        return E_INVALID_REQUEST;
    if (image_check_record(tip, &r, o->work))
        return E_INVALID_REQUEST;
    if (r.tier.catalog.len > 0) /* it may point into the old tier, which replay frees */
        r.tier.catalog = arena_copy(o->work, r.tier.catalog);
    *ctl_emit(o, RECORD_TIER, false) = r;
    return E_OK;
}

/* Returns true if this step has already written a record for the partition. The tip lacks that record, so a
 * second change would be checked against an outdated tier. */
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
    /* A deadline is a time on one controller's clock, so it also ends with that controller's epoch (rule
     * 3). */
    const bool is_past_deadline = req->controller_epoch != o->epoch || o->now_ms > req->deadline_ms;
    const bool is_late = req->deadline_ms != 0 && is_past_deadline;

    if (!o->state) { /* the results so far are the decision's whole state */
        resp->results.v = o->state = arena_array(o->arena, *resp->results.v, req->changes.n + 1);
        resp->results.n = 0;
    }
    while (resp->results.n < req->changes.n && !ctl_pause(o)) {
        const struct AlterTierRequest_Change *c = &req->changes.v[resp->results.n];
        enum err err;

        o->cost++;
        if (is_late)
            err = E_REQUEST_TIMED_OUT;
        else if (has_changed_in_step(o, c))
            err = E_INVALID_REQUEST;
        else
            err = alter_one_tier(tip, req->broker_id, c, o);
        resp->results.v[resp->results.n++] = err_wire(err);
    }
    /* The requester waits for an image with the offset in the response. The other nodes count a change of the
     * voters in their images' offsets, but this node does so only with its next record. So a record that
     * changes nothing brings the offsets into line again. */
    if (o->records.n == 0 && tip->offset < o->base_offset - 1)
        ctl_emit(o, RECORD_NO_OP, false);
    resp->now_ms = o->now_ms;
    resp->controller_epoch = o->epoch;
    resp->metadata_offset = o->records.n > 0 ? o->base_offset + o->records.n - 1 : tip->offset;
}

/* ---- settings; config/alter.c has the rules that need no metadata ---- */

/* Returns the value that the setting `name` has after the `n` changes in `v`, if its value is `now` before
 * them. */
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

/* Checks the changes of a topic's settings. Turning tiered storage off deletes the topic's records in the
 * bucket, so the operator must confirm that. A topic with tiered storage must not inherit compaction from the
 * brokers' default, and needs weir.version 2. */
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
    const struct slice default_policy = image_config(tip, CONFIG_BROKER, SLICE(""), "log.cleanup.policy");
    const struct slice own_policy =
        value_after(image_config(tip, CONFIG_TOPIC, topic, "cleanup.policy"), "cleanup.policy", v, n);

    if (!own_policy.p && names_compaction(default_policy))
        return api_error(o, E_INVALID_CONFIG, TIERED_POLICY_TEXT);
    if (image_feature(tip, FEATURE_WEIR) < WEIR_VERSION_TIERS)
        return api_error(o, E_INVALID_CONFIG,
                         "Tiered storage needs weir.version 2, which closes the way back to Kafka for good. "
                         "To raise it, run `weir features upgrade --feature weir.version=2`.");
    return API_OK;
}

/* Checks the changes of the brokers' settings. Compaction can't become the default policy while a topic with
 * tiered storage would inherit that policy. */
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
    if (type == CONFIG_TOPIC)
        return check_topic_tiering(tip, o, resource, v, n);
    if (type == CONFIG_BROKER)
        return check_default_policy(tip, o, v, n);
    return API_OK;
}

void emit_tier_removal(const struct image *tip, struct ctl_out *o, const struct image_topic *t,
                       const struct image_partition *p)
{
    struct record_partition_change change = partition_unchanged(t->id, partition_index(p));

    ctl_emit(o, RECORD_REMOVE_TIER, false)->remove_tier =
        (struct RemoveTierRecord){.topic_id = t->id, .partition_id = change.index};
    change.leader = p->leader; /* naming the leader again begins a new leader epoch (rule 4) */
    if (p->leader >= 0)
        ctl_emit(o, RECORD_PARTITION_CHANGE, true)->partition_change = change;
}
