/* Checks the new voter of an AddRaftVoter request before the quorum adds it. The active controller connects to
 * the address in the request. The answer to ApiVersions tells whether the node there supports the quorum's
 * kraft.version. The answer to RaftHello, sent with VoterId -1, tells its node id and directory id. */
#include "broker/peer/dial.h"
#include "broker/voters/raft_transport_internal.h"
#include "metadata/features.h"
#include <stdio.h>

static void check_deliver(struct msg *msg)
{
    struct voter_check *v = container_of(msg, struct voter_check, msg);

    v->done(v, v->err); /* may free v */
}

static void check_end(struct voter_check *v)
{
    arena_drop(&v->arena);
    loop_post(v->link->control, &v->msg, check_deliver);
}

static void check_client_closed(void *arg)
{
    struct voter_check *v = arg;
    struct raft_transport *l = v->link;

    check_end(v);
    raft_client_closed(l);
}

static void check_close(struct voter_check *v)
{
    if (v->closing)
        return;
    v->closing = true;
    list_remove(&v->in_checks);
    client_close(v->client, check_client_closed, v);
}

static void check_kraft_version(void *arg, int32_t node, const struct ApiVersionsResponse *has)
{
    struct voter_check *v = arg;

    v->kraft_known = false;
    for (int i = 0; i < has->supported_features.n; i++) {
        const struct ApiVersionsResponse_SupportedFeatureKey *f = &has->supported_features.v[i];

        if (slice_eq(f->name, SLICE(FEATURE_KRAFT)))
            v->kraft_known = f->min_version <= v->kraft_version && v->kraft_version <= f->max_version;
    }
}

static enum err refuse(struct voter_check *v, const char *why)
{
    snprintf(v->why, sizeof(v->why), "at %.60s %.90s", v->at, why);
    return E_INVALID_REQUEST;
}

static enum err answer_check(struct voter_check *v, const struct RaftHelloResponse *out)
{
    char text[UUID_TEXT_LEN + 1], why[100];

    if (out->error_code) {
        snprintf(why, sizeof(why), "it refuses this controller: %.*s", (int)out->error_message.len,
                 out->error_message.len ? (const char *)out->error_message.p : "");
        return refuse(v, why);
    }
    if (out->node_id != v->node) {
        snprintf(why, sizeof(why), "is node %d", out->node_id);
        return refuse(v, why);
    }
    if (!uuid_eq(out->directory_id, v->directory_id)) {
        uuid_text(out->directory_id, text);
        snprintf(why, sizeof(why), "node %d has directory %s", out->node_id, text);
        return refuse(v, why);
    }
    return v->kraft_known ? E_OK : refuse(v, "kraft.version isn't supported at the level of this quorum");
}

static void check_answered(struct client_call *call)
{
    struct voter_check *v = call->arg;

    if (v->link->ending)
        v->err = E_NOT_CONTROLLER;
    else if (call->err == E_UNSUPPORTED_VERSION)
        v->err = refuse(v, "the node there is no weir controller");
    else if (!call->err)
        v->err = answer_check(v, call->out);
    else {
        v->err = E_REQUEST_TIMED_OUT;
        snprintf(v->why, sizeof(v->why), "node %d can't be reached at %.60s: %s", v->node, v->at,
                 err_text(call->err));
    }
    check_close(v);
}

static enum err check_dial(struct voter_check *v)
{
    struct raft_transport *l = v->link;
    struct client_options o = dial_options(l->first, DIAL_CONTROLLERS, "raft", v->timeout_ms);
    enum err err;

    if (v->host.len == 0 || v->host.len > DIAL_HOST_MAX || memchr(v->host.p, 0, v->host.len))
        return E_INVALID_REQUEST;
    dial_text(v->at, v->host, v->port);
    o.bootstrap = v->at;
    o.ready = check_kraft_version;
    o.ready_arg = v;
    err = client_new(&o, &v->client);
    if (err)
        return err;
    l->n_clients++;
    list_add(&l->checks, &v->in_checks);
    raft_hello_fill(l, -1, &v->hello);
    client_call_init(&v->call, API_RaftHello, client_any(), &v->hello, &v->arena);
    v->call.timeout_ns = v->timeout_ms * NS_PER_MS;
    v->call.done = check_answered;
    v->call.arg = v;
    client_send(v->client, &v->call);
    return E_OK;
}

static void check_run(struct msg *msg)
{
    struct voter_check *v = container_of(msg, struct voter_check, msg);

    v->err = v->link->ending ? E_NOT_CONTROLLER : check_dial(v);
    if (v->err == E_INVALID_REQUEST)
        snprintf(v->why, sizeof(v->why), "invalid address: %.*s", (int)v->host.len,
                 v->host.len ? (const char *)v->host.p : "");
    if (v->err)
        check_end(v);
}

void voter_check(struct raft_transport *l, struct voter_check *v)
{
    ASSERT(!l->stopping && v->timeout_ms > 0);
    v->link = l;
    v->why[0] = 0;
    v->closing = v->kraft_known = false;
    list_init(&v->in_checks);
    arena_init(&v->arena, l->node->heap, SIZE_MAX);
    loop_post(l->net, &v->msg, check_run);
}

void voter_checks_stop(struct raft_transport *l)
{
    while (!list_empty(&l->checks)) {
        struct voter_check *v = list_first(&l->checks, struct voter_check, in_checks);

        v->err = E_NOT_CONTROLLER;
        check_close(v);
    }
}
