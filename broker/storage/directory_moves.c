#include "broker/storage/directory_moves.h"
#include "broker/replica/partitions_internal.h"
#include "broker/storage/throttle.h"
#include "log/whole_file.h"

enum {
    RETRY_MS = 1000, /* after an error, such as a full disk */
    SYNC_BYTES = 16 << 20
};

struct directory_moves {
    struct partitions *ps;
    struct list all; /* struct directory_move */
    struct list found;
    struct msg step;
    bool stepping; /* `step` is on its way */
    struct timer timer;
    bool stopped;
};

/* An unfinished copy that was there when the broker started. */
struct found_copy {
    struct list link;
    int dir;
    char name[];
};

static void step_run(struct msg *msg);

static void step_soon(struct directory_moves *m)
{
    if (m->stepping || m->stopped || list_empty(&m->all))
        return;
    timer_stop(&m->timer);
    m->stepping = true;
    loop_post(m->ps->disk->loop, &m->step, step_run);
}

static void step_after(struct directory_moves *m, int64_t ns)
{
    timer_set(m->ps->disk->loop, &m->timer, loop_now(m->ps->disk->loop) + ns);
}

static void timer_fired(struct timer *t)
{
    step_soon(container_of(t, struct directory_moves, timer));
}

/* Ends a move whose log was closed, deleted or abandoned. */
static void move_free(struct partitions *ps, struct directory_move *m)
{
    m->partition->move = NULL;
    list_remove(&m->link);
    heap_free(ps->heap, m->placeholder);
    heap_free(ps->heap, m);
}

/* Makes the -future directories in log.dirs[dir] durable. */
static enum err names_sync(struct partitions *ps, int dir)
{
    enum err err = dir_sync(ps->io, ps->dirs[dir]->path);

    if (!err || err == E_FULL || err == E_FILES)
        return err;
    log_dir_fail(ps->env, ps->dirs[dir], err, "moving a replica");
    return E_KAFKA_STORAGE_ERROR;
}

static void placeholder_remove(struct partitions *ps, const struct directory_move *m)
{
    if (m->placeholder)
        (void)path_remove(ps->io, m->placeholder); /* if this fails, the next start finds it */
}

/* ---- one piece ---- */

static enum err restart(struct partitions *ps, struct directory_move *m)
{
    return log_restart_at(m->log, log_start(m->partition->log), io_wall_ms(ps->io));
}

/* Truncates the copy to the part that the replica still has. Both logs are equal up
 * to the first offset at which the records of a common epoch end in one of them. */
static enum err copy_compare(struct partitions *ps, struct directory_move *m)
{
    const struct log *log = m->partition->log;

    m->cuts = log_cuts(log);
    while (log_end(m->log) > log_start(m->log)) {
        int32_t epoch = epochs_latest(log_epochs(m->log));
        struct epoch_end there = log_epoch_end(log, epoch), here = log_epoch_end(m->log, there.epoch);
        int64_t to = here.end < there.end ? here.end : there.end;
        enum err err;

        if (there.epoch == epoch && there.end >= log_end(m->log))
            return E_OK;
        if (epoch < 0 || there.epoch < 0 || to <= log_start(m->log))
            return restart(ps, m);
        err = log_truncate(m->log, to);
        if (err || there.epoch == epoch)
            return err;
    }
    return E_OK;
}

/* Reads the replica's records from the copy's end on. Nothing is read if the offsets up to the log's end have no records any more. */
static enum err piece_read(struct directory_move *m, int64_t max, struct bytes *bytes)
{
    struct log *log = m->partition->log;
    struct log_limits limits = {.up_to = log_end(log), .max_bytes = (size_t)max, .min_one = true};
    struct log_range range;
    size_t got = 0;
    enum err err = log_read(log, log_end(m->log), &limits, &range);

    if (err || range.len == 0)
        return err;
    err = file_read(range.file, range.at, bytes_more(bytes, range.len), range.len, &got);
    log_range_drop(&range);
    return err;
}

static enum err piece_copy(struct partitions *ps, struct directory_move *m)
{
    struct log_append a = {.origin = LOG_FROM_LEADER, .now_ms = io_wall_ms(ps->io)};
    struct throttle_rate rate =
        throttle_rate(ps->disk->config, C_replica_alter_log_dirs_io_max_bytes_per_second);
    struct bytes bytes;
    enum err err;

    bytes_init(&bytes, ps->heap);
    /* A throttled move copies small pieces, so that the load on the disks is even. */
    err = piece_read(m, rate.bytes / 4 < MOVE_BYTES ? rate.bytes / 4 : MOVE_BYTES, &bytes);
    if (!err && bytes.len == 0)
        return log_skip_to(m->log, log_end(m->partition->log), a.now_ms);
    if (!err) {
        a.bytes = batches_whole(bytes_slice(&bytes));
        err = log_begin_with(m->log, a.bytes, a.now_ms);
    }
    if (!err) {
        err = log_append(m->log, &a);
        m->unsynced += (int64_t)a.bytes.len;
        throttle_add(&ps->disk->node->throttles->directories, &rate, (int64_t)a.bytes.len,
                     loop_now(ps->disk->loop));
    }
    bytes_drop(&bytes);
    if (!err && m->unsynced >= SYNC_BYTES) {
        m->unsynced = 0;
        err = log_sync(&m->log, 1, LOG_SYNC_ALL);
    }
    return err;
}

/* ---- the exchange ---- */

static enum err placeholder_make(struct partitions *ps, struct directory_move *m)
{
    enum err err;

    if (!m->placeholder) {
        char *name = log_dir_name(ps->io, log_name(m->partition->log), "-future");

        m->placeholder = path_join(ps->heap, ps->dirs[m->dir]->path, name);
        heap_free(ps->heap, name);
    }
    err = dir_make(ps->io, m->placeholder);
    return err && err != E_EXISTS ? err : names_sync(ps, m->dir);
}

/* The copy is complete and replaces the replica's log. */
static enum err move_finish(struct partitions *ps, struct directory_move *m)
{
    struct partition *p = m->partition;
    struct stored_partition *r = stored_of(ps, p);
    struct log *old = p->log;
    enum err err = log_start_set(m->log, log_start(old), log_start(old));

    if (!err)
        err = log_sync(&m->log, 1, LOG_SYNC_ALL);
    if (!err)
        err = placeholder_make(ps, m);
    if (!err)
        err = log_rename(m->log, log_name(old));
    if (err)
        return err;
    cleaner_forget(ps, r);
    p->log = m->log;
    stored_take(ps, r);
    r->dir = m->dir;
    r->recovery_point = INT64_MAX; /* that directory's checkpoint may have one of an earlier copy */
    stored_put(ps, r);
    TRACE(ps->io, replica_moved, log_name(p->log), ps->dirs[m->dir]->path);
    err = log_delete(old, io_wall_ms(ps->io));
    placeholder_remove(ps, m);
    move_free(ps, m);
    if (err)
        TRACE(ps->io, partition_not_deleted, (int)r->name.len, (const char *)r->name.p, err_text(err));
    report_directory_chosen(ps->disk->node->directory_reports, &p->topic_id, p->index, &ps->dir_ids[r->dir]);
    ps->moved = true;
    maintenance_files(ps);
    cleaner_met(ps, p);
    partition_advance(ps, p);
    return E_OK;
}

/* ---- steps ---- */

/* If the disk is full, the move is tried again later. After any other error, the replica stays in its directory. */
static void move_failed(struct directory_moves *all, struct directory_move *m, enum err err)
{
    struct partitions *ps = all->ps;

    if (err == E_FULL) {
        step_after(all, RETRY_MS * NS_PER_MS);
        return;
    }
    TRACE(ps->io, replica_not_moved, log_name(m->partition->log), ps->dirs[m->dir]->path, err_text(err));
    directory_move_cancel(ps, m->partition);
}

static enum err move_step(struct partitions *ps, struct directory_move *m)
{
    struct log *log = m->partition->log;
    enum err err = E_OK;

    if (log_directory(log)->offline || log_directory(m->log)->offline)
        return E_KAFKA_STORAGE_ERROR;
    if (m->cuts != log_cuts(log))
        err = copy_compare(ps, m);
    if (!err && log_end(m->log) < log_start(log))
        err = restart(ps, m);
    if (!err && log_end(m->log) < log_end(log))
        err = piece_copy(ps, m);
    if (!err && log_end(m->log) >= log_end(log))
        err = move_finish(ps, m);
    return err;
}

static void step_run(struct msg *msg)
{
    struct directory_moves *all = container_of(msg, struct directory_moves, step);
    struct partitions *ps = all->ps;
    struct throttle_rate rate =
        throttle_rate(ps->disk->config, C_replica_alter_log_dirs_io_max_bytes_per_second);
    int64_t wait = throttle_wait(&ps->disk->node->throttles->directories, &rate, loop_now(ps->disk->loop));
    struct directory_move *m = list_first(&all->all, struct directory_move, link);
    enum err err;

    all->stepping = false;
    if (all->stopped || !m)
        return;
    if (wait > 0) { /* at most RETRY_MS, because the rate may be raised meanwhile */
        step_after(all, wait < RETRY_MS * NS_PER_MS ? wait : RETRY_MS * NS_PER_MS);
        return;
    }
    list_remove(&m->link); /* moves take turns */
    list_add(&all->all, &m->link);
    err = move_step(ps, m);
    if (err)
        move_failed(all, m, err);
    if (err != E_FULL)
        step_soon(all);
}

/* ---- begin and end ---- */

static enum err move_open(struct partitions *ps, struct partition *p, int dir, const char *name)
{
    struct log_start from = {.new_copy = true, .start = -1, .past = {.clean = true, .same_boot = true}};
    struct directory_move *m;
    struct log *log;
    enum err err = log_open(ps->env, ps->dirs[dir], name, &p->topic_id, log_settings(p->log), &from, &log);

    if (err)
        return err;
    m = heap_alloc(ps->heap, sizeof(*m));
    *m = (struct directory_move){.partition = p, .log = log, .dir = dir, .cuts = log_cuts(p->log) - 1};
    p->move = m;
    list_add(&ps->moves->all, &m->link);
    step_soon(ps->moves);
    return E_OK;
}

enum err directory_move_begin(struct partitions *ps, struct partition *p, int dir)
{
    char *name;
    enum err err;

    if (ps->dirs[dir]->offline)
        return E_KAFKA_STORAGE_ERROR;
    if (p->move && p->move->dir == dir)
        return E_OK;
    directory_move_cancel(ps, p);
    if (stored_of(ps, p)->dir == dir)
        return E_OK;
    name = log_dir_name(ps->io, log_name(p->log), "-future");
    err = move_open(ps, p, dir, name);
    heap_free(ps->heap, name);
    if (!err)
        err = log_skip_to(p->move->log, log_end(p->move->log),
                          io_wall_ms(ps->io)); /* creates the copy's directory */
    if (!err)
        err = names_sync(ps, dir);
    if (err)
        directory_move_cancel(ps, p);
    return err;
}

void directory_move_found(struct partitions *ps, int dir, const char *name)
{
    struct found_copy *f = heap_alloc(ps->heap, sizeof(*f) + strlen(name) + 1);

    f->dir = dir;
    memcpy(f->name, name, strlen(name) + 1);
    list_add(&ps->moves->found, &f->link);
}

static struct slice found_replica(const struct found_copy *f)
{
    return slice_of(f->name, (size_t)(strrchr(f->name, '.') - f->name));
}

bool directory_move_take_back(struct partitions *ps, int dir, const char *name)
{
    list_each (it, &ps->moves->found) {
        const struct found_copy *f = container_of(it, struct found_copy, link);
        char *from, *to;
        enum err err;

        if (f->dir != dir || !slice_eq(found_replica(f), SLICE(name)))
            continue;
        from = path_join(ps->heap, ps->dirs[dir]->path, name);
        to = path_join(ps->heap, ps->dirs[dir]->path, f->name);
        err = path_move(ps->io, from, to); /* replaces only an empty directory: the placeholder */
        heap_free(ps->heap, from);
        heap_free(ps->heap, to);
        if (!err)
            return true;
    }
    return false;
}

/* After a crash, a copy may be damaged. The move starts over with a new copy, and only then is the old one removed. */
static void found_start_over(struct partitions *ps, const struct found_copy *f, struct partition *p)
{
    const char *dir = ps->dirs[f->dir]->path;
    char *path = path_join(ps->heap, dir, f->name);
    enum err err = p && !p->move ? directory_move_begin(ps, p, f->dir) : E_OK;

    if (err)
        TRACE(ps->io, replica_not_moved, log_name(p->log), dir, err_text(err));
    err = path_remove(ps->io, path);
    if (err)
        TRACE(ps->io, leftover_stays, dir, f->name, err_text(err));
    heap_free(ps->heap, path);
}

/* Continues a move that the last process began. If the replica can't
 * be loaded, an intact copy stays: the replica's directory may come back. */
static void found_resume(struct partitions *ps, const struct found_copy *f)
{
    struct stored_partition *r = map_get(&ps->stored, found_replica(f));
    struct partition *p = r && r->dir != f->dir ? partition_of_name(ps, r) : NULL;
    enum err err = E_KAFKA_STORAGE_ERROR;

    if (!ps->past[f->dir].clean) {
        found_start_over(ps, f, p);
        return;
    }
    if (p && !p->move)
        err = move_open(ps, p, f->dir, f->name);
    if (err)
        TRACE(ps->io, copy_not_resumed, ps->dirs[f->dir]->path, f->name, err_text(err));
}

void directory_moves_run(struct directory_moves *m)
{
    while (!list_empty(&m->found)) {
        struct found_copy *f = list_first(&m->found, struct found_copy, link);

        list_remove(&f->link);
        if (!m->stopped)
            found_resume(m->ps, f);
        heap_free(m->ps->heap, f);
    }
}

void directory_move_cancel(struct partitions *ps, struct partition *p)
{
    struct directory_move *m = p->move;

    if (!m)
        return;
    (void)log_delete(m->log, io_wall_ms(ps->io)); /* if this fails, the next start finds the copy */
    placeholder_remove(ps, m);
    move_free(ps, m);
    maintenance_files(ps);
}

struct directory_moves *directory_moves_new(struct partitions *ps)
{
    struct directory_moves *m = heap_alloc(ps->heap, sizeof(*m));

    m->ps = ps;
    list_init(&m->all);
    list_init(&m->found);
    list_init(&m->timer.link);
    m->timer.fire = timer_fired;
    return m;
}

bool directory_move_close(struct partitions *ps, struct partition *p)
{
    struct directory_move *m = p->move;
    enum err err = log_sync(&m->log, 1, LOG_SYNC_ALL);

    if (err)
        log_abandon(m->log);
    else
        err = log_close(m->log);
    /* A placeholder is left if the disk was full. The next start sorts that out as it does after a crash. */
    bool clean = !err && !m->placeholder;
    move_free(ps, m);
    return clean;
}

void directory_moves_stop(struct directory_moves *m)
{
    m->stopped = true;
    timer_stop(&m->timer);
}

bool directory_moves_stopped(const struct directory_moves *m)
{
    return !m->stepping;
}

void directory_moves_drop(struct directory_moves *m)
{
    directory_moves_run(m);
    heap_free(m->ps->heap, m);
}
