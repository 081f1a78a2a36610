#include "metadata/election/election.h"
#include "base/check.h"
#include "base/cover.h"

/* Loops over the *candidates* of the election `e`: the replicas that have reported a log, and have lost at no
 * fork so far. */
#define each_candidate(c, e)                                                                                 \
    each (c, *(e))                                                                                           \
        if (c->log && !c->has_lost)

/* ---- where two logs agree ---- */

/* Returns true if the log has no records. Offsets alone prove no records, because they may come from the
 * names of empty segment files. */
static bool is_empty(const struct log_summary *log)
{
    return log->start >= log->end || log->n_epochs == 0;
}

/* Returns the offset at which log->epochs[at] ends. */
static int64_t epoch_end(const struct log_summary *log, int at)
{
    return at + 1 < log->n_epochs ? log->epochs[at + 1].start : log->end;
}

/* Returns the offset from which nothing proves the log's leader epochs, so that a bad disk may have made them
 * up. Kafka stores no such proof, so the epochs of a log from Kafka have to be believed. */
static int64_t first_unproven(const struct log_summary *log)
{
    return log->written_by_kafka ? log->end : log->followed_end;
}

static bool is_proven(const struct log_summary *log, int at)
{
    return log->epochs[at].start < first_unproven(log);
}

/* Finds the newest leader epoch that both logs have, and returns the lower of its two end offsets. One leader
 * has written that whole epoch, so the logs agree up to there. The epoch's start offsets aren't compared,
 * because compaction may have moved them. If `needs_proof` is true, an epoch counts only if it is proven in
 * both logs. Without a common epoch, the result is the first offset for which both logs list an epoch. */
static int64_t end_of_common_epoch(const struct log_summary *a, const struct log_summary *b, bool needs_proof)
{
    for (int i = a->n_epochs - 1; i >= 0; i--)
        for (int j = b->n_epochs - 1; j >= 0; j--) {
            const bool are_proven = is_proven(a, i) && is_proven(b, j);
            const bool counts = are_proven || !needs_proof;

            if (counts && a->epochs[i].epoch == b->epochs[j].epoch)
                return min(epoch_end(a, i), epoch_end(b, j));
        }
    return max(a->epochs[0].start, b->epochs[0].start);
}

/* Returns true if log->epochs[at] may differ from the verified log `other` only because `log` has a gap. An
 * unverified log reads its epochs from its batches, so the epoch before a gap seems to last across that gap.
 * That is assumed if both logs agree again where the next epoch of `log` begins. A comparison of the batches
 * decides later, and until then no follower truncates for an unverified leader (log/follow.h). */
static bool may_span_gap(const struct log_summary *log, int at, const struct log_summary *other)
{
    const int64_t end = epoch_end(log, at);

    if (log->verified || !other->verified)
        return false;
    if (is_proven(log, at) || at + 1 == log->n_epochs)
        return false;
    for (int i = 0; i < other->n_epochs; i++)
        if (other->epochs[i].epoch == log->epochs[at + 1].epoch)
            return other->epochs[i].start <= end && end < epoch_end(other, i);
    return false;
}

/* Returns the first offset, from `from` on, at which the two logs have different leader epochs. If there is
 * no such offset, returns the end of the shorter log. A difference that a gap may explain doesn't count. */
static int64_t first_different_epoch(const struct log_summary *a, const struct log_summary *b, int64_t from)
{
    int64_t end = min(a->end, b->end);

    for (int i = 0; i < a->n_epochs && from < end; i++)
        for (int j = 0; j < b->n_epochs; j++) {
            const int64_t overlap_start = max(from, max(a->epochs[i].start, b->epochs[j].start));
            const int64_t overlap_end = min(epoch_end(a, i), epoch_end(b, j));

            if (a->epochs[i].epoch == b->epochs[j].epoch || overlap_start >= overlap_end)
                continue;
            /* Only the older of the two epochs can seem too long because of a gap. */
            const bool is_a_older = a->epochs[i].epoch < b->epochs[j].epoch;
            const bool may_be_gap = is_a_older ? may_span_gap(a, i, b) : may_span_gap(b, j, a);

            if (!may_be_gap)
                end = min(end, overlap_start);
        }
    return end;
}

/* Returns the offset up to which nothing shows that the two logs differ. A proven epoch that both logs have
 * vouches for all offsets before it. Unproven epochs say nothing about earlier offsets, and must be equal at
 * every offset. */
static int64_t common_end(const struct log_summary *a, const struct log_summary *b)
{
    if (a->n_epochs == 0 || b->n_epochs == 0)
        return min(a->end, b->end);
    const int64_t start = max(a->start, b->start);
    const int64_t unproven = max(start, min(first_unproven(a), first_unproven(b)));
    const int64_t end = first_different_epoch(a, b, unproven);

    if (unproven > start) {
        const int64_t proven_end = end_of_common_epoch(a, b, true);

        if (proven_end < unproven) /* the logs fork where both are proven, whatever their later epochs say */
            return min(end, proven_end);
    }
    return min(end, end_of_common_epoch(a, b, false));
}

/* ---- how far a log counts (rule 3) ---- */

/* Returns the offset up to which the log `source` could supply the records of `log` from `offset` on, for a
 * repair. Those records end where the logs differ, or where `source` is damaged itself. */
static int64_t supply_end(const struct log_summary *source, const struct log_summary *log, int64_t offset)
{
    int64_t end = common_end(source, log);

    for (int i = 0; i < source->n_damage; i++)
        if (source->damage[i].end > offset)
            end = min(end, source->damage[i].first);
    return end;
}

/* Returns the first offset, from `offset` on, whose record no other replica can supply to the replica `c`.
 * One replica may continue where another has ended, so the search repeats until it gets no further. */
static int64_t first_unsupplied(const struct log_election *e, const struct contender *c, int64_t offset)
{
    int64_t before;

    do {
        before = offset;
        each_candidate (other, e)
            if (other != c)
                offset = max(offset, supply_end(other->log, c->log, offset));
    } while (offset > before);
    return offset;
}

/* Returns true if the record of the replica `c` at `offset` is known to be uncommitted: a witness lacks the
 * record, and the record isn't below the high watermark of `c`. A witness proves nothing if a power cut may
 * have taken its copy. */
static bool is_uncommitted(const struct log_election *e, const struct contender *c, int64_t offset)
{
    each_candidate (other, e) {
        const bool has_lost_nothing = other->is_eligible || other->log->durable;

        if (other->is_witness && has_lost_nothing && common_end(other->log, c->log) <= offset)
            return offset >= c->log->hw;
    }
    return false;
}

/* Returns how far a log without records counts. Retention may have deleted all records of a witness, and
 * their offsets must not be used again. So the end offset of a witness counts, if its manifest or another log
 * confirms that offset. */
static int64_t reach_of_empty_log(const struct log_election *e, const struct contender *c)
{
    bool is_confirmed = c->log->verified;

    each_candidate (other, e)
        is_confirmed |= other != c && other->log->end >= c->log->end;
    return c->is_witness && is_confirmed ? c->log->end : 0;
}

/* Returns the log's *reach*: the offset up to which the log counts when the lengths of the logs are
 * compared. */
static int64_t reach_of(const struct log_election *e, const struct contender *c)
{
    const struct log_summary *log = c->log;
    int64_t reach = log->end;

    if (is_empty(log))
        return reach_of_empty_log(e, c);
    /* No leader has had the partition's current epoch, or a later one. So only a bad disk can show records of
     * such an epoch. */
    for (int i = 0; i < log->n_epochs; i++)
        if (log->epochs[i].epoch >= log->leader_epoch)
            reach = min(reach, log->epochs[i].start);
    /* The log counts only up to a damaged record that no replica can supply. But good records behind that
     * damage still count if they may be committed, because only an operator may give those up. */
    for (int i = 0; i < log->n_damage; i++) {
        const struct summary_range *damage = &log->damage[i];
        const int64_t lost = first_unsupplied(e, c, damage->first);

        if (lost >= damage->end) /* other replicas can repair the whole range */
            continue;
        if (damage->end >= log->end || is_uncommitted(e, c, lost))
            reach = min(reach, lost);
    }
    return reach;
}

/* ---- forks (rules 4 and 5) ---- */

/* Returns the leader epoch of the log's last record that counts, or -1 if no record counts. */
static int32_t last_epoch(const struct contender *c)
{
    for (int i = c->log->n_epochs - 1; i >= 0; i--)
        if (c->log->epochs[i].start < c->reach)
            return c->log->epochs[i].epoch;
    return -1;
}

/* Returns true if the log of `c` is the log of `base`, possibly with further records. */
static bool extends(const struct contender *c, const struct contender *base)
{
    if (c->reach < base->reach || common_end(c->log, base->log) < base->reach)
        return false;
    /* If the logs have no offset in common, nothing above has shown a difference. But a log can't continue
     * another log in an older epoch. */
    return last_epoch(c) >= last_epoch(base) || is_empty(c->log);
}

#define NO_FORK INT64_MAX

/* Returns the offset at which the two logs fork, or NO_FORK if one log only extends the other. */
static int64_t fork_between(const struct contender *a, const struct contender *b)
{
    if (a == b || extends(a, b) || extends(b, a))
        return NO_FORK;
    return common_end(a->log, b->log);
}

/* Returns the first offset at which the log of `c` forks from that of any other candidate, or NO_FORK. */
static int64_t first_fork_of(const struct log_election *e, const struct contender *c)
{
    int64_t fork = NO_FORK;

    each_candidate (other, e)
        fork = min(fork, fork_between(c, other));
    return fork;
}

static int64_t first_fork(const struct log_election *e)
{
    int64_t fork = NO_FORK;

    each_candidate (c, e)
        fork = min(fork, first_fork_of(e, c));
    return fork;
}

/* Returns the latest epoch in which a witness at the fork has moved from Kafka to weir, among the witnesses
 * whose logs Kafka has written last (rule 5). Returns -1 if there is no such witness. */
static int32_t upgrade_epoch(const struct log_election *e, int64_t fork)
{
    int32_t epoch = -1;

    each_candidate (c, e)
        if (c->is_witness && c->log->written_by_kafka && first_fork_of(e, c) == fork)
            epoch = max(epoch, c->log->followed_epoch);
    return epoch;
}

/* Returns true if the replica's own stored epoch counts for its record at the fork, because that record is
 * proven to be the followed leader's. If two logs have no offset in common, one of them ends at the fork.
 * Then that log's last record must be proven. */
static bool confirms_itself(const struct contender *c, int64_t fork)
{
    const struct log_summary *log = c->log;

    if (log->followed_end <= log->start) /* no record is proven */
        return false;
    return log->followed_end > fork || log->followed_end >= c->reach;
}

/* Returns true if the leader that `follower` has followed had the record that `log` has at the fork. The
 * follower has stored that leader's epochs, so `log` is compared with an endless log that has those
 * epochs. */
static bool confirms(const struct log_summary *follower, const struct log_summary *log, int64_t fork)
{
    struct log_summary leader = {.followed_end = INT64_MAX, .end = INT64_MAX, .n_epochs = follower->n_stored};

    if (leader.n_epochs <= 0 || log->n_epochs <= 0)
        return false;
    memcpy(leader.epochs, follower->stored, sizeof(leader.epochs));
    const bool both_cover_fork = fork >= max(leader.epochs[0].start, log->epochs[0].start);

    return both_cover_fork && common_end(&leader, log) > fork;
}

/* Returns the highest stored epoch, of any replica, that counts for the record of `c` at the fork (rule 4).
 * Returns -1 if none counts. The stored epochs of other replicas count only from the epoch `upgrade` on (rule
 * 5). */
static int32_t stored_epoch(const struct log_election *e, const struct contender *c, int64_t fork,
                            int32_t upgrade)
{
    int32_t epoch = -1;

    each (by, *e) {
        if (!by->log || by->log->followed_epoch <= epoch)
            continue;
        if (by->log->followed_epoch >= by->log->leader_epoch) /* no leader has had that epoch */
            continue;
        bool counts;

        if (by == c)
            counts = confirms_itself(c, fork);
        else
            counts = by->log->followed_epoch >= upgrade && confirms(by->log, c->log, fork);
        if (counts)
            epoch = by->log->followed_epoch;
    }
    return epoch;
}

/* Returns true if at least two witnesses agree with the log of `branch` at the fork. One of those two has an
 * intact disk. */
static bool has_two_witnesses(const struct log_election *e, const struct contender *branch, int64_t fork)
{
    int n = 0;

    each_candidate (c, e)
        n += c->is_witness && fork_between(c, branch) > fork && first_fork_of(e, c) == fork;
    return n >= 2;
}

/* Returns true if the branch of `a` wins against the branch of `b` at the fork (rule 4). */
static bool outranks(const struct log_election *e, const struct contender *a, const struct contender *b,
                     int64_t fork)
{
    if (has_two_witnesses(e, a, fork) != has_two_witnesses(e, b, fork))
        return has_two_witnesses(e, a, fork);
    if (a->stored_epoch != b->stored_epoch)
        return a->stored_epoch > b->stored_epoch;
    return last_epoch(a) > last_epoch(b);
}

/* Chooses the winning branch at `fork`, which is the first fork among the candidates. The logs of the other
 * branches have lost, and are no candidates any more. At least one log loses, so repeated calls come to an
 * end. */
static void choose_branch(struct log_election *e, int64_t fork)
{
    const struct contender *best = NULL;
    const int32_t upgrade = upgrade_epoch(e, fork);

    COVER(election_compares_diverged_logs);
    each_candidate (c, e)
        c->stored_epoch = stored_epoch(e, c, fork, upgrade);
    each_candidate (c, e) {
        const bool has_a_say = c->is_witness || c->stored_epoch >= upgrade; /* rule 5 */

        if (!has_a_say || first_fork_of(e, c) != fork)
            continue;
        if (!best || outranks(e, c, best, fork))
            best = c;
    }
    ASSERT(best); /* either all logs at the fork have a say, or one of them is a witness */
    each_candidate (c, e)
        c->has_lost = fork_between(best, c) == fork;
}

/* ---- who leads ---- */

/* Returns true if the log is damaged, has records that don't count, or is empty without a manifest that
 * confirms that. */
static bool is_flawed(const struct contender *c)
{
    const bool may_be_emptied = is_empty(c->log) && !c->log->verified;

    return c->log->damaged || c->reach < c->log->end || may_be_emptied;
}

/* Returns true if `a` makes a better leader than `b`. The longer log wins (rule 3), and all other comparisons
 * only break a tie. */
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
    /* If the log with the higher start offset leads, deleted records stay deleted. */
    return a->log->verified && a->log->start > b->log->start;
}

/* Decides all forks, from the lowest offset up, and returns the best of the logs that are left (rule 3).
 * Returns NULL if no replica has reported a log. */
static const struct contender *best_log(struct log_election *e)
{
    const struct contender *best = NULL;

    for (int64_t fork = first_fork(e); fork != NO_FORK; fork = first_fork(e))
        choose_branch(e, fork);
    each_candidate (c, e)
        if (!best || is_better(c, best))
            best = c;
    return best;
}

/* Returns the best undamaged witness whose current process has been in the ISR, or NULL. Such a process knows
 * its log from memory, so no bad disk can have shortened that log unnoticed (rule 1). */
static const struct contender *running_witness(const struct log_election *e)
{
    const struct contender *best = NULL;

    each_candidate (c, e) {
        if (!c->is_witness || !c->log->was_in_sync || c->log->damaged)
            continue;
        if (!best || is_better(c, best))
            best = c;
    }
    return best;
}

/* ---- when a leader is elected (rule 2) ---- */

/* Returns true if the log of this one witness suffices for an election after the timeout. A witness that has
 * kept running doesn't suffice if rule 3 would give up some of its damaged records, because an absent witness
 * may still have those. */
static bool suffices_alone(const struct contender *c)
{
    const struct log_summary *log = c->log;
    const bool has_kept_running = log->was_in_sync && c->reach == log->end;
    const bool has_stopped_cleanly = log->stopped_cleanly && c->is_eligible;
    const bool matches_manifest = log->verified && !log->damaged;

    if (has_kept_running)
        return true;
    return has_stopped_cleanly && matches_manifest;
}

/* Returns true if the election no longer waits for replicas that are away: the timeout has passed, or an
 * operator has asked for an unclean election. */
static bool has_stopped_waiting(const struct log_election *e)
{
    return e->timed_out || e->unclean == UNCLEAN_REQUESTED;
}

/* What the replicas have reported so far. */
struct tally {
    int witnesses;
    int answers;       /* witnesses that have reported a log, or are known to be offline */
    int logs;          /* witnesses that have reported a log */
    bool is_complete;  /* no replica, witness or not, is left to wait for */
    bool is_loading;   /* some replica is still expected to report its log */
    bool one_suffices; /* suffices_alone() is true of some witness */
};

static struct tally tally_reports(const struct log_election *e)
{
    struct tally t = {.is_complete = true};

    each (c, *e) {
        /* An offline replica counts as the one with the bad disk. But it does so only after the timeout,
         * because its disk may just not be mounted yet. */
        const bool is_offline = c->state == CONTENDER_OFFLINE;
        const bool is_given_up = is_offline && has_stopped_waiting(e);

        t.is_complete &= c->log || is_given_up;
        t.is_loading |= c->state == CONTENDER_LOADING;
        if (!c->is_witness)
            continue;
        t.witnesses++;
        t.answers += c->log || is_offline;
        t.logs += c->log != NULL;
        t.one_suffices |= c->log && suffices_alone(c);
    }
    return t;
}

/* Returns whether the reports so far suffice for an election, and whether that election is clean. */
static enum election_outcome outcome_of(const struct log_election *e)
{
    const struct tally t = tally_reports(e);
    const bool gives_up_on_loading = e->is_overdue && t.logs >= 2;

    /* A broker that is still loading its log may have the best one, so it is awaited beyond the timeout. */
    if (t.is_loading && !gives_up_on_loading)
        return e->unclean == UNCLEAN_REQUESTED && e->timed_out ? ELECTION_UNCLEAN : ELECTION_WAITS;
    if (t.is_complete && t.logs == t.witnesses)
        return t.witnesses > 0 ? ELECTION_CLEAN : ELECTION_UNCLEAN;
    if (!has_stopped_waiting(e))
        return ELECTION_WAITS;
    if (t.logs > 0) {
        if (t.answers == t.witnesses)
            return ELECTION_CLEAN;
        if (t.answers >= 2 || t.one_suffices) /* a witness is absent, but the others are enough */
            return ELECTION_TIMED_OUT;
    }
    return e->unclean == UNCLEAN_FORBIDDEN ? ELECTION_WAITS : ELECTION_UNCLEAN;
}

/* Returns true if the election waits for the repair of a damaged log that is longer than the log of `leader`
 * (rule 3). A damaged range may contain good batches, which count again when a repair has replaced the bad
 * batches. */
static bool awaits_repair(const struct log_election *e, const struct contender *leader)
{
    if (has_stopped_waiting(e))
        return false;
    each_candidate (c, e)
        if (c->log->damaged && c->log->end > leader->log->end)
            return true;
    return false;
}

struct election_result election_decide(struct log_election *e)
{
    const struct election_result no_leader = {ELECTION_WAITS, -1};

    each (c, *e) {
        ASSERT((c->state == CONTENDER_REPORTED) == (c->log != NULL) && !c->has_lost);
        c->reach = c->log ? reach_of(e, c) : 0;
    }
    const struct contender *running = running_witness(e);

    if (running) {
        COVER(election_takes_a_running_witness);
        return (struct election_result){ELECTION_CLEAN, running->id};
    }
    const enum election_outcome outcome = outcome_of(e);

    if (outcome == ELECTION_WAITS)
        return no_leader;
    const struct contender *leader = best_log(e);

    if (!leader || awaits_repair(e, leader))
        return no_leader;
    if (outcome != ELECTION_UNCLEAN && !leader->is_witness)
        COVER(election_prefers_a_replica_that_is_no_witness);
    if (outcome == ELECTION_TIMED_OUT)
        COVER(election_goes_on_without_a_witness);
    return (struct election_result){outcome, leader->id};
}
