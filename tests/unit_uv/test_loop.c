#include "base/call.h"
#include "base/trace.h"
#include "world.h"
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { SENDERS = 3, EACH = 20000 };

static struct io *io;
static struct loop *loop, *others[SENDERS];

struct numbered {
    struct msg msg;
    int sender, number;
};

static struct numbered sent[SENDERS][EACH];
static int next_of[SENDERS], arrived;
static struct call calls[SENDERS], again;

static void numbered_run(struct msg *msg)
{
    struct numbered *m = container_of(msg, struct numbered, msg);

    CHECK_EQ(m->number, next_of[m->sender]++);
    if (++arrived == SENDERS * EACH)
        loop_stop(loop, NULL);
}

static void send_all(void *arg)
{
    int k = (int)(intptr_t)arg;

    for (int j = 0; j < EACH; j++) {
        sent[k][j] = (struct numbered){.sender = k, .number = j};
        loop_post(loop, &sent[k][j].msg, numbered_run);
    }
    loop_stop(others[k], NULL);
}

static const enum loop_kind kinds[] = {LOOP_NET, LOOP_DISK, LOOP_SERVING};

/* Each sender posts all of its messages to a loop of that kind, and they arrive in order. */
static void all_arrive(enum loop_kind kind, void (*posts)(void *k))
{
    io = io_uv_new();
    loop = loop_start(io, kind, "to");
    for (int k = 0; k < SENDERS; k++)
        others[k] = loop_start(io, k % 2 ? LOOP_NET : LOOP_DISK, "from");
    for (int k = 0; k < SENDERS; k++)
        call_post(others[k], &calls[k], posts, (void *)(intptr_t)k);
    io_uv_run(io);
    CHECK_EQ(arrived, SENDERS * EACH);
    io_uv_drop(io);
}

/* When several threads post messages to one event loop, each sender's messages run in the order posted, and none is lost. */
TEST_EACH(loop, messages_keep_a_senders_order, kinds)
{
    all_arrive(*row, send_all);
}

static void post_mixed(void *arg)
{
    int k = (int)(intptr_t)arg;

    for (int j = 0; j < EACH; j++) {
        sent[k][j] = (struct numbered){.sender = k, .number = j};
        (j % 3 ? loop_post_quietly : loop_post)(loop, &sent[k][j].msg, numbered_run);
    }
    loop_wake(loop);
    loop_stop(others[k], NULL);
}

/* Messages posted to an event loop in quiet (no wake-up) mode stay in order with normal messages, and all have run once the loop is
 * woken. */
TEST_EACH(loop, quiet_messages_stay_in_order, kinds)
{
    all_arrive(*row, post_mixed);
}

static void quiet_run(struct msg *msg)
{
    loop_stop(loop, NULL);
}

static void wake_for_quiet(void *arg)
{
    loop_stop(others[0], NULL);
    loop_post_quietly(loop, &calls[1].msg, quiet_run);
    loop_wake(loop);
}

/* If a message was posted to an event loop in quiet (no wake-up) mode, loop_wake() makes it run, whether the loop is asleep or about to
 * sleep. */
TEST_EACH(loop, loop_wake_runs_a_quiet_message, kinds)
{
    for (int n = 0; n < 200; n++) {
        io = io_uv_new();
        loop = loop_start(io, *row, "to");
        others[0] = loop_start(io, LOOP_DISK, "from");
        call_post(others[0], &calls[0], wake_for_quiet, NULL);
        io_uv_run(io);
        io_uv_drop(io);
    }
}

static struct timer timers[7];
static char fired[16];

static void timer_fired(struct timer *t)
{
    size_t n = strlen(fired);

    CHECK(loop_now(loop) >= t->due);
    fired[n] = (char)('a' + (t - timers));
    if (t == &timers[0])
        timer_stop(&timers[5]);
    if (t == &timers[3])
        loop_stop(loop, NULL);
}

static void set_timers(void *arg)
{
    static const int ms[7] = {5, 1, 40, 60, 0, 30, 50};

    for (int k = 0; k < 7; k++) {
        timers[k].fire = timer_fired;
        timer_set(loop, &timers[k], loop_now(loop) + ms[k] * NS_PER_MS);
    }
    timer_set(loop, &timers[2], loop_now(loop) + 20 * NS_PER_MS); /* moved */
}

/* Timers fire in the order of their due times and never early. A moved timer fires at its new time, and a stopped timer doesn't fire. */
TEST_EACH(loop, timers_fire_in_order, kinds)
{
    world_run(*row, set_timers, &io, &loop);
    CHECK_STR(fired, "ebacgd");
}

static void set_timer_for_now(struct timer *t)
{
    if (t == &timers[2]) {
        loop_stop(loop, NULL);
        return;
    }
    t[1].fire = set_timer_for_now;
    timer_set(loop, &t[1], loop_now(loop));
}

static void begin_due_timers(void *arg)
{
    set_timer_for_now(&timers[0]);
}

/* A timer that is already due when its loop would go to sleep fires, although nothing else wakes the loop. */
TEST_EACH(loop, a_due_timer_needs_no_other_event, kinds)
{
    world_run(*row, begin_due_timers, &io, &loop);
}

static int rounds;

static void ping(void *arg);

static void pong(void *arg)
{
    call_post(loop, &again, ping, NULL);
}

static void other_stopped(void *arg)
{
    loop_stop(loop, NULL);
}

static void ping(void *arg)
{
    if (rounds-- > 0)
        call_post(others[0], &again, pong, NULL);
    else
        loop_stop(others[0], call_begin(loop, &calls[1].msg, call_run));
}

static void hop(int n)
{
    io = io_uv_new();
    loop = loop_start(io, LOOP_NET, "net");
    others[0] = loop_start(io, LOOP_DISK, "disk");
    calls[1] = (struct call){.fn = other_stopped};
    rounds = n;
    call_post(loop, &calls[0], ping, NULL);
    io_uv_run(io);
    io_uv_drop(io);
}

/* Two loops that exchange messages never miss a wake-up, however often they sleep in between. */
TEST(loop, never_misses_a_wakeup)
{
    hop(1000);
}

static void on_stop_signal(void *arg)
{
    printf("stop\n");
    fflush(stdout);
    loop_stop(loop, NULL);
}

static void await_signal(void *arg)
{
    calls[0] = (struct call){.fn = on_stop_signal};
    if (arg == NULL)
        io_on_stop(io, loop, &calls[0].msg, call_run);
    CHECK(kill(getpid(), SIGTERM) == 0);
}

/* SIGTERM posts the message registered with io_on_stop(), and the process ends once its loops have stopped. */
TEST(loop, sigterm_asks_for_a_stop)
{
    world_run(LOOP_DISK, await_signal, &io, &loop);
}

/* Without io_on_stop(), SIGTERM kills the process as usual. */
TEST(loop, sigterm_kills_without_a_handler)
{
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        io = io_uv_new();
        loop = loop_start(io, LOOP_DISK, "test");
        call_post(loop, &calls[1], await_signal, io);
        io_uv_run(io);
        _exit(0);
    }
    CHECK(waitpid(pid, &status, 0) == pid && WIFSIGNALED(status));
    CHECK_EQ(WTERMSIG(status), SIGTERM);
}

/* If stderr isn't read, io_log() drops and counts lines instead of blocking. */
TEST(loop, log_drops_rather_than_waits)
{
    int fds[2], n = 0;
    char line[1000], text[4096];
    bool counted = false;

    memset(line, 'x', sizeof(line));
    CHECK(pipe(fds) == 0 && dup2(fds[1], STDERR_FILENO) == STDERR_FILENO);
    close(fds[1]);
    io = io_uv_new();
    for (int k = 0; k < 1000; k++)
        io_log(io, 6, slice_of(line, sizeof(line)));
    pid_t reader = fork();
    if (reader == 0) {
        close(STDERR_FILENO);
        FILE *f = fdopen(fds[0], "r");
        while (fgets(text, sizeof(text), f)) {
            counted |= strstr(text, "lines were dropped here") != NULL;
            n++;
        }
        _exit(counted && n > 64 && n < 500 ? 0 : 1);
    }
    io_uv_drop(io);
    close(STDERR_FILENO);
    int status;
    CHECK(waitpid(reader, &status, 0) == reader && WIFEXITED(status));
    CHECK_EQ(WEXITSTATUS(status), 0);
}

/* io_log_always() drops no log line while nobody reads stderr. io_log_progress() shows the backlog. */
TEST(loop, log_always_keeps_every_line)
{
    int fds[2], logged = 0, status;
    char line[1000], text[4096];

    memset(line, 'x', sizeof(line));
    CHECK(pipe2(fds, O_NONBLOCK) == 0 && dup2(fds[1], STDERR_FILENO) == STDERR_FILENO);
    close(fds[1]);
    io = io_uv_new();
    for (; logged < 10000; logged++)
        io_log_always(io, 6, slice_of(line, sizeof(line)));
    CHECK(io_log_progress(io).added == 10000 && io_log_progress(io).written < 2000);
    pid_t reader = fork();
    if (reader == 0) {
        int n = 0;
        close(STDERR_FILENO);
        (void)fcntl(fds[0], F_SETFL, 0);
        for (FILE *f = fdopen(fds[0], "r"); fgets(text, sizeof(text), f);)
            n++;
        _exit(n == logged ? 0 : 1);
    }
    while (io_log_progress(io).written < 10000)
        usleep(1000);
    io_uv_drop(io);
    close(STDERR_FILENO);
    CHECK(waitpid(reader, &status, 0) == reader && WIFEXITED(status));
    CHECK_EQ(WEXITSTATUS(status), 0);
}

/* io_random() returns different bytes each time, the boot id is constant, and the wall clock is plausible. */
TEST(loop, random_boot_id_and_wall_clock)
{
    uint8_t a[16], b[16];

    io = io_uv_new();
    io_random(io, a, 16);
    io_random(io, b, 16);
    CHECK(memcmp(a, b, 16) != 0);
    io_boot_id(io, a);
    io_boot_id(io, b);
    CHECK(memcmp(a, b, 16) == 0 && memcmp(a, (uint8_t[16]){0}, 16) != 0);
    CHECK(io_wall_ms(io) > 1700000000000);
    io_uv_drop(io);
}

static void work(void *arg)
{
    struct timespec until = {.tv_nsec = (intptr_t)arg * NS_PER_MS};

    (void)nanosleep(&until, NULL);
}

static uint64_t stalls_logged(enum loop_kind kind)
{
    uint64_t reported;

    io = io_uv_new();
    loop = loop_start(io, kind, "loop");
    call_post(loop, &calls[0], work, (void *)0);
    call_post(loop, &calls[1], work, (void *)5);
    call_post(loop, &calls[2], work, (void *)0);
    loop_stop(loop, NULL);
    io_uv_run(io);
    reported = trace_count(io_trace(io), TR_loop_stalled);
    io_uv_drop(io);
    return reported;
}

/* A callback that blocks its event loop for more than 2 ms is logged, and shorter callbacks aren't. */
TEST_EACH(loop, a_long_callback_is_logged, kinds)
{
    uint64_t reported = 0;

    for (int i = 0; i < 50 && reported != 1; i++) {
        reported = stalls_logged(*row);
        CHECK(reported >= 1);
    }
    CHECK_EQ(reported, 1);
}
