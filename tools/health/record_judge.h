/* Checks whether a partition has kept the records that were written to it: each one once, in the order of writing, at the
 * offset that the broker has acknowledged. Records are numbered from 0 on in the order of writing.
 *
 * Loop:   any: it does no I/O.
 * Memory: 16 bytes for each record, and the first JUDGE_FAULTS_MAX faults of each kind; further faults are only counted. */
#pragma once
#include "base/mem.h"

enum { JUDGE_FAULTS_MAX = 10 };
enum record_fault { RECORD_LOST, RECORD_DUPLICATE, RECORD_REORDERED, RECORD_FOREIGN, RECORD_FAULTS };

struct fault {
    enum record_fault kind;
    int32_t partition;
    int64_t record; /* its number; -1: RECORD_FOREIGN */
    int64_t offset; /* where it was found, or should have been */
    /* LOST: the end of the log; DUPLICATE: the other offset; REORDERED: the record before it. */
    int64_t other;
};

struct record_judge {
    struct heap *heap;
    int32_t partition;
    int64_t *acked; /* of each record: the acknowledged offset; -1: none */
    int64_t *seen;  /* of each record: the offset where this pass has read it; -1: not yet */
    int64_t n, capacity;
    int64_t last; /* the record that was read last; -1: none */
    int64_t counts[RECORD_FAULTS];
    struct fault faults[RECORD_FAULTS][JUDGE_FAULTS_MAX];
};

void judge_init(struct record_judge *j, struct heap *h, int32_t partition);
void judge_drop(struct record_judge *j);
void judge_written(struct record_judge *j, int64_t n); /* n more records were sent */
/* offset -1: the record was acknowledged without an offset. */
void judge_acked(struct record_judge *j, int64_t record, int64_t offset);
/* record -1: nobody has written a record with this content. */
void judge_read(struct record_judge *j, int64_t record, int64_t offset);
/* Ends a pass: the log was read up to log_end. Another pass may follow. */
void judge_end(struct record_judge *j, int64_t log_end);
/* A sentence with the offsets that prove the fault. */
const char *fault_text(struct arena *a, const struct fault *f);
