#include "tests/unit/broker/support/transaction_requests.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "tests/check.h"

const void *txn_coordinator_request(struct wire_request *a)
{
    struct FindCoordinatorRequest *in = wire_in(a, API_FindCoordinator);

    in->key = SLICE("x");
    in->key_type = 1;
    return in;
}

const void *txn_init_request(struct wire_request *a, int32_t timeout_ms)
{
    struct InitProducerIdRequest *in = wire_in(a, API_InitProducerId);

    in->transactional_id = SLICE("x");
    in->transaction_timeout_ms = timeout_ms;
    return in;
}

const void *txn_add_request(struct wire_request *a, struct txn_producer p, const char *topic)
{
    struct AddPartitionsToTxnRequest *in = wire_in(a, API_AddPartitionsToTxn);
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic *t;

    in->v3_and_below_transactional_id = SLICE("x");
    in->v3_and_below_producer_id = p.id;
    in->v3_and_below_producer_epoch = p.epoch;
    PROTO_ARRAY_NEW(&a->arena, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic, in->v3_and_below_topics, 1);
    t = &in->v3_and_below_topics.v[0];
    t->name = SLICE(topic);
    t->partitions.v = arena_alloc(&a->arena, sizeof(*t->partitions.v));
    t->partitions.n = 1;
    return in;
}

int16_t txn_add_error(const void *response)
{
    const struct AddPartitionsToTxnResponse *out = response;

    CHECK_EQ(out->results_by_topic_v3_and_below.n, 1);
    return out->results_by_topic_v3_and_below.v[0].results_by_partition.v[0].partition_error_code;
}
