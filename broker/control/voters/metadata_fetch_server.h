/* Serves Fetch requests for the metadata log to observers, which are the brokers and controllers that aren't
 * voters. A fetch waits here until something new has committed or the leader has changed. The module also
 * remembers each observer's progress, for DescribeQuorum.
 *
 *     NET loop (api/nodes/fetch_metadata.c)            control loop                      the quorum's DISK loop
 *     observers_fetch ─────────────────────────► quorum_read ────────────────────► reads the log
 *     done ◄── records, or the time is over ◄─── nothing new: waits for a commit ◄──┘
 *
 * Any voter serves a fetch that names no leader epoch. A Kafka broker names a leader epoch, and gets Kafka's
 * rules: only the leader of that epoch serves the fetch, because Kafka stops if the high watermark falls. A
 * Kafka broker's log may end with batches that never committed, so the response tells that broker where to
 * truncate.
 *
 * Loop:   the control loop. observers_fetch() may be called on any loop, and the fetch's `done` runs on that
 *         loop.
 * Memory: the caller keeps a fetch valid until `done`. At most OBSERVERS_MAX observers are remembered, and
 *         the observer that has been silent for longest is forgotten first.
 * Ends:   a fetch waits at most for its wait_ms, and never longer than OBSERVER_WAIT_MAX_MS. observers_stop()
 *         ends all fetches, and later fetches end at once. */
#pragma once
#include "broker/node/node.h"
#include "quorum/quorum.h"

enum { OBSERVERS_MAX = 256, OBSERVER_WAIT_MAX_MS = 10000 };

struct observer_fetch {
    /* The caller fills the fields from here to `done`. */
    struct observers *observers;
    int32_t replica; /* the observer's node id; -1 for a tool, whose progress isn't remembered */
    struct uuid directory;
    int64_t offset;
    int32_t last_epoch;   /* the epoch of the observer's batch before `offset`; -1 if unknown */
    int32_t leader_epoch; /* the leader epoch that the observer knows; with -1, any voter may respond */
    int32_t wait_ms;
    size_t max_bytes;
    void (*done)(struct observer_fetch *f);
    /* The fields from here to `read` are the response. `err` may be E_FENCED_LEADER_EPOCH,
     * E_UNKNOWN_LEADER_EPOCH, E_NOT_LEADER_OR_FOLLOWER (this node isn't a voter, or its log has failed),
     * E_OFFSET_OUT_OF_RANGE (this node leads, and its log ends before `offset`) or E_KAFKA_STORAGE_ERROR. */
    enum err err;
    int32_t leader, epoch;
    /* This node's log begins after `offset`, so the observer must fetch the snapshot read.newest. */
    bool begins_later;
    struct quorum_read read; /* what was read from the log; the caller must drop read.batches */
    /* The fields below are private to metadata_fetch_server.c. */
    struct msg msg;
    struct list link;
    struct timer timer;
    bool last_try;
};

struct observers;
/* on_fetch() runs whenever a node's fetch arrives. */
struct observers *observers_new(struct node *node, struct loop *control,
                                void (*on_fetch)(void *arg, int32_t node), void *arg);
/* Begins to answer observers' Fetch requests from the metadata log of the quorum `q`. Fetches that arrive
 * earlier wait until this call. */
void observers_open(struct observers *f, struct quorum *q);
void observers_fetch(struct loop *here, struct observer_fetch *f);
/* Wakes the waiting fetches. Call it when something has committed, or the leader has changed. */
void observers_wake(struct observers *f);
void observers_stop(struct observers *f);
void observers_drop(struct observers *f); /* allowed only when no fetch is waiting */

/* How far an observer (a node that doesn't vote) has copied the metadata log, as its fetches show. The times
 * are on the wall clock. */
struct known_observer {
    int32_t replica;
    struct uuid directory;
    int64_t end;          /* the end of the observer's log: the offset of its last fetch */
    int64_t fetched_ms;   /* time of its last fetch */
    int64_t caught_up_ms; /* when the observer last had all committed records; -1 if it never had */
};
int observers_count(const struct observers *f); /* the number of known observers */
const struct known_observer *observers_at(const struct observers *f, int i);
