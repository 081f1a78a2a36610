/* Fetches records from the followers that the leader must upload to tiered storage, but no longer has. These
 * records lie in a "hole" between the end of the tiered records and the start of the leader's log. Such a
 * hole can exist because the replicas may have deleted different records before tiering was turned on. Only
 * the batches of a verified replica without damage are accepted. Members of the ISR are asked first.
 *
 * Loop: the partition's serving loop. One fetch runs at a time. */
#pragma once
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/replica_reader.h"

struct hole_reader {
    /* The results of a fetch: the offset after the last fetched batch, and whether all other replicas have
     * deleted the first wanted offset too. */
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
/* Sets the partition whose followers are asked. Call it before the first fetch for that partition. */
void hole_reader_reset(struct hole_reader *c, const struct partition *p);
/* Fetches the first batches of `offsets` from a follower, and replaces the content of `to` by these batches.
 * Their CRCs are right, and the follower has checked their headers. */
void hole_reader_fetch(struct hole_reader *c, struct offset_range offsets, struct bytes *to,
                       void (*done)(struct hole_reader *c, bool has_fetched));
void hole_reader_stop(struct hole_reader *c, struct msg *call);
