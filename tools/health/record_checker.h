/* Checks whether a partition has kept the records that were written to it: each acknowledged record once, and
 * in the order of writing. Records are numbered from 0 on in the order of writing.
 *
 * Loop:   any: it does no I/O.
 * Memory: 16 bytes for each record, and the first CHECKER_FAULTS_MAX faults of each kind; further faults are
 *         only counted. */
#pragma once
#include "base/mem.h"

enum { CHECKER_FAULTS_MAX = 10 };
enum record_fault { RECORD_LOST, RECORD_DUPLICATE, RECORD_REORDERED, RECORD_UNEXPECTED, RECORD_FAULTS };

struct fault {
    enum record_fault kind;
    int32_t partition;
    int64_t record; /* the record's number; -1 for RECORD_UNEXPECTED */
    int64_t offset; /* the offset at which the record was found, or should have been */
    /* Depends on the kind. For RECORD_LOST, the log end offset. For RECORD_DUPLICATE, the offset of the other
     * copy. For RECORD_REORDERED, the number of the record that was read just before this record. */
    int64_t other;
};

struct record_checker {
    struct heap *heap;
    int32_t partition;
    int64_t *acked; /* for each record, the offset with which it was acknowledged; -1 if there is none */
    /* For each record, the offset at which the current reading of the log has found it; -1 if not found
     * yet. */
    int64_t *seen;
    int64_t n, capacity;
    int64_t last; /* the number of the record that was read last; -1 if none was read */
    int64_t counts[RECORD_FAULTS];
    struct fault faults[RECORD_FAULTS][CHECKER_FAULTS_MAX];
};

void checker_init(struct record_checker *checker, struct heap *h, int32_t partition);
void checker_drop(struct record_checker *checker);
void checker_note_written(struct record_checker *checker, int64_t n); /* n more records were sent */
/* Notes that a record was acknowledged. `offset` is -1 if the acknowledgement had no offset. */
void checker_note_acked(struct record_checker *checker, int64_t record, int64_t offset);
/* Notes a record that was read. `record` is -1 if its content matches no record that was written. */
void checker_note_read(struct record_checker *checker, int64_t record, int64_t offset);
/* Ends one reading of the log, which has reached the offset `log_end`. Each acknowledged record that this
 * reading hasn't found counts as lost. Another reading may follow. */
void checker_end_reading(struct record_checker *checker, int64_t log_end);
/* Describes the fault, with its offsets. */
const char *fault_text(struct arena *a, const struct fault *f);
