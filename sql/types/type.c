/* Builds, prints and widens types. */
#include "sql/types/type.h"
#include <strings.h>

enum { PARTS_MAX = 10 * 1000 }; /* the most types within one type, at any depth */

#define KIND(name) [SQL_##name] = {#name, {.kind = SQL_##name}}
static const struct {
    const char *name;
    struct sql_type type;
} kinds[SQL_KINDS] = {
    KIND(NULL),  KIND(BOOLEAN), KIND(INTEGER), KIND(BIGINT),    KIND(DECIMAL), KIND(DOUBLE), KIND(STRING),
    KIND(BYTES), KIND(DATE),    KIND(TIME),    KIND(TIMESTAMP), KIND(ARRAY),   KIND(MAP),    KIND(STRUCT),
};

const char *sql_kind_name(enum sql_kind kind)
{
    return kinds[kind].name;
}

bool sql_kind_is_number(enum sql_kind kind)
{
    return kind >= SQL_INTEGER && kind <= SQL_DOUBLE;
}

const struct sql_type *sql_type_of(enum sql_kind kind)
{
    return &kinds[kind].type;
}

const struct sql_type *sql_type_string_of_times(void)
{
    static const struct sql_type type = {.kind = SQL_STRING, .holds_times = true};

    return &type;
}

static const struct sql_type *new_type(struct arena *a, struct sql_type type)
{
    return memcpy(arena_alloc(a, sizeof(type)), &type, sizeof(type));
}

const struct sql_type *sql_type_bigint_of_times(struct arena *a, int32_t units_per_ms)
{
    return new_type(a, (struct sql_type){.kind = SQL_BIGINT, .units_per_ms = units_per_ms});
}

const struct sql_type *sql_type_decimal(struct arena *a, int precision, int scale)
{
    return new_type(a, (struct sql_type){.kind = SQL_DECIMAL, .precision = precision, .scale = scale});
}

const struct sql_type *sql_type_array(struct arena *a, const struct sql_type *element)
{
    return new_type(a, (struct sql_type){.kind = SQL_ARRAY, .element = element});
}

const struct sql_type *sql_type_map(struct arena *a, const struct sql_type *key, const struct sql_type *value)
{
    return new_type(a, (struct sql_type){.kind = SQL_MAP, .key = key, .element = value});
}

const struct sql_type *sql_type_struct(struct arena *a, struct sql_fields fields)
{
    return new_type(a, (struct sql_type){.kind = SQL_STRUCT, .fields = fields});
}

const struct sql_type *sql_type_copy(struct arena *a, const struct sql_type *type)
{
    if (!type || type == sql_type_of(type->kind))
        return type;

    struct sql_type copy = *type;

    copy.key = sql_type_copy(a, type->key);
    copy.element = sql_type_copy(a, type->element);
    copy.fields = (struct sql_fields){0};
    each_value (field, type->fields) {
        field.name = arena_str(a, SLICE(field.name));
        field.type = sql_type_copy(a, field.type);
        *vector_add(a, &copy.fields) = field;
    }
    return new_type(a, copy);
}

const struct sql_type *sql_type_as_decimal(const struct sql_type *type)
{
    static const struct sql_type integer = {.kind = SQL_DECIMAL, .precision = 10};
    static const struct sql_type bigint = {.kind = SQL_DECIMAL, .precision = 19};

    if (type->kind == SQL_DECIMAL)
        return type;
    return type->kind == SQL_BIGINT ? &bigint : &integer;
}

static bool count_parts(const struct sql_type *type, int depth, int *parts)
{
    if (!type)
        return true;
    if (depth > SQL_DEPTH_MAX || ++*parts > PARTS_MAX || type->precision > SQL_PRECISION_MAX)
        return false;
    each (field, type->fields)
        if (!count_parts(field->type, depth + 1, parts))
            return false;
    return count_parts(type->key, depth + 1, parts) && count_parts(type->element, depth + 1, parts);
}

bool sql_type_is_within_limits(const struct sql_type *type)
{
    return count_parts(type, 1, &(int){0});
}

static void print_type(struct bytes *out, const struct sql_type *type)
{
    bytes_printf(out, "%s", sql_kind_name(type->kind));
    if (type->kind == SQL_DECIMAL)
        bytes_printf(out, "(%d, %d)", type->precision, type->scale);
    if (type->kind < SQL_ARRAY)
        return;
    bytes_printf(out, "<");
    if (type->key) {
        print_type(out, type->key);
        bytes_printf(out, ", ");
    }
    if (type->element)
        print_type(out, type->element);
    for (int i = 0; i < type->fields.n; i++) {
        bytes_printf(out, i ? ", `" : "`");
        for (const char *c = type->fields.v[i].name; *c; c++) {
            if (*c == '`') /* A backtick in a name is doubled. */
                bytes_add(out, c, 1);
            bytes_add(out, c, 1);
        }
        bytes_printf(out, "` ");
        print_type(out, type->fields.v[i].type);
    }
    bytes_printf(out, type->element || type->fields.n ? ">" : " >");
}

const char *sql_type_text(struct arena *a, const struct sql_type *type)
{
    struct bytes out;

    bytes_init(&out, a->heap);
    print_type(&out, type);

    const char *text = arena_str(a, bytes_slice(&out));

    bytes_drop(&out);
    return text;
}

bool sql_type_equal(const struct sql_type *x, const struct sql_type *y)
{
    if (x == y || !x || !y)
        return x == y;
    if (x->kind != y->kind || x->precision != y->precision || x->scale != y->scale ||
        x->fields.n != y->fields.n)
        return false;
    for (int i = 0; i < x->fields.n; i++)
        if (strcmp(x->fields.v[i].name, y->fields.v[i].name) != 0 ||
            !sql_type_equal(x->fields.v[i].type, y->fields.v[i].type))
            return false;
    return sql_type_equal(x->key, y->key) && sql_type_equal(x->element, y->element);
}

int sql_fields_match(const struct sql_fields *fields, const struct sql_field *field, int guess)
{
    int similar = -1;

    if (guess < fields->n && strcmp(fields->v[guess].name, field->name) == 0)
        return guess;
    for (int i = 0; i < fields->n; i++) {
        if (strcmp(fields->v[i].name, field->name) == 0)
            return i;
        if (similar < 0 && fields->v[i].keeps_case != field->keeps_case &&
            strcasecmp(fields->v[i].name, field->name) == 0)
            similar = i;
    }
    return similar;
}

/* Returns the wider of two numeric types. A DECIMAL gets enough digits on both sides of the point. */
static const struct sql_type *common_number(struct arena *a, const struct sql_type *x,
                                            const struct sql_type *y)
{
    if (max(x->kind, y->kind) != SQL_DECIMAL)
        return x->kind > y->kind ? x : y;
    x = sql_type_as_decimal(x);
    y = sql_type_as_decimal(y);

    const int scale = max(x->scale, y->scale);
    const int whole = max(x->precision - x->scale, y->precision - y->scale);

    return sql_type_decimal(a, min(whole + scale, SQL_PRECISION_MAX), scale);
}

/* Returns a STRUCT with the fields of x, and then those that only y has. Returns NULL if a shared field has
 * no common type. */
static const struct sql_type *common_struct(struct arena *a, const struct sql_type *x,
                                            const struct sql_type *y)
{
    struct sql_fields fields = {0};

    for (int i = 0; i < x->fields.n; i++) {
        struct sql_field field = x->fields.v[i];
        const int at = sql_fields_match(&y->fields, &field, i);

        if (at >= 0) {
            field.type = sql_type_common(a, field.type, y->fields.v[at].type);
            if (!field.type)
                return NULL;
        }
        *vector_add(a, &fields) = field;
    }
    for (int i = 0; i < y->fields.n; i++)
        if (sql_fields_match(&x->fields, &y->fields.v[i], i) < 0)
            *vector_add(a, &fields) = y->fields.v[i];
    return sql_type_struct(a, fields);
}

const struct sql_type *sql_type_common(struct arena *a, const struct sql_type *x, const struct sql_type *y)
{
    if (x->kind == SQL_BIGINT && y->kind == SQL_BIGINT && x->units_per_ms != y->units_per_ms)
        return sql_type_of(SQL_BIGINT);
    if (y->kind == SQL_NULL || sql_type_equal(x, y) || (x->kind == SQL_TIMESTAMP && y->kind == SQL_DATE))
        return x;
    if (x->kind == SQL_NULL || (x->kind == SQL_DATE && y->kind == SQL_TIMESTAMP))
        return y;
    if (sql_kind_is_number(x->kind) && sql_kind_is_number(y->kind))
        return common_number(a, x, y);
    if (x->kind != y->kind)
        return NULL;
    if (x->kind == SQL_STRUCT)
        return common_struct(a, x, y);

    struct sql_type common = {.kind = x->kind, .element = sql_type_common(a, x->element, y->element)};

    if (x->key) {
        common.key = sql_type_common(a, x->key, y->key);
        if (!common.key)
            return NULL;
    }
    return common.element ? new_type(a, common) : NULL;
}

const struct sql_type *sql_type_of_item(const struct sql_type *type, int index)
{
    if (type->kind == SQL_STRUCT)
        return type->fields.v[index].type;
    return type->kind == SQL_MAP && index % 2 == 0 ? type->key : type->element;
}
