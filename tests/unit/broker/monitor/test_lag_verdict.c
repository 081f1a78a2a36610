/* The causes of a group's lag. */
#include "broker/monitor/lag_verdict.h"
#include "broker/peer/record_ages.h"
#include "broker/services/group/group.h"
#include "proto/lag_codes.h"
#include "tests/check.h"

enum { SECOND = 1000, MINUTE = 60000, HOUR = 60 * MINUTE, SAMPLE = 15 * SECOND, PARTITIONS_MAX = 6 };

/* A group that reads one topic, to each partition of which a record is written every second. */
struct world {
    struct heap *heap;
    struct arena arena;
    struct group_activity group;
    int n;
    struct partition_offset committed[PARTITIONS_MAX];
    struct record_age ages[PARTITIONS_MAX];
    int64_t now_ms;
    struct lag_verdict verdict;
};

/* The group has just committed offset 0 in each partition, and is a minute behind. */
static void world_init(struct world *w, int partitions, int members)
{
    *w = (struct world){.heap = heap_new(false),
                        .group = {.members = members, .n_topics = 1},
                        .n = partitions,
                        .now_ms = 100 * HOUR};
    arena_init(&w->arena, w->heap, SIZE_MAX);
    for (int i = 0; i < partitions; i++) {
        w->committed[i] = (struct partition_offset){.partition = i, .moved_ms = w->now_ms};
        w->ages[i].age_ms = MINUTE;
    }
}

static void world_drop(struct world *w)
{
    arena_drop(&w->arena);
    heap_drop(w->heap);
}

static void commit(struct world *w, int partition, int64_t records)
{
    struct partition_offset *c = &w->committed[partition];
    const int64_t pause_ms = w->now_ms - c->moved_ms, faded_ms = c->pace_ms * 7 / 8;

    *c = (struct partition_offset){partition, c->offset + records, w->now_ms,
                                   pause_ms > faded_ms ? pause_ms : faded_ms};
    w->ages[partition].age_ms--;
}

/* Returns the cause. */
static const char *judge(struct world *w)
{
    struct group_numbers topic = {.topic = SLICE("t"), .partitions = w->n};

    for (int i = 0; i < w->n; i++) {
        const struct partition_offset *c = &w->committed[i];

        topic.end += (uint64_t)(w->now_ms / SECOND);
        topic.lag += w->now_ms / SECOND - c->offset;
        topic.moved_ms = max(c->moved_ms, topic.moved_ms);
        lag_add_partition(&topic, c, &w->ages[i], w->now_ms);
    }
    w->verdict =
        lag_judge(&w->arena, &w->group, &topic, w->verdict.n_samples ? &w->verdict : NULL, w->now_ms);
    return arena_str(&w->arena, w->verdict.row.cause);
}

static void pass(struct world *w, int64_t ms)
{
    w->now_ms += ms;
    for (int i = 0; i < w->n; i++)
        w->ages[i].age_ms += w->ages[i].age_ms > 0 ? ms : 0;
}

static const struct {
    struct group_activity group;
    int64_t age_ms, unmoved_ms, pace_ms;
    bool is_unstable;
    const char *cause;
} CAUSES[] = {
    {{.members = 1}, 5000, 5000, SECOND, false, ""},
    {{.members = 0}, 0, 0, SECOND, false, ""},
    {{.members = 1}, 5000, HOUR, SECOND, true, ""},

    {{.members = 1, .keeps_rebalancing = "why"}, 0, 0, SECOND, false, LAG_REBALANCES},
    {{.members = 0}, MINUTE, SECOND, SECOND, false, LAG_NO_MEMBERS},
    {{.members = 0, .chooses_partitions = true}, MINUTE, SECOND, SECOND, false, LAG_UNDECIDED},
    {{.members = 0, .chooses_partitions = true}, MINUTE, MINUTE, SECOND, false, LAG_NO_MEMBERS},
    {{.restarting_ms = MINUTE}, MINUTE, MINUTE, SECOND, false, LAG_STUCK_PARTITION},
    {{.restarting_ms = MINUTE, .keeps_rebalancing = "why"}, HOUR, HOUR, SECOND, false, LAG_STUCK_PARTITION},
    {{.restarting_ms = MINUTE}, HOUR, 4 * MINUTE, 100 * SECOND, false, LAG_UNDECIDED},
    {{.restarting_ms = 2 * MINUTE},
     HOUR,
     MINUTE,
     SECOND,
     false,
     LAG_NO_MEMBERS}, /* a run has made progress */
    {{.members = 1, .keeps_rebalancing = "why"}, HOUR, HOUR, SECOND, false, LAG_REBALANCES},
    {{.members = 2}, MINUTE, MINUTE, SECOND, true, LAG_OPEN_TRANSACTION},
    {{.members = 2}, MINUTE, MINUTE, 0, true, LAG_OPEN_TRANSACTION},
    {{.members = 2}, MINUTE, MINUTE, SECOND, false, LAG_STUCK_PARTITION},
    {{.members = 2}, HOUR, 4 * MINUTE, 100 * SECOND, false, LAG_UNDECIDED},
    {{.members = 2}, HOUR, 5 * MINUTE, 100 * SECOND, false, LAG_STUCK_PARTITION},
    {{.members = 2}, HOUR, 9 * MINUTE, 0, false, LAG_UNDECIDED},
    {{.members = 2}, HOUR, 10 * MINUTE, 0, false, LAG_STUCK_PARTITION},
    {{.members = 2}, HOUR, 10 * MINUTE, HOUR, false, LAG_STUCK_PARTITION},
};

/* Each rule of lag_verdict.h that needs only one measurement gives its cause. */
TEST_EACH(lag_verdict, finds_the_cause, CAUSES)
{
    struct world w;

    world_init(&w, 1, 0);
    w.group = row->group;
    w.group.n_topics = 1;
    w.committed[0] =
        (struct partition_offset){.moved_ms = w.now_ms - row->unmoved_ms, .pace_ms = row->pace_ms};
    w.ages[0] = (struct record_age){.age_ms = row->age_ms, .is_unstable = row->is_unstable};
    CHECK_STR(judge(&w), row->cause);
    CHECK_EQ(w.verdict.row.age_ms, row->age_ms);
    world_drop(&w);
}

static const struct {
    int partitions, members, polls_in_a_turn;
} SLOW[] = {{1, 1, 1}, {2, 1, 3},  {3, 1, 5}, {3, 1, 20}, {6, 1, 1},
            {6, 1, 2}, {6, 1, 20}, {6, 2, 4}, {6, 3, 1}};

/* Each member commits 500 records every 100 s, 16 s after the previous member, and reads its partitions in turns. It is never called stuck, and
 * the speed is right, or isn't given. */
TEST_EACH(lag_verdict, a_slow_java_consumer_is_too_slow, SLOW)
{
    const int share = row->partitions / row->members;
    const double speed = 5 * row->members, error = row->members > 1 ? speed / 5 : 0.01;
    struct world w;

    world_init(&w, row->partitions, row->members);
    for (int s = 1; s < 6 * 3600; s++) {
        pass(&w, SECOND);
        for (int m = 0; m < row->members; m++)
            if (s >= 100 && s % 100 == 16 * m)
                commit(&w, m * share + (s / 100 - 1) / row->polls_in_a_turn % share, 500);
        if (s % (SAMPLE / SECOND) != 0)
            continue;
        CHECK_STR(judge(&w), s < 100 ? LAG_UNDECIDED : LAG_TOO_SLOW);
        const bool has_number = strstr(arena_str(&w.arena, w.verdict.row.detail), "records a second");
        CHECK(has_number || s < 700);
        CHECK(!has_number || (w.verdict.speed.read > speed - error && w.verdict.speed.read < speed + error));
        CHECK(!has_number || w.verdict.speed.written == row->partitions);
    }
    world_drop(&w);
}

/* A slow consumer that reads all partitions but one is stuck in that one. */
TEST(lag_verdict, a_partition_that_is_passed_over_is_stuck)
{
    struct world w;

    world_init(&w, 3, 1);
    for (int64_t ms = SAMPLE; ms < HOUR; ms += SAMPLE) {
        pass(&w, SAMPLE);
        commit(&w, 2 * (int)(ms / SAMPLE % 2), 10);
        CHECK_EQ(strcmp(judge(&w), LAG_STUCK_PARTITION) == 0, ms >= STUCK_MS);
    }
    CHECK_EQ(w.verdict.row.partition, 1);
    CHECK(strstr(arena_str(&w.arena, w.verdict.row.detail), "in one partition"));
    world_drop(&w);
}

/* A group whose consumer crashes at one record is stuck at that record, whether or not the consumer runs at the moment. */
TEST(lag_verdict, a_crash_loop_is_stuck_at_its_record)
{
    struct world w;

    world_init(&w, 1, 0);
    w.committed[0] = (struct partition_offset){.offset = 2, .moved_ms = w.now_ms, .pace_ms = 1};
    w.ages[0].age_ms = 1;
    CHECK_STR(judge(&w), "");
    pass(&w, SAMPLE);
    w.group.restarting_ms = SAMPLE;
    for (int i = 0; i < 100; i++) {
        pass(&w, SAMPLE);
        w.group.members = i % 3 == 1;
        CHECK_STR(judge(&w), LAG_STUCK_PARTITION);
        CHECK_EQ(w.verdict.row.offset, 2);
        CHECK(strstr(arena_str(&w.arena, w.verdict.row.detail), "its consumers keep restarting"));
    }
    w.group = (struct group_activity){.n_topics = 1};
    CHECK_STR(judge(&w), LAG_NO_MEMBERS);
    world_drop(&w);
}

/* A leader that responds late doesn't end a verdict. After a minute without a response, the lag is unknown. */
TEST(lag_verdict, a_late_leader_ends_no_verdict)
{
    struct world w;

    world_init(&w, 1, 1);
    pass(&w, STUCK_MS);
    CHECK_STR(judge(&w), LAG_STUCK_PARTITION);
    CHECK(!w.verdict.row.is_lower_bound);
    w.ages[0].age_ms = -1;
    for (int64_t ms = SAMPLE; ms < 2 * MINUTE; ms += SAMPLE) {
        pass(&w, SAMPLE);
        CHECK_STR(judge(&w), ms <= MINUTE ? LAG_STUCK_PARTITION : "");
        CHECK_EQ(w.verdict.row.age_ms, ms <= MINUTE ? MINUTE + STUCK_MS : -1);
        CHECK(w.verdict.row.is_lower_bound);
    }
    world_drop(&w);
}

/* A slow consumer gets its usual time for the first commit after it has started, and after it has finished a partition. */
TEST(lag_verdict, a_first_commit_may_take_a_while)
{
    struct world w;

    world_init(&w, 2, 0);
    w.committed[0].pace_ms = 100 * SECOND;
    pass(&w, HOUR);
    CHECK_STR(judge(&w), LAG_NO_MEMBERS);
    w.group.members = 1;
    for (int i = 0; i < 30; i++) {
        pass(&w, 100 * SECOND);
        CHECK(strcmp(judge(&w), LAG_STUCK_PARTITION) != 0);
        commit(&w, 0, 500);
        w.ages[0].age_ms *= i < 29;
        CHECK(strcmp(judge(&w), LAG_STUCK_PARTITION) != 0);
    }
    pass(&w, 100 * SECOND);
    CHECK_STR(judge(&w), LAG_TOO_SLOW);
    pass(&w, STUCK_MS);
    CHECK_STR(judge(&w), LAG_STUCK_PARTITION);
    world_drop(&w);
}

/* A loss is told once. Status goes on warning: while the group has members, or else for an hour. */
TEST(lag_verdict, a_loss_is_told_once)
{
    struct world w;

    world_init(&w, 1, 0);
    w.ages[0].retention_used = 900;
    (void)judge(&w);
    w.ages[0] = (struct record_age){.deleted = 500};
    (void)judge(&w);
    CHECK(!w.verdict.new_loss.text); /* Kafka Streams may have committed them meanwhile */
    CHECK_EQ(w.verdict.retention_warning, 900);
    (void)judge(&w);
    CHECK_STR(w.verdict.new_loss.text ?: "", "lost 500 unread records of t-0");
    for (int64_t ms = SAMPLE; ms < 2 * HOUR; ms += SAMPLE) {
        pass(&w, SAMPLE);
        w.ages[0] = (struct record_age){
            .age_ms = ms == MINUTE ? -1 : HOUR, .retention_used = 950, .deleted = 500 + ms};
        (void)judge(&w);
        CHECK(!w.verdict.new_loss.text);
        CHECK_EQ(w.verdict.retention_warning, ms < LOSS_WARNING_MS ? RETENTION_EXCEEDED : 0);
    }
    w.group.members = 1;
    (void)judge(&w);
    CHECK_EQ(w.verdict.row.lost_records, w.ages[0].deleted);
    CHECK_EQ(w.verdict.retention_warning, RETENTION_EXCEEDED);
    w.ages[0] = (struct record_age){0};
    (void)judge(&w);
    CHECK_EQ(w.verdict.row.lost_records + w.verdict.retention_warning, 0);
    world_drop(&w);
}

static const struct {
    int64_t step_ms;
    const char *trend;
} TRENDS[] = {{5000, "growing"}, {1000, "steady"}, {-5000, "shrinking"}};

/* The trend is that of the last minute, and the detail has both speeds. */
TEST_EACH(lag_verdict, follows_the_trend, TRENDS)
{
    const struct group_activity group = {.members = 1, .n_topics = 1};
    struct heap *heap = heap_new(false);
    struct lag_verdict v;
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    for (int i = 0; i < 2 * LAG_SAMPLES; i++) {
        const struct group_numbers topic = {.topic = SLICE("t"),
                                            .lag = 300 * i,
                                            .end = 450 * (uint64_t)i,
                                            .moved_ms = HOUR + i * SAMPLE,
                                            .behind.due_ms = 2 * HOUR,
                                            .oldest.age_ms = 5 * MINUTE + i * row->step_ms};

        v = lag_judge(&a, &group, &topic, i > 0 ? &v : NULL, HOUR + i * SAMPLE);
    }
    CHECK_STR(arena_str(&a, v.row.trend), row->trend);
    CHECK(strstr(arena_str(&a, v.row.detail), "read 10.0 records a second, and 30.0 are written"));
    arena_drop(&a);
    heap_drop(heap);
}

static const struct {
    struct group_numbers other;
    int64_t age_ms;
} OTHER_TOPICS[] = {
    {{.has_unknown_age = true}, -1},
    {{.has_unknown_age = true, .oldest.age_ms = MINUTE}, MINUTE},
    {{.is_left_over = true, .oldest.age_ms = MINUTE, .behind.retention_used = 900}, 2000},
};

/* A group isn't said to keep up while a partition can't be measured, nor to lag in a topic that it no longer reads. */
TEST_EACH(lag_verdict, another_topic_counts_as_far_as_it_is_known, OTHER_TOPICS)
{
    const struct group_numbers topics[] = {{.oldest.age_ms = 2000}, row->other};
    const struct group_activity group = {.members = 1, .n_topics = 2};
    struct heap *heap = heap_new(false);
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    const struct lag_verdict v = lag_judge(&a, &group, topics, NULL, 0);
    CHECK_EQ(v.row.age_ms, row->age_ms);
    CHECK(!v.retention_warning);
    arena_drop(&a);
    heap_drop(heap);
}
