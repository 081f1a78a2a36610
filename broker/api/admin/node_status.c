/* NodeStatus: returns this node's metrics, from its monitor, for another node's status page. `weir status` requests only the limits
 * that this node has reached, and what ails it. */
#include "broker/api/admin/node_status.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/controller/control.h"
#include "broker/monitor/monitor.h"
#include "broker/net/net.h"
#include "broker/node/node.h"
#include "broker/registration/ailment_reports.h"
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

/* ---- ailments, which the control loop has ---- */

struct ailments_call {
    struct msg call;
    struct request *request;
    struct arena arena; /* the request's arena belongs to its loop */
    struct ailment_summary summary;
};

static void read_ailments(struct msg *call)
{
    struct ailments_call *c = container_of(call, struct ailments_call, call);

    c->summary = ailment_reports_summary(c->request->net->node->ailments, &c->arena);
    loop_return(call);
}

static void respond_with_ailments(struct msg *call)
{
    struct ailments_call *c = container_of(call, struct ailments_call, call);
    const struct ailment_summary *s = &c->summary;
    struct request *r = c->request;
    struct NodeStatusResponse *out = r->out;

    out->full_log_dirs.v = arena_alloc(&r->arena, (size_t)s->n_dirs * sizeof(struct slice));
    out->hanging_log_dirs.v = arena_alloc(&r->arena, (size_t)s->n_dirs * sizeof(struct slice));
    for (int i = 0; i < s->n_dirs; i++) {
        if (s->dirs[i].full)
            out->full_log_dirs.v[out->full_log_dirs.n++] = SLICE(s->dirs[i].path);
        if (s->dirs[i].hanging)
            out->hanging_log_dirs.v[out->hanging_log_dirs.n++] = SLICE(s->dirs[i].path);
    }
    out->unreachable_leaders.v = arena_alloc(&r->arena, (size_t)s->unreachable_leaders.n * sizeof(int32_t));
    for (int i = 0; i < s->unreachable_leaders.n; i++)
        out->unreachable_leaders.v[out->unreachable_leaders.n++] = s->unreachable_leaders.v[i];
    arena_drop(&c->arena);
    request_respond(r);
}

static void request_ailments(struct request *r)
{
    struct ailments_call *c = arena_alloc(&r->arena, sizeof(*c));
    const struct node *node = r->net->node;

    c->request = r;
    arena_init(&c->arena, node->heap, SIZE_MAX);
    loop_call(r->net->loop, control_loop(node->control), &c->call, read_ailments, respond_with_ailments);
}

void node_status(struct request *r)
{
    const struct NodeStatusRequest *in = r->in;
    struct NodeStatusResponse *out = r->out;

    out->status = SLICE("");
    if (!authorize(r, in->limits_only ? OP_DESCRIBE : OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
    } else if (in->limits_only) {
        out->limits_reached = limits_reached(r->net);
        request_ailments(r);
    } else if (r->net->node->monitor) {
        monitor_respond_status(r->net->node->monitor, r);
    } else {
        out->error_code = err_wire(E_UNSUPPORTED_VERSION); /* metrics.listener isn't set here */
        request_respond(r);
    }
}
