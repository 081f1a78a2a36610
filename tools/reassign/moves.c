#include "tools/reassign/moves.h"
#include "base/text/units.h"
#include "base/time.h"
#include "cluster/balancer_status.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "tools/cli/message.h"
#include "tools/cli/screen.h"
#include <inttypes.h>

enum { TIMEOUT_MS = 60000, POLL_MS = 500, LOG_SECONDS = 10, FAILURES_SHOWN = 20 };

/* ---- waiting ---- */

bool waiting_continue(struct tool *t, struct waiting *w, const char *what)
{
    const int64_t now = session_now(t);

    if (now >= w->deadline) {
        waiting_end(t, w);
        tool_fail(t, "--timeout is over: %s", what);
        return false;
    }
    tool_flush(t);
    screen_progress(t, "%s", what);
    w->is_shown = true;
    if (!screen_is_terminal(t) && now >= w->log_at) {
        tool_warn(t, "%s", what);
        w->log_at = now + LOG_SECONDS * NS_PER_S;
    }
    session_pause(t, POLL_MS);
    session_reset_arena(t);
    return true;
}

void waiting_end(struct tool *t, struct waiting *w)
{
    if (w->is_shown)
        screen_progress_end(t);
    w->is_shown = false;
}

/* ---- throttles ---- */

struct copy *moves_list_copies(struct tool *t, const struct view *v, const struct assignments *target, int *n)
{
    struct copy *copies = arena_array(&t->arena, struct copy, target->n + 1);

    *n = 0;
    each (to, *target) {
        const struct view_partition *p = view_partition(v, to->topic, to->partition);
        struct copy *c = &copies[(*n)++];

        *c = (struct copy){.topic = to->topic, .partition = to->partition};
        c->sources = arena_array(&t->arena, *c->sources, (size_t)(p ? p->n : 0) + 1);
        c->targets = arena_array(&t->arena, *c->targets, to->n + 1);
        for (int k = 0; p && k < p->n; k++)
            if (!p->v[k].adding)
                c->sources[c->n_sources++] = p->v[k].broker;
        for (int k = 0; k < to->n; k++)
            if (!replicas_contain(c->sources, c->n_sources, to->replicas[k]))
                c->targets[c->n_targets++] = to->replicas[k];
    }
    return copies;
}

static bool is_source_or_target(const struct copy *v, int n, int32_t broker)
{
    for (int i = 0; i < n; i++)
        if (replicas_contain(v[i].sources, v[i].n_sources, broker) ||
            replicas_contain(v[i].targets, v[i].n_targets, broker))
            return true;
    return false;
}

static struct slice id_text(struct tool *t, int32_t id)
{
    return SLICE(arena_printf(&t->arena, "%d", id));
}

bool moves_throttle(struct tool *t, const struct view *v, const struct assignments *target, int64_t rate)
{
    int n_copies;
    int n = 0;
    struct copy *copies = moves_list_copies(t, v, target, &n_copies);
    struct setting_change *c = arena_array(&t->arena, *c, (target->n + v->n_brokers + 1) * 2);
    struct slice text = SLICE(arena_printf(&t->arena, "%" PRId64, rate));

    for (int i = 0; i < target->n; i++) {
        struct slice topic = target->v[i].topic;

        if (i && slice_eq(topic, target->v[i - 1].topic))
            continue;
        c[n++] = (struct setting_change){
            SETTING_TOPIC, topic, SLICE("leader.replication.throttled.replicas"),
            SLICE(throttled_replicas_text(&t->arena, copies, n_copies, topic, false))};
        c[n++] =
            (struct setting_change){SETTING_TOPIC, topic, SLICE("follower.replication.throttled.replicas"),
                                    SLICE(throttled_replicas_text(&t->arena, copies, n_copies, topic, true))};
    }
    for (int i = 0; i < v->n_brokers; i++) {
        struct slice id = id_text(t, v->brokers[i].id);

        if (v->brokers[i].fenced || !is_source_or_target(copies, n_copies, v->brokers[i].id))
            continue;
        c[n++] =
            (struct setting_change){SETTING_BROKER, id, SLICE("leader.replication.throttled.rate"), text};
        c[n++] =
            (struct setting_change){SETTING_BROKER, id, SLICE("follower.replication.throttled.rate"), text};
    }
    return settings_change(t, c, n, false);
}

const char *const throttle_rates[THROTTLE_RATES] = {"leader.replication.throttled.rate",
                                                    "follower.replication.throttled.rate",
                                                    "replica.alter.log.dirs.io.max.bytes.per.second"};

bool moves_unthrottle(struct tool *t, const struct view *v, const struct assignments *target)
{
    static const char *const of_topic[] = {"leader.replication.throttled.replicas",
                                           "follower.replication.throttled.replicas"};
    struct setting_change *c = arena_array(&t->arena, *c, (target->n + v->n_brokers + 1) * THROTTLE_RATES);
    int n = 0;

    for (int i = 0; i < v->n_brokers; i++)
        for (int k = 0; k < THROTTLE_RATES && !v->brokers[i].fenced; k++)
            c[n++] = (struct setting_change){SETTING_BROKER, id_text(t, v->brokers[i].id),
                                             SLICE(throttle_rates[k]), SLICE_NULL};
    for (int i = 0; i < target->n; i++) {
        const struct slice topic = target->v[i].topic;

        if (i > 0 && slice_eq(topic, target->v[i - 1].topic))
            continue;
        /* A deleted topic has no settings. But a view from controllers lacks topics that do exist. */
        if (!t->to_controllers && !view_partition(v, topic, 0))
            continue;
        for (size_t k = 0; k < sizeof(of_topic) / sizeof(of_topic[0]); k++)
            c[n++] = (struct setting_change){SETTING_TOPIC, topic, SLICE(of_topic[k]), SLICE_NULL};
    }
    return settings_change(t, c, n, false);
}

/* ---- moves ---- */

/* Starts the moves in `target`, which is sorted by topic, or with `cancel` cancels them. Returns false after
 * printing an error, even if only some partitions have failed. */
static bool alter_reassignments(struct tool *t, const struct assignments *target, bool keep_factor,
                                bool cancel)
{
    struct AlterPartitionReassignmentsRequest *in = session_request(t, API_AlterPartitionReassignments);
    struct bytes failed;
    int failures = 0;

    in->timeout_ms = TIMEOUT_MS;
    in->allow_replication_factor_change = !keep_factor;
    PROTO_ARRAY_NEW(session_arena(t), AlterPartitionReassignmentsRequest_ReassignableTopic, in->topics,
                    target->n);
    in->topics.n = 0;
    for (int i = 0, next; i < target->n; i = next) {
        struct AlterPartitionReassignmentsRequest_ReassignableTopic *topic = &in->topics.v[in->topics.n++];

        next = i + 1;
        while (next < target->n && slice_eq(target->v[next].topic, target->v[i].topic))
            next++;
        topic->name = target->v[i].topic;
        PROTO_ARRAY_NEW(session_arena(t), AlterPartitionReassignmentsRequest_ReassignablePartition,
                        topic->partitions, next - i);
        for (int k = i; k < next; k++) {
            topic->partitions.v[k - i].partition_index = target->v[k].partition;
            topic->partitions.v[k - i].replicas.v = target->v[k].replicas;
            topic->partitions.v[k - i].replicas.n = cancel ? -1 : target->v[k].n;
        }
    }
    const struct AlterPartitionReassignmentsResponse *out =
        session_send(t, session_controller_route(t), API_AlterPartitionReassignments, in);
    if (!out)
        return false;
    if (out->error_code) {
        tool_fail(t, "no replica was moved: %s", tool_error_text(t, out->error_code, out->error_message));
        return false;
    }
    bytes_init(&failed, t->heap);
    each (response, out->responses)
        each (p, response->partitions)
            if (p->error_code && failures++ < FAILURES_SHOWN)
                bytes_printf(&failed, "\n%.*s-%d: %s", STR(response->name), p->partition_index,
                             tool_error_text(t, p->error_code, p->error_message));
    if (failures)
        tool_fail(t, "%d of %d partitions %s:", failures, target->n,
                  cancel ? "can't be cancelled" : "can't be moved");
    message_warn_lines(t, bytes_slice(&failed));
    bytes_drop(&failed);
    return failures == 0;
}

bool moves_start(struct tool *t, const struct assignments *target, bool keep_factor)
{
    struct view v;

    if (alter_reassignments(t, target, keep_factor, false))
        return true;
    if (flag_number(&t->flags, "throttle") >= 0 && view_read(t, &v) && view_count_operator_moves(&v) == 0)
        (void)moves_unthrottle(t, &v, target);
    return false;
}

bool moves_throttle_and_start(struct tool *t, const struct view *v, const struct assignments *target,
                              bool keep_factor)
{
    const int64_t rate = flag_number(&t->flags, "throttle");

    return (rate < 0 || moves_throttle(t, v, target, rate)) && moves_start(t, target, keep_factor);
}

bool moves_cancel(struct tool *t, const struct assignments *target)
{
    return alter_reassignments(t, target, false, true);
}

bool moves_are_done(const struct view_partition *p, const struct assignment *target)
{
    if (p->n != target->n)
        return false;
    for (int i = 0; i < p->n; i++)
        if (p->v[i].broker != target->replicas[i] || p->v[i].adding || p->v[i].removing)
            return false;
    return true;
}

int64_t moves_bytes_left(const struct view *v, const struct assignments *target)
{
    int64_t bytes = 0;

    each (to, *target) {
        const struct view_partition *p = view_partition(v, to->topic, to->partition);

        for (int k = 0; p && k < to->n; k++) {
            const struct view_replica *r = view_replica(p, to->replicas[k]);

            if (!r || r->adding)
                bytes += view_partition_size(p) - (r && r->size > 0 ? r->size : 0);
        }
    }
    return bytes;
}

/* Sets *left to the number of partitions that haven't reached their target. If some are left although no move
 * is in progress, their moves have stalled, and one of them is returned. Otherwise the result is NULL. */
static const struct view_partition *progress_read(const struct view *v, const struct assignments *target,
                                                  int *left)
{
    const struct view_partition *stalled = NULL;
    const bool have_ended = view_count_operator_moves(v) == 0;

    *left = 0;
    each (to, *target) {
        const struct view_partition *p = view_partition(v, to->topic, to->partition);

        if (!p || moves_are_done(p, to))
            continue; /* a topic that was deleted meanwhile has nothing to move */
        if (have_ended && view_balances_itself(v) && view_count_settled(p) == to->n)
            continue; /* the balancer may have moved it again */
        ++*left;
        if (have_ended)
            stalled = p;
    }
    return stalled;
}

/* Describes the progress, with the remaining time if that can be estimated: `first_bytes` were left to copy
 * `seconds` ago, and `bytes` are left now. */
static const char *progress_text(struct arena *a, int n_done, int n, int64_t bytes, int64_t first_bytes,
                                 int64_t seconds)
{
    const char *time_left = "";

    if (bytes > 0 && bytes < first_bytes && seconds > 0)
        time_left =
            arena_printf(a, ", about %s left", text_of_duration(a, bytes * seconds / (first_bytes - bytes)));
    return arena_printf(a, "%d of %d partitions are in place; %s left to copy%s", n_done, n,
                        text_of_bytes(a, bytes), time_left);
}

bool moves_wait_until_done(struct tool *t, const struct assignments *target, struct waiting *w)
{
    const int64_t began = session_now(t);
    int64_t first_bytes = -1;
    int left = 1;
    bool was_stalled = false;
    struct view v;

    while (left) {
        session_reset_arena(t);
        if (!view_read(t, &v)) {
            if (flag_number(&t->flags, "throttle") >= 0)
                tool_warn(
                    t, "The moves continue, and their throttle stays set. `weir status` says how to remove "
                       "it when they have ended.");
            return false;
        }
        /* Moves come from the controller and replicas from a broker, which may lag. So a stall counts only if
         * two polls in a row show it. */
        const struct view_partition *stalled = progress_read(&v, target, &left);
        if (stalled && was_stalled) {
            waiting_end(t, w);
            tool_fail(t, "%.*s-%d didn't reach its new brokers, because its move was cancelled",
                      STR(stalled->topic), stalled->id);
            (void)moves_unthrottle(t, &v, target);
            return false;
        }
        was_stalled = stalled != NULL;
        const int64_t bytes = moves_bytes_left(&v, target);
        const int64_t seconds = (session_now(t) - began) / NS_PER_S;
        if (first_bytes < 0)
            first_bytes = bytes;
        const char *what =
            progress_text(session_arena(t), target->n - left, target->n, bytes, first_bytes, seconds);
        if (left == 0 && w->is_shown)
            screen_progress(t, "%s", what);
        if (left > 0 && !waiting_continue(t, w, what))
            return false;
    }
    waiting_end(t, w);
    return view_count_operator_moves(&v) > 0 || moves_unthrottle(t, &v, target);
}
