/* `weir e2e-latency`: measures how long a record takes from a producer to a consumer, one record at a
 * time. */
#include "base/time.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/commands.h"
#include "tools/client/record_log.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_e2e_latency[] = {
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "the topic to write to; it is created if it doesn't exist"},
    {"num-records", 0, FLAG_NUMBER, "N", NULL, NULL, "the number of records"},
    {"producer-acks", 0, FLAG_TEXT, "1|all", NULL, NULL, "1: a record counts as written when the leader has it; all: when all replicas in sync have it"},
    {"record-size", 0, FLAG_NUMBER, "BYTES", NULL, NULL, "the size of each value"},
    {"record-key-size", 0, FLAG_NUMBER, "BYTES", "0", NULL, "the size of each key; 0: no keys"},
    {"num-headers", 0, FLAG_NUMBER, "N", "0", NULL, "the number of headers of each record"},
    {"record-header-key-size", 0, FLAG_NUMBER, "BYTES", "0", NULL, "the size of each header's key"},
    {"record-header-size", 0, FLAG_NUMBER, "BYTES", "0", NULL, "the size of each header's value; -1: null"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { FETCH_WAIT_MS = 500, TRIES = 120, PROGRESS_EVERY = 1000, TIMEOUT_MS = 30000, SIZE_LIMIT = 64 << 20 };

struct latency_test {
    struct slice topic;
    int64_t records, value_size, key_size, headers, header_key_size, header_size;
    int acks;
    int partitions;
};

/* Accepts the older positional arguments of Kafka's script: SERVERS TOPIC RECORDS ACKS SIZE [FILE]. */
static bool positional_parse(struct tool *t)
{
    static const char *const names[] = {"bootstrap-server", "topic",       "num-records",
                                        "producer-acks",    "record-size", "command-config"};
    struct bytes why;

    if (t->flags.n_rest && t->flags.n_rest < 5) {
        tool_usage(t, "e2e-latency takes SERVERS TOPIC RECORDS ACKS SIZE [FILE], or flags");
        return false;
    }
    bytes_init(&why, t->heap);
    for (int i = 0; i < t->flags.n_rest && !t->ended; i++)
        if (!flag_set(&t->flags, names[i], t->flags.rest[i], &why))
            tool_usage(t, "%.*s", STR(why));
    bytes_drop(&why);
    return !t->ended;
}

static bool are_sizes_valid(const struct latency_test *s)
{
    enum { HEADERS_MAX = 10000 };
    const bool has_negative = s->value_size < 0 || s->key_size < 0 || s->headers < 0 ||
                              s->header_key_size < 0 || s->header_size < -1;
    const int64_t largest = max(max(s->value_size, s->key_size), max(s->header_key_size, s->header_size));

    return !has_negative && largest <= SIZE_LIMIT && s->headers <= HEADERS_MAX && s->records <= INT32_MAX;
}

static bool parse_arguments(struct tool *t, struct latency_test *s)
{
    if (!positional_parse(t))
        return false;
    const char *topic = flag_text(&t->flags, "topic");
    const char *acks = flag_text(&t->flags, "producer-acks");
    *s = (struct latency_test){.records = flag_number(&t->flags, "num-records"),
                               .value_size = flag_number(&t->flags, "record-size"),
                               .key_size = flag_number(&t->flags, "record-key-size"),
                               .headers = flag_number(&t->flags, "num-headers"),
                               .header_key_size = flag_number(&t->flags, "record-header-key-size"),
                               .header_size = flag_number(&t->flags, "record-header-size")};
    if (!topic || !acks || s->records < 1 || !flag_given(&t->flags, "record-size"))
        tool_usage(t, "--topic, --num-records, --producer-acks and --record-size are needed");
    else if (strcmp(acks, "1") != 0 && strcmp(acks, "all") != 0)
        tool_usage(t, "--producer-acks must be 1 or all: with 0, there is no response to measure");
    else if (!are_sizes_valid(s))
        tool_usage(t, "a number or size is negative or too large");
    if (t->ended)
        return false;
    s->topic = SLICE(topic);
    s->acks = *acks == '1' ? 1 : -1;
    return true;
}

/* ---- the topic ---- */

static bool topic_create(struct tool *t, const struct latency_test *s)
{
    struct CreateTopicsRequest *in = session_request(t, API_CreateTopics);

    rows_printf(
        &t->rows,
        "Topic \"%.*s\" does not exist. Will create topic with 1 partition(s) and replication factor = 1\n",
        STR(s->topic));
    PROTO_ARRAY_NEW(session_arena(t), CreateTopicsRequest_CreatableTopic, in->topics, 1);
    in->timeout_ms = TIMEOUT_MS;
    in->topics.v[0].name = s->topic;
    in->topics.v[0].num_partitions = 1;
    in->topics.v[0].replication_factor = 1;
    const struct CreateTopicsResponse *out = session_send(t, client_any(), API_CreateTopics, in);
    if (out && out->topics.n == 1 && out->topics.v[0].error_code)
        tool_fail(t, "topic %.*s can't be created: %s", STR(s->topic),
                  tool_error_text(t, out->topics.v[0].error_code, out->topics.v[0].error_message));
    return !t->ended;
}

static bool find_or_create_topic(struct tool *t, struct latency_test *s)
{
    const struct MetadataResponse *m = session_list_topics(t, arena_str(&t->arena, s->topic));

    if (!m)
        return false;
    int16_t code = m->topics.n ? m->topics.v[0].error_code : err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
    s->partitions = code || m->topics.v[0].partitions.n == 0 ? 1 : m->topics.v[0].partitions.n;
    if (code == err_wire(E_UNKNOWN_TOPIC_OR_PARTITION))
        return topic_create(t, s);
    if (code && code != err_wire(E_LEADER_NOT_AVAILABLE))
        tool_fail(t, "topic %.*s can't be used: %s", STR(s->topic), tool_error_text(t, code, SLICE_NULL));
    return !t->ended;
}

/* ---- producing and consuming one record ---- */

static struct slice repeated_letter(struct arena *a, int64_t size, uint32_t seed)
{
    uint8_t *p = arena_alloc(a, (size_t)size + 1);

    memset(p, (int)('A' + seed % 26), (size_t)size);
    return slice_of(p, (size_t)size);
}

static void record_build(struct tool *t, const struct latency_test *s, struct bytes *out)
{
    struct arena *a = session_arena(t);
    struct batch_header *headers = arena_array(a, struct batch_header, s->headers + 1);
    struct batch_spec spec;
    uint32_t seed;

    io_random(t->io, &seed, sizeof(seed));
    for (int64_t i = 0; i < s->headers; i++)
        headers[i] =
            (struct batch_header){repeated_letter(a, s->header_key_size, seed),
                                  s->header_size < 0 ? SLICE_NULL : repeated_letter(a, s->header_size, seed)};
    struct batch_record r = {.timestamp = io_wall_ms(t->io),
                             .key = s->key_size ? repeated_letter(a, s->key_size, seed) : SLICE_NULL,
                             .value = repeated_letter(a, s->value_size, seed),
                             .headers = headers,
                             .headers_n = (int32_t)s->headers};
    batch_spec_init(&spec);
    spec.v = &r;
    spec.n = 1;
    out->len = 0;
    batch_build(NULL, &spec, out);
}

/* Writes the record and returns its offset, or -1 after printing an error. */
static int64_t record_send(struct tool *t, const struct latency_test *s, int partition, struct slice batch)
{
    int64_t offset = -1;
    enum err err = E_OK;

    for (int i = 0; i < TRIES; i++) {
        struct client_call *call = record_log_produce(t, s->topic, partition, batch, s->acks);

        session_wait(t);
        err = record_log_produce_result(call, &offset);
        if (!err)
            return offset;
        if (err != E_NOT_LEADER_OR_FOLLOWER && err != E_LEADER_NOT_AVAILABLE &&
            err != E_UNKNOWN_TOPIC_OR_PARTITION)
            break;
        session_forget_leaders(t); /* the topic is new, or its leader has changed */
        session_pause(t, FETCH_WAIT_MS / 10);
    }
    tool_fail(t, "a record was not written: %s", err_text(err));
    return -1;
}

/* Fetches from `offset` until the record arrives. Returns false after printing an error. */
static bool record_receive(struct tool *t, const struct latency_test *s, int partition, int64_t offset)
{
    enum err err = E_OK;

    for (int i = 0; i < TRIES; i++) {
        struct client_call *call = record_log_fetch(t, s->topic, partition, offset, FETCH_WAIT_MS);
        struct slice batches;
        int64_t end;

        session_wait(t);
        err = record_log_fetch_result(call, &batches, &end);
        if (!err && batches.len)
            return true;
        if (err && err != E_NOT_LEADER_OR_FOLLOWER && err != E_OFFSET_OUT_OF_RANGE)
            break;
        if (err)
            session_forget_leaders(t);
    }
    tool_fail(t, "the record at offset %lld of partition %d can't be read: %s", (long long)offset, partition,
              err_text(err ? err : E_TIMEOUT));
    return false;
}

/* ---- the result ---- */

static int number_order(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static void result_print(struct tool *t, int64_t *ns, int64_t n)
{
    static const struct {
        const char *name;
        double share;
    } points[] = {{"50th", 0.5}, {"99th", 0.99}, {"99.9th", 0.999}};
    double sum = 0;
    struct rows *r = &t->rows;

    for (int64_t i = 0; i < n; i++)
        sum += (double)ns[i];
    qsort(ns, (size_t)n, sizeof(*ns), number_order);
    row_begin(r, NULL);
    row_number(r, "averageMs", sum / (double)n / NS_PER_MS, 4);
    row_print(r, "Avg latency: {averageMs} ms\nPercentiles: ");
    for (int i = 0; i < 3; i++) {
        int64_t latency = ns[(int64_t)((double)n * points[i].share)];

        row_number(r, points[i].name, (double)latency / NS_PER_MS, 3);
        rows_printf(r, "%s%s = %lld", i ? ", " : "", points[i].name, (long long)(latency / NS_PER_MS));
    }
    rows_printf(r, "\n");
    row_end(r);
}

void cmd_e2e_latency(struct tool *t)
{
    struct latency_test s;
    struct bytes batch;

    if (!parse_arguments(t, &s) || !session_begin(t) || !find_or_create_topic(t, &s))
        return;
    int64_t *ns = arena_array(&t->arena, int64_t, s.records);
    bytes_init(&batch, t->heap);
    for (int64_t i = 0; i < s.records && !t->ended; i++) {
        int partition = (int)(i % s.partitions);

        session_reset_arena(t);
        record_build(t, &s, &batch);
        const int64_t began = session_now(t);
        const int64_t offset = record_send(t, &s, partition, bytes_slice(&batch));
        if (offset < 0 || !record_receive(t, &s, partition, offset))
            break;
        ns[i] = session_now(t) - began;
        if (i % PROGRESS_EVERY == 0) {
            rows_printf(&t->rows, "%lld\t%.6g\n", (long long)i, (double)ns[i] / NS_PER_MS);
            tool_flush(t);
        }
    }
    bytes_drop(&batch);
    if (!t->ended)
        result_print(t, ns, s.records);
}
