#include "base/compression/unpacker.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

enum { JOBS = 6 };

struct queue {
    struct io *io;
    struct unpacker *unpacker;
    struct queued {
        struct unpack_job job;
        struct queue *queue;
    } jobs[JOBS];
    char users[JOBS + 1]; /* in the order in which their jobs ran */
    int ran, done, running, running_max;
};

static void note_user(struct unpack_job *job, struct codec_cache *codecs)
{
    struct queue *q = container_of(job, struct queued, job)->queue;

    (void)codecs;
    q->users[q->ran++] = (char)('0' + job->user);
    if (++q->running > q->running_max)
        q->running_max = q->running;
    CHECK_OK(dir_sync(q->io, "/")); /* takes some time */
    q->running--;
}

static void count_done(struct msg *call)
{
    container_of(call, struct queued, job.pooled.call)->queue->done++;
}

static bool all_done(void *arg)
{
    return ((struct queue *)arg)->done == JOBS;
}

static void add_jobs(struct loop *loop, void *arg)
{
    struct queue *q = arg;

    q->unpacker = unpacker_new(q->io, pool_start(q->io));
    unpacker_count_results(q->unpacker, INT32_MAX);
    for (int i = 0; i < JOBS; i++) {
        q->jobs[i] = (struct queued){.job = {.user = i < 4 ? 1 : 2}, .queue = q};
        unpacker_call(loop, q->unpacker, &q->jobs[i].job, note_user, count_done);
    }
}

static struct sim *machine_new(int cores, int gib)
{
    struct sim_options o = sim_plain(1);

    o.cores = (struct sim_range){cores, cores};
    o.memory_max = (int64_t)gib << 30;
    o.disk = (struct sim_range){10 * NS_PER_MS, 10 * NS_PER_MS};
    return sim_new_with(&o);
}

/* Queued decompression jobs wait until memory for their results is available. Then the jobs of two users run alternately, even though one
 * user queued all of its jobs first. */
TEST(unpacker, jobs_of_different_users_alternate)
{
    struct sim *s = machine_new(4, 2);
    struct queue q = {.io = sim_node(s, 1)};

    CHECK(sim_call(s, q.io, LOOP_NET, add_jobs, &q));
    CHECK(!sim_run(s, all_done, &q, 100000000) && q.ran == 0);
    unpacker_count_results(q.unpacker, -INT32_MAX);
    CHECK(sim_run(s, all_done, &q, 100000000));
    CHECK_STR(q.users, "121211");
    sim_drop(s);
}

static const struct machine {
    int cores, gib, jobs;
} machines[] = {{2, 64, 1}, {12, 64, 3}, {64, 4, 2}, {64, 1, 1}};

/* As many jobs run at a time as both the cores and the memory allow, also if most of them belong to one user. */
TEST_EACH(unpacker, jobs_at_a_time_follow_the_machine, machines)
{
    struct sim *s = machine_new(row->cores, row->gib);
    struct queue q = {.io = sim_node(s, 1)};

    CHECK(sim_call(s, q.io, LOOP_NET, add_jobs, &q));
    unpacker_count_results(q.unpacker, -INT32_MAX);
    CHECK(sim_run(s, all_done, &q, NS_PER_S));
    CHECK_EQ(q.running_max, row->jobs);
    sim_drop(s);
}

static void unpack_empty_members(struct loop *loop, void *arg)
{
    struct heap *h = io_heap(arg);
    struct codec_cache *c = codec_cache_new(h);
    struct codec_stream *s;
    struct slice piece;
    struct bytes members;

    bytes_init(&members, h);
    for (int i = 0; i < 1000; i++)
        codec_compress(c, CODEC_GZIP, 1, SLICE(""), &members);
    codec_short_begin(c, loop, 1 << 20);
    s = codec_open(c, CODEC_GZIP, bytes_slice(&members));
    CHECK_EQ(codec_next(s, &piece), E_TOO_SLOW);
    codec_close(s);
    codec_short_end(c);
    s = codec_open(c, CODEC_GZIP, bytes_slice(&members));
    CHECK(codec_next(s, &piece) == E_OK && piece.len == 0);
    codec_close(s);
}

/* Decompression directly on an event loop has a time limit. A thousand empty gzip members exceed it and give E_TOO_SLOW, although they produce
 * no output. */
TEST(unpacker, inline_decompression_has_a_time_limit)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);

    CHECK(sim_call(s, io, LOOP_NET, unpack_empty_members, io));
    sim_drop(s);
}
