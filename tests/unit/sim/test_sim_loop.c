#include "base/call.h"
#include "base/check.h"
#include "base/system/io_uv.h"
#include "tests/check.h"
#include "tests/sim/sim.h"
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

/* Messages in order: a sender on one loop, a receiver on another. */
struct order {
    struct loop *to;
    struct msg msgs[50];
    int received;
};

static struct order *current_order;

static void order_received(struct msg *msg)
{
    CHECK_EQ(msg - current_order->msgs, current_order->received);
    current_order->received++;
}

static void order_send(struct loop *loop, void *arg)
{
    struct order *o = arg;

    for (int i = 0; i < 50; i++) {
        loop_post(o->to, &o->msgs[i], order_received);
        CHECK_EQ(o->received, 0); /* no message runs inside loop_post() */
    }
}

/* Messages that one sender posts to a simulated event loop run in the order posted, and never synchronously inside loop_post(). */
TEST(sim, messages_run_in_order)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    struct order o = {.to = loop_start(io, LOOP_NET, "to")};

    current_order = &o;
    CHECK(sim_call(s, io, LOOP_DISK, order_send, &o));
    (void)sim_run(s, NULL, NULL, 1000000000);
    CHECK_EQ(o.received, 50);
    sim_drop(s);
}

static void quiet_send(struct loop *loop, void *arg)
{
    struct order *o = arg;

    for (int i = 0; i < 50; i++) {
        if (i < 49)
            loop_post_quietly(o->to, &o->msgs[i], order_received);
    }
}

static void waking_send(struct loop *loop, void *arg)
{
    loop_post(current_order->to, &current_order->msgs[49], order_received);
}

/* A message posted to an idle event loop in quiet (no wake-up) mode waits there. It runs when the next normal message wakes the loop. */
TEST(sim, quiet_messages_dont_wake_a_loop)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    struct order o = {.to = loop_start(io, LOOP_NET, "to")};

    current_order = &o;
    CHECK(sim_call(s, io, LOOP_DISK, quiet_send, &o));
    (void)sim_run(s, NULL, NULL, 1000000000);
    CHECK_EQ(o.received, 0);
    CHECK(sim_call(s, io, LOOP_DISK, waking_send, &o));
    (void)sim_run(s, NULL, NULL, 1000000000);
    CHECK_EQ(o.received, 50);
    sim_drop(s);
}

struct timers {
    struct timer timer[4];
    struct loop *loop;
    char fired[8];
};

static struct timers *current_timers;

static void timer_fired(struct timer *timer)
{
    int i = (int)(timer - current_timers->timer);

    CHECK(loop_now(current_timers->loop) >= timer->due);
    current_timers->fired[strlen(current_timers->fired)] = (char)('0' + i);
    if (i == 0)
        timer_stop(&current_timers->timer[1]);
}

static void timers_set(struct loop *loop, void *arg)
{
    struct timers *t = arg;

    t->loop = loop;
    for (int i = 0; i < 4; i++) {
        t->timer[i].fire = timer_fired;
        timer_set(loop, &t->timer[i], loop_now(loop) + 1000000 * (i + 1));
    }
    timer_set(loop, &t->timer[3], loop_now(loop) + 2500000);
}

/* Timers fire in the order of their most recently set due times. A stopped timer doesn't fire. */
TEST(sim, timers_fire_by_due_time)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    struct timers t = {0};

    current_timers = &t;
    CHECK(sim_call(s, io, LOOP_NET, timers_set, &t));
    (void)sim_run(s, NULL, NULL, 1000000000);
    CHECK_STR(t.fired, "032");
    sim_drop(s);
}

/* A NET loop that ticks while a DISK loop of the same node waits for its disk. */
struct ticks {
    struct loop *net;
    struct msg start;
    struct timer timer;
    int n, n_during;
};

static void tick(struct timer *timer)
{
    struct ticks *t = container_of(timer, struct ticks, timer);

    t->n++;
    timer_set(t->net, timer, loop_now(t->net) + 1000000);
}

static void ticks_start(struct msg *msg)
{
    struct ticks *t = container_of(msg, struct ticks, start);

    t->timer.fire = tick;
    tick(&t->timer);
}

static struct io *ticks_io;

static void slow_call(struct loop *loop, void *arg)
{
    struct ticks *t = arg;
    int64_t now = loop_now(loop);
    int before = t->n;

    CHECK_OK(dir_make(ticks_io, "/d"));
    t->n_during = t->n - before;
    CHECK_EQ(loop_now(loop), now); /* a loop's time stands still inside a callback */
}

/* While a stalled simulated disk blocks a node's disk thread, the node's network event loop keeps running. */
TEST(sim, disk_stall_does_not_block_network_loops)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    struct ticks t = {.net = loop_start(io, LOOP_NET, "net")};

    ticks_io = io;
    loop_post(t.net, &t.start, ticks_start);
    sim_disk_stall(s, 1, 500000000);
    CHECK(sim_call(s, io, LOOP_DISK, slow_call, &t));
    CHECK(t.n_during > 400);
    CHECK(sim_now(s) >= 500000000);
    sim_drop(s);
}

static void stopped(struct msg *msg)
{
    msg->run = NULL;
}

static void stop_loops(struct loop *loop, void *arg)
{
    struct ticks *t = arg;

    loop_stop(t->net, call_begin(loop, &t->start, stopped));
}

/* loop_stop() stops a simulated event loop and reports completion once. The node's process can exit after its loops have stopped. */
TEST(sim, loops_stop_and_nodes_exit)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    struct ticks t = {.net = loop_start(io, LOOP_NET, "net")};

    CHECK(sim_call(s, io, LOOP_DISK, stop_loops, &t));
    (void)sim_run(s, NULL, NULL, 1000000000);
    CHECK(t.start.run == NULL);
    sim_exit(s, 1);
    CHECK(!sim_up(s, 1));
    sim_drop(s);
}

static uint64_t hash_of_run(uint64_t seed, size_t junk)
{
    void *p = malloc(junk);
    struct sim *s = sim_new(seed);
    struct io *io = sim_node(s, 1);
    struct ticks t = {.net = loop_start(io, LOOP_NET, "net")};

    ticks_io = io;
    loop_post(t.net, &t.start, ticks_start);
    CHECK(sim_call(s, io, LOOP_DISK, slow_call, &t));
    (void)sim_run(s, NULL, NULL, 1000000000);
    uint64_t hash = sim_trace_hash(s);
    sim_drop(s);
    free(p);
    return hash;
}

/* Two simulations with the same random seed produce the same event trace, regardless of memory addresses. A different seed produces a
 * different trace. */
TEST(sim, same_seed_same_trace)
{
    CHECK(hash_of_run(7, 10) == hash_of_run(7, 1000000));
    CHECK(hash_of_run(7, 10) != hash_of_run(8, 10));
}

/* Each of these misuses must abort the process. */
static void misuse_file_on_net(struct loop *loop, void *arg)
{
    (void)dir_make(arg, "/d");
}

static void misuse_sock_on_disk(struct loop *loop, void *arg)
{
    struct listener l = {0};
    struct addr at = sim_addr(1, 0);

    (void)sock_listen(loop, &l, &at);
}

static void misuse_post_twice(struct loop *loop, void *arg)
{
    static struct msg m;

    loop_post(loop, &m, stopped);
    loop_post(loop, &m, stopped);
}

static const struct misuse {
    enum loop_kind kind;
    void (*fn)(struct loop *loop, void *arg);
} misuses[] = {
    {LOOP_NET, misuse_file_on_net},
    {LOOP_DISK, misuse_sock_on_disk},
    {LOOP_DISK, misuse_post_twice},
};

/* The simulator aborts on misuse of the I/O API: a file call on a network loop, a socket call on a disk loop, or posting a message that is
 * already queued. */
TEST_EACH(sim, forbidden_io_calls_fail_an_assertion, misuses)
{
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        fclose(stderr);
        signal(SIGABRT, SIG_DFL);
        struct sim *s = sim_new(1);
        struct io *io = sim_node(s, 1);
        (void)sim_call(s, io, row->kind, row->fn, io);
        _exit(0);
    }
    CHECK(waitpid(pid, &status, 0) == pid);
    CHECK(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

static void use_more_stack_than_a_loop_has(struct loop *loop, void *arg)
{
    volatile size_t size = LOOP_STACK_BYTES; /* of a constant size, clang keeps only the byte that is used */
    volatile char *deep = __builtin_alloca(size);

    deep[0] = 1;
}

static const enum loop_kind loop_kinds[] = {LOOP_NET, LOOP_DISK};

/* The simulation aborts if a callback uses more stack than an event loop's thread has in production. */
TEST_EACH(sim, stack_overflow_is_detected, loop_kinds)
{
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        fclose(stderr);
        signal(SIGSEGV, SIG_DFL);
        struct sim *s = sim_new(1);
        (void)sim_call(s, sim_node(s, 1), *row, use_more_stack_than_a_loop_has, NULL);
        _exit(0);
    }
    CHECK(waitpid(pid, &status, 0) == pid);
    CHECK(WIFSIGNALED(status) && WTERMSIG(status) == SIGSEGV);
}
