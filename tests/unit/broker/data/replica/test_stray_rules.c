/* The rules by which a broker removes the directory of a replica that was moved away in its absence. */
#include "broker/data/replica/strays/stray_rules.h"
#include "tests/check.h"

static struct batch_view batch_at(int64_t offset, int32_t epoch)
{
    return (struct batch_view){.base_offset = offset,
                               .last_offset = offset + 9,
                               .last_offset_delta = 9,
                               .count = 10,
                               .leader_epoch = epoch,
                               .max_timestamp = 1,
                               .crc = 77};
}

/* The stray ends at 100 in epoch 3. All three replicas have answered, and the leader has the stray's last batch. */
static struct stray_case confirmed(void)
{
    const struct stray_cut end = {.has_batch = true, .batch = batch_at(90, 3)};

    return (struct stray_case){
        .note = {STRAY_MOVED, 90},
        .partition =
            {.is_current = true, .exists = true, .is_isr_full = true, .leader_epoch = 5, .n_replicas = 3},
        .is_read = true,
        .has_topic_id = true,
        .end = end,
        .has_leader_end = true,
        .leader_end = {3, 120},
        .has_shared = true,
        .shared = end,
        .n_answers = 3,
        .answer = {.is_whole = true, .end = 500, .has_batch = true, .batch = end.batch}};
}

/* The same, but the stray has led, and nobody has copied its last batch. */
static struct stray_case with_tail(void)
{
    struct stray_case c = confirmed();

    c.leader_end.end = 90;
    c.shared = (struct stray_cut){.has_batch = true, .batch = batch_at(80, 3), .bytes_after = 1000};
    c.answer.batch = c.shared.batch;
    return c;
}

/* These take a case, and a change to it. */
#define DECIDE(start, ...)                                                                                   \
    ({                                                                                                       \
        struct stray_case c = start;                                                                         \
        __VA_ARGS__;                                                                                         \
        stray_decide(&c);                                                                                    \
    })
#define CHECK_ACTION(expected, ...) CHECK_EQ(DECIDE(__VA_ARGS__).action, expected)
#define CHECK_KEPT(expected, ...)                                                                            \
    do {                                                                                                     \
        const struct stray_step step = DECIDE(__VA_ARGS__);                                                  \
        CHECK(step.action == STRAY_KEEP && step.why);                                                        \
        CHECK_EQ(step.cause, expected);                                                                      \
    } while (0)

/* A stray is removed only when it has been read, and the leader and each follower have answered. */
TEST(stray_rules, every_replica_is_asked_first)
{
    CHECK_ACTION(STRAY_READ, confirmed(), c.is_read = false);
    CHECK_ACTION(STRAY_ASK_EPOCH_END, confirmed(), c.has_leader_end = false);
    CHECK_ACTION(STRAY_FIND_SHARED, confirmed(), c.has_shared = false);
    CHECK_ACTION(STRAY_ASK_REPLICA, confirmed(), c.n_answers = 2);
    CHECK_ACTION(STRAY_REMOVE, confirmed(), c.n_answers = 3);
}

/* Whatever may pass by itself makes the stray wait. A leader that isn't whole proves no difference. */
TEST(stray_rules, a_stray_waits_for_whole_replicas)
{
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.partition.is_current = false);
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.partition.is_isr_full = false);
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.partition.has_kafka = true);
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.partition.is_only_here = true);
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.n_answers = 1, c.answer.is_whole = false);
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.n_answers = 1, c.answer.end = 99);
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.answer.is_whole = false, c.answer.batch.crc++);
}

/* Only a move's stray of a known topic is a candidate, and a verdict in the name is final. */
TEST(stray_rules, other_strays_are_left_to_the_operator)
{
    CHECK_KEPT(STRAY_UNEXPLAINED, confirmed(), c.note.cause = STRAY_UNEXPLAINED);
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.note.cause = STRAY_DIFFERS);
    CHECK_KEPT(STRAY_MOVED, confirmed(), c.partition.exists = false);
    CHECK_KEPT(STRAY_DAMAGED, confirmed(), c.has_topic_id = c.partition.exists = false);
}

/* A restore of the metadata or an unclean election keeps a stray, unless it was before the stray's last batches. */
TEST(stray_rules, a_later_unclean_epoch_keeps_it)
{
    CHECK_KEPT(STRAY_BEFORE_UNCLEAN_EPOCH, confirmed(), c.partition.unclean_epoch = 4);
    CHECK_KEPT(STRAY_BEFORE_UNCLEAN_EPOCH, confirmed(), c.partition.leader_epoch = 2);
    CHECK_KEPT(STRAY_BEFORE_UNCLEAN_EPOCH, with_tail(),
               c.partition.unclean_epoch = c.end.batch.leader_epoch = 4);
    CHECK_ACTION(STRAY_REMOVE, confirmed(), c.partition.unclean_epoch = 3);
}

/* Metadata that was put back uses epochs again, so equal epochs and offsets aren't enough. */
TEST(stray_rules, the_leader_must_have_the_same_batch)
{
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.answer.batch.crc++);
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.answer.batch.leader_epoch++);
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.answer.has_batch = false);
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.answer.batch.crc++, c.answer.may_be_compacted = true);
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.shared.has_batch = false);
}

/* A batch that retention or compaction has removed from the leader is missed by nobody. */
TEST(stray_rules, retention_and_compaction_excuse_the_leader)
{
    CHECK_ACTION(STRAY_REMOVE, confirmed(), c.answer.has_batch = false, c.answer.start = 100);
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.answer.has_batch = false, c.answer.start = 99);
    CHECK_ACTION(STRAY_REMOVE, confirmed(), c.answer.batch = batch_at(100, 3),
                 c.answer.may_be_compacted = true);
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.answer.batch = batch_at(100, 3));
    CHECK_ACTION(STRAY_REMOVE, confirmed(), c.answer.batch.crc++, c.answer.batch.count = 2,
                 c.answer.may_be_compacted = true);
}

/* An empty batch of the leader that stands for compacted offsets covers the stray's batch. An empty batch with a timestamp is another
 * producer's batch. */
TEST(stray_rules, a_placeholder_of_compaction_excuses_the_leader)
{
    struct stray_case compacted = confirmed();

    compacted.answer.may_be_compacted = true;
    compacted.answer.batch = batch_at(85, 3);
    compacted.answer.batch.count = 0;
    CHECK_KEPT(STRAY_DIFFERS, compacted, c.answer.batch.max_timestamp = 1);
    CHECK_ACTION(STRAY_REMOVE, compacted, c.answer.batch.max_timestamp = -1);
}

/* Compaction never changes a batch's producer. So a leader's batch of another producer doesn't excuse the removal of the stray. */
TEST(stray_rules, compaction_explains_no_other_producer)
{
    CHECK_KEPT(STRAY_DIFFERS, confirmed(), c.answer.batch.crc++, c.answer.batch.count = 2,
               c.answer.may_be_compacted = true, c.answer.batch.producer_id++);
}

/* A tail needs no operator, unless it was committed, is long, or the leader should have it. */
TEST(stray_rules, only_an_uncommitted_tail_is_set_aside)
{
    CHECK_ACTION(STRAY_REMOVE, with_tail(), c.note.hw = 90);
    CHECK_KEPT(STRAY_DIFFERS, with_tail(), c.note.hw = 91);
    CHECK_KEPT(STRAY_DIFFERS, with_tail(), c.shared.bytes_after = STRAY_TAIL_MAX + 1);
    CHECK_KEPT(STRAY_DIFFERS, with_tail(), c.partition.leader_epoch = 3);
}

/* Bytes that are no batches count as a tail. A stray that has nothing else can't be compared. */
TEST(stray_rules, a_torn_end_is_a_tail)
{
    CHECK_ACTION(STRAY_REMOVE, confirmed(), c.shared.bytes_after = 50, c.note.hw = 120);
    CHECK_KEPT(STRAY_DAMAGED, confirmed(), c.shared.bytes_after = 50, c.note.hw = 121);
    CHECK_KEPT(STRAY_DAMAGED, confirmed(), c.end = (struct stray_cut){.bytes_after = 50});
}

/* A stray without records needs no answer, but a full ISR. */
TEST(stray_rules, an_empty_stray_needs_only_the_metadata)
{
    CHECK_ACTION(STRAY_REMOVE, confirmed(), c.end.has_batch = c.has_leader_end = false);
    CHECK_ACTION(STRAY_WAIT, confirmed(), c.end.has_batch = c.partition.is_isr_full = false);
}
