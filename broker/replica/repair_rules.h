/* Decides how a damaged segment is repaired, and whether the other replicas confirm an unverified log. Pure.
 *
 * A repair tries the methods of log/damage/repair.h in this order, until one has worked:
 *
 *     REPAIR_MATCH   in a verified log. If the result doesn't match, each other replica in turn gets the first word
 *     REPAIR_FILL    in an unverified log, which has no rows to match, unless it may have been compacted
 *     REPAIR_COPY    from each replica that qualifies
 *     REPAIR_FILL    with the operator's permission to skip offsets
 *
 * Always:
 *  1. REPAIR_MATCH waits for no leader and no high watermark. Bytes that match the manifest are right, whoever sends them.
 *  2. The other methods need both logs to be a part of the leader's. They then have the same batches, committed or not. Only an
 *     unverified leader that has no other source relies on equal leader epochs instead.
 *  3. Only a verified replica is copied.
 *  4. If either log may have been compacted, the whole log is copied, from a replica without damage. A mixture could bring a deleted key
 *     back: one replica may have its value, and the other may have removed its tombstone. Only the operator may accept that.
 *  5. Nothing else is tried after an interrupted pass, which may succeed in the next round.
 *  6. At most one disk is bad, so a sample that one other replica confirms is right.
 *  7. Any replica can show that records are missing. A batch is wrong only if two replicas say so, or a verified one does of an unverified log.
 *  8. The start is lowered only to the highest start of the other replicas, so it undoes no DeleteRecords that one of them knows of. Those
 *     that don't answer are awaited, unless the records can be copied now.
 *  9. Without compaction, a gap that no other replica confirms is damage.
 * 10. A sample that nobody confirms waits for the replicas that don't answer. The timeout ends that only if nobody is against it, and
 *     another replica lacks its batches because of damage: that one has the bad disk, and waits for a verified source.
 * 11. Kafka and weir 0.1.0 would have to send all their records to compare the headers. They do so only if another replica objects.
 * 12. Compacted logs may rightly differ. One that equals no other is copied from a verified replica, unless another replica is unverified
 *     too. That is an upgrade, in which the verified ones have had no better check. The tail of a verified log passes if another
 *     replica has compacted it. */
#pragma once
#include "log/damage/repair.h"
#include "log/damage/samples.h"

/* What a replica says about itself. Kafka and weir 0.1.0 are never verified. */
struct replica_facts {
    int32_t id;
    bool has_answered; /* otherwise the fields below are zero */
    bool agrees;       /* it leads, or the leader has found its log to be a part of its own */
    bool is_verified, is_damaged, may_be_compacted;
    bool has_offset;         /* the one that it was asked for */
    int64_t start;           /* -1: not known */
    int64_t end;             /* INT64_MAX: not known */
    int64_t compacted_below; /* only of another replica */
};

/* ---- repairing ---- */

struct repair_case {
    struct replica_facts own;
    const struct replica_facts *others; /* they were asked for the first offset that is wanted */
    int n_others;
    int32_t leader;
    bool lags; /* behind the leader's high watermark */
    int64_t hw;
    struct offset_range offsets; /* the damaged segment, or a gap of an unverified log */
    int64_t damage_end;          /* of the log's last damage */
    struct offset_range skip;    /* the operator's, if it has damage of this segment */
    bool awaits_agreement;       /* as in struct sample_votes */
    bool is_retry;               /* nothing has changed since the last round */
};

/* How far a case has come. It begins zeroed. */
struct repair_attempts {
    int n_matches, n_fills, n_copies, n_skips;
    bool has_mismatched, was_interrupted;
};

/* Chooses the next pass, and writes the ids of its sources, at most n_others. Returns false if nothing is left to try. */
bool repair_choose(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                   int32_t *sources);
void repair_note_failure(struct repair_attempts *a, enum repair_outcome outcome);
/* When nothing is left to try: true if a later round may succeed without the operator. */
bool repair_may_succeed_later(const struct repair_case *c, const struct repair_attempts *a);
/* False if the source of a running pass no longer qualifies. */
bool repair_may_use_source(const struct repair_order *order, const struct replica_facts *source);

/* ---- verifying ---- */

/* The answers to one sample. */
struct sample_votes {
    const struct log_sample *sample;
    bool is_verified, may_be_compacted; /* the own log */
    int64_t expired_ms;                 /* retention may have deleted the batches that are older */
    bool awaits_agreement;              /* a replica that doesn't agree with the leader may do so soon */
    bool has_timed_out;
    bool reads_records; /* rule 11 */
    /* They begin zeroed. */
    uint32_t headers_crc; /* of the replica that is being asked, so far */
    bool checks_expiry;   /* its batches before our start are being read */
    bool has_unread_replica, has_damaged_replica;
    bool is_confirmed;
    bool
        has_source; /* one of those who are against it agrees with the leader, and has the sample's offsets */
    int64_t contested_end; /* how far those reach into the sample */
    int n_silent;
    int weight_against; /* 2 refutes a batch */
    int64_t start;      /* the highest start of those who are against it */
};

enum sample_verdict {
    VERDICT_RIGHT, /* or no replica can tell */
    VERDICT_WRONG,
    VERDICT_OPEN,    /* a replica hasn't answered */
    VERDICT_DISPUTED /* by a single replica, which may be the bad one */
};

int64_t sample_offset(const struct log_sample *s); /* the one to ask for first */
/* Counts a replica's answer for *offset. Returns false if it has to be asked again, for the new *offset. */
bool sample_count_vote(struct sample_votes *v, const struct replica_facts *other,
                       const struct repair_piece *piece, int64_t *offset);
bool sample_needs_records(const struct sample_votes *v); /* then the vote is repeated with reads_records */
enum sample_verdict sample_verdict(const struct sample_votes *v);
