/* Tells a waiting fetch which of its partitions have changed since the fetch read them. The fetch has a
 * "watcher", and the watcher has one "watch" for each partition:
 *
 *     read the partition ─► watcher_add() ─► the partition changes ─► watcher_take_changed() ─► read again
 *
 * A watch reports only one change. So a fetch that doesn't read again causes its partitions no further work.
 *
 * Loop:   the partitions' serving loop, except for watcher_init().
 * Memory: a watch must stay valid until it is taken or removed, or its watcher is cleared. A watch may
 *         outlive its partition. */
#pragma once
#include "broker/data/replica/partitions.h"

/* Only watchers.c uses the fields of struct watcher and struct watch. */
struct watcher {
    /* The partitions that a waiting fetch watches: those that haven't changed since the fetch read them, and
     * those that have (linked by struct watch.of_watcher). */
    struct list unchanged, changed;
    struct msg *waiting; /* the call that watcher_wait() has to complete */
};
struct watch {
    /* The waiting fetch to which this watch belongs; NULL if the watch isn't in use, so a zeroed watch is
     * valid. */
    struct watcher *watcher;
    struct list of_partition, of_watcher;
};

/* Says which changes of a partition wake a waiting fetch. Both kinds see a new high watermark, a new leader
 * epoch, a failed directory, and the unloading of the partition. A follower's watch also sees appends,
 * changes of the ISR, and a DeleteRecords that waits for the follower. A consumer's watch also sees the end
 * of a download from tiered storage, and that a follower has left the ISR or lost its leader. Neither kind sees that retention deletes records. */
enum watch_kind { WATCH_CONSUMER, WATCH_FOLLOWER, WATCH_KINDS };

void watcher_init(struct watcher *w);
void watcher_add(struct watcher *w, struct watch *watch, struct partition *p, enum watch_kind kind);
bool watch_is_in_use(const struct watch *watch);
/* Stops watching the partition. Does nothing if the watch isn't in use. */
void watch_remove(struct watch *watch);
/* Takes out and returns a watch whose partition has changed, or returns NULL if there is none. */
struct watch *watcher_take_changed(struct watcher *w);
/* Completes `call` as soon as one of the watched partitions has changed, unless the watcher is cleared first.
 * Only one call may wait at a time. */
void watcher_wait(struct watcher *w, struct msg *call);
void watcher_clear(struct watcher *w); /* removes all watches */
