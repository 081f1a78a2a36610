/* The index of one partition's records in tiered storage (KIP-405). A "catalog" is an object in the bucket
 * that lists the partition's runs. A "run" is a sequence of the partition's batches within one uploaded
 * object (pack.h).
 *
 * The catalog itself lists only the newest runs. Older runs are listed in separate objects, called "pages",
 * so that each upload has to rewrite little. Every catalog has only committed records, even a catalog that
 * the controller has refused.
 *
 * Memory: all parts of a catalog are allocated from the arena that the caller passes.
 * Always: the runs follow each other without a gap. They begin at or before the catalog's `start`, and end at
 *         its `end`. */
#pragma once
#include "bucket/format/pack.h"

/* Says which topics may appear in a page, which is an object that lists uploaded batches of a restore point.
 * Only topics whose ids begin with the `bits` bits in `prefix` may appear. With 0 bits, any topic may
 * appear. */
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

/* A reference to a page, and the totals of that page's runs. A page is an object in the bucket that lists
 * runs, and a run is consecutive batches of one partition within one uploaded object. */
struct run_page {
    struct object_ref ref;
    int64_t first, end, max_timestamp, bytes;
    int32_t n_runs;
    /* Which topics the page can list; stored in the restore point's receipt (receipt.h). */
    struct page_scope scope;
};
enum { PAGE_RUNS_MAX = 32 << 10 };
enum err page_write(struct bucket_call *c, struct object_stamp stamp, const struct run *v, int n,
                    struct run_page *out);
/* Downloads a page, which is an object that lists runs (uploaded ranges of batches), and appends those runs
 * to `out`. */
enum err page_read(struct bucket_call *c, const struct run_page *page, struct arena *a, struct runs *out);

struct tier_catalog {
    /* The id of the topic that these tiered records were uploaded from; a restored topic has another id. */
    struct uuid topic;
    int32_t partition;
    int64_t start, end;
    VECTOR(struct run_page) pages;
    struct runs tail;
    VECTOR(struct epoch_row) epochs; /* the leader epochs of all records in the catalog */
    /* The producer snapshot at the offset `end`, in Kafka's format. Empty if there are no producers. */
    struct slice producers;
};
enum err tier_catalog_read(struct bucket_call *c, const struct object_ref *ref, struct arena *a,
                           struct tier_catalog *out);
/* Downloads one page of a tiered partition: an object that lists runs (uploaded ranges of batches). Checks
 * that the runs' offsets have no gap. The runs replace the content of `out`. */
enum err tier_page_read(struct bucket_call *c, const struct run_page *page, struct arena *a,
                        struct runs *out);
/* Uploads the catalog (the index of a partition's tiered records) as a new object, and sets *out to a
 * reference to that object. If catalog->tail lists many runs of batches, the older entries are first moved
 * into separate objects (pages). */
enum err tier_catalog_write(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                            struct tier_catalog *catalog, struct object_ref *out);
/* Raises the start offset of a partition's tiered records to `start`, and drops the catalog's entries for the
 * batches and leader epochs below that offset. That may upload a new version of the first page (the object
 * with the oldest entries). If `start` is beyond the catalog's end, the catalog becomes empty. */
enum err tier_catalog_trim(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                           struct tier_catalog *catalog, int64_t start);
int64_t tier_catalog_bytes(const struct tier_catalog *catalog);

/* The callback of tier_catalog_walk(), for one run (an uploaded range of batches). It returns false to stop
 * the walk. */
typedef bool (*run_fn)(void *arg, const struct run *run);
/* Calls `visit` for every run (uploaded range of batches) of the tiered partition that ends after `offset`,
 * in the order of the offsets. The lists of runs are downloaded one object (page) at a time, to bound the
 * memory. */
enum err tier_catalog_walk(struct bucket_call *c, const struct tier_catalog *catalog, int64_t offset,
                           run_fn visit, void *arg);
