/* Statements and records through the engine of weir sql, on the cluster in memory.
 * An input is SQL up to its first newline. Each further line is a record: a byte that decides its partition, key and time, then its value. */
#include "base/text.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/tools/sql/memory_cluster.h"
#include "tools/sql/engine.h"
#include <sqlite3.h>

enum { PARTITIONS = 3, INTERRUPT_CHECKS_MAX = 1000, SQLITE_BYTES_MAX = 64 << 20 };

/* SQLite isn't instrumented, so the fuzzer needs examples. */
static const char *const statements[] = {
    "SELECT * FROM a WHERE partition IN (0, 2) AND offset BETWEEN 1 AND 5.5 ORDER BY offset DESC LIMIT 3 "
    "OFFSET 1",
    "SELECT s, count(*), sum(n) FROM a WHERE timestamp > ago('1 hour') OR s REGEXP 'x+' GROUP BY s",
    "WITH c AS (SELECT * FROM latest('b')) SELECT a.*, rank() OVER (ORDER BY c.n) FROM a FULL JOIN c USING "
    "(key)",
    "SELECT iso(n), millis(s), o ->> '$.p[0]', headers FROM a WHERE key IN (SELECT key FROM b)",
    "SELECT a.n, b.s FROM a LEFT JOIN latest('b') b ON b.key = a.key WHERE a.offset >= 1 EMIT CHANGES LIMIT "
    "9",
    "SELECT window_start, avg(n), min(s) FROM a, hop(timestamp, '2s', '1s') GROUP BY 1 EMIT CHANGES GRACE "
    "PERIOD '1s'",
    "CREATE TABLE t AS SELECT s, tumble(n, '1m') w, sum(n) total FROM a GROUP BY s, w HAVING count(*) < 2",
    "CREATE STREAM c WITH (partitions = 2) AS SELECT key, n, s, o FROM a; CREATE STREAM d AS SELECT * FROM c",
    "CREATE STREAM c (n INT, s TEXT, r REAL) WITH (kafka_topic = 'a', value_format = 'DELIMITED'); SELECT * "
    "FROM c",
    "CREATE TABLE b (n BIGINT, t BOOLEAN); SELECT * FROM b; SHOW TABLES; DROP TABLE b; DESCRIBE b; SHOW "
    "TOPICS",
    "INSERT INTO b (key, value, headers) VALUES ('k', x'ff', '{\"h\":\"v\"}'); SET 'auto.offset.reset' = "
    "'latest'",
};
static const char records[] =
    "a{\"n\":1,\"s\":\"x\\u00e9\",\"t\":true,\"o\":{\"p\":[null]}}\n"
    "b{\"n\":-2.5e3,\"s\":\"2026-12-28T10:00Z\"}\nc7,\"a,\"\"b\",0.5\nb\nd{\"n\":3}";

/* An output that checks the order of its calls, and copies all bytes so that AddressSanitizer sees them. */
struct checker {
    struct sql_output output;
    struct heap *heap;
    int n_columns; /* 0: outside a result */
};

static void touch(struct checker *c, struct slice bytes)
{
    heap_free(c->heap, heap_copy(c->heap, bytes).p);
}

static void check_begin(struct sql_output *o, const struct sql_result *result)
{
    struct checker *c = (struct checker *)o;

    ASSERT(c->n_columns == 0);
    c->n_columns = result->n_columns;
    for (int i = 0; i < c->n_columns; i++)
        touch(c, SLICE(result->columns[i].name));
}

static void check_row(struct sql_output *o, const struct sql_row *row)
{
    struct checker *c = (struct checker *)o;

    ASSERT(c->n_columns > 0);
    touch(c, row->group);
    for (const struct sql_value *v = row->values; v < row->values + c->n_columns; v++) {
        if (v->type == SQL_TEXT || v->type == SQL_BLOB || v->type == SQL_JSON)
            touch(c, v->bytes);
#ifdef FUZZ_CANARY
        ASSERT(v->type != SQL_BLOB); /* no example returns one */
#endif
    }
}

static void check_end(struct sql_output *o)
{
    struct checker *c = (struct checker *)o;

    ASSERT(c->n_columns > 0);
    c->n_columns = 0;
}

static void check_progress(struct sql_output *o, const struct sql_progress *progress)
{
    ASSERT(progress->records >= 0);
}

static void check_notice(struct sql_output *o, const char *text)
{
    touch((struct checker *)o, SLICE(text));
}

static void fill_topic(struct sql_cluster *cluster, const char *topic, struct slice lines)
{
    memory_create_topic(cluster, topic, PARTITIONS);
    for (struct slice line; slice_cut(&lines, '\n', &line);) {
        if (line.len == 0)
            continue;
        uint8_t choice = line.p[0];
        struct slice value = line.len > 1 ? slice_of(line.p + 1, line.len - 1) : SLICE_NULL;
        struct sql_record record = {
            .partition = choice % PARTITIONS,
            .timestamp = choice == UINT8_MAX ? INT64_MAX : MEMORY_START_MS - choice * 700,
            .key = choice % 5 ? slice_head(line, 1) : SLICE_NULL,
            .value = value,
            .headers = &(struct sql_header){slice_head(line, 3), value},
            .n_headers = choice % 2,
        };
        memory_append_record(cluster, topic, &record);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct slice lines = slice_of(data, len), text;
    struct sql_error e;

    if (!slice_cut(&lines, '\n', &text))
        return 0;
    struct heap *heap = heap_new(false);
    struct checker checker = {.output = {check_begin, check_row, check_end, check_progress, check_notice},
                              .heap = heap};
    struct sql_cluster *cluster = memory_cluster_new(heap, len);
    struct sql_engine *engine = sql_engine_new(heap, cluster, &(struct sql_options){0});

    /* A valid query may run for ever, or ask for a gigabyte. */
    cluster->checks_until_interrupt = INTERRUPT_CHECKS_MAX;
    sqlite3_hard_heap_limit64(SQLITE_BYTES_MAX);
    fill_topic(cluster, "a", lines);
    fill_topic(cluster, "b", lines);
    if (!sql_engine_run(engine, text, &checker.output, &e)) {
        ASSERT(e.message[0]);
        ASSERT(!e.place.p || (e.place.p >= text.p && e.place.p + e.place.len <= text.p + text.len));
    }
    ASSERT(checker.n_columns == 0);
    sql_engine_drop(engine);
    memory_cluster_drop(cluster);
    heap_drop(heap);
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    if (seed % 32 != 0)
        return LLVMFuzzerMutate(data, len, max);
    snprintf((char *)data, max, "%s\n%s",
             statements[seed / 32 % (sizeof(statements) / sizeof(statements[0]))], records);
    return strnlen((char *)data, max);
}
