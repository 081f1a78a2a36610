/* Runs the request that is inside an Envelope, and returns its answer to the Envelope's handler. The inner
 * request has no connection of its own. */
#include "broker/net/internal.h"

static const struct handler *handler_inside(const struct proto_request *head,
                                            const struct request_origin *asks)
{
    const struct handler *h = asks->serves(head->key);

    return h && head->version >= h->version_min && head->version <= h->version_max ? h : NULL;
}

enum err request_run_embedded(struct request *outer, struct slice frame, const struct request_origin *asks,
                              request_embedded_done done)
{
    struct net_request *outer_request = container_of(outer, struct net_request, r), *q;
    struct proto_request head = {.key = -1, .version = -1};
    enum err err = proto_request_header(frame, &head);
    const struct handler *handler = err ? NULL : handler_inside(&head, asks);

    if (!handler) /* the API is known, so the version must be wrong */
        return err ? err : asks->serves(head.key) ? E_UNSUPPORTED_VERSION : E_INVALID_REQUEST;
    q = request_new(outer_request->net, 0);
    q->outer_request = outer;
    q->inside_done = done;
    q->r.frame = frame;
    q->r.handler = handler;
    q->r.listener = outer->listener;
    q->r.principal = asks->principal;
    q->r.peer = asks->peer;
    q->r.time_left_ms = asks->time_left_ms;
    q->r.came = outer->came;
    q->r.version = head.version;
    q->r.correlation = head.correlation_id;
    q->r.client_id = head.client_id;
    request_open_embedded(q, outer_request);
    err = request_prepare(q, &head);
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

void request_embedded_reply(struct net_request *q)
{
    struct request *r = &q->r;
    struct proto_cuts limit = {.max = request_room(q)};
    enum err err = allowance_exceeded(&q->allowance)
                       ? E_NOMEM
                       : proto_response_frame(proto_api(r->handler->key), r->version, r->correlation, r->out,
                                              &q->reply, &limit);

    if (err == E_NOMEM)
        memory_exceeded_log(q->net, r->peer, proto_api(r->handler->key)->name);
    r->ended = true;
    q->inside_done(q->outer_request, r, err,
                   err ? SLICE_NULL : slice_of(q->reply.p + 4, q->reply.len - 4)); /* without the length */
    request_free(q);
}
