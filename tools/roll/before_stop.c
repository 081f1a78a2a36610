#include "tools/roll/before_stop.h"
#include "base/time.h"
#include "cluster/stop_guard.h"
#include "tools/client/settings.h"
#include "tools/roll/roll_run.h"

enum {
    POLL_MS = 1000,
    /* An election also keeps the cluster from responding, but for less time than this. */
    NO_QUORUM_MS = 10000,
    /* A single read from a broker that hangs can take that long, so other brokers must have failed too. */
    NO_QUORUM_FAILURES = 3
};

struct wait {
    struct tool *t;
    int32_t node;
    struct view view;
    struct slice queue;
    struct stop_obstacle obstacle;
    int64_t renewal_due; /* when the broker adds its next entry to the queue; 0 before its first entry */
    int32_t yielded_to;  /* the last node that the broker has let pass in the queue, or -1 */
    const char *given_servers;
    VECTOR(const char *) brokers; /* the addresses of the brokers in the first response */
    int failures;                 /* how many reads of the cluster have failed in a row */
};

/* ---- reading the cluster ---- */

static void remember_brokers(struct wait *w)
{
    struct arena *a = &w->t->arena;

    for (int i = 0; i < min(w->view.n_brokers, ROLL_NODES_MAX); i++) {
        const struct view_broker *b = &w->view.brokers[i];
        const bool is_ipv6 = b->host.len > 0 && memchr(b->host.p, ':', b->host.len);
        const char *address = arena_printf(a, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", STR(b->host), b->port);
        struct slice host;
        uint16_t port;

        if (!strchr(address, ',') && client_parse_address(SLICE(address), &host, &port))
            *vector_add(a, &w->brokers) = address;
    }
}

/* One broker that hangs or is cut off says nothing about the quorum. So after a failure all known brokers are
 * bootstrap servers, each time with another one first. */
static void turn_to_other_brokers(struct wait *w)
{
    const char *servers = w->given_servers;

    for (int i = w->brokers.n - 1; i >= 0; i--)
        servers =
            arena_printf(&w->t->arena, "%s,%s", w->brokers.v[(w->failures + i) % w->brokers.n], servers);
    w->t->options.bootstrap = servers;
}

/* Returns NULL, or why the view or the queue can't be read. */
static const char *read_cluster(struct wait *w)
{
    if (w->failures > 0)
        turn_to_other_brokers(w);
    /* An earlier request may have failed, but that must not end the wait. */
    if (w->t->ended || w->failures > 0)
        session_restart(w->t, 0);
    session_reset_arena(w->t);

    const char *why = view_poll(w->t, client_any(), &w->view);

    if (w->brokers.n == 0)
        remember_brokers(w);
    if (!why && !setting_read(w->t, SETTING_BROKER, SLICE(""), SETTING_CLUSTER_STOPPING, &w->queue))
        why = "the setting " SETTING_CLUSTER_STOPPING " can't be read";
    w->failures = why ? w->failures + 1 : 0;
    return why;
}

/* ---- the queue ---- */

static bool change_queue(struct wait *w, const char *entries, bool adds)
{
    const struct setting_change c = {SETTING_BROKER, SLICE(""), SLICE(SETTING_CLUSTER_STOPPING),
                                     SLICE(entries)};

    return !*entries || setting_change_list(w->t, &c, adds);
}

/* Adds an entry to the queue, and removes those that it replaces. An active controller of 0.4.0 has no queue,
 * and refuses. The broker then still waits for nodes that are down. */
static void announce(struct wait *w, const struct view_broker *self, bool wants_place, bool is_late)
{
    struct arena *a = session_arena(w->t);
    /* Others may have passed a place that has expired, and rely on being ahead. */
    const bool keeps_place = wants_place && stop_queue_has(&w->view, w->queue, self);
    const char *old = stop_queue_old_entries(a, w->queue, self, keeps_place);
    const char *entry = stop_queue_entry(a, &w->view, self, is_late);

    w->renewal_due = session_now(w->t) + STOP_RENEWAL_MS * NS_PER_MS;
    /* The new entry must not revive a place that the broker gives up, so the old entries go first. A place
     * that the broker keeps must not expire in between, so there they go last. */
    if (keeps_place)
        (void)(change_queue(w, entry, true) && change_queue(w, old, false));
    else
        (void)(change_queue(w, old, false) && change_queue(w, entry, true));
}

/* As read_cluster(), but also joins the queue, renews the place in it, or lets the awaited node pass. The
 * result then has all nodes that are ahead. */
static const char *announce_and_read_cluster(struct wait *w)
{
    const char *why = read_cluster(w);
    const struct view_broker *self = why ? NULL : view_broker(&w->view, w->node);
    /* Two nodes that really need each other would otherwise change places all the time. */
    const bool yields = w->obstacle.node_behind >= 0 && w->obstacle.node_behind != w->yielded_to;

    if (!self || (!yields && session_now(w->t) < w->renewal_due))
        return why;
    announce(w, self, w->renewal_due > 0 && !yields, false);
    if (yields && !w->t->ended)
        w->yielded_to = w->obstacle.node_behind;
    return read_cluster(w);
}

/* ---- the wait ---- */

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

/* Returns true, after saying why, if the cluster that was just read ends the wait. */
static bool is_wait_over(struct wait *w)
{
    if (!view_broker(&w->view, w->node) && !view_voter(&w->view, w->node)) {
        tool_fail(w->t,
                  "the cluster has no node %d, so nothing was checked. If that id is right, its broker isn't "
                  "registered, and may stop",
                  w->node);
        return true;
    }
    const enum stop_verdict verdict = stop_guard_decide(&w->view, w->queue, w->node, &w->obstacle);

    if (verdict == STOP_IS_HARMLESS)
        print_state(w, "harmless", "may stop: it has no other node to wait for");
    else if (verdict == STOP_IS_OF_WHOLE_CLUSTER)
        print_state(w, "most-stop", "may stop: most nodes are stopping");
    return verdict != STOP_SHOULD_WAIT;
}

void before_stop_wait(struct tool *t, int32_t node, int64_t timeout_ms)
{
    struct wait w = {.t = t,
                     .node = node,
                     .obstacle = {.why = "a response of the cluster", .node_behind = -1},
                     .yielded_to = -1,
                     .given_servers = t->options.bootstrap};
    const char *awaited = w.obstacle.why;
    char printed[ROLL_WHY_MAX] = "";

    if (!roll_connect(t) && t->exit == EXIT_USAGE)
        return;

    int64_t last_response = session_now(t);
    const int64_t deadline = last_response + timeout_ms * NS_PER_MS;

    for (int64_t left_ms = timeout_ms; left_ms > 0; left_ms = (deadline - session_now(t)) / NS_PER_MS) {
        const char *why = announce_and_read_cluster(&w);

        if (!why) {
            last_response = session_now(t);
            if (is_wait_over(&w))
                return;
        } else if (w.failures >= NO_QUORUM_FAILURES &&
                   session_now(t) - last_response > NO_QUORUM_MS * NS_PER_MS) {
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

    const struct view_broker *self = w.failures == 0 ? view_broker(&w.view, node) : NULL;

    if (self)
        announce(&w, self, true, true);
    tool_fail(t, "node %d has waited in vain, so its stop may stop writes. It has waited for %s", node,
              awaited);
}
