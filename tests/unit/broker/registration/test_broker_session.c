/* broker_session with a clock of the test's own. */
#include "broker/registration/broker_session.h"
#include "tests/check.h"

enum { BEAT = 2000, JOIN_MAX = 60000, EPOCH = 100 };

struct desk {
    struct broker_session s;
    struct broker_session_effects fx;
    int64_t now;
};

static void tell(struct desk *d, struct broker_session_event ev)
{
    ev.now_ms = d->now;
    broker_session_step(&d->s, &ev, &d->fx);
}

static void tick(struct desk *d, int64_t ms)
{
    d->now += ms;
    tell(d, (struct broker_session_event){.type = SESSION_TICK});
}

static void joined(struct desk *d, enum err err)
{
    tell(d, (struct broker_session_event){.type = SESSION_REGISTERED, .err = err, .epoch = EPOCH});
}

static void beaten(struct desk *d, enum err err, bool fenced, bool should_shut_down)
{
    tell(d, (struct broker_session_event){.type = SESSION_HEARTBEAT_ANSWERED,
                                          .err = err,
                                          .fenced = fenced,
                                          .should_shut_down = should_shut_down});
}

static void image(struct desk *d, int64_t offset, bool unfenced, bool other_leaving)
{
    tell(d,
         (struct broker_session_event){
             .type = SESSION_IMAGE, .offset = offset, .unfenced = unfenced, .other_leaving = other_leaving});
}

static void leader(struct desk *d, bool local)
{
    tell(d, (struct broker_session_event){.type = SESSION_LEADER, .local = local});
}

static void begin(struct desk *d)
{
    *d = (struct desk){.now = 1000};
    broker_session_init(&d->s, BEAT, JOIN_MAX);
    tell(d, (struct broker_session_event){.type = SESSION_START});
    CHECK(d->fx.send_registration && !d->fx.send_heartbeat);
}

/* Registered, unfenced, and visible so in the image; another node is the active controller. */
static void active(struct desk *d)
{
    begin(d);
    joined(d, E_OK);
    image(d, EPOCH, false, false);
    CHECK(d->fx.send_heartbeat && !d->fx.want_shut_down);
    beaten(d, E_OK, false, false);
    image(d, EPOCH + 1, true, false);
    CHECK(d->fx.ready);
}

/* Heartbeats begin when the image has the registration. The broker is ready when the image shows it unfenced. */
TEST(broker_session, a_broker_is_ready_when_its_image_says_so)
{
    struct desk d;

    begin(&d);
    joined(&d, E_OK);
    CHECK(!d.fx.send_heartbeat && d.fx.tick_ms == d.now + BEAT);
    image(&d, EPOCH - 1, false, false);
    CHECK(!d.fx.send_heartbeat);
    image(&d, EPOCH, false, false);
    CHECK(d.fx.send_heartbeat);
    beaten(&d, E_OK, false, false);
    CHECK(!d.fx.ready && d.s.state == SESSION_ACTIVE);
    image(&d, EPOCH + 1, true, false);
    CHECK(d.fx.ready);
    image(&d, EPOCH + 2, true, false);
    CHECK(!d.fx.ready);
}

/* One heartbeat in each interval, one in progress at a time. */
TEST(broker_session, heartbeats_keep_their_interval)
{
    struct desk d;

    active(&d);
    for (int i = 0; i < 3; i++) {
        CHECK(d.fx.tick_ms == d.now + BEAT);
        tick(&d, BEAT - 1);
        CHECK(!d.fx.send_heartbeat);
        tick(&d, 1);
        CHECK(d.fx.send_heartbeat && d.fx.tick_ms == SESSION_NEVER);
        beaten(&d, E_OK, false, false);
    }
}

/* A broker in the active controller's process needs neither heartbeat nor timer, until another node leads. */
TEST(broker_session, the_leader_needs_no_heartbeat)
{
    struct desk d;

    active(&d);
    leader(&d, true);
    CHECK(!d.fx.send_heartbeat && d.fx.tick_ms == SESSION_NEVER);
    leader(&d, false);
    CHECK(d.fx.send_heartbeat);
}

/* If the leader changes during a heartbeat, the next one follows at once. */
TEST(broker_session, a_new_leader_gets_a_heartbeat_at_once)
{
    struct desk d;

    active(&d);
    tick(&d, BEAT);
    CHECK(d.fx.send_heartbeat);
    leader(&d, false);
    CHECK(!d.fx.send_heartbeat);
    beaten(&d, E_REQUEST_TIMED_OUT, false, false);
    CHECK(d.fx.send_heartbeat);
}

/* Errors that may go away are retried with growing delays until the time is over. Other errors end the
 * session. */
TEST(broker_session, registration_is_retried_within_its_time)
{
    struct desk d;
    int asked = 1;

    begin(&d);
    while (d.s.state == SESSION_REGISTERING && asked < 1000) {
        joined(&d, E_DUPLICATE_BROKER_REGISTRATION);
        if (d.s.state == SESSION_REGISTERING) {
            CHECK(!d.fx.send_registration && d.fx.tick_ms > d.now &&
                  d.fx.tick_ms <= d.now + SESSION_RETRY_MAX_MS);
            d.now = d.fx.tick_ms;
            tick(&d, 0);
            asked += d.fx.send_registration;
        }
    }
    CHECK(d.fx.failed == E_DUPLICATE_BROKER_REGISTRATION && d.s.state == SESSION_FAILED);
    CHECK(asked >= 30 && asked <= 50 && d.now - 1000 >= JOIN_MAX);
    begin(&d);
    joined(&d, E_INCONSISTENT_CLUSTER_ID);
    CHECK(d.fx.failed == E_INCONSISTENT_CLUSTER_ID);
}

/* After a stale epoch the broker registers again. */
TEST(broker_session, a_stale_epoch_registers_again)
{
    struct desk d;

    active(&d);
    tick(&d, BEAT);
    beaten(&d, E_STALE_BROKER_EPOCH, true, false);
    CHECK(d.fx.send_registration);
    joined(&d, E_OK);
    CHECK(d.fx.send_heartbeat || d.fx.tick_ms <= d.now + BEAT);
}

/* A fenced broker goes on sending heartbeats and is unfenced. */
TEST(broker_session, a_fenced_broker_sends_heartbeats)
{
    struct desk d;

    active(&d);
    tick(&d, BEAT);
    beaten(&d, E_OK, true, false);
    CHECK(d.s.state == SESSION_FENCED && d.fx.tick_ms == d.now + BEAT);
    tick(&d, BEAT);
    CHECK(d.fx.send_heartbeat);
    beaten(&d, E_OK, false, false);
    CHECK(d.s.state == SESSION_ACTIVE);
}

/* In the active controller's process the broker learns from the image that it was fenced or unregistered, and
 * comes back. */
TEST(broker_session, the_leader_learns_of_its_own_fencing)
{
    struct desk d;

    active(&d);
    image(&d, EPOCH + 2, false, false);
    CHECK(!d.fx.send_heartbeat); /* its next heartbeat does */
    leader(&d, true);
    CHECK(d.fx.send_heartbeat);
    beaten(&d, E_OK, false, false);
    image(&d, EPOCH + 3, true, false);
    CHECK(!d.fx.send_heartbeat && d.fx.tick_ms == SESSION_NEVER);
    image(&d, EPOCH + 4, false, false);
    CHECK(d.fx.send_heartbeat);
    beaten(&d, E_STALE_BROKER_EPOCH, false, false);
    CHECK(d.fx.send_registration);
}

/* A broker shuts down when the controller allows it. It asks often, also in the active controller's process. */
TEST(broker_session, a_shutdown_waits_for_permission)
{
    for (int local = 0; local < 2; local++) {
        struct desk d;

        active(&d);
        leader(&d, local);
        if (!local)
            beaten(&d, E_OK, false, false);
        tell(&d, (struct broker_session_event){.type = SESSION_LEAVE});
        CHECK(d.fx.send_heartbeat && d.fx.want_shut_down && !d.fx.left);
        beaten(&d, E_OK, false, false);
        CHECK(!d.fx.left && d.fx.tick_ms == d.now + SESSION_LEAVE_POLL_MS);
        tick(&d, SESSION_LEAVE_POLL_MS);
        CHECK(d.fx.send_heartbeat && d.fx.want_shut_down);
        beaten(&d, E_OK, true, true);
        CHECK(d.fx.left && d.fx.tick_ms == SESSION_NEVER);
    }
}

/* A broker shuts down anyway if there is no other broker, no answer, or no permission in time. */
TEST(broker_session, a_shutdown_ends_without_permission)
{
    struct desk d;
    int64_t since;

    active(&d);
    tell(&d, (struct broker_session_event){.type = SESSION_LEAVE, .alone = true});
    CHECK(d.fx.left);
    active(&d);
    tell(&d, (struct broker_session_event){.type = SESSION_LEAVE});
    for (since = d.now; !d.fx.left && d.now < since + JOIN_MAX;)
        tick(&d, d.fx.tick_ms - d.now);
    CHECK(d.fx.left && d.now - since >= SESSION_LEAVE_SILENCE_MS);
    CHECK(d.now - since <= SESSION_LEAVE_SILENCE_MS + SESSION_LEAVE_POLL_MS);
    beaten(&d, E_NOT_CONTROLLER, false, false);
    CHECK(!d.fx.left && !d.fx.send_heartbeat);
    active(&d);
    tell(&d, (struct broker_session_event){.type = SESSION_LEAVE});
    for (since = d.now; !d.fx.left && d.now < since + 2 * SESSION_LEAVE_MAX_MS;) {
        if (d.fx.send_heartbeat)
            beaten(&d, E_OK, false, false);
        else
            tick(&d, d.fx.tick_ms - d.now);
    }
    CHECK(d.fx.left && d.now - since >= SESSION_LEAVE_MAX_MS);
}

/* If too many voters are dead to elect a leader, a shutdown doesn't wait. */
TEST(broker_session, a_shutdown_doesnt_wait_for_a_lost_quorum)
{
    struct desk d;

    for (int before = 0; before < 2; before++) {
        active(&d);
        if (before)
            tell(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST, .quorum_lost = true});
        CHECK(!d.fx.left);
        tell(&d, (struct broker_session_event){.type = SESSION_LEAVE});
        CHECK_EQ(d.fx.left, before);
        if (!before)
            tell(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST, .quorum_lost = true});
        CHECK(d.fx.left);
    }
    active(&d);
    tell(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST, .quorum_lost = true});
    tell(&d, (struct broker_session_event){.type = SESSION_QUORUM_LOST});
    tell(&d, (struct broker_session_event){.type = SESSION_LEAVE});
    CHECK(!d.fx.left);
}

/* While another broker shuts down, heartbeats are frequent, so that it needn't wait for this one. */
TEST(broker_session, heartbeats_are_frequent_during_a_shutdown)
{
    struct desk d;

    active(&d);
    tick(&d, BEAT / 2);
    image(&d, EPOCH + 5, true, true);
    CHECK(d.fx.send_heartbeat);
    beaten(&d, E_OK, false, false);
    CHECK(d.fx.tick_ms == d.now + SESSION_LEAVE_POLL_MS);
    image(&d, EPOCH + 6, true, false);
    tick(&d, SESSION_LEAVE_POLL_MS);
    beaten(&d, E_OK, false, false);
    CHECK(d.fx.tick_ms == d.now + BEAT);
}
