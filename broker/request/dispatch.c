/* Decodes the request in a frame and calls the handler of its API. */
#include "broker/request/internal.h"
#include "metadata/quota.h"
#include "proto/field.h"
#include "proto/schema/ApiVersions.h"

/* Returns how many array elements the request may have. Nodes get the higher limit, except for the requests
 * that they forward for clients, and for heartbeats: a heartbeat's lists are short (log_reports.h), and its
 * loop also serves Raft. */
static int64_t elements_max(const struct net_request *q)
{
    const struct handler *h = q->r.handler;
    const bool may_be_long = !(h->traits & FORWARDED) && h->key != API_BrokerHeartbeat;

    return may_be_long && budget_slot_is_cluster(q->net, q->slot) ? CLUSTER_ELEMENTS_MAX
                                                                  : CLIENT_ELEMENTS_MAX;
}

enum err request_decode_body(struct net_request *q, struct proto_request *head)
{
    struct request *r = &q->r;
    void *in = proto_new(r->handler->in, &q->decoded, 1);

    head->elements_max = elements_max(q);
    enum err err = proto_request_body(head, &q->decoded, in);

    if (!err)
        err = proto_repair_string(&q->decoded, &r->client_id);
    r->in = in;
    r->out = proto_new(r->handler->out, &r->arena, 1);
    return !err && allowance_exceeded(&q->allowance) ? E_NOMEM : err;
}

/* Takes the request out of its connection without a response. */
static void drop_request(struct net_request *q)
{
    list_remove(&q->r.link);
    q->r.conn->n_requests--;
    request_free(q);
}

/* Always returns false, for dispatch() to return. */
static bool log_and_drop_request(struct net_request *q, enum err err, int16_t key, int16_t version)
{
    if (err == E_NOT_CONTROLLER)
        TRACE(q->net->io, net_closed, "this controller is still starting");
    else if (err == E_NOMEM)
        memory_exceeded_log(q->net, q->r.peer, proto_api(key)->name);
    else
        TRACE_CLIENT(q->net, &q->r.conn->peer, net_bad_request, err_text(err), key, version);
    drop_request(q);
    return false;
}

/* Responds with INVALID_REQUEST to a request with too many elements, so that the client doesn't keep retrying
 * it. Returns false, and sends nothing, if the response has no error code for the whole request. */
static bool respond_too_many_elements(struct request *r)
{
    const struct proto_field *f = proto_field_find(r->handler->out, "errorCode");
    int16_t code = err_wire(request_explain(
        r, E_INVALID_REQUEST, "the request has too many elements; split it into smaller requests"));

    if (!f || !proto_in(f->versions, r->version))
        return false;
    memory_exceeded_log(r->net->net, r->peer, proto_api(r->handler->key)->name);
    memcpy((char *)r->out + f->offset, &code, sizeof(code));
    request_respond(r);
    return true;
}

bool handler_serves_version(const struct handler *h, int version)
{
    const struct proto_api *api = proto_api(h->key);

    return version >= api->version_min && version <= api->stable_max;
}

/* Ends the connection of a client that should have logged in first. As in Kafka, ApiVersions after
 * SaslHandshake is told why. Returns what dispatch() returns. */
static bool refuse_before_login(struct net_request *q)
{
    struct request *r = &q->r;
    const struct handler *h = r->handler;

    if (h->key != API_ApiVersions || r->conn->authentication.state != AUTH_TOKENS ||
        !handler_serves_version(h, r->version))
        return log_and_drop_request(q, E_ILLEGAL_SASL_STATE, h->key, r->version);
    struct ApiVersionsResponse *out = proto_new(h->out, &r->arena, 1);

    r->out = out;
    out->error_code = err_wire(E_ILLEGAL_SASL_STATE);
    r->conn->state = CONN_DRAINING;
    request_respond(r);
    return true;
}

/* Counts the processor time of the connection's previous requests, because that of `r` isn't known yet. */
static void charge_request_time_quota(struct request *r)
{
    if (!r->listener || !r->listener->controller)
        request_use_quota(r, QUOTA_REQUESTS, r->conn->exempt ? 0 : r->conn->busy_ns);
    r->conn->busy_ns = 0;
    r->conn->exempt = false;
}

bool dispatch(struct net_request *q)
{
    struct request *r = &q->r;
    struct proto_request head = {.key = -1, .version = -1};
    enum err err = proto_request_header(r->frame, &head);
    const bool is_starting = r->conn->net_listener->early && !r->net->image;

    r->handler = NULL;
    if (!err || err == E_UNSUPPORTED_VERSION) /* with a wrong version, the header still names the API */
        r->handler = r->conn->net_listener->serve(head.key);
    if (is_starting && r->handler && !(r->handler->on & ON_EARLY))
        r->handler = NULL;
    if (!r->handler) {
        if (!err)
            err = is_starting ? E_NOT_CONTROLLER : E_INVALID_REQUEST;
        return log_and_drop_request(q, err, head.key, head.version);
    }
    r->version = head.version;
    r->correlation = head.correlation_id;
    r->client_id = head.client_id;
    if (!request_is_allowed(r->conn, head.key))
        return refuse_before_login(q);
    admission_note_client_id(r->conn, head.client_id);
    request_find_payer(r);
    if (err || !handler_serves_version(r->handler, head.version)) {
        if (head.key != API_ApiVersions)
            return log_and_drop_request(q, E_UNSUPPORTED_VERSION, head.key, head.version);
        r->version = 0; /* every client can read version 0; without `in` the response lists the versions */
        r->out = proto_new(r->handler->out, &r->arena, 1);
        r->handler->run(r);
        return true;
    }
    err = request_decode_body(q, &head);
    const bool has_too_many_elements = err == E_NOMEM && !allowance_exceeded(&q->allowance);

    if (has_too_many_elements && !r->conn->on_trial && respond_too_many_elements(r))
        return true;
    if (err)
        return log_and_drop_request(q, err, head.key, head.version);
    const enum request_route route = request_route(r);

    if (route != ROUTE_HERE) {
        drop_request(q);
        return route == ROUTE_MOVES;
    }
    load_begin_request(q);
    charge_request_time_quota(r);
    if (r->handler->traits & AUDITED && !request_may_change(r))
        audit_backlog_wait(r, r->handler->run);
    else
        r->handler->run(r); /* may end the request */
    return true;
}
