/* Creates and closes the partitions of one DISK loop, handles a failed log directory, and collects the rows
 * of the checkpoint files. */
#include "base/call.h"
#include "broker/replica/partitions_internal.h"
#include "log/reserve.h"

enum { PRODUCERS_SHARE = 8 }; /* producers' state may take an eighth of the node's memory */
/* A segment takes only 200 bytes of memory, but also four inodes, and time at each start. */
enum { MEMORY_PER_SEGMENT = 16384 };
enum {
    FILES_PER_LOOP_MAX = 512,     /* open descriptors that a loop keeps */
    INDEX_PAGES_PER_LOOP_MAX = 64 /* of 4 KiB */
};

/* ---- a directory fails ---- */

/* The directory has failed on another loop. */
static void dir_down_run(struct msg *msg)
{
    struct dir_down *d = container_of(msg, struct dir_down, msg);

    log_dir_fail(d->partitions->env, d->partitions->dirs[d->dir], E_KAFKA_STORAGE_ERROR,
                 "another loop used it");
}

static void dir_failed(void *arg, struct log_dir *dir)
{
    struct partitions *ps = arg;
    const struct disk_loops *t = ps->disk->node->disks;
    int index = 0;

    while (ps->dirs[index] != dir)
        index++;
    if (!atomic_flag_test_and_set(&ps->down[index].told))
        report_directory_failed(ps->disk->node->directory_reports, &ps->dir_ids[index]);
    for (int i = 0; i < t->n; i++) {
        struct dir_down *d = &t->v[i]->partitions->down[index];
        if (!atomic_flag_test_and_set(&d->told))
            loop_post(t->v[i]->loop, &d->msg, dir_down_run);
    }
    map_each (struct partition, p, &ps->loaded)
        if (log_directory(p->log) == dir) {
            partition_waits_end(p, E_KAFKA_STORAGE_ERROR);
            fetchers_forget(p);
            partition_notify(ps, p, INT64_MAX);
        }
}

/* A quarter of all descriptors is for logs. */
static int files_max(const struct node *node)
{
    int64_t share = io_files_max(node->io) / 4 / config_int(node->config, C_num_io_threads);

    return share < 3 ? 3 : share < FILES_PER_LOOP_MAX ? (int)share : FILES_PER_LOOP_MAX;
}

struct partitions *partitions_new(struct disk_loop *disk, const struct dir_at_start *dirs, int n_dirs)
{
    struct node *node = disk->node;
    struct partitions *ps = heap_alloc(node->heap, sizeof(*ps));
    struct log_env_config env = {.io = node->io, .in_steps = true, .failed = dir_failed, .arg = ps};
    uint64_t seed;

    io_random(node->io, &seed, sizeof(seed));
    ps->disk = disk;
    ps->io = node->io;
    ps->heap = node->heap;
    ps->codecs = codec_cache_new(ps->heap);
    map_init(&ps->loaded, ps->heap, seed);
    map_init(&ps->stored, ps->heap, seed);
    list_init(&ps->unsynced);
    list_init(&ps->commits);
    list_init(&ps->answered);
    env.codecs = ps->codecs;
    env.files_max = files_max(node);
    env.index_pages_max = INDEX_PAGES_PER_LOOP_MAX;
    env.keep_free = (int64_t)2 * LOG_RESERVE_BYTES;
    env.producer_expiration_ms = config_int(node->config, C_producer_id_expiration_ms);
    env.producers_bytes_max =
        io_memory_max(node->io) / PRODUCERS_SHARE / config_int(node->config, C_num_io_threads);
    env.segments_max =
        io_memory_max(node->io) / MEMORY_PER_SEGMENT / config_int(node->config, C_num_io_threads);
    ps->env = log_env_new(&env);
    ps->n_dirs = n_dirs;
    leader_begin(ps);
    ps->fetchers = fetchers_new(ps);
    ps->maintenance = maintenance_new(ps);
    ps->cleaner = cleaner_new(ps);
    ps->moves = directory_moves_new(ps);
    ps->dirs = heap_alloc(ps->heap, (size_t)n_dirs * sizeof(struct log_dir *));
    ps->past = heap_alloc(ps->heap, (size_t)n_dirs * sizeof(*ps->past));
    ps->dir_ids = heap_alloc(ps->heap, (size_t)n_dirs * sizeof(*ps->dir_ids));
    ps->dir_counts = heap_alloc(ps->heap, (size_t)n_dirs * sizeof(*ps->dir_counts));
    ps->down = heap_alloc(ps->heap, (size_t)n_dirs * sizeof(*ps->down));
    for (int i = 0; i < n_dirs; i++) {
        ps->past[i] = dirs[i].past;
        ps->dir_ids[i] = dirs[i].id;
        ps->dirs[i] = log_env_dir(ps->env, config_log_dirs(node->config).v[i]);
        ps->down[i] = (struct dir_down){.partitions = ps, .dir = i, .told = ATOMIC_FLAG_INIT};
    }
    return ps;
}

bool partitions_found(struct partitions *ps, int dir, struct slice name, int64_t recovery_point,
                      int64_t start, int64_t hw)
{
    struct stored_partition *r;

    if (map_get(&ps->stored, name))
        return false;
    r = heap_alloc(ps->heap, sizeof(*r) + name.len + 1);
    r->name = slice_of(r + 1, name.len);
    memcpy(r->name.p, name.p, name.len);
    r->dir = dir;
    r->recovery_point = recovery_point;
    r->start = start;
    r->hw = hw;
    stored_put(ps, r);
    return true;
}

void partitions_unlisted(struct partitions *ps, int dir)
{
    ps->dirs[dir]->offline = true;
    atomic_flag_test_and_set(&ps->down[dir].told);
    ps->unlisted = true;
}

/* ---- checkpoints and the end ---- */

int64_t checkpoint_topic(const struct uuid *topic_id)
{
    uint64_t head = 0;

    for (int i = 0; i < 8; i++)
        head = head << 8 | topic_id->b[i];
    return (int64_t)(head & INT64_MAX);
}

/* Adds the partition's row of CHECKPOINT_TOPICS. If it isn't loaded, the image has the topic's id. */
static void topic_row(const struct partitions *ps, const struct partition *p, struct slice topic,
                      int32_t index, struct checkpoint *topics)
{
    const struct image_topic *t = p ? NULL : image_topic_by_name(ps->disk->image, topic);

    if (p || t)
        checkpoint_set(topics, topic, index, checkpoint_topic(p ? &p->topic_id : &t->id));
}

/* Records behind the high watermark may be truncated, and others written in their place, while the checkpoint file still has this
 * row. A start after a power cut has to scan them, so the row never covers them. */
static int64_t checkpoint_recovery(const struct partition *p)
{
    int64_t recovered = log_recovery_point(p->log);

    return recovered < p->rep.hw ? recovered : p->rep.hw;
}

void partitions_rows_stale(struct partitions *ps)
{
    /* The next checkpoint doesn't have these rows. The one after it knows whether the next one was saved. */
    ps->stale_rows = 2;
    ps->moved = true;
}

void partitions_checkpoint(struct partitions *ps, int dir, bool saved, struct checkpoint *rows)
{
    if (dir == 0 && ps->stale_rows > 0)
        ps->stale_rows = saved ? ps->stale_rows - 1 : 2;
    map_each (struct stored_partition, r, &ps->stored) {
        struct partition *p = r->loaded;
        enum log_dir_kind kind;
        struct slice topic;
        int32_t index;
        int64_t start = p ? log_start(p->log) : r->start, recovery;
        if ((r->fresh && !p) || (r->dir != dir && start <= 0) ||
            !log_dir_parse((const char *)r->name.p, &kind, &topic, &index))
            continue;
        /* Each directory also has the starts of partitions in other directories. So if a partition has moved, and a crash comes after
         * its old directory's file was written and before its new one's, the records that were deleted stay deleted. */
        if (start >= 0)
            checkpoint_set(&rows[ROWS_START], topic, index, start);
        topic_row(ps, p, topic, index, &rows[ROWS_TOPICS]);
        if (r->dir != dir)
            continue;
        recovery = p ? checkpoint_recovery(p) : r->recovery_point;
        /* The log has to know the larger of two recovery points: r has the one in the file, and this one will be saved soon. */
        if (p && saved && r->recovery_point <= log_recovery_point(p->log))
            log_checkpointed(p->log, recovery > r->recovery_point ? recovery : r->recovery_point);
        if (saved || recovery > r->recovery_point)
            r->recovery_point = recovery;
        checkpoint_set(&rows[ROWS_RECOVERY], topic, index, recovery);
        checkpoint_set(&rows[ROWS_HW], topic, index, p ? p->rep.hw : r->hw);
    }
    cleaner_checkpoint(ps->cleaner, dir, &rows[ROWS_CLEANED]);
}

void partitions_run(struct partitions *ps)
{
    maintenance_run(ps->maintenance);
    cleaner_run(ps->cleaner);
    directory_moves_run(ps->moves);
}

static void close_one(struct partitions *ps, struct partition *p, bool *dir_ok)
{
    struct stored_partition *r = stored_of(ps, p);
    enum err err;

    partition_notify(ps, p, INT64_MAX);
    if (p->move) {
        int dir = p->move->dir;
        dir_ok[dir] &= directory_move_close(ps, p);
    }
    r->start = log_start(p->log);
    r->recovery_point = checkpoint_recovery(p);
    r->hw = p->rep.hw;
    err = log_sync(&p->log, 1, LOG_SYNC_ALL);
    if (!err)
        r->recovery_point = checkpoint_recovery(p);
    if (err) {
        log_abandon(p->log);
    } else {
        err = log_close(p->log);
    }
    if (err) {
        dir_ok[r->dir] = false;
        TRACE(ps->io, partition_not_closed, (int)r->name.len, (const char *)r->name.p, err_text(err));
    }
    r->loaded = NULL;
    map_remove(&ps->loaded, slice_of(p->key, PARTITION_KEY));
    partition_free(ps, p);
}

/* Posts itself again until no step of maintenance, cleaning or a directory move is under way. */
static void close_run(struct msg *msg)
{
    struct partitions *ps = container_of(msg, struct partitions, close);

    if (!maintenance_stopped(ps->maintenance) || !cleaner_stopped(ps->cleaner) ||
        !directory_moves_stopped(ps->moves) || ps->commit_posted) {
        loop_post(ps->disk->loop, &ps->close, close_run);
        return;
    }
    map_each (struct stored_partition, r, &ps->stored) /* after a crash, loading a partition scans it */
        if (!r->loaded && !r->fresh && !ps->past[r->dir].clean)
            ps->dir_ok[r->dir] = false;
    map_each (struct partition, p, &ps->loaded)
        close_one(ps, p, ps->dir_ok);
    loop_return(ps->closed);
}

void partitions_close(struct partitions *ps, bool *dir_ok, struct msg *call)
{
    ps->dir_ok = dir_ok;
    ps->closed = call;
    leader_stop(ps);
    maintenance_stop(ps->maintenance);
    cleaner_stop(ps->cleaner);
    directory_moves_stop(ps->moves);
    loop_post(ps->disk->loop, &ps->close, close_run);
}

void partitions_drop(struct partitions *ps)
{
    ASSERT(ps->loaded.count == 0);
    map_each (struct stored_partition, r, &ps->stored)
        stored_forget(ps, r);
    map_drop(&ps->stored);
    map_drop(&ps->loaded);
    fetchers_drop(ps->fetchers);
    maintenance_drop(ps->maintenance);
    cleaner_drop(ps->cleaner);
    directory_moves_drop(ps->moves);
    log_env_drop(ps->env);
    codec_cache_drop(ps->codecs);
    heap_free(ps->heap, ps->dirs);
    heap_free(ps->heap, ps->dir_ids);
    heap_free(ps->heap, ps->dir_counts);
    heap_free(ps->heap, ps->down);
    heap_free(ps->heap, ps->past);
    heap_free(ps->heap, ps);
}
