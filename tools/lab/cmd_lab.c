/* `weir lab`: a cluster on this machine to test applications, failures, upgrades and the move from Kafka
 * with. Each command that changes a node prints the list of nodes at its end. */
#include "broker/server/node_presets.h"
#include "broker/server/secured.h"
#include "tools/cli/commands.h"
#include "tools/lab/lab.h"
#include "tools/node/exit_with.h"
#include "tools/node/local_ports.h"
#include "tools/roll/roll_run.h"
#include <signal.h>
#include <strings.h>

/* clang-format off */
#define FLAG_PROGRAM {"binary", 0, FLAG_TEXT, "PROGRAM", NULL, NULL, "the program that the nodes run, such as another version of weir; the default is this one"}
const struct flag flags_lab_start[] = {
    {"nodes", 0, FLAG_NUMBER, "N", "3", NULL, "the number of brokers of a new cluster"},
    {"controllers", 0, FLAG_NUMBER, "N", "0", NULL, "the number of separate controllers of a new cluster; with 0, the first three brokers are the controllers too"},
    {"port", 0, FLAG_NUMBER, "PORT", "9092", NULL, "the port of node 1 in a new cluster; each node uses two ports; 0: any free ports. With 9092, the schema registries begin at 8081 if those ports are free; otherwise they take any free ports, and the command prints the first"},
    {"status-port", 0, FLAG_NUMBER, "PORT", NULL, NULL, "the port of node 1's status page in a new cluster; the other nodes take the next ones; the default is 9404, and moves with --port"},
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting for all nodes of a new cluster"},
    {"secure", 0, FLAG_BOOL, NULL, NULL, NULL, "a new cluster lets in only clients that log in over TLS, as with `weir server --secure`"},
    {"metadata", 0, FLAG_TEXT, "COPY", NULL, NULL, "start a copy of another cluster from its metadata directory: with the same nodes, topics and settings, but without records"},
    {"kafka", 0, FLAG_TEXT, "DIR", NULL, NULL, "the nodes run Apache Kafka from this unpacked release, or from this folder of jars; needs Java"},
    {"as", 0, FLAG_TEXT, "weir|kafka", NULL, NULL, "what the nodes run from now on, with the same directories and settings; those that run the other program are stopped first"},
    {"exit-with", 0, FLAG_NUMBER, "PID", NULL, NULL, "for tests: kill the nodes that start now when this process has ended, also after their restarts; 0 undoes that"},
    FLAG_PROGRAM, FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_stop[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_kill[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_pause[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_resume[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_roll[] = {FLAG_PROGRAM, FLAGS_ROLL, FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_status[] = {FLAG_LAB_DIR, FLAGS_TOOL, {0}};
const struct flag flags_lab_log[] = {
    {"lines", 'n', FLAG_NUMBER, "N", "100", NULL, "how many lines of each log"},
    FLAG_LAB_DIR, FLAGS_TOOL, {0}};
/* clang-format on */

enum {
    /* A node's status page is this far from its port, as for `weir server`. So labs with distant --port
     * values don't compete for the ports of their pages. */
    PAGE_PORT_DISTANCE = 9404 - 9092,
    PORT_MAX = 65000, /* leaves room for the ports of all nodes */
};

static const char *const states[] = {
    [PROCESS_GONE] = "stopped", [PROCESS_PAUSED] = "paused", [PROCESS_RUNS] = "running"};

static void status_print(const struct lab *lab)
{
    static const struct column columns[] = {
        COLUMN("NODE", "{node}"),   COLUMN("STATE", "{state}"),     COLUMN("RUNS", "{runs}"),
        COLUMN("ROLES", "{roles}"), COLUMN("ADDRESS", "{address}"), COLUMN("STATUS PAGE", "{statusPage|-}"),
        COLUMN("PID", "{pid}"),     COLUMN("PROGRAM", "{program}"), {0},
    };
    static const struct layout layout = {.columns = columns};
    struct rows *r = &lab->t->rows;

    rows_begin(r, NULL, &layout);
    each (n, *lab) {
        row_begin(r, NULL);
        row_int(r, "node", n->id);
        row_str(r, "state", states[n->state]);
        row_str(r, "runs", node_program_name(n->runs));
        row_str(r, "roles", lab_node_roles(n));
        row_str(r, "address", arena_printf(&lab->t->arena, "127.0.0.1:%d", n->port + n->controller_only));
        row_str(r, "statusPage", lab_status_page(lab, n));
        row_str(r, "schemaRegistry", lab_registry(lab, n));
        if (n->state == PROCESS_GONE)
            row_label(r, "pid", "-");
        else
            row_int(r, "pid", n->pid);
        row_str(r, "program", n->runs == PROGRAM_KAFKA ? n->kafka : n->program);
        row_end(r);
    }
    rows_end(r);
}

/* ---- start, stop ---- */

/* Checks the flags of `weir lab start`, chooses the ports, and creates the nodes' directories. */
static bool create_lab_from_flags(struct lab *lab)
{
    struct tool *t = lab->t;
    const int64_t n = flag_number(&t->flags, "nodes");
    const int64_t controllers = flag_number(&t->flags, "controllers");
    int64_t port = flag_number(&t->flags, "port");
    int64_t page_port = flag_number(&t->flags, "status-port");
    const char *copy = flag_text(&t->flags, "metadata");

    if (copy && flag_given(&t->flags, "nodes"))
        tool_usage(t, "--nodes can't be combined with --metadata: the copy says which nodes there are");
    else if (copy && flag_given(&t->flags, "secure"))
        tool_usage(t, "--secure can't be combined with --metadata: the copy has another cluster's passwords");
    else if ((lab->kafka || controllers) && (copy || flag_given(&t->flags, "secure")))
        tool_usage(t, "--kafka and --controllers can't be combined with --secure or --metadata");
    else if (n < 1 || n > LAB_NODES_MAX)
        tool_usage(t, "--nodes must be from 1 to %d", LAB_NODES_MAX);
    else if (controllers < 0 || controllers > LAB_NODES_MAX - n)
        tool_usage(t, "--controllers must be from 0 to %d", LAB_NODES_MAX - (int)n);
    else if (port < 0 || port > PORT_MAX)
        tool_usage(t, "--port must be from 0 to %d", PORT_MAX);
    else if (flag_given(&t->flags, "status-port") && (page_port < 1 || page_port > PORT_MAX))
        tool_usage(t, "--status-port must be from 1 to %d", PORT_MAX);
    else if (t->flags.n_rest > 0)
        tool_usage(t, "%s has no cluster yet: `weir lab start --nodes 3` creates one", lab->dir);
    if (t->ended)
        return false;
    if (port == 0) {
        port = lab_take_free_ports(lab);
        page_port = page_port ?: lab->first_page_port;
    } else {
        /* Only the lab on the default port takes the registry's usual port 8081. Other labs leave that port
         * alone even if it is free, because the default lab may just be stopped now. */
        const bool is_usual = port == NODE_PORT &&
                              are_ports_free(REGISTRY_PORT, REGISTRY_PORT + (copy ? LAB_NODES_MAX : (int)n));

        lab->first_registry_port = is_usual ? REGISTRY_PORT : lab_reserve_ports(t);
    }
    if (t->ended || !lab_set_never_ran(lab, true))
        return false;
    lab->first_page_port = (uint16_t)(page_port ? page_port : port + PAGE_PORT_DISTANCE);
    if (flag_given(&t->flags, "secure"))
        return lab_create_secure(lab, (int)n, (uint16_t)port, flag_list(&t->flags, "set"));
    if (copy)
        return lab_create_from(lab, copy, (uint16_t)port, flag_list(&t->flags, "set"));
    return lab_create(lab, (int)n, (int)controllers, (uint16_t)port, flag_list(&t->flags, "set"));
}

static void print_getting_started(const struct lab *lab)
{
    const char *at = lab_bootstrap(lab);
    const char *dir = flag_text(&lab->t->flags, "dir");
    const char *where =
        flag_given(&lab->t->flags, "dir") ? arena_printf(&lab->t->arena, " --dir %s", dir) : "";
    const char *page = lab_status_page(lab, &lab->v[0]);
    const char *registry = lab_registry(lab, &lab->v[0]);
    int last = 0; /* the id of the last broker, which the examples name */

    each (n, *lab)
        if (!n->controller_only)
            last = n->id;
    rows_printf(&lab->t->rows, "\nClients connect to %s\n", at);
    if (page)
        rows_printf(&lab->t->rows, "The status page is at %s\n", page);
    if (registry)
        rows_printf(&lab->t->rows, "The schema registry is at %s\n", registry);
    rows_printf(
        &lab->t->rows,
        "  weir lab kill %d%s     kills node %d, as in a crash; `weir lab start %d%s` starts it again\n"
        "  weir lab stop%s       stops the cluster; its data stays in %s\n",
        last, where, last, last, where, where, dir);
    if (lab->v[0].runs == PROGRAM_KAFKA)
        rows_printf(&lab->t->rows,
                    "\nTo rehearse the move to weir:\n"
                    "  weir migrate status --bootstrap-server 127.0.0.1:%u   shows the next step\n"
                    "  weir lab start N --as weir%s   replaces node N; `--as kafka` undoes that\n",
                    lab->v[0].port, where);
    if (lab->client)
        rows_printf(&lab->t->rows,
                    "\nOnly clients that log in over TLS are let in. This makes weir's commands connect as "
                    "the user " SECURED_ADMIN ":\n"
                    "  export WEIR_BOOTSTRAP_SERVERS=%s WEIR_COMMAND_CONFIG=%s\n"
                    "For kcat and librdkafka, " SECURED_LIBRDKAFKA_FILE " and " SECURED_CA_FILE
                    " are in the same directory.\n",
                    at, lab->client);
}

struct selection {
    struct lab_node *v[LAB_NODES_MAX];
    int n;
};

/* Selects the nodes that the command's argument names: an id, `brokers` or `controllers`. Without an
 * argument, selects all nodes. */
static bool select_nodes(struct lab *lab, struct selection *s)
{
    const char *word = lab->t->flags.n_rest > 0 ? lab->t->flags.rest[0] : NULL;

    s->n = 0;
    each (n, *lab)
        if (!word || (n->votes && strcmp(word, "controllers") == 0) ||
            (!n->controller_only && strcmp(word, "brokers") == 0))
            s->v[s->n++] = n;
    if (word && s->n == 0)
        s->v[s->n++] = lab_node_named(lab, word);
    return !lab->t->ended;
}

/* What the flags ask the nodes to run. NULL or PROGRAM_UNKNOWN means that a node runs the same as before. */
struct programs {
    const char *weir, *kafka;
    enum node_program as;
    pid_t exit_with;
};

static bool read_programs(struct tool *t, struct programs *p)
{
    const char *binary = flag_text(&t->flags, "binary");
    const char *kafka = flag_text(&t->flags, "kafka");
    const char *as = flag_text(&t->flags, "as");

    *p = (struct programs){.as = PROGRAM_UNKNOWN};
    if (!as)
        p->as = kafka ? PROGRAM_KAFKA : PROGRAM_UNKNOWN; /* --kafka implies --as kafka */
    else if (strcasecmp(as, "kafka") == 0)
        p->as = PROGRAM_KAFKA;
    else if (strcasecmp(as, "weir") == 0)
        p->as = PROGRAM_WEIR;
    else
        tool_usage(t, "--as must be weir or kafka");
    if (binary && !t->ended)
        p->weir = lab_resolve_program(t, binary);
    if (kafka && !t->ended)
        p->kafka = lab_find_kafka(t, kafka);
    return !t->ended && exit_with_read_flag(t, &p->exit_with);
}

static bool has_other_program(const struct lab_node *n, const struct programs *p)
{
    return p->as != PROGRAM_UNKNOWN && p->as != n->runs;
}

/* True if a selected voter would start beside a running voter that keeps the other program. */
static bool would_split_quorum(const struct lab *lab, const struct selection *s, const struct programs *p)
{
    if (s->n > 1 || !s->v[0]->votes) /* a selection of several nodes has all voters or none */
        return false;
    each (n, *lab)
        if (n != s->v[0] && n->votes && n->state != PROCESS_GONE && has_other_program(n, p))
            return true;
    return false;
}

/* Stops the nodes that change between Kafka and weir, and notes what the stopped nodes run next. */
static bool assign_programs(struct lab *lab, const struct selection *s, const struct programs *p)
{
    struct selection changing = {.n = 0};

    for (int i = 0; i < s->n && !lab->t->ended; i++) {
        struct lab_node *n = s->v[i];

        if (!has_other_program(n, p))
            continue;
        if (p->as == PROGRAM_KAFKA && lab->client)
            tool_usage(lab->t, "Kafka can't run in a lab that was created with --secure");
        else if (p->as == PROGRAM_KAFKA && !p->kafka && !n->kafka)
            tool_usage(lab->t, "node %d has never run Kafka: --kafka DIR names the folder of its jars",
                       n->id);
        else if (would_split_quorum(lab, s, p))
            tool_usage(lab->t, "Kafka's and weir's controllers can't form one quorum: first run `weir lab "
                               "stop controllers`");
        changing.v[changing.n++] = n;
    }
    if (lab->t->ended || !lab_stop(lab, changing.v, changing.n))
        return false;
    each_value (n, changing)
        n->runs = p->as;
    each_value (n, *s) {
        if (n->state != PROCESS_GONE)
            continue;
        n->program = p->weir ?: n->program;
        n->kafka = p->kafka ?: n->kafka;
        if (flag_given(&lab->t->flags, "exit-with"))
            n->exit_with = p->exit_with;
    }
    return true;
}

/* Starts the selected nodes that don't run, and waits until they serve. If that fails, stops the started
 * nodes again. */
static bool start_nodes(struct lab *lab, const struct selection *s)
{
    struct tool *t = lab->t;
    struct lab_node *started[LAB_NODES_MAX];
    int n_started = 0;
    bool ok = true;

    for (int i = 0; ok && i < s->n; i++)
        if (s->v[i]->state == PROCESS_GONE) {
            started[n_started++] = s->v[i];
            ok = lab_node_start(lab, s->v[i]);
        }
    if (ok && lab_wait_until_ready(lab))
        return true;
    if (lab_stop(lab, started, n_started))
        tool_warn(t, "No node that this command started runs any more. Remove the cause, and run it again.");
    return false;
}

static bool is_any_node_running(const struct lab *lab)
{
    each (n, *lab)
        if (n->state != PROCESS_GONE)
            return true;
    return false;
}

void cmd_lab_start(struct tool *t)
{
    const bool wants_new = flag_given(&t->flags, "nodes") || flag_given(&t->flags, "port") ||
                           flag_given(&t->flags, "status-port") || flag_given(&t->flags, "set") ||
                           flag_given(&t->flags, "secure") || flag_given(&t->flags, "metadata") ||
                           flag_given(&t->flags, "controllers");
    struct programs programs;
    struct selection nodes;
    struct lab lab;

    if (!read_programs(t, &programs) || !lab_open(&lab, t))
        return;
    lab.kafka = programs.kafka;
    /* A cluster whose first start has failed has no data, so the user may replace it by one with other
     * flags. */
    if ((wants_new || programs.kafka) && lab.never_ran && !is_any_node_running(&lab) && !lab_discard(&lab))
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
    if (!select_nodes(&lab, &nodes) || !assign_programs(&lab, &nodes, &programs))
        return;
    /* The file never-ran is absent while nodes start, because after Ctrl-C they keep running, and may get
     * data. */
    if (!lab_set_never_ran(&lab, false))
        return;
    if (!start_nodes(&lab, &nodes)) {
        (void)lab_set_never_ran(&lab, is_new);
        return;
    }
    status_print(&lab);
    if (is_new)
        print_getting_started(&lab);
}

void cmd_lab_stop(struct tool *t)
{
    struct selection nodes;
    struct lab lab;

    if (lab_open(&lab, t) && select_nodes(&lab, &nodes) && lab_stop(&lab, nodes.v, nodes.n))
        status_print(&lab);
}

void cmd_lab_status(struct tool *t)
{
    struct lab lab;

    if (lab_open(&lab, t))
        status_print(&lab);
}

void cmd_lab_log(struct tool *t)
{
    struct selection nodes;
    struct lab lab;

    if (!lab_open(&lab, t) || !select_nodes(&lab, &nodes))
        return;
    rows_begin(&t->rows, NULL, NULL);
    each_value (node, nodes) {
        const char *log = lab_log_tail(&lab, node, flag_number(&t->flags, "lines"));

        row_begin(&t->rows, NULL);
        row_int(&t->rows, "node", node->id);
        row_str(&t->rows, "state", states[node->state]);
        row_str(&t->rows, "log", log);
        row_print(&t->rows, "The log of node {node} ({state}):\n");
        bytes_printf(rows_text_buffer(&t->rows), "%s", log);
        row_end(&t->rows);
    }
    rows_end(&t->rows);
}

/* ---- roll ---- */

struct lab_roll {
    struct lab lab;
    const char *program; /* NULL: the program that the node runs already */
};

/* Restarts one node for roll_run(). Returns NULL, or why that has failed. */
static const char *restart_lab_node(void *arg, int32_t id)
{
    struct lab_roll *r = arg;

    each (n, r->lab) {
        if (n->id != id)
            continue;
        if (r->program)
            n->program = r->program;
        rows_printf(&r->lab.t->rows, "It has the port %d, and will run %s.\n", n->port + n->controller_only,
                    n->runs == PROGRAM_KAFKA ? "Kafka" : n->program);
        tool_flush(r->lab.t);
        return lab_stop(&r->lab, &n, 1) && lab_node_start(&r->lab, n) ? NULL : "see above";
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
    const char *binary = r.program ? arena_printf(&t->arena, " --binary %s", r.program) : "";
    o.again = arena_printf(&t->arena, "weir lab roll --dir %s%s%s", r.lab.dir, binary,
                           o.allow_unavailable ? " --allow-unavailable" : "");
    if (lab_init_client_options(&r.lab))
        roll_run(t, &o);
}

/* ---- failures ---- */

/* Sends a signal to the node in the arguments, and waits until it has taken effect. */
static void node_signal(struct tool *t, int signal, enum process_state until)
{
    struct lab lab;

    if (!lab_open(&lab, t))
        return;
    if (t->flags.n_rest == 0) {
        tool_usage(t, "a node is missing: `weir lab %s N`", t->command->second);
        return;
    }
    struct lab_node *n = lab_node_named(&lab, t->flags.rest[0]);
    if (!n)
        return;
    if (n->state == PROCESS_GONE) {
        tool_fail(t, "node %d isn't running; `weir lab start %d` starts it", n->id, n->id);
        return;
    }
    process_signal(n->pid, signal);
    system_note_pause(n->settings, until == PROCESS_PAUSED);
    for (;;) {
        n->state = process_get_state(n->pid, n->settings);
        if (n->state == until || n->state == PROCESS_GONE)
            break;
        process_sleep(1);
    }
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
