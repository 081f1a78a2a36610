/* Has the pool write the records of one serving loop's logs to their disks, steadily and in short steps (log/unwritten.h). It counts each
 * directory's backlog, and tells writers when to wait (back_pressure.h).
 *
 * The logs that have a block take turns. The others follow when they have waited for some seconds, before the kernel would write them all
 * at once. Indexes are left to the checkpoints: they are 200 times smaller. A failed write takes the directory offline.
 *
 * Loop:   the store's. A directory's backlog and speed are those of all loops, whose steps take turns.
 * Memory: one small allocation for each call that waits. */
#pragma once
#include "broker/data/storage/store.h"

/* ---- before and after appends. Transaction markers and the records of coordinators are never delayed. ---- */

/* How long a writer pauses after it has appended so many bytes to the log. */
int32_t write_back_pause_ms(const struct open_log *o, size_t appended);
/* True: don't append so many bytes now; ask again after HOLD_MS. */
bool write_back_holds_log(const struct open_log *o, size_t bytes);
bool write_back_holds_any_log(const struct store *st);
/* True if appends to the log must wait, and its own backlog is at least BLOCK_BYTES. */
bool write_back_is_flooded_by(const struct open_log *o);
enum { HOLD_MS = 20 };
/* Returns `call` after that time, or when the store stops. */
void write_back_pause(struct store *st, int32_t ms, struct msg *call);

/* ---- for the monitor ---- */

struct write_back_numbers {
    int64_t backlog_bytes;
    int64_t back_pressure_ns; /* since the start */
};
struct write_back_numbers write_back_numbers(const struct store *st, int dir);

/* ---- for storage/ ---- */

/* Part of each open log. Only write_back.c uses the fields. */
struct log_write_back {
    struct dir_writer *writer; /* NULL: it has no backlog */
    struct list link;
    int64_t bytes; /* that it has added to the writer's backlog */
    int64_t since; /* when it was linked */
};

struct shared_backlog *shared_backlogs_new(struct heap *heap, int n_dirs); /* for heap_free() */
struct write_back *write_back_new(struct store *st, struct shared_backlog *backlogs);
void write_back_stop(struct write_back *w, struct msg *call);
void write_back_drop(struct write_back *w);
void write_back_appended(struct open_log *o);
void write_back_forget(struct open_log *o);
