/* The entries are in a hash table with chains. That takes 16 to 24 bytes for a row, where `struct map` would
 * take 40 to 120.
 *
 * Eviction uses the clock algorithm: a hand circles over the buckets, and frees the entries that weren't used
 * since it last came by. The hand skips unwritten entries. If it finds too few others, all unwritten entries
 * are written at once, so that each page of the file gets many rows. */
#include "sql/flow/cache.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/containers/map.h"

enum { BUCKETS_MIN = 64, EVICTED_PART = 8 };

/* The memory of all caches of the process. */
static struct {
    struct usage used;
    _Atomic size_t limit;
    _Atomic uint64_t shortages; /* how often the limit was reached */
} memory = {.limit = SIZE_MAX};

void sql_caches_set_limit(size_t bytes)
{
    memory.limit = bytes;
}

size_t sql_caches_used(void)
{
    return usage_amount(&memory.used);
}

static struct slice value_of(const struct sql_entry *entry)
{
    return entry->len ? slice_of(entry->value, entry->len) : SLICE_NULL;
}

static struct sql_cached_space *space_of(struct sql_cache *c, struct slice key)
{
    return &c->spaces[key.len ? (unsigned)(key.p[0] - 'a') % SQL_SPACES : 0];
}

/* Returns a row's share of the checksum, which is 0 for a deleted row. The checksum is stored in the topic,
 * so this function must never change. The shift keeps the sum from staying the same if two rows swap their
 * values. */
static uint64_t hash_row(struct slice key, struct slice value)
{
    uint64_t hash = 0;

    for (int i = 0; i < 2 && value.len; i++) {
        hash = (hash ^ xxh3_64(i == 0 ? key : value)) * 0x9e3779b97f4a7c15u;
        hash ^= hash >> 32;
    }
    return hash;
}

bool sql_cache_check(const struct sql_cache *c, struct sql_error *e)
{
    if (c->has_failed)
        *e = c->error;
    return !c->has_failed;
}

/* ---- SQLite ---- */

static void fail_in_sqlite(struct sql_cache *c, sqlite3 *db)
{
    if (c->has_failed)
        return;
    sql_fail(&c->error, "the file with the query's state has failed: %s", sqlite3_errmsg(db));
    c->error.retriable = true; /* a full disk may get room again */
    c->has_failed = true;
}

static sqlite3_stmt *prepare(struct sql_cache *c, sqlite3 *db, const char *text)
{
    sqlite3_stmt *statement = NULL;

    if (sqlite3_prepare_v2(db, text, -1, &statement, NULL) != SQLITE_OK)
        fail_in_sqlite(c, db);
    return statement;
}

/* Runs the statement with `key` as its first parameter, and returns true if it gives a row. The caller resets
 * the statement. */
static bool run(struct sql_cache *c, sqlite3_stmt *statement, struct slice key)
{
    if (c->has_failed)
        return false;
    sqlite3_bind_blob64(statement, 1, key.p, key.len, SQLITE_STATIC);
    int result = sqlite3_step(statement);
    if (result != SQLITE_ROW && result != SQLITE_DONE)
        fail_in_sqlite(c, sqlite3_db_handle(statement));
    return result == SQLITE_ROW;
}

static struct slice column_of(sqlite3_stmt *statement, int column)
{
    const void *p = sqlite3_column_blob(statement, column);

    return slice_of(p, sqlite3_column_bytes(statement, column));
}

/* ---- the hash table ---- */

static struct sql_entry **bucket_of(const struct sql_cache *c, uint32_t hash)
{
    return &c->buckets[hash & (c->n_buckets - 1)];
}

static void link_entry(struct sql_cache *c, struct sql_entry *entry)
{
    entry->next = *bucket_of(c, entry->hash);
    *bucket_of(c, entry->hash) = entry;
}

static void resize_table(struct sql_cache *c, size_t n_buckets)
{
    struct sql_entry **old = c->buckets;
    size_t n_old = c->n_buckets;

    c->buckets = heap_array(c->heap, *c->buckets, n_buckets);
    c->n_buckets = n_buckets;
    for (size_t i = 0; i < n_old; i++)
        for (struct sql_entry *entry = old[i], *next; entry; entry = next) {
            next = entry->next;
            link_entry(c, entry);
        }
    heap_free(c->heap, old);
}

/* Returns the entry for the key. If there is none, adds one that has no value yet, and sets *is_new. */
static struct sql_entry *find_or_add(struct sql_cache *c, struct slice key, bool *is_new)
{
    uint32_t hash = (uint32_t)map_hash(c->seed, key);
    struct sql_entry *entry = *bucket_of(c, hash);

    while (entry && !(entry->hash == hash && slice_eq(sql_entry_key(entry), key)))
        entry = entry->next;
    *is_new = !entry;
    if (entry)
        return entry;
    if (++c->n_entries > c->n_buckets)
        resize_table(c, 2 * c->n_buckets);
    entry = heap_alloc(c->heap, sizeof *entry + key.len);
    entry->hash = hash;
    entry->key_len = key.len;
    slice_copy_to(entry->key, key);
    link_entry(c, entry);
    return entry;
}

static void free_entry(struct sql_cache *c, struct sql_entry **link)
{
    struct sql_entry *entry = *link;

    *link = entry->next;
    c->n_entries--;
    heap_free(c->heap, entry->value);
    heap_free(c->heap, entry);
}

/* Frees the entry if its row doesn't exist, and neither the topic nor the file still has to learn that. */
static void forget_if_deleted(struct sql_cache *c, struct sql_entry *entry)
{
    if (entry->len || entry->is_unsent || entry->is_unwritten)
        return;
    struct sql_entry **link = bucket_of(c, entry->hash);

    while (*link != entry)
        link = &(*link)->next;
    free_entry(c, link);
}

/* Replaces the entry's value. If that creates or deletes the row, also updates the space's sorted index. */
static void copy_value(struct sql_cache *c, struct sql_entry *entry, struct slice value)
{
    struct sql_cached_space *space = space_of(c, sql_entry_key(entry));

    if (space->has_order) {
        if (value.len && !entry->len)
            sql_key_order_add(&space->order, c->heap, entry);
        else if (!value.len && entry->len)
            sql_key_order_remove(&space->order, c->heap, entry);
    }
    if (value.len != entry->len) {
        heap_free(c->heap, entry->value);
        entry->value = value.len ? heap_resize(c->heap, NULL, value.len) : NULL;
        entry->len = value.len;
    }
    if (value.len)
        memcpy(entry->value, value.p, value.len);
}

/* ---- sending and writing ---- */

void sql_cache_defer(struct sql_cache *c, struct sql_entry *entry)
{
    ASSERT(entry->is_unsent && entry->is_unwritten); /* so that what `finish` changes is stored */
    if (!entry->is_pending)
        *vector_add(c->heap, &c->pending) = entry;
    entry->is_pending = true;
}

void sql_cache_release(struct sql_cache *c)
{
    each_value (entry, c->pending) {
        if (entry->len && !c->has_failed)
            c->finish(c->user, entry);
        entry->is_pending = false;
    }
    c->pending.n = 0;
}

int sql_cache_count_pending(const struct sql_cache *c)
{
    return c->pending.n;
}

bool sql_cache_has_unsent(const struct sql_cache *c)
{
    return c->unsent.n > 0;
}

/* Frees the entries of rows that were created and deleted again without ever reaching the file. Most rows of
 * a short window are like that, and would otherwise take memory until the next write. */
static void forget_fleeting(struct sql_cache *c, struct sql_cached_space *space)
{
    int n = 0;

    each_value (entry, space->unwritten) {
        entry->is_unwritten = entry->len || entry->may_be_in_file;
        if (entry->is_unwritten)
            space->unwritten.v[n++] = entry;
        forget_if_deleted(c, entry);
    }
    space->unwritten.n = n;
    space->n_fleeting = 0;
}

/* Sends all unsent rows to the state topic, and adds them to the checksum. */
static void send_rows(struct sql_cache *c)
{
    sql_cache_release(c);
    each_value (entry, c->unsent) {
        c->checksum += hash_row(sql_entry_key(entry), value_of(entry));
        if (c->send && !c->has_failed && (entry->len || entry->needs_tombstone))
            c->has_failed = !c->send(c, sql_entry_key(entry), value_of(entry), &c->error);
        entry->is_unsent = false;
        if (entry->is_unwritten && !entry->len && !entry->may_be_in_file)
            space_of(c, sql_entry_key(entry))->n_fleeting++;
        forget_if_deleted(c, entry);
    }
    vector_drop(c->heap, &c->unsent);
    for (struct sql_cached_space *space = c->spaces; space < c->spaces + SQL_SPACES; space++)
        if (space->n_fleeting > space->unwritten.n / 4)
            forget_fleeting(c, space);
}

static void write_space(struct sql_cache *c, struct sql_cached_space *space)
{
    struct sql_entries *rows = &space->unwritten;

    sql_entries_sort(rows); /* In key order, SQLite visits each page only once. */
    each_value (entry, *rows) {
        /* The `finish` callback may still change a pending entry's value, so it must run first. */
        if (entry->is_pending)
            sql_cache_release(c);
        sqlite3_stmt *statement = entry->len ? c->replace : c->remove;
        if (entry->len && !c->has_failed)
            sqlite3_bind_blob64(statement, 2, entry->value, entry->len, SQLITE_STATIC);
        run(c, statement, sql_entry_key(entry));
        sqlite3_reset(statement);
        entry->is_unwritten = false;
        entry->may_be_in_file = entry->len > 0;
        entry->needs_tombstone |= entry->may_be_in_file;
        forget_if_deleted(c, entry);
    }
    vector_drop(c->heap, rows);
    space->n_fleeting = 0;
}

static void write_rows(struct sql_cache *c)
{
    for (int space = 0; space < SQL_SPACES; space++)
        write_space(c, &c->spaces[space]);
}

size_t sql_cache_count_unwritten(const struct sql_cache *c)
{
    size_t n = 0;

    for (int space = 0; space < SQL_SPACES; space++)
        n += c->spaces[space].unwritten.n;
    return n;
}

static void mark_unwritten(struct sql_cache *c, struct sql_entry *entry)
{
    if (!entry->is_unwritten)
        *vector_add(c->heap, &space_of(c, sql_entry_key(entry))->unwritten) = entry;
    entry->is_unwritten = true;
}

/* ---- eviction ---- */

static void mark_incomplete(struct sql_cache *c, struct sql_cached_space *space)
{
    space->is_complete = space->has_order = false;
    sql_key_order_drop(&space->order, c->heap);
}

/* Frees clean, unused entries, moving the hand at most once over all buckets. Returns true if the cache has
 * shrunk to `goal` bytes. */
static bool sweep(struct sql_cache *c, size_t goal)
{
    for (size_t n = 0; n < c->n_buckets && heap_used(c->heap) > goal; n++)
        for (struct sql_entry **link = bucket_of(c, c->hand++); *link;) {
            struct sql_entry *entry = *link;

            if (entry->is_used || entry->is_unsent || entry->is_unwritten) {
                entry->is_used = false;
                link = &entry->next;
            } else {
                if (entry->len)
                    mark_incomplete(c, space_of(c, sql_entry_key(entry)));
                free_entry(c, link);
            }
        }
    return heap_used(c->heap) <= goal;
}

/* Frees an eighth of the cache's memory. If too few entries can go, sends and writes all changed rows, so
 * that they can go too. */
static void evict(struct sql_cache *c)
{
    const size_t goal = heap_used(c->heap) - heap_used(c->heap) / EVICTED_PART;

    if (!sweep(c, goal)) {
        send_rows(c);
        write_rows(c);
        c->has_spilled = true;
        sweep(c, goal);
    }
    if (c->n_buckets > BUCKETS_MIN && c->n_entries < c->n_buckets / 4)
        resize_table(c, c->n_buckets / 2);
}

/* Frees the entry that the last sql_cache_get() made for a missing key, unless the caller has given it a
 * value. */
static void drop_absent(struct sql_cache *c)
{
    if (c->absent)
        forget_if_deleted(c, c->absent);
    c->absent = NULL;
}

/* Evicts rows if the process's limit has been reached since this cache's last call. The cache that finds the
 * limit exceeded counts a shortage, and every cache evicts once for it. So all caches give up memory, and not
 * only the one that grows. */
static void make_room(struct sql_cache *c)
{
    drop_absent(c);
    if (heap_used(c->heap) > SQL_CACHE_BYTES_MIN) {
        if (c->shortages == memory.shortages && sql_caches_used() > memory.limit)
            memory.shortages++;
        if (c->shortages != memory.shortages)
            evict(c);
    }
    c->shortages = memory.shortages;
}

void sql_cache_send(struct sql_cache *c)
{
    make_room(c);
    send_rows(c);
}

void sql_cache_write(struct sql_cache *c)
{
    drop_absent(c);
    write_rows(c);
}

/* ---- rows ---- */

struct sql_entry *sql_cache_get(struct sql_cache *c, struct slice key)
{
    bool is_new;

    make_room(c);
    struct sql_entry *entry = find_or_add(c, key, &is_new);
    if (!is_new) {
        entry->is_used = true;
    } else if (space_of(c, key)->is_complete) {
        c->absent = entry;
    } else {
        entry->may_be_in_file = run(c, c->select, key);
        if (entry->may_be_in_file)
            copy_value(c, entry, column_of(c->select, 0));
        sqlite3_reset(c->select);
    }
    return entry;
}

void sql_cache_set(struct sql_cache *c, struct sql_entry *entry, struct slice value)
{
    if (!entry->len && !value.len)
        return;
    if (!entry->is_unsent) {
        c->checksum -= hash_row(sql_entry_key(entry), value_of(entry));
        *vector_add(c->heap, &c->unsent) = entry;
        entry->is_unsent = true;
        entry->needs_tombstone = entry->len > 0;
    }
    mark_unwritten(c, entry);
    copy_value(c, entry, value);
}

void sql_cache_put(struct sql_cache *c, struct slice key, struct slice value)
{
    sql_cache_set(c, sql_cache_get(c, key), value);
}

/* ---- scans ---- */

static void build_order(struct sql_cache *c, struct sql_cached_space *space)
{
    for (size_t i = 0; i < c->n_buckets; i++)
        for (struct sql_entry *entry = c->buckets[i]; entry; entry = entry->next)
            if (entry->len && space_of(c, sql_entry_key(entry)) == space)
                sql_key_order_add(&space->order, c->heap, entry);
    space->has_order = true;
}

struct row {
    struct slice key, value; /* both null if there is no row */
};

static struct row find_next_in_memory(struct sql_cache *c, struct sql_cached_space *space, struct slice key)
{
    if (!space->has_order)
        build_order(c, space);
    const struct sql_entry *entry = sql_key_order_next(&space->order, key);
    if (entry && entry->is_pending)
        sql_cache_release(c);
    if (!entry)
        return (struct row){0};
    return (struct row){sql_entry_key(entry), value_of(entry)};
}

/* Searches the file, after writing the space's changed rows to it. The row is valid until the caller resets
 * c->seek. */
static struct row find_next_in_file(struct sql_cache *c, struct sql_cached_space *space, struct slice key)
{
    write_space(c, space);
    if (!run(c, c->seek, key))
        return (struct row){0};
    return (struct row){column_of(c->seek, 0), column_of(c->seek, 1)};
}

bool sql_cache_next(struct sql_cache *c, struct bytes *cursor, size_t prefix, struct arena *a,
                    struct slice *value)
{
    ASSERT(prefix > 0 && prefix <= cursor->len);
    drop_absent(c);
    struct sql_cached_space *space = space_of(c, bytes_slice(cursor));
    struct row next;

    if (space->is_complete)
        next = find_next_in_memory(c, space, bytes_slice(cursor));
    else
        next = find_next_in_file(c, space, bytes_slice(cursor));

    bool is_found = !c->has_failed && next.key.len >= prefix && !memcmp(next.key.p, cursor->p, prefix);
    if (is_found) {
        *value = arena_copy(a, next.value);
        cursor->len = 0;
        bytes_add(cursor, next.key.p, next.key.len);
    }
    sqlite3_reset(c->seek);
    return is_found;
}

/* ---- opening and closing ---- */

void sql_cache_open(struct sql_cache *c, sqlite3 *db, uint64_t seed)
{
    /* A heap of its own keeps these bytes out of other limits, such as that of a server's running
     * statements. */
    *c = (struct sql_cache){.root = heap_new(false), .seed = seed, .shortages = memory.shortages};
    c->heap = heap_part(c->root);
    heap_count_in(c->heap, &memory.used);
    resize_table(c, BUCKETS_MIN);
    c->select = prepare(c, db, "SELECT value FROM state WHERE key = ?");
    c->seek = prepare(c, db, "SELECT key, value FROM state WHERE key > ? ORDER BY key");
    c->replace = prepare(c, db, "REPLACE INTO state(key, value) VALUES (?, ?)");
    c->remove = prepare(c, db, "DELETE FROM state WHERE key = ?");
}

/* Caches a row that the file has, or of which the file may have an older version. */
static struct sql_entry *add_stored_row(struct sql_cache *c, struct slice key, struct slice value)
{
    bool is_new;
    struct sql_entry *entry = find_or_add(c, key, &is_new);

    entry->may_be_in_file = true;
    copy_value(c, entry, value);
    return entry;
}

void sql_cache_restore(struct sql_cache *c, struct slice key, struct slice value)
{
    make_room(c);
    mark_unwritten(c, add_stored_row(c, key, value));
}

/* Caches a row that sql_cache_load() has read, unless that would bring the process near its limit. */
static void keep_if_room(struct sql_cache *c, struct slice key, struct slice value)
{
    const size_t limit = memory.limit;

    if (heap_used(c->heap) < SQL_CACHE_BYTES_MIN / 2 || sql_caches_used() < limit - limit / EVICTED_PART)
        add_stored_row(c, key, value);
    else
        mark_incomplete(c, space_of(c, key));
}

bool sql_cache_load(struct sql_cache *c)
{
    write_rows(c);
    if (c->has_failed)
        return false;

    sqlite3_stmt *all = prepare(c, sqlite3_db_handle(c->select), "SELECT key, value FROM state ORDER BY key");
    struct bytes last = {.heap = c->heap};
    bool is_valid = true;

    for (int space = 0; space < SQL_SPACES; space++)
        c->spaces[space].is_complete = true;
    while (is_valid && sqlite3_step(all) == SQLITE_ROW) {
        is_valid = sqlite3_column_type(all, 0) == SQLITE_BLOB;
        const struct slice key = column_of(all, 0);
        const struct slice value = column_of(all, 1);

        /* A search would miss a row whose key is no blob, or is out of order. */
        is_valid &= value.len > 0 && slice_cmp(bytes_slice(&last), key) < 0;
        last.len = 0;
        bytes_add(&last, key.p, key.len);
        c->checksum += hash_row(key, value);
        keep_if_room(c, key, value);
    }
    bytes_drop(&last);
    if (sqlite3_finalize(all) != SQLITE_OK)
        fail_in_sqlite(c, sqlite3_db_handle(c->select));
    return is_valid && !c->has_failed;
}

void sql_cache_close(struct sql_cache *c)
{
    if (!c->heap)
        return;
    sqlite3_finalize(c->select);
    sqlite3_finalize(c->seek);
    sqlite3_finalize(c->replace);
    sqlite3_finalize(c->remove);
    for (size_t i = 0; i < c->n_buckets; i++)
        while (c->buckets[i])
            free_entry(c, &c->buckets[i]);
    for (int space = 0; space < SQL_SPACES; space++) {
        vector_drop(c->heap, &c->spaces[space].unwritten);
        sql_key_order_drop(&c->spaces[space].order, c->heap);
    }
    vector_drop(c->heap, &c->unsent);
    vector_drop(c->heap, &c->pending);
    heap_free(c->heap, c->buckets);
    heap_drop(c->heap);
    heap_drop(c->root);
    *c = (struct sql_cache){0};
}
