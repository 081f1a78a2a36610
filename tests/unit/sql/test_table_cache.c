/* Pull queries by key, on copies of tables that follow their topics in other threads. */
#include "base/version.h"
#include "sql/once/cache.h"
#include "sql/once/copy_file.h"
#include "tests/unit/sql/sql_world.h"
#include <endian.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utime.h>

#define CHECK_ROWS(sql, rows) CHECK_STR(sql_world_run(w, sql), rows)
#define PULL                  "SELECT n FROM t WHERE k = 'a'"
#define CREATE                                                                                               \
    "CREATE TABLE t (k STRING PRIMARY KEY, n INT) WITH (kafka_topic = 't', value_format = 'DELIMITED', "     \
    "partitions = 2);"

static struct sql_world *w;
static struct sql_table_cache *cache;

static char directory[256];

static void start_cache(const char *path)
{
    cache = sql_table_cache_new(w->rows.heap, w->cluster, path);
    sql_world_restart(w, &(struct sql_options){.table_cache = cache});
}

static void begin(void)
{
    w = sql_world_new(heap_new(false), 1);
    snprintf(directory, sizeof(directory), "%s/tables", test_dir());
    start_cache(directory);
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
    start_cache("/dev/null");
    CHECK_ROWS(PULL, "1");
    CHECK(strstr((char *)w->notices.p, "can't write in the state directory /dev/null"));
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

/* ---- the file ---- */

/* Returns the only file of a copy; NULL: there is none. */
static const char *find_file(void)
{
    static char path[300];
    glob_t files = {0};

    snprintf(path, sizeof(path), "%s/*.db", directory);
    if (glob(path, 0, NULL, &files) != 0)
        return NULL;
    CHECK_EQ(files.gl_pathc, 1);
    snprintf(path, sizeof(path), "%s", files.gl_pathv[0]);
    globfree(&files);
    return path;
}

static int64_t count_reads(void)
{
    MEMORY_LOCK(c, w->cluster);

    return memory_find_topic(c, "t")->records_read;
}

static void add_record(void)
{
    memory_append(w->cluster, "t", 0, -1, "a", "3");
}

static void add_partition(void)
{
    memory_create_topic(w->cluster, "t", 3);
    memory_append(w->cluster, "t", 2, -1, "c", "3");
}

static void delete_records(void)
{
    memory_append(w->cluster, "t", 0, -1, "c", "3");
    memory_find_topic(w->cluster, "t")->partitions.v[0].start = 2;
}

static void recreate_topic(void)
{
    replace_topic((struct uuid){{0xff}}, '6');
}

static void truncate_partition(void)
{
    memory_find_topic(w->cluster, "t")->partitions.v[0] = (struct memory_partition){0};
}

static void wait_two_days(void)
{
    pass_time(48 * 3600 * 1000);
}

static void lose_tombstone(void)
{
    memory_append(w->cluster, "t", 0, -1, "a", NULL);
    memory_compact(w->cluster, "t", true);
    wait_two_days();
}

static void lose_tombstone_early(void)
{
    struct properties *settings = &memory_find_topic(w->cluster, "t")->settings;

    *vector_add(&w->cluster->arena, settings) =
        (struct property){.name = "delete.retention.ms", .value = "60000"};
    memory_append(w->cluster, "t", 0, -1, "a", NULL);
    memory_compact(w->cluster, "t", true);
    pass_time(60000);
}

static void truncate_file(void)
{
    CHECK(truncate(find_file(), 5000) == 0);
}

static const struct {
    void (*change)(void);
    const char *rows;
    int reads;
} changes[] = {
    {wait_two_days, "a|1; b|2", 0}, {add_record, "a|3; b|2", 1},      {add_partition, "a|1; b|2; c|3", 1},
    {delete_records, "b|2", 0},     {recreate_topic, "a|6; b|2", 2},  {truncate_partition, "b|2", 1},
    {lose_tombstone, "b|2", 1},     {lose_tombstone_early, "b|2", 1}, {truncate_file, "a|1; b|2", 2},
};

/* After a restart, a copy has the topic's rows, whatever has happened meanwhile. It reads old records only if it must. */
TEST_EACH(sql_table_cache, continues_after_a_restart, changes)
{
    begin();
    sql_table_cache_drop(cache);
    row->change();
    start_cache(directory);
    CHECK_ROWS("SELECT k, n FROM t WHERE k IN ('a', 'b', 'c')", row->rows);
    CHECK_EQ(count_reads(), 2 + row->reads);
    end();
}

/* A changed byte in any page never gives a wrong or a missing row. At worst, one query fails. The ends of pages hold the rows. */
TEST(sql_table_cache, notices_a_damaged_file)
{
    begin();
    for (int i = 0; i < 30; i++) {
        sql_table_cache_drop(cache);

        FILE *file = fopen(find_file(), "r+");

        fseek(file, i % 5 * 4096 + (i < 5 ? 4 : 4090 - i), SEEK_SET);
        fputc('7', file);
        fclose(file);
        start_cache(directory);
        if (strcmp(sql_world_run(w, PULL), "1") != 0)
            CHECK(w->error.retriable);
        CHECK_ROWS(PULL, "1");
    }
    end();
}

static void copy_file(const char *from, const char *ending, const char *to)
{
    char path[320], bytes[1 << 17];

    snprintf(path, sizeof(path), "%s%s", from, ending);

    FILE *in = fopen(path, "r");
    const size_t n = fread(bytes, 1, sizeof(bytes), in);

    snprintf(path, sizeof(path), "%s%s", to, ending);

    FILE *out = fopen(path, "w");

    CHECK(fwrite(bytes, 1, n, out) == n && fclose(out) == 0 && fclose(in) == 0);
}

static const bool has_rebooted[] = {false, true};

/* The file of a process that was killed is continued, unless the machine has started again. Later releases must recognize these rows. */
TEST_EACH(sql_table_cache, continues_a_file_that_was_left_open, has_rebooted)
{
    struct once_copy_file f = {.heap = heap_new(false), .source = SLICE("{}")};
    struct once_copy_file next = f;
    char path[300], left[300];

    snprintf(path, sizeof(path), "%s/open.db", test_dir());
    snprintf(left, sizeof(left), "%s/left.db", test_dir());
    f.path = path;
    next.path = left;
    once_copy_file_open(&f);
    *vector_add(f.heap, &f.contents.read) = (struct sql_range){0, 3, 7};
    f.boot_id[0] ^= *row;
    once_copy_file_save(&f);
    copy_file(path, "", left);
    copy_file(path, "-wal", left);
    once_copy_file_open(&next);
    CHECK_EQ(next.contents.read.n, !*row);
    once_copy_file_close(&next);
    once_copy_file_close(&f);

    struct once_database d = {0};

    CHECK(sqlite3_open(path, &d.connection) == SQLITE_OK);

    sqlite3_stmt *select = once_prepare(&d, "SELECT i.text || c.text FROM identity i, contents c");

    CHECK(once_fetch(&d, select));
    CHECK_STR(
        (const char *)sqlite3_column_text(select, 0),
        "2 " WEIR_VERSION_TEXT " {}{\"boot\":null,\"topicId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"read\":[[3,7]],"
        "\"foreignSchemas\":[],\"whole\":false,\"time\":0,\"skipped\":[0,\"\"],\"incomplete\":[0,\"\"]}");
    once_database_close(&d);
    heap_drop(f.heap);
}

/* Each of two servers with one state directory keeps its own copy. */
TEST(sql_table_cache, shares_a_directory)
{
    begin();

    struct sql_table_cache *first = cache;

    for (int i = 0; i < 2; i++) {
        start_cache(directory);
        CHECK_ROWS(PULL, "1");
        CHECK_EQ(count_reads(), 4);
        sql_table_cache_drop(cache);
    }
    cache = first;
    end();
}

/* Does what a server's service does in each round. */
static void show_catalog(void)
{
    const struct sql_catalog_image *image = sql_catalog_image(sql_engine_catalog(w->engine));
    const struct sql_source *table = image->sources.n > 0 ? image->sources.v[0].source : NULL;

    pass_time(1);
    sql_table_cache_await_catalog(cache);
    sql_table_cache_set_catalog(cache, image->version,
                                &(struct sql_sources){.v = &table, .n = image->sources.n});
}

static void wait_for_removal(void)
{
    for (time_t limit = time(NULL) + 60; find_file() && time(NULL) < limit; sched_yield())
        show_catalog();
    CHECK(!find_file());
}

/* The file outlasts an idle hour, but not its table. */
TEST(sql_table_cache, keeps_the_file_as_long_as_the_table)
{
    begin();
    pass_time(2 * 3600 * 1000);
    show_catalog();
    CHECK_ROWS(PULL, "1");
    CHECK_EQ(count_reads(), 2);
    CHECK_ROWS("DROP TABLE t", "");
    wait_for_removal();
    end();
}

TEST(sql_table_cache, removes_a_file_that_was_unused_for_a_week)
{
    begin();
    sql_table_cache_drop(cache);
    start_cache(directory);
    CHECK_ROWS("SHOW TYPES", "");
    CHECK(utime(find_file(), &(struct utimbuf){.modtime = time(NULL) - 8 * 24 * 3600}) == 0);
    wait_for_removal();
    end();
}

/* ---- without brokers ---- */

static bool fail_call(struct sql_cluster *c, const char *function)
{
    return false;
}

static void set_available(bool is_available)
{
    MEMORY_LOCK(c, w->cluster);

    c->on_call = is_available ? NULL : fail_call;
}

/* A query gets an error, or on request the old rows, even in a session that has never read the catalog. The copy outlasts the outage. */
TEST(sql_table_cache, has_old_rows_on_request)
{
    begin();
    show_catalog();
    sql_world_restart(w, &(struct sql_options){.table_cache = cache, .is_server = true});
    set_available(false);
    for (time_t limit = time(NULL) + 60; !strstr(sql_world_run(w, PULL), SQL_OLD_ROWS);) {
        CHECK(time(NULL) < limit);
        pass_time(100);
    }
    CHECK(w->error.retriable);
    CHECK_ROWS("SET '" SQL_OLD_ROWS "' = 'true';" PULL, "1");
    CHECK(strstr((char *)w->notices.p, "the rows of T are as they were"));
    add_record();
    set_available(true);
    for (time_t limit = time(NULL) + 60; count_reads() < 3; sched_yield())
        CHECK(time(NULL) < limit);
    CHECK_ROWS(PULL, "3");
    CHECK_EQ(count_reads(), 3);
    end();
}
