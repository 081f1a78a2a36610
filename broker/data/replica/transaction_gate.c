#include "broker/data/replica/transaction_gate.h"
#include "broker/data/replica/partitions_internal.h"

/* How long an entry outlives its check. Clients retry a failed batch within seconds. After this time the
 * producer has given that batch up, so its later batches are accepted. */
#define REMEMBERED_NS (10 * NS_PER_S)

enum { FEW_ENTRIES = 8 }; /* a partition may keep this many settled entries even if the loop has too many */

/* A producer that begins to write to the partition in a transaction. The entry is "settled" while no check of
 * it is pending. */
struct gate_entry {
    struct list link;    /* in the partition's list */
    struct list settled; /* in the loop's list, unless a request is pending */
    struct partitions *ps;
    uint64_t transactional_id_hash;
    int64_t producer_id;
    int16_t producer_epoch;
    bool add;               /* as in struct transaction_gate_wait */
    int32_t first_sequence; /* the lowest sequence seen; that batch must be appended first */
    int64_t settled_ns;
    uint64_t check_id; /* identifies the pending request to the coordinator; 0: none */
    struct list waits; /* struct transaction_gate_wait.link, in order; only while a request is pending */
};

void transaction_gate_init(struct partitions *ps, uint64_t seed)
{
    list_init(&ps->gate.settled);
    ps->gate.seed = seed;
}

void transaction_gate_init_partition(struct partition *p)
{
    list_init(&p->gate.producers);
}

int transaction_gate_count(const struct partitions *ps)
{
    return ps->gate.count;
}

/* Frees the entry, and then ends the waits of its batches with `err`. */
static void entry_end(struct gate_entry *entry, enum err err)
{
    struct list waits;

    ASSERT(entry->ps->gate.count > 0);
    ASSERT(entry->check_id || list_empty(&entry->waits));
    list_init(&waits);
    list_take(&waits, &entry->waits);
    list_remove(&entry->link);
    list_remove(&entry->settled);
    entry->ps->gate.count--;
    heap_free(entry->ps->heap, entry);
    while (!list_empty(&waits)) {
        struct transaction_gate_wait *w = list_first(&waits, struct transaction_gate_wait, link);

        list_remove(&w->link);
        w->done(w, err); /* may free w */
    }
}

void transaction_gate_end(struct partition *p, enum err err)
{
    while (!list_empty(&p->gate.producers))
        entry_end(list_first(&p->gate.producers, struct gate_entry, link), err);
}

static bool has_open_transaction(const struct partition *p, const struct transaction_gate_wait *w)
{
    const struct producer *r = producers_get(log_producers(p->log), w->producer_id);

    return r && r->txn_first >= 0 && r->epoch == w->producer_epoch;
}

static void forget_expired(struct partitions *ps)
{
    struct gate_entry *entry;

    while ((entry = list_first(&ps->gate.settled, struct gate_entry, settled)) &&
           loop_now(ps->owner->loop) - entry->settled_ns > REMEMBERED_NS)
        entry_end(entry, E_OK);
}

/* Returns the entry of the batch's producer (invariant 3). If the loop has too many entries, a new entry
 * replaces the partition's oldest settled entry. */
static struct gate_entry *find_or_add_entry(struct partitions *ps, struct partition *p,
                                            const struct transaction_gate_wait *w)
{
    const uint64_t hash = map_hash(ps->gate.seed, w->transactional_id);
    struct gate_entry *oldest = NULL;
    int n_settled = 0;

    list_each (it, &p->gate.producers) {
        struct gate_entry *known = container_of(it, struct gate_entry, link);

        if (known->transactional_id_hash == hash && known->producer_id == w->producer_id &&
            known->producer_epoch == w->producer_epoch)
            return known;
        if (!known->check_id && n_settled++ == 0)
            oldest = known;
    }
    if (ps->gate.count >= GATE_ENTRIES_MAX && n_settled >= FEW_ENTRIES)
        entry_end(oldest, E_OK);
    ps->gate.count++;

    struct gate_entry *entry = heap_alloc(ps->heap, sizeof(*entry));

    entry->ps = ps;
    entry->transactional_id_hash = hash;
    entry->producer_id = w->producer_id;
    entry->producer_epoch = w->producer_epoch;
    entry->first_sequence = w->sequence;
    list_init(&entry->waits);
    list_init(&entry->settled);
    list_add(&p->gate.producers, &entry->link);
    return entry;
}

/* Returns E_OK if the batch may be appended, now that the coordinator has confirmed the partition. A batch
 * must not overtake the producer's batch with `first_sequence` (invariant 2). */
static enum err check_batch_order(const struct partition *p, const struct transaction_gate_wait *w,
                                  int32_t first_sequence)
{
    if (has_open_transaction(p, w))
        return E_OK;
    if (w->sequence > first_sequence)
        return E_NOT_ENOUGH_REPLICAS;
    /* With transaction version 2, a producer's first batch must have sequence 0. */
    if (w->add && w->sequence > 0 && !producers_get(log_producers(p->log), w->producer_id))
        return E_OUT_OF_ORDER_SEQUENCE_NUMBER;
    return E_OK;
}

bool transaction_gate_enter(struct partitions *ps, struct partition *p, struct transaction_gate_wait *w)
{
    /* A commit of offsets, which has no sequence, is checked even in an open transaction. All users share the
     * partitions of __consumer_offsets, and the log doesn't say to which user a producer id belongs. */
    if (w->sequence >= 0 && has_open_transaction(p, w)) {
        w->done(w, E_OK);
        return false;
    }
    forget_expired(ps);

    struct gate_entry *entry = find_or_add_entry(ps, p, w);

    entry->first_sequence = min(entry->first_sequence, w->sequence);
    if (entry->check_id) { /* the batch shares the pending check */
        list_add(&entry->waits, &w->link);
        return false;
    }
    if (w->sequence > entry->first_sequence) { /* an earlier batch has failed, and must come again first */
        w->done(w, E_NOT_ENOUGH_REPLICAS);
        return false;
    }
    list_remove(&entry->settled);
    entry->add = w->add;
    entry->check_id = w->check_id = ++ps->gate.last_check_id;
    list_add(&entry->waits, &w->link);
    return true;
}

/* Ends the entry's pending check, and passes the result `err` to the batches that wait. The entry stays only
 * to remember which sequence must come first, so a commit of offsets needs no entry any more. */
static void entry_settle(struct gate_entry *entry, const struct partition *p, enum err err)
{
    const int32_t first_sequence = entry->first_sequence;
    struct list waits;

    ASSERT(entry->check_id && list_empty(&entry->settled));
    list_init(&waits);
    list_take(&waits, &entry->waits);
    entry->check_id = 0;
    entry->settled_ns = loop_now(entry->ps->owner->loop);
    list_add(&entry->ps->gate.settled, &entry->settled);
    if (first_sequence < 0)
        entry_end(entry, E_OK);
    while (!list_empty(&waits)) {
        struct transaction_gate_wait *w = list_first(&waits, struct transaction_gate_wait, link);

        list_remove(&w->link);
        w->done(w, err ? err : check_batch_order(p, w, first_sequence)); /* may free v */
    }
}

void transaction_gate_on_checked(struct partitions *ps, const struct partition_id *id, uint64_t check_id,
                                 enum err err)
{
    struct partition *p = partition_find_loaded(ps, id);

    if (!p)
        return;
    list_each (it, &p->gate.producers) {
        struct gate_entry *entry = container_of(it, struct gate_entry, link);

        if (entry->check_id == check_id) {
            entry_settle(entry, p, err);
            return;
        }
    }
}

/* Applies a transaction marker with the producer epoch `epoch` to an entry of the same producer (invariant
 * 1). If the marker has raised the epoch, an entry with that epoch belongs to the producer's next
 * transaction, and its batches keep waiting until their partition is added. Any other marker may have ended
 * the transaction of the waiting batches, because a client can mix the transaction versions. These batches
 * must then come again. */
static void apply_marker(struct gate_entry *entry, const struct partition *p, int16_t epoch,
                         int8_t transaction_version)
{
    const bool has_raised_epoch = transaction_version >= 2 && epoch < INT16_MAX;

    if (epoch > entry->producer_epoch || !entry->add)
        entry_end(entry, E_INVALID_TXN_STATE);
    else if (entry->check_id && !has_raised_epoch)
        entry_settle(entry, p, E_NOT_ENOUGH_REPLICAS);
}

/* Updates the entries of the producer whose batch or marker was just appended. After a batch, the log itself
 * knows the transaction, so a settled entry is no longer needed. */
void transaction_gate_appended(struct partitions *ps, struct partition *p, const struct log_append *a)
{
    struct batch_view b;

    if (list_empty(&p->gate.producers) || batch_head(a->bytes, &b) != E_OK)
        return;
    forget_expired(ps);
    list_each_safe (it, &p->gate.producers) {
        struct gate_entry *entry = container_of(it, struct gate_entry, link);

        if (entry->producer_id != b.producer_id || entry->producer_epoch > b.producer_epoch)
            continue;
        if (b.attributes & BATCH_CONTROL)
            apply_marker(entry, p, b.producer_epoch, a->transaction_version);
        else if (!entry->check_id)
            entry_end(entry, E_OK);
    }
}
