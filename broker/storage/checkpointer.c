#include "broker/storage/store_internal.h"

enum {
    WRITE_BACK_FILES = 16, /* files that the flusher gets at a time */
    SEARCH_STEP = 256,     /* logs that one step searches for large unsynced files */
    SYNC_STEP = 64         /* logs that one step syncs */
};

struct checkpointer {
    struct node *node;
    struct serving_loop *first;
    struct log_dirs *dirs;
    struct loop *flusher; /* waits for the disks, so that no serving loop does */
    struct timer timer;
    bool unsaved; /* a full disk kept the last checkpoint from being saved */
    atomic_bool stopping;
    struct msg *stopped;
    /* The checkpoint that is running: */
    struct msg call;
    struct checkpoint *rows;    /* ROWS_KINDS for each directory; NULL: none is running */
    struct serving_loop *owner; /* the loop that is being checkpointed */
    uint32_t at;                /* position in that loop's partitions */
    struct file *files[WRITE_BACK_FILES];
    int n_files;
    bool dirty; /* a row of some loop may have changed */
};

static struct checkpoint *rows_new(struct heap *heap, int n_dirs)
{
    struct checkpoint *rows = heap_alloc(heap, (size_t)n_dirs * ROWS_KINDS * sizeof(*rows));

    for (int i = 0; i < n_dirs * ROWS_KINDS; i++)
        checkpoint_init(&rows[i], heap, 0);
    return rows;
}

static void rows_drop(struct heap *heap, struct checkpoint *rows, int n_dirs)
{
    for (int i = 0; i < n_dirs * ROWS_KINDS; i++)
        checkpoint_drop(&rows[i]);
    heap_free(heap, rows);
}

static enum err rows_save(const struct checkpointer *c, const struct checkpoint rows[ROWS_KINDS], int dir)
{
    enum err err = E_OK;

    for (int i = 0; i < ROWS_KINDS && !err; i++)
        err = checkpoint_save(&rows[i], c->node->io, c->dirs->dirs[dir].path, checkpoint_names[i]);
    return err;
}

/* ---- on each serving loop in turn ---- */

static void find_large_files(struct msg *call);
static void sync_logs(struct msg *call);

/* On the flusher. If it fails, the later sync of the file returns the error. */
static void write_back_files(struct msg *call)
{
    struct checkpointer *c = container_of(call, struct checkpointer, call);

    while (c->n_files > 0) {
        struct file *f = c->files[--c->n_files];

        (void)!file_write_back(f);
        file_unref(f);
    }
    loop_post(c->owner->loop, call, find_large_files);
}

static void find_large_files(struct msg *call)
{
    struct checkpointer *c = container_of(call, struct checkpointer, call);
    struct open_log *o = NULL;

    for (int i = 0; i < SEARCH_STEP && c->n_files < WRITE_BACK_FILES && !atomic_load(&c->stopping) &&
                    (o = store_next_open(c->owner->store, &c->at));
         i++)
        c->n_files += log_find_large_unsynced(o->log, c->files + c->n_files, WRITE_BACK_FILES - c->n_files);
    if (c->n_files > 0) {
        loop_post(c->flusher, call, write_back_files);
    } else if (o) {
        loop_post(c->owner->loop, call, find_large_files);
    } else {
        c->at = 0;
        loop_post(c->owner->loop, call, sync_logs);
    }
}

/* Returns true if there are more logs to look at. */
static bool sync_next_logs(struct checkpointer *c, struct store *st)
{
    struct log *logs[SYNC_STEP];
    struct open_log *o = NULL;
    int n = 0;

    while (n < SYNC_STEP && (o = store_next_open(st, &c->at)))
        if (log_recovery_point(o->log) < log_end(o->log) && !log_directory(o->log)->offline)
            logs[n++] = o->log;
    c->dirty |= n > 0;
    if (n > 0 && log_sync(logs, n, LOG_SYNC_ALL) != E_OK)
        TRACE(c->node->io, sync_failed, n);
    return o != NULL;
}

static void sync_logs(struct msg *call)
{
    struct checkpointer *c = container_of(call, struct checkpointer, call);
    struct store *st = c->owner->store;

    if (sync_next_logs(c, st)) {
        loop_post(c->owner->loop, call, sync_logs);
        return;
    }
    for (int i = 0; i < c->dirs->n; i++)
        store_add_rows(st, i, !c->unsaved, &c->rows[i * ROWS_KINDS]);
    c->dirty |= store_take_dirty(st);
    c->at = 0;
    if (c->owner->index + 1 == c->node->serving->n) {
        loop_return(call);
        return;
    }
    c->owner = c->node->serving->v[c->owner->index + 1];
    loop_post(c->owner->loop, call, find_large_files);
}

/* ---- on the first serving loop ---- */

/* If a checkpoint can't be written, the directory has failed. If the disk is only full, the next checkpoint tries again. */
static void write_checkpoint_files(struct checkpointer *c)
{
    struct store *st = c->first->store;

    c->unsaved = false;
    for (int i = 0; i < c->dirs->n; i++) {
        enum err err = store_dir_is_offline(st, i) ? E_OK : rows_save(c, &c->rows[i * ROWS_KINDS], i);

        c->unsaved |= err == E_FULL;
        if (err == E_FULL)
            TRACE(c->node->io, checkpoint_failed, c->dirs->dirs[i].path, err_text(err));
        else if (err)
            log_dir_fail(st->env, st->dirs[i].log_dir, err, "saving checkpoints");
    }
}

static void checkpoint_end(struct msg *call)
{
    struct checkpointer *c = container_of(call, struct checkpointer, call);

    log_dirs_update_reserves(c->dirs);
    if (c->dirty)
        write_checkpoint_files(c);
    rows_drop(c->node->heap, c->rows, c->dirs->n);
    c->rows = NULL;
    if (c->stopped)
        loop_return(c->stopped);
    else
        checkpointer_schedule_next(c);
}

static void checkpoint_begin(struct timer *t)
{
    struct checkpointer *c = container_of(t, struct checkpointer, timer);

    c->rows = rows_new(c->node->heap, c->dirs->n);
    c->dirty = false;
    c->owner = c->first;
    loop_call(c->first->loop, c->owner->loop, &c->call, find_large_files, checkpoint_end);
}

void checkpointer_schedule_next(struct checkpointer *c)
{
    int64_t ms = config_int(c->first->config, C_log_flush_offset_checkpoint_interval_ms);
    int64_t starts_ms = config_int(c->first->config, C_log_flush_start_offset_checkpoint_interval_ms);

    if (!atomic_load(&c->stopping))
        timer_set(c->first->loop, &c->timer,
                  loop_now(c->first->loop) + (starts_ms < ms ? starts_ms : ms) * NS_PER_MS);
}

void checkpointer_stop(struct checkpointer *c, struct msg *call)
{
    atomic_store(&c->stopping, true);
    timer_stop(&c->timer);
    if (c->rows)
        c->stopped = call;
    else
        loop_return(call);
}

/* ---- on the control loop ---- */

struct checkpointer *checkpointer_new(struct node *node, struct log_dirs *dirs)
{
    struct checkpointer *c = heap_alloc(node->heap, sizeof(*c));

    c->node = node;
    c->first = node->serving->v[0];
    c->dirs = dirs;
    c->flusher = loop_start(node->io, LOOP_DISK, "flusher");
    list_init(&c->timer.link);
    c->timer.fire = checkpoint_begin;
    return c;
}

enum err checkpointer_write_last(struct checkpointer *c, int dir)
{
    struct checkpoint *rows = rows_new(c->node->heap, 1);
    enum err err;

    for (int i = 0; i < c->node->serving->n; i++)
        store_add_rows(c->node->serving->v[i]->store, dir, false, rows);
    err = rows_save(c, rows, dir);
    rows_drop(c->node->heap, rows, 1);
    return err;
}

void checkpointer_drop(struct checkpointer *c)
{
    ASSERT(!c->rows);
    loop_stop(c->flusher, NULL);
    heap_free(c->node->heap, c);
}
