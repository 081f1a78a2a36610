/* The rows of a flow's state: a write-back cache over the SQLite table.
 *
 * Format: version 1; describe.c has that number. A key begins with the letter of its space and a byte with the number of its join, or 0.
 *         A number has 8 bytes, big-endian. Keys and columns are as sql_value_pack() writes them.
 * Memory: an entry is valid until the next call that takes a key.
 * Errors: the first one stays. After it nothing is written and scans are empty, so callers needn't check each call. */
#pragma once
#include "base/containers/map.h"
#include "sql/functions/function.h"
#include <endian.h>
#include <sqlite3.h>

/* The comments give the rest of the key, and the value. A mark is the byte 1. */
enum sql_space {
    SQL_SPACE_SEQUENCE = 'n',    /* nothing: the number of rows that were aggregated or stored by time */
    SQL_SPACE_GROUP_CLOCK = 't', /* nothing: see clock.c */
    SQL_SPACE_JOIN_CLOCK = 'j',  /* the same */
    SQL_SPACE_SHOWN = 'k',       /* a table's key: a mark, if the result has its row */
    SQL_SPACE_GROUP = 'g', /* [the window's start], the terms, [the session's end and start]: see group.c */
    SQL_SPACE_SESSION_END = 'e', /* a session's end, its whole key: a mark */
    SQL_SPACE_CONTRIBUTION =
        'c',               /* a table's key: the terms and the arguments with which its row was aggregated */
    SQL_SPACE_LEFT = 'l',  /* the key, [a stream's timestamp and sequence]: see join.c */
    SQL_SPACE_RIGHT = 'r', /* the same */
    SQL_SPACE_LEFT_TIME = 'a',  /* the timestamp of a stream's row, its whole key: a mark */
    SQL_SPACE_RIGHT_TIME = 'b', /* the same */
    SQL_SPACE_UNMATCHED =
        'u', /* the last timestamp that a row's partner could have, the row's whole key: a mark */
    SQL_SPACE_REFERENCE = 'f', /* a value of ON, the whole key of a table's row that has it: a mark */
};
enum { SQL_SPACES = 'z' - 'a' + 1, SQL_PREFIX_BYTES = 2, SQL_NUMBER_BYTES = 8 };
#define SQL_MARK SLICE("\1")

struct sql_entry {
    uint8_t *value;
    uint32_t len, capacity; /* of the value; a length of 0: there is no such row */
    uint32_t key_len;
    bool is_dirty;
    bool is_pending; /* `before_write` wants to see it */
    uint8_t key[];
};

struct sql_state {
    struct sql_context *context;
    /* It may touch only the bytes of that entry. */
    void (*before_write)(struct sql_state *s, struct sql_entry *entry);
    bool has_failed;
    struct sql_error error;

    sqlite3_stmt *select, *seek, *replace, *remove;
    struct arena arena; /* of the entries */
    struct map entries;
    VECTOR(struct sql_entry *) dirty[SQL_SPACES], pending;
};

void sql_state_init(struct sql_state *s, struct sql_context *context, sqlite3 *db);
void sql_state_drop(struct sql_state *s);
void sql_state_flush(struct sql_state *s);
/* Fails unless a row is intact; returns whether all is still well. */
bool sql_state_check(struct sql_state *s, bool is_intact);

struct sql_entry *sql_state_get(struct sql_state *s, struct slice key); /* never NULL */
struct slice sql_state_copy(struct sql_state *s, struct slice key);     /* the value, in the scratch arena */
/* Has `before_write` see a changed group: once, before it is written or at the next sql_state_release(). */
void sql_state_defer(struct sql_state *s, struct sql_entry *entry);
void sql_state_release(struct sql_state *s);
/* An empty value deletes the row. */
void sql_state_set(struct sql_state *s, struct sql_entry *entry, struct slice value);
void sql_state_put(struct sql_state *s, struct slice key, struct slice value);

/* Visits the rows after `from` that share its first `prefix` bytes, in order. The state may change meanwhile. Until its end the context
 * has another scratch arena, which each step resets: so any number of rows fit into memory. */
struct sql_state_scan {
    struct slice key, value;
    struct sql_state *state;
    struct bytes position;
    size_t prefix;
    struct arena outer;
};
struct sql_state_scan sql_state_scan_begin(struct sql_state *s, struct slice from, size_t prefix);
bool sql_state_scan_next(struct sql_state_scan *scan);
void sql_state_scan_end(struct sql_state_scan *scan);

/* The same change of arenas, for other loops. */
struct arena sql_scratch_enter(struct sql_context *c);
void sql_scratch_leave(struct sql_context *c, struct arena outer);

static inline void sql_key_begin(struct bytes *key, enum sql_space space, int join)
{
    key->len = 0;
    memcpy(bytes_more(key, SQL_PREFIX_BYTES), (uint8_t[]){space, join}, SQL_PREFIX_BYTES);
}

static inline void sql_number_add(struct bytes *out, int64_t number)
{
    uint64_t stored = htobe64(number);

    memcpy(bytes_more(out, sizeof stored), &stored, sizeof stored);
}

/* These functions take from the front of a stored key or value. If that is damaged, they fail and give nothing, 0 or NULL. */
static inline struct slice sql_state_take(struct sql_state *s, struct slice *rest, size_t len)
{
    if (len > rest->len) {
        sql_state_check(s, false);
        return *rest = SLICE_NULL;
    }
    struct slice taken = slice_of(rest->p, len);
    *rest = slice_of(rest->p + len, rest->len - len);
    return taken;
}

static inline int64_t sql_state_take_number(struct sql_state *s, struct slice *rest)
{
    uint64_t stored = 0;
    struct slice taken = sql_state_take(s, rest, sizeof stored);

    if (taken.len)
        memcpy(&stored, taken.p, sizeof stored);
    return (int64_t)be64toh(stored);
}

/* A number to which durations can be added. */
int64_t sql_state_take_time(struct sql_state *s, struct slice *rest);
struct sql_value sql_state_take_value(struct sql_state *s, struct slice *rest, const struct sql_type *type);

#define SQL_TIME_MAX (INT64_C(1) << 61) /* of a row in a window or a join of streams */
