/* CreateTopics, DeleteTopics and CreatePartitions. The handlers check permissions. The controller decides
 * about the permitted topics (metadata/decide/topics.c, decide/delete.c), and the handlers add the refused
 * ones to the response. The response is sent when the records have committed and this node's images show
 * them. The request's timeout limits how long it may wait for a decision, for example during an election or
 * while the metadata disk is full. */
#include "base/check.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "metadata/topic_name.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"

/* The request to the controller, without the topics that the client may not change. */
struct change {
    struct control_call call;
    int32_t n_refused;
    union {
        struct {
            struct CreateTopicsRequest allowed;
            struct slice *refused;
        } create;
        struct {
            struct DeleteTopicsRequest allowed;
            struct DeleteTopicsResponse_DeletableTopicResult *refused;
        } remove;
        struct {
            struct CreatePartitionsRequest allowed;
            struct slice *refused;
        } grow;
    };
};

static void *alloc_array(struct request *r, int32_t n, size_t size)
{
    return arena_alloc(&r->arena, (size_t)max(n, 0) * size);
}

static struct change *change_new(struct request *r, ctl_decide_fn decide,
                                 void (*done)(struct control_call *c))
{
    struct change *c = arena_alloc(&r->arena, sizeof(*c));

    c->call = control_call_for_request(r, decide, NULL, done, r);
    return c;
}

/* Sends the request to the controller, unless its timeout is 0 or less. */
static void send_change(struct change *c, const void *allowed, int32_t timeout_ms)
{
    c->call.in = allowed;
    c->call.timeout_ms = timeout_ms;
    if (timeout_ms > 0) {
        control_start_call(&c->call);
        return;
    }
    c->call.err = request_explain(c->call.arg, E_REQUEST_TIMED_OUT,
                                  "nothing was changed, because the request's timeout is 0 or less");
    c->call.done(&c->call);
}

/* ---- CreateTopics ---- */

typedef struct CreateTopicsResponse_CreatableTopicResult created_topic;

static bool may_create(const struct request *r, struct slice name)
{
    /* The controller refuses to create the metadata topic, so it needs no authorization here. */
    return slice_eq(name, SLICE(METADATA_TOPIC)) || authorize_topic_or_cluster(r, OP_CREATE, name);
}

static void set_create_errors(struct request *r, const struct change *c)
{
    struct CreateTopicsResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, CreateTopicsResponse_CreatableTopicResult, out->topics,
                    c->create.allowed.topics.n);
    for (int32_t i = 0; i < out->topics.n; i++) {
        out->topics.v[i].name = c->create.allowed.topics.v[i].name;
        out->topics.v[i].error_code = err_wire(c->call.err);
        out->topics.v[i].error_message = SLICE_NULL;
    }
}

/* A new topic's settings are shown only to clients that may read them. */
static void hide_unauthorized_configs(const struct request *r, created_topic *t)
{
    if (t->error_code || may(r, OP_DESCRIBE_CONFIGS, RES_TOPIC, t->name))
        return;
    t->topic_config_error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
    t->num_partitions = -1;
    t->replication_factor = -1;
    t->configs.n = 0;
}

/* Responds with the controller's results, followed by the topics that the client may not create. */
static void respond_create_topics(struct control_call *call)
{
    struct change *c = container_of(call, struct change, call);
    struct request *r = call->arg;
    struct CreateTopicsResponse *out = r->out;

    if (call->err)
        set_create_errors(r, c);
    const int32_t n = out->topics.n;
    created_topic *all =
        proto_new(&CreateTopicsResponse_CreatableTopicResult_type, &r->arena, n + c->n_refused);

    for (int32_t i = 0; i < n; i++) {
        all[i] = out->topics.v[i];
        hide_unauthorized_configs(r, &all[i]);
    }
    for (int32_t i = 0; i < c->n_refused; i++) {
        all[n + i].name = c->create.refused[i];
        all[n + i].error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
    }
    out->topics.v = all;
    out->topics.n = n + c->n_refused;
    r->throttle_ms = out->throttle_time_ms;
    request_respond(r);
}

static void authorize_creation(struct request *r, int32_t i, void *change)
{
    const struct CreateTopicsRequest *in = r->in;
    struct change *c = change;

    if (may_create(r, in->topics.v[i].name))
        c->create.allowed.topics.v[c->create.allowed.topics.n++] = in->topics.v[i];
    else
        c->create.refused[c->n_refused++] = in->topics.v[i].name;
}

static void send_creations(void *change)
{
    struct change *c = change;

    send_change(c, &c->create.allowed, c->create.allowed.timeout_ms);
}

void create_topics(struct request *r)
{
    const struct CreateTopicsRequest *in = r->in;
    struct change *c = change_new(r, decide_create_topics, respond_create_topics);
    struct CreateTopicsRequest *allowed = &c->create.allowed;

    *allowed = *in;
    allowed->topics.v = alloc_array(r, in->topics.n, sizeof(*allowed->topics.v));
    allowed->topics.n = 0;
    c->create.refused = alloc_array(r, in->topics.n, sizeof(*c->create.refused));
    request_for_each(r, in->topics.n, c, authorize_creation, send_creations);
}

/* ---- DeleteTopics ---- */

typedef struct DeleteTopicsResponse_DeletableTopicResult deleted_topic;

/* Returns the error for a topic that the client may not delete. Only a client that may describe a topic
 * learns that the topic doesn't exist. */
static enum err delete_error(const struct request *r, const struct DeleteTopicsRequest_DeleteTopicState *t,
                             struct slice name)
{
    if (!name.p)
        return E_UNKNOWN_TOPIC_ID;
    if (t->name.p && may(r, OP_DESCRIBE, RES_TOPIC, name) && !image_topic_by_name(r->net->image, name))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    return E_TOPIC_AUTHORIZATION_FAILED;
}

/* Returns true, and fills `result`, if the client may not delete the topic. A topic's name is hidden from
 * clients that may not describe it. An id that this loop doesn't know yet goes to the controller only if the
 * client may delete all topics. */
static bool refuse_unauthorized_delete(const struct request *r,
                                       const struct DeleteTopicsRequest_DeleteTopicState *t,
                                       deleted_topic *result)
{
    const struct image_topic *topic = t->name.p ? NULL : image_topic_by_id(r->net->image, t->topic_id);
    struct slice name = topic ? topic->name : t->name;

    if (name.p && authorize_topic_or_cluster(r, OP_DELETE, name))
        return false;
    if (!name.p && authorize(r, OP_DELETE, RES_CLUSTER, CLUSTER_NAME))
        return false;
    if (!name.p && uuid_is_zero(t->topic_id))
        return false; /* names no topic: the controller reports that */
    *result = (deleted_topic){.name = t->name, .topic_id = t->topic_id};
    if (topic && may(r, OP_DESCRIBE, RES_TOPIC, name))
        result->name = arena_copy(&((struct request *)r)->arena, name);
    result->error_code = err_wire(delete_error(r, t, name));
    return true;
}

static void set_delete_errors(struct request *r, const struct change *c)
{
    const struct DeleteTopicsRequest *allowed = &c->remove.allowed;
    struct DeleteTopicsResponse *out = r->out;
    int32_t n = 0;

    PROTO_ARRAY_NEW(&r->arena, DeleteTopicsResponse_DeletableTopicResult, out->responses,
                    allowed->topics.n + allowed->topic_names.n);
    for (int32_t i = 0; i < allowed->topics.n; i++, n++) {
        out->responses.v[n].name = allowed->topics.v[i].name;
        out->responses.v[n].topic_id = allowed->topics.v[i].topic_id;
        out->responses.v[n].error_code = err_wire(c->call.err);
    }
    for (int32_t i = 0; i < allowed->topic_names.n; i++, n++) {
        out->responses.v[n].name = allowed->topic_names.v[i];
        out->responses.v[n].error_code = err_wire(c->call.err);
    }
}

static void respond_delete_topics(struct control_call *call)
{
    struct change *c = container_of(call, struct change, call);
    struct request *r = call->arg;
    struct DeleteTopicsResponse *out = r->out;

    if (call->err)
        set_delete_errors(r, c);
    const int32_t n = out->responses.n;
    deleted_topic *all =
        proto_new(&DeleteTopicsResponse_DeletableTopicResult_type, &r->arena, n + c->n_refused);

    for (int32_t i = 0; i < n; i++)
        all[i] = out->responses.v[i];
    for (int32_t i = 0; i < c->n_refused; i++)
        all[n + i] = c->remove.refused[i];
    out->responses.v = all;
    out->responses.n = n + c->n_refused;
    r->throttle_ms = out->throttle_time_ms;
    request_respond(r);
}

void delete_topics(struct request *r)
{
    const struct DeleteTopicsRequest *in = r->in;
    struct change *c = change_new(r, decide_delete_topics, respond_delete_topics);
    struct DeleteTopicsRequest *allowed = &c->remove.allowed;

    *allowed = *in;
    allowed->topics.v = alloc_array(r, in->topics.n, sizeof(*allowed->topics.v));
    allowed->topic_names.v = alloc_array(r, in->topic_names.n, sizeof(*allowed->topic_names.v));
    allowed->topics.n = allowed->topic_names.n = 0;
    c->remove.refused = alloc_array(r, in->topics.n + in->topic_names.n, sizeof(*c->remove.refused));
    each (topic, in->topics) {
        if (refuse_unauthorized_delete(r, topic, &c->remove.refused[c->n_refused]))
            c->n_refused++;
        else
            allowed->topics.v[allowed->topics.n++] = *topic;
    }
    each_value (topic_name, in->topic_names) {
        const struct DeleteTopicsRequest_DeleteTopicState by_name = {.name = topic_name};
        if (refuse_unauthorized_delete(r, &by_name, &c->remove.refused[c->n_refused]))
            c->n_refused++;
        else
            allowed->topic_names.v[allowed->topic_names.n++] = topic_name;
    }
    send_change(c, allowed, in->timeout_ms);
}

/* ---- CreatePartitions ---- */

typedef struct CreatePartitionsResponse_CreatePartitionsTopicResult grown_topic;

static void set_create_partitions_errors(struct request *r, const struct change *c)
{
    struct CreatePartitionsResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, CreatePartitionsResponse_CreatePartitionsTopicResult, out->results,
                    c->grow.allowed.topics.n);
    for (int32_t i = 0; i < out->results.n; i++) {
        out->results.v[i].name = c->grow.allowed.topics.v[i].name;
        out->results.v[i].error_code = err_wire(c->call.err);
    }
}

static void respond_create_partitions(struct control_call *call)
{
    struct change *c = container_of(call, struct change, call);
    struct request *r = call->arg;
    struct CreatePartitionsResponse *out = r->out;

    if (call->err)
        set_create_partitions_errors(r, c);
    const int32_t n = out->results.n;
    grown_topic *all =
        proto_new(&CreatePartitionsResponse_CreatePartitionsTopicResult_type, &r->arena, n + c->n_refused);

    for (int32_t i = 0; i < n; i++)
        all[i] = out->results.v[i];
    for (int32_t i = 0; i < c->n_refused; i++) {
        all[n + i].name = c->grow.refused[i];
        all[n + i].error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
    }
    out->results.v = all;
    out->results.n = n + c->n_refused;
    r->throttle_ms = out->throttle_time_ms;
    request_respond(r);
}

void create_partitions(struct request *r)
{
    const struct CreatePartitionsRequest *in = r->in;
    struct change *c = change_new(r, decide_create_partitions, respond_create_partitions);
    struct CreatePartitionsRequest *allowed = &c->grow.allowed;

    *allowed = *in;
    allowed->topics.v = alloc_array(r, in->topics.n, sizeof(*allowed->topics.v));
    allowed->topics.n = 0;
    c->grow.refused = alloc_array(r, in->topics.n, sizeof(*c->grow.refused));
    each (topic, in->topics) {
        if (authorize(r, OP_ALTER, RES_TOPIC, topic->name))
            allowed->topics.v[allowed->topics.n++] = *topic;
        else
            c->grow.refused[c->n_refused++] = topic->name;
    }
    send_change(c, allowed, in->timeout_ms);
}
