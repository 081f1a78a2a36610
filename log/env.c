/* What the logs of one loop share: log directories, their errors, and open files. */
#include "base/check.h"
#include "log/log_internal.h"

enum { FULL_RETRY_MS = 500 }; /* how long appends are refused without a try, once the disk was found full */

struct log_env *log_env_with_seed(const struct log_env_config *config, uint64_t seed)
{
    struct heap *heap = io_heap(config->io);
    struct log_env *env = heap_alloc(heap, sizeof *env);

    ASSERT(config->files_max >= SEGMENT_FILES && config->index_pages_max >= 1);
    *env =
        (struct log_env){.config = *config, .io = config->io, .heap = heap, .now_ms = io_wall_ms(config->io)};
    env->seed = seed;
    list_init(&env->files);
    list_init(&env->pages);
    list_init(&env->logs);
    map_init(&env->owners, heap, seed);
    return env;
}

struct log_env *log_env_new(const struct log_env_config *config)
{
    uint64_t seed;

    io_random(config->io, &seed, sizeof seed);
    return log_env_with_seed(config, seed);
}

void log_env_drop(struct log_env *env)
{
    ASSERT(list_empty(&env->logs) && env->files_n == 0 && env->pages_n == 0);
    ASSERT(env->segments_n == 0 && env->owners.count == 0);
    map_drop(&env->owners);
    each_value (dir, env->dirs) {
        log_removals_drop(env->heap, &dir->removals);
        heap_free(env->heap, dir->path);
        heap_free(env->heap, dir);
    }
    vector_drop(env->heap, &env->dirs);
    heap_free(env->heap, env);
}

void log_env_set_producer_expiration(struct log_env *env, int64_t ms)
{
    env->config.producer_expiration_ms = ms;
}

struct log_dir *log_env_dir(struct log_env *env, const char *path)
{
    each_value (known, env->dirs)
        if (strcmp(known->path, path) == 0)
            return known;

    struct log_dir *dir = heap_alloc(env->heap, sizeof *dir);
    dir->path = heap_str(env->heap, SLICE(path));
    list_init(&dir->removals);
    *vector_add(env->heap, &env->dirs) = dir;
    return dir;
}

void log_dir_fail(struct log_env *env, struct log_dir *dir, enum err why, const char *what)
{
    if (dir->offline)
        return;
    dir->offline = true;
    dir->why = why;
    dir->failed_while = what;
    if (why != E_KAFKA_STORAGE_ERROR && !env->config.silent)
        TRACE(env->io, log_dir_failed, dir->path, err_text(why), what);
    if (env->config.failed)
        env->config.failed(env->config.arg, dir);
}

void log_mark_failed(struct log *log)
{
    const struct log_env_config *config = &log->env->config;

    log->has_failed = true;
    if (config->log_failed)
        config->log_failed(config->arg, log);
}

/* True if the error of one log has to take its whole log directory offline. That is so for an error of the
 * device, and for any error of the metadata log, which has its log_dir to itself. */
static bool concerns_directory(const struct log *log, enum err err)
{
    int64_t bytes_free, bytes;

    if (err_of_device(err) || log->is_metadata)
        return true;
    /* If a file is missing because the log directory has vanished, that counts as a failed device. */
    return err == E_NOENT && path_space(log->env->io, log->dir->path, &bytes_free, &bytes) != E_OK;
}

void log_fail(struct log *log, enum err why, const char *doing)
{
    if (!log_is_lent(log) && concerns_directory(log, why))
        log_dir_fail(log->env, log->dir, why, doing);
    if (log_unavailable(log))
        return;
    if (why != E_KAFKA_STORAGE_ERROR)
        TRACE(log->env->io, log_failed, log->dir->path, log->name, err_text(why), doing);
    log_mark_failed(log);
}

/* Makes the log's directory refuse appends for FULL_RETRY_MS, because the disk is full (E_FULL) or the
 * process has no more file descriptors (E_FILES). */
static void note_dir_full(struct log *log, enum err err)
{
    const struct log_env *env = log->env;
    struct log_dir *dir = log->dir;

    if (!dir->full && err == E_FULL)
        TRACE(env->io, log_dir_full, dir->path);
    else if (!dir->full)
        TRACE(env->io, log_too_many_open_files, dir->path);
    dir->full = true;
    dir->full_retry_ms = env->now_ms + FULL_RETRY_MS;
    if (err == E_FULL && env->config.no_space)
        env->config.no_space(env->config.arg, dir->path);
}

enum err log_handle_error(struct log *log, enum err err, const char *doing)
{
    const struct log_env_config *config = &log->env->config;

    if (log_is_lent(log))
        return log_unavailable(log);
    if (err == E_KAFKA_STORAGE_ERROR || log->dir->offline) /* the failure is already known */
        return E_KAFKA_STORAGE_ERROR;
    /* For a log that has already failed, only an error of the device is news: it fails the directory too. */
    if (log->has_failed && !err_of_device(err))
        return E_KAFKA_STORAGE_ERROR;
    if (err_damaged(err))
        return E_CORRUPT_MESSAGE;
    if (err == E_NOENT && log->state == LOG_VIEW) /* the view's task passes the error on to the real log */
        return err;

    /* The partition's directory may have vanished. A serving loop has another thread create it again, with
     * log_restore_dir(). E_FULL makes the caller try again later. */
    const bool may_restore_dir = err == E_NOENT && log_is_loaded(log) && config->never_wait;
    if (may_restore_dir && config->needs_reindex(config->arg, log))
        return E_FULL;
    if (err == E_FULL || err == E_FILES) {
        note_dir_full(log, err);
        return E_FULL;
    }
    log_fail(log, err, doing);
    return E_KAFKA_STORAGE_ERROR;
}

/* Asking for the disk's free space at each append would cost a system call. So each answer gives the loop a
 * budget, which lasts for SPACE_CHECK_MS at most. Other loops and processes write to the disk too, so the
 * budget is only a small part of the free space: 1 GB of 16 GB. */
enum { SPACE_CHECK_MS = 1000, BUDGET_DIVISOR = 16 };

/* True if `until_ms` is still in the future. If it is more than wait_ms away, the wall clock was set back,
 * and the wait counts as over. */
static bool is_still_waiting(int64_t now_ms, int64_t until_ms, int64_t wait_ms)
{
    return now_ms < until_ms && until_ms - now_ms <= wait_ms;
}

bool log_is_still_full(const struct log *log, int64_t now_ms)
{
    return log->dir->full && is_still_waiting(now_ms, log->dir->full_retry_ms, FULL_RETRY_MS);
}

enum err log_check_space(struct log *log, size_t bytes, int64_t now_ms)
{
    struct log_dir *dir = log->dir;
    const struct log_env_config *config = &log->env->config;
    const unsigned releases = config->reserve_releases ? atomic_load(config->reserve_releases) : 0;
    const int64_t keep = config->keep_free;
    int64_t bytes_free, all;

    if (keep == 0)
        return E_OK;

    const bool is_budget_valid = !dir->full && releases == dir->budget_releases &&
                                 is_still_waiting(now_ms, dir->budget_until_ms, SPACE_CHECK_MS);
    if (is_budget_valid && (int64_t)bytes <= dir->budget) {
        dir->budget -= (int64_t)bytes;
        return E_OK;
    }
    if (path_space(log->env->io, dir->path, &bytes_free, &all))
        return E_OK; /* free space unknown: the write itself will fail if the disk is full */
    if (bytes_free - keep < (int64_t)bytes)
        return log_handle_error(log, E_FULL, "appending");
    dir->budget = (bytes_free - keep - (int64_t)bytes) / BUDGET_DIVISOR;
    dir->budget_until_ms = now_ms + SPACE_CHECK_MS;
    dir->budget_releases = releases;
    return E_OK;
}

const struct log_counters *log_env_counters(const struct log_env *env)
{
    return &env->counters;
}

int log_env_files_open(const struct log_env *env)
{
    return env->files_n;
}

int64_t log_env_close_idle(struct log_env *env, int64_t now_ms)
{
    env->now_ms = now_ms;
    files_close_idle(env);
    return env->files_n > 0 ? now_ms + FILE_IDLE_MS : INT64_MAX;
}

int64_t log_env_run_due(struct log_env *env, int64_t now_ms)
{
    int64_t next = log_env_close_idle(env, now_ms);

    each_value (dir, env->dirs) {
        struct list due;
        int64_t later = log_removals_take_due(env, dir, now_ms, &due);

        while (!list_empty(&due))
            log_removals_step(env->io, &due);
        next = min(later, next);
    }
    return next;
}
