#include "tests/check.h"
#include "tools/sql/syntax/functions.h"

#define WINDOWS "group_concat(window_start || '..' || window_end) FROM "

static int keep_first_column(void *result, int n, char **values, char **names)
{
    bytes_printf(result, "%s", values[0] ?: "NULL");
    return 0;
}

/* Checks the result of SELECT, or a part of its error message. */
static void check_select(const char *select, const char *expected, int expected_code)
{
    struct heap *heap = heap_new(false);
    char *sql = sqlite3_mprintf("SELECT %s", select);
    const int64_t now_ms = 10000000;
    struct bytes result;
    sqlite3 *db;

    bytes_init(&result, heap);
    CHECK_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
    sql_functions_register(db, heap, &now_ms);
    CHECK_EQ(sqlite3_exec(db, sql, keep_first_column, &result, NULL), expected_code);
    bytes_add(&result, "", 1);
    if (expected_code == SQLITE_OK)
        CHECK_STR((char *)result.p, expected);
    else
        CHECK(strstr(sqlite3_errmsg(db), expected));
    sqlite3_close(db);
    sqlite3_free(sql);
    bytes_drop(&result);
    heap_drop(heap);
}

struct example {
    const char *select, *expected;
};

static const struct example results[] = {
    {"now() - ago('1 Hour 30m 5 ms')", "5400005"},
    {"ago('PT1.5S')", "9998500"},
    {"millis('1970-01-01T01:00:01.234567+01:00')", "1234"},
    {"iso(millis('1969-12-31 23:59:59.9'))", "1969-12-31T23:59:59.900Z"},
    {"coalesce(millis('2026-02-29'), millis(''), millis(x'31'), millis(NULL), iso(1e15), iso(-1e18))",
     "NULL"},
    {"tumble(59999, '1 minute') || ' ' || tumble(60000, '1 minute')", "0 60000"},
    {"tumble(-0.5, '1s')", "-1000"},
    {"iso(tumble('2026-12-28T10:59', '1 hour'))", "2026-12-28T10:00:00.000Z"},
    {"coalesce(tumble(-9223372036854775808, '1w'), tumble(1e999, '1w'), tumble('soon', '1w'))", "NULL"},
    {WINDOWS "hop(10, '10ms', '5ms')", "5..15,10..20"},
    {WINDOWS "hop(-1, '7ms', '3ms')", "-6..1,-3..4"},
    {WINDOWS "(VALUES (NULL), (1), (9223372036854775807)), hop(column1, '2ms', '2ms')", "0..2"},
    {WINDOWS "hop(9, '3ms', '1ms') WHERE window_start = 7 OR window_end = 12", "7..10,9..12"},
    {"group_concat(quote(column1 REGEXP 'b+\\d$')) FROM (VALUES ('abb1'), ('b1c'), (NULL))", "1,0,NULL"},
    {"printf('%.1000000c', 'a') || 'b7' REGEXP 'b\\d'", "1"},
};

/* The functions are exact at the edges of windows and before 1970, and an invalid time gives NULL. */
TEST_EACH(sql_functions, results, results)
{
    check_select(row->select, row->expected, SQLITE_OK);
}

static const struct example errors[] = {
    {"ago(5)", "needs an interval"},
    {"ago('-1 hour')", "needs an interval"},
    {"ago('99999999999999999 weeks')", "needs an interval"},
    {"tumble(1, '0s')", "above 0"},
    {"* FROM hop(1, '1s')", "a size and an advance"},
    {"* FROM hop(1, '1s', '2s')", "the size comes first"},
    {"* FROM hop(1, '1 day', '1ms')", "a longer advance"},
    {"'a' REGEXP '('", "regular expression"},
    {"printf('%.50c!', 'a') REGEXP '(a+)+$'", "too much work"},
};

/* An interval or a pattern that can't work is an error. */
TEST_EACH(sql_functions, errors, errors)
{
    check_select(row->select, row->expected, SQLITE_ERROR);
}
