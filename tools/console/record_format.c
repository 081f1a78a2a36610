#include "tools/console/record_format.h"
#include "base/text/text.h"
#include "base/text/utf8.h"

/* Sets one of Kafka's formatter properties. Returns NULL, or a message that says what is wrong. */
static const char *set_format_property(struct record_format *f, const char *name, const char *value)
{
    const struct {
        const char *name;
        bool *flag;
        const char **text;
    } rows[] = {{"print.timestamp", &f->timestamp, NULL},
                {"print.key", &f->key, NULL},
                {"print.offset", &f->offset, NULL},
                {"print.delivery", &f->delivery, NULL},
                {"print.epoch", &f->epoch, NULL},
                {"print.partition", &f->partition, NULL},
                {"print.headers", &f->headers, NULL},
                {"print.value", &f->value, NULL},
                {"key.separator", NULL, &f->key_separator},
                {"line.separator", NULL, &f->line_separator},
                {"headers.separator", NULL, &f->headers_separator},
                {"null.literal", NULL, &f->null_literal}};

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (strcmp(rows[i].name, name) != 0)
            continue;
        if (rows[i].flag)
            *rows[i].flag = slice_is_true(SLICE(value));
        else
            *rows[i].text = value;
        return NULL;
    }
    if (!strstr(name, "deserializer"))
        return "there is no such property; --help lists them";
    if (strstr(value, "StringDeserializer") || strstr(value, "ByteArrayDeserializer"))
        return NULL;
    return "only StringDeserializer and ByteArrayDeserializer are built in: bytes are printed as they are";
}

const char *record_format_init(struct record_format *f, const struct properties *p, const struct flags *flags,
                               struct arena *a)
{
    const char *java[] = {flag_text(flags, "key-deserializer"), flag_text(flags, "value-deserializer")};
    const char *why = NULL;

    *f = (struct record_format){.value = true,
                                .key_separator = "\t",
                                .line_separator = "\n",
                                .headers_separator = ",",
                                .null_literal = "null"};
    each (property, *p) {
        why = set_format_property(f, property->name, property->value);
        if (why)
            return arena_printf(a, "%s: %s", property->name, why);
    }
    for (int i = 0; i < 2 && !why; i++)
        if (java[i])
            why = set_format_property(f, "deserializer", java[i]);
    return why;
}

static const char *timestamp_type_name(const struct printed_record *record)
{
    return record->timestamp_type == TIMESTAMP_APPEND ? "LogAppendTime" : "CreateTime";
}

static void print_bytes_or_null(struct bytes *out, const struct record_format *f, struct slice bytes)
{
    if (bytes.p)
        bytes_add(out, bytes.p, bytes.len);
    else
        bytes_printf(out, "%s", f->null_literal);
}

/* Prints the decoded JSON if there is any, and otherwise the bytes. Bytes that couldn't be decoded are
 * printed in hex, with the reason. */
static void print_key_or_value(struct bytes *out, const struct record_format *f, struct slice bytes,
                               const struct decoded *d)
{
    if (d->json.p) {
        utf8_escape(out, d->json, "");
    } else if (d->error) {
        for (size_t i = 0; i < bytes.len; i++)
            bytes_printf(out, "%02x", bytes.p[i]);
        bytes_printf(out, " (not decoded: ");
        utf8_escape(out, SLICE(d->error), "");
        bytes_printf(out, ")");
    } else {
        print_bytes_or_null(out, f, bytes);
    }
}

static void headers_print(struct bytes *out, const struct record_format *f,
                          const struct printed_record *record)
{
    struct slice key, value;
    int n = 0;

    for (; record->next_header(record->headers, &key, &value); n++) {
        bytes_printf(out, "%s%.*s:", n ? f->headers_separator : "", STR(key));
        print_bytes_or_null(out, f, value);
    }
    if (n == 0)
        bytes_printf(out, "NO_HEADERS");
}

struct line {
    struct bytes *out;
    const char *separator;
    int parts;
};

static struct bytes *begin_part(struct line *line)
{
    if (line->parts++ > 0)
        bytes_printf(line->out, "%s", line->separator);
    return line->out;
}

static void print_text(struct bytes *out, const struct record_format *f, const struct printed_record *record)
{
    struct line line = {.out = out, .separator = f->key_separator};

    if (f->timestamp && record->timestamp_type == TIMESTAMP_NONE)
        bytes_printf(begin_part(&line), "NO_TIMESTAMP");
    else if (f->timestamp)
        bytes_printf(begin_part(&line), "%s:%lld", timestamp_type_name(record), (long long)record->timestamp);
    if (f->partition)
        bytes_printf(begin_part(&line), "Partition:%d", record->partition);
    if (f->offset)
        bytes_printf(begin_part(&line), "Offset:%lld", (long long)record->offset);
    if (f->delivery && record->delivery_count == 0)
        bytes_printf(begin_part(&line), "Delivery:NOT_PRESENT");
    else if (f->delivery)
        bytes_printf(begin_part(&line), "Delivery:%d", record->delivery_count);
    if (f->epoch) /* neither librdkafka 2.0 nor Kafka's console share consumer reports the leader epoch */
        bytes_printf(begin_part(&line), "Epoch:NOT_PRESENT");
    if (f->headers)
        headers_print(begin_part(&line), f, record);
    if (f->key)
        print_key_or_value(begin_part(&line), f, record->key, &record->decoded_key);
    if (f->value)
        print_key_or_value(begin_part(&line), f, record->value, &record->decoded_value);
    if (line.parts > 0)
        bytes_printf(out, "%s", f->line_separator);
}

static void add_key_or_value(struct rows *r, const char *name, const char *error_name, struct slice bytes,
                             const struct decoded *d)
{
    if (d->json.p)
        row_json(r, name, d->json);
    else
        row_binary(r, name, bytes);
    if (d->error)
        row_str(r, error_name, d->error);
}

static void print_json(struct rows *r, const struct printed_record *record)
{
    struct slice key, value;

    row_begin(r, NULL);
    row_str(r, "topic", record->topic);
    row_int(r, "partition", record->partition);
    row_int(r, "offset", record->offset);
    if (record->delivery_count != 0)
        row_int(r, "deliveryCount", record->delivery_count);
    row_int(r, "timestamp", record->timestamp);
    row_str(r, "timestampType", timestamp_type_name(record));
    add_key_or_value(r, "key", "keyError", record->key, &record->decoded_key);
    add_key_or_value(r, "value", "valueError", record->value, &record->decoded_value);
    rows_begin(r, "headers", NULL);
    while (record->next_header(record->headers, &key, &value)) {
        row_begin(r, NULL);
        row_text(r, "key", key);
        row_binary(r, "value", value);
        row_end(r);
    }
    rows_end(r);
    row_end(r);
}

void record_format_print(const struct record_format *f, struct rows *r, const struct printed_record *record)
{
    if (rows_are_text(r)) /* the text needs no row, and building one would slow it down */
        print_text(rows_text_buffer(r), f, record);
    else
        print_json(r, record);
}
