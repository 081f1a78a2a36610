/* The monitoring of a node by HTTP, on metrics.listener:
 *
 *   /              the status page          /metrics        for Prometheus
 *   /status.json   what the page shows      /health/live    200, or 503 and the reason: restart the process
 *                                           /health/ready   200, or 503 and the reason: send no clients to it
 *
 * Loop:  a NET loop of its own, so that a scrape of many partitions delays no clients. The functions here are
 *        called on the control loop.
 * Order: monitor_start() at the start of the node; monitor_adopt() when there is metadata; monitor_stop() while all
 *        other loops run; monitor_end() when no more images are published; monitor_drop() after the control loop's work. */
#pragma once
#include "broker/node/node.h"

struct monitor;
/* `failed` runs on the control loop if the port can't be opened. The other functions may still be called then. */
struct monitor *monitor_start(struct node *node, struct loop *control, const char *host,
                              const struct addr *at, void (*failed)(void *arg, enum err err), void *arg);
void monitor_adopt(struct monitor *m);
/* Call it with true when too many controllers are dead to elect a leader, and with false when that has ended. */
void monitor_set_quorum_lost(struct monitor *m, bool is);
/* Closes all connections, and posts `stopped` to the control loop when no other loop works for the monitor any more. */
void monitor_stop(struct monitor *m, struct msg *stopped);
void monitor_end(struct monitor *m, struct msg *ended); /* ends its loop */
void monitor_drop(struct monitor *m);                   /* NULL is fine */
