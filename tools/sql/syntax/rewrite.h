/* Builds a statement for SQLite from parts of the user's text and text of ours, and points SQLite's errors at the user's text.
 *
 *     struct sql_rewrite r = {.arena = a};
 *
 *     sql_rewrite_replace(&r, item->text, sql_quote_name(a, table));
 *     sql_rewrite_add(&r, "SELECT count(*) FROM ");
 *     sql_rewrite_copy(&r, select->from);
 *     sqlite3_stmt *count = sql_rewrite_prepare(&r, db, e);
 *
 * Memory: from the arena. */
#pragma once
#include "base/vector.h"
#include "tools/sql/common/error.h"
#include <sqlite3.h>

struct sql_piece {
    struct slice text;  /* what SQLite gets */
    struct slice place; /* the user's text that it stands for, or null */
};

struct sql_rewrite {
    struct arena *arena;
    VECTOR(struct sql_piece) pieces, replacements;
};

/* From now on, a copy of text that contains `place` has `text` there. `place` isn't empty. Of nested places the outer one counts, and
 * of equal places the newest. */
void sql_rewrite_replace(struct sql_rewrite *r, struct slice place, const char *text);
void sql_rewrite_copy(struct sql_rewrite *r, struct slice text); /* appends the user's text */
void sql_rewrite_add(struct sql_rewrite *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Both end the statement. The next one starts empty, with the same replacements. */
const char *sql_rewrite_finish(struct sql_rewrite *r);
sqlite3_stmt *sql_rewrite_prepare(struct sql_rewrite *r, sqlite3 *db, struct sql_error *e);

const char *sql_quote_name(struct arena *a, const char *name); /* in double quotes */
