/* Reads one replica from a node's simulated disk, without any code of the log engine, and says what is wrong with it.
 * It may be called anywhere and takes no virtual time. Memory: everything is in the caller's arena. */
#pragma once
#include "base/containers/vector.h"
#include "proto/batch.h"
#include "tests/sim/sim.h"

struct partition_name {
    const char *topic;
    int32_t index;
    bool compacted;
    bool trimmed;          /* its oldest records may be deleted */
    bool pruned;           /* whatever their timestamps */
    int64_t deleted_below; /* a user has asked for that */
    /* Ignores what a running node needn't know: a segment that begins within another or from `end` on, and surplus rows in the active indexes.
     * That only postpones the check: every scenario restarts such a node before it ends, and then ignores nothing. */
    bool skips_leftovers;
    int64_t end;      /* of the other replicas */
    bool allows_gaps; /* between segments; the caller judges them */
};

struct stored_batch {
    struct batch_view view;
    int segment; /* an index into `segments` */
    int64_t at;
};

struct stored_segment {
    int64_t base;
    const char *path; /* of its .log */
    struct slice bytes;
    int64_t end; /* after its last batch */
};

struct replica_files {
    struct sim *s;
    struct arena *arena;
    const struct partition_name *partition;
    int node;
    const char *dir; /* NULL: the node has no such directory */
    VECTOR(struct stored_segment) segments;
    VECTOR(struct stored_batch) batches; /* only the valid ones */
    VECTOR(struct batch_view) invalid;   /* the others, as far as they can be parsed */
    int64_t end;                         /* the offset after the last of those, or the last segment's base */
    int64_t recovery_point;              /* everything below it is synced */
    int64_t high_watermark;              /* from its checkpoint */
    int64_t log_start;                   /* from its checkpoint */
    int64_t damaged_before;              /* deleted records below this offset are damaged */
    /* The first reason why its records aren't whole; NULL: every byte belongs to a valid batch, and no offset is missing. */
    const char *flaw;
};

struct replica_files replica_files_read(struct sim *s, struct arena *a, int node,
                                        const struct partition_name *partition);
/* Returns the offset at which the next segment begins. For the last one, it is the end that the log has, or ought to have. */
int64_t replica_segment_end(const struct replica_files *r, int segment);

/* These compare other files with the valid batches. They return what is wrong, or NULL. */
const char *replica_check_indexes(const struct replica_files *r);
const char *replica_check_aborted(const struct replica_files *r);
const char *replica_check_epochs(const struct replica_files *r);
