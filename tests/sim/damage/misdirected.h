/* Keeps one fault out of the injector, because it is outside the fault model (docs/guarantees.md): a valid batch of another log, with a
 * fitting offset and leader epoch, where no manifest covers it. So such a batch is put only where a manifest covers it, and that manifest
 * is spared while the batch is there. The metadata log has stamps instead, and is spared nothing. */
#pragma once
#include "file_faults.h"

/* The fitting batches that faults have put on one node's disks, as hashes of their directories and headers. */
struct misdirected_batches {
    VECTOR(uint64_t);
};

/* Returns false if the fault is outside the model. Otherwise it remembers the fault's batches. */
bool misdirected_admit(struct misdirected_batches *m, struct heap *heap, const struct file_fault *f);
/* Returns the segments that still have such a batch. */
struct stored_files misdirected_find(const struct misdirected_batches *m, struct sim *s, struct arena *a,
                                     int node);
