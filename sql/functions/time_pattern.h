/* Prints and parses times by the patterns of Java's DateTimeFormatter, such as yyyy-MM-dd'T'HH:mm:ssX, in
 * English.
 *
 * Memory: a compiled pattern is allocated in the arena that was given for it, and never changes.
 * Always: times are milliseconds since 1970, and a NULL zone means UTC. No error message contains a row's
 *         data. */
#pragma once
#include "sql/functions/time_zone.h"

struct sql_time_pattern;
const struct sql_time_pattern *sql_time_pattern_compile(struct arena *a, struct slice text,
                                                        struct sql_error *e);

/* Appends the time `ms` to `out`. `kind` is SQL_TIMESTAMP, SQL_DATE or SQL_TIME. For a date, a pattern with
 * fields of the time of day is an error, and vice versa. */
bool sql_time_pattern_format(const struct sql_time_pattern *pattern, enum sql_kind kind, int64_t ms,
                             const struct sql_time_zone *zone, struct bytes *out, struct sql_error *e);
/* Parses `text` into *ms. Fields that the pattern lacks are those of 1970-01-01 00:00. A zone in the text
 * overrides `zone`, and is looked up in `zones`.
 * A DATE is parsed as by Java's older SimpleDateFormat: numbers may be shorter than the pattern, more text
 * may follow, and yy means 1950 to 2049. */
bool sql_time_pattern_parse(const struct sql_time_pattern *pattern, enum sql_kind kind, struct slice text,
                            struct sql_time_zones *zones, const struct sql_time_zone *zone, int64_t *ms,
                            struct sql_error *e);
