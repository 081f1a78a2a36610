/* Takes a request to its coordinators and brings the responses back. A request becomes one call for each group or transactional id
 * that it names.
 *
 *     request's loop       coordinator_calls_new(), coordinator_calls_add() for each key, coordinator_calls_send()
 *     coordinator's loop   coordinator_call_decide(): the core decides
 *                          coordinator_finish_step(): append, apply, wait for the high watermark
 *                          coordinator_call_return(), at once or minutes later
 *     request's loop       done(), when all calls have returned
 *
 * Memory: from the request's arena. `in` and `out` of a call are lent until done(); what the coordinator puts into `out` lasts as
 *         long as the request.
 * Order:  done() runs once for each coordinator_calls_send(), and never inside it. A request that has exceeded its memory fails
 *         without done().
 * Always: a call's `out` has its result or its error, even if this broker isn't the coordinator. */
#pragma once
#include "broker/data/replica/scatter.h"
#include "broker/services/coordinator/coordinator.h"

/* The calls of one request. */
struct coordinator_calls {
    struct request *from;
    const struct coordinator_kind *kind;
    /* The handler may change these three before it adds a call.
     * `common` is the template of each call's request, with the client's API, version and id. */
    struct step_request common;
    bool release_frame; /* the core copies what it needs, so a waiting call frees the request's bytes */
    /* The first step on the serving loop: coordinator_call_decide(). */
    void (*run)(struct coordinator_call *call);
    /* private */
    struct scatter *scatter;
    struct frame_release release;
    void (*done)(struct request *r);
};

struct coordinator_call {
    struct coordinator_calls *calls;
    struct scatter_item item; /* the partition of the kind's topic */
    struct shard *shard;      /* set on the serving loop */
    struct step_request request;
    struct coordinator_wait wait;
    struct shard_turn next_step; /* of a listing, or after a wait */
};

/* ---- On the request's loop ---- */

struct coordinator_calls *coordinator_calls_new(struct request *r, const struct coordinator_kind *kind,
                                                void (*done)(struct request *r));
/* Adds a call for the coordinator of `key`. The core's header says what `in` and `out` are. */
struct coordinator_call *coordinator_calls_add(struct coordinator_calls *calls, struct slice key,
                                               const void *in, void *out);
/* The same for a partition of the kind's topic. NULL: that topic doesn't exist. */
struct coordinator_call *coordinator_calls_add_at(struct coordinator_calls *calls,
                                                  const struct image_partition *p, const void *in, void *out);
/* Adds a call with a response of its own for every partition of the kind's topic that this broker leads. */
void coordinator_calls_add_all(struct coordinator_calls *calls, const void *in);
/* Instead of a call: puts an error into `out`, where the coordinator would put it. */
void coordinator_calls_refuse(const struct coordinator_calls *calls, const void *in, void *out, enum err err);
void coordinator_calls_send(struct coordinator_calls *calls); /* may be called again once done() has run */
/* For a request that names n keys: runs add() for each by request_for_each(), with `calls` as the state. Then it sends the calls. */
void coordinator_calls_send_each(struct coordinator_calls *calls, int32_t n, element_fn add);

/* Iterates over the calls that were sent. */
#define coordinator_calls_each(call, calls)                                                                  \
    for (struct coordinator_call *call = coordinator_calls_next(calls, NULL); call;                          \
         call = coordinator_calls_next(calls, call))
struct coordinator_call *coordinator_calls_next(const struct coordinator_calls *calls,
                                                const struct coordinator_call *after);

/* ---- On the call's serving loop ---- */

/* Passes the call to the partition's coordinator, which decides and returns it. */
void coordinator_call_decide(struct coordinator_call *call);
/* As may(), which can't be used here, because it reads the image of the request's loop. */
bool coordinator_call_may(const struct coordinator_call *call, enum acl_operation op, enum acl_resource type,
                          struct slice name);
/* Returns the call to its request's loop, which may free it at once. An error replaces the response. */
void coordinator_call_return(struct coordinator_call *call, enum err err);
/* On the coordinator's loop: counts the time since loop_spent() was `before_ns` against the client's quota. */
void coordinator_call_use_quota(const struct coordinator_call *call, int64_t before_ns);
