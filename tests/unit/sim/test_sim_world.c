/* Tests the simulated faults: pauses, one-way partitions, slow and lossy links, slow disks and clock jumps. */
#include "pair.h"

static void read_time(struct loop *loop, void *arg)
{
    *(int64_t *)arg = loop_now(loop);
}

/* While a simulated process is paused (as by SIGSTOP), it runs no code, but its kernel still accepts TCP connections. After it resumes, it
 * receives all the data sent to it. */
TEST(sim, kernel_accepts_connections_for_a_paused_process)
{
    struct pair p;

    pair_begin(&p, 1);
    CHECK(sim_call(p.s, p.io[2], LOOP_NET, pair_listen_now, &p));
    sim_pause(p.s, 2, true);
    CHECK(sim_call(p.s, p.io[1], LOOP_NET, pair_dial_now, &p));
    pair_run_ms(&p, 100000);
    CHECK(sim_paused(p.s, 2) && p.opened && !p.adopted && !p.sent && !p.sender_closed);
    sim_pause(p.s, 2, false);
    pair_run_ms(&p, 10000);
    CHECK(p.adopted && p.sent && p.n_got == BYTES && memcmp(p.bytes, p.got, BYTES) == 0);
    pair_end(&p);
}

/* While a sender is paused, its kernel still sends the data that is already buffered, and nothing more. */
TEST(sim, a_paused_sender_sends_what_its_kernel_holds)
{
    struct pair p;
    size_t got;

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    sim_pause(p.s, 1, true);
    pair_resume_reading(&p);
    pair_run_ms(&p, 10000);
    got = p.n_got;
    CHECK(got > 100 && got < BYTES && !p.sent);
    pair_run_ms(&p, 10000);
    CHECK_EQ(p.n_got, got);
    sim_pause(p.s, 1, false);
    pair_run_ms(&p, 10000);
    CHECK(p.sent && p.n_got == BYTES);
    pair_end(&p);
}

static void on_timer(struct timer *t)
{
    t->fire = NULL;
}

static void set_timer(struct loop *loop, void *arg)
{
    timer_set(loop, arg, loop_now(loop) + 1000000);
}

/* The timers of a paused process fire only after it resumes. */
TEST(sim, timers_of_a_paused_process_fire_late)
{
    struct sim *s = sim_new(1);
    struct timer t = {.fire = on_timer};
    struct io *io = sim_node(s, 1);

    CHECK(sim_call(s, io, LOOP_NET, set_timer, &t));
    sim_pause(s, 1, true);
    (void)sim_run(s, NULL, NULL, 1000000000);
    CHECK(t.fire != NULL);
    sim_pause(s, 1, false);
    (void)sim_run(s, NULL, NULL, 1000000);
    CHECK(t.fire == NULL);
    sim_drop(s);
}

struct syncing {
    struct io *io;
    struct file *file;
    struct msg msg;
    int n; /* syncs that have returned */
};

static void sync_prepare(struct loop *loop, void *arg)
{
    struct syncing *y = arg;

    CHECK_OK(file_open(y->io, "/f", FILE_WRITE | FILE_CREATE, &y->file));
}

static void sync_one(struct msg *msg)
{
    struct syncing *y = container_of(msg, struct syncing, msg);

    CHECK_OK(file_sync(&y->file, 1));
    y->n++;
}

/* If a simulated process is paused (as by SIGSTOP) during an fsync, the call returns only when the process resumes, and never if it is
 * killed first. */
TEST(sim, a_file_call_waits_for_a_paused_process)
{
    for (int kill = 0; kill < 2; kill++) {
        struct sim *s = sim_new(1);
        struct syncing y = {.io = sim_node(s, 1)};
        struct loop *loop = loop_start(y.io, LOOP_DISK, "disk");

        CHECK(sim_call(s, y.io, LOOP_DISK, sync_prepare, &y));
        loop_post(loop, &y.msg, sync_one);
        (void)sim_run(s, NULL, NULL, 20000); /* the loop is now inside file_sync() */
        sim_pause(s, 1, true);
        (void)sim_run(s, NULL, NULL, 1000000000);
        CHECK_EQ(y.n, 0);
        if (kill)
            sim_crash(s, 1, SIM_PROCESS);
        else
            sim_pause(s, 1, false);
        (void)sim_run(s, NULL, NULL, 1000000000);
        CHECK_EQ(y.n, !kill);
        sim_drop(s);
    }
}

/* sim_disk_speed() slows down the disk of the given machine and of no other. */
TEST(sim, disk_speed_applies_to_one_machine)
{
    const struct sim_range slow = {50000000, 60000000};

    for (int slowed = 0; slowed < 2; slowed++) {
        struct sim *s = sim_new(1);
        struct syncing y = {.io = sim_node(s, 1)};
        struct loop *loop = loop_start(y.io, LOOP_DISK, "disk");

        CHECK(sim_call(s, y.io, LOOP_DISK, sync_prepare, &y));
        sim_disk_speed(s, slowed ? 1 : 2, &slow);
        loop_post(loop, &y.msg, sync_one);
        (void)sim_run(s, NULL, NULL, 49000000);
        CHECK_EQ(y.n, !slowed);
        (void)sim_run(s, NULL, NULL, 12000000);
        CHECK_EQ(y.n, 1);
        sim_drop(s);
    }
}

/* If a network partition blocks only the direction that carries the TCP acknowledgments, bytes arrive until the window is full, and then
 * the sender times out. */
TEST(sim, partitioned_return_path_stops_the_sender)
{
    struct pair p;
    size_t got;

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    sim_partition(p.s, 2, 1, true);
    pair_resume_reading(&p);
    pair_run_ms(&p, 5000);
    got = p.n_got;
    CHECK(got > 100 && got < BYTES && !p.sent && !p.sender_closed);
    pair_run_ms(&p, 60000);
    CHECK_EQ(p.n_got, got);
    CHECK(p.sender_closed && p.sender_why == E_TIMEOUT && !p.reader_closed);
    pair_end(&p);
}

/* If a one-way network partition that blocks TCP acknowledgments ends before the sender times out, all bytes arrive. */
TEST(sim, healed_return_path_loses_nothing)
{
    struct pair p;

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    sim_partition(p.s, 2, 1, true);
    pair_resume_reading(&p);
    pair_run_ms(&p, 5000);
    sim_partition(p.s, 2, 1, false);
    pair_run_ms(&p, 10000);
    CHECK(p.sent && p.n_got == BYTES && memcmp(p.bytes, p.got, BYTES) == 0);
    pair_end(&p);
}

/* Bytes held up by a network partition never arrive once the sender's connection has timed out, even after the partition ends. */
TEST(sim, timed_out_bytes_never_arrive)
{
    struct pair p;
    size_t got;

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    sim_partition(p.s, 1, 2, true);
    pair_resume_reading(&p);
    pair_run_ms(&p, 60000);
    CHECK(p.sender_closed && p.sender_why == E_TIMEOUT && !p.reader_closed);
    got = p.n_got;
    CHECK(got < BYTES);
    sim_heal(p.s);
    pair_run_ms(&p, 60000);
    CHECK(p.n_got == got && !p.reader_closed);
    pair_end(&p);
}

static int64_t transfer_ms(const struct sim_link *link)
{
    struct pair p;
    int64_t ms;

    pair_begin(&p, 1);
    if (link)
        sim_link(p.s, 1, 2, link);
    pair_dial(&p);
    for (ms = 0; ms < 100000 && p.n_got < BYTES && !p.sender_closed; ms += 10)
        pair_run_ms(&p, 10);
    ms = p.n_got == BYTES ? ms : -1;
    pair_end(&p);
    return ms;
}

/* Each direction of a simulated network link has its own latency, bandwidth and rate of connection resets. */
TEST(sim, links_follow_their_settings)
{
    const struct sim_link far = {.net = {200000000, 200000000}};
    const struct sim_link narrow = {.net = {20000, 60000}, .bytes_per_s = BYTES / 4};
    const struct sim_link broken = {.net = {20000, 60000}, .reset_ppm = 1000000};

    CHECK(transfer_ms(NULL) >= 0 && transfer_ms(NULL) < 200);
    CHECK(transfer_ms(&far) > 1000);
    CHECK(transfer_ms(&narrow) >= 3900 && transfer_ms(&narrow) < 6000);
    CHECK_EQ(transfer_ms(&broken), -1);
}

/* A simulated network link that was set to reset every connection works again after sim_calm() (ends random faults) or sim_heal() (restores
 * the network). */
TEST(sim, link_works_again_after_faults_are_ended)
{
    const struct sim_link broken = {.net = {20000, 60000}, .reset_ppm = 1000000};

    for (int heal = 0; heal < 2; heal++) {
        struct pair p;

        pair_begin(&p, 1);
        sim_link(p.s, 1, 2, &broken);
        if (heal)
            sim_heal(p.s);
        else
            sim_calm(p.s);
        pair_dial(&p);
        pair_run_ms(&p, 10000);
        CHECK_EQ(p.n_got, BYTES);
        pair_end(&p);
    }
}

/* Bytes that a simulated network stall has already delayed keep their delay after fault injection is turned off. sim_delayed_until()
 * reports when they will arrive. */
TEST(sim, bytes_in_flight_stay_delayed)
{
    for (uint64_t seed = 1; seed < 20; seed++) {
        const struct sim_link stalls = {.net = {20000, 60000}, .stall_ppm = 1000000};
        struct pair p;
        int64_t until;
        size_t n_got;

        pair_begin(&p, seed);
        sim_link(p.s, 1, 2, &stalls);
        pair_dial(&p);
        for (int n = 0; n < 1000 && sim_delayed_until(p.s) < sim_now(p.s) + 1000000; n++)
            (void)sim_run(p.s, NULL, NULL, 100000);
        sim_calm(p.s);
        sim_heal(p.s);
        until = sim_delayed_until(p.s);
        CHECK(until >= sim_now(p.s) + 1000000);
        (void)sim_run(p.s, NULL, NULL, until - sim_now(p.s) - 1);
        n_got = p.n_got;
        (void)sim_run(p.s, NULL, NULL, 100000); /* the last delayed bytes arrive */
        CHECK(p.n_got > n_got);
        pair_run_ms(&p, 10000);
        CHECK_EQ(p.n_got, BYTES);
        CHECK_EQ(sim_delayed_until(p.s), sim_now(p.s));
        pair_end(&p);
    }
}

/* A connection to a killed process is refused at once, and one to a paused process succeeds. A machine without power is silent. */
TEST(sim, connect_distinguishes_kill_pause_and_power_loss)
{
    struct pair p;

    pair_begin(&p, 1);
    CHECK(sim_call(p.s, p.io[2], LOOP_NET, pair_listen_now, &p));
    sim_crash(p.s, 2, SIM_PROCESS);
    CHECK(sim_call(p.s, p.io[1], LOOP_NET, pair_dial_now, &p));
    pair_run_ms(&p, 2);
    CHECK(p.sender_closed && p.sender_why == E_REFUSED);
    p.sender_closed = false;
    p.io[2] = sim_node(p.s, 2);
    CHECK(sim_call(p.s, p.io[2], LOOP_NET, pair_listen_now, &p));
    sim_pause(p.s, 2, true);
    CHECK(sim_call(p.s, p.io[1], LOOP_NET, pair_dial_now, &p));
    pair_run_ms(&p, 2);
    CHECK(p.opened && !p.sender_closed);
    sim_crash(p.s, 2, SIM_POWER);
    pair_run_ms(&p, 20000);
    CHECK(!p.sender_closed);
    pair_end(&p);
}

/* A simulated node's wall clock can jump forward or back without affecting its monotonic clock, loop_now(). */
TEST(sim, wall_clock_jumps_dont_affect_loop_time)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);
    int64_t wall = sim_wall_ms(s, 1), before, after;

    CHECK(sim_call(s, io, LOOP_NET, read_time, &before));
    sim_wall_jump(s, 1, 3600000);
    CHECK_EQ(sim_wall_ms(s, 1), io_wall_ms(io));
    CHECK(io_wall_ms(io) - wall >= 3600000 && io_wall_ms(io) - wall < 3600010);
    sim_wall_jump(s, 1, -7200000);
    CHECK(io_wall_ms(io) < wall);
    CHECK(sim_call(s, io, LOOP_NET, read_time, &after));
    CHECK(after >= before && after - before < 1000000000);
    sim_drop(s);
}

struct due_time {
    struct sim *s;
    int64_t at;
};

static bool is_due(void *arg)
{
    const struct due_time *h = arg;

    return sim_now(h->s) >= h->at;
}

/* Simulated time advances even if no events are pending, so sim_run() can wait for a condition that depends only on the time. */
TEST(sim, time_advances_without_events)
{
    struct sim *s = sim_new(1);
    struct due_time h = {s, sim_now(s) + 1000};

    CHECK(!sim_run(s, is_due, &h, 999));
    CHECK(sim_run(s, is_due, &h, 1));
    sim_drop(s);
}
