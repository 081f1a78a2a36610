#include "tests/unit/tools/sql/sql_world.h"
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define TOTALS                                                                                               \
    "CREATE TABLE totals AS SELECT shop, count(*) AS n, sum(total) AS sum FROM orders GROUP BY shop;"
#define BIG         "CREATE STREAM big AS SELECT id, shop FROM orders WHERE total >= 5;"
#define STATE_TOPIC "_weir-sql-totals"

struct world {
    struct sql_world *sql;
    struct heap *heap;
    struct arena arena;
    struct sql_cluster *cluster;
    struct sql_options options;
    int n_orders;
    int64_t stop_ms; /* a query that is idle then is interrupted */
    void (*event)(
        struct world *w); /* happens once: at the call `event_call`, or else instead of the first stop */
    int64_t event_call;
};

static void raise_event(struct world *w)
{
    void (*event)(struct world *) = w->event;

    w->event = NULL;
    event(w);
    w->stop_ms = w->cluster->now_ms + 4000;
}

static void on_idle(struct sql_cluster *c)
{
    struct world *w = c->user;

    c->now_ms += 400; /* fewer idle steps */
    if (c->now_ms >= w->stop_ms && w->event && !w->event_call)
        raise_event(w);
    c->interrupted |= c->now_ms >= w->stop_ms;
}

static bool on_call(struct sql_cluster *c, const char *function)
{
    struct world *w = c->user;

    if (w->event && c->calls == w->event_call)
        raise_event(w);
    return true;
}

static void add_orders(struct world *w, int n)
{
    for (; n > 0; n--, w->n_orders++)
        memory_append(w->cluster, "orders", w->n_orders % 2, -1, NULL,
                      arena_printf(&w->arena, "{\"id\":%d,\"shop\":\"s%d\",\"total\":%d}", w->n_orders,
                                   w->n_orders * w->n_orders % 101, w->n_orders * 7 % 10));
}

static struct world *world_new(uint64_t seed, int n_orders)
{
    struct heap *heap = heap_new(false);
    struct world *w = heap_alloc(heap, sizeof(*w));

    w->heap = heap;
    arena_init(&w->arena, heap, SIZE_MAX);
    w->sql = sql_world_new(heap, seed);
    w->cluster = w->sql->cluster;
    w->cluster->user = w;
    w->cluster->on_idle = on_idle;
    w->cluster->on_call = on_call;
    w->options.state_dir = test_dir();
    memory_create_topic(w->cluster, "orders", 2);
    add_orders(w, n_orders);
    return w;
}

static void world_drop(struct world *w)
{
    struct heap *heap = w->heap;

    sql_world_drop(w->sql);
    arena_drop(&w->arena);
    heap_free(heap, w);
    heap_drop(heap);
}

/* Runs the text in a new engine, as a new process does. Returns its rows, or its error. */
static const char *run_for(struct world *w, const char *text, int ms)
{
    struct sql_engine *other = w->sql->engine;

    w->sql->engine = sql_engine_new(w->heap, w->cluster, &w->options);
    w->cluster->now_ms += 100;
    w->stop_ms = w->cluster->now_ms + ms;

    const char *result = sql_world_run(w->sql, text);

    sql_engine_drop(w->sql->engine);
    w->sql->engine = other;
    w->cluster->interrupted = false;
    return arena_str(&w->arena, SLICE(result));
}

static const char *run(struct world *w, const char *text)
{
    return run_for(w, text, 5000);
}

#define CHECK_FAILS(w, text, part)                                                                           \
    CHECK_STR(strstr(run(w, text), part) ? part : (w)->sql->error.message, part)

static void check_totals(struct world *w)
{
    CHECK_STR(run(w, "SELECT key, n, sum FROM latest('totals') ORDER BY 1"),
              run(w, "SELECT shop, count(*), sum(total) FROM orders GROUP BY 1 ORDER BY 1"));
}

static void check_both(struct world *w)
{
    check_totals(w);
    CHECK_STR(run(w, "SELECT id FROM big ORDER BY 1"),
              run(w, "SELECT id FROM orders WHERE total >= 5 ORDER BY 1"));
}

static struct memory_topic *topic(struct world *w, const char *name)
{
    return memory_find_topic(w->cluster, name);
}

static const char *state_file(struct world *w)
{
    return arena_printf(&w->arena, "%s/" STATE_TOPIC ".db", w->options.state_dir);
}

/* ---- exactly once ---- */

static void crash(struct world *w)
{
    w->cluster->interrupted = true;
}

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
TEST_EACH(sql_persistent, results_are_exact_after_a_fault_at_any_call, faults)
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

/* A query that is far behind says so. */
TEST(sql_persistent, lag_is_reported)
{
    struct world *w = world_new(1, 11000);

    CHECK_STR(run(w, "CREATE STREAM a AS SELECT value FROM orders WHERE key = 'k'"), "");
    CHECK(strstr((const char *)w->sql->notices.p, "records of orders are still to be read"));
    world_drop(w);
}

/* ---- the file is a cache ---- */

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
        "CREATE TABLE totals AS SELECT tumble(timestamp, '1 minute') AS minute, count(*) AS n "
        "FROM orders GROUP BY 1 GRACE PERIOD '1 second'";
    static const char tombstones[] = "SELECT count(*) FROM \"" STATE_TOPIC "\" WHERE value IS NULL";
    struct world *w = world_new(1, 4);
    const char *directory = w->options.state_dir;

    CHECK_STR(run(w, query), "");
    w->options.state_dir = NULL;
    w->cluster->now_ms += 3600000;
    add_orders(w, 2);
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, tombstones), "1");
    compact_state(w);

    w->options.state_dir = directory;
    w->cluster->now_ms += 3600000;
    add_orders(w, 6);
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, tombstones), "1");
    CHECK_STR(run(w, "SELECT n FROM latest('totals') ORDER BY minute"), "4; 2; 6");
    world_drop(w);
}

static void limit_file_size(rlim_t bytes)
{
    struct rlimit limit;

    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &limit);
    limit.rlim_cur = bytes < limit.rlim_max ? bytes : limit.rlim_max;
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

/* ---- what can't be continued ---- */

static void delete_unread_input(struct world *w)
{
    add_orders(w, 4);
    topic(w, "orders")->partitions.v[1].start = 6;
}

static void empty_input(struct world *w)
{
    topic(w, "orders")->is_deleted = true;
    memory_create_topic(w->cluster, "orders", 2);
}

static void replace_input(struct world *w)
{
    empty_input(w);
    add_orders(w, 30);
}

static void delete_state(struct world *w)
{
    topic(w, STATE_TOPIC)->is_deleted = true;
}

static void empty_state(struct world *w)
{
    delete_state(w);
    memory_create_topic(w->cluster, STATE_TOPIC, 1);
}

static void delete_position(struct world *w)
{
    memory_append(w->cluster, STATE_TOPIC, 0, -1, "#position 1", NULL);
}

static void write_newer_checkpoint(struct world *w)
{
    memory_append(w->cluster, STATE_TOPIC, 0, -1, "#checkpoint", "2 0");
}

static void delete_results(struct world *w)
{
    topic(w, "totals")->is_deleted = true;
}

static void empty_results(struct world *w)
{
    delete_results(w);
    memory_create_topic(w->cluster, "totals", 2);
}

static const struct {
    void (*change)(struct world *w);
    const char *error;
} losses[] = {
    {delete_unread_input, "offsets 5 to 5 of partition 1 of orders were deleted"},
    {empty_input, "created again"},
    {replace_input, "created again"},
    {delete_state, "has records already"},
    {empty_state, "has records already"},
    {delete_position, "damaged"},
    {write_newer_checkpoint, "newer version"},
    {delete_results, "was deleted"},
    {empty_results, "was deleted"},
};

/* A query whose results would be wrong says why, and can start over once its two topics are deleted. */
TEST_EACH(sql_persistent, query_refuses_to_continue_after_a_loss, losses)
{
    struct world *w = world_new(1, 10);

    CHECK_STR(run(w, TOTALS), "");
    row->change(w);
    CHECK_FAILS(w, TOTALS, row->error);
    CHECK(!w->sql->error.retriable);

    if (topic(w, STATE_TOPIC))
        delete_state(w);
    if (topic(w, "totals"))
        delete_results(w);
    add_orders(w, 3);
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(w);
}

static void replace_input_during_pause(struct world *w)
{
    for (int i = 0; i < 2; i++)
        topic(w, "orders")->partitions.v[i] = (struct memory_partition){0};
    add_orders(w, 30);
    w->cluster->now_ms += 60000;
}

/* Nothing is committed from a topic that was replaced while the process was paused, though its reader hasn't noticed that. */
TEST(sql_persistent, input_is_checked_after_a_pause)
{
    struct world *w = world_new(1, 10);

    w->event = replace_input_during_pause;
    CHECK_FAILS(w, TOTALS, "created again");
    CHECK_STR(run(w, "SELECT sum(n) FROM latest('totals')"), "10");
    world_drop(w);
}

/* Retention may delete the records of a partition that the query doesn't read. */
TEST(sql_persistent, other_partitions_may_lose_records)
{
    static const char query[] = "CREATE STREAM first AS SELECT id FROM orders WHERE partition = 0";
    struct world *w = world_new(1, 10);

    CHECK_STR(run(w, query), "");
    delete_unread_input(w);
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, "SELECT count(*) FROM first"), "7");
    world_drop(w);
}

/* Blanks and comments may change, but neither the query nor a declaration that it uses. The refusal fences no process. */
TEST(sql_persistent, changed_query_is_refused)
{
    struct world *w = world_new(1, 10);

    CHECK_STR(run(w, BIG), "");
    CHECK_STR(
        run(w, "CREATE STREAM big AS SELECT id,\n shop FROM orders /* large */ WHERE total>=5 EMIT CHANGES"),
        "");

    const int64_t end = topic(w, "_weir-sql-big")->partitions.v[0].end;

    CHECK_FAILS(w, "CREATE STREAM big AS SELECT id, shop FROM orders WHERE total >= 6", "To start over");
    CHECK_FAILS(w, "CREATE STREAM orders (id TEXT, shop TEXT, total INT);" BIG, "To start over");
    CHECK_EQ(topic(w, "_weir-sql-big")->partitions.v[0].end, end);
    world_drop(w);
}

/* The columns and the time of the first start hold for good, whatever a later sample would show. */
TEST(sql_persistent, restart_keeps_columns_and_now)
{
    static const char query[] =
        "CREATE STREAM copy AS SELECT *, now() AS began FROM orders WHERE total IS NOT 1";
    struct world *w = world_new(1, 1);

    CHECK_STR(run(w, query), "");
    topic(w, "orders")->partitions.v[0].start = 1;
    memory_append(w->cluster, "orders", 0, -1, NULL, "{\"id\":1,\"new\":2}");
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, "SELECT count(*), count(DISTINCT began), max(value LIKE '%new%') FROM copy"), "2|1|0");
    world_drop(w);
}

/* A result that is too large stops the query. It is written once the limit has been raised. */
TEST(sql_persistent, large_result_is_not_skipped)
{
    static const char query[] = "CREATE STREAM wide AS SELECT hex(zeroblob(id * 1000)) AS zeros FROM orders";
    struct world *w = world_new(1, 4);

    w->cluster->record_bytes_max = 5000;
    CHECK_FAILS(w, query, "too large");
    w->cluster->record_bytes_max = 10000;
    CHECK_STR(run(w, query), "");
    CHECK_STR(run(w, "SELECT count(*) FROM wide"), "4");
    world_drop(w);
}

static const struct {
    const char *text, *error;
} refusals[] = {
    {TOTALS "CREATE STREAM a AS SELECT nothing FROM orders", "nothing"},
    {BIG "CREATE STREAM a AS SELECT total FROM big", "total"},
    {"CREATE STREAM orders AS SELECT id FROM orders", "reads"},
    {BIG "CREATE STREAM a WITH (kafka_topic = 'orders') AS SELECT id FROM big", "reads"},
    {BIG "CREATE STREAM a WITH (kafka_topic = 'big') AS SELECT id FROM orders", "writes"},
    {"CREATE STREAM a AS SELECT count(*) AS n FROM orders", "CREATE TABLE"},
    {"CREATE TABLE a AS SELECT id FROM orders", "CREATE STREAM"},
    {"CREATE STREAM a AS SELECT id FROM orders LIMIT 1", "LIMIT"},
    {"CREATE STREAM a AS SELECT id, total AS id FROM orders", "two columns"},
    {"CREATE STREAM a AS SELECT id, offset FROM orders", "another name"},
    {"CREATE STREAM a AS SELECT id, total AS value FROM orders", "another name"},
    {"CREATE TABLE a AS SELECT max(id) AS key FROM orders GROUP BY shop", "another name"},
    {"CREATE STREAM \"../a\" AS SELECT id FROM orders", "valid"},
    {"INSERT INTO missing (value) VALUES ('a')", "missing"},
    {"INSERT INTO orders VALUES ('a')", "columns"},
    {"INSERT INTO orders (key, value) VALUES ('a')", "columns"},
    {"INSERT INTO orders (partition, value) VALUES (0, 'a'), (2, 'b')", "partition"},
    {"INSERT INTO orders (timestamp, value) VALUES ('soon', 'a')", "timestamp"},
    {"INSERT INTO orders (headers, value) VALUES ('[1]', 'a')", "headers"},
};

/* If a query or a row is wrong, nothing is created or written. */
TEST_EACH(sql_persistent, wrong_text_changes_nothing, refusals)
{
    struct world *w = world_new(1, 2);

    CHECK_FAILS(w, row->text, row->error);
    CHECK_EQ(w->cluster->topics.n, 1);
    CHECK_STR(run(w, "SELECT count(*) FROM orders"), "2");
    world_drop(w);
}

/* A read-only engine refuses both kinds of statement that write. */
TEST(sql_persistent, read_only_engine_writes_nothing)
{
    struct world *w = world_new(1, 2);

    w->options.read_only = true;
    CHECK_FAILS(w, TOTALS, "read-only");
    CHECK_FAILS(w, "INSERT INTO orders (value) VALUES ('a')", "read-only");
    world_drop(w);
}

/* ---- the records ---- */

/* A query can read the results of the one before it, though their topic doesn't exist yet. */
TEST(sql_persistent, queries_can_be_chained)
{
    struct world *w = world_new(1, 0);

    for (int i = 0; i < 2; i++) {
        add_orders(w, 10);
        CHECK_STR(run(w, BIG "CREATE TABLE totals AS SELECT count(id) AS n FROM big"), "");
    }
    CHECK_STR(run(w, "SELECT n FROM latest('totals')"), "10");
    CHECK_STR(properties_get(&topic(w, "totals")->settings, "cleanup.policy"), "compact");
    world_drop(w);
}

static bool commit_slowly(struct sql_cluster *c, const char *function)
{
    c->now_ms += strcmp(function, "sql_writer_commit") == 0 ? 500 : 0;
    return true;
}

static const char *const chains[] = {
    "CREATE STREAM b AS SELECT * FROM orders;",
    "CREATE STREAM a AS SELECT * FROM orders; CREATE STREAM b AS SELECT * FROM a;",
};

/* In a chain of queries, a query closes no window until the earlier queries have passed on all old records. */
TEST_EACH(sql_persistent, history_is_never_late_in_a_chain, chains)
{
    const char *count = "CREATE TABLE c AS SELECT count(*) AS n FROM b GROUP BY tumble(timestamp, '1 day')";

    for (int seed = 0; seed < 12; seed++) {
        struct world *w = world_new(seed, 2);

        for (int i = 0; i < 60; i++)
            memory_append(w->cluster, "orders", i % 2, 1, NULL, "{}");
        w->cluster->on_call = commit_slowly;
        CHECK_STR(run_for(w, arena_printf(&w->arena, "%s%s", *row, count), 90000), "");
        CHECK_STR(run(w, "SELECT sum(n) FROM latest('c')"), "62");
        CHECK_STR(run(w, "SELECT count(*) FROM \"_weir-sql-c\" WHERE value IS NULL"), "1"); /* it closed */
        world_drop(w);
    }
}

#define ORDER "{\"id\": 7, \"paid\": true, \"items\": [{\"n\":1}], \"note\": \"a,\\\"b\"}"

static const struct {
    const char *query, *record;
} results[] = {
    {"STREAM a AS SELECT * FROM orders", "k|5|" ORDER},
    {"STREAM a AS SELECT *, id AS key FROM orders",
     "7|5|{\"id\":7,\"paid\":true,\"items\":[{\"n\":1}],\"note\":\"a,\\\"b\"}"},
    {"STREAM a AS SELECT note AS value, 9 AS timestamp FROM orders", "k|9|a,\"b"},
    {"STREAM a WITH (value_format = 'DELIMITED') AS SELECT id, NULL AS x, note FROM orders",
     "k|5|7,,\"a,\"\"b\""},
    {"TABLE a AS SELECT key, count(*) AS n FROM orders GROUP BY key", "k|5|{\"n\":1}"},
    {"TABLE a AS SELECT id, count(*) AS n FROM orders GROUP BY id, key", "[7,\"k\"]|5|{\"id\":7,\"n\":1}"},
};

/* These are the key, timestamp and value of a result. */
TEST_EACH(sql_persistent, result_becomes_a_record, results)
{
    struct world *w = world_new(1, 0);

    memory_append(w->cluster, "orders", 1, 5, "k", ORDER);
    CHECK_STR(run(w, arena_printf(&w->arena, "CREATE %s", row->query)), "");
    CHECK_STR(run(w, "SELECT key, timestamp, value FROM a"), row->record);
    world_drop(w);
}

/* Groups whose values look alike have different keys, also after a restart. */
TEST(sql_persistent, each_group_has_its_own_key)
{
    static const char *const values[] = {"null", "\"1\"", "1", "\"[1]\"", "\"null\"", "1.0", "\"1\""};
    struct world *w = world_new(1, 0);

    for (int i = 0; i < 7; i++) {
        memory_append(w->cluster, "orders", 0, -1, NULL, arena_printf(&w->arena, "{\"id\":%s}", values[i]));
        CHECK_STR(run(w, "CREATE TABLE a AS SELECT count(*) AS n FROM orders GROUP BY id"), "");
    }
    CHECK_STR(run(w, "SELECT key, n FROM latest('a') ORDER BY 1"),
              "1|2; [\"[1]\"]|1; [1]|2; [null]|1; null|1");
    world_drop(w);
}

/* A group that no longer satisfies HAVING gets a tombstone. */
TEST(sql_persistent, group_can_leave_a_table)
{
    struct world *w = world_new(1, 0);

    for (int i = 0; i < 2; i++) {
        memory_append(w->cluster, "orders", 0, -1, "k", "{}");
        CHECK_STR(
            run(w, "CREATE TABLE a AS SELECT count(*) AS n FROM orders GROUP BY key HAVING count(*) = 1"),
            "");
    }
    CHECK_STR(run(w, "SELECT key, value FROM a"), "k|{\"n\":1}; k|NULL");
    world_drop(w);
}

/* An older weir would compute other results from the same records, so it must not take the query for one of its own. */
TEST(sql_persistent, query_that_decodes_differs_only_in_the_version_of_its_definition)
{
    static const char sql[] = "SELECT replace(value, '\"version\":%d', '') FROM latest('" STATE_TOPIC
                              "') WHERE key = '#definition'";
    struct world *raw = world_new(1, 1), *w = world_new(1, 1);

    raw->options.is_raw = true;
    CHECK_STR(run(raw, TOTALS), "");
    CHECK_STR(run(w, TOTALS), "");
    CHECK_STR(run(w, arena_printf(&w->arena, sql, 2)), run(raw, arena_printf(&w->arena, sql, 1)));
    world_drop(w);
    world_drop(raw);
}

/* Later versions must read these records. */
TEST(sql_persistent, state_topic_has_the_format_of_version_1)
{
    struct world *w = world_new(1, 1);

    w->options.is_raw = true;
    CHECK_STR(run(w, TOTALS), "");
    CHECK_STR(run(w, "SELECT iif(substr(key, 1, 1) = '#', key || ' ' || value, hex(key) || ' ' || hex(value))"
                     " FROM latest('" STATE_TOPIC "') WHERE key != '#owner' ORDER BY 1"),
              "#checkpoint 1 e5f104c3cc85eab8; "
              "#definition :{\"version\":1,\"query\":\"SELECT shop, count(*) AS n, sum(total) AS sum "
              "FROM orders GROUP BY shop\",\"grace\":-1,\"delimiter\":0,\"now\":1798452000100,"
              "\"sources\":[{\"name\":\"orders\",\"topic\":\"orders\",\"table\":false,\"delimiter\":0,"
              "\"fields\":[[\"id\",\"INTEGER\",true,false],[\"shop\",\"TEXT\",true,false],"
              "[\"total\",\"INTEGER\",true,false]]}]}; "
              "#has results :; #key type :text; #position 0 :1 0 4b8e6d8dff509ef4; #position 1 :0 -1 0; "
              "5B227330225D 3A020280D4BDC1D76874047330026E026900");
    world_drop(w);
}

static const struct {
    const char *insert, *columns, *record;
} inserts[] = {
    {"INSERT INTO orders (key, value, partition, timestamp, headers) VALUES ('k', x'00ff', 1, 5, "
     "'{\"a\":\"b\",\"c\":null}')",
     "key, hex(value), partition, timestamp, headers", "k|00FF|1|5|json {\"a\":\"b\",\"c\":null}"},
    {"INSERT INTO orders (key, value) VALUES (7, NULL), (7, '')", "key, value", "7|NULL; 7|"},
    {"INSERT INTO orders (key, a, b) VALUES (1, NULL, NULL), (1, true, json_array())", "value",
     "{\"a\":null,\"b\":null}; {\"a\":true,\"b\":[]}"},
    {"INSERT INTO orders (paid, items, timestamp) VALUES (true, json_array(1), '1970-01-02')",
     "key, value, timestamp", "NULL|{\"paid\":true,\"items\":[1]}|86400000"},
    {"CREATE STREAM s (k TEXT KEY, a INT, paid BOOLEAN) WITH (kafka_topic = 'orders'); INSERT INTO s VALUES "
     "('k', 1, true)",
     "key, value", "k|{\"a\":1,\"paid\":true}"},
    {"CREATE STREAM s (a INT, b INT, c INT) WITH (kafka_topic = 'orders', value_format = 'DELIMITED');"
     "INSERT INTO s (c, a) VALUES (3, 1)",
     "value", "1,,3"},
};

/* INSERT writes what a query then reads. */
TEST_EACH(sql_insert, row_becomes_a_record, inserts)
{
    struct world *w = world_new(1, 0);

    CHECK_STR(run(w, row->insert), "");
    CHECK_STR(run(w, arena_printf(&w->arena, "SELECT %s FROM orders", row->columns)), row->record);
    world_drop(w);
}
