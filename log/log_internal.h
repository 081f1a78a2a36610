/* State and functions that the files of log/ share. No other folder includes it. */
#pragma once
#include "base/list.h"
#include "base/trace.h"
#include "log/segment.h"

/* No leader may move a log beyond this offset, so that later appends can't overflow. */
#define OFFSET_MAX (INT64_MAX / 2)

/* An open descriptor. The least recently used is closed when there are more than files_max; one with unsynced
 * bytes of a durable topic isn't. */
struct log_file {
    struct list link;
    struct segment *segment;
    enum segment_file kind;
    struct file *file;
    int64_t used_ms;
};

/* 4 KB of an index as read: whole rows. */
struct index_page {
    struct list link;        /* env->pages, least recently used first */
    struct index_page *next; /* of the segment's, most recently used first */
    struct segment *segment;
    enum segment_file kind;
    uint32_t number;
    uint32_t rows;
    uint8_t bytes[4096];
};

/* A file or directory that is deleted at due_ms. */
struct log_removal {
    struct list link;
    int64_t due_ms;
    char *path;
    bool has_files; /* a directory, whose files are deleted first */
};

struct log_env {
    struct log_env_config config;
    struct io *io;
    struct heap *heap;
    uint64_t seed;
    int64_t now_ms;    /* the wall clock, as of the last call */
    struct list files; /* least recently used first */
    int files_n;
    bool trimming;     /* closing descriptors, which may open others */
    struct list pages; /* of index.c, likewise */
    int pages_n;
    struct list removals; /* by due_ms */
    int64_t removals_n;
    struct list logs;
    int64_t segments_n;      /* of all logs */
    int64_t transactions_n;  /* open ones, of all logs */
    int64_t producers_added; /* since all were last counted */
    int64_t rolls_warned_ms;
    int64_t transactions_warned_ms;
    VECTOR(struct log_dir *) dirs;
    struct log_counters counters;
};

struct log {
    struct list link; /* env->logs */
    struct log_env *env;
    struct log_dir *dir;
    char *name;
    const struct log_config *config;
    struct segment **segments; /* by base; the last is the active one; none before the first append */
    uint32_t segments_n;
    uint32_t segments_room;
    int64_t start;
    int64_t end;
    int64_t synced;
    int64_t recovered;
    int64_t settled;      /* the last stable offset when it was last synced */
    int64_t checkpointed; /* the recovery point that the checkpoint has, or may have */
    int64_t limit;        /* of the .recovery file; INT64_MAX: there is none */
    int64_t unsynced_ms;  /* when the oldest unsynced append came */
    int64_t active_ms;    /* when the active segment was made, as far as known */
    int32_t jitter_ms;
    enum err sync_err;         /* the result of the sync in progress */
    uint32_t cuts;             /* truncations and restarts so far: a cleaning that began before one ends */
    bool made;                 /* the directory is there */
    bool promised;             /* as in struct log_start */
    struct log_start *opening; /* NULL: it is open */
    bool names_loose;          /* the names of its files aren't durable yet */
    bool parent_loose;         /* its own name isn't durable yet */
    bool id_loose;             /* partition.metadata isn't durable yet … */
    bool epochs_loose;         /* … nor is the epochs' file */
    struct uuid topic_id;
    struct epochs epochs;
    struct producers producers;
};

static inline struct segment *log_active(const struct log *log)
{
    return log->segments_n ? log->segments[log->segments_n - 1] : NULL;
}
static inline bool log_unsynced(const struct log *log)
{
    return log->synced < log->end;
}
char *log_path(const struct log *log);    /* dir/name; the caller frees it */
enum err log_names_sync(struct log *log); /* makes the names of its files durable */
struct segment *log_segment_at(const struct log *log,
                               int64_t offset); /* the last with base <= offset; or NULL */
uint32_t log_segment_number(const struct log *log, const struct segment *s);
int64_t log_segment_end(const struct log *log, uint32_t i); /* base of the next, or the log's end */
/* `fresh` takes the place of n segments from `first` on; the old ones are the caller's. */
void log_segments_splice(struct log *log, uint32_t first, uint32_t n, struct segment *const *fresh,
                         uint32_t fresh_n);
/* The limits of append.c. */
enum {
    LOG_SEGMENTS_MANY = 1000,
    LOG_SEGMENTS_FEW = 16,
    SNAPSHOT_PRODUCERS_MANY = 1000,
    SEGMENT_ABORTED_MAX = 50000,
    LOG_TRANSACTIONS_MAX = 10000,
    LOG_TRANSACTIONS_FEW = 4,
};
enum err log_roll(struct log *log, int64_t base, int64_t now_ms);
/* Call it before an append. After a truncation, or if the replica is a new copy, the checkpoint may have a recovery
 * point after the log's end. Then a start would assume that new records before that point had been synced. The
 * .recovery file prevents that. E_FULL: try again. */
enum err recovery_limit(struct log *log);
/* Renamed to .deleted, removed at now + file.delete.delay.ms (delay 0: at once); frees the segment. */
enum err log_segment_drop(struct log *log, struct segment *s, int64_t now_ms);
void log_remove_later(struct log_env *env, char *path, bool is_dir, int64_t due_ms); /* takes the path */
/* When a file that is given up now may be deleted: after file.delete.delay.ms, or at once if the disk is nearly full or
 * REMOVALS_MAX files wait already. */
enum { REMOVALS_MAX = 8192 };
int64_t log_removal_ms(const struct log *log, int64_t now_ms);
/* Returns true if the directory was full a moment ago. Then no append is tried. */
bool log_still_full(const struct log *log, int64_t now_ms);
/* E_FULL: these bytes more would leave less than keep_free. */
enum err log_room(struct log *log, size_t bytes, int64_t now_ms);
/* Handles the error of a file operation. If the disk is full, the directory is marked so. Other errors take it
 * offline, but not damaged data, which is E_CORRUPT_MESSAGE. Returns what a caller of log.h gets. */
enum err log_failed(struct log *log, enum err err, const char *doing);
void log_check(const struct log *log); /* the invariants of log.c */
/* Saves the epochs after a change, before the first batch of a new epoch is written. */
enum err log_epochs_keep(struct log *log);
enum { BASE_DIGITS = 20 }; /* of the offset in a file's name */
#define METADATA_FILE "partition.metadata"
#define LIMIT_SUFFIX  ".recovery"
void log_segment_push(struct log *log, struct segment *s);
enum err log_make(struct log *log); /* the directory, for the first append */
/* listing.c: finds the segments and their sizes, and removes leftovers of a crash. *missing: a segment has no .log
 * any more. */
enum err log_directory_load(struct log *log, const char *path, bool *missing);
/* recover.c. `agree` is called if the directory exists, after leftovers of a crash were removed and before segments
 * are read. */
enum err log_recover(struct log *log, const struct log_start *from, enum err (*agree)(struct log *log));
/* Rebuilds the producers from the newest snapshot and the batches after it. Writes the .txnindex rows of markers from
 * `doubt` on again. */
enum err log_producers_rebuild(struct log *log, int64_t doubt);
/* Adds the aborted transactions that have records in [from, upto) to `out`. */
enum err log_aborted(struct log *log, int64_t from, int64_t upto, struct aborted_list *out);
/* A control batch must be in memory as a whole, because its marker is read. */
void producer_batch_of(const struct batch_view *v, struct producer_batch *b);

/* ---- files.c ---- */
void files_close(struct log_file *f);
/* Closes segments whose files weren't used since then. */
void files_rest(struct log_env *env, int64_t unused_since_ms);

/* ---- index.c: rows of a segment's two indexes ---- */
enum err index_rows_load(struct segment *s); /* how many there are, from the files' sizes */
struct index_row {
    int64_t offset;
    int64_t at;
};
struct time_row {
    int64_t timestamp;
    int64_t offset;
};
struct segment_tail {
    int64_t since_row; /* bytes appended since the last row */
    int64_t time_last; /* timestamp of the last time row; -1: none */
    uint32_t index_n;
    uint32_t time_n;
    struct index_row index[INDEX_TAIL_MAX];
    struct time_row time[INDEX_TAIL_MAX];
};
/* The last row with offset <= the wanted one; {base, 0} before the first. */
enum err index_floor(struct segment *s, int64_t offset, struct index_row *out);
enum err index_get(struct segment *s, uint32_t i, struct index_row *out);
/* All batches that begin before `at` end below *offset. The index gives it, so it may be higher than necessary.
 * INT64_MAX: the index has no such row. */
enum err index_bound(struct segment *s, int64_t at, int64_t *offset);
enum err time_get(struct segment *s, uint32_t i, struct time_row *out);
/* The last row with a timestamp <= the wanted one; {-1, base} before the first. */
enum err time_floor(struct segment *s, int64_t timestamp, struct time_row *out);
enum err time_row_add(struct segment *s);              /* if max_timestamp rose since the last row */
enum err index_cut(struct segment *s, int64_t offset); /* rows of offsets >= offset go */
void index_pages_drop(struct segment *s);
