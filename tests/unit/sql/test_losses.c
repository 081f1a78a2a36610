/* The queries of a file, after their input, their state or their results have lost records. */
#include "sql/service/status.h"
#include "tests/unit/sql/file_world.h"
#include <stdlib.h>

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

/* Simulates a topic that was created again with the same records, and four more. Only its id reveals that. */
static void change_input_id(struct world *w)
{
    topic(w, "orders")->id.b[15]++;
    add_orders(w, 4);
}

static void restore_input(struct world *w)
{
    change_input_id(w);
    topic(w, "orders")->is_restored = true;
}

static void restore_other_input(struct world *w)
{
    replace_input(w);
    restore_input(w);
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
    memory_append(w->cluster, STATE_TOPIC, 0, -1, "#position 0 1", NULL);
}

static void write_newer_checkpoint(struct world *w)
{
    memory_append(w->cluster, STATE_TOPIC, 0, -1, "#checkpoint", "3 0");
}

static void write_state_of_0_2_0(struct world *w)
{
    empty_state(w);
    memory_append(w->cluster, STATE_TOPIC, 0, -1, "#definition", ":{\"version\":1}");
    memory_append(w->cluster, STATE_TOPIC, 0, -1, "#checkpoint", "1 e5f104c3cc85eab8");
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
    {change_input_id, "created again"},
    {restore_other_input, "created again"},
    {delete_state, "has records already"},
    {empty_state, "has records already"},
    {delete_position, "damaged"},
    {write_newer_checkpoint, "newer version"},
    {write_state_of_0_2_0, "0.2.0, or write to another topic. To start over"},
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

/* ---- gaps ---- */

#define COUNTED "SELECT sum(n) FROM latest('totals')"

/* Runs the file, which must stop at a gap. Returns the file with the statement that the error names. */
static const char *accept_gap(struct world *w, const char *file)
{
    const char *statement = strstr(run(w, file), "RESUME CTAS_TOTALS_0 ACCEPT GAP '");

    CHECK(statement);
    return arena_printf(&w->arena, "%s%.*s;", file, (int)strcspn(statement, "."), statement);
}

static void shrink_input(struct world *w)
{
    topic(w, "orders")->is_deleted = true;
    memory_create_topic(w->cluster, "orders", 1);
    memory_append(w->cluster, "orders", 0, -1, NULL, "{\"shop\":\"s0\"}");
}

static void delete_in_new_partition(struct world *w)
{
    memory_create_topic(w->cluster, "orders", 4);
    for (int i = 0; i < 3; i++)
        memory_append(w->cluster, "orders", 3, -1, NULL, "{\"shop\":\"s0\"}");
    topic(w, "orders")->partitions.v[3].start = 2;
}

/* The backup lacked the last record of one partition. */
static void restore_shorter_input(struct world *w)
{
    topic(w, "orders")->id.b[15]++;
    topic(w, "orders")->is_restored = true;
    topic(w, "orders")->partitions.v[1].n--;
    topic(w, "orders")->partitions.v[1].end--;
}

static const struct {
    void (*change)(struct world *w);
    int counted;
    const char *logged;
} gaps[] = {
    {delete_unread_input, 13, "offsets 5 to 5 of partition 1 of orders"},
    {delete_in_new_partition, 11, "offsets 0 to 1 of partition 3 of orders"},
    {empty_input, 10, "created again"},
    {replace_input, 40, "created again"},
    {change_input_id, 24, "created again"},
    {shrink_input, 11, "created again"},
    {restore_shorter_input, 10, "The next offset to read is 4"},
};

/* The statement in the error lets the query go on with its totals. The log has the gap once, and the report keeps it. */
TEST_EACH(sql_persistent, accepted_gap_keeps_the_state, gaps)
{
    struct world *w = world_new(1, 10);
    struct sql_reports reports;

    CHECK_STR(run(w, TOTALS), "");
    row->change(w);
    CHECK_STR(run(w, accept_gap(w, TOTALS)), "");
    memory_append(w->cluster, "orders", 0, -1, NULL, "{\"shop\":\"s0\"}");
    CHECK_STR(run(w, TOTALS), "");
    CHECK_EQ(atoi(run(w, COUNTED)), row->counted + 1);
    CHECK_STR(run(w, "SELECT level FROM ksql_processing_log"), "WARN");
    CHECK(strstr(run(w, "SELECT reason FROM ksql_processing_log"), row->logged));
    CHECK(sql_status_read(w->cluster, &w->arena, SQL_DEFAULT_SERVICE_ID, &reports, &w->sql->error));
    CHECK(strstr(sql_status_find(&reports, STATE_TOPIC)->accepted_gaps, row->logged));
    world_drop(w);
}

/* A statement fits its gap while retention makes that longer. It fits neither a later gap nor a new topic. */
TEST(sql_persistent, statement_accepts_only_its_own_gap)
{
    struct world *w = world_new(1, 10);

    CHECK_STR(run(w, TOTALS), "");
    delete_unread_input(w);

    const char *file = accept_gap(w, TOTALS);

    topic(w, "orders")->partitions.v[1].start = 7;
    CHECK_STR(run(w, file), "");
    add_orders(w, 2);
    topic(w, "orders")->partitions.v[1].start = 8;
    file = accept_gap(w, file);
    change_input_id(w);
    CHECK_FAILS(w, file, "created again");
    CHECK_STR(run(w, COUNTED), "12");
    CHECK_FAILS(w, TOTALS "RESUME CTAS_TOTALS_0 ACCEPT GAP 'all'", "no gap's name");
    world_drop(w);
}

/* A statement for deleted records doesn't move a position back. */
TEST(sql_persistent, statement_accepts_no_loss_of_another_kind)
{
    struct world *w = world_new(1, 10);

    CHECK_STR(run(w, TOTALS), "");
    add_orders(w, 4);
    topic(w, "orders")->partitions.v[0].start = 6;

    const char *file = accept_gap(w, TOTALS);

    for (int i = 0; i < 3; i++)
        restore_shorter_input(w);
    CHECK_FAILS(w, file, "1 more such loss");
    world_drop(w);
}

/* A partition may end before the query's position, and still have all that the query has read there. That is a gap, too. */
TEST(sql_persistent, position_behind_the_end_is_a_gap)
{
    struct world *w = world_new(1, 10);

    CHECK_STR(run(w, TOTALS), "");
    topic(w, "orders")->partitions.v[1].end++; /* a transaction's marker */
    CHECK_STR(run(w, TOTALS), "");
    topic(w, "orders")->partitions.v[1].end--;
    CHECK_STR(run(w, accept_gap(w, TOTALS)), "");
    add_orders(w, 2);
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(w);
}

/* A query that meets the gap while it runs names the statement, too. */
TEST(sql_persistent, running_query_names_its_gap)
{
    struct world *w = world_new(1, 10);

    w->event = delete_unread_input;
    CHECK_STR(run(w, accept_gap(w, TOTALS)), "");
    CHECK_STR(run(w, COUNTED), "13");
    world_drop(w);
}

/* At whichever call the process ends, the gap is logged once, and each record behind it counts once. */
TEST_LONG(sql_persistent, gap_is_accepted_exactly_once)
{
    bool is_idle = false;

    for (int call = 1; !is_idle; call += 2) {
        struct world *w = world_new(1, 10);

        w->options.state_dir = NULL;
        CHECK_STR(run_for(w, TOTALS, 1000), "");
        change_input_id(w);

        const char *file = accept_gap(w, TOTALS);

        w->event = crash;
        w->event_call = w->cluster->calls + call;
        CHECK_STR(run_for(w, file, 1000), "");
        is_idle = w->event != NULL;
        w->event = NULL;
        CHECK_STR(run_for(w, file, 1000), "");
        CHECK_STR(run(w, COUNTED "; SELECT count(*) FROM ksql_processing_log"), "24; 1");
        world_drop(w);
    }
}

/* ---- tombstones ---- */

#define STOCK "CREATE TABLE `totals` AS SELECT n, count(*) AS items FROM latest('stock') GROUP BY n;"

enum { DAY_MS = 24 * 3600 * 1000 };

static void add_item(struct world *w)
{
    memory_append(w->cluster, "stock", 0, -1, "b", "{\"n\":1}");
}

/* The query has read the items a and b. */
static struct world *count_stock(void)
{
    struct world *w = world_new(1, 0);

    memory_create_topic(w->cluster, "stock", 1);
    memory_append(w->cluster, "stock", 0, -1, "a", "{\"n\":1}");
    add_item(w);
    CHECK_STR(run(w, STOCK), "");
    return w;
}

static void lose_tombstone(struct world *w)
{
    memory_append(w->cluster, "stock", 0, -1, "a", NULL);
    add_item(w);
    w->cluster->now_ms += DAY_MS;
    memory_compact(w->cluster, "stock", true);
}

static const bool while_running[] = {false, true};

/* A tombstone that has expired while the query was stopped, or stood still, is a gap. Afterwards a new tombstone removes the key. */
TEST_EACH(sql_persistent, expired_tombstone_is_a_gap, while_running)
{
    struct world *w = count_stock();

    if (*row)
        w->event = lose_tombstone;
    else
        lose_tombstone(w);

    const char *file = accept_gap(w, STOCK);

    CHECK(strstr(w->sql->error.message, "delete.retention.ms"));
    memory_append(w->cluster, "stock", 0, -1, "a", NULL);
    CHECK_STR(run(w, file), "");
    CHECK_STR(run(w, "SELECT items FROM latest('totals')"), "1");
    world_drop(w);
}

static void wait_a_day(struct world *w)
{
    w->cluster->now_ms += DAY_MS;
}

static void compact_what_was_read(struct world *w)
{
    wait_a_day(w);
    add_item(w);
    topic(w, "stock")->partitions.v[0].end++; /* a transaction's marker */
    memory_compact(w->cluster, "stock", true);
}

static void compact_unread_records(struct world *w)
{
    add_item(w);
    add_item(w);
    memory_compact(w->cluster, "stock", false);
}

static void compact_after_an_idle_day(struct world *w)
{
    w->event = wait_a_day;
    CHECK_STR(run(w, STOCK), "");
    compact_unread_records(w);
}

static void (*const harmless[])(struct world *w) = {wait_a_day, compact_what_was_read, compact_unread_records,
                                                    compact_after_an_idle_day};

/* There is no gap unless the query was behind for delete.retention.ms, and unread offsets are missing too. */
TEST_EACH(sql_persistent, compaction_alone_is_no_gap, harmless)
{
    struct world *w = count_stock();

    (*row)(w);
    CHECK_STR(run(w, STOCK), "");
    world_drop(w);
}

/* One statement covers all that the table has then, however short its delete.retention.ms is. */
TEST(sql_persistent, lost_tombstones_are_accepted_once)
{
    struct world *w = count_stock();

    *vector_add(&w->arena, &topic(w, "stock")->settings) =
        (struct property){.name = "delete.retention.ms", .value = "0"};
    lose_tombstone(w);

    const char *file = accept_gap(w, STOCK);

    w->send_ms = 3000;
    CHECK_STR(run(w, file), "");
    world_drop(w);
}

/* ---- topics that are replaced ---- */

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

/* Nothing is committed from a topic that was replaced between two fetches. */
TEST(sql_persistent, input_id_is_checked_before_each_commit)
{
    struct world *w = world_new(1, 10);

    w->event = change_input_id;
    CHECK_FAILS(w, TOTALS, "created again");
    CHECK_STR(run(w, "SELECT sum(n) FROM latest('totals')"), "10");
    world_drop(w);
}

static void replace_results(struct world *w)
{
    delete_results(w);
    memory_create_topic(w->cluster, "totals", 1);
    memory_append(w->cluster, "totals", 0, -1, "other", "{\"N\":0}");
}

static void replace_results_and_order(struct world *w)
{
    replace_results(w);
    memory_create_topic(w->cluster, "totals", 2);
    add_orders(w, 1);
}

static const struct {
    void (*change)(struct world *w);
    bool is_running;
} lost_results[] = {{empty_results, false},
                    {replace_results, false},
                    {empty_results, true},
                    {replace_results_and_order, true}};

/* Results that are lost with their topic are a gap. After the statement the query starts again and again, and has kept its totals. */
TEST_EACH(sql_persistent, new_topic_of_the_results_is_a_gap, lost_results)
{
    struct world *w = world_new(1, 10);

    CHECK_STR(run(w, TOTALS), "");
    if (row->is_running)
        w->event = row->change;
    else
        row->change(w);

    const char *file = accept_gap(w, TOTALS);

    CHECK(strstr(w->sql->error.message, "lacks the results"));
    CHECK_STR(run(w, file), "");
    memory_append(w->cluster, "orders", 0, -1, NULL, "{\"shop\":\"s0\"}");
    CHECK_STR(run(w, TOTALS), "");
    CHECK_STR(run(w, "SELECT n FROM latest('totals') WHERE rowkey_text = 's0'"), "2");
    world_drop(w);
}

/* Also a query that has nothing to write notices it, and says what to do. */
TEST(sql_persistent, deleted_topic_of_the_results_is_reported)
{
    struct world *w = world_new(1, 10);

    w->event = delete_results;
    run(w, TOTALS);
    CHECK(
        strstr((const char *)w->sql->notices.p, "--create --topic totals --config cleanup.policy=compact`"));
    world_drop(w);
}

static void restore_results(struct world *w)
{
    topic(w, "totals")->id.b[15]++;
    topic(w, "totals")->is_restored = true;
    add_orders(w, 4);
}

TEST(sql_persistent, query_continues_with_restored_results)
{
    struct world *w = world_new(1, 10);

    w->event = restore_results;
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(w);
}

/* A query follows its input through a restore, which changes the id. */
TEST(sql_persistent, query_continues_with_a_restored_input)
{
    struct world *w = world_new(1, 10);

    w->event = restore_input;
    CHECK_STR(run(w, TOTALS), "");
    check_totals(w);
    world_drop(w);
}

/* A query runs while brokers report no topic id. It stores the first id that they report, and remembers it if they stop. */
TEST(sql_persistent, query_continues_without_ids)
{
    struct world *w = world_new(1, 10);

    for (int i = 0; i < 3; i++) {
        topic(w, "orders")->id = (struct uuid){{i == 1}};
        add_orders(w, 4);
        CHECK_STR(run(w, TOTALS), "");
        check_totals(w);
    }
    change_input_id(w);
    CHECK_FAILS(w, TOTALS, "created again");
    world_drop(w);
}

/* If a query's input is created again before the query has read anything, it reads all of the new topic. */
TEST(sql_persistent, empty_input_may_be_replaced)
{
    struct world *w = world_new(1, 0);

    w->event = change_input_id;
    CHECK_STR(run(w, "CREATE STREAM s (id INT) WITH (kafka_topic = 'orders', value_format = 'JSON'); CREATE "
                     "STREAM a AS SELECT id FROM s"),
              "");
    CHECK_STR(run(w, "SELECT count(*) FROM `A`"), "4");
    world_drop(w);
}
