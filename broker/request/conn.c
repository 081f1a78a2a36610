/* One connection: reads frames, dispatches them, and sends the responses in order.
 *
 * Each read goes where the next bytes belong: into the frame in progress, else into the loop's scratch
 * buffer, which is parsed at once (conn_parse). Bytes that can't be parsed yet are copied to the stash. A
 * connection with a stash isn't read. For an unauthenticated client, the four bytes of a frame's length are
 * read on their own.
 *
 * Invariants, checked by assert_conn_invariants():
 * 1. A frame is read only after its length has arrived and admission.c has admitted it.
 * 2. A connection waits for memory only between a frame's length and its body.
 * 3. Responses are sent in the order of requests: in_send holds the first ones, `requests` the rest. */
#include "base/call.h"
#include "base/text/text.h"
#include "broker/request/internal.h"
#include "proto/bigend.h"
#include "proto/keys.h"
#include "proto/wire.h"

static void assert_conn_invariants(const struct conn *c)
{
    ASSERT(!c->reading || c->got == 4);
    ASSERT(c->reading == NULL || list_empty(&c->wait));
    ASSERT(list_empty(&c->wait) || c->got == 4);
    ASSERT(c->sending == !list_empty(&c->in_send));
}

static bool is_throttled(const struct conn *c)
{
    return !list_empty(&c->throttle.link);
}

bool conn_is_unauthenticated(const struct conn *c)
{
    return c->unauthenticated.group != NULL;
}

static bool has_room_for_request(const struct conn *c)
{
    const int requests_max = conn_is_unauthenticated(c) ? 1 : CONN_REQUESTS_MAX;

    return c->n_requests < requests_max && c->unsent < CONN_UNSENT_MAX;
}

static bool may_read_next_request(const struct conn *c)
{
    if (c->state != CONN_OPEN || c->paused || is_throttled(c))
        return false;
    if (c->authentication.state == AUTH_FAILED || authentication_is_lent(&c->authentication))
        return false;
    const bool waits_for_memory = !list_empty(&c->wait);

    return !waits_for_memory && !c->move && has_room_for_request(c);
}

/* Moves the connection to the end of the list, so that the idle timer only needs to check the first one. */
static void mark_conn_active(struct conn *c)
{
    c->touched = loop_now(c->net->loop);
    c->touched_sent = c->stream.sock.sent;
    list_remove(&c->link);
    list_add(&c->net->conns, &c->link);
}

void conn_close(struct conn *c)
{
    if (c->state == CONN_CLOSING)
        return;
    c->state = CONN_CLOSING;
    list_remove(&c->wait);
    /* The client franz-go takes an EOF on a new connection for a missing login, and fails its records. After
     * a TCP reset it retries, so a node that is stopping resets such connections. */
    if (c->net->stopping && !c->was_served) {
        stream_reset(&c->stream);
        return;
    }
    stream_close(&c->stream);
    stream_close(&c->stream); /* the second call drops what isn't sent yet */
}

/* ---- Reading ---- */

static int64_t bytes_transferred(const struct net_request *q)
{
    return q->r.ended ? q->r.conn->stream.sock.sent : (int64_t)q->r.conn->read;
}

/* Starts to watch the progress of a frame or a response, which holds memory until its transfer is
 * complete. */
static void transfer_begin(struct net_request *q)
{
    struct net *net = q->net;

    q->transferred = bytes_transferred(q);
    q->transferred_at = loop_now(net->loop);
    list_add(&net->transfers, &q->turn);
    if (list_empty(&net->slow.link))
        timer_set(net->loop, &net->slow, loop_now(net->loop) + SLOW_CHECK_NS);
}

void conn_read_frame(struct conn *c, struct net_request *q)
{
    c->reading = q;
    c->read = 0;
    transfer_begin(q);
}

/* Returns true if a client speaks TLS to a listener without TLS. The first bytes of a handshake read as a
 * size of 352 MiB. If socket.request.max.bytes allows so much, they count as a size. */
static bool begins_tls_handshake(const struct conn *c, size_t size)
{
    enum { TLS_HANDSHAKE = 0x1603 };

    return !c->stream.tls && get_be16(c->head) == TLS_HANDSHAKE &&
           size > (size_t)c->net->shared->limits.request_bytes_max;
}

/* Checks the length of the next frame, and asks for its memory. Returns false if the connection has to wait
 * for that memory, or has been closed. */
static bool frame_begin(struct conn *c)
{
    size_t size = get_be32(c->head);

    if (begins_tls_handshake(c, size)) {
        TRACE_CLIENT(c->net, &c->peer, net_unexpected_tls, c->net_listener->config->name);
    } else if (conn_is_unauthenticated(c)) {
        if (login_frame_is_allowed(c, size))
            return admission_admit_frame(c);
    } else if (size >= FRAME_MIN && size <= (size_t)c->net->shared->limits.request_bytes_max) {
        return admission_admit_frame(c);
    } else {
        TRACE_CLIENT(c->net, &c->peer, net_frame_size, size, c->net->shared->limits.request_bytes_max);
    }
    conn_close(c);
    return false;
}

static void conn_dispatch(struct net_request *q)
{
    struct conn *c = q->r.conn;

    if (!dispatch(q))
        conn_close(c);
}

/* The wait in the socket counts as TIME_QUEUE, except for the part that the client has caused itself. */
static void start_stopwatch(const struct conn *c, struct request *r)
{
    const int64_t arrived_at = c->stream.sock.arrived_at > 0 ? c->stream.sock.arrived_at : r->received_at;

    r->stopwatch.since = max(arrived_at, c->held_back_until);
    stopwatch_enter(&r->stopwatch, TIME_LOCAL, r->received_at);
}

/* Dispatches the request that has just been read. Its processor time is only measured if the cluster has
 * quotas. */
static void on_frame_complete(struct conn *c)
{
    struct net_request *q = c->reading;

    c->reading = NULL;
    c->got = 0;
    list_remove(&q->turn);
    q->r.listener = c->net_listener->config;
    identity_copy(c, q);
    q->r.connected_at = c->arrived_at;
    q->r.received_at = loop_now(c->net->loop);
    start_stopwatch(c, &q->r);
    c->n_requests++;
    pending_conn_set_begun(&c->unauthenticated);
    list_add(&c->requests, &q->r.link);
    if (c->authentication.state == AUTH_TOKENS && c->authentication.bare) {
        token_dispatch(q);
        return;
    }
    if (!c->net->owner->image || c->net->owner->image->quotas.count == 0) {
        conn_dispatch(q);
        return;
    }
    const int64_t from = loop_spent(c->net->loop);

    conn_dispatch(q);
    c->busy_ns += loop_spent(c->net->loop) - from;
}

/* Moves the bytes into `to` unless they were read there. */
static size_t copy_unless_in_place(uint8_t *to, size_t want, struct slice in)
{
    size_t n = min(in.len, want);

    if (to != in.p)
        memcpy(to, in.p, n);
    return n;
}

/* A frame that has begun is read to its end, even if the connection may begin no further request. */
static bool may_parse(const struct conn *c)
{
    if (c->reading)
        return c->state == CONN_OPEN;
    return may_read_next_request(c);
}

/* Parses as many bytes as the connection's limits allow, and returns their number. */
static size_t conn_parse(struct conn *c, struct slice in)
{
    size_t at = 0;

    c->corked = true;
    while (at < in.len && may_parse(c)) {
        struct slice rest = slice_of(in.p + at, in.len - at);

        if (!c->reading) {
            size_t n = copy_unless_in_place(c->head + c->got, sizeof(c->head) - c->got, rest);

            at += n;
            c->got += (uint8_t)n;
            if (c->got == sizeof(c->head) && !frame_begin(c))
                break;
            if (c->reading && c->reading->r.frame.len == 0) /* a SASL token may be empty */
                on_frame_complete(c);
            continue;
        }
        size_t n =
            copy_unless_in_place(c->reading->r.frame.p + c->read, c->reading->r.frame.len - c->read, rest);
        at += n;
        c->read += n;
        if (c->read == c->reading->r.frame.len)
            on_frame_complete(c);
        else if (c->read == c->reading->buf.capacity)
            login_frame_grow(c);
    }
    c->corked = false;
    conn_flush(c);
    assert_conn_invariants(c);
    return at;
}

static void stash_unparsed_bytes(struct conn *c, struct slice in)
{
    if (c->state != CONN_OPEN || in.len == 0 || c->authentication.state == AUTH_FAILED)
        return;
    ASSERT(!c->stash);
    c->stash = heap_resize(c->net->heap, NULL, in.len);
    memcpy(c->stash, in.p, in.len);
    c->stash_at = 0;
    c->stash_len = in.len;
}

static void stash_drop(struct conn *c)
{
    heap_free(c->net->heap, c->stash);
    c->stash = NULL;
}

void conn_resume(struct conn *c)
{
    if (c->corked || c->state != CONN_OPEN || is_throttled(c))
        return;
    if (c->stash) {
        struct slice in = slice_of(c->stash + c->stash_at, c->stash_len - c->stash_at);

        c->stash_at += conn_parse(c, in);
        if (c->stash_at < c->stash_len && c->state == CONN_OPEN)
            return;
        stash_drop(c);
    }
    if (c->reading || may_read_next_request(c))
        stream_resume_reading(&c->stream);
}

static struct slice conn_get_buffer(struct sock *s)
{
    struct conn *c = container_of(s, struct conn, stream.sock);

    if (c->state != CONN_OPEN || c->stash || is_throttled(c))
        return SLICE_NULL;
    if (c->reading) {
        const size_t len = c->reading->r.frame.len;
        const size_t capacity = c->reading->buf.capacity; /* smaller than len only before the login */

        return slice_of(c->reading->r.frame.p + c->read, min(len, capacity) - c->read);
    }
    if (!may_read_next_request(c))
        return SLICE_NULL;
    if (conn_is_unauthenticated(c))
        return slice_of(c->head + c->got, sizeof(c->head) - c->got);
    return slice_of(c->net->scratch, sizeof(c->net->scratch));
}

static void on_conn_received(struct sock *s, size_t len)
{
    struct conn *c = container_of(s, struct conn, stream.sock);
    struct slice buffer = conn_get_buffer(s); /* unchanged since the socket got it */
    struct slice in = slice_of(buffer.p, len);

    ASSERT(len > 0 && len <= buffer.len);
    mark_conn_active(c);
    c->net->counts.received_bytes += len;
    size_t parsed = conn_parse(c, in);
    stash_unparsed_bytes(c, slice_of(in.p + parsed, in.len - parsed));
}

static void on_throttle_ended(struct timer *timer)
{
    struct conn *c = container_of(timer, struct conn, throttle);

    c->held_back_until = timer->due;
    conn_resume(c);
}

int32_t conn_throttle(struct conn *c, int32_t ms)
{
    const int64_t now = loop_now(c->net->loop);
    const int64_t until = now + ms * NS_PER_MS;
    const int64_t from = is_throttled(c) ? c->throttle.due : now;

    if (c->state != CONN_OPEN || until <= from)
        return 0;
    timer_set(c->net->loop, &c->throttle, until);
    return (int32_t)(until / NS_PER_MS - from / NS_PER_MS);
}

/* ---- Writing ---- */

/* Frees the requests whose responses the socket has sent, and goes on sending and reading. */
static void on_responses_sent(struct out *out, enum err err)
{
    struct net_request *first = container_of(out, struct net_request, r.sent);
    struct conn *c = first->r.conn;
    struct net *net = c->net;

    (void)err; /* the connection ends with the same error */
    c->sending = false;
    if (!has_room_for_request(c))
        c->held_back_until = loop_now(net->loop);
    while (!list_empty(&c->in_send)) {
        struct net_request *q = container_of(c->in_send.next, struct net_request, r.link);

        list_remove(&q->r.link);
        list_remove(&q->turn);
        c->unsent -= q->response_bytes;
        c->n_requests--;
        net->counts.sent_bytes += q->response_bytes;
        c->was_served |= q->r.handler->key != API_ApiVersions;
        request_count(q);
        request_free(q);
    }
    if (c->state == CONN_CLOSING)
        return;
    mark_conn_active(c);
    conn_flush(c);
    if (c->state == CONN_DRAINING && c->n_requests == 0)
        conn_close(c);
    conn_resume(c);
}

/* Lists the parts of all responses in in_send in first->r.sent, so that one write sends them. The parts of a
 * single response are used as they are. */
static void gather_response_parts(struct conn *c, struct net_request *first, int n_parts)
{
    struct part *v = first->parts;
    int n = 0;

    if (n_parts > first->n_parts) {
        v = arena_array(&first->r.arena, *v, n_parts);
        list_each (it, &c->in_send) {
            struct net_request *q = container_of(it, struct net_request, r.link);

            memcpy(v + n, q->parts, (size_t)q->n_parts * sizeof(*v));
            n += q->n_parts;
        }
    }
    first->r.sent = (struct out){.v = v, .n = n_parts, .done = on_responses_sent};
}

/* Sends the finished responses at the head of the queue, up to the first request that is still running. */
static void send_finished_responses(struct conn *c)
{
    int n_parts = 0;

    while (!list_empty(&c->requests)) {
        struct net_request *q = container_of(c->requests.next, struct net_request, r.link);

        if (!q->r.ended)
            break;
        list_remove(&q->r.link);
        list_add(&c->in_send, &q->r.link);
        stopwatch_enter(&q->r.stopwatch, TIME_SEND, loop_now(c->net->loop));
        n_parts += q->n_parts;
    }
    if (n_parts == 0)
        return;
    struct net_request *first = container_of(c->in_send.next, struct net_request, r.link);

    gather_response_parts(c, first, n_parts);
    transfer_begin(first);
    c->sending = true;
    stream_send(&c->stream, &first->r.sent);
}

/* True if the connection's first request waits while later ones hold much memory. A client can make that last
 * as long as it likes, for example with Fetch or JoinGroup. Produce is exempt, because it waits only for
 * replicas. */
static bool is_blocked(const struct conn *c)
{
    const struct net_request *first = list_first(&c->requests, struct net_request, r.link);

    if (!first || c->sending)
        return false;
    const int64_t held_by_later = c->held - first->conn_charged;

    return held_by_later > BLOCKED_BYTES && first->r.handler && first->r.handler->key != API_Produce;
}

static void update_blocked_timer(struct conn *c)
{
    if (!is_blocked(c))
        timer_stop(&c->blocked);
    else if (list_empty(&c->blocked.link))
        timer_set(c->net->loop, &c->blocked, loop_now(c->net->loop) + SLOW_NS);
}

static void close_if_still_blocked(struct timer *timer)
{
    struct conn *c = container_of(timer, struct conn, blocked);
    const struct net_request *first = list_first(&c->requests, struct net_request, r.link);

    if (c->state != CONN_CLOSING && is_blocked(c) &&
        share_is_wanted(&first->slot->requests, loop_now(c->net->loop))) {
        TRACE_CLIENT(c->net, &c->peer, net_blocked, (long long)(c->held - first->conn_charged),
                     proto_api(first->r.handler->key)->name);
        conn_close(c);
    } else {
        update_blocked_timer(c);
    }
}

void conn_flush(struct conn *c)
{
    if (c->corked || c->state == CONN_CLOSING)
        return;
    if (!c->sending)
        send_finished_responses(c);
    if (!c->sending)
        long_start_if_first(c);
    update_blocked_timer(c);
}

/* ---- Start and end ---- */

static void on_conn_open(struct sock *s)
{
    struct conn *c = container_of(s, struct conn, stream.sock);

    mark_conn_active(c);
    if (!identity_set_from_certificate(c)) {
        conn_close(c);
        return;
    }
    const bool has_sasl = c->security && c->security->sasl; /* then the user is only known after the login */

    if (!has_sasl && !admission_admit_user(c))
        conn_close(c);
}

/* Running requests go on without a connection. Finished responses are dropped. */
static void detach_all_requests(struct conn *c)
{
    while (!list_empty(&c->requests)) {
        struct net_request *q = container_of(c->requests.next, struct net_request, r.link);

        list_remove(&q->r.link);
        q->r.conn = NULL;
        if (q->r.ended)
            request_free(q);
        else if (q->r.on_close)
            q->r.on_close(&q->r); /* may end the request */
    }
}

static void conn_link(struct conn *c)
{
    struct net *net = c->net;

    c->touched = loop_now(net->loop);
    list_add(&net->conns, &c->link);
    if (net->n_conns++ == 0 && net->shared->limits.idle_ns > 0)
        timer_set(net->loop, &net->idle, c->touched + net->shared->limits.idle_ns);
}

static void conn_unlink(struct conn *c)
{
    struct net *net = c->net;

    timer_stop(&c->throttle);
    timer_stop(&c->blocked);
    list_remove(&c->link);
    if (--net->n_conns > 0)
        return;
    timer_stop(&net->idle);
    net_forget_frames(net);
    long_drop_cached(net);
}

static void on_conn_closed(struct sock *s, enum err why)
{
    struct conn *c = container_of(s, struct conn, stream.sock);
    struct net *net = c->net;

    TRACE(net->io, net_closed, err_name(why));
    if (why == E_TLS)
        TRACE_CLIENT(net, &c->peer, net_tls_failed, c->net_listener->config->name,
                     stream_error_text(&c->stream));
    ASSERT(!c->sending);
    c->state = CONN_CLOSING;
    list_remove(&c->wait);
    if (c->binding)
        c->binding->cut(c->binding);
    detach_all_requests(c);
    if (c->reading) {
        list_remove(&c->reading->turn);
        request_free(c->reading);
    }
    stash_drop(c);
    login_wait_end(c);
    if (c->is_counted)
        account_charge(c->account, ACCOUNT_CONNECTIONS, -1);
    account_unref(c->account);
    authentication_drop(&c->authentication, net->heap);
    listener_security_unref(c->security);
    nodes_conn_closed(c);
    conn_unlink(c);
    loop_post(net->shared->loop, &c->msg, listener_conn_closed);
    net_finish_stop_if_idle(net);
}

static const struct sock_ops conn_ops = {.open = on_conn_open,
                                         .get_buffer = conn_get_buffer,
                                         .received = on_conn_received,
                                         .closed = on_conn_closed};

void conn_adopt(struct msg *msg)
{
    struct conn *c = container_of(msg, struct conn, msg);
    struct net *net = c->net;
    struct stream_tls tls = {.context = c->security ? c->security->tls : NULL,
                             .io = net->io,
                             .handshakes = &net->handshakes[c->net_listener->between_brokers],
                             .file_reads = &net->tls_file_reads};

    list_init(&c->wait);
    list_init(&c->requests);
    list_init(&c->in_send);
    list_init(&c->throttle.link);
    c->throttle.fire = on_throttle_ended;
    list_init(&c->blocked.link);
    c->blocked.fire = close_if_still_blocked;
    net->counts.connections++;
    conn_link(c);
    stream_adopt(&c->stream, net->loop, &conn_ops, c->ticket, &tls);
    login_wait_begin(c);
    trial_begin(c);
    if (net->stopping)
        conn_close(c);
}

bool conn_leave_loop(struct conn *c, struct bytes *unread)
{
    if (c->n_requests > 0 || !stream_move_out(&c->stream, &c->ticket))
        return false;
    if (c->stash)
        bytes_add(unread, c->stash + c->stash_at, c->stash_len - c->stash_at);
    stash_drop(c);
    conn_unlink(c);
    return true;
}

void conn_enter_loop(struct conn *c, struct net *net, struct slice unread)
{
    c->net = net;
    c->load_generation = 0;
    conn_link(c);
    stream_move_in(&c->stream, c->net->loop, c->ticket);
    stash_unparsed_bytes(c, unread);
    conn_resume(c);
}

/* ---- The loop's side ---- */

/* Closes connections that were idle for too long, even if their requests wait for something, as Kafka
 * does. */
static void close_idle_conns(struct timer *timer)
{
    struct net *net = container_of(timer, struct net, idle);
    const int64_t idle_ns = net->shared->limits.idle_ns;
    const int64_t now = loop_now(net->loop);

    while (!list_empty(&net->conns)) {
        struct conn *c = container_of(net->conns.next, struct conn, link);

        if (c->touched + idle_ns > now) {
            timer_set(net->loop, &net->idle, c->touched + idle_ns);
            return;
        }
        if (c->stream.sock.sent == c->touched_sent) /* otherwise the client is still reading a response */
            conn_close(c);
        mark_conn_active(c);
    }
}

/* Closes connections that transfer too slowly while others wait for the memory that they hold. */
static void close_slow_conns(struct timer *timer)
{
    struct net *net = container_of(timer, struct net, slow);
    int64_t now = loop_now(net->loop);

    if (!list_empty(&net->transfers))
        timer_set(net->loop, &net->slow, now + SLOW_CHECK_NS);
    list_each (it, &net->transfers) {
        struct net_request *q = container_of(it, struct net_request, turn);
        bool wanted = share_is_wanted(&q->slot->requests, now) ||
                      (q->r.ended && share_is_wanted(&q->slot->responses, now));
        int64_t bytes = bytes_transferred(q) - q->transferred;
        bool unread = !q->r.ended && is_throttled(q->r.conn); /* a quota keeps the broker from reading */

        if (bytes >= SLOW_BYTES || unread) {
            q->transferred += bytes;
            q->transferred_at = now;
        } else if (now - q->transferred_at >= SLOW_NS && wanted && q->r.conn->state != CONN_CLOSING) {
            TRACE_CLIENT(net, &q->r.conn->peer, net_slow, (long long)bytes,
                         (int)((now - q->transferred_at) / NS_PER_S));
            conn_close(q->r.conn);
        }
    }
}

static void on_shutdown_grace_over(struct timer *timer)
{
    struct net *net = container_of(timer, struct net, grace);

    list_each (it, &net->conns)
        conn_close(container_of(it, struct conn, link));
}

void net_finish_stop_if_idle(struct net *net)
{
    if (!net->stopping || !net->stopped)
        return;
    const bool has_conns = net->n_conns || net->n_leaving;
    const bool has_work = net->n_requests || net->n_fetches || net->n_http_ports;

    if (has_conns || has_work)
        return;
    timer_stop(&net->grace);
    timer_stop(&net->slow);
    timer_stop(&net->retry);
    timer_stop(&net->response_queue.retry);
    audit_backlog_stop(&net->audit);
    client_log_flush(&net->log);
    loop_return(net->stopped);
    net->stopped = NULL;
}

void net_stop(struct net *net, int64_t grace_ns, struct msg *call)
{
    ASSERT(!net->stopping);
    net->stopping = true;
    net->stopped = call;
    list_each_safe (it, &net->conns) {
        struct conn *c = container_of(it, struct conn, link);

        if (c->state != CONN_OPEN)
            continue;
        c->state = CONN_DRAINING;
        list_remove(&c->wait);
        list_each (waiting, &c->requests) {
            struct request *r = container_of(waiting, struct request, link);

            if (r->on_shutdown && !r->ended)
                r->on_shutdown(r); /* responds later, not in this call */
        }
        if (c->n_requests == 0)
            conn_close(c);
    }
    if (net->n_conns)
        timer_set(net->loop, &net->grace, loop_now(net->loop) + grace_ns);
    net_finish_stop_if_idle(net);
}

void request_pause_connection(struct request *r)
{
    if (r->conn)
        r->conn->paused = true;
}

void request_resume_connection(struct request *r, int64_t busy_ns)
{
    if (!r->conn)
        return;
    r->conn->paused = false;
    r->conn->held_back_until = loop_now(r->net->loop);
    r->conn->busy_ns += busy_ns;
    conn_resume(r->conn);
}

void request_set_software(struct request *r, struct slice name, struct slice version)
{
    struct client_software *s = r->conn ? &r->conn->software : NULL;

    if (!s || s->name[0] || name.len == 0 || version.len == 0)
        return;
    memcpy(s->name, name.p, slice_head(name, sizeof(s->name) - 1).len);
    memcpy(s->version, version.p, slice_head(version, sizeof(s->version) - 1).len);
    r->conn->load_generation = 0; /* so the next request copies the software into the load counter */
}

struct client_software request_software(const struct request *r)
{
    if (r->conn && r->conn->software.name[0])
        return r->conn->software;
    return (struct client_software){.name = "unknown", .version = "unknown"};
}

void request_bind_connection(struct request *r, struct conn_binding *binding)
{
    ASSERT(r->conn && !r->conn->binding);
    r->conn->binding = binding;
    binding->conn = r->conn;
}

void conn_binding_close(struct conn_binding *binding)
{
    conn_close(binding->conn);
}

bool request_is_bound(const struct request *r)
{
    return r->conn && r->conn->binding;
}

struct conn_binding *request_binding(const struct request *r, void (*kind)(struct conn_binding *binding))
{
    return r->conn && r->conn->binding && r->conn->binding->cut == kind ? r->conn->binding : NULL;
}

void net_on_new_image(struct net *net)
{
    long_drop_cached(net);
    cost_on_new_image(net);
}

int net_connections(const struct net *net)
{
    return net->n_conns;
}

int net_queued_requests(const struct net *net)
{
    int n = 0;

    list_each (it, &net->waiting)
        n++;
    return n;
}

struct net_counts *net_counts(struct net *net)
{
    return &net->counts;
}

struct net *net_new(struct net_shared *s, struct net_loop *loop)
{
    struct net *net = heap_alloc(s->heap, sizeof(*net));
    uint64_t seed;

    io_random(s->io, &seed, sizeof(seed));
    net_counts_init(&net->counts, s->heap, seed);
    load_meter_init(&net->client_load, s->heap, seed);
    load_meter_init(&net->partition_load, s->heap, seed);
    net->shared = s;
    net->owner = loop;
    net->loop = loop->loop;
    net->io = s->io;
    net->heap = s->heap;
    cost_init(net, seed);
    net->log.io = net->io;
    net->log.loop = net->loop;
    net->idle.fire = close_idle_conns;
    net->grace.fire = on_shutdown_grace_over;
    net->slow.fire = close_slow_conns;
    list_init(&net->slow.link);
    list_init(&net->conns);
    list_init(&net->transfers);
    list_init(&net->pool);
    pool_queue_init(&net->tls_file_reads, s->node->pool, TLS_FILE_READS);
    logins_init(net);
    audit_backlog_init(&net->audit);
    pending_conns_init(&net->trials, s->io, TRIAL_SLOTS, 0);
    list_init(&net->waiting);
    list_init(&net->retry.link);
    net->retry.fire = admission_retry;
    response_queue_init(&net->response_queue, net);
    return net;
}

void net_free(struct net *net)
{
    ASSERT(net->n_conns == 0 && net->n_requests == 0);
    logins_drop(net);
    pending_conns_drop(&net->trials);
    net_forget_frames(net);
    long_drop_cached(net);
    while (!list_empty(&net->pool)) {
        struct net_request *q = container_of(net->pool.next, struct net_request, r.link);

        list_remove(&q->r.link);
        request_drop(q);
    }
    net_counts_drop(&net->counts);
    load_meter_drop(&net->client_load);
    load_meter_drop(&net->partition_load);
    cost_drop(net);
    heap_free(net->heap, net);
}
