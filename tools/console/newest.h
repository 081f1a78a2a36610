/* Finds the newest records of some partitions, for `weir consume --last N`.
 *
 * Offsets can't be counted back: compaction leaves gaps, and transaction markers and aborted records take offsets too. So the partitions
 * are read backwards, in rounds. Each round reads a wider window of those partitions whose older records could still be among the newest.
 *
 *     while (newest_next_round(&n))
 *         for each partition, for each record in its window:
 *             newest_add(&n, …);
 *     n.records has the result
 *
 * Order:  by timestamp, but each partition keeps the order of its offsets. A record counts as no older than those in the
 *         NEWEST_LOOK_BACK offsets before it, so that a late one doesn't hide them, and then as no newer than those after it.
 *         Without that limit, one timestamp from the future would put its whole partition first.
 * Loop:   any.
 * Memory: from the heap, until newest_drop(). Texts are copied. */
#pragma once
#include "base/containers/vector.h"

enum { NEWEST_LOOK_BACK = 16 };

struct newest_record {
    int part; /* an index of `parts` */
    int64_t offset, time_ms;
    struct slice text;
};

struct newest_part {
    int64_t from, to; /* the window of this round: from <= offset < to; it may be empty */
    /* private */
    int64_t begin;     /* no record before this offset can be among the newest */
    int64_t first;     /* the records of the window before this offset only lend their timestamps */
    int64_t oldest_ms; /* of the earlier windows */
    VECTOR(struct newest_record) window;
    /* The last ones of the window, with their own timestamps and no texts. */
    VECTOR(struct newest_record) recent;
};

struct newest {
    VECTOR(struct newest_part) parts;
    VECTOR(struct newest_record) records; /* at most `wanted`, the oldest first */
    /* private */
    struct heap *heap;
    int wanted;
    int64_t width; /* of the windows; 0: no round has begun */
};

void newest_init(struct newest *n, struct heap *heap, int wanted); /* wanted > 0 */
void newest_drop(struct newest *n);
/* Before the first round: adds a partition that has the offsets from `begin` to before `end`. Neither is negative. */
void newest_add_partition(struct newest *n, int64_t begin, int64_t end);
/* Chooses the next windows. Returns false if all are empty: the result is complete. */
bool newest_next_round(struct newest *n);
/* Adds the next record of a partition's window. */
void newest_add(struct newest *n, struct newest_record record);
