#include "tests/unit/tools/sql/sql_world.h"
#include "tools/sql/common/value_text.h"
#include "tools/sql/continuous/continuous.h"
#include "tools/sql/tables/catalog.h"
#include <stdlib.h>

#define MINUTE 60000
#define PER_MINUTE                                                                                           \
    "SELECT tumble(timestamp, '1 minute') / 60000, count(*) FROM t GROUP BY tumble(timestamp, '1 minute')"

/* A query that the test steps. The topic `t` has three partitions, and `customers` has two. */
struct fixture {
    struct sql_output output;
    struct heap *heap;
    struct arena arena;
    struct sql_world *world;
    struct sql_cluster *cluster;
    struct sql_catalog catalog;
    struct sql_statement statement;
    struct sql_database *database;
    struct sql_continuous *query;
    struct sql_continuous_options options;
    struct sql_error error;
    bool keep_windows_open;
    int n_columns, emitted;
    VECTOR(struct result_row {
        const char *text;
        struct slice group;
    })
    rows; /* after all changes */
    const char *notices;
};

static void on_begin(struct sql_output *o, const struct sql_result *result)
{
    struct fixture *f = (struct fixture *)o;

    f->n_columns = result->n_columns;
    f->rows.n = 0;
}

static void on_row(struct sql_output *o, const struct sql_row *row)
{
    struct fixture *f = (struct fixture *)o;
    struct bytes text = {.heap = f->heap};
    struct json json = {.out = &text};
    int before = f->rows.n;

    f->emitted++;
    for (int i = 0; row->group.p && i < f->rows.n; i++) {
        if (slice_eq(f->rows.v[i].group, row->group))
            vector_remove(&f->rows, i, 1);
    }
    CHECK(!row->is_deleted || f->rows.n < before);
    for (int i = 0; i < f->n_columns; i++)
        sql_value_print_json(&json, NULL, &row->values[i]);
    if (!row->is_deleted)
        *vector_add(&f->arena, &f->rows) =
            (struct result_row){arena_str(&f->arena, bytes_slice(&text)), arena_copy(&f->arena, row->group)};
    bytes_drop(&text);
}

static void on_end(struct sql_output *o)
{
}

static void on_progress(struct sql_output *o, const struct sql_progress *progress)
{
}

static void on_notice(struct sql_output *o, const char *text)
{
    struct fixture *f = (struct fixture *)o;

    f->notices = arena_printf(&f->arena, "%s%s", f->notices, text);
}

static bool on_change(void *arg, const struct sql_change *change, struct sql_error *e)
{
    on_row(arg, &change->row);
    return true;
}

static bool ignore_change(void *arg, const struct sql_change *change, struct sql_error *e)
{
    return true;
}

static struct fixture *fixture_new(uint64_t seed)
{
    struct heap *heap = heap_new(false);
    struct fixture *f = heap_alloc(heap, sizeof(*f));

    *f = (struct fixture){.output = {.begin = on_begin,
                                     .row = on_row,
                                     .end = on_end,
                                     .progress = on_progress,
                                     .notice = on_notice},
                          .heap = heap,
                          .world = sql_world_new(heap, seed),
                          .options = {.emit = on_change, .arg = f}};
    arena_init(&f->arena, heap, SIZE_MAX);
    f->cluster = f->world->cluster;
    memory_create_topic(f->cluster, "t", 3);
    memory_create_topic(f->cluster, "customers", 2);
    CHECK_EQ(sqlite3_open(":memory:", &f->options.state), SQLITE_OK);
    CHECK(sql_connection_run(f->options.state, SQL_STATE_SCHEMA "BEGIN", &f->error));
    return f;
}

static void fixture_drop(struct fixture *f)
{
    struct heap *heap = f->heap;

    sql_continuous_close(f->query);
    sql_database_close(f->database);
    CHECK_EQ(sqlite3_close(f->options.state), SQLITE_OK);
    sql_world_drop(f->world);
    arena_drop(&f->arena);
    heap_free(heap, f);
    heap_drop(heap);
}

static void open_query(struct fixture *f)
{
    struct sql_session session = {.heap = f->heap, .cluster = f->cluster, .catalog = &f->catalog};

    CHECK((f->database = sql_database_open(&session, &f->error)));
    f->query = sql_continuous_open(f->database, &f->statement, &f->error);
    if (!f->query || !sql_continuous_start(f->query, &f->options, &f->error))
        CHECK_STR(f->error.message, "no error");
    f->n_columns = sql_continuous_info(f->query)->result.n_columns;
}

static void start(struct fixture *f, const char *sql)
{
    CHECK(sql_statement_parse(&f->arena, SLICE(sql), &f->statement, &f->error));
    open_query(f);
}

/* Only the state and the positions survive. */
static void restart(struct fixture *f)
{
    const struct sql_positions *positions = sql_continuous_positions(f->query);

    f->options.positions.n = 0;
    for (int i = 0; i < positions->n; i++)
        *vector_add(&f->arena, &f->options.positions) = positions->v[i];
    sql_continuous_close(f->query);
    sql_database_close(f->database);
    open_query(f);
}

static int compare_rows(const void *a, const void *b)
{
    return strcmp(((const struct result_row *)a)->text, ((const struct result_row *)b)->text);
}

static const char *sorted_rows(struct fixture *f)
{
    const char *all = "";

    if (f->rows.n > 0)
        qsort(f->rows.v, (size_t)f->rows.n, sizeof(*f->rows.v), compare_rows);
    for (int i = 0; i < f->rows.n; i++)
        all = arena_printf(&f->arena, "%s%s%s", all, i > 0 ? "; " : "", f->rows.v[i].text);
    return all;
}

/* Steps once a second until nothing happens any more. Returns the result, or the error. */
static const char *settle(struct fixture *f)
{
    for (int idle = 0; idle < 8; f->cluster->now_ms += 1000) {
        int64_t before = f->cluster->records_read;

        if (sql_continuous_step(f->query, f->keep_windows_open, &f->error) == SQL_STEP_FAILED)
            return f->error.message;
        idle = f->cluster->records_read == before ? idle + 1 : 0;
    }
    f->notices = "";
    sql_continuous_report(f->query, &f->output, true);
    return sorted_rows(f);
}

static const char *ask_state(struct fixture *f, const char *sql)
{
    sqlite3_stmt *s;

    CHECK(sqlite3_prepare_v2(f->options.state, sql, -1, &s, NULL) == SQLITE_OK &&
          sqlite3_step(s) == SQLITE_ROW);
    const char *answer = arena_printf(&f->arena, "%s", sqlite3_column_text(s, 0));
    sqlite3_finalize(s);
    return answer;
}

static const char *open_windows(struct fixture *f)
{
    return ask_state(f, "SELECT count(closes_at) FROM state");
}

static void add(struct fixture *f, int32_t partition, int64_t timestamp, const char *value)
{
    memory_append(f->cluster, "t", partition, timestamp, NULL, value);
}

/* ---- results ---- */

#define PICK(random, ...)                                                                                    \
    ((const char *[]){                                                                                       \
        __VA_ARGS__})[test_random_below(random, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))]

static void add_orders(struct fixture *f, struct test_random *r, int n)
{
    for (int i = 0; i < n; i++) {
        const char *status =
            PICK(r, "\"paid\"", "\"PAID\"", "\"paid \"", "\"open\"", "\"\"", "\"7\"", "null");
        const char *mixed = PICK(r, "3", "-2.5", "\"5\"", "\"1.5x\"", "\"five\"", "null", "[1]");
        const char *one = PICK(r, "1", "1.0", "\"1\"", "0", "-0.0", "0.5");
        int number = (int)test_random_below(r, 1000);

        memory_append(
            f->cluster, "t", number % 3, number * 300, PICK(r, "1", "2", "\xff", "\xfe", NULL),
            i == 9 ? "not JSON"
                   : arena_printf(
                         &f->arena,
                         "{\"s\":%s,\"m\":%s,\"one\":%s,\"n\":%d,\"c\":%d,\"ok\":%s,\"tags\":[%d,9]}", status,
                         mixed, one, number % 11, number % 5, number % 2 ? "true" : "false", number % 4));
    }
}

static void add_customers(struct fixture *f)
{
    memory_append(f->cluster, "customers", -1, -1, "1", "{\"name\":\"Old\",\"n\":1}");
    memory_append(f->cluster, "customers", -1, -1, "1", "{\"name\":\"Mill\",\"n\":4}");
    memory_append(f->cluster, "customers", -1, -1, "2", "{\"name\":\"Bakery\",\"n\":4}");
    memory_append(f->cluster, "customers", -1, -1, "3", "{\"name\":\"Dairy\",\"n\":5}");
    memory_append(f->cluster, "customers", -1, -1, "3", NULL);
}

static const char *const queries[] = {
    "SELECT * FROM t",
    "SELECT n + 1 AS x, max(n, c), ok, tags FROM t WHERE x > 5 AND s IN ('paid', 'open', '7')",
    "SELECT offset FROM t WHERE partition IN (0, 2) AND offset IN (1, 5, 30)",
    "SELECT n FROM t WHERE partition = 1 OR offset = 3",
    "SELECT n FROM t WHERE (partition = 1 AND offset = 2) OR (partition = 2 AND offset = 3)",
    "SELECT n FROM t WHERE offset BETWEEN 25 AND 35 AND timestamp > 100000",
    "SELECT n, (SELECT sum(value) FROM json_each(tags)) FROM t WHERE 2 IN (SELECT value FROM "
    "json_each(tags))",
    "SELECT t.n, k.name FROM t JOIN latest('customers') k ON k.key = t.c",
    "SELECT t.n, k.name FROM t, latest('customers') k WHERE k.n = t.partition + 3",
    "SELECT o.n, name FROM t o LEFT JOIN latest('customers') k ON k.key = o.c WHERE name = 'Mill'",
    "SELECT o.n, name FROM t o LEFT JOIN latest('customers') k ON k.key = o.c WHERE k.key = '1'",
    "SELECT a.name, b.name FROM t JOIN latest('customers') a ON a.key = c LEFT JOIN latest('customers') b ON "
    "b.n = t.n",
    "SELECT name, sum(t.n) FROM t LEFT JOIN latest('customers') k ON k.key = t.c GROUP BY k.name",
    "SELECT n, k.n, count(*) FROM t LEFT JOIN latest('customers') k USING (n) GROUP BY k.n, n",
    "SELECT j.value, count(*) FROM t, json_each(t.tags) j GROUP BY 1",
    "SELECT count(*), count(), count(m), sum(m), avg(m), min(m), max(m), sum(ALL n), avg(n), max(key) FROM t",
    "SELECT count(*), sum(n), min(n), avg(n) FROM t WHERE 0",
    "SELECT count(*) FROM t WHERE partition = 7",
    "SELECT m, sum(m), typeof(sum(m)), max(m) FROM t GROUP BY m",
    "SELECT key, ok, count(*), sum(ok) FROM t GROUP BY key, ok",
    "SELECT count(*) FROM t GROUP BY one",
    "SELECT s FROM t GROUP BY s",
    "SELECT json_array(tags -> 0), count(*) FROM t GROUP BY tags -> 0",
    "SELECT json_array(json(tags)), count(*) FROM t GROUP BY json(tags)",
    "SELECT json_array(max(tags -> 0)) FROM t",
    "SELECT count(*) FROM t GROUP BY n % 3 HAVING (n % 3) > 1",
    "SELECT count(*) FROM t GROUP BY 'all'",
    "SELECT upper(s) || '!', round(1.0 * sum(n * 2) / count(*), 2), max(min(n), 3) FROM t GROUP BY "
    "UPPER(t.s)",
    "SELECT (n + c) * 2, abs(n + c), n + c, count(*) FROM t GROUP BY (n + c)",
    "SELECT count(*) FILTER (WHERE n > 5), 1 + sum(n) FILTER (WHERE ok), min(s) FILTER (WHERE 0) FROM t "
    "GROUP BY c",
    "SELECT n % 3 AS x, sum(c) AS total FROM t WHERE x > 0 GROUP BY x HAVING total > 1 AND sum(x) > x",
    "SELECT n % 3 AS n, count(*) FROM t GROUP BY n HAVING n > 2",
    "SELECT c, count(*) FROM t GROUP BY c HAVING count(*) % 2",
    "SELECT lower(s), count(*) FROM t GROUP BY s COLLATE NOCASE",
    "SELECT trim(s), count(*) FROM t GROUP BY s COLLATE RTRIM",
    "SELECT lower(min(s COLLATE NOCASE)), max(s COLLATE NOCASE) = 'PAID ', min(s) FROM t WHERE s > 'A'",
    "SELECT s = 'paid' COLLATE NOCASE, count(*) FROM t GROUP BY 1",
    "SELECT partition = '1', key = 1, max(partition) = '1', max(partition) = key FROM t GROUP BY partition, "
    "key",
    "SELECT s = 7, n = '4' FROM t GROUP BY s, n",
    "SELECT CAST(n AS TEXT) = 4, (c + 0) = '1', (c + 0) = key FROM t GROUP BY CAST(n AS TEXT), c + 0, key",
    "SELECT CASE WHEN n > 5 THEN 'big' END AS size, CASE WHEN NOT (count(*) > 9) THEN 1 END FROM t GROUP BY "
    "size",
    "SELECT min(iif(ok, 9223372036854775807, 9223372036854775808.0)), max(iif(ok, 9007199254740993, "
    "9007199254740992.0)) FROM t",
    "SELECT json_object('c', c, 'n', count(*)), json_array(tags, ok, max(tags)) FROM t GROUP BY c, tags, ok",
    "SELECT iso(tumble(timestamp, '1 minute')) AS minute, s, sum(n) FROM t GROUP BY minute, s",
    "SELECT tumble(m, '1 second'), count(*) FROM t GROUP BY 1",
    "SELECT window_start, h.window_end, avg(n) FROM t, hop(timestamp, '3 minutes', '1 minute') h GROUP BY 1, "
    "window_end",
};

/* A continuous query ends with the result of the one-time query, also if it is restarted from its state. */
TEST_EACH(sql_continuous, ends_like_the_one_time_query, queries)
{
    struct fixture *f = fixture_new((uint64_t)(row - queries));
    struct test_random random = {(uint64_t)(row - queries)};

    add_customers(f);
    add_orders(f, &random, 60);
    start(f, arena_printf(&f->arena, "%s EMIT CHANGES", *row));
    for (int i = 0; i < 3; i++) {
        settle(f);
        add_orders(f, &random, 20);
        restart(f);
    }
    const char *continuous = settle(f);

    CHECK(sql_engine_run(f->world->engine, SLICE(*row), &f->output, &f->error) && f->rows.n > 0);
    CHECK_STR(continuous, sorted_rows(f));
    fixture_drop(f);
}

static const struct {
    const char *query, *place, *message;
} refusals[] = {
    {"SELECT 1 FROM t JOIN customers USING (key)", "customers", "two streams"},
    {"SELECT 1 FROM t a, t b", "t", "two streams"},
    {"SELECT 1 FROM t RIGHT JOIN latest('customers') USING (key)", "RIGHT JOIN", "Flink"},
    {"SELECT 1 FROM t JOIN latest('customers') k ON k.n > t.n", "latest('customers')", "table.column ="},
    {"SELECT 1 FROM t JOIN latest('customers') k ON lower(name) = s", "latest('customers')",
     "table.column ="},
    {"SELECT 1 FROM latest('customers') JOIN t USING (key)", "t", "stream first"},
    {"SELECT count(*) FROM latest('t')", "latest('t')", "kafka_topic = 't'"},
    {"SELECT DISTINCT n FROM t", "DISTINCT", "Flink"},
    {"SELECT n FROM t ORDER BY c", "c", "ORDER BY"},
    {"SELECT n FROM t UNION ALL SELECT 1", "UNION", "Flink"},
    {"WITH x AS (SELECT n FROM t) SELECT * FROM x", "x AS (SELECT n FROM t)", "WITH"},
    {"SELECT * FROM (SELECT n FROM t)", "(SELECT n FROM t)", "subquery"},
    {"SELECT n FROM t WHERE key IN (SELECT key FROM customers)", "customers", "subquery"},
    {"SELECT (SELECT sum(n)) FROM t", "SELECT (SELECT sum(n)) FROM t", "subquery"},
    {"SELECT (SELECT sum(n)) FROM t GROUP BY n", "SELECT sum(n)", "subquery"},
    {"SELECT sum(n) OVER () FROM t", "OVER (", "window functions"},
    {"SELECT 1 + length(\"group_concat\"(s)) FROM t GROUP BY s", "\"group_concat\"", "other than count"},
    {"SELECT count(DISTINCT n) FROM t", "count(DISTINCT n)", "DISTINCT"},
    {"SELECT \"s\", max(n) FROM t", "\"s\"", "add it to GROUP BY"},
    {"SELECT n + c * 2 FROM t GROUP BY n + c", "n", "add it to GROUP BY"},
    {"SELECT count(*) AS n FROM t GROUP BY c HAVING n > 1", "n", "add it to GROUP BY"},
    {"SELECT count(*) FROM t GROUP BY n % 3 HAVING n % 3 > 1", "n", "write (n % 3)"},
    {"SELECT count(*) FROM t GROUP BY t.n % 3 HAVING t.n % 3 > 1", "t.n", "write (t.n % 3)"},
    {"SELECT * FROM t GROUP BY n", "*", "name the columns"},
    {"SELECT n FROM t GROUP BY 0x1", "0x1", "a number"},
    {"SELECT 1", "SELECT 1", "FROM"},
    {"SELECT sum(9223372036854775807) FROM t", "sum(9223372036854775807)", "integer overflow"},
};

/* A query that can't have the right result fails, and the error points at the reason. */
TEST_EACH(sql_continuous, refuses, refusals)
{
    struct fixture *f = fixture_new(1);

    add_customers(f);
    add_orders(f, &(struct test_random){1}, 5);
    const char *result = sql_world_run(f->world, arena_printf(&f->arena, "%s EMIT CHANGES", row->query));

    if (!strstr(result, row->message))
        CHECK_STR(result, row->message);
    CHECK_STR(arena_str(&f->arena, f->world->error.place), row->place);
    fixture_drop(f);
}

/* A record is joined with the table as it is at that time. Earlier rows stay as they were. */
TEST(sql_continuous, keeps_a_joined_table_current)
{
    struct fixture *f = fixture_new(1);

    for (int i = 0; i <= 200; i++)
        memory_append(f->cluster, "customers", -1, -1, "1", arena_printf(&f->arena, "%d", i));
    add(f, 0, 0, "1");
    start(f,
          "SELECT t.offset, k.value FROM t LEFT JOIN latest('customers') k ON k.key = t.value EMIT CHANGES");
    CHECK_STR(settle(f), "0,\"200\"");
    for (int i = 0; i < 2; i++) {
        memory_append(f->cluster, "customers", -1, -1, "1", i == 0 ? "new" : NULL);
        settle(f);
        add(f, 0, 0, "1");
        settle(f);
    }
    CHECK_STR(settle(f), "0,\"200\"; 1,\"new\"; 2,null");
    fixture_drop(f);
}

/* The statement that the refusal of a table recommends shows its changes, also the deletions. */
TEST(sql_continuous, reads_the_changes_of_a_table_as_a_stream)
{
    struct fixture *f = fixture_new(1);

    add_customers(f);
    CHECK_STR(
        sql_world_run(
            f->world,
            "CREATE TABLE customers (name TEXT); CREATE STREAM changes WITH (kafka_topic = 'customers');"
            "SELECT name FROM changes WHERE key = '3' EMIT CHANGES"),
        "Dairy; NULL");
    fixture_drop(f);
}

/* LIMIT ends the query, which then says how many values weren't JSON. */
TEST(sql_continuous, ends_at_its_limit)
{
    struct fixture *f = fixture_new(1);

    add(f, 0, 0, "{\"n\":1}");
    add(f, 0, 0, "{");
    add(f, 0, 0, "{\"n\":3}");
    CHECK_STR(sql_world_run(f->world, "SELECT n FROM t EMIT CHANGES LIMIT 2"), "1; NULL");
    CHECK(!f->cluster->interrupted && strstr((char *)f->world->notices.p, "1 value"));
    CHECK_STR(sql_world_run(f->world, "SELECT offset FROM t GROUP BY 1 EMIT CHANGES LIMIT 2"), "0; 1");
    CHECK_STR(sql_world_run(f->world, "SELECT count(*) FROM t EMIT CHANGES LIMIT 0"), "");
    fixture_drop(f);
}

/* The first row of a group has all records that were there at the start. */
TEST(sql_continuous, shows_no_partial_sums_of_the_history)
{
    struct fixture *f = fixture_new(1);

    for (int i = 0; i < 300; i++)
        add(f, i % 3, 0, "");
    CHECK_STR(sql_world_run(f->world, "SELECT count(*) FROM t EMIT CHANGES"), "300");
    fixture_drop(f);
}

/* ---- windows ---- */

/* No record that was there at the start is late, in whatever order the times come. */
TEST(sql_continuous, history_is_never_late)
{
    struct fixture *f = fixture_new(1);

    for (int i = 0; i < 600; i++)
        add(f, i % 3, i % 2 * 100 * MINUTE, "");
    start(f, PER_MINUTE " EMIT CHANGES GRACE PERIOD '0 seconds'");
    CHECK_STR(settle(f), "0,300; 100,300");
    CHECK_STR(open_windows(f), "1");
    fixture_drop(f);
}

/* A window stays open for the records that another partition had when the query saw a later time. */
TEST(sql_continuous, a_backlog_is_never_late)
{
    struct fixture *f = fixture_new(1);

    start(f, PER_MINUTE " EMIT CHANGES GRACE PERIOD '0 seconds'");
    settle(f);
    for (int i = 0; i < 600; i++)
        add(f, 1, 0, "");
    add(f, 0, 100 * MINUTE, "");
    CHECK_STR(settle(f), "0,600; 100,1");
    fixture_drop(f);
}

/* After its grace period a window leaves the state, although other partitions are idle. It stays closed after a restart. */
TEST(sql_continuous, closes_a_window_after_its_grace_period)
{
    struct fixture *f = fixture_new(1);

    add(f, 1, 0, "");
    add(f, 0, 6 * MINUTE - 1, "");
    start(f, PER_MINUTE " EMIT CHANGES GRACE PERIOD '5 minutes'");
    settle(f);
    add(f, 0, 1, "");
    add(f, 0, 6 * MINUTE, "");
    CHECK_STR(settle(f), "0,2; 5,1; 6,1");
    CHECK_STR(open_windows(f), "2");
    restart(f);
    add(f, 0, MINUTE - 1, "");
    add(f, 0, MINUTE, "");
    CHECK_STR(settle(f), "0,2; 1,1; 5,1; 6,1");
    CHECK(strstr(f->notices, "1 late record of t"));
    fixture_drop(f);
}

/* A record counts in those of its hopping windows that are open, and is reported once. */
TEST(sql_continuous, a_record_can_be_late_for_some_windows)
{
    struct fixture *f = fixture_new(1);

    add(f, 0, 5 * MINUTE, "");
    start(f, "SELECT window_end / 60000, count(*) FROM t, hop(timestamp, '3 minutes', '1 minute') GROUP BY "
             "window_end "
             "EMIT CHANGES GRACE PERIOD '0 seconds'");
    settle(f);
    add(f, 0, 3 * MINUTE, "");
    CHECK_STR(settle(f), "6,2; 7,1; 8,1");
    CHECK(strstr(f->notices, "1 late record of t"));
    fixture_drop(f);
}

/* A record of 2099 closes no window. One from a clock that is an hour ahead closes only windows of the past. */
TEST(sql_continuous, a_wrong_clock_closes_no_current_window)
{
    struct fixture *f = fixture_new(1);

    add(f, 0, 0, "");
    add(f, 0, 4070908800000, "");
    start(f, PER_MINUTE " EMIT CHANGES GRACE PERIOD '1 minute'");
    settle(f);
    CHECK_STR(open_windows(f), "2");
    add(f, 0, MEMORY_START_MS, "");
    add(f, 0, MEMORY_START_MS + 60 * MINUTE, "");
    settle(f);
    CHECK_STR(open_windows(f), "3");
    fixture_drop(f);
}

/* The caller can keep windows open. Then they all leave the state, even if that takes several steps. */
TEST(sql_continuous, closes_many_windows_when_the_caller_allows_it)
{
    struct fixture *f = fixture_new(1);

    for (int i = 0; i < 12000; i++)
        add(f, 0, i * MINUTE, "");
    f->options.emit = ignore_change;
    f->keep_windows_open = true;
    start(f, PER_MINUTE " EMIT CHANGES");
    settle(f);
    CHECK_STR(open_windows(f), "12000");
    f->keep_windows_open = false;
    settle(f);
    CHECK_STR(open_windows(f), "1441"); /* the default grace period is a day */
    fixture_drop(f);
}

/* Records without a valid window share the key NULL, and that group never closes. */
TEST(sql_continuous, the_window_null_stays_open)
{
    struct fixture *f = fixture_new(1);

    add(f, 0, 0, "0000-01-01");
    add(f, 0, 0, "2026-01-01");
    start(f, "SELECT count(*) FROM t GROUP BY iso(tumble(value, '1 week')) EMIT CHANGES");
    settle(f);
    add(f, 0, 0, "never");
    CHECK_STR(settle(f), "1; 2");
    fixture_drop(f);
}

/* A group that can get records of many windows never closes, so it can't have a grace period. */
TEST(sql_continuous, a_grace_period_needs_a_window)
{
    struct fixture *f = fixture_new(1);

    CHECK(strstr(sql_world_run(f->world,
                               "SELECT count(*) FROM t GROUP BY tumble(timestamp, '1 hour') % 86400000 "
                               "EMIT CHANGES GRACE PERIOD '1 hour'"),
                 "needs a time window"));
    fixture_drop(f);
}

/* ---- topics ---- */

/* Conditions on partition, offset and time restrict what is read. */
TEST(sql_continuous, reads_only_what_its_conditions_allow)
{
    struct fixture *f = fixture_new(1);

    for (int i = 0; i < 300; i++)
        add(f, i / 100, i, "");
    start(f, "SELECT count(*) FROM t WHERE partition > 0 AND offset >= 90 AND timestamp >= 195 EMIT CHANGES");
    CHECK_STR(settle(f), "15");
    CHECK_EQ(f->cluster->records_read, 15);
    fixture_drop(f);
}

/* A partition that is added is read from its start, even if the query began at the end, and whichever call fails once. */
TEST(sql_continuous, reads_added_partitions)
{
    for (int call = 0; call <= 4; call++) {
        struct fixture *f = fixture_new(1);

        add(f, 0, 0, "");
        f->options.from_end = true;
        start(f, "SELECT partition, offset FROM t EMIT CHANGES");
        add(f, 0, 0, "");
        CHECK_STR(settle(f), "0,1");
        memory_create_topic(f->cluster, "t", 5);
        add(f, 4, 0, "");
        f->cluster->failing_call = f->cluster->calls + call;
        CHECK_STR(settle(f), "0,1; 4,0");
        fixture_drop(f);
    }
}

/* The query fails if its topic is deleted. */
TEST(sql_continuous, fails_if_its_topic_is_deleted)
{
    struct fixture *f = fixture_new(1);

    start(f, "SELECT count(*) FROM t EMIT CHANGES");
    CHECK_STR(settle(f), "0");
    memory_find_topic(f->cluster, "t")->is_deleted = true;
    CHECK_STR(settle(f), "the topic t has been deleted");
    fixture_drop(f);
}

/* Whichever call to the cluster fails, the query frees its memory, and gives an error or the right result. */
TEST(sql_continuous, survives_a_failure_of_each_call)
{
    bool has_failed = true;

    for (int call = 1; has_failed; call++) {
        struct fixture *f = fixture_new(1);

        add_customers(f);
        add(f, 0, 0, "{\"c\":1}");
        f->cluster->failing_call = call;
        const char *result =
            sql_world_run(f->world, "SELECT name, count(*) FROM t JOIN latest('customers') k ON k.key = c "
                                    "GROUP BY name, tumble(t.timestamp, '1 hour') EMIT CHANGES");

        CHECK_STR(result, strstr(result, "error") ? "error: the cluster is unavailable" : "Mill|1");
        has_failed = f->cluster->calls >= call;
        fixture_drop(f);
    }
}

/* ---- state ---- */

static int take_instruction_count(sqlite3 *db)
{
    int count = 0;

    for (sqlite3_stmt *s = NULL; (s = sqlite3_next_stmt(db, s));)
        count += sqlite3_stmt_status(s, SQLITE_STMTSTATUS_VM_STEP, true);
    return count;
}

/* With 3,000 groups and 3,000 rows in a joined table, a new record costs SQLite a few hundred instructions, and gives one row. */
TEST(sql_continuous, a_step_costs_what_is_new)
{
    struct fixture *f = fixture_new(1);

    for (int i = 0; i < 3000; i++) {
        const char *value = arena_printf(&f->arena, "{\"n\":%d}", i);

        memory_append(f->cluster, "customers", -1, -1, value, value);
        add(f, 0, 0, value);
    }
    f->options.emit = ignore_change;
    start(f, "SELECT n, count(*) FROM t JOIN latest('customers') USING (n) GROUP BY n, tumble(t.timestamp, "
             "'1 day') EMIT CHANGES");
    settle(f);
    f->options.emit = on_change;
    restart(f);
    settle(f);
    take_instruction_count(f->database->db);
    take_instruction_count(f->options.state);
    add(f, 0, 1, "{\"n\":7}");
    CHECK_STR(settle(f), "7,2");
    CHECK_EQ(f->emitted, 1);
    CHECK(take_instruction_count(f->database->db) + take_instruction_count(f->options.state) < 1000);
    fixture_drop(f);
}

/* The state has the format that groups.c documents. */
TEST(sql_continuous, state_format)
{
    struct fixture *f = fixture_new(1);

    add(f, 0, 5, "a\n");
    start(f, "SELECT sum(3), avg(2.0) FROM t GROUP BY value, key, x'ff', tumble(timestamp, '2 ms') EMIT "
             "CHANGES GRACE PERIOD '1 ms'");
    settle(f);
    CHECK_STR(
        ask_state(
            f, "SELECT group_concat(key || ' ' || quote(closes_at) || ' ' || hex(value), '; ') FROM state"),
        "[\"a\\n\",null,x'ff',4] 6 02020A7404610A6E7802FF6908026906027280808080808080808001; time NULL "
        "020A08");
    fixture_drop(f);
}

static const char *const damaged_values[] = {"NULL",           "x'0402000269'",   "x'0202'",
                                             "x'020200023f'",  "x'02020002747e'", "x'020200027401'",
                                             "x'020200026e00'"};

/* A group that can't be read fails the query. */
TEST_EACH(sql_continuous, refuses_damaged_state, damaged_values)
{
    struct fixture *f = fixture_new(1);

    ask_state(f, arena_printf(&f->arena,
                              "INSERT INTO state VALUES (CAST('[]' AS BLOB), NULL, %s) RETURNING 1", *row));
    start(f, "SELECT max(key) FROM t EMIT CHANGES");
    CHECK(strstr(settle(f), "is damaged"));
    fixture_drop(f);
}

/* If the state's disk is full, the query fails with an error after which a persistent query tries again. */
TEST(sql_continuous, fails_on_a_full_disk)
{
    struct fixture *f = fixture_new(1);

    for (int i = 0; i < 1000; i++)
        add(f, 0, 0, "");
    ask_state(f, "PRAGMA max_page_count = 3");
    start(f, "SELECT count(*) FROM t GROUP BY offset EMIT CHANGES");
    CHECK(strstr(settle(f), "disk is full") && f->error.retriable);
    fixture_drop(f);
}
