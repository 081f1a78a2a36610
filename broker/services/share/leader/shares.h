/* Starts, stops and reports on the share groups' state in one serving loop. That state is the "share
 * partitions" that the loop leads, each of which is one partition as one share group sees it
 * (share_operation.h), and some of the broker's share sessions (share_session.h). This header is for the
 * server and the monitor.
 * Loop: that serving loop. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/share/leader/share_counts.h"

struct shares *shares_new(struct serving_loop *owner);
/* Unloads the state of all share groups on this event loop. Completes `call` (base/call.h) when the work in
 * progress has ended. Call it after the requests of all event loops have ended. */
void shares_stop(struct shares *all, struct msg *call);
void shares_drop(struct shares *all);

struct share_numbers {
    struct slice group_id; /* valid until the current callback of the loop returns */
    struct partition_id id;
    struct share_counts counts;   /* since this partition's state was loaded for the group */
    int64_t dead_letters_waiting; /* records whose dead letters aren't written yet */
    enum err dead_letter_err;     /* the error of the last write to the dead-letter topic */
};
/* Iterates over the loaded pairs of a share group and a partition, and puts the next pair's numbers into
 * `out`. Begin with *at = 0. Pairs may be added and removed between calls. Returns false at the end. */
bool shares_next_numbers(const struct shares *all, uint32_t *at, struct share_numbers *out);
int shares_session_count(const struct shares *all);
