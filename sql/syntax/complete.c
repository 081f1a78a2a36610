#include "sql/syntax/complete.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "sql/syntax/parse.h"
#include "sql/syntax/token.h"
#include <ctype.h>

#define STATEMENTS                                                                                           \
    "ALTER CREATE DEFINE DESCRIBE DROP EXPLAIN INSERT PAUSE PRINT RESUME SELECT SET SHOW TERMINATE UNSET "   \
    "WITH"
#define KEYWORDS                                                                                             \
    "ADVANCE ALL AND ARRAY AS ASC BETWEEN BIGINT BOOLEAN BYTES CASE CAST( CROSS DECIMAL( DESC DISTINCT "     \
    "DOUBLE ELSE EMIT END EXCEPT EXISTS FALSE FROM FULL GRACE GROUP HAVING IN INNER INTEGER INTERSECT IS "   \
    "JOIN KAFKA_TOPIC KEY_FORMAT LEFT LIKE LIMIT NOT NULL ON OR ORDER OVER PARTITION PRIMARY RETENTION "     \
    "RIGHT ROWOFFSET ROWPARTITION ROWTIME SELECT SIZE STRING STRUCT THEN TIMESTAMP TRUE UNION VALUE_FORMAT " \
    "VALUES VARCHAR WHEN WHERE WINDOW WINDOWEND WINDOWSTART WITH WITHIN"
#define TOPIC_FUNCTIONS "LATEST RECORDS"

/* After these words only keywords can follow. */
static const struct {
    const char *previous, *next;
} phrases[] = {
    {"SHOW LIST", "FUNCTIONS PROPERTIES QUERIES STREAMS TABLES TOPICS TYPES VARIABLES"},
    {"CREATE DROP", "STREAM TABLE TYPE"},
    {"ADVANCE GROUP ORDER PARTITION", "BY"},
    {"INSERT", "INTO"},
    {"EMIT", "CHANGES FINAL"},
    {"WINDOW", "HOPPING SESSION TUMBLING"},
    {"GRACE", "PERIOD"},
};

struct named_table {
    const char *name, *alias;
};

/* Walks through a statement, and notes the tables that it names. */
struct scanner {
    struct arena *arena;
    struct sql_token last[2]; /* the newest first; SQL_TOKEN_END before the statement's beginning */
    bool in_from;             /* in a FROM clause, where a table follows a comma */
    VECTOR(struct named_table) tables;
};

/* The search for the words that begin with what the user has typed. */
struct search {
    struct arena *arena;
    struct slice prefix; /* without its quote */
    char quote;          /* the quote that the user has opened, or 0 */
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

static bool is_in_topic_function(const struct scanner *s)
{
    return sql_token_is(s->last[0], "(") && sql_token_is(s->last[1], TOPIC_FUNCTIONS);
}

static bool expects_table(const struct scanner *s)
{
    return sql_token_is(s->last[0], "FROM JOIN DESCRIBE INTO PRINT") || sql_token_is(s->last[1], "DROP") ||
           (s->in_from && sql_token_is(s->last[0], ",")) || is_in_topic_function(s);
}

static struct sql_token take_token(const struct scanner *s, struct slice *rest)
{
    return expects_table(s) ? sql_token_next_topic(rest) : sql_token_next(rest);
}

/* Moves the scanner past the token `t`. If that names a table, its alias is looked for in `rest`. */
static void note_token(struct scanner *s, struct sql_token t, struct slice rest)
{
    if (expects_table(s) && (sql_token_is_name(t) || t.kind == SQL_TOKEN_STRING) &&
        !sql_token_is(t, TOPIC_FUNCTIONS)) {
        struct named_table *table = vector_add(s->arena, &s->tables);
        struct sql_token alias = sql_token_next(&rest);

        while (sql_token_is(alias, ") AS"))
            alias = sql_token_next(&rest);
        table->name = sql_token_value(s->arena, t);
        table->alias = sql_token_is_name(alias) ? sql_token_value(s->arena, alias) : table->name;
    }
    if (sql_token_is(t, "FROM SELECT ON WINDOW WHERE GROUP PARTITION HAVING ORDER"))
        s->in_from = sql_token_is(t, "FROM");
    s->last[1] = s->last[0];
    s->last[0] = t;
}

/* Scans the text before the cursor, and returns the word that the text ends with, which may be empty. */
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

static void offer_names(struct search *s, struct sql_words names, bool in_topic_function)
{
    each_value (name, names) {
        if (!has_prefix(s, name) || utf8_printable_len(SLICE(name)) < strlen(name))
            continue;
        if (in_topic_function)
            name = arena_printf(s->arena, "'%s')", name);
        else if (s->quote || !sql_is_plain_name(name))
            name = sql_quote_name(s->arena, name);
        *vector_add(s->arena, &s->words) = name;
    }
}

/* Offers what may stand in an expression: the columns of the statement's tables, keywords, and functions. The
 * text after the cursor is scanned too, because FROM comes after the SELECT list. */
static void offer_operands(struct sql_completer *c, struct search *search, struct scanner *s,
                           struct slice after_cursor)
{
    bool is_qualified = sql_token_is(s->last[0], ".") && sql_token_is_name(s->last[1]);
    const char *qualifier = is_qualified ? sql_token_value(c->arena, s->last[1]) : NULL;

    for (struct sql_token t;
         (t = take_token(s, &after_cursor)).kind != SQL_TOKEN_END && !sql_token_is(t, ";");)
        note_token(s, t, after_cursor);
    each (table, s->tables)
        if (!qualifier || strcasecmp(qualifier, table->alias) == 0 || strcasecmp(qualifier, table->name) == 0)
            offer_names(search, c->list_names(c, table->name), false);
    if (qualifier || search->prefix.len == 0)
        return;
    const int n_names = search->words.n;
    offer_keywords(search, KEYWORDS);
    if (search->words.n > n_names) /* A function such as FROM_DAYS must not be in the way of FROM. */
        return;
    each_value (function, c->functions)
        offer_keywords(search, arena_printf(c->arena, "%s(", function));
}

/* Returns the keywords of which one must come next, or NULL if other words may come too. */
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
        offer_names(&search, c->list_names(c, NULL), is_in_topic_function(&scanner));
        if (search.words.n == 0 && search.prefix.len > 0)
            offer_keywords(&search, "LATEST( RECORDS(");
    } else if (!search.quote || search.quote == '"' || search.quote == '`') {
        offer_operands(c, &search, &scanner, slice_of(text.p + cursor, text.len - cursor));
    }
    return search.words;
}
