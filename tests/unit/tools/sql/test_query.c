/* One-time queries and declarations, through the engine. */
#include "base/text.h"
#include "tests/unit/tools/sql/sql_world.h"
#include "tools/sql/tables/database.h"

enum { ORDERS = 6000, CUSTOMERS = 50, SAMPLE = 1000 };

/* Order i is at offset i / 3 of partition i % 3, and has the timestamp 1000 + i. */
static struct sql_world *shop_new(int orders)
{
    struct sql_world *w = sql_world_new(heap_new(false), 1);
    char key[16], value[128];

    memory_create_topic(w->cluster, "orders", 3);
    memory_create_topic(w->cluster, "customers", 2);
    memory_create_topic(w->cluster, "t", 2);
    for (int i = 0; i < orders; i++) {
        snprintf(key, sizeof(key), "%d", i);
        snprintf(value, sizeof(value), "{\"id\":%d,\"customer\":%d,\"status\":\"%s\"}", i, i % CUSTOMERS,
                 i % 10 ? "paid" : "failed");
        memory_append(w->cluster, "orders", i % 3, 1000 + i, key, value);
    }
    for (int i = 0; i < CUSTOMERS; i++) {
        snprintf(key, sizeof(key), "%d", i);
        snprintf(value, sizeof(value), "{\"name\":\"Shop %d\"}", i);
        memory_append(w->cluster, "customers", i % 2, 1000, key, value);
    }
    return w;
}

static void shop_drop(struct sql_world *w)
{
    struct heap *heap = w->rows.heap;

    sql_world_drop(w);
    heap_drop(heap);
}

static void append(struct sql_world *w, const char *key, const char *value)
{
    memory_append(w->cluster, "t", 0, 1000, key, value);
}

#define CHECK_ROWS(w, sql, rows) CHECK_STR(sql_world_run(w, sql), rows)

static const struct {
    const char *sql, *rows;
    int orders_read_max;
} reads[] = {
    {"SELECT count(*) FROM orders", "6000", ORDERS},
    {"SELECT count(*) FROM orders WHERE status = 'failed'", "600", SAMPLE + ORDERS},
    {"SELECT count(*) FROM orders WHERE partition = 1", "2000", 2000},
    {"SELECT count(*) FROM orders WHERE partition IN (0, 2, 9)", "4000", 4000},
    {"SELECT count(*) FROM orders WHERE partition = 0 OR partition = 2", "4000", 4000},
    {"SELECT count(*) FROM orders WHERE offset BETWEEN 10 AND 19", "30", 30},
    {"SELECT count(*) FROM orders WHERE offset > 9.5 AND offset < 19.5", "30", 30},
    {"SELECT count(*) FROM orders WHERE offset IN (5, 7)", "6", 9},
    {"SELECT count(*) FROM orders WHERE offset < 0", "0", 0},
    {"SELECT count(*) FROM orders WHERE offset = '5' AND partition IN ('1', NULL)", "1", ORDERS},
    {"SELECT count(*) FROM orders WHERE offset <= 9223372036854775807 AND offset < 'a'", "6000", ORDERS},
    {"SELECT count(*) FROM orders WHERE offset < 2 OR partition = 1", "2004", ORDERS},
    {"SELECT count(*) FROM orders WHERE offset = 1 + 1 OR partition = 0 + 1", "2002", ORDERS},
    {"SELECT count(*) FROM orders WHERE (partition, offset) > (2, 1997)", "2", 2000},
    {"SELECT sum(key) FROM orders WHERE (partition, offset) IN (VALUES (0, 1), (1, 2), (1, 1))", "14",
     ORDERS},
    {"SELECT count(*) FROM orders WHERE timestamp > 6989", "10", 10},
    {"SELECT count(*) FROM orders WHERE timestamp > ago('1 hour')", "0", 0},
    {"WITH o AS (SELECT * FROM orders) SELECT sum(id) FROM o WHERE offset = 1", "12", SAMPLE + 3},
    {"SELECT key FROM orders WHERE partition = 0 LIMIT 2 OFFSET 3", "9; 12", 5},
    {"SELECT key FROM orders WHERE partition IN (0, 7) AND key LIKE '%0' LIMIT 2 OFFSET 1", "30; 60", 21},
    {"SELECT key FROM orders ORDER BY offset DESC LIMIT 4", "5997; 5998; 5999; 5994", 130},
    {"SELECT key FROM orders ORDER BY offset DESC, partition DESC LIMIT 2 OFFSET 1", "5998; 5997", 130},
    {"SELECT key FROM orders WHERE partition IN (0, 2) ORDER BY offset DESC LIMIT 3", "5997; 5999; 5994",
     130},
    {"SELECT key FROM orders WHERE partition = 1 AND offset >= 10 ORDER BY offset LIMIT 2", "31; 34", 130},
    {"SELECT id FROM orders WHERE id % 400 = 0 ORDER BY offset DESC LIMIT 2", "5600; 5200", SAMPLE + 1200},
    {"SELECT count(*), sum(key) FROM (SELECT key FROM orders ORDER BY offset DESC LIMIT 9999)",
     "6000|17997000", ORDERS},
    {"SELECT 1 FROM orders o JOIN latest('customers') c ON c.key = o.customer LIMIT 2", "1; 1", SAMPLE + 2},
    {"SELECT 1 FROM customers c JOIN orders o ON c.key = o.customer LIMIT 2", "1; 1", SAMPLE + 2},
    {"SELECT count(*) FROM latest('customers') c LEFT JOIN orders o ON c.key = o.customer", "6000",
     SAMPLE + ORDERS},
    {"SELECT count(*) FROM customers c CROSS JOIN orders o WHERE o.timestamp > 6989", "500", 10},
    {"SELECT count(*) FROM customers FULL JOIN orders USING (key)", "6000", SAMPLE + ORDERS},
    {"SELECT count(*) FROM orders a JOIN orders b ON b.id = a.id + 1", "5999", SAMPLE + ORDERS},
    {"SELECT count(*) FROM orders a, orders b WHERE a.offset = 5 AND b.offset < 10", "90", 30},
    {"SELECT count(*) FROM customers c CROSS JOIN orders o ON o.offset = 100 - c.offset", "150", ORDERS},
    {"SELECT count(*) FROM orders o JOIN latest('orders') l ON o.key = l.key", "6000", ORDERS},
    {"SELECT sum((SELECT count(*) FROM orders WHERE customer = c.key)) FROM customers c", "6000",
     SAMPLE + ORDERS},
    {"SELECT key FROM orders WHERE timestamp = (SELECT max(timestamp) FROM orders)", "5999", ORDERS},
};

/* A query reads no record twice, and only those that its conditions and its LIMIT need. Built-in columns need no sample. */
TEST_EACH(sql_query, reads_only_what_it_needs, reads)
{
    struct sql_world *w = shop_new(ORDERS);

    CHECK_ROWS(w, row->sql, row->rows);
    CHECK(memory_find_topic(w->cluster, "orders")->records_read <= row->orders_read_max);
    shop_drop(w);
}

static clock_t join_orders(int n)
{
    struct sql_world *w = shop_new(n);
    clock_t start = clock();

    CHECK_ROWS(w, "SELECT min(a.id = b.id) FROM orders a JOIN latest('orders') b ON b.key = a.id", "1");
    CHECK_ROWS(w, "SELECT max((SELECT count(*) FROM orders b WHERE b.id = a.key)) FROM orders a", "1");
    shop_drop(w);
    return clock() - start;
}

/* A join or a correlated subquery uses an index, even if it compares text with numbers. */
TEST(sql_query, joins_are_not_quadratic)
{
    test_check_linear(join_orders, 8000, 100);
}

/* A join finds the same rows as a comparison of each pair, and changes no value. */
TEST(sql_query, joins_compare_as_sqlite_does)
{
    struct sql_world *w = shop_new(0);

    append(w, "007", "{\"n\":7,\"s\":\"7\"}");
    append(w, "7", "{\"s\":\"A\"}");
    append(w, "a", "{}");
    append(w, "0.3", "{\"r\":0.1}");
    CHECK_ROWS(w, "SELECT b.key FROM t a CROSS JOIN t b ON b.key = a.n ORDER BY 1", "007; 7");
    CHECK_ROWS(w, "SELECT b.key FROM t a CROSS JOIN t b ON b.key = a.s", "7");
    CHECK_ROWS(w, "SELECT b.key FROM t a CROSS JOIN t b ON b.key = a.s COLLATE NOCASE", "7; a");
    CHECK_ROWS(w, "SELECT b.key FROM t a CROSS JOIN t b ON b.key = a.r + 0.2", "0.3");
    CHECK_ROWS(w, "SELECT count(*) FROM t a CROSS JOIN t b ON b.s IS a.s", "6");
    CHECK_ROWS(
        w, "SELECT key FROM t WHERE (key, partition) IN (VALUES ('007', 0), ('a', 0), ('7', 1)) ORDER BY 1",
        "007; a");
    CHECK_ROWS(w, "SELECT key FROM t WHERE (partition, key) IN (SELECT 0, s FROM t)", "7");
    CHECK_ROWS(w, "SELECT key FROM t WHERE (partition, key) IN (SELECT 0, n FROM t) ORDER BY 1", "007; 7");
    shop_drop(w);
}

/* A sampled field with integers and reals keeps both through a sort. */
TEST(sql_query, sorting_rounds_no_integer)
{
    struct sql_world *w = shop_new(0);

    append(w, NULL, "{\"n\":9007199254740993}");
    append(w, NULL, "{\"n\":2.0}");
    CHECK_ROWS(w, "SELECT n FROM t GROUP BY n", "2.0; 9007199254740993");
    shop_drop(w);
}

/* A sampled field with numbers and text keeps both in a subquery that SQLite stores. */
TEST(sql_query, subqueries_keep_the_types_of_a_mixed_field)
{
    struct sql_world *w = shop_new(0);

    append(w, NULL, "{\"n\":\"007\"}");
    append(w, NULL, "{\"n\":2.0}");
    CHECK_ROWS(w, "WITH s AS MATERIALIZED (SELECT n FROM t) SELECT n FROM s", "007; 2.0");
    shop_drop(w);
}

/* Numbers and text are compared as docs/sql.md says. */
TEST(sql_query, the_type_of_a_field_decides_whether_text_is_a_number)
{
    struct sql_world *w = shop_new(0);

    append(w, "42", "{\"id\":42,\"total\":42,\"mixed\":42}");
    append(w, "042", "{\"id\":42,\"total\":9.5,\"mixed\":\"none\"}");
    CHECK_ROWS(w, "SELECT key = id, key = total, key = mixed FROM t", "1|0|0; 1|0|0");
    CHECK_ROWS(w, "SELECT key = 42, key = value ->> 'id', key = CAST(mixed AS TEXT) FROM t", "1|1|1; 0|0|0");
    CHECK_ROWS(w, "SELECT id > '5', total > '5' FROM t", "1|0; 1|0");
    CHECK_ROWS(w, "CREATE STREAM t (total REAL); SELECT key = total, total > '5' FROM t", "1|1; 0|1");
    shop_drop(w);
}

/* Conditions and orders on time are exact if the timestamps aren't ordered. */
TEST(sql_query, timestamps_may_be_in_any_order)
{
    struct sql_world *w = shop_new(0);

    for (int i = 0; i < 1000; i++)
        memory_append(w->cluster, "t", 0, i == 3 ? 9000 : i == 990 ? 1 : 1000 + i, NULL, "");
    CHECK_ROWS(w, "SELECT offset FROM t ORDER BY timestamp DESC LIMIT 2", "3; 999");
    CHECK_ROWS(w, "SELECT offset FROM t WHERE timestamp >= 1999", "3; 999");
    CHECK_ROWS(w, "SELECT offset FROM t WHERE timestamp < 1001", "0; 990");
    shop_drop(w);
}

/* The sample and the newest records are found between huge gaps, with few readers. */
TEST(sql_query, gaps_hide_no_records)
{
    struct sql_world *w = shop_new(0);
    struct memory_partition *partition = memory_find_topic(w->cluster, "t")->partitions.v;

    for (int i = 0; i < 3; i++) {
        partition->end += 1000000000;
        if (i < 2)
            append(w, NULL, i == 0 ? "{\"n\":1}" : "{\"n\":2}");
    }
    CHECK_ROWS(w, "SELECT n FROM t ORDER BY offset DESC LIMIT 5", "2; 1");
    CHECK(w->cluster->readers_opened < 20);
    shop_drop(w);
}

static bool append_while_reading(struct sql_cluster *c, const char *function)
{
    if (strcmp(function, "sql_reader_open") == 0)
        memory_append(c, "orders", 0, -1, NULL, "{}");
    return true;
}

/* A query doesn't see records that arrive while it runs, even in a topic that it reads later. */
TEST(sql_query, sees_the_topics_as_they_were)
{
    struct sql_world *w = shop_new(10);

    w->cluster->on_call = append_while_reading;
    CHECK_ROWS(w, "SELECT count(*) FROM customers UNION ALL SELECT count(*) FROM orders", "50; 10");
    CHECK_ROWS(w, "SELECT count(*) FROM orders", "12");
    shop_drop(w);
}

static bool delete_while_reading(struct sql_cluster *c, const char *function)
{
    if (strcmp(function, "sql_reader_open") == 0)
        memory_find_topic(c, "orders")->partitions.v[0].start = 2;
    return true;
}

/* If retention deletes records that a query still needs, the query fails. The next one starts after them. */
TEST(sql_query, fails_if_its_records_are_deleted)
{
    struct sql_world *w = shop_new(10);

    w->cluster->on_call = delete_while_reading;
    CHECK(strstr(sql_world_run(w, "SELECT count(*) FROM orders"), "error: "));
    CHECK_ROWS(w, "SELECT count(*) FROM orders", "8");
    shop_drop(w);
}

/* latest() has the newest value of each key that isn't deleted. No condition brings back an older value. */
TEST(sql_query, latest_has_the_last_value_of_each_key)
{
    struct sql_world *w = shop_new(0);

    memory_append(w->cluster, "t", 0, 90, "a", "old");
    memory_append(w->cluster, "t", 0, 10, "a", "new");
    memory_append(w->cluster, "t", 1, 10, "moved", "old");
    memory_append(w->cluster, "t", 0, 20, "moved", "new");
    memory_append(w->cluster, "t", 1, 10, "deleted", "old");
    memory_append(w->cluster, "t", 0, 20, "deleted", NULL);
    memory_append(w->cluster, "t", 0, 20, "", "");
    memory_append(w->cluster, "t", 0, 20, NULL, "keyless");
    CHECK_ROWS(w, "SELECT key, value FROM latest('t') ORDER BY key", "|; a|new; moved|new");
    CHECK_STR((char *)w->notices.p, "1 record of t has no key, and isn't in the table");
    CHECK_ROWS(w, "SELECT key FROM latest('t') WHERE offset = 0", "");
    CHECK_ROWS(w, "SELECT key FROM latest('t') WHERE partition = 1", "");
    CHECK_ROWS(w, "SELECT key FROM latest('t') WHERE timestamp > 50", "");
    CHECK_ROWS(w, "SELECT key FROM latest('t') WHERE value = 'old'", "");
    shop_drop(w);
}

/* The sample has the oldest and the newest records, and stays small with 1,000 partitions. */
TEST(sql_query, samples_both_ends)
{
    struct sql_world *w = shop_new(0);

    memory_create_topic(w->cluster, "t", 1000);
    for (int i = 0; i < 200; i++)
        for (int partition = 7; partition < 1000; partition += 10)
            memory_append(w->cluster, "t", partition, -1, NULL,
                          i == 0     ? "{\"oldest\":1}"
                          : i == 199 ? "{\"newest\":\"\"}"
                                     : "{}");
    CHECK(strstr(sql_world_run(w, "DESCRIBE t"),
                 "headers|JSON|built in; oldest|INTEGER|sampled; newest|TEXT|sampled"));
    CHECK(w->cluster->records_read <= SAMPLE);
    shop_drop(w);
}

/* A star shows the fields, or the value if there are none. Times, booleans and JSON keep their types. */
TEST(sql_query, results_have_names_and_types)
{
    struct sql_world *w = shop_new(0);

    CHECK_ROWS(w, "SELECT * FROM t", "");
    CHECK_STR((char *)w->columns.p, "partition|offset|timestamp@|key|value");
    append(w, "k", "{\"key\":1,\"desc\":true,\"Desc\":[[1]],\"s\":\"[]\"}");
    CHECK_ROWS(w, "SELECT * FROM t ORDER BY s", "0|0|1000|k|1|true|json [[1]]|[]");
    CHECK_STR((char *)w->columns.p, "partition|offset|timestamp@|key|value.key|desc|value.Desc|s");
    CHECK_ROWS(w, "SELECT desc FROM t", "true");
    CHECK_ROWS(w, "SELECT max(timestamp), value -> 'Desc' AS d, (SELECT 1 FROM t) FROM t",
               "1000|json [[1]]|1");
    CHECK_STR((char *)w->columns.p, "max(timestamp)@|d|(SELECT 1 FROM t)");
    shop_drop(w);
}

/* A copy has the columns beyond the 64 that SQLite tells apart. */
TEST(sql_query, wide_records_can_be_joined)
{
    struct sql_world *w = shop_new(0);
    char value[32];

    for (int i = 0; i < 100; i++) {
        snprintf(value, sizeof(value), "{\"f%d\":1}", i);
        append(w, NULL, value);
    }
    CHECK_ROWS(w, "SELECT a.offset, b.offset FROM t a JOIN t b ON a.f70 = b.f99", "70|99");
    shop_drop(w);
}

/* Any topic can be queried, whatever its name means to SQLite. */
TEST(sql_query, names_of_topics_are_exact)
{
    struct sql_world *w = shop_new(0);
    const char *names[] = {"t", "T", "sqlite_master", "json_each", "my-topic.v1"};

    for (int i = 0; i < 5; i++) {
        memory_create_topic(w->cluster, names[i], 2);
        memory_append(w->cluster, names[i], 0, -1, names[i], "");
    }
    CHECK_ROWS(w,
               "SELECT a.key, b.key, sqlite_master.key, d.key, e.key FROM t a, T b, sqlite_master, json_each "
               "d, my-topic.v1 e",
               "t|T|sqlite_master|json_each|my-topic.v1");
    CHECK_ROWS(w, "CREATE STREAM t (n INT); SELECT key FROM T", "T");
    shop_drop(w);
}

/* Each value that isn't JSON is counted once, and only if the query uses a field. */
TEST(sql_query, counts_values_that_are_not_json)
{
    struct sql_world *w = shop_new(0);

    append(w, "a", "{\"n\":1}");
    append(w, "b", "{");
    append(w, "c", "\xff");
    append(w, "d", NULL);
    CHECK_ROWS(w, "SELECT count(a.n), count(b.n) FROM t a, t b", "4|4");
    CHECK_STR((char *)w->notices.p, "2 values of t aren't JSON; their fields are NULL");
    CHECK_ROWS(w, "SELECT count(value) FROM t", "3");
    CHECK_STR((char *)w->notices.p, "");
    shop_drop(w);
}

/* A declaration lasts until it is dropped. With `partitions` it creates its topic. */
TEST(sql_query, declarations_last_for_the_session)
{
    struct sql_world *w = shop_new(0);

    append(w, "1", "tea,2");
    append(w, "1", "tea,3");
    CHECK_ROWS(w,
               "CREATE TABLE stock (id INT KEY, item TEXT, n INT) WITH (kafka_topic = 't', value_format = "
               "'DELIMITED')",
               "");
    CHECK_ROWS(w, "SELECT id + 1, item, n FROM Stock", "2|tea|3");
    CHECK_ROWS(w, "SHOW STREAMS; SHOW TABLES", "stock|t|DELIMITED");
    CHECK_ROWS(w, "DROP TABLE stock; DROP TABLE IF EXISTS stock; SHOW TABLES", "");
    CHECK(strstr(sql_world_run(w, "CREATE TABLE prices (n INT)"), "there is no topic"));
    CHECK(strstr(sql_world_run(w, "CREATE TABLE prices (n INT) WITH (partitions = 4); SHOW TOPICS"),
                 "prices|4|"));
    CHECK_STR(properties_get(&memory_find_topic(w->cluster, "prices")->settings, "cleanup.policy"),
              "compact");
    shop_drop(w);
}

static const struct {
    const char *sql, *place, *advice;
} mistakes[] = {
    {"SELECT * FROM ordres", "ordres", "did you mean orders?"},
    {"SELECT * FROM ORDERS", "ORDERS", "did you mean orders?"},
    {"SELECT o.staus FROM orders o", "o.staus", "did you mean status?"},
    {"SELECT discount FROM orders", "discount", "value ->> 'discount'"},
    {"SELECT discount FROM t", "discount", "CREATE STREAM"},
    {"SELECT 1 FROM orders WHERE status = \"paid\"", "\"paid\"", "single quotes"},
    {"SELECT load_extension('x')", "load_extension", "not authorized"},
    {"SELECT * FROM pragma_database_list()", "", "not authorized"},
    {"CREATE STREAM t; CREATE TABLE T", "T", "declared already"},
    {"CREATE STREAM t WITH (value_format = 'DELIMITED')", "t", "list the columns"},
    {"CREATE STREAM t; DROP TABLE t", "t", "use DROP STREAM"},
    {"DROP TABLE orders", "orders", "isn't declared"},
    {"CREATE STREAM t; CREATE STREAM s AS SELECT key FROM t; DROP STREAM t", "t", "DROP must come before"},
    {"CREATE STREAM s AS SELECT key FROM t; SELECT key FROM t EMIT CHANGES", "EMIT CHANGES",
     "in another process"},
    {"SET 'auto.offset.reset' = 'latest'; CREATE STREAM s AS SELECT key FROM t", "s", "timestamp >= now()"},
};

/* An error has a place, and says what to do. */
TEST_EACH(sql_query, explains_mistakes, mistakes)
{
    struct sql_world *w = shop_new(10);

    if (!strstr(sql_world_run(w, row->sql), row->advice))
        CHECK_STR(w->error.message, row->advice);
    CHECK(slice_is(w->error.place, row->place));
    shop_drop(w);
}

/* A read-only engine refuses each statement that changes the cluster. */
TEST(sql_query, read_only_changes_nothing)
{
    struct sql_world *w = shop_new(1);

    sql_engine_drop(w->engine);
    w->engine = sql_engine_new(w->rows.heap, w->cluster, &(struct sql_options){.read_only = true});
    CHECK(strstr(sql_world_run(w, "INSERT INTO t (key) VALUES ('a')"), "--read-only"));
    CHECK(strstr(sql_world_run(w, "CREATE STREAM s AS SELECT id FROM orders"), "--read-only"));
    CHECK(strstr(sql_world_run(w, "CREATE STREAM s WITH (partitions = 1)"), "--read-only"));
    CHECK_ROWS(w, "CREATE STREAM orders (id TEXT); SELECT id FROM orders", "0");
    shop_drop(w);
}

/* Even SQL that the parser has missed can't name a file. */
TEST(sql_query, the_connection_refuses_files)
{
    struct sql_world *w = shop_new(0);
    struct sql_database *d =
        sql_database_open(&(struct sql_session){.heap = w->rows.heap, .cluster = w->cluster}, &w->error);

    CHECK_EQ(sqlite3_exec(d->db, "ATTACH ':memory:' AS other", NULL, NULL, NULL), SQLITE_AUTH);
    CHECK_EQ(sqlite3_exec(d->db, "VACUUM INTO ':memory:'", NULL, NULL, NULL), SQLITE_AUTH);
    CHECK_EQ(sqlite3_exec(d->db, "PRAGMA temp_store_directory = '.'", NULL, NULL, NULL), SQLITE_AUTH);
    sql_database_close(d);
    shop_drop(w);
}

static void interrupt(struct sql_output *o, const struct sql_progress *progress)
{
    CHECK(progress->records > 0 && progress->records < progress->total);
    ((struct sql_world *)o)->cluster->interrupted = true;
}

/* A long scan reports its progress and can be interrupted. The engine then runs the next query. */
TEST(sql_query, can_be_interrupted)
{
    struct sql_world *w = shop_new(20000);

    w->output.progress = interrupt;
    CHECK_ROWS(w, "SELECT count(*) FROM latest('orders')", "");
    CHECK(w->error.interrupted);
    CHECK_ROWS(w, "SELECT 1", "1");
    shop_drop(w);
}

/* Whichever call to the cluster fails, the query fails with that error and frees its memory. */
TEST(sql_query, any_failure_of_the_cluster_fails_the_query)
{
    struct sql_world *w = shop_new(6);
    const char *sql = "SELECT count(name) FROM orders o JOIN latest('customers') c ON c.key = o.customer;"
                      "SELECT id FROM orders WHERE timestamp > 1 ORDER BY offset DESC LIMIT 1";

    do {
        w->cluster->calls = 0;
        w->cluster->failing_call++;
        sql_world_run(w, sql);
        CHECK_EQ(w->error.retriable, w->cluster->calls >= w->cluster->failing_call);
    } while (w->error.retriable);
    CHECK_STR((char *)w->rows.p, "6; 3");
    shop_drop(w);
}
