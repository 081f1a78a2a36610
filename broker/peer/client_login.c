/* Logs in on a connection of the client: SaslHandshake, then SaslAuthenticate until the mechanism is done. If the server
 * ends the session after a time, the client logs in again on the same connection before it sends the next call. */
#include "broker/peer/client_connection.h"
#include <stdio.h>

static void process_server_token(struct peer *p, struct slice token);

static void fail_login(struct peer *p, enum err err, struct slice message)
{
    struct client *c = p->client;

    if (message.len)
        (void)snprintf(c->why, sizeof(c->why), "%.*s", (int)message.len, message.p);
    else
        (void)snprintf(c->why, sizeof(c->why), "%s", err_text(err));
    peer_fail(p, err);
}

/* Sends one request of the login. `in` is from login_arena. */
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
    int64_t ms;

    if (p->state != PEER_LOGIN)
        return;
    if (call->err || out->error_code) {
        fail_login(p, call->err ? call->err : err_of_wire(out->error_code),
                   call->err ? SLICE_NULL : out->error_message);
        return;
    }
    ms = out->session_lifetime_ms < SASL_SESSION_MS_MAX ? out->session_lifetime_ms : SASL_SESSION_MS_MAX;
    p->login_again = ms > 0 ? loop_now(p->client->o.net) + ms * (NS_PER_MS * 4 / 5) : 0;
    process_server_token(p, out->auth_bytes);
}

/* token: the server's last one; null in the first step. */
static void send_next_sasl_token(struct peer *p, struct slice token)
{
    struct SaslAuthenticateRequest *in;
    uint8_t random[SCRAM_NONCE];
    struct slice next;
    bool done;
    enum err err;

    io_random(p->client->o.io, random, sizeof(random));
    err = sasl_client_step(&p->login, token, random, &next, &done);
    if (err && p->login.gssapi) {
        struct gssapi_result result;

        gssapi_result(p->login.gssapi, &result);
        fail_login(p, E_SASL_AUTHENTICATION_FAILED, result.why ? SLICE(result.why) : SLICE_NULL);
    } else if (err) {
        fail_login(p, err, SLICE("the server couldn't prove that it knows this user"));
    } else if (done) {
        arena_reset(&p->login_arena);
        gssapi_drop(p->login.gssapi);
        p->login.gssapi = NULL;
        peer_set_ready(p);
    } else {
        in = proto_new(&SaslAuthenticateRequest_type, &p->login_arena, 1);
        in->auth_bytes = next;
        send_login_request(p, API_SaslAuthenticate, in, authenticate_done);
    }
}

static void kerberos_done(void *arg)
{
    struct peer *p = arg;

    if (p->login_closed) {
        (void)peer_login_stop(p);
        peer_end(p);
    } else if (p->state == PEER_LOGIN) {
        send_next_sasl_token(p, SLICE_NULL);
    }
}

static void process_server_token(struct peer *p, struct slice token)
{
    if (p->login.gssapi)
        gssapi_start(p->login.gssapi, p->client->o.names, token, kerberos_done, p);
    else
        send_next_sasl_token(p, token);
}

/* Frees the login's state. Returns false if a Kerberos step is still running; kerberos_done() then ends the connection. */
bool peer_login_stop(struct peer *p)
{
    p->login_closed = gssapi_is_running(p->login.gssapi);
    if (p->login_closed)
        return false;
    gssapi_drop(p->login.gssapi);
    p->login.gssapi = NULL;
    return true;
}

static void handshake_done(struct client_call *call)
{
    struct peer *p = call->peer;
    const struct SaslHandshakeResponse *out = call->out;
    struct bytes known;

    if (p->state != PEER_LOGIN)
        return;
    if (!call->err && !out->error_code) {
        process_server_token(p, SLICE_NULL);
        return;
    }
    bytes_init(&known, p->client->heap);
    bytes_printf(&known, "the server doesn't accept %s", sasl_name(p->login.login->mechanism));
    for (int i = 0; !call->err && i < out->mechanisms.n; i++)
        bytes_printf(&known, "%s%.*s", i ? ", " : "; it accepts ", (int)out->mechanisms.v[i].len,
                     out->mechanisms.v[i].p);
    fail_login(p, call->err ? call->err : err_of_wire(out->error_code),
               call->err ? SLICE_NULL : bytes_slice(&known));
    bytes_drop(&known);
}

void peer_login(struct peer *p)
{
    const struct sasl_login *login = client_security_login(p->client->o.security);
    struct SaslHandshakeRequest *in;

    p->state = PEER_LOGIN;
    arena_reset(&p->login_arena);
    p->login = (struct sasl_client){.login = login, .arena = &p->login_arena};
    if (login->mechanism == SASL_GSSAPI)
        p->login.gssapi =
            gssapi_new(p->client->heap, &login->kerberos,
                       arena_printf(&p->login_arena, "%s@%s", login->service, p->hosts.v[p->host - 1].name));
    in = proto_new(&SaslHandshakeRequest_type, &p->login_arena, 1);
    in->mechanism = SLICE(sasl_name(login->mechanism));
    send_login_request(p, API_SaslHandshake, in, handshake_done);
}
