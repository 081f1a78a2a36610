/* `weir transactions`: lists and describes transactions, and aborts those that hang.
 *
 * A transaction hangs if it is still open in a partition but no coordinator knows it any more. Consumers with
 * read_committed can't read past it. `find-hanging` lists such transactions, and `abort` writes the missing
 * marker. */
#include "proto/schema/DescribeProducers.h"
#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/ListTransactions.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/WriteTxnMarkers.h"
#include "tools/cli/commands.h"
#include "tools/groups/groups.h"

/* clang-format off */
const struct flag flags_transactions[] = {
    ACTION("list", "list the transactional ids and their states"),
    ACTION("describe", "show the state and the partitions of one transactional id"),
    ACTION("describe-producers", "show the producers that a partition knows, and their open transactions"),
    ACTION("find-hanging", "find open transactions that their coordinator doesn't know any more"),
    ACTION("abort", "abort a hanging transaction in one partition"),
    ACTION("forceTerminateTransaction", "abort the open transaction of a transactional id, and fence its producer"),
    {"transactional-id", 0, FLAG_TEXT, "ID", NULL, NULL, "describe, forceTerminateTransaction: the transactional id"},
    {"transactionalId", 0, FLAG_TEXT, "ID", NULL, NULL, "another name of --transactional-id"},
    {"duration-filter", 0, FLAG_NUMBER, "MS", "-1", NULL, "list: only transactions that have been open for longer than this"},
    {"transactional-id-pattern", 0, FLAG_TEXT, "REGEX", NULL, NULL, "list: only transactional ids that match"},
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "describe-producers, find-hanging, abort: the topic"},
    {"partition", 0, FLAG_NUMBER, "N", NULL, NULL, "the partition of the topic"},
    {"broker-id", 0, FLAG_NUMBER, "ID", NULL, NULL, "describe-producers, find-hanging: query this broker, not the leaders"},
    {"max-transaction-timeout", 0, FLAG_NUMBER, "MINUTES", "15", NULL, "find-hanging: only transactions that have been open for longer than this"},
    {"start-offset", 0, FLAG_NUMBER, "OFFSET", NULL, NULL, "abort: the first offset of the transaction"},
    {"producer-id", 0, FLAG_NUMBER, "ID", NULL, NULL, "abort, for brokers before Kafka 3.0: the producer's id; replaces --start-offset"},
    {"producer-epoch", 0, FLAG_NUMBER, "N", NULL, NULL, "the epoch of that producer"},
    {"coordinator-epoch", 0, FLAG_NUMBER, "N", NULL, NULL, "the epoch of the coordinator"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { COORDINATOR_OF_TRANSACTIONS = 1, FENCE_TIMEOUT_MS = 30000, MINUTE_MS = 60000 };

typedef struct DescribeProducersResponse_ProducerState producer;
typedef struct DescribeTransactionsResponse_TransactionState description;

typedef struct DescribeProducersResponse_PartitionResponse producers;
typedef VECTOR(struct client_call *) calls;

/* A transaction that is open in a partition. */
struct open_transaction {
    struct slice topic;
    int32_t partition;
    const producer *producer;
};
typedef VECTOR(struct open_transaction) open_transactions;

/* ---- list ---- */

/* Sends ListTransactions to each broker, and adds the calls to `out`. If n > 0, only the transactions of
 * these producers are listed. Returns true if all calls have succeeded. */
static bool transactions_list(struct tool *t, int64_t *producer_ids, int n, calls *out)
{
    const struct MetadataResponse *m = session_list_brokers(t);
    struct ListTransactionsRequest *in = session_request(t, API_ListTransactions);
    const char *pattern = flag_text(&t->flags, "transactional-id-pattern");

    if (!m)
        return false;
    in->producer_id_filters.v = producer_ids;
    in->producer_id_filters.n = n;
    in->duration_filter = flag_number(&t->flags, "duration-filter");
    in->transactional_id_pattern = pattern ? SLICE(pattern) : SLICE_NULL;
    each (broker, m->brokers)
        *vector_add(session_arena(t), out) =
            session_queue_call(t, client_node(broker->node_id), API_ListTransactions, in);
    session_wait(t);
    for (int i = 0; i < out->n && !t->ended; i++) {
        const struct ListTransactionsResponse *list = tool_response_or_fail(t, out->v[i]);

        if (list && list->error_code && !coordinator_retry_if_unavailable(t, list->error_code))
            tool_fail(t, "the transactions can't be listed: %s",
                      tool_error_text(t, list->error_code, SLICE_NULL));
    }
    return !t->ended;
}

static void print_transaction_list(struct tool *t)
{
    static const struct column columns[] = {COLUMN("TransactionalId", "{transactionalId}"),
                                            COLUMN("Coordinator", "{coordinator}"),
                                            COLUMN("ProducerId", "{producerId}"),
                                            COLUMN("TransactionState", "{transactionState}"),
                                            {0}};
    static const struct layout layout = {.columns = columns, .padding = PAD_TABS};
    calls lists = {0};
    struct rows *r = &t->rows;

    if (!transactions_list(t, NULL, 0, &lists))
        return;
    rows_begin(r, NULL, &layout);
    each_value (list, lists) {
        const struct ListTransactionsResponse *out = list->out;

        each (transaction_state, out->transaction_states) {
            row_begin(r, NULL);
            row_text(r, "transactionalId", transaction_state->transactional_id);
            row_int(r, "coordinator", list->route.node);
            row_int(r, "producerId", transaction_state->producer_id);
            row_text(r, "transactionState", transaction_state->transaction_state);
            row_end(r);
        }
    }
    rows_end(r);
}

/* ---- describe, forceTerminateTransaction ---- */

/* Sets *to to the coordinator of a transactional id. Returns false after printing an error or scheduling a
 * retry. */
static bool coordinator_find(struct tool *t, struct slice id, struct client_route *to)
{
    struct FindCoordinatorRequest *in = session_request(t, API_FindCoordinator);

    in->key_type = COORDINATOR_OF_TRANSACTIONS;
    in->coordinator_keys.v = &id;
    in->coordinator_keys.n = 1;
    struct client_call *call = session_try(t, client_any(), API_FindCoordinator, in);
    const struct FindCoordinatorResponse *out = tool_response_or_fail(t, call);
    if (!out || !tool_response_check(t, call, out->coordinators.n == 1) ||
        coordinator_retry_if_unavailable(t, out->coordinators.v[0].error_code))
        return false;
    if (out->coordinators.v[0].error_code)
        tool_fail(
            t, "%.*s has no coordinator: %s", STR(id),
            tool_error_text(t, out->coordinators.v[0].error_code, out->coordinators.v[0].error_message));
    *to = client_node(out->coordinators.v[0].node_id);
    return !t->ended;
}

static struct client_call *queue_describe_transaction(struct tool *t, struct client_route to,
                                                      struct slice *id)
{
    struct DescribeTransactionsRequest *in = session_request(t, API_DescribeTransactions);

    in->transactional_ids.v = id;
    in->transactional_ids.n = 1;
    return session_queue_call(t, to, API_DescribeTransactions, in);
}

static struct slice partitions_text(struct tool *t, const description *d)
{
    const char *text = "";

    each (topic, d->topics)
        each_value (partition, topic->partitions)
            text =
                arena_printf(&t->arena, "%s%s%.*s-%d", text, *text ? "," : "", STR(topic->topic), partition);
    return SLICE(text);
}

static void describe_transaction(struct tool *t)
{
    static const struct column columns[] = {
        COLUMN("CoordinatorId", "{coordinatorId}"),
        COLUMN("TransactionalId", "{transactionalId}"),
        COLUMN("ProducerId", "{producerId}"),
        COLUMN("ProducerEpoch", "{producerEpoch}"),
        COLUMN("TransactionState", "{transactionState}"),
        COLUMN("TransactionTimeoutMs", "{transactionTimeoutMs}"),
        COLUMN("CurrentTransactionStartTimeMs", "{currentTransactionStartTimeMs|None}"),
        COLUMN("TransactionDurationMs", "{transactionDurationMs|None}"),
        COLUMN("TopicPartitions", "{topicPartitions}"),
        {0}};
    static const struct layout layout = {.columns = columns, .padding = PAD_TABS};
    struct slice id = SLICE(flag_text(&t->flags, "transactional-id"));
    struct client_route to;
    struct rows *r = &t->rows;

    if (!coordinator_find(t, id, &to))
        return;
    struct client_call *call = queue_describe_transaction(t, to, &id);
    session_wait(t);
    const struct DescribeTransactionsResponse *out = tool_response_or_fail(t, call);
    if (!out || !tool_response_check(t, call, out->transaction_states.n == 1))
        return;
    const description *d = &out->transaction_states.v[0];
    if (coordinator_retry_if_unavailable(t, d->error_code))
        return;
    if (d->error_code) {
        tool_fail(t, "%.*s can't be described: %s", STR(id), tool_error_text(t, d->error_code, SLICE_NULL));
        return;
    }
    bool begun = d->transaction_start_time_ms >= 0;
    rows_begin(r, NULL, &layout);
    row_begin(r, NULL);
    row_int(r, "coordinatorId", to.node);
    row_text(r, "transactionalId", id);
    row_int(r, "producerId", d->producer_id);
    row_int(r, "producerEpoch", d->producer_epoch);
    row_text(r, "transactionState", d->transaction_state);
    row_int(r, "transactionTimeoutMs", d->transaction_timeout_ms);
    row_optional(r, "currentTransactionStartTimeMs", begun, d->transaction_start_time_ms);
    row_optional(r, "transactionDurationMs", begun, io_wall_ms(t->io) - d->transaction_start_time_ms);
    row_text(r, "topicPartitions", partitions_text(t, d));
    row_end(r);
    rows_end(r);
}

/* Ends a transaction by starting a new producer with the same transactional id. That makes the coordinator
 * abort the open transaction and fence the old producer. */
static void force_terminate(struct tool *t)
{
    struct slice id = SLICE(flag_text(&t->flags, "transactional-id"));
    struct InitProducerIdRequest *in = session_request(t, API_InitProducerId);
    struct client_route to;

    if (!coordinator_find(t, id, &to))
        return;
    in->transactional_id = id;
    in->transaction_timeout_ms = FENCE_TIMEOUT_MS;
    const struct InitProducerIdResponse *out = session_send(t, to, API_InitProducerId, in);
    if (!out || coordinator_retry_if_unavailable(t, out->error_code))
        return;
    /* The coordinator gives this error until it has finished the abort. */
    if (err_of_wire(out->error_code) == E_CONCURRENT_TRANSACTIONS && session_schedule_retry(t))
        return;
    if (out->error_code)
        tool_fail(t, "the transaction of %.*s can't be ended: %s", STR(id),
                  tool_error_text(t, out->error_code, SLICE_NULL));
}

/* ---- describe-producers ---- */

/* Queues DescribeProducers for one partition. The request goes to --broker-id, or else to `leader`. If
 * `leader` is -1, the client looks the leader up. */
static struct client_call *queue_describe_producers(struct tool *t, struct slice topic, int32_t partition,
                                                    int32_t leader)
{
    struct DescribeProducersRequest *in = session_request(t, API_DescribeProducers);
    int32_t node = flag_given(&t->flags, "broker-id") ? (int32_t)flag_number(&t->flags, "broker-id") : leader;
    int32_t *index = arena_alloc(session_arena(t), sizeof(*index));

    *index = partition;
    PROTO_ARRAY_NEW(session_arena(t), DescribeProducersRequest_TopicRequest, in->topics, 1);
    in->topics.v[0].name = topic;
    in->topics.v[0].partition_indexes.v = index;
    in->topics.v[0].partition_indexes.n = 1;
    return session_queue_call(t, node >= 0 ? client_node(node) : client_leader(topic, partition),
                              API_DescribeProducers, in);
}

/* Returns the partition that a call of queue_describe_producers() is about, without a producer. */
static struct open_transaction partition_of_call(const struct client_call *call)
{
    const struct DescribeProducersRequest *in = call->in;

    return (struct open_transaction){.topic = in->topics.v[0].name,
                                     .partition = in->topics.v[0].partition_indexes.v[0]};
}

/* Returns the producers in the response to such a call, or NULL after printing an error or scheduling a
 * retry. */
static const producers *producers_response(struct tool *t, const struct client_call *call)
{
    const struct DescribeProducersResponse *out = tool_response_or_fail(t, call);
    const struct open_transaction of = partition_of_call(call);

    if (!out || !tool_response_check(t, call, out->topics.n == 1 && out->topics.v[0].partitions.n == 1))
        return NULL;
    const producers *p = &out->topics.v[0].partitions.v[0];
    if (!flag_given(&t->flags, "broker-id") && session_retry_if_leader_moved(t, p->error_code))
        return NULL;
    if (p->error_code) {
        tool_fail(t, "the producers of %.*s-%d can't be described: %s", STR(of.topic), of.partition,
                  tool_error_text(t, p->error_code, p->error_message));
        return NULL;
    }
    return p;
}

/* Reads the producers of the partition that --topic and --partition name. Returns NULL as
 * producers_response() does. */
static const producers *producers_read(struct tool *t)
{
    struct client_call *call = queue_describe_producers(t, SLICE(flag_text(&t->flags, "topic")),
                                                        (int32_t)flag_number(&t->flags, "partition"), -1);

    session_wait(t);
    return producers_response(t, call);
}

static void describe_producers(struct tool *t)
{
    static const struct column columns[] = {
        COLUMN("ProducerId", "{producerId}"),
        COLUMN("ProducerEpoch", "{producerEpoch}"),
        COLUMN("LatestCoordinatorEpoch", "{latestCoordinatorEpoch}"),
        COLUMN("LastSequence", "{lastSequence}"),
        COLUMN("LastTimestamp", "{lastTimestamp}"),
        COLUMN("CurrentTransactionStartOffset", "{currentTransactionStartOffset|None}"),
        {0}};
    static const struct layout layout = {.columns = columns, .padding = PAD_TABS};
    const producers *out = producers_read(t);
    struct rows *r = &t->rows;

    if (!out)
        return;
    rows_begin(r, NULL, &layout);
    each (p, out->active_producers) {
        row_begin(r, NULL);
        row_int(r, "producerId", p->producer_id);
        row_int(r, "producerEpoch", p->producer_epoch);
        row_int(r, "latestCoordinatorEpoch", p->coordinator_epoch);
        row_int(r, "lastSequence", p->last_sequence);
        row_int(r, "lastTimestamp", p->last_timestamp);
        row_optional(r, "currentTransactionStartOffset", p->current_txn_start_offset >= 0,
                     p->current_txn_start_offset);
        row_end(r);
    }
    rows_end(r);
}

/* ---- abort ---- */

/* Finds the producer whose transaction begins at --start-offset. Brokers before Kafka 3.0 can't describe
 * producers, so the flags may give the producer instead. Returns false after printing an error or scheduling
 * a retry. */
static bool find_producer_to_abort(struct tool *t, producer *out)
{
    int64_t start = flag_number(&t->flags, "start-offset");

    if (!flag_given(&t->flags, "start-offset")) {
        *out = (producer){.producer_id = flag_number(&t->flags, "producer-id"),
                          .producer_epoch = (int32_t)flag_number(&t->flags, "producer-epoch"),
                          .coordinator_epoch = (int32_t)flag_number(&t->flags, "coordinator-epoch")};
        return true;
    }
    const producers *in = producers_read(t);
    if (!in)
        return false;
    each (active, in->active_producers)
        if (active->current_txn_start_offset == start) {
            *out = *active;
            return true;
        }
    tool_fail(t, "no open transaction begins at offset %lld of %s-%d", (long long)start,
              flag_text(&t->flags, "topic"), (int)flag_number(&t->flags, "partition"));
    return false;
}

/* Aborts a hanging transaction by sending the partition's leader the abort marker, as a coordinator would. */
static void abort_transaction(struct tool *t)
{
    struct WriteTxnMarkersRequest *in = session_request(t, API_WriteTxnMarkers);
    struct slice topic = SLICE(flag_text(&t->flags, "topic"));
    int32_t partition = (int32_t)flag_number(&t->flags, "partition");
    producer p;

    if (!find_producer_to_abort(t, &p))
        return;
    PROTO_ARRAY_NEW(session_arena(t), WriteTxnMarkersRequest_WritableTxnMarker, in->markers, 1);
    struct WriteTxnMarkersRequest_WritableTxnMarker *marker = &in->markers.v[0];
    marker->producer_id = p.producer_id;
    marker->producer_epoch = (int16_t)p.producer_epoch;
    /* The epoch is -1 if the partition has no marker of this producer. Use 0 then, which is too low to fence
     * any later marker. */
    marker->coordinator_epoch = max(p.coordinator_epoch, 0);
    PROTO_ARRAY_NEW(session_arena(t), WriteTxnMarkersRequest_WritableTxnMarkerTopic, marker->topics, 1);
    marker->topics.v[0].name = topic;
    marker->topics.v[0].partition_indexes.v = &partition;
    marker->topics.v[0].partition_indexes.n = 1;
    const struct WriteTxnMarkersResponse *out =
        session_send(t, client_leader(topic, partition), API_WriteTxnMarkers, in);
    if (!out)
        return;
    each (written, out->markers)
        each (of_topic, written->topics)
            each (result, of_topic->partitions)
                if (result->error_code && !session_retry_if_leader_moved(t, result->error_code))
                    tool_fail(t, "the transaction can't be aborted: %s",
                              tool_error_text(t, result->error_code, SLICE_NULL));
}

/* ---- find-hanging ---- */

/* Reads the metadata of --topic, or of all topics. Returns NULL after printing an error. */
static const struct MetadataResponse *topics_read(struct tool *t)
{
    const struct MetadataResponse *m = session_list_topics(t, flag_text(&t->flags, "topic"));

    if (!m)
        return NULL;
    each (topic, m->topics)
        if (topic->error_code)
            tool_fail(t, "topic %.*s: %s", STR(topic->name),
                      tool_error_text(t, topic->error_code, SLICE_NULL));
    return t->ended ? NULL : m;
}

/* Returns true unless --partition names another partition, or --broker-id a broker that has no replica of
 * it. */
static bool matches_partition_flags(struct tool *t,
                                    const struct MetadataResponse_MetadataResponsePartition *p)
{
    if (flag_given(&t->flags, "partition") && p->partition_index != flag_number(&t->flags, "partition"))
        return false;
    each_value (replica_node, p->replica_nodes)
        if (replica_node == flag_number(&t->flags, "broker-id"))
            return true;
    return !flag_given(&t->flags, "broker-id");
}

/* Finds the transactions that have been open for so long that they may hang. */
static bool find_old_transactions(struct tool *t, const struct MetadataResponse *m, open_transactions *out)
{
    int64_t before = io_wall_ms(t->io) - flag_number(&t->flags, "max-transaction-timeout") * MINUTE_MS;
    calls partitions = {0};

    each (topic, m->topics)
        each (p, topic->partitions)
            if (matches_partition_flags(t, p))
                *vector_add(session_arena(t), &partitions) =
                    queue_describe_producers(t, topic->name, p->partition_index, p->leader_id);
    session_wait(t);
    for (int i = 0; i < partitions.n && !t->ended; i++) {
        const producers *in = producers_response(t, partitions.v[i]);
        struct open_transaction open = partition_of_call(partitions.v[i]);

        for (int k = 0; in && k < in->active_producers.n; k++) {
            open.producer = &in->active_producers.v[k];
            if (open.producer->current_txn_start_offset >= 0 && open.producer->last_timestamp < before)
                *vector_add(session_arena(t), out) = open;
        }
    }
    return !t->ended;
}

/* Asks the coordinators to describe the transactions of these producers. A partition knows only producer ids,
 * so ListTransactions first finds their transactional ids. Returns true if all calls in `out` have a
 * response. */
static bool describe_old_transactions(struct tool *t, const open_transactions *suspects, calls *out)
{
    int64_t *ids = arena_array(session_arena(t), int64_t, suspects->n);
    calls lists = {0};

    for (int i = 0; i < suspects->n; i++)
        ids[i] = suspects->v[i].producer->producer_id;
    if (!transactions_list(t, ids, suspects->n, &lists))
        return false;
    each_value (list, lists) {
        const struct ListTransactionsResponse *listed = list->out;

        each (transaction_state, listed->transaction_states)
            *vector_add(session_arena(t), out) =
                queue_describe_transaction(t, list->route, &transaction_state->transactional_id);
    }
    session_wait(t);
    for (int i = 0; i < out->n; i++)
        if (!tool_response_or_fail(t, out->v[i]))
            return false;
    return true;
}

/* True if the coordinator lists this partition in the producer's transaction, so it will write the marker
 * there. */
static bool is_known_to_coordinator(const calls *described, const struct open_transaction *open)
{
    each_value (call, *described) {
        const struct DescribeTransactionsResponse *out = call->out;

        each (transaction, out->transaction_states) {
            if (transaction->producer_id != open->producer->producer_id)
                continue;
            each (topic, transaction->topics)
                each_value (partition, topic->partitions)
                    if (slice_eq(topic->topic, open->topic) && partition == open->partition)
                        return true;
        }
    }
    return false;
}

static void find_hanging(struct tool *t)
{
    static const struct column columns[] = {COLUMN("Topic", "{topic}"),
                                            COLUMN("Partition", "{partition}"),
                                            COLUMN("ProducerId", "{producerId}"),
                                            COLUMN("ProducerEpoch", "{producerEpoch}"),
                                            COLUMN("CoordinatorEpoch", "{coordinatorEpoch}"),
                                            COLUMN("StartOffset", "{startOffset}"),
                                            COLUMN("LastTimestamp", "{lastTimestamp}"),
                                            COLUMN("Duration(min)", "{duration}"),
                                            {0}};
    static const struct layout layout = {.columns = columns, .padding = PAD_TABS};
    const struct MetadataResponse *m = topics_read(t);
    open_transactions suspects = {0};
    calls described = {0};
    struct rows *r = &t->rows;

    if (!m || !find_old_transactions(t, m, &suspects) ||
        (suspects.n && !describe_old_transactions(t, &suspects, &described)))
        return;
    rows_begin(r, NULL, &layout);
    each (suspect, suspects) {
        const producer *p = suspect->producer;

        if (is_known_to_coordinator(&described, suspect))
            continue;
        row_begin(r, NULL);
        row_text(r, "topic", suspect->topic);
        row_int(r, "partition", suspect->partition);
        row_int(r, "producerId", p->producer_id);
        row_int(r, "producerEpoch", p->producer_epoch);
        row_int(r, "coordinatorEpoch", p->coordinator_epoch);
        row_int(r, "startOffset", p->current_txn_start_offset);
        row_int(r, "lastTimestamp", p->last_timestamp);
        row_int(r, "duration", (io_wall_ms(t->io) - p->last_timestamp) / MINUTE_MS);
        row_end(r);
    }
    rows_end(r);
}

/* ---- The command ---- */

static const struct action {
    const char *name;
    const char *needs[3]; /* the flags that it requires */
    void (*run)(struct tool *t);
} actions[] = {
    {"list", {NULL}, print_transaction_list},
    {"describe", {"transactional-id"}, describe_transaction},
    {"describe-producers", {"topic", "partition"}, describe_producers},
    {"find-hanging", {NULL}, find_hanging},
    {"abort", {"topic", "partition"}, abort_transaction},
    {"forceTerminateTransaction", {"transactional-id"}, force_terminate},
};

/* Checks that an action has all flags that it needs. */
static void action_flags_check(struct tool *t, const struct action *a)
{
    const struct flags *f = &t->flags;
    const bool has_start = flag_given(f, "start-offset");
    const bool has_topic = flag_given(f, "topic");
    const bool has_producer =
        flag_given(f, "producer-id") && flag_given(f, "producer-epoch") && flag_given(f, "coordinator-epoch");

    for (const char *const *flag = a->needs; *flag; flag++)
        if (!flag_given(f, *flag)) {
            tool_usage(t, "%s needs --%s", a->name, *flag);
            return;
        }
    if (strcmp(a->name, "abort") == 0 && !has_start && !has_producer)
        tool_usage(t, "abort needs --start-offset; for brokers before Kafka 3.0 it needs --producer-id, "
                      "--producer-epoch and --coordinator-epoch");
    else if (strcmp(a->name, "find-hanging") == 0 && !has_topic && !flag_given(f, "broker-id"))
        tool_usage(
            t, "find-hanging needs --topic or --broker-id, because it sends a request for each partition");
    else if (flag_given(f, "partition") && !has_topic)
        tool_usage(t, "--partition needs --topic");
}

void cmd_transactions(struct tool *t)
{
    flag_apply_alias(&t->flags, "transactionalId", "transactional-id");
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
        if (strcmp(actions[i].name, tool_first_argument(t)) == 0) {
            action_flags_check(t, &actions[i]);
            if (t->ended || !session_begin(t))
                return;
            do
                actions[i].run(t);
            while (session_should_repeat(t));
            return;
        }
    tool_usage(t, "transactions takes one of list, describe, describe-producers, find-hanging, abort, "
                  "forceTerminateTransaction");
}
