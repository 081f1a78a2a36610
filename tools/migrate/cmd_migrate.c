/* `weir migrate check`, `status`, `run` and `back`. They store nothing: each begins by asking the nodes what
 * they run. */
#include "base/time.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/migrate/inspect.h"
#include "tools/roll/roll_run.h"

enum {
    TIMEOUT_MS = 5000,
    SETTLE_MS = 30000,  /* longer than Kafka takes to fence a killed broker, or to elect a controller */
    FORMING_MS = 10000, /* for controllers to start and elect a leader, and for the brokers to find it */
    POLL_MS = 500,
    LABEL_WIDTH = 11,
    SUBJECTS_SHOWN = 20
};

/* clang-format off */
const struct flag flags_migrate_check[] = {
    {"config", 0, FLAG_TEXT, "FILE", NULL, NULL, "check this machine instead of the cluster: Kafka's server.properties and its directories; run it as Kafka's user"},
    {"controller-config", 0, FLAG_TEXT, "FILE", NULL, NULL, "like --command-config, for separate controllers that need another login than the brokers"},
    FLAGS_CLIENT, {0}};
const struct flag flags_migrate_status[] = {FLAG_CONTROLLERS, FLAGS_CLIENT, {0}};
const struct flag flags_migrate_run[] = {
    {"exec", 0, FLAG_TEXT, "COMMAND", NULL, NULL, "the command that stops Kafka on a broker and starts weir; {host} and {id} are replaced; it must do no harm if either has happened already"},
    {"all", 0, FLAG_BOOL, NULL, NULL, NULL, "don't stop after the first broker"},
    FLAGS_ROLL, FLAGS_CLIENT, {0}};
const struct flag flags_migrate_back[] = {
    {"exec", 0, FLAG_TEXT, "COMMAND", NULL, NULL, "the command that stops weir on a broker and starts Kafka; {host} and {id} are replaced; it must do no harm if either has happened already"},
    FLAGS_ROLL, FLAGS_CLIENT, {0}};
/* clang-format on */

/* ---- check ---- */

/* Prints an obstacle, what it concerns, and what to do. The text names only the first SUBJECTS_SHOWN
 * subjects; the JSON has all. */
static void obstacle_print(struct tool *t, const struct obstacle *x)
{
    static const char *const levels[OBSTACLE_LEVELS] = {"BLOCKER", "WARNING", "UNCHECKED", "NOTE"};
    struct arena *a = &t->arena;
    struct rows *r = &t->rows;
    const char *names = NULL;

    row_begin(r, NULL);
    row_str(r, "level", levels[x->level]);
    row_str(r, "what", x->what);
    screen_print_labeled(t, arena_printf(a, "%s:", levels[x->level]), LABEL_WIDTH,
                         arena_printf(a, "%s.", x->what));
    row_str(r, "kind", x->kind);
    rows_begin(r, "subjects", NULL);
    for (int i = 0; i < x->subjects.n; i++) {
        row_str(r, NULL, x->subjects.v[i]);
        if (i < SUBJECTS_SHOWN)
            names = names ? arena_printf(a, "%s, %s", names, x->subjects.v[i]) : x->subjects.v[i];
    }
    rows_end(r);
    if (x->subjects.n > SUBJECTS_SHOWN)
        names = arena_printf(a, "%s, and %d more that --json lists", names, x->subjects.n - SUBJECTS_SHOWN);
    if (names)
        screen_print_item(t, LABEL_WIDTH, "-",
                          arena_printf(a, "%s%s %s", x->kind, x->subjects.n > 1 ? "s" : "", names));
    row_str(r, "next", x->next);
    screen_print_item(t, LABEL_WIDTH, "->", x->next);
    row_end(r);
}

/* Prints the obstacles up to that level, the worst first. */
static void obstacles_print(struct tool *t, const struct obstacles *o, enum obstacle_level last)
{
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "blockers", obstacles_count(o, OBSTACLE_BLOCKER));
    row_int(&t->rows, "warnings", obstacles_count(o, OBSTACLE_WARNING));
    row_int(&t->rows, "unchecked", obstacles_count(o, OBSTACLE_UNCHECKED));
    rows_begin(&t->rows, "findings", NULL);
    for (enum obstacle_level level = OBSTACLE_BLOCKER; level <= last; level++)
        each (x, *o)
            if (x->level == level)
                obstacle_print(t, x);
    rows_end(&t->rows);
    row_end(&t->rows);
}

void cmd_migrate_check(struct tool *t)
{
    const char *path = flag_text(&t->flags, "config");
    const bool asks_cluster = !path || flag_given(&t->flags, "bootstrap-server");
    struct obstacles o = {.arena = &t->arena};
    struct migration m;

    t->timeout_ms = TIMEOUT_MS;
    t->world->interruptible(t->world->arg);
    if ((path && !inspect_machine(t, path, &o)) ||
        (asks_cluster && (!session_begin(t) || !inspect_nodes(t, &m))))
        return;
    if (asks_cluster)
        inspect_cluster(t, &m, &o);
    obstacles_print(t, &o, OBSTACLE_NOTE);
    const char *verdict = "No blocker was found.";
    t->exit = EXIT_OK;
    if (obstacles_count(&o, OBSTACLE_BLOCKER)) {
        verdict = "Don't replace a node until the blockers are gone.";
        t->exit = EXIT_FAILED;
    } else if (obstacles_count(&o, OBSTACLE_UNCHECKED)) {
        verdict = "The check is incomplete: what is UNCHECKED may hide a blocker.";
        t->exit = EXIT_UNCHECKED;
    }
    if (o.n)
        rows_printf(&t->rows, "\n");
    screen_print_wrapped(t, verdict);
    screen_print_wrapped(t, asks_cluster
                                ? "Also run `weir migrate check --config server.properties` on each machine."
                                : "`weir migrate check --bootstrap-server HOST:PORT` checks the cluster.");
}

/* ---- status ---- */

static const char *roles_text(const struct migration_node *n)
{
    if (!n->is_broker)
        return "controller";
    return n->is_controller ? "broker,controller" : "broker";
}

static void nodes_print(struct tool *t, const struct migration *m)
{
    static const char *const states[] = {"up", "down", "no response"};
    static const struct column columns[] = {COLUMN("NODE", "{node|?}"),
                                            COLUMN("ADDRESS", "{address|?}"),
                                            COLUMN("ROLES", "{roles}"),
                                            COLUMN("RUNS", "{program|?}"),
                                            COLUMN("IN-SYNC", "{inSync}"),
                                            COLUMN("STATE", "{state}"),
                                            {0}};
    static const struct layout layout = {.columns = columns};
    struct rows *r = &t->rows;

    rows_begin(r, "nodes", &layout);
    each (n, m->nodes) {
        row_begin(r, NULL);
        row_optional(r, "node", n->id >= 0, n->id);
        row_str(r, "address", n->host.len ? arena_printf(&t->arena, "%.*s:%d", STR(n->host), n->port) : NULL);
        row_str(r, "roles", roles_text(n));
        row_str(r, "program", node_program_name(n->program));
        row_int(r, "replicas", n->replicas);
        row_int(r, "replicasInSync", n->replicas_in_sync);
        row_label(r, "inSync", n->is_broker ? "%d of %d" : "-", n->replicas_in_sync, n->replicas);
        row_str(r, "state", states[n->state]);
        if (n->id >= 0 && n->id == m->view.controller)
            row_label(r, "state", "%s, active", states[n->state]);
        row_end(r);
    }
    rows_end(r);
}

static void status_print(struct tool *t, const struct migration *m)
{
    const struct migration_advice advice = migration_advise(&t->arena, m);
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_str(r, "phase", advice.phase);
    row_optional(r, "activeController", m->view.controller >= 0, m->view.controller);
    nodes_print(t, m);
    row_str(r, "summary", advice.summary);
    row_str(r, "next", advice.next);
    row_str(r, "undo", advice.undo);
    rows_printf(r, "\n");
    screen_print_wrapped(t, advice.summary);
    screen_print_labeled(t, "Next:", sizeof("Next:"), advice.next);
    screen_print_labeled(t, "Undo:", sizeof("Undo:"), advice.undo);
    row_end(r);
}

/* Like inspect_nodes(), but fails if the cluster would only seem to have no controllers. */
static bool inspect_all_nodes(struct tool *t, struct migration *m)
{
    session_reset_arena(t);
    if (!inspect_nodes(t, m))
        return false;
    if (m->uses_zookeeper)
        tool_fail(t, "Kafka runs with ZooKeeper; `weir migrate check` says what to do");
    else if (m->view.forbidden)
        tool_fail(t, "this user may not describe the cluster; `weir migrate` needs the permissions Describe "
                     "and DescribeConfigs on the cluster and on all topics");
    return !t->ended;
}

void cmd_migrate_status(struct tool *t)
{
    struct migration m;

    t->timeout_ms = TIMEOUT_MS;
    if (!session_begin(t))
        return;
    const int64_t end = session_now(t) + FORMING_MS * NS_PER_MS;
    for (bool first = true; inspect_all_nodes(t, &m); first = false) {
        if (!migration_quorum_may_be_forming(session_arena(t), &m) || session_now(t) >= end)
            break;
        if (first)
            tool_warn(t, "Waiting some seconds for controllers that may be starting.");
        session_pause(t, POLL_MS);
    }
    if (!t->ended)
        status_print(t, &m);
    else if (!t->to_controllers && !m.view.forbidden && !m.uses_zookeeper)
        tool_warn(t, "If that broker is being replaced, ask another one. Brokers that are controllers too "
                     "don't respond during the takeover: ask them with --bootstrap-controller.");
}

/* ---- run and back ---- */

/* Sets o->nodes to the brokers to replace, which may be none. If the cluster isn't ready for that, but may be
 * within seconds, waits. Returns false after printing an error. */
static bool brokers_choose(struct tool *t, struct roll_options *o, struct migration *m)
{
    const bool all = o->program == PROGRAM_KAFKA || flag_given(&t->flags, "all");
    const int64_t end = session_now(t) + min(o->timeout_ms, SETTLE_MS) * NS_PER_MS;

    for (bool first = true; inspect_all_nodes(t, m); first = false) {
        const struct migration_choice choice = migration_choose(&t->arena, m, o, all);

        if (!choice.refusal) {
            o->nodes = (struct ids){choice.brokers.v, choice.brokers.n};
            return true;
        }
        if (!choice.is_temporary || session_now(t) > end) {
            tool_fail(t, "nothing was changed, because %s", choice.refusal);
            break;
        }
        if (first)
            tool_warn(t, "Waiting, because %s.", choice.refusal);
        session_pause(t, POLL_MS);
    }
    return false;
}

static bool check_has_no_blockers(struct tool *t, const struct migration *m)
{
    struct obstacles o = {.arena = &t->arena};

    inspect_cluster(t, m, &o);
    if (obstacles_count(&o, OBSTACLE_BLOCKER)) {
        obstacles_print(t, &o, OBSTACLE_BLOCKER);
        tool_fail(t, "nothing was changed, because `weir migrate check` finds blockers");
    } else if (obstacles_count(&o, OBSTACLE_UNCHECKED)) {
        tool_warn(t, "Not everything could be checked; `weir migrate check` lists it.");
    }
    return !t->ended;
}

/* Does `weir migrate run` or `back`: restarts brokers one at a time with the user's --exec command, so that
 * they run `program`. */
static void replace_brokers(struct tool *t, enum node_program program)
{
    const bool forward = program == PROGRAM_WEIR;
    struct roll_options o;
    struct migration m;

    if (!roll_parse_flags(t, &o) || !tool_read_client_options(t, "bootstrap-server"))
        return;
    if (!flag_given(&t->flags, "exec") && !o.dry_run) {
        const char *from = forward ? "kafka" : "weir";
        const char *to = forward ? "weir" : "kafka";

        tool_usage(
            t,
            "the command that replaces a broker is missing, such as --exec 'ssh {host} \"sudo systemctl "
            "disable --now %s && sudo systemctl enable --now %s\"'; --dry-run only prints the order",
            from, to);
        return;
    }
    o.program = program;
    if (!roll_use_exec(t, forward ? "migrate run" : "migrate back", &o))
        return;
    if (!roll_connect(t))
        tool_warn(t, "If that broker is being replaced, name another one in --bootstrap-server.");
    if (t->ended || !brokers_choose(t, &o, &m))
        return;
    if (o.nodes.n == 0) {
        rows_printf(&t->rows, "There is no broker for this command to replace.\n\n");
        status_print(t, &m);
        return;
    }
    if (forward && !check_has_no_blockers(t, &m))
        return;
    roll_run(t, &o);
    if (t->ended || o.dry_run || !inspect_all_nodes(t, &m))
        return;
    screen_print_wrapped(
        t,
        arena_printf(
            &t->arena,
            "A restarted broker leads its partitions again after the next election of preferred leaders. To "
            "have that now, run `weir leader-election%s --election-type preferred --all-topic-partitions`.",
            m.flags));
    rows_printf(&t->rows, "\n");
    status_print(t, &m);
}

void cmd_migrate_run(struct tool *t)
{
    replace_brokers(t, PROGRAM_WEIR);
}

void cmd_migrate_back(struct tool *t)
{
    replace_brokers(t, PROGRAM_KAFKA);
}
