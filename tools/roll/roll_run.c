#include "tools/roll/roll_run.h"
#include "base/text/text.h"
#include "base/time.h"
#include "metadata/image.h"
#include "tools/cli/lists.h"
#include "tools/roll/processes.h"

enum { POLL_MS = 200, REQUEST_TIMEOUT_MS = 5000 };

/* A broker from which the view can be read. */
struct source {
    int32_t id;
    struct slice host;
    uint16_t port;
};

struct run {
    struct tool *t;
    const struct roll_options *o;
    struct view view;
    const char *why; /* why reading the last view failed; NULL if it succeeded */
    VECTOR(struct source) sources;
    int source; /* the index in `sources` of the broker to query; -1 for any bootstrap server */
    struct roll roll;
};

bool roll_parse_flags(struct tool *t, struct roll_options *out)
{
    const char *nodes = flag_text(&t->flags, "nodes");
    int32_t *ids = NULL;
    int32_t n = 0;

    if (nodes && !ids_parse(&t->arena, nodes, ',', &ids, &n)) {
        tool_usage(t, "--nodes must be ids of nodes, separated by commas, not \"%s\"", nodes);
        return false;
    }
    *out = (struct roll_options){.nodes = {ids, n},
                                 .dry_run = flag_given(&t->flags, "dry-run"),
                                 .allow_unavailable = flag_given(&t->flags, "allow-unavailable"),
                                 .timeout_ms = flag_number(&t->flags, "timeout") * 1000};
    if (out->timeout_ms <= 0)
        tool_usage(t, "--timeout must be at least 1 second");
    return !t->ended;
}

/* ---- reading the view ---- */

/* Remembers the addresses of all brokers, because the one that responds now may be the next to restart. */
static void remember_broker_addresses(struct run *r)
{
    for (const struct view_broker *b = r->view.brokers; b < r->view.brokers + r->view.n_brokers; b++) {
        int i = 0;

        while (i < r->sources.n && r->sources.v[i].id != b->id)
            i++;
        if (i == r->sources.n && i < ROLL_NODES_MAX && b->host.len)
            *vector_add(&r->t->arena, &r->sources) =
                (struct source){b->id, arena_copy(&r->t->arena, b->host), (uint16_t)b->port};
    }
}

/* Switches to the restarted broker once it has responded as the new program, or on a new connection (rule 4
 * in roll.h). */
static void prefer_restarted_broker(struct run *r)
{
    const struct view_broker *b = view_broker(&r->view, r->roll.restarting);

    r->roll.from_new_process = false;
    if (!b || !b->program)
        return;
    const bool is_new_process = r->o->program ? b->program == r->o->program : session_has_reconnected(r->t);
    for (int i = 0; is_new_process && i < r->sources.n; i++)
        if (r->sources.v[i].id == b->id) {
            r->source = i;
            r->roll.from_new_process = true;
        }
}

/* Reads a new view. On failure, returns false with the reason in r->why, and the next call tries another
 * broker. */
static bool view_update(struct run *r)
{
    prefer_restarted_broker(r);
    session_reset_arena(r->t);
    r->why =
        view_poll(r->t, r->source < 0 ? client_any() : client_node(r->sources.v[r->source].id), &r->view);
    remember_broker_addresses(r);
    if (r->why && r->sources.n) {
        r->source = (r->source + 1) % r->sources.n;
        const struct source *next = &r->sources.v[r->source];
        session_set_node_address(r->t, next->id, next->host, next->port);
    }
    return !r->why;
}

/* ---- which nodes ---- */

static bool has_node(const struct view *v, int32_t id)
{
    return view_broker(v, id) || view_voter(v, id);
}

/* Returns the advertised host of a node, which must be in the view. */
static struct slice node_host(const struct view *v, int32_t id)
{
    const struct view_broker *b = view_broker(v, id);
    const struct view_voter *voter = view_voter(v, id);

    return voter && (!b || !b->host.len) ? voter->host : b->host;
}

/* Adds a node to those that are left to restart, unless it is among them already. */
static void add_node(struct run *r, int32_t id)
{
    if (r->t->ended || id < 0 || ids_has((struct ids){r->roll.left, r->roll.n_left}, id))
        return;
    if (!has_node(&r->view, id))
        tool_fail(r->t, "the cluster has no node %d", id);
    else if (r->roll.n_left == ROLL_NODES_MAX)
        tool_fail(r->t, "one command restarts at most %d nodes; choose them with --nodes", ROLL_NODES_MAX);
    else
        r->roll.left[r->roll.n_left++] = id;
}

/* Chooses the nodes of --nodes, or else all voters and brokers. Returns false after printing an error. */
static bool nodes_choose(struct run *r)
{
    const struct view *v = &r->view;

    each_value (id, r->o->nodes)
        add_node(r, id);
    if (r->o->nodes.n == 0) {
        for (int i = 0; i < v->n_voters; i++)
            add_node(r, v->voters[i].id);
        for (int i = 0; i < v->n_brokers; i++)
            add_node(r, v->brokers[i].id);
    }
    return !r->t->ended;
}

/* ---- --exec ---- */

/* The host name comes from the cluster and becomes part of a shell command, so it must not contain anything
 * special. */
static bool is_shell_safe(struct slice host)
{
    for (size_t i = 0; i < host.len; i++)
        if (!strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_-", host.p[i]) ||
            !host.p[i])
            return false;
    return host.len > 0 && host.p[0] != '-';
}

static const char *expand_restart_command(struct tool *t, const char *text, int32_t id, struct slice host)
{
    struct bytes out;

    bytes_init(&out, t->heap);
    while (*text) {
        if (strncmp(text, "{host}", 6) == 0) {
            bytes_add(&out, host.p, host.len);
            text += 6;
        } else if (strncmp(text, "{id}", 4) == 0) {
            bytes_printf(&out, "%d", id);
            text += 4;
        } else {
            bytes_add(&out, text++, 1);
        }
    }
    const char *command = arena_str(&t->arena, bytes_slice(&out));
    bytes_drop(&out);
    return command;
}

/* Runs --exec for the node. Returns NULL, or why the restart has failed. */
static const char *run_restart_command(struct run *r, int32_t id, struct slice host)
{
    struct arena *a = &r->t->arena;

    if (strstr(r->o->exec, "{host}") && !is_shell_safe(host))
        return host.len ? "its host name has characters that have a special meaning in a shell"
                        : "the cluster doesn't say what its {host} is. Run your command for it by hand";
    const char *command = expand_restart_command(r->t, r->o->exec, id, host);
    const int code = process_run_shell(arena_printf(a, "exec >&2; %s", command)); /* stdout may be JSON */
    return code ? arena_printf(a, "`%s` exited with code %d", command, code) : NULL;
}

/* Returns false, after printing an error, if --exec would expand to the same command for two nodes on one
 * host. One of those nodes would then restart after the safety checks for the other. */
static bool check_commands_differ(struct run *r)
{
    const int32_t *ids = r->roll.left;

    if (!r->o->exec || !strstr(r->o->exec, "{host}") || strstr(r->o->exec, "{id}"))
        return true;
    for (int i = 0; i < r->roll.n_left; i++) {
        const struct slice host = node_host(&r->view, ids[i]);

        for (int k = 0; k < i && host.len; k++)
            if (slice_eq(host, node_host(&r->view, ids[k]))) {
                tool_fail(
                    r->t,
                    "nothing was restarted, because --exec would be the same for nodes %d and %d, which both "
                    "have the host %.*s. Use {id} in it, or choose nodes on different hosts with --nodes",
                    ids[k], ids[i], STR(host));
                return false;
            }
    }
    return true;
}

bool roll_use_exec(struct tool *t, const char *command, struct roll_options *o)
{
    const char *exec = flag_text(&t->flags, "exec");

    if (exec && !*exec) {
        tool_usage(t, "the command of --exec is empty; if you gave a variable, this shell may not have it");
        return false;
    }
    o->exec = exec;
    if (exec)
        o->again = arena_printf(&t->arena, "weir %s%s%s --timeout %d --exec %s", command,
                                tool_connection_flags(t, &t->arena),
                                o->allow_unavailable ? " --allow-unavailable" : "",
                                (int)(o->timeout_ms / 1000), shell_quote(&t->arena, exec));
    return true;
}

/* ---- what would be unavailable ---- */

static bool would_be_unavailable(const struct run *r, const struct view_partition *p)
{
    for (int i = 0; i < r->roll.n_left; i++)
        if (roll_makes_unavailable(p, r->roll.left[i]))
            return true;
    return false;
}

static bool would_any_be_unavailable(const struct run *r)
{
    for (int i = 0; i < r->view.n_partitions; i++)
        if (would_be_unavailable(r, &r->view.partitions[i]))
            return true;
    return false;
}

/* Prints each topic that would be unavailable, once. All partitions of a topic are next to each other in the
 * view. */
static void unavailable_print(struct run *r)
{
    const struct view_partition *last = NULL;
    struct rows *rows = &r->t->rows;

    rows_begin(rows, "unavailable", NULL);
    for (int i = 0; i < r->view.n_partitions; i++) {
        const struct view_partition *p = &r->view.partitions[i];

        if ((last && slice_eq(p->topic, last->topic)) || !would_be_unavailable(r, p))
            continue;
        if (!last)
            rows_printf(rows, "These topics are unavailable while one of their replicas restarts:\n");
        last = p;
        row_begin(rows, NULL);
        row_text(rows, "topic", p->topic);
        row_int(rows, "replicas", p->n);
        row_int(rows, "minInsyncReplicas", p->min_isr);
        row_print(
            rows,
            p->n == 1
                ? "  {topic}: it has one replica\n"
                : "  {topic}: it has {replicas} replicas, and min.insync.replicas={minInsyncReplicas}\n");
        row_end(rows);
    }
    rows_end(rows);
}

/* Warns if the only voter is to restart. That restart isn't refused, because there is no other voter to wait
 * for. */
static void warn_of_only_voter(struct run *r)
{
    const struct view *v = &r->view;

    if (v->n_voters == 1 && ids_has((struct ids){r->roll.left, r->roll.n_left}, v->voters[0].id))
        tool_warn(r->t,
                  "node %d is the only voter: while it restarts, no partition can get a new leader, and no "
                  "topic can be created",
                  v->voters[0].id);
}

/* Prints the order of the nodes and the topics that would be unavailable. */
static void plan_print(struct run *r)
{
    struct rows *rows = &r->t->rows;
    int32_t order[ROLL_NODES_MAX];
    int n = roll_order(&r->roll, &r->view, order);

    row_begin(rows, NULL);
    row_ids(rows, "order", order, n);
    for (int i = 0; i < n; i++) {
        struct slice host = node_host(&r->view, order[i]);
        const char *remark = "";

        if (order[i] == r->view.controller)
            remark = ", the active controller";
        else if (roll_is_node_down(&r->view, order[i]))
            remark = ", which is down";
        rows_printf(rows, "%d. node %d%s%.*s%s\n", i + 1, order[i], host.len ? ", " : "", STR(host), remark);
    }
    if (r->view.n_voters == 2)
        rows_printf(rows, "The quorum has only two voters, and no majority while one of them restarts. "
                          "The roll waits for a third, unless --allow-unavailable is given.\n");
    unavailable_print(r);
    row_end(rows);
}

/* ---- --check ---- */

static void check_nodes_are_up(struct run *r)
{
    struct rows *rows = &r->t->rows;
    int32_t down[ROLL_NODES_MAX];
    int n = 0;

    for (int i = 0; i < r->roll.n_left; i++)
        if (roll_is_node_down(&r->view, r->roll.left[i]))
            down[n++] = r->roll.left[i];
    row_begin(rows, NULL);
    row_ids(rows, "down", down, n);
    if (n == 0)
        row_print(rows, "No node is down.\n");
    row_end(rows);
    if (n > 0)
        tool_fail(r->t,
                  "%s %s %s down, so a restart of another node may stop writes. `weir status` says more",
                  n == 1 ? "node" : "nodes", ids_text(&r->t->arena, down, n), n == 1 ? "is" : "are");
}

/* ---- the roll ---- */

/* Returns true if the last view allows the node's restart. */
static bool can_be_spared(const struct run *r, int32_t id)
{
    struct roll trial = {
        .left = {id}, .n_left = 1, .restarting = -1, .allows_unavailable = r->o->allow_unavailable};
    struct roll_step step;

    if (r->why || !has_node(&r->view, id))
        return false;
    roll_next(&trial, &r->view, &step);
    return step.action == ROLL_RESTART;
}

struct resume_hint {
    const char *advice;
    const char *nodes; /* the value of --nodes */
};

/* If a node doesn't come back while other nodes are to follow in a later roll, the hint offers those nodes
 * that can restart without it. */
static struct resume_hint choose_resume_hint(struct run *r)
{
    struct arena *a = &r->t->arena;
    const int32_t stuck = r->roll.restarting;
    VECTOR(int32_t) all = {0}, spared = {0};

    for (int i = 0; i < r->roll.n_left; i++)
        *vector_add(a, &all) = r->roll.left[i];
    each_value (id, r->o->later)
        *vector_add(a, &all) = id;
    if (stuck < 0 || r->o->later.n == 0)
        return (struct resume_hint){"To resume it", ids_text(a, all.v, all.n)};
    each_value (id, all)
        if (id != stuck && can_be_spared(r, id))
            *vector_add(a, &spared) = id;
    if (spared.n == 0)
        return (struct resume_hint){
            arena_printf(a, "No other node can restart now. When node %d can start again", stuck),
            ids_text(a, all.v, all.n)};
    return (struct resume_hint){arena_printf(a, "To go on without node %d", stuck),
                                ids_text(a, spared.v, spared.n)};
}

static void fail_with_resume_hint(struct run *r, const char *what, const char *why)
{
    const struct resume_hint hint = choose_resume_hint(r);

    tool_fail(r->t, "the %s has stopped: %s%s. %s, run:\n  %s --nodes %s",
              r->o->program ? "replacement" : "roll", what, why, hint.advice, r->o->again, hint.nodes);
    if (r->o->program && r->roll.restarting >= 0)
        tool_warn(r->t,
                  "The node's log may say more. To undo this step instead, stop %s on node %d if it runs, "
                  "and start %s there.",
                  node_program_name(r->o->program), r->roll.restarting,
                  r->o->program == PROGRAM_WEIR ? "Kafka" : "weir");
}

static void print_node_is_back(struct tool *t, int32_t id, enum node_program program, int64_t ms)
{
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "node", id);
    row_number(&t->rows, "seconds", (double)ms / 1000, 1);
    if (program)
        row_str(&t->rows, "program", node_program_name(program));
    row_print(&t->rows, program
                            ? "Node {node} runs {program}, and its replicas are in sync, after {seconds} s.\n"
                            : "Node {node} is back after {seconds} s.\n");
    row_end(&t->rows);
    tool_flush(t);
}

static bool restart_node(struct run *r, int32_t id)
{
    if (!has_node(&r->view, id)) {
        fail_with_resume_hint(r, arena_printf(&r->t->arena, "node %d ", id), "is no longer in the cluster");
        return false;
    }
    struct slice host = node_host(&r->view, id);
    rows_printf(&r->t->rows, "Restarting node %d%s%.*s%s%s.\n", id, host.len ? ", " : "", STR(host),
                r->o->program ? ", as " : "", r->o->program ? node_program_name(r->o->program) : "");
    session_watch_node(r->t, id);
    tool_flush(r->t);
    const char *why;
    if (r->o->exec)
        why = run_restart_command(r, id, host);
    else
        why = r->o->restart(r->o->arg, id);
    if (why)
        fail_with_resume_hint(r, arena_printf(&r->t->arena, "the restart of node %d has failed: ", id), why);
    return !why;
}

/* Polls the cluster, and does what roll_next() says: restart a node, wait, or finish. A wait that takes
 * unusually long is explained once, and after --timeout it stops the roll. */
static void restart_all_nodes(struct run *r)
{
    struct tool *t = r->t;
    struct roll_step step = {.action = ROLL_WAIT};
    int64_t restart_began = 0;
    int64_t began = io_wall_ms(t->io); /* of this wait; the time that --exec takes doesn't count */
    int64_t explained = -1;            /* equals `began` once the reason for this wait has been printed */
    int32_t restarting = -1;           /* the node whose return hasn't been reported yet */

    for (;;) {
        bool has_view = view_update(r);

        if (has_view)
            roll_next(&r->roll, &r->view, &step);
        if (restarting >= 0 && r->roll.restarting != restarting) {
            print_node_is_back(t, restarting, r->o->program, io_wall_ms(t->io) - restart_began);
            if (r->o->verify && !r->o->verify(r->o->arg, restarting))
                return;
        }
        if (has_view && step.action == ROLL_FINISHED) {
            if (!r->o->program)
                rows_printf(&t->rows, "The rolling restart is complete.\n");
            return;
        }
        if (has_view && step.action == ROLL_RESTART) {
            restarting = step.node;
            restart_began = io_wall_ms(t->io);
            if (!restart_node(r, restarting))
                return;
            began = io_wall_ms(t->io);
            continue;
        }
        /* The previous node is back, but the next one can't restart yet. That is a new wait. */
        if (restarting != r->roll.restarting) {
            restarting = r->roll.restarting;
            began = io_wall_ms(t->io);
        }
        if (io_wall_ms(t->io) - began > r->o->timeout_ms) {
            fail_with_resume_hint(r, arena_printf(&t->arena, "after %d s, ", (int)(r->o->timeout_ms / 1000)),
                                  has_view ? step.why : r->why);
            return;
        }
        if (io_wall_ms(t->io) - began > roll_usual_wait_ms(&r->roll) && explained != began) {
            rows_printf(&t->rows, "Waiting, because %s. `weir status` shows what is down.\n",
                        has_view ? step.why : r->why);
            tool_flush(t);
            explained = began;
        }
        session_pause(r->t, POLL_MS);
    }
}

static bool wait_for_first_view(struct run *r)
{
    for (int64_t end = io_wall_ms(r->t->io) + REQUEST_TIMEOUT_MS; !view_update(r);) {
        if (io_wall_ms(r->t->io) > end) {
            tool_fail(r->t, "%s", r->why);
            return false;
        }
        session_pause(r->t, POLL_MS);
    }
    return true;
}

bool roll_connect(struct tool *t)
{
    t->options.timeout_ns = REQUEST_TIMEOUT_MS * NS_PER_MS;
    if (!session_open(t))
        tool_usage(t,
                   "--bootstrap-server takes host:port, or several of them separated by commas, not \"%s\"",
                   t->options.bootstrap);
    /* A cluster that can't be reached at all is an error at once; later failures are waited out. */
    return !t->ended &&
           session_send(t, client_any(), API_DescribeCluster, session_request(t, API_DescribeCluster));
}

void roll_run(struct tool *t, const struct roll_options *o)
{
    struct run r = {.t = t,
                    .o = o,
                    .source = -1,
                    .roll = {.restarting = -1,
                             .since_ms = -1,
                             .program = o->program,
                             .allows_unavailable = o->allow_unavailable}};

    if (!t->session && !roll_connect(t))
        return;
    if (!wait_for_first_view(&r) || !nodes_choose(&r) || !check_commands_differ(&r))
        return;
    if (!o->checks)
        warn_of_only_voter(&r);
    if (o->checks) {
        check_nodes_are_up(&r);
    } else if (o->dry_run) {
        plan_print(&r);
    } else if (would_any_be_unavailable(&r) && !o->allow_unavailable) {
        plan_print(&r);
        tool_fail(
            t,
            "nothing was restarted, because topics would be unavailable; --allow-unavailable accepts that");
    } else {
        restart_all_nodes(&r);
    }
}
