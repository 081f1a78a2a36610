/* A list of the batches that this node has stored in its metadata log, with the offsets, epoch and CRC of
 * each. A bad disk may show other valid batches in their place, such as those of a partition. If such batches
 * have no stamp (stamp.h), only this list can tell that they are wrong.
 *
 * 1. The list has no gap. An append extends the list from the bytes in memory. A start extends the list with
 *    the batches that it finds in the log after the list's end.
 * 2. A batch that is read from the log is replayed or sent only if the list confirms the batch.
 * 3. The list's file may be outdated: Kafka changes the log and leaves that file alone, and a power cut may
 *    leave an older file. That does no harm, because in Raft an offset and its epoch determine the batch at
 *    that offset and all batches before it. So a start keeps the list up to the last batch whose offset still
 *    has the same epoch in the log.
 *
 * Loop:   the quorum's DISK loop.
 * Memory: 32 bytes for each batch after the newest snapshot, and for up to 2 * OLD_BATCHES_KEPT batches
 *         before that snapshot. */
#pragma once
#include "log/log.h"

#define STORED_BATCHES_FILE "weir-log-batches"
enum { OLD_BATCHES_KEPT = 64 << 10 };

struct stored_batches_row {
    struct offset_range offsets;
    int32_t epoch;
    uint32_t crc;
    /* The checksum of this list element and all elements before it; set when the element is saved to the
     * file. */
    uint32_t running_crc;
};

struct stored_batches {
    struct io *io;
    VECTOR(struct stored_batches_row);
    int n_saved;       /* the first n_saved rows are already in the file */
    struct file *file; /* NULL until the file is first written */
};

/* Loads the list of the metadata log's batches from its file in `dir`, as far as the file is intact.
 * `snapshot` is the end offset of the newest snapshot, from which a starting node reads the log. If the
 * loaded list doesn't reach that offset, the list is left empty. */
enum err stored_batches_load(struct stored_batches *s, const char *dir, const struct log *log,
                             int64_t snapshot);
/* Saves the list of the metadata log's batches, by writing the elements that aren't in the list's file yet.
 * On a full disk, those elements are left for a later call. */
enum err stored_batches_save(struct stored_batches *s, const char *dir, bool sync);
/* Empties the list of the metadata log's batches, and removes the list's file. The caller must sync `dir`. */
enum err stored_batches_remove(struct stored_batches *s, const char *dir);
void stored_batches_drop(struct stored_batches *s);

/* Adds the offsets, epoch and CRC of each of `batches` to the list of stored batches. Listed batches at the
 * same or later offsets are dropped first. If the new batches would leave a gap after the list's end, they
 * replace the whole list. */
void stored_batches_add(struct stored_batches *s, struct slice batches);
void stored_batches_forget_old(struct stored_batches *s, int64_t snapshot);
/* Forgets the batches before `log_start`, once they are more than half of the list. */
void stored_batches_forget_deleted(struct stored_batches *s, int64_t log_start);
bool stored_batches_has(const struct stored_batches *s, int64_t offset);
/* Checks that `batches`, which were read from the metadata log at `offset`, are the batches that this node
 * has stored there, by comparing them with the list `s`. Returns the length in bytes of the whole batches at
 * the start of `batches` that match the list. The caller must still check each batch's CRC against its
 * contents. */
size_t stored_batches_confirm(const struct stored_batches *s, int64_t offset, struct slice batches);
