/* `weir cluster resize N` declares that the brokers up to the id N stay, and empties the others. It starts
 * and stops no node. Once the operator or Kubernetes has done that, --finish does the rest. The cluster
 * stores the progress (membership.h), so the same command continues after an interruption, and the command
 * with the former N takes a shrink back. */
#include "base/text/text.h"
#include "base/time.h"
#include "cluster/balancer_status.h"
#include "cluster/plan.h"
#include "metadata/image.h"
#include "proto/schema/DescribeQuorum.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/membership.h"
#include "tools/reassign/drain.h"

/* clang-format off */
const struct flag flags_cluster_resize[] = {
    {"finish", 0, FLAG_BOOL, NULL, NULL, NULL, "also wait until new brokers have started and the others have stopped, and unregister those; after growing from one node, give the topics three replicas"},
    {"timeout", 0, FLAG_NUMBER, "SECONDS", "3600", NULL, "stop waiting after this time; the moves go on"},
    FLAG_DRAIN_THROTTLE,
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { RETRY_MS = 2000, GROWN_REPLICAS = 3 };

struct resize {
    struct tool *t;
    int32_t size;
    bool finishes; /* --finish is given */
    struct waiting waiting;
    /* A broker is "marked" if it is in the setting balancer.leaving.brokers. */
    struct ids leaving;           /* the ids above `size` that are registered, have replicas, or are marked */
    struct ids unmarked;          /* the leaving brokers that aren't marked yet */
    struct ids returning;         /* the ids up to `size` that are marked */
    bool was_growing, is_growing; /* the setting cluster.growing before this command, and after it */
};

static const char *brokers_text(struct tool *t, struct ids ids)
{
    return arena_printf(&t->arena, "broker%s %s", ids.n == 1 ? "" : "s", ids_text(&t->arena, ids.v, ids.n));
}

/* Repeats a step until it succeeds, because nodes restart around a resize. Returns false after --timeout. */
static bool persist(struct resize *r, bool (*step)(struct resize *r))
{
    while (!step(r)) {
        if (session_now(r->t) >= r->waiting.deadline)
            return false;
        session_restart(r->t, RETRY_MS);
    }
    return true;
}

/* Runs a step once, or with --finish until it succeeds, because then nodes are expected to start and stop. */
static bool persist_if_finishing(struct resize *r, bool (*step)(struct resize *r))
{
    return r->finishes ? persist(r, step) : step(r);
}

/* ---- what has to change ---- */

typedef VECTOR(int32_t) id_vector;

static void add_if_leaving(struct resize *r, id_vector *ids, int32_t id)
{
    if (id > r->size && !ids_has((struct ids){ids->v, ids->n}, id))
        *vector_add(&r->t->arena, ids) = id;
}

/* Works out which brokers leave and which return, and whether the cluster grows from one node. Only one
 * broker is asked, so that a sick cluster holds up no upgrade that keeps all its brokers. */
static bool find_changes(struct resize *r)
{
    id_vector leaving = {0};
    struct membership now;
    struct view v;

    if (!view_read_replicas(r->t, &v) || !membership_read(r->t, &now))
        return false;
    for (int i = 0; i < v.n_brokers; i++)
        add_if_leaving(r, &leaving, v.brokers[i].id);
    for (const struct view_partition *p = v.partitions; p < v.partitions + v.n_partitions; p++)
        for (int i = 0; i < p->n; i++)
            add_if_leaving(r, &leaving, p->v[i].broker);
    each_value (id, now.leaving)
        add_if_leaving(r, &leaving, id);
    r->leaving = (struct ids){leaving.v, leaving.n};
    r->unmarked = ids_except(&r->t->arena, r->leaving, now.leaving);
    r->returning = ids_except(&r->t->arena, now.leaving, r->leaving);
    r->was_growing = now.is_growing;
    r->is_growing = r->size > 1 && (now.is_growing || (v.n_brokers == 1 && !r->finishes));
    return true;
}

/* Returns why the quorum forbids the shrink, or NULL: no leaving broker may be a voter. Controllers that are
 * no brokers aren't affected. */
static const char *quorum_objection(struct resize *r)
{
    const char *why = NULL;
    const struct DescribeQuorumResponse *out = view_describe_quorum(r->t, &why);

    if (!out)
        return why;
    each (voter, out->topics.v[0].partitions.v[0].current_voters)
        if (ids_has(r->leaving, voter->replica_id))
            return arena_printf(&r->t->arena, "node %d is a controller that votes", voter->replica_id);
    return NULL;
}

/* Returns why the leaving brokers can't be emptied, or NULL if they can. */
static const char *shrink_objection(struct resize *r, struct view *v)
{
    const char *why = quorum_objection(r);

    if (why)
        return why;
    if (!v->balancer)
        return "the active controller runs Kafka or an older weir; upgrade it first, or use `weir drain`";
    if (v->n_brokers == 0 || v->brokers[0].id > r->size)
        return "no broker would stay, because all ids are higher";
    /* The view counts marked brokers as cordoned, but those that return may take replicas again. */
    for (struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        for (int i = 0; i < b->n_dirs && ids_has(r->returning, b->id); i++)
            b->dirs[i].cordoned = false;
    const struct plan plan = plan_drain(session_arena(r->t), v, r->leaving);
    if (!plan.why && plan.fewer_racks > 0)
        return "partitions would be in fewer racks; `weir drain` accepts that";
    return plan.why;
}

/* Returns false, after printing why, if the shrink is impossible. A shrink that was accepted once isn't
 * checked again, because a broker may be restarting by then. */
static bool check_shrink(struct resize *r)
{
    struct view v;

    if (r->unmarked.n == 0)
        return true;
    if (!view_read(r->t, &v))
        return false;
    const char *why = shrink_objection(r, &v);
    if (why)
        tool_fail(r->t, "nothing was changed, because %s can't leave: %s", brokers_text(r->t, r->leaving),
                  why);
    return !why;
}

static bool confirm_changes(struct resize *r)
{
    struct tool *t = r->t;
    const char *text = "";

    if (r->leaving.n > 0)
        text = arena_printf(&t->arena, " All replicas will be moved off %s.", brokers_text(t, r->leaving));
    if (r->returning.n > 0)
        text = arena_printf(&t->arena, "%s The drain of %s will be cancelled.", text,
                            brokers_text(t, r->returning));
    if (r->is_growing || r->was_growing)
        text =
            arena_printf(&t->arena, "%s Topics with one replica will %s.", text,
                         r->is_growing ? "get three at --finish, once there are three brokers" : "stay so");
    return !*text || screen_confirm(t, CONFIRM_REQUIRED, "%s", text + 1); /* skips the first blank */
}

static bool store_changes(struct resize *r)
{
    return membership_set_leaving(r->t, r->returning, false) &&
           membership_set_leaving(r->t, r->unmarked, true) &&
           (r->is_growing == r->was_growing || membership_set_growing(r->t, r->is_growing));
}

/* ---- shrinking ---- */

static bool empty_brokers(struct resize *r)
{
    struct view v;

    if (!drain_until_empty(r->t, r->leaving, false, &r->waiting) || !view_read(r->t, &v))
        return false;
    if (v.unlisted_replicas > 0)
        tool_fail(r->t, "the brokers may not be empty: a topic is being created or deleted, or this user may "
                        "not describe all topics");
    return v.unlisted_replicas == 0 && drain_count_replicas(&v, r->leaving) == 0;
}

/* Says which broker has yet to start or to stop. Returns NULL if there is none. A broker that stays need only
 * be registered, so one that is down holds up nothing. */
static const char *awaited_broker(struct resize *r, const struct view *v)
{
    for (int32_t id = 1; id <= r->size; id++)
        if (!view_broker(v, id))
            return arena_printf(session_arena(r->t), "broker %d has yet to start", id);
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (!b->fenced && ids_has(r->leaving, b->id))
            return arena_printf(session_arena(r->t), "broker %d has yet to stop", b->id);
    return NULL;
}

static bool await_and_unregister(struct resize *r)
{
    const char *awaited;
    struct view v;

    do {
        if (!view_read_replicas(r->t, &v))
            return false;
        awaited = awaited_broker(r, &v);
    } while (awaited && waiting_continue(r->t, &r->waiting, awaited));
    if (awaited)
        return false;
    waiting_end(r->t, &r->waiting);
    for (int i = 0; i < r->leaving.n; i++)
        if (!membership_unregister(r->t, r->leaving.v[i], true))
            return false;
    return true;
}

/* ---- growing from one node ---- */

static int count_running_brokers(const struct view *v)
{
    int n = 0;

    for (int i = 0; i < v->n_brokers; i++)
        n += !v->brokers[i].fenced && !v->brokers[i].silent;
    return n;
}

/* Starts the moves that give three replicas to the topics that have one. Sets *left to the number of
 * partitions that still depend on a single replica. Returns false after printing an error. */
static bool add_replicas(struct tool *t, struct view *v, int *left)
{
    struct arena *a = session_arena(t);
    VECTOR(const char *) topics = {0};

    view_undo_balancer_moves(v);
    *left = 0;
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        *left += view_count_settled(p) == 1;
        if (p->n == 1 && (topics.n == 0 || !slice_is(p->topic, topics.v[topics.n - 1])))
            *vector_add(a, &topics) = arena_str(a, p->topic);
    }
    if (topics.n == 0)
        return true;
    const struct plan plan = plan_replicas(&t->arena, v, GROWN_REPLICAS, topics.v, topics.n);
    if (plan.why)
        tool_fail(t, "the topics can't get three replicas: %s", plan.why);
    return !plan.why && moves_start(t, &plan.moves, false);
}

/* Sets min.insync.replicas of a topic or of the cluster to 2, unless it has another value than 1 already. */
static bool raise_min_isr(struct tool *t, enum setting_owner type, const char *of)
{
    const struct setting_change c = {type, SLICE(of), SLICE(SETTING_MIN_ISR), SLICE("2")};
    struct slice now;

    if (!setting_read(t, type, c.of, SETTING_MIN_ISR, &now))
        return false;
    if (now.p && !slice_is(now, "1"))
        return true;
    return settings_change(t, &c, 1, false);
}

/* Waits until three brokers run, gives the topics three replicas, and raises min.insync.replicas. That
 * setting rises last, because otherwise writes would fail until the new replicas have caught up. */
static bool finish_growth(struct resize *r)
{
    static const char *const with_own_min_isr[] = {"__transaction_state", "__share_group_state"};
    struct tool *t = r->t;
    struct view v;

    for (int left = -1; left != 0;) {
        if (!view_read(t, &v))
            return false;
        if (count_running_brokers(&v) >= GROWN_REPLICAS && !add_replicas(t, &v, &left))
            return false;
        const char *what =
            left < 0 ? "fewer than three brokers run"
                     : arena_printf(session_arena(t), "partitions that are still being copied: %d", left);
        if (left != 0 && !waiting_continue(t, &r->waiting, what))
            return false;
    }
    waiting_end(t, &r->waiting);
    for (size_t i = 0; i < sizeof(with_own_min_isr) / sizeof(with_own_min_isr[0]); i++)
        if (view_partition(&v, SLICE(with_own_min_isr[i]), 0) &&
            !raise_min_isr(t, SETTING_TOPIC, with_own_min_isr[i]))
            return false;
    return raise_min_isr(t, SETTING_BROKER, "") && membership_set_growing(t, false);
}

/* ---- the command ---- */

static void result_print(struct resize *r, bool has_grown)
{
    struct rows *rows = &r->t->rows;

    row_begin(rows, NULL);
    row_int(rows, "brokers", r->size);
    row_ids(rows, r->finishes ? "unregistered" : "emptied", r->leaving.v, r->leaving.n);
    row_ids(rows, "kept", r->returning.v, r->returning.n);
    row_bool(rows, "replicated", has_grown);
    row_label(rows, "leaving", "%s", brokers_text(r->t, r->leaving));
    if (r->returning.n > 0)
        rows_printf(rows, "The drain of %s is cancelled.\n", brokers_text(r->t, r->returning));
    if (has_grown)
        row_print(rows, "Topics that had one replica have three, and a write with acks=all needs two.\n");
    else if (r->is_growing)
        row_print(rows, "Start the other nodes, and then run `weir cluster resize {brokers} --finish`.\n");
    else if (r->leaving.n == 0)
        row_print(rows, "No broker has to leave.\n");
    else if (r->finishes)
        row_print(rows, "The cluster no longer has {leaving}.\n");
    else
        row_print(rows, "No replica has to move any more. Stop {leaving}, and then run `weir cluster resize "
                        "{brokers} --finish`.\n");
    row_end(rows);
}

static void resize(struct resize *r)
{
    if (!persist_if_finishing(r, find_changes) || !check_shrink(r))
        return;
    if (!confirm_changes(r) || !persist_if_finishing(r, store_changes))
        return;
    if (r->leaving.n > 0 && !persist(r, empty_brokers)) {
        tool_warn(r->t,
                  "Replicas may still be on %s. Keep the data, and stop no broker that still runs.\n"
                  "The same command continues, and `weir cluster resize` with the former number "
                  "takes the shrink back.",
                  brokers_text(r->t, r->leaving));
        r->t->exit = EXIT_FAILED;
        return;
    }
    const bool grows = r->finishes && r->is_growing && r->size >= GROWN_REPLICAS;
    if (r->finishes && !persist(r, await_and_unregister))
        return;
    if (grows && !persist(r, finish_growth))
        return;
    result_print(r, grows);
}

void cmd_cluster_resize(struct tool *t)
{
    const int64_t timeout = flag_number(&t->flags, "timeout");
    int64_t size;

    if (!slice_int(SLICE(tool_first_argument(t)), 1, INT32_MAX, &size))
        tool_usage(t, "resize needs the number of brokers: `weir cluster resize N` keeps the ids 1 to N");
    else if (timeout < 0 || timeout > INT32_MAX)
        tool_usage(t, "--timeout must be between 0 and %d", INT32_MAX);
    else if (session_begin(t))
        resize(&(struct resize){.t = t,
                                .size = (int32_t)size,
                                .finishes = flag_given(&t->flags, "finish"),
                                .waiting.deadline = session_now(t) + timeout * NS_PER_S});
}
