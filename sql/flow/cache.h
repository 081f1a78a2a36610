/* Holds the state of a continuous query, such as its aggregates, as rows of key and value. The rows are
 * cached in memory, on top of the SQLite table `state`, which is called *the file* here. The first byte of a
 * key is the key's *space*, which groups the rows of one kind.
 *
 * A changed row must reach two places. At each commit, sql_cache_send() sends the row to the query's state
 * topic; until then the row is *unsent*. Much less often, sql_cache_write() writes the changed rows to the
 * file, in key order; until then the row is *unwritten*.
 *
 * Always: 1. An unsent or unwritten row stays in memory. Any other row may be evicted.
 *         2. `checksum` is the sum of the hashes of all rows that aren't unsent.
 *         3. If a space is *complete*, all its rows are in memory. So neither a new key nor a scan needs the
 *            file.
 * Memory: all caches of the process share one limit. Whenever they reach the limit, each cache frees an
 *         eighth of its memory, at its next call. So the memory moves to the queries that need more. An entry
 *         is valid until the next call of these functions.
 * Errors: the cache keeps its first error. After an error, nothing is sent, written or looked up in the file,
 *         so callers needn't check each call. */
#pragma once
#include "sql/common/error.h"
#include "sql/flow/order.h"
#include <sqlite3.h>

#define SQL_STATE_SCHEMA "CREATE TABLE state(key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID"

enum {
    /* Each cache may use this much memory, even if the process's limit is reached. */
    SQL_CACHE_BYTES_MIN = 256 << 10,
    /* The number of kinds of rows ("spaces") in a query's state. A key's first byte, a lower-case letter,
     * says of which kind the row is. */
    SQL_SPACES = 'z' - 'a' + 1,
};

/* sql_caches_set_limit() sets the memory limit for the state caches of all queries in the process together.
 * At first there is no limit. sql_caches_used() returns the bytes that these caches use. Any thread may call
 * both functions. */
void sql_caches_set_limit(size_t bytes);
size_t sql_caches_used(void);

struct sql_entry {
    struct sql_entry *next; /* the next entry in the same hash bucket */
    uint8_t *value;
    uint32_t len; /* the length of `value`; 0 means that no row with this key exists */
    uint32_t key_len, hash;
    bool is_unsent : 1, is_unwritten : 1;
    /* Only for a row whose latest change isn't sent to the query's state topic yet: if the row is deleted, a
     * tombstone must be sent to that topic. That is so if the topic has the row, or if the local SQLite file
     * once had it, because replaying the topic must bring an older copy of that file up to date. */
    bool needs_tombstone : 1;
    bool may_be_in_file : 1;
    /* sql_cache_defer() has queued this entry, and the cache's `finish` callback hasn't seen it yet. */
    bool is_pending : 1;
    bool is_used : 1; /* the entry was used again since the eviction last looked at it */
    uint8_t key[];
};

static inline struct slice sql_entry_key(const struct sql_entry *entry)
{
    return slice_of(entry->key, entry->key_len);
}

struct sql_cached_space {
    bool is_complete;
    /* The sorted index `order` exists. It is built at the first scan of this kind of rows, if all these rows
     * are in memory. */
    bool has_order;
    struct sql_key_order order; /* the cached entries of this kind that have a value, sorted by key */
    struct sql_entries unwritten;
    /* Roughly how many entries in `unwritten` were created and deleted again without ever being written to
     * the SQLite file. */
    int n_fleeting;
};

struct sql_cache {
    /* Sends one changed row to the query's state topic. A null value means that the row is deleted. The
     * callback is NULL if the query has no state topic. */
    bool (*send)(struct sql_cache *c, struct slice key, struct slice value, struct sql_error *e);
    /* Is called once for each entry that sql_cache_defer() has queued, at the latest before the row is
     * stored. GROUP BY uses it to emit a group's result once after many updates. The callback may change only
     * the bytes of that entry. */
    void (*finish)(void *user, struct sql_entry *entry);
    void *user;

    bool has_failed;
    struct sql_error error;
    uint64_t checksum;
    /* Set when eviction had to write all changed rows to the file; the caller may clear the flag. */
    bool has_spilled;

    /* ---- cache.c's own ---- */
    struct heap *root, *heap;
    uint64_t seed;
    uint64_t shortages; /* how often the process had reached its limit at the last call of this cache */
    sqlite3_stmt *select, *seek, *replace, *remove;
    struct sql_entry **buckets;
    size_t n_buckets, n_entries, hand;
    /* The empty entry that the last sql_cache_get() made for a missing key; it is freed unless the caller
     * sets a value. */
    struct sql_entry *absent;
    struct sql_entries unsent, pending;
    struct sql_cached_space spaces[SQL_SPACES];
};

/* Opens the cache on a database that already has the table `state`. Then call sql_cache_restore() any number
 * of times, then sql_cache_load(), and only then the other functions. */
void sql_cache_open(struct sql_cache *c, sqlite3 *db, uint64_t seed);
/* Puts a row that was read from the query's state topic into the cache, while the query restores its state.
 * An empty value deletes the row. */
void sql_cache_restore(struct sql_cache *c, struct slice key, struct slice value);
/* Reads the whole SQLite file to compute the checksum, and caches the rows that fit into free memory. Returns
 * false if the file can't be read, or has rows that weir can't have written. */
bool sql_cache_load(struct sql_cache *c);
/* Frees the cache without writing anything. The cache may be zeroed or closed already. */
void sql_cache_close(struct sql_cache *c);
/* Returns false, and fills `e` with the cache's first error, if the cache has failed. */
bool sql_cache_check(const struct sql_cache *c, struct sql_error *e);

/* Returns the cache's entry for the key, and reads the row from the SQLite file if necessary. Never returns
 * NULL: if there is no row with this key, the entry's `len` is 0. */
struct sql_entry *sql_cache_get(struct sql_cache *c, struct slice key);
/* Sets the value of an entry's row. An empty value deletes the row. */
void sql_cache_set(struct sql_cache *c, struct sql_entry *entry, struct slice value);
void sql_cache_put(struct sql_cache *c, struct slice key, struct slice value);
/* Moves `cursor` to the next greater key, and copies that row's value into the arena. Returns false if no
 * further key shares the cursor's first `prefix` bytes. */
bool sql_cache_next(struct sql_cache *c, struct bytes *cursor, size_t prefix, struct arena *a,
                    struct slice *value);

/* Queues an entry whose value was just set, so that the cache's `finish` callback is called for the entry
 * later, and only once however often the entry changes. That call comes before the row is sent to the state
 * topic or written to the SQLite file, or at the next sql_cache_release(). */
void sql_cache_defer(struct sql_cache *c, struct sql_entry *entry);
void sql_cache_release(struct sql_cache *c);
int sql_cache_count_pending(const struct sql_cache *c);

bool sql_cache_has_unsent(const struct sql_cache *c);
/* Sends the rows that have changed since the last call to the query's state topic, through the `send`
 * callback. An idle query must call this function too, because it also frees memory that other queries
 * need. */
void sql_cache_send(struct sql_cache *c);
void sql_cache_write(struct sql_cache *c);
size_t sql_cache_count_unwritten(const struct sql_cache *c);
