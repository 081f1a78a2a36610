/* Checks the new voter of an AddRaftVoter request before the quorum adds it. The active controller connects
 * to the address in the request. The response to ApiVersions shows whether the node there supports the
 * quorum's kraft.version. The response to RaftHello, sent with VoterId -1, gives its node id and directory
 * id. */
#include "base/call.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "broker/control/voters/raft_transport_internal.h"
#include "metadata/features.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/RaftHello.h"
#include <stdio.h>

/* ---- on net[0] ---- */

static bool supports_kraft_version(const struct ApiVersionsResponse *has, int version)
{
    each (f, has->supported_features)
        if (slice_eq(f->name, SLICE(FEATURE_KRAFT)))
            return f->min_version <= version && version <= f->max_version;
    return false;
}

/* `why` completes the sentence "the node at ADDRESS …". */
static enum err refuse_voter(struct voter_check *v, const char *why)
{
    return error_because(E_INVALID_REQUEST, v->why, sizeof(v->why), "the node at %.60s %.80s", v->at, why);
}

static enum err response_check(struct voter_check *v, const struct RaftHelloResponse *out)
{
    char text[UUID_TEXT_LEN + 1], why[100];

    if (out->error_code) {
        snprintf(why, sizeof(why), "refuses this controller: %.*s", (int)out->error_message.len,
                 out->error_message.len ? (const char *)out->error_message.p : "");
        return refuse_voter(v, why);
    }
    if (out->node_id != v->node) {
        snprintf(why, sizeof(why), "is node %d", out->node_id);
        return refuse_voter(v, why);
    }
    if (!uuid_eq(out->directory_id, v->directory_id)) {
        uuid_text(out->directory_id, text);
        snprintf(why, sizeof(why), "has directory id %s", text);
        return refuse_voter(v, why);
    }
    if (!supports_kraft_version(node_call_versions(&v->call), v->kraft_version))
        return refuse_voter(v, "doesn't support this quorum's kraft.version");
    return E_OK;
}

static enum err refuse_address(struct voter_check *v)
{
    return error_because(E_INVALID_REQUEST, v->why, sizeof(v->why), "invalid address: %.*s", (int)v->host.len,
                         v->host.len ? (const char *)v->host.p : "");
}

static enum err check_hello_result(struct voter_check *v)
{
    if (v->transport->ending)
        return E_NOT_CONTROLLER;
    switch (v->call.err) {
    case E_OK:
        return response_check(v, v->call.out);
    case E_UNSUPPORTED_VERSION:
        return refuse_voter(v, "is no weir controller");
    case E_INVALID_REQUEST:
        return refuse_address(v);
    default:
        return error_because(E_REQUEST_TIMED_OUT, v->why, sizeof(v->why),
                             "node %d can't be reached at %.60s: %s", v->node, v->at, err_text(v->call.err));
    }
}

static void hello_done(struct node_call *call)
{
    struct voter_check *v = container_of(call, struct voter_check, call);

    v->err = check_hello_result(v);
    loop_return(&v->msg);
}

/* Returns the target for the check. A call that has a node id may reach the node even if its host name fails
 * (net/client/client.h), which would hide a mistyped address. So the call gets the id only if
 * controller.quorum.voters has the same address. */
static struct target choose_target(const struct voter_check *v)
{
    int n;
    const struct config_voter *voters = config_voters(v->transport->node->config, &n);

    for (int i = 0; i < n; i++)
        if (voters[i].id == v->node && voters[i].port == v->port && slice_is(v->host, voters[i].host))
            return to_node_at(v->node, v->at);
    return to_address(v->at);
}

static void send_check_hello(struct msg *call)
{
    struct voter_check *v = container_of(call, struct voter_check, msg);

    if (v->host.len == 0 || v->host.len > DIAL_HOST_MAX || memchr(v->host.p, 0, v->host.len)) {
        v->err = refuse_address(v);
        loop_return(call);
        return;
    }
    dial_format_address(v->at, v->host, v->port);
    raft_hello_fill(v->transport, -1, &v->hello);
    v->call = (struct node_call){.to = choose_target(v),
                                 .api_key = API_RaftHello,
                                 .in = &v->hello,
                                 .arena = &v->arena,
                                 .timeout_ms = v->timeout_ms,
                                 .done = hello_done};
    channel_send(v->transport->queries, &v->call);
}

/* ---- on the control loop ---- */

static void on_voter_check_done(struct msg *call)
{
    struct voter_check *v = container_of(call, struct voter_check, msg);

    arena_drop(&v->arena);
    v->done(v, v->err); /* may free v */
}

void voter_check_start(struct raft_transport *l, struct voter_check *v)
{
    ASSERT(!l->stopping && v->timeout_ms > 0);
    v->transport = l;
    v->why[0] = 0;
    arena_init(&v->arena, l->node->heap, SIZE_MAX);
    loop_call(l->control, l->net, &v->msg, send_check_hello, on_voter_check_done);
}
