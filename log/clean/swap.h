/* Replaces segments of a log by a new segment, which compaction has made of several segments, or which a
 * repair has written. A crash at any moment leaves either all old segments or the new segment, never a
 * mixture. The steps and the file names are Kafka's, so a Kafka broker can finish an interrupted swap too:
 *
 * 1. The new files <base>.{log,index,timeindex}.cleaned are written and synced. After a crash, they are
 *    removed.
 * 2. The new files are renamed to *.swap, and the directory is synced. After a crash, the swap is finished if
 *    the manifest describes the new segment, or if the log has no manifest.
 * 3. The old segments' files are renamed to *.deleted, and the directory is synced.
 * 4. The new files get their final names, such as <base>.log, and the directory is synced.
 *
 * Between steps 2 and 3, the log switches to the new segment in memory, and writes its manifest. Until step 4
 * is done, the new segment's files may have either name, and segment_file() finds them.
 *
 * To finish a swap after a crash, the next start removes every old segment whose base offset lies between the
 * base offset and the last batch of the .swap segment. Old segments that begin later stay, and are compacted
 * again. The indexes of the new segment are rebuilt.
 *
 * Loop: any that may block. The argument `log` is a task's private copy of the log (its "view", see
 *       task.h). */
#pragma once
#include "log/segment/segment.h"
#include "log/task.h"

struct manifest;

struct log_swap {
    /* The segments whose base offsets are in this range are replaced. The active segment must not be among
     * them. */
    struct offset_range bases;
    /* The new segments, in order; at least one. clean_swap_begin() has created them in task->view, the task's
     * private copy of the log. The swap takes ownership of the segments, even if it fails. */
    struct segment **fresh;
    uint32_t fresh_n;
    /* Runs on the log's loop when the log has switched to the new segments. What this callback changes, such
     * as the log's start offset, epochs or damage, is saved in the same manifest as the switch. May be
     * NULL. */
    void (*switched)(struct log_task *task);
    /* The task's next step after the segments are replaced. If this step gets E_OK, both the log and the
     * task's private copy of the log (task->view) have the new segments. */
    log_advance_fn then;
    enum err err; /* private to swap.c */
};
/* Begins to replace old segments of the log by the new segments in `swap`, as the task's next step, and
 * returns E_PENDING. Call it on the log's loop. task->view, the task's private copy of the log, must contain
 * the old segments. `swap` must stay valid until swap->then is called. */
enum err log_task_swap(struct log_task *task, struct log_swap *swap);

/* Creates an empty segment with the suffix .cleaned, for compaction or a repair to fill. It deletes any files
 * that an earlier attempt has left under the same names. */
enum err clean_swap_begin(struct log *log, int64_t base, struct segment **fresh);
/* Deletes the files of a new segment that hasn't been swapped into its log, and frees the segment. If a .swap
 * file may remain on the disk, the log goes offline. */
void clean_swap_discard(struct segment *fresh);
/* Cleans up after a crash during compaction or a repair. It deletes the unfinished .cleaned files in the
 * partition directory `path`, and completes the replacements of segments that were interrupted (.swap files).
 * Call it at startup, before listing the segments. It is idempotent. `m` is the log's manifest, or NULL if
 * the log has none. */
enum err clean_swap_recover(struct io *io, const char *path, const struct manifest *m);
