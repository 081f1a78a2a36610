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
    /* What these batches belong to, such as their partition. Add all runs of one owner to the reader one
     * after the other. */
    void *owner;
    int64_t rank; /* the run's place in the order of downloads; the reader sets it */
};

struct run_result {
    /* The downloaded batches that are intact; the callback take() may change their bytes. */
    struct slice batches;
    /* The offsets that couldn't be read: one range for each damaged block (checksummed group of batches). If
     * the index of the blocks is missing or damaged, one range covers all requested offsets. */
    VECTOR(struct offset_range) lost;
    /* E_OK, or the error that says that some of the batches are missing or damaged (object_is_lost()). */
    enum err loss;
    /* The object that should hold these batches is missing, or is in archive storage. If this is false and
     * `loss` is set, the object exists, but is damaged inside. */
    bool lacks_pack;
    const char *why;
};

struct run_reader {
    VECTOR(struct wanted_run);
    int64_t bytes; /* the total size of the batches that were added for download */
    /* A callback that gets the downloaded batches, or the loss, of each run (range of batches) that was
     * added. It is called on the caller's thread, while later runs are being downloaded. If it returns an
     * error, the reading ends. */
    enum err (*take)(struct run_reader *reader, const struct wanted_run *wanted,
                     const struct run_result *result);
    /* A callback that tells whether the caller no longer needs the batches of this wanted_run.owner, such as
     * a partition whose topic has failed. Once it has returned true, the reader may skip those downloads. It
     * is called on any thread. May be NULL. */
    bool (*is_given_up)(const void *owner);
};

void run_reader_add(struct run_reader *reader, struct heap *heap, struct wanted_run wanted);
/* Downloads all runs (ranges of batches) that run_reader_add() has added, and passes each to reader->take().
 * A missing or damaged run is no error, but is reported to take(). Afterwards the reader is empty, even after
 * an error. */
enum err run_reader_read(struct run_reader *reader, struct bucket_call *c);
/* Empties the reader without downloading anything. */
void run_reader_drop(struct run_reader *reader, struct heap *heap);
