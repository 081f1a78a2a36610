/* NodeStatus: returns this node's metrics, from its monitor, for another node's status page. `weir status` requests only the limits
 * that this node has reached. */
#include "broker/api/node_status.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/monitor/monitor.h"
#include "broker/net/net.h"
#include "broker/node/node.h"
#include "metadata/topic_name.h"
#include <proto_gen.h>

static int32_t limits_reached(const struct net_loop *net)
{
    const struct state_memory *state = &net->node->state_memory;
    struct net_memory requests = net_memory(net->node->net_shared);
    const struct {
        enum node_limit limit;
        int64_t at; /* 0: never */
    } last[] = {{LIMIT_REQUEST_MEMORY, requests.waited_at},
                {LIMIT_REQUEST_SIZE, requests.exceeded_at},
                {LIMIT_GROUPS, state->refused_at[STATE_GROUPS]},
                {LIMIT_TRANSACTIONS, state->refused_at[STATE_TRANSACTIONS]},
                {LIMIT_METADATA, state->refused_at[STATE_METADATA]}};
    int32_t reached = 0;

    for (size_t i = 0; i < sizeof(last) / sizeof(last[0]); i++)
        if (last[i].at && loop_now(net->loop) - last[i].at < LIMITS_RECENT_MINUTES * 60 * NS_PER_S)
            reached |= (int32_t)last[i].limit;
    return reached;
}

void node_status(struct request *r)
{
    const struct NodeStatusRequest *in = r->in;
    struct NodeStatusResponse *out = r->out;

    out->status = SLICE("");
    if (!authorize(r, in->limits_only ? OP_DESCRIBE : OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME))
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    else if (in->limits_only)
        out->limits_reached = limits_reached(r->net);
    else if (!r->net->node->monitor)
        out->error_code = err_wire(E_UNSUPPORTED_VERSION); /* metrics.listener isn't set here */
    else {
        monitor_respond_status(r->net->node->monitor, r);
        return;
    }
    request_respond(r);
}
