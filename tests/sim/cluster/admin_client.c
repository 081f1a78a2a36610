#include "admin_client_internal.h"
#include "base/check.h"
#include "broker/peer/controller_channel.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/Metadata.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include <stdio.h>
#include <stdlib.h>

static const int64_t TICK_NS = 200000000, REDIAL_NS = 200000000, TIMEOUT_NS = 9000000000;
enum { BELOW_BROKERS = 16 };

void owned_name(const struct admin_client *a, int i, char name[MODEL_NAME])
{
    snprintf(name, MODEL_NAME, "of%d-%d", a->number, i);
}

/* ---- requests ---- */

void admin_client_send(struct admin_client *a, enum request_kind q, int version, const void *in)
{
    a->request_kind = q;
    a->since = metadata_check_model(a->c->history)->offset;
    a->c->tally.asked++;
    sim_note(a->c->s, "client %d to node %d: request %d about topic %d", a->number, a->broker, q, a->at);
    (void)wire_send(&a->wire, &a->ask, version, in);
}

static void create(struct admin_client *a, enum request_kind q, int partitions, int replicas,
                   bool validate_only)
{
    char name[MODEL_NAME];
    char min_isr[48] = "";

    owned_name(a, a->at, name);
    a->validate_only = validate_only;
    /* With a min.insync.replicas above 1, replicas that leave the ISR may become eligible leader replicas. */
    if (replicas > 1) {
        snprintf(min_isr, sizeof(min_isr), "min.insync.replicas=%d",
                 1 + (int)sim_below(a->c->s, (uint64_t)replicas));
        (void)sim_below(a->c->s, (uint64_t)replicas); /* only keeps each seed's order of events */
    }
    admin_client_send(a, q, CREATE_VERSION,
                      WIRE_BUILD(&a->ask, CreateTopics, .topic = name, .partitions = partitions,
                                 .replicas = replicas, .settings = min_isr, .timeout_ms = TIMEOUT_MS,
                                 .validate_only = validate_only));
}

static void create_new(struct admin_client *a, int replicas)
{
    struct owned *o;

    if (a->n_owned == OWNED_MAX)
        return;
    a->at = a->n_owned++;
    o = &a->owned[a->at];
    *o = (struct owned){.is = OWN_MAYBE, .parts = 1 + (int)sim_below(a->c->s, PARTS_START_MAX)};
    create(a, REQ_CREATE, o->parts, replicas, false);
}

static void create_again(struct admin_client *a)
{
    struct owned *o = &a->owned[a->at];
    bool validate_only = sim_below(a->c->s, 2) || o->create_pending;

    o->create_pending |= !validate_only;
    create(a, REQ_CREATE_AGAIN, 1, 1, validate_only);
}

static void delete (struct admin_client *a, enum request_kind q)
{
    char name[MODEL_NAME];

    if (q == REQ_DELETE && (a->owned[a->at].create_pending || a->owned[a->at].stays))
        return;
    owned_name(a, a->at, name);
    if (q == REQ_DELETE)
        a->owned[a->at].is = OWN_LEAVING;
    admin_client_send(
        a, q, 5, WIRE_BUILD(&a->ask, DeleteTopics, .topic = name, .timeout_ms = TIMEOUT_MS, .version = 5));
}

static void grow(struct admin_client *a)
{
    struct owned *o = &a->owned[a->at];
    char name[MODEL_NAME];

    if (o->growing || o->parts + 1 >= MODEL_PARTS)
        return;
    o->growing = true;
    owned_name(a, a->at, name);
    admin_client_send(a, REQ_GROW, 3,
                      WIRE_BUILD(&a->ask, CreatePartitions, .topic = name, .partitions = o->parts + 1,
                                 .timeout_ms = TIMEOUT_MS));
}

static void setting(struct admin_client *a)
{
    char name[MODEL_NAME];

    owned_name(a, a->at, name);
    snprintf(a->value, sizeof(a->value), "%lld", 1000000 + (long long)a->c->values++);
    admin_client_send(a, REQ_SETTING, 1,
                      WIRE_BUILD(&a->ask, IncrementalAlterConfigs, .type = CONFIG_TOPIC, .resource = name,
                                 .name = "retention.ms", .value = a->value));
}

static void describe(struct admin_client *a)
{
    struct DescribeConfigsRequest *in = wire_in(&a->ask, API_DescribeConfigs);
    struct arena *m = &a->ask.arena;
    struct slice *keys = arena_alloc(m, sizeof(*keys));
    char name[MODEL_NAME];

    owned_name(a, a->at, name);
    keys[0] = SLICE("retention.ms");
    PROTO_ARRAY_NEW(m, DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = SETTING_TOPIC;
    in->resources.v[0].resource_name = arena_copy(m, SLICE(name));
    in->resources.v[0].configuration_keys.v = keys;
    in->resources.v[0].configuration_keys.n = 1;
    admin_client_send(a, REQ_DESCRIBE, 4, in);
}

static void metadata(struct admin_client *a)
{
    struct MetadataRequest *in = wire_in(&a->ask, API_Metadata);

    in->topics.n = -1;
    in->allow_auto_topic_creation = false;
    admin_client_send(a, REQ_METADATA, 12, in);
}

static void cluster(struct admin_client *a)
{
    admin_client_send(a, REQ_CLUSTER, 2, wire_in(&a->ask, API_DescribeCluster));
}

bool admin_client_pick_topic(struct admin_client *a, enum ownership is)
{
    uint64_t n = 0;

    for (int i = 0; i < a->n_owned; i++)
        if (a->owned[i].is == is && sim_below(a->c->s, ++n) == 0)
            a->at = i;
    return n > 0;
}

/* Keeps the number of topics small, because the checks often compare whole images. */
static void create_or_delete(struct admin_client *a)
{
    int n = 0;

    for (int i = 0; i < a->n_owned; i++)
        n += a->owned[i].is == OWN_SURE && !a->owned[i].stays;
    if (n < OWNED_SURE)
        create_new(a, 1 + (int)sim_below(a->c->s, (uint64_t)a->c->n_brokers));
    else if (admin_client_pick_topic(a, OWN_SURE))
        delete (a, REQ_DELETE);
}

static void send_topic_request(struct admin_client *a)
{
    struct sim *s = a->c->s;

    switch (sim_below(s, 12)) {
    case 0:
    case 1:
    case 2:
        create_or_delete(a);
        break;
    case 3:
    case 4:
        if (admin_client_pick_topic(a, OWN_SURE))
            delete (a, REQ_DELETE);
        break;
    case 5:
        if (admin_client_pick_topic(a, OWN_GONE))
            delete (a, REQ_DELETE_GONE);
        break;
    case 6:
    case 7:
        if (admin_client_pick_topic(a, OWN_SURE))
            create_again(a);
        break;
    case 8:
        if (admin_client_pick_topic(a, OWN_GONE))
            create(a, REQ_CREATE_GONE, 1, 1, true);
        break;
    case 9:
        if (admin_client_pick_topic(a, OWN_SURE))
            grow(a);
        break;
    default:
        if (admin_client_pick_topic(a, OWN_SURE))
            setting(a);
    }
}

/* Sends a request that the node serves from its metadata image. */
static void send_read_request(struct admin_client *a)
{
    switch (sim_below(a->c->s, 5)) {
    case 0:
        if (admin_client_pick_topic(a, OWN_SURE))
            describe(a);
        break;
    case 1:
        cluster(a);
        break;
    default:
        metadata(a);
    }
}

static void send_random_request(struct admin_client *a)
{
    uint64_t what = sim_below(a->c->s, 20);

    if (what < 5 && !a->direct)
        send_read_request(a);
    else if (what < 15)
        send_topic_request(a);
    else
        admin_client_send_other(a);
}

/* ---- connections ---- */

static int broker_next(struct admin_client *a)
{
    uint32_t among = a->c->brokers, wanted = a->c->to_goal ? a->to_ask | a->to_see : 0;
    int n;

    if (a->direct)
        return 1 + (int)sim_below(a->c->s, (uint64_t)a->c->voters);
    if (wanted)
        return __builtin_ctz(wanted);
    for (n = (int)sim_below(a->c->s, (uint64_t)a->c->n_brokers); n > 0; n--)
        among &= among - 1;
    return __builtin_ctz(among);
}

static void dial(struct timer *t)
{
    struct admin_client *a = container_of(t, struct admin_client, again);
    struct addr to;

    a->broker = broker_next(a);
    a->knows = -1;
    a->elsewhere = false;
    a->c->tally.dials++;
    to = sim_addr(a->broker, a->direct ? WEIR_NODE_CONTROL_PORT : WEIR_NODE_PORT);
    wire_dial(&a->wire, &to);
}

static void dial_soon(struct admin_client *a)
{
    timer_set(a->c->loop, &a->again, loop_now(a->c->loop) + (int64_t)sim_below(a->c->s, (uint64_t)REDIAL_NS));
}

static void lost(struct wire *w, enum err why)
{
    dial_soon(w->arg);
}

/* True if the client should connect to another node. With a goal: when this node has done its part of the goal. Otherwise: after
 * NOT_CONTROLLER, or at random. */
static bool should_reconnect(struct admin_client *a)
{
    if (a->c->to_goal && !a->direct)
        return (a->to_ask | a->to_see) && !((a->to_ask | a->to_see) >> a->broker & 1);
    return a->elsewhere || sim_below(a->c->s, BELOW_BROKERS) == 0;
}

static void ticked(struct timer *t)
{
    struct admin_client *a = container_of(t, struct admin_client, tick);

    timer_set(a->c->loop, t, loop_now(a->c->loop) + (int64_t)sim_below(a->c->s, (uint64_t)TICK_NS));
    if (a->ask.wire || !a->wire.open)
        return;
    if (should_reconnect(a))
        wire_cut(&a->wire);
    else if (!a->c->to_goal)
        send_random_request(a);
    else if (a->to_ask >> a->broker & 1)
        create_new(a, a->c->n_brokers);
    else if (!a->direct)
        metadata(a);
}

static void done(struct wire_request *ask)
{
    struct admin_client *a = ask->arg;

    a->may_arrive_late = !a->direct && loop_now(a->c->loop) - ask->asked >= FORMER_LEADER_WAIT_MS * NS_PER_MS;
    if (ask->err)
        a->c->tally.unanswered++;
    else
        admin_client_check_response(a);
}

/* ---- the set of clients ---- */

static void start_run(struct msg *msg)
{
    struct admin_clients *c = container_of(msg, struct admin_clients, start);

    for (int i = 0; i < ALL_CLIENTS; i++) {
        struct admin_client *a = &c->clients[i];
        a->c = c;
        a->number = i;
        a->direct = i >= BROKER_CLIENTS;
        wire_init(&a->wire, c->io, c->loop);
        a->wire.timeout = TIMEOUT_NS;
        a->wire.lost = lost;
        a->wire.arg = a;
        wire_request_init(&a->ask, c->io);
        a->ask.done = done;
        a->ask.arg = a;
        a->again.fire = dial;
        a->tick.fire = ticked;
        list_init(&a->again.link);
        list_init(&a->tick.link);
        dial_soon(a);
        ticked(&a->tick);
    }
}

struct admin_clients *admin_clients_new(struct sim *s, int node, int voters, uint32_t brokers,
                                        struct metadata_check *history)
{
    struct admin_clients *c = calloc(1, sizeof(*c));

    *c = (struct admin_clients){
        .s = s, .node = node, .voters = voters, .brokers = brokers, .history = history};
    c->n_brokers = __builtin_popcount(brokers);
    c->io = sim_node(s, node);
    c->loop = loop_start(c->io, LOOP_NET, "clients");
    return c;
}

void admin_clients_start(struct admin_clients *c)
{
    loop_post(c->loop, &c->start, start_run);
}

void admin_clients_spare(struct admin_clients *c, int broker)
{
    c->spared = broker;
}

void admin_clients_goal(struct admin_clients *c)
{
    c->to_goal = true;
    for (int i = 0; i < BROKER_CLIENTS; i++)
        c->clients[i].to_ask = c->clients[i].to_see = c->brokers;
}

bool admin_clients_reached(const struct admin_clients *c)
{
    for (int i = 0; i < BROKER_CLIENTS; i++)
        if (c->clients[i].to_ask | c->clients[i].to_see)
            return false;
    return true;
}

void admin_clients_clear_goal(struct admin_clients *c)
{
    c->to_goal = false;
}

void admin_clients_print_progress(const struct admin_clients *c)
{
    for (int i = 0; i < BROKER_CLIENTS; i++)
        fprintf(
            stderr,
            "client %d at node %d%s%s: still to create through brokers %x, to see current metadata on %x\n",
            i, c->clients[i].broker, c->clients[i].wire.open ? "" : ", not connected",
            c->clients[i].ask.wire ? ", waits" : "", c->clients[i].to_ask, c->clients[i].to_see);
}

const struct admin_clients_tally *admin_clients_tally(const struct admin_clients *c)
{
    return &c->tally;
}

void admin_clients_drop(struct admin_clients *c)
{
    sim_crash(c->s, c->node, SIM_PROCESS);
    free(c);
}
