/* Calls the share coordinator, which stores the state of each share partition: one partition as one share group sees it.
 *
 *     share_state_call_start() ─► a queue for each broker ─► Kafka's APIs 83 to 87 ─► coordinator
 *     done() ◄──────────────────────────────────────────────── response ◄──────────────────┘
 *
 * The coordinator is the leader of the key's partition of __share_group_state. That topic is created if it is missing. Calls of one group
 * and type that start in the same turn of the loop share a request. A call is retried until its timeout if the coordinator can't be
 * reached, is loading or has moved, or doesn't know the topic yet. A limited number of calls are in flight, and users take turns.
 *
 * Loop:   any serving loop. `done` runs there.
 * Memory: the call, its group id, its owner and its batches are lent until `done` or share_state_call_cancel().
 * Order:  `done` runs once, never inside a function of this header, and may free or restart the call. Calls may overtake each other, and a
 *         call that has failed or was cancelled may still take effect. That is safe: within a state epoch the start offset never moves
 *         back, and a record that is finished stays finished.
 * Always: if a READ or a WRITE succeeds, even a WRITE that changes nothing, then no leader with a later epoch had read the state when the
 *         call started.
 * Kafka:  its coordinator promises less. A late call may move the start offset back, and a deposed coordinator may respond to a READ.
 *         Records are then delivered again, but none is lost.
 * Errors: E_COORDINATOR_NOT_AVAILABLE    the timeout has passed, or the broker stops
 *         E_FENCED_LEADER_EPOCH          READ, WRITE: a later leader has read the state
 *         E_FENCED_STATE_EPOCH           INITIALIZE, WRITE: the state has a later state epoch
 *         E_UNKNOWN_TOPIC_OR_PARTITION   the partition doesn't exist
 *         E_INVALID_REQUEST              READ, WRITE: the state isn't initialized, or has been deleted
 *         E_UNSUPPORTED_VERSION          only_to_weir, and the coordinator runs Kafka
 *         Any other error of the coordinator is passed on. */
#pragma once
#include "broker/node/node.h"
#include "broker/services/share/state/share_batch.h"

/*                          sends                                      gets */
enum share_state_call_type {
    SHARE_STATE_INITIALIZE, /* state_epoch, start_offset. Forgets all batches. */
    SHARE_STATE_READ,       /* leader_epoch                            state_epoch, start_offset, batches */
    SHARE_STATE_WRITE,      /* everything, but only the batches that have changed */
    SHARE_STATE_DELETE,     /* Succeeds also if there is no state. */
    SHARE_STATE_SUMMARY, /*                                         all but batches; start_offset -1 without state */
};

struct share_state_call {
    enum share_state_call_type type;
    uint64_t user; /* whose turn it takes (base/fairness/turns.h) */
    struct slice group_id;
    struct slice owner; /* of an INITIALIZE: the user who pays for the state; null: unknown */
    struct uuid topic_id;
    int32_t partition;
    int32_t timeout_ms; /* 0: request.timeout.ms */
    bool only_to_weir;  /* Kafka would misunderstand it */
    void (*done)(struct share_state_call *c);
    /* Arguments or results, depending on the type. */
    int32_t state_epoch;
    int32_t leader_epoch;
    int64_t start_offset; /* -1: not chosen yet, so share.auto.offset.reset applies; in a WRITE: unchanged */
    int32_t delivery_complete_count; /* finished records from the start offset on; -1: unknown */
    /* Those of a READ are sorted, don't overlap, lie at or after the start offset, and are valid only during `done`. */
    const struct share_batch *batches;
    int32_t batches_n;
    enum err err;
    struct slice error_message; /* the coordinator's, if it sent one; valid only during `done` */
    /* private; NULL before the first start */
    struct pending_state_call *pending;
};

void share_state_call_start(struct serving_loop *owner, struct share_state_call *c);
/* `done` won't run, and the call may be freed at once. Does nothing if the call isn't running. */
void share_state_call_cancel(struct share_state_call *c);

/* One for each serving loop. */
struct share_state_calls *share_state_calls_new(struct serving_loop *owner);
/* Fails all current and future calls, and returns `call` when the connections have closed. */
void share_state_calls_stop(struct share_state_calls *all, struct msg *call);
void share_state_calls_drop(struct share_state_calls *all); /* after its loop has stopped */
