#include "broker/storage/maintenance.h"
#include "base/check.h"
#include "base/trace.h"

enum { STEP_NS = 5 * NS_PER_MS };

struct maintenance {
    struct partitions *ps;
    struct timer timer;
    int64_t due;           /* loop time that the timer is set to; INT64_MAX: not set */
    struct list to_flush;  /* partitions whose flush.ms runs */
    int64_t flush_due;     /* loop time; INT64_MAX: there are none */
    struct list to_retain; /* partitions with more segments to delete */
    int64_t retain_due;
    int64_t files_due;
    struct msg step; /* continues the walk over all partitions */
    bool stepping;
    bool stopped;
    void (*recovered)(void *arg);
    void *arg;
    uint32_t at; /* the walk's position in ps->stored */
};

static void timer_for(struct maintenance *u, int64_t due)
{
    if (u->stopped || due >= u->due)
        return;
    u->due = due;
    timer_set(u->ps->disk->loop, &u->timer, due);
}

static int64_t ms_from_now(const struct maintenance *u, int64_t ms)
{
    return loop_now(u->ps->disk->loop) +
           (ms < INT64_MAX / NS_PER_MS / 2 ? ms : INT64_MAX / NS_PER_MS / 2) * NS_PER_MS;
}

/* ---- flush.ms ---- */

static void flush_later(struct maintenance *u, struct partition *p)
{
    int64_t due = log_sync_due(p->log), in = due - io_wall_ms(u->ps->io);

    if (due == INT64_MAX || !list_empty(&p->to_flush))
        return;
    list_add(&u->to_flush, &p->to_flush);
    due = ms_from_now(u, in > 0 ? in : 0);
    if (due < u->flush_due)
        u->flush_due = due;
    timer_for(u, due);
}

void maintenance_appended(struct partitions *ps, struct partition *p)
{
    p->appended = true;
    flush_later(ps->maintenance, p);
}

/* Syncs logs whose flush.ms is over, with one flush. Those that it doesn't take are due in the next turn. */
static void flush_round(struct maintenance *u)
{
    int64_t now = io_wall_ms(u->ps->io);
    struct partition *due[SYNC_MAX];
    struct log *logs[SYNC_MAX];
    struct list round;
    int n = 0;

    list_init(&round);
    list_take(&round, &u->to_flush);
    u->flush_due = INT64_MAX;
    list_each_safe (it, &round) {
        struct partition *p = container_of(it, struct partition, to_flush);

        list_remove(it);
        if (n == SYNC_MAX || log_sync_due(p->log) > now) {
            flush_later(u, p);
            continue;
        }
        due[n] = p;
        logs[n++] = p->log;
    }
    if (n > 0 && log_sync(logs, n, LOG_SYNC_DATA) != E_OK)
        TRACE(u->ps->io, sync_failed, n);
    for (int i = 0; i < n; i++)
        partition_advance(u->ps, due[i]);
}

/* ---- retention ---- */

enum err maintenance_retain(struct partitions *ps, struct partition *p)
{
    int removed;
    enum err err = log_retain(p->log, io_wall_ms(ps->io), p->rep.hw, &removed);

    list_remove(&p->to_retain);
    if (removed == RETAIN_STEP)
        list_add(&ps->maintenance->to_retain, &p->to_retain);
    if (removed > 0 || err)
        maintenance_files(ps); /* which sets the timer for the next step, too */
    return err;
}

static void retain_more(struct maintenance *u, struct partition *p)
{
    enum err err = maintenance_retain(u->ps, p);

    if (err)
        TRACE(u->ps->io, retain_failed, (int)strlen(log_name(p->log)), log_name(p->log), err_text(err));
}

static void retain_one(struct maintenance *u, const struct stored_partition *r)
{
    struct partition *p = r->fresh && !r->loaded ? NULL : partition_of_name(u->ps, r);
    enum err err;

    if (!p)
        return;
    err = maintenance_retain(u->ps, p);
    if (!err) {
        log_producers_expire(p->log, io_wall_ms(u->ps->io));
        if (!p->appended)
            err = log_rest(p->log);
    }
    p->appended = false;
    if (err)
        TRACE(u->ps->io, retain_failed, (int)r->name.len, (const char *)r->name.p, err_text(err));
}

/* One step of a walk over all partitions. Returns false if the walk has ended, or maintenance was stopped. */
static bool walk_step(struct maintenance *u, msg_fn run,
                      void (*each)(struct maintenance *, const struct stored_partition *))
{
    int64_t until = loop_spent(u->ps->disk->loop) + STEP_NS;
    const struct stored_partition *r = NULL;

    u->stepping = false;
    for (int i = 0; i < MAINTENANCE_STEP && !u->stopped && (r = map_next(&u->ps->stored, &u->at)); i++) {
        each(u, r);
        if (loop_spent(u->ps->disk->loop) > until)
            break;
    }
    if (!r || u->stopped)
        return false;
    u->stepping = true;
    loop_post(u->ps->disk->loop, &u->step, run);
    return true;
}

static void walk_begin(struct maintenance *u, msg_fn run)
{
    ASSERT(!u->stepping);
    u->at = 0;
    u->stepping = true;
    loop_post(u->ps->disk->loop, &u->step, run);
}

static void retain_step(struct msg *msg)
{
    struct maintenance *u = container_of(msg, struct maintenance, step);

    if (walk_step(u, retain_step, retain_one) || u->stopped)
        return;
    u->retain_due = ms_from_now(u, config_int(u->ps->disk->config, C_log_retention_check_interval_ms));
    timer_for(u, u->retain_due);
    u->files_due = 0; /* files may be unused by now */
    timer_for(u, loop_now(u->ps->disk->loop));
}

static void maintenance_fire(struct timer *t)
{
    struct maintenance *u = container_of(t, struct maintenance, timer);
    int64_t now = loop_now(u->ps->disk->loop);

    u->due = INT64_MAX;
    if (u->flush_due <= now)
        flush_round(u);
    if (!list_empty(&u->to_retain))
        retain_more(u, list_first(&u->to_retain, struct partition, to_retain));
    if (u->files_due <= now) {
        int64_t wall = io_wall_ms(u->ps->io), next = log_env_due(u->ps->env, wall);
        u->files_due = next == INT64_MAX ? INT64_MAX : ms_from_now(u, next > wall ? next - wall : 0);
    }
    if (u->retain_due <= now && !u->stepping) {
        u->retain_due = INT64_MAX;
        walk_begin(u, retain_step);
    }
    timer_for(u, list_empty(&u->to_retain) ? u->flush_due : now);
    timer_for(u, u->files_due);
    timer_for(u, u->retain_due);
}

struct maintenance *maintenance_new(struct partitions *ps)
{
    struct maintenance *u = heap_alloc(ps->heap, sizeof(*u));

    u->ps = ps;
    u->due = u->flush_due = u->retain_due = u->files_due = INT64_MAX;
    list_init(&u->to_flush);
    list_init(&u->to_retain);
    list_init(&u->timer.link);
    u->timer.fire = maintenance_fire;
    return u;
}

/* ---- recovery after a power cut: loading a partition scans it ---- */

static void recover_one(struct maintenance *u, const struct stored_partition *r)
{
    struct partition *p = partition_of_name(u->ps, r);

    atomic_fetch_sub(&u->ps->disk->node->partitions_unscanned, 1);
    if (p && log_rest(p->log) != E_OK)
        TRACE(u->ps->io, retain_failed, (int)r->name.len, (const char *)r->name.p,
              "its files could not be closed");
}

static void recover_step(struct msg *msg)
{
    struct maintenance *u = container_of(msg, struct maintenance, step);

    if (walk_step(u, recover_step, recover_one))
        return;
    if (!u->stopped)
        u->recovered(u->arg);
    if (u->retain_due != INT64_MAX)
        timer_for(u, u->retain_due);
}

void maintenance_recover(struct maintenance *u, void (*recovered)(void *arg), void *arg)
{
    u->recovered = recovered;
    u->arg = arg;
    atomic_fetch_add(&u->ps->disk->node->partitions_unscanned, (int)u->ps->stored.count);
    walk_begin(u, recover_step);
}

void maintenance_run(struct maintenance *u)
{
    u->retain_due = ms_from_now(u, MAINTENANCE_FIRST_RETENTION_MS);
    u->files_due = loop_now(u->ps->disk->loop);
    timer_for(u, u->files_due);
    timer_for(u, u->retain_due);
}

void maintenance_files(struct partitions *ps)
{
    struct maintenance *u = ps->maintenance;

    u->files_due = loop_now(ps->disk->loop);
    timer_for(u, u->files_due);
}

void maintenance_stop(struct maintenance *u)
{
    u->stopped = true;
    timer_stop(&u->timer);
}

bool maintenance_stopped(const struct maintenance *u)
{
    return u->stopped && !u->stepping;
}

void maintenance_drop(struct maintenance *u)
{
    ASSERT(maintenance_stopped(u));
    heap_free(u->ps->heap, u);
}
