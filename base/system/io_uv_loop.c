/* Implements event loops: their turns, the messages between them, and their timers. A DISK loop has a thread
 * that sleeps until a word in memory changes. A NET loop has a thread that sleeps in libuv. The scheduler
 * runs the serving loops (io_uv_system.h). */
#include "base/call.h"
#include "base/system/io_uv_system.h"
#include <errno.h>
#include <stdio.h>
#include <time.h>

enum {
    STEP_NS_MAX = 2 * NS_PER_MS, /* A callback that takes longer is logged as slow. */
    MESSAGES_NS = 200000         /* See run_posted_messages(). */
};

static thread_local struct loop *current;

struct loop *loop_current(void)
{
    return current;
}

int64_t clock_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec;
}

int64_t loop_spent(const struct loop *loop)
{
    return clock_ns() - loop->step_from;
}

int64_t loop_cpu_ns(const struct loop *loop)
{
    return atomic_load_explicit(&loop->cpu_ns, memory_order_relaxed);
}

int64_t loop_now(const struct loop *loop)
{
    ASSERT(loop == current);
    return loop->now;
}

uint8_t *loop_read_buffer(struct loop *loop)
{
    ASSERT(loop == current);
    if (!loop->read_buffer)
        loop->read_buffer = heap_resize(loop->io->heap, NULL, LOOP_READ_BUFFER_BYTES);
    return loop->read_buffer;
}

int64_t loop_clock(const struct loop *loop)
{
    return clock_ns();
}

int64_t io_clock(struct io *io)
{
    return clock_ns();
}

void io_sleep(struct io *io, int64_t ns)
{
    struct timespec left = {.tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S};

    ASSERT(!loop_current() || loop_current()->kind == LOOP_DISK);
    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
}

static void wake_thread(struct loop *loop)
{
    switch (loop->kind) {
    case LOOP_SERVING:
        scheduler_wake(loop->io->scheduler, loop);
        break;
    case LOOP_NET:
        ASSERT(system_wakeup_send(&loop->wakeup));
        break;
    case LOOP_DISK:
        atomic_store_explicit(&loop->woken, 1, memory_order_release);
        word_wake(&loop->woken);
        break;
    }
}

/* Pushes a message onto the loop's mailbox, and returns true if the loop was asleep. With `wakes`, the push
 * also clears the bit ASLEEP, and the caller must then wake a loop that was asleep. */
static bool mail_push(struct loop *to, struct msg *msg, bool wakes)
{
    uintptr_t old = atomic_load_explicit(&to->mail, memory_order_relaxed);
    uintptr_t new;

    do {
        msg->next = (struct msg *)(old & ~(uintptr_t)ASLEEP);
        new = (uintptr_t)msg | (wakes ? 0 : old & ASLEEP);
    } while (!atomic_compare_exchange_weak_explicit(&to->mail, &old, new, memory_order_acq_rel,
                                                    memory_order_relaxed));
    return old & ASLEEP;
}

void loop_post(struct loop *to, struct msg *msg, msg_fn run)
{
    msg->run = run;
    if (mail_push(to, msg, true) && to != current)
        wake_thread(to);
}

void loop_post_quietly(struct loop *to, struct msg *msg, msg_fn run)
{
    msg->run = run;
    (void)mail_push(to, msg, false);
}

void loop_wake(struct loop *loop)
{
    if (atomic_fetch_and_explicit(&loop->mail, ~(uintptr_t)ASLEEP, memory_order_acq_rel) & ASLEEP)
        wake_thread(loop);
}

/* Takes all messages out of the mailbox. The mailbox is a stack, so reversing it gives the order in which the
 * messages were posted. */
static struct msg *mail_take(struct loop *loop)
{
    uintptr_t mail = atomic_exchange_explicit(&loop->mail, 0, memory_order_acq_rel);
    struct msg *m = (struct msg *)(mail & ~(uintptr_t)ASLEEP);
    struct msg *first = NULL;

    while (m) {
        struct msg *next = m->next;
        m->next = first;
        first = m;
        m = next;
    }
    return first;
}

/* Marks the loop as asleep. Returns false if a message has arrived, so that the loop must not sleep. */
static bool try_mark_asleep(struct loop *loop)
{
    uintptr_t none = 0;

    atomic_store_explicit(&loop->woken, 0, memory_order_relaxed);
    return atomic_compare_exchange_strong_explicit(&loop->mail, &none, ASLEEP, memory_order_acq_rel,
                                                   memory_order_relaxed);
}

void loop_mark_awake(struct loop *loop)
{
    if (atomic_load_explicit(&loop->mail, memory_order_relaxed) & ASLEEP)
        atomic_fetch_and_explicit(&loop->mail, ~(uintptr_t)ASLEEP, memory_order_relaxed);
}

static bool is_mailbox_empty(struct loop *loop)
{
    return (atomic_load_explicit(&loop->mail, memory_order_relaxed) & ~(uintptr_t)ASLEEP) == 0;
}

static int64_t thread_cpu_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
    return (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec;
}

/* Returns this thread's processor time if slow callbacks are logged, and otherwise 0, because reading that
 * time costs a system call. */
static int64_t cpu_time_ns(const struct loop *loop)
{
    return trace_is_enabled(loop->io, TR_loop_stalled) ? thread_cpu_ns() : 0;
}

/* step_begin() and step_end() measure each callback, and log one that takes longer than STEP_NS_MAX. The line
 * has the callback's address in the program, which nm and addr2line turn into a name
 * (tests/bench/stalls.py). */
void step_begin(struct loop *loop)
{
    loop->now = loop->step_from = clock_ns();
    loop->cpu_time_from = cpu_time_ns(loop);
}

void step_end(struct loop *loop, const void *what)
{
    const int64_t now = clock_ns();
    const int64_t took = now - loop->step_from;
    const int64_t cpu_before = loop->cpu_time_from;
    const int64_t cpu_now = cpu_before ? cpu_time_ns(loop) : 0;

    loop->step_from = now;
    loop->cpu_time_from = cpu_now;
    if (took > STEP_NS_MAX)
        TRACE(loop->io, loop_stalled, loop->name, took / 1000, offset_in_program(what),
              cpu_now ? (cpu_now - cpu_before) / 1000 : 0);
}

static void timer_unlink(struct timer *timer)
{
    if (timer->link.next) /* NULL if the timer was never set */
        list_remove(&timer->link);
}

static bool timer_is_set(const struct timer *timer)
{
    return timer->link.next && !list_empty(&timer->link);
}

/* Returns the index of the list for a timer that is due at `due`: the number of bits of its delay in
 * milliseconds. For example, the delays from 4 to 7 ms share list 3. */
static int timer_list_for(const struct loop *loop, int64_t due)
{
    const uint64_t delay_ms = due > loop->now ? (uint64_t)(due - loop->now) / NS_PER_MS : 0;
    const int bits = delay_ms ? 64 - __builtin_clzll(delay_ms) : 0;

    return min(bits, TIMER_LISTS - 1);
}

void timer_set(struct loop *loop, struct timer *timer, int64_t due)
{
    const int list = timer_list_for(loop, due);
    struct list *head = &loop->timers[list];
    struct list *at = head; /* The timer is inserted before this node. */

    ASSERT(loop == current);
    /* A timer whose time doesn't change stays where it is. Finding its place again could take a walk past
     * thousands of timers that were set since. */
    if (due > loop->now && timer_is_set(timer) && timer->due == due)
        return;
    timer_unlink(timer);
    timer->due = due;
    /* A timer that is earlier than all others goes to the front. Any other timer's place is searched from the
     * end. */
    if (!list_empty(head) && container_of(head->next, struct timer, link)->due > due)
        at = head->next;
    while (at->prev != head && container_of(at->prev, struct timer, link)->due > due)
        at = at->prev;
    list_add(at, &timer->link);
    loop->timers_used |= 1u << list;
}

void timer_stop(struct timer *timer)
{
    timer_unlink(timer);
}

/* Returns the loop's earliest timer, or NULL. On the way, clears the bits of timers_used whose lists have
 * become empty. */
static struct timer *earliest_timer(struct loop *loop)
{
    struct timer *first = NULL;

    for (uint32_t left = loop->timers_used; left; left &= left - 1) {
        int i = __builtin_ctz(left);
        struct timer *t = list_first(&loop->timers[i], struct timer, link);

        if (!t)
            loop->timers_used &= ~(1u << i);
        else if (!first || t->due < first->due)
            first = t;
    }
    return first;
}

/* Runs the timers that are due. A timer that their callbacks set runs in a later turn, even if it is due
 * already. */
static void fire_due_timers(struct loop *loop)
{
    struct list due;
    struct timer *t;

    list_init(&due);
    while ((t = earliest_timer(loop)) && t->due <= loop->now) {
        list_remove(&t->link);
        list_add(&due, &t->link);
    }
    while ((t = list_first(&due, struct timer, link))) {
        void (*fire)(struct timer *) = t->fire;

        list_remove(&t->link);
        fire(t);
        step_end(loop, (const void *)fire);
    }
}

/* Runs the messages in the mailbox, and goes on with the messages that those post. So a request that stays on
 * one loop takes one turn, however many calls it makes. After MESSAGES_NS the function returns, so that
 * sockets and timers aren't starved. */
static void run_posted_messages(struct loop *loop)
{
    const int64_t until = loop->step_from + MESSAGES_NS;

    do {
        for (struct msg *m = mail_take(loop), *next; m; m = next) {
            msg_fn run = m->run;

            next = m->next;
            loop->now = loop->step_from;
            run(m);
            step_end(loop, (const void *)run);
        }
    } while (!is_mailbox_empty(loop) && loop->step_from < until);
}

/* Marks the loop as asleep, and returns the time until which the loop may sleep. Returns 0 instead if the
 * loop has more work. */
static int64_t prepare_to_sleep(struct loop *loop)
{
    const struct timer *first = earliest_timer(loop);
    const bool is_timer_due = first && first->due <= loop->step_from;

    if (loop->stopping || is_timer_due)
        return 0;
    if (loop->kind != LOOP_DISK && net_has_pending_work(loop))
        return 0;
    if (!try_mark_asleep(loop))
        return 0;
    return first ? first->due : INT64_MAX;
}

/* Does the part of a turn that follows the sockets' events: messages, timers and writes. */
static void finish_turn(struct loop *loop)
{
    step_begin(loop);
    run_posted_messages(loop);
    fire_due_timers(loop);
    if (loop->kind != LOOP_DISK)
        net_flush(loop);
}

static bool has_stopped(struct loop *loop)
{
    return loop->stopping && is_mailbox_empty(loop) && (loop->kind == LOOP_DISK || net_has_no_sockets(loop));
}

static void loop_end(struct loop *loop)
{
    struct io *io = loop->io;

    if (loop->kind != LOOP_DISK)
        net_end(loop);
    if (loop->stopped)
        loop_return(loop->stopped);
    pthread_mutex_lock(&io->lock);
    if (--io->running == 0)
        ASSERT(system_wakeup_send(&io->all_stopped));
    pthread_mutex_unlock(&io->lock);
}

/* Estimates the serving loops' processor time by sampling, because reading a thread's time costs a system
 * call. After each millisecond of turns, the loop that runs at that moment is charged with all that the
 * thread has used since the last sample. */
static void charge_cpu_time(struct loop *loop, int64_t turn_ns)
{
    static thread_local int64_t turns_ns, charged_ns;

    turns_ns += turn_ns;
    if (turns_ns < NS_PER_MS)
        return;
    const int64_t used_ns = thread_cpu_ns();

    atomic_fetch_add_explicit(&loop->cpu_ns, used_ns - charged_ns, memory_order_relaxed);
    charged_ns = used_ns;
    turns_ns = 0;
}

void *loop_thread_main(void *arg)
{
    struct loop *loop = arg;

    current = loop;
    while (!has_stopped(loop)) {
        const int64_t until = prepare_to_sleep(loop);
        const int64_t began = loop->step_from;

        if (loop->kind != LOOP_DISK)
            net_wait(loop, until);
        else if (until != 0)
            word_wait(&loop->woken, until);
        finish_turn(loop);
        if (loop->kind == LOOP_SERVING)
            charge_cpu_time(loop, loop->step_from - began);
    }
    loop_end(loop);
    return NULL;
}

int64_t loop_run_shared_turn(struct loop *loop, int64_t now)
{
    int64_t until = LOOP_ENDED;

    current = loop;
    if (loop->must_poll)
        net_wait(loop, 0);
    finish_turn(loop);
    charge_cpu_time(loop, loop->step_from - now);
    if (has_stopped(loop))
        loop_end(loop);
    else if (loop->must_poll)
        until = 0;
    else
        until = prepare_to_sleep(loop);
    current = NULL;
    return until;
}

static void on_start(struct msg *msg)
{
    trim_arena_later(container_of(msg, struct loop, start));
}

static struct loop *loop_new(struct io *io, enum loop_kind kind, const char *name)
{
    struct loop *loop = heap_alloc(io->heap, sizeof(*loop));

    loop->io = io;
    loop->kind = kind;
    snprintf(loop->name, sizeof(loop->name), "%s", name);
    for (int i = 0; i < TIMER_LISTS; i++)
        list_init(&loop->timers[i]);
    if (kind != LOOP_DISK)
        net_start(loop);
    if (kind == LOOP_NET)
        net_make_wakeable(loop);
    loop_post(loop, &loop->start, on_start);
    return loop;
}

static void add_to_scheduler(struct loop *loop)
{
    struct io *io = loop->io;

    pthread_mutex_lock(&io->lock);
    if (!io->scheduler)
        io->scheduler = scheduler_new(io->heap);
    pthread_mutex_unlock(&io->lock);
    scheduler_add(io->scheduler, loop);
}

/* Starts the loop's thread, and counts the loop as running. Returns 0, or an errno value after an error. */
static int thread_start(struct loop *loop)
{
    struct io *io = loop->io;
    pthread_attr_t attr;
#ifdef __SANITIZE_THREAD__
    size_t stack = 16 * LOOP_STACK_BYTES; /* ThreadSanitizer keeps its own state there */
#else
    size_t stack = LOOP_STACK_BYTES;
#endif
    ASSERT(pthread_attr_init(&attr) == 0 && pthread_attr_setstacksize(&attr, stack) == 0);
    ASSERT(pthread_attr_setguardsize(&attr, LOOP_GUARD_BYTES) == 0);
    int error = pthread_create(&loop->thread, &attr,
                               loop->kind == LOOP_SERVING ? scheduler_thread_main : loop_thread_main, loop);
    pthread_attr_destroy(&attr);
    if (error)
        return error;
    thread_set_name(loop->thread, loop->name);
    pthread_mutex_lock(&io->lock); /* no other thread knows the loop yet, so it can't have stopped */
    list_add(&io->loops, &loop->link);
    io->running++;
    pthread_mutex_unlock(&io->lock);
    return 0;
}

struct loop *loop_start(struct io *io, enum loop_kind kind, const char *name)
{
    struct loop *loop = loop_new(io, kind, name);

    if (kind == LOOP_SERVING)
        add_to_scheduler(loop);
    int error = thread_start(loop);
    if (error)
        start_failed("a thread", error);
    return loop;
}

struct loop *loop_try_start(struct io *io, const char *name)
{
    struct loop *loop = loop_new(io, LOOP_DISK, name);

    if (thread_start(loop) == 0)
        return loop;
    heap_free(io->heap, loop);
    return NULL;
}

bool run_in_background(void *(*fn)(void *), void *arg)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, fn, arg) != 0)
        return false;
    pthread_detach(thread);
    return true;
}

static void on_stop_requested(struct msg *msg)
{
    struct loop *loop = container_of(msg, struct loop, stop);

    loop->stopping = true;
    if (loop->kind != LOOP_DISK)
        net_close_all(loop);
}

void loop_stop(struct loop *loop, struct msg *call)
{
    ASSERT(!call || call->caller != loop);
    loop->stopped = call;
    loop_post(loop, &loop->stop, on_stop_requested);
}
