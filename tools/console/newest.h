/* Finds the newest records of some partitions, for `weir consume --last N`.
 *
 * Subtracting N from the end offset doesn't work: compaction leaves gaps, and transaction markers and aborted
 * records take offsets too. So the partitions are read backwards, in steps. Each step reads a wider
 * *window* (a range of offsets) of those partitions whose older records could still be among the newest.
 *
 *     while (newest_next_windows(&n))
 *         for each partition, for each record in its window:
 *             newest_add(&n, …);
 *     n.records has the result
 *
 * Order:  by timestamp, but each partition keeps the order of its offsets. To that end, timestamps are
 *         adjusted in two steps. First, a record counts as no older than the records in the NEWEST_LOOK_BACK
 *         offsets before it, so that a late record doesn't hide those. Then a record counts as no newer than
 *         the records after it. Without the limit of NEWEST_LOOK_BACK, one timestamp from the future would
 *         make its whole partition the newest.
 * Loop:   any.
 * Memory: from the heap, until newest_drop(). Texts are copied. */
#pragma once
#include "base/containers/vector.h"

enum { NEWEST_LOOK_BACK = 16 };

struct newest_record {
    int part; /* the index of the record's partition in `newest.parts` */
    int64_t offset, time_ms;
    struct slice text;
};

struct newest_part {
    int64_t from, to; /* the offsets to read in this step: from <= offset < to; the range may be empty */
    /* private */
    /* No record before this offset can be among the newest N records that are searched for. */
    int64_t begin;
    int64_t first;     /* records of this step before this offset are read only for their timestamps */
    int64_t oldest_ms; /* the oldest timestamp in the ranges that earlier steps have read */
    VECTOR(struct newest_record) window;
    /* The last records that this step has read, with their original timestamps and without their texts. */
    VECTOR(struct newest_record) recent;
};

struct newest {
    VECTOR(struct newest_part) parts;
    /* The newest records found so far: at most `wanted`, the oldest first. */
    VECTOR(struct newest_record) records;
    /* private */
    struct heap *heap;
    int wanted;
    int64_t width; /* how many offsets a step reads of each partition; 0 before the first step */
};

/* Begins a search for the newest `wanted` records. `wanted` must be above 0. */
void newest_init(struct newest *n, struct heap *heap, int wanted);
void newest_drop(struct newest *n);
/* Before the first step: adds a partition that has the offsets from `begin` to before `end`. Neither is
 * negative. */
void newest_add_partition(struct newest *n, int64_t begin, int64_t end);
/* Chooses the range of offsets to read next in each partition. Returns false if all ranges are empty; the
 * result is then complete. */
bool newest_next_windows(struct newest *n);
/* Adds the next record that the caller has read from a partition's range in this step. */
void newest_add(struct newest *n, struct newest_record record);
