/* The runtime that all coordinators share: those for groups, transactions, share groups' state, and schemas.
 * A coordinator builds its state from the records of one partition of an internal topic, on the broker that
 * leads the partition.
 *
 * Each kind of coordinator has a "core", which has the state and decides requests, but does no I/O. A "step"
 * is one call of the core (step/step.h). This runtime loads the partition, runs the core's steps, appends
 * their records, waits for the high watermark, keeps the timer, and unloads. Handlers send their requests
 * through calls.h.
 *
 *                led here                read to its end
 *       (none) ────────────► LOADING ──────────────────────► ACTIVE
 *                             │ ▲  └──── can't be decoded ─► FAILED
 *          the log is damaged ▼ │ it is repaired               │
 *                            DAMAGED ◄─────────────────────────┘ from either: an unverified log is corrected
 *
 * In every state, the coordinator ends when the partition gets another leader or leader epoch, the topic is
 * deleted, or the broker stops. The exception is an ACTIVE coordinator whose broker also leads in the next
 * epoch: that coordinator continues.
 *
 * Loop:   the serving loop of the partition.
 * Order:  a response waits until the records appended so far have committed, even if the request only reads.
 *         A refusal may be sent at once (step/step.h). Nothing is ever undone. When leadership is lost, the
 *         whole state is dropped.
 * Always: 1. the core's state is the result of all records below `end`. As in Kafka, records that an admin
 *            client has produced to the partition since it was loaded don't count
 *         2. only an ACTIVE coordinator decides requests */
#pragma once
#include "broker/data/replica/partitions.h"
#include "broker/services/step/step.h"
#include "log/producers/marker.h"

struct coordinator;
struct coordinator_call;

/* ---- The table of kinds ---- */

struct coordinator_kind {
    const char *topic;
    enum config_id load_buffer_size; /* the setting that says how much of the log is read at once */
    /* The setting that says how long a change may take to reach all in-sync replicas. */
    enum config_id commit_timeout;
    /* Returns the compression of the coordinator's batches; NULL for no compression. */
    enum codec (*codec)(const struct config *c);
    enum state_kind memory; /* which memory limit is reported when a request is refused for lack of memory */

    /* Returns whether this partition of the topic gets a coordinator. If this pointer is NULL, every
     * partition gets one. */
    bool (*runs_for)(const struct config *c, int32_t partition);

    /* The following functions are the "core": the state and logic of one partition's coordinator, without
     * I/O. A core that only responds to requests needs no loaded(), due() and tick(). */
    /* Creates the empty state (the "core") of one partition's coordinator. The seed is for the core's hash
     * maps. */
    void *(*open)(struct coordinator *c, uint64_t seed);
    /* Applies the next record of the log to the coordinator's state. For a tombstone, value.p is NULL.
     * `owner` is the user whom the record names as the owner of its group, transactional id or other item
     * (step/owner.h). If this returns an error, the record is skipped. */
    enum err (*replay)(void *core, struct slice key, struct slice value, struct slice owner);
    /* Called when the whole log is replayed. Requests may follow. */
    void (*loaded)(void *core, struct step_time now, struct step_effects *fx);
    void (*request)(void *core, struct step_request *r, struct step_time now, struct step_effects *fx);
    int64_t (*due)(const void *core); /* returns when tick() next has work, or INT64_MAX for never */
    void (*tick)(void *core, struct step_time now, struct step_effects *fx);
    /* Tells the coordinator the result of appending the records that its last request or tick has produced.
     * With E_OK the records are in the log, and the coordinator must now apply them to its state. Not called
     * if there were no records. */
    void (*appended)(void *core, struct step_effects *fx, enum err err, struct step_time now);
    /* Puts an error into the request's response. May run on any loop. */
    void (*refuse)(struct step_request *r, enum err err);
    /* Refuses the waiting requests with `err`, and frees the coordinator's state, `core`. */
    void (*close)(void *core, enum err err, struct step_effects *fx);

    /* All remaining members are optional. replay_pending() and transaction_ended() are for topics that
     * transactions write to. replay_pending() applies a record that takes effect only when its transaction
     * commits. transaction_ended() applies the transaction's commit or abort marker. */
    enum err (*replay_pending)(void *core, int64_t producer_id, struct slice key, struct slice value,
                               struct slice owner);
    void (*transaction_ended)(void *core, int64_t producer_id, bool commit);

    /* The following hooks are for work that needs I/O, which a coordinator's decision logic (its "core")
     * can't do. shared_new() creates the state for that work. All coordinators of this kind on one serving
     * loop share that state. */
    void *(*shared_new)(struct serving_loop *owner);
    /* Called when the loop has a new metadata image. */
    void (*adopted)(void *shared, const struct published *old, const struct published *now);
    /* Runs before the coordinator decides a request, and may postpone the request. Returns true if the hook
     * has taken over `call`, which carries the request. The hook must then run or refuse the call later
     * (calls.h). */
    bool (*defer)(struct coordinator *c, struct coordinator_call *call);
    /* Runs after a request is decided, while its records are in c->fx. */
    void (*decided)(struct coordinator *c, const struct coordinator_call *call);
    /* Starts a task: work with I/O, such as sending transaction markers, that the coordinator has requested
     * in step_effects.tasks. `task` is valid only during this call. */
    void (*start_task)(struct coordinator *c, const void *task);
    /* Cancels the work that start_task() has started; called before close(). */
    void (*cancel_tasks)(struct coordinator *c);
    /* Stops the work that the coordinators of this kind share, after all of them are closed. Must complete
     * `call` (base/call.h) when that work has stopped. */
    void (*stop)(void *shared, struct msg *call);
    void (*shared_drop)(void *shared);
};

extern const struct coordinator_kind group_coordinator, transaction_coordinator, share_coordinator,
    registry_coordinator;

/* coordinator_kind_by_key_type() finds a kind of coordinator by its key type in FindCoordinator, and
 * coordinator_kind_by_topic() by its internal topic. Both return NULL unless FindCoordinator knows that
 * kind. */
const struct coordinator_kind *coordinator_kind_by_key_type(int8_t key_type);
const struct coordinator_kind *coordinator_kind_by_topic(struct slice topic);
/* Returns the partition of the kind's internal topic whose leader is the coordinator of `key`, such as a
 * group id. Returns NULL if that topic doesn't exist. Any loop may call it. */
const struct image_partition *coordinator_partition(const struct image *image,
                                                    const struct coordinator_kind *kind, struct slice key);

/* ---- All coordinators of a serving loop ---- */

struct coordinators *coordinators_new(struct serving_loop *owner);
/* Starts and stops coordinators for a new metadata image. Call it after partitions_on_new_image(). */
void coordinators_on_new_image(struct coordinators *all, const struct published *old,
                               const struct published *now);
/* Stops all coordinators of the event loop, drops their state, and then completes `call` (base/call.h).
 * Waiting requests, and all later requests, get NOT_COORDINATOR. The event loops of those requests must keep
 * running until `call` is completed. */
void coordinators_stop(struct coordinators *all, struct msg *call);
void coordinators_drop(struct coordinators *all); /* call it after the serving loop has stopped */
void *coordinators_shared(struct serving_loop *owner, const struct coordinator_kind *kind);

/* ---- The coordinator of one partition ---- */

enum coordinator_phase { COORDINATOR_LOADING, COORDINATOR_ACTIVE, COORDINATOR_DAMAGED, COORDINATOR_FAILED };

struct coordinator {
    const struct coordinator_kind *kind;
    struct serving_loop *owner;
    /* The state that this loop's coordinators of one kind share; from kind->shared_new(). */
    void *shared;
    /* The coordinator's state, from kind->open(); NULL if the phase is DAMAGED or FAILED. */
    void *core;
    /* Collects the records and responses of the current request or tick; empty in between. */
    struct step_effects *fx;
    struct uuid topic_id;
    int32_t partition;
    int32_t leader_epoch;
    int64_t end;     /* the offset after the last record that the coordinator has applied to its state */
    bool is_resumed; /* the current load was started by coordinator_resume_loading() */
    /* private */
    struct coordinator_set *set;
    struct list link; /* coordinator_set.list */
    enum coordinator_phase phase;
    struct timer timer; /* for kind->tick() */
    int32_t skipped;    /* records that were skipped because of an error */
    int64_t began_ns;
    int64_t not_before_ns; /* after an error, loading waits until then */
    /* A repair may still change the log, so the log is checked for corrections every second. */
    bool may_be_corrected;
    /* How often a repair had corrected the log at the last check (partition_corrections()). */
    uint32_t corrections;
    bool preparing; /* the thread pool is opening the partition's log */
};

/* Finds the active coordinator of a partition. Returns E_NOT_COORDINATOR if this node doesn't lead the
 * partition, or can't read it. Returns E_COORDINATOR_LOAD_IN_PROGRESS while the partition is being loaded. */
enum err coordinator_find(struct serving_loop *owner, const struct coordinator_kind *kind, int32_t partition,
                          struct coordinator **out);
/* Iterates over the loop's coordinators of that kind that are loading or active. Damaged and failed
 * coordinators are skipped, because they have no state. */
#define coordinators_each(c, owner, kind)                                                                    \
    for (struct coordinator *c = coordinators_next(owner, kind, NULL); c;                                    \
         c = coordinators_next(owner, kind, c))
struct coordinator *coordinators_next(struct serving_loop *owner, const struct coordinator_kind *kind,
                                      struct coordinator *after);

/* To run one step of a coordinator, call a function of its core with coordinator_now() and c->fx. Then call
 * coordinator_finish_step(), which appends the step's records, has the core apply them, and sends the
 * responses. If the append fails, the core gets one of these errors:
 *   E_NOT_COORDINATOR            leadership is lost, or the log directory has failed
 *   E_COORDINATOR_NOT_AVAILABLE  fewer in-sync replicas than min.insync.replicas, or a full disk: it may work later
 *   E_UNKNOWN_SERVER_ERROR       a record is larger than max.message.bytes, or the batch exceeds a segment or the request's memory limit
 *   E_INVALID_PRODUCER_EPOCH     the partition has a newer epoch of the records' producer */
struct step_time coordinator_now(const struct coordinator *c);
void coordinator_finish_step(struct coordinator *c, struct step_time now);

/* Puts the coordinator back into loading, so that it reads and applies new records of its partition before it
 * decides its next request. Call it when a client is about to produce directly to the coordinator's
 * partition. */
void coordinator_resume_loading(struct coordinator *c);

/* Returns true if a record appended to the coordinator's partition now would be committed without waiting for
 * any follower; see replication_commits_alone(). */
bool coordinator_commits_alone(struct coordinator *c);

/* coordinator_wait() calls `done`, perhaps at once, when all records that the coordinator has applied are on
 * all in-sync replicas. `done` gets E_OK then. It gets E_NOT_COORDINATOR if the leadership is lost, and
 * E_COORDINATOR_NOT_AVAILABLE after kind->commit_timeout or if too few replicas are left. */
struct coordinator_wait {
    struct hw_wait hw;
    void (*done)(struct coordinator_wait *w, enum err err);
};
void coordinator_wait(struct coordinator *c, struct coordinator_wait *w);

/* Appends and applies the marker that ends a transaction in the coordinator's partition. Then calls w->done()
 * when all in-sync replicas have the marker, as coordinator_wait() does. `transaction_version` is from the
 * WriteTxnMarkers request, or 0 if that request has no such field. w->done() may also get the errors of an
 * append, or E_TRANSACTION_COORDINATOR_FENCED if the partition has a marker from a newer transaction
 * coordinator. */
void coordinator_end_transaction(struct coordinator *c, const struct marker *m, int8_t transaction_version,
                                 struct coordinator_wait *w);
