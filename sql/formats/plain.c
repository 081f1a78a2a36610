/* The formats whose records have no field names: NONE, KAFKA (the serializers of Java's client) and DELIMITED
 * (a line of CSV). */
#include "sql/formats/format.h"
#include <ctype.h>

enum { NESTED_KINDS = 1 << SQL_ARRAY | 1 << SQL_MAP | 1 << SQL_STRUCT };

const struct sql_format sql_none_format = {.name = "NONE", .refused_kinds = ~0u};

/* ---- KAFKA: a DOUBLE is written as the integer with its bits ---- */

/* Returns how many bytes a value of this kind has, or 0 if any length is right. */
static size_t kafka_len(enum sql_kind kind)
{
    if (kind == SQL_INTEGER)
        return sizeof(int32_t);
    return sql_kind_is_number(kind) ? sizeof(int64_t) : 0;
}

static bool read_kafka(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                       struct sql_value *out)
{
    if (!kafka_len(shape->kind))
        return sql_take_scalar(c, SQL_BYTES_VALUE(shape->kind, data), shape, out);
    if (data.len != kafka_len(shape->kind))
        return sql_misfit(c, shape->kind == SQL_INTEGER ? "the format KAFKA needs 4 bytes for it"
                                                        : "the format KAFKA needs 8 bytes for it");
    *out = SQL_INTEGER_VALUE(shape->kind, (int64_t)sql_big_endian(data));
    return true;
}

static bool write_kafka(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape)
{
    if (kafka_len(shape->kind))
        sql_add_big_endian(c->out, value->integer, kafka_len(shape->kind));
    else
        bytes_add(c->out, value->bytes.p, value->bytes.len);
    return true;
}

const struct sql_format sql_kafka_format = {
    .name = "KAFKA",
    .can_unwrap = true,
    .refused_kinds =
        ~(1u << SQL_INTEGER | 1u << SQL_BIGINT | 1u << SQL_DOUBLE | 1u << SQL_STRING | 1u << SQL_BYTES),
    .read = read_kafka,
    .write = write_kafka,
};

/* ---- DELIMITED ---- */

static bool ends_field(const struct sql_coding *c, uint8_t byte)
{
    return byte == (uint8_t)c->serde->delimiter || byte == '\n' || byte == '\r';
}

/* Sets *text to the field that begins at `p`, without its quotes; within quotes, "" stands for one quote.
 * Returns the end of the field, or NULL if the quotes don't enclose the whole field. */
static const uint8_t *take_field(struct sql_coding *c, const uint8_t *p, const uint8_t *end,
                                 struct slice *text)
{
    struct sql_value unquoted;

    if (p == end || *p != '"') {
        for (*text = slice_of(p, 0); p < end && !ends_field(c, *p); p++)
            text->len++;
        return p;
    }
    for (p++;; bytes_add(c->out, p++, 1)) {
        if (p == end)
            return NULL;
        if (*p == '"' && (++p == end || *p != '"'))
            break;
    }
    (void)sql_take_output(c, &unquoted);
    *text = unquoted.bytes;
    while (p < end && !ends_field(c, *p) && (*p == ' ' || *p == '\t'))
        p++;
    return p == end || ends_field(c, *p) ? p : NULL;
}

static bool read_delimited(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                           struct sql_value *out)
{
    struct sql_value *fields = sql_take_struct(c, shape, out);
    const uint8_t *p = data.p;
    const uint8_t *end = p + data.len;
    struct slice text;

    for (int i = 0; i < shape->n_members; i++) {
        if (p == end || (i > 0 && *p++ != (uint8_t)c->serde->delimiter))
            return sql_misfit(c, "it has too few fields");
        p = take_field(c, p, end, &text);
        if (!p)
            return sql_misfit(c, "its quotes don't enclose a whole field");
        if (text.len > 0 && !sql_take_text(c, text, shape->members[i].shape, &fields[i]))
            return sql_misfit_in(c, &shape->members[i]);
    }
    while (p < end && (*p == '\n' || *p == '\r'))
        p++;
    return p == end || sql_misfit(c, "it has too many fields");
}

/* Returns true if ksqlDB would quote this field. Equal keys need equal bytes, so weir must quote the same. */
static bool needs_quotes(const struct sql_coding *c, struct slice text, bool is_first)
{
    if (text.len == 0)
        return is_first;
    for (size_t i = 0; i < text.len; i++)
        if (text.p[i] == '"' || ends_field(c, text.p[i]))
            return true;
    return (is_first ? !isalnum(text.p[0]) : text.p[0] <= '#') || text.p[text.len - 1] <= ' ';
}

static bool write_delimited(struct sql_coding *c, const struct sql_value *value,
                            const struct sql_shape *shape)
{
    for (int i = 0; i < shape->n_members; i++) {
        bytes_add(c->out, &c->serde->delimiter, i > 0);
        if (value->items.v[i].kind == SQL_NULL)
            continue;
        const size_t start = c->out->len;

        sql_add_text(c->out, &value->items.v[i]);
        struct slice text = slice_of(c->out->p + start, c->out->len - start);

        if (!needs_quotes(c, text, i == 0))
            continue;
        text = arena_copy(c->work.arena, text);
        c->out->len = start;
        bytes_add(c->out, "\"", 1);
        for (size_t k = 0; k < text.len; k++) {
            bytes_add(c->out, "\"", text.p[k] == '"');
            bytes_add(c->out, &text.p[k], 1);
        }
        bytes_add(c->out, "\"", 1);
    }
    return true;
}

const struct sql_format sql_delimited_format = {
    .name = "DELIMITED",
    .can_unwrap = true,
    .refused_kinds = NESTED_KINDS,
    .read = read_delimited,
    .write = write_delimited,
};
