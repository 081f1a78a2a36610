/* Implements the loops of base/io.h on the virtual clock. A loop that has work has one pending event, its next turn, which runs one
 * callback. The choice between a due timer, a message and a socket callback is random, because io.h orders only the messages of one
 * sender and the events of one socket. */
#include "base/call.h"
#include "sim_impl.h"
#include <stdlib.h>

static void turn(struct sim *s, void *arg, int64_t n);

static bool timer_due(const struct loop *l)
{
    struct timer *t = list_first(&l->timers, struct timer, link);

    return t && t->due <= l->io->s->now;
}

static void on_alarm(struct sim *s, void *arg, int64_t due);

/* Schedules an event for a timer. It must be earlier than all pending alarms, so the array stays in descending order. */
static void alarm_set(struct loop *l, int64_t due)
{
    if (l->n_alarms == l->alarms_capacity) {
        l->alarms_capacity = l->alarms_capacity ? l->alarms_capacity * 2 : 4;
        l->alarms = realloc(l->alarms, (size_t)l->alarms_capacity * sizeof(*l->alarms));
        ASSERT(l->alarms);
    }
    l->alarms[l->n_alarms++] = due;
    world_at(l->io->s, due, on_alarm, l, due);
}

/* Schedules an event for the loop's next piece of work, unless there is one. */
static void wake(struct loop *l, int64_t after)
{
    struct sim *s = l->io->s;
    struct timer *t = list_first(&l->timers, struct timer, link);

    if (l->stopped || l->turn_due || l->in_callback || l->io->paused)
        return;
    if (l->first || !list_empty(&l->tasks) || timer_due(l) || l->owed_ns > 0) {
        int64_t at = s->now + after;
        l->turn_due = true;
        world_at(s, max(at, l->free_at), turn, l, 0);
    } else if (t && (l->n_alarms == 0 || t->due < l->alarms[l->n_alarms - 1])) {
        alarm_set(l, t->due);
    }
}

static void on_alarm(struct sim *s, void *arg, int64_t due)
{
    struct loop *l = arg;

    if (l->stopped)
        return;
    ASSERT(l->n_alarms > 0 && l->alarms[l->n_alarms - 1] == due);
    l->n_alarms--;
    wake(l, 0);
}

/* Closes the loop's sockets first. The loop runs until they are closed. */
static void stop_begin(struct loop *l)
{
    l->stopping = true;
    if (l->kind != LOOP_DISK)
        net_close_loop(l);
}

static void stop_end(struct loop *l)
{
    world_event(l->io->s, "stop", l->io->node, l->id, 0);
    if (l->stop_call)
        loop_return(l->stop_call);
    l->stopped = true;
}

static void callback(struct loop *l)
{
    struct task *task;
    struct msg *m;

    if (l->running) {
        task = l->running;
        l->running = NULL;
        task->run(task);
        return;
    }
    if (timer_due(l) && (!l->first || sim_below(l->io->s, 2))) {
        struct timer *t = list_first(&l->timers, struct timer, link);
        list_remove(&t->link);
        world_event(l->io->s, "timer", l->io->node, l->id, t->due);
        t->fire(t);
        return;
    }
    m = l->first;
    l->first = m->next;
    if (!l->first)
        l->last = &l->first;
    l->n_msgs--;
    m->next = NULL;
    world_event(l->io->s, "msg", l->io->node, l->id, l->n_msgs);
    if (m == &l->stop_mark)
        stop_begin(l);
    else
        m->run(m);
}

static void callback_done(struct loop *l)
{
    struct sim *s = l->io->s;

    l->in_callback = false;
    processor_charge(l, CALLBACK_NS);
    l->free_at = s->now + world_draw(s, s->opt.cost) + processor_pay(l);
    if (l->stopping && l->n_socks == 0 && !l->first && list_empty(&l->tasks))
        stop_end(l);
    if (l->stopped && l->fiber) {
        fiber_drop(&s->fibers, l->fiber);
        l->fiber = NULL;
    }
    wake(l, 0);
}

static void fiber_body(void *arg)
{
    struct loop *l = arg;

    for (;;) {
        callback(l);
        l->in_callback = false;
        fiber_leave(&l->io->s->fibers);
    }
}

/* Carries out a crash that the last callback requested for its own node. Returns true if there was one. */
static bool crashed(struct sim *s)
{
    struct io *io = s->crash_io;

    s->crash_io = NULL;
    if (io)
        world_crash(s, io->node, s->crash_how);
    return io != NULL;
}

/* Runs the loop's fiber until its callback has ended or waits. */
static void resume(struct loop *l)
{
    struct sim *s = l->io->s;

    ASSERT(!s->cur);
    s->cur = l;
    fiber_enter(&s->fibers, l->fiber);
    s->cur = NULL;
    if (!crashed(s) && !l->in_callback)
        callback_done(l);
}

static void turn(struct sim *s, void *arg, int64_t n)
{
    struct loop *l = arg;

    l->turn_due = false;
    if (l->stopped || l->in_callback || l->io->paused)
        return;
    if (l->owed_ns > 0) {
        l->free_at = s->now + processor_pay(l);
        wake(l, 0);
        return;
    }
    if (!l->first && list_empty(&l->tasks) && !timer_due(l)) { /* a timer was stopped */
        wake(l, 0);
        return;
    }
    ASSERT(!s->cur && !l->running);
    if (!list_empty(&l->tasks) && ((!l->first && !timer_due(l)) || sim_below(s, 2))) {
        l->running = list_first(&l->tasks, struct task, link);
        list_remove(&l->running->link);
    }
    l->in_callback = true;
    l->now = s->now;
    if (!l->fiber)
        l->fiber = fiber_new(&s->fibers, fiber_body, l);
    resume(l);
}

static void wait_over(struct sim *s, void *arg, int64_t n)
{
    struct loop *l = arg;

    l->waited = !l->stopped && l->io->paused;
    if (!l->stopped && !l->waited)
        resume(l);
}

void loop_resume(struct loop *l)
{
    if (l->waited && !l->stopped)
        world_at(l->io->s, l->io->s->now, wait_over, l, 0);
    l->waited = false;
    wake(l, 0);
}

void loop_wait(struct loop *l, int64_t until)
{
    struct sim *s = l->io->s;

    ASSERT(s->cur == l && l->kind != LOOP_NET);
    if (until <= s->now)
        return;
    world_at(s, until, wait_over, l, 0);
    fiber_leave(&s->fibers);
}

void loop_unwind(struct loop *l)
{
    struct sim *s = l->io->s;

    ASSERT(s->cur == l && l->kind != LOOP_NET);
    l->in_callback = true; /* stays set, because the callback is never resumed */
    fiber_leave(&s->fibers);
    ASSERT(!"a crashed node's callback went on");
}

void loop_kill(struct loop *l)
{
    struct sim *s = l->io->s;

    ASSERT(s->cur != l);
    l->stopped = true;
    if (l->fiber)
        fiber_drop(&s->fibers, l->fiber);
    l->fiber = NULL;
}

struct loop *loop_open(struct io *io, enum loop_kind kind)
{
    struct loop *l = sim_alloc(sizeof(*l));

    ASSERT(!io->dead);
    *l = (struct loop){.io = io, .kind = kind, .id = io->n_loops++, .now = io->s->now};
    l->last = &l->first;
    list_init(&l->timers);
    list_init(&l->tasks);
    list_add(&io->loops, &l->link);
    return l;
}

void loop_task(struct loop *l, struct task *task)
{
    ASSERT(!l->stopped);
    if (task->link.next && !list_empty(&task->link))
        return;
    list_add(&l->tasks, &task->link);
    wake(l, world_draw(l->io->s, l->io->s->opt.post));
}

/* ---- io.h ---- */

struct loop *loop_start(struct io *io, enum loop_kind kind, const char *name)
{
    struct loop *l = loop_open(io, kind);

    ASSERT(name);
    world_event(io->s, "loop", io->node, l->id, kind);
    return l;
}

void loop_post_quietly(struct loop *to, struct msg *msg, msg_fn run)
{
    ASSERT(!to->stopped && !to->io->dead); /* the sender must know that the loop still runs */
    ASSERT(run || msg == &to->stop_mark);
    if (to->n_msgs < 64) /* a message must not be posted again before it has run */
        for (struct msg *m = to->first; m; m = m->next)
            ASSERT(m != msg);
    msg->next = NULL;
    msg->run = run;
    *to->last = msg;
    to->last = &msg->next;
    to->n_msgs++;
}

void loop_wake(struct loop *l)
{
    wake(l, world_draw(l->io->s, l->io->s->opt.post));
}

void loop_post(struct loop *to, struct msg *msg, msg_fn run)
{
    loop_post_quietly(to, msg, run);
    loop_wake(to);
}

void loop_stop(struct loop *l, struct msg *call)
{
    ASSERT((!call || call->caller != l) && !l->stop_call && !l->stopping);
    loop_post(l, &l->stop_mark, NULL);
    l->stop_call = call;
}

int64_t loop_spent(const struct loop *l)
{
    enum { LOOK_NS = 50000 };

    return ++l->io->s->spent_calls * LOOK_NS;
}

/* A simulated callback takes no time, unless its node has the processor of sim_processor(). */
int64_t loop_cpu_ns(const struct loop *l)
{
    return l->paid_ns;
}

int64_t loop_now(const struct loop *l)
{
    ASSERT(l->io->s->cur == l);
    return l->now;
}

uint8_t *loop_read_buffer(struct loop *l)
{
    ASSERT(l->io->s->cur == l);
    if (!l->read_buffer)
        l->read_buffer = sim_alloc(LOOP_READ_BUFFER_BYTES);
    return l->read_buffer;
}

int64_t loop_clock(const struct loop *l)
{
    ASSERT(l->io->s->cur == l);
    return l->io->s->now;
}

int64_t io_clock(struct io *io)
{
    return io->s->now;
}

void io_sleep(struct io *io, int64_t ns)
{
    ASSERT(io->s->cur && io->s->cur->kind == LOOP_DISK);
    loop_wait(io->s->cur, io->s->now + ns);
}

void timer_set(struct loop *l, struct timer *timer, int64_t due)
{
    struct list *at = &l->timers;

    ASSERT(l->io->s->cur == l && timer->fire);
    timer_stop(timer);
    timer->due = due;
    while (at->prev != &l->timers && container_of(at->prev, struct timer, link)->due > due)
        at = at->prev;
    list_add(at, &timer->link);
}

void timer_stop(struct timer *timer)
{
    if (timer->link.next)
        list_remove(&timer->link);
}

/* ---- sim_call ---- */

struct call {
    struct task task;
    struct loop *loop;
    void (*fn)(struct loop *loop, void *arg);
    void *arg;
    bool done;
};

static void call_run(struct task *task)
{
    struct call *c = container_of(task, struct call, task);

    c->fn(c->loop, c->arg);
    c->done = true;
}

bool sim_call(struct sim *s, struct io *io, enum loop_kind kind, void (*fn)(struct loop *loop, void *arg),
              void *arg)
{
    struct call c = {.task.run = call_run, .fn = fn, .arg = arg};

    ASSERT(!s->running && !s->cur && !io->dead && !io->paused);
    if (!io->call[kind])
        io->call[kind] = loop_open(io, kind);
    c.loop = io->call[kind];
    loop_task(c.loop, &c.task);
    s->running = true;
    while (!c.done && !io->dead)
        ASSERT(world_step(s));
    s->running = false;
    return c.done;
}
