/* Push queries, and the order in which the records of several partitions and topics reach a query. */
#include "tests/unit/sql/sql_world.h"

#define JOIN "SELECT s.v, t.v FROM s LEFT JOIN t ON s.k = t.k EMIT CHANGES"

static struct sql_world *world_new(uint64_t seed)
{
    struct sql_world *w = sql_world_new(heap_new(false), seed);

    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    CHECK_STR(sql_world_run(w, "CREATE STREAM s (k STRING KEY, v BIGINT) WITH (kafka_topic = 's', "
                               "value_format = 'DELIMITED', partitions = 3);"
                               "CREATE STREAM timed (v BIGINT) WITH (kafka_topic = 's', value_format = "
                               "'DELIMITED', timestamp = 'v');"
                               "CREATE TABLE t (k STRING PRIMARY KEY, v INT) WITH (kafka_topic = 't', "
                               "value_format = 'DELIMITED', partitions = 2)"),
              "");
    w->cluster->user = w;
    return w;
}

static void world_drop(struct sql_world *w)
{
    struct heap *heap = w->rows.heap;

    sql_world_drop(w);
    heap_drop(heap);
}

/* Rows come by ROWTIME, however the reader interleaves them, and an empty partition holds up nothing. */
TEST(sql_push, partitions_are_merged_by_time)
{
    static const char *const values[] = {"1", "4", "5", "2", "3", "6"};
    static const int times[] = {2, 3, 6, 1, 4, 5};

    for (int seed = 0; seed < 20; seed++) {
        struct sql_world *w = world_new(seed);

        for (int i = 0; i < 6; i++)
            memory_append(w->cluster, "s", i / 3, times[i], NULL, values[i]);
        CHECK_STR(sql_world_run(w, "SELECT rowtime FROM s EMIT CHANGES"), "1; 2; 3; 4; 5; 6");
        CHECK_STR((const char *)w->columns.p, "ROWTIME@");
        CHECK_STR(sql_world_run(w, "SELECT v FROM timed EMIT CHANGES LIMIT 5"), "1; 2; 3; 4; 5");
        world_drop(w);
    }
}

static void add_pairs(struct sql_cluster *c)
{
    c->on_idle = NULL;
    memory_append(c, "s", 0, 10, "k", "1");
    memory_append(c, "s", 1, 20, "k", "2");
    memory_append(c, "t", 1, 10, "k", "1");
    memory_append(c, "t", 1, 20, "k", "2");
}

/* A stream's row meets the table as it was at its time, both while the query runs and afterwards. */
TEST(sql_push, table_comes_first_at_the_same_time)
{
    for (int seed = 0; seed < 20; seed++) {
        struct sql_world *w = world_new(seed);

        w->cluster->on_idle = add_pairs;
        CHECK_STR(sql_world_run(w, JOIN), "1|1; 2|2");
        CHECK_STR(sql_world_run(w, JOIN), "1|1; 2|2");
        world_drop(w);
    }
}

static void add_to_stream(struct sql_cluster *c)
{
    c->on_idle = NULL;
    memory_append(c, "s", 0, 30, "k", "3");
}

/* 'latest' skips the old records of a stream, but not those of the table that it joins. */
TEST(sql_push, latest_reads_tables_from_their_start)
{
    struct sql_world *w = world_new(1);

    add_pairs(w->cluster);
    w->cluster->on_idle = add_to_stream;
    CHECK_STR(sql_world_run(w, "SET 'auto.offset.reset' = 'latest';" JOIN), "3|2");
    world_drop(w);
}

static void change_table(struct sql_cluster *c)
{
    c->on_idle = NULL;
    memory_append(c, "t", 0, 5, "a", "7");
    memory_append(c, "t", 1, 30, "k", NULL);
}

static const struct {
    const char *select, *rows;
    int records_read;
} table_changes[] = {
    {"SELECT * FROM t", "a|7; deleted k|NULL", 2},
    {"SELECT * FROM t WHERE v < 5", "deleted k|NULL", 4},
    {"SELECT sum(v) FROM t", "9; 7", 4},
    {"SELECT t.k, u.v FROM t JOIN t u ON t.k = u.k", "a|7; deleted k|NULL", 8},
};

/* With 'latest', a query of tables shows only new changes, and those take the old rows into account. A plain one reads no old record. */
TEST_EACH(sql_push, latest_shows_only_new_changes_of_a_table, table_changes)
{
    struct sql_world *w = world_new(1);
    char text[200];

    add_pairs(w->cluster);
    w->cluster->on_idle = change_table;
    snprintf(text, sizeof(text), "SET 'auto.offset.reset' = 'latest'; %s EMIT CHANGES", row->select);
    CHECK_STR(sql_world_run(w, text), row->rows);
    CHECK_EQ(memory_find_topic(w->cluster, "t")->records_read, row->records_read);
    world_drop(w);
}

/* As in ksqlDB, a client that doesn't ask for 'latest' gets the whole table. */
TEST(sql_push, server_shows_old_rows_by_default)
{
    struct sql_world *w = world_new(1);

    add_pairs(w->cluster);
    sql_world_restart(w, &(struct sql_options){.is_server = true});
    CHECK_STR(sql_world_run(w, "SELECT rowval FROM latest('t') EMIT CHANGES"), "1; 2");
    world_drop(w);
}

static bool fail_at_random(struct sql_cluster *c, const char *function)
{
    return ((struct sql_world *)c->user)->n_columns == 0 || test_random_below(&c->random, 4) > 0;
}

static void keep_waiting(struct sql_cluster *c)
{
    CHECK(c->now_ms < MEMORY_START_MS + 3600000);
}

/* Once a query has begun, an unavailable cluster neither ends it nor changes its rows. */
TEST(sql_push, query_outlasts_failures)
{
    for (int seed = 0; seed < 20; seed++) {
        struct sql_world *w = world_new(seed);

        add_pairs(w->cluster);
        w->cluster->on_call = fail_at_random;
        w->cluster->on_idle = keep_waiting;
        CHECK_STR(sql_world_run(w, JOIN " LIMIT 2"), "1|1; 2|2");
        world_drop(w);
    }
}

static bool check_memory(struct sql_cluster *c, const char *function)
{
    CHECK(heap_used(c->heap) - arena_size(&c->arena) < 8 << 20);
    return true;
}

/* A partition whose records are all later than those of another isn't read into memory meanwhile. */
TEST(sql_push, partition_that_is_ahead_is_paused)
{
    struct sql_world *w = world_new(1);
    char key[40000] = {0};

    memset(key, 'k', sizeof(key) - 1);
    for (int i = 0; i < 500; i++) {
        memory_append(w->cluster, "s", 0, 2, key, "1");
        memory_append(w->cluster, "s", 1, 1, NULL, "1");
    }
    w->cluster->on_call = check_memory;
    CHECK_STR(sql_world_run(w, "SELECT count(*) FROM s GROUP BY v HAVING count(*) >= 1000 EMIT CHANGES"),
              "1000");
    world_drop(w);
}

/* A notice counts what was skipped or has failed, and says where the first was. */
TEST(sql_push, problems_are_counted)
{
    static const char *const values[] = {"x", "y", "0", "2"};
    struct sql_world *w = world_new(1);

    for (int i = 0; i < 4; i++)
        memory_append(w->cluster, "s", 2, -1, NULL, values[i]);
    CHECK_STR(sql_world_run(w, "SELECT 4 / v FROM s EMIT CHANGES"), "NULL; 2");
    CHECK(strstr((const char *)w->notices.p, "2 records didn't fit; the first at offset 0 of s-2"));
    CHECK(strstr((const char *)w->notices.p, "1 expression failed; the first at offset 2 of s-2"));
    world_drop(w);
}
