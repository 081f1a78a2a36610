/* Literals, CAST, and the conversions that need no CAST. */
#include "base/text/text.h"
#include "sql/expression/compiled.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"

/* Finding common types is limited, because matching the fields of two STRUCTs takes quadratic time, and the
 * common type of a list can grow with each element. */
enum { TYPING_WORK_MAX = 1 << 27, FIELD_WORK = 128, NAME_WORK = 8 };

/* Parses a number into *out, and returns the narrowest type that holds it exactly, or NULL if there is
 * none. */
static const struct sql_type *parse_exact_number(struct arena *a, struct slice text, struct sql_value *out)
{
    int64_t integer;

    if (slice_int(text, INT64_MIN, INT64_MAX, &integer)) {
        *out = SQL_INTEGER_VALUE(integer == (int32_t)integer ? SQL_INTEGER : SQL_BIGINT, integer);
        return sql_type_of(out->kind);
    }
    if (!sql_decimal_parse(text, SQL_SCALE_AS_WRITTEN, SQL_ROUND_EXACT, out) ||
        out->scale == SQL_PRECISION_MAX)
        return NULL;
    return sql_type_decimal(a, max(sql_decimal_digits(out), out->scale + 1), out->scale);
}

bool sql_rule_literal(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    const struct slice text = node->literal;
    const struct sql_type *type = NULL;
    struct sql_value value = {.kind = SQL_DOUBLE};

    if (node->kind == SQL_NODE_NULL) {
        value = SQL_NULL_VALUE;
    } else if (node->kind == SQL_NODE_STRING) {
        value = SQL_BYTES_VALUE(SQL_STRING, text);
    } else if (node->kind != SQL_NODE_NUMBER) {
        value = SQL_INTEGER_VALUE(SQL_BOOLEAN, node->kind == SQL_NODE_TRUE);
    } else if (memchr(text.p, 'e', text.len) || memchr(text.p, 'E', text.len)) {
        if (!sql_double_parse(text, &value.real))
            return sql_fail_at(c->e, x->place, "the number is too large for a DOUBLE");
    } else {
        type = parse_exact_number(c->arena, text, &value);
        if (!type)
            return sql_fail_at(c->e, x->place,
                               "the number has more than %d digits; append E0 to make it a DOUBLE",
                               SQL_DECIMAL_DIGITS);
    }
    sql_set_constant(x, type ?: sql_type_of(value.kind), value);
    return true;
}

/* ---- casts ---- */

static bool evaluate_conversion(const struct sql_expression *x, struct sql_evaluation *run,
                                struct sql_value *out)
{
    if (!sql_compute_operand(x, run, 0))
        return false;
    if (x->item_work && !sql_spend(x, run, sql_value_size(x->values) / sizeof(*out) * x->item_work))
        return false;
    if (sql_value_cast(&run->context->scratch, x->values, x->operands[0]->type, x->type, out, run->e))
        return true;
    run->e->place = x->place;
    return false;
}

/* A CAST that the user has written may give NULL where an implicit conversion fails; see sql_recover(). */
static bool evaluate_cast(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    return evaluate_conversion(x, run, out) || sql_recover(run, out);
}

/* Estimates what a cast between these types costs for each item of a value. Only STRUCTs cost anything: a
 * field that isn't at the same position in both is searched for among all fields. */
static size_t count_item_work(const struct sql_type *from, const struct sql_type *to)
{
    if (!from || !to)
        return 0;
    size_t own = 0;
    size_t inner = count_item_work(from->key, to->key) + count_item_work(from->element, to->element);

    for (int i = 0; i < to->fields.n; i++) {
        const struct sql_field *field = &to->fields.v[i];
        const int at = sql_fields_match(&from->fields, field, i);
        const size_t work = at < 0 ? 0 : count_item_work(from->fields.v[at].type, field->type);

        inner = max(work, inner);
        if (at != i || strcmp(from->fields.v[i].name, field->name) != 0)
            own += NAME_WORK + strlen(field->name) / NAME_WORK;
    }
    return own + inner;
}

static bool check_cast(struct sql_compiler *c, struct sql_expression *x)
{
    const struct sql_type *from = x->operands[0]->type;

    x->item_work = count_item_work(from, x->type);
    return sql_can_cast(from, x->type) ||
           sql_fail_at(c->e, x->place, "can't cast %s to %s%s", sql_type_text(c->arena, from),
                       sql_type_text(c->arena, x->type),
                       from->kind == SQL_BYTES ? "; use FROM_BYTES(x, 'utf8')" : "");
}

bool sql_rule_cast(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    x->type = node->type;
    x->evaluate = evaluate_cast;
    return check_cast(c, x);
}

bool sql_convert(struct sql_compiler *c, const struct sql_expression **x, const struct sql_type *type)
{
    if (sql_type_equal((*x)->type, type))
        return true;

    struct sql_expression *cast = sql_expression_new(c->scope->context, SQL_NODE_CAST, (*x)->place, 1);

    cast->operands[0] = *x;
    cast->type = type;
    cast->is_conversion = true;
    cast->evaluate = evaluate_conversion;
    *x = cast;
    return check_cast(c, cast) && sql_fold(cast, c->e);
}

/* ---- types that don't match ---- */

static bool is_pair(enum sql_kind x, enum sql_kind y, enum sql_kind first, enum sql_kind second)
{
    return (x == first && y == second) || (x == second && y == first);
}

/* Returns the end of an error's message, which tells the user how to turn x into a `type`. */
static const char *advise(struct sql_compiler *c, const struct sql_type *type, const struct sql_expression *x)
{
    if (is_pair(type->kind, x->type->kind, SQL_BIGINT, SQL_TIMESTAMP))
        return "; FROM_UNIXTIME() makes a TIMESTAMP of milliseconds, and UNIX_TIMESTAMP() does the reverse";
    if (is_pair(type->kind, x->type->kind, SQL_STRING, SQL_BYTES))
        return "; use TO_BYTES(x, 'utf8') or FROM_BYTES(x, 'utf8')";
    if (type->kind == SQL_BOOLEAN && x->type->kind != SQL_STRING)
        return "; write a comparison, TRUE or FALSE";
    if (type->kind == SQL_STRING && sql_kind_is_number(x->type->kind))
        return "; use CAST(… AS DOUBLE) on the text, or CAST(… AS STRING) on the number";
    if (x->kind == SQL_NODE_STRING && sql_kind_is_number(type->kind))
        return "; write a number, without quotes";
    if (sql_can_cast(x->type, type))
        return arena_printf(c->arena, "; use CAST(… AS %s)", sql_type_text(c->arena, type));
    return "";
}

bool sql_check_typing_work(struct sql_compiler *c, struct slice place)
{
    return c->scope->context->typing_work <= TYPING_WORK_MAX ||
           sql_fail_at(c->e, place, "the expression combines too many different STRUCTs");
}

bool sql_fail_mixed(struct sql_compiler *c, const struct sql_type *type, const struct sql_expression *x)
{
    if (!sql_check_typing_work(c, x->place))
        return false;
    return sql_fail_at(c->e, x->place, "expected %s, but this is %s%s", sql_type_text(c->arena, type),
                       sql_type_text(c->arena, x->type), advise(c, type, x));
}

static size_t count_fields(const struct sql_type *type)
{
    if (!type)
        return 0;
    size_t n = count_fields(type->key) + count_fields(type->element);

    each (field, type->fields)
        n += 1 + count_fields(field->type);
    return n;
}

const struct sql_type *sql_unite(struct sql_compiler *c, const struct sql_type *x, const struct sql_type *y)
{
    if (!sql_type_equal(x, y)) {
        const size_t m = count_fields(x), n = count_fields(y);

        c->scope->context->typing_work += m * n + (m + n) * FIELD_WORK;
    }
    return c->scope->context->typing_work <= TYPING_WORK_MAX ? sql_type_common(c->arena, x, y) : NULL;
}

static bool widens_to(struct arena *a, const struct sql_type *from, const struct sql_type *to)
{
    return sql_type_equal(sql_type_common(a, to, from), to);
}

bool sql_require(struct sql_compiler *c, const struct sql_expression **x, enum sql_kind kind)
{
    const struct sql_type *type = sql_type_of(kind);

    if (!widens_to(c->arena, (*x)->type, type))
        return sql_fail_mixed(c, type, *x);
    return sql_convert(c, x, type);
}

/* ---- literals that adapt ---- */

/* Returns a type for the values of `type` and the string literal `text`, read as such a value, or NULL. For
 * example, INTEGER and '1.5' give a DECIMAL. */
static const struct sql_type *widen_by_string(struct arena *a, const struct sql_type *type, struct slice text)
{
    if (type->kind == SQL_BOOLEAN)
        return sql_boolean_parse(text, &(bool){0}) ? type : NULL;
    if (type->kind == SQL_DATE && !sql_date_parse(text, &(int64_t){0}) &&
        sql_timestamp_parse(text, &(int64_t){0}))
        return sql_type_of(SQL_TIMESTAMP); /* only a CAST may drop the time of day */
    if (type->kind >= SQL_DOUBLE)
        return type->kind < SQL_ARRAY ? type : NULL;

    const struct sql_type *number = parse_exact_number(a, text, &SQL_NULL_VALUE);

    return number ? sql_type_common(a, type, number) : NULL;
}

/* Does sql_widen() for STRUCT(…): each field adapts to the field of the same name in `type`. */
static const struct sql_type *widen_by_struct(struct sql_compiler *c, const struct sql_type *type,
                                              const struct sql_expression *x)
{
    struct sql_fields fields = {0};

    for (int i = 0; i < x->n_operands; i++) {
        struct sql_field field = x->type->fields.v[i];
        const int at = sql_fields_match(&type->fields, &field, i);

        if (at >= 0) {
            field.type = sql_widen(c, type->fields.v[at].type, x->operands[i]);
            if (!field.type)
                return NULL;
        }
        *vector_add(c->arena, &fields) = field;
    }
    return sql_unite(c, sql_type_struct(c->arena, fields), type);
}

/* Does sql_widen() for ARRAY[…] and MAP(…), item by item. */
static const struct sql_type *widen_by_collection(struct sql_compiler *c, const struct sql_type *type,
                                                  const struct sql_expression *x)
{
    const struct sql_type *key = type->key, *element = type->element;

    for (int i = 0; i < x->n_operands; i++) {
        const struct sql_type **item = key && i % 2 == 0 ? &key : &element;

        *item = sql_widen(c, *item, x->operands[i]);
        if (!*item)
            return NULL;
    }
    return key ? sql_type_map(c->arena, key, element) : sql_type_array(c->arena, element);
}

const struct sql_type *sql_widen(struct sql_compiler *c, const struct sql_type *type,
                                 const struct sql_expression *x)
{
    if (type->kind == SQL_NULL || sql_type_equal(type, x->type))
        return x->type;
    if (x->is_conversion)
        return sql_widen(c, type, x->operands[0]);
    if (x->kind == SQL_NODE_STRING)
        return widen_by_string(c->arena, type, slice_trim(x->value->bytes));
    if (x->kind <= SQL_NODE_NUMBER && type->kind == SQL_STRING) /* Any literal can become a STRING. */
        return type;
    const bool is_constructor = x->kind >= SQL_NODE_ARRAY && x->kind <= SQL_NODE_STRUCT;

    if (!is_constructor || x->type->kind != type->kind)
        return sql_unite(c, type, x->type);
    if (type->kind == SQL_STRUCT)
        return widen_by_struct(c, type, x);
    return widen_by_collection(c, type, x);
}

bool sql_assign(struct sql_compiler *c, const struct sql_expression **x, const struct sql_type *type)
{
    const struct sql_type *wide = sql_widen(c, type, *x);
    const struct sql_expression *written = *x;

    if (wide && widens_to(c->arena, wide, type))
        return sql_convert(c, x, type);
    if (!wide || !written->is_constant)
        return sql_fail_mixed(c, type, written);
    /* A constant of a wider type is accepted if it loses nothing, such as 1 as a DECIMAL(2, 1). To find that
     * out, the constant is compared in the wide type before and after the conversion. */
    if (!sql_convert(c, x, type))
        return false;
    const struct sql_expression *before = written;
    const struct sql_expression *after = *x;

    if (!sql_convert(c, &before, wide) || !sql_convert(c, &after, wide))
        return false;
    return (after->is_constant && sql_value_compare(before->value, after->value) == 0) ||
           sql_fail_mixed(c, type, written);
}
