#include "tools/sql/syntax/complete.h"
#include "base/text.h"
#include "base/utf8.h"
#include "tools/sql/syntax/rewrite.h"
#include "tools/sql/syntax/token.h"
#include <ctype.h>

#define STATEMENTS "CREATE DESCRIBE DROP INSERT SELECT SET SHOW VALUES WITH"
#define KEYWORDS                                                                                             \
    "ALL AND AS ASC BETWEEN BIGINT BOOLEAN CASE CROSS DESC DISTINCT DOUBLE ELSE EMIT END EXCEPT EXISTS "     \
    "FALSE FILTER FROM GLOB GRACE GROUP HAVING IN INNER INTEGER INTERSECT IS JOIN LEFT LIKE LIMIT NOT "      \
    "NULL OFFSET ON OR ORDER OVER PARTITION REGEXP SELECT TEXT THEN TRUE UNION USING VALUES VARCHAR "        \
    "WHEN WHERE WITH"
#define FUNCTIONS                                                                                            \
    "abs( ago( avg( cast( coalesce( count( dense_rank( first_value( format( group_concat( hex( ifnull( "     \
    "iif( instr( iso( json_array( json_array_length( json_extract( json_group_array( json_object( "          \
    "json_valid( lag( last_value( lead( length( lower( max( millis( min( now() nullif( rank() replace( "     \
    "round( row_number() strftime( substr( sum( trim( tumble( typeof( upper("
#define TABLE_FUNCTIONS "hop( json_each( latest("

/* After these words only keywords can follow. */
static const struct {
    const char *previous, *next;
} phrases[] = {
    {"SHOW", "STREAMS TABLES TOPICS"},
    {"CREATE DROP", "STREAM TABLE"},
    {"GROUP ORDER", "BY"},
    {"INSERT", "INTO"},
    {"EMIT", "CHANGES"},
    {"GRACE", "PERIOD"},
};

struct named_table {
    const char *name, *alias;
};

/* Walks through a statement, and notes the tables that it names. */
struct scanner {
    struct arena *arena;
    struct sql_token last[2]; /* the newest first; SQL_TOKEN_END before the statement's beginning */
    bool in_from;
    VECTOR(struct named_table) tables;
};

struct search {
    struct arena *arena;
    struct slice prefix; /* without its quote */
    char quote;          /* 0: none */
    struct sql_words words;
};

bool sql_is_unfinished(struct slice text)
{
    bool is_unfinished = false;

    for (struct sql_token t; (t = sql_token_next(&text)).kind != SQL_TOKEN_END;)
        is_unfinished = !sql_token_is(t, ";");
    return is_unfinished;
}

/* ---- the place of the cursor ---- */

static bool is_in_latest(const struct scanner *s)
{
    return sql_token_is(s->last[0], "(") && sql_token_is(s->last[1], "latest");
}

static bool expects_table(const struct scanner *s)
{
    return sql_token_is(s->last[0], "FROM JOIN DESCRIBE INTO") || sql_token_is(s->last[1], "DROP") ||
           (s->in_from && sql_token_is(s->last[0], ",")) || is_in_latest(s);
}

/* A topic such as shop.new-orders counts as one word. */
static struct sql_token take_token(const struct scanner *s, struct slice *rest)
{
    struct sql_token t = sql_token_next(rest);

    while (t.kind == SQL_TOKEN_WORD && expects_table(s) && rest->len > 0 &&
           (isalnum(*rest->p) || memchr("._-", *rest->p, 3))) {
        t.text.len++;
        *rest = slice_of(rest->p + 1, rest->len - 1);
    }
    return t;
}

static void note_token(struct scanner *s, struct sql_token t, struct slice rest)
{
    if (expects_table(s) && (sql_token_is_name(t) || t.kind == SQL_TOKEN_STRING) &&
        !sql_token_is(t, "hop json_each latest")) {
        struct named_table *table = vector_add(s->arena, &s->tables);

        sql_accept(&rest, ")");
        sql_accept(&rest, "AS");
        struct sql_token alias = sql_token_peek(rest);
        table->name = sql_token_value(s->arena, t);
        table->alias = sql_token_is_name(alias) ? sql_token_value(s->arena, alias) : table->name;
    }
    if (sql_token_is(t, "FROM SELECT ON USING hop json_each " SQL_CLAUSE_KEYWORDS))
        s->in_from = sql_token_is(t, "FROM");
    s->last[1] = s->last[0];
    s->last[0] = t;
}

/* Returns the word that the text ends with. It is empty if there is none. */
static struct sql_token scan_to_cursor(struct scanner *s, struct slice rest)
{
    for (;;) {
        struct sql_token t = take_token(s, &rest);

        if (rest.len == 0 && t.kind != SQL_TOKEN_SYMBOL)
            return t;
        if (sql_token_is(t, ";"))
            *s = (struct scanner){.arena = s->arena};
        else
            note_token(s, t, rest);
    }
}

/* ---- candidates ---- */

static bool has_prefix(const struct search *s, const char *word)
{
    return strncasecmp(word, (const char *)s->prefix.p, s->prefix.len) == 0;
}

/* Keywords continue in the case in which the user has begun them. */
static void offer_keywords(struct search *s, const char *keywords)
{
    struct slice rest = SLICE(keywords), keyword;

    while (!s->quote && slice_cut(&rest, ' ', &keyword)) {
        char *word = arena_str(s->arena, keyword);

        for (char *c = word; *c && s->prefix.len > 0; c++)
            *c = (char)(islower(s->prefix.p[0]) ? tolower(*c) : toupper(*c));
        if (has_prefix(s, word))
            *vector_add(s->arena, &s->words) = word;
    }
}

static bool needs_quotes(const char *name)
{
    struct sql_token t = sql_token_peek(SLICE(name));

    if (t.kind != SQL_TOKEN_WORD || !slice_is(t.text, name))
        return true;
    return sqlite3_keyword_check(name, (int)t.text.len) && !sql_token_is(t, "partition offset key");
}

static void offer_names(struct search *s, struct sql_words names, bool in_latest)
{
    for (int i = 0; i < names.n; i++) {
        const char *name = names.v[i];

        if (!has_prefix(s, name) || utf8_printable_len(SLICE(name)) < strlen(name))
            continue;
        if (in_latest)
            name = arena_printf(s->arena, "'%s')", name);
        else if (s->quote || needs_quotes(name))
            name = sql_quote_name(s->arena, name);
        *vector_add(s->arena, &s->words) = name;
    }
}

static void offer_operands(struct sql_completer *c, struct search *search, struct scanner *s,
                           struct slice after_cursor)
{
    bool is_qualified = sql_token_is(s->last[0], ".") && sql_token_is_name(s->last[1]);
    const char *qualifier = is_qualified ? sql_token_value(c->arena, s->last[1]) : NULL;

    for (struct sql_token t;
         (t = take_token(s, &after_cursor)).kind != SQL_TOKEN_END && !sql_token_is(t, ";");)
        note_token(s, t, after_cursor);
    for (int i = 0; i < s->tables.n; i++) {
        const struct named_table *table = &s->tables.v[i];

        if (!qualifier || strcasecmp(qualifier, table->alias) == 0 || strcasecmp(qualifier, table->name) == 0)
            offer_names(search, c->list_names(c, table->name), false);
    }
    if (!qualifier && search->prefix.len > 0)
        offer_keywords(search, KEYWORDS " " FUNCTIONS);
}

static const char *required_keywords(const struct scanner *s)
{
    for (size_t i = 0; i < sizeof(phrases) / sizeof(phrases[0]); i++)
        if (sql_token_is(s->last[0], phrases[i].previous))
            return phrases[i].next;
    return s->last[0].kind == SQL_TOKEN_END ? STATEMENTS : NULL;
}

struct sql_words sql_complete(struct sql_completer *c, struct slice text, size_t cursor, size_t *start)
{
    struct scanner scanner = {.arena = c->arena};
    struct sql_token word = scan_to_cursor(&scanner, slice_of(text.p, cursor));
    struct search search = {.arena = c->arena, .prefix = word.text};
    const char *keywords = required_keywords(&scanner);

    *start = cursor - word.text.len;
    if (word.kind == SQL_TOKEN_UNCLOSED) {
        search.quote = (char)word.text.p[0];
        search.prefix = slice_of(word.text.p + 1, word.text.len - 1);
    }
    if (keywords) {
        offer_keywords(&search, keywords);
    } else if (expects_table(&scanner)) {
        offer_names(&search, c->list_names(c, NULL), is_in_latest(&scanner));
        if (search.words.n == 0 && search.prefix.len > 0)
            offer_keywords(&search, TABLE_FUNCTIONS);
    } else if (!search.quote || search.quote == '"') {
        offer_operands(c, &search, &scanner, slice_of(text.p + cursor, text.len - cursor));
    }
    return search.words;
}
