/* sql/formats: declarations, sampling, and the bytes of each format. In the bytes of these tests, %ff is one byte, and ' is ". */
#include "base/text/text.h"
#include "sql/common/registry.h"
#include "sql/formats/codec.h"
#include "sql/syntax/parse.h"
#include "tests/unit/sql/memory_cluster.h"

#define FRAME(id)         "%00%00%00%00%0" #id
#define RECORD(fields)    "{'type':'record','name':'R','fields':[" fields "]}"
#define FIELD(name, type) "{'name':'" name "','type':" type "}"
#define CHECK_HAS(text, part)                                                                                \
    (strstr(text, part) ? (void)0 : test_fail(__FILE__, __LINE__, "\"%s\" lacks \"%s\"", text, part))

/* Each test has a process of its own. */
static struct heap *heap;
static struct arena arena;
static struct sql_cluster *cluster;
static struct sql_error error;
static struct sql_change change; /* the last row that was read */

static void begin(void)
{
    heap = heap_new(true);
    arena_init(&arena, heap, SIZE_MAX);
    cluster = memory_cluster_new(heap, 1);
    memory_create_topic(cluster, "T", 1);
}

static struct slice bytes_of(const char *text)
{
    struct slice out = {.p = text ? arena_alloc(&arena, strlen(text) + 1) : NULL};

    for (const uint8_t *p = (const uint8_t *)text; p && *p; p += *p == '%' ? 3 : 1)
        out.p[out.len++] = (uint8_t)(*p == '%'    ? hex_digit(p[1]) * 16 + hex_digit(p[2])
                                     : *p == '\'' ? '"'
                                                  : *p);
    return out;
}

static const char *text_of(struct slice bytes)
{
    struct bytes out = {.heap = heap};

    for (size_t i = 0; i < bytes.len; i++)
        bytes_printf(&out, bytes.p[i] < ' ' || bytes.p[i] > '~' ? "%%%02x" : "%c",
                     bytes.p[i] == '"' ? '\'' : bytes.p[i]);
    return bytes.p ? arena_str(&arena, bytes_slice(&out)) : "none";
}

static const struct sql_statement *parse(const char *before, const char *text, const char *after)
{
    const char *sql = arena_printf(&arena, "%s%s%s", before, text, after);
    const struct sql_statement *statement = sql_parse(&arena, SLICE(sql), NULL, &error);

    CHECK_STR(statement ? "" : error.message, "");
    return statement;
}

static struct sql_source *require(struct sql_source *s)
{
    CHECK_STR(s && sql_source_register(cluster, &arena, s, &error) ? "" : error.message, "");
    return s;
}

static struct sql_source *declare(const char *rest)
{
    return require(sql_source_declare(cluster, &arena, parse("CREATE STREAM t ", rest, ""), NULL, &error));
}

static struct sql_source *derive(const struct sql_source *result, const char *with)
{
    return require(sql_source_derive(cluster, &arena, parse("CREATE STREAM u ", with, " AS SELECT * FROM t"),
                                     result, NULL, &error));
}

static struct sql_source *infer(void)
{
    return require(sql_source_infer(cluster, &arena, "T", &error));
}

static void add_schema(const char *subject, enum schema_type type, const char *text)
{
    struct sql_schema added;

    CHECK_STR(sql_registry_add(cluster, subject, type, bytes_of(text), &added, &error) ? "" : error.message,
              "");
}

static void append(const char *key, const char *value)
{
    memory_append_record(cluster, "T", &(struct sql_record){.key = bytes_of(key), .value = bytes_of(value)});
}

static const char *columns_of(const struct sql_source *s)
{
    const char *all = "";

    for (int i = s->is_undeclared; i < s->columns.n; i++)
        all = arena_printf(&arena, "%s%s%s %s", all, *all ? ", " : "", s->columns.v[i].field.name,
                           sql_type_text(&arena, s->columns.v[i].field.type));
    return all;
}

/* Returns the columns with | between them, or the error. */
static const char *read_record(const struct sql_source *s, struct sql_record record)
{
    struct sql_decoder *d = sql_decoder_new(heap, cluster, s, NULL);
    struct sql_value *row = arena_array(&arena, struct sql_value, sql_source_slots(s)),
                     *pseudo = row + s->columns.n;
    struct bytes out = {.heap = heap};
    bool is_tombstone = false;
    const bool fits = sql_decode(d, &record, &arena, row, &is_tombstone, &error);

    sql_decoder_drop(d);
    change = (struct sql_change){fits ? row : NULL,
                                 pseudo[SQL_ROWTIME].integer,
                                 pseudo[SQL_WINDOWSTART].integer,
                                 pseudo[SQL_WINDOWEND].integer,
                                 .is_tombstone = is_tombstone,
                                 .has_no_key = !record.key.p};
    for (int i = 0; fits && i < s->columns.n; i++) {
        bytes_add(&out, "|", i > 0);
        sql_value_print(&out, &row[i], s->columns.v[i].field.type);
    }
    return fits ? text_of(bytes_slice(&out)) : error.message;
}

static const char *read_row(const struct sql_source *s, const char *key, const char *value)
{
    return read_record(s, (struct sql_record){.key = bytes_of(key), .value = bytes_of(value)});
}

static struct sql_record write_row(const struct sql_source *s)
{
    struct sql_record record;

    CHECK_STR(change.values && sql_encode(sql_encoder_new(heap, cluster, s), &change, &record, &error)
                  ? ""
                  : error.message,
              "");
    return record;
}

/* ---- declared sources ---- */

static const struct {
    const char *declaration, *key, *value, *row;
} layouts[] = {
    {"(k INT KEY, v DOUBLE) WITH (format='kafka')", "%ff%ff%ff%fe", "?%f8%00%00%00%00%00%00", "-2|1.5"},
    {"(k STRING KEY, v STRING) WITH (format='kafka')", "", NULL, "|null"},
    {"(k STRING KEY, v INT) WITH (format='json')", "'a'", "{'V':null}", "a|null"},
    {"(k INT KEY, l INT KEY, v ARRAY<INT>) WITH (format='json', wrap_single_value=false)", "{'K':1,'L':2}",
     "[3]", "1|2|[3]"},
    {"(d DECIMAL(4,2), x DOUBLE, b BYTES, t DATE)", NULL, "{'D':1.50,'X':'NaN','B':'YQ==','T':1}",
     "1.50|NaN|YQ==|1970-01-02"},
    {"(a STRING, b INT, c STRING) WITH (value_format='delimited', value_delimiter=';')", NULL, "'a;''b';;c,d",
     "a;'b|null|c,d"},
    {"(a INT, b INT) WITH (value_format='delimited')", NULL, "'-1',-2", "-1|-2"},
    {"(k INT KEY, v STRING) WITH (format='avro')", FRAME(1) "%01", FRAME(2) "%02%02a", "-1|a"},
    {"(k INT KEY, v ARRAY<INT>, z INT) WITH (format='protobuf')", FRAME(1) "%00%08%01",
     FRAME(2) "%00%0a%02%00%02", "1|[0, 2]|0"},
    {"(a INT, b INT) WITH (value_format='protobuf_nosr', value_protobuf_nullable_representation='optional')",
     NULL, "%08%00", "0|null"},
    {"(a INT, b INT) WITH (value_format='protobuf_nosr', value_protobuf_nullable_representation='wrapper')",
     NULL, "%0a%00", "0|null"},
    {"(m MAP<STRING, INT>) WITH (value_format='json_sr')", NULL, FRAME(1) "{'M':[{'key':'a','value':1}]}",
     "{a=1}"},
};

/* Each format reads and writes these bytes. */
TEST_EACH(sql_sources, records_have_their_formats_bytes, layouts)
{
    begin();
    const struct sql_source *s = declare(row->declaration);

    CHECK_STR(read_row(s, row->key, row->value), row->row);
    CHECK_STR(text_of(write_row(s).key), row->key ?: "none");
    CHECK_STR(text_of(write_row(s).value), row->value ?: "none");
}

static const struct {
    const char *type, *json, *value; /* NULL: it doesn't fit */
} coercions[] = {
    {"INT", "'12'", "12"},
    {"INT", "-1.9", "-1"},
    {"INT", "2147483648", NULL},
    {"BIGINT", "-9223372036854775808", "-9223372036854775808"},
    {"BIGINT", "9223372036854775808", NULL},
    {"DOUBLE", "1e999", NULL},
    {"DECIMAL(3,1)", "1.250", NULL},
    {"DECIMAL(3,1)", "100", NULL},
    {"DECIMAL(30,1)", "12345678901234567890.10", "12345678901234567890.1"},
    {"BOOLEAN", "'true'", NULL},
    {"TIME", "86400000", NULL},
    {"TIMESTAMP", "'2020-01-01T01:00:00+01:00'", "2020-01-01T00:00:00.000"},
    {"STRING", "{ 'a': [1, ' '] }", "{'a':[1,' ']}"},
    {"STRING", "['a',[null]]", "[a, [null]]"},
    {"STRING", "'\\ud83d\\ude00\\ud83d'", "%f0%9f%98%80%ef%bf%bd"},
    {"MAP<STRING, INT>", "{'a':1,'a':2}", "{a=2}"},
    {"STRUCT<a INT, `b` INT>", "{'A':1,'a':2,'B':3}", "Struct{A=1}"},
    {"ARRAY<INT>", "[1,true]", NULL},
};

/* No number wraps around, and the error names the column. */
TEST_EACH(sql_sources, json_is_coerced_or_does_not_fit, coercions)
{
    begin();
    const char *found = read_row(declare(arena_printf(&arena, "(v %s)", row->type)), NULL,
                                 arena_printf(&arena, "{'v':%s}", row->json));

    if (row->value)
        CHECK_STR(found, row->value);
    else
        CHECK_HAS(found, "the column V doesn't fit");
}

static const char *const invalid_json[] = {"",         "{",           "{'v':[1,]}",  "{'v':[],}", "{'x':[1}}",
                                           "{'x':01}", "{'x':'%ff'}", "{'x':{1:2}}", "{} 1"};

/* Invalid JSON is refused even if the mistake is in a field that no column reads. */
TEST_EACH(sql_sources, invalid_json_is_refused, invalid_json)
{
    begin();
    CHECK_STR(read_row(declare("(v ARRAY<INT>)"), NULL, *row), "the value doesn't fit: it isn't valid JSON");
}

static const struct {
    const char *statement, *message;
} refusals[] = {
    {"STREAM t", "declare the columns"},
    {"TABLE t (a INT)", "PRIMARY KEY"},
    {"STREAM t (rowtime INT)", "pseudo column"},
    {"STREAM t (a INT KEY, a INT)", "two columns"},
    {"STREAM t (a INT KEY, b INT KEY, c INT)", "room for one column"},
    {"STREAM t (a INT) WITH (partition=1)", "PARTITIONS"},
    {"STREAM t (a INT) WITH (kafka_topic='a b')", "name of a topic"},
    {"STREAM t (a INT) WITH (format='json', key_format='json')", "exclude each other"},
    {"STREAM t (a ARRAY<INT>) WITH (format='delimited')", "has no ARRAY"},
    {"STREAM t (a MAP<STRING, INT> KEY, b INT) WITH (format='json')", "can't have a MAP"},
    {"STREAM t (a INT, b INT) WITH (wrap_single_value=false)", "single column"},
    {"STREAM t (a STRING) WITH (timestamp='a')", "TIMESTAMP_FORMAT"},
    {"STREAM t (a INT KEY, b INT) WITH (window_type='tumbling')", "WINDOW_SIZE"},
    {"STREAM t (a INT HEADER('h'), b INT)", "BYTES"},
    {"STREAM t WITH (value_format='avro')", "no schema in the subject T-value"},
    {"STREAM t (`a = 5; int32 b` INT) WITH (value_format='protobuf_nosr')", "other characters"},
};

/* The message says what is wrong. */
TEST_EACH(sql_sources, wrong_declarations_are_refused, refusals)
{
    begin();
    CHECK(!sql_source_declare(cluster, &arena, parse("CREATE ", row->statement, ""), NULL, &error));
    CHECK_HAS(error.message, row->message);
}

/* A key ends with its window's start, and a session has its end before that. */
TEST(sql_sources, windows_lie_in_keys_as_in_kafka_streams)
{
    const char *key = "k%00%00%00%00%00%00%00%09%00%00%00%00%00%00%00%05";

    begin();
    const struct sql_source *sessions = declare("(k STRING KEY, v INT) WITH (window_type='session')");
    const struct sql_source *seconds =
        declare("(k STRING KEY, v INT) WITH (window_type='hopping', window_size='1 second')");

    CHECK_STR(read_row(sessions, key, "{}"), "k|null");
    CHECK(change.window_start == 5 && change.window_end == 9);
    CHECK_STR(text_of(write_row(sessions).key), key);
    CHECK_STR(read_record(seconds, write_row(seconds)), "k|null");
    CHECK(change.window_start == 5 && change.window_end == 1005);
    CHECK_HAS(read_row(seconds, "k", "{}"), "too short");
}

/* A row without a time doesn't fit, but a tombstone does. */
TEST(sql_sources, a_column_may_give_the_time)
{
    begin();
    const struct sql_source *s = declare("(t STRING) WITH (timestamp='t', timestamp_format='yyyy-MM-dd')");

    read_row(s, NULL, "{'t':'1970-01-02'}");
    CHECK_EQ(change.timestamp, 86400000);
    change.timestamp = 1;
    CHECK_EQ(write_row(s).timestamp, 86400000);
    CHECK_HAS(read_row(s, NULL, "{}"), "is NULL");
    CHECK_STR(read_row(s, NULL, NULL), "null");
}

/* A header that the record lacks is NULL. */
TEST(sql_sources, the_last_header_of_a_name_counts)
{
    const struct sql_header headers[] = {{SLICE("h"), SLICE("a")}, {SLICE("h"), SLICE("b")}};

    begin();
    CHECK_STR(read_record(declare("(a BYTES HEADER('h'), b BYTES HEADER('H'))"),
                          (struct sql_record){.headers = headers, .n_headers = 2}),
              "Yg==|null");
}

/* Its timestamp, partitions and wrapping are not. */
TEST(sql_sources, only_formats_are_inherited)
{
    begin();
    const struct sql_source *s = derive(
        declare(
            "(v BIGINT) WITH (value_format='delimited', value_delimiter='TAB', timestamp='v', partitions=3)"),
        "");

    CHECK(s->value.delimiter == '\t' && !s->timestamp_column && s->partitions == 0);
    CHECK(!derive(declare("(v INT) WITH (wrap_single_value=false)"), "")->value.is_unwrapped);
}

/* The members that may be missing come back as they were stored. */
TEST(sql_sources, readers_and_units_are_stored)
{
    const char *golden = "{'version':1,'name':'T','topic':'T','key':{'format':'KAFKA','unwrapped':true},'"
                         "value':{'format':'AVRO',"
                         "'from_subject':true,'reader_ids':[1]},'columns':[{'name':'TS','type':'BIGINT','"
                         "units_per_ms':1000}]}";

    begin();
    add_schema("T-value", SCHEMA_AVRO,
               RECORD(FIELD("ts", "{'type':'long','logicalType':'timestamp-micros'}")));
    const struct sql_source *sources[] = {
        declare("WITH (value_format = 'AVRO')"),
        sql_source_load(&arena, doc_parse(&arena, bytes_of(golden), NULL, NULL), &error)};

    for (int i = 0; i < 2; i++) {
        struct bytes saved = {.heap = heap};

        sql_source_save(&(struct json){.out = &saved}, NULL, sources[i]);
        CHECK_STR(text_of(bytes_slice(&saved)), golden);
    }
}

/* Later releases must read these bytes. Damaged ones are refused, or give a source that works. */
TEST(sql_sources, the_stored_form_is_fixed)
{
    const char *golden =
        "{'version':1,'name':'T','topic':'T','key':{'format':'KAFKA','unwrapped':true},'value':{'format':'"
        "JSON'},"
        "'columns':[{'name':'K','part':1,'type':'STRING'},{'name':'V','type':'MAP','key':{'type':'STRING'},"
        "'element':{'type':'STRUCT','fields':[{'name':'D','type':'DECIMAL','precision':4,'scale':2}]}}]}";

    begin();
    struct bytes saved = {.heap = heap};

    sql_source_save(&(struct json){.out = &saved}, NULL,
                    declare("(k STRING KEY, v MAP<STRING, STRUCT<d DECIMAL(4,2)>>)"));
    CHECK_STR(text_of(bytes_slice(&saved)), golden);
    for (size_t i = 0; i <= saved.len; i++) {
        const struct slice text = bytes_of(golden);

        text.p[i] = '9';
        const struct doc *tree = doc_parse(&arena, text, NULL, NULL);
        const struct sql_source *s = sql_source_load(&arena, tree, &error);
        const char *found = s ? read_row(s, "k", "{'v':{'a':{'d':1}}}") : "";

        CHECK(i < saved.len || strcmp(found, "k|{a=Struct{D=1.00}}") == 0);
    }
}

/* ---- schemas ---- */

static const char *const nested_formats[] = {"AVRO", "PROTOBUF", "JSON_SR"};

/* Returns a source with a column of each type, and leaves a row for it in `change`. */
static const struct sql_source *derive_all_types(const char *format, const char **row)
{
    const struct sql_source *s =
        declare("(b BOOLEAN, i INT, l BIGINT, x DOUBLE, s STRING, y BYTES, n DECIMAL(38,2), d DATE, t TIME, "
                "ts TIMESTAMP, a ARRAY<STRUCT<z INT>>, m MAP<STRING, MAP<STRING, ARRAY<DECIMAL(3,1)>>>)");

    *row = read_row(
        s, NULL,
        "{'b':true,'i':-1,'l':9223372036854775807,'x':0.1,'s':'%c3%a9','y':'/w==','d':-1,'t':3661001,"
        "'n':-999999999999999999999999999999999999.99,'ts':-1,'a':[{'z':0}],'m':{'k':{'':[12.8,0]}}}");
    return derive(s, arena_printf(&arena, "WITH (value_format='%s')", format));
}

/* The schema that is made from columns gives the same columns, and its records the same values. */
TEST_EACH(sql_sources, each_type_survives_a_schema, nested_formats)
{
    const char *values;

    begin();
    const struct sql_source *written = derive_all_types(*row, &values);
    const struct sql_source *again =
        declare(arena_printf(&arena, "WITH (kafka_topic='U', value_format='%s')", *row));

    CHECK_STR(columns_of(again), columns_of(written));
    CHECK_STR(read_record(again, write_row(written)), values);
}

/* The sanitizers watch. */
TEST_EACH(sql_sources, damaged_records_do_no_harm, nested_formats)
{
    struct test_random random = {1};
    const char *values;

    begin();
    const struct sql_source *s = derive_all_types(*row, &values);
    const struct slice good = write_row(s).value;

    for (int i = 0; i < 2000; i++) {
        const struct slice bad =
            heap_copy(heap, slice_head(good, 1 + test_random_below(&random, 3 * good.len)));

        bad.p[test_random_below(&random, bad.len)] = (uint8_t)test_random_next(&random);
        read_record(s, (struct sql_record){.value = bad});
        CHECK(!error.retriable);
    }
}

static const struct {
    enum schema_type type;
    const char *schema, *columns, *payload, *row;
} foreign_schemas[] = {
    {SCHEMA_AVRO, RECORD(FIELD("u", "['null','int','string']")), "U STRUCT<`INT` INTEGER, `STRING` STRING>",
     "%04%02a", "Struct{STRING=a}"},
    {SCHEMA_AVRO, RECORD(FIELD("next", "['null','R']")), "NEXT STRING", "%02%00", "{'next':null}"},
    {SCHEMA_AVRO,
     RECORD(FIELD("m", "{'type':'map','values':{'type':'enum','name':'E','symbols':['A','B']}}")),
     "M MAP<STRING, STRING>", "%02%02k%02%00", "{k=B}"},
    {SCHEMA_AVRO, RECORD(FIELD("rowtime", "'float'")), "ROWTIME_1 DOUBLE", "%00%00%c0?", "1.5"},
    {SCHEMA_PROTOBUF,
     "syntax='proto3'; message M { map<int32, uint32> m = 1; oneof x { int32 a = 2; E e = 3; } } enum E { Z "
     "= 0; }",
     "X_0 STRUCT<`A` INTEGER, `E` STRING>, M MAP<STRING, BIGINT>", "%00%0a%04%08%07%10%01%18%00",
     "Struct{E=Z}|{7=1}"},
    {SCHEMA_JSON,
     "{'properties':{'z':{'$ref':'#/$defs/"
     "n'},'a':{'type':'string'}},'$defs':{'n':{'type':['integer','null']}}}",
     "Z BIGINT, A STRING", "{'z':1}", "1|null"},
    {SCHEMA_JSON, "{'properties':{'a':{'oneOf':[{'type':'integer'},{'type':'array'}]}}}", "A STRING",
     "{'a':5}", "5"},
};

/* Rows are written with that schema too, and not with a new one. */
TEST_EACH(sql_sources, the_subjects_schema_gives_the_columns, foreign_schemas)
{
    begin();
    add_schema("T-value", row->type, row->schema);
    const struct sql_source *s =
        declare(arena_printf(&arena, "WITH (value_format='%s')", nested_formats[row->type]));
    const char *value = arena_printf(&arena, "%s%s", FRAME(1), row->payload);

    CHECK_STR(columns_of(s), row->columns);
    CHECK_STR(read_row(s, NULL, value), row->row);
    CHECK_STR(text_of(write_row(s).value), value);
}

/* A field without a column is skipped, and is written with its default. */
TEST(sql_sources, each_record_is_read_with_its_own_schema)
{
    begin();
    add_schema("T-value", SCHEMA_AVRO, RECORD(FIELD("n", "'int'")));
    add_schema("T-value", SCHEMA_AVRO,
               RECORD("{'name':'s','type':'string','default':'x'}," FIELD("n", "'long'")));
    const struct sql_source *s = declare("(n INT) WITH (value_format='avro')");

    CHECK_STR(read_row(s, NULL, FRAME(1) "%02"), "1");
    CHECK_STR(read_row(s, NULL, FRAME(2) "%02a%04"), "2");
    CHECK_STR(text_of(write_row(s).value), FRAME(2) "%02x%04");
    CHECK_HAS(read_row(s, NULL, FRAME(2) "%00%80%80%80%80%10"), "no INTEGER");
    CHECK_HAS(read_row(s, NULL, FRAME(3)), "registry doesn't have");
}

/* A few bytes can announce any number of nulls. */
TEST(sql_sources, the_work_on_a_record_is_bounded)
{
    begin();
    add_schema("T-value", SCHEMA_AVRO, RECORD(FIELD("a", "{'type':'array','items':'null'}")));
    CHECK_HAS(read_row(declare("WITH (value_format='avro')"), NULL, FRAME(1) "%fe%ff%ff%ff%ff%7f"),
              "too much memory");
}

/* ---- topics without a declaration ---- */

static const struct {
    const char *values[4], *columns;
} samples[] = {
    {{NULL}, "ROWVAL STRING"},
    {{"a", "b", "{'x':1}"}, "ROWVAL STRING"},
    {{"%ff"}, "ROWVAL BYTES"},
    {{"1", "2.5"}, "ROWVAL DOUBLE"},
    {{"{'a':1,'A':null}", "{'a':18446744073709551616}", "text"}, "a DECIMAL(38, 0), A STRING"},
    {{"{'a':1}", "{'a':'x'}"}, "a STRING"},
    {{"{'a':['x','x','x']}", "{'a':[true]}", "{'a':[false]}"}, "a ARRAY<BOOLEAN>"},
    {{"{'a':9007199254740993}", "{'a':9007199254740995}", "{'a':0.5}"}, "a BIGINT"},
    {{"{'a':{'b':1},'e':{}}", "{'a':{'c':[]}}"},
     "a STRUCT<`b` BIGINT, `c` ARRAY<STRING>>, e MAP<STRING, STRING>"},
    {{"{'rowkey':1,'RowTime':1,'RowTime_1':1}"}, "rowkey_1 BIGINT, RowTime_2 BIGINT, RowTime_1 BIGINT"},
    {{"{'schema':{'type':'struct'},'payload':{'a':1}}"}, "a BIGINT"},
    {{"{'schema':'v1','payload':1}"}, "schema STRING, payload BIGINT"},
};

/* The great majority of the records decides. */
TEST_EACH(sql_sources, a_sample_gives_the_columns, samples)
{
    begin();
    for (int i = 0; row->values[i]; i++)
        append(NULL, row->values[i]);
    CHECK_STR(columns_of(infer()), row->columns);
}

/* Nor does a member in another case stand in for it. */
TEST(sql_sources, a_sampled_column_loses_nothing)
{
    begin();
    append(NULL, "{'N':1,'x':0.5,'rowtime':1}");
    CHECK_STR(read_row(infer(), "k", "{'n':1,'x':2,'rowtime':3.0}"), "k|null|2.0|3");
    CHECK_HAS(read_row(infer(), NULL, "{'N':1.5}"), "no BIGINT");
    CHECK_HAS(read_row(infer(), NULL, "{'N':'01'}"), "no BIGINT");
    CHECK_HAS(read_row(infer(), NULL, "{'x':9007199254740993}"), "no DOUBLE");
}

/* Only names that many records bring make a MAP. The newest records are part of the sample. */
TEST(sql_sources, one_record_crowds_out_no_column)
{
    begin();
    struct bytes junk = {.heap = heap};

    for (int i = 0; i < 5000; i++)
        bytes_printf(&junk, "'j%d':1,", i);
    append(NULL, arena_printf(&arena, "{'s':{%.*s'n':'x'},%.*s'm':1}", STR(junk), STR(junk)));
    for (int i = 0; i < 3000; i++)
        append(NULL,
               arena_printf(&arena, "{'s':{'n':1},'m':{'id%d':true}%s}", i, i > 2990 ? ",'late':1" : ""));
    CHECK_STR(columns_of(infer()), "s STRUCT<`n` BIGINT>, m MAP<STRING, BOOLEAN>, late BIGINT");
    CHECK(cluster->records_read <= 1000);
}

static const struct {
    const char *key, *row;
} keys[] = {
    {"abcd", "abcd|v"},
    {"{ 'a': 1 }", "{ 'a': 1 }|v"},
    {"%00%00%00%80", "128|v"},
    {"%00%00%00%00%01%00%00%00", "16777216|v"},
    {"%ff", "/w==|v"},
    {FRAME(1) "%02", "Struct{id=1}|v"},
    {FRAME(2) "%04%02%00%08%01", "Struct{id=1}|v"},
    {"{'schema':{'type':'struct'},'payload':{'id':1}}", "Struct{id=1}|v"},
};

/* So the result lands in the same partition, and joins with what the topic joins with. */
TEST_EACH(sql_sources, a_kept_key_keeps_its_bytes, keys)
{
    begin();
    add_schema("other", SCHEMA_AVRO, RECORD(FIELD("id", "'int'")));
    add_schema("third", SCHEMA_PROTOBUF,
               "syntax='proto3'; package p; message A {} message B { message K { int32 id = 1; } }");
    append(row->key, "v");
    CHECK_STR(read_row(infer(), row->key, "v"), row->row);
    CHECK_STR(text_of(write_row(derive(infer(), "")).key), row->key);
}

TEST(sql_sources, declared_columns_are_found_in_connects_envelope)
{
    const char *value = "{'schema':{'type':'struct'},'payload':{'a':1}}";

    begin();
    CHECK_STR(read_row(declare("(a INT)"), NULL, value), "1");
    CHECK_STR(read_row(declare("(payload STRUCT<a INT>)"), NULL, value), "Struct{A=1}");
}
