/* Implements set_aside_files.h. A check of one directory has three steps: list_files() in the pool, then
 * choose_files() and the counting on the loop, and then remove_files() in the pool. */
#include "base/text/text.h"
#include "broker/data/storage/store_internal.h"
#include "broker/node/reports.h"
#include "log/set_aside.h"
#include "metadata/topic_name.h"
#include <stdlib.h>

enum {
    CHECK_MS = 300000, /* the time between two checks of a directory that has something to count */
    /* The time between two checks while `weir status` warns, so that the warning ends soon after its
     * cause. */
    ALARM_CHECK_MS = 5000,
    GATHER_MS = 200 /* a requested check waits this long for further requests */
};

/* A file with set-aside records. */
struct found_file {
    struct set_aside_file name;
    const char *path;
    int64_t bytes;
    bool is_due; /* this check removes the file */
};

/* A partition's directory with an ordinary name, such as "orders-7". */
struct found_partition {
    struct slice topic;
    int32_t index;
};

/* A partition's directory whose name ends in -stray. */
struct found_stray {
    const char *name;
    struct uuid topic_id; /* zero if the id can't be read */
};

struct checked_dir {
    struct set_aside_files *all;
    const struct locked_dir *dir;
    struct pool_queue *queue;
    _Atomic int64_t bytes, committed_bytes; /* the size of the files that the last check has kept */
    atomic_bool request_posted;
    struct msg request;
    struct timer timer;
    bool is_requested, is_checking;
    bool is_counted;    /* a check has set the next three fields */
    int n_unknown;      /* the directories of partitions that the metadata doesn't know, including strays */
    int n_unknown_live; /* those of them that aren't strays */
    int n_stray;        /* the strays that don't count as unknown */
    /* The rest belongs to the pool during a job. */
    struct pool_job job;
    struct arena arena;
    VECTOR(struct found_file) files;
    VECTOR(struct found_partition) partitions;
    VECTOR(struct found_stray) strays;
    enum err err;
};

struct set_aside_files {
    struct node *node;
    strays_listed_fn strays_listed;
    void *strays_arg;
    struct msg *stopped;
    int n_checking;
    int n;
    struct checked_dir dirs[]; /* in the order of log.dirs */
};

static void on_check_requested(struct msg *msg);
static void list_files(struct pool_job *job);
static void on_files_listed(struct msg *call);
static void remove_files(struct pool_job *job);
static void end_check(struct msg *call);

static const struct serving_loop *owner_of(const struct checked_dir *d)
{
    return d->all->node->serving->v[0];
}

/* ---- asking for a check, on any thread ---- */

static void request_check(struct checked_dir *d)
{
    if (!atomic_exchange(&d->request_posted, true))
        loop_post(owner_of(d)->loop, &d->request, on_check_requested);
}

void set_aside_files_note_added(struct set_aside_files *all, const char *dir)
{
    for (int i = 0; i < all->n; i++)
        if (strcmp(all->dirs[i].dir->path, dir) == 0)
            request_check(&all->dirs[i]);
}

void set_aside_files_note_deleted_topic(struct set_aside_files *all)
{
    for (int i = 0; i < all->n; i++)
        if (all->dirs[i].bytes > 0)
            request_check(&all->dirs[i]);
}

int64_t set_aside_files_committed_bytes(const struct set_aside_files *all, int dir)
{
    return all->dirs[dir].committed_bytes;
}

/* ---- on the loop: a check begins ---- */

/* Has a check begin in `ms` milliseconds. During a check this does nothing, because end_check() schedules the
 * next one. */
static void schedule_check(struct checked_dir *d, int64_t ms)
{
    struct loop *loop = owner_of(d)->loop;

    if (!d->all->stopped && !d->is_checking && !d->dir->offline)
        timer_set(loop, &d->timer, loop_now(loop) + ms * NS_PER_MS);
}

/* Schedules a requested check. Thousands of partitions may truncate at once, so the requests of GATHER_MS
 * share one check. */
static void on_check_requested(struct msg *msg)
{
    struct checked_dir *d = container_of(msg, struct checked_dir, request);

    atomic_store(&d->request_posted, false);
    if (!d->is_requested)
        schedule_check(d, GATHER_MS);
    d->is_requested = true;
}

static void begin_check(struct timer *t)
{
    struct checked_dir *d = container_of(t, struct checked_dir, timer);

    ASSERT(!d->is_checking);
    d->is_requested = false;
    d->is_checking = true;
    d->all->n_checking++;
    arena_init(&d->arena, d->all->node->heap, SIZE_MAX);
    pool_call(owner_of(d)->loop, d->queue, &d->job, list_files, on_files_listed);
}

/* ---- 1. in the pool: list the directory ---- */

static void add_if_partition(struct checked_dir *d, const char *name)
{
    struct found_partition found;
    enum log_dir_kind kind;

    if (!log_dir_parse(name, &kind, &found.topic, &found.index) || slice_is(found.topic, METADATA_TOPIC))
        return;
    if (kind == LOG_DIR_STRAY)
        *vector_add(&d->arena, &d->strays) =
            (struct found_stray){.name = arena_printf(&d->arena, "%s", name)};
    if (kind == LOG_DIR_LIVE) {
        found.topic = arena_copy(&d->arena, found.topic);
        *vector_add(&d->arena, &d->partitions) = found;
    }
}

static void add_if_set_aside(struct checked_dir *d, const char *name)
{
    struct found_file found = {0};

    if (!set_aside_parse(name, &found.name))
        return;
    found.name.partition = arena_copy(&d->arena, found.name.partition);
    found.path = arena_printf(&d->arena, "%s/%s", d->dir->path, name);
    *vector_add(&d->arena, &d->files) = found;
}

static void on_entry(void *arg, const char *name, bool is_dir)
{
    if (is_dir)
        add_if_partition(arg, name);
    else
        add_if_set_aside(arg, name);
}

/* Sorts the oldest file first. */
static int compare_ages(const void *a, const void *b)
{
    const struct found_file *x = a;
    const struct found_file *y = b;

    if (x->name.time_ms != y->name.time_ms)
        return x->name.time_ms < y->name.time_ms ? -1 : 1;
    return strcmp(x->path, y->path);
}

/* Lists the directory in the pool: the set-aside files with their sizes, oldest first, the partitions, and
 * the strays with their topic ids. */
static void list_files(struct pool_job *job)
{
    struct checked_dir *d = container_of(job, struct checked_dir, job);
    struct io *io = d->all->node->io;

    d->err = dir_list(io, d->dir->path, on_entry, d);
    each (stray, d->strays)
        if (log_dir_topic_id(io, d->dir->path, stray->name, &stray->topic_id))
            stray->topic_id = (struct uuid){0};
    each (found, d->files) {
        struct file *file;

        if (!d->err)
            d->err = file_open(io, found->path, 0, &file);
        if (d->err)
            break;
        d->err = file_size(file, &found->bytes);
        file_unref(file);
    }
    if (d->files.n > 1)
        qsort(d->files.v, (size_t)d->files.n, sizeof(*d->files.v), compare_ages);
}

/* ---- 2. on the loop: choose and count ---- */

/* Returns true if the file is too old, or its topic was deleted. A partial file may still be written to, so
 * only its age removes it: no copy takes a day. */
static bool has_expired(const struct serving_loop *owner, const struct set_aside_file *f)
{
    enum { PARTIAL_MS = 24 * 3600 * 1000 };
    const int64_t age_ms = io_wall_ms(owner->node->io) - f->time_ms;

    if (f->state == SET_ASIDE_PARTIAL)
        return age_ms > PARTIAL_MS;
    return age_ms > config_int(owner->config, C_log_set_aside_retention_ms) ||
           !image_topic_by_id(owner->image, f->topic_id);
}

/* Reports which partitions have set committed records aside in this directory, as names that each end with a
 * slash. */
static void report_partitions(struct checked_dir *d)
{
    enum { NAMES_MAX = 1000 };
    struct bytes names;
    struct map seen;

    bytes_init(&names, d->all->node->heap);
    map_init(&seen, names.heap, 0);
    for (int i = 0; i < d->files.n && seen.count < NAMES_MAX; i++) {
        struct set_aside_file *f = &d->files.v[i].name;

        if (!d->files.v[i].is_due && f->state == SET_ASIDE_COMMITTED && !map_get(&seen, f->partition)) {
            map_put(&seen, f->partition, f);
            bytes_printf(&names, "%.*s/", STR(f->partition));
        }
    }
    report_set_aside(d->all->node, d->dir->path, names.len > 0 ? bytes_slice(&names) : SLICE(""));
    map_drop(&seen);
    bytes_drop(&names);
}

/* Chooses the files to remove, by setting is_due: the expired files, and then the oldest files without
 * committed records, until the rest fits into log.set.aside.max.bytes. Also updates the node's counts of the
 * bytes that stay. */
static void choose_files(struct checked_dir *d)
{
    const struct serving_loop *owner = owner_of(d);
    int64_t bytes = 0;
    int64_t committed = 0;

    each (f, d->files) {
        f->is_due = has_expired(owner, &f->name);
        if (f->is_due || f->name.state == SET_ASIDE_PARTIAL)
            continue;
        bytes += f->bytes;
        if (f->name.state == SET_ASIDE_COMMITTED)
            committed += f->bytes;
    }
    each (f, d->files) {
        if (bytes <= config_int(owner->config, C_log_set_aside_max_bytes))
            break;
        if (!f->is_due && f->name.state == SET_ASIDE_UNCONFIRMED) {
            f->is_due = true;
            bytes -= f->bytes;
        }
    }
    if (committed > 0 || d->committed_bytes > 0) /* an empty list withdraws the last report */
        report_partitions(d);
    owner->node->set_aside_bytes += bytes - atomic_exchange(&d->bytes, bytes);
    owner->node->set_aside_committed_bytes += committed - atomic_exchange(&d->committed_bytes, committed);
}

/* Counts the partition directories that the metadata doesn't know. Only the first check after a start finds
 * such directories. If there seem to be more later, they are just being deleted or moved, so the count never
 * rises. A new topic of the same name on other brokers doesn't make a directory known. */
static int count_unknown_live(const struct checked_dir *d)
{
    const struct serving_loop *owner = owner_of(d);
    int n = 0;

    each (found, d->partitions) {
        if (d->is_counted && n >= d->n_unknown_live)
            break;
        const struct image_topic *t = image_topic_by_name(owner->image, found->topic);
        const struct image_partition *p = t ? image_partition(t, found->index) : NULL;
        const bool is_only_elsewhere = d->is_counted && p && !ids_has(partition_replicas(p), owner->node->id);

        if (!p || is_only_elsewhere)
            n++;
    }
    return n;
}

/* Updates the node's counts of unknown and of stray partition directories. No broker serves the records of a
 * stray whose topic id the metadata doesn't know, so such a stray counts as unknown. */
static void count_orphans(struct checked_dir *d)
{
    const struct serving_loop *owner = owner_of(d);
    int stray = 0;

    each (found, d->strays)
        if (uuid_is_zero(found->topic_id) || image_topic_by_id(owner->image, found->topic_id))
            stray++;
    d->n_unknown_live = count_unknown_live(d);
    const int unknown = d->n_unknown_live + d->strays.n - stray;

    owner->node->unknown_partitions += unknown - d->n_unknown;
    owner->node->stray_partitions += stray - d->n_stray;
    d->n_unknown = unknown;
    d->n_stray = stray;
    d->is_counted = true;
}

/* Gives the names of the stray directories to the callback of store_watch_strays(). */
static void hand_over_strays(struct checked_dir *d)
{
    const char **names = arena_array(&d->arena, const char *, d->strays.n);

    for (int i = 0; i < d->strays.n; i++)
        names[i] = d->strays.v[i].name;
    d->all->strays_listed(d->all->strays_arg, (int)(d - d->all->dirs), names, d->strays.n);
}

static void on_files_listed(struct msg *call)
{
    struct checked_dir *d = container_of(call, struct checked_dir, job.call);

    if (!d->err) {
        choose_files(d);
        count_orphans(d);
        hand_over_strays(d);
    }
    pool_call(owner_of(d)->loop, d->queue, &d->job, remove_files, end_check);
}

/* ---- 3. in the pool: remove files; then the check ends on the loop ---- */

/* Removes the files that choose_files() has chosen, in the pool. Stops at the first error. */
static void remove_files(struct pool_job *job)
{
    struct checked_dir *d = container_of(job, struct checked_dir, job);
    struct io *io = d->all->node->io;

    each (found, d->files) {
        if (d->err || !found->is_due)
            continue;
        d->err = path_remove(io, found->path);
        if (!d->err)
            TRACE(io, log_set_aside_deleted, found->path);
    }
}

/* Frees the lists, and schedules the next check. A directory with nothing to count waits for a request. */
static void end_check(struct msg *call)
{
    struct checked_dir *d = container_of(call, struct checked_dir, job.call);

    d->is_checking = false;
    if (d->is_requested)
        schedule_check(d, GATHER_MS);
    else if (d->err || d->committed_bytes > 0 || d->n_unknown > 0)
        schedule_check(d, ALARM_CHECK_MS);
    else if (d->files.n > 0 || d->n_stray > 0)
        schedule_check(d, CHECK_MS);
    arena_drop(&d->arena);
    memset(&d->files, 0, sizeof(d->files));
    memset(&d->partitions, 0, sizeof(d->partitions));
    memset(&d->strays, 0, sizeof(d->strays));
    if (--d->all->n_checking == 0 && d->all->stopped)
        loop_return(d->all->stopped);
}

/* ---- strays ---- */

void store_watch_strays(struct store *st, strays_listed_fn listed, void *arg)
{
    st->set_aside->strays_listed = listed;
    st->set_aside->strays_arg = arg;
}

void store_list_strays_again(struct store *st, int dir)
{
    if (!st->stopping)
        request_check(&st->set_aside->dirs[dir]);
}

/* ---- start and stop ---- */

struct set_aside_files *set_aside_files_new(struct node *node, const struct log_dirs *dirs,
                                            struct pool_queue *queues)
{
    struct set_aside_files *all = heap_alloc(node->heap, sizeof(*all) + (size_t)dirs->n * sizeof(*all->dirs));

    all->node = node;
    all->n = dirs->n;
    for (int i = 0; i < all->n; i++) {
        all->dirs[i] = (struct checked_dir){.all = all,
                                            .dir = &dirs->dirs[i],
                                            .queue = &queues[i * DIR_WORK_KINDS + DIR_BACKGROUND],
                                            .timer.fire = begin_check};
        list_init(&all->dirs[i].timer.link);
    }
    return all;
}

void set_aside_files_start(struct set_aside_files *all)
{
    for (int i = 0; i < all->n; i++)
        schedule_check(&all->dirs[i], 0);
}

void set_aside_files_stop(struct set_aside_files *all, struct msg *call)
{
    all->stopped = call;
    for (int i = 0; i < all->n; i++)
        timer_stop(&all->dirs[i].timer);
    if (all->n_checking == 0)
        loop_return(call);
}

void set_aside_files_drop(struct set_aside_files *all)
{
    heap_free(all->node->heap, all);
}
