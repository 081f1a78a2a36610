/* Tests the rules of each statement, the rights that it needs, and the kinds of sessions (sql/engine.h). */
#include "tests/unit/sql/sql_world.h"

#define CATALOG   "_weir-sql-default_-catalog"
#define ON_ORDERS " WITH (kafka_topic='orders', value_format='JSON');"
#define STREAM    "CREATE STREAM s (k STRING KEY, n INT)" ON_ORDERS
#define TABLE     "CREATE TABLE t (n INT, k STRING PRIMARY KEY) WITH (kafka_topic='empty', value_format='JSON');"
#define TARGET    "CREATE STREAM u (n BIGINT, k STRING KEY) WITH (kafka_topic='empty', value_format='JSON');"
#define COPY      "CREATE STREAM c AS SELECT * FROM s;"
#define COUNTS    "CREATE TABLE c AS SELECT k, COUNT(*) AS n FROM s GROUP BY k;"

static struct sql_world *open_world(void)
{
    struct sql_world *w = sql_world_new(heap_new(false), 1);

    memory_create_topic(w->cluster, "orders", 2);
    memory_create_topic(w->cluster, "empty", 1);
    memory_append(w->cluster, "orders", 0, 1000, "a", "{\"n\":1}");
    memory_append(w->cluster, "orders", 0, 2000, "a", "{\"n\":2}");
    return w;
}

static void close_world(struct sql_world **w)
{
    struct heap *heap = (*w)->rows.heap;

    sql_world_drop(*w);
    heap_drop(heap);
}

#define WORLD(w)    struct sql_world *w __attribute__((cleanup(close_world))) = open_world()
#define RUN(w, sql) CHECK_STR(sql_world_run(w, sql), "")

static void check_has(const void *text, const char *part)
{
    if (!strstr(text, part))
        CHECK_STR((const char *)text, part);
}

static const struct sql_catalog_image *image_of(struct sql_world *w)
{
    return sql_catalog_image(sql_engine_catalog(w->engine));
}

#define AVRO "CREATE STREAM a (n INT) WITH (kafka_topic='empty', value_format='AVRO');"

/* ---- rules ---- */

static const struct {
    const char *sql, *rows;
} results[] = {
    {STREAM TABLE "SHOW STREAMS; SHOW TABLES", "S|orders|KAFKA|JSON|; T|empty|KAFKA|JSON|"},
    {STREAM "SHOW TOPICS", "empty|1|1; orders|2|1"},
    {"DESCRIBE ORDERS", "ROWKEY|STRING|key; n|BIGINT|value"},
    {"CREATE STREAM orders (n STRING) WITH (value_format='JSON'); SELECT n + '!' FROM orders", "1!; 2!"},
    {STREAM "CREATE STREAM IF NOT EXISTS s (x INT)" ON_ORDERS "SELECT n FROM s", "1; 2"},
    {STREAM "CREATE OR REPLACE STREAM s (k STRING KEY, n INT, x INT)" ON_ORDERS "SELECT * FROM s LIMIT 1",
     "a|1|NULL"},
    {STREAM "ALTER STREAM s ADD COLUMN x DATE; DESCRIBE s", "K|STRING|key; N|INTEGER|value; X|DATE|value"},
    {STREAM "DROP STREAM s DELETE TOPIC; DROP STREAM IF EXISTS s; SHOW TOPICS", "empty|1|1"},
    {STREAM COPY "PAUSE csas_c_1; SHOW QUERIES", "CSAS_C_1|PAUSED|C|NULL|2|NULL"},
    {STREAM COPY "PAUSE ALL; RESUME ALL; SHOW QUERIES", "CSAS_C_1|WAITING|C|NULL|2|NULL"},
    {STREAM COPY "DROP STREAM c; DROP STREAM s; SHOW QUERIES", ""},
    {STREAM TARGET "INSERT INTO u WITH (query_id='fill') SELECT * FROM s; TERMINATE fill; DROP STREAM u", ""},
    {"CREATE TYPE money AS DECIMAL(4, 2); SHOW TYPES; SELECT CAST(1 AS money); DROP TYPE money; SHOW TYPES",
     "MONEY|DECIMAL(4, 2); 1.00"},
    {"DEFINE t = 'orders'; SELECT COUNT(*) FROM ${t}; SHOW VARIABLES; UNDEFINE t; SHOW VARIABLES",
     "2; t|orders"},
    {"SET 'ksql.streams.auto.offset.reset' = 'LATEST'; SET 'commit.interval.ms' = '1'; SELECT n FROM orders "
     "EMIT CHANGES",
     ""},
    {"SET 'ksql.streams.main.consumer.auto.offset.reset' = 'latest'; SELECT n FROM orders EMIT CHANGES", ""},
    {"SET 'auto.offset.reset' = 'latest'; UNSET 'auto.offset.reset'; SELECT n FROM orders EMIT CHANGES",
     "1; 2"},
    {"SET 'ksql.streams.producer.enable.idempotence' = 'true'; SET 'topic.min.insync.replicas' = '2';"
     "SET 'ksql.udfs.enabled' = 'false'; SET 'restore.consumer.client.id' = 'x'; SELECT 1",
     "1"},
    {"ASSERT TOPIC orders WITH (partitions=2, replicas=1); ASSERT NOT EXISTS TOPIC 'ORDERS'; SELECT 1", "1"},
    {AVRO "ASSERT SCHEMA SUBJECT 'empty-value' ID 1; ASSERT SCHEMA ID 1; ASSERT NOT EXISTS SCHEMA SUBJECT "
          "id; SELECT 1",
     "1"},
    {"SELECT 1 assert, 2 id, 3 schema, 4 subject, n timeout FROM orders id WHERE id.n = 2", "1|2|3|4|2"},
    {"SELECT n FROM LATEST('orders')", "2"},
    {"PRINT orders FROM BEGINNING INTERVAL 2", "1000|0|0|a|{\"n\":1}"},
    {"PRINT 'orders'", ""},
    {TABLE "INSERT INTO t VALUES ('a', 1), ('a', 1 + 1); SELECT k, n FROM t", "a|2"},
    {TABLE "INSERT INTO t (rowtime, k) VALUES (5, 'a'); PRINT empty FROM BEGINNING", "5|0|0|a|{\"N\":null}"},
    {"INSERT INTO empty (rowtime, userId, tags) VALUES (5, 1.50, ARRAY['x']); PRINT empty FROM BEGINNING",
     "5|0|0|NULL|{\"userId\":1.50,\"tags\":[\"x\"]}"},
    {"INSERT INTO empty (rowtime, rowkey, rowval) VALUES (5, TO_BYTES('ff', 'hex'), NULL), (6, '', ''); "
     "PRINT empty FROM BEGINNING LIMIT 2",
     "5|0|0|0xff|NULL; 6|0|1||"},
    {"INSERT INTO orders (rowpartition, rowheaders, n) VALUES (1, MAP('h' := 'v'), 3); SELECT "
     "rowheaders[1]->key FROM orders WHERE rowpartition = 1",
     "h"},
    {"INSERT INTO empty SELECT rowtime, * FROM orders WHERE n = 2; PRINT empty FROM BEGINNING",
     "2000|0|0|a|{\"n\":2}"},
};

TEST_EACH(sql_statements, statement_has_its_effect, results)
{
    WORLD(w);

    CHECK_STR(sql_world_run(w, row->sql), row->rows);
}

static const struct {
    const char *before, *sql, *message;
} refusals[] = {
    {"", "SELECT * FROM ordrs", "did you mean orders?"},
    {"", "CREATE STREAM x (n INT) WITH (kafka_topic='x', value_format='JSON')", "PARTITIONS=1"},
    {"", "CREATE STREAM x (n INT) WITH (kafka_topic='orders', value_format='JSON', partitions=3)",
     "PARTITIONS=2"},
    {"", "SET 'sasl.jaas.config' = 'secret'", "isn't supported"},
    {"", "SET 'ksql.fail.on.deserialization.error' = 'true'", "always 'false'"},
    {"", "SET 'auto.offset.reset' = 'now'", "earliest, latest"},
    {"", "SET 'auto.ofset.reset' = 'latest'", "isn't supported"},
    {"", "SET 'ksql.streams.default.timestamp.extractor' = 'x'", "isn't supported"},
    {"", "SET 'producer.partitioner.class' = 'x'", "isn't supported"},
    {"", "SET 'main.consumer.sasl.mechanism' = 'PLAIN'", "isn't supported"},
    {"", "SET 'main.consumer.isolation.level' = 'read_uncommitted'", "always 'read_committed'"},
    {"", "ASSERT TOPIC other TIMEOUT 300 MILLISECONDS", "the topic other does not exist"},
    {"", "ASSERT NOT EXISTS TOPIC orders TIMEOUT 0 SECONDS", "the topic orders exists"},
    {"", "ASSERT TOPIC orders WITH (partitions=3) TIMEOUT 0 SECONDS", "has PARTITIONS=2"},
    {"", "ASSERT TOPIC orders WITH (replicas=3) TIMEOUT 0 SECONDS", "has REPLICAS=1"},
    {"", "ASSERT TOPIC orders WITH (retention_ms=3)", "only PARTITIONS and REPLICAS"},
    {"", "ASSERT SCHEMA ID 0", "positive"},
    {AVRO, "ASSERT SCHEMA SUBJECT 'empty-value' ID 2 TIMEOUT 0 SECONDS",
     "the schema 2 of the subject empty-value does not exist"},
    {"", "RUN SCRIPT '/etc/passwd'", "reads files"},
    {"", "TERMINATE q", "no query Q"},
    {"", "INSERT INTO empty (rowkey) VALUES ('a')", "either ROWVAL"},
    {"", "INSERT INTO empty (rowval, rowpartition) VALUES ('a', 0), ('b', 1)", "partitions 0 to 0"},
    {"", "INSERT INTO empty SELECT * FROM orders EMIT CHANGES", "runs once"},
    {"", "INSERT INTO ksql_processing_log (level) VALUES ('x')", "read-only"},
    {TABLE, "INSERT INTO t (n) VALUES (1)", "needs its key K"},
    {TABLE, "INSERT INTO t VALUES ('a', 1), ('b')", "number of values"},
    {TABLE, "INSERT INTO t (k, k) VALUES ('a', 'b')", "twice"},
    {STREAM, STREAM, "already exists"},
    {STREAM, "DROP TABLE s", "is a stream"},
    {STREAM, "ALTER STREAM s ADD COLUMN n INT", "N"},
    {STREAM, "CREATE OR REPLACE STREAM s (k STRING KEY, n BIGINT)" ON_ORDERS, "column N"},
    {STREAM, "CREATE TABLE c AS SELECT * FROM s", "use CREATE STREAM"},
    {STREAM, "INSERT INTO `" CATALOG "` (rowval) VALUES ('x')", "internal"},
    {STREAM, "CREATE STREAM c WITH (kafka_topic='_weir-sql-x') AS SELECT * FROM s", "internal"},
    {STREAM "CREATE STREAM x (n INT) WITH (kafka_topic='" CATALOG "', value_format='JSON')",
     "DROP STREAM x DELETE TOPIC", "internal"},
    {STREAM "CREATE STREAM x (n INT)" ON_ORDERS, "DROP STREAM s DELETE TOPIC", "X uses it"},
    {STREAM COPY, "INSERT INTO s SELECT * FROM c", "cycle"},
    {STREAM COPY, "DROP STREAM s", "CSAS_C_1 reads"},
    {STREAM COPY, "ALTER STREAM c ADD COLUMN x INT", "result of a query"},
    {STREAM COUNTS, "CREATE OR REPLACE TABLE c AS SELECT k, SUM(rowtime) AS n FROM s GROUP BY k", "state"},
    {STREAM TABLE, "INSERT INTO t SELECT * FROM s", "T is a table"},
    {STREAM TARGET, "INSERT INTO s SELECT * FROM u", "(K STRING KEY, N BIGINT)"},
    {STREAM TARGET "INSERT INTO u SELECT * FROM s", "DROP STREAM u", "INSERTQUERY_2 writes"},
};

static int64_t count_topics_and_records(const struct sql_cluster *c)
{
    int64_t count = 0;

    for (int i = 0; i < c->topics.n; i++)
        for (int k = 0; k < c->topics.v[i]->partitions.n && !c->topics.v[i]->is_deleted; k++)
            count += 1 + c->topics.v[i]->partitions.v[k].end;
    return count;
}

TEST_EACH(sql_statements, refused_statement_changes_nothing, refusals)
{
    WORLD(w);

    RUN(w, row->before);
    const int64_t before = count_topics_and_records(w->cluster);
    check_has(sql_world_run(w, row->sql), "error: ");
    check_has(w->error.message, row->message);
    CHECK_EQ(count_topics_and_records(w->cluster), before);
}

static const char *const inspections[] = {"EXPLAIN csas_c_1",
                                          "EXPLAIN SELECT * FROM s",
                                          "EXPLAIN SELECT * FROM s EMIT CHANGES",
                                          "EXPLAIN CREATE STREAM d AS SELECT * FROM s",
                                          "EXPLAIN INSERT INTO c SELECT * FROM s",
                                          "DESCRIBE s EXTENDED",
                                          "DESCRIBE ksql_processing_log",
                                          "DESCRIBE FUNCTION abs",
                                          "SHOW FUNCTIONS",
                                          "SHOW PROPERTIES",
                                          "SHOW QUERIES EXTENDED",
                                          "SHOW STREAMS EXTENDED"};

TEST_EACH(sql_statements, inspection_gives_rows_and_changes_nothing, inspections)
{
    WORLD(w);

    RUN(w, STREAM COPY);
    const int64_t before = count_topics_and_records(w->cluster);
    CHECK(sql_world_run(w, *row)[0]);
    CHECK_STR(w->error.message, "");
    CHECK_EQ(count_topics_and_records(w->cluster), before);
}

TEST(sql_statements, topic_of_a_table_is_compacted_and_is_read_as_a_table)
{
    WORLD(w);

    RUN(w, STREAM COUNTS "INSERT INTO c VALUES ('a', 1), ('a', 2); DROP TABLE c");
    CHECK_EQ(memory_find_topic(w->cluster, "C")->partitions.n, 2);
    CHECK_STR(sql_world_run(w, "SELECT SUM(n) FROM c"), "2");
    check_has(w->notices.p, "compacted");
}

static void keep_waiting(struct sql_cluster *c)
{
}

static void create_topic_after_a_minute(struct sql_cluster *c)
{
    if (sql_cluster_wall_ms(c) > MEMORY_START_MS + 60000 && !memory_find_topic(c, "late"))
        memory_create_topic(c, "late", 1);
}

TEST(sql_statements, assertion_waits_until_its_timeout)
{
    WORLD(w);

    w->cluster->on_idle = create_topic_after_a_minute;
    check_has(sql_world_run(w, "ASSERT TOPIC late TIMEOUT 30 SECONDS"), "does not exist");
    RUN(w, "ASSERT TOPIC late TIMEOUT 1 HOUR");
    CHECK(sql_cluster_wall_ms(w->cluster) < MEMORY_START_MS + 62000);
}

TEST(sql_statements, state_has_the_replicas_of_results_that_a_broker_lists_late)
{
    WORLD(w);

    memory_find_topic(w->cluster, "orders")->replicas = 3;
    RUN(w, STREAM);
    w->cluster->on_idle = keep_waiting;
    w->cluster->listing_delay_ms = 5000; /* longer than a creation waits for all brokers */
    RUN(w, COUNTS);
    CHECK_EQ(memory_find_topic(w->cluster, image_of(w)->queries.v[0].definition->state_topic)->replicas, 3);
}

static const struct {
    const char *sql, *rows;
} on_new_topic[] = {
    {"SELECT n FROM orders", "1; 2"},
    {"INSERT INTO orders (n) VALUES (3); SELECT sum(n) FROM orders", "6"},
    {STREAM "SELECT n FROM s", "1; 2"},
    {"CREATE STREAM c AS SELECT n FROM orders; SHOW STREAMS", "C|C|KAFKA|JSON|"},
};

/* A statement finds a topic that another client has just created, whichever of its requests is the first to reach a broker that lags. */
TEST_EACH(sql_statements, topic_is_found_although_one_broker_lags, on_new_topic)
{
    for (int count = 1; count < 6; count++) {
        WORLD(w);
        struct memory_topic *orders = memory_find_topic(w->cluster, "orders");

        orders->listed_from_ms = w->cluster->now_ms + 300;
        orders->hidden_from_count = count;
        CHECK_STR(sql_world_run(w, row->sql), row->rows);
    }
}

TEST(sql_statements, query_is_refused_while_its_results_are_not_listed)
{
    WORLD(w);

    RUN(w, STREAM);
    w->cluster->on_idle = keep_waiting;
    w->cluster->listing_delay_ms = 60000;
    check_has(sql_world_run(w, COUNTS), "there is no topic C");
    CHECK_EQ(image_of(w)->queries.n, 0);
    w->cluster->now_ms += 60000;
    RUN(w, COUNTS);
}

TEST(sql_statements, state_outlives_a_replacement_but_not_a_termination)
{
    WORLD(w);

    RUN(w, STREAM COPY);
    const struct memory_topic *state =
        memory_find_topic(w->cluster, image_of(w)->queries.v[0].definition->state_topic);
    RUN(w, "CREATE OR REPLACE STREAM c AS SELECT k, n, n + 1 AS m FROM s WHERE n > 1");
    CHECK_STR(image_of(w)->queries.v[0].definition->state_topic, state->name);
    CHECK_EQ(image_of(w)->queries.v[0].version, 3);
    RUN(w, "TERMINATE csas_c_1");
    CHECK(state->is_deleted);
}

/* The records of a catalog are copied to that of another service id. */
TEST(sql_statements, termination_spares_the_state_of_another_service_id)
{
    WORLD(w);

    sql_world_restart(w, &(struct sql_options){.service_id = "default_-2"});
    RUN(w, STREAM COPY);
    const struct memory_topic *state =
        memory_find_topic(w->cluster, image_of(w)->queries.v[0].definition->state_topic);
    const struct memory_partition *changes =
        memory_find_topic(w->cluster, "_weir-sql-default_-2-catalog")->partitions.v;

    sql_world_restart(w, &(struct sql_options){0});
    RUN(w, STREAM);
    memory_append_record(w->cluster, CATALOG, &changes->v[1].record);
    RUN(w, "TERMINATE ALL");
    CHECK(!state->is_deleted);
    CHECK_EQ(image_of(w)->unreadable, 1);
}

TEST(sql_statements, chain_for_flink_is_a_balanced_tree)
{
    WORLD(w);

    RUN(w, "CREATE STREAM s (n BOOLEAN)" ON_ORDERS);
    sql_world_restart(w, &(struct sql_options){.flink_brokers = "a:9092"});
    check_has(sql_world_run(
                  w, "EXPLAIN SELECT n FROM s WHERE n OR FALSE OR TRUE OR n AND TRUE AND FALSE EMIT CHANGES"),
              "WHERE ((a.`n` OR FALSE) OR (TRUE OR (a.`n` AND (TRUE AND FALSE))));");
}

TEST(sql_statements, query_keeps_its_types_and_only_settings_with_an_effect)
{
    WORLD(w);

    RUN(w, STREAM "CREATE TYPE money AS DECIMAL(9, 2); SET 'linger.ms' = 'secret';"
                  "CREATE STREAM c AS SELECT k, CAST(n AS Money) AS m FROM s; DROP TYPE money");
    CHECK_EQ(image_of(w)->queries.v[0].definition->settings.n, 1);
    check_has(sql_world_run(w, "EXPLAIN csas_c_2"), "M|DECIMAL(9, 2)");
}

/* ---- faults and races ---- */

TEST(sql_statements, source_and_query_are_created_together_whichever_call_fails)
{
    for (int call = 1, has_failed = true; has_failed; call++) {
        WORLD(w);

        RUN(w, STREAM);
        w->cluster->failing_call = w->cluster->calls + call;
        sql_world_run(w, COUNTS);
        has_failed = w->cluster->calls >= w->cluster->failing_call;
        w->cluster->failing_call = 0;
        RUN(w, "CREATE TABLE IF NOT EXISTS c AS SELECT k, COUNT(*) AS n FROM s GROUP BY k");
        CHECK(image_of(w)->sources.n == 2 && image_of(w)->queries.n == 1);
        CHECK(memory_find_topic(w->cluster, image_of(w)->queries.v[0].definition->state_topic));
    }
}

static bool let_rival_copy(struct sql_cluster *c, const char *function)
{
    struct sql_world *w = c->user;
    struct sql_error e;

    if (!strstr(function, "sql_writer_open"))
        return true;
    c->on_call = NULL;
    struct sql_engine *rival = sql_engine_new(c->heap, c, &(struct sql_options){0});
    CHECK(sql_engine_run(rival, SLICE(COPY), &w->output, &e));
    sql_engine_drop(rival);
    return true;
}

TEST(sql_statements, loser_of_a_race_is_checked_again)
{
    WORLD(w);

    RUN(w, STREAM);
    w->cluster->user = w;
    w->cluster->on_call = let_rival_copy;
    check_has(sql_world_run(w, "DROP STREAM s DELETE TOPIC"), "CSAS_C_1 reads");
    CHECK(memory_find_topic(w->cluster, "orders"));
}

/* ---- rights ---- */

/* Is no administrator, and lacks one right on one topic. */
struct user {
    struct sql_caller caller;
    enum sql_right right;
    const char *topic;
};

static bool check_user(struct sql_caller *c, enum sql_right right, const char *topic, struct sql_error *e)
{
    const struct user *user = (struct user *)c;

    if (right != SQL_RIGHT_ADMIN && (right != user->right || strcmp(topic, user->topic) != 0))
        return true;
    sql_fail(e, "denied");
    e->is_denied = true;
    return false;
}

static const struct {
    const char *sql;
    enum sql_right right;
    const char *topic;
} needs[] = {
    {"SELECT * FROM ORDERS", SQL_RIGHT_READ, "orders"},
    {"SELECT (SELECT MAX(n) FROM s)", SQL_RIGHT_READ, "orders"},
    {"SELECT * FROM RECORDS('orders') EMIT CHANGES", SQL_RIGHT_READ, "orders"},
    {"PRINT orders", SQL_RIGHT_READ, "orders"},
    {"DESCRIBE orders", SQL_RIGHT_READ, "orders"},
    {"CREATE STREAM x" ON_ORDERS, SQL_RIGHT_READ, "orders"},
    {"CREATE STREAM x AS SELECT * FROM s", SQL_RIGHT_READ, "orders"},
    {"CREATE STREAM x AS SELECT * FROM s", SQL_RIGHT_WRITE, "X"},
    {"CREATE STREAM x AS SELECT * FROM s", SQL_RIGHT_CREATE, "X"},
    {"INSERT INTO c SELECT * FROM s", SQL_RIGHT_WRITE, "C"},
    {"INSERT INTO s VALUES ('a', 1)", SQL_RIGHT_WRITE, "orders"},
    {"INSERT INTO empty (n) VALUES (1)", SQL_RIGHT_WRITE, "empty"},
    {"CREATE STREAM empty (n INT)" ON_ORDERS, SQL_RIGHT_WRITE, "empty"},
    {"CREATE STREAM empty (n INT)" ON_ORDERS, SQL_RIGHT_READ, "empty"},
    {"DESCRIBE s", SQL_RIGHT_DESCRIBE, "orders"},
    {"DROP STREAM c DELETE TOPIC", SQL_RIGHT_DELETE, "C"},
    {"DROP STREAM c", SQL_RIGHT_ADMIN, NULL},
    {"DROP TYPE id", SQL_RIGHT_ADMIN, NULL},
    {"ALTER STREAM s ADD COLUMN x INT", SQL_RIGHT_ADMIN, NULL},
    {"CREATE OR REPLACE STREAM c AS SELECT * FROM s", SQL_RIGHT_ADMIN, NULL},
    {"PAUSE csas_c_1", SQL_RIGHT_ADMIN, NULL},
    {"RESUME csas_c_1 ACCEPT GAP '0123abcd'", SQL_RIGHT_ADMIN, NULL},
    {"TERMINATE ALL", SQL_RIGHT_ADMIN, NULL},
};

TEST_EACH(sql_statements, nothing_is_read_or_changed_without_the_right, needs)
{
    WORLD(w);
    struct user creator = {{"User:a", .check = check_user}, .right = SQL_RIGHT_ADMIN};
    struct user limited = {{row->topic ? "User:a" : "User:b", .check = check_user}, row->right, row->topic};

    sql_engine_reset(w->engine, &creator.caller);
    RUN(w, STREAM COPY "CREATE TYPE id AS INT");
    memory_append(
        w->cluster, "_weir-sql-default_-status", 0, -1, image_of(w)->queries.v[0].definition->state_topic,
        "{\"version\":1,\"id\":\"CSAS_C_1\",\"state\":\"ERROR\",\"error\":\"ACCEPT GAP '0123abcd'\"}");
    const int64_t before = count_topics_and_records(w->cluster);
    sql_engine_reset(w->engine, &limited.caller);
    sql_world_run(w, row->sql);
    CHECK(w->error.is_denied && w->cluster->records_read == 0);
    CHECK_EQ(count_topics_and_records(w->cluster), before);
    sql_engine_reset(w->engine, &creator.caller);
    CHECK(!strstr(sql_world_run(w, row->sql), "error: "));
}

static const enum sql_right rights_to_hide[] = {SQL_RIGHT_READ, SQL_RIGHT_WRITE};

/* Otherwise the stream's creator could forge what others read from that topic, and see what they insert into it. */
TEST_EACH(sql_statements, name_hides_only_a_topic_that_its_creator_may_read_and_write, rights_to_hide)
{
    WORLD(w);
    struct user user = {{"User:b", .check = check_user}, *row, "payments"};

    memory_create_topic(w->cluster, "payments", 1);
    sql_engine_reset(w->engine, &user.caller);
    CHECK_STR(sql_world_run(w, "CREATE STREAM payments (n INT)" ON_ORDERS), "error: denied");
    user.topic = "another";
    RUN(w, "CREATE STREAM payments (n INT)" ON_ORDERS);
}

/* The caller gets what it would get without a server. */
TEST(sql_statements, settings_of_a_topic_need_their_own_right)
{
    WORLD(w);
    struct user user = {{"User:b", .check = check_user}, SQL_RIGHT_DESCRIBE_CONFIGS, "t"};

    RUN(w,
        "CREATE TABLE x (k INT PRIMARY KEY, n INT) WITH (kafka_topic='t', partitions=1, value_format='JSON');"
        "INSERT INTO x VALUES (1, 1), (1, 2)");
    CHECK_STR(sql_world_run(w, "SELECT COUNT(*) FROM t"), "1");
    sql_engine_reset(w->engine, &user.caller);
    CHECK_STR(sql_world_run(w, "SELECT COUNT(*) FROM t"), "2");
}

TEST(sql_statements, lists_and_hints_leave_out_a_hidden_topic)
{
    WORLD(w);
    struct user user = {{"User:b", .check = check_user}, SQL_RIGHT_DESCRIBE, "orders"};

    RUN(w, STREAM COPY);
    sql_engine_reset(w->engine, &user.caller);
    RUN(w, "SHOW QUERIES");
    CHECK(!strstr(sql_world_run(w, "SHOW TOPICS; SHOW STREAMS"), "orders"));
    CHECK(!strstr(sql_world_run(w, "SELECT * FROM ordrs"), "orders"));
    CHECK_STR(sql_world_run(w, "EXPLAIN csas_c_1"), "error: denied");
}

/* ---- sessions ---- */

static const struct {
    struct sql_options options;
    bool denies_reading, denies_writing;
} private_sessions[] = {{.options.is_headless = true},
                        {.options.read_only = true},
                        {.denies_reading = true},
                        {.denies_writing = true}};

TEST_EACH(sql_statements, private_session_leaves_the_catalog_alone, private_sessions)
{
    WORLD(w);

    RUN(w, TABLE);
    struct memory_topic *catalog = memory_find_topic(w->cluster, CATALOG);
    catalog->denies_reading = row->denies_reading;
    catalog->denies_writing = row->denies_writing;
    sql_world_restart(w, &row->options);
    CHECK_STR(sql_world_run(w, STREAM "SELECT n FROM s"), "1; 2");
    CHECK(row->options.is_headless || strstr((char *)w->notices.p, "only for this session"));
    check_has(sql_world_run(w, "DROP TABLE t"), "error: ");
    CHECK_EQ(catalog->partitions.v[0].end, 1);
}

TEST(sql_statements, no_stream_hides_the_records_of_a_topic)
{
    WORLD(w);

    RUN(w, "CREATE STREAM `orders` (n INT) WITH (KAFKA_TOPIC='other', PARTITIONS=1)");
    RUN(w, "INSERT INTO RECORDS('orders') (ROWKEY, ROWVAL) VALUES ('new', 'text')");
    CHECK_STR(
        sql_world_run(
            w, "SELECT ROWVALUE_TEXT FROM RECORDS('orders') WHERE ROWKEY_TEXT = 'new' EMIT CHANGES LIMIT 1"),
        "text");
}

TEST(sql_statements, file_hides_the_catalog)
{
    WORLD(w);

    RUN(w, STREAM);
    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    CHECK_STR(sql_world_run(w, "SELECT * FROM s LIMIT 1; CREATE STREAM s (n DOUBLE)" ON_ORDERS
                               "SELECT * FROM s LIMIT 1"),
              "a|1; 1.0");
}

static const char *const files[] = {
    "CREATE STREAM u AS SELECT * FROM orders",
    "CREATE STREAM s" ON_ORDERS "CREATE STREAM u AS SELECT * FROM s",
    STREAM TARGET "INSERT INTO u SELECT * FROM s",
};

TEST_EACH(sql_statements, file_continues_with_the_columns_of_its_first_run, files)
{
    WORLD(w);

    for (int run = 0; run < 2; run++) {
        sql_world_restart(w, &(struct sql_options){.is_headless = true});
        RUN(w, run == 0 ? "" : "CREATE TYPE unrelated AS INT");
        RUN(w, *row);
        CHECK(sql_engine_stopped_normally(w->engine));
        memory_append(w->cluster, "orders", 0, 3000, "a", "{\"new\":true,\"n\":3}");
    }
    CHECK_STR(sql_world_run(w, "SELECT n FROM u ORDER BY n"), "1; 2; 3");
    check_has(sql_world_run(w, "SELECT new FROM u"), "error: ");
}

TEST(sql_statements, processing_log_is_a_stream)
{
    WORLD(w);

    memory_append(w->cluster, "orders", 0, 3000, "a", "broken");
    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    RUN(w, STREAM COPY);
    CHECK_STR(sql_world_run(w, "SELECT message->deserializationError->`topic` FROM ksql_processing_log"),
              "orders");
}

TEST(sql_statements, query_on_the_processing_log_does_not_feed_itself)
{
    WORLD(w);
    const struct memory_topic *log = memory_create_topic(w->cluster, "default_ksql_processing_log", 1);

    memory_append(w->cluster, log->name, 0, -1, NULL, "{\"level\":\"ERROR\"}");
    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    RUN(w, "CREATE STREAM c AS SELECT CAST(level AS INT) AS n FROM ksql_processing_log");
    CHECK_EQ(log->partitions.v[0].n, 1);
}

TEST(sql_statements, integer_that_is_too_large_for_the_target_is_logged)
{
    WORLD(w);

    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    RUN(w, STREAM
        "CREATE STREAM empty (k STRING KEY, n DECIMAL(2, 1)); INSERT INTO empty SELECT k, 9 * n AS n FROM s");
    CHECK_STR(sql_world_run(w, "SELECT n FROM empty; SELECT COUNT(*) FROM ksql_processing_log"), "9.0; 1");
}

TEST(sql_statements, pull_query_of_a_server_reads_the_catalog_only_when_it_is_old_or_lacks_a_name)
{
    WORLD(w);

    sql_world_restart(w, &(struct sql_options){.is_server = true});
    RUN(w, TABLE "SHOW TYPES");
    memory_append(w->cluster, CATALOG, 0, -1, NULL, "{\"version\":2}");
    RUN(w, "SELECT * FROM t");
    CHECK_EQ(image_of(w)->version, 1);
    RUN(w, "SELECT * FROM empty");
    CHECK_EQ(image_of(w)->version, 2);
    memory_append(w->cluster, CATALOG, 0, -1, NULL, "{\"version\":3}");
    w->cluster->now_ms += 200;
    RUN(w, "SELECT * FROM t");
    CHECK_EQ(image_of(w)->version, 3);
}

/* ---- what one user can't do to others ---- */

TEST(sql_statements, no_statement_begins_after_an_interruption)
{
    WORLD(w);

    w->cluster->interrupted = true;
    CHECK(!sql_engine_run(w->engine, SLICE("DEFINE a = 'b'"), &w->output, &w->error) && w->error.interrupted);
    RUN(w, "SHOW VARIABLES");
}

TEST(sql_statements, caller_cannot_forge_the_processing_log)
{
    WORLD(w);
    struct user user = {{"User:b", .check = check_user}, .right = SQL_RIGHT_ADMIN};

    sql_engine_reset(w->engine, &user.caller);
    check_has(sql_world_run(w, "CREATE STREAM ksql_processing_log (n INT)" ON_ORDERS), "administrator");
}

TEST(sql_statements, text_of_a_hidden_query_does_not_show_in_its_result)
{
    WORLD(w);
    struct user user = {{"User:b", .check = check_user}, SQL_RIGHT_DESCRIBE, "orders"};

    RUN(w, STREAM "CREATE STREAM c AS SELECT k, n + 4711 AS m FROM s");
    check_has(sql_world_run(w, "DESCRIBE c EXTENDED"), "4711");
    sql_engine_reset(w->engine, &user.caller);
    CHECK(!strstr(sql_world_run(w, "DESCRIBE c EXTENDED; SHOW STREAMS EXTENDED"), "4711"));
    CHECK_STR(w->error.message, "");
}

TEST(sql_statements, file_cannot_delete_the_results_of_a_query_whose_name_it_hides)
{
    WORLD(w);

    RUN(w, STREAM COPY);
    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    check_has(
        sql_world_run(w, "CREATE STREAM c (n INT) WITH (value_format='JSON'); DROP STREAM c DELETE TOPIC"),
        "CSAS_C_1 uses it");
}

/* Each statement has a number between its two parts. */
static const struct {
    const char *head, *tail, *message;
} floods[] = {
    {"CREATE STREAM c", " AS SELECT * FROM s", "TERMINATE"},
    {"INSERT INTO u WITH (query_id='q", "') SELECT * FROM s", "TERMINATE"},
    {"CREATE STREAM c", " ${blanks} (n INT)" ON_ORDERS, "DROP"},
    {"DEFINE v", " = '${blanks}'", "variables"},
};

TEST_EACH(sql_statements, one_caller_gets_only_a_share, floods)
{
    WORLD(w);
    struct user user = {{"User:a", .check = check_user}, .right = SQL_RIGHT_ADMIN};
    char sql[60000];

    sql_engine_reset(w->engine, &user.caller);
    snprintf(sql, sizeof(sql), STREAM TARGET "DEFINE blanks = '%59000s'", "");
    RUN(w, sql);
    for (int i = 0; i <= 100 && !w->error.message[0]; i++) {
        snprintf(sql, sizeof(sql), "%s%d%s", row->head, i, row->tail);
        sql_world_run(w, sql);
    }
    check_has(w->error.message, row->message);
    user.caller.principal = "User:b";
    RUN(w, COPY);
}
