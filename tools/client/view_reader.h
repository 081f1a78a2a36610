/* Reads the state of a cluster (cluster/view.h). Plans (plan.h), diagnoses and the steps of a rolling restart
 * (roll.h) are functions of this value.
 *
 * Loop:   the main thread.
 * Memory: from the arena of the session, until session_reset_arena(). */
#pragma once
#include "cluster/view.h"
#include "proto/schema/DescribeQuorum.h"
#include "tools/client/session.h"

/* Four ways to read a view. They differ in the parts that they require (x) and those that are optional (o):
 *
 *                    brokers, partitions   moves   directories   voters   min_isr
 *     view_read_replicas()    x                                                      to find the brokers of a partition
 *     view_read()             x              x          o                            to plan moves
 *     view_read_all()         x              o          o           o        o       to show the cluster
 *     view_poll()             x              o                      x        x       while nodes restart
 *
 * The last two also ask which program each broker runs, and view_read_all() which one the controllers run.
 * The balancer's status comes with the moves. For view_read(), a broker that is to leave counts as cordoned.
 * A broker that doesn't report its directories is marked as silent. With --bootstrap-controller, view_read() gets only the
 * partitions that are being moved. The first three return false if they have reported an error. */
bool view_read_replicas(struct tool *t, struct view *out);
bool view_read(struct tool *t, struct view *out);
bool view_read_all(struct tool *t, struct view *out);
/* Returns NULL, or the reason for the failure. Unlike the two above, it doesn't end the command. */
const char *view_poll(struct tool *t, struct client_route from, struct view *out);

/* Reads only the balancer's status. The view has none if that fails; no error is reported. */
struct view view_read_balancer(struct tool *t);

/* Queues an ApiVersions request. After session_wait(), view_program_of() says what has responded. */
struct client_call *view_queue_versions(struct tool *t, struct client_route to);
enum node_program view_program_of(const struct client_call *versions); /* unknown for NULL */

/* Sends DescribeQuorum. The state of the controllers is in topics.v[0].partitions.v[0]. On failure, returns NULL and sets *why,
 * unless `why` is NULL. */
const struct DescribeQuorumResponse *view_describe_quorum(struct tool *t, const char **why);
