/* Wakes a waiting fetch when enough bytes were appended to the partitions that it watches. */
#include "base/check.h"
#include "broker/replica/partitions.h"

void watcher_init(struct watcher *w, enum reader reader, int32_t replica)
{
    list_init(&w->link);
    list_init(&w->watches);
    list_init(&w->ready);
    w->reader = reader;
    w->replica = replica;
}

/* A fetch may name a partition many times. It adds all its watches at once, so an earlier one is the partition's last. */
void watcher_add(struct watcher *w, struct watch *watch, struct partition *p)
{
    if (!list_empty(&p->watchers) && container_of(p->watchers.prev, struct watch, link)->watcher == w)
        return;
    watch->watcher = w;
    list_add(&p->watchers, &watch->link);
    list_add(&w->watches, &watch->mine);
}

void watcher_clear(struct watcher *w)
{
    list_remove(&w->link);
    list_each_safe (it, &w->watches) {
        struct watch *watch = container_of(it, struct watch, mine);
        list_remove(&watch->link);
        list_remove(&watch->mine);
    }
}

/* Wakes the fetch once, and stops watching. The fetch reads again after the messages that are queued now. */
static void watcher_notify(struct watcher *w)
{
    watcher_clear(w);
    w->notified = true;
    loop_post(w->disk, &w->wake, w->wake.run);
}

static bool watcher_has_enough(struct watcher *w, int64_t bytes)
{
    w->need = w->need > bytes ? w->need - bytes : 0;
    return w->need == 0;
}

void partition_notify_consumers(struct partition *p, enum reader reader, int64_t bytes)
{
    struct list ready;

    list_init(&ready);
    list_each (it, &p->watchers) {
        struct watcher *w = container_of(it, struct watch, link)->watcher;
        if (w->reader == reader && watcher_has_enough(w, bytes) && list_empty(&w->ready))
            list_add(&ready, &w->ready);
    }
    list_each_safe (it, &ready) {
        list_remove(it);
        watcher_notify(container_of(it, struct watcher, ready));
    }
}

void partition_notify_followers(struct partitions *ps, struct partition *p, int64_t bytes)
{
    p->change = ++ps->changes;
    list_remove(&p->changed);
    list_add(&ps->changed, &p->changed);
    list_each_safe (it, &ps->followers) {
        struct watcher *w = container_of(it, struct watcher, link);
        if (replication_follower(&p->rep, w->replica) && watcher_has_enough(w, bytes))
            watcher_notify(w);
    }
}

void partition_notify(struct partitions *ps, struct partition *p, int64_t bytes)
{
    partition_notify_followers(ps, p, bytes);
    partition_notify_consumers(p, READS_REPLICATED, bytes);
    partition_notify_consumers(p, READS_COMMITTED, bytes);
}
