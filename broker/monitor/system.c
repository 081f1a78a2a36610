#include "broker/monitor/system.h"
#include "base/check.h"
#include "broker/data/storage/kept_logs.h"

/* One question to the kernel, as a job of the pool. */
struct probe {
    struct pool_job job;
    struct system_reader *of;
    bool running;
    int64_t began_ns;
    struct dir_numbers dir; /* the job's result, unless it reads the process */
};

struct system_reader {
    struct node *node;
    struct loop *loop;
    struct pool_queue queue; /* lets all probes run at once, so that a hanging probe blocks no other */
    struct system_numbers numbers;
    struct process_reading process; /* the result of probes[0] */
    struct msg *call;               /* the waiting call of system_read() or system_reader_stop(), or NULL */
    int64_t awaited_since_ns;       /* the call waits for the probes that began at this time or later */
    struct timer deadline;
    int n_probes;
    struct probe probes[1 + DIRS_MAX]; /* for the process, and for each of numbers.dirs */
};

static void run_probe(struct pool_job *job)
{
    struct probe *p = container_of(job, struct probe, job);
    struct io *io = p->of->node->io;

    if (p->dir.path)
        (void)usable_space(p->of->node, p->dir.path, &p->dir.free, &p->dir.bytes);
    else
        process_read(io, &p->of->process);
}

/* Ends the waiting call. slowest_ns also counts a probe that has been hanging since an earlier call. */
static void return_call(struct system_reader *r)
{
    int64_t since = r->awaited_since_ns;

    for (int i = 0; i < r->n_probes; i++)
        if (r->probes[i].running && r->probes[i].began_ns < since)
            since = r->probes[i].began_ns;
    r->numbers.slowest_ns = loop_now(r->loop) - since;
    timer_stop(&r->deadline);
    loop_return(r->call);
    r->call = NULL;
}

static void return_call_if_done(struct system_reader *r)
{
    for (int i = 0; i < r->n_probes; i++)
        if (r->probes[i].running && r->probes[i].began_ns >= r->awaited_since_ns)
            return;
    if (r->call)
        return_call(r);
}

static void on_deadline(struct timer *timer)
{
    return_call(container_of(timer, struct system_reader, deadline));
}

static void on_probe_done(struct msg *call)
{
    struct probe *p = container_of(call, struct probe, job.call);
    struct system_reader *r = p->of;

    p->running = false;
    if (p->dir.path)
        r->numbers.dirs[p - r->probes - 1] = p->dir;
    else
        r->numbers.process = r->process;
    return_call_if_done(r);
}

void system_read(struct system_reader *r, struct msg *call)
{
    int64_t now = loop_now(r->loop);

    ASSERT(!r->call);
    r->call = call;
    r->awaited_since_ns = now;
    for (struct probe *p = r->probes; p < r->probes + r->n_probes; p++) {
        if (p->running)
            continue;
        p->running = true;
        p->began_ns = now;
        pool_call(r->loop, &r->queue, &p->job, run_probe, on_probe_done);
    }
    timer_set(r->loop, &r->deadline, now + SYSTEM_WAIT_MS * NS_PER_MS);
    return_call_if_done(r);
}

const struct system_numbers *system_numbers(const struct system_reader *r)
{
    return &r->numbers;
}

static void add_dir(struct system_numbers *n, const char *path)
{
    for (int i = 0; i < n->n_dirs; i++)
        if (strcmp(n->dirs[i].path, path) == 0)
            return;
    if (n->n_dirs < DIRS_MAX)
        n->dirs[n->n_dirs++].path = path;
}

struct system_reader *system_reader_new(struct node *node, struct loop *loop)
{
    struct system_reader *r = heap_alloc(node->heap, sizeof(*r));
    struct config_list dirs = config_log_dirs(node->config);

    r->node = node;
    r->loop = loop;
    r->deadline.fire = on_deadline;
    for (int i = 0; i < dirs.n && config_is_broker(node->config); i++)
        add_dir(&r->numbers, dirs.v[i]);
    add_dir(&r->numbers, config_metadata_dir(node->config));
    r->probes[r->n_probes++].of = r;
    for (int i = 0; i < r->numbers.n_dirs; i++)
        r->probes[r->n_probes++] = (struct probe){.of = r, .dir = r->numbers.dirs[i]};
    pool_queue_init(&r->queue, node->pool, r->n_probes);
    return r;
}

void system_reader_stop(struct system_reader *r, struct msg *call)
{
    ASSERT(!r->call);
    r->call = call;
    r->awaited_since_ns = 0; /* the stop waits for every running probe */
    return_call_if_done(r);
}

void system_reader_drop(struct system_reader *r)
{
    if (r)
        heap_free(r->node->heap, r);
}
