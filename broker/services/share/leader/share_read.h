/* Acquires records from a partition. It returns the file ranges of the batches in which it has acquired records. Unlike a Fetch it checks
 * their CRCs, because members would reject a damaged batch before it can be repaired.
 * On its way it archives the offsets that have nothing to deliver: deleted and compacted ones, transaction markers, and with
 * read_committed the records of aborted transactions.
 * Loop: the partition's. It never waits for the disk. */
#pragma once
#include "broker/data/replica/records.h"
#include "broker/request/held_files.h"
#include "broker/services/share/leader/in_flight.h"

/* What a fetch may still take from all its partitions. */
struct share_budget {
    int64_t records, bytes;
    struct held_files *files;
    int64_t min_bytes; /* take nothing from a partition that has fewer */
    int work;          /* limits the time of one callback: set it to SHARE_WORK_MAX in each */
    bool is_used;      /* until then, a batch is taken even if it exceeds `bytes` */
};
enum { SHARE_WORK_MAX = 4096 };
bool share_budget_is_left(const struct share_budget *b);

struct share_records {
    struct acquisition acquisition;
    VECTOR(struct log_range) pieces; /* in the acquisition's arena */
};
void share_records_drop(struct share_records *records); /* leaves it without pieces */

struct share_read {
    struct in_flight *in_flight;
    const struct partition *partition;
    struct record_reader *reader;
    int64_t up_to; /* the high watermark, or the last stable offset */
    bool reads_committed;
    struct share_budget *budget;
    struct share_records *out;
};
/* Errors: those of records_find(). Records may have been acquired before the error. */
enum err share_read(struct share_read *read);
