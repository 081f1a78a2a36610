#include "broker/storage/store_internal.h"

enum {
    STEP_NS = 5 * NS_PER_MS,
    STEP_PARTITIONS = 50,
    FIRST_RETENTION_MS = 30000 /* Kafka's initial delay */
};

/* All times are loop times. INT64_MAX: nothing is due. */
struct maintenance {
    struct store *store;
    struct loop *loop;
    struct timer timer;
    int64_t timer_due;
    struct list to_retain; /* logs with more segments to delete */
    int64_t retention_due;
    int64_t files_due;
    /* A walk over all partitions, for retention. */
    const struct walk *walk; /* NULL: none is under way */
    struct msg step;
    uint32_t at;
    bool stopping;
    struct msg *stopped;
};

struct walk {
    void (*each)(struct maintenance *m, struct stored_partition *s);
    void (*end)(struct maintenance *m);
};

static void set_timer_no_later_than(struct maintenance *m, int64_t due)
{
    if (m->stopping || due >= m->timer_due)
        return;
    m->timer_due = due;
    timer_set(m->loop, &m->timer, due);
}

static int64_t ms_from_now(const struct maintenance *m, int64_t ms)
{
    const int64_t most = INT64_MAX / NS_PER_MS / 2;

    return loop_now(m->loop) + (ms < most ? ms : most) * NS_PER_MS;
}

void maintenance_init_log(struct open_log *o)
{
    list_init(&o->maintenance.to_retain);
}

void maintenance_forget(struct open_log *o)
{
    list_remove(&o->maintenance.to_retain);
}

void maintenance_files_renamed(struct maintenance *m)
{
    m->files_due = loop_now(m->loop);
    set_timer_no_later_than(m, m->files_due);
}

void maintenance_appended(struct maintenance *m, struct open_log *o)
{
    o->maintenance.appended = true;
}

/* ---- walking over all partitions ---- */

static void visit_next_partitions(struct msg *msg)
{
    struct maintenance *m = container_of(msg, struct maintenance, step);
    int64_t until = loop_spent(m->loop) + STEP_NS;
    const struct walk *walk = m->walk;
    struct stored_partition *s = NULL;

    if (m->stopping) {
        m->walk = NULL;
        loop_return(m->stopped);
        return;
    }
    for (int i = 0; i < STEP_PARTITIONS && (s = map_next(&m->store->partitions, &m->at)); i++) {
        walk->each(m, s);
        if (loop_spent(m->loop) > until)
            break;
    }
    if (s) {
        loop_post(m->loop, msg, visit_next_partitions);
        return;
    }
    m->walk = NULL;
    walk->end(m);
}

static void walk_begin(struct maintenance *m, const struct walk *walk)
{
    ASSERT(!m->walk);
    m->walk = walk;
    m->at = 0;
    loop_post(m->loop, &m->step, visit_next_partitions);
}

/* ---- retention ---- */

enum err maintenance_apply_retention(struct maintenance *m, struct open_log *o)
{
    int removed;
    enum err err = log_apply_retention(o->log, io_wall_ms(m->store->io),
                                       m->store->ops->high_watermark(o->user), &removed);

    list_remove(&o->maintenance.to_retain);
    if (removed == RETAIN_STEP)
        list_add(&m->to_retain, &o->maintenance.to_retain);
    if (removed > 0 || err)
        maintenance_files_renamed(m); /* which sets the timer for the next step, too */
    return err;
}

static void log_failure(const struct maintenance *m, const struct stored_partition *s, const char *why)
{
    TRACE(m->store->io, retention_failed, (int)s->name.len, (const char *)s->name.p, why);
}

static void continue_retention(struct maintenance *m, struct open_log *o)
{
    enum err err = maintenance_apply_retention(m, o);

    if (err)
        log_failure(m, o->stored, err_text(err));
}

void maintenance_loaded(struct maintenance *m, struct open_log *o)
{
    if (!o->stored->retention_due)
        return;
    list_add(&m->to_retain, &o->maintenance.to_retain);
    set_timer_no_later_than(m, loop_now(m->loop));
}

static void apply_retention(struct maintenance *m, struct stored_partition *s)
{
    struct open_log *o = s->open;
    enum err err;

    s->retention_due = store_load_files_later(m->store, s);
    if (!o || log_is_lent(o->log) || store_dir_is_offline(m->store, s->dir))
        return;
    err = maintenance_apply_retention(m, o);
    if (!err) {
        log_producers_expire(o->log, io_wall_ms(m->store->io));
        if (!o->maintenance.appended)
            err = log_release_files(o->log);
    }
    o->maintenance.appended = false;
    if (err)
        log_failure(m, s, err_text(err));
}

static void on_retention_ended(struct maintenance *m)
{
    m->retention_due = ms_from_now(m, config_int(m->store->owner->config, C_log_retention_check_interval_ms));
    m->files_due = 0; /* files may be unused by now */
    set_timer_no_later_than(m, loop_now(m->loop));
}

static const struct walk RETENTION = {apply_retention, on_retention_ended};

/* ---- the timer ---- */

static void run_due_maintenance(struct timer *t)
{
    struct maintenance *m = container_of(t, struct maintenance, timer);
    int64_t now = loop_now(m->loop);

    m->timer_due = INT64_MAX;
    if (!list_empty(&m->to_retain))
        continue_retention(m, list_first(&m->to_retain, struct open_log, maintenance.to_retain));
    if (m->files_due <= now) {
        int64_t wall = io_wall_ms(m->store->io), next = log_env_run_due(m->store->env, wall);

        m->files_due = next == INT64_MAX ? INT64_MAX : ms_from_now(m, next > wall ? next - wall : 0);
    }
    if (m->retention_due <= now && !m->walk) {
        m->retention_due = INT64_MAX;
        walk_begin(m, &RETENTION);
    }
    set_timer_no_later_than(m, list_empty(&m->to_retain) ? INT64_MAX : now);
    set_timer_no_later_than(m, m->files_due);
    if (!m->walk) /* else the end of the walk sets it */
        set_timer_no_later_than(m, m->retention_due);
}

struct maintenance *maintenance_new(struct store *st)
{
    struct maintenance *m = heap_alloc(st->heap, sizeof(*m));

    m->store = st;
    m->loop = st->owner->loop;
    m->timer_due = m->retention_due = m->files_due = INT64_MAX;
    list_init(&m->to_retain);
    list_init(&m->timer.link);
    m->timer.fire = run_due_maintenance;
    return m;
}

void maintenance_start(struct maintenance *m)
{
    m->retention_due = ms_from_now(m, FIRST_RETENTION_MS);
    maintenance_files_renamed(m); /* the last process may have left renamed files */
}

void maintenance_stop(struct maintenance *m, struct msg *call)
{
    m->stopping = true;
    timer_stop(&m->timer);
    if (m->walk)
        m->stopped = call;
    else
        loop_return(call);
}

void maintenance_drop(struct maintenance *m)
{
    ASSERT(m->stopping && !m->walk);
    heap_free(m->store->heap, m);
}
