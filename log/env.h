/* What all logs of one loop share: open files, cached index pages, limits, and the log directories.
 * Loop: one. Nothing here keeps a timer: the owner calls log_env_run_due(). */
#pragma once
#include "base/compression/codec.h"
#include "log/dir/dir.h"
#include <stdatomic.h>

struct log;
struct log_env;

struct log_env_config {
    struct io *io;
    struct codec_cache *codecs;
    int files_max;       /* limit of open descriptors; at least SEGMENT_FILES */
    int index_pages_max; /* cached index pages of 4 KB */
    int64_t producer_expiration_ms;
    /* Memory limit for the producer state of all logs. owners.c divides it. 0: no limit. */
    int64_t producers_bytes_max;
    /* Segment limit for all logs together. Beyond it, logs with many segments roll less often (append.c). 0: no limit. */
    int64_t segments_max;
    /* For a serving loop. log_append() waits for no sync: the owner syncs when log_sync_due() says so. Reads return E_COLD or E_PENDING. */
    bool never_wait;
    /* A segment is on disk before the next one exists, so a power cut leaves no gap. Not with `never_wait`. */
    bool syncs_before_roll;
    bool silent;       /* failed directories aren't logged here; the owner does it (log_dir.why) */
    int64_t keep_free; /* appends that would leave fewer free bytes on the disk get E_FULL; 0: no limit */
    /* When it rises, appends check the free space again, so that they don't use a released reserve (reserve.h). May be NULL. */
    const atomic_uint *reserve_releases;
    /* Called once for each directory that goes offline. May be NULL. */
    void (*failed)(void *arg, struct log_dir *dir);
    /* Called once when log_has_failed() becomes true; for a log that is lent, when it comes back. May be NULL. */
    void (*log_failed)(void *arg, struct log *log);
    /* A write to that log directory has found no space. May be NULL. For a log that is lent, it runs on the borrower's thread. */
    void (*no_space)(void *arg, const char *dir);
    /* That log directory has a new file of set_aside.h. May be NULL. It runs on the same thread as `no_space`. */
    void (*set_aside)(void *arg, const char *dir);
    /* With `never_wait`: a read of this log returns E_PENDING until log_reindex() has run. Returns false if it won't run. */
    bool (*needs_reindex)(void *arg, struct log *log);
    /* log_damage() of a loaded log has grown. May be NULL. It runs inside calls such as log_read(), and not while the log is lent. */
    void (*damaged)(void *arg, struct log *log);
    void *arg;
};
struct log_counters {
    uint64_t appends, bytes_in, rolls, syncs, files_opened, index_reads, recovered_bytes, truncations,
        reconfigurations;
};
struct log_env *log_env_new(const struct log_env_config *config);
void log_env_drop(struct log_env *env); /* close all its logs first */
void log_env_set_producer_expiration(struct log_env *env, int64_t ms);
/* Returns the same object for the same path. */
struct log_dir *log_env_dir(struct log_env *env, const char *path);
/* Takes the directory offline, and logs the error `why` and the failed operation `what`. If `why` is E_KAFKA_STORAGE_ERROR, another loop
 * has already logged it. */
void log_dir_fail(struct log_env *env, struct log_dir *dir, enum err why, const char *what);
const struct log_counters *log_env_counters(const struct log_env *env);
/* Closes idle files. Returns the wall time at which to call it again; INT64_MAX: no file is open. */
int64_t log_env_close_idle(struct log_env *env, int64_t now_ms);
/* The same, but also deletes the files whose delay has expired. A serving loop has the pool do that (removals.h). */
int64_t log_env_run_due(struct log_env *env, int64_t now_ms);
int log_env_files_open(const struct log_env *env);
