#include "tools/sql/syntax/rewrite.h"
#include "tools/sql/syntax/token.h"
#include <stdarg.h>
#include <stdio.h>

/* The replacements are sorted by their start. Of those with the same start, the one that counts comes first. */
void sql_rewrite_replace(struct sql_rewrite *r, struct slice place, const char *text)
{
    int i = r->replacements.n;

    for (; i > 0; i--) {
        struct slice other = r->replacements.v[i - 1].place;

        if (other.p < place.p || (other.p == place.p && other.len > place.len))
            break;
    }
    *vector_insert(r->arena, &r->replacements, i) =
        (struct sql_piece){arena_copy(r->arena, SLICE(text)), place};
}

static void add_piece(struct sql_rewrite *r, struct slice text, struct slice place)
{
    if (text.len > 0)
        *vector_add(r->arena, &r->pieces) = (struct sql_piece){text, place};
}

/* In FROM"a"b, the replacement of "a" must not become one token with its neighbours. */
static void separate_from(struct sql_rewrite *r, uint8_t neighbour)
{
    if (!strchr(" \n,.()", neighbour))
        add_piece(r, SLICE(" "), SLICE_NULL);
}

void sql_rewrite_copy(struct sql_rewrite *r, struct slice text)
{
    for (int i = 0; i < r->replacements.n && text.len > 0; i++) {
        struct slice place = r->replacements.v[i].place;

        if (place.p < text.p || place.p + place.len > text.p + text.len)
            continue;
        struct slice before = slice_of(text.p, (size_t)(place.p - text.p));
        add_piece(r, before, before);
        if (before.len > 0)
            separate_from(r, before.p[before.len - 1]);
        add_piece(r, r->replacements.v[i].text, place);
        text = slice_of(place.p + place.len, text.len - before.len - place.len);
        if (text.len > 0)
            separate_from(r, text.p[0]);
    }
    add_piece(r, text, text);
}

void sql_rewrite_add(struct sql_rewrite *r, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    size_t len = (size_t)vsnprintf(NULL, 0, fmt, args);
    va_end(args);

    char *text = arena_alloc(r->arena, len + 1);
    va_start(args, fmt);
    vsnprintf(text, len + 1, fmt, args);
    va_end(args);
    add_piece(r, slice_of(text, len), SLICE_NULL);
}

static const char *join_pieces(const struct sql_rewrite *r)
{
    size_t len = 0;

    for (int i = 0; i < r->pieces.n; i++)
        len += r->pieces.v[i].text.len;
    char *text = arena_alloc(r->arena, len + 1), *end = text;
    for (int i = 0; i < r->pieces.n; i++)
        end = mempcpy(end, r->pieces.v[i].text.p, r->pieces.v[i].text.len);
    return text;
}

const char *sql_rewrite_finish(struct sql_rewrite *r)
{
    const char *text = join_pieces(r);

    r->pieces.n = 0;
    return text;
}

/* The token that `text` begins with, or all of table.column. */
static struct slice first_name(struct slice text)
{
    struct slice name = sql_token_next(&text).text;

    return sql_accept(&text, ".") ? sql_span(name, sql_token_peek(text).text) : name;
}

/* Finds the user's text for an offset in the statement. -1 is no offset. */
static struct slice find_place(const struct sql_rewrite *r, int offset)
{
    for (int i = 0; i < r->pieces.n && offset >= 0; i++) {
        struct slice text = r->pieces.v[i].text, place = r->pieces.v[i].place;

        if ((size_t)offset < text.len)
            return text.p == place.p ? first_name(slice_of(text.p + offset, text.len - (size_t)offset))
                                     : place;
        offset -= (int)text.len;
    }
    return SLICE_NULL;
}

sqlite3_stmt *sql_rewrite_prepare(struct sql_rewrite *r, sqlite3 *db, struct sql_error *e)
{
    sqlite3_stmt *statement = NULL;
    int rc = sqlite3_prepare_v2(db, join_pieces(r), -1, &statement, NULL);

    if (rc == SQLITE_INTERRUPT)
        sql_fail_interrupted(e);
    else if (!statement)
        sql_fail_at(e, find_place(r, sqlite3_error_offset(db)), "%s", sqlite3_errmsg(db));
    r->pieces.n = 0;
    return statement;
}

const char *sql_quote_name(struct arena *a, const char *name)
{
    size_t size = 2 * strlen(name) + sizeof("\"\"");

    return sqlite3_snprintf((int)size, arena_alloc(a, size), "\"%w\"", name);
}
