/* The queries of a file, through faults and restarts. */
#include "sql/flow/cache.h"
#include "sql/service/status.h"
#include "tests/unit/sql/file_world.h"
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static void check_both(struct world *w)
{
    check_totals(w);
    CHECK_STR(run(w, "SELECT id FROM big ORDER BY 1"),
              run(w, "SELECT id FROM orders WHERE total >= 5 ORDER BY 1"));
}

static const char *state_file(struct world *w)
{
    return arena_printf(&w->arena, "%s/" STATE_TOPIC ".db", w->options.state_dir);
}

/* ---- exactly once ---- */

static void fail_next_call(struct world *w)
{
    w->cluster->failing_call = w->cluster->calls + 1;
}

static void compact_state(struct world *w)
{
    if (topic(w, STATE_TOPIC))
        memory_compact(w->cluster, STATE_TOPIC, true);
}

/* It waits for the locked files of the first process, which can't go on meanwhile. */
static void run_second_process(struct world *w)
{
    add_orders(w, 2);
    CHECK_STR(run_for(w, TOTALS BIG, 26000), "");
    compact_state(w);
}

static const struct {
    void (*event)(struct world *w);
    bool is_restart;
} faults[] = {{crash, false}, {crash, true}, {fail_next_call, true}, {run_second_process, true}};

/* Each record counts once, at whichever call the process ends, the cluster fails, or a second process runs. */
TEST_LONG_EACH(sql_persistent, results_are_exact_after_a_fault_at_any_call, faults)
{
    bool is_idle = false;

    for (int call = 1; !is_idle; call++) {
        struct world *w = world_new(row - faults, 3);

        if (row->is_restart)
            CHECK_STR(run(w, TOTALS BIG), "");
        add_orders(w, 3);
        w->event = row->event;
        w->event_call = w->cluster->calls + call;

        const char *error = run_for(w, TOTALS BIG, 2000);

        if (!w->sql->error.retriable && !(row->event == run_second_process && strstr(error, "fenced")))
            CHECK_STR(error, "");
        is_idle = w->event != NULL;
        w->event = NULL;
        w->cluster->failing_call = 0;
        if (call % 3 == 0)
            compact_state(w);
        if (call % 5 == 0)
            remove(state_file(w));
        if (!is_idle) /* else this checks that the calls have covered all of the work */
            CHECK_STR(run(w, TOTALS BIG), "");
        check_both(w);
        world_drop(w);
    }
}

static void let_transaction_time_out(struct world *w)
{
    sql_writer_close(sql_writer_open(w->cluster, STATE_TOPIC, &w->sql->error));
    add_orders(w, 5);
}

/* A process that is fenced, but not by another process, recovers by itself. */
TEST(sql_persistent, process_continues_after_the_timeout_of_a_transaction)
{
    struct world *w = world_new(1, 5);

    w->event = let_transaction_time_out;
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(w);
}

static void run_idle_second_process(struct world *w)
{
    CHECK_STR(run_for(w, TOTALS, 15000), "");
}

/* A process notices its successor even if it has nothing to write, and its error doesn't invite a restart. */
TEST(sql_persistent, second_process_fences_an_idle_one)
{
    struct world *w = world_new(1, 5);

    w->event = run_idle_second_process;
    CHECK_FAILS(w, TOTALS, "fenced");
    CHECK(!w->sql->error.retriable);
    world_drop(w);
}

static void repeat_last_order(struct world *w)
{
    topic(w, "orders")->partitions.v[1].repeats_last = true;
}

/* A record that a broker sends twice moves no position. The query still commits its result, and leaves no transaction open. */
TEST(sql_persistent, result_without_a_change_of_state_is_committed)
{
    struct world *w = world_new(1, 2);

    w->event = repeat_last_order;
    CHECK_STR(run(w, BIG), "");
    CHECK_STR(run(w, "SELECT id FROM big"), "1; 1");
    world_drop(w);
}

/* A query that is far behind says so. */
TEST(sql_persistent, lag_is_reported)
{
    struct world *w = world_new(1, 11000);

    CHECK_STR(run(w, "CREATE STREAM a AS SELECT id FROM orders WHERE id < 0"), "");
    CHECK(strstr((const char *)w->sql->notices.p, "records are still to be read"));
    world_drop(w);
}

/* ---- one record, many transactions ---- */

#define SERIES(columns)                                                                                      \
    "CREATE STREAM s (n INT, note STRING) WITH (kafka_topic = 'orders', value_format = 'JSON');"             \
    "CREATE STREAM a AS SELECT EXPLODE(GENERATE_SERIES(1, n)) AS i" columns " FROM s"

/* Its record gives `n` results, each of which takes a second. */
static struct world *start_series(int n)
{
    const struct sql_header headers[] = {{SLICE("trace"), SLICE("7")}, {SLICE("none"), SLICE_NULL}};
    struct world *w = world_new(1, 0);

    CHECK_STR(run(w, SERIES("")), "");
    memory_append_record(
        w->cluster, "orders",
        &(struct sql_record){.partition = 1,
                             .timestamp = 5,
                             .value = SLICE(arena_printf(&w->arena, "{\"n\":%d,\"note\":\"x\"}", n)),
                             .headers = headers,
                             .n_headers = 2});
    w->send_ms = 1000;
    return w;
}

/* The results of a record may take longer than a transaction may. */
TEST(sql_persistent, record_is_committed_in_parts)
{
    struct world *w = start_series(200);

    CHECK_STR(run(w, SERIES("")), "");
    CHECK_STR(run(w, "SELECT count(*), sum(i) FROM a"), "200|20100");
    world_drop(w);
}

static const struct slow_groups {
    const char *query;
    int n_orders;
    const char *expected;
} SLOW_GROUPS[] = {
    {"CREATE TABLE a AS SELECT id, count(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 DAY) GROUP BY id", 200,
     "200|200"},
    {"CREATE TABLE a AS SELECT id, count(*) AS n FROM orders "
     "WINDOW HOPPING (SIZE 200 SECONDS, ADVANCE BY 1 SECOND) GROUP BY id",
     2, "400|400"},
};

/* The groups that many records have changed, or the windows of one, may take longer than a transaction may. */
TEST_EACH(sql_persistent, slow_groups_are_committed_in_parts, SLOW_GROUPS)
{
    struct world *w = world_new(1, row->n_orders);

    w->send_ms = 1000;
    CHECK_STR(run(w, row->query), "");
    CHECK_STR(run(w, "SELECT count(*), sum(n) FROM a"), row->expected);
    world_drop(w);
}

/* At whichever call the process ends, each part comes once, and has the partition, time and headers of its record. The record itself
 * needn't exist any more. */
TEST(sql_persistent, parts_are_exact_after_a_crash_at_any_call)
{
    bool is_idle = false;

    for (int call = 1; !is_idle; call++) {
        struct world *w = start_series(3);

        w->event = crash;
        w->event_call = w->cluster->calls + call;
        run_for(w, SERIES(""), 1000);
        is_idle = w->event != NULL;
        w->event = NULL;
        if (strcmp(run(w, "SELECT count(*) FROM records('A')"), "0") != 0)
            topic(w, "orders")->partitions.v[1].start = 1;
        CHECK_STR(run(w, SERIES("")), "");
        CHECK_STR(run(w, "SELECT i, rowpartition, rowtime, rowheaders[1]->key, len(rowheaders[1]->value), "
                         "rowheaders[2]->value FROM a"),
                  "1|1|5|trace|1|NULL; 2|1|5|trace|1|NULL; 3|1|5|trace|1|NULL");
        world_drop(w);
    }
}

static void crash_after_a_result(struct world *w)
{
    w->cluster->interrupted = topic(w, "A")->partitions.v[1].n > 1;
    w->event = w->cluster->interrupted ? NULL : crash_after_a_result;
    w->event_call++;
}

static struct world *leave_series_unfinished(void)
{
    struct world *w = start_series(3);

    w->event = crash_after_a_result;
    w->event_call = w->cluster->calls + 1;
    CHECK_STR(run(w, SERIES("")), "");
    CHECK_STR(run(w, "SELECT i FROM a"), "1");
    return w;
}

/* An edit holds from the next record on, even if the last one is unfinished. */
TEST(sql_persistent, unfinished_record_keeps_its_definition)
{
    struct world *w = leave_series_unfinished();

    memory_append(w->cluster, "orders", 1, -1, NULL, "{\"n\":1,\"note\":\"y\"}");
    CHECK_STR(run(w, SERIES(" , note") " WHERE note IS NOT NULL"), "");
    CHECK_STR(run(w, "SELECT rowvalue_text FROM records('A')"),
              "{\"I\":1}; {\"I\":2}; {\"I\":3}; {\"I\":1,\"NOTE\":\"y\"}");
    world_drop(w);
}

/* Unfinished work changes the stored layout, so that a release that would overlook the work refuses the state. */
TEST(sql_persistent, layout_differs_only_while_work_is_unfinished)
{
    static const char layout[] =
        "SELECT rowvalue_text FROM latest('_weir-sql-A') WHERE rowkey_text = '#layout'";
    struct world *w = leave_series_unfinished();

    CHECK_STR(run(w, layout), "version 1\nread topic orders as a stream\nunfinished work, version 1\n");
    CHECK_STR(run(w, SERIES("")), "");
    CHECK_STR(run(w, layout), "version 1\nread topic orders as a stream\n");
    world_drop(w);
}

/* A join that waits for this query goes by the reported position. */
TEST(sql_persistent, unfinished_record_counts_as_lag)
{
    struct world *w = leave_series_unfinished();
    struct sql_reports reports;

    CHECK(sql_status_read(w->cluster, &w->arena, SQL_DEFAULT_SERVICE_ID, &reports, &w->sql->error));
    CHECK_EQ(sql_status_find(&reports, "_weir-sql-A")->counts.written, 1);
    CHECK_EQ(sql_status_find(&reports, "_weir-sql-A")->lag, 1);
    world_drop(w);
}

/* ---- the file is a cache ---- */

static int64_t size_of_log(struct world *w)
{
    struct stat status;

    CHECK_EQ(stat(arena_printf(&w->arena, "%s-wal", state_file(w)), &status), 0);
    return status.st_size;
}

static void add_orders_and_watch_file(struct world *w)
{
    static int64_t first_size, first_ms;

    first_size = first_ms ? first_size : size_of_log(w);
    first_ms = first_ms ?: w->cluster->now_ms;
    add_orders(w, 5);
    if (size_of_log(w) == first_size && w->cluster->now_ms - first_ms < 60000)
        w->event = add_orders_and_watch_file;
    else
        CHECK(w->cluster->now_ms - first_ms > 20000 && size_of_log(w) > first_size);
}

/* A commit doesn't write the file. That happens twice a minute. */
TEST(sql_persistent, file_is_written_seldom)
{
    struct world *w = world_new(1, 5);

    w->event = add_orders_and_watch_file;
    CHECK_STR(run_for(w, TOTALS, 1000), "");
    check_totals(w);
    world_drop(w);
}

/* A state that is larger than its memory stays exact through crashes, and its file stays of use. */
TEST(sql_persistent, state_outgrows_its_memory)
{
    static const char query[] =
        "CREATE TABLE `totals` AS SELECT id % 1500 AS k, count(*) AS n, "
        "len(max(lpad(shop, 500, 'abcdefghij'))) AS size FROM orders GROUP BY id % 1500";
    struct world *w = world_new(1, 1500);

    sql_caches_set_limit(0);
    CHECK_STR(run(w, query), "");
    for (int i = 1; i <= 4; i++) {
        add_orders(w, 1500);
        w->event = crash;
        w->event_call = w->cluster->calls + 900 * i;
        CHECK_STR(run(w, query), "");
        w->event = NULL;
        topic(w, STATE_TOPIC)->records_read = 0;
        CHECK_STR(run(w, query), "");
        CHECK(topic(w, STATE_TOPIC)->records_read < 1500 + 100);
    }
    CHECK_STR(run(w, "SELECT n, count(*) FROM latest('totals') GROUP BY n"), "5|1500");
    world_drop(w);
}

/* A restart with the file of the last run reads neither the state nor the input again. */
TEST(sql_persistent, restart_reads_almost_nothing)
{
    struct world *w = world_new(1, 300);

    CHECK_STR(run(w, TOTALS), "");
    CHECK_STR(run(w, TOTALS), "");
    CHECK(w->cluster->records_read < 10);
    world_drop(w);
}

/* Damage to the file changes no result, whether SQLite notices it or not. The ends of pages hold the rows. */
TEST(sql_persistent, damaged_file_is_rebuilt)
{
    struct world *w = world_new(1, 20);

    CHECK_STR(run(w, TOTALS), "");
    for (int i = 0; i < 48; i++) {
        FILE *file = fopen(state_file(w), "r+");

        fseek(file, i % 4 * 4096 + (i < 4 ? 0 : 4095 - 3 * i), SEEK_SET);
        fputc('7', file);
        fclose(file);
        w->n_orders = 0;
        add_orders(w, 20);
        CHECK_STR(run(w, TOTALS), "");
    }
    check_totals(w);
    world_drop(w);
}

static const int other_orders[] = {2, 10, 50};

/* A file from another cluster isn't used, whether its offset is lower, the same, or higher. */
TEST_EACH(sql_persistent, file_of_another_cluster_is_rebuilt, other_orders)
{
    struct world *w = world_new(1, 10), *other = world_new(1, 0);

    other->n_orders = 2;
    add_orders(other, *row);
    CHECK_STR(run(w, TOTALS), "");
    CHECK_STR(run(other, TOTALS), "");
    add_orders(w, 100);
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(other);
    world_drop(w);
}

/* An old file has windows that closed later. If their tombstones have expired, they don't come back. */
TEST(sql_persistent, old_file_is_rebuilt_if_tombstones_have_expired)
{
    static const char query[] =
        "CREATE TABLE `totals` AS SELECT 'all' AS k, count(*) AS n FROM orders "
        "WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 SECOND) GROUP BY 'all' EMIT FINAL";
    struct world *w = world_new(1, 4);
    const char *directory = w->options.state_dir;

    CHECK_STR(run(w, query), "");
    w->options.state_dir = NULL;
    w->cluster->now_ms += 3600000;
    add_orders(w, 2);
    CHECK_STR(run(w, query), "");
    compact_state(w);

    w->options.state_dir = directory;
    w->cluster->now_ms += 3600000;
    add_orders(w, 6);
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, "SELECT n FROM records('totals') ORDER BY rowtime"), "4; 2");
    world_drop(w);
}

static void limit_file_size(rlim_t bytes)
{
    struct rlimit limit;

    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &limit);
    limit.rlim_cur = min(bytes, limit.rlim_max);
    setrlimit(RLIMIT_FSIZE, &limit);
}

static void free_disk(struct world *w)
{
    limit_file_size(RLIM_INFINITY);
    add_orders(w, 5);
    w->event = compact_state; /* gives the query time for its back-off */
}

static void fill_disk(struct world *w)
{
    limit_file_size(0);
    add_orders(w, 5);
    w->event = free_disk;
}

/* A query waits while its file can't be written. */
TEST(sql_persistent, query_survives_a_full_disk)
{
    struct world *w = world_new(1, 5);

    w->event = fill_disk;
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(w);
}

/* ---- edits ---- */

/* An edited condition and a new column hold from the next record on. */
TEST(sql_persistent, edited_query_continues)
{
    struct world *w = world_new(1, 3);

    CHECK_STR(run(w, BIG), "");
    add_orders(w, 2);
    CHECK_STR(run(w, "CREATE STREAM `big` AS SELECT id, shop, total FROM orders"), "");
    CHECK_STR(run(w, "SELECT id, total FROM big ORDER BY 1"), "1|NULL; 3|1; 4|8");
    CHECK_FAILS(w, BIG, "must keep its name");
    world_drop(w);
}

static const struct {
    const char *select, *error;
} wrong_edits[] = {
    {"shop, count(*) AS n FROM orders GROUP BY shop", "the column SUM"},
    {"shop, count(*) AS n, max(total) AS sum FROM orders GROUP BY shop", "aggregates"},
    {"shop, count(*) AS n, sum(total) AS sum FROM other GROUP BY shop", "same streams"},
};

/* An edit that doesn't fit the state or the results is refused, and fences no process. */
TEST_EACH(sql_persistent, wrong_edit_is_refused, wrong_edits)
{
    struct world *w = world_new(1, 10);

    memory_create_topic(w->cluster, "other", 1);
    memory_append(w->cluster, "other", 0, -1, NULL, "{\"shop\":\"a\",\"total\":1}");
    CHECK_STR(run(w, TOTALS), "");

    const int64_t end = topic(w, STATE_TOPIC)->partitions.v[0].end;

    CHECK_FAILS(w, arena_printf(&w->arena, "CREATE TABLE `totals` AS SELECT %s", row->select), row->error);
    CHECK_EQ(topic(w, STATE_TOPIC)->partitions.v[0].end, end);
    world_drop(w);
}

/* The columns of the first start hold for good, whatever a later sample would show. */
TEST(sql_persistent, restart_keeps_columns)
{
    static const char query[] = "CREATE STREAM copy AS SELECT * FROM orders";
    struct world *w = world_new(1, 1);

    CHECK_STR(run(w, query), "");
    topic(w, "orders")->partitions.v[0].start = 1;
    memory_append(w->cluster, "orders", 0, -1, NULL, "{\"id\":1,\"new\":2}");
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, "SELECT rowvalue_text FROM copy WHERE id = 1"),
              "{\"id\":1,\"shop\":null,\"total\":null}");
    world_drop(w);
}

/* 'latest' means the end at the first start, so a restart skips nothing. */
TEST(sql_persistent, latest_counts_only_once)
{
    struct world *w = world_new(1, 0);

    for (int i = 0; i < 2; i++) {
        add_orders(w, 2);
        CHECK_STR(run(w, "SET 'auto.offset.reset' = 'latest'; CREATE STREAM a AS SELECT id FROM orders"), "");
    }
    CHECK_STR(run(w, "SELECT id FROM a ORDER BY 1"), "2; 3");
    world_drop(w);
}

/* ---- no record stops a query ---- */

#define NOTES                                                                                                \
    "CREATE STREAM notes (k STRING KEY, n INT, text STRING) WITH (kafka_topic = 'orders', value_format = "   \
    "'JSON');"
#define PAD NOTES "CREATE STREAM a AS SELECT k, lpad(text, n, ' ') AS text FROM notes WHERE 1 / n >= 0;"

static const struct {
    const char *key, *value;
    const char *type, *reason;
} bad_records[] = {
    {"k", "secret", "0", "JSON"},
    {"k", "{\"n\":\"secret\"}", "0", "N"},
    {"k", "{\"n\":0,\"text\":\"secret\"}", "1", "zero"},
    {"k", "{\"n\":2000,\"text\":\"secret\"}", "2", "max.message.bytes"},
    {NULL, "{\"n\":6,\"text\":\"secret\"}", "2", "compacted"},
};

/* The log has the record's place and the reason, once, and not its contents. The next record gives a result. */
TEST_EACH(sql_persistent, bad_record_goes_to_the_log, bad_records)
{
    struct property settings[] = {{.name = "cleanup.policy", .value = "compact"},
                                  {.name = "max.message.bytes", .value = "1000"}};
    struct world *w = world_new(1, 0);

    memory_create_topic(w->cluster, "A", 2)->settings = (struct properties){.v = settings, .n = 2};
    memory_append(w->cluster, "orders", 1, -1, row->key, row->value);
    memory_append(w->cluster, "orders", 1, -1, "k", "{\"n\":4,\"text\":\"good\"}");
    CHECK_STR(run(w, PAD), "");
    CHECK_STR(run(w, PAD), "");
    CHECK_STR(run(w, "SELECT text FROM records('A')"), "good");
    CHECK_STR(run(w, "SELECT source_topic, source_partition, source_offset, message->type, rowvalue_text "
                     "LIKE '%secret%' FROM ksql_processing_log"),
              arena_printf(&w->arena, "orders|1|0|%s|false", row->type));
    CHECK(strstr(run(w, "SELECT reason FROM ksql_processing_log"), row->reason));
    world_drop(w);
}

static const int64_t wrong_times[] = {1, MEMORY_START_MS * 1000};

/* It gets a time that its topic accepts, and the log says so. */
TEST_EACH(sql_persistent, no_result_is_lost_for_its_time, wrong_times)
{
    struct property settings[] = {{.name = "cleanup.policy", .value = "compact"},
                                  {.name = "message.timestamp.before.max.ms", .value = "3600000"},
                                  {.name = "message.timestamp.after.max.ms", .value = "3600000"}};
    struct world *w = world_new(1, 0);

    memory_create_topic(w->cluster, "A", 2)->settings = (struct properties){.v = settings, .n = 3};
    memory_append(w->cluster, "orders", 1, *row, "k", "{}");
    memory_append(w->cluster, "orders", 1, -1, "k", "{}");
    CHECK_STR(run(w, NOTES "CREATE TABLE a AS SELECT k, count(*) AS n FROM notes GROUP BY k"), "");
    CHECK_STR(run(w, "SELECT n FROM records('A') WHERE abs(rowtime - unix_timestamp()) < 3600000"), "1; 2");
    CHECK(strstr(run(w, "SELECT reason FROM ksql_processing_log"), "message.timestamp."));
    world_drop(w);
}

/* The line has its place. */
TEST(sql_persistent, late_row_goes_to_the_log)
{
    struct world *w = world_new(1, 0);

    memory_append(w->cluster, "orders", 1, -1, "k", "{}");
    memory_append(w->cluster, "orders", 1, 1, "k", "{}");
    CHECK_STR(run(w, NOTES
                  "CREATE TABLE a AS SELECT k, count(*) FROM notes WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k"),
              "");
    CHECK_STR(run(w, "SELECT level, source_topic, source_partition, source_offset FROM ksql_processing_log"),
              "WARN|orders|1|1");
    world_drop(w);
}

/* A flood of bad records is counted, and doesn't flood the log. */
TEST(sql_persistent, log_has_a_bounded_rate)
{
    struct world *w = world_new(1, 0);
    struct sql_reports reports;

    for (int i = 0; i < 1500; i++)
        memory_append(w->cluster, "orders", 0, -1, NULL, "bad");
    CHECK_STR(run(w, PAD), "");
    CHECK_STR(run(w, "SELECT count(source_offset), sum(CAST(regexp_extract('logged: (.*)', reason, 1) AS "
                     "INT)) FROM ksql_processing_log"),
              "1000|500");
    CHECK(sql_status_read(w->cluster, &w->arena, SQL_DEFAULT_SERVICE_ID, &reports, &w->sql->error));
    CHECK_EQ(sql_status_find(&reports, "_weir-sql-A")->counts.skipped, 1500);
    world_drop(w);
}

/* ---- the retention of windows ---- */

static void set_retention(struct world *w, const char *name, const char *ms)
{
    struct properties *settings = &topic(w, name)->settings;

    *settings = (struct properties){0};
    *vector_add(&w->arena, settings) = (struct property){.name = "retention.ms", .value = ms};
}

static const struct {
    const char *input_ms, *with, *window, *emit, *result_ms;
} retentions[] = {
    {"604800000", "", "TUMBLING (SIZE 30 DAYS)", "", "2592000000"},
    {"1000", "", "TUMBLING (SIZE 1 HOUR)", "", "86400000"},
    {"1000", "", "TUMBLING (SIZE 1 HOUR)", "EMIT FINAL", "3600000"},
    {"1000", "", "TUMBLING (SIZE 1 HOUR, RETENTION 2 HOURS)", "", "7200000"},
    {"1000", "", "SESSION (1 MINUTE, GRACE PERIOD 1 SECOND)", "", "61000"},
    {"-1", "WITH (retention_ms = 5)",
     "HOPPING (SIZE 1 MINUTE, ADVANCE BY 30 SECONDS, GRACE PERIOD 2 SECONDS)", "", "62000"},
    {"604800000", "", "TUMBLING (SIZE 1 HOUR)", "", "604800000"},
    {"-1", "", "TUMBLING (SIZE 30 DAYS)", "", "-1"},
};

/* A table's topic keeps a window at least for its size and its grace period. So does a copy of that table. */
TEST_EACH(sql_persistent, results_outlast_their_window, retentions)
{
    struct world *w = world_new(1, 1);

    w->options.is_headless = false;
    set_retention(w, "orders", row->input_ms);
    CHECK_STR(run(w, arena_printf(
                         &w->arena,
                         "CREATE TABLE a %s AS SELECT shop, count(*) FROM orders WINDOW %s GROUP BY shop %s",
                         row->with, row->window, row->emit)),
              "");
    CHECK_STR(properties_get(&topic(w, "A")->settings, "retention.ms"), row->result_ms);
    CHECK_STR(run(w, "CREATE TABLE b WITH (retention_ms = 5) AS SELECT * FROM a"), "");
    CHECK(atoll(properties_get(&topic(w, "B")->settings, "retention.ms")) >= 61000);
    world_drop(w);
}

/* A new query refuses a topic with a shorter retention. A query that has run goes on, and says what to do. */
TEST(sql_persistent, short_retention_of_an_existing_topic_is_reported)
{
    static const char query[] =
        "CREATE TABLE a AS SELECT shop, count(*) FROM orders WINDOW TUMBLING (SIZE 30 DAYS) GROUP BY shop";
    static const char advice[] = "--topic A --add-config retention.ms=2592000000";
    struct world *w = world_new(1, 1);
    struct sql_reports reports;

    memory_create_topic(w->cluster, "A", 2);
    set_retention(w, "A", "2591999999");
    CHECK_FAILS(w, query, advice);
    set_retention(w, "A", "2592000000");
    CHECK_STR(run(w, query), "");
    CHECK(!strstr((const char *)w->sql->notices.p, advice));
    set_retention(w, "A", "604800000");
    CHECK_STR(run(w, query), "");
    CHECK(strstr((const char *)w->sql->notices.p, advice));
    CHECK(sql_status_read(w->cluster, &w->arena, SQL_DEFAULT_SERVICE_ID, &reports, &w->sql->error));
    CHECK(strstr(sql_status_find(&reports, "_weir-sql-A")->error, advice));
    world_drop(w);
}

/* No size is sure to hold all open windows. Results without windows may have a limited size. */
TEST(sql_persistent, retention_bytes_is_refused_for_the_results_of_windows)
{
    static const char query[] =
        "CREATE TABLE a AS SELECT shop, count(*) FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY shop";
    const struct property limited = {.name = "retention.bytes", .value = "1000000"};
    struct world *w = world_new(1, 1);

    memory_create_topic(w->cluster, "A", 2);
    memory_create_topic(w->cluster, "B", 2);
    *vector_add(&w->arena, &topic(w, "A")->settings) = limited;
    *vector_add(&w->arena, &topic(w, "B")->settings) = limited;
    CHECK_FAILS(w, query, "--topic A --add-config retention.bytes=-1");
    topic(w, "A")->settings.v[0].value = "-1";
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, "CREATE STREAM b AS SELECT * FROM orders"), "");
    CHECK(!strstr((const char *)w->sql->notices.p ?: "", "retention.bytes"));
    world_drop(w);
}

/* ---- several topics and partitions ---- */

/* A query can read the results of those before it, and a join waits until they have built its table. */
TEST(sql_persistent, chained_query_sees_the_whole_history)
{
    for (int seed = 0; seed < 4; seed++) {
        struct world *w = world_new(seed, 600);

        CHECK_STR(run(w, BIG "CREATE TABLE shops AS SELECT shop, count(*) AS n FROM `big` GROUP BY shop;"
                             "CREATE STREAM a AS SELECT o.shop, id FROM orders o JOIN shops s ON o.shop = "
                             "s.shop WHERE total >= 5"),
                  "");
        CHECK_STR(run(w, "SELECT count(*) FROM a"), "300");
        world_drop(w);
    }
}

/* A statement finds the topic that the one before it has created, also if one broker learns of it late. */
TEST(sql_persistent, chained_query_finds_a_new_topic)
{
    struct world *w = world_new(1, 4);

    w->cluster->listing_delay_ms = 300;
    CHECK_STR(run(w, BIG "CREATE TABLE shops AS SELECT shop, count(*) AS n FROM `big` GROUP BY shop;"), "");
    world_drop(w);
}

/* Compaction removes a key's old rows only within a partition. */
TEST(sql_persistent, key_of_a_table_keeps_its_partition_when_the_topic_grows)
{
    struct world *w = world_new(1, 101);

    CHECK_STR(run(w, TOTALS), "");
    memory_create_topic(w->cluster, "totals", 5);
    add_orders(w, 101);
    CHECK_STR(run(w, TOTALS), "");
    CHECK_STR(run(w, "SELECT rowkey FROM records('totals') GROUP BY rowkey HAVING min(rowpartition) < "
                     "max(rowpartition)"),
              "");
    world_drop(w);
}

/* A result without a key also stays in the partition of its record. */
TEST(sql_persistent, result_keeps_the_time_and_headers_of_its_record)
{
    const struct sql_header header = {SLICE("trace"), SLICE("7")};
    struct world *w = world_new(1, 0);

    memory_append_record(w->cluster, "orders",
                         &(struct sql_record){.partition = 1,
                                              .timestamp = 5,
                                              .value = SLICE("{\"id\":1}"),
                                              .headers = &header,
                                              .n_headers = 1});
    CHECK_STR(run(w, "CREATE STREAM a AS SELECT id FROM orders"), "");
    CHECK_STR(run(w, "SELECT rowpartition, rowtime, rowheaders[1]->key FROM a"), "1|5|trace");
    world_drop(w);
}

static void add_partition(struct world *w)
{
    memory_create_topic(w->cluster, "orders", 3);
    memory_append(w->cluster, "orders", 2, -1, NULL, "{\"shop\":\"new\",\"total\":1}");
}

/* A partition that is added while the query runs is read from its start. */
TEST(sql_persistent, new_partition_is_read)
{
    struct world *w = world_new(1, 4);

    w->event = add_partition;
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(w);
}

/* Later versions must read these records. */
TEST(sql_persistent, stored_records_keep_their_format)
{
    struct world *w = world_new(1, 1);

    CHECK_STR(run(w, "CREATE STREAM s (id INT) WITH (kafka_topic = 'orders', value_format = 'JSON'); CREATE "
                     "STREAM a AS SELECT id FROM s"),
              "");
    CHECK_STR(
        run(w, "SELECT rowkey_text, rowvalue_text FROM latest('_weir-sql-A') WHERE rowkey_text != "
               "'#owner' ORDER BY 1"),
        "#checkpoint|2 12e3d231eede3e3d; #counts|1 1 0 0 0 0; #first|{\"version\":1,\"id\":\"CSA"
        "S_A_1\",\"stateTopic\":\"_weir-sql-A\",\"text\":\"CREATE STREAM a AS SELECT id FROM s\",\""
        "creator\":null,\"creatorHost\":null,\"types\":{},\"inputs\":[{\"version\":1,\"name\":\"S\",\"t"
        "opic\":\"orders\",\"key\":{\"format\":\"KAFKA\",\"unwrapped\":true},\"value\":{\"format\":\"JSON"
        "\"},\"columns\":[{\"name\":\"ID\",\"type\":\"INTEGER\"}]}],\"sink\":{\"version\":1,\"name\":\"A\",\""
        "topic\":\"A\",\"derived\":true,\"key\":{\"format\":\"KAFKA\",\"unwrapped\":true},\"value\":{\"fo"
        "rmat\":\"JSON\"},\"columns\":[{\"name\":\"ID\",\"type\":\"INTEGER\"}]},\"settings\":{\"auto.offs"
        "et.reset\":\"earliest\"},\"starts\":[],\"wideTypes\":true}; #layout|version 1\nread topic orders as "
        "a str"
        "eam\n; #partitions|2; #position 0 0|1 0 4b8e6d8dff509ef4; #position 0 1|0 -1 0; "
        "#results|AgAAAAAAAAAAAAAAAAAAAA; #topic "
        "0|AQAAAAAAAAAAAAAAAAAAAA");
    CHECK_STR(run(w, "SELECT rowkey_text, regexp_replace(rowvalue_text, '[0-9]{13}', '1') FROM "
                     "latest('_weir-sql-default_-status')"),
              "_weir-sql-A|{\"version\":1,\"id\":\"CSAS_A_1\",\"server\":null,\"headless\":true,\"state\":\""
              "RUNNING\",\"time\":1,\"lag\":0,\"read\":1,\"written\":1,\"skipped\":0,\"failed\":0,\"late\":0,"
              "\"incomplete\":0,\""
              "error\":null,\"errorTime\":0,\"inputs\":[{\"topic\":\"orders\",\"position\":1}]}");
    world_drop(w);
}
