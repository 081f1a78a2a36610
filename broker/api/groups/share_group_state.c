/* InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and ReadShareGroupStateSummary: the requests
 * of brokers to the share coordinator. Each partition becomes one call. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/coordinator/calls.h"
#include "broker/share_state/share_entry.h"

static void respond_with_results(struct request *r)
{
    const struct share_entries *results = r->state;

    share_entries_write(*results, r->handler->out, r->out, &r->arena);
    request_respond(r);
}

void share_group_state(struct request *r)
{
    bool allowed = authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
    struct share_entries entries = share_entries_read(r->handler->in, r->in, &r->arena);
    struct share_entries *results = r->state = arena_alloc(&r->arena, sizeof(*results));
    struct coordinator_calls *calls = coordinator_calls_new(r, &share_coordinator, respond_with_results);
    struct bytes key;

    if (allowed)
        request_exempt_from_quota(r);
    if (allowed && entries.n > 0 && entries.v[0].group_id.len == 0)
        entries.n = 0; /* as in Kafka */
    results->v = arena_alloc(&r->arena, (size_t)entries.n * sizeof(*results->v));
    bytes_init(&key, r->arena.heap);
    for (int i = 0; i < entries.n && !allowance_exceeded(r->arena.allowance); i++) {
        const struct share_entry *in = &entries.v[i];
        struct share_entry *out = &results->v[results->n++];

        *out = (struct share_entry){.topic_id = in->topic_id, .partition = in->partition};
        if (!allowed) {
            coordinator_calls_refuse(calls, in, out, E_CLUSTER_AUTHORIZATION_FAILED);
            continue;
        }
        coordinator_calls_add(calls, share_key_text(in->group_id, in->topic_id, in->partition, &key), in,
                              out);
        allowance_count(r->arena.allowance,
                        key.len); /* limits the work for a long group id with many partitions */
    }
    bytes_drop(&key);
    coordinator_calls_send(calls);
}
