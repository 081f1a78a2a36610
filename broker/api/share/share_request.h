/* Runs a ShareFetch or a ShareAcknowledge request (KIP-932). A ShareAcknowledge is treated as a ShareFetch
 * that fetches nothing. A request takes these steps:
 *
 * 1. It looks up and updates the member's share session.
 * 2. It begins an operation (share_operation.h) on each serving loop that owns some of its partitions.
 * 3. The loops acquire records one after the other, because all loops take from the request's one budget. If
 *    the request waits for records, this step repeats when a loop has new records, or when max.wait is over.
 * 4. It settles and ends the operations, closes the session if the request asks for that, and responds.
 *
 * Each request begins with another partition, so that no partition starves.
 *
 * Loop:   the request's loop.
 * Memory: from the request's arena. */
#pragma once
#include "broker/data/replica/scatter.h"
#include "broker/services/share/leader/share_operation.h"
#include "broker/services/share/leader/share_session.h"

struct share_part {
    /* Identifies the partition and its event loop. It has an error if the request's checks have already
     * refused the partition. */
    struct scatter_item item;
    struct share_ticket ticket;
    /* True if the request has acknowledgements for this partition, whether they are valid or not. */
    bool has_acks;
};

struct share_request {
    /* The handler sets the fields from here to `fill_response`, and zeroes the others. */
    struct request *r;
    /* The arguments for looking up and updating the member's share session. The request's handler sets all
     * fields but `added`. The partitions in `forgotten` needn't be sorted. */
    struct share_session_call session;
    bool renews;
    /* How much the request may fetch; with a budget of no records, it fetches nothing. */
    struct share_budget budget;
    /* How records are to be acquired (locked) for the member. The request's handler sets only `batch_size`
     * and `is_exact`. */
    struct acquisition terms;
    int32_t max_wait_ms;
    /* Called at the end to fill the response. q->session.err is the error of the whole request. */
    void (*fill_response)(struct share_request *q);

    /* The request's partitions. When fill_response() runs, they are sorted, and each partition appears
     * once. */
    VECTOR(struct share_part *) parts;

    /* private */
    struct scatter *scatter;
    /* The request's work on each event loop that owns some of its partitions, in the order in which those
     * loops acquire records. */
    VECTOR(struct loop_operation *) loops;
    int next_turn;
    struct timer timer;
    /* True while the request waits for a call to another event loop, and once the request is finishing. The
     * request then takes no further step on a timeout or on new records. */
    bool is_away;
    bool may_wait; /* true if the request may wait for records */
    /* True during the last turns in which the partitions' event loops acquire records, after which the
     * request waits no longer. */
    bool is_last_try;
    atomic_bool is_abandoned;
};

/* Makes the checks that come before all others in a request of a share group. Returns E_OK,
 * E_UNSUPPORTED_VERSION, E_INVALID_REQUEST or E_GROUP_AUTHORIZATION_FAILED. */
enum err share_request_check(const struct request *r, struct slice group_id, struct slice member_id);
/* Adds a partition that the request names. Returns an array for the partition's `n_acks` batches of
 * acknowledgements, which the caller fills. */
struct ack_batch *share_request_add(struct share_request *q, struct uuid topic_id, int32_t index,
                                    int32_t n_acks);
void share_request_run(struct share_request *q); /* Runs the request, and sends the response at the end. */
