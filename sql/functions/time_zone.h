/* Time zones, from the system's TZif files (RFC 8536). libc's functions can't serve: they have one zone for the whole process.
 *
 * Memory: zones lie in the arena of their `struct sql_time_zones`, which reads each file once.
 * Always: a zone that is NULL is UTC. */
#pragma once
#include "sql/types/value.h"

/* Set `arena`, and zero the rest. There is nothing to drop. */
struct sql_time_zones {
    struct arena *arena;
    VECTOR(const struct sql_time_zone *);
};

/* `name` is like Europe/London, UTC, +02:00, GMT-5 or PST. */
const struct sql_time_zone *sql_time_zone_find(struct sql_time_zones *zones, struct slice name,
                                               struct sql_error *e);
const char *sql_time_zone_name(const struct sql_time_zone *zone);

struct sql_time_offset {
    int seconds; /* east of Greenwich */
    const char *abbreviation;
};
struct sql_time_offset sql_time_zone_offset(const struct sql_time_zone *zone, int64_t utc_seconds);
/* The offset when the zone's clocks show this time. If they skip or repeat it, that is the offset before the change. */
int sql_time_zone_local_offset(const struct sql_time_zone *zone, int64_t local_seconds);

/* Takes an offset such as +2, -08, +0530 or +05:30:15 from `rest`. */
bool sql_time_offset_take(struct slice *rest, int *seconds);

/* 0 is Sunday. */
static inline int sql_weekday(int64_t days)
{
    return (int)((days % 7 + 11) % 7);
}
