#include "base/utf8.h"
#include "tests/check.h"
#include "tools/sql/tables/decoder.h"
#include "tools/sql/tables/json_fields.h"
#include <sqlite3.h>

struct fixture {
    struct arena arena;
    struct sql_schema schema;
    struct sql_bad_values bad;
    struct sql_error error;
};

static void fixture_init(struct fixture *f)
{
    *f = (struct fixture){0};
    arena_init(&f->arena, heap_new(false), SIZE_MAX);
    sql_schema_init(&f->arena, &f->schema);
}

static void fixture_drop(struct fixture *f)
{
    struct heap *heap = f->arena.heap;

    arena_drop(&f->arena);
    heap_drop(heap);
}

static bool declare(struct fixture *f, const char *columns)
{
    const char *text = arena_printf(&f->arena, "CREATE STREAM s %s", columns);
    struct sql_statement create;

    return sql_statement_parse(&f->arena, SLICE(text), &create, &f->error) &&
           sql_schema_declare(&f->arena, &create, &f->schema, &f->error);
}

static const char *show_value(struct arena *a, struct sql_value v)
{
    switch (v.type) {
    case SQL_NULL:
        return "NULL";
    case SQL_INTEGER:
        return arena_printf(a, "%lld", (long long)v.integer);
    case SQL_REAL:
        return arena_printf(a, "%.1f", v.real);
    case SQL_BOOLEAN:
        return v.integer ? "true" : "false";
    case SQL_BLOB:
        return "BLOB";
    default:
        return arena_printf(a, v.type == SQL_TEXT ? "'%s'" : "%s", arena_str(a, v.bytes));
    }
}

/* Returns the columns from `first` on, with blanks between them. */
static const char *show_columns(struct fixture *f, struct sql_record record, int first)
{
    struct sql_decoder *d = sql_decoder_new(f->arena.heap, &f->schema, &f->bad);
    const char *text = "";

    sql_decoder_load(d, &record);
    for (int i = first; i < f->schema.n; i++)
        text = arena_printf(&f->arena, "%s %s", text, show_value(&f->arena, sql_decoder_column(d, i)));
    sql_decoder_drop(d);
    return text + 1;
}

#define CSV "(a INT, b TEXT) WITH (value_format='DELIMITED')"

static const struct {
    const char *columns, *value, *expected;
    int malformed, mistyped;
} declared[] = {
    {"(a INT, b BIGINT, c INT)", "{\"a\":1,\"b\":\"2\",\"c\":3.0}", "1 2 3", 0, 0},
    {"(a INT, b INT, c INT)", "{\"a\":1.5,\"b\":\"x\",\"c\":9223372036854775808}", "NULL NULL NULL", 0, 1},
    {"(a DOUBLE, b DECIMAL(9, 2))", "{\"a\":1,\"b\":\"nan\"}", "1.0 NULL", 0, 1},
    {"(a VARCHAR, b STRING)", "{\"a\":123456789012345678901,\"b\":[1, 2]}", "'123456789012345678901' '[1,2]'",
     0, 0},
    {"(a BOOLEAN, b BOOLEAN, c BOOLEAN)", "{\"a\":true,\"b\":\"FALSE\",\"c\":2}", "true false NULL", 0, 1},
    {"(a TIMESTAMP, b TIMESTAMP)", "{\"a\":5,\"b\":\"1970-01-01T00:01Z\"}", "5 60000", 0, 0},
    {"(a ARRAY<INT>, b JSON, c JSON)", "{\"a\":[1],\"b\":\" {} \",\"c\":1}", "[1] {} NULL", 0, 1},
    {"(ID INT, b INT)", "{\"id\":1,\"B\":2,\"b\":3,\"b\":4}", "1 3", 0, 0},
    {"(id INT KEY, \"value.key\" INT)", "{\"id\":1,\"k\\u0065y\":2}", "7 2", 0, 0},
    {"(a INT, b INT)", "{\"a\":null}", "NULL NULL", 0, 0},
    {"(a INT, b INT)", "{\"a\":1,\"b\":2", "NULL NULL", 1, 0},
    {"(a INT)", "[{\"a\":1}]", "NULL", 0, 0},
    {"(a INT)", "", "NULL", 1, 0},
    {"(a INT)", NULL, "NULL", 0, 0},
    {CSV, "007,\"x,\"\"y\"\"\"\r\n", "7 'x,\"y\"'", 0, 0},
    {CSV, ",\"\"", "NULL ''", 0, 0},
    {CSV, "1,", "1 NULL", 0, 0},
    {CSV, "id,name", "NULL 'name'", 0, 1},
    {CSV, "1", "NULL NULL", 1, 0},
    {CSV, "1,x,", "NULL NULL", 1, 0},
    {CSV, "1,\"x", "NULL NULL", 1, 0},
    {CSV, "\"1\"2,x", "NULL NULL", 1, 0},
    {"(k TEXT KEY, a INT, b TEXT) WITH (value_format='DELIMITED', value_delimiter='|')", "1|x,y",
     "'7' 1 'x,y'", 0, 0},
};

TEST_EACH(sql_decoder, a_declared_field_has_its_type_or_is_null_and_counted, declared)
{
    const struct sql_record record = {.key = SLICE("7"),
                                      .value = row->value ? SLICE(row->value) : SLICE_NULL};
    struct fixture f;

    fixture_init(&f);
    CHECK(declare(&f, row->columns));
    CHECK_STR(show_columns(&f, record, SQL_BUILT_IN_COLUMNS), row->expected);
    CHECK_EQ(f.bad.malformed, row->malformed);
    CHECK_EQ(f.bad.mistyped, row->mistyped);
    fixture_drop(&f);
}

static const char *const refused[][2] = {
    {"(a MONEY)", "no type MONEY"},
    {"(a INT, A INT)", "twice"},
    {"(timestamp BIGINT)", "\"value.timestamp\""},
    {"(a INT KEY, b INT KEY)", "only one"},
};

TEST_EACH(sql_decoder, a_wrong_declaration_is_refused, refused)
{
    struct fixture f;

    fixture_init(&f);
    CHECK(!declare(&f, (*row)[0]) && strstr(f.error.message, (*row)[1]));
    fixture_drop(&f);
}

TEST(sql_decoder, built_in_columns_keep_all_headers_and_bytes)
{
    const struct sql_header headers[] = {
        {SLICE("a"), SLICE("1")}, {SLICE("a"), SLICE_NULL}, {SLICE("\""), SLICE("\xfe\x01")}};
    struct fixture f;

    fixture_init(&f);
    CHECK_STR(show_columns(&f, (struct sql_record){1, 2, 3, SLICE(""), SLICE("\xff"), headers, 3}, 0),
              "1 2 3 '' BLOB {\"a\":\"1\",\"a\":null,\"\\\"\":{\"hex\":\"fe01\"}}");
    fixture_drop(&f);
}

TEST(sql_decoder, a_sampled_field_whose_name_is_taken_gets_another_column)
{
    const struct slice value = SLICE("{\"key\":1,\"e\":2,\"E\":3,\"value.e2\":4,\"\\u0000\":5}");
    struct fixture f;

    fixture_init(&f);
    sql_schema_sample(&f.arena, &f.schema, value);
    sql_schema_sample(&f.arena, &f.schema, SLICE("{\"key\":null,\"e\":2.5,\"E\":\"x\"}"));
    CHECK_STR(show_columns(&f, (struct sql_record){.value = value}, SQL_BUILT_IN_COLUMNS), "1 2 3 4");
    const struct sql_column *fields = f.schema.v + SQL_BUILT_IN_COLUMNS;
    CHECK_STR(fields[0].name, "value.key");
    CHECK(fields[0].type == SQL_TYPE_INTEGER && fields[1].type == SQL_TYPE_REAL &&
          fields[2].type == SQL_TYPE_ANY);
    fixture_drop(&f);
}

TEST(sql_decoder, the_depth_of_json_is_limited)
{
    char text[2 * (SQL_JSON_DEPTH_MAX + 1)];
    struct sql_fields fields = {0};
    struct fixture f;

    fixture_init(&f);
    memset(text, ']', sizeof(text));
    memset(text, '[', sizeof(text) / 2);
    CHECK(sql_json_split(&f.arena, slice_of(text + 1, sizeof(text) - 2), &fields));
    CHECK(!sql_json_split(&f.arena, slice_of(text, sizeof(text)), &fields));
    fixture_drop(&f);
}

/* `select` gives json_valid() and the field a. */
static void compare_with_sqlite(struct fixture *f, struct sql_decoder *d, sqlite3_stmt *select,
                                struct slice text)
{
    f->bad.malformed = 0;
    sql_decoder_load(d, &(struct sql_record){.value = text});
    const struct sql_value v = sql_decoder_column(d, SQL_BUILT_IN_COLUMNS);
    sqlite3_bind_text(select, 1, (char *)text.p, (int)text.len, SQLITE_TRANSIENT);
    CHECK_EQ(sqlite3_step(select), SQLITE_ROW);
    CHECK_EQ(!f->bad.malformed, sqlite3_column_int(select, 0) && utf8_ok(text));
    const int type = f->bad.malformed ? SQLITE_NULL : sqlite3_column_type(select, 1);
    if (type == SQLITE_NULL)
        CHECK_EQ(v.type, SQL_NULL);
    else if (type == SQLITE_INTEGER)
        CHECK((v.type == SQL_INTEGER || v.type == SQL_BOOLEAN) &&
              v.integer == sqlite3_column_int64(select, 1));
    else if (type == SQLITE_FLOAT) /* versions of SQLite differ in the last bit */
        CHECK(v.type == SQL_REAL && (float)v.real == (float)sqlite3_column_double(select, 1));
    else
        CHECK((v.type == SQL_TEXT || v.type == SQL_JSON) &&
              slice_eq(v.bytes, SLICE((const char *)sqlite3_column_text(select, 1))));
    sqlite3_reset(select);
}

static const char *const samples[] = {
    "{\"a\":\"some longer text \\\" \\\\ \\/ \\b\\f\\n\\r\\t \\u01e9 \\ud83d\\ude11 é€\"}",
    " {\"b\":{\"a\":1}, \"a\" : [ 1, {\"x y\" : null}, [], {} ] ,\"a\":2}\n",
    "{\"a\":-9223372036854775808}",
    "{\"a\":9223372036854775807}",
    "{\"a\":-10.25e+3,\"b\":false}",
    "{\"a\":true}",
};

/* Each sample is cut at every position, and each of its bytes is replaced by many others. */
TEST_EACH(sql_decoder, agrees_with_sqlite_on_valid_and_damaged_json, samples)
{
    sqlite3_stmt *select;
    struct fixture f;
    sqlite3 *db;

    fixture_init(&f);
    sql_schema_sample(&f.arena, &f.schema, SLICE("{\"a\":1}"));
    struct sql_decoder *d = sql_decoder_new(f.arena.heap, &f.schema, &f.bad);
    CHECK_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
    CHECK_EQ(sqlite3_prepare_v2(db, "SELECT json_valid(?1), iif(json_valid(?1), ?1 ->> 'a', NULL)", -1,
                                &select, NULL),
             SQLITE_OK);
    for (size_t at = 0; at < strlen(*row); at++) {
        struct slice text = arena_copy(&f.arena, SLICE(*row));

        compare_with_sqlite(&f, d, select, arena_copy(&f.arena, slice_of(text.p, at + 1)));
        for (const char *other = "{}[],:\"\\ \t019+-.eu\x1f\x7f\x80\xff"; *other; other++) {
            text.p[at] = (uint8_t)*other;
            compare_with_sqlite(&f, d, select, text);
        }
    }
    sqlite3_finalize(select);
    sqlite3_close(db);
    sql_decoder_drop(d);
    fixture_drop(&f);
}
