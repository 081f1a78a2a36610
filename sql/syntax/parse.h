/* Turns text into a tree, by grammar.y.
 *
 * Memory: results lie in the arena, and point into the text.
 * Always: any bytes are accepted or refused with their place. */
#pragma once
#include "base/text/properties.h"
#include "sql/common/error.h"
#include "sql/syntax/tree.h"

/* Takes the next statement and its semicolon from `rest`, and returns it without that. Null: there is none. */
struct slice sql_take_statement(struct slice *rest);
/* Replaces each ${name} of a defined variable, and $${name} by the text ${name}. It returns `text` itself if there is neither,
 * and null if the result would be huge. */
struct slice sql_substitute(struct arena *a, struct slice text, const struct properties *variables);

/* Parses one statement. `types` has those of CREATE TYPE, or is NULL. */
const struct sql_statement *sql_parse(struct arena *a, struct slice text, const struct sql_fields *types,
                                      struct sql_error *e);
const struct sql_type *sql_parse_type(struct arena *a, struct slice text, struct sql_error *e);

/* Of MILLISECOND to DAY, with or without an S, in any case; 0: it is no unit. */
int64_t sql_unit_ms(struct slice unit);
bool sql_is_plain_name(const char *name); /* one word, which isn't reserved */
/* In backticks, unless it means the same without them. */
const char *sql_quote_name(struct arena *a, const char *name);
const char *sql_quote_string(struct arena *a, struct slice text);
