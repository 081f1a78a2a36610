/* Puts TLS between a socket and its owner.
 *
 *   handshake ──done──► open ──stream_close()──► closing ──all sent──► the socket closes ──► ops->closed()
 *       └── failed: an alert leaves, then the socket closes with E_TLS ──────────┘
 *
 * 1. At most one send on the socket is in progress. Meanwhile, tls_output_buffer() collects further bytes for
 *    the peer.
 * 2. If the owner has no buffer for received bytes (`stalled`), nothing is read until it calls
 *    stream_resume_reading().
 * 3. `done` of a send runs when the socket has taken its last encrypted byte.
 * 4. ops->closed() is the owner's last callback. It is delayed while the link has a job in the pool.
 * 5. While the link has a job, which makes a step of the handshake or reads a file, nothing is encrypted or
 *    sent. During a step of the handshake, only the job uses `tls` and `unread`, and nothing is received. */
#include "net/stream.h"
#include "base/check.h"

enum {
    RECORD = 16 * 1024,                  /* the most that one TLS record holds */
    RECORD_BUFFER_BYTES = RECORD + 1024, /* with the record's header and authentication tag */
    CONTROL_BYTES_MAX = 4096, /* the limit on unsent TLS control messages for a peer that doesn't read */
};

/* The TLS layer of one stream. The "owner" is the code that uses the stream. */
struct tls_link {
    struct stream *stream;
    const struct sock_ops *ops; /* the owner's callbacks */
    struct pool_queue *handshakes, *file_reads;
    struct heap *heap;
    struct tls *tls;
    enum tls_result handshake; /* the result of the handshake's last step */
    bool open;                 /* The owner has been told that the handshake is complete. */
    bool closing;              /* The owner has closed the stream. */
    bool dialled;              /* This is the client's side. */
    bool heard;                /* The peer has sent something, which a probe of the port doesn't. */
    bool failed;
    bool ended;      /* Nothing more is sent. */
    bool stalled;    /* The owner had no buffer. */
    bool reading;    /* process_ciphertext() is running. */
    enum err why;    /* the reason for `failed` */
    uint8_t *unread; /* the bytes that were received during the handshake, or before a stall */
    size_t unread_at, unread_len;
    struct timer again;       /* goes on with `unread` after stream_resume_reading() */
    struct out *head, **tail; /* the owner's sends that aren't encrypted yet */
    int part;                 /* the next part of `head` to encrypt */
    size_t off;               /* the bytes of that part that are encrypted */
    struct out *late;         /* the sends after stream_close(), which are only canceled */
    struct out *sealed;       /* the sends that are encrypted, newest first */
    struct bytes sending;     /* the encrypted bytes that the socket is sending, as `wire` */
    struct part wire_part;
    struct out wire;
    bool writing;
    struct pool_job job;
    bool in_pool;
    bool closed; /* The socket has closed. The link lives on until its job has ended. */
    enum err closed_why;
};

static struct tls_link *link_from_sock(struct sock *s)
{
    return container_of(s, struct stream, sock)->tls;
}

/* ---- Sending ---- */

static void link_flush(struct tls_link *l);
static void notify_owner_and_free_link(struct tls_link *l);

/* Marks the link as failed. The TLS alert with the reason is still sent to the peer. */
static void link_fail(struct tls_link *l, enum err why)
{
    if (l->failed)
        return;
    l->failed = true;
    l->why = why;
}

static void on_file_prefetched(struct msg *msg)
{
    struct tls_link *l = container_of(msg, struct tls_link, job.call);

    l->in_pool = false;
    if (l->closed)
        notify_owner_and_free_link(l);
    else
        link_flush(l);
}

/* Loads the rest of the current part into the page cache. After an error, the link gives up its queue for
 * such reads, so that part_copy() fails the link instead of trying again. */
static void prefetch_file_part(struct pool_job *job)
{
    struct tls_link *l = container_of(job, struct tls_link, job);
    const struct part *p = &l->head->v[l->part];

    if (file_warm(p->file, p->at + (int64_t)l->off, p->len - l->off) != E_OK)
        l->file_reads = NULL;
}

/* Copies the next bytes of a part, and returns how many. Returns 0 if the bytes must be read from the disk
 * first, which a job then does, or if they can't be read, which fails the link. */
static size_t part_copy(struct tls_link *l, const struct part *p, uint8_t *to, size_t capacity)
{
    size_t n = min(part_len(p) - l->off, capacity);

    if (!p->file) {
        memcpy(to, p->mem.p + l->off, n);
        return n;
    }

    const enum err err = file_peek(p->file, p->at + (int64_t)l->off, to, n, &n);

    if (n > 0) {
        if (p->observer)
            p->observer->copied(p->observer, slice_of(to, n));
        return n;
    }
    if (err == E_COLD && l->file_reads) {
        l->in_pool = true;
        pool_call(l->stream->sock.loop, l->file_reads, &l->job, prefetch_file_part, on_file_prefetched);
    } else {
        link_fail(l, E_IO);
    }
    return 0;
}

/* Steps over the parts that are completely encrypted, and moves each complete send to l->sealed. */
static void skip_encrypted_parts(struct tls_link *l)
{
    while (l->head) {
        struct out *o = l->head;

        while (l->part < o->n && l->off == part_len(&o->v[l->part])) {
            l->part++;
            l->off = 0;
        }
        if (l->part < o->n)
            return;
        l->head = o->next;
        if (!l->head)
            l->tail = &l->head;
        l->part = 0;
        o->next = l->sealed;
        l->sealed = o;
    }
}

/* Encrypts the next TLS record. Small parts are copied together, and a large part is encrypted without a
 * copy. This isn't inlined, so that its buffer is off the stack when link_flush() sends. */
__attribute__((noinline)) static void encrypt_next_record(struct tls_link *l)
{
    const struct part *p = &l->head->v[l->part];
    uint8_t copied[RECORD];
    struct slice record = {.p = copied};

    if (!p->file && p->mem.len - l->off >= RECORD) {
        record = slice_of(p->mem.p + l->off, RECORD);
        l->off += RECORD;
    } else {
        while (l->head && record.len < RECORD) {
            size_t n = part_copy(l, &l->head->v[l->part], record.p + record.len, RECORD - record.len);

            if (n == 0)
                break;
            l->off += n;
            record.len += n;
            skip_encrypted_parts(l);
        }
    }
    if (record.len && tls_write(l->tls, record) != TLS_DONE)
        link_fail(l, E_TLS);
    if (!l->in_pool)
        skip_encrypted_parts(l);
}

/* Completes the owner's sends whose bytes the socket has taken, and sends what has been queued since. An idle
 * link frees its buffers. */
static void on_ciphertext_sent(struct out *wire, enum err err)
{
    struct tls_link *l = container_of(wire, struct tls_link, wire);
    struct out *sent = NULL;
    struct out *o;

    l->ended |= err != E_OK;
    while ((o = l->sealed)) { /* Reversing the list gives the order in which the owner has sent. */
        l->sealed = o->next;
        o->next = sent;
        sent = o;
    }
    while ((o = sent)) {
        sent = o->next;
        o->done(o, err);
    }
    l->writing = false;
    link_flush(l);
    if (!l->writing) {
        bytes_drop(&l->sending);
        if (!l->in_pool && tls_output_buffer(l->tls)->len == 0)
            bytes_drop(tls_output_buffer(l->tls));
    }
}

/* Returns true if the link has nothing more to encrypt before it closes the socket. */
static bool is_ready_to_close(const struct tls_link *l)
{
    const bool has_more = l->open && (l->head || l->in_pool);

    return l->failed || (l->closing && !has_more);
}

/* Hands the encrypted bytes to the socket. The two buffers are swapped, so that TLS can collect further bytes
 * meanwhile. */
static void send_ciphertext(struct tls_link *l, struct bytes *out)
{
    const struct bytes spare = l->sending;

    l->sending = *out;
    *out = spare;
    out->len = 0;
    l->wire_part = (struct part){.mem = bytes_slice(&l->sending), .len = l->sending.len};
    l->wire = (struct out){.v = &l->wire_part, .n = 1, .done = on_ciphertext_sent};
    l->writing = true;
    sock_send(&l->stream->sock, &l->wire);
}

/* Encrypts the queued data and sends it, unless a send or a job is in progress. Closes the socket after the
 * last bytes. */
static void link_flush(struct tls_link *l)
{
    struct bytes *out = tls_output_buffer(l->tls);

    if (l->writing || l->ended || l->in_pool)
        return;
    while (l->open && l->head && !l->in_pool && !l->failed && out->len < STREAM_SEALED_MAX)
        encrypt_next_record(l);

    const bool is_last = is_ready_to_close(l);

    if (is_last && !l->failed)
        tls_send_close_notify(l->tls);
    l->ended = is_last;
    if (out->len)
        send_ciphertext(l, out);
    if (is_last)
        sock_close(&l->stream->sock); /* The socket sends its queued bytes first. */
}

/* ---- Receiving ---- */

/* Hands decrypted bytes to the owner, for as long as the owner supplies buffers. */
static void deliver_plaintext(struct tls_link *l)
{
    struct sock *s = &l->stream->sock;

    while (!l->closing && !l->failed) {
        struct slice buffer = l->ops->get_buffer(s);
        size_t n;

        if (l->closing) /* get_buffer() may have closed the stream. */
            return;
        l->stalled = buffer.len == 0;
        if (l->stalled)
            return;

        const enum tls_result r = tls_read(l->tls, buffer, &n);

        if (r == TLS_MORE)
            return;
        if (r == TLS_DONE)
            l->ops->received(s, n);
        else
            link_fail(l, r == TLS_ENDED ? E_EOF : E_TLS);
    }
}

/* Closes the socket without waiting for the bytes that it hasn't sent. */
static void close_at_once(struct tls_link *l)
{
    l->ended = true;
    sock_close(&l->stream->sock);
    sock_close(&l->stream->sock); /* The second call is what closes at once. */
}

/* Decrypts `in` for the owner, and then sends what the owner and TLS have queued meanwhile. */
static void process_ciphertext(struct tls_link *l, struct slice in)
{
    l->reading = true;
    tls_receive(l->tls, in);
    if (l->open)
        deliver_plaintext(l);
    l->reading = false;
    /* A peer that keeps sending KeyUpdate requests and doesn't read the responses would fill the memory. */
    if (l->writing && tls_output_buffer(l->tls)->len > CONTROL_BYTES_MAX) {
        link_fail(l, E_MALFORMED);
        close_at_once(l);
    }
    link_flush(l);
}

/* Returns the buffer for encrypted bytes, or none while the link can't process any. If the owner's buffer is
 * small, only about one record is read, because the link has to keep what the owner doesn't take. */
static struct slice link_get_buffer(struct sock *s)
{
    struct tls_link *l = link_from_sock(s);
    const bool is_in_handshake_step = l->in_pool && !l->open;
    const bool has_backlog = l->unread || l->stalled;
    size_t want = RECORD_BUFFER_BYTES;

    if (l->closing || l->failed || has_backlog || is_in_handshake_step)
        return SLICE_NULL;
    if (l->open) {
        struct slice buffer = l->ops->get_buffer(s);

        l->stalled = buffer.len == 0;
        if (l->stalled || l->closing)
            return SLICE_NULL;
        want = buffer.len >= RECORD ? LOOP_READ_BUFFER_BYTES : RECORD_BUFFER_BYTES;
    }
    return slice_of(loop_read_buffer(s->loop), want);
}

/* Copies received bytes out of the loop's read buffer, which other sockets use too. */
static void keep_unread(struct tls_link *l, struct slice bytes)
{
    l->unread = heap_resize(l->heap, NULL, bytes.len);
    memcpy(l->unread, bytes.p, bytes.len);
    l->unread_at = 0;
    l->unread_len = bytes.len;
}

static void start_handshake_step(struct tls_link *l);

/* Bytes that don't fit into the owner's buffer are kept until stream_resume_reading(). */
static void on_ciphertext_received(struct sock *s, size_t len)
{
    struct tls_link *l = link_from_sock(s);
    struct slice in = slice_of(loop_read_buffer(s->loop), len);

    l->heard = true;
    if (!l->open) {
        keep_unread(l, in);
        start_handshake_step(l);
        return;
    }
    process_ciphertext(l, in);

    const size_t rest = tls_unread_bytes(l->tls);

    if (rest && !l->closing && !l->failed)
        keep_unread(l, slice_of(in.p + in.len - rest, rest));
    tls_receive_end(l->tls);
}

/* Processes the bytes that keep_unread() has kept, and lets the socket read on unless the owner stalls
 * again. */
static void process_unread_ciphertext(struct timer *timer)
{
    struct tls_link *l = container_of(timer, struct tls_link, again);

    process_ciphertext(l, slice_of(l->unread + l->unread_at, l->unread_len - l->unread_at));

    const size_t rest = tls_unread_bytes(l->tls);

    tls_receive_end(l->tls);
    l->unread_at = l->unread_len - rest;
    if (rest == 0) {
        heap_free(l->heap, l->unread);
        l->unread = NULL;
        l->unread_at = l->unread_len = 0;
    }
    if (!l->stalled && !l->closing && !l->failed)
        sock_resume_reading(&l->stream->sock);
}

/* ---- The handshake ---- */

static void run_handshake_step(struct pool_job *job)
{
    struct tls_link *l = container_of(job, struct tls_link, job);

    tls_receive(l->tls, slice_of(l->unread, l->unread_len));
    l->handshake = tls_handshake(l->tls);
    l->unread_at = l->unread_len - tls_unread_bytes(l->tls);
    tls_receive_end(l->tls);
}

static void on_handshake_step_done(struct msg *call)
{
    struct tls_link *l = container_of(call, struct tls_link, job.call);

    l->in_pool = false;
    if (l->handshake == TLS_FAILED || l->handshake == TLS_ENDED)
        link_fail(l, E_TLS);
    if (l->closed) {
        notify_owner_and_free_link(l);
        return;
    }
    if (l->handshake == TLS_DONE && !l->closing) {
        l->open = true;
        l->ops->open(&l->stream->sock);
    }
    process_unread_ciphertext(&l->again); /* also sends the step's output, and reads on */
}

static void start_handshake_step(struct tls_link *l)
{
    l->in_pool = true;
    pool_call(l->stream->sock.loop, l->handshakes, &l->job, run_handshake_step, on_handshake_step_done);
}

/* ---- Start and end ---- */

static void on_link_open(struct sock *s)
{
    struct tls_link *l = link_from_sock(s);

    if (l->dialled && !l->open && !l->closing) /* The client sends the first message. */
        start_handshake_step(l);
}

/* Cancels the sends of a list. A `done` may queue further sends in l->late, which is therefore canceled
 * last. */
static void cancel_sends(struct out **list)
{
    struct out *o;

    while ((o = *list)) {
        *list = o->next;
        o->done(o, E_CANCELED);
    }
}

/* Returns the error for ops->closed(). A peer that leaves in the middle of a handshake has refused the
 * handshake, which is an error of TLS. A peer that leaves without sending a byte has only probed the port. */
static enum err reason_for_close(const struct tls_link *l)
{
    const bool peer_left = l->closed_why == E_EOF || l->closed_why == E_RESET;
    const bool is_in_handshake = l->handshake != TLS_DONE && (l->heard || l->dialled);

    if (l->failed)
        return l->why;
    return peer_left && is_in_handshake ? E_TLS : l->closed_why;
}

static void notify_owner_and_free_link(struct tls_link *l)
{
    struct stream *s = l->stream;

    cancel_sends(&l->sealed);
    cancel_sends(&l->head);
    cancel_sends(&l->late);
    l->ops->closed(&s->sock, reason_for_close(l)); /* may free the stream */
    tls_free(l->tls);
    bytes_drop(&l->sending);
    heap_free(l->heap, l->unread);
    heap_free(l->heap, l);
}

static void on_socket_closed(struct sock *s, enum err why)
{
    struct tls_link *l = link_from_sock(s);

    timer_stop(&l->again);
    l->closed_why = why;
    l->closed = l->closing = l->ended = true;
    if (!l->in_pool)
        notify_owner_and_free_link(l);
}

static const struct sock_ops link_ops = {.open = on_link_open,
                                         .get_buffer = link_get_buffer,
                                         .received = on_ciphertext_received,
                                         .closed = on_socket_closed};

static void link_new(struct stream *s, const struct sock_ops *ops, const struct stream_tls *how)
{
    struct heap *h = io_heap(how->io);
    struct tls_link *l = heap_alloc(h, sizeof(*l));

    l->stream = s;
    l->ops = ops;
    l->handshakes = how->handshakes;
    l->file_reads = how->file_reads;
    l->handshake = TLS_MORE;
    l->heap = h;
    l->tls = tls_new(how->context, how->io, how->host);
    l->tail = &l->head;
    l->dialled = how->host != NULL;
    l->again.fire = process_unread_ciphertext;
    list_init(&l->again.link);
    bytes_init(&l->sending, h);
    s->tls = l;
}

void stream_adopt(struct stream *s, struct loop *loop, const struct sock_ops *ops, int ticket,
                  const struct stream_tls *how)
{
    s->tls = NULL;
    if (how && how->context)
        link_new(s, ops, how);
    sock_adopt(loop, &s->sock, s->tls ? &link_ops : ops, ticket);
}

void stream_dial(struct stream *s, struct loop *loop, const struct sock_ops *ops, const struct addr *to,
                 const struct stream_tls *how)
{
    s->tls = NULL;
    if (how && how->context)
        link_new(s, ops, how);
    sock_dial(loop, &s->sock, s->tls ? &link_ops : ops, to);
}

bool stream_move_out(struct stream *s, int *ticket)
{
    struct tls_link *l = s->tls;

    if (l && (l->writing || l->in_pool || l->failed))
        return false;
    if (!sock_release(&s->sock, ticket))
        return false;
    if (l) {
        timer_stop(&l->again);
        l->stalled = true; /* until stream_resume_reading() on the new loop */
    }
    return true;
}

void stream_move_in(struct stream *s, struct loop *loop, int ticket)
{
    sock_adopt(loop, &s->sock, s->sock.ops, ticket);
}

void stream_send(struct stream *s, struct out *out)
{
    struct tls_link *l = s->tls;

    if (!l) {
        sock_send(&s->sock, out);
    } else if (l->closing || l->failed) {
        out->next = l->late;
        l->late = out;
    } else {
        out->next = NULL;
        *l->tail = out;
        l->tail = &out->next;
        if (!l->reading) /* otherwise process_ciphertext() flushes all responses together */
            link_flush(l);
    }
}

void stream_resume_reading(struct stream *s)
{
    struct tls_link *l = s->tls;

    if (!l) {
        sock_resume_reading(&s->sock);
        return;
    }
    if (l->reading || l->closing || !l->stalled)
        return;
    l->stalled = false;
    if (l->unread || tls_has_plaintext(l->tls)) /* No callback may run inside this call, hence the timer. */
        timer_set(s->sock.loop, &l->again, loop_now(s->sock.loop));
    else
        sock_resume_reading(&s->sock);
}

void stream_close(struct stream *s)
{
    struct tls_link *l = s->tls;

    if (!l) {
        sock_close(&s->sock);
        return;
    }
    if (!l->open)
        pool_cancel(&l->job); /* so that evicted connections leave the queue of handshakes quickly */
    if (l->closed)            /* ops->closed() comes when the job has ended. */
        return;
    if (l->closing) { /* This is the second call. */
        close_at_once(l);
        return;
    }
    l->closing = true;
    if (!l->reading)
        link_flush(l);
}

void stream_reset(struct stream *s)
{
    struct tls_link *l = s->tls;

    if (l && !l->open)
        pool_cancel(&l->job);
    if (l)
        l->closing = l->ended = true;
    if (!l || !l->closed)
        sock_reset(&s->sock);
}

const char *stream_error_text(const struct stream *s)
{
    return s->tls ? tls_error_text(s->tls->tls) : "";
}

enum tls_fault stream_tls_fault(const struct stream *s)
{
    return s->tls ? tls_fault(s->tls->tls) : TLS_FAULT_OTHER;
}

bool stream_peer_name(const struct stream *s, struct bytes *to)
{
    return s->tls && tls_peer_name(s->tls->tls, to);
}
