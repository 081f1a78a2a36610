/* Reads the committed batches of a leader's log for the bucket. That may become their only copy, so it takes no batch in doubt.
 *
 * Loop:   the partition's. The pool reads the batches, checks them and adds them to the pack. No task on the log is held.
 * Memory: one step of STRETCH_BYTES, or one larger batch. The struct and the pack are lent until `done`.
 * Cost:   it reads from the nearest row that the log knows (log/damage/stretch.h), so it never needs all of a segment for its new batches.
 * Always: 1. each batch has the right CRC, and a row of the manifest confirms its header
 *         2. no batch has come from the disk of a log that is still unverified
 *         3. offsets without a batch are passed over only if they can't be a loss
 *         4. what was added before an error is good, and damage is noted for repair */
#pragma once
#include "broker/data/replica/records.h"
#include "log/damage/stretch.h"

struct pack_writer;

struct batch_export {
    /* Set by the caller, who zeroes the rest before the first start. */
    struct serving_loop *owner;
    struct partition_id id;
    int32_t leader_epoch; /* in which this broker must lead; -1: any */
    int64_t offset;       /* rises with each step. If it is inside a batch, the whole batch is taken */
    int64_t end;          /* not inside a batch */
    size_t max_bytes;     /* it stops when it has taken this much, but not before the first batch */
    bool takes_one_step;  /* it stops after the first step that has found a batch */
    /* The caller knows the checksum of the right batches. So any replica's log will do, whatever is known about it: rules 2 and 3 don't hold. */
    bool has_own_checksum;
    /* gets the aborted transactions among the offsets, some repeatedly; may be NULL */
    struct aborted_list *aborted;
    struct pack_writer *pack; /* the caller begins and ends the run; NULL: the batches are only checked */
    void (*each)(struct batch_export *e, struct slice batches); /* in the pool, for each step; may be NULL */
    void (*done)(struct batch_export *e);                       /* never inside export_start() */

    /* E_OK                    it has reached `end` or max_bytes
     * E_OFFSET_OUT_OF_RANGE   `offset` is below the local start
     * E_OFFSET_NOT_AVAILABLE  the next batch isn't committed or confirmed yet
     * E_CORRUPT_MESSAGE       it is damaged
     * Others are those of partition_find(), partition_epoch_check() and records_find(). */
    enum err err;
    const char *why; /* after an error, for the operator: "its records are damaged" */
    size_t bytes;    /* taken since the start */
    /* Of the last batch that was taken; unchanged if there was none. */
    int32_t last_epoch;
    uint32_t last_digest; /* batch_digest() */

    /* ---- export.c's own ---- */
    struct record_reader reader;
    struct msg start;
    struct read_job job;
    int64_t step_end;
    struct survey survey;  /* `of` is the step's stretch, also if that is short */
    const struct log *log; /* when the stretch was found; only compared */
    uint32_t log_changes;
    bool has_stretch, has_differed;
};

void export_start(struct batch_export *e);
/* `done` runs soon, with an error; so it does after later starts. */
void export_cancel(struct batch_export *e);
