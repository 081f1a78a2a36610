/* Finds the batches of a partition's log by offset (for Fetch) or by timestamp (for ListOffsets). A read
 * copies nothing: it returns a byte range of a segment file. The head of log.h has the rules for threads and
 * errors. */
#pragma once
#include "log/log.h"

/* ---- by offset ---- */
struct aborted_list {
    struct heap *heap;
    VECTOR(struct aborted);
    uint32_t rows_read; /* how many entries of .txnindex files the search has read */
};
struct log_limits {
    /* Return only batches that end before this offset, such as the high watermark or the last stable
     * offset. */
    int64_t up_to;
    size_t max_bytes; /* the most bytes to return; the range may end inside a batch */
    bool min_one;     /* return the whole first batch even if it exceeds max_bytes */
    /* Makes the log validate the offset and the leader epoch in each batch header, which the batch's CRC
     * doesn't cover. It is for a reader that copies or replays the batches, and checks their CRCs itself.
     * E_CORRUPT_MESSAGE can then also mean that damage elsewhere in the segment prevents the validation
     * (damage/scan.h). */
    bool checks_header;
    /* The read is for a follower. The headers of the batches that the manifest on disk describes are then
     * validated even without `checks_header`. A follower also gets the intact batches of a damaged segment,
     * because they may be the last copy (see log_range.is_unchecked). */
    bool is_for_follower;
    /* Only with `checks_header`: refuse to read from a segment that has any damage. If only records before
     * the log start offset are damaged, the rest of the segment is marked as damaged too, so that it gets
     * repaired. */
    bool needs_whole_segment;
    /* For a read_committed consumer; otherwise NULL. Receives the aborted transactions that have records in
     * the returned range, and perhaps some that begin soon after the range. The caller frees aborted->v. Such
     * a read treats a transactional batch as damaged if the log has damage after that batch, because the
     * damage may hide the transaction's marker. */
    struct aborted_list *aborted;
};
struct log_range {
    struct file *file; /* the caller must unref it; NULL if len is 0 */
    /* log_read() doesn't use this field. Its caller may note here how the bytes are loaded from the disk or
     * the bucket. */
    struct range_origin *origin;
    int64_t at;
    size_t len;
    int64_t base_offset; /* of the first batch */
    int64_t first_end;   /* the offset after the first batch */
    size_t first_len;    /* full size of the first batch, which may exceed `len` */
    bool warm;           /* the range was appended a moment ago, so it is in the page cache */
    /* The batch headers in this range weren't compared with the manifest, although log_limits.checks_header
     * asked for that. Either the segment is damaged, or the manifest has no checksums for it yet. */
    bool is_unchecked;
};
/* Sets *out to a range of a segment file. The range begins with the batch that contains `offset`, or else
 * with the next batch. It ends at `limits`, at the segment's end, or before a known damaged part. At the
 * log's end, or past limits->up_to, the result is E_OK with an empty range. Only batch headers are checked
 * here; the reader checks the CRCs. Errors:
 * - E_OFFSET_OUT_OF_RANGE: `offset` is outside the log.
 * - E_CORRUPT_MESSAGE: the batch at `offset` is damaged. The server's log says where readers can continue.
 * - E_COLD: the search would wait for the disk, and *out is the range that it needs. Have the thread pool
 *   file_warm() that range, drop the range, and call again.
 * - E_PENDING: call again after log_reindex() has run, or when another thread has returned the log
 *   (lend.h).
 * Only a serving loop gets E_COLD and E_PENDING. */
enum err log_read(struct log *log, int64_t offset, const struct log_limits *limits, struct log_range *out);
void log_range_drop(struct log_range *r);
/* Marks the first batch of `range` as damaged, because the reader has found its CRC wrong, and writes a
 * message to the server's log. `range` may already have been passed to log_range_drop(). */
void log_note_bad_batch(struct log *log, const struct log_range *range);
/* Looks for damage in about `max_bytes` of batches from `offset` on, as far as those batches are in the page
 * cache. Returns the number of bytes that it has read. */
int64_t log_check_batches(struct log *log, int64_t offset, int64_t max_bytes);
/* Rebuilds the log's indexes that were found to be wrong, and does the other slow work that log_read() and
 * log_search() must not do on an event loop that serves clients. For example, it scans a segment for damage
 * or timestamps. A read that needs such work returns E_PENDING, and asks for this call through the callback
 * log_env_config.needs_reindex. This call waits for the disk, so make it on a thread that may block. */
enum err log_reindex(struct log *log);

/* The callback of log_read_headers(), for one batch. `at` is the batch's position in the file. Only the
 * header's fields are set, and head->p is NULL. The callback returns false to stop the iteration. It must not
 * use any log. */
typedef bool (*log_header_fn)(void *arg, const struct batch_view *head, int64_t at);
/* Calls `visit` with the header of every batch that lies wholly in `range`, which log_read() must just have
 * returned. Checks the CRC of each batch that has at most COLD_SCAN_MAX bytes. The errors are those of
 * log_read(). After E_COLD, *cold is the range to bring into the page cache. */
enum err log_read_headers(struct log *log, const struct log_range *range, log_header_fn visit, void *arg,
                          struct log_range *cold);

/* ---- by timestamp ---- */
struct log_at {
    int64_t offset; /* -1 if no record was found */
    int64_t timestamp;
    int32_t leader_epoch;
};
/* The state of a search for the first record at or after a timestamp, as for ListOffsets. The caller sets
 * `timestamp`, `largest`, `up_to` and `short_on`, and zeroes the other fields. */
struct log_search {
    int64_t timestamp;
    bool largest; /* find the largest timestamp, and ignore `timestamp` */
    int64_t up_to;
    /* The event loop on which log_search() runs, or NULL for no time limit. If it is set, each call of
     * log_search() stops after a short time, so as not to stall that event loop (codec.h). */
    struct loop *short_on;
    struct log_at found;
    /* A batch that log_search() couldn't search within its time limit. The caller then calls
     * log_search_batch() on a thread that may block. batch.file is NULL if there is no such batch. */
    struct log_range batch;
    struct log_range cold; /* after E_COLD: the range to bring into the page cache */

    enum { SEARCH_NEW, SEARCH_LARGEST, SEARCH_RECORD } phase;
    int64_t start;        /* the log's start offset */
    int64_t from;         /* the batches below this offset have been searched */
    int64_t largest_from; /* the largest timestamp so far is at or after this offset */
    uint32_t truncations; /* log_truncations() at the last step; a change restarts the search */
    bool damaged;         /* a batch with a matching timestamp was damaged */
    /* log_search_batch() has found `batch` damaged. The next log_search() records that damage in the log. */
    bool batch_failed;
};
/* Runs one step of the search for a record by timestamp. After E_OK, s->found has the result. After E_PENDING
 * or E_COLD, call this function again; the log may change in between. If s->batch.file is set, first call
 * log_search_batch(), or drop s->batch with log_range_drop(). */
enum err log_search(struct log *log, struct log_search *s);
/* Reads the batch in s->batch, searches its records for the timestamp, and drops the range. It doesn't touch
 * the log, so it can run on any thread that may block. */
enum err log_search_batch(struct log_search *s, struct heap *heap, struct codec_cache *codecs);
