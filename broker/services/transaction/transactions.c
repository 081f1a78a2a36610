#include "base/check.h"
#include "broker/services/transaction/transaction_internal.h"
#include "proto/records/TransactionLog.h"
#include "proto/stored_record.h"

/* All transactional ids of one partition of __transaction_state. This file hands each request to its
 * function, loads and applies records, and acts when a deadline has passed: timeouts, expiry, retries.
 *
 * After each record that this coordinator has appended, for its transactional id (assert_transition_valid()):
 * 1. A transaction that is ending can only complete, and as it was prepared: by a commit or by an abort.
 * 2. The epoch of a producer id never decreases.
 * 3. Only an open or ending transaction has partitions.
 * 4. Requests wait only while a transaction is ending. */

enum {
    EXPIRE_MAX = 1000, /* ids that one step removes */
    RETRY_MS = 500     /* after records couldn't be appended */
};

static const int64_t NEVER = INT64_MAX;

static const struct proto_record *state_record_type(void)
{
    return proto_record_find(SLICE("__transaction_state"), 0);
}

/* ---- Effects ---- */

static bool is_fatal_to_producer(enum err err)
{
    return err == E_PRODUCER_FENCED || err == E_INVALID_TXN_STATE || err == E_INVALID_PRODUCER_ID_MAPPING;
}

/* Responds once all records so far have committed. A coordinator may have been replaced without knowing it,
 * and its successor may have given the producer a new epoch. So an error that is fatal to the producer also
 * waits for a record that only the true coordinator can commit: the deletion of the empty transactional id,
 * which no producer can have. */
void transaction_respond(struct step *s, struct step_request *r, enum err err)
{
    if (is_fatal_to_producer(err) && !r->commits_alone)
        transaction_add_record(s, SLICE(""), NULL);
    if (err || r->api == API_AddPartitionsToTxn)
        transaction_refuse(r, err);
    list_add(&s->fx->responses_committed, &r->link);
}

void transaction_respond_now(struct step *s, struct step_request *r, enum err err)
{
    if (err)
        transaction_refuse(r, err);
    list_add(&s->fx->responses, &r->link);
}

void transaction_add_record(struct step *s, struct slice id, const struct TransactionLogValue *v)
{
    const struct TransactionLogKey key = {.transactional_id = id};
    const struct transaction *t = transaction_find(s->ts, id);

    step_add_record(s->fx, state_record_type(), &key, 1, v, s->now.wall_ms);
    step_name_owner(s->fx, owner_name(owner_after_write(t ? t->owner : NULL, s->user)));
}

/* Asks the runtime to write the transaction's markers. The task gets copies, because the state may change
 * first. */
static void add_marker_task(struct step_effects *fx, const struct transaction *t)
{
    struct TransactionLogValue state = t->state;
    int32_t n = state.transaction_partitions.n;
    struct transaction_topic *topics = arena_array(&fx->arena, struct transaction_topic, n);
    struct transaction_end *end = arena_alloc(&fx->arena, sizeof(*end));

    for (int32_t i = 0; i < n; i++) {
        const struct TransactionLogValue_PartitionsSchema *from = &state.transaction_partitions.v[i];
        struct slice ids = slice_of(from->partition_ids.v, (size_t)from->partition_ids.n * sizeof(int32_t));
        topics[i].name = arena_copy(&fx->arena, from->topic);
        topics[i].partitions = (const int32_t *)(const void *)arena_copy(&fx->arena, ids).p;
        topics[i].n = from->partition_ids.n;
    }
    *end = (struct transaction_end){.transactional_id = arena_copy(&fx->arena, t->id),
                                    .owner = arena_copy(&fx->arena, owner_name(t->owner)),
                                    .producer_id = state.producer_id,
                                    .epoch = state.producer_epoch,
                                    .version = state.client_transaction_version,
                                    .commit = state.transaction_status == TRANSACTION_PREPARE_COMMIT,
                                    .topics = topics,
                                    .topics_n = n};
    *vector_add(fx->arena.heap, &fx->tasks) = end;
}

/* ---- Transactional ids ---- */

struct transactions *transactions_new(struct heap *heap, uint64_t seed,
                                      const struct transaction_config *config)
{
    struct transactions *ts = heap_alloc(heap, sizeof(*ts));

    ts->heap = heap;
    ts->config = *config;
    map_init(&ts->by_id, heap, seed);
    deadlines_init(&ts->deadlines, heap);
    arena_init(&ts->scratch, heap, SIZE_MAX);
    return ts;
}

void transactions_configure(struct transactions *ts, const struct transaction_config *config)
{
    ts->config = *config;
}

struct transaction *transaction_find(const struct transactions *ts, struct slice id)
{
    return map_get(&ts->by_id, id);
}

size_t transaction_size(const struct transaction *t)
{
    return sizeof(*t) + 2 * sizeof(struct map_row) + t->id.len + transaction_partitions_size(&t->state);
}

/* Charges the id's memory to its owner if `sign` is 1, and takes the charge back if `sign` is -1. */
static void charge_owner(const struct transaction *t, int sign)
{
    account_charge(t->owner, ACCOUNT_TRANSACTIONS, sign * (int64_t)transaction_size(t));
    account_charge(t->owner, ACCOUNT_TRANSACTION_LIST, sign * (int64_t)listed_bytes(t->id.len));
}

static void release_owner(struct transaction *t)
{
    if (t->owner)
        charge_owner(t, -1);
    account_unref(t->owner);
}

static void transaction_free(struct transactions *ts, struct transaction *t)
{
    ASSERT(list_empty(&t->waiting));
    deadline_set(&ts->deadlines, &t->due, NEVER);
    map_remove(&ts->by_id, t->id);
    release_owner(t);
    heap_free(ts->heap, t->state.transaction_partitions.v);
    heap_free(ts->heap, t);
}

static void refuse_waiting(struct transaction *t, enum err err, struct step_effects *fx)
{
    list_each (it, &t->waiting)
        transaction_refuse(container_of(it, struct step_request, link), err);
    list_take(&fx->responses, &t->waiting);
}

void transactions_close(void *core, enum err err, struct step_effects *fx)
{
    struct transactions *ts = core;

    map_each (struct transaction, t, &ts->by_id) {
        refuse_waiting(t, err, fx);
        transaction_free(ts, t);
    }
    map_drop(&ts->by_id);
    deadlines_drop(&ts->deadlines);
    arena_drop(&ts->scratch);
    heap_free(ts->heap, ts);
}

/* ---- Time ---- */

/* Returns when the next step for this transactional id is due: the timeout of an open transaction, the expiry
 * of an idle id, or, while the transaction ends, its completion or the timeout of a waiting request. Only
 * that last timeout may lie before `retry_ms`. */
static int64_t next_deadline_ms(const struct transactions *ts, const struct transaction *t,
                                struct step_time now, int64_t retry_ms)
{
    const struct TransactionLogValue *state = &t->state;
    const bool is_open = state->transaction_status == TRANSACTION_ONGOING;

    if (is_ending(state->transaction_status)) {
        const struct step_request *first = list_first(&t->waiting, struct step_request, link);
        const int64_t completion_ms = t->marked ? retry_ms : NEVER;

        return first ? min(first->deadline_ms, completion_ms) : completion_ms;
    }
    if (is_open && state->transaction_timeout_ms == NO_TIMEOUT)
        return NEVER;
    const int64_t wall_ms = is_open ? state->transaction_start_timestamp_ms + state->transaction_timeout_ms
                                    : state->transaction_last_update_timestamp_ms + ts->config.expiration_ms;

    return max(now.ms + wall_ms - now.wall_ms, retry_ms);
}

/* Sets the deadline of a transactional id. A step whose append has failed is repeated at `retry_ms`. */
static void schedule_deadline(struct transactions *ts, struct transaction *t, struct step_time now,
                              int64_t retry_ms)
{
    deadline_set(&ts->deadlines, &t->due, next_deadline_ms(ts, t, now, retry_ms));
}

static struct transaction *first_due_transaction(const struct transactions *ts, struct step_time now)
{
    return deadlines_due(&ts->deadlines) <= now.ms
               ? container_of(deadlines_first(&ts->deadlines), struct transaction, due)
               : NULL;
}

/* Removes transactional ids that weren't used for transactional.id.expiration.ms. */
static void expire_idle_ids(struct step *s)
{
    struct transaction *t = first_due_transaction(s->ts, s->now);

    while (t && is_idle(t->state.transaction_status) && s->fx->records.n < EXPIRE_MAX) {
        deadline_set(&s->ts->deadlines, &t->due, NEVER);
        transaction_add_record(s, t->id, NULL);
        t = first_due_transaction(s->ts, s->now);
    }
}

void transactions_tick(void *core, struct step_time now, struct step_effects *fx)
{
    struct transactions *ts = core;
    struct step s = {.ts = ts, .now = now, .fx = fx};
    struct transaction *t = first_due_transaction(ts, now);
    struct step_request *r;

    if (!t)
        return;
    if (is_idle(t->state.transaction_status)) {
        expire_idle_ids(&s);
        return;
    }
    if (t->state.transaction_status == TRANSACTION_ONGOING) {
        transaction_time_out(&s, t);
        return;
    }
    while ((r = list_first(&t->waiting, struct step_request, link)) && r->deadline_ms <= now.ms) {
        list_remove(&r->link);
        transaction_respond_now(&s, r, E_CONCURRENT_TRANSACTIONS);
    }
    if (t->marked)
        transaction_complete(&s, t);
    else
        schedule_deadline(ts, t, now, now.ms);
}

int64_t transactions_due(const void *core)
{
    const struct transactions *ts = core;

    return deadlines_due(&ts->deadlines);
}

/* ---- Records ---- */

/* Corrects values that decide.c never writes, because a stored record may contain anything. */
static void normalize_stored_state(struct TransactionLogValue *v)
{
    v->transaction_start_timestamp_ms = stored_time(v->transaction_start_timestamp_ms);
    v->transaction_last_update_timestamp_ms = stored_time(v->transaction_last_update_timestamp_ms);
    if (is_idle(v->transaction_status) ? v->transaction_partitions.n > 0 : v->transaction_partitions.n < 0)
        v->transaction_partitions.n = 0;
    if (v->next_producer_id == v->producer_id)
        v->next_producer_id = -1;
}

/* Applies a record. No other function changes stored state. *out gets the record's transactional id, or NULL
 * if the record deletes the id, and *was gets the id's previous state. */
static enum err apply_record(struct transactions *ts, struct slice key, struct slice value,
                             struct slice owner, struct transaction **out, struct TransactionLogValue *was)
{
    const struct proto_record *row;
    enum err err = proto_record_type(SLICE("__transaction_state"), key, &row);
    struct TransactionLogKey k;
    struct TransactionLogValue v;
    struct transaction *t;
    struct account *next_owner;

    arena_reset(&ts->scratch);
    *out = NULL;
    if (err)
        return err == E_UNSUPPORTED_VERSION ? E_OK : err;
    err = proto_record_key_read(row, key, &ts->scratch, &k);
    if (!err && value.p)
        err = proto_record_value_read(row, value, &ts->scratch, &v);
    if (err)
        return err;
    t = transaction_find(ts, k.transactional_id);
    if (!value.p) {
        if (t)
            transaction_free(ts, t);
        return E_OK;
    }
    if (v.transaction_status < 0 || v.transaction_status >= TRANSACTION_STATUSES)
        return E_MALFORMED;
    if (!t) {
        t = heap_alloc(ts->heap, sizeof(*t) + k.transactional_id.len);
        t->id =
            slice_of(memcpy(t->text, k.transactional_id.p, k.transactional_id.len), k.transactional_id.len);
        list_init(&t->waiting);
        (void)map_put(&ts->by_id, t->id, t);
    }
    next_owner = owner_after_record(ts->config.accounts, t->owner, owner);
    release_owner(t);
    *was = t->state;
    heap_free(ts->heap, t->state.transaction_partitions.v);
    t->state = v;
    normalize_stored_state(&t->state);
    (void)transaction_copy_partitions(ts->heap, &t->state);
    t->owner = next_owner;
    charge_owner(t, 1);
    t->marked = false;
    *out = t;
    return E_OK;
}

enum err transactions_replay(void *core, struct slice key, struct slice value, struct slice owner)
{
    struct transactions *ts = core;
    struct TransactionLogValue was;
    struct transaction *t;

    return apply_record(ts, key, value, owner, &t, &was);
}

void transactions_loaded(void *core, struct step_time now, struct step_effects *fx)
{
    struct transactions *ts = core;

    map_each (struct transaction, t, &ts->by_id) {
        if (is_ending(t->state.transaction_status))
            add_marker_task(fx, t);
        schedule_deadline(ts, t, now, now.ms);
    }
}

/* Refuses the step's requests after its records couldn't be appended, and also the requests that wait for one
 * of its aborts. Requests that wait for markers go on waiting. */
static void handle_failed_append(struct transactions *ts, struct step_effects *fx, enum err err,
                                 struct step_time now)
{
    struct TransactionLogKey k;

    for (int32_t i = 0; i < fx->records.n; i++) {
        struct transaction *t;
        ASSERT(!proto_record_key_read(state_record_type(), fx->records.v[i].key, &ts->scratch, &k));
        t = transaction_find(ts, k.transactional_id);
        if (t && !is_ending(t->state.transaction_status))
            refuse_waiting(t, err, fx);
        if (t)
            schedule_deadline(ts, t, now, now.ms + RETRY_MS);
    }
    step_fail(fx, transaction_refuse, err);
}

static void assert_transition_valid(const struct transaction *t, const struct TransactionLogValue *was)
{
    const struct TransactionLogValue *state = &t->state;
    int8_t complete = was->transaction_status == TRANSACTION_PREPARE_COMMIT ? TRANSACTION_COMPLETE_COMMIT
                                                                            : TRANSACTION_COMPLETE_ABORT;

    ASSERT(!is_ending(was->transaction_status) || state->transaction_status == complete);
    /* A producer whose epochs are used up gets a new id. That may equal its old id if a client has forged the
     * stored record. */
    ASSERT(state->producer_id != was->producer_id || state->producer_epoch >= was->producer_epoch ||
           was->producer_epoch >= INT16_MAX - 1);
    ASSERT(!is_idle(state->transaction_status) || state->transaction_partitions.n <= 0);
    ASSERT(is_ending(state->transaction_status) || list_empty(&t->waiting));
}

void transactions_appended(void *core, struct step_effects *fx, enum err err, struct step_time now)
{
    struct transactions *ts = core;

    if (err) {
        handle_failed_append(ts, fx, err, now);
        return;
    }
    for (int32_t i = 0; i < fx->records.n; i++) {
        struct TransactionLogValue was;
        struct transaction *t;
        ASSERT(!apply_record(ts, fx->records.v[i].key, fx->records.v[i].value,
                             owner_of_step_record(&fx->records.v[i]), &t, &was));
        if (!t)
            continue;
        if (is_ending(t->state.transaction_status))
            add_marker_task(fx, t);
        else
            list_take(&fx->again, &t->waiting);
        assert_transition_valid(t, &was);
        schedule_deadline(ts, t, now, now.ms);
    }
}

/* ---- Requests and markers ---- */

void transactions_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx)
{
    struct transactions *ts = core;
    struct step s = {.ts = ts, .now = now, .fx = fx};

    switch (r->api) {
    case API_InitProducerId:
        s.user = r->user;
        transaction_init_producer(&s, r);
        break;
    case API_AddPartitionsToTxn:
        transaction_add_partitions(&s, r);
        break;
    case API_EndTxn:
        s.user = r->user;
        transaction_end(&s, r);
        break;
    case API_ListTransactions:
        transactions_list(&s, r);
        break;
    case API_ListOwned:
        transactions_list_owned(&s, r);
        break;
    case API_RemoveOwned:
        transactions_remove_owned(&s, r);
        break;
    case API_DescribeTransactions:
        transactions_describe(&s, r);
        break;
    default:
        ASSERT(!"an API of transactions");
    }
}

void transactions_on_markers_written(struct transactions *ts, struct slice transactional_id,
                                     int64_t producer_id, int16_t epoch, struct step_time now,
                                     struct step_effects *fx)
{
    struct step s = {.ts = ts, .now = now, .fx = fx};
    struct transaction *t = transaction_find(ts, transactional_id);

    const bool is_same_producer =
        t && t->state.producer_id == producer_id && t->state.producer_epoch == epoch;

    if (!is_same_producer || !is_ending(t->state.transaction_status))
        return; /* a duplicate report */
    t->marked = true;
    transaction_complete(&s, t);
}
