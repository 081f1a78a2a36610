/* `weir transactions`: lists and describes transactions, and aborts those that hang.
 *
 * A transaction hangs if it is still open in a partition but no coordinator knows it any more. Consumers with
 * read_committed can't read past it. `find-hanging` lists such transactions, and `abort` writes the missing
 * marker. */
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/groups/groups.h"
#include <ctype.h>

/* clang-format off */
const struct flag flags_transactions[] = {
    {"transactional-id", 0, FLAG_TEXT, "ID", NULL, NULL, "describe, forceTerminateTransaction: the transactional id"},
    {"transactionalId", 0, FLAG_TEXT, "ID", NULL, NULL, "the same"},
    {"duration-filter", 0, FLAG_NUMBER, "MS", "-1", NULL, "list: only transactions that have been open for longer than this"},
    {"transactional-id-pattern", 0, FLAG_TEXT, "REGEX", NULL, NULL, "list: only transactional ids that match"},
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "describe-producers, find-hanging, abort: the topic"},
    {"partition", 0, FLAG_NUMBER, "N", NULL, NULL, "the partition of the topic"},
    {"broker-id", 0, FLAG_NUMBER, "ID", NULL, NULL, "describe-producers, find-hanging: ask this broker, not the leaders"},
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

/* A partition, and what its producers do. */
struct asked {
    struct slice topic;
    int32_t partition;
    struct client_call *call;
};

/* A transaction that is open in a partition. */
struct open_transaction {
    const struct asked *at;
    const producer *producer;
};

struct transactions {
    struct slice id;
    struct client_call *metadata, *call;
    struct client_call **calls; /* one for each broker, or for each transactional id */
    int n_calls;
    struct asked *asked;
    int n_asked;
    struct open_transaction *open;
    int n_open;
};

/* ---- Output: a table with Kafka's headings, or JSON ---- */

struct listing {
    struct tool *t;
    const char *const *headings; /* in JSON they begin with a small letter */
    int columns, n;
    struct table table;
    struct json json;
};

static void listing_begin(struct listing *r, struct tool *t, const char *const *headings)
{
    *r = (struct listing){.t = t, .headings = headings, .json = tool_json(t)};
    while (headings[r->columns])
        r->columns++;
    table_init(&r->table, t->heap, r->columns);
    for (int i = 0; i < r->columns; i++)
        table_cell(&r->table, "%s", headings[i]);
    if (t->json)
        json_open(&r->json, NULL, '[');
}

static const char *field_begin(struct listing *r)
{
    const char *heading = r->headings[r->n % r->columns];
    char *name = arena_str(&r->t->arena, slice_of(heading, strcspn(heading, "(")));

    if (r->n++ % r->columns == 0)
        json_open(&r->json, NULL, '{');
    name[0] = (char)tolower(name[0]);
    return name;
}

static void field_end(struct listing *r)
{
    if (r->n % r->columns == 0)
        json_close(&r->json, '}');
}

static void listing_text(struct listing *r, struct slice text)
{
    if (r->t->json) {
        json_text(&r->json, field_begin(r), text);
        field_end(r);
    } else {
        table_cell(&r->table, "%.*s", (int)text.len, text.p);
    }
}

static void rows_int(struct listing *r, int64_t number)
{
    if (r->t->json) {
        json_int(&r->json, field_begin(r), number);
        field_end(r);
    } else {
        table_cell(&r->table, "%lld", (long long)number);
    }
}

/* `there` is false: there is no such number. */
static void rows_maybe(struct listing *r, bool there, int64_t number)
{
    if (there)
        rows_int(r, number);
    else
        listing_text(r, r->t->json ? SLICE_NULL : SLICE("None"));
}

static void listing_end(struct listing *r)
{
    if (r->t->json) {
        json_close(&r->json, ']');
        bytes_printf(&r->t->out, "\n");
    } else {
        screen_table_tabs(r->t, &r->table);
    }
    table_drop(&r->table);
}

/* ---- list ---- */

static void brokers_ask(struct tool *t)
{
    struct transactions *s = t->state;
    struct MetadataRequest *in = tool_request(t, API_Metadata);

    in->topics.n = 0;
    in->allow_auto_topic_creation = false;
    s->metadata = tool_ask(t, client_any(), API_Metadata, in);
}

/* Asks each broker for the transactions that it coordinates. n is 0: of all producers. */
static void transactions_ask(struct tool *t, const struct MetadataResponse *m, int64_t *producer_ids, int n)
{
    struct transactions *s = t->state;
    const char *pattern = flag_text(&t->flags, "transactional-id-pattern");

    s->calls = arena_alloc(&t->arena, ((size_t)m->brokers.n + 1) * sizeof(struct client_call *));
    s->n_calls = 0;
    for (int i = 0; i < m->brokers.n; i++) {
        struct ListTransactionsRequest *in = tool_request(t, API_ListTransactions);

        in->producer_id_filters.v = producer_ids;
        in->producer_id_filters.n = n;
        in->duration_filter = flag_number(&t->flags, "duration-filter");
        in->transactional_id_pattern = pattern ? SLICE(pattern) : SLICE_NULL;
        s->calls[s->n_calls++] = tool_ask(t, client_node(m->brokers.v[i].node_id), API_ListTransactions, in);
    }
}

/* NULL: it failed, or the steps begin again. */
static const struct ListTransactionsResponse *listed(struct tool *t, const struct client_call *call)
{
    const struct ListTransactionsResponse *out = tool_answer(t, call);

    if (!out || coordinator_retry(t, out->error_code))
        return NULL;
    if (out->error_code) {
        tool_fail(t, "the transactions can't be listed: %s", tool_error(t, out->error_code, SLICE_NULL));
        return NULL;
    }
    return out;
}

static void list_ask(struct tool *t)
{
    const struct transactions *s = t->state;
    const struct MetadataResponse *m = tool_answer(t, s->metadata);

    if (m)
        transactions_ask(t, m, NULL, 0);
}

static void list_print(struct tool *t)
{
    static const char *const headings[] = {"TransactionalId", "Coordinator", "ProducerId", "TransactionState",
                                           NULL};
    const struct transactions *s = t->state;
    struct listing rows;

    for (int i = 0; i < s->n_calls; i++)
        if (!listed(t, s->calls[i]))
            return;
    listing_begin(&rows, t, headings);
    for (int i = 0; i < s->n_calls; i++) {
        const struct ListTransactionsResponse *out = s->calls[i]->out;

        for (int k = 0; k < out->transaction_states.n; k++) {
            listing_text(&rows, out->transaction_states.v[k].transactional_id);
            rows_int(&rows, s->calls[i]->route.node);
            rows_int(&rows, out->transaction_states.v[k].producer_id);
            listing_text(&rows, out->transaction_states.v[k].transaction_state);
        }
    }
    listing_end(&rows);
}

/* ---- describe, forceTerminateTransaction ---- */

static void coordinator_ask(struct tool *t)
{
    struct transactions *s = t->state;
    struct FindCoordinatorRequest *in = tool_request(t, API_FindCoordinator);

    in->key_type = COORDINATOR_OF_TRANSACTIONS;
    in->coordinator_keys.v = &s->id;
    in->coordinator_keys.n = 1;
    s->call = tool_ask(t, client_any(), API_FindCoordinator, in);
}

/* Returns true if the coordinator is known, and sets *to. */
static bool coordinator_found(struct tool *t, struct client_route *to)
{
    const struct transactions *s = t->state;
    const struct FindCoordinatorResponse *out = tool_answer(t, s->call);

    if (!out || !tool_answer_fits(t, s->call, out->coordinators.n == 1) ||
        coordinator_retry(t, out->coordinators.v[0].error_code))
        return false;
    if (out->coordinators.v[0].error_code)
        tool_fail(t, "%.*s has no coordinator: %s", (int)s->id.len, s->id.p,
                  tool_error(t, out->coordinators.v[0].error_code, out->coordinators.v[0].error_message));
    *to = client_node(out->coordinators.v[0].node_id);
    return !t->ended;
}

static struct client_call *description_ask(struct tool *t, struct client_route to, struct slice *id)
{
    struct DescribeTransactionsRequest *in = tool_request(t, API_DescribeTransactions);

    in->transactional_ids.v = id;
    in->transactional_ids.n = 1;
    return tool_ask(t, to, API_DescribeTransactions, in);
}

static void describe_ask(struct tool *t)
{
    struct transactions *s = t->state;
    struct client_route to;

    if (coordinator_found(t, &to))
        s->call = description_ask(t, to, &s->id);
}

static struct slice partitions_text(struct tool *t, const description *d)
{
    const char *text = "";

    for (int i = 0; i < d->topics.n; i++)
        for (int k = 0; k < d->topics.v[i].partitions.n; k++)
            text =
                arena_printf(&t->arena, "%s%s%.*s-%d", text, *text ? "," : "", (int)d->topics.v[i].topic.len,
                             d->topics.v[i].topic.p, d->topics.v[i].partitions.v[k]);
    return SLICE(text);
}

static void describe_print(struct tool *t)
{
    static const char *const headings[] = {"CoordinatorId",
                                           "TransactionalId",
                                           "ProducerId",
                                           "ProducerEpoch",
                                           "TransactionState",
                                           "TransactionTimeoutMs",
                                           "CurrentTransactionStartTimeMs",
                                           "TransactionDurationMs",
                                           "TopicPartitions",
                                           NULL};
    const struct transactions *s = t->state;
    const struct DescribeTransactionsResponse *out = tool_answer(t, s->call);
    const description *d = out ? out->transaction_states.v : NULL;
    struct listing rows;

    if (!out || !tool_answer_fits(t, s->call, out->transaction_states.n == 1) ||
        coordinator_retry(t, d->error_code))
        return;
    if (d->error_code) {
        tool_fail(t, "%.*s can't be described: %s", (int)s->id.len, s->id.p,
                  tool_error(t, d->error_code, SLICE_NULL));
        return;
    }
    bool begun = d->transaction_start_time_ms >= 0;
    listing_begin(&rows, t, headings);
    rows_int(&rows, s->call->route.node);
    listing_text(&rows, s->id);
    rows_int(&rows, d->producer_id);
    rows_int(&rows, d->producer_epoch);
    listing_text(&rows, d->transaction_state);
    rows_int(&rows, d->transaction_timeout_ms);
    rows_maybe(&rows, begun, d->transaction_start_time_ms);
    rows_maybe(&rows, begun, io_wall_ms(t->io) - d->transaction_start_time_ms);
    listing_text(&rows, partitions_text(t, d));
    listing_end(&rows);
}

/* Starts a new producer with that transactional id. So the coordinator aborts the open transaction and fences
 * its producer. */
static void fence_ask(struct tool *t)
{
    struct transactions *s = t->state;
    struct InitProducerIdRequest *in = tool_request(t, API_InitProducerId);
    struct client_route to;

    if (!coordinator_found(t, &to))
        return;
    in->transactional_id = s->id;
    in->transaction_timeout_ms = FENCE_TIMEOUT_MS;
    s->call = tool_ask(t, to, API_InitProducerId, in);
}

static void fence_end(struct tool *t)
{
    const struct transactions *s = t->state;
    const struct InitProducerIdResponse *out = tool_answer(t, s->call);

    if (!out || coordinator_retry(t, out->error_code) ||
        (err_of_wire(out->error_code) == E_CONCURRENT_TRANSACTIONS && tool_retry(t)))
        return;
    if (out->error_code)
        tool_fail(t, "the transaction of %.*s can't be ended: %s", (int)s->id.len, s->id.p,
                  tool_error(t, out->error_code, SLICE_NULL));
}

/* ---- describe-producers ---- */

/* node -1: the leader. */
static void producers_ask(struct tool *t, struct slice topic, int32_t partition, int32_t node)
{
    struct transactions *s = t->state;
    struct DescribeProducersRequest *in = tool_request(t, API_DescribeProducers);
    struct asked *to = &s->asked[s->n_asked++];

    *to = (struct asked){.topic = topic, .partition = partition};
    PROTO_ARRAY_NEW(&t->arena, DescribeProducersRequest_TopicRequest, in->topics, 1);
    in->topics.v[0].name = topic;
    in->topics.v[0].partition_indexes.v = &to->partition;
    in->topics.v[0].partition_indexes.n = 1;
    to->call = tool_ask(t, node >= 0 ? client_node(node) : client_leader(topic, partition),
                        API_DescribeProducers, in);
}

/* Returns the answer for one partition. NULL after tool_fail(). */
static const struct DescribeProducersResponse_PartitionResponse *producers_answer(struct tool *t,
                                                                                  const struct asked *of)
{
    const struct DescribeProducersResponse *out = tool_answer(t, of->call);

    if (!out || !tool_answer_fits(t, of->call, out->topics.n == 1 && out->topics.v[0].partitions.n == 1))
        return NULL;
    const struct DescribeProducersResponse_PartitionResponse *p = &out->topics.v[0].partitions.v[0];
    if (p->error_code) {
        tool_fail(t, "the producers of %.*s-%d can't be described: %s", (int)of->topic.len, of->topic.p,
                  of->partition, tool_error(t, p->error_code, p->error_message));
        return NULL;
    }
    return p;
}

/* Asks for the producers of the partition that --topic and --partition name. */
static void partition_ask(struct tool *t)
{
    struct transactions *s = t->state;
    bool broker = flag_given(&t->flags, "broker-id");

    s->n_asked = 0;
    s->asked = arena_alloc(&t->arena, sizeof(*s->asked));
    producers_ask(t, SLICE(flag_text(&t->flags, "topic")), (int32_t)flag_number(&t->flags, "partition"),
                  broker ? (int32_t)flag_number(&t->flags, "broker-id") : -1);
}

static void producers_print(struct tool *t)
{
    static const char *const headings[] = {"ProducerId",
                                           "ProducerEpoch",
                                           "LatestCoordinatorEpoch",
                                           "LastSequence",
                                           "LastTimestamp",
                                           "CurrentTransactionStartOffset",
                                           NULL};
    const struct transactions *s = t->state;
    const struct DescribeProducersResponse_PartitionResponse *out = producers_answer(t, &s->asked[0]);
    struct listing rows;

    if (!out)
        return;
    listing_begin(&rows, t, headings);
    for (int i = 0; i < out->active_producers.n; i++) {
        const producer *p = &out->active_producers.v[i];

        rows_int(&rows, p->producer_id);
        rows_int(&rows, p->producer_epoch);
        rows_int(&rows, p->coordinator_epoch);
        rows_int(&rows, p->last_sequence);
        rows_int(&rows, p->last_timestamp);
        rows_maybe(&rows, p->current_txn_start_offset >= 0, p->current_txn_start_offset);
    }
    listing_end(&rows);
}

/* ---- abort ---- */

/* Finds the producer of the transaction to abort. false after tool_fail(). */
static bool aborted_producer(struct tool *t, producer *out)
{
    const struct transactions *s = t->state;
    int64_t start = flag_number(&t->flags, "start-offset");

    if (!flag_given(&t->flags, "start-offset")) {
        *out = (producer){.producer_id = flag_number(&t->flags, "producer-id"),
                          .producer_epoch = (int32_t)flag_number(&t->flags, "producer-epoch"),
                          .coordinator_epoch = (int32_t)flag_number(&t->flags, "coordinator-epoch")};
        return true;
    }
    const struct DescribeProducersResponse_PartitionResponse *in = producers_answer(t, &s->asked[0]);
    for (int i = 0; in && i < in->active_producers.n; i++)
        if (in->active_producers.v[i].current_txn_start_offset == start) {
            *out = in->active_producers.v[i];
            return true;
        }
    if (in)
        tool_fail(t, "no open transaction begins at offset %lld of %.*s-%d", (long long)start,
                  (int)s->asked[0].topic.len, s->asked[0].topic.p, s->asked[0].partition);
    return false;
}

static void marker_ask(struct tool *t)
{
    struct transactions *s = t->state;
    struct WriteTxnMarkersRequest *in = tool_request(t, API_WriteTxnMarkers);
    struct asked *at = &s->asked[0];
    producer p;

    if (!aborted_producer(t, &p))
        return;
    PROTO_ARRAY_NEW(&t->arena, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, 1);
    struct WriteTxnMarkersRequest_WritableTxnMarker *marker = &in->markers.v[0];
    marker->producer_id = p.producer_id;
    marker->producer_epoch = (int16_t)p.producer_epoch;
    /* -1: the partition has no marker of this producer. 0 is old enough that no later marker is refused. */
    marker->coordinator_epoch = p.coordinator_epoch < 0 ? 0 : p.coordinator_epoch;
    PROTO_ARRAY_NEW(&t->arena, WriteTxnMarkersRequest_WritableTxnMarkerTopic, marker->topics, 1);
    marker->topics.v[0].name = at->topic;
    marker->topics.v[0].partition_indexes.v = &at->partition;
    marker->topics.v[0].partition_indexes.n = 1;
    s->call = tool_ask(t, client_leader(at->topic, at->partition), API_WriteTxnMarkers, in);
}

static void marker_end(struct tool *t)
{
    const struct transactions *s = t->state;
    const struct WriteTxnMarkersResponse *out = tool_answer(t, s->call);

    for (int i = 0; out && i < out->markers.n; i++)
        for (int k = 0; k < out->markers.v[i].topics.n; k++)
            for (int j = 0; j < out->markers.v[i].topics.v[k].partitions.n; j++) {
                int16_t code = out->markers.v[i].topics.v[k].partitions.v[j].error_code;

                if (code)
                    tool_fail(t, "the transaction can't be aborted: %s", tool_error(t, code, SLICE_NULL));
            }
}

/* ---- find-hanging ---- */

static void topics_ask(struct tool *t)
{
    struct transactions *s = t->state;
    struct MetadataRequest *in = tool_request(t, API_Metadata);
    const char *topic = flag_text(&t->flags, "topic");

    in->allow_auto_topic_creation = false;
    in->topics.n = -1;
    if (topic) {
        PROTO_ARRAY_NEW(&t->arena, MetadataRequest_MetadataRequestTopic, in->topics, 1);
        in->topics.v[0].name = SLICE(topic);
    }
    s->metadata = tool_ask(t, client_any(), API_Metadata, in);
}

static bool is_searched(struct tool *t, const struct MetadataResponse_MetadataResponsePartition *p)
{
    if (flag_given(&t->flags, "partition") && p->partition_index != flag_number(&t->flags, "partition"))
        return false;
    for (int i = 0; i < p->replica_nodes.n; i++)
        if (p->replica_nodes.v[i] == flag_number(&t->flags, "broker-id"))
            return true;
    return !flag_given(&t->flags, "broker-id");
}

static void search_ask(struct tool *t)
{
    struct transactions *s = t->state;
    const struct MetadataResponse *m = tool_answer(t, s->metadata);
    bool broker = flag_given(&t->flags, "broker-id");
    size_t room = 0;

    for (int i = 0; m && i < m->topics.n; i++) {
        room += (size_t)m->topics.v[i].partitions.n;
        if (m->topics.v[i].error_code)
            tool_fail(t, "topic %.*s: %s", (int)m->topics.v[i].name.len, m->topics.v[i].name.p,
                      tool_error(t, m->topics.v[i].error_code, SLICE_NULL));
    }
    if (!m || t->ended)
        return;
    s->n_asked = 0;
    s->asked = arena_alloc(&t->arena, (room + 1) * sizeof(*s->asked));
    for (int i = 0; i < m->topics.n; i++)
        for (int k = 0; k < m->topics.v[i].partitions.n; k++)
            if (is_searched(t, &m->topics.v[i].partitions.v[k]))
                producers_ask(t, m->topics.v[i].name, m->topics.v[i].partitions.v[k].partition_index,
                              broker ? (int32_t)flag_number(&t->flags, "broker-id")
                                     : m->topics.v[i].partitions.v[k].leader_id);
}

/* Finds transactions that have been open for so long that they may hang, and asks for their transactional ids. */
static void suspects_ask(struct tool *t)
{
    struct transactions *s = t->state;
    int64_t before = io_wall_ms(t->io) - flag_number(&t->flags, "max-transaction-timeout") * MINUTE_MS;
    size_t room = 0;

    for (int i = 0; i < s->n_asked; i++) {
        const struct DescribeProducersResponse_PartitionResponse *p = producers_answer(t, &s->asked[i]);

        if (!p)
            return;
        room += (size_t)p->active_producers.n;
    }
    int64_t *ids = arena_alloc(&t->arena, (room + 1) * sizeof(*ids));
    s->open = arena_alloc(&t->arena, (room + 1) * sizeof(*s->open));
    s->n_open = s->n_calls = 0;
    for (int i = 0; i < s->n_asked; i++) {
        const struct DescribeProducersResponse_PartitionResponse *in = producers_answer(t, &s->asked[i]);

        for (int k = 0; k < in->active_producers.n; k++)
            if (in->active_producers.v[k].current_txn_start_offset >= 0 &&
                in->active_producers.v[k].last_timestamp < before) {
                ids[s->n_open] = in->active_producers.v[k].producer_id;
                s->open[s->n_open++] = (struct open_transaction){&s->asked[i], &in->active_producers.v[k]};
            }
    }
    if (s->n_open)
        transactions_ask(t, s->metadata->out, ids, s->n_open);
}

static void suspects_describe(struct tool *t)
{
    struct transactions *s = t->state;
    struct client_call **lists = s->calls;
    int n = s->n_calls;
    size_t room = 0;

    for (int i = 0; i < n; i++) {
        const struct ListTransactionsResponse *out = listed(t, lists[i]);

        if (!out)
            return;
        room += (size_t)out->transaction_states.n;
    }
    s->n_calls = 0;
    s->calls = arena_alloc(&t->arena, (room + 1) * sizeof(struct client_call *));
    for (int i = 0; i < n; i++) {
        const struct ListTransactionsResponse *out = lists[i]->out;

        for (int k = 0; k < out->transaction_states.n; k++)
            s->calls[s->n_calls++] =
                description_ask(t, lists[i]->route, &out->transaction_states.v[k].transactional_id);
    }
}

/* True if the coordinator knows the partition, so it will end the transaction there. */
static bool is_coordinated(const struct transactions *s, const struct open_transaction *open)
{
    for (int i = 0; i < s->n_calls; i++) {
        const struct DescribeTransactionsResponse *out = s->calls[i]->out;

        for (int d = 0; d < out->transaction_states.n; d++) {
            const description *of = &out->transaction_states.v[d];

            for (int k = 0; of->producer_id == open->producer->producer_id && k < of->topics.n; k++)
                for (int j = 0; j < of->topics.v[k].partitions.n; j++)
                    if (slice_eq(of->topics.v[k].topic, open->at->topic) &&
                        of->topics.v[k].partitions.v[j] == open->at->partition)
                        return true;
        }
    }
    return false;
}

static void hanging_print(struct tool *t)
{
    static const char *const headings[] = {"Topic",         "Partition",        "ProducerId",
                                           "ProducerEpoch", "CoordinatorEpoch", "StartOffset",
                                           "LastTimestamp", "Duration(min)",    NULL};
    const struct transactions *s = t->state;
    struct listing rows;

    for (int i = 0; i < s->n_calls; i++)
        if (!tool_answer(t, s->calls[i]))
            return;
    listing_begin(&rows, t, headings);
    for (int i = 0; i < s->n_open; i++) {
        const producer *p = s->open[i].producer;

        if (is_coordinated(s, &s->open[i]))
            continue;
        listing_text(&rows, s->open[i].at->topic);
        rows_int(&rows, s->open[i].at->partition);
        rows_int(&rows, p->producer_id);
        rows_int(&rows, p->producer_epoch);
        rows_int(&rows, p->coordinator_epoch);
        rows_int(&rows, p->current_txn_start_offset);
        rows_int(&rows, p->last_timestamp);
        rows_int(&rows, (io_wall_ms(t->io) - p->last_timestamp) / MINUTE_MS);
    }
    listing_end(&rows);
}

/* ---- The command ---- */

static const struct action {
    const char *name;
    const char *needs[3]; /* flags */
    tool_step steps[6];
} actions[] = {
    {"list", {NULL}, {brokers_ask, list_ask, list_print}},
    {"describe", {"transactional-id"}, {coordinator_ask, describe_ask, describe_print}},
    {"describe-producers", {"topic", "partition"}, {partition_ask, producers_print}},
    {"find-hanging", {NULL}, {topics_ask, search_ask, suspects_ask, suspects_describe, hanging_print}},
    {"abort", {"topic", "partition"}, {partition_ask, marker_ask, marker_end}},
    {"forceTerminateTransaction", {"transactional-id"}, {coordinator_ask, fence_ask, fence_end}},
};

/* Checks that an action has all flags that it needs. */
static void flags_belong(struct tool *t, const struct action *a)
{
    const struct flags *f = &t->flags;
    bool start = flag_given(f, "start-offset"), topic = flag_given(f, "topic");

    for (const char *const *flag = a->needs; *flag; flag++)
        if (!flag_given(f, *flag)) {
            tool_usage(t, "%s needs --%s", a->name, *flag);
            return;
        }
    if (strcmp(a->name, "abort") == 0 && !start &&
        !(flag_given(f, "producer-id") && flag_given(f, "producer-epoch") &&
          flag_given(f, "coordinator-epoch")))
        tool_usage(t, "abort needs --start-offset; for brokers before Kafka 3.0 it needs --producer-id, "
                      "--producer-epoch and --coordinator-epoch");
    else if (strcmp(a->name, "find-hanging") == 0 && !topic && !flag_given(f, "broker-id"))
        tool_usage(t, "find-hanging needs --topic or --broker-id: it asks for each partition");
    else if (flag_given(f, "partition") && !topic)
        tool_usage(t, "--partition needs --topic");
}

void cmd_transactions(struct tool *t)
{
    struct transactions *s = arena_alloc(&t->arena, sizeof(*s));
    const char *word = t->flags.n_rest ? t->flags.rest[0] : "";

    t->state = s;
    flag_renamed(&t->flags, "transactionalId", "transactional-id");
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
        if (strcmp(actions[i].name, word) == 0) {
            flags_belong(t, &actions[i]);
            if (t->ended)
                return;
            if (flag_given(&t->flags, "transactional-id"))
                s->id = SLICE(flag_text(&t->flags, "transactional-id"));
            tool_steps(t, actions[i].steps);
            return;
        }
    tool_usage(t, "transactions takes one of list, describe, describe-producers, find-hanging, abort, "
                  "forceTerminateTransaction");
}
