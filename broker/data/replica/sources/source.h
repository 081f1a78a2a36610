/* A source has some of a partition's records. The door (records.h) asks the one that has the offset, so no reader knows of sources.
 *
 * Loop:   the partition's. No function waits. If bytes are missing, it returns E_COLD and the range that it needs. The pool then loads
 *         that from the range's origin (storage/jobs.h), and the door asks again.
 * Always: 1. a source's records reach at least to the start of the next source. Where they overlap, the later source serves them
 *         2. each range with a file has an origin. If that fails, clients get KAFKA_STORAGE_ERROR, and retry */
#pragma once
#include "broker/data/storage/jobs.h"

struct partition;

struct record_source {
    /* Its first offset; INT64_MAX: it has nothing of this partition. */
    int64_t (*start)(const struct partition *p);
    /* These four are as log_read(), log_read_headers(), log_search() and log_note_bad_batch(). */
    enum err (*find)(const struct partition *p, int64_t offset, const struct log_limits *limits,
                     struct log_range *out);
    enum err (*walk)(const struct partition *p, const struct log_range *range, log_header_fn each, void *arg,
                     struct log_range *cold);
    enum err (*search)(const struct partition *p, struct log_search *s);
    void (*note_bad_batch)(const struct partition *p, const struct log_range *range);
    /* DeleteRecords, on the leader. The offset may be below its start, and isn't above the high watermark.
     * The request waits until start() has risen on the followers too, so the source has to tell them. */
    enum err (*delete_before)(struct partition *p, int64_t offset);
};

#define SOURCE(name) extern const struct record_source name;
#include "broker/data/replica/sources/sources.def"
#undef SOURCE
