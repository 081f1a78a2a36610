/* The functions on dates and times. They compute in milliseconds; a DATE or an INTEGER stands for days. */
#include "base/check.h"
#include "base/text/duration.h"
#include "sql/functions/builtin.h"
#include "sql/types/calendar.h"

#define INTERVAL_MS_MAX (10000 * 366 * SQL_DAY_MS)

static bool counts_days(enum sql_kind kind)
{
    return kind == SQL_DATE || kind == SQL_INTEGER;
}

static int64_t milliseconds_of(const struct sql_value *time)
{
    return counts_days(time->kind) ? time->integer * SQL_DAY_MS : time->integer;
}

static __int128 round_down(__int128 ms, int64_t step)
{
    return ms - (ms % step + step) % step;
}

/* Returns milliseconds as the call's result type: as days for a DATE or an INTEGER, and as the time of day
 * for a TIME. */
static struct sql_value give_time(struct sql_computation *c, __int128 ms)
{
    const enum sql_kind kind = c->call->type->kind;

    if (counts_days(kind))
        return sql_give_exact(c, round_down(ms, SQL_DAY_MS) / SQL_DAY_MS);
    return sql_give_exact(c, kind == SQL_TIME ? ms - round_down(ms, SQL_DAY_MS) : ms);
}

/* A call that reads the clock can't be folded into a constant, except in a one-time query, whose clock stands
 * still. UNIX_DATE and UNIX_TIMESTAMP read the clock only if they have no argument. */
bool sql_prepare_clock(struct sql_call *call, struct sql_error *e)
{
    call->is_volatile =
        !call->context->runs_once && (call->n_arguments == 0 || call->type->kind == SQL_TIMESTAMP);
    return true;
}

struct sql_value sql_scalar_time_convert(struct sql_computation *c)
{
    return give_time(c, c->n ? milliseconds_of(c->v) : c->call->context->now_ms);
}

struct sql_value sql_scalar_time_add(struct sql_computation *c)
{
    return give_time(c, milliseconds_of(&c->v[2]) + (__int128)c->v[0].integer * c->v[1].integer);
}

struct sql_value sql_scalar_time_subtract(struct sql_computation *c)
{
    return give_time(c, milliseconds_of(&c->v[2]) - (__int128)c->v[0].integer * c->v[1].integer);
}

/* ---- intervals ---- */

static int64_t unit_ms(struct slice unit)
{
    static const struct {
        const char *names;
        int64_t ms;
    } units[] = {
        {"ms millisecond milliseconds", 1}, {"s sec second seconds", 1000}, {"m min minute minutes", 60000},
        {"h hour hours", 3600000},          {"d day days", SQL_DAY_MS},     {"w week weeks", 7 * SQL_DAY_MS},
    };

    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (sql_word_index(unit, units[i].names) >= 0)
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

/* Parses an interval such as 'P7D', or a list of counts and units such as '1 hour 30 min'. */
static bool parse_interval(const char *text, int64_t *ms)
{
    if (duration_parse(text, ms))
        return *ms >= 0 && *ms <= INTERVAL_MS_MAX;
    *ms = 0;
    do {
        struct slice digits = take_word(&text, strspn(text, "0123456789"));
        const int64_t unit = unit_ms(take_word(&text, strcspn(text, " 0123456789")));
        int64_t count;

        if (unit == 0 || !slice_int(digits, 0, (INTERVAL_MS_MAX - *ms) / unit, &count))
            return false;
        *ms += count * unit;
    } while (*text);
    return true;
}

int64_t sql_read_interval(struct sql_computation *c, struct slice text)
{
    int64_t ms;

    if (text.len && parse_interval(arena_str(c->arena, slice_trim(text)), &ms))
        return ms;
    sql_give_error(
        c, "write the interval like '90 seconds', '1 hour 30 min' or 'P7D'. The longest unit is a week");
    return 0;
}

struct sql_value sql_scalar_now(struct sql_computation *c)
{
    return give_time(c, c->call->context->now_ms - (c->n ? sql_read_interval(c, c->v[0].bytes) : 0));
}

struct sql_value sql_scalar_tumble(struct sql_computation *c)
{
    const int64_t step = sql_read_interval(c, c->v[1].bytes);
    int64_t ms = c->v[0].integer;

    if (c->v[0].kind == SQL_STRING && !sql_timestamp_parse(slice_trim(c->v[0].bytes), &ms))
        return sql_give_error(c, "the STRING is no valid TIMESTAMP");
    if (step == 0)
        return sql_give_error(c, "the interval must be longer than 0");
    return give_time(c, round_down(ms, step));
}

/* ---- patterns and zones ---- */

bool sql_read_pattern(struct sql_computation *c, struct slice text)
{
    struct sql_bound *bound = c->bound;

    if (bound->pattern && slice_eq(text, bound->source))
        return true;
    arena_reset(&bound->compiled);
    bound->pattern = sql_time_pattern_compile(&bound->compiled, text, c->error);
    if (bound->pattern)
        bound->source = arena_copy(&bound->compiled, text);
    else
        sql_pass_error(c);
    return !c->failed;
}

const struct sql_time_zone *sql_read_zone(struct sql_computation *c, struct slice name)
{
    const struct sql_time_zone *zone =
        c->failed ? NULL : sql_time_zone_find(&c->cache->zones, name, c->error);

    if (!zone)
        sql_pass_error(c);
    return zone;
}

/* Compiles the second argument as the pattern, and returns the zone in the third. The default zone is called
 * GMT, because ksqlDB prints it so. */
static const struct sql_time_zone *read_pattern_and_zone(struct sql_computation *c)
{
    c->cache->work += c->v[1].bytes.len * SQL_STEP_WORK;
    sql_read_pattern(c, c->v[1].bytes);
    return sql_read_zone(c, c->n == 3 ? c->v[2].bytes : SLICE("GMT"));
}

struct sql_value sql_scalar_time_format(struct sql_computation *c)
{
    const struct sql_time_zone *zone = read_pattern_and_zone(c);

    if (c->failed || !sql_time_pattern_format(c->bound->pattern, c->variant, milliseconds_of(c->v), zone,
                                              c->text, c->error))
        return sql_pass_error(c);
    return sql_give_text(c);
}

struct sql_value sql_scalar_time_parse(struct sql_computation *c)
{
    const struct sql_time_zone *zone = read_pattern_and_zone(c);
    int64_t ms;

    if (c->failed || !sql_time_pattern_parse(c->bound->pattern, c->variant, c->v->bytes, &c->cache->zones,
                                             zone, &ms, c->error))
        return sql_pass_error(c);
    return give_time(c, ms);
}

/* Shifts a time by the difference of two zones. As in ksqlDB, both offsets are looked up as if the time were
 * in UTC. */
struct sql_value sql_scalar_convert_tz(struct sql_computation *c)
{
    const int64_t seconds = (int64_t)(round_down(c->v->integer, 1000) / 1000);
    const int from = sql_time_zone_offset(sql_read_zone(c, c->v[1].bytes), seconds).seconds;
    const int to = sql_time_zone_offset(sql_read_zone(c, c->v[2].bytes), seconds).seconds;

    return give_time(c, (__int128)c->v->integer + (to - from) * 1000);
}

/* ---- DATE_TRUNC ---- */

static const struct sql_period {
    const char *names;
    int64_t ms;      /* the period's length; 0 if `months` gives it */
    int64_t from_ms; /* a time at which one such period begins */
    int months;
} periods[] = {
    {"millisecond milliseconds", .ms = 1},
    {"second seconds", .ms = 1000},
    {"minute minutes", .ms = 60000},
    {"hour hours", .ms = 3600000},
    {"day days", .ms = SQL_DAY_MS},
    {"week weeks", .ms = 7 * SQL_DAY_MS, .from_ms = 4 * SQL_DAY_MS}, /* Monday, 1970-01-05 */
    {"month months", .months = 1},
    {"quarter quarters", .months = 3},
    {"year years", .months = 12},
    {0},
};

const struct sql_period *sql_read_period(struct sql_computation *c, struct slice name)
{
    for (const struct sql_period *p = periods; p->names; p++)
        if (sql_word_index(name, p->names) >= 0)
            return p;
    sql_give_error(c, "the period must be 'year', 'quarter', 'month', 'week', 'day', 'hour', 'minute', "
                      "'second' or 'millisecond'");
    return NULL;
}

static __int128 start_of_period(const struct sql_period *p, __int128 ms)
{
    if (p->ms)
        return round_down(ms - p->from_ms, p->ms) + p->from_ms;
    struct date date = date_of_days((int64_t)(round_down(ms, SQL_DAY_MS) / SQL_DAY_MS));
    int64_t days;

    date.month -= (date.month - 1) % p->months;
    date.day = 1;
    const bool exists = date_to_days(date, &days);

    ASSERT(exists); /* each month has a first day */
    return (__int128)days * SQL_DAY_MS;
}

/* As in PostgreSQL, a period shorter than a day keeps the time's offset, so an hour that the clocks repeat
 * stays two periods. */
struct sql_value sql_scalar_date_trunc(struct sql_computation *c)
{
    const struct sql_period *period = sql_read_period(c, c->v[0].bytes);
    const struct sql_time_zone *zone = c->n == 3 ? sql_read_zone(c, c->v[2].bytes) : NULL;
    const __int128 ms = c->v[1].integer;

    if (!period || c->failed)
        return SQL_NULL_VALUE;
    int offset = sql_time_zone_offset(zone, (int64_t)(round_down(ms, 1000) / 1000)).seconds;
    const __int128 start = start_of_period(period, ms + offset * 1000);

    if (period->months || period->ms >= SQL_DAY_MS)
        offset = sql_time_zone_local_offset(zone, (int64_t)(start / 1000));
    return give_time(c, start - offset * 1000);
}
