#include "broker/storage/checkpointer.h"
#include "base/call.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/replica/partitions.h"

enum { ROUND_FILES = 16, ROUND_LOOKS = 256 };

struct checkpointer {
    struct node *node;
    struct disk_loop *home; /* the first */
    struct log_dirs *log_dirs;
    struct loop *flusher; /* waits for the disks, so that no DISK loop does */
    struct timer timer;
    struct msg msg;
    struct checkpoint *rows; /* ROWS_KINDS a directory, while a round runs */
    uint32_t at;             /* position in the current loop's partitions */
    int loop;
    struct file *files[ROUND_FILES]; /* to be written back */
    int n_files;
    bool moved;   /* some loop had something new */
    bool unsaved; /* a full disk kept the last checkpoints from being saved */
    bool running;
    bool stopping;
    struct msg *stopped;
};

static void round_find(struct msg *msg);
static void round_sync(struct msg *msg);
static void round_home(struct msg *msg);

static void rows_init(struct checkpointer *r)
{
    r->rows = heap_alloc(r->node->heap, (size_t)r->log_dirs->n * ROWS_KINDS * sizeof(*r->rows));
    for (int i = 0; i < r->log_dirs->n * ROWS_KINDS; i++)
        checkpoint_init(&r->rows[i], r->node->heap, 0);
}

static void rows_drop(struct checkpointer *r)
{
    for (int i = 0; i < r->log_dirs->n * ROWS_KINDS; i++)
        checkpoint_drop(&r->rows[i]);
    heap_free(r->node->heap, r->rows);
    r->rows = NULL;
}

static void timer_again(struct checkpointer *r)
{
    int64_t ms = config_int(r->home->config, C_log_flush_offset_checkpoint_interval_ms);
    int64_t starts = config_int(r->home->config, C_log_flush_start_offset_checkpoint_interval_ms);

    ms = starts < ms ? starts : ms;
    timer_set(r->home->loop, &r->timer, loop_now(r->home->loop) + ms * NS_PER_MS);
}

static void round_begin(struct timer *t)
{
    struct checkpointer *r = container_of(t, struct checkpointer, timer);

    r->running = true;
    r->moved = false;
    r->loop = 0;
    r->at = 0;
    rows_init(r);
    loop_post(r->home->loop, &r->msg, round_find);
}

/* Runs on the flusher. If it fails, the later sync of the file returns the error. */
static void round_write_back(struct msg *msg)
{
    struct checkpointer *r = container_of(msg, struct checkpointer, msg);

    while (r->n_files > 0) {
        struct file *f = r->files[--r->n_files];

        (void)!file_write_back(f);
        file_unref(f);
    }
    loop_post(r->node->disks->v[r->loop]->loop, &r->msg, round_find);
}

/* Looks for large files that were appended to, and has them written back; then the loop syncs. */
static void round_find(struct msg *msg)
{
    struct checkpointer *r = container_of(msg, struct checkpointer, msg);
    struct disk_loop *disk = r->node->disks->v[r->loop];
    struct partition *p = NULL;

    for (int i = 0; i < ROUND_LOOKS && r->n_files < ROUND_FILES && !r->stopping &&
                    (p = map_next(&disk->partitions->loaded, &r->at));
         i++)
        r->n_files += log_large_unsynced(p->log, r->files + r->n_files, ROUND_FILES - r->n_files);
    if (r->n_files > 0) {
        loop_post(r->flusher, &r->msg, round_write_back);
        return;
    }
    if (!p) {
        r->at = 0;
    }
    loop_post(disk->loop, &r->msg, round_sync);
}

/* true: there are more logs to look at. */
static bool sync_some(struct checkpointer *r, struct partitions *ps)
{
    struct log *batch[ROUND_STEP];
    struct partition *p = NULL;
    int n = 0;

    while (n < ROUND_STEP && (p = map_next(&ps->loaded, &r->at)))
        if (log_recovery_point(p->log) < log_end(p->log) && !log_directory(p->log)->offline)
            batch[n++] = p->log;
    if (n > 0) {
        ps->moved = true;
        if (log_sync(batch, n, LOG_SYNC_ALL) != E_OK)
            TRACE(r->node->io, sync_failed, n);
    }
    return p != NULL;
}

static void round_sync(struct msg *msg)
{
    struct checkpointer *r = container_of(msg, struct checkpointer, msg);
    struct disk_loop *disk = r->node->disks->v[r->loop];
    struct partitions *ps = disk->partitions;

    if (sync_some(r, ps)) {
        loop_post(disk->loop, &r->msg, round_sync);
        return;
    }
    for (int i = 0; i < r->log_dirs->n; i++)
        partitions_checkpoint(ps, i, !r->unsaved, &r->rows[i * ROWS_KINDS]);
    r->moved |= ps->moved;
    ps->moved = false;
    r->at = 0;
    r->loop++;
    if (r->loop < r->node->disks->n) {
        loop_post(r->node->disks->v[r->loop]->loop, &r->msg, round_find);
    } else {
        loop_post(r->home->loop, &r->msg, round_home);
    }
}

/* If a checkpoint can't be written, the directory has failed. If the disk is only full, the next round tries again. */
static void rows_save(struct checkpointer *r)
{
    struct partitions *ps = r->home->partitions;

    r->unsaved = false;
    for (int i = 0; i < r->log_dirs->n; i++) {
        const char *path = r->log_dirs->dirs[i].path;
        enum err err = E_OK;
        if (r->log_dirs->dirs[i].offline || ps->dirs[i]->offline)
            continue;
        for (int k = 0; k < ROWS_KINDS && !err; k++)
            err = checkpoint_save(&r->rows[i * ROWS_KINDS + k], r->node->io, path, checkpoint_names[k]);
        r->unsaved |= err == E_FULL;
        if (err == E_FULL)
            TRACE(r->node->io, checkpoint_failed, path, err_text(err));
        else if (err)
            log_dir_fail(ps->env, ps->dirs[i], err, "saving checkpoints");
    }
}

static void round_home(struct msg *msg)
{
    struct checkpointer *r = container_of(msg, struct checkpointer, msg);

    log_dirs_reserve(r->log_dirs);
    if (r->moved)
        rows_save(r);
    rows_drop(r);
    r->running = false;
    if (r->stopping)
        loop_return(r->stopped);
    else
        timer_again(r);
}

struct checkpointer *checkpointer_new(struct node *node, struct log_dirs *log_dirs)
{
    struct checkpointer *r = heap_alloc(node->heap, sizeof(*r));

    r->node = node;
    r->home = node->disks->v[0];
    r->log_dirs = log_dirs;
    r->flusher = loop_start(node->io, LOOP_DISK, "flusher");
    list_init(&r->timer.link);
    r->timer.fire = round_begin;
    return r;
}

void checkpointer_run(struct checkpointer *r)
{
    if (!r->stopping)
        timer_again(r);
}

void checkpointer_stop(struct checkpointer *r, struct msg *call)
{
    r->stopping = true;
    r->stopped = call;
    timer_stop(&r->timer);
    if (!r->running)
        loop_return(call);
}

void checkpointer_drop(struct checkpointer *r)
{
    ASSERT(!r->running);
    loop_stop(r->flusher, NULL);
    heap_free(r->node->heap, r);
}
