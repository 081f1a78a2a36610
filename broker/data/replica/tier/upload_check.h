/* Has a second replica confirm the batches that a leader uploads, by a CRC of their headers. If both have the same segment, one request
 * compares their manifests. Otherwise the other replica reads its batches.
 *
 * 1. A replica counts only if it is verified, and doesn't suspect these batches. Members of the ISR are asked first.
 * 2. The leader's manifest suffices if no second copy can exist: all other replicas have deleted these records, or the topic
 *    was compacted in the past, which leaves other batches in each replica.
 * 3. Replicas may have deleted different records before tiering began. So a leader can also fetch those that it lacks.
 *
 * Loop:   the partition's. One check at a time. */
#pragma once
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/replica_reader.h"

struct upload_check {
    /* After a fetch. */
    int64_t fetched_end;
    bool is_deleted_everywhere;

    /* ---- upload_check.c's own ---- */
    struct replica_reader reader;
    struct partitions *ps;
    struct partition_id id;
    struct offset_range left, asked;
    struct slice batches;        /* of `left` */
    struct offset_range segment; /* the last one whose row was to be compared */
    struct bytes *fetched;
    uint32_t segment_crc;
    bool asks_for_segment, is_segment_confirmed, is_stopped;
    int32_t replicas[REPLICAS_MAX];
    int n_replicas, n_failed, n_excused;
    void (*done)(struct upload_check *c, bool is_confirmed);
};

void upload_check_init(struct upload_check *c, struct partitions *ps);
/* Call it before the first check of a partition, and when its log was rewritten. */
void upload_check_reset(struct upload_check *c, const struct partition *p);
/* `batches` are all that the log has at these offsets, and are lent. `done` may run inside the call. */
void upload_check_start(struct upload_check *c, struct offset_range offsets, struct slice batches,
                        void (*done)(struct upload_check *c, bool is_confirmed));
/* Replaces the content of `to` by the first batches at these offsets. Their CRCs hold; their headers still need a check. */
void upload_check_fetch(struct upload_check *c, struct offset_range offsets, struct bytes *to,
                        void (*done)(struct upload_check *c, bool has_fetched));
void upload_check_stop(struct upload_check *c, struct msg *call);
