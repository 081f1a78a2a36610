/* One-time queries, through the engine. tests/sql/test_relations.py compares many more results with DuckDB's. */
#include "base/text/text.h"
#include "tests/unit/sql/sql_world.h"
#include <sqlite3.h>

enum { ORDERS = 3000, CUSTOMERS = 50, SAMPLE = 1000 };

#define CHECK_ROWS(w, sql, rows) CHECK_STR(sql_world_run(w, sql), rows)

/* Order i is at offset i / 3 of partition i % 3, and has the timestamp 1000 + i. The topic t is empty and undeclared. */
static struct sql_world *shop_new(int orders)
{
    struct sql_world *w = sql_world_new(heap_new(false), 1);
    char key[16], value[128];

    memory_create_topic(w->cluster, "orders", 3);
    memory_create_topic(w->cluster, "customers", 2);
    memory_create_topic(w->cluster, "t", 2);
    CHECK_ROWS(
        w,
        "CREATE STREAM orders (k STRING KEY, id INT, customer INT, status STRING, box STRUCT<n BIGINT>) "
        "WITH (kafka_topic = 'orders', value_format = 'JSON');"
        "CREATE TABLE customers (nr INT PRIMARY KEY, name STRING) WITH (kafka_topic = 'customers', format = "
        "'JSON')",
        "");
    for (int i = 0; i < orders; i++) {
        snprintf(key, sizeof(key), "%d", i);
        snprintf(value, sizeof(value), "{\"id\":%d,\"customer\":%d,\"status\":\"%s\",\"box\":{\"n\":%d}}", i,
                 i % CUSTOMERS, i % 10 ? "paid" : "failed", i);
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

static void check_contains(const void *text, const char *part)
{
    if (!strstr(text, part))
        CHECK_STR(text, part);
}

/* ---- results ---- */

static const struct {
    const char *sql, *rows;
} results[] = {
    {"SELECT 1, 'a', NULL", "1|a|NULL"},
    {"SELECT count(*) WHERE 1 = 2", "0"},
    {"SELECT count(*), max(id) FROM orders WHERE id < 0", "0|NULL"},
    {"SELECT count(*) FROM orders GROUP BY 1", "6"},
    {"SELECT status, count(DISTINCT id / 2), count(id / 2) FROM orders GROUP BY 1", "failed|1|1; paid|3|5"},
    {"SELECT id / 4 AS customer, count(*) FROM orders GROUP BY customer", "0|4; 1|2"},
    {"SELECT id / 4 AS id, count(*) FROM orders GROUP BY id / 4 HAVING id / 4 > 0", "1|2"},
    {"SELECT sum(id) AS id FROM orders GROUP BY status HAVING id > 5 AND min(id) = 1", "15"},
    {"SELECT -id AS customer FROM orders ORDER BY customer + 0 LIMIT 2", "-5; -4"},
    {"SELECT -id AS id FROM orders ORDER BY orders.id LIMIT 2", "0; -1"},
    {"SELECT box->n FROM orders GROUP BY box ORDER BY n DESC LIMIT 1", "5"},
    {"SELECT collect_list(id) FROM (SELECT * FROM orders ORDER BY id DESC) GROUP BY id % 2",
     "[4, 2, 0]; [5, 3, 1]"},
    {"SELECT 1 AS n UNION SELECT 1.0 UNION SELECT NULL UNION ALL SELECT 2.5 ORDER BY n", "NULL; 1.0; 2.5"},
    {"SELECT DISTINCT 9007199254740992 + id % 2 FROM orders ORDER BY 1 DESC",
     "9007199254740993; 9007199254740992"},
    {"SELECT explode(ARRAY['a', '', 'ab', NULL]) ORDER BY 1 DESC", "ab; a; ; NULL"},
    {"SELECT explode(ARRAY[id, 7]) + 1, explode(ARRAY['a']) FROM orders WHERE id = 2", "3|a; 8|NULL"},
    {"SELECT (SELECT sum(id + nr) FROM orders GROUP BY status ORDER BY 1 LIMIT 1) FROM customers LIMIT 2",
     "0; 1"},
    {"SELECT explode(topk(id, 2)) FROM orders", "5; 4"},
    {"SELECT (SELECT sum(n) FROM (SELECT explode(ARRAY[id, 1]) n)) FROM orders WHERE id > 3 ORDER BY 1",
     "5; 6"},
    {"SELECT 1 NOT IN (SELECT NULL), CAST(NULL AS INT) IN (SELECT NULL), 1.0 IN (SELECT id FROM orders)",
     "true|false|true"},
    {"WITH orders AS (SELECT max(id) m FROM orders) SELECT a.m + b.m FROM orders a, orders b", "10"},
    {"SELECT status, sum(count(*)) OVER (ORDER BY status) FROM orders GROUP BY status", "failed|1; paid|6"},
    {"SELECT WINDOWSTART, WINDOWEND, count(*) FROM orders WINDOW TUMBLING (SIZE 4 MILLISECONDS)",
     "1000|1004|4; 1004|1008|2"},
    {"SELECT WINDOWSTART, count(*) FROM orders WINDOW HOPPING (SIZE 4 MILLISECONDS, ADVANCE BY 3 "
     "MILLISECONDS)",
     "999|3; 1002|4; 1005|1"},
    {"SELECT WINDOWSTART, WINDOWEND, count(*) FROM orders WINDOW SESSION (1 MILLISECOND) WHERE id <> 3 GROUP "
     "BY status",
     "1000|1000|1; 1001|1002|2; 1004|1005|2"},
    {"SELECT b.id FROM orders a JOIN orders b WITHIN (1 MILLISECOND, 2 MILLISECONDS) ON a.status = b.status "
     "WHERE a.id = 3",
     "2; 3; 4; 5"},
    {"SELECT count(*) FROM orders a JOIN orders b ON a.ROWTIME = from_unixtime(b.id + 1001)", "5"},
    {"SELECT count(*) BETWEEN 1 AND 2499 FROM customers a, customers b WHERE random() < 0.5", "true"},
    {"SELECT name FROM customers WHERE nr IN (7, 7, 3, 99) OR nr = 4.0", "Shop 3; Shop 4; Shop 7"},
};

/* Each clause means what docs/sql.md says, and no field takes over an alias. */
TEST_EACH(sql_query, gives_these_rows, results)
{
    struct sql_world *w = shop_new(6);

    CHECK_ROWS(w, row->sql, row->rows);
    shop_drop(w);
}

static const struct {
    const char *sql, *place, *advice;
} mistakes[] = {
    {"SELECT * FROM ordres", "ordres", "did you mean"},
    {"SELECT o.staus FROM orders o", "staus", "did you mean STATUS?"},
    {"SELECT 1 FROM orders WHERE status = \"paid\"", "\"paid\"", "single quotes"},
    {"SELECT load_extension('x')", "load_extension", "no function"},
    {"SELECT 1 FROM orders WHERE id", "id", "must be BOOLEAN"},
    {"SELECT id, count(*) FROM orders", "id", "must be in GROUP BY"},
    {"SELECT (SELECT id) FROM orders GROUP BY status", "(SELECT id)", "must be in GROUP BY"},
    {"SELECT (SELECT max(id)) FROM orders", "max(id)", "outer query"},
    {"SELECT sum(max(id)) FROM orders", "max(id)", "aggregate"},
    {"SELECT id FROM orders ORDER BY 2", "2", "from 1 to 1"},
    {"SELECT id AS x, k AS x FROM orders ORDER BY x", "x", "ambiguous"},
    {"SELECT DISTINCT status FROM orders ORDER BY id", "id", "with DISTINCT"},
    {"SELECT 1 UNION SELECT 'a'", "SELECT 'a'", "INTEGER and STRING"},
    {"SELECT 1 UNION SELECT 1, 2", "SELECT 1, 2", "same number"},
    {"SELECT (SELECT id FROM orders)", "(SELECT id FROM orders)", "more than one row"},
    {"SELECT sum(9223372036854775807 - id) FROM orders", "sum(9223372036854775807 - id)", "BIGINT"},
    {"SELECT 1 FROM orders WHERE rank() OVER () = 1", "rank() OVER ()", "use a subquery"},
    {"SELECT lag(id, id) OVER () FROM orders", "lag(id, id) OVER ()", "constant"},
    {"SELECT max(WINDOWEND) FROM orders WINDOW SESSION (1 DAY)", "max(WINDOWEND)", "its session"},
};

/* An error has a place, and says what to do. */
TEST_EACH(sql_query, explains_mistakes, mistakes)
{
    struct sql_world *w = shop_new(6);

    check_contains(sql_world_run(w, row->sql), row->advice);
    CHECK(slice_is(w->error.place, row->place));
    shop_drop(w);
}

/* A star shows the key and the fields. Names, types and times outlast subqueries and sorts. */
TEST(sql_query, results_have_names_and_types)
{
    struct sql_world *w = shop_new(0);

    append(w, "k", "{\"ok\":true,\"list\":[[1]]}");
    CHECK_ROWS(w, "SELECT * FROM (SELECT DISTINCT *, ROWTIME FROM t) ORDER BY OK", "k|true|[[1]]|1000");
    CHECK_STR((char *)w->columns.p, "ROWKEY|ok|list|ROWTIME@");
    CHECK_STR((char *)w->types.p, "STRING|BOOLEAN|ARRAY<ARRAY<BIGINT>>|BIGINT");
    shop_drop(w);
}

/* Any topic can be queried, whatever its name means to SQLite. */
TEST(sql_query, names_of_topics_are_exact)
{
    struct sql_world *w = shop_new(0);
    const char *names[] = {"t", "T", "sqlite_master", "input", "my-topic.v1"};

    for (int i = 0; i < 5; i++) {
        memory_create_topic(w->cluster, names[i], 2);
        memory_append(w->cluster, names[i], 0, -1, names[i], "");
    }
    CHECK_ROWS(w,
               "SELECT a.ROWKEY, b.ROWKEY, sqlite_master.ROWKEY, d.ROWKEY, e.ROWKEY FROM t a, T b, "
               "sqlite_master, input d, `my-topic.v1` e",
               "t|T|sqlite_master|input|my-topic.v1");
    shop_drop(w);
}

/* A join has all columns of wide records. */
TEST(sql_query, wide_records_can_be_joined)
{
    struct sql_world *w = shop_new(0);
    char value[32];

    for (int i = 0; i < 100; i++) {
        snprintf(value, sizeof(value), "{\"f%d\":1}", i);
        append(w, NULL, value);
    }
    CHECK_ROWS(w, "SELECT a.ROWOFFSET, b.ROWOFFSET FROM t a JOIN t b ON a.f70 = b.f99", "70|99");
    shop_drop(w);
}

/* A record that doesn't fit is skipped and counted once, however often the query names its topic. */
TEST(sql_query, counts_records_that_do_not_fit)
{
    struct sql_world *w = shop_new(2);

    memory_append(w->cluster, "orders", 0, -1, "a", "{");
    memory_append(w->cluster, "orders", 0, -1, "b", "{\"id\":[]}");
    memory_append(w->cluster, "orders", 0, -1, "c", NULL);
    CHECK_ROWS(w, "SELECT count(*), sum(a.id + b.id) FROM orders a, orders b", "4|4");
    check_contains(w->notices.p,
                   "2 records of orders didn't fit and were skipped, the first at offset 1 of partition 0: ");
    CHECK_ROWS(w, "SELECT count(*), count(ROWVALUE_BYTES) FROM RECORDS('orders')", "5|4");
    CHECK_STR((char *)w->notices.p, "");
    shop_drop(w);
}

/* An expression that fails gives NULL, or drops the row from its group, and a notice says so. */
TEST(sql_query, counts_expressions_that_fail)
{
    struct sql_world *w = shop_new(2);

    CHECK_ROWS(w, "SELECT 1 / id FROM orders ORDER BY 1", "NULL; 1");
    check_contains(w->notices.p, "failed once, and gave NULL or dropped its row: 1 / id: ");
    CHECK_ROWS(w, "SELECT count(*) FROM orders GROUP BY 1 / id", "1");
    CHECK_ROWS(w, "SELECT id FROM orders WHERE id > 0 AND 1 / id = 1", "1");
    CHECK_STR((char *)w->notices.p, "");
    shop_drop(w);
}

/* A table has the newest value of each key that isn't deleted. No condition brings back an older value. */
TEST(sql_query, a_table_has_the_last_value_of_each_key)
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
    CHECK_ROWS(w, "SELECT * FROM LATEST('t')", "|; a|new; moved|new");
    check_contains(w->notices.p, "needs a key");
    CHECK_ROWS(w, "SELECT * FROM LATEST('t') WHERE ROWOFFSET = 0", "");
    CHECK_ROWS(w, "SELECT * FROM LATEST('t') WHERE ROWPARTITION = 1", "");
    CHECK_ROWS(w, "SELECT * FROM LATEST('t') WHERE ROWTIME > 50", "");
    CHECK_ROWS(w, "SELECT * FROM LATEST('t') WHERE ROWVAL = 'old'", "");
    shop_drop(w);
}

/* ---- costs ---- */

static const struct {
    const char *sql, *rows;
    int orders_read_max;
} reads[] = {
    {"SELECT count(*) FROM RECORDS('orders')", "3000", ORDERS},
    {"SELECT ROWKEY_TEXT FROM RECORDS('orders') WHERE ROWPARTITION = 1 AND ROWOFFSET = 1", "4", 1},
    {"SELECT count(*) FROM RECORDS('orders') WHERE status = 'failed'", "300", SAMPLE + ORDERS},
    {"SELECT count(*) FROM orders WHERE 1 = ROWPARTITION", "1000", 1000},
    {"SELECT count(*) FROM orders WHERE ROWPARTITION IN (0, 2, 9, NULL)", "2000", 2000},
    {"SELECT count(*) FROM orders WHERE ROWPARTITION = 0 OR ROWPARTITION = 1 + 1", "2000", 2000},
    {"SELECT count(*) FROM orders WHERE ROWOFFSET BETWEEN 10 AND 19", "30", 30},
    {"SELECT count(*) FROM orders WHERE ROWOFFSET > 9.5 AND 19.5 > ROWOFFSET", "30", 30},
    {"SELECT count(*) FROM orders WHERE ROWOFFSET IN (5, 7)", "6", 9},
    {"SELECT count(*) FROM orders WHERE ROWOFFSET IN ('0500')", "3", ORDERS},
    {"SELECT count(*) FROM orders WHERE ROWOFFSET < 0", "0", 0},
    {"SELECT count(*) FROM orders WHERE ROWOFFSET <= 9223372036854775807", "3000", ORDERS},
    {"SELECT count(*) FROM orders WHERE ROWOFFSET < 2 OR ROWPARTITION = 1", "1004", ORDERS},
    {"SELECT count(*) FROM orders WHERE ROWTIME > 3989", "10", 10},
    {"SELECT count(*) FROM orders WHERE ROWTIME >= '1970-01-01T00:00:03.990'", "10", 10},
    {"SELECT count(*) FROM orders WHERE ROWTIME > unix_timestamp() - 3600000", "0", 0},
    {"WITH o AS (SELECT id + 1 AS n, ROWOFFSET AS p FROM orders) SELECT sum(n) FROM o WHERE p = 1", "15", 3},
    {"SELECT id FROM orders LIMIT 0", "", 0},
    {"SELECT id FROM orders WHERE ROWPARTITION = 0 LIMIT 2 OFFSET 3", "9; 12", 5},
    {"SELECT id FROM orders ORDER BY ROWOFFSET DESC LIMIT 4", "2997; 2998; 2999; 2994", 130},
    {"SELECT id FROM orders ORDER BY ROWOFFSET DESC, ROWPARTITION DESC LIMIT 2 OFFSET 1", "2998; 2997", 130},
    {"SELECT id FROM orders WHERE ROWPARTITION = 1 AND ROWOFFSET >= 10 ORDER BY ROWOFFSET LIMIT 2", "31; 34",
     130},
    {"SELECT id + 1 FROM orders WHERE id % 400 = 0 ORDER BY ROWOFFSET DESC LIMIT 2", "2801; 2401", 1200},
    {"SELECT count(*), sum(id) FROM (SELECT id FROM orders ORDER BY ROWOFFSET DESC LIMIT 9999)",
     "3000|4498500", ORDERS},
    {"SELECT 1 FROM orders JOIN customers ON nr = customer LIMIT 2", "1; 1", 2},
    {"SELECT 1 FROM customers JOIN orders ON nr = customer LIMIT 2", "1; 1", 2},
    {"SELECT count(*) FROM customers LEFT JOIN orders o ON nr = customer AND o.ROWOFFSET = 0", "50", 3},
    {"SELECT count(*) FROM customers CROSS JOIN orders o WHERE o.ROWTIME > 3989", "500", 10},
    {"SELECT count(*) FROM customers FULL JOIN orders ON nr = id", "3000", ORDERS},
    {"SELECT count(*) FROM orders a, orders b WHERE a.ROWOFFSET = 5 AND b.ROWOFFSET < 10", "90", 30},
    {"SELECT count(*) FROM orders o JOIN LATEST('orders') l ON o.k = l.ROWKEY", "3000", SAMPLE + ORDERS},
    {"SELECT sum((SELECT count(*) FROM orders WHERE customer = nr)) FROM customers", "3000", ORDERS},
    {"SELECT id FROM orders WHERE ROWTIME = (SELECT max(ROWTIME) FROM orders)", "2999", ORDERS},
};

/* A query reads no record twice, and only those that its conditions and its LIMIT need. Pseudo columns need no sample. */
TEST_EACH(sql_query, reads_only_what_it_needs, reads)
{
    struct sql_world *w = shop_new(ORDERS);

    CHECK_ROWS(w, row->sql, row->rows);
    CHECK(memory_find_topic(w->cluster, "orders")->records_read <= row->orders_read_max);
    shop_drop(w);
}

static const struct {
    const char *from;
} large_joins[] = {
    {"orders a FULL JOIN orders b ON b.box->n + 1 = a.id + 1.0"},
    {"orders a, orders b, orders c WHERE a.id = c.id AND b.k IS NOT DISTINCT FROM c.k"},
    {"orders a JOIN orders b WITHIN 0 SECONDS ON a.status = b.status"},
    {"orders a WHERE EXISTS (SELECT 1 FROM orders b, customers WHERE b.id = a.id AND nr = b.customer)"},
    {"orders a WHERE id <= (SELECT max(id) FROM orders WHERE status = a.status) AND id IN (SELECT id FROM "
     "orders)"},
    {"(SELECT max(id) OVER (ORDER BY id) AS m, sum(id) OVER () AS s FROM orders) WHERE m <= s"},
};
static const char *measured_from;

static clock_t count_rows(int n)
{
    struct sql_world *w = shop_new(n);
    clock_t start = clock();
    char sql[256];

    snprintf(sql, sizeof(sql), "SELECT count(*) = %d FROM %s", n, measured_from);
    CHECK_ROWS(w, sql, "true");
    shop_drop(w);
    return clock() - start;
}

/* Joins on an equality, subqueries and running aggregates take linear time. */
TEST_EACH(sql_query, is_not_quadratic, large_joins)
{
    measured_from = row->from;
    test_check_linear(count_rows, 4000, 100);
}

/* The rows of a group keep their order, both while few keys repeat and after many new ones. */
TEST(sql_query, large_groups_keep_their_order)
{
    struct sql_world *w = shop_new(0);

    CHECK_ROWS(w,
               "SELECT count(*), earliest_by_offset(n), latest_by_offset(n) FROM (SELECT "
               "explode(generate_series(1, 120000)) n) "
               "GROUP BY CASE WHEN n BETWEEN 50001 AND 110000 THEN n ELSE n % 2 END LIMIT 3",
               "30000|2|120000; 30000|1|119999; 1|50001|50001");
    shop_drop(w);
}

/* Rows of 60 MB are sorted, grouped and joined in files. */
TEST_LONG(sql_query, keeps_large_results_in_files)
{
    struct sql_world *w = shop_new(ORDERS);

    sqlite3_memory_highwater(true);
    CHECK_ROWS(w,
               "SELECT count(s) FROM customers LEFT JOIN (SELECT rpad(k, 20000, 'x') AS s FROM orders GROUP "
               "BY 1) ON len(s) = nr * 1000",
               "3000");
    CHECK(sqlite3_memory_highwater(false) < 45 << 20);
    shop_drop(w);
}

/* A short query whose plan would double with each line is refused. */
TEST(sql_query, refuses_a_huge_plan)
{
    struct sql_world *w = shop_new(0);
    struct bytes sql;

    bytes_init(&sql, w->rows.heap);
    bytes_printf(&sql, "WITH q0 AS (SELECT 1)");
    for (int i = 0; i < 40; i++)
        bytes_printf(&sql, ", q%d AS (SELECT 1 FROM q%d a, q%d b)", i + 1, i, i);
    bytes_printf(&sql, " SELECT 1 FROM q40");
    check_contains(sql_world_run(w, (char *)sql.p), "too large");
    bytes_drop(&sql);
    shop_drop(w);
}

/* ---- reading ---- */

/* Conditions and orders on time are exact if the timestamps aren't ordered, or come from a column. */
TEST(sql_query, timestamps_may_be_in_any_order)
{
    struct sql_world *w = shop_new(0);

    for (int i = 0; i < 1000; i++)
        memory_append(w->cluster, "t", 0, i == 3 ? 9000 : i == 990 ? 1 : 1000 + i, NULL, "{\"ts\":50000}");
    CHECK_ROWS(w, "SELECT ROWOFFSET FROM t ORDER BY ROWTIME DESC LIMIT 2", "3; 999");
    CHECK_ROWS(w, "SELECT ROWOFFSET FROM t WHERE ROWTIME >= 1999", "3; 999");
    CHECK_ROWS(w, "SELECT ROWOFFSET FROM t WHERE ROWTIME < 1001", "0; 990");
    CHECK_ROWS(
        w,
        "CREATE STREAM s (ts BIGINT) WITH (kafka_topic = 't', value_format = 'JSON', timestamp = 'ts');"
        "SELECT count(*) FROM s WHERE ROWTIME > 40000",
        "1000");
    shop_drop(w);
}

/* The newest records are found between huge gaps, with few readers. */
TEST(sql_query, gaps_hide_no_records)
{
    struct sql_world *w = shop_new(0);
    struct memory_partition *partition = memory_find_topic(w->cluster, "t")->partitions.v;

    for (int i = 0; i < 3; i++) {
        partition->end += 1000000000;
        if (i < 2)
            append(w, NULL, i == 0 ? "{\"n\":1}" : "{\"n\":2}");
    }
    w->cluster->readers_opened = 0;
    CHECK_ROWS(w, "SELECT n FROM t ORDER BY ROWOFFSET DESC LIMIT 5", "2; 1");
    CHECK(w->cluster->readers_opened < 20);
    shop_drop(w);
}

static void append_order(struct sql_output *o, const struct sql_progress *progress)
{
    memory_append(((struct sql_world *)o)->cluster, "orders", 0, -1, NULL, "{}");
}

static void delete_orders(struct sql_output *o, const struct sql_progress *progress)
{
    memory_find_topic(((struct sql_world *)o)->cluster, "orders")->partitions.v[0].start = 2;
}

static void interrupt(struct sql_output *o, const struct sql_progress *progress)
{
    CHECK(progress->records < progress->total);
    ((struct sql_world *)o)->cluster->interrupted = true;
}

/* Runs a query that reports its progress before it reads the orders. */
static const char *count_slowly(struct sql_world *w,
                                void (*on_progress)(struct sql_output *, const struct sql_progress *))
{
    for (int i = 0; i < 20000; i++)
        append(w, NULL, "");
    w->output.progress = on_progress;
    return sql_world_run(w, "SELECT count(*) FROM t UNION ALL SELECT count(*) FROM orders");
}

/* A query doesn't see records that arrive while it runs, even in a topic that it reads later. */
TEST(sql_query, sees_the_topics_as_they_were)
{
    struct sql_world *w = shop_new(10);

    CHECK_STR(count_slowly(w, append_order), "20000; 10");
    CHECK_ROWS(w, "SELECT count(*) > 10 FROM orders", "true");
    shop_drop(w);
}

/* If retention deletes records that a query still needs, the query fails. The next one starts after them. */
TEST(sql_query, fails_if_its_records_are_deleted)
{
    struct sql_world *w = shop_new(10);

    check_contains(count_slowly(w, delete_orders), "were deleted");
    CHECK_ROWS(w, "SELECT count(*) FROM orders", "8");
    shop_drop(w);
}

/* A long scan or join can be interrupted, and gives no partial count. The engine then runs the next query. */
TEST(sql_query, can_be_interrupted)
{
    struct sql_world *w = shop_new(10);

    CHECK_STR(count_slowly(w, interrupt), "");
    CHECK(w->error.interrupted);
    w->cluster->checks_until_interrupt = 500;
    CHECK_ROWS(w,
               "WITH s AS (SELECT explode(generate_series(1, 1000)) n) SELECT 1 FROM s a, s b, s c, s d "
               "WHERE a.n + d.n < 0",
               "");
    CHECK(w->error.interrupted);
    CHECK_ROWS(w, "SELECT 1", "1");
    shop_drop(w);
}

/* Whichever call to the cluster fails, the query fails with that error and frees its memory. */
TEST(sql_query, any_failure_of_the_cluster_fails_the_query)
{
    struct sql_world *w = shop_new(6);
    const char *sql = "SELECT count(name) FROM orders JOIN customers ON nr = customer;"
                      "SELECT id FROM orders WHERE ROWTIME > 1 AND id IN (SELECT nr FROM customers) ORDER BY "
                      "ROWOFFSET DESC LIMIT 1";

    do {
        w->cluster->calls = 0;
        w->cluster->failing_call++;
        sql_world_run(w, sql);
        CHECK_EQ(w->error.retriable, w->cluster->calls >= w->cluster->failing_call);
    } while (w->error.retriable);
    CHECK_STR((char *)w->rows.p, "6; 3");
    shop_drop(w);
}
