/* Envelope: a broker forwards a request of one of its clients to the active controller. The inner request
 * runs with the client's principal and address. Its response is sent inside the Envelope's response. If this
 * node isn't the active controller, the Envelope's own error code is NOT_CONTROLLER, so that the broker tries
 * another node. */
#include "proto/schema/Envelope.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "proto/bigend.h"
#include "proto/schema/DefaultPrincipalData.h"

enum { IPV4_BYTES = 4, IPV4_AT = 12 };

static void respond_with_error(struct request *r, enum err err)
{
    struct EnvelopeResponse *out = r->out;

    out->error_code = err_wire(err);
    request_respond(r);
}

/* Decodes a principal in Kafka's format: a version of two bytes, and then a DefaultPrincipalData. */
static bool parse_principal(struct request *r, struct slice in, struct principal *out)
{
    struct DefaultPrincipalData d;
    int version = in.len >= 2 ? (int16_t)get_be16(in.p) : -1;

    if (version < 0 || version > DefaultPrincipalData_type.versions.last ||
        proto_decode(&DefaultPrincipalData_type, version, slice_of(in.p + 2, in.len - 2), &r->arena, &d))
        return false;
    *out = (struct principal){.type = d.type, .name = d.name, .by_token = d.token_authenticated};
    return true;
}

/* Accepts 4 or 16 bytes. An IPv4 address is stored in its IPv6 form, ::ffff:a.b.c.d. */
static bool parse_address(struct slice in, struct addr *out)
{
    *out = (struct addr){.ip = {[10] = 0xff, [11] = 0xff}};
    if (in.len != IPV4_BYTES && in.len != sizeof(out->ip))
        return false;
    memcpy(in.len == IPV4_BYTES ? out->ip + IPV4_AT : out->ip, in.p, in.len);
    return true;
}

static void on_inner_response(struct request *r, const struct request *inner, enum err err,
                              struct slice response)
{
    struct EnvelopeResponse *out = r->out;

    if (inner->not_controller)
        err = E_NOT_CONTROLLER;
    else if (err == E_NOMEM)
        err = E_INVALID_REQUEST;
    out->error_code = err_wire(err);
    out->response_data = err ? SLICE_NULL : response;
    out->visible_from = err ? 0 : inner->visible_from;
    request_respond(r);
}

static const struct handler *find_forwardable_handler(int16_t key)
{
    const struct handler *h = handler_find_controller(key);

    return h && (h->traits & FORWARDED) ? h : NULL;
}

void envelope(struct request *r)
{
    const struct EnvelopeRequest *in = r->in;
    struct principal *principal = arena_alloc(&r->arena, sizeof(*principal));
    struct addr *peer = arena_alloc(&r->arena, sizeof(*peer));
    const struct request_origin origin = {.time_left_ms = max(in->time_left_ms, 0),
                                          .principal = principal,
                                          .peer = peer,
                                          .serves = find_forwardable_handler};
    enum err err = E_OK;

    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME))
        err = E_CLUSTER_AUTHORIZATION_FAILED;
    else if (!parse_principal(r, in->request_principal, principal))
        err = E_PRINCIPAL_DESERIALIZATION_FAILURE;
    else if (!parse_address(in->client_host_address, peer))
        err = E_INVALID_REQUEST;
    else
        err = request_run_embedded(r, in->request_data, &origin, on_inner_response);
    if (err == E_TRUNCATED || err == E_MALFORMED || err == E_NOMEM) /* the inner request can't be decoded */
        err = E_INVALID_REQUEST;
    if (err)
        respond_with_error(r, err);
}
