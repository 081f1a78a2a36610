/* Writes and reads the objects in the bucket that hold records, for tiered storage and for the backup.
 *
 * - A "pack" is one such object. A pack of tiered storage has one run, and a pack of the backup has runs of
 *   many partitions.
 * - A "run" is the batches of one partition between two offsets, byte for byte as the log has them, followed
 *   by an index.
 * - A "block" is a part of a run, with its own checksum. A run is read in blocks, which its index lists. */
#pragma once
#include "bucket/format/object.h"
#include "log/epochs.h"
#include "log/producers/producers.h"
#include "proto/uuid.h"

/* The size limits of a pack (an object with records) and of a block (a part of a pack with its own checksum).
 * A single large batch may exceed either limit. */
enum { PACK_BYTES = 16 << 20, BLOCK_BYTES = 1 << 20 };

struct run {
    int64_t first, end; /* The offsets [first, end). After compaction, some of them may have no batch. */
    int64_t max_timestamp;
    uint32_t bytes; /* bytes of the batches, without the index */
    /* In a backup, the id that tells which partition these batches belong to: it equals that partition's
     * point_partition.chain. Always 0 in tiered storage. */
    uint64_t chain;
    struct object_ref index;
};
struct runs {
    VECTOR(struct run);
};
void runs_encode(const struct run *v, int n, struct bytes *to);
/* Decodes a list of runs (descriptions of uploaded batches) from `bytes`, and appends the runs to `out`.
 * Returns false if `bytes` are invalid. */
bool runs_decode(struct slice bytes, struct arena *a, struct runs *out);

/* A block is a part of a run that can be downloaded and checked by itself. A run is consecutive batches of
 * one partition within one object. A block consists of whole batches. The blocks of a run cover the run's
 * offsets without a gap, unless the run has no batch. */
struct run_block {
    int64_t first, end, max_timestamp;
    struct object_ref ref;
};
struct run_index {
    /* The id of the topic that the batches were copied from; a restored topic has another id. */
    struct uuid topic;
    int32_t partition;
    VECTOR(struct run_block) blocks;
    /* Only in tiered storage: the aborted transactions that overlap the offsets of these batches. */
    VECTOR(struct aborted) aborted;
};
enum err run_read_index(struct bucket_call *c, const struct run *run, struct arena *a, struct run_index *out);
/* Downloads `n` adjacent blocks (checksummed groups of batches) of one object into `to`, with one request. On
 * success, `to` has whole batches with valid CRCs, whose offsets rise and lie within the offsets of their
 * blocks. */
enum err run_read_blocks(struct bucket_call *c, const struct run_block *v, int n, struct bytes *to);
/* Downloads `n` runs (each is consecutive batches of one partition) that lie in the same object, into `to`.
 * It sends one request, which also covers all bytes between the runs. batches[i] is set to the batches of
 * v[i]. Their CRCs and offsets are checked. */
enum err runs_read(struct bucket_call *c, const struct run *v, int n, struct bytes *to,
                   struct slice *batches);

/* Builds a pack (an object with record batches) in memory, for an upload. One thread at a time may use the
 * writer. */
struct pack_writer;
struct pack_writer *pack_writer_new(struct heap *heap);
void pack_writer_drop(struct pack_writer *w);
size_t pack_size(const struct pack_writer *w);
/* Begins a new run (consecutive batches of one partition) in the object that is being built, at the offset
 * `first`. If the first batch that is added begins before `first`, the run begins with that batch. */
void pack_begin_run(struct pack_writer *w, struct uuid topic, int32_t partition, uint64_t chain,
                    int64_t first);
/* Adds batches to the partition's run that pack_begin_run() has begun. The batches must be whole, already
 * validated, and in the order of their offsets. */
void pack_add_batches(struct pack_writer *w, struct slice batches);
/* Adds an aborted transaction to the index of the batches since pack_begin_run(), unless the index already
 * has that transaction. */
void pack_add_aborted(struct pack_writer *w, const struct aborted *a);
/* Ends the run (consecutive batches of one partition) that pack_begin_run() has begun. `end` is the offset
 * after the run. A run may have no batch. */
void pack_end_run(struct pack_writer *w, int64_t end);
void pack_abandon_run(struct pack_writer *w);
/* Uploads the writer's content (a pack) as a new object. On success, it appends to `out` a description of
 * each run, which is the consecutive batches of one partition in that object. The writer is empty afterwards,
 * even after an error. */
enum err pack_upload(struct bucket_call *c, struct pack_writer *w, struct object_stamp stamp, struct arena *a,
                     struct runs *out);
/* True if the writer holds exactly the bytes of the object in which the batches `run` were stored, judging by
 * the checksum in `run`. It is for rebuilding an object with a single run, after that object has gone missing
 * or was damaged in the bucket. */
bool pack_is_copy_of(const struct pack_writer *w, const struct run *run);
/* Replaces a missing or damaged object: it uploads the writer's content under the name of the object in which
 * the batches `run` were stored. Check the content with pack_is_copy_of() first. */
enum err pack_put_back(struct bucket_call *c, const struct pack_writer *w, const struct run *run);
