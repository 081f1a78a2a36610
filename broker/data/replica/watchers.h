/* Tells a fetch which of its partitions have changed since it read them.
 *
 *   read the partition ─► watcher_add() ─► unchanged ─ the partition changes ─► changed ─► watcher_take_changed() ─► read it again
 *
 * A watch reports one change, so a fetch that doesn't read again costs its partitions nothing more.
 * Loop:   the partitions' serving loop, except for watcher_init().
 * Memory: a watch is lent until it is taken or removed, or its watcher is cleared. It may outlive its partition. */
#pragma once
#include "broker/data/replica/partitions.h"

/* Only watchers.c uses the fields of these two. */
struct watcher {
    struct list unchanged, changed; /* struct watch.of_watcher */
    struct msg *waiting;            /* watcher_wait() */
};
struct watch {
    struct watcher *watcher; /* NULL: not in use, so a zeroed watch is valid */
    struct list of_partition, of_watcher;
};

/* Each kind sees a new high watermark, a new leader epoch, a failed directory, and the unloading of the partition. A
 * follower's watch also sees appends, changes of the ISR, and a DeleteRecords that waits for it. A consumer's also sees the end of a download
 * from the bucket. Neither sees what retention deletes. */
enum watch_kind { WATCH_CONSUMER, WATCH_FOLLOWER, WATCH_KINDS };

void watcher_init(struct watcher *w);
void watcher_add(struct watcher *w, struct watch *watch, struct partition *p, enum watch_kind kind);
bool watch_is_in_use(const struct watch *watch);
void watch_remove(struct watch *watch);                /* if it is in use */
struct watch *watcher_take_changed(struct watcher *w); /* NULL: none */
/* Returns `call` as soon as a watch has changed, unless the watcher is cleared first. One call at a time. */
void watcher_wait(struct watcher *w, struct msg *call);
void watcher_clear(struct watcher *w); /* removes all watches */
