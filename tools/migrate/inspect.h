/* Gathers the facts that `weir migrate` needs for a migration from Kafka to weir, from a running cluster or
 * from this machine. These functions change nothing. An *obstacle* is something that hinders the migration
 * (obstacles.h).
 *
 * Loop:   the main thread.
 * Memory: a `struct migration` comes from the arena of the session.
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "tools/client/view_reader.h"
#include "tools/migrate/obstacles.h"

/* Asks each node whether it runs Kafka or weir. This works without a quorum. With --bootstrap-controller,
 * only the controllers at those addresses are asked. */
bool inspect_nodes(struct tool *t, struct migration *out);
/* Adds to `o` what hinders this cluster's migration to weir: the obstacles that `m` already shows, and those
 * that take further requests to find. */
void inspect_cluster(struct tool *t, const struct migration *m, struct obstacles *o);
/* Adds to `o` what hinders the migration of the node with the settings file `path`. Checks that file, the
 * node's directories, and the arguments of its JVM. Kafka may be running meanwhile. */
bool inspect_machine(struct tool *t, const char *path, struct obstacles *o);
