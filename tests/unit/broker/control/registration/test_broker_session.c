/* Tests broker_session with a fake clock. */
#include "broker/control/registration/broker_session.h"
#include "tests/check.h"

enum { INTERVAL = 2000, REGISTER_MAX = 60000, EPOCH = 100 };

struct fixture {
    struct broker_session s;
    struct broker_session_effects fx;
    int64_t now;
};

static void deliver(struct fixture *d, struct broker_session_event ev)
{
    ev.now_ms = d->now;
    broker_session_handle_event(&d->s, &ev, &d->fx);
}

static void tick(struct fixture *d, int64_t ms)
{
    d->now += ms;
    deliver(d, (struct broker_session_event){.type = SESSION_TICK});
}

static void registration_response(struct fixture *d, enum err err)
{
    deliver(d, (struct broker_session_event){.type = SESSION_REGISTERED, .err = err, .epoch = EPOCH});
}

static void heartbeat_response(struct fixture *d, enum err err, bool fenced, bool should_shut_down)
{
    deliver(d, (struct broker_session_event){.type = SESSION_HEARTBEAT_RESPONSE,
                                             .err = err,
                                             .fenced = fenced,
                                             .should_shut_down = should_shut_down});
}

static void image(struct fixture *d, int64_t offset, bool unfenced, bool other_leaving)
{
    deliver(d, (struct broker_session_event){.type = SESSION_IMAGE,
                                             .offset = offset,
                                             .unfenced = unfenced,
                                             .other_leaving = other_leaving});
}

static void leader(struct fixture *d, bool local)
{
    deliver(d, (struct broker_session_event){.type = SESSION_LEADER, .local = local});
}

static void begin(struct fixture *d)
{
    *d = (struct fixture){.now = 1000};
    broker_session_init(&d->s, INTERVAL, REGISTER_MAX);
    deliver(d, (struct broker_session_event){.type = SESSION_START});
    CHECK(d->fx.send_registration && !d->fx.send_heartbeat);
}

/* Brings the broker to the active state: registered, and unfenced in the metadata image. Another node is the active controller. */
static void make_active(struct fixture *d)
{
    begin(d);
    registration_response(d, E_OK);
    image(d, EPOCH, false, false);
    CHECK(d->fx.send_heartbeat && !d->fx.want_shut_down);
    heartbeat_response(d, E_OK, false, false);
    image(d, EPOCH + 1, true, false);
    CHECK(d->fx.ready);
}

/* A broker begins to send heartbeats when its own metadata has its registration. It is ready when that metadata shows it as unfenced. */
TEST(broker_session, a_broker_is_ready_when_its_metadata_shows_it_unfenced)
{
    struct fixture d;

    begin(&d);
    registration_response(&d, E_OK);
    CHECK(!d.fx.send_heartbeat && d.fx.tick_ms == d.now + INTERVAL);
    image(&d, EPOCH - 1, false, false);
    CHECK(!d.fx.send_heartbeat);
    image(&d, EPOCH, false, false);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    CHECK(!d.fx.ready && d.s.state == SESSION_ACTIVE);
    image(&d, EPOCH + 1, true, false);
    CHECK(d.fx.ready);
    image(&d, EPOCH + 2, true, false);
    CHECK(!d.fx.ready);
}

/* The broker sends one heartbeat per interval, and never two at a time. */
TEST(broker_session, heartbeats_keep_their_interval)
{
    struct fixture d;

    make_active(&d);
    for (int i = 0; i < 3; i++) {
        CHECK(d.fx.tick_ms == d.now + INTERVAL);
        tick(&d, INTERVAL - 1);
        CHECK(!d.fx.send_heartbeat);
        tick(&d, 1);
        CHECK(d.fx.send_heartbeat && d.fx.tick_ms == SESSION_NEVER);
        heartbeat_response(&d, E_OK, false, false);
    }
}

/* A broker that shares a process with the active controller sends it one heartbeat. It sends more when another node becomes the
 * active controller. */
TEST(broker_session, a_broker_on_the_active_controller_sends_one_heartbeat)
{
    struct fixture d;

    make_active(&d);
    leader(&d, true);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    CHECK(!d.fx.send_heartbeat && d.fx.tick_ms == SESSION_NEVER);
    leader(&d, false);
    CHECK(d.fx.send_heartbeat);
}

/* If the active controller changes while a heartbeat is in flight, the next heartbeat is sent as soon as that one ends. */
TEST(broker_session, a_new_leader_gets_a_heartbeat_at_once)
{
    struct fixture d;

    make_active(&d);
    tick(&d, INTERVAL);
    CHECK(d.fx.send_heartbeat);
    leader(&d, false);
    CHECK(!d.fx.send_heartbeat);
    heartbeat_response(&d, E_REQUEST_TIMED_OUT, false, false);
    CHECK(d.fx.send_heartbeat);
}

/* After a retriable error, a broker retries its registration with growing delays until the registration times out. Any other error is
 * fatal. */
TEST(broker_session, registration_is_retried_within_its_time)
{
    struct fixture d;
    int attempts = 1;

    begin(&d);
    while (d.s.state == SESSION_REGISTERING && attempts < 1000) {
        registration_response(&d, E_DUPLICATE_BROKER_REGISTRATION);
        if (d.s.state == SESSION_REGISTERING) {
            CHECK(!d.fx.send_registration && d.fx.tick_ms > d.now &&
                  d.fx.tick_ms <= d.now + SESSION_RETRY_MAX_MS);
            d.now = d.fx.tick_ms;
            tick(&d, 0);
            attempts += d.fx.send_registration;
        }
    }
    CHECK(d.fx.failed == E_DUPLICATE_BROKER_REGISTRATION && d.s.state == SESSION_FAILED);
    CHECK(attempts >= 30 && attempts <= 50 && d.now - 1000 >= REGISTER_MAX);
    begin(&d);
    registration_response(&d, E_INCONSISTENT_CLUSTER_ID);
    CHECK(d.fx.failed == E_INCONSISTENT_CLUSTER_ID);
}

/* If a heartbeat returns STALE_BROKER_EPOCH, the broker registers again. */
TEST(broker_session, a_stale_epoch_registers_again)
{
    struct fixture d;

    make_active(&d);
    tick(&d, INTERVAL);
    heartbeat_response(&d, E_STALE_BROKER_EPOCH, true, false);
    CHECK(d.fx.send_registration);
    registration_response(&d, E_OK);
    CHECK(d.fx.send_heartbeat || d.fx.tick_ms <= d.now + INTERVAL);
}

/* A fenced broker goes on sending heartbeats and is unfenced. */
TEST(broker_session, a_fenced_broker_sends_heartbeats)
{
    struct fixture d;

    make_active(&d);
    tick(&d, INTERVAL);
    heartbeat_response(&d, E_OK, true, false);
    CHECK(d.s.state == SESSION_FENCED && d.fx.tick_ms == d.now + INTERVAL);
    tick(&d, INTERVAL);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    CHECK(d.s.state == SESSION_ACTIVE);
}

/* A broker in the active controller's process learns from the metadata image that it was fenced or unregistered. It then sends a
 * heartbeat or registers again. */
TEST(broker_session, the_leader_learns_of_its_own_fencing)
{
    struct fixture d;

    make_active(&d);
    image(&d, EPOCH + 2, false, false);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    leader(&d, true);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    image(&d, EPOCH + 3, true, false);
    CHECK(!d.fx.send_heartbeat && d.fx.tick_ms == SESSION_NEVER);
    image(&d, EPOCH + 4, false, false);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_STALE_BROKER_EPOCH, false, false);
    CHECK(d.fx.send_registration);
}

/* A stopping broker sends frequent heartbeats until the controller allows it to shut down, even if that controller is in the same
 * process. */
TEST(broker_session, a_shutdown_waits_for_permission)
{
    for (int local = 0; local < 2; local++) {
        struct fixture d;

        make_active(&d);
        leader(&d, local);
        heartbeat_response(&d, E_OK, false, false);
        deliver(&d, (struct broker_session_event){.type = SESSION_LEAVE});
        CHECK(d.fx.send_heartbeat && d.fx.want_shut_down && !d.fx.left);
        heartbeat_response(&d, E_OK, false, false);
        CHECK(!d.fx.left && d.fx.tick_ms == d.now + SESSION_LEAVE_POLL_MS);
        tick(&d, SESSION_LEAVE_POLL_MS);
        CHECK(d.fx.send_heartbeat && d.fx.want_shut_down);
        heartbeat_response(&d, E_OK, true, true);
        CHECK(d.fx.left && d.fx.tick_ms == SESSION_NEVER);
    }
}

/* A broker shuts down without permission if it is the only broker, if the controller doesn't respond, or if permission takes too long. */
TEST(broker_session, a_shutdown_ends_without_permission)
{
    struct fixture d;
    int64_t since;

    make_active(&d);
    deliver(&d, (struct broker_session_event){.type = SESSION_LEAVE, .alone = true});
    CHECK(d.fx.left);
    make_active(&d);
    deliver(&d, (struct broker_session_event){.type = SESSION_LEAVE});
    for (since = d.now; !d.fx.left && d.now < since + REGISTER_MAX;)
        tick(&d, d.fx.tick_ms - d.now);
    CHECK(d.fx.left && d.now - since >= SESSION_LEAVE_SILENCE_MS);
    CHECK(d.now - since <= SESSION_LEAVE_SILENCE_MS + SESSION_LEAVE_POLL_MS);
    heartbeat_response(&d, E_NOT_CONTROLLER, false, false);
    CHECK(!d.fx.left && !d.fx.send_heartbeat);
    make_active(&d);
    deliver(&d, (struct broker_session_event){.type = SESSION_LEAVE});
    for (since = d.now; !d.fx.left && d.now < since + 2 * SESSION_LEAVE_MAX_MS;) {
        if (d.fx.send_heartbeat)
            heartbeat_response(&d, E_OK, false, false);
        else
            tick(&d, d.fx.tick_ms - d.now);
    }
    CHECK(d.fx.left && d.now - since >= SESSION_LEAVE_MAX_MS);
}

/* If too many voters are dead to elect a leader, a shutdown doesn't wait. */
TEST(broker_session, a_shutdown_doesnt_wait_for_a_lost_quorum)
{
    struct fixture d;

    for (int before = 0; before < 2; before++) {
        make_active(&d);
        if (before)
            deliver(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST, .quorum_lost = true});
        CHECK(!d.fx.left);
        deliver(&d, (struct broker_session_event){.type = SESSION_LEAVE});
        CHECK_EQ(d.fx.left, before);
        if (!before)
            deliver(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST, .quorum_lost = true});
        CHECK(d.fx.left);
    }
    make_active(&d);
    deliver(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST, .quorum_lost = true});
    deliver(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST});
    deliver(&d, (struct broker_session_event){.type = SESSION_LEAVE});
    CHECK(!d.fx.left);
}

/* While another broker is in controlled shutdown, a broker sends heartbeats more often. They report its metadata offset, which that
 * shutdown waits for. */
TEST(broker_session, heartbeats_are_frequent_during_a_shutdown)
{
    struct fixture d;

    make_active(&d);
    tick(&d, INTERVAL / 2);
    image(&d, EPOCH + 5, true, true);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    CHECK(d.fx.tick_ms == d.now + SESSION_LEAVE_POLL_MS);
    image(&d, EPOCH + 6, true, false);
    tick(&d, SESSION_LEAVE_POLL_MS);
    heartbeat_response(&d, E_OK, false, false);
    CHECK(d.fx.tick_ms == d.now + INTERVAL);
}

static void health(struct fixture *d, bool unhealthy)
{
    deliver(d, (struct broker_session_event){.type = SESSION_HEALTH, .unhealthy = unhealthy});
}

/* A change of the health problems is sent at once. Changes that follow closely share one heartbeat, and none is lost. */
TEST(broker_session, changed_problems_are_sent_at_once_but_not_too_often)
{
    struct fixture d;

    make_active(&d);
    health(&d, true);
    CHECK(d.fx.send_heartbeat);
    health(&d, true);
    heartbeat_response(&d, E_OK, false, false);
    health(&d, false);
    CHECK(!d.fx.send_heartbeat);
    CHECK_EQ(d.fx.tick_ms, d.now + SESSION_HEALTH_MS);
    tick(&d, SESSION_HEALTH_MS);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    CHECK_EQ(d.fx.tick_ms, d.now + INTERVAL);
}

/* The active controller's own broker needs no heartbeats to stay alive. But it sends them while it is unhealthy, and once more at the end. */
TEST(broker_session, unhealthy_broker_sends_heartbeats_to_its_own_node)
{
    struct fixture d;

    make_active(&d);
    health(&d, true);
    heartbeat_response(&d, E_OK, false, false);
    leader(&d, true);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    tick(&d, INTERVAL / 2);
    health(&d, false);
    CHECK(d.fx.send_heartbeat);
    heartbeat_response(&d, E_OK, false, false);
    CHECK_EQ(d.fx.tick_ms, SESSION_NEVER);
}
