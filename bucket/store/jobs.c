/* The scheduler of bucket jobs. Each worker thread begins the next job as soon as there is room for that
 * job's result. If the jobs have take(), the caller's thread takes the results. The caller's thread also runs
 * the job whose result is due if no worker has begun that job, so the jobs finish even without threads.
 *
 *     0            n_taken                     n_begun          n
 *     |   taken    |   running, or waiting     |   not begun    |
 *                  |   in `bytes_held`         |
 *
 * A worker that stops waiting for room wakes the next worker. That way one result doesn't wake all 64
 * workers. */
#include "bucket/store/jobs.h"
#include "base/check.h"

/* The state that the threads of one bucket_run_jobs() share. */
struct schedule {
    const struct bucket_jobs *jobs;
    struct io *io;
    struct bucket_call *call;
    struct bucket_call pattern; /* each worker gets a copy of this call */
    struct io_condition *has_room, *has_result;
    atomic_bool has_failed; /* cancels the requests of the running jobs */
    /* io_lock() guards the fields from here on. */
    int n_begun, n_taken;
    size_t bytes_held;
    bool *has_ended; /* one flag for each job */
    enum err err;
    char why[BUCKET_WHY_MAX];
};

static size_t bytes_of(const struct schedule *s, int i)
{
    return s->jobs->bytes_of ? s->jobs->bytes_of(s->jobs->state, i) : 0;
}

/* Keeps the first error. Later errors are often only the cancellation that the first one has caused. */
static void note_error(struct schedule *s, const struct bucket_call *c, enum err err)
{
    if (!err || s->err)
        return;
    s->err = err;
    s->has_failed = true;
    memcpy(s->why, c->why, sizeof(s->why));
}

/* Runs the first job that hasn't begun. The caller holds the lock, which is released while the job runs. */
static void run_next_job(struct schedule *s, struct bucket_call *c)
{
    const int i = s->n_begun++;

    ASSERT(i < s->jobs->n);
    s->bytes_held += bytes_of(s, i);
    io_condition_wake(s->has_room);
    io_unlock(s->io);
    const enum err err = s->jobs->job(c, s->jobs->state, i);
    io_lock(s->io);
    note_error(s, c, err);
    s->has_ended[i] = true;
    if (i == s->n_taken || err)
        io_condition_wake(s->has_result);
}

/* Passes the oldest result to take(). The caller holds the lock, which is released while take() runs. */
static void take_next_result(struct schedule *s)
{
    const int i = s->n_taken;

    ASSERT(i < s->n_begun && s->has_ended[i]);
    io_unlock(s->io);
    const enum err err = s->jobs->take(s->call, s->jobs->state, i);
    io_lock(s->io);
    note_error(s, s->call, err);
    s->bytes_held -= bytes_of(s, s->n_taken++);
    io_condition_wake(s->has_room);
}

/* The work of the caller's thread if the jobs have take(): takes all results, in their order. */
static void take_results(struct schedule *s, struct bucket_call *c)
{
    while (!s->err && s->n_taken < s->jobs->n) {
        if (s->has_ended[s->n_taken])
            take_next_result(s);
        else if (s->n_begun == s->n_taken)
            run_next_job(s, c);
        else
            io_condition_wait(s->io, s->has_result);
    }
}

/* The work of every other thread: runs jobs until all have begun. */
static void run_jobs(struct schedule *s, struct bucket_call *c)
{
    while (!s->err && s->n_begun < s->jobs->n) {
        /* A job that is larger than the limit runs alone. */
        const bool has_room =
            s->bytes_held == 0 || s->bytes_held + bytes_of(s, s->n_begun) <= BUCKET_RESULTS_BYTES;

        if (has_room)
            run_next_job(s, c);
        else
            io_condition_wait(s->io, s->has_room);
    }
}

static void work(void *schedule, int thread)
{
    struct schedule *s = schedule;
    struct bucket_call call = s->pattern;

    io_lock(s->io);
    if (thread == 0 && s->jobs->take)
        take_results(s, &call);
    else
        run_jobs(s, &call);
    io_condition_wake(s->has_room); /* so that the next waiting worker also notices the end */
    io_unlock(s->io);
}

enum err bucket_run_jobs(struct bucket_call *c, const struct bucket_jobs *jobs)
{
    struct io *io = bucket_io(c->bucket);
    struct schedule s = {.jobs = jobs,
                         .io = io,
                         .call = c,
                         .pattern = *c,
                         .has_room = io_condition_new(io),
                         .has_result = io_condition_new(io),
                         .has_ended = heap_array(c->heap, bool, jobs->n)};

    ASSERT(jobs->take || !jobs->bytes_of);
    s.pattern.run_at_once = NULL; /* a job that has jobs of its own runs those one after the other */
    s.pattern.canceled = c->canceled ?: &s.has_failed;
    if (c->run_at_once && jobs->n > 1) {
        const int n_workers = min(jobs->n, jobs->at_once);

        c->run_at_once(c->heap, work, &s, jobs->take ? n_workers + 1 : n_workers);
    } else {
        work(&s, 0);
    }
    heap_free(c->heap, s.has_ended);
    io_condition_drop(io, s.has_room);
    io_condition_drop(io, s.has_result);
    if (s.err)
        return bucket_fail(c, s.err, "%s", s.why);
    return E_OK;
}
