/* What ShareFetch and ShareAcknowledge have in common. A ShareAcknowledge is a ShareFetch that fetches nothing.
 *
 *     use the session ─► begin an operation on each loop ─► take turns ─► settle and end the operations ─► (close the session) ─► respond
 *                        that owns some partitions      ▲     │
 *                                                       └─────┘ a loop offers records, or max.wait is over
 *
 * The loops acquire records in turns, because all take from one budget. The first partition changes with each request, so that none starves.
 * Loop: the request's. Memory: the request's arena. */
#pragma once
#include "broker/data/replica/scatter.h"
#include "broker/services/share/leader/share_operation.h"
#include "broker/services/share/leader/share_session.h"

struct share_part {
    struct scatter_item item; /* with an error if it was refused on the request's loop */
    struct share_ticket ticket;
    bool has_acks; /* valid or not */
};

struct share_request {
    /* Set by the handler, which zeroes the rest. */
    struct request *r;
    struct share_session_call session; /* all arguments but `added`; `forgotten` in any order */
    bool renews;
    struct share_budget budget; /* no records: it fetches nothing */
    struct acquisition terms;   /* batch_size and is_exact */
    int32_t max_wait_ms;
    void (*fill_response)(struct share_request *q); /* session.err is the error of the whole request */

    VECTOR(struct share_part *) parts; /* in fill_response(): sorted, each partition once */

    /* private */
    struct scatter *scatter;
    VECTOR(struct loop_operation *) loops; /* in the order of their turns */
    int next_turn;
    struct timer timer;
    bool is_away;     /* a call to another loop hasn't returned, or the operations are over */
    bool may_wait;    /* for records */
    bool is_last_try; /* these turns are the last */
    atomic_bool is_abandoned;
};

/* The checks that precede all others. E_UNSUPPORTED_VERSION, E_INVALID_REQUEST, E_GROUP_AUTHORIZATION_FAILED */
enum err share_request_check(const struct request *r, struct slice group_id, struct slice member_id);
/* Adds a partition that the request names, and returns room for its n_acks acknowledgements. */
struct ack_batch *share_request_add(struct share_request *q, struct uuid topic_id, int32_t index,
                                    int32_t n_acks);
void share_request_run(struct share_request *q); /* ends with the response */
