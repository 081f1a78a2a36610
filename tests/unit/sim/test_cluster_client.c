/* Tests rules that the admin clients of the `cluster` scenario must follow, because the scenario's checks rely on them. */
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "tests/check.h"
#include "tests/sim/cluster/admin_client_internal.h"
#include "tests/sim/node/weir_node.h"
#include <stdio.h>

enum { CLIENTS = 20, BROKERS = 2, OWNED = 200, HOURS = 1 };
static const int64_t HOUR_NS = 3600000000000;

/* Brokers that accept connections but never read the requests. */
struct silent_brokers {
    struct sim *s;
    struct heap *heap;
    struct listener listeners[BROKERS + 1][2];
    struct metadata_check *history;
    struct admin_clients *clients;
    bool again[ALL_CLIENTS][OWNED]; /* a repeated CreateTopics was sent for this topic */
    int repeated_creates, deletes, wrong;
};

static void ignore_connection(struct listener *l, int ticket, const struct addr *peer)
{
}

static void listen_now(struct loop *loop, void *arg)
{
    struct listener *l = arg;

    for (int i = 0; i < 2; i++) {
        struct addr at = {.port = i ? WEIR_NODE_CONTROL_PORT : WEIR_NODE_PORT};

        l[i].arrived = ignore_connection;
        CHECK_OK(sock_listen(loop, &l[i], &at));
    }
}

static bool *again_of(struct silent_brokers *m, struct slice name)
{
    char text[MODEL_NAME];
    int client = -1, topic = -1;

    snprintf(text, sizeof(text), "%.*s", STR(name));
    CHECK(sscanf(text, "of%d-%d", &client, &topic) == 2 && client < ALL_CLIENTS && topic < OWNED);
    return &m->again[client][topic];
}

/* Each request arrives in one piece and names one topic. */
static void on_request(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                       struct slice bytes)
{
    struct silent_brokers *m = arg;
    struct proto_request r;
    struct arena a;

    CHECK_OK(proto_request_header(slice_of(bytes.p + 4, bytes.len - 4), &r));
    arena_init(&a, m->heap, SIZE_MAX);
    if (r.key == API_CreateTopics) {
        struct CreateTopicsRequest in;

        CHECK_OK(proto_request_body(&r, &a, &in));
        m->repeated_creates += !in.validate_only;
        m->wrong += !in.validate_only && *again_of(m, in.topics.v[0].name);
        *again_of(m, in.topics.v[0].name) |= !in.validate_only;
    } else if (r.key == API_DeleteTopics) {
        struct DeleteTopicsRequest in;

        CHECK_OK(proto_request_body(&r, &a, &in));
        m->deletes++;
        m->wrong += *again_of(m, in.topic_names.v[0]);
    }
    arena_drop(&a);
}

static void mute_begin(struct silent_brokers *m, uint64_t seed)
{
    *m = (struct silent_brokers){.s = sim_new(seed), .heap = heap_new(true)};
    sim_tap_set(m->s, on_request, m);
    m->history = metadata_check_new(m->s, BROKERS, BROKERS);
    for (int i = 1; i <= BROKERS; i++)
        CHECK(sim_call(m->s, sim_node(m->s, i), LOOP_NET, listen_now, m->listeners[i]));
    m->clients = admin_clients_new(m->s, CLIENTS, BROKERS, 3 << 1, m->history);
    for (int i = 0; i < ALL_CLIENTS; i++) {
        struct admin_client *a = &m->clients->clients[i];

        for (a->n_owned = 0; a->n_owned < OWNED; a->n_owned++)
            a->owned[a->n_owned] = (struct owned){.is = OWN_SURE, .parts = 1};
    }
    admin_clients_start(m->clients);
}

static void mute_end(struct silent_brokers *m)
{
    admin_clients_drop(m->clients);
    metadata_check_drop(m->history);
    sim_drop(m->s);
    heap_drop(m->heap);
}

/* The simulation's admin client neither deletes a topic nor creates it again while an earlier CreateTopics for it has no response, because
 * a broker could still execute that request at any time. */
TEST(cluster_client, keeps_a_topic_while_its_creation_is_pending)
{
    struct silent_brokers m;

    mute_begin(&m, 1);
    (void)sim_run(m.s, NULL, NULL, HOURS * HOUR_NS);
    CHECK(m.repeated_creates > 20);
    CHECK(m.deletes > 20);
    CHECK_EQ(m.wrong, 0);
    mute_end(&m);
}

/* The simulation's admin client considers its CreateTopics finished once the broker responds TOPIC_ALREADY_EXISTS. After a timeout, or a
 * response to a validate-only request, it considers the creation still pending. */
TEST(cluster_client, may_delete_after_the_creation_is_rejected)
{
    static const struct {
        bool validate_only, asked_after;
        enum err response;
    } of[] = {{false, false, E_TOPIC_ALREADY_EXISTS},
              {false, true, E_REQUEST_TIMED_OUT},
              {true, true, E_TOPIC_ALREADY_EXISTS}};

    for (size_t i = 0; i < sizeof(of) / sizeof(of[0]); i++) {
        struct CreateTopicsResponse_CreatableTopicResult result = {.error_code = err_wire(of[i].response)};
        struct CreateTopicsResponse out = {.topics = {.v = &result, .n = 1}};
        struct admin_clients c = {0};
        struct admin_client a = {.c = &c,
                                 .request_kind = REQ_CREATE_AGAIN,
                                 .validate_only = of[i].validate_only,
                                 .ask.out = &out,
                                 .owned[0] = {.is = OWN_SURE, .create_pending = true}};

        admin_client_check_response(&a);
        CHECK_EQ(a.owned[0].create_pending, of[i].asked_after);
    }
}
