/* Writes an image as a snapshot, and reads it back. A snapshot is a sequence of Kafka record batches, as in
 * Kafka's .checkpoint files:
 *
 *     control batch    SnapshotHeader, version 0. Tagged fields of ours have the Raft index of the last entry, and
 *                      that of the configuration. A snapshot that Kafka wrote has neither
 *     control batch    the voters (voters.h), if there are any. Kafka puts them into the header's batch
 *     data batches     the image as records (image_records()), at most SNAPSHOT_BATCH_MAX in each; zstd or plain
 *     control batch    SnapshotFooter, version 0
 *
 * Offsets in the file start at 0. The file's name is <offset>-<epoch>.checkpoint, where offset is the first one
 * after the snapshot. quorum/metadata_snapshot.h handles the file.
 * Loop:   any one thread. The image is only read; the caller holds it until the end.
 * Memory: a compression context, one batch, and `out`. */
#pragma once
#include "base/compression/codec.h"
#include "metadata/image.h"
#include "metadata/voters.h"

enum {
    SNAPSHOT_BATCH_MAX = 1000,
    SNAPSHOT_BATCH_BYTES = 1 << 20 /* of records, before they are compressed; the last one may exceed it */
};

/* Names a snapshot. It holds everything before `offset`; `epoch` is that of its last record. */
struct snapshot_id {
    int64_t offset;
    int32_t epoch;
};

struct snapshot_writer {
    struct image_records records;
    const struct image *image;
    struct voters voters;
    struct arena arena; /* of one step */
    struct bytes values;
    struct codec_cache *codecs;
    enum { SNAPSHOT_HEAD, SNAPSHOT_DATA, SNAPSHOT_FOOT, SNAPSHOT_DONE } stage;
    int64_t offset; /* of the next record in the file */
};
/* voters: NULL for none. */
void snapshot_start(struct snapshot_writer *w, struct heap *h, const struct image *i,
                    const struct voters *voters);
/* Appends one batch of at most `max` records (1 .. SNAPSHOT_BATCH_MAX), or the header with the voters. false: that was the last. */
bool snapshot_write_batch(struct snapshot_writer *w, int max, struct bytes *out);
void snapshot_end(struct snapshot_writer *w); /* at any time */

/* Reads a checkpoint, batch by batch from the start of the file. */
struct snapshot_reader {
    struct free_list *free_list;
    struct image *draft;
    struct voters voters; /* n is 0 if the file has none */
    struct arena arena;
    struct codec_cache *codecs;
    int64_t offset; /* of the next record in the file */
    bool header;
    bool footer;
    char why[REFUSAL_TEXT_MAX]; /* names the record that was refused; empty: none was */
};
void snapshot_read_start(struct snapshot_reader *r, struct free_list *fl);
/* Takes the first batch of `in`. E_TRUNCATED: no whole batch is there; E_CORRUPT_MESSAGE, E_MALFORMED,
 * E_UNSUPPORTED_VERSION. */
enum err snapshot_read_batch(struct snapshot_reader *r, struct slice in, size_t *used);
/* Returns the control batch without its first record, if that is a SnapshotHeader. */
struct batch_content snapshot_skip_header(const struct batch_content *c);
/* The image, sealed, as of offset - 1; E_TRUNCATED: the footer is missing. Frees what the reader holds. */
enum err snapshot_read_end(struct snapshot_reader *r, int64_t offset, int32_t epoch, struct image **out);
