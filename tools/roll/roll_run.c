#include "tools/roll/roll_run.h"
#include "tools/roll/roll_view.h"
#include <stdlib.h>

enum { POLL_MS = 200, ASK_MS = 5000 };

struct run {
    struct tool *t;
    const struct roll_options *o;
    struct roll_eyes eyes;
    struct roll roll;
};

bool roll_flags(struct tool *t, struct roll_options *out)
{
    *out = (struct roll_options){.nodes = flag_text(&t->flags, "nodes"),
                                 .dry_run = flag_given(&t->flags, "dry-run"),
                                 .allow_unavailable = flag_given(&t->flags, "allow-unavailable"),
                                 .timeout_ms = flag_number(&t->flags, "timeout") * 1000};
    if (out->timeout_ms <= 0)
        tool_usage(t, "--timeout must be at least 1 second");
    return !t->ended;
}

/* ---- which nodes ---- */

static bool nodes_choose(struct run *r)
{
    const struct roll_view *v = &r->eyes.view;
    const char *text = r->o->nodes;

    for (int i = 0; !text && i < v->n_nodes; i++)
        r->roll.left[r->roll.n_left++] = v->nodes[i].id;
    while (text && *text) {
        char *end;
        long id = strtol(text, &end, 10);

        if (end == text || (*end && *end != ',')) {
            tool_usage(r->t, "--nodes must be ids of nodes, separated by commas, not \"%s\"", r->o->nodes);
            return false;
        }
        if (!roll_node(v, (int32_t)id)) {
            tool_fail(r->t, "the cluster has no node %ld", id);
            return false;
        }
        if (r->roll.n_left < ROLL_NODES_MAX)
            r->roll.left[r->roll.n_left++] = (int32_t)id;
        text = *end ? end + 1 : end;
    }
    return true;
}

/* ---- what would be unavailable ---- */

static bool is_unavailable(const struct run *r, const struct roll_partition *p)
{
    for (int i = 0; i < r->roll.n_left; i++)
        if (roll_unavailable(p, r->roll.left[i]))
            return true;
    return false;
}

/* Prints each topic once. All partitions of a topic are next to each other in the view. */
static int print_unavailable(struct run *r, struct json *j)
{
    const struct roll_view *v = &r->eyes.view;
    struct tool *t = r->t;
    struct slice last = SLICE_NULL;
    int n = 0;

    for (int i = 0; i < v->n_partitions; i++) {
        const struct roll_partition *p = &v->partitions[i];

        if ((n > 0 && slice_eq(p->topic, last)) || !is_unavailable(r, p))
            continue;
        last = p->topic;
        if (t->json) {
            json_open(j, NULL, '{');
            json_text(j, "topic", p->topic);
            json_int(j, "replicas", p->replicas.n);
            json_int(j, "minInsyncReplicas", p->min_isr);
            json_close(j, '}');
        } else {
            if (n == 0)
                bytes_printf(&t->out, "These topics are unavailable while one of their replicas restarts:\n");
            bytes_printf(&t->out,
                         p->replicas.n == 1 ? "  %.*s: it has one replica\n"
                                            : "  %.*s: it has %d replicas, and min.insync.replicas=%d\n",
                         (int)p->topic.len, p->topic.p, p->replicas.n, p->min_isr);
        }
        n++;
    }
    return n;
}

/* Prints the order of the nodes and the topics that would be unavailable. Returns the number of these topics. */
static int plan_print(struct run *r)
{
    const struct roll_view *v = &r->eyes.view;
    struct tool *t = r->t;
    struct json j = tool_json(t);
    int32_t order[ROLL_NODES_MAX];
    int n = roll_order(&r->roll, v, order);

    if (t->json) {
        json_open(&j, NULL, '{');
        json_open(&j, "order", '[');
    }
    for (int i = 0; i < n; i++) {
        const struct roll_node *node = roll_node(v, order[i]);

        if (t->json)
            json_int(&j, NULL, order[i]);
        else
            bytes_printf(&t->out, "%d. node %d, %.*s%s\n", i + 1, order[i], (int)node->host.len, node->host.p,
                         order[i] == v->controller ? ", the active controller" : "");
    }
    if (t->json) {
        json_close(&j, ']');
        json_open(&j, "unavailable", '[');
    }
    n = print_unavailable(r, &j);
    if (t->json) {
        json_close(&j, ']');
        json_close(&j, '}');
        bytes_printf(&t->out, "\n");
    }
    return n;
}

/* ---- the roll ---- */

static void stopped(struct run *r, const char *what, const char *why)
{
    const char *left = "";

    for (int i = 0; i < r->roll.n_left; i++)
        left = arena_printf(&r->t->arena, "%s%s%d", left, i ? "," : "", r->roll.left[i]);
    tool_fail(r->t, "the roll has stopped: %s%s. This goes on with it:\n  %s --nodes %s", what, why,
              r->o->again, left);
}

static void say_back(struct run *r, int32_t id, int64_t ms)
{
    struct tool *t = r->t;
    struct json j = tool_json(t);

    if (t->json) {
        json_open(&j, NULL, '{');
        json_int(&j, "node", id);
        json_number(&j, "seconds", (double)ms / 1000, 1);
        json_close(&j, '}');
        bytes_printf(&t->out, "\n");
    } else {
        bytes_printf(&t->out, "Node %d is back after %.1f s.\n", id, (double)ms / 1000);
    }
    tool_flush(t);
}

static bool restart(struct run *r, int32_t id)
{
    const struct roll_node *n = roll_node(&r->eyes.view, id);
    const char *why;

    if (!n) {
        stopped(r, arena_printf(&r->t->arena, "node %d ", id), "is no longer in the cluster");
        return false;
    }
    if (!r->t->json)
        bytes_printf(&r->t->out, "Restarting node %d, %.*s.\n", id, (int)n->host.len, n->host.p);
    tool_flush(r->t);
    why = r->o->restart(r->o->arg, n);
    if (why)
        stopped(r, arena_printf(&r->t->arena, "node %d wasn't restarted: ", id), why);
    return !why;
}

static void roll_all(struct run *r)
{
    struct tool *t = r->t;
    struct roll_step step = {.action = ROLL_WAIT};
    int64_t began = io_wall_ms(t->io);
    int32_t away = -1;

    for (;;) {
        bool seen = roll_look(&r->eyes, t);

        if (seen)
            roll_next(&r->roll, &r->eyes.view, &step);
        if (away >= 0 && r->roll.away != away)
            say_back(r, away, io_wall_ms(t->io) - began);
        if (seen && step.action == ROLL_FINISHED)
            return;
        if (seen && step.action == ROLL_RESTART) {
            away = step.node;
            began = io_wall_ms(t->io);
            if (!restart(r, away))
                return;
            continue;
        }
        if (away != r->roll.away) { /* the last node is back, but the next one can't restart yet */
            away = r->roll.away;
            began = io_wall_ms(t->io);
        }
        if (io_wall_ms(t->io) - began > r->o->timeout_ms) {
            stopped(r, arena_printf(&t->arena, "for %d s, ", (int)(r->o->timeout_ms / 1000)),
                    seen ? step.why : r->eyes.why);
            return;
        }
        r->eyes.q->pause(r->eyes.q, POLL_MS);
    }
}

static bool first_look(struct run *r)
{
    for (int64_t end = io_wall_ms(r->t->io) + ASK_MS; !roll_look(&r->eyes, r->t);) {
        if (io_wall_ms(r->t->io) > end) {
            tool_fail(r->t, "%s at %s", r->eyes.why, r->t->options.bootstrap);
            return false;
        }
        r->eyes.q->pause(r->eyes.q, POLL_MS);
    }
    for (int i = 0; i < r->eyes.view.n_nodes; i++)
        if (r->eyes.view.nodes[i].broker_epoch >= 0)
            return true;
    tool_fail(r->t, "`weir roll` works only with weir: these brokers don't report their registrations, so it "
                    "couldn't see "
                    "whether a node is back");
    return false;
}

void roll_run(struct tool *t, const struct roll_options *o)
{
    struct run r = {.t = t, .o = o, .roll = {.away = -1, .since_ms = -1}};
    struct asker *q;

    t->options.timeout_ns = ASK_MS * 1000000ll;
    q = asker_open(t);
    if (!q) {
        tool_usage(t,
                   "--bootstrap-server takes host:port, or several of them separated by commas, not \"%s\"",
                   t->options.bootstrap);
        return;
    }
    roll_eyes_init(&r.eyes, t, q);
    if (first_look(&r) && nodes_choose(&r)) {
        size_t printed = t->out.len;
        int unavailable = plan_print(&r);

        if (!o->dry_run && (unavailable == 0 || o->allow_unavailable))
            t->out.len = printed;
        if (!o->dry_run && unavailable > 0 && !o->allow_unavailable)
            tool_fail(t, "nothing was restarted, because topics would be unavailable; --allow-unavailable "
                         "accepts that");
        else if (!o->dry_run)
            roll_all(&r);
    }
    roll_eyes_drop(&r.eyes);
}
