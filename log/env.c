/* What the logs of one loop share: log directories, their errors, and open files. */
#include "base/check.h"
#include "log/log_internal.h"

enum { FULL_RETRY_MS = 500 };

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
    each (dir, env->dirs) {
        log_removals_drop(env->heap, &(*dir)->removals);
        heap_free(env->heap, (*dir)->path);
        heap_free(env->heap, *dir);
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
    struct log_dir *dir;

    for (int i = 0; i < env->dirs.n; i++)
        if (strcmp(env->dirs.v[i]->path, path) == 0)
            return env->dirs.v[i];
    dir = heap_alloc(env->heap, sizeof *dir);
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

/* A directory that has vanished counts as a failed device. The metadata log has its log_dir to itself. */
static bool concerns_directory(const struct log *log, enum err err)
{
    int64_t bytes_free, bytes;

    return err_of_device(err) || log->is_metadata ||
           (err == E_NOENT && path_space(log->env->io, log->dir->path, &bytes_free, &bytes));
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

enum err log_handle_error(struct log *log, enum err err, const char *doing)
{
    const struct log_env_config *config = &log->env->config;
    struct log_dir *dir = log->dir;

    if (log_is_lent(log))
        return log_unavailable(log);
    if (err == E_KAFKA_STORAGE_ERROR || dir->offline || (log->has_failed && !err_of_device(err)))
        return E_KAFKA_STORAGE_ERROR;
    if (err_damaged(err))
        return E_CORRUPT_MESSAGE;
    if (err == E_NOENT && log->state == LOG_VIEW) /* its task hands this to the log */
        return err;
    if (err == E_NOENT && log_is_loaded(log) && config->never_wait && config->needs_reindex(config->arg, log))
        return E_FULL; /* log_restore_dir() follows */
    if (err == E_FULL || err == E_FILES) {
        if (!dir->full && err == E_FULL)
            TRACE(log->env->io, log_dir_full, dir->path);
        else if (!dir->full)
            TRACE(log->env->io, log_too_many_open_files, dir->path);
        dir->full = true;
        dir->full_retry_ms = log->env->now_ms + FULL_RETRY_MS;
        if (err == E_FULL && log->env->config.no_space)
            log->env->config.no_space(log->env->config.arg, dir->path);
        return E_FULL;
    }
    log_fail(log, err, doing);
    return E_KAFKA_STORAGE_ERROR;
}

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

/* Other loops and processes write to the disk too. So a loop uses only a small part of the free space before
 * it checks again. */
enum err log_check_space(struct log *log, size_t bytes, int64_t now_ms)
{
    struct log_dir *dir = log->dir;
    const struct log_env_config *config = &log->env->config;
    const unsigned releases = config->reserve_releases ? atomic_load(config->reserve_releases) : 0;
    int64_t keep = config->keep_free, bytes_free, all;

    if (keep == 0)
        return E_OK;
    if (!dir->full && (int64_t)bytes <= dir->budget && releases == dir->budget_releases &&
        is_still_waiting(now_ms, dir->budget_until_ms, SPACE_CHECK_MS)) {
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
