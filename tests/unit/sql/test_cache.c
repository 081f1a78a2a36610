/* The cache of a query's state, against arrays that have each row. Row n has the key "g" or "r" and n, and its value repeats one byte. */
#include "base/containers/list.h"
#include "sql/flow/cache.h"
#include "tests/check.h"
#include <stdio.h>

enum { ROWS = 6000, VALUE_BYTES = 400, MIB = 1 << 20 };

struct world {
    struct sql_cache cache;
    struct arena arena;
    sqlite3 *db;
    uint8_t rows[ROWS], topic[ROWS]; /* the byte of each value; 0: there is no such row */
    int statements;                  /* that SQLite has run */
    char key[16];
    uint8_t value[VALUE_BYTES];
};

static struct slice key_of(struct world *w, int n)
{
    return slice_of(w->key, snprintf(w->key, sizeof w->key, "%c%05d", n < ROWS / 2 ? 'g' : 'r', n));
}

static int number_of(struct slice key)
{
    int n = 0;

    for (size_t i = 1; i < key.len; i++)
        n = 10 * n + key.p[i] - '0';
    return n;
}

static bool send_row(struct sql_cache *c, struct slice key, struct slice value, struct sql_error *e)
{
    uint8_t *row = &container_of(c, struct world, cache)->topic[number_of(key)];

    /* No tombstone comes without a row, unless a scan may have put the row into the file. */
    CHECK(value.p || *row || !c->spaces[key.p[0] - 'a'].is_complete);
    *row = value.p ? value.p[0] : 0;
    return true;
}

static int count_statement(unsigned event, void *world, void *statement, void *text)
{
    ((struct world *)world)->statements++;
    return 0;
}

static void open_cache(struct world *w)
{
    sql_cache_open(&w->cache, w->db, 1);
    w->cache.send = send_row;
    CHECK(sql_cache_load(&w->cache));
    w->statements = 0;
}

static void start(struct world *w)
{
    *w = (struct world){0};
    arena_init(&w->arena, heap_new(false), SIZE_MAX);
    CHECK_EQ(sqlite3_open(":memory:", &w->db), SQLITE_OK);
    CHECK_EQ(sqlite3_exec(w->db, SQL_STATE_SCHEMA "; BEGIN", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_trace_v2(w->db, SQLITE_TRACE_STMT, count_statement, w);
    open_cache(w);
}

static void stop(struct world *w)
{
    CHECK(!w->cache.has_failed);
    sql_cache_close(&w->cache);
    CHECK_EQ(sqlite3_close(w->db), SQLITE_OK);
    arena_drop(&w->arena);
    heap_drop(w->arena.heap);
}

static void put(struct world *w, int n, uint8_t byte)
{
    w->rows[n] = byte;
    sql_cache_put(&w->cache, key_of(w, n),
                  slice_of(memset(w->value, byte, VALUE_BYTES), byte ? VALUE_BYTES - byte % 2 : 0));
}

static void check_row(struct world *w, int n)
{
    const struct sql_entry *entry = sql_cache_get(&w->cache, key_of(w, n));

    CHECK_EQ(entry->len ? entry->value[entry->len - 1] : 0, w->rows[n]);
}

static void check_next(struct world *w, int n)
{
    struct arena *a = &w->arena;
    struct bytes cursor = {.heap = a->heap};
    struct slice key = key_of(w, n), value;
    const int end = n < ROWS / 2 ? ROWS / 2 : ROWS;

    bytes_add(&cursor, key.p, key.len);
    while (++n < end && !w->rows[n])
        ;
    CHECK_EQ(sql_cache_next(&w->cache, &cursor, 1, a, &value), n < end);
    CHECK(n == end || (number_of(bytes_slice(&cursor)) == n && value.p[0] == w->rows[n]));
    bytes_drop(&cursor);
}

/* A new cache computes the checksum from the file. */
static void commit_and_restart(struct world *w)
{
    sql_cache_send(&w->cache);
    CHECK(memcmp(w->topic, w->rows, ROWS) == 0);

    const uint64_t checksum = w->cache.checksum;

    sql_cache_write(&w->cache);
    sql_cache_close(&w->cache);
    open_cache(w);
    CHECK_EQ(w->cache.checksum, checksum);
}

static const int LIMITS[] = {0, MIB, 100 * MIB};

/* With any amount of memory, the cache, its topic and its file have the rows that were put. */
TEST_EACH(sql_cache, keeps_each_row, LIMITS)
{
    struct test_random r;
    struct world w;

    sql_caches_set_limit(*row);
    test_random_init(&r, *row);
    start(&w);
    for (int i = 1; i <= 40000; i++) {
        const int n = test_random_below(&r, ROWS), dice = test_random_below(&r, 1000);

        if (dice < 600)
            put(&w, n, test_random_below(&r, 4));
        else if (dice < 997)
            check_row(&w, n);
        else if (dice < 999)
            check_next(&w, n);
        else
            sql_cache_send(&w.cache);
        if (i % 10000 == 0)
            commit_and_restart(&w);
        CHECK(sql_caches_used() < (size_t)*row + 2 * SQL_CACHE_BYTES_MIN);
    }
    stop(&w);
    CHECK_EQ(sql_caches_used(), 0);
}

static void put_all(struct world *w, int rows)
{
    for (int n = 0; n < rows; n++)
        put(w, n, 1);
    sql_cache_send(&w->cache);
}

/* A scan may write a row that is deleted before it is sent. The topic gets the tombstone, or it couldn't bring the file up to date. */
TEST(sql_cache, row_that_only_the_file_had_gets_a_tombstone)
{
    struct world w;

    start(&w);
    for (int i = 0; i < SQL_SPACES; i++)
        w.cache.spaces[i].is_complete = false;
    put(&w, 1, 1);
    check_next(&w, 0);
    put(&w, 1, 0);
    w.topic[1] = 1; /* as the file has it */
    sql_cache_send(&w.cache);
    CHECK_EQ(w.topic[1], 0);
    stop(&w);
}

/* While the state fits into memory, no new row, scan or commit touches the file. That holds after a restart, too. */
TEST(sql_cache, state_that_fits_needs_no_file)
{
    struct world w;

    start(&w);
    put_all(&w, ROWS / 2);
    CHECK_EQ(w.statements, 0);
    commit_and_restart(&w);
    put_all(&w, ROWS);
    for (int n = 0; n < ROWS; n++) {
        check_next(&w, n);
        put(&w, n * 7 % ROWS, 0);
    }
    CHECK_EQ(w.statements, 0);
    stop(&w);
}

/* Keys that have no row take no memory, such as those of a closed window, or those that a join doesn't find. */
TEST(sql_cache, missing_rows_take_no_memory)
{
    struct world w;

    start(&w);
    put_all(&w, ROWS / 2);
    for (int n = 0; n < ROWS; n++)
        put(&w, n, 0);
    sql_cache_send(&w.cache);
    CHECK_EQ(w.cache.n_entries, 0);
    stop(&w);
}

/* Rows that are read often stay in memory while many others pass through. */
TEST(sql_cache, eviction_keeps_the_rows_in_use)
{
    enum { HOT = 100 };
    struct world w;
    int misses = 0;

    sql_caches_set_limit(MIB);
    start(&w);
    put_all(&w, ROWS);
    sql_cache_write(&w.cache);
    for (int n = 0; n < 3 * ROWS; n++) {
        check_row(&w, n % ROWS);
        w.statements = 0;
        check_row(&w, n % HOT);
        misses += n > ROWS ? w.statements : 0;
    }
    CHECK_EQ(misses, 0);
    stop(&w);
}

/* The limit is that of all caches together, and an idle query leaves its memory to a busy one. */
TEST(sql_cache, caches_share_the_memory)
{
    struct world idle, busy;

    sql_caches_set_limit(2 * MIB);
    start(&idle);
    start(&busy);
    put_all(&idle, ROWS);
    for (int i = 0; i < 5 * ROWS; i++) {
        put(&busy, i % (ROWS / 2), 1);
        if (i % 100 == 0)
            sql_cache_send(&idle.cache);
        CHECK(sql_caches_used() < 2 * MIB + 2 * SQL_CACHE_BYTES_MIN);
    }
    CHECK_EQ(busy.cache.n_entries, ROWS / 2);
    stop(&idle);
    stop(&busy);
}
