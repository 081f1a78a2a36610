#include "producer.h"
#include "base/check.h"
#include "base/err.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "proto/schema/AddOffsetsToTxn.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/schema/TxnOffsetCommit.h"
#include "tests/sim/scenario.h"
#include <stdlib.h>

enum { TIMEOUT_MS = 15000, SHORT_TIMEOUT_MS = 200, ITEM_BYTES = 8 };
const char *const topic_names[TOPICS] = {"made", "copied"};

/* ---- records ---- */

static void item_write(struct item it, uint8_t to[ITEM_BYTES])
{
    to[0] = it.writer;
    to[1] = 0;
    put_be16(to + 2, it.nth);
    put_be32(to + 4, it.txn);
}

struct item item_read(struct slice value)
{
    SIM_CHECK(value.len == ITEM_BYTES, "a record of %zu bytes", value.len);
    return (struct item){.writer = value.p[0], .nth = get_be16(value.p + 2), .txn = get_be32(value.p + 4)};
}

/* Reads records as a client does: it leaves out those of aborted transactions. A transaction begins in this partition
 * at its first offset, and ends with its marker. */
static int64_t records_read(const struct FetchResponse_PartitionData *p, struct slice rest, int64_t from,
                            struct items *to)
{
    int32_t n = max(p->aborted_transactions.n, 0);
    bool *over = calloc((size_t)n + 1, sizeof(*over));
    struct batch_view v;

    while (batch_next(&rest, &v) == E_OK) {
        struct record_iter it;
        struct record r;
        int32_t aborted = -1;

        SIM_CHECK(v.last_offset < p->last_stable_offset, "a record beyond the last stable offset is read");
        for (int32_t i = 0; i < n; i++)
            if (!over[i] && p->aborted_transactions.v[i].producer_id == v.producer_id &&
                p->aborted_transactions.v[i].first_offset <= v.last_offset)
                aborted = i;
        if (v.attributes & BATCH_CONTROL && aborted >= 0)
            over[aborted] = true;
        if (v.last_offset < from)
            continue;
        record_iter_open(&it, NULL, NULL, &v, v.len);
        while (!(v.attributes & BATCH_CONTROL) && aborted < 0 && record_next(&it, &r) == E_OK)
            if (r.offset >= from) {
                SIM_CHECK(to->n < ITEMS_MAX, "too many records");
                to->v[to->n++] = item_read(r.value);
            }
        record_iter_close(&it);
        from = v.last_offset + 1;
    }
    free(over);
    return from;
}

void committed_read(struct caller *c, const struct bad_disks *j, enum topic topic, int part,
                    int64_t *position, int64_t *end, int32_t bytes, struct items *to)
{
    for (;;) {
        int node = caller_leader(c, topic_names[topic], part);
        const void *in = WIRE_BUILD(&c->ask, Fetch, .topic = topic_names[topic], .partition = part,
                                    .offset = *position, .max_wait_ms = 300, .min_bytes = 1,
                                    .max_bytes = bytes, .partition_max_bytes = bytes, .read_committed = true);
        const struct FetchResponse *out = caller_request(c, node, 12, in);
        const struct FetchResponse_PartitionData *p;

        if (!out)
            continue;
        SIM_CHECK(!out->error_code && out->responses.n == 1 && out->responses.v[0].partitions.n == 1,
                  "Fetch: error %d", out->error_code);
        p = &out->responses.v[0].partitions.v[0];
        if (!p->error_code) {
            struct slice records = bad_disks_trim_records(j, node, c->ask.asked, p->records);

            *end = p->high_watermark;
            *position = records_read(p, records, *position, to);
            if (records.len == 0 && p->records.len > 0)
                caller_sleep(c, 200 * NS_PER_MS);
            return;
        }
        SIM_CHECK(reaction_is_retry(react(c->s, IN_FETCH, p->error_code)),
                  "%s-%d: a fetch from %lld failed with error %d", topic_names[topic], part,
                  (long long)*position, p->error_code);
        caller_sleep(c, 50 * NS_PER_MS);
    }
}

/* ---- a transactional producer ---- */

static enum reaction txn_react(const struct txn_producer *p, enum error_place place, int16_t code)
{
    /* librdkafka lacks transaction.version 2 */
    return react_as(p->v2 ? LIBRARY_JAVA : library_of_seed(p->c->s), place, code);
}

/* Returns true, after a pause, if the request to the transaction's coordinator must be sent again. */
static bool await_retry(struct txn_producer *p, enum reaction reaction)
{
    if (reaction == REACT_FIND_NODE)
        p->coordinator = 0;
    if (reaction_is_retry(reaction))
        caller_sleep(p->c, 20 * NS_PER_MS);
    return reaction_is_retry(reaction);
}

static int coordinator(struct txn_producer *p)
{
    if (!p->coordinator)
        p->coordinator = caller_coordinator(p->c, 1, p->id);
    return p->coordinator;
}

/* A deposed coordinator may describe an old state. But only the true coordinator refuses an EndTxn with a wrong producer id.
 * Returns NULL if the node isn't the true coordinator. */
static const struct DescribeTransactionsResponse *describe_at_true_coordinator(struct txn_producer *p)
{
    const int node = coordinator(p);
    struct slice id = SLICE(p->id);
    struct EndTxnRequest *probe = caller_in(p->c, API_EndTxn);

    probe->transactional_id = id;
    probe->producer_id = INT64_MAX;
    const struct EndTxnResponse *out = caller_request(p->c, node, 4, probe);

    if (!out || out->error_code != err_wire(E_INVALID_PRODUCER_ID_MAPPING))
        return NULL;
    struct DescribeTransactionsRequest *in = caller_in(p->c, API_DescribeTransactions);

    in->transactional_ids.v = &id;
    in->transactional_ids.n = 1;
    return caller_request(p->c, node, 0, in);
}

/* A real producer ends here. docs/guarantees.md allows that if the producer was replaced or its transaction has timed out, and both raise
 * the coordinator's epoch. With transaction.version 1, a delayed EndTxn may also have ended the transaction ("As in Kafka"). */
static void check_fenced(struct txn_producer *p)
{
    const struct DescribeTransactionsResponse *out;

    if (p->has_repeated_end && !p->v2)
        return;
    while (!(out = describe_at_true_coordinator(p)) || out->transaction_states.v[0].error_code)
        (void)await_retry(p, REACT_FIND_NODE);
    SIM_CHECK(out->transaction_states.v[0].producer_id != p->producer_id ||
                  out->transaction_states.v[0].producer_epoch > p->epoch,
              "%s got a fatal error, but its epoch %d is still the newest", p->id, p->epoch);
}

static enum step_result result_of(struct txn_producer *p, enum reaction reaction)
{
    if (reaction != REACT_FENCED)
        return reaction == REACT_NONE ? STEP_OK : STEP_ABORT;
    check_fenced(p);
    return STEP_REINIT;
}

static void begin_epoch(struct txn_producer *p, int64_t producer_id, int16_t epoch)
{
    p->producer_id = producer_id;
    p->epoch = epoch;
    memset(p->sequence, 0, sizeof(p->sequence));
}

void txn_producer_begin(struct txn_producer *p)
{
    for (;;) {
        int node = coordinator(p);
        struct InitProducerIdRequest *in = caller_in(p->c, API_InitProducerId);
        const struct InitProducerIdResponse *out;

        in->transactional_id = SLICE(p->id);
        in->transaction_timeout_ms = TIMEOUT_MS;
        out = caller_request(p->c, node, p->v2 ? 5 : 4, in);
        if (!await_retry(p, out ? txn_react(p, IN_INIT_PRODUCER_ID, out->error_code) : REACT_FIND_NODE)) {
            begin_epoch(p, out->producer_id, out->producer_epoch);
            memset(p->added, 0, sizeof(p->added));
            p->open = false;
            return;
        }
    }
}

static enum step_result partition_add(struct txn_producer *p, enum topic topic, int part)
{
    for (;;) {
        int node = coordinator(p);
        struct AddPartitionsToTxnRequest *in = caller_in(p->c, API_AddPartitionsToTxn);
        struct arena *a = &p->c->ask.arena;
        const struct AddPartitionsToTxnResponse *out;
        enum reaction reaction = REACT_FIND_NODE;

        in->v3_and_below_transactional_id = SLICE(p->id);
        in->v3_and_below_producer_id = p->producer_id;
        in->v3_and_below_producer_epoch = p->epoch;
        PROTO_ARRAY_NEW(a, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic, in->v3_and_below_topics, 1);
        in->v3_and_below_topics.v[0].name = SLICE(topic_names[topic]);
        in->v3_and_below_topics.v[0].partitions.v = arena_alloc(a, sizeof(int32_t));
        in->v3_and_below_topics.v[0].partitions.v[0] = part;
        in->v3_and_below_topics.v[0].partitions.n = 1;
        p->open = true;
        out = caller_request(p->c, node, 3, in);
        if (out)
            reaction = txn_react(
                p, IN_ADD_PARTITIONS,
                out->results_by_topic_v3_and_below.v[0].results_by_partition.v[0].partition_error_code);
        p->added[topic][part] = reaction == REACT_NONE;
        if (!await_retry(p, reaction))
            return result_of(p, reaction);
    }
}

static struct slice batch_of(struct txn_producer *p, enum topic topic, int part, const struct item *v, int n)
{
    struct arena *a = &p->c->ask.arena;
    struct batch_record records[READ_MAX] = {0};
    const struct batch_sender from = {p->producer_id, p->epoch, p->sequence[topic][part],
                                      .transactional = true};

    for (int i = 0; i < n; i++) {
        records[i].value = slice_of(arena_alloc(a, ITEM_BYTES), ITEM_BYTES);
        item_write(v[i], records[i].value.p);
        if (p->has_keys)
            records[i].key = records[i].value;
        records[i].timestamp = io_wall_ms(p->c->io);
    }
    return wire_batch(a, &from, records, n);
}

enum step_result txn_producer_send(struct txn_producer *p, enum topic topic, int part, const struct item *v,
                                   int n)
{
    enum step_result added = p->v2 || p->added[topic][part] ? STEP_OK : partition_add(p, topic, part);

    if (added != STEP_OK)
        return added;
    p->open = true;
    for (;;) {
        struct ProduceRequest *in;
        const struct ProduceResponse *out;
        int16_t code;

        if (!p->leader[topic][part])
            p->leader[topic][part] = caller_leader(p->c, topic_names[topic], part);
        in = wire_produce_in(&p->c->ask, -1, 5000);
        in->transactional_id = SLICE(p->id);
        wire_produce_add(&p->c->ask, in, SLICE(topic_names[topic]), part, batch_of(p, topic, part, v, n));
        p->c->ask.timeout = p->gives_up && sim_below(p->c->s, 2) ? SHORT_TIMEOUT_MS * NS_PER_MS : 0;
        out = caller_request(p->c, p->leader[topic][part], p->v2 ? 12 : 11, in);
        p->c->ask.timeout = 0;
        if (!out && p->gives_up && sim_below(p->c->s, 2) == 0)
            return STEP_ABORT; /* abandons the batch, which may still arrive after the transaction has ended */
        code = wire_produce_result(out)->error_code;
        sim_note(p->c->s, "%s, producer %lld epoch %d: %d records to %s-%d, error %d", p->id,
                 (long long)p->producer_id, p->epoch, n, topic_names[topic], part, code);
        const enum reaction reaction = txn_react(p, IN_TXN_PRODUCE, code);

        if (!code)
            p->offset = wire_produce_result(out)->base_offset;
        if (!reaction_is_retry(reaction)) {
            p->sequence[topic][part] += n;
            return result_of(p, reaction);
        }
        if (reaction == REACT_FIND_NODE)
            p->leader[topic][part] = 0;
        caller_sleep(p->c, 30 * NS_PER_MS);
    }
}

enum step_result txn_producer_end(struct txn_producer *p, bool commit)
{
    for (;;) {
        int node = coordinator(p);
        struct EndTxnRequest *in = caller_in(p->c, API_EndTxn);
        const struct EndTxnResponse *out;

        in->transactional_id = SLICE(p->id);
        in->producer_id = p->producer_id;
        in->producer_epoch = p->epoch;
        in->committed = commit;
        out = caller_request(p->c, node, p->v2 ? 5 : 4, in);
        sim_note(p->c->s, "%s, producer %lld epoch %d: %s, error %d", p->id, (long long)p->producer_id,
                 p->epoch, commit ? "commit" : "abort", out ? out->error_code : -1);
        const enum reaction reaction = out ? txn_react(p, IN_END_TXN, out->error_code) : REACT_FIND_NODE;

        p->has_repeated_end |= !out;
        if (await_retry(p, reaction))
            continue;
        if (!out->error_code && p->v2)
            begin_epoch(p, out->producer_id, out->producer_epoch);
        if (!out->error_code)
            memset(p->added, 0, sizeof(p->added));
        p->open = out->error_code != 0;
        return result_of(p, reaction);
    }
}

/* ---- offsets ---- */

void offsets_read(struct caller *c, const char *group, int64_t position[PARTS])
{
    for (int node = 0;;) {
        struct OffsetFetchRequest *in;
        const struct OffsetFetchResponse *out;
        const struct OffsetFetchResponse_OffsetFetchResponseGroup *g;
        bool all = true;

        if (!node)
            node = caller_coordinator(c, 0, group);
        in = caller_in(c, API_OffsetFetch);
        in->require_stable = true;
        PROTO_ARRAY_NEW(&c->ask.arena, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
        in->groups.v[0].group_id = SLICE(group);
        in->groups.v[0].member_epoch = -1;
        PROTO_ARRAY_NEW(&c->ask.arena, OffsetFetchRequest_OffsetFetchRequestTopics, in->groups.v[0].topics,
                        1);
        in->groups.v[0].topics.v[0].name = SLICE(topic_names[MADE]);
        in->groups.v[0].topics.v[0].partition_indexes.v = arena_array(&c->ask.arena, int32_t, PARTS);
        in->groups.v[0].topics.v[0].partition_indexes.n = PARTS;
        for (int i = 0; i < PARTS; i++)
            in->groups.v[0].topics.v[0].partition_indexes.v[i] = i;
        out = caller_request(c, node, 8, in);
        node = 0;
        g = out ? &out->groups.v[0] : NULL;
        const bool has_offsets = g && react(c->s, IN_OFFSET_FETCH, g->error_code) == REACT_NONE;

        for (int i = 0; has_offsets && i < PARTS; i++) {
            const struct OffsetFetchResponse_OffsetFetchResponsePartitions *p =
                &g->topics.v[0].partitions.v[i];
            SIM_CHECK(!p->error_code || p->error_code == err_wire(E_UNSTABLE_OFFSET_COMMIT),
                      "OffsetFetch: partition %d has error %d", i, p->error_code);
            all &= !p->error_code;
            position[p->partition_index] = max(p->committed_offset, 0);
        }
        if (has_offsets && all) {
            sim_note(c->s, "%s goes on at %lld and %lld", group, (long long)position[0],
                     (long long)position[1]);
            return;
        }
        caller_sleep(c, 50 * NS_PER_MS);
    }
}

static enum step_result group_add(struct txn_producer *p, const char *group)
{
    for (;;) {
        int node = coordinator(p);
        struct AddOffsetsToTxnRequest *in = caller_in(p->c, API_AddOffsetsToTxn);
        const struct AddOffsetsToTxnResponse *out;

        in->transactional_id = SLICE(p->id);
        in->producer_id = p->producer_id;
        in->producer_epoch = p->epoch;
        in->group_id = SLICE(group);
        out = caller_request(p->c, node, 3, in);
        const enum reaction reaction = out ? txn_react(p, IN_TXN_OFFSETS, out->error_code) : REACT_FIND_NODE;

        if (!await_retry(p, reaction))
            return result_of(p, reaction);
    }
}

enum step_result txn_producer_commit_offset(struct txn_producer *p, const char *group, int part,
                                            int64_t offset)
{
    enum step_result how = p->v2 ? STEP_OK : group_add(p, group);

    for (int node = 0; how == STEP_OK;) {
        struct TxnOffsetCommitRequest *in;
        const struct TxnOffsetCommitResponse *out;
        int16_t code;

        if (!node)
            node = caller_coordinator(p->c, 0, group);
        in = caller_in(p->c, API_TxnOffsetCommit);
        in->transactional_id = SLICE(p->id);
        in->group_id = SLICE(group);
        in->producer_id = p->producer_id;
        in->producer_epoch = p->epoch;
        PROTO_ARRAY_NEW(&p->c->ask.arena, TxnOffsetCommitRequest_TxnOffsetCommitRequestTopic, in->topics, 1);
        in->topics.v[0].name = SLICE(topic_names[MADE]);
        PROTO_ARRAY_NEW(&p->c->ask.arena, TxnOffsetCommitRequest_TxnOffsetCommitRequestPartition,
                        in->topics.v[0].partitions, 1);
        in->topics.v[0].partitions.v[0].partition_index = part;
        in->topics.v[0].partitions.v[0].committed_offset = offset;
        out = caller_request(p->c, node, p->v2 ? 5 : 4, in);
        node = 0;
        code = out ? out->topics.v[0].partitions.v[0].error_code : err_wire(E_NOT_COORDINATOR);
        sim_note(p->c->s, "%s, producer %lld epoch %d: offset %lld of partition %d, error %d", p->id,
                 (long long)p->producer_id, p->epoch, (long long)offset, part, code);
        const enum reaction reaction = txn_react(p, IN_TXN_OFFSETS, code);

        if (!reaction_is_retry(reaction))
            return result_of(p, reaction);
        caller_sleep(p->c, 30 * NS_PER_MS);
    }
    return how;
}
