#include "broker/coordinator/transaction_check.h"
#include "base/call.h"
#include "broker/coordinator/coordinator.h"
#include "broker/node/node.h"
#include "proto_gen.h"

enum { VERSION_MIN = 4 /* the first version for brokers; it has verify_only */ };

struct transaction_checks {
    struct net_loop *net;
    struct channel *channel; /* NULL once stopped */
};

/* ---- the response ---- */

static void on_check_completed(struct msg *msg)
{
    struct transaction_check *c = container_of(msg, struct transaction_check, msg);

    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct transaction_check_partition *p = &c->partitions[i];
        partition_verified(c->owner->partitions, &p->id, p->verify_id, p->err);
    }
    c->done(c); /* may free c */
}

static void return_checks(struct transaction_check *first)
{
    arena_drop(&first->arena);
    for (struct transaction_check *c = first, *next; c; c = next) {
        next = c->next; /* the serving loop may free c as soon as it is returned */
        loop_return(&c->msg);
    }
}

static void set_all_errors(struct transaction_check *first, enum err err)
{
    for (struct transaction_check *c = first; c; c = c->next)
        for (int32_t i = 0; i < c->partitions_n; i++)
            c->partitions[i].err = err;
}

/* Translates the coordinator's error for the producer. */
static enum err partition_error(const struct transaction_check *c, int16_t code)
{
    enum err err = code ? err_of_wire(code) : E_OK;

    if (err == E_PRODUCER_FENCED)
        return E_INVALID_PRODUCER_EPOCH;
    return err == E_TRANSACTION_ABORTABLE && c->old_client ? E_INVALID_TXN_STATE : err;
}

/* The response has the partitions in the order of the request. */
static void read_partition_results(struct transaction_check *c,
                                   const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result)
{
    int32_t at = 0;

    for (int32_t i = 0; i < result->topic_results.n; i++)
        for (int32_t j = 0; j < result->topic_results.v[i].results_by_partition.n; j++) {
            const struct AddPartitionsToTxnResponse_AddPartitionsToTxnPartitionResult *p =
                &result->topic_results.v[i].results_by_partition.v[j];

            for (; c && at == c->partitions_n; at = 0)
                c = c->next;
            if (!c || c->partitions[at].id.index != p->partition_index)
                return;
            c->partitions[at++].err = partition_error(c, p->partition_error_code);
        }
}

static void on_coordinator_response(struct node_call *call)
{
    struct transaction_check *first = container_of(call, struct transaction_check, call);
    const struct AddPartitionsToTxnResponse *out = call->out;

    if (call->err) {
        set_all_errors(first, call->err == E_BROKER_NOT_AVAILABLE ? E_COORDINATOR_NOT_AVAILABLE
                                                                  : E_NETWORK_EXCEPTION);
    } else if (out->error_code == err_wire(E_CLUSTER_AUTHORIZATION_FAILED)) {
        set_all_errors(first, E_INVALID_TXN_STATE); /* the coordinator refused this broker, not the client */
    } else {
        set_all_errors(first, out->error_code ? err_of_wire(out->error_code) : E_UNKNOWN_SERVER_ERROR);
        if (out->results_by_transaction.n == 1)
            read_partition_results(first, &out->results_by_transaction.v[0]);
    }
    return_checks(first);
}

/* ---- the request ---- */

/* Adds c's partitions to the n topics, and returns the new number of topics. */
static int32_t topics_add(struct arena *a, struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *topics,
                          int32_t n, const struct transaction_check *c)
{
    for (int32_t from = 0, to; from < c->partitions_n; from = to) {
        struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *topic = &topics[n++];

        for (to = from; to < c->partitions_n && slice_eq(c->partitions[to].topic, c->partitions[from].topic);)
            to++;
        topic->name = c->partitions[from].topic;
        topic->partitions.n = to - from;
        topic->partitions.v = arena_alloc(a, (size_t)(to - from) * sizeof(*topic->partitions.v));
        for (int32_t i = from; i < to; i++)
            topic->partitions.v[i - from] = c->partitions[i].id.index;
    }
    return n;
}

static const void *build_request(struct transaction_check *first)
{
    struct arena *a = &first->arena;
    struct AddPartitionsToTxnRequest *in = proto_new(&AddPartitionsToTxnRequest_type, a, 1);
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *t;
    int32_t n = 0;

    PROTO_ARRAY_NEW(a, AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction, in->transactions, 1);
    t = in->transactions.v;
    t->transactional_id = first->transactional_id;
    t->producer_id = first->producer_id;
    t->producer_epoch = first->producer_epoch;
    t->verify_only = !first->add;
    for (const struct transaction_check *c = first; c; c = c->next)
        n += c->partitions_n;
    PROTO_ARRAY_NEW(a, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic, t->topics, n);
    t->topics.n = 0;
    for (const struct transaction_check *c = first; c; c = c->next)
        t->topics.n = topics_add(a, t->topics.v, t->topics.n, c);
    return in;
}

/* Returns the broker that coordinates the transactional id, or NULL if its partition has no live leader. */
static const struct image_broker *find_coordinator_broker(const struct image *image,
                                                          struct slice transactional_id)
{
    const struct image_partition *p =
        image ? coordinator_partition(image, &transaction_coordinator, transactional_id) : NULL;
    const struct image_broker *b = p && p->leader >= 0 ? image_broker(image, p->leader) : NULL;

    return b && !b->reg.fenced ? b : NULL;
}

static void send_check(struct msg *msg)
{
    struct transaction_check *c = container_of(msg, struct transaction_check, msg);
    struct transaction_checks *cs = c->owner->net->transaction_checks;
    const struct image_broker *b = find_coordinator_broker(c->owner->image, c->transactional_id);

    arena_init(&c->arena, c->owner->node->heap, SIZE_MAX);
    if (!cs->channel || !b) {
        set_all_errors(c, cs->channel ? E_COORDINATOR_NOT_AVAILABLE : E_NETWORK_EXCEPTION);
        return_checks(c);
        return;
    }
    c->call = (struct node_call){.to = to_node(b->reg.id),
                                 .api_key = API_AddPartitionsToTxn,
                                 .version_min = VERSION_MIN,
                                 .in = build_request(c),
                                 .arena = &c->arena,
                                 .done = on_coordinator_response};
    channel_send(cs->channel, &c->call);
}

/* Each check of the chain is a call that returns to its own serving loop. The first one takes all of them to its loop. */
void transaction_check_start(struct transaction_check *first)
{
    for (struct transaction_check *c = first; c; c = c->next)
        call_begin(c->owner->loop, &c->msg, on_check_completed);
    loop_post(first->owner->loop, &first->msg, send_check);
}

/* ---- start and stop ---- */

struct transaction_checks *transaction_checks_new(struct net_loop *net)
{
    struct transaction_checks *cs = heap_alloc(net->node->heap, sizeof(*cs));

    cs->net = net;
    cs->channel = channel_to_brokers(net, "transactions");
    return cs;
}

void transaction_checks_stop(struct transaction_checks *cs, struct msg *call)
{
    channel_stop(cs->channel, call);
    cs->channel = NULL;
}

void transaction_checks_drop(struct transaction_checks *cs)
{
    heap_free(cs->net->node->heap, cs);
}
