/* Runs the serving loops on as few threads as keep up with them.
 *
 * Waking a thread costs more than most requests do, and a request passes through several loops. So a serving
 * loop has no thread of its own. A loop that has work is put into one queue, and any working thread takes it
 * from there and runs one turn of it. There is one thread for each loop, but a thread that isn't needed is
 * spare, and no event wakes it.
 *
 *   a loop:    sleeping ──message, timer or socket──► ready ──taken by a thread──► running ──┬─► sleeping
 *                                                       ▲──────── has more work ─────────────┘
 *   a thread:  spare ──the alarm rings──► busy ◄──► idle
 *                ▲── has no work, and another thread is idle ──┘
 *
 * An idle thread waits in one epoll for everything that can make a loop ready. The alarm counts down while no
 * thread is idle, and is wound up again while one is. So it rings if a callback blocks for 2 ms, and also if
 * all threads are busy for more than two thirds of the time. Spare threads then join one by one, until a
 * thread is idle again.
 *
 * Always, while the lock is free (unlock() sees to rules 2 and 3, and tests/model/scheduler.pml checks all
 * four):
 * 1. Only the thread that has taken a loop from the queue touches that loop, until the turn ends.
 * 2. If a loop is ready and a thread is idle, then wake_fd has been written.
 * 3. If no thread is idle and a thread is spare, then the alarm is set.
 * 4. No event is lost: a loop for which one arrives during its turn gets another turn. */
#include "base/system/io_uv_system.h"
#include "base/system/linux/io_uv_malloc.h"
#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum {
    ALARM_MAX_NS = 2 * NS_PER_MS, /* The alarm is never wound up further than this. */
    ALARM_AGAIN_NS = 250000,      /* The alarm has this much time after it has rung. */
    WINDING_FACTOR = 2,           /* A microsecond with an idle thread winds the alarm up by so many. */
    LEAVE_NS = 10 * NS_PER_MS,    /* A thread becomes spare no sooner after another has joined or left. */
    POLL_NS = 200000,             /* busy threads look for events this often */
    EVENTS_AT_ONCE = 64
};

struct scheduler {
    int events_fd; /* epoll of idle threads: wake_fd, timer_fd, and the epoll of each loop */
    int wake_fd;
    int timer_fd; /* for the earliest timer of the sleeping loops */
    int spare_fd; /* epoll of spare threads: alarm_fd. epoll wakes one thread, and read() would wake all. */
    int alarm_fd;

    pthread_mutex_t lock; /* protects the fields below, and each loop's `scheduled` */
    struct list loops, ready;
    int n_threads, n_idle, n_spare;
    bool is_wake_sent, is_alarm_set, is_ending;
    int64_t timer_due;                   /* of timer_fd; INT64_MAX: not set */
    int64_t alarm_due, alarm_stopped_at; /* the difference is what the alarm has left */
    int64_t next_poll, next_leave;
};

/* Sets the timer to the time `due` on the monotonic clock. INT64_MAX stops the timer. */
static void set_timer_fd(int fd, int64_t due)
{
    struct itimerspec when = {0};

    if (due != INT64_MAX)
        when.it_value = (struct timespec){.tv_sec = due / NS_PER_S, .tv_nsec = due % NS_PER_S};
    ASSERT(timerfd_settime(fd, TFD_TIMER_ABSTIME, &when, NULL) == 0);
}

static void set_alarm(struct scheduler *s, int64_t due)
{
    s->is_alarm_set = true;
    s->alarm_due = due;
    set_timer_fd(s->alarm_fd, due);
}

/* Lets the alarm count down again, from the time that it had left plus what it has gained while it was
 * stopped. */
static void resume_alarm(struct scheduler *s)
{
    const int64_t now = clock_ns();
    const int64_t left =
        max(s->alarm_due - s->alarm_stopped_at, 0) + WINDING_FACTOR * (now - s->alarm_stopped_at);

    set_alarm(s, now + min(left, ALARM_MAX_NS));
}

static void stop_alarm(struct scheduler *s)
{
    s->is_alarm_set = false;
    s->alarm_stopped_at = clock_ns();
    set_timer_fd(s->alarm_fd, INT64_MAX);
}

static void wake_idle_thread(struct scheduler *s)
{
    ASSERT(eventfd_write(s->wake_fd, 1) == 0);
}

static void lock(struct scheduler *s)
{
    pthread_mutex_lock(&s->lock);
}

/* Restores rules 2 and 3, and releases the lock. */
static void unlock(struct scheduler *s)
{
    const bool needs_wake = s->n_idle > 0 && !list_empty(&s->ready) && !s->is_wake_sent;
    const bool needs_alarm = s->n_idle == 0 && s->n_spare > 0;

    if (needs_alarm && !s->is_alarm_set)
        resume_alarm(s);
    else if (!needs_alarm && s->is_alarm_set)
        stop_alarm(s);
    s->is_wake_sent |= needs_wake;
    pthread_mutex_unlock(&s->lock);
    if (needs_wake)
        wake_idle_thread(s);
}

static void make_ready(struct scheduler *s, struct scheduled *l)
{
    if (l->state == SLEEPING) {
        l->state = READY;
        list_add(&s->ready, &l->in_ready);
    } else if (l->state == RUNNING) {
        l->state = RUNNING_AND_WOKEN;
    }
}

/* Makes timer_fd fire at `due`, unless it fires earlier or at about that time anyway. The time is rounded up
 * to a whole millisecond, so that the timers of several loops share a wake-up. */
static void wake_no_later_than(struct scheduler *s, int64_t due)
{
    if (due > s->timer_due - NS_PER_MS)
        return;
    s->timer_due = divide_rounding_up(due, NS_PER_MS) * NS_PER_MS;
    set_timer_fd(s->timer_fd, s->timer_due);
}

/* Makes the sleeping loops ready whose timers are due, and sets timer_fd for the earliest of the others. */
static void on_timer(struct scheduler *s, int64_t now)
{
    int64_t earliest = INT64_MAX;

    list_each (it, &s->loops) {
        struct scheduled *l = container_of(it, struct scheduled, in_loops);

        if (l->state == SLEEPING && l->due <= now)
            make_ready(s, l);
        else if (l->state == SLEEPING)
            earliest = min(earliest, l->due);
    }
    s->timer_due = INT64_MAX;
    wake_no_later_than(s, earliest);
}

/* Makes each loop ready for which an event has arrived. If no loop is ready yet, the thread is idle, and
 * waits for an event. */
static void poll_events(struct scheduler *s)
{
    struct epoll_event v[EVENTS_AT_ONCE];
    const bool is_idle = list_empty(&s->ready);

    s->n_idle += is_idle;
    unlock(s);
    const int n = epoll_wait(s->events_fd, v, EVENTS_AT_ONCE, is_idle ? -1 : 0);
    ASSERT(n >= 0 || errno == EINTR);
    lock(s);
    s->n_idle -= is_idle;

    const int64_t now = clock_ns();
    s->next_poll = now + POLL_NS;
    for (int i = 0; i < n; i++) {
        if (v[i].data.ptr == &s->wake_fd) {
            s->is_wake_sent = false;
        } else if (v[i].data.ptr == &s->timer_fd) {
            on_timer(s, now);
        } else {
            struct scheduled *l = v[i].data.ptr;

            l->has_socket_events = true;
            make_ready(s, l);
        }
    }
}

/* Asks epoll to report the next event of the loop's sockets, but only once. From then on the loop polls its
 * sockets itself, for as long as they have events. */
static int watch_sockets(struct scheduler *s, struct loop *loop, int operation)
{
    struct epoll_event e = {.events = EPOLLIN | EPOLLONESHOT, .data.ptr = &loop->scheduled};

    return epoll_ctl(s->events_fd, operation, uv_backend_fd(&loop->uv), &e);
}

/* Runs one turn of the loop that has waited longest. The lock is released during the turn. */
static void run_first_ready_loop(struct scheduler *s, int64_t now)
{
    struct scheduled *l = list_first(&s->ready, struct scheduled, in_ready);
    struct loop *loop = container_of(l, struct loop, scheduled);

    ASSERT(l->state == READY);
    list_remove(&l->in_ready);
    l->state = RUNNING;
    if (l->has_socket_events)
        loop->must_poll = loop->is_unwatched = true;
    l->has_socket_events = false;
    unlock(s);

    const int64_t due = loop_run_shared_turn(loop, now);
    if (due != LOOP_ENDED && loop->is_unwatched && !loop->must_poll) {
        loop->is_unwatched = false;
        ASSERT(watch_sockets(s, loop, EPOLL_CTL_MOD) == 0);
    }

    lock(s);
    if (due == LOOP_ENDED)
        return; /* The loop stays RUNNING, so nothing makes it ready again. */
    const bool has_work = due == 0 || l->state == RUNNING_AND_WOKEN;
    l->state = SLEEPING;
    l->due = due;
    if (has_work)
        make_ready(s, l);
    else
        wake_no_later_than(s, due);
}

/* Runs ready loops and polls for events, and returns when this thread isn't needed any more. While no thread
 * is idle, nobody waits in epoll, so a busy thread polls every POLL_NS. */
static void work(struct scheduler *s)
{
    while (!s->is_ending) {
        const int64_t now = clock_ns();

        if (!list_empty(&s->ready) && (now < s->next_poll || s->n_idle > 0)) {
            run_first_ready_loop(s, now);
        } else if (s->n_idle > 0 && now >= s->next_leave) {
            s->next_leave = now + LEAVE_NS;
            return;
        } else {
            poll_events(s);
        }
    }
}

/* Keeps the thread spare until the alarm rings. Memory that the thread has allocated may be freed long after
 * the thread has become spare, so a thread that has worked goes on trimming its malloc arena. */
static void wait_for_alarm(struct scheduler *s, bool has_worked)
{
    struct epoll_event e;
    int n;

    s->n_spare++;
    unlock(s);
    while ((n = epoll_wait(s->spare_fd, &e, 1, has_worked ? TRIM_MS : -1)) <= 0) {
        ASSERT(n == 0 || errno == EINTR);
        if (n == 0)
            trim_arena();
    }
    lock(s);
    s->n_spare--;

    const int64_t now = clock_ns();
    s->next_leave = now + LEAVE_NS;
    set_alarm(s, now + ALARM_AGAIN_NS);
}

void *scheduler_thread_main(void *loop)
{
    struct scheduler *s = ((struct loop *)loop)->io->scheduler;

    lock(s);
    if (s->n_threads++ > 0 && !s->is_ending) /* All threads but the first begin as spare threads. */
        wait_for_alarm(s, false);
    work(s);
    while (!s->is_ending) {
        wait_for_alarm(s, true);
        work(s);
    }
    /* Each thread that ends wakes the next idle thread. For a spare thread, unlock() sets the alarm. */
    wake_idle_thread(s);
    unlock(s);
    return NULL;
}

/* Returns `result`, which a system call has returned. If that call has failed, ends the process. */
static int require_success(int result)
{
    if (result < 0)
        start_failed("an event loop", errno);
    return result;
}

/* Adds an eventfd or a timerfd to an epoll. It is edge-triggered, so that nobody has to read the
 * descriptor. */
static void watch_counter(int epoll_fd, int *fd)
{
    struct epoll_event e = {.events = EPOLLIN | EPOLLET, .data.ptr = fd};

    require_success(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, *fd, &e));
}

struct scheduler *scheduler_new(struct heap *heap)
{
    struct scheduler *s = heap_alloc(heap, sizeof(*s));

    s->events_fd = require_success(epoll_create1(EPOLL_CLOEXEC));
    s->spare_fd = require_success(epoll_create1(EPOLL_CLOEXEC));
    s->wake_fd = require_success(eventfd(0, EFD_CLOEXEC));
    s->timer_fd = require_success(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
    s->alarm_fd = require_success(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
    watch_counter(s->events_fd, &s->wake_fd);
    watch_counter(s->events_fd, &s->timer_fd);
    watch_counter(s->spare_fd, &s->alarm_fd);
    /* The lock is held for a few microseconds at most, so spinning for it is cheaper than sleeping. */
    s->lock = (pthread_mutex_t)PTHREAD_ADAPTIVE_MUTEX_INITIALIZER_NP;
    list_init(&s->loops);
    list_init(&s->ready);
    s->timer_due = INT64_MAX;
    return s;
}

void scheduler_add(struct scheduler *s, struct loop *loop)
{
    lock(s);
    require_success(watch_sockets(s, loop, EPOLL_CTL_ADD));
    list_add(&s->loops, &loop->scheduled.in_loops);
    make_ready(s, &loop->scheduled);
    unlock(s);
}

void scheduler_wake(struct scheduler *s, struct loop *loop)
{
    lock(s);
    make_ready(s, &loop->scheduled);
    unlock(s);
}

void scheduler_end(struct scheduler *s)
{
    lock(s);
    s->is_ending = true;
    wake_idle_thread(s);
    unlock(s);
}

void scheduler_drop(struct scheduler *s, struct heap *heap)
{
    close(s->events_fd);
    close(s->wake_fd);
    close(s->timer_fd);
    close(s->spare_fd);
    close(s->alarm_fd);
    pthread_mutex_destroy(&s->lock);
    heap_free(heap, s);
}
