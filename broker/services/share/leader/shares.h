/* What one serving loop has of share groups: the share partitions that it leads (share_operation.h), and a part of the broker's share
 * sessions (share_session.h). This header is for the server and the monitor.
 * Loop: that serving loop. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/share/leader/share_counts.h"

struct shares *shares_new(struct serving_loop *owner);
void shares_stop(struct shares *all, struct msg *call); /* after the requests of all loops have ended */
void shares_drop(struct shares *all);

struct share_numbers {
    struct slice group_id; /* valid until the callback returns */
    struct partition_id id;
    struct share_counts counts;   /* since the share partition was loaded */
    int64_t dead_letters_waiting; /* records */
    enum err dead_letter_err;     /* of the last write to the dead-letter queue */
};
/* Iterates over the loaded share partitions. Begin with *at = 0. They may come and go between calls. Returns false at the end. */
bool shares_next_numbers(const struct shares *all, uint32_t *at, struct share_numbers *out);
int shares_session_count(const struct shares *all);
