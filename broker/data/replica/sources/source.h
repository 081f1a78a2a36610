/* A source has some of a partition's records. The door (records.h) asks the one that has the offset, so no reader knows of sources.
 *
 * Loop:   the partition's. No function waits. It says what is missing, and the door asks again:
 *         E_COLD     bytes are on the disk. The pool loads the returned range from its origin (storage/jobs.h)
 *         E_REMOTE   they are far away, and may never come. The source gets them, and then wakes the partition's watchers
 * Always: 1. a source responds for all offsets up to the start of the next source. Where they overlap, the later source serves them
 *         2. each range with a file has an origin. If that fails, clients get KAFKA_STORAGE_ERROR, and retry */
#pragma once
#include "broker/data/storage/jobs.h"

struct partition;

struct read_terms {
    uint64_t user; /* whose turns it takes */
    bool gives_up; /* if remote records have failed to come, it gets E_KAFKA_STORAGE_ERROR and not E_REMOTE */
};

struct record_source {
    /* Its first offset; INT64_MAX: it has nothing of this partition. */
    int64_t (*start)(const struct partition *p);
    /* These four are as log_read(), log_read_headers(), log_search() and log_note_bad_batch(). find() returns E_EOF if compaction has
     * left no batch up to the next source. */
    enum err (*find)(const struct partition *p, const struct read_terms *terms, int64_t offset,
                     const struct log_limits *limits, struct log_range *out);
    enum err (*walk)(const struct partition *p, const struct log_range *range, log_header_fn each, void *arg,
                     struct log_range *cold);
    enum err (*search)(const struct partition *p, const struct read_terms *terms, struct log_search *s);
    void (*note_bad_batch)(const struct partition *p, const struct log_range *range);
    /* After E_REMOTE: returns `call` when it is worth asking again, or after a second. */
    void (*await)(const struct partition *p, struct msg *call);
};

#define SOURCE(name) extern const struct record_source name;
#include "broker/data/replica/sources/sources.def"
#undef SOURCE
