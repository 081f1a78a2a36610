#include "log/clean/swap.h"
#include "base/check.h"
#include "base/cover.h"
#include "base/whole_file.h"
#include "log/log_internal.h"
#include "log/manifest_file.h"
#include "log/producers/snapshot_files.h"
#include "log/recovery/reader.h"
#include <stdio.h>

enum { NAME_MAX_ = 64 };

static enum err remove_temporary_files(const struct segment *s)
{
    struct io *io = s->log->env->io;
    struct heap *h = s->log->env->heap;
    enum err err = E_OK;

    for (int kind = 0; kind < SEGMENT_FILES; kind++)
        for (int swapped = 0; swapped < 2; swapped++) {
            char *path = segment_path(s, (enum segment_file)kind, swapped ? ".swap" : ".cleaned");
            enum err one = path_remove(io, path);
            if (one && one != E_NOENT && !err)
                err = one;
            heap_free(h, path);
        }
    return err;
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
    struct log *log = fresh->log;
    enum err err;

    segment_files_close(fresh);
    err = remove_temporary_files(fresh);
    if (err && fresh->finished) /* the next startup would swap it in; it only deletes .cleaned files */
        log_fail(log, err, "undoing a compaction");
    segment_free(fresh);
}

/* The .log file is created even if it is empty, because recovery looks for it. */
static enum err seal_segment(struct segment *fresh)
{
    struct file *f;
    enum err err = segment_file(fresh, SEGMENT_LOG, &f);

    if (!err)
        err = segment_finish(fresh);
    if (!err)
        err = segment_sync(fresh);
    if (!err)
        err = segment_rename(fresh, ".swap");
    return err ? err : log_names_sync(fresh->log);
}

/* Drops the old segments, and the producer snapshots that were taken at their bases. After the error `err` it
 * only frees them. */
static enum err drop_replaced_segments(struct log *log, struct segment *const *old, uint32_t n, enum err err)
{
    char *path = log_path(log);

    for (uint32_t i = 0; i < n; i++) {
        if (!err && i > 0)
            err = snapshot_remove(log->env->io, path, old[i]->base);
        if (!err)
            err = log_segment_drop(log, old[i], log->env->now_ms);
        if (err) /* the next startup finishes the swap and deletes the remaining files */
            segment_free(old[i]);
    }
    heap_free(log->env->heap, path);
    return err;
}

/* ---- the steps of a task ---- */

/* Returns how many segments of `log` the swap replaces, and sets *first to their place. */
static uint32_t find_replaced(const struct log *log, const struct log_swap *swap, uint32_t *first)
{
    *first = log_count_segments_up_to(log, swap->bases.first - 1);
    return log_count_segments_up_to(log, swap->bases.end - 1) - *first;
}

/* The first segment is the last to be renamed: see remove_unfinished_swaps(). */
static enum err seal_segments(struct log_task *task)
{
    enum err err = E_OK;

    for (uint32_t i = task->swap->fresh_n; i-- > 0 && !err;)
        err = seal_segment(task->swap->fresh[i]);
    return err;
}

static enum err discard_segments(struct log_task *task)
{
    for (uint32_t i = task->swap->fresh_n; i-- > 0;)
        clean_swap_discard(task->swap->fresh[i]);
    return task->swap->err;
}

/* The log can't go back to the old segments. So an error takes it offline, and the next start follows the
 * manifest. */
static enum err install_segments(struct log_task *task)
{
    const struct log_swap *swap = task->swap;
    struct log *view = task->view;
    uint32_t first, n = find_replaced(view, swap, &first);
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

static enum err on_segments_installed(struct log_task *task, enum err err)
{
    const struct log_swap *swap = task->swap;

    for (uint32_t i = 0; i < swap->fresh_n && !err && !log_task_is_stale(task); i++)
        log_segment_at(task->log, swap->fresh[i]->base)->suffix = "";
    log_removals_pass_home(task->view->env, task->view->dir); /* a full disk needs the space now */
    return swap->then(task, err);
}

static enum err on_manifest_saved(struct log_task *task, enum err err)
{
    task->swap->err = err;
    return log_task_continue(task, install_segments, on_segments_installed);
}

/* Readers get the new segments from now on, and the log opens none of the old files again. */
static enum err switch_segments(struct log_task *task, enum err err)
{
    struct log_swap *swap = task->swap;
    struct log *log = task->log;
    uint32_t first, n = find_replaced(log, swap, &first);

    if (err || log_task_is_stale(task)) {
        swap->err = err ? err : E_CANCELED;
        return log_task_continue(task, discard_segments, swap->then);
    }
    ASSERT(first + n < log->segments_n);
    if (log->segments[first]->base == swap->fresh[0]->base ||
        (log_past_state(log) == PAST_KEPT && swap->fresh[0]->base == log->start))
        swap->fresh[0]->snapshot_crc = log->segments[first]->snapshot_crc;
    for (uint32_t i = 0; i < n; i++)
        segment_free(log->segments[first + i]);
    log_segments_splice(log, first, n, swap->fresh, swap->fresh_n);
    for (uint32_t i = 0; i < swap->fresh_n; i++)
        log->segments[first + i] = segment_copy(log, swap->fresh[i]);
    log->rewrites++;
    if (swap->switched)
        swap->switched(task);
    return log_task_save_manifest(task, on_manifest_saved);
}

enum err log_task_swap(struct log_task *task, struct log_swap *swap)
{
    ASSERT(swap->fresh_n > 0);
    task->swap = swap;
    return log_task_continue(task, seal_segments, switch_segments);
}

/* ---- recovery at startup ---- */

struct names {
    struct arena arena;
    VECTOR(char *);
};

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
    size_t len = strlen(name), end_len = strlen(end);
    return len >= end_len && strcmp(name + len - end_len, end) == 0;
}

static void collect_file_name(void *arg, const char *name, bool is_dir)
{
    struct names *l = arg;
    int64_t base;

    if (is_dir || !parse_base_offset(name, &base) || strlen(name) >= NAME_MAX_)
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
    char plain[NAME_MAX_];

    (void)snprintf(plain, sizeof(plain), "%.*s", (int)(strlen(name) - strlen(".swap")), name);
    char *from = path_join(h, dir, name), *to = path_join(h, dir, plain);
    enum err err = path_move(io, from, to);
    heap_free(h, from);
    heap_free(h, to);
    return err == E_NOENT ? E_OK : err;
}

/* Extends *row by the file's batches, up to the first damaged header. */
static enum err read_swap_row(struct io *io, const char *dir, const char *name, struct manifest_row *row)
{
    struct batch_reader reader;
    struct file *f;
    char *path = path_join(io_heap(io), dir, name);
    enum err err = file_open(io, path, 0, &f);

    heap_free(io_heap(io), path);
    if (err)
        return err;
    if (!(err = batch_reader_open(&reader, io_heap(io), f))) {
        err = batch_reader_extend_row(&reader, row, INT64_MAX);
        batch_reader_close(&reader);
    }
    file_unref(f);
    return err;
}

static bool is_segment_file(const char *name)
{
    return ends_with(name, ".log") || ends_with(name, "index");
}

/* Finishes one swap with the .log file alone. The crash may have left only some of the indexes, and a missing
 * .txnindex would mean that nothing was aborted. Recovery rebuilds all three if it finds none. */
static enum err finish_swap(struct io *io, const char *dir, const struct names *l, const char *swap,
                            const struct manifest *m)
{
    const struct manifest_row *expected;
    struct manifest_row row;
    int64_t base, at;
    enum err err;

    if (!parse_base_offset(swap, &base))
        return E_MALFORMED;
    row = manifest_row_empty(base);
    if ((err = read_swap_row(io, dir, swap, &row)))
        return err;
    expected = m ? manifest_find_row(m, base) : &row;
    if (!expected || expected->size != row.size || expected->headers_crc != row.headers_crc) {
        COVER(swap_without_its_manifest_is_undone);
        return remove_file_if_exists(io, dir, swap);
    }
    for (int i = 0; i < l->n && !err; i++)
        if (is_segment_file(l->v[i]) && parse_base_offset(l->v[i], &at) &&
            (at == base || (at > base && at < row.end)))
            err = remove_file_if_exists(io, dir, l->v[i]);
    if (!err)
        err = dir_sync(io, dir);
    return err ? err : remove_swap_suffix(io, dir, swap);
}

static enum err remove_swap_indexes(struct io *io, const char *dir, const struct names *l)
{
    enum err err = E_OK;

    for (int i = 0; i < l->n && !err; i++)
        if (ends_with(l->v[i], "index.swap"))
            err = remove_file_if_exists(io, dir, l->v[i]);
    return err;
}

/* Of several new segments, the first is renamed last, as in Kafka. So a .swap after a .cleaned is part of an
 * unfinished set. */
static enum err remove_unfinished_swaps(struct io *io, const char *dir, struct names *l)
{
    bool is_unfinished = false;
    enum err err = E_OK;

    for (int i = 0; i < l->n && !err; i++) {
        is_unfinished |= ends_with(l->v[i], ".log.cleaned");
        if (!is_unfinished || !ends_with(l->v[i], ".log.swap"))
            continue;
        err = remove_file_if_exists(io, dir, l->v[i]);
        if (!err)
            err = dir_sync(io, dir);
        l->v[i][0] = 0;
    }
    return err;
}

enum err clean_swap_recover(struct io *io, const char *path, const struct manifest *m)
{
    struct names l = {0};
    bool found = false;
    enum err err;

    arena_init(&l.arena, io_heap(io), SIZE_MAX);
    err = dir_list(io, path, collect_file_name, &l);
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
