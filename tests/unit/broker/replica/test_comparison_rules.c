/* Tests the decisions about unverified logs. */
#include "broker/replica/comparison_rules.h"
#include "tests/check.h"

static struct replica_facts facts_of_bits(int32_t id, unsigned bits)
{
    return (struct replica_facts){.id = id,
                                  .has_answered = true,
                                  .agrees = bits & 1,
                                  .is_verified = bits & 2,
                                  .is_damaged = bits & 4,
                                  .may_be_compacted = bits & 8,
                                  .has_offset = true,
                                  .start = bits & 16 ? 25 : 10,
                                  .end = bits & 32 ? 28 : 50};
}

/* One letter for each other replica. s: it has the same; d: it differs; D: it differs and is verified; -: it doesn't answer. */
static const struct {
    int kind;
    const char *others;
    enum sample_verdict verdict;
} votes[] = {{SAMPLE_BATCH, "", VERDICT_RIGHT},   {SAMPLE_BATCH, "Ds", VERDICT_RIGHT},
             {SAMPLE_BATCH, "-s", VERDICT_RIGHT}, {SAMPLE_BATCH, "d", VERDICT_DISPUTED},
             {SAMPLE_BATCH, "d-", VERDICT_OPEN},  {SAMPLE_BATCH, "dd", VERDICT_WRONG},
             {SAMPLE_BATCH, "D-", VERDICT_WRONG}, {SAMPLE_GAP, "d", VERDICT_WRONG},
             {SAMPLE_GAP, "Ds", VERDICT_RIGHT},   {SAMPLE_GAP, "--", VERDICT_OPEN},
             {SAMPLE_START, "Ds", VERDICT_RIGHT}, {SAMPLE_START, "D-", VERDICT_WRONG},
             {SAMPLE_GAP, "d-", VERDICT_WRONG},   {SAMPLE_START, "dd", VERDICT_WRONG}};

/* One replica confirms a sample. One bad disk can't refute a batch, and missing records are copied without waiting for all. */
TEST_EACH(comparison_rules, the_other_replicas_decide_about_a_sample, votes)
{
    struct heap *heap = heap_new(false);
    struct log_sample sample = {.kind = row->kind, .offsets = {0, 1}};
    struct sample_votes v = {.sample = &sample, .expired_ms = -1};
    struct batch_spec spec;
    struct batch_view theirs;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.value = SLICE("a")};
    spec.n = 1;
    bytes_init(&batch, heap);
    batch_build(NULL, &spec, &batch);
    CHECK_OK(batch_view(bytes_slice(&batch), &theirs));
    sample.batch = theirs;
    for (const char *o = row->others; *o; o++) {
        const bool is_same = *o == 's';
        const struct replica_facts other = {.has_answered = *o != '-',
                                            .agrees = true,
                                            .is_verified = *o == 'D',
                                            .start = row->kind == SAMPLE_START && is_same,
                                            .end = 1};
        const struct repair_piece piece = {
            .end = 1, .batches = is_same && row->kind != SAMPLE_BATCH ? SLICE_NULL : bytes_slice(&batch)};

        batch_leader_epoch_set(&theirs, sample.batch.leader_epoch + !is_same);
        CHECK(sample_count_vote(&v, &other, &piece, &(int64_t){0}));
    }
    CHECK_EQ(sample_verdict(&v), row->verdict);
    v.has_timed_out = true;
    CHECK(v.weight_against == 0 || sample_verdict(&v) == row->verdict);
    bytes_drop(&batch);
    heap_drop(heap);
}

/* Retention explains a later start only if every batch before it has expired, in whatever order their timestamps are. */
TEST(comparison_rules, one_unexpired_batch_refutes_a_start)
{
    const struct log_sample sample = {.kind = SAMPLE_START, .offsets = {0, 3}};
    const struct replica_facts other = {.has_answered = true, .agrees = true, .end = 9};
    struct heap *heap = heap_new(false);
    struct batch_spec spec;
    struct bytes batch;

    bytes_init(&batch, heap);
    for (int unexpired = 0; unexpired <= sample.offsets.end; unexpired++) {
        struct sample_votes v = {.sample = &sample, .expired_ms = 100};
        int64_t offset = sample_offset(&sample);
        struct repair_piece piece;

        do {
            batch_spec_init(&spec);
            spec.base_offset = offset;
            spec.v = &(struct batch_record){.timestamp = offset == unexpired ? 100 : 99};
            spec.n = 1;
            batch.len = 0;
            batch_build(NULL, &spec, &batch);
            piece = (struct repair_piece){.end = offset + 1, .batches = bytes_slice(&batch)};
        } while (!sample_count_vote(&v, &other, &piece, &offset));
        CHECK_EQ(sample_verdict(&v), unexpired < sample.offsets.end ? VERDICT_WRONG : VERDICT_RIGHT);
    }
    bytes_drop(&batch);
    heap_drop(heap);
}

/* The only other replica ends before the offsets that a log lacks. That confirms neither a later start nor a gap. */
TEST(comparison_rules, a_replica_that_is_behind_confirms_no_loss)
{
    const struct log_sample samples[] = {{.kind = SAMPLE_START, .offsets = {0, 28}},
                                         {.kind = SAMPLE_GAP, .offsets = {20, 28}}};
    const struct replica_facts other = {.has_answered = true, .start = 0, .end = 1};

    for (int i = 0; i < 2; i++) {
        struct sample_votes v = {.sample = &samples[i], .expired_ms = -1};
        int64_t offset = sample_offset(v.sample);

        while (!sample_count_vote(&v, &other, &(struct repair_piece){.end = INT64_MAX, .is_lacking = true},
                                  &offset))
            CHECK_EQ(offset, 0);
        CHECK_EQ(sample_verdict(&v), VERDICT_WRONG);
    }
}

/* Kafka and weir 0.1.0 don't say why they lack an offset. That confirms a start only if they are in sync. */
TEST(comparison_rules, an_older_broker_that_is_behind_confirms_no_start)
{
    for (int agrees = 0; agrees < 2; agrees++) {
        const struct replica_facts other = {
            .has_answered = true, .agrees = agrees, .start = -1, .end = INT64_MAX};
        struct sample_votes v = {.sample = &(struct log_sample){.kind = SAMPLE_START, .offsets = {0, 28}}};

        CHECK(sample_count_vote(&v, &other, &(struct repair_piece){.end = INT64_MAX, .is_lacking = true},
                                &(int64_t){27}));
        CHECK_EQ(v.is_confirmed, agrees);
    }
}

/* In a rolling upgrade the first replica is verified by samples alone. Its objection makes Kafka's records count, and nothing else does. */
TEST(comparison_rules, an_older_broker_is_read_only_after_an_objection)
{
    const struct replica_facts kafka = facts_of_bits(2, 1), verified = facts_of_bits(3, 3);
    const struct log_sample sample = {.kind = SAMPLE_HEADERS, .offsets = {10, 20}};
    const struct repair_piece same = {.end = 20},
                              other = {.end = 20, .has_headers_crc = true, .headers_crc = 1};
    struct sample_votes v = {.sample = &sample};

    CHECK(sample_count_vote(&v, &kafka, &same, &(int64_t){10}));
    CHECK(!sample_needs_records(&v) && sample_verdict(&v) == VERDICT_RIGHT);
    CHECK(sample_count_vote(&v, &verified, &other, &(int64_t){10}));
    CHECK(sample_needs_records(&v));
    v = (struct sample_votes){.sample = &sample, .reads_records = true};
    CHECK(sample_count_vote(&v, &verified, &other, &(int64_t){10}));
    CHECK(sample_count_vote(&v, &kafka, &same, &(int64_t){10}));
    CHECK_EQ(sample_verdict(&v), VERDICT_RIGHT);
}
