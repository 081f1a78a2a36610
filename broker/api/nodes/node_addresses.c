/* NodeAddresses: notes the address from which a node calls, and tells that node the addresses from which the
 * other nodes have called (peer/address_exchange.h). */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "net/seen_addresses.h"
#include "proto/schema/NodeAddresses.h"

static void exchange_addresses(struct request *r)
{
    const struct NodeAddressesRequest *in = r->in;
    struct NodeAddressesResponse *out = r->out;
    struct seen_addresses *seen = r->net->node->seen_addresses;
    const int64_t now = loop_now(r->net->loop);
    struct seen_address sender = {.node = in->node_id, .at = now};
    struct seen_address all[SEEN_ADDRESSES_MAX];

    memcpy(sender.ip, r->peer->ip, IP_BYTES);
    if (in->just_started)
        seen_addresses_add(seen, &sender);
    const int n = seen_addresses_list(seen, now, all);
    PROTO_ARRAY_NEW(&r->arena, NodeAddressesResponse_Node, out->nodes, n);
    for (int i = 0; i < n; i++)
        out->nodes.v[i] =
            (struct NodeAddressesResponse_Node){.node_id = all[i].node,
                                                .ip = arena_copy(&r->arena, slice_of(all[i].ip, IP_BYTES)),
                                                .age_ms = (int32_t)((now - all[i].at) / NS_PER_MS) + 1};
}

void node_addresses(struct request *r)
{
    const struct NodeAddressesRequest *in = r->in;
    struct NodeAddressesResponse *out = r->out;

    /* Only the cluster's loop may add to the table. The connections of nodes move there. */
    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME) || r->net->index != CLUSTER_LOOP)
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    else if (!slice_eq(in->cluster_id, SLICE(r->net->node->cluster_id)))
        out->error_code = err_wire(E_INCONSISTENT_CLUSTER_ID);
    else
        exchange_addresses(r);
    request_respond(r);
}
