/* A partition's tiered records as a tree. Each span covers some offsets, and lists smaller spans or has the batches:
 *
 *     the catalog ─► pages ─► runs ─► blocks
 *                 └─────────►
 *
 * Loop:   spans_load() waits for the bucket and the disk. The other functions are pure.
 * Always: the children of a span cover all its offsets, in their order. Only a run without batches has none. */
#pragma once
#include "bucket/format/catalog.h"

enum span_kind { SPAN_BLOCK, SPAN_RUN, SPAN_PAGE, SPAN_CATALOG, SPAN_KINDS };

struct span {
    enum span_kind kind;
    int64_t first, end, max_timestamp;
    int64_t bytes; /* of its batches */
    union {
        struct run_block block;
        struct run run;
        struct run_page page;
        struct object_ref catalog;
    };
};

struct batch_position {
    int64_t offset, at;
};

/* What is loaded for a span. */
struct span_content {
    struct span span;
    struct heap *heap;
    VECTOR(struct span) children;
    VECTOR(struct aborted) aborted; /* those that overlap a run or a block, in the order of their markers */
    /* Of a block. */
    struct file *file;                       /* cache_file.h */
    VECTOR(struct batch_position) positions; /* of some batches */
    int64_t batches_end;                     /* compaction may have left no batch from here on */
};

/* Begins the content of a span. A block takes along what it needs of `parent`, its run. */
void span_content_init(struct span_content *c, struct heap *heap, const struct span *span,
                       const struct span_content *parent);
void span_content_drop(struct span_content *c); /* keeps c->span */

/* The child that has the offset, or NULL. */
const struct span *span_child_at(const struct span_content *c, int64_t offset);
/* Where a batch begins in the block's file: the one with the offset, or one shortly before it. */
int64_t span_position_before(const struct span_content *block, int64_t offset);

enum { SPANS_PER_LOAD = 64 };
bool spans_are_adjacent_blocks(const struct span *a, const struct span *b);
/* Loads one span or adjacent blocks, with one request. The files of blocks go into `dir`. */
enum err spans_load(struct bucket_call *call, const char *dir, struct span_content *const *v, int n);
