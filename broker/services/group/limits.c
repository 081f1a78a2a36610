#include "base/check.h"
#include "base/fairness/growth.h"
#include "broker/services/group/membership.h"
#include "proto/bigend.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "proto/schema/StreamsGroupHeartbeat.h"
#include "proto/schema/SyncGroup.h"

/* Refuses requests for which there is no memory (base/fairness/growth.h). The groups' heaps measure the
 * memory in use. Only the growth by one request is estimated, so errors of the estimates don't accumulate. */

enum { RECORDS_PER_MEMBER = 3 }; /* its metadata, its target assignment and its current assignment */

/* Returns the memory that a group is charged for. Each record has the group id in its key, and one step
 * builds the tombstones of all members or offsets. So the id is charged once for each of them. */
static size_t group_size(const struct group *g)
{
    size_t offsets = heap_used(g->offsets_heap);
    size_t members = g->type->membership ? RECORDS_PER_MEMBER * (size_t)g->modern->members.count : 0;

    return heap_used(g->heap) + offsets +
           g->id.len * (members + offsets / (sizeof(struct committed) + ENTRY_BYTES));
}

/* Returns the account that pays for a step's growth: that of the request's user, or else that of the group's
 * owner. A step without a user can only enlarge a group that exists. */
static struct account *paying_account(const struct step *s, const struct group *g)
{
    ASSERT(s->user || g);
    return s->user ? s->user : g->owner;
}

static struct growth_user paying_user(const struct step *s, const struct group *g)
{
    return account_growth_user(paying_account(s, g), ACCOUNT_GROUPS);
}

static size_t memory_used(const struct step *s, const struct group *g)
{
    return account_effective_use(paying_account(s, g), ACCOUNT_GROUPS, heap_used(s->gs->heap),
                                 s->gs->config.memory_max);
}

bool group_may_grow(const struct step *s, const struct group *g, size_t bytes)
{
    struct growth growth = {.bytes = bytes,
                            .item_bytes = (g ? group_size(g) : 0) + bytes,
                            .is_new = !g,
                            .user = paying_user(s, g)};

    return growth_fits(growth, memory_used(s, g), s->gs->config.memory_max);
}

/* Returns true if the request's user may take `bytes` beyond its share. Rebalances and the offsets of
 * transactions must go on when a user can't grow any more, but they take memory too. They may use half of the
 * room that the user leaves to others. If loaded state has left no room, there is none to protect. */
static bool may_overdraw(const struct step *s, size_t bytes)
{
    struct growth growth = {.bytes = bytes, .user = paying_user(s, NULL)};
    const struct growth least = {.bytes = 1, .user.rank = USER_ORDINARY};
    const size_t used = memory_used(s, NULL);
    const size_t limit = s->gs->config.memory_max;

    if (growth.user.rank != USER_ORDINARY)
        return true;
    growth.user.bytes /= 2;
    return growth_fits(growth, used, limit) || !growth_fits(least, used, limit);
}

/* ---- Estimates from the request, before it is decided ---- */

/* Estimates the memory that an OffsetCommit adds. The first pending offset of a partition with a committed
 * offset counts in *overdraft instead, so that transactions can commit at the memory limit. */
static size_t commit_growth(const struct group *g, const struct step_request *r, size_t *overdraft)
{
    const struct OffsetCommitRequest *in = r->in;
    size_t bytes = 0;

    each (t, in->topics) {
        if (!g || !map_get(&g->topics, t->name))
            bytes += sizeof(struct topic_offsets) + t->name.len + MAP_BYTES;
        each (partition, t->partitions) {
            const struct committed *c = committed_find(g, t->name, partition->partition_index);
            size_t metadata = partition->committed_metadata.len;
            const bool is_first_pending = c && r->producer && !c->pending;
            const bool is_further_pending = c && r->producer && c->pending;

            if (is_first_pending)
                *overdraft += sizeof(*c) + ENTRY_BYTES + metadata;
            if (c && !is_further_pending)
                bytes += growth_between(c->metadata.len, metadata);
            else
                bytes += sizeof(*c) + ENTRY_BYTES + metadata + in->group_id.len;
        }
    }
    return bytes;
}

/* Returns the id of the group that the request may enlarge, or null. */
static struct slice growing_group(const struct step_request *r)
{
    const struct StreamsGroupHeartbeatRequest *streams = r->in;
    const struct ConsumerGroupHeartbeatRequest *beat = r->in;
    const struct ShareGroupHeartbeatRequest *share = r->in;

    switch (r->api) {
    case API_JoinGroup:
        return ((const struct JoinGroupRequest *)r->in)->group_id;
    case API_SyncGroup:
        return ((const struct SyncGroupRequest *)r->in)->group_id;
    case API_OffsetCommit:
        return ((const struct OffsetCommitRequest *)r->in)->group_id;
    case API_AlterShareGroupOffsets:
        return ((const struct AlterShareGroupOffsetsRequest *)r->in)->group_id;
    case API_StreamsGroupHeartbeat:
        return streams->member_epoch < 0 ? SLICE_NULL : streams->group_id;
    case API_ShareGroupHeartbeat:
        return share->member_epoch < 0 ? SLICE_NULL : share->group_id;
    case API_ConsumerGroupHeartbeat:
        return beat->member_epoch < 0 ? SLICE_NULL : beat->group_id;
    default:
        return SLICE_NULL;
    }
}

/* Estimates in *bytes what a request would add to the group `g`, which is NULL for a new group. A group with
 * `membership` is checked later instead, by limits_review(). */
static enum err estimate_growth(const struct groups *gs, const struct group *g, const struct step_request *r,
                                size_t *bytes, size_t *overdraft)
{
    if (r->api == API_OffsetCommit) {
        *bytes = commit_growth(g, r, overdraft);
        return E_OK;
    }
    if (!g || (r->api == API_JoinGroup && g->type != &classic_type && g->type->is_empty(g)))
        return classic_type.admit(gs, NULL, r, bytes); /* a JoinGroup would create a classic group */
    if (g->type->membership)
        return E_OK;
    return g->type->admit(gs, g, r, bytes);
}

/* Returns true if a ListGroups response still has room for a new group of the request's user. */
static bool fits_into_list(const struct step *s, struct slice id)
{
    const struct group_config *c = &s->gs->config;

    return list_has_room(c->accounts, s->user, ACCOUNT_GROUP_LIST, group_listed_bytes(id), c->request_max);
}

/* Returns an error if the request would make the group `id` grow too much, or would create it with too long
 * an id. */
static enum err check_growth(struct step *s, const struct step_request *r, struct slice id)
{
    const struct group *g = group_find(s->gs, id);
    size_t bytes = 0;
    size_t overdraft = 0;

    if (!g && id.len > s->gs->config.new_id_max_bytes)
        return E_INVALID_GROUP_ID;
    const enum err err = estimate_growth(s->gs, g, r, &bytes, &overdraft);
    if (err)
        return err;
    const bool has_memory = group_may_grow(s, g, bytes) && may_overdraw(s, overdraft);
    if (has_memory && (g || fits_into_list(s, id)))
        return E_OK;
    s->fx->no_memory_for = id;
    return E_COORDINATOR_NOT_AVAILABLE;
}

bool limits_admit(struct step *s, struct step_request *r)
{
    const struct slice id = growing_group(r);

    if (!id.p)
        return true;
    s->user = r->user;
    const enum err err = check_growth(s, r, id);
    if (err) {
        group_refuse(r, err);
        group_respond(s, r);
    }
    return !err;
}

/* ---- Groups of the new protocol: their topics ---- */

/* One step may compute a group's assignment or remove all its members. These limits keep it short, however
 * much memory there is. */
enum { LISTS_WEIGHT_MAX = 200000, SUBSCRIPTIONS_MAX = 5000000, NAME_BYTES_PER_WEIGHT = 128 };

size_t topic_names_weight(const struct names *names)
{
    size_t bytes = 0;

    each_value (name, *names)
        bytes += name.len;
    return (size_t)names->n + bytes / NAME_BYTES_PER_WEIGHT;
}

bool limits_allow_topics(const struct modern_group *mg, size_t weight, size_t subscriptions)
{
    const size_t old_weight = mg ? mg->lists_weight : 0;
    const size_t old_subscriptions = mg ? mg->subscriptions : 0;

    /* A group that was loaded above a limit keeps working, as long as it doesn't grow. */
    if (weight > 0 && old_weight + weight > LISTS_WEIGHT_MAX)
        return false;
    return subscriptions == 0 || old_subscriptions + subscriptions <= SUBSCRIPTIONS_MAX;
}

bool limits_allow_subscription(struct step *s, const struct modern_group *mg, const struct modern_member *old,
                               const struct names *topics)
{
    /* A list that the group already has adds no weight, and a list that loses its last member frees some. */
    const bool is_known_list = mg && map_get(&mg->lists, topic_names_key(&s->fx->arena, topics));
    const bool frees_old_list = old && old->list && old->list->members == 1;
    const size_t freed_weight = frees_old_list ? topic_names_weight(&old->topics) : 0;
    const size_t added_weight = is_known_list ? 0 : growth_between(freed_weight, topic_names_weight(topics));
    const size_t old_topics = old ? (size_t)old->topics.n : 0;

    return limits_allow_topics(mg, added_weight, growth_between(old_topics, (size_t)topics->n));
}

/* ---- Estimates from the records, after a request is decided ---- */

/* A step that writes a member's record may add a subscription, so the usual limits apply. Other steps mostly
 * move partitions between members, which must keep working in a large group and at the memory limit. Since
 * they can also add a topic's new partitions, they are refused at 1.5 times the total limit. A record counts
 * in full even if it replaces an older one. */
void limits_review(struct step *s, struct step_request *r)
{
    struct slice id = growing_group(r);
    struct groups *gs = s->gs;
    struct growth growth = {0};
    bool has_member = false;

    if (s->too_many_topics) {
        groups_appended(gs, s->fx, E_GROUP_MAX_SIZE_REACHED, s->now);
        return;
    }
    for (int32_t i = 0; id.p && i < s->fx->records.n; i++) {
        const struct batch_record *record = &s->fx->records.v[i];
        int16_t record_type = (int16_t)get_be16(record->key.p);
        const struct group_type *type = group_type_of_record(record_type);

        if (type && type->membership && record->value.p) {
            growth.bytes += record->key.len + RECORD_FACTOR * record->value.len;
            has_member |= record_type == type->membership->member_record;
        }
    }
    if (growth.bytes == 0)
        return;
    const size_t raised_limit = gs->config.memory_max + gs->config.memory_max / 2;
    bool fits;
    if (has_member)
        fits = group_may_grow(s, group_find(gs, id), growth.bytes);
    else
        fits = may_overdraw(s, growth.bytes) && growth_fits(growth, memory_used(s, NULL), raised_limit);
    if (fits)
        return;
    s->fx->no_memory_for = id;
    groups_appended(gs, s->fx, E_COORDINATOR_NOT_AVAILABLE, s->now);
}
