/* Syncs the files of many logs together, while their loop goes on appending.
 *
 * Each log has two offsets for this. Before `synced`, the records are on disk. Before `recovered`, their
 * index rows and leader epochs are on disk, too. `recovered` goes into the recovery checkpoint, and recovery
 * rebuilds what comes after it.
 *
 * 1. A segment has a flag in `unsynced` for each file that has changed, and a log has such flags in `dirty`.
 *    log_sync_add() moves the flags to `syncing`. So a later write flags its file again.
 * 2. A sync includes the files with either kind of flag. So it never relies on another sync that is still
 *    running.
 * 3. The last of a log's running syncs clears `syncing`. A sync that fails moves those flags back.
 * 4. An open file is synced through the descriptor that wrote it, because a new one may not report a failed
 *    write.
 * 5. A manifest gets its name only when all that it describes is on disk, names included.
 * 6. An error that concerns only one log's files ends the sync for that log alone. */
#include "base/check.h"
#include "base/whole_file.h"
#include "log/log_internal.h"
#include "log/manifest_file.h"
#include "log/unwritten.h"
#include <stdckdint.h>

enum {
    FILES_AT_ONCE = 1024,       /* the most files in one call of file_sync() */
    OPENED_AT_ONCE = 64,        /* descriptors that a sync may have of its own */
    WRITE_BACK_FROM = 64 << 10, /* unwritten bytes of a file that are worth a wait of their own */
    MUCH_BYTES = 1 << 20        /* unwritten bytes from which a log's sync may take long */
};
#define EPOCHS_TMP_FILE EPOCHS_FILE ".tmp"

/* A file to sync. It has either `file`, if the log had it open, or else `path`. */
struct sync_file {
    struct file *file;
    char *path;
    int part;                    /* the index of the file's log in log_sync.parts */
    struct file_range unwritten; /* for log_sync_write_back() */
};

/* What a sync covers of one log. The values are those from the time of log_sync_add(). */
struct sync_part {
    struct log *log; /* log_sync_run() must not use it, because it runs on another thread */
    enum log_sync_how how;
    int64_t end;
    int64_t active_base, active_size;
    uint32_t truncations;
    bool is_metadata; /* as in struct log_start */
    bool advances_recovery_point;
    bool syncs_first_name;   /* the sync makes the name of the first segment durable (see log_roll()) */
    char *dir;               /* the partition's directory, if that needs a sync; otherwise NULL */
    struct bytes epochs;     /* the new leader-epoch-checkpoint; empty if that file is unchanged */
    struct bytes manifest;   /* the new manifest file; empty if none is due */
    struct manifest_tip tip; /* the log's new tip; only for LOG_SYNC_ALL */
    enum err err;            /* an error that concerns this log alone */
};

struct log_sync {
    struct io *io;
    struct heap *heap;
    enum log_sync_how how;
    int64_t began_ms;
    const char *log_dir;
    bool syncs_log_dir; /* a partition's directory is new, so its name needs a sync */
    VECTOR(struct sync_part) parts;
    VECTOR(struct sync_file) files;
    enum err add_err; /* the first error of a log that was left out */
    enum err err;     /* an error of log_sync_run() that concerns all logs */
};

/* Returns a bit (1 << kind) for each enum segment_file that such a sync includes. */
static uint8_t file_kinds_to_sync(enum log_sync_how how)
{
    return how == LOG_SYNC_ALL ? (1 << SEGMENT_FILES) - 1 : 1 << SEGMENT_LOG;
}

/* Returns the index of the first segment that may have changed since the recovery point was at `recovered`.
 * That includes a segment which ends exactly there: a roll or a failed write may have changed that segment
 * afterwards. */
static uint32_t first_changed_segment(const struct log *log, int64_t recovered)
{
    const struct segment *s = log_segment_at(log, recovered - 1);

    return s ? log_segment_number(log, s) : 0;
}

bool log_needs_sync(const struct log *log, enum log_sync_how how)
{
    if (log_unsynced(log) || log->dirty & (DIRTY_NAMES | DIRTY_ID) || log->syncing)
        return true;
    if (how == LOG_SYNC_DATA)
        return false;
    for (uint32_t i = first_changed_segment(log, log->recovered); i < log->segments_n; i++)
        if (log->segments[i]->unsynced | log->segments[i]->syncing)
            return true;
    return log->recovered < log->end || log->epochs_dirty || log_manifest_is_due(log);
}

/* ---- the beginning, on the logs' loop ---- */

struct log_sync *log_sync_begin(struct io *io, enum log_sync_how how)
{
    struct log_sync *sync = heap_alloc(io_heap(io), sizeof(*sync));

    *sync = (struct log_sync){.io = io, .heap = io_heap(io), .how = how, .began_ms = io_wall_ms(io)};
    return sync;
}

/* Adds a file of the log that was added last. The caller fills in the result. */
static struct sync_file *add_file(struct log_sync *sync)
{
    struct sync_file *f = vector_add(sync->heap, &sync->files);

    f->part = sync->parts.n - 1;
    return f;
}

/* Adds the segment's changed files to the sync, and moves their flags to `syncing` (rules 1, 2 and 4). */
static void add_segment_files(struct log_sync *sync, struct segment *s, enum log_sync_how how)
{
    uint8_t kinds = (s->unsynced | s->syncing) & file_kinds_to_sync(how);

    s->unsynced &= (uint8_t)~kinds;
    s->syncing |= kinds;
    for (int kind = 0; kind < SEGMENT_FILES; kind++) {
        if (!(kinds & 1 << kind))
            continue;
        struct sync_file *f = add_file(sync);
        if (kind == SEGMENT_LOG)
            f->unwritten = segment_unwritten_range(s);
        if (s->files[kind])
            f->file = file_ref(s->files[kind]->file);
        else
            f->path = segment_path(s, (enum segment_file)kind, s->suffix);
    }
}

/* Encodes the log's leader epochs for the sync, if they have changed. Only one sync at a time may write
 * leader-epoch-checkpoint. A second sync can't know that the epochs reach the disk, so it leaves the recovery
 * point where it is. */
static void add_epochs(struct sync_part *part)
{
    struct log *log = part->log;

    part->advances_recovery_point = !log->saving_epochs;
    if (part->advances_recovery_point && log->epochs_dirty) {
        epochs_encode(&log->epochs, &part->epochs);
        log->epochs_dirty = false;
        log->saving_epochs = true;
        log->dirty |= DIRTY_NAMES;
    }
}

/* Notes the log's present tip, and encodes a new manifest file if one is due. */
static void add_manifest(struct sync_part *part)
{
    struct log *log = part->log;

    if (log->is_metadata || log->segments_n == 0)
        return;
    part->tip = log_current_tip(log);
    log->manifest.described_end = log->end;
    if (!log_manifest_is_due(log))
        return;
    log_manifest_encode(log, log->start, &part->tip, &part->manifest);
    log->manifest.dirty = false;
    log->manifest.n_writers++;
    log->dirty |= DIRTY_NAMES;
}

/* Adds what the log needs besides its segment files: syncs of directories, partition.metadata, and the
 * temporary files for its epochs and its manifest. */
static void add_names(struct log_sync *sync, struct sync_part *part)
{
    struct log *log = part->log;

    log->syncing |= log->dirty;
    log->dirty = 0;
    part->syncs_first_name = log->first_name_unsynced;
    if (log->syncing)
        part->dir = log_path(log);
    sync->log_dir = log->dir->path;
    sync->syncs_log_dir |= (log->syncing & DIRTY_PARENT) != 0;
    if (log->syncing & DIRTY_ID)
        add_file(sync)->path = path_join(sync->heap, part->dir, METADATA_FILE);
    if (part->epochs.len > 0)
        add_file(sync)->path = path_join(sync->heap, part->dir, EPOCHS_TMP_FILE);
    if (part->manifest.len > 0)
        add_file(sync)->path = manifest_temporary_path(sync->heap, part->dir, part->tip.generation);
}

/* Writes the index rows that wait in memory to their files, so that the sync includes them. */
static enum err write_index_rows(struct log *log)
{
    enum err err = E_OK;

    for (uint32_t i = first_changed_segment(log, log->recovered); i < log->segments_n && !err; i++)
        err = segment_tail_write(log->segments[i]);
    return err ? log_handle_error(log, err, "syncing") : E_OK;
}

void log_sync_add(struct log_sync *sync, struct log *log)
{
    const enum log_sync_how how = log_manifest_is_required(log) ? LOG_SYNC_ALL : sync->how;
    enum err err = log_unavailable(log);

    ASSERT(sync->parts.n == 0 || sync->parts.v[0].log->dir == log->dir);
    if (!err && how == LOG_SYNC_ALL)
        err = write_index_rows(log);
    if (!sync->add_err)
        sync->add_err = err;
    if (err || !log_needs_sync(log, how))
        return;

    struct sync_part *part = vector_add(sync->heap, &sync->parts);
    part->log = log;
    part->how = how;
    part->is_metadata = log->is_metadata;
    part->end = log->end;
    if (log->segments_n > 0) {
        part->active_base = log_active(log)->base;
        part->active_size = log_active(log)->size;
    }
    part->truncations = log->truncations;
    bytes_init(&part->epochs, sync->heap);
    bytes_init(&part->manifest, sync->heap);
    log->syncs_n++;
    for (uint32_t i = first_changed_segment(log, log->recovered); i < log->segments_n; i++)
        add_segment_files(sync, log->segments[i], how);
    if (how == LOG_SYNC_ALL) {
        add_epochs(part);
        add_manifest(part);
    }
    add_names(sync, part);
}

/* ---- the wait for the disk, on any thread that may block ---- */

/* Returns `err` if it concerns all logs of the sync, as a failing or full disk does. Any other error is
 * stored in the log's own part, and gives E_OK (rule 6). */
static enum err confine_error(struct sync_part *part, enum err err)
{
    const bool is_shortage = err == E_FULL || err == E_FILES;

    if (!err || err_of_device(err) || is_shortage)
        return err;
    part->err = err;
    return E_OK;
}

/* Writes `content`, unless it is empty, to the file `path` in the partition's directory, without a sync.
 * Frees `path`. */
static enum err write_small_file(const struct log_sync *sync, const struct sync_part *part, char *path,
                                 const struct bytes *content)
{
    enum err err = E_OK;

    if (content->len > 0)
        err = whole_file_write(sync->io, path, bytes_slice(content), false);
    /* A partition's directory that has vanished is made again: the log is damaged then, but the disk works.
     * Nothing would repair the metadata log, so its sync fails. */
    if (err == E_NOENT && !part->is_metadata) {
        err = dir_make(sync->io, part->dir);
        if (!err || err == E_EXISTS)
            err = whole_file_write(sync->io, path, bytes_slice(content), false);
    }
    heap_free(sync->heap, path);
    return err;
}

/* Writes the log's new leader epochs and its new manifest to their temporary files. */
static enum err write_small_files(const struct log_sync *sync, const struct sync_part *part)
{
    char *epochs_path = path_join(sync->heap, part->dir, EPOCHS_TMP_FILE);
    const enum err err = write_small_file(sync, part, epochs_path, &part->epochs);

    if (err)
        return err;

    char *manifest_path = manifest_temporary_path(sync->heap, part->dir, part->tip.generation);
    return write_small_file(sync, part, manifest_path, &part->manifest);
}

/* Syncs as many files as one call of file_sync() may have, from the index *next on, and advances *next past
 * those files. */
static enum err sync_next_files(const struct log_sync *sync, int *next)
{
    struct file *files[FILES_AT_ONCE];
    int n = 0;
    int n_opened = 0;
    enum err err = E_OK;

    for (; *next < sync->files.n && n < FILES_AT_ONCE && n_opened < OPENED_AT_ONCE; ++*next) {
        const struct sync_file *f = &sync->files.v[*next];

        if (f->file) {
            files[n++] = file_ref(f->file);
            continue;
        }

        const enum err open_err = file_open(sync->io, f->path, FILE_WRITE, &files[n]);
        if (!open_err) {
            n++;
            n_opened++;
        } else if (open_err != E_NOENT) { /* a missing file belongs to a segment that was deleted meanwhile */
            err = confine_error(&sync->parts.v[f->part], open_err);
        }
        if (err)
            break;
    }
    if (err == E_FILES && n_opened > 0) /* the next call can use the descriptors that this call closes */
        err = E_OK;
    if (!err && n > 0 && file_sync(files, n))
        err = E_IO; /* never E_FULL: the kernel may have dropped the data, so nobody may retry */
    while (n > 0)
        file_unref(files[--n]);
    return err;
}

/* Gives the new leader-epoch-checkpoint its real name. If the file has vanished, the log can do without
 * it. */
static enum err rename_epochs_file(const struct log_sync *sync, const struct sync_part *part)
{
    char *from = path_join(sync->heap, part->dir, EPOCHS_TMP_FILE);
    char *to = path_join(sync->heap, part->dir, EPOCHS_FILE);
    enum err err = E_OK;

    if (part->epochs.len > 0)
        err = path_move(sync->io, from, to);
    heap_free(sync->heap, from);
    heap_free(sync->heap, to);
    return err == E_NOENT ? E_OK : err;
}

/* Syncs the directories of `n` logs together. Returns an error that concerns all logs. */
static enum err sync_directories_of(const struct log_sync *sync, struct sync_part *const *parts, int n)
{
    const char *paths[DIRS_SYNC_MAX] = {};
    enum err errs[DIRS_SYNC_MAX];
    enum err err = E_OK;

    for (int i = 0; i < n; i++)
        paths[i] = parts[i]->dir;
    dirs_sync(sync->io, paths, n, errs);
    for (int i = 0; i < n && !err; i++) {
        /* If a partition's directory has vanished, a sync of the log directory shows whether the disk still
         * works. */
        if (errs[i] == E_NOENT && !parts[i]->is_metadata)
            errs[i] = dir_sync(sync->io, sync->log_dir);
        err = confine_error(parts[i], errs[i]);
    }
    return err;
}

enum changed_names { ANY_NAME, MANIFEST_NAME };

/* Syncs the directory of each log in which such a name has changed, and that has had no error yet. Stops at an
 * error that concerns all logs. */
static enum err sync_directories(const struct log_sync *sync, enum changed_names changed)
{
    struct sync_part *parts[DIRS_SYNC_MAX];
    int n = 0;

    each (part, sync->parts) {
        const bool has_changed = changed == ANY_NAME ? part->dir != NULL : part->manifest.len > 0;

        if (has_changed && !part->err)
            parts[n++] = part;
        if (n < DIRS_SYNC_MAX)
            continue;

        const enum err err = sync_directories_of(sync, parts, n);
        if (err)
            return err;
        n = 0;
    }
    return n > 0 ? sync_directories_of(sync, parts, n) : E_OK;
}

/* Gives the new manifest its real name. If the disk has lost the temporary file, that is no error, because
 * the disk could as well have lost the manifest a moment later. */
static enum err install_manifest(const struct log_sync *sync, const struct sync_part *part)
{
    if (part->manifest.len == 0)
        return E_OK;

    const enum err err = manifest_install(sync->io, part->dir, part->tip.generation);
    return err == E_NOENT ? E_OK : err;
}

static enum err remove_old_manifests(const struct log_sync *sync, const struct sync_part *part)
{
    if (part->manifest.len == 0)
        return E_OK;
    return manifest_remove_before(sync->io, part->dir, part->tip.generation);
}

/* Removes the temporary manifest after a failed sync. The next sync uses another name, so it wouldn't
 * overwrite this file. */
static enum err discard_manifest(const struct log_sync *sync, const struct sync_part *part)
{
    char *path = manifest_temporary_path(sync->heap, part->dir, part->tip.generation);

    if (part->manifest.len > 0)
        (void)path_remove(sync->io, path);
    heap_free(sync->heap, path);
    return E_OK;
}

/* Runs `step` for each log whose directory needs a sync, and that has had no error yet. Stops at an error
 * that concerns all logs. */
static enum err in_each_directory(const struct log_sync *sync,
                                  enum err (*step)(const struct log_sync *sync, const struct sync_part *part))
{
    each (part, sync->parts) {
        if (!part->dir || part->err)
            continue;

        const enum err err = confine_error(part, step(sync, part));
        if (err)
            return err;
    }
    return E_OK;
}

void log_sync_write_back(struct log_sync *sync)
{
    each (f, sync->files) {
        const int64_t end = f->unwritten.at + f->unwritten.len;
        struct file_range piece = {.file = f->file, .at = f->unwritten.at};

        if (!f->file) /* nobody appends to a closed file, so its sync holds up nobody */
            continue;
        for (; end - piece.at >= WRITE_BACK_FROM; piece.at += piece.len) {
            piece.len = min(end - piece.at, PIECE_BYTES_ALONE);
            if (file_write_back(&piece, 1))
                return; /* the sync of the file will report the error */
        }
    }
}

/* Each step is done for all logs before the next step begins, so that the logs share the commits of the file
 * system's journal. */
void log_sync_run(struct log_sync *sync)
{
    /* If a full disk refuses the epochs or the manifest, the sync fails. But that error is held back, so that
     * records and truncations still reach the disk. */
    enum err small_files_err = in_each_directory(sync, write_small_files);
    enum err err = E_OK;

    for (int next = 0; next < sync->files.n && !err;)
        err = sync_next_files(sync, &next);
    if (!err && !small_files_err)
        small_files_err = in_each_directory(sync, rename_epochs_file);
    if (!err)
        err = sync_directories(sync, ANY_NAME);
    if (!err && sync->syncs_log_dir)
        err = dir_sync(sync->io, sync->log_dir);
    if (!err)
        err = small_files_err;

    /* All that the manifests describe is on disk now (rule 5). */
    if (!err)
        err = in_each_directory(sync, install_manifest);
    if (!err)
        err = sync_directories(sync, MANIFEST_NAME);
    if (!err)
        err = in_each_directory(sync, remove_old_manifests);
    if (err)
        (void)in_each_directory(sync, discard_manifest);
    sync->err = err;
}

/* ---- the end, on the logs' loop ---- */

/* Updates the `syncing` flags of the log and its segments when a sync has ended (rule 3). */
static void settle_syncing_flags(const struct sync_part *part, bool failed)
{
    struct log *log = part->log;

    ASSERT(log->syncs_n > 0);
    log->syncs_n--;

    const bool is_last_sync = log->syncs_n == 0;
    for (uint32_t i = first_changed_segment(log, log->recovered); i < log->segments_n; i++) {
        struct segment *s = log->segments[i];
        /* The recovery point is about to pass this segment, so no later sync would clear its flags. */
        const bool is_passed =
            !failed && part->advances_recovery_point && log_segment_end(log, i) < part->end;

        if (failed)
            s->unsynced |= s->syncing & file_kinds_to_sync(part->how);
        if (is_last_sync || is_passed)
            s->syncing = 0;
    }
    if (failed)
        log->dirty |= log->syncing;
    if (is_last_sync)
        log->syncing = 0;
}

/* True if the tip `a` is at least as new as `b`. The syncs of a log may end in any order. */
static bool is_newer_tip(const struct manifest_tip *a, const struct manifest_tip *b)
{
    if (a->generation != b->generation)
        return a->generation > b->generation;
    return a->active.row.end >= b->active.row.end;
}

/* Completes the sync for one log. After a success, it advances the log's synced offset, its tip and its
 * recovery point. */
static enum err end_part(const struct log_sync *sync, const struct sync_part *part)
{
    struct log *log = part->log;
    enum err err = E_OK;

    if (sync->err || log_unavailable(log))
        err = log_handle_error(log, sync->err, "syncing");
    if (part->err)
        err = log_handle_error(log, part->err, "syncing");
    settle_syncing_flags(part, err != E_OK);
    if (part->epochs.len > 0) {
        log->saving_epochs = false;
        log->epochs_dirty |= err != E_OK;
    }
    if (part->manifest.len > 0)
        log->manifest.n_writers--;
    log->env->counters.syncs++;
    /* After a truncation, the offsets that this sync has covered may have other, unsynced records. */
    if (err || part->truncations != log->truncations)
        return err;
    log_mark_written(log, part->active_base, part->active_size);
    if (part->end >= log->synced) {
        log->synced = part->end;
        log->unsynced_ms = sync->began_ms; /* what is unsynced now was appended since then */
    }
    if (part->tip.generation > 0 && is_newer_tip(&part->tip, &log->manifest.tip))
        log->manifest.tip = part->tip;
    if (part->syncs_first_name)
        log->first_name_unsynced = false;
    if (part->advances_recovery_point && part->end > log->recovered)
        log->recovered = part->end;
    log_assert_valid(log);
    return E_OK;
}

enum err log_sync_end(struct log_sync *sync)
{
    struct heap *h = sync->heap;
    enum err first_err = sync->add_err;

    each (part, sync->parts) {
        enum err err = end_part(sync, part);

        if (!first_err)
            first_err = err;
        heap_free(h, part->dir);
        bytes_drop(&part->manifest);
        bytes_drop(&part->epochs);
    }
    each (file, sync->files) {
        if (file->file)
            file_unref(file->file);
        heap_free(h, file->path);
    }
    vector_drop(h, &sync->parts);
    vector_drop(h, &sync->files);
    heap_free(h, sync);
    return first_err;
}

enum err log_sync(struct log *const *v, int n, enum log_sync_how how)
{
    enum err first_err = E_OK;

    /* Neighbours in `v` that are in the same log directory share one sync. */
    for (int i = 0; i < n;) {
        const struct log_dir *dir = v[i]->dir;
        struct log_sync *sync = log_sync_begin(v[i]->env->io, how);

        while (i < n && v[i]->dir == dir)
            log_sync_add(sync, v[i++]);
        log_sync_run(sync);

        const enum err err = log_sync_end(sync);
        if (!first_err)
            first_err = err;
    }
    return first_err;
}

/* ---- when to sync ---- */

bool log_has_much_to_sync(const struct log *log)
{
    return log_unwritten_bytes(log) >= MUCH_BYTES;
}

bool log_flush_due(const struct log *log)
{
    if (!log_unsynced(log))
        return false;
    return log->config->durable || log_manifest_is_required(log) ||
           log->end - log->synced >= log->config->flush_messages;
}

int64_t log_sync_due(const struct log *log)
{
    int64_t due;

    if (!log_unsynced(log))
        return INT64_MAX;
    if (log->first_name_unsynced && log->segments_n > 0 && log_roll_is_near(log))
        return 0; /* at once, so that the roll needn't wait: see log_roll() */
    if (log->config->flush_ms == INT64_MAX || ckd_add(&due, log->unsynced_ms, log->config->flush_ms))
        return INT64_MAX;
    return due;
}
