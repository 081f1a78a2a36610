/* Implements HTTP/2 with nghttp2. Each stream is an exchange. The library checks the frames and the headers.
 * This file bounds what a client can make the library and the server keep or do:
 *
 * 1. Until its request is admitted, a stream's window is HTTP_READ_BYTES, as much as HTTP/1.1 reads ahead.
 *    Until the client has confirmed that setting, the connection's window stays at its first 64 KiB.
 * 2. A request that was reset counts among the HTTP2_STREAMS_MAX for as long as the server's owner has it. So
 *    resets can't multiply the work ("rapid reset"), and UNANSWERED_MAX requests in a row without a response
 *    end the connection.
 * 3. A block of headers that goes on far beyond `head_max` ends the connection, whether it has endless
 *    CONTINUATION frames, or small frames that stand for large headers.
 * 4. Nothing is read while QUEUED_FRAMES_MAX frames wait for a client that doesn't read.
 * 5. A client may ignore the window of a streamed body, as ksqlDB's client for Java does. It is then slowed
 *    as with HTTP/1.1: nothing is read from its connection while that body has more than HTTP_UNTAKEN_MAX
 *    bytes waiting. A client that obeys never gets there.
 *
 * The library must not be asked for its output from inside one of its callbacks, so only flush() does that,
 * in a timer. */
#include "base/check.h"
#include "base/containers/vector.h"
#include "base/text/text.h"
#include "net/http/protocol.h"
#include <nghttp2/nghttp2.h>

enum {
    UNANSWERED_MAX = 4 * HTTP2_STREAMS_MAX,
    QUEUED_FRAMES_MAX = 4 * HTTP2_STREAMS_MAX,
    BLOCK_HEADS_MAX = 8, /* times `head_max`, for a block's frames and its decoded headers together */
    FRAME_HEAD_BYTES = 9,
    CONNECTION_WINDOW = 4 * HTTP_UNTAKEN_MAX,
};

struct session {
    struct http_conn *conn;
    nghttp2_session *library;
    struct timer timer; /* runs flush(), or during a write is that write's deadline */
    bool is_writing;
    /* True after an upgrade, until the client has sent its first bytes of HTTP/2. No frames are sent until
     * then, because some clients can't take many frames together with the status 101. */
    bool awaits_preface;
    bool has_confirmed_settings;
    int n_unanswered; /* the requests since the last response began (rule 2) */
    /* The block of headers that is arriving. A connection has one at a time. */
    struct bytes method, target, headers;
    size_t head_bytes, block_bytes;
};

/* Returns the stream's exchange, or NULL if the exchange has ended, or was refused or aborted. */
static struct exchange *find_exchange(const struct session *s, int32_t stream_id)
{
    list_each (it, &s->conn->exchanges) {
        struct exchange *x = container_of(it, struct exchange, link);

        if (x->stream_id == stream_id && x->client == CLIENT_OPEN)
            return x;
    }
    return NULL;
}

/* ---- Writing ---- */

static void set_timer(struct session *s, int64_t ms)
{
    struct loop *loop = s->conn->http->loop;

    timer_set(loop, &s->timer, loop_now(loop) + ms * NS_PER_MS);
}

static void flush_soon(struct session *s)
{
    if (!s->is_writing)
        set_timer(s, 0);
}

static void on_written(struct out *out, enum err err)
{
    struct http_conn *c = container_of(out, struct http_conn, out);
    struct session *s = c->session;

    s->is_writing = false;
    c->output.len = 0;
    flush_soon(s);
}

/* Moves the library's waiting frames to the connection's output, up to about HTTP_PIECE bytes. Returns false
 * after an error. */
static bool collect_frames(struct session *s)
{
    struct http_conn *c = s->conn;

    while (!s->awaits_preface && c->output.len < HTTP_PIECE) {
        const uint8_t *frame;
        const ssize_t len = nghttp2_session_mem_send(s->library, &frame);

        if (len <= 0)
            return len == 0;
        bytes_add(&c->output, frame, (size_t)len);
    }
    return true;
}

/* Sends the waiting frames. Closes the connection if the library has ended the session, and has nothing more
 * to send. */
static void flush(struct session *s)
{
    struct http_conn *c = s->conn;

    s->is_writing = true; /* so that the library's callbacks don't set the timer */

    const bool ok = collect_frames(s);

    s->is_writing = c->output.len > 0;
    if (!ok || (!s->is_writing && !nghttp2_session_want_read(s->library)))
        http_conn_abort(c);
    if (c->client != CLIENT_OPEN)
        return;
    stream_resume_reading(&c->stream);
    if (!s->is_writing) {
        bytes_drop(&c->output);
        return;
    }
    c->parts[0] = (struct part){.mem = bytes_slice(&c->output), .len = c->output.len};
    c->out = (struct out){.v = c->parts, .n = 1, .done = on_written};
    set_timer(s, HTTP_IDLE_MS);
    stream_send(&c->stream, &c->out);
}

static void on_timer(struct timer *timer)
{
    struct session *s = container_of(timer, struct session, timer);

    if (s->is_writing)
        http_conn_abort(s->conn);
    else if (s->conn->client == CLIENT_OPEN)
        flush(s);
}

/* ---- The response ---- */

/* Gives the library the next bytes of the response's current piece. Each line of a live body gets a frame of
 * its own, because npm's ksqldb-client takes each frame for one row. */
static ssize_t fill_data_frame(nghttp2_session *library, int32_t stream_id, uint8_t *to, size_t room,
                               uint32_t *flags, nghttp2_data_source *source, void *session)
{
    struct exchange *x = find_exchange(session, stream_id);

    if (!x)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (!x->is_sending)
        return NGHTTP2_ERR_DEFERRED;
    struct slice data = SLICE_NULL;

    if (x->piece.len > 0) {
        data = slice_head(slice_of(x->piece.p + x->piece_at, x->piece.len - x->piece_at), room);
        const uint8_t *line_end = x->is_live ? memchr(data.p, '\n', data.len) : NULL;

        if (line_end)
            data.len = (size_t)(line_end + 1 - data.p);
        memcpy(to, data.p, data.len);
    }
    x->piece_at += data.len;
    if (x->piece_at == x->piece.len && !x->body)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)data.len;
}

static nghttp2_nv header_field(struct slice name, struct slice value)
{
    return (nghttp2_nv){name.p, value.p, name.len, value.len, NGHTTP2_NV_FLAG_NONE};
}

/* The library copies the fields, and writes their names in lower case. */
static void write_head(struct exchange *x, int status, struct slice headers)
{
    struct session *s = x->conn->session;
    struct arena *a = &x->request.arena;
    VECTOR(nghttp2_nv) fields = {0};
    struct slice name, value;

    *vector_add(a, &fields) = header_field(SLICE(":status"), slice_of(arena_printf(a, "%03d", status), 3));
    while (slice_cut(&headers, '\n', &value))
        if (slice_cut(&value, ':', &name) && value.p)
            *vector_add(a, &fields) = header_field(name, slice_trim(value));
    ASSERT(nghttp2_submit_response(s->library, x->stream_id, fields.v, (size_t)fields.n,
                                   &(nghttp2_data_provider){.read_callback = fill_data_frame}) == 0);
    flush_soon(s);
}

static bool send_piece(struct exchange *x)
{
    struct session *s = x->conn->session;

    if (x->piece.len == 0 && x->body)
        return false;
    (void)nghttp2_session_resume_data(s->library, x->stream_id); /* fails if the stream isn't waiting */
    flush_soon(s);
    return true;
}

static int on_frame_sent(nghttp2_session *library, const nghttp2_frame *frame, void *session)
{
    struct session *s = session;
    struct exchange *x = find_exchange(s, frame->hd.stream_id);

    if (frame->hd.type == NGHTTP2_HEADERS)
        s->n_unanswered = 0;
    else if (frame->hd.type == NGHTTP2_DATA && x && x->piece_at == x->piece.len)
        exchange_on_sent(x);
    return 0;
}

/* ---- The end of a stream ---- */

/* Widens the stream's window (rule 1): for the body of an admitted request, and after a response, so that the
 * client can finish sending what the server then discards. */
static void open_window(struct exchange *x)
{
    struct session *s = x->conn->session;

    if (x->is_complete)
        return;
    (void)nghttp2_session_set_local_window_size(s->library, NGHTTP2_FLAG_NONE, x->stream_id,
                                                HTTP_UNTAKEN_MAX);
    flush_soon(s);
}

/* Returns the code with which the stream is reset. REFUSED_STREAM tells the client that it may send the
 * request again, and NO_ERROR that the response is complete. */
static uint32_t reset_code(const struct exchange *x)
{
    if (x->state == READING_HEAD)
        return NGHTTP2_REFUSED_STREAM;
    if (x->state == ENDING)
        return NGHTTP2_NO_ERROR;
    return NGHTTP2_INTERNAL_ERROR;
}

static void abort_exchange(struct exchange *x)
{
    struct session *s = x->conn->session;

    (void)nghttp2_submit_rst_stream(s->library, NGHTTP2_FLAG_NONE, x->stream_id, reset_code(x));
    flush_soon(s);
    exchange_detach(x);
}

static int on_stream_closed(nghttp2_session *library, int32_t stream_id, uint32_t code, void *session)
{
    struct exchange *x = find_exchange(session, stream_id);

    if (x && x->state == ENDING)
        exchange_free(x);
    else if (x)
        exchange_detach(x);
    return 0;
}

/* ---- The head of a request. A callback that fails ends the connection ---- */

/* Counts bytes of the current block of headers, and fails if the block is far too long (rule 3). */
static int count_block_bytes(struct session *s, size_t len)
{
    s->block_bytes += len;
    if (s->block_bytes > BLOCK_HEADS_MAX * s->conn->http->options.head_max)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    return 0;
}

static void drop_head(struct session *s)
{
    bytes_drop(&s->method);
    bytes_drop(&s->target);
    bytes_drop(&s->headers);
    s->head_bytes = 0;
}

/* Widens the window of a streamed body just before a frame overruns it (rule 5). Otherwise the library would
 * reset the stream. */
static void widen_overrun_window(struct session *s, const nghttp2_frame_hd *data)
{
    const struct exchange *x = find_exchange(s, data->stream_id);

    if (!x || x->state <= ADMITTING || !exchange_is_streamed(x))
        return;
    if ((int32_t)data->length > nghttp2_session_get_stream_local_window_size(s->library, x->stream_id))
        (void)nghttp2_submit_window_update(s->library, NGHTTP2_FLAG_NONE, x->stream_id, HTTP_UNTAKEN_MAX / 4);
}

static int on_frame_begun(nghttp2_session *library, const nghttp2_frame_hd *frame, void *session)
{
    struct session *s = session;

    if (frame->type == NGHTTP2_DATA)
        widen_overrun_window(s, frame);
    if (frame->type == NGHTTP2_HEADERS)
        s->block_bytes = 0;
    else if (frame->type != NGHTTP2_CONTINUATION)
        return 0;
    return count_block_bytes(s, FRAME_HEAD_BYTES + frame->length);
}

/* Creates the exchange for a new request, within the limits of rule 2. */
static int on_headers_begun(nghttp2_session *library, const nghttp2_frame *frame, void *session)
{
    struct session *s = session;

    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    drop_head(s);
    if (s->conn->client != CLIENT_OPEN || ++s->n_unanswered > UNANSWERED_MAX)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    if (s->conn->n_exchanges >= HTTP2_STREAMS_MAX)
        return nghttp2_submit_rst_stream(library, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                         NGHTTP2_REFUSED_STREAM);
    (void)exchange_new(s->conn, frame->hd.stream_id);
    return 0;
}

/* Stores a header in the form of HTTP/1.1, which is all that the routes know. */
static void add_header(struct session *s, struct slice name, struct slice value)
{
    const struct http_request so_far = {.headers = bytes_slice(&s->headers)};

    if (slice_is(name, ":authority"))
        name = SLICE("host");
    else if (slice_is(name, "host") && value.len > 0 && slice_eq(value, http_header(&so_far, "host")))
        return; /* it repeats :authority */
    if (slice_is(name, ":method"))
        bytes_add(&s->method, value.p, value.len);
    else if (slice_is(name, ":path"))
        bytes_add(&s->target, value.p, value.len);
    else if (!slice_starts_with(name, ":"))
        bytes_printf(&s->headers, "%.*s:%.*s\n", STR(name), STR(value));
}

/* The library has refused line feeds in names and values. Headers that follow a body are dropped: the request
 * was admitted without them. */
static int on_header(nghttp2_session *library, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags, void *session)
{
    struct session *s = session;
    const size_t len = name_len + value_len + strlen(": \r\n"); /* as in HTTP/1.1 */

    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        s->head_bytes += len;
        if (s->head_bytes <= s->conn->http->options.head_max)
            add_header(s, slice_of(name, name_len), slice_of(value, value_len));
    }
    return count_block_bytes(s, len);
}

static void end_head(struct session *s, struct exchange *x)
{
    const bool is_too_long = s->head_bytes > s->conn->http->options.head_max;
    const bool is_valid = http_set_head(&x->request, bytes_slice(&s->method), bytes_slice(&s->target),
                                        bytes_slice(&s->headers));
    int64_t length;

    drop_head(s);
    if (slice_int(http_header(&x->request, "Content-Length"), 0, INT64_MAX, &length))
        x->body_min = (uint64_t)length;
    if (is_too_long)
        exchange_on_long_head(x);
    else if (!is_valid)
        exchange_on_malformed(x);
    else
        exchange_on_head(x);
}

/* ---- The body of a request ---- */

static void begin_body(struct exchange *x)
{
    struct session *s = x->conn->session;
    const nghttp2_nv interim = header_field(SLICE(":status"), SLICE("100"));

    if (!x->is_complete && slice_is_caseless(http_header(&x->request, "Expect"), "100-continue"))
        (void)nghttp2_submit_headers(s->library, NGHTTP2_FLAG_NONE, x->stream_id, NULL, &interim, 1, NULL);
    open_window(x);
    exchange_on_body(x);
}

/* Lets the client send as many bytes again. */
static void on_body_taken(struct exchange *x, size_t len)
{
    struct session *s = x->conn->session;

    (void)nghttp2_session_consume_stream(s->library, x->stream_id, len);
    flush_soon(s);
    stream_resume_reading(&x->conn->stream);
}

/* Keeps or discards the next bytes of a request's body. The stream's window bounds the bytes that wait for
 * admit(), and rule 5 those that wait for http_take_body(). The route's `body_max` bounds any other body, so
 * its window is reopened at once. */
static int on_data(nghttp2_session *library, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t len, void *session)
{
    struct session *s = session;
    struct exchange *x = find_exchange(s, stream_id);

    if (s->has_confirmed_settings)
        (void)nghttp2_session_consume_connection(library, len);
    if (!x || x->state == READING_HEAD) /* In READING_HEAD, the request's head was malformed. */
        return 0;
    const bool is_kept = x->state == ADMITTING || exchange_wants_body(x);

    if (is_kept)
        bytes_add(&x->received, data, len);
    if (!is_kept || (x->state == READING_BODY && !exchange_is_streamed(x)))
        on_body_taken(x, len);
    exchange_on_body(x);
    return 0;
}

/* Widens the connection's window once the client has confirmed the small windows of the streams (rule 1). */
static void on_settings(struct session *s, const nghttp2_frame *frame)
{
    if (s->has_confirmed_settings)
        return;
    http_conn_set_idle(s->conn);
    s->has_confirmed_settings = frame->hd.flags & NGHTTP2_FLAG_ACK;
    if (s->has_confirmed_settings)
        (void)nghttp2_session_set_local_window_size(s->library, NGHTTP2_FLAG_NONE, 0, CONNECTION_WINDOW);
}

static int on_frame_received(nghttp2_session *library, const nghttp2_frame *frame, void *session)
{
    struct exchange *x = find_exchange(session, frame->hd.stream_id);

    if (frame->hd.type == NGHTTP2_SETTINGS)
        on_settings(session, frame);
    if (!x || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    x->is_complete = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST)
        end_head(session, x);
    else if (x->is_complete && x->state != READING_HEAD)
        exchange_on_body(x);
    return 0;
}

static bool wants_input(const struct http_conn *c)
{
    const struct session *s = c->session;

    list_each (it, &c->exchanges)
        if (exchange_has_backlog(container_of(it, struct exchange, link)))
            return false;
    return nghttp2_session_get_outbound_queue_size(s->library) < QUEUED_FRAMES_MAX;
}

static void read_frames(struct http_conn *c)
{
    struct session *s = c->session;

    s->awaits_preface = false;
    if (nghttp2_session_mem_recv(s->library, c->unread.p, c->unread.len) < 0)
        http_conn_abort(c);
    c->unread.len = 0;
    flush_soon(s);
}

/* ---- The session. The library takes its memory from the server's heap ---- */

static void *library_realloc(void *p, size_t len, void *heap)
{
    return heap_resize(heap, p, len);
}

static void *library_malloc(size_t len, void *heap)
{
    return heap_resize(heap, NULL, len);
}

static void *library_calloc(size_t n, size_t size, void *heap)
{
    return heap_alloc(heap, n * size);
}

static void library_free(void *p, void *heap)
{
    heap_free(heap, p);
}

static struct session *new_session(struct http_conn *c)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, HTTP2_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, HTTP_READ_BYTES}};
    struct heap *heap = c->http->heap;
    struct session *s = heap_alloc(heap, sizeof(*s));
    nghttp2_mem memory = {heap, library_malloc, library_free, library_calloc, library_realloc};
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;

    *s = (struct session){
        .conn = c, .timer.fire = on_timer, .method.heap = heap, .target.heap = heap, .headers.heap = heap};
    ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0);
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, on_frame_begun);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_headers_begun);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame_received);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
    nghttp2_option_set_no_auto_window_update(options, true);
    nghttp2_option_set_no_closed_streams(options, true);
    ASSERT(nghttp2_session_server_new3(&s->library, callbacks, s, options, &memory) == 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    ASSERT(nghttp2_submit_settings(s->library, NGHTTP2_FLAG_NONE, settings,
                                   sizeof(settings) / sizeof(settings[0])) == 0);
    return s;
}

static void drop_session(struct session *s)
{
    timer_stop(&s->timer);
    nghttp2_session_del(s->library);
    drop_head(s);
    heap_free(s->conn->http->heap, s);
}

static void open_session(struct http_conn *c)
{
    c->session = new_session(c);
}

static void close_session(struct http_conn *c)
{
    drop_session(c->session);
}

static bool upgrade(struct exchange *x, struct slice settings)
{
    struct http_conn *c = x->conn;
    struct session *s = new_session(c);

    if (nghttp2_session_upgrade2(s->library, settings.p, settings.len, false, NULL) != 0) {
        drop_session(s);
        return false;
    }
    bytes_printf(&c->output,
                 "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n");
    c->protocol = &http2_protocol;
    c->session = s;
    x->stream_id = 1;
    s->awaits_preface = true;
    flush_soon(s);
    return true;
}

const struct http_protocol http2_protocol = {.idle_ms = HTTP2_IDLE_MS,
                                             .open = open_session,
                                             .upgrade = upgrade,
                                             .close = close_session,
                                             .wants_input = wants_input,
                                             .read = read_frames,
                                             .begin_body = begin_body,
                                             .body_taken = on_body_taken,
                                             .write_head = write_head,
                                             .send = send_piece,
                                             .finish = open_window,
                                             .abort = abort_exchange};
