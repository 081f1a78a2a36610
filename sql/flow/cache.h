/* The rows of a query's state: a cache in memory, over the SQLite table `state`, which is called the file here.
 *
 * A changed row has two places to go. sql_cache_send() gives it to the query's topic, at each commit; until then the row is *unsent*.
 * sql_cache_write() puts it into the file, seldom and in the order of the keys; until then the row is *unwritten*.
 *
 * Always: 1. An unsent or unwritten row is in memory. Any other row may be evicted.
 *         2. `checksum` is the sum of the hashes of all rows that aren't unsent.
 *         3. In a space that is complete, each row is in memory. So neither a new key nor a scan needs the file.
 * Memory: all caches of the process share one limit. Whenever they reach it, each gives up an eighth of its memory, at its next call.
 *         So the memory goes to the queries that need more. An entry is valid until the next call of these functions.
 * Errors: the first one stays. After it nothing is sent, written or found in the file, so callers needn't check each call. */
#pragma once
#include "sql/common/error.h"
#include "sql/flow/order.h"
#include <sqlite3.h>

#define SQL_STATE_SCHEMA "CREATE TABLE state(key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID"

enum {
    SQL_CACHE_BYTES_MIN = 256 << 10, /* each cache may have so much, whatever the limit is */
    SQL_SPACES = 'z' - 'a' + 1,      /* the first byte of a key is its space */
};

/* Both are about the whole process. Any thread may call them. At first there is no limit. */
void sql_caches_set_limit(size_t bytes);
size_t sql_caches_used(void);

struct sql_entry {
    struct sql_entry *next; /* in its bucket */
    uint8_t *value;
    uint32_t len; /* of the value; 0: there is no such row */
    uint32_t key_len, hash;
    bool is_unsent : 1, is_unwritten : 1;
    /* Of an unsent row: the topic has it, or the file has had it. The topic must be able to bring any such file up to date. */
    bool needs_tombstone : 1;
    bool may_be_in_file : 1;
    bool is_pending : 1; /* `finish` is still to see it */
    bool is_used : 1;    /* again, since eviction last came by */
    uint8_t key[];
};

static inline struct slice sql_entry_key(const struct sql_entry *entry)
{
    return slice_of(entry->key, entry->key_len);
}

struct sql_cached_space {
    bool is_complete;
    bool has_order;             /* a complete space gets one at its first scan */
    struct sql_key_order order; /* of the entries that have a value */
    struct sql_entries unwritten;
    int n_fleeting; /* of those, about so many were deleted before the file got them */
};

struct sql_cache {
    /* Gets each unsent row. A null value means that the row is deleted. NULL: there is no topic. */
    bool (*send)(struct sql_cache *c, struct slice key, struct slice value, struct sql_error *e);
    /* See sql_cache_defer(). It may touch only the bytes of that entry. */
    void (*finish)(void *user, struct sql_entry *entry);
    void *user;

    bool has_failed;
    struct sql_error error;
    uint64_t checksum;
    bool has_spilled; /* eviction has written all rows to the file; the caller may clear it */

    /* ---- cache.c's own ---- */
    struct heap *root, *heap;
    uint64_t seed, round;
    sqlite3_stmt *select, *seek, *replace, *remove;
    struct sql_entry **buckets;
    size_t n_buckets, n_entries, hand;
    struct sql_entry *absent; /* of the last sql_cache_get(), if it needn't be kept unless it is set */
    struct sql_entries unsent, pending;
    struct sql_cached_space spaces[SQL_SPACES];
};

/* Order: open, any number of sql_cache_restore(), load, and then the others. The database must have the table. */
void sql_cache_open(struct sql_cache *c, sqlite3 *db, uint64_t seed);
/* Takes a row from the topic. An empty value deletes the row. */
void sql_cache_restore(struct sql_cache *c, struct slice key, struct slice value);
/* Reads the whole file, for the checksum, and keeps the rows that fit into free memory. False: the file has rows that we can't have
 * written, or it can't be read. */
bool sql_cache_load(struct sql_cache *c);
void sql_cache_close(struct sql_cache *c); /* writes nothing; a zeroed or closed cache is fine */
bool sql_cache_check(const struct sql_cache *c, struct sql_error *e); /* returns the first error */

struct sql_entry *sql_cache_get(struct sql_cache *c, struct slice key); /* never NULL */
/* An empty value deletes the row. */
void sql_cache_set(struct sql_cache *c, struct sql_entry *entry, struct slice value);
void sql_cache_put(struct sql_cache *c, struct slice key, struct slice value);
/* Moves `cursor` to the next key, if that shares its first `prefix` bytes, and copies the row's value into the arena. */
bool sql_cache_next(struct sql_cache *c, struct bytes *cursor, size_t prefix, struct arena *a,
                    struct slice *value);

/* Has `finish` see an entry that was just set: once, before the row is sent or written, or at the next sql_cache_release(). */
void sql_cache_defer(struct sql_cache *c, struct sql_entry *entry);
void sql_cache_release(struct sql_cache *c);
int sql_cache_count_pending(const struct sql_cache *c);

bool sql_cache_has_unsent(const struct sql_cache *c);
void sql_cache_send(struct sql_cache *c); /* an idle query calls it too, so that it gives up memory */
void sql_cache_write(struct sql_cache *c);
size_t sql_cache_count_unwritten(const struct sql_cache *c);
