/* Reads the committed batches of a leader's log so that they can be uploaded to the bucket, for tiered
 * storage or the backup. This is called an export. The uploaded batches may become the only copy, so an
 * export takes no batch whose correctness is in doubt. The batches go into a pack, which is an object of the
 * bucket (bucket/format/pack.h).
 *
 * Loop:   the partition's serving loop. The thread pool reads the batches, checks them and adds them to the
 *         pack. An export doesn't count as a task on the log (storage/tasks.h).
 * Memory: one step of STRETCH_BYTES, or one larger batch. The struct and the pack must stay valid until
 *         `done`.
 * Cost:   an export reads from the nearest position whose checksum the log knows (log/damage/stretch.h). So
 *         it never has to read a whole segment to check the segment's new batches.
 * Always: 1. each exported batch has the right CRC, and a checksum from the log's manifest confirms the
 *            batch's header
 *         2. no batch has come from the disk of a log that is still unverified
 *         3. offsets without a batch are skipped only if they can't be lost records
 *         4. the batches that were added before an error are good, and any damage is noted for repair */
#pragma once
#include "broker/data/replica/records.h"
#include "log/damage/stretch.h"

struct pack_writer;

struct batch_export {
    /* The caller sets the fields from `owner` to `done`, and zeroes all other fields before the first
     * export_start(). */
    struct serving_loop *owner;
    struct partition_id id;
    int32_t leader_epoch; /* the leader epoch in which this broker must lead; -1 for any epoch */
    /* The next offset to export, which rises with each step. If the offset is inside a batch, the whole batch
     * is exported. */
    int64_t offset;
    int64_t end; /* the offset at which the export ends; it must not be inside a batch */
    /* The export stops when it has taken this many bytes, but takes at least one batch. */
    size_t max_bytes;
    /* If true, the export stops after the first read of the log (one step) that has found a batch. */
    bool takes_one_step;
    /* Set this if the caller knows the checksum of the right batches, and so can check the result itself.
     * Then any replica's log may be exported, even an unverified log, and gaps between offsets are skipped
     * without a check (rules 2 and 3 above don't apply). */
    bool has_own_checksum;
    /* Gets the aborted transactions among the exported offsets, some of them more than once. May be NULL. */
    struct aborted_list *aborted;
    /* The writer of the bucket object (a pack) to which the exported batches are added. The caller begins and
     * ends the run, which is this partition's sequence of batches in that object. If NULL, the batches are
     * only checked. */
    struct pack_writer *pack;
    /* Called in the thread pool with the batches that each read of the log has exported. May be NULL. */
    void (*visit)(struct batch_export *e, struct slice batches);
    /* Called when the export has ended, and never inside export_start(). */
    void (*done)(struct batch_export *e);

    /* The result of the export:
     * - E_OK: the export has reached `end` or `max_bytes`.
     * - E_OFFSET_OUT_OF_RANGE: `offset` is below the start of the log on this broker's disk.
     * - E_OFFSET_NOT_AVAILABLE: the next batch isn't committed yet, or isn't confirmed to be right yet.
     * - E_CORRUPT_MESSAGE: the next batch is damaged.
     * Other errors are those of partition_find(), partition_epoch_check() and records_find(). */
    enum err err;
    const char *why; /* after an error, the reason for the operator, such as "its records are damaged" */
    size_t bytes;    /* the bytes exported since export_start() */
    /* The leader epoch and the batch_digest() of the last exported batch. Both are unchanged if no batch was
     * exported. */
    int32_t last_epoch;
    uint32_t last_digest;

    /* ---- export.c's own ---- */
    struct record_reader reader;
    struct msg start;
    struct read_job job;
    int64_t step_end;
    /* `survey.of` is the byte range of the segment (a stretch, log/damage/stretch.h) that the current step
     * reads. It is set even if the range is so short that it needs no survey, which is a read that divides a
     * long range. */
    struct survey survey;
    const struct log *log; /* the partition's log when the stretch was found; only compared, never used */
    uint32_t log_changes;
    bool has_stretch, has_differed;
};

void export_start(struct batch_export *e);
/* Cancels the export, so that `done` runs soon, with an error. Any later export_start() of this struct also
 * ends with an error. */
void export_cancel(struct batch_export *e);
