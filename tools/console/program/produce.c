/* `weir produce`: sends each line of standard input as a record. Kafka's reader properties (parse.key,
 * key.separator, …) say how a line is split into headers, key and value. If keys or values have a schema,
 * they are read as JSON. */
#include "tools/console/lines.h"
#include "tools/console/program/console.h"
#include "tools/schemas/versions.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* How the keys, or the values, are encoded. The schema is looked up when the first one that isn't null is
 * sent. */
struct encoder {
    const char *part; /* "key" or "value" */
    bool is_ready;
    struct schema_version version;
    const struct schema *schema; /* NULL: the text is sent as it is */
    struct slice message;
};

struct produce {
    struct console *c;
    struct encoder keys, values;
    struct line_rules rules;
    const char *key;           /* of all records; NULL: as each line says */
    struct properties headers; /* of all records, before those of each line */
    rd_kafka_topic_t *topic;
    int64_t sent, failed;
    int64_t line;
    bool sync;
};

static void on_delivery_report(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
    struct produce *p = m->_private;

    (void)rk;
    (void)opaque;
    if (!m->err) {
        p->sent++;
        return;
    }
    if (p->failed++ == 0)
        console_fail(p->c, "a record was not stored: %s", console_error_text(p->c, m->err));
}

/* Returns the headers of --header, followed by those of the line, or NULL if there are none. */
static rd_kafka_headers_t *build_headers(const struct produce *p, const struct line_parts *parts)
{
    const int n = p->headers.n + parts->n_headers;
    rd_kafka_headers_t *headers = n ? rd_kafka_headers_new((size_t)n) : NULL;

    each (header, p->headers)
        rd_kafka_header_add(headers, header->name, -1, header->value, -1);
    for (int i = 0; i < parts->n_headers; i++)
        if (!schema_header_is_stale(parts->headers[i].key, !p->keys.schema, !p->values.schema))
            rd_kafka_header_add(headers, (const char *)parts->headers[i].key.p,
                                (ssize_t)parts->headers[i].key.len, parts->headers[i].value.p,
                                (ssize_t)parts->headers[i].value.len);
    return headers;
}

/* Gives the record to librdkafka. If librdkafka's queue is full, waits until the broker has taken some
 * records. */
static bool record_send(struct produce *p, const struct line_parts *parts)
{
    rd_kafka_headers_t *headers = build_headers(p, parts);
    rd_kafka_resp_err_t err;

    do {
        err = rd_kafka_producev(p->c->rk, RD_KAFKA_V_RKT(p->topic), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                                RD_KAFKA_V_KEY(parts->key.p, parts->key.len),
                                RD_KAFKA_V_VALUE(parts->value.p, parts->value.len),
                                RD_KAFKA_V_HEADERS(headers), RD_KAFKA_V_OPAQUE(p), RD_KAFKA_V_END);
        if (err == RD_KAFKA_RESP_ERR__QUEUE_FULL)
            rd_kafka_poll(p->c->rk, 100);
    } while (err == RD_KAFKA_RESP_ERR__QUEUE_FULL && !console_is_interrupted());
    if (err && headers)
        rd_kafka_headers_destroy(headers);
    if (err)
        console_fail(p->c, "line %lld can't be sent: %s", (long long)p->line, console_error_text(p->c, err));
    if (!err && p->sync)
        rd_kafka_flush(p->c->rk, 120000);
    rd_kafka_poll(p->c->rk, 0);
    return !err;
}

/* Sets e->schema to the subject's schema, or leaves it NULL if the lines are to be sent as they are. A
 * registry that doesn't respond is an error, because plain text among a topic's encoded records would stop
 * its consumers. */
static bool find_schema(struct console *c, struct encoder *e)
{
    struct arena *a = &c->arena;
    const char *given = flag_text(&c->flags, arena_printf(a, "%s-subject", e->part));
    const char *message = flag_text(&c->flags, arena_printf(a, "%s-message", e->part));
    const char *subject = given ?: arena_printf(a, "%s-%s", flag_text(&c->flags, "topic"), e->part);
    const bool is_optional = !given && !message;

    e->is_ready = true;
    e->message = message ? SLICE(message) : SLICE_NULL;
    if (is_optional && flag_given(&c->flags, "raw"))
        return true;
    struct registry_client *r = console_registry(c);

    if (version_fetch(r, a, version_name_parse(a, subject), &e->version)) {
        if (version_has_rules(a, &e->version)) {
            console_fail(c,
                         "version %lld of %s has rules, which weir doesn't run. Write with one of "
                         "Confluent's serializers",
                         (long long)e->version.name.number, e->version.name.subject);
            return false;
        }
        e->schema = version_parse(r, a, &e->version);
    } else if (is_optional &&
               (r->status == 404 || r->status == STATUS_NO_REGISTRY || r->status == STATUS_CANNOT_ASK)) {
        if (r->status == STATUS_CANNOT_ASK)
            console_warn("weir", arena_printf(a, "%ss are written as they are: %s", e->part, r->why));
        return true;
    }
    if (!e->schema)
        console_fail(c, "the subject %s can't be read: %s", subject, r->why);
    if (!e->schema && is_optional)
        console_warn("weir", "--raw writes the lines as they are");
    return e->schema;
}

/* Replaces the JSON in *data by its encoding, if the key or value has a schema. Null stays null. */
static bool encode(struct produce *p, struct encoder *e, struct arena *a, struct slice *data)
{
    if (data->p && !e->is_ready && !find_schema(p->c, e))
        return false;
    if (!data->p || !e->schema)
        return true;
    struct schema_work w = version_work_begin(console_registry(p->c), a);
    struct bytes out = {.heap = a->heap};

    schema_frame_add(&out, (int32_t)e->version.id);
    const bool fits = e->schema->format->encode(&w, e->schema, e->message, *data, &out);
    *data = arena_copy(a, bytes_slice(&out));
    bytes_drop(&out);
    if (!fits)
        console_fail(p->c, "line %lld: the %s doesn't fit version %lld of %s: %s", (long long)p->line,
                     e->part, (long long)e->version.name.number, e->version.name.subject, schema_why(&w));
    return fits;
}

static void produce_lines_from_stdin(struct produce *p)
{
    char *line = NULL;
    size_t capacity = 0;
    bool prompt = isatty(0) && isatty(1);
    struct arena arena;

    arena_init(&arena, p->c->heap, SIZE_MAX);
    while (!console_is_interrupted()) {
        struct line_parts parts;

        if (prompt && write(1, ">", 1) != 1)
            break;
        ssize_t len = getline(&line, &capacity, stdin);
        if (len < 0)
            break;
        p->line++;
        if (len && line[len - 1] == '\n')
            len--;
        if (len && line[len - 1] == '\r')
            len--;
        arena_reset(&arena);
        const char *why = line_split(&p->rules, slice_of(line, (size_t)len), &arena, &parts);
        if (why) {
            console_fail(p->c, "line %lld: %s: \"%.*s\"", (long long)p->line, why, (int)len, line);
            break;
        }
        if (p->key)
            parts.key = SLICE(p->key);
        if (!encode(p, &p->keys, &arena, &parts.key) || !encode(p, &p->values, &arena, &parts.value) ||
            !record_send(p, &parts))
            break;
    }
    free(line);
    arena_drop(&arena);
}

static bool configure_producer(struct console *c)
{
    const char *codec = flag_text(&c->flags, "compression-codec");

    return console_conf_begin(c) && console_conf_set(c, "partitioner", "murmur2_random") &&
           console_conf_set(c, "acks", flag_text(&c->flags, "request-required-acks")) &&
           console_conf_set(c, "linger.ms",
                            flag_given(&c->flags, "sync") ? "0" : flag_text(&c->flags, "timeout")) &&
           (!codec || console_conf_set(c, "compression.type", codec)) &&
           console_conf_set_from_flag(c, "request.timeout.ms", "request-timeout-ms") &&
           console_conf_set_from_flag(c, "retries", "message-send-max-retries") &&
           console_conf_set_from_flag(c, "retry.backoff.ms", "retry-backoff-ms") &&
           console_conf_set_from_flag(c, "metadata.max.age.ms", "metadata-expiry-ms") &&
           console_conf_set_from_flag(c, "delivery.timeout.ms", "max-block-ms") &&
           console_conf_set_from_flag(c, "buffer.memory", "max-memory-bytes") &&
           console_conf_set_from_flag(c, "batch.size", "max-partition-memory-bytes") &&
           console_conf_set_from_flag(c, "batch.size", "batch-size") &&
           console_conf_set_from_flag(c, "send.buffer.bytes", "socket-buffer-size") &&
           console_conf_end(c, "command-config", "producer.config", "command-property",
                            "producer-property") &&
           console_conf_prefer_idempotence(c);
}

static bool rules_read(struct console *c, struct line_rules *rules)
{
    struct properties p;

    line_rules_init(rules);
    if (!console_read_properties(c, "reader-config", "reader-property", "property", &p))
        return false;
    each (property, p) {
        const char *why = line_rules_set(rules, property->name, property->value);

        if (why) {
            console_usage(c, "%s: %s", property->name, why);
            return false;
        }
    }
    const char *why = line_rules_check(rules);
    if (why)
        console_usage(c, "%s", why);
    return !why;
}

static bool read_key_and_headers(struct produce *p)
{
    struct console *c = p->c;
    const struct flag_value *headers = flag_list(&c->flags, "header");

    p->key = flag_text(&c->flags, "key");
    if (p->key && p->rules.parse_key)
        console_usage(c, "--key can't be combined with parse.key=true, which takes a key from each line");
    for (int i = 0; i < headers->n && !c->failed; i++)
        if (!property_split(&c->arena, headers->list[i], vector_add(&c->arena, &p->headers)))
            console_usage(c, "--header takes NAME=VALUE, not \"%s\"", headers->list[i]);
    return !c->failed;
}

/* Waits up to two minutes for the records that are under way, and prints the counts for --json. Returns the
 * exit code. */
static int flush_and_report(struct produce *p, const char *name)
{
    struct console *c = p->c;

    for (int64_t end = console_now_us() + 120000000; rd_kafka_outq_len(c->rk) && console_now_us() < end;)
        rd_kafka_flush(c->rk, 200);
    row_begin(&c->rows, NULL);
    row_str(&c->rows, "topic", name);
    row_int(&c->rows, "sent", p->sent);
    row_int(&c->rows, "failed", p->failed);
    row_end(&c->rows);
    return c->failed ? c->exit : EXIT_OK;
}

int console_produce(struct console *c)
{
    struct produce p = {
        .c = c, .keys.part = "key", .values.part = "value", .sync = flag_given(&c->flags, "sync")};
    const char *name = flag_text(&c->flags, "topic");

    if (!name) {
        console_usage(c, "--topic NAME is missing");
        return c->exit;
    }
    if (!rules_read(c, &p.rules) || !read_key_and_headers(&p) || !configure_producer(c))
        return c->exit;
    if (c->transactional) {
        console_usage(c, "produce doesn't support transactions: leave out transactional.id");
        return c->exit;
    }
    rd_kafka_conf_set_dr_msg_cb(c->conf, on_delivery_report);
    if (!console_create_client(c, RD_KAFKA_PRODUCER))
        return c->exit;
    const struct rd_kafka_metadata *m = console_fetch_metadata(c, name);
    if (!m)
        return c->exit;
    p.topic = rd_kafka_topic_new(c->rk, name, NULL);
    produce_lines_from_stdin(&p);
    const int code = flush_and_report(&p, name);
    rd_kafka_topic_destroy(p.topic);
    rd_kafka_metadata_destroy(m);
    return code;
}
