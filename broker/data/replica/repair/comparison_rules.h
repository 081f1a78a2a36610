/* Decides whether the other replicas confirm what a log has found on its disk: first its start, then its records. Pure.
 *
 * At most one disk is bad. So:
 *  1. A log is right if it equals one other replica. It is also right if another one is damaged, and none differs or is down.
 *     More disks may be bad after all, so that one first gets some time to be repaired and to vote.
 *     An unverified replica doesn't count as differing in batches that only it suspects: it has copied them from the damaged replica.
 *     A replica says nothing about the offsets before its own start. They pass unless they have a gap, or another replica differs there.
 *  2. Records are replaced only if two replicas are against them, or one that vouches for its own: it has received them itself, or has
 *     equaled another. One against one decides nothing: if only one of two compacted logs has a key, the other may have lost its value, or
 *     this one its tombstone.
 *  3. Adding records loses nothing. So one replica is enough to show that a log starts too late. And without compaction, a gap that nobody
 *     confirms is damage. So is one at the end of any leader's log: no follower could get past it.
 *  4. The start is lowered only to the highest start of the other replicas, so it undoes no DeleteRecords that one of them knows of. Those
 *     that don't answer are awaited, unless the records can be copied now.
 *
 * Two replicas on intact disks may have missed the same tombstone (log/clean/purges.h):
 *  7. If either of two equal logs may have missed one, rule 1 holds only if the other one is verified, or if no verified replica could vote.
 *     If two logs differ and the third is damaged, a trusted batch that is younger than delete.retention.ms wins over a suspect gap.
 *
 * A log with the right keys may still be suspected of lacking an abort marker (log/damage/live_keys.h):
 *  8. That is enough to copy a verified replica. An unverified one neither confirms nor contradicts the log. It is awaited, because this
 *     log can confirm it. */
#pragma once
#include "broker/data/replica/repair/repair_rules.h"
#include "log/damage/compare.h"

struct refutation {
    struct offset_range offsets;
    bool exceeds_other_log, has_other_batches, is_outdated;
};

enum vote {
    VOTE_SILENT,
    VOTE_FOR,
    VOTE_AGAINST,
    VOTE_ABSTAIN, /* it shows no difference, but one of the two is behind */
    VOTE_UNSURE   /* it differs, which may end when both have caught up with the leader */
};

struct opinion {
    struct replica_facts facts;
    bool is_running;     /* by the metadata */
    int64_t fetched_end; /* its end, if it has fetched from this log; otherwise -1 */
    enum vote vote;
    struct offset_range equal;             /* so far; empty in a compacted log, which must be no mixture */
    struct offset_range difference, cause; /* VOTE_AGAINST the records; as in struct log_compare */
    bool differs_by_gap;                   /* and not by another batch at the same offsets */
    bool has_recent_batch;                 /* in that gap */
    bool suspects;                         /* rule 8 */
    int64_t expired_below;                 /* as far as its batches before our start were read */
};

struct comparison_case {
    struct replica_facts own;
    struct opinion *others;
    int n_others;
    bool awaits_agreement; /* a replica that doesn't agree with the leader may do so soon */
    bool has_timed_out;    /* log.verification.timeout.ms */

    /* For the start. */
    int64_t expired_ms; /* retention may have deleted the batches that are older */
    bool starts_within_segment;

    /* For the records. */
    struct offset_range offsets; /* that have to be confirmed */
    int64_t copied_below;        /* as a whole, from a verified replica */
    int32_t leader;
    int64_t hw;
    /* No replica's compaction has used a later record. INT64_MAX: this one is outside the ISR, and can't know. */
    int64_t compaction_bound;
    bool lags; /* behind the leader's high watermark */
    /* The first gap that no other replica has, if compaction can't explain it; empty: none. */
    struct offset_range gap;
    struct offset_range final_gap; /* after the last batch of a compacted log */
};

struct verdict {
    enum { VERDICT_OPEN, VERDICT_RIGHT, VERDICT_WRONG, VERDICT_DISPUTED } kind;
    struct offset_range wrong;
    /* Only of the records. */
    bool has_silent, has_objection;
    bool needs_all_replicas; /* those that have answered have nothing more to say */
    int64_t contested_end;   /* of the longest replica that differs, for whatever reason; 0: none does */
};

/* Counts a replica's piece at *offset, which is 0 at first. Returns false if it has to be asked again, for the new *offset. */
bool comparison_vote_on_start(const struct comparison_case *c, struct opinion *o,
                              const struct repair_piece *piece, int64_t *offset);
struct verdict comparison_judge_start(const struct comparison_case *c);

struct compare_order comparison_first_order(const struct comparison_case *c,
                                            const struct replica_facts *other);
/* Counts a result. Returns false if the two have to be compared again, as *next says. */
bool comparison_vote_on_records(const struct comparison_case *c, struct opinion *o,
                                const struct log_compare *done, struct compare_order *next);
/* Returns the first offset from `offset` on at which no replica was found equal. */
int64_t comparison_skip_equal(const struct comparison_case *c, int64_t offset);
/* True if this opinion confirms the log, whatever the others say. */
bool comparison_is_confirmed_by(const struct comparison_case *c, const struct opinion *o);
struct verdict comparison_judge_records(const struct comparison_case *c);
struct refutation comparison_explain(const struct comparison_case *c, struct offset_range wrong);
/* For a log that wasn't found right: true if the replicas that run can't decide, so that its readers would wait in vain. */
bool comparison_is_stuck(const struct comparison_case *c);
