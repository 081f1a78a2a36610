/* `weir server-stop`: shuts down the nodes on this machine by SIGTERM. */
#include "tools/cli/commands.h"
#include "tools/node/local_nodes.h"
#include <errno.h>
#include <signal.h>
#include <stdlib.h>

/* clang-format off */
const struct flag flags_server_stop[] = {
    {"node-id", 0, FLAG_NUMBER, "ID", NULL, NULL, "stop only this node"},
    {"process-role", 0, FLAG_TEXT, "broker|controller", NULL, NULL, "stop only nodes with this process.roles"},
    FLAG_DRY_RUN,
    FLAGS_TOOL,
    {0},
};
/* clang-format on */

static bool matches_node_flags(struct tool *t, const struct local_node *p)
{
    const char *role = flag_text(&t->flags, "process-role");

    if (flag_given(&t->flags, "node-id"))
        return atoll(p->id) == flag_number(&t->flags, "node-id");
    return !role || strcmp(role, p->roles) == 0;
}

static void stop_node(struct tool *t, const struct local_node *p)
{
    bool dry = flag_given(&t->flags, "dry-run");

    if (!dry && kill(p->pid, SIGTERM) != 0) {
        tool_fail(t, "node %s (process %d) can't be stopped: %s", p->id, p->pid, strerror(errno));
        return;
    }
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "node", atoll(p->id));
    row_int(&t->rows, "process", p->pid);
    const char *where = p->dir ? arena_printf(&t->arena, ", directory %s", p->dir) : "";
    if (!t->as_script)
        rows_printf(&t->rows, "%s node %s (process %d%s).\n", dry ? "Would stop" : "Stopping", p->id, p->pid,
                    where);
    row_end(&t->rows);
}

void cmd_server_stop(struct tool *t)
{
    int found = 0;

    if (flag_given(&t->flags, "node-id") && flag_given(&t->flags, "process-role"))
        tool_warn(t, "--process-role is ignored, because --node-id names the node");
    for (const struct local_node *p = local_nodes_find(t); p; p = p->next)
        if (matches_node_flags(t, p)) {
            found++;
            stop_node(t, p);
        }
    if (found)
        return;
    if (t->as_script)
        rows_printf(&t->rows, "No kafka server to stop\n");
    else
        tool_fail(t, "no such node runs on this machine, or it belongs to another user");
    t->exit = EXIT_FAILED;
}
