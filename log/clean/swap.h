/* Swaps a new segment into a log: one that compaction has made of several, or one that a repair has written. A crash at any moment leaves
 * all old segments or the new one, never a mixture. The steps and file names are Kafka's, so a Kafka broker can finish them too:
 *
 *     1  <base>.{log,index,timeindex}.cleaned   written and synced          after a crash: removed
 *     2  … .swap                                renamed, directory synced   after a crash: finished, if the manifest has its row or there is none
 *     3  the old segments' files … .deleted     renamed, directory synced
 *     4  <base>.log …                           renamed, directory synced
 *
 * After a crash, the next start finishes a .swap segment. It removes every old segment whose base offset lies
 * between the base and the last batch of the .swap segment. Old segments that begin later stay, and are
 * compacted again. The indexes of the new segment are rebuilt.
 *
 * The log switches to the new segment between steps 2 and 3, and writes its manifest.
 * Until step 4 is done, its files have either name (segment_file()).
 *
 * Loop: any that may block. `log` is a task's view (task.h). */
#pragma once
#include "log/segment/segment.h"
#include "log/task.h"

struct manifest;

struct log_swap {
    struct offset_range bases; /* the segments that begin in it are replaced. The active one must not */
    /* Segments of the view, from clean_swap_begin(), in order; at least one. The swap takes them, also if it fails. */
    struct segment **fresh;
    uint32_t fresh_n;
    /* Runs on the log's loop when the log has switched to them. What it changes, such as the log's start, epochs or damage, goes into the
     * same manifest. May be NULL. */
    void (*switched)(struct log_task *task);
    log_advance_fn then; /* after E_OK, the log and the view have the new segments */
    enum err err;        /* for swap.c */
};
/* A step of a task, on the log's loop; returns E_PENDING. The view must have the old segments. `swap` is borrowed until swap->then. */
enum err log_task_swap(struct log_task *task, struct log_swap *swap);

/* Creates the empty segment for step 1, and deletes any files that an earlier attempt left under its names. */
enum err clean_swap_begin(struct log *log, int64_t base, struct segment **fresh);
/* Deletes the files of a segment that isn't installed, and frees it. If a .swap file may remain, the log goes offline. */
void clean_swap_discard(struct segment *fresh);
/* Call at startup, before listing the segments in `path`. Deletes .cleaned files and completes interrupted swaps. It is idempotent.
 * `m` is NULL if the log has no manifest. */
enum err clean_swap_recover(struct io *io, const char *path, const struct manifest *m);
