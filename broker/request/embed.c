/* Runs requests that have no connection of their own: the one inside an Envelope, and those of this node to
 * itself. */
#include "base/call.h"
#include "broker/request/internal.h"

/* Creates a request from a frame whose header has been parsed. */
static struct net_request *request_of_frame(struct net *net, struct slice frame,
                                            const struct proto_request *head, const struct handler *handler)
{
    struct net_request *q = request_new(net, 0);

    q->r.frame = frame;
    q->r.handler = handler;
    q->r.version = head->version;
    q->r.correlation = head->correlation_id;
    q->r.client_id = head->client_id;
    return q;
}

/* Encodes the whole response into `to`, and ends the request. */
static enum err response_encode(struct net_request *q, struct bytes *to, struct proto_cuts *limit)
{
    struct request *r = &q->r;
    const struct proto_api *api = proto_api(r->handler->key);
    enum err err = E_NOMEM;

    if (!allowance_exceeded(&q->allowance))
        err = proto_response_frame(api, r->version, r->correlation, r->out, to, limit);
    if (err == E_NOMEM)
        memory_exceeded_log(q->net, r->peer, api->name);
    r->ended = true;
    return err;
}

/* ---- inside an Envelope ---- */

enum err request_run_embedded(struct request *outer, struct slice frame, const struct request_origin *origin,
                              request_embedded_done done)
{
    struct net_request *outer_request = container_of(outer, struct net_request, r);
    struct proto_request head = {.key = -1, .version = -1};
    enum err err = proto_request_header(frame, &head);

    if (err)
        return err;
    const struct handler *handler = origin->serves(head.key);

    if (!handler)
        return E_INVALID_REQUEST;
    if (!handler_serves_version(handler, head.version))
        return E_UNSUPPORTED_VERSION;
    struct net_request *q = request_of_frame(outer_request->net, frame, &head, handler);

    q->outer_request = outer;
    q->inside_done = done;
    q->r.listener = outer->listener;
    q->r.principal = origin->principal;
    q->r.peer = origin->peer;
    q->r.time_left_ms = origin->time_left_ms;
    q->r.received_at = outer->received_at;
    request_find_payer(&q->r);
    q->r.stopwatch = outer->stopwatch;
    request_start_charging_embedded(q, outer_request);
    err = request_decode_body(q, &head);
    if (!err && handler->traits & AUDITED && !request_may_change(&q->r))
        err = E_THROTTLING_QUOTA_EXCEEDED;
    if (err) {
        request_free(q);
        return err;
    }
    handler->run(&q->r); /* may end the request */
    return E_OK;
}

bool request_is_embedded(const struct request *r)
{
    return container_of(r, struct net_request, r)->outer_request != NULL;
}

void request_respond_embedded(struct net_request *q)
{
    struct request *r = &q->r;
    struct proto_cuts limit = {.max = request_growth_left(q), .explainer = refusal_explainer(&q->r)};
    enum err err = response_encode(q, &q->encoded, &limit);

    q->outer_request->stopwatch = r->stopwatch;
    q->inside_done(q->outer_request, r, err,
                   err ? SLICE_NULL
                       : slice_of(q->encoded.p + 4, q->encoded.len - 4)); /* without the length */
    request_free(q);
}

/* ---- from this node itself ---- */

void request_run_local(struct msg *call)
{
    static const struct addr no_address;
    static const struct config_listener no_listener = {.name = ""};
    struct local_request *local = container_of(call, struct local_request, call);
    struct net *net = ((struct net_loop *)local->server)->net;
    struct slice frame = slice_of(local->frame.p + 4, local->frame.len - 4);
    struct proto_request head;

    local->err = proto_request_header(frame, &head);
    /* A request runs either as this broker or as a user, never as both or neither. */
    if (local->as_broker == (local->user.p != NULL))
        local->err = E_CLUSTER_AUTHORIZATION_FAILED;
    if (!atomic_load(&net->shared->serves) || net->stopping)
        local->err = E_BROKER_NOT_AVAILABLE;
    if (local->err) {
        loop_return(call);
        return;
    }
    struct net_request *q = request_of_frame(net, frame, &head, net_handler(net->shared, head.key));

    ASSERT(q->r.handler);
    q->local = local; /* request_free() returns the call */
    q->principal = (struct principal){.type = SLICE("User"), .name = local->user};
    q->r.principal = local->as_broker ? &principal_broker : &q->principal;
    q->r.peer = &no_address;
    q->r.listener = &no_listener;
    q->r.received_at = loop_now(net->loop);
    q->r.stopwatch = (struct stopwatch){.since = q->r.received_at, .phase = TIME_LOCAL};
    request_start_charging_local(q);
    local->err = request_decode_body(q, &head);
    if (local->err) {
        request_free(q);
        return;
    }
    local->err = E_RESET; /* until there is a response */
    q->r.handler->run(&q->r);
}

void request_respond_local(struct net_request *q)
{
    struct proto_cuts limit = {.max = request_growth_left(q), .explainer = refusal_explainer(&q->r)};

    q->local->err = response_encode(q, &q->local->response, &limit);
    request_end_local(q, limit.error);
}

void request_end_local(struct net_request *q, int16_t first_error)
{
    q->error = first_error;
    request_count(q);
    request_free(q);
}
