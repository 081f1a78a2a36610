/* A source is a place that has some of a partition's records, such as the local log or tiered storage.
 * records.h asks the source that has the wanted offset, so readers needn't know about sources.
 *
 * No function of a source waits. Instead it returns an error that says what is missing, and records.h asks
 * again later:
 * - E_COLD: the bytes are on the disk, but not in the page cache. The thread pool loads the returned range,
 *   through the range's origin (storage/jobs.h).
 * - E_REMOTE: the bytes are far away, and may never come. The source downloads them, and then wakes the
 *   partition's watchers.
 *
 * Loop:   the partition's serving loop.
 * Always: 1. a source is responsible for all offsets up to the start of the next source. Where two sources
 *            overlap, the later source serves the offsets
 *         2. each range that has a file also has an origin. If the origin fails, clients get
 *            KAFKA_STORAGE_ERROR, and retry */
#pragma once
#include "broker/data/storage/jobs.h"

struct partition;

struct read_terms {
    uint64_t user; /* the user for whom the records are read; users take turns at downloading */
    /* If true, a download that has failed gives E_KAFKA_STORAGE_ERROR; if false, it gives E_REMOTE again. */
    bool gives_up;
};

struct record_source {
    /* Returns the partition's first offset in this source of records, such as the local log or tiered
     * storage. Returns INT64_MAX if the source has nothing of the partition. */
    int64_t (*start)(const struct partition *p);
    /* find() locates the batches from an offset on, like log_read(). walk() visits their headers, like
     * log_read_headers(). search() looks for a timestamp, like log_search(). note_bad_batch() reports a
     * damaged batch, like log_note_bad_batch(). find() returns E_EOF if compaction has left no batch between
     * `offset` and the start of the next source of records. */
    enum err (*find)(const struct partition *p, const struct read_terms *terms, int64_t offset,
                     const struct log_limits *limits, struct log_range *out);
    enum err (*walk)(const struct partition *p, const struct log_range *range, log_header_fn visit, void *arg,
                     struct log_range *cold);
    enum err (*search)(const struct partition *p, const struct read_terms *terms, struct log_search *s);
    void (*note_bad_batch)(const struct partition *p, const struct log_range *range);
    /* Waits for a download of the partition's records: completes `call` when it is worth asking this source
     * again, or after a second. Call it after another function of the source has returned E_REMOTE. */
    void (*await)(const struct partition *p, struct msg *call);
};

#define SOURCE(name) extern const struct record_source name;
#include "broker/data/replica/sources/sources.def"
#undef SOURCE
