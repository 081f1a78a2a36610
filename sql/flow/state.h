/* Defines the keys and values in which a continuous query stores its state, and has the functions that read
 * them. cache.h keeps these rows. A *space* is the set of rows of one kind, such as the groups of GROUP BY.
 *
 * Format: version 1; describe.c has that number. A key begins with the letter of its space, and one byte with
 *         the number of its join (0 outside joins). A number has 8 bytes, big-endian. SQL values are encoded
 *         by sql_value_pack(). */
#pragma once
#include "base/libc.h"
#include "sql/flow/cache.h"
#include "sql/functions/function.h"

/* The kinds of rows in a query's state. Each comment says what follows the two-byte prefix in a row's key,
 * and what the row's value is. Parts in brackets are optional. */
enum sql_space {
    /* A single row, whose key is only the prefix. Value: the number of input rows that were aggregated, or
     * stored with their timestamps for a join. */
    SQL_SPACE_SEQUENCE = 'n',
    /* A single row, whose key is only the prefix. Value: the stream time of GROUP BY; see clock.c. */
    SQL_SPACE_GROUP_CLOCK = 't',
    /* One row for each join, whose key is only the prefix. Value: the join's stream time; see clock.c. */
    SQL_SPACE_JOIN_CLOCK = 'j',
    /* Says for which keys of an input table the query's result has a row. Key: the table's key. Value: the
     * byte 1. */
    SQL_SPACE_SHOWN = 'k',
    /* The aggregates of one GROUP BY group. Key: [the window's start], the GROUP BY terms, [the session's end
     * and start]; parts in brackets are optional. Value: see group.c. */
    SQL_SPACE_GROUP = 'g',
    /* An index of session windows by their end. Key: a session's end, and the session's whole key. Value: the
     * byte 1. */
    SQL_SPACE_SESSION_END = 'e',
    /* What each row of an input table has added to the aggregates, so that it can be removed again when the
     * row changes. Key: the table's key. Value: the row's GROUP BY terms and the aggregates' arguments. */
    SQL_SPACE_CONTRIBUTION = 'c',
    /* The stored rows of a join's left side. Key: the row's key, and for a stream also its timestamp and
     * sequence number. Value: see join.c. */
    SQL_SPACE_LEFT = 'l',
    SQL_SPACE_RIGHT = 'r', /* a join's right rows, in the form of SQL_SPACE_LEFT */
    /* An index by time of the stored rows of a join's left stream. Key: a row's timestamp, and that row's
     * whole key. Value: the byte 1. */
    SQL_SPACE_LEFT_TIME = 'a',
    SQL_SPACE_RIGHT_TIME = 'b', /* as SQL_SPACE_LEFT_TIME, for the right stream */
    /* The rows of a join that have no match yet. Key: the last timestamp that a matching row could have, and
     * the row's whole key. Value: the byte 1. */
    SQL_SPACE_UNMATCHED = 'u',
    /* An index of a joined table's rows by their ON expression. Key: a value of that expression, and the
     * whole key of a row with that value. Value: the byte 1. */
    SQL_SPACE_REFERENCE = 'f',
    /* The saved position of a query that has paused in the middle of a long loop (work.h), split into pieces.
     * Key: the piece's number. Value: see work.c. */
    SQL_SPACE_WORK = 'w',
};
enum { SQL_PREFIX_BYTES = 2, SQL_NUMBER_BYTES = 8 };
/* The value of a row whose key says it all. An empty value would delete the row. */
#define SQL_PRESENT SLICE("\1")

struct sql_state {
    struct sql_context *context;
    struct sql_cache *rows; /* holds the rows; an error of this cache fails the whole query */
};

/* If `is_intact` is false, fails the query because its state is damaged. Returns true if the query hasn't
 * failed, now or earlier. */
bool sql_state_check(struct sql_state *s, bool is_intact);
/* Returns a copy of the value of the row with this key, in the context's scratch arena. */
struct slice sql_state_copy(struct sql_state *s, struct slice key);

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

/* Appends the length of `bytes`, and then the bytes. A null slice has the length -1. */
static inline void sql_slice_add(struct bytes *out, struct slice bytes)
{
    sql_number_add(out, bytes.p ? (int64_t)bytes.len : -1);
    bytes_add(out, bytes.p, bytes.len);
}

/* The sql_state_take…() functions remove an item from the front of `rest`, which is a stored key or value,
 * and return the item. If the bytes are damaged, they fail the query, and return an empty slice, 0 or
 * NULL. */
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

struct slice sql_state_take_slice(struct sql_state *s, struct slice *rest);
/* Removes a number from the front of the stored bytes `rest`, and returns it. Unless 0 <= number < end, the
 * query fails because its state is damaged. */
int64_t sql_state_take_below(struct sql_state *s, struct slice *rest, int64_t end);
/* Removes a timestamp from the front of the stored bytes `rest`, and returns it. The query fails, because its
 * state is damaged, unless durations can be added to the timestamp without an overflow. */
int64_t sql_state_take_time(struct sql_state *s, struct slice *rest);
struct sql_value sql_state_take_value(struct sql_state *s, struct slice *rest, const struct sql_type *type);

/* The largest timestamp of a row in a window or in a join of streams. */
#define SQL_TIME_MAX (INT64_C(1) << 61)
