#include "broker/data/storage/store_internal.h"

enum {
    /* One step of a check ends after this time, or after this many partitions, so that requests needn't
     * wait. */
    STEP_NS = 5 * NS_PER_MS,
    STEP_PARTITIONS = 50,
    FIRST_CHECK_MS = 30000 /* Kafka's initial delay, unless the interval is shorter */
};

struct maintenance {
    struct store *store;
    struct loop *loop;
    struct timer next_check;
    struct timer idle_files;
    bool checking; /* a check is running, so `step` is posted */
    struct msg step;
    uint32_t at; /* the check's position in the store's partitions */
    struct msg *stopped;
};

static void begin_check(struct timer *t);
static void check_next_partitions(struct msg *msg);
static void close_idle_files(struct timer *t);

/* Sets the timer to fire in `ms` milliseconds. A huge setting is limited, so that the time can't overflow. */
static void set_timer_in(const struct maintenance *m, struct timer *t, int64_t ms)
{
    const int64_t most = INT64_MAX / NS_PER_MS / 2;

    timer_set(m->loop, t, loop_now(m->loop) + min(ms, most) * NS_PER_MS);
}

struct maintenance *maintenance_new(struct store *st)
{
    struct maintenance *m = heap_alloc(st->heap, sizeof(*m));

    *m = (struct maintenance){.store = st,
                              .loop = st->owner->loop,
                              .next_check.fire = begin_check,
                              .idle_files.fire = close_idle_files};
    list_init(&m->next_check.link);
    list_init(&m->idle_files.link);
    return m;
}

void maintenance_start(struct maintenance *m)
{
    set_timer_in(m, &m->next_check,
                 min(FIRST_CHECK_MS, config_int(m->store->owner->config, C_log_retention_check_interval_ms)));
}

static void begin_check(struct timer *t)
{
    struct maintenance *m = container_of(t, struct maintenance, next_check);

    m->checking = true;
    m->at = 0;
    loop_post(m->loop, &m->step, check_next_partitions);
}

/* Applies retention to the partition and expires its idle producers. A log that has had no append since the
 * last check also gives up its files and buffers. A log that isn't open is loaded, and gets its retention
 * then. */
static void check_partition(struct store *st, struct stored_partition *s)
{
    struct open_log *o = s->open;

    s->retention_due = store_load_files_later(st, s);
    if (!o || log_is_lent(o->log) || store_is_offline(st, s))
        return;
    retention_check(st->retention, o);
    log_producers_expire(o->log, io_wall_ms(st->io));
    if (!o->appended)
        (void)log_release_files(o->log); /* a failed directory is reported by itself */
    o->appended = false;
}

/* Takes one step of the check, and posts itself again until all partitions are checked. */
static void check_next_partitions(struct msg *msg)
{
    struct maintenance *m = container_of(msg, struct maintenance, step);
    const int64_t until = loop_spent(m->loop) + STEP_NS;
    struct stored_partition *s = NULL;

    if (m->stopped) {
        loop_return(m->stopped);
        return;
    }
    for (int i = 0; i < STEP_PARTITIONS; i++) {
        s = map_next(&m->store->partitions, &m->at);
        if (!s)
            break;
        check_partition(m->store, s);
        if (loop_spent(m->loop) > until)
            break;
    }
    if (s) {
        loop_post(m->loop, msg, check_next_partitions);
        return;
    }
    m->checking = false;
    set_timer_in(m, &m->next_check, config_int(m->store->owner->config, C_log_retention_check_interval_ms));
    close_idle_files(&m->idle_files);
}

/* Closes the files that haven't been used for a while, and sets the timer for the next such files. */
static void close_idle_files(struct timer *t)
{
    struct maintenance *m = container_of(t, struct maintenance, idle_files);
    const int64_t now_ms = io_wall_ms(m->store->io);
    const int64_t next_ms = log_env_close_idle(m->store->env, now_ms);

    if (next_ms != INT64_MAX)
        set_timer_in(m, t, next_ms - now_ms);
}

void maintenance_stop(struct maintenance *m, struct msg *call)
{
    m->stopped = call;
    timer_stop(&m->next_check);
    timer_stop(&m->idle_files);
    if (!m->checking)
        loop_return(call);
}

void maintenance_drop(struct maintenance *m)
{
    heap_free(m->store->heap, m);
}
