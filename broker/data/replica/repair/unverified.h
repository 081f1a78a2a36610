/* The round (repair_round.h) of a log that is unverified, and has no known damage. It carries out what unverified_rules.h decides:
 *
 *     look for a gap ──► ask the other replicas ──► wait, mark offsets as missing, believe the log, or copy it
 *
 * A copy leaves out each segment whose batches the source has too, as a checksum of their headers shows. So an operator who removes the
 * manifests of 20 TB doesn't make the brokers write them again. A compacted log must be no mixture of two replicas: if one of its segments
 * differs, all are copied. The old segments serve readers until the new ones are complete. If the log has lost its manifest, the segments
 * that differ are also set aside (log/set_aside.h) where there is room, because the source may only have been believed.
 *
 * Loop:   the partitions'.
 * Order:  exactly one read, task, job or pause is under way. */
#pragma once
#include "broker/data/replica/repair/unverified_rules.h"
#include "log/damage/gaps.h"

struct partition;
struct repair_round;

struct unverified_round {
    struct gap_search search;
    struct unverified_step step;
    /* The segment for which the source is asked. */
    struct offset_range segment;
    uint32_t own_crc, source_crc;
    int64_t offset;   /* source_crc covers the batches before it */
    int64_t rewrites; /* log_rewrites() when the copy began */
    struct timer pause;
};

void unverified_begin_round(struct repair_round *r);
void unverified_on_replicas_asked(struct repair_round *r);
/* The repair of an unverified log calls this too, because its source may first have to catch up. */
void unverified_note_better_logs(struct repair_round *r, const struct partition *p);
