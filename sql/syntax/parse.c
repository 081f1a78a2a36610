/* Feeds the grammar with tokens, and words its errors. */
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "grammar.h"
#include "sql/syntax/parser.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
enum { SUBSTITUTED_BYTES_MAX = 16 << 20 };

/* ---- tokens ---- */

#define SYMBOL(text, name)                                                                                   \
    {                                                                                                        \
        text, #name, TOKEN_##name                                                                            \
    }
static const struct {
    const char *text, *name;
    int token;
} symbols[] = {
    SYMBOL("(", OPEN),    SYMBOL(")", CLOSE),   SYMBOL("[", OPEN_BRACKET), SYMBOL("]", CLOSE_BRACKET),
    SYMBOL(",", COMMA),   SYMBOL(".", DOT),     SYMBOL("->", ARROW),       SYMBOL(":=", ASSIGN),
    SYMBOL("=>", LAMBDA), SYMBOL("+", PLUS),    SYMBOL("-", MINUS),        SYMBOL("*", STAR),
    SYMBOL("/", SLASH),   SYMBOL("%", PERCENT), SYMBOL("||", CONCAT),      SYMBOL("=", EQ),
    SYMBOL("<>", NE),     SYMBOL("!=", NE),     SYMBOL("<", LT),           SYMBOL("<=", LE),
    SYMBOL(">", GT),      SYMBOL(">=", GE),
};

/* Returns the grammar's token for a word. A keyword is only a name after . or ->, and so are ARRAY, MAP and
 * STRUCT unless their bracket follows. The words of ASSERT are common names, and so are keywords only in that
 * statement. */
static int word_token(const struct parser *p)
{
    if (sql_token_is(p->previous, ". ->") ||
        (sql_token_is(p->token, "ARRAY") && !sql_token_is(sql_token_peek(p->rest), "[ <")) ||
        (sql_token_is(p->token, "MAP STRUCT") && !sql_token_is(sql_token_peek(p->rest), "( < <>")))
        return TOKEN_NAME;
    if (sql_token_is(p->token, "ASSERT ID SCHEMA SUBJECT TIMEOUT") &&
        !sql_token_is(sql_token_peek(p->statement->text), "ASSERT"))
        return TOKEN_NAME;
    return grammar_keyword(p->token.text);
}

int parser_advance(struct parser *p)
{
    /* A topic's name may have dots and dashes. No topic follows in IS DISTINCT FROM, or in x->from. */
    bool expects_topic = sql_token_is(p->token, "FROM JOIN INTO DESCRIBE PRINT") &&
                         !sql_token_is(p->previous, "DISTINCT . ->");

    p->previous = p->token;
    p->token = expects_topic ? sql_token_next_topic(&p->rest) : sql_token_next(&p->rest);
    if (p->token.kind == SQL_TOKEN_END)
        return 0;
    if (++p->size > PARSER_SIZE_MAX)
        PARSER_FAIL(p, p->token.text, "the statement has more than %d words and symbols", PARSER_SIZE_MAX);
    if (!utf8_ok(p->token.text) || memchr(p->token.text.p, 0, p->token.text.len))
        PARSER_FAIL(p, p->token.text, "a statement must be UTF-8, without a zero byte");

    switch (p->token.kind) {
    case SQL_TOKEN_WORD:
        return word_token(p);
    case SQL_TOKEN_QUOTED:
        return TOKEN_NAME;
    case SQL_TOKEN_STRING:
        return TOKEN_STRING;
    case SQL_TOKEN_NUMBER:
        return TOKEN_NUMBER;
    default:
        for (size_t i = 0; i < COUNT(symbols); i++)
            if (slice_is(p->token.text, symbols[i].text))
                return symbols[i].token;
        return TOKEN_ILLEGAL;
    }
}

/* ---- errors ---- */

/* An error at one of these tokens, or just after it, comes from another dialect. */
static const struct {
    const char *tokens, *message;
} advice[] = {
    {"CONNECTOR CONNECTORS SINK", "connectors aren't supported; use the REST API of a Kafka Connect worker"},
    {"SYSTEM", "ALTER SYSTEM isn't supported; use SET"},
    {"->>", "there is no ->>; write struct->field, map['key'] or EXTRACTJSONFIELD(text, '$.field')"},
    {"${", "this variable has no value; give it one with DEFINE name = 'value'"},
    {"USING NATURAL", "a join needs ON and a condition"},
    {"ILIKE", "there is no ILIKE; write LCASE(text) LIKE 'pattern'"},
    {"FILTER", "an aggregate has no FILTER; put CASE WHEN … THEN … END inside it"},
    {"RECURSIVE", "recursive queries aren't supported"},
};

/* If one of these tokens is expected, the message has its noun in place of a long list. The first row that
 * fits counts. */
static const struct {
    const char *token, *noun;
} nouns[] = {
    {" CREATE ", "a statement, such as SELECT, CREATE or SHOW"},
    {" CAST ", "an expression"},
    {" KEYWORD_AS_NAME ", "a name"},
    {" STRING ", "a string in single quotes"},
    {" NUMBER ", "a number"},
};

/* Turns the names of the tokens that the grammar expects into words, such as "')', ',' or FROM". */
static const char *describe_expected(struct arena *a, const char *expected)
{
    const char *list = "";

    for (size_t i = 0; i < COUNT(nouns); i++)
        if (strstr(expected, nouns[i].token))
            return nouns[i].noun;
    for (struct slice rest = slice_trim(SLICE(expected)), name;
         rest.len > 0 && slice_cut(&rest, ' ', &name);) {
        const char *text = arena_str(a, name);

        for (size_t i = 0; i < COUNT(symbols); i++)
            if (slice_is(name, symbols[i].name))
                text = arena_printf(a, "'%s'", symbols[i].text);
        if (list[0])
            list = arena_printf(a, "%s%s%s", list, rest.len > 0 ? ", " : " or ", text);
        else
            list = arena_printf(a, "%s", text);
    }
    return list[0] ? list : "a later clause, or the end of the statement";
}

void parser_fail_syntax(struct parser *p, const char *expected)
{
    struct slice place = p->token.text;
    bool is_reserved = p->token.kind == SQL_TOKEN_WORD && strstr(expected, " KEYWORD_AS_NAME ");

    /* Only the first failure is kept, so the most specific message comes first. */
    if (p->token.kind == SQL_TOKEN_UNCLOSED)
        PARSER_FAIL(p, slice_head(place, 1), "syntax error: this quote or comment is never closed");
    for (size_t i = 0; i < COUNT(advice); i++)
        if (sql_token_is(p->token, advice[i].tokens) || sql_token_is(p->previous, advice[i].tokens))
            PARSER_FAIL(p, place, "%s", advice[i].message);
    PARSER_FAIL(p, place, "syntax error: expected %s%s", describe_expected(p->arena, expected),
                is_reserved ? "; a name that is a keyword needs `backticks`" : "");
}

/* ---- statements ---- */

struct slice sql_take_statement(struct slice *rest)
{
    struct slice statement = SLICE_NULL;

    for (struct sql_token t; (t = sql_token_next(rest)).kind != SQL_TOKEN_END;) {
        if (!slice_is(t.text, ";"))
            statement = sql_span(statement.p ? statement : t.text, t.text);
        else if (statement.p)
            break;
    }
    return statement;
}

/* Returns the variable whose ${name} the text begins with, or NULL. */
static const struct property *variable_at(struct slice text, const struct properties *variables)
{
    size_t end = strlen("${");

    if (!slice_starts_with(text, "${"))
        return NULL;
    while (end < text.len && text.p[end] != '}' && text.p[end] != '$')
        end++;
    for (int i = variables->n - 1; i >= 0 && end < text.len && text.p[end] == '}'; i--)
        if (slice_is_caseless(slice_of(text.p + 2, end - 2), variables->v[i].name))
            return &variables->v[i];
    return NULL;
}

struct slice sql_substitute(struct arena *a, struct slice text, const struct properties *variables)
{
    struct bytes out;
    size_t copied = 0; /* how much of `text` is dealt with; 0 as long as nothing is replaced */

    bytes_init(&out, a->heap);
    for (size_t i = 0; i < text.len && out.len <= SUBSTITUTED_BYTES_MAX; i++) {
        if (i < copied)
            continue;
        const struct slice rest = slice_of(text.p + i, text.len - i);
        const struct property *variable = variable_at(rest, variables);

        if (slice_starts_with(rest, "$${")) {
            bytes_add(&out, text.p + copied, i + strlen("$") - copied);
            copied = i + strlen("$$");
        } else if (variable && variable->value) {
            bytes_add(&out, text.p + copied, i - copied);
            bytes_add(&out, variable->value, strlen(variable->value));
            copied = i + strlen("${}") + strlen(variable->name);
        }
    }
    if (copied > 0) {
        bytes_add(&out, text.p + copied, text.len - copied);
        text =
            out.len > SUBSTITUTED_BYTES_MAX ? SLICE_NULL : slice_of(arena_str(a, bytes_slice(&out)), out.len);
    }
    bytes_drop(&out);
    return text;
}

/* `goal` is the first token that the grammar gets, and selects between a statement and a type. */
static const struct sql_statement *parse(struct parser *p, struct slice text, int goal)
{
    p->statement = arena_alloc(p->arena, sizeof(*p->statement));
    p->statement->text = p->rest = sql_take_statement(&text);

    struct slice second = sql_take_statement(&text);
    if (second.p)
        PARSER_FAIL(p, second, "only one statement is allowed here");
    grammar_run(p, goal);
    return p->has_failed ? NULL : p->statement;
}

const struct sql_statement *sql_parse(struct arena *a, struct slice text, const struct sql_fields *types,
                                      struct sql_error *e)
{
    return parse(&(struct parser){.arena = a, .types = types, .error = e}, text, TOKEN_GOAL_STATEMENT);
}

const struct sql_type *sql_parse_type(struct arena *a, struct slice text, struct sql_error *e)
{
    const struct sql_statement *parsed =
        parse(&(struct parser){.arena = a, .error = e}, text, TOKEN_GOAL_TYPE);

    return parsed ? parsed->type : NULL;
}

/* ---- words ---- */

int64_t sql_unit_ms(struct slice unit)
{
    static const struct {
        const char *names;
        int64_t ms;
    } units[] = {
        {"MILLISECOND MILLISECONDS", 1}, {"SECOND SECONDS", 1000},       {"MINUTE MINUTES", 60 * 1000},
        {"HOUR HOURS", 3600 * 1000},     {"DAY DAYS", 24 * 3600 * 1000},
    };

    for (size_t i = 0; i < COUNT(units); i++)
        if (sql_token_is((struct sql_token){.text = unit}, units[i].names))
            return units[i].ms;
    return 0;
}

enum sql_fit sql_name_fit(struct sql_name name, const struct sql_field *field)
{
    if (strcmp(field->keeps_case && name.written ? name.written : name.text, field->name) == 0)
        return SQL_FIT_EXACT;
    return name.written && strcasecmp(name.text, field->name) == 0 ? SQL_FIT_OTHER_CASE : SQL_FIT_NONE;
}

/* Returns the text between two quotes, with each such quote within it doubled. */
static const char *quote(struct arena *a, struct slice text, char delimiter)
{
    char *quoted = arena_alloc(a, 2 * text.len + 3);
    char *end = quoted;

    *end++ = delimiter;
    for (size_t i = 0; i < text.len; i++) {
        if (text.p[i] == delimiter)
            *end++ = delimiter;
        *end++ = (char)text.p[i];
    }
    *end = delimiter;
    return quoted;
}

bool sql_is_plain_name(const char *name)
{
    struct sql_token t = sql_token_peek(SLICE(name));

    return t.kind == SQL_TOKEN_WORD && slice_is(t.text, name) &&
           !grammar_is_reserved(grammar_keyword(t.text));
}

const char *sql_quote_name(struct arena *a, const char *name)
{
    return sql_is_plain_name(name) && !strpbrk(name, "abcdefghijklmnopqrstuvwxyz")
               ? name
               : quote(a, SLICE(name), '`');
}

const char *sql_quote_string(struct arena *a, struct slice text)
{
    return quote(a, text, '\'');
}
