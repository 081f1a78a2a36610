/* Time zones, read from the system's TZif files (RFC 8536). libc's functions aren't usable here, because they
 * have one zone for the whole process.
 *
 * Memory: zones are allocated in the arena of their `struct sql_time_zones`, which reads each file only once.
 * Always: a NULL zone means UTC. */
#pragma once
#include "sql/types/value.h"

/* A cache of the zones that were loaded. To initialize it, set `arena` and zero the rest. It needs no
 * cleanup. */
struct sql_time_zones {
    struct arena *arena;
    VECTOR(const struct sql_time_zone *);
};

/* Finds a zone by a name such as Europe/London, UTC, +02:00, GMT-5 or PST. */
const struct sql_time_zone *sql_time_zone_find(struct sql_time_zones *zones, struct slice name,
                                               struct sql_error *e);
const char *sql_time_zone_name(const struct sql_time_zone *zone);

struct sql_time_offset {
    int seconds; /* east of Greenwich */
    const char *abbreviation;
};
struct sql_time_offset sql_time_zone_offset(const struct sql_time_zone *zone, int64_t utc_seconds);
/* Returns the zone's offset from UTC, in seconds, when the zone's clocks show `local_seconds`. If a change of
 * the clocks skips or repeats that time, returns the offset before the change. */
int sql_time_zone_local_offset(const struct sql_time_zone *zone, int64_t local_seconds);

/* Parses an offset such as +2, -08, +0530 or +05:30:15, and removes it from the front of `rest`. */
bool sql_time_offset_take(struct slice *rest, int *seconds);

/* Returns the day of the week for a number of days since 1970. 0 is Sunday. */
static inline int sql_weekday(int64_t days)
{
    return (int)((days % 7 + 11) % 7);
}
