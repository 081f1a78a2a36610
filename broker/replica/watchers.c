#include "broker/replica/watchers.h"
#include "broker/replica/partitions_internal.h"

enum { HELD_BACK_MS = 5 };
#define ENOUGH INT64_MAX /* a byte count that wakes any watcher */

/* ---- a watcher ---- */

void watcher_init(struct watcher *w, struct loop *owner, enum reader reader, int32_t replica,
                  void (*woken)(struct watcher *w))
{
    *w = (struct watcher){.loop = owner, .reader = reader, .replica = replica, .woken = woken};
    list_init(&w->link);
    list_init(&w->watches);
    list_init(&w->ready);
}

void watcher_start(struct partitions *ps, struct watcher *w, int64_t need)
{
    w->need = need;
    if (w->replica >= 0)
        list_add(&ps->watchers.followers, &w->link);
}

/* A fetch may name a partition many times. It adds all its watches at once, so a duplicate can only be the last in the partition's
 * list. */
void watcher_add(struct watcher *w, struct watch *watch, struct partition *p)
{
    struct list *watches = &p->watchers.watches;

    if (!list_empty(watches) && container_of(watches->prev, struct watch, of_partition)->watcher == w)
        return;
    watch->watcher = w;
    list_add(watches, &watch->of_partition);
    list_add(&w->watches, &watch->of_watcher);
}

void watcher_clear(struct watcher *w)
{
    list_remove(&w->link);
    list_each_safe (it, &w->watches) {
        struct watch *watch = container_of(it, struct watch, of_watcher);

        list_remove(&watch->of_partition);
        list_remove(&watch->of_watcher);
    }
}

bool watcher_is_waking(const struct watcher *w)
{
    return w->waking;
}

static void run_woken_callback(struct msg *msg)
{
    struct watcher *w = container_of(msg, struct watcher, msg);

    w->waking = false;
    w->woken(w);
}

/* The fetch reads again after the messages that are queued now, which may append more. */
static void watcher_wake(struct watcher *w)
{
    watcher_clear(w);
    w->waking = true;
    loop_post(w->loop, &w->msg, run_woken_callback);
}

/* `bytes` more can be read. Returns true if the watcher has enough now. */
static bool count_readable_bytes(struct watcher *w, int64_t bytes)
{
    w->need = w->need > bytes ? w->need - bytes : 0;
    return w->need == 0;
}

/* ---- consumers ---- */

static void notify_consumers(struct partition *p, enum reader reader, int64_t bytes)
{
    struct list ready;

    list_init(&ready);
    list_each (it, &p->watchers.watches) {
        struct watcher *w = container_of(it, struct watch, of_partition)->watcher;

        if (w->reader == reader && count_readable_bytes(w, bytes) && list_empty(&w->ready))
            list_add(&ready, &w->ready);
    }
    list_each_safe (it, &ready) {
        list_remove(it);
        watcher_wake(container_of(it, struct watcher, ready));
    }
}

/* Notifies read_committed fetches if the last stable offset has changed. When a transaction ends, the number of newly readable bytes
 * is unknown, so all of them are woken. */
static void notify_committed_readers(struct partition *p, int64_t bytes)
{
    int64_t stable = partition_last_stable(p);
    bool behind = stable < p->rep.hw;

    if (stable != p->watchers.stable)
        notify_consumers(p, READS_COMMITTED, behind || p->watchers.stable_behind ? ENOUGH : bytes);
    p->watchers.stable = stable;
    p->watchers.stable_behind = behind;
}

/* ---- followers ---- */

static void notify_followers(struct partitions *ps, struct partition *p, int64_t bytes)
{
    p->watchers.news_count = ++ps->watchers.news_count;
    list_remove(&p->watchers.news);
    list_add(&ps->watchers.news, &p->watchers.news);
    list_each_safe (it, &ps->watchers.followers) {
        struct watcher *w = container_of(it, struct watcher, link);

        if (replication_follower(&p->rep, w->replica) && count_readable_bytes(w, bytes))
            watcher_wake(w);
    }
}

uint64_t partitions_news_count(const struct partitions *ps)
{
    return ps->watchers.news_count;
}

const struct partition *partitions_next_news(const struct partitions *ps, uint64_t since,
                                             const struct partition *after)
{
    const struct list *it = after ? after->watchers.news.prev : ps->watchers.news.prev;
    const struct partition *p;

    if (it == &ps->watchers.news)
        return NULL;
    p = container_of(it, struct partition, watchers.news);
    return p->watchers.news_count > since ? p : NULL;
}

static void release_held_back_wakes(struct timer *t)
{
    struct partitions *ps = container_of(t, struct partitions, watchers.held_back_timer);
    struct partition *p;

    while ((p = list_first(&ps->watchers.held_back, struct partition, watchers.held_back))) {
        list_remove(&p->watchers.held_back);
        notify_followers(ps, p, ENOUGH);
    }
}

/* Followers are woken a few milliseconds after the high watermark has risen. By then, most have got it together with new records.
 * A response for the high watermark alone would double the number of fetches. */
static void delay_follower_wake(struct partitions *ps, struct partition *p)
{
    struct loop *loop = ps->owner->loop;

    notify_followers(ps, p, 0);
    if (partition_hw_is_held_back(p))
        return;
    if (list_empty(&ps->watchers.held_back))
        timer_set(loop, &ps->watchers.held_back_timer, loop_now(loop) + HELD_BACK_MS * NS_PER_MS);
    list_add(&ps->watchers.held_back, &p->watchers.held_back);
}

bool partition_hw_is_held_back(const struct partition *p)
{
    return !list_empty(&p->watchers.held_back);
}

/* ---- events of a partition ---- */

void watchers_appended(struct partitions *ps, struct partition *p, int64_t bytes)
{
    p->watchers.unseen_bytes += bytes;
    notify_followers(ps, p, bytes);
}

void watchers_hw_rose(struct partitions *ps, struct partition *p)
{
    /* unseen_bytes is 0 if an earlier rise has reset it, or on a follower. Then all consumers are woken. */
    int64_t bytes = p->watchers.unseen_bytes > 0 ? p->watchers.unseen_bytes : ENOUGH;

    p->watchers.unseen_bytes = 0;
    notify_consumers(p, READS_REPLICATED, bytes);
    notify_committed_readers(p, bytes);
    if (p->rep.role == ROLE_LEADER && p->rep.n > 0 && !ps->stopping)
        delay_follower_wake(ps, p);
}

void watchers_mark_news(struct partitions *ps, struct partition *p)
{
    notify_followers(ps, p, 0);
}

void watchers_wake_followers(struct partitions *ps, struct partition *p)
{
    notify_followers(ps, p, ENOUGH);
}

void watchers_wake_all(struct partitions *ps, struct partition *p)
{
    notify_followers(ps, p, ENOUGH);
    notify_consumers(p, READS_REPLICATED, ENOUGH);
    notify_consumers(p, READS_COMMITTED, ENOUGH);
}

/* ---- beginning and end ---- */

void watchers_init(struct partitions *ps)
{
    list_init(&ps->watchers.followers);
    list_init(&ps->watchers.news);
    list_init(&ps->watchers.held_back);
    list_init(&ps->watchers.held_back_timer.link);
    ps->watchers.held_back_timer.fire = release_held_back_wakes;
}

void watchers_init_partition(struct partition *p)
{
    list_init(&p->watchers.watches);
    list_init(&p->watchers.news);
    list_init(&p->watchers.held_back);
}

void watchers_forget(struct partition *p)
{
    ASSERT(list_empty(&p->watchers.watches));
    list_remove(&p->watchers.news);
    list_remove(&p->watchers.held_back);
}

void watchers_stop(struct partitions *ps)
{
    timer_stop(&ps->watchers.held_back_timer);
}
