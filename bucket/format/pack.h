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

/* The size limits of a pack and of a block. A single large batch may exceed either limit. */
enum { PACK_BYTES = 16 << 20, BLOCK_BYTES = 1 << 20 };

struct run {
    int64_t first, end; /* The offsets [first, end). After compaction, some of them may have no batch. */
    int64_t max_timestamp;
    uint32_t bytes; /* bytes of the batches, without the index */
    /* In a backup, tells which partition the run belongs to: it equals that partition's
     * point_partition.series. Always 0 in tiered storage. */
    uint64_t series;
    struct object_ref index;
};
struct runs {
    VECTOR(struct run);
};
void runs_encode(const struct run *v, int n, struct bytes *to);
/* Appends the decoded runs to `out`. Returns false if `bytes` are invalid. */
bool runs_decode(struct slice bytes, struct arena *a, struct runs *out);

/* A part of a run that can be downloaded and checked by itself. It consists of whole batches. The blocks of a
 * run cover the run's offsets without a gap, unless the run has no batch. */
struct run_block {
    int64_t first, end, max_timestamp;
    struct object_ref ref;
};
struct run_index {
    struct uuid topic; /* the topic that the run was copied from; a restored topic has another id */
    int32_t partition;
    VECTOR(struct run_block) blocks;
    /* Only in tiered storage: the aborted transactions that overlap the run. */
    VECTOR(struct aborted) aborted;
};
enum err run_read_index(struct bucket_call *c, const struct run *run, struct arena *a, struct run_index *out);
/* Downloads `n` adjacent blocks of a run with one request. On success, `to` has whole batches with valid
 * CRCs, whose offsets rise and lie within the offsets of their blocks. */
enum err run_read_blocks(struct bucket_call *c, const struct run_block *v, int n, struct bytes *to);
/* Downloads `n` whole runs of the same pack into `to`, with one request that also covers all bytes between
 * the runs. batches[i] is set to the batches of v[i], checked as in run_read_blocks(). */
enum err runs_read(struct bucket_call *c, const struct run *v, int n, struct bytes *to,
                   struct slice *batches);

/* Builds a pack in memory. One thread at a time may use it. */
struct pack_writer;
struct pack_writer *pack_writer_new(struct heap *heap);
void pack_writer_drop(struct pack_writer *w);
size_t pack_size(const struct pack_writer *w);
/* Begins a new run in the pack, at the offset `first`. If the first batch that is added begins before
 * `first`, the run begins with that batch. */
void pack_begin_run(struct pack_writer *w, struct uuid topic, int32_t partition, uint64_t series,
                    int64_t first);
/* Adds batches to the current run. They must be whole, already validated, and in the order of their
 * offsets. */
void pack_add_batches(struct pack_writer *w, struct slice batches);
/* Adds an aborted transaction to the current run's index, unless the index already has it. */
void pack_add_aborted(struct pack_writer *w, const struct aborted *a);
/* Ends the current run at the offset `end`. A run may have no batch. */
void pack_end_run(struct pack_writer *w, int64_t end);
void pack_abandon_run(struct pack_writer *w);
/* Uploads the pack as a new object. On success, it appends the pack's runs to `out`. The writer is empty
 * afterwards, even after an error. */
enum err pack_upload(struct bucket_call *c, struct pack_writer *w, struct object_stamp stamp, struct arena *a,
                     struct runs *out);
/* True if the writer holds exactly the bytes of the pack that had `run`, judging by the run's checksum. It is
 * for uploading a pack with one run again, after the bucket has lost that pack. */
bool pack_is_copy_of(const struct pack_writer *w, const struct run *run);
/* Uploads the writer's content under the name of the lost pack that had `run`. Check the content with
 * pack_is_copy_of() first. */
enum err pack_put_back(struct bucket_call *c, const struct pack_writer *w, const struct run *run);
