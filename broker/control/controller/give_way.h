/* Keeps the health problems that brokers report to the active controller (metadata/broker_health.h), and runs decide_give_way() when they have changed.
 * Every other change of a partition takes them into account by itself (metadata/decide/change.h), so nothing runs while they stay the same.
 *
 * The decision waits a moment for further reports. Otherwise leaders could move to a broker whose own report is still on its way, because
 * one cause has hit several brokers, or because the controller is new. A new controller gives each broker log.dir.hang.timeout.ms for its
 * first report.
 *
 * Loop:   the control loop.
 * Memory: the image is lent until the next one. */
#pragma once
#include "broker/control/controller/controller_tasks.h"
#include "proto/schema/BrokerHeartbeat.h"

struct give_way;

struct give_way *give_way_new(struct node *node, struct loop *control,
                              const struct controller_tasks_ops *ops);
void give_way_drop(struct give_way *g); /* only while it isn't active */
const struct broker_health *give_way_health(const struct give_way *g);

void give_way_set_image(struct give_way *g, const struct image *image);
void give_way_set_active(struct give_way *g, bool active); /* forgets all reports */
void give_way_on_heartbeat(struct give_way *g, const struct BrokerHeartbeatRequest *beat);
void give_way_on_settings_changed(struct give_way *g); /* min.insync.replicas may be lower now */
