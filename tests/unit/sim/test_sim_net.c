#include "base/call.h"
#include "pair.h"

/* On a simulated TCP connection, all bytes arrive in order, followed by EOF. sock_close() first sends what is queued. */
TEST(sim, bytes_arrive_in_order_then_eof)
{
    struct pair p;

    for (uint64_t seed = 0; seed < 10; seed++) {
        pair_begin(&p, seed);
        p.close_when_sent = true;
        pair_dial(&p);
        pair_run_ms(&p, 10000);
        CHECK(p.sent && p.sent_err == E_OK);
        CHECK(p.sender_closed && p.sender_why == E_CANCELED);
        CHECK_EQ(p.n_got, BYTES);
        CHECK(p.n_got == BYTES && memcmp(p.bytes, p.got, BYTES) == 0);
        CHECK(!p.reader_closed); /* its buffer was full, so it reads nothing until sock_resume_reading() */
        pair_resume_reading(&p);
        pair_run_ms(&p, 1000);
        CHECK(p.reader_closed && p.reader_why == E_EOF);
        pair_end(&p);
    }
}

/* If the reader stops reading, the sender blocks once the kernel buffers are full. */
TEST(sim, slow_reader_blocks_the_sender)
{
    struct pair p;

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 10000);
    CHECK(!p.sent);
    CHECK_EQ(p.n_got, 100);
    pair_resume_reading(&p);
    pair_run_ms(&p, 10000);
    CHECK(p.sent && p.n_got == BYTES && memcmp(p.bytes, p.got, BYTES) == 0);
    pair_end(&p);
}

/* A connection attempt is refused if no process listens, and times out if the machine is off. */
TEST(sim, connect_is_refused_or_times_out)
{
    struct pair p;

    pair_begin(&p, 1);
    CHECK(sim_call(p.s, p.io[1], LOOP_NET, pair_dial_now, &p));
    pair_run_ms(&p, 100);
    CHECK(p.sender_closed && p.sender_why == E_REFUSED);
    p.sender_closed = false;
    sim_crash(p.s, 2, SIM_POWER);
    CHECK(sim_call(p.s, p.io[1], LOOP_NET, pair_dial_now, &p));
    pair_run_ms(&p, 60000);
    CHECK(p.sender_closed && p.sender_why == E_TIMEOUT && !p.opened);
    pair_end(&p);
}

/* No bytes cross a network partition, and all arrive once it is healed. */
TEST(sim, partition_delays_until_healed)
{
    struct pair p;

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    sim_partition(p.s, 1, 2, true);
    pair_resume_reading(&p);
    pair_run_ms(&p, 5000);
    CHECK(p.n_got < BYTES && !p.reader_closed);
    sim_heal(p.s);
    pair_run_ms(&p, 5000);
    CHECK(p.n_got == BYTES && memcmp(p.bytes, p.got, BYTES) == 0);
    pair_end(&p);
}

/* When a simulated process is killed, its peers' connections are reset at once. When a machine loses power, its peers receive nothing. */
TEST(sim, peers_see_crashes)
{
    struct pair p;

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    sim_crash(p.s, 2, SIM_PROCESS);
    pair_run_ms(&p, 100);
    CHECK(p.sender_closed && p.sender_why == E_RESET);
    CHECK(p.sent && p.sent_err == E_CANCELED);
    pair_end(&p);

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    sim_crash(p.s, 1, SIM_POWER);
    p.read_max = BYTES;
    pair_resume_reading(&p);
    pair_run_ms(&p, 100000);
    CHECK(p.n_got < BYTES && !p.reader_closed);
    pair_end(&p);
}

static void loop_gone(struct msg *msg)
{
    CHECK(current_pair->reader_closed); /* the sockets close before the loop stops */
    msg->run = NULL;
}

static void stop_reader(struct loop *loop, void *arg)
{
    loop_stop(current_pair->loop[2], call_begin(loop, arg, loop_gone));
}

/* When a simulated event loop stops, it closes its sockets, and new connections to its listener are refused. */
TEST(sim, stopped_loop_closes_its_sockets)
{
    struct pair p;
    struct msg gone = {.run = loop_gone};

    pair_begin(&p, 1);
    p.read_max = 100;
    pair_dial(&p);
    pair_run_ms(&p, 1000);
    CHECK(sim_call(p.s, p.io[2], LOOP_DISK, stop_reader, &gone));
    pair_run_ms(&p, 1000);
    CHECK(gone.run == NULL && p.reader_why == E_CANCELED);
    CHECK(p.sender_closed);
    p.sender_closed = false;
    CHECK(sim_call(p.s, p.io[1], LOOP_NET, pair_dial_now, &p));
    pair_run_ms(&p, 1000);
    CHECK(p.sender_closed && p.sender_why == E_REFUSED);
    pair_end(&p);
}
