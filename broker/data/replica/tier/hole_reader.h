/* Fetches the records that lie between the end of a tier and the start of its leader's log. Such a hole can exist because replicas may
 * have deleted different records before tiering began. Only a verified replica without damage counts. Members of the ISR are asked first.
 *
 * Loop:   the partition's. One fetch at a time. */
#pragma once
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/replica_reader.h"

struct hole_reader {
    /* After a fetch. */
    int64_t fetched_end;
    bool is_deleted_everywhere;

    /* ---- hole_reader.c's own ---- */
    struct replica_reader reader;
    struct partitions *ps;
    struct partition_id id;
    struct offset_range left;
    struct bytes *fetched;
    bool is_stopped;
    int32_t replicas[REPLICAS_MAX];
    int n_replicas, n_failed, n_excused;
    void (*done)(struct hole_reader *c, bool has_fetched);
};

void hole_reader_init(struct hole_reader *c, struct partitions *ps);
/* Call it before the first fetch for a partition. */
void hole_reader_reset(struct hole_reader *c, const struct partition *p);
/* Replaces the content of `to` by the first batches at these offsets. Their CRCs hold; the sender has checked their headers. */
void hole_reader_fetch(struct hole_reader *c, struct offset_range offsets, struct bytes *to,
                       void (*done)(struct hole_reader *c, bool has_fetched));
void hole_reader_stop(struct hole_reader *c, struct msg *call);
