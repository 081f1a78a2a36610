#include "broker/node/fenced_brokers.h"
#include "base/time.h"

void fenced_brokers_add(struct fenced_brokers *f, struct heap *h, int32_t id, int64_t now_ns)
{
    while (f->n > 0 && f->v[0].until_ns <= now_ns)
        vector_remove(f, 0, 1);
    *vector_add(h, f) = (struct fenced_broker){id, now_ns + FENCED_RECENTLY_MS * NS_PER_MS};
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
