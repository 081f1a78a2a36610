/* Wakes a waiting fetch when it has something to read.
 * Loop:   the partitions' DISK loop, except for watcher_init().
 * Memory: a watcher and its watches are lent until it is woken or cleared. */
#pragma once
#include "broker/replica/partitions.h"

/* What a fetch may see: all records, those below the high watermark, or those below the last stable offset. */
enum reader { READS_ALL, READS_REPLICATED, READS_COMMITTED };

/* A waiting fetch on one DISK loop. Only watchers.c uses the fields. */
struct watcher {
    struct list link;    /* a follower's: among those of the loop */
    struct list watches; /* a consumer's: struct watch.of_watcher */
    struct list ready;   /* while those to wake are picked */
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

/* ---- news for followers, so that their fetches needn't look at idle partitions ---- */

uint64_t partitions_news_count(const struct partitions *ps);
/* Walks over the partitions that have had news since the count was `since`, from after = NULL on. Returns NULL at the end. */
const struct partition *partitions_next_news(const struct partitions *ps, uint64_t since,
                                             const struct partition *after);
/* True for a few milliseconds after the high watermark has risen. That alone doesn't end a follower's fetch until then. */
bool partition_hw_is_held_back(const struct partition *p);
