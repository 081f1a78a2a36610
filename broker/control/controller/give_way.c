#include "broker/control/controller/give_way.h"
#include "base/check.h"
#include "base/trace.h"

enum {
    GATHER_MS = 200, /* how long a decision waits for further reports */
    /* The followers of an unreachable leader notice the problem at different times. If the first follower
     * left the ISR at once, the leader might have nobody to hand over to when the others report. */
    GATHER_CUTS_MS = 1000
};

struct give_way {
    struct node *node;
    struct loop *loop;
    struct controller_tasks_ops ops;
    struct broker_health *health;
    const struct image *image; /* NULL before the first one */
    bool active;
    int64_t due_ns; /* when the next decision is due, or INT64_MAX if none is needed */
    struct timer decide, reports_overdue;
};

/* One decision. Several may be under way, because a decision doesn't wait until the previous one has
 * committed. So even if this node's disk hangs, the decision's records still reach the next controller. */
struct decision {
    struct give_way *give_way;
    struct ctl_request ctl;
    struct arena arena;
    struct gave_way out;
};

static const char *const REASONS[] = {
    [HEALTH_GOOD] = "was being reassigned",
    [HEALTH_DAMAGED] = "has a damaged replica",
    [HEALTH_BLOCKING] = "has a damaged replica that a follower can't copy",
    [HEALTH_CUT_OFF] = "is cut off from other brokers",
    [HEALTH_UNWRITABLE] =
        "has a log directory that is full or hangs, has an offline replica, or doesn't report its state"};

static int64_t now_ms(const struct give_way *g)
{
    return loop_now(g->loop) / NS_PER_MS;
}

static void decide_within(struct give_way *g, int64_t ms)
{
    int64_t due_ns = loop_now(g->loop) + ms * NS_PER_MS;

    if (!g->active || due_ns >= g->due_ns)
        return;
    g->due_ns = due_ns;
    timer_set(g->loop, &g->decide, due_ns);
}

static void on_decided(struct ctl_request *r, enum err err)
{
    struct decision *d = container_of(r, struct decision, ctl);
    const struct gave_way *out = &d->out;
    struct give_way *g = d->give_way;

    health_charge_moves(g->health, out->for_cuts, now_ms(g));
    if (!err && out->leaders + out->isrs > 0)
        TRACE(g->node->io, replicas_gave_way, out->leaders, out->isrs, out->broker, REASONS[out->health]);
    arena_drop(&d->arena);
    heap_free(g->node->heap, d);
}

static void on_decision_due(struct timer *timer)
{
    struct give_way *g = container_of(timer, struct give_way, decide);
    struct decision *d = heap_alloc(g->node->heap, sizeof(*d));

    g->due_ns = INT64_MAX;
    d->give_way = g;
    d->ctl = (struct ctl_request){
        .decide = decide_give_way, .out = &d->out, .arena = &d->arena, .done = on_decided};
    arena_init(&d->arena, g->node->heap, SIZE_MAX);
    g->ops.submit(g->ops.arg, &d->ctl);
}

/* The time for the brokers' first reports to this controller has passed. A broker without a report now counts
 * as unhealthy. */
static void on_reports_overdue(struct timer *timer)
{
    struct give_way *g = container_of(timer, struct give_way, reports_overdue);

    health_set_overdue(g->health);
    if (health_has_problems(g->health))
        decide_within(g, GATHER_MS);
}

/* ---- events ---- */

/* A change of the brokers causes a decision even if all brokers are healthy, because a reassignment can end
 * once the broker that it waits for is fenced. */
void give_way_set_image(struct give_way *g, const struct image *image)
{
    g->image = image;
    if (g->active && health_set_image(g->health, image))
        decide_within(g, health_has_problems(g->health) ? GATHER_MS : GATHER_CUTS_MS);
}

void give_way_set_active(struct give_way *g, bool active)
{
    const int64_t timeout_ms = config_int(g->node->config, C_log_dir_hang_timeout_ms);

    g->active = active;
    g->due_ns = INT64_MAX;
    timer_stop(&g->decide);
    if (active)
        timer_set(g->loop, &g->reports_overdue, loop_now(g->loop) + timeout_ms * NS_PER_MS);
    else
        timer_stop(&g->reports_overdue);
    health_clear(g->health);
    if (g->image)
        give_way_set_image(g, g->image);
}

void give_way_on_heartbeat(struct give_way *g, const struct BrokerHeartbeatRequest *beat)
{
    enum health_news news = health_note(g->health, beat, now_ms(g));

    if (news != NEWS_NONE)
        decide_within(g, news == NEWS_OF_REPLICAS ? GATHER_MS : GATHER_CUTS_MS);
}

void give_way_on_settings_changed(struct give_way *g)
{
    if (health_has_problems(g->health))
        decide_within(g, GATHER_MS);
}

/* ---- start and end ---- */

struct give_way *give_way_new(struct node *node, struct loop *control, const struct controller_tasks_ops *ops)
{
    struct give_way *g = heap_alloc(node->heap, sizeof(*g));

    *g = (struct give_way){.node = node,
                           .loop = control,
                           .ops = *ops,
                           .health = health_new(node->heap),
                           .due_ns = INT64_MAX,
                           .decide.fire = on_decision_due,
                           .reports_overdue.fire = on_reports_overdue};
    return g;
}

void give_way_drop(struct give_way *g)
{
    ASSERT(!g->active);
    health_drop(g->health);
    heap_free(g->node->heap, g);
}

const struct broker_health *give_way_health(const struct give_way *g)
{
    return g->health;
}
