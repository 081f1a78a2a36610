/* Decides which records of a batch stay after compaction, and rewrites the batch. The rules are Kafka's:
 *
 *  - Only the part of the log whose keys are in the map (clean/map.h) is cleaned. Later records stay.
 *  - A record stays if the cleaned part has no later record with the same key. A record without a key is
 *    deleted.
 *  - A tombstone (a record without a value) stays until the delete horizon of its batch. The horizon is set
 *    when a batch with a tombstone is first cleaned: to now + delete.retention.ms. It is stored in the batch
 *    itself. So a reader that starts from the beginning has that much time to see the tombstone.
 *  - A batch without records is deleted. But its header stays if it has the last sequence of a live producer
 *    or the last offset of the new segment. So there is never a gap between two segments, unless a power cut
 *    took files.
 *  - Records that stay keep their offset, timestamp and sequence. The batch keeps its first and last offset,
 *    its producer and its codec.
 *  - Records of aborted transactions are deleted. The marker of a transaction gets a delete horizon when no
 *    batch of the transaction is left in front of it (clean/txns.h). The marker stays until that horizon.
 *
 * Two rules are weir's own. Both keep a header for a replica that copies or scans the log:
 *
 *  - The header of a leader epoch's first batch stays, and tells where the epoch begins. With a later offset,
 *    that replica as leader would let a follower keep uncommitted records of the epoch before.
 *  - The headers of an idempotent producer's last five batches stay, so that the replica recognizes a retry
 *    of each.
 *
 * Loop:   any, but one at a time. No file is read or written here.
 * Memory: a batch that loses records is held uncompressed while it is rewritten. Headers are copied as
 *         bytes. */
#pragma once
#include "log/clean/map.h"
#include "log/epochs.h"
#include "log/producers/producers.h"
#include "proto/batch.h"

/* The most bytes that one uncompressed record may have for compaction. */
enum { CLEAN_RECORD_MAX = 256 << 20 };

struct clean_rules {
    struct heap *heap;
    struct codec_cache *codecs;
    struct clean_map *map;
    const struct producers *producers;
    const struct epochs *epochs;
    int64_t map_end; /* the map has the keys of the not yet compacted records below this offset */
    int64_t upto;    /* the offset at which the new segment ends */
    int64_t now_ms;
    int64_t delete_retention_ms;
    size_t record_max; /* a record that is larger when uncompressed gives E_NOMEM */
    /* Never write a batch without records; see clean_leave_no_empty_batches() in clean.h. */
    bool no_empty_batches;
    bool no_purges; /* keep all tombstones and markers, even after their delete horizon */
};

/* True if the batch has a tombstone or a transaction marker whose delete horizon has passed, so that
 * clean_batch() would remove ("purge") that record. This function ignores rules->no_purges. `obsolete` is the
 * result of clean_txns_visit(): the batch has aborted records, or is a marker that is no longer needed. */
bool clean_is_purge_due(const struct clean_rules *rules, const struct batch_view *v, bool obsolete);
/* Appends the compacted form of the batch `v` to `out`, and sets *records to the number of records kept.
 * `obsolete` is the result of clean_txns_visit(): the batch has aborted records, or is a marker that is no
 * longer needed. */
enum err clean_batch(const struct clean_rules *rules, const struct batch_view *v, bool obsolete,
                     struct bytes *out, int32_t *records);
/* Adds the keys of the batch's records from the offset `from` on to compaction's offset map. Sets *end to the
 * offset after the batch or, if the map fills up, to the offset of the first record whose key didn't fit. */
enum err clean_batch_map(struct clean_map *m, struct heap *h, struct codec_cache *codecs,
                         const struct batch_view *v, int64_t from, size_t record_max, int64_t *end);
