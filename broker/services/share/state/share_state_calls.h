/* The client of the share coordinator, for partition leaders and the group coordinator. The share coordinator
 * stores the state of each "share partition", which is one partition as one share group sees it.
 *
 *       share_state_call_start() ─► a queue for each broker ─► Kafka's APIs 83 to 87 ─► coordinator
 *       done() ◄──────────────────────────────────────────────── response ◄──────────────────┘
 *
 * The coordinator leads the partition of __share_group_state that holds that state. That topic is
 * created if it is missing. Calls of one group and type that start in the same iteration of the event loop
 * share a request. A call is retried until its timeout if the coordinator can't be reached, is loading or has
 * moved, or doesn't know the topic yet. A limited number of calls are in flight, and users take turns.
 *
 * Loop:   any serving loop. `done` runs on the loop that started the call.
 * Memory: the call, its group id, its owner and its batches must stay valid until `done` or
 *         share_state_call_cancel().
 * Order:  `done` runs once, never inside a function of this header, and may free or restart the call. Calls
 *         may overtake each other, and a call that has failed or was cancelled may still take effect. That is
 *         safe, because within a state epoch the start offset never moves back, and a record that is finished
 *         stays finished.
 * Always: if a READ or a WRITE succeeds, even a WRITE that changes nothing, then no leader with a later epoch
 *         had read the state when the call started.
 * Kafka:  Kafka's share coordinator promises less. A late call may move the start offset back, and a deposed
 *         coordinator may respond to a READ. Records are then delivered again, but no record is lost.
 * Errors: E_COORDINATOR_NOT_AVAILABLE    the timeout has passed, or the broker stops
 *         E_FENCED_LEADER_EPOCH          READ, WRITE: a later leader has read the state
 *         E_FENCED_STATE_EPOCH           INITIALIZE, WRITE: the state has a later state epoch
 *         E_UNKNOWN_TOPIC_OR_PARTITION   the partition doesn't exist
 *         E_INVALID_REQUEST              READ, WRITE: the state isn't initialized, or has been deleted
 *         E_UNSUPPORTED_VERSION          only_to_weir is set, and the coordinator runs Kafka
 *         Any other error of the coordinator is passed on. */
#pragma once
#include "broker/node/node.h"
#include "broker/services/share/state/share_batch.h"

/* The kinds of call to the share coordinator. The comment of each kind says which fields of struct
 * share_state_call it sends and gets. */
enum share_state_call_type {
    SHARE_STATE_INITIALIZE, /* Sends state_epoch and start_offset. The coordinator forgets all batches. */
    SHARE_STATE_READ,       /* Sends leader_epoch. Gets state_epoch, start_offset and batches. */
    SHARE_STATE_WRITE,      /* Sends all fields, but only those batches that have changed. */
    SHARE_STATE_DELETE,     /* Deletes the state. Succeeds also if there is no state. */
    SHARE_STATE_SUMMARY,    /* Gets all fields except the batches. start_offset is -1 if there is no state. */
};

struct share_state_call {
    enum share_state_call_type type;
    uint64_t user; /* identifies the user; users take turns at sending calls (base/fairness/turns.h) */
    struct slice group_id;
    struct slice owner; /* for an INITIALIZE: the user in whose account the state counts; null if unknown */
    struct uuid topic_id;
    int32_t partition;
    int32_t timeout_ms; /* 0 stands for request.timeout.ms */
    bool only_to_weir;  /* fail the call if the coordinator runs Kafka, which would misunderstand it */
    void (*done)(struct share_state_call *c);
    /* The following fields are arguments or results, depending on `type`. */
    int32_t state_epoch;
    int32_t leader_epoch;
    /* -1 means that no start offset is chosen yet, so that share.auto.offset.reset applies. In a WRITE, -1
     * leaves the start offset unchanged. */
    int64_t start_offset;
    /* How many records from the start offset on are acknowledged or archived; -1 if unknown. */
    int32_t delivery_complete_count;
    /* The delivery states. The batches that a READ returns are sorted, don't overlap, and lie at or after the
     * start offset. They are valid only during `done`. */
    const struct share_batch *batches;
    int32_t batches_n;
    enum err err;
    struct slice error_message; /* the coordinator's message, if it sent one; valid only during `done` */
    /* private; NULL before the first start */
    struct pending_state_call *pending;
};

void share_state_call_start(struct serving_loop *owner, struct share_state_call *c);
/* Cancels a call: its `done` won't run, and the call may be freed at once. Does nothing if the call isn't
 * running. */
void share_state_call_cancel(struct share_state_call *c);

/* Creates the queues and connections for one serving loop's calls to share coordinators. Each serving loop
 * has one such object. */
struct share_state_calls *share_state_calls_new(struct serving_loop *owner);
/* Makes all current and future calls from this event loop to share coordinators fail. Completes `call`
 * (base/call.h) when the connections have closed. */
void share_state_calls_stop(struct share_state_calls *all, struct msg *call);
void share_state_calls_drop(struct share_state_calls *all); /* call it after the serving loop has stopped */
