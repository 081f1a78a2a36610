/* Splits SQL into tokens.
 *
 * Memory: every token is a slice of the given text, so an error can point to the token.
 * Always: any bytes are accepted. A function that takes a pointer `rest` moves `rest` past the returned
 *         token. */
#pragma once
#include "base/mem.h"

struct sql_token {
    enum sql_token_kind {
        SQL_TOKEN_END,      /* only blanks and comments are left; the token's text is empty */
        SQL_TOKEN_WORD,     /* a keyword or a name */
        SQL_TOKEN_QUOTED,   /* `name` or "name" */
        SQL_TOKEN_STRING,   /* 'text' */
        SQL_TOKEN_NUMBER,   /* a number without a sign */
        SQL_TOKEN_SYMBOL,   /* an operator, punctuation, or any other byte */
        SQL_TOKEN_UNCLOSED, /* a quote or comment that is never closed, and all text after it */
    } kind;
    struct slice text;
};

struct sql_token sql_token_next(struct slice *rest);
/* Like sql_token_next(), but a topic's name such as shop.new-orders is one word. */
struct sql_token sql_token_next_topic(struct slice *rest);
struct sql_token sql_token_peek(struct slice rest);
/* Returns true if the token is one of the words or symbols in `alternatives`, ignoring case. Blanks separate
 * the alternatives: "LEFT RIGHT FULL". */
bool sql_token_is(struct sql_token t, const char *alternatives);
bool sql_token_is_name(struct sql_token t);                 /* Returns true for a word or a quoted name. */
char *sql_token_value(struct arena *a, struct sql_token t); /* Returns the token's text without its quotes. */

/* Returns the text from the start of `first` to the end of `last`. */
struct slice sql_span(struct slice first, struct slice last);
