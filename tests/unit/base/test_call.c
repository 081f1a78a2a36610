#include "base/call.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

enum { LOOPS = 3 };

struct worker {
    struct loop *loop;
    int steps;
};

struct calls {
    struct io *io;
    struct loop *caller;
    struct worker workers[LOOPS];
    int n; /* number of workers that are called */
    struct msg call;
    int returns, steps_at_return;
};

/* loop_now() asserts that the caller runs on that loop. */
static void work(struct msg *call)
{
    struct worker *w = call_arg(call);

    (void)loop_now(w->loop);
    if (++w->steps < 2)
        loop_post(w->loop, call, work);
    else
        loop_return(call);
}

static void returned(struct msg *call)
{
    struct calls *c = container_of(call, struct calls, call);

    (void)loop_now(c->caller);
    c->returns++;
    for (int i = 0; i < LOOPS; i++)
        c->steps_at_return += c->workers[i].steps;
}

static void call_workers(struct loop *loop, void *arg)
{
    struct calls *c = arg;
    struct call_group *g = call_group_new(io_heap(c->io), loop, call_begin(loop, &c->call, returned));

    c->caller = loop;
    for (int i = 0; i < c->n; i++) {
        c->workers[i].loop = loop_start(c->io, LOOP_DISK, "worker");
        loop_post(c->workers[i].loop, call_group_add(g, &c->workers[i]), work);
    }
    call_group_close(g);
    CHECK_EQ(c->returns, 0);
}

/* An event loop sends a group of asynchronous calls to other loops. The group's callback runs once, on the calling loop, after all calls
 * have finished, even if the group is empty. */
TEST(call, group_of_calls_completes_once_after_all_calls)
{
    for (int n = 0; n <= LOOPS; n++) {
        struct sim *s = sim_new(1);
        struct calls c = {.io = sim_node(s, 1), .n = n};

        CHECK(sim_call(s, c.io, LOOP_DISK, call_workers, &c));
        (void)sim_run(s, NULL, NULL, NS_PER_S);
        CHECK(c.returns == 1 && c.steps_at_return == 2 * n);
        sim_drop(s);
    }
}
