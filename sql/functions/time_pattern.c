/* A pattern is a list of items: fields, literal bytes, and the brackets of optional parts. Weeks are those of
 * the USA: they begin on Sunday, and the first one has January 1. */
#include "sql/functions/time_pattern.h"
#include "sql/functions/builtin.h"
#include "sql/types/calendar.h"
#include <ctype.h>
#include <stdlib.h>

enum {
    PATTERN_BYTES_MAX = 1000,
    BRACKETS_MAX = 20,
    ZONES_MAX = 4,
    DIGITS_MAX = 18,
    YEAR_MAX = 200000000,
    NANOS_PER_MS = 1000000,
    HOUR_MS = 3600000
};

/* The fields of a date come first, and those of a time from HALF_DAY on. An hour is named for its largest
 * value. */
enum field {
    ERA,
    YEAR,
    YEAR_OF_ERA,
    YEAR_OF_WEEK,
    MONTH,
    DAY,
    DAY_OF_YEAR,
    QUARTER,
    WEEK,
    WEEK_OF_MONTH,
    WEEKDAY_OF_MONTH,
    WEEKDAY,
    HALF_DAY,
    HOUR_23,
    HOUR_24,
    HOUR_11,
    HOUR_12,
    MINUTE,
    SECOND,
    NANO,
    MS_OF_DAY,
    NANO_OF_DAY,
    OFFSET,
    FIELDS
};

enum style { LITERAL, OPENING, CLOSING, NUMBER, SHORT_YEAR, FRACTION, NAME, ISO_OFFSET, GMT_OFFSET, ZONE };

static const char *const eras[] = {"BC", "AD"};
static const char *const half_days[] = {"AM", "PM"};
static const char *const quarters[] = {"Q1", "Q2", "Q3", "Q4"};
static const char *const weekdays[] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                       "Thursday", "Friday", "Saturday"};
static const char *const months[] = {"January", "February", "March",     "April",   "May",      "June",
                                     "July",    "August",   "September", "October", "November", "December"};

static const struct {
    int64_t min, max;
    const char *const *names;
} fields[FIELDS] = {
    [ERA] = {0, 1, eras},
    [YEAR] = {-YEAR_MAX, YEAR_MAX, NULL},
    [YEAR_OF_ERA] = {1, YEAR_MAX, NULL},
    [YEAR_OF_WEEK] = {1, YEAR_MAX, NULL},
    [MONTH] = {1, 12, months},
    [DAY] = {1, 31, NULL},
    [DAY_OF_YEAR] = {1, 366, NULL},
    [QUARTER] = {1, 4, quarters},
    [WEEK] = {1, 53, NULL},
    [WEEK_OF_MONTH] = {1, 6, NULL},
    [WEEKDAY_OF_MONTH] = {1, 5, NULL},
    [WEEKDAY] = {1, 7, weekdays},
    [HALF_DAY] = {0, 1, half_days},
    [HOUR_23] = {0, 24, NULL},
    [HOUR_24] = {0, 24, NULL},
    [HOUR_11] = {0, 11, NULL},
    [HOUR_12] = {0, 12, NULL},
    [MINUTE] = {0, 59, NULL},
    [SECOND] = {0, 59, NULL},
    [NANO] = {0, 999999999, NULL},
    [MS_OF_DAY] = {0, SQL_DAY_MS - 1, NULL},
    [NANO_OF_DAY] = {0, SQL_DAY_MS *NANOS_PER_MS - 1, NULL},
    [OFFSET] = {INT32_MIN, INT32_MAX, NULL},
};

/* What a letter means if it is repeated `least` to `most` times. The first row that fits counts. */
static const struct meaning {
    const char *letters;
    int least, most;
    enum field field;
    enum style style;
    int digits_max; /* 0 means as many digits as letters, or any number of digits for a single letter */
} meanings[] = {
    {"G", 1, 3, ERA, NAME, 0},
    {"u", 2, 2, YEAR, SHORT_YEAR, 0},
    {"u", 1, DIGITS_MAX, YEAR, NUMBER, DIGITS_MAX},
    {"y", 2, 2, YEAR_OF_ERA, SHORT_YEAR, 0},
    {"y", 1, DIGITS_MAX, YEAR_OF_ERA, NUMBER, DIGITS_MAX},
    {"Y", 2, 2, YEAR_OF_WEEK, SHORT_YEAR, 0},
    {"Y", 1, DIGITS_MAX, YEAR_OF_WEEK, NUMBER, DIGITS_MAX},
    {"ML", 1, 2, MONTH, NUMBER, 0},
    {"ML", 3, 5, MONTH, NAME, 0},
    {"d", 1, 2, DAY, NUMBER, 0},
    {"D", 1, 3, DAY_OF_YEAR, NUMBER, 3},
    {"Qq", 1, 2, QUARTER, NUMBER, 0},
    {"Qq", 3, 3, QUARTER, NAME, 0},
    {"w", 1, 2, WEEK, NUMBER, 2},
    {"W", 1, 1, WEEK_OF_MONTH, NUMBER, 1},
    {"F", 1, 1, WEEKDAY_OF_MONTH, NUMBER, 1},
    {"ec", 1, 2, WEEKDAY, NUMBER, 0},
    {"Eec", 1, 5, WEEKDAY, NAME, 0},
    {"a", 1, 1, HALF_DAY, NAME, 0},
    {"H", 1, 2, HOUR_23, NUMBER, 0},
    {"k", 1, 2, HOUR_24, NUMBER, 0},
    {"K", 1, 2, HOUR_11, NUMBER, 0},
    {"h", 1, 2, HOUR_12, NUMBER, 0},
    {"m", 1, 2, MINUTE, NUMBER, 0},
    {"s", 1, 2, SECOND, NUMBER, 0},
    {"S", 1, 9, NANO, FRACTION, 0},
    {"n", 1, DIGITS_MAX, NANO, NUMBER, DIGITS_MAX},
    {"A", 1, DIGITS_MAX, MS_OF_DAY, NUMBER, DIGITS_MAX},
    {"N", 1, DIGITS_MAX, NANO_OF_DAY, NUMBER, DIGITS_MAX},
    {"O", 1, 1, OFFSET, GMT_OFFSET, 0},
    {"OZ", 4, 4, OFFSET, GMT_OFFSET, 0},
    {"XxZ", 1, 5, OFFSET, ISO_OFFSET, 0},
    {"V", 2, 2, OFFSET, ZONE, 0},
    {"z", 1, 3, OFFSET, ZONE, 0},
};

struct item {
    enum style style;
    enum field field;
    uint8_t letter; /* or the literal byte */
    int count;      /* how often the letter is repeated */
    int digits_max; /* 0 if the item is no number */
};

struct sql_time_pattern {
    VECTOR(struct item);
};

/* What the last digit of a fraction of a second is worth, by the number of digits. */
static const int nanos_per_digit[] = {0, 100000000, 10000000, 1000000, 100000, 10000, 1000, 100, 10, 1};

/* ---- compiling ---- */

/* Completes an item from its letter and count, or fails if `meanings` has no row for them. */
static bool find_meaning(struct item *item, struct sql_error *e)
{
    for (const struct meaning *m = meanings; m < meanings + sizeof(meanings) / sizeof(*m); m++) {
        if (!strchr(m->letters, item->letter) || item->count < m->least || item->count > m->most)
            continue;
        item->style = m->style;
        item->field = m->field;
        if (m->style <= FRACTION) {
            const int by_count = item->count == 1 && m->style == NUMBER ? DIGITS_MAX : item->count;

            item->digits_max = m->digits_max ?: by_count;
        }
        return true;
    }
    return sql_fail(e,
                    "the time pattern has %d of the letter %c, which isn't supported. Put literal text "
                    "between single quotes",
                    item->count, item->letter);
}

/* Splits a pattern into items. Text in single quotes is literal, '' is one quote, and [ ] enclose an optional
 * part. */
static bool read_items(struct arena *a, struct slice text, struct sql_time_pattern *pattern,
                       struct sql_error *e)
{
    bool is_quoted = false;
    int depth = 0, n_zones = 0;

    if (text.len > PATTERN_BYTES_MAX)
        return sql_fail(e, "a time pattern has at most %d bytes", PATTERN_BYTES_MAX);
    for (size_t i = 0; i < text.len; i++) {
        struct item item = {.letter = text.p[i], .count = 1};

        if (slice_starts_with(sql_slice_from(text, i), "''")) {
            i++;
        } else if (item.letter == '\'') {
            is_quoted = !is_quoted;
            continue;
        } else if (!is_quoted && (item.letter == '[' || item.letter == ']')) {
            item.style = item.letter == '[' ? OPENING : CLOSING;
            depth += item.letter == '[' ? 1 : -1;
            if (depth < 0 || depth > BRACKETS_MAX)
                return sql_fail(e, "the brackets of the time pattern don't match, or are nested too deeply");
        } else if (!is_quoted && item.letter < 0x80 && isalpha(item.letter)) {
            for (; i + 1 < text.len && text.p[i + 1] == item.letter; i++)
                item.count++;
            if (!find_meaning(&item, e))
                return false;
        }
        if (item.style == ZONE && ++n_zones > ZONES_MAX) /* Parsing a zone may open a file for each row. */
            return sql_fail(e, "a time pattern has at most %d zones", ZONES_MAX);
        *vector_add(a, pattern) = item;
    }
    return !is_quoted || sql_fail(e, "the time pattern lacks a closing quote");
}

const struct sql_time_pattern *sql_time_pattern_compile(struct arena *a, struct slice text,
                                                        struct sql_error *e)
{
    struct sql_time_pattern *pattern = arena_alloc(a, sizeof(*pattern));

    return read_items(a, text, pattern, e) ? pattern : NULL;
}

/* ---- printing ---- */

static int64_t day_of_year(int64_t days)
{
    int64_t first = 0;

    date_to_days((struct date){date_of_days(days).year, 1, 1}, &first);
    return days - first + 1;
}

/* Fills `v`, which is indexed by enum field, for a day since 1970 and the milliseconds since its midnight. A
 * week belongs to the year of its Saturday. */
static void split_into_fields(int64_t days, int64_t ms, int64_t *v)
{
    const struct date date = date_of_days(days);
    const int64_t saturday = days + 6 - sql_weekday(days);
    const int64_t hour = ms / HOUR_MS;

    v[ERA] = date.year > 0;
    v[YEAR] = date.year;
    v[YEAR_OF_ERA] = date.year > 0 ? date.year : 1 - date.year;
    v[YEAR_OF_WEEK] = date_of_days(saturday).year;
    v[MONTH] = date.month;
    v[DAY] = date.day;
    v[DAY_OF_YEAR] = day_of_year(days);
    v[QUARTER] = (date.month + 2) / 3;
    v[WEEK] = (day_of_year(saturday) + 6) / 7;
    v[WEEK_OF_MONTH] = (date.day + saturday - days + 6) / 7;
    v[WEEKDAY_OF_MONTH] = (date.day + 6) / 7;
    v[WEEKDAY] = sql_weekday(days) + 1;
    v[HALF_DAY] = hour / 12;
    v[HOUR_23] = hour;
    v[HOUR_24] = hour ?: 24;
    v[HOUR_11] = hour % 12;
    v[HOUR_12] = hour % 12 ?: 12;
    v[MINUTE] = ms / 60000 % 60;
    v[SECOND] = ms / 1000 % 60;
    v[NANO] = ms % 1000 * NANOS_PER_MS;
    v[MS_OF_DAY] = ms;
    v[NANO_OF_DAY] = ms * NANOS_PER_MS;
}

/* Prints an offset in seconds as Java does. For one hour, the pattern x gives +01, xx and Z give +0100, xxx
 * gives +01:00, O gives GMT+1, and OOOO gives GMT+01:00. */
static void print_offset(struct bytes *out, const struct item *item, int offset)
{
    const bool is_gmt = item->style == GMT_OFFSET;
    const int count = item->letter == 'Z' && item->count < 4 ? 2 : item->count;
    const int minutes = abs(offset) / 60 % 60;
    const char *colon = is_gmt || count == 3 || count == 5 ? ":" : "";
    const char sign = offset < 0 ? '-' : '+';
    const int hour_digits = is_gmt && count == 1 ? 1 : 2;

    if (offset == 0 && (is_gmt || item->letter == 'X' || (item->letter == 'Z' && count == 5))) {
        bytes_printf(out, is_gmt ? "GMT" : "Z");
        return;
    }
    bytes_printf(out, "%s%c%0*d", is_gmt ? "GMT" : "", sign, hour_digits, abs(offset) / 3600);
    if (count > 1 || minutes)
        bytes_printf(out, "%s%02d", colon, minutes);
    if ((is_gmt || count > 3) && offset % 60)
        bytes_printf(out, "%s%02d", colon, abs(offset) % 60);
}

static void print_field(struct bytes *out, const struct item *item, long long value)
{
    if (item->style == NAME) {
        const char *name = fields[item->field].names[value - fields[item->field].min];
        /* Four letters give the whole name, five its initial, and fewer its first three letters. */
        const size_t short_len = item->count == 5 ? 1 : 3;

        bytes_add(out, name, item->count == 4 ? strlen(name) : strnlen(name, short_len));
    } else if (item->style == NUMBER) {
        const bool is_long_year = item->field <= YEAR_OF_WEEK && item->count == 4 && value > 9999;

        bytes_printf(out, is_long_year ? "+%.*lld" : "%.*lld", item->count, value);
    } else if (item->digits_max) {
        bytes_printf(out, "%.*lld", item->count,
                     item->style == FRACTION ? value / nanos_per_digit[item->count] : llabs(value) % 100);
    } else {
        print_offset(out, item, (int)value);
    }
}

static bool kind_has_field(enum sql_kind kind, enum field field)
{
    return kind == SQL_TIMESTAMP || (field != OFFSET && (field < HALF_DAY) == (kind == SQL_DATE));
}

bool sql_time_pattern_format(const struct sql_time_pattern *pattern, enum sql_kind kind, int64_t ms,
                             const struct sql_time_zone *zone, struct bytes *out, struct sql_error *e)
{
    const struct sql_time_offset offset = sql_time_zone_offset(zone, ms / 1000 - (ms % 1000 < 0));
    const int64_t time = sql_timestamp_time(ms) + offset.seconds * 1000;
    int64_t values[FIELDS] = {[OFFSET] = offset.seconds};

    split_into_fields(sql_timestamp_days(ms) + sql_timestamp_days(time), sql_timestamp_time(time), values);
    each (item, *pattern) {
        if (item->style == OPENING || item->style == CLOSING)
            continue;
        if (item->style == LITERAL)
            bytes_add(out, &item->letter, 1);
        else if (!kind_has_field(kind, item->field))
            return sql_fail(e, "a %s has no field for the pattern's letter %c", sql_kind_name(kind),
                            item->letter);
        else if (item->style == ZONE)
            bytes_printf(out, "%s", item->letter == 'V' ? sql_time_zone_name(zone) : offset.abbreviation);
        else
            print_field(out, item, values[item->field]);
    }
    return true;
}

/* ---- parsing ---- */

/* The state while one text is parsed. It is copied to try an optional part. */
struct parser {
    const struct sql_time_pattern *pattern;
    struct slice rest;
    bool is_lenient; /* A DATE is parsed by the looser rules that time_pattern.h describes. */
    struct sql_time_zones *zones;
    const struct sql_time_zone *zone;
    struct slice zone_text;
    bool has[FIELDS];
    int64_t values[FIELDS];
};

static bool take_caseless(struct parser *p, struct slice text)
{
    if (p->rest.len < text.len || strncasecmp((const char *)p->rest.p, (const char *)text.p, text.len) != 0)
        return false;
    p->rest = sql_slice_from(p->rest, text.len);
    return true;
}

/* Returns false if the value is out of range, or if the text has already given the field another value. */
static bool set_field(struct parser *p, enum field field, int64_t value)
{
    if (value < fields[field].min || value > fields[field].max ||
        (p->has[field] && p->values[field] != value))
        return false;
    p->has[field] = true;
    p->values[field] = value;
    return true;
}

/* Parses a numeric field. It leaves enough digits for the numbers that follow without a separator, as in
 * yyyyMMdd. A year needs a sign to be longer than yyyy. */
static bool parse_number(struct parser *p, const struct item *item)
{
    const bool is_year = item->field <= YEAR_OF_WEEK && item->style == NUMBER;
    const bool is_negative = is_year && sql_slice_take(&p->rest, "-");
    const bool has_sign = is_negative || (is_year && sql_slice_take(&p->rest, "+"));
    const int most = is_year && item->count >= 4 && !has_sign ? item->count : item->digits_max;
    int n = 0, reserved = 0;
    int64_t value;

    for (const struct item *next = item + 1; next < p->pattern->v + p->pattern->n && next->digits_max; next++)
        reserved += next->count;
    while (n < most + reserved && (size_t)n < p->rest.len && isdigit(p->rest.p[n]))
        n++;
    n -= reserved;
    if (n < (p->is_lenient && !reserved ? 1 : item->count) ||
        !slice_int(slice_head(p->rest, (size_t)n), 0, INT64_MAX, &value))
        return false;
    p->rest = sql_slice_from(p->rest, (size_t)n);
    if (item->style == SHORT_YEAR)
        value += p->is_lenient && value >= 50 ? 1900 : 2000;
    if (item->style == FRACTION)
        value *= nanos_per_digit[n];
    return set_field(p, item->field, is_negative ? -value : value);
}

static bool parse_name(struct parser *p, enum field field)
{
    for (int64_t value = fields[field].min; value <= fields[field].max; value++) {
        const struct slice name = SLICE(fields[field].names[value - fields[field].min]);

        if (take_caseless(p, name) || take_caseless(p, slice_head(name, 3)))
            return set_field(p, field, value);
    }
    return false;
}

static bool parse_offset(struct parser *p)
{
    const bool has_prefix = take_caseless(p, SLICE("GMT")) || take_caseless(p, SLICE("UTC"));
    struct slice ahead = p->rest;
    int seconds;

    if (!sql_time_offset_take(&ahead, &seconds))
        return (has_prefix || take_caseless(p, SLICE("Z"))) && set_field(p, OFFSET, 0);
    p->rest = ahead;
    return set_field(p, OFFSET, seconds);
}

static bool parse_zone(struct parser *p)
{
    struct sql_error unused;
    size_t n = 0;

    if (parse_offset(p))
        return true;
    while (n < p->rest.len && n < PATTERN_BYTES_MAX &&
           (isalnum(p->rest.p[n]) || memchr("/_+-", p->rest.p[n], 4)))
        n++;
    p->zone_text = slice_head(p->rest, n);
    p->rest = sql_slice_from(p->rest, n);
    p->zone = sql_time_zone_find(p->zones, p->zone_text, &unused);
    return p->zone != NULL;
}

static bool parse_item(struct parser *p, const struct item *item)
{
    if (item->style == LITERAL)
        return take_caseless(p, slice_of(&item->letter, 1));
    if (item->digits_max)
        return parse_number(p, item);
    if (item->style == NAME)
        return parse_name(p, item->field);
    if (item->style == ZONE)
        return parse_zone(p);
    return parse_offset(p);
}

/* Parses the items from index *at to the end of the pattern, or of the optional part that they are in. *at
 * moves to that end even after a mismatch, so that the caller can go on behind an optional part. */
static bool parse_part(struct parser *p, int *at)
{
    bool fits = true;

    while (*at < p->pattern->n) {
        const struct item *item = &p->pattern->v[(*at)++];

        if (item->style == CLOSING)
            break;
        if (item->style == OPENING) {
            struct parser attempt = *p;

            if (parse_part(&attempt, at))
                *p = attempt;
        } else {
            fits = fits && parse_item(p, item);
        }
    }
    return fits;
}

static int64_t field_or(const struct parser *p, enum field field, int64_t otherwise)
{
    return p->has[field] ? p->values[field] : otherwise;
}

/* Sets *days to the day that the parsed fields give. As in Java, the 31st of a shorter month is that month's
 * last day, except for a DATE. Y serves as the year, since many people write YYYY for yyyy. */
static bool resolve_date(struct parser *p, int64_t *days)
{
    const int64_t of_era = field_or(p, YEAR_OF_ERA, field_or(p, YEAR_OF_WEEK, 1970));
    struct date date = {(int)field_or(p, YEAR, field_or(p, ERA, 1) ? of_era : 1 - of_era), 1, 1};

    p->has[YEAR_OF_WEEK] = false;
    if (!p->has[DAY_OF_YEAR]) {
        date.month = (int)field_or(p, MONTH, 1);
        date.day = (int)field_or(p, DAY, 1);
    }
    for (; !date_to_days(date, days); p->values[DAY] = --date.day)
        if (p->is_lenient || date.day <= 28)
            return false;
    *days += field_or(p, DAY_OF_YEAR, 1) - 1;
    return true;
}

static int64_t resolve_time(const struct parser *p)
{
    const int64_t *v = p->values;
    const int64_t on_clock = field_or(p, HOUR_11, v[HOUR_12] % 12) + 12 * v[HALF_DAY];
    const int64_t hour = field_or(p, HOUR_23, field_or(p, HOUR_24, on_clock) % 24);
    const int64_t nanos = ((hour * 60 + v[MINUTE]) * 60 + v[SECOND]) * 1000 * NANOS_PER_MS + v[NANO];

    return field_or(p, MS_OF_DAY, field_or(p, NANO_OF_DAY, nanos) / NANOS_PER_MS);
}

/* Returns false if a parsed field contradicts the result, such as a wrong weekday, or PM with the hour 9. A
 * TIME may have no field of a date. */
static bool fields_agree(const struct parser *p, enum sql_kind kind, int64_t days, int64_t time)
{
    int64_t values[FIELDS];

    split_into_fields(days, time % SQL_DAY_MS, values);
    for (enum field field = 0; field <= HALF_DAY; field++)
        if (p->has[field] && (p->values[field] != values[field] || (kind == SQL_TIME && field != HALF_DAY)))
            return false;
    return time <= SQL_DAY_MS;
}

/* Returns the offset in the text, or else the zone's offset at that local time. In the hour that the clocks
 * repeat, the first occurrence counts, unless the text has the abbreviation of the second. */
static int64_t resolve_offset(const struct parser *p, int64_t local_seconds)
{
    const int earlier = sql_time_zone_local_offset(p->zone, local_seconds);
    const int later = sql_time_zone_offset(p->zone, local_seconds - earlier + 3600).seconds;

    if (later < earlier &&
        slice_is_caseless(p->zone_text, sql_time_zone_offset(p->zone, local_seconds - later).abbreviation))
        return field_or(p, OFFSET, later);
    return field_or(p, OFFSET, earlier);
}

bool sql_time_pattern_parse(const struct sql_time_pattern *pattern, enum sql_kind kind, struct slice text,
                            struct sql_time_zones *zones, const struct sql_time_zone *zone, int64_t *ms,
                            struct sql_error *e)
{
    struct parser p = {
        .pattern = pattern, .rest = text, .is_lenient = kind == SQL_DATE, .zones = zones, .zone = zone};
    int64_t days;

    if (!parse_part(&p, &(int){0}) || (p.rest.len && (!p.is_lenient || isdigit(p.rest.p[0]))))
        return sql_fail(e, "the text doesn't fit the time pattern near its byte %zu",
                        text.len - p.rest.len + 1);
    const int64_t time = resolve_time(&p);

    if (!resolve_date(&p, &days) || !fields_agree(&p, kind, days, time))
        return sql_fail(e, "the fields of the text don't make a %s", sql_kind_name(kind));
    if (kind == SQL_TIME)
        *ms = time % SQL_DAY_MS;
    else
        *ms = days * SQL_DAY_MS + time - 1000 * resolve_offset(&p, days * 86400 + time / 1000);
    return kind != SQL_DATE || sql_timestamp_time(*ms) == 0 || sql_fail(e, "a DATE can't have a time of day");
}
