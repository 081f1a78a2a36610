/* Keeps the list of this broker's current health problems, for the broker's heartbeats and for monitoring.
 * The problems are: log directories that are full or hang; replicas that are offline, damaged or unverified;
 * and leaders from which this broker can't fetch.
 * Loop:   the control loop. Other loops report changes through node.health_inbox (node/reports.h).
 * Memory: one entry for each current problem. */
#pragma once
#include "broker/node/reports.h"
#include "proto/schema/BrokerHeartbeat.h"

struct BrokerHeartbeatRequest;

struct health_reports;

struct health_reports *health_reports_new(struct node *node, struct loop *control, void (*changed)(void *arg),
                                          void *arg);
/* Returns the inbox through which other loops send their reports to this module. The caller stores it in
 * node.health_inbox. */
struct report_inbox health_reports_inbox(struct health_reports *a);
bool health_reports_any(const struct health_reports *a);
/* Adds the broker's current health problems to a heartbeat. Call it for every heartbeat, because the
 * controller forgets each problem that the latest heartbeat doesn't name. A heartbeat names at most
 * DAMAGED_REPLICAS_MAX damaged replicas, and further ones are named when earlier ones have been repaired. */
void health_reports_fill(const struct health_reports *a, struct arena *arena,
                         struct BrokerHeartbeatRequest *out);
/* These two functions wake the callers of report_await_health(), who wait until the controller knows all
 * health problems reported so far. health_reports_on_heartbeat_sent() notes which callers are waiting when a
 * heartbeat is sent. health_reports_on_heartbeat_accepted() wakes those callers when the controller has
 * accepted that heartbeat. Only one heartbeat may be in progress at a time. */
void health_reports_on_heartbeat_sent(struct health_reports *a);
void health_reports_on_heartbeat_accepted(struct health_reports *a,
                                          const struct BrokerHeartbeatResponse *response);
void health_reports_stop(struct health_reports *a);

/* A copy of this broker's health problems, for the operator's tools. The copy may be passed to another
 * loop. */
struct health_summary {
    const struct directory_health *dirs;
    int n_dirs;
    const struct slice *offline_replicas;
    int n_offline_replicas;
    /* The names of this broker's partitions, from all log directories, that have set aside committed records:
     * they saved those records in a separate file before truncating them (log/set_aside.h). A slash follows
     * each name. */
    struct slice set_aside;
    struct {
        const struct flood *v;
        int n;
    } floods;
    struct ids unreachable_leaders;
    /* Why the controller doesn't act on these yet: an enum cut_wait (metadata/broker_health.h). */
    int8_t cut_wait;
};
struct health_summary health_reports_summary(const struct health_reports *a, struct arena *arena);
void health_reports_drop(struct health_reports *a);
