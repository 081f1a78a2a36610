#include "metadata/election.h"
#include "base/check.h"
#include "base/cover.h"

#define each_reported(c, e)                                                                                  \
    for (struct contender *c = (e)->v; c < (e)->v + (e)->n; c++)                                             \
        if (c->log)

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* ---- two logs ---- */

/* Offsets alone prove no records: they may come from the names of empty files. */
static bool is_empty(const struct log_summary *log)
{
    return log->start >= log->end || log->n_epochs == 0;
}

static int64_t epoch_end(const struct log_summary *log, int row)
{
    return row + 1 < log->n_epochs ? log->epochs[row + 1].start : log->end;
}

/* Returns the offset up to which nothing shows that the logs differ. One leader wrote each epoch, so they agree as far as both have it. */
static int64_t common_end(const struct log_summary *a, const struct log_summary *b)
{
    const int64_t shorter = lower(a->end, b->end);

    if (a->n_epochs == 0 || b->n_epochs == 0)
        return shorter;
    for (int i = a->n_epochs - 1; i >= 0; i--)
        for (int j = b->n_epochs - 1; j >= 0; j--)
            if (a->epochs[i].epoch == b->epochs[j].epoch)
                return lower(epoch_end(a, i), epoch_end(b, j));
    return lower(shorter, a->epochs[0].start > b->epochs[0].start ? a->epochs[0].start : b->epochs[0].start);
}

/* ---- how far a log counts (rule 6) ---- */

/* Returns the end of the records from `offset` on that `source` could give to `log`. */
static int64_t supply_end(const struct log_summary *source, const struct log_summary *log, int64_t offset)
{
    int64_t end = common_end(source, log);

    for (int i = 0; i < source->n_damage; i++)
        if (source->damage[i].end > offset)
            end = lower(end, source->damage[i].first);
    return end;
}

static int64_t first_unsupplied(const struct log_election *e, const struct contender *c, int64_t offset)
{
    int64_t before;

    do {
        before = offset;
        each_reported (other, e)
            if (other != c && supply_end(other->log, c->log, offset) > offset)
                offset = supply_end(other->log, c->log, offset);
    } while (offset > before);
    return offset;
}

static bool is_uncommitted(const struct log_election *e, const struct contender *c, int64_t offset)
{
    each_reported (other, e)
        if (other->is_witness && common_end(other->log, c->log) <= offset)
            return offset >= c->log->hw;
    return false;
}

/* Retention may have deleted all records of a witness. Its offsets must not be used again. */
static int64_t reach_of_empty_log(const struct log_election *e, const struct contender *c)
{
    bool is_confirmed = c->log->verified;

    each_reported (other, e)
        is_confirmed |= other != c && other->log->end >= c->log->end;
    return c->is_witness && is_confirmed ? c->log->end : 0;
}

/* Good records behind lost ones count if they may be committed: only an operator gives those up. */
static int64_t reach_of(const struct log_election *e, const struct contender *c)
{
    const struct log_summary *log = c->log;
    int64_t reach = log->end;

    if (is_empty(log))
        return reach_of_empty_log(e, c);
    for (int i = 0; i < log->n_epochs; i++)
        if (log->epochs[i].epoch >= log->leader_epoch) /* no leader has had that epoch */
            reach = lower(reach, log->epochs[i].start);
    for (const struct summary_range *r = log->damage; r < log->damage + log->n_damage; r++) {
        const int64_t lost = first_unsupplied(e, c, r->first);

        if (lost < r->end && (r->end >= log->end || is_uncommitted(e, c, lost)))
            reach = lower(reach, lost);
    }
    return reach;
}

/* ---- the better of two logs ---- */

static int32_t last_epoch(const struct contender *c)
{
    for (int i = c->log->n_epochs - 1; i >= 0; i--)
        if (c->log->epochs[i].start < c->reach)
            return c->log->epochs[i].epoch;
    return -1;
}

/* The last condition is for logs that have no offset in common. */
static bool extends(const struct contender *c, const struct contender *base)
{
    return c->reach >= base->reach && common_end(c->log, base->log) >= base->reach &&
           (last_epoch(c) >= last_epoch(base) || (c->is_witness && c->log->n_epochs == 0));
}

static bool matches_manifest(const struct contender *c)
{
    return c->log->verified && !c->log->damaged;
}

/* The newest epoch in which the log is known to have been a part of the leader's. */
static int32_t rank_of(const struct contender *c)
{
    const int32_t followed = c->log->followed_epoch;

    return followed > last_epoch(c) && followed < c->log->leader_epoch ? followed : last_epoch(c);
}

/* True if the last batch of `newer` may be one of `older` whose epoch is damaged. */
static bool is_rank_in_doubt(const struct log_election *e, const struct contender *newer,
                             const struct contender *older)
{
    each_reported (other, e)
        if (other != newer && last_epoch(other) == last_epoch(newer))
            return false;
    return newer->log->last_epoch_in_doubt && newer->log->followed_epoch < last_epoch(newer) &&
           (newer->reach <= older->reach || !newer->is_witness);
}

/* Rule 7. */
static bool older_prevails(const struct log_election *e, const struct contender *older,
                           const struct contender *newer)
{
    return older->is_witness && (older->log->verified || !newer->is_witness) &&
           is_rank_in_doubt(e, newer, older);
}

static bool is_flawed(const struct contender *c)
{
    return c->log->damaged || c->reach < c->log->end || (is_empty(c->log) && !c->log->verified);
}

/* For logs that agree and reach equally far. With the higher start, deleted records stay deleted. */
static bool wins_tie(const struct contender *a, const struct contender *b)
{
    if (is_flawed(a) != is_flawed(b))
        return is_flawed(b);
    if (a->log->verified != b->log->verified)
        return a->log->verified;
    if (a->health != b->health)
        return a->health < b->health;
    if (a->is_witness != b->is_witness)
        return a->is_witness;
    if (a->log->end != b->log->end)
        return a->log->end > b->log->end;
    return a->log->verified && a->log->start > b->log->start;
}

static bool agree(const struct contender *a, const struct contender *b)
{
    return extends(a, b) || extends(b, a);
}

/* True if a second witness sides with this one against `rival`. */
static bool outvotes(const struct log_election *e, const struct contender *c, const struct contender *rival)
{
    each_reported (other, e)
        if (other != c && other->is_witness && agree(other, c) && !agree(other, rival))
            return c->is_witness;
    return false;
}

static bool is_better(const struct log_election *e, const struct contender *a, const struct contender *b)
{
    if (agree(a, b))
        return a->reach != b->reach ? a->reach > b->reach : wins_tie(a, b);
    COVER(election_compares_diverged_logs);
    if (outvotes(e, a, b) != outvotes(e, b, a))
        return outvotes(e, a, b);
    return rank_of(a) > rank_of(b) ? !older_prevails(e, b, a)
                                   : rank_of(a) < rank_of(b) && older_prevails(e, a, b);
}

/* ---- who leads ---- */

/* True if a log that has diverged from this one is better. It may have stored an epoch that a longer log of its branch lacks. */
static bool is_outranked(const struct log_election *e, const struct contender *c, bool by_witness)
{
    each_reported (other, e)
        if ((other->is_witness || !by_witness) && !extends(other, c) && is_better(e, other, c))
            return true;
    return false;
}

static bool is_better_witness(const struct log_election *e, const struct contender *a,
                              const struct contender *b)
{
    const bool has_b_lost = is_outranked(e, b, true);

    return is_outranked(e, a, true) == has_b_lost ? is_better(e, a, b) : has_b_lost;
}

/* Rule 8. */
static bool overrules(const struct log_election *e, const struct contender *c,
                      const struct contender *witness)
{
    return c->log->verified && !is_outranked(e, c, false) && is_better(e, c, witness);
}

/* Rules 4 and 5. NULL: no replica has reported a log. */
static const struct contender *best_log(const struct log_election *e)
{
    const struct contender *witness = NULL, *best;
    int n_witnesses = 0;

    each_reported (c, e)
        if (c->is_witness && (n_witnesses++ == 0 || is_better_witness(e, c, witness)))
            witness = c;
    best = witness;
    each_reported (c, e) {
        const bool may_lead =
            !witness || extends(c, witness) || (n_witnesses == 1 && overrules(e, c, witness));

        if (may_lead && (!best || is_better(e, c, best)))
            best = c;
    }
    if (witness && !best->is_witness)
        COVER(election_prefers_a_replica_that_is_no_witness);
    return best;
}

/* Rule 1. */
static const struct contender *running_witness(const struct log_election *e)
{
    const struct contender *best = NULL;

    each_reported (c, e)
        if (c->is_witness && c->log->was_in_sync && !c->log->damaged && (!best || is_better(e, c, best)))
            best = c;
    return best;
}

/* ---- when ---- */

static bool suffices_alone(const struct contender *c)
{
    return c->log->was_in_sync || (c->log->stopped_cleanly && c->is_eligible && matches_manifest(c));
}

/* Rule 9. After the winner's epoch that takes four more: the commit, no leader, the election of the loser, and no leader again. */
static bool is_contested(const struct log_election *e)
{
    enum { EPOCHS_NEEDED = 4 };
    const struct contender *winner = best_log(e);

    each_reported (c, e)
        if (c->is_witness && matches_manifest(c) && !extends(winner, c))
            return (int64_t)rank_of(winner) + EPOCHS_NEEDED <= c->log->leader_epoch;
    return false;
}

/* Rules 2 and 3. An offline witness counts as the one with the bad disk, but only after the timeout: it may just lack a mount. */
static enum election_outcome outcome_of(const struct log_election *e)
{
    int witnesses = 0, answers = 0, logs = 0; /* only the answers and logs of witnesses count */
    bool is_complete = true, is_loading = false, one_suffices = false;

    for (const struct contender *c = e->v; c < e->v + e->n; c++) {
        const bool has_answered = c->state == CONTENDER_OFFLINE || c->state == CONTENDER_REPORTED;

        is_complete &= has_answered;
        is_loading |= c->state == CONTENDER_LOADING;
        witnesses += c->is_witness;
        answers += c->is_witness && has_answered;
        logs += c->is_witness && c->log;
        one_suffices |= c->is_witness && c->log && suffices_alone(c);
    }
    if (is_loading && !(e->is_overdue && logs >= 2))
        return e->unclean == UNCLEAN_REQUESTED && e->timed_out ? ELECTION_UNCLEAN : ELECTION_WAITS;
    if (is_complete && logs == witnesses)
        return witnesses > 0 ? ELECTION_CLEAN : ELECTION_UNCLEAN;
    if (!e->timed_out && e->unclean != UNCLEAN_REQUESTED)
        return ELECTION_WAITS;
    if (logs > 0 && answers == witnesses)
        return ELECTION_CLEAN;
    if (logs > 0 && (answers >= 2 || one_suffices) && !is_contested(e))
        return ELECTION_TIMED_OUT;
    return e->unclean == UNCLEAN_FORBIDDEN ? ELECTION_WAITS : ELECTION_UNCLEAN;
}

struct election_result election_decide(struct log_election *e)
{
    enum election_outcome outcome;
    const struct contender *leader;

    for (struct contender *c = e->v; c < e->v + e->n; c++) {
        ASSERT((c->state == CONTENDER_REPORTED) == (c->log != NULL));
        c->reach = c->log ? reach_of(e, c) : 0;
    }
    if ((leader = running_witness(e))) {
        COVER(election_takes_a_running_witness);
        return (struct election_result){ELECTION_CLEAN, leader->id};
    }
    outcome = outcome_of(e);
    if (outcome == ELECTION_WAITS || !(leader = best_log(e)))
        return (struct election_result){ELECTION_WAITS, -1};
    if (outcome == ELECTION_TIMED_OUT)
        COVER(election_goes_on_without_a_witness);
    return (struct election_result){outcome, leader->id};
}
