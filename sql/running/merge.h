/* Reads all partitions of a continuous query's input topics, and merges their rows in the order of their
 * timestamps (ROWTIME).
 *
 * Order:  each partition keeps its own order. Among the partitions' next rows, the earliest comes first. At
 *         equal times, a table's row comes before a stream's row.
 * Always: a record is returned only after the end offsets of all partitions were looked up at a time when the
 *         record existed. The merge waits for each partition that has unread records before that end offset,
 *         and for no other partition. So the order doesn't depend on which broker responds first.
 * Memory: a partition that is ahead of the others is paused once it has filled its share of a fixed
 *         buffer. */
#pragma once
#include "sql/flow/flow.h"

/* How far the merge has returned the rows of one partition. */
struct sql_position {
    int64_t next_offset;
    int64_t last_offset; /* the offset of the last record that was returned; -1 if there was none */
    uint64_t last_hash;
};
struct sql_positions { /* indexed by partition */
    VECTOR(struct sql_position);
};
uint64_t sql_record_hash(const struct sql_record *record);

/* Returns true if an error from codec.h means that one record can't be decoded, and false if the registry has
 * failed or the query is interrupted. A record that names a schema which the user may not read counts as
 * undecodable. */
static inline bool sql_is_misfit(const struct sql_error *e)
{
    return !e->retriable && !e->interrupted;
}

struct sql_merge;
/* Opens a merge, which reads all partitions of the query's input topics in the order of their timestamps.
 * `starts` has, for each input, the offsets at which to begin. Partitions that `starts` lacks, including
 * those that are added later, are read from their start. */
struct sql_merge *sql_merge_open(struct sql_cluster *c, const struct sql_plan *plan,
                                 const struct sql_positions *starts, struct sql_error *e);
void sql_merge_close(struct sql_merge *m); /* Frees the merge. `m` may be NULL. */

struct sql_merged {
    struct sql_arrival arrival;
    const char *topic;
    const struct sql_record *record;
    /* Why the record couldn't be decoded into a row; NULL if it gives a row. */
    const char *misfit;
    struct sql_unknown_field unknown; /* a field of the record for which the row has no column */
};
/* Gets the next record in the order of time. Returns one of:
 * - SQL_READ_RECORD: *out is valid until the next call;
 * - SQL_READ_WAIT: the merge waits for some partition's records;
 * - SQL_READ_CAUGHT_UP: all partitions are at the end offsets that were last looked up;
 * - SQL_READ_FAILED: after a retriable error, the function may be called again. */
enum sql_read sql_merge_next(struct sql_merge *m, const struct sql_merged **out, struct sql_error *e);
/* Looks up new partitions and the current end offsets. Call it every few seconds. */
bool sql_merge_refresh(struct sql_merge *m, struct sql_error *e);

struct sql_positions sql_merge_positions(const struct sql_merge *m, struct arena *a, int input);
int64_t sql_merge_lag(const struct sql_merge *m);
/* Returns a wall-clock time such that the merge has returned all records of this input that were committed
 * before that time. Returns 0 if no such time is known yet. */
int64_t sql_merge_complete_ms(const struct sql_merge *m, int input);
