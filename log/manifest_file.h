/* The manifest on disk (manifest.h). Numbers are big-endian, and both files end with the CRC-32C of all before it.
 *
 * <partition>/weir-manifest.<generation>.deleted
 *     version 2 (0), topic id 16, partition 4, flags 1 (1: unverified, 2: compacted, 4: past kept, 8: past missing; with 1 also
 *     16: from Kafka, or 32: missed a purge, which weir 0.3.0 ignores), start 8,
 *     reindex_from 8, compact_from 8, purged_below 8, missed_purges_below 8, a tip; then three lists, each after its count 4:
 *     the rows before the tip's, leader epochs (epoch 4, start 8), damage (first 8, end 8)
 * <log directory>/weir-manifest-checkpoint
 *     version 2 (0); then for each partition: topic id 16, partition 4, the CRC of its manifest 4, a tip
 *
 *     a tip:  log id 4, generation 8, has producers 1, snapshot 8, snapshot CRC 4, a row,
 *             its last batch (length 4, CRC 4), the recovered tail (first 8, end 8)
 *     a row:  base 8, end 8, size 8, max timestamp 8, headers CRC 4, rows of .txnindex 4, its CRC 4, flags 1 (1: compacted, 2: unscanned),
 *             the CRC of the snapshot at its base, or at a later start of a log with a past (past.h) 4
 *
 * Kafka removes all files named *.deleted when it opens a log, before it changes the log. So a manifest never outlives Kafka's
 * work, however they end. The highest generation counts, so two writers need no lock; each removes the generations before its own.
 *
 * Loop: any that may wait for the disk. Encoding and decoding are pure. */
#pragma once
#include "log/past.h"

#define MANIFEST_PREFIX     "weir-manifest."
#define MANIFEST_CHECKPOINT "weir-manifest-checkpoint"

struct manifest {
    struct uuid topic_id;
    int32_t partition;
    enum log_doubt doubt;
    bool compacted;
    enum past_state past;
    int64_t start;
    int64_t reindex_from, compact_from;        /* as in struct log_damage */
    int64_t purged_below, missed_purges_below; /* clean/purges.h */
    VECTOR(struct manifest_segment) closed;
    struct manifest_tip tip;
    struct epochs epochs; /* its heap is that of all lists */
    struct ranges damage;
};
void manifest_drop(struct manifest *m);
const struct manifest_row *manifest_find_row(const struct manifest *m, int64_t base); /* or NULL */

void manifest_encode(struct manifest *m, struct bytes *out); /* sets m->tip.manifest_crc */
/* Returns false unless the offsets of rows and epochs are in order, and the start lies within them. Drop *out in any case. */
bool manifest_decode(struct heap *heap, struct slice bytes, struct manifest *out);

/* ---- a partition's file; `dir` is its directory ---- */

int64_t manifest_parse_name(const char *name); /* its generation; 0: it is another file's name */
/* E_MALFORMED: it is missing, unreadable or invalid. Drop *out in any case. */
enum err manifest_read(struct io *io, const char *dir, int64_t generation, struct manifest *out);
char *manifest_path(struct heap *heap, const char *dir, int64_t generation); /* the caller frees it */
/* A manifest is written to this path, synced, and installed. The caller frees the path. */
char *manifest_temporary_path(struct heap *heap, const char *dir, int64_t generation);
enum err manifest_install(struct io *io, const char *dir, int64_t generation);
/* Removes the generations before this one, without a sync. */
enum err manifest_remove_before(struct io *io, const char *dir, int64_t generation);

/* ---- a log directory's checkpoint ---- */

void manifest_checkpoint_add(struct bytes *rows, struct uuid topic_id, int32_t partition,
                             const struct manifest_tip *tip);
enum err manifest_checkpoint_save(struct io *io, const char *dir, struct slice rows);
typedef void (*manifest_tip_fn)(void *arg, struct uuid topic_id, int32_t partition,
                                const struct manifest_tip *tip);
/* Returns false if the content is invalid. */
bool manifest_checkpoint_decode(struct slice file, manifest_tip_fn each, void *arg);
/* A missing file has no rows. E_MALFORMED: it is invalid. */
enum err manifest_checkpoint_load(struct io *io, const char *dir, manifest_tip_fn each, void *arg);
