/* Decides how a damaged segment is repaired. Pure.
 *
 * A repair tries the methods of log/damage/repair.h in this order, until one has worked:
 *
 *     REPAIR_MATCH   in a verified log. If the result doesn't match, each other replica in turn gets the first word
 *     REPAIR_FILL    in an unverified log, which has no rows to match, unless it may have been compacted
 *     REPAIR_COPY    from each replica that qualifies. An unverified log takes all later segments too, if that replica has them
 *     REPAIR_FILL    that skips offsets: with the operator's permission, or those of the recovered tail that no other replica has reached
 *
 * Always:
 *  1. REPAIR_MATCH waits for no leader and no high watermark. Bytes that match the manifest are right, whoever sends them.
 *  2. The other methods need both logs to be a part of the leader's. They then have the same batches, committed or not. Only an
 *     unverified leader that has no other source relies on equal leader epochs instead.
 *  3. Only a verified replica is copied. The exception is a compacted topic whose other replicas all run Kafka.
 *  4. If either log may have been compacted, the whole log is copied, from a replica without damage. A mixture could bring a deleted key
 *     back: one replica may have its value, and the other may have removed its tombstone. Only the operator may accept that.
 *  5. Nothing else is tried after an interrupted pass, which may succeed in the next round. */
#pragma once
#include "log/damage/repair.h"
#include "log/manifest.h"

/* What a replica says about itself, when it is asked for an offset. */
struct replica_facts {
    int32_t id;
    bool is_running;      /* from the metadata */
    bool has_answered;    /* otherwise the fields below are zero */
    bool agrees;          /* it leads, or the leader has found its log to be a part of its own */
    enum log_doubt doubt; /* DOUBT_FROM_KAFKA if it runs Kafka */
    bool is_damaged, may_be_compacted;
    bool is_repairing;    /* partition_is_repairing() */
    bool has_offset;      /* the offset is neither damaged nor outside its log */
    bool has_gap;         /* and yet no batch has it */
    bool may_take_over;   /* from the metadata: it is in the ISR or the ELR */
    int64_t start;        /* -1: not known */
    int64_t end;          /* INT64_MAX: not known */
    int64_t fetched_end;  /* its end, if it has fetched from the asking replica; otherwise -1 */
    int64_t shared_below; /* it doesn't agree, but equals the leader's log before that offset; 0: not known */
    int64_t newest_ms;    /* no batch up to the offset has a later timestamp */
};
bool replica_runs_kafka(const struct replica_facts *replica);
bool replica_is_verified(const struct replica_facts *replica);

struct repair_case {
    struct replica_facts own;
    const struct replica_facts *others; /* they were asked for the first offset that is wanted */
    int n_others;
    int32_t leader;
    bool lags; /* behind the leader's high watermark */
    int64_t hw;
    struct offset_range offsets;        /* the damaged segment, or a gap of an unverified log */
    struct offset_range recovered_tail; /* log/manifest.h */
    int64_t damage_end;                 /* of the log's last damage */
    struct offset_range skip;           /* the operator's, if it has damage of this segment */
    bool awaits_agreement;              /* a replica that doesn't agree with the leader may do so soon */
    bool is_reelected;                  /* it has given way for this damage, and leads again */
    bool is_retry;                      /* nothing has changed since the last round */
};

/* How far a case has come. It begins zeroed. */
struct repair_attempts {
    int n_matches, n_fills, n_copies, n_skips;
    bool has_mismatched, was_interrupted;
};

/* Moves the replicas that are verified and have no damage to the front. */
void repair_rank_sources(struct replica_facts *others, int n);
/* Returns the offset below which the damaged log may delete its records: all other replicas have done so, and are verified. A log can
 * forget a deletion, and nobody could repair those offsets. 0: there is no such offset. */
int64_t repair_find_deleted_end(const struct repair_case *c);
/* Chooses the next pass, and writes the ids of its sources, at most n_others. Returns false if nothing is left to try. */
bool repair_choose(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                   int32_t *sources);
void repair_note_failure(struct repair_attempts *a, enum repair_outcome outcome);
/* When nothing is left to try: true if a later round may succeed without the operator. */
bool repair_may_succeed_later(const struct repair_case *c, const struct repair_attempts *a);
/* False if the source of a running pass no longer qualifies. */
bool repair_may_use_source(const struct repair_order *order, const struct replica_facts *source);
