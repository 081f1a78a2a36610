/* Shared by the files of `weir reassign-partitions`. */
#pragma once
#include "cluster/plan.h"
#include "tools/reassign/moves.h"

/* Returns the partitions as a list such as "t-0,t-1". */
const char *partitions_text(struct tool *t, const struct assignments *s);
/* Returns the assignments as the JSON of a reassignment file. */
const char *assignments_text(struct tool *t, const struct assignments *s);

/* ---- cmd_reassign_dirs.c: moves replicas to the log directories that a reassignment file names in
 * "log_dirs". A function returns false after printing an error. ---- */

bool dirs_throttle_moves(struct tool *t, const struct assignments *target, int64_t rate);
/* Starts moving replicas to the log directories that `target` names. Retries until --timeout, because a
 * replica that is being moved to a broker may not exist there yet. */
bool dirs_start_moves(struct tool *t, const struct assignments *target);
bool dirs_cancel_moves(struct tool *t, const struct view *v, const struct assignments *target);
/* Prints the state of each move between log directories. Returns true if at least one move is still in
 * progress. */
bool dirs_report_moves(struct tool *t, const struct view *v, const struct assignments *target);

/* ---- cmd_reassign_balance.c ---- */

void reassign_plan_and_execute(struct tool *t); /* runs --balance and --replication-factor */
