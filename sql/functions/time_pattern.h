/* Prints and parses times by the patterns of Java's DateTimeFormatter, such as yyyy-MM-dd'T'HH:mm:ssX, in English.
 *
 * Memory: a pattern lies in the arena that it was compiled into, and never changes.
 * Always: times are milliseconds since 1970, and a zone that is NULL is UTC. No message has a value. */
#pragma once
#include "sql/functions/time_zone.h"

struct sql_time_pattern;
const struct sql_time_pattern *sql_time_pattern_compile(struct arena *a, struct slice text,
                                                        struct sql_error *e);

/* `kind` is SQL_TIMESTAMP, or else SQL_DATE or SQL_TIME, which refuse each other's fields. */
bool sql_time_pattern_format(const struct sql_time_pattern *pattern, enum sql_kind kind, int64_t ms,
                             const struct sql_time_zone *zone, struct bytes *out, struct sql_error *e);
/* Missing fields are those of 1970-01-01 00:00. A zone in the text counts instead of `zone`, and is looked up in `zones`.
 * A DATE is read as by the older SimpleDateFormat: numbers may be shorter, more text may follow, and yy means 1950 to 2049. */
bool sql_time_pattern_parse(const struct sql_time_pattern *pattern, enum sql_kind kind, struct slice text,
                            struct sql_time_zones *zones, const struct sql_time_zone *zone, int64_t *ms,
                            struct sql_error *e);
