/* Pull queries by key, on copies of tables that follow their topics in other threads. */
#include "sql/once/cache.h"
#include "tests/unit/sql/sql_world.h"
#include <endian.h>

#define CHECK_ROWS(sql, rows) CHECK_STR(sql_world_run(w, sql), rows)
#define PULL                  "SELECT n FROM t WHERE k = 'a'"
#define CREATE                                                                                               \
    "CREATE TABLE t (k STRING PRIMARY KEY, n INT) WITH (kafka_topic = 't', value_format = 'DELIMITED', "     \
    "partitions = 2);"

static struct sql_world *w;
static struct sql_table_cache *cache;

static void begin(void)
{
    w = sql_world_new(heap_new(false), 1);
    cache = sql_table_cache_new(w->rows.heap, w->cluster, "/tmp");
    sql_world_restart(w, &(struct sql_options){.table_cache = cache});
    CHECK_ROWS(CREATE, "");
    memory_append(w->cluster, "t", 0, -1, "a", "1");
    memory_append(w->cluster, "t", 1, -1, "b", "2");
    CHECK_ROWS(PULL, "1");
}

static void end(void)
{
    struct heap *heap = w->rows.heap;

    sql_table_cache_drop(cache);
    sql_world_drop(w);
    heap_drop(heap);
}

static void pass_time(int64_t ms)
{
    MEMORY_LOCK(c, w->cluster);

    c->now_ms += ms;
}

/* A query reads the topic itself while the copy is behind, and its rows then say nothing about the copy. */
static bool copy_has_rows(const char *sql, const char *rows)
{
    const bool is_equal = strcmp(sql_world_run(w, sql), rows) == 0;
    MEMORY_LOCK(c, w->cluster);

    return is_equal && c->records_read == 0;
}

static void wait_for_rows(const char *sql, const char *rows)
{
    for (time_t limit = time(NULL) + 60; !copy_has_rows(sql, rows) && time(NULL) < limit;)
        pass_time(100);
    CHECK_ROWS(sql, rows);
}

/* Once a table is copied, a query by key reads no record. */
TEST(sql_table_cache, finds_keys_without_reading)
{
    begin();
    CHECK_ROWS("SELECT k, n, ROWPARTITION FROM t WHERE k IN ('b', 'c', 'a', 'b')", "a|1|0; b|2|1");
    CHECK_ROWS("SELECT n FROM t WHERE k = 'a' AND n = 2", "");
    CHECK(memory_find_topic(w->cluster, "t")->records_read == 2);
    CHECK_ROWS("SELECT ROWVALUE_TEXT FROM t WHERE k = 'a'", "1");
    end();
}

/* A copy follows updates, tombstones, new partitions and retention. */
TEST(sql_table_cache, follows_its_topic)
{
    begin();
    memory_append(w->cluster, "t", 0, -1, "a", "3");
    wait_for_rows(PULL, "3");
    memory_append(w->cluster, "t", 0, -1, "a", NULL);
    wait_for_rows(PULL, "");
    memory_create_topic(w->cluster, "t", 3);
    memory_append(w->cluster, "t", 2, -1, "a", "4");
    wait_for_rows(PULL, "4");
    memory_find_topic(w->cluster, "t")->partitions.v[2].start = 1;
    wait_for_rows(PULL, "");
    end();
}

/* The rows of a topic that was created again go away. */
TEST(sql_table_cache, notices_another_topic)
{
    begin();
    CHECK(sql_cluster_delete_topic(w->cluster, "t", &w->error));
    memory_create_topic(w->cluster, "t", 2);
    memory_append(w->cluster, "t", 0, -1, "a", "5");
    wait_for_rows(PULL, "5");
    end();
}

/* Gives the topic another id and first record, without an error for open readers. Then advances the clock by five seconds. */
static void replace_topic(struct uuid id, char value)
{
    MEMORY_LOCK(c, w->cluster);
    struct memory_topic *t = memory_find_topic(c, "t");

    t->id = id;
    t->partitions.v[0].v[0].record.value.p[0] = value;
    c->now_ms += 5001;
}

/* Old rows are gone within five seconds, even if the new topic has the same offsets and the same last records. */
TEST(sql_table_cache, notices_another_topic_in_time)
{
    begin();
    memory_append(w->cluster, "t", 0, -1, "c", "3");
    sql_table_cache_forget(cache, "t");
    wait_for_rows(PULL, "1");
    replace_topic((struct uuid){{0xff}}, '6');
    CHECK_ROWS(PULL, "6");
    wait_for_rows(PULL, "6");
    end();
}

/* If brokers report no topic ids, each query reads the topic. */
TEST(sql_table_cache, copies_no_topic_without_an_id)
{
    begin();
    replace_topic((struct uuid){0}, '6');
    for (int i = 0; i < 20; i++) {
        CHECK_ROWS(PULL, "6");
        CHECK(!copy_has_rows(PULL, "6"));
    }
    end();
}

/* A server that deletes a topic itself returns none of its rows afterwards. */
TEST(sql_table_cache, forgets_a_dropped_topic_at_once)
{
    begin();
    CHECK_ROWS("DROP TABLE t DELETE TOPIC;" CREATE PULL, "");
    end();
}

/* Each declaration has its own copy, and there may be more of them than the cache holds. */
TEST(sql_table_cache, notices_another_declaration)
{
    char sql[256];

    begin();
    for (int digits = 2; digits < 38; digits++) {
        snprintf(sql, sizeof(sql),
                 "DROP TABLE t; CREATE TABLE t (k STRING PRIMARY KEY, n DECIMAL(%d, %d)) "
                 "WITH (kafka_topic = 't', value_format = 'DELIMITED');" PULL,
                 digits, digits % 2);
        CHECK_ROWS(sql, digits % 2 ? "1.0" : "1");
    }
    end();
}

/* A copy that can't follow its topic any more gives no rows. */
TEST(sql_table_cache, serves_no_stale_rows)
{
    begin();
    {
        MEMORY_LOCK(c, w->cluster);

        memory_append(c, "t", 0, -1, "a", "7");
        c->now_ms += 6000;
    }
    CHECK_ROWS(PULL, "7");
    CHECK(sql_cluster_delete_topic(w->cluster, "t", &w->error));
    pass_time(6000);
    CHECK_ROWS(PULL, "error: there is no topic t");
    end();
}

/* If a copy can't be made, the query reads the topic and says why. */
TEST(sql_table_cache, explains_a_missing_copy)
{
    begin();
    sql_table_cache_drop(cache);
    cache = sql_table_cache_new(w->rows.heap, w->cluster, "/dev/null");
    sql_world_restart(w, &(struct sql_options){.table_cache = cache});
    CHECK_ROWS(PULL, "1");
    CHECK(strstr((char *)w->notices.p, "can't create a file in /dev/null"));
    end();
}

static void append_window(const char *key, uint64_t start, const char *value)
{
    uint8_t bytes[16];

    start = htobe64(start);
    memcpy(mempcpy(bytes, key, strlen(key)), &start, sizeof(start));
    memory_append_record(w->cluster, "w",
                         &(struct sql_record){.key = slice_of(bytes, strlen(key) + sizeof(start)),
                                              .value = value ? SLICE(value) : SLICE_NULL});
}

/* Windows and keys of several columns give the same rows with and without the cache. */
TEST(sql_table_cache, finds_windows)
{
    begin();
    CHECK_ROWS("CREATE TABLE w (k STRING PRIMARY KEY, i INT PRIMARY KEY, n INT) WITH (kafka_topic = 'w', "
               "partitions = 1, "
               "format = 'DELIMITED', window_type = 'TUMBLING', window_size = '1 SECOND')",
               "");
    for (int start = 4000; start >= 0; start -= 1000)
        append_window("a,1", start, "1");
    append_window("a,1", 2000, NULL);
    append_window("a,1", 3000, "2");
    append_window("a,2", 3000, "3");
    for (int i = 0; i < 2; i++) {
        CHECK_ROWS("SELECT * FROM w WHERE k = 'a' AND i = 1 AND WINDOWSTART > 0 AND WINDOWEND <= 4000",
                   "a|1|1000|2000|1; a|1|3000|4000|2");
        CHECK_ROWS(
            "SELECT n FROM w WHERE k IN ('a', 'b') AND i IN (2, 1) AND WINDOWEND = '1970-01-01T00:00:04'",
            "2; 3");
        sql_world_restart(w, &(struct sql_options){0});
    }
    end();
}
