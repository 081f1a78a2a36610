#include "cluster/cost.h"

#define RATE_MAX 1e15 /* Rates come from brokers, and their sums must stay finite. */

const char *const cost_flow_names[COST_FLOWS] = {[FLOW_PRODUCERS] = "producers",
                                                 [FLOW_REPLICATION] = "replication",
                                                 [FLOW_CONSUMERS] = "consumers",
                                                 [FLOW_OTHER] = "other"};

void cost_sum_add(struct map *sums, struct arena *a, const struct cost_row *row)
{
    struct cost_row *sum = map_get(sums, row->name);

    if (!sum) {
        sum = arena_alloc(a, sizeof(*sum));
        *sum = (struct cost_row){.name = arena_copy(a, row->name), .known_ms = -1, .unread_ms = -1};
        (void)map_put(sums, sum->name, sum);
    }
    for (int i = 0; i < COST_RATES; i++)
        if (row->rates[i] > 0)
            sum->rates[i] = min(sum->rates[i] + row->rates[i], RATE_MAX);
    sum->known_ms = max(sum->known_ms, row->known_ms);
    if (row->unread_ms >= 0)
        sum->unread_ms = sum->unread_ms < 0 ? row->unread_ms : min(sum->unread_ms, row->unread_ms);
}
