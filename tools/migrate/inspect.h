/* Gathers the facts for `weir migrate`, from a running cluster or from this machine. Nothing here changes anything.
 *
 * Loop:   the main thread.
 * Memory: a migration comes from the arena of the session.
 * Errors: a function that returns false has reported an error. */
#pragma once
#include "tools/client/view_reader.h"
#include "tools/migrate/obstacles.h"

/* Asks each node what it runs. Needs no quorum. With --bootstrap-controller, asks only the controllers at those addresses. */
bool inspect_nodes(struct tool *t, struct migration *out);
/* Adds the obstacles of the cluster: those that `m` shows, and those that need further requests. */
void inspect_cluster(struct tool *t, const struct migration *m, struct obstacles *o);
/* Adds the obstacles in a node's settings file, its directories, and the arguments of its JVM. Kafka may be running. */
bool inspect_machine(struct tool *t, const char *path, struct obstacles *o);
