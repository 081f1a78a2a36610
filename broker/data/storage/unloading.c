/* Deletes partitions, sets them aside, and closes their logs at the stop. All three go the same way:
 *
 *     reserve the log ─► wait in its directory's `unloading` ─► one job for many logs, which share its syncs ─► free the log
 *
 * 1. A partition that is removed leaves the store at once. Its struct lives on with the log, for the jobs
 *    that still use it.
 * 2. No job runs on a new log of that name before the removal is durable. So two logs never use one
 *    directory, and a power cut never brings the old directory back in place of the new one.
 * 3. A directory that outlives its partition, because of an error or a crash, is recognized by its topic id
 *    (loading.c). */
#include "base/fairness/account.h"
#include "base/whole_file.h"
#include "broker/data/storage/store_internal.h"
#include "log/dir/kept.h"
#include "log/dir/removals.h"

enum {
    REMOVALS_PER_JOB = 1024,
    /* How many jobs close the logs of one directory at a time. The limit on open files picks a number in this
     * range. With the maximum, 4,096 logs of each directory wait for the disk together. */
    CLOSING_JOBS_MIN = 8,
    CLOSING_JOBS_MAX = 64,
    /* Descriptors for each log that is being closed. It needs fewer, which leaves some for the logs that are
     * still open. */
    FILES_PER_CLOSING = 16,
};

enum ending { DELETE, KEEP, SET_ASIDE, CLOSE };

/* One log on its way out of the store. */
struct unload {
    struct list link; /* in store_dir.unloading, and then in unload_job.logs */
    struct store *store;
    struct open_log *open;
    enum ending ending;
    struct stray_note note; /* for SET_ASIDE */
    bool is_in_sync;        /* for KEEP: the log has every committed record */
    /* A replica has used the log, or the partition is new. If such a log isn't loaded, it has no files. */
    bool was_open;
    struct open_log *successor; /* a new log of the same name, which waits for this removal; may be NULL */
    struct log_reservation reservation;
    struct msg reserved;
    struct log *lent; /* the log as the pool may use it */
    enum err err;
};

/* One job of the pool, which unloads many logs of one directory. */
struct unload_job {
    struct write_job write;
    struct store_dir *dir;
    struct io *io;
    struct list logs; /* struct unload */
};

static struct unload *unload(struct store *st, struct open_log *o, enum ending ending);
static void on_log_reserved(struct msg *call);
static void schedule_jobs(struct store_dir *dir);
static void start_jobs(struct msg *msg);
static enum err unload_logs(struct write_job *write);
static void on_job_done(struct write_job *write, enum err closing_err);
static void end_unload(struct unload *u);
static void return_if_closed(struct store *st);

/* ---- directories that no partition has ---- */

bool store_may_have_directory(const struct store *st, struct slice name)
{
    return map_get(&st->unclaimed, name) || map_get(&st->removals, name);
}

void store_follow_removal(struct store *st, struct open_log *o)
{
    struct unload *u = map_get(&st->removals, o->stored->name);

    /* The removal counts as a job on the new log, so the new log's reservations wait (rule 2). */
    if (u && store_job_begin(o)) {
        COVER(new_log_waits_for_the_removal_of_its_name);
        u->successor = o;
    }
}

void store_delete_renamed(struct store *st, int dir, const char *name)
{
    log_removals_add_found(st->env, st->dirs[dir].log_dir, name);
    retention_files_renamed(st->retention);
}

/* ---- 1. a log is to go ---- */

/* Takes the partition out of the store at once (rule 1), and has its directory deleted, kept or set aside.
 * Returns NULL if there is nothing to do on the disk. */
static struct unload *remove_partition(struct store *st, const struct image_topic *topic, int32_t index,
                                       enum ending ending)
{
    struct stored_partition *s = store_find(st, topic->name, index);

    if (!s || st->closed) /* after store_close(), the next start sees to the directory */
        return NULL;
    struct open_log *o = stored_log(s);
    const bool has_no_files = !o && s->fresh;

    if (has_no_files && ending != KEEP) {
        store_forget(st, s);
        heap_free(st->heap, s);
        return NULL;
    }
    if (!o) /* only a log can be reserved and lent to the pool, but it needn't be loaded */
        o = open_log_new(st, s, topic);
    cleaner_forget(st->cleaner, s);
    retention_forget(o);
    flush_forget(o);
    write_back_forget(o);
    struct unload *u = unload(st, o, ending);

    u->was_open |= has_no_files;
    map_put(&st->removals, s->name, u);
    o->user = NULL;
    store_forget(st, s);
    return u;
}

void store_delete(struct store *st, const struct image_topic *topic, int32_t index)
{
    (void)remove_partition(st, topic, index, DELETE);
    /* If the whole topic is gone, its set-aside files go too. One partition is enough to ask for that. */
    if (!st->stopping && index == 0 && !image_topic_by_id(st->owner->image, topic->id))
        set_aside_files_note_deleted_topic(st->set_aside);
}

void store_keep(struct store *st, const struct image_topic *topic, int32_t index, bool is_in_sync)
{
    if (!st->closed) /* a partition that was never used is kept too, so it needs a directory */
        (void)store_place(st, topic, index);
    struct unload *u = remove_partition(st, topic, index, KEEP);

    if (u) {
        u->is_in_sync = is_in_sync;
        kept_logs_expect(st->kept, st->owner->image->offset);
    }
}

void store_set_aside(struct store *st, const struct image_topic *topic, int32_t index, struct stray_note note)
{
    struct unload *u = remove_partition(st, topic, index, SET_ASIDE);

    if (u)
        u->note = (struct stray_note){note.cause, max(note.hw, u->open->stored->hw)};
}

/* Returns how many logs of one directory all loops together may close at a time, within the process's file
 * descriptors. */
static int closing_logs_max(const struct store *st)
{
    return io_files_max(st->io) / FILES_PER_CLOSING / st->n_dirs;
}

/* Returns how many jobs of all loops may close the logs of one directory at a time. */
static int closing_jobs_max(const struct store *st)
{
    return min(max(closing_logs_max(st) / FINISH_MAX, CLOSING_JOBS_MIN), CLOSING_JOBS_MAX);
}

void store_close(struct store *st, struct msg *call)
{
    ASSERT(st->stopping);
    st->closed = call;
    /* Each job waits for about ten syncs in a row. So the jobs run side by side, or the stop would take longer
     * with each further job. */
    for (int i = 0; i < st->n_dirs; i++)
        pool_queue_resize(&st->dirs[i].queues[DIR_SYNC], closing_jobs_max(st));
    map_each (struct stored_partition, s, &st->partitions)
        if (stored_log(s))
            unload(st, stored_log(s), CLOSE);
    return_if_closed(st);
}

/* ---- 2. reserve the log, and collect logs for a job ---- */

/* Begins to unload the log: cancels a move of the log, and reserves the log. on_log_reserved() continues
 * after both. */
static struct unload *unload(struct store *st, struct open_log *o, enum ending ending)
{
    struct unload *u = heap_alloc(st->heap, sizeof(*u));

    *u = (struct unload){.store = st, .open = o, .ending = ending, .was_open = o->stored->open != NULL};
    st->n_unloading++;
    struct call_group *g =
        call_group_new(st->heap, st->owner->loop, call_begin(st->owner->loop, &u->reserved, on_log_reserved));

    directory_move_forget(o, call_group_add(g, NULL));
    store_reserve(o, &u->reservation, call_group_add(g, NULL));
    call_group_close(g);
    return u;
}

/* Takes a log from its replica at the stop. That happens only once the log is reserved, because the earlier
 * jobs may have loaded the log or moved its high watermark. */
static void take_for_closing(struct store *st, struct unload *u)
{
    struct open_log *o = u->open;
    struct stored_partition *s = o->stored;

    u->was_open = s->open != NULL;
    if (u->was_open) {
        s->hw = st->ops->high_watermark(o->user);
        st->ops->closing(st->owner, o->user);
    }
    s->open = s->opening = NULL;
    o->user = NULL;
}

/* Lets a new log of the same name begin, now that the removed log has no directory of that name. */
static void release_name(struct store *st, struct unload *u)
{
    const struct slice name = u->open->stored->name;

    if (map_get(&st->removals, name) == u)
        map_remove(&st->removals, name);
    if (u->successor)
        store_job_end(u->successor);
    u->successor = NULL;
}

/* Queues the log for a job, now that nothing else uses it. A log that has nothing to do on the disk ends at
 * once. */
static void on_log_reserved(struct msg *call)
{
    struct unload *u = container_of(call, struct unload, reserved);
    struct store_dir *dir = &u->store->dirs[u->open->stored->dir];

    /* This reservation must be the log's last one, so it goes behind any that were made since. */
    if (u->open->reservations.prev != &u->reservation.link) {
        store_release(u->open);
        store_reserve(u->open, &u->reservation, call);
        return;
    }
    if (u->ending == CLOSE)
        take_for_closing(u->store, u);
    /* A log that was never loaded needs no closing. It must still be deleted, unless it is known to have no
     * files. */
    const bool may_have_files_to_remove = !u->was_open && u->ending != CLOSE;

    if (!log_is_loaded(u->open->log) && !may_have_files_to_remove) {
        if (u->ending != KEEP) {
            end_unload(u);
            return;
        }
        release_name(u->store, u); /* the job only makes an empty kept log */
    }
    list_add(&dir->unloading, &u->link);
    schedule_jobs(dir);
}

/* Has the jobs start after the messages that are queued now, because those messages may bring more logs. */
static void schedule_jobs(struct store_dir *dir)
{
    if (dir->unloading_posted || list_empty(&dir->unloading))
        return;
    dir->unloading_posted = true;
    loop_post(dir->store->owner->loop, &dir->start_unloading, start_jobs);
}

/* Returns how many logs one job may take. At the stop, the running jobs of all loops and directories together must
 * stay within the process's file descriptors. */
static int logs_per_job(const struct store *st)
{
    if (!st->closed)
        return REMOVALS_PER_JOB;
    const int affordable = closing_logs_max(st) / closing_jobs_max(st);

    return min(max(affordable, 1), FINISH_MAX);
}

/* Hands the directory's waiting logs to the pool. Only the stop runs several jobs at a time. */
static void start_jobs(struct msg *msg)
{
    struct store_dir *dir = container_of(msg, struct store_dir, start_unloading);
    struct store *st = dir->store;
    const int jobs_max = st->closed ? closing_jobs_max(st) : 1;

    dir->unloading_posted = false;
    while (!list_empty(&dir->unloading) && dir->n_unload_jobs < jobs_max) {
        struct unload_job *job = heap_alloc(st->heap, sizeof(*job));

        *job = (struct unload_job){.dir = dir, .io = st->io};
        list_init(&job->logs);
        for (int n = logs_per_job(st); n > 0 && !list_empty(&dir->unloading); n--) {
            struct unload *u = list_first(&dir->unloading, struct unload, link);

            list_remove(&u->link);
            list_add(&job->logs, &u->link);
            ASSERT(reservation_is_granted(&u->reservation, u->open));
            u->lent = write_job_borrow(&job->write, st, u->open->log);
        }
        dir->n_unload_jobs++;
        write_job_start(&job->write, dir, DIR_SYNC, unload_logs, on_job_done);
    }
}

/* ---- 3. the job, in the pool ---- */

/* Logs the result `err` of a deletion, and returns it. */
static enum err trace_deletion(struct io *io, const struct stored_partition *s, enum err err)
{
    if (!err)
        TRACE(io, partition_deleted, stored_name(s));
    else if (err != E_MALFORMED) /* E_MALFORMED: the directory is another topic's, and stays */
        TRACE(io, partition_not_deleted, (int)s->name.len, stored_name(s), err_text(err));
    return err;
}

/* Returns the offset up to which the log has every committed record, or -1 if that isn't known. */
static int64_t in_sync_end(const struct unload *u)
{
    if (!u->is_in_sync)
        return -1;
    if (!log_is_loaded(u->lent))
        return u->open->stored->tip.active.row.end;
    const bool is_flawless = log_is_verified(u->lent) && log_damage(u->lent)->n == 0;

    return is_flawless ? log_end(u->lent) : -1;
}

/* Renames the log's directory to that of a kept log, or makes an empty one for a log that never had files. */
static enum err keep_log(struct io *io, const struct unload *u)
{
    const struct stored_partition *s = u->open->stored;
    const char *dir = log_directory(u->lent)->path;
    const bool is_new = s->fresh || u->was_open;
    const bool is_empty = is_new && log_end(u->lent) == 0;
    char *name = kept_name_new(io, stored_name(s), u->open->topic_id, in_sync_end(u));
    bool is_kept = false;
    enum err err = E_OK;

    if (log_is_loaded(u->lent) || !u->was_open)
        err = log_keep_unsynced(u->lent, name, io_wall_ms(io), &is_kept);
    else /* a new log may already have the name */
        log_abandon(u->lent);
    if (!err && !is_kept && is_empty) {
        char *path = path_join(io_heap(io), dir, name);

        (void)dir_make(io, path); /* without it, an undeletion can't be sure of this replica */
        heap_free(io_heap(io), path);
    }
    heap_free(io_heap(io), name);
    return trace_deletion(io, s, err);
}

/* Renames the log's directory to -stray. The job's log_deletions_sync() makes the rename durable. */
static enum err set_log_aside(struct io *io, const struct stored_partition *s, struct log *log,
                              struct stray_note note)
{
    struct log_dir *dir = log_directory(log);
    char *renamed;

    log_abandon(log);
    const enum err err = stray_rename(io, dir->path, stored_name(s), note, &renamed);

    dir->deletions_unsynced |= !err;
    if (err)
        TRACE(io, partition_not_set_aside, dir->path, stored_name(s), err_text(err));
    else if (note.cause == STRAY_MOVED)
        TRACE(io, partition_moved_away, dir->path, stored_name(s), renamed);
    else
        TRACE(io, partition_set_aside, dir->path, stored_name(s), renamed);
    heap_free(io_heap(io), renamed);
    return err;
}

/* Does the job's work in the pool. All renames share one sync of the directory, and all closed logs share
 * their syncs too. Returns the error of the closing; each removal has its own error. */
static enum err unload_logs(struct write_job *write)
{
    struct unload_job *job = container_of(write, struct unload_job, write);
    struct log *closing[FINISH_MAX];
    int n = 0;

    list_each (it, &job->logs) {
        struct unload *u = container_of(it, struct unload, link);

        if (u->ending == CLOSE)
            closing[n++] = u->lent;
        else if (u->ending == DELETE)
            u->err =
                trace_deletion(job->io, u->open->stored, log_delete_unsynced(u->lent, io_wall_ms(job->io)));
        else if (u->ending == KEEP)
            u->err = keep_log(job->io, u);
        else
            u->err = set_log_aside(job->io, u->open->stored, u->lent, u->note);
    }
    log_deletions_sync(write->fork);
    const enum err err = log_finish(closing, n);

    while (n > 0)
        (void)log_release_files(closing[--n]);
    return err;
}

/* ---- 4. free the log ---- */

static void on_job_done(struct write_job *write, enum err closing_err)
{
    struct unload_job *job = container_of(write, struct unload_job, write);
    struct store *st = job->dir->store;

    list_each_safe (it, &job->logs) {
        struct unload *u = container_of(it, struct unload, link);

        if (u->ending == CLOSE)
            u->err = closing_err;
        end_unload(u);
    }
    job->dir->n_unload_jobs--;
    schedule_jobs(job->dir);
    heap_free(st->heap, job);
}

/* Keeps the closed log's offsets for the last checkpoint. After an error, the directory gets no clean
 * marker. */
static void record_closed(struct store *st, const struct unload *u)
{
    struct stored_partition *s = u->open->stored;
    int64_t recovered = log_recovery_point(u->open->log);

    if (u->was_open) {
        s->start = log_start(u->open->log);
        s->recovery_point = min(recovered, s->hw);
        s->tip = *log_manifest_tip(u->open->log);
        s->closed = true;
    }
    st->dirs[s->dir].close_failed |= u->err || log_has_failed(u->open->log);
    if (open_log_own_error(u->open, u->err))
        TRACE(st->io, partition_not_closed, (int)s->name.len, stored_name(s), err_text(u->err));
}

/* Frees the removed partition, and lets a new log of the same name begin. A directory that couldn't be
 * removed is remembered, so that such a log looks at the disk first (rule 3). */
static void record_removed(struct store *st, struct unload *u)
{
    struct stored_partition *s = u->open->stored;

    if (u->err)
        store_add_unclaimed(st, s->dir, s->name);
    else if (u->ending == SET_ASIDE && !st->stopping)
        set_aside_files_note_added(st->set_aside, st->dirs[s->dir].log_dir->path);
    else if (u->ending == KEEP && !st->stopping)
        kept_logs_note_added(st->kept, s->dir);
    release_name(st, u);
    heap_free(st->heap, s);
}

/* Frees the log, which nothing uses any more. */
static void end_unload(struct unload *u)
{
    struct store *st = u->store;
    struct open_log *o = u->open;

    ASSERT(!o->move && !o->task && !o->user && reservation_is_granted(&u->reservation, o));
    if (u->ending == CLOSE)
        record_closed(st, u);
    else
        record_removed(st, u);
    retention_forget(o);
    flush_forget(o);
    write_back_forget(o);
    log_abandon(o->log);
    account_unref(o->writer);
    heap_free(st->heap, o->own_config);
    heap_free(st->heap, o);
    heap_free(st->heap, u);
    st->n_unloading--;
    return_if_closed(st);
}

/* Completes store_close() when the last log is gone. */
static void return_if_closed(struct store *st)
{
    if (st->closed && st->n_unloading == 0)
        loop_return(st->closed);
}
