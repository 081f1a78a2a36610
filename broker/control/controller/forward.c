#include "broker/control/controller/forward.h"
#include "base/text/ip.h"
#include "broker/peer/leader_apis.h"
#include "broker/request/net.h"
#include "proto/bigend.h"
#include "proto/field.h"
#include "proto/schema/DefaultPrincipalData.h"
#include "proto/schema/Envelope.h"

enum { IPV4_AT = 12 }; /* where an IPv4 address begins within its IPv6 form */

bool forward_allowed(const struct control_call *call)
{
    if (!call->request)
        return true;
    return (call->handler->traits & FORWARDED) && !call->request->listener->controller;
}

/* Returns false if the call may be forwarded but the active controller doesn't support its version. */
bool forward_version_known(const struct control_call *call)
{
    int16_t lowest = call->version;
    int16_t highest = call->version;

    return !call->request || !forward_allowed(call) ||
           leader_apis_intersect(&call->request->net->controller, call->handler->key, &lowest, &highest);
}

/* ---- Envelope ---- */

/* Encodes the principal as Kafka's brokers do: the version, then the message. */
static enum err principal_write(const struct principal *p, struct bytes *out)
{
    struct DefaultPrincipalData d;

    proto_defaults(&DefaultPrincipalData_type, &d);
    d.type = p->type;
    d.name = p->name;
    d.token_authenticated = p->by_token;
    put_be16(bytes_more(out, 2), (uint16_t)DefaultPrincipalData_type.versions.last);
    return proto_encode(&DefaultPrincipalData_type, DefaultPrincipalData_type.versions.last, &d, out, NULL);
}

static const void *forwarded_message(const struct control_call *call)
{
    return call->sent ? call->sent : call->in;
}

/* Wraps the client's request in an Envelope. The request is encoded anew, as this broker has checked it, with
 * its header but without the 4 bytes of its length. */
static enum err envelope_make(struct controller_call *forwarded)
{
    struct control_call *call = forwarded->arg;
    const struct request *r = call->request;
    struct EnvelopeRequest *in = proto_new(&EnvelopeRequest_type, call->arena, 1);
    const struct proto_api *api = proto_api(call->handler->key);
    struct bytes b;

    bytes_init(&b, call->node->heap);
    enum err err = proto_request_frame(api, call->version, r->correlation, r->client_id,
                                       forwarded_message(call), &b, NULL);
    if (!err) {
        in->request_data = arena_copy(call->arena, slice_of(b.p + 4, b.len - 4));
        b.len = 0;
        err = principal_write(&call->principal, &b);
    }
    if (!err)
        in->request_principal = arena_copy(call->arena, bytes_slice(&b));
    in->client_host_address = ip_is_v4(call->peer.ip)
                                  ? slice_of(call->peer.ip + IPV4_AT, sizeof(call->peer.ip) - IPV4_AT)
                                  : slice_of(call->peer.ip, sizeof(call->peer.ip));
    forwarded->in = in;
    forwarded->left_ms = &in->time_left_ms;
    bytes_drop(&b);
    return err;
}

static enum err read_envelope_response(struct controller_call *forwarded)
{
    struct control_call *call = forwarded->arg;
    const struct EnvelopeResponse *out = forwarded->out;
    const struct proto_api *api = proto_api(call->handler->key);

    if (out->error_code)
        return err_of_wire(out->error_code);
    if (client_decode(api, call->version, out->response_data, forwarded->response_more, call->arena,
                      call->out))
        return E_UNKNOWN_SERVER_ERROR;
    call->visible_from = out->visible_from;
    return E_OK;
}

/* ---- the broker's own requests ---- */

/* Copies the response to the caller. The responses of all APIs are searched for a top-level error code, so
 * that NOT_CONTROLLER leads to another attempt. */
static enum err read_direct_response(struct controller_call *forwarded)
{
    const struct control_call *call = forwarded->arg;
    const struct proto_api *api = proto_api(forwarded->api_key);
    const struct proto_field *f = proto_field_find(api->response, "errorCode");
    int16_t code = 0;

    if (f)
        memcpy(&code, (const char *)forwarded->out + f->offset, sizeof(code));
    memcpy(call->out, forwarded->out, api->response->size);
    return err_of_wire(code) == E_NOT_CONTROLLER ? E_NOT_CONTROLLER : E_OK;
}

void forward_call(struct control_call *call)
{
    call->forwarded =
        (struct controller_call){.api_key = call->request ? API_Envelope : call->handler->key,
                                 .in = forwarded_message(call),
                                 .arena = call->arena,
                                 .make = call->request ? envelope_make : NULL,
                                 .read = call->request ? read_envelope_response : read_direct_response,
                                 .arg = call};
    if (!(call->handler->traits &
          FORWARDED)) /* the node's own requests share one channel, and so keep their order */
        return;
    call->forwarded.user = map_hash(0, call->user.name);
    /* A response to a client, such as that of DeleteAcls, may be far larger than its request. */
    call->forwarded.response_more = (size_t)net_memory(call->node->net_shared).request_max;
}
