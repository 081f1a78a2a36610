/* The actions of grammar.y that are longer than a line. */
#include "base/text/text.h"
#include "sql/syntax/parser.h"
#include <ctype.h>

/* Lists are bounded, because later steps compare all members of a list with each other. */
enum { NAME_BYTES_MAX = 1000, LIST_MAX = 2000, SOURCES_MAX = 60 };
#define DURATION_MS_MAX (INT64_C(1) << 53)

void parser_fail_too_deep(struct parser *p)
{
    PARSER_FAIL(p, p->previous.text, "the statement is nested too deeply");
}

struct slice parser_since(const struct parser *p, struct slice first)
{
    return sql_span(first, p->previous.text);
}

/* Makes *depth larger than a child's depth. The tree's depth is limited, because other code recurses over the
 * tree. */
static void rise_above(struct parser *p, int *depth, int child)
{
    if (*depth <= child)
        *depth = child + 1;
    if (*depth > SQL_DEPTH_MAX)
        parser_fail_too_deep(p);
}

static void check_length(struct parser *p, int n, int max, const char *what)
{
    if (n > max)
        PARSER_FAIL(p, p->previous.text, "there are more than %d %s", max, what);
}

/* ---- names and numbers ---- */

static const char *upper_case(struct parser *p, const char *text)
{
    char *copy = arena_str(p->arena, SLICE(text));

    for (char *c = copy; *c; c++)
        if (*c >= 'a' && *c <= 'z')
            *c = (char)(*c - 'a' + 'A');
    return copy;
}

struct sql_name parser_name(struct parser *p, struct sql_token t)
{
    const char *text = sql_token_value(p->arena, t);

    if (!text[0] || strlen(text) > NAME_BYTES_MAX)
        PARSER_FAIL(p, t.text, "a name has 1 to %d bytes; a string needs single quotes", NAME_BYTES_MAX);
    if (t.kind != SQL_TOKEN_WORD)
        return (struct sql_name){.text = text, .place = t.text};
    return (struct sql_name){.text = upper_case(p, text), .written = text, .place = t.text};
}

int64_t parser_count(struct parser *p, struct sql_token number)
{
    int64_t count;

    if (slice_int(number.text, 0, INT64_MAX, &count))
        return count;
    PARSER_FAIL(p, number.text, "expected a whole number that fits into a BIGINT");
    return 0;
}

int64_t parser_duration(struct parser *p, int64_t count, struct sql_name unit)
{
    int64_t ms = sql_unit_ms(unit.place);

    if (ms == 0)
        PARSER_FAIL(p, unit.place, "expected MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS");
    else if (count > DURATION_MS_MAX / ms)
        PARSER_FAIL(p, unit.place, "this duration is too long");
    return p->has_failed ? 0 : count * ms;
}

/* ---- expressions ---- */

struct sql_node *parser_node(struct parser *p, enum sql_node_kind kind, struct slice first)
{
    struct sql_node *node = arena_alloc(p->arena, sizeof(*node));

    *node = (struct sql_node){.kind = kind, .place = parser_since(p, first), .depth = 1};
    return node;
}

struct sql_node *parser_add(struct parser *p, struct sql_node *node, const struct sql_node *operand)
{
    node->place = parser_since(p, node->place);
    check_length(p, node->names.n, LIST_MAX, "names");
    if (operand) {
        *vector_add(p->arena, &node->operands) = operand;
        rise_above(p, &node->depth, operand->depth);
    }
    return node;
}

struct sql_node *parser_add_all(struct parser *p, struct sql_node *node, struct sql_nodes operands)
{
    each_value (operand, operands)
        parser_add(p, node, operand);
    return node;
}

struct sql_node *parser_add_query(struct parser *p, struct sql_node *node, const struct sql_select *query)
{
    node->query = query;
    rise_above(p, &node->depth, query->depth);
    return node;
}

static void rise_above_terms(struct parser *p, int *depth, struct sql_nodes terms, struct sql_order order)
{
    check_length(p, terms.n + order.n, LIST_MAX, "terms");
    each_value (term, terms)
        rise_above(p, depth, term->depth);
    each (term, order)
        rise_above(p, depth, term->value->depth);
}

struct sql_node *parser_add_over(struct parser *p, struct sql_node *call, const struct sql_over *over)
{
    call->over = memcpy(arena_alloc(p->arena, sizeof(*over)), over, sizeof(*over));
    call->place = parser_since(p, call->place);
    rise_above_terms(p, &call->depth, over->partition_by, over->order_by);
    if (over->frame.start > over->frame.end || over->frame.start == INT64_MAX || over->frame.end == INT64_MIN)
        PARSER_FAIL(p, call->place, "this frame ends before it begins");
    return call;
}

/* The standard's PERCENTILE_CONT(0.9) WITHIN GROUP (ORDER BY x) becomes PERCENTILE_CONT(x, 0.9). */
struct sql_node *parser_add_ordered(struct parser *p, struct sql_node *call, const struct sql_node *value,
                                    bool is_descending)
{
    const bool is_percentile = call->operands.n == 1 && !call->is_distinct &&
                               slice_starts_with(SLICE(call->name.text), "PERCENTILE_");

    parser_add(p, call, value);
    if (!is_percentile || is_descending) {
        PARSER_FAIL(p, call->place,
                    "WITHIN GROUP is only for PERCENTILE_CONT(fraction) and PERCENTILE_DISC(fraction), in "
                    "ascending order");
        return call;
    }
    call->operands.v[1] = call->operands.v[0];
    call->operands.v[0] = value;
    return call;
}

/* A chain of ANDs or ORs becomes one node, so its length doesn't count as depth. */
struct sql_node *parser_operator(struct parser *p, enum sql_node_kind kind, struct sql_node *left,
                                 const struct sql_node *right)
{
    const bool is_chain = left->kind == kind && (kind == SQL_NODE_AND || kind == SQL_NODE_OR);

    if (is_chain)
        return parser_add(p, left, right);
    struct sql_node *node = parser_node(p, kind, left->place);

    parser_add(p, node, left);
    return parser_add(p, node, right);
}

struct sql_node *parser_not_if(struct parser *p, bool is_negated, struct sql_node *node)
{
    return is_negated ? parser_operator(p, SQL_NODE_NOT, node, NULL) : node;
}

/* A minus before a number becomes part of that literal, because the lowest BIGINT has no positive
 * counterpart. */
struct sql_node *parser_negate(struct parser *p, struct slice minus, struct sql_node *operand)
{
    if (operand->kind != SQL_NODE_NUMBER || operand->literal.p[0] == '-')
        return parser_add(p, parser_node(p, SQL_NODE_NEGATE, minus), operand);

    const char *text = arena_printf(p->arena, "-%.*s", STR(operand->literal));
    operand->literal = SLICE(text);
    operand->place = parser_since(p, minus);
    return operand;
}

struct sql_node *parser_lambda(struct parser *p, struct slice first, struct sql_nodes parameters,
                               const struct sql_node *body)
{
    struct sql_node *lambda = parser_node(p, SQL_NODE_LAMBDA, first);

    each_value (parameter, parameters) {
        if (parameter->kind != SQL_NODE_COLUMN || parameter->qualifier.text)
            PARSER_FAIL(p, parameter->place, "a lambda's parameter must be a name");
        *vector_add(p->arena, &lambda->names) = parameter->name;
    }
    return parser_add(p, lambda, body);
}

/* ---- types ---- */

const struct sql_type *parser_named_type(struct parser *p, struct sql_name name)
{
    if (strcmp(name.text, "INT") == 0)
        return sql_type_of(SQL_INTEGER);
    if (strcmp(name.text, "VARCHAR") == 0)
        return sql_type_of(SQL_STRING);
    for (enum sql_kind kind = SQL_BOOLEAN; kind < SQL_ARRAY; kind++)
        if (kind != SQL_DECIMAL && strcmp(name.text, sql_kind_name(kind)) == 0)
            return sql_type_of(kind);
    for (int i = 0; p->types && i < p->types->n; i++)
        if (strcmp(name.text, p->types->v[i].name) == 0)
            return p->types->v[i].type;
    if (strcmp(name.text, "INTERVAL") == 0)
        PARSER_FAIL(p, name.place,
                    "there is no INTERVAL; write AGO('1 hour') or TIMESTAMPADD(HOURS, 1, time)");
    PARSER_FAIL(p, name.place,
                "expected a type: BOOLEAN, INT, BIGINT, DOUBLE, DECIMAL(precision, scale), STRING, BYTES, "
                "DATE, TIME, TIMESTAMP, "
                "ARRAY<…>, MAP<…>, STRUCT<…>, or one of SHOW TYPES");
    return sql_type_of(SQL_STRING);
}

const struct sql_type *parser_decimal_type(struct parser *p, struct sql_name name, int64_t precision,
                                           int64_t scale)
{
    if (strcmp(name.text, "DECIMAL") != 0)
        PARSER_FAIL(p, name.place, "only DECIMAL has a precision and a scale");
    if (precision < 1 || precision > SQL_PRECISION_MAX || scale > precision)
        PARSER_FAIL(p, parser_since(p, name.place), "the precision must be 1 to %d, and at least the scale",
                    SQL_PRECISION_MAX);
    return p->has_failed ? sql_type_of(SQL_STRING) : sql_type_decimal(p->arena, (int)precision, (int)scale);
}

void parser_add_field(struct parser *p, struct sql_fields *fields, struct sql_name name,
                      const struct sql_type *type)
{
    each (field, *fields)
        if (strcmp(field->name, name.text) == 0)
            PARSER_FAIL(p, name.place, "the STRUCT has two fields named %s", name.text);
    *vector_add(p->arena, fields) = (struct sql_field){.name = name.text, .type = type};
    check_length(p, fields->n, LIST_MAX, "fields");
}

/* Each CREATE TYPE could double the size of a type, so a type counts as if it were spelled out. */
void parser_check_type(struct parser *p, const struct sql_type *type, int depth)
{
    if (!type || p->has_failed)
        return;
    if (depth > SQL_DEPTH_MAX / 2)
        parser_fail_too_deep(p);
    check_length(p, p->statement->columns.n, LIST_MAX, "columns");
    check_length(p, ++p->size, PARSER_SIZE_MAX, "parts in the statement's types");
    parser_check_type(p, type->key, depth + 1);
    parser_check_type(p, type->element, depth + 1);
    for (int i = 0; i < type->fields.n && !p->has_failed; i++) {
        p->size += (int)strlen(type->fields.v[i].name) / 4;
        parser_check_type(p, type->fields.v[i].type, depth + 1);
    }
}

/* ---- queries and statements ---- */

struct sql_from parser_topic_function(struct parser *p, struct sql_name function, struct sql_name topic)
{
    bool is_latest = strcmp(function.text, "LATEST") == 0;

    if (!is_latest && strcmp(function.text, "RECORDS") != 0)
        PARSER_FAIL(p, function.place,
                    "the functions after FROM are LATEST and RECORDS; EXPLODE belongs after SELECT");
    return (struct sql_from){.kind = is_latest ? SQL_FROM_LATEST : SQL_FROM_RECORDS,
                             .name = topic,
                             .place = parser_since(p, function.place)};
}

void parser_check_window(struct parser *p, const struct sql_window *window)
{
    if (window->size_ms == 0 || window->advance_ms == 0)
        PARSER_FAIL(p, window->place, "a window's size and advance must be above zero");
    if (window->advance_ms > window->size_ms)
        PARSER_FAIL(p, window->place, "a window can't advance by more than its size");
}

#define DEPTH_OF(part) ((part) ? (part)->depth : 0)

struct sql_select *parser_select(struct parser *p, struct slice first, struct sql_select select)
{
    struct sql_select *s = arena_alloc(p->arena, sizeof(*s));

    *s = select;
    s->place = parser_since(p, first);
    check_length(p, s->items.n, LIST_MAX, "columns");
    check_length(p, s->from.n + s->with.n, SOURCES_MAX, "sources");
    each (named, s->with)
        rise_above(p, &s->depth, named->query->depth);
    each (item, s->items)
        rise_above(p, &s->depth, item->value->depth);
    each (from, s->from) {
        rise_above(p, &s->depth, DEPTH_OF(from->query));
        rise_above(p, &s->depth, DEPTH_OF(from->on));
    }
    rise_above(p, &s->depth, DEPTH_OF(s->left));
    rise_above(p, &s->depth, DEPTH_OF(s->right));
    rise_above(p, &s->depth, DEPTH_OF(s->where));
    rise_above(p, &s->depth, DEPTH_OF(s->having));
    rise_above_terms(p, &s->depth, s->group_by, s->order_by);
    rise_above_terms(p, &s->depth, s->partition_by, (struct sql_order){0});
    return s;
}

void parser_add_property(struct parser *p, struct sql_name name, struct sql_token value)
{
    struct sql_properties *properties = &p->statement->properties;
    char *text = sql_token_value(p->arena, value);

    name.text = upper_case(p, name.text);
    each (property, *properties)
        if (strcmp(property->name.text, name.text) == 0)
            PARSER_FAIL(p, name.place, "the property %s is given twice", name.text);
    for (char *c = text; *c && value.kind == SQL_TOKEN_WORD; c++)
        *c = (char)tolower(*c);
    *vector_add(p->arena, properties) = (struct sql_property){name, text, value.text};
    check_length(p, properties->n, LIST_MAX, "properties");
}
