#include "tools/sql/syntax/statement.h"
#include "base/text.h"
#include "tools/sql/syntax/functions.h"
#include "tools/sql/syntax/time_check.h"

/* They limit the memory and the recursion of all code that reads a statement. */
enum { STATEMENT_MIB_MAX = 64, TOKENS_MAX = 250000, DEPTH_MAX = 64, COLUMNS_MAX = 1000 };

bool sql_statement_next(struct slice *rest, struct slice *statement)
{
    *statement = SLICE_NULL;
    for (struct sql_token t; (t = sql_token_next(rest)).kind != SQL_TOKEN_END;) {
        if (!sql_token_is(t, ";"))
            *statement = statement->p ? sql_span(*statement, t.text) : t.text;
        else if (statement->p)
            break;
    }
    return statement->p != NULL;
}

bool sql_text_is_complete(struct slice text)
{
    bool is_complete = true;

    for (struct sql_token t; (t = sql_token_next(&text)).kind != SQL_TOKEN_END;)
        is_complete = sql_token_is(t, ";");
    return is_complete;
}

/* Illegal tokens are left to SQLite, because one may be part of a topic's name, as in logs-30d. */
static bool check_tokens(struct slice text, struct sql_error *e)
{
    struct slice open[DEPTH_MAX];
    int depth = 0, tokens = 0;

    if (text.len > (size_t)STATEMENT_MIB_MAX << 20)
        return sql_fail(e, "the statement is longer than %d MiB", STATEMENT_MIB_MAX);
    if (text.len > 0 && memchr(text.p, 0, text.len))
        return sql_fail(e, "the statement contains a NUL byte; write char(0) or x'00' instead");
    for (struct sql_token t; (t = sql_token_next(&text)).kind != SQL_TOKEN_END;) {
        if (++tokens > TOKENS_MAX)
            return sql_fail(e, "the statement has more than %d words and symbols; split it", TOKENS_MAX);
        if (t.kind == SQL_TOKEN_UNCLOSED)
            return sql_fail_at(e, slice_head(t.text, 1), "this %s is never closed",
                               t.text.p[0] == '/' ? "comment" : "quote");
        if (t.kind == SQL_TOKEN_VARIABLE)
            return sql_fail_at(e, t.text,
                               "a statement can't have parameters; put text in 'single quotes', and a name "
                               "in \"double quotes\"");
        if (sql_token_is(t, ";"))
            return sql_fail_at(e, t.text, "only one statement is allowed here");
        if (sql_token_is(t, ")") && --depth < 0)
            return sql_fail_at(e, t.text, "this parenthesis was never opened");
        if (sql_token_is(t, "(")) {
            if (depth == DEPTH_MAX)
                return sql_fail_at(e, t.text, "more than %d parentheses are open", DEPTH_MAX);
            open[depth++] = t.text;
        }
    }
    return depth == 0 || sql_fail_at(e, open[depth - 1], "this parenthesis is never closed");
}

/* ---- queries ---- */

#define USE_TUMBLE "this syntax for windows (write GROUP BY tumble(timestamp, '1 minute'))"
#define USE_HOP    "this syntax for windows (write FROM topic, hop(timestamp, '5 minutes', '1 minute'))"

/* The syntax of KSQL and Flink for which SQLite would only report a syntax error. The first row that matches counts. */
static const struct other_dialect {
    const char *phrase;
    enum sql_token_kind next; /* the token after the phrase; SQL_TOKEN_END: any */
    const char *feature;
} other_dialect[] = {
    {"WITHIN", SQL_TOKEN_NUMBER, "joins of two streams within a window"},
    {"WITHIN", SQL_TOKEN_STRING, "joins of two streams within a window"},
    {"WITHIN (", SQL_TOKEN_NUMBER, "joins of two streams within a window"},
    {"WINDOW SESSION (", SQL_TOKEN_END, "session windows"},
    {"TABLE ( SESSION", SQL_TOKEN_END, "session windows"},
    {"WINDOW TUMBLING (", SQL_TOKEN_END, USE_TUMBLE},
    {"TABLE ( TUMBLE", SQL_TOKEN_END, USE_TUMBLE},
    {"TUMBLE ( TABLE", SQL_TOKEN_END, USE_TUMBLE},
    {"WINDOW HOPPING (", SQL_TOKEN_END, USE_HOP},
    {"TABLE ( HOP", SQL_TOKEN_END, USE_HOP},
    {"BY HOP (", SQL_TOKEN_END, USE_HOP},
    {"HOP ( TABLE", SQL_TOKEN_END, USE_HOP},
    {"TABLE ( CUMULATE", SQL_TOKEN_END, "cumulating windows"},
    {"EMIT FINAL", SQL_TOKEN_END,
     "EMIT FINAL (with EMIT CHANGES, the last row of a window is its final result)"},
    {"MATCH_RECOGNIZE (", SQL_TOKEN_END, "MATCH_RECOGNIZE"},
    {"FOR SYSTEM_TIME", SQL_TOKEN_END,
     "temporal joins (JOIN latest('topic') has the newest value of each key)"},
    {"INTERVAL", SQL_TOKEN_STRING, "INTERVAL (write ago('1 hour') or tumble(timestamp, '1 minute'))"},
};

/* Finds session(…), but not the common table expression `session(…) AS (…)`. */
static bool is_session_call(struct slice rest)
{
    return sql_accept(&rest, "SESSION") && sql_token_next_group(&rest).kind == SQL_TOKEN_GROUP &&
           !sql_accept(&rest, "AS (");
}

static bool check_other_dialect(struct slice rest, struct sql_error *e)
{
    if (is_session_call(rest))
        return sql_fail_unsupported(e, sql_token_peek(rest).text, "session windows");
    for (size_t i = 0; i < sizeof(other_dialect) / sizeof(other_dialect[0]); i++) {
        const struct other_dialect *f = &other_dialect[i];
        struct slice after = rest;

        if (sql_accept(&after, f->phrase) &&
            (f->next == SQL_TOKEN_END || sql_token_peek(after).kind == f->next))
            return sql_fail_unsupported(e, sql_taken(rest, after), f->feature);
    }
    return true;
}

static bool check_words(struct slice rest, struct sql_error *e)
{
    for (struct sql_token t; (t = sql_token_next(&rest)).kind != SQL_TOKEN_END;)
        if (t.kind == SQL_TOKEN_WORD && !check_other_dialect(sql_span(t.text, rest), e))
            return false;
    return true;
}

/* Takes '5 minutes', or 5 MINUTES as in KSQL. */
static bool take_interval(struct arena *a, struct slice *rest, int64_t *ms, struct sql_error *e)
{
    struct sql_token t = sql_token_next(rest);
    const char *text = sql_token_value(a, t);

    if (t.kind == SQL_TOKEN_NUMBER)
        text = arena_printf(a, "%s %s", text, sql_token_value(a, sql_token_next(rest)));
    return sql_interval_parse(SLICE(text), ms) ||
           sql_fail_expected(e, t.text, "an interval such as '5 minutes'");
}

/* Takes EMIT CHANGES, GRACE PERIOD and LIMIT, in any order. */
static bool take_continuous_clauses(struct arena *a, struct slice *rest, struct sql_statement *s,
                                    struct sql_error *e)
{
    for (;;) {
        struct slice start = *rest;

        if (!s->emit_changes.p && sql_accept(rest, "EMIT CHANGES")) {
            s->emit_changes = sql_taken(start, *rest);
        } else if (!s->grace.p && sql_accept(rest, "GRACE PERIOD")) {
            if (!take_interval(a, rest, &s->grace_ms, e))
                return false;
            s->grace = sql_taken(start, *rest);
        } else if (s->limit < 0 && sql_accept(rest, "LIMIT")) {
            struct slice count = sql_take_expression(rest);

            if (!slice_int(count, 0, INT64_MAX, &s->limit) || sql_token_is(sql_token_peek(*rest), ", OFFSET"))
                return sql_fail_at(e, sql_taken(start, *rest),
                                   "the LIMIT of a continuous query must be a number, without OFFSET");
        } else {
            return true;
        }
    }
}

static bool begins_with(struct slice text, const char *phrase)
{
    return sql_accept(&text, phrase);
}

static bool take_query(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    struct slice start = *rest, emit_changes = sql_find(*rest, "EMIT CHANGES");
    bool is_continuous = emit_changes.p || s->kind == SQL_CREATE;

    if (!check_words(*rest, e))
        return false;
    if (emit_changes.p && s->kind == SQL_INSERT)
        return sql_fail_unsupported(e, emit_changes,
                                    "a continuous INSERT (write CREATE STREAM name AS SELECT)");
    while (rest->len > 0 && !begins_with(*rest, "EMIT CHANGES") && !begins_with(*rest, "GRACE PERIOD") &&
           !(is_continuous && begins_with(*rest, "LIMIT"))) {
        if (begins_with(*rest, "PARTITION BY"))
            return sql_fail_unsupported(e, sql_find(*rest, "PARTITION BY"),
                                        "PARTITION BY (select the new key AS key)");
        sql_token_next_group(rest);
    }
    s->query = sql_taken(start, *rest);
    if (!take_continuous_clauses(a, rest, s, e))
        return false;
    if (emit_changes.p && (emit_changes.p != s->emit_changes.p ||
                           sql_token_is(sql_token_peek(*rest), "FROM " SQL_CLAUSE_KEYWORDS)))
        return sql_fail_at(e, emit_changes, "EMIT CHANGES belongs at the end of the statement");
    if (s->grace.p && !is_continuous)
        return sql_fail_at(e, s->grace, "only a continuous query has a grace period; add EMIT CHANGES");
    return sql_select_parse(a, s->query, &s->select, e) && sql_find_tables(a, s->query, &s->tables, e) &&
           sql_check_times(a, s->query, e);
}

/* ---- columns and properties ---- */

/* The commas of MAP<STRING, INT> don't end a type. */
static struct slice take_type(struct slice *rest)
{
    struct slice start = *rest;

    for (int depth = 0;
         rest->len > 0 && (depth > 0 || !sql_token_is(sql_token_peek(*rest), ", ) PRIMARY KEY"));) {
        struct sql_token t = sql_token_next_group(rest);

        depth += sql_token_is(t, "<") - sql_token_is(t, ">") - 2 * sql_token_is(t, ">>");
    }
    return sql_taken(start, *rest);
}

static bool take_column(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    struct slice start = *rest;
    struct sql_token name = sql_token_next(rest);
    struct sql_column_definition column = {.name = sql_token_value(a, name)};

    if (!sql_token_is_name(name) || begins_with(start, "PRIMARY KEY"))
        return sql_fail_expected(e, start, "the name of a column");
    if (begins_with(start, "WATERMARK FOR"))
        return sql_fail_unsupported(e, name.text, "WATERMARK (give the query a GRACE PERIOD)");
    if (s->columns.n == COLUMNS_MAX)
        return sql_fail_at(e, name.text, "at most %d columns are allowed", COLUMNS_MAX);
    for (int i = 0; i < s->columns.n; i++)
        if (sqlite3_stricmp(s->columns.v[i].name, column.name) == 0)
            return sql_fail_at(e, name.text, "the column %s is named twice", column.name);
    if (s->kind == SQL_CREATE) {
        column.type = take_type(rest);
        if (column.type.len == 0)
            return sql_fail_expected(e, *rest, "a type such as TEXT, INTEGER or REAL");
        column.is_key = sql_accept(rest, "KEY") || sql_accept(rest, "PRIMARY KEY");
    }
    column.text = sql_taken(start, *rest);
    *vector_add(a, &s->columns) = column;
    return true;
}

static bool parse_count(struct slice value, struct slice place, int32_t *count, struct sql_error *e)
{
    int64_t n;

    if (!slice_int(value, 1, INT16_MAX, &n))
        return sql_fail_at(e, place, "this must be a number from 1 to %d", INT16_MAX);
    *count = (int32_t)n;
    return true;
}

static bool parse_delimiter(struct slice value, struct slice place, char *delimiter, struct sql_error *e)
{
    if (slice_is_caseless(value, "TAB"))
        *delimiter = '\t';
    else if (slice_is_caseless(value, "SPACE"))
        *delimiter = ' ';
    else if (value.len == 1 && value.p[0] < 0x80 && value.p[0] != '"')
        *delimiter = (char)value.p[0];
    else
        return sql_fail_at(e, place,
                           "the delimiter must be 'TAB', 'SPACE', or one ASCII character other than \"");
    return true;
}

static bool take_property(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    struct sql_topic_properties *p = &s->properties;
    struct sql_token left = sql_token_next(rest), equals = sql_token_next(rest), right = sql_token_next(rest);
    const char *name = sql_token_value(a, left), *value = sql_token_value(a, right);

    if (!sql_token_is(equals, "=") || right.kind == SQL_TOKEN_SYMBOL)
        return sql_fail_expected(e, left.text, "a property such as kafka_topic = 'orders'");
    if (sqlite3_stricmp(name, "kafka_topic") == 0) {
        p->kafka_topic = value;
        return true;
    }
    if (sqlite3_stricmp(name, "value_format") == 0) {
        p->is_delimited = sqlite3_stricmp(value, "DELIMITED") == 0;
        return p->is_delimited || sqlite3_stricmp(value, "JSON") == 0 ||
               sql_fail_unsupported(e, right.text, "formats other than JSON and DELIMITED");
    }
    if (sqlite3_stricmp(name, "value_delimiter") == 0)
        return parse_delimiter(SLICE(value), right.text, &p->value_delimiter, e);
    if (sqlite3_stricmp(name, "partitions") == 0)
        return parse_count(SLICE(value), right.text, &p->partitions, e);
    if (sqlite3_stricmp(name, "replicas") == 0)
        return parse_count(SLICE(value), right.text, &p->replicas, e);
    return sql_fail_unsupported(
        e, left.text,
        "properties other than kafka_topic, value_format, value_delimiter, partitions and replicas");
}

/* Takes the elements of a list after its opening parenthesis, and the closing one. */
static bool take_list(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e,
                      bool (*take_element)(struct arena *, struct slice *, struct sql_statement *,
                                           struct sql_error *))
{
    do {
        if (!take_element(a, rest, s, e))
            return false;
    } while (sql_accept(rest, ","));
    return sql_accept(rest, ")") || sql_fail_expected(e, *rest, "a comma or a closing parenthesis");
}

/* ---- statements: each function takes what follows the first keyword ---- */

static bool take_name(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    s->name = sql_take_topic(a, rest, &s->name_text, e);
    return s->name != NULL;
}

static bool take_stream_or_table(struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    s->is_table = sql_accept(rest, "TABLE");
    return s->is_table || sql_accept(rest, "STREAM") || sql_fail_expected(e, *rest, "STREAM or TABLE");
}

static bool take_create(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    s->kind = SQL_CREATE;
    if (!take_stream_or_table(rest, s, e))
        return false;
    if (begins_with(*rest, "IF NOT EXISTS"))
        return sql_fail_at(e, sql_find(*rest, "IF NOT EXISTS"),
                           "leave out IF NOT EXISTS: a declaration lasts only for its session or file");
    if (!take_name(a, rest, s, e) || (sql_accept(rest, "(") && !take_list(a, rest, s, e, take_column)) ||
        (sql_accept(rest, "WITH (") && !take_list(a, rest, s, e, take_property)))
        return false;
    if (s->properties.value_delimiter != ',' && !s->properties.is_delimited)
        return sql_fail_at(e, s->name_text, "value_delimiter needs value_format = 'DELIMITED'");
    return !sql_accept(rest, "AS") || take_query(a, rest, s, e);
}

static bool take_drop(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    s->kind = SQL_DROP;
    if (!take_stream_or_table(rest, s, e))
        return false;
    s->if_exists = sql_accept(rest, "IF EXISTS");
    if (!take_name(a, rest, s, e))
        return false;
    if (begins_with(*rest, "DELETE TOPIC"))
        return sql_fail_at(e, sql_trim(*rest),
                           "DROP only forgets a declaration; `weir topics --delete` deletes a topic");
    return true;
}

static bool take_show(struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    if (sql_accept(rest, "TOPICS"))
        s->kind = SQL_SHOW_TOPICS;
    else if (sql_accept(rest, "STREAMS"))
        s->kind = SQL_SHOW_STREAMS;
    else if (sql_accept(rest, "TABLES"))
        s->kind = SQL_SHOW_TABLES;
    else
        return sql_fail_expected(e, *rest, "TOPICS, STREAMS or TABLES");
    return true;
}

static bool take_describe(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    struct sql_from_item item = {0};

    if (!sql_take_table(a, rest, &item, e))
        return false;
    s->kind = SQL_DESCRIBE;
    s->name = item.name;
    s->name_text = item.text;
    s->is_table = item.kind == SQL_FROM_LATEST;
    return s->is_table || item.kind == SQL_FROM_NAME ||
           sql_fail_expected(e, item.text, "the name of a topic");
}

static bool take_insert(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    s->kind = SQL_INSERT;
    if (!sql_accept(rest, "INTO"))
        return sql_fail_expected(e, *rest, "INTO");
    if (!take_name(a, rest, s, e) || (sql_accept(rest, "(") && !take_list(a, rest, s, e, take_column)))
        return false;
    return take_query(a, rest, s, e);
}

static bool take_set(struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    s->kind = SQL_SET;
    if (!sql_accept(rest, "'auto.offset.reset' ="))
        return sql_fail_at(e, sql_trim(*rest),
                           "the only setting is 'auto.offset.reset' = 'earliest' or 'latest'");
    s->from_end = sql_accept(rest, "'latest'");
    return s->from_end || sql_accept(rest, "'earliest'") ||
           sql_fail_expected(e, *rest, "'earliest' or 'latest'");
}

static bool take_statement(struct arena *a, struct slice *rest, struct sql_statement *s, struct sql_error *e)
{
    if (sql_is_query(*rest))
        return take_query(a, rest, s, e);

    struct sql_token first = sql_token_next(rest);
    if (sql_token_is(first, "CREATE"))
        return take_create(a, rest, s, e);
    if (sql_token_is(first, "DROP"))
        return take_drop(a, rest, s, e);
    if (sql_token_is(first, "SHOW LIST"))
        return take_show(rest, s, e);
    if (sql_token_is(first, "DESCRIBE DESC"))
        return take_describe(a, rest, s, e);
    if (sql_token_is(first, "INSERT"))
        return take_insert(a, rest, s, e);
    if (sql_token_is(first, "SET"))
        return take_set(rest, s, e);
    if (sql_token_is(first, "UPDATE DELETE"))
        return sql_fail_at(
            e, first.text,
            "records can't be changed; INSERT a new value for the key, or NULL to delete the key");
    return sql_fail_at(
        e, first.text,
        "a statement must begin with SELECT, WITH, VALUES, CREATE, DROP, SHOW, DESCRIBE, INSERT or SET");
}

bool sql_statement_parse(struct arena *a, struct slice text, struct sql_statement *out, struct sql_error *e)
{
    struct slice rest = sql_trim(text);

    *out = (struct sql_statement){
        .kind = SQL_SELECT, .text = rest, .properties.value_delimiter = ',', .grace_ms = -1, .limit = -1};
    if (!check_tokens(rest, e) || !take_statement(a, &rest, out, e))
        return false;
    return rest.len == 0 || sql_fail_expected(e, rest, "the end of the statement");
}
