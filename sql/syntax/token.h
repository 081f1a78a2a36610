/* Splits SQL into tokens.
 *
 * Memory: every token is a slice of the text that was given, so it can be the place of an error.
 * Always: any bytes are accepted. Functions that take `rest` move it past what they return. */
#pragma once
#include "base/mem.h"

struct sql_token {
    enum sql_token_kind {
        SQL_TOKEN_END,      /* only blanks and comments are left; the text is empty */
        SQL_TOKEN_WORD,     /* a keyword or a name */
        SQL_TOKEN_QUOTED,   /* `name` or "name" */
        SQL_TOKEN_STRING,   /* 'text' */
        SQL_TOKEN_NUMBER,   /* without a sign */
        SQL_TOKEN_SYMBOL,   /* an operator, punctuation, or any other byte */
        SQL_TOKEN_UNCLOSED, /* a quote or comment that is never closed, and all text after it */
    } kind;
    struct slice text;
};

struct sql_token sql_token_next(struct slice *rest);
struct sql_token sql_token_next_topic(struct slice *rest); /* the same, but shop.new-orders is one word */
struct sql_token sql_token_peek(struct slice rest);
/* True if the token is this word or symbol, in any case. Alternatives have a blank between them: "LEFT RIGHT FULL". */
bool sql_token_is(struct sql_token t, const char *alternatives);
bool sql_token_is_name(struct sql_token t);                 /* a word or a quoted name */
char *sql_token_value(struct arena *a, struct sql_token t); /* its text without quotes */

struct slice sql_span(struct slice first, struct slice last); /* both, and all text between them */
