/* Decodes the status that the balancer reports (proto/schema/BalancerStatus.msg), and describes that status
 * in words for the tools and the status page.
 *
 * Loop:   any.
 * Memory: results are allocated from the given arena. A decoded status points into the bytes from which it
 *         was decoded. */
#pragma once
#include "cluster/view.h"
#include "proto/schema/BalancerStatus.h"

/* Decodes the balancer's status. Returns NULL if the bytes are empty or malformed. */
const struct BalancerStatus *balancer_status_decode(struct arena *a, struct slice bytes);
/* Estimates how many seconds the balancer's remaining copies take at the replication throttle's rate. Returns
 * -1 if that is unknown, or if nothing is being copied. */
int64_t balancer_status_seconds_left(const struct BalancerStatus *s);
/* Returns a summary of the balancer's status, such as "12 steps and 3.0 GB are left, about 5 min". */
const char *balancer_status_summary(struct arena *a, const struct BalancerStatus *s);

/* The following functions may also be called with a view that has no status of the balancer (v->balancer is
 * NULL). */
bool view_balances_itself(const struct view *v);
struct ids view_leaving_brokers(const struct view *v);
/* Returns the brokers to which the balancer gives no load for now, because an operator has recently moved
 * load off them (metadata/holds.h). */
struct ids view_held_brokers(const struct view *v);
/* Counts the running reassignments that the balancer hasn't started. */
int view_count_operator_moves(const struct view *v);
/* Returns true if anybody is reassigning the partition `p`, which may be NULL. */
bool view_is_moving(const struct view_partition *p);
/* Returns true if the balancer's status lists a move of the partition `p` that is in progress. */
bool view_is_moved_by_balancer(const struct view *v, const struct view_partition *p);
/* Changes the view as if the balancer's running reassignments hadn't begun. This is for computing a plan that
 * replaces those reassignments. */
void view_undo_balancer_moves(struct view *v);
