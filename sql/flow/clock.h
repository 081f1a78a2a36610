/* The stream time of a window or of a join of streams.
 *
 * 1. Each partition has its own time, as a task of Kafka Streams has: the newest timestamp that has come from it.
 * 2. `closed_ms` is the time of the slowest partition. It closes windows and frees state, and never goes back.
 * 3. A partition that has had no row for SQL_IDLE_MS counts as only that far behind the real time. So it keeps nothing open for long,
 *    and yet a partition with dates in the future closes nothing for it.
 * 4. No time passes the real time. A timestamp that is more than a day ahead of that moves no time at all. */
#pragma once
#include "sql/flow/state.h"

enum { SQL_IDLE_MS = 10 * 1000 };

struct sql_partition_time {
    int64_t newest_ms;
    int64_t arrival_ms; /* the real time of its last row */
};
struct sql_clock {
    int64_t closed_ms;
    int64_t newest_ms[2]; /* of each side of a join */

    struct sql_state *state; /* NULL: the flow doesn't need this clock */
    uint8_t key[SQL_PREFIX_BYTES];
    VECTOR(struct sql_partition_time) partitions;
    int64_t arrival_ms;
    bool has_changed;
};

void sql_clock_load(struct sql_clock *c, struct sql_state *s, enum sql_space space, int join);
/* Returns the time by which this row is late or not. */
int64_t sql_clock_observe(struct sql_clock *c, int32_t partition, int side, int64_t timestamp);

/* These functions do nothing for a clock that isn't loaded. */
void sql_clock_expect(struct sql_clock *c, int32_t partitions);
void sql_clock_advance(struct sql_clock *c); /* notices idle partitions */
void sql_clock_save(struct sql_clock *c);
void sql_clock_drop(struct sql_clock *c);
