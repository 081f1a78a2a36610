/* `weir consume`: prints records, one for each line, as Kafka's formatter properties say. */
#include "tools/cli/moment.h"
#include "tools/console/newest.h"
#include "tools/console/program/console.h"
#include "tools/console/record_format.h"
#include <stdlib.h>
#include <unistd.h>

enum { TURN_MS = 100, BATCH = 500, FLUSH_BYTES = 1 << 16 };
/* The limits of --last, which holds its records in memory, and doesn't wait for new records. */
enum { LAST_MAX = 1000000, LAST_TURN_MS = 5, LAST_TIMEOUT_MS = 60000 };

static struct slice slice_or_null(const void *p, size_t len)
{
    return p ? slice_of(p, len) : SLICE_NULL;
}

struct header_cursor {
    const rd_kafka_message_t *message;
    size_t next;
};

static bool next_header(void *arg, struct slice *key, struct slice *value)
{
    struct header_cursor *cursor = arg;
    rd_kafka_headers_t *headers;
    const char *name;
    const void *bytes;
    size_t len;

    if (rd_kafka_message_headers(cursor->message, &headers) ||
        rd_kafka_header_get_all(headers, cursor->next++, &name, &bytes, &len))
        return false;
    *key = SLICE(name);
    *value = slice_or_null(bytes, len);
    return true;
}

static struct slice last_header(const rd_kafka_message_t *m, const char *name)
{
    rd_kafka_headers_t *headers;
    const void *bytes;
    size_t len;

    if (rd_kafka_message_headers(m, &headers) || rd_kafka_header_get_last(headers, name, &bytes, &len))
        return SLICE_NULL;
    return slice_or_null(bytes, len);
}

/* Appends the record to c->out. A key or value is decoded only if it is printed, because decoding may ask the
 * schema registry. */
static void record_print(struct console *c, const struct record_format *format, const rd_kafka_message_t *m)
{
    const bool prints_all = !rows_are_text(&c->rows);
    rd_kafka_timestamp_type_t type;
    struct arena a;
    struct printed_record record = {.topic = rd_kafka_topic_name(m->rkt),
                                    .partition = m->partition,
                                    .offset = m->offset,
                                    .timestamp = rd_kafka_message_timestamp(m, &type),
                                    .key = slice_or_null(m->key, m->key_len),
                                    .value = slice_or_null(m->payload, m->len),
                                    .next_header = next_header,
                                    .headers = &(struct header_cursor){.message = m}};

    if (type != RD_KAFKA_TIMESTAMP_NOT_AVAILABLE)
        record.timestamp_type = type == RD_KAFKA_TIMESTAMP_CREATE_TIME ? TIMESTAMP_CREATE : TIMESTAMP_APPEND;
    arena_init(&a, c->heap, SIZE_MAX);
    if (c->decoder && (format->key || prints_all))
        record.decoded_key = record_decoder_run(
            c->decoder,
            (struct record_part){record.topic, record.key, .is_key = true, last_header(m, KEY_SCHEMA_HEADER)},
            &a);
    if (c->decoder && (format->value || prints_all))
        record.decoded_value =
            record_decoder_run(c->decoder,
                               (struct record_part){record.topic, record.value, .is_key = false,
                                                    last_header(m, VALUE_SCHEMA_HEADER)},
                               &a);
    record_format_print(format, &c->rows, &record);
    arena_drop(&a);
}

static int64_t number_or(const struct console *c, const char *flag, int64_t otherwise)
{
    return flag_given(&c->flags, flag) ? flag_number(&c->flags, flag) : otherwise;
}

/* ---- partitions that are read up to an end ---- */

/* The state of a read that stops at a fixed offset in each partition, for --to-end and --last. */
struct bounded {
    struct feed *feed;
    int64_t *ends; /* for each partition */
    int part;      /* the index of the previous message's partition; find_part() begins its search there */
    int reading;   /* how many partitions haven't reached their ends */
};

/* Sets b->part to the index of the message's partition. Returns false if that partition isn't being read. */
static bool find_part(struct bounded *b, const rd_kafka_message_t *m)
{
    const struct feed *f = b->feed;

    for (int i = 0; i < f->n_parts; i++, b->part = (b->part + 1) % f->n_parts)
        if (f->parts[b->part].topic == m->rkt && f->parts[b->part].partition == m->partition)
            return f->parts[b->part].started;
    return false;
}

/* Returns true if the message is a record before its partition's end. Stops reading a partition that is
 * complete. The last offset needn't have a record; then a later record, or the end of the log, shows that the
 * partition is complete. */
static bool bounded_accept(struct console *c, struct bounded *b, const rd_kafka_message_t *m)
{
    const bool is_record = feed_is_record(c, m);

    if (c->failed || !find_part(b, m))
        return false;
    if (!is_record || m->offset >= b->ends[b->part] - 1) {
        feed_stop(&b->feed->parts[b->part]);
        b->reading--;
    }
    return is_record && m->offset < b->ends[b->part];
}

/* ---- from a start on ---- */

/* Prints records until --max-messages, --timeout-ms or Ctrl-C stops it. If `bounded` isn't NULL, printing
 * also stops when all partitions have reached their ends. Returns the number of printed records. */
static int64_t consume_and_print(struct console *c, struct feed *f, const struct record_format *format,
                                 struct bounded *bounded)
{
    const int64_t max = number_or(c, "max-messages", INT64_MAX);
    const int64_t timeout_ms = number_or(c, "timeout-ms", INT64_MAX);
    int64_t last_record_us = console_now_us();
    int64_t n = 0;
    rd_kafka_message_t *v[BATCH];

    while (n < max && (!bounded || bounded->reading > 0) && !console_is_interrupted() && !c->failed &&
           (console_now_us() - last_record_us) / 1000 < timeout_ms) {
        ssize_t got = feed_read(c, f, TURN_MS, v, (size_t)min(max - n, BATCH));

        for (ssize_t i = 0; i < got; i++) {
            const bool is_wanted = bounded ? bounded_accept(c, bounded, v[i]) : feed_is_record(c, v[i]);

            if (is_wanted) {
                record_print(c, format, v[i]);
                n++;
                last_record_us = console_now_us();
            }
            rd_kafka_message_destroy(v[i]);
            if (c->out.len > FLUSH_BYTES)
                console_flush(c);
        }
        console_flush(c);
        if (got == 0)
            console_check_reader(c);
    }
    return n;
}

/* For each partition, the offsets to read: from the first record of some time to before the present end. */
struct range {
    int64_t *begins, *ends;
};

/* Asks the brokers for the range that begins at `since_ms`. A partition without a record of that time begins
 * at its end. The ends are read first, so that such a partition misses no record that arrives meanwhile. */
static bool range_find(struct console *c, const struct feed *f, int64_t since_ms, struct range *r)
{
    r->ends = feed_find_offsets(c, f, RD_KAFKA_OFFSET_END);
    if (!r->ends)
        return false;
    r->begins = feed_find_offsets(c, f, since_ms);
    if (!r->begins)
        return false;
    for (int i = 0; i < f->n_parts; i++) {
        if (r->ends[i] < 0) {
            console_fail(c, "the broker doesn't tell where %s-%d ends",
                         rd_kafka_topic_name(f->parts[i].topic), f->parts[i].partition);
            return false;
        }
        if (r->begins[i] < 0)
            r->begins[i] = r->ends[i];
    }
    return true;
}

/* Prints each partition from the beginning of its range, or from `offset` if that is later. With --to-end,
 * printing stops at the range's end. Returns the number of printed records. */
static int64_t print_since(struct console *c, struct feed *f, const struct record_format *format,
                           const struct range *r, int64_t offset)
{
    const bool stops = flag_given(&c->flags, "to-end");
    struct bounded bounded = {.feed = f, .ends = r->ends};

    for (int i = 0; i < f->n_parts && !c->failed; i++) {
        const int64_t begin = max(offset, r->begins[i]);

        if (!stops || begin < r->ends[i])
            bounded.reading += feed_start(c, f, &f->parts[i], begin);
    }
    return consume_and_print(c, f, format, stops ? &bounded : NULL);
}

/* ---- --last ---- */

struct last {
    struct console *c;
    const struct record_format *format;
    struct newest newest;
    struct bounded windows;
};

/* Offers the record's text to the search for the newest records. c->out serves only to format the text;
 * nothing is printed yet. */
static void add_to_window(struct last *l, const rd_kafka_message_t *m)
{
    struct console *c = l->c;

    if (!bounded_accept(c, &l->windows, m))
        return;
    record_print(c, l->format, m);
    newest_add(&l->newest, (struct newest_record){l->windows.part, m->offset,
                                                  rd_kafka_message_timestamp(m, NULL), bytes_slice(&c->out)});
    c->out.len = 0;
}

/* Reads the offsets that newest_next_windows() has chosen in each partition. Returns true if all were
 * read. */
static bool read_windows(struct last *l)
{
    struct console *c = l->c;
    struct bounded *w = &l->windows;
    const int64_t timeout_ms = number_or(c, "timeout-ms", LAST_TIMEOUT_MS);
    int64_t heard = console_now_us();
    rd_kafka_message_t *v[BATCH];

    for (int i = 0; i < w->feed->n_parts && !c->failed; i++) {
        w->ends[i] = l->newest.parts.v[i].to;
        if (l->newest.parts.v[i].from < w->ends[i])
            w->reading += feed_start(c, w->feed, &w->feed->parts[i], l->newest.parts.v[i].from);
    }
    while (w->reading > 0 && !c->failed && !console_is_interrupted()) {
        ssize_t got = feed_read(c, w->feed, LAST_TURN_MS, v, BATCH);

        for (ssize_t i = 0; i < got; i++) {
            add_to_window(l, v[i]);
            rd_kafka_message_destroy(v[i]);
        }
        if (got > 0)
            heard = console_now_us();
        else if ((console_now_us() - heard) / 1000 > timeout_ms)
            console_fail(c, "a partition has sent nothing for %lld ms; `weir status` shows what is down",
                         (long long)timeout_ms);
        rd_kafka_poll(c->rk, 0);
    }
    return w->reading == 0 && !c->failed;
}

static int64_t print_last(struct console *c, struct feed *f, const struct record_format *format,
                          const struct range *r)
{
    struct last l = {.c = c,
                     .format = format,
                     .windows = {.feed = f, .ends = arena_array(&c->arena, int64_t, f->n_parts)}};
    const int64_t max = number_or(c, "max-messages", INT64_MAX);
    int64_t n = 0;
    bool ok = true;

    newest_init(&l.newest, c->heap, (int)flag_number(&c->flags, "last"));
    for (int i = 0; i < f->n_parts; i++)
        newest_add_partition(&l.newest, r->begins[i], r->ends[i]);
    while (ok && newest_next_windows(&l.newest))
        ok = read_windows(&l);
    for (; ok && n < l.newest.records.n && n < max; n++) {
        bytes_add(&c->out, l.newest.records.v[n].text.p, l.newest.records.v[n].text.len);
        if (c->out.len > FLUSH_BYTES)
            console_flush(c);
    }
    console_flush(c);
    newest_drop(&l.newest);
    return n;
}

/* ---- flags ---- */

/* Returns "last", "since" or "to-end" if that flag was given, and otherwise NULL. */
static const char *search_flag(const struct console *c)
{
    if (flag_given(&c->flags, "last"))
        return "last";
    if (flag_given(&c->flags, "since"))
        return "since";
    return flag_given(&c->flags, "to-end") ? "to-end" : NULL;
}

/* Checks --last, --since and --to-end, once the group is known. Without --since, *since_ms is
 * RD_KAFKA_OFFSET_BEGINNING. */
static bool search_prepare(struct console *c, int64_t *since_ms)
{
    const char *flag = search_flag(c), *since = flag_text(&c->flags, "since");
    const bool stops = flag_given(&c->flags, "last") || flag_given(&c->flags, "to-end");
    int64_t last = number_or(c, "last", 1);

    *since_ms = RD_KAFKA_OFFSET_BEGINNING;
    if (strcmp(flag, "to-end") != 0 &&
        (flag_given(&c->flags, "from-beginning") || flag_given(&c->flags, "offset")))
        console_usage(c, "--%s can't be combined with --from-beginning or --offset", flag);
    else if (c->group)
        console_usage(c,
                      "--%s can't be combined with --group or group.id, because a group continues at its "
                      "committed offsets; "
                      "`weir consumer-groups --reset-offsets` moves them",
                      flag);
    else if (strcmp(flag_text(&c->flags, "offset") ?: "", "latest") == 0)
        console_usage(c, "--to-end would print nothing with --offset latest");
    else if (last < 1 || last > LAST_MAX)
        console_usage(c, "--last must be from 1 to %d; --since TIME prints more", LAST_MAX);
    else if (since && !moment_parse(since, console_wall_ms(), since_ms))
        console_usage(c, "--since takes a time, not \"%s\". Examples: " MOMENT_EXAMPLES, since);
    if (c->failed)
        return false;
    if (*since_ms < 0) /* no --since, or a date whose zone puts it before 1970 */
        *since_ms = RD_KAFKA_OFFSET_BEGINNING;
    c->topic_must_exist = true;
    /* Retention may delete the first record at any time; the consumer then continues at the earliest one.
     * Fetches are short, because one that waits for new records would delay the next window of --last.
     * A rack that no broker has keeps the consumer with the leaders, because a follower may report the end
     * of a partition too early. */
    return console_conf_set(c, "auto.offset.reset", "earliest") &&
           (!stops ||
            (console_conf_set(c, "enable.partition.eof", "true") &&
             console_conf_set(c, "client.rack", "none") && console_conf_set(c, "fetch.max.wait.ms", "5")));
}

/* Sets *out to the offset at which --offset or --from-beginning says to start, or else to the end. */
static bool offset_parse(struct console *c, int64_t *out)
{
    const char *text = flag_text(&c->flags, "offset");
    char *end;

    *out = flag_given(&c->flags, "from-beginning") ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
    if (!text)
        return true;
    if (!flag_given(&c->flags, "partition")) {
        console_usage(c, "--offset needs --partition, because each partition has its own offsets");
        return false;
    }
    if (flag_given(&c->flags, "from-beginning")) {
        console_usage(c, "--from-beginning can't be combined with --offset");
        return false;
    }
    if (strcmp(text, "earliest") == 0) {
        *out = RD_KAFKA_OFFSET_BEGINNING;
        return true;
    }
    if (strcmp(text, "latest") == 0)
        return true;
    *out = strtoll(text, &end, 10);
    if (end == text || *end || *out < 0)
        console_usage(c, "--offset takes a non-negative number, earliest or latest, not \"%s\"", text);
    return !c->failed;
}

static bool format_read(struct console *c, struct record_format *f)
{
    struct properties p;

    if (!console_read_properties(c, "formatter-config", "formatter-property", "property", &p))
        return false;
    const char *why = record_format_init(f, &p, &c->flags, &c->arena);
    if (why)
        console_usage(c, "%s", why);
    return !why;
}

int console_consume(struct console *c)
{
    const char *topic = flag_text(&c->flags, "topic"), *include = flag_text(&c->flags, "include");
    int32_t partition =
        flag_given(&c->flags, "partition") ? (int32_t)flag_number(&c->flags, "partition") : -1;
    int64_t offset, since_ms = 0, n = 0;
    struct record_format format;
    struct range range;
    struct feed f;

    if (!topic == !include || (include && partition >= 0)) {
        console_usage(c, "consume needs --topic NAME, or --include REGEX without --partition");
        return c->exit;
    }
    if (flag_given(&c->flags, "group") && partition >= 0) {
        console_usage(c,
                      "--group can't be combined with --partition, because the group assigns the partitions");
        return c->exit;
    }
    if (!offset_parse(c, &offset) || !format_read(c, &format) || !console_conf_begin(c) ||
        !console_conf_set(c, "isolation.level", flag_text(&c->flags, "isolation-level")) ||
        !console_conf_set(c, "allow.auto.create.topics", "true") ||
        !console_conf_set(c, "auto.offset.reset",
                          offset == RD_KAFKA_OFFSET_BEGINNING ? "earliest" : "latest") ||
        !console_conf_end(c, "command-config", "consumer.config", "command-property", "consumer-property") ||
        !console_conf_set_from_flag(c, "group.id", "group") ||
        (search_flag(c) && !search_prepare(c, &since_ms)) || !console_create_client(c, RD_KAFKA_CONSUMER))
        return c->exit;
    if (flag_given(&c->flags, "decode") || (isatty(STDOUT_FILENO) && !flag_given(&c->flags, "raw")))
        console_start_decoding(c);
    if (!search_flag(c)) {
        if (feed_open(c, &f, topic, include, partition, offset))
            n = consume_and_print(c, &f, &format, NULL);
    } else if (feed_select(c, &f, topic, include, partition) && range_find(c, &f, since_ms, &range)) {
        if (flag_given(&c->flags, "last"))
            n = print_last(c, &f, &format, &range);
        else
            n = print_since(c, &f, &format, &range, offset);
    }
    feed_close(c, &f);
    if (rows_are_text(&c->rows) && !c->failed && !c->pipe_closed)
        fprintf(stderr, "Processed a total of %lld messages\n", (long long)n);
    return c->failed ? c->exit : EXIT_OK;
}
