/* Decides what becomes of an unverified log: whether it is "believed", which means accepted as complete, or
 * copied from another replica. The functions are pure.
 *
 * A log is unverified if no manifest proves that it is complete. enum log_doubt (log/manifest.h) has the
 * four possible reasons, from the least to the most serious. Another replica's log is "better" if it is
 * verified or has a less serious reason, and has no lasting damage. The replicas don't vote:
 *
 * 1. A "hole" is a gap that compaction can't explain, or the offsets before the start of a log that has lost
 *    its manifest. A hole counts as damage, unless another replica has the same hole. Filling a hole
 *    (repair_rules.h) deletes nothing, so any replica may supply the records.
 * 2. A log that Kafka has written last is believed when its scan has ended, unless rule 6 applies.
 * 3. Any other log is copied from a verified replica, or from a replica that runs Kafka. The leader is the
 *    first choice.
 * 4. If no better log can be had, the log is believed. Among logs with the same reason, the leader's log is
 *    believed, and the followers then copy it. A replica that is down may have a better log, so the broker
 *    waits for that replica for log.verification.timeout.ms.
 * 5. If two replicas have lost their manifests, the cause isn't a single bad disk, but for example an
 *    operator who has removed the files *.deleted. Then a third replica counts as better only if it is up to
 *    date. The broker doesn't wait for a third replica that is down. And a third replica whose log ends
 *    before this log's last gap may have keys whose tombstones compaction has removed.
 * 6. A gap in a compacted log passes for the work of compaction only where compaction is known to have run.
 *    A log with any other gap between its segments has the most serious reason, even if Kafka has written
 *    it. So such a log replaces no log without such a gap, whichever replica leads. The election can't see
 *    to that, because it compares only where the logs end.
 *
 * For example, broker 1 loses its manifest and a segment of a compacted log, and is elected because its log
 * is the longest. Broker 2 has its manifest, and fetches the few records that it lacks. Then broker 1 copies
 * the whole log from broker 2. */
#pragma once
#include "broker/data/replica/flaws.h"
#include "broker/data/replica/repair/repair_rules.h"

struct unverified_case {
    /* This replica's facts, and the other replicas' answers. The others were asked for the first offset of
     * `gap`, or if there is no gap, for the offset before the log's start. */
    const struct repair_case *replicas;
    bool has_timed_out; /* true if log.verification.timeout.ms has passed */
    /* Only the batches before this offset are in doubt, because this process has appended the later batches
     * from memory. -1 if the log's scan hasn't ended. */
    int64_t doubted_end;
    int64_t checked_below; /* the batches before this offset are known to equal those of a verified replica */
    int64_t gaps_end;      /* the log has no gap from this offset on (log_gaps_end()) */

    /* The remaining fields are for finding holes: offsets whose records have gone missing from the log (rule
     * 1). */
    struct offset_range gap;       /* the first gap that compaction can't explain; empty if there is none */
    struct offset_range final_gap; /* the offsets between the log's last batch and its end */
    bool is_start_unconfirmed;
    /* True if the log starts in the middle of a segment, which missing segment files can't cause. */
    bool starts_within_segment;
    int64_t expired_ms; /* retention may have deleted the batches that are older than this time */
};

struct unverified_step {
    enum {
        UNVERIFIED_WAIT,
        UNVERIFIED_ACCEPT_START,
        /* Another replica has the same gap, so the topic must once have been compacted. */
        UNVERIFIED_ACCEPT_GAPS,
        UNVERIFIED_MARK_MISSING,
        /* Raise the log's start offset to that of the replica `source`, which can't supply earlier
         * records. */
        UNVERIFIED_RAISE_START,
        UNVERIFIED_COPY,
        UNVERIFIED_BELIEVE
    } action;
    struct offset_range missing;
    const struct replica_facts *source;
    bool is_unconfirmed; /* the log is believed only for lack of a better one (rule 4) */
};
struct unverified_step unverified_decide(const struct unverified_case *c);

/* Says what the other replicas' logs mean for the readers of this log (flaws.h). */
struct better_logs unverified_find_better_logs(const struct unverified_case *c);
