/* Syncs the files of many logs with one call.
 *
 * Each log has two offsets for this. Before `synced`, the records are on disk. Before `recovered`, their index
 * rows are on disk, too. `recovered` goes into the recovery checkpoint. So after a power cut every index row
 * before the checkpoint is right, and later ones are rebuilt. */
#include "base/check.h"
#include "log/log_internal.h"
#include "log/whole_file.h"

enum { SYNC_FILES_MAX = 256, LARGE_BYTES = 8 * 1024 * 1024 };

/* Files that are synced together, and the log that owns each. */
struct sync_batch {
    enum log_sync_how how;
    int n;
    struct file *files[SYNC_FILES_MAX];
    struct log *owners[SYNC_FILES_MAX];
};

static uint8_t file_kinds_to_sync(enum log_sync_how how)
{
    return how == LOG_SYNC_ALL ? (1 << SEGMENT_FILES) - 1 : 1 << SEGMENT_LOG;
}

/* Unsynced indexes also require a sync: a clean shutdown writes the last time index row after the records were synced, and the next startup
 * relies on that row. */
static bool is_sync_needed(const struct log *log, enum log_sync_how how)
{
    const struct segment *s = log_active(log);

    if (how == LOG_SYNC_ALL && s && s->unsynced)
        return true;
    return log->synced < log->end || log->names_dirty || log->id_dirty || log->epochs_dirty ||
           (how == LOG_SYNC_ALL && log->recovered < log->end);
}

static void record_sync_error(struct log *log, enum err err)
{
    if (!log->sync_err)
        log->sync_err = err;
}

/* If syncing all files fails, each is synced alone to find out which ones failed. That needs the same descriptors,
 * because a new one doesn't report the error. */
static void sync_files(struct sync_batch *b)
{
    enum err err = b->n > 0 ? file_sync(b->files, b->n) : E_OK;

    for (int i = 0; i < b->n; i++) {
        if (err)
            record_sync_error(b->owners[i], file_sync(&b->files[i], 1));
        file_unref(b->files[i]);
    }
    b->n = 0;
}

/* Adds a file to the batch, which takes over the reference. */
static void add_to_sync_batch(struct sync_batch *b, struct log *log, struct file *file)
{
    b->files[b->n] = file;
    b->owners[b->n++] = log;
    if (b->n == SYNC_FILES_MAX)
        sync_files(b);
}

static enum err add_unsynced_segment_files(struct segment *s, struct sync_batch *b)
{
    enum err err = b->how == LOG_SYNC_ALL ? segment_tail_write(s) : E_OK;
    uint8_t mask = file_kinds_to_sync(b->how);

    for (int kind = 0; kind < SEGMENT_FILES && !err; kind++) {
        struct file *file;

        if (!(s->unsynced & mask & 1 << kind))
            continue;
        err = segment_file(s, (enum segment_file)kind, &file);
        if (!err)
            add_to_sync_batch(b, s->log, file_ref(file));
    }
    return err;
}

static enum err add_named_file_to_batch(struct log *log, const char *name, struct sync_batch *b)
{
    struct heap *h = log->env->heap;
    char *dir = log_path(log), *path = path_join(h, dir, name);
    struct file *file;
    enum err err = file_open(log->env->io, path, FILE_WRITE, &file);

    if (!err)
        add_to_sync_batch(b, log, file);
    heap_free(h, path);
    heap_free(h, dir);
    return err == E_NOENT ? E_OK : err;
}

static void add_unsynced_log_files(struct log *log, struct sync_batch *b)
{
    enum err err = E_OK;

    for (uint32_t i = log->segments_n; i-- > 0 && !err;) {
        err = add_unsynced_segment_files(log->segments[i], b);
        if (log->segments[i]->base <= log->recovered)
            break;
    }
    if (!err && log->id_dirty)
        err = add_named_file_to_batch(log, METADATA_FILE, b);
    if (!err && log->epochs_dirty)
        err = add_named_file_to_batch(log, EPOCHS_FILE, b);
    record_sync_error(log, err);
}

static enum err sync_changed_directories(struct log *log)
{
    char *path;
    enum err err = E_OK;

    if (log->names_dirty) {
        path = log_path(log);
        err = dir_sync(log->env->io, path);
        heap_free(log->env->heap, path);
        log->names_dirty = err;
    }
    if (!err && log->parent_dirty) {
        err = dir_sync(log->env->io, log->dir->path);
        log->parent_dirty = err;
    }
    return err;
}

static void mark_synced(struct log *log, enum log_sync_how how)
{
    for (uint32_t i = log->segments_n; i-- > 0;) {
        log->segments[i]->unsynced &= (uint8_t)~file_kinds_to_sync(how);
        if (log->segments[i]->base <= log->recovered)
            break;
    }
    log->id_dirty = log->epochs_dirty = false;
    log->synced = log->end;
    log->synced_stable = producers_last_stable_offset(&log->producers, log->producers.replicated);
    if (how == LOG_SYNC_ALL)
        log->recovered = log->end;
}

/* Completes a log's sync after its files: reports their error, or syncs the directories and advances the synced offsets. */
static enum err finish_log_sync(struct log *log, enum log_sync_how how)
{
    enum err err = log->sync_err;

    if (err)
        return log_handle_error(log, err, "syncing");
    err = sync_changed_directories(log);
    if (err)
        return log_handle_error(log, err, "syncing names");
    mark_synced(log, how);
    return E_OK;
}

enum err log_sync(struct log *const *v, int n, enum log_sync_how how)
{
    struct sync_batch b = {.how = how};
    enum err first = E_OK;

    for (int i = 0; i < n; i++) {
        v[i]->sync_err = E_OK;
        if (!v[i]->dir->offline && is_sync_needed(v[i], how))
            add_unsynced_log_files(v[i], &b);
    }
    sync_files(&b);
    for (int i = 0; i < n; i++) {
        enum err one = E_OK;

        if (v[i]->dir->offline)
            one = E_KAFKA_STORAGE_ERROR;
        else if (!is_sync_needed(v[i], how))
            continue;
        else
            one = finish_log_sync(v[i], how);
        if (!first)
            first = one;
        v[i]->env->counters.syncs++;
        log_assert_valid(v[i]);
    }
    return first;
}

int log_find_large_unsynced(struct log *log, struct file **v, int max)
{
    int n = 0;

    for (uint32_t i = log->segments_n; i-- > 0 && n < max && !log->dir->offline;) {
        struct segment *s = log->segments[i];

        if (s->size >= LARGE_BYTES && s->unsynced & 1 << SEGMENT_LOG &&
            segment_file(s, SEGMENT_LOG, &v[n]) == E_OK)
            file_ref(v[n++]);
        if (s->base <= log->recovered)
            break;
    }
    return n;
}

int64_t log_sync_due(const struct log *log)
{
    int64_t due;

    if (!log_unsynced(log) || log->config->flush_ms == INT64_MAX ||
        __builtin_add_overflow(log->unsynced_ms, log->config->flush_ms, &due))
        return INT64_MAX;
    return due;
}
