/* One partition's log: opens and closes it, and has the accessors for its offsets and settings. append.c,
 * sync.c, read.c, truncate.c and recover.c do the rest.
 *
 * What holds after every call, unless the log is offline or lent (log_assert_valid):
 *  1. start <= end.
 *  2. recovered <= synced <= end.
 *  3. Each segment has a higher base offset than the one before. The first segment begins at or before
 *     `start`. Only the last segment grows.
 *  4. The active segment's base <= end, and its row has the log's end.
 *  5. A batch's offsets fit its segment's index (append.c). Lost offsets may reach further.
 *  6. The producers' state includes every batch up to the end.
 *  7. No leader epoch starts at or after the end, unless the log is empty.
 *  8. A log without segments has no bytes, and its directory need not exist. */
#include "log/log.h"
#include "base/check.h"
#include "base/whole_file.h"
#include "log/dir/kept.h"
#include "log/log_internal.h"
#include "log/producers/snapshot_files.h"

void log_config_init(struct log_config *c)
{
    *c = (struct log_config){
        .segment_bytes = 1073741824,
        .segment_index_bytes = 10485760,
        .index_interval_bytes = 4096,
        .max_message_bytes = 1048588,
        .max_decompressed_message_bytes = 2147483639,
        .segment_ms = 604800000,
        .retention_ms = 604800000,
        .retention_bytes = -1,
        .file_delete_delay_ms = 60000,
        .flush_messages = INT64_MAX,
        .flush_ms = INT64_MAX,
        .delete_retention_ms = 86400000,
        .max_compaction_lag_ms = INT64_MAX,
        .timestamp_before_max_ms = INT64_MAX,
        .timestamp_after_max_ms = 3600000,
        .min_cleanable_dirty_ratio = 0.5,
        .codec_level = INT32_MIN,
        .cleanup_delete = true,
    };
}

/* Asserts what each state of the diagram in log_internal.h implies. */
void log_assert_state(const struct log *log)
{
    ASSERT((log->opening != NULL) == (log->state == LOG_LOADING));
    ASSERT(log->syncs_n > 0 || (!log->syncing && !log->saving_epochs));
    switch (log->state) {
    case LOG_UNLOADED:
        ASSERT(log->segments_n == 0 && log->dirty == 0);
        break;
    case LOG_LOADING:
    case LOG_OPEN:
        ASSERT(log->lent.size == 0);
        break;
    case LOG_LENT:
        ASSERT(log->segments_n == 0 && log->syncs_n == 0);
        ASSERT(log->lent.state == LOG_UNLOADED || log->lent.state == LOG_OPEN);
        break;
    case LOG_VIEW:
        ASSERT(log->env->home && log->syncs_n == 0);
        break;
    }
}

void log_assert_valid(const struct log *log)
{
    const struct segment *s = log_active(log);

    log_assert_state(log);
    if (log_unavailable(log)) /* an operation may have failed halfway, and the log only returns errors now */
        return;
    ASSERT(log->start <= log->end);
    ASSERT(log->recovered <= log->synced && log->synced <= log->end);
    ASSERT(log->producers.end == log->end);

    const bool is_empty = log->end == log->start;
    ASSERT(is_empty || log->epochs.n == 0 || log->epochs.v[log->epochs.n - 1].start < log->end);
    if (!s)
        return;
    ASSERT(log->segments[0]->base <= log->start || log->segments_n == 1);
    ASSERT(s->base <= log->end && s->row.end == log->end && s->row.size == s->size);
    ASSERT(log->segments_n < 2 || log->segments[log->segments_n - 2]->base < s->base);
}

/* ---- paths and segments ---- */

char *log_path(const struct log *log)
{
    return path_join(log->env->heap, log->dir->path, log->name);
}

void log_segments_splice(struct log *log, uint32_t first, uint32_t n, struct segment *const *fresh,
                         uint32_t fresh_n)
{
    const uint32_t count = log->segments_n - n + fresh_n;

    ASSERT(first + n <= log->segments_n);
    if (count > log->segments_capacity) {
        /* Most logs have only a few segments, and get no spare capacity. */
        log->segments_capacity = count < 4 ? count : count + count / 2;
        log->segments =
            heap_resize(log->env->heap, log->segments, log->segments_capacity * sizeof(struct segment *));
    }
    if (log->segments_n > first + n)
        memmove(log->segments + first + fresh_n, log->segments + first + n,
                (log->segments_n - first - n) * sizeof(struct segment *));
    if (fresh_n > 0)
        memcpy(log->segments + first, fresh, fresh_n * sizeof(struct segment *));
    log->segments_n = count;
}

void log_segment_push(struct log *log, struct segment *s)
{
    log_segments_splice(log, log->segments_n, 0, &s, 1);
}

uint32_t log_count_segments_up_to(const struct log *log, int64_t offset)
{
    uint32_t low = 0;
    uint32_t high = log->segments_n;

    while (low < high) {
        uint32_t mid = low + (high - low) / 2;

        if (log->segments[mid]->base <= offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

enum err log_names_sync(struct log *log)
{
    char *path = log_path(log);
    enum err err = dir_sync(log->env->io, path);

    heap_free(log->env->heap, path);
    return err;
}

struct segment *log_segment_at(const struct log *log, int64_t offset)
{
    uint32_t n = log_count_segments_up_to(log, offset);

    return n > 0 ? log->segments[n - 1] : NULL;
}

uint32_t log_segment_number(const struct log *log, const struct segment *s)
{
    uint32_t n = log_count_segments_up_to(log, s->base);

    ASSERT(n > 0 && log->segments[n - 1] == s);
    return n - 1;
}

int64_t log_segment_end(const struct log *log, uint32_t i)
{
    return i + 1 < log->segments_n ? log->segments[i + 1]->base : log->end;
}

/* ---- open and close ---- */

/* Writes partition.metadata, which has the topic's id, into the partition directory `path`.
 *
 * Kafka doesn't start on an incomplete partition.metadata. The rename rules such a file out after a kill, and
 * the sync does so after a power cut. weir needs the file only from the log's first sync on, so a directory
 * that Kafka has never used is spared the wait for that sync. */
static enum err write_partition_metadata(struct log *log, const char *path)
{
    char *name = path_join(log->env->heap, path, PARTITION_METADATA_FILE);
    char *tmp = path_join(log->env->heap, path, PARTITION_METADATA_FILE ".tmp");
    const bool syncs = log->from_kafka && !log->env->config.never_wait;
    char id[UUID_TEXT_LEN + 1];
    struct bytes text;

    bytes_init(&text, log->env->heap);
    uuid_text(log->topic_id, id);
    bytes_printf(&text, PARTITION_METADATA_FORMAT, id);

    enum err err = whole_file_create(log->env->io, tmp, bytes_slice(&text));
    const bool is_left_over = err == E_EXISTS; /* from an earlier attempt */
    const bool needs_sync = !err && syncs;     /* which whole_file_create() doesn't do */
    if (is_left_over || needs_sync)
        err = whole_file_write(log->env->io, tmp, bytes_slice(&text), syncs);
    if (!err)
        err = path_move(log->env->io, tmp, name);
    log->dirty |= DIRTY_ID;
    bytes_drop(&text);
    heap_free(log->env->heap, tmp);
    heap_free(log->env->heap, name);
    return err;
}

enum err log_create_dir(struct log *log)
{
    char *path = log_path(log);
    enum err err = dir_make(log->env->io, path);
    const bool is_new = !err;

    ASSERT(log->state == LOG_OPEN || log->state == LOG_LOADING);
    if (err == E_EXISTS)
        err = E_OK;
    if (!err)
        log->dirty |= DIRTY_NAMES | DIRTY_PARENT;
    if (!err && !uuid_is_zero(log->topic_id))
        err = write_partition_metadata(log, path);
    /* Remove an incomplete directory, which would stay behind when the log is deleted or moved. */
    if (err && is_new && !path_remove(log->env->io, path))
        log->dirty = 0;
    heap_free(log->env->heap, path);
    log->dir_exists = !err;
    return err;
}

/* Makes the log empty, as log_new() returns it. Its files stay as they are. */
static void log_clear(struct log *log)
{
    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_free(log->segments[i]);
    log->segments_n = 0;
    epochs_drop(&log->epochs);
    epochs_init(&log->epochs, log->env->heap);
    producers_clear(&log->producers, 0);
    log_damage_clear(log);
    log->start = log->end = log->synced = log->recovered = 0;
    log->manifest = (struct log_manifest){0};
    log->dir_exists = log->epochs_dirty = log->first_name_unsynced = false;
    log->dirty = 0;
}

void log_abandon(struct log *log)
{
    struct heap *h = log->env->heap;

    ASSERT(log->syncs_n == 0); /* log_sync_end() would use the freed log */
    log_clear(log);
    log_leave_owner(log);
    list_remove(&log->link);
    heap_free(h, log->segments);
    heap_free(h, log->name);
    heap_free(h, log);
}

struct log *log_new(struct log_env *env, struct log_dir *dir, const char *name, const struct uuid *topic_id,
                    const struct log_config *config)
{
    struct log *log = heap_alloc(env->heap, sizeof *log);

    log->env = env;
    log->dir = dir;
    log->name = heap_str(env->heap, SLICE(name));
    log->config = config;
    log->topic_id = *topic_id;
    list_add(&env->logs, &log->link);
    epochs_init(&log->epochs, env->heap);
    producers_init(&log->producers, env->heap, env->seed);
    log_join_owner(log, SLICE_NULL);
    return log;
}

enum err log_load(struct log *log, const struct log_start *from)
{
    ASSERT(log->state == LOG_UNLOADED);
    if (log_unavailable(log))
        return log_unavailable(log);
    log->is_metadata = from->is_metadata;
    log->from_kafka = from->past.from_kafka;
    log->state = LOG_LOADING;
    log->opening = from;
    log->active_ms = io_wall_ms(log->env->io);

    enum err err = E_OK;

    if (!uuid_is_zero(from->deleted_id))
        err = kept_log_take_back(log->env->io, log->dir->path, from->deleted_id, log->name, log->topic_id);
    if (!err)
        err = log_recover(log, from);
    log->lacks_kept_log = !uuid_is_zero(from->deleted_id) && !log->dir_exists;
    log->opening = NULL;
    log->state = err ? LOG_UNLOADED : LOG_OPEN;
    /* Two errors are no fault of the disk, and go to the caller unchanged: see log_open(). */
    if (err && err != E_MALFORMED && err != E_OFFSET_OUT_OF_RANGE)
        err = log_handle_error(log, err, "opening a log");
    if (err)
        log_clear(log);
    log_assert_valid(log);
    return err;
}

bool log_lacks_kept_log(const struct log *log)
{
    return log->lacks_kept_log;
}

bool log_is_loaded(const struct log *log)
{
    const enum log_state state = log->state == LOG_LENT ? log->lent.state : log->state;

    return state == LOG_OPEN;
}

enum err log_open(struct log_env *env, struct log_dir *dir, const char *name, const struct uuid *topic_id,
                  const struct log_config *config, const struct log_start *from, struct log **out)
{
    struct log *log = log_new(env, dir, name, topic_id, config);
    enum err err = log_load(log, from);

    if (err)
        log_abandon(log);
    *out = err ? NULL : log;
    return err;
}

bool log_is_prepared(const struct log *log)
{
    const struct segment *s = log_active(log);

    return s && segment_is_loaded_for_appends(s);
}

enum err log_prepare_appends(struct log *log)
{
    enum { CREATION_BYTES = 8192 }; /* a block for the directory, and one for partition.metadata */
    const int64_t now_ms = io_wall_ms(log->env->io);

    ASSERT(log_is_loaded(log));
    if (log_unavailable(log))
        return log_unavailable(log);
    log->env->now_ms = now_ms;
    if (log->segments_n > 0) {
        const enum err err = segment_load_for_appends(log_active(log));

        return err ? log_handle_error(log, err, "reading timestamps") : E_OK;
    }
    if (log_is_still_full(log, now_ms))
        return E_FULL;

    const enum err err = log_check_space(log, CREATION_BYTES, now_ms);
    return err ? err : log_roll(log, log->end, now_ms);
}

/* Writes what lets the next start skip the scan of this log: the active segment's last index rows, and a
 * snapshot of the producers. If the snapshot needs a sync, *snapshot is set to its open file. */
static enum err write_final_state(struct log *log, struct file **snapshot)
{
    struct producers *p = &log->producers;
    struct segment *s = log_active(log);
    enum err err = log_restore_dir(log);

    if (!err && s && !s->finished)
        err = segment_finish(s);

    /* Even without producers, an older snapshot needs a successor, or the next start would scan from
     * there. */
    const bool needs_snapshot = p->n > 0 || p->snapshot > 0;
    if (!err && s && needs_snapshot) {
        char *path = log_path(log);

        err = snapshot_write(p, log->env->io, path);
        if (!err && p->snapshot_dirty)
            err = snapshot_open(p, log->env->io, path, snapshot);
        if (p->snapshot_dirty)
            log->dirty |= DIRTY_NAMES;
        heap_free(log->env->heap, path);
    }
    return err ? log_handle_error(log, err, "closing a log") : E_OK;
}

enum err log_finish(struct log *const *v, int n)
{
    struct file *snapshots[FINISH_MAX] = {0};
    int snapshots_n = 0;
    enum err first_err = E_OK;

    ASSERT(n <= FINISH_MAX);
    for (int i = 0; i < n; i++) {
        if (log_unavailable(v[i]))
            continue;

        const enum err err = write_final_state(v[i], &snapshots[snapshots_n]);
        if (snapshots[snapshots_n])
            snapshots_n++;
        if (!first_err)
            first_err = err;
    }
    /* log_sync() doesn't cover snapshots. One call syncs all of them, so that they share the wait for the
     * disk. */
    if (snapshots_n > 0) {
        const enum err err = file_sync(snapshots, snapshots_n);

        if (err)
            first_err = log_handle_error(v[0], err, "closing a log");
    }
    while (snapshots_n > 0)
        file_unref(snapshots[--snapshots_n]);

    const enum err sync_err = log_sync(v, n, LOG_SYNC_ALL);
    return first_err ? first_err : sync_err;
}

enum err log_close(struct log *log)
{
    enum err err = E_OK;

    if (!log_unavailable(log) && log_active(log))
        err = log_finish(&log, 1);
    log_abandon(log);
    return err;
}

enum err log_release_files(struct log *log)
{
    for (uint32_t i = 0; i < log->segments_n; i++) {
        struct segment *s = log->segments[i];
        /* A new descriptor may not report a failed write, so with log.durable a file stays open until it is
         * synced. */
        const bool must_stay_open = log->config->durable && (s->unsynced | s->syncing);

        if (!must_stay_open)
            segment_release_files(s);
    }
    return log_unavailable(log);
}

void log_configure(struct log *log, const struct log_config *config)
{
    log->env->counters.reconfigurations++;
    log->config = config;
}

/* ---- accessors ---- */

int64_t log_start(const struct log *log)
{
    return log->start;
}

int64_t log_end(const struct log *log)
{
    return log->end;
}

int64_t log_synced(const struct log *log)
{
    return log->synced;
}

int64_t log_recovery_point(const struct log *log)
{
    return log->recovered;
}

uint32_t log_truncations(const struct log *log)
{
    return log->truncations;
}

uint32_t log_amendments(const struct log *log)
{
    return log->manifest.amendments;
}

uint32_t log_rewrites(const struct log *log)
{
    return log->rewrites;
}

int64_t log_size(const struct log *log)
{
    int64_t size = log->lent.size; /* 0, unless another thread has the segments */

    for (uint32_t i = 0; i < log->segments_n; i++)
        size += log->segments[i]->size;
    return size;
}

int64_t log_last_stable(struct log *log, int64_t hw)
{
    int64_t stable = producers_last_stable_offset(&log->producers, hw);

    return max(stable, log->start);
}

int64_t log_oldest_transaction_ms(struct log *log, int64_t now_ms)
{
    return producers_oldest_open_ms(&log->producers, now_ms);
}

const char *log_name(const struct log *log)
{
    return log->name;
}

char *log_active_file(const struct log *log)
{
    return log_active(log) ? segment_path(log_active(log), SEGMENT_LOG, "") : NULL;
}

struct log_dir *log_directory(const struct log *log)
{
    return log->dir;
}

bool log_has_failed(const struct log *log)
{
    return log->has_failed;
}

bool log_is_offline(const struct log *log)
{
    return log->has_failed || log->dir->offline;
}

const struct log_config *log_settings(const struct log *log)
{
    return log->config;
}

const struct epochs *log_epochs(const struct log *log)
{
    return &log->epochs;
}

const struct producers *log_producers(const struct log *log)
{
    return &log->producers;
}

bool log_producers_incomplete(const struct log *log)
{
    return log->producers_missed;
}

struct epoch_end log_epoch_end(const struct log *log, int32_t epoch)
{
    return epochs_end_of(&log->epochs, epoch, log->end);
}

void log_producers_expire(struct log *log, int64_t now_ms)
{
    (void)producers_expire(&log->producers, now_ms, log->env->config.producer_expiration_ms);
}
