/* Decides AlterPartition (a leader changes its ISR) and AssignReplicasToDirs (a broker reports where its
 * replicas are). */
#include "base/check.h"
#include "metadata/decide/change.h"
#include "proto/schema/AlterPartition.h"
#include "proto/schema/AssignReplicasToDirs.h"

/* ---- AlterPartition ---- */

enum { RECOVERED, RECOVERING };

typedef struct AlterPartitionRequest_PartitionData alter;
typedef struct AlterPartitionResponse_PartitionData altered;

/* The new ISR and, from version 3 on, its brokers' epochs; -1 matches any. */
struct new_isr {
    struct ids ids;
    const struct AlterPartitionRequest_BrokerState *states; /* NULL: the request has no epochs */
};

static struct new_isr requested_isr(const alter *a, struct ctl_out *o)
{
    int32_t *v;

    if (o->version < 3)
        return (struct new_isr){.ids = {a->new_isr.v, a->new_isr.n}};
    v = arena_array(o->work, *v, a->new_isr_with_epochs.n + 1);
    for (int i = 0; i < a->new_isr_with_epochs.n; i++)
        v[i] = a->new_isr_with_epochs.v[i].broker_id;
    return (struct new_isr){.ids = {v, a->new_isr_with_epochs.n}, .states = a->new_isr_with_epochs.v};
}

static bool is_isr_valid(const struct record_partition *p, struct ids isr)
{
    for (int i = 0; i < isr.n; i++)
        if (!ids_has(p->replicas, isr.v[i]) || ids_has((struct ids){isr.v, i}, isr.v[i]))
            return false;
    return ids_has(isr, p->leader);
}

static bool is_isr_eligible(const struct image *tip, const struct new_isr *isr)
{
    for (int i = 0; i < isr->ids.n; i++) {
        int64_t epoch = isr->states ? isr->states[i].broker_epoch : -1;

        if (!broker_is_active(tip, isr->ids.v[i]) ||
            (epoch != -1 && !broker_has_epoch(tip, isr->ids.v[i], epoch)))
            return false;
    }
    return true;
}

/* Rule 2 of broker_health.h. */
static bool adds_unreported_follower(const struct broker_health *a, const struct change *ch)
{
    each_value (id, ch->isr)
        if (!ids_has(ch->old.isr, id) && health_await_report(a, id))
            return true;
    return false;
}

/* If the request's epochs are higher than ours, another node has become the controller and this one hasn't
 * noticed. */
static enum err check_isr_change(const struct image *tip, const struct record_partition *p, int32_t broker,
                                 const alter *a, const struct new_isr *isr)
{
    if (a->leader_epoch > p->leader_epoch || a->partition_epoch > p->partition_epoch)
        return E_NOT_CONTROLLER;
    if (a->leader_epoch < p->leader_epoch)
        return E_FENCED_LEADER_EPOCH;
    if (broker != p->leader)
        return E_INVALID_REQUEST;
    if (a->partition_epoch < p->partition_epoch)
        return E_INVALID_UPDATE_VERSION;
    if (!is_isr_valid(p, isr->ids) || a->leader_recovery_state < RECOVERED ||
        a->leader_recovery_state > RECOVERING)
        return E_INVALID_REQUEST;
    if (a->leader_recovery_state == RECOVERING && (isr->ids.n > 1 || !p->recovering))
        return E_INVALID_REQUEST;
    return is_isr_eligible(tip, isr) ? E_OK : E_INELIGIBLE_REPLICA;
}

/* Changes one partition's ISR. If that completes a reassignment which removes the requesting leader, or adds
 * a healthier replica, the change is made and the broker gets NEW_LEADER_ELECTED. An unhealthy follower is
 * left out without holding up the rest of the change. Unlike Kafka's, an accepted request raises the
 * partition epoch even if it changes nothing: a leader withdraws a proposal that way. */
static enum err alter_partition_isr(struct changer *c, int32_t broker, const alter *a, altered *out)
{
    struct new_isr isr = requested_isr(a, c->out);
    struct change ch;
    enum err err;

    if (!changer_begin_change(c, a->partition_index, &ch))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    err = check_isr_change(c->tip, &ch.old, broker, a, &isr);
    if (err)
        return err;
    ch.isr = isr.ids;
    ch.is_proposal = true;
    if (adds_unreported_follower(c->out->rules->health, &ch) || !changer_filter_proposal(c, &ch))
        return E_INELIGIBLE_REPLICA;
    ch.recovering = a->leader_recovery_state == RECOVERING;
    (void)changer_emit_change(c, &ch);
    /* An unhealthy leader hands over in a second record, so that the log shows each new leader in the ISR
     * before it is elected. */
    if (health_has_problems(c->out->rules->health) && changer_begin_change(c, a->partition_index, &ch))
        (void)changer_emit_change(c, &ch);
    if (ch.now.leader != broker)
        return E_NEW_LEADER_ELECTED;
    out->leader_id = ch.now.leader;
    out->leader_epoch = ch.now.leader_epoch;
    out->partition_epoch = ch.now.partition_epoch;
    out->leader_recovery_state = ch.now.recovering ? RECOVERING : RECOVERED;
    isr.ids = ids_copy(c->out->arena, ch.now.isr);
    out->isr.v = (int32_t *)isr.ids.v;
    out->isr.n = isr.ids.n;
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
            altered *p = &entry->partitions.v[j];

            p->partition_index = requested->partitions.v[j].partition_index;
            p->error_code =
                err_wire(t ? alter_partition_isr(&c, req->broker_id, &requested->partitions.v[j], p)
                           : E_UNKNOWN_TOPIC_ID);
        }
    }
    changer_end(&c);
}

/* ---- AssignReplicasToDirs ---- */

struct assignment {
    struct changer c;
    const struct image_broker *broker;
    struct uuid dir;
};

/* Returns true if the broker copies this replica from the leader, because the directory that had it is gone.
 * Without a leader, the broker looks for the replica in its other directories. */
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

/* If the directory isn't online, the replica leaves the ISR, and another one becomes leader if possible. */
static enum err assign_replica_dir(struct assignment *a, const struct image_topic *t, int32_t index)
{
    struct ids self = {&a->broker->reg.id, 1};
    struct change ch;

    if (!t)
        return E_UNKNOWN_TOPIC_ID;
    a->c.removed = NOBODY;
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
        for (int j = 0; j < dir->topics.n; j++) {
            const struct AssignReplicasToDirsRequest_TopicData *topic = &dir->topics.v[j];
            const struct image_topic *t = image_topic_by_id(tip, topic->topic_id);

            entry->topics.v[j].topic_id = topic->topic_id;
            PROTO_ARRAY_NEW(o->arena, AssignReplicasToDirsResponse_PartitionData,
                            entry->topics.v[j].partitions, topic->partitions.n);
            for (int k = 0; k < topic->partitions.n; k++) {
                struct AssignReplicasToDirsResponse_PartitionData *p = &entry->topics.v[j].partitions.v[k];

                p->partition_index = topic->partitions.v[k].partition_index;
                p->error_code = err_wire(assign_replica_dir(&a, t, p->partition_index));
            }
        }
    }
    changer_end(&a.c);
}
