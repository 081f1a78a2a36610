/* One segment of a log on disk. Names are the base offset in 20 digits; integers are big-endian.
 *
 *     <base>.log        record batches, one after the other (proto/batch.h)
 *     <base>.index      8 bytes a row: last offset of a batch - base, position of that batch in .log
 *     <base>.timeindex  12 bytes a row: the largest timestamp so far, last offset of its batch - base
 *     <base>.txnindex   aborted transactions whose markers are in .log (aborted.h); none where nothing was aborted
 *     <offset>.snapshot producers at that offset (snapshot_files.h)
 *     <offset>.recovery empty: without a manifest, the recovery point is at most this offset (adopt.c)
 *
 * The indexes get a row for the first batch after each index.interval.bytes. Rows wait in memory (the tail) until
 * there are INDEX_TAIL_MAX, a sync, a roll or an idle time. Losing them makes a search longer, never wrong. The next row is due by
 * its distance from the last one in the index, so closed files, restarts and truncations don't delay it.
 *
 * Kafka 3 writes coarse indexes as a follower and when it compacts: one row for all batches of an append, with the position of the first
 * and the offset of the last. They are used as they are, because rebuilding them would read every byte of a broker.
 *
 * Suffixes: .deleted: will be deleted soon; .cleaned: compaction is writing it; .swap: it is replacing other
 *           segments.
 * Loop:   the log's.
 * Memory: about 200 bytes while idle, and 1 KB more while it is appended to. See also scan.h. */
#pragma once
#include "log/log.h"
#include "log/read.h"

enum segment_file { SEGMENT_LOG, SEGMENT_INDEX, SEGMENT_TIME, SEGMENT_ABORTED, SEGMENT_FILES };
enum { INDEX_ROW = 8, TIME_ROW = 12, INDEX_TAIL_MAX = 32 };
#define INDEX_UNKNOWN UINT32_MAX

extern const char *const segment_file_endings[SEGMENT_FILES];

struct batch_reader;
struct log_file;
struct segment_tail;
struct index_page;

struct segment {
    struct log *log;
    const char *suffix;      /* "", or one of the above; static */
    struct manifest_row row; /* what its files must contain */
    int64_t base;
    int64_t size;          /* that .log should have */
    int64_t unwritten;     /* so many of its last bytes wait for their write-back (unwritten.h) */
    int64_t max_timestamp; /* -1: none; INT64_MIN: not loaded */
    int64_t max_timestamp_offset;
    int64_t first_timestamp;  /* of its first batch, for rolling; INT64_MIN: not loaded */
    struct index_page *pages; /* cached, of both indexes */
    int32_t indexed_at;       /* position in the last index row; 0: no row; -1: not loaded */
    uint32_t index_n;         /* rows, those in the tail included; INDEX_UNKNOWN: not loaded */
    uint32_t time_n;
    uint32_t aborted_n;          /* rows that .txnindex has; row.aborted_n says how many it must have */
    uint32_t snapshot_crc;       /* as in struct manifest_segment */
    uint8_t unsynced;            /* a bit per segment_file */
    uint8_t syncing;             /* like `unsynced`, for the files that a running sync includes (sync.c) */
    uint8_t to_reindex;          /* what log_reindex() has to rebuild: enum reindex (cold.h) */
    bool unscanned : 1;          /* its row is incomplete until a scan has read all batches (manifest.h) */
    bool rebuilt : 1;            /* this process has tried to rebuild the indexes */
    bool max_indexed : 1;        /* the time index has max_timestamp; loaded with indexed_at */
    bool finished : 1;           /* the indexes are complete and written to their files */
    bool no_index : 1;           /* an index is missing; recovery rebuilds both */
    bool rebuilding : 1;         /* the indexes are being rebuilt in ".tmp" files */
    bool preallocated : 1;       /* the file is longer than `size` */
    struct damage *damage;       /* its known damaged parts (damage.h) */
    struct segment_scans *scans; /* scan.h; NULL as a rule */
    VECTOR(struct manifest_row) past_rows; /* scan.h */
    struct log_file *files[SEGMENT_FILES];
    struct segment_tail *tail; /* what the latest appends have left in memory; NULL while idle */
};

struct segment *segment_new(struct log *log, int64_t base, const char *suffix); /* no file yet */
/* Makes a segment of `log` for the files of `s`, with what is known about them. */
struct segment *segment_copy(struct log *log, const struct segment *s);
void segment_learn_from(struct segment *s, const struct segment *copy); /* its timestamps and damage */
void segment_free(struct segment *s); /* closes its files; unwritten index rows are lost */
/* Returns the path dir/name/<base>.<kind><suffix>. The caller frees it. */
char *segment_path(const struct segment *s, enum segment_file kind, const char *suffix);
/* Returns one of the segment's files, opening or creating it if needed. It stays valid until the next call that opens a file; use
 * file_ref() to keep it longer. */
enum err segment_file(struct segment *s, enum segment_file kind, struct file **out);
enum err segment_create_log(struct segment *s); /* the empty .log of a new segment */
enum err segment_file_size(struct segment *s, enum segment_file kind, int64_t *size);
enum err segment_open_reader(struct segment *s, struct batch_reader *out); /* of its .log */
enum err segment_remove_files(struct segment *s); /* those without a suffix; no sync */
void segment_files_close(struct segment *s);

/* Appends n slices that make up whole batches, which `batches` describes. On an error nothing is appended: the file is truncated again, or
 * the log goes offline. */
enum err segment_append(struct segment *s, const struct slice *bytes, int n, const struct batch_view *batches,
                        int batches_n);
/* index.interval.bytes, but at most 1 MiB, because each read scans the batch headers from the nearest index entry on. */
int32_t segment_index_interval(const struct segment *s);
/* Updates the indexes and timestamps for the batch at position `at` of the .log file. Called by segment_append() and by recovery. */
enum err segment_index_batch(struct segment *s, const struct batch_view *b, int64_t at);
/* Loads all that an append needs to know of the segment's files, so that appends never read. */
enum err segment_load_for_appends(struct segment *s);
bool segment_is_loaded_for_appends(const struct segment *s);
enum err segment_tail_write(struct segment *s); /* writes the buffered index rows */
enum err segment_finish(struct segment *s); /* on roll or close: completes the indexes, trims preallocation */
/* Truncates .log and .txnindex to `row`, after index_truncate(). Call segment_load_for_appends() after updating the log's end. */
enum err segment_truncate(struct segment *s, const struct manifest_row *row);
/* For an idle segment: closes its files, and frees its buffers. */
void segment_release_files(struct segment *s);
/* Drops all that memory has of the indexes, unwritten rows too. */
void segment_indexes_forget(struct segment *s);
void segment_indexes_close(struct segment *s);       /* the same, and closes their files */
enum err segment_indexes_install(struct segment *s); /* renames rebuilt indexes into place, durably */
/* Renames all its files; skips missing ones. */
enum err segment_rename(struct segment *s, const char *suffix);
/* Renames its files to .deleted. If the disk is too full for that, it deletes them. */
enum err segment_mark_deleted(struct segment *s);
enum err segment_sync(struct segment *s); /* its unsynced files */

/* Rebuilds both indexes, and finds all damage. If the call must not wait (cold.h), it leaves that to log_reindex(), but only once: if that
 * hasn't helped, it returns E_OK, and the caller has to do without the index. */
enum err segment_rebuild_indexes(struct segment *s);

/* A sound index has a row for a batch long before that batch is so far from the previous row. */
int64_t segment_sparse_bytes(const struct segment *s);
/* Finds the first batch whose last offset is >= `offset`. `head` receives only the header fields; its p is NULL. E_EOF: there is no such
 * batch. E_CORRUPT_MESSAGE: the offset is in a damaged part, which begins at *at and head->base_offset. An index that turns out to be
 * wrong or far too sparse is rebuilt. */
enum err segment_find(struct segment *s, int64_t offset, int64_t *at, struct batch_view *head);

/* Iterates over the batches of a segment, with read-ahead. It begins at the segment's start; set `at` and `next` to begin elsewhere. */
struct segment_walk {
    struct segment *s;
    struct file *file;
    int64_t at;   /* file position of the next batch */
    int64_t next; /* the offset after the last batch */
    int64_t end;  /* where its batches should end */
    int64_t buf_at;
    size_t buf_len;
    size_t ahead;      /* how much is read at once */
    int64_t ahead_end; /* nothing beyond this position is read before it is needed */
    uint8_t *buf;
    uint8_t near[4096]; /* the buffer if the read-ahead is small */
};
enum err segment_walk_open(struct segment_walk *w, struct segment *s, size_t ahead);
/* Begins at the last index row at or before `offset`. If its batch doesn't match, the indexes are rebuilt first. */
enum err segment_walk_to(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead);
/* Like segment_walk_to(), but E_MALFORMED if the batch doesn't match. */
enum err segment_walk_row(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead);
/* Opens a walk at `offset`, or later if all batches in between are older than `timestamp`. */
enum err segment_walk_time(struct segment_walk *w, struct segment *s, int64_t timestamp, int64_t offset,
                           size_t ahead);
/* Reads the next batch header, skipping damaged parts. Offsets that are missing at the segment's end are one, without bytes. v->p is NULL. Returns E_EOF at the end. */
enum err segment_walk_head(struct segment_walk *w, struct batch_view *v);
/* Reads and validates the next batch, which stays in memory until the next call. E_CORRUPT_MESSAGE: it is damaged, and the walk doesn't
 * advance. */
enum err segment_walk_batch(struct segment_walk *w, struct batch_view *v);
/* Rewinds to v, the batch just read. */
void segment_walk_back(struct segment_walk *w, const struct batch_view *v);
enum err segment_walk_skip_damage(struct segment_walk *w); /* skips the damaged part at w->at */
void segment_walk_close(struct segment_walk *w);
/* Sets max_timestamp for the batches that begin before `at`: from the last time row and the headers after it, because
 * a crash may keep an index row and lose its time row. The walk is long only if timestamps don't rise. E_MALFORMED:
 * no batch matches that time row. */
enum err segment_load_timestamps_below(struct segment *s, int64_t at);
enum err segment_scan_timestamps(struct segment *s); /* sets max_timestamp without the indexes */
enum err segment_load_timestamps(struct segment *s); /* fills max_timestamp, first_timestamp */
