#include "bucket/store/jobs.h"
#include <sys/param.h>

struct jobs {
    struct bucket_call *call;
    struct bucket_call pattern; /* of each worker's call */
    bucket_job_fn job;
    void *state;
    int n;
    atomic_int next;
    atomic_bool has_failed;
    enum err err;
};

static void work(void *arg, int worker)
{
    struct jobs *j = arg;
    struct bucket_call call = j->pattern;

    for (int i; !j->has_failed && (i = j->next++) < j->n;) {
        const enum err err = j->job(&call, j->state, i);

        if (err && !atomic_exchange(&j->has_failed, true))
            j->err = bucket_fail(j->call, err, "%s", call.why);
    }
}

enum err bucket_for_each(struct bucket_call *c, int n, bucket_job_fn job, void *state)
{
    struct jobs j = {.call = c, .pattern = *c, .job = job, .state = state, .n = n};

    j.pattern.run_at_once = NULL;
    if (c->run_at_once && n > 1)
        c->run_at_once(c->heap, work, &j, MIN(n, BUCKET_JOBS_AT_ONCE));
    else
        work(&j, 0);
    return j.err;
}
