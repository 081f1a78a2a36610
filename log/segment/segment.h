/* One segment of a partition's log: its files in Kafka's format, and the functions that append to them and
 * search them. The files are named by the base offset in 20 digits. Integers are big-endian. An entry of an
 * index is called a "row".
 *
 *     <base>.log        record batches, one after the other (proto/batch.h)
 *     <base>.index      8 bytes a row: last offset of a batch - base, position of that batch in .log
 *     <base>.timeindex  12 bytes a row: the largest timestamp so far, last offset of its batch - base
 *     <base>.txnindex   aborted transactions whose markers are in .log (aborted.h); absent if there are none
 *     <offset>.snapshot the producer state at that offset (snapshot_files.h)
 *     <offset>.recovery empty; without a manifest, the recovery point is at most this offset (adopt.c)
 *
 * A file name may have a further suffix: .deleted if the file will be deleted soon, .cleaned while compaction
 * writes it, and .swap while it replaces other segments.
 *
 * The indexes get a row for the first batch after every index.interval.bytes. New rows wait in memory until
 * there are INDEX_TAIL_MAX of them, or until the segment is synced, rolled or idle. Losing those rows makes a
 * search longer, but never wrong. The next row is due by its distance from the last row in the index, so
 * closed files, restarts and truncations don't delay it.
 *
 * Kafka 3 writes coarse indexes as a follower and when it compacts: one row for all batches of an append,
 * with the position of the first batch and the offset of the last. weir uses such indexes as they are,
 * because rebuilding them would read every byte of a broker.
 *
 * Loop:   that of the log.
 * Memory: about 200 bytes while the segment is idle, and 1 KB more while it is appended to. See also
 *         damage/scan.h. */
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
    const char *suffix;      /* of the file names: "", ".deleted", ".cleaned" or ".swap"; a static string */
    struct manifest_row row; /* what the segment's files must contain, by the manifest */
    int64_t base;
    int64_t size;          /* the bytes that the .log file should have */
    int64_t unwritten;     /* bytes at the end of .log that wait for their write-back (unwritten.h) */
    int64_t max_timestamp; /* -1 if there is no timestamp; INT64_MIN if not loaded yet */
    int64_t max_timestamp_offset;
    /* The timestamp of the first batch, for segment.ms; INT64_MIN if not loaded yet. */
    int64_t first_timestamp;
    struct index_page *pages; /* the cached pages of both indexes */
    /* The .log position in the last .index entry; 0 if there is no entry, -1 if not loaded yet. */
    int32_t indexed_at;
    /* Entries of .index, including those still in memory; INDEX_UNKNOWN if not loaded yet. `time_n` is the
     * same for .timeindex. */
    uint32_t index_n;
    uint32_t time_n;
    uint32_t aborted_n;    /* entries that .txnindex has; row.aborted_n is how many it must have */
    uint32_t snapshot_crc; /* CRC of the producer snapshot at `base`; 0 if none is known */
    uint8_t unsynced;      /* bit (1 << kind) for each enum segment_file that needs a sync */
    uint8_t syncing;       /* like `unsynced`, for the files that a running sync includes (sync.c) */
    uint8_t to_reindex;    /* what log_reindex() has to rebuild: enum reindex (cold.h) */
    /* The checksums in `row` are unknown until all batches have been read once (manifest.h). */
    bool unscanned : 1;
    bool doubted : 1;            /* log_doubt_first_segment() has made the log unverified because of it */
    bool rebuilt : 1;            /* this process has tried to rebuild the indexes */
    bool max_indexed : 1;        /* .timeindex already has max_timestamp; loaded together with indexed_at */
    bool finished : 1;           /* the indexes are complete and written to their files */
    bool no_index : 1;           /* an index is missing; recovery rebuilds both */
    bool rebuilding : 1;         /* the indexes are being rebuilt in ".tmp" files */
    bool preallocated : 1;       /* the file is longer than `size` */
    struct damage *damage;       /* the list of the segment's known damaged parts (damage.h) */
    struct segment_scans *scans; /* the progress of checks against the manifest (scan.h); usually NULL */
    /* Values that `row` (the size, end offset and checksums) had when the segment was shorter. A check of the
     * batches can start from such a value, in the middle of the segment (scan.h). */
    VECTOR(struct manifest_row) past_rows;
    struct log_file *files[SEGMENT_FILES];
    struct segment_tail *tail; /* new index entries and the latest batches' positions; NULL while idle */
};

/* Allocates a segment in memory. It creates no file. */
struct segment *segment_new(struct log *log, int64_t base, const char *suffix);
/* Returns a new segment of `log` that uses the same files as `s`, and starts with what `s` knows about
 * them. */
struct segment *segment_copy(struct log *log, const struct segment *s);
/* Gives `s` the timestamps and the damage that were found through `copy`, a segment_copy() of it. */
void segment_learn_from(struct segment *s, const struct segment *copy);
/* Frees the segment, and closes its files. Index entries that aren't written to the files yet are lost. */
void segment_free(struct segment *s);
/* Returns the path dir/name/<base>.<kind><suffix>. The caller frees it. */
char *segment_path(const struct segment *s, enum segment_file kind, const char *suffix);
/* Sets *out to the segment's file of that `kind`, and opens or creates the file if needed. The pointer stays
 * valid until the next call that opens a file; use file_ref() to keep it longer. */
enum err segment_file(struct segment *s, enum segment_file kind, struct file **out);
enum err segment_create_log(struct segment *s); /* creates the empty .log file of a new segment */
enum err segment_file_size(struct segment *s, enum segment_file kind, int64_t *size);
/* Opens a reader for the segment's .log file. */
enum err segment_open_reader(struct segment *s, struct batch_reader *out);
/* Removes the segment's files, except those with a suffix such as .deleted. It doesn't sync. */
enum err segment_remove_files(struct segment *s);
void segment_files_close(struct segment *s);

/* Appends the `n` slices in `bytes` to the .log file. Together they must be whole batches, whose headers are
 * in `batches`. On an error nothing is appended: the file is truncated to its old size, or else the log goes
 * offline. */
enum err segment_append(struct segment *s, const struct slice *bytes, int n, const struct batch_view *batches,
                        int batches_n);
/* Returns the bytes between two index entries: index.interval.bytes, but at most 1 MiB, because each read
 * scans the batch headers from the nearest index entry on. */
int32_t segment_index_interval(const struct segment *s);
/* Updates the indexes and timestamps for the batch at position `at` of the .log file. Called by
 * segment_append() and by recovery. */
enum err segment_index_batch(struct segment *s, const struct batch_view *b, int64_t at);
/* Reads everything that appends need to know from the segment's files, so that later appends never read from
 * the disk. */
enum err segment_load_for_appends(struct segment *s);
bool segment_is_loaded_for_appends(const struct segment *s);
/* Writes the index entries that wait in memory to .index and .timeindex. */
enum err segment_tail_write(struct segment *s);
/* Completes the indexes, and cuts off preallocated space. It is called when the segment is rolled, or the log
 * is closed. */
enum err segment_finish(struct segment *s);
/* Truncates .log and .txnindex to the sizes in `row`. Call index_truncate() first. Afterwards, update the
 * log's end, and then call segment_load_for_appends(). */
enum err segment_truncate(struct segment *s, const struct manifest_row *row);
/* For an idle segment: closes its files, and frees its buffers. */
void segment_release_files(struct segment *s);
/* Drops all index data that the segment has in memory, including entries that aren't written to the files
 * yet. */
void segment_indexes_forget(struct segment *s);
/* Drops all index data that the segment has in memory, including unwritten entries, and closes both index
 * files. */
void segment_indexes_close(struct segment *s);
enum err segment_indexes_install(struct segment *s); /* renames rebuilt indexes into place, durably */
/* Renames all of the segment's files so that they have this suffix. Missing files are skipped. */
enum err segment_rename(struct segment *s, const char *suffix);
/* Renames the segment's files to *.deleted. If the disk is too full for a rename, it deletes the files at
 * once. */
enum err segment_mark_deleted(struct segment *s);
enum err segment_sync(struct segment *s); /* syncs the segment's files that have unsynced changes */

/* Scans the segment, records all damage, and rebuilds both indexes. An event loop that must not wait for the
 * disk (cold.h) can't do that. There the first call leaves the work to log_reindex(), and returns E_COLD. If
 * the index still seems wrong after that rebuild, later calls return E_OK without rebuilding, and the caller
 * has to do without the index. */
enum err segment_rebuild_indexes(struct segment *s);

/* Returns the distance in bytes between index entries beyond which the index counts as too sparse. A correct
 * index has its next entry long before that. */
int64_t segment_sparse_bytes(const struct segment *s);
/* Finds the first batch whose last offset is >= `offset`, and sets *at to its file position. `head` receives
 * only the header's fields, and head->p is NULL. Returns E_EOF if there is no such batch. Returns
 * E_CORRUPT_MESSAGE if the offset is in a damaged part; *at and head->base_offset then say where that part
 * begins. An index that turns out to be wrong or far too sparse is rebuilt. */
enum err segment_find(struct segment *s, int64_t offset, int64_t *at, struct batch_view *head);

/* An iterator over the batches of a segment, with read-ahead. It begins at the segment's start; set `at` and
 * `next` to begin elsewhere. */
struct segment_walk {
    struct segment *s;
    struct file *file;
    int64_t at;   /* file position of the next batch */
    int64_t next; /* the offset after the batch that was read last */
    int64_t end;  /* the offset at which the segment's batches should end */
    int64_t buf_at;
    size_t buf_len;
    size_t ahead;      /* bytes to read at once */
    int64_t ahead_end; /* the read-ahead stops at this file position */
    uint8_t *buf;
    uint8_t near[4096]; /* serves as `buf` if the read-ahead is small */
};
enum err segment_walk_open(struct segment_walk *w, struct segment *s, size_t ahead);
/* Opens the iterator `w` at the batch that the last index entry at or before `offset` points to. If the entry
 * doesn't match that batch, the indexes are rebuilt first. */
enum err segment_walk_to(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead);
/* Opens the iterator `w` at the batch that the last index entry at or before `offset` points to. Unlike
 * segment_walk_to(), it returns E_MALFORMED if the entry doesn't match that batch, and rebuilds nothing. */
enum err segment_walk_row(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead);
/* Opens the iterator `w` for a search by timestamp. The iterator begins near `offset`, or later if the time
 * index shows that all batches in between are older than `timestamp`. */
enum err segment_walk_time(struct segment_walk *w, struct segment *s, int64_t timestamp, int64_t offset,
                           size_t ahead);
/* Reads the next batch's header into *v, and sets v->p to NULL. Damaged parts are skipped. Offsets that are
 * missing at the segment's end count as a damaged part without bytes. Returns E_EOF at the segment's end. */
enum err segment_walk_head(struct segment_walk *w, struct batch_view *v);
/* Reads and validates the next batch, which stays in memory until the next call. Returns E_CORRUPT_MESSAGE,
 * without advancing the walk, if the batch is damaged. */
enum err segment_walk_batch(struct segment_walk *w, struct batch_view *v);
/* Rewinds the iterator by one batch, so that `v`, the batch just read, comes next again. */
void segment_walk_back(struct segment_walk *w, const struct batch_view *v);
enum err segment_walk_skip_damage(struct segment_walk *w); /* skips the damaged part at w->at */
void segment_walk_close(struct segment_walk *w);
/* Sets s->max_timestamp to the largest timestamp of the batches that begin before the file position `at`. It
 * starts from the last .timeindex entry, and reads the batch headers after that entry, because a crash may
 * keep a .index entry but lose the matching .timeindex entry. That walk is long only if the timestamps don't
 * rise. Returns E_MALFORMED if no batch matches the .timeindex entry. */
enum err segment_load_timestamps_below(struct segment *s, int64_t at);
/* Sets s->max_timestamp by reading all batch headers, without using the indexes. */
enum err segment_scan_timestamps(struct segment *s);
enum err segment_load_timestamps(struct segment *s); /* Sets s->max_timestamp and s->first_timestamp. */
