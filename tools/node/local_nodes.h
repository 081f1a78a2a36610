/* Finds the nodes that run on this machine in its list of processes.
 * Loop: the main thread. Memory: from t->arena. */
#pragma once
#include "tools/cli/tool.h"

struct local_node {
    int pid;
    const char *id, *roles; /* node.id and process.roles when the node started */
    struct local_node *next;
};

/* NULL: no node runs here, or its process belongs to another user. */
struct local_node *local_nodes_find(struct tool *t);
/* Appends the node's last log lines, at most `max` bytes, from its log file or from the journal. */
void local_node_read_log(struct tool *t, const struct local_node *node, size_t max, struct bytes *out);
