/* The brokers that were fenced in the last few seconds. Metadata responses for producers and consumers still list them.
 *
 * If one response names a partition's new leader and no longer lists the old one, librdkafka removes the old broker. That often undoes
 * its change of the leader, and it then waits up to two seconds for a timer. So the broker disappears only when clients have had time to
 * move to the new leaders.
 * Loop: each loop with connections has its own, and fills it from the images that it adopts. */
#pragma once
#include "base/containers/vector.h"

enum { FENCED_RECENTLY_MS = 3000 };

struct fenced_broker {
    int32_t id;
    int64_t until_ns;
};

struct fenced_brokers {
    VECTOR(struct fenced_broker); /* oldest first */
};

void fenced_brokers_add(struct fenced_brokers *f, struct heap *h, int32_t id, int64_t now_ns);
bool fenced_brokers_is_recent(const struct fenced_brokers *f, int32_t id, int64_t now_ns);
void fenced_brokers_drop(struct fenced_brokers *f, struct heap *h);
