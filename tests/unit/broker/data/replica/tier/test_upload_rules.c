/* Ten offsets take 100 bytes and 100 ms. The bucket has two runs, up to 20. The log goes on to 50, at the time 1000. */
#include "broker/data/replica/tier/upload_rules.h"
#include "tests/check.h"

struct world {
    struct log_config settings;
    struct image_tier tier;
    struct extent v[3];
    struct extents segments;
    struct tier_facts f;
};

static void begin(struct world *w)
{
    *w = (struct world){
        .settings = {.cleanup_delete = true, .retention_ms = -1, .retention_bytes = -1, .copy_lag_bytes = -1},
        .tier = {.end = 20,
                 .bytes = 200,
                 .max_timestamp = 200,
                 .oldest_end = 10,
                 .oldest_bytes = 100,
                 .oldest_timestamp = 100},
        .v = {{20, 30, 100, 300}, {30, 40, 100, 400}, {40, 50, 100, 500}},
        .segments = {.v = w->v, .n = 3},
        .f = {&w->settings, &w->tier, &w->segments, .local_start = 20, .trusted_end = INT64_MAX, .hw = 50,
              .last_stable = 50, .now_ms = 1000}};
}

static const struct {
    int64_t last_stable, lag_ms, lag_bytes, end;
} UPLOADS[] = {{50, 0, -1, 40},  {39, 0, -1, 30},    {29, 0, -1, 0},    {50, 700, -1, 30},
               {50, 701, -1, 0}, {50, 701, 200, 30}, {50, -1, 100, 40}, {50, -1, -1, 0}};

/* Closed, stable segments are uploaded once either lag has passed. */
TEST_EACH(upload_rules, segments_become_due, UPLOADS)
{
    struct world w;

    begin(&w);
    w.f.last_stable = row->last_stable;
    w.settings.copy_lag_ms = row->lag_ms;
    w.settings.copy_lag_bytes = row->lag_bytes;
    CHECK_EQ(tier_plan(&w.f).upload_end, row->end);
    w.settings.copy_disabled = true;
    CHECK_EQ(tier_plan(&w.f).upload_end, 0);
}

static const struct {
    int64_t ms, bytes, hw, trusted_end, start;
    bool trims;
} RETENTION[] = {{900, 401, 50, 50, -1, false}, {899, -1, 50, 50, -1, true},  {-1, 400, 50, 50, -1, true},
                 {-1, 400, 50, 40, -1, false},  {799, -1, 50, 50, 20, false}, {-1, 200, 50, 50, 30, false},
                 {1, -1, 50, 50, 50, false},    {1, -1, 49, 50, 40, false},   {1, -1, 50, 0, 20, false}};

/* Retention counts the bucket and the log together, but no segment that is in doubt. */
TEST_EACH(upload_rules, records_expire, RETENTION)
{
    struct world w;

    begin(&w);
    w.settings.retention_ms = row->ms;
    w.settings.retention_bytes = row->bytes;
    w.f.hw = row->hw;
    w.f.trusted_end = row->trusted_end;
    CHECK_EQ(tier_plan(&w.f).start, row->start);
    CHECK_EQ(tier_plan(&w.f).trims, row->trims);
    w.settings.cleanup_delete = false;
    CHECK(tier_plan(&w.f).start < 0 && !tier_plan(&w.f).trims);
}

/* A tier that a tool has installed without its timestamps expires only by its catalog. */
TEST(upload_rules, unknown_ages_are_read)
{
    struct world w;

    begin(&w);
    w.tier = (struct image_tier){.end = 20};
    w.settings.retention_ms = 950;
    CHECK(tier_plan(&w.f).start < 0 && tier_plan(&w.f).trims);
}

/* A hole isn't skipped, and the records before it stay. */
TEST(upload_rules, a_hole_stops_everything)
{
    struct world w;

    begin(&w);
    w.f.local_start = 25;
    w.f.is_start_confirmed = true;
    CHECK(tier_plan(&w.f).has_hole && tier_plan(&w.f).start < 0);
    w.f.is_start_confirmed = false;
    w.settings.retention_ms = 1;
    const struct tier_plan plan = tier_plan(&w.f);
    CHECK(plan.has_hole && plan.start < 0 && !plan.trims && !plan.upload_end);
}

/* A log that may have lost its first segments doesn't set the partition's start. */
TEST(upload_rules, the_first_start_is_confirmed)
{
    struct world w;

    begin(&w);
    w.f.tier = NULL;
    CHECK_EQ(tier_plan(&w.f).start, -1);
    w.f.is_start_confirmed = true;
    CHECK_EQ(tier_plan(&w.f).start, 20);
}

static const struct {
    int budget;
    int64_t second_size, retention_ms, end;
    int budget_left;
} RUNS[] = {{2, 100, -1, 30, 1},  {1, 100, -1, 40, 0}, {0, 100, -1, 0, 0}, {0, SMALL_PACK_BYTES, -1, 40, 0},
            {1, 100, 800, 40, 0}, {1, 100, 799, 30, 0}};

/* Within the budget, a run ends with its segment. Beyond it, small segments of about the same age share a run, or wait. */
TEST_EACH(upload_rules, small_segments_share_a_run_or_wait, RUNS)
{
    int budget = row->budget;
    struct world w;

    begin(&w);
    w.v[1].size = row->second_size;
    w.settings.retention_ms = row->retention_ms;
    CHECK_EQ(tier_next_run_end(&w.settings, &w.segments, 40, &budget), row->end);
    CHECK_EQ(budget, row->budget_left);
}
