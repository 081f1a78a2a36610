/* The serving loops share their threads. A test that would fail here hangs, and the runner ends it. */
#include "world.h"
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { LOOPS = 16 };

static struct io *io;
static struct loop *loops[LOOPS];
static struct call calls[LOOPS];

static void start_loops(void)
{
    io = io_uv_new();
    for (int i = 0; i < LOOPS; i++)
        loops[i] = loop_start(io, LOOP_SERVING, "serving");
}

static void post_to_each(void (*fn)(void *index))
{
    for (intptr_t i = 0; i < LOOPS; i++)
        call_post(loops[i], &calls[i], fn, (void *)i);
}

static void stop_loops(void)
{
    for (int i = 0; i < LOOPS; i++)
        loop_stop(loops[i], NULL);
    io_uv_run(io);
    io_uv_drop(io);
}

/* ---- callbacks that block ---- */

static pthread_barrier_t meeting;

static void meet(void *index)
{
    pthread_barrier_wait(&meeting);
}

static void run_all_loops_at_once(void)
{
    CHECK_EQ(pthread_barrier_init(&meeting, NULL, LOOPS + 1), 0);
    post_to_each(meet);
    meet(NULL);
}

/* 16 serving loops whose callbacks block all run at once. */
TEST(scheduler, blocked_loops_all_run_at_once)
{
    start_loops();
    run_all_loops_at_once();
    stop_loops();
}

static sem_t happened, done;
static struct timer timer;
static struct sock sock;
static int pair[2];

static void on_message(void *arg)
{
    sem_post(&happened);
}

static void on_timer(struct timer *t)
{
    sem_post(&happened);
}

static void on_open(struct sock *s)
{
    sem_post(&done);
}

static struct slice get_buffer(struct sock *s)
{
    static char buffer[1];

    return slice_of(buffer, sizeof(buffer));
}

static void on_received(struct sock *s, size_t len)
{
    sem_post(&happened);
}

static void on_closed(struct sock *s, enum err why)
{
}

static void adopt_socket(void *arg)
{
    static const struct sock_ops ops = {on_open, get_buffer, on_received, on_closed};

    sock_adopt(loops[1], &sock, &ops, io_uv_socket_ticket(io, pair[0]));
}

static void set_timer(void *arg)
{
    timer.fire = on_timer;
    timer_set(loops[2], &timer, loop_now(loops[2]) + 5 * NS_PER_MS);
}

static void cause_events_and_block(void *arg)
{
    call_post(loops[2], &calls[2], set_timer, NULL);
    sem_wait(&happened);
    CHECK_EQ(write(pair[1], "x", 1), 1);
    sem_wait(&happened);
    call_post(loops[3], &calls[3], on_message, NULL);
    sem_wait(&happened);
    sem_post(&done);
}

/* While a callback blocks, the other loops get their timers, their sockets' bytes, and the messages which that callback has posted. */
TEST(scheduler, a_blocked_loop_holds_up_no_other)
{
    CHECK(sem_init(&happened, 0, 0) == 0 && sem_init(&done, 0, 0) == 0);
    CHECK_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    start_loops();
    call_post(loops[1], &calls[1], adopt_socket, NULL);
    sem_wait(&done);
    call_post(loops[0], &calls[0], cause_events_and_block, NULL);
    sem_wait(&done);
    stop_loops();
    close(pair[1]);
}

/* ---- light load ---- */

enum { HOPS_ON_ONE_THREAD = 5 * LOOPS };

static pthread_t last_thread;
static int hops_on_last_thread;

static void hop(void *index);

static void begin_next_round(struct timer *t)
{
    hop(0);
}

/* A message goes through all loops, and the first loop waits a millisecond before the next round. */
static void hop(void *index)
{
    const intptr_t next = (intptr_t)index + 1;

    hops_on_last_thread = pthread_equal(last_thread, pthread_self()) ? hops_on_last_thread + 1 : 0;
    last_thread = pthread_self();
    if (hops_on_last_thread == HOPS_ON_ONE_THREAD)
        sem_post(&done);
    else if (next <= LOOPS)
        call_post(loops[next % LOOPS], &calls[0], hop, (void *)next);
    else
        timer_set(loops[0], &timer, loop_now(loops[0]) + NS_PER_MS);
}

/* Once the work that needed all threads has gone, one thread serves all loops again. */
TEST(scheduler, threads_leave_when_the_work_has_gone)
{
    CHECK_EQ(sem_init(&done, 0, 0), 0);
    timer.fire = begin_next_round;
    start_loops();
    run_all_loops_at_once();
    call_post(loops[0], &calls[0], hop, 0);
    sem_wait(&done);
    stop_loops();
}

/* ---- loops that change threads ---- */

enum { TRAVELLERS = 8, STEPS = 5000 };

static struct traveller {
    struct call call;
    struct timer timer;
    uint32_t random;
    int at, steps;
} travellers[TRAVELLERS];
static int visits[LOOPS]; /* not atomic, so ThreadSanitizer reports a hand-over that orders nothing */
static atomic_bool is_running[LOOPS];

static void visit(void *arg);

static void travel_on(struct timer *t)
{
    struct traveller *v = container_of(t, struct traveller, timer);

    v->at = (int)(v->random >> 8) % LOOPS;
    call_post(loops[v->at], &v->call, visit, v);
}

/* Now and then it blocks for so long that threads join, or waits for a timer so that threads leave. */
static void visit(void *arg)
{
    struct traveller *v = arg;

    CHECK(!atomic_exchange_explicit(&is_running[v->at], true, memory_order_relaxed));
    visits[v->at]++;
    v->random = v->random * 1664525 + 1013904223;
    const uint32_t fate = v->random >> 22;
    if (fate == 0)
        usleep(3000);
    atomic_store_explicit(&is_running[v->at], false, memory_order_relaxed);
    if (++v->steps == STEPS)
        sem_post(&done);
    else if (fate < 20)
        timer_set(loops[v->at], &v->timer, loop_now(loops[v->at]) + fate * NS_PER_MS / 4);
    else
        travel_on(&v->timer);
}

/* While threads join and leave, a loop never runs on two of them, and misses no message and no timer. */
TEST(scheduler, a_loop_runs_on_one_thread_at_a_time)
{
    int all_visits = 0;

    CHECK_EQ(sem_init(&done, 0, 0), 0);
    start_loops();
    for (int i = 0; i < TRAVELLERS; i++) {
        travellers[i] = (struct traveller){.timer.fire = travel_on, .random = (uint32_t)i};
        travel_on(&travellers[i].timer);
    }
    for (int i = 0; i < TRAVELLERS; i++)
        sem_wait(&done);
    stop_loops();
    for (int i = 0; i < LOOPS; i++)
        all_visits += visits[i];
    CHECK_EQ(all_visits, TRAVELLERS * STEPS);
}

/* ---- processor time ---- */

enum { WORK_NS = 50 * NS_PER_MS };

static void compute_or_sleep(void *index)
{
    const clock_t end = clock() + WORK_NS / (NS_PER_S / CLOCKS_PER_SEC);

    while (index == (void *)0 && clock() < end)
        continue;
    if (index == (void *)1)
        usleep(WORK_NS / 1000);
}

/* A loop is charged the processor time of its callbacks, whichever thread has run them, and not the time for which they have waited. */
TEST(scheduler, a_loop_counts_its_own_processor_time)
{
    start_loops();
    post_to_each(compute_or_sleep);
    for (int i = 0; i < LOOPS; i++)
        loop_stop(loops[i], NULL);
    io_uv_run(io);
    CHECK(loop_cpu_ns(loops[0]) > WORK_NS / 2 && loop_cpu_ns(loops[1]) < WORK_NS / 2);
    io_uv_drop(io);
}
