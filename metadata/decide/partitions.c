/* Decides AlterPartition (a leader changes its ISR) and AssignReplicasToDirs (a broker reports where its
 * replicas are). */
#include "base/check.h"
#include "metadata/decide/change.h"
#include "proto/schema/AlterPartition.h"
#include "proto/schema/AssignReplicasToDirs.h"

/* ---- AlterPartition ---- */

enum { RECOVERED, RECOVERING }; /* Kafka's LeaderRecoveryState */

typedef struct AlterPartitionRequest_PartitionData proposal;
typedef struct AlterPartitionResponse_PartitionData proposal_result;

/* The ISR that a leader proposes. */
struct new_isr {
    struct ids ids;
    /* The broker epoch that the leader knows of each member; -1 matches any epoch. NULL before version 3 of
     * the request, which has no epochs. */
    const struct AlterPartitionRequest_BrokerState *states;
};

static struct new_isr requested_isr(const proposal *proposed, struct ctl_out *o)
{
    if (o->version < 3)
        return (struct new_isr){.ids = {proposed->new_isr.v, proposed->new_isr.n}};
    int32_t *v = arena_array(o->work, int32_t, proposed->new_isr_with_epochs.n + 1);

    for (int i = 0; i < proposed->new_isr_with_epochs.n; i++)
        v[i] = proposed->new_isr_with_epochs.v[i].broker_id;
    return (struct new_isr){.ids = {v, proposed->new_isr_with_epochs.n},
                            .states = proposed->new_isr_with_epochs.v};
}

/* Returns true if the ISR has only replicas of the partition, none twice, and the leader among them. */
static bool is_isr_valid(const struct record_partition *p, struct ids isr)
{
    for (int i = 0; i < isr.n; i++)
        if (!ids_has(p->replicas, isr.v[i]) || ids_has((struct ids){isr.v, i}, isr.v[i]))
            return false;
    return ids_has(isr, p->leader);
}

/* Returns true if all members of the ISR are active, and are still the processes that the leader has seen
 * catch up. A broker that has restarted since then may have lost records. */
static bool is_isr_eligible(const struct image *tip, const struct new_isr *isr)
{
    for (int i = 0; i < isr->ids.n; i++) {
        const int32_t id = isr->ids.v[i];
        const int64_t epoch = isr->states ? isr->states[i].broker_epoch : -1;

        if (!broker_is_active(tip, id))
            return false;
        if (epoch != -1 && !broker_has_epoch(tip, id, epoch))
            return false;
    }
    return true;
}

/* Returns true if the proposed ISR adds a broker that hasn't reported its health to this controller yet. That
 * broker's disk may hang (rule 2 of broker_health.h). */
static bool adds_unreported_follower(const struct broker_health *health, const struct change *ch)
{
    each_value (id, ch->isr)
        if (!ids_has(ch->old.isr, id) && health_await_report(health, id))
            return true;
    return false;
}

/* Returns true if the leader may propose this recovery state. A leader may end its recovery, but can't begin
 * one, and stays alone in the ISR while it recovers. */
static bool is_recovery_state_valid(const struct record_partition *p, int8_t state, struct ids isr)
{
    if (state == RECOVERING)
        return p->recovering && isr.n <= 1;
    return state == RECOVERED;
}

/* Checks that the proposal comes from the partition's current leader, is based on the partition's current
 * state, and names a valid ISR. The errors and their order are Kafka's. */
static enum err check_isr_change(const struct image *tip, const struct record_partition *p, int32_t broker,
                                 const proposal *proposed, const struct new_isr *isr)
{
    /* If the broker knows higher epochs, another node has become the controller, and this node hasn't
     * noticed. */
    if (proposed->leader_epoch > p->leader_epoch || proposed->partition_epoch > p->partition_epoch)
        return E_NOT_CONTROLLER;
    if (proposed->leader_epoch < p->leader_epoch)
        return E_FENCED_LEADER_EPOCH;
    if (broker != p->leader)
        return E_INVALID_REQUEST;
    if (proposed->partition_epoch < p->partition_epoch)
        return E_INVALID_UPDATE_VERSION;
    if (!is_isr_valid(p, isr->ids) || !is_recovery_state_valid(p, proposed->leader_recovery_state, isr->ids))
        return E_INVALID_REQUEST;
    return is_isr_eligible(tip, isr) ? E_OK : E_INELIGIBLE_REPLICA;
}

static void describe_partition(const struct record_partition *p, proposal_result *out, struct arena *a)
{
    const struct ids isr = ids_copy(a, p->isr);

    out->leader_id = p->leader;
    out->leader_epoch = p->leader_epoch;
    out->partition_epoch = p->partition_epoch;
    out->leader_recovery_state = p->recovering ? RECOVERING : RECOVERED;
    out->isr.v = (int32_t *)isr.v;
    out->isr.n = isr.n;
}

/* Changes one partition's ISR as its leader proposes, and describes the new state in `out`. An unhealthy
 * follower is left out, without holding up the rest of the change. Unlike in Kafka, an accepted proposal
 * raises the partition epoch even if it changes nothing: that is how a leader withdraws an earlier
 * proposal. */
static enum err alter_partition_isr(struct changer *c, int32_t broker, const proposal *proposed,
                                    proposal_result *out)
{
    const struct new_isr isr = requested_isr(proposed, c->out);
    struct change ch;

    if (!changer_begin_change(c, proposed->partition_index, &ch))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    const enum err err = check_isr_change(c->tip, &ch.old, broker, proposed, &isr);

    if (err)
        return err;
    ch.isr = isr.ids;
    ch.is_proposal = true;
    if (adds_unreported_follower(c->out->rules->health, &ch) || !changer_filter_proposal(c, &ch))
        return E_INELIGIBLE_REPLICA;
    ch.recovering = proposed->leader_recovery_state == RECOVERING;
    (void)changer_emit_change(c, &ch);
    /* An unhealthy leader hands over in a second record, so that the log shows each new leader in the ISR
     * before it is elected. */
    if (health_has_problems(c->out->rules->health) && changer_begin_change(c, proposed->partition_index, &ch))
        (void)changer_emit_change(c, &ch);
    /* The change is made, but it has added a healthier replica, or has completed a reassignment that removes
     * the requesting leader. */
    if (ch.now.leader != broker)
        return E_NEW_LEADER_ELECTED;
    describe_partition(&ch.now, out, c->out->arena);
    return E_OK;
}

void decide_alter_partition(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AlterPartitionRequest *req = in;
    struct AlterPartitionResponse *resp = out;
    struct changer c;

    if (!broker_has_epoch(tip, req->broker_id, req->broker_epoch)) {
        resp->error_code = err_wire(E_STALE_BROKER_EPOCH);
        return;
    }
    changer_init(&c, tip, o, true);
    PROTO_ARRAY_NEW(o->arena, AlterPartitionResponse_TopicData, resp->topics, req->topics.n);
    for (int i = 0; i < req->topics.n; i++) {
        const struct AlterPartitionRequest_TopicData *requested = &req->topics.v[i];
        const struct image_topic *t = image_topic_by_id(tip, requested->topic_id);
        struct AlterPartitionResponse_TopicData *entry = &resp->topics.v[i];

        entry->topic_id = requested->topic_id;
        PROTO_ARRAY_NEW(o->arena, AlterPartitionResponse_PartitionData, entry->partitions,
                        requested->partitions.n);
        if (t)
            changer_set_topic(&c, t);
        for (int j = 0; j < requested->partitions.n; j++) {
            const proposal *proposed = &requested->partitions.v[j];
            proposal_result *result = &entry->partitions.v[j];
            enum err err = E_UNKNOWN_TOPIC_ID;

            if (t)
                err = alter_partition_isr(&c, req->broker_id, proposed, result);
            result->partition_index = proposed->partition_index;
            result->error_code = err_wire(err);
        }
    }
    changer_end(&c);
}

/* ---- AssignReplicasToDirs ---- */

/* The broker that reports where its replicas are, and the log directory whose replicas are being handled. */
struct assignment {
    struct changer c;
    const struct image_broker *broker;
    struct uuid dir;
};

/* Returns true if the broker copies this replica anew from the leader, because the directory that had the
 * replica is gone. Without a leader, the broker looks for the replica in its other directories. */
static bool must_copy_from_leader(const struct assignment *a, const struct change *ch)
{
    const int32_t self = a->broker->reg.id;

    if (ch->old.leader == NOBODY || ch->old.leader == self)
        return false;
    for (int i = 0; i < ch->old.replicas.n; i++)
        if (ch->old.replicas.v[i] == self)
            return !directory_is_online(a->broker, ch->old.dirs.v[i]);
    return false;
}

/* Records that the broker's replica of one partition is in the log directory a->dir. A replica that is being
 * copied anew leaves the ISR. So does a replica whose new directory isn't online; another replica then
 * becomes the leader if possible. */
static enum err assign_replica_dir(struct assignment *a, const struct image_topic *t, int32_t index)
{
    struct ids self = {&a->broker->reg.id, 1};
    struct change ch;

    if (!t)
        return E_UNKNOWN_TOPIC_ID;
    a->c.removed = NOBODY; /* the previous partition may have set it */
    changer_set_topic(&a->c, t);
    if (!changer_begin_change(&a->c, index, &ch))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (!ids_has(ch.old.replicas, a->broker->reg.id))
        return E_NOT_LEADER_OR_FOLLOWER;
    ch.dir_broker = a->broker->reg.id;
    ch.dir = a->dir;
    if (must_copy_from_leader(a, &ch)) {
        ch.emptied = a->broker->reg.id;
        ch.isr = ids_without(a->c.out, ch.isr, self);
    }
    if (!directory_is_online(a->broker, a->dir)) {
        a->c.removed = a->broker->reg.id;
        ch.isr = ids_without(a->c.out, ch.isr, self);
    }
    (void)changer_emit_change(&a->c, &ch);
    return E_OK;
}

/* Handles the replicas that the request lists for one topic in the directory a->dir, and fills `entry` with
 * the results. */
static void assign_topic_replicas(struct assignment *a,
                                  const struct AssignReplicasToDirsRequest_TopicData *topic,
                                  struct AssignReplicasToDirsResponse_TopicData *entry)
{
    const struct image_topic *t = image_topic_by_id(a->c.tip, topic->topic_id);

    entry->topic_id = topic->topic_id;
    PROTO_ARRAY_NEW(a->c.out->arena, AssignReplicasToDirsResponse_PartitionData, entry->partitions,
                    topic->partitions.n);
    for (int i = 0; i < topic->partitions.n; i++) {
        struct AssignReplicasToDirsResponse_PartitionData *result = &entry->partitions.v[i];

        result->partition_index = topic->partitions.v[i].partition_index;
        result->error_code = err_wire(assign_replica_dir(a, t, result->partition_index));
    }
}

void decide_assign_replicas(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AssignReplicasToDirsRequest *req = in;
    struct AssignReplicasToDirsResponse *resp = out;
    struct assignment a = {.broker = image_broker(tip, req->broker_id)};

    if (!directories_recorded(tip)) {
        resp->error_code = err_wire(E_UNSUPPORTED_VERSION);
        return;
    }
    if (!broker_has_epoch(tip, req->broker_id, req->broker_epoch)) {
        resp->error_code = err_wire(E_STALE_BROKER_EPOCH);
        return;
    }
    changer_init(&a.c, tip, o, true);
    PROTO_ARRAY_NEW(o->arena, AssignReplicasToDirsResponse_DirectoryData, resp->directories,
                    req->directories.n);
    for (int i = 0; i < req->directories.n; i++) {
        const struct AssignReplicasToDirsRequest_DirectoryData *dir = &req->directories.v[i];
        struct AssignReplicasToDirsResponse_DirectoryData *entry = &resp->directories.v[i];

        a.dir = entry->id = dir->id;
        PROTO_ARRAY_NEW(o->arena, AssignReplicasToDirsResponse_TopicData, entry->topics, dir->topics.n);
        for (int j = 0; j < dir->topics.n; j++)
            assign_topic_replicas(&a, &dir->topics.v[j], &entry->topics.v[j]);
    }
    changer_end(&a.c);
}
