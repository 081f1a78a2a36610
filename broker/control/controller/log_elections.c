#include "broker/control/controller/log_elections.h"
#include "base/check.h"
#include "base/trace.h"
#include "metadata/election/reported_logs.h"

enum { TICK_MS = 500 };
/* A decision looks at every report, so the pause before a decision grows with the number of reports. The
 * reports that arrive during the pause share that decision. */
enum { PAUSE_PER_REPORT_NS = 10000 };

struct log_elections {
    struct node *node;
    struct loop *loop;
    struct controller_tasks_ops ops;
    struct reported_logs *logs;
    const struct image *image; /* NULL before the first one */
    bool active, ticking;
    struct timer tick, decide;
    /* One decision at a time. */
    bool is_due, in_flight;
    struct ctl_request ctl;
    struct arena arena;
    struct balance_done out;
};

static int64_t now_ms(const struct log_elections *e)
{
    return loop_now(e->loop) / NS_PER_MS;
}

static void schedule_decision(struct log_elections *e)
{
    timer_set(e->loop, &e->decide,
              loop_now(e->loop) + (int64_t)reported_logs_count(e->logs) * PAUSE_PER_REPORT_NS);
}

/* Schedules a decision, or, if one is under way, another after it. Also keeps the tick running. */
static void decide_soon(struct log_elections *e)
{
    if (!e->ticking)
        timer_set(e->loop, &e->tick, loop_now(e->loop) + TICK_MS * NS_PER_MS);
    if (!e->in_flight && !e->is_due)
        schedule_decision(e);
    e->ticking = e->is_due = true;
}

static void on_decided(struct ctl_request *r, enum err err)
{
    struct log_elections *e = container_of(r, struct log_elections, ctl);

    e->in_flight = false;
    if (!err && e->out.elected > 0)
        TRACE(e->node->io, leaders_elected, e->out.elected,
              "by comparing the logs of partitions without an ISR");
    if (!err && e->out.timed_out > 0)
        TRACE(e->node->io, elected_without_all, e->out.timed_out);
    if (e->is_due)
        schedule_decision(e);
}

static void on_decision_due(struct timer *timer)
{
    struct log_elections *e = container_of(timer, struct log_elections, decide);

    e->is_due = false;
    e->in_flight = true;
    e->out = (struct balance_done){0};
    arena_reset(&e->arena);
    e->ctl = (struct ctl_request){
        .decide = decide_stranded_leaders, .out = &e->out, .arena = &e->arena, .done = on_decided};
    e->ops.submit(e->ops.arg, &e->ctl);
}

/* Lets the reports age. While a partition still waits, an election may have become possible by a timeout. */
static void on_tick(struct timer *timer)
{
    struct log_elections *e = container_of(timer, struct log_elections, tick);

    e->ticking = false;
    if (reported_logs_age(e->logs, e->image, now_ms(e)))
        decide_soon(e);
}

/* ---- events ---- */

void log_elections_set_image(struct log_elections *e, const struct image *image)
{
    e->image = image;
}

void log_elections_set_active(struct log_elections *e, bool active)
{
    e->active = active;
    e->ticking = e->is_due = false;
    timer_stop(&e->tick);
    timer_stop(&e->decide);
    reported_logs_clear(e->logs);
}

void log_elections_on_heartbeat(struct log_elections *e, const struct BrokerHeartbeatRequest *beat)
{
    if (e->active && e->image && reported_logs_note(e->logs, e->image, beat, now_ms(e)))
        decide_soon(e);
}

/* ---- start and end ---- */

struct log_elections *log_elections_new(struct node *node, struct loop *control,
                                        const struct controller_tasks_ops *ops)
{
    struct log_elections *e = heap_alloc(node->heap, sizeof(*e));
    uint64_t seed;

    *e = (struct log_elections){
        .node = node, .loop = control, .ops = *ops, .tick.fire = on_tick, .decide.fire = on_decision_due};
    io_random(node->io, &seed, sizeof(seed));
    e->logs = reported_logs_new(node->heap, seed, config_int(node->config, C_leader_election_timeout_ms));
    arena_init(&e->arena, node->heap, SIZE_MAX);
    return e;
}

void log_elections_drop(struct log_elections *e)
{
    ASSERT(!e->active && !e->in_flight);
    reported_logs_drop(e->logs);
    arena_drop(&e->arena);
    heap_free(e->node->heap, e);
}

const struct reported_logs *log_elections_logs(const struct log_elections *e)
{
    return e->logs;
}
