#include "base/check.h"
#include "broker/services/step/owned_items.h"
#include "broker/services/transaction/transaction_internal.h"
#include "proto/records/TransactionLog.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/ListTransactions.h"
#include <stdlib.h>

/* Decides ListTransactions and DescribeTransactions, and fills in the errors of all transaction APIs. */

/* ---- ListTransactions ---- */

/* Returns the state with this name, or TRANSACTION_STATE_NAMES if there is none. */
static uint32_t state_by_name(struct slice name)
{
    uint32_t state = 0;

    while (state < TRANSACTION_STATE_NAMES && !slice_eq(name, SLICE(transaction_state_name(state))))
        state++;
    return state;
}

static int id_compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

const struct ListTransactionsRequest *transactions_list_prepare(const struct ListTransactionsRequest *in,
                                                                struct ListTransactionsResponse *out,
                                                                struct arena *a)
{
    struct ListTransactionsRequest *to = arena_alloc(a, sizeof(*to));
    /* Every coordinator gets this request. So the filters are prepared once: the states without duplicates,
     * and the producer ids sorted. */
    uint32_t seen = 0;

    *to = *in;
    to->state_filters.v = arena_array(a, struct slice, TRANSACTION_STATE_NAMES + 1);
    to->state_filters.n = 0;
    out->unknown_state_filters.v = arena_array(a, struct slice, in->state_filters.n);
    each_value (state_filter, in->state_filters) {
        uint32_t state = state_by_name(state_filter);

        if (state == TRANSACTION_STATE_NAMES)
            out->unknown_state_filters.v[out->unknown_state_filters.n++] = state_filter;
        if (!(seen >> state & 1))
            to->state_filters.v[to->state_filters.n++] = state_filter;
        seen |= 1u << state;
    }
    if (in->producer_id_filters.n > 1) {
        size_t n = (size_t)in->producer_id_filters.n;

        to->producer_id_filters.v =
            memcpy(arena_array(a, int64_t, n), in->producer_id_filters.v, n * sizeof(int64_t));
        qsort(to->producer_id_filters.v, n, sizeof(int64_t), id_compare);
    }
    return to;
}

/* Returns the request's state filter as a bit mask. */
static uint32_t requested_states(const struct ListTransactionsRequest *in)
{
    uint32_t wanted = in->state_filters.n > 0 ? 0 : UINT32_MAX;

    each_value (state_filter, in->state_filters)
        wanted |= 1u << state_by_name(state_filter);
    return wanted;
}

static bool matches_filters(const struct ListTransactionsRequest *in, const struct TransactionLogValue *state,
                            uint32_t states, int64_t now_ms)
{
    bool wanted = in->producer_id_filters.n <= 0 ||
                  bsearch(&state->producer_id, in->producer_id_filters.v, (size_t)in->producer_id_filters.n,
                          sizeof(int64_t), id_compare);

    return wanted && (states >> state->transaction_status & 1) &&
           (in->duration_filter < 0 || now_ms - state->transaction_start_timestamp_ms > in->duration_filter);
}

void transactions_list(struct step *s, struct step_request *r)
{
    const struct ListTransactionsRequest *in = r->in;
    struct ListTransactionsResponse *out = r->out;
    uint32_t states = requested_states(in);

    for (const struct transaction *t; (t = step_list_next(r, &s->ts->by_id));) {
        if (!matches_filters(in, &t->state, states, s->now.wall_ms) ||
            (r->listing.may_see && !r->listing.may_see(r, t->id)))
            continue;
        out->transaction_states.v =
            step_list_reserve(r, &s->ts->by_id, out->transaction_states.v, out->transaction_states.n,
                              sizeof(*out->transaction_states.v));
        out->transaction_states.v[out->transaction_states.n++] =
            (struct ListTransactionsResponse_TransactionState){
                .transactional_id = arena_copy(r->arena, t->id),
                .producer_id = t->state.producer_id,
                .transaction_state = SLICE(transaction_state_name(t->state.transaction_status))};
    }
    step_list_respond(s->fx, r, transaction_refuse);
}

/* ---- DescribeTransactions ---- */

static void describe_transaction(struct arena *a, const struct TransactionLogValue *state,
                                 struct DescribeTransactionsResponse_TransactionState *to)
{
    int32_t n = state->transaction_partitions.n;

    to->transaction_state = SLICE(transaction_state_name(state->transaction_status));
    to->transaction_timeout_ms = state->transaction_timeout_ms;
    to->transaction_start_time_ms = state->transaction_start_timestamp_ms;
    to->producer_id = state->producer_id;
    to->producer_epoch = state->producer_epoch;
    PROTO_ARRAY_NEW(a, DescribeTransactionsResponse_TopicData, to->topics, max(n, 0));
    for (int32_t i = 0; i < n; i++) {
        const struct TransactionLogValue_PartitionsSchema *from = &state->transaction_partitions.v[i];
        struct slice ids = slice_of(from->partition_ids.v, (size_t)from->partition_ids.n * sizeof(int32_t));
        to->topics.v[i].topic = arena_copy(a, from->topic);
        to->topics.v[i].partitions.v = (int32_t *)(void *)arena_copy(a, ids).p;
        to->topics.v[i].partitions.n = from->partition_ids.n;
    }
}

void transactions_describe(struct step *s, struct step_request *r)
{
    const struct DescribeTransactionsRequest *in = r->in;
    struct DescribeTransactionsResponse *out = r->out;

    /* This fills the response with one "not found" for each id. The loop corrects the ids that exist. */
    transaction_refuse(r, E_TRANSACTIONAL_ID_NOT_FOUND);
    for (int32_t i = 0; i < in->transactional_ids.n; i++) {
        const struct transaction *t = transaction_find(s->ts, in->transactional_ids.v[i]);
        if (in->transactional_ids.v[i].len == 0)
            out->transaction_states.v[i].error_code = err_wire(E_INVALID_REQUEST);
        if (!t)
            continue;
        out->transaction_states.v[i].error_code = 0;
        describe_transaction(r->arena, &t->state, &out->transaction_states.v[i]);
    }
    transaction_respond(s, r, E_OK);
}

/* ---- Errors ---- */

static void refuse_partitions(struct step_request *r, int16_t code)
{
    const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in = r->in;
    struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *out = r->out;

    out->transactional_id = in->transactional_id;
    PROTO_ARRAY_NEW(r->arena, AddPartitionsToTxnResponse_AddPartitionsToTxnTopicResult, out->topic_results,
                    in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        struct AddPartitionsToTxnResponse_AddPartitionsToTxnTopicResult *to = &out->topic_results.v[i];
        to->name = in->topics.v[i].name;
        PROTO_ARRAY_NEW(r->arena, AddPartitionsToTxnResponse_AddPartitionsToTxnPartitionResult,
                        to->results_by_partition, in->topics.v[i].partitions.n);
        for (int32_t j = 0; j < to->results_by_partition.n; j++) {
            to->results_by_partition.v[j].partition_index = in->topics.v[i].partitions.v[j];
            to->results_by_partition.v[j].partition_error_code = code;
        }
    }
}

static void refuse_describe(struct step_request *r, int16_t code)
{
    const struct DescribeTransactionsRequest *in = r->in;
    struct DescribeTransactionsResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, DescribeTransactionsResponse_TransactionState, out->transaction_states,
                    in->transactional_ids.n);
    for (int32_t i = 0; i < in->transactional_ids.n; i++) {
        out->transaction_states.v[i].transactional_id = in->transactional_ids.v[i];
        out->transaction_states.v[i].error_code = code;
    }
}

/* Returns INVALID_PRODUCER_EPOCH in place of PRODUCER_FENCED for request versions that don't know that
 * error. */
static enum err error_for_client_version(const struct step_request *r, enum err err)
{
    int16_t since = r->api == API_InitProducerId ? 4 : 2;

    return err == E_PRODUCER_FENCED && r->version < since ? E_INVALID_PRODUCER_EPOCH : err;
}

void transaction_refuse(struct step_request *r, enum err err)
{
    int16_t code = err_wire(error_for_client_version(r, err));

    if (owned_refuse(r, code))
        return;
    switch (r->api) {
    case API_InitProducerId:
        proto_defaults(&InitProducerIdResponse_type, r->out);
        ((struct InitProducerIdResponse *)r->out)->error_code = code;
        ((struct InitProducerIdResponse *)r->out)->producer_epoch = -1;
        break;
    case API_EndTxn:
        proto_defaults(&EndTxnResponse_type, r->out);
        ((struct EndTxnResponse *)r->out)->error_code = code;
        break;
    case API_AddPartitionsToTxn:
        refuse_partitions(r, code);
        break;
    case API_ListTransactions:
        proto_defaults(&ListTransactionsResponse_type, r->out);
        ((struct ListTransactionsResponse *)r->out)->error_code = code;
        break;
    case API_DescribeTransactions:
        refuse_describe(r, code);
        break;
    default:
        ASSERT(!"an API of transactions");
    }
}
