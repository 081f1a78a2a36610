/* Parses SQL text into a syntax tree (tree.h), with the grammar in grammar.y.
 *
 * Memory: results are allocated in the arena, and point into the text.
 * Always: the parser takes any bytes. It either accepts them, or fails with an error that points to the wrong
 *         part of the text. */
#pragma once
#include "base/text/properties.h"
#include "sql/common/error.h"
#include "sql/syntax/tree.h"

/* Removes the next statement and its semicolon from `rest`, and returns the statement without the semicolon.
 * Returns a null slice if no statement is left. */
struct slice sql_take_statement(struct slice *rest);
/* Replaces each ${name} of a defined variable by its value, and each $${name} by the literal text ${name}.
 * Returns `text` itself if there is nothing to replace, and a null slice if the result would be huge. */
struct slice sql_substitute(struct arena *a, struct slice text, const struct properties *variables);

/* Parses one statement. `types` has the types that CREATE TYPE has defined, or is NULL. */
const struct sql_statement *sql_parse(struct arena *a, struct slice text, const struct sql_fields *types,
                                      struct sql_error *e);
const struct sql_type *sql_parse_type(struct arena *a, struct slice text, struct sql_error *e);

/* Returns the milliseconds in a unit from MILLISECOND to DAY. The word may end in S, and its case is ignored.
 * Returns 0 if the word is no unit. */
int64_t sql_unit_ms(struct slice unit);
bool sql_is_plain_name(const char *name); /* Returns true if the name is one word that isn't reserved. */
/* Returns the name in backticks, or unchanged if it means the same without them. */
const char *sql_quote_name(struct arena *a, const char *name);
const char *sql_quote_string(struct arena *a, struct slice text);
