/* `weir lab`: a cluster on this machine to test applications, failures and upgrades with. Each command prints the list of
 * nodes at its end. */
#include "broker/server/secured.h"
#include "tools/cli/commands.h"
#include "tools/lab/lab.h"
#include "tools/roll/roll_run.h"
#include <signal.h>

/* clang-format off */
#define FLAG_PROGRAM {"binary", 0, FLAG_TEXT, "PROGRAM", NULL, NULL, "the program that the nodes run, such as another version of weir; the default is this one"}
const struct flag flags_lab_start[] = {
    {"nodes", 0, FLAG_NUMBER, "N", "3", NULL, "the number of nodes of a new cluster"},
    {"port", 0, FLAG_NUMBER, "PORT", "9092", NULL, "the port of node 1 in a new cluster; each node uses two ports"},
    {"status-port", 0, FLAG_NUMBER, "PORT", NULL, NULL, "the port of node 1's status page in a new cluster; the other nodes take the next ones; the default is 9404, and moves with --port"},
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting for all nodes of a new cluster"},
    {"secure", 0, FLAG_BOOL, NULL, NULL, NULL, "a new cluster lets in only clients that log in over TLS, as with `weir server --secure`"},
    {"metadata", 0, FLAG_TEXT, "COPY", NULL, NULL, "start a copy of another cluster from its metadata directory: with the same nodes, topics and settings, but without records"},
    FLAG_PROGRAM, FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_stop[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_kill[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_pause[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_resume[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_roll[] = {FLAG_PROGRAM, FLAGS_ROLL, FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_status[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
/* clang-format on */

enum {
    PAGE_PORT_DISTANCE =
        9404 - 9092,  /* as for `weir server`; labs with distant --port values don't share pages */
    PORT_MAX = 65000, /* leaves room for the ports of all nodes */
};

static const char *const states[] = {
    [PROCESS_GONE] = "stopped", [PROCESS_PAUSED] = "paused", [PROCESS_RUNS] = "running"};

static void status_print(const struct lab *lab)
{
    static const struct column columns[] = {
        COLUMN("NODE", "{node}"),
        COLUMN("STATE", "{state}"),
        COLUMN("ADDRESS", "{address}"),
        COLUMN("STATUS PAGE", "{statusPage|-}"),
        COLUMN("PID", "{pid}"),
        COLUMN("PROGRAM", "{program}"),
        {0},
    };
    static const struct layout layout = {.columns = columns};
    struct rows *r = &lab->t->rows;

    rows_begin(r, NULL, &layout);
    for (const struct lab_node *n = lab->v; n < lab->v + lab->n; n++) {
        row_begin(r, NULL);
        row_int(r, "node", n->id);
        row_str(r, "state", states[n->state]);
        row_str(r, "address", arena_printf(&lab->t->arena, "127.0.0.1:%u", n->port));
        row_str(r, "statusPage", lab_status_page(lab, n));
        if (n->state == PROCESS_GONE)
            row_label(r, "pid", "-");
        else
            row_int(r, "pid", n->pid);
        row_str(r, "program", n->program);
        row_end(r);
    }
    rows_end(r);
}

/* ---- start, stop ---- */

static bool create_lab_from_flags(struct lab *lab)
{
    struct tool *t = lab->t;
    int64_t n = flag_number(&t->flags, "nodes"), port = flag_number(&t->flags, "port");
    int64_t page_port = flag_number(&t->flags, "status-port");
    const char *copy = flag_text(&t->flags, "metadata");

    if (copy && flag_given(&t->flags, "nodes"))
        tool_usage(t, "--nodes can't be combined with --metadata: the copy says which nodes there are");
    else if (copy && flag_given(&t->flags, "secure"))
        tool_usage(t, "--secure can't be combined with --metadata: the copy has another cluster's passwords");
    else if (n < 1 || n > LAB_NODES_MAX)
        tool_usage(t, "--nodes must be from 1 to %d", LAB_NODES_MAX);
    else if (port < 1 || port > PORT_MAX)
        tool_usage(t, "--port must be from 1 to %d", PORT_MAX);
    else if (flag_given(&t->flags, "status-port") && (page_port < 1 || page_port > PORT_MAX))
        tool_usage(t, "--status-port must be from 1 to %d", PORT_MAX);
    else if (t->flags.n_rest > 0)
        tool_usage(t, "%s has no cluster yet: `weir lab start --nodes 3` creates one", lab->dir);
    if (t->ended)
        return false;
    lab->first_page_port = (uint16_t)(page_port ? page_port : port + PAGE_PORT_DISTANCE);
    if (flag_given(&t->flags, "secure"))
        return lab_create_secure(lab, (int)n, (uint16_t)port, flag_list(&t->flags, "set"));
    return copy ? lab_create_from(lab, copy, (uint16_t)port, flag_list(&t->flags, "set"))
                : lab_create(lab, (int)n, (uint16_t)port, flag_list(&t->flags, "set"));
}

static void print_getting_started(const struct lab *lab)
{
    const char *at = lab_bootstrap(lab), *dir = flag_text(&lab->t->flags, "dir");
    const char *where =
        flag_given(&lab->t->flags, "dir") ? arena_printf(&lab->t->arena, " --dir %s", dir) : "";
    const char *page = lab_status_page(lab, &lab->v[0]);
    int last = lab->v[lab->n - 1].id;

    rows_printf(&lab->t->rows, "\nClients connect to %s\n", at);
    if (page)
        rows_printf(&lab->t->rows, "The status page is at %s\n", page);
    rows_printf(
        &lab->t->rows,
        "  weir lab kill %d%s     kills node %d, as in a crash; `weir lab start %d%s` starts it again\n"
        "  weir lab stop%s       stops the cluster; its data stays in %s\n",
        last, where, last, last, where, where, dir);
    if (lab->client)
        rows_printf(&lab->t->rows,
                    "\nOnly clients that log in over TLS are let in. This makes weir's commands connect as "
                    "the user " SECURED_ADMIN ":\n"
                    "  export WEIR_BOOTSTRAP_SERVERS=%s WEIR_COMMAND_CONFIG=%s\n"
                    "For kcat and librdkafka, " SECURED_LIBRDKAFKA_FILE " and " SECURED_CA_FILE
                    " are in the same directory.\n",
                    at, lab->client);
}

/* Starts `one`, or with NULL all nodes that don't run. If that fails, it stops them again. */
static bool start_nodes(struct lab *lab, const struct lab_node *one, const char *program)
{
    struct tool *t = lab->t;
    struct lab_node *started[LAB_NODES_MAX];
    int n_started = 0;
    bool ok = true;

    for (struct lab_node *n = lab->v; ok && n < lab->v + lab->n; n++) {
        const char *its = program                       ? program
                          : n->program && n->program[0] ? n->program
                                                        : lab_resolve_program(t, NULL);

        if ((!one || n == one) && n->state == PROCESS_GONE) {
            started[n_started++] = n;
            ok = lab_node_start(lab, n, its);
        }
    }
    if (ok && lab_wait_until_ready(lab))
        return true;
    if (lab_stop(lab, started, n_started))
        tool_warn(t, "No node that this command started runs any more. Remove the cause, and run it again.\n"
                     "If a port is in use, stop the program that has it, such as the node of `make run`.");
    return false;
}

static bool is_any_node_running(const struct lab *lab)
{
    for (int i = 0; i < lab->n; i++)
        if (lab->v[i].state != PROCESS_GONE)
            return true;
    return false;
}

void cmd_lab_start(struct tool *t)
{
    const char *given = flag_text(&t->flags, "binary");
    const char *program = given ? lab_resolve_program(t, given) : NULL;
    const bool wants_new = flag_given(&t->flags, "nodes") || flag_given(&t->flags, "port") ||
                           flag_given(&t->flags, "status-port") || flag_given(&t->flags, "set") ||
                           flag_given(&t->flags, "secure") || flag_given(&t->flags, "metadata");
    struct lab_node *one = NULL;
    struct lab lab;

    if ((given && !program) || !lab_open(&lab, t))
        return;
    if (wants_new && lab.never_ran && !is_any_node_running(&lab) && !lab_discard(&lab))
        return;
    if (wants_new && lab.n > 0) {
        tool_usage(t,
                   "%s has a cluster already, which `weir lab start` starts without these flags. For a new "
                   "one, run `weir lab stop` and delete the directory, or use another --dir",
                   lab.dir);
        return;
    }
    const bool is_new = lab.n == 0 || lab.never_ran;
    if (lab.n == 0 && !create_lab_from_flags(&lab))
        return;
    if (t->flags.n_rest > 0 && !(one = lab_node_named(&lab, t->flags.rest[0])))
        return;
    /* The mark is absent while nodes start: after Ctrl-C they keep running, and may get data. */
    if (!lab_set_never_ran(&lab, false))
        return;
    if (!start_nodes(&lab, one, program)) {
        (void)lab_set_never_ran(&lab, is_new);
        return;
    }
    status_print(&lab);
    if (is_new)
        print_getting_started(&lab);
}

void cmd_lab_stop(struct tool *t)
{
    struct lab_node *nodes[LAB_NODES_MAX];
    struct lab lab;

    if (!lab_open(&lab, t))
        return;
    for (int i = 0; i < lab.n; i++)
        nodes[i] = &lab.v[i];
    if (t->flags.n_rest > 0 && !(nodes[0] = lab_node_named(&lab, t->flags.rest[0])))
        return;
    if (lab_stop(&lab, nodes, t->flags.n_rest > 0 ? 1 : lab.n))
        status_print(&lab);
}

void cmd_lab_status(struct tool *t)
{
    struct lab lab;

    if (lab_open(&lab, t))
        status_print(&lab);
}

/* ---- roll ---- */

struct lab_roll {
    struct lab lab;
    const char *program; /* NULL: the program that the node runs already */
};

static const char *restart_lab_node(void *arg, int32_t id, struct slice host)
{
    struct lab_roll *r = arg;

    for (int i = 0; i < r->lab.n; i++) {
        struct lab_node *n = &r->lab.v[i];
        const char *program = r->program ? r->program : n->program;

        if (n->id != id)
            continue;
        rows_printf(&r->lab.t->rows, "It has the port %u, and will run %s.\n", n->port, program);
        tool_flush(r->lab.t);
        return lab_stop(&r->lab, &n, 1) && lab_node_start(&r->lab, n, program) ? NULL : "see above";
    }
    return "it isn't in this directory";
}

void cmd_lab_roll(struct tool *t)
{
    const char *given = flag_text(&t->flags, "binary");
    struct lab_roll r = {.program = given ? lab_resolve_program(t, given) : NULL};
    struct roll_options o;

    if ((given && !r.program) || !roll_parse_flags(t, &o) || !lab_open(&r.lab, t))
        return;
    o.restart = restart_lab_node;
    o.arg = &r;
    o.again =
        arena_printf(&t->arena, "weir lab roll --dir %s%s%s%s", r.lab.dir, r.program ? " --binary " : "",
                     r.program ? r.program : "", o.allow_unavailable ? " --allow-unavailable" : "");
    if (lab_init_client_options(&r.lab))
        roll_run(t, &o);
}

/* ---- failures ---- */

/* Sends a signal to the node in the arguments, and waits until it has taken effect. */
static void node_signal(struct tool *t, int signal, enum process_state until)
{
    struct lab_node *n;
    struct lab lab;

    if (!lab_open(&lab, t))
        return;
    if (t->flags.n_rest == 0) {
        tool_usage(t, "a node is missing: `weir lab %s N`", t->command->second);
        return;
    }
    n = lab_node_named(&lab, t->flags.rest[0]);
    if (!n)
        return;
    if (n->state == PROCESS_GONE) {
        tool_fail(t, "node %d isn't running; `weir lab start %d` starts it", n->id, n->id);
        return;
    }
    process_signal(n->pid, signal);
    while ((n->state = process_get_state(n->pid, n->settings)) != until && n->state != PROCESS_GONE)
        process_sleep(1);
    status_print(&lab);
}

void cmd_lab_kill(struct tool *t)
{
    node_signal(t, SIGKILL, PROCESS_GONE);
}

void cmd_lab_pause(struct tool *t)
{
    node_signal(t, SIGSTOP, PROCESS_PAUSED);
}

void cmd_lab_resume(struct tool *t)
{
    node_signal(t, SIGCONT, PROCESS_RUNS);
}
