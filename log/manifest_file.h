/* Reads and writes the two files that store a log's manifest: the list of what each segment must contain, by
 * which weir detects lost or changed files. manifest.h defines its words: a "row" describes one segment, and
 * the "tip" describes the log's end.
 *
 * Below, the number after a field is its size in bytes, and parentheses give values. Integers are big-endian.
 * Both files end with the CRC-32C of all earlier bytes.
 *
 * <partition>/weir-manifest.<generation>.deleted
 *     version 2 (0), topic id 16, partition 4, flags 1, log start offset 8,
 *     reindex_from 8, compact_from 8, purged_below 8, missed_purges_below 8, a tip;
 *     then three lists, each preceded by its count 4: the rows of the segments before the active one,
 *     the leader epochs (epoch 4, start 8), and the damaged offsets (first 8, end 8)
 * <log directory>/weir-manifest-checkpoint
 *     version 2 (0); then for each partition: topic id 16, partition 4, the CRC of its manifest 4, a tip
 *
 *     flags:  1 unverified, 2 compacted, 4 PAST_KEPT, 8 PAST_MISSING (past.h). Together with 1, a reason may
 *             be given: 16 written by Kafka, or 32 may have wrong records
 *     a tip:  log id 4, generation 8, has producers 1, snapshot offset 8, snapshot CRC 4, the active
 *             segment's row, the last batch (length 4, CRC 4), the recovered tail (first 8, end 8)
 *     a row:  base 8, end 8, size 8, max timestamp 8, headers CRC 4, entries in .txnindex 4, CRC of
 *             .txnindex 4, row flags 1 (1: compacted, 2: unscanned), snapshot CRC 4. That is the producer
 *             snapshot at the segment's base, or at a later start offset of a tiered log (past.h)
 *
 * The name ends in .deleted because Kafka removes all such files when it opens a log, before it changes the
 * log. So no outdated manifest remains after Kafka has run, even if Kafka crashes.
 *
 * Each new manifest gets the next generation number, and only the highest generation counts. So two writers
 * need no lock. Each writer removes the generations before its own.
 *
 * Loop: any that may wait for the disk. Encoding and decoding do no I/O. */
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
    int64_t reindex_from; /* the producer state and .txnindex must be rebuilt from this offset on */
    int64_t compact_from; /* the log isn't compacted from this offset on */
    /* Below `purged_below`, compaction may have removed tombstones or markers. Below `missed_purges_below`,
     * the log may have missed such records while it copied another log. See clean/purges.h. */
    int64_t purged_below, missed_purges_below;
    VECTOR(struct manifest_segment) closed;
    struct manifest_tip tip;
    struct epochs epochs; /* epochs.heap also allocates `closed` and `damage` */
    struct ranges damage;
};
void manifest_drop(struct manifest *m);
/* Returns the row that describes the segment with the base offset `base`, or NULL if the manifest has no such
 * segment. */
const struct manifest_row *manifest_find_row(const struct manifest *m, int64_t base);

/* Encodes `m` as a manifest file into `out`, and sets m->tip.manifest_crc. */
void manifest_encode(struct manifest *m, struct bytes *out);
/* Decodes a manifest file. Returns false if the file is invalid, which includes segments or leader epochs
 * that are out of order, and a log start offset outside the segments. Call manifest_drop(out) whatever the
 * result. */
bool manifest_decode(struct heap *heap, struct slice bytes, struct manifest *out);

/* ---- a partition's file; `dir` is its directory ---- */

/* Returns the generation number in the name of a manifest file, or 0 if `name` is no such name. */
int64_t manifest_parse_name(const char *name);
/* Reads the manifest file of that generation. Returns E_MALFORMED if the file is missing, unreadable or
 * invalid. Call manifest_drop(out) whatever the result. */
enum err manifest_read(struct io *io, const char *dir, int64_t generation, struct manifest *out);
char *manifest_path(struct heap *heap, const char *dir, int64_t generation); /* the caller frees it */
/* Returns the temporary path for a new manifest. Write the manifest there, sync it, and then give it its real
 * name with manifest_install(). The caller frees the path. */
char *manifest_temporary_path(struct heap *heap, const char *dir, int64_t generation);
enum err manifest_install(struct io *io, const char *dir, int64_t generation);
/* Removes the manifest files that are older than `generation`, without a sync. */
enum err manifest_remove_before(struct io *io, const char *dir, int64_t generation);

/* ---- a log directory's checkpoint ---- */

void manifest_checkpoint_add(struct bytes *rows, struct uuid topic_id, int32_t partition,
                             const struct manifest_tip *tip);
enum err manifest_checkpoint_save(struct io *io, const char *dir, struct slice rows);
typedef void (*manifest_tip_fn)(void *arg, struct uuid topic_id, int32_t partition,
                                const struct manifest_tip *tip);
/* Calls `visit` for every partition in `file`, the content of weir-manifest-checkpoint. Returns false if the
 * content is invalid. */
bool manifest_checkpoint_decode(struct slice file, manifest_tip_fn visit, void *arg);
/* Reads weir-manifest-checkpoint in the log directory `dir`, and calls `visit` for every partition in it. A
 * missing file counts as empty. Returns E_MALFORMED if the file is invalid. */
enum err manifest_checkpoint_load(struct io *io, const char *dir, manifest_tip_fn visit, void *arg);
