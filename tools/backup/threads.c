#include "base/system/threads.h"
#include "tools/backup/threads.h"
#include <pthread.h>

struct job {
    pthread_t thread;
    bool has_thread;
    void (*work)(void *state, int i);
    void *state;
    int i;
};

static void *run_job(void *arg)
{
    const struct job *job = arg;

    job->work(job->state, job->i);
    return NULL;
}

void threads_run_at_once(struct heap *heap, void (*work)(void *state, int i), void *state, int n)
{
    struct job *jobs = heap_array(heap, struct job, n);

    for (int i = 0; i < n; i++) {
        jobs[i] = (struct job){.work = work, .state = state, .i = i};
        jobs[i].has_thread = i > 0 && system_start_thread(&jobs[i].thread, run_job, &jobs[i]) == 0;
    }
    for (int i = 0; i < n; i++)
        if (jobs[i].has_thread)
            pthread_join(jobs[i].thread, NULL);
        else
            run_job(&jobs[i]);
    heap_free(heap, jobs);
}
