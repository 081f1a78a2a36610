/* The format AVRO. Types correspond as in Kafka Connect, so that ksqlDB and weir can read each other's
 * topics:
 *   - a union of null and one type is that type; any other is a STRUCT with a field for each branch
 *   - a MAP is written as an array of entries, because its keys may be NULL
 *
 * A record is decoded with the schema that it was written with. If its source has a reader's schema, Avro's
 * schema resolution applies too: the reader's aliases, defaults, promotions and branches. Where Avro would
 * refuse the record, the writer's schema alone decides. */
#include "schema/avro/avro.h"
#include "base/text/text.h"
#include "sql/formats/format.h"
#include "sql/types/decimal.h"
#include <math.h>
#include <stdckdint.h>

#define CONNECT_TYPE(name) "\"connect.version\":1,\"connect.name\":\"org.apache.kafka.connect.data." name "\""

static struct slice property_of(const struct avro_type *t, const char *name)
{
    return doc_string(doc_get(t->source, name));
}

static bool is_decimal(const struct avro_type *t)
{
    return t->logical && t->precision > 0;
}

/* Returns true for an array of records with the two fields `key` and `value`, which can stand for a MAP. */
static bool has_entries(const struct avro_type *t)
{
    const struct avro_list *fields =
        t->kind == AVRO_ARRAY && t->items->kind == AVRO_RECORD ? &t->items->members : NULL;

    return fields && fields->n == 2 && strcmp(fields->v[0].name, "key") == 0 &&
           strcmp(fields->v[1].name, "value") == 0;
}

/* The union's only branch besides null. NULL: it has none, or several. */
static const struct avro_type *only_branch(const struct avro_type *t)
{
    const struct avro_member *v = t->members.v;

    if (t->members.n == 2 && (v[0].type->kind == AVRO_NULL || v[1].type->kind == AVRO_NULL))
        return v[v[0].type->kind == AVRO_NULL].type;
    return t->members.n == 1 ? v[0].type : NULL;
}

static const struct time_type {
    const char *name; /* a logical type, or else a name of Kafka Connect or Debezium */
    struct sql_time_unit unit;
} time_types[] = {
    {"date", {SQL_DATE, 0}},
    {"time-millis", {SQL_TIME, 0}},
    {"time-micros", {SQL_TIME, 1000}},
    {"timestamp-millis", {SQL_TIMESTAMP, 0}},
    {"timestamp-micros", {SQL_TIMESTAMP, 1000}},
    {"timestamp-nanos", {SQL_TIMESTAMP, 1000000}},
    {"local-timestamp-millis", {SQL_TIMESTAMP, 0}},
    {"local-timestamp-micros", {SQL_TIMESTAMP, 1000}},
    {"local-timestamp-nanos", {SQL_TIMESTAMP, 1000000}},
    {"org.apache.kafka.connect.data.Date", {SQL_DATE, 0}},
    {"org.apache.kafka.connect.data.Time", {SQL_TIME, 0}},
    {"org.apache.kafka.connect.data.Timestamp", {SQL_TIMESTAMP, 0}},
    {"io.debezium.time.Date", {SQL_DATE, 0}},
    {"io.debezium.time.Time", {SQL_TIME, 0}},
    {"io.debezium.time.MicroTime", {SQL_TIME, 1000}},
    {"io.debezium.time.NanoTime", {SQL_TIME, 1000000}},
    {"io.debezium.time.Timestamp", {SQL_TIMESTAMP, 0}},
    {"io.debezium.time.MicroTimestamp", {SQL_TIMESTAMP, 1000}},
    {"io.debezium.time.NanoTimestamp", {SQL_TIMESTAMP, 1000000}},
    {0},
};

/* Returns the unit of time that an int or a long counts. The unit's kind is SQL_NULL for a plain number. */
static struct sql_time_unit time_unit_of(const struct avro_type *t)
{
    const struct slice name = property_of(t, t->logical ? "logicalType" : "connect.name");

    for (const struct time_type *time = time_types; name.p && time->name; time++)
        if (slice_is(name, time->name))
            return time->unit;
    return (struct sql_time_unit){0};
}

/* ---- from a schema to a type ---- */

static const struct sql_type *scalar_type(struct sql_coding *c, const struct avro_type *t)
{
    static const enum sql_kind kinds[AVRO_UNDEFINED] = {
        [AVRO_BOOLEAN] = SQL_BOOLEAN, [AVRO_INT] = SQL_INTEGER,   [AVRO_LONG] = SQL_BIGINT,
        [AVRO_FLOAT] = SQL_DOUBLE,    [AVRO_DOUBLE] = SQL_DOUBLE, [AVRO_BYTES] = SQL_BYTES,
        [AVRO_FIXED] = SQL_BYTES};
    const struct slice logical = property_of(t, "logicalType");
    const enum sql_kind kind = sql_connect_kind(property_of(t, "connect.name"), kinds[t->kind] ?: SQL_STRING);

    if (is_decimal(t))
        return sql_connect_decimal(c, t->precision, t->scale);
    if (t->logical && t->kind == AVRO_INT)
        return sql_type_of(slice_is(logical, "date") ? SQL_DATE : SQL_TIME);
    if (t->logical && slice_is(logical, "timestamp-millis"))
        return sql_type_of(SQL_TIMESTAMP);
    if (kind == SQL_BIGINT && time_unit_of(t).kind == SQL_TIMESTAMP && time_unit_of(t).units_per_ms)
        return sql_type_bigint_of_times(c->work.arena, time_unit_of(t).units_per_ms);
    return sql_type_of(t->logical && kind == SQL_BYTES && c->serde->is_sampled ? SQL_STRING : kind);
}

/* Returns the SQL type for an Avro type. A type that is recursive or too deep becomes a STRING of JSON. */
static const struct sql_type *convert_type(struct sql_coding *c, const struct avro_type *t,
                                           const struct sql_nesting *outer)
{
    const struct sql_type *string = sql_type_of(SQL_STRING);
    const struct sql_nesting here = {outer, t};
    struct arena *a = c->work.arena;
    struct sql_fields fields = {0};

    if (t->kind == AVRO_UNION && only_branch(t))
        return convert_type(c, only_branch(t), outer);
    if (sql_nesting_ends(c, &here))
        return string;
    if (has_entries(t) && (slice_is(property_of(t->items, "connect.internal.type"), "MapEntry") ||
                           strcmp(t->items->name, "io.confluent.connect.avro.MapEntry") == 0))
        return sql_type_map(a, string, convert_type(c, t->items->members.v[1].type, &here));
    if (t->kind == AVRO_ARRAY)
        return sql_type_array(a, convert_type(c, t->items, &here));
    if (t->kind == AVRO_MAP)
        return sql_type_map(a, string, convert_type(c, t->items, &here));
    if (t->kind != AVRO_RECORD && t->kind != AVRO_UNION)
        return scalar_type(c, t);
    each (m, t->members)
        if (t->kind == AVRO_RECORD || m->type->kind != AVRO_NULL)
            sql_add_field(c, &fields, t->kind == AVRO_RECORD ? m->name : avro_short_name(m->type->name),
                          convert_type(c, m->type, &here));
    return sql_type_struct(a, fields);
}

static const struct sql_type *type_of(struct sql_coding *c, struct slice data)
{
    return convert_type(c, avro_root(c->schema), NULL);
}

/* ---- from a type to a schema: the name of a record is the path to it ---- */

static void print_type(struct sql_coding *c, const struct sql_type *t, const char *path);

static void print_text(struct sql_coding *c, const char *before, const char *text, const char *after)
{
    bytes_add(c->out, before, strlen(before));
    json_quote(c->out, SLICE(text));
    bytes_add(c->out, after, strlen(after));
}

/* Prints a record's field, which may always be null. Avro needs a unique name for each nested record, so
 * `step` is appended to `path`. A schema that is already too long to be parsed grows no further. */
static void print_field(struct sql_coding *c, const char *name, const struct sql_type *t, const char *path,
                        const char *step)
{
    if (c->out->len > SCHEMA_TEXT_MAX)
        return;
    print_text(c, "{\"name\":", name, ",\"type\":[\"null\",");
    print_type(c, t, t->kind >= SQL_ARRAY ? arena_printf(c->work.arena, "%s_%s", path, step) : path);
    bytes_printf(c->out, "],\"default\":null}");
}

static void print_type(struct sql_coding *c, const struct sql_type *t, const char *path)
{
    static const char *const scalars[] = {
        [SQL_BOOLEAN] = "\"boolean\"",
        [SQL_INTEGER] = "\"int\"",
        [SQL_BIGINT] = "\"long\"",
        [SQL_DOUBLE] = "\"double\"",
        [SQL_STRING] = "\"string\"",
        [SQL_BYTES] = "\"bytes\"",
        [SQL_DATE] = "{\"type\":\"int\"," CONNECT_TYPE("Date") ",\"logicalType\":\"date\"}",
        [SQL_TIME] = "{\"type\":\"int\"," CONNECT_TYPE("Time") ",\"logicalType\":\"time-millis\"}",
        [SQL_TIMESTAMP] =
            "{\"type\":\"long\"," CONNECT_TYPE("Timestamp") ",\"logicalType\":\"timestamp-millis\"}",
    };

    switch (t->kind) {
    case SQL_DECIMAL:
        bytes_printf(
            c->out,
            "{\"type\":\"bytes\",\"scale\":%d,\"precision\":%d,\"connect.parameters\":{\"scale\":\"%d\","
            "\"connect.decimal.precision\":\"%d\"},%s,\"logicalType\":\"decimal\"}",
            t->scale, t->precision, t->scale, t->precision, CONNECT_TYPE("Decimal"));
        break;
    case SQL_ARRAY:
        bytes_printf(c->out, "{\"type\":\"array\",\"items\":[\"null\",");
        print_type(c, t->element, path);
        bytes_printf(c->out, "]}");
        break;
    case SQL_MAP:
        print_text(c, "{\"type\":\"array\",\"items\":{\"type\":\"record\",\"name\":", path, ",\"fields\":[");
        print_field(c, "key", t->key, path, "MapKey");
        bytes_add(c->out, ",", 1);
        print_field(c, "value", t->element, path, "MapValue");
        print_text(c, "],\"connect.internal.type\":\"MapEntry\"},\"connect.name\":", path, "}");
        break;
    case SQL_STRUCT:
        print_text(c, "{\"type\":\"record\",\"name\":", path, ",\"fields\":[");
        for (int i = 0; i < t->fields.n; i++) {
            bytes_add(c->out, ",", i > 0);
            print_field(c, t->fields.v[i].name, t->fields.v[i].type, path, t->fields.v[i].name);
        }
        print_text(c, "],\"connect.name\":", path, "}");
        break;
    default:
        bytes_printf(c->out, "%s", scalars[t->kind]);
    }
}

static void print_schema(struct sql_coding *c, const struct sql_type *type)
{
    print_type(c, type, c->serde->schema_name ?: "io.confluent.ksql.avro_schemas.KsqlDataSourceSchema");
}

/* ---- schema resolution ---- */

/* The types that the writer's schema and the reader's schema have at one place of a record. */
struct types {
    const struct avro_type *writer;
    const struct avro_type *reader; /* NULL if the reader has no type here that can read the writer's */
};

bool sql_avro_is_reader_for(const struct schema *reader, const struct schema *writer)
{
    const struct avro_type *r = avro_root(reader), *w = avro_root(writer);

    return r->kind == AVRO_UNION || w->kind == AVRO_UNION || avro_types_match(r, w);
}

/* Returns the reader's type, or the branch of the reader's union, that reads the writer's type, which is no
 * union. A branch of the same name wins over a promotion, such as int to long. Returns NULL if nothing
 * matches. */
static const struct avro_type *resolve_type(struct sql_coding *c, struct types t)
{
    const struct avro_type *first = NULL;

    if (!t.reader || t.reader->kind != AVRO_UNION)
        return t.reader && avro_types_match(t.reader, t.writer) ? t.reader : NULL;
    for (int i = 0; i < t.reader->members.n && schema_step(&c->work, 1); i++) {
        const struct avro_type *branch = t.reader->members.v[i].type;

        if (strcmp(branch->name, t.writer->name) == 0 && branch->kind == t.writer->kind)
            return branch;
        if (!first && avro_types_match(branch, t.writer))
            first = branch;
    }
    return first;
}

/* Returns the writer's field that has the name of the reader's `field`, or else one of that field's aliases.
 * Returns NULL if the writer has no such field. */
static const struct avro_member *resolve_field(struct sql_coding *c, const struct avro_type *writer,
                                               const struct avro_member *field)
{
    const struct avro_list *aliases = &field->field->aliases;
    const struct avro_member *found = avro_find(&writer->members, SLICE(field->name));

    for (int i = 0; !found && i < aliases->n && schema_step(&c->work, AVRO_FIND_STEPS); i++)
        found = avro_find(&writer->members, SLICE(aliases->v[i].name));
    return found;
}

/* Returns the name of an enum's symbol. If the reader lacks the symbol, the reader's default replaces it. */
static const char *resolve_symbol(struct types t, int64_t index)
{
    const char *symbol = t.writer->members.v[index].name;

    return t.reader && t.reader->default_symbol && !avro_find(&t.reader->members, SLICE(symbol))
               ? t.reader->default_symbol
               : symbol;
}

/* Appends the field's default in Avro's encoding. avro_encode() fills in missing fields, so it is given the
 * JSON {} and the schema of a record that has only this field. */
static bool write_default(struct sql_coding *c, const struct avro_type *record, struct avro_member *field)
{
    const struct avro_type alone = {AVRO_RECORD, .name = record->name, .members = {field, &field, 1}};
    const struct avro_schema schema = {{&avro_format}, .root = &alone};

    return avro_encode(&c->work, &schema.schema, SLICE_NULL, SLICE("{}"), c->out);
}

/* ---- reading: without a shape, the value is skipped ---- */

static bool read_value(struct sql_coding *c, struct slice *rest, struct types t,
                       const struct sql_shape *shape, struct sql_value *out);

/* Takes `len` bytes from the front of `rest`. A negative `len` means that the data begins with the length. */
static bool take_bytes(struct slice *rest, int64_t len, struct slice *out)
{
    if ((len < 0 && !avro_take_long(rest, 0, INT32_MAX, &len)) || (size_t)len > rest->len)
        return false;
    *out = slice_head(*rest, (size_t)len);
    *rest = slice_of(rest->p + len, rest->len - out->len);
    return true;
}

/* Converts the data of a scalar that is neither an integer nor an enum. A STRING column gets a logical type,
 * such as a decimal or a UUID, as the text that Avro's JSON has for it. */
static bool convert_bytes(struct sql_coding *c, struct types types, struct slice data,
                          const struct sql_shape *shape, struct sql_value *out)
{
    const struct avro_type *t = types.writer;
    /* Schema resolution may turn bytes into a string, and a string into bytes. */
    const bool is_promoted = types.reader && types.reader->kind != t->kind &&
                             (shape->kind == SQL_STRING || shape->kind == SQL_BYTES);
    const enum sql_kind written_kind = t->kind == AVRO_STRING ? SQL_STRING : SQL_BYTES;
    struct sql_value found = SQL_BYTES_VALUE(is_promoted ? shape->kind : written_kind, data);

    if (t->logical && shape->kind == SQL_STRING) {
        if (!avro_bytes_to_json(&c->work, t, data, c->out) || !sql_take_output(c, &found))
            return false;
        if (*found.bytes.p == '"')
            found.bytes = slice_of(found.bytes.p + 1, found.bytes.len - 2);
    } else if (is_decimal(t)) {
        return sql_take_unscaled(c, data, t->scale, shape, out);
    } else if (t->kind == AVRO_BOOLEAN) {
        found = SQL_INTEGER_VALUE(SQL_BOOLEAN, *data.p != 0);
    } else if (t->kind == AVRO_FLOAT) {
        float narrow;

        memcpy(&narrow, data.p, sizeof(narrow));
        found = SQL_DOUBLE_VALUE(narrow);
    } else if (t->kind == AVRO_DOUBLE) {
        found.kind = SQL_DOUBLE;
        memcpy(&found.real, data.p, sizeof(found.real));
    }
    return sql_take_scalar(c, found, shape, out);
}

/* Converts an int or a long. A time has the unit that the writer's schema gives, or else the reader's. */
static bool convert_integer(struct sql_coding *c, struct types t, int64_t n, const struct sql_shape *shape,
                            struct sql_value *out)
{
    if (t.reader && t.reader->kind >= AVRO_FLOAT && shape->kind == SQL_DOUBLE)
        return sql_take_scalar(c, SQL_DOUBLE_VALUE((double)n), shape, out);
    /* A column that holds no time gets the plain number, which saves the search for the unit. */
    if (shape->kind < SQL_DATE && !shape->type->units_per_ms && shape != c->time_shape)
        return sql_take_integer(c, n, shape, out);
    const struct sql_time_unit unit = time_unit_of(t.writer);

    return sql_take_time(c, n, unit.kind || !t.reader ? unit : time_unit_of(t.reader), shape, out);
}

static bool read_scalar(struct sql_coding *c, struct slice *rest, struct types t,
                        const struct sql_shape *shape, struct sql_value *out)
{
    static const int lengths[AVRO_UNDEFINED] = {
        [AVRO_BOOLEAN] = 1, [AVRO_FLOAT] = 4, [AVRO_DOUBLE] = 8, [AVRO_BYTES] = -1, [AVRO_STRING] = -1};
    struct slice data;
    int64_t n;

    switch (t.writer->kind) {
    case AVRO_NULL:
        return true;
    case AVRO_INT:
    case AVRO_LONG:
        return avro_take_long(rest, INT64_MIN, INT64_MAX, &n) &&
               (!shape || convert_integer(c, t, n, shape, out));
    case AVRO_ENUM:
        return avro_take_long(rest, 0, t.writer->members.n - 1, &n) &&
               (!shape || sql_take_name(c, SLICE(resolve_symbol(t, n)), shape, out));
    default:
        return take_bytes(rest, lengths[t.writer->kind] ?: t.writer->size, &data) &&
               (!shape || convert_bytes(c, t, data, shape, out));
    }
}

/* Reads a value into the member `m` of a STRUCT's `fields`. If `m` is NULL, the value is skipped. */
static bool read_member(struct sql_coding *c, struct slice *rest, struct types t, const struct sql_member *m,
                        struct sql_value *fields)
{
    return read_value(c, rest, t, m ? m->shape : NULL, m ? &fields[m->index] : NULL) || sql_misfit_in(c, m);
}

/* Fills the member `m` with the default of the reader's `field`. The default is encoded and read back, so
 * that it is converted like any other value. */
static bool read_default(struct sql_coding *c, const struct avro_type *record, struct avro_member *field,
                         const struct sql_member *m, struct sql_value *fields)
{
    if (!field->field->default_value || field->field->default_value->kind == DOC_NULL)
        return true;
    if (!write_default(c, record, field))
        return sql_misfit_in(c, m);
    struct slice data = arena_copy(c->work.arena, bytes_slice(c->out));

    c->out->len = 0;
    return read_member(c, &data, (struct types){field->type, NULL}, m, fields);
}

/* Reads the defaults of the reader's fields that the writer lacks. Sets readers[i] to the reader's field for
 * the writer's field i. */
static bool resolve_record(struct sql_coding *c, struct types t, const struct sql_shape *shape,
                           struct sql_value *fields, const struct avro_member **readers)
{
    for (int i = 0; i < t.reader->members.n && schema_step(&c->work, 1); i++) {
        struct avro_member *field = &t.reader->members.v[i];
        const struct sql_member *m = sql_shape_find(shape, SLICE(field->name));
        const struct avro_member *written = m ? resolve_field(c, t.writer, field) : NULL;

        if (written)
            readers[written - t.writer->members.v] = field;
        else if (m && !read_default(c, t.reader, field, m, fields))
            return false;
    }
    return !c->work.exceeded;
}

/* Returns true if the value at the front of `data` is null. */
static bool is_null(const struct avro_type *t, struct slice data)
{
    int64_t index;

    if (t->kind == AVRO_UNION && avro_take_long(&data, 0, t->members.n - 1, &index))
        t = t->members.v[index].type;
    return t->kind == AVRO_NULL;
}

/* Reads the record's field `written`, for which the reader's schema has the field `reader`, or NULL. A
 * renamed field fills the column of its new name, and also the column of its old name if there is one. */
static bool read_field(struct sql_coding *c, struct slice *rest, const struct avro_member *written,
                       const struct avro_member *reader, const struct sql_shape *shape,
                       struct sql_value *fields)
{
    const struct sql_member *own = sql_shape_find(shape, SLICE(written->name));
    const struct sql_member *m = reader ? sql_shape_find(shape, SLICE(reader->name)) : own;
    struct slice again = *rest;

    if (!m && shape->watched_place && !is_null(written->type, *rest))
        sql_note_unknown(c, shape, SLICE(written->name));
    return read_member(c, rest, (struct types){written->type, reader ? reader->type : NULL}, m, fields) &&
           (!own || own == m || read_member(c, &again, (struct types){written->type, NULL}, own, fields));
}

static bool read_record(struct sql_coding *c, struct slice *rest, struct types t,
                        const struct sql_shape *shape, struct sql_value *out)
{
    const struct avro_list *written = &t.writer->members;

    if (shape && shape->kind != SQL_STRUCT)
        return sql_misfit_type(c, shape);
    struct sql_value *fields = shape ? sql_take_struct(c, shape, out) : NULL;
    const struct avro_member **readers =
        shape && t.reader ? arena_array(c->work.arena, *readers, written->n) : NULL;

    if (shape && t.reader && !resolve_record(c, t, shape, fields, readers))
        return false;
    for (int i = 0; i < written->n; i++) {
        if (shape) {
            if (!read_field(c, rest, &written->v[i], readers ? readers[i] : NULL, shape, fields))
                return false;
        } else if (!read_value(c, rest, (struct types){written->v[i].type, NULL}, NULL, NULL)) {
            return false;
        }
    }
    return true;
}

/* Sets *key and *element to the types of the items of an Avro array or map; *key is NULL for a plain array.
 * Returns false if `shape` is another kind of container, or none. */
static bool find_item_types(const struct avro_type *t, const struct sql_shape *shape,
                            const struct avro_type **key, const struct avro_type **element)
{
    static const struct avro_type string = {.kind = AVRO_STRING};
    const bool as_entries = shape && shape->key && has_entries(t);

    if (as_entries) {
        *key = t->items->members.v[0].type;
        *element = t->items->members.v[1].type;
    } else {
        *key = t->kind == AVRO_MAP ? &string : NULL;
        *element = t->items;
    }
    return !shape || shape->kind == (*key ? SQL_MAP : SQL_ARRAY);
}

/* Reads an array or a map. The items come in blocks, each with its count in front, up to an empty block. A
 * negative count is followed by the block's size in bytes. In `shapes` and `types`, index 0 is the key and 1
 * the element. */
static bool read_items(struct sql_coding *c, struct slice *rest, struct types t,
                       const struct sql_shape *shape, struct sql_value *out)
{
    const struct sql_shape *shapes[] = {shape ? shape->key : NULL, shape ? shape->element : NULL};
    struct types types[2] = {0};
    struct sql_item_list items = {0};
    int64_t count, size;

    if (!find_item_types(t.writer, shape, &types[0].writer, &types[1].writer))
        return sql_misfit_type(c, shape);
    if (t.reader && !find_item_types(t.reader, shape, &types[0].reader, &types[1].reader))
        types[0].reader = types[1].reader = NULL;
    while (avro_take_long(rest, -INT64_MAX, INT64_MAX, &count) &&
           (count >= 0 || avro_take_long(rest, 0, INT64_MAX, &size))) {
        if (count == 0)
            return !shape || sql_take_items(c, &items, shape, out);
        for (count = count < 0 ? -count : count; count > 0; count--)
            for (int i = types[0].writer ? 0 : 1; i < 2; i++)
                if (!read_value(c, rest, types[i], shapes[i],
                                shape ? vector_add(c->work.arena, &items) : NULL))
                    return false;
    }
    return false;
}

/* Reads a value for which neither type is a union. A STRING column gets a record, an array or a map as JSON:
 * the value is first skipped to find its end, and then decoded. */
static bool read_branch(struct sql_coding *c, struct slice *rest, struct types t,
                        const struct sql_shape *shape, struct sql_value *out)
{
    const struct slice before = *rest;

    if (t.writer->kind != AVRO_RECORD && !t.writer->items)
        return schema_step(&c->work, 1) && read_scalar(c, rest, t, shape, out);
    if (shape && shape->kind == SQL_STRING)
        return read_branch(c, rest, t, NULL, NULL) &&
               avro_decode_type(&c->work, t.writer, slice_head(before, before.len - rest->len), c->out) &&
               sql_take_output(c, out);
    if (!schema_enter(&c->work))
        return false;
    bool ok;

    if (t.writer->items)
        ok = read_items(c, rest, t, shape, out);
    else
        ok = read_record(c, rest, t, shape, out);
    schema_leave(&c->work);
    return ok;
}

/* Returns true for a "choice", which is a union of more than null and one other type. */
static bool is_choice(const struct avro_type *t)
{
    return t->kind == AVRO_UNION && !only_branch(t);
}

/* Reads a value of any type. A choice becomes a STRUCT with a field for each branch, of which one is set. If
 * the reader's schema applies, that schema decides whether there is a choice, and names the branch. */
static bool read_value(struct sql_coding *c, struct slice *rest, struct types t,
                       const struct sql_shape *shape, struct sql_value *out)
{
    struct types branch = {t.writer, shape ? t.reader : NULL};
    const struct sql_member *m = NULL;
    int64_t index;

    if (t.writer->kind == AVRO_UNION) {
        if (!avro_take_long(rest, 0, t.writer->members.n - 1, &index))
            return false;
        branch.writer = t.writer->members.v[index].type;
    }
    branch.reader = resolve_type(c, branch);
    if (!shape || shape->kind != SQL_STRUCT || branch.writer->kind == AVRO_NULL ||
        !is_choice(branch.reader ? t.reader : t.writer))
        return read_branch(c, rest, branch, shape, out);
    if (branch.reader)
        m = sql_shape_find(shape, SLICE(avro_short_name(branch.reader->name)));
    if (!m && !is_choice(t.writer))
        return read_branch(c, rest, branch, shape, out);
    m = m ?: sql_shape_find(shape, SLICE(avro_short_name(branch.writer->name)));
    if (!m)
        sql_note_unknown(c, shape, SLICE(avro_short_name(branch.writer->name)));
    return read_member(c, rest, branch, m, sql_take_struct(c, shape, out));
}

/* If the whole schema is `bytes`, Confluent's serializers leave out the length. */
static bool read_avro(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                      struct sql_value *out)
{
    const struct types t = {avro_root(c->schema), c->reader ? avro_root(c->reader) : NULL};

    if (t.writer->kind == AVRO_BYTES)
        return convert_bytes(c, (struct types){t.writer, resolve_type(c, t)}, data, shape, out);
    return read_value(c, &data, t, shape, out) && data.len == 0;
}

/* ---- writing ---- */

static bool write_value(struct sql_coding *c, const struct avro_type *t, const struct sql_value *v,
                        const struct sql_shape *shape);

/* Writes a string, bytes, a fixed or a decimal. As in read_avro(), `bytes` at the root have no length. */
static bool write_bytes(struct sql_coding *c, const struct avro_type *t, const struct sql_value *v)
{
    struct sql_value fitted = {0};
    size_t len;

    if (is_decimal(t)) {
        const struct sql_type decimal = {SQL_DECIMAL, .precision = t->precision, .scale = t->scale};

        if (v->kind != SQL_DECIMAL || t->scale > SQL_PRECISION_MAX ||
            !sql_decimal_fit(v, &decimal, SQL_ROUND_EXACT, &fitted))
            return false;
        len = (size_t)t->size ?: sql_big_endian_len(fitted.unscaled);
    } else {
        if (v->kind != (t->kind == AVRO_STRING ? SQL_STRING : SQL_BYTES))
            return false;
        len = v->bytes.len;
    }
    if (!avro_pay_for_bytes(&c->work, len) || (t->kind == AVRO_FIXED && len != (size_t)t->size))
        return false;
    if (t->kind == AVRO_STRING || (t->kind == AVRO_BYTES && t != avro_root(c->schema)))
        avro_add_long(c->out, (int64_t)len);
    if (is_decimal(t))
        sql_add_big_endian(c->out, fitted.unscaled, len);
    else
        bytes_add(c->out, v->bytes.p, len);
    return true;
}

/* Returns false if the value doesn't fit. Some bytes may have been written by then, which the caller
 * discards. */
static bool write_scalar(struct sql_coding *c, const struct avro_type *t, const struct sql_value *v)
{
    switch (t->kind) {
    case AVRO_BOOLEAN:
        *bytes_more(c->out, 1) = v->integer != 0;
        return v->kind == SQL_BOOLEAN;
    case AVRO_INT:
    case AVRO_LONG: {
        const bool counts_ms = v->kind == SQL_TIME || v->kind == SQL_TIMESTAMP;
        const int64_t units_per_ms = counts_ms ? time_unit_of(t).units_per_ms : 0;
        int64_t n;

        if (!sql_kind_is_counted(v->kind) || ckd_mul(&n, v->integer, units_per_ms ?: 1))
            return false;
        avro_add_long(c->out, n);
        return t->kind == AVRO_LONG || n == (int32_t)n;
    }
    case AVRO_FLOAT:
        bytes_add(c->out, &(float){(float)v->real}, sizeof(float));
        return v->kind == SQL_DOUBLE && (isfinite((float)v->real) || !isfinite(v->real));
    case AVRO_DOUBLE:
        bytes_add(c->out, &v->real, sizeof(double));
        return v->kind == SQL_DOUBLE;
    case AVRO_ENUM: {
        const struct avro_member *symbol = v->kind == SQL_STRING ? avro_find(&t->members, v->bytes) : NULL;

        if (!symbol)
            return false;
        avro_add_long(c->out, symbol - t->members.v);
        return true;
    }
    default:
        if (t->kind == AVRO_FIXED && t->logical && v->kind == SQL_STRING) /* a UUID */
            return avro_bytes_from_json(
                &c->work, t, &(struct doc){DOC_STRING, .text = SLICE(arena_str(c->work.arena, v->bytes))},
                c->out);
        return write_bytes(c, t, v);
    }
}

/* Writes a STRUCT with the fields of the schema. A field gets its default if the STRUCT lacks the field, or
 * has a NULL there that the field's type can't store. */
static bool write_record(struct sql_coding *c, const struct avro_type *t, const struct sql_value *v,
                         const struct sql_shape *shape)
{
    const struct sql_value null = SQL_NULL_VALUE;

    for (int i = 0; v->kind == SQL_STRUCT && i < t->members.n; i++) {
        struct avro_member *f = &t->members.v[i];
        const struct sql_member *m = sql_shape_find(shape, SLICE(f->name));
        const struct sql_value *field = m ? &v->items.v[m->index] : &null;
        const bool takes_default =
            f->field->default_value && field->kind == SQL_NULL && (!m || f->type->kind != AVRO_UNION);
        bool is_written;

        if (takes_default)
            is_written = write_default(c, t, f);
        else
            is_written = write_value(c, f->type, field, m ? m->shape : NULL);
        if (is_written)
            continue;
        if (field->kind == SQL_NULL)
            c->why = arena_printf(c->work.arena, "its schema needs a value for the field %s", f->name);
        return sql_misfit_in(c, m);
    }
    return v->kind == SQL_STRUCT;
}

static bool write_items(struct sql_coding *c, const struct avro_type *t, const struct sql_value *v,
                        const struct sql_shape *shape)
{
    const struct avro_type *key, *element;

    if (!find_item_types(t, shape, &key, &element))
        return false;
    if (v->items.n > 0)
        avro_add_long(c->out, key ? v->items.n / 2 : v->items.n);
    for (int i = 0; i < v->items.n; i++)
        if ((key && !write_value(c, key, &v->items.v[i++], shape->key)) ||
            !write_value(c, element, &v->items.v[i], shape->element))
            return false;
    avro_add_long(c->out, 0);
    return true;
}

/* Writes the value as the first branch that fits; the output of a branch that fails is discarded. A STRUCT
 * for a choice may have only one field that isn't NULL, and that field names the branch. */
static bool write_union(struct sql_coding *c, const struct avro_type *t, const struct sql_value *v,
                        const struct sql_shape *shape)
{
    const bool has_choice = v->kind == SQL_STRUCT && is_choice(t);
    const struct sql_member *chosen = NULL;
    const struct sql_value null = SQL_NULL_VALUE;
    const size_t start = c->out->len;

    for (int i = 0; has_choice && i < v->items.n; i++) {
        if (v->items.v[i].kind != SQL_NULL && chosen)
            return sql_misfit(c, "a union can have only one value");
        chosen = v->items.v[i].kind != SQL_NULL ? &shape->members[i] : chosen;
    }
    if (has_choice)
        v = chosen ? &v->items.v[chosen->index] : &null;
    for (int i = 0; i < t->members.n && schema_step(&c->work, 1); i++, c->out->len = start) {
        const struct avro_type *branch = t->members.v[i].type;

        avro_add_long(c->out, i);
        if ((!chosen || chosen == sql_shape_find(shape, SLICE(avro_short_name(branch->name)))) &&
            write_value(c, branch, v, chosen ? chosen->shape : shape))
            return true;
    }
    return false;
}

static bool write_value(struct sql_coding *c, const struct avro_type *t, const struct sql_value *v,
                        const struct sql_shape *shape)
{
    if (!schema_step(&c->work, 1))
        return false;
    if (t->kind == AVRO_UNION)
        return write_union(c, t, v, shape);
    if (t->kind == AVRO_NULL || v->kind == SQL_NULL)
        return t->kind == AVRO_NULL && v->kind == SQL_NULL;
    if (t->kind != AVRO_RECORD && !t->items)
        return write_scalar(c, t, v);
    if (v->kind == SQL_STRING) { /* A STRING for a record or a container holds JSON. */
        const struct avro_schema schema = {{&avro_format}, .root = t};

        return avro_encode(&c->work, &schema.schema, SLICE_NULL, v->bytes, c->out);
    }
    if (t->items)
        return write_items(c, t, v, shape);
    return write_record(c, t, v, shape);
}

static bool write_avro(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape)
{
    return write_value(c, avro_root(c->schema), value, shape);
}

const struct sql_format sql_avro_format = {
    .name = "AVRO",
    .can_wrap = true,
    .can_unwrap = true,
    .uses_registry = true,
    .schema_type = SCHEMA_AVRO,
    .read = read_avro,
    .write = write_avro,
    .type_of = type_of,
    .print_schema = print_schema,
};
