/* Splits SQL into tokens, by SQLite's lexical rules, and finds the parts of a clause without parsing its expressions.
 *
 * Memory: every token and every part is a slice of the text that was given, so it can be the place of an error.
 * Always: any bytes are accepted, and nothing recurses. Functions that take `rest` move it past what they return. */
#pragma once
#include "base/vector.h"
#include "tools/sql/common/error.h"

/* The reserved words that begin a clause after FROM. */
#define SQL_CLAUSE_KEYWORDS "WHERE GROUP HAVING UNION INTERSECT EXCEPT ORDER LIMIT"

struct sql_token {
    enum sql_token_kind {
        SQL_TOKEN_END,      /* only blanks and comments are left; the text is empty */
        SQL_TOKEN_WORD,     /* a keyword or a name */
        SQL_TOKEN_QUOTED,   /* "name", `name` or [name] */
        SQL_TOKEN_STRING,   /* 'text' */
        SQL_TOKEN_NUMBER,   /* without a sign */
        SQL_TOKEN_BLOB,     /* x'00ff' */
        SQL_TOKEN_VARIABLE, /* ?, ?1, :name, @name or $name */
        SQL_TOKEN_SYMBOL,   /* an operator or punctuation */
        SQL_TOKEN_GROUP,    /* parentheses and all between them; only from sql_token_next_group() */
        SQL_TOKEN_UNCLOSED, /* a quote, comment or group that is never closed, and all text after it */
        SQL_TOKEN_ILLEGAL,
    } kind;
    struct slice text;
};

struct sql_token sql_token_next(struct slice *rest);
struct sql_token sql_token_next_group(struct slice *rest); /* the same, but "(…)" is one token */
struct sql_token sql_token_peek(struct slice rest);
struct slice sql_token_inside(struct sql_token group); /* without its parentheses; trimmed */
/* True if the token is this word or symbol, in any case. Alternatives have a blank between them: "LEFT RIGHT FULL". */
bool sql_token_is(struct sql_token t, const char *alternatives);
bool sql_token_is_name(struct sql_token t);                       /* a word or a quoted name */
const char *sql_token_value(struct arena *a, struct sql_token t); /* its text without quotes */
/* Fails with a syntax error at the first token of `rest`. `expected` is a noun, such as "a name". */
bool sql_fail_expected(struct sql_error *e, struct slice rest, const char *expected);

/* Skips these tokens, such as "GROUP BY" or "count ( * )", if `rest` begins with all of them. */
bool sql_accept(struct slice *rest, const char *phrase);
/* Takes the operands and operators that `rest` begins with, so it stops before a comma, an alias or the next clause. Null: none. */
struct slice sql_take_expression(struct slice *rest);
/* The first place of these tokens, at any depth. Null: there is none. */
struct slice sql_find(struct slice text, const char *phrase);
struct slice sql_trim(struct slice text);                        /* from its first token to its last */
struct slice sql_span(struct slice first, struct slice last);    /* both, and all text between them */
struct slice sql_taken(struct slice before, struct slice after); /* the tokens that a `rest` has moved past */
/* True if the texts differ only in blanks, comments, and the case and quotes of names. */
bool sql_same_tokens(struct slice a, struct slice b);

struct sql_parts {
    VECTOR(struct slice);
};
/* Splits at the commas outside parentheses. The parts are trimmed. Text without tokens has no parts. */
struct sql_parts sql_split_list(struct arena *a, struct slice text);
/* Splits a condition into parts that all must be true: at each AND, except in BETWEEN, CASE and below an OR. */
struct sql_parts sql_split_conjuncts(struct arena *a, struct slice condition);

/* True if the expression is just `column` or `table.column`. *table is NULL for the first. */
bool sql_parse_column(struct arena *a, struct slice expression, const char **table, const char **column);
/* True if the expression is just a call of this function. */
bool sql_parse_call(struct arena *a, struct slice expression, const char *function,
                    struct sql_parts *arguments);
