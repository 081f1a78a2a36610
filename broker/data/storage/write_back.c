#include "broker/data/storage/back_pressure.h"
#include "broker/data/storage/store_internal.h"
#include "log/unwritten.h"

enum {
    GATHER_MS = 50,        /* a block waits this long, so that one job writes several */
    SMALL_CHECK_MS = 500,  /* how often the logs with less than a block are looked at */
    SMALL_WAIT_MS = 10000, /* a third of the kernel's vm.dirty_expire_centisecs */
    /* The first warning about a slow disk comes after FIRST_WARNING_MS of back-pressure, and a further one
     * after each NEXT_WARNING_MS of it. */
    FIRST_WARNING_MS = 5000,
    NEXT_WARNING_MS = 300000,
};

/* The backlog of one directory, which all loops share (struct backlog in back_pressure.h). The fields are
 * read one by one. A mixture of old and new values only makes one pause a little wrong. */
struct shared_backlog {
    _Atomic int64_t bytes, due_bytes, n_logs, n_due_logs;
    _Atomic int64_t speed_bytes, speed_ns;
    _Atomic int64_t step_ended_at; /* when the last step of any loop ended */
    _Atomic int64_t back_pressure_ns;
};

/* The write-back of one loop's logs in one directory. */
struct dir_writer {
    struct write_back *all;
    struct store_dir *dir;
    struct shared_backlog *backlog;
    struct list due;    /* the logs with at least BLOCK_BYTES unwritten (log_write_back.link) */
    struct list small;  /* the logs with less */
    struct timer timer; /* begins the next step */
    /* The step that is in the pool, if n_pieces is above 0. */
    struct write_job job;
    struct log_piece pieces[PIECES_MAX];
    int n_pieces;
    int64_t began_at;
    int64_t taken;   /* the bytes of the pieces */
    int64_t written; /* the bytes that the pool has written */
    bool began_with_excess;
};

struct write_back {
    struct store *store;
    struct loop *loop;
    int64_t max_ms, max_bytes;
    struct list pauses;  /* struct pause */
    int n_steps;         /* the steps that are in the pool */
    struct msg *stopped; /* the call of write_back_stop() */
    struct dir_writer dirs[];
};

/* A call of write_back_pause() that waits. */
struct pause {
    struct list link;
    struct timer timer;
    struct heap *heap;
    struct msg *call;
};

static void schedule_step(struct dir_writer *d);
static void begin_step(struct timer *timer);
static enum err run_step(struct write_job *job);
static void end_step(struct write_job *job, enum err err);
static void end_pause(struct timer *timer);

/* ---- the backlog ---- */

static struct dir_writer *writer_of(const struct open_log *o)
{
    return &o->store->write_back->dirs[o->stored->dir];
}

static struct backlog read_backlog(const struct dir_writer *d)
{
    const struct shared_backlog *b = d->backlog;

    return (struct backlog){.speed = {b->speed_bytes, b->speed_ns},
                            .bytes = b->bytes,
                            .due_bytes = b->due_bytes,
                            .n_logs = b->n_logs,
                            .n_due_logs = b->n_due_logs,
                            .max_ms = d->all->max_ms,
                            .max_bytes = d->all->max_bytes};
}

static void set_speed(struct shared_backlog *b, struct disk_speed speed)
{
    b->speed_bytes = speed.bytes;
    b->speed_ns = speed.ns;
}

/* Returns how many of a log's unwritten bytes count in backlog.due_bytes: all of them or none. */
static int64_t due_part(int64_t bytes)
{
    return bytes >= BLOCK_BYTES ? bytes : 0;
}

/* Sets how many unwritten bytes the log has, and updates the directory's backlog and lists. A log keeps its
 * place as long as it belongs into the same list. */
static void set_log_bytes(struct log_write_back *l, struct dir_writer *d, int64_t bytes)
{
    const bool was_due = due_part(l->bytes) > 0;
    const bool is_due = due_part(bytes) > 0;
    const bool stays = l->bytes > 0 && bytes > 0 && was_due == is_due;

    /* A log counts in one directory's backlog at a time. */
    ASSERT(bytes >= 0 && (l->bytes == 0 || l->writer == d));
    d->backlog->bytes += bytes - l->bytes;
    d->backlog->due_bytes += due_part(bytes) - due_part(l->bytes);
    d->backlog->n_logs += (bytes > 0) - (l->bytes > 0);
    d->backlog->n_due_logs += is_due - was_due;
    if (!stays && l->bytes > 0)
        list_remove(&l->link);
    if (!stays && bytes > 0) {
        list_add(is_due ? &d->due : &d->small, &l->link);
        l->since = loop_now(d->all->loop);
    }
    l->bytes = bytes;
    l->writer = bytes > 0 ? d : NULL;
}

void write_back_forget(struct open_log *o)
{
    if (o->write_back.writer)
        set_log_bytes(&o->write_back, o->write_back.writer, 0);
}

/* ---- steps ---- */

void write_back_appended(struct open_log *o)
{
    struct dir_writer *d = writer_of(o);
    const int64_t bytes = log_unwritten_bytes(o->log);

    if (o->write_back.writer != d) /* the log may have moved to another directory */
        write_back_forget(o);
    if (bytes == o->write_back.bytes)
        return;
    set_log_bytes(&o->write_back, d, bytes);
    schedule_step(d);
}

/* Returns the log to write next, or NULL if no log is worth a write now. The logs with a whole block go
 * first, unless the small logs hold too much memory. */
static struct open_log *next_log(const struct dir_writer *d, const struct backlog *b)
{
    struct open_log *due = list_first(&d->due, struct open_log, write_back.link);
    struct open_log *small = list_first(&d->small, struct open_log, write_back.link);

    if (small && backlog_needs_memory(b))
        return small;
    if (due || !small)
        return due;
    const int64_t waited_ns = loop_now(d->all->loop) - small->write_back.since;

    return waited_ns >= SMALL_WAIT_MS * NS_PER_MS ? small : NULL;
}

/* Begins the next step, or sets the timer for it. A step begins at once if a whole step's worth is due, or if
 * memory is short. Otherwise it waits, so that it has more to write. */
static void schedule_step(struct dir_writer *d)
{
    const bool has_backlog = !list_empty(&d->due) || !list_empty(&d->small);

    if (d->n_pieces > 0 || d->all->stopped || !has_backlog)
        return;

    const struct backlog b = read_backlog(d);
    const struct open_log *next = next_log(d, &b);
    int64_t at = loop_now(d->all->loop);

    if (!next)
        at += SMALL_CHECK_MS * NS_PER_MS;
    else if (b.due_bytes < backlog_step_bytes(&b) && !backlog_needs_memory(&b))
        at = next->write_back.since + GATHER_MS * NS_PER_MS;
    if (at <= loop_now(d->all->loop)) {
        timer_stop(&d->timer);
        begin_step(&d->timer);
    } else if (list_empty(&d->timer.link) || at < d->timer.due) {
        timer_set(d->all->loop, &d->timer, at);
    }
}

/* Adds up to `max_bytes` of the log's unwritten bytes to the step, and puts the log at the end of its list,
 * so that the logs take turns. The log may have been truncated, lent or moved since its bytes were
 * counted. */
static void take_piece(struct dir_writer *d, struct open_log *o, int64_t max_bytes)
{
    write_back_forget(o);
    if (writer_of(o) != d || log_unwritten_bytes(o->log) == 0)
        return;
    d->pieces[d->n_pieces] = log_take_piece(o->log, max_bytes);
    d->taken += d->pieces[d->n_pieces++].len;
    set_log_bytes(&o->write_back, d, log_unwritten_bytes(o->log));
}

/* Collects pieces of the logs whose turn it is, and has the pool write them to the disk. */
static void begin_step(struct timer *timer)
{
    struct dir_writer *d = container_of(timer, struct dir_writer, timer);
    const struct backlog b = read_backlog(d);
    const int64_t step_bytes = backlog_step_bytes(&b);

    ASSERT(d->n_pieces == 0);
    d->taken = 0;
    while (d->taken < step_bytes && d->n_pieces < PIECES_MAX) {
        struct open_log *o = next_log(d, &b);

        if (!o)
            break;
        take_piece(d, o, step_bytes - d->taken);
    }
    if (d->n_pieces == 0) {
        schedule_step(d);
        return;
    }
    /* The pieces no longer count for their logs, but stay in the backlog until they are written. */
    d->backlog->bytes += d->taken;
    d->backlog->due_bytes += d->taken;
    d->began_at = loop_now(d->all->loop);
    d->began_with_excess = backlog_excess(&b) > 0;
    d->all->n_steps++;
    write_job_start(&d->job, d->dir, DIR_WRITE_BACK, run_step, end_step);
}

static enum err run_step(struct write_job *job)
{
    struct dir_writer *d = container_of(job, struct dir_writer, job);

    return log_pieces_write_back(d->all->store->io, d->pieces, d->n_pieces, &d->written);
}

/* Returns how many warnings are due after this much back-pressure in total: 1 after 5 s, 2 after 305 s, and
 * so on. */
static int64_t warnings_due(int64_t back_pressure_ns)
{
    return (back_pressure_ns / NS_PER_MS + NEXT_WARNING_MS - FIRST_WARNING_MS) / NEXT_WARNING_MS;
}

/* Updates the disk's speed with the step that has ended, and counts the step's time if writers were slowed
 * meanwhile. The time in which the step has waited for another loop's step doesn't count. */
static void measure_step(struct dir_writer *d)
{
    const int64_t now = loop_now(d->all->loop);
    const int64_t previous_ended_at = atomic_exchange(&d->backlog->step_ended_at, now);
    const int64_t from = max(previous_ended_at, d->began_at);
    const int64_t ns = max(now - from, 0);
    const struct backlog b = read_backlog(d);
    const struct disk_speed speed = disk_speed_after(b.speed, d->written, ns);

    set_speed(d->backlog, speed);
    if (!d->began_with_excess && backlog_excess(&b) == 0)
        return;
    const int64_t before = atomic_fetch_add(&d->backlog->back_pressure_ns, ns);

    if (warnings_due(before + ns) > warnings_due(before))
        TRACE(d->all->store->io, log_dir_too_slow, d->dir->log_dir->path,
              1e3 * (double)speed.bytes / (double)speed.ns); /* in MB/s */
}

static void end_step(struct write_job *job, enum err err)
{
    struct dir_writer *d = container_of(job, struct dir_writer, job);
    struct write_back *w = d->all;

    measure_step(d);
    d->backlog->bytes -= d->taken;
    d->backlog->due_bytes -= d->taken;
    while (d->n_pieces > 0)
        heap_free(w->store->heap, d->pieces[--d->n_pieces].path);
    if (err)
        log_dir_fail(w->store->env, d->dir->log_dir, err, "writing records to the disk");
    if (--w->n_steps == 0 && w->stopped)
        loop_return(w->stopped);
    schedule_step(d);
}

/* ---- back-pressure ---- */

int32_t write_back_pause_ms(const struct open_log *o, size_t appended)
{
    const struct backlog b = read_backlog(writer_of(o));

    return backlog_pause_ms(&b, o->write_back.bytes, (int64_t)appended);
}

bool write_back_holds_log(const struct open_log *o, size_t bytes)
{
    const struct backlog b = read_backlog(writer_of(o));

    return backlog_holds_log(&b, o->write_back.bytes + (int64_t)bytes) && !log_is_offline(o->log) &&
           !o->store->write_back->stopped;
}

bool write_back_is_flooded_by(const struct open_log *o)
{
    return o->write_back.bytes >= BLOCK_BYTES && write_back_holds_log(o, 0);
}

bool write_back_holds_any_log(const struct store *st)
{
    for (int i = 0; i < st->n_dirs; i++) {
        const struct backlog b = read_backlog(&st->write_back->dirs[i]);

        if (backlog_is_full(&b))
            return true;
    }
    return false;
}

void write_back_pause(struct store *st, int32_t ms, struct msg *call)
{
    struct write_back *w = st->write_back;
    struct pause *p = heap_alloc(st->heap, sizeof(*p));

    *p = (struct pause){.timer.fire = end_pause, .heap = st->heap, .call = call};
    list_init(&p->timer.link);
    list_add(&w->pauses, &p->link);
    if (w->stopped)
        end_pause(&p->timer);
    else
        timer_set(w->loop, &p->timer, loop_now(w->loop) + ms * NS_PER_MS);
}

static void end_pause(struct timer *timer)
{
    struct pause *p = container_of(timer, struct pause, timer);

    timer_stop(timer);
    list_remove(&p->link);
    loop_return(p->call);
    heap_free(p->heap, p);
}

struct write_back_numbers write_back_numbers(const struct store *st, int dir)
{
    const struct shared_backlog *b = st->write_back->dirs[dir].backlog;

    return (struct write_back_numbers){.backlog_bytes = b->bytes, .back_pressure_ns = b->back_pressure_ns};
}

/* ---- beginning and end ---- */

struct shared_backlog *shared_backlogs_new(struct heap *heap, int n_dirs)
{
    struct shared_backlog *v = heap_array(heap, struct shared_backlog, n_dirs);

    for (int i = 0; i < n_dirs; i++)
        set_speed(&v[i], disk_speed_initial());
    return v;
}

struct write_back *write_back_new(struct store *st, struct shared_backlog *backlogs)
{
    struct write_back *w = heap_alloc(st->heap, sizeof(*w) + (size_t)st->n_dirs * sizeof(*w->dirs));

    *w = (struct write_back){.store = st,
                             .loop = st->owner->loop,
                             .max_ms = config_int(st->owner->node->config, C_log_dir_backlog_max_ms),
                             .max_bytes = backlog_max_bytes(io_memory_max(st->io), st->n_dirs)};
    list_init(&w->pauses);
    for (int i = 0; i < st->n_dirs; i++) {
        struct dir_writer *d = &w->dirs[i];

        *d = (struct dir_writer){
            .all = w, .dir = &st->dirs[i], .backlog = &backlogs[i], .timer.fire = begin_step};
        list_init(&d->due);
        list_init(&d->small);
        list_init(&d->timer.link);
    }
    return w;
}

void write_back_stop(struct write_back *w, struct msg *call)
{
    w->stopped = call;
    for (int i = 0; i < w->store->n_dirs; i++)
        timer_stop(&w->dirs[i].timer);
    list_each_safe (it, &w->pauses)
        end_pause(&container_of(it, struct pause, link)->timer);
    if (w->n_steps == 0)
        loop_return(call);
}

void write_back_drop(struct write_back *w)
{
    ASSERT(w->n_steps == 0 && list_empty(&w->pauses));
    heap_free(w->store->heap, w);
}
