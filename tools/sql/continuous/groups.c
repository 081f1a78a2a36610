/* Persistent queries copy the rows of `state` to a topic, so later versions must be able to read them.
 *
 *   key                    value
 *   time                   version (1), highest, closed_until
 *   ["open",7,0.5,null]    version (1), is_visible, timestamp, each key, and the count and value of each aggregate
 *
 * The key of a group is a JSON array, except for x'00ff' (a blob), t'ff' (text that isn't UTF-8), inf and -inf.
 * Each number in a value is a varint with zigzag encoding. A SQL value is a letter for its type, and then:
 *
 *   n                      NULL: nothing
 *   i, b                   integer, boolean: the number
 *   r                      real: the bits of the double, as a number
 *   t, j, x                text, JSON, blob: the length, and the bytes */
#include "tools/sql/continuous/groups.h"
#include "base/json.h"
#include "base/map.h"
#include "base/utf8.h"
#include "proto/varint.h"
#include <inttypes.h>

enum { STATE_VERSION = 1, FLUSH_BYTES = 8 << 20, DELETES_MAX = 10000 };
#define TIME_KEY SLICE("time")

static const char type_letters[] = {[SQL_NULL] = 'n', [SQL_INTEGER] = 'i', [SQL_REAL] = 'r', [SQL_TEXT] = 't',
                                    [SQL_BLOB] = 'x', [SQL_BOOLEAN] = 'b', [SQL_JSON] = 'j'};

struct sql_groups {
    struct heap *heap;
    const struct sql_grouping *grouping;
    sqlite3 *state;
    sqlite3_stmt *load, *store, *delete_closed;
    struct sql_stream_time time, stored_time;
    struct map in_memory; /* name -> struct sql_group */
    struct arena arena;   /* holds those groups */
    struct bytes buffer;  /* the name or value that is being built */
};

/* ---- SQLite's order of values ---- */

static enum sql_type storage_class(struct sql_value v)
{
    return v.type == SQL_BOOLEAN ? SQL_INTEGER : v.type == SQL_JSON ? SQL_TEXT : v.type;
}

static bool has_bytes(struct sql_value v)
{
    return storage_class(v) == SQL_TEXT || v.type == SQL_BLOB;
}

static bool fits_integer(double real)
{
    return real >= -0x1p63 && real < 0x1p63;
}

static double as_real(struct sql_value number)
{
    return number.type == SQL_REAL ? number.real : (double)number.integer;
}

/* Returns the one value that stands for all values that are equal to `v`: 1 for 1.0, and 'a' for 'A' COLLATE NOCASE. */
static struct sql_value normalize(struct arena *a, struct sql_value v, enum sql_collation collation)
{
    v.type = storage_class(v);
    if (v.type == SQL_REAL && fits_integer(v.real) && (double)(int64_t)v.real == v.real)
        return (struct sql_value){.type = SQL_INTEGER, .integer = (int64_t)v.real};
    if (v.type == SQL_TEXT && collation == SQL_RTRIM) {
        while (v.bytes.len > 0 && v.bytes.p[v.bytes.len - 1] == ' ')
            v.bytes.len--;
    }
    if (v.type == SQL_TEXT && collation == SQL_NOCASE) {
        const uint8_t *text = v.bytes.p;

        v.bytes.p = arena_alloc(a, v.bytes.len + 1);
        /* After a NUL, NOCASE compares only the lengths. */
        for (size_t i = 0; i < v.bytes.len && text[i]; i++)
            v.bytes.p[i] = text[i] >= 'A' && text[i] <= 'Z' ? text[i] + ('a' - 'A') : text[i];
    }
    return v;
}

/* Both values are normalized, and neither is NULL. Numbers come before text, and text before blobs. */
static bool is_less(struct sql_value a, struct sql_value b)
{
    if (a.type == b.type)
        return has_bytes(a)         ? slice_cmp(a.bytes, b.bytes) < 0
               : a.type == SQL_REAL ? a.real < b.real
                                    : a.integer < b.integer;
    if (has_bytes(a) || has_bytes(b))
        return !has_bytes(a) || b.type == SQL_BLOB;
    /* An integer and a real look equal only if the integer was rounded up to 2^63. */
    return as_real(a) == as_real(b) ? a.type == SQL_INTEGER : as_real(a) < as_real(b);
}

static struct sql_value copy_value(struct arena *a, struct sql_value v)
{
    if (has_bytes(v))
        v.bytes = v.bytes.len ? arena_copy(a, v.bytes) : SLICE("");
    return v;
}

/* ---- the format ---- */

static void write_key(struct bytes *out, struct sql_value v)
{
    if (v.type == SQL_NULL) {
        bytes_add(out, "null", 4);
    } else if (v.type == SQL_INTEGER) {
        bytes_printf(out, "%" PRId64, v.integer);
    } else if (v.type == SQL_REAL) {
        bytes_printf(out, "%.17g", v.real);
    } else if (v.type == SQL_TEXT && utf8_ok(v.bytes)) {
        json_quote(out, v.bytes);
    } else {
        bytes_printf(out, "%c'", type_letters[v.type]);
        for (size_t i = 0; i < v.bytes.len; i++)
            bytes_printf(out, "%02x", v.bytes.p[i]);
        bytes_add(out, "'", 1);
    }
}

static void write_number(struct bytes *out, int64_t number)
{
    varint_write(bytes_more(out, varint_size(zigzag(number))), zigzag(number));
}

static void write_value(struct bytes *out, struct sql_value v)
{
    bytes_add(out, &type_letters[v.type], 1);
    if (has_bytes(v)) {
        write_number(out, (int64_t)v.bytes.len);
        bytes_add(out, v.bytes.p, v.bytes.len);
    } else if (v.type != SQL_NULL) {
        write_number(out, v.integer);
    }
}

struct value_reader {
    const uint8_t *p, *end;
    bool is_invalid;
};

static int64_t read_number(struct value_reader *r, int64_t min, int64_t max)
{
    int64_t number;

    if (varint_read_i64(&r->p, r->end, &number) && number >= min && number <= max)
        return number;
    r->is_invalid = true;
    return 0;
}

static struct sql_value read_value(struct value_reader *r)
{
    const char *letter = r->p < r->end ? memchr(type_letters, *r->p++, sizeof(type_letters)) : NULL;
    struct sql_value v = {.type = letter ? (enum sql_type)(letter - type_letters) : SQL_NULL};

    r->is_invalid |= !letter;
    if (v.type != SQL_NULL)
        v.integer = read_number(r, INT64_MIN, INT64_MAX);
    if (has_bytes(v)) {
        r->is_invalid |= v.integer < 0 || v.integer > r->end - r->p;
        v.bytes = slice_of(r->p, r->is_invalid ? 0 : (size_t)v.integer);
        r->p += v.bytes.len;
    }
    return v;
}

static bool finish_reading(const struct value_reader *r, struct sql_error *e)
{
    return (!r->is_invalid && r->p == r->end) ||
           sql_fail(e, "the state of the query is damaged, or a newer version of weir has written it");
}

/* ---- the table ---- */

static bool fail_state(struct sql_groups *g, struct sql_error *e)
{
    int code = sqlite3_errcode(g->state);

    if (code == SQLITE_INTERRUPT)
        return sql_fail_interrupted(e);
    sql_fail(e, "can't use the file for the state of the query: %s", sqlite3_errmsg(g->state));
    e->retriable = code == SQLITE_FULL || code == SQLITE_IOERR || code == SQLITE_CANTOPEN;
    return false;
}

/* Starts to read a row's value, after its version. r->p is NULL if there is no such row. */
static bool load_row(struct sql_groups *g, struct slice key, struct value_reader *r, struct sql_error *e)
{
    *r = (struct value_reader){0};
    if (sqlite3_bind_blob64(g->load, 1, key.p, key.len, SQLITE_STATIC) != SQLITE_OK)
        return fail_state(g, e);
    if (sqlite3_step(g->load) == SQLITE_ROW) {
        const void *p = sqlite3_column_blob(g->load, 0);
        struct slice value =
            p ? arena_copy(&g->arena, slice_of(p, (size_t)sqlite3_column_bytes(g->load, 0))) : SLICE("");

        *r = (struct value_reader){.p = value.p, .end = value.p + value.len};
        read_number(r, STATE_VERSION, STATE_VERSION);
    }
    return sqlite3_reset(g->load) == SQLITE_OK || fail_state(g, e);
}

static struct bytes *begin_value(struct sql_groups *g)
{
    g->buffer.len = 0;
    write_number(&g->buffer, STATE_VERSION);
    return &g->buffer;
}

static bool store_row(struct sql_groups *g, struct slice key, int64_t closes_at, const struct bytes *value,
                      struct sql_error *e)
{
    sqlite3_clear_bindings(g->store);
    if (closes_at != SQL_NEVER)
        sqlite3_bind_int64(g->store, 2, closes_at);
    if (sqlite3_bind_blob64(g->store, 1, key.p, key.len, SQLITE_STATIC) != SQLITE_OK ||
        sqlite3_bind_blob64(g->store, 3, value->p, value->len, SQLITE_STATIC) != SQLITE_OK)
        return fail_state(g, e);
    sqlite3_step(g->store);
    return sqlite3_reset(g->store) == SQLITE_OK || fail_state(g, e);
}

static bool load_time(struct sql_groups *g, struct sql_error *e)
{
    struct value_reader r;

    if (!load_row(g, TIME_KEY, &r, e))
        return false;
    g->time.highest = r.p ? read_number(&r, INT64_MIN, INT64_MAX) : INT64_MIN;
    g->time.closed_until = r.p ? read_number(&r, INT64_MIN, SQL_NEVER - 1) : INT64_MIN;
    g->stored_time = g->time;
    return finish_reading(&r, e);
}

static bool store_time(struct sql_groups *g, struct sql_error *e)
{
    if (memcmp(&g->time, &g->stored_time, sizeof(g->time)) == 0)
        return true;
    struct bytes *value = begin_value(g);

    write_number(value, g->time.highest);
    write_number(value, g->time.closed_until);
    g->stored_time = g->time;
    return store_row(g, TIME_KEY, SQL_NEVER, value, e);
}

static struct sql_group *load_group(struct sql_groups *g, struct slice name, const struct sql_value *keys,
                                    struct sql_error *e)
{
    int n_keys = g->grouping->keys.n, n_aggregates = g->grouping->aggregates.n;
    struct sql_group *group = arena_alloc(&g->arena, sizeof(*group));
    struct value_reader r;

    *group = (struct sql_group){
        .name = arena_copy(&g->arena, name),
        .keys = arena_alloc(&g->arena, (size_t)n_keys * sizeof(*group->keys)),
        .accumulators = arena_alloc(&g->arena, (size_t)n_aggregates * sizeof(*group->accumulators)),
        .closes_at = SQL_NEVER,
        .timestamp = -1,
    };
    if (!load_row(g, name, &r, e))
        return NULL;
    if (!r.p) {
        for (int i = 0; i < n_keys; i++)
            group->keys[i] = copy_value(&g->arena, keys[i]);
        return group;
    }
    group->is_visible = read_number(&r, 0, 1);
    group->timestamp = read_number(&r, -1, INT64_MAX);
    for (int i = 0; i < n_keys; i++)
        group->keys[i] = read_value(&r);
    for (int i = 0; i < n_aggregates; i++) {
        group->accumulators[i].count = read_number(&r, 0, INT64_MAX / 2);
        group->accumulators[i].value = read_value(&r);
    }
    return finish_reading(&r, e) ? group : NULL;
}

static bool store_group(struct sql_groups *g, const struct sql_group *group, struct sql_error *e)
{
    struct bytes *value = begin_value(g);

    write_number(value, group->is_visible);
    write_number(value, group->timestamp);
    for (int i = 0; i < g->grouping->keys.n; i++)
        write_value(value, group->keys[i]);
    for (int i = 0; i < g->grouping->aggregates.n; i++) {
        write_number(value, group->accumulators[i].count);
        write_value(value, group->accumulators[i].value);
    }
    return store_row(g, group->name, group->closes_at, value, e);
}

static bool prepare(struct sql_groups *g, const char *sql, sqlite3_stmt **out, struct sql_error *e)
{
    return sqlite3_prepare_v2(g->state, sql, -1, out, NULL) == SQLITE_OK || fail_state(g, e);
}

struct sql_groups *sql_groups_open(struct heap *heap, sqlite3 *state, const struct sql_grouping *grouping,
                                   struct sql_error *e)
{
    struct sql_groups *g = heap_alloc(heap, sizeof(*g));
    uint64_t seed;

    *g = (struct sql_groups){.heap = heap, .grouping = grouping, .state = state};
    sqlite3_randomness(sizeof(seed), &seed);
    map_init(&g->in_memory, heap, seed);
    arena_init(&g->arena, heap, SIZE_MAX);
    bytes_init(&g->buffer, heap);
    if (prepare(g, "SELECT value FROM state WHERE key = ?", &g->load, e) &&
        prepare(g, "INSERT INTO state VALUES (?1, ?2, ?3) ON CONFLICT (key) DO UPDATE SET value = ?3",
                &g->store, e) &&
        prepare(g, "DELETE FROM state WHERE key IN (SELECT key FROM state WHERE closes_at <= ? LIMIT ?)",
                &g->delete_closed, e) &&
        load_time(g, e))
        return g;
    sql_groups_close(g);
    return NULL;
}

void sql_groups_close(struct sql_groups *g)
{
    if (!g)
        return;
    sqlite3_finalize(g->load);
    sqlite3_finalize(g->store);
    sqlite3_finalize(g->delete_closed);
    map_drop(&g->in_memory);
    arena_drop(&g->arena);
    bytes_drop(&g->buffer);
    heap_free(g->heap, g);
}

struct sql_stream_time *sql_groups_time(struct sql_groups *g)
{
    return &g->time;
}

struct sql_group *sql_groups_get(struct sql_groups *g, const struct sql_value *keys, struct sql_error *e)
{
    struct bytes *name = &g->buffer;

    name->len = 0;
    bytes_add(name, "[", 1);
    for (int i = 0; i < g->grouping->keys.n; i++) {
        if (i > 0)
            bytes_add(name, ",", 1);
        write_key(name, normalize(&g->arena, keys[i], g->grouping->keys.v[i]));
    }
    bytes_add(name, "]", 1);

    struct sql_group *group = map_get(&g->in_memory, bytes_slice(name));
    if (!group && (group = load_group(g, bytes_slice(name), keys, e)))
        map_put(&g->in_memory, group->name, group);
    return group;
}

bool sql_groups_should_flush(const struct sql_groups *g)
{
    return g->arena.used >= FLUSH_BYTES;
}

bool sql_groups_flush(struct sql_groups *g,
                      bool (*visit)(void *arg, struct sql_group *group, struct sql_error *e), void *arg,
                      struct sql_error *e)
{
    map_each (struct sql_group, group, &g->in_memory) {
        if (!visit(arg, group, e) || !store_group(g, group, e))
            return false;
        map_remove(&g->in_memory, group->name);
    }
    arena_reset(&g->arena);
    return store_time(g, e);
}

bool sql_groups_delete_closed(struct sql_groups *g, bool *has_more, struct sql_error *e)
{
    sqlite3_bind_int64(g->delete_closed, 1, g->time.closed_until);
    sqlite3_bind_int(g->delete_closed, 2, DELETES_MAX);
    sqlite3_step(g->delete_closed);
    *has_more = sqlite3_changes(g->state) == DELETES_MAX;
    return sqlite3_reset(g->delete_closed) == SQLITE_OK || fail_state(g, e);
}

/* ---- aggregates ---- */

bool sql_groups_add(struct sql_groups *g, struct sql_group *group, const struct sql_value *arguments,
                    struct sql_error *e)
{
    for (int i = 0; i < g->grouping->aggregates.n; i++) {
        const struct sql_aggregate *aggregate = &g->grouping->aggregates.v[i];
        struct sql_value *value = &group->accumulators[i].value, argument = arguments[i];

        if (argument.type == SQL_NULL)
            continue;
        group->accumulators[i].count++;
        if (aggregate->function == SQL_COUNT)
            continue;
        if (value->type == SQL_NULL) {
            *value = copy_value(&g->arena, argument);
        } else if (aggregate->function == SQL_MIN || aggregate->function == SQL_MAX) {
            struct sql_value best = normalize(&g->arena, *value, aggregate->collation);
            struct sql_value other = normalize(&g->arena, argument, aggregate->collation);

            if (aggregate->function == SQL_MIN ? is_less(other, best) : is_less(best, other))
                *value = copy_value(&g->arena, argument);
        } else if (aggregate->function == SQL_AVG || value->type != SQL_INTEGER ||
                   argument.type != SQL_INTEGER) {
            *value = (struct sql_value){.type = SQL_REAL, .real = as_real(*value) + as_real(argument)};
        } else if (__builtin_add_overflow(value->integer, argument.integer, &value->integer)) {
            return sql_fail_at(e, aggregate->place,
                               "integer overflow; write sum(1.0 * x) for a sum of real numbers");
        }
    }
    return true;
}

struct sql_value sql_aggregate_result(const struct sql_aggregate *aggregate, const struct sql_accumulator *a)
{
    if (aggregate->function == SQL_COUNT)
        return (struct sql_value){.type = SQL_INTEGER, .integer = a->count};
    if (aggregate->function == SQL_AVG && a->count > 0)
        return (struct sql_value){.type = SQL_REAL, .real = as_real(a->value) / (double)a->count};
    return a->value;
}
