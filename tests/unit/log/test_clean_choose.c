#include "log/clean/choose.h"
#include "tests/check.h"

/* Four closed segments of 100 bytes and 10 offsets each, and the active one. Timestamps rise by 1000 per segment. */
static const struct clean_segment five[] = {
    {.base = 0, .bytes = 100, .index_bytes = 24, .first_timestamp = 1000, .largest_timestamp = 1900},
    {.base = 10, .bytes = 100, .index_bytes = 24, .first_timestamp = 2000, .largest_timestamp = 2900},
    {.base = 20, .bytes = 100, .index_bytes = 24, .first_timestamp = 3000, .largest_timestamp = 3900},
    {.base = 30, .bytes = 100, .index_bytes = 24, .first_timestamp = 4000, .largest_timestamp = 4900},
    {.base = 40, .bytes = 50, .index_bytes = 0, .first_timestamp = 5000, .largest_timestamp = 5900},
};

static struct clean_view view(void)
{
    return (struct clean_view){.segments = five, .n = 5, .log_end = 45, .stable_end = 45, .checkpoint = -1};
}

static struct log_config config(void)
{
    return (struct log_config){.min_cleanable_dirty_ratio = 0.5,
                               .max_compaction_lag_ms = INT64_MAX,
                               .segment_bytes = 1 << 30,
                               .segment_index_bytes = 10 << 20};
}

/* In a log that was never compacted, the range to compact runs from the log's start up to the active segment. */
TEST(clean_choose, all_but_the_active_segment_is_dirty_at_first)
{
    struct clean_view v = view();
    struct log_config c = config();
    struct clean_range r = clean_range_of(&v, &c, 10000);

    CHECK(r.from == 0 && r.upto == 40 && r.dirty_bytes == 400 && r.clean_bytes == 0 && r.ratio == 1 && r.due);
}

/* Compaction is due when the fraction of the log's bytes that lie after the cleaner checkpoint exceeds min.cleanable.dirty.ratio. */
TEST(clean_choose, ratio_counts_from_the_checkpoint)
{
    struct clean_view v = view();
    struct log_config c = config();

    v.checkpoint = 20;
    struct clean_range r = clean_range_of(&v, &c, 10000);
    CHECK(r.from == 20 && r.clean_bytes == 200 && r.dirty_bytes == 200 && r.ratio == 0.5 && !r.due);
    c.min_cleanable_dirty_ratio = 0.49;
    CHECK(clean_range_of(&v, &c, 10000).due);
    v.checkpoint = 15; /* inside a segment: the whole segment counts as dirty */
    r = clean_range_of(&v, &c, 10000);
    CHECK(r.from == 15 && r.clean_bytes == 100 && r.dirty_bytes == 300);
    v.checkpoint = 40;
    r = clean_range_of(&v, &c, 10000);
    CHECK(r.from == 40 && r.upto == 40 && r.dirty_bytes == 0 && !r.due);
}

/* A cleaner checkpoint before the log's start or after its end is ignored. */
TEST(clean_choose, checkpoint_outside_the_log_is_ignored)
{
    struct clean_view v = view();
    struct log_config c = config();

    v.checkpoint = 46;
    CHECK_EQ(clean_range_of(&v, &c, 10000).from, 0);
    v.checkpoint = 5;
    v.log_start = 12;
    CHECK_EQ(clean_range_of(&v, &c, 10000).from, 12);
}

/* The range to compact ends before the segment that contains the first unstable offset. */
TEST(clean_choose, unstable_records_are_not_compacted)
{
    struct clean_view v = view();
    struct log_config c = config();

    v.stable_end = 30;
    CHECK_EQ(clean_range_of(&v, &c, 10000).upto, 30);
    v.stable_end = 29;
    CHECK_EQ(clean_range_of(&v, &c, 10000).upto, 20);
    v.stable_end = 0;
    CHECK_EQ(clean_range_of(&v, &c, 10000).upto, 0);
    CHECK(!clean_range_of(&v, &c, 10000).due);
}

/* No compaction is due if the cleaner checkpoint and the high watermark are in the same segment. */
TEST(clean_choose, not_due_if_the_first_dirty_segment_is_unstable)
{
    struct clean_view v = view();
    struct log_config c = config();

    v.checkpoint = 15;
    v.stable_end = 17;
    struct clean_range r = clean_range_of(&v, &c, 10000);
    CHECK(r.from == 15 && r.upto == 15 && r.dirty_bytes == 0 && !r.due);
}

/* Segments younger than min.compaction.lag.ms aren't compacted. A dirty segment older than max.compaction.lag.ms makes compaction due. */
TEST(clean_choose, min_and_max_compaction_lag_apply)
{
    struct clean_view v = view();
    struct log_config c = config();

    c.min_compaction_lag_ms = 1100;
    CHECK_EQ(clean_range_of(&v, &c, 5000).upto, 30); /* 3900 is old enough, 4900 isn't */
    CHECK_EQ(clean_range_of(&v, &c, 4999).upto, 20);
    c.min_compaction_lag_ms = 0;
    c.min_cleanable_dirty_ratio = 1;
    v.checkpoint = 10;
    c.max_compaction_lag_ms = 3000;
    CHECK(!clean_range_of(&v, &c, 5000).due);
    CHECK(clean_range_of(&v, &c, 5001).due);
    v.checkpoint = 20;
    CHECK(!clean_range_of(&v, &c, 5001).due);
}

/* Adjacent segments are merged as long as the result fits segment.bytes, segment.index.bytes and 2^31-1 offsets. */
TEST(clean_choose, merged_segments_stay_within_the_limits)
{
    struct clean_view v = view();
    struct log_config c = config();
    struct clean_segment far[] = {
        {.base = 0}, {.base = 10}, {.base = 1 + (int64_t)INT32_MAX}, {.base = 1LL << 40}};

    CHECK_EQ(clean_count_mergeable(&v, &c, 0, 40), 4);
    CHECK_EQ(clean_count_mergeable(&v, &c, 0, 25), 3);
    c.segment_bytes = 250;
    CHECK_EQ(clean_count_mergeable(&v, &c, 0, 40), 2);
    CHECK_EQ(clean_count_mergeable(&v, &c, 3, 40), 1);
    c.segment_bytes = 50;
    CHECK_EQ(clean_count_mergeable(&v, &c, 1, 40), 1);
    c.segment_bytes = 1000;
    c.segment_index_bytes = 72;
    CHECK_EQ(clean_count_mergeable(&v, &c, 0, 40), 3);
    c.segment_index_bytes = 1000;
    v = (struct clean_view){.segments = far, .n = 4, .log_end = 1LL << 40};
    CHECK_EQ(clean_count_mergeable(&v, &c, 0, 1LL << 40), 2);
}

/* Compaction merges at most CLEAN_GROUP_MAX segments into one, however small they are, because a cancellation waits until their
 * files are replaced. */
TEST(clean_choose, number_of_merged_segments_is_limited)
{
    struct clean_segment tiny[2 * CLEAN_GROUP_MAX] = {{0}};
    struct clean_view v = {.segments = tiny, .n = 2 * CLEAN_GROUP_MAX, .log_end = 2 * CLEAN_GROUP_MAX};
    struct log_config c = config();

    for (uint32_t i = 0; i < v.n; i++)
        tiny[i].base = i;
    CHECK_EQ(clean_count_mergeable(&v, &c, 0, v.log_end), CLEAN_GROUP_MAX);
}
