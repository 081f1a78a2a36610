#include "broker/node/lost_brokers.h"

/* If a lost broker isn't fenced within this time, it is alive after all, or no new leader can be elected. */
static const int64_t LOST_MAX_NS = 1000000000;
/* A broker's slot follows from its id. If two brokers with the same slot are lost at once, responses wait
 * only for the later broker. */
enum { SLOTS = 64 };

struct lost_brokers {
    struct slot {
        _Atomic int32_t id;
        _Atomic int64_t since; /* when the broker was lost, or 0 if the slot is free */
    } slots[SLOTS];
    _Atomic int64_t last; /* The time of the latest loss. Usually that spares a look at the slots. */
};

struct lost_brokers *lost_brokers_new(struct heap *h)
{
    return heap_alloc(h, sizeof(struct lost_brokers));
}

void lost_brokers_add(struct lost_brokers *l, int32_t id, int64_t now)
{
    struct slot *p = &l->slots[id % SLOTS];

    atomic_store(&p->id, id);
    atomic_store(&p->since, now);
    atomic_store(&l->last, now);
}

void lost_brokers_remove(struct lost_brokers *l, int32_t id)
{
    struct slot *p = &l->slots[id % SLOTS];

    if (atomic_load(&p->since) != 0 && atomic_load(&p->id) == id)
        atomic_store(&p->since, 0);
}

bool lost_brokers_any_unfenced(struct lost_brokers *l, const struct image *image, int64_t now)
{
    int64_t last = atomic_load(&l->last);

    if (last == 0 || now - last > LOST_MAX_NS)
        return false;
    for (int i = 0; i < SLOTS; i++) {
        const int64_t since = atomic_load(&l->slots[i].since);

        if (since == 0 || now - since > LOST_MAX_NS)
            continue;
        const struct image_broker *b = image_broker(image, atomic_load(&l->slots[i].id));

        if (b && !b->reg.fenced && !b->reg.in_controlled_shutdown)
            return true;
    }
    return false;
}
