/* Decimals, doubles and times as text, and the stored form of values. */
#include "sql/expression/expression.h"
#include "sql/syntax/parse.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include "tests/check.h"
#include <math.h>
#include <stdlib.h>

#define NINES "99999999999999999999999999999999999999"

static struct arena arena;
static struct bytes out;

static void set_up(void)
{
    arena_init(&arena, heap_new(true), SIZE_MAX);
    bytes_init(&out, arena.heap);
}

static const char *print(struct sql_value value)
{
    out.len = 0;
    sql_value_print(&out, &value, sql_type_of(value.kind));
    return arena_str(&arena, bytes_slice(&out));
}

static struct sql_value constant(const char *text, const struct sql_type **type)
{
    const char *query = arena_printf(&arena, "SELECT %s", text);
    struct sql_context context;
    struct sql_error e;

    sql_context_init(&context, &arena, 0, 1);

    const struct sql_node *node = sql_parse(&arena, SLICE(query), NULL, &e)->query->items.v[0].value;
    const struct sql_expression *x = sql_compile(&(struct sql_scope){.context = &context}, node, &e);

    sql_context_drop(&context);
    *type = sql_expression_type(x);
    return *sql_expression_constant(x);
}

static struct slice pack(const struct sql_value *value)
{
    out.len = 0;
    sql_value_pack(&out, value);
    return arena_copy(&arena, bytes_slice(&out));
}

static const struct {
    const char *text, *rounded[SQL_ROUND_HALF_DOWN + 1];
} roundings[] = {
    {"1.25", {"", "1.2", "1.2", "1.3", "1.3", "1.2"}},
    {"-1.2501", {"", "-1.2", "-1.3", "-1.2", "-1.3", "-1.3"}},
    {"9e-50", {"", "0.0", "0.0", "0.1", "0.0", "0.0"}},
    {"+.12E3", {"120.0", "120.0", "120.0", "120.0", "120.0", "120.0"}},
    {NINES, {"", "", "", "", "", ""}},
};

/* Reading and rescaling round alike, in each mode. */
TEST_EACH(sql_types, decimals_round, roundings)
{
    struct sql_value exact, x;

    set_up();
    CHECK(sql_decimal_parse(SLICE(row->text), SQL_SCALE_AS_WRITTEN, SQL_ROUND_EXACT, &exact));
    for (enum sql_rounding mode = 0; mode <= SQL_ROUND_HALF_DOWN; mode++) {
        CHECK_STR(sql_decimal_parse(SLICE(row->text), 1, mode, &x) ? print(x) : "", row->rounded[mode]);
        CHECK_STR(sql_decimal_rescale(&exact, 1, mode, &x) ? print(x) : "", row->rounded[mode]);
    }
}

/* Arithmetic uses all 38 digits, and fails beyond them. */
TEST(sql_types, decimals_have_38_digits)
{
    const struct sql_value one = SQL_DECIMAL_VALUE(1, 0);
    struct sql_value most, x;

    set_up();
    CHECK(sql_decimal_parse(SLICE(NINES), 0, SQL_ROUND_EXACT, &most));
    CHECK(!sql_decimal_add(&most, &one, &x) && !sql_decimal_add(&most, &most, &x));
    CHECK(!sql_decimal_multiply(&most, &most, &x) && !sql_decimal_divide(&most, &one, 1, &x));
    CHECK(sql_decimal_subtract(&one, &most, &x) && sql_decimal_divide(&x, &most, 38, &x));
    CHECK_STR(print(x), "-0." NINES);
}

/* Only digits, a point and an exponent make a number. */
TEST(sql_types, other_texts_are_no_numbers)
{
    static const char *const texts[] = {"",      "-",    ".",   "1e", "1e+",
                                        "1.2.3", "0x10", "NaN", "1 ", "1e999999999999999999999"};

    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        CHECK(!sql_decimal_parse(SLICE(texts[i]), 0, SQL_ROUND_DOWN, &SQL_NULL_VALUE));
        CHECK(!sql_double_parse(SLICE(texts[i]), &(double){0}));
    }
}

/* Doubles print as in Java. */
TEST(sql_types, doubles_print_as_in_java)
{
    static const char *const texts[] = {"0.0",      "-0.0",
                                        "100.0",    "0.001",
                                        "9.99E-4",  "9999999.5",
                                        "1.0E7",    "0.30000000000000004",
                                        "4.9E-324", "1.7976931348623157E308",
                                        "NaN",      "-Infinity"};

    set_up();
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        CHECK_STR(print(SQL_DOUBLE_VALUE(strtod(texts[i], NULL))), texts[i]);
}

/* Printing a DOUBLE and parsing that text gives exactly the same number. */
TEST(sql_types, doubles_survive_printing)
{
    struct test_random random = {1};

    set_up();
    for (int i = 0; i < 20000; i++) {
        const double digits = (double)(test_random_next(&random) >> i % 64);
        const double real = i % 3 ? digits / pow(10, i % 19) : ldexp(-digits, i % 2000 - 1100);
        const char *text = print(SQL_DOUBLE_VALUE(real));
        double read;

        CHECK(sql_double_parse(SLICE(text), &read) && read == real && strtod(text, NULL) == real);
    }
}

/* A timestamp may be partial and have an offset, but its date and time must exist. */
TEST(sql_types, timestamps_are_read)
{
    static const char *const texts[][2] = {
        {"0000", "0000-01-01T00:00:00.000"},
        {"2020-02-29T", "2020-02-29T00:00:00.000"},
        {"2020-03-01 01+02", "2020-02-29T23:00:00.000"},
        {"1969-12-31T23:59:59.9999Z", "1969-12-31T23:59:59.999"},
        {"9999-12-31T23:00:00.5-01:30", "+10000-01-01T00:30:00.500"},
        {"1900-02-29", ""},
        {"2020-00", ""},
        {"2020-01T10", ""},
        {"2020-01-01T24:00", ""},
        {"2020-01-01T10:00+2", ""},
        {"1590487200000", ""},
    };
    struct sql_value x = {.kind = SQL_TIMESTAMP};

    set_up();
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        CHECK_STR(sql_timestamp_parse(SLICE(texts[i][0]), &x.integer) ? print(x) : "", texts[i][1]);
}

/* The first and the last millisecond have a date. */
TEST(sql_types, any_timestamp_prints)
{
    set_up();
    CHECK_STR(print(SQL_INTEGER_VALUE(SQL_TIMESTAMP, INT64_MIN)), "-292275055-05-16T16:47:04.192");
    CHECK_STR(print(SQL_INTEGER_VALUE(SQL_TIMESTAMP, INT64_MAX)), "+292278994-08-17T07:12:55.807");
}

static const char each_kind[] =
    "STRUCT(a := TRUE, b := -2, c := 4294967296, d := 2.56, e := 1e0, f := '\"', "
    "g := CAST('AAE=' AS BYTES), h := CAST('1970' AS DATE), i := CAST('00:00:01' AS TIME), "
    "j := CAST('1970' AS TIMESTAMP), k := ARRAY[NULL, -1], l := MAP(2 := '', 1 := 'x'))";

/* JSON has numbers as they are, and all other scalars and the keys of maps as strings. */
TEST(sql_types, values_print_as_json)
{
    const struct sql_type *type;

    set_up();

    const struct sql_value value = constant(each_kind, &type);

    sql_value_print_json(&(struct json){.out = &out}, NULL, &value, type);
    CHECK_STR(arena_str(&arena, bytes_slice(&out)),
              "{\"A\":true,\"B\":-2,\"C\":4294967296,\"D\":2.56,\"E\":1.0,\"F\":\"\\\"\",\"G\":\"AAE=\","
              "\"H\":\"1970-01-01\",\"I\":\"00:00:01\",\"J\":\"1970-01-01T00:00:00.000\","
              "\"K\":[null,-1],\"L\":{\"2\":\"\",\"1\":\"x\"}}");
}

/* The stored form doesn't change. */
TEST(sql_types, golden_bytes)
{
    static const char golden[] = "\x0e\x02\x81\x01\x03\x7e\xfe\x04\x85\x01\0\0\0\0\x05\x82\x01\0"
                                 "\x06\xbf\xf0\0\0\0\0\0\0\x07\"\0\0\x08\0\xff\x01\0\0"
                                 "\x09\x80\x0a\x82\x03\xe8\x0b\x80\x0c\x01\x03\x7f\0"
                                 "\x0d\x03\x81\x01\x07x\0\0\x03\x81\x02\x07\0\0\0\0";
    struct slice rest = slice_of(golden, sizeof(golden) - 1);
    const struct sql_type *type;

    set_up();

    struct sql_value value = constant(each_kind, &type), read;

    CHECK(slice_eq(pack(&value), rest));
    CHECK(sql_value_unpack(&arena, &rest, type, &read) && rest.len == 0);
    CHECK_EQ(sql_value_compare(&read, &value), 0);
}

/* Bytes that are cut off are refused. Changed ones are refused, or give a value that can be used. */
TEST(sql_types, damaged_bytes_are_harmless)
{
    const struct sql_type *type;

    set_up();

    struct sql_value value = constant(each_kind, &type);
    const struct slice whole = pack(&value);

    for (size_t i = 0; i < whole.len; i++) {
        struct slice rest = heap_copy(arena.heap, slice_of(whole.p, i));

        CHECK(!sql_value_unpack(&arena, &rest, type, &value));
        for (int change = 0; change < 256; change++, whole.p[i]++) {
            rest = whole;
            if (sql_value_unpack(&arena, &rest, type, &value))
                sql_value_print(&out, &value, type);
        }
    }
}

static const char *const rising[] = {
    "ARRAY[NULL, -9223372036854775808, -257, -256, -2, -1, 0, 255, 256, 9223372036854775807]",
    "ARRAY[-" NINES ", 0, " NINES "]",
    "ARRAY[-1e300, -1e0, -0e0, 5e-324, 2e0]",
    "CAST(ARRAY[NULL, '', 'AA==', 'AAA=', 'AP8=', 'AQ==', '/w=='] AS ARRAY<BYTES>)",
    "ARRAY[NULL, ARRAY[], ARRAY[NULL], ARRAY[''], ARRAY['', 'b'], ARRAY['a']]",
    "ARRAY[MAP(1 := 1), MAP(9 := 1, 1 := 1), MAP(1 := 2)]",
};

/* Stored values sort bytewise as the values do, and come back equal. */
TEST_EACH(sql_types, packing_keeps_the_order, rising)
{
    const struct sql_type *type;

    set_up();

    struct sql_value all = constant(*row, &type), read;
    struct slice packed = pack(&all);

    for (const struct sql_value *v = all.items.v + 1; v < all.items.v + all.items.n; v++)
        CHECK(sql_value_compare(v - 1, v) < 0 && sql_value_compare(v, v - 1) > 0 &&
              slice_cmp(pack(v - 1), pack(v)) < 0);
    CHECK(sql_value_unpack(&arena, &packed, type, &read) && sql_value_compare(&read, &all) == 0);
}
