/* State and functions that the files of log/ share. No other folder includes it. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "base/trace.h"
#include "log/dir/removals.h"
#include "log/log.h"
#include "log/past.h"
#include "log/segment/cold.h"
#include "log/segment/recent.h"
#include "log/segment/segment.h"
#include "log/sync.h"

/* No leader may move a log beyond this offset, so that later appends can't overflow. */
#define OFFSET_MAX (INT64_MAX / 2)

/* An open segment file. Beyond files_max, the least recently used one is closed, unless it has unsynced records of a durable topic. */
struct log_file {
    struct list link;
    struct segment *segment;
    enum segment_file kind;
    bool is_verified; /* by aborted_verify() */
    struct file *file;
    int64_t used_ms;
};

/* A cached page of an index file. It holds only whole rows. */
struct index_page {
    struct list link;        /* env->pages, least recently used first */
    struct index_page *next; /* next page of the same segment, most recently used first */
    struct segment *segment;
    enum segment_file kind;
    uint32_t number;
    uint32_t rows;
    uint8_t bytes[4096];
};

struct log_env {
    struct log_env_config config;
    struct io *io;
    struct heap *heap;
    uint64_t seed;
    int64_t now_ms;    /* the wall clock, as of the last call */
    struct list files; /* least recently used first */
    int files_n;
    int64_t released_ms; /* when idle segments were last released */
    struct list pages;   /* cached index pages, least recently used first */
    int pages_n;
    struct cold cold;
    int64_t removals_n; /* of all directories */
    struct list logs;
    int64_t segments_n;        /* of all logs */
    struct map owners;         /* name → struct log_owner */
    struct usage transactions; /* open ones, of all logs */
    int64_t producers_added;   /* new producers since log_evict_excess_producers() last counted them */
    int64_t rolls_warned_ms;
    int64_t transactions_warned_ms;
    VECTOR(struct log_dir *) dirs;
    struct log_counters counters;
    struct log_env *home; /* of a fork */
};

/* The state of a log. log_assert_state() checks what each one implies.
 *
 *     log_new() ──► UNLOADED ── log_load() ──► LOADING ──► OPEN           log_task_view() ──► VIEW
 *                    │ ▲  ▲                       │        │ ▲
 *                    │ │  └─────── an error ──────┘        │ │
 *         log_lend() ▼ │ log_env_join()                    ▼ │
 *                    LENT ───── the borrower loads it ───► LENT
 *
 * A log may fail in any state, and so may its directory. It then keeps its state, which says what is left to close or to delete. */
enum log_state {
    LOG_UNLOADED, /* its files haven't been read. It is empty, and writes nothing */
    LOG_LOADING,  /* inside log_load() */
    LOG_OPEN,
    LOG_LENT, /* another thread has its segments and files. It only answers the accessors (lend.c) */
    LOG_VIEW, /* a task's copy of some segments of another log (task.h). It rebuilds no index */
};

/* What a log was when it was lent. */
struct log_lent {
    enum log_state state;
    int64_t size;
};

/* What needs a sync besides the segments. */
enum log_dirty {
    DIRTY_NAMES = 1,  /* the partition's directory */
    DIRTY_PARENT = 2, /* the log directory */
    DIRTY_ID = 4,     /* partition.metadata */
};

/* What damage has left to do. The manifest keeps it. */
struct log_damage {
    struct ranges ranges; /* log_damage() */
    /* A repair has put batches back from these offsets on; INT64_MAX: it hasn't. */
    int64_t reindex_from; /* producers and .txnindex don't have them yet */
    int64_t compact_from; /* compaction hasn't seen them yet */

    int64_t missed_purges_below; /* clean/purges.h */
    uint32_t repairs;            /* installed since the start. A move's copy has its original's number */
};

/* What a log knows of its manifest (manifest.h). */
struct log_manifest {
    struct manifest_tip tip; /* it is on disk, and so is its manifest */
    int64_t generation;      /* of the last one whose writing has begun */
    int64_t described_end;   /* no manifest or tip reaches further */
    int64_t required_end;    /* the records before it need a manifest to survive a crash */
    struct offset_range recovered_tail;
    int64_t purged_below; /* clean/purges.h */
    uint16_t amendments;  /* log_amendments(); only in memory */
    uint8_t n_writers;    /* running syncs that write one */
    uint8_t past;         /* enum past_state */
    uint8_t doubt;        /* enum log_doubt */
    bool may_compact;     /* although it is unverified; only in memory */
    bool compacted;
    bool dirty; /* the next LOG_SYNC_ALL has to write it */
};

struct log {
    struct list link; /* env->logs */
    struct log_env *env;
    struct log_owner *owner;
    struct log_dir *dir;
    char *name;
    const struct log_config *config;
    struct segment **segments; /* by base; the last is the active one; none before the first append */
    uint32_t segments_n;
    uint32_t segments_capacity;
    int64_t start;
    int64_t end;
    int64_t synced;
    int64_t recovered;
    int64_t unsynced_ms; /* time of the oldest unsynced append */
    int64_t active_ms;   /* when the active segment was created, or the log was opened */
    int32_t jitter_ms;
    uint32_t truncations; /* counts truncations and restarts; a change cancels a running compaction */
    const struct log_start *opening; /* while it is LOG_LOADING */
    enum log_state state : 3;
    bool has_failed : 1;
    /* What log_load() was told, or has found. */
    bool is_metadata : 1;      /* as in struct log_start */
    bool from_kafka : 1;       /* Kafka has used its log directory at some time (dir.h) */
    bool producers_missed : 1; /* log_producers_incomplete() */
    /* What the disk lacks. */
    bool dir_exists : 1;          /* the partition directory exists */
    bool epochs_dirty : 1;        /* the next LOG_SYNC_ALL has to write leader-epoch-checkpoint */
    bool first_name_unsynced : 1; /* a power cut may lose the first segment: see log_roll() */
    uint8_t dirty;                /* enum log_dirty */
    /* The syncs that are running (sync.c). */
    bool saving_epochs;
    uint8_t syncing; /* the bits of `dirty` that they have taken over */
    uint8_t syncs_n;
    uint16_t rewrites; /* counts the segments that compaction or a repair has replaced */
    struct uuid topic_id;
    struct epochs epochs;
    struct producers producers;
    struct log_damage *damage; /* NULL: there never was any */
    struct log_manifest manifest;
    struct log_lent lent;
};

static inline struct segment *log_active(const struct log *log)
{
    return log->segments_n ? log->segments[log->segments_n - 1] : NULL;
}
/* True if the segment's row says what its batches must be. The metadata log has no manifest. */
static inline bool segment_has_row(const struct segment *s)
{
    return !s->unscanned && !s->log->is_metadata;
}
/* Why the log's files can't be used now; E_OK: they can. */
static inline enum err log_unavailable(const struct log *log)
{
    if (log->has_failed || log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    return log->state == LOG_LENT ? E_LENT : E_OK;
}
static inline bool log_unsynced(const struct log *log)
{
    return log->synced < log->end;
}
struct log_env *log_env_with_seed(const struct log_env_config *config, uint64_t seed);
char *log_path(const struct log *log);    /* dir/name; the caller frees it */
enum err log_names_sync(struct log *log); /* syncs the partition directory */
/* Returns the last segment whose base is at most `offset`, or NULL. */
struct segment *log_segment_at(const struct log *log, int64_t offset);
uint32_t log_count_segments_up_to(const struct log *log, int64_t offset); /* those with base <= offset */
uint32_t log_segment_number(const struct log *log, const struct segment *s);
int64_t log_segment_end(const struct log *log, uint32_t i); /* base of the next, or the log's end */
/* Replaces n segments from `first` on with `fresh`. The caller frees the old ones. */
void log_segments_splice(struct log *log, uint32_t first, uint32_t n, struct segment *const *fresh,
                         uint32_t fresh_n);
/* owners.c. Each log of an environment has joined one owner, and leaves it without open transactions. */
void log_join_owner(struct log *log, struct slice name);
void log_leave_owner(struct log *log);
void log_count_transactions(struct log *log); /* for its owner, after it has got another log's producers */
bool log_may_open_transaction(const struct log *log);
void log_evict_excess_producers(struct log_env *env); /* call it for each new producer */
/* The limits of append.c and owners.c. */
enum {
    LOG_SEGMENTS_MANY = 1000,
    LOG_SEGMENTS_FEW = 16,
    SNAPSHOT_PRODUCERS_MANY = 1000,
    SEGMENT_ABORTED_MAX = 50000,
    LOG_TRANSACTIONS_MAX = 10000,
    LOG_TRANSACTIONS_FEW = 4,
};
enum err log_roll(struct log *log, int64_t base, int64_t now_ms);
enum err log_roll_durably(struct log *log);   /* at its end, and syncs all; it waits for the disk */
enum err log_prepare_roll(struct log *log);   /* syncs the first segment's name, if a roll needs that */
bool log_roll_is_near(const struct log *log); /* the first segment may be full before the next checkpoint */
/* Renames the segment's files to .deleted, schedules their removal after file.delete.delay.ms, and frees the segment. */
enum err log_segment_drop(struct log *log, struct segment *s, int64_t now_ms);
/* These schedule a removal for after file.delete.delay.ms, or for now if the disk is nearly full or REMOVALS_MAX files are already waiting.
 * `s` is marked as deleted; it may be a copy in a view. log_remove_directory_later() takes the path. */
enum { REMOVALS_MAX = 8192 };
void log_remove_segment_later(struct log *log, const struct segment *s, int64_t now_ms);
void log_remove_directory_later(struct log *log, char *path, int64_t now_ms);
void log_removals_pass_home(struct log_env *fork, struct log_dir *dir);        /* `dir` is the fork's */
struct log_dir *log_fork_dir(struct log_env *fork, const struct log_dir *dir); /* the fork's copy of it */
/* Returns true if the directory was full a moment ago. Then no append is tried. */
bool log_is_still_full(const struct log *log, int64_t now_ms);
/* Returns E_FULL if appending `bytes` would leave less than keep_free on the disk. */
enum err log_check_space(struct log *log, size_t bytes, int64_t now_ms);
/* Handles the error of a file operation, and returns the error for the caller of log.h. A full disk marks the directory as full. Damaged
 * data gives E_CORRUPT_MESSAGE. Any other error goes to log_fail(). */
enum err log_handle_error(struct log *log, enum err err, const char *doing);
void log_fail(struct log *log, enum err why, const char *doing); /* takes it offline: log_has_failed() */
void log_mark_failed(struct log *log);                           /* for a failure that has been logged */
void log_assert_state(const struct log *log);
void log_assert_valid(const struct log *log); /* the invariants of log.c */
enum { BASE_DIGITS = 20 };                    /* of the offset in a file's name */
#define METADATA_FILE "partition.metadata"
void log_segment_push(struct log *log, struct segment *s);
enum err log_create_dir(struct log *log); /* creates the partition directory, and writes partition.metadata */
enum err log_recover(struct log *log, const struct log_start *from);
/* Calls `each` for the batches from offset `from` on. Only headers are checked, so a batch with damaged records counts. But the
 * CRC is checked where `needs_batch` says so, and for markers. `needs_batch` may be NULL. */
typedef enum err (*log_batch_fn)(struct log *log, const struct batch_view *v, void *arg);
enum err log_visit_headers(struct log *log, int64_t from,
                           bool (*needs_batch)(const struct log *log, const struct batch_view *v),
                           log_batch_fn each, void *arg);
/* Rebuilds the producer state from the newest snapshot and the batches after it. Rewrites the .txnindex rows of the markers from offset
 * `rewrite_from` on. */
enum err log_producers_rebuild(struct log *log, int64_t rewrite_from);
/* Syncs rows of .txnindex that were written again before the recovery point, because later syncs begin there. */
enum err log_sync_rewritten_txn_indexes(struct log *log);
bool log_awaits_reindex(const struct log *log);  /* log_damage.reindex_from is set */
enum err log_reindex_repaired(struct log *log);  /* from log_damage.reindex_from on, durably */
enum err log_rebuild_aborted(struct segment *s); /* because a row of its .txnindex is invalid */
/* Adds the aborted transactions that have records in [from, upto) to `out`. */
enum err log_collect_aborted(struct log *log, int64_t from, int64_t upto, struct aborted_list *out);
static inline bool batch_is_transactional_data(const struct batch_view *v)
{
    return (v->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == BATCH_TRANSACTIONAL;
}

/* ---- manifest.c ---- */
struct manifest;
static inline bool log_has_manifest(const struct log *log)
{
    return log->manifest.tip.generation > 0;
}
int32_t log_partition_index(const struct log *log);
int64_t log_batches_end(const struct log *log, uint32_t i); /* of segment i; a gap may follow */
/* True if recovery would take this batch after offset `end`, although no manifest describes it. */
bool log_is_continued_by(const struct log *log, int64_t end, const struct batch_view *v);
void log_require_manifest(struct log *log, int64_t end);    /* recovery wouldn't reach `end` without one */
bool log_manifest_is_required(const struct log *log);       /* any sync writes it */
bool log_manifest_is_due(const struct log *log);            /* a LOG_SYNC_ALL writes it */
struct manifest_tip log_current_tip(const struct log *log); /* what a sync that begins now makes durable */
/* Encodes the next generation, for the log from `start` to *tip, and makes *tip extend it. */
void log_manifest_encode(struct log *log, int64_t start, struct manifest_tip *tip, struct bytes *out);
void log_manifest_restore(struct log *log, const struct manifest *m); /* into an empty log */
/* Durably describes what a truncation will leave: the log from `start` to the segment `last`. That part must be synced. */
enum err log_manifest_save_cut(struct log *log, int64_t start, struct manifest_segment last);
enum err log_manifest_remove(struct log *log); /* durably */

/* ---- past.c ---- */
void log_set_past_state(struct log *log, enum past_state state);
void log_offload_before(struct log *log, int64_t offset); /* in memory; the snapshot there must be on disk */

/* ---- log_damage.c ---- */
const struct log_damage *log_damage_state(const struct log *log);
struct log_damage *log_damage_edit(struct log *log); /* the next LOG_SYNC_ALL saves the change */
void log_damage_trim(struct log *log);          /* after the log's start has risen, or its end has fallen */
void log_damage_clear(struct log *log);         /* in memory */
bool log_end_is_damaged(const struct log *log); /* its active segment, so new records need another */
/* Like log_note_damage(), but also logs the damage if it is new. */
void log_note_missing(struct log *log, struct offset_range r);

/* ---- files.c ---- */
void files_close(struct log_file *f);
void files_move(struct segment *s, struct log_env *to); /* before s->log changes */
void files_close_excess(struct log_env *env, const struct segment *keep);
enum { FILE_IDLE_MS = 60000 };
void files_close_idle(struct log_env *env); /* those that weren't used for FILE_IDLE_MS */

/* ---- index.c: rows of a segment's two indexes ---- */
enum err index_load_row_counts(struct segment *s); /* computes the row counts from the file sizes */
struct index_row {
    int64_t offset;
    int64_t at;
};
struct time_row {
    int64_t timestamp;
    int64_t offset;
};
struct segment_tail {
    struct recent recent;
    int64_t aborted_last; /* no marker in .txnindex is after this offset */
    /* The last rows of both indexes, which aren't in the files yet. */
    uint32_t index_n;
    uint32_t time_n;
    uint8_t index[INDEX_TAIL_MAX * INDEX_ROW];
    uint8_t time[INDEX_TAIL_MAX * TIME_ROW];
};
struct segment_tail *segment_tail(struct segment *s); /* creates it if there is none */
enum err index_load_last_rows(struct segment *s);     /* fills indexed_at, max_indexed and the row counts */
/* These two add a row to the tail. After an error the index is valid, but lacks the row. */
enum err index_row_add(struct segment *s, struct index_row row);
enum err time_row_add(struct segment *s); /* does nothing unless max_timestamp has risen since the last row */
/* Finds the last index row whose offset is <= `offset`. Returns {base, 0} if there is none. */
enum err index_floor(struct segment *s, int64_t offset, struct index_row *out);
enum err index_count_rows_below(struct segment *s, int64_t offset, uint32_t *index_n, uint32_t *time_n);
enum err index_get(struct segment *s, uint32_t i, struct index_row *out);
enum err index_count_rows_before(struct segment *s, int64_t at, uint32_t *n); /* that position */
/* Moves a walk to the batch of an index row. E_CORRUPT_MESSAGE: that batch isn't there. */
enum err segment_walk_seek(struct segment_walk *w, struct index_row row);
enum err time_get(struct segment *s, uint32_t i, struct time_row *out);
/* Finds the last time index row whose timestamp is <= `timestamp`. Returns {-1, base} if there is none. */
enum err time_floor(struct segment *s, int64_t timestamp, struct time_row *out);
enum err index_truncate(struct segment *s, int64_t offset); /* removes the rows from `offset` on */
enum err index_keep_rows(struct segment *s, uint32_t index_n, uint32_t time_n); /* removes all later rows */
void index_pages_drop(struct segment *s);
