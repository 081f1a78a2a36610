/* Creates, informs, stops and frees the parts of a node, as the rows of node/parts.def say. */
#include "broker/api/records/fetch_session.h"
#include "broker/api/share/share_lag.h"
#include "broker/api/topic_rules.h"
#include "broker/api/transactions/init_producer_id.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/replica/shared_probes.h"
#include "broker/data/replica/strays/strays.h"
#include "broker/data/replica/tier/cache.h"
#include "broker/data/replica/tier/local_tier.h"
#include "broker/data/replica/tier/uploader.h"
#include "broker/events/events.h"
#include "broker/peer/address_exchange.h"
#include "broker/request/cost.h"
#include "broker/server/server_internal.h"
#include "broker/services/backup/cut.h"
#include "broker/services/backup/owner.h"
#include "broker/services/backup/sweeper.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/registry/calls/registry_calls.h"
#include "broker/services/registry/validation/subject_cache.h"
#include "broker/services/share/leader/shares.h"
#include "broker/services/share/state/share_state_calls.h"
#include "broker/services/telemetry/telemetry.h"
#include "broker/services/transaction/transaction_check.h"

enum {
    FETCH_EVICTION_MS = 120000,
    STOP_GRACE_NS = 2 * NS_PER_S /* for responses that are still due on a connection */
};

/* ---- for the parts whose own functions take other arguments ---- */

static struct events *create_events(struct node *n)
{
    return events_new(n, server_of(n)->control_loop);
}

static struct telemetry *create_telemetry(const struct node *n)
{
    uint64_t seed;

    io_random(n->io, &seed, sizeof(seed));
    return telemetry_new(n->heap, seed, TELEMETRY_CLIENTS_MAX, telemetry_bytes_max(io_memory_max(n->io)));
}

static struct codec_cache *create_codecs(const struct net_loop *l)
{
    return codec_cache_new(l->node->heap);
}

static struct fetch_sessions *create_fetch_sessions(const struct net_loop *l)
{
    const struct node *n = l->node;
    const int slots = (int)config_int(n->config, C_max_incremental_fetch_session_cache_slots);
    const int loops = n->serving ? n->serving->n : 1;
    uint64_t seed;

    io_random(n->io, &seed, sizeof(seed));
    return fetch_sessions_new(n->heap, seed, loops, slots, FETCH_CLIENTS_BYTES / (size_t)loops,
                              FETCH_EVICTION_MS);
}

static struct net *create_connections(struct net_loop *l)
{
    return net_new(l->node->net_shared, l);
}

static void inform_connections(struct net *net, const struct published *old, const struct published *now)
{
    net_on_new_image(net);
    if (old)
        cost_note_new_replicas(net, old->image);
}

static void drain_connections(struct net *net, struct msg *call)
{
    net_stop(net, STOP_GRACE_NS, call);
}

/* ---- the table ---- */

#define NOTHING(...) (void)0

/* Defines run_<field>() for one row. A part may be NULL at the stop, because a node that fails early also
 * stops and frees the parts that it hasn't created. */
#define PART_FUNCTION(owner_type, field, type, create, on_image, when, stop, drop)                           \
    static void run_##field(void *arg, const struct part_event *e)                                           \
    {                                                                                                        \
        struct owner_type *owner = arg;                                                                      \
                                                                                                             \
        if (e->kind == PART_CREATE)                                                                          \
            owner->field = create(owner);                                                                    \
        else if (e->kind == PART_IMAGE)                                                                      \
            on_image(owner->field, e->old, e->now);                                                          \
        else if (e->kind == PART_STOP_##when && owner->field)                                                \
            stop(owner->field, call_group_add(e->stops, NULL));                                              \
        else if (e->kind == PART_DROP && owner->field)                                                       \
            drop(owner->field);                                                                              \
    }
#define NODE_PART(...)    PART_FUNCTION(node, __VA_ARGS__)
#define NET_PART(...)     PART_FUNCTION(net_loop, __VA_ARGS__)
#define SERVING_PART(...) PART_FUNCTION(serving_loop, __VA_ARGS__)
#include "broker/node/parts.def"

static const struct {
    enum part_owner owner;
    void (*run)(void *owner, const struct part_event *e);
} PARTS[] = {
#define NODE_PART(field, ...)    {OF_NODE, run_##field},
#define NET_PART(field, ...)     {OF_NET_LOOP, run_##field},
#define SERVING_PART(field, ...) {OF_SERVING_LOOP, run_##field},
#include "broker/node/parts.def"
};

void parts_run(enum part_owner of, void *owner, struct part_event e)
{
    const int n = sizeof(PARTS) / sizeof(PARTS[0]);

    /* Parts stop and are freed in reverse order, because a part may use those in the rows above it. */
    const bool is_forward = e.kind == PART_CREATE || e.kind == PART_IMAGE;

    for (int i = 0; i < n; i++) {
        const int row = is_forward ? i : n - 1 - i;

        if (PARTS[row].owner == of)
            PARTS[row].run(owner, &e);
    }
}
