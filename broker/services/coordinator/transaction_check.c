#include "broker/services/coordinator/transaction_check.h"
#include "base/call.h"
#include "base/time.h"
#include "base/turns.h"
#include "broker/node/node.h"
#include "broker/peer/user_channels.h"
#include "broker/services/coordinator/coordinator.h"
#include "metadata/program.h"
#include "proto_gen.h"
#include <stdlib.h>

enum {
    VERSION_MIN = 4,       /* the first version for brokers; it has verify_only */
    REQUESTS_MAX = 32,     /* in flight to one broker that runs weir, on one channel */
    CHECKS_MAX = 100,      /* of one request */
    PARTITIONS_MAX = 5000, /* a request takes no more checks once it has this many */
};

/* In each list of checks, a chain is represented by its first check. */
struct transaction_checks {
    struct net_loop *net;
    struct user_channels channels; /* a check holds one while it is unsent or in a request */
    bool has_stopped;
    struct list targets;  /* struct check_target.link */
    struct list retrying; /* checks, in the order of their retry_ns */
    struct timer retry;
};

struct check_target {
    struct list link;
    struct transaction_checks *all;
    int32_t broker;
    int channel;
    struct turns unsent; /* checks */
    int requests;        /* in flight */
};

struct check_request {
    struct check_target *target;
    struct list sent; /* checks */
    struct arena arena;
    struct node_call call;
};

static void send_unsent(struct check_target *t);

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

static struct transaction_check *take_check(struct list *checks)
{
    struct transaction_check *c = list_first(checks, struct transaction_check, link);

    if (c)
        list_remove(&c->link);
    return c;
}

static void fail_checks(struct list *checks, enum err err)
{
    for (struct transaction_check *c; (c = take_check(checks));) {
        set_all_errors(c, err);
        return_checks(c);
    }
}

struct partition_result {
    struct slice topic;
    int32_t partition;
    int16_t error_code;
};

static int result_order(const void *left, const void *right)
{
    const struct partition_result *a = left, *b = right;

    if (a->partition != b->partition)
        return a->partition < b->partition ? -1 : 1;
    return slice_cmp(a->topic, b->topic);
}

/* Kafka responds in any order. */
static void read_partition_results(struct transaction_check *first,
                                   const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result,
                                   struct arena *a)
{
    VECTOR(struct partition_result) all = {0};

    for (int32_t i = 0; i < result->topic_results.n; i++) {
        const struct AddPartitionsToTxnResponse_AddPartitionsToTxnTopicResult *t =
            &result->topic_results.v[i];

        for (int32_t j = 0; j < t->results_by_partition.n; j++)
            *vector_add(a, &all) =
                (struct partition_result){t->name, t->results_by_partition.v[j].partition_index,
                                          t->results_by_partition.v[j].partition_error_code};
    }
    if (all.n == 0)
        return;
    qsort(all.v, (size_t)all.n, sizeof(all.v[0]), result_order);
    for (struct transaction_check *c = first; c; c = c->next)
        for (int32_t i = 0; i < c->partitions_n; i++) {
            const struct partition_result key = {c->partitions[i].topic, c->partitions[i].id.index, 0};
            const struct partition_result *found =
                bsearch(&key, all.v, (size_t)all.n, sizeof(key), result_order);

            if (found)
                c->partitions[i].err = partition_error(c, found->error_code);
        }
}

void transaction_check_read(struct transaction_check *first, const struct AddPartitionsToTxnResponse *out,
                            struct arena *a)
{
    if (out->error_code == err_wire(E_CLUSTER_AUTHORIZATION_FAILED)) {
        set_all_errors(first, E_INVALID_TXN_STATE); /* the coordinator refused this broker, not the client */
        return;
    }
    set_all_errors(first, out->error_code ? err_of_wire(out->error_code) : E_UNKNOWN_SERVER_ERROR);
    for (int32_t i = 0; i < out->results_by_transaction.n; i++)
        if (slice_eq(out->results_by_transaction.v[i].transactional_id, first->transactional_id))
            read_partition_results(first, &out->results_by_transaction.v[i], a);
}

/* Returns true if the check will be sent again, because the producer's previous transaction is still ending. */
static bool retry_if_concurrent(struct transaction_checks *cs, struct transaction_check *c)
{
    int64_t now = loop_now(cs->net->loop);

    if (!c->add || c->partitions_n == 0 || c->partitions[0].err != E_CONCURRENT_TRANSACTIONS ||
        now >= c->retry_until_ns)
        return false;
    c->retry_ns = now + config_int(cs->net->config, C_add_partitions_to_txn_retry_backoff_ms) * NS_PER_MS;
    if (list_empty(&cs->retrying))
        timer_set(cs->net->loop, &cs->retry, c->retry_ns);
    list_add(&cs->retrying, &c->link);
    return true;
}

static void on_coordinator_response(struct node_call *call)
{
    struct check_request *r = container_of(call, struct check_request, call);
    struct check_target *t = r->target;
    struct transaction_checks *cs = t->all;
    const bool has_failed = call->err || cs->has_stopped;

    t->requests--;
    for (struct list *turn; has_failed && (turn = turns_take(&t->unsent));)
        list_add(&r->sent, turn);
    list_each (it, &r->sent)
        user_channels_release(&cs->channels, container_of(it, struct transaction_check, link)->user);
    if (has_failed)
        fail_checks(&r->sent,
                    call->err == E_BROKER_NOT_AVAILABLE ? E_COORDINATOR_NOT_AVAILABLE : E_NETWORK_EXCEPTION);
    for (struct transaction_check *c; (c = take_check(&r->sent));) {
        transaction_check_read(c, call->out, &r->arena);
        if (program_of_node(cs->net->image, t->broker) != PROGRAM_KAFKA || !retry_if_concurrent(cs, c))
            return_checks(c);
    }
    send_unsent(t);
    arena_drop(&r->arena);
    heap_free(cs->net->node->heap, r);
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

/* Returns the number of partitions. */
static int32_t fill_transaction(struct arena *a,
                                struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *t,
                                const struct transaction_check *first)
{
    int32_t n = 0;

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
    return n;
}

static bool has_transactional_id(const struct list *checks, struct slice id)
{
    list_each (it, checks)
        if (slice_eq(container_of(it, struct transaction_check, link)->transactional_id, id))
            return true;
    return false;
}

/* A request may name a transactional id only once. */
static void send_request(struct check_target *t)
{
    struct transaction_checks *cs = t->all;
    struct check_request *r = heap_alloc(cs->net->node->heap, sizeof(*r));
    VECTOR(struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction) transactions = {0};
    struct AddPartitionsToTxnRequest *in;
    struct list repeated, *turn;
    int32_t n_partitions = 0;

    r->target = t;
    t->requests++;
    arena_init(&r->arena, cs->net->node->heap, SIZE_MAX);
    list_init(&r->sent);
    list_init(&repeated);
    for (int i = 0; i < CHECKS_MAX && n_partitions < PARTITIONS_MAX && (turn = turns_take(&t->unsent)); i++) {
        struct transaction_check *c = container_of(turn, struct transaction_check, link);
        bool waits = has_transactional_id(&r->sent, c->transactional_id);

        list_add(waits ? &repeated : &r->sent, &c->link);
        if (!waits)
            n_partitions += fill_transaction(&r->arena, vector_add(&r->arena, &transactions), c);
    }
    for (struct transaction_check *c; (c = take_check(&repeated));)
        turns_add(&t->unsent, c->user, &c->link);
    in = proto_new(&AddPartitionsToTxnRequest_type, &r->arena, 1);
    in->transactions.v = transactions.v;
    in->transactions.n = transactions.n;
    r->call = (struct node_call){.to = to_node(t->broker),
                                 .api_key = API_AddPartitionsToTxn,
                                 .version_min = VERSION_MIN,
                                 .in = in,
                                 .arena = &r->arena,
                                 .done = on_coordinator_response};
    channel_send(user_channel_to_brokers(&cs->channels, t->channel, cs->net, "transactions"), &r->call);
}

static void send_unsent(struct check_target *t)
{
    while (!turns_empty(&t->unsent) &&
           t->requests < (program_of_node(t->all->net->image, t->broker) == PROGRAM_KAFKA ? 1 : REQUESTS_MAX))
        send_request(t);
}

static struct check_target *find_or_add_target(struct transaction_checks *cs, int32_t broker, int channel)
{
    struct check_target *t;

    list_each (it, &cs->targets) {
        t = container_of(it, struct check_target, link);
        if (t->broker == broker && t->channel == channel)
            return t;
    }
    t = heap_alloc(cs->net->node->heap, sizeof(*t));
    t->all = cs;
    t->broker = broker;
    t->channel = channel;
    turns_init(&t->unsent, cs->net->node->heap);
    list_add(&cs->targets, &t->link);
    return t;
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
    struct check_target *t;

    if (cs->has_stopped || !b) {
        set_all_errors(c, cs->has_stopped ? E_NETWORK_EXCEPTION : E_COORDINATOR_NOT_AVAILABLE);
        return_checks(c);
        return;
    }
    if (c->retry_until_ns == 0)
        c->retry_until_ns =
            loop_now(cs->net->loop) +
            config_int(cs->net->config, C_add_partitions_to_txn_retry_backoff_max_ms) * NS_PER_MS;
    t = find_or_add_target(cs, b->reg.id, user_channels_hold(&cs->channels, c->user));
    turns_add(&t->unsent, c->user, &c->link);
    send_unsent(t);
}

static void send_retries(struct timer *timer)
{
    struct transaction_checks *cs = container_of(timer, struct transaction_checks, retry);
    struct transaction_check *c;

    while ((c = list_first(&cs->retrying, struct transaction_check, link)) &&
           c->retry_ns <= loop_now(cs->net->loop))
        send_check(&take_check(&cs->retrying)->msg);
    if (c)
        timer_set(cs->net->loop, &cs->retry, c->retry_ns);
}

/* Each check of the chain is a call that returns to its own serving loop. The first one takes all of them to its loop. */
void transaction_check_start(struct transaction_check *first)
{
    for (struct transaction_check *c = first; c; c = c->next)
        call_begin(c->owner->loop, &c->msg, on_check_completed);
    first->retry_until_ns = 0;
    loop_post(first->owner->loop, &first->msg, send_check);
}

/* ---- start and stop ---- */

struct transaction_checks *transaction_checks_new(struct net_loop *net)
{
    struct transaction_checks *cs = heap_alloc(net->node->heap, sizeof(*cs));

    cs->net = net;
    list_init(&cs->targets);
    list_init(&cs->retrying);
    list_init(&cs->retry.link);
    cs->retry.fire = send_retries;
    user_channels_init(&cs->channels, net->node->heap);
    return cs;
}

void transaction_checks_stop(struct transaction_checks *cs, struct msg *call)
{
    user_channels_stop(&cs->channels, cs->net->loop, call);
    cs->has_stopped = true;
    timer_stop(&cs->retry);
    fail_checks(&cs->retrying, E_NETWORK_EXCEPTION);
}

void transaction_checks_drop(struct transaction_checks *cs)
{
    list_each_safe (it, &cs->targets) {
        struct check_target *t = container_of(it, struct check_target, link);

        turns_drop(&t->unsent);
        heap_free(cs->net->node->heap, t);
    }
    user_channels_drop(&cs->channels);
    heap_free(cs->net->node->heap, cs);
}
