/* Which batches this node has stored in its metadata log. Only this list tells them from valid batches without a stamp (stamp.h) that
 * a bad disk shows in their place, such as those of a partition.
 *
 * 1. The list has no gap. An append extends it from the bytes in memory, and a start from the batches that it finds after the list's end.
 * 2. A batch that is read from the log is replayed or sent only if the list confirms it.
 * 3. Kafka changes the log and leaves the list's file alone, and a power cut may leave an older file. That does no harm: in
 *    Raft, an offset and its epoch determine the batch there and all before it. So a start keeps the list up to the last batch whose
 *    offset still has the same epoch.
 *
 * Loop:   the quorum's DISK loop.
 * Memory: 32 bytes for each batch after the newest snapshot, and for up to 2 * OLD_BATCHES_KEPT before it. */
#pragma once
#include "log/log.h"

#define STORED_BATCHES_FILE "weir-log-batches"
enum { OLD_BATCHES_KEPT = 64 << 10 };

struct stored_batches_row {
    struct offset_range offsets;
    int32_t epoch;
    uint32_t crc;
    uint32_t running_crc; /* as in the file, once the row is saved */
};

struct stored_batches {
    struct io *io;
    VECTOR(struct stored_batches_row);
    int n_saved;       /* the file begins with this many of the rows */
    struct file *file; /* NULL: not written yet */
};

/* Reads the file in `dir`, as far as it is intact. The list stays empty unless it reaches `snapshot`, the offset from which a start reads. */
enum err stored_batches_load(struct stored_batches *s, const char *dir, const struct log *log,
                             int64_t snapshot);
/* Writes the new rows. On a full disk, it leaves that to a later call. */
enum err stored_batches_save(struct stored_batches *s, const char *dir, bool sync);
/* Empties the list and removes its file. The caller syncs `dir`. */
enum err stored_batches_remove(struct stored_batches *s, const char *dir);
void stored_batches_drop(struct stored_batches *s);

/* The batches replace those from their offset on. After a gap they replace all. */
void stored_batches_add(struct stored_batches *s, struct slice batches);
void stored_batches_forget_old(struct stored_batches *s, int64_t snapshot);
/* Forgets the batches before `log_start`, once they are more than half of the list. */
void stored_batches_forget_deleted(struct stored_batches *s, int64_t log_start);
bool stored_batches_has(const struct stored_batches *s, int64_t offset);
/* Returns the length of the whole batches at the start of `batches` that are those from `offset` on. Their reader checks the CRCs. */
size_t stored_batches_confirm(const struct stored_batches *s, int64_t offset, struct slice batches);
