/* Runs one attempt (repair_attempt.h) to verify a log that has no known damage, but that no
 * manifest proves to be complete. The attempt carries out what unverified_rules.h decides. It looks for a gap
 * in the log, and asks the other replicas. Then it waits, marks offsets as missing, accepts the log as
 * complete ("believes" it), or copies the log from another replica, the source.
 *
 * A copy skips each segment whose batches equal the source's, as a checksum of their headers shows. So an
 * operator who removes the manifests of 20 TB doesn't make the brokers write 20 TB again. But a compacted log
 * must not become a mixture of two replicas, so if one of its segments differs, all segments are copied. The
 * old segments serve readers until the new segments are complete. If the log has lost its manifest, the
 * segments that differ are also saved in separate files (log/set_aside.h) where there is room, because the
 * source's log may only have been believed too.
 *
 * Loop:   the partitions' serving loop.
 * Order:  exactly one read, task, job or pause is under way. */
#pragma once
#include "broker/data/replica/repair/unverified_rules.h"
#include "log/damage/gaps.h"

struct partition;
struct repair_attempt;

struct unverified_attempt {
    struct gap_search search;
    struct unverified_step step;
    /* The offsets of the segment that is being compared with the other replica's log. */
    struct offset_range segment;
    uint32_t own_crc, source_crc;
    /* The other replica's checksum, `source_crc`, covers the segment's batches before this offset. */
    int64_t offset;
    int64_t rewrites; /* how often segments had been replaced (log_rewrites()) when the copy began */
    struct timer pause;
};

void unverified_begin_attempt(struct repair_attempt *r);
void unverified_on_replicas_asked(struct repair_attempt *r);
/* Notes in r->result whether other replicas have more trustworthy logs than the log of `p`, which no manifest
 * proves complete. Uses the answers that the other replicas have already given to `r`. The repair of a
 * damaged unverified log calls this too, because the replica that it copies from may first have to catch
 * up. */
void unverified_note_better_logs(struct repair_attempt *r, const struct partition *p);
