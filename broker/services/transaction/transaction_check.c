#include "broker/services/transaction/transaction_check.h"
#include "base/call.h"
#include "base/check.h"
#include "base/time.h"
#include "broker/node/node.h"
#include "broker/services/coordinator/coordinator.h"
#include "metadata/program.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include <stdlib.h>

enum {
    VERSION_MIN = 4,       /* the first version for brokers; it has verify_only */
    REQUESTS_MAX = 32,     /* in flight to one broker that runs weir, on one channel */
    CHECKS_MAX = 100,      /* of one request */
    PARTITIONS_MAX = 5000, /* a request takes no more checks once it has this many */
};

/* Returns the first check of the chain for which the sender's item stands, or NULL. */
static struct transaction_check *check_of(struct send_item *item)
{
    return item ? container_of(item, struct transaction_check, item) : NULL;
}

/* ---- the response ---- */

static void on_check_completed(struct msg *msg)
{
    struct transaction_check *c = container_of(msg, struct transaction_check, msg);

    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct transaction_check_partition *p = &c->partitions[i];
        transaction_gate_on_checked(c->owner->partitions, &p->id, p->check_id, p->err);
    }
    c->done(c); /* may free c */
}

static void return_checks(struct transaction_check *first)
{
    sender_remove(&first->item);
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

static struct transaction_check *first_check(const struct list *checks)
{
    return check_of(list_first(checks, struct send_item, link));
}

static void fail_check(struct send_item *item, enum err why)
{
    const bool has_no_coordinator = why == E_LEADER_NOT_AVAILABLE || why == E_BROKER_NOT_AVAILABLE;

    set_all_errors(check_of(item), has_no_coordinator ? E_COORDINATOR_NOT_AVAILABLE : E_NETWORK_EXCEPTION);
    return_checks(check_of(item));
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

/* Gives each partition of the chain its error from the response. Kafka lists the partitions in any order, so
 * the results are sorted first. */
static void read_partition_results(struct transaction_check *first,
                                   const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *result,
                                   struct arena *a)
{
    VECTOR(struct partition_result) all = {0};

    each (topic, result->topic_results)
        each (p, topic->results_by_partition)
            *vector_add(a, &all) =
                (struct partition_result){topic->name, p->partition_index, p->partition_error_code};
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
    each (result, out->results_by_transaction)
        if (slice_eq(result->transactional_id, first->transactional_id))
            read_partition_results(first, result, a);
}

/* Returns true if Kafka has refused the check only because the producer's previous transaction is still
 * ending, and there is time for another attempt. */
static bool should_retry(const struct transaction_check *c, int32_t broker)
{
    const bool is_still_ending =
        c->add && c->partitions_n > 0 && c->partitions[0].err == E_CONCURRENT_TRANSACTIONS;

    return is_still_ending && loop_now(c->owner->loop) < c->retry_until_ns &&
           program_of_node(c->owner->image, broker) == PROGRAM_KAFKA;
}

static void take_response(struct transaction_check *c, struct send_request *r)
{
    const int64_t ms = config_int(c->owner->config, C_add_partitions_to_txn_retry_backoff_ms);

    transaction_check_read(c, r->call.out, &r->arena);
    if (should_retry(c, r->call.to.node))
        sender_retry(&c->item, ms, ms);
    else
        return_checks(c);
}

/* Ends the request's checks. If the coordinator can't be reached, the checks that are still queued for it
 * fail too. */
static void on_coordinator_response(struct send_request *r)
{
    for (struct send_item *item; r->call.err && (item = sender_take(r->queue));)
        list_add(&r->items, &item->link);
    for (struct transaction_check *c; (c = first_check(&r->items));) {
        if (r->call.err)
            fail_check(&c->item, r->call.err);
        else
            take_response(c, r);
    }
}

/* ---- the request ---- */

/* Adds c's partitions to the n topics, and returns the new number of topics. */
static int32_t topics_add(struct arena *a, struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *topics,
                          int32_t n, const struct transaction_check *c)
{
    for (int32_t from = 0, to; from < c->partitions_n; from = to) {
        struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *topic = &topics[n++];

        topic->name = c->partitions[from].topic;
        topic->topic_id = c->partitions[from].id.topic_id;
        for (to = from; to < c->partitions_n && uuid_eq(c->partitions[to].id.topic_id, topic->topic_id);)
            to++;
        topic->partitions.n = to - from;
        topic->partitions.v = arena_array(a, *topic->partitions.v, to - from);
        for (int32_t i = from; i < to; i++)
            topic->partitions.v[i - from] = c->partitions[i].id.index;
    }
    return n;
}

/* Fills in the request's entry for one chain of checks. Returns the number of partitions. */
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
        if (slice_eq(container_of(it, struct transaction_check, item.link)->transactional_id, id))
            return true;
    return false;
}

/* Sends the queued checks in one request. A request may name a transactional id only once, so further checks
 * for the same id go back into the queue. */
static void send_checks(struct send_queue *q)
{
    VECTOR(struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction) transactions = {0};
    struct transaction_check *c = check_of(sender_take(q));
    struct AddPartitionsToTxnRequest *in;
    struct send_request *r;
    struct list repeated;
    int32_t n_checks = 0, n_partitions = 0;

    if (!c)
        return;
    r = sender_new_request(q);
    list_init(&repeated);
    do {
        const bool waits = has_transactional_id(&r->items, c->transactional_id);

        list_add(waits ? &repeated : &r->items, &c->item.link);
        if (!waits)
            n_partitions += fill_transaction(&r->arena, vector_add(&r->arena, &transactions), c);
    } while (++n_checks < CHECKS_MAX && n_partitions < PARTITIONS_MAX && (c = check_of(sender_take(q))));
    while ((c = first_check(&repeated)))
        sender_queue(&c->item);
    in = proto_new(&AddPartitionsToTxnRequest_type, &r->arena, 1);
    in->transactions.v = transactions.v;
    in->transactions.n = transactions.n;
    r->call = (struct node_call){
        .api_key = API_AddPartitionsToTxn, .as_broker = true, .version_min = VERSION_MIN, .in = in};
    sender_send(r);
}

static int32_t find_live_coordinator(struct send_item *item)
{
    const struct transaction_check *c = check_of(item);
    const struct image *image = c->owner->image;
    const struct image_partition *p =
        coordinator_partition(image, &transaction_coordinator, c->transactional_id);
    const struct image_broker *b = p && p->leader >= 0 ? image_broker(image, p->leader) : NULL;

    return b && !b->reg.fenced ? b->reg.id : -1;
}

static const struct sender_kind TRANSACTION_CHECKS = {.purpose = "transactions",
                                                      .weight_max = REQUESTS_MAX,
                                                      .waits_for_kafka = true,
                                                      .find_broker = find_live_coordinator,
                                                      .send = send_checks,
                                                      .responded = on_coordinator_response,
                                                      .failed = fail_check};

/* Sends the check at once if the queue has room, without waiting for the end of the loop's turn. In a shared
 * request, the check would have to wait for the slowest of the others. */
static void send_check(struct msg *msg)
{
    struct transaction_check *c = container_of(msg, struct transaction_check, msg);
    struct sender *sender = c->owner->net->transaction_checks;

    c->retry_until_ns =
        loop_now(c->owner->loop) +
        config_int(c->owner->config, C_add_partitions_to_txn_retry_backoff_max_ms) * NS_PER_MS;
    sender_add(sender, &c->item, c->user, SEND_NO_TIMEOUT);
    sender_queue(&c->item);
    sender_flush(sender);
}

/* Each check of the chain is a call that returns to its own serving loop. The first check's loop sends the
 * request for all of them. */
void transaction_check_start(struct transaction_check *first)
{
    ASSERT(first);
    for (struct transaction_check *c = first; c; c = c->next)
        call_begin(c->owner->loop, &c->msg, on_check_completed);
    loop_post(first->owner->loop, &first->msg, send_check);
}

struct sender *transaction_checks_new(struct net_loop *net)
{
    struct sender *checks = heap_alloc(net->node->heap, sizeof(*checks));

    sender_init(checks, net, &TRANSACTION_CHECKS);
    return checks;
}

void transaction_checks_drop(struct sender *checks)
{
    sender_drop(checks);
    heap_free(checks->net->node->heap, checks);
}
