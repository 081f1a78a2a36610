/* Tests incremental fetch sessions against the behaviour of KIP-227 and Kafka's FetchManager. */
#include "base/call.h"
#include "base/check.h"
#include "broker/api/records/fetch_session.h"
#include "proto/schema/Fetch.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>

enum { CLIENTS_BYTES = 1 << 20, MANY = 500 };

struct rig {
    struct fetch_user user; /* who sends the next request */
    struct heap *heap;
    struct fetch_sessions *sessions;
    struct msg stop;
    struct FetchRequest request;
    struct FetchRequest_FetchTopic topic;
    struct FetchRequest_FetchPartition parts[MANY];
    struct FetchRequest_ForgottenTopic forgotten;
    int32_t forgotten_parts[8];
};

static void rig_init(struct rig *g, int slots)
{
    memset(g, 0, sizeof(*g));
    g->heap = heap_new(true);
    g->sessions = fetch_sessions_new(g->heap, 7, 1, slots, CLIENTS_BYTES, 1000);
    g->user.name = SLICE("alice");
}

static void on_stopped(struct msg *call)
{
}

static void stop_sessions(struct loop *loop, void *arg)
{
    struct rig *g = arg;

    fetch_sessions_stop(g->sessions, call_begin(loop, &g->stop, on_stopped));
}

static void rig_end(struct rig *g)
{
    struct sim *sim = sim_new(1);

    CHECK(sim_call(sim, sim_node(sim, 1), LOOP_NET, stop_sessions, g));
    sim_crash(sim, 1, SIM_PROCESS);
    sim_drop(sim);
    fetch_sessions_drop(g->sessions);
    CHECK_EQ(heap_used(g->heap), 0);
    heap_drop(g->heap);
}

/* A request for partitions 0 .. n-1 of topic "t" from `offset`. */
static struct FetchRequest *make_request(struct rig *g, int32_t id, int32_t epoch, int n, int64_t offset)
{
    g->topic.topic = SLICE("t");
    g->topic.partitions.v = g->parts;
    g->topic.partitions.n = n;
    for (int i = 0; i < n; i++)
        g->parts[i] = (struct FetchRequest_FetchPartition){.partition = i,
                                                           .fetch_offset = offset,
                                                           .partition_max_bytes = 100,
                                                           .current_leader_epoch = -1,
                                                           .last_fetched_epoch = -1};
    g->request = (struct FetchRequest){.session_id = id, .session_epoch = epoch};
    g->request.topics.v = &g->topic;
    g->request.topics.n = n > 0;
    return &g->request;
}

static struct fetch_session *create_session(struct rig *g, int32_t id, int n)
{
    struct fetch_session *s;
    CHECK_OK(fetch_session_open(g->sessions, g->user, make_request(g, 0, FETCH_SESSION_INITIAL, n, 5), 12, id,
                                0, &s));
    CHECK(s && s->id == id);
    fetch_session_close(s);
    return s;
}

static struct fetch_part *first_active(struct fetch_session *s)
{
    fetch_session_sort(s);
    return list_first(&s->set.active, struct fetch_part, active);
}

/* A session remembers the partitions of its first request, so an empty incremental request fetches the same ones. */
TEST(fetch_session, remembers_its_partitions)
{
    struct rig g;
    struct fetch_session *s;
    rig_init(&g, 4);
    create_session(&g, 11, 3);
    CHECK_OK(fetch_session_open(g.sessions, g.user, make_request(&g, 11, 1, 0, 0), 12, 99, 1, &s));
    CHECK_EQ(s->partitions.count, 3);
    CHECK_EQ(first_active(s)->offset, 5);
    fetch_session_close(s);
    rig_end(&g);
}

/* A request with a wrong session epoch or an unknown session id is refused, and leaves the session unchanged. */
TEST(fetch_session, refuses_wrong_epochs_and_unknown_ids)
{
    struct rig g;
    struct fetch_session *s;
    rig_init(&g, 4);
    create_session(&g, 11, 1);
    CHECK(fetch_session_open(g.sessions, g.user, make_request(&g, 11, 2, 0, 0), 12, 99, 1, &s) ==
          E_INVALID_FETCH_SESSION_EPOCH);
    CHECK(fetch_session_open(g.sessions, g.user, make_request(&g, 12, 1, 0, 0), 12, 99, 1, &s) ==
          E_FETCH_SESSION_ID_NOT_FOUND);
    CHECK(fetch_session_open(g.sessions, g.user, make_request(&g, 11, 1, 0, 0), 13, 99, 1, &s) ==
          E_FETCH_SESSION_TOPIC_ID_ERROR);
    CHECK_OK(fetch_session_open(g.sessions, g.user, make_request(&g, 11, 1, 0, 0), 12, 99, 1, &s));
    fetch_session_close(s);
    rig_end(&g);
}

/* An incremental Fetch can add, change and remove partitions of its fetch session. The session ends when its last partition is removed. */
TEST(fetch_session, incremental_requests_add_change_and_remove_partitions)
{
    struct rig g;
    struct fetch_session *s;
    struct FetchRequest *in;
    rig_init(&g, 4);
    create_session(&g, 11, 2);
    in = make_request(&g, 11, 1, 3, 9);
    CHECK_OK(fetch_session_open(g.sessions, g.user, in, 12, 99, 1, &s));
    CHECK_EQ(s->partitions.count, 3);
    CHECK_EQ(first_active(s)->offset, 9);
    fetch_session_close(s);
    in = make_request(&g, 11, 2, 0, 0);
    g.forgotten.topic = SLICE("t");
    g.forgotten.partitions.v = g.forgotten_parts;
    for (int i = 0; i < 3; i++)
        g.forgotten_parts[i] = i;
    g.forgotten.partitions.n = 3;
    in->forgotten_topics_data.v = &g.forgotten;
    in->forgotten_topics_data.n = 1;
    CHECK_OK(fetch_session_open(g.sessions, g.user, in, 12, 99, 1, &s));
    CHECK_EQ(s->partitions.count, 0);
    fetch_session_close(s);
    CHECK_EQ(fetch_sessions_count(g.sessions), 0);
    rig_end(&g);
}

static bool must_send(struct fetch_session *s, enum err err, int64_t hw, int64_t log_start, bool has_records)
{
    struct fetch_part *part = first_active(s);

    part->diverging.epoch = part->nearest = -1;
    part->err = err;
    part->hw = hw;
    part->log_start = log_start;
    return fetch_session_must_send(s, part, has_records);
}

/* An incremental response omits a partition unless its offsets have changed, it has records, or it has an error. */
TEST(fetch_session, sends_only_changed_partitions)
{
    struct rig g;
    struct fetch_session *s;
    rig_init(&g, 4);
    s = create_session(&g, 11, 2);
    CHECK(must_send(s, E_OK, 5, 0, false));
    CHECK(!must_send(s, E_OK, 5, 0, false));
    CHECK(must_send(s, E_OK, 6, 0, false));
    CHECK(must_send(s, E_OK, 6, 1, false));
    CHECK(must_send(s, E_UNKNOWN_TOPIC_OR_PARTITION, 6, 1, false));
    CHECK(must_send(s, E_OK, 6, 1, false));
    CHECK(must_send(s, E_OK, 6, 1, true));
    CHECK_EQ(first_active(s)->id.index, 1);
    rig_end(&g);
}

/* A partition that is idle in a fetch session is left out until a Fetch request names it. It keeps its place in the order. */
TEST(fetch_session, skips_idle_partitions)
{
    struct rig g;
    struct fetch_session *s;
    rig_init(&g, 4);
    s = create_session(&g, 11, 2);
    first_active(s)->is_idle = true;
    CHECK(must_send(s, E_OK, 5, 0, false));
    CHECK(s->set.n_active == 1 && first_active(s)->id.index == 1);
    CHECK_OK(fetch_session_open(g.sessions, g.user, make_request(&g, 11, 1, 1, 6), 12, 99, 1, &s));
    CHECK(s->set.n_active == 2 && first_active(s)->id.index == 0 && first_active(s)->offset == 6);
    fetch_session_close(s);
    rig_end(&g);
}

/* If the session cache is full, a new client gets no session until an old session has been idle long enough to be evicted. */
TEST(fetch_session, evicts_only_idle_sessions)
{
    struct rig g;
    struct fetch_session *s;
    rig_init(&g, 1);
    create_session(&g, 11, 1);
    CHECK_OK(fetch_session_open(g.sessions, g.user, make_request(&g, 0, 0, 1, 0), 12, 12, 1000, &s));
    CHECK(s == NULL);
    CHECK_OK(fetch_session_open(g.sessions, g.user, make_request(&g, 0, 0, 1, 0), 12, 12, 1001, &s));
    CHECK(s && s->id == 12);
    CHECK_EQ(fetch_sessions_count(g.sessions), 1);
    CHECK_EQ(fetch_sessions_evicted(g.sessions), 1);
    fetch_session_close(s);
    rig_end(&g);
}

/* Only the user who opened a fetch session can use or close it. A consumer can't use a follower's session, even with the same user name. */
TEST(fetch_session, belongs_to_its_user)
{
    const struct fetch_user owner = {SLICE("alice"), true},
                            others[] = {{SLICE("eve"), true}, {SLICE("alice"), false}};
    struct rig g;
    struct fetch_session *s;

    rig_init(&g, 4);
    g.user = owner;
    create_session(&g, 11, 1);
    for (int i = 0; i < 2; i++) {
        CHECK(fetch_session_open(g.sessions, others[i], make_request(&g, 11, 1, 0, 0), 12, 99, 1, &s) ==
              E_FETCH_SESSION_ID_NOT_FOUND);
        CHECK_OK(fetch_session_open(g.sessions, others[i], make_request(&g, 11, FETCH_SESSION_FINAL, 0, 0),
                                    12, 99, 1, &s));
        CHECK_OK(fetch_session_open(g.sessions, others[i], make_request(&g, 11, FETCH_SESSION_INITIAL, 0, 0),
                                    12, 99, 1, &s));
    }
    CHECK_OK(fetch_session_open(g.sessions, owner, make_request(&g, 11, 1, 0, 0), 12, 99, 1, &s));
    fetch_session_close(s);
    rig_end(&g);
}

/* Creates sessions until the cache is full, and returns how many. */
static int fill_cache(struct rig *g, const char *user, int32_t first_id, int64_t now_ms)
{
    struct fetch_session *s;

    g->user.name = SLICE(user);
    for (int n = 0;; n++) {
        CHECK_OK(fetch_session_open(g->sessions, g->user, make_request(g, 0, 0, MANY, 0), 12, first_id + n,
                                    now_ms, &s));
        if (!s)
            return n;
        fetch_session_close(s);
    }
}

/* The fetch sessions of all consumers stay within a memory limit, and those of one user within half of it. Idle sessions are evicted for a
 * new user's. */
TEST(fetch_session, memory_is_limited_for_each_user_and_in_total)
{
    struct rig g;
    int n;

    rig_init(&g, 1000);
    n = fill_cache(&g, "alice", 1000, 0);
    CHECK(n > 0 && heap_used(g.heap) <= CLIENTS_BYTES / 2);
    CHECK_EQ(fill_cache(&g, "bob", 2000, 0), n);
    CHECK(fill_cache(&g, "carol", 3000, 0) < n);
    CHECK(heap_used(g.heap) <= CLIENTS_BYTES);
    CHECK_EQ(fill_cache(&g, "dave", 4000, 1001), n);
    rig_end(&g);
}

/* Consumers can't use up the session slots of followers, nor evict a follower's session, however long it has been idle. */
TEST(fetch_session, clients_never_evict_followers)
{
    const struct fetch_user follower = {SLICE("node"), true};
    struct rig g;
    struct fetch_session *s;

    rig_init(&g, 2);
    CHECK_EQ(fill_cache(&g, "eve", 1000, 0), 2);
    g.user = follower;
    create_session(&g, 11, 1);
    g.user.follower = false;
    CHECK_EQ(fill_cache(&g, "eve", 2000, 5000), 2);
    CHECK_OK(fetch_session_open(g.sessions, follower, make_request(&g, 11, 1, 0, 0), 12, 99, 5000, &s));
    fetch_session_close(s);
    rig_end(&g);
}

/* The sessions that followers have abandoned don't pile up until the cache is full. */
TEST(fetch_session, abandoned_sessions_of_followers_are_evicted)
{
    struct rig g;
    struct fetch_session *s;

    rig_init(&g, 4);
    g.user.follower = true;
    create_session(&g, 11, 1);
    CHECK_OK(fetch_session_open(g.sessions, g.user, make_request(&g, 0, 0, 1, 0), 12, 12, 1001, &s));
    CHECK(s && fetch_sessions_count(g.sessions) == 1);
    fetch_session_close(s);
    rig_end(&g);
}

/* The serving loops divide the session slots of consumers among them, but each loop has all slots for followers. */
TEST(fetch_session, followers_have_all_slots_on_every_loop)
{
    struct rig g;

    rig_init(&g, 0);
    fetch_sessions_drop(g.sessions);
    g.sessions = fetch_sessions_new(g.heap, 7, 4, 8, CLIENTS_BYTES, 1000);
    CHECK_EQ(fill_cache(&g, "eve", 1000, 0), 2);
    g.user.follower = true;
    CHECK_EQ(fill_cache(&g, "node", 2000, 0), 8);
    rig_end(&g);
}

/* ---- on a node ---- */

enum { TOPICS = 64 /* a response this large is encoded only just before it is sent */ };

static void *topics_in(struct node_world *w, int i)
{
    struct FetchRequest *in = node_in(w, i, API_Fetch);
    struct arena *a = &w->requests[i].arena;

    in->session_epoch = FETCH_SESSION_INITIAL;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, TOPICS);
    for (int t = 0; t < TOPICS; t++) {
        in->topics.v[t].topic = SLICE(arena_printf(a, "unknown-%d", t));
        PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v[t].partitions, 1);
    }
    return in;
}

struct pipeline {
    struct node_world *w;
    const void *first, *second;
};

/* Sends requests 1 and 2 over the same connection. */
static void pipeline_send(struct loop *loop, void *arg)
{
    struct pipeline *p = arg;

    (void)loop;
    CHECK(wire_send(&p->w->wires[1], &p->w->requests[1], 11, p->first));
    CHECK(wire_send(&p->w->wires[1], &p->w->requests[2], 11, p->second));
}

/* If a session is closed while its large response is queued behind another one, the response still has the right topic names. */
TEST(fetch_session, may_end_before_its_response_is_sent)
{
    const char *sets[] = {"num.serving.threads=1"};
    struct pipeline p = {.w = node_world_new(1, 1, sets, 1)};
    const struct FetchResponse *out;
    struct FetchRequest *in;
    int32_t id;

    CHECK_EQ(node_topic(p.w, "t", 1, NULL, 0), 0);
    out = node_request(p.w, 0, 11, topics_in(p.w, 0));
    CHECK_EQ(out->responses.n, TOPICS);
    id = out->session_id;
    CHECK(id != 0);
    in = node_in(p.w, 2, API_Fetch);
    in->session_id = id;
    in->session_epoch = 1;
    p.first = node_fetch_in(p.w, 1, "t", 0, 0, 1000, 1);
    p.second = in;
    p.w->responded[1] = p.w->responded[2] = false;
    CHECK(sim_call(p.w->sim, p.w->client, LOOP_NET, pipeline_send, &p));
    node_run(p.w, 100);
    in = node_in(p.w, 0, API_Fetch);
    in->session_id = id;
    in->session_epoch = FETCH_SESSION_FINAL;
    (void)node_request(p.w, 0, 11, in);
    CHECK(!node_has_response(p.w, 1));
    out = node_wait(p.w, 2, 2000);
    CHECK_EQ(out->responses.n, TOPICS);
    for (int t = 0; t < TOPICS; t++) {
        char name[32];

        (void)snprintf(name, sizeof(name), "unknown-%d", t);
        CHECK(slice_eq(out->responses.v[t].topic, SLICE(name)));
    }
    node_world_drop(p.w);
}
