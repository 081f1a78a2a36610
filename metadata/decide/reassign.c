/* Decides AlterPartitionReassignments and ListPartitionReassignments (KIP-455). While a partition is being
 * reassigned, it has both its old and its new replicas. change.c completes the reassignment as soon as the
 * new replicas are in sync. */
#include "base/check.h"
#include "metadata/balancing.h"
#include "metadata/decide/change.h"
#include "metadata/election/witnesses.h"
#include "metadata/holds.h"
#include "proto/order.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/ListPartitionReassignments.h"
#include <stdlib.h>

typedef struct AlterPartitionReassignmentsRequest_ReassignablePartition move;

/* Returns the ids of `from` that aren't in `gone`, sorted. */
static struct ids sorted_difference(struct ctl_out *o, struct ids from, struct ids gone)
{
    struct ids d = ids_without(o, from, gone);

    qsort((int32_t *)d.v, (size_t)d.n, sizeof(*d.v), compare_int32s);
    return d;
}

static struct ids concat_ids(struct ctl_out *o, struct ids a, struct ids b)
{
    int32_t *v = arena_array(o->work, int32_t, a.n + b.n + 1);

    if (a.n)
        memcpy(v, a.v, (size_t)a.n * sizeof(*v));
    if (b.n)
        memcpy(v + a.n, b.v, (size_t)b.n * sizeof(*v));
    return (struct ids){v, a.n + b.n};
}

/* Returns how many replicas the partition will have once its reassignment, if any, is complete. */
static int replication_factor(const struct record_partition *p, struct ctl_out *o)
{
    if (!partition_is_reassigning(p))
        return p->replicas.n;
    return ids_without(o, p->replicas, p->removing).n;
}

/* Returns the replicas from which a reassignment to `target` begins. If an earlier reassignment is still in
 * progress, the replicas that it was adding and that aren't in `target` are removed at once, also from
 * ch->isr. If that would put records at risk, those replicas stay for now. They are then listed as both
 * adding and removing, so that a cancellation still knows the original replicas. */
static struct ids drop_unwanted_new_replicas(struct changer *c, struct change *ch, struct ids target)
{
    struct ids unwanted = ids_without(c->out, ch->old.adding, target);

    if (!changer_may_remove(c, ch, unwanted))
        return ch->old.replicas;
    ch->isr = ids_without(c->out, ch->isr, unwanted);
    return ids_without(c->out, ch->old.replicas, unwanted);
}

void reassignment_start(struct changer *c, struct change *ch, struct ids target, enum election election)
{
    const struct ids had = drop_unwanted_new_replicas(c, ch, target);

    ch->removing = sorted_difference(c->out, had, target);
    ch->replicas = concat_ids(c->out, target, ch->removing);
    /* A replica that an earlier reassignment was adding still counts as being added. */
    const struct ids original = ids_without(c->out, had, ch->old.adding);

    ch->adding = sorted_difference(c->out, ch->replicas, original);
    ch->election = election;
    (void)changer_emit_change(c, ch);
}

/* Checks the replicas that a client has asked for, and begins the reassignment. `any_factor` allows a change
 * of the number of replicas. */
static struct api_error check_and_start(struct changer *c, struct change *ch, struct ids target,
                                        bool any_factor)
{
    struct api_error e = check_manual_assignment(c->tip, c->out, target, ch->old.replicas, -1);
    int factor = replication_factor(&ch->old, c->out);

    if (e.err)
        return e;
    if (!any_factor && factor != target.n)
        return api_error(c->out, E_INVALID_REPLICATION_FACTOR,
                         "The replication factor is changed from %d to %d", factor, target.n);
    reassignment_start(c, ch, target, ELECT_ONLINE);
    return API_OK;
}

/* Returns true if the topic allows a cancellation that may lose records. Even with unclean elections, a
 * witness isn't removed that way. The loser of an unclean election sets its records aside, but a removed
 * replica is deleted, and may have had the only right copy. */
static bool may_cancel_uncleanly(const struct changer *c, const struct change *ch)
{
    each_value (id, ch->old.adding)
        if (is_witness_of(&ch->old, id) && witnesses_are_kept(c->tip, ch->old.replicas))
            return false;
    return c->unclean_allowed;
}

/* The partition returns to the replicas that it had before the reassignment. If none of those is in sync,
 * that takes an unclean election. */
struct api_error reassignment_cancel(struct changer *c, struct change *ch)
{
    struct slice name = c->topic->name;

    if (!partition_is_reassigning(&ch->old))
        return api_error(c->out, E_NO_REASSIGNMENT_IN_PROGRESS, "No partition reassignment is in progress.");
    ch->replicas = ids_without(c->out, ch->old.replicas, ch->old.adding);
    ch->isr = ids_without(c->out, ch->old.isr, ch->old.adding);
    if (ch->replicas.n == 0)
        return api_error(c->out, E_INVALID_REPLICA_ASSIGNMENT,
                         "Invalid replica assignment: addingReplicas contains all replicas.");
    if (ch->isr.n == 0 && !c->unclean_allowed)
        return api_error(c->out, E_INVALID_REPLICA_ASSIGNMENT,
                         "Unable to revert partition assignment for %.*s:%d because it would require an "
                         "unclean leader election.",
                         QUOTED(name), ch->old.index);
    if (!may_cancel_uncleanly(c, ch) && !changer_may_remove(c, ch, ch->old.adding))
        return api_error(
            c->out, E_INVALID_REPLICA_ASSIGNMENT,
            "Unable to revert partition assignment for %.*s:%d because fewer than min.insync.replicas "
            "of its original replicas are in sync and whole. "
            "Wait for them, or reassign it to them.",
            QUOTED(name), ch->old.index);
    /* Where no logs can be compared, the first original replica becomes the ISR, as in Kafka. */
    if (ch->isr.n == 0 && !witnesses_are_kept(c->tip, ch->replicas)) {
        ch->isr = (struct ids){ch->replicas.v, 1};
        ch->has_made_up_isr = true;
    }
    ch->removing = ch->adding = (struct ids){0};
    (void)changer_emit_change(c, ch);
    return API_OK;
}

/* Begins or cancels the reassignment of one partition, and notes the holds that keep the balancer from
 * undoing that. A null list of replicas asks for a cancellation. `t` is NULL if there is no topic `name`. */
static struct api_error reassign_partition(struct changer *c, const struct image_topic *t, struct slice name,
                                           const move *m, bool any_factor, struct hold_changes *holds)
{
    struct change ch;

    if (!t)
        return api_error(c->out, E_UNKNOWN_TOPIC_OR_PARTITION, "Unable to find a topic named %.*s.",
                         QUOTED(name));
    if (!changer_begin_change(c, m->partition_index, &ch))
        return api_error(c->out, E_UNKNOWN_TOPIC_OR_PARTITION, "Unable to find partition %.*s:%d.",
                         QUOTED(name), m->partition_index);
    const bool cancels = m->replicas.n < 0;
    const struct ids had = ids_without(c->out, ch.old.replicas, ch.old.removing);
    struct ids target = {m->replicas.v, m->replicas.n};
    struct api_error e;

    if (cancels) {
        target = ids_without(c->out, ch.old.replicas, ch.old.adding);
        e = reassignment_cancel(c, &ch);
    } else {
        e = check_and_start(c, &ch, target, any_factor);
    }
    if (e.err)
        return e;
    /* By cancelling a move of the balancer, an operator chooses where the partition is to be. Cancelling an
     * operator's reassignment is no such choice, and begins no hold. */
    if (!cancels || own_move_find(c->tip, &ch.old))
        holds_note_reassignment(holds, t->id, had, target);
    return e;
}

/* Takes the partition off the list of the balancer's moves. A reassignment that an operator has asked for is
 * the operator's, even if it adds and removes the same replicas as the balancer's move. */
static void disown_move(struct own_moves *own, struct uuid topic, int32_t index)
{
    for (int i = own->n - 1; i >= 0; i--)
        if (own->v[i].index == index && uuid_eq(own->v[i].topic, topic))
            vector_remove(own, i, 1);
}

void decide_alter_reassignments(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AlterPartitionReassignmentsRequest *req = in;
    struct AlterPartitionReassignmentsResponse *resp = out;
    struct own_moves own = own_moves_decode(o->work, own_moves_text(tip));
    struct hold_changes holds = holds_begin(tip, o);
    struct changer c;

    changer_init(&c, tip, o, true);
    resp->error_message = SLICE_NULL;
    resp->allow_replication_factor_change = req->allow_replication_factor_change;
    PROTO_ARRAY_NEW(o->arena, AlterPartitionReassignmentsResponse_ReassignableTopicResponse, resp->responses,
                    req->topics.n);
    for (int i = 0; i < req->topics.n; i++) {
        const struct AlterPartitionReassignmentsRequest_ReassignableTopic *requested = &req->topics.v[i];
        const struct image_topic *t = image_topic_by_name(tip, requested->name);
        struct AlterPartitionReassignmentsResponse_ReassignableTopicResponse *entry = &resp->responses.v[i];

        entry->name = requested->name;
        if (t)
            changer_set_topic(&c, t);
        PROTO_ARRAY_NEW(o->arena, AlterPartitionReassignmentsResponse_ReassignablePartitionResponse,
                        entry->partitions, requested->partitions.n);
        for (int j = 0; j < requested->partitions.n; j++) {
            const move *m = &requested->partitions.v[j];
            struct AlterPartitionReassignmentsResponse_ReassignablePartitionResponse *result =
                &entry->partitions.v[j];
            const struct api_error e =
                reassign_partition(&c, t, requested->name, m, req->allow_replication_factor_change, &holds);

            if (t && !e.err)
                disown_move(&own, t->id, m->partition_index);
            result->partition_index = m->partition_index;
            api_error_set(e, &result->error_code, &result->error_message);
        }
    }
    changer_end(&c);
    own_moves_emit(tip, own, o);
    holds_emit(&holds);
}

/* ---- ListPartitionReassignments ---- */

typedef struct ListPartitionReassignmentsResponse_OngoingTopicReassignment ongoing;

/* Copies a list of the tip into a field of the response, because the response outlives the tip. */
#define COPY_IDS(o, field, list)                                                                             \
    do {                                                                                                     \
        struct ids copy_ = ids_copy((o)->arena, (list));                                                     \
        (field).v = (int32_t *)copy_.v;                                                                      \
        (field).n = copy_.n;                                                                                 \
    } while (0)

/* Adds the partition to its topic's entry in the response, if that partition exists and is being
 * reassigned. */
static void list_partition(const struct image_topic *t, int32_t index, ongoing *entry, struct ctl_out *o)
{
    const struct image_partition *p = index < 0 ? NULL : image_partition(t, index);
    struct meta_record r;

    if (!p)
        return;
    partition_record(t, p, &r);
    if (!partition_is_reassigning(&r.partition))
        return;
    struct ListPartitionReassignmentsResponse_OngoingPartitionReassignment *to =
        &entry->partitions.v[entry->partitions.n++];

    to->partition_index = index;
    COPY_IDS(o, to->replicas, r.partition.replicas);
    COPY_IDS(o, to->adding_replicas, r.partition.adding);
    COPY_IDS(o, to->removing_replicas, r.partition.removing);
}

/* Adds a topic's reassignments to the response, if the topic exists and has any. `v` has the numbers of the
 * `n` partitions to look at. */
static void list_topic(const struct image_topic *t, const int32_t *v, int32_t n,
                       struct ListPartitionReassignmentsResponse *resp, struct ctl_out *o)
{
    ongoing *entry = &resp->topics.v[resp->topics.n];

    if (!t)
        return;
    PROTO_ARRAY_NEW(o->arena, ListPartitionReassignmentsResponse_OngoingPartitionReassignment,
                    entry->partitions, n);
    entry->partitions.n = 0;
    for (int32_t i = 0; i < n; i++)
        list_partition(t, v[i], entry, o);
    if (entry->partitions.n == 0)
        return;
    entry->name = arena_copy(o->arena, t->name);
    resp->topics.n++;
}

/* Lists the reassignments of all topics. */
static void list_all_topics(const struct image *tip, struct ListPartitionReassignmentsResponse *resp,
                            struct ctl_out *o)
{
    struct set_partitions moving = set_partitions_all(tip, SET_MOVING);
    const struct image_partition *p = set_partitions_next(&moving);

    PROTO_ARRAY_NEW(o->arena, ListPartitionReassignmentsResponse_OngoingTopicReassignment, resp->topics,
                    (int32_t)min(partition_set_size(tip, SET_MOVING), tip->topics.count));
    resp->topics.n = 0;
    while (p) {
        const struct image_topic *t = moving.topic;
        VECTOR(int32_t) indexes = {0};

        for (; p && moving.topic == t; p = set_partitions_next(&moving))
            *vector_add(o->work, &indexes) = partition_index(p);
        list_topic(t, indexes.v, indexes.n, resp, o);
    }
}

void decide_list_reassignments(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct ListPartitionReassignmentsRequest *req = in;
    struct ListPartitionReassignmentsResponse *resp = out;

    resp->error_message = SLICE_NULL;
    if (req->topics.n < 0) { /* a null list stands for all topics */
        list_all_topics(tip, resp, o);
        return;
    }
    PROTO_ARRAY_NEW(o->arena, ListPartitionReassignmentsResponse_OngoingTopicReassignment, resp->topics,
                    req->topics.n);
    resp->topics.n = 0;
    each (topic, req->topics)
        list_topic(image_topic_by_name(tip, topic->name), topic->partition_indexes.v,
                   topic->partition_indexes.n, resp, o);
}
