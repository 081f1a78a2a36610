/* Checks whether a partition has kept the records that were written to it: each acknowledged record once, and in
 * the order of writing. Records are numbered from 0 on in the order of writing.
 *
 * Loop:   any: it does no I/O.
 * Memory: 16 bytes for each record, and the first CHECKER_FAULTS_MAX faults of each kind; further faults are only counted. */
#pragma once
#include "base/mem.h"

enum { CHECKER_FAULTS_MAX = 10 };
enum record_fault { RECORD_LOST, RECORD_DUPLICATE, RECORD_REORDERED, RECORD_UNEXPECTED, RECORD_FAULTS };

struct fault {
    enum record_fault kind;
    int32_t partition;
    int64_t record; /* its number; -1: RECORD_UNEXPECTED */
    int64_t offset; /* where it was found, or should have been */
    /* Depends on the kind. LOST: the log end offset. DUPLICATE: the offset of the other copy. REORDERED: the number of the record
     * that precedes it. */
    int64_t other;
};

struct record_checker {
    struct heap *heap;
    int32_t partition;
    int64_t *acked; /* for each record: the acknowledged offset; -1: none */
    int64_t *seen;  /* for each record: the offset at which this pass read it; -1: not yet */
    int64_t n, capacity;
    int64_t last; /* the record that was read last; -1: none */
    int64_t counts[RECORD_FAULTS];
    struct fault faults[RECORD_FAULTS][CHECKER_FAULTS_MAX];
};

void checker_init(struct record_checker *j, struct heap *h, int32_t partition);
void checker_drop(struct record_checker *j);
void checker_note_written(struct record_checker *j, int64_t n); /* n more records were sent */
/* offset -1: the record was acknowledged without an offset. */
void checker_note_acked(struct record_checker *j, int64_t record, int64_t offset);
/* Notes a record that was read. `record` is -1 if its content matches no record that was written. */
void checker_note_read(struct record_checker *j, int64_t record, int64_t offset);
/* Ends a pass: the log was read up to log_end. Another pass may follow. */
void checker_end_pass(struct record_checker *j, int64_t log_end);
/* Describes the fault, with its offsets. */
const char *fault_text(struct arena *a, const struct fault *f);
