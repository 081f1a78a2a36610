#include "tools/client/missing_nodes.h"

static void add_once(struct tool *t, struct missing_nodes *m, int32_t node, const char *reason)
{
    each (known, *m)
        if (known->id == node)
            return;
    *vector_add(session_arena(t), m) = (struct missing_node){node, reason};
}

bool missing_nodes_check(struct tool *t, struct missing_nodes *m, int32_t node,
                         const struct client_call *call, int16_t code, struct slice message)
{
    const enum err err = call->err ?: err_of_wire(code);

    if (err == E_CLUSTER_AUTHORIZATION_FAILED && !t->ended)
        tool_fail(t, "%s", tool_error_text(t, code, message));
    else if (err == E_UNSUPPORTED_VERSION)
        add_once(t, m, node, "it runs Apache Kafka");
    else if (err)
        add_once(t, m, node, message.len > 0 ? arena_str(session_arena(t), message) : err_text(err));
    return !err;
}

void missing_nodes_add_stopped(struct tool *t, struct missing_nodes *m,
                               const struct MetadataResponse *running, const int32_t *registered, int n)
{
    for (int i = 0; i < n; i++) {
        bool runs = false;

        each (broker, running->brokers)
            runs |= broker->node_id == registered[i];
        if (!runs)
            add_once(t, m, registered[i], "it is down");
    }
}

const char *missing_node_describe(struct tool *t, const struct missing_node *node)
{
    row_int(&t->rows, "node", node->id);
    row_str(&t->rows, "reason", node->reason);
    return arena_printf(session_arena(t), "node %d is missing: %s", node->id, node->reason);
}
