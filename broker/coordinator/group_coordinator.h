/* The group coordinator of one DISK loop. It passes requests, the time and deleted topics to the pure core
 * (broker/group/), and appends the core's records to __consumer_offsets. An answer that depends on records is
 * sent when they have committed.
 * Loop: the DISK loop's; group_call.answered runs there too, at once or minutes later. */
#pragma once
#include "broker/coordinator/coordinator.h"
#include "broker/group/group.h"

struct group_coordinator *group_coordinator_new(struct disk_loop *disk);
/* After partitions_adopted(). */
void group_coordinator_adopted(struct group_coordinator *gc, const struct published *old,
                               const struct published *now);
/* Answers waiting requests, and all later ones, with NOT_COORDINATOR. */
void group_coordinator_stop(struct group_coordinator *gc);
void group_coordinator_drop(struct group_coordinator *gc); /* after its loop has stopped */

/* The groups of a partition of __consumer_offsets, lent until the callback returns. NULL: it isn't led here, or is being loaded. */
const struct groups *group_coordinator_groups(struct group_coordinator *gc, int32_t partition);

/* The part of a request that goes to one partition of __consumer_offsets. */
struct group_call {
    struct group_request request; /* the answer is in its `out`, also after an error */
    struct coordinator_wait wait;
    void (*answered)(struct group_call *call);
    /* may the client see that topic? */
    bool (*may_describe)(const struct group_call *call, struct slice topic);
    const struct topic_search *search; /* private to the coordinator */
};
void group_coordinator_call(struct group_coordinator *gc, int32_t partition, struct group_call *call);
/* Ends a transaction that committed offsets in that partition. `w->done` runs when all in-sync replicas have
 * the marker, or with the error of coordinator_find() or coordinator_append_marker(). */
void group_coordinator_end_transaction(struct group_coordinator *gc, int32_t partition,
                                       const struct marker *m, int8_t transaction_version,
                                       struct coordinator_wait *w);
