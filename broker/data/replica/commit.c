/* Takes a leader's records from the append to the high watermark:
 *
 *     partition_append() ─► a flush, if one is due ─► partition_advance_hw() ─┬► partition_hw_rose()
 *                 a follower's next fetch ─► partition_on_follower_fetch() ───┘   (isr.c)
 *
 * The pool does the flush (storage/flush.h). replication.h decides how far the high watermark rises. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/storage/flood_watch.h"
#include "broker/data/storage/write_back.h"
#include "broker/request/net.h"
#include "broker/request/net_counts.h"
#include "log/manifest.h"
#include "proto/undelete_codes.h"

/* ---- the append ---- */

/* A broker that refuses a batch for now causes a gap before the producer's next batches, which are already on
 * their way. If one of those got OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would send all unacknowledged
 * batches again in a new epoch, even those that are stored. So for some seconds after a refusal, a gap gets a
 * retriable error too. */
static void expect_gaps(struct partition *p)
{
    enum { ON_THEIR_WAY_MS = 5000 };

    p->commit.gaps_retriable_until_ms = partitions_now_ms(p->all) + ON_THEIR_WAY_MS;
}

/* Returns true if a gap in a producer's sequence may come from a recent refusal. The first Produce of a
 * leader epoch counts as such a refusal, because this broker may have refused batches before it led. That
 * also holds for a topic's first leader, if another broker knew of the topic sooner. */
static bool are_gaps_expected(struct partition *p)
{
    const bool is_new_leader = p->commit.produce_epoch != p->rep.leader_epoch;
    const bool is_first_leader =
        p->commit.gaps_retriable_until_ms == 0 && p->all->owner->image->brokers.count > 1;

    if (is_new_leader || is_first_leader)
        expect_gaps(p);
    p->commit.produce_epoch = p->rep.leader_epoch;
    return partitions_now_ms(p->all) < p->commit.gaps_retriable_until_ms;
}

/* An undeleted topic accepts any sequence from a producer that it has forgotten. That is safe only for the
 * oldest batch that the producer has in flight: if a later batch overtook that one, librdkafka would report both
 * as delivered. A producer retries in order. So the leader refuses such a producer once, and then accepts only
 * the oldest batch that it has refused, or an older one. */
static bool is_of_forgotten_producer(const struct partition *p, struct slice batch, struct batch_view *v)
{
    if (p->rep.leader_epoch < EPOCHS_PER_LIFE || batch_head(batch, v) != E_OK || v->producer_id < 0)
        return false;
    return log_has_forgotten_producer(p->log, p->rep.leader_epoch, v->producer_id);
}

static struct refused_batch *find_refused(const struct partition *p, const struct batch_view *v)
{
    each (refused, p->commit.refused)
        if (refused->producer_id == v->producer_id && refused->epoch == v->producer_epoch)
            return refused;
    return NULL;
}

static bool comes_after(const struct batch_view *v, const struct refused_batch *refused)
{
    const int32_t distance = producer_sequence_sub(v->base_sequence, refused->sequence);

    return distance > 0 && distance < INT32_MAX / 2; /* sequence numbers wrap around */
}

/* Drops the refused batches whose producers have got through since, or have given up. */
static void forget_refusals(struct partition *p)
{
    const int64_t now_ms = partitions_now_ms(p->all);
    int n = 0;

    each (refused, p->commit.refused)
        if (now_ms < refused->until_ms &&
            log_has_forgotten_producer(p->log, p->rep.leader_epoch, refused->producer_id))
            p->commit.refused.v[n++] = *refused;
    p->commit.refused.n = n;
}

void partition_note_refusal(struct partition *p, struct slice batch)
{
    /* A producer for which there is no room is refused again, until others have got through. */
    enum { REFUSED_MAX = 1000, REMEMBERED_MS = 60000 };
    struct batch_view v;

    if (!is_of_forgotten_producer(p, batch, &v) || v.base_sequence < 0)
        return;
    forget_refusals(p);
    struct refused_batch *oldest = find_refused(p, &v);

    if (!oldest && p->commit.refused.n < REFUSED_MAX)
        oldest = vector_add(p->all->heap, &p->commit.refused);
    else if (!oldest || comes_after(&v, oldest))
        return;
    *oldest = (struct refused_batch){.producer_id = v.producer_id,
                                     .until_ms = partitions_now_ms(p->all) + REMEMBERED_MS,
                                     .sequence = v.base_sequence,
                                     .epoch = v.producer_epoch};
}

/* Returns true if the batch may follow a producer's first batch, which this broker has just refused. A
 * partition normally accepts any sequence from an unknown producer, because the partition may have forgotten
 * that producer. But if the second batch overtook the first, librdkafka would report both as delivered. */
static bool may_overtake_first_batch(struct partition *p, const struct log_append *a)
{
    struct batch_view v;

    if (a->origin != LOG_FROM_CLIENT)
        return false;
    if (is_of_forgotten_producer(p, a->bytes, &v) && v.base_sequence > 0) {
        const struct refused_batch *oldest = find_refused(p, &v);

        expect_gaps(p);
        return !oldest || comes_after(&v, oldest);
    }
    if (!are_gaps_expected(p) || batch_head(a->bytes, &v) != E_OK)
        return false;
    return v.producer_id >= 0 && v.base_sequence > 0 && !producers_get(log_producers(p->log), v.producer_id);
}

static void forget_inherited_producers(struct partitions *ps, struct partition *p)
{
    if (!p->commit.inherited)
        return;
    producers_drop(p->commit.inherited);
    heap_free(ps->heap, p->commit.inherited);
    p->commit.inherited = NULL;
}

void partition_reset_inherited_producers(struct partitions *ps, struct partition *p)
{
    forget_inherited_producers(ps, p);
    vector_drop(ps->heap, &p->commit.refused);
    p->commit.inherited_until_ms = partitions_now_ms(ps) + PRODUCER_RETRY_MS;
}

bool partition_expire_inherited_producers(struct partitions *ps, struct partition *p)
{
    if (partitions_now_ms(ps) >= p->commit.inherited_until_ms)
        forget_inherited_producers(ps, p);
    return p->commit.inherited != NULL;
}

/* A log remembers a producer's last five batches, because no more are in flight on one connection. But Java's
 * producer goes on writing to a new leader while it still waits for an old leader that is silent. Its retry
 * then comes 30 s and many batches later. Kafka refuses that retry until the producer reports the stored
 * batch as failed. So a new leader keeps a copy of the five batches that it has inherited. */
static void keep_inherited_producer(struct partitions *ps, struct partition *p, const struct log_append *a)
{
    struct batch_view v;

    if (partitions_now_ms(ps) >= p->commit.inherited_until_ms)
        return;
    if (batch_head(a->bytes, &v) != E_OK || v.producer_id < 0)
        return;

    const struct producers *all = log_producers(p->log);
    const struct producer *known = producers_get(all, v.producer_id);
    const bool is_inherited = known && known->n > 0 && producer_last_offset(known) < p->rep.epoch_start;

    if (!is_inherited)
        return;
    if (!p->commit.inherited) {
        p->commit.inherited = heap_alloc(ps->heap, sizeof(*p->commit.inherited));
        producers_init(p->commit.inherited, ps->heap, all->seed);
        isr_start_lag_timer(ps); /* that timer also frees the copy when the copy expires */
    }
    struct producer copy = *known;

    copy.txn_first = -1; /* only the log's own table tracks open transactions */
    if (!producers_get(p->commit.inherited, copy.id))
        producers_put(p->commit.inherited, &copy);
}

/* Returns an error that the producer retries if the leader must not append the batch now. */
static enum err check_append(struct partitions *ps, struct partition *p, const struct log_append *a)
{
    if (partition_may_hide_duplicate(p, a->bytes))
        return E_KAFKA_STORAGE_ERROR;
    /* Requests wait for file descriptors in scatter.c. But a transaction's first batch is appended later,
     * when the descriptors may be used up again. */
    if (a->origin == LOG_FROM_CLIENT && store_lacks_files(ps->store, p->open, 0))
        return E_NOT_ENOUGH_REPLICAS;
    if (may_overtake_first_batch(p, a))
        return E_OUT_OF_ORDER_SEQUENCE_NUMBER; /* partition_note_produce() makes this error retriable */
    return E_OK;
}

/* The topic's counts belong to the loop and not to the partition, so they don't fall when the partition's
 * leader or replicas move. */
static void count_append(struct partitions *ps, struct partition *p, const struct log_append *a)
{
    struct topic_counts append = {.produces = 1};

    if (!a->duplicate) {
        append.received_bytes = a->bytes.len;
        append.received_records = (uint64_t)(a->last_offset - a->base_offset + 1);
    }
    p->commit.received_bytes += append.received_bytes;
    net_counts_add_to_topic(net_counts(ps->owner->net->net), ps->owner->image, &p->id.topic_id, &append);
}

enum err partition_append(struct partitions *ps, struct partition *p, struct log_append *a)
{
    enum err err = partition_check_prepared(ps, p);

    ASSERT(p->rep.role == ROLE_LEADER && p->n_truncations == 0 && a->origin != LOG_FROM_LEADER);
    if (handover_refuses_appends(p))
        return E_NOT_LEADER_OR_FOLLOWER;
    if (!err)
        err = check_append(ps, p, a);
    if (!err && a->origin == LOG_FROM_CLIENT) {
        keep_inherited_producer(ps, p, a);
        a->earlier_producers = p->commit.inherited;
    }
    a->leader_epoch = p->rep.leader_epoch;
    if (!err)
        err = log_append(p->log, a);
    if (err == E_OUT_OF_ORDER_SEQUENCE_NUMBER && partition_may_hide_original(p, a->bytes))
        err = E_KAFKA_STORAGE_ERROR;
    if (err == E_FULL && log_directory(p->log)->full)
        isr_resign(ps, p);
    if (err)
        return err;
    if (!a->duplicate) {
        transaction_gate_appended(ps, p, a);
        move_count_traffic(p, a->bytes.len);
        open_log_count_append(p->open, a->bytes.len, false);
    }
    count_append(ps, p, a);
    watchers_wake_followers(p);
    if (a->flush_due)
        partition_flush(ps, p, NULL);
    partition_advance_hw(ps, p);
    store_appended(ps->store, p->open);
    return E_OK;
}

/* Returns true if a producer may be told that its sequence has a gap. The followers must first confirm that
 * this broker still leads, because a successor could have the missing batches. */
static bool is_gap_certain(struct partition *p)
{
    enum { CONFIRMATION_MS = 5000 };

    return !are_gaps_expected(p) && partition_confirm_end(p->all, p, log_end(p->log) + 1, CONFIRMATION_MS);
}

enum err partition_note_produce(struct partition *p, enum err err)
{
    const bool is_storage_error = err && err_wire(err) == err_wire(E_KAFKA_STORAGE_ERROR);

    if (err == E_NOT_ENOUGH_REPLICAS || err == E_NOT_LEADER_OR_FOLLOWER || is_storage_error)
        expect_gaps(p);
    if (err == E_OUT_OF_ORDER_SEQUENCE_NUMBER && !is_gap_certain(p))
        return E_NOT_ENOUGH_REPLICAS;
    return err;
}

int32_t partition_pause_ms(const struct partition *p, size_t appended)
{
    return write_back_pause_ms(p->open, appended);
}

bool partition_floods_disk(const struct partition *p)
{
    return write_back_is_flooded_by(p->open);
}

uint64_t partition_received_bytes(const struct partition *p)
{
    return p->commit.received_bytes;
}

enum err partition_delete_local_records(struct partition *p, int64_t offset)
{
    enum err err = store_delete_records(p->all->store, p->open, offset);

    if (!err)
        partition_note_deleted(p, offset);
    /* A witness that is down would miss the deletion, and could bring the records back as a leader. */
    isr_release_witnesses(p->all, p);
    return err;
}

enum err partition_delete_records(struct partition *p, int64_t offset)
{
    if (offset > p->rep.hw)
        return E_OFFSET_OUT_OF_RANGE;
    if (!log_settings(p->log)->tiered)
        return partition_delete_local_records(p, offset);
    hooks_tell(p->all, delete_tiered_records, p, offset);
    return E_OK;
}

void partition_flush(struct partitions *ps, struct partition *p, struct msg *call)
{
    store_flush(ps->store, p->open, call);
}

/* ---- the high watermark ---- */

bool partition_awaits_first_flush(const struct partition *p)
{
    return log_settings(p->log)->durable && p->rep.hw > log_synced(p->log);
}

/* Checks invariants 1 and 2 of partitions.h. */
static bool invariants_hold(const struct partition *p)
{
    if (p->rep.role == ROLE_LEADER && p->rep.hw < log_start(p->log))
        return false;
    return p->rep.hw <= log_end(p->log) && !partition_awaits_first_flush(p);
}

void partition_advance_hw(struct partitions *ps, struct partition *p)
{
    /* Records that wait for a flush don't count towards the high watermark. */
    const bool leads = p->rep.role == ROLE_LEADER;
    const bool held_back = leads ? log_flush_due(p->log) : log_settings(p->log)->durable;
    int64_t to = held_back ? log_synced(p->log) : log_end(p->log);
    /* A new setting may make records wait for a flush that have counted already. A leader doesn't take such
     * records back. */
    const bool has_counted_unsynced = leads && to < p->rep.end;

    if (has_counted_unsynced)
        to = p->rep.end;
    followed_epoch_check_leader(ps, p);
    if (replication_set_log_end(&p->rep, to, partitions_now_ms(ps)))
        partition_hw_rose(ps, p);
    isr_check_witnesses(ps, p);
    ASSERT(has_counted_unsynced || invariants_hold(p));
}

void partition_hw_rose(struct partitions *ps, struct partition *p)
{
    (void)partition_last_stable(p); /* makes the log forget the transactions whose markers are replicated */
    log_confirm_tail(p->log, p->rep.hw);
    watchers_wake_all(p);
    store_offsets_changed(ps->store);
    waits_hw_rose(p);
}
