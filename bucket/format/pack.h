/* A pack is an object with records. It has one run for tiered storage, and runs of many partitions for the backup. A run is the
 * batches of one partition between two offsets, as the log has them, and then their index. It is read in blocks. */
#pragma once
#include "bucket/format/object.h"
#include "log/epochs.h"
#include "log/producers/producers.h"
#include "proto/uuid.h"

/* A single batch may exceed either. */
enum { PACK_BYTES = 16 << 20, BLOCK_BYTES = 1 << 20 };

struct run {
    int64_t first, end; /* offsets; compaction may have left some without a batch */
    int64_t max_timestamp;
    uint32_t bytes; /* of the batches */
    /* Tells the runs of a page apart: see point_partition. 0 in tiered storage. */
    uint64_t series;
    struct object_ref index;
};
struct runs {
    VECTOR(struct run);
};
void runs_encode(const struct run *v, int n, struct bytes *to);
bool runs_decode(struct slice bytes, struct arena *a, struct runs *out); /* adds to `out` */

/* Whole batches. The blocks of a run cover its offsets without a gap, unless it has no batch. */
struct run_block {
    int64_t first, end, max_timestamp;
    struct object_ref ref;
};
struct run_index {
    struct uuid topic; /* where it came from; a restored topic has another id */
    int32_t partition;
    VECTOR(struct run_block) blocks;
    VECTOR(struct aborted) aborted; /* in tiered storage: each aborted transaction that overlaps the run */
};
enum err run_read_index(struct bucket_call *c, const struct run *run, struct arena *a, struct run_index *out);
/* Reads blocks that follow each other, with one request. `to` then has whole batches with valid CRCs, whose offsets rise within
 * those of their blocks. */
enum err run_read_blocks(struct bucket_call *c, const struct run_block *v, int n, struct bytes *to);
/* Reads whole runs of one pack into `to`, with one request for all bytes between them. batches[i] gets those of v[i], checked as above. */
enum err runs_read(struct bucket_call *c, const struct run *v, int n, struct bytes *to,
                   struct slice *batches);

/* Builds a pack in memory. One thread at a time may use it. */
struct pack_writer;
struct pack_writer *pack_writer_new(struct heap *heap);
void pack_writer_drop(struct pack_writer *w);
size_t pack_size(const struct pack_writer *w);
/* If the first batch begins before `first`, so does the run. */
void pack_begin_run(struct pack_writer *w, struct uuid topic, int32_t partition, uint64_t series,
                    int64_t first);
void pack_add_batches(struct pack_writer *w, struct slice batches);    /* whole, checked, and in order */
void pack_add_aborted(struct pack_writer *w, const struct aborted *a); /* ignores one that it has */
void pack_end_run(struct pack_writer *w, int64_t end);                 /* it may have no batch */
void pack_abandon_run(struct pack_writer *w);
/* Adds the runs to `out` if it succeeds. Either way the writer is empty afterwards. */
enum err pack_upload(struct bucket_call *c, struct pack_writer *w, struct object_stamp stamp, struct arena *a,
                     struct runs *out);
/* For a pack with one run, which the bucket has lost. True if the writer has the same bytes again, by the run's checksum. */
bool pack_is_copy_of(const struct pack_writer *w, const struct run *run);
/* Writes such a copy under the name of the lost pack. */
enum err pack_put_back(struct bucket_call *c, const struct pack_writer *w, const struct run *run);
