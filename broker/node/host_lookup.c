#include "broker/node/host_lookup.h"
#include "base/call.h"
#include "base/trace.h"

struct lookup_thread {
    struct lookup_thread *next; /* in the list of idle threads */
    struct loop *loop;
};

static void run_slow_work(struct msg *msg);
static void work_done(struct msg *msg);

static void on_no_thread_for_work(struct msg *msg)
{
    struct slow_work *w = container_of(msg, struct slow_work, msg);

    w->done(w);
}

/* Returns an idle thread or starts a new one. NULL: no thread could be started. */
static struct lookup_thread *thread_take(struct host_lookups *threads)
{
    struct lookup_thread *t = threads->idle;
    struct loop *loop;

    if (t) {
        threads->idle = t->next;
        return t;
    }
    loop = loop_try_start(threads->io, "names");
    if (!loop && !threads->starved)
        TRACE(threads->io, thread_not_started);
    threads->starved = !loop;
    if (!loop)
        return NULL;
    t = heap_alloc(io_heap(threads->io), sizeof(*t));
    t->loop = loop;
    return t;
}

static void work_begin(struct host_lookups *threads, struct slow_work *w)
{
    struct lookup_thread *t = thread_take(threads);

    w->no_thread = !t;
    if (!t) {
        loop_post(threads->net, &w->msg, on_no_thread_for_work);
        return;
    }
    threads->n++;
    w->thread = t;
    loop_call(threads->net, t->loop, &w->msg, run_slow_work, work_done);
}

static void work_done(struct msg *msg)
{
    struct slow_work *w = container_of(msg, struct slow_work, msg), *next;
    struct host_lookups *threads = w->threads;

    w->thread->next = threads->idle;
    threads->idle = w->thread;
    threads->n--;
    next = threads->first;
    if (next) {
        threads->first = next->next;
        work_begin(threads, next);
    }
    w->done(w); /* may free w */
}

static void run_slow_work(struct msg *msg)
{
    struct slow_work *w = container_of(msg, struct slow_work, msg);

    w->run(w);
    loop_return(msg);
}

void slow_work_start(struct host_lookups *threads, struct slow_work *w)
{
    w->threads = threads;
    w->next = NULL;
    if (threads->max == 0 || threads->n < threads->max) {
        work_begin(threads, w);
        return;
    }
    if (threads->first)
        threads->last->next = w;
    else
        threads->first = w;
    threads->last = w;
}

static void lookup_done(struct slow_work *w)
{
    struct lookup *l = container_of(w, struct lookup, work);

    if (w->no_thread)
        l->err = E_TIMEOUT; /* as if the name server didn't respond */
    l->done(l);
}

static void resolve_host(struct slow_work *w)
{
    struct lookup *l = container_of(w, struct lookup, work);

    l->err = addr_resolve(w->threads->io, l->host, l->port, l->v, l->max, &l->n);
}

void host_lookup_start(struct host_lookups *lookups, struct lookup *l)
{
    l->n = 0;
    l->work = (struct slow_work){.run = resolve_host, .done = lookup_done};
    slow_work_start(lookups, &l->work);
}

void host_lookup_stop(struct host_lookups *lookups)
{
    struct lookup_thread *t;

    while ((t = lookups->idle)) {
        lookups->idle = t->next;
        loop_stop(t->loop, NULL);
        heap_free(io_heap(lookups->io), t);
    }
}
