/* NodeIdentity: a node that starts for the first time asks which cluster this node belongs to, and whether
 * another node of that cluster already uses its node id (server/forming.h). */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/peer/dial.h"
#include "proto/schema/NodeIdentity.h"

static struct slice endpoint_text(struct request *r, const struct endpoint *at)
{
    char text[DIAL_TEXT_MAX];

    if (at->host.len > DIAL_HOST_MAX)
        return SLICE("another address");
    dial_format_address(text, at->host, at->port);
    return arena_copy(&r->arena, SLICE(text));
}

/* Returns the address of a live broker with the requester's id, or null. A broker at the requester's own
 * address is the requester before its restart, and is ignored. */
static struct slice broker_with_id(struct request *r, const struct NodeIdentityRequest *in)
{
    const struct image_broker *b = image_broker(r->net->image, in->node_id);

    if (!b || b->reg.fenced || b->reg.n_endpoints <= 0)
        return SLICE_NULL;
    for (int i = 0; i < b->reg.n_endpoints; i++)
        if (slice_eq(b->reg.endpoints[i].host, in->host) && b->reg.endpoints[i].port == in->port)
            return SLICE_NULL;
    return endpoint_text(r, &b->reg.endpoints[0]);
}

/* Returns the address of the controller with that id, or null. A controller counts even if it is down,
 * because a new broker can't take its id. */
static struct slice controller_with_id(struct request *r, int32_t id)
{
    const struct image_controller *c = image_controller(r->net->image, id);

    return c && c->reg.n_endpoints > 0 ? endpoint_text(r, &c->reg.endpoints[0]) : SLICE_NULL;
}

/* Names the machine that has the vote of the requester's id. A removal of that voter counts only when it has
 * committed, so that the requester finds the removal when it copies the log. */
static void respond_with_voter(struct msg *call)
{
    const struct control_query *query = container_of(call, struct control_query, call);
    const struct quorum_view *v = &query->view;
    struct request *r = query->request;
    const struct NodeIdentityRequest *in = r->in;
    struct NodeIdentityResponse *out = r->out;
    const bool may_vote = quorum_view_voter(v, in->node_id) >= 0 || v->committed < v->end;
    char at[DIAL_TEXT_MAX];

    if (may_vote && v->kraft_version > 0 &&
        dial_registered_controller(r->net->node->config, r->net->image, in->node_id, at))
        out->voter = arena_copy(&r->arena, SLICE(at));
    request_respond(r);
}

void node_identity(struct request *r)
{
    const struct NodeIdentityRequest *in = r->in;
    struct NodeIdentityResponse *out = r->out;
    const struct node *node = r->net->node;

    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    out->node_id = node->id;
    out->cluster_id = SLICE(node->cluster_id);
    out->voters = SLICE(config_voters_text(node->config, &r->arena));
    out->loaded = r->net->image != NULL;
    if (out->loaded)
        out->holder = broker_with_id(r, in);
    if (out->loaded && !out->holder.p && in->voters.len == 0)
        out->holder = controller_with_id(r, in->node_id);
    if (out->loaded && in->voters.len > 0)
        control_query_quorum(r, respond_with_voter);
    else
        request_respond(r);
}
