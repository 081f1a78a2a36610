/* Tests the rules for the backup of one partition (broker/services/backup/chain.h). */
#include "broker/services/backup/chain.h"
#include "tests/check.h"

enum { EPOCH = 5, MIB = 1 << 20, WEEK_MS = 604800000 };

static struct chain_source source;

/* It has the offsets from 10 to 20. */
static struct chain sample(void)
{
    struct chain s = {0};

    chain_set_goal(&s, &(struct chain_goal){{.end = 20, .leader_epoch = EPOCH, .is_trusted = true}, 10, 10},
                   &source);
    CHECK(chain_add_run(&s, &(struct run){.first = 10, .end = 20, .bytes = 100, .chain = s.saved.chain}));
    CHECK(chain_is_complete(&s));
    return s;
}

static const struct {
    struct chain_goal goal;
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

/* A chain goes on only if it fits the log, and another leader epoch has to prove that. */
TEST_EACH(backup_chain, continues_only_if_the_log_does, GOALS)
{
    struct chain s = sample();
    const uint64_t id = s.saved.chain;

    CHECK_EQ(chain_set_goal(&s, &row->goal, &source), row->result != LOST);
    CHECK_EQ(s.saved.chain != id, row->result >= NEW_BASE);
    CHECK_EQ(chain_is_proven(&s), row->result != NEEDS_PROOF);
    CHECK_EQ(s.saved.start, row->start);
    CHECK_EQ(s.saved.runs_from, row->runs_from);
    CHECK_EQ(s.saved.end, row->result >= NEW_BASE ? row->runs_from : 20);
}

/* Runs have no gap, don't overlap, and don't pass the cut. Only the first may begin early. */
TEST(backup_chain, takes_only_runs_that_fit)
{
    struct chain s = sample();

    s.goal.log.end = 30;
    CHECK(!chain_add_run(&s, &(struct run){.first = 21, .end = 30, .chain = s.saved.chain}));
    CHECK(!chain_add_run(&s, &(struct run){.first = 19, .end = 30, .chain = s.saved.chain}));
    CHECK(!chain_add_run(&s, &(struct run){.first = 20, .end = 31, .chain = s.saved.chain}));
    CHECK(!chain_add_run(&s, &(struct run){.first = 20, .end = 30, .chain = s.saved.chain + 1}));
    chain_begin_base(&s, &source);
    CHECK(chain_add_run(&s, &(struct run){.first = 8, .end = 30, .chain = s.saved.chain}));
}

static const struct {
    int32_t n_runs;
    int64_t mib, weeks;
    enum lifetime lifetime; /* a compacted log has one MiB */
    enum renewal result;
} RENEWALS[] = {
    {100, 1, 0, LIFETIME_UNLIMITED, RENEWAL_NONE},
    {1000, 1, 0, LIFETIME_SHORTEST, RENEWAL_DUE},
    {1000, 1000, 0, LIFETIME_UNLIMITED, RENEWAL_NONE},
    {1000, 1000, 2, LIFETIME_UNLIMITED, RENEWAL_DUE},
    {100, 1000, 9, LIFETIME_UNLIMITED, RENEWAL_NONE},
    {30000, 4000, 9, LIFETIME_COMPACTED - 1, RENEWAL_NONE},
    {10, 2, 0, LIFETIME_COMPACTED, RENEWAL_NONE},
    {10, 3, 0, LIFETIME_COMPACTED, RENEWAL_DUE},
    {100, 1000, 0, LIFETIME_COMPACTED, RENEWAL_OVERDUE},
};

/* A chain is renewed if it is scattered, keeps old packs for ever, or is far larger than its log; but never from a log in doubt. */
TEST_EACH(backup_chain, is_renewed_when_that_pays, RENEWALS)
{
    struct chain s = sample();

    s.saved.n_runs = row->n_runs;
    s.saved.bytes = row->mib * MIB;
    s.goal.log.bytes = MIB;
    CHECK_EQ(chain_renewal(&s, row->lifetime, row->weeks * WEEK_MS, WEEK_MS), row->result);
    s.goal.log.is_trusted = false;
    CHECK_EQ(chain_renewal(&s, row->lifetime, row->weeks * WEEK_MS, WEEK_MS), RENEWAL_NONE);
}

/* Chains that have begun together aren't all renewed at once. */
TEST(backup_chain, renewals_are_spread)
{
    int n = 0;

    for (int i = 0; i < 1000; i++) {
        const struct chain s = sample();

        n += chain_renewal(&s, LIFETIME_UNLIMITED, WEEK_MS / 2 * 3, WEEK_MS) == RENEWAL_DUE;
    }
    CHECK(n > 400 && n < 600);
}

static const struct {
    int64_t tier_start, tier_end;
    int64_t start, runs_from, end;
} JOINS[] = {{0, 15, 0, 15, 20},
             {0, 10, 0, 10, 20},
             {5, 30, 5, 30, 30},
             {0, 5, 10, 10, 20} /* a gap */,
             {15, 15, 10, 10, 20}};

/* A partition that wasn't marked gets its tiered records and what was uploaded after them, without a gap. */
TEST_EACH(backup_chain, joins_the_tier_without_a_gap, JOINS)
{
    const struct chain s = sample();
    uint8_t catalog[OBJECT_REF_BYTES];

    object_ref_encode(&(struct object_ref){.id.kind = OBJECT_CATALOG}, catalog);
    const struct point_partition p =
        chain_join_tier(&s, &(struct image_tier){.start = row->tier_start,
                                                 .end = row->tier_end,
                                                 .catalog = slice_of(catalog, sizeof(catalog))});
    CHECK(p.start == row->start && p.runs_from == row->runs_from && p.end == row->end);
    CHECK_EQ(p.catalog.id.kind != 0, p.start < p.runs_from);
}
