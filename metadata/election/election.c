#include "metadata/election/election.h"
#include "base/check.h"
#include "base/cover.h"

/* The replicas that have reported a log, and have lost at no fork so far. */
#define each_candidate(c, e)                                                                                 \
    for (struct contender *c = (e)->v; c < (e)->v + (e)->n; c++)                                             \
        if (c->log && !c->has_lost)

static int64_t lower(int64_t a, int64_t b)
{
    return min(a, b);
}

static int64_t higher(int64_t a, int64_t b)
{
    return max(a, b);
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

/* From here on a bad disk may have made up the epochs. Those of Kafka have to be believed. */
static int64_t first_unproven(const struct log_summary *log)
{
    return log->written_by_kafka ? log->end : log->followed_end;
}

static bool is_proven(const struct log_summary *log, int row)
{
    return log->epochs[row].start < first_unproven(log);
}

/* One leader wrote each epoch, so two logs agree as far as both have it. Compaction may have moved the starts
 * of their epochs. */
static int64_t end_of_common_epoch(const struct log_summary *a, const struct log_summary *b, bool needs_proof)
{
    for (int i = a->n_epochs - 1; i >= 0; i--)
        for (int j = b->n_epochs - 1; j >= 0; j--)
            if (a->epochs[i].epoch == b->epochs[j].epoch &&
                (!needs_proof || (is_proven(a, i) && is_proven(b, j))))
                return lower(epoch_end(a, i), epoch_end(b, j));
    return higher(a->epochs[0].start, b->epochs[0].start);
}

/* Epochs that were read from batches last across a gap. If the logs agree again after this row, a comparison
 * of the batches decides. No follower truncates for an unverified leader until then (log/follow.h). */
static bool may_span_gap(const struct log_summary *log, int row, const struct log_summary *other)
{
    const int64_t end = epoch_end(log, row);

    if (log->verified || !other->verified || is_proven(log, row) || row + 1 == log->n_epochs)
        return false;
    for (int i = 0; i < other->n_epochs; i++)
        if (other->epochs[i].epoch == log->epochs[row + 1].epoch)
            return other->epochs[i].start <= end && end < epoch_end(other, i);
    return false;
}

/* Returns the offset up to which nothing shows that the logs differ. Unproven epochs must be equal at every
 * offset, and say nothing about the offsets before them. */
static int64_t common_end(const struct log_summary *a, const struct log_summary *b)
{
    const int64_t from = higher(lower(first_unproven(a), first_unproven(b)), higher(a->start, b->start));
    int64_t end = lower(a->end, b->end);

    if (a->n_epochs == 0 || b->n_epochs == 0)
        return end;
    for (int i = 0; i < a->n_epochs && from < end; i++)
        for (int j = 0; j < b->n_epochs; j++) {
            const int64_t first = higher(from, higher(a->epochs[i].start, b->epochs[j].start));

            if (a->epochs[i].epoch == b->epochs[j].epoch || first >= lower(epoch_end(a, i), epoch_end(b, j)))
                continue;
            if (!(a->epochs[i].epoch < b->epochs[j].epoch ? may_span_gap(a, i, b) : may_span_gap(b, j, a)))
                end = lower(end, first);
        }
    if (from > higher(a->start, b->start) && end_of_common_epoch(a, b, true) < from)
        return lower(end, end_of_common_epoch(a, b, true));
    return lower(end, end_of_common_epoch(a, b, false));
}

/* ---- how far a log counts (rule 3) ---- */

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
        each_candidate (other, e)
            if (other != c && supply_end(other->log, c->log, offset) > offset)
                offset = supply_end(other->log, c->log, offset);
    } while (offset > before);
    return offset;
}

/* A witness that lacks the record proves that, unless a power cut may have taken its copy. */
static bool is_uncommitted(const struct log_election *e, const struct contender *c, int64_t offset)
{
    each_candidate (other, e)
        if (other->is_witness && common_end(other->log, c->log) <= offset &&
            (other->is_eligible || other->log->durable))
            return offset >= c->log->hw;
    return false;
}

/* Retention may have deleted all records of a witness. Its offsets must not be used again. */
static int64_t reach_of_empty_log(const struct log_election *e, const struct contender *c)
{
    bool is_confirmed = c->log->verified;

    each_candidate (other, e)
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

/* ---- forks (rules 4 and 5) ---- */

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
           (last_epoch(c) >= last_epoch(base) || is_empty(c->log));
}

#define NO_FORK INT64_MAX

static int64_t fork_between(const struct contender *a, const struct contender *b)
{
    return a == b || extends(a, b) || extends(b, a) ? NO_FORK : common_end(a->log, b->log);
}

static int64_t first_fork_of(const struct log_election *e, const struct contender *c)
{
    int64_t fork = NO_FORK;

    each_candidate (other, e)
        fork = lower(fork, fork_between(c, other));
    return fork;
}

static int64_t first_fork(const struct log_election *e)
{
    int64_t fork = NO_FORK;

    each_candidate (c, e)
        fork = lower(fork, first_fork_of(e, c));
    return fork;
}

/* Rule 5. -1: no witness at the fork comes from Kafka. */
static int32_t upgrade_epoch(const struct log_election *e, int64_t fork)
{
    int32_t epoch = -1;

    each_candidate (c, e)
        if (c->is_witness && c->log->written_by_kafka && c->log->followed_epoch > epoch &&
            first_fork_of(e, c) == fork)
            epoch = c->log->followed_epoch;
    return epoch;
}

/* If two logs have no offset in common, one ends at the fork, and its last record counts. */
static bool confirms_itself(const struct contender *c, int64_t fork)
{
    const struct log_summary *log = c->log;

    return log->followed_end > log->start && (log->followed_end > fork || log->followed_end >= c->reach);
}

/* True if the leader that `follower` has followed had the record that `log` has at the fork. */
static bool confirms(const struct log_summary *follower, const struct log_summary *log, int64_t fork)
{
    struct log_summary leader = {.followed_end = INT64_MAX, .end = INT64_MAX, .n_epochs = follower->n_stored};

    memcpy(leader.epochs, follower->stored, sizeof(leader.epochs));
    return leader.n_epochs > 0 && log->n_epochs > 0 &&
           fork >= higher(leader.epochs[0].start, log->epochs[0].start) && common_end(&leader, log) > fork;
}

/* Returns the highest one that covers the log's record at the fork, or -1. Those of other replicas count from
 * `upgrade` on. */
static int32_t stored_epoch(const struct log_election *e, const struct contender *c, int64_t fork,
                            int32_t upgrade)
{
    int32_t epoch = -1;

    for (const struct contender *by = e->v; by < e->v + e->n; by++) {
        if (!by->log || by->log->followed_epoch <= epoch || by->log->followed_epoch >= by->log->leader_epoch)
            continue;
        if (by == c ? confirms_itself(c, fork)
                    : by->log->followed_epoch >= upgrade && confirms(by->log, c->log, fork))
            epoch = by->log->followed_epoch;
    }
    return epoch;
}

static bool has_two_witnesses(const struct log_election *e, const struct contender *branch, int64_t fork)
{
    int n = 0;

    each_candidate (c, e)
        n += c->is_witness && fork_between(c, branch) > fork && first_fork_of(e, c) == fork;
    return n >= 2;
}

static bool outranks(const struct log_election *e, const struct contender *a, const struct contender *b,
                     int64_t fork)
{
    if (has_two_witnesses(e, a, fork) != has_two_witnesses(e, b, fork))
        return has_two_witnesses(e, a, fork);
    if (a->stored_epoch != b->stored_epoch)
        return a->stored_epoch > b->stored_epoch;
    return last_epoch(a) > last_epoch(b);
}

/* `fork` is the first one. At least one log loses there. */
static void choose_branch(struct log_election *e, int64_t fork)
{
    const struct contender *best = NULL;
    const int32_t upgrade = upgrade_epoch(e, fork);

    COVER(election_compares_diverged_logs);
    each_candidate (c, e)
        c->stored_epoch = stored_epoch(e, c, fork, upgrade);
    each_candidate (c, e)
        if ((c->is_witness || c->stored_epoch >= upgrade) && first_fork_of(e, c) == fork &&
            (!best || outranks(e, c, best, fork)))
            best = c;
    ASSERT(best);
    each_candidate (c, e)
        c->has_lost = fork_between(best, c) == fork;
}

/* ---- who leads ---- */

static bool is_flawed(const struct contender *c)
{
    return c->log->damaged || c->reach < c->log->end || (is_empty(c->log) && !c->log->verified);
}

/* With the higher start, deleted records stay deleted. */
static bool is_better(const struct contender *a, const struct contender *b)
{
    if (a->reach != b->reach)
        return a->reach > b->reach;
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

/* Rule 3. NULL: no replica has reported a log. */
static const struct contender *best_log(struct log_election *e)
{
    const struct contender *best = NULL;
    int64_t fork;

    while ((fork = first_fork(e)) != NO_FORK)
        choose_branch(e, fork);
    each_candidate (c, e)
        if (!best || is_better(c, best))
            best = c;
    return best;
}

/* Rule 1. */
static const struct contender *running_witness(const struct log_election *e)
{
    const struct contender *best = NULL;

    each_candidate (c, e)
        if (c->is_witness && c->log->was_in_sync && !c->log->damaged && (!best || is_better(c, best)))
            best = c;
    return best;
}

/* ---- when ---- */

/* If rule 3 would give up damaged records of this witness, another one may still have them. */
static bool suffices_alone(const struct contender *c)
{
    return (c->log->was_in_sync && c->reach == c->log->end) ||
           (c->log->stopped_cleanly && c->is_eligible && c->log->verified && !c->log->damaged);
}

/* Rule 2. An offline replica counts as the one with the bad disk, but only after the timeout: it may just
 * lack a mount. */
static enum election_outcome outcome_of(const struct log_election *e)
{
    int witnesses = 0, answers = 0, logs = 0; /* only the answers and logs of witnesses count */
    bool is_complete = true, is_loading = false, one_suffices = false;

    for (const struct contender *c = e->v; c < e->v + e->n; c++) {
        const bool has_answered = c->state == CONTENDER_OFFLINE || c->state == CONTENDER_REPORTED;

        is_complete &= c->log || (has_answered && (e->timed_out || e->unclean == UNCLEAN_REQUESTED));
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
    if (logs > 0 && (answers >= 2 || one_suffices))
        return ELECTION_TIMED_OUT;
    return e->unclean == UNCLEAN_FORBIDDEN ? ELECTION_WAITS : ELECTION_UNCLEAN;
}

/* Rule 3. A range of damage may have good batches, which count again when a repair has replaced the bad
 * ones. */
static bool awaits_repair(const struct log_election *e, const struct contender *leader)
{
    each_candidate (c, e)
        if (c->log->damaged && c->log->end > leader->log->end)
            return !e->timed_out && e->unclean != UNCLEAN_REQUESTED;
    return false;
}

struct election_result election_decide(struct log_election *e)
{
    enum election_outcome outcome;
    const struct contender *leader;

    for (struct contender *c = e->v; c < e->v + e->n; c++) {
        ASSERT((c->state == CONTENDER_REPORTED) == (c->log != NULL) && !c->has_lost);
        c->reach = c->log ? reach_of(e, c) : 0;
    }
    if ((leader = running_witness(e))) {
        COVER(election_takes_a_running_witness);
        return (struct election_result){ELECTION_CLEAN, leader->id};
    }
    outcome = outcome_of(e);
    if (outcome == ELECTION_WAITS || !(leader = best_log(e)) || awaits_repair(e, leader))
        return (struct election_result){ELECTION_WAITS, -1};
    if (outcome != ELECTION_UNCLEAN && !leader->is_witness)
        COVER(election_prefers_a_replica_that_is_no_witness);
    if (outcome == ELECTION_TIMED_OUT)
        COVER(election_goes_on_without_a_witness);
    return (struct election_result){outcome, leader->id};
}
