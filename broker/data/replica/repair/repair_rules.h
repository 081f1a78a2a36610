/* Decides how a damaged segment is repaired with batches from the other replicas, which are called sources.
 * The functions are pure. A "rewrite" is one try by one method of log/damage/repair.h. A repair tries the
 * methods in this order, until one has worked:
 *
 * - REPAIR_MATCH, in a verified log: rebuild the segment from its good batches and from any source, and
 *   accept the result only if it matches the checksums in the log's manifest. If the result doesn't match,
 *   each other replica in turn is preferred to the log's own batches.
 * - REPAIR_FILL, in an unverified log, which has no checksums to match: keep the log's good batches, and let
 *   sources supply the other offsets. Not used if the log may have been compacted.
 * - REPAIR_COPY: take the whole segment from one source, and try each replica that qualifies. An unverified
 *   log takes all later segments too, if that replica has them.
 * - REPAIR_FILL that skips offsets for good. It skips the offsets that the operator has given up. Or it skips
 *   offsets that recovery has found beyond the manifest after a crash, and that no other replica has reached.
 *
 * Always:
 * 1. REPAIR_MATCH waits for no leader and no high watermark. Bytes that match the manifest are right, whoever
 *    sends them.
 * 2. The other methods need both logs to be a part of the leader's log. The two logs then have the same
 *    batches, committed or not. Only an unverified leader that has no other source relies on equal leader
 *    epochs instead.
 * 3. Only a verified replica is copied. If all other replicas run Kafka, one of them is copied instead,
 *    unless the manifest has shown that its batches are wrong. The manifest can't show that for a compacted
 *    log, or for a segment whose deleted records no replica can supply.
 * 4. If either log may have been compacted, the whole log is copied, from a replica without damage. A mixture
 *    of two logs could bring a deleted key back: one replica may have the key's value, and the other may have
 *    removed the key's tombstone. Only the operator may accept that risk.
 * 5. After an interrupted rewrite nothing else is tried, because the same rewrite may succeed at the next
 *    attempt. */
#pragma once
#include "log/damage/repair.h"
#include "log/manifest.h"

/* What a replica says about its log when a repair asks it for one offset. */
struct replica_facts {
    int32_t id;
    bool is_running;   /* true if the metadata shows the replica's broker as running */
    bool has_answered; /* if false, the fields below are zero */
    /* True if the replica leads, or if the leader has found that the replica's log matches its own. */
    bool agrees;
    /* Why no manifest proves the replica's log complete, if none does; DOUBT_FROM_KAFKA if the replica runs
     * Kafka. */
    enum log_doubt doubt;
    bool is_damaged, may_be_compacted;
    /* True if the replica is damaged too, and its own repair may still find records
     * (partition_is_repairing()). */
    bool is_repairing;
    bool has_offset; /* True if the requested offset is within the replica's log, and isn't damaged. */
    /* True if the requested offset is within the replica's log and undamaged, but no batch has it, as after
     * compaction. */
    bool has_gap;
    bool may_take_over; /* true if the metadata has the replica in the ISR or the ELR */
    int64_t start;      /* the replica's log start offset; -1 if not known */
    int64_t end;        /* the replica's log end offset; INT64_MAX if not known, as with Kafka */
    /* The replica's last fetch offset, if it has fetched from the asking replica; otherwise -1. */
    int64_t fetched_end;
    /* If `agrees` is false, the offset up to which the replica's log still equals the leader's; 0 if not
     * known. */
    int64_t shared_below;
    int64_t newest_ms; /* no batch of the replica up to the asked offset has a later timestamp */
};
bool replica_runs_kafka(const struct replica_facts *replica);
bool replica_is_verified(const struct replica_facts *replica);

struct repair_case {
    struct replica_facts own;
    /* The other replicas' answers when they were asked for the first offset that this replica needs. */
    const struct replica_facts *others;
    int n_others;
    int32_t leader;
    bool lags; /* true if this replica is behind the leader's high watermark */
    int64_t hw;
    /* The offsets to repair: the damaged segment, or a gap in an unverified log. */
    struct offset_range offsets;
    /* The offsets of the newest batches, which recovery after a crash has found in the log, but which the
     * manifest's checksums don't cover (log/manifest.h). */
    struct offset_range recovered_tail;
    int64_t damage_end; /* the offset at which the log's last damage ends */
    /* The offsets that the operator has given up as lost for good (`weir scrub --skip`), if they include
     * damage of the segment being repaired. */
    struct offset_range skip;
    /* True while the repair should still wait for the leader to confirm that the other replicas' logs match
     * the leader's log. */
    bool awaits_agreement;
    /* True if this replica has given up its leadership because of this damage, and leads again. */
    bool is_reelected;
    bool is_retry; /* true if nothing has changed since the last attempt */
};

/* Counts the methods that were already tried for one damaged segment. Zero the struct before the first
 * try. */
struct repair_tries {
    int n_matches, n_fills, n_copies, n_skips;
    bool has_mismatched, was_interrupted;
};

/* Reorders `others` so that the replicas that are verified and have no damage come first. */
void repair_rank_sources(struct replica_facts *others, int n);
/* Returns the offset below which the damaged log may simply delete its records, because all other replicas
 * are verified and have deleted them too. Returns 0 if there is no such offset. This is needed because a log
 * can forget a deletion, and no replica could then repair those offsets. */
int64_t repair_find_deleted_end(const struct repair_case *c);
/* Chooses the next method to try for the damaged segment, and describes it in `order`. Writes the ids of the
 * replicas to read from, at most c->n_others, to `sources`. Returns false if nothing is left to try. */
bool repair_choose(const struct repair_case *c, struct repair_tries *tries, struct repair_order *order,
                   int32_t *sources);
void repair_note_failure(struct repair_tries *tries, enum repair_outcome outcome);
/* Returns true if a later attempt to repair the segment may succeed without the operator's help, for example
 * because a replica hasn't answered yet. Call it when repair_choose() has no method left to try. */
bool repair_may_succeed_later(const struct repair_case *c, const struct repair_tries *tries);
/* Returns true if the replica `source` qualifies to supply batches for `order`. A running repair calls it
 * again, to notice a source that no longer qualifies. */
bool repair_may_use_source(const struct repair_order *order, const struct replica_facts *source);
