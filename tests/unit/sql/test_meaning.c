/* A result is right, or there is a message: fields without a column, ksqlDB's rules in one-time queries, units of time, and overflows. */
#include "base/text/text.h"
#include "sql/common/registry.h"
#include "sql/once/cache.h"
#include "sql/running/definition.h"
#include "tests/unit/sql/sql_world.h"

#define CHECK_ROWS(sql, rows) CHECK_STR(sql_world_run(w, sql), rows)
#define CHECK_HAS(text, part)                                                                                \
    CHECK_STR(strstr((const char *)(text), part) ? (part) : (const char *)(text), part)
#define RECORD(fields)    "{\"type\":\"record\",\"name\":\"R\",\"fields\":[" fields "]}"
#define FIELD(name, type) "{\"name\":\"" name "\",\"type\":" type "}"

/* Each test has a process of its own. */
static struct sql_world *w;
static struct arena arena;

static void begin(void)
{
    w = sql_world_new(heap_new(true), 1);
    arena_init(&arena, w->rows.heap, SIZE_MAX);
    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    memory_create_topic(w->cluster, "t", 1);
}

/* NULL: there is none. */
static void check_notice(const char *part)
{
    if (part)
        CHECK_HAS(w->notices.p, part);
    else
        CHECK_STR((const char *)w->notices.p, "");
}

static void append(const char *json)
{
    memory_append(w->cluster, "t", 0, -1, "k", json);
}

static int32_t add_schema(enum schema_type type, const char *text)
{
    struct sql_schema added;

    CHECK_STR(
        sql_registry_add(w->cluster, "t-value", type, SLICE(text), &added, &w->error) ? "" : w->error.message,
        "");
    return added.id;
}

static void append_framed(int32_t id, struct slice payload)
{
    struct bytes value = {.heap = arena.heap};

    schema_frame_add(&value, id);
    bytes_add(&value, payload.p, payload.len);
    memory_append_record(w->cluster, "t",
                         &(struct sql_record){.timestamp = -1, .value = bytes_slice(&value)});
}

/* Runs the queries of a file in a new process, until they are idle. Other statements then run in a new one too. */
static void run_file(const char *text)
{
    sql_world_restart(w, &(struct sql_options){.is_headless = true});
    CHECK_ROWS(text, "");
    sql_world_restart(w, &(struct sql_options){.is_headless = true});
}

/* ---- fields without a column ---- */

/* The sample sees only the ends of the topic. Three records in the middle have more; a fourth has only null there. */
static void add_events(void)
{
    static const char *const more[] = {"{\"id\":1,\"user\":{\"name\":\"x\"},\"coupon\":\"SALE\"}",
                                       "{\"id\":1,\"user\":{\"name\":\"x\",\"vip\":true}}",
                                       "{\"id\":1,\"items\":[{\"n\":1,\"size\":2}]}",
                                       "{\"id\":1,\"nothing\": null}"};

    for (int i = 0; i < 1104; i++)
        append(i >= 550 && i < 554 ? more[i - 550]
                                   : "{\"id\":0,\"user\":{\"name\":\"x\"},\"items\":[{\"n\":1}]}");
}

static const struct {
    const char *sql, *notice;
} unknown_fields[] = {
    {"SELECT * FROM t", "3 records of t had fields that the result lacks, the first at offset 550 of "
                        "partition 0: the field coupon in the value"},
    {"SELECT user FROM t", "1 record of t had fields that the result lacks, at offset 551 of partition 0: "
                           "the field vip in the column user"},
    {"SELECT user->* FROM t", "the field vip"},
    {"SELECT TO_JSON_STRING(items[1]) FROM t", "the field size in the column items"},
    {"SELECT * FROM LATEST('t')", "3 records"},
    {"SELECT a.*, b.id FROM t a JOIN t b ON a.ROWOFFSET = b.ROWOFFSET", "3 records"},
    {"SELECT * FROM t EMIT CHANGES", "3 records had fields that the result lacks; the first at offset 550 of "
                                     "t-0: the field coupon in the value"},
    {"SELECT user FROM t EMIT CHANGES", "1 record had"},
    {"CREATE STREAM s WITH (kafka_topic = 't'); SELECT * FROM s", "3 records"},
    {"SELECT id, user->name, items[1]->n FROM t", NULL},
    {"SELECT id, user->name FROM t EMIT CHANGES", NULL},
    {"SELECT id FROM (SELECT * FROM t)", NULL},
    {"SELECT COUNT(*) FROM t", NULL},
};

/* A query tells of the fields that it would have shown, and of no others. */
TEST_EACH(sql_meaning, fields_that_the_sample_lacks_are_counted, unknown_fields)
{
    begin();
    add_events();
    sql_world_run(w, row->sql);
    CHECK(w->rows.len > 1);
    check_notice(row->notice);
}

/* Declared columns leave fields out on purpose. */
TEST(sql_meaning, declared_columns_give_no_notice)
{
    begin();
    add_events();
    CHECK_ROWS("CREATE STREAM s (id INT, user STRUCT<name STRING>) WITH (kafka_topic = 't')", "");
    sql_world_run(w, "SELECT * FROM s; SELECT * FROM s EMIT CHANGES");
    check_notice(NULL);
}

/* A persistent query counts each such record, also across a restart. Its log has one line, without the field's name. */
TEST(sql_meaning, a_copy_counts_and_logs_what_it_lacks)
{
    static const char
        copy[] = "CREATE STREAM c AS SELECT * FROM t",
        count[] =
            "SELECT EXTRACTJSONFIELD(ROWVALUE_TEXT, '$.incomplete') FROM LATEST('_weir-sql-default_-status')";

    begin();
    add_events();
    run_file(copy);
    CHECK_ROWS(count, "3");
    CHECK_ROWS("SELECT level, source_offset, CONTAINS_TEXT(ROWVALUE_TEXT, 'coupon') FROM "
               "`default_ksql_processing_log`",
               "WARN|550|false");
    append("{\"more\":1}");
    run_file(copy);
    CHECK_ROWS(count, "4");
}

/* A server's copy of a table counts them too, and tells only the queries that miss them. */
TEST(sql_meaning, a_pull_query_tells_what_its_copy_lacks)
{
    begin();
    struct sql_table_cache *cache = sql_table_cache_new(arena.heap, w->cluster, test_dir());

    sql_world_restart(w, &(struct sql_options){.table_cache = cache});
    append("{\"id\":1}");
    CHECK_ROWS("CREATE TABLE p (k STRING PRIMARY KEY) WITH (kafka_topic = 't')", "");
    append("{\"id\":2,\"more\":3}");
    CHECK_ROWS("SELECT * FROM p WHERE k = 'k'", "k|2");
    check_notice("the field more in the value");
    CHECK_ROWS("SELECT k, id FROM p WHERE k = 'k'", "k|2");
    check_notice(NULL);
    sql_table_cache_drop(cache);
}

static const struct {
    enum schema_type type;
    const char *format, *first, *second, *without, *with;
} later_versions[] = {
    {SCHEMA_AVRO, "AVRO", RECORD(FIELD("a", "\"int\"")),
     RECORD(FIELD("a", "\"int\"") "," FIELD("b", "[\"int\",\"null\"],\"default\":0")), "\2\2", "\2\0\2"},
    {SCHEMA_PROTOBUF, "PROTOBUF", "syntax = \"proto3\"; message R { int32 a = 1; }",
     "syntax = \"proto3\"; message R { int32 a = 1; int32 b = 2; }", "\0\10\1", "\0\10\1\20\1"},
};

/* So does a stream whose columns are those of an older version of its subject. One that names a schema's id has chosen them. */
TEST_EACH(sql_meaning, fields_of_a_later_schema_are_counted, later_versions)
{
    const bool is_avro = row->type == SCHEMA_AVRO;

    begin();
    add_schema(row->type, row->first);
    CHECK_ROWS(arena_printf(
                   &arena,
                   "CREATE STREAM s WITH (kafka_topic = 't', value_format = '%s');"
                   "CREATE STREAM chosen WITH (kafka_topic = 't', value_format = '%s', value_schema_id = 1)",
                   row->format, row->format),
               "");
    const int32_t id = add_schema(row->type, row->second);

    append_framed(id, slice_of(row->without, is_avro ? 2 : 3));
    append_framed(id, slice_of(row->with, is_avro ? 3 : 5));
    CHECK_ROWS("SELECT * FROM s", "1; 1");
    check_notice("1 record of t had fields that the result lacks, at offset 1 of partition 0: the field b");
    CHECK_ROWS("SELECT * FROM chosen", "1; 1");
    check_notice(NULL);
}

/* Declared columns are resolved against the subject's newest schema at the time of CREATE, or of the last ALTER. */
TEST(sql_meaning, declared_columns_get_avros_defaults)
{
    begin();
    append_framed(add_schema(SCHEMA_AVRO, RECORD(FIELD("a", "\"int\""))), SLICE("\2"));
    CHECK_ROWS("CREATE STREAM s (a INT, b INT) WITH (kafka_topic = 't', value_format = 'AVRO')", "");
    add_schema(SCHEMA_AVRO,
               RECORD(FIELD("b", "\"int\",\"aliases\":[\"a\"]") "," FIELD("c", "\"int\",\"default\":7")));
    CHECK_ROWS("SELECT * FROM s", "1|NULL");
    CHECK_ROWS("ALTER STREAM s ADD COLUMN c INT; SELECT * FROM s", "1|1|7");
}

/* ---- ksqlDB's rules ---- */

#define NOT_OF_NULL "so its NOT was TRUE"
#define EMPTY       "AVG of no values"
static const struct {
    const char *sql, *rows, *notice;
} rules[] = {
    {"SELECT COUNT(*) FROM t WHERE NOT (delay > 15)", "2", "NOT (delay > 15): as in ksqlDB"},
    {"SELECT COUNT(*) FROM t WHERE delay NOT IN (10, 30)", "2", NOT_OF_NULL},
    {"SELECT COUNT(*) FROM t WHERE dest NOT IN ('A', NULL)", "1", NOT_OF_NULL},
    {"SELECT COUNT(*) FROM t WHERE 10 NOT IN (delay, 11)", "3", NOT_OF_NULL},
    {"SELECT COUNT(*) FROM t WHERE delay NOT BETWEEN 0 AND 100", "1", NOT_OF_NULL},
    {"SELECT SUM(CASE WHEN NOT (delay > 15) THEN 1 ELSE 0 END) FROM t", "2", NOT_OF_NULL},
    {"SELECT COUNT(*) FROM t a JOIN t b ON NOT (a.delay <> b.delay)", "10", NOT_OF_NULL},
    {"SELECT COUNT(*) FROM t WHERE delay > 15", "2", NULL},
    {"SELECT COUNT(*) FROM t WHERE NOT (delay > 15) AND dest = 'A'", "1", NULL},
    {"SELECT COUNT(*) FROM t WHERE NOT (delay > 15) AND delay IS NOT NULL", "1", NULL},
    {"SELECT COUNT(*) FROM t WHERE NOT (delay > 15) OR delay IS NULL", "2", NULL},
    {"SELECT COUNT(*) FROM t WHERE NOT (delay > 15 AND dest = 'A')", "2", NULL},
    {"SELECT COUNT(*) FROM t WHERE 200 NOT BETWEEN delay AND 100", "4", NULL},
    {"SELECT COUNT(*) FROM t WHERE NOT (delay > 15) EMIT CHANGES", "2", NULL},
    {"SELECT AVG(delay) FROM t WHERE dest = 'B'", "0.0", EMPTY},
    {"SELECT ROUND(AVG(delay)) FROM t GROUP BY dest", "30; 0", "ROUND(AVG(delay)): as in ksqlDB, AVG"},
    {"SELECT dest, AVG(delay) FROM t GROUP BY dest ORDER BY dest", "A|30.0; B|0.0", EMPTY},
    {"SELECT dest FROM t GROUP BY dest HAVING AVG(delay) < 5", "B", EMPTY},
    {"SELECT DISTINCT AVG(delay) OVER (PARTITION BY dest) FROM t", "30.0; 0.0", EMPTY},
    {"SELECT STDDEV_SAMPLE(delay) FROM t WHERE delay = 10", "0.0", EMPTY},
    {"SELECT dest FROM t GROUP BY dest HAVING AVG(delay) > 5", "A", NULL},
    {"SELECT AVG(delay) FROM t GROUP BY dest HAVING COUNT(delay) > 0 ORDER BY 1", "30.0", NULL},
    {"SELECT COALESCE(AVG(delay), 0) FROM t GROUP BY dest", "30.0; 0.0", NULL},
    {"SELECT CASE WHEN COUNT(delay) > 0 THEN AVG(delay) END FROM t GROUP BY dest", "30.0; NULL", NULL},
    {"SELECT STDDEV_SAMP(delay) FROM t", "400.0", "STDDEV_SAMPLE gives"},
    {"SELECT STDDEV_SAMP(1) FROM t", "0.0", NULL},
    {"SELECT STDDEV_SAMPLE(delay) FROM t", "20.0", NULL},
    {"SELECT COUNT(*) FROM t WHERE at = '2026-01-01 10:00:00'", "0", "AS TIMESTAMP"},
    {"SELECT COUNT(*) FROM t WHERE at NOT IN ('2026-01-01T11:00+01:00')", "4", "AS TIMESTAMP"},
    {"SELECT COUNT(*) FROM t WHERE at = '2026-01-01 10:00:00' AND dest = 'C'", "0", NULL},
    {"SELECT COUNT(*) FROM t WHERE at = '2026-01-01 11:00:00'", "0", NULL},
    {"SELECT COUNT(*) FROM t WHERE at = '2026-01-01T10:00:00Z'", "4", NULL},
};

/* ksqlDB's meaning stays. A one-time query gives a notice where standard SQL would have given something else, and nowhere else. */
TEST_EACH(sql_meaning, a_rule_of_ksqldb_that_matters_gives_a_notice, rules)
{
    static const char *const delays[4] = {"10", "30", "50", "null"};

    begin();
    for (int i = 0; i < 4; i++)
        append(arena_printf(&arena, "{\"dest\":\"%s\",\"delay\":%s,\"at\":\"2026-01-01T10:00:00Z\"}",
                            i < 3 ? "A" : "B", delays[i]));
    CHECK_ROWS(row->sql, row->rows);
    check_notice(row->notice);
}

/* ---- units of time ---- */

#define LOGICAL(type, name) "{\"type\":\"" type "\",\"logicalType\":\"" name "\"}"
#define MS                  INT64_C(1798452000123)
#define AS_TEXT             "2026-12-28T10:00:00.123"

static void append_time(const char *type, int64_t time)
{
    struct bytes zigzag = {.heap = arena.heap};
    uint64_t rest = (uint64_t)time << 1;

    do
        *bytes_more(&zigzag, 1) = (uint8_t)((rest & 0x7f) | (rest > 0x7f) << 7);
    while (rest >>= 7);
    append_framed(add_schema(SCHEMA_AVRO, arena_printf(&arena, RECORD(FIELD("ts", "%s")), type)),
                  bytes_slice(&zigzag));
}

static const struct {
    const char *type;
    int64_t units_per_ms;
} timestamps[] = {
    {LOGICAL("long", "timestamp-micros"), 1000},
    {LOGICAL("long", "timestamp-nanos"), 1000000},
    {LOGICAL("long", "local-timestamp-millis"), 1},
    {LOGICAL("long", "local-timestamp-micros"), 1000},
    {LOGICAL("long", "local-timestamp-nanos"), 1000000},
    {"{\"type\":\"long\",\"connect.name\":\"io.debezium.time.MicroTimestamp\"}", 1000},
};

/* The column keeps all its digits, and is the right time wherever one is wanted: also in a copy, whose schema has a plain long. */
TEST_EACH(sql_meaning, a_timestamp_in_any_unit_is_the_right_time, timestamps)
{
    const int64_t time = (MS + 1) * row->units_per_ms - 1;

    begin();
    append_time(row->type, time);
    CHECK_ROWS("SELECT ts FROM t", arena_printf(&arena, "%lld", (long long)time));
    CHECK_ROWS("SELECT CAST(ts AS TIMESTAMP), FROM_UNIXTIME(ts), DATE_TRUNC('millisecond', ts), TUMBLE(ts, "
               "'1 ms') FROM t",
               AS_TEXT "|" AS_TEXT "|" AS_TEXT "|" AS_TEXT);
    CHECK_ROWS(arena_printf(&arena, "SELECT FROM_UNIXTIME(MAX(ts)), FROM_UNIXTIME(MAX(ts) / %lld) FROM t",
                            (long long)row->units_per_ms),
               AS_TEXT "|" AS_TEXT);
    for (int i = 0; i < 3; i++)
        CHECK_ROWS(
            arena_printf(
                &arena,
                "CREATE STREAM s%d %s WITH (kafka_topic = 't', value_format = 'AVRO', timestamp = 'ts');"
                "SELECT FROM_UNIXTIME(ROWTIME) FROM s%d",
                i, (const char *[]){"", "(ts BIGINT)", "(ts TIMESTAMP)"}[i], i),
            AS_TEXT);
    run_file("CREATE STREAM c WITH (timestamp = 'ts') AS SELECT * FROM t");
    CHECK_ROWS("SELECT FROM_UNIXTIME(ROWTIME) FROM RECORDS('C')", AS_TEXT);
}

/* Records from before a change of the unit are converted. */
TEST(sql_meaning, a_column_has_one_unit)
{
    begin();
    append_time(LOGICAL("long", "timestamp-millis"), MS);
    append_time(LOGICAL("long", "timestamp-micros"), MS * 1000 + 7);
    CHECK_ROWS("SELECT ts FROM t", "1798452000123000; 1798452000123007");
}

static const struct {
    const char *type, *declaration, *rows, *notice;
} other_times[] = {
    {LOGICAL("int", "date"), "(ts TIMESTAMP) WITH (", "1970-01-03T00:00:00.000", NULL},
    {LOGICAL("int", "date"), "(ts BIGINT) WITH (timestamp = 'ts',", "", "is a DATE according to its schema"},
    {LOGICAL("long", "time-micros"), "WITH (timestamp = 'ts',", "", "is a TIME according to its schema"},
    {LOGICAL("long", "time-micros"), "(ts TIMESTAMP) WITH (", "", "has a TIME there, and no TIMESTAMP"},
    {LOGICAL("long", "timestamp-millis"), "(ts DATE) WITH (", "", "has a TIMESTAMP there, and no DATE"},
};

/* Days and times of day are never taken for milliseconds since 1970. */
TEST_EACH(sql_meaning, a_time_keeps_its_kind, other_times)
{
    begin();
    append_time(row->type, 2);
    CHECK_ROWS(arena_printf(&arena,
                            "CREATE STREAM s %s kafka_topic = 't', value_format = 'AVRO'); SELECT ts FROM s",
                            row->declaration),
               row->rows);
    check_notice(row->notice);
}

/* The same holds for protobuf's messages. */
TEST(sql_meaning, protobufs_times_keep_their_kind)
{
    begin();
    append_framed(add_schema(SCHEMA_PROTOBUF,
                             "syntax = \"proto3\"; import \"google/protobuf/timestamp.proto\"; import "
                             "\"google/type/date.proto\";"
                             "message R { google.protobuf.Timestamp ts = 1; google.type.Date day = 2; }"),
                  slice_of("\0\12\6\10\2\20\300\204\75\22\7\10\262\17\20\1\30\3", 18));
    CHECK_ROWS("CREATE STREAM s (ts BIGINT, day TIMESTAMP) WITH (kafka_topic = 't', value_format = "
               "'PROTOBUF', timestamp = 'ts');"
               "SELECT ROWTIME, day FROM s",
               "2001|1970-01-03T00:00:00.000");
}

/* ---- overflows ---- */

#define PRICES "CREATE STREAM s (price DECIMAL(4, 2), n INT) WITH (kafka_topic = 't', value_format = 'JSON');"

/* A sum may have more digits than its terms, and can be divided by another sum. */
TEST(sql_meaning, sums_outgrow_their_terms)
{
    begin();
    for (int i = 0; i < 2; i++)
        append("{\"price\":99.99,\"n\":2147483647}");
    CHECK_ROWS(PRICES "SELECT SUM(price), SUM(n) FROM s EMIT CHANGES", "199.98|4294967294");
    CHECK_ROWS("SELECT SUM(price) / SUM(price + price) FROM s", "0.500000000000000000000000");
    run_file(PRICES "CREATE TABLE total AS SELECT SUM(price) AS sum FROM s");
    CHECK_ROWS("SELECT ROWVALUE_TEXT FROM LATEST('TOTAL')", "{\"SUM\":199.98}");
}

/* This is how 0.3.0 has stored a query. Its topic has the narrow type. */
TEST(sql_meaning, a_query_of_0_3_0_keeps_its_types)
{
    static const char stored[] =
        "{\"version\":1,\"id\":\"CTAS_A_1\",\"stateTopic\":\"_weir-sql-A\",\"text\":\"CREATE TABLE a AS "
        "SELECT SUM(p) AS s FROM t\","
        "\"inputs\":[{\"version\":1,\"name\":\"T\",\"topic\":\"t\",\"key\":{\"format\":\"KAFKA\","
        "\"unwrapped\":true},\"value\":{\"format\":\"JSON\"},"
        "\"columns\":[{\"name\":\"P\",\"type\":\"DECIMAL\",\"precision\":4,\"scale\":2}]}],"
        "\"sink\":{\"version\":1,\"name\":\"A\",\"topic\":\"A\",\"table\":true,\"derived\":true,\"key\":{"
        "\"format\":\"KAFKA\",\"unwrapped\":true},"
        "\"value\":{\"format\":\"JSON\"},\"columns\":[{\"name\":\"ROWKEY\",\"part\":1,\"type\":\"STRING\"},"
        "{\"name\":\"S\",\"type\":\"DECIMAL\",\"precision\":4,\"scale\":2}]}}";
    struct sql_context context;

    begin();
    const struct sql_definition *d =
        sql_definition_load(&arena, doc_parse(&arena, SLICE(stored), NULL, NULL), &w->error);
    struct bytes saved = {.heap = arena.heap};

    CHECK(d);
    sql_definition_save(&(struct json){.out = &saved}, NULL, sql_definition_copy(&arena, d));
    d = sql_definition_load(&arena, doc_parse(&arena, bytes_slice(&saved), NULL, NULL), &w->error);
    sql_context_init(&context, &arena, 0, 0);
    CHECK_STR(
        sql_type_text(&arena, sql_definition_plan(d, &context, &w->error)->result.columns.v[1].field.type),
        "DECIMAL(4, 2)");
}

/* An aggregate that can't take a value says so. */
TEST(sql_meaning, aggregates_report_what_they_leave_out)
{
    begin();
    for (int i = 0; i < 1001; i++)
        append(arena_printf(&arena, "{\"n\":%d}", i));
    CHECK_HAS(sql_world_run(w, "SELECT STDDEV_SAMPLE(n * 1e200) FROM t"), "too large for a DOUBLE");
    sql_world_run(w, "SELECT HISTOGRAM(CAST(n AS STRING))['0'] FROM t EMIT CHANGES");
    check_notice("more than 1000 different values");
}

/* ---- percentiles ---- */

static const struct {
    const char *sql, *rows;
} percentiles[] = {
    {"SELECT MEDIAN(n), PERCENTILE_CONT(n, 0.25), PERCENTILE_DISC(n, 0.07), PERCENTILE_DISC(n, 7e-2), "
     "PERCENTILE_DISC(n, 0), PERCENTILE_CONT(n, 1) "
     "FROM (SELECT EXPLODE(GENERATE_SERIES(100, 1)) AS n)",
     "50.5|25.75|7|7|1|100.0"},
    {"SELECT PERCENTILE_DISC(0.5) WITHIN GROUP (ORDER BY s) FROM (SELECT EXPLODE(ARRAY['c', NULL, 'a', 'b']) "
     "AS s)",
     "b"},
    {"SELECT MEDIAN(n) FROM (SELECT EXPLODE(ARRAY[-1e308, 1e308]) AS n)", "0.0"},
    {"SELECT MEDIAN(1) WHERE FALSE", "NULL"},
    /* The first and the last group go to a table. */
    {"SELECT MEDIAN(n), PERCENTILE_DISC(n, 0.99) FROM (SELECT EXPLODE(GENERATE_SERIES(100002, 1)) AS n) "
     "GROUP BY SIGN(n - 50001)",
     "25000.5|49500; 50001.0|50001; 75002.0|99502"},
    {"SELECT PERCENTILE_CONT(1, 95)", "error: the fraction of PERCENTILE_CONT must be from 0 to 1"},
    {"SELECT PERCENTILE_DISC(0.5) WITHIN GROUP (ORDER BY 1 DESC)", "error: WITHIN GROUP is only for"},
    {"SELECT MEDIAN(ROWTIME) FROM t EMIT CHANGES", "error: MEDIAN needs all values"},
    {"CREATE TABLE m AS SELECT MEDIAN(ROWTIME) FROM t", "error: MEDIAN needs all values"},
};

/* A percentile is exact, or refused. tests/sql/test_generated.py compares many more with DuckDB's. */
TEST_EACH(sql_meaning, percentiles_are_exact_or_refused, percentiles)
{
    begin();
    const char *rows = sql_world_run(w, row->sql);

    if (slice_starts_with(SLICE(row->rows), "error"))
        CHECK_HAS(rows, row->rows);
    else
        CHECK_STR(rows, row->rows);
}
