#include "broker/controller/give_way.h"
#include "base/check.h"
#include "base/trace.h"

enum {
    GATHER_MS = 200,
    /* The followers of an unreachable leader notice that at different times. If the first one left the ISR at once, the leader might have
     * nobody to hand over to when the others report. */
    GATHER_CUTS_MS = 1000
};

struct give_way {
    struct node *node;
    struct loop *loop;
    struct controller_tasks_ops ops;
    struct ailments *ailments;
    const struct image *image; /* NULL before the first one */
    bool active, in_flight;
    int64_t due_ns; /* of the next decision; INT64_MAX: none is needed */
    struct timer timer;
    struct ctl_request ctl;
    struct arena arena;
    struct gave_way out;
};

static const char *const REASONS[] = {[HEALTH_GOOD] = "was being reassigned",
                                      [HEALTH_DAMAGED] = "has a damaged replica",
                                      [HEALTH_CUT_OFF] = "is cut off from other brokers",
                                      [HEALTH_UNWRITABLE] = "has a log directory that is full or hangs"};

static void set_timer(struct give_way *g)
{
    if (g->due_ns == INT64_MAX || g->in_flight)
        timer_stop(&g->timer);
    else
        timer_set(g->loop, &g->timer, g->due_ns);
}

static void decide_within(struct give_way *g, int64_t ms)
{
    int64_t due_ns = loop_now(g->loop) + ms * NS_PER_MS;

    if (!ailments_any(g->ailments) || due_ns >= g->due_ns)
        return;
    g->due_ns = due_ns;
    set_timer(g);
}

static void on_decided(struct ctl_request *r, enum err err)
{
    struct give_way *g = container_of(r, struct give_way, ctl);
    const struct gave_way *out = &g->out;

    if (!err && out->leaders + out->isrs > 0)
        TRACE(g->node->io, replicas_gave_way, out->leaders, out->isrs, out->broker, REASONS[out->health]);
    arena_reset(&g->arena);
    g->in_flight = false;
    set_timer(g);
}

static void on_timer(struct timer *timer)
{
    struct give_way *g = container_of(timer, struct give_way, timer);

    g->due_ns = INT64_MAX;
    g->in_flight = true;
    g->out = (struct gave_way){0};
    g->ctl = (struct ctl_request){
        .decide = decide_give_way, .out = &g->out, .arena = &g->arena, .done = on_decided};
    g->ops.submit(g->ops.arg, &g->ctl);
}

/* ---- events ---- */

void give_way_set_image(struct give_way *g, const struct image *image)
{
    g->image = image;
    if (g->active && ailments_set_image(g->ailments, image))
        decide_within(g, GATHER_MS);
}

void give_way_set_active(struct give_way *g, bool active)
{
    g->active = active;
    g->due_ns = INT64_MAX;
    set_timer(g);
    ailments_clear(g->ailments);
    if (g->image)
        give_way_set_image(g, g->image);
}

void give_way_on_heartbeat(struct give_way *g, const struct BrokerHeartbeatRequest *beat)
{
    enum ailments_news news = ailments_note(g->ailments, beat);

    if (news != NEWS_NONE)
        decide_within(g, news == NEWS_OF_CUTS ? GATHER_CUTS_MS : GATHER_MS);
}

void give_way_on_settings_changed(struct give_way *g)
{
    decide_within(g, GATHER_MS);
}

/* ---- start and end ---- */

struct give_way *give_way_new(struct node *node, struct loop *control, const struct controller_tasks_ops *ops)
{
    struct give_way *g = heap_alloc(node->heap, sizeof(*g));

    *g = (struct give_way){.node = node,
                           .loop = control,
                           .ops = *ops,
                           .ailments = ailments_new(node->heap),
                           .due_ns = INT64_MAX,
                           .timer.fire = on_timer};
    arena_init(&g->arena, node->heap, SIZE_MAX);
    return g;
}

void give_way_drop(struct give_way *g)
{
    ASSERT(!g->active && !g->in_flight);
    ailments_drop(g->ailments);
    arena_drop(&g->arena);
    heap_free(g->node->heap, g);
}

const struct ailments *give_way_ailments(const struct give_way *g)
{
    return g->ailments;
}
