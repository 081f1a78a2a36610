/* Tests the rules for the backup of one partition (broker/services/backup/series.h). */
#include "broker/services/backup/series.h"
#include "tests/check.h"

enum { EPOCH = 5, MIB = 1 << 20, WEEK_MS = 604800000 };

static struct series_source source;

/* It has the offsets from 10 to 20. */
static struct series sample(void)
{
    struct series s = {0};

    series_set_goal(&s, &(struct series_goal){{.end = 20, .leader_epoch = EPOCH, .is_trusted = true}, 10, 10},
                    &source);
    CHECK(series_add_run(&s, &(struct run){.first = 10, .end = 20, .bytes = 100, .series = s.saved.series}));
    CHECK(series_is_complete(&s));
    return s;
}

static const struct {
    struct series_goal goal;
    int64_t start, runs_from;
    enum { CONTINUES, NEEDS_PROOF, NEW_BASE, LOST } result;
} GOALS[] = {
    {{{.end = 30, .leader_epoch = EPOCH}, 15, 15}, 15, 15, CONTINUES},
    {{{.end = 30, .leader_epoch = EPOCH}, 10, 15}, 10, 15, CONTINUES}, /* some is tiered */
    {{{.end = 20, .leader_epoch = EPOCH + 1}, 0, 0},
     10,
     10,
     NEEDS_PROOF}, /* the new leader has deleted less */
    {{{.end = 20, .leader_epoch = EPOCH - 1}, 10, 10}, 10, 10, NEEDS_PROOF},
    {{{.end = 30, .leader_epoch = EPOCH}, 25, 25}, 25, 25, NEW_BASE}, /* retention has overtaken it */
    {{{.end = 30, .leader_epoch = EPOCH}, 0, 5}, 0, 5, NEW_BASE}, /* neither it nor the tier has 5 to 10 */
    {{{.end = 19, .leader_epoch = EPOCH + 1}, 0, 0}, 0, 0, LOST},
    {{{.end = 30, .leader_epoch = EPOCH, .amendments = 1}, 10, 10}, 10, 10, LOST},
};

/* A series goes on only if it fits the log, and another leader epoch has to prove that. */
TEST_EACH(backup_series, continues_only_if_the_log_does, GOALS)
{
    struct series s = sample();
    const uint64_t id = s.saved.series;

    CHECK_EQ(series_set_goal(&s, &row->goal, &source), row->result != LOST);
    CHECK_EQ(s.saved.series != id, row->result >= NEW_BASE);
    CHECK_EQ(series_is_proven(&s), row->result != NEEDS_PROOF);
    CHECK_EQ(s.saved.start, row->start);
    CHECK_EQ(s.saved.runs_from, row->runs_from);
    CHECK_EQ(s.saved.end, row->result >= NEW_BASE ? row->runs_from : 20);
}

/* Runs have no gap, don't overlap, and don't pass the cut. Only the first may begin early. */
TEST(backup_series, takes_only_runs_that_fit)
{
    struct series s = sample();

    s.goal.log.end = 30;
    CHECK(!series_add_run(&s, &(struct run){.first = 21, .end = 30, .series = s.saved.series}));
    CHECK(!series_add_run(&s, &(struct run){.first = 19, .end = 30, .series = s.saved.series}));
    CHECK(!series_add_run(&s, &(struct run){.first = 20, .end = 31, .series = s.saved.series}));
    CHECK(!series_add_run(&s, &(struct run){.first = 20, .end = 30, .series = s.saved.series + 1}));
    series_begin_base(&s, &source);
    CHECK(series_add_run(&s, &(struct run){.first = 8, .end = 30, .series = s.saved.series}));
}

static const struct {
    int32_t n_runs;
    int64_t mib, weeks;
    bool is_compacted; /* to one MiB */
    enum renewal result;
} RENEWALS[] = {
    {100, 1, 0, false, RENEWAL_NONE},      {1000, 1, 0, false, RENEWAL_DUE},
    {1000, 1000, 0, false, RENEWAL_NONE},  {1000, 1000, 2, false, RENEWAL_DUE},
    {100, 1000, 9, false, RENEWAL_NONE},   {6000, 1000, 0, false, RENEWAL_DUE},
    {10, 2, 0, true, RENEWAL_NONE},        {10, 3, 0, true, RENEWAL_DUE},
    {100, 1000, 0, true, RENEWAL_OVERDUE},
};

/* A series is renewed if it is scattered, keeps old packs, or is far larger than its log; but never from a log in doubt. */
TEST_EACH(backup_series, is_renewed_when_that_pays, RENEWALS)
{
    const struct renewal_limits limits = {row->weeks * WEEK_MS, WEEK_MS, 5000};
    struct series s = sample();

    s.saved.n_runs = row->n_runs;
    s.saved.bytes = row->mib * MIB;
    s.goal.log.bytes = MIB;
    CHECK_EQ(series_renewal(&s, row->is_compacted, &limits), row->result);
    s.goal.log.is_trusted = false;
    CHECK_EQ(series_renewal(&s, row->is_compacted, &limits), RENEWAL_NONE);
}

/* Series that have begun together aren't all renewed at once. */
TEST(backup_series, renewals_are_spread)
{
    const struct renewal_limits limits = {WEEK_MS / 2 * 3, WEEK_MS, INT64_MAX};
    int n = 0;

    for (int i = 0; i < 1000; i++) {
        const struct series s = sample();

        n += series_renewal(&s, false, &limits) == RENEWAL_DUE;
    }
    CHECK(n > 400 && n < 600);
}
