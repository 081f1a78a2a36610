/* Downloads tiered records from the bucket for the readers of one serving loop, and caches them. The cache's
 * items are spans (span.h): blocks of batches, which are kept in files, and the catalogs, pages and indexes
 * that lead to the blocks, which are kept in memory. A reader asks for an offset, and gets the smallest
 * cached span that has the offset. So a new catalog matters only for its new offsets, and a span stays useful
 * after its parent is evicted.
 *
 *     a reader asks ─► WANTED ─┬─► LOADING ─► HELD for that reader ─► CACHED ─► evicted (LRU)
 *     reading ahead ─► AHEAD ──┘       └────► FAILED for a second ─► forgotten
 *
 * Loop:   the partitions' serving loop. No function waits. The end of a download wakes the partition's
 *         watchers, and completes the calls of tier_cache_await().
 * Memory: a span_content that a function returns is valid until the loop's current callback returns.
 * Always: 1. the loops that have cached items divide bucket.cache.bytes, and 1/32 of the file descriptors,
 *            among them. Each loop may use 2 MiB of memory, plus 1/128 of its share of bucket.cache.bytes
 *         2. even beyond these limits, a few users may have one download each. So all readers make progress,
 *            however small the cache is
 *         3. users take turns, and one user's downloads and held blocks take at most half of the room that
 *            the other users leave
 *         4. the cache reads ahead about four times as much as a reader has read in sequence, and only while
 *            no reader waits for the downloading thread
 *         5. blocks take at most a quarter of the space that is free on their disk
 *         6. of the blocks that a reader has read in sequence, the cache keeps the last 16 MiB */
#pragma once
#include "broker/data/replica/sources/source.h"
#include "broker/data/replica/tier/span.h"
#include "broker/node/node.h"

/* Creates the state that the caches of all serving loops of a node share. */
struct tier_downloads *tier_downloads_new(struct node *node);
void tier_downloads_drop(struct tier_downloads *shared);

struct tier_cache *tier_cache_new(struct serving_loop *owner);
void tier_cache_stop(struct tier_cache *c, struct msg *call);
void tier_cache_drop(struct tier_cache *c);

/* For the following functions, the metadata must have a tier for the partition (partition_tier()). They
 * return E_REMOTE while a download is under way, or E_KAFKA_STORAGE_ERROR, as source.h describes. */

/* Finds the downloaded block that has the first batch from `offset` on. Returns E_EOF if there is no such
 * batch below the start of the local log. */
enum err tier_cache_find_block(const struct partition *p, const struct read_terms *terms, int64_t offset,
                               const struct span_content **out);
/* A callback that returns true if a search can skip `span`, a range of tiered records, without downloading
 * its records. */
typedef bool (*span_filter_fn)(void *arg, const struct span *span);
/* Finds the next block (a downloadable piece of tiered records) that a search has to look into, from *offset
 * on, and sets *out to the block. Advances *offset over the ranges of records (spans) for which `passes`
 * returns true, and downloads nothing for these ranges. Returns E_EOF when *offset has reached `end`. */
enum err tier_cache_search_block(const struct partition *p, const struct read_terms *terms, int64_t *offset,
                                 int64_t end, span_filter_fn passes, void *arg,
                                 const struct span_content **out);
/* Waits for a download of the partition's tiered records: completes `call` when it is worth asking the cache
 * again, or after a second. Call it after the cache has returned E_REMOTE. */
void tier_cache_await(const struct partition *p, struct msg *call);

/* Returns the job queue and callbacks (an origin, storage/jobs.h) with which the thread pool reads from the
 * local file of a downloaded block of tiered records. These reads check the bytes' checksums. After a read
 * has failed, all blocks on that disk are downloaded again. */
struct range_origin *tier_cache_origin(const struct span_content *block);
