#include "producer.h"
#include "base/check.h"
#include "base/err.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "proto/schema/AddOffsetsToTxn.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/schema/Produce.h"
#include "proto/schema/TxnOffsetCommit.h"
#include "tests/sim/scenario.h"
#include <stdlib.h>

enum { TIMEOUT_MS = 15000, SHORT_TIMEOUT_MS = 200, ITEM_BYTES = 8 };
const char *const topic_names[TOPICS] = {"made", "copied"};

#define IS(code, err) ((code) == err_wire(err))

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
    int32_t n = p->aborted_transactions.n > 0 ? p->aborted_transactions.n : 0;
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
        struct FetchRequest *in;
        const struct FetchResponse *out;
        const struct FetchResponse_PartitionData *p;

        in = caller_in(c, API_Fetch);
        in->replica_id = -1;
        in->max_wait_ms = 300;
        in->min_bytes = 1;
        in->max_bytes = bytes;
        in->isolation_level = 1;
        in->session_epoch = -1;
        PROTO_ARRAY_NEW(&c->ask.arena, FetchRequest_FetchTopic, in->topics, 1);
        in->topics.v[0].topic = SLICE(topic_names[topic]);
        PROTO_ARRAY_NEW(&c->ask.arena, FetchRequest_FetchPartition, in->topics.v[0].partitions, 1);
        in->topics.v[0].partitions.v[0].partition = part;
        in->topics.v[0].partitions.v[0].fetch_offset = *position;
        in->topics.v[0].partitions.v[0].partition_max_bytes = bytes;
        out = caller_request(c, node, 12, in);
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
        /* a deposed leader that doesn't know it yet may lack records that were read elsewhere */
        SIM_CHECK(IS(p->error_code, E_NOT_LEADER_OR_FOLLOWER) || IS(p->error_code, E_OFFSET_OUT_OF_RANGE) ||
                      IS(p->error_code, E_UNKNOWN_TOPIC_OR_PARTITION) ||
                      IS(p->error_code, E_KAFKA_STORAGE_ERROR) || IS(p->error_code, E_OFFSET_NOT_AVAILABLE),
                  "%s-%d: a fetch from %lld failed with error %d", topic_names[topic], part,
                  (long long)*position, p->error_code);
        caller_sleep(c, 50 * NS_PER_MS);
    }
}

/* ---- a transactional producer ---- */

static void forget_coordinator(struct txn_producer *p, int16_t code)
{
    if (IS(code, E_NOT_COORDINATOR) || IS(code, E_COORDINATOR_NOT_AVAILABLE))
        p->coordinator = 0;
}

/* True if the error is temporary, so that the client sends the same request again. */
static bool is_retriable(int16_t code)
{
    return IS(code, E_NOT_COORDINATOR) || IS(code, E_COORDINATOR_NOT_AVAILABLE) ||
           IS(code, E_COORDINATOR_LOAD_IN_PROGRESS) || IS(code, E_CONCURRENT_TRANSACTIONS) ||
           IS(code, E_UNKNOWN_TOPIC_OR_PARTITION) || IS(code, E_NOT_LEADER_OR_FOLLOWER) ||
           IS(code, E_NOT_ENOUGH_REPLICAS) || IS(code, E_NOT_ENOUGH_REPLICAS_AFTER_APPEND) ||
           IS(code, E_REQUEST_TIMED_OUT) || IS(code, E_KAFKA_STORAGE_ERROR) || IS(code, E_NETWORK_EXCEPTION);
}

static enum step_result result_of_error(struct txn_producer *p, const char *what, int16_t code)
{
    if (!code)
        return STEP_OK;
    if (IS(code, E_PRODUCER_FENCED) || IS(code, E_INVALID_PRODUCER_EPOCH) ||
        IS(code, E_INVALID_PRODUCER_ID_MAPPING))
        return STEP_REINIT;
    SIM_CHECK(IS(code, E_TRANSACTION_ABORTABLE) || IS(code, E_INVALID_TXN_STATE) ||
                  IS(code, E_OUT_OF_ORDER_SEQUENCE_NUMBER),
              "%s of producer %lld, epoch %d, failed with error %d", what, (long long)p->producer_id,
              p->epoch, code);
    return STEP_ABORT;
}

static int coordinator(struct txn_producer *p)
{
    if (!p->coordinator)
        p->coordinator = caller_coordinator(p->c, 1, p->id);
    return p->coordinator;
}

static void on_no_response(struct txn_producer *p)
{
    p->coordinator = 0;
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
        if (!out) {
            on_no_response(p);
            continue;
        }
        if (!out->error_code) {
            begin_epoch(p, out->producer_id, out->producer_epoch);
            memset(p->added, 0, sizeof(p->added));
            p->open = false;
            return;
        }
        SIM_CHECK(is_retriable(out->error_code), "InitProducerId failed with error %d", out->error_code);
        forget_coordinator(p, out->error_code);
        caller_sleep(p->c, 20 * NS_PER_MS);
    }
}

static enum step_result partition_add(struct txn_producer *p, enum topic topic, int part)
{
    for (;;) {
        int node = coordinator(p);
        struct AddPartitionsToTxnRequest *in = caller_in(p->c, API_AddPartitionsToTxn);
        struct arena *a = &p->c->ask.arena;
        const struct AddPartitionsToTxnResponse *out;
        int16_t code;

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
        if (!out) {
            on_no_response(p);
            continue;
        }
        code = out->results_by_topic_v3_and_below.v[0].results_by_partition.v[0].partition_error_code;
        if (is_retriable(code)) {
            forget_coordinator(p, code);
            caller_sleep(p->c, 20 * NS_PER_MS);
            continue;
        }
        p->added[topic][part] = !code;
        return result_of_error(p, "AddPartitionsToTxn", code);
    }
}

static struct slice batch_of(struct txn_producer *p, enum topic topic, int part, const struct item *v, int n)
{
    struct arena *a = &p->c->ask.arena;
    struct batch_record records[READ_MAX] = {0};
    struct batch_spec spec;
    struct bytes bytes;
    struct slice out;

    batch_spec_init(&spec);
    for (int i = 0; i < n; i++) {
        records[i].value = slice_of(arena_alloc(a, ITEM_BYTES), ITEM_BYTES);
        item_write(v[i], records[i].value.p);
        if (p->has_keys)
            records[i].key = records[i].value;
        records[i].timestamp = io_wall_ms(p->c->io);
    }
    spec.v = records;
    spec.n = n;
    spec.attributes = BATCH_TRANSACTIONAL;
    spec.producer_id = p->producer_id;
    spec.producer_epoch = p->epoch;
    spec.base_sequence = p->sequence[topic][part];
    bytes_init(&bytes, io_heap(p->c->io));
    batch_build(NULL, &spec, &bytes);
    out = arena_copy(a, bytes_slice(&bytes));
    bytes_drop(&bytes);
    return out;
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
        in = caller_in(p->c, API_Produce);
        in->transactional_id = SLICE(p->id);
        in->acks = -1;
        in->timeout_ms = 5000;
        PROTO_ARRAY_NEW(&p->c->ask.arena, ProduceRequest_TopicProduceData, in->topic_data, 1);
        in->topic_data.v[0].name = SLICE(topic_names[topic]);
        PROTO_ARRAY_NEW(&p->c->ask.arena, ProduceRequest_PartitionProduceData,
                        in->topic_data.v[0].partition_data, 1);
        in->topic_data.v[0].partition_data.v[0].index = part;
        in->topic_data.v[0].partition_data.v[0].records = batch_of(p, topic, part, v, n);
        p->c->ask.timeout = p->gives_up && sim_below(p->c->s, 2) ? SHORT_TIMEOUT_MS * NS_PER_MS : 0;
        out = caller_request(p->c, p->leader[topic][part], p->v2 ? 12 : 11, in);
        p->c->ask.timeout = 0;
        if (!out && p->gives_up && sim_below(p->c->s, 2) == 0)
            return STEP_ABORT; /* abandons the batch, which may still arrive after the transaction has ended */
        code = out ? out->responses.v[0].partition_responses.v[0].error_code
                   : err_wire(E_NOT_LEADER_OR_FOLLOWER);
        sim_note(p->c->s, "%s, producer %lld epoch %d: %d records to %s-%d, error %d", p->id,
                 (long long)p->producer_id, p->epoch, n, topic_names[topic], part, code);
        if (!code)
            p->offset = out->responses.v[0].partition_responses.v[0].base_offset;
        if (!is_retriable(code)) {
            p->sequence[topic][part] += n;
            return result_of_error(p, "Produce", code);
        }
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
        if (!out) {
            on_no_response(p);
            continue;
        }
        if (is_retriable(out->error_code)) {
            forget_coordinator(p, out->error_code);
            caller_sleep(p->c, 20 * NS_PER_MS);
            continue;
        }
        if (!out->error_code && p->v2)
            begin_epoch(p, out->producer_id, out->producer_epoch);
        if (!out->error_code)
            memset(p->added, 0, sizeof(p->added));
        p->open = out->error_code != 0;
        return result_of_error(p, "EndTxn", out->error_code);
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
        in->groups.v[0].topics.v[0].partition_indexes.v = arena_alloc(&c->ask.arena, PARTS * sizeof(int32_t));
        in->groups.v[0].topics.v[0].partition_indexes.n = PARTS;
        for (int i = 0; i < PARTS; i++)
            in->groups.v[0].topics.v[0].partition_indexes.v[i] = i;
        out = caller_request(c, node, 8, in);
        node = 0;
        g = out ? &out->groups.v[0] : NULL;
        SIM_CHECK(!g || !g->error_code || is_retriable(g->error_code), "OffsetFetch: error %d",
                  g->error_code);
        for (int i = 0; g && !g->error_code && i < PARTS; i++) {
            const struct OffsetFetchResponse_OffsetFetchResponsePartitions *p =
                &g->topics.v[0].partitions.v[i];
            SIM_CHECK(!p->error_code || IS(p->error_code, E_UNSTABLE_OFFSET_COMMIT),
                      "OffsetFetch: partition %d has error %d", i, p->error_code);
            all &= !p->error_code;
            position[p->partition_index] = p->committed_offset < 0 ? 0 : p->committed_offset;
        }
        if (g && !g->error_code && all) {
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
        if (!out) {
            on_no_response(p);
            continue;
        }
        if (!is_retriable(out->error_code))
            return result_of_error(p, "AddOffsetsToTxn", out->error_code);
        forget_coordinator(p, out->error_code);
        caller_sleep(p->c, 20 * NS_PER_MS);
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
        if (!is_retriable(code))
            return result_of_error(p, "TxnOffsetCommit", code);
        caller_sleep(p->c, 30 * NS_PER_MS);
    }
    return how;
}
