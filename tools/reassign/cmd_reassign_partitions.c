/* `weir reassign-partitions`: moves replicas to other brokers and directories. A file has the new assignment,
 * or --balance or --replication-factor plans it. The brokers copy the replicas, so the moves continue if this
 * command ends or is killed. */
#include "base/text/units.h"
#include "cluster/balancer_status.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/reassign/cmd_reassign.h"
#include <inttypes.h>

/* clang-format off */
const struct flag flags_reassign_partitions[] = {
    {"generate", 0, FLAG_BOOL, NULL, NULL, NULL, "propose an assignment of the topics in --topics-to-move-json-file to the brokers in --broker-list"},
    {"execute", 0, FLAG_BOOL, NULL, NULL, NULL, "start the moves in --reassignment-json-file"},
    {"verify", 0, FLAG_BOOL, NULL, NULL, NULL, "show how far the moves are; when all have finished, remove the throttles"},
    {"cancel", 0, FLAG_BOOL, NULL, NULL, NULL, "cancel the moves in --reassignment-json-file; the replicas stay where they were"},
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list all moves that are in progress"},
    {"balance", 0, FLAG_BOOL, NULL, NULL, NULL, "give all brokers an equal share of bytes, replicas and leaders, and copy as little as possible"},
    {"replication-factor", 0, FLAG_NUMBER, "N", NULL, NULL, "give every partition N replicas; with --topic: only the partitions of that topic"},
    {"topic", 0, FLAG_LIST, "NAME", NULL, NULL, "with --replication-factor: change only this topic; may be repeated"},
    {"reassignment-json-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file such as {\"version\":1,\"partitions\":[{\"topic\":\"t\",\"partition\":0,\"replicas\":[1,2],\"log_dirs\":[\"any\",\"/dir\"]}]}"},
    {"topics-to-move-json-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file such as {\"version\":1,\"topics\":[{\"topic\":\"t\"}]}"},
    {"broker-list", 0, FLAG_TEXT, "0,1,2", NULL, NULL, "the brokers that --generate uses"},
    {"disable-rack-aware", 0, FLAG_BOOL, NULL, NULL, NULL, "with --generate: ignore the racks of the brokers"},
    {"throttle", 0, FLAG_NUMBER, "BYTES", "-1", NULL, "the maximum rate at which each broker copies replicas from others, in bytes per second"},
    {"replica-alter-log-dirs-throttle", 0, FLAG_NUMBER, "BYTES", "-1", NULL, "the maximum rate at which each broker copies replicas between its directories, in bytes per second"},
    {"preserve-throttles", 0, FLAG_BOOL, NULL, NULL, NULL, "with --verify and --cancel: keep the throttles"},
    {"additional", 0, FLAG_BOOL, NULL, NULL, NULL, "with --execute: start the moves even if others are in progress; for moves that have already started, change the throttle"},
    {"disallow-replication-factor-change", 0, FLAG_BOOL, NULL, NULL, NULL, "with --execute: refuse moves that change the number of replicas of a partition"},
    {"timeout", 0, FLAG_NUMBER, "MS", "10000", NULL, "with --execute: how long to wait until a move between directories starts"},
    {"rollback-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "with --balance and --replication-factor: write the present assignment to this file; `--cancel` with this file stops the moves, `--execute` with it reverts them"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAG_CONTROLLERS,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* ---- files ---- */

static bool read_target_assignment(struct tool *t, struct assignments *out)
{
    const char *path = flag_text(&t->flags, "reassignment-json-file");
    const char *why;
    struct slice text;

    if (!tool_read_file(t, path, &text))
        return false;
    if (!assignments_parse(&t->arena, text, out, &why))
        tool_fail(t, "%s: %s", path, why);
    return !t->ended;
}

/* ---- text ---- */

const char *partitions_text(struct tool *t, const struct assignments *s)
{
    struct bytes text;

    bytes_init(&text, t->heap);
    for (int i = 0; i < s->n; i++)
        bytes_printf(&text, "%s%.*s-%d", i ? "," : "", STR(s->v[i].topic), s->v[i].partition);
    char *out = arena_str(&t->arena, bytes_slice(&text));
    bytes_drop(&text);
    return out;
}

/* Returns the present assignment of the partitions in `of`. If one of them doesn't exist, prints an error and
 * returns NULL. */
static struct assignments *current_assignments(struct tool *t, const struct view *v,
                                               const struct assignments *of)
{
    struct assignments *now = arena_alloc(&t->arena, sizeof(*now));

    now->v = arena_array(&t->arena, *now->v, of->n + 1);
    each (wanted, *of) {
        const struct view_partition *p = view_partition(v, wanted->topic, wanted->partition);
        struct assignment *a = &now->v[now->n++];

        if (!p) {
            tool_fail(t, "there is no partition %.*s-%d", STR(wanted->topic), wanted->partition);
            return NULL;
        }
        *a = (struct assignment){.topic = wanted->topic, .partition = p->id, .n = p->n};
        a->replicas = arena_array(&t->arena, *a->replicas, p->n + 1);
        a->dirs = arena_array(&t->arena, *a->dirs, p->n + 1);
        for (int k = 0; k < p->n; k++) {
            a->replicas[k] = p->v[k].broker;
            a->dirs[k] = arena_copy(&t->arena, p->v[k].dir);
        }
    }
    return now;
}

const char *assignments_text(struct tool *t, const struct assignments *s)
{
    struct bytes text;

    bytes_init(&text, t->heap);
    assignments_write_json(s, &text);
    char *out = arena_str(&t->arena, bytes_slice(&text));
    bytes_drop(&text);
    return out;
}

/* Adds a count for --json. The text output of these actions is Kafka's, and is printed separately. */
static void count_print(struct tool *t, const char *key, int64_t n)
{
    row_begin(&t->rows, NULL);
    row_int(&t->rows, key, n);
    row_end(&t->rows);
}

/* ---- --list ---- */

static void list_reassignments(struct tool *t)
{
    static const struct layout layout = {.line =
                                             "{topic}-{partition}: replicas: {replicas}.{adding}{removing}\n",
                                         .empty = "No partition reassignments found.\n"};
    struct rows *r = &t->rows;
    struct ListPartitionReassignmentsRequest *in = session_request(t, API_ListPartitionReassignments);
    struct arena *a = session_arena(t);

    in->topics.n = -1;
    const struct ListPartitionReassignmentsResponse *out =
        session_send(t, session_controller_route(t), API_ListPartitionReassignments, in);
    if (!out)
        return;
    if (out->error_code) {
        tool_fail(t, "moves can't be listed: %s", tool_error_text(t, out->error_code, out->error_message));
        return;
    }
    int n = 0;
    rows_begin(r, NULL, &layout);
    each (topic, out->topics)
        each (p, topic->partitions) {
            const char *replicas = ids_text(a, p->replicas.v, p->replicas.n);
            const char *adding = ids_text(a, p->adding_replicas.v, p->adding_replicas.n);
            const char *removing = ids_text(a, p->removing_replicas.v, p->removing_replicas.n);

            if (n++ == 0)
                rows_printf(r, "Current partition reassignments:\n");
            row_begin(r, NULL);
            row_text(r, "topic", topic->name);
            row_int(r, "partition", p->partition_index);
            row_str(r, "replicas", replicas);
            row_str(r, "adding", adding);
            row_str(r, "removing", removing);
            if (*adding)
                row_label(r, "adding", " adding: %s.", adding);
            if (*removing)
                row_label(r, "removing", " removing: %s.", removing);
            row_end(r);
        }
    rows_end(r);
}

/* ---- --generate ---- */

static bool check_racks_all_or_none(struct tool *t, const struct view *v, const int32_t *ids, int n)
{
    int with = 0;
    int without = 0;

    for (int i = 0; i < n; i++) {
        const struct view_broker *b = view_broker(v, ids[i]);

        with += b && b->rack.p;
        without += b && !b->rack.p;
    }
    if (with && without)
        tool_fail(t, "only some of these brokers have the setting broker.rack: set it on all of them, or use "
                     "--disable-rack-aware");
    return !t->ended;
}

/* Parses --broker-list. Returns false after printing an error. */
static bool read_broker_list(struct tool *t, int32_t **ids, int32_t *n)
{
    if (!ids_parse(&t->arena, flag_text(&t->flags, "broker-list"), ',', ids, n)) {
        tool_usage(t, "--broker-list must be ids of brokers, separated by commas");
        return false;
    }
    for (int32_t i = 1; i < *n; i++)
        if (replicas_contain(*ids, i, (*ids)[i])) {
            tool_usage(t, "--broker-list names broker %d twice", (*ids)[i]);
            return false;
        }
    return true;
}

/* Reads --topics-to-move-json-file. Returns false after printing an error. */
static bool read_topics_to_move(struct tool *t, struct slice **topics, int *n)
{
    const char *path = flag_text(&t->flags, "topics-to-move-json-file");
    struct slice text;
    const char *why;

    if (!tool_read_file(t, path, &text))
        return false;
    if (!topics_parse(&t->arena, text, topics, n, &why)) {
        tool_fail(t, "%s: %s", path, why);
        return false;
    }
    return true;
}

/* Prints the present assignment of the topics, and a proposal that spreads them over the brokers of
 * --broker-list. */
static void generate_reassignment(struct tool *t)
{
    const bool racks = !flag_given(&t->flags, "disable-rack-aware");
    struct slice *topics;
    int n_topics;
    int32_t *ids;
    int32_t n_ids;
    struct view v;
    uint32_t random;

    if (!read_broker_list(t, &ids, &n_ids) || !read_topics_to_move(t, &topics, &n_topics))
        return;
    if (!view_read(t, &v) || (racks && !check_racks_all_or_none(t, &v, ids, n_ids)))
        return;
    struct assignments of = {.v = arena_array(&t->arena, *of.v, v.n_partitions + 1)};
    int most_replicas = 0;
    for (int i = 0; i < n_topics; i++)
        if (!view_partition(&v, topics[i], 0)) {
            tool_fail(t, "there is no topic %.*s", STR(topics[i]));
            return;
        }
    for (int i = 0; i < v.n_partitions; i++)
        for (int k = 0; k < n_topics; k++)
            if (slice_eq(v.partitions[i].topic, topics[k])) {
                of.v[of.n++] =
                    (struct assignment){.topic = v.partitions[i].topic, .partition = v.partitions[i].id};
                most_replicas = max(v.partitions[i].n, most_replicas);
            }
    if (most_replicas > n_ids) {
        tool_fail(t, "%d replicas need %d brokers, and --broker-list names %d", most_replicas, most_replicas,
                  n_ids);
        return;
    }
    io_random(t->io, &random, sizeof(random));
    struct assignments proposed =
        plan_generate(&t->arena, &v, topics, n_topics, ids, n_ids, racks, random % 1000);
    const struct assignments *now = current_assignments(t, &v, &of);
    if (!now)
        return;
    const char *proposal = assignments_text(t, &proposed);
    rows_printf(
        &t->rows,
        "Current partition replica assignment\n%s\n\nProposed partition reassignment configuration\n%s\n",
        assignments_text(t, now), proposal);
    row_json(&t->rows, NULL, SLICE(proposal));
}

/* ---- --execute ---- */

static bool check_target_brokers(struct tool *t, const struct view *v, const struct assignments *target)
{
    each (p, *target)
        for (int k = 0; k < p->n; k++) {
            const struct view_broker *b = view_broker(v, p->replicas[k]);

            if (!b || b->fenced) {
                tool_fail(t, b ? "broker %d isn't running" : "there is no broker %d", p->replicas[k]);
                return false;
            }
        }
    return true;
}

static bool throttles_set(struct tool *t, const struct view *v, const struct assignments *target)
{
    const int64_t rate = flag_number(&t->flags, "throttle");
    const int64_t dir_rate = flag_number(&t->flags, "replica-alter-log-dirs-throttle");

    if (rate < 0 && dir_rate < 0)
        return true;
    rows_printf(&t->rows,
                "Warning: You must run --verify periodically, until the reassignment completes, to ensure "
                "the throttle is removed.\n");
    if (rate >= 0) {
        if (!moves_throttle(t, v, target, rate))
            return false;
        rows_printf(&t->rows, "The inter-broker throttle limit was set to %" PRId64 " B/s\n", rate);
    }
    if (dir_rate >= 0) {
        if (!dirs_throttle_moves(t, target, dir_rate))
            return false;
        rows_printf(&t->rows, "The replica-alter-dir throttle limit was set to %" PRId64 " B/s\n", dir_rate);
    }
    return true;
}

static void execute_reassignment(struct tool *t)
{
    struct assignments target;
    struct view v;

    if (!read_target_assignment(t, &target) || !view_read(t, &v))
        return;
    if (view_count_operator_moves(&v) > 0 && !flag_given(&t->flags, "additional")) {
        tool_fail(t,
                  "%d partitions are being moved already; --list shows these moves, --cancel stops them, and "
                  "--additional starts the new ones nevertheless",
                  view_count_operator_moves(&v));
        return;
    }
    if (view_balances_itself(&v))
        tool_warn(t, "The balancer may move these partitions again after balancer.hold.ms (by default a "
                     "day), unless their topics have "
                     "balancer.enable=false.");
    view_undo_balancer_moves(&v);
    if (!check_target_brokers(t, &v, &target))
        return;
    const struct assignments *now = current_assignments(t, &v, &target);
    if (!now)
        return;
    rows_printf(&t->rows,
                "Current partition replica assignment\n\n%s\n\nSave this to use as the "
                "--reassignment-json-file option during rollback\n",
                assignments_text(t, now));
    if (flag_given(&t->flags, "dry-run")) {
        int64_t bytes = moves_bytes_left(&v, &target);

        count_print(t, "bytes", bytes);
        rows_printf(&t->rows, "%s would be copied.\n", text_of_bytes(&t->arena, bytes));
        return;
    }
    if (!throttles_set(t, &v, &target) ||
        !moves_start(t, &target, flag_given(&t->flags, "disallow-replication-factor-change")))
        return;
    count_print(t, "started", target.n);
    rows_printf(&t->rows, "Successfully started partition reassignment%s for %s\n", target.n == 1 ? "" : "s",
                partitions_text(t, &target));
    if (!dirs_start_moves(t, &target) || !screen_is_terminal(t))
        return;
    rows_printf(&t->rows, "Ctrl-C ends this display, not the moves.\n");
    if (moves_wait_until_done(t, &target, &(struct waiting){.deadline = INT64_MAX}))
        rows_printf(&t->rows, "All replicas are in place.\n");
}

/* ---- --verify and --cancel ---- */

static bool throttles_clear(struct tool *t, const struct view *v, const struct assignments *target)
{
    struct bytes brokers, topics;
    int n_brokers = 0;
    int n_topics = 0;

    if (flag_given(&t->flags, "preserve-throttles"))
        return true;
    bytes_init(&brokers, t->heap);
    bytes_init(&topics, t->heap);
    for (int i = 0; i < v->n_brokers; i++)
        if (!v->brokers[i].fenced)
            bytes_printf(&brokers, "%s%d", n_brokers++ ? "," : "", v->brokers[i].id);
    for (int i = 0; i < target->n; i++)
        if (i == 0 || !slice_eq(target->v[i].topic, target->v[i - 1].topic))
            bytes_printf(&topics, "%s%.*s", n_topics++ ? "," : "", STR(target->v[i].topic));
    rows_printf(&t->rows,
                "Clearing broker-level throttles on broker%s %.*s\nClearing topic-level throttles on "
                "topic%s %.*s\n",
                n_brokers == 1 ? "" : "s", STR(brokers), n_topics == 1 ? "" : "s", STR(topics));
    bytes_drop(&brokers);
    bytes_drop(&topics);
    return moves_unthrottle(t, v, target);
}

/* Prints whether the partition `p` has reached its target `to`. `p` is NULL if there is no such partition. */
static void print_reassignment_state(struct tool *t, const struct view_partition *p,
                                     const struct assignment *to)
{
    int32_t *now = arena_array(&t->arena, int32_t, (size_t)(p ? p->n : 0) + 1);
    bool completed = p && moves_are_done(p, to);
    struct rows *r = &t->rows;

    for (int i = 0; p && i < p->n; i++)
        now[i] = p->v[i].broker;
    row_begin(r, NULL);
    row_text(r, "topic", to->topic);
    row_int(r, "partition", to->partition);
    row_bool(r, "moving", view_is_moving(p));
    row_bool(r, "completed", completed);
    row_label(r, "now", "%s", ids_text(&t->arena, now, p ? p->n : 0));
    row_label(r, "target", "%s", ids_text(&t->arena, to->replicas, to->n));
    if (view_is_moving(p))
        row_print(r, "Reassignment of partition {topic}-{partition} is still in progress.\n");
    else if (completed)
        row_print(r, "Reassignment of partition {topic}-{partition} is completed.\n");
    else
        row_print(r, "There is no active reassignment of partition {topic}-{partition}, but replica set is "
                     "{now} rather than {target}.\n");
    row_end(r);
}

static void verify_reassignment(struct tool *t)
{
    struct assignments target;
    struct view v;
    struct rows *r = &t->rows;

    if (!read_target_assignment(t, &target) || !view_read(t, &v))
        return;
    rows_printf(r, "Status of partition reassignment:\n");
    rows_begin(r, NULL, NULL);
    each (to, target)
        print_reassignment_state(t, view_partition(&v, to->topic, to->partition), to);
    rows_end(r);
    const bool dirs_moving = dirs_report_moves(t, &v, &target);
    if (view_count_operator_moves(&v) == 0 && !dirs_moving)
        throttles_clear(t, &v, &target);
}

static void cancel_reassignment(struct tool *t)
{
    struct assignments target;
    struct assignments active = {0};
    struct view v;

    if (!read_target_assignment(t, &target) || !view_read(t, &v))
        return;
    active.v = arena_array(&t->arena, *active.v, target.n + 1);
    each (to, target)
        if (view_is_moving(view_partition(&v, to->topic, to->partition)))
            active.v[active.n++] = *to;
    if (active.n && !moves_cancel(t, &active))
        return;
    count_print(t, "cancelled", active.n);
    if (active.n)
        rows_printf(&t->rows, "Successfully cancelled partition reassignment%s for: %s\n",
                    active.n == 1 ? "" : "s", partitions_text(t, &active));
    else
        rows_printf(&t->rows, "None of the specified partition reassignments are active.\n");
    if (dirs_cancel_moves(t, &v, &target))
        throttles_clear(t, &v, &target);
}

/* ---- check the flags and run the action ---- */

/* The bit 1 << i stands for actions[i] in cmd_reassign_partitions(). */
enum { GENERATE = 1, EXECUTE = 2, VERIFY = 4, CANCEL = 8, LIST = 16, BALANCE = 32, FACTOR = 64 };

static const struct {
    const char *name;
    int with;   /* the actions that accept the flag */
    int needed; /* the actions that require it */
} flag_actions[] = {
    {"reassignment-json-file", EXECUTE | VERIFY | CANCEL, EXECUTE | VERIFY | CANCEL},
    {"topics-to-move-json-file", GENERATE, GENERATE},
    {"broker-list", GENERATE, GENERATE},
    {"disable-rack-aware", GENERATE, 0},
    {"throttle", EXECUTE | BALANCE | FACTOR, 0},
    {"replica-alter-log-dirs-throttle", EXECUTE, 0},
    {"preserve-throttles", VERIFY | CANCEL, 0},
    {"additional", EXECUTE, 0},
    {"disallow-replication-factor-change", EXECUTE, 0},
    {"timeout", EXECUTE | CANCEL, 0},
    {"rollback-file", BALANCE | FACTOR, 0},
    {"topic", FACTOR, 0},
    {"dry-run", EXECUTE | BALANCE | FACTOR, 0},
    {"bootstrap-controller", LIST | CANCEL, 0},
};

void cmd_reassign_partitions(struct tool *t)
{
    static const struct {
        const char *name;
        void (*run)(struct tool *t);
    } actions[] = {{"generate", generate_reassignment},
                   {"execute", execute_reassignment},
                   {"verify", verify_reassignment},
                   {"cancel", cancel_reassignment},
                   {"list", list_reassignments},
                   {"balance", reassign_plan_and_execute},
                   {"replication-factor", reassign_plan_and_execute}};
    int action = -1;
    int n = 0;

    for (int i = 0; i < (int)(sizeof(actions) / sizeof(actions[0])); i++)
        if (flag_given(&t->flags, actions[i].name)) {
            action = i;
            n++;
        }
    if (n != 1) {
        tool_usage(t, "reassign-partitions needs one of --generate, --execute, --verify, --cancel, --list, "
                      "--balance and --replication-factor");
        return;
    }
    for (size_t i = 0; i < sizeof(flag_actions) / sizeof(flag_actions[0]) && !t->ended; i++) {
        bool given = flag_given(&t->flags, flag_actions[i].name);

        if (given && !(flag_actions[i].with & 1 << action))
            tool_usage(t, "--%s can't be combined with --%s", flag_actions[i].name, actions[action].name);
        else if (!given && flag_actions[i].needed & 1 << action)
            tool_usage(t, "--%s also needs --%s", actions[action].name, flag_actions[i].name);
    }
    if (!t->ended && session_begin(t))
        actions[action].run(t);
}
