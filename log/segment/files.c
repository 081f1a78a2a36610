/* Opens the files of segments when they are needed, and closes those that were unused for longest. */
#include "base/check.h"
#include "log/log_internal.h"
#include "log/recovery/reader.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define REBUILD_SUFFIX ".tmp" /* of indexes that are being rebuilt; startup deletes such files */

const char *const segment_file_endings[SEGMENT_FILES] = {".log", ".index", ".timeindex", ".txnindex"};

char *segment_path(const struct segment *s, enum segment_file kind, const char *suffix)
{
    struct bytes path;

    bytes_init(&path, s->log->env->heap);
    bytes_printf(&path, "%s/%s/%020" PRId64 "%s%s", s->log->dir->path, s->log->name, s->base,
                 segment_file_endings[kind], suffix);
    return (char *)path.p;
}

void files_close(struct log_file *f)
{
    struct log_env *env = f->segment->log->env;

    f->segment->files[f->kind] = NULL;
    list_remove(&f->link);
    file_unref(f->file);
    heap_free(env->heap, f);
    env->files_n--;
}

void segment_files_close(struct segment *s)
{
    for (int i = 0; i < SEGMENT_FILES; i++)
        if (s->files[i])
            files_close(s->files[i]);
}

void files_move(struct segment *s, struct log_env *to)
{
    for (int i = 0; i < SEGMENT_FILES; i++) {
        if (!s->files[i])
            continue;
        list_remove(&s->files[i]->link);
        s->log->env->files_n--;
        list_add(&to->files, &s->files[i]->link);
        to->files_n++;
    }
}

/* True if the file may be closed to save descriptors. With log.durable, a .log file stays open until it is
 * synced, because a new descriptor may not report a failed write. That doesn't apply to indexes: they can be
 * rebuilt, and they would stay open until the next checkpoint. */
static bool is_file_closable(const struct log_file *f)
{
    const struct segment *s = f->segment;
    const bool awaits_sync = (s->unsynced | s->syncing) & 1 << f->kind;

    return f->kind != SEGMENT_LOG || !s->log->config->durable || !awaits_sync;
}

int log_files_awaiting_sync(const struct log *log)
{
    if (!log->config->durable || !log_unsynced(log) || log_is_lent(log))
        return 0;
    /* One .log file for the segment that has the offset `synced`, and one for each later segment. */
    return (int)(log->segments_n - log_count_segments_up_to(log, log->synced)) + 1;
}

/* Moves the file to the end of env->files, so that it is the last to be closed. */
static void mark_used(struct log_env *env, struct log_file *f)
{
    f->used_ms = env->now_ms;
    list_remove(&f->link);
    list_add(&env->files, &f->link);
}

/* Closes the least recently used files until at most files_max are open. The files of `keep`, a segment that
 * is in use, stay open. After KEPT_MAX files that can't be closed, it leaves the rest to the next call, so
 * that one call stays short. */
void files_close_excess(struct log_env *env, const struct segment *keep)
{
    enum { KEPT_MAX = 4 * SEGMENT_FILES };

    for (int kept = 0; env->files_n > env->config.files_max && kept < KEPT_MAX;) {
        struct log_file *f = list_first(&env->files, struct log_file, link);

        if (f->segment != keep && is_file_closable(f)) {
            files_close(f);
        } else {
            mark_used(env, f);
            kept++;
        }
    }
}

/* Frees the buffers of the active segments whose .log is closed. That means visiting all logs, so it happens
 * only once in FILE_IDLE_MS. */
static void release_idle_segments(struct log_env *env)
{
    if (llabs(env->now_ms - env->released_ms) < FILE_IDLE_MS)
        return;
    env->released_ms = env->now_ms;
    list_each (it, &env->logs) {
        struct segment *s = log_active(container_of(it, struct log, link));

        if (s && s->tail && !s->files[SEGMENT_LOG])
            segment_release_files(s);
    }
}

void files_close_idle(struct log_env *env)
{
    struct log_file *f;

    while ((f = list_first(&env->files, struct log_file, link)) && f->used_ms <= env->now_ms - FILE_IDLE_MS) {
        if (is_file_closable(f))
            files_close(f);
        else
            mark_used(env, f);
    }
    release_idle_segments(env);
}

/* Tells the operator which file has failed, because the message of log_handle_error() names no file. A
 * missing file and a lack of space or descriptors aren't the fault of one file. */
static void name_failed_file(const struct log_env *env, const char *path, enum err err)
{
    const bool is_shortage = err == E_FULL || err == E_FILES;

    if (err && err != E_NOENT && !is_shortage)
        TRACE(env->io, log_file_failed, path, err_text(err));
}

/* Opens one of the segment's files, and creates it if it is missing. */
static enum err open_or_create(struct segment *s, enum segment_file kind, int how, struct file **out)
{
    struct log_env *env = s->log->env;
    const bool is_index = kind == SEGMENT_INDEX || kind == SEGMENT_TIME;
    char *path = segment_path(s, kind, s->rebuilding && is_index ? REBUILD_SUFFIX : s->suffix);
    enum err err = file_open(env->io, path, how, out);

    /* The task that swaps segments may have given the file its final name a moment ago (clean/swap.h). */
    if (err == E_NOENT && strcmp(s->suffix, ".swap") == 0) {
        heap_free(env->heap, path);
        path = segment_path(s, kind, "");
        err = file_open(env->io, path, FILE_WRITE, out);
    }
    if (err == E_NOENT) {
        err = file_open(env->io, path, FILE_WRITE | FILE_CREATE, out);
        s->log->dirty |= DIRTY_NAMES;
    }
    name_failed_file(env, path, err);
    heap_free(env->heap, path);
    return err;
}

/* Sets *out to the segment's file from the environment's cache of open files. If the file isn't in the cache,
 * it is opened with the flags `how`. */
static enum err open_segment_file(struct segment *s, enum segment_file kind, int how, struct file **out)
{
    struct log_env *env = s->log->env;
    struct log_file *f = s->files[kind];

    if (f) {
        mark_used(env, f);
        *out = f->file;
        return E_OK;
    }

    struct file *file;
    enum err err = open_or_create(s, kind, how, &file);
    /* If the process has run out of descriptors, halve the cache for good, and try again. */
    if (err == E_FILES && env->files_n > SEGMENT_FILES) {
        env->config.files_max = max(env->files_n / 2, SEGMENT_FILES);
        files_close_excess(env, s);
        err = open_or_create(s, kind, how, &file);
    }
    if (err)
        return err;
    f = heap_alloc(env->heap, sizeof *f);
    *f = (struct log_file){.segment = s, .kind = kind, .file = file, .used_ms = env->now_ms};
    list_add(&env->files, &f->link);
    s->files[kind] = f;
    env->files_n++;
    env->counters.files_opened++;
    files_close_excess(env, s);
    *out = file;
    return E_OK;
}

enum err segment_file(struct segment *s, enum segment_file kind, struct file **out)
{
    return open_segment_file(s, kind, FILE_WRITE, out);
}

enum err segment_create_log(struct segment *s)
{
    struct file *file;

    s->log->dirty |= DIRTY_NAMES;
    return open_segment_file(s, SEGMENT_LOG, FILE_WRITE | FILE_CREATE, &file);
}

enum err segment_rename(struct segment *s, const char *suffix)
{
    /* The .log is always renamed first, because Kafka deletes the indexes that it finds beside a .log.swap.
     * When a suffix is removed, .txnindex is next. That order, and a sync after `sync_after`, keep a power
     * cut from leaving a .log with both indexes, but without its aborted transactions. */
    static const enum segment_file TO_SUFFIX[] = {SEGMENT_LOG, SEGMENT_INDEX, SEGMENT_TIME, SEGMENT_ABORTED};
    static const enum segment_file TO_PLAIN[] = {SEGMENT_LOG, SEGMENT_ABORTED, SEGMENT_TIME, SEGMENT_INDEX};
    const enum segment_file *order = *suffix ? TO_SUFFIX : TO_PLAIN;
    const enum segment_file sync_after = *suffix ? SEGMENT_LOG : SEGMENT_ABORTED;
    struct log_env *env = s->log->env;
    enum err err = E_OK;

    segment_files_close(s);
    for (int i = 0; i < SEGMENT_FILES && !err; i++) {
        char *from = segment_path(s, order[i], s->suffix);
        char *to = segment_path(s, order[i], suffix);

        err = path_move(env->io, from, to);
        if (err == E_NOENT)
            err = E_OK;
        if (!err && order[i] == sync_after && s->aborted_n > 0)
            err = log_names_sync(s->log);
        heap_free(env->heap, from);
        heap_free(env->heap, to);
    }
    if (!err)
        s->suffix = suffix;
    s->log->dirty |= DIRTY_NAMES;
    return err;
}

enum err segment_indexes_install(struct segment *s)
{
    struct log_env *env = s->log->env;
    enum err err = E_OK;

    ASSERT(s->rebuilding && s->finished);
    for (int i = SEGMENT_INDEX; i <= SEGMENT_TIME && !err; i++) {
        enum segment_file kind = (enum segment_file)i;
        char *from = segment_path(s, kind, REBUILD_SUFFIX);
        char *to = segment_path(s, kind, s->suffix);
        struct file *file;

        err = segment_file(s, kind, &file);
        if (!err)
            err = file_sync(&file, 1);
        if (!err)
            err = path_move(env->io, from, to);
        name_failed_file(env, to, err);
        heap_free(env->heap, from);
        heap_free(env->heap, to);
    }
    s->rebuilding = false;
    return err ? err : log_names_sync(s->log);
}

enum err segment_sync(struct segment *s)
{
    struct file *files[SEGMENT_FILES];
    enum err err = E_OK;
    int n = 0;

    for (int kind = 0; kind < SEGMENT_FILES && !err; kind++) {
        if (!(s->unsynced & 1 << kind))
            continue;
        err = segment_file(s, (enum segment_file)kind, &files[n]);
        if (!err)
            file_ref(files[n++]); /* opening the next file may close this one */
    }
    if (!err && n > 0)
        err = file_sync(files, n);
    if (!err)
        s->unwritten = s->unsynced = 0;
    while (n > 0)
        file_unref(files[--n]);
    return err;
}

enum err segment_file_size(struct segment *s, enum segment_file kind, int64_t *size)
{
    struct file *file;
    enum err err = segment_file(s, kind, &file);

    return err ? err : file_size(file, size);
}

enum err segment_open_reader(struct segment *s, struct batch_reader *out)
{
    struct file *file;
    enum err err = segment_file(s, SEGMENT_LOG, &file);

    return err ? err : batch_reader_open(out, s->log->env->heap, file);
}

enum err segment_remove_files(struct segment *s)
{
    segment_files_close(s);
    for (int kind = 0; kind < SEGMENT_FILES; kind++) {
        char *path = segment_path(s, (enum segment_file)kind, "");
        const enum err err = path_remove(s->log->env->io, path);

        heap_free(s->log->env->heap, path);
        if (err && err != E_NOENT)
            return err;
    }
    return E_OK;
}
