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

/* Creates the module that collects descriptions of this broker's logs of leaderless partitions. The module
 * calls `due` whenever it has descriptions that a heartbeat should carry to the controller. */
struct log_reports *log_reports_new(struct node *node, struct loop *control, void (*due)(void *arg),
                                    void *arg);
/* Returns the inbox through which other loops send their reports to this module. The caller stores it in
 * node.log_inbox. */
struct report_inbox log_reports_inbox(struct log_reports *l);
void log_reports_drop(struct log_reports *l);

bool log_reports_are_due(const struct log_reports *l);
/* Makes the next heartbeats carry again the descriptions of logs that were already sent, because the
 * controller may lack those descriptions. */
void log_reports_repeat(struct log_reports *l);
/* Adds the oldest unsent descriptions of this broker's logs of leaderless partitions to the heartbeat `out`,
 * at most LOG_REPORTS_MAX of them. `previous_epoch_matches` comes from the response to this broker's
 * registration, and is true if the controller has confirmed the broker's previous broker epoch. If it is
 * false, no description claims that the broker has stopped cleanly. */
void log_reports_fill(struct log_reports *l, bool previous_epoch_matches, struct arena *a,
                      struct BrokerHeartbeatRequest *out);
void log_reports_describe(const struct log_reports *l, const struct image *image, struct arena *a,
                          struct NodeStatusResponse *out);
