/* The idempotent producers, the transactional ones, and the copier. */
#include "clients.h"
#include "proto/bigend.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/InitProducerId.h"
#include "tests/sim/tally.h"

enum { ITEM_BYTES = 8, LARGE_VALUE_BYTES = 200000 };

/* ---- idempotent producers ---- */

/* A producer and its last batch. */
struct idempotent {
    int64_t id;
    int32_t sequence;
    struct sent_record *records[BATCH_MAX];
    int n;
    struct slice batch;
};

static int64_t new_producer_id(struct bucket_client *c)
{
    for (;; client_sleep(c, 200)) {
        struct InitProducerIdRequest *in = caller_in(&c->caller, API_InitProducerId);

        in->transactional_id = (struct slice){0};
        const struct InitProducerIdResponse *out = client_ask_any(c, 4, in);

        if (out && react(c->caller.s, IN_INIT_PRODUCER_ID, out->error_code) == REACT_NONE)
            return out->producer_id;
    }
}

static void build_batch(struct bucket_client *c, struct idempotent *p, struct known_log *log)
{
    const bool is_expired = log->topic == TRIMMED && sim_now(c->caller.s) < c->all->expired_until_ns;
    const bool is_large = log->topic != KEYED && c->all->large_batches-- > 0;
    struct arena *a = &c->history->arena;
    struct batch_record records[BATCH_MAX];
    struct batch_header headers[BATCH_MAX];

    p->sequence += p->n;
    p->n = 1 + client_below(c, BATCH_MAX);
    for (int i = 0; i < p->n; i++) {
        struct sent_record *r = p->records[i] = history_add_record(c->history, log, NULL);
        const size_t len = ITEM_BYTES + (size_t)(is_large ? LARGE_VALUE_BYTES : client_below(c, 40));

        r->key = (p->sequence / 4 + client_below(c, 8)) % KEYS; /* nothing hides a lost tombstone for long */
        r->is_tombstone = log->topic == KEYED && client_below(c, 3) == 0;
        r->timestamp =
            (is_expired ? sim_now(c->caller.s) / NS_PER_MS : io_wall_ms(c->caller.io)) + client_below(c, 500);
        headers[i] = (struct batch_header){SLICE("n"), slice_of(arena_alloc(a, len), len)};
        put_be32(headers[i].value.p + 4, (uint32_t)r->number);
        records[i] = (struct batch_record){.timestamp = r->timestamp,
                                           .key = slice_of(&r->key, sizeof(r->key)),
                                           .value = r->is_tombstone ? (struct slice){0} : headers[i].value,
                                           .headers = &headers[i],
                                           .headers_n = r->is_tombstone};
    }
    p->batch = wire_batch(a, &(struct batch_sender){.id = p->id, .sequence = p->sequence}, records, p->n);
    p->records[p->n - 1]->bytes = (int64_t)p->batch.len;
}

/* Returns the offset, or -1. */
static int64_t produce(struct bucket_client *c, struct target to, int index, struct slice batch)
{
    struct ProduceRequest *in = wire_produce_in(&c->caller.ask, -1, CLIENT_TIMEOUT_MS);

    wire_produce_add(&c->caller.ask, in, SLICE(""), index, batch);
    in->topic_data.v[0].topic_id = to.id;
    const struct ProduceResponse_PartitionProduceResponse *p =
        wire_produce_result(client_request(c, to.node, 13, in));

    c->last_error = p->error_code;
    return p->error_code ? -1 : p->base_offset;
}

/* Sends the last batch until it is acknowledged. false: the log is deleted or abandoned, or has forgotten the producer.
 * Only Java's producer names a topic by its id. */
static bool send_batch(struct bucket_client *c, const struct idempotent *p, struct known_log *log)
{
    int64_t offset;

    while ((offset = produce(c, client_target(log), 0, p->batch)) < 0) {
        const bool is_forgotten =
            react_as(LIBRARY_JAVA, IN_PRODUCE, (int16_t)c->last_error) == REACT_NEW_EPOCH;

        DEMAND(c->history, log->name,
               !is_forgotten || log->topic == RISKY || log->topic == TRIMMED || log->deletable_below > 0,
               "sequence %d of producer %" PRId64 " is refused with error %d", p->sequence, p->id,
               c->last_error);
        if (is_forgotten || log->deleted_ns != NEVER || log->is_abandoned)
            return false;
        client_sleep(c, 300);
    }
    for (int i = 0; i < p->n; i++)
        history_note_ack(c->history, p->records[i], offset + i);
    return true;
}

/* One producer is busy. The other one repeats a batch so much later that only the bucket may still have it. */
static void write_to_log(struct bucket_client *c, struct known_log *log)
{
    struct idempotent busy = {.id = new_producer_id(c)};
    struct idempotent quiet = {.id = new_producer_id(c)};

    for (; !c->all->must_end; client_sleep(c, c->all->pause_ms)) {
        struct idempotent *p = log->topic != KEYED && client_below(c, 8) == 0 ? &quiet : &busy;

        if (p == &busy || p->n == 0 || log->topic == TRIMMED || client_below(c, 4) == 0)
            build_batch(c, p, log);
        else
            tally_add(TALLY_bucket_tiered_batches_repeated, p->records[0]->offset < log->tier_end);
        if (!send_batch(c, p, log))
            return;
    }
}

void client_write_batches(struct bucket_client *c)
{
    for (struct known_log **log = c->arg; !c->all->must_end && !(*log)->is_abandoned; client_sleep(c, 300))
        write_to_log(c, *log);
}

int64_t client_write_probe(struct bucket_client *c, const struct known_log *log)
{
    const char *topic = history_topic_name(log->topic);
    const int64_t id = new_producer_id(c);
    const struct slice batch =
        arena_copy(&c->history->arena, caller_batch(&c->caller, id, 0, SLICE("probe")));

    for (;; client_sleep(c, 200)) {
        struct target to = {.id = caller_topic_id(&c->caller, topic)};

        to.node = caller_leader(&c->caller, topic, log->index);
        const int64_t offset = produce(c, to, log->index, batch);

        if (offset >= 0)
            return offset;
    }
}

/* ---- transactions; false: the producer must begin anew ---- */

static bool send_in_transaction(struct bucket_client *c, struct txn_producer *p, struct transaction *t,
                                enum topic topic)
{
    const int index = client_below(c, PARTS), n = 1 + client_below(c, BATCH_MAX);
    struct bucket_history *h = c->history;
    struct item items[BATCH_MAX] = {0};

    for (int i = 0; i < n; i++)
        items[i].txn = (uint32_t)history_add_record(h, h->current[topic][index], t)->number;
    if (txn_producer_send(p, topic, index, items, n) != STEP_OK)
        return false;
    for (int i = 0; i < n; i++)
        history_note_ack(h, h->records.v[items[i].txn], p->offset + i);
    return true;
}

static bool end_transaction(struct bucket_client *c, struct txn_producer *p, struct transaction *t)
{
    if (client_below(c, 16) == 0) { /* it dies, and leaves the transaction open */
        client_sleep(c, 3000);
        return false;
    }
    if (client_below(c, 4) == 0)
        return txn_producer_end(p, false) == STEP_OK;
    t->outcome = t->outcome == OUTCOME_OPEN ? OUTCOME_COMMIT_SENT : t->outcome;
    if (txn_producer_end(p, true) != STEP_OK)
        return false;
    history_note_outcome(c->history, t, true, "the coordinator");
    t->acked_ns = sim_now(c->caller.s);
    return true;
}

static bool write_transaction(struct bucket_client *c, struct txn_producer *p)
{
    struct transaction *t = history_add_transaction(c->history);

    for (int batches = 1 + client_below(c, 4); batches > 0; batches--) {
        if (!send_in_transaction(c, p, t, MADE))
            return false;
        client_sleep(c, c->all->pause_ms);
    }
    return end_transaction(c, p, t);
}

void client_write_transactions(struct bucket_client *c)
{
    struct txn_producer p = {.c = &c->caller, .id = c->name, .v2 = client_below(c, 2)};

    for (txn_producer_begin(&p); !c->all->must_end; client_sleep(c, c->all->pause_ms))
        if (!write_transaction(c, &p))
            txn_producer_begin(&p);
}

/* Asks once. Returns true if the coordinator has added the partition to the open transaction. */
static bool add_lone_partition(struct bucket_client *c, const struct txn_producer *p)
{
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic topic = {.name = SLICE(history_topic_name(LONE)),
                                                                      .partitions = {&(int32_t){0}, 1}};
    struct AddPartitionsToTxnRequest *in = caller_in(&c->caller, API_AddPartitionsToTxn);

    in->v3_and_below_transactional_id = SLICE(p->id);
    in->v3_and_below_producer_id = p->producer_id;
    in->v3_and_below_producer_epoch = p->epoch;
    in->v3_and_below_topics.v = &topic;
    in->v3_and_below_topics.n = 1;
    const struct AddPartitionsToTxnResponse *out = client_request(c, p->coordinator, 3, in);

    return out && !out->results_by_topic_v3_and_below.v[0].results_by_partition.v[0].partition_error_code;
}

static bool write_with_lone_topic(struct bucket_client *c, struct txn_producer *p)
{
    struct transaction *t = history_add_transaction(c->history);

    if (!send_in_transaction(c, p, t, MADE) || !send_in_transaction(c, p, t, MADE) ||
        !add_lone_partition(c, p) || !end_transaction(c, p, t))
        return false;
    tally_add(TALLY_bucket_commits_that_wait_for_a_lost_partition,
              t->outcome == OUTCOME_COMMITTED && c->history->current[LONE][0]->is_abandoned);
    return true;
}

void client_involve_lone_topic(struct bucket_client *c)
{
    struct txn_producer p = {.c = &c->caller, .id = c->name};

    for (txn_producer_begin(&p); !c->all->must_end; client_sleep(c, c->all->pause_ms))
        if (!write_with_lone_topic(c, &p))
            txn_producer_begin(&p);
}

/* One batch stands for the copies of all that it has read. */
static bool copy_some(struct bucket_client *c, struct txn_producer *p, int64_t positions[PARTS])
{
    const int index = client_below(c, PARTS);
    struct reading r = {
        .log = c->history->current[MADE][index], .source = "the copier's fetch", .next = positions[index]};

    (void)client_fetch(c, client_target(r.log), &r, true);
    if (r.next == positions[index])
        return true;
    struct transaction *t = history_add_transaction(c->history);

    t->input = r.log;
    t->from = positions[index];
    t->to = r.next;
    if (!send_in_transaction(c, p, t, COPIED) ||
        txn_producer_commit_offset(p, COPIER_GROUP, index, t->to) != STEP_OK)
        return false;
    client_sleep(c, c->all->pause_ms);
    if (!end_transaction(c, p, t))
        return false;
    positions[index] = t->outcome == OUTCOME_COMMITTED ? t->to : t->from;
    return true;
}

void client_copy(struct bucket_client *c)
{
    struct txn_producer p = {.c = &c->caller, .id = c->name, .v2 = client_below(c, 2), .has_keys = true};
    int64_t positions[PARTS] = {0};

    for (txn_producer_begin(&p); !c->all->must_end; client_sleep(c, c->all->pause_ms))
        if (!copy_some(c, &p, positions)) {
            txn_producer_begin(&p);
            offsets_read(&c->caller, COPIER_GROUP, positions);
        }
}
