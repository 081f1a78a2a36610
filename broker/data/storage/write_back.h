/* Writes the appended records of one serving loop's logs from the page cache to the disks, steadily and in
 * short steps, so that the kernel doesn't write them in bursts that block appends. The thread pool does the
 * writing (log/unwritten.h). This module also counts each directory's backlog, which is the bytes that aren't
 * on the disk yet, and tells writers when to wait (back_pressure.h).
 *
 * The logs with at least BLOCK_BYTES of backlog take turns. A log with less is written when it has waited for
 * some seconds, before the kernel would write all such logs at once. Index files are left to the checkpoints,
 * because they are 200 times smaller than the records. A failed write takes the directory offline.
 *
 * Loop:   the store's serving loop. All loops share one backlog and one measured speed for each directory,
 *         and their steps take turns.
 * Memory: one small allocation for each call that waits. */
#pragma once
#include "broker/data/storage/store.h"

/* ---- before and after appends. Transaction markers and the records of coordinators are never delayed. ---- */

/* Returns how long a writer must pause after it has appended `appended` bytes to the log, because the disk is
 * behind. */
int32_t write_back_pause_ms(const struct open_log *o, size_t appended);
/* Returns true if the disk is so far behind that `bytes` may not be appended to the log now. Ask again after
 * HOLD_MS. */
bool write_back_holds_log(const struct open_log *o, size_t bytes);
bool write_back_holds_any_log(const struct store *st);
/* Returns true if appends to the log must wait for the disk, and the log itself has at least BLOCK_BYTES that
 * aren't written yet. */
bool write_back_is_flooded_by(const struct open_log *o);
enum { HOLD_MS = 20 };
/* Completes `call` after `ms` milliseconds, or earlier if the store stops. */
void write_back_pause(struct store *st, int32_t ms, struct msg *call);

/* ---- for the monitor ---- */

struct write_back_numbers {
    int64_t backlog_bytes;
    int64_t back_pressure_ns; /* how long the directory has slowed its writers since the broker's start */
};
struct write_back_numbers write_back_numbers(const struct store *st, int dir);

/* ---- for storage/ ---- */

/* The state of one log's write-back. Each struct open_log contains this struct, and only write_back.c uses
 * the fields. */
struct log_write_back {
    struct dir_writer *writer; /* NULL if the log has no unwritten bytes */
    struct list link;
    int64_t bytes; /* this log's unwritten bytes that are counted in the directory's total in `writer` */
    int64_t since; /* when the log was put into the list of `link` */
};

/* Allocates the counters of unwritten bytes that all event loops share, one for each log directory. Free the
 * result with heap_free(). */
struct shared_backlog *shared_backlogs_new(struct heap *heap, int n_dirs);
struct write_back *write_back_new(struct store *st, struct shared_backlog *backlogs);
void write_back_stop(struct write_back *w, struct msg *call);
void write_back_drop(struct write_back *w);
void write_back_appended(struct open_log *o);
void write_back_forget(struct open_log *o);
