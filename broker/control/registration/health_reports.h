/* Keeps this broker's health problems, for its heartbeats and for the monitor: directories that are full or hang; replicas that are
 * offline, damaged or unverified; and leaders that it can't fetch from.
 * Loop:   the control loop. The changes arrive in node.health_inbox (node/reports.h).
 * Memory: one entry for each problem that is present. */
#pragma once
#include "broker/node/reports.h"
#include "proto/schema/BrokerHeartbeat.h"

struct BrokerHeartbeatRequest;

struct health_reports;

struct health_reports *health_reports_new(struct node *node, struct loop *control, void (*changed)(void *arg),
                                          void *arg);
struct report_inbox health_reports_inbox(struct health_reports *a); /* for node.health_inbox */
bool health_reports_any(const struct health_reports *a);
/* Every heartbeat needs this, because the controller forgets what the latest one doesn't name. Of more than DAMAGED_REPLICAS_MAX replicas,
 * the later ones are named when earlier ones are repaired. */
void health_reports_fill(const struct health_reports *a, struct arena *arena,
                         struct BrokerHeartbeatRequest *out);
/* For report_await_health(). There is one heartbeat at a time. */
void health_reports_on_heartbeat_sent(struct health_reports *a);
void health_reports_on_heartbeat_accepted(struct health_reports *a);
void health_reports_stop(struct health_reports *a);

/* A copy for the operator's tools, which may go to another loop. */
struct health_summary {
    const struct directory_health *dirs;
    int n_dirs;
    const struct slice *offline_replicas;
    int n_offline_replicas;
    struct slice set_aside; /* set_aside_report.partitions of all directories */
    struct ids unreachable_leaders;
};
struct health_summary health_reports_summary(const struct health_reports *a, struct arena *arena);
void health_reports_drop(struct health_reports *a);
