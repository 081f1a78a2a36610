/* Tracks the stream time of a windowed aggregation or of a join of two streams. Stream time advances with the
 * records' timestamps, and decides when windows close and which rows are late.
 *
 * 1. Each partition has its own time, like a task of Kafka Streams: the newest timestamp that has come from
 *    that partition.
 * 2. `closed_ms` is the time of the slowest partition. `closed_ms` closes windows and frees state, and never
 *    goes back.
 * 3. A partition that has had no row for SQL_IDLE_MS counts as being only SQL_IDLE_MS behind the wall clock.
 *    So an idle partition keeps no window open for long. Yet another partition, whose timestamps lie in the
 *    future, can't close the idle partition's windows early.
 * 4. No stream time passes the wall clock. A timestamp that is more than a day ahead of the wall clock
 *    doesn't advance any time. */
#pragma once
#include "sql/flow/state.h"

enum { SQL_IDLE_MS = 10 * 1000 };

struct sql_partition_time {
    int64_t newest_ms;
    int64_t arrival_ms; /* the wall-clock time at which the partition's last row arrived */
};
struct sql_clock {
    int64_t closed_ms;
    int64_t newest_ms[2]; /* the newest timestamp on each side of a join */

    /* The query's state, in which the clock is stored; NULL if the query doesn't need this clock. */
    struct sql_state *state;
    uint8_t key[SQL_PREFIX_BYTES];
    VECTOR(struct sql_partition_time) partitions;
    int64_t arrival_ms;
    bool has_changed;
};

void sql_clock_load(struct sql_clock *c, struct sql_state *s, enum sql_space space, int join);
/* Advances the clock with a row's timestamp. Returns the stream time against which the caller decides whether
 * that row is late. */
int64_t sql_clock_observe(struct sql_clock *c, int32_t partition, int side, int64_t timestamp);

/* Makes the clock track at least this many partitions, so that windows also stay open for partitions that
 * haven't had a row yet.
 * This function, sql_clock_advance(), sql_clock_save() and sql_clock_drop() do nothing for a clock on which
 * sql_clock_load() wasn't called. */
void sql_clock_expect(struct sql_clock *c, int32_t partitions);
/* Recomputes `closed_ms`, the stream time up to which windows are closed. A partition that has had no row for
 * SQL_IDLE_MS counts as at most that far behind the wall clock. */
void sql_clock_advance(struct sql_clock *c);
void sql_clock_save(struct sql_clock *c);
void sql_clock_drop(struct sql_clock *c);
