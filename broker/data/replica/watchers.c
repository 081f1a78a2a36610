#include "broker/data/replica/watchers.h"
#include "broker/data/replica/partitions_internal.h"

/* ---- a watcher ---- */

void watcher_init(struct watcher *w)
{
    list_init(&w->unchanged);
    list_init(&w->changed);
    w->waiting = NULL;
}

/* A fetch may name a partition thousands of times, which must not multiply the cost of an append. So a
 * watcher gets only one watch for each partition. A fetch adds its watches in a row, so an earlier watch of
 * the same fetch would be the last in the partition's list. */
void watcher_add(struct watcher *w, struct watch *watch, struct partition *p, enum watch_kind kind)
{
    struct list *watches = &p->watchers.watches[kind];

    ASSERT(!watch->watcher);
    if (!list_empty(watches) && container_of(watches->prev, struct watch, of_partition)->watcher == w)
        return;
    watch->watcher = w;
    list_add(watches, &watch->of_partition);
    list_add(&w->unchanged, &watch->of_watcher);
}

bool watch_is_in_use(const struct watch *watch)
{
    return watch->watcher != NULL;
}

void watch_remove(struct watch *watch)
{
    if (!watch->watcher)
        return;
    watch->watcher = NULL;
    list_remove(&watch->of_partition);
    list_remove(&watch->of_watcher);
}

struct watch *watcher_take_changed(struct watcher *w)
{
    struct watch *watch = list_first(&w->changed, struct watch, of_watcher);

    if (watch)
        watch_remove(watch);
    return watch;
}

void watcher_wait(struct watcher *w, struct msg *call)
{
    ASSERT(!w->waiting);
    if (list_empty(&w->changed))
        w->waiting = call;
    else
        loop_return(call);
}

void watcher_clear(struct watcher *w)
{
    list_take(&w->changed, &w->unchanged);
    list_each_safe (it, &w->changed)
        watch_remove(container_of(it, struct watch, of_watcher));
    w->waiting = NULL;
}

/* ---- events of a partition ---- */

/* Hands each of the partition's watches to its watcher as changed, and wakes the watcher's fetch. */
static void mark_changed(struct list *watches)
{
    list_each_safe (it, watches) {
        struct watch *watch = container_of(it, struct watch, of_partition);
        struct watcher *w = watch->watcher;

        list_remove(&watch->of_partition);
        list_remove(&watch->of_watcher);
        list_add(&w->changed, &watch->of_watcher);
        if (w->waiting)
            loop_return(w->waiting);
        w->waiting = NULL;
    }
}

bool watchers_has_consumers(const struct partition *p)
{
    return !list_empty(&p->watchers.watches[WATCH_CONSUMER]);
}

void watchers_wake_consumers(struct partition *p)
{
    mark_changed(&p->watchers.watches[WATCH_CONSUMER]);
}

void watchers_wake_followers(struct partition *p)
{
    mark_changed(&p->watchers.watches[WATCH_FOLLOWER]);
}

void watchers_wake_all(struct partition *p)
{
    for (int kind = 0; kind < WATCH_KINDS; kind++)
        mark_changed(&p->watchers.watches[kind]);
}

void watchers_init_partition(struct partition *p)
{
    for (int kind = 0; kind < WATCH_KINDS; kind++)
        list_init(&p->watchers.watches[kind]);
}
