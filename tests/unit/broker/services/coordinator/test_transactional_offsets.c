/* Transactional offsets in a complete node: TxnOffsetCommit, markers in __consumer_offsets, and OffsetFetch. */
#include "proto/schema/AddOffsetsToTxn.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/schema/TxnOffsetCommit.h"
#include "tests/unit/broker/support/node_world.h"

struct txn_producer {
    int64_t id;
    int16_t epoch;
};

static void coordinator_make(struct node_world *w, int8_t type)
{
    struct FindCoordinatorRequest *in = node_in(w, 0, API_FindCoordinator);

    in->key = SLICE("x");
    in->key_type = type;
    (void)node_request(w, 0, 3, in);
    node_run(w, 500);
}

static struct node_world *world_new(uint64_t seed)
{
    const char *sets[] = {"transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"};
    struct node_world *w = node_world_new(seed, 1, sets, 2);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    coordinator_make(w, 0);
    coordinator_make(w, 1);
    return w;
}

static struct txn_producer init(struct node_world *w)
{
    struct InitProducerIdRequest *in = node_in(w, 0, API_InitProducerId);
    const struct InitProducerIdResponse *out;

    in->transactional_id = SLICE("x");
    in->transaction_timeout_ms = 60000;
    out = node_request(w, 0, 4, in);
    CHECK_EQ(out->error_code, 0);
    return (struct txn_producer){out->producer_id, out->producer_epoch};
}

static void group_add(struct node_world *w, struct txn_producer p)
{
    struct AddOffsetsToTxnRequest *in = node_in(w, 0, API_AddOffsetsToTxn);
    const struct AddOffsetsToTxnResponse *out;

    in->transactional_id = SLICE("x");
    in->producer_id = p.id;
    in->producer_epoch = p.epoch;
    in->group_id = SLICE("g");
    out = node_request(w, 0, 3, in);
    CHECK_EQ(out->error_code, 0);
}

/* Sends TxnOffsetCommit for partition 0 of `topic`. */
static int16_t commit_as(struct node_world *w, const char *transactional_id, int version,
                         struct txn_producer p, const char *topic, int64_t offset)
{
    struct TxnOffsetCommitRequest *in = node_in(w, 0, API_TxnOffsetCommit);
    struct arena *a = &w->requests[0].arena;
    const struct TxnOffsetCommitResponse *out;

    in->transactional_id = SLICE(transactional_id);
    in->group_id = SLICE("g");
    in->producer_id = p.id;
    in->producer_epoch = p.epoch;
    PROTO_ARRAY_NEW(a, TxnOffsetCommitRequest_TxnOffsetCommitRequestTopic, in->topics, 1);
    in->topics.v[0].name = SLICE(topic);
    PROTO_ARRAY_NEW(a, TxnOffsetCommitRequest_TxnOffsetCommitRequestPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].partitions.v[0].committed_offset = offset;
    out = node_request(w, 0, version, in);
    CHECK_EQ(out->topics.n, 1);
    return out->topics.v[0].partitions.v[0].error_code;
}

static int16_t commit(struct node_world *w, int version, struct txn_producer p, const char *topic,
                      int64_t offset)
{
    return commit_as(w, "x", version, p, topic, offset);
}

static void end(struct node_world *w, struct txn_producer p, bool commits)
{
    struct EndTxnRequest *in = node_in(w, 0, API_EndTxn);
    const struct EndTxnResponse *out;

    in->transactional_id = SLICE("x");
    in->producer_id = p.id;
    in->producer_epoch = p.epoch;
    in->committed = commits;
    out = node_request(w, 0, 4, in);
    CHECK_EQ(out->error_code, 0);
}

/* Fetches the stable offset, or returns -1. *err is the group's or the partition's error. */
static int64_t fetch(struct node_world *w, int16_t *err)
{
    struct OffsetFetchRequest *in = node_in(w, 0, API_OffsetFetch);
    struct arena *a = &w->requests[0].arena;
    struct OffsetFetchRequest_OffsetFetchRequestTopics *t;
    const struct OffsetFetchResponse *out;

    in->require_stable = true;
    PROTO_ARRAY_NEW(a, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = SLICE("g");
    PROTO_ARRAY_NEW(a, OffsetFetchRequest_OffsetFetchRequestTopics, in->groups.v[0].topics, 1);
    t = &in->groups.v[0].topics.v[0];
    t->name = SLICE("t");
    t->partition_indexes.v = arena_alloc(a, sizeof(*t->partition_indexes.v));
    t->partition_indexes.n = 1;
    out = node_request(w, 0, 9, in);
    *err = out->groups.v[0].error_code;
    if (*err)
        return -1;
    *err = out->groups.v[0].topics.v[0].partitions.v[0].error_code;
    return out->groups.v[0].topics.v[0].partitions.v[0].committed_offset;
}

/* Retries until the offset is stable, as a consumer does. */
static int64_t fetch_when_stable(struct node_world *w)
{
    int64_t offset;
    int16_t err;

    for (int tries = 0; tries < 100; tries++) {
        offset = fetch(w, &err);
        if (!err)
            return offset;
        CHECK(err == err_wire(E_UNSTABLE_OFFSET_COMMIT) || err == err_wire(E_COORDINATOR_LOAD_IN_PROGRESS) ||
              err == err_wire(E_NOT_COORDINATOR));
        node_run(w, 10);
    }
    test_fail(__FILE__, __LINE__, "error %d remains", err);
    return -1;
}

/* In every version of TxnOffsetCommit, an offset becomes visible when its transaction commits. Version 5 needs no AddOffsetsToTxn. */
TEST(txn_offsets, are_visible_after_commit)
{
    struct node_world *w = world_new(1);
    int16_t err;

    for (int version = 0; version <= 5; version++) {
        struct txn_producer p = init(w);

        for (int commits = 0; commits < 2; commits++) {
            if (version < 5)
                group_add(w, p);
            CHECK_EQ(commit(w, version, p, "t", 10 * version + commits), 0);
            CHECK_EQ(fetch(w, &err), -1);
            CHECK_EQ(err, err_wire(E_UNSTABLE_OFFSET_COMMIT));
            end(w, p, commits);
            CHECK_EQ(fetch_when_stable(w), commits ? 10 * version + 1 : version ? 10 * version - 9 : -1);
        }
    }
    node_world_drop(w);
}

/* TxnOffsetCommit is refused if the group wasn't added to the transaction, because the offset would never get a marker. */
TEST(txn_offsets, are_refused_outside_the_transaction)
{
    struct node_world *w = world_new(2);
    struct txn_producer p = init(w);

    CHECK_EQ(commit(w, 3, p, "t", 5), err_wire(E_INVALID_TXN_STATE));
    CHECK_EQ(commit(w, 4, p, "t", 5), err_wire(E_TRANSACTION_ABORTABLE));
    CHECK_EQ(commit(w, 3, p, "nowhere", 5), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK_EQ(fetch_when_stable(w), -1);
    node_world_drop(w);
}

/* A client can't put offsets into another's open transaction by naming its producer id and epoch. */
TEST(txn_offsets, need_their_own_transactional_id)
{
    struct node_world *w = world_new(2);
    struct txn_producer p = init(w);

    CHECK_EQ(commit(w, 5, p, "t", 5), 0);
    CHECK_EQ(commit_as(w, "other", 5, p, "t", 6), err_wire(E_INVALID_PRODUCER_ID_MAPPING));
    end(w, p, true);
    CHECK_EQ(fetch_when_stable(w), 5);
    node_world_drop(w);
}

/* Pending and committed transactional offsets survive a crash of the node. */
TEST(txn_offsets, survive_a_crash)
{
    struct node_world *w = world_new(3);
    struct txn_producer p = init(w);
    int16_t err;

    group_add(w, p);
    CHECK_EQ(commit(w, 3, p, "t", 5), 0);
    end(w, p, true);
    CHECK_EQ(fetch_when_stable(w), 5);
    group_add(w, p);
    CHECK_EQ(commit(w, 3, p, "t", 6), 0);
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    node_run(w, 1000);
    (void)fetch(w, &err);
    CHECK_EQ(err, err_wire(E_UNSTABLE_OFFSET_COMMIT));
    end(w, p, true);
    CHECK_EQ(fetch_when_stable(w), 6);
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    CHECK_EQ(fetch_when_stable(w), 6);
    node_world_drop(w);
}

/* A transaction's offsets are stored with sequence 0, because Kafka can't compact them without one. */
TEST(txn_offsets, have_a_sequence)
{
    struct node_world *w = world_new(1);
    const struct FetchResponse_PartitionData *fetched;
    struct batch_view batch;

    CHECK_EQ(commit(w, 5, init(w), "t", 1), 0);
    fetched = node_fetched(node_request(w, 0, 12, node_fetch_in(w, 0, "__consumer_offsets", 0, 0, 0, 0)));
    CHECK_OK(batch_view(fetched->records, &batch));
    CHECK(batch.producer_id >= 0 && batch.base_sequence == 0);
    node_world_drop(w);
}
