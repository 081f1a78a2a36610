/* The readers of sql/common/cluster.h. Each has a consumer of its own, without a group: one consumer can't
 * read a partition twice, and the long poll of one reader would delay the others. librdkafka follows leader
 * changes, and hides markers and aborted records.
 *
 * Always: 1. A cursor is started from sql_reader_open() until its range has been read. `n_started` counts
 *         these cursors.
 *         2. All records of a cursor before `next` have been returned.
 * Memory: all cursors share one queue. Fetching pauses while that is full, so a reader holds at most the
 *         queue and one decompressed response from each broker, however many partitions there are. */
#include "base/text/text.h"
#include "sql/common/report.h"
#include "tools/console/program/sql_cluster.h"
#include <inttypes.h>

enum { QUEUE_RECORDS = 10000, QUEUE_KIB = 8192, FETCH_BYTES = 512 * 1024 };

struct cursor {
    bool is_started, is_paused;
    int64_t next, end;
};

struct sql_reader {
    struct sql_cluster *cluster;
    struct arena arena;
    const char *name;
    rd_kafka_t *consumer; /* NULL if all ranges are empty */
    rd_kafka_topic_t *topic;
    rd_kafka_queue_t *queue;
    VECTOR(struct cursor) cursors; /* by partition */
    int n_started;
    bool is_endless;
    int64_t waiting_since_us; /* since when the queue has been empty; 0 if it wasn't at the last read */

    const char *username, *password;   /* for resume_fetching() */
    size_t taken_records, taken_bytes; /* since resume_fetching() */

    rd_kafka_message_t *message; /* of the record that was returned last */
    VECTOR(struct sql_header) headers;
};

/* ---- the consumer ---- */

static const char *get_setting(struct sql_reader *r, const char *name)
{
    size_t size = 0;

    (void)rd_kafka_conf_get(r->cluster->conf, name, NULL, &size);
    char *value = arena_alloc(&r->arena, size + 1);
    (void)rd_kafka_conf_get(r->cluster->conf, name, value, &size);
    return value;
}

/* Wakes librdkafka's threads, by setting the same credentials again, which has no other effect. A thread that
 * finds the queue full sleeps for a second, and a scan would spend nearly all its time waiting for that
 * thread. The setting fetch.queue.backoff.ms exists only since librdkafka 2.2. */
static void resume_fetching(struct sql_reader *r)
{
    rd_kafka_error_destroy(rd_kafka_sasl_set_credentials(r->consumer, r->username, r->password));
    r->taken_records = r->taken_bytes = 0;
}

/* Creates the reader's consumer. Reading is charged to the payer, unless the topic is one of SQL's own. */
static bool create_consumer(struct sql_reader *r, struct sql_error *e)
{
    const bool is_own_topic = slice_starts_with(SLICE(r->name), SQL_INTERNAL_PREFIX);
    rd_kafka_conf_t *conf =
        is_own_topic ? sql_cluster_copy_conf(r->cluster) : sql_cluster_copy_payers_conf(r->cluster);
    const char *fetch_bytes = arena_printf(&r->arena, "%d", FETCH_BYTES);
    const uint64_t one = 1;
    char why[512];

    /* A scan starts from the live brokers, so that a dead bootstrap server doesn't delay it. An endless
     * reader keeps the user's bootstrap servers, because it may outlive all present brokers. */
    if (!r->is_endless && r->cluster->brokers.len > 0)
        sql_conf_set(conf, "bootstrap.servers", (const char *)r->cluster->brokers.p);
    /* A server acts on its own topics once it has reached their ends, which a follower may report too early.
     * A rack that no broker has keeps the consumer with the leader. */
    if (is_own_topic)
        sql_conf_set(conf, "client.rack", "none");
    sql_conf_set(conf, "check.crcs", "true");
    sql_conf_set(conf, "auto.offset.reset", "error");
    sql_conf_set(conf, "enable.auto.offset.store", "false");
    sql_conf_set(conf, "enable.partition.eof", "true");
    sql_conf_set(conf, "queued.min.messages", arena_printf(&r->arena, "%d", QUEUE_RECORDS));
    sql_conf_set(conf, "queued.max.messages.kbytes", arena_printf(&r->arena, "%d", QUEUE_KIB));
    sql_conf_set(conf, "fetch.max.bytes", fetch_bytes);   /* a larger batch still arrives, alone */
    sql_conf_set(conf, "message.max.bytes", fetch_bytes); /* librdkafka refuses a higher value */
    /* This setting also limits librdkafka's buffer for zstd, which grows by tripling. A broker accepts
     * batches that decompress to 128 MiB. */
    sql_conf_set(conf, "receive.message.max.bytes", arena_printf(&r->arena, "%d", 3 * (128 << 20)));
    sql_conf_set(conf, "fetch.min.bytes", "1");
    /* A scan's fetches are short, because only an empty response shows that a range ends in a transaction
     * marker. */
    sql_conf_set(conf, "fetch.wait.max.ms", r->is_endless ? "100" : "5");
    sql_conf_set(conf, "fetch.error.backoff.ms", "100");
    (void)rd_kafka_conf_set(conf, "fetch.queue.backoff.ms", "2", why, sizeof(why));
    r->consumer = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof(why));
    if (!r->consumer) {
        rd_kafka_conf_destroy(conf);
        return sql_fail(e, "%s can't be read: %s", r->name, why);
    }
    r->username = get_setting(r, "sasl.username");
    r->password = get_setting(r, "sasl.password");
    r->queue = rd_kafka_queue_new(r->consumer);
    rd_kafka_queue_io_event_enable(r->queue, r->cluster->arrivals.write_fd, &one, sizeof(one));
    r->topic = rd_kafka_topic_new(r->consumer, r->name, NULL);
    return r->topic || sql_fail_kafka(e, rd_kafka_last_error(), "%s can't be read", r->name);
}

static bool start_cursor(struct sql_reader *r, const struct sql_range *range, struct sql_error *e)
{
    if (!r->consumer && !create_consumer(r, e))
        return false;
    if (rd_kafka_consume_start_queue(r->topic, range->partition, range->start, r->queue) != 0)
        return sql_fail_kafka(e, rd_kafka_last_error(), "%s-%d can't be read", r->name, range->partition);
    while (r->cursors.n <= range->partition)
        (void)vector_add(&r->arena, &r->cursors);
    r->cursors.v[range->partition] =
        (struct cursor){.is_started = true, .next = range->start, .end = range->end};
    r->n_started++;
    return true;
}

void sql_reader_set_paused(struct sql_reader *r, int32_t partition, bool is_paused)
{
    struct cursor *p = &r->cursors.v[partition];

    if (is_paused && !p->is_paused)
        rd_kafka_consume_stop(r->topic, partition);
    else if (!is_paused && p->is_paused) /* it fails only for invalid arguments */
        (void)rd_kafka_consume_start_queue(r->topic, partition, p->next, r->queue);
    p->is_paused = is_paused;
}

static void stop_cursor(struct sql_reader *r, int32_t partition)
{
    sql_reader_set_paused(r, partition, true);
    r->cursors.v[partition].is_started = false;
    r->n_started--;
}

struct sql_reader *sql_reader_open(struct sql_cluster *c, const char *topic, const struct sql_range *ranges,
                                   int n_ranges, struct sql_error *e)
{
    struct sql_reader *r = heap_alloc(c->console->heap, sizeof(*r));

    r->cluster = c;
    arena_init(&r->arena, c->console->heap, SIZE_MAX);
    r->name = arena_str(&r->arena, SLICE(topic));
    for (int i = 0; i < n_ranges; i++)
        r->is_endless |= ranges[i].end == SQL_NO_END;
    for (int i = 0; i < n_ranges; i++)
        if (ranges[i].start < ranges[i].end && !start_cursor(r, &ranges[i], e)) {
            sql_reader_close(r);
            return NULL;
        }
    return r;
}

static void release_message(struct sql_reader *r)
{
    if (r->message)
        rd_kafka_message_destroy(r->message);
    r->message = NULL;
}

void sql_reader_close(struct sql_reader *r)
{
    if (!r)
        return;
    release_message(r);
    for (int32_t i = 0; i < r->cursors.n; i++)
        if (r->cursors.v[i].is_started)
            stop_cursor(r, i);
    if (r->topic)
        rd_kafka_topic_destroy(r->topic);
    if (r->consumer) {
        rd_kafka_queue_destroy(r->queue);
        rd_kafka_destroy(r->consumer);
    }
    arena_drop(&r->arena);
    heap_free(r->cluster->console->heap, r);
}

/* ---- reading ---- */

/* Returns false, and fills `e`, if the message is an error after which records would be missing, or would
 * never come. */
static bool check_message(const struct sql_reader *r, const rd_kafka_message_t *m, struct sql_error *e)
{
    struct sql_error failure;

    /* librdkafka reports a record as too large whenever a response has no record for it, as in a compacted
     * batch. */
    if (!m->err || m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF ||
        m->err == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
        return true;
    if (sql_is_unknown_partition(m->err))
        return sql_fail(e, "the topic %s was deleted while the query read it", r->name);
    if (m->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET || m->err == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE)
        return sql_fail(
            e,
            "records of %s-%d were deleted before the query could read them, or the topic was created again",
            r->name, m->partition);
    if (m->err == RD_KAFKA_RESP_ERR__BAD_MSG || m->err == RD_KAFKA_RESP_ERR__BAD_COMPRESSION)
        return sql_fail(e, "%s-%d has damaged records: %s", r->name, m->partition,
                        rd_kafka_message_errstr(m));
    sql_fail_kafka(&failure, m->err, "%s-%d can't be read", r->name, m->partition);
    if (!failure.retriable)
        *e = failure;
    return failure.retriable;
}

static enum sql_read return_record(struct sql_reader *r, struct sql_record *out)
{
    const rd_kafka_message_t *m = r->message;
    rd_kafka_headers_t *headers;
    const rd_kafka_resp_err_t err = rd_kafka_message_headers(m, &headers);
    const char *name;
    const void *value;
    size_t len;

    r->headers.n = 0;
    while (!err && !rd_kafka_header_get_all(headers, (size_t)r->headers.n, &name, &value, &len))
        *vector_add(&r->arena, &r->headers) = (struct sql_header){SLICE(name), slice_of(value, len)};
    *out = (struct sql_record){
        .partition = m->partition,
        .offset = m->offset,
        .timestamp = rd_kafka_message_timestamp(m, NULL),
        .key = slice_of(m->key, m->key_len),
        .value = slice_of(m->payload, m->len),
        .headers = r->headers.v,
        .n_headers = r->headers.n,
        .has_unreadable_headers = err && err != RD_KAFKA_RESP_ERR__NOENT,
    };
    return SQL_READ_RECORD;
}

/* Handles an empty queue. The caller should wait, unless the reader has an end and has got nothing for the
 * statement's timeout. */
static enum sql_read wait_or_time_out(struct sql_reader *r, struct sql_error *e)
{
    int32_t partition = 0;

    resume_fetching(r); /* markers and records of stopped cursors leave the queue unseen */
    if (!r->waiting_since_us)
        r->waiting_since_us = console_now_us();
    if (r->is_endless || console_now_us() - r->waiting_since_us < r->cluster->timeout_us)
        return SQL_READ_WAIT;
    while (!r->cursors.v[partition].is_started)
        partition++;
    sql_fail_kafka(e, RD_KAFKA_RESP_ERR__TIMED_OUT, "%s-%d can't be read at offset %" PRId64, r->name,
                   partition, r->cursors.v[partition].next);
    return SQL_READ_FAILED;
}

enum sql_read sql_reader_next(struct sql_reader *r, struct sql_record *out, struct sql_error *e)
{
    for (release_message(r); r->n_started > 0; release_message(r)) {
        const rd_kafka_message_t *m = r->message = rd_kafka_consume_queue(r->queue, 0);

        if (!m)
            return wait_or_time_out(r, e);
        if (!check_message(r, m, e))
            return SQL_READ_FAILED;
        const bool is_eof = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
        if ((m->err && !is_eof) || r->cursors.v[m->partition].is_paused)
            continue;
        r->waiting_since_us = 0;
        r->taken_bytes += m->len;
        /* Let librdkafka fetch again each time a quarter of the queue has been taken. */
        if (++r->taken_records > QUEUE_RECORDS / 4 || r->taken_bytes > QUEUE_KIB * 1024 / 4)
            resume_fetching(r);

        struct cursor *p = &r->cursors.v[m->partition];
        const bool is_in_range = !is_eof && m->offset < p->end;
        p->next = is_in_range ? m->offset + 1 : m->offset;
        if (p->next >= p->end)
            stop_cursor(r, m->partition);
        if (is_in_range)
            return return_record(r, out);
        if (p->end == SQL_NO_END) {
            *out = (struct sql_record){.partition = m->partition, .offset = p->next};
            return SQL_READ_CAUGHT_UP;
        }
    }
    return SQL_READ_END;
}
