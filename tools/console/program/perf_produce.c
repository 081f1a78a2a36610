/* `weir perf produce`: sends records and measures throughput and latency. */
#include "tools/console/latency.h"
#include "tools/console/program/console.h"
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { LETTERS_MORE = 4096 }; /* A random value begins at one of this many places in `payloads.letters`. */

struct payloads {
    struct slice *v;
    int n;
    int64_t size; /* the size of random values, without --payload-file; -1: values are increasing numbers */
    /* Random letters. Each value is a part of this text, because drawing new letters for each record would
     * take too long. */
    uint8_t *letters;
};

struct keys {
    int64_t range; /* 0: records have no keys */
    bool random;
};

struct perf {
    struct console *c;
    struct latency all, steady; /* steady: after the warmup */
    int64_t warmup, interval_us;
    int64_t transaction_us; /* how long each transaction takes; 0: there are none */
    int64_t begun_us;       /* when the open transaction began; 0: none is open */
    struct keys keys;
    int64_t failed;
};

/* Records a latency. The message's opaque pointer holds the time at which the record was sent. */
static void on_delivery_report(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
    struct perf *p = ((struct console *)opaque)->user;
    int64_t us = console_now_us() - (int64_t)(intptr_t)m->_private;

    (void)rk;
    if (m->err) {
        if (p->failed++ == 0)
            console_fail(p->c, "a record was not stored: %s", console_error_text(p->c, m->err));
        return;
    }
    latency_add(&p->all, us, (int64_t)m->len);
    if (p->warmup && p->all.all.n > p->warmup) {
        if (p->steady.all.n == 0)
            p->steady.all.start_us = console_now_us() - us;
        latency_add(&p->steady, us, (int64_t)m->len);
    }
}

/* ---- Record keys and values ---- */

static bool keys_init(struct console *c, struct keys *k)
{
    const char *way = flag_text(&c->flags, "key-distribution");
    bool none = strcmp(way, "none") == 0;

    *k = (struct keys){.range = flag_number(&c->flags, "record-key-range"),
                       .random = strcmp(way, "random") == 0};
    if (!none && !k->random && strcmp(way, "range") != 0)
        console_usage(c, "--key-distribution takes none, range or random, not \"%s\"", way);
    else if (none && flag_given(&c->flags, "record-key-range"))
        console_usage(c, "--record-key-range needs --key-distribution range or random");
    else if (!none && (k->range <= 0 || k->range > INT32_MAX))
        console_usage(c, "--key-distribution %s needs --record-key-range with a number from 1 to %d", way,
                      INT32_MAX);
    return !c->failed;
}

static struct slice number_text(int64_t n, char text[32])
{
    return slice_of(text, (size_t)snprintf(text, 32, "%lld", (long long)n));
}

static struct slice next_key(const struct keys *k, int64_t i, char number[32])
{
    if (!k->range)
        return SLICE_NULL;
    const int64_t key = k->random ? lrand48() : i;
    return number_text(key % k->range, number);
}

/* Reads the file of --payload-file, and splits it into values at each --payload-delimiter. */
static bool payloads_read(struct console *c, struct payloads *p, const char *path)
{
    const char *delimiter = flag_text(&c->flags, "payload-delimiter");
    struct slice rest;

    if (!*delimiter) {
        console_usage(c, "--payload-delimiter is empty");
        return false;
    }
    if (strcmp(delimiter, "\\n") == 0)
        delimiter = "\n";
    if (!console_read_file(c, path, &rest))
        return false;
    if (rest.len == 0) {
        console_fail(c, "%s is empty", path);
        return false;
    }
    p->v = arena_array(&c->arena, *p->v, rest.len + 1);
    while (rest.len) {
        uint8_t *at = memmem(rest.p, rest.len, delimiter, strlen(delimiter));
        size_t len = at ? (size_t)(at - rest.p) : rest.len;

        p->v[p->n++] = slice_of(rest.p, len);
        len += at ? strlen(delimiter) : 0;
        rest = slice_of(rest.p + len, rest.len - len);
    }
    return true;
}

static bool payloads_init(struct console *c, struct payloads *p)
{
    int ways = flag_given(&c->flags, "record-size") + flag_given(&c->flags, "payload-file") +
               flag_given(&c->flags, "payload-monotonic");

    *p = (struct payloads){.size = -1};
    if (ways != 1) {
        console_usage(c, "perf produce needs one of --record-size, --payload-file and --payload-monotonic");
        return false;
    }
    if (flag_given(&c->flags, "payload-file"))
        return payloads_read(c, p, flag_text(&c->flags, "payload-file"));
    if (!flag_given(&c->flags, "record-size"))
        return true;
    p->size = flag_number(&c->flags, "record-size");
    if (p->size <= 0 || p->size > INT32_MAX) {
        console_usage(c, "--record-size takes a number above 0");
        return false;
    }
    p->letters = arena_alloc(&c->arena, (size_t)p->size + LETTERS_MORE);
    for (int64_t k = 0; k < p->size + LETTERS_MORE; k++)
        p->letters[k] = (uint8_t)('A' + lrand48() % 26);
    return true;
}

static struct slice next_payload(struct payloads *p, int64_t i, char number[32])
{
    if (p->v)
        return p->v[lrand48() % p->n];
    if (p->size < 0)
        return number_text(i, number);
    return slice_of(p->letters + lrand48() % LETTERS_MORE, (size_t)p->size);
}

/* ---- The run ---- */

static void print_progress_if_due(struct perf *p)
{
    int64_t now = console_now_us();

    if (now - p->all.window.start_us < p->interval_us)
        return;
    latency_window_print(&p->all, now, rows_text_buffer(&p->c->rows));
    console_flush(p->c);
}

/* Waits until record i is due, so that the rate doesn't exceed --throughput. rd_kafka_poll() waits only for
 * whole milliseconds, so nanosleep() takes over for the last two. */
static void wait_until_record_due(struct perf *p, int64_t i, double per_second)
{
    int64_t due = p->all.all.start_us + (int64_t)((double)i / per_second * 1e6), now;

    while ((now = console_now_us()) < due && !console_is_interrupted()) {
        rd_kafka_poll(p->c->rk, due - now >= 2000 ? 1 : 0);
        print_progress_if_due(p);
        now = console_now_us();
        if (now < due && due - now < 2000) {
            struct timespec rest = {.tv_nsec = (due - now) * 1000};

            nanosleep(&rest, NULL);
        }
    }
}

/* ---- Transactions ---- */

static bool check_transaction_result(struct perf *p, rd_kafka_error_t *error)
{
    if (error)
        console_fail(p->c, "the transaction failed: %s", rd_kafka_error_string(error));
    rd_kafka_error_destroy(error);
    return !error;
}

/* Begins a transaction before a record is sent, unless one is open. */
static bool transaction_begin(struct perf *p)
{
    if (!p->transaction_us || p->begun_us)
        return true;
    p->begun_us = console_now_us();
    return check_transaction_result(p, rd_kafka_begin_transaction(p->c->rk));
}

/* Commits the open transaction if its time is over, or if the `last` record was sent. */
static void transaction_commit(struct perf *p, bool last)
{
    if (!p->begun_us || p->c->failed || (!last && console_now_us() - p->begun_us < p->transaction_us))
        return;
    p->begun_us = 0;
    (void)check_transaction_result(p, rd_kafka_commit_transaction(p->c->rk, -1));
}

/* Sends `n` records, and waits until the brokers have answered all. `per_second` limits the rate if it is
 * above 0. */
static void records_send(struct perf *p, rd_kafka_topic_t *topic, struct payloads *payloads, int64_t n,
                         double per_second)
{
    char number[32], key_number[32];

    for (int64_t i = 0; i < n && !console_is_interrupted() && !p->c->failed; i++) {
        const struct slice value = next_payload(payloads, i, number);
        const struct slice key = next_key(&p->keys, i, key_number);

        if (per_second > 0)
            wait_until_record_due(p, i, per_second);
        if (!transaction_begin(p))
            return;
        while (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value.p, value.len, key.p,
                                key.len, (void *)(intptr_t)console_now_us())) {
            if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL) {
                console_fail(p->c, "record %lld can't be sent: %s", (long long)i,
                             console_error_text(p->c, rd_kafka_last_error()));
                return;
            }
            rd_kafka_poll(p->c->rk, 10);
            print_progress_if_due(p);
        }
        /* Collect the delivery reports now and then; a poll for each record would slow the test down. */
        if (i % 64 == 0) {
            rd_kafka_poll(p->c->rk, 0);
            print_progress_if_due(p);
        }
        transaction_commit(p, false);
    }
    transaction_commit(p, true);
    while (rd_kafka_outq_len(p->c->rk) > 0 && !console_is_interrupted()) {
        rd_kafka_poll(p->c->rk, 50);
        print_progress_if_due(p);
    }
}

/* Prints the result as Kafka's summary line, or as JSON. `which` is "" for all records, or " steady state"
 * for those after the warmup. */
static void total_print(struct perf *p, struct latency *l, const char *which, int64_t now)
{
    static const double parts[] = {0.5, 0.95, 0.99, 0.999};
    static const char *const names[] = {"p50Ms", "p95Ms", "p99Ms", "p999Ms"};
    double seconds = (double)(now - l->all.start_us) / 1e6, n = (double)l->all.n;
    double avg = l->all.n ? (double)l->all.sum_us / n / 1000 : 0;
    struct rows *r = &p->c->rows;
    long long ms[4];

    for (int i = 0; i < 4; i++)
        ms[i] = (latency_percentile_us(l, parts[i]) + 500) / 1000;
    row_begin(r, NULL);
    row_str(r, "part", *which ? "steady" : "all");
    row_int(r, "records", l->all.n);
    row_int(r, "failed", p->failed);
    row_number(r, "recordsPerSecond", n / seconds, 1);
    row_number(r, "megabytesPerSecond", (double)l->all.bytes / seconds / (1 << 20), 2);
    row_number(r, "avgMs", avg, 3);
    row_number(r, "maxMs", (double)l->all.max_us / 1000, 3);
    for (int i = 0; i < 4; i++)
        row_number(r, names[i], (double)latency_percentile_us(l, parts[i]) / 1000, 3);
    row_end(r);
    rows_printf(
        r,
        "%lld%s records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, "
        "%lld ms 50th, %lld ms 95th, %lld ms 99th, %lld ms 99.9th.\n",
        (long long)l->all.n, which, n / seconds, (double)l->all.bytes / seconds / (1 << 20), avg,
        (double)l->all.max_us / 1000, ms[0], ms[1], ms[2], ms[3]);
}

/* Turns on transactions if --transactional-id or --transaction-duration-ms is given, or if transactional.id
 * is set. */
static bool configure_transactions(struct console *c)
{
    if (flag_given(&c->flags, "transaction-duration-ms") && !c->transactional &&
        !flag_given(&c->flags, "transactional-id"))
        return console_conf_set(c, "transactional.id",
                                arena_printf(&c->arena, "performance-producer-%lld-%d",
                                             (long long)console_wall_ms(), (int)getpid()));
    return console_conf_set_from_flag(c, "transactional.id", "transactional-id");
}

static bool check_flags_and_configure(struct console *c, struct payloads *payloads, double *per_second)
{
    char *end;

    if (!flag_text(&c->flags, "topic") || flag_number(&c->flags, "num-records") <= 0)
        console_usage(c, "perf produce takes --topic NAME and --num-records N");
    *per_second = strtod(flag_text(&c->flags, "throughput"), &end);
    if (*end && !c->failed)
        console_usage(c, "--throughput takes a number, not \"%s\"", flag_text(&c->flags, "throughput"));
    if (flag_number(&c->flags, "transaction-duration-ms") <= 0 && !c->failed)
        console_usage(c, "--transaction-duration-ms takes a number above 0");
    return !c->failed && payloads_init(c, payloads) && console_conf_begin(c) &&
           console_conf_set(c, "partitioner", "murmur2_random") && console_conf_set(c, "acks", "all") &&
           console_conf_set(c, "linger.ms", "5") && console_conf_set(c, "batch.size", "16384") &&
           console_conf_set(c, "queue.buffering.max.kbytes", "32768") &&
           console_conf_end(c, "command-config", "producer.config", "command-property", "producer-props") &&
           configure_transactions(c) && console_conf_prefer_idempotence(c);
}

int console_perf_produce(struct console *c)
{
    struct perf p = {.c = c,
                     .warmup = flag_number(&c->flags, "warmup-records"),
                     .interval_us = flag_number(&c->flags, "reporting-interval") * 1000};
    const char *name = flag_text(&c->flags, "topic");
    int64_t n = flag_number(&c->flags, "num-records");
    struct payloads payloads;
    double per_second;

    srand48(flag_number(&c->flags, "random-seed")); /* not random(), which librdkafka seeds again */
    if (!keys_init(c, &p.keys) || !check_flags_and_configure(c, &payloads, &per_second))
        return c->exit;
    rd_kafka_conf_set_dr_msg_cb(c->conf, on_delivery_report);
    if (!console_create_client(c, RD_KAFKA_PRODUCER))
        return c->exit;
    if (c->transactional)
        p.transaction_us = flag_number(&c->flags, "transaction-duration-ms") * 1000;
    const struct rd_kafka_metadata *m = console_fetch_metadata(c, name);
    if (m && (!c->transactional || check_transaction_result(&p, rd_kafka_init_transactions(c->rk, -1)))) {
        rd_kafka_topic_t *topic = rd_kafka_topic_new(c->rk, name, NULL);

        c->user = &p;
        latency_init(&p.all, c->heap, n, console_now_us());
        latency_init(&p.steady, c->heap, n, console_now_us());
        records_send(&p, topic, &payloads, n, per_second);
        total_print(&p, &p.all, "", console_now_us());
        if (p.warmup)
            total_print(&p, &p.steady, " steady state", console_now_us());
        rd_kafka_topic_destroy(topic);
        latency_drop(&p.all);
        latency_drop(&p.steady);
    }
    if (m)
        rd_kafka_metadata_destroy(m);
    return c->failed ? c->exit : EXIT_OK;
}
