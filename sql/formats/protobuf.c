/* The formats PROTOBUF and PROTOBUF_NOSR. Types correspond as in Kafka Connect, so that ksqlDB and weir can
 * read each other's topics:
 *   - a field that was left out has its default, unless its absence has a meaning; NULL is written by leaving
 *     the field out
 *   - the first oneof `x` is a STRUCT with the name x_0. A topic without a declaration has its fields
 *     directly
 *   - a repeated message …Entry with a key and a value is a MAP too */
#include "base/time.h"
#include "proto/varint.h"
#include "schema/protobuf/stages.h"
#include "schema/protobuf/tokens.h"
#include "schema/protobuf/wire.h"
#include "sql/formats/format.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <ctype.h>
#include <math.h>
#include <stdlib.h>

enum { PARTS_MAX = 4, UINT64_DIGITS = 20 };

/* How protobuf stores each scalar kind of SQL. Decimals and times are well-known messages. */
static const struct scalar {
    const char *name;
    const char *wrapper;               /* the message in google.protobuf that makes the type nullable */
    const char *file;                  /* for a message: the file that declares it */
    enum pb_type parts[PARTS_MAX + 1]; /* for a message: the types of its fields, and then 0 */
} scalars[SQL_KINDS] = {
    [SQL_BOOLEAN] = {"bool", .wrapper = "BoolValue"},
    [SQL_INTEGER] = {"int32", .wrapper = "Int32Value"},
    [SQL_BIGINT] = {"int64", .wrapper = "Int64Value"},
    [SQL_DOUBLE] = {"double", .wrapper = "DoubleValue"},
    [SQL_STRING] = {"string", .wrapper = "StringValue"},
    [SQL_BYTES] = {"bytes", .wrapper = "BytesValue"},
    [SQL_DECIMAL] = {"confluent.type.Decimal",
                     NULL,
                     "confluent/type/decimal.proto",
                     {PB_BYTES, PB_UINT32, PB_INT32}},
    [SQL_DATE] = {"google.type.Date", NULL, "google/type/date.proto", {PB_INT32, PB_INT32, PB_INT32}},
    [SQL_TIME] = {"google.type.TimeOfDay",
                  NULL,
                  "google/type/timeofday.proto",
                  {PB_INT32, PB_INT32, PB_INT32, PB_INT32}},
    [SQL_TIMESTAMP] = {"google.protobuf.Timestamp",
                       NULL,
                       "google/protobuf/timestamp.proto",
                       {PB_INT64, PB_INT32}},
};

/* Returns the scalar kind for a well-known message, such as SQL_DATE for google.type.Date, and SQL_STRUCT for
 * any other message. A schema may have its own message with such a name, so the fields are checked too. */
static enum sql_kind kind_of_message(const struct pb_node *message)
{
    for (enum sql_kind kind = 0; kind < SQL_KINDS; kind++) {
        const struct scalar *s = &scalars[kind];
        int n = 0;

        if (!s->file || strcmp(message->full_name + 1, s->name) != 0)
            continue;
        while (n < message->members.n && s->parts[n] == (enum pb_type)message->members.v[n]->field->type)
            n++;
        return n == message->members.n && !s->parts[n] ? kind : SQL_STRUCT;
    }
    return SQL_STRUCT;
}

/* Returns true for a message such as google.protobuf.Int32Value, which stands for its only field. */
static bool is_wrapper(const struct pb_node *message)
{
    return message->form == FORM_ONLY_FIELD && !pb_is_repeated(message->members.v[0]);
}

/* Returns true for a repeated message with the two fields `key` and `value`, which can stand for a MAP. */
static bool has_entries(const struct pb_node *field)
{
    const struct pb_nodes *pair =
        pb_is_repeated(field) && pb_is_message(field) ? &field->type->members : NULL;

    return pair && pair->n == 2 && strcmp(pair->v[0]->name, "key") == 0 &&
           strcmp(pair->v[1]->name, "value") == 0;
}

static const char *name_oneof(struct sql_coding *c, const struct pb_node *field)
{
    return arena_printf(c->work.arena, "%s_%d", field->oneof->name, field->field->oneof_index);
}

/* Returns the STRUCT's member for a message's field, or NULL. If the field is looked up in the nested STRUCT
 * of its oneof, *outer is the member for that oneof; otherwise *outer is NULL. */
static const struct sql_member *find_member(struct sql_coding *c, const struct pb_node *field,
                                            const struct sql_shape *shape, const struct sql_member **outer)
{
    const struct sql_member *m = sql_shape_find(shape, SLICE(field->name));

    *outer = !m && field->oneof ? sql_shape_find(shape, SLICE(name_oneof(c, field))) : NULL;
    return *outer ? sql_shape_find((*outer)->shape, SLICE(field->name)) : m;
}

/* Returns which of the schema's messages a record has. The indexes at the front of `data` say that, and are
 * removed. Without indexes, it is the message that the source names, or else the schema's first. */
static const struct pb_node *find_message(struct sql_coding *c, struct slice *data)
{
    const struct pb_file *file = (const struct pb_file *)c->schema;
    const char *name = c->serde->schema_name;
    const int n_problems = c->work.problems.n;
    const struct pb_node *found = data->len > 0 ? pb_take_indexes(&c->work, file->root, data) : NULL;

    if (c->work.problems.n > n_problems) {
        c->why = schema_why(&c->work);
        return NULL;
    }
    if (!found && name) {
        found = pb_resolve(&c->work, file->root, name, true);
        found = found && found->kind == NODE_MESSAGE && found->file == file ? found : NULL;
    } else if (!found && file->root->messages.n > 0) {
        found = file->root->messages.v[0];
    }
    if (!found)
        c->why = arena_printf(c->work.arena, "the schema has no message %s", name ?: "at all");
    return found;
}

/* ---- from a schema to a type ---- */

static const struct sql_type *message_type(struct sql_coding *c, const struct pb_node *message,
                                           const struct sql_nesting *outer);

/* Returns a numeric parameter of the field's option confluent.field_meta, or -1. The option's text has { key:
 * "scale", value: "2" } in either order, so the search for digits starts at the brace before the key. */
static int64_t find_parameter(struct sql_coding *c, const struct pb_node *field, const char *name)
{
    const char *key = arena_printf(c->work.arena, "\"%s\"", name);

    each_value (text, field->option_texts) {
        const char *at = schema_step(&c->work, (int64_t)strlen(text)) ? strstr(text, key) : NULL;

        while (at && at > text && *at != '{')
            at--;
        if (at)
            at = strpbrk(at, "0123456789");
        if (at)
            return strtoll(at, NULL, 10);
    }
    return -1;
}

/* Returns the SQL type of one value of the field, whether the field is repeated or not. */
static const struct sql_type *single_type(struct sql_coding *c, const struct pb_node *field,
                                          const struct sql_nesting *outer)
{
    static const enum sql_kind kinds[PB_TYPES] = {
        [PB_DOUBLE] = SQL_DOUBLE, [PB_FLOAT] = SQL_DOUBLE, [PB_BOOL] = SQL_BOOLEAN,
        [PB_STRING] = SQL_STRING, [PB_ENUM] = SQL_STRING,  [PB_BYTES] = SQL_BYTES};
    const struct pb_type_info *info = &pb_types[field->field->type];
    const enum sql_kind kind =
        pb_is_message(field) ? kind_of_message(field->type) : kinds[field->field->type];

    if (kind == SQL_DECIMAL)
        return sql_connect_decimal(c, find_parameter(c, field, "precision"),
                                   find_parameter(c, field, "scale"));
    if (kind == SQL_STRUCT && is_wrapper(field->type))
        return single_type(c, field->type->members.v[0], outer);
    if (kind == SQL_STRUCT)
        return message_type(c, field->type, outer);
    /* An inferred column must hold every uint64, which a BIGINT doesn't. */
    if (info->bits == 64 && !info->is_signed && c->serde->is_sampled)
        return sql_type_decimal(c->work.arena, UINT64_DIGITS, 0);
    if (kind)
        return sql_type_of(kind);
    return sql_type_of(info->bits == 32 && info->is_signed ? SQL_INTEGER : SQL_BIGINT);
}

static const struct sql_type *field_type(struct sql_coding *c, const struct pb_node *field,
                                         const struct sql_nesting *outer)
{
    const struct sql_type *string = sql_type_of(SQL_STRING);
    const struct sql_nesting here = {outer, field->type};

    if (has_entries(field) && strcmp(strrchr(field->type->name, 'E') ?: "", "Entry") == 0 &&
        !sql_nesting_ends(c, &here))
        return sql_type_map(c->work.arena, string, field_type(c, field->type->members.v[1], &here));
    const struct sql_type *single = single_type(c, field, outer);

    return pb_is_repeated(field) ? sql_type_array(c->work.arena, single) : single;
}

/* Returns the STRUCT for a message, with the oneofs first. A message that is recursive, too deep, or holds
 * free-form JSON (such as google.protobuf.Value) becomes a STRING of JSON. */
static const struct sql_type *message_type(struct sql_coding *c, const struct pb_node *message,
                                           const struct sql_nesting *outer)
{
    const struct sql_nesting here = {outer, message};
    const bool groups_oneofs = !c->serde->is_sampled;
    struct sql_fields fields = {0};

    if (sql_nesting_ends(c, &here) ||
        (outer && (message->form == FORM_VALUE || message->form == FORM_ONLY_FIELD)))
        return sql_type_of(SQL_STRING);
    for (int i = 0; groups_oneofs && i < message->members.n; i++) {
        const struct pb_node *first = message->members.v[i];
        struct sql_fields choices = {0};

        if (!first->oneof || first->oneof->members.v[0] != first)
            continue;
        each_value (member, first->oneof->members)
            sql_add_field(c, &choices, member->name, field_type(c, member, &here));
        sql_add_field(c, &fields, name_oneof(c, first), sql_type_struct(c->work.arena, choices));
    }
    each_value (member, message->members)
        if (!groups_oneofs || !member->oneof)
            sql_add_field(c, &fields, member->name, field_type(c, member, &here));
    return sql_type_struct(c->work.arena, fields);
}

static const struct sql_type *type_of(struct sql_coding *c, struct slice data)
{
    const struct pb_node *message = find_message(c, &data);

    c->message_name = message ? message->full_name + 1 : NULL;
    return message ? message_type(c, message, NULL) : NULL;
}

/* ---- from a type to a schema ---- */

/* The state while a .proto file is printed. */
struct printer {
    struct sql_coding *coding;
    int n_messages; /* numbers the nested messages: ConnectDefault2 and so on, as in Kafka Connect */
    bool has_kind[SQL_KINDS], has_wrapper; /* what the file uses, and so must import */
};

static void print_message(struct printer *p, const char *name, const struct sql_field *fields, int n);

/* Sets c->why if the name has other characters than letters, digits and `signs`. */
static void check_name(struct sql_coding *c, const char *name, const char *signs)
{
    for (const char *at = name; *at && !c->why; at++)
        if (!isalnum((uint8_t)*at) && !strchr(signs, *at))
            c->why = arena_printf(c->work.arena,
                                  "the name %s has other characters than letters, digits and _", name);
}

/* Prints a field. A STRUCT or a MAP needs a message of its own, which is printed before the field. */
static void print_field(struct printer *p, const struct sql_field *f, int number)
{
    struct sql_coding *c = p->coding;
    const struct sql_type *t = f->type->kind == SQL_ARRAY ? f->type->element : f->type;
    const bool is_repeated = f->type->kind == SQL_ARRAY || f->type->kind == SQL_MAP;
    const char *single_label = c->serde->nullables == SQL_NULL_AS_OPTIONAL ? "optional" : "";
    const char *label = is_repeated ? "repeated" : single_label;
    const char *type = scalars[t->kind].name;

    check_name(c, f->name, "_");
    if (t != f->type && t->element)
        c->why = "an ARRAY can't directly contain an ARRAY or a MAP";
    if (c->why || c->out->len > SCHEMA_TEXT_MAX)
        return;
    p->has_kind[t->kind] = true;
    if (!type) {
        const struct sql_field entry[] = {{"key", t->key, false}, {"value", t->element, false}};

        type = arena_printf(c->work.arena, "ConnectDefault%d%s", ++p->n_messages, t->key ? "Entry" : "");
        if (t->key)
            print_message(p, type, entry, 2);
        else
            print_message(p, type, t->fields.v, t->fields.n);
    } else if (scalars[t->kind].wrapper && c->serde->nullables == SQL_NULL_AS_WRAPPER) {
        type = arena_printf(c->work.arena, "google.protobuf.%s", scalars[t->kind].wrapper);
        p->has_wrapper = true;
    }
    bytes_printf(c->out, "%s %s %s = %d", label, type, f->name, number);
    if (t->kind == SQL_DECIMAL)
        bytes_printf(c->out,
                     " [(confluent.field_meta) = { params: [{ key: \"precision\", value: \"%d\" }, { key: "
                     "\"scale\", value: \"%d\" }] }]",
                     t->precision, t->scale);
    bytes_printf(c->out, ";\n");
}

static void print_message(struct printer *p, const char *name, const struct sql_field *fields, int n)
{
    bytes_printf(p->coding->out, "message %s {\n", name);
    for (int i = 0; i < n; i++)
        print_field(p, &fields[i], i + 1);
    bytes_printf(p->coding->out, "}\n");
}

static void print_schema(struct sql_coding *c, const struct sql_type *type)
{
    const char *name = c->serde->schema_name ?: "ConnectDefault1";
    const char *dot = strrchr(name, '.');
    struct printer p = {c, .n_messages = strcmp(name, "ConnectDefault1") == 0};

    check_name(c, name, "_.");
    bytes_printf(c->out, "syntax = \"proto3\";\n");
    if (dot)
        bytes_printf(c->out, "package %.*s;\n", (int)(dot - name), name);
    print_message(&p, dot ? dot + 1 : name, type->fields.v, type->fields.n);
    if (p.has_kind[SQL_DECIMAL])
        bytes_printf(c->out, "import \"confluent/meta.proto\";\n");
    if (p.has_wrapper)
        bytes_printf(c->out, "import \"google/protobuf/wrappers.proto\";\n");
    for (int kind = 0; kind < SQL_KINDS; kind++)
        if (p.has_kind[kind] && scalars[kind].file)
            bytes_printf(c->out, "import \"%s\";\n", scalars[kind].file);
}

/* ---- reading ---- */

static bool read_message(struct sql_coding *c, const struct pb_node *message, struct slice data,
                         const struct sql_shape *shape, struct sql_value *out);

static bool read_single(struct sql_coding *c, struct pb_value v, const struct sql_shape *shape,
                        struct sql_value *out)
{
    const enum pb_type type = v.field->field->type;
    const struct pb_node *constant =
        type == PB_ENUM ? pb_member(&c->work, v.field->type, (int32_t)v.number) : NULL;

    if (pb_is_message(v.field))
        return read_message(c, v.field->type, pb_bytes(v), shape, out);
    if (type == PB_STRING || type == PB_BYTES)
        return sql_take_scalar(c, SQL_BYTES_VALUE(type == PB_STRING ? SQL_STRING : SQL_BYTES, pb_bytes(v)),
                               shape, out);
    if (type == PB_FLOAT || type == PB_DOUBLE)
        return sql_take_scalar(c, SQL_DOUBLE_VALUE(pb_real(v.number, type)), shape, out);
    if (type == PB_BOOL)
        return sql_take_scalar(c, SQL_INTEGER_VALUE(SQL_BOOLEAN, v.number != 0), shape, out);
    if (constant && shape->kind == SQL_STRING)
        return sql_take_name(c, SLICE(constant->name), shape, out);
    if (!pb_types[type].is_signed && v.number > INT64_MAX)
        return sql_take_scalar(c, SQL_DECIMAL_VALUE(v.number, 0), shape, out);
    return sql_take_integer(c, (int64_t)v.number, shape, out);
}

/* Reads a field that the record has left out. The field has the default that the schema declares. Without
 * one, it is NULL if its absence has a meaning, and otherwise zero or empty. */
static bool read_default(struct sql_coding *c, const struct pb_node *field, const struct sql_shape *shape,
                         struct sql_value *out)
{
    const PbField *f = field->field;
    struct slice text = slice_of(f->default_value.data, f->default_value.len);
    struct pb_value v = {.field = field};

    if (!f->has_default_value || field->oneof)
        return pb_has_presence(field) || read_single(c, v, shape, out);
    if (pb_is_numeric(field)) {
        /* pb_link() has checked the literal, so this can't fail. */
        (void)pb_literal_read(&c->work, field, (const char *)text.p, &v.number);
    } else {
        text = f->type == PB_BYTES ? pb_unescape(&c->work, text) : arena_copy(c->work.arena, text);
        v.p = text.p;
        v.len = (uint32_t)text.len;
    }
    return read_single(c, v, shape, out);
}

/* Returns the index of the field's first value, or where that value would stand. `values` is sorted by field
 * number. */
static int find_run(const struct pb_values *values, const struct pb_node *field)
{
    int low = 0;

    for (int high = values->n; low < high;) {
        const int middle = low + (high - low) / 2;

        if (values->v[middle].field->number < field->number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool has_value(const struct pb_values *values, const struct pb_node *field)
{
    const int at = find_run(values, field);

    return at < values->n && values->v[at].field == field;
}

static bool read_field(struct sql_coding *c, const struct pb_values *values, const struct pb_node *field,
                       const struct sql_shape *shape, struct sql_value *out)
{
    const int at = find_run(values, field);
    const int end = at < values->n && values->v[at].field == field ? pb_run_end(values, at) : at;
    struct arena *a = c->work.arena;
    struct sql_item_list items = {0};
    struct pb_values pair;
    bool ok = true;

    if (!pb_is_repeated(field)) {
        if (at == end)
            return read_default(c, field, shape, out);
        return read_single(c, values->v[at], shape, out);
    }
    if (shape->key ? !has_entries(field) : !shape->element)
        return sql_misfit_type(c, shape);
    for (int i = at; ok && i < end; i++) {
        if (shape->key)
            ok = pb_read(&c->work, field->file, field->type, pb_bytes(values->v[i]), &pair) &&
                 read_field(c, &pair, field->type->members.v[0], shape->key, vector_add(a, &items)) &&
                 read_field(c, &pair, field->type->members.v[1], shape->element, vector_add(a, &items));
        else
            ok = schema_step(&c->work, 1) &&
                 read_single(c, values->v[i], shape->element, vector_add(a, &items));
    }
    return ok && sql_take_items(c, &items, shape, out);
}

static bool read_fields(struct sql_coding *c, const struct pb_node *message, const struct pb_values *values,
                        const struct sql_shape *shape, struct sql_value *out)
{
    struct sql_value *fields = sql_take_struct(c, shape, out);

    each_value (field, message->members) {
        const struct sql_member *outer;
        const struct sql_member *m = find_member(c, field, shape, &outer);
        struct sql_value v = SQL_NULL_VALUE;

        if (!schema_step(&c->work, 1) || (m && !read_field(c, values, field, m->shape, &v)))
            return sql_misfit_in(c, outer ?: m);
        if (!m && shape->watched_place && has_value(values, field))
            sql_note_unknown(c, shape, SLICE(field->name));
        if (v.kind == SQL_NULL)
            continue;
        if (outer) /* The STRUCT of a oneof stays NULL unless one of its fields is set. */
            sql_take_struct(c, outer->shape, &fields[outer->index])[m->index] = v;
        else
            fields[m->index] = v;
    }
    return true;
}

/* Reads a well-known message as a scalar. Its parts are: value, precision and scale for a decimal; year,
 * month and day for a date; hours, minutes, seconds and nanoseconds for a time; seconds and nanoseconds for a
 * timestamp. */
static bool read_scalar_message(struct sql_coding *c, const struct pb_node *message,
                                const struct pb_values *values, const struct sql_shape *shape,
                                struct sql_value *out)
{
    const enum sql_kind kind = kind_of_message(message);
    const struct sql_time_unit unit = {.kind = kind};
    int64_t part[PARTS_MAX] = {0};

    for (int i = 0; i < message->members.n; i++)
        part[i] = (int64_t)pb_value_of(values, message->members.v[i]).number;
    if (kind == SQL_DECIMAL)
        return sql_take_unscaled(c, pb_bytes(pb_value_of(values, message->members.v[0])), part[2], shape,
                                 out);
    if (kind == SQL_DATE) {
        int64_t days;

        if (!date_to_days((struct date){(int)part[0], (int)part[1], (int)part[2]}, &days))
            return sql_misfit_type(c, shape);
        return sql_take_time(c, days, unit, shape, out);
    }
    const __int128 seconds = kind == SQL_TIME ? (part[0] * 60 + part[1]) * 60 + part[2] : part[0];
    const int64_t nanoseconds = kind == SQL_TIME ? part[3] : part[1];
    const __int128 ms = seconds * 1000 + nanoseconds / NS_PER_MS;

    if (ms != (int64_t)ms)
        return sql_misfit_type(c, shape);
    return sql_take_time(c, (int64_t)ms, unit, shape, out);
}

/* Reads a message as the column's type wants it. The recursion needs no limit, because it goes no deeper than
 * `shape`. */
static bool read_message(struct sql_coding *c, const struct pb_node *message, struct slice data,
                         const struct sql_shape *shape, struct sql_value *out)
{
    const struct pb_file *file = (const struct pb_file *)c->schema;
    struct pb_values values;

    if (!pb_read(&c->work, file, message, data, &values))
        return false;
    if (shape->kind == SQL_STRUCT)
        return read_fields(c, message, &values, shape, out);
    if (is_wrapper(message))
        return read_field(c, &values, message->members.v[0], shape, out);
    if (kind_of_message(message) != SQL_STRUCT)
        return read_scalar_message(c, message, &values, shape, out);
    if (shape->kind == SQL_STRING)
        return pb_decode_message(&c->work, file, message, data, c->out) && sql_take_output(c, out);
    return sql_misfit_type(c, shape);
}

static bool read_protobuf(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                          struct sql_value *out)
{
    const struct pb_node *message =
        find_message(c, c->serde->kind == SQL_SERDE_PROTOBUF_NOSR ? &SLICE_NULL : &data);

    return message && read_message(c, message, data, shape, out);
}

/* ---- writing ---- */

static bool write_message(struct sql_coding *c, const struct pb_node *message, const struct sql_value *v,
                          const struct sql_shape *shape);

/* Sets *out to the bits that a numeric field has for the value. Returns false if the value doesn't fit. */
static bool convert_number(struct sql_coding *c, const struct pb_node *field, const struct sql_value *v,
                           uint64_t *out)
{
    const enum pb_type type = field->field->type;
    const struct pb_type_info *info = &pb_types[type];

    if (v->kind == SQL_STRING) { /* a constant of an enum, or the key of a map */
        const char *text = arena_str(c->work.arena, v->bytes);

        if (strlen(text) != v->bytes.len) /* The string contains a NUL. */
            return false;
        if (type == PB_ENUM || type == PB_BOOL)
            return pb_literal_read(&c->work, field, text, out);
        return info->bits && pb_integer_read(text, 10, type, out);
    }
    if (type == PB_FLOAT || type == PB_DOUBLE) {
        *out = pb_real_bits(v->real, type);
        return v->kind == SQL_DOUBLE && (isfinite(pb_real(*out, type)) || !isfinite(v->real));
    }
    const __int128 number = v->kind == SQL_DECIMAL ? v->unscaled : v->integer;

    *out = (uint64_t)number;
    if (type == PB_BOOL)
        return v->kind == SQL_BOOLEAN;
    const __int128 limit = (__int128)1 << (info->bits - info->is_signed);

    return (sql_kind_is_counted(v->kind) || (v->kind == SQL_DECIMAL && v->scale == 0)) && number < limit &&
           number >= (info->is_signed ? -limit : 0);
}

/* Writes one value of a field. Zero and the empty string are left out where a reader gets them by default. */
static bool write_single(struct sql_coding *c, const struct pb_node *field, const struct sql_value *v,
                         const struct sql_shape *shape)
{
    const bool writes_zero = pb_is_repeated(field) || pb_has_presence(field);
    uint64_t number;

    if (v->kind == SQL_NULL)
        return sql_misfit(c, "in protobuf, an ARRAY can't have a NULL");
    if (pb_is_message(field)) {
        const size_t opened = pb_open(c->out, field);

        return write_message(c, field->type, v, shape) && pb_close(&c->work, c->out, field, opened);
    }
    if (!pb_is_numeric(field)) {
        if (v->kind != (field->field->type == PB_STRING ? SQL_STRING : SQL_BYTES))
            return false;
        if (v->bytes.len > 0 || writes_zero)
            pb_put_bytes(c->out, field, v->bytes);
        return true;
    }
    if (!convert_number(c, field, v, &number))
        return false;
    if (number == 0 && !writes_zero)
        return true;
    if (field->is_packed)
        pb_put_packed(c->out, field, number);
    else
        pb_put_number(c->out, field, number);
    return true;
}

/* Writes all values of a field. `v` is NULL if the STRUCT lacks the field. */
static bool write_field(struct sql_coding *c, const struct pb_node *field, const struct sql_value *v,
                        const struct sql_shape *shape)
{
    if (!v || v->kind == SQL_NULL)
        return field->field->label != PB_REQUIRED ||
               sql_misfit(
                   c, arena_printf(c->work.arena, "its schema needs a value for the field %s", field->name));
    if (!pb_is_repeated(field))
        return write_single(c, field, v, shape);
    bool ok = shape->key ? has_entries(field) : shape->element != NULL;
    const bool is_packed = ok && field->is_packed && v->items.n > 0;
    const size_t all = is_packed ? pb_open(c->out, field) : 0;

    for (int i = 0; ok && !shape->key && i < v->items.n; i++)
        ok = write_single(c, field, &v->items.v[i], shape->element);
    for (int i = 0; ok && shape->key && i < v->items.n; i += 2) {
        const size_t entry = pb_open(c->out, field);

        ok = write_field(c, field->type->members.v[0], &v->items.v[i], shape->key) &&
             write_field(c, field->type->members.v[1], &v->items.v[i + 1], shape->element) &&
             pb_close(&c->work, c->out, field, entry);
    }
    return ok && (!is_packed || pb_close(&c->work, c->out, field, all));
}

/* Writes a STRUCT's fields in the order of their numbers, as protobuf's libraries do. The nameless entries of
 * the message's index have that order. */
static bool write_fields(struct sql_coding *c, const struct pb_node *message, const struct sql_value *v,
                         const struct sql_shape *shape)
{
    bool *is_chosen = arena_alloc(c->work.arena, message->message->n_oneofs);

    for (int i = 0; i < message->index.n; i++) {
        if (*message->index.v[i].name)
            continue;
        const struct pb_node *field = message->index.v[i].node;
        const struct sql_member *outer;
        const struct sql_member *m = find_member(c, field, shape, &outer);
        const struct sql_value *parent = outer ? &v->items.v[outer->index] : v;
        const struct sql_value *own = m && parent->kind == SQL_STRUCT ? &parent->items.v[m->index] : NULL;

        if (field->oneof && own && own->kind != SQL_NULL) {
            if (is_chosen[field->field->oneof_index])
                return sql_misfit(c, "a oneof can have only one value");
            is_chosen[field->field->oneof_index] = true;
        }
        if (!schema_step(&c->work, 1) || !write_field(c, field, own, m ? m->shape : NULL))
            return sql_misfit_in(c, outer ?: m);
    }
    return true;
}

static void write_parts(struct sql_coding *c, const struct pb_node *message, const int64_t part[PARTS_MAX])
{
    for (int i = 0; i < message->members.n; i++)
        if (part[i] != 0)
            pb_put_number(c->out, message->members.v[i], (uint64_t)part[i]);
}

/* Writes a decimal or a time as its well-known message. read_scalar_message() lists the parts. */
static void write_scalar_message(struct sql_coding *c, const struct pb_node *message,
                                 const struct sql_value *v)
{
    /* The seconds round down, so that the milliseconds aren't negative before 1970. */
    const int64_t s = v->integer / 1000 - (v->integer % 1000 < 0);
    const int64_t ms = (v->integer % 1000 + 1000) % 1000;

    if (v->kind == SQL_DECIMAL) {
        (void)pb_open(c->out, message->members.v[0]);
        pb_put_varint(c->out, sql_big_endian_len(v->unscaled));
        sql_add_big_endian(c->out, v->unscaled, sql_big_endian_len(v->unscaled));
        write_parts(
            c, message,
            (int64_t[PARTS_MAX]){0, sql_decimal_digits(&SQL_DECIMAL_VALUE(v->unscaled, 0)) ?: 1, v->scale});
    } else if (v->kind == SQL_DATE) {
        const struct date date = date_of_days(v->integer);

        write_parts(c, message, (int64_t[PARTS_MAX]){date.year, date.month, date.day});
    } else if (v->kind == SQL_TIME) {
        write_parts(c, message, (int64_t[PARTS_MAX]){s / 3600, s / 60 % 60, s % 60, ms * NS_PER_MS});
    } else {
        write_parts(c, message, (int64_t[PARTS_MAX]){s, ms * NS_PER_MS});
    }
}

static bool write_message(struct sql_coding *c, const struct pb_node *message, const struct sql_value *v,
                          const struct sql_shape *shape)
{
    if (v->kind == SQL_STRUCT)
        return write_fields(c, message, v, shape);
    if (is_wrapper(message))
        return write_field(c, message->members.v[0], v, shape);
    if (v->kind != kind_of_message(message))
        return false;
    write_scalar_message(c, message, v);
    return true;
}

static bool write_protobuf(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape)
{
    const struct pb_node *message = find_message(c, &SLICE_NULL);

    if (message && c->serde->kind != SQL_SERDE_PROTOBUF_NOSR && !pb_put_indexes(&c->work, message, c->out)) {
        c->why = schema_why(&c->work);
        return false;
    }
    return message && write_message(c, message, value, shape);
}

#define BOTH_FORMATS                                                                                         \
    .can_wrap = true, .schema_type = SCHEMA_PROTOBUF, .read = read_protobuf, .write = write_protobuf,        \
    .type_of = type_of, .print_schema = print_schema
const struct sql_format sql_protobuf_format = {"PROTOBUF", .uses_registry = true, BOTH_FORMATS};
const struct sql_format sql_protobuf_nosr_format = {"PROTOBUF_NOSR", .can_unwrap = true, BOTH_FORMATS};
