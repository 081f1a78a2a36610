/* NodeStatus: returns what this node knows about itself (monitor/node_report.h), for `weir status` or another
 * node's status page. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/node_report.h"
#include "metadata/topic_name.h"
#include "proto/schema/NodeStatus.h"

struct status_call {
    struct msg call;
    struct request *request;
    struct node_report report;
};

static void hide_forbidden_groups(const struct request *r, struct NodeStatusResponse *out)
{
    int n = 0;

    each (lagging_group, out->lagging_groups)
        if (may(r, OP_DESCRIBE, RES_GROUP, lagging_group->group))
            out->lagging_groups.v[n++] = *lagging_group;
    out->lagging_groups.n = n;
    n = 0;
    each (troubled_group, out->troubled_groups)
        if (may(r, OP_DESCRIBE, RES_GROUP, troubled_group->group))
            out->troubled_groups.v[n++] = *troubled_group;
    out->troubled_groups.n = n;
    n = 0;
    each (share_group, out->share_groups)
        if (may(r, OP_DESCRIBE, RES_GROUP, share_group->group))
            out->share_groups.v[n++] = *share_group;
    out->share_groups.n = n;
}

static void hide_forbidden_late_groups(const struct request *r, struct NodeStatusResponse *out)
{
    int n = 0;

    each (g, out->late_groups) {
        if (!may(r, OP_DESCRIBE, RES_TOPIC, g->topic))
            *g = (struct NodeStatusResponse_LateGroup){.group = g->group,
                                                       .is_stuck = g->is_stuck,
                                                       .age_ms = g->age_ms,
                                                       .is_lower_bound = g->is_lower_bound,
                                                       .topic = SLICE("")};
        if (may(r, OP_DESCRIBE, RES_GROUP, g->group))
            out->late_groups.v[n++] = *g;
    }
    out->late_groups.n = n;
}

static void hide_forbidden_logs(const struct request *r, struct NodeStatusResponse *out)
{
    int n = 0;

    each (leaderless_log, out->leaderless_logs)
        if (may(r, OP_DESCRIBE, RES_TOPIC, leaderless_log->topic))
            out->leaderless_logs.v[n++] = *leaderless_log;
    out->leaderless_logs.n = n;
}

static void hide_forbidden_floods(const struct request *r, struct NodeStatusResponse *out)
{
    int n = 0;

    each (flood, out->floods)
        if (may(r, OP_DESCRIBE, RES_TOPIC, flood->topic))
            out->floods.v[n++] = *flood;
    out->floods.n = n;
}

static void respond_with_report(struct msg *call)
{
    struct status_call *c = container_of(call, struct status_call, call);
    struct request *r = c->request;

    if (c->report.in->brief) { /* the full report is for other nodes */
        hide_forbidden_groups(r, &c->report.out);
        hide_forbidden_late_groups(r, &c->report.out);
    }
    hide_forbidden_logs(r, &c->report.out);
    if (c->report.in->brief)
        hide_forbidden_floods(r, &c->report.out);
    *(struct NodeStatusResponse *)r->out = c->report.out;
    arena_take(&r->arena, &c->report.arena);
    request_respond(r);
}

/* Lets the monitor complete the report. Without a monitor, the node has only the brief report. */
static void ask_monitor(struct msg *call)
{
    struct status_call *c = container_of(call, struct status_call, call);
    const struct net_loop *net = c->request->net;

    if (net->node->monitor) {
        monitor_add_to_report(net->node->monitor, &c->report,
                              call_begin(net->loop, call, respond_with_report));
        return;
    }
    if (!c->report.in->brief)
        c->report.out.error_code = err_wire(E_UNSUPPORTED_VERSION); /* metrics.listener isn't set here */
    respond_with_report(call);
}

/* Runs on the control loop. */
static void read_problems(struct msg *call)
{
    struct status_call *c = container_of(call, struct status_call, call);

    node_report_add_health(&c->report, c->request->net->node);
    loop_return(call);
}

void node_status(struct request *r)
{
    const struct NodeStatusRequest *in = r->in;
    struct NodeStatusResponse *out = r->out;
    const struct node *node = r->net->node;

    if (!authorize(r, in->brief ? OP_DESCRIBE : OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        out->status = SLICE("");
        request_respond(r);
        return;
    }
    struct status_call *c = arena_alloc(&r->arena, sizeof(*c));
    c->request = r;
    node_report_init(&c->report, node->heap, in);
    if (in->brief || !node->monitor)
        loop_call(r->net->loop, control_loop(node->control), &c->call, read_problems, ask_monitor);
    else
        ask_monitor(&c->call); /* the monitor doesn't wait for a control loop that hangs */
}
