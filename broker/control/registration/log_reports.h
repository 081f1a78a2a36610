/* When a partition has no leader, the controller compares the replicas' logs to elect one. This module keeps
 * a description of this broker's log for each such partition, for the broker's heartbeats and for `weir
 * status`. The loops that own the partitions repeat their reports (replica/leaderless.c), so a lost heartbeat
 * only delays an election.
 * Loop:   the control loop. The reports arrive in node.log_inbox (node/reports.h).
 * Memory: one entry for each partition of this broker that has no leader. */
#pragma once
#include "broker/node/reports.h"
#include "metadata/election/election.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/NodeStatus.h"

struct BrokerHeartbeatRequest;
struct NodeStatusResponse;
struct log_reports;

/* Creates the module. It calls `due` whenever it has reports that a heartbeat should carry. */
struct log_reports *log_reports_new(struct node *node, struct loop *control, void (*due)(void *arg),
                                    void *arg);
/* Returns the inbox through which other loops send their reports to this module. The caller stores it in
 * node.log_inbox. */
struct report_inbox log_reports_inbox(struct log_reports *l);
void log_reports_drop(struct log_reports *l);

bool log_reports_are_due(const struct log_reports *l);
/* Marks the reports that were already sent as due again, because the controller may lack them. */
void log_reports_repeat(struct log_reports *l);
/* Adds the oldest unsent reports of logs to a heartbeat. `previous_epoch_matches` comes from the response to
 * this broker's registration. If it is false, no report claims that its log was closed cleanly. */
void log_reports_fill(struct log_reports *l, bool previous_epoch_matches, struct arena *a,
                      struct BrokerHeartbeatRequest *out);
void log_reports_describe(const struct log_reports *l, const struct image *image, struct arena *a,
                          struct NodeStatusResponse *out);
