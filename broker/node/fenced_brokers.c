#include "broker/node/fenced_brokers.h"
#include "base/time.h"

struct update {
    struct fenced_brokers *fenced;
    struct heap *heap;
    int64_t now_ns;
};

static void on_broker_changed(void *arg, const struct image_broker *before, const struct image_broker *after)
{
    const struct update *u = arg;

    if (before && after && !before->reg.fenced && after->reg.fenced)
        *vector_add(u->heap, u->fenced) =
            (struct fenced_broker){after->reg.id, u->now_ns + FENCED_RECENTLY_MS * NS_PER_MS};
}

void fenced_brokers_update(struct fenced_brokers *f, struct heap *h, const struct image *before,
                           const struct image *after, int64_t now_ns)
{
    struct update u = {f, h, now_ns};

    while (f->n > 0 && f->v[0].until_ns <= now_ns)
        vector_remove(f, 0, 1);
    image_diff(before, after, &(struct image_diff){.broker = on_broker_changed, .arg = &u});
}

bool fenced_brokers_is_recent(const struct fenced_brokers *f, int32_t id, int64_t now_ns)
{
    for (int i = 0; i < f->n; i++)
        if (f->v[i].id == id && now_ns < f->v[i].until_ns)
            return true;
    return false;
}

void fenced_brokers_drop(struct fenced_brokers *f, struct heap *h)
{
    vector_drop(h, f);
}
