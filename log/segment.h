/* One segment of a log on disk. Names are the base offset in 20 digits; integers are big-endian.
 *
 *     <base>.log        record batches, one after the other (proto/batch.h)
 *     <base>.index      8 bytes a row: last offset of a batch - base, position of that batch in .log
 *     <base>.timeindex  12 bytes a row: the largest timestamp so far, last offset of its batch - base
 *     <base>.txnindex   aborted transactions whose markers are in .log (aborted.h); none where nothing was aborted
 *     <offset>.snapshot producers at that offset (snapshot_files.h)
 *     <offset>.recovery empty: a start scans from this offset on, whatever the recovery checkpoint says (recovery_limit())
 *
 * The indexes get a row for the first batch after each index.interval.bytes. Rows wait in memory (the tail) until
 * there are INDEX_TAIL_MAX, a sync, a roll or an idle time. Losing them makes a search longer, never wrong.
 *
 * Suffixes: .deleted: will be deleted soon; .cleaned: compaction is writing it; .swap: it is replacing other
 *           segments.
 * Loop:   the log's.
 * Memory: about 100 bytes at rest. */
#pragma once
#include "log/log.h"

enum segment_file { SEGMENT_LOG, SEGMENT_INDEX, SEGMENT_TIME, SEGMENT_ABORTED, SEGMENT_FILES };
enum { INDEX_ROW = 8, TIME_ROW = 12, INDEX_TAIL_MAX = 64 };
#define INDEX_UNKNOWN UINT32_MAX

struct log_file;
struct segment_tail;
struct index_page;

struct segment {
    struct log *log;
    const char *suffix; /* "", or one of the above; static */
    int64_t base;
    int64_t size;          /* of .log: whole batches */
    int64_t last_end;      /* offset after its last batch; base: it is empty; -1: not known */
    int64_t max_timestamp; /* -1: none; INT64_MIN: not loaded */
    int64_t max_timestamp_offset;
    int64_t first_timestamp;  /* of its first batch, for rolling; INT64_MIN: not loaded */
    struct index_page *pages; /* cached, of both indexes */
    uint32_t index_n;         /* rows, those in the tail included; INDEX_UNKNOWN: not loaded */
    uint32_t time_n;
    uint32_t aborted_n;    /* rows of .txnindex; INDEX_UNKNOWN: not loaded */
    uint8_t unsynced;      /* a bit per segment_file */
    bool finished;         /* indexes are on their files and complete */
    bool no_index;         /* an index is missing; recovery rebuilds both */
    bool mending;          /* … now, in files that end in ".tmp" until they are on disk */
    bool grown;            /* preallocated: the file is longer than `size` */
    struct damage *damage; /* what is known of it (damage.h) */
    struct log_file *files[SEGMENT_FILES];
    struct segment_tail *tail; /* NULL at rest */
};

struct segment *segment_new(struct log *log, int64_t base, const char *suffix); /* no file yet */
void segment_free(struct segment *s); /* closes; what waits in the tail is lost */
/* dir/name/<base>.<kind><suffix>; the caller frees it. */
char *segment_path(const struct segment *s, enum segment_file kind, const char *suffix);
/* An open descriptor, made if there is none, lent until the next call that opens one: file_ref() to keep it
 * longer. */
enum err segment_file(struct segment *s, enum segment_file kind, struct file **out);
enum err segment_file_size(struct segment *s, enum segment_file kind, int64_t *size);
void segment_files_close(struct segment *s);

/* Appends n slices that make up whole batches, which `batches` describes. On an error nothing was appended: the bytes
 * are cut off again, or the directory is offline. */
struct segment_batch {
    int64_t last_offset;
    int64_t max_timestamp;
    size_t len;
};
enum err segment_append(struct segment *s, const struct slice *bytes, int n,
                        const struct segment_batch *batches, int batches_n);
/* index.interval.bytes, but at most 1 MiB, because each read scans the batch headers from the nearest index entry on. */
int32_t segment_index_interval(const struct segment *s);
/* Adds a batch that is at `at` in .log to the indexes and times. segment_append() does that too; recovery calls it
 * alone. */
enum err segment_note(struct segment *s, const struct segment_batch *b, int64_t at);
enum err segment_tail(struct segment *s);       /* creates s->tail if there is none */
enum err segment_tail_write(struct segment *s); /* waiting rows go to their files */
enum err segment_finish(struct segment *s);     /* rolled or closed: last time row, tail, preallocated rest */
/* To the start of the batch that holds the offset. Call segment_times() once the log's end is right, too. */
enum err segment_cut(struct segment *s, int64_t offset);
void segment_rest(struct segment *s);          /* writes the tail if it can, closes everything */
void segment_indexes_close(struct segment *s); /* forgets what it knows of them */
enum err segment_indexes_clear(struct segment *s);
enum err segment_indexes_place(struct segment *s); /* syncs rebuilt indexes and puts them in their place */
enum err segment_rename(struct segment *s, const char *suffix); /* all its files; missing ones are fine */

/* Rebuilds both indexes: a row didn't match the batches, or an index was missing. */
enum err segment_mend(struct segment *s);

/* The first batch in the file whose last offset is >= offset. E_EOF: none. E_CORRUPT_MESSAGE: that part is damaged;
 * *at and head->base_offset say where it begins. `head` has the fields of the header; its p is NULL. */
enum err segment_find(struct segment *s, int64_t offset, int64_t *at, struct batch_view *head);

/* Batch after batch, reading ahead. A new walk begins at the segment's start; `at` and `next` together begin it elsewhere. */
struct segment_walk {
    struct segment *s;
    struct file *file;
    int64_t at;     /* of the next batch */
    int64_t next;   /* the offset after the last batch */
    int64_t end;    /* all offsets are below it */
    int64_t behind; /* offset at which the next segment begins; -1: not known yet */
    int64_t buf_at;
    size_t buf_len;
    size_t ahead; /* how much is read at once */
    uint8_t *buf;
    uint8_t near[4096]; /* serves a short walk */
};
enum err segment_walk_open(struct segment_walk *w, struct segment *s, size_t ahead);
/* Begins at the last index row at or before `offset`. If its batch doesn't match, the indexes are rebuilt first. */
enum err segment_walk_to(struct segment_walk *w, struct segment *s, int64_t offset, size_t ahead);
enum err segment_walk_row(struct segment_walk *w, struct segment *s, int64_t offset,
                          size_t ahead); /* The same, but E_MALFORMED if the batch doesn't match. */
/* Begins at `offset`, or later if everything in between is older than `timestamp`. */
enum err segment_walk_time(struct segment_walk *w, struct segment *s, int64_t timestamp, int64_t offset,
                           size_t ahead);
/* The next header; damaged parts are skipped. v->p is NULL. E_EOF at the end. */
enum err segment_walk_head(struct segment_walk *w, struct batch_view *v);
/* The next batch, checked, in memory until the next call. E_CORRUPT_MESSAGE: it is damaged, and the walk stays there. */
enum err segment_walk_batch(struct segment_walk *w, struct batch_view *v);
void segment_walk_back(struct segment_walk *w, const struct batch_view *v); /* back to v, the last one */
enum err segment_walk_pass(struct segment_walk *w); /* skips the damaged part at w->at */
void segment_walk_close(struct segment_walk *w);
/* Sets max_timestamp for the batches that begin before `at`: from the last time row and the headers after it, because
 * a crash may keep an index row and lose its time row. The walk is long only if timestamps don't rise. E_MALFORMED:
 * no batch matches that time row. */
enum err segment_times_below(struct segment *s, int64_t at);
enum err segment_times(struct segment *s); /* fills max_timestamp, first_timestamp */
