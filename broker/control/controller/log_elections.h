/* Keeps the logs that brokers report to the active controller (metadata/election/reported_logs.h), and elects the leaders of their partitions:
 * soon after a new report, and periodically while any partition waits.
 *
 * Loop:   the control loop.
 * Memory: the image is lent until the next one. */
#pragma once
#include "broker/control/controller/controller_tasks.h"
#include "proto/schema/BrokerHeartbeat.h"

struct log_elections;

struct log_elections *log_elections_new(struct node *node, struct loop *control,
                                        const struct controller_tasks_ops *ops);
void log_elections_drop(struct log_elections *e); /* only while it isn't active */
const struct reported_logs *log_elections_logs(const struct log_elections *e);

void log_elections_set_image(struct log_elections *e, const struct image *image);
void log_elections_set_active(struct log_elections *e, bool active); /* forgets all reports */
void log_elections_on_heartbeat(struct log_elections *e, const struct BrokerHeartbeatRequest *beat);
