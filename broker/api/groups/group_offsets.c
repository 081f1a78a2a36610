/* Handles OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete. Topics that the client may not access,
 * or that don't exist, get their errors here. The group's coordinator decides the rest; coordinator/README.md
 * follows an OffsetCommit there and back. */
#include "base/check.h"
#include "broker/api/handlers.h"
#include "broker/request/audit.h"
#include "broker/request/caller.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/transaction/transaction_check.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetDelete.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/schema/TxnOffsetCommit.h"

/* The partitions that are sent to the group's coordinator. errors[i] points to the i-th one's error code in
 * the client's response. */
struct accepted_partitions {
    int16_t **errors;
    int32_t n;
    int32_t results; /* received from the coordinator so far */
};

static void store_next_result(struct accepted_partitions *a, int16_t error)
{
    ASSERT(a->results < a->n);
    *a->errors[a->results++] = error;
}

static enum err topic_check(const struct request *r, const struct image_topic *topic, struct slice name)
{
    if (!authorize(r, OP_READ, RES_TOPIC, name))
        return E_TOPIC_AUTHORIZATION_FAILED;
    return topic ? E_OK : E_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Returns true if the partition is valid and is to be sent to the coordinator. `err` is the error of the
 * whole topic, if any. */
static bool accept_partition(struct accepted_partitions *a, enum err err, const struct image_topic *topic,
                             int32_t partition, int16_t *error)
{
    if (!err && !image_partition(topic, partition))
        err = E_UNKNOWN_TOPIC_OR_PARTITION;
    *error = err_wire(err);
    if (!err)
        a->errors[a->n++] = error;
    return !err;
}

/* ---- OffsetCommit ---- */

struct commit {
    struct OffsetCommitResponse *out;     /* the client's response */
    struct OffsetCommitRequest known;     /* the topics and partitions that exist, for the coordinator */
    struct OffsetCommitResponse response; /* the coordinator's */
    struct accepted_partitions accepted;
    const struct coordinator_call *call;
    void (*done)(struct request *r);
};

/* Copies the coordinator's results into the client's response. The coordinator has answered the accepted
 * partitions in their order. */
static void on_commit_returned(struct request *r)
{
    struct commit *c = r->state;

    if (c->call->request.overtaken) { /* the client may have committed again on a newer connection */
        TRACE_CLIENT(r->net->net, r->peer, commit_overtaken,
                     client_name_text((char[CLIENT_NAME_MAX]){0}, c->known.group_id));
        request_abort(r);
        return;
    }
    each (topic, c->response.topics)
        each (partition, topic->partitions)
            store_next_result(&c->accepted, partition->error_code);
    ASSERT(c->accepted.results == c->accepted.n);
    c->done(r);
}

/* Adds a topic to the client's response, and the topic's valid partitions to the request for the
 * coordinator. */
static void add_commit_topic(struct request *r, struct commit *c,
                             const struct OffsetCommitRequest_OffsetCommitRequestTopic *in,
                             struct OffsetCommitResponse_OffsetCommitResponseTopic *out)
{
    const struct image *image = r->net->image;
    bool by_id = r->version >= (r->handler->key == API_TxnOffsetCommit ? 6 : 10);
    const struct image_topic *topic =
        by_id ? image_topic_by_id(image, in->topic_id) : image_topic_by_name(image, in->name);
    struct OffsetCommitRequest_OffsetCommitRequestTopic known = *in;
    enum err err = by_id && !topic ? E_UNKNOWN_TOPIC_ID : E_OK;

    out->name = in->name;
    out->topic_id = in->topic_id;
    if (topic) {
        known.name = arena_copy(&r->arena, topic->name); /* the image may be freed before the response */
        known.topic_id = topic->id;
    }
    if (!err)
        err = topic_check(r, topic, known.name);
    PROTO_ARRAY_NEW(&r->arena, OffsetCommitResponse_OffsetCommitResponsePartition, out->partitions,
                    in->partitions.n);
    PROTO_ARRAY_NEW(&r->arena, OffsetCommitRequest_OffsetCommitRequestPartition, known.partitions,
                    in->partitions.n);
    known.partitions.n = 0;
    for (int32_t i = 0; i < in->partitions.n; i++) {
        int32_t partition = in->partitions.v[i].partition_index;

        out->partitions.v[i].partition_index = partition;
        if (accept_partition(&c->accepted, err, topic, partition, &out->partitions.v[i].error_code))
            known.partitions.v[known.partitions.n++] = in->partitions.v[i];
    }
    if (known.partitions.n > 0)
        c->known.topics.v[c->known.topics.n++] = known;
}

/* `done` runs when `out` has the result for each partition. */
static struct coordinator_calls *commit_calls_new(struct request *r, struct OffsetCommitResponse *out,
                                                  void (*done)(struct request *r))
{
    struct commit *c = arena_alloc(&r->arena, sizeof(*c));

    c->out = out;
    c->done = done;
    r->state = c;
    return coordinator_calls_new(r, &group_coordinator, on_commit_returned);
}

/* Sends the commit to the coordinator. If `err` is set, refuses the whole request with it instead. */
static void commit_send(struct coordinator_calls *calls, const struct OffsetCommitRequest *in, enum err err)
{
    struct request *r = calls->from;
    struct commit *c = r->state;
    struct OffsetCommitResponse *out = c->out;
    size_t n = 0;

    c->known = *in;
    if (err) {
        coordinator_calls_refuse(calls, in, out, err);
        c->done(r);
        return;
    }
    each (topic, in->topics)
        n += (size_t)topic->partitions.n;
    c->accepted.errors = arena_array(&r->arena, *c->accepted.errors, n);
    proto_defaults(&OffsetCommitResponse_type, &c->response);
    PROTO_ARRAY_NEW(&r->arena, OffsetCommitRequest_OffsetCommitRequestTopic, c->known.topics, in->topics.n);
    c->known.topics.n = 0;
    PROTO_ARRAY_NEW(&r->arena, OffsetCommitResponse_OffsetCommitResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++)
        add_commit_topic(r, c, &in->topics.v[i], &out->topics.v[i]);
    if (c->accepted.n == 0) {
        c->done(r);
        return;
    }
    c->call = coordinator_calls_add(calls, in->group_id, &c->known, &c->response);
    coordinator_calls_send(calls);
}

void offset_commit(struct request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    enum err err = E_OK;

    if (!authorize(r, OP_READ, RES_GROUP, in->group_id))
        err = E_GROUP_AUTHORIZATION_FAILED;
    else if (!audit_offset_reset(r))
        err = E_COORDINATOR_LOAD_IN_PROGRESS; /* clients try again after this error */
    commit_send(commit_calls_new(r, r->out, request_respond), in, err);
}

/* ---- TxnOffsetCommit: an OffsetCommit with a producer ---- */

/* The transaction coordinator must know that the transaction writes to the group's partition, because it ends
 * the transaction only in partitions that it knows. So the call takes a detour on its serving loop:
 *
 *     transaction_gate_enter() ─► transaction_check_start() ─► transaction coordinator ─► coordinator_call_decide() */
struct commit_transaction {
    struct coordinator_call *call;
    struct step_producer producer;
    struct transaction_gate_wait verify;
    struct transaction_check check;
    struct transaction_check_partition partition;
};

/* Translates errors of transaction coordinators and partitions into those that clients of a group coordinator
 * know. */
static enum err to_group_error(enum err err)
{
    switch (err) {
    case E_NETWORK_EXCEPTION:
        return E_COORDINATOR_LOAD_IN_PROGRESS;
    case E_NOT_ENOUGH_REPLICAS:
    case E_UNKNOWN_TOPIC_OR_PARTITION:
        return E_COORDINATOR_NOT_AVAILABLE;
    case E_NOT_LEADER_OR_FOLLOWER:
    case E_KAFKA_STORAGE_ERROR:
    case E_UNKNOWN_TOPIC_ID:
        return E_NOT_COORDINATOR;
    default:
        return err;
    }
}

static void on_transaction_verified(struct transaction_gate_wait *w, enum err err)
{
    struct coordinator_call *call = container_of(w, struct commit_transaction, verify)->call;

    if (err)
        coordinator_call_return(call, to_group_error(err));
    else
        coordinator_call_decide(call);
}

static void on_transaction_check_ended(struct transaction_check *c)
{
    shard_release(container_of(c, struct commit_transaction, check)->call->shard);
}

/* Runs on the loop of the group's partition, before the commit is decided. The gate calls
 * on_transaction_verified(), at once or when the transaction's coordinator has confirmed the partition. */
static void verify_transaction(struct coordinator_call *call)
{
    struct commit_transaction *t = container_of(call->request.producer, struct commit_transaction, producer);
    struct partitions *ps = call->shard->owner->partitions;
    struct partition *p;
    enum err err = partition_find(ps, &call->item.id, &p);

    t->call = call;
    t->verify.done = on_transaction_verified;
    if (err) {
        on_transaction_verified(&t->verify, err);
    } else if (transaction_gate_enter(ps, p, &t->verify)) {
        shard_hold(call->shard); /* the check may end after the wait has ended */
        t->partition = (struct transaction_check_partition){
            .topic = SLICE(group_coordinator.topic), .id = call->item.id, .check_id = t->verify.check_id};
        t->check.owner = call->shard->owner;
        t->check.done = on_transaction_check_ended;
        transaction_check_start(&t->check);
    }
}

/* For clients of transaction.version 2 the broker adds the group's partition to the transaction. Older
 * clients add it themselves, and the broker verifies that. */
static void make_commit_transactional(struct coordinator_calls *calls)
{
    struct request *r = calls->from;
    const struct TxnOffsetCommitRequest *in = r->in;
    struct commit_transaction *t = arena_alloc(&r->arena, sizeof(*t));
    bool add = r->version >= 5;

    t->producer = (struct step_producer){.id = in->producer_id, .epoch = in->producer_epoch};
    calls->common.api = API_OffsetCommit;
    calls->common.version = r->version >= 6 ? 9 : 8; /* the version with the same errors */
    calls->common.producer = &t->producer;
    if (!add && !config_bool(r->net->config, C_transaction_partition_verification_enable))
        return;
    calls->run = verify_transaction;
    t->verify = (struct transaction_gate_wait){.transactional_id = in->transactional_id,
                                               .producer_id = in->producer_id,
                                               .producer_epoch = in->producer_epoch,
                                               .sequence = -1,
                                               .add = add};
    t->check = (struct transaction_check){.user = request_user_hash(r),
                                          .transactional_id = in->transactional_id,
                                          .producer_id = in->producer_id,
                                          .producer_epoch = in->producer_epoch,
                                          .add = add,
                                          .old_client = r->version < 4,
                                          .partitions = &t->partition,
                                          .partitions_n = 1};
}

/* Clients before Kafka 2.0 fail on COORDINATOR_LOAD_IN_PROGRESS, but retry after
 * COORDINATOR_NOT_AVAILABLE. */
static int16_t error_for_client_version(const struct request *r, int16_t error)
{
    if (r->version < 2 && error == err_wire(E_COORDINATOR_LOAD_IN_PROGRESS))
        return err_wire(E_COORDINATOR_NOT_AVAILABLE);
    return error;
}

/* Converts the OffsetCommit's response back into that of TxnOffsetCommit. */
static void respond_txn_offset_commit(struct request *r)
{
    const struct OffsetCommitResponse *from = ((const struct commit *)r->state)->out;
    struct TxnOffsetCommitResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, TxnOffsetCommitResponse_TxnOffsetCommitResponseTopic, out->topics,
                    from->topics.n);
    for (int32_t i = 0; i < from->topics.n; i++) {
        struct TxnOffsetCommitResponse_TxnOffsetCommitResponseTopic *t = &out->topics.v[i];

        t->name = from->topics.v[i].name;
        t->topic_id = from->topics.v[i].topic_id;
        PROTO_ARRAY_NEW(&r->arena, TxnOffsetCommitResponse_TxnOffsetCommitResponsePartition, t->partitions,
                        from->topics.v[i].partitions.n);
        for (int32_t j = 0; j < t->partitions.n; j++) {
            t->partitions.v[j].partition_index = from->topics.v[i].partitions.v[j].partition_index;
            t->partitions.v[j].error_code =
                error_for_client_version(r, from->topics.v[i].partitions.v[j].error_code);
        }
    }
    request_respond(r);
}

/* Converts the request into an OffsetCommit. */
static struct OffsetCommitRequest *to_offset_commit_request(struct request *r)
{
    const struct TxnOffsetCommitRequest *from = r->in;
    struct OffsetCommitRequest *in = proto_new(&OffsetCommitRequest_type, &r->arena, 1);

    in->group_id = from->group_id;
    in->generation_id_or_member_epoch = from->generation_id_or_member_epoch;
    in->member_id = from->member_id;
    in->group_instance_id = from->group_instance_id;
    PROTO_ARRAY_NEW(&r->arena, OffsetCommitRequest_OffsetCommitRequestTopic, in->topics, from->topics.n);
    for (int32_t i = 0; i < from->topics.n; i++) {
        struct OffsetCommitRequest_OffsetCommitRequestTopic *t = &in->topics.v[i];

        t->name = from->topics.v[i].name;
        t->topic_id = from->topics.v[i].topic_id;
        PROTO_ARRAY_NEW(&r->arena, OffsetCommitRequest_OffsetCommitRequestPartition, t->partitions,
                        from->topics.v[i].partitions.n);
        for (int32_t j = 0; j < t->partitions.n; j++)
            t->partitions.v[j] = (struct OffsetCommitRequest_OffsetCommitRequestPartition){
                .partition_index = from->topics.v[i].partitions.v[j].partition_index,
                .committed_offset = from->topics.v[i].partitions.v[j].committed_offset,
                .committed_leader_epoch = from->topics.v[i].partitions.v[j].committed_leader_epoch,
                .committed_metadata = from->topics.v[i].partitions.v[j].committed_metadata};
    }
    return in;
}

void txn_offset_commit(struct request *r)
{
    const struct TxnOffsetCommitRequest *in = r->in;
    struct coordinator_calls *calls =
        commit_calls_new(r, proto_new(&OffsetCommitResponse_type, &r->arena, 1), respond_txn_offset_commit);
    enum err err = E_OK;

    if (!authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, in->transactional_id))
        err = E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    else if (!authorize(r, OP_READ, RES_GROUP, in->group_id))
        err = E_GROUP_AUTHORIZATION_FAILED;
    else if (in->group_id.len == 0)
        err = E_INVALID_GROUP_ID;
    make_commit_transactional(calls);
    commit_send(calls, to_offset_commit_request(r), err);
}

/* ---- OffsetDelete ---- */

struct offset_delete {
    struct OffsetDeleteRequest in;
    struct OffsetDeleteResponse out;
    struct accepted_partitions accepted;
};

static void respond_offset_delete(struct request *r)
{
    struct OffsetDeleteResponse *out = r->out;
    struct offset_delete *d = r->state;

    if (d->out.error_code) {
        out->error_code = d->out.error_code;
        out->topics.n = 0;
        request_respond(r);
        return;
    }
    each (topic, d->out.topics)
        each (partition, topic->partitions)
            store_next_result(&d->accepted, partition->error_code);
    ASSERT(d->accepted.results == d->accepted.n);
    request_respond(r);
}

static void add_delete_topic(struct request *r, struct offset_delete *d,
                             const struct OffsetDeleteRequest_OffsetDeleteRequestTopic *in,
                             struct OffsetDeleteResponse_OffsetDeleteResponseTopic *out)
{
    const struct image_topic *topic = image_topic_by_name(r->net->image, in->name);
    struct OffsetDeleteRequest_OffsetDeleteRequestTopic known = *in;
    enum err err = topic_check(r, topic, in->name);

    out->name = in->name;
    PROTO_ARRAY_NEW(&r->arena, OffsetDeleteResponse_OffsetDeleteResponsePartition, out->partitions,
                    in->partitions.n);
    PROTO_ARRAY_NEW(&r->arena, OffsetDeleteRequest_OffsetDeleteRequestPartition, known.partitions,
                    in->partitions.n);
    known.partitions.n = 0;
    for (int32_t i = 0; i < in->partitions.n; i++) {
        int32_t partition = in->partitions.v[i].partition_index;

        out->partitions.v[i].partition_index = partition;
        if (accept_partition(&d->accepted, err, topic, partition, &out->partitions.v[i].error_code))
            known.partitions.v[known.partitions.n++] = in->partitions.v[i];
    }
    if (known.partitions.n > 0)
        d->in.topics.v[d->in.topics.n++] = known;
}

void offset_delete(struct request *r)
{
    const struct OffsetDeleteRequest *in = r->in;
    struct OffsetDeleteResponse *out = r->out;
    bool allowed = authorize(r, OP_DELETE, RES_GROUP, in->group_id);
    size_t n = 0;

    if (!allowed || in->group_id.len == 0) {
        out->error_code = err_wire(allowed ? E_INVALID_GROUP_ID : E_GROUP_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    each (topic, in->topics)
        n += (size_t)topic->partitions.n;
    struct offset_delete *d = arena_alloc(&r->arena, sizeof(*d));

    r->state = d;
    d->accepted.errors = arena_array(&r->arena, *d->accepted.errors, n);
    d->in = *in;
    proto_defaults(&OffsetDeleteResponse_type, &d->out);
    PROTO_ARRAY_NEW(&r->arena, OffsetDeleteRequest_OffsetDeleteRequestTopic, d->in.topics, in->topics.n);
    d->in.topics.n = 0;
    PROTO_ARRAY_NEW(&r->arena, OffsetDeleteResponse_OffsetDeleteResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++)
        add_delete_topic(r, d, &in->topics.v[i], &out->topics.v[i]);
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, respond_offset_delete);

    coordinator_calls_add(calls, in->group_id, &d->in, &d->out);
    coordinator_calls_send(calls);
}

/* ---- OffsetFetch ---- */

typedef struct OffsetFetchRequest_OffsetFetchRequestGroup fetch_group;
typedef struct OffsetFetchRequest_OffsetFetchRequestTopics fetch_topic;
typedef struct OffsetFetchResponse_OffsetFetchResponseTopics fetched_topic;

/* One group of an OffsetFetch request. */
struct group_fetch {
    struct OffsetFetchRequest in;
    struct OffsetFetchResponse out;
    fetch_group group;      /* in.groups: the topics that the client may see */
    fetched_topic *refused; /* the topics that get an error here */
    int32_t n_refused;
};

struct offset_fetch {
    struct group_fetch *groups;
    int32_t n;
};

/* Returns the request's groups in the form of version 8. Before that version, a request is for one group. */
static void get_requested_groups(struct request *r, fetch_group **v, int32_t *n)
{
    const struct OffsetFetchRequest *in = r->in;

    if (r->version >= 8) {
        *v = in->groups.v;
        *n = in->groups.n;
        return;
    }
    fetch_group *g = proto_new(&OffsetFetchRequest_OffsetFetchRequestGroup_type, &r->arena, 1);

    *v = g;
    *n = 1;
    g->group_id = in->group_id;
    if (in->topics.n < 0) {
        g->topics.n = -1;
        return;
    }
    PROTO_ARRAY_NEW(&r->arena, OffsetFetchRequest_OffsetFetchRequestTopics, g->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        g->topics.v[i].name = in->topics.v[i].name;
        g->topics.v[i].partition_indexes.v = in->topics.v[i].partition_indexes.v;
        g->topics.v[i].partition_indexes.n = in->topics.v[i].partition_indexes.n;
    }
}

static void fill_topic_error(struct request *r, const fetch_topic *t, enum err err, fetched_topic *out)
{
    out->name = t->name;
    out->topic_id = t->topic_id;
    PROTO_ARRAY_NEW(&r->arena, OffsetFetchResponse_OffsetFetchResponsePartitions, out->partitions,
                    t->partition_indexes.n);
    for (int32_t i = 0; i < t->partition_indexes.n; i++) {
        out->partitions.v[i].partition_index = t->partition_indexes.v[i];
        out->partitions.v[i].committed_offset = -1;
        out->partitions.v[i].metadata = SLICE("");
        out->partitions.v[i].error_code = err_wire(err);
    }
}

/* Divides a group's topics into those that go to the coordinator, and those that get an error here. The
 * coordinator knows topics by name, so ids are looked up. */
static void split_off_refused_topics(struct request *r, struct group_fetch *f, const fetch_group *g)
{
    f->group = *g;
    if (g->topics.n < 0)
        return;
    PROTO_ARRAY_NEW(&r->arena, OffsetFetchRequest_OffsetFetchRequestTopics, f->group.topics, g->topics.n);
    f->group.topics.n = 0;
    f->refused = proto_new(&OffsetFetchResponse_OffsetFetchResponseTopics_type, &r->arena, g->topics.n);
    each_value (t, g->topics) {
        const struct image_topic *topic =
            r->version >= 10 ? image_topic_by_id(r->net->image, t.topic_id) : NULL;
        enum err err = r->version >= 10 && !topic ? E_UNKNOWN_TOPIC_ID : E_OK;
        if (topic)
            t.name = arena_copy(&r->arena, topic->name);
        if (!err && !authorize(r, OP_DESCRIBE, RES_TOPIC, t.name))
            err = E_TOPIC_AUTHORIZATION_FAILED;
        if (err)
            fill_topic_error(r, &t, err, &f->refused[f->n_refused++]);
        else
            f->group.topics.v[f->group.topics.n++] = t;
    }
}

/* Merges the coordinator's topics with the refused ones. If the client requested all topics, those that it
 * may not describe are omitted. From version 10 on, deleted topics are omitted too, because the response
 * needs their ids. */
static void merge_fetched_topics(struct request *r, struct group_fetch *f,
                                 struct OffsetFetchResponse_OffsetFetchResponseGroup *out)
{
    const struct OffsetFetchResponse_OffsetFetchResponseGroup *from = &f->out.groups.v[0];
    const bool wants_all = f->group.topics.n < 0;
    int32_t n = 0;

    PROTO_ARRAY_NEW(&r->arena, OffsetFetchResponse_OffsetFetchResponseTopics, out->topics,
                    from->topics.n + f->n_refused);
    for (int32_t i = 0; i < from->topics.n; i++) {
        fetched_topic t = from->topics.v[i];
        const struct image_topic *topic = image_topic_by_name(r->net->image, t.name);

        if (!wants_all)
            t.topic_id = f->group.topics.v[i].topic_id;
        else if (!authorize(r, OP_DESCRIBE, RES_TOPIC, t.name))
            continue;
        else if (topic)
            t.topic_id = topic->id;
        else if (r->version >= 10)
            continue;
        out->topics.v[n++] = t;
    }
    for (int32_t i = 0; i < f->n_refused; i++)
        out->topics.v[n++] = f->refused[i];
    out->topics.n = n;
}

/* Version 1 has no place for an error of the whole group, so each partition has it. */
static void copy_error_to_partitions(struct request *r, struct group_fetch *f,
                                     struct OffsetFetchResponse_OffsetFetchResponseGroup *out)
{
    enum err err = err_of_wire(out->error_code);

    PROTO_ARRAY_NEW(&r->arena, OffsetFetchResponse_OffsetFetchResponseTopics, out->topics, f->group.topics.n);
    for (int32_t i = 0; i < f->group.topics.n; i++)
        fill_topic_error(r, &f->group.topics.v[i], err, &out->topics.v[i]);
}

/* Converts a group's result into the form of the versions before 8. */
static void fill_single_group_response(struct request *r,
                                       const struct OffsetFetchResponse_OffsetFetchResponseGroup *g)
{
    struct OffsetFetchResponse *out = r->out;

    out->error_code = g->error_code;
    PROTO_ARRAY_NEW(&r->arena, OffsetFetchResponse_OffsetFetchResponseTopic, out->topics, g->topics.n);
    for (int32_t i = 0; i < g->topics.n; i++) {
        const fetched_topic *t = &g->topics.v[i];
        out->topics.v[i].name = t->name;
        PROTO_ARRAY_NEW(&r->arena, OffsetFetchResponse_OffsetFetchResponsePartition,
                        out->topics.v[i].partitions, t->partitions.n);
        for (int32_t j = 0; j < t->partitions.n; j++)
            out->topics.v[i].partitions.v[j] = (struct OffsetFetchResponse_OffsetFetchResponsePartition){
                .partition_index = t->partitions.v[j].partition_index,
                .committed_offset = t->partitions.v[j].committed_offset,
                .committed_leader_epoch = t->partitions.v[j].committed_leader_epoch,
                .metadata = t->partitions.v[j].metadata,
                .error_code = t->partitions.v[j].error_code};
    }
}

static void respond_offset_fetch(struct request *r)
{
    struct OffsetFetchResponse *out = r->out;
    struct offset_fetch *o = r->state;

    PROTO_ARRAY_NEW(&r->arena, OffsetFetchResponse_OffsetFetchResponseGroup, out->groups, o->n);
    for (int32_t i = 0; i < o->n; i++) {
        struct group_fetch *f = &o->groups[i];
        struct OffsetFetchResponse_OffsetFetchResponseGroup *g = &out->groups.v[i];
        ASSERT(f->out.groups.n == 1);
        g->group_id = f->group.group_id;
        g->error_code = f->out.groups.v[0].error_code;
        if (!g->error_code)
            merge_fetched_topics(r, f, g);
        else if (r->version < 2)
            copy_error_to_partitions(r, f, g);
    }
    if (r->version < 8) {
        fill_single_group_response(r, &out->groups.v[0]);
        out->groups.n = 0;
    }
    request_respond(r);
}

void offset_fetch(struct request *r)
{
    const struct OffsetFetchRequest *in = r->in;
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, respond_offset_fetch);
    struct offset_fetch *o = arena_alloc(&r->arena, sizeof(*o));
    fetch_group *groups;

    r->state = o;
    get_requested_groups(r, &groups, &o->n);
    o->groups = arena_array(&r->arena, *o->groups, o->n);
    for (int32_t i = 0; i < o->n; i++) {
        struct group_fetch *f = &o->groups[i];
        split_off_refused_topics(r, f, &groups[i]);
        proto_defaults(&OffsetFetchResponse_type, &f->out);
        f->in.require_stable = in->require_stable;
        f->in.groups.v = &f->group;
        f->in.groups.n = 1;
        if (authorize(r, OP_DESCRIBE, RES_GROUP, f->group.group_id))
            coordinator_calls_add(calls, f->group.group_id, &f->in, &f->out);
        else
            coordinator_calls_refuse(calls, &f->in, &f->out, E_GROUP_AUTHORIZATION_FAILED);
    }
    coordinator_calls_send(calls);
}
