/* A catalog lists the runs of one tiered partition. Older runs are in pages, so that an upload rewrites little. Every catalog has only
 * committed records. That also holds for a catalog that the controller has refused.
 *
 * Memory: all parts of a catalog are in the arena that is passed along.
 * Always: the runs follow each other without a gap, from `start` or before it up to `end`. */
#pragma once
#include "bucket/format/pack.h"

/* Which topics can have runs in a page of a restore point: those whose ids begin with these bits. With 0 bits any topic can. */
struct page_scope {
    uint8_t bits, prefix;
};
enum { PAGE_SCOPE_BITS_MAX = 8 };
static inline struct page_scope page_scope_of(uint8_t first_byte, int bits)
{
    return (struct page_scope){(uint8_t)bits, (uint8_t)(first_byte >> (8 - bits))};
}
static inline bool page_scope_has(struct page_scope scope, uint8_t first_byte)
{
    return page_scope_of(first_byte, scope.bits).prefix == scope.prefix;
}

/* A page is an object that lists runs. This is their summary. */
struct run_page {
    struct object_ref ref;
    int64_t first, end, max_timestamp, bytes;
    int32_t n_runs;
    struct page_scope scope; /* it is stored in the point's receipt (receipt.h) */
};
enum { PAGE_RUNS_MAX = 32 << 10 };
enum err page_write(struct bucket_call *c, struct object_stamp stamp, const struct run *v, int n,
                    struct run_page *out);
/* Adds to `out`. */
enum err page_read(struct bucket_call *c, const struct run_page *page, struct arena *a, struct runs *out);

struct tier_catalog {
    struct uuid topic; /* for which it was written; a restored topic has another id */
    int32_t partition;
    int64_t start, end;
    VECTOR(struct run_page) pages;
    struct runs tail;
    VECTOR(struct epoch_row) epochs; /* of all its records */
    struct slice producers;          /* their snapshot at `end`, in Kafka's format; empty: there are none */
};
enum err tier_catalog_read(struct bucket_call *c, const struct object_ref *ref, struct arena *a,
                           struct tier_catalog *out);
/* Reads one of its pages, and checks that it has no gap. Replaces `out`. */
enum err tier_page_read(struct bucket_call *c, const struct run_page *page, struct arena *a,
                        struct runs *out);
/* First moves a long tail into pages. */
enum err tier_catalog_write(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                            struct tier_catalog *catalog, struct object_ref *out);
/* Raises the start, and leaves out all runs and epochs below it. It may write the first page anew. A start beyond the end empties it. */
enum err tier_catalog_trim(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                           struct tier_catalog *catalog, int64_t start);
int64_t tier_catalog_bytes(const struct tier_catalog *catalog);

typedef bool (*run_fn)(void *arg, const struct run *run); /* false: stop */
/* Visits the runs that end after `offset`, in their order. It holds one page at a time. */
enum err tier_catalog_walk(struct bucket_call *c, const struct tier_catalog *catalog, int64_t offset,
                           run_fn each, void *arg);
