#include "broker/data/storage/log_storage.h"
#include "broker/data/storage/flood_watch.h"
#include "broker/data/storage/store_internal.h"

struct log_storage {
    struct node *node;
    struct loop *control;
    struct log_dirs *dirs;
    struct pool_queue *queues;       /* DIR_WORK_KINDS for each directory */
    struct shared_backlog *backlogs; /* one for each directory */
    struct checkpointer *checkpointer;
    struct epoch_writer *epoch_writer;
    struct dir_watch *watch;
    struct flood_watch *flood_watch;
    struct set_aside_files *set_aside;
    struct kept_logs *kept;
    int64_t previous_epoch; /* see log_storage_previous_epoch() */
    bool registered;
    /* The rest is for the recovery after a power cut. */
    _Atomic int n_scanning; /* how many serving loops are scanning their partitions */
    /* What the recovery still waits for: each serving loop counts one, and so does the registration (rule
     * 2). */
    _Atomic int awaited;
    struct msg recovered;
};

static void scan_partitions(struct store *st);
static void on_loop_scanned(struct msg *call);
static void recovery_count_down(struct log_storage *s);
static void on_recovery_ended(struct msg *msg);
static void on_checkpointer_started(struct msg *call);

/* ---- the start ---- */

/* Creates the job queues of all log directories: DIR_WORK_KINDS queues for the first directory, then for the
 * second, and so on. */
static struct pool_queue *queues_new(const struct node *node, int n_dirs)
{
    /* Each serving loop has one group commit at a time, which shouldn't wait for those of other loops. */
    enum { SYNCS_AT_ONCE = 32 };
    const int jobs_at_once[DIR_WORK_KINDS] = {
        [DIR_SYNC] = SYNCS_AT_ONCE, [DIR_READ] = 8,      [DIR_OPEN] = 4,
        [DIR_CREATE] = 2,           [DIR_BACKLOG] = 1, /* until store_configure_defaults() */
        [DIR_WRITE_BACK] = 1,       [DIR_BACKGROUND] = 4};
    struct pool_queue *queues = heap_array(node->heap, *queues, n_dirs * DIR_WORK_KINDS);

    for (int i = 0; i < n_dirs * DIR_WORK_KINDS; i++)
        pool_queue_init(&queues[i], node->pool, jobs_at_once[i % DIR_WORK_KINDS]);
    return queues;
}

enum err log_storage_new(struct node *node, struct loop *control, struct log_dirs *dirs,
                         const struct image *image, struct log_storage **out)
{
    enum err err = log_dirs_match_metadata(dirs, image);
    struct epoch_writer *epoch_writer;

    if (!err)
        err = log_dirs_mark_running(dirs);
    if (!err)
        err = epoch_writer_new(node, dirs, image, &epoch_writer);
    if (err)
        return err;
    struct log_storage *s = heap_alloc(node->heap, sizeof(*s));

    s->node = node;
    s->control = control;
    s->dirs = dirs;
    s->epoch_writer = epoch_writer;
    s->queues = queues_new(node, dirs->n);
    s->backlogs = shared_backlogs_new(node->heap, dirs->n);
    s->watch = dir_watch_new(node, control, dirs, s->queues, epoch_writer);
    s->flood_watch = flood_watch_new(node, control, dirs);
    s->set_aside = set_aside_files_new(node, dirs, s->queues);
    s->kept = kept_logs_new(node, dirs, s->queues);
    s->previous_epoch = log_dirs_kept_epoch(dirs, image_broker(image, node->id));
    s->awaited = 1; /* the registration */
    *out = s;
    return E_OK;
}

void log_storage_add_loop(struct log_storage *s, struct serving_loop *owner)
{
    owner->store = store_new(s, owner, s->dirs, s->queues);
    owner->store->watch = s->watch;
    owner->store->flood_watch = s->flood_watch;
    owner->store->epoch_writer = s->epoch_writer;
    owner->store->set_aside = s->set_aside;
    owner->store->kept = s->kept;
    owner->store->write_back = write_back_new(owner->store, s->backlogs);
    s->awaited++;
}

void log_storage_find_partitions(struct log_storage *s, const struct image *image)
{
    s->checkpointer = checkpointer_new(s->node, s->dirs);
    log_dirs_find_partitions(s->dirs, s->node, image);
    for (int i = 0; i < s->node->serving->n; i++) {
        struct store *st = s->node->serving->v[i]->store;

        st->checkpointer = s->checkpointer;
        scrubber_load(st->scrubber);
        flood_watch_mark_found(s->flood_watch, st);
    }
}

int64_t log_storage_previous_epoch(const struct log_storage *s)
{
    return s->previous_epoch;
}

void log_storage_start_on_loop(struct serving_loop *owner)
{
    struct store *st = owner->store;
    struct log_storage *s = st->storage;

    maintenance_start(st->maintenance);
    cleaner_start(st->cleaner);
    scrubber_start(st->scrubber);
    retention_files_renamed(st->retention);
    found_copies_resume(st->found_copies);
    if (owner->index == 0) {
        set_aside_files_start(s->set_aside);
        kept_logs_start(s->kept);
        epoch_writer_start(s->epoch_writer);
    }
    if (log_dirs_must_recover(s->dirs))
        scan_partitions(st);
    else if (owner->index == 0)
        on_recovery_ended(&s->recovered);
}

void log_storage_registered(struct log_storage *s)
{
    if (s->registered)
        return;
    s->registered = true;
    recovery_count_down(s);
    dir_watch_start(s->watch);
    flood_watch_start(s->flood_watch);
}

/* ---- recovery after a power cut ---- */

/* Scans all partitions of the loop after a power cut, by loading them. */
static void scan_partitions(struct store *st)
{
    atomic_fetch_add(&st->storage->n_scanning, 1);
    map_each (struct stored_partition, s, &st->partitions)
        store_load_files_later(st, s);
    store_await_loads(st, call_begin(st->owner->loop, &st->scanned, on_loop_scanned));
}

static void on_loop_scanned(struct msg *call)
{
    struct store *st = container_of(call, struct store, scanned);

    atomic_fetch_sub(&st->storage->n_scanning, 1);
    if (!st->stopping) /* a stop ends the loads early, so some partitions may be unscanned */
        recovery_count_down(st->storage);
}

/* Notes that a loop has scanned its partitions, or that the broker has registered. The last of these events
 * ends the recovery. */
static void recovery_count_down(struct log_storage *s)
{
    if (atomic_fetch_sub(&s->awaited, 1) == 1)
        loop_post(s->node->serving->v[0]->loop, &s->recovered, on_recovery_ended);
}

/* Starts the regular checkpoints, on the first serving loop. Without a power cut, that happens at once. */
static void on_recovery_ended(struct msg *msg)
{
    struct log_storage *s = container_of(msg, struct log_storage, recovered);

    checkpointer_start(s->checkpointer,
                       call_begin(s->node->serving->v[0]->loop, msg, on_checkpointer_started));
}

static void on_checkpointer_started(struct msg *call)
{
    struct log_storage *s = container_of(call, struct log_storage, recovered);

    if (s->dirs->scanning)
        TRACE(s->node->io, recovery_ends);
}

int log_storage_unscanned(const struct log_storage *s)
{
    int n = 0;

    for (int i = 0; atomic_load(&s->n_scanning) > 0 && i < s->node->serving->n; i++)
        n += atomic_load(&s->node->serving->v[i]->store->n_loading);
    return n;
}

/* ---- the stop ---- */

void log_storage_stop_watching(struct log_storage *s, struct msg *call)
{
    struct call_group *g = call_group_new(s->node->heap, s->control, call);

    dir_watch_stop(s->watch, call_group_add(g, NULL));
    flood_watch_stop(s->flood_watch, call_group_add(g, NULL));
    call_group_close(g);
}

void log_storage_stop(struct serving_loop *owner, struct msg *call)
{
    struct store *st = owner->store;
    struct call_group *g = call_group_new(st->heap, owner->loop, call);

    store_stop_loading(st);
    for (int i = 0; i < st->n_dirs; i++)
        stale_rows_stop(&st->dirs[i].stale_rows);
    if (owner->index == 0) {
        checkpointer_stop(st->storage->checkpointer, call_group_add(g, NULL));
        epoch_writer_stop(st->epoch_writer, call_group_add(g, NULL));
        set_aside_files_stop(st->set_aside, call_group_add(g, NULL));
        kept_logs_stop(st->kept, call_group_add(g, NULL));
    }
    flusher_stop(st->flusher, call_group_add(g, NULL));
    write_back_stop(st->write_back, call_group_add(g, NULL));
    maintenance_stop(st->maintenance, call_group_add(g, NULL));
    cleaner_stop(st->cleaner, call_group_add(g, NULL));
    retention_stop(st->retention, call_group_add(g, NULL));
    scrubber_stop(st->scrubber, call_group_add(g, NULL));
    found_copies_stop(st->found_copies, call_group_add(g, NULL));
    directory_moves_stop(st->moves, call_group_add(g, NULL));
    call_group_close(g);
}

/* Returns true if the stores of all loops allow the directory's clean marker (rule 1). */
static bool is_dir_clean(const struct log_storage *s, int dir)
{
    for (int i = 0; i < s->node->serving->n; i++)
        if (!store_dir_is_clean(s->node->serving->v[i]->store, dir))
            return false;
    return true;
}

void log_storage_mark_clean(struct log_storage *s, int64_t broker_epoch, bool may_lack_records)
{
    const int64_t epoch = broker_epoch > 0 ? broker_epoch : s->previous_epoch;

    for (int i = 0; i < s->dirs->n; i++) {
        const struct locked_dir *dir = &s->dirs->dirs[i];

        if (dir->offline)
            continue;
        enum err err = checkpointer_write_last(s->checkpointer, i);

        if (!err && is_dir_clean(s, i))
            err = log_dir_mark_clean(s->node->io, dir->path, epoch, s->node->incarnation, !may_lack_records);
        if (err)
            TRACE(s->node->io, checkpoint_failed, dir->path, err_text(err));
    }
}

void log_storage_drop(struct log_storage *s)
{
    for (int i = 0; i < s->node->serving->n; i++)
        store_drop(s->node->serving->v[i]->store);
    checkpointer_drop(s->checkpointer);
    epoch_writer_drop(s->epoch_writer);
    flood_watch_drop(s->flood_watch);
    dir_watch_drop(s->watch);
    set_aside_files_drop(s->set_aside);
    kept_logs_drop(s->kept);
    heap_free(s->node->heap, s->backlogs);
    heap_free(s->node->heap, s->queues);
    heap_free(s->node->heap, s);
}
