/* The environment that all partition logs of one event loop share: a cache of open files, a cache of index
 * pages, limits, and the log directories.
 * Loop: an environment belongs to one loop. It keeps no timer, so its owner must call log_env_run_due() when
 *       work is due. */
#pragma once
#include "base/compression/codec.h"
#include "log/dir/dir.h"
#include <stdatomic.h>

struct log;
struct log_env;

struct log_env_config {
    struct io *io;
    struct codec_cache *codecs;
    int files_max;       /* the most file descriptors to keep open; at least SEGMENT_FILES */
    int index_pages_max; /* the most index pages to cache; a page has at most 4 KB */
    int64_t producer_expiration_ms;
    /* Memory limit for the producer state of all logs together, or 0 for no limit. producers/owners.c divides
     * this memory among users. */
    int64_t producers_bytes_max;
    /* When all logs together have more segments than this, the logs with many segments roll less often
     * (append.c). 0 means no limit. */
    int64_t segments_max;
    /* Set for a loop that serves clients, and so must not wait for the disk. log_append() then never syncs:
     * the caller syncs when log_sync_due() says so. A read that would have to wait returns E_COLD or
     * E_PENDING (read.h). */
    bool never_wait;
    /* Sync each segment before the next segment is created, so that a power cut leaves no gap between them.
     * Can't be combined with `never_wait`. */
    bool syncs_before_roll;
    /* Don't write a message to the server's log when a log directory fails. The code that has created the
     * environment then writes that message itself, from log_dir.why. */
    bool silent;
    /* An append that would leave fewer free bytes than this on the disk gets E_FULL. 0 means no limit. */
    int64_t keep_free;
    /* A counter that rises whenever the file that reserves disk space for metadata is deleted
     * (dir/reserve.h). Appends then check the free space again, so that records don't take the released
     * space. May be NULL. */
    const atomic_uint *reserve_releases;
    /* Called once for each directory that goes offline. May be NULL. */
    void (*failed)(void *arg, struct log_dir *dir);
    /* Called once when log_has_failed() becomes true. If another thread has the log (lend.h), the call comes
     * when the log is returned. May be NULL. */
    void (*log_failed)(void *arg, struct log *log);
    /* Called when a write to the log directory `dir` finds the disk full. If another thread has the log
     * (lend.h), the call runs on that thread. May be NULL. */
    void (*no_space)(void *arg, const char *dir);
    /* Called when records were saved to a new weir-set-aside file (set_aside.h) in the log directory `dir`.
     * It runs on the thread that is using the log. May be NULL. */
    void (*set_aside)(void *arg, const char *dir);
    /* Only with `never_wait`. A callback that asks the caller to run log_reindex() for this log on another
     * thread, for example to rebuild a wrong index. Reads return E_PENDING until log_reindex() has run. The
     * callback returns false if log_reindex() won't run. */
    bool (*needs_reindex)(void *arg, struct log *log);
    /* Called when more offsets of a loaded log are found damaged (log_damage()). It runs inside calls such as
     * log_read(), but never while another thread has the log (lend.h). May be NULL. */
    void (*damaged)(void *arg, struct log *log);
    void *arg;
};
struct log_counters {
    uint64_t appends, bytes_in, rolls, syncs, files_opened, index_reads, recovered_bytes, truncations,
        reconfigurations;
};
struct log_env *log_env_new(const struct log_env_config *config);
void log_env_drop(struct log_env *env); /* Frees the environment. Close all its logs first. */
void log_env_set_producer_expiration(struct log_env *env, int64_t ms);
/* Returns the environment's state for the log directory at `path`. The same path always gives the same
 * object. */
struct log_dir *log_env_dir(struct log_env *env, const char *path);
/* Takes the log directory offline, and writes a message with the error `why` and the failed operation `what`.
 * If `why` is E_KAFKA_STORAGE_ERROR, another loop has already written that message. */
void log_dir_fail(struct log_env *env, struct log_dir *dir, enum err why, const char *what);
const struct log_counters *log_env_counters(const struct log_env *env);
/* Closes the files that haven't been used for a while. Returns the wall-clock time at which to call it again,
 * or INT64_MAX if no file is open. */
int64_t log_env_close_idle(struct log_env *env, int64_t now_ms);
/* Closes the files that haven't been used for a while, and removes the files of deleted segments and logs
 * whose file.delete.delay.ms has passed. Returns the wall-clock time at which to call it again. A serving
 * loop has the thread pool remove those files instead (dir/removals.h). */
int64_t log_env_run_due(struct log_env *env, int64_t now_ms);
int log_env_files_open(const struct log_env *env);
