/* The cache lies in one arena. When that is full, all changes are written and it starts empty. */
#include "sql/flow/state.h"
#include <stdlib.h>
#include <sys/param.h>

enum { CACHE_BYTES = 8 << 20 };

static void fail_in_sqlite(struct sql_state *s, sqlite3 *db)
{
    if (s->has_failed)
        return;
    sql_fail(&s->error, "the file with the query's state has failed: %s", sqlite3_errmsg(db));
    s->error.retriable = true; /* a full disk may get room again */
    s->has_failed = true;
}

bool sql_state_check(struct sql_state *s, bool is_intact)
{
    if (!is_intact && !s->has_failed) {
        sql_fail(&s->error, "the query's state is damaged; drop the query, and create it again");
        s->has_failed = true;
    }
    return !s->has_failed;
}

static sqlite3_stmt *prepare(struct sql_state *s, sqlite3 *db, const char *text)
{
    sqlite3_stmt *statement = NULL;

    if (sqlite3_prepare_v2(db, text, -1, &statement, NULL) != SQLITE_OK)
        fail_in_sqlite(s, db);
    return statement;
}

void sql_state_init(struct sql_state *s, struct sql_context *context, sqlite3 *db)
{
    *s = (struct sql_state){.context = context};
    arena_init(&s->arena, context->heap, SIZE_MAX);
    map_init(&s->entries, context->heap, context->seed);
    if (sqlite3_exec(db, "CREATE TABLE IF NOT EXISTS state(key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID",
                     NULL, NULL, NULL) != SQLITE_OK)
        fail_in_sqlite(s, db);
    s->select = prepare(s, db, "SELECT value FROM state WHERE key = ?");
    s->seek = prepare(s, db, "SELECT key, value FROM state WHERE key > ? ORDER BY key");
    s->replace =
        prepare(s, db, "INSERT INTO state(key, value) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET value = ?2");
    s->remove = prepare(s, db, "DELETE FROM state WHERE key = ?");
}

void sql_state_drop(struct sql_state *s)
{
    vector_drop(s->context->heap, &s->pending);
    sqlite3_finalize(s->select);
    sqlite3_finalize(s->seek);
    sqlite3_finalize(s->replace);
    sqlite3_finalize(s->remove);
    for (int i = 0; i < SQL_SPACES; i++)
        vector_drop(s->context->heap, &s->dirty[i]);
    map_drop(&s->entries);
    arena_drop(&s->arena);
}

/* Returns whether there is a row. The caller resets the statement. */
static bool run(struct sql_state *s, sqlite3_stmt *statement, struct slice key)
{
    if (s->has_failed)
        return false;
    sqlite3_bind_blob64(statement, 1, key.p, key.len, SQLITE_STATIC);
    int result = sqlite3_step(statement);
    if (result != SQLITE_ROW && result != SQLITE_DONE)
        fail_in_sqlite(s, sqlite3_db_handle(statement));
    return result == SQLITE_ROW;
}

static struct slice column_of(sqlite3_stmt *statement, int column)
{
    const void *p = sqlite3_column_blob(statement, column);

    return slice_of(p, sqlite3_column_bytes(statement, column));
}

/* ---- the cache ---- */

static int space_of(const uint8_t *key)
{
    return (unsigned)(key[0] - 'a') % SQL_SPACES;
}

static int compare_entries(const void *a, const void *b)
{
    const struct sql_entry *x = *(struct sql_entry *const *)a, *y = *(struct sql_entry *const *)b;

    return slice_cmp(slice_of(x->key, x->key_len), slice_of(y->key, y->key_len));
}

void sql_state_defer(struct sql_state *s, struct sql_entry *entry)
{
    if (!entry->is_pending)
        *vector_add(s->context->heap, &s->pending) = entry;
    entry->is_pending = true;
}

void sql_state_release(struct sql_state *s)
{
    for (int i = 0; i < s->pending.n; i++) {
        if (s->pending.v[i]->len)
            s->before_write(s, s->pending.v[i]);
        s->pending.v[i]->is_pending = false;
    }
    s->pending.n = 0;
}

static void write_space(struct sql_state *s, int space)
{
    struct sql_entry **dirty = s->dirty[space].v;
    int n = s->dirty[space].n;

    if (space == SQL_SPACE_GROUP - 'a')
        sql_state_release(s);
    if (n > 1)
        qsort(dirty, n, sizeof *dirty, compare_entries); /* SQLite then visits each page once */
    for (int i = 0; i < n && !s->has_failed; i++) {
        sqlite3_stmt *statement = dirty[i]->len ? s->replace : s->remove;
        if (dirty[i]->len)
            sqlite3_bind_blob64(statement, 2, dirty[i]->value, dirty[i]->len, SQLITE_STATIC);
        run(s, statement, slice_of(dirty[i]->key, dirty[i]->key_len));
        sqlite3_reset(statement);
        dirty[i]->is_dirty = false;
    }
    s->dirty[space].n = 0;
}

void sql_state_flush(struct sql_state *s)
{
    for (int space = 0; space < SQL_SPACES; space++)
        write_space(s, space);
}

static struct sql_entry *find_entry(struct sql_state *s, struct slice key)
{
    if (s->arena.used + s->entries.count * sizeof(struct map_row) > CACHE_BYTES) {
        sql_state_flush(s);
        map_drop(&s->entries);
        map_init(&s->entries, s->context->heap, s->context->seed);
        arena_reset(&s->arena);
    }
    return map_get(&s->entries, key);
}

static struct sql_entry *add_entry(struct sql_state *s, struct slice key)
{
    struct sql_entry *entry = arena_alloc(&s->arena, sizeof *entry + key.len);

    entry->key_len = key.len;
    map_put(&s->entries, slice_copy_to(entry->key, key), entry);
    return entry;
}

static void copy_value(struct sql_state *s, struct sql_entry *entry, struct slice value)
{
    if (value.len > entry->capacity) {
        entry->capacity = MAX(value.len, 2 * entry->capacity);
        entry->value = arena_alloc(&s->arena, entry->capacity);
    }
    entry->len = value.len;
    if (value.len)
        memcpy(entry->value, value.p, value.len);
}

struct sql_entry *sql_state_get(struct sql_state *s, struct slice key)
{
    struct sql_entry *entry = find_entry(s, key);

    if (entry)
        return entry;
    entry = add_entry(s, key);
    if (run(s, s->select, key))
        copy_value(s, entry, column_of(s->select, 0));
    sqlite3_reset(s->select);
    return entry;
}

struct slice sql_state_copy(struct sql_state *s, struct slice key)
{
    const struct sql_entry *entry = sql_state_get(s, key);

    return entry->len ? arena_copy(&s->context->scratch, slice_of(entry->value, entry->len)) : SLICE_NULL;
}

void sql_state_set(struct sql_state *s, struct sql_entry *entry, struct slice value)
{
    copy_value(s, entry, value);
    if (!entry->is_dirty)
        *vector_add(s->context->heap, &s->dirty[space_of(entry->key)]) = entry;
    entry->is_dirty = true;
}

void sql_state_put(struct sql_state *s, struct slice key, struct slice value)
{
    struct sql_entry *entry = find_entry(s, key);

    sql_state_set(s, entry ? entry : add_entry(s, key), value);
}

/* ---- scans ---- */

struct arena sql_scratch_enter(struct sql_context *c)
{
    struct arena outer = c->scratch;

    arena_init(&c->scratch, outer.heap, outer.max);
    return outer;
}

void sql_scratch_leave(struct sql_context *c, struct arena outer)
{
    arena_drop(&c->scratch);
    c->scratch = outer;
}

struct sql_state_scan sql_state_scan_begin(struct sql_state *s, struct slice from, size_t prefix)
{
    struct sql_state_scan scan = {.state = s, .prefix = prefix, .outer = sql_scratch_enter(s->context)};

    bytes_init(&scan.position, s->context->heap);
    bytes_add(&scan.position, from.p, from.len);
    return scan;
}

bool sql_state_scan_next(struct sql_state_scan *scan)
{
    struct sql_state *s = scan->state;

    write_space(s, space_of(scan->position.p));
    arena_reset(&s->context->scratch);
    struct slice key = run(s, s->seek, bytes_slice(&scan->position)) ? column_of(s->seek, 0) : SLICE_NULL;
    bool is_found = key.p && key.len >= scan->prefix && !memcmp(key.p, scan->position.p, scan->prefix);
    if (is_found) {
        scan->value = arena_copy(&s->context->scratch, column_of(s->seek, 1));
        scan->position.len = 0;
        bytes_add(&scan->position, key.p, key.len);
        scan->key = bytes_slice(&scan->position);
    }
    sqlite3_reset(s->seek);
    return is_found;
}

void sql_state_scan_end(struct sql_state_scan *scan)
{
    bytes_drop(&scan->position);
    sql_scratch_leave(scan->state->context, scan->outer);
}

/* ---- reading stored bytes ---- */

int64_t sql_state_take_time(struct sql_state *s, struct slice *rest)
{
    int64_t time = sql_state_take_number(s, rest);

    return sql_state_check(s, time >= 0 && time <= 2 * SQL_TIME_MAX) ? time : 0;
}

struct sql_value sql_state_take_value(struct sql_state *s, struct slice *rest, const struct sql_type *type)
{
    struct sql_value value;

    return sql_state_check(s, sql_value_unpack(&s->context->scratch, rest, type, &value)) ? value
                                                                                          : SQL_NULL_VALUE;
}
