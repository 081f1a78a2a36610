/* Tests the decisions about unverified logs. */
#include "broker/data/replica/repair/comparison_rules.h"
#include "tests/check.h"

enum subject { START, RECORDS, GAP, PURGE };
enum { END = 9 };

/* One letter for each other replica. s: it has the same; d: it differs; D: it differs and is verified; b: it is behind; x: it is damaged;
 * u: it differs, but lags; r: it was rewritten meanwhile; -: it is down; m: it has the same, but may have missed a purge;
 * c: it differs in batches that it has copied, and suspects. */
static const struct {
    enum subject subject;
    const char *others;
    int verdict;
} votes[] = {
    {RECORDS, "", VERDICT_RIGHT},     {RECORDS, "ds", VERDICT_RIGHT},    {RECORDS, "-s", VERDICT_RIGHT},
    {RECORDS, "d", VERDICT_DISPUTED}, {RECORDS, "d-", VERDICT_OPEN},     {RECORDS, "dd", VERDICT_WRONG},
    {RECORDS, "D-", VERDICT_WRONG},   {RECORDS, "bb", VERDICT_OPEN},     {RECORDS, "xb", VERDICT_RIGHT},
    {RECORDS, "x-", VERDICT_OPEN},    {RECORDS, "xd", VERDICT_DISPUTED}, {GAP, "d", VERDICT_WRONG},
    {GAP, "ds", VERDICT_RIGHT},       {GAP, "--", VERDICT_OPEN},         {GAP, "d-", VERDICT_WRONG},
    {GAP, "b", VERDICT_WRONG},        {START, "Ds", VERDICT_RIGHT},      {START, "D-", VERDICT_WRONG},
    {START, "dd", VERDICT_WRONG},     {START, "--", VERDICT_OPEN},       {PURGE, "sD", VERDICT_WRONG},
    {PURGE, "s-", VERDICT_OPEN},      {PURGE, "ss", VERDICT_RIGHT},      {RECORDS, "mD", VERDICT_WRONG},
    {RECORDS, "m-", VERDICT_OPEN},    {RECORDS, "mm", VERDICT_RIGHT},    {RECORDS, "xc", VERDICT_RIGHT},
    {RECORDS, "bc", VERDICT_DISPUTED}};

static struct opinion opinion_of_letter(char letter)
{
    static const enum vote of_letter[] = {
        ['s'] = VOTE_FOR,     ['d'] = VOTE_AGAINST, ['D'] = VOTE_AGAINST, ['u'] = VOTE_UNSURE,
        ['b'] = VOTE_ABSTAIN, ['x'] = VOTE_ABSTAIN, ['m'] = VOTE_FOR,     ['c'] = VOTE_AGAINST};

    return (struct opinion){.facts = {.has_answered = letter != '-',
                                      .agrees = letter != '-',
                                      .is_verified = letter == 'D',
                                      .is_damaged = letter == 'x',
                                      .missed_purges_below = letter == 'm' ? END : 0,
                                      .suspect = {0, letter == 'c' ? END : 0},
                                      .end = END},
                            .is_running = letter != '-',
                            .vote = of_letter[(int)letter],
                            .difference = {2, END}};
}

/* One replica confirms a log. One bad disk can't refute it, and missing records are copied without waiting for all. */
TEST_EACH(comparison_rules, the_other_replicas_decide, votes)
{
    struct opinion others[2];
    struct comparison_case c = {
        .own = {.start = 1, .end = END, .missed_purges_below = row->subject == PURGE ? END : 0},
        .others = others,
        .offsets = {1, END},
        .gap = {2, row->subject == GAP ? 3 : 0}};

    for (const char *letter = row->others; *letter; letter++)
        others[c.n_others++] = opinion_of_letter(*letter);
    CHECK_EQ((row->subject == START ? comparison_judge_start(&c) : comparison_judge_records(&c)).kind,
             row->verdict);
}

static const struct {
    const char *others;
    bool is_stuck;
} waits[] = {{"--", true},  {"b-", true},  {"d-", true},  {"d", true},
             {"db", false}, {"u-", false}, {"rr", false}, {"D-", false}};

/* Readers wait as long as the replicas that run can still decide, and no longer. */
TEST_EACH(comparison_rules, readers_wait_while_a_decision_can_come, waits)
{
    struct opinion others[2];
    struct comparison_case c = {.others = others};

    for (const char *letter = row->others; *letter; letter++)
        others[c.n_others++] = opinion_of_letter(*letter);
    CHECK_EQ(comparison_is_stuck(&c), row->is_stuck);
}

static const struct {
    char third;
    bool has_gap;
    int verdict;
} beginnings[] = {{'-', false, VERDICT_RIGHT}, {'D', false, VERDICT_WRONG}, {'d', true, VERDICT_WRONG},
                  {'b', true, VERDICT_WRONG},  {'-', true, VERDICT_OPEN},   {'s', true, VERDICT_RIGHT}};

/* An equal replica that has deleted more records hides no gap or difference before its start. */
TEST_EACH(comparison_rules, a_replica_confirms_only_what_it_has, beginnings)
{
    struct opinion others[] = {opinion_of_letter('s'), opinion_of_letter(row->third)};
    struct comparison_case c = {.own.end = END, .others = others, .n_others = 1, .offsets = {0, END}};

    others[0].facts.start = 5;
    others[0].equal = (struct offset_range){5, END};
    CHECK(!comparison_is_confirmed_by(&c, &others[0]));
    c.n_others++;
    c.gap = (struct offset_range){2, row->has_gap ? 3 : 0};
    CHECK_EQ(comparison_judge_records(&c).kind, row->verdict);
}

/* A compacted leader whose last segments are lost doesn't wait for followers that can never reach its end. */
TEST(comparison_rules, a_final_gap_that_nobody_has_passed_is_damage)
{
    struct opinion o = opinion_of_letter('u');
    const struct comparison_case c = {
        .own = {.may_be_compacted = true, .end = END}, .others = &o, .n_others = 1, .final_gap = {4, END}};

    CHECK_EQ(comparison_judge_records(&c).kind, VERDICT_OPEN);
    o.facts.end = 5;
    CHECK_EQ(comparison_judge_records(&c).kind, VERDICT_WRONG);
    CHECK_EQ(comparison_judge_records(&c).wrong.first, 4);
    o.vote = VOTE_SILENT;
    CHECK_EQ(comparison_judge_records(&c).kind, VERDICT_OPEN);
}

/* Kafka doesn't tell its end. If it contested the gaps beyond it, it could never catch up and decide. */
TEST(comparison_rules, a_kafka_follower_contests_only_what_it_has)
{
    struct opinion o = {
        .facts = {.has_answered = true, .end = INT64_MAX}, .fetched_end = 3, .vote = VOTE_UNSURE};
    const struct comparison_case c = {.own.may_be_compacted = true, .others = &o, .n_others = 1};

    CHECK_EQ(comparison_judge_records(&c).contested_end, 3);
}

/* After a crash a follower seems to have caught up, while the others have compacted with records that it has yet to get. */
TEST(comparison_rules, keys_differ_only_beyond_all_compaction)
{
    const struct log_compare done = {.order = {.depth = COMPARE_KEYS, .offsets = {0, END}},
                                     .result = COMPARE_DIFFERS,
                                     .differs_in_keys = true};

    for (int64_t bound = END; bound <= END + 1; bound++) {
        const struct comparison_case c = {.own.end = END, .compaction_bound = bound};
        struct opinion o = opinion_of_letter('D');
        struct compare_order next;

        CHECK(comparison_vote_on_records(&c, &o, &done, &next));
        CHECK_EQ(o.vote, bound == END ? VOTE_AGAINST : VOTE_UNSURE);
    }
}

/* Retention explains a later start only if every batch before it has expired, in whatever order their timestamps are. That also holds if the
 * other replica tells its start only at an offset that it has. */
TEST(comparison_rules, one_unexpired_batch_refutes_a_start)
{
    const struct comparison_case c = {.own.start = 4, .expired_ms = 100};
    struct heap *heap = heap_new(false);
    struct batch_spec spec;
    struct bytes batch;

    bytes_init(&batch, heap);
    for (int i = 0; i < 2 * c.own.start; i++) {
        const int unexpired = 1 + i / 2, is_kafka = i % 2;
        struct opinion o = {.facts = {.agrees = true, .start = is_kafka ? -1 : 1, .end = INT64_MAX}};
        struct repair_piece piece = {.is_lacking = true, .end = is_kafka ? INT64_MAX : 1};

        for (int64_t offset = 0; !comparison_vote_on_start(&c, &o, &piece, &offset); o.facts.start = 1) {
            batch_spec_init(&spec);
            spec.base_offset = offset;
            spec.v = &(struct batch_record){.timestamp = offset == unexpired ? 100 : 99};
            spec.n = 1;
            batch.len = 0;
            batch_build(NULL, &spec, &batch);
            piece = (struct repair_piece){.end = offset + 1, .batches = bytes_slice(&batch)};
        }
        CHECK_EQ(o.vote, unexpired < c.own.start ? VOTE_AGAINST : VOTE_FOR);
    }
    bytes_drop(&batch);
    heap_drop(heap);
}

static const struct {
    struct replica_facts other;
    enum vote vote;
} lacking[] = {{{.start = 0, .end = 1}, VOTE_AGAINST},
               {{.start = -1, .end = INT64_MAX}, VOTE_ABSTAIN},
               {{.start = -1, .end = INT64_MAX, .agrees = true}, VOTE_FOR}};

/* A replica that ends before our start doesn't confirm it. Kafka doesn't say why it lacks an offset, so it has to be in sync. */
TEST_EACH(comparison_rules, a_replica_that_is_behind_confirms_no_start, lacking)
{
    const struct comparison_case c = {.own.start = 28, .expired_ms = -1};
    const struct repair_piece piece = {.end = INT64_MAX, .is_lacking = true};
    struct opinion o = {.facts = row->other};

    for (int64_t offset = 0; !comparison_vote_on_start(&c, &o, &piece, &offset);)
        CHECK_EQ(offset, 27);
    CHECK_EQ(o.vote, row->vote);
}

/* A compacted log that lags may yet miss a tombstone, and its keys may be outdated. It is neither confirmed nor refuted. */
TEST(comparison_rules, a_compacted_log_catches_up_first)
{
    const struct comparison_case c = {
        .own = {.may_be_compacted = true, .end = END}, .offsets = {0, END}, .lags = true};
    struct opinion o = opinion_of_letter('D');
    struct log_compare done = {.order = comparison_first_order(&c, &o.facts), .result = COMPARE_EQUAL};
    struct compare_order next;

    CHECK(comparison_vote_on_records(&c, &o, &done, &next) && o.vote == VOTE_ABSTAIN);
    done.result = COMPARE_DIFFERS;
    CHECK(comparison_vote_on_records(&c, &o, &done, &next) && o.vote == VOTE_UNSURE);
}

/* A log's own copy doesn't confirm it, however long the third replica is down. That one may have the only right records. */
TEST(comparison_rules, no_timeout_lets_a_copy_confirm_its_original)
{
    struct opinion others[] = {opinion_of_letter('s'), opinion_of_letter('-')};
    const struct comparison_case c = {
        .own.end = END, .others = others, .n_others = 2, .has_timed_out = true, .offsets = {1, END}};

    others[0].facts.suspect = c.offsets;
    CHECK(comparison_judge_records(&c).kind == VERDICT_OPEN);
    others[1] = opinion_of_letter('b');
    CHECK(comparison_judge_records(&c).kind == VERDICT_RIGHT);
}

/* All three suspect their batches, and both followers contradict the leader. They win, even if one of them is unverified. */
TEST(comparison_rules, an_unverified_replica_counts_for_the_majority)
{
    struct opinion others[] = {opinion_of_letter('D'), opinion_of_letter('d')};
    struct comparison_case c = {.own = {.id = 1, .is_verified = true, .end = END},
                                .others = others,
                                .n_others = 2,
                                .leader = 1,
                                .offsets = {1, END}};

    others[0].facts.suspect = others[1].facts.suspect = c.offsets;
    others[0].cause = others[1].cause = (struct offset_range){2, 3};
    CHECK(comparison_judge_records(&c).kind == VERDICT_OPEN);
    c.leader = others[0].facts.id = 2;
    others[1].vote = VOTE_FOR;
    CHECK(comparison_judge_records(&c).kind == VERDICT_RIGHT);
}

/* Three replicas with three versions of suspect batches have no majority. The first difference is decided all the same. */
TEST(comparison_rules, three_versions_are_no_deadlock)
{
    struct opinion others[] = {opinion_of_letter('D'), opinion_of_letter('D')};
    const struct comparison_case c = {
        .own = {.is_verified = true, .end = END}, .others = others, .n_others = 2, .offsets = {1, END}};

    others[0].facts.suspect = others[1].facts.suspect = c.offsets;
    others[0].cause = others[1].cause = (struct offset_range){2, 3};
    CHECK_EQ(comparison_judge_records(&c).right_below, 0);
    others[0].cause = (struct offset_range){7, 8};
    CHECK_EQ(comparison_judge_records(&c).right_below, 7);
    others[0].facts.is_verified = false;
    CHECK_EQ(comparison_judge_records(&c).right_below, 7);
    others[0].facts.is_verified = true;
    others[0].facts.may_be_compacted = true;
    CHECK(comparison_judge_records(&c).kind == VERDICT_OPEN && comparison_judge_records(&c).right_below == 0);
    others[0].facts.suspect.first = 5;
    CHECK(comparison_judge_records(&c).kind == VERDICT_WRONG);
}

/* A log is right against a copy of a damaged replica, although it has copied later batches from there itself. */
TEST(comparison_rules, the_first_difference_shows_who_has_copied_damage)
{
    struct opinion others[] = {opinion_of_letter('x'), opinion_of_letter('c')};
    struct comparison_case c = {
        .own = {.end = END, .suspect = {5, END}}, .others = others, .n_others = 2, .offsets = {1, 5}};

    others[1].cause = (struct offset_range){2, 3};
    CHECK(comparison_judge_records(&c).kind == VERDICT_RIGHT);
    c.own.suspect.first = 2;
    CHECK(comparison_judge_records(&c).kind == VERDICT_DISPUTED);
}

/* The damage of the others confirms a log only after they have had time for their repair. */
TEST(comparison_rules, damaged_replicas_get_time_to_vote)
{
    struct opinion others[] = {opinion_of_letter('x'), opinion_of_letter('x')};
    struct comparison_case c = {.own.end = END, .others = others, .n_others = 2, .offsets = {1, END}};

    for (int is_verified = 0; is_verified <= 1; is_verified++) {
        c.own.is_verified = is_verified;
        c.awaits_agreement = true;
        CHECK(comparison_judge_records(&c).kind == VERDICT_OPEN);
        c.awaits_agreement = false;
        CHECK(comparison_judge_records(&c).kind == VERDICT_RIGHT);
    }
}

/* A compacted replica that can't catch up votes against suspect batches that differ from its own. Its keys don't count. */
TEST(comparison_rules, a_replica_that_stays_behind_votes_on_suspect_batches)
{
    const struct comparison_case c = {.own = {.is_verified = true, .may_be_compacted = true, .end = END + 1},
                                      .offsets = {0, END + 1},
                                      .hw = END + 1};
    struct opinion o = opinion_of_letter('u');
    struct log_compare done = {.order = comparison_first_order(&c, &o.facts), .result = COMPARE_DIFFERS};
    struct compare_order next;

    CHECK(!comparison_vote_on_records(&c, &o, &done, &next));
    done.order = next;
    CHECK(comparison_vote_on_records(&c, &o, &done, &next) && o.vote == VOTE_AGAINST);
    done.differs_in_keys = true;
    CHECK(comparison_vote_on_records(&c, &o, &done, &next) && o.vote == VOTE_UNSURE);
}

/* The same for an unverified leader. What that replica hasn't reached can't stay either, and is set aside. */
TEST(comparison_rules, a_replica_that_stays_behind_votes_on_its_leader)
{
    const struct comparison_case c = {.own = {.may_be_compacted = true, .end = END + 1},
                                      .offsets = {0, END + 1}};
    struct opinion o = opinion_of_letter('u');
    struct log_compare done = {.order = comparison_first_order(&c, &o.facts), .result = COMPARE_DIFFERS};
    struct compare_order next;

    CHECK(!comparison_vote_on_records(&c, &o, &done, &next));
    done.order = next;
    CHECK(comparison_vote_on_records(&c, &o, &done, &next) && o.vote == VOTE_AGAINST);
    CHECK_EQ(o.difference.end, END + 1);
    CHECK(comparison_explain(&(struct comparison_case){.others = &o, .n_others = 1}, o.difference)
              .exceeds_other_log);
}

/* The gaps of a log that may have missed a marker are suspected, but not those of its new copy, or it might be copied for ever. */
TEST(comparison_rules, a_new_copy_is_not_suspected)
{
    const struct comparison_case c = {
        .own = {.may_be_compacted = true, .end = END, .compacted_below = 5, .missed_purges_below = 4},
        .copied_below = 2};
    const struct log_compare done = {.result = COMPARE_DIFFERS};
    struct opinion o = opinion_of_letter('d');
    struct compare_order next;

    CHECK(!comparison_vote_on_records(&c, &o, &done, &next));
    CHECK(next.unexplained.first == c.copied_below && next.unexplained.end == END);
}

static const struct {
    const char *others; /* d and D only suspect the log */
    int verdict;
} suspicions[] = {{"dD", VERDICT_WRONG},
                  {"dd", VERDICT_OPEN},
                  {"dx", VERDICT_OPEN},
                  {"dm", VERDICT_OPEN},
                  {"ds", VERDICT_RIGHT}};

/* An unverified replica neither confirms nor refutes a log that may lack an abort marker. */
TEST_EACH(comparison_rules, a_suspected_log_waits_for_a_verified_replica, suspicions)
{
    const struct log_compare done = {.order = {.depth = COMPARE_KEYS, .offsets = {0, END}},
                                     .result = COMPARE_DIFFERS,
                                     .differs_in_keys = true,
                                     .is_only_suspected = true};
    struct opinion others[] = {opinion_of_letter(row->others[0]), opinion_of_letter(row->others[1])};
    const struct comparison_case c = {
        .own = {.may_be_compacted = true, .end = END}, .others = others, .n_others = 2, .offsets = {0, END}};
    struct compare_order next;

    for (int i = 0; i < c.n_others; i++)
        if (others[i].vote == VOTE_AGAINST)
            CHECK(comparison_vote_on_records(&c, &others[i], &done, &next));
    CHECK(!comparison_is_confirmed_by(&c, &others[0]));
    CHECK_EQ(comparison_judge_records(&c).kind, row->verdict);
}

static const bool is_recent[] = {false, true};

/* Two followers have copied the gap of a leader that has lost files. The one that had more records wins, unless a purge may explain the gap. */
TEST_EACH(comparison_rules, a_copied_gap_yields_to_a_recent_batch, is_recent)
{
    struct opinion others[] = {opinion_of_letter('d'), opinion_of_letter('x')};
    const struct comparison_case c = {
        .own = {.may_be_compacted = true, .end = END, .missed_purges_below = END, .suspect = {2, END}},
        .others = others,
        .n_others = 2,
        .offsets = {0, END}};

    others[0].facts.suspect = (struct offset_range){3, END};
    others[0].cause = (struct offset_range){2, 3};
    others[0].has_recent_batch = *row;
    CHECK_EQ(comparison_judge_records(&c).kind, *row ? VERDICT_WRONG : VERDICT_DISPUTED);
}

/* A short replica copies the leader's disputed batches while it is compared. If it counted for this log, both rivals would end their suspicion. */
TEST(comparison_rules, only_compared_batches_count_for_a_majority)
{
    const struct log_compare done = {.order.offsets = {0, 2}, .result = COMPARE_EQUAL};
    struct opinion others[] = {opinion_of_letter('c'), opinion_of_letter('b')};
    const struct comparison_case c = {.own = {.id = 2, .is_verified = true, .end = END},
                                      .others = others,
                                      .n_others = 2,
                                      .leader = 1,
                                      .offsets = {0, END}};
    struct compare_order next;

    others[0].facts.id = c.leader;
    others[0].facts.is_verified = true;
    others[0].cause = others[0].difference;
    CHECK(comparison_vote_on_records(&c, &others[1], &done, &next));
    CHECK_EQ(comparison_judge_records(&c).kind, VERDICT_OPEN);
}

/* Two of four replicas have copied a bad disk's batches. The other two have the original batches, and win although they are unverified. */
TEST(comparison_rules, two_originals_refute_any_number_of_copies)
{
    struct opinion others[] = {opinion_of_letter('s'), opinion_of_letter('d'), opinion_of_letter('d')};
    const struct comparison_case c = {.own = {.id = 1, .is_verified = true, .end = END, .suspect = {0, END}},
                                      .others = others,
                                      .n_others = 3,
                                      .leader = 1,
                                      .offsets = {0, END}};

    CHECK_EQ(comparison_judge_records(&c).kind, VERDICT_WRONG);
}
