#include "transaction_world.h"
#include "base/containers/map.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/InitProducerId.h"

void transaction_world_log_in(struct transaction_world *w, const char *user)
{
    account_unref(w->user);
    w->user = account_open(w->config.accounts, SLICE(user));
    account_set_super(w->user, strcmp(user, "admin") == 0);
}

void transaction_world_init(struct transaction_world *w, int16_t version)
{
    *w = (struct transaction_world){
        .heap = heap_new(false),
        .config = {.max_timeout_ms = 900000,
                   .expiration_ms = 7 * 86400000ll,
                   .wait_ms = 100,
                   .version = version},
        .now = {.ms = 1000, .wall_ms = 1700000000000},
        .producer_ids = 1000,
    };
    w->config.new_id_max_bytes = INT16_MAX;
    w->config.accounts = accounts_new(w->heap, NULL, 1);
    transaction_world_log_in(w, ANONYMOUS_USER);
    arena_init(&w->arena, w->heap, SIZE_MAX);
    step_effects_init(&w->fx, w->heap);
    list_init(&w->requests);
    w->ts = transactions_new(w->heap, 7, &w->config);
    transactions_loaded(w->ts, w->now, &w->fx);
}

static struct transaction_request *request_of(struct list *link)
{
    return container_of(link, struct transaction_request, r.link);
}

static void take_responses(struct transaction_world *w, struct list *from)
{
    list_each (it, from) {
        CHECK(!request_of(it)->responded);
        request_of(it)->responded = true;
        w->responded++;
        if (w->on_response)
            w->on_response(w, request_of(it));
    }
    list_take(&w->requests, from);
}

void transaction_world_drop(struct transaction_world *w)
{
    step_effects_reset(&w->fx);
    transactions_close(w->ts, E_NOT_COORDINATOR, &w->fx);
    take_responses(w, &w->fx.responses);
    CHECK_EQ(w->responded, w->sent);
    list_each_safe (it, &w->requests)
        arena_drop(&request_of(it)->arena);
    step_effects_drop(&w->fx);
    account_unref(w->user);
    accounts_free(w->config.accounts);
    heap_free(w->heap, w->log);
    arena_drop(&w->arena);
    heap_drop(w->heap); /* checks for leaks */
}

static void log_add(struct transaction_world *w, const struct batch_record *r)
{
    struct batch_header *owner = arena_alloc(&w->arena, sizeof(*owner));

    owner->value = arena_copy(&w->arena, owner_of_step_record(r));
    if (w->log_n == w->log_capacity) {
        w->log_capacity = w->log_capacity ? 2 * w->log_capacity : 64;
        w->log = heap_resize(w->heap, w->log, (size_t)w->log_capacity * sizeof(w->log[0]));
    }
    w->log[w->log_n++] = (struct batch_record){.key = arena_copy(&w->arena, r->key),
                                               .value = arena_copy(&w->arena, r->value),
                                               .headers = owner,
                                               .headers_n = r->headers_n};
}

static void take_ends(struct transaction_world *w, bool loading)
{
    for (int i = 0; i < w->fx.tasks.n; i++) {
        const struct transaction_end *from = w->fx.tasks.v[i];
        struct pending_end *to = &w->ends[w->ends_n++];
        CHECK(w->ends_n <= 64);
        *to = (struct pending_end){.id = arena_str(&w->arena, from->transactional_id),
                                   .producer_id = from->producer_id,
                                   .epoch = from->epoch,
                                   .version = from->version,
                                   .commit = from->commit};
        for (int j = 0; j < from->topics_n; j++)
            to->partitions += from->topics[j].n;
        if (w->on_end)
            w->on_end(w, to, loading);
    }
}

static void request(struct transaction_world *w, struct transaction_request *a);

/* Appends and applies the step's records and collects its responses, as the coordinator runtime does. */
static void finish_step(struct transaction_world *w)
{
    struct step_effects *fx = &w->fx;
    struct list again;

    for (int i = 0; !w->append && i < fx->records.n; i++)
        log_add(w, &fx->records.v[i]);
    if (fx->records.n > 0)
        transactions_appended(w->ts, fx, w->append, w->now);
    take_ends(w, false);
    list_init(&again);
    list_each_safe (it, &fx->responses) {
        if (!request_of(it)->r.wants_producer_id)
            continue;
        list_remove(it);
        request_of(it)->r.new_producer_id = w->producer_ids++;
        list_add(&again, it);
    }
    take_responses(w, &fx->responses);
    list_each (it, &fx->responses_committed)
        request_of(it)->committed = true;
    take_responses(w, &fx->responses_committed);
    list_take(&again, &fx->again);
    while (!list_empty(&again)) {
        struct transaction_request *a = request_of(again.next);
        list_remove(&a->r.link);
        request(w, a);
    }
}

static void request(struct transaction_world *w, struct transaction_request *a)
{
    step_effects_reset(&w->fx);
    transactions_request(w->ts, &a->r, w->now, &w->fx);
    finish_step(w);
}

void transaction_world_write_markers(struct transaction_world *w)
{
    while (w->ends_n > 0) {
        struct pending_end e = w->ends[0];
        memmove(w->ends, w->ends + 1, (size_t)--w->ends_n * sizeof(e));
        w->marked += e.partitions;
        step_effects_reset(&w->fx);
        transactions_on_markers_written(w->ts, SLICE(e.id), e.producer_id, e.epoch, w->now, &w->fx);
        finish_step(w);
    }
}

static void run_due_steps(struct transaction_world *w)
{
    do {
        if (!w->hold_markers)
            transaction_world_write_markers(w);
        while (transactions_due(w->ts) <= w->now.ms) {
            step_effects_reset(&w->fx);
            transactions_tick(w->ts, w->now, &w->fx);
            finish_step(w);
        }
    } while (!w->hold_markers && w->ends_n > 0);
}

void transaction_world_run(struct transaction_world *w, int64_t ms)
{
    int64_t end = w->now.ms + ms;

    while (w->now.ms < end) {
        int64_t due = transactions_due(w->ts), next = min(due, end);
        w->now.wall_ms += next - w->now.ms;
        w->now.ms = next;
        run_due_steps(w);
    }
}

/* Keeps only the last record of each key. */
static void compact(struct transaction_world *w)
{
    struct map last;
    int n = 0;

    map_init(&last, w->heap, 1);
    for (int i = 0; i < w->log_n; i++)
        (void)map_put(&last, w->log[i].key, &w->log[i]);
    for (int i = 0; i < w->log_n; i++)
        if (map_get(&last, w->log[i].key) == &w->log[i])
            w->log[n++] = w->log[i];
    w->log_n = n;
    map_drop(&last);
}

void transaction_world_failover(struct transaction_world *w)
{
    step_effects_reset(&w->fx);
    transactions_close(w->ts, E_NOT_COORDINATOR, &w->fx);
    take_responses(w, &w->fx.responses);
    w->ends_n = 0;
    compact(w);
    w->ts = transactions_new(w->heap, 8, &w->config);
    for (int i = 0; i < w->log_n; i++)
        CHECK_OK(
            transactions_replay(w->ts, w->log[i].key, w->log[i].value, owner_of_step_record(&w->log[i])));
    step_effects_reset(&w->fx);
    transactions_loaded(w->ts, w->now, &w->fx);
    take_ends(w, true);
    run_due_steps(w);
}

struct transaction_request *transaction_world_send(struct transaction_world *w, int16_t api, int16_t version,
                                                   const void *in)
{
    struct transaction_request *a = arena_alloc(&w->arena, sizeof(*a));
    const struct proto_type *out = api == API_AddPartitionsToTxn
                                       ? &AddPartitionsToTxnResponse_AddPartitionsToTxnResult_type
                                       : proto_api(api)->response;

    arena_init(&a->arena, w->heap, SIZE_MAX);
    a->r = (struct step_request){.api = api,
                                 .user = w->user,
                                 .version = version,
                                 .new_producer_id = -1,
                                 .in = in,
                                 .out = proto_new(out, &a->arena, 1),
                                 .arena = &a->arena};
    if (w->next_out)
        a->r.out = w->next_out;
    w->next_out = NULL;
    a->sender = w->sender;
    w->sent++;
    request(w, a);
    run_due_steps(w);
    return a;
}

/* ---- Producers ---- */

struct transaction_request *send_init(struct transaction_world *w, const char *id, struct producer p)
{
    struct InitProducerIdRequest *in = proto_new(&InitProducerIdRequest_type, &w->arena, 1);

    in->transactional_id = SLICE(id);
    in->transaction_timeout_ms = 60000;
    in->producer_id = p.id;
    in->producer_epoch = p.epoch;
    return transaction_world_send(w, API_InitProducerId, 5, in);
}

static struct transaction_request *send_partition(struct transaction_world *w, const char *id,
                                                  struct producer p, int32_t partition, bool verify)
{
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in =
        proto_new(&AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction_type, &w->arena, 1);

    in->transactional_id = SLICE(id);
    in->producer_id = p.id;
    in->producer_epoch = p.epoch;
    in->verify_only = verify;
    PROTO_ARRAY_NEW(&w->arena, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic, in->topics, 1);
    in->topics.v[0].name = SLICE("t");
    in->topics.v[0].partitions.v = arena_alloc(&w->arena, sizeof(partition));
    in->topics.v[0].partitions.v[0] = partition;
    in->topics.v[0].partitions.n = 1;
    return transaction_world_send(w, API_AddPartitionsToTxn, w->config.version >= 2 ? 5 : 3, in);
}

struct transaction_request *send_add(struct transaction_world *w, const char *id, struct producer p,
                                     int32_t partition)
{
    return send_partition(w, id, p, partition, false);
}

struct transaction_request *send_end(struct transaction_world *w, const char *id, struct producer p,
                                     bool commit, int16_t version)
{
    struct EndTxnRequest *in = proto_new(&EndTxnRequest_type, &w->arena, 1);

    in->transactional_id = SLICE(id);
    in->producer_id = p.id;
    in->producer_epoch = p.epoch;
    in->committed = commit;
    return transaction_world_send(w, API_EndTxn, version, in);
}

struct producer producer_of(const struct transaction_request *a)
{
    const struct InitProducerIdResponse *init = a->r.out;
    const struct EndTxnResponse *end = a->r.out;

    CHECK(a->responded);
    if (a->r.api == API_EndTxn)
        return (struct producer){end->producer_id, end->producer_epoch, end->error_code};
    return (struct producer){init->producer_id, init->producer_epoch, init->error_code};
}

struct producer init_producer(struct transaction_world *w, const char *id, struct producer p)
{
    return producer_of(send_init(w, id, p));
}

static int16_t partition_error(const struct transaction_request *a)
{
    const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *out = a->r.out;

    CHECK(a->responded);
    return out->topic_results.v[0].results_by_partition.v[0].partition_error_code;
}

int16_t add_partition(struct transaction_world *w, const char *id, struct producer p, int32_t partition)
{
    return partition_error(send_partition(w, id, p, partition, false));
}

int16_t verify_partition(struct transaction_world *w, const char *id, struct producer p, int32_t partition)
{
    return partition_error(send_partition(w, id, p, partition, true));
}

struct producer end_transaction(struct transaction_world *w, const char *id, struct producer p, bool commit,
                                int16_t version)
{
    struct producer now = producer_of(send_end(w, id, p, commit, version));

    if (version >= 5)
        return now;
    p.error = now.error;
    return p;
}

const char *transaction_state(struct transaction_world *w, const char *id)
{
    struct DescribeTransactionsRequest *in = proto_new(&DescribeTransactionsRequest_type, &w->arena, 1);
    struct slice *ids = arena_alloc(&w->arena, sizeof(ids[0]));
    struct transaction_request *a;

    ids[0] = SLICE(id);
    in->transactional_ids.v = ids;
    in->transactional_ids.n = 1;
    a = transaction_world_send(w, API_DescribeTransactions, 0, in);
    return arena_str(
        &w->arena,
        ((const struct DescribeTransactionsResponse *)a->r.out)->transaction_states.v[0].transaction_state);
}
