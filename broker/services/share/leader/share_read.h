/* Acquires records from a partition's log for a ShareFetch, and returns the file ranges of the batches that
 * have those records. Unlike a Fetch, this checks the batches' CRCs, because members would reject a damaged
 * batch before it can be repaired.
 *
 * On its way through the log, the code archives the offsets that have nothing to deliver: deleted and
 * compacted records, transaction markers, and with read_committed the records of aborted transactions.
 *
 * Loop: the partition's loop. The code never waits for the disk. */
#pragma once
#include "broker/data/replica/records.h"
#include "broker/request/held_files.h"
#include "broker/services/share/leader/in_flight.h"

/* How much a ShareFetch may still take, from all its partitions together. */
struct share_budget {
    int64_t records, bytes;
    struct held_files *files;
    int64_t min_bytes; /* take nothing from a partition that has fewer bytes than this */
    /* How much work the fetch may still do before the event loop must serve others. Set it to SHARE_WORK_MAX
     * in each callback of the loop. */
    int work;
    /* True once the fetch has taken a batch. A fetch takes its first batch even if that batch is larger than
     * `bytes`. */
    bool is_used;
};
enum { SHARE_WORK_MAX = 4096 };
bool share_budget_is_left(const struct share_budget *b);

struct share_records {
    struct acquisition acquisition;
    VECTOR(struct log_range) pieces; /* the file ranges to send, in the acquisition's arena */
};
/* Releases the file ranges, so that `pieces` is empty afterwards. */
void share_records_drop(struct share_records *records);

struct share_read {
    struct in_flight *in_flight;
    const struct partition *partition;
    struct record_reader *reader;
    int64_t up_to; /* the offset at which to stop: the high watermark, or the last stable offset */
    bool reads_committed;
    struct share_budget *budget;
    struct share_records *out;
};
/* Acquires records into read->out, within read->budget. Returns the errors of records_find(). Some records
 * may have been acquired even if an error is returned. */
enum err share_read(struct share_read *read);
