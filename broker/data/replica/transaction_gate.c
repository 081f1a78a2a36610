#include "broker/data/replica/transaction_gate.h"
#include "broker/data/replica/partitions_internal.h"

/* Clients retry a failed batch within seconds. After this time the producer has given it up, and its later
 * batches are accepted. */
#define REMEMBERED_NS (10 * NS_PER_S)

enum { FEW_ENTRIES = 8 }; /* of a partition */

/* A producer that begins to write to the partition in a transaction. */
struct gate_entry {
    struct list link;    /* in the partition's list */
    struct list settled; /* in the loop's list, unless a request is pending */
    struct partitions *ps;
    uint64_t transactional_id_hash;
    int64_t producer_id;
    int16_t producer_epoch;
    bool add;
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

static void entry_end(struct gate_entry *v, enum err err)
{
    struct list waits;

    ASSERT(v->ps->gate.count > 0 && (v->check_id || list_empty(&v->waits)));
    list_init(&waits);
    list_take(&waits, &v->waits);
    list_remove(&v->link);
    list_remove(&v->settled);
    v->ps->gate.count--;
    heap_free(v->ps->heap, v);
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
    struct gate_entry *v;

    while ((v = list_first(&ps->gate.settled, struct gate_entry, settled)) &&
           loop_now(ps->owner->loop) - v->settled_ns > REMEMBERED_NS)
        entry_end(v, E_OK);
}

static struct gate_entry *find_or_add_entry(struct partitions *ps, struct partition *p,
                                            const struct transaction_gate_wait *w)
{
    const uint64_t hash = map_hash(ps->gate.seed, w->transactional_id);
    struct gate_entry *v, *oldest = NULL;
    int n_settled = 0;

    list_each (it, &p->gate.producers) {
        v = container_of(it, struct gate_entry, link);
        if (v->transactional_id_hash == hash && v->producer_id == w->producer_id &&
            v->producer_epoch == w->producer_epoch)
            return v;
        if (!v->check_id && n_settled++ == 0)
            oldest = v;
    }
    if (ps->gate.count >= GATE_ENTRIES_MAX && n_settled >= FEW_ENTRIES)
        entry_end(oldest, E_OK);
    ps->gate.count++;
    v = heap_alloc(ps->heap, sizeof(*v));
    v->ps = ps;
    v->transactional_id_hash = hash;
    v->producer_id = w->producer_id;
    v->producer_epoch = w->producer_epoch;
    v->first_sequence = w->sequence;
    list_init(&v->waits);
    list_init(&v->settled);
    list_add(&p->gate.producers, &v->link);
    return v;
}

/* Checks the order of the producer's batches, after the coordinator has confirmed the partition. */
static enum err check_batch_order(const struct partition *p, const struct transaction_gate_wait *w,
                                  int32_t first_sequence)
{
    if (has_open_transaction(p, w))
        return E_OK;
    if (w->sequence > first_sequence)
        return E_NOT_ENOUGH_REPLICAS;
    /* With transaction version 2, a producer's first batch must have sequence 0. */
    return w->add && w->sequence > 0 && !producers_get(log_producers(p->log), w->producer_id)
               ? E_OUT_OF_ORDER_SEQUENCE_NUMBER
               : E_OK;
}

/* A commit of offsets is checked even in an open transaction. All users share the partitions of
 * __consumer_offsets, and the log doesn't say to which user a producer id belongs. */
bool transaction_gate_enter(struct partitions *ps, struct partition *p, struct transaction_gate_wait *w)
{
    struct gate_entry *v;

    if (w->sequence >= 0 && has_open_transaction(p, w)) {
        w->done(w, E_OK);
        return false;
    }
    forget_expired(ps);
    v = find_or_add_entry(ps, p, w);
    if (w->sequence < v->first_sequence)
        v->first_sequence = w->sequence;
    if (v->check_id) {
        list_add(&v->waits, &w->link);
    } else if (w->sequence > v->first_sequence) {
        w->done(w, E_NOT_ENOUGH_REPLICAS);
    } else {
        list_remove(&v->settled);
        v->add = w->add;
        v->check_id = w->check_id = ++ps->gate.last_check_id;
        list_add(&v->waits, &w->link);
        return true;
    }
    return false;
}

/* Ends the pending request. All that is remembered of it is the sequence that must come first. */
static void entry_settle(struct gate_entry *v, const struct partition *p, enum err err)
{
    const int32_t first_sequence = v->first_sequence;
    struct list waits;

    ASSERT(v->check_id && list_empty(&v->settled));
    list_init(&waits);
    list_take(&waits, &v->waits);
    v->check_id = 0;
    v->settled_ns = loop_now(v->ps->owner->loop);
    list_add(&v->ps->gate.settled, &v->settled);
    if (first_sequence < 0)
        entry_end(v, E_OK);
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
        struct gate_entry *v = container_of(it, struct gate_entry, link);

        if (v->check_id == check_id) {
            entry_settle(v, p, err);
            return;
        }
    }
}

/* A marker that has raised the epoch has that of the producer's next transaction, whose batches keep waiting
 * until their partition is added. Any other marker may have ended their own transaction, because a client can
 * mix the versions. Then they must come again. */
static void apply_marker(struct gate_entry *v, const struct partition *p, int16_t epoch,
                         int8_t transaction_version)
{
    const bool has_raised_epoch = transaction_version >= 2 && epoch < INT16_MAX;

    if (epoch > v->producer_epoch || !v->add)
        entry_end(v, E_INVALID_TXN_STATE);
    else if (v->check_id && !has_raised_epoch)
        entry_settle(v, p, E_NOT_ENOUGH_REPLICAS);
}

void transaction_gate_appended(struct partitions *ps, struct partition *p, const struct log_append *a)
{
    struct batch_view b;

    if (list_empty(&p->gate.producers) || batch_head(a->bytes, &b) != E_OK)
        return;
    forget_expired(ps);
    list_each_safe (it, &p->gate.producers) {
        struct gate_entry *v = container_of(it, struct gate_entry, link);

        if (v->producer_id != b.producer_id || v->producer_epoch > b.producer_epoch)
            continue;
        if (b.attributes & BATCH_CONTROL)
            apply_marker(v, p, b.producer_epoch, a->transaction_version);
        else if (!v->check_id)
            entry_end(v, E_OK);
    }
}
