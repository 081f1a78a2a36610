/* Remembers the brokers that were fenced in the last few seconds, so that Metadata responses for producers
 * and consumers still list them.
 *
 * The reason is librdkafka. If one response names a partition's new leader and no longer lists the old
 * leader, librdkafka removes the old broker. That removal often undoes librdkafka's switch to the new leader,
 * and the client then waits up to two seconds for a timer. So a fenced broker disappears from the responses
 * only when clients have had time to move to the new leaders.
 *
 * Loop: each loop with connections has its own list, and fills the list from the metadata images that it
 *       receives. */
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
