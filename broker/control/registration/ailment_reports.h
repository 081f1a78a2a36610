/* Keeps what ails this broker, for its heartbeats and for the monitor: directories that are full or hang, offline, damaged and unverified
 * replicas, and leaders that it can't fetch from.
 * Loop:   the control loop. The changes arrive in node.ailment_inbox (node/reports.h).
 * Memory: one entry for each ailment that is present. */
#pragma once
#include "broker/node/reports.h"

struct BrokerHeartbeatRequest;

struct ailment_reports;

struct ailment_reports *ailment_reports_new(struct node *node, struct loop *control,
                                            void (*changed)(void *arg), void *arg);
struct report_inbox ailment_reports_inbox(struct ailment_reports *a); /* for node.ailment_inbox */
bool ailment_reports_any(const struct ailment_reports *a);
/* Every heartbeat needs this, because the controller forgets what the latest one doesn't name. Of more than DAMAGED_REPLICAS_MAX replicas,
 * the later ones are named when earlier ones are repaired. */
void ailment_reports_fill(const struct ailment_reports *a, struct arena *arena,
                          struct BrokerHeartbeatRequest *out);

/* A copy for the operator's tools, which may go to another loop. */
struct ailment_summary {
    const struct directory_health *dirs;
    int n_dirs;
    const struct slice *offline_replicas;
    int n_offline_replicas;
    struct slice set_aside; /* set_aside_report.partitions of all directories */
    struct ids unreachable_leaders;
};
struct ailment_summary ailment_reports_summary(const struct ailment_reports *a, struct arena *arena);
void ailment_reports_drop(struct ailment_reports *a);
