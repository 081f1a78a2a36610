/* Downloads and checks the records of many partitions, for a restore and for `weir backup verify`. A "run" is
 * the batches of one partition within one object of the bucket, a "pack" (format/pack.h). The reader takes
 * the runs in about the order in which they were written. So the runs of one pack need only one request,
 * however many and small they are.
 *
 * Loop:   the reader blocks (store/bucket.h), and uses the threads of the bucket_call (store/jobs.h).
 * Memory: BUCKET_RESULTS_BYTES, and 100 bytes for each run.
 * Order:  runs with the same wanted_run.owner, such as one partition, reach take() in the order in which they
 *         were added. */
#pragma once
#include "bucket/format/pack.h"
#include "log/damage/ranges.h"

struct wanted_run {
    struct run *run;
    /* Whom the run belongs to, such as its partition. Add all runs of one owner one after the other. */
    void *owner;
    int64_t rank; /* set by the reader, to sort the runs */
};

struct run_result {
    struct slice batches; /* the batches of the run's intact blocks; take() may change their bytes */
    /* The offsets that couldn't be read: one range for each damaged block, or the whole run if its index is
     * lost. */
    VECTOR(struct offset_range) lost;
    enum err loss; /* E_OK, or an error for which object_is_lost() is true */
    /* The object with the run is missing or archived. If this is false and `loss` is set, the object exists,
     * but is damaged inside. */
    bool lacks_pack;
    const char *why;
};

struct run_reader {
    VECTOR(struct wanted_run);
    int64_t bytes; /* the bytes of the batches of all added runs */
    /* Gets the result of each run. It is called on the caller's thread, while later runs are being
     * downloaded. If it returns an error, the reading ends. */
    enum err (*take)(struct run_reader *reader, const struct wanted_run *wanted,
                     const struct run_result *result);
    /* Tells whether the caller no longer needs the runs of this owner. Once it has returned true, the reader
     * may skip those runs. It is called on any thread. May be NULL. */
    bool (*is_given_up)(const void *owner);
};

void run_reader_add(struct run_reader *reader, struct heap *heap, struct wanted_run wanted);
/* Downloads all added runs, and passes each to reader->take(). Lost runs are no error: take() learns of them.
 * Afterwards the reader is empty, even after an error. */
enum err run_reader_read(struct run_reader *reader, struct bucket_call *c);
/* Empties the reader without downloading anything. */
void run_reader_drop(struct run_reader *reader, struct heap *heap);
