/* Tells how far consumer groups are behind in time, and why. The groups' coordinators have measured that
 * within the last 15 s (broker/monitor/lag_verdict.h). Kafka's brokers don't
 * provide this information.
 *
 * Loop: the main thread, in a session with the cluster. Memory: from session_arena(). */
#pragma once
#include "tools/groups/groups.h"

/* Asks the brokers why the groups lag, and sets each group's `verdict`, `throttled` and `denied`. Prints no
 * error, because the command's tables are useful without these fields. */
void lag_causes_read(struct tool *t, struct groups *g);
/* Adds the group's lag in time, and the lag's cause, to the output row that the caller has begun for the
 * group in t->rows. A terminal also gets a sentence about the lag. If the text output is redirected, that
 * sentence goes to stderr, and only if a cause is known or the group has lost records. */
void lag_cause_print(struct tool *t, const struct group *group);
/* Returns the group's lag, trend and cause for a table's cell, such as "4 min, growing, too-slow". */
const char *lag_cause_in_short(struct arena *a, const struct group *group);
