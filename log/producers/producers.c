#include "log/producers/producers.h"
#include "base/check.h"
#include "base/containers/map.h"
#include <stdlib.h>

int32_t producer_sequence_add(int32_t sequence, int32_t n)
{
    if (sequence < 0)
        return -1;
    return (int32_t)(((int64_t)sequence + n) & INT32_MAX);
}

int32_t producer_sequence_sub(int32_t sequence, int32_t n)
{
    if (sequence < 0)
        return -1;
    return (int32_t)(((int64_t)sequence - n) & INT32_MAX);
}

void producers_init(struct producers *p, struct heap *h, uint64_t seed)
{
    *p = (struct producers){.heap = h, .seed = seed};
}

/* Adds `more`, which may be negative, to the open transactions of this log and of the log's owner. */
static void adjust_open_transaction_count(struct producers *p, int64_t more)
{
    p->open_n = (uint32_t)(p->open_n + more);
    usage_add(p->open_sum, more);
}

void producers_clear(struct producers *p, int64_t end)
{
    adjust_open_transaction_count(p, -(int64_t)p->open_n);
    heap_free(p->heap, p->rows);
    heap_free(p->heap, p->index);
    heap_free(p->heap, p->unstable);
    *p = (struct producers){.heap = p->heap, .seed = p->seed, .open_sum = p->open_sum, .end = end};
}

void producers_drop(struct producers *p)
{
    producers_clear(p, 0);
}

/* Returns the index slot of `id`, or the free slot where it belongs. The index is never full. */
static uint32_t find_index_slot(const struct producers *p, int64_t id)
{
    uint32_t at = (uint32_t)map_hash(p->seed, slice_of(&id, sizeof(id))) & p->index_mask;

    while (p->index[at] && p->rows[p->index[at] - 1].id != id)
        at = (at + 1) & p->index_mask;
    return at;
}

static void index_rebuild(struct producers *p)
{
    memset(p->index, 0, ((size_t)p->index_mask + 1) * sizeof(*p->index));
    for (uint32_t i = 0; i < p->n; i++)
        p->index[find_index_slot(p, p->rows[i].id)] = i + 1;
}

/* Makes room for more producers. Most partitions have one producer or none, so the table begins small. A
 * large table grows by half. */
static void grow_table(struct producers *p)
{
    uint32_t slots = 2;

    p->capacity = p->capacity < 2 ? p->capacity + 1 : p->capacity + (p->capacity + 1) / 2;
    p->rows = heap_resize(p->heap, p->rows, p->capacity * sizeof(*p->rows));
    /* The index has a power of two of slots, and is at most three quarters full. */
    while (slots < p->capacity + p->capacity / 3 + 1)
        slots *= 2;
    if (slots != p->index_mask + 1 || !p->index) {
        heap_free(p->heap, p->index);
        p->index = heap_array(p->heap, *p->index, slots);
        p->index_mask = slots - 1;
        index_rebuild(p);
    }
}

static struct producer *find_producer(const struct producers *p, int64_t id)
{
    if (p->n == 0)
        return NULL;
    ASSERT(p->rows);
    uint32_t row = p->index[find_index_slot(p, id)];
    return row ? &p->rows[row - 1] : NULL;
}

static int compare_offsets(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a;
    const int64_t y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* Shrinks the table to its first `left` rows, and rebuilds the index. */
static void shrink_table(struct producers *p, uint32_t left)
{
    p->n = p->capacity = left;
    heap_free(p->heap, p->index);
    p->index = NULL;
    grow_table(p);
}

/* Estimates the median of the producers' last offsets from a random sample, so that the table needn't be
 * sorted. */
static int64_t estimate_median_offset(const struct producers *p)
{
    enum { SAMPLE = 63 };
    int64_t sample[SAMPLE];

    for (uint32_t i = 0; i < SAMPLE; i++) {
        const uint64_t random = map_hash(p->seed + (uint64_t)p->end, slice_of(&i, sizeof(i)));

        sample[i] = producer_last_offset(&p->rows[random % p->n]);
    }
    qsort(sample, SAMPLE, sizeof(*sample), compare_offsets);
    return sample[SAMPLE / 2];
}

void producers_evict_older_half(struct producers *p)
{
    if (p->n == 0)
        return;

    /* A producer's age is measured by its last offset, because clients choose the timestamps. */
    const int64_t median = estimate_median_offset(p);
    uint32_t left = 0;
    for (uint32_t i = 0; i < p->n; i++)
        if (p->rows[i].txn_first >= 0 || producer_last_offset(&p->rows[i]) > median)
            p->rows[left++] = p->rows[i];
    shrink_table(p, left);
}

/* Returns the producer with this id, and adds it if it is unknown. That may evict other producers. */
static struct producer *find_or_add(struct producers *p, int64_t id)
{
    struct producer *r = find_producer(p, id);

    ASSERT(id >= 0);
    if (r)
        return r;
    if (p->n == p->capacity && p->n >= PRODUCERS_MAX)
        producers_evict_older_half(p);
    if (p->n == p->capacity)
        grow_table(p);
    r = &p->rows[p->n];
    *r = (struct producer){
        .id = id, .epoch = -1, .coordinator_epoch = -1, .last_timestamp = -1, .txn_first = -1};
    p->index[find_index_slot(p, id)] = p->n + 1;
    p->n++;
    return r;
}

const struct producer *producers_get(const struct producers *p, int64_t id)
{
    return find_producer(p, id);
}

/* Returns the remembered batch of the producer `r` that has the same epoch and sequence numbers as `b`, or
 * NULL. */
static const struct producer_past *find_duplicate_batch(const struct producer *r,
                                                        const struct producer_batch *b)
{
    const int32_t delta = (int32_t)(b->last_offset - b->base_offset);
    const int32_t last_sequence = producer_sequence_add(b->base_sequence, delta);

    if (r->epoch != b->epoch)
        return NULL;
    for (int i = 0; i < r->n; i++) {
        const struct producer_past *past = &r->past[i];
        const bool is_same_batch = past->last_sequence == last_sequence && past->offset_delta == delta;

        if (is_same_batch && past->last_offset >= b->sequences_from)
            return past;
    }
    return NULL;
}

bool producer_ends_with(const struct producer *r, const struct producer_batch *b)
{
    if (b->control || r->id != b->producer_id)
        return false;
    return producer_last_offset(r) == b->last_offset && find_duplicate_batch(r, b);
}

/* Checks that a client's batch has the next sequence number of its known producer `r`. */
static enum err check_sequence(const struct producer *r, const struct producer_batch *b)
{
    if (r->epoch == -1) /* as in Kafka, a producer without an epoch may begin anywhere */
        return E_OK;

    const int32_t last = producer_last_sequence(r);
    const bool begins_anew = r->epoch != b->epoch || last == -1;
    const int32_t next = begins_anew ? 0 : producer_sequence_add(last, 1);
    return b->base_sequence == next ? E_OK : E_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

/* True for a delayed marker of transaction version 2 that would end the producer's next transaction. In that
 * version, a marker has a greater epoch than the transaction that it ends. Epoch INT16_MAX is exempt, because
 * it can't be bumped. */
static bool is_stale_marker(const struct producer *r, const struct producer_batch *b)
{
    const bool must_bump_epoch = b->control && b->transaction_version >= 2 && b->epoch != INT16_MAX;

    return must_bump_epoch && b->epoch == r->epoch && r->txn_first >= 0;
}

/* Checks the batch of an unknown producer, which may begin at any sequence number, because its earlier
 * records may have been deleted. But in transaction version 2, each transaction has a new epoch, and so
 * begins at 0. */
static enum err check_unknown_producer(const struct producer_batch *b, enum producer_origin origin)
{
    const bool must_begin_at_zero = origin == FROM_CLIENT && b->transactional && b->transaction_version >= 2;

    return must_begin_at_zero && b->base_sequence != 0 ? E_OUT_OF_ORDER_SEQUENCE_NUMBER : E_OK;
}

enum err producers_check(const struct producers *p, const struct producer_batch *b,
                         enum producer_origin origin, struct producer_past *past)
{
    const struct producer *r = find_producer(p, b->producer_id);
    enum err err = E_OK;

    if (origin == FROM_CLIENT && b->epoch < -1)
        return E_INVALID_PRODUCER_EPOCH;
    if (origin == FROM_LEADER)
        return E_OK;
    if (!r)
        return check_unknown_producer(b, origin);
    if (origin == FROM_CLIENT && !b->control) {
        const struct producer_past *duplicate = find_duplicate_batch(r, b);

        if (duplicate) {
            *past = *duplicate;
            return E_DUPLICATE_SEQUENCE_NUMBER;
        }
    }
    if (b->epoch < r->epoch || is_stale_marker(r, b))
        return E_INVALID_PRODUCER_EPOCH;
    if (b->control)
        return b->coordinator_epoch < r->coordinator_epoch ? E_TRANSACTION_COORDINATOR_FENCED : E_OK;
    const bool is_sequence_forgotten = r->n > 0 && producer_last_offset(r) < b->sequences_from;

    if (is_sequence_forgotten)
        err = check_unknown_producer(b, origin);
    else if (origin == FROM_CLIENT)
        err = check_sequence(r, b);
    if (!err && r->txn_first >= 0 && !b->transactional)
        err = E_INVALID_TXN_STATE;
    return err;
}

static void assert_producer_valid(const struct producer *r)
{
    ASSERT(r->id >= 0 && r->n <= PRODUCER_BATCHES_MAX && r->txn_first >= -1);
    if (r->n > 1)
        ASSERT(r->past[r->n - 2].last_offset < r->past[r->n - 1].last_offset);
}

/* ---- the last stable offset ---- */

/* Returns the index of the first unstable transaction that begins at or after offset `first`. */
static uint32_t first_unstable_from(const struct producers *p, int64_t first)
{
    uint32_t low = p->unstable_from;
    uint32_t high = p->unstable_n;

    while (low < high) {
        uint32_t mid = low + (high - low) / 2;

        if (p->unstable[mid].first < first)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static struct unstable *find_unstable_transaction(const struct producers *p, int64_t first)
{
    uint32_t at = first_unstable_from(p, first);

    return at < p->unstable_n && p->unstable[at].first == first ? &p->unstable[at] : NULL;
}

/* True if the transaction holds back the last stable offset at the high watermark `hw`: the transaction is
 * open, or its marker isn't replicated yet. */
static bool is_unstable_at(const struct unstable *u, int64_t hw)
{
    return u->marker < 0 || u->marker >= hw;
}

/* Makes space for one more unstable transaction. It first removes the transactions whose markers are
 * replicated, because many of those can accumulate behind one that stays open. */
static void unstable_grow(struct producers *p)
{
    uint32_t left = 0;

    for (uint32_t i = p->unstable_from; i < p->unstable_n; i++)
        if (is_unstable_at(&p->unstable[i], p->replicated))
            p->unstable[left++] = p->unstable[i];
    p->unstable_from = 0;
    p->unstable_n = left;
    if (left < p->unstable_capacity / 2)
        return;
    p->unstable_capacity = p->unstable_capacity ? 2 * p->unstable_capacity : 2;
    p->unstable = heap_resize(p->heap, p->unstable, p->unstable_capacity * sizeof(*p->unstable));
}

void producers_unstable_put(struct producers *p, struct unstable u)
{
    if (find_unstable_transaction(p, u.first))
        return;
    if (p->unstable_n == p->unstable_capacity)
        unstable_grow(p);

    const uint32_t at = first_unstable_from(p, u.first);
    memmove(p->unstable + at + 1, p->unstable + at, (p->unstable_n - at) * sizeof(*p->unstable));
    p->unstable[at] = u;
    p->unstable_n++;
}

int64_t producers_last_stable_offset(struct producers *p, int64_t hw)
{
    p->replicated = hw;
    /* Forget the oldest transactions as far as they have become stable. */
    for (; p->unstable_from < p->unstable_n; p->unstable_from++) {
        const struct unstable *u = &p->unstable[p->unstable_from];

        if (is_unstable_at(u, hw))
            return min(u->first, hw);
    }
    p->unstable_from = p->unstable_n = 0;
    return hw;
}

int64_t producers_oldest_open_ms(struct producers *p, int64_t now_ms)
{
    for (uint32_t i = p->unstable_from; i < p->unstable_n; i++) {
        struct unstable *u = &p->unstable[i];

        if (u->marker >= 0)
            continue;
        if (u->began_ms <= 0 || u->began_ms > now_ms) /* a producer's timestamp may be anything */
            u->began_ms = now_ms;
        return now_ms - u->began_ms;
    }
    return -1;
}

bool producers_describe_abort(const struct producers *p, const struct producer_batch *b, struct aborted *out)
{
    if (!b->control || !b->aborts)
        return false;

    const struct producer *r = find_producer(p, b->producer_id);
    if (!r || r->txn_first < 0)
        return false;
    *out = (struct aborted){.producer_id = b->producer_id,
                            .first = r->txn_first,
                            .last = b->last_offset,
                            .stable = b->last_offset + 1};
    /* If another transaction is still open, the oldest such transaction has the last stable offset. */
    for (uint32_t i = p->unstable_from; i < p->unstable_n; i++)
        if (p->unstable[i].marker < 0 && p->unstable[i].first != r->txn_first) {
            out->stable = p->unstable[i].first;
            break;
        }
    return true;
}

/* ---- apply ---- */

/* Ends the producer's open transaction, if it has one. The transaction stays unstable until its marker is
 * replicated. */
static void apply_marker(struct producers *p, struct producer *r, const struct producer_batch *b)
{
    if (r->txn_first >= 0) {
        struct unstable *u = find_unstable_transaction(p, r->txn_first);

        if (u)
            u->marker = b->last_offset;
        adjust_open_transaction_count(p, -1);
    }
    if (b->coordinator_epoch >= 0) /* otherwise compaction has emptied the marker */
        r->coordinator_epoch = b->coordinator_epoch;
    r->txn_first = -1;
    r->last_timestamp = b->max_timestamp;
}

/* Remembers the batch as the producer's newest, and opens a transaction if the batch is the first of one. */
static void apply_data(struct producers *p, struct producer *r, const struct producer_batch *b)
{
    int32_t delta = (int32_t)(b->last_offset - b->base_offset);

    if (r->n == PRODUCER_BATCHES_MAX) {
        memmove(r->past, r->past + 1, (PRODUCER_BATCHES_MAX - 1) * sizeof(r->past[0]));
        r->n--;
    }
    r->past[r->n++] = (struct producer_past){.last_offset = b->last_offset,
                                             .timestamp = b->max_timestamp,
                                             .last_sequence = producer_sequence_add(b->base_sequence, delta),
                                             .offset_delta = delta};
    r->last_timestamp = b->max_timestamp;
    if (b->transactional && r->txn_first == -1) {
        const int64_t began_ms = b->appended_ms ? b->appended_ms : b->max_timestamp;

        r->txn_first = b->base_offset;
        adjust_open_transaction_count(p, 1);
        producers_unstable_put(p,
                               (struct unstable){.first = r->txn_first, .marker = -1, .began_ms = began_ms});
    }
}

void producers_apply(struct producers *p, const struct producer_batch *b)
{
    struct producer *r = find_or_add(p, b->producer_id);

    ASSERT(b->last_offset >= p->end && b->last_offset >= b->base_offset);
    if (r->epoch != b->epoch) { /* a new epoch has its own sequence numbers */
        r->n = 0;
        r->epoch = b->epoch;
    }
    if (b->control)
        apply_marker(p, r, b);
    else
        apply_data(p, r, b);
    p->end = b->last_offset + 1;
    assert_producer_valid(r);
}

void producers_advance(struct producers *p, int64_t end)
{
    ASSERT(end >= p->end);
    p->end = end;
}

void producers_put(struct producers *p, const struct producer *row)
{
    struct producer *r = find_or_add(p, row->id);

    adjust_open_transaction_count(p, (row->txn_first >= 0) - (r->txn_first >= 0));
    *r = *row;
    if (r->txn_first >= 0)
        producers_unstable_put(
            p, (struct unstable){.first = r->txn_first, .marker = -1, .began_ms = r->last_timestamp});
    assert_producer_valid(r);
}

uint32_t producers_expire(struct producers *p, int64_t now_ms, int64_t expiration_ms)
{
    const uint32_t had = p->n;
    uint32_t left = 0;

    for (uint32_t i = 0; i < had; i++) {
        const struct producer *r = &p->rows[i];
        if (r->txn_first >= 0 || r->last_timestamp > now_ms - expiration_ms)
            p->rows[left++] = *r;
    }
    if (left == 0) { /* free all memory, but remember the newest snapshot */
        const int64_t snapshot = p->snapshot;
        const uint32_t snapshot_crc = p->snapshot_crc;

        producers_clear(p, p->end);
        p->snapshot = snapshot;
        p->snapshot_crc = snapshot_crc;
    } else if (left < had) {
        shrink_table(p, left);
    }
    return had - left;
}

bool producers_need_batch(const struct producers *p, int64_t producer_id, int16_t epoch, int64_t last_offset,
                          bool control)
{
    const struct producer *r = find_producer(p, producer_id);

    if (!r)
        return false;
    if (r->n > 0)
        return producer_last_offset(r) == last_offset;
    return control &&
           r->epoch == epoch; /* the producer has no batch in its epoch, so only a marker shows it */
}
