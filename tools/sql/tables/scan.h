/* Turns a query's conditions into ranges of offsets, and reads such ranges. */
#pragma once
#include "tools/sql/tables/database.h"

/* The records that may satisfy some conditions. The limits are included. Timestamps aren't ordered, so they have no upper limit. */
struct sql_bounds {
    struct sql_interval {
        int64_t min, max;
    } partition, offset;
    int64_t timestamp_min;
    uint64_t skipped[64]; /* a bit for each of the first partitions: `partition IN (…)` doesn't name it */
};
#define SQL_NO_BOUNDS ((struct sql_bounds){.partition.max = INT64_MAX, .offset.max = INT64_MAX})

/* Adds the condition `column op value`, where `op` is an SQLITE_INDEX_CONSTRAINT. A condition that limits nothing is ignored. */
void sql_bounds_add(struct sql_bounds *b, int column, int op, sqlite3_value *value);
/* Adds `column IN list`, for a list from sqlite3_vtab_in(). */
void sql_bounds_add_list(struct sql_bounds *b, int column, sqlite3_value *list);
bool sql_bounds_contain(const struct sql_bounds *outer, const struct sql_bounds *inner);
bool sql_bounds_have_partition(const struct sql_bounds *b, int32_t partition);

/* One range for each partition of a topic, in their order. */
struct sql_ranges {
    const char *topic;
    struct sql_range *v; /* in d->arena */
    int32_t n;
};
/* Finds all committed records that the topic has now. */
bool sql_ranges_find(struct sql_database *d, const char *topic, struct sql_ranges *out, struct sql_error *e);
/* Shrinks each range. One that has only records before the bounds becomes empty at its end. */
bool sql_ranges_narrow(struct sql_database *d, struct sql_ranges *ranges, const struct sql_bounds *bounds,
                       struct sql_error *e);
struct sql_ranges sql_ranges_copy(struct sql_database *d, const struct sql_ranges *ranges);
int64_t sql_ranges_size(const struct sql_ranges *ranges); /* the number of offsets */

/* Opens a reader. *out is NULL if all ranges are empty. */
bool sql_scan_open(struct sql_database *d, const struct sql_ranges *ranges, struct sql_reader **out,
                   struct sql_error *e);
/* Decodes the reader's last record, unless d->is_raw. Returns RECORD or FAILED. */
enum sql_read sql_scan_decode(struct sql_database *d, struct sql_reader *reader, struct sql_record *record,
                              struct sql_error *e);
/* Waits for the next record, decodes it, and reports the progress. Returns RECORD, END or FAILED. */
enum sql_read sql_scan_next(struct sql_database *d, struct sql_reader *reader, struct sql_record *out,
                            struct sql_error *e);
