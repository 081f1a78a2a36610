/* Reads a topic without end, also the partitions that are added later, and knows whether it has caught up.
 *
 * Order:  set the first fields, and call sql_tail_refresh() to start. Call it again from time to time. */
#pragma once
#include "tools/sql/tables/scan.h"

/* How far a partition has been read. */
struct sql_position {
    int64_t next_offset; /* -1: the query doesn't read this partition */
    int64_t last_offset; /* of the last record that was read; -1: none */
    uint64_t last_hash;  /* sql_record_hash() of that record */
};
struct sql_positions {
    VECTOR(struct sql_position); /* by partition */
};
uint64_t sql_record_hash(const struct sql_record *record);

struct sql_tail {
    struct sql_database *database;
    const char *topic;
    struct sql_bounds bounds;       /* they choose the partitions, and where each begins */
    bool from_end;                  /* skip the records that the topic has at the start */
    struct sql_positions positions; /* in the heap; they may come from an earlier run */

    /* ---- tail.c's own ---- */
    struct sql_reader *reader;
    int32_t partitions; /* that the topic had when the reader was opened */
    int64_t *ends;      /* of those partitions */
    int64_t lag;
};

/* Looks for new partitions. If there are any, or with `find_ends`, it also finds the ends of all partitions. It fails if the topic is
 * gone. After a retriable error the tail reads on as before. */
bool sql_tail_refresh(struct sql_tail *t, bool find_ends, struct sql_error *e);
/* The number of offsets that are left before the ends that were found last. */
int64_t sql_tail_lag(const struct sql_tail *t);
/* As sql_reader_next(), but it returns only RECORD, WAIT and FAILED. It also gives the record after sql_scan_decode(). */
enum sql_read sql_tail_next(struct sql_tail *t, struct sql_record *out, struct sql_record *decoded,
                            struct sql_error *e);
void sql_tail_close(struct sql_tail *t);
