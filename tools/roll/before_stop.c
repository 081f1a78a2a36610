#include "tools/roll/before_stop.h"
#include "base/time.h"
#include "cluster/stop_guard.h"
#include "tools/client/settings.h"
#include "tools/roll/roll_run.h"

enum {
    POLL_MS = 1000,
    /* An election also keeps the cluster from responding, but for less time than this. */
    NO_QUORUM_MS = 10000
};

struct wait {
    struct tool *t;
    int32_t node;
    bool has_joined; /* the broker has tried to join the queue of stopping nodes */
    struct view view;
    struct slice queue;
};

/* Returns NULL, or why the view or the queue can't be read. */
static const char *read_cluster(struct wait *w)
{
    /* An earlier request may have failed, but that must not end the wait. */
    if (w->t->ended)
        session_restart(w->t, 0);
    session_reset_arena(w->t);

    const char *why = view_poll(w->t, client_any(), &w->view);

    if (!why && !setting_read(w->t, SETTING_BROKER, SLICE(""), SETTING_CLUSTER_STOPPING, &w->queue))
        return "the setting " SETTING_CLUSTER_STOPPING " can't be read";
    return why;
}

/* An active controller of 0.4.0 has no queue, and refuses. The broker then still waits for nodes that are down. */
static void join_queue(struct wait *w, const struct view_broker *self)
{
    struct arena *a = &w->t->arena;
    struct setting_change c = {SETTING_BROKER, SLICE(""), SLICE(SETTING_CLUSTER_STOPPING),
                               SLICE(stop_queue_old_entries(a, w->queue, self))};

    w->has_joined = true;
    if (c.value.len > 0 && !setting_change_list(w->t, &c, false))
        return;
    c.value = SLICE(stop_queue_entry(a, self));
    (void)setting_change_list(w->t, &c, true);
}

/* As read_cluster(), but the first success also joins the queue. The result then has all nodes that are ahead. */
static const char *join_and_read_cluster(struct wait *w)
{
    const char *why = read_cluster(w);
    const struct view_broker *self = why ? NULL : view_broker(&w->view, w->node);

    if (!self || w->has_joined)
        return why;
    join_queue(w, self);
    return read_cluster(w);
}

/* Prints one line, at once. `state` is a word for programs, and `text` is the rest of a sentence for people. */
static void print_state(struct wait *w, const char *state, const char *text)
{
    struct rows *rows = &w->t->rows;

    row_begin(rows, NULL);
    row_int(rows, "node", w->node);
    row_str(rows, "state", state);
    row_str(rows, "text", text);
    row_print(rows, "Node {node} {text}.\n");
    row_end(rows);
    tool_flush(w->t);
}

/* Returns true, after saying so, if the cluster that was just read lets the broker stop. Otherwise `awaited`
 * says what the broker waits for. */
static bool may_stop(struct wait *w, char awaited[ROLL_WHY_MAX])
{
    const enum stop_verdict verdict = stop_guard_decide(&w->view, w->queue, w->node, awaited);

    if (verdict == STOP_IS_HARMLESS)
        print_state(w, "harmless", "may stop: it has no other node to wait for");
    else if (verdict == STOP_IS_OF_WHOLE_CLUSTER)
        print_state(w, "most-stop", "may stop: most nodes are stopping");
    return verdict != STOP_SHOULD_WAIT;
}

void before_stop_wait(struct tool *t, int32_t node, int64_t timeout_ms)
{
    struct wait w = {.t = t, .node = node};
    char awaited[ROLL_WHY_MAX] = "a response of the cluster", printed[ROLL_WHY_MAX] = "";

    if (!roll_connect(t) && t->exit == EXIT_USAGE)
        return;

    int64_t last_response = session_now(t);
    const int64_t deadline = last_response + timeout_ms * NS_PER_MS;

    for (int64_t left_ms = timeout_ms; left_ms > 0; left_ms = (deadline - session_now(t)) / NS_PER_MS) {
        const char *why = join_and_read_cluster(&w);

        if (!why) {
            last_response = session_now(t);
            if (may_stop(&w, awaited))
                return;
        } else if (session_now(t) - last_response > NO_QUORUM_MS * NS_PER_MS) {
            print_state(&w, "no-quorum",
                        arena_printf(&t->arena, "may stop: the cluster seems to have no quorum (%s)", why));
            return;
        }
        if (strcmp(awaited, printed) != 0)
            print_state(&w, "waiting",
                        arena_printf(&t->arena, "puts off its stop for up to %lld s. It waits for %s",
                                     (long long)(left_ms / 1000), awaited));
        strcpy(printed, awaited);
        session_pause(t, (int)min(left_ms, POLL_MS));
    }
    tool_fail(t, "node %d has waited in vain, so its stop may stop writes. It has waited for %s", node,
              awaited);
}
