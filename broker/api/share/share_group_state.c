/* InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and
 * ReadShareGroupStateSummary: the requests of brokers to the share coordinator. Each partition becomes one
 * call. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/share/state/share_entry.h"

/* A request's group id is hashed and stored once for each partition. This limits the sum of those bytes. */
enum { GROUP_BYTES_MAX = 2 << 20 };

struct state_request {
    struct share_entries entries, results;
    enum err err; /* for all entries */
};

static void respond_with_results(struct request *r)
{
    const struct state_request *s = r->state;

    share_entries_write(s->results, r->handler->out, r->out, &r->arena);
    request_respond(r);
}

static void add_entry_call(struct request *r, int32_t i, void *calls)
{
    struct state_request *s = r->state;
    const struct share_entry *in = &s->entries.v[i];
    struct share_entry *out = &s->results.v[s->results.n++];
    struct bytes key;

    *out = (struct share_entry){.topic_id = in->topic_id, .partition = in->partition};
    if (s->err) {
        coordinator_calls_refuse(calls, in, out, s->err);
        return;
    }
    bytes_init(&key, r->arena.heap);
    coordinator_calls_add(calls, share_key_text(in->group_id, in->topic_id, in->partition, &key), in, out);
    bytes_drop(&key);
}

void share_group_state(struct request *r)
{
    bool allowed = authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
    struct share_entries entries = share_entries_read(r->handler->in, r->in, &r->arena);
    struct state_request *s = arena_alloc(&r->arena, sizeof(*s));
    struct coordinator_calls *calls = coordinator_calls_new(r, &share_coordinator, respond_with_results);
    size_t group_bytes = entries.n > 0 ? (size_t)entries.n * entries.v[0].group_id.len : 0;

    r->state = s;
    if (allowed)
        request_exempt_from_quota(r);
    if (allowed && group_bytes == 0)
        entries.n = 0; /* as in Kafka */
    if (!allowed)
        s->err = E_CLUSTER_AUTHORIZATION_FAILED;
    else if (group_bytes > GROUP_BYTES_MAX)
        s->err = request_explain(r, E_INVALID_REQUEST,
                                 "the request has too many partitions for so long a group id");
    s->entries = entries;
    s->results.v = arena_array(&r->arena, *s->results.v, entries.n);
    coordinator_calls_send_each(calls, entries.n, add_entry_call);
}
