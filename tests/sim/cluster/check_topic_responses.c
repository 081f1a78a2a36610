/* Checks the responses to the admin clients (admin_client.h) against the committed log. No other client touches a client's topics. So if
 * a broker repeats a request whose response it lost, the request meets its own effect, as in Kafka: the topic exists, is unknown, or
 * already has the partitions. */
#include "admin_client_internal.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/Metadata.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include <stdio.h>

static const int64_t SHOWN_NS = 1000000000;

/* ---- error codes ---- */

bool admin_client_succeeded(struct admin_client *a, int16_t code)
{
    a->elsewhere = code == err_wire(E_NOT_CONTROLLER);
    a->c->tally.not_controller += a->elsewhere;
    SIM_CHECK(!a->elsewhere || a->direct,
              "client %d: node %d, a broker, responds to request %d with NOT_CONTROLLER", a->number,
              a->broker, a->request_kind);
    a->c->tally.late += code == err_wire(E_REQUEST_TIMED_OUT);
    a->c->tally.refused += code != 0 && code != err_wire(E_REQUEST_TIMED_OUT);
    return code == 0;
}

void admin_client_check_error(struct admin_client *a, int16_t code, enum err also)
{
    SIM_CHECK(code == 0 || code == err_wire(E_REQUEST_TIMED_OUT) || code == err_wire(also) ||
                  (a->direct && code == err_wire(E_NOT_CONTROLLER)),
              "client %d: node %d responds to request %d about topic %d with error %d", a->number, a->broker,
              a->request_kind, a->at, code);
}

/* ---- responses to changes ---- */

/* Once a broker has acknowledged a change, the change must be visible on all its connections: this client's, and those of other clients
 * that have no request in flight. Slow responses are exempt, because a broker eventually responds even if it hasn't seen the change. */
static void require_visible(struct admin_client *a, int64_t from)
{
    if (a->direct || loop_now(a->c->loop) - a->ask.asked >= SHOWN_NS)
        return;
    for (int i = 0; i < BROKER_CLIENTS; i++) {
        struct admin_client *x = &a->c->clients[i];

        if (x->broker == a->broker && x->wire.open && (x == a || !x->ask.wire) && x->knows < from)
            x->knows = from;
    }
    a->c->tally.shown++;
}

static const struct model_topic *own_topic(struct admin_client *a)
{
    char name[MODEL_NAME];

    owned_name(a, a->at, name);
    return model_topic(metadata_check_model(a->c->history), name);
}

static void check_exists(struct admin_client *a)
{
    const struct owned *o = &a->owned[a->at];
    const struct model_topic *t = own_topic(a);

    SIM_CHECK(t && t->gone == MODEL_NEVER && uuid_eq(t->id, o->id) && t->n_parts >= o->parts,
              "client %d: topic %d was acknowledged with %d partitions, but the log disagrees", a->number,
              a->at, o->parts);
}

static void check_deleted(struct admin_client *a)
{
    const struct model_topic *t = own_topic(a);

    SIM_CHECK(!t || t->gone < MODEL_NEVER,
              "client %d: the deletion of topic %d was acknowledged but isn't in the log", a->number, a->at);
}

/* True if `code` is the refusal that a broker's repeated request gets, and the log shows that the request was done at
 * offset `done_at`. A client that asks the controller itself never gets it. */
static bool was_repeated(struct admin_client *a, int16_t code, enum err refusal, int64_t done_at)
{
    bool repeated = code == err_wire(refusal) && !a->direct && done_at > a->since && done_at < MODEL_NEVER;

    a->c->tally.repeated += repeated;
    return repeated;
}

static void created(struct admin_client *a)
{
    const struct CreateTopicsResponse *out = a->ask.out;
    struct owned *o = &a->owned[a->at];
    const struct model_topic *t = own_topic(a);
    int16_t code;
    bool repeated;

    SIM_CHECK(out->topics.n == 1, "the response has the wrong number of entries");
    code = out->topics.v[0].error_code;
    repeated = t && was_repeated(a, code, E_TOPIC_ALREADY_EXISTS, t->made);
    if (!repeated && !admin_client_succeeded(a, code)) {
        admin_client_check_error(a, code, E_INVALID_REPLICATION_FACTOR);
        return;
    }
    o->is = OWN_SURE;
    o->id = repeated ? t->id : out->topics.v[0].topic_id;
    o->stays = a->may_arrive_late;
    check_exists(a);
    require_visible(a, own_topic(a)->made);
    a->c->tally.made++;
    if (a->c->to_goal)
        a->to_ask &= ~(1u << a->broker);
}

static void created_again(struct admin_client *a)
{
    const struct CreateTopicsResponse *out = a->ask.out;
    int16_t code = out->topics.v[0].error_code;

    if (code == err_wire(E_TOPIC_ALREADY_EXISTS))
        a->c->tally.made_checks++;
    else
        SIM_CHECK(code != 0 && !admin_client_succeeded(a, code),
                  "client %d: topic %d exists, but node %d would create it again", a->number, a->at,
                  a->broker);
    admin_client_check_error(a, code, E_TOPIC_ALREADY_EXISTS);
    /* A request that timed out at a broker may still be in a controller's socket. */
    if (!a->validate_only && code != err_wire(E_REQUEST_TIMED_OUT))
        a->owned[a->at].create_pending = false;
    a->owned[a->at].stays |= !a->validate_only && a->may_arrive_late;
}

static void created_gone(struct admin_client *a)
{
    const struct CreateTopicsResponse *out = a->ask.out;
    int16_t code = out->topics.v[0].error_code;

    SIM_CHECK(code != err_wire(E_TOPIC_ALREADY_EXISTS),
              "client %d: topic %d was deleted, but still exists on node %d", a->number, a->at, a->broker);
    a->c->tally.gone_checks += admin_client_succeeded(a, code);
    admin_client_check_error(a, code, E_INVALID_REPLICATION_FACTOR); /* no broker is unfenced */
}

static void deleted(struct admin_client *a)
{
    const struct DeleteTopicsResponse *out = a->ask.out;
    int16_t code;

    SIM_CHECK(out->responses.n == 1, "the response has the wrong number of entries");
    code = out->responses.v[0].error_code;
    if (a->request_kind == REQ_DELETE &&
        was_repeated(a, code, E_UNKNOWN_TOPIC_OR_PARTITION, own_topic(a)->gone))
        code = 0;
    if (a->request_kind == REQ_DELETE_GONE) {
        SIM_CHECK(code != 0, "client %d: topic %d was deleted, but node %d deletes it again", a->number,
                  a->at, a->broker);
        a->c->tally.gone_checks += code == err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
    } else if (code == 0) {
        check_deleted(a);
        require_visible(a, own_topic(a) ? own_topic(a)->gone : 0);
        a->c->tally.deleted++;
        a->owned[a->at].is = OWN_GONE;
    }
    (void)admin_client_succeeded(a, code);
    admin_client_check_error(a, code,
                             a->request_kind == REQ_DELETE_GONE ? E_UNKNOWN_TOPIC_OR_PARTITION : E_OK);
}

static void grown(struct admin_client *a)
{
    const struct CreatePartitionsResponse *out = a->ask.out;
    struct owned *o = &a->owned[a->at];
    const struct model_topic *t = own_topic(a);
    int16_t code;

    SIM_CHECK(out->results.n == 1, "the response has the wrong number of entries");
    code = out->results.v[0].error_code;
    if (t->n_parts > o->parts && was_repeated(a, code, E_INVALID_PARTITIONS, t->parts_from[o->parts]))
        code = 0;
    if (!admin_client_succeeded(a, code)) {
        admin_client_check_error(a, code, E_INVALID_REPLICATION_FACTOR); /* too few are unfenced */
        return;
    }
    o->growing = false;
    o->parts++;
    check_exists(a);
    require_visible(a, own_topic(a)->parts_from[o->parts - 1]);
    a->c->tally.grown++;
}

static void altered(struct admin_client *a)
{
    const struct IncrementalAlterConfigsResponse *out = a->ask.out;
    char name[MODEL_NAME];
    int16_t code;

    SIM_CHECK(out->responses.n == 1, "the response has the wrong number of entries");
    code = out->responses.v[0].error_code;
    admin_client_check_error(a, code, E_REQUEST_TIMED_OUT);
    if (!admin_client_succeeded(a, code))
        return;
    owned_name(a, a->at, name);
    SIM_CHECK(model_had(metadata_check_model(a->c->history), SETTING_TOPIC, name, "retention.ms", a->value),
              "client %d: the value %s for %s was acknowledged but isn't in the log", a->number, a->value,
              name);
    a->c->tally.settings++;
}

/* The response comes from the broker's own image, which may not have the topic yet. */
static void described(struct admin_client *a)
{
    const struct DescribeConfigsResponse *out = a->ask.out;
    const struct DescribeConfigsResponse_DescribeConfigsResourceResult *v;
    char name[MODEL_NAME], value[MODEL_NAME];

    SIM_CHECK(out->results.n == 1, "the response has the wrong number of entries");
    if (out->results.v[0].error_code) {
        admin_client_check_error(a, out->results.v[0].error_code, E_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    SIM_CHECK(out->results.v[0].configs.n == 1, "the response has the wrong number of entries");
    v = &out->results.v[0].configs.v[0];
    snprintf(value, sizeof(value), "%.*s", STR(v->value));
    owned_name(a, a->at, name);
    SIM_CHECK(strcmp(value, "604800000") == 0 ||
                  model_had(metadata_check_model(a->c->history), SETTING_TOPIC, name, "retention.ms", value),
              "client %d: node %d has %s of %s, which nobody set", a->number, a->broker, value, name);
    a->c->tally.described++;
}

/* ---- Metadata: the state of one offset ---- */

typedef struct MetadataResponse_MetadataResponseTopic shown_topic;
typedef struct MetadataResponse_MetadataResponsePartition shown_part;

/* The offsets [lo, hi) whose state is consistent with a Metadata response. */
struct span {
    int64_t lo, hi;
};

static void narrow(struct span *x, int64_t lo, int64_t hi)
{
    x->lo = max(lo, x->lo);
    x->hi = min(hi, x->hi);
}

static uint32_t bits_of(const int32_t *v, int32_t n)
{
    uint32_t bits = 0;

    for (int32_t i = 0; i < n; i++) {
        SIM_CHECK(v[i] > 0 && v[i] < MODEL_NODES, "replica %d", v[i]);
        bits |= 1u << v[i];
    }
    return bits;
}

static void check_part(const struct admin_client *a, const struct model_topic *t, const shown_part *p,
                       struct span *x)
{
    int i = p->partition_index, first = -1, last = -1;
    uint32_t isr = bits_of(p->isr_nodes.v, p->isr_nodes.n),
             replicas = bits_of(p->replica_nodes.v, p->replica_nodes.n);

    SIM_CHECK(i >= 0 && i < t->n_parts, "%s has %d partitions, node %d shows %d", t->name, t->n_parts,
              a->broker, i);
    for (int k = 0; k < t->n_part[i]; k++) {
        const struct model_part *was = &t->part[i][k];
        if (was->leader_epoch != p->leader_epoch || was->isr != isr || was->replicas != replicas ||
            (p->leader_id >= 0 && was->leader != p->leader_id))
            continue;
        first = first < 0 ? k : first;
        last = k;
    }
    SIM_CHECK(first >= 0,
              "node %d shows %s-%d led by %d in epoch %d, ISR %x, replicas %x: the log has no such state",
              a->broker, t->name, i, p->leader_id, p->leader_epoch, isr, replicas);
    narrow(x, t->part[i][first].from, last + 1 < t->n_part[i] ? t->part[i][last + 1].from : MODEL_NEVER);
    narrow(x, t->parts_from[i], MODEL_NEVER);
}

static void check_topic(const struct admin_client *a, const struct model_topic *t, const shown_topic *shown,
                        struct span *x)
{
    int32_t n = shown->partitions.n;

    SIM_CHECK(shown->error_code == 0 && slice_eq(shown->name, SLICE(t->name)),
              "node %d shows %s as %.*s, error %d", a->broker, t->name, STR(shown->name), shown->error_code);
    SIM_CHECK(n > 0 && n <= t->n_parts, "node %d shows %s with %d partitions of %d", a->broker, t->name, n,
              t->n_parts);
    narrow(x, t->made, t->gone);
    narrow(x, 0, n < t->n_parts ? t->parts_from[n] : MODEL_NEVER);
    for (int32_t i = 0; i < n; i++)
        check_part(a, t, &shown->partitions.v[i], x);
}

static const shown_topic *shown_of(const struct MetadataResponse *out, const struct uuid *id)
{
    for (int32_t i = 0; i < out->topics.n; i++)
        if (uuid_eq(out->topics.v[i].topic_id, *id))
            return &out->topics.v[i];
    return NULL;
}

/* Narrows the span: a topic that the response lacks wasn't created yet, or was deleted. */
static void check_absent(const struct model *model, const struct MetadataResponse *out, struct span *x)
{
    for (bool moved = true; moved;) {
        moved = false;
        for (int i = 0; i < model->n_topics; i++) {
            const struct model_topic *t = &model->topics[i];
            if (t->made <= x->lo && x->lo < t->gone && !shown_of(out, &t->id)) {
                x->lo = t->gone;
                moved = true;
            }
        }
    }
}

static void check_brokers(const struct admin_client *a, const struct MetadataResponse *out)
{
    bool controller = out->controller_id == -1;

    for (int32_t i = 0; i < out->brokers.n; i++) {
        const struct MetadataResponse_MetadataResponseBroker *b = &out->brokers.v[i];
        char host[MODEL_NAME];

        snprintf(host, sizeof(host), "10.0.0.%d", b->node_id);
        SIM_CHECK(b->node_id >= 1 && b->node_id < MODEL_NODES && a->c->brokers >> b->node_id & 1 &&
                      b->port == WEIR_NODE_PORT && slice_eq(b->host, SLICE(host)),
                  "node %d shows broker %d at %.*s:%d", a->broker, b->node_id, STR(b->host), b->port);
        controller |= b->node_id == out->controller_id;
    }
    SIM_CHECK(controller, "node %d shows controller %d, which is none of its brokers", a->broker,
              out->controller_id);
}

static void metadata_shown(struct admin_client *a)
{
    const struct MetadataResponse *out = a->ask.out;
    const struct model *model = metadata_check_model(a->c->history);
    struct span x = {a->knows, MODEL_NEVER};

    check_brokers(a, out);
    for (int32_t i = 0; i < out->topics.n; i++) {
        const struct model_topic *t = model_topic_id(model, &out->topics.v[i].topic_id);
        SIM_CHECK(t, "node %d shows %.*s, which isn't in the log", a->broker, STR(out->topics.v[i].name));
        check_topic(a, t, &out->topics.v[i], &x);
    }
    check_absent(model, out, &x);
    SIM_CHECK(x.lo < x.hi,
              "node %d returns metadata that matches no single offset from %lld on: range [%lld, %lld)",
              a->broker, (long long)a->knows, (long long)x.lo, (long long)x.hi);
    a->knows = x.lo;
    a->c->tally.metadata++;
    a->c->tally.stale += x.hi < MODEL_NEVER;
    if (a->c->to_goal && x.hi == MODEL_NEVER && out->brokers.n == a->c->n_brokers)
        a->to_see &= ~(1u << a->broker);
}

static void cluster_shown(struct admin_client *a)
{
    const struct DescribeClusterResponse *out = a->ask.out;
    bool controller = out->controller_id == -1;

    SIM_CHECK(out->error_code == 0 && slice_eq(out->cluster_id, SLICE("sim-cluster")),
              "node %d shows cluster %.*s", a->broker, STR(out->cluster_id));
    for (int32_t i = 0; i < out->brokers.n; i++)
        controller |= out->brokers.v[i].broker_id == out->controller_id;
    SIM_CHECK(controller, "node %d describes controller %d, which is none of its brokers", a->broker,
              out->controller_id);
    a->c->tally.clusters++;
}

void admin_client_check_response(struct admin_client *a)
{
    static void (*const checks[REQ_ELECT])(struct admin_client * a) = {
        [REQ_CREATE] = created,       [REQ_CREATE_AGAIN] = created_again, [REQ_CREATE_GONE] = created_gone,
        [REQ_DELETE] = deleted,       [REQ_DELETE_GONE] = deleted,        [REQ_GROW] = grown,
        [REQ_SETTING] = altered,      [REQ_DESCRIBE] = described,         [REQ_METADATA] = metadata_shown,
        [REQ_CLUSTER] = cluster_shown};

    if (a->request_kind >= REQ_ELECT)
        admin_client_check_other(a);
    else
        checks[a->request_kind](a);
}
