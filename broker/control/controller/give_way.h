/* Makes unhealthy replicas hand over to healthy ones: they lose their leaderships, and leave the ISRs. This
 * module keeps the health problems that brokers report to the active controller (metadata/broker_health.h),
 * such as a full disk, and runs decide_give_way() when the problems have changed. Every other change of a
 * partition takes the problems into account by itself (metadata/decide/change.h), so nothing needs to run
 * while the problems stay the same.
 *
 * After a report, the module waits a moment for further reports. Otherwise leaderships could move to a broker
 * whose own report is still on its way, because one cause has hit several brokers, or because the controller
 * is new. A new controller gives each broker log.dir.hang.timeout.ms for its first report.
 *
 * The partitions that a decision changes because a broker is cut off are charged to the budget for such moves
 * (rule 5 of metadata/broker_health.h).
 *
 * Loop:   the control loop.
 * Memory: an image must stay valid until the next image is set. */
#pragma once
#include "broker/control/controller/controller_tasks.h"
#include "proto/schema/BrokerHeartbeat.h"

struct give_way;

struct give_way *give_way_new(struct node *node, struct loop *control,
                              const struct controller_tasks_ops *ops);
void give_way_drop(struct give_way *g); /* allowed only while this node isn't the active controller */
const struct broker_health *give_way_health(const struct give_way *g);

void give_way_set_image(struct give_way *g, const struct image *image);
/* Tells the module whether this node is the active controller. All health reports are forgotten. */
void give_way_set_active(struct give_way *g, bool active);
void give_way_on_heartbeat(struct give_way *g, const struct BrokerHeartbeatRequest *beat);
/* Schedules a new check whether unhealthy replicas can leave their ISRs, if any broker reports a health
 * problem. Call this when settings have changed, because a lower min.insync.replicas lets more replicas
 * leave. */
void give_way_on_settings_changed(struct give_way *g);
