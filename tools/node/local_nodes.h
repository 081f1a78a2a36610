/* Finds the nodes that run on this machine, by searching the machine's list of processes.
 * Loop: the main thread. Memory: from t->arena. */
#pragma once
#include "tools/cli/tool.h"

struct local_node {
    int pid;
    const char *id, *roles; /* node.id and process.roles when the node started */
    /* One of the node's log directories, and the id of its cluster. NULL if the node has no data yet, or
     * another user runs it. */
    const char *dir, *cluster_id;
    struct local_node *next;
};

/* Returns a linked list of the nodes that run on this machine. Returns NULL if there is none, or if the
 * node's process belongs to another user. */
struct local_node *local_nodes_find(struct tool *t);
/* Finds the JVM that runs Apache Kafka with this settings file, and sets *out to its arguments. Returns the
 * number of arguments, or 0 if there is no such JVM. */
int local_kafka_arguments(struct tool *t, const char *settings, char ***out);
/* Returns true if one of the `addresses` (HOST:PORT,…) belongs to this machine, and has a port on which the
 * node listens. The node needn't respond. */
bool local_node_listens_at(struct tool *t, const struct local_node *node, const char *addresses);
/* Appends the node's last log lines, at most `max` bytes, from its log file or from the journal. */
void local_node_read_log(struct tool *t, const struct local_node *node, size_t max, struct bytes *out);
