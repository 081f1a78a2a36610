/* The pool runs blocking jobs, and a queue whose jobs hang delays no other queue. */
#include "base/pool.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

enum { JOBS = 12, AT_ONCE = 3 };

struct counted_job {
    struct pool_job job;
    struct pool_world *world;
    int began_as; /* how many jobs had begun before it */
};

struct pool_world {
    struct sim *sim;
    struct io *io;
    struct pool *pool;
    struct pool_queue syncs, others;
    struct counted_job jobs[JOBS + 1];
    int begun, running, running_max, done;
    struct msg stop;
    bool stopped;
};

static void sync_directory(struct pool_job *job)
{
    struct counted_job *j = container_of(job, struct counted_job, job);
    struct pool_world *w = j->world;

    j->began_as = w->begun++;
    if (++w->running > w->running_max)
        w->running_max = w->running;
    CHECK_OK(dir_sync(w->io, "/"));
    w->running--;
}

static void do_nothing(struct pool_job *job)
{
}

static void count_done(struct msg *call)
{
    container_of(call, struct counted_job, job.call)->world->done++;
}

/* Starts JOBS slow jobs in one queue, and then a quick one in another queue. */
static void start_jobs(struct loop *loop, void *arg)
{
    struct pool_world *w = arg;

    for (int i = 0; i <= JOBS; i++) {
        w->jobs[i].world = w;
        pool_call(loop, i < JOBS ? &w->syncs : &w->others, &w->jobs[i].job,
                  i < JOBS ? sync_directory : do_nothing, count_done);
    }
}

static void world_start(struct pool_world *w, bool has_threads)
{
    struct sim_options o = sim_plain(1);

    o.disk = (struct sim_range){NS_PER_S, NS_PER_S};
    o.post = o.cost = (struct sim_range){1000, 1000};
    w->sim = sim_new_with(&o);
    w->io = sim_node(w->sim, 1);
    w->pool = pool_start(w->io);
    sim_no_threads(w->sim, 1, !has_threads);
    pool_queue_init(&w->syncs, w->pool, AT_ONCE);
    pool_queue_init(&w->others, w->pool, 1);
    CHECK(sim_call(w->sim, w->io, LOOP_NET, start_jobs, w));
}

static bool is_all_done(void *arg)
{
    return ((struct pool_world *)arg)->done == JOBS + 1;
}

static void on_stopped(struct msg *call)
{
    container_of(call, struct pool_world, stop)->stopped = true;
}

static void stop_pool(struct loop *loop, void *arg)
{
    struct pool_world *w = arg;

    pool_stop(w->pool, loop, call_begin(loop, &w->stop, on_stopped));
}

static bool is_stopped(void *arg)
{
    return ((struct pool_world *)arg)->stopped;
}

static void world_finish(struct pool_world *w)
{
    CHECK(sim_run(w->sim, is_all_done, w, 60 * NS_PER_S));
    CHECK(sim_call(w->sim, w->io, LOOP_NET, stop_pool, w));
    CHECK(sim_run(w->sim, is_stopped, w, NS_PER_S));
    pool_drop(w->pool);
    sim_drop(w->sim);
}

/* A queue runs as many jobs at a time as its limit allows, and no more. */
TEST(pool, a_queue_limits_its_jobs)
{
    struct pool_world w = {0};

    world_start(&w, true);
    world_finish(&w);
    CHECK_EQ(w.running_max, AT_ONCE);
}

/* A job is done at once although all jobs of another queue hang. */
TEST(pool, a_hanging_queue_delays_no_other_queue)
{
    struct pool_world w = {0};

    world_start(&w, true);
    (void)sim_run(w.sim, is_all_done, &w, NS_PER_MS);
    CHECK(w.done == 1 && w.running == AT_ONCE);
    world_finish(&w);
}

/* If the system has no more threads, the first thread runs all jobs, in their order. */
TEST(pool, jobs_run_even_if_no_thread_can_be_started)
{
    struct pool_world w = {0};

    world_start(&w, false);
    world_finish(&w);
    CHECK_EQ(w.running_max, 1);
    for (int i = 0; i < JOBS; i++)
        CHECK_EQ(w.jobs[i].began_as, i);
}

static void cancel_last_slow_job(struct loop *loop, void *arg)
{
    pool_cancel(&((struct pool_world *)arg)->jobs[JOBS - 1].job);
}

/* A job that is canceled while it waits is done without its work. */
TEST(pool, a_canceled_job_does_no_work)
{
    struct pool_world w = {0};

    world_start(&w, true);
    CHECK(sim_call(w.sim, w.io, LOOP_NET, cancel_last_slow_job, &w));
    world_finish(&w);
    CHECK_EQ(w.begun, JOBS - 1);
}
