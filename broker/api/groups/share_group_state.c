/* InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and ReadShareGroupStateSummary: the requests
 * of brokers to the share coordinator. Each partition becomes one call. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/coordinator/calls.h"
#include "broker/share_state/share_entry.h"

enum {
    GROUP_BYTES_MAX = 2 << 20
}; /* of a request: its group id is hashed and stored once for each partition */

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
    size_t group_bytes = entries.n > 0 ? (size_t)entries.n * entries.v[0].group_id.len : 0;
    enum err err = !allowed                        ? E_CLUSTER_AUTHORIZATION_FAILED
                   : group_bytes > GROUP_BYTES_MAX ? E_INVALID_REQUEST
                                                   : E_OK;
    struct bytes key;

    if (allowed)
        request_exempt_from_quota(r);
    if (allowed && group_bytes == 0)
        entries.n = 0; /* as in Kafka */
    results->v = arena_alloc(&r->arena, (size_t)entries.n * sizeof(*results->v));
    bytes_init(&key, r->arena.heap);
    for (int i = 0; i < entries.n && !allowance_exceeded(r->arena.allowance); i++) {
        const struct share_entry *in = &entries.v[i];
        struct share_entry *out = &results->v[results->n++];

        *out = (struct share_entry){.topic_id = in->topic_id, .partition = in->partition};
        if (err)
            coordinator_calls_refuse(calls, in, out, err);
        else
            coordinator_calls_add(calls, share_key_text(in->group_id, in->topic_id, in->partition, &key), in,
                                  out);
    }
    bytes_drop(&key);
    coordinator_calls_send(calls);
}
