/* Deletes the oldest segments of a log: by retention.ms, by retention.bytes, or because they lie before the
 * log start offset. The work runs as a task (task.h), so the log takes appends and reads meanwhile. The
 * caller passes an offset `up_to`, and no segment that reaches past that offset is deleted.
 *
 * A tiered log uses local.retention.ms and local.retention.bytes instead, and its records stay available in
 * the bucket (past.h). So the caller must keep `up_to` within what the bucket has. If the active segment is
 * due, it is rolled, so that it can be uploaded. If tiering is turned on or off while a task runs, the task
 * chooses no more segments. */
#pragma once
#include "log/task.h"

struct log_retention {
    struct log_task task;
    int64_t now_ms;
    int64_t up_to;
    bool was_tiered; /* the log was tiered when the caller chose `up_to` */
    int64_t new_start;
    int chosen;  /* how many segments the task has chosen for deletion */
    int removed; /* how many segments the task has deleted so far */
};

/* Returns false if a retention task would have nothing to do now. Reads no file. */
bool log_retention_is_due(const struct log *log, int64_t now_ms, int64_t up_to);
/* Returns the offset up to which retention would delete segments now, if it deleted at most `segments_max`
 * segments. Reads no file. */
int64_t log_retention_due_end(const struct log *log, int64_t now_ms, int64_t up_to, uint32_t segments_max);
/* Estimates the disk space of the log, which is what retention frees. A small segment takes much more space than its size. */
int64_t log_disk_space(const struct log *log);
void log_retention_init(struct log_retention *r, struct log *log, int64_t now_ms, int64_t up_to);

/* Returns how near retention is to deleting the segment that contains `offset`, in thousandths. At 1000, the
 * segment is due. For example, the result is 500 if retention.ms is two days and the segment's newest record
 * is one day old. The log must not be tiered, and no other thread may have it (lend.h). */
int log_retention_used(const struct log *log, int64_t offset, int64_t now_ms);
/* Returns `used` as thousandths of `limit`, from 0 to 1000. A negative `limit` means that there is no
 * limit. */
int retention_thousandths(int64_t used, int64_t limit);
