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

/* No leader may move a log's end beyond this offset, so that the offsets of later appends can't overflow. */
#define OFFSET_MAX (INT64_MAX / 2)

/* An open file of a segment. When more than log_env_config.files_max are open, the least recently used file
 * is closed, unless it has unsynced records of a topic with log.durable. */
struct log_file {
    struct list link;
    struct segment *segment;
    enum segment_file kind;
    /* aborted_verify() has compared this .txnindex file with the manifest since the file was opened. */
    bool is_verified;
    struct file *file;
    int64_t used_ms;
};

enum { INDEX_PAGE_BYTES = 4096 };

/* A cached page of a .index or .timeindex file. It holds only whole index entries ("rows"). The last page of
 * a file takes only the memory that its rows need: for example, the index of a segment of 40 KB has 80
 * bytes. */
struct index_page {
    struct list link;        /* env->pages, least recently used first */
    struct index_page *next; /* next page of the same segment, most recently used first */
    struct segment *segment;
    enum segment_file kind;
    uint32_t number;
    uint32_t rows;
    uint8_t bytes[];
};

struct log_env {
    struct log_env_config config;
    struct io *io;
    struct heap *heap;
    uint64_t seed;
    int64_t now_ms;    /* the wall-clock time, as the last call that passed a time has given it */
    struct list files; /* least recently used first */
    int files_n;
    int64_t released_ms; /* when the buffers of idle segments were last freed */
    struct list pages;   /* cached index pages, least recently used first */
    int pages_n;
    struct cold cold;
    int64_t removals_n; /* files and directories that wait for removal, in all log directories */
    struct list logs;
    int64_t segments_n;        /* segments of all logs together */
    struct map owners;         /* the users who own logs: name → struct log_owner (owners.c) */
    struct usage transactions; /* open transactions of all logs together */
    int64_t producers_added;   /* new producers since log_evict_excess_producers() last counted them */
    int64_t rolls_warned_ms;
    int64_t transactions_warned_ms;
    VECTOR(struct log_dir *) dirs;
    struct log_counters counters;
    /* Only in a temporary environment for another thread (log_env_fork()): the environment that it was forked
     * from. */
    struct log_env *home;
};

/* The state of a log. log_assert_state() checks what each one implies.
 *
 *     log_new() ──► UNLOADED ── log_load() ──► LOADING ──► OPEN           log_task_view() ──► VIEW
 *                    │ ▲  ▲                       │        │ ▲
 *                    │ │  └─────── an error ──────┘        │ │
 *         log_lend() ▼ │ log_env_join()                    ▼ │
 *                    LENT ───── the borrower loads it ───► LENT
 *
 * A log may fail in any state, and so may its directory. It then keeps its state, which says what is left to
 * close or to delete. */
enum log_state {
    LOG_UNLOADED, /* the log's files haven't been read yet, so the log is empty, and writes nothing */
    LOG_LOADING,  /* inside log_load() */
    LOG_OPEN,
    LOG_LENT, /* Another thread has the log's segments and files. Only the accessors work (lend.h). */
    /* Not a real log, but a task's private copy of some segments of another log (task.h). It rebuilds no
     * index. */
    LOG_VIEW,
};

/* The state and the size that a log had when it was handed to another thread (lend.h). The accessors return
 * these meanwhile. */
struct log_lent {
    enum log_state state;
    int64_t size;
};

/* Bits that say which directories and small files of a log need a sync, besides the segment files. */
enum log_dirty {
    DIRTY_NAMES = 1,  /* the partition's directory */
    DIRTY_PARENT = 2, /* the log directory */
    DIRTY_ID = 4,     /* partition.metadata */
};

/* A log's damaged offsets, and the work that is left after repairs. The manifest saves this across
 * restarts. */
struct log_damage {
    struct ranges ranges; /* the damaged offsets; see log_damage() */
    /* After a repair, the producer state and .txnindex must be rebuilt from this offset on. INT64_MAX if no
     * rebuild is due. */
    int64_t reindex_from;

    /* Before this offset, the log may have missed tombstones that its leader has already removed; 0 if it has
     * missed none (clean/purges.h). */
    int64_t missed_purges_below;
    /* How many repairs of this log were installed since the process started. When the log moves to another
     * directory, the new copy takes this number from the original log. */
    uint32_t repairs;
};

/* What a log keeps in memory about its manifest, the file that says what its segments must contain
 * (manifest.h). */
struct log_manifest {
    /* The log's end offset and the active segment's checksums as of the last full sync (LOG_SYNC_ALL). The
     * records up to that end are on disk, and so is the manifest file that describes the earlier segments. */
    struct manifest_tip tip;
    int64_t generation;    /* the number of the last manifest file whose writing has begun */
    int64_t described_end; /* no manifest file or checkpoint on disk describes records beyond this offset */
    /* The manifest must be written up to at least this offset. Otherwise recovery would drop some records
     * before this offset, because they follow a gap or a falling leader epoch (manifest.h, rule 7). */
    int64_t required_end;
    struct offset_range recovered_tail;
    int64_t purged_below; /* the log lacks no tombstone or marker from this offset on (clean/purges.h) */
    /* The log isn't compacted from this offset on. The next compaction begins here, or at the offset in
     * cleaner-offset-checkpoint if that is lower. The checkpoint file alone isn't enough: it may still say
     * 4224 after the log was truncated to 4002. INT64_MAX means that only the checkpoint file counts, as for
     * a log that Kafka has written. */
    int64_t compact_from;
    /* How many repairs may have changed the log's batches (log_amendments()); not saved on disk. */
    uint16_t amendments;
    uint8_t n_writers; /* how many running syncs are writing a manifest file */
    uint8_t past;      /* enum past_state: whether earlier records exist only in the bucket (past.h) */
    uint8_t doubt;     /* enum log_doubt: why the log isn't known to be complete, if it isn't */
    /* Compaction is allowed although the log isn't known to be complete; not saved on disk. */
    bool may_compact;
    bool compacted;
    bool dirty; /* the next LOG_SYNC_ALL has to write the manifest file */
};

struct log {
    struct list link; /* env->logs */
    struct log_env *env;
    struct log_owner *owner;
    struct log_dir *dir;
    char *name;
    const struct log_config *config;
    /* Sorted by base offset. The last segment is the active one. There is none before the first append. */
    struct segment **segments;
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
    const struct log_start *opening; /* the argument of log_load(), while the state is LOG_LOADING */
    enum log_state state : 3;
    bool has_failed : 1;
    /* What log_load() was told, or has found. */
    bool is_metadata : 1; /* this is the metadata log; see struct log_start */
    bool from_kafka : 1;  /* Kafka has used this log's log directory at some time (dir.h) */
    /* The producer state may lack batches, because the log was damaged when it was loaded. */
    bool producers_missed : 1;
    /* What has yet to be written or synced to the disk. */
    bool dir_exists : 1;     /* the partition directory exists */
    bool lacks_kept_log : 1; /* see log_lacks_kept_log() */
    bool epochs_dirty : 1;   /* the next LOG_SYNC_ALL has to write leader-epoch-checkpoint */
    /* The first segment's directory entry isn't synced, so a power cut may lose that segment. See
     * log_roll(). */
    bool first_name_unsynced : 1;
    uint8_t dirty; /* bits of enum log_dirty */
    /* The syncs that are running (sync.c). */
    bool saving_epochs;
    uint8_t syncing; /* the bits of `dirty` that running syncs have taken over */
    uint8_t syncs_n;
    uint16_t rewrites; /* counts the segments that compaction or a repair has replaced */
    struct uuid topic_id;
    struct epochs epochs;
    struct producers producers;
    struct log_damage *damage; /* NULL if the log has never had damage */
    struct log_manifest manifest;
    struct log_lent lent;
};

static inline struct segment *log_active(const struct log *log)
{
    return log->segments_n ? log->segments[log->segments_n - 1] : NULL;
}
/* True if s->row has checksums against which the segment's batches can be checked. It has none if the
 * segment's batches have never been read to compute them. Nor has it any in the metadata log, which has no
 * manifest. */
static inline bool segment_has_row(const struct segment *s)
{
    return !s->unscanned && !s->log->is_metadata;
}
/* Returns E_OK if the log's files can be used now. Otherwise returns the reason: the log is offline, or
 * another thread has it (E_LENT). */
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
/* Returns the number of segments whose base offset is at most `offset`. */
uint32_t log_count_segments_up_to(const struct log *log, int64_t offset);
uint32_t log_segment_number(const struct log *log, const struct segment *s);
/* Returns the offset at which segment i ends: the next segment's base offset, or the log's end. */
int64_t log_segment_end(const struct log *log, uint32_t i);
/* Replaces the `n` segments from the index `first` on with the `fresh_n` segments in `fresh`. The caller
 * frees the old segments. */
void log_segments_splice(struct log *log, uint32_t first, uint32_t n, struct segment *const *fresh,
                         uint32_t fresh_n);
/* owners.c. The "owner" of a log is the user to whom its producer state is charged. Each log of an
 * environment has joined exactly one owner. A log must have no open transactions when it leaves its owner. */
void log_join_owner(struct log *log, struct slice name);
void log_leave_owner(struct log *log);
/* Charges the log's open transactions to the user who owns the log. Call it after the log has taken over
 * another log's producer state. */
void log_count_transactions(struct log *log);
bool log_may_open_transaction(const struct log *log);
/* Counts one new producer, and evicts producers if the logs of `env` have more producers than their memory
 * limit allows. Call it for each new producer. The limit is checked only once in many calls. */
void log_evict_excess_producers(struct log_env *env);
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
/* Begins a new segment at the log's end, and syncs the whole log. It waits for the disk. */
enum err log_roll_durably(struct log *log);
/* Does the sync that is needed before the log can begin a new segment, if there is any. Usually that is the
 * sync of the partition's directory, so that a power cut can't lose the first segment's file. */
enum err log_prepare_roll(struct log *log);
/* True if the active segment may have to be rolled before the next checkpoint, by its size or its age. A log
 * that has only its first segment uses this to do the sync that the roll needs in advance. */
bool log_roll_is_near(const struct log *log);
/* Renames the segment's files to .deleted, schedules their removal after file.delete.delay.ms, and frees the
 * segment. */
enum err log_segment_drop(struct log *log, struct segment *s, int64_t now_ms);
/* log_remove_segment_later() and log_remove_directory_later() schedule a removal for after
 * file.delete.delay.ms. The removal is due at once if the disk is nearly full, or if REMOVALS_MAX files are
 * already waiting. The files of `s` must already be renamed to .deleted, and `s` may be a task's copy of a
 * segment. log_remove_directory_later() takes ownership of `path`. */
enum { REMOVALS_MAX = 8192 };
void log_remove_segment_later(struct log *log, const struct segment *s, int64_t now_ms);
void log_remove_directory_later(struct log *log, char *path, int64_t now_ms);
/* Moves the files that wait for removal in the log directory `dir` from `fork`, another thread's temporary
 * environment (lend.h), to the original environment. */
void log_removals_move_home(struct log_env *fork, struct log_dir *dir);
/* Returns the copy of the log directory `dir` that belongs to the temporary environment `fork` (lend.h). */
struct log_dir *log_fork_dir(struct log_env *fork, const struct log_dir *dir);
/* Returns true if the log's disk was found full a moment ago. No append is tried then. */
bool log_is_still_full(const struct log *log, int64_t now_ms);
/* Returns E_FULL if appending `bytes` would leave less than keep_free on the disk. */
enum err log_check_space(struct log *log, size_t bytes, int64_t now_ms);
/* Handles the error of a file operation, and returns the error that the public function in log.h should
 * return. A full disk marks the log directory as full. Damaged data gives E_CORRUPT_MESSAGE. Any other error
 * goes to log_fail(). */
enum err log_handle_error(struct log *log, enum err err, const char *doing);
/* Takes the log offline (log_has_failed()), and writes a message. */
void log_fail(struct log *log, enum err why, const char *doing);
/* Like log_fail(), for a failure whose message was already written. */
void log_mark_failed(struct log *log);
void log_assert_state(const struct log *log);
void log_assert_valid(const struct log *log); /* asserts the invariants in the head of log.c */
enum { BASE_DIGITS = 20 };                    /* digits of the offset in a segment file's name */
#define METADATA_FILE "partition.metadata"
void log_segment_push(struct log *log, struct segment *s);
enum err log_create_dir(struct log *log); /* creates the partition directory, and writes partition.metadata */
enum err log_recover(struct log *log, const struct log_start *from);
/* log_visit_headers() calls `visit` for the batches from the offset `from` on. Usually only the headers are
 * read, so `visit` also gets a batch whose records are damaged. But transaction markers, and the batches for
 * which `needs_batch` returns true, are read whole, and are skipped if their CRC is wrong. `needs_batch` may
 * be NULL. */
typedef enum err (*log_batch_fn)(struct log *log, const struct batch_view *v, void *arg);
enum err log_visit_headers(struct log *log, int64_t from,
                           bool (*needs_batch)(const struct log *log, const struct batch_view *v),
                           log_batch_fn visit, void *arg);
/* Rebuilds the producer state from the newest snapshot and the batches after that snapshot. It also rewrites
 * the .txnindex entries of the transaction markers from the offset `rewrite_from` on. */
enum err log_producers_rebuild(struct log *log, int64_t rewrite_from);
/* Syncs the .txnindex files whose entries before the recovery point were rewritten. Ordinary syncs would miss
 * those files, because they begin at the recovery point. */
enum err log_sync_rewritten_txn_indexes(struct log *log);
/* True if a repair has put back batches that the producer state and .txnindex don't have yet. */
bool log_awaits_reindex(const struct log *log);
/* Rebuilds the producer state and .txnindex from the first repaired batch (log_damage.reindex_from) on, and
 * syncs them. */
enum err log_reindex_repaired(struct log *log);
/* Rebuilds the segment's .txnindex, after an entry in it was found invalid. */
enum err log_rebuild_aborted(struct segment *s);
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
/* Returns the offset after the last batch of segment i. A gap may follow, so the next segment may begin
 * later. */
int64_t log_batches_end(const struct log *log, uint32_t i);
/* True if recovery would accept the batch `v` after the offset `end` even if no manifest describes the batch:
 * it leaves no gap, and its leader epoch doesn't fall. */
bool log_is_continued_by(const struct log *log, int64_t end, const struct batch_view *v);
/* Makes the next sync write the manifest. Without that manifest, recovery after a crash would cut the log off
 * before the offset `end`, for example at a gap. */
void log_require_manifest(struct log *log, int64_t end);
/* True if the next sync, even a LOG_SYNC_DATA, has to write the manifest. */
bool log_manifest_is_required(const struct log *log);
/* True if the next LOG_SYNC_ALL has to write the manifest. */
bool log_manifest_is_due(const struct log *log);
/* Returns a description of the log's present end (a tip): the active segment's size and checksums, and the
 * newest producer snapshot. A sync that begins now makes that state durable. */
struct manifest_tip log_current_tip(const struct log *log);
/* Encodes the log's next manifest file into `out`. The manifest describes the log from the offset `start` to
 * the end that *tip describes. *tip gets the new manifest's generation and CRC. */
void log_manifest_encode(struct log *log, int64_t start, struct manifest_tip *tip, struct bytes *out);
/* Sets the segments, leader epochs and damage of an empty log from the manifest `m`. */
void log_manifest_restore(struct log *log, const struct manifest *m);
/* Durably writes the manifest for what the log will be after a truncation that is about to happen: from the
 * offset `start` up to the segment that `last` describes. That part of the log must already be synced. */
enum err log_manifest_save_cut(struct log *log, int64_t start, struct manifest_segment last);
enum err log_manifest_remove(struct log *log); /* removes the log's manifest files, durably */

/* ---- past.c ---- */
void log_set_past_state(struct log *log, enum past_state state);
/* Raises the local start offset of a tiered log to `offset`, in memory only. The earlier records aren't
 * deleted from the partition, but exist only in the bucket from now on. The producer snapshot at `offset`
 * must already be on disk. */
void log_offload_before(struct log *log, int64_t offset);

/* ---- log_damage.c ---- */
const struct log_damage *log_damage_state(const struct log *log);
/* Returns the log's damage state for changing it. The next LOG_SYNC_ALL saves the change. */
struct log_damage *log_damage_edit(struct log *log);
/* Forgets the damaged offsets that are outside the log. Call it after the log's start has risen, or its end
 * has fallen. */
void log_damage_trim(struct log *log);
void log_damage_clear(struct log *log); /* forgets all damage, in memory only */
/* True if the active segment is damaged, so that new records need a new segment. */
bool log_end_is_damaged(const struct log *log);
/* Adds the offsets `r` to log_damage(), and writes a message to the server's log if that damage wasn't known
 * yet. */
void log_note_missing(struct log *log, struct offset_range r);

/* ---- files.c ---- */
void files_close(struct log_file *f);
/* Moves the segment's open files to the file cache of the environment `to`. Call it before s->log changes. */
void files_move(struct segment *s, struct log_env *to);
void files_close_excess(struct log_env *env, const struct segment *keep);
enum { FILE_IDLE_MS = 60000 };
void files_close_idle(struct log_env *env); /* closes the files that weren't used for FILE_IDLE_MS */

/* ---- index.c: the entries ("rows") of a segment's .index and .timeindex ---- */
/* Sets s->index_n and s->time_n from the sizes of the two index files. */
enum err index_load_row_counts(struct segment *s);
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
    int64_t aborted_last; /* no transaction in .txnindex has its marker after this offset */
    /* The newest entries of both indexes, which aren't written to the files yet. */
    uint32_t index_n;
    uint32_t time_n;
    uint8_t index[INDEX_TAIL_MAX * INDEX_ROW];
    uint8_t time[INDEX_TAIL_MAX * TIME_ROW];
};
/* Returns the segment's in-memory state for appends, and creates it if there is none. */
struct segment_tail *segment_tail(struct segment *s);
/* Reads the last entries of both index files, and sets s->indexed_at, s->max_indexed, s->index_n and
 * s->time_n. */
enum err index_load_last_rows(struct segment *s);
/* index_row_add() and time_row_add() add an entry to the segment's buffer of new index entries. After an
 * error, the index is still valid, but lacks the entry. */
enum err index_row_add(struct segment *s, struct index_row row);
/* Adds a .timeindex entry for s->max_timestamp, but only if that timestamp has risen since the last entry. */
enum err time_row_add(struct segment *s);
/* Finds the last index row whose offset is <= `offset`. Returns {base, 0} if there is none. */
enum err index_floor(struct segment *s, int64_t offset, struct index_row *out);
enum err index_count_rows_below(struct segment *s, int64_t offset, uint32_t *index_n, uint32_t *time_n);
enum err index_get(struct segment *s, uint32_t i, struct index_row *out);
/* Sets *n to the number of .index entries that point before the file position `at`. */
enum err index_count_rows_before(struct segment *s, int64_t at, uint32_t *n);
/* Moves the segment iterator `w` to the batch that the index entry `row` points to. Returns E_CORRUPT_MESSAGE
 * if that batch isn't there. */
enum err segment_walk_seek(struct segment_walk *w, struct index_row row);
enum err time_get(struct segment *s, uint32_t i, struct time_row *out);
/* Finds the last time index row whose timestamp is <= `timestamp`. Returns {-1, base} if there is none. */
enum err time_floor(struct segment *s, int64_t timestamp, struct time_row *out);
/* Removes the entries of both indexes from `offset` on. */
enum err index_truncate(struct segment *s, int64_t offset);
/* Keeps the first `index_n` entries of .index and the first `time_n` of .timeindex, and removes the rest. */
enum err index_keep_rows(struct segment *s, uint32_t index_n, uint32_t time_n);
void index_pages_drop(struct segment *s);
