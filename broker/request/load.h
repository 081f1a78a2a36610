/* Counts the requests and bytes of each client and each partition on one event loop, so that `weir top` can
 * show who causes the load. The counters (load_meter.h) have keys of two parts:
 *
 *       a client      its address and its user, then its client id
 *       a partition   its topic's id, then its number
 *
 * Requests between nodes don't count. A request that a service, such as a SQL server, sends on behalf of a
 * user counts for that user (metadata/payer.h).
 *
 * Loop:   the loop of `net`. */
#pragma once
#include "broker/node/partition_id.h"
#include "cluster/load.h"

struct net;
struct request;

/* These functions count a partition's load for `weir top`. Handlers call load_add_written() when a request
 * has written bytes to the partition, load_add_read() when a request has read bytes, and load_add_error()
 * when a request has got an error for the partition. */
void load_add_written(const struct request *r, const struct partition_id *id, size_t bytes);
void load_add_read(const struct request *r, const struct partition_id *id, size_t bytes);
void load_add_error(const struct request *r, const struct partition_id *id, enum err err);

/* Adds to `to` the load that this event loop has measured for each client, user, topic and partition. */
void load_report(struct net *net, struct load_sum *to);
