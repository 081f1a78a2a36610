/* Elects leaders for partitions whose ISR is empty. The brokers of such a partition describe their logs in
 * their heartbeats. This module keeps those reports on the active controller
 * (metadata/election/reported_logs.h), and runs the election that compares the logs: soon after each new
 * report, and periodically while any partition still waits for a leader.
 *
 * Loop:   the control loop.
 * Memory: an image must stay valid until the next image is set. */
#pragma once
#include "broker/control/controller/controller_tasks.h"
#include "proto/schema/BrokerHeartbeat.h"

struct log_elections;

struct log_elections *log_elections_new(struct node *node, struct loop *control,
                                        const struct controller_tasks_ops *ops);
/* Frees the module. Allowed only while this node isn't the active controller. */
void log_elections_drop(struct log_elections *e);
const struct reported_logs *log_elections_logs(const struct log_elections *e);

void log_elections_set_image(struct log_elections *e, const struct image *image);
/* Tells the module whether this node is the active controller. The module forgets all that brokers have
 * reported about their logs of leaderless partitions. */
void log_elections_set_active(struct log_elections *e, bool active);
void log_elections_on_heartbeat(struct log_elections *e, const struct BrokerHeartbeatRequest *beat);
