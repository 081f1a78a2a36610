#include "broker/services/group/membership.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetFetch.h"

/* The consumer group type of KIP-848 (see group_type.h). The protocol itself is in consumer.c. */

static const char *const states[] = {"Empty", "Assigning", "Reconciling", "Stable", NULL};

static struct slice protocol_type(const struct group *g)
{
    return SLICE("consumer");
}

/* ---- Offsets ---- */

/* Returns true if the member has had all partitions of the commit since the commit's epoch, or longer. */
static bool owned_partitions_in_epoch(const struct groups *gs, const struct group *g,
                                      const struct modern_member *m, const struct OffsetCommitRequest *in,
                                      bool (*find_id)(const struct groups *gs, const struct group *g,
                                                      struct slice topic, struct uuid *id))
{
    each (topic, in->topics) {
        struct uuid id;

        if (!find_id(gs, g, topic->name, &id))
            return false;
        each (partition, topic->partitions) {
            const struct assigned *has = assignment_find(m->assigned, id, partition->partition_index);
            if (!has)
                has = assignment_find(m->revoking, id, partition->partition_index);
            if (!has || in->generation_id_or_member_epoch < has->epoch)
                return false;
        }
    }
    return true;
}

/* A heartbeat may raise the member's epoch while a commit is on its way. So a commit with an older epoch is
 * accepted if the member already owned the partitions in that epoch. */
enum err consumer_check_commit(struct step *s, struct group *g, struct step_request *r,
                               bool (*find_id)(const struct groups *gs, const struct group *g,
                                               struct slice topic, struct uuid *id))
{
    const struct OffsetCommitRequest *in = r->in;
    const struct modern_group *mg = g->modern;
    struct modern_member *m = map_get(&mg->members, in->member_id);
    const int32_t epoch = in->generation_id_or_member_epoch;

    if (epoch < 0 && mg->members.count == 0) /* an admin, or a consumer that assigns partitions to itself */
        return E_OK;
    if (!m)
        return E_UNKNOWN_MEMBER_ID;
    if (r->version < 9 && !m->classic && !r->producer)
        return E_UNSUPPORTED_VERSION;
    const bool knows_member_epochs = r->version >= 9 && !m->classic;
    const enum err stale = knows_member_epochs ? E_STALE_MEMBER_EPOCH : E_ILLEGAL_GENERATION;
    if (epoch > m->epoch)
        return stale;
    if (epoch < m->epoch && !owned_partitions_in_epoch(s->gs, g, m, in, find_id))
        return stale;
    return offsets_check_order(g, r, &m->commit_order);
}

static bool find_topic_id(const struct groups *gs, const struct group *g, struct slice topic, struct uuid *id)
{
    const struct image_topic *t = group_topic_by_name(gs, topic);

    if (t)
        *id = t->id;
    return t != NULL;
}

static enum err check_commit(struct step *s, struct group *g, struct step_request *r)
{
    return consumer_check_commit(s, g, r, find_topic_id);
}

/* If the OffsetFetch names a member, it must have that member's current epoch. */
enum err consumer_check_fetch(const struct group *g,
                              const struct OffsetFetchRequest_OffsetFetchRequestGroup *in)
{
    if (!in->member_id.p && in->member_epoch < 0)
        return E_OK;
    const struct modern_member *m = in->member_id.p ? map_get(&g->modern->members, in->member_id) : NULL;
    if (!m)
        return E_UNKNOWN_MEMBER_ID;
    return in->member_epoch == m->epoch ? E_OK : E_STALE_MEMBER_EPOCH;
}

static void read_subscription(const struct group *g, struct subscription *out)
{
    out->topics = &g->modern->topics;
    out->consumers = true;
    out->may_expire = true;
}

/* ---- The group type ---- */

static void on_records_appended(struct step *s, enum err err)
{
    if (s->gs->unfinished.downgraded)
        migration_finish_downgrade(s, err);
}

static const struct membership_type membership = {
    .protocol = PROTOCOL_CONSUMER,
    .exclusive = true,
    .group_record = CONSUMER_GROUP_RECORD,
    .target_epoch_record = CONSUMER_TARGET_EPOCH_RECORD,
    .member_record = CONSUMER_MEMBER_RECORD,
    .target_record = CONSUMER_TARGET_RECORD,
    .current_record = CONSUMER_CURRENT_RECORD,
    .record_member = consumer_record_member,
    .record_target = consumer_record_target,
    .record_current = consumer_record_current,
    .remove = consumer_remove,
    .apply = consumer_apply,
};

const struct group_type consumer_type = {
    .name = "consumer",
    .states = states,
    .state = membership_state,
    .protocol_type = protocol_type,
    .is_empty = membership_is_empty,

    .join = mixed_join,
    .sync = mixed_sync,
    .heartbeat = mixed_heartbeat,
    .leave = mixed_leave,

    .check_commit = check_commit,
    .check_fetch = consumer_check_fetch,
    .read_subscription = read_subscription,

    .loaded = membership_loaded,
    .tick = membership_tick,

    .records = RECORD_BIT(CONSUMER_GROUP_RECORD) | RECORD_BIT(CONSUMER_MEMBER_RECORD) |
               RECORD_BIT(CONSUMER_TARGET_EPOCH_RECORD) | RECORD_BIT(CONSUMER_TARGET_RECORD) |
               RECORD_BIT(CONSUMER_CURRENT_RECORD) | RECORD_BIT(CONSUMER_PATTERN_RECORD),
    .membership = &membership,
    .replay = membership_replay,
    .appended = on_records_appended,
    .record_end = consumer_record_end,

    .drop = membership_drop,
};
