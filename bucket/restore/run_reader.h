/* Downloads and checks the runs of many partitions, for a restore and for `weir backup verify`. It reads them in about the order in which
 * they were written. So the runs of one pack take one request, however many and small they are.
 *
 * Loop:   it waits (store/bucket.h), and uses the call's threads (store/jobs.h).
 * Memory: BUCKET_RESULTS_BYTES, and 100 bytes for each run.
 * Order:  the runs of one owner are taken in the order in which they were added. */
#pragma once
#include "bucket/format/pack.h"
#include "log/damage/ranges.h"

struct wanted_run {
    struct run *run;
    void *owner;  /* such as its partition. Add the runs of one owner one after the other */
    int64_t rank; /* the reader sets it */
};

struct run_result {
    struct slice batches; /* of the intact blocks; take() may change them */
    /* The offsets of each damaged block, or of the whole run if its index is lost. */
    VECTOR(struct offset_range) lost;
    enum err loss;   /* E_OK, or object_is_lost() holds */
    bool lacks_pack; /* the pack is missing or archived. With any other loss, the pack is damaged inside */
    const char *why;
};

struct run_reader {
    VECTOR(struct wanted_run);
    int64_t bytes; /* of their batches */
    /* Runs on the caller's thread, while later runs are being read. An error ends the reading. */
    enum err (*take)(struct run_reader *reader, const struct wanted_run *wanted,
                     const struct run_result *result);
    /* May be NULL. It runs on any thread. Once it is true for an owner, that owner's runs may be left out. */
    bool (*is_given_up)(const void *owner);
};

void run_reader_add(struct run_reader *reader, struct heap *heap, struct wanted_run wanted);
/* Losses are no error. Afterwards the reader is empty, also after an error. */
enum err run_reader_read(struct run_reader *reader, struct bucket_call *c);
void run_reader_drop(struct run_reader *reader, struct heap *heap); /* empties it without reading */
