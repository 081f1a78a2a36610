/* Handles clients that haven't authenticated yet: their requests, their tokens and their limits.
 *
 * 1. A client must complete its authentication within AUTHENTICATE_NS after it has connected.
 * 2. Until then it may send one frame at a time, of at most sasl.server.max.receive.size bytes. Further bytes
 *    aren't read until it has the response. These frames don't count against the budget for requests. Their
 *    memory grows with the bytes that arrive, so an announced length costs nothing.
 * 3. Each loop has LOGIN_SLOTS for such connections, and LOGIN_BYTES_MAX for their frames and the state of
 *    their logins. pending_conns.h says which connection is closed beyond that. The controller listener's
 *    connections log in on the acceptor's loop, so that clients of the other listeners can't lock nodes out.
 * 4. The response to a failed login is delayed by connection.failed.authentication.delay.ms. Then the
 *    connection closes.
 * 5. TLS handshakes and the steps of slow SASL mechanisms run in the pool. Each loop has a queue for either,
 *    with one job at a time. So a flood of logins delays only other logins on the same loops, and a Kerberos
 *    step that hangs delays no TLS handshake. The inter-broker listener has queues of its own, so that
 *    brokers don't wait for the clients of other listeners.
 * 6. On a large machine, a serving loop has several times the limits of rules 3 and 5 (login_capacity()). */
#include "broker/request/internal.h"
#include "broker/request/refusal_events.h"
#include "metadata/token.h"
#include "proto/bigend.h"
#include "proto/schema/SaslAuthenticate.h"
#include "proto/schema/SaslHandshake.h"

enum {
    LOGIN_SLOTS = 2000,
    TLS_SLOTS = 4, /* a connection with TLS takes this many, because its handshake needs memory (tls.h) */
    LOGIN_BYTES_MAX = 8 << 20,
    /* Tokens stay queued in the pool even after their connections close, so they need a limit of their
     * own. */
    STEP_BYTES = 4096, /* the cost of one step, in addition to its frame */
};
#define AUTHENTICATE_NS (10 * NS_PER_S)

/* Returns the factor for a loop's limits on logins. After a restart, thousands of clients log in at once, and
 * the pool does that work on cores that the few serving loops leave idle. So a broker with more than 8 cores
 * runs one login for every two cores: on 32 cores, each of 4 loops runs 4. */
static int login_capacity(const struct net *net)
{
    enum { LOOPS_MIN = 4 };
    const struct serving_loops *serving = net->shared->node->serving;

    if (!serving)
        return 1;
    return max(io_cores(net->io) / 2 / max(serving->n, LOOPS_MIN), 1);
}

void logins_init(struct net *net)
{
    const int capacity = login_capacity(net);

    pending_conns_init(&net->unauthenticated, net->io, capacity * LOGIN_SLOTS,
                       (size_t)capacity * LOGIN_BYTES_MAX);
    for (int i = 0; i < 2; i++) {
        pool_queue_init(&net->handshakes[i], net->shared->node->pool, capacity);
        pool_queue_init(&net->logins[i], net->shared->node->pool, capacity);
    }
}

/* Returns how many bytes the loop's login steps may hold in the pool. */
static size_t steps_bytes_max(const struct net *net)
{
    return net->unauthenticated.bytes_max + (size_t)net->unauthenticated.slots_max * STEP_BYTES;
}

void logins_drop(struct net *net)
{
    pending_conns_drop(&net->unauthenticated);
}

void login_wait_end(struct conn *c)
{
    timer_stop(&c->login_timer);
    pending_conn_remove(&c->unauthenticated);
}

/* Either the time for the login is over (rule 1), or the delay after a failed login is (rule 4). */
static void on_login_timer(struct timer *timer)
{
    struct conn *c = container_of(timer, struct conn, login_timer);
    struct request *r = c->refused;

    if (!r) {
        conn_close(c);
        return;
    }
    c->refused = NULL;
    r->on_close = NULL;
    if (c->state == CONN_OPEN)
        c->state = CONN_DRAINING; /* closes after the response */
    request_respond(r);
}

void login_wait_begin(struct conn *c)
{
    c->login_timer.fire = on_login_timer;
    list_init(&c->login_timer.link);
    authentication_begin(&c->authentication, c->security && c->security->sasl);
    if (!c->security)
        return;
    timer_set(c->net->loop, &c->login_timer, loop_now(c->net->loop) + AUTHENTICATE_NS);
    pending_conn_add(&c->net->unauthenticated, &c->unauthenticated, c, c->security->tls ? TLS_SLOTS : 1);
}

bool login_frame_is_allowed(struct conn *c, size_t size)
{
    const bool is_long_enough = c->authentication.bare || size >= FRAME_MIN; /* a bare token has no header */

    if (size <= (size_t)c->security->token_max && is_long_enough)
        return true;
    TRACE_CLIENT(c->net, &c->peer, net_token_size, size, c->security->token_max);
    return false;
}

/* Counts the connection's largest frame so far, and the state of its login. */
static void login_memory_count(struct conn *c)
{
    pending_conn_set_bytes(&c->unauthenticated,
                           c->login_frame_bytes + authentication_bytes(&c->authentication));
}

void login_frame_grow(struct conn *c)
{
    struct net_request *q = c->reading;
    size_t left = q->r.frame.len - c->read;

    q->buf.len = c->read;
    (void)bytes_more(&q->buf, min(left, c->read));
    q->r.frame.p = q->buf.p;
    c->login_frame_bytes = max(c->login_frame_bytes, q->buf.capacity);
    login_memory_count(c);
}

/* ---- The client's identity ---- */

/* Returns why a user with valid credentials may not log in here, or NULL if the user may. With secure=true,
 * the controller listener is only for super users, which includes the nodes. */
static const char *login_refusal_reason(void *arg, struct slice user)
{
    const struct conn *c = arg;
    const struct node *node = c->net->shared->node;
    const struct principal who = {.type = SLICE("User"), .name = user};

    const bool is_restricted =
        c->net_listener->config->controller && node->authorizer && config_bool(node->config, C_secure);

    if (!is_restricted || authorizer_is_super_user(node->authorizer, &who))
        return NULL;
    return "Authentication failed: only nodes and super users may log in on the controller port";
}

static void log_failed_login(struct conn *c, struct slice user, const char *mechanism, const char *why)
{
    const enum sasl_mechanism m = c->authentication.mechanism;
    const bool has_password = m == SASL_PLAIN || m == SASL_SCRAM_SHA_256 || m == SASL_SCRAM_SHA_512;

    tell_failed_login(&(struct failed_login){.net = c->net->owner,
                                             .log = &c->net->log,
                                             .peer = &c->peer,
                                             .listener = c->net_listener->config->name,
                                             .mechanism = mechanism,
                                             .why = why,
                                             .user = user,
                                             .claimed_at = has_password ? c->security->sasl : NULL});
}

/* Only a listener without SASL takes the principal from the certificate. A client without a certificate stays
 * anonymous. */
bool identity_set_from_certificate(struct conn *c)
{
    struct bytes subject, name;
    bool ok = true;

    if (c->stream.tls)
        pending_conn_set_begun(&c->unauthenticated);
    if (!c->security || c->security->sasl)
        return true;
    bytes_init(&subject, c->net->heap);
    bytes_init(&name, c->net->heap);
    if (stream_peer_name(&c->stream, &subject)) {
        ok = name_rules_apply(c->security->names, bytes_slice(&subject), &name);
        if (ok)
            c->authentication.name =
                heap_copy(c->net->heap, slice_of(name.len ? name.p : (uint8_t *)"", name.len));
        else
            TRACE_CLIENT(c->net, &c->peer, net_no_name_rule, STR(subject));
    }
    const char *why = ok ? login_refusal_reason(c, c->authentication.name) : NULL;
    if (why)
        log_failed_login(c, c->authentication.name, "TLS", why);
    bytes_drop(&subject);
    bytes_drop(&name);
    login_wait_end(c);
    return ok && !why;
}

/* Copies the principal and the address into the request, because a request may outlive its connection. */
void identity_copy(const struct conn *c, struct net_request *q)
{
    q->peer = c->peer;
    q->r.peer = &q->peer;
    q->r.principal = &principal_anonymous;
    if (!c->authentication.name.p)
        return;
    q->principal = (struct principal){.type = SLICE("User"),
                                      .name = arena_copy(&q->r.arena, c->authentication.name),
                                      .by_token = c->authentication.by_token};
    q->r.principal = &q->principal;
}

struct account *open_account_of(const struct node *node, const struct principal *who)
{
    if (who->is_this_broker)
        return account_open(node->accounts, SLICE_NULL);
    struct account *a = account_open(node->accounts, who->name.p ? who->name : SLICE(""));

    account_set_super(a, node->authorizer && authorizer_is_super_user(node->authorizer, who));
    return a;
}

struct account *conn_account(struct conn *c)
{
    const struct principal who = {.type = SLICE("User"), .name = c->authentication.name};

    if (!c->account)
        c->account = open_account_of(c->net->shared->node, who.name.p ? &who : &principal_anonymous);
    return c->account;
}

struct account *request_account(const struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);

    if (q->account)
        return q->account;
    if (r->payer.p)
        q->account =
            open_account_of(r->net->node, &(struct principal){.type = SLICE("User"), .name = r->payer});
    else if (r->conn && !conn_is_unauthenticated(r->conn))
        q->account = account_ref(conn_account(r->conn));
    else
        q->account = open_account_of(r->net->node, r->principal);
    return q->account;
}

uint64_t request_user_hash(const struct request *r)
{
    return map_hash(0, user_or_address(request_payer(r), r->peer->ip));
}

/* ---- Requests ---- */

static enum auth_request auth_request_of(int16_t key)
{
    switch (key) {
    case API_ApiVersions:
        return AUTH_VERSIONS;
    case API_SaslHandshake:
        return AUTH_HANDSHAKE;
    case API_SaslAuthenticate:
        return AUTH_TOKEN;
    default:
        return AUTH_OTHER;
    }
}

bool request_is_allowed(const struct conn *c, int16_t key)
{
    return authentication_allows(&c->authentication, auth_request_of(key), loop_now(c->net->loop));
}

void sasl_handshake(struct request *r)
{
    const struct SaslHandshakeRequest *in = r->in;
    struct SaslHandshakeResponse *out = r->out;
    const struct sasl_rules *rules = r->conn && r->conn->security ? r->conn->security->sasl : NULL;
    enum err err = E_ILLEGAL_SASL_STATE;
    int n = 0;

    if (r->conn)
        err = authentication_handshake(&r->conn->authentication, rules, r->net->node->heap, in->mechanism,
                                       r->version == 0, loop_now(r->net->loop));
    out->error_code = err_wire(err);
    out->mechanisms.v = arena_array(&r->arena, *out->mechanisms.v, SASL_MECHANISMS);
    for (int i = 0; i < SASL_MECHANISMS && rules; i++)
        if (sasl_is_enabled(rules, (enum sasl_mechanism)i))
            out->mechanisms.v[n++] = SLICE(sasl_name((enum sasl_mechanism)i));
    out->mechanisms.n = n;
    request_respond(r);
}

static void random_fill(void *arg, void *to, size_t len)
{
    io_random(((struct conn *)arg)->net->io, to, len);
}

static bool scram_find(void *arg, enum sasl_mechanism m, struct slice user, struct scram_credential *out)
{
    const struct image *image = ((struct conn *)arg)->net->owner->image;
    const int8_t stored_as = m == SASL_SCRAM_SHA_512 ? SCRAM_SHA_512 : SCRAM_SHA_256;
    const struct image_scram *s = image ? image_scram(image, user, stored_as) : NULL;

    if (s)
        *out = (struct scram_credential){.salt = s->scram.salt,
                                         .stored_key = s->scram.stored_key,
                                         .server_key = s->scram.server_key,
                                         .iterations = s->scram.iterations};
    return s != NULL;
}

static bool delegation_token_find(void *arg, struct slice id, struct delegation_token *out)
{
    const struct net *net = ((struct conn *)arg)->net;
    const struct image_token *t = net->owner->image ? image_token(net->owner->image, id) : NULL;
    struct slice key = config_token_key(net->shared->node->config);

    if (!t || !key.len || token_is_expired(&t->token, io_wall_ms(net->io)))
        return false;
    out->owner = principal_split(t->token.owner).name;
    out->expires_ms = t->token.expiration_timestamp;
    (void)token_hmac(key, id, out->hmac);
    return true;
}

/* Returns why a login has failed, for the operator's log, which may say more than the client is told. */
static const char *failure_for_log(const struct auth_result *result)
{
    if (result->detail)
        return result->detail;
    return result->why ? result->why : "the credentials are invalid";
}

/* Gives the client's next token to its SASL mechanism, and acts on a login that has succeeded or failed.
 * After E_BUSY, the caller closes the connection without a response. */
static enum err process_sasl_token(struct conn *c, struct slice token, struct auth_result *out)
{
    struct authentication *a = &c->authentication;
    const struct sasl_world world = {.random = random_fill,
                                     .scram = scram_find,
                                     .delegation_token = delegation_token_find,
                                     .refusal = login_refusal_reason,
                                     .arg = c,
                                     .now_ms = io_wall_ms(c->net->io)};
    int64_t now = loop_now(c->net->loop);
    enum err err = authentication_process_token(
        a, token, &world, c->net->heap, c->security ? c->security->session_ms[a->mechanism] : 0, now, out);

    if (err == E_SASL_AUTHENTICATION_FAILED || err == E_BUSY)
        log_failed_login(c, out->user, sasl_name(a->mechanism), failure_for_log(out));
    if (err == E_SASL_AUTHENTICATION_FAILED)
        timer_set(c->net->loop, &c->login_timer, now + c->security->refusal_delay_ns);
    else if (a->state == AUTH_READY)
        login_wait_end(c);
    login_memory_count(c);
    if (!err && a->state == AUTH_READY && !admission_admit_user(c))
        return E_BUSY;
    return err;
}

static void on_refused_conn_closed(struct request *r)
{
    request_respond(r); /* its connection has closed, so nothing is sent */
}

/* Answers a SaslAuthenticate request. After a failed login, on_login_timer() sends the response (rule 4). */
static void token_respond(struct request *r)
{
    const struct SaslAuthenticateRequest *in = r->in;
    struct SaslAuthenticateResponse *out = r->out;
    struct auth_result response = {.token = SLICE("")};
    enum err err = E_ILLEGAL_SASL_STATE;

    if (r->conn)
        err = process_sasl_token(r->conn, in->auth_bytes, &response);
    if (err == E_BUSY) {
        request_abort(r);
        return;
    }
    out->error_code = err_wire(err);
    if (err == E_ILLEGAL_SASL_STATE)
        out->error_message = SLICE("SaslAuthenticate request received after successful authentication");
    else if (err && response.why)
        out->error_message = SLICE(response.why);
    else if (err)
        out->error_message = SLICE(arena_printf(&r->arena,
                                                "Authentication failed during authentication due to invalid "
                                                "credentials with SASL mechanism %s",
                                                sasl_name(r->conn->authentication.mechanism)));
    out->auth_bytes = arena_copy(&r->arena, response.token);
    out->session_lifetime_ms = response.lifetime_ms;
    if (err == E_SASL_AUTHENTICATION_FAILED) {
        request_enter_phase(r, TIME_IDLE);
        r->on_close = on_refused_conn_closed;
        r->conn->refused = r;
        return;
    }
    if (r->conn)
        authentication_free_finished_exchange(&r->conn->authentication, r->net->node->heap);
    request_respond(r);
}

/* After SaslHandshake version 0, tokens and their responses have only a length in front and no request
 * header. They count as SaslAuthenticate. */
static void bare_token_respond(struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);
    struct conn *c = q->r.conn;
    struct auth_result response;
    enum err err = E_CANCELED;
    uint8_t len[4];

    if (c)
        err = process_sasl_token(c, q->r.frame, &response);
    if (err == E_BUSY) {
        request_abort(&q->r);
        return;
    }
    if (err) { /* the timer closes the connection */
        request_end_without_response(&q->r);
        return;
    }
    put_be32(len, (uint32_t)response.token.len);
    bytes_add(&q->encoded, len, sizeof(len));
    bytes_add(&q->encoded, response.token.p, response.token.len);
    authentication_free_finished_exchange(&c->authentication, c->net->heap);
    q->inline_parts[0] = (struct part){.mem = bytes_slice(&q->encoded), .len = q->encoded.len};
    q->parts = q->inline_parts;
    q->n_parts = 1;
    q->response_bytes = q->encoded.len;
    request_finish_encoded(q, E_OK);
}

static void respond_to_token(struct request *r)
{
    if (r->in)
        token_respond(r);
    else
        bare_token_respond(r);
}

/* A step of a slow mechanism, in the pool. It may outlive its connection. */
struct login_step {
    struct pool_job job;
    struct request *request;
    struct slice token;
    struct io *io;
    struct auth_exchange *exchange;
    struct listener_security *security; /* a reference, for the rules and the keys */
};

static void run_login_step(struct pool_job *job)
{
    struct login_step *s = container_of(job, struct login_step, job);
    const struct sasl_world world = {
        .now_ms = io_wall_ms(s->io), .keys = token_keys_newest(s->security->keys), .io = s->io};

    auth_exchange_step(s->exchange, s->token, &world);
}

static void cancel_login_step(struct request *r)
{
    pool_cancel(&((struct login_step *)r->state)->job);
}

static void on_login_step_done(struct msg *call)
{
    struct login_step *s = container_of(call, struct login_step, job.call);
    struct request *r = s->request;
    struct net *net = r->net->net;

    if (r->conn)
        authentication_return_exchange(&r->conn->authentication, s->exchange);
    else
        auth_exchange_drop(s->exchange, net->heap);
    listener_security_unref(s->security);
    heap_free(net->heap, s);
    net->login_bytes -= STEP_BYTES + r->frame.len;
    r->on_close = NULL;
    respond_to_token(r);
}

/* Processes a token and responds. A slow mechanism lends its exchange to a job in the pool, and the
 * connection isn't read until that job has ended (conn.c). */
static void start_processing_token(struct request *r, struct slice token)
{
    struct auth_exchange *lent = r->conn ? authentication_lend_exchange(&r->conn->authentication) : NULL;
    struct net *net = r->net->net;

    if (!lent) {
        respond_to_token(r);
        return;
    }
    if (net->login_bytes > steps_bytes_max(net)) {
        authentication_return_exchange(&r->conn->authentication, lent);
        request_abort(r);
        return;
    }
    net->login_bytes += STEP_BYTES + r->frame.len;
    struct login_step *s = heap_alloc(net->heap, sizeof(*s));

    r->state = s;
    *s = (struct login_step){.request = r,
                             .token = token,
                             .io = net->io,
                             .exchange = lent,
                             .security = listener_security_ref(r->conn->security)};
    r->on_close = cancel_login_step;
    pool_call(net->loop, &net->logins[r->conn->net_listener->between_brokers], &s->job, run_login_step,
              on_login_step_done);
}

void sasl_authenticate(struct request *r)
{
    start_processing_token(r, ((const struct SaslAuthenticateRequest *)r->in)->auth_bytes);
}

void token_dispatch(struct net_request *q)
{
    q->r.handler = q->r.conn->net_listener->serve(API_SaslAuthenticate);
    start_processing_token(&q->r, q->r.frame);
}
