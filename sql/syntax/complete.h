/* Helps an interactive prompt with unfinished SQL: completes words, and tells whether a statement is
 * complete. This module sends no requests, and accepts any bytes. */
#pragma once
#include "base/containers/vector.h"

struct sql_words {
    VECTOR(const char *);
};

struct sql_completer {
    struct arena *arena;
    /* Returns the column names of `table`, or the names of all tables if `table` is NULL. */
    struct sql_words (*list_names)(struct sql_completer *c, const char *table);
    struct sql_words functions;
};

/* Returns the completions for the word at the cursor, and sets *start to where that word begins. Names are
 * quoted where necessary. A name with control characters is left out. */
struct sql_words sql_complete(struct sql_completer *c, struct slice text, size_t cursor, size_t *start);
/* True if a statement has begun, and its semicolon is still missing. */
bool sql_is_unfinished(struct slice text);
