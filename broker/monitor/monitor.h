/* The monitor serves a node's status page, metrics and health checks by HTTP, on metrics.listener:
 *
 *     /              the status page          /metrics        for Prometheus
 *     /status.json   what the page shows      /health/live    200, or 503 and the reason: restart the process
 *     /metrics/clients  what clients push     /health/ready   200, or 503 and the reason: send no clients to this node
 *
 * Loop:  the monitor has a NET loop of its own, so that a scrape of many partitions delays no clients. Call
 *        the functions here on the control loop, unless their comments say otherwise.
 * Order: monitor_start() at the start of the node; monitor_subscribe_to_images() when the node has metadata;
 *        monitor_stop() while all other loops still run; monitor_stop_loop() when no more metadata images are
 *        published; monitor_drop() after the control loop's work. */
#pragma once
#include "broker/node/node.h"

/* How far a node has come between its start and its shutdown. /health/ready reports this stage. */
enum node_stage {
    NODE_LOADS,     /* the node loads the metadata */
    NODE_REGISTERS, /* the node registers with the active controller */
    NODE_SERVES,
    NODE_LEAVES, /* the node shuts down, and other brokers take over its partitions */
};

struct listener_security;
struct monitor;
struct node_report;
/* Starts the monitor, with its HTTP server at `at`. If the port is 0, the monitor opens no port, and only
 * watches the groups' lag and reports to other nodes. If the port can't be opened, `failed` runs on the
 * control loop. The other functions may still be called after that failure. */
struct monitor *monitor_start(struct node *node, struct loop *control, const char *host,
                              const struct addr *at, struct listener_security *security,
                              void (*failed)(void *arg, enum err err), void *arg);
/* Returns the monitor's HTTP server. Returns NULL if `m` is NULL, or if the monitor has no port. */
struct http_port *monitor_http_port(struct monitor *m);
void monitor_subscribe_to_images(struct monitor *m);
/* Returns the monitor's event loop. May be called on any loop. */
struct loop *monitor_loop(const struct monitor *m);
/* Returns when a serving loop was last overloaded (loop_load.h), or 0. May be called on any loop. `m` may be NULL. */
int64_t monitor_loop_overloaded_at(const struct monitor *m);
/* Sets the stage that /health/ready reports. Each stage may be set at most once. `m` may be NULL. */
void monitor_set_stage(struct monitor *m, enum node_stage stage);
/* Adds the lagging groups to a NodeStatus report. Unless the request asks for a brief report, also adds all
 * the node's other numbers. Then the message `call` is returned. Any loop may call this. */
void monitor_add_to_report(struct monitor *m, struct node_report *report, struct msg *call);
/* The arguments of monitor_answer(). For each group in `groups`, that function adds to `out` how far and why
 * the group is behind (lag_watch_answer()), and then completes its `call`. Any event loop may call
 * monitor_answer(). */
struct lag_question {
    const struct slice *groups;
    int n;
    struct arena *arena;
    struct GroupLagResponse *out;
    /* private */
    struct msg msg, *call;
    struct monitor *monitor;
};
void monitor_answer(struct monitor *m, struct lag_question *q, struct msg *call);
/* Tells the monitor whether too many controllers are dead to elect a leader. While `is` is true, the metrics
 * show no active controller. */
void monitor_set_quorum_lost(struct monitor *m, bool is);
/* Closes all connections, and completes `call` when no other event loop works for the monitor any more. */
void monitor_stop(struct monitor *m, struct msg *call);
void monitor_stop_loop(struct monitor *m, struct msg *call); /* ends the monitor's loop */
void monitor_drop(struct monitor *m);                        /* Frees the monitor. `m` may be NULL. */
