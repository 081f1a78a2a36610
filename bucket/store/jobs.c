/* Each worker begins the next job as soon as there is room for its result. If the jobs have take(), the
 * caller's thread takes their results. It also runs the next job if no worker has begun that one, so nothing
 * depends on there being threads.
 *
 *     0            n_taken                     n_begun          n
 *     |   taken    |   running, or waiting     |   not begun    |
 *                  |   in `bytes_held`         |
 *
 * A worker that stops waiting wakes the next one. That way a result doesn't wake all 64 of them. */
#include "bucket/store/jobs.h"
#include "base/check.h"

struct schedule {
    const struct bucket_jobs *jobs;
    struct io *io;
    struct bucket_call *call;
    struct bucket_call pattern; /* of each worker's call */
    struct io_condition *has_room, *has_result;
    atomic_bool has_failed;
    /* Under io_lock(). */
    int n_begun, n_taken;
    size_t bytes_held;
    bool *has_ended; /* of each job */
    enum err err;
    char why[BUCKET_WHY_MAX];
};

static size_t bytes_of(const struct schedule *s, int i)
{
    return s->jobs->bytes_of ? s->jobs->bytes_of(s->jobs->state, i) : 0;
}

static void note_error(struct schedule *s, const struct bucket_call *c, enum err err)
{
    if (!err || s->err)
        return;
    s->err = err;
    s->has_failed = true;
    memcpy(s->why, c->why, sizeof(s->why));
}

/* This and take_next_result() are called with the lock, and release it meanwhile. */
static void run_next_job(struct schedule *s, struct bucket_call *c)
{
    const int i = s->n_begun++;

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

static void take_next_result(struct schedule *s)
{
    const int i = s->n_taken;

    io_unlock(s->io);
    const enum err err = s->jobs->take(s->call, s->jobs->state, i);
    io_lock(s->io);
    note_error(s, s->call, err);
    s->bytes_held -= bytes_of(s, s->n_taken++);
    io_condition_wake(s->has_room);
}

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

static void run_jobs(struct schedule *s, struct bucket_call *c)
{
    while (!s->err && s->n_begun < s->jobs->n) {
        if (s->bytes_held == 0 || s->bytes_held + bytes_of(s, s->n_begun) <= BUCKET_RESULTS_BYTES)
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
    io_condition_wake(s->has_room);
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
    s.pattern.run_at_once = NULL;
    s.pattern.canceled = c->canceled ?: &s.has_failed;
    if (c->run_at_once && jobs->n > 1)
        c->run_at_once(c->heap, work, &s, min(jobs->n, jobs->at_once) + (jobs->take != NULL));
    else
        work(&s, 0);
    heap_free(c->heap, s.has_ended);
    io_condition_drop(io, s.has_room);
    io_condition_drop(io, s.has_result);
    return s.err ? bucket_fail(c, s.err, "%s", s.why) : E_OK;
}
