/* Some commands ask every node, and go on without the nodes that don't respond. This module collects those
 * nodes with the reasons, so that the command can name them.
 * Loop: the main thread, in a session with the cluster. Memory: from session_arena(). */
#pragma once
#include "tools/client/session.h"

struct missing_node {
    int32_t id;
    const char *reason;
};

struct missing_nodes {
    VECTOR(struct missing_node);
};

/* Returns true if the call to `node` got a response without an error. Otherwise adds the node to `m`. An
 * authorization error fails the whole command instead, because all nodes would refuse alike. `code` and
 * `message` are the response's error, if there is a response. */
bool missing_nodes_check(struct tool *t, struct missing_nodes *m, int32_t node,
                         const struct client_call *call, int16_t code, struct slice message);
/* Adds to `m` each of the `registered` brokers that the Metadata response `running` doesn't list. */
void missing_nodes_add_stopped(struct tool *t, struct missing_nodes *m,
                               const struct MetadataResponse *running, const int32_t *registered, int n);
/* Reports a node that hasn't responded. Adds the fields "node" and "reason" to the output row that the caller
 * has begun in t->rows, and returns a sentence such as "node 2 is missing: it is down". */
const char *missing_node_describe(struct tool *t, const struct missing_node *node);
