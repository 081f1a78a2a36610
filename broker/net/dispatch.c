/* Decodes the request in a frame and calls the handler of its API. */
#include "broker/net/internal.h"
#include "metadata/quota.h"
#include <proto_gen.h>

/* The memory that a decoded request may need: 200,000 partitions, for which a handler may need about 200 MB. */
enum { DECODE_MOST = 16 * 1024 * 1024 };

enum err request_prepare(struct request *r, const struct proto_request *head)
{
    void *in = proto_new(r->handler->in, &r->arena, 1);
    enum err err;

    if (!in)
        return E_NOMEM;
    r->in = in;
    r->arena.max = DECODE_MOST;
    err = proto_request_body(head, &r->arena, in);
    r->arena.max = SIZE_MAX;
    r->out = proto_new(r->handler->out, &r->arena, 1);
    return err;
}

/* Takes the request out of its connection without an answer. */
static void drop(struct net_request *q)
{
    list_remove(&q->r.link);
    q->r.conn->n_requests--;
    request_free(q);
}

static bool refuse(struct net_request *q, enum err err, int16_t key, int16_t version)
{
    if (err == E_NOT_CONTROLLER)
        TRACE(q->net->io, net_closed, "this controller is still starting");
    else
        TRACE_CLIENT(q->net, &q->r.conn->peer, net_bad_request, err_text(err), key, version);
    drop(q);
    return false;
}

/* Counts the processor time of the connection's previous requests, because that of `r` isn't known yet. */
static void count_time(struct request *r)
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
    bool starting = r->conn->net_listener->early && !r->net->image;
    enum request_route route;

    r->handler = err && err != E_UNSUPPORTED_VERSION ? NULL : r->conn->net_listener->serve(head.key);
    if (starting && r->handler && !(r->handler->on & ON_EARLY))
        r->handler = NULL;
    if (!r->handler)
        return refuse(q, err ? err : starting ? E_NOT_CONTROLLER : E_INVALID_REQUEST, head.key, head.version);
    if (!request_is_allowed(r->conn, head.key))
        return refuse(q, E_ILLEGAL_SASL_STATE, head.key, head.version);
    r->version = head.version;
    r->correlation = head.correlation_id;
    r->client_id = head.client_id;
    if (err || head.version < r->handler->version_min || head.version > r->handler->version_max) {
        if (head.key != API_ApiVersions)
            return refuse(q, E_UNSUPPORTED_VERSION, head.key, head.version);
        r->version = 0; /* every client can read version 0; without `in` the answer lists the versions */
        r->out = proto_new(r->handler->out, &r->arena, 1);
        r->handler->run(r);
        return true;
    }
    err = request_prepare(r, &head);
    if (err)
        return refuse(q, err, head.key, head.version);
    route = request_route(r);
    if (route != ROUTE_HERE) {
        drop(q);
        return route == ROUTE_MOVES;
    }
    count_time(r);
    if (request_memory(q))
        r->handler->run(r); /* may end the request */
    return true;
}
