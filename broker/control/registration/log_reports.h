/* Keeps the logs of this broker's leaderless partitions, for its heartbeats and for `weir status`. The serving loops repeat their reports
 * (replica/leaderless.c), so a lost heartbeat only delays an election.
 * Loop:   the control loop. The reports arrive in node.log_inbox (node/reports.h).
 * Memory: one entry for each such partition. */
#pragma once
#include "broker/node/reports.h"
#include "metadata/election/election.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/NodeStatus.h"

struct BrokerHeartbeatRequest;
struct NodeStatusResponse;
struct log_reports;

/* `due` is called when there is something to send. */
struct log_reports *log_reports_new(struct node *node, struct loop *control, void (*due)(void *arg),
                                    void *arg);
struct report_inbox log_reports_inbox(struct log_reports *l); /* for node.log_inbox */
void log_reports_drop(struct log_reports *l);

bool log_reports_are_due(const struct log_reports *l);
void log_reports_repeat(struct log_reports *l); /* the controller may lack those that were sent */
/* Adds the oldest reports that are due. previous_epoch_matches: as in the response to this broker's registration. */
void log_reports_fill(struct log_reports *l, bool previous_epoch_matches, struct arena *a,
                      struct BrokerHeartbeatRequest *out);
void log_reports_describe(const struct log_reports *l, const struct image *image, struct arena *a,
                          struct NodeStatusResponse *out);
