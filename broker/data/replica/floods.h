/* Refuses the producers of a topic that floods a disk, while that disk is in its last space
 * (storage/flood_watch.h). The disk may be the leader's or a follower's. A follower says so in its Fetch
 * requests, in a field that Kafka and older versions of weir neither send nor read.
 *
 * Only new batches of producers are refused. A follower still copies all that its leader has, and
 * coordinators still write markers, so that transactions end.
 *
 * Loop: the partition's serving loop. */
#pragma once
#include "base/mem.h"

struct account;
struct partition;

/* Returns the id of a broker whose disk has no room for a producer's `batch`, or -1 if the leader may try to
 * append the batch. */
int32_t partition_broker_without_room(const struct partition *p, struct slice batch);
/* Notes that the leader has appended a batch of this user. */
void partition_note_writer(struct partition *p, struct account *user, size_t bytes);
/* Notes what a follower's fetch says about the follower's disk. */
void partition_note_follower_space(struct partition *p, int32_t follower, bool lacks_space);
