#include "broker/data/storage/dir_watch.h"
#include "base/trace.h"
#include "broker/data/storage/kept_logs.h"
#include "broker/data/storage/space_forecast.h"
#include "broker/data/storage/store.h"
#include "broker/node/bucket_health.h"
#include "broker/node/health_problem.h"
#include "broker/node/reports.h"
#include "log/dir/reserve.h"

enum {
    CHECK_MS = 500, /* the time between two checks */
    /* A follower reports its leader after 3 s of silence. The controller must know sooner that the leader is
     * only busy. */
    BUSY_AFTER_MS = 1000,
    /* The follower holds that report for a time that grows with each relapse (health_problem.h). The leader's
     * excuse grows in the same way, and lasts this much longer. So after a single silence, a real cut counts
     * before the leader has shrunk its ISRs. */
    BUSY_MARGIN_MS = 10000,
    /* A loop that is silent for this many timeouts counts as blocked, even though the disks respond. */
    BUSY_TIMEOUTS_MAX = 10,
    /* A directory with less room at the start would refuse a batch of the default max.message.bytes. */
    START_MARGIN_BYTES = 1 << 20,
    /* A full directory has room again when 1/32 of its disk is free, within the next two bounds. The lower
     * bound includes writing the reserve again. */
    MARGIN_SHARE = 32,
    MARGIN_BYTES_MIN = 2 * LOG_RESERVE_BYTES,
    MARGIN_BYTES_MAX = 256 << 20,
};

enum dir_problem { FULL, HANGING, DIR_PROBLEMS };

/* The words with which the log lines describe each problem. */
static const struct {
    const char *symptom, *remedy, *recovery;
} WORDS[DIR_PROBLEMS] = {[FULL] = {"is full", "free some space", "has enough free space"},
                         [HANGING] = {"hangs", "check its disk", "responds promptly"}};

/* A probe or a ping, whose duration is counted in checks and not by the clock. */
struct timed_call {
    bool running;
    int64_t waited_ms; /* how long the running call has taken so far, or else how long the last call took */
};

struct watched_dir {
    struct dir_watch *watch;
    const struct locked_dir *dir;
    struct pool_queue *queues;
    uint32_t jobs_ended[DIR_WORK_KINDS]; /* how many jobs each queue had ended at the last check */
    int64_t reads_stalled_ms;            /* how long reads for requests have run without one ending */
    struct health_problem health[DIR_PROBLEMS];
    atomic_bool is_unhealthy; /* one of the problems in `health` is present */

    atomic_bool refusal_posted;
    struct msg refusal; /* tells the control loop that a write was refused for lack of space */

    struct pool_queue probe_queue; /* a queue of its own, so that a probe waits only for the disk */
    struct pool_job probe_job;
    struct timed_call probe;
    bool probe_writes;        /* false if the probe only measures the free space */
    int64_t room, disk_bytes; /* the probe's result: the bytes that appends may use, and the disk's size */
    struct space_forecast forecast;
};

struct watched_journal {
    const struct epoch_writer *writer;
    const char *dir;
    uint64_t awaited;  /* epoch_writer_awaited() at the last check */
    int64_t waited_ms; /* how long replicas have waited for that write */
    struct health_problem blocked;
    atomic_bool is_overdue;
};

struct dir_watch {
    struct node *node;
    struct loop *loop;
    int64_t timeout_ms;
    struct timer timer;
    struct msg ping_call; /* returns when every serving loop has run */
    struct timed_call ping;
    struct health_problem blocked; /* a serving loop is silent, and probably waits for a disk */
    struct health_problem silence; /* a serving loop is silent, for whatever reason */
    int64_t busy_until_ms;         /* 0 if the broker isn't reported as busy */
    struct watched_journal journal;
    struct msg *stopped; /* the call of dir_watch_stop() */
    int n_calls;         /* pings and probes in progress */
    int n;
    struct watched_dir v[];
};

static void on_refusal(struct msg *msg);
static void run_probe(struct pool_job *job);
static void on_probe_done(struct msg *call);
static void on_loops_responded(struct msg *call);

/* Notes whether a check has seen the problem's symptom. Returns true if the problem has just begun or
 * ended. */
static bool observe(const struct dir_watch *w, struct health_problem *problem, bool symptom)
{
    return health_problem_observe(problem, symptom, loop_now(w->loop) / NS_PER_MS);
}

/* Reports the directory's problems to the controller. A blocked loop or journal affects all directories, so
 * each directory's report has that too. */
static void report_health(const struct watched_dir *d)
{
    const struct watched_journal *j = &d->watch->journal;
    const bool blocked = d->watch->blocked.present || j->blocked.present;

    report_directory_health(
        d->watch->node, (struct directory_health){.dir = d->dir->meta.directory_id,
                                                  .path = d->dir->path,
                                                  .full = d->health[FULL].present,
                                                  .hanging = d->health[HANGING].present,
                                                  .blocked = blocked,
                                                  .blocked_journal_dir = j->blocked.present ? j->dir : NULL});
}

/* Notes whether the directory shows a problem's symptom. If the problem begins or ends with that, tells the
 * operator and the controller. */
static void observe_dir(struct watched_dir *d, enum dir_problem kind, bool symptom)
{
    struct io *io = d->watch->node->io;

    if (!observe(d->watch, &d->health[kind], symptom))
        return;
    if (symptom)
        TRACE(io, log_dir_gives_way, d->dir->path, WORDS[kind].symptom, WORDS[kind].remedy);
    else
        TRACE(io, log_dir_recovered, d->dir->path, WORDS[kind].recovery);
    atomic_store(&d->is_unhealthy, d->health[FULL].present || d->health[HANGING].present);
    report_health(d);
}

/* Returns NULL if the directory was offline at the start. */
static struct watched_dir *find_dir(struct dir_watch *w, const char *path)
{
    each (d, *w)
        if (strcmp(d->dir->path, path) == 0)
            return d;
    return NULL;
}

bool dir_watch_is_unhealthy(struct dir_watch *w, const char *path)
{
    struct watched_dir *d = find_dir(w, path);

    return d && atomic_load(&d->is_unhealthy);
}

/* ---- timed calls ---- */

static void timed_call_begin(struct dir_watch *w, struct timed_call *c)
{
    *c = (struct timed_call){.running = true};
    w->n_calls++;
}

static void timed_call_end(struct dir_watch *w, struct timed_call *c)
{
    c->running = false;
    if (--w->n_calls == 0 && w->stopped)
        loop_return(w->stopped);
}

/* Adds the time of one check to a running call. Returns true if the call has now reached the timeout. */
static bool timed_call_count_check(const struct dir_watch *w, struct timed_call *c)
{
    c->waited_ms += CHECK_MS;
    return c->waited_ms >= w->timeout_ms;
}

/* Returns true if the call has stayed well below the timeout. Only such a call ends a problem, so that a disk
 * near the timeout doesn't change its state with each probe. */
static bool timed_call_was_prompt(const struct dir_watch *w, const struct timed_call *c)
{
    return c->waited_ms <= w->timeout_ms / 2;
}

/* ---- full ---- */

/* Returns how much room a full directory needs before it no longer counts as full. */
static int64_t margin_bytes(int64_t disk_bytes)
{
    return min(max(disk_bytes / MARGIN_SHARE, MARGIN_BYTES_MIN), MARGIN_BYTES_MAX);
}

/* Returns the bytes that appends may still use, and sets *disk_bytes to the disk's size. As for an append,
 * unknown space counts as enough. */
static int64_t room_bytes(const struct watched_dir *d, int64_t *disk_bytes)
{
    int64_t bytes_free;

    *disk_bytes = 0;
    if (usable_space(d->watch->node, d->dir->path, &bytes_free, disk_bytes))
        return INT64_MAX;
    return bytes_free - LOG_KEEP_FREE_BYTES;
}

void dir_watch_note_full(struct dir_watch *w, const char *path)
{
    struct watched_dir *d = find_dir(w, path);

    if (d && !atomic_exchange(&d->refusal_posted, true))
        loop_post(w->loop, &d->refusal, on_refusal);
}

static void on_refusal(struct msg *msg)
{
    struct watched_dir *d = container_of(msg, struct watched_dir, refusal);

    atomic_store(&d->refusal_posted, false);
    observe_dir(d, FULL, true);
}

/* ---- hanging ---- */

/* Returns true if the queue is running jobs, and none has ended since the last call of this function. */
static bool is_queue_stalled(struct watched_dir *d, enum dir_work kind)
{
    struct pool_progress progress = pool_queue_progress(&d->queues[kind]);
    bool stalled = progress.running && progress.ended == d->jobs_ended[kind];

    d->jobs_ended[kind] = progress.ended;
    return stalled;
}

/* Decides whether the directory hangs, and begins a probe if there is a reason to suspect the disk. With a
 * bucket, a probe runs in any case, because the forecast needs the free space. */
static void check_dir(struct watched_dir *d, bool loop_stalled)
{
    struct dir_watch *w = d->watch;
    bool needs_probe = loop_stalled || atomic_load(&d->is_unhealthy);

    for (int kind = 0; kind < DIR_WORK_KINDS; kind++) {
        const bool stalled = is_queue_stalled(d, kind);

        if (kind == DIR_READ)
            d->reads_stalled_ms = stalled ? d->reads_stalled_ms + CHECK_MS : 0;
        needs_probe |= stalled;
    }
    const bool is_probe_overdue = d->probe.running && timed_call_count_check(w, &d->probe);

    if (is_probe_overdue || d->reads_stalled_ms > w->timeout_ms)
        observe_dir(d, HANGING, true);
    if (d->probe.running)
        return;
    if (needs_probe || w->node->bucket) {
        d->probe_writes = needs_probe;
        timed_call_begin(w, &d->probe);
        pool_call(w->loop, &d->probe_queue, &d->probe_job, run_probe, on_probe_done);
    }
}

/* Measures the directory's free space, and writes and syncs one block if a hang is suspected. Runs in the
 * pool. */
static void run_probe(struct pool_job *job)
{
    struct watched_dir *d = container_of(job, struct watched_dir, probe_job);

    d->room = room_bytes(d, &d->disk_bytes);
    if (d->probe_writes)
        log_reserve_touch(d->watch->node->io, d->dir->path);
}

/* Adds the probe's result to the directory's forecast, and publishes how soon the first of all directories
 * would be full. */
static void update_forecast(struct watched_dir *d)
{
    const struct dir_watch *w = d->watch;
    int64_t soonest = 0;

    space_forecast_add(&d->forecast, (struct space_sample){loop_now(w->loop) / NS_PER_MS, d->room});
    each (other, *w) {
        const int64_t seconds = space_forecast_seconds(&other->forecast);

        if (seconds <= 0) /* that disk isn't filling */
            continue;
        if (soonest == 0 || seconds < soonest)
            soonest = seconds;
    }
    w->node->bucket_health->seconds_until_full = soonest;
}

/* Lets the probe's result end a problem that is present. A problem never begins here, but with a refused
 * write or an overdue probe. */
static void on_probe_done(struct msg *call)
{
    struct watched_dir *d = container_of(call, struct watched_dir, probe_job.call);

    if (d->watch->node->bucket && d->disk_bytes > 0)
        update_forecast(d);
    if (d->health[FULL].present)
        observe_dir(d, FULL, d->room < margin_bytes(d->disk_bytes));
    if (d->health[HANGING].present && d->probe_writes)
        observe_dir(d, HANGING, !timed_call_was_prompt(d->watch, &d->probe));
    timed_call_end(d->watch, &d->probe);
}

/* ---- blocked, or busy ---- */

/* Notes whether a serving loop is blocked. If that problem begins or ends, tells the operator and the
 * controller. */
static void observe_loops(struct dir_watch *w, bool blocked)
{
    if (!observe(w, &w->blocked, blocked))
        return;
    if (blocked)
        TRACE(w->node->io, serving_loop_blocked, (long long)w->timeout_ms);
    else
        TRACE(w->node->io, serving_loops_recovered);
    each (d, *w)
        report_health(d);
}

/* Reports the broker as busy while a serving loop is silent, and for BUSY_MARGIN_MS afterwards. A blocked
 * broker isn't busy, because it must lose its leaders. */
static void observe_busy(struct dir_watch *w, bool symptom)
{
    const int64_t now_ms = loop_now(w->loop) / NS_PER_MS;
    const bool was_busy = w->busy_until_ms > 0;

    (void)health_problem_observe(&w->silence, symptom, now_ms);
    if (w->silence.present)
        w->busy_until_ms = now_ms + BUSY_MARGIN_MS;
    if (now_ms >= w->busy_until_ms || w->blocked.present)
        w->busy_until_ms = 0;
    if (was_busy != (w->busy_until_ms > 0))
        report_busy(w->node, !was_busy);
}

/* Sends each serving loop a message that it only has to return. A loop that doesn't return it is silent. */
static void ping_loops(struct dir_watch *w)
{
    const struct serving_loops *serving = w->node->serving;
    struct call_group *g =
        call_group_new(w->node->heap, w->loop, call_begin(w->loop, &w->ping_call, on_loops_responded));

    timed_call_begin(w, &w->ping);
    for (int i = 0; i < serving->n; i++)
        loop_post(serving->v[i]->loop, call_group_add(g, NULL), loop_return);
    call_group_close(g);
}

static void on_loops_responded(struct msg *call)
{
    struct dir_watch *w = container_of(call, struct dir_watch, ping_call);

    if (w->blocked.present)
        observe_loops(w, !timed_call_was_prompt(w, &w->ping));
    timed_call_end(w, &w->ping);
}

/* Returns true if the probe of some directory is slow, so that a silent loop may be waiting for that disk.
 * While a serving loop is silent, each check probes the directories, so their last probes are recent. */
static bool may_loop_wait_for_disk(const struct dir_watch *w)
{
    each (d, *w)
        if (!timed_call_was_prompt(w, &d->probe))
            return true;
    return false;
}

/* Decides whether a serving loop that hasn't answered the ping is blocked, or only busy. */
static void check_silent_loops(struct dir_watch *w)
{
    const bool is_overdue = timed_call_count_check(w, &w->ping);
    const bool is_endless = w->ping.waited_ms >= BUSY_TIMEOUTS_MAX * w->timeout_ms;
    const bool is_more_than_busy = may_loop_wait_for_disk(w) || is_endless;

    if (is_overdue && is_more_than_busy)
        observe_loops(w, true);
}

/* Reports the broker as blocked if replicas have waited too long for one write of the epoch journal. A
 * serving loop drives those writes. So while a serving loop is silent, a wait says nothing about the journal,
 * and isn't counted. */
static void check_journal(struct dir_watch *w, bool loop_stalled)
{
    struct watched_journal *j = &w->journal;
    const uint64_t awaited = epoch_writer_awaited(j->writer);

    if (awaited == 0 || awaited != j->awaited)
        j->waited_ms = 0;
    else if (!loop_stalled)
        j->waited_ms += CHECK_MS;
    j->awaited = awaited;
    atomic_store(&j->is_overdue, j->waited_ms >= w->timeout_ms);
    if (!observe(w, &j->blocked, atomic_load(&j->is_overdue)))
        return;
    if (j->blocked.present)
        TRACE(w->node->io, epoch_journal_blocked, j->dir, (long long)w->timeout_ms);
    else
        TRACE(w->node->io, epoch_journal_recovered, j->dir);
    each (d, *w)
        report_health(d);
}

bool dir_watch_is_journal_blocked(const struct dir_watch *w)
{
    return atomic_load(&w->journal.is_overdue);
}

/* ---- one check of everything ---- */

static void on_check_due(struct timer *timer)
{
    struct dir_watch *w = container_of(timer, struct dir_watch, timer);
    const bool loop_stalled = w->ping.running; /* the last check's ping hasn't returned */

    if (loop_stalled)
        check_silent_loops(w);
    else
        ping_loops(w);
    observe_busy(w, w->ping.waited_ms >= BUSY_AFTER_MS);
    each (d, *w)
        check_dir(d, loop_stalled);
    check_journal(w, loop_stalled);
    dir_watch_start(w); /* sets the timer for the next check */
}

/* ---- start and stop ---- */

struct dir_watch *dir_watch_new(struct node *node, struct loop *control, const struct log_dirs *dirs,
                                struct pool_queue *queues, const struct epoch_writer *epoch_writer)
{
    struct dir_watch *w = heap_alloc(node->heap, sizeof(*w) + (size_t)dirs->n * sizeof(*w->v));

    *w = (struct dir_watch){.node = node,
                            .loop = control,
                            .timeout_ms = config_int(node->config, C_log_dir_hang_timeout_ms),
                            .journal = {.writer = epoch_writer, .dir = dirs->metadata.path},
                            .timer.fire = on_check_due};
    for (int i = 0; i < dirs->n; i++) {
        struct watched_dir *d = &w->v[w->n];
        int64_t disk_bytes;

        if (dirs->dirs[i].offline)
            continue;
        w->n++;
        *d = (struct watched_dir){.watch = w, .dir = &dirs->dirs[i], .queues = &queues[i * DIR_WORK_KINDS]};
        pool_queue_init(&d->probe_queue, node->pool, 1);
        observe_dir(d, FULL, room_bytes(d, &disk_bytes) < START_MARGIN_BYTES);
    }
    return w;
}

void dir_watch_start(struct dir_watch *w)
{
    timer_set(w->loop, &w->timer, loop_now(w->loop) + CHECK_MS * NS_PER_MS);
}

void dir_watch_stop(struct dir_watch *w, struct msg *call)
{
    timer_stop(&w->timer);
    w->stopped = call;
    if (w->n_calls == 0)
        loop_return(call);
}

void dir_watch_drop(struct dir_watch *w)
{
    heap_free(w->node->heap, w);
}
