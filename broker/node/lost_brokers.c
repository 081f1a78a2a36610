#include "broker/node/lost_brokers.h"

/* After this time, the broker isn't dead after all, or no new leader can be elected. */
static const int64_t SOON_NS = 1000000000;
enum { PLACES = 64 }; /* brokers whose ids share a place may be confused; that only delays an answer */

struct lost_brokers {
    struct place {
        _Atomic int32_t id;
        _Atomic int64_t since; /* 0: the place is free */
    } places[PLACES];
    _Atomic int64_t last;
};

struct lost_brokers *lost_brokers_new(struct heap *h)
{
    return heap_alloc(h, sizeof(struct lost_brokers));
}

void lost_brokers_add(struct lost_brokers *l, int32_t id, int64_t now)
{
    struct place *p = &l->places[id % PLACES];

    atomic_store(&p->id, id);
    atomic_store(&p->since, now);
    atomic_store(&l->last, now);
}

void lost_brokers_remove(struct lost_brokers *l, int32_t id)
{
    struct place *p = &l->places[id % PLACES];

    if (atomic_load(&p->since) != 0)
        atomic_store(&p->since, 0);
}

bool lost_brokers_any(struct lost_brokers *l, const struct image *image, int64_t now)
{
    int64_t last = atomic_load(&l->last);

    if (last == 0 || now - last > SOON_NS)
        return false;
    for (int i = 0; i < PLACES; i++) {
        int64_t since = atomic_load(&l->places[i].since);
        const struct image_broker *b = since ? image_broker(image, atomic_load(&l->places[i].id)) : NULL;

        if (b && !b->reg.fenced && !b->reg.in_controlled_shutdown && now - since <= SOON_NS)
            return true;
    }
    return false;
}
