/* `weir perf consume`: measures how fast records are read. The columns are Kafka's. Without a group, the
 * rebalance time is the time until the partitions are known. */
#include "tools/console/program/console.h"
#include <time.h>

enum { TURN_MS = 100, BATCH = 1000 };

struct perf {
    struct console *c;
    int64_t n, bytes;
    int64_t start_ms, start_us, joined_us; /* joined_us: when partitions were known */
    int64_t last_n, last_bytes, last_us;   /* at the start of the reporting interval */
};

static void time_text(int64_t ms, char text[64])
{
    time_t seconds = ms / 1000;
    struct tm local;

    localtime_r(&seconds, &local);
    const size_t len = strftime(text, 48, "%Y-%m-%d %H:%M:%S", &local);
    snprintf(text + len, 8, ":%03d", (int)(ms % 1000));
}

static double to_megabytes(int64_t bytes)
{
    return (double)bytes / (1 << 20);
}

static void print_interval_stats(struct perf *p, int64_t now)
{
    double seconds = (double)(now - p->last_us) / 1e6;
    char text[64];

    time_text(console_wall_ms(), text);
    rows_printf(&p->c->rows, "%s, 0, %.4f, %.4f, %lld, %.4f, %d, %lld, %.4f, %.4f\n", text,
                to_megabytes(p->bytes), to_megabytes(p->bytes - p->last_bytes) / seconds, (long long)p->n,
                (double)(p->n - p->last_n) / seconds, 0, (long long)((now - p->last_us) / 1000),
                to_megabytes(p->bytes - p->last_bytes) / seconds, (double)(p->n - p->last_n) / seconds);
    console_flush(p->c);
}

static void report_if_interval_over(struct perf *p)
{
    int64_t now = console_now_us();

    if (now - p->last_us < flag_number(&p->c->flags, "reporting-interval") * 1000)
        return;
    if (flag_given(&p->c->flags, "show-detailed-stats"))
        print_interval_stats(p, now);
    p->last_us = now;
    p->last_n = p->n;
    p->last_bytes = p->bytes;
}

/* Counts records and their bytes, until there are `max` records, or none has arrived for --timeout. */
static void consume_and_count(struct perf *p, struct feed *f, int64_t max)
{
    const int64_t timeout = flag_number(&p->c->flags, "timeout");
    int64_t last_record_us = console_now_us();
    rd_kafka_message_t *v[BATCH];

    while (p->n < max && !console_is_interrupted() && !p->c->failed) {
        ssize_t got = feed_read(p->c, f, TURN_MS, v, (size_t)min(max - p->n, BATCH));

        for (ssize_t i = 0; i < got; i++) {
            if (feed_is_record(p->c, v[i])) {
                p->n++;
                p->bytes += (int64_t)(v[i]->len + v[i]->key_len);
            }
            rd_kafka_message_destroy(v[i]);
        }
        if (got > 0)
            last_record_us = console_now_us();
        report_if_interval_over(p);
        if (console_now_us() - last_record_us > timeout * 1000) {
            fprintf(stderr, "weir: gave up after %lld ms without a record; raise --timeout to wait longer\n",
                    (long long)timeout);
            break;
        }
    }
}

static void total_print(struct perf *p)
{
    int64_t end_us = console_now_us();
    const double seconds = (double)(end_us - p->start_us) / 1e6;
    const double fetch = (double)(end_us - p->joined_us) / 1e6; /* the seconds without the first rebalance */
    struct rows *r = &p->c->rows;
    char from[64], to[64];

    row_begin(r, NULL);
    row_int(r, "records", p->n);
    row_number(r, "megabytes", to_megabytes(p->bytes), 4);
    row_number(r, "megabytesPerSecond", to_megabytes(p->bytes) / seconds, 4);
    row_number(r, "recordsPerSecond", (double)p->n / seconds, 4);
    row_number(r, "fetchSeconds", fetch, 3);
    row_end(r);
    if (flag_given(&p->c->flags, "show-detailed-stats"))
        return; /* like Kafka, print no total with --show-detailed-stats */
    time_text(p->start_ms, from);
    time_text(console_wall_ms(), to);
    rows_printf(r, "%s, %s, %.4f, %.4f, %lld, %.4f, %lld, %lld, %.4f, %.4f\n", from, to,
                to_megabytes(p->bytes), to_megabytes(p->bytes) / seconds, (long long)p->n,
                (double)p->n / seconds, (long long)((p->joined_us - p->start_us) / 1000),
                (long long)((end_us - p->joined_us) / 1000), to_megabytes(p->bytes) / fetch,
                (double)p->n / fetch);
}

static void header_print(struct console *c)
{
    bool detailed = flag_given(&c->flags, "show-detailed-stats");

    if (flag_given(&c->flags, "hide-header"))
        return;
    rows_printf(
        &c->rows,
        "%s, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, "
        "fetch.MB.sec, fetch.nMsg.sec\n",
        detailed ? "time, threadId" : "start.time, end.time");
}

/* Does what librdkafka does by default, and notes when the group has assigned the first partitions. */
static void on_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t err, rd_kafka_topic_partition_list_t *v,
                         void *opaque)
{
    struct perf *p = ((struct console *)opaque)->user;
    bool assigned = err == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    const char *protocol = rd_kafka_rebalance_protocol(rk);

    if (assigned && p->joined_us == 0)
        p->joined_us = console_now_us();
    if (!protocol || strcmp(protocol, "COOPERATIVE") != 0)
        (void)rd_kafka_assign(rk, assigned ? v : NULL);
    else if (assigned)
        rd_kafka_error_destroy(rd_kafka_incremental_assign(rk, v));
    else
        rd_kafka_error_destroy(rd_kafka_incremental_unassign(rk, v));
}

int console_perf_consume(struct console *c)
{
    const char *topic = flag_text(&c->flags, "topic"), *include = flag_text(&c->flags, "include");
    int64_t max = flag_number(&c->flags, flag_given(&c->flags, "num-records") ? "num-records" : "messages");
    struct perf p = {.c = c};
    struct feed f;

    if (!topic == !include || max <= 0)
        console_usage(c, "perf consume takes --topic NAME (or --include REGEX) and --num-records N");
    else if (strcmp(flag_text(&c->flags, "date-format"), "yyyy-MM-dd HH:mm:ss:SSS") != 0)
        console_usage(c, "times are printed as yyyy-MM-dd HH:mm:ss:SSS only");
    if (c->failed || !console_conf_begin(c) ||
        !console_conf_set(c, "max.partition.fetch.bytes", flag_text(&c->flags, "fetch-size")) ||
        !console_conf_set(c, "receive.buffer.bytes", flag_text(&c->flags, "socket-buffer-size")) ||
        !console_conf_set(c, "check.crcs", "true") ||
        !console_conf_set(c, "auto.offset.reset",
                          flag_given(&c->flags, "from-latest") ? "latest" : "earliest") ||
        !console_conf_end(c, "command-config", "consumer.config", "command-property", NULL) ||
        !console_conf_set_from_flag(c, "group.id", "group"))
        return c->exit;
    c->user = &p;
    rd_kafka_conf_set_rebalance_cb(c->conf, on_rebalance);
    if (!console_create_client(c, RD_KAFKA_CONSUMER))
        return c->exit;
    header_print(c);
    p.start_ms = console_wall_ms();
    p.start_us = console_now_us();
    if (feed_open(c, &f, topic, include, -1,
                  flag_given(&c->flags, "from-latest") ? RD_KAFKA_OFFSET_END : RD_KAFKA_OFFSET_BEGINNING)) {
        p.last_us = console_now_us();
        p.joined_us = f.member ? 0 : p.last_us;
        consume_and_count(&p, &f, max);
        if (p.joined_us == 0)
            p.joined_us = p.start_us; /* no partition was assigned */
        total_print(&p);
    }
    feed_close(c, &f);
    return c->failed ? c->exit : EXIT_OK;
}
