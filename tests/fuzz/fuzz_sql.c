/* Statements and records through the engine of weir sql, on the cluster in memory.
 * An input is SQL up to its first newline. Each further line is a record: a byte that decides its partition, key and time, then its value. */
#include "base/text/text.h"
#include "sql/engine.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/sql/memory_cluster.h"
#include <sqlite3.h>

enum { PARTITIONS = 3, INTERRUPT_CHECKS_MAX = 1000, SQLITE_BYTES_MAX = 64 << 20 };

/* Examples, which get the fuzzer past the parser. */
static const char *const statements[] = {
    "SELECT * FROM a WHERE rowpartition IN (0, 2) AND rowoffset BETWEEN 1 AND 5.5 ORDER BY rowoffset DESC "
    "LIMIT 3 OFFSET 1",
    "SELECT s, COUNT(*), SUM(n) FROM a WHERE rowtime > '2026-12-28' OR s LIKE 'x%' GROUP BY s",
    "WITH c AS (SELECT * FROM LATEST('b')) SELECT a.*, RANK() OVER (ORDER BY c.n) FROM a FULL JOIN c ON "
    "a.rowkey = c.rowkey",
    "SELECT CAST(n AS DECIMAL(9, 2)) / 3, CAST(s AS TIMESTAMP), o->p[1], rowheaders FROM a WHERE rowkey IN "
    "(SELECT rowkey FROM RECORDS('b'))",
    "SELECT EXPLODE(TRANSFORM(SPLIT(s, '-'), x => LEN(x))), STRUCT(m := MAP(s := n)), LEN(rowkey_bytes) FROM "
    "a EMIT CHANGES",
    "SELECT a.n, b.s FROM a LEFT JOIN LATEST('b') b ON b.rowkey = a.rowkey EMIT CHANGES LIMIT 9",
    "SELECT * FROM a FULL JOIN b WITHIN 1 SECOND GRACE PERIOD 1 SECOND ON a.s = b.s EMIT CHANGES",
    "SELECT windowstart, AVG(n) FROM a WINDOW HOPPING (SIZE 2 SECONDS, ADVANCE BY 1 SECOND) GROUP BY s EMIT "
    "FINAL",
    "CREATE TABLE t AS SELECT s, TOPK(n, 2) m FROM a WINDOW SESSION (1 SECOND) GROUP BY s HAVING COUNT(*) < "
    "2; SHOW QUERIES; TERMINATE ALL",
    "CREATE STREAM c WITH (partitions = 2, format = 'AVRO') AS SELECT n, s, o FROM a PARTITION BY s; CREATE "
    "OR REPLACE STREAM d AS SELECT * FROM c",
    "CREATE STREAM c (n INT, s STRING, r DOUBLE) WITH (kafka_topic = 'a', value_format = 'DELIMITED'); ALTER "
    "STREAM c ADD COLUMN d DATE; SELECT * FROM c",
    "CREATE TYPE y AS ARRAY<INT>; CREATE TABLE b (k INT PRIMARY KEY, v y) WITH (format = 'PROTOBUF'); INSERT "
    "INTO b VALUES (1, ARRAY[2]); SELECT * FROM b; DROP TABLE b DELETE TOPIC",
    "INSERT INTO b (rowkey, rowval, rowheaders) VALUES ('k', 'v', MAP('h' := 'v')); PRINT b FROM BEGINNING "
    "LIMIT 9",
    "DEFINE t = 'a'; SET 'auto.offset.reset' = 'latest'; DESCRIBE ${t} EXTENDED; EXPLAIN SELECT * FROM a",
};
static const char records[] =
    "a{\"n\":1,\"s\":\"x\\u00e9\",\"t\":true,\"o\":{\"p\":[null]}}\n"
    "b{\"n\":-2.5e3,\"s\":\"2026-12-28T10:00Z\"}\nc7,\"a,\"\"b\",0.5\nb\nd{\"n\":3}";

/* An output that checks the order of its calls, and copies all bytes so that AddressSanitizer sees them. */
struct checker {
    struct sql_output output;
    struct heap *heap;
    const struct sql_result_column *columns;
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
    c->columns = result->columns;
    c->n_columns = result->n_columns;
    for (int i = 0; i < c->n_columns; i++)
        touch(c, SLICE(result->columns[i].name));
}

static void check_row(struct sql_output *o, const struct sql_row *row)
{
    struct checker *c = (struct checker *)o;

    ASSERT(c->n_columns > 0);
    touch(c, row->group);
    for (int i = 0; i < c->n_columns; i++) {
        const struct sql_value *v = &row->values[i];
        struct bytes text = {.heap = c->heap};

        ASSERT(v->kind == SQL_NULL || v->kind == c->columns[i].type->kind);
        sql_value_print(&text, v, c->columns[i].type);
        bytes_drop(&text);
#ifdef FUZZ_CANARY
        ASSERT(v->kind != SQL_BYTES); /* no example returns one */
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
    struct checker checker = {.output = {.begin = check_begin,
                                         .row = check_row,
                                         .end = check_end,
                                         .progress = check_progress,
                                         .notice = check_notice},
                              .heap = heap};
    struct sql_cluster *cluster = memory_cluster_new(heap, len);
    struct sql_engine *engine = sql_engine_new(heap, cluster, &(struct sql_options){.is_headless = len % 2});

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
