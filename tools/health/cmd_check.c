/* `weir check`: writes unique records to a topic of its own, reads them twice, and reports records that were
 * lost, duplicated or reordered. It works with any cluster that speaks Kafka's protocol.
 *
 * Each partition has one batch in flight. The producer is idempotent and repeats a batch that wasn't
 * acknowledged, so a duplicate is the cluster's fault. Ctrl-C ends the writing. The records written so far
 * are still checked, and the topic is deleted. */
#include "base/check.h"
#include "base/time.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/InitProducerId.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/record_log.h"
#include "tools/health/record_checker.h"
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

/* clang-format off */
const struct flag flags_check[] = {
    {"num-records", 0, FLAG_NUMBER, "N", "100000", NULL, "the number of records to write"},
    {"record-size", 0, FLAG_NUMBER, "BYTES", "200", NULL, "the size of each record"},
    {"partitions", 0, FLAG_NUMBER, "N", "6", NULL, "the number of partitions of the test topic"},
    {"replication-factor", 0, FLAG_NUMBER, "N", NULL, NULL, "the number of replicas of the test topic; the default is default.replication.factor"},
    {"timeout", 0, FLAG_NUMBER, "SECONDS", "60", NULL, "give up after the cluster has refused a batch for this time"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum {
    BATCH_RECORDS = 100,
    RETRY_MS = 100,
    TOPIC_TIMEOUT_MS = 30000,
    /* How long reading waits for acknowledged records that lie beyond the high watermark. */
    MISSING_MS = 3000,
    RECORD_MAX = 1 << 20
};

struct check_partition {
    struct record_checker checker;
    int64_t acked;  /* the number of acknowledged records, and the number of the next batch's first record */
    int64_t stored; /* the offset after the last acknowledged record */
    int64_t offset; /* the next offset to read */
    int64_t end;    /* the high watermark of the last Fetch; -1 if unknown */
    struct bytes batch;
    struct client_call *produce, *fetch;
    int64_t refused_since; /* when the batch first failed, in ns; 0 if it hasn't failed */
};

struct check {
    struct tool *t;
    struct slice topic;
    const char *run; /* a random id in each value, which distinguishes our records from all others */
    struct check_partition *partitions;
    int n;
    int64_t records_per_partition;
    int64_t producer_id;
    int16_t producer_epoch;
    struct codec_cache *codecs; /* a broker may compress what we write */
    enum err refused;           /* the last error of the latest turn of requests */
};

/* ---- the topic and the producer ---- */

static bool topic_create(struct check *k)
{
    struct tool *t = k->t;
    struct CreateTopicsRequest *in = session_request(t, API_CreateTopics);

    PROTO_ARRAY_NEW(session_arena(t), CreateTopicsRequest_CreatableTopic, in->topics, 1);
    in->timeout_ms = TOPIC_TIMEOUT_MS;
    in->topics.v[0].name = k->topic;
    in->topics.v[0].num_partitions = k->n;
    in->topics.v[0].replication_factor = flag_given(&t->flags, "replication-factor")
                                             ? (int16_t)flag_number(&t->flags, "replication-factor")
                                             : -1;
    const struct CreateTopicsResponse *out = session_send(t, client_any(), API_CreateTopics, in);
    if (out && out->topics.n == 1 && out->topics.v[0].error_code)
        tool_fail(t, "the test topic can't be created: %s",
                  tool_error_text(t, out->topics.v[0].error_code, out->topics.v[0].error_message));
    return !t->ended;
}

static void topic_delete(struct check *k)
{
    struct tool *t = k->t;
    struct DeleteTopicsRequest *in = session_request(t, API_DeleteTopics);

    in->timeout_ms = TOPIC_TIMEOUT_MS;
    PROTO_ARRAY_NEW(session_arena(t), DeleteTopicsRequest_DeleteTopicState, in->topics, 1);
    in->topics.v[0].name = k->topic;
    struct client_call *call = session_try(t, client_any(), API_DeleteTopics, in);
    const struct DeleteTopicsResponse *out = call->err ? NULL : call->out;
    if (!out || out->responses.n != 1 || out->responses.v[0].error_code)
        tool_warn(t, "weir: the test topic %.*s couldn't be deleted; `weir topics --delete` deletes it",
                  STR(k->topic));
}

/* Gets the id of an idempotent producer. A cluster that has just started needs a moment before it gives out
 * producer ids, so the request is repeated until --timeout. Returns false after printing an error. */
static bool obtain_producer_id(struct check *k)
{
    struct tool *t = k->t;
    int64_t until = session_now(t) + flag_number(&t->flags, "timeout") * NS_PER_S;

    while (!t->ended) {
        struct InitProducerIdRequest *in = session_request(t, API_InitProducerId);

        in->transactional_id = SLICE_NULL;
        in->transaction_timeout_ms = INT32_MAX;
        in->producer_id = -1;
        in->producer_epoch = -1;
        const struct InitProducerIdResponse *out = session_send(t, client_any(), API_InitProducerId, in);
        if (out && !out->error_code) {
            k->producer_id = out->producer_id;
            k->producer_epoch = out->producer_epoch;
            return true;
        }
        if (out && (out->error_code != err_wire(E_COORDINATOR_LOAD_IN_PROGRESS) || session_now(t) > until))
            tool_fail(t, "the cluster refused to give a producer id: %s",
                      tool_error_text(t, out->error_code, SLICE_NULL));
        session_pause(t, RETRY_MS);
    }
    return false;
}

/* ---- values: "RUN PARTITION NUMBER", padded with dots ---- */

static void build_test_batch(struct check *k, int partition, int64_t first, int n)
{
    struct batch_record *v = arena_array(session_arena(k->t), struct batch_record, n);
    size_t size = (size_t)flag_number(&k->t->flags, "record-size");
    struct batch_spec spec;

    for (int i = 0; i < n; i++) {
        char *value = arena_alloc(session_arena(k->t), size + 64);
        size_t len = (size_t)snprintf(value, 64, "%s %d %" PRId64 " ", k->run, partition, first + i);

        for (; len < size; len++)
            value[len] = '.';
        v[i] = (struct batch_record){.timestamp = io_wall_ms(k->t->io), .value = slice_of(value, len)};
    }
    batch_spec_init(&spec);
    spec.producer_id = k->producer_id;
    spec.producer_epoch = k->producer_epoch;
    spec.base_sequence = (int32_t)(first & INT32_MAX);
    spec.v = v;
    spec.n = n;
    k->partitions[partition].batch.len = 0;
    batch_build(NULL, &spec, &k->partitions[partition].batch);
}

/* Returns the record's number from its value, or -1 if this run didn't write it to this partition. */
static int64_t record_number(const struct check *k, int partition, struct slice value)
{
    char text[64] = "";
    char run[32];
    int of;
    int64_t number;

    if (value.p)
        memcpy(text, value.p, min(value.len, sizeof(text) - 1));
    if (sscanf(text, "%31s %d %" SCNd64, run, &of, &number) != 3 || strcmp(run, k->run) != 0 ||
        of != partition)
        return -1;
    return number;
}

/* ---- one turn: a Produce and a Fetch for each partition ---- */

/* Queues the requests of partition `i`. While `writing`, they include the next batch, or the same batch again
 * if it wasn't acknowledged. */
static void queue_produce_and_fetch(struct check *k, int i, bool writing)
{
    struct check_partition *p = &k->partitions[i];
    const int n = (int)min(k->records_per_partition - p->acked, BATCH_RECORDS);

    p->produce = p->fetch = NULL;
    if (writing && n) {
        if (p->checker.n < p->acked + n)
            checker_note_written(&p->checker, p->acked + n - p->checker.n);
        if (p->batch.len == 0)
            build_test_batch(k, i, p->acked, n);
        p->produce = record_log_produce(k->t, k->topic, i, bytes_slice(&p->batch), -1);
    }
    if (!writing || p->acked > 0)
        p->fetch = record_log_fetch(k->t, k->topic, i, p->offset, 0);
}

static void handle_produce_response(struct check *k, int i)
{
    struct check_partition *p = &k->partitions[i];
    int64_t offset = -1;
    const int64_t now = session_now(k->t);
    enum err err = record_log_produce_result(p->produce, &offset);
    int64_t n = p->checker.n - p->acked;

    if (err == E_DUPLICATE_SEQUENCE_NUMBER) {
        offset = -1; /* an earlier attempt has stored the batch, at an unknown offset */
    } else if (err) {
        if (!p->refused_since)
            p->refused_since = now;
        k->refused = err;
        session_forget_leaders(k->t);
        return;
    }
    for (int64_t r = 0; r < n; r++)
        checker_note_acked(&p->checker, p->acked + r, offset < 0 ? -1 : offset + r);
    if (offset >= 0)
        p->stored = offset + n;
    p->acked += n;
    p->batch.len = 0;
    p->refused_since = 0;
}

static void handle_fetch_response(struct check *k, int i)
{
    struct check_partition *p = &k->partitions[i];
    struct slice rest;
    struct batch_view view;
    enum err err = record_log_fetch_result(p->fetch, &rest, &p->end);

    if (err) {
        k->refused = err;
        session_forget_leaders(k->t);
        return;
    }
    while (rest.len && !batch_next(&rest, &view)) {
        struct record_iter it;
        struct record r;

        record_iter_open(&it, k->t->heap, k->codecs, &view, RECORD_MAX);
        while (!(view.attributes & BATCH_CONTROL) && !record_next(&it, &r))
            if (r.offset >= p->offset)
                checker_note_read(&p->checker, record_number(k, i, r.value), r.offset);
        record_iter_close(&it);
        p->offset = view.last_offset + 1;
    }
}

static bool is_interrupted(void)
{
    sigset_t pending;

    return sigpending(&pending) == 0 && (sigismember(&pending, SIGINT) || sigismember(&pending, SIGTERM));
}

/* Sends the requests of all partitions, and handles the responses. Unless `writing`, only Fetch is sent.
 * Returns false after printing an error. */
static bool produce_and_fetch_once(struct check *k, bool writing)
{
    int64_t timeout = flag_number(&k->t->flags, "timeout") * NS_PER_S;

    session_reset_arena(k->t);
    for (int i = 0; i < k->n; i++)
        queue_produce_and_fetch(k, i, writing);
    session_wait(k->t);
    k->refused = E_OK;
    for (int i = 0; i < k->n; i++) {
        if (k->partitions[i].fetch)
            handle_fetch_response(k, i);
        if (k->partitions[i].produce)
            handle_produce_response(k, i);
        if (k->partitions[i].refused_since && session_now(k->t) - k->partitions[i].refused_since > timeout) {
            tool_fail(k->t, "partition %d has accepted no record for %lld s: %s", i,
                      (long long)(timeout / NS_PER_S), err_text(k->refused));
            return false;
        }
    }
    if (k->refused)
        session_pause(k->t, RETRY_MS);
    return true;
}

static void write_all_records(struct check *k)
{
    const int64_t all = k->records_per_partition * k->n;
    int64_t acked = 0;

    while (acked < all && !is_interrupted()) {
        if (!produce_and_fetch_once(k, true))
            return;
        acked = 0;
        for (int i = 0; i < k->n; i++)
            acked += k->partitions[i].acked;
        screen_progress(k->t, "%" PRId64 " of %" PRId64 " records are written%s%s", acked, all,
                        k->refused ? "; the cluster refuses some at the moment: " : "",
                        k->refused ? err_text(k->refused) : "");
    }
}

/* True if the partition has been read to its high watermark. With `await_acked`, all acknowledged offsets
 * must have been read as well, because a new leader may report an old high watermark at first. */
static bool is_read_to_end(const struct check_partition *p, bool await_acked)
{
    return p->end >= 0 && p->offset >= p->end && (p->offset >= p->stored || !await_acked);
}

/* Reads every partition to its end, checks the records, and rewinds for the next reading. `which` names this
 * reading in the progress line. The function gives up if no record arrives for --timeout. */
static void records_read_all(struct check *k, const char *which)
{
    const int64_t timeout = flag_number(&k->t->flags, "timeout") * NS_PER_S;
    int64_t progress_at = session_now(k->t);
    int64_t before = 0; /* the sum of the partitions' next offsets after the previous turn */
    bool are_all_read = false;

    for (int i = 0; i < k->n; i++)
        k->partitions[i].end = -1;
    while (!are_all_read && !k->t->ended) {
        if (!produce_and_fetch_once(k, false))
            return;
        const int64_t now = session_now(k->t);
        /* Acknowledged records that don't arrive within MISSING_MS count as missing, which is no timeout. */
        const bool awaits_acked = now - progress_at < MISSING_MS * NS_PER_MS;
        int64_t after = 0;

        are_all_read = true;
        for (int i = 0; i < k->n; i++) {
            are_all_read = are_all_read && is_read_to_end(&k->partitions[i], awaits_acked);
            after += k->partitions[i].offset;
        }
        if (after > before)
            progress_at = now;
        else if (!are_all_read && now - progress_at > timeout)
            tool_fail(k->t, "the records can't be read: %s", err_text(k->refused ? k->refused : E_TIMEOUT));
        before = after;
        screen_progress(k->t, "%s: %" PRId64 " records", which, after);
    }
    for (int i = 0; i < k->n && !k->t->ended; i++) {
        checker_end_reading(&k->partitions[i].checker, k->partitions[i].end);
        k->partitions[i].offset = 0;
    }
}

/* ---- the verdict ---- */

static void print_check_result(struct check *k)
{
    static const char *const names[] = {"lost", "duplicate", "reordered", "altered"};
    static const struct layout faults = {.line = "{}\n"};
    struct rows *r = &k->t->rows;
    int64_t acked = 0;

    row_begin(r, NULL);
    for (int i = 0; i < k->n; i++)
        acked += k->partitions[i].acked;
    row_int(r, "acknowledged", acked);
    for (int f = 0; f < RECORD_FAULTS; f++) {
        int64_t count = 0;

        for (int i = 0; i < k->n; i++)
            count += k->partitions[i].checker.counts[f];
        row_int(r, names[f], count);
        if (count)
            k->t->exit = EXIT_FAILED;
    }
    rows_begin(r, "faults", &faults);
    for (int i = 0; i < k->n; i++)
        for (int f = 0; f < RECORD_FAULTS; f++)
            for (int n = 0; n < k->partitions[i].checker.counts[f] && n < CHECKER_FAULTS_MAX; n++)
                row_str(r, NULL, fault_text(&k->t->arena, &k->partitions[i].checker.faults[f][n]));
    rows_end(r);
    row_print(r, "{acknowledged} records were acknowledged and read twice: {lost} lost, {duplicate} "
                 "duplicate, {reordered} reordered, {altered} altered.\n");
    row_end(r);
}

static sigset_t stop_signals(void)
{
    sigset_t stop;

    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    return stop;
}

/* Discards the Ctrl-C that ended the writing, so that it doesn't kill the process now. */
static void signals_discard(void)
{
    const sigset_t stop = stop_signals();
    int number;

    while (is_interrupted())
        ASSERT(sigwait(&stop, &number) == 0);
}

void cmd_check(struct tool *t)
{
    struct check k = {.t = t, .n = (int)flag_number(&t->flags, "partitions")};
    const sigset_t stop = stop_signals();
    uint32_t seed;

    if (k.n < 1 || k.n > 1000 || flag_number(&t->flags, "record-size") < 1 ||
        flag_number(&t->flags, "record-size") > RECORD_MAX / BATCH_RECORDS ||
        flag_number(&t->flags, "num-records") < 1) {
        tool_usage(
            t,
            "--partitions must be from 1 to 1000, --record-size from 1 to %d, and --num-records at least 1",
            RECORD_MAX / BATCH_RECORDS);
        return;
    }
    io_random(t->io, &seed, sizeof(seed));
    k.run = arena_printf(&t->arena, "%08x", seed);
    k.topic = SLICE(arena_printf(&t->arena, "weir-check-%s", k.run));
    k.records_per_partition = (flag_number(&t->flags, "num-records") + k.n - 1) / k.n;
    k.partitions = arena_array(&t->arena, *k.partitions, k.n);
    if (!session_begin(t))
        return;
    /* Ctrl-C stays pending, for is_interrupted() to see, so that the topic is always deleted. */
    ASSERT(pthread_sigmask(SIG_BLOCK, &stop, NULL) == 0);
    if (!topic_create(&k))
        return;
    for (int i = 0; i < k.n; i++) {
        checker_init(&k.partitions[i].checker, t->heap, i);
        bytes_init(&k.partitions[i].batch, t->heap);
    }
    k.codecs = codec_cache_new(t->heap);
    if (obtain_producer_id(&k))
        write_all_records(&k);
    if (!t->ended)
        records_read_all(&k, "read once");
    if (!t->ended)
        records_read_all(&k, "read again");
    screen_progress_end(t);
    if (!t->ended)
        print_check_result(&k);
    topic_delete(&k);
    signals_discard();
    codec_cache_drop(k.codecs);
    for (int i = 0; i < k.n; i++) {
        checker_drop(&k.partitions[i].checker);
        bytes_drop(&k.partitions[i].batch);
    }
}
