/* Reads a *view* of a running cluster (cluster/view.h): its brokers, partitions, reassignments and so on.
 * Plans for moves (plan.h), diagnoses and the steps of a rolling restart (roll.h) are computed from a view.
 *
 * Loop:   the main thread.
 * Memory: from the arena of the session, until session_reset_arena(). */
#pragma once
#include "cluster/view.h"
#include "proto/schema/DescribeQuorum.h"
#include "tools/client/session.h"

/* Four functions read a view of the cluster. They differ in which parts they require (x), and which parts
 * they read only if possible (o):
 *
 *                           brokers,
 *                           partitions  moves  directories  voters  min_isr  purpose
 *     view_read_replicas()      x                                            find a partition's brokers
 *     view_read()               x         x         o                        plan moves
 *     view_read_all()           x         o         o         o        o     show the cluster
 *     view_poll()               x         o                   x        x     watch nodes restart
 *
 * The last two also ask whether each broker runs weir or Kafka, and view_read_all() asks the controllers too.
 * The balancer's status is read together with the moves. For view_read(), a broker that is to leave the
 * cluster counts as cordoned.
 * A broker that doesn't report its directories is marked as silent. With --bootstrap-controller, view_read()
 * gets only the partitions that are being moved. The first three functions return false after printing an
 * error. */
bool view_read_replicas(struct tool *t, struct view *out);
bool view_read(struct tool *t, struct view *out);
bool view_read_all(struct tool *t, struct view *out);
/* Reads the cluster's brokers, partitions, voters and min.insync.replicas into `out`, for a command that
 * watches nodes restart. Returns NULL, or the reason for the failure. A failure doesn't end the command. */
const char *view_poll(struct tool *t, struct client_route from, struct view *out);

/* After view_read_replicas(): adds the brokers' directories, and the sizes of the replicas. */
void view_read_dirs(struct tool *t, struct view *v);

/* Asks the cluster for the balancer's status, and returns a view (a description of the cluster) that has only
 * this status. If the request fails, the view has no status, and no error is printed. */
struct view view_read_balancer(struct tool *t);

/* Queues an ApiVersions request. After session_wait(), view_program_of() tells whether weir or Kafka has
 * responded. */
struct client_call *view_queue_versions(struct tool *t, struct client_route to);
/* Tells from a finished ApiVersions call whether the node runs weir or Kafka. Returns PROGRAM_UNKNOWN if the
 * call has failed, or `versions` is NULL. */
enum node_program view_program_of(const struct client_call *versions);

/* Sends DescribeQuorum. The state of the controllers is in topics.v[0].partitions.v[0]. On failure, returns
 * NULL and sets *why, unless `why` is NULL. */
const struct DescribeQuorumResponse *view_describe_quorum(struct tool *t, const char **why);
