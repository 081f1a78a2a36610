/* Tests the rules of follow.h on all small histories. The model knows the epoch of every offset, and compares logs offset by offset. */
#include "log/follow.h"
#include "tests/check.h"

enum { END_MAX = 4, EPOCHS = 4, HISTORIES = 1 << 2 * END_MAX, STEPS_MAX = 20 };

struct model {
    int start, end;
    int epoch[END_MAX]; /* also of the offsets before the start */
    struct epoch_row rows[END_MAX];
    struct epochs epochs;
    bool has_epochs; /* an empty log may remember its last one */
};

static struct log_claim claim_of(struct model *m)
{
    m->epochs = (struct epochs){.v = m->rows};
    for (int at = m->start; at < m->end; at++)
        if (at == m->start || m->epoch[at] != m->epoch[at - 1])
            m->rows[m->epochs.n++] = (struct epoch_row){m->epoch[at], at};
    if (m->start == m->end && m->has_epochs)
        m->rows[m->epochs.n++] = (struct epoch_row){m->epoch[m->end - 1], m->end};
    return (struct log_claim){m->start, m->end, &m->epochs};
}

/* Returns their number. */
static int list_all_logs(struct model *v)
{
    int n = 0;

    for (int end = 0; end <= END_MAX; end++)
        for (int digits = 0; digits < 1 << 2 * end; digits++) {
            struct model m = {.end = end};
            bool rises = true;

            for (int at = 0; at < end; at++) {
                m.epoch[at] = digits >> 2 * at & 3;
                rises &= at == 0 || m.epoch[at] >= m.epoch[at - 1];
            }
            for (; rises && m.start <= end; m.start++)
                v[n++] = m;
            m.start = end;
            m.has_epochs = true;
            if (rises && end > 0)
                v[n++] = m;
        }
    return n;
}

struct pair {
    struct model leader, follower;
    int leader_epoch, hw;
    bool in_isr;
    int common; /* the histories are equal before it */
};

/* False if they have the same epoch at an offset, and differ before it. No comparison of epochs can see that. */
static bool find_common_part(struct pair *p)
{
    p->common = 0;
    for (int at = 0; at < p->leader.end && at < p->follower.end; at++)
        if (p->leader.epoch[at] == p->follower.epoch[at] && p->common++ != at)
            return false;
    return true;
}

static void check_all_pairs(void (*check)(struct pair p))
{
    static struct model logs[2 * HISTORIES];
    const int n = list_all_logs(logs);

    for (int i = 0; i < n * n; i++) {
        struct pair p = {.leader = logs[i / n], .follower = logs[i % n]};

        if (!find_common_part(&p))
            continue;
        p.leader_epoch = p.leader.end > 0 ? p.leader.epoch[p.leader.end - 1] : 0;
        for (; p.leader_epoch < EPOCHS; p.leader_epoch++)
            for (p.hw = p.follower.start; p.hw <= p.follower.end; p.hw++)
                for (int member = 0; member < 2; member++) {
                    p.in_isr = member;
                    check(p);
                }
    }
}

/* `answer` receives the leader's answer. */
static struct follow_step next_step(struct pair *p, bool is_verified, struct follow_answer *answer)
{
    const struct follow_source source = {.log = claim_of(&p->leader),
                                         .leader_epoch = p->leader_epoch,
                                         .confirmed_start = is_verified ? p->leader.start : 0,
                                         .unverified_end = is_verified ? -1 : p->leader.end};
    const struct follow_replica replica = {
        .log = claim_of(&p->follower), .hw = p->hw, .vouched_end = p->follower.end, .in_isr = p->in_isr};

    *answer = follow_answer(&source, p->follower.end, epochs_latest(replica.log.epochs));
    if (answer->verdict == FOLLOW_MATCHES && p->follower.end < p->leader.end)
        answer->batch = (struct offset_range){p->follower.end, p->follower.end + 1};
    return follow_decide(&replica, answer);
}

static void remove_records(struct pair *p, struct follow_step step)
{
    struct model *f = &p->follower;

    for (int at = step.action == FOLLOW_RESTART ? f->start : (int)step.offset; at < f->end; at++) {
        if (at < p->leader.start)
            continue;
        CHECK(at >= p->common);
        CHECK(step.sets_aside || (p->in_isr && at >= p->hw));
        CHECK_EQ(at < step.committed_end, at < p->hw);
    }
    f->end = (int)step.offset;
    f->start = step.action == FOLLOW_RESTART ? f->end : f->start;
    f->has_epochs = false;
    p->hw = p->hw > f->end ? f->end : p->hw < f->start ? f->start : p->hw;
}

static void check_convergence(struct pair p)
{
    struct model *f = &p.follower;
    const int highest_start = max(f->start, p.leader.start);

    for (int steps = 0;; steps++) {
        struct follow_answer answer;
        const struct follow_step step = next_step(&p, true, &answer);

        CHECK(steps < STEPS_MAX);
        if (answer.verdict != FOLLOW_MATCHES) {
            CHECK(step.action == FOLLOW_TRUNCATE || step.action == FOLLOW_RESTART);
            remove_records(&p, step);
            continue;
        }
        CHECK(f->end <= p.leader.end); /* the leader takes a match for an acknowledgement */
        for (int at = f->start; at < f->end; at++)
            CHECK(at < p.leader.start || f->epoch[at] == p.leader.epoch[at]);
        if (step.action == FOLLOW_NOTHING && p.hw == f->end)
            break;
        if (step.action == FOLLOW_APPEND) {
            f->epoch[f->end] = p.leader.epoch[f->end];
            f->end++;
        }
        if (step.action == FOLLOW_RAISE_START)
            f->start = (int)step.offset;
        p.hw = f->end;
    }
    CHECK(f->end == p.leader.end && f->start >= p.leader.start && f->start <= highest_start);
}

/* Whatever a replica claims, it ends up with its leader's log. It keeps the records that both have, and sets the others aside. */
TEST_LONG(follow, every_claim_converges)
{
    check_all_pairs(check_convergence);
}

static void check_nothing_is_removed(struct pair p)
{
    struct follow_answer answer;
    const enum follow_action action = next_step(&p, false, &answer).action;

    CHECK(action == FOLLOW_APPEND || action == FOLLOW_NOTHING || action == FOLLOW_WAIT);
    if (p.common == p.follower.end && p.follower.end >= p.leader.start)
        CHECK(action != FOLLOW_WAIT);
}

/* An unverified leader is followed, but makes no replica remove a record. */
TEST(follow, nothing_is_removed_for_an_unverified_leader)
{
    check_all_pairs(check_nothing_is_removed);
}

/* No answer of a faulty leader fails an assertion. */
TEST_LONG(follow, any_answer_gives_a_step)
{
    static const int64_t values[] = {INT64_MIN, -1, 0, 1, 2, 3, 4, INT64_MAX};
    static struct model logs[2 * HISTORIES];

    for (int n = list_all_logs(logs); n-- > 0;)
        for (int i = 0; i < 1 << 14; i++) {
            const int64_t x = values[i & 7], y = values[i >> 3 & 7];
            const struct follow_replica r = {
                .log = claim_of(&logs[n]), .hw = i >> 9 & 3, .in_isr = i >> 11 & 1};
            const struct follow_answer a = {.verdict = i >> 12,
                                            .leader_epoch = 2,
                                            .start = values[i >> 6 & 7],
                                            .diverging = {(int32_t)x, y},
                                            .batch = {x, y}};

            CHECK(follow_decide(&r, &a).action <= FOLLOW_WAIT);
        }
}

static const struct {
    int start;
    bool in_isr;
    enum follow_action action;
} overlaps[] = {{0, false, FOLLOW_TRUNCATE}, {0, true, FOLLOW_WAIT}, {3, true, FOLLOW_RESTART}};

/* A replica that ends within its leader's batch goes back to where that begins, but a member of the ISR gives up no record for it. */
TEST_EACH(follow, a_log_does_not_end_within_a_batch, overlaps)
{
    struct model m = {.start = row->start, .end = 3};
    const struct follow_step step =
        follow_decide(&(struct follow_replica){.log = claim_of(&m), .in_isr = row->in_isr},
                      &(struct follow_answer){.batch = {2, 5}});

    CHECK_EQ(step.action, row->action);
    CHECK(step.action == FOLLOW_WAIT || step.offset == 2);
}

/* A leader that has never seen an epoch, because compaction has removed its batches, raises no alarm on a replica that still has them. */
TEST(follow, an_epoch_that_was_compacted_away_is_no_loss)
{
    struct model m = {.end = 3, .epoch = {0, 1, 1}};
    const struct follow_step step = follow_decide(
        &(struct follow_replica){.log = claim_of(&m), .hw = 3, .vouched_end = 3, .is_compacted = true},
        &(struct follow_answer){.verdict = FOLLOW_DIVERGES, .diverging = {0, 4}});

    CHECK(step.offset == 1 && step.sets_aside && step.committed_end <= step.offset);
}

/* Records above the high watermark count as committed only if they are older than an unclean election. */
TEST(follow, only_a_later_unclean_election_is_a_loss)
{
    struct model m = {.end = 3, .epoch = {0, 1, 1}};
    struct follow_replica r = {.log = claim_of(&m), .vouched_end = 3};
    const struct follow_answer a = {.verdict = FOLLOW_DIVERGES, .diverging = {1, 2}};

    for (; r.unclean_epoch <= 2; r.unclean_epoch++)
        CHECK_EQ(follow_decide(&r, &a).committed_end, r.unclean_epoch == 2 ? 3 : 0);
}

/* An unclean leader that lacks a whole epoch raises the alarm, although compaction could explain that too. */
TEST(follow, compaction_hides_no_unclean_election)
{
    struct model m = {.end = 3, .epoch = {0, 1, 1}};
    const struct follow_replica r = {.log = claim_of(&m), .unclean_epoch = 2, .is_compacted = true};
    const struct follow_answer a = {.verdict = FOLLOW_DIVERGES, .diverging = {0, 3}};

    CHECK_EQ(follow_decide(&r, &a).committed_end, 3);
}

/* An epoch that no checksum covers may differ although the leader has the same records. They are set aside without an alarm. */
TEST(follow, a_wrong_epoch_on_the_own_disk_is_no_loss)
{
    struct model m = {.end = 3, .epoch = {0, 0, 2}};
    const struct follow_step step =
        follow_decide(&(struct follow_replica){.log = claim_of(&m), .hw = 3, .vouched_end = 2},
                      &(struct follow_answer){.verdict = FOLLOW_DIVERGES, .diverging = {0, 3}});

    CHECK(step.offset == 2 && step.sets_aside && step.committed_end <= step.offset);
}

/* A replica that ends within a batch of its source truncates. */
TEST(follow, no_log_ends_within_a_batch)
{
    struct model m = {.end = 3};
    const struct follow_replica r = {.log = claim_of(&m)};
    struct follow_answer a = {.verdict = FOLLOW_MATCHES, .batch = {2, 4}};

    CHECK_EQ(follow_decide(&r, &a).action, FOLLOW_TRUNCATE);
}

/* The entry was made for the leader's log, and the follower's is what the disk has later. */
static void check_entry(struct pair p)
{
    struct epoch_row rows[END_MAX + 1];
    struct epochs entry = {.v = rows, .capacity = END_MAX + 1};
    int64_t end;

    follow_make_entry(claim_of(&p.leader), p.leader_epoch, p.hw, &entry);
    end = follow_confirmed_end(claim_of(&p.follower), &entry);
    CHECK(p.follower.start <= end && end <= p.follower.end);
    if (end > p.follower.start)
        CHECK_EQ(p.follower.epoch[end - 1], end <= p.leader.end ? p.leader.epoch[end - 1] : p.leader_epoch);
    if (p.common >= p.hw && p.common > p.leader.start)
        CHECK(end >= p.common);
}

/* An entry confirms all that is left of its log, and no batch whose epoch is higher or lower than the leader's at that offset. */
TEST(follow, an_entry_confirms_exactly_the_leaders_epochs)
{
    check_all_pairs(check_entry);
}
