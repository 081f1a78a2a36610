/* Finds the batches of a log, as ranges of its files. log.h has the rules for loops and errors. */
#pragma once
#include "log/log.h"

/* ---- by offset ---- */
struct aborted_list {
    struct heap *heap;
    VECTOR(struct aborted);
    uint32_t rows_read; /* .txnindex rows read by the search */
};
struct log_limits {
    int64_t up_to;    /* only batches that end before this offset: the high watermark or last stable offset */
    size_t max_bytes; /* may end the range inside a batch */
    bool min_one;     /* return the whole first batch even if it exceeds max_bytes */
    /* For a reader that copies or replays the batches, and checks their CRCs: the log checks what those don't cover, the offset and the
     * epoch in each header. E_CORRUPT_MESSAGE then also means that damage elsewhere in the segment makes that impossible (scan.h). */
    bool checks_header;
    /* The batches that the manifest on disk covers are checked even without checks_header. A follower also gets the good batches of a
     * damaged segment, which may be the last copy: see log_range.is_unchecked. */
    bool is_for_follower;
    /* With checks_header: nothing is read from a damaged segment. If only deleted records are damaged, the rest is noted for repair. */
    bool needs_whole_segment;
    /* If not NULL, receives the aborted transactions that have records in the range, and perhaps some that begin soon after it. The caller
     * frees aborted->v. Such a read treats a transactional batch as damaged if there is damage after it, which may hide its marker. */
    struct aborted_list *aborted;
};
struct log_range {
    struct file *file;           /* the caller must unref it; NULL if len is 0 */
    struct range_origin *origin; /* the log's owner may note here who loads the bytes */
    int64_t at;
    size_t len;
    int64_t base_offset; /* of the first batch */
    int64_t first_end;   /* the offset after that batch */
    size_t first_len;    /* full size of the first batch, which may exceed `len` */
    bool warm;           /* it was appended a moment ago, so it is in the page cache */
    bool is_unchecked; /* despite checks_header: its segment is damaged or unscanned, so no row confirms it */
};
/* Returns the file range from the batch with `offset`, or the next batch, up to the segment's end or a known damaged part.
 * E_OFFSET_OUT_OF_RANGE: outside start … end. At the end or past up_to: E_OK and an empty range.
 * E_CORRUPT_MESSAGE: that batch is damaged; the log line says where readers can continue. Only headers are checked here; checksums are
 * for the reader to check.
 * E_COLD: the search would wait for the disk. *out is the range that it needs: have the pool file_warm() it, drop it, and call again.
 * E_PENDING: call again after log_reindex(), or when the log is no longer lent. Only a serving loop gets these two. */
enum err log_read(struct log *log, int64_t offset, const struct log_limits *limits, struct log_range *out);
void log_range_drop(struct log_range *r);
/* Notes that the first batch of `range` has a wrong CRC, and logs it. The range may have been dropped. */
void log_note_bad_batch(struct log *log, const struct log_range *range);
/* Looks for damage in about `max_bytes` of batches from `offset` on, as far as they are in the page cache. Returns the bytes that it read. */
int64_t log_check_batches(struct log *log, int64_t offset, int64_t max_bytes);
/* Does the long work that reads have left to it (`needs_reindex`), such as rebuilding a wrong index. It waits for the disk. */
enum err log_reindex(struct log *log);

/* `at` is the batch's position in the file, and head->p is NULL. Returns false to stop. It must not use any log. */
typedef bool (*log_header_fn)(void *arg, const struct batch_view *head, int64_t at);
/* Calls `each` for the batches that lie wholly in a range that log_read() has just returned.
 * It checks the CRC of those that have at most COLD_SCAN_MAX bytes.
 * Errors: as for log_read(), with the range of E_COLD in *cold. */
enum err log_read_headers(struct log *log, const struct log_range *range, log_header_fn each, void *arg,
                          struct log_range *cold);

/* ---- by timestamp ---- */
struct log_at {
    int64_t offset; /* -1: none */
    int64_t timestamp;
    int32_t leader_epoch;
};
/* A search for the first record at or after a timestamp. The caller sets the first four fields and zeroes the rest. */
struct log_search {
    int64_t timestamp;
    bool largest; /* find the largest timestamp, and ignore `timestamp` */
    int64_t up_to;
    struct loop *short_on; /* each call has a time limit on this loop (codec.h); NULL: no limit */
    struct log_at found;
    struct log_range batch; /* a batch too slow to search within the limit; file is NULL: none */
    struct log_range cold;  /* after E_COLD: as for log_read() */

    enum { SEARCH_NEW, SEARCH_LARGEST, SEARCH_RECORD } phase;
    int64_t start;        /* the log's start offset */
    int64_t from;         /* the batches below this offset have been searched */
    int64_t largest_from; /* the largest timestamp so far is at or after this offset */
    uint32_t truncations; /* the log's, at the last step */
    bool damaged;         /* a batch with a matching timestamp was damaged */
    bool batch_failed;    /* log_search_batch() found that out; the next step notes it */
};
/* E_PENDING, E_COLD: call it again; the log may change in between. If there is a `batch`, call log_search_batch() first, or drop that range. */
enum err log_search(struct log *log, struct log_search *s);
/* Reads s->batch, searches it and drops it. On any thread that may wait: it doesn't touch the log. */
enum err log_search_batch(struct log_search *s, struct heap *heap, struct codec_cache *codecs);
