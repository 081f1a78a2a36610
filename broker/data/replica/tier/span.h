/* Presents a partition's tiered records as a tree, whose nodes are called spans. Each span covers a range of
 * offsets, and either lists smaller spans or has the batches:
 *
 *     the catalog ─► pages ─► runs ─► blocks
 *                 └─────────►
 *
 * The catalog lists the partition's newer runs, and the pages that list its older runs. A run is the batches
 * of one uploaded object, and a block is a piece of a run that can be downloaded alone (bucket/format/).
 *
 * Loop:   spans_load() waits for the bucket and the disk. The other functions are pure.
 * Always: the children of a span cover all the span's offsets, in order. Apart from blocks, only a run
 *         without batches has no children. */
#pragma once
#include "bucket/format/catalog.h"

enum span_kind { SPAN_BLOCK, SPAN_RUN, SPAN_PAGE, SPAN_CATALOG, SPAN_KINDS };

struct span {
    enum span_kind kind;
    int64_t first, end, max_timestamp;
    int64_t bytes; /* the size of the span's batches */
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

/* The downloaded content of a span, which is a node in the tree of a partition's tiered records. An inner
 * node has the list of its child spans. A leaf, called a block, has a local file with its batches. */
struct span_content {
    struct span span;
    struct heap *heap;
    VECTOR(struct span) children;
    /* The aborted transactions that overlap the span's offsets, in the order of their markers. Set only for
     * the span of one uploaded object (a run), or of a piece of that object (a block). */
    VECTOR(struct aborted) aborted;
    /* `file`, `positions` and `batches_end` are used only for a block, the smallest kind of span, which has
     * batches instead of children. */
    struct file *file;                       /* the block's batches (cache_file.h) */
    VECTOR(struct batch_position) positions; /* where some of the batches begin in `file` */
    /* The offset after the block's last batch; compaction may have left later offsets without a batch. */
    int64_t batches_end;
};

/* Initializes `c` as the still empty content of `span`, a range of tiered records, before the download. If
 * the span is a block (a piece of an uploaded object), `parent` is the content of that object's span, from
 * which the block copies what it needs. */
void span_content_init(struct span_content *c, struct heap *heap, const struct span *span,
                       const struct span_content *parent);
void span_content_drop(struct span_content *c); /* Frees the content, but leaves c->span valid. */

/* Returns the child span that covers `offset`, or NULL if there is none. */
const struct span *span_child_at(const struct span_content *c, int64_t offset);
/* Returns a position in the block's file at which a batch begins: the batch that has `offset`, or a batch
 * shortly before it. */
int64_t span_position_before(const struct span_content *block, int64_t offset);

enum { SPANS_PER_LOAD = 64 };
bool spans_are_adjacent_blocks(const struct span *a, const struct span *b);
/* Downloads the contents `v` with one request to the bucket: either one span (a range of tiered records) of
 * any kind, or `n` blocks of batches that are adjacent in one object. The local files for blocks are created
 * in `dir`. */
enum err spans_load(struct bucket_call *call, const char *dir, struct span_content *const *v, int n);
