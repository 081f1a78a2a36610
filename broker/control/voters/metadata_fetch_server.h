/* Serves the metadata log to observers: brokers and controllers that aren't voters. A fetch waits here until
 * something new has committed or the leader has changed. The progress of each observer is kept for
 * DescribeQuorum.
 *
 *     NET loop (api/nodes/fetch_metadata.c)            control loop                      the quorum's DISK loop
 *     observers_fetch ─────────────────────────► quorum_read ────────────────────► reads the log
 *     done ◄── records, or the time is over ◄─── nothing new: waits for a commit ◄──┘
 *
 * Any voter serves a fetch that names no leader epoch. A Kafka broker names one, and gets Kafka's rules: only the leader of that epoch
 * serves it, because Kafka stops if the high watermark falls. Its log may end with batches that never committed; it is told where to
 * truncate them.
 *
 * Loop:   the control loop. observers_fetch() may be called on any loop, and `done` runs there.
 * Memory: the caller keeps a fetch until `done`. At most OBSERVERS_MAX observers are remembered; the one that
 *         was silent for longest is forgotten first.
 * Ends:   a fetch waits for wait_ms at most, and never longer than OBSERVER_WAIT_MAX_MS. observers_stop()
 *         ends all fetches; later ones end at once. */
#pragma once
#include "broker/node/node.h"
#include "quorum/quorum.h"

enum { OBSERVERS_MAX = 256, OBSERVER_WAIT_MAX_MS = 10000 };

struct observer_fetch {
    /* filled by the caller */
    struct observers *observers;
    int32_t replica; /* node id; -1: a tool, which isn't remembered */
    struct uuid directory;
    int64_t offset;
    int32_t last_epoch;   /* epoch of the batch before `offset`; -1: unknown */
    int32_t leader_epoch; /* the leader epoch that the observer knows; -1: any */
    int32_t wait_ms;
    size_t max_bytes;
    void (*done)(struct observer_fetch *f);
    /* The response. err: E_FENCED_LEADER_EPOCH, E_UNKNOWN_LEADER_EPOCH, E_NOT_LEADER_OR_FOLLOWER (this node
     * isn't a voter, or its log has failed), E_OFFSET_OUT_OF_RANGE (this node leads and its log ends
     * earlier), E_KAFKA_STORAGE_ERROR. */
    enum err err;
    int32_t leader, epoch;
    bool begins_later; /* the log begins after `offset`: the observer must load the snapshot read.newest */
    struct quorum_read read; /* the caller drops its batches */
    /* private */
    struct msg msg;
    struct list link;
    struct timer timer;
    bool last_try;
};

struct observers;
struct observers *observers_new(struct node *node, struct loop *control);
void observers_open(struct observers *f, struct quorum *q); /* fetches wait until this call */
void observers_fetch(struct loop *here, struct observer_fetch *f);
/* Something has committed, or the leader has changed. */
void observers_wake(struct observers *f);
void observers_stop(struct observers *f);
void observers_drop(struct observers *f); /* no fetch may be waiting */

/* An observer's progress, from its fetches. Times are of the wall clock. */
struct known_observer {
    int32_t replica;
    struct uuid directory;
    int64_t end;          /* the end of its log: the offset of its last fetch */
    int64_t fetched_ms;   /* time of its last fetch */
    int64_t caught_up_ms; /* when it last had all committed records; -1: never */
};
int observers_count(const struct observers *f); /* the number of known observers */
const struct known_observer *observers_at(const struct observers *f, int i);
