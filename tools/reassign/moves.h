/* Starts, throttles and follows partition reassignments (*moves*) on a running cluster. `weir
 * reassign-partitions` and `weir drain` use this module.
 *
 * Loop:   the main thread, in a session with the cluster (session.h).
 * Memory: arguments must be allocated from t->arena, because moves_wait_until_done() calls
 *         session_reset_arena().
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "tools/client/settings.h"
#include "tools/client/view_reader.h"
#include "tools/reassign/assignment_text.h"

/* A long wait that shows its progress: on one line at a terminal, and otherwise by a line on stderr now and
 * then. */
struct waiting {
    int64_t deadline; /* on the clock of session_now(); INT64_MAX for no deadline */
    int64_t log_at;
    bool is_shown;
};
/* Does one step of a long wait: shows `what` is being waited for, sleeps, and resets the arena of the
 * session. Fails if the deadline has passed. */
bool waiting_continue(struct tool *t, struct waiting *w, const char *what);
/* Ends the display of progress. Call it before any other output. */
void waiting_end(struct tool *t, struct waiting *w);

/* Returns, for each partition that the reassignment `target` moves, the brokers that send and those that
 * receive its records. */
struct copy *moves_list_copies(struct tool *t, const struct view *v, const struct assignments *target,
                               int *n);
/* Limits the copying to `rate` bytes per second, by the settings
 * (leader|follower).replication.throttled.(replicas|rate). */
bool moves_throttle(struct tool *t, const struct view *v, const struct assignments *target, int64_t rate);
/* The number of a broker's settings that limit the rate of copying replicas; `throttle_rates` has their
 * names. */
enum { THROTTLE_RATES = 3 };
extern const char *const throttle_rates[THROTTLE_RATES];
/* Removes the replication throttle settings from the topics of `target` and from all live brokers. */
bool moves_unthrottle(struct tool *t, const struct view *v, const struct assignments *target);

/* Starts the reassignments. With `keep_factor`, fails if a move would change a partition's number of
 * replicas. If no move starts, the throttles of --throttle are removed again. */
bool moves_start(struct tool *t, const struct assignments *target, bool keep_factor);
/* Like moves_start(), but first calls moves_throttle() if --throttle is given. */
bool moves_throttle_and_start(struct tool *t, const struct view *v, const struct assignments *target,
                              bool keep_factor);
bool moves_cancel(struct tool *t, const struct assignments *target);
/* Waits until all replicas are on the brokers that `target` names, and shows the progress. Then removes the
 * throttles, even if the moves were cancelled. The throttles stay if another move that the operator has
 * started may need them. */
bool moves_wait_until_done(struct tool *t, const struct assignments *target, struct waiting *w);

/* True if the partition has the replicas of the target in the same order, and none is being moved. */
bool moves_are_done(const struct view_partition *p, const struct assignment *target);
/* Returns how many bytes the moves have still to copy. */
int64_t moves_bytes_left(const struct view *v, const struct assignments *target);
