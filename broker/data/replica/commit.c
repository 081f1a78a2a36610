/* Takes a leader's records from the append to the high watermark:
 *
 *     partition_append() ─► a flush, if one is due ─► partition_advance_hw() ─┬► partition_hw_rose()
 *                 a follower's next fetch ─► partition_on_follower_fetch() ───┘   (isr.c)
 *
 * The pool does the flush (storage/flush.h). replication.h decides how far the high watermark rises. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/storage/write_back.h"
#include "log/manifest.h"

/* ---- the append ---- */

/* How long producers retry a batch by default: librdkafka's delivery.timeout.ms. Java's is shorter. */
enum { PRODUCER_RETRY_MS = 300000 };

static bool may_repair_bring_batches(const struct partition *p)
{
    return log_damage(p->log)->n > 0 && log_producers_incomplete(p->log) &&
           partition_repair_state(p) != REPAIR_IMPOSSIBLE;
}

/* A log that was loaded with damage doesn't know its producers' batches there, and would miss a duplicate or
 * a gap. So a producer waits for the repair, or for a better leader, unless it has a batch after the damage.
 * A repair may take days if a broker is down. So a producer's first batch waits only as long as it may be a
 * retry. */
static bool may_lack_sequence(const struct partitions *ps, const struct partition *p,
                              const struct log_append *a)
{
    const struct ranges *damage = log_damage(p->log);
    const struct producer *known;
    struct batch_view v;

    if (!may_repair_bring_batches(p) || batch_head(a->bytes, &v) || v.producer_id < 0 || v.base_sequence < 0)
        return false;
    if (v.base_sequence == 0 && partition_damage_age_ms(ps, p) >= PRODUCER_RETRY_MS)
        return false;
    known = producers_get(log_producers(p->log), v.producer_id);
    return !known || producer_last_offset(known) < damage->v[damage->n - 1].first;
}

/* A log may know a producer's last batch, while an earlier one lies in its damage or in its missing past. A
 * retry of that batch waits too: after OUT_OF_ORDER_SEQUENCE_NUMBER, the producer would send the records
 * again in a new epoch. */
static bool may_lack_original(const struct partition *p, const struct log_append *a)
{
    const struct producer *known;
    struct batch_view v;

    if (!(may_repair_bring_batches(p) || local_tier_expects_past(p)) || batch_head(a->bytes, &v))
        return false;
    known = producers_get(log_producers(p->log), v.producer_id);
    return known && known->epoch == v.producer_epoch &&
           producer_sequence_sub(producer_last_sequence(known), v.base_sequence) < INT32_MAX / 2;
}

/* A broker that refuses a batch for now causes a gap before the producer's next batches, which are already on
 * their way. If one of those got OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would send all unacknowledged
 * batches again in a new epoch, even those that are stored. So for some seconds after a refusal, a gap gets a
 * retriable error too. */
static void expect_gaps(struct partition *p)
{
    enum { ON_THEIR_WAY_MS = 5000 };

    p->commit.gaps_retriable_until_ms = partitions_now_ms(p->all) + ON_THEIR_WAY_MS;
}

/* A new leader may have refused batches before it led. So may a topic's first leader, if another broker knew
 * of the topic sooner. */
static bool are_gaps_expected(struct partition *p)
{
    if (p->commit.produce_epoch != p->rep.leader_epoch ||
        (p->commit.gaps_retriable_until_ms == 0 && p->all->owner->image->brokers.count > 1))
        expect_gaps(p);
    p->commit.produce_epoch = p->rep.leader_epoch;
    return partitions_now_ms(p->all) < p->commit.gaps_retriable_until_ms;
}

/* A partition accepts any sequence from a producer that it doesn't know, because it may have forgotten that
 * producer. But if a second batch overtook a refused first one, librdkafka would report both as delivered. */
static bool may_overtake_first_batch(struct partition *p, const struct log_append *a)
{
    struct batch_view v;

    return a->origin == LOG_FROM_CLIENT && are_gaps_expected(p) && !batch_head(a->bytes, &v) &&
           v.producer_id >= 0 && v.base_sequence > 0 && !producers_get(log_producers(p->log), v.producer_id);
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
    const struct producers *all = log_producers(p->log);
    const struct producer *known;
    struct batch_view v;

    if (partitions_now_ms(ps) >= p->commit.inherited_until_ms)
        return;
    if (batch_head(a->bytes, &v) || v.producer_id < 0 || !(known = producers_get(all, v.producer_id)) ||
        known->n == 0 || producer_last_offset(known) >= p->rep.epoch_start)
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

enum err partition_append(struct partitions *ps, struct partition *p, struct log_append *a)
{
    enum err err = partition_check_prepared(ps, p);

    ASSERT(p->rep.role == ROLE_LEADER && p->n_truncations == 0 && a->origin != LOG_FROM_LEADER);
    if (handover_refuses_appends(p))
        return E_NOT_LEADER_OR_FOLLOWER;
    if (!err && (may_lack_sequence(ps, p, a) || local_tier_may_hide_duplicate(p, a->bytes)))
        err = E_KAFKA_STORAGE_ERROR;
    /* Requests wait for descriptors in scatter.c, but a transaction's first batch is appended later. Its
     * producer retries. */
    if (!err && a->origin == LOG_FROM_CLIENT && store_lacks_files(ps->store, p->open, 0))
        err = E_NOT_ENOUGH_REPLICAS;
    if (!err && may_overtake_first_batch(p, a))
        err = E_OUT_OF_ORDER_SEQUENCE_NUMBER;
    if (!err && a->origin == LOG_FROM_CLIENT) {
        keep_inherited_producer(ps, p, a);
        a->earlier_producers = p->commit.inherited;
    }
    a->leader_epoch = p->rep.leader_epoch;
    if (!err)
        err = log_append(p->log, a);
    if (err == E_OUT_OF_ORDER_SEQUENCE_NUMBER && may_lack_original(p, a))
        err = E_KAFKA_STORAGE_ERROR;
    if (err == E_FULL && log_directory(p->log)->full)
        isr_resign(ps, p);
    if (err)
        return err;
    if (!a->duplicate) {
        transaction_gate_appended(ps, p, a);
        move_count_traffic(p, a->bytes.len);
        p->commit.received.bytes += a->bytes.len;
        p->commit.received.records += (uint64_t)(a->last_offset - a->base_offset + 1);
    }
    watchers_wake_followers(p);
    if (a->flush_due)
        partition_flush(ps, p, NULL);
    partition_advance_hw(ps, p);
    store_appended(ps->store, p->open);
    return E_OK;
}

/* A leader may have been replaced without knowing it, and its successor may have the batches that it
 * misses. */
static bool is_gap_certain(struct partition *p)
{
    enum { CONFIRMATION_MS = 5000 };

    return !are_gaps_expected(p) && partition_confirm_end(p->all, p, log_end(p->log) + 1, CONFIRMATION_MS);
}

enum err partition_note_produce(struct partition *p, enum err err)
{
    if (err == E_NOT_ENOUGH_REPLICAS || err == E_NOT_LEADER_OR_FOLLOWER ||
        (err && err_wire(err) == err_wire(E_KAFKA_STORAGE_ERROR)))
        expect_gaps(p);
    return err == E_OUT_OF_ORDER_SEQUENCE_NUMBER && !is_gap_certain(p) ? E_NOT_ENOUGH_REPLICAS : err;
}

int32_t partition_pause_ms(const struct partition *p, size_t appended)
{
    return write_back_pause_ms(p->open, appended);
}

bool partition_floods_disk(const struct partition *p)
{
    return write_back_is_flooded_by(p->open);
}

struct received partition_received(const struct partition *p)
{
    return p->commit.received;
}

enum err partition_delete_local_records(struct partition *p, int64_t offset)
{
    enum err err = store_delete_records(p->all->store, p->open, offset);

    if (!err)
        partition_note_deleted(p, offset);
    isr_release_witnesses(p->all, p); /* one that is down would keep the records */
    return err;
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
    return p->rep.hw <= log_end(p->log) && (p->rep.role != ROLE_LEADER || log_start(p->log) <= p->rep.hw) &&
           !partition_awaits_first_flush(p);
}

/* A leader holds back the records that wait for a flush. If a setting has just made older records wait too,
 * the high watermark stays. */
void partition_advance_hw(struct partitions *ps, struct partition *p)
{
    bool leads = p->rep.role == ROLE_LEADER;
    bool held_back = leads ? log_flush_due(p->log) : log_settings(p->log)->durable;
    int64_t to = held_back ? log_synced(p->log) : log_end(p->log);
    bool not_synced = leads && to < p->rep.end;

    if (not_synced)
        to = p->rep.end;
    followed_epoch_check_leader(ps, p);
    if (replication_set_log_end(&p->rep, to, partitions_now_ms(ps)))
        partition_hw_rose(ps, p);
    isr_check_witnesses(ps, p);
    ASSERT(not_synced || invariants_hold(p));
}

void partition_hw_rose(struct partitions *ps, struct partition *p)
{
    (void)partition_last_stable(p); /* makes the log forget the transactions whose markers are replicated */
    log_confirm_tail(p->log, p->rep.hw);
    watchers_wake_all(p);
    store_offsets_changed(ps->store);
    waits_hw_rose(p);
}
