/* Finds out whether two logs have the same live records, which is what no compaction changes. A record is live if it is the newest
 * committed one of its key, and no tombstone. Nor does compaction change an open transaction. Pure.
 *
 * If the own log lacks an abort marker, the producer's next commit covers the aborted records, whether they are live or not. So the logs
 * also differ if only the other one has a transaction's marker. The own log is suspected if the other may have purged that marker: an open
 * or committed transaction spans an unexplained gap, and the other log has none of its batches from before that gap.
 *
 * Order:  add the batches of each log in their order, up to the same offset, and the own one first at each offset.
 *         Repeat that while live_keys_end_pass() asks for it.
 * Always: a pass covers a range of the keys' hashes. It halves that range when it runs out of memory.
 * Memory: about `bytes`, and one record. */
#pragma once
#include "base/containers/vector.h"
#include "proto/batch.h"

struct key_record {
    uint64_t key; /* its hash; the lowest bit says which log has it */
    int64_t offset;
    uint64_t content; /* a hash; 0: it is a tombstone */
};

struct key_records {
    VECTOR(struct key_record);
    int64_t producer_id; /* of an open transaction, in that log */
    bool is_own;
    int64_t n_gaps;  /* when it began */
    bool is_in_both; /* so the other log still has its marker */
};

struct live_keys {
    struct heap *heap;
    uint64_t secret[2];
    uint64_t first, mask; /* the pass covers the hashes from `first` to `first | mask` */
    int64_t n, n_max;     /* records */
    struct key_records committed;
    VECTOR(struct key_records) open;
    int64_t n_gaps; /* the caller counts the own log's unexplained gaps, where each begins */
    bool lacks_marker, may_lack_marker;
};

enum keys_side {
    KEYS_OWN,
    KEYS_OTHER,
    KEYS_MISSED /* the other log's; this one lacks it, and can't have removed a tombstone in it that is its key's newest record */
};
enum live_keys_result { KEYS_EQUAL, KEYS_SUSPECTED, KEYS_DIFFER, KEYS_NEED_PASS };

/* `secret` is random, so that no client can make keys with the same hash. */
void live_keys_init(struct live_keys *k, struct heap *heap, int64_t bytes, const uint64_t secret[2]);
void live_keys_add(struct live_keys *k, struct codec_cache *codecs, const struct batch_view *v,
                   enum keys_side side);
enum live_keys_result live_keys_end_pass(struct live_keys *k, int64_t from); /* earlier offsets don't count */
void live_keys_drop(struct live_keys *k);
