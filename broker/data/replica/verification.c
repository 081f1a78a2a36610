#include "broker/data/replica/verification.h"
#include "broker/data/replica/partitions_internal.h"

/* Clients retry a failed batch within seconds. After this time the producer has given it up, and its later
 * batches are accepted. */
#define REMEMBERED_NS (10 * NS_PER_S)

enum { FEW_VERIFICATIONS = 8 }; /* of a partition */

/* A producer that begins to write to the partition in a transaction. */
struct verification {
    struct list link;    /* in the partition's list */
    struct list settled; /* in the loop's list, unless a request is pending */
    struct partitions *ps;
    uint64_t transactional_id_hash;
    int64_t producer_id;
    int16_t producer_epoch;
    bool add;
    int32_t first_sequence; /* the lowest sequence seen; that batch must be appended first */
    int64_t settled_ns;
    uint64_t verify_id; /* identifies the pending request to the coordinator; 0: none */
    struct list waits;  /* struct verification_wait.link, in order; only while a request is pending */
};

void verifications_init(struct partitions *ps, uint64_t seed)
{
    list_init(&ps->verification.settled);
    ps->verification.seed = seed;
}

void verifications_init_partition(struct partition *p)
{
    list_init(&p->verification.producers);
}

int verifications_count(const struct partitions *ps)
{
    return ps->verification.count;
}

static void verification_end(struct verification *v, enum err err)
{
    struct list waits;

    ASSERT(v->ps->verification.count > 0 && (v->verify_id || list_empty(&v->waits)));
    list_init(&waits);
    list_take(&waits, &v->waits);
    list_remove(&v->link);
    list_remove(&v->settled);
    v->ps->verification.count--;
    heap_free(v->ps->heap, v);
    while (!list_empty(&waits)) {
        struct verification_wait *w = list_first(&waits, struct verification_wait, link);

        list_remove(&w->link);
        w->done(w, err); /* may free w */
    }
}

void verifications_end(struct partition *p, enum err err)
{
    while (!list_empty(&p->verification.producers))
        verification_end(list_first(&p->verification.producers, struct verification, link), err);
}

static bool has_open_transaction(const struct partition *p, const struct verification_wait *w)
{
    const struct producer *r = producers_get(log_producers(p->log), w->producer_id);

    return r && r->txn_first >= 0 && r->epoch == w->producer_epoch;
}

static void forget_expired(struct partitions *ps)
{
    struct verification *v;

    while ((v = list_first(&ps->verification.settled, struct verification, settled)) &&
           loop_now(ps->owner->loop) - v->settled_ns > REMEMBERED_NS)
        verification_end(v, E_OK);
}

static struct verification *find_or_add_verification(struct partitions *ps, struct partition *p,
                                                     const struct verification_wait *w)
{
    const uint64_t hash = map_hash(ps->verification.seed, w->transactional_id);
    struct verification *v, *oldest = NULL;
    int n_settled = 0;

    list_each (it, &p->verification.producers) {
        v = container_of(it, struct verification, link);
        if (v->transactional_id_hash == hash && v->producer_id == w->producer_id &&
            v->producer_epoch == w->producer_epoch)
            return v;
        if (!v->verify_id && n_settled++ == 0)
            oldest = v;
    }
    if (ps->verification.count >= VERIFICATIONS_MAX && n_settled >= FEW_VERIFICATIONS)
        verification_end(oldest, E_OK);
    ps->verification.count++;
    v = heap_alloc(ps->heap, sizeof(*v));
    v->ps = ps;
    v->transactional_id_hash = hash;
    v->producer_id = w->producer_id;
    v->producer_epoch = w->producer_epoch;
    v->first_sequence = w->sequence;
    list_init(&v->waits);
    list_init(&v->settled);
    list_add(&p->verification.producers, &v->link);
    return v;
}

/* Checks the order of the producer's batches, after the coordinator has confirmed the partition. */
static enum err check_batch_order(const struct partition *p, const struct verification_wait *w,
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

/* Offsets are verified even in an open transaction: all users share their partitions, and the log doesn't say whose a producer id is. */
bool partition_verify(struct partitions *ps, struct partition *p, struct verification_wait *w)
{
    struct verification *v;

    if (w->sequence >= 0 && has_open_transaction(p, w)) {
        w->done(w, E_OK);
        return false;
    }
    forget_expired(ps);
    v = find_or_add_verification(ps, p, w);
    if (w->sequence < v->first_sequence)
        v->first_sequence = w->sequence;
    if (v->verify_id) {
        list_add(&v->waits, &w->link);
    } else if (w->sequence > v->first_sequence) {
        w->done(w, E_NOT_ENOUGH_REPLICAS);
    } else {
        list_remove(&v->settled);
        v->add = w->add;
        v->verify_id = w->verify_id = ++ps->verification.last_verify_id;
        list_add(&v->waits, &w->link);
        return true;
    }
    return false;
}

/* Ends the pending request. All that is remembered of it is the sequence that must come first. */
static void verification_settle(struct verification *v, const struct partition *p, enum err err)
{
    const int32_t first_sequence = v->first_sequence;
    struct list waits;

    ASSERT(v->verify_id && list_empty(&v->settled));
    list_init(&waits);
    list_take(&waits, &v->waits);
    v->verify_id = 0;
    v->settled_ns = loop_now(v->ps->owner->loop);
    list_add(&v->ps->verification.settled, &v->settled);
    if (first_sequence < 0)
        verification_end(v, E_OK);
    while (!list_empty(&waits)) {
        struct verification_wait *w = list_first(&waits, struct verification_wait, link);

        list_remove(&w->link);
        w->done(w, err ? err : check_batch_order(p, w, first_sequence)); /* may free v */
    }
}

void partition_verified(struct partitions *ps, const struct partition_id *id, uint64_t verify_id,
                        enum err err)
{
    struct partition *p = partition_find_loaded(ps, id);

    if (!p)
        return;
    list_each (it, &p->verification.producers) {
        struct verification *v = container_of(it, struct verification, link);

        if (v->verify_id == verify_id) {
            verification_settle(v, p, err);
            return;
        }
    }
}

/* A marker that has raised the epoch has that of the producer's next transaction, whose batches keep waiting until their partition is
 * added. Any other marker may have ended their own transaction, because a client can mix the versions. Then they must come again. */
static void apply_marker(struct verification *v, const struct partition *p, int16_t epoch,
                         int8_t transaction_version)
{
    const bool has_raised_epoch = transaction_version >= 2 && epoch < INT16_MAX;

    if (epoch > v->producer_epoch || !v->add)
        verification_end(v, E_INVALID_TXN_STATE);
    else if (v->verify_id && !has_raised_epoch)
        verification_settle(v, p, E_NOT_ENOUGH_REPLICAS);
}

void verifications_appended(struct partitions *ps, struct partition *p, const struct log_append *a)
{
    struct batch_view b;

    if (list_empty(&p->verification.producers) || batch_head(a->bytes, &b) != E_OK)
        return;
    forget_expired(ps);
    list_each_safe (it, &p->verification.producers) {
        struct verification *v = container_of(it, struct verification, link);

        if (v->producer_id != b.producer_id || v->producer_epoch > b.producer_epoch)
            continue;
        if (b.attributes & BATCH_CONTROL)
            apply_marker(v, p, b.producer_epoch, a->transaction_version);
        else if (!v->verify_id)
            verification_end(v, E_OK);
    }
}
