/* Wakes a waiting fetch when it has something to read.
 * Loop:   the partitions' serving loop, except for watcher_init().
 * Memory: a watcher and its watches are lent until it is woken or cleared. */
#pragma once
#include "broker/replica/partitions.h"

/* Which records a fetch may read: all, those below the high watermark, or those below the last stable offset. */
enum reader { READS_ALL, READS_REPLICATED, READS_COMMITTED };

/* A waiting fetch on one serving loop. Only watchers.c uses the fields. */
struct watcher {
    struct list link;    /* for a follower: link in the loop's list */
    struct list watches; /* for a consumer: struct watch.of_watcher */
    struct list ready;   /* link in a temporary list of watchers to wake */
    int64_t need;
    enum reader reader;
    int32_t replica;
    bool waking;
    struct loop *loop;
    struct msg msg;
    void (*woken)(struct watcher *w);
};
struct watch {
    struct list of_partition, of_watcher;
    struct watcher *watcher;
};

/* replica: the follower that fetches; -1: a consumer. */
void watcher_init(struct watcher *w, struct loop *disk, enum reader reader, int32_t replica,
                  void (*woken)(struct watcher *w));
/* Begins to wait. `woken` runs once, in a message of its own: when `need` more bytes can be read, or when a watched partition goes
 * away. A follower watches all partitions that it follows here, and a new high watermark wakes it, too. A consumer watches those
 * that it adds next. */
void watcher_start(struct partitions *ps, struct watcher *w, int64_t need);
void watcher_add(struct watcher *w, struct watch *watch, struct partition *p);
void watcher_clear(struct watcher *w);           /* it watches nothing any more */
bool watcher_is_waking(const struct watcher *w); /* `woken` is about to run, and can't be cancelled */

/* ---- changed partitions ("news"), so that followers' fetches can skip idle ones ---- */

uint64_t partitions_news_count(const struct partitions *ps);
/* Iterates over the partitions that have changed since partitions_news_count() was `since`. Begin with after = NULL. Returns NULL at
 * the end. */
const struct partition *partitions_next_news(const struct partitions *ps, uint64_t since,
                                             const struct partition *after);
/* True for a few milliseconds after the high watermark has risen. During that time, the rise alone doesn't complete a follower's
 * fetch. */
bool partition_hw_is_held_back(const struct partition *p);
