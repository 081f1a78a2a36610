/* Long answers, asked of a network side alone: each frame asks for as many topics as its topic's name has bytes. */
#include "broker/api/handlers.h"
#include "proto/bigend.h"
#include "tests/unit/broker/support/net_world.h"

enum { TOPIC_BYTES = 500 };

static int n_steps, n_begun;
static bool is_shared, is_nested;

static bool tell_one(struct long_answer *to, struct request *r, void *state)
{
    static const char name[TOPIC_BYTES] = "topic";
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse_MetadataResponseTopic told;
    int *left = state;

    if (*left == 0) {
        if (is_nested)
            long_close(to);
        return false;
    }
    n_steps++;
    proto_defaults(&MetadataResponse_MetadataResponseTopic_type, &told);
    told.name = slice_of(name, sizeof(name));
    if (is_nested && (size_t)*left == in->topics.v[0].name.len) {
        told.partitions.v = (void *)PROTO_ELSEWHERE;
        told.partitions.n = *left - 1;
        long_open(to, &MetadataResponse_MetadataResponseTopic_type, &told);
    } else if (is_nested) {
        struct MetadataResponse_MetadataResponsePartition p;
        proto_defaults(&MetadataResponse_MetadataResponsePartition_type, &p);
        p.partition_index = *left;
        long_add(to, &MetadataResponse_MetadataResponsePartition_type, &p);
    } else {
        long_add(to, &MetadataResponse_MetadataResponseTopic_type, &told);
    }
    --*left;
    return true;
}

static void begin(struct request *r, struct long_plan *plan)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;
    int *left = arena_alloc(&r->arena, sizeof(*left));

    n_begun++;
    *left = (int)in->topics.v[0].name.len;
    out->controller_id = 77;
    *plan = (struct long_plan){.array = &out->topics,
                               .step = tell_one,
                               .state = left,
                               .shared = is_shared,
                               .flags = (uint32_t)*left};
}

static void answer_at_length(struct request *r)
{
    request_reply_long(r, begin);
}

static struct net_world *world(uint64_t seed, int64_t budget)
{
    struct net_world *w = nw_make(seed);

    n_steps = n_begun = 0;
    is_shared = is_nested = false;
    w->run = answer_at_length;
    w->limits.queued_bytes_max = budget;
    nw_start(w);
    return w;
}

static void ask(struct raw *r, int32_t correlation, size_t topics)
{
    struct bytes b;

    bytes_init(&b, r->heap);
    frame_metadata(&b, correlation, topics);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
}

/* The i-th answer has so many topics. */
static void check_answer(const struct raw *r, int i, int topics)
{
    const struct proto_api *api = proto_api(API_Metadata);
    struct MetadataResponse m;
    struct arena a;

    arena_init(&a, r->heap, SIZE_MAX);
    CHECK_EQ(proto_response_body(api, 4, raw_answer(r, i), &a, &m), E_OK);
    CHECK_EQ(m.controller_id, 77);
    CHECK_EQ(m.topics.n, topics);
    arena_drop(&a);
}

/* What is told in steps is the same message as if it had been told at once, with elements inside elements too. */
TEST(long_answer, is_one_message)
{
    struct net_world *w = world(1, 64 << 20);
    struct raw *r = raw_dial(w, 2);

    for (int i = 0; i < 8; i++) {
        int n = 1 << (2 * i);
        is_nested = i % 2 == 1;
        ask(r, i, (size_t)n);
        nw_run(w, 2000);
        CHECK_EQ(raw_answers(r), i + 1);
        check_answer(r, i, is_nested ? 1 : n);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    raw_free(r);
    nw_drop(w);
}

static bool is_begun(void *arg)
{
    (void)arg;
    return n_steps > 0;
}

static bool is_answered(void *arg)
{
    return raw_answers(arg) > 0;
}

static int steps_at_versions;

static void note_steps(struct request *r)
{
    steps_at_versions = n_steps;
    handler_find(API_ApiVersions)->run(r);
}

/* While a long answer is made, others are answered: no callback of it takes more than its share. */
TEST(long_answer, lets_others_through)
{
    struct net_world *w = world(2, 64 << 20);
    struct raw *long_one = raw_dial(w, 2), *skip = raw_dial(w, 3), *short_one = raw_dial(w, 4);
    struct ApiVersionsRequest m;
    struct bytes b;

    bytes_init(&b, short_one->heap);
    proto_defaults(&ApiVersionsRequest_type, &m);
    w->versions = note_steps;
    frame_add(&b, API_ApiVersions, 0, 1, &m);
    ask(long_one, 1, 20000);
    CHECK(sim_run(w->sim, is_begun, NULL, INT64_C(1000000000)));
    CHECK(n_steps < 1000);
    raw_send(short_one, b.p, b.len);
    nw_run(w, 10000);
    CHECK(steps_at_versions > 0 && steps_at_versions < 20000);
    check_answer(long_one, 0, 20000);
    bytes_drop(&b);
    raw_free(long_one);
    raw_free(skip);
    raw_free(short_one);
    nw_drop(w);
}

/* Nor does a short answer wait until a long one is made. */
TEST(long_answer, lets_short_ones_pass)
{
    struct net_world *w = world(11, 64 << 20);
    struct raw *long_one = raw_dial(w, 2), *short_one = raw_dial(w, 4);
    int steps;

    ask(long_one, 1, 30000);
    CHECK(sim_run(w->sim, is_begun, NULL, INT64_C(1000000000)));
    ask(short_one, 1, 3);
    CHECK(sim_run(w->sim, is_answered, short_one, INT64_C(1000000000)));
    steps = n_steps;
    CHECK(sim_run(w->sim, is_answered, long_one, INT64_C(60000000000)));
    CHECK(steps < n_steps);
    raw_free(long_one);
    raw_free(short_one);
    nw_drop(w);
}

/* Answers keep the order of requests, long ones among short ones. */
TEST(long_answer, keeps_the_order_of_requests)
{
    struct net_world *w = world(3, 8 << 20);
    struct raw *r = raw_dial(w, 2);

    for (int i = 0; i < 20; i++)
        ask(r, i, i % 3 == 0 ? 700 : 1);
    nw_run(w, 5000);
    CHECK_EQ(raw_answers(r), 20);
    for (int i = 0; i < 20; i++) {
        CHECK_EQ(raw_correlation(r, i), i);
        check_answer(r, i, i % 3 == 0 ? 700 : 1);
    }
    raw_free(r);
    nw_drop(w);
}

static void answer_large_or_at_length(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;

    if (in->topics.v[0].name.len > 1) {
        answer_at_length(r);
        return;
    }
    out->cluster_id = slice_of(arena_alloc(&r->arena, CONN_UNSENT_MAX / 3), CONN_UNSENT_MAX / 3);
    request_reply(r);
}

/* Large answers that are ready hold no answer up that must leave before them. */
TEST(long_answer, goes_before_large_ones_that_are_ready)
{
    struct net_world *w = world(8, 8 << 20);
    struct raw *r = raw_dial(w, 2);

    w->run = answer_large_or_at_length;
    for (int i = 0; i < 20; i++)
        ask(r, i, i % 5 == 0 ? 700 : 1);
    nw_run(w, 5000);
    CHECK_EQ(raw_answers(r), 20);
    raw_free(r);
    nw_drop(w);
}

/* An answer may take longer than connections.max.idle.ms as long as some of it is read; who reads nothing is idle. */
TEST(long_answer, may_be_read_slowly)
{
    struct net_world *w = nw_make(9);
    struct sim_link narrow;

    n_steps = n_begun = 0;
    is_shared = is_nested = false;
    w->run = answer_at_length;
    w->limits.idle_ns = INT64_C(2000000000);
    nw_start(w);
    struct raw *slow = raw_dial(w, 2), *deaf = raw_dial(w, 3);

    narrow = sim_link_plain(w->sim);
    narrow.bytes_per_s = 200000;
    sim_link(w->sim, NW_NODE, 2, &narrow);
    deaf->deaf = true;
    ask(slow, 1, 4000);
    ask(deaf, 1, 4000);
    nw_run(w, 6000);
    CHECK(!slow->closed && raw_answers(slow) == 0);
    CHECK_EQ(net_connections(w->loops[0].net), 1);
    nw_run(w, 6000);
    check_answer(slow, 0, 4000);
    raw_free(slow);
    raw_free(deaf);
    nw_drop(w);
}

/* Who asks for what was told to another gets the same bytes: they are made once, and lie in memory once. */
TEST(long_answer, is_shared_by_those_who_ask_the_same)
{
    enum { ASKERS = 12, TOPICS = 2000 };
    struct net_world *w = world(4, 64 << 20);
    struct raw *r[ASKERS];

    is_shared = true;
    for (int i = 0; i < ASKERS; i++) {
        r[i] = raw_dial(w, 2 + i % 4);
        r[i]->deaf = true;
        ask(r[i], i, TOPICS);
    }
    nw_run(w, 3000);
    CHECK_EQ(n_begun, ASKERS);
    CHECK(n_steps < 2 * TOPICS); /* only the first page is made for each */
    CHECK(net_budget_used(w->shared) > TOPICS * TOPIC_BYTES);
    CHECK(net_budget_used(w->shared) < 2 * NW_LOOPS * TOPICS * TOPIC_BYTES);
    for (int i = 0; i < ASKERS; i++)
        raw_hear(r[i]);
    nw_run(w, 5000);
    for (int i = 0; i < ASKERS; i++)
        check_answer(r[i], 0, TOPICS);
    CHECK_EQ(net_budget_used(w->shared), 0);
    for (int i = 0; i < ASKERS; i++)
        raw_free(r[i]);
    nw_drop(w);
}

/* The budget bounds long answers, and each client gets its answer. */
TEST(long_answer, budget_bounds_it_and_starves_nobody)
{
    enum { ASKERS = 16, TOPICS = 1000, MAX = 6 << 20 };
    struct net_world *w = world(5, MAX);
    struct raw *r[ASKERS];

    for (int i = 0; i < ASKERS; i++) {
        r[i] = raw_dial(w, 2 + i % 4);
        ask(r[i], i, TOPICS);
    }
    for (int i = 0; i < 400; i++) {
        nw_run(w, 5);
        CHECK(net_budget_used(w->shared) <= MAX);
    }
    nw_run(w, 10000);
    for (int i = 0; i < ASKERS; i++) {
        check_answer(r[i], 0, TOPICS);
        raw_free(r[i]);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    nw_drop(w);
}

/* Everybody is answered even if the first pages of all answers take much of the budget. */
TEST(long_answer, first_pages_that_fill_the_budget_block_nobody)
{
    enum { ASKERS = 48, TOPICS = 600 };
    struct net_world *w = world(12, 8 << 20);
    struct raw *r[ASKERS];

    for (int i = 0; i < ASKERS; i++) {
        r[i] = raw_dial(w, 2 + i % 6);
        ask(r[i], i, TOPICS);
    }
    nw_run(w, 20000);
    for (int i = 0; i < ASKERS; i++) {
        check_answer(r[i], 0, TOPICS);
        raw_free(r[i]);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    nw_drop(w);
}

/* Asks for so many topics in a request that is large itself. */
static void ask_largely(struct raw *r, size_t topics)
{
    enum { NAMES = 10000 };
    struct MetadataRequest m;
    struct bytes b;
    struct arena a;

    arena_init(&a, r->heap, SIZE_MAX);
    bytes_init(&b, r->heap);
    proto_defaults(&MetadataRequest_type, &m);
    PROTO_ARRAY_NEW(&a, MetadataRequest_MetadataRequestTopic, m.topics, NAMES);
    for (int i = 0; i < NAMES; i++)
        m.topics.v[i].name = SLICE("t");
    m.topics.v[0].name = slice_of(arena_alloc(&a, topics), topics);
    frame_add(&b, API_Metadata, 4, 1, &m);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
    arena_drop(&a);
}

/* Large requests whose answers are long too wait for each other, but not for ever. */
TEST(long_answer, large_requests_with_long_answers_all_end)
{
    enum { ASKERS = 6, TOPICS = 2000 };
    struct net_world *w = world(13, 16 << 20);
    struct raw *r[ASKERS];

    for (int i = 0; i < ASKERS; i++) {
        r[i] = raw_dial(w, 2 + i);
        if (i % 2)
            ask(r[i], 0, TOPICS); /* the answer to the large request comes after this one */
        ask_largely(r[i], TOPICS);
    }
    nw_run(w, 20000);
    for (int i = 0; i < ASKERS; i++) {
        for (int k = 0; k <= i % 2; k++)
            check_answer(r[i], k, TOPICS);
        raw_free(r[i]);
    }
    CHECK_EQ(net_budget_used(w->shared), 0);
    nw_drop(w);
}

/* Who doesn't read long answers loses its connection once others wait for the memory; alone, it may take its time. */
TEST(long_answer, deaf_readers_give_way)
{
    enum { DEAF = 12, TOPICS = 2000, MAX = 8 << 20 };
    struct net_world *w = world(6, MAX);
    struct raw *deaf[DEAF], *good;

    for (int i = 0; i < DEAF; i++) {
        deaf[i] = raw_dial(w, 2 + i % 3);
        deaf[i]->deaf = true;
        ask(deaf[i], i, TOPICS);
        nw_run(w, 1000);
        CHECK(i > 0 || !deaf[i]->closed);
    }
    good = raw_dial(w, 2);
    ask(good, 1, TOPICS);
    nw_run(w, 200000);
    CHECK_EQ(raw_answers(good), 1);
    check_answer(good, 0, TOPICS);
    for (int i = 0; i < DEAF; i++)
        raw_free(deaf[i]);
    raw_free(good);
    nw_drop(w);
}

static bool is_answered_in(struct raw *r, int64_t ms)
{
    return sim_run(r->w->sim, is_answered, r, ms * 1000000);
}

/* However large the answers are that some don't read: others wait for a long one a few seconds, for a short one not at all. */
TEST(long_answer, deaf_readers_hold_nobody_up)
{
    enum { DEAF = 4, TOPICS = 32000 };
    struct net_world *w = world(10, 96 << 20);
    struct raw *deaf[DEAF], *waits, *is_short;

    for (int i = 0; i < DEAF; i++) {
        deaf[i] = raw_dial(w, 2 + i % 3);
        deaf[i]->deaf = true;
        ask(deaf[i], i, TOPICS);
    }
    waits = raw_dial(w, 5);
    is_short = raw_dial(w, 6);
    nw_run(w, 1000);
    ask(waits, 1, 2000);
    ask(is_short, 1, 20);
    CHECK(is_answered_in(is_short, 100));
    CHECK(is_answered_in(waits, 4000));
    check_answer(waits, 0, 2000);
    for (int i = 0; i < DEAF; i++)
        raw_free(deaf[i]);
    raw_free(waits);
    raw_free(is_short);
    nw_drop(w);
}

/* Connections that end while their answers wait, are made or are sent leave nothing behind and hold nobody up. */
TEST(long_answer, ends_with_its_connection)
{
    for (int delay = 0; delay < 40; delay += 3) {
        struct net_world *w = world(100 + (uint64_t)delay, 16 << 20);
        struct raw *r[6];

        is_shared = delay % 2;
        for (int i = 0; i < 6; i++) {
            r[i] = raw_dial(w, 2 + i % 3);
            for (int k = 0; k < 3; k++)
                ask(r[i], k, 3000);
        }
        nw_run(w, delay);
        for (int i = 1; i < 6; i++)
            raw_close(r[i]);
        nw_run(w, 20000);
        CHECK_EQ(raw_answers(r[0]), 3);
        CHECK_EQ(net_budget_used(w->shared), 0);
        for (int i = 0; i < 6; i++)
            raw_free(r[i]);
        nw_drop(w);
    }
}

static void reply_many(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;

    out->controller_id = 77;
    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics,
                    (int32_t)in->topics.v[0].name.len);
    for (int32_t i = 0; i < out->topics.n; i++)
        out->topics.v[i].name = SLICE("t");
    request_reply(r);
}

/* An answer that a handler has made whole goes the same way if it is long. */
TEST(long_answer, takes_elements_that_are_there)
{
    struct net_world *w = world(7, 8 << 20);
    struct raw *r = raw_dial(w, 2);

    w->run = reply_many;
    for (int i = 0; i < 3; i++)
        ask(r, i, i == 1 ? 30000 : 3);
    nw_run(w, 5000);
    CHECK_EQ(raw_answers(r), 3);
    for (int i = 0; i < 3; i++)
        check_answer(r, i, i == 1 ? 30000 : 3);
    raw_free(r);
    nw_drop(w);
}
