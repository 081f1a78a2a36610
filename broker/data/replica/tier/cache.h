/* The spans (span.h) that a serving loop has downloaded: blocks in files, and all others in memory. A reader asks for an offset, and gets
 * the smallest span that has it. So a new catalog matters only for its new offsets, and a span stays useful without its parent.
 *
 *     a reader asks ─► WANTED ─┬─► LOADING ─► HELD for that reader ─► CACHED ─► evicted, the least recently used first
 *     reading ahead ─► AHEAD ──┘       └────► FAILED for a second ─► forgotten
 *
 * Loop:   the partitions'. Nothing waits. The end of a download wakes the partition's watchers, and the calls of tier_cache_await().
 * Memory: a content is valid until the callback returns.
 * Always: 1. the loops that have items divide bucket.cache.bytes, and 1/32 of the descriptors. Each has 2 MiB of memory, and 1/128 of its part
 *         2. even beyond that, a few users may have one download each. So all readers go on, however small the cache is
 *         3. users take turns, and one user's downloads and held blocks take at most half of the room that the others leave
 *         4. it reads ahead about four times as much as was read in sequence, and only while no reader waits for that thread
 *         5. blocks take at most a quarter of the space that is free on their disk
 *         6. of the blocks that were read in sequence, it keeps the last 16 MiB */
#pragma once
#include "broker/data/replica/sources/source.h"
#include "broker/data/replica/tier/span.h"
#include "broker/node/node.h"

/* What the caches of a node share. */
struct tier_downloads *tier_downloads_new(struct node *node);
void tier_downloads_drop(struct tier_downloads *shared);

struct tier_cache *tier_cache_new(struct serving_loop *owner);
void tier_cache_stop(struct tier_cache *c, struct msg *call);
void tier_cache_drop(struct tier_cache *c);

/* The partition must have a record of its tier. Errors: E_REMOTE and E_KAFKA_STORAGE_ERROR, as in source.h. */

/* Finds the block with the first batch from `offset` on. E_EOF: there is none below the local start. */
enum err tier_cache_find_block(const struct partition *p, const struct read_terms *terms, int64_t offset,
                               const struct span_content **out);
/* Returns true if a search needn't look into the span. */
typedef bool (*span_filter_fn)(void *arg, const struct span *span);
/* Moves *offset over the spans that `passes` accepts, and finds the next block. It loads nothing for those. E_EOF: it has reached `end`. */
enum err tier_cache_search_block(const struct partition *p, const struct read_terms *terms, int64_t *offset,
                                 int64_t end, span_filter_fn passes, void *arg,
                                 const struct span_content **out);
/* After E_REMOTE: returns `call` when it is worth asking again, or after a second. */
void tier_cache_await(const struct partition *p, struct msg *call);

/* For the ranges of a block. It checks their bytes. After it has failed, all blocks on that disk are downloaded again. */
struct range_origin *tier_cache_origin(const struct span_content *block);
