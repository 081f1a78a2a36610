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
 * A busy broker wakes up thousands of times a second, so a wake-up should make few system calls. The usual one
 * makes two: one epoll names the loops that have events, and each loop's own epoll names the sockets. See
 * poll_events() and stop_alarm() for the calls that are left out.
 *
 * Always, while the lock is free (unlock() sees to rules 2 and 3, and tests/model/scheduler.pml checks all
 * five):
 * 1. Only the thread that has taken a loop from the queue touches that loop, until the turn ends.
 * 2. If a loop is ready and a thread is idle, then wake_fd has been written.
 * 3. If no thread is idle and a thread is spare, then the alarm is set, and alarm_fd fires no later than the
 *    alarm is due.
 * 4. No event is lost: a loop for which one arrives during its turn gets another turn.
 * 5. While a thread waits in alone_fd, all other threads are spare. */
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

/* See stop_alarm(). A wait of LONG_WAIT_NS probably outlasts alarm_fd, which has 1 to 2 ms left when a wait
 * begins. Waking a spare thread in vain costs as much as stopping and setting alarm_fd VAIN_WAKE_COST times
 * (measured: 15 µs against 5 µs). SAVING_MAX lets a few long waits outweigh any number of earlier short ones. */
enum { LONG_WAIT_NS = ALARM_MAX_NS * 3 / 4, VAIN_WAKE_COST = 3, SAVING_MAX = 8 };

struct scheduler {
    /* The epolls of idle threads. Both have wake_fd, timer_fd, and the epoll of each loop. */
    int alone_fd, shared_fd;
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
    int64_t alarm_fd_due;                /* INT64_MAX: not set */
    int recent_saving; /* what leaving alarm_fd set would have saved lately, from -SAVING_MAX to SAVING_MAX */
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

static void set_alarm_fd(struct scheduler *s, int64_t due)
{
    s->alarm_fd_due = due;
    set_timer_fd(s->alarm_fd, due);
}

/* Makes the alarm ring in `left` nanoseconds. alarm_fd stays as it is if it fires in the second half of that
 * time: should alarm_fd really fire early, has_alarm_rung() sets it again. */
static void set_alarm(struct scheduler *s, int64_t now, int64_t left)
{
    s->is_alarm_set = true;
    s->alarm_due = now + left;
    if (s->alarm_fd_due <= now + left / 2 || s->alarm_fd_due > s->alarm_due)
        set_alarm_fd(s, s->alarm_due);
}

/* Lets the alarm count down again, from the time that it had left plus what it has gained while it was
 * stopped. */
static void resume_alarm(struct scheduler *s)
{
    const int64_t now = clock_ns();
    const int64_t waited = now - s->alarm_stopped_at;
    const int64_t left = max(s->alarm_due - s->alarm_stopped_at, 0) + WINDING_FACTOR * waited;

    if (waited < LONG_WAIT_NS)
        s->recent_saving = min(s->recent_saving + 1, SAVING_MAX);
    else
        s->recent_saving = max(s->recent_saving - VAIN_WAKE_COST, -SAVING_MAX);
    set_alarm(s, now, min(left, ALARM_MAX_NS));
}

/* Stopping alarm_fd, and setting it after the wait, takes two system calls. Leaving alarm_fd set takes none,
 * but wakes a spare thread in vain if the wait is long. So alarm_fd stays set while most waits are short. */
static void stop_alarm(struct scheduler *s)
{
    s->is_alarm_set = false;
    s->alarm_stopped_at = clock_ns();
    if (s->recent_saving <= 0)
        set_alarm_fd(s, INT64_MAX);
}

/* Call this when alarm_fd has fired. Returns false if the alarm has been stopped or wound up meanwhile. */
static bool has_alarm_rung(struct scheduler *s, int64_t now)
{
    if (s->is_alarm_set && now < s->alarm_due)
        set_alarm_fd(s, s->alarm_due);
    return s->is_alarm_set && now >= s->alarm_due;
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
 * waits for an event.
 *
 * alone_fd reports a loop for as long as the loop's sockets have events. That needs no further system call,
 * but suits only a thread that works alone: a second thread would spin while the first runs the loop. So several
 * threads use shared_fd, which reports a loop once, and then has to be asked again (watch_sockets_once()). */
static void poll_events(struct scheduler *s)
{
    struct epoll_event v[EVENTS_AT_ONCE];
    const bool is_idle = list_empty(&s->ready);
    const bool is_alone = s->n_threads - s->n_spare == 1;

    s->n_idle += is_idle;
    unlock(s);
    const int n = epoll_wait(is_alone ? s->alone_fd : s->shared_fd, v, EVENTS_AT_ONCE, is_idle ? -1 : 0);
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
            l->has_used_up_watch |= !is_alone;
            make_ready(s, l);
        }
    }
}

/* Asks shared_fd to report the next event of the loop's sockets, but only once. From then on the loop polls
 * its sockets itself, for as long as they have events. */
static int watch_sockets_once(struct scheduler *s, struct loop *loop, int operation)
{
    struct epoll_event e = {.events = EPOLLIN | EPOLLONESHOT, .data.ptr = &loop->scheduled};

    return epoll_ctl(s->shared_fd, operation, uv_backend_fd(&loop->uv), &e);
}

/* Runs one turn of the loop that has waited longest. The lock is released during the turn. */
static void run_first_ready_loop(struct scheduler *s, int64_t now)
{
    struct scheduled *l = list_first(&s->ready, struct scheduled, in_ready);
    struct loop *loop = container_of(l, struct loop, scheduled);

    ASSERT(l->state == READY);
    list_remove(&l->in_ready);
    l->state = RUNNING;
    loop->must_poll |= l->has_socket_events;
    loop->is_unwatched |= l->has_used_up_watch;
    l->has_socket_events = l->has_used_up_watch = false;
    unlock(s);

    const int64_t due = loop_run_shared_turn(loop, now);
    if (due != LOOP_ENDED && loop->is_unwatched && !loop->must_poll) {
        loop->is_unwatched = false;
        ASSERT(watch_sockets_once(s, loop, EPOLL_CTL_MOD) == 0);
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
    int64_t now = clock_ns();
    int64_t next_trim = now + (int64_t)TRIM_MS * NS_PER_MS;
    int n;

    s->n_spare++;
    do {
        struct epoll_event e;

        unlock(s);
        if (has_worked && now >= next_trim) {
            trim_arena();
            next_trim = now + (int64_t)TRIM_MS * NS_PER_MS;
        }
        n = epoll_wait(s->spare_fd, &e, 1, has_worked ? TRIM_MS : -1);
        ASSERT(n >= 0 || errno == EINTR);
        lock(s);
        now = clock_ns();
    } while (n <= 0 || !has_alarm_rung(s, now));
    s->n_spare--;
    s->next_leave = now + LEAVE_NS;
    set_alarm(s, now, ALARM_AGAIN_NS);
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

    s->alone_fd = require_success(epoll_create1(EPOLL_CLOEXEC));
    s->shared_fd = require_success(epoll_create1(EPOLL_CLOEXEC));
    s->spare_fd = require_success(epoll_create1(EPOLL_CLOEXEC));
    s->wake_fd = require_success(eventfd(0, EFD_CLOEXEC));
    s->timer_fd = require_success(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
    s->alarm_fd = require_success(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
    watch_counter(s->alone_fd, &s->wake_fd);
    watch_counter(s->alone_fd, &s->timer_fd);
    watch_counter(s->shared_fd, &s->wake_fd);
    watch_counter(s->shared_fd, &s->timer_fd);
    watch_counter(s->spare_fd, &s->alarm_fd);
    /* The lock is held for a few microseconds at most, so spinning for it is cheaper than sleeping. */
    s->lock = (pthread_mutex_t)PTHREAD_ADAPTIVE_MUTEX_INITIALIZER_NP;
    list_init(&s->loops);
    list_init(&s->ready);
    s->timer_due = s->alarm_fd_due = INT64_MAX;
    return s;
}

void scheduler_add(struct scheduler *s, struct loop *loop)
{
    struct epoll_event e = {.events = EPOLLIN, .data.ptr = &loop->scheduled};

    lock(s);
    require_success(epoll_ctl(s->alone_fd, EPOLL_CTL_ADD, uv_backend_fd(&loop->uv), &e));
    require_success(watch_sockets_once(s, loop, EPOLL_CTL_ADD));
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
    close(s->alone_fd);
    close(s->shared_fd);
    close(s->wake_fd);
    close(s->timer_fd);
    close(s->spare_fd);
    close(s->alarm_fd);
    pthread_mutex_destroy(&s->lock);
    heap_free(heap, s);
}
