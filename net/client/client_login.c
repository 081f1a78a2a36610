/* Logs in on a connection of the client: SaslHandshake, then SaslAuthenticate until the mechanism is done. If
 * the server ends the session after a time, the client logs in again on the same connection before it sends
 * the next call. */
#include "net/client/client_connection.h"
#include "proto/schema/SaslAuthenticate.h"
#include "proto/schema/SaslHandshake.h"

static void process_server_token(struct peer *p, struct slice token);

static void fail_login(struct peer *p, enum err err, struct slice message)
{
    peer_record_error(p, err, message.len ? message : SLICE(err_text(err)));
    peer_fail(p, err);
}

/* Sends one request of the login, ahead of the calls that wait for the connection. `in` is allocated from
 * login_arena. */
static void send_login_request(struct peer *p, int16_t key, const void *in,
                               void (*done)(struct client_call *call))
{
    struct client_call *call = &p->login_call;

    client_call_init(call, key, client_any(), in, &p->login_arena);
    call->version_min = 1;
    call->done = done;
    call->client = p->client;
    call->peer = p;
    list_init(&call->link);
    list_init(&call->all);
    peer_transmit(p, call);
}

static void authenticate_done(struct client_call *call)
{
    struct peer *p = call->peer;
    const struct SaslAuthenticateResponse *out = call->out;

    if (p->state != PEER_LOGIN)
        return;
    if (call->err) {
        fail_login(p, call->err, SLICE_NULL);
        return;
    }
    if (out->error_code) {
        fail_login(p, err_of_wire(out->error_code), out->error_message);
        return;
    }

    /* The client logs in again when four fifths of the session have passed. */
    const int64_t ms = min(out->session_lifetime_ms, SASL_SESSION_MS_MAX);

    p->login_again = ms > 0 ? loop_now(p->client->o.net) + ms * (NS_PER_MS * 4 / 5) : 0;
    process_server_token(p, out->auth_bytes);
}

static void run_login_step(struct pool_job *job)
{
    struct peer *p = container_of(job, struct peer, login_step.job);
    uint8_t random[SCRAM_NONCE];

    io_random(p->login.io, random, sizeof(random));
    p->login_step.err =
        sasl_client_step(&p->login, p->login_step.in, random, &p->login_step.out, &p->login_step.done);
}

static void send_token_or_finish(struct peer *p)
{
    if (p->login_step.err) {
        const enum err err = p->login.gssapi ? E_SASL_AUTHENTICATION_FAILED : p->login_step.err;

        fail_login(p, err, p->login.why ? SLICE(p->login.why) : SLICE_NULL);
    } else if (p->login_step.done) {
        arena_reset(&p->login_arena);
        (void)peer_login_stop(p);
        peer_set_ready(p);
    } else {
        struct SaslAuthenticateRequest *in = proto_new(&SaslAuthenticateRequest_type, &p->login_arena, 1);

        in->auth_bytes = p->login_step.out;
        send_login_request(p, API_SaslAuthenticate, in, authenticate_done);
    }
}

static void on_login_step_done(struct msg *call)
{
    struct peer *p = container_of(call, struct peer, login_step.job.call);

    p->login_step.running = false;
    if (p->login_closed) {
        (void)peer_login_stop(p);
        peer_end(p);
    } else if (p->state == PEER_LOGIN) {
        send_token_or_finish(p);
    }
}

/* Runs the mechanism's next step in the pool. `token` is the server's latest token, which lies in
 * login_arena, and is null in the first step. */
static void process_server_token(struct peer *p, struct slice token)
{
    const struct client_options *o = &p->client->o;

    p->login_step.running = true;
    p->login_step.in = token;
    pool_call(o->net, o->dialing, &p->login_step.job, run_login_step, on_login_step_done);
}

bool peer_login_stop(struct peer *p)
{
    p->login_closed = p->login_step.running;
    if (p->login_closed) {
        pool_cancel(&p->login_step.job);
        return false;
    }
    gssapi_drop(p->login.gssapi);
    p->login.gssapi = NULL;
    return true;
}

/* Fails the login with a message that lists the mechanisms which the server accepts. */
static void fail_for_mechanism(struct peer *p, const struct SaslHandshakeResponse *out)
{
    struct bytes message;

    bytes_init(&message, p->client->heap);
    bytes_printf(&message, "the server doesn't accept %s", sasl_name(p->login.login->mechanism));
    for (int i = 0; i < out->mechanisms.n; i++)
        bytes_printf(&message, "%s%.*s", i ? ", " : "; it accepts ", STR(out->mechanisms.v[i]));
    fail_login(p, err_of_wire(out->error_code), bytes_slice(&message));
    bytes_drop(&message);
}

static void handshake_done(struct client_call *call)
{
    struct peer *p = call->peer;
    const struct SaslHandshakeResponse *out = call->out;

    if (p->state != PEER_LOGIN)
        return;
    if (call->err)
        fail_login(p, call->err, SLICE_NULL);
    else if (out->error_code)
        fail_for_mechanism(p, out);
    else
        process_server_token(p, SLICE_NULL);
}

void peer_login(struct peer *p)
{
    const struct sasl_login *login = client_security_login(p->client->o.security);

    p->state = PEER_LOGIN;
    arena_reset(&p->login_arena);
    p->login = (struct sasl_client){.login = login, .arena = &p->login_arena, .io = p->client->o.io};
    if (login->mechanism == SASL_GSSAPI)
        p->login.gssapi = gssapi_new(p->client->heap, &login->kerberos,
                                     arena_printf(&p->login_arena, "%s@%s", login->service, p->host));

    struct SaslHandshakeRequest *in = proto_new(&SaslHandshakeRequest_type, &p->login_arena, 1);

    in->mechanism = SLICE(sasl_name(login->mechanism));
    send_login_request(p, API_SaslHandshake, in, handshake_done);
}
