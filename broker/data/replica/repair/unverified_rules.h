/* Decides what becomes of an unverified log. Pure.
 *
 * A log is unverified if no manifest proves that it is complete. enum log_doubt (log/manifest.h) has the three reasons, from the least
 * to the most serious. Another replica's log is "better" if it has less doubt and no lasting damage. Nobody votes:
 *
 *  1. A hole is damage, unless another replica has the same hole. A hole is a gap that compaction can't explain, or the offsets before the
 *     start of a log that has lost its manifest. Filling a hole (repair_rules.h) deletes nothing, so any replica may supply the records.
 *  2. A log that Kafka has written last is believed when its scan has ended.
 *  3. Any other log is copied from a verified replica, or from one that runs Kafka. The leader is the first choice.
 *  4. If no better log can be had, the log is believed. Among logs with the same doubt, the leader's is believed, and the followers then copy
 *     it. A replica that is down may have a better log, so it is awaited for log.verification.timeout.ms.
 *  5. If two replicas have lost their manifests, the cause is no single bad disk, but for example an operator who has removed *.deleted.
 *     Then a third replica counts only if it is up to date. One that is down isn't awaited, and one that has yet to pass this log's gaps may
 *     have keys whose tombstones are purged.
 *
 * For example, broker 1 loses its manifest and a segment of a compacted log, and is elected because its log is the longest. Broker 2 has its
 * manifest, and fetches the few records that it lacks. Then broker 1 copies the whole log from broker 2. */
#pragma once
#include "broker/data/replica/repair/repair_rules.h"

struct unverified_case {
    /* The others were asked for the first offset of `gap`, or else for the offset before the log's start. */
    const struct repair_case *replicas;
    bool has_timed_out;    /* log.verification.timeout.ms */
    int64_t doubted_end;   /* later batches have come from memory; -1: the scan hasn't ended */
    int64_t checked_below; /* earlier batches are those of a verified replica */
    int64_t gaps_end;      /* log_gaps_end() */

    /* For rule 1. */
    struct offset_range gap;       /* the first one that compaction can't explain; empty: none */
    struct offset_range final_gap; /* after its last batch */
    bool is_start_unconfirmed;
    bool starts_within_segment; /* which no loss of files can cause */
    int64_t expired_ms;         /* retention may have deleted the batches that are older */
};

struct unverified_step {
    enum {
        UNVERIFIED_WAIT,
        UNVERIFIED_ACCEPT_START,
        UNVERIFIED_ACCEPT_GAPS, /* the topic must have been compacted once */
        UNVERIFIED_MARK_MISSING,
        UNVERIFIED_RAISE_START, /* to that of `source`, which can't supply earlier records */
        UNVERIFIED_COPY,
        UNVERIFIED_BELIEVE
    } action;
    struct offset_range missing;
    const struct replica_facts *source;
};
struct unverified_step unverified_decide(const struct unverified_case *c);

/* What the better logs mean for those who read the unverified one meanwhile. */
struct better_logs {
    bool is_known;      /* all running replicas have answered */
    bool is_at_hand;    /* one of them has all committed records, so consumers should wait for it */
    bool may_take_over; /* one of them could lead now */
    /* No follower may pass a gap before this offset. As a rule it is the end of the longest; INT64_MAX: a replica is still awaited. */
    int64_t end;
};
struct better_logs unverified_find_better_logs(const struct unverified_case *c);
