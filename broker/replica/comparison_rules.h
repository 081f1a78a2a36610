/* Decides whether the other replicas confirm an unverified log. Pure.
 *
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
#include "broker/replica/repair_rules.h"
#include "log/damage/samples.h"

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
