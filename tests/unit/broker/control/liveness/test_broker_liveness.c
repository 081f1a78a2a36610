/* Tests broker_liveness with a fake clock. */
#include "broker/control/liveness/broker_liveness.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "tests/check.h"

enum { SELF = 1, THEM = 2, OTHER = 3, GRACE = 250, SESSION = 9000, SHORT_SESSION = 1200 };

struct fixture {
    struct heap *heap;
    struct free_list free_list;
    struct image *image;
    struct broker_liveness *w;
    int64_t now;
    int probes, fences, reconnects;
    int32_t fenced;
    const char *why;
};

static void on_probe(void *arg, const struct image_broker *b)
{
    struct fixture *p = arg;

    CHECK(b->reg.id == THEM);
    p->probes++;
}

static void on_fence(void *arg, int32_t id, int64_t epoch, const char *why)
{
    struct fixture *p = arg;

    p->fences++;
    p->fenced = id;
    p->why = why;
}

static void on_reconnect(void *arg, int32_t id, int64_t epoch)
{
    struct fixture *p = arg;

    CHECK(id == THEM && epoch == 20);
    p->reconnects++;
}

static void replay(struct fixture *p, const struct meta_record *r)
{
    struct image *draft = image_draft(p->image, &p->free_list);

    image_replay(draft, &p->free_list, r);
    draft->offset = p->image->offset + 1;
    image_seal(draft);
    broker_liveness_set_image(p->w, draft);
    image_unref(p->image, &p->free_list);
    p->image = draft;
}

static void register_broker_in_image(struct fixture *p, int32_t id, int64_t epoch, bool fenced)
{
    const struct feature_range weir = {.name = SLICE(FEATURE_WEIR)};
    struct uuid dir = {{(uint8_t)id, 1}};
    const struct meta_record r = {.type = RECORD_REGISTER_BROKER,
                                  .register_broker = {.id = id,
                                                      .epoch = epoch,
                                                      .incarnation = {{(uint8_t)epoch}},
                                                      .fenced = fenced,
                                                      .features = &weir,
                                                      .n_features = 1,
                                                      .dirs = {&dir, 1}}};

    replay(p, &r);
}

static void fixture_init(struct fixture *p)
{
    const struct liveness_rules rules = {
        .grace_ms = GRACE, .session_ms = SESSION, .session_min_ms = SHORT_SESSION};
    const struct broker_liveness_ops ops = {
        .probe = on_probe, .fence = on_fence, .reconnect = on_reconnect, .arg = p};

    *p = (struct fixture){.heap = heap_new(true), .now = 1000};
    free_list_init(&p->free_list, p->heap);
    p->image = image_new(&p->free_list);
    image_seal(p->image);
    p->w = broker_liveness_new(p->heap, SELF, &rules, &ops);
    register_broker_in_image(p, SELF, 10, false);
    register_broker_in_image(p, THEM, 20, false);
    broker_liveness_set_own_epoch(p->w, 10);
}

static void fixture_drop(struct fixture *p)
{
    broker_liveness_drop(p->w);
    image_unref(p->image, &p->free_list);
    free_list_drain(&p->free_list);
    heap_drop(p->heap);
}

static int64_t check_liveness(struct fixture *p)
{
    return broker_liveness_check(p->w, p->now);
}

/* Lets time pass, and checks whenever a check is due. */
static void run_for(struct fixture *p, int64_t ms)
{
    int64_t end = p->now + ms;

    for (int64_t next; (next = check_liveness(p)) <= end;)
        p->now = next;
    p->now = end;
}

/* Checks that a broker is fenced after exactly that time. */
static void check_fenced_after(struct fixture *p, int64_t ms)
{
    run_for(p, ms - 1);
    CHECK_EQ(p->fences, 0);
    run_for(p, 1);
    CHECK_EQ(p->fences, 1);
}

static void fast_heartbeat(struct fixture *p)
{
    const struct BrokerHeartbeatRequest in = {
        .broker_id = THEM, .broker_epoch = 20, .heartbeat_interval_ms = 200};

    broker_liveness_fast_heartbeat(p->w, &in, p->now);
}

static struct broker_heartbeat heartbeat(struct fixture *p, int32_t id, int64_t epoch, int64_t offset)
{
    struct BrokerHeartbeatRequest in;
    struct broker_heartbeat b = {.request = &in};

    proto_defaults(&BrokerHeartbeatRequest_type, &in);
    in.broker_id = id;
    in.broker_epoch = epoch;
    in.current_metadata_offset = offset;
    broker_liveness_before_heartbeat(p->w, &b, p->now);
    b.request = NULL;
    return b;
}

/* An active controller with one connection of broker 2. */
static void init_connected(struct fixture *p)
{
    fixture_init(p);
    broker_liveness_set_active(p->w, true, p->now);
    broker_liveness_connected(p->w, THEM, 20);
    (void)heartbeat(p, THEM, 20, 5);
    (void)check_liveness(p);
}

/* If a broker's connection closes and its port refuses a probe, the broker is fenced immediately, and only once. */
TEST(broker_liveness, a_refusing_port_fences_at_once)
{
    struct fixture p;

    init_connected(&p);
    p.now += 1000;
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    (void)check_liveness(&p);
    CHECK(p.probes == 1 && p.fences == 0);
    broker_liveness_probed(p.w, THEM, 20, true, ++p.now);
    (void)check_liveness(&p);
    (void)check_liveness(&p);
    CHECK(p.fences == 1 && p.fenced == THEM);
    fixture_drop(&p);
}

/* If a disconnected broker's port still accepts connections, the controller probes it every 50 ms for a grace period. After that it
 * fences the broker only when the session times out. */
TEST(broker_liveness, an_accepting_port_is_probed_for_a_while)
{
    struct fixture p;
    int64_t closed;

    init_connected(&p);
    run_for(&p, 1000);
    closed = p.now;
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    while (p.now < closed + 2 * GRACE) {
        int64_t next = check_liveness(&p);

        broker_liveness_probed(p.w, THEM, 20, false, p.now);
        (void)check_liveness(&p);
        p.now = next;
    }
    CHECK_EQ(p.probes, GRACE / LIVENESS_PROBE_MS);
    check_fenced_after(&p, closed - 1000 + SESSION - p.now);
    fixture_drop(&p);
}

/* The controller probes a broker's port, to see whether the broker has died, only after the broker's last connection has closed. */
TEST(broker_liveness, only_the_last_disconnect_starts_a_probe)
{
    struct fixture p;

    init_connected(&p);
    broker_liveness_connected(p.w, THEM, 20);
    broker_liveness_disconnected(p.w, THEM, 20, ++p.now);
    (void)check_liveness(&p);
    CHECK_EQ(p.probes, 0);
    broker_liveness_disconnected(p.w, THEM, 20, ++p.now);
    (void)check_liveness(&p);
    CHECK_EQ(p.probes, 1);
    fixture_drop(&p);
}

/* A paused broker is silent on an open connection and is fenced after the session timeout. */
TEST(broker_liveness, a_paused_broker_lives_until_its_session_ends)
{
    struct fixture p;

    init_connected(&p);
    check_fenced_after(&p, SESSION);
    CHECK_EQ(p.probes, 0);
    fixture_drop(&p);
}

/* The time in which the controller itself is paused doesn't count against a broker's session, wherever in the session the pause begins. */
TEST(broker_liveness, a_paused_controller_fences_nobody_for_that)
{
    for (int silent = 0; silent < SHORT_SESSION / 2; silent += 50) {
        struct fixture p;

        init_connected(&p);
        fast_heartbeat(&p);
        run_for(&p, silent);
        p.now += SHORT_SESSION - silent;
        run_for(&p, SHORT_SESSION / 4);
        CHECK_EQ(p.fences, 0);
        run_for(&p, SHORT_SESSION);
        CHECK_EQ(p.fences, 1);
        fixture_drop(&p);
    }
}

/* While a controller's machine is paused for long, brokers give up their connections, and TCP repeats a lost SYN only after a second. They
 * get their short sessions back with their next fast heartbeat. */
TEST(broker_liveness, brokers_have_time_to_reconnect_after_a_long_pause)
{
    struct fixture p;

    init_connected(&p);
    fast_heartbeat(&p);
    run_for(&p, 100);
    p.now += 10 * SESSION;
    run_for(&p, 3 * SHORT_SESSION);
    CHECK_EQ(p.fences, 0);
    fast_heartbeat(&p);
    check_fenced_after(&p, SHORT_SESSION);
    fixture_drop(&p);
}

static const struct {
    int silent_ms, left_ms;
} takeovers[] = {{100, SHORT_SESSION - 100}, {800, SHORT_SESSION / 2}, {10 * SESSION, SHORT_SESSION / 2}};

/* A new active controller knows from the time before which brokers send fast heartbeats. It continues their sessions, and leaves each at
 * least half of it. */
TEST_EACH(broker_liveness, a_new_controller_continues_short_sessions, takeovers)
{
    struct fixture p;

    fixture_init(&p);
    broker_liveness_connected(p.w, THEM, 20);
    fast_heartbeat(&p);
    run_for(&p, row->silent_ms);
    broker_liveness_set_active(p.w, true, p.now);
    check_fenced_after(&p, row->left_ms);
    fixture_drop(&p);
}

/* A new active controller probes the port of a broker only if that broker has been silent for 50 ms. It gives every broker a full
 * session timeout. */
TEST(broker_liveness, a_new_controller_probes_silent_brokers)
{
    struct fixture p;

    fixture_init(&p);
    (void)check_liveness(&p);
    p.now += 10 * SESSION;
    broker_liveness_set_active(p.w, true, p.now);
    CHECK(check_liveness(&p) == p.now + LIVENESS_PROBE_MS && p.probes == 0 && p.fences == 0);
    p.now += LIVENESS_PROBE_MS;
    (void)check_liveness(&p);
    CHECK(p.probes == 1 && p.fences == 0);
    broker_liveness_connected(p.w, THEM, 20);
    (void)heartbeat(&p, THEM, 20, 5);
    broker_liveness_probed(p.w, THEM, 20, false, p.now);
    check_fenced_after(&p, SESSION);
    CHECK_EQ(p.probes, 1);
    fixture_drop(&p);
}

/* A disconnect or a refused probe from a broker's old epoch doesn't fence its new epoch. */
TEST(broker_liveness, evidence_of_an_old_epoch_is_ignored)
{
    struct fixture p;

    init_connected(&p);
    register_broker_in_image(&p, THEM, 30, true);
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    broker_liveness_probed(p.w, THEM, 20, true, p.now);
    register_broker_in_image(&p, THEM, 30, false);
    (void)heartbeat(&p, THEM, 30, 5);
    broker_liveness_connected(p.w, THEM, 30);
    check_fenced_after(&p, SESSION);
    CHECK_EQ(p.probes, 0);
    fixture_drop(&p);
}

/* When a broker registers, the controller finds out whether the previous process with that id is still connected and has a valid
 * session. An open connection stops counting after a session timeout without heartbeats. */
TEST(broker_liveness, registration_sees_whether_the_previous_process_is_alive)
{
    struct fixture p;
    struct BrokerRegistrationRequest in;
    struct broker_registration r = {.request = &in};

    init_connected(&p);
    proto_defaults(&BrokerRegistrationRequest_type, &in);
    in.broker_id = THEM;
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(r.connected && r.session);
    run_for(&p, SESSION);
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(!r.connected && !r.session);
    (void)heartbeat(&p, THEM, 20, 5);
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(!r.connected && r.session);
    run_for(&p, SESSION);
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(!r.connected && !r.session);
    in.broker_id = SELF;
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(r.connected && r.session);
    broker_liveness_set_own_epoch(p.w, -1);
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(!r.connected);
    in.broker_id = OTHER;
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(!r.connected && !r.session);
    fixture_drop(&p);
}

/* Another process registers as broker 2, with the same or other directories. Returns whether the old one
 * counts as connected. */
static bool register_duplicate(struct fixture *p, bool same_disks)
{
    struct uuid dir = {{same_disks ? THEM : OTHER, 1}};
    struct BrokerRegistrationRequest in;
    struct broker_registration r = {.request = &in};

    proto_defaults(&BrokerRegistrationRequest_type, &in);
    in.broker_id = THEM;
    in.incarnation_id = (struct uuid){{99}};
    in.log_dirs.v = &dir;
    in.log_dirs.n = 1;
    broker_liveness_before_registration(p->w, &r, p->now);
    return r.connected;
}

struct reconnect_case {
    int open;  /* open connections when the other process registers */
    int ended; /* how many of them the reconnect request closes */
    bool responds;
    bool still_connected; /* the broker still counts as connected after the time to reconnect */
};
static const struct reconnect_case reconnect_cases[] = {
    {2, 1, false, false},
    {1, 1, false, false}, /* no connection is left, so a live broker has time to reconnect */
    {2, 1, true, true},
    {1, 1, true, true},
    {1, 0, false, true}, /* no connection could be closed, so silence proves nothing */
};

/* If a new process registers with a connected broker's id and log directories, the controller asks the old process to reconnect, to
 * prove that it is alive. If it doesn't, its session no longer blocks the new registration. */
TEST_EACH(broker_liveness, duplicate_registration_checks_the_old_process, reconnect_cases)
{
    struct fixture p;

    init_connected(&p);
    for (int i = 1; i < row->open; i++)
        broker_liveness_connected(p.w, THEM, 20);
    CHECK(register_duplicate(&p, true) && p.reconnects == 1);
    for (int i = 0; i < row->ended; i++)
        broker_liveness_disconnected(p.w, THEM, 20, p.now);
    p.now += 100;
    if (row->responds) {
        broker_liveness_connected(p.w, THEM, 20);
        (void)heartbeat(&p, THEM, 20, -1);
    } else {
        CHECK(register_duplicate(&p, true));
    }
    run_for(&p, LIVENESS_RECONNECT_MS - 101);
    CHECK(register_duplicate(&p, true));
    CHECK_EQ(p.reconnects, 1 + row->responds);
    run_for(&p, 1);
    CHECK_EQ(register_duplicate(&p, true), row->still_connected);
    CHECK_EQ(p.reconnects, 1 + row->responds);
    run_for(&p, SESSION);
    CHECK(!register_duplicate(&p, true));
    fixture_drop(&p);
}

/* A new process wants a connected broker's id, and the old process was asked to reconnect to prove that it is alive. After a controller
 * failover it is asked again, because the fresh session that every broker then gets proves nothing. */
TEST(broker_liveness, a_new_controller_requests_a_reconnect_again)
{
    struct fixture p;

    init_connected(&p);
    broker_liveness_connected(p.w, THEM, 20);
    CHECK(register_duplicate(&p, true) && p.reconnects == 1);
    p.now += 10;
    broker_liveness_set_active(p.w, true, p.now);
    CHECK(register_duplicate(&p, true) && p.reconnects == 2);
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    p.now += LIVENESS_RECONNECT_MS;
    CHECK(!register_duplicate(&p, true) && p.reconnects == 2);
    fixture_drop(&p);
}

/* If a new process registers with a live broker's id but other log directories, it has to wait until that broker's session expires. The
 * live broker isn't asked to prove that it is alive. */
TEST(broker_liveness, registration_with_other_disks_waits_for_the_session)
{
    struct fixture p;

    init_connected(&p);
    CHECK(register_duplicate(&p, false));
    run_for(&p, SESSION - 1);
    CHECK(register_duplicate(&p, false) && p.reconnects == 0);
    run_for(&p, 1);
    CHECK(!register_duplicate(&p, false));
    fixture_drop(&p);
}

/* A broker's controlled shutdown waits until all active brokers have replayed the metadata log up to the offset at which the shutdown
 * began. */
TEST(broker_liveness, a_shutdown_waits_for_the_lowest_offset)
{
    struct fixture p;
    struct BrokerHeartbeatRequest in;
    struct BrokerHeartbeatResponse out;
    struct broker_heartbeat b = {.request = &in};

    init_connected(&p);
    register_broker_in_image(&p, OTHER, 40, false);
    CHECK_EQ(heartbeat(&p, THEM, 20, 5).lowest_offset, -1); /* the third broker hasn't sent a heartbeat yet */
    (void)heartbeat(&p, OTHER, 40, 1);
    CHECK_EQ(heartbeat(&p, THEM, 20, 5).lowest_offset, 1);
    proto_defaults(&BrokerHeartbeatRequest_type, &in);
    proto_defaults(&BrokerHeartbeatResponse_type, &out);
    in.broker_id = THEM;
    in.broker_epoch = 20;
    in.want_shut_down = true;
    out.is_fenced = false;
    broker_liveness_after_heartbeat(p.w, &b, &out, 77);
    broker_liveness_after_heartbeat(p.w, &b, &out, 99);
    b = heartbeat(&p, THEM, 20, 6);
    CHECK(b.leaving && b.leaves_at == 77);
    fixture_drop(&p);
}

/* A new active controller immediately probes a broker whose last connection has closed, unless the broker has reconnected. */
TEST(broker_liveness, a_new_controller_suspects_disconnected_brokers)
{
    for (int back = 0; back < 2; back++) {
        struct fixture p;

        fixture_init(&p);
        broker_liveness_connected(p.w, THEM, 20);
        broker_liveness_disconnected(p.w, THEM, 20, p.now);
        if (back)
            broker_liveness_connected(p.w, THEM, 20);
        p.now += 10000;
        CHECK(check_liveness(&p) == INT64_MAX && p.probes == 0);
        broker_liveness_set_active(p.w, true, p.now);
        (void)check_liveness(&p);
        CHECK_EQ(p.probes, !back);
        if (!back) {
            broker_liveness_probed(p.w, THEM, 20, true, p.now);
            (void)check_liveness(&p);
        }
        CHECK_EQ(p.fences, !back);
        fixture_drop(&p);
    }
}

/* A broker may connect before the controller's metadata has its new broker epoch. Once the epoch is there, these connections count as
 * signs of life if they are still open. */
TEST(broker_liveness, early_connections_count_once_the_epoch_is_known)
{
    for (int left = 0; left < 3; left++) {
        struct fixture p;

        fixture_init(&p);
        for (int i = 0; i < 2; i++)
            broker_liveness_connected(p.w, THEM, 30);
        for (int i = 0; i < 20; i++)
            broker_liveness_connected(p.w, OTHER, 40 + i);
        for (int i = left; i < 2; i++)
            broker_liveness_disconnected(p.w, THEM, 30, p.now);
        register_broker_in_image(&p, THEM, 30, false);
        broker_liveness_set_active(p.w, true, p.now);
        p.now += LIVENESS_PROBE_MS;
        (void)check_liveness(&p);
        CHECK_EQ(p.probes, left == 0);
        for (int i = 0; i < left; i++) {
            CHECK_EQ(p.probes, 0);
            broker_liveness_disconnected(p.w, THEM, 30, p.now);
            (void)check_liveness(&p);
        }
        CHECK_EQ(p.probes, 1);
        fixture_drop(&p);
    }
}

/* A new active controller gives a Kafka broker a whole session to find it, and doesn't probe its port meanwhile. */
TEST(broker_liveness, a_kafka_broker_gets_a_whole_session_to_find_a_new_controller)
{
    struct fixture p;

    fixture_init(&p);
    replay(&p, &(struct meta_record){.type = RECORD_REGISTER_BROKER,
                                     .register_broker = {.id = THEM, .epoch = 21}});
    broker_liveness_connected(p.w, THEM, 21);
    broker_liveness_disconnected(p.w, THEM, 21, p.now); /* it was told NOT_CONTROLLER */
    broker_liveness_set_active(p.w, true, p.now);
    check_fenced_after(&p, SESSION);
    CHECK_EQ(p.probes, 0);
    fixture_drop(&p);
}
