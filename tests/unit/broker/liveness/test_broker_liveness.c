/* broker_liveness with a clock of the test's own. */
#include "broker/liveness/broker_liveness.h"
#include "proto_gen.h"
#include "tests/check.h"

enum { SELF = 1, THEM = 2, OTHER = 3, GRACE = 250, SESSION = 9000 };

struct post {
    struct heap *heap;
    struct free_list free_list;
    struct image *image;
    struct broker_liveness *w;
    int64_t now;
    int dials, fences, asks;
    int32_t fenced;
    const char *why;
};

static void on_dial(void *arg, const struct image_broker *b)
{
    struct post *p = arg;

    CHECK(b->reg.id == THEM);
    p->dials++;
}

static void on_fence(void *arg, int32_t id, int64_t epoch, const char *why)
{
    struct post *p = arg;

    p->fences++;
    p->fenced = id;
    p->why = why;
}

static void on_ask(void *arg, int32_t id, int64_t epoch)
{
    struct post *p = arg;

    CHECK(id == THEM && epoch == 20);
    p->asks++;
}

static void replay(struct post *p, const struct meta_record *r)
{
    struct image *draft = image_draft(p->image, &p->free_list);

    image_replay(draft, &p->free_list, r);
    draft->offset = p->image->offset + 1;
    image_seal(draft);
    broker_liveness_set_image(p->w, draft);
    image_unref(p->image, &p->free_list);
    p->image = draft;
}

static void joins(struct post *p, int32_t id, int64_t epoch, bool fenced)
{
    struct uuid dir = {{(uint8_t)id, 1}};
    const struct meta_record r = {.type = RECORD_REGISTER_BROKER,
                                  .register_broker = {.id = id,
                                                      .epoch = epoch,
                                                      .incarnation = {{(uint8_t)epoch}},
                                                      .fenced = fenced,
                                                      .dirs = {&dir, 1}}};

    replay(p, &r);
}

static void post_init(struct post *p)
{
    const struct liveness_rules rules = {.grace_ms = GRACE, .session_ms = SESSION};
    const struct broker_liveness_ops ops = {
        .probe = on_dial, .fence = on_fence, .reconnect = on_ask, .arg = p};

    *p = (struct post){.heap = heap_new(true), .now = 1000};
    free_list_init(&p->free_list, p->heap);
    p->image = image_new(&p->free_list);
    image_seal(p->image);
    p->w = broker_liveness_new(p->heap, SELF, &rules, &ops);
    joins(p, SELF, 10, false);
    joins(p, THEM, 20, false);
    broker_liveness_set_own_epoch(p->w, 10);
}

static void post_drop(struct post *p)
{
    broker_liveness_drop(p->w);
    image_unref(p->image, &p->free_list);
    free_list_drain(&p->free_list);
    heap_drop(p->heap);
}

static int64_t look(struct post *p)
{
    return broker_liveness_check(p->w, p->now);
}

static struct broker_heartbeat beat(struct post *p, int32_t id, int64_t epoch, int64_t offset)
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
static void settled(struct post *p)
{
    post_init(p);
    broker_liveness_set_active(p->w, true, p->now);
    broker_liveness_connected(p->w, THEM, 20);
    (void)beat(p, THEM, 20, 5);
    CHECK(look(p) == p->now + SESSION);
}

/* A closed connection and a refusing port fence the broker in the same step, once. */
TEST(broker_liveness, a_refusing_port_fences_at_once)
{
    struct post p;

    settled(&p);
    p.now += 1000;
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    (void)look(&p);
    CHECK(p.dials == 1 && p.fences == 0);
    broker_liveness_probed(p.w, THEM, 20, true, ++p.now);
    (void)look(&p);
    (void)look(&p);
    CHECK(p.fences == 1 && p.fenced == THEM);
    post_drop(&p);
}

/* A port that accepts is probed every 50 ms during the grace time. After that the session timeout decides. */
TEST(broker_liveness, an_accepting_port_is_probed_for_a_while)
{
    struct post p;
    int64_t closed;

    settled(&p);
    p.now += 1000;
    closed = p.now;
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    while (p.now < closed + 2 * GRACE) {
        int64_t next = look(&p);

        broker_liveness_probed(p.w, THEM, 20, false, p.now);
        (void)look(&p);
        p.now = next;
    }
    CHECK_EQ(p.dials, GRACE / LIVENESS_PROBE_MS);
    CHECK(p.fences == 0 && p.now == closed - 1000 + SESSION);
    (void)look(&p);
    CHECK(p.fences == 1);
    post_drop(&p);
}

/* A broker with another open connection isn't suspected. */
TEST(broker_liveness, the_last_connection_counts)
{
    struct post p;

    settled(&p);
    broker_liveness_connected(p.w, THEM, 20);
    broker_liveness_disconnected(p.w, THEM, 20, ++p.now);
    (void)look(&p);
    CHECK_EQ(p.dials, 0);
    broker_liveness_disconnected(p.w, THEM, 20, ++p.now);
    (void)look(&p);
    CHECK_EQ(p.dials, 1);
    post_drop(&p);
}

/* A paused broker is silent on an open connection and is fenced after the session timeout. */
TEST(broker_liveness, a_paused_broker_lives_until_its_session_ends)
{
    struct post p;

    settled(&p);
    p.now += SESSION - 1;
    CHECK(look(&p) == p.now + 1 && p.dials == 0 && p.fences == 0);
    p.now++;
    (void)look(&p);
    CHECK(p.dials == 0 && p.fences == 1);
    post_drop(&p);
}

/* A new active controller probes only brokers that were silent for 50 ms, and gives every broker a full
 * session. */
TEST(broker_liveness, a_new_controller_probes_silent_brokers)
{
    struct post p;

    post_init(&p);
    (void)look(&p);
    p.now += 10 * SESSION;
    broker_liveness_set_active(p.w, true, p.now);
    CHECK(look(&p) == p.now + LIVENESS_PROBE_MS && p.dials == 0 && p.fences == 0);
    p.now += LIVENESS_PROBE_MS;
    (void)look(&p);
    CHECK(p.dials == 1 && p.fences == 0);
    broker_liveness_connected(p.w, THEM, 20);
    (void)beat(&p, THEM, 20, 5);
    broker_liveness_probed(p.w, THEM, 20, false, p.now);
    CHECK(look(&p) == p.now + SESSION && p.dials == 1);
    post_drop(&p);
}

/* What is known of one epoch doesn't count for the next. */
TEST(broker_liveness, another_epoch_starts_from_nothing)
{
    struct post p;

    settled(&p);
    joins(&p, THEM, 30, true);
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    broker_liveness_probed(p.w, THEM, 20, true, p.now);
    joins(&p, THEM, 30, false);
    (void)beat(&p, THEM, 30, 5);
    broker_liveness_connected(p.w, THEM, 30);
    CHECK(look(&p) == p.now + SESSION && p.dials == 0 && p.fences == 0);
    post_drop(&p);
}

/* A registration learns whether the broker of that id is alive: connected, or within its session. A
 * connection without heartbeats doesn't count after the session timeout. */
TEST(broker_liveness, registrations_learn_whether_the_broker_is_alive)
{
    struct post p;
    struct BrokerRegistrationRequest in;
    struct broker_registration r = {.request = &in};

    settled(&p);
    proto_defaults(&BrokerRegistrationRequest_type, &in);
    in.broker_id = THEM;
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(r.connected && r.session);
    broker_liveness_before_registration(p.w, &r, p.now + SESSION);
    CHECK(!r.connected && !r.session);
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    broker_liveness_before_registration(p.w, &r, p.now);
    CHECK(!r.connected && r.session);
    broker_liveness_before_registration(p.w, &r, p.now + SESSION);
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
    post_drop(&p);
}

/* Another process registers as broker 2, with the same or other directories. Returns whether the old one
 * counts as connected. */
static bool meets(struct post *p, bool same_disks)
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

struct asked {
    int open;  /* connections when another process comes */
    int ended; /* of these, by being asked */
    bool answers;
    bool stands; /* after its time to answer */
};
static const struct asked askings[] = {
    {2, 1, false, false},
    {1, 1, false, false}, /* no connection is left, so a live broker has time to reconnect */
    {2, 1, true, true},
    {1, 1, true, true},
    {1, 0, false, true}, /* no connection could be closed, so silence proves nothing */
};

/* When another process registers with the same directories, the broker is asked once to reconnect. If it
 * doesn't, its session no longer blocks the registration. */
TEST_EACH(broker_liveness, the_same_disks_make_a_broker_reconnect, askings)
{
    struct post p;

    settled(&p);
    for (int i = 1; i < row->open; i++)
        broker_liveness_connected(p.w, THEM, 20);
    CHECK(meets(&p, true) && p.asks == 1);
    for (int i = 0; i < row->ended; i++)
        broker_liveness_disconnected(p.w, THEM, 20, p.now);
    p.now += 100;
    if (row->answers) {
        broker_liveness_connected(p.w, THEM, 20);
        (void)beat(&p, THEM, 20, -1);
    } else {
        CHECK(meets(&p, true));
    }
    p.now += LIVENESS_RECONNECT_MS - 101;
    CHECK(meets(&p, true));
    CHECK_EQ(p.asks, 1 + row->answers);
    p.now++;
    CHECK_EQ(meets(&p, true), row->stands);
    CHECK_EQ(p.asks, 1 + row->answers);
    p.now += SESSION;
    CHECK(!meets(&p, true));
    post_drop(&p);
}

/* A new active controller asks the broker itself; the new session doesn't count as a sign of life. */
TEST(broker_liveness, a_new_controller_asks_again)
{
    struct post p;

    settled(&p);
    broker_liveness_connected(p.w, THEM, 20);
    CHECK(meets(&p, true) && p.asks == 1);
    p.now += 10;
    broker_liveness_set_active(p.w, true, p.now);
    CHECK(meets(&p, true) && p.asks == 2);
    broker_liveness_disconnected(p.w, THEM, 20, p.now);
    p.now += LIVENESS_RECONNECT_MS;
    CHECK(!meets(&p, true) && p.asks == 2);
    post_drop(&p);
}

/* A registration with other directories asks nobody to reconnect. */
TEST(broker_liveness, other_disks_wait_for_the_session)
{
    struct post p;

    settled(&p);
    CHECK(meets(&p, false));
    p.now += SESSION - 1;
    CHECK(meets(&p, false) && p.asks == 0);
    p.now++;
    CHECK(!meets(&p, false));
    post_drop(&p);
}

/* A broker that shuts down waits until all active brokers have reached the offset of that decision. */
TEST(broker_liveness, a_shutdown_waits_for_the_lowest_offset)
{
    struct post p;
    struct BrokerHeartbeatRequest in;
    struct BrokerHeartbeatResponse out;
    struct broker_heartbeat b = {.request = &in};

    settled(&p);
    joins(&p, OTHER, 40, false);
    CHECK_EQ(beat(&p, THEM, 20, 5).lowest_offset, -1); /* the third has told nothing yet */
    (void)beat(&p, OTHER, 40, 1);
    CHECK_EQ(beat(&p, THEM, 20, 5).lowest_offset, 1);
    proto_defaults(&BrokerHeartbeatRequest_type, &in);
    proto_defaults(&BrokerHeartbeatResponse_type, &out);
    in.broker_id = THEM;
    in.broker_epoch = 20;
    in.want_shut_down = true;
    out.is_fenced = false;
    broker_liveness_after_heartbeat(p.w, &b, &out, 77);
    broker_liveness_after_heartbeat(p.w, &b, &out, 99);
    b = beat(&p, THEM, 20, 6);
    CHECK(b.leaving && b.leaves_at == 77);
    post_drop(&p);
}

/* A new active controller probes brokers whose last connection had closed at once, and those that never
 * connected after a while. It doesn't probe those that came back. */
TEST(broker_liveness, a_new_controller_suspects_disconnected_brokers)
{
    for (int back = 0; back < 2; back++) {
        struct post p;

        post_init(&p);
        broker_liveness_connected(p.w, THEM, 20);
        broker_liveness_disconnected(p.w, THEM, 20, p.now);
        if (back)
            broker_liveness_connected(p.w, THEM, 20);
        p.now += 10000;
        CHECK(look(&p) == INT64_MAX && p.dials == 0);
        broker_liveness_set_active(p.w, true, p.now);
        (void)look(&p);
        CHECK_EQ(p.dials, !back);
        if (!back) {
            broker_liveness_probed(p.w, THEM, 20, true, p.now);
            (void)look(&p);
        }
        CHECK_EQ(p.fences, !back);
        post_drop(&p);
    }
}

/* Connections of an epoch that the image doesn't have yet count as soon as it does, unless they have closed. */
TEST(broker_liveness, connections_come_before_their_epoch)
{
    for (int left = 0; left < 3; left++) {
        struct post p;

        post_init(&p);
        for (int i = 0; i < 2; i++)
            broker_liveness_connected(p.w, THEM, 30);
        for (int i = 0; i < 20; i++)
            broker_liveness_connected(p.w, OTHER, 40 + i);
        for (int i = left; i < 2; i++)
            broker_liveness_disconnected(p.w, THEM, 30, p.now);
        joins(&p, THEM, 30, false);
        broker_liveness_set_active(p.w, true, p.now);
        p.now += LIVENESS_PROBE_MS;
        (void)look(&p);
        CHECK_EQ(p.dials, left == 0);
        for (int i = 0; i < left; i++) {
            CHECK_EQ(p.dials, 0);
            broker_liveness_disconnected(p.w, THEM, 30, p.now);
            (void)look(&p);
        }
        CHECK_EQ(p.dials, 1);
        post_drop(&p);
    }
}
