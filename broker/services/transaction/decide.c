#include "base/check.h"
#include "base/fairness/growth.h"
#include "broker/services/transaction/transaction_internal.h"
#include "proto/records/TransactionLog.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/InitProducerId.h"

/* Decides the next state of a transaction: after a request, after a timeout, and when its markers are
 * written. The transaction in memory doesn't change here: the new state is a record.
 *
 * - Version 1 (EndTxn up to 4): a producer keeps its epoch when its transaction ends. InitProducerId and a
 *   timeout raise the epoch.
 * - Version 2 (EndTxn from 5, KIP-890): the epoch also rises at the end of each transaction. So a late
 *   request is recognised by its old epoch. */

static const int64_t NO_ID = -1;

enum { NO_EPOCH = -1 };
/* The highest epoch that a producer gets. The next one is used only in the markers that end its last
 * transaction. */
enum { EPOCH_MAX = INT16_MAX - 1 };

static bool is_complete(int8_t status)
{
    return status == TRANSACTION_COMPLETE_COMMIT || status == TRANSACTION_COMPLETE_ABORT;
}

static bool epochs_exhausted(const struct TransactionLogValue *v)
{
    return v->producer_epoch >= EPOCH_MAX;
}

/* Takes the unused producer id that came with the request. If there is none, returns NO_ID; the handler then
 * gets one and resubmits the request. */
static int64_t take_producer_id(struct step *s, struct step_request *r)
{
    int64_t id = r->new_producer_id;

    r->wants_producer_id = id == NO_ID;
    if (r->wants_producer_id)
        transaction_respond_now(s, r, E_OK);
    r->new_producer_id = NO_ID;
    return id;
}

/* Returns a copy of the last record with the current time, as the basis of the next record. */
static struct TransactionLogValue draft_next_record(const struct step *s, const struct transaction *t)
{
    struct TransactionLogValue v = t->state;

    v.previous_producer_id = v.producer_id;
    v.transaction_last_update_timestamp_ms = s->now.wall_ms;
    return v;
}

static void replace_producer_id(struct TransactionLogValue *v, int64_t id)
{
    v->producer_id = id;
    v->producer_epoch = 0;
}

/* The request is decided again when the transaction has ended. */
static void wait_for_end(struct step *s, struct transaction *t, struct step_request *r)
{
    r->deadline_ms = s->now.ms + s->ts->config.wait_ms;
    list_add(&t->waiting, &r->link);
    deadline_set_earlier(&s->ts->deadlines, &t->due, r->deadline_ms);
}

/* Checks the memory limit. Returns false after refusing the request if the growth doesn't fit. */
static bool admit_growth(struct step *s, struct step_request *r, struct slice id, const struct account *owner,
                         struct growth growth)
{
    const struct transaction_config *c = &s->ts->config;
    const size_t used =
        account_effective_use(owner, ACCOUNT_TRANSACTIONS, heap_used(s->ts->heap), c->memory_max);

    growth.user = account_growth_user(owner, ACCOUNT_TRANSACTIONS);
    if (growth.user.rank == USER_SUPER && !account_user(owner).p)
        growth.user.rank = USER_ORDINARY; /* any tenant may be behind an id without an owner */
    if (growth_fits(growth, used, c->memory_max) &&
        (!growth.is_new ||
         list_has_room(c->accounts, owner, ACCOUNT_TRANSACTION_LIST, listed_bytes(id.len), c->request_max)))
        return true;
    s->fx->no_memory_for = id;
    transaction_respond_now(s, r, E_COORDINATOR_NOT_AVAILABLE);
    return false;
}

/* ---- The end of a transaction ---- */

static void set_complete(struct TransactionLogValue *v)
{
    bool commit = v->transaction_status == TRANSACTION_PREPARE_COMMIT;

    v->transaction_status = commit ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT;
    v->transaction_partitions.n = 0;
    if (v->next_producer_id != NO_ID)
        replace_producer_id(v, v->next_producer_id);
    v->next_producer_id = NO_ID;
}

/* Returns the record that commits or aborts a transaction. A transaction without partitions needs no markers,
 * so it is complete at once. `fence` raises the epoch, which fences the producer. */
static struct TransactionLogValue build_end_record(const struct step *s, const struct transaction *t,
                                                   bool commit, int16_t version, bool fence,
                                                   int64_t next_producer_id)
{
    struct TransactionLogValue v = draft_next_record(s, t);

    v.client_transaction_version = version >= 2 ? version : 0;
    v.next_producer_id = next_producer_id;
    if (version >= 2 || fence) {
        v.last_producer_epoch = version >= 2 ? v.producer_epoch : NO_EPOCH;
        v.producer_epoch = (int16_t)(v.producer_epoch + (v.producer_epoch < INT16_MAX));
    }
    if (v.transaction_status != TRANSACTION_ONGOING)
        v.transaction_start_timestamp_ms = s->now.wall_ms;
    v.transaction_status = commit ? TRANSACTION_PREPARE_COMMIT : TRANSACTION_PREPARE_ABORT;
    if (v.transaction_partitions.n <= 0)
        set_complete(&v);
    return v;
}

void transaction_complete(struct step *s, struct transaction *t)
{
    struct TransactionLogValue v = draft_next_record(s, t);

    set_complete(&v);
    transaction_add_record(s, t->id, &v);
}

/* Aborts a transaction that has timed out. The producer's next request fails. If its epochs are used up, it
 * gets a new producer id then. */
void transaction_time_out(struct step *s, struct transaction *t)
{
    struct TransactionLogValue v = build_end_record(s, t, false, s->ts->config.version, true, NO_ID);

    transaction_add_record(s, t->id, &v);
}

/* ---- EndTxn ---- */

/* Returns true if the producer still uses its old id, because the response with its new id was lost. */
static bool missed_new_producer_id(const struct TransactionLogValue *v, int64_t producer_id, int16_t epoch)
{
    return producer_id != v->producer_id && producer_id == v->previous_producer_id && epoch == EPOCH_MAX &&
           v->producer_epoch == 0;
}

static void respond_ended(struct step *s, struct step_request *r, struct TransactionLogValue v)
{
    struct EndTxnResponse *out = r->out;

    if (is_ending(v.transaction_status))
        set_complete(&v); /* the producer id and epoch that the producer continues with */
    out->producer_id = v.producer_id;
    out->producer_epoch = v.producer_epoch;
    transaction_respond(s, r, E_OK);
}

static void end_transaction_v1(struct step *s, struct step_request *r, struct transaction *t)
{
    const struct EndTxnRequest *in = r->in;
    int8_t same = in->committed ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT;
    struct TransactionLogValue v;

    if (t->state.producer_id != in->producer_id) {
        transaction_respond(s, r, E_INVALID_PRODUCER_ID_MAPPING);
    } else if (t->state.producer_epoch != in->producer_epoch) {
        transaction_respond(s, r, E_PRODUCER_FENCED);
    } else if (is_ending(t->state.transaction_status)) {
        wait_for_end(s, t, r);
    } else if (t->state.transaction_status != TRANSACTION_ONGOING) {
        transaction_respond(s, r, t->state.transaction_status == same ? E_OK : E_INVALID_TXN_STATE);
    } else {
        v = build_end_record(s, t, in->committed, 0, false, NO_ID);
        transaction_add_record(s, t->id, &v);
        transaction_respond(s, r, E_OK);
    }
}

/* A producer's epoch rises when its transaction ends. So the epoch in the request tells whether it ends the
 * current transaction, or repeats the request that ended the last one. */
static void end_transaction_v2(struct step *s, struct step_request *r, struct transaction *t)
{
    const struct EndTxnRequest *in = r->in;
    const struct TransactionLogValue *state = &t->state;
    const bool has_old_id = missed_new_producer_id(state, in->producer_id, in->producer_epoch);
    const bool is_retry = has_old_id || in->producer_epoch + 1 == state->producer_epoch;
    const int8_t status = state->transaction_status;
    const bool is_fenced = is_retry ? !is_complete(status) : in->producer_epoch != state->producer_epoch;
    /* A retry must ask for the outcome that the transaction had. Only an open transaction can commit. */
    const bool contradicts_state = is_retry ? in->committed != (status == TRANSACTION_COMPLETE_COMMIT)
                                            : in->committed && status != TRANSACTION_ONGOING;

    if (is_ending(status)) {
        wait_for_end(s, t, r);
    } else if (state->producer_id != in->producer_id && !has_old_id) {
        transaction_respond(s, r, E_INVALID_PRODUCER_ID_MAPPING);
    } else if (is_fenced) {
        transaction_respond(s, r, E_PRODUCER_FENCED);
    } else if (contradicts_state) {
        transaction_respond(s, r, E_INVALID_TXN_STATE);
    } else if (is_retry && state->producer_epoch <= EPOCH_MAX) {
        respond_ended(s, r, *state);
    } else {
        struct TransactionLogValue v = draft_next_record(s, t);
        int64_t id = NO_ID;

        if (epochs_exhausted(state)) {
            id = take_producer_id(s, r);
            if (id == NO_ID)
                return;
        }
        if (is_retry)
            replace_producer_id(&v, id); /* the transaction has timed out with the producer's last epoch */
        else
            v = build_end_record(s, t, in->committed, 2, false, id);
        transaction_add_record(s, t->id, &v);
        respond_ended(s, r, v);
    }
}

void transaction_end(struct step *s, struct step_request *r)
{
    const struct EndTxnRequest *in = r->in;
    struct transaction *t = transaction_find(s->ts, in->transactional_id);

    if (in->transactional_id.len == 0)
        transaction_respond_now(s, r, E_INVALID_REQUEST);
    else if (!t)
        transaction_respond(s, r, E_INVALID_PRODUCER_ID_MAPPING);
    else if (r->version >= 5)
        end_transaction_v2(s, r, t);
    else
        end_transaction_v1(s, r, t);
}

/* ---- AddPartitionsToTxn ---- */

/* Answers a broker that asks, before it appends a producer's batch, whether the partitions belong to the
 * transaction. */
static void verify_partitions(struct step *s, struct step_request *r, const struct transaction *t)
{
    const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in = r->in;
    struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *out = r->out;

    transaction_respond(s, r, E_OK);
    for (int32_t i = 0; i < in->topics.n; i++)
        for (int32_t j = 0; j < in->topics.v[i].partitions.n; j++)
            if (!transaction_has_partition(&t->state, in->topics.v[i].name, in->topics.v[i].partitions.v[j]))
                out->topic_results.v[i].results_by_partition.v[j].partition_error_code =
                    err_wire(E_TRANSACTION_ABORTABLE);
}

static void add_partitions(struct step *s, struct step_request *r, const struct transaction *t)
{
    const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in = r->in;
    bool is_new = t->state.transaction_status != TRANSACTION_ONGOING;
    struct TransactionLogValue v = draft_next_record(s, t);

    if (transaction_add(&s->fx->arena, &v, in->topics.v, in->topics.n) || is_new) {
        size_t size = transaction_partitions_size(&v);
        struct growth growth = {.bytes = size - transaction_partitions_size(&t->state), .item_bytes = size};

        if (!admit_growth(s, r, in->transactional_id, t->owner, growth))
            return;
        v.transaction_status = TRANSACTION_ONGOING;
        if (is_new)
            v.transaction_start_timestamp_ms = s->now.wall_ms;
        v.client_transaction_version = r->version >= 4 ? 2 : 0;
        transaction_add_record(s, t->id, &v);
    }
    transaction_respond(s, r, E_OK);
}

/* Lets the request wait for the transaction's end, but only if the transaction began to end recently. A
 * broker sends the requests of all its producers over one connection, and responses keep their order, so a
 * long wait would block the other producers. */
static void wait_briefly(struct step *s, struct transaction *t, struct step_request *r)
{
    if (s->now.wall_ms - t->state.transaction_last_update_timestamp_ms < s->ts->config.wait_ms)
        wait_for_end(s, t, r);
    else
        transaction_respond_now(s, r, E_CONCURRENT_TRANSACTIONS);
}

void transaction_add_partitions(struct step *s, struct step_request *r)
{
    const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in = r->in;
    struct transaction *t = transaction_find(s->ts, in->transactional_id);
    bool ending = t && is_ending(t->state.transaction_status);

    if (in->transactional_id.len == 0)
        transaction_respond_now(s, r, E_INVALID_REQUEST);
    else if (ending && !in->verify_only)
        wait_briefly(s, t, r); /* the producer may already use the id and epoch that it gets at the end */
    else if (!t || t->state.producer_id != in->producer_id)
        transaction_respond(s, r, E_INVALID_PRODUCER_ID_MAPPING);
    else if (t->state.producer_epoch != in->producer_epoch)
        transaction_respond(s, r, E_PRODUCER_FENCED);
    else if (ending)
        wait_briefly(s, t, r);
    else if (in->verify_only)
        verify_partitions(s, r, t);
    else
        add_partitions(s, r, t);
}

/* ---- InitProducerId ---- */

static enum err check_init_request(const struct transaction_config *c, const struct InitProducerIdRequest *in)
{
    if ((in->producer_id == NO_ID) != (in->producer_epoch == NO_EPOCH) || in->transactional_id.len == 0)
        return E_INVALID_REQUEST;
    if (in->enable2_pc && !c->two_phase_commit)
        return E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    if (in->keep_prepared_txn)
        return E_UNSUPPORTED_VERSION; /* as in Kafka 4.3 */
    if (!in->enable2_pc &&
        (in->transaction_timeout_ms <= 0 || in->transaction_timeout_ms > c->max_timeout_ms))
        return E_INVALID_TRANSACTION_TIMEOUT;
    return E_OK;
}

/* Responds to InitProducerId with the producer id and epoch in `v`. */
static void respond_init(struct step *s, struct step_request *r, struct TransactionLogValue v)
{
    const struct InitProducerIdRequest *in = r->in;
    struct InitProducerIdResponse *out = r->out;

    v.transaction_status = TRANSACTION_EMPTY;
    v.transaction_partitions.n = -1;
    v.transaction_timeout_ms = in->enable2_pc ? NO_TIMEOUT : in->transaction_timeout_ms;
    v.transaction_start_timestamp_ms = -1;
    v.transaction_last_update_timestamp_ms = s->now.wall_ms;
    transaction_add_record(s, in->transactional_id, &v);
    out->producer_id = v.producer_id;
    out->producer_epoch = v.producer_epoch;
    transaction_respond(s, r, E_OK);
}

/* Chooses the epoch for InitProducerId. A producer that continues after an error sends its producer id; a new
 * one sends none. */
static void issue_next_epoch(struct step *s, struct step_request *r, const struct transaction *t)
{
    const struct InitProducerIdRequest *in = r->in;
    struct TransactionLogValue v = draft_next_record(s, t);
    bool resumes = in->producer_id != NO_ID;
    bool has_current_epoch = in->producer_id == v.producer_id && in->producer_epoch == v.producer_epoch;
    bool is_retry = in->producer_epoch == v.last_producer_epoch &&
                    (in->producer_id == v.producer_id ||
                     missed_new_producer_id(&t->state, in->producer_id, in->producer_epoch));
    int64_t id;

    if (resumes && !has_current_epoch && !is_retry) {
        transaction_respond(s, r, E_PRODUCER_FENCED);
        return;
    }
    if (is_retry && v.producer_epoch <= EPOCH_MAX) {
        v.previous_producer_id = t->state.previous_producer_id; /* the producer may retry again */
    } else if (epochs_exhausted(&v)) {
        id = take_producer_id(s, r);
        if (id == NO_ID)
            return;
        replace_producer_id(&v, id);
    } else {
        v.producer_epoch++;
    }
    v.last_producer_epoch = resumes ? in->producer_epoch : NO_EPOCH;
    respond_init(s, r, v);
}

/* Handles InitProducerId while a transaction is open. That transaction is aborted, and the request is decided
 * again afterwards. */
static void fence_old_producer(struct step *s, struct step_request *r, struct transaction *t)
{
    const struct InitProducerIdRequest *in = r->in;
    int16_t version = s->ts->config.version;
    int64_t id = NO_ID;
    struct TransactionLogValue v;

    /* An old epoch means a late request, which must not abort this transaction. Kafka would abort it. */
    if (in->producer_id != NO_ID &&
        (in->producer_id != t->state.producer_id || in->producer_epoch != t->state.producer_epoch)) {
        transaction_respond(s, r, E_PRODUCER_FENCED);
        return;
    }
    if (version >= 2 && epochs_exhausted(&t->state)) {
        id = take_producer_id(s, r);
        if (id == NO_ID)
            return;
    }
    v = build_end_record(s, t, false, version, true, id);
    transaction_add_record(s, t->id, &v);
    wait_for_end(s, t, r);
}

void transaction_init_producer(struct step *s, struct step_request *r)
{
    const struct InitProducerIdRequest *in = r->in;
    struct transaction *t = transaction_find(s->ts, in->transactional_id);
    enum err err = check_init_request(&s->ts->config, in);
    struct TransactionLogValue v;

    if (err) {
        transaction_respond_now(s, r, err);
    } else if (!t && in->transactional_id.len > s->ts->config.new_id_max_bytes) {
        transaction_respond_now(s, r, E_INVALID_REQUEST);
    } else if (!t) {
        if (!admit_growth(s, r, in->transactional_id, r->user,
                          (struct growth){.bytes = sizeof(*t) + in->transactional_id.len, .is_new = true}))
            return;
        proto_defaults(&TransactionLogValue_type, &v);
        v.producer_id = take_producer_id(s, r);
        if (v.producer_id != NO_ID)
            respond_init(s, r, v);
    } else if (is_ending(t->state.transaction_status)) {
        wait_for_end(s, t, r);
    } else if (t->state.transaction_status == TRANSACTION_ONGOING) {
        fence_old_producer(s, r, t);
    } else {
        issue_next_epoch(s, r, t);
    }
}
