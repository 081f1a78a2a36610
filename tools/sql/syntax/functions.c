#include "tools/sql/syntax/functions.h"
#include "base/check.h"
#include "base/duration.h"
#include "base/regex.h"
#include "base/text.h"
#include "tools/cli/moment.h"
#include "tools/sql/syntax/token.h"
#include <stdio.h>
#include <time.h>

#define MS_PER_DAY      INT64_C(86400000)
#define INTERVAL_MS_MAX (3652425 * MS_PER_DAY)
/* Adding or subtracting two intervals can't overflow a valid time. */
#define TIME_MS_MAX     (INT64_MAX - 2 * INTERVAL_MS_MAX)

enum { WINDOWS_PER_TIME_MAX = 10080 /* a week that advances by a minute */, TEXT_SIZE = 128 };

/* ---- intervals and times ---- */

static bool copy_text(struct slice text, char copy[TEXT_SIZE])
{
    if (text.len == 0 || text.len >= TEXT_SIZE || memchr(text.p, 0, text.len))
        return false;
    memcpy(copy, text.p, text.len);
    copy[text.len] = 0;
    return true;
}

/* Returns 0 for an unknown unit. Months and years aren't units, because their length varies. */
static int64_t unit_ms(struct slice unit)
{
    static const struct {
        const char *names;
        int64_t ms;
    } units[] = {
        {"ms millisecond milliseconds", 1}, {"s sec second seconds", 1000}, {"m min minute minutes", 60000},
        {"h hour hours", 3600000},          {"d day days", MS_PER_DAY},     {"w week weeks", 7 * MS_PER_DAY},
    };

    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (sql_token_is((struct sql_token){SQL_TOKEN_WORD, unit}, units[i].names))
            return units[i].ms;
    return 0;
}

/* Takes `len` bytes, and skips the blanks after them. */
static struct slice take_word(const char **rest, size_t len)
{
    struct slice word = slice_of(*rest, len);

    *rest += len + strspn(*rest + len, " ");
    return word;
}

bool sql_interval_parse(struct slice text, int64_t *ms)
{
    char copy[TEXT_SIZE];

    if (!copy_text(slice_trim(text), copy))
        return false;
    if (duration_parse(copy, ms))
        return *ms >= 0 && *ms <= INTERVAL_MS_MAX;
    *ms = 0;
    for (const char *rest = copy; *rest;) {
        struct slice digits = take_word(&rest, strspn(rest, "0123456789"));
        int64_t unit = unit_ms(take_word(&rest, strcspn(rest, " 0123456789"))), count;

        if (unit == 0 || !slice_int(digits, 0, (INTERVAL_MS_MAX - *ms) / unit, &count))
            return false;
        *ms += count * unit;
    }
    return true;
}

bool sql_date_parse(struct slice text, int64_t *ms)
{
    char copy[TEXT_SIZE];

    return copy_text(text, copy) && date_parse(copy, ms);
}

static struct slice read_text(sqlite3_value *value)
{
    const unsigned char *text = sqlite3_value_text(value);

    return text ? slice_of(text, (size_t)sqlite3_value_bytes(value)) : SLICE("");
}

static bool read_time(sqlite3_value *value, int64_t *ms)
{
    switch (sqlite3_value_type(value)) {
    case SQLITE_INTEGER:
    case SQLITE_FLOAT:
        *ms = sqlite3_value_int64(value); /* it saturates, and rounds towards 0 */
        if (*ms < -TIME_MS_MAX || *ms > TIME_MS_MAX)
            return false;
        *ms -= sqlite3_value_double(value) < (double)*ms;
        return true;
    case SQLITE_TEXT:
        return slice_int(read_text(value), -TIME_MS_MAX, TIME_MS_MAX, ms) ||
               sql_date_parse(read_text(value), ms);
    default:
        return false;
    }
}

static bool read_positive_interval(sqlite3_value *value, int64_t *ms)
{
    return sql_interval_parse(read_text(value), ms) && *ms > 0;
}

static int64_t round_down(int64_t time, int64_t step)
{
    return time - (time % step + step) % step;
}

/* ---- scalar functions; the result is NULL unless they set it ---- */

static void call_now(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const int64_t *now_ms = sqlite3_user_data(context);

    sqlite3_result_int64(context, *now_ms);
}

static void call_ago(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const int64_t *now_ms = sqlite3_user_data(context);
    int64_t interval;

    if (sql_interval_parse(read_text(argv[0]), &interval))
        sqlite3_result_int64(context, *now_ms - interval);
    else
        sqlite3_result_error(context, "ago() needs an interval " SQL_INTERVAL_ADVICE, -1);
}

static void call_millis(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    int64_t ms;

    if (read_time(argv[0], &ms))
        sqlite3_result_int64(context, ms);
}

static void call_iso(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    char text[TEXT_SIZE];
    struct tm tm;
    int64_t ms;

    if (!read_time(argv[0], &ms))
        return;
    time_t seconds = round_down(ms, 1000) / 1000;
    if (!gmtime_r(&seconds, &tm) || tm.tm_year + 1900 < 0 || tm.tm_year + 1900 > 9999)
        return;
    snprintf(text, sizeof(text), "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", tm.tm_year + 1900, tm.tm_mon + 1,
             tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (int)(ms - seconds * 1000));
    sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
}

static void call_tumble(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    int64_t time, size;

    if (!read_positive_interval(argv[1], &size))
        sqlite3_result_error(context, "tumble() needs a size above 0, " SQL_INTERVAL_ADVICE, -1);
    else if (read_time(argv[0], &time))
        sqlite3_result_int64(context, round_down(time, size));
}

static void drop_regex(void *regex)
{
    regex_drop(regex);
}

/* SQLite calls regexp(pattern, text), and keeps the compiled pattern for as long as it is constant. */
static void call_regexp(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct heap *heap = sqlite3_user_data(context);
    struct regex *kept = sqlite3_get_auxdata(context, 0), *regex = kept;

    if (sqlite3_value_type(argv[0]) == SQLITE_NULL || sqlite3_value_type(argv[1]) == SQLITE_NULL)
        return;
    if (!kept && regex_new(heap, read_text(argv[0]), REGEX_JAVA, &regex)) {
        sqlite3_result_error(context, "the pattern after REGEXP isn't a valid regular expression", -1);
        return;
    }
    struct regex_matcher *matcher = regex_matcher_new(heap);
    sqlite3_result_int(context, regex_find(matcher, regex, read_text(argv[1]), 0));
    if (regex_gave_up(matcher))
        sqlite3_result_error(context,
                             "REGEXP needs too much work for a value; simplify the pattern, or use LIKE", -1);
    regex_matcher_drop(matcher);
    if (!kept)
        sqlite3_set_auxdata(context, 0, regex, drop_regex);
}

/* ---- hop(): a virtual table, whose hidden columns are the arguments ---- */

enum { HOP_START, HOP_END, HOP_FIRST_ARGUMENT, HOP_ARGUMENTS = 3 };

struct hop_table {
    sqlite3_vtab base;
    struct heap *heap;
};

struct hop_cursor {
    sqlite3_vtab_cursor base;
    int64_t time, size, advance;
    int64_t start; /* of the current window; after the last one, it is greater than `time` */
};

static struct heap *hop_heap(sqlite3_vtab *table)
{
    return ((struct hop_table *)table)->heap;
}

static int hop_fail(sqlite3_vtab *table, char *message)
{
    sqlite3_free(table->zErrMsg);
    table->zErrMsg = message;
    return SQLITE_ERROR;
}

static int hop_connect(sqlite3 *db, void *heap, int argc, const char *const *argv, sqlite3_vtab **out,
                       char **error)
{
    int rc = sqlite3_declare_vtab(db, "CREATE TABLE hop (window_start INTEGER, window_end INTEGER, "
                                      "\"hop time\" HIDDEN, \"hop size\" HIDDEN, \"hop advance\" HIDDEN)");
    if (rc != SQLITE_OK)
        return rc;
    struct hop_table *table = heap_alloc(heap, sizeof(*table));
    table->heap = heap;
    *out = &table->base;
    return sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS);
}

static int hop_disconnect(sqlite3_vtab *table)
{
    heap_free(hop_heap(table), table);
    return SQLITE_OK;
}

/* SQLite also asks for plans without the arguments, for the branches of an OR. So a missing argument is only a high cost here, and an
 * error in hop_filter(). */
static int hop_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    int found = 0;

    for (int column = HOP_FIRST_ARGUMENT; column < HOP_FIRST_ARGUMENT + HOP_ARGUMENTS; column++) {
        for (int i = 0; i < info->nConstraint; i++) {
            if (info->aConstraint[i].iColumn != column ||
                info->aConstraint[i].op != SQLITE_INDEX_CONSTRAINT_EQ)
                continue;
            if (!info->aConstraint[i].usable)
                return SQLITE_CONSTRAINT;
            info->aConstraintUsage[i].argvIndex = ++found;
            info->aConstraintUsage[i].omit = true;
            break;
        }
    }
    info->estimatedCost = found == HOP_ARGUMENTS ? 1 : 1e30;
    info->estimatedRows = 5;
    return SQLITE_OK;
}

static int hop_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    *out = heap_alloc(hop_heap(table), sizeof(struct hop_cursor));
    return SQLITE_OK;
}

static int hop_close(sqlite3_vtab_cursor *cursor)
{
    heap_free(hop_heap(cursor->pVtab), cursor);
    return SQLITE_OK;
}

static int hop_filter(sqlite3_vtab_cursor *cursor, int plan, const char *plan_text, int argc,
                      sqlite3_value **argv)
{
    struct hop_cursor *c = (struct hop_cursor *)cursor;

    if (argc != HOP_ARGUMENTS || !read_positive_interval(argv[1], &c->size) ||
        !read_positive_interval(argv[2], &c->advance))
        return hop_fail(
            cursor->pVtab,
            sqlite3_mprintf(
                "hop() needs a time, a size and an advance, as in hop(timestamp, '5 minutes', '1 minute')"));
    if (c->advance > c->size)
        return hop_fail(
            cursor->pVtab,
            sqlite3_mprintf("the advance of hop() is longer than its size; the size comes first"));
    if (c->size > c->advance * WINDOWS_PER_TIME_MAX)
        return hop_fail(
            cursor->pVtab,
            sqlite3_mprintf("hop() would put each record into more than %d windows; choose a longer advance",
                            WINDOWS_PER_TIME_MAX));
    if (read_time(argv[0], &c->time)) {
        c->start = round_down(c->time - c->size, c->advance) + c->advance;
    } else {
        c->time = 0;
        c->start = 1;
    }
    return SQLITE_OK;
}

static int hop_next(sqlite3_vtab_cursor *cursor)
{
    struct hop_cursor *c = (struct hop_cursor *)cursor;

    c->start += c->advance;
    return SQLITE_OK;
}

static int hop_eof(sqlite3_vtab_cursor *cursor)
{
    const struct hop_cursor *c = (struct hop_cursor *)cursor;

    return c->start > c->time;
}

static int hop_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context, int column)
{
    const struct hop_cursor *c = (struct hop_cursor *)cursor;

    if (column >= HOP_FIRST_ARGUMENT)
        return hop_fail(cursor->pVtab,
                        sqlite3_mprintf("hop() can't be used in this join; put it into a subquery"));
    sqlite3_result_int64(context, column == HOP_START ? c->start : c->start + c->size);
    return SQLITE_OK;
}

static int hop_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
    *rowid = ((struct hop_cursor *)cursor)->start;
    return SQLITE_OK;
}

static const sqlite3_module hop_module = {
    .xConnect = hop_connect,
    .xDisconnect = hop_disconnect,
    .xBestIndex = hop_best_index,
    .xOpen = hop_open,
    .xClose = hop_close,
    .xFilter = hop_filter,
    .xNext = hop_next,
    .xEof = hop_eof,
    .xColumn = hop_column,
    .xRowid = hop_rowid,
};

void sql_functions_register(sqlite3 *db, struct heap *heap, const int64_t *now_ms)
{
    /* now() counts as deterministic, so that SQLite evaluates it once for a query and can use it as a bound. */
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    int rc = sqlite3_create_module(db, "hop", &hop_module, heap);

    rc |= sqlite3_create_function(db, "now", 0, flags, (void *)now_ms, call_now, NULL, NULL);
    rc |= sqlite3_create_function(db, "ago", 1, flags, (void *)now_ms, call_ago, NULL, NULL);
    rc |= sqlite3_create_function(db, "millis", 1, flags, NULL, call_millis, NULL, NULL);
    rc |= sqlite3_create_function(db, "iso", 1, flags, NULL, call_iso, NULL, NULL);
    rc |= sqlite3_create_function(db, "tumble", 2, flags, NULL, call_tumble, NULL, NULL);
    rc |= sqlite3_create_function(db, "regexp", 2, flags, heap, call_regexp, NULL, NULL);
    ASSERT(rc == SQLITE_OK); /* only a lack of memory can fail them */
}
