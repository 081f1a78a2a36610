#include "base/err.h"
#include "log/producers/producers.h"
#include "tests/check.h"

struct fixture {
    struct heap *heap;
    struct producers p;
    int64_t end;
};

static void fixture_open(struct fixture *b)
{
    b->heap = heap_new(true);
    producers_init(&b->p, b->heap, 7);
    b->end = 0;
}

static void fixture_close(struct fixture *b)
{
    producers_drop(&b->p);
    CHECK_EQ(heap_used(b->heap), 0);
    heap_drop(b->heap);
}

static struct producer_batch batch_of(struct fixture *b, int64_t id, int16_t epoch, int32_t sequence,
                                      int32_t n)
{
    return (struct producer_batch){.producer_id = id,
                                   .epoch = epoch,
                                   .base_sequence = sequence,
                                   .base_offset = b->end,
                                   .last_offset = b->end + n - 1,
                                   .max_timestamp = 1000 + b->end,
                                   .coordinator_epoch = -1};
}

static void write_batch(struct fixture *b, const struct producer_batch *batch)
{
    producers_apply(&b->p, batch);
    b->end = batch->last_offset + 1;
}

/* Checks a batch, and applies it if the check passes. */
static enum err produce(struct fixture *b, int64_t id, int16_t epoch, int32_t sequence, int32_t n)
{
    struct producer_past past;
    struct producer_batch batch = batch_of(b, id, epoch, sequence, n);
    enum err err = producers_check(&b->p, &batch, FROM_CLIENT, &past);

    if (!err)
        write_batch(b, &batch);
    return err;
}

/* An unknown producer may start at any sequence. After that, each batch must continue the previous one. */
TEST(producers, unknown_producer_may_start_at_any_sequence)
{
    struct fixture b;
    fixture_open(&b);
    CHECK_OK(produce(&b, 1, 0, 40, 3));
    CHECK_OK(produce(&b, 1, 0, 43, 1));
    CHECK_EQ(produce(&b, 1, 0, 45, 1), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
    CHECK_EQ(produce(&b, 1, 0, 39, 1), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
    CHECK_OK(produce(&b, 1, 0, 44, 1));
    fixture_close(&b);
}

/* Resending any of a producer's last five batches is detected as a duplicate, and returns the original offsets and timestamp. */
TEST(producers, last_five_batches_are_known_as_duplicates)
{
    struct fixture b;
    struct producer_past past;
    fixture_open(&b);
    for (int i = 0; i < 6; i++)
        CHECK_OK(produce(&b, 9, 2, i * 10, 10));
    for (int i = 1; i < 6; i++) {
        struct producer_batch again = batch_of(&b, 9, 2, i * 10, 10);
        CHECK_EQ(producers_check(&b.p, &again, FROM_CLIENT, &past), E_DUPLICATE_SEQUENCE_NUMBER);
        CHECK_EQ(past.last_offset - past.offset_delta, i * 10);
        CHECK_EQ(past.last_offset, i * 10 + 9);
        CHECK_EQ(past.timestamp, 1000 + i * 10);
    }
    CHECK_EQ(produce(&b, 9, 2, 0, 10), E_OUT_OF_ORDER_SEQUENCE_NUMBER); /* the sixth last is forgotten */
    CHECK_EQ(produce(&b, 9, 2, 50, 9),
             E_OUT_OF_ORDER_SEQUENCE_NUMBER); /* a partial overlap isn't a duplicate */
    fixture_close(&b);
}

/* An older producer epoch is fenced. A newer epoch must start at sequence 0, and clears the batches kept for duplicate detection. */
TEST(producers, old_epoch_is_fenced_and_new_epoch_starts_at_sequence_0)
{
    struct fixture b;
    fixture_open(&b);
    CHECK_OK(produce(&b, 5, 3, 0, 2));
    CHECK_EQ(produce(&b, 5, 2, 2, 1), E_INVALID_PRODUCER_EPOCH);
    CHECK_EQ(produce(&b, 5, 4, 2, 1), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
    CHECK_OK(produce(&b, 5, 4, 0, 2));
    CHECK_EQ(producers_get(&b.p, 5)->n, 1);
    CHECK_EQ(produce(&b, 5, 3, 0, 2), E_INVALID_PRODUCER_EPOCH);
    CHECK_EQ(produce(&b, 5, 4, 0, 2), E_DUPLICATE_SEQUENCE_NUMBER);
    fixture_close(&b);
}

/* Sequence numbers wrap from 2^31-1 to 0, even within a batch. */
TEST(producers, sequences_wrap_at_the_largest_int32)
{
    struct fixture b;
    fixture_open(&b);
    CHECK_OK(produce(&b, 5, 0, INT32_MAX - 1, 2));
    CHECK_EQ(produce(&b, 5, 0, 1, 1), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
    CHECK_OK(produce(&b, 5, 0, 0, 1));
    CHECK_OK(produce(&b, 6, 0, INT32_MAX - 1, 5));
    CHECK_EQ(producer_last_sequence(producers_get(&b.p, 6)), 2);
    CHECK_EQ(produce(&b, 6, 0, INT32_MAX - 1, 5), E_DUPLICATE_SEQUENCE_NUMBER);
    CHECK_OK(produce(&b, 6, 0, 3, 1));
    CHECK_EQ(producer_sequence_sub(2, 4), INT32_MAX - 1);
    CHECK_EQ(producer_sequence_add(-1, 4), -1);
    fixture_close(&b);
}

/* A follower accepts replicated batches whatever their producer sequence numbers. Batches written by a coordinator need no sequence number,
 * but their producer epoch is checked. */
TEST(producers, leader_and_coordinator_batches_skip_sequence_checks)
{
    struct fixture b;
    struct producer_past past;
    fixture_open(&b);
    CHECK_OK(produce(&b, 5, 3, 0, 2));
    struct producer_batch odd = batch_of(&b, 5, 2, 77, 1);
    CHECK_OK(producers_check(&b.p, &odd, FROM_LEADER, &past));
    struct producer_batch ours = batch_of(&b, 5, 3, -1, 1);
    CHECK_OK(producers_check(&b.p, &ours, FROM_COORDINATOR, &past));
    write_batch(&b, &ours);
    CHECK_EQ(producer_last_sequence(producers_get(&b.p, 5)), -1);
    ours.epoch = 2;
    CHECK_EQ(producers_check(&b.p, &ours, FROM_COORDINATOR, &past), E_INVALID_PRODUCER_EPOCH);
    fixture_close(&b);
}

/* A producer's transaction is open on a partition from its first batch until its commit or abort marker. A later marker with an older
 * coordinator epoch is rejected. */
TEST(producers, transaction_opens_with_data_and_ends_with_its_marker)
{
    struct fixture b;
    struct producer_past past;
    fixture_open(&b);
    struct producer_batch data = batch_of(&b, 5, 1, 0, 4);
    data.transactional = true;
    CHECK_OK(producers_check(&b.p, &data, FROM_CLIENT, &past));
    write_batch(&b, &data);
    CHECK_EQ(producers_get(&b.p, 5)->txn_first, 0);
    CHECK_EQ(produce(&b, 5, 1, 4, 1), E_INVALID_TXN_STATE);
    struct producer_batch marker = batch_of(&b, 5, 1, -1, 1);
    marker.control = true;
    marker.transactional = true;
    marker.coordinator_epoch = 8;
    CHECK_OK(producers_check(&b.p, &marker, FROM_COORDINATOR, &past));
    write_batch(&b, &marker);
    CHECK_EQ(producers_get(&b.p, 5)->txn_first, -1);
    CHECK_EQ(producer_last_sequence(producers_get(&b.p, 5)), 3);
    marker.coordinator_epoch = 7;
    CHECK_EQ(producers_check(&b.p, &marker, FROM_COORDINATOR, &past), E_TRANSACTION_COORDINATOR_FENCED);
    fixture_close(&b);
}

/* With transaction version 2 a marker must bump the producer epoch, so that a delayed marker can't end the next transaction. Any marker is
 * accepted for an unknown producer. */
TEST(producers, marker_of_version_2_has_a_greater_epoch)
{
    struct fixture b;
    struct producer_past past;
    fixture_open(&b);
    struct producer_batch data = batch_of(&b, 5, 3, 0, 1);
    data.transactional = true;
    write_batch(&b, &data);
    struct producer_batch marker = batch_of(&b, 5, 3, -1, 1);
    marker.control = marker.transactional = true;
    CHECK_OK(producers_check(&b.p, &marker, FROM_COORDINATOR, &past));
    marker.transaction_version = 2;
    CHECK_EQ(producers_check(&b.p, &marker, FROM_COORDINATOR, &past), E_INVALID_PRODUCER_EPOCH);
    marker.epoch = 4;
    marker.coordinator_epoch = 1;
    CHECK_OK(producers_check(&b.p, &marker, FROM_COORDINATOR, &past));
    marker.producer_id = 6;
    CHECK_OK(producers_check(&b.p, &marker, FROM_COORDINATOR, &past));
    fixture_close(&b);
}

/* With transaction version 2 a coordinator may resend a marker after a lost response. The marker is accepted unless the producer's next
 * transaction has begun. */
TEST(producers, marker_of_version_2_may_be_resent)
{
    struct fixture b;
    struct producer_past past;
    fixture_open(&b);
    struct producer_batch marker = batch_of(&b, 5, 4, -1, 1);
    marker.control = marker.transactional = true;
    marker.transaction_version = 2;
    write_batch(&b, &marker);
    CHECK_OK(producers_check(&b.p, &marker, FROM_COORDINATOR, &past));
    struct producer_batch data = batch_of(&b, 5, 4, 0, 1);
    data.transactional = true;
    write_batch(&b, &data);
    CHECK_EQ(producers_check(&b.p, &marker, FROM_COORDINATOR, &past), E_INVALID_PRODUCER_EPOCH);
    fixture_close(&b);
}

/* With transaction version 2, even an unknown producer must start its transaction at sequence 0. */
TEST(producers, unknown_producer_of_version_2_begins_at_zero)
{
    struct fixture b;
    struct producer_past past;
    fixture_open(&b);
    struct producer_batch data = batch_of(&b, 5, 3, 7, 1);
    data.transactional = true;
    CHECK_OK(producers_check(&b.p, &data, FROM_CLIENT, &past));
    data.transaction_version = 2;
    CHECK_EQ(producers_check(&b.p, &data, FROM_CLIENT, &past), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
    data.base_sequence = 0;
    CHECK_OK(producers_check(&b.p, &data, FROM_CLIENT, &past));
    fixture_close(&b);
}

/* A producer expires after being idle for the expiration time, unless it has an open transaction. */
TEST(producers, idle_producers_expire_unless_in_a_transaction)
{
    struct fixture b;
    fixture_open(&b);
    for (int i = 0; i < 100; i++)
        CHECK_OK(produce(&b, i, 0, 0, 1)); /* timestamps 1000 … 1099 */
    struct producer_batch open = batch_of(&b, 1000, 0, 0, 1);
    open.transactional = true;
    open.max_timestamp = 5;
    write_batch(&b, &open);
    CHECK_EQ(producers_expire(&b.p, 1549, 500), 50);
    CHECK(!producers_get(&b.p, 49) && producers_get(&b.p, 50) && producers_get(&b.p, 1000));
    CHECK_OK(produce(&b, 49, 0, 17, 1));
    CHECK_EQ(producers_expire(&b.p, 1 << 30, 500), 51);
    CHECK_EQ(b.p.n, 1);
    CHECK_EQ(b.p.end, b.end);
    fixture_close(&b);
}

/* Compaction must keep the batch with an active producer's last sequence, or the marker with its current epoch. */
TEST(producers, compaction_keeps_the_last_batch_of_an_active_producer)
{
    struct fixture b;
    fixture_open(&b);
    CHECK_OK(produce(&b, 5, 1, 0, 4));
    CHECK_OK(produce(&b, 5, 1, 4, 4));
    CHECK(!producers_need_batch(&b.p, 5, 1, 3, false));
    CHECK(producers_need_batch(&b.p, 5, 1, 7, false));
    CHECK(!producers_need_batch(&b.p, 6, 1, 7, false));
    struct producer_batch marker = batch_of(&b, 5, 2, -1, 1);
    marker.control = true;
    write_batch(&b, &marker);
    CHECK(producers_need_batch(&b.p, 5, 2, 8, true));
    CHECK(!producers_need_batch(&b.p, 5, 1, 7, false));
    fixture_close(&b);
}

/* The model: every batch that each producer ever wrote, searched in the simplest way. */
enum { MODEL_IDS = 40, MODEL_BATCHES = 4000 };
struct model_batch {
    int id;
    int16_t epoch;
    int32_t first, n;
    int64_t at;
};
struct model {
    struct model_batch done[MODEL_BATCHES];
    int n;
};

static const struct model_batch *model_last(const struct model *m, int id, int back)
{
    for (int i = m->n - 1; i >= 0; i--)
        if (m->done[i].id == id && back-- == 0)
            return &m->done[i];
    return NULL;
}

static enum err model_check(const struct model *m, const struct model_batch *b, int64_t *at)
{
    const struct model_batch *last = model_last(m, b->id, 0), *old;

    if (!last)
        return E_OK;
    for (int back = 0; back < 5 && (old = model_last(m, b->id, back)); back++)
        if (old->epoch == last->epoch && old->epoch == b->epoch && old->first == b->first && old->n == b->n) {
            *at = old->at;
            return E_DUPLICATE_SEQUENCE_NUMBER;
        }
    if (b->epoch < last->epoch)
        return E_INVALID_PRODUCER_EPOCH;
    uint32_t want = b->epoch > last->epoch ? 0 : ((uint32_t)last->first + (uint32_t)last->n) & INT32_MAX;
    return (uint32_t)b->first == want ? E_OK : E_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

static struct model_batch model_random_batch(const struct model *m, struct test_random *r)
{
    int id = (int)test_random_below(r, MODEL_IDS);
    const struct model_batch *last = model_last(m, id, (int)test_random_below(r, 7));
    struct model_batch b = {.id = id, .epoch = 0, .first = (int32_t)test_random_below(r, 3), .n = 1};

    if (test_random_below(r, 50) == 0)
        b.first = INT32_MAX - 2;
    if (!last)
        return b;
    b = *last;
    if (test_random_below(r, 4) == 0)
        return b; /* sent again */
    last = model_last(m, id, 0);
    b.epoch = last->epoch;
    b.first = (int32_t)(((uint32_t)last->first + (uint32_t)last->n) & INT32_MAX);
    b.n = 1 + (int32_t)test_random_below(r, 5);
    if (test_random_below(r, 10) == 0)
        b.first = (int32_t)((uint32_t)b.first + 1 + test_random_below(r, 3)) & INT32_MAX;
    if (test_random_below(r, 10) == 0) {
        b.epoch = (int16_t)(b.epoch + (int)test_random_below(r, 3) - 1);
        b.epoch = max(b.epoch, 0);
        b.first = (int32_t)test_random_below(r, 2);
    }
    return b;
}

static const uint64_t seeds[] = {1, 2, 3, 4};
/* For random batches, producers_check() returns the same result as a simple model that keeps every batch. */
TEST_EACH(producers, checks_match_a_simple_model, seeds)
{
    static struct model m;
    struct test_random r;
    struct producer_past past;
    struct fixture b;
    fixture_open(&b);
    test_random_init(&r, *row);
    for (int i = 0; i < 20000 && m.n < MODEL_BATCHES; i++) {
        int64_t at = -1;
        struct model_batch next = model_random_batch(&m, &r);
        struct producer_batch batch = batch_of(&b, next.id, next.epoch, next.first, next.n);
        enum err want = model_check(&m, &next, &at);
        enum err got = producers_check(&b.p, &batch, FROM_CLIENT, &past);
        CHECK_STR(err_name(got), err_name(want));
        if (got == E_DUPLICATE_SEQUENCE_NUMBER)
            CHECK_EQ(past.last_offset - past.offset_delta, at);
        if (got)
            continue;
        next.at = b.end;
        m.done[m.n++] = next;
        write_batch(&b, &batch);
    }
    CHECK(m.n > 1000);
    fixture_close(&b);
}

/* After an undeletion, a producer may go on at any sequence, and a batch that looks like an old one is no duplicate. */
TEST(producers, sequences_from_before_an_undeletion_dont_count)
{
    struct producer_past past;
    struct fixture b;

    fixture_open(&b);
    CHECK_OK(produce(&b, 1, 0, 0, 3));
    CHECK_OK(produce(&b, 1, 0, 3, 3));
    const int64_t undeleted_at = b.end;

    for (int32_t sequence = 0; sequence <= 3; sequence += 3) {
        struct producer_batch again = batch_of(&b, 1, 0, sequence, 3);

        again.sequences_from = undeleted_at;
        CHECK_OK(producers_check(&b.p, &again, FROM_CLIENT, &past));
        write_batch(&b, &again);
        CHECK_EQ(producers_check(&b.p, &again, FROM_CLIENT, &past), E_DUPLICATE_SEQUENCE_NUMBER);
        CHECK_EQ(past.last_offset, b.end - 1);
    }
    fixture_close(&b);
}
