#include "tools/sql/tables/result.h"
#include "tools/sql/tables/json_fields.h"

static enum sql_column_type type_of_declaration(const char *declared)
{
    struct sql_token word = sql_token_peek(SLICE(declared ? declared : ""));

    if (sql_token_is(word, "TIMESTAMP"))
        return SQL_TYPE_TIMESTAMP;
    if (sql_token_is(word, "BOOLEAN"))
        return SQL_TYPE_BOOLEAN;
    return sql_token_is(word, "JSON") ? SQL_TYPE_JSON : SQL_TYPE_ANY;
}

static enum sql_column_type type_of_expression(struct arena *a, struct slice expression)
{
    struct slice rest = expression;
    struct sql_token first = sql_token_next_group(&rest), second = sql_token_next_group(&rest);
    const char *table, *column;

    if (sql_token_is(first, "true false") && second.kind == SQL_TOKEN_END)
        return SQL_TYPE_BOOLEAN;
    if (sql_parse_column(a, expression, &table, &column))
        return sql_token_is((struct sql_token){SQL_TOKEN_WORD, SLICE(column)},
                            "timestamp window_start window_end")
                   ? SQL_TYPE_TIMESTAMP
                   : SQL_TYPE_ANY;
    if (second.kind == SQL_TOKEN_GROUP && rest.len == 0) {
        if (sql_token_is(first, "now ago millis tumble"))
            return SQL_TYPE_TIMESTAMP;
        if (sql_token_is(first, "min max"))
            return type_of_expression(a, sql_token_inside(second));
        return sqlite3_strlike("json%", sql_token_value(a, first), 0) == 0 ? SQL_TYPE_JSON : SQL_TYPE_ANY;
    }
    while (rest.len > 0) {
        first = second;
        second = sql_token_next_group(&rest);
    }
    return sql_token_is(first, "->") ? SQL_TYPE_JSON : SQL_TYPE_ANY;
}

/* Finds the user's text of column i of n. NULL: it comes from a star, or lies between two. */
static const struct sql_select_column *find_text(const struct sql_select *select, int i, int n)
{
    for (int j = 0; j < select->columns.n && !select->columns.v[j].is_star; j++)
        if (j == i)
            return &select->columns.v[j];
    for (int j = select->columns.n - 1; j >= 0 && !select->columns.v[j].is_star; j--)
        if (select->columns.n - j == n - i)
            return &select->columns.v[j];
    return NULL;
}

/* In VALUES, the first value of a column that isn't NULL gives its type. */
static void set_types_of_values(struct arena *a, struct slice values, struct sql_column *columns, int n)
{
    bool *has_type = arena_alloc(a, (size_t)n * sizeof(*has_type));

    do {
        struct slice row = sql_token_inside(sql_token_next_group(&values));

        for (int i = 0; i < n; i++, sql_accept(&row, ",")) {
            struct slice value = sql_take_expression(&row);

            if (has_type[i] || !value.p || sql_same_tokens(value, SLICE("NULL")))
                continue;
            columns[i].type = type_of_expression(a, value);
            has_type[i] = true;
        }
    } while (sql_accept(&values, ","));
}

struct sql_column *sql_result_columns(struct sql_database *d, sqlite3_stmt *statement,
                                      const struct sql_select *select)
{
    int n = sqlite3_column_count(statement);
    struct sql_column *columns = arena_alloc(&d->arena, (size_t)n * sizeof(*columns));

    for (int i = 0; i < n; i++) {
        const struct sql_select_column *text = find_text(select, i, n);
        const char *table, *column;
        /* SQLite would name an expression by its rewritten text. */
        bool is_unnamed =
            text && !text->alias && !sql_parse_column(&d->arena, text->expression, &table, &column);

        columns[i].name =
            arena_str(&d->arena, is_unnamed ? text->expression : SLICE(sqlite3_column_name(statement, i)));
        if (select->compound.p) /* its parts may have different types */
            continue;
        columns[i].type = type_of_declaration(sqlite3_column_decltype(statement, i));
        if (columns[i].type == SQL_TYPE_ANY && text)
            columns[i].type = type_of_expression(&d->arena, text->expression);
    }
    if (select->values.p && !select->compound.p)
        set_types_of_values(&d->arena, select->values, columns, n);
    return columns;
}

static bool is_object_or_array(struct heap *heap, struct slice text)
{
    struct sql_fields fields = {0};
    struct arena scratch;

    if (text.len == 0 || (text.p[0] != '{' && text.p[0] != '['))
        return false;
    arena_init(&scratch, heap, SIZE_MAX);
    bool is_valid = sql_json_split(&scratch, text, &fields);
    vector_drop(heap, &fields);
    arena_drop(&scratch);
    return is_valid;
}

struct sql_value sql_result_value(struct heap *heap, struct sql_value value, enum sql_column_type type)
{
    if (type == SQL_TYPE_BOOLEAN && value.type == SQL_INTEGER && (value.integer == 0 || value.integer == 1))
        value.type = SQL_BOOLEAN;
    if (type == SQL_TYPE_JSON && value.type == SQL_TEXT && is_object_or_array(heap, value.bytes))
        value.type = SQL_JSON;
    return value;
}
