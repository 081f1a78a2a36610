/* Calls between loops: run `work` there, then `done` here.
 *
 *     loop_call(here, owner, &job->call, job_find, job_done);        // on `here`
 *
 *     static void job_find(struct msg *call)                         // on `owner`
 *     {
 *         struct job *job = container_of(call, struct job, call);
 *
 *         job->err = partition_find(…);
 *         loop_return(call);                                         // job_done() runs on `here`
 *     }
 *
 * Every call is returned exactly once, by `work` or by whatever it has started. Until then it may go on in further steps, on
 * the same loop or on another one: loop_post(loop, call, next_step). A function that takes a `struct msg *call` and finishes
 * later, such as stopping a component, returns that call when it has finished.
 *
 * Memory: the message and the struct around it must stay valid until `done`. */
#pragma once
#include "base/io.h"

/* Prepares a call that is handed to a function instead of a loop: part_stop(part, call_begin(…)). Returns `call`. */
static inline struct msg *call_begin(struct loop *here, struct msg *call, msg_fn done)
{
    call->caller = here;
    call->done = done;
    return call;
}

static inline void loop_call(struct loop *here, struct loop *there, struct msg *call, msg_fn work,
                             msg_fn done)
{
    loop_post(there, call_begin(here, call, done), work);
}

/* Completes the call: its `done` runs on the caller's loop, which may free the call at any time from now on. */
static inline void loop_return(struct msg *call)
{
    loop_post(call->caller, call, call->done);
}

/* Makes several calls at once. `call` is returned when all of them have returned, even if there are none.
 *
 *     struct call_group *g = call_group_new(heap, here, call);
 *
 *     for (int i = 0; i < n; i++)
 *         loop_post(disks[i]->loop, call_group_add(g, disks[i]), work);  // work() finds its disk by call_arg()
 *     call_group_close(g);
 *
 * Loop: the three call_group functions run on `here`, within one callback. The group frees itself and its calls. */
struct call_group;
struct call_group *call_group_new(struct heap *heap, struct loop *here, struct msg *call);
struct msg *call_group_add(struct call_group *g, void *arg);
void call_group_close(struct call_group *g);
void *call_arg(struct msg *call); /* the `arg` that was passed to call_group_add() */
