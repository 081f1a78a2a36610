/* Handlers of the transaction APIs: InitProducerId with a transactional id, AddPartitionsToTxn, AddOffsetsToTxn,
 * EndTxn, DescribeTransactions, ListTransactions. They check what the client is authorized for and whether the
 * partitions exist. The transaction coordinator decides the rest.
 *
 *   NET: ask() per transactional id → scatter_go() ─► DISK: transaction coordinator ─► NET: done()
 *
 * ListTransactions asks every partition of __transaction_state that this broker leads. */
#include "broker/api/transactions.h"
#include "base/regex.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/api/init_producer_id.h"
#include "broker/api/partition_call.h"
#include "broker/coordinator/transaction_coordinator.h"
#include "broker/group/group.h"
#include "proto_gen.h"

#define TRANSACTION_TOPIC SLICE("__transaction_state")
#define OFFSETS_TOPIC     SLICE("__consumer_offsets")

/* The part of a request that goes to one partition of __transaction_state. */
struct transaction_part {
    struct scatter_item item;
    struct transaction_call call;
    struct shard *shard;
};

struct ask_state {
    void (*done)(struct request *r);
};

/* ---- on the DISK loop ---- */

static void part_answered(struct transaction_call *call)
{
    shard_release(container_of(call, struct transaction_part, call)->shard);
}

static void part_visit(struct shard *shard, struct scatter_item *it)
{
    struct transaction_part *p = container_of(it, struct transaction_part, item);

    shard_hold(shard);
    p->shard = shard;
    p->call.request.arena = &shard->arena;
    p->call.answered = part_answered;
    transaction_coordinator_call(shard->disk->transactions, it->partition, &p->call);
}

/* ---- on the NET loop ---- */

static void part_init(struct transaction_part *p, const struct request *r, int16_t api, const void *in,
                      void *out)
{
    list_init(&p->call.request.link);
    p->call.request.api = api;
    p->call.request.version = r->version;
    p->call.request.new_producer_id = -1;
    p->call.request.in = in;
    p->call.request.out = out;
}

static void all_answered(struct scatter *s)
{
    const struct ask_state *a = s->state;

    a->done(s->request);
}

static struct scatter *ask_new(struct request *r, void (*done)(struct request *))
{
    struct scatter *s = scatter_new(r, part_visit, shard_release, all_answered);
    struct ask_state *a = arena_alloc(&r->arena, sizeof(*a));

    a->done = done;
    s->state = a;
    return s;
}

/* `in` and `out` are those of transaction.h for `api`; they are lent until `done`. */
static struct transaction_part *ask(struct scatter *s, struct slice transactional_id, int16_t api,
                                    const void *in, void *out)
{
    struct request *r = s->request;
    const struct image_topic *topic = image_topic_by_name(r->net->image, TRANSACTION_TOPIC);
    struct transaction_part *p = arena_alloc(&r->arena, sizeof(*p));

    part_init(p, r, api, in, out);
    p->call.request.arena = &r->arena;
    if (topic)
        p->item.partition = group_partition(transactional_id, (int32_t)topic->partitions.count);
    if (coordinator_resolve(r, topic, &p->item))
        scatter_add(s, &p->item);
    else
        transaction_refuse(&p->call.request, E_NOT_COORDINATOR);
    return p;
}

/* ---- InitProducerId, and what else may need a new producer id ---- */

struct producer_change {
    struct scatter *scatter;
    struct transaction_part *part;
    struct producer_id_wait wait;
};

static void producer_id_taken(struct producer_id_wait *w, enum err err, int64_t id)
{
    struct producer_change *c = container_of(w, struct producer_change, wait);
    struct request *r = c->scatter->request;

    if (err) {
        transaction_refuse(&c->part->call.request, err);
        request_reply(r);
        return;
    }
    c->part->call.request.new_producer_id = id;
    scatter_go(c->scatter);
}

static void producer_changed(struct request *r)
{
    struct producer_change *c = r->state;

    if (c->part->call.request.wants_producer_id) {
        c->part->call.request.wants_producer_id = false;
        c->wait.done = producer_id_taken;
        producer_id_take(r->net->producer_ids, &c->wait);
        return;
    }
    request_reply(r);
}

/* Sends r->in to the coordinator. If the coordinator needs a new producer id, it is asked again with one. */
static void producer_change(struct request *r, int16_t api, struct slice transactional_id)
{
    struct producer_change *c = arena_alloc(&r->arena, sizeof(*c));

    r->state = c;
    c->scatter = ask_new(r, producer_changed);
    c->part = ask(c->scatter, transactional_id, api, r->in, r->out);
    scatter_go(c->scatter);
}

void transactional_producer_init(struct request *r)
{
    const struct InitProducerIdRequest *in = r->in;

    producer_change(r, API_InitProducerId, in->transactional_id);
}

/* ---- AddPartitionsToTxn ---- */

static struct named_topic topic_check(const struct request *r, struct slice name)
{
    return (struct named_topic){
        .topic = image_topic_by_name(r->net->image, name),
        .allowed = r->version >= 4 || (!topic_is_internal(name) && authorize(r, OP_WRITE, RES_TOPIC, name))};
}

static enum err partition_check(struct named_topic t, int32_t partition)
{
    if (!t.allowed)
        return E_TOPIC_AUTHORIZATION_FAILED;
    return t.topic && image_partition(t.topic, partition) ? E_OK : E_UNKNOWN_TOPIC_OR_PARTITION;
}

/* If one partition can't be added, none is. */
static bool partitions_check(struct request *r,
                             const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in,
                             struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *out)
{
    struct named_topic *topics = arena_alloc(&r->arena, (size_t)in->topics.n * sizeof(*topics));
    bool ok = true;

    for (int32_t i = 0; i < in->topics.n; i++) {
        topics[i] = topic_check(r, in->topics.v[i].name);
        for (int32_t j = 0; j < in->topics.v[i].partitions.n; j++)
            ok = ok && !partition_check(topics[i], in->topics.v[i].partitions.v[j]);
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

static void add_partitions_done(struct request *r)
{
    struct AddPartitionsToTxnResponse *out = r->out;
    const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result = r->state;

    if (r->version < 4) {
        out->results_by_topic_v3_and_below.v = result->topic_results.v;
        out->results_by_topic_v3_and_below.n = result->topic_results.n;
    }
    request_reply(r);
}

/* Versions below 4 come from clients, for one transaction. Later versions come from brokers, for several. */
void add_partitions_to_txn(struct request *r)
{
    const struct AddPartitionsToTxnRequest *in = r->in;
    struct AddPartitionsToTxnResponse *out = r->out;
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *one;
    struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result;
    struct scatter *s = ask_new(r, add_partitions_done);

    if (r->version >= 4) {
        if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
            out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
            request_reply(r);
            return;
        }
        PROTO_ARRAY_NEW(&r->arena, AddPartitionsToTxnResponse_AddPartitionsToTxnResult,
                        out->results_by_transaction, in->transactions.n);
        for (int32_t i = 0; i < in->transactions.n; i++) {
            result = &out->results_by_transaction.v[i];
            result->transactional_id = in->transactions.v[i].transactional_id;
            if (partitions_check(r, &in->transactions.v[i], result))
                (void)ask(s, result->transactional_id, API_AddPartitionsToTxn, &in->transactions.v[i],
                          result);
        }
        scatter_go(s);
        return;
    }
    one = proto_new(&AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction_type, &r->arena, 1);
    one->transactional_id = in->v3_and_below_transactional_id;
    one->producer_id = in->v3_and_below_producer_id;
    one->producer_epoch = in->v3_and_below_producer_epoch;
    one->topics.v = in->v3_and_below_topics.v;
    one->topics.n = in->v3_and_below_topics.n;
    r->state = result = proto_new(&AddPartitionsToTxnResponse_AddPartitionsToTxnResult_type, &r->arena, 1);
    if (!authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, one->transactional_id)) {
        struct transaction_part p = {0};
        part_init(&p, r, API_AddPartitionsToTxn, one, result);
        p.call.request.arena = &r->arena;
        transaction_refuse(&p.call.request, E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    } else if (partitions_check(r, one, result)) {
        (void)ask(s, one->transactional_id, API_AddPartitionsToTxn, one, result);
    }
    scatter_go(s);
}

/* ---- AddOffsetsToTxn ---- */

static void add_offsets_done(struct request *r)
{
    struct AddOffsetsToTxnResponse *out = r->out;
    const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result = r->state;

    out->error_code = result->topic_results.v[0].results_by_partition.v[0].partition_error_code;
    request_reply(r);
}

/* Adds the partition of __consumer_offsets in which the group's offsets are stored. */
void add_offsets_to_txn(struct request *r)
{
    const struct AddOffsetsToTxnRequest *in = r->in;
    struct AddOffsetsToTxnResponse *out = r->out;
    const struct image_topic *offsets = image_topic_by_name(r->net->image, OFFSETS_TOPIC);
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *one;
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *topic;
    struct scatter *s;
    enum err err = E_OK;

    if (!authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, in->transactional_id))
        err = E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    else if (!authorize(r, OP_READ, RES_GROUP, in->group_id))
        err = E_GROUP_AUTHORIZATION_FAILED;
    if (err) {
        out->error_code = err_wire(err);
        request_reply(r);
        return;
    }
    one = proto_new(&AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction_type, &r->arena, 1);
    one->transactional_id = in->transactional_id;
    one->producer_id = in->producer_id;
    one->producer_epoch = in->producer_epoch;
    PROTO_ARRAY_NEW(&r->arena, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic, one->topics, 1);
    topic = &one->topics.v[0];
    topic->name = OFFSETS_TOPIC;
    topic->partitions.v = arena_alloc(&r->arena, sizeof(*topic->partitions.v));
    topic->partitions.n = 1;
    topic->partitions.v[0] = group_partition(
        in->group_id, offsets ? (int32_t)offsets->partitions.count
                              : (int32_t)config_int(r->net->config, C_offsets_topic_num_partitions));
    r->state = proto_new(&AddPartitionsToTxnResponse_AddPartitionsToTxnResult_type, &r->arena, 1);
    s = ask_new(r, add_offsets_done);
    (void)ask(s, in->transactional_id, API_AddPartitionsToTxn, one, r->state);
    scatter_go(s);
}

/* ---- EndTxn ---- */

void end_txn(struct request *r)
{
    const struct EndTxnRequest *in = r->in;
    struct EndTxnResponse *out = r->out;

    if (!authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, in->transactional_id)) {
        out->error_code = err_wire(E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
        request_reply(r);
        return;
    }
    producer_change(r, API_EndTxn, in->transactional_id);
}

/* ---- DescribeTransactions ---- */

struct described {
    struct DescribeTransactionsRequest in;
    struct DescribeTransactionsResponse out;
};

static void describe_done(struct request *r)
{
    const struct DescribeTransactionsRequest *in = r->in;
    struct DescribeTransactionsResponse *out = r->out;
    const struct described *d = r->state;

    PROTO_ARRAY_NEW(&r->arena, DescribeTransactionsResponse_TransactionState, out->transaction_states,
                    in->transactional_ids.n);
    for (int32_t i = 0; i < in->transactional_ids.n; i++) {
        struct DescribeTransactionsResponse_TransactionState *t = &out->transaction_states.v[i];
        int32_t shown = 0;

        *t = d[i].out.transaction_states.v[0];
        for (int32_t j = 0; j < t->topics.n; j++)
            if (authorize(r, OP_DESCRIBE, RES_TOPIC, t->topics.v[j].topic))
                t->topics.v[shown++] = t->topics.v[j];
        t->topics.n = shown;
    }
    request_reply(r);
}

void describe_transactions(struct request *r)
{
    const struct DescribeTransactionsRequest *in = r->in;
    struct described *d = arena_alloc(&r->arena, (size_t)in->transactional_ids.n * sizeof(*d));
    struct scatter *s = ask_new(r, describe_done);

    r->state = d;
    for (int32_t i = 0; i < in->transactional_ids.n; i++) {
        d[i].in.transactional_ids.v = &in->transactional_ids.v[i];
        d[i].in.transactional_ids.n = 1;
        proto_defaults(&DescribeTransactionsResponse_type, &d[i].out);
        if (authorize(r, OP_DESCRIBE, RES_TRANSACTIONAL_ID, in->transactional_ids.v[i])) {
            (void)ask(s, in->transactional_ids.v[i], API_DescribeTransactions, &d[i].in, &d[i].out);
            continue;
        }
        PROTO_ARRAY_NEW(&r->arena, DescribeTransactionsResponse_TransactionState, d[i].out.transaction_states,
                        1);
        d[i].out.transaction_states.v[0].transactional_id = in->transactional_ids.v[i];
        d[i].out.transaction_states.v[0].error_code = err_wire(E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    }
    scatter_go(s);
}

/* ---- ListTransactions ---- */

enum { IDS_PER_STEP = 1000 };

static const struct ListTransactionsResponse *answer_of(const struct scatter_item *item)
{
    return container_of(item, const struct transaction_part, item)->call.request.out;
}

/* Takes the ids that the client may not describe out of the answer, and then those that don't match its pattern. */
struct list_filter {
    struct msg step;
    struct request *request;
    struct regex *regex; /* NULL: there is no pattern */
    struct regex_matcher *matcher;
    int32_t next; /* in the answer */
    int32_t kept;
};

static void list_filter_step(struct msg *msg)
{
    struct list_filter *f = container_of(msg, struct list_filter, step);
    struct request *r = f->request;
    struct ListTransactionsResponse *out = r->out;

    for (int i = 0; f->next < out->transaction_states.n && !regex_gave_up(f->matcher); i++, f->next++) {
        struct slice id = out->transaction_states.v[f->next].transactional_id;

        if (i == IDS_PER_STEP || regex_should_pause(f->matcher)) {
            loop_post(r->net->loop, &f->step, list_filter_step);
            return;
        }
        if (may(r, OP_DESCRIBE, RES_TRANSACTIONAL_ID, id) &&
            (!f->regex || regex_matches(f->matcher, f->regex, id)))
            out->transaction_states.v[f->kept++] = out->transaction_states.v[f->next];
    }
    if (regex_gave_up(f->matcher))
        out->error_code = err_wire(E_INVALID_REGULAR_EXPRESSION);
    out->transaction_states.n = out->error_code ? 0 : f->kept;
    regex_matcher_drop(f->matcher);
    regex_drop(f->regex);
    request_reply(r);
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
    list_filter_step(&f->step);
}

static void list_done(struct request *r)
{
    struct ListTransactionsResponse *out = r->out;
    const struct scatter *s = r->state;
    int32_t n = 0;

    scatter_each(it, s) n += answer_of(it)->transaction_states.n;
    PROTO_ARRAY_NEW(&r->arena, ListTransactionsResponse_TransactionState, out->transaction_states, n);
    n = 0;
    scatter_each(it, s)
    {
        const struct ListTransactionsResponse *part = answer_of(it);

        if (part->error_code && part->error_code != err_wire(E_NOT_COORDINATOR))
            out->error_code = part->error_code;
        for (int32_t i = 0; i < part->transaction_states.n; i++)
            out->transaction_states.v[n++] = part->transaction_states.v[i];
    }
    list_filter_start(r);
}

void list_transactions(struct request *r)
{
    const struct image_topic *topic = image_topic_by_name(r->net->image, TRANSACTION_TOPIC);
    struct scatter *s = ask_new(r, list_done);

    r->in = transactions_list_prepare(r->in, r->out, &r->arena);
    r->state = s;
    for (int32_t i = 0; topic && i < (int32_t)topic->partitions.count; i++) {
        struct scatter_item item = {.partition = i};
        struct transaction_part *p;

        if (!coordinator_resolve(r, topic, &item))
            continue;
        p = arena_alloc(&r->arena, sizeof(*p));
        p->item = item;
        part_init(p, r, API_ListTransactions, r->in, proto_new(r->handler->out, &r->arena, 1));
        scatter_add(s, &p->item);
    }
    scatter_go(s);
}
