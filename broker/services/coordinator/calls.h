/* Takes a client's request to the event loops of its coordinators on this broker, and brings the responses
 * back. A request becomes one "call" for each group or transactional id that the request names. A
 * coordinator's "core" is the code that decides the call (step/step.h).
 *
 *       request's loop       coordinator_calls_new(), coordinator_calls_add() for each key, coordinator_calls_send()
 *       coordinator's loop   coordinator_call_decide(): the core decides
 *                            coordinator_finish_step(): append, apply, wait for the high watermark
 *                            coordinator_call_return(), at once or minutes later
 *       request's loop       done(), when all calls have returned
 *
 * Memory: from the request's arena. `in` and `out` of a call must stay valid, and belong to the coordinator,
 *         until done(). What the coordinator puts into `out` lasts as long as the request.
 * Order:  done() runs once for each coordinator_calls_send(), and never inside that function. A request that
 *         has exceeded its memory limit fails without done().
 * Always: a call's `out` gets the result or an error, even if this broker isn't the coordinator. */
#pragma once
#include "broker/data/replica/scatter.h"
#include "broker/services/coordinator/coordinator.h"

/* All calls that one request makes to coordinators: one for each group or transactional id. */
struct coordinator_calls {
    struct request *from;
    const struct coordinator_kind *kind;
    /* `common` is the template for the step_request of each call to a coordinator, and has the client's API,
     * version and client id. The request's handler may change `common`, `release_frame` and `run` before it
     * adds a call. */
    struct step_request common;
    /* If true, the request's received bytes are freed early when a call has to wait. Set this only if the
     * coordinator copies all that it needs from the request. */
    bool release_frame;
    /* The function that runs first when a call arrives on the coordinator's loop. The default is
     * coordinator_call_decide(). */
    void (*run)(struct coordinator_call *call);
    /* private */
    struct scatter *scatter;
    struct frame_release release;
    void (*done)(struct request *r);
};

struct coordinator_call {
    struct coordinator_calls *calls;
    struct scatter_item item; /* addresses the coordinator's partition of its internal topic */
    /* The request's work on the coordinator's event loop (scatter.h); set on that loop. */
    struct shard *shard;
    struct step_request request;
    struct coordinator_wait wait;
    struct shard_turn next_step; /* schedules the call's next step, in a long listing or after a wait */
};

/* ---- On the request's loop ---- */

struct coordinator_calls *coordinator_calls_new(struct request *r, const struct coordinator_kind *kind,
                                                void (*done)(struct request *r));
/* Adds a call to the coordinator of `key`, such as a group id. The header of that coordinator, such as
 * group/group.h, gives the types of `in` and `out`. */
struct coordinator_call *coordinator_calls_add(struct coordinator_calls *calls, struct slice key,
                                               const void *in, void *out);
/* Like coordinator_calls_add(), for the coordinator of partition `p` of the internal topic. `p` is NULL if
 * that topic doesn't exist. */
struct coordinator_call *coordinator_calls_add_at(struct coordinator_calls *calls,
                                                  const struct image_partition *p, const void *in, void *out);
/* Adds one call for each coordinator of this kind on this broker, that is, for each partition of the internal
 * topic that this broker leads. Each call gets its own response. */
void coordinator_calls_add_all(struct coordinator_calls *calls, const void *in);
/* Refuses one key without calling its coordinator: puts `err` into `out`, in the place where the coordinator
 * would put it. */
void coordinator_calls_refuse(const struct coordinator_calls *calls, const void *in, void *out, enum err err);
/* Sends each added call to the event loop of its coordinator. done() runs when all calls have returned. This
 * function may be called again once done() has run. */
void coordinator_calls_send(struct coordinator_calls *calls);
/* Adds and sends the calls to coordinators for a request that names `n` keys, such as group ids, without
 * blocking the event loop. add() runs for each index through request_for_each(), and gets `calls` as its
 * state. */
void coordinator_calls_send_each(struct coordinator_calls *calls, int32_t n, element_fn add);

/* Iterates over the calls that were sent. */
#define coordinator_calls_each(call, calls)                                                                  \
    for (struct coordinator_call *call = coordinator_calls_next(calls, NULL); call;                          \
         call = coordinator_calls_next(calls, call))
struct coordinator_call *coordinator_calls_next(const struct coordinator_calls *calls,
                                                const struct coordinator_call *after);

/* ---- On the call's serving loop ---- */

/* Passes the call (one group's or transactional id's part of a request) to the coordinator of its partition.
 * The coordinator decides the call, and returns it to the request's event loop. */
void coordinator_call_decide(struct coordinator_call *call);
/* Checks the ACLs for the call's client, like may() in request.h, but on the coordinator's loop. may() can't
 * be used there, because may() reads the metadata image of the request's loop. */
bool coordinator_call_may(const struct coordinator_call *call, enum acl_operation op, enum acl_resource type,
                          struct slice name);
/* Ends a call to a coordinator, and hands the call back to the request's event loop, which may free the call
 * at once. If `err` is an error, that error replaces the call's response. */
void coordinator_call_return(struct coordinator_call *call, enum err err);
/* Counts the work that the coordinator's loop has done for this call against the client's request time quota.
 * `before_ns` is the value of loop_spent() before that work. Call it on the coordinator's loop. */
void coordinator_call_use_quota(const struct coordinator_call *call, int64_t before_ns);
