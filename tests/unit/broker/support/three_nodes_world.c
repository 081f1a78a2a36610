#include "tests/unit/broker/support/three_nodes_world.h"
#include "base/trace.h"
#include "metadata/features.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "quorum/formatted.h"
#include <stdio.h>

enum { OURS = 3, MORE_MAX = 16 }; /* settings */

static void request_done(struct wire_request *a)
{
    ((bool *)a->arg)[0] = true;
}

void three_nodes_client_begin(struct loop *loop, void *arg)
{
    struct three_nodes *w = arg;

    for (int i = 0; i < N; i++) {
        wire_init(&w->wires[i], w->client, loop);
        wire_request_init(&w->requests[i], w->client);
        w->wires[i].timeout = w->requests[i].timeout = 60000 * NS_PER_MS;
        w->requests[i].done = request_done;
        w->requests[i].arg = &w->responded[i];
    }
}

static void client_end(struct loop *loop, void *arg)
{
    struct three_nodes *w = arg;

    for (int i = 0; i < N; i++) {
        wire_cut(&w->wires[i]);
        wire_request_drop(&w->requests[i]);
    }
}

void three_nodes_client_dial(struct loop *loop, void *arg)
{
    struct three_nodes *w = arg;

    for (int i = 0; i < N; i++) {
        struct addr to = sim_addr(i + 1, WEIR_NODE_PORT);

        if (!w->wires[i].dialled)
            wire_dial(&w->wires[i], &to);
    }
}

static bool client_open(void *arg)
{
    const struct three_nodes *w = arg;

    return w->wires[0].open && w->wires[1].open && w->wires[2].open;
}

void three_nodes_dial(struct three_nodes *w)
{
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    CHECK(sim_run(w->sim, client_open, w, 5000 * NS_PER_MS));
}

void three_nodes_run(struct three_nodes *w, int64_t ms)
{
    (void)sim_run(w->sim, NULL, NULL, ms * NS_PER_MS);
}

void three_nodes_stop(struct three_nodes *w, int i)
{
    weir_node_stop(w->v[i]);
    CHECK(sim_run(w->sim, weir_node_over, w->v[i], 20000 * NS_PER_MS));
}

int64_t three_nodes_log_count(const struct three_nodes *w, int i, enum trace_id id)
{
    return (int64_t)trace_count(io_trace(w->v[i]->io), id);
}

int three_nodes_leader(const struct three_nodes *w)
{
    int best = -1, epoch = -1;

    for (int i = 0; i < N; i++) {
        const struct control *c = weir_node_control(w->v[i]);
        struct quorum_view v = {.leader = -1};

        if (c)
            v = control_quorum_view(c);
        if (v.leader == i + 1 && v.epoch > epoch) {
            best = i;
            epoch = v.epoch;
        }
    }
    return best;
}

void three_nodes_init(struct three_nodes *w, uint64_t seed)
{
    three_nodes_init_with(w, seed, NULL, 0);
}

struct formatting {
    struct io *io;
    int n;
};

static void format_run(struct loop *loop, void *arg)
{
    struct formatting *x = arg;
    struct formatted f = {.n = x->n};

    for (int i = 0; i < x->n; i++) {
        f.v[i] = (struct formatted_voter){.node = i + 1, .port = WEIR_NODE_CONTROL_PORT};
        memset(f.v[i].directory_id.b, 0x20 + i, sizeof(f.v[i].directory_id.b));
        f.v[i].directory_id.b[0] = (uint8_t)(f.v[i].directory_id.b[0] + i);
        snprintf(f.v[i].host, sizeof(f.v[i].host), "node%d", i + 1);
    }
    CHECK_OK(formatted_write(x->io, "/meta", "CONTROLLER", &f));
}

void three_nodes_format(struct sim *sim, struct weir_node *v, int n)
{
    struct formatting x = {sim_node(sim, v->id), n};

    CHECK(sim_call(sim, x.io, LOOP_DISK, format_run, &x));
    sim_exit(sim, v->id);
}

static void begin(struct three_nodes *w, struct sim *sim, const char *const *more, int n,
                  const char *const *own, bool formatted)
{
    const char *sets[OURS + MORE_MAX] = {
        "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093", "metadata.log.dir=/meta",
        "broker.session.timeout.ms=6000"};
    char listeners[80], advertised[100];

    CHECK(n < MORE_MAX);
    for (int i = 0; i < n; i++)
        sets[OURS + i] = more[i];

    *w = (struct three_nodes){.sim = sim};
    if (formatted) {
        sets[OURS + n++] = listeners;
        sets[OURS + n++] = advertised;
    }
    for (int i = 0; i < N; i++) {
        snprintf(listeners, sizeof(listeners), "listeners=PLAINTEXT://:9092,CONTROLLER://10.0.0.%d:9093",
                 i + 1);
        snprintf(advertised, sizeof(advertised),
                 "advertised.listeners=PLAINTEXT://10.0.0.%d:9092,CONTROLLER://node%d:9093", i + 1, i + 1);
        if (own)
            sets[OURS + n] = own[i];
        w->v[i] = weir_node_new(w->sim, i + 1, 1, sets, OURS + n + (own != NULL));
        weir_node_dir(w->v[i], "/meta", (uint8_t)(0x20 + i));
        if (formatted)
            three_nodes_format(w->sim, w->v[i], N);
        weir_node_start(w->v[i]);
    }
    for (int i = 0; i < N; i++) {
        CHECK(sim_run(w->sim, weir_node_up, w->v[i], 20000 * NS_PER_MS));
        if (!w->v[i]->ready)
            test_fail(__FILE__, __LINE__, "node %d did not start: %s", i + 1, w->v[i]->text);
    }
    w->client = sim_node(w->sim, CLIENT);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_begin, w));
    three_nodes_dial(w);
}

void three_nodes_init_formatted(struct three_nodes *w, uint64_t seed)
{
    static const char *const sets[] = {
        "controller.quorum.voters=", "controller.quorum.bootstrap.servers=node1:9093,node2:9093,node3:9093"};

    begin(w, sim_new(seed), sets, 2, NULL, true);
}

void three_nodes_init_in(struct three_nodes *w, struct sim *sim, const char *const *more, int n)
{
    begin(w, sim, more, n, NULL, false);
}

void three_nodes_init_with(struct three_nodes *w, uint64_t seed, const char *const *more, int n)
{
    begin(w, sim_new(seed), more, n, NULL, false);
}

void three_nodes_init_each(struct three_nodes *w, uint64_t seed, const char *const own[N])
{
    begin(w, sim_new(seed), NULL, 0, own, false);
}

void three_nodes_drop(struct three_nodes *w)
{
    CHECK(sim_call(w->sim, w->client, LOOP_NET, client_end, w));
    three_nodes_run(w, 100);
    for (int i = N - 1; i >= 0; i--) {
        weir_node_stop(w->v[i]);
        CHECK(sim_run(w->sim, weir_node_over, w->v[i], 30000 * NS_PER_MS));
        if (w->v[i]->why)
            test_fail(__FILE__, __LINE__, "node %d stops: %s", i + 1, w->v[i]->text);
        weir_node_drop(w->v[i]);
    }
    sim_drop(w->sim);
}

/* ---- a client at node i ---- */

struct sending {
    struct three_nodes *w;
    int i;
    const void *in;
};

static void send_run(struct loop *loop, void *arg)
{
    struct sending *a = arg;

    CHECK(wire_send(&a->w->wires[a->i], &a->w->requests[a->i], -1, a->in));
}

bool three_nodes_has_response(void *arg)
{
    return *(bool *)arg;
}

void three_nodes_send(struct three_nodes *w, int i, const void *in)
{
    struct sending args = {w, i, in};

    w->responded[i] = false;
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_run, &args));
}

const void *three_nodes_request(struct three_nodes *w, int i, const void *in)
{
    three_nodes_send(w, i, in);
    CHECK(sim_run(w->sim, three_nodes_has_response, &w->responded[i], 5000 * NS_PER_MS));
    CHECK_OK(w->requests[i].err);
    return w->requests[i].out;
}

void three_nodes_create_begin(struct three_nodes *w, int i)
{
    const void *in =
        WIRE_BUILD(&w->requests[i], CreateTopics,
                   .topic = arena_printf(&w->requests[i].arena, "t%d", w->topics++), .timeout_ms = 30000);

    three_nodes_send(w, i, in);
}

/* Checks that the topic is created within that time. Its name is new, so only a repeated request finds that it exists. */
void three_nodes_wait_created(struct three_nodes *w, int i, int64_t ms)
{
    const struct CreateTopicsResponse *out;

    CHECK(sim_run(w->sim, three_nodes_has_response, &w->responded[i], ms * NS_PER_MS));
    CHECK_OK(w->requests[i].err);
    out = w->requests[i].out;
    if (out->topics.v[0].error_code != err_wire(E_TOPIC_ALREADY_EXISTS))
        CHECK_EQ(out->topics.v[0].error_code, 0);
}

int64_t three_nodes_offset(const struct three_nodes *w, int i)
{
    return control_image(w->v[i]->node->control)->offset;
}

bool three_nodes_all_equal(void *arg)
{
    const struct three_nodes *w = arg;

    return three_nodes_offset(w, 0) == three_nodes_offset(w, 1) &&
           three_nodes_offset(w, 1) == three_nodes_offset(w, 2);
}

bool three_nodes_is_voter(void *arg)
{
    const struct weir_node *v = arg;
    struct quorum_view q = {.leader = -1};

    if (weir_node_control(v))
        q = control_quorum_view(weir_node_control(v));
    return v->ready && !q.observes && q.leader >= 0 && q.committed > 0;
}

static bool has_stopped(void *arg)
{
    return ((const struct weir_node *)arg)->stopped;
}

void three_nodes_check_stopped(const struct three_nodes *w, int i, const char *file)
{
    struct weir_node *v = w->v[i];

    CHECK(sim_run(w->sim, has_stopped, v, 10000 * NS_PER_MS));
    if (v->why != E_IO || !strstr(v->text, file) || !strstr(v->text, "(input or output error)") ||
        !strstr(v->text, "replace the disk, or set metadata.log.dir to another one"))
        test_fail(__FILE__, __LINE__, "node %d stops with: %s", i + 1, v->text);
    CHECK(sim_run(w->sim, weir_node_over, v, 1000 * NS_PER_MS));
}

void three_nodes_delete_topic(struct three_nodes *w, int i, int topic)
{
    const struct DeleteTopicsResponse *out;
    const void *in =
        WIRE_BUILD(&w->requests[i], DeleteTopics, .topic = arena_printf(&w->requests[i].arena, "t%d", topic),
                   .timeout_ms = 30000);
    struct sending args = {w, i, in};

    w->responded[i] = false;
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_run, &args));
    CHECK(sim_run(w->sim, three_nodes_has_response, &w->responded[i], 3000 * NS_PER_MS));
    CHECK_OK(w->requests[i].err);
    out = w->requests[i].out;
    if (out->responses.v[0].error_code !=
        3) /* 3, UNKNOWN_TOPIC_OR_PARTITION: the deletion committed before the retry */
        CHECK_EQ(out->responses.v[0].error_code, 0);
}

static void hide_weir_feature(void *node, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                              struct slice bytes)
{
    char *feature = dialler && from == *(int *)node
                        ? memmem(bytes.p, bytes.len, FEATURE_WEIR, strlen(FEATURE_WEIR))
                        : NULL;

    if (feature)
        feature[0] = 'x';
}

void three_nodes_start_as_kafka(struct three_nodes *w, int i)
{
    int node = i + 1;

    sim_tap_set(w->sim, hide_weir_feature, &node);
    weir_node_start(w->v[i]);
    three_nodes_run(w, 20000);
    sim_tap_set(w->sim, NULL, NULL);
}
