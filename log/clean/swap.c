#include "log/clean/swap.h"
#include "base/check.h"
#include "base/cover.h"
#include "base/whole_file.h"
#include "log/log_internal.h"
#include "log/manifest_file.h"
#include "log/producers/snapshot_files.h"
#include "log/recovery/reader.h"
#include <stdio.h>

/* Removes the segment's files with the suffixes .cleaned and .swap. It tries all of them, and returns the
 * first error. */
static enum err remove_temporary_files(const struct segment *s)
{
    static const char *const SUFFIXES[] = {".cleaned", ".swap"};
    enum err first_err = E_OK;

    for (int kind = 0; kind < SEGMENT_FILES; kind++)
        for (int i = 0; i < 2; i++) {
            char *path = segment_path(s, (enum segment_file)kind, SUFFIXES[i]);
            const enum err err = path_remove(s->log->env->io, path);

            if (!first_err && err != E_NOENT)
                first_err = err;
            heap_free(s->log->env->heap, path);
        }
    return first_err;
}

enum err clean_swap_begin(struct log *log, int64_t base, struct segment **fresh)
{
    *fresh = segment_new(log, base, ".cleaned");
    enum err err = remove_temporary_files(*fresh);
    if (err) {
        segment_free(*fresh);
        *fresh = NULL;
    }
    return err;
}

void clean_swap_discard(struct segment *fresh)
{
    segment_files_close(fresh);

    /* A finished segment may have .swap files, which the next start would swap in. Any other segment has only
     * .cleaned files, which the next start deletes. */
    const enum err err = remove_temporary_files(fresh);
    if (err && fresh->finished)
        log_fail(fresh->log, err, "undoing a compaction");
    segment_free(fresh);
}

/* ---- the steps of a task; they run on the log's loop, unless their comment says otherwise ---- */

static enum err seal_segments(struct log_task *task);
static enum err switch_segments(struct log_task *task, enum err err);
static enum err discard_segments(struct log_task *task);
static enum err on_manifest_saved(struct log_task *task, enum err err);
static enum err install_segments(struct log_task *task);
static enum err on_segments_installed(struct log_task *task, enum err err);

enum err log_task_swap(struct log_task *task, struct log_swap *swap)
{
    ASSERT(swap->fresh_n > 0);
    ASSERT(swap->fresh[0]->log == task->view);
    task->swap = swap;
    return log_task_continue(task, seal_segments, switch_segments);
}

/* Completes and syncs a new segment, and durably renames its files to *.swap (steps 1 and 2 of swap.h). */
static enum err seal_segment(struct segment *fresh)
{
    struct file *f;
    /* The .log file is created even if it is empty, because recovery looks for it. */
    enum err err = segment_file(fresh, SEGMENT_LOG, &f);

    if (!err)
        err = segment_finish(fresh);
    if (!err)
        err = segment_sync(fresh);
    if (!err)
        err = segment_rename(fresh, ".swap");
    return err ? err : log_names_sync(fresh->log);
}

/* On the task's thread: seals all new segments. The first segment comes last, so that recovery can recognize
 * an incomplete set: see remove_unfinished_swaps(). */
static enum err seal_segments(struct log_task *task)
{
    enum err err = E_OK;

    for (uint32_t i = task->swap->fresh_n; i-- > 0 && !err;)
        err = seal_segment(task->swap->fresh[i]);
    return err;
}

/* Returns how many segments of `log` the swap replaces, and sets *first to the index of the first one. */
static uint32_t find_replaced(const struct log *log, const struct log_swap *swap, uint32_t *first)
{
    *first = log_count_segments_up_to(log, swap->bases.first - 1);
    return log_count_segments_up_to(log, swap->bases.end - 1) - *first;
}

/* Replaces the old segments in the log's memory, and then has the manifest written. Readers get the new
 * segments from now on, and the log opens none of the old files again. */
static enum err switch_segments(struct log_task *task, enum err err)
{
    struct log_swap *swap = task->swap;
    struct log *log = task->log;

    if (err || log_task_is_stale(task)) {
        swap->err = err ? err : E_CANCELED;
        return log_task_continue(task, discard_segments, swap->then);
    }

    uint32_t first;
    const uint32_t n = find_replaced(log, swap, &first);
    ASSERT(first + n < log->segments_n);

    /* The first old segment has the CRC of the producer snapshot at its base offset, or at the start offset
     * of a tiered log. That snapshot stays valid for a new segment that begins there. */
    const bool has_same_base = swap->fresh[0]->base == log->segments[first]->base;
    const bool begins_after_past = log_past_state(log) == PAST_KEPT && swap->fresh[0]->base == log->start;
    if (has_same_base || begins_after_past)
        swap->fresh[0]->snapshot_crc = log->segments[first]->snapshot_crc;
    for (uint32_t i = 0; i < n; i++)
        segment_free(log->segments[first + i]);
    /* The new segments belong to the view, so the log gets copies in their places. */
    log_segments_splice(log, first, n, swap->fresh, swap->fresh_n);
    for (uint32_t i = 0; i < swap->fresh_n; i++)
        log->segments[first + i] = segment_copy(log, swap->fresh[i]);
    log->rewrites++;
    if (swap->switched)
        swap->switched(task);
    return log_task_save_manifest(task, on_manifest_saved);
}

/* On the task's thread: deletes the new segments of a swap that has failed before the switch. */
static enum err discard_segments(struct log_task *task)
{
    for (uint32_t i = task->swap->fresh_n; i-- > 0;)
        clean_swap_discard(task->swap->fresh[i]);
    return task->swap->err;
}

/* The swap goes on even after an error, because install_segments() has to free the view's old segments. */
static enum err on_manifest_saved(struct log_task *task, enum err err)
{
    task->swap->err = err;
    return log_task_continue(task, install_segments, on_segments_installed);
}

/* Deletes the `n` old segments, and the producer snapshots between them. After an error, including an earlier
 * one in `err`, it only frees the remaining segments. The next start then finishes the swap, and deletes
 * their files. */
static enum err drop_replaced_segments(struct log *log, struct segment *const *old, uint32_t n, enum err err)
{
    char *path = log_path(log);

    for (uint32_t i = 0; i < n; i++) {
        if (!err && i > 0)
            err = snapshot_remove(log->env->io, path, old[i]->base);
        if (!err)
            err = log_segment_drop(log, old[i], log->env->now_ms);
        if (err)
            segment_free(old[i]);
    }
    heap_free(log->env->heap, path);
    return err;
}

/* On the task's thread: deletes the old files, and gives the new files their final names (steps 3 and 4 of
 * swap.h). The log can't go back to the old segments. So an error takes the log offline, and the next start
 * follows the manifest. */
static enum err install_segments(struct log_task *task)
{
    const struct log_swap *swap = task->swap;
    struct log *view = task->view;
    uint32_t first;
    const uint32_t n = find_replaced(view, swap, &first);
    enum err err = drop_replaced_segments(view, view->segments + first, n, swap->err);

    log_segments_splice(view, first, n, swap->fresh, swap->fresh_n);
    if (!err)
        err = log_names_sync(view);
    for (uint32_t i = 0; i < swap->fresh_n && !err; i++)
        err = segment_rename(swap->fresh[i], "");
    if (!err)
        err = log_names_sync(view);
    if (err)
        log_fail(view, err, "replacing segments");
    return err;
}

/* Tells the log's copies of the new segments their final names, and returns to the task that has begun the
 * swap. */
static enum err on_segments_installed(struct log_task *task, enum err err)
{
    const struct log_swap *swap = task->swap;

    for (uint32_t i = 0; i < swap->fresh_n && !err && !log_task_is_stale(task); i++)
        log_segment_at(task->log, swap->fresh[i]->base)->suffix = "";
    /* The removal of the old files mustn't wait for the task's end, because a full disk needs the space
     * now. */
    log_removals_move_home(task->view->env, task->view->dir);
    return swap->then(task, err);
}

/* ---- recovery at startup ---- */

enum { NAME_BYTES_MAX = 64 }; /* no file of a segment has a longer name */

/* The names of a directory's files that begin with an offset, sorted. */
struct names {
    struct arena arena;
    VECTOR(char *);
};

/* Sets *base to the offset at the beginning of a file's name. Returns false if the name has none. */
static bool parse_base_offset(const char *name, int64_t *base)
{
    uint64_t v = 0;

    for (int i = 0; i < BASE_DIGITS; i++) {
        if (name[i] < '0' || name[i] > '9' || v > (INT64_MAX - 9) / 10)
            return false;
        v = v * 10 + (uint64_t)(name[i] - '0');
    }
    *base = (int64_t)v;
    return name[BASE_DIGITS] == '.';
}

static bool ends_with(const char *name, const char *end)
{
    const size_t len = strlen(name);
    const size_t end_len = strlen(end);

    return len >= end_len && strcmp(name + len - end_len, end) == 0;
}

static void collect_file_name(void *arg, const char *name, bool is_dir)
{
    struct names *l = arg;
    int64_t base;

    if (is_dir || !parse_base_offset(name, &base) || strlen(name) >= NAME_BYTES_MAX)
        return;
    *vector_add(&l->arena, l) = arena_str(&l->arena, SLICE(name));
}

static enum err remove_file_if_exists(struct io *io, const char *dir, const char *name)
{
    char *path = path_join(io_heap(io), dir, name);
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    return err == E_NOENT ? E_OK : err;
}

/* Removes ".swap" from a file's name. A missing file is no error. */
static enum err remove_swap_suffix(struct io *io, const char *dir, const char *name)
{
    struct heap *h = io_heap(io);
    char plain[NAME_BYTES_MAX];

    (void)snprintf(plain, sizeof(plain), "%.*s", (int)(strlen(name) - strlen(".swap")), name);

    char *from = path_join(h, dir, name);
    char *to = path_join(h, dir, plain);
    enum err err = path_move(io, from, to);
    heap_free(h, from);
    heap_free(h, to);
    return err == E_NOENT ? E_OK : err;
}

/* Extends *row by the batches of the file dir/name, up to the first damaged header. */
static enum err read_swap_row(struct io *io, const char *dir, const char *name, struct manifest_row *row)
{
    struct batch_reader reader;
    struct file *f;
    char *path = path_join(io_heap(io), dir, name);
    enum err err = file_open(io, path, 0, &f);

    heap_free(io_heap(io), path);
    if (err)
        return err;
    err = batch_reader_open(&reader, io_heap(io), f);
    if (!err) {
        err = batch_reader_extend_row(&reader, row, INT64_MAX);
        batch_reader_close(&reader);
    }
    file_unref(f);
    return err;
}

/* True if `name` is the .log or an index of an old segment that the new segment with this row replaces. An
 * empty new segment still replaces the old one with its base offset. */
static bool is_replaced_file(const char *name, const struct manifest_row *row)
{
    const bool is_segment_file = ends_with(name, ".log") || ends_with(name, "index");
    int64_t base;

    if (!is_segment_file || !parse_base_offset(name, &base))
        return false;
    if (base == row->base)
        return true;
    return row->base < base && base < row->end;
}

/* Finishes the swap of `swap`, a .log.swap file, or undoes it if the manifest `m` doesn't describe that file.
 * Only the .log file gets its final name. The crash may have left only some of the new indexes, and a missing
 * .txnindex would mean that nothing was aborted. Recovery rebuilds all three indexes if it finds none. */
static enum err finish_swap(struct io *io, const char *dir, const struct names *l, const char *swap,
                            const struct manifest *m)
{
    int64_t base;

    if (!parse_base_offset(swap, &base))
        return E_MALFORMED;

    struct manifest_row row = manifest_row_empty(base);
    enum err err = read_swap_row(io, dir, swap, &row);
    if (err)
        return err;

    const struct manifest_row *expected = m ? manifest_find_row(m, base) : &row;
    if (!expected || expected->size != row.size || expected->headers_crc != row.headers_crc) {
        COVER(swap_without_its_manifest_is_undone);
        return remove_file_if_exists(io, dir, swap);
    }
    for (int i = 0; i < l->n && !err; i++)
        if (is_replaced_file(l->v[i], &row))
            err = remove_file_if_exists(io, dir, l->v[i]);
    if (!err) /* the old files must be gone for good before the .swap name is */
        err = dir_sync(io, dir);
    return err ? err : remove_swap_suffix(io, dir, swap);
}

/* Removes the indexes of all new segments: see finish_swap(). */
static enum err remove_swap_indexes(struct io *io, const char *dir, const struct names *l)
{
    enum err err = E_OK;

    for (int i = 0; i < l->n && !err; i++)
        if (ends_with(l->v[i], "index.swap"))
            err = remove_file_if_exists(io, dir, l->v[i]);
    return err;
}

/* For a log without a manifest: removes the .log.swap files of a set of new segments that wasn't completely
 * sealed. The first segment of a set is renamed last, as in Kafka. So a .swap file that comes after a
 * .cleaned file is part of an unfinished set. */
static enum err remove_unfinished_swaps(struct io *io, const char *dir, struct names *l)
{
    bool is_unfinished = false;
    enum err err = E_OK;

    for (int i = 0; i < l->n && !err; i++) {
        is_unfinished |= ends_with(l->v[i], ".log.cleaned");
        if (!is_unfinished || !ends_with(l->v[i], ".log.swap"))
            continue;
        err = remove_file_if_exists(io, dir, l->v[i]);
        if (!err) /* the .cleaned file, which shows that the set is unfinished, is removed next */
            err = dir_sync(io, dir);
        l->v[i][0] = 0; /* an empty name keeps the later steps from finding the file */
    }
    return err;
}

enum err clean_swap_recover(struct io *io, const char *path, const struct manifest *m)
{
    struct names l = {0};
    bool found = false;

    arena_init(&l.arena, io_heap(io), SIZE_MAX);

    enum err err = dir_list(io, path, collect_file_name, &l);
    if (!err && !m)
        err = remove_unfinished_swaps(io, path, &l);
    for (int i = 0; i < l.n && !err; i++)
        if (ends_with(l.v[i], ".cleaned")) {
            err = remove_file_if_exists(io, path, l.v[i]);
            found = true;
        }
    for (int i = 0; i < l.n && !err; i++)
        if (ends_with(l.v[i], ".log.swap")) {
            err = finish_swap(io, path, &l, l.v[i], m);
            found = true;
        }
    if (!err)
        err = remove_swap_indexes(io, path, &l);
    if (!err && found)
        err = dir_sync(io, path);
    arena_drop(&l.arena);
    return err;
}
