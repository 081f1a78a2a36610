/* Reads TZif files: a list of the changes of a zone's offset, and a POSIX rule such as
 * CET-1CEST,M3.5.0,M10.5.0/3 for the years after it. */
#include "sql/functions/time_zone.h"
#include "sql/functions/builtin.h"
#include "sql/types/calendar.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define ZONE_DIRECTORY "/usr/share/zoneinfo/"
#define LETTERS        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

enum {
    HOUR = 3600,
    DAY = 24 * HOUR,
    NAME_SIZE = 64,
    FILE_BYTES_MAX = 16384,
    ZONES_MAX = 2000,
    HEADER_BYTES = 44,
    TYPE_BYTES = 6
};

/* When summer time begins or ends: on the `week`th such weekday of the month, at `seconds` after midnight.
 * The week 5 is the last one, and the weekday 0 is Sunday. */
struct yearly_change {
    int month, week, weekday, seconds;
};

struct sql_time_zone {
    const char *asked_as, *name;  /* such as PST, and America/Los_Angeles */
    struct sql_time_offset first; /* the offset before the first change */
    VECTOR(struct change {
        int64_t at;
        struct sql_time_offset to;
    })
    changes;
    /* The rule for the times after the last change. summer.abbreviation is NULL if there is no summer
     * time. */
    struct sql_time_offset standard, summer;
    struct yearly_change summer_start, summer_end;
};

/* As in Java, an abbreviation stands for a place, with its summer and winter. */
static const struct {
    const char *abbreviations, *name;
} places[] = {
    {"EST EDT", "America/New_York"},
    {"CST CDT", "America/Chicago"},
    {"MST MDT", "America/Denver"},
    {"PST PDT", "America/Los_Angeles"},
    {"AKST AKDT", "America/Anchorage"},
    {"HST", "Pacific/Honolulu"},
    {"BST", "Europe/London"},
    {"WET WEST", "Europe/Lisbon"},
    {"CET CEST", "Europe/Paris"},
    {"EET EEST", "Europe/Athens"},
    {"MSK", "Europe/Moscow"},
    {"JST", "Asia/Tokyo"},
    {"KST", "Asia/Seoul"},
    {"AEST AEDT", "Australia/Sydney"},
    {"NZST NZDT", "Pacific/Auckland"},
};

static bool take_number(struct slice *rest, size_t digits_max, int *number)
{
    size_t n = 0;

    for (*number = 0; n < digits_max && n < rest->len && isdigit(rest->p[n]); n++)
        *number = *number * 10 + rest->p[n] - '0';
    *rest = sql_slice_from(*rest, n);
    return n > 0;
}

/* Takes hours with an optional sign, and then perhaps minutes and seconds, as in -8, 0530 or 2:30:15. */
static bool take_clock(struct slice *rest, size_t hour_digits, int *seconds)
{
    const int sign = !sql_slice_take(rest, "+") && sql_slice_take(rest, "-") ? -1 : 1;
    int number;

    if (!take_number(rest, hour_digits, &number))
        return false;
    *seconds = sign * number * HOUR;
    for (int unit = 60; unit > 0; unit /= 60) {
        struct slice ahead = *rest;

        sql_slice_take(&ahead, ":");
        if (ahead.len < 2 || !isdigit(ahead.p[1]) || !take_number(&ahead, 2, &number) || number > 59)
            break;
        *seconds += sign * number * unit;
        *rest = ahead;
    }
    return true;
}

bool sql_time_offset_take(struct slice *rest, int *seconds)
{
    return rest->len && !isdigit(rest->p[0]) && take_clock(rest, 2, seconds) && abs(*seconds) <= 18 * HOUR;
}

/* ---- reading a file ---- */

/* Takes an abbreviation and its offset from a POSIX rule, as in CET-1 or <+03>-3. POSIX counts offsets
 * westwards. A missing offset is `by_default`. A NUL must follow `rest`. */
static struct sql_time_offset take_rule_offset(struct arena *a, struct slice *rest, int by_default)
{
    const char *alphabet = sql_slice_take(rest, "<") ? LETTERS "+-0123456789" : LETTERS;
    const struct slice abbreviation = slice_head(*rest, strspn((const char *)rest->p, alphabet));
    int west;

    *rest = sql_slice_from(*rest, abbreviation.len);
    sql_slice_take(rest, ">");
    return (struct sql_time_offset){take_clock(rest, 2, &west) ? -west : by_default,
                                    arena_str(a, abbreviation)};
}

/* Takes a change such as ,M10.5.0/3, which means the last Sunday of October at 03:00. */
static bool take_yearly_change(struct slice *rest, struct yearly_change *out)
{
    out->seconds = 2 * HOUR;
    return sql_slice_take(rest, ",M") && take_number(rest, 2, &out->month) && out->month >= 1 &&
           out->month <= 12 && sql_slice_take(rest, ".") && take_number(rest, 1, &out->week) &&
           sql_slice_take(rest, ".") && take_number(rest, 1, &out->weekday) &&
           (!sql_slice_take(rest, "/") || take_clock(rest, 3, &out->seconds));
}

static bool read_rule(struct arena *a, struct slice footer, struct sql_time_zone *zone)
{
    const char *text = arena_str(a, slice_trim(footer));
    struct slice rest = SLICE(text);

    if (rest.len == 0)
        return false;
    zone->standard = take_rule_offset(a, &rest, 0);
    if (rest.len == 0)
        return true;
    zone->summer = take_rule_offset(a, &rest, zone->standard.seconds + HOUR);
    return take_yearly_change(&rest, &zone->summer_start) && take_yearly_change(&rest, &zone->summer_end);
}

static uint64_t big_endian(const uint8_t *p, int n)
{
    return n ? big_endian(p, n - 1) << 8 | p[n - 1] : 0;
}

/* The arrays of a data block in a TZif file. A "type" is an offset with the index of its abbreviation in
 * `letters`. */
struct block {
    uint64_t n_changes, n_types, n_letters;
    const uint8_t *times, *type_indexes, *types, *letters;
};

/* Takes a header and its data block, whose times have `time_bytes` each. Files with leap seconds are
 * refused. */
static bool take_block(struct slice *rest, size_t time_bytes, struct block *b)
{
    enum { UT_FLAGS, STANDARD_FLAGS, LEAP_SECONDS, CHANGES, TYPES, CHARACTERS, COUNTS };
    uint64_t n[COUNTS];

    if (rest->len < HEADER_BYTES || !slice_starts_with(*rest, "TZif"))
        return false;
    for (int i = 0; i < COUNTS; i++)
        n[i] = big_endian(rest->p + HEADER_BYTES - 4 * (COUNTS - i), 4);
    const uint64_t size = HEADER_BYTES + n[CHANGES] * (time_bytes + 1) + n[TYPES] * TYPE_BYTES +
                          n[CHARACTERS] + n[STANDARD_FLAGS] + n[UT_FLAGS];

    if (size > rest->len || n[LEAP_SECONDS] > 0)
        return false;
    *b = (struct block){n[CHANGES], n[TYPES], n[CHARACTERS], .times = rest->p + HEADER_BYTES};
    b->type_indexes = b->times + b->n_changes * time_bytes;
    b->types = b->type_indexes + b->n_changes;
    b->letters = b->types + b->n_types * TYPE_BYTES;
    *rest = sql_slice_from(*rest, size);
    return true;
}

static bool read_type(const struct block *b, const char *letters, size_t index, struct sql_time_offset *out)
{
    if (index >= b->n_types || b->types[index * TYPE_BYTES + 5] >= b->n_letters)
        return false;
    out->seconds = (int32_t)big_endian(&b->types[index * TYPE_BYTES], 4);
    out->abbreviation = letters + b->types[index * TYPE_BYTES + 5];
    return out->seconds > -DAY && out->seconds < DAY;
}

/* Returns true if the name can be that of a zone's file. It has no dots, so it can't leave the directory. */
static bool is_zone_name(const char *name)
{
    return name[0] >= 'A' && name[0] <= 'Z' && !name[strspn(name, LETTERS "0123456789/_+-")] &&
           !strstr(name, "//");
}

/* Fills `zone` from the file that zone->name names. */
static bool read_file(struct arena *a, struct sql_time_zone *zone)
{
    char path[sizeof(ZONE_DIRECTORY) + NAME_SIZE];
    uint8_t content[FILE_BYTES_MAX];
    struct block b;

    if (!is_zone_name(zone->name))
        return false;
    snprintf(path, sizeof(path), ZONE_DIRECTORY "%s", zone->name);
    FILE *file = fopen(path, "re");

    if (!file)
        return false;
    struct slice rest = slice_of(content, fread(content, 1, sizeof(content), file));

    fclose(file);
    /* The first block has times of 32 bits for old readers, and is skipped. */
    if (!take_block(&rest, 4, &b) || !take_block(&rest, 8, &b))
        return false;
    const char *letters = arena_str(a, slice_of(b.letters, b.n_letters));

    for (size_t i = 0; i < b.n_changes; i++) {
        struct change *change = vector_add(a, &zone->changes);

        change->at = (int64_t)big_endian(b.times + 8 * i, 8);
        if (!read_type(&b, letters, b.type_indexes[i], &change->to))
            return false;
    }
    return read_type(&b, letters, 0, &zone->first) && read_rule(a, rest, zone);
}

/* ---- finding a zone ---- */

/* Fills `zone` if the name is a fixed offset, such as UTC, Z, +02:00 or GMT-5. */
static bool read_fixed_zone(struct arena *a, struct slice name, struct sql_time_zone *zone)
{
    const bool has_prefix =
        sql_slice_take(&name, "UTC") || sql_slice_take(&name, "GMT") || sql_slice_take(&name, "UT");
    const bool is_utc = slice_is(name, has_prefix ? "" : "Z");

    if (!is_utc && (!sql_time_offset_take(&name, &zone->standard.seconds) || name.len))
        return false;
    zone->standard.abbreviation = arena_str(a, SLICE(zone->name));
    return true;
}

/* Loads a zone into the cache, and returns it. Returns NULL if there is no such zone. */
static const struct sql_time_zone *add_zone(struct sql_time_zones *zones, struct slice name)
{
    char text[NAME_SIZE] = "";
    struct sql_time_zone zone = {.name = text};
    struct arena a;

    if (name.len == 0 || name.len >= NAME_SIZE || memchr(name.p, 0, name.len))
        return NULL;
    slice_copy_to(text, name);
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++)
        if (sql_word_index(name, places[i].abbreviations) >= 0)
            zone.name = places[i].name;
    /* The zone is built in an arena of its own, because a failure may repeat for each row, and must leave no
     * memory behind. */
    arena_init(&a, zones->arena->heap, SIZE_MAX);
    const bool found = read_fixed_zone(&a, name, &zone) || read_file(&a, &zone);

    if (found) {
        zone.asked_as = arena_str(&a, name);
        zone.name = arena_str(&a, SLICE(zone.name));
        *vector_add(zones->arena, zones) = memcpy(arena_alloc(&a, sizeof(zone)), &zone, sizeof(zone));
        arena_take(zones->arena, &a);
    }
    arena_drop(&a);
    return found ? zones->v[zones->n - 1] : NULL;
}

const struct sql_time_zone *sql_time_zone_find(struct sql_time_zones *zones, struct slice name,
                                               struct sql_error *e)
{
    each_value (known, *zones)
        if (slice_is(name, known->asked_as))
            return known;
    if (zones->n == ZONES_MAX) {
        sql_fail(e, "a query can use at most %d time zones", ZONES_MAX);
        return NULL;
    }
    const struct sql_time_zone *zone = add_zone(zones, name);

    if (!zone)
        sql_fail(e, "the time zone is unknown. Use one like 'UTC', '+02:00' or 'Europe/London'; names need "
                    "the package tzdata");
    return zone;
}

const char *sql_time_zone_name(const struct sql_time_zone *zone)
{
    return zone ? zone->name : "UTC";
}

/* ---- offsets ---- */

/* Returns the seconds since 1970 that the local clocks show when the change happens in this year. */
static int64_t local_time_of_change(struct yearly_change change, int year)
{
    int64_t first = 0;

    date_to_days((struct date){year, change.month, 1}, &first);
    int64_t day = first + (change.weekday - sql_weekday(first) + 7) % 7 + 7 * (change.week - 1);

    if (date_of_days(day).month != change.month) /* The month has no fifth such weekday. */
        day -= 7;
    return day * DAY + change.seconds;
}

static bool is_summer(const struct sql_time_zone *zone, int64_t at)
{
    const int year = date_of_days(at / DAY).year;
    const int64_t start = local_time_of_change(zone->summer_start, year) - zone->standard.seconds;
    const int64_t end = local_time_of_change(zone->summer_end, year) - zone->summer.seconds;

    if (start < end)
        return at >= start && at < end;
    return at >= start || at < end; /* In the southern hemisphere, summer spans the new year. */
}

struct sql_time_offset sql_time_zone_offset(const struct sql_time_zone *zone, int64_t utc_seconds)
{
    int passed = 0; /* how many changes have happened by then */

    if (!zone)
        return (struct sql_time_offset){0, "UTC"};
    for (int high = zone->changes.n; passed < high;) {
        const int middle = (passed + high) / 2;

        if (zone->changes.v[middle].at <= utc_seconds)
            passed = middle + 1;
        else
            high = middle;
    }
    if (passed < zone->changes.n)
        return passed ? zone->changes.v[passed - 1].to : zone->first;
    return zone->summer.abbreviation && is_summer(zone, utc_seconds) ? zone->summer : zone->standard;
}

/* Tries the offset of a day earlier, and then the offset to which that leads. The second counts only if it is
 * consistent with itself, which it isn't for a time that the clocks skip. */
int sql_time_zone_local_offset(const struct sql_time_zone *zone, int64_t local_seconds)
{
    const int before = sql_time_zone_offset(zone, local_seconds - DAY).seconds;
    const int after = sql_time_zone_offset(zone, local_seconds - before).seconds;

    return sql_time_zone_offset(zone, local_seconds - after).seconds == after ? after : before;
}
