/* The lifecycle of a request: it is created for a frame, its handler ends it, and it is freed when its
 * response has been sent.
 *
 * A response is sent in parts. Some are encoded bytes. The parts between them aren't copied into the encoded
 * bytes: records, which may still be in files, and the pages of a long response. */
#include "base/call.h"
#include "broker/request/change_events.h"
#include "broker/request/internal.h"
#include "proto/field.h"

/* ---- Memory ---- */

static void buffer_trim(struct bytes *b)
{
    b->len = 0;
    if (b->capacity > POOL_BYTES_MAX)
        bytes_drop(b);
}

/* Drops a large chunk, because the chunk that an arena keeps is charged to the next request. */
static void arena_trim(struct arena *a)
{
    arena_reset(a);
    if (arena_size(a) > 4 * POOL_BYTES_MAX)
        arena_drop(a);
}

static bool is_unused_for_long(const struct net *net, int64_t kept_at)
{
    return loop_now(net->loop) - kept_at >= POOL_UNUSED_MS * (int64_t)NS_PER_MS;
}

static struct bytes take_kept_frame(struct net *net, int i)
{
    const struct bytes buf = net->kept[i].buf;

    net->kept_bytes -= buf.capacity;
    net->n_kept--;
    memmove(&net->kept[i], &net->kept[i + 1], (size_t)(net->n_kept - i) * sizeof(*net->kept));
    return buf;
}

static void drop_oldest_kept_frame(struct net *net)
{
    struct bytes buf = take_kept_frame(net, 0);

    bytes_drop(&buf);
}

/* Gives the request a buffer for a frame of `len` bytes. Buffers of large frames are reused, because the
 * kernel would have to clear new ones. */
static void allocate_frame_buffer(struct net_request *q, size_t len)
{
    struct net *net = q->net;
    const bool is_large = len > POOL_BYTES_MAX;
    /* A large size is rounded up, so that similar frames fit the same buffer. At most an eighth is unused. */
    const size_t step = is_large ? (size_t)1 << (60 - __builtin_clzll(len)) : 1;

    /* Take the newest kept buffer that is large enough, but not 16 times too large. */
    for (int i = net->n_kept - 1; i >= 0 && is_large && len > q->buf.capacity; i--) {
        if (net->kept[i].buf.capacity < len || net->kept[i].buf.capacity / 16 > len)
            continue;
        bytes_drop(&q->buf);
        q->buf = take_kept_frame(net, i);
    }
    if (len > q->buf.capacity)
        bytes_drop(&q->buf); /* its content isn't needed when it grows */
    (void)bytes_more(&q->buf, (len + step - 1) & ~(step - 1));
    q->r.frame = slice_of(q->buf.p, len);
}

/* Keeps the request's frame buffer if that buffer is large, and frees the kept buffers that have been unused
 * for POOL_UNUSED_MS. Otherwise a loop would keep the buffers of its busiest moment for ever. */
static void keep_frame_buffer_for_reuse(struct net_request *q)
{
    struct net *net = q->net;

    while (net->n_kept > 0 && is_unused_for_long(net, net->kept[0].kept_at))
        drop_oldest_kept_frame(net);
    if (q->buf.capacity <= POOL_BYTES_MAX || net->n_kept == KEPT_MAX ||
        net->kept_bytes + q->buf.capacity > KEPT_BYTES_MAX)
        return;
    q->buf.len = 0;
    net->kept_bytes += q->buf.capacity;
    net->kept[net->n_kept++] = (struct kept_frame){.buf = q->buf, .kept_at = loop_now(net->loop)};
    bytes_init(&q->buf, net->heap);
}

void net_forget_frames(struct net *net)
{
    while (net->n_kept > 0)
        drop_oldest_kept_frame(net);
}

struct net_request *request_new(struct net *net, size_t frame_bytes)
{
    struct net_request *q;

    if (list_empty(&net->pool)) {
        q = heap_alloc(net->heap, sizeof(*q));
        q->net = net;
        q->r.net = net->owner;
        bytes_init(&q->buf, net->heap);
        bytes_init(&q->encoded, net->heap);
        arena_init(&q->decoded, net->heap, SIZE_MAX);
        arena_init(&q->r.arena, net->heap, SIZE_MAX);
    } else {
        q = container_of(net->pool.next, struct net_request, r.link);
        list_remove(&q->r.link);
        net->n_pool--;
    }
    list_init(&q->r.link);
    list_init(&q->turn);
    allocate_frame_buffer(q, frame_bytes);
    net->n_requests++;
    return q;
}

/* Resets the request and keeps small buffers for reuse. */
static void request_clear(struct net_request *q)
{
    struct net *net = q->net;
    const struct bytes buf = q->buf;
    const struct bytes encoded = q->encoded;
    const struct arena decoded = q->decoded;
    const struct arena arena = q->r.arena;

    *q = (struct net_request){.r = {.net = net->owner, .arena = arena},
                              .net = net,
                              .buf = buf,
                              .encoded = encoded,
                              .decoded = decoded};
    list_init(&q->r.link);
}

static void frame_release(struct msg *msg)
{
    struct request *r = container_of(msg, struct frame_release, msg)->request;
    struct net_request *q = container_of(r, struct net_request, r);

    ASSERT(!r->ended);
    r->in = NULL;
    r->client_id = r->frame = SLICE_NULL;
    request_charge(q, -(int64_t)(q->buf.capacity + arena_size(&q->decoded)));
    keep_frame_buffer_for_reuse(q);
    bytes_drop(&q->buf);
    arena_drop(&q->decoded);
    request_charge_to_conn(q);
}

void request_release_frame(struct request *r, struct frame_release *m, bool at_once)
{
    m->request = r;
    if (at_once)
        loop_post(r->net->loop, &m->msg, frame_release);
    else
        loop_post_quietly(r->net->loop, &m->msg, frame_release);
}

void request_drop(struct net_request *q)
{
    arena_drop(&q->decoded);
    arena_drop(&q->r.arena);
    bytes_drop(&q->buf);
    bytes_drop(&q->encoded);
    heap_free(q->net->heap, q);
}

/* Puts a finished request into the loop's pool, and frees the pool's surplus and long unused requests.
 * Requests pile up during a stall. If the pool kept them all, memory would rise with each longer stall, and
 * never fall. */
static void keep_request_for_reuse(struct net_request *q)
{
    struct net *net = q->net;

    request_clear(q);
    q->pooled_at = loop_now(net->loop);
    list_add_first(&net->pool, &q->r.link);
    net->n_pool++;
    for (;;) {
        struct net_request *oldest = list_last(&net->pool, struct net_request, r.link);

        if (net->n_pool <= POOL_MAX && !is_unused_for_long(net, oldest->pooled_at))
            return;
        list_remove(&oldest->r.link);
        request_drop(oldest);
        net->n_pool--;
    }
}

void request_free(struct net_request *q)
{
    struct net *net = q->net;

    each (range, q->r.ranges)
        if (range->file)
            file_unref(range->file);
    held_files_add(&q->files, -q->files.n);
    if (q->load)
        load_end_request(q);
    if (q->response)
        long_response_unref(q->response);
    if (q->local)
        loop_return(&q->local->call);
    request_end_charging(q);
    account_unref(q->account);
    net->n_requests--;
    arena_trim(&q->decoded);
    arena_trim(&q->r.arena);
    keep_frame_buffer_for_reuse(q);
    buffer_trim(&q->buf);
    buffer_trim(&q->encoded);
    keep_request_for_reuse(q);
    net_finish_stop_if_idle(net);
}

/* ---- Metrics ---- */

void request_enter_phase(struct request *r, enum request_phase phase)
{
    stopwatch_enter(&r->stopwatch, phase, loop_clock(r->net->loop));
}

void request_count(struct net_request *q)
{
    struct request *r = &q->r;
    struct net_counts *counts = &q->net->counts;

    request_enter_phase(r, r->stopwatch.phase);
    api_counts_add(net_counts_api(counts, r->handler->key, r->fetch_origin), r->version, &r->stopwatch,
                   q->paused_ms);
    if (q->error)
        net_counts_add_error(counts, r->handler->key, q->error);
}

/* ---- Encoding ---- */

static void set_throttle_time_field(struct request *r)
{
    const struct proto_field *f = proto_field_find(r->handler->out, "throttleTimeMs");
    const int32_t ms = max(r->throttle_ms, r->payer_wait_ms);

    if (f)
        memcpy((char *)r->out + f->offset, &ms, sizeof(ms));
}

/* Lists what the socket must send in q->parts. The encoded bytes are split at each cut, where something is
 * inserted without a copy: records in memory, the pages of a long response, or ranges of files. */
static void split_into_parts(struct net_request *q, const struct proto_cuts *cuts)
{
    const int pages = q->response ? long_page_count(q->response) : 0;
    const int most = 2 * cuts->n + 1 + pages + q->r.ranges.n;
    int n = 0;
    int range = 0;
    size_t at = 0;

    q->parts = most <= PARTS_INLINE ? q->inline_parts : arena_array(&q->r.arena, *q->parts, most);
    each (cut, *cuts) {
        if (cut->at > at)
            q->parts[n++] =
                (struct part){.mem = slice_of(q->encoded.p + at, cut->at - at), .len = cut->at - at};
        at = cut->at;
        if (cut->records.p != PROTO_ELSEWHERE) {
            q->parts[n++] = (struct part){.mem = cut->records, .len = cut->records.len};
        } else if (q->response) {
            for (int p = 0; p < pages; p++)
                (void)long_get_page(q->response, p, &q->parts[n++]);
        } else {
            for (size_t left = cut->records.len; left > 0; left -= q->r.ranges.v[range++].len) {
                ASSERT(range < q->r.ranges.n && q->r.ranges.v[range].len <= left);
                q->parts[n++] = q->r.ranges.v[range];
            }
        }
    }
    ASSERT(range == q->r.ranges.n);
    if (q->encoded.len > at)
        q->parts[n++] = (struct part){.mem = slice_of(q->encoded.p + at, q->encoded.len - at),
                                      .len = q->encoded.len - at};
    q->n_parts = n;
    q->response_bytes = q->encoded.len + cuts->len;
}

static enum err encode_response(struct net_request *q, size_t elements)
{
    struct request *r = &q->r;
    struct proto_cuts cuts = {.arena = &r->arena,
                              .elements = elements,
                              .max = request_growth_left(q),
                              .explainer = refusal_explainer(r)};

    if (r->throttle_ms || r->payer_wait_ms)
        set_throttle_time_field(r);
    const enum err err = proto_response_frame(proto_api(r->handler->key), r->version, r->correlation, r->out,
                                              &q->encoded, &cuts);

    q->error = cuts.error;
    if (!q->error && q->response)
        q->error = long_first_error(q->response);
    request_charge(q, (int64_t)q->encoded.len);
    if (!err)
        split_into_parts(q, &cuts);
    return err;
}

/* ---- Functions for handlers ---- */

/* Removes the request from its connection, and lets the later requests continue. */
static void request_leave(struct net_request *q)
{
    struct conn *c = q->r.conn;

    list_remove(&q->r.link);
    request_free(q);
    if (!c)
        return;
    c->n_requests--;
    conn_flush(c);
    if (c->state == CONN_DRAINING && c->n_requests == 0)
        conn_close(c);
    conn_resume(c);
}

enum err request_encode_long(struct net_request *q, int32_t n, size_t bytes)
{
    struct proto_array *array = q->plan.array;

    ASSERT(q->r.ranges.n == 0);
    *array = (struct proto_array){.v = PROTO_ELSEWHERE, .n = n};
    return encode_response(q, bytes);
}

void request_finish_encoded(struct net_request *q, enum err err)
{
    struct request *r = &q->r;

    ASSERT(!r->ended && r->conn);
    r->ended = true;
    if (err) {
        if (err == E_NOMEM)
            memory_exceeded_log(q->net, r->peer, proto_api(r->handler->key)->name);
        else
            TRACE_CLIENT(q->net, r->peer, net_bad_response, r->handler->out->name, r->version, err_name(err));
        conn_close(r->conn);
        request_leave(q);
        return;
    }
    request_charge_to_conn(q);
    request_enter_phase(r, TIME_RESPONSE_QUEUE);
    r->conn->unsent += q->response_bytes;
    /* The controller refuses a payer's changes beyond the payer's quota. A pause would only hide that refusal
     * from the service's next try. */
    const bool is_change_for_payer = r->payer.p && r->handler->traits & FORWARDED;

    if (r->throttle_ms > 0 && !is_change_for_payer)
        q->paused_ms = conn_throttle(r->conn, r->throttle_ms);
    conn_flush(r->conn);
}

void request_respond(struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);

    ASSERT(!r->ended && r->out);
    r->on_close = r->on_shutdown = NULL; /* the handler is done, but a long response ends the request later */
    change_events_on_response(r);
    if (q->outer_request)
        request_respond_embedded(q);
    else if (q->local)
        request_respond_local(q);
    else if (!r->conn)
        request_end_without_response(r);
    else if (r->abandoned && !r->listener->controller)
        request_abort(r);
    else if (allowance_exceeded(&q->allowance))
        request_finish_encoded(q, E_NOMEM);
    else if (!request_respond_if_long_array(r))
        request_finish_encoded(q, encode_response(q, 0));
}

void request_end_without_response(struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);

    ASSERT(!r->ended);
    r->ended = true;
    if (r->conn && r->throttle_ms > 0)
        q->paused_ms = conn_throttle(r->conn, r->throttle_ms);
    if (r->conn)
        request_count(q);
    request_leave(q);
}

void request_abort(struct request *r)
{
    ASSERT(!r->ended);
    r->ended = true;
    if (r->conn)
        conn_close(r->conn);
    request_leave(container_of(r, struct net_request, r));
}

struct slice request_attach_range(struct request *r, const struct part *part)
{
    ASSERT(!r->ended && part->len > 0);
    *vector_add(&r->arena, &r->ranges) = *part;
    return slice_of(PROTO_ELSEWHERE, part->len);
}
