/* A broker's calls to itself: the encoded request goes to a loop that runs handlers, and the encoded response
 * comes back. The handler works on its own copy, so a call can time out or be cancelled while the handler
 * still runs. */
#include "base/call.h"
#include "net/client/client_connection.h"

struct local_call {
    struct local_request request;
    struct heap *heap;
    struct client_call *call; /* NULL once the call has ended; the client may then have been freed */
};

static enum err response_decode(struct client_call *call, const struct local_request *r)
{
    size_t max = call_response_max(call, r->frame.len);
    struct slice body = slice_of(r->response.p + 4, r->response.len - 4); /* without the length */

    if (body.len > max + call->records_max)
        return E_MESSAGE_TOO_LARGE;
    call->out = proto_new(call->api->response, call->arena, 1);
    return client_decode(call->api, call->version, arena_copy(call->arena, body), max, call->arena,
                         call->out);
}

static void on_local_response(struct msg *msg)
{
    struct local_call *l = container_of(msg, struct local_call, request.call);

    if (l->call && l->request.err)
        call_end(l->call, l->request.err);
    else if (l->call)
        call_end(l->call, response_decode(l->call, &l->request));
    bytes_drop(&l->request.frame);
    bytes_drop(&l->request.response);
    heap_free(l->heap, l->request.user.p);
    heap_free(l->heap, l);
}

void local_send(struct client *c, struct client_call *call)
{
    struct local_call *l = heap_alloc(c->heap, sizeof(*l));
    struct local_request *r = &l->request;

    l->heap = c->heap;
    l->call = call;
    call->local = l;
    call->stage = CALL_LOCAL;
    call->version = call->version_max;
    list_remove(&call->link);
    list_add(&c->local_calls, &call->link);
    r->server = c->o.local.server;
    r->as_broker = call->as_broker;
    r->user = heap_copy(c->heap, call->as_user);
    bytes_init(&r->frame, c->heap);
    bytes_init(&r->response, c->heap);
    r->err = proto_request_frame(call->api, call->version, 0, SLICE(c->client_id), call->in, &r->frame, NULL);
    if (r->err)
        on_local_response(&r->call);
    else
        loop_call(c->o.net, c->o.local.loop, &r->call, c->o.local.run, on_local_response);
}

void local_abandon(struct client_call *call)
{
    call->local->call = NULL;
    call->local = NULL;
}
