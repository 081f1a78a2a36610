/* Reads what the balancer reports (proto/schema/BalancerStatus.msg), and puts it into words for the tools and the status page.
 *
 * Loop:   any.
 * Memory: from the arena that is given. A status points into its bytes. */
#pragma once
#include "cluster/view.h"
#include "proto/schema/BalancerStatus.h"

/* NULL: the bytes are empty or malformed. */
const struct BalancerStatus *balancer_status_decode(struct arena *a, struct slice bytes);
/* How long the remaining copies take at the throttle's rate. -1: unknown, or nothing is being copied. */
int64_t balancer_status_seconds_left(const struct BalancerStatus *s);
/* A clause such as "12 steps and 3.0 GB are left, about 5 min". */
const char *balancer_status_summary(struct arena *a, const struct BalancerStatus *s);

/* These also take a view without a balancer. */
bool view_balances_itself(const struct view *v);
struct ids view_leaving_brokers(const struct view *v);
struct ids view_held_brokers(const struct view *v);  /* metadata/holds.h */
int view_count_operator_moves(const struct view *v); /* the reassignments that aren't the balancer's */
/* Changes the view as if the balancer's moves hadn't begun, for a plan that takes their place. */
void view_undo_balancer_moves(struct view *v);
