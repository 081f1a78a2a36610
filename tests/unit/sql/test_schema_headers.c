/* Records that name their schemas in headers (proto/schema_id.h), on their way through queries. */
#include "proto/schema_id.h"
#include "sql/common/registry.h"
#include "tests/unit/sql/file_world.h"

#define BYTES(text)  slice_of(text, sizeof(text) - 1)
#define GUID(id)     BYTES("\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0" id) /* of memory_registry.c */
#define USER         "\2\6Ada"                                    /* its id is 1, and its name is Ada */
#define HEADER_NAMES "TRANSFORM(rowheaders, h => h->key)"

static void add_schema(struct world *w, const char *subject, const char *text)
{
    CHECK(sql_registry_add(w->cluster, subject, SCHEMA_AVRO, SLICE(text), &(struct sql_schema){0},
                           &w->sql->error));
}

static void append_with_headers(struct world *w, int32_t partition, struct slice key, struct slice value)
{
    const struct sql_header headers[] = {{SLICE(KEY_SCHEMA_HEADER), GUID("\1")},
                                         {SLICE("trace"), SLICE("7")},
                                         {SLICE(VALUE_SCHEMA_HEADER), GUID("\2")}};

    memory_append_record(w->cluster, "users",
                         &(struct sql_record){.partition = partition,
                                              .timestamp = 9,
                                              .key = key,
                                              .value = value,
                                              .headers = headers,
                                              .n_headers = 3});
}

static struct world *open_users(void)
{
    struct world *w = world_new(1, 0);

    memory_create_topic(w->cluster, "users", 2);
    memory_create_topic(w->cluster, "COPY", 1);
    add_schema(w, "users-key", "\"string\"");
    add_schema(w, "users-value",
               "{\"type\":\"record\",\"name\":\"User\",\"fields\":[{\"name\":\"id\",\"type\":\"int\"},"
               "{\"name\":\"name\",\"type\":\"string\"}]}");
    append_with_headers(w, 0, BYTES("\2a"), BYTES(USER));
    return w;
}

#define RAW         "CREATE STREAM raw (k BYTES KEY, v BYTES) WITH (kafka_topic = 'users', format = 'KAFKA');"
#define CREATE_COPY "CREATE STREAM copy WITH (partitions = 1) AS "

static const struct {
    const char *sql, *columns, *expected;
} copies[] = {
    {CREATE_COPY "SELECT name FROM users", "rowkey, name", "[trace]|a|Ada"},
    {RAW CREATE_COPY "SELECT * FROM raw", "rowkey, name",
     "[__key_schema_id, trace, __value_schema_id]|a|Ada"},
    {RAW CREATE_COPY "SELECT k, TO_BYTES('x', 'utf8') AS v FROM raw", "rowkey, rowval",
     "[__key_schema_id, trace]|a|x"},
    {"INSERT INTO copy SELECT rowkey, name, rowheaders FROM users", "rowkey, name", "[trace]|a|Ada"},
    {"INSERT INTO copy SELECT rowkey_bytes AS rowkey, rowvalue_text AS rowval, rowheaders FROM users",
     "rowkey, name", "[__key_schema_id, trace]|a|Ada"},
    {"INSERT INTO copy SELECT rowvalue_bytes AS rowval, rowheaders FROM users", "name",
     "[trace, __value_schema_id]|Ada"},
};

TEST_EACH(sql_schema_headers, header_stays_only_with_the_bytes_that_it_describes, copies)
{
    struct world *w = open_users();

    CHECK_STR(run(w, row->sql), "");
    CHECK_STR(
        run(w, arena_printf(&w->arena, "SELECT " HEADER_NAMES ", %s FROM RECORDS('COPY')", row->columns)),
        row->expected);
    world_drop(w);
}

static void crash_after_a_result(struct world *w)
{
    w->cluster->interrupted = topic(w, "COPY")->partitions.v[0].n > 1;
    w->event = w->cluster->interrupted ? NULL : crash_after_a_result;
    w->event_call++;
}

TEST(sql_schema_headers, record_in_parts_keeps_them_after_a_crash)
{
    const char *sql = RAW CREATE_COPY "SELECT k, EXPLODE(ARRAY[v, v, v]) AS v FROM raw";
    struct world *w = open_users();

    w->send_ms = 1000;
    w->event = crash_after_a_result;
    w->event_call = w->cluster->calls + 1;
    CHECK_STR(run(w, sql), "");
    CHECK_STR(run(w, "SELECT count(*) FROM RECORDS('COPY')"), "1");
    CHECK_STR(run(w, sql), "");
    CHECK_STR(run(w, "SELECT rowkey, name FROM RECORDS('COPY')"), "a|Ada; a|Ada; a|Ada");
    world_drop(w);
}

/* A declared table and a push query agree. The other bytes may bring the key into another partition. */
TEST(sql_schema_headers, key_stays_the_same_when_its_id_moves_into_a_header)
{
    const struct slice old_keys[] = {BYTES("\0\0\0\0\1\2a"), BYTES("\0\0\0\0\1\2b"), BYTES("\0\0\0\0\1\2c")};
    struct world *w = open_users();

    for (int i = 0; i < 3; i++)
        memory_append_record(
            w->cluster, "users",
            &(struct sql_record){
                .partition = 1, .timestamp = 5, .key = old_keys[i], .value = BYTES("\0\0\0\0\2\2\6Old")});
    append_with_headers(w, 1, BYTES("\2b"), SLICE_NULL);
    CHECK_STR(run(w, "SELECT rowkey, name FROM LATEST('users') ORDER BY 1"), "a|Ada; c|Old");
    CHECK_STR(run(w, "SELECT count(*) FROM LATEST('users')"), "2");
    CHECK_STR(run(w, "CREATE TABLE t WITH (kafka_topic = 'users', format = 'AVRO');"
                     "SELECT rowkey, name FROM t ORDER BY 1"),
              "a|Ada; c|Old");
    CHECK_STR(run(w, "SELECT rowkey, name FROM LATEST('users') EMIT CHANGES"),
              "a|Old; b|Old; c|Old; a|Ada; deleted b|NULL");
    world_drop(w);
}
