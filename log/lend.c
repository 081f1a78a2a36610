/* The thread that borrows a log gets a new struct log, to which the segments, files, epochs and producers
 * move. The loop that lends the log keeps its own struct, as a "stand-in". So the two threads share no
 * memory, whatever the loop does with its pointer. */
#include "log/lend.h"
#include "base/check.h"
#include "log/log_internal.h"

enum { FORK_FILES_MAX = 32, FORK_PAGES_MAX = 8 }; /* a fork's open files and cached index pages */

struct log_env *log_env_fork(struct log_env *home)
{
    struct log_env_config config = home->config;

    config.codecs = codec_cache_new(home->heap);
    config.files_max = min(config.files_max, FORK_FILES_MAX);
    config.index_pages_max = FORK_PAGES_MAX;
    config.never_wait = false;
    /* Failures and damage must be reported on the home loop, and not on the borrowing thread. */
    config.silent = true;
    config.failed = NULL;
    config.log_failed = NULL;
    config.damaged = NULL;

    struct log_env *fork = log_env_with_seed(&config, home->seed);
    fork->home = home;
    return fork;
}

struct log_dir *log_fork_dir(struct log_env *fork, const struct log_dir *dir)
{
    const int n_before = fork->dirs.n;
    struct log_dir *copy = log_env_dir(fork, dir->path);
    char *path = copy->path;

    /* A new copy begins with the state of `dir`, but has its own path and its own list of removals. */
    if (fork->dirs.n > n_before) {
        *copy = *dir;
        copy->path = path;
        list_init(&copy->removals);
    }
    return copy;
}

/* Moves all state of `from` to `to`, which keeps its environment, owner, directory and settings. */
static void move_state(struct log *to, const struct log *from)
{
    const struct log kept = *to;

    *to = *from;
    to->link = kept.link;
    to->env = kept.env;
    to->dir = kept.dir;
    to->config = kept.config;
    to->owner = kept.owner;
    log_count_transactions(to);
    from->env->segments_n -= to->segments_n;
    to->env->segments_n += to->segments_n;
    for (uint32_t i = 0; i < to->segments_n; i++) {
        index_pages_drop(to->segments[i]);
        files_move(to->segments[i], to->env);
        to->segments[i]->log = to;
    }
}

/* Turns `log`, whose state has just moved to `lent`, into a stand-in. The fields of `log` still point to
 * memory that `lent` now owns, so they are emptied, or get copies of what the accessors return. */
static void make_stand_in(struct log *log, const struct log *lent)
{
    struct heap *heap = log->env->heap;
    const struct producers *p = &lent->producers;

    log->lent = (struct log_lent){.state = log->state, .size = log_size(lent)};
    log->state = LOG_LENT;
    log->name = heap_str(heap, SLICE(lent->name));
    log->segments = NULL;
    log->segments_n = log->segments_capacity = 0;
    epochs_init(&log->epochs, heap);
    each_value (row, lent->epochs)
        *vector_add(heap, &log->epochs) = row;
    log->damage = NULL;
    if (lent->damage)
        ranges_add_all(&log_damage_edit(log)->ranges, heap, log_damage(lent));
    producers_init(&log->producers, heap, log->env->seed);
    /* The stand-in keeps the oldest unstable transaction as an open one, so that the last stable offset stays
     * where it is. */
    if (p->unstable_from < p->unstable_n) {
        const struct unstable *oldest = &p->unstable[p->unstable_from];

        producers_unstable_put(
            &log->producers,
            (struct unstable){.first = oldest->first, .marker = -1, .began_ms = oldest->began_ms});
    }
}

/* The log that the borrowing thread uses. `log` is the first member, so log_abandon() frees the whole
 * struct. */
struct borrowed {
    struct log log;
    struct log *stand_in;
    struct log_config config;
};

struct log *log_lend(struct log *log, struct log_env *fork)
{
    struct borrowed *b = heap_alloc(fork->heap, sizeof(*b));

    ASSERT(fork->home == log->env && !log_is_lent(log));
    b->stand_in = log;
    b->config = *log->config;
    b->log = (struct log){.env = fork, .dir = log_fork_dir(fork, log->dir), .config = &b->config};
    list_add(&fork->logs, &b->log.link);
    log_join_owner(&b->log, SLICE_NULL);
    move_state(&b->log, log);
    make_stand_in(log, &b->log);
    log_assert_state(log);
    return &b->log;
}

bool log_is_lent(const struct log *log)
{
    return log->state == LOG_LENT;
}

/* Moves the borrowed log's state back into its stand-in, and frees `b`. */
static void take_back(struct borrowed *b)
{
    struct log *log = b->stand_in;
    struct heap *heap = log->env->heap;
    const bool had_failed = log->has_failed;

    heap_free(heap, log->name);
    epochs_drop(&log->epochs);
    producers_drop(&log->producers);
    log_damage_clear(log);
    move_state(log, &b->log);
    log_assert_state(log);
    log_leave_owner(&b->log);
    list_remove(&b->log.link);
    heap_free(heap, b);
    if (log->has_failed && !had_failed) /* the fork has no callback for that */
        log_mark_failed(log);
}

/* Tells the home environment what has happened to `copy`, the fork's copy of a log directory. */
static void merge_dir(struct log_env *fork, struct log_dir *copy)
{
    struct log_env *home = fork->home;
    struct log_dir *dir = log_env_dir(home, copy->path);

    log_removals_move_home(fork, copy);
    dir->deletions_unsynced |= copy->deletions_unsynced;
    if (copy->full && copy->full_retry_ms > dir->full_retry_ms) {
        dir->full = true;
        dir->full_retry_ms = copy->full_retry_ms;
    }
    if (copy->offline)
        log_dir_fail(home, dir, copy->why, copy->failed_while);
}

static void add_counters(struct log_counters *to, const struct log_counters *from)
{
    to->appends += from->appends;
    to->bytes_in += from->bytes_in;
    to->rolls += from->rolls;
    to->syncs += from->syncs;
    to->files_opened += from->files_opened;
    to->index_reads += from->index_reads;
    to->recovered_bytes += from->recovered_bytes;
    to->truncations += from->truncations;
}

void log_env_join(struct log_env *fork)
{
    struct log_env *home = fork->home;

    ASSERT(home);
    list_each_safe (it, &fork->logs)
        take_back(container_of(it, struct borrowed, log.link));
    files_close_excess(home, NULL);
    add_counters(&home->counters, &fork->counters);
    each_value (dir, fork->dirs)
        merge_dir(fork, dir);
    codec_cache_drop(fork->config.codecs);
    log_env_drop(fork);
}
