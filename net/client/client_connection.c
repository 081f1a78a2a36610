/* One connection of the client that brokers and tools use (client.h): host lookup, connection setup,
 * ApiVersions, then pipelined calls. If the connection fails before it is ready, the host's next address is
 * tried. If the last address fails too, the waiting calls end with the error. */
#include "net/client/client_connection.h"
#include "base/trace.h"
#include "metadata/program.h"
#include "net/backoff.h"
#include "net/seen_addresses.h"
#include "proto/bigend.h"
#include <stdio.h>

enum { TLS_ALERT = 0x1503 }; /* the first two bytes of a TLS alert */
/* How long an address may take to accept a connection while another address could be tried: SKIP_ADDRESS_MS
 * for a bootstrap server, and from SKIP_NAME_MS up to SKIP_NAME_MAX_MS for a node's host name. */
enum { SKIP_ADDRESS_MS = 1000, SKIP_NAME_MS = 200, SKIP_NAME_MAX_MS = 3200 };

/* Returns true if a node calls another node by a host name, for which DNS may be out of date. The paragraph
 * "Names" in client.h then applies. */
static bool is_named_node(const struct peer *p)
{
    return p->client->o.seen && p->node >= 0 && host_may_move(SLICE(p->host));
}

/* ---- Sending ---- */

/* A call ends only when it has its result and the socket has released its request. `err` is ignored, because
 * the connection ends with the same error. */
static void on_request_sent(struct out *out, enum err err)
{
    struct client_call *call = container_of(out, struct client_call, sent);

    call->sending = false;
    if (call->stage == CALL_FINISHED)
        call_end(call, call->err);
}

/* Gives the call its result. If the socket still uses the request, on_request_sent() ends the call later. */
static void call_finish(struct client_call *call, enum err err)
{
    list_remove(&call->link);
    if (call->buffer)
        call->buffer->paused = NULL;
    call->stage = CALL_FINISHED;
    call->err = err;
    if (!call->sending)
        call_end(call, err);
}

/* Sets call->version to the highest version that both the call and the node support. */
static enum err choose_call_version(const struct peer *p, struct client_call *call)
{
    if (call->only_to_weir && program_of_peer(p->versions) == PROGRAM_KAFKA)
        return E_UNSUPPORTED_VERSION;
    each (v, p->versions->api_keys) {
        if (v->api_key != call->api->key)
            continue;
        call->version = min(v->max_version, call->version_max);
        if (call->version >= v->min_version && call->version >= call->version_min)
            return E_OK;
    }
    return E_UNSUPPORTED_VERSION;
}

void peer_transmit(struct peer *p, struct client_call *call)
{
    enum err err = E_OK;

    if (call != &p->versions_call) /* ApiVersions comes before the node's versions are known. */
        err = choose_call_version(p, call);
    list_remove(&call->link);
    bytes_init(&call->frame, p->client->heap);
    call->correlation = p->next_correlation++;
    if (!err)
        err = proto_request_frame(call->api, call->version, call->correlation, SLICE(p->client->client_id),
                                  call->in, &call->frame, NULL);
    if (err) {
        call_end(call, err);
        return;
    }
    list_add(&p->pending, &call->link);
    call->stage = CALL_SENT;
    call->part = (struct part){.mem = bytes_slice(&call->frame), .len = call->frame.len};
    call->sent = (struct out){.v = &call->part, .n = 1, .done = on_request_sent};
    call->sending = true;
    stream_send(&p->stream, &call->sent);
}

void peer_add_call(struct peer *p, struct client_call *call)
{
    list_remove(&call->link);
    list_add(&p->waiting, &call->link);
    call->peer = p;
    call->stage = CALL_WAITING;
    if (p->state == PEER_READY && p->login_again && loop_now(p->client->o.net) >= p->login_again)
        peer_login(p);
    else if (p->state == PEER_READY)
        peer_transmit(p, call);
    else if (p->state == PEER_IDLE)
        peer_start(p);
}

void calls_fail(struct list *calls, enum err why, const struct connect_error *error)
{
    struct list ended;

    list_init(&ended);
    list_take(&ended, calls); /* A call that a `done` starts isn't among these. */
    while (!list_empty(&ended)) {
        struct client_call *call = container_of(ended.next, struct client_call, link);

        call->connect_error = why == E_CANCELED ? NULL : error;
        call_finish(call, why);
    }
}

void peer_record_error(struct peer *p, enum err err, struct slice detail)
{
    const struct client_security *security = p->client->o.security;
    const struct connect_facts facts = {.err = err,
                                        .tls_fault =
                                            err == E_TLS ? stream_tls_fault(&p->stream) : TLS_FAULT_OTHER,
                                        .resolving = p->state == PEER_LOOKUP,
                                        .uses_tls = client_security_tls(security) != NULL,
                                        .logs_in = client_security_login(security) != NULL,
                                        .first_contact = p->is_bootstrap && p->received == 0,
                                        .has_versions = p->versions != NULL,
                                        .got_tls_alert = !p->versions && get_be16(p->head) == TLS_ALERT};
    const enum connect_problem problem = connect_problem_of(&facts);
    struct connect_error *e = &p->error;

    if (p->has_error && connect_problem_is_lasting(e->problem) && e->problem >= problem)
        return;
    p->has_error = true;
    *e = (struct connect_error){.problem = problem, .err = err, .node = p->node};
    (void)snprintf(e->address, sizeof(e->address), strchr(p->host, ':') ? "[%s]:%u" : "%s:%u", p->host,
                   p->port);
    if (detail.len) {
        (void)snprintf(e->detail, sizeof(e->detail), "%.*s", STR(detail));
        p->client->why = e->detail;
    }
}

/* ---- ApiVersions ---- */

/* Version 5 only adds the ids of the expected node and cluster. A node that lacks version 5 costs a second
 * request, so that version is used only where the ids matter. */
enum { API_VERSIONS_PLAIN = 4, API_VERSIONS_WITH_IDS = 5 };

static void versions_done(struct client_call *call);

static void peer_request_versions(struct peer *p, int16_t version)
{
    struct client_call *call = &p->versions_call;

    proto_defaults(&ApiVersionsRequest_type, &p->versions_request);
    p->versions_request.client_software_name = SLICE("weir");
    p->versions_request.client_software_version = SLICE(p->client->software_version);
    if (version >= API_VERSIONS_WITH_IDS) {
        p->versions_request.cluster_id = SLICE(p->client->o.cluster_id);
        p->versions_request.node_id = p->node;
    }
    *call = (struct client_call){.api = proto_api(API_ApiVersions),
                                 .in = &p->versions_request,
                                 .arena = &p->arena,
                                 .version = version,
                                 .done = versions_done,
                                 .client = p->client,
                                 .peer = p};
    list_init(&call->link);
    list_init(&call->all);
    p->state = PEER_VERSIONS;
    peer_transmit(p, call);
}

/* Returns true if the node lacks the request's version of ApiVersions, and is to be asked once more. Such a
 * node responds in version 0, and lists its own versions of that API. At a node's last seen address there is
 * no second request, because only version 5 confirms that this is the right node. */
static bool should_ask_in_older_version(const struct peer *p, const struct client_call *call, enum err err)
{
    const struct ApiVersionsResponse *response = call->out;

    if (call->err || err != E_UNSUPPORTED_VERSION)
        return false;
    return call->version > 0 && response->api_keys.n == 1 && !p->seen.dialled;
}

/* Logs, once, that the node's host name leads to a different node. */
static void log_other_node(struct peer *p)
{
    if (!is_named_node(p) || p->seen.dialled || p->logged_other_node)
        return;
    p->logged_other_node = true;
    TRACE(p->client->o.io, name_leads_elsewhere, p->host, p->port, p->node, p->client->o.cluster_id);
}

/* Goes on with the login after ApiVersions, or makes the connection ready if the client doesn't log in. */
static void versions_done(struct client_call *call)
{
    struct peer *p = call->peer;
    const struct ApiVersionsResponse *response = call->out;
    const enum err err = call->err ? call->err : err_of_wire(response->error_code);

    if (p->state != PEER_VERSIONS)
        return;
    if (should_ask_in_older_version(p, call, err)) {
        const int16_t newest = response->api_keys.v[0].max_version;

        peer_request_versions(p, newest < call->version ? newest : 0);
        return;
    }
    if (err == E_REBOOTSTRAP_REQUIRED) /* The node doesn't have the ids that the request names. */
        log_other_node(p);
    if (err) {
        peer_fail(p, err == E_REBOOTSTRAP_REQUIRED ? E_BROKER_NOT_AVAILABLE : err);
        return;
    }
    timer_stop(&p->skip_address);
    p->versions = response;
    if (client_security_login(p->client->o.security))
        peer_login(p);
    else
        peer_set_ready(p);
}

void peer_set_ready(struct peer *p)
{
    p->state = PEER_READY;
    if (!p->was_ready && p->client->o.ready)
        p->client->o.ready(p->client->o.ready_arg, p->node, p->versions);
    p->was_ready = true;
    p->has_error = p->logged_other_node = false;
    if (p->racing)
        bootstrap_on_ready(p);
    while (p->state == PEER_READY && !list_empty(&p->waiting))
        peer_transmit(p, container_of(p->waiting.next, struct client_call, link));
}

/* ---- Receiving ---- */

/* Returns true for the ApiVersions and SASL calls, which are sent before the server is trusted. */
static bool is_setup_call(const struct peer *p, const struct client_call *call)
{
    return call == &p->versions_call || call == &p->login_call;
}

size_t call_response_max(const struct client_call *call, size_t request_bytes)
{
    const bool is_trusted = !call->peer || !is_setup_call(call->peer, call);
    const size_t more = is_trusted ? call->response_more + call->client->o.response_more : 0;

    return RESPONSE_USUAL_MAX + RESPONSE_PER_REQUEST_BYTE * request_bytes + more;
}

const struct ApiVersionsResponse *client_call_versions(const struct client_call *call)
{
    return call->peer->versions;
}

enum err client_decode(const struct proto_api *api, int version, struct slice frame, size_t max,
                       struct arena *a, void *out)
{
    size_t arena_max = arena_limit(a, max);
    enum err err = proto_response_body(api, version, frame, a, out);

    a->max = arena_max;
    if (err)
        proto_defaults(api->response, out);
    return err == E_NOMEM ? E_MESSAGE_TOO_LARGE : err;
}

static enum err frame_decode(struct peer *p, struct client_call *call)
{
    int version = call->version;
    int32_t correlation;
    enum err err = proto_response_header(p->frame, &correlation);

    if (err)
        return err;
    if (correlation != call->correlation)
        return E_MALFORMED;
    /* A node refuses a version of ApiVersions in version 0. The error code follows the correlation id. */
    if (call == &p->versions_call && p->frame.len >= 6 &&
        get_be16(p->frame.p + 4) == err_wire(E_UNSUPPORTED_VERSION))
        version = 0;
    call->out = proto_new(call->api->response, call->arena, 1);
    return client_decode(call->api, version, p->frame, call_response_max(call, call->frame.len), call->arena,
                         call->out);
}

/* Decodes the response, and finishes the oldest pending call. A response that is too large for its call ends
 * only that call. Any other error, and any error during the setup, closes the connection. */
static void on_frame_complete(struct peer *p)
{
    struct client_call *call = container_of(p->pending.next, struct client_call, link);
    enum err err = frame_decode(p, call);

    p->frame = SLICE_NULL;
    p->got = 0;
    if (err && (err != E_MESSAGE_TOO_LARGE || is_setup_call(p, call))) {
        call->out = NULL;
        peer_fail(p, E_MALFORMED);
        return;
    }
    call_finish(call, err);
}

/* Returns the memory for a response of `size` bytes, from the call's buffer or its arena. If the buffer's
 * owner refuses the size for now, only the response's beginning is read, until response_buffer_resume(). */
static struct slice frame_alloc(struct peer *p, const struct client_call *call, size_t size)
{
    struct response_buffer *b = call->buffer;

    if (!b)
        return slice_of(arena_alloc(call->arena, size), size);
    if (!b->reserve(b, size)) {
        ASSERT(size > RESPONSE_SMALL_MAX);
        b->paused = p;
        size = RESPONSE_SMALL_MAX; /* enough for what has been read together with the size */
    }
    /* Dropping a buffer that is too small saves copying its content, and keeps it from growing more than
     * needed. */
    if (b->bytes.capacity < size)
        bytes_drop(&b->bytes);
    b->bytes.len = 0;
    return slice_of(bytes_more(&b->bytes, size), size);
}

/* Handles a response's length prefix. A response that is too large is skipped, and ends only its own call,
 * because the calls behind it may be those of other clients. */
static void frame_begin(struct peer *p)
{
    struct client_call *call = list_first(&p->pending, struct client_call, link);
    uint32_t size = get_be32(p->head);
    bool fits = call && size <= call_response_max(call, call->frame.len) + call->records_max;

    if (!call || size < 4 || size > INT32_MAX || (!fits && is_setup_call(p, call))) {
        peer_fail(p, E_MALFORMED);
    } else if (fits) {
        p->frame = frame_alloc(p, call, size);
        p->read = 0;
    } else {
        p->got = 0;
        p->skip = size;
        call_finish(call, E_MESSAGE_TOO_LARGE);
    }
}

/* Takes up to `want` bytes of `in`, and returns how many. Nothing is copied if the socket has read straight
 * into `to`. */
static size_t copy_received_bytes(uint8_t *to, size_t want, struct slice in)
{
    size_t n = min(in.len, want);

    if (to != in.p)
        memcpy(to, in.p, n);
    return n;
}

static bool peer_is_open(const struct peer *p)
{
    return p->state == PEER_VERSIONS || p->state == PEER_LOGIN || p->state == PEER_READY;
}

void response_buffer_resume(struct response_buffer *b)
{
    struct peer *p = b->paused;

    b->paused = NULL;
    if (!p || !peer_is_open(p))
        return;
    (void)bytes_more(&b->bytes, get_be32(p->head) - b->bytes.len);
    p->frame = bytes_slice(&b->bytes);
    stream_resume_reading(&p->stream);
}

/* The rest of a response is read straight into its frame. Between responses, the socket reads into a buffer
 * that all connections of the client share. */
static struct slice get_receive_buffer(struct sock *s)
{
    struct peer *p = container_of(s, struct peer, stream.sock);

    if (!peer_is_open(p))
        return SLICE_NULL;
    if (p->frame.p)
        return slice_of(p->frame.p + p->read, p->frame.len - p->read);
    return slice_of(p->client->scratch, sizeof(p->client->scratch));
}

/* Splits the bytes into responses. Each byte belongs to a response that is skipped, to the current frame, or
 * to the next length prefix. */
static void on_bytes_received(struct sock *s, size_t len)
{
    struct peer *p = container_of(s, struct peer, stream.sock);
    struct slice in = slice_of(get_receive_buffer(s).p, len);

    p->heard_at = loop_now(p->client->o.net);
    if (p->state == PEER_READY)
        p->received += len;
    while (in.len && peer_is_open(p)) {
        size_t n;

        if (p->skip) {
            n = min(in.len, p->skip);
            p->skip -= n;
        } else if (p->frame.p) {
            n = copy_received_bytes(p->frame.p + p->read, p->frame.len - p->read, in);
            p->read += n;
        } else {
            n = copy_received_bytes(p->head + p->got, sizeof(p->head) - p->got, in);
            p->got += (uint8_t)n;
            if (p->got == sizeof(p->head))
                frame_begin(p);
        }
        in = slice_of(in.p + n, in.len - n);
        if (p->frame.p && p->read == get_be32(p->head))
            on_frame_complete(p);
    }
}

/* ---- Start and end ---- */

static void on_socket_open(struct sock *s)
{
    struct peer *p = container_of(s, struct peer, stream.sock);

    if (p->state != PEER_DIALING)
        return;
    timer_stop(&p->setup);
    p->silent = 0;
    p->heard_at = loop_now(p->client->o.net);
    peer_request_versions(p, is_named_node(p) ? API_VERSIONS_WITH_IDS : API_VERSIONS_PLAIN);
}

static void on_setup_timeout(struct timer *timer)
{
    struct peer *p = container_of(timer, struct peer, setup);

    p->silent++;
    peer_fail(p, E_TIMEOUT);
}

/* Sets p->seen.addr to the node's last seen address. Returns false if there is none, or if the host name has
 * that address too. */
static bool find_seen_address(struct peer *p)
{
    const struct client_options *o = &p->client->o;

    p->seen.addr.port = p->port;
    return is_named_node(p) && seen_addresses_find_other(o->seen, p->node, loop_now(o->net), p->addrs,
                                                         p->n_addrs, p->seen.addr.ip);
}

/* Sets the timer for on_node_slow(). Each repetition of the attempt waits twice as long as the one before,
 * because the node may only be far away. */
static void limit_wait_for_node(struct peer *p)
{
    struct loop *net = p->client->o.net;

    timer_set(net, &p->skip_address,
              loop_now(net) + backoff_ms(p->seen.repetitions, SKIP_NAME_MS, SKIP_NAME_MAX_MS) * NS_PER_MS);
}

/* Gives up an address that hasn't accepted the connection yet, but only if the node's last seen address can
 * be tried instead, or is the slow address. */
static void on_node_slow(struct timer *timer)
{
    struct peer *p = container_of(timer, struct peer, skip_address);

    if (p->stream.sock.sent > 0) /* The address has accepted the connection. */
        return;
    if (!p->seen.dialled && !find_seen_address(p)) {
        limit_wait_for_node(p); /* The node may be seen later. */
        return;
    }
    p->has_skipped |= !p->seen.dialled;
    peer_fail(p, E_TIMEOUT);
}

/* Gives up a slow address of a bootstrap server, so that the host's next address is tried. */
static void on_address_slow(struct timer *timer)
{
    struct peer *p = container_of(timer, struct peer, skip_address);

    p->has_skipped = true;
    peer_fail(p, E_TIMEOUT);
}

static void on_socket_closed(struct sock *s, enum err why);

static const struct sock_ops peer_ops = {.open = on_socket_open,
                                         .get_buffer = get_receive_buffer,
                                         .received = on_bytes_received,
                                         .closed = on_socket_closed};

/* Connects to one address, and sets the timers that give that address up. */
static void peer_dial(struct peer *p, const struct addr *to)
{
    const struct client_options *o = &p->client->o;
    int64_t timeout_ns =
        backoff_ms(p->silent, o->setup_ns / NS_PER_MS, o->setup_max_ns / NS_PER_MS) * NS_PER_MS;

    p->state = PEER_DIALING;
    if (timeout_ns > 0)
        timer_set(o->net, &p->setup, loop_now(o->net) + timeout_ns);
    if (p->racing && !p->is_second_try && p->addr < p->n_addrs)
        timer_set(o->net, &p->skip_address, loop_now(o->net) + SKIP_ADDRESS_MS * NS_PER_MS);
    if (is_named_node(p))
        limit_wait_for_node(p);

    const struct stream_tls tls = {
        .context = client_security_tls(o->security), .host = p->host, .io = o->io, .handshakes = o->dialing};

    stream_dial(&p->stream, o->net, &peer_ops, to, &tls);
}

static void lookup_done(struct lookup *l);

static void peer_lookup(struct peer *p)
{
    const struct client_options *o = &p->client->o;

    p->lookup = (struct lookup){.io = o->io,
                                .host = p->host,
                                .port = p->port,
                                .v = p->addrs,
                                .max = PEER_ADDRS_MAX,
                                .done = lookup_done};
    host_lookup_start(o->net, o->dialing, &p->lookup);
}

static void forget_attempt(struct peer *p)
{
    p->resolved = p->has_error = p->has_skipped = p->is_second_try = p->seen.dialled = false;
    p->addr = p->n_addrs = p->seen.repetitions = 0;
}

/* Begins the attempt again after all addresses have failed, if an address was skipped, because that address
 * may only be slow. A node's attempt begins with a new lookup. A bootstrap server's addresses get one more
 * try, unless the server has a problem that a retry won't fix. */
static void repeat_if_skipped(struct peer *p)
{
    if (!p->has_skipped)
        return;
    if (p->seen.dialled) {
        p->resolved = p->has_skipped = p->seen.dialled = false;
        p->seen.repetitions++;
    } else if (p->is_bootstrap && !p->is_second_try && !connect_problem_is_lasting(p->error.problem)) {
        p->is_second_try = true;
        p->addr = 0;
    }
}

static void forget_connection(struct peer *p)
{
    p->versions = NULL;
    p->was_ready = false;
    p->login_again = 0;
    p->frame = SLICE_NULL;
    p->got = 0;
    p->skip = 0;
    p->why = E_OK;
}

/* Takes the next step of an attempt to connect: looks up the host, dials each of its addresses, dials the
 * node's last seen address, and finally fails the waiting calls. The attempt ends early if nobody needs the
 * connection any more. */
static void try_next_address(struct peer *p)
{
    struct client *c = p->client;
    const bool canceled = p->why == E_CANCELED;
    const bool is_needed = !c->closing && (p->racing || !list_empty(&p->waiting));

    forget_connection(p);
    if (p->addr == p->n_addrs && !canceled)
        repeat_if_skipped(p);
    if (!is_needed) {
        p->state = PEER_IDLE;
        if (p->addr < p->n_addrs && !canceled) /* The next attempt begins with an untried address. */
            p->first_addr = (p->first_addr + p->addr) % p->n_addrs;
        client_on_peer_idle(c);
    } else if (p->addr < p->n_addrs) {
        peer_dial(p, &p->addrs[(p->first_addr + p->addr++) % p->n_addrs]);
    } else if (!p->resolved) {
        p->state = PEER_LOOKUP;
        peer_lookup(p);
    } else if (!canceled && !p->seen.dialled && find_seen_address(p)) {
        p->seen.dialled = true;
        peer_dial(p, &p->seen.addr);
    } else {
        p->state = PEER_IDLE;
        if (p->racing)
            bootstrap_on_failed(p);
        calls_fail(&p->waiting, p->error.err, &p->error);
        client_on_peer_idle(c);
    }
}

void peer_end(struct peer *p)
{
    struct client *c = p->client;
    bool was_ready = p->was_ready;
    enum err why = p->why;

    calls_fail(&p->pending, why, &p->error);
    /* Unless an attempt to connect has just failed at one address, a new attempt begins, for the calls that
     * have arrived while the connection was closing. */
    if (was_ready || !p->has_error || (p->racing && why == E_CANCELED))
        forget_attempt(p);
    arena_reset(&p->arena);
    try_next_address(p);
    if (was_ready && !c->closing && c->o.ended)
        c->o.ended(c->o.ended_arg, p->node);
}

static void on_socket_closed(struct sock *s, enum err why)
{
    struct peer *p = container_of(s, struct peer, stream.sock);

    if (!p->why)
        p->why = why;

    /* A node's last seen address is only a guess. If it fails, the calls get the error of the host name. */
    const bool was_wrong_hint = p->seen.dialled && !p->versions && p->why != E_CANCELED;
    const bool is_awaited = p->racing || !list_empty(&p->waiting) || !list_empty(&p->pending);

    if (is_awaited && !was_wrong_hint)
        peer_record_error(p, p->why, p->why == E_TLS ? SLICE(stream_error_text(&p->stream)) : SLICE_NULL);
    p->state = PEER_CLOSING;
    timer_stop(&p->setup);
    timer_stop(&p->skip_address);
    if (peer_login_stop(p))
        peer_end(p);
}

void peer_fail(struct peer *p, enum err why)
{
    if (p->client->closing)
        pool_cancel(&p->lookup.job);
    if (p->state == PEER_IDLE || p->state == PEER_LOOKUP || p->state == PEER_CLOSING)
        return;
    p->state = PEER_CLOSING;
    p->why = why;
    timer_stop(&p->setup);
    timer_stop(&p->skip_address);
    stream_close(&p->stream);
    stream_close(&p->stream); /* The second call closes at once, even if the node doesn't read. */
}

static void lookup_done(struct lookup *l)
{
    struct peer *p = container_of(l, struct peer, lookup);

    p->resolved = true;
    p->addr = 0;
    p->n_addrs = l->n;
    if (l->n == 0 && (p->racing || !list_empty(&p->waiting)))
        peer_record_error(p, l->err ? l->err : E_NOENT, SLICE_NULL);
    try_next_address(p);
}

void peer_start(struct peer *p)
{
    forget_attempt(p);
    try_next_address(p);
}

struct peer *peer_new(struct client *c, int32_t node, struct slice host, uint16_t port)
{
    struct peer *p = heap_alloc(c->heap, sizeof(*p));

    p->client = c;
    p->node = node;
    p->host = heap_str(c->heap, host);
    p->port = port;
    p->setup.fire = on_setup_timeout;
    p->skip_address.fire = node < 0 ? on_address_slow : on_node_slow;
    list_init(&p->waiting);
    list_init(&p->pending);
    arena_init(&p->arena, c->heap, SIZE_MAX);
    arena_init(&p->login_arena, c->heap, SIZE_MAX);
    list_add(&c->peers, &p->link);
    if (node >= 0)
        (void)map_put(&c->by_node, slice_of(&p->node, sizeof(p->node)), p);
    return p;
}

void peer_set_address(struct peer *p, struct slice host, uint16_t port)
{
    ASSERT(p->state == PEER_IDLE);
    if (p->port == port && slice_eq(SLICE(p->host), host))
        return;
    heap_free(p->client->heap, p->host);
    p->host = heap_str(p->client->heap, host);
    p->port = port;
    p->silent = 0;
}

void peer_free(struct peer *p)
{
    struct heap *h = p->client->heap;

    ASSERT(p->state == PEER_IDLE && list_empty(&p->waiting) && list_empty(&p->pending));
    list_remove(&p->link);
    heap_free(h, p->host);
    arena_drop(&p->arena);
    arena_drop(&p->login_arena);
    heap_free(h, p);
}

/* Ends a call in any stage, and runs its `done`, which may free the call. */
void call_end(struct client_call *call, enum err err)
{
    call->err = err;
    if (err)
        call->out = NULL;
    if (call->local)
        local_abandon(call);
    list_remove(&call->link);
    list_remove(&call->all);
    bytes_drop(&call->frame);
    call->done(call);
}
