/* Asynchronous calls between event loops. The calling loop (`here`) has another loop (`there`) run the
 * function `work`. When the work is finished, the function `done` runs on the calling loop.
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
 * To "return" a call means to complete the call with loop_return(). Every call is returned exactly once, by
 * `work` or by an operation that `work` has started. Until then, the call may continue in further steps, on
 * the same loop or on another loop: loop_post(loop, call, next_step). Some functions take a parameter
 * `call` and finish later, such as a function that stops a component. Such a function returns the call when
 * its work has finished.
 *
 * Memory: the message, and the struct that embeds the message, must stay valid until `done` runs. */
#pragma once
#include "base/io.h"

/* Prepares `call` as the completion handle for an asynchronous function, as in part_stop(part,
 * call_begin(…)). Nothing is posted yet. When that function has finished and calls loop_return(), `done` runs
 * on the event loop `here`. Returns `call`. */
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

/* Completes the call: the call's `done` function will run on the caller's loop. The caller may free the call
 * at any time from now on. */
static inline void loop_return(struct msg *call)
{
    loop_post(call->caller, call, call->done);
}

/* A call group makes several calls at once, and waits for all of them. The outer `call` is completed when
 * every call of the group has been completed. A group without calls completes the outer call too.
 *
 *     struct call_group *g = call_group_new(heap, here, call);
 *
 *     for (int i = 0; i < n; i++)
 *         loop_post(disks[i]->loop, call_group_add(g, disks[i]), work);  // work() finds its disk by call_arg()
 *     call_group_close(g);
 *
 * Loop:   call the three call_group functions on the loop `here`, within one callback.
 * Memory: the group frees itself and the calls that were added to it. */
struct call_group;
struct call_group *call_group_new(struct heap *heap, struct loop *here, struct msg *call);
struct msg *call_group_add(struct call_group *g, void *arg);
void call_group_close(struct call_group *g);
void *call_arg(struct msg *call); /* Returns the `arg` that was passed to call_group_add() for this call. */
