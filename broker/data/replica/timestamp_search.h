/* Finds the first record of a partition at or after a timestamp, in short steps. The pool reads what isn't in the page cache, and the
 * unpacker searches the batches that take long to decompress.
 * Loop:   the partition's.
 * Memory: after E_PENDING the search is lent until resume(). At any other time it holds nothing, and may be given up. */
#pragma once
#include "base/unpacker.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/storage/store.h"

enum {
    LARGEST_TIMESTAMP = -3
}; /* finds the record with the largest timestamp; the number is that of ListOffsets */

struct timestamp_search {
    /* Set by the caller, who zeroes the rest. */
    struct serving_loop *owner;
    uint64_t user;    /* as in struct unpack_job */
    int64_t deadline; /* loop time */
    void (*resume)(struct timestamp_search *s);
    atomic_bool is_canceled; /* any loop may set it */

    /* private */
    struct log_search search;
    enum err job_err;
    struct msg step;
    struct warm_job warm;
    struct unpack_job job;
};

/* Searches the records before `up_to`. at->offset is -1 if none matches.
 * E_PENDING: call it again when resume() runs. E_REQUEST_TIMED_OUT: it is canceled, or past its deadline. E_KAFKA_STORAGE_ERROR */
enum err timestamp_search_step(struct timestamp_search *s, struct partition *p, int64_t timestamp,
                               int64_t up_to, struct log_at *at);
void timestamp_search_reset(struct timestamp_search *s); /* for another search */
