/* Handlers of the transaction APIs: InitProducerId with a transactional id, AddPartitionsToTxn,
 * AddOffsetsToTxn, EndTxn, DescribeTransactions, ListTransactions. They check what the client is authorized
 * for and whether the partitions exist. The transaction coordinator decides the rest.
 *
 * ListTransactions queries every partition of __transaction_state that this broker leads. */
#include "broker/api/transactions/transactions.h"
#include "base/text/regex.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/api/transactions/init_producer_id.h"
#include "broker/security/quotas.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/step/java_hash.h"
#include "broker/services/transaction/transaction.h"
#include "proto/schema/AddOffsetsToTxn.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/ListTransactions.h"

/* ---- InitProducerId and EndTxn, which may need a new producer id ---- */

struct producer_change {
    struct coordinator_call *call;
    struct producer_id_wait wait;
};

static void on_producer_id_taken(struct producer_id_wait *w, enum err err, int64_t id)
{
    struct producer_change *c = container_of(w, struct producer_change, wait);
    struct request *r = c->call->calls->from;

    if (err) {
        transaction_refuse(&c->call->request, err);
        request_respond(r);
        return;
    }
    c->call->request.new_producer_id = id;
    coordinator_calls_send(c->call->calls);
}

static void on_producer_change_returned(struct request *r)
{
    struct producer_change *c = r->state;

    if (c->call->request.wants_producer_id) {
        c->call->request.wants_producer_id = false;
        c->wait.done = on_producer_id_taken;
        producer_id_take(r->net->producer_ids, &c->wait);
        return;
    }
    request_respond(r);
}

/* Sends r->in to the coordinator. If the coordinator needs a new producer id, gets one and sends the request
 * again. */
static void send_producer_change(struct request *r, struct slice transactional_id)
{
    struct coordinator_calls *calls =
        coordinator_calls_new(r, &transaction_coordinator, on_producer_change_returned);
    struct producer_change *c = arena_alloc(&r->arena, sizeof(*c));

    r->state = c;
    c->call = coordinator_calls_add(calls, transactional_id, r->in, r->out);
    coordinator_calls_send(calls);
}

void transactional_producer_init(struct request *r)
{
    const struct InitProducerIdRequest *in = r->in;

    send_producer_change(r, in->transactional_id);
}

/* ---- AddPartitionsToTxn ---- */

static struct named_topic find_and_authorize_topic(const struct request *r, struct slice name)
{
    struct named_topic named = {.topic = image_topic_by_name(r->net->image, name)};

    if (r->version >= 4) /* the sender is a broker, which has authorized its client */
        named.allowed = true;
    else
        named.allowed = !topic_is_internal(name) && authorize(r, OP_WRITE, RES_TOPIC, name);
    return named;
}

static enum err partition_check(struct named_topic t, int32_t partition)
{
    if (!t.allowed)
        return E_TOPIC_AUTHORIZATION_FAILED;
    return t.topic && image_partition(t.topic, partition) ? E_OK : E_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Returns true if all partitions can be added. If one can't, none is: `out` then has that partition's error,
 * and OPERATION_NOT_ATTEMPTED for the others. */
static bool check_all_partitions(struct request *r,
                                 const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in,
                                 struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *out)
{
    struct named_topic *topics = arena_array(&r->arena, struct named_topic, in->topics.n);
    bool ok = true;

    for (int32_t i = 0; i < in->topics.n; i++) {
        topics[i] = find_and_authorize_topic(r, in->topics.v[i].name);
        each_value (partition, in->topics.v[i].partitions)
            ok = ok && !partition_check(topics[i], partition);
    }
    if (ok)
        return true;
    PROTO_ARRAY_NEW(&r->arena, AddPartitionsToTxnResponse_AddPartitionsToTxnTopicResult, out->topic_results,
                    in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *t = &in->topics.v[i];
        struct AddPartitionsToTxnResponse_AddPartitionsToTxnTopicResult *to = &out->topic_results.v[i];

        to->name = t->name;
        PROTO_ARRAY_NEW(&r->arena, AddPartitionsToTxnResponse_AddPartitionsToTxnPartitionResult,
                        to->results_by_partition, t->partitions.n);
        for (int32_t j = 0; j < t->partitions.n; j++) {
            enum err err = partition_check(topics[i], t->partitions.v[j]);
            to->results_by_partition.v[j].partition_index = t->partitions.v[j];
            to->results_by_partition.v[j].partition_error_code =
                err_wire(err ? err : E_OPERATION_NOT_ATTEMPTED);
        }
    }
    return false;
}

static void respond_add_partitions(struct request *r)
{
    struct AddPartitionsToTxnResponse *out = r->out;
    const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result = r->state;

    if (r->version < 4) {
        out->results_by_topic_v3_and_below.v = result->topic_results.v;
        out->results_by_topic_v3_and_below.n = result->topic_results.n;
    }
    request_respond(r);
}

/* Counts the transaction's markers against the client's request quota now, because no quota may hold back a
 * marker later. */
static void pay_for_markers(struct request *r,
                            const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in)
{
    int64_t n = 0;

    each (topic, in->topics)
        n += topic->partitions.n;
    request_use_quota(r, QUOTA_REQUESTS, n * QUOTA_CALL_NS);
}

/* A client's AddPartitionsToTxn.
 *
 * A client can learn of a new topic from one broker some milliseconds before the coordinator's broker does.
 * If the request has only unknown partitions, the client retries. But if the request also has a known
 * partition, that partition gets OPERATION_NOT_ATTEMPTED, and librdkafka then fails the whole transaction. So
 * such a request first waits for the unknown partitions to appear in this broker's metadata. */
struct client_add {
    struct request *request;
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *one;
    struct timer timer;
    int32_t topic, partition; /* indexes into `one`; the partitions before them were found in the metadata */
};

enum { UNKNOWN_PARTITION_WAIT_MS = 1000, UNKNOWN_PARTITION_POLL_MS = 5 };

/* Skips the partitions that this broker knows. Returns true if an unknown partition follows them. */
static bool find_unknown_partition(struct client_add *a)
{
    for (; a->topic < a->one->topics.n; a->topic++, a->partition = 0) {
        const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *t = &a->one->topics.v[a->topic];
        const struct image_topic *topic = image_topic_by_name(a->request->net->image, t->name);

        for (; a->partition < t->partitions.n; a->partition++)
            if (!topic || !image_partition(topic, t->partitions.v[a->partition]))
                return true;
    }
    return false;
}

/* Returns true if the request mixes known topics with unknown partitions. A client that lacks a right gets
 * its refusal at once, so that the delay doesn't show what exists. */
static bool should_wait_for_metadata(struct client_add *a)
{
    bool has_known_topic = false;

    if (!find_unknown_partition(a) ||
        !may(a->request, OP_WRITE, RES_TRANSACTIONAL_ID, a->one->transactional_id))
        return false;
    each (topic, a->one->topics) {
        const struct slice name = topic->name;

        if (!may(a->request, OP_WRITE, RES_TOPIC, name))
            return false;
        has_known_topic |= image_topic_by_name(a->request->net->image, name) != NULL;
    }
    return has_known_topic && request_may_wait(a->request);
}

static void add_for_client(struct request *r)
{
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *one =
        ((struct client_add *)r->state)->one;
    struct coordinator_calls *calls =
        coordinator_calls_new(r, &transaction_coordinator, respond_add_partitions);

    r->state = proto_new(&AddPartitionsToTxnResponse_AddPartitionsToTxnResult_type, &r->arena, 1);
    if (!authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, one->transactional_id))
        coordinator_calls_refuse(calls, one, r->state, E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    else if (check_all_partitions(r, one, r->state))
        coordinator_calls_add(calls, one->transactional_id, one, r->state);
    coordinator_calls_send(calls);
}

static void poll_metadata(struct timer *timer)
{
    struct client_add *a = container_of(timer, struct client_add, timer);
    struct request *r = a->request;
    const int64_t now = loop_now(r->net->loop);

    if (!r->conn) { /* the client may have connected again, and have ended this transaction */
        request_abort(r);
    } else if (find_unknown_partition(a) && now < r->received_at + UNKNOWN_PARTITION_WAIT_MS * NS_PER_MS) {
        timer_set(r->net->loop, timer, now + UNKNOWN_PARTITION_POLL_MS * NS_PER_MS);
    } else {
        request_continue(r, add_for_client);
    }
}

static void add_partitions_for_client(struct request *r)
{
    const struct AddPartitionsToTxnRequest *in = r->in;
    struct client_add *a = arena_alloc(&r->arena, sizeof(*a));

    *a = (struct client_add){.request = r, .timer.fire = poll_metadata};
    a->one = proto_new(&AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction_type, &r->arena, 1);
    a->one->transactional_id = in->v3_and_below_transactional_id;
    a->one->producer_id = in->v3_and_below_producer_id;
    a->one->producer_epoch = in->v3_and_below_producer_epoch;
    a->one->topics.v = in->v3_and_below_topics.v;
    a->one->topics.n = in->v3_and_below_topics.n;
    pay_for_markers(r, a->one);
    r->state = a;
    if (r->conn && should_wait_for_metadata(a)) {
        request_pause_connection(r);
        timer_set(r->net->loop, &a->timer, loop_now(r->net->loop) + UNKNOWN_PARTITION_POLL_MS * NS_PER_MS);
    } else {
        add_for_client(r);
    }
}

/* Versions below 4 come from clients, for one transaction. Later versions come from brokers, for several. */
void add_partitions_to_txn(struct request *r)
{
    const struct AddPartitionsToTxnRequest *in = r->in;
    struct AddPartitionsToTxnResponse *out = r->out;

    if (r->version < 4) {
        add_partitions_for_client(r);
        return;
    }
    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    request_exempt_from_quota(r);
    struct coordinator_calls *calls =
        coordinator_calls_new(r, &transaction_coordinator, respond_add_partitions);

    PROTO_ARRAY_NEW(&r->arena, AddPartitionsToTxnResponse_AddPartitionsToTxnResult,
                    out->results_by_transaction, in->transactions.n);
    for (int32_t i = 0; i < in->transactions.n; i++) {
        struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result =
            &out->results_by_transaction.v[i];

        result->transactional_id = in->transactions.v[i].transactional_id;
        if (check_all_partitions(r, &in->transactions.v[i], result))
            coordinator_calls_add(calls, result->transactional_id, &in->transactions.v[i], result);
    }
    coordinator_calls_send(calls);
}

/* ---- AddOffsetsToTxn ---- */

static void respond_add_offsets(struct request *r)
{
    struct AddOffsetsToTxnResponse *out = r->out;
    const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result = r->state;

    out->error_code = result->topic_results.v[0].results_by_partition.v[0].partition_error_code;
    request_respond(r);
}

/* Adds the partition of __consumer_offsets in which the group's offsets are stored. */
void add_offsets_to_txn(struct request *r)
{
    const struct AddOffsetsToTxnRequest *in = r->in;
    struct AddOffsetsToTxnResponse *out = r->out;
    const struct image_topic *offsets = image_topic_by_name(r->net->image, SLICE(group_coordinator.topic));
    enum err err = E_OK;

    if (!authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, in->transactional_id))
        err = E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    else if (!authorize(r, OP_READ, RES_GROUP, in->group_id))
        err = E_GROUP_AUTHORIZATION_FAILED;
    if (err) {
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *one =
        proto_new(&AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction_type, &r->arena, 1);

    one->transactional_id = in->transactional_id;
    one->producer_id = in->producer_id;
    one->producer_epoch = in->producer_epoch;
    PROTO_ARRAY_NEW(&r->arena, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic, one->topics, 1);
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *topic = &one->topics.v[0];

    topic->name = SLICE(group_coordinator.topic);
    topic->partitions.v = arena_alloc(&r->arena, sizeof(*topic->partitions.v));
    topic->partitions.n = 1;
    topic->partitions.v[0] = key_partition(
        in->group_id, offsets ? (int32_t)offsets->partitions.count
                              : (int32_t)config_int(r->net->config, C_offsets_topic_num_partitions));
    r->state = proto_new(&AddPartitionsToTxnResponse_AddPartitionsToTxnResult_type, &r->arena, 1);
    struct coordinator_calls *calls = coordinator_calls_new(r, &transaction_coordinator, respond_add_offsets);

    calls->common.api = API_AddPartitionsToTxn;
    calls->common.version = min(r->version, 3); /* later ones stand for transaction.version 2 */
    coordinator_calls_add(calls, in->transactional_id, one, r->state);
    coordinator_calls_send(calls);
}

/* ---- EndTxn ---- */

void end_txn(struct request *r)
{
    const struct EndTxnRequest *in = r->in;
    struct EndTxnResponse *out = r->out;

    if (!authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, in->transactional_id)) {
        out->error_code = err_wire(E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    send_producer_change(r, in->transactional_id);
}

/* ---- DescribeTransactions ---- */

struct described {
    struct DescribeTransactionsRequest in;
    struct DescribeTransactionsResponse out;
};

static void respond_describe_transactions(struct request *r)
{
    const struct DescribeTransactionsRequest *in = r->in;
    struct DescribeTransactionsResponse *out = r->out;
    const struct described *d = r->state;

    PROTO_ARRAY_NEW(&r->arena, DescribeTransactionsResponse_TransactionState, out->transaction_states,
                    in->transactional_ids.n);
    for (int32_t i = 0; i < in->transactional_ids.n; i++) {
        struct DescribeTransactionsResponse_TransactionState *t = &out->transaction_states.v[i];
        int32_t visible = 0;

        *t = d[i].out.transaction_states.v[0];
        each (topic, t->topics)
            if (authorize(r, OP_DESCRIBE, RES_TOPIC, topic->topic))
                t->topics.v[visible++] = *topic;
        t->topics.n = visible;
    }
    request_respond(r);
}

static void add_describe_call(struct request *r, int32_t i, void *calls)
{
    const struct DescribeTransactionsRequest *in = r->in;
    struct slice *id = &in->transactional_ids.v[i];
    struct described *d = (struct described *)r->state + i;

    d->in.transactional_ids.v = id;
    d->in.transactional_ids.n = 1;
    proto_defaults(&DescribeTransactionsResponse_type, &d->out);
    if (authorize(r, OP_DESCRIBE, RES_TRANSACTIONAL_ID, *id))
        coordinator_calls_add(calls, *id, &d->in, &d->out);
    else
        coordinator_calls_refuse(calls, &d->in, &d->out, E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
}

void describe_transactions(struct request *r)
{
    const struct DescribeTransactionsRequest *in = r->in;
    struct coordinator_calls *calls =
        coordinator_calls_new(r, &transaction_coordinator, respond_describe_transactions);

    r->state = arena_array(&r->arena, struct described, in->transactional_ids.n);
    coordinator_calls_send_each(calls, in->transactional_ids.n, add_describe_call);
}

/* ---- ListTransactions ---- */

enum { IDS_PER_STEP = 1000 };

/* Removes the ids from the response that don't match the request's pattern. */
struct list_filter {
    struct msg step;
    struct request *request;
    struct regex *regex; /* NULL if the request has no pattern */
    struct regex_matcher *matcher;
    int32_t next; /* in the response */
    int32_t kept;
};

/* Matches the next ids against the pattern, and responds after the last id. The loop serves other clients
 * between the steps, because a client's pattern may be slow. */
static void filter_next_ids(struct msg *msg)
{
    struct list_filter *f = container_of(msg, struct list_filter, step);
    struct request *r = f->request;
    struct ListTransactionsResponse *out = r->out;

    for (int i = 0; f->next < out->transaction_states.n && !regex_gave_up(f->matcher); i++, f->next++) {
        struct slice id = out->transaction_states.v[f->next].transactional_id;

        if (i == IDS_PER_STEP || regex_should_pause(f->matcher)) {
            loop_post(r->net->loop, &f->step, filter_next_ids);
            return;
        }
        if (!f->regex || regex_matches(f->matcher, f->regex, id))
            out->transaction_states.v[f->kept++] = out->transaction_states.v[f->next];
    }
    if (regex_gave_up(f->matcher))
        out->error_code = err_wire(E_INVALID_REGULAR_EXPRESSION);
    out->transaction_states.n = out->error_code ? 0 : f->kept;
    regex_matcher_drop(f->matcher);
    regex_drop(f->regex);
    request_respond(r);
}

static void list_filter_start(struct request *r)
{
    struct slice pattern = ((const struct ListTransactionsRequest *)r->in)->transactional_id_pattern;
    struct ListTransactionsResponse *out = r->out;
    struct list_filter *f = arena_alloc(&r->arena, sizeof(*f));
    struct heap *heap = r->net->node->heap;

    *f = (struct list_filter){.request = r, .matcher = regex_matcher_new(heap)};
    if (pattern.len > 0 && regex_new(heap, pattern, REGEX_RE2, &f->regex))
        out->error_code = err_wire(E_INVALID_REGULAR_EXPRESSION);
    if (out->error_code)
        out->transaction_states.n = 0;
    filter_next_ids(&f->step);
}

/* Merges the lists of this broker's partitions of __transaction_state. A partition that has meanwhile moved
 * to another broker is left out without an error. */
static void merge_listed_transactions(struct request *r)
{
    struct ListTransactionsResponse *out = r->out;
    const struct coordinator_calls *calls = r->state;
    int32_t n = 0;

    coordinator_calls_each (call, calls)
        n += ((const struct ListTransactionsResponse *)call->request.out)->transaction_states.n;
    PROTO_ARRAY_NEW(&r->arena, ListTransactionsResponse_TransactionState, out->transaction_states, n);
    n = 0;
    coordinator_calls_each (call, calls) {
        const struct ListTransactionsResponse *part = call->request.out;

        if (part->error_code && part->error_code != err_wire(E_NOT_COORDINATOR))
            out->error_code = part->error_code;
        each_value (transaction_state, part->transaction_states)
            out->transaction_states.v[n++] = transaction_state;
    }
    list_filter_start(r);
}

static bool may_see_id(const struct step_request *r, struct slice id)
{
    return coordinator_call_may(container_of(r, struct coordinator_call, request), OP_DESCRIBE,
                                RES_TRANSACTIONAL_ID, id);
}

void list_transactions(struct request *r)
{
    struct coordinator_calls *calls =
        coordinator_calls_new(r, &transaction_coordinator, merge_listed_transactions);

    r->in = transactions_list_prepare(r->in, r->out, &r->arena);
    r->state = calls;
    calls->common.listing.may_see = may_see_id;
    coordinator_calls_add_all(calls, r->in);
    coordinator_calls_send(calls);
}
