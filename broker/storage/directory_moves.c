#include "broker/node/reports.h"
#include "broker/storage/store_internal.h"
#include "broker/storage/throttle.h"
#include "log/whole_file.h"

enum {
    MOVE_BYTES = 1 << 20,
    RETRY_MS = 1000, /* after an error, such as a full disk */
    SYNC_BYTES = 16 << 20
};

/* The copy of a replica in its new directory. */
struct directory_move {
    struct list link; /* of all moves of the loop */
    struct open_log *source;
    struct log *log;
    int dir;
    uint32_t truncations; /* log_truncations() of the replica when the copy was last compared with it */
    int64_t unsynced;     /* bytes */
    char *placeholder;    /* its path; NULL: there is none yet */
};

struct directory_moves {
    struct store *store;
    struct list all; /* struct directory_move */
    struct list found;
    struct msg found_loaded;
    struct msg step;
    bool stepping; /* `step` is on its way */
    struct timer timer;
    bool stopping;
    struct msg *stopped;
};

/* An unfinished copy that was there when the broker started. */
struct found_copy {
    struct list link;
    int dir;
    char name[];
};

static void advance_next_move(struct msg *msg);

static const char *dir_path(const struct store *st, int dir)
{
    return st->dirs[dir].log_dir->path;
}

static void schedule_step(struct directory_moves *m)
{
    if (m->stepping || m->stopping || list_empty(&m->all))
        return;
    timer_stop(&m->timer);
    m->stepping = true;
    loop_post(m->store->owner->loop, &m->step, advance_next_move);
}

static void schedule_step_after(struct directory_moves *m, int64_t ns)
{
    timer_set(m->store->owner->loop, &m->timer, loop_now(m->store->owner->loop) + ns);
}

static void on_timer(struct timer *t)
{
    schedule_step(container_of(t, struct directory_moves, timer));
}

/* Ends a move whose log was closed, deleted or abandoned. */
static void move_free(struct store *st, struct directory_move *m)
{
    m->source->move = NULL;
    list_remove(&m->link);
    heap_free(st->heap, m->placeholder);
    heap_free(st->heap, m);
}

/* Makes the -future directories in log.dirs[dir] durable. */
static enum err sync_future_dirs(struct store *st, int dir)
{
    enum err err = dir_sync(st->io, dir_path(st, dir));

    if (!err || err == E_FULL || err == E_FILES)
        return err;
    log_dir_fail(st->env, st->dirs[dir].log_dir, err, "moving a replica");
    return E_KAFKA_STORAGE_ERROR;
}

static void placeholder_remove(struct store *st, const struct directory_move *m)
{
    if (m->placeholder)
        (void)path_remove(st->io, m->placeholder); /* if this fails, the next start finds it */
}

/* ---- one piece ---- */

static enum err restart_copy(struct store *st, struct directory_move *m)
{
    return log_restart_at(m->log, log_start(m->source->log), io_wall_ms(st->io));
}

/* Truncates the copy to the part that the replica still has. Both logs are equal up
 * to the first offset at which the records of a common epoch end in one of them. */
static enum err truncate_copy(struct store *st, struct directory_move *m)
{
    const struct log *log = m->source->log;

    m->truncations = log_truncations(log);
    while (log_end(m->log) > log_start(m->log)) {
        int32_t epoch = epochs_latest(log_epochs(m->log));
        struct epoch_end there = log_epoch_end(log, epoch), here = log_epoch_end(m->log, there.epoch);
        int64_t to = here.end < there.end ? here.end : there.end;
        enum err err;

        if (there.epoch == epoch && there.end >= log_end(m->log))
            return E_OK;
        if (epoch < 0 || there.epoch < 0 || to <= log_start(m->log))
            return restart_copy(st, m);
        err = log_truncate(m->log, to);
        if (err || there.epoch == epoch)
            return err;
    }
    return E_OK;
}

/* Reads the replica's records from the copy's end on. Nothing is read if the offsets up to the log's end have no records any more. */
static enum err read_next_piece(struct directory_move *m, int64_t max, struct bytes *bytes)
{
    struct log *log = m->source->log;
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

static enum err copy_next_piece(struct store *st, struct directory_move *m)
{
    struct log_append a = {.origin = LOG_FROM_LEADER, .now_ms = io_wall_ms(st->io)};
    struct throttle_rate rate =
        throttle_rate(st->owner->config, C_replica_alter_log_dirs_io_max_bytes_per_second);
    struct bytes bytes;
    enum err err;

    bytes_init(&bytes, st->heap);
    /* A throttled move copies small pieces, so that the load on the disks is even. */
    err = read_next_piece(m, rate.bytes / 4 < MOVE_BYTES ? rate.bytes / 4 : MOVE_BYTES, &bytes);
    if (!err && bytes.len == 0)
        return log_skip_to(m->log, log_end(m->source->log), a.now_ms);
    if (!err) {
        a.bytes = batches_trim_partial(bytes_slice(&bytes));
        err = log_align_start_to_batch(m->log, a.bytes, a.now_ms);
    }
    if (!err) {
        err = log_append(m->log, &a);
        m->unsynced += (int64_t)a.bytes.len;
        throttle_add(&st->owner->node->throttles->directories, &rate, (int64_t)a.bytes.len,
                     loop_now(st->owner->loop));
    }
    bytes_drop(&bytes);
    if (!err && m->unsynced >= SYNC_BYTES) {
        m->unsynced = 0;
        err = log_sync(&m->log, 1, LOG_SYNC_ALL);
    }
    return err;
}

/* ---- the exchange ---- */

static enum err placeholder_make(struct store *st, struct directory_move *m)
{
    enum err err;

    if (!m->placeholder) {
        char *name = log_dir_unique_name(st->io, log_name(m->source->log), "-future");

        m->placeholder = path_join(st->heap, dir_path(st, m->dir), name);
        heap_free(st->heap, name);
    }
    err = dir_make(st->io, m->placeholder);
    return err && err != E_EXISTS ? err : sync_future_dirs(st, m->dir);
}

/* The copy is complete and replaces the replica's log. */
static enum err move_finish(struct store *st, struct directory_move *m)
{
    struct open_log *o = m->source;
    struct log *old = o->log;
    const char *name = (const char *)o->stored->name.p;
    enum err err = log_start_set(m->log, log_start(old), log_start(old));

    if (!err)
        err = log_sync(&m->log, 1, LOG_SYNC_ALL);
    if (!err)
        err = placeholder_make(st, m);
    if (!err)
        err = log_rename(m->log, name);
    if (err)
        return err;
    store_replace_log(st, o, m->log, m->dir);
    TRACE(st->io, replica_moved, name, dir_path(st, m->dir));
    err = log_delete(old, io_wall_ms(st->io));
    if (err)
        TRACE(st->io, partition_not_deleted, (int)strlen(name), name, err_text(err));
    placeholder_remove(st, m);
    move_free(st, m);
    report_directory_chosen(st->owner->node, (struct partition_id){o->topic_id, o->stored->index},
                            store_dir_id(st, o));
    maintenance_files_renamed(st->maintenance);
    st->ops->log_synced(st->owner, o->user);
    return E_OK;
}

/* ---- steps ---- */

/* If the disk is full, the move is tried again later. After any other error, the replica stays in its directory. */
static void retry_or_cancel_move(struct directory_moves *all, struct directory_move *m, enum err err)
{
    struct store *st = all->store;

    if (err == E_FULL) {
        schedule_step_after(all, RETRY_MS * NS_PER_MS);
        return;
    }
    TRACE(st->io, replica_not_moved, log_name(m->source->log), dir_path(st, m->dir), err_text(err));
    directory_move_cancel(st->moves, m->source);
}

static enum err advance_move(struct store *st, struct directory_move *m)
{
    struct log *log = m->source->log;
    enum err err = E_OK;

    if (log_directory(log)->offline || log_directory(m->log)->offline)
        return E_KAFKA_STORAGE_ERROR;
    if (m->truncations != log_truncations(log))
        err = truncate_copy(st, m);
    if (!err && log_end(m->log) < log_start(log))
        err = restart_copy(st, m);
    if (!err && log_end(m->log) < log_end(log))
        err = copy_next_piece(st, m);
    if (!err && log_end(m->log) >= log_end(log))
        err = move_finish(st, m);
    return err;
}

static void advance_next_move(struct msg *msg)
{
    struct directory_moves *all = container_of(msg, struct directory_moves, step);
    struct store *st = all->store;
    struct throttle_rate rate =
        throttle_rate(st->owner->config, C_replica_alter_log_dirs_io_max_bytes_per_second);
    int64_t wait = throttle_wait(&st->owner->node->throttles->directories, &rate, loop_now(st->owner->loop));
    struct directory_move *m = list_first(&all->all, struct directory_move, link);
    enum err err;

    all->stepping = false;
    if (all->stopped)
        loop_return(all->stopped);
    if (all->stopping || !m)
        return;
    if (wait > 0) { /* at most RETRY_MS, because the rate may be raised meanwhile */
        schedule_step_after(all, wait < RETRY_MS * NS_PER_MS ? wait : RETRY_MS * NS_PER_MS);
        return;
    }
    list_remove(&m->link); /* moves take turns */
    list_add(&all->all, &m->link);
    err = advance_move(st, m);
    if (err)
        retry_or_cancel_move(all, m, err);
    if (err != E_FULL)
        schedule_step(all);
}

/* ---- a move begins ---- */

static enum err move_open(struct store *st, struct open_log *o, int dir, const char *name)
{
    struct log_start from = {.new_copy = true, .start = -1, .past = {.clean = true, .same_boot = true}};
    struct directory_move *m;
    struct log *log;
    enum err err =
        log_open(st->env, st->dirs[dir].log_dir, name, &o->topic_id, log_settings(o->log), &from, &log);

    if (err)
        return err;
    m = heap_alloc(st->heap, sizeof(*m));
    *m = (struct directory_move){
        .source = o, .log = log, .dir = dir, .truncations = log_truncations(o->log) - 1};
    o->move = m;
    list_add(&st->moves->all, &m->link);
    schedule_step(st->moves);
    return E_OK;
}

static enum err move_begin(struct store *st, struct open_log *o, int dir)
{
    char *name;
    enum err err;

    if (store_dir_is_offline(st, dir))
        return E_KAFKA_STORAGE_ERROR;
    if (o->move && o->move->dir == dir)
        return E_OK;
    directory_move_cancel(st->moves, o);
    if (o->stored->dir == dir)
        return E_OK;
    name = log_dir_unique_name(st->io, log_name(o->log), "-future");
    err = move_open(st, o, dir, name);
    heap_free(st->heap, name);
    if (!err)
        err = log_skip_to(o->move->log, log_end(o->move->log),
                          io_wall_ms(st->io)); /* creates the copy's directory */
    if (!err)
        err = sync_future_dirs(st, dir);
    if (err)
        directory_move_cancel(st->moves, o);
    return err;
}

enum err directory_move_request(struct store *st, const struct partition_id *id, int dir)
{
    const struct image_topic *topic = image_topic_by_id(st->owner->image, id->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, id->index) : NULL;
    const struct stored_partition *s;
    struct open_log *o;
    bool is_replica;

    if (!ip)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (store_dir_is_offline(st, dir))
        return E_KAFKA_STORAGE_ERROR;
    is_replica = ids_has(partition_replicas(ip), st->owner->node->id);
    s = is_replica ? store_place(st, topic, id->index) : NULL;
    /* A move out of a cordoned directory can be cancelled: the replica stays there. */
    if (config_is_cordoned(st->owner->config, dir) && !(s && s->dir == dir && s->open && s->open->move))
        return E_INVALID_REPLICA_ASSIGNMENT;
    if (!is_replica) {
        store_place_in(st, topic, id->index, dir);
        return E_REPLICA_NOT_AVAILABLE;
    }
    o = s && !store_dir_is_offline(st, s->dir) ? s->open : NULL;
    return o ? move_begin(st, o, dir) : E_KAFKA_STORAGE_ERROR;
}

/* ---- copies that the last process left ---- */

void directory_move_found(struct directory_moves *all, int dir, const char *name)
{
    struct found_copy *f = heap_alloc(all->store->heap, sizeof(*f) + strlen(name) + 1);

    f->dir = dir;
    memcpy(f->name, name, strlen(name) + 1);
    list_add(&all->found, &f->link);
}

static struct slice replica_name_of_copy(const struct found_copy *f)
{
    return slice_of(f->name, (size_t)(strrchr(f->name, '.') - f->name));
}

/* Undoes an interrupted exchange: renames the copy back to its -future name. Returns true if it did. */
bool directory_move_take_back(struct directory_moves *all, int dir, const char *name)
{
    struct store *st = all->store;

    list_each (it, &all->found) {
        const struct found_copy *f = container_of(it, struct found_copy, link);
        char *from, *to;
        enum err err;

        if (f->dir != dir || !slice_eq(replica_name_of_copy(f), SLICE(name)))
            continue;
        from = path_join(st->heap, dir_path(st, dir), name);
        to = path_join(st->heap, dir_path(st, dir), f->name);
        err = path_move(st->io, from, to); /* replaces only an empty directory: the placeholder */
        heap_free(st->heap, from);
        heap_free(st->heap, to);
        if (!err)
            return true;
    }
    return false;
}

/* After a crash, a copy may be damaged. The move starts over with a new copy, and only then is the old one removed. */
static void restart_found_move(struct store *st, const struct found_copy *f, struct open_log *o)
{
    const char *dir = dir_path(st, f->dir);
    char *path = path_join(st->heap, dir, f->name);
    enum err err = o && !o->move ? move_begin(st, o, f->dir) : E_OK;

    if (err)
        TRACE(st->io, replica_not_moved, log_name(o->log), dir, err_text(err));
    err = path_remove(st->io, path);
    if (err)
        TRACE(st->io, leftover_not_removed, dir, f->name, err_text(err));
    heap_free(st->heap, path);
}

/* Continues a move that the last process began. If the replica can't
 * be loaded, an intact copy stays: the replica's directory may come back. */
static void resume_found_move(struct store *st, const struct found_copy *f)
{
    const struct stored_partition *s = map_get(&st->partitions, replica_name_of_copy(f));
    struct open_log *o = s && s->dir != f->dir && !store_dir_is_offline(st, s->dir) ? s->open : NULL;
    enum err err = E_KAFKA_STORAGE_ERROR;

    if (!st->dirs[f->dir].past.clean) {
        restart_found_move(st, f, o);
        return;
    }
    if (o && !o->move)
        err = move_open(st, o, f->dir, f->name);
    if (err)
        TRACE(st->io, copy_not_resumed, dir_path(st, f->dir), f->name, err_text(err));
}

static void resume_found_moves(struct msg *call)
{
    struct directory_moves *m = container_of(call, struct directory_moves, found_loaded);

    while (!list_empty(&m->found)) {
        struct found_copy *f = list_first(&m->found, struct found_copy, link);

        list_remove(&f->link);
        if (!m->stopping)
            resume_found_move(m->store, f);
        heap_free(m->store->heap, f);
    }
}

void directory_moves_resume(struct directory_moves *m)
{
    struct store *st = m->store;
    struct call_group *loads = call_group_new(
        st->heap, st->owner->loop, call_begin(st->owner->loop, &m->found_loaded, resume_found_moves));

    list_each (it, &m->found) {
        const struct stored_partition *s =
            map_get(&st->partitions, replica_name_of_copy(container_of(it, struct found_copy, link)));
        const struct image_topic *topic = s ? image_topic_by_name(st->owner->image, s->topic) : NULL;

        if (topic && image_partition(topic, s->index))
            store_prepare(st, topic, s->index, FOR_READING, call_group_add(loads, NULL));
    }
    call_group_close(loads);
}

/* ---- for the store ---- */

void directory_move_cancel(struct directory_moves *all, struct open_log *o)
{
    struct store *st = all->store;
    struct directory_move *m = o->move;

    if (!m)
        return;
    (void)log_delete(m->log, io_wall_ms(st->io)); /* if this fails, the next start finds the copy */
    placeholder_remove(st, m);
    move_free(st, m);
    maintenance_files_renamed(st->maintenance);
}

void directory_move_configure(struct open_log *o, const struct log_config *config)
{
    if (o->move)
        log_configure(o->move->log, config);
}

void directory_move_describe(const struct open_log *o, struct replica_location *out)
{
    if (!o->move)
        return;
    out->future_dir = o->move->dir;
    out->future_size = log_size(o->move->log);
    out->future_lag = log_end(o->log) - log_end(o->move->log);
}

struct directory_moves *directory_moves_new(struct store *st)
{
    struct directory_moves *m = heap_alloc(st->heap, sizeof(*m));

    m->store = st;
    list_init(&m->all);
    list_init(&m->found);
    list_init(&m->timer.link);
    m->timer.fire = on_timer;
    return m;
}

/* Returns the index of the copy's log directory if that can't be marked clean, else -1. */
int directory_move_close(struct directory_moves *all, struct open_log *o)
{
    struct directory_move *m = o->move;
    int unclean_dir;
    enum err err;

    if (!m)
        return -1;
    err = log_sync(&m->log, 1, LOG_SYNC_ALL);
    if (err)
        log_abandon(m->log);
    else
        err = log_close(m->log);
    /* A placeholder is left if the disk was full. The next start sorts that out as it does after a crash. */
    unclean_dir = err || m->placeholder ? m->dir : -1;
    move_free(all->store, m);
    return unclean_dir;
}

void directory_moves_stop(struct directory_moves *all, struct msg *call)
{
    all->stopping = true;
    timer_stop(&all->timer);
    if (all->stepping)
        all->stopped = call;
    else
        loop_return(call);
}

void directory_moves_drop(struct directory_moves *m)
{
    resume_found_moves(&m->found_loaded);
    heap_free(m->store->heap, m);
}
