#include "base/text/calendar.h"
#include "base/time.h"

/* ---- days and dates ---- */

/* This is Howard Hinnant's algorithm. The calendar repeats after an "era" of 400 years. Years begin in March
 * here, so that the leap day is a year's last day. Five months from March on have 153 days, and so have the
 * next five, which lets (153 * months + 2) / 5 give the days before a month. */
enum { ERA_YEARS = 400, ERA_DAYS = 146097, DAYS_BEFORE_1970 = 719468, DAY_S = 86400 };

struct date date_of_days(int64_t days)
{
    const int64_t since_year_0 = days % ERA_DAYS + DAYS_BEFORE_1970;
    const int64_t era = days / ERA_DAYS + since_year_0 / ERA_DAYS;
    const int64_t day_of_era = since_year_0 % ERA_DAYS;
    /* Without the leap days of each 4, 100 and 400 years, every year has 365 days. */
    const int64_t year = (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    const int day_of_year = (int)(day_of_era - (365 * year + year / 4 - year / 100));
    const int since_march = (5 * day_of_year + 2) / 153;
    const int month = (since_march + 2) % 12 + 1;

    return (struct date){.year = (int)(era * ERA_YEARS + year + (month <= 2)),
                         .month = month,
                         .day = day_of_year - (153 * since_march + 2) / 5 + 1};
}

bool date_to_days(struct date date, int64_t *days)
{
    if (date.month < 1 || date.month > 12 || date.day < 1 || date.day > 31)
        return false;

    const int64_t era = date.year / ERA_YEARS - 2; /* so that `years` is positive */
    const int64_t years = date.year - era * ERA_YEARS - (date.month <= 2);
    const int64_t since_march = (date.month + 9) % 12;

    *days = era * ERA_DAYS + years * 365 + years / 4 - years / 100 + years / 400 +
            (153 * since_march + 2) / 5 + date.day - 1 - DAYS_BEFORE_1970;
    /* A day that the month lacks, such as February 30, comes back as a day of the next month. */
    return date.day <= 28 || date_of_days(*days).day == date.day;
}

/* ---- the parser ---- */

/* What each enum time_syntax accepts. */
static const struct rules {
    int digits_min; /* of the numbers from the month to the second */
    int second_max, offset_hours_max;
    size_t fraction_digits_max;
    bool allows_lower_case, allows_short_offset;
    bool needs_seconds; /* A timestamp needs a time of day, with its seconds. */
    bool may_end_anywhere;
} rules_of[] = {
    [TIME_SYNTAX_RFC_3339] = {.digits_min = 2,
                              .second_max = 59,
                              .offset_hours_max = 23,
                              .fraction_digits_max = 9,
                              .allows_lower_case = true,
                              .needs_seconds = true},
    [TIME_SYNTAX_TYPED] = {.digits_min = 1,
                           .second_max = 60,
                           .offset_hours_max = 18,
                           .fraction_digits_max = SIZE_MAX,
                           .allows_short_offset = true},
    [TIME_SYNTAX_PARTIAL] = {.digits_min = 2,
                             .second_max = 59,
                             .offset_hours_max = 18,
                             .fraction_digits_max = SIZE_MAX,
                             .allows_short_offset = true,
                             .may_end_anywhere = true},
};

struct parser {
    struct slice rest;
    const struct rules *rules;
};

static bool take_character(struct parser *p, char c)
{
    if (p->rest.len == 0 || p->rest.p[0] != c)
        return false;
    p->rest = slice_of(p->rest.p + 1, p->rest.len - 1);
    return true;
}

static bool take_letter(struct parser *p, char upper_case)
{
    return take_character(p, upper_case) ||
           (p->rules->allows_lower_case && take_character(p, (char)(upper_case - 'A' + 'a')));
}

/* Takes a decimal number of at most `max`. After a failure, nothing is taken and *out is unchanged. */
static bool take_number(struct parser *p, int digits_min, int digits_max, int max, int *out)
{
    int number = 0, n = 0;

    for (; n < digits_max && (size_t)n < p->rest.len && p->rest.p[n] >= '0' && p->rest.p[n] <= '9'; n++)
        number = number * 10 + (p->rest.p[n] - '0');
    if (n < digits_min || number > max)
        return false;
    p->rest = slice_of(p->rest.p + n, p->rest.len - (size_t)n);
    *out = number;
    return true;
}

static bool take_field(struct parser *p, int max, int *out)
{
    return take_number(p, p->rules->digits_min, 2, max, out);
}

/* Takes a dash and the month or the day. If the syntax lets the text end before the dash, *out keeps its
 * value. */
static bool take_date_field(struct parser *p, int max, int *out)
{
    if (p->rest.len == 0 && p->rules->may_end_anywhere)
        return true;
    return take_character(p, '-') && take_field(p, max, out);
}

static bool take_date(struct parser *p, int64_t *days)
{
    struct date date = {.month = 1, .day = 1};

    return take_number(p, 4, 4, 9999, &date.year) && take_date_field(p, 12, &date.month) &&
           take_date_field(p, 31, &date.day) && date_to_days(date, days);
}

static bool take_fraction(struct parser *p, int32_t *nanos)
{
    size_t n = 0;

    for (int digit, unit = NS_PER_S / 10; take_number(p, 1, 1, 9, &digit); unit /= 10, n++)
        *nanos += digit * unit;
    return n > 0 && n <= p->rules->fraction_digits_max;
}

/* Takes hh:mm, hh:mm:ss or hh:mm:ss.fraction, and adds that time of day to `out`. */
static bool take_time(struct parser *p, struct parsed_time *out)
{
    int hour = 0, minute = 0, second = 0;
    bool is_whole = take_field(p, 23, &hour) && take_character(p, ':') && take_field(p, 59, &minute);

    if (is_whole && take_character(p, ':'))
        is_whole = take_field(p, p->rules->second_max, &second) &&
                   (!take_character(p, '.') || take_fraction(p, &out->nanos));
    else if (p->rules->needs_seconds)
        is_whole = false;
    out->seconds += hour * 3600 + minute * 60 + second;
    return is_whole || p->rules->may_end_anywhere;
}

/* Takes Z or an offset such as +02:00, and converts `out` from that zone to UTC. */
static bool take_zone(struct parser *p, struct parsed_time *out)
{
    int sign;
    int hours;
    int minutes = 0;

    if (take_character(p, '-'))
        sign = -1;
    else if (take_character(p, '+'))
        sign = 1;
    else
        return take_letter(p, 'Z');
    if (!take_number(p, 2, 2, p->rules->offset_hours_max, &hours))
        return false;

    const bool has_colon = take_character(p, ':');

    if (!has_colon && !p->rules->allows_short_offset)
        return false;
    if ((has_colon || p->rest.len > 0) && !take_number(p, 2, 2, 59, &minutes))
        return false;
    out->seconds -= sign * (hours * 3600 + minutes * 60);
    return true;
}

bool date_parse(struct slice text, enum time_syntax syntax, int64_t *days)
{
    struct parser p = {text, &rules_of[syntax]};

    return take_date(&p, days) && p.rest.len == 0;
}

bool time_of_day_parse(struct slice text, enum time_syntax syntax, struct parsed_time *out)
{
    struct parser p = {text, &rules_of[syntax]};

    *out = (struct parsed_time){0};
    return take_time(&p, out) && p.rest.len == 0;
}

bool timestamp_parse(struct slice text, enum time_syntax syntax, struct parsed_time *out)
{
    struct parser p = {text, &rules_of[syntax]};
    int64_t days;

    if (!take_date(&p, &days))
        return false;
    *out = (struct parsed_time){.seconds = days * DAY_S};
    if (take_letter(&p, 'T') || take_character(&p, ' ')) {
        if (!take_time(&p, out))
            return false;
    } else if (p.rules->needs_seconds || (p.rules->may_end_anywhere && p.rest.len > 0)) {
        return false; /* Only TIME_SYNTAX_TYPED allows a zone without a time. */
    }
    out->has_zone = p.rest.len > 0;
    return !out->has_zone || (take_zone(&p, out) && p.rest.len == 0);
}
