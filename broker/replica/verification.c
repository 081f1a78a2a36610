#include "broker/replica/verification.h"
#include "broker/replica/partitions_internal.h"

/* Clients retry a failed batch within seconds. After this time the producer has given it up, and its later
 * batches are accepted. */
#define REMEMBERED_NS (10 * NS_PER_S)

/* A producer that begins to write to the partition in a transaction. */
struct verification {
    struct list link;    /* in the partition's list */
    struct list settled; /* in the loop's list, unless it is ASKED */
    struct partitions *ps;
    int64_t producer_id;
    int16_t producer_epoch;
    enum { ASKED, CONFIRMED, FAILED } state;
    bool add;
    int32_t first_sequence; /* the lowest sequence seen; that batch must be appended first */
    int64_t settled_ns;
    uint64_t verify_id; /* identifies the request to the coordinator */
    struct list waits;  /* struct verification_wait.link, in order; only while it is ASKED */
};

void verifications_init(struct partitions *ps)
{
    list_init(&ps->verification.settled);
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

/* Finds the producer's verification, and removes those that were settled too long ago. */
static struct verification *find_verification(const struct partitions *ps, struct partition *p,
                                              int64_t producer_id)
{
    struct verification *found = NULL;

    list_each_safe (it, &p->verification.producers) {
        struct verification *v = container_of(it, struct verification, link);

        if (v->state != ASKED && loop_now(ps->owner->loop) - v->settled_ns > REMEMBERED_NS)
            verification_end(v, E_OK);
        else if (v->producer_id == producer_id)
            found = v;
    }
    return found;
}

static struct verification *verification_new(struct partitions *ps, struct partition *p,
                                             const struct verification_wait *w)
{
    struct verification *v = heap_alloc(ps->heap, sizeof(*v));

    while (ps->verification.count >= VERIFICATIONS_MAX && !list_empty(&ps->verification.settled))
        verification_end(list_first(&ps->verification.settled, struct verification, settled), E_OK);
    ps->verification.count++;
    v->ps = ps;
    v->producer_id = w->producer_id;
    v->producer_epoch = w->producer_epoch;
    v->first_sequence = w->sequence;
    v->state = FAILED;
    list_init(&v->waits);
    list_init(&v->settled);
    list_add(&p->verification.producers, &v->link);
    return v;
}

/* Checks the order of the producer's batches, after the coordinator has confirmed the partition. */
static enum err check_batch_order(struct partitions *ps, struct partition *p,
                                  const struct verification_wait *w)
{
    const struct verification *v;

    if (has_open_transaction(p, w))
        return E_OK;
    v = find_verification(ps, p, w->producer_id);
    if (!v || w->sequence > v->first_sequence)
        return E_NOT_ENOUGH_REPLICAS;
    /* With transaction version 2, a producer's first batch must have sequence 0. */
    return w->add && w->sequence > 0 && !producers_get(log_producers(p->log), w->producer_id)
               ? E_OUT_OF_ORDER_SEQUENCE_NUMBER
               : E_OK;
}

/* Returns true if the caller must ask the transaction coordinator. w->done() runs in any case, now or later. */
bool partition_verify(struct partitions *ps, struct partition *p, struct verification_wait *w)
{
    struct verification *v;

    if (has_open_transaction(p, w)) {
        w->done(w, E_OK);
        return false;
    }
    v = find_verification(ps, p, w->producer_id);
    if (v && v->producer_epoch < w->producer_epoch) {
        verification_end(v, E_INVALID_PRODUCER_EPOCH);
        v = NULL;
    }
    if (!v)
        v = verification_new(ps, p, w);
    if (v->producer_epoch > w->producer_epoch) {
        w->done(w, E_INVALID_PRODUCER_EPOCH);
        return false;
    }
    if (w->sequence < v->first_sequence)
        v->first_sequence = w->sequence;
    if (v->state == ASKED) {
        list_add(&v->waits, &w->link);
    } else if (v->state == CONFIRMED || w->sequence > v->first_sequence) {
        w->done(w, check_batch_order(ps, p, w));
    } else {
        v->state = ASKED;
        list_remove(&v->settled);
        v->add = w->add;
        v->verify_id = w->verify_id = ++ps->verification.last_verify_id;
        list_add(&v->waits, &w->link);
        return true;
    }
    return false;
}

void partition_verified(struct partitions *ps, const struct partition_id *id, uint64_t verify_id,
                        enum err err)
{
    struct partition *p = partition_find_loaded(ps, id);
    struct list waits;

    list_init(&waits);
    list_each (it, p ? &p->verification.producers : &waits) {
        struct verification *v = container_of(it, struct verification, link);

        if (v->verify_id != verify_id)
            continue;
        v->state = err ? FAILED : CONFIRMED;
        v->settled_ns = loop_now(ps->owner->loop);
        list_remove(&v->settled);
        list_add(&ps->verification.settled, &v->settled);
        list_take(&waits, &v->waits);
        break;
    }
    while (!list_empty(&waits)) {
        struct verification_wait *w = list_first(&waits, struct verification_wait, link);

        list_remove(&w->link);
        w->done(w, err ? err : check_batch_order(ps, p, w));
    }
}

/* In transaction.version 2 a marker has the epoch of the producer's next transaction. So batches with the
 * marker's epoch belong to the next transaction, and keep waiting until their partition is added. */
void verifications_appended(struct partitions *ps, struct partition *p, struct slice batch)
{
    struct batch_view b;
    struct verification *v;

    if (list_empty(&p->verification.producers) || batch_head(batch, &b) != E_OK ||
        !(v = find_verification(ps, p, b.producer_id)))
        return;
    if (!(b.attributes & BATCH_CONTROL)) {
        if (v->state != ASKED)
            verification_end(v, E_OK);
    } else if (b.producer_epoch > v->producer_epoch || (b.producer_epoch == v->producer_epoch && !v->add)) {
        verification_end(v, E_INVALID_TXN_STATE);
    }
}
