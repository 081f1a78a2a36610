/* Writes a metadata image as a snapshot (KIP-630), and reads it back. A snapshot is a sequence of Kafka
 * record batches, as in Kafka's .checkpoint files:
 *
 *     control batch    SnapshotHeader, version 0. weir adds tagged fields with two Raft indexes: that of the last entry,
 *                      and that of the entry with the voters. A snapshot that Kafka wrote has neither
 *     control batch    the voters (voters.h), if there are any. Kafka puts them into the header's batch instead
 *     data batches     the image as records (image_records()), at most SNAPSHOT_BATCH_MAX in each; zstd or plain
 *     control batch    SnapshotFooter, version 0
 *
 * The offsets inside the file start at 0. The file's name is <offset>-<epoch>.checkpoint, where <offset> is
 * the first offset of the metadata log that the snapshot doesn't include. This module only handles bytes, and
 * quorum/metadata_snapshot.h handles the file.
 *
 * Loop:   any one thread. The writer only reads the image, and the caller holds a reference to the image
 *         until the end.
 * Memory: a compression context, one batch, and `out`. */
#pragma once
#include "base/compression/codec.h"
#include "metadata/image.h"
#include "metadata/voters.h"

enum {
    SNAPSHOT_BATCH_MAX = 1000,
    /* A batch ends once its records have this many bytes before compression, so its last record may exceed
     * the limit. */
    SNAPSHOT_BATCH_BYTES = 1 << 20
};

/* Identifies a snapshot. The snapshot includes all records of the metadata log before `offset`, and `epoch`
 * is the leader epoch of the last of those records. */
struct snapshot_id {
    int64_t offset;
    int32_t epoch;
};

struct snapshot_writer {
    struct image_records records;
    const struct image *image;
    struct voters voters;
    struct arena arena; /* temporary memory for one batch */
    struct bytes values;
    struct codec_cache *codecs;
    enum { SNAPSHOT_HEAD, SNAPSHOT_DATA, SNAPSHOT_FOOT, SNAPSHOT_DONE } stage;
    int64_t offset; /* the offset that the next record gets inside the file */
};
/* Begins to write a snapshot of the image `i`. `voters` may be NULL for a snapshot without voters. */
void snapshot_start(struct snapshot_writer *w, struct heap *h, const struct image *i,
                    const struct voters *voters);
/* Appends the next part of the snapshot to `out`: the header with the voters, one batch of at most `max`
 * records (1 .. SNAPSHOT_BATCH_MAX), or the footer. Returns false after the last part. */
bool snapshot_write_batch(struct snapshot_writer *w, int max, struct bytes *out);
void snapshot_end(struct snapshot_writer *w); /* frees the writer, even if the snapshot isn't complete */

/* Reads a snapshot (a .checkpoint file) batch by batch, from the start of the file. */
struct snapshot_reader {
    struct free_list *free_list;
    struct image *draft;
    struct voters voters; /* voters.n is 0 if the file names no voters */
    struct arena arena;
    struct codec_cache *codecs;
    int64_t offset; /* the offset that the next record inside the file must have */
    bool header;
    bool footer;
    char why[REFUSAL_TEXT_MAX]; /* describes the record that was refused; empty if no record was refused */
};
void snapshot_read_start(struct snapshot_reader *r, struct free_list *fl);
/* Reads and applies the first batch of `in`, and sets *used to that batch's length. Returns E_TRUNCATED if
 * `in` doesn't hold a whole batch. An invalid batch gives E_CORRUPT_MESSAGE, E_MALFORMED or
 * E_UNSUPPORTED_VERSION. */
enum err snapshot_read_batch(struct snapshot_reader *r, struct slice in, size_t *used);
/* Returns the control batch without its first record, if that record is a SnapshotHeader. Otherwise returns
 * the batch unchanged. */
struct batch_content snapshot_skip_header(const struct batch_content *c);
/* Ends the reading of a snapshot, and frees the reader's memory. *out gets the snapshot's metadata as a
 * sealed (immutable) image. `offset` and `epoch` identify the snapshot, so the image's last record has the
 * offset `offset` - 1. Returns E_TRUNCATED if the snapshot's footer is missing. */
enum err snapshot_read_end(struct snapshot_reader *r, int64_t offset, int32_t epoch, struct image **out);
