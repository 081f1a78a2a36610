#include "broker/control/balancer/watch.h"

enum { POLL_SHARE = 20 }; /* polling takes at most 1/20 of a core */
/* A replica in another rack is copied twice, over links that may cost money. So the operator first gets a day
 * to bring the broker back. */
enum { OVERDUE_MS = 24 * 60 * 60 * 1000 };

void watch_clear(struct broker_watch *w, struct heap *heap)
{
    vector_drop(heap, w);
}

/* A broker that was down since `began_ms` has returned. For the brokers that are still down, the time since
 * then no longer counts (invariant 4 of watch.h). */
static void forget_shared_outage(struct broker_watch *w, int64_t began_ms, int64_t now_ms)
{
    each (b, *w)
        if (b->fenced)
            b->fenced_ms += now_ms - max(b->fenced_ms, began_ms);
}

bool watch_set_image(struct broker_watch *w, struct heap *heap, const struct image *image, int64_t now_ms)
{
    struct image_brokers brokers = image_brokers_all(image);
    const struct image_broker *in;
    bool changed = false;

    for (int i = w->n - 1; i >= 0; i--)
        if (!image_broker(image, w->v[i].id)) {
            vector_remove(w, i, 1);
            changed = true;
        }
    /* Both lists are sorted by id, and `w` now has no broker that the image lacks. */
    for (int i = 0; (in = image_brokers_next(&brokers)); i++) {
        const bool is_new = i == w->n || w->v[i].id != in->reg.id;
        struct watched_broker *b = is_new ? vector_insert(heap, w, i) : &w->v[i];

        const bool has_same_state = b->epoch == in->reg.epoch && b->fenced == in->reg.fenced &&
                                    b->stopping == in->reg.in_controlled_shutdown;

        if (!is_new && has_same_state)
            continue;
        if (b->fenced && !in->reg.fenced)
            forget_shared_outage(w, b->fenced_ms, now_ms);
        *b = (struct watched_broker){.id = in->reg.id,
                                     .epoch = in->reg.epoch,
                                     .fenced = in->reg.fenced,
                                     .stopping = in->reg.in_controlled_shutdown,
                                     .changed_ms = now_ms,
                                     .fenced_ms = b->fenced ? b->fenced_ms : now_ms};
        changed = true;
    }
    return changed;
}

enum broker_phase watch_phase(const struct watched_broker *b, int64_t settle_ms, int64_t replace_after_ms,
                              int64_t now_ms)
{
    const bool is_recent = now_ms - b->changed_ms < settle_ms;
    const int64_t down_ms = now_ms - b->fenced_ms;

    if (!b->fenced)
        return is_recent || b->stopping ? PHASE_UNSETTLED : PHASE_RUNNING;
    if (replace_after_ms >= 0 && down_ms >= replace_after_ms && down_ms >= settle_ms)
        return PHASE_GONE;
    return is_recent ? PHASE_JUST_DOWN : PHASE_DOWN;
}

bool watch_is_overdue(const struct watched_broker *b, int64_t now_ms)
{
    return b->fenced && now_ms - b->fenced_ms >= OVERDUE_MS;
}

int64_t watch_rest_ms(enum round_urgency urgency, int64_t interval_ms, int64_t planning_ms)
{
    int64_t ms = INT32_MAX; /* a deadline must fit into nanoseconds */

    if (urgency == ROUND_SOON)
        ms = ROUND_SOON_MS + planning_ms;
    else if (urgency == ROUND_POLL)
        ms = ROUND_POLL_MS + POLL_SHARE * planning_ms;
    return min(ms, interval_ms);
}
