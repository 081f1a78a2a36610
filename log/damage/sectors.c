#include "log/damage/sectors.h"
#include "base/whole_file.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"

enum {
    SECTOR = 4096,
    BAD_SECTORS_MAX = 8, /* in one read; each may take the disk seconds */
    EXAMINE_AHEAD = 64 << 10
};

/* ---- reading around bad sectors ---- */

/* True if the disk itself, and not the page cache, can supply another file of the log. That tells a few bad
 * sectors from a disk that has failed. */
static bool does_disk_work(const struct log *log)
{
    char *dir = log_path(log);
    char *path = path_join(log->env->heap, dir, METADATA_FILE);
    struct file *file;
    uint8_t byte;
    size_t got;
    enum err err = file_open(log->env->io, path, 0, &file);

    if (!err) {
        err = file_inspect(file, INSPECT_DISK, 0, &byte, 1, &got);
        file_unref(file);
    }
    heap_free(log->env->heap, path);
    heap_free(log->env->heap, dir);
    return !err;
}

/* Reads like file_read(), but one sector at a time, and fills each unreadable sector with SECTOR_FILLER. It
 * bypasses the page cache, where one bad sector makes a whole large folio fail. */
static enum err read_around_bad_sectors(struct file *file, int64_t at, uint8_t *to, size_t len, size_t *got)
{
    int64_t size;
    int n_bad = 0;
    enum err err = file_size(file, &size);

    for (*got = 0; !err && *got < len && at < size;) {
        const size_t rest_of_sector = SECTOR - (size_t)(at % SECTOR);
        size_t piece = min(rest_of_sector, min(len - *got, (size_t)(size - at)));
        size_t piece_got;

        err = file_inspect(file, INSPECT_DISK, at, to + *got, piece, &piece_got);
        if (err == E_IO && ++n_bad <= BAD_SECTORS_MAX) {
            memset(to + *got, SECTOR_FILLER, piece);
            err = E_OK;
        } else if (piece_got < piece) { /* the file has been trimmed meanwhile, so end the loop */
            size = at;
            piece = piece_got;
        }
        at += (int64_t)piece;
        *got += piece;
    }
    return err;
}

enum err sectors_read(struct segment *s, enum segment_file kind, int64_t at, void *to, size_t len,
                      size_t *got)
{
    /* An index that is being rebuilt has another name, and has just been written. */
    const bool is_new_index = s->rebuilding && (kind == SEGMENT_INDEX || kind == SEGMENT_TIME);

    if (is_new_index || !does_disk_work(s->log))
        return E_IO;

    /* file_inspect() needs a descriptor of its own, and a response may still be using the segment's. */
    char *path = segment_path(s, kind, s->suffix);
    struct file *file;
    const enum err open_err = file_open(s->log->env->io, path, 0, &file);

    heap_free(s->log->env->heap, path);
    if (open_err)
        return E_IO;

    const enum err err = read_around_bad_sectors(file, at, to, len, got);
    file_unref(file);
    return err;
}

/* ---- a read that has failed for a serving loop ---- */

static bool has_known_damage(const struct segment *s, const struct failed_read *read)
{
    if (read->kind != SEGMENT_LOG || !s->damage)
        return false;
    return damage_at_position(s, read->at) || damage_next(s, read->at) < min(read->end, s->size);
}

struct log *sectors_find(struct log_env *env, const struct log_range *range, struct failed_read *out)
{
    list_each (it, &env->files) {
        const struct log_file *f = container_of(it, struct log_file, link);

        if (f->file != range->file)
            continue;
        *out = (struct failed_read){.base = f->segment->base,
                                    .kind = f->kind,
                                    .at = range->at,
                                    .end = range->at + (int64_t)range->len};
        return has_known_damage(f->segment, out) ? NULL : f->segment->log;
    }
    return NULL;
}

/* Opens the walk before the sector that has the position `at`. If the walk began at an index row within a bad
 * sector, the index would count as wrong, and its rebuild would read the whole segment. */
static enum err walk_to_before_sector(struct segment_walk *w, struct segment *s, int64_t at)
{
    struct index_row row = {.offset = s->base};
    uint32_t n;
    enum err err = index_count_rows_before(s, max(at - at % SECTOR - BATCH_HEAD, 0), &n);

    if (!err && n > 0)
        err = index_get(s, n - 1, &row);
    if (err_damaged(err) || (!err && n == 0))
        return segment_walk_open(w, s, EXAMINE_AHEAD);
    return err ? err : segment_walk_to(w, s, row.offset, EXAMINE_AHEAD);
}

/* Checks all batches that have bytes in the failed read. */
static enum err examine_batches(struct segment *s, const struct failed_read *read)
{
    struct segment_walk w;
    enum err err = walk_to_before_sector(&w, s, read->at);

    if (err)
        return err;
    while (!err && w.at < min(read->end, s->size)) {
        struct batch_view v;

        err = segment_walk_batch(&w, &v);
        if (err == E_CORRUPT_MESSAGE)
            err = segment_walk_skip_damage(&w);
    }
    segment_walk_close(&w);
    return err;
}

enum err sectors_examine(struct log *log, const struct failed_read *read)
{
    if (log_unavailable(log))
        return log_unavailable(log);

    struct segment *s = log_segment_at(log, read->base);
    if (!s || s->base != read->base) /* the segment was deleted meanwhile */
        return E_OK;
    if (read->kind != SEGMENT_LOG) {
        s->to_reindex |= read->kind == SEGMENT_ABORTED ? REINDEX_ABORTED : REINDEX_INDEXES;
        return log_reindex(log);
    }

    enum err err = examine_batches(s, read);
    if (err)
        err = log_handle_error(log, err, "reading");
    log_assert_valid(log);
    return err;
}
