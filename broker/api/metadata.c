/* Handles Metadata requests: brokers, with their addresses on the request's listener, and topics. Topics are
 * encoded in steps, and equal requests for all topics share the encoded list (request/long_response.h). If a
 * broker has just died, the response waits for the election of new leaders (node/lost_brokers.h). */
#include "proto/schema/Metadata.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "broker/api/auto_topic.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/node/lost_brokers.h"
#include "broker/node/node.h"
#include "broker/request/long_response.h"
#include "metadata/topic_name.h"

enum { TOPIC_IDS_FROM = 12 }; /* versions 10 and 11 have the field, but only names count there */

/* The requested topics, each once, in the order of the request. */
struct requested {
    struct slice *v;  /* names, or ids of 16 bytes */
    enum err *errors; /* for names: E_OK, or why a missing topic may not be created */
    int n;
    bool ids;
};

/* Progress of the response. */
struct response {
    const struct image *image;
    struct cluster_view cluster;
    struct partition_view_rules rules;
    bool operations;                   /* include authorized operations */
    struct image_topics walk;          /* if all topics are requested */
    const struct requested *requested; /* if specific topics are requested */
    int at;                            /* next index in `requested` */
    bool in_topic;
    struct image_partitions partitions; /* the rest of the current topic */
};

typedef struct MetadataResponse_MetadataResponseTopic topic_result;
typedef struct MetadataResponse_MetadataResponsePartition partition_result;

/* ---- topics ---- */

/* Adds the next partition of the current topic, or ends the topic. */
static void add_partition(struct long_response *to, struct response *response)
{
    const struct image_partition *ip = image_partitions_next(&response->partitions);
    struct partition_view view;
    partition_result result;

    if (!ip) {
        response->in_topic = false;
        long_close(to);
        return;
    }
    partition_view_init(&view, &response->cluster, long_scratch(to), ip, &response->rules);
    proto_defaults(&MetadataResponse_MetadataResponsePartition_type, &result);
    result.error_code = err_wire(view.err);
    result.partition_index = partition_index(ip);
    result.leader_id = view.leader;
    result.leader_epoch = ip->leader_epoch;
    IDS_LEND(result.replica_nodes, view.replicas);
    IDS_LEND(result.isr_nodes, view.isr);
    IDS_LEND(result.offline_replicas, view.offline);
    long_add(to, &MetadataResponse_MetadataResponsePartition_type, &result);
}

/* Begins a topic. Its partitions follow in the next steps. */
static void add_topic(struct long_response *to, const struct request *r, struct response *response,
                      const struct image_topic *t)
{
    topic_result result;

    proto_defaults(&MetadataResponse_MetadataResponseTopic_type, &result);
    result.name = t->name;
    result.topic_id = t->id;
    result.is_internal = topic_is_internal(t->name);
    result.partitions.v = (void *)PROTO_ELSEWHERE;
    result.partitions.n = (int32_t)t->partitions.count;
    if (response->operations)
        result.topic_authorized_operations = authorized_operations(r, RES_TOPIC, t->name);
    long_open(to, &MetadataResponse_MetadataResponseTopic_type, &result);
    response->partitions = image_partitions_from(t, 0);
    response->in_topic = true;
}

/* Adds a topic that the client may not describe, or whose id is unknown. The response repeats only the name
 * or the id that the client has sent. */
static void add_refused_topic(struct long_response *to, const struct uuid *id, struct slice name,
                              enum err err)
{
    topic_result result;

    proto_defaults(&MetadataResponse_MetadataResponseTopic_type, &result);
    result.error_code = err_wire(err);
    result.name = name;
    if (id)
        result.topic_id = *id;
    long_add(to, &MetadataResponse_MetadataResponseTopic_type, &result);
}

static void add_missing_topic(struct long_response *to, const struct request *r,
                              const struct response *response, struct slice name, enum err err)
{
    topic_result result;

    proto_defaults(&MetadataResponse_MetadataResponseTopic_type, &result);
    result.error_code = err_wire(err);
    result.name = name;
    result.is_internal = topic_is_internal(name);
    if (response->operations)
        result.topic_authorized_operations = authorized_operations(r, RES_TOPIC, name);
    long_add(to, &MetadataResponse_MetadataResponseTopic_type, &result);
}

/* ---- requested topics ---- */

static bool wants_all_topics(const struct request *r)
{
    const struct MetadataRequest *in = r->in;
    return in->topics.n < 0 || (r->version == 0 && in->topics.n == 0);
}

/* Returns true if the request names any topic by its id. All names are ignored then. */
static bool has_topic_ids(const struct request *r)
{
    const struct MetadataRequest *in = r->in;

    each (topic, in->topics)
        if (!uuid_is_zero(topic->topic_id))
            return true;
    return false;
}

/* Adds the next topic or partition to a response that lists all topics. Returns false at the end. */
static bool add_next_of_all(struct long_response *to, struct request *r, void *state)
{
    struct response *response = state;

    if (response->in_topic) {
        add_partition(to, response);
        return true;
    }
    const struct image_topic *t = image_topics_next(&response->walk);

    if (t && may(r, OP_DESCRIBE, RES_TOPIC, t->name))
        add_topic(to, r, response, t);
    return t != NULL;
}

static void collect_requested(struct request *r, bool ids, struct requested *requested)
{
    const struct MetadataRequest *in = r->in;
    struct map seen;
    uint64_t seed;

    requested->n = 0;
    requested->ids = ids;
    requested->v = arena_array(&r->arena, *requested->v, in->topics.n);
    requested->errors = arena_array(&r->arena, *requested->errors, in->topics.n);
    io_random(r->net->node->io, &seed, sizeof(seed));
    map_init(&seen, r->net->node->heap, seed);
    each (t, in->topics) {
        struct slice key = ids ? slice_of(t->topic_id.b, sizeof(t->topic_id.b)) : t->name;
        if ((ids && uuid_is_zero(t->topic_id)) || map_get(&seen, key))
            continue;
        if (map_put(&seen, key, requested))
            ASSERT(false);
        requested->v[requested->n++] = key;
    }
    map_drop(&seen);
}

static void add_by_id(struct long_response *to, const struct request *r, struct response *response,
                      struct slice key)
{
    struct uuid id;

    memcpy(id.b, key.p, sizeof(id.b));
    const struct image_topic *t = image_topic_by_id(response->image, id);

    if (t && authorize(r, OP_DESCRIBE, RES_TOPIC, t->name))
        add_topic(to, r, response, t);
    else
        add_refused_topic(to, &id, SLICE_NULL, t ? E_TOPIC_AUTHORIZATION_FAILED : E_UNKNOWN_TOPIC_ID);
}

static enum err missing_topic_error(struct slice name)
{
    return topic_name_ok(name) ? E_UNKNOWN_TOPIC_OR_PARTITION : E_INVALID_TOPIC_EXCEPTION;
}

static void add_by_name(struct long_response *to, const struct request *r, struct response *response,
                        struct slice name, enum err err)
{
    const struct image_topic *t = image_topic_by_name(response->image, name);

    if (!authorize(r, OP_DESCRIBE, RES_TOPIC, name))
        add_refused_topic(to, NULL, name, E_TOPIC_AUTHORIZATION_FAILED);
    else if (err)
        add_missing_topic(to, r, response, name, err);
    else if (t)
        add_topic(to, r, response, t);
    else
        add_missing_topic(to, r, response, name, missing_topic_error(name));
}

/* Adds the next requested topic, or its next partition. Returns false at the end. */
static bool add_next_requested(struct long_response *to, struct request *r, void *state)
{
    struct response *response = state;

    if (response->in_topic) {
        add_partition(to, response);
        return true;
    }
    if (response->at == response->requested->n)
        return false;
    if (response->requested->ids)
        add_by_id(to, r, response, response->requested->v[response->at]);
    else
        add_by_name(to, r, response, response->requested->v[response->at],
                    response->requested->errors[response->at]);
    response->at++;
    return true;
}

/* ---- the response ---- */

/* A broker that has just been fenced stays listed for producers and consumers (node/fenced_brokers.h). A
 * request without topics doesn't get it: that is how admin clients look for brokers to call, and some would
 * wait for this one until their timeout. */
static bool is_listed(const struct request *r, const struct node_view *n)
{
    const struct MetadataRequest *in = r->in;

    if (node_alive(n))
        return true;
    const bool wants_topics = in->topics.n > 0 || wants_all_topics(r);

    return n->at && wants_topics && fenced_brokers_is_recent(&r->net->fenced, n->id, loop_now(r->net->loop));
}

static void add_brokers(struct request *r, const struct cluster_view *c)
{
    struct MetadataResponse *out = r->out;
    int32_t n = 0;

    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseBroker, out->brokers, c->n);
    each (node, *c)
        if (is_listed(r, node))
            out->brokers.v[n++] =
                (struct MetadataResponse_MetadataResponseBroker){.node_id = node->id,
                                                                 .host = node->at->host,
                                                                 .port = node->at->port,
                                                                 .rack = node->broker->reg.rack};
    out->brokers.n = n;
}

/* Fills in all of the response except the topics, and returns the state for the steps that add the topics. */
static struct response *response_start(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;
    struct response *response = arena_alloc(&r->arena, sizeof(*response));

    response->image = r->net->image;
    cluster_view_init(&response->cluster, r);
    response->operations = r->version >= 8 && in->include_topic_authorized_operations;
    response->rules.alive_only = r->version == 0;
    response->rules.no_listener = r->version >= 6 ? E_LISTENER_NOT_FOUND : E_LEADER_NOT_AVAILABLE;
    add_brokers(r, &response->cluster);
    out->cluster_id = SLICE(r->net->node->cluster_id);
    out->controller_id = cluster_controller(&response->cluster, r);
    if (r->version >= 8 && r->version <= 10 && in->include_cluster_authorized_operations)
        out->cluster_authorized_operations = cluster_authorized_operations(r);
    return response;
}

static void begin_all_topics_response(struct request *r, struct long_plan *plan)
{
    struct MetadataResponse *out = r->out;
    struct response *response = response_start(r);

    response->walk = image_topics_from(response->image, SLICE_NULL);
    *plan = (struct long_plan){.array = &out->topics,
                               .step = add_next_of_all,
                               .state = response,
                               .shared = true,
                               .flags = response->operations};
}

static void begin_requested_topics_response(struct request *r, struct long_plan *plan)
{
    struct MetadataResponse *out = r->out;
    struct response *response = response_start(r);

    response->requested = r->state;
    *plan = (struct long_plan){.array = &out->topics, .step = add_next_requested, .state = response};
}

/* The request uses a field that its version doesn't allow. As in Kafka, the response lists only the topics,
 * each with INVALID_REQUEST. */
static void respond_invalid(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        out->topics.v[i].error_code = err_wire(E_INVALID_REQUEST);
        out->topics.v[i].name = in->topics.v[i].name.p ? in->topics.v[i].name : SLICE("");
        out->topics.v[i].topic_id = in->topics.v[i].topic_id;
    }
    out->error_code = err_wire(E_INVALID_REQUEST);
    request_respond(r);
}

static bool is_request_valid(const struct request *r, bool ids)
{
    const struct MetadataRequest *in = r->in;

    if (ids) /* then names may be null */
        return r->version >= TOPIC_IDS_FROM;
    each (topic, in->topics)
        if (!topic->name.p)
            return false;
    return true;
}

/* ---- automatic creation ---- */

static void on_topics_created(struct request *r)
{
    request_respond_long(r, begin_requested_topics_response);
}

static void create_missing_topics(struct request *r, struct requested *requested)
{
    struct auto_topics *create = auto_topics_new(r, requested->n);

    for (int i = 0; i < requested->n; i++) {
        struct slice name = requested->v[i];
        if (may(r, OP_DESCRIBE, RES_TOPIC, name) && !image_topic_by_name(r->net->image, name))
            requested->errors[i] = auto_topics_add(create, name);
    }
    auto_topics_create(create, on_topics_created);
}

static void metadata_respond(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    bool ids = has_topic_ids(r);

    if (wants_all_topics(r)) {
        request_respond_long(r, begin_all_topics_response);
        return;
    }
    if (!is_request_valid(r, ids)) {
        respond_invalid(r);
        return;
    }
    struct requested *requested = arena_alloc(&r->arena, sizeof(*requested));

    collect_requested(r, ids, requested);
    r->state = requested;
    if (!ids && in->allow_auto_topic_creation && config_bool(r->net->config, C_auto_create_topics_enable))
        create_missing_topics(r, requested);
    else
        request_respond_long(r, begin_requested_topics_response);
}

/* ---- a leader has just died ---- */

/* Until a dead broker is fenced, the image still names it as a leader, and a client would keep that answer.
 * So the request waits, and looks at the image this often. */
static const int64_t POLL_NS = 2000000;

struct election_wait {
    struct timer timer;
    struct request *request;
};

static void end_election_wait(struct request *r)
{
    struct election_wait *w = r->state;

    timer_stop(&w->timer);
    r->on_close = NULL;
    r->state = NULL;
}

static void on_connection_closed(struct request *r)
{
    end_election_wait(r);
    request_respond(r);
}

static void poll_election(struct timer *t)
{
    struct request *r = container_of(t, struct election_wait, timer)->request;
    int64_t now = loop_now(r->net->loop);

    if (lost_brokers_any_unfenced(r->net->node->lost_brokers, r->net->image, now)) {
        timer_set(r->net->loop, t, now + POLL_NS);
        return;
    }
    end_election_wait(r);
    metadata_respond(r);
}

void metadata(struct request *r)
{
    int64_t now = loop_now(r->net->loop);

    if (!lost_brokers_any_unfenced(r->net->node->lost_brokers, r->net->image, now)) {
        metadata_respond(r);
        return;
    }
    struct election_wait *w = arena_alloc(&r->arena, sizeof(*w));

    w->request = r;
    w->timer.fire = poll_election;
    list_init(&w->timer.link);
    r->state = w;
    request_enter_phase(r, TIME_REMOTE);
    r->on_close = on_connection_closed;
    timer_set(r->net->loop, &w->timer, now + POLL_NS);
}
