/* Keeps the state of a coordinator's partitions in memory: groups and their offsets for __consumer_offsets,
 * transactions for __transaction_state. This file reads and appends the records, and waits until they have
 * committed. The functions in struct coordinator_kind interpret them.
 *
 *              led here                  read to its end
 *     (none) ────────────► LOADING ───────────────────────► ACTIVE
 *        ▲                    │ is damaged                     │
 *        │                    ▼                                │
 *        │                 FAILED                              │
 *        └──── another leader or epoch, topic deleted, stop ───┘
 *
 * Loop:   the DISK loop's.
 * Order:  a request is decided, its records are appended and applied, and the answer leaves when they have
 *         committed: coordinator_append(), then coordinator_wait(). Nothing is ever undone; when leadership is
 *         lost the whole state is dropped. A request that only reads waits in the same way, until all that it may
 *         have seen has committed.
 * Always: 1. the state is the result of all records below `end`. As in Kafka, records that an admin client has
 *            produced there since the partition was loaded don't count
 *         2. nothing is answered from a state that isn't ACTIVE */
#pragma once
#include "broker/replica/partitions.h"
#include "log/marker.h"

struct coordinator;

struct coordinator_kind {
    const char *topic;
    enum config_id load_buffer_size; /* how much is read at once */
    enum config_id commit_timeout;   /* how long a change may take to reach all replicas in sync */
    enum codec (*codec)(const struct config *c);      /* compression of its batches */
    void *(*begin)(void *arg, struct coordinator *c); /* the state before the first record */
    /* Applies the next record of the log. value.p == NULL: a tombstone. A record that gives an error is
     * skipped. */
    enum err (*replay)(void *state, struct slice key, struct slice value);
    /* The same for a record in a transaction: it takes effect only if the transaction is committed. NULL:
     * this topic has no such records. */
    enum err (*replay_pending)(void *state, int64_t producer_id, struct slice key, struct slice value);
    void (*transaction_ended)(void *state, int64_t producer_id, bool commit);
    void (*loaded)(void *state); /* all records have been applied; requests come from now on */
    void (*end)(void *state);    /* answers waiting requests with NOT_COORDINATOR, and frees the state */
};

enum coordinator_phase { COORDINATOR_LOADING, COORDINATOR_ACTIVE, COORDINATOR_FAILED };

struct coordinator {
    struct coordinators *all;
    struct list link; /* coordinators.list */
    struct uuid topic_id;
    int32_t partition;
    int32_t leader_epoch;
    enum coordinator_phase phase;
    int64_t end;    /* offset after the last record in the state */
    int32_t unread; /* records that were skipped because of an error */
    int64_t began_ns;
    int64_t not_before_ns; /* after an error, loading waits until then */
    void *state;
};

/* arg: for kind->begin(). */
struct coordinators *coordinators_new(struct disk_loop *disk, const struct coordinator_kind *kind, void *arg);
/* After partitions_adopted(). */
void coordinators_adopted(struct coordinators *cs, const struct published *old, const struct published *now);
/* Drops all state. No partition is loaded after this. */
void coordinators_stop(struct coordinators *cs);
void coordinators_drop(struct coordinators *cs); /* after its loop has stopped */

enum err coordinator_ready(const struct coordinator *c); /* the errors of coordinator_find() */
/* E_NOT_COORDINATOR: this node doesn't lead that partition, or it can't be read
 * E_COORDINATOR_LOAD_IN_PROGRESS */
enum err coordinator_find(struct coordinators *cs, int32_t partition, struct coordinator **out);
/* Iterates over all coordinators of this loop, in any phase. */
#define coordinators_each(c, cs)                                                                             \
    for (struct coordinator *c = coordinators_next(cs, NULL); c; c = coordinators_next(cs, c))
struct coordinator *coordinators_next(struct coordinators *cs, struct coordinator *after); /* NULL: the end */

/* Appends the records as one batch; the caller applies them to the state. After an error nothing has happened. max.message.bytes limits
 * each record, and not the batch: a group with very many offsets or members must be deleted or changed as a whole.
 * E_NOT_COORDINATOR            leadership is lost, or the directory
 * E_COORDINATOR_NOT_AVAILABLE  fewer replicas in sync than min.insync.replicas, or a full disk: it may work later
 * E_UNKNOWN_SERVER_ERROR       a record is larger than max.message.bytes, or all together than a segment */
enum err coordinator_append(struct coordinator *c, const struct batch_record *v, int32_t n);
/* The same within a producer's transaction; producer_id -1: in none. Errors as above, and:
 * E_INVALID_PRODUCER_EPOCH   the partition has a newer epoch of this producer */
enum err coordinator_append_for(struct coordinator *c, int64_t producer_id, int16_t producer_epoch,
                                const struct batch_record *v, int32_t n);
/* Appends the marker that ends a transaction in this partition; the caller applies it to the state.
 * `transaction_version` is that of struct log_append. Errors as above, and:
 * E_TRANSACTION_COORDINATOR_FENCED   the partition has a marker from a newer coordinator */
enum err coordinator_append_marker(struct coordinator *c, const struct marker *m, int8_t transaction_version);

/* Calls `done` when everything that the state has now is on all in-sync replicas, perhaps inside this call.
 * E_OK, E_NOT_COORDINATOR, E_COORDINATOR_NOT_AVAILABLE (after kind->commit_timeout, or too few replicas are
 * left) */
struct coordinator_wait {
    struct hw_wait hw;
    void (*done)(struct coordinator_wait *w, enum err err);
};
void coordinator_wait(struct coordinator *c, struct coordinator_wait *w);
