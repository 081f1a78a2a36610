#include "tools/sql/syntax/token.h"
#include "base/text.h"
#include <ctype.h>
#include <sqlite3.h>

/* ---- tokens ---- */

/* Returns 0 past the end. */
static uint8_t byte_at(struct slice s, size_t i)
{
    return i < s.len ? s.p[i] : 0;
}

static struct slice take_bytes(struct slice *rest, size_t len)
{
    struct slice head = slice_of(rest->p, len);

    if (len > 0)
        *rest = slice_of(rest->p + len, rest->len - len);
    return head;
}

static bool starts_with(struct slice s, const char *prefix)
{
    return byte_at(s, 0) == (uint8_t)prefix[0] && slice_is(slice_head(s, strlen(prefix)), prefix);
}

static bool is_one_of(uint8_t c, const char *set)
{
    return c != 0 && strchr(set, c);
}

static int is_name_byte(int c)
{
    return c >= 0x80 || isalnum(c) || c == '_' || c == '$';
}

/* SQLite 3.46 and later allow 1_000. Earlier versions refuse the same token. */
static int is_number_byte(int c)
{
    return isdigit(c) || c == '_';
}

static size_t skip_while(struct slice s, size_t i, int (*matches)(int))
{
    while (i < s.len && matches(s.p[i]))
        i++;
    return i;
}

/* The length of the blanks, comment or byte order mark that `s` begins with. */
static size_t blank_length(struct slice s)
{
    if (is_one_of(byte_at(s, 0), " \t\n\f\r"))
        return skip_while(s, 1, isspace);
    if (starts_with(s, "--")) {
        uint8_t *end = memchr(s.p, '\n', s.len);
        return end ? (size_t)(end - s.p) : s.len;
    }
    if (starts_with(s, "/*")) {
        uint8_t *end = memmem(s.p + 2, s.len - 2, "*/", 2);
        return end ? (size_t)(end + 2 - s.p) : 0;
    }
    return starts_with(s, "\xef\xbb\xbf") ? 3 : 0;
}

static struct sql_token take_token(struct slice *rest, enum sql_token_kind kind, size_t len)
{
    return (struct sql_token){.kind = kind, .text = take_bytes(rest, len)};
}

/* A quote stands for itself if it is doubled, but a bracket doesn't. */
static struct sql_token take_quoted(struct slice *rest)
{
    uint8_t quote = rest->p[0] == '[' ? ']' : rest->p[0];

    for (size_t i = 1; i < rest->len; i++) {
        if (rest->p[i] != quote)
            continue;
        i++;
        if (quote == ']' || byte_at(*rest, i) != quote)
            return take_token(rest, quote == '\'' ? SQL_TOKEN_STRING : SQL_TOKEN_QUOTED, i);
    }
    return take_token(rest, SQL_TOKEN_UNCLOSED, rest->len);
}

static struct sql_token take_blob(struct slice *rest)
{
    uint8_t *quote = memchr(rest->p + 2, '\'', rest->len - 2);

    if (!quote)
        return take_token(rest, SQL_TOKEN_UNCLOSED, rest->len);
    size_t end = (size_t)(quote - rest->p);
    bool is_valid = end % 2 == 0 && skip_while(*rest, 2, isxdigit) == end;
    return take_token(rest, is_valid ? SQL_TOKEN_BLOB : SQL_TOKEN_ILLEGAL, end + 1);
}

static struct sql_token take_number(struct slice *rest)
{
    struct slice s = *rest;
    size_t len = skip_while(s, 0, is_number_byte);

    if (byte_at(s, len) == '.')
        len = skip_while(s, len + 1, is_number_byte);
    size_t exponent = len + 1 + is_one_of(byte_at(s, len + 1), "+-");
    if (is_one_of(byte_at(s, len), "eE") && isdigit(byte_at(s, exponent)))
        len = skip_while(s, exponent, is_number_byte);
    if (s.p[0] == '0' && is_one_of(byte_at(s, 1), "xX") && isxdigit(byte_at(s, 2)))
        return take_token(rest, SQL_TOKEN_NUMBER, skip_while(s, 2, isxdigit));
    size_t with_letters = skip_while(s, len, is_name_byte);
    return take_token(rest, with_letters == len ? SQL_TOKEN_NUMBER : SQL_TOKEN_ILLEGAL, with_letters);
}

struct sql_token sql_token_next(struct slice *rest)
{
    static const char *const long_symbols[] = {"->>", "->", "||", "<=", ">=", "<>", "!=", "==", "<<", ">>"};

    for (size_t len; (len = blank_length(*rest)) > 0;)
        take_bytes(rest, len);
    if (rest->len == 0)
        return take_token(rest, SQL_TOKEN_END, 0);

    uint8_t first = rest->p[0], second = byte_at(*rest, 1);
    if (starts_with(*rest, "/*"))
        return take_token(rest, SQL_TOKEN_UNCLOSED, rest->len);
    if (is_one_of(first, "'\"`["))
        return take_quoted(rest);
    if (is_one_of(first, "xX") && second == '\'')
        return take_blob(rest);
    if (isdigit(first) || (first == '.' && isdigit(second)))
        return take_number(rest);
    if (is_one_of(first, "?:@$#"))
        return take_token(rest, SQL_TOKEN_VARIABLE, skip_while(*rest, 1, is_name_byte));
    if (is_name_byte(first))
        return take_token(rest, SQL_TOKEN_WORD, skip_while(*rest, 1, is_name_byte));
    for (size_t i = 0; i < sizeof(long_symbols) / sizeof(long_symbols[0]); i++)
        if (starts_with(*rest, long_symbols[i]))
            return take_token(rest, SQL_TOKEN_SYMBOL, strlen(long_symbols[i]));
    return take_token(rest, is_one_of(first, "(),;.+-*/%=<>&|~") ? SQL_TOKEN_SYMBOL : SQL_TOKEN_ILLEGAL, 1);
}

struct sql_token sql_token_next_group(struct slice *rest)
{
    struct sql_token first = sql_token_next(rest), last = first;

    if (!slice_is(first.text, "("))
        return first;
    for (int64_t depth = 1; depth > 0 && last.kind != SQL_TOKEN_END;) {
        last = sql_token_next(rest);
        depth += slice_is(last.text, "(") - slice_is(last.text, ")");
    }
    return (struct sql_token){.kind = last.kind == SQL_TOKEN_END ? SQL_TOKEN_UNCLOSED : SQL_TOKEN_GROUP,
                              .text = sql_span(first.text, last.text)};
}

struct sql_token sql_token_peek(struct slice rest)
{
    return sql_token_next(&rest);
}

static struct slice without_ends(struct slice s)
{
    return slice_of(s.p + 1, s.len - 2);
}

struct slice sql_token_inside(struct sql_token group)
{
    return group.kind == SQL_TOKEN_GROUP ? sql_trim(without_ends(group.text)) : SLICE_NULL;
}

/* Like SQLite, this ignores the case of ASCII letters only, whatever the locale is. */
static bool same_name(struct slice a, struct slice b)
{
    return a.len == b.len && sqlite3_strnicmp((const char *)a.p, (const char *)b.p, (int)a.len) == 0;
}

bool sql_token_is(struct sql_token t, const char *alternatives)
{
    for (struct slice rest = SLICE(alternatives), word; slice_cut(&rest, ' ', &word);)
        if (same_name(t.text, word))
            return true;
    return false;
}

bool sql_token_is_name(struct sql_token t)
{
    return t.kind == SQL_TOKEN_WORD || t.kind == SQL_TOKEN_QUOTED;
}

const char *sql_token_value(struct arena *a, struct sql_token t)
{
    if (t.kind != SQL_TOKEN_QUOTED && t.kind != SQL_TOKEN_STRING)
        return arena_str(a, t.text);

    struct slice inside = without_ends(t.text);
    uint8_t quote = t.text.p[t.text.len - 1];
    char *value = arena_alloc(a, inside.len + 1);
    for (size_t i = 0, len = 0; i < inside.len; i += inside.p[i] == quote ? 2 : 1)
        value[len++] = (char)inside.p[i];
    return value;
}

bool sql_fail_expected(struct sql_error *e, struct slice rest, const char *expected)
{
    return sql_fail_at(e, sql_token_peek(rest).text, "syntax error: expected %s", expected);
}

/* ---- sequences of tokens ---- */

bool sql_accept(struct slice *rest, const char *phrase)
{
    struct slice after = *rest;

    for (struct slice words = SLICE(phrase), word; slice_cut(&words, ' ', &word);)
        if (!same_name(sql_token_next(&after).text, word))
            return false;
    *rest = after;
    return true;
}

struct slice sql_find(struct slice text, const char *phrase)
{
    do {
        struct slice after = text;

        if (sql_accept(&after, phrase))
            return sql_taken(text, after);
    } while (sql_token_next(&text).kind != SQL_TOKEN_END);
    return SLICE_NULL;
}

struct slice sql_span(struct slice first, struct slice last)
{
    return slice_of(first.p, (size_t)(last.p - first.p) + last.len);
}

struct slice sql_trim(struct slice text)
{
    struct slice trimmed = sql_token_next(&text).text;

    for (struct sql_token t; (t = sql_token_next(&text)).kind != SQL_TOKEN_END;)
        trimmed = sql_span(trimmed, t.text);
    return trimmed;
}

struct slice sql_taken(struct slice before, struct slice after)
{
    return sql_trim(slice_head(before, before.len - after.len));
}

static struct slice unquoted_name(struct sql_token t)
{
    return t.kind == SQL_TOKEN_QUOTED ? without_ends(t.text) : t.text;
}

bool sql_same_tokens(struct slice a, struct slice b)
{
    for (;;) {
        struct sql_token x = sql_token_next(&a), y = sql_token_next(&b);
        bool are_names = sql_token_is_name(x) && sql_token_is_name(y);

        if (are_names ? !same_name(unquoted_name(x), unquoted_name(y)) : !slice_eq(x.text, y.text))
            return false;
        if (x.kind == SQL_TOKEN_END)
            return true;
    }
}

struct sql_parts sql_split_list(struct arena *a, struct slice text)
{
    struct sql_parts parts = {0};
    struct slice start = text;

    if (sql_token_peek(text).kind == SQL_TOKEN_END)
        return parts;
    for (struct sql_token t; (t = sql_token_next_group(&text)).kind != SQL_TOKEN_END;) {
        if (sql_token_is(t, ",")) {
            *vector_add(a, &parts) = sql_taken(start, sql_span(t.text, text));
            start = text;
        }
    }
    *vector_add(a, &parts) = sql_trim(start);
    return parts;
}

/* ---- expressions ---- */

/* Walks over an expression. Many keywords, such as END and LIKE, can also name a column, so the walk must know whether an operand or an
 * operator comes next. It knows nothing of precedence, and accepts more than SQLite does. */
struct walk {
    struct slice rest;
    struct sql_token token; /* the last one that was taken */
    bool after_operand;
    int open_cases;
};

/* These two words are aliases unless parentheses or the name of a window follow. */
static bool is_filter_or_over(struct sql_token t, struct slice after)
{
    struct sql_token next = sql_token_peek(after);

    if (sql_token_is(next, "("))
        return sql_token_is(t, "FILTER OVER");
    return sql_token_is(t, "OVER") && sql_token_is_name(next) &&
           !sql_token_is(next, "FROM " SQL_CLAUSE_KEYWORDS);
}

/* Takes the next token if it continues the expression. */
static bool walk_next(struct walk *w)
{
    struct slice after = w->rest;
    struct sql_token t = sql_token_next_group(&after);

    if (t.kind == SQL_TOKEN_END || sql_token_is(t, ", ) ; AS " SQL_CLAUSE_KEYWORDS) ||
        (sql_token_is(t, "FROM") && !sql_token_is(w->token, "DISTINCT")))
        return false;
    if (!w->after_operand) {
        w->open_cases += sql_token_is(t, "CASE");
        w->after_operand = !sql_token_is(t, "+ - ~ NOT CASE WHEN DISTINCT FROM");
    } else if (sql_token_is(t, "END") && w->open_cases > 0) {
        w->open_cases--;
    } else if (t.kind == SQL_TOKEN_SYMBOL ||
               sql_token_is(t, "AND OR IS IN BETWEEN LIKE GLOB REGEXP MATCH ESCAPE COLLATE WHEN THEN ELSE") ||
               is_filter_or_over(t, after)) {
        w->after_operand = false;
    } else if (t.kind != SQL_TOKEN_GROUP && !sql_token_is(t, "NOT NULL ISNULL NOTNULL")) {
        return false;
    }
    w->token = t;
    w->rest = after;
    return true;
}

struct slice sql_take_expression(struct slice *rest)
{
    struct walk w = {.rest = *rest};
    struct slice expression = SLICE_NULL;

    while (walk_next(&w))
        expression = expression.p ? sql_span(expression, w.token.text) : w.token.text;
    *rest = w.rest;
    return expression;
}

struct sql_parts sql_split_conjuncts(struct arena *a, struct slice condition)
{
    struct sql_parts parts = {0};
    struct slice start = condition;
    int open_betweens = 0;

    for (struct walk w = {.rest = condition}; walk_next(&w);) {
        if (w.open_cases > 0)
            continue;
        if (sql_token_is(w.token, "OR")) {
            parts.n = 0;
            start = condition;
            break;
        }
        open_betweens += sql_token_is(w.token, "BETWEEN");
        if (sql_token_is(w.token, "AND") && open_betweens > 0) {
            open_betweens--;
        } else if (sql_token_is(w.token, "AND")) {
            *vector_add(a, &parts) = sql_taken(start, sql_span(w.token.text, w.rest));
            start = w.rest;
        }
    }
    if (sql_token_peek(condition).kind != SQL_TOKEN_END)
        *vector_add(a, &parts) = sql_trim(start);
    return parts;
}

bool sql_parse_column(struct arena *a, struct slice expression, const char **table, const char **column)
{
    struct sql_token first = sql_token_next(&expression);
    bool has_table = sql_accept(&expression, ".");
    struct sql_token last = has_table ? sql_token_next(&expression) : first;

    if (!sql_token_is_name(first) || !sql_token_is_name(last) || sql_token_is(last, "NULL") ||
        sql_token_peek(expression).kind != SQL_TOKEN_END)
        return false;
    *table = has_table ? sql_token_value(a, first) : NULL;
    *column = sql_token_value(a, last);
    return true;
}

bool sql_parse_call(struct arena *a, struct slice expression, const char *function,
                    struct sql_parts *arguments)
{
    if (!sql_same_tokens(sql_token_next(&expression).text, SLICE(function)))
        return false;
    struct sql_token group = sql_token_next_group(&expression);
    if (group.kind != SQL_TOKEN_GROUP || sql_token_peek(expression).kind != SQL_TOKEN_END)
        return false;
    *arguments = sql_split_list(a, sql_token_inside(group));
    return true;
}
