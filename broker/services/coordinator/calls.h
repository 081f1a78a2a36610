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
    /* The handler may change `common`, `release_frame` and `run` before it adds a call. `common` is the
     * template for each call's step_request, and has the client's API, version and client id. */
    struct step_request common;
    /* Set it if the coordinator copies what it needs; a call that waits then frees the request's bytes. */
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
    struct shard *shard;      /* set on the serving loop */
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
/* Sends the calls that were added. May be called again once done() has run. */
void coordinator_calls_send(struct coordinator_calls *calls);
/* Adds and sends the calls of a request that names `n` keys, without blocking the loop. add() runs for each
 * index through request_for_each(), and gets `calls` as its state. */
void coordinator_calls_send_each(struct coordinator_calls *calls, int32_t n, element_fn add);

/* Iterates over the calls that were sent. */
#define coordinator_calls_each(call, calls)                                                                  \
    for (struct coordinator_call *call = coordinator_calls_next(calls, NULL); call;                          \
         call = coordinator_calls_next(calls, call))
struct coordinator_call *coordinator_calls_next(const struct coordinator_calls *calls,
                                                const struct coordinator_call *after);

/* ---- On the call's serving loop ---- */

/* Passes the call to the coordinator of its partition, which decides the call and returns it to the request's
 * loop. */
void coordinator_call_decide(struct coordinator_call *call);
/* Checks the ACLs for the call's client, like may() in request.h, but on the coordinator's loop. may() can't
 * be used there, because may() reads the metadata image of the request's loop. */
bool coordinator_call_may(const struct coordinator_call *call, enum acl_operation op, enum acl_resource type,
                          struct slice name);
/* Returns the call to the request's loop, which may free the call at once. If `err` is an error, it replaces
 * the response. */
void coordinator_call_return(struct coordinator_call *call, enum err err);
/* Counts the work that the coordinator's loop has done for this call against the client's request time quota.
 * `before_ns` is the value of loop_spent() before that work. Call it on the coordinator's loop. */
void coordinator_call_use_quota(const struct coordinator_call *call, int64_t before_ns);
