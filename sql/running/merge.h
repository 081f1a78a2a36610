/* Reads all partitions of a query's inputs, and returns their rows by ROWTIME.
 *
 * Order:  each partition keeps its order. Of the partitions' next rows the earliest comes first, and a table's before a stream's.
 * Always: a record is returned only after the ends of all partitions were looked up while it existed. The merge waits for each partition
 *         that has unread records before that end, and for no other. So the order doesn't depend on which broker responds first.
 * Memory: a partition that is ahead of the others is paused once it has filled its share of a fixed buffer. */
#pragma once
#include "sql/flow/flow.h"

/* How far the rows of a partition have been returned. */
struct sql_position {
    int64_t next_offset;
    int64_t last_offset; /* of the last record; -1: none */
    uint64_t last_hash;
};
struct sql_positions { /* by partition */
    VECTOR(struct sql_position);
};
uint64_t sql_record_hash(const struct sql_record *record);

/* True if an error of codec.h is about one record, and not about the registry. A record may name a schema that is denied. */
static inline bool sql_is_misfit(const struct sql_error *e)
{
    return !e->retriable && !e->interrupted;
}

struct sql_merge;
/* `starts` has the positions of each input. Further partitions, also future ones, are read from their start. */
struct sql_merge *sql_merge_open(struct sql_cluster *c, const struct sql_plan *plan,
                                 const struct sql_positions *starts, struct sql_error *e);
void sql_merge_close(struct sql_merge *m); /* NULL is fine */

struct sql_merged {
    struct sql_arrival arrival;
    const char *topic;
    const struct sql_record *record;
    const char *misfit;               /* why the record gives no row; NULL: it gives one */
    struct sql_unknown_field unknown; /* one that the row lacks */
};
/* Returns RECORD, which is valid until the next call; WAIT while a partition is awaited; CAUGHT_UP at the ends that were last looked up; or
 * FAILED. It may be called again after a retriable error. */
enum sql_read sql_merge_next(struct sql_merge *m, const struct sql_merged **out, struct sql_error *e);
/* Looks for new partitions and ends. Call it every few seconds. */
bool sql_merge_refresh(struct sql_merge *m, struct sql_error *e);

struct sql_positions sql_merge_positions(const struct sql_merge *m, struct arena *a, int input);
int64_t sql_merge_lag(const struct sql_merge *m);
/* A wall time: the input's records that were committed before it have all been returned. 0: none is known yet. */
int64_t sql_merge_complete_ms(const struct sql_merge *m, int input);
