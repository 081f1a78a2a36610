/* Kafka's range assignor (KIP-848): each member gets one range of partitions of each topic it subscribes
 * to. */
#include "broker/services/group/assignor.h"
#include <stdlib.h>

/* Static members sort first, so that their ranges don't move when dynamic members join or leave. */
static int member_order(const void *x, const void *y)
{
    const struct assignor_member *a = *(struct assignor_member *const *)x;
    const struct assignor_member *b = *(struct assignor_member *const *)y;

    if (a->instance_id.p && b->instance_id.p)
        return slice_cmp(a->instance_id, b->instance_id);
    if (a->instance_id.p || b->instance_id.p)
        return a->instance_id.p ? -1 : 1;
    return slice_cmp(a->id, b->id);
}

void assign_range(struct assignor_task *t)
{
    struct assignor_member **order = arena_array(t->arena, order[0], t->members_n);
    int32_t *served = arena_array(t->arena, served[0], t->topics_n); /* per topic: members so far */

    for (int32_t i = 0; i < t->members_n; i++)
        order[i] = &t->members[i];
    qsort(order, (size_t)t->members_n, sizeof(order[0]), member_order);
    for (int32_t i = 0; i < t->members_n; i++) {
        struct assignor_member *m = order[i];
        size_t n = 0; /* an upper bound on the member's partitions */
        for (int32_t j = 0; j < m->topics_n; j++)
            n += (size_t)(t->topics[m->topics[j]].partitions / t->topics[m->topics[j]].subscribers + 1);
        m->after = (struct assignment){.v = arena_array(t->arena, m->after.v[0], n)};
        for (int32_t j = 0; j < m->topics_n; j++) {
            const struct assignor_topic *topic = &t->topics[m->topics[j]];
            int32_t nth = served[m->topics[j]]++;
            /* 8 partitions for 3 members give ranges of 3, 3 and 2: `shortest` is 2, and 2 ranges are
             * longer. */
            const int32_t shortest = topic->partitions / topic->subscribers;
            const int32_t n_longer = topic->partitions % topic->subscribers;
            const int32_t from = nth * shortest + min(nth, n_longer);
            const int32_t len = nth < n_longer ? shortest + 1 : shortest;
            for (int32_t p = from; p < from + len; p++)
                m->after.v[m->after.n++] = (struct assigned){.topic_id = topic->id, .partition = p};
        }
    }
}
