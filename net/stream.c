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

struct tls_link {
    struct stream *stream;
    const struct sock_ops *ops; /* the owner's */
    struct pool_queue *handshakes, *file_reads;
    struct heap *heap;
    struct tls *tls;
    enum tls_result handshake; /* the result of its last step */
    bool open;                 /* the owner knows that the handshake is complete */
    bool closing;              /* the owner has closed it */
    bool dialled;              /* this is the client's side */
    bool heard;                /* the peer has sent something; a port probe doesn't */
    bool failed;
    bool ended;      /* nothing more is sent */
    bool stalled;    /* the owner had no buffer */
    bool reading;    /* process_ciphertext() runs */
    enum err why;    /* of the failure */
    uint8_t *unread; /* received during the handshake, or while it was stalled */
    size_t unread_at, unread_len;
    struct timer again;
    /* to send: not yet encrypted */
    struct out *head, **tail;
    int part; /* of head */
    size_t off;
    struct out *late;   /* sent after stream_close(): canceled at the end */
    struct out *sealed; /* encrypted; the newest first */
    struct bytes sending;
    struct part wire_part;
    struct out wire;
    bool writing;
    struct pool_job job;
    bool in_pool;
    bool closed; /* the socket has closed, and the job hasn't ended yet */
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

/* If it fails, the next attempt to copy the piece fails the link. */
static void prefetch_file_part(struct pool_job *job)
{
    struct tls_link *l = container_of(job, struct tls_link, job);
    const struct part *p = &l->head->v[l->part];

    if (file_warm(p->file, p->at + (int64_t)l->off, p->len - l->off) != E_OK)
        l->file_reads = NULL;
}

/* Copies the next bytes of a part. Returns 0 if they must be read from disk first, or can't be read. */
static size_t part_copy(struct tls_link *l, const struct part *p, uint8_t *to, size_t capacity)
{
    size_t left = part_len(p) - l->off, n = min(left, capacity);
    enum err err;

    if (!p->file) {
        memcpy(to, p->mem.p + l->off, n);
        return n;
    }
    err = file_peek(p->file, p->at + (int64_t)l->off, to, n, &n);
    if (n > 0 && p->observer)
        p->observer->copied(p->observer, slice_of(to, n));
    if (n > 0)
        return n;
    if (err == E_COLD && l->file_reads) {
        l->in_pool = true;
        pool_call(l->stream->sock.loop, l->file_reads, &l->job, prefetch_file_part, on_file_prefetched);
    } else {
        link_fail(l, E_IO);
    }
    return 0;
}

/* Skips the parts and sends that have been encrypted. */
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

/* Encrypts the next record. Small parts are copied together; a large one is encrypted without a copy.
 * It isn't inlined, so that its buffer is off the stack when link_flush() sends. */
__attribute__((noinline)) static void encrypt_next_record(struct tls_link *l)
{
    const struct part *p = &l->head->v[l->part];
    uint8_t copied[RECORD];
    struct slice record = slice_of(copied, 0);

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

static void on_ciphertext_sent(struct out *wire, enum err err)
{
    struct tls_link *l = container_of(wire, struct tls_link, wire);
    struct out *sent = NULL, *o;

    l->ended |= err != E_OK;
    while ((o = l->sealed)) { /* in the order in which they were sent */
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

/* Encrypts the queued data, and sends it unless a send is in progress. */
static void link_flush(struct tls_link *l)
{
    struct bytes *out = tls_output_buffer(l->tls), empty = l->sending;
    bool last;

    if (l->writing || l->ended || l->in_pool)
        return;
    while (l->open && l->head && !l->in_pool && !l->failed && out->len < STREAM_SEALED_MAX)
        encrypt_next_record(l);
    last = l->failed || (l->closing && (!l->open || (!l->head && !l->in_pool)));
    if (last && !l->failed)
        tls_send_close_notify(l->tls);
    l->ended = last;
    if (out->len) {
        l->sending = *out;
        *out = empty;
        out->len = 0;
        l->wire_part = (struct part){.mem = bytes_slice(&l->sending), .len = l->sending.len};
        l->wire = (struct out){.v = &l->wire_part, .n = 1, .done = on_ciphertext_sent};
        l->writing = true;
        sock_send(&l->stream->sock, &l->wire);
    }
    if (last)
        sock_close(&l->stream->sock); /* after the queued bytes */
}

/* ---- Receiving ---- */

/* Hands decrypted bytes to the owner while it has buffer space. */
static void deliver_plaintext(struct tls_link *l)
{
    struct sock *s = &l->stream->sock;

    while (!l->closing && !l->failed) {
        struct slice buffer = l->ops->get_buffer(s);
        enum tls_result r;
        size_t n;

        if (l->closing)
            return;
        l->stalled = buffer.len == 0;
        if (l->stalled)
            return;
        r = tls_read(l->tls, buffer, &n);
        if (r == TLS_MORE)
            return;
        if (r == TLS_DONE)
            l->ops->received(s, n);
        else
            link_fail(l, r == TLS_ENDED ? E_EOF : E_TLS);
    }
}

static void process_ciphertext(struct tls_link *l, struct slice in)
{
    l->reading = true;
    tls_receive(l->tls, in);
    if (l->open)
        deliver_plaintext(l);
    l->reading = false;
    /* the peer keeps sending KeyUpdate requests and doesn't read the responses */
    if (l->writing && tls_output_buffer(l->tls)->len > CONTROL_BYTES_MAX) {
        link_fail(l, E_MALFORMED);
        l->ended = true;
        sock_close(&l->stream->sock);
        sock_close(&l->stream->sock);
    }
    link_flush(l);
}

static struct slice link_get_buffer(struct sock *s)
{
    struct tls_link *l = link_from_sock(s);
    size_t want = RECORD_BUFFER_BYTES;

    if (l->closing || l->failed || l->unread || l->stalled || (l->in_pool && !l->open))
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
    size_t rest;

    l->heard = true;
    if (!l->open) {
        keep_unread(l, in);
        start_handshake_step(l);
        return;
    }
    process_ciphertext(l, in);
    rest = tls_unread_bytes(l->tls);
    if (rest && !l->closing && !l->failed)
        keep_unread(l, slice_of(in.p + in.len - rest, rest));
    tls_receive_end(l->tls);
}

static void process_unread_ciphertext(struct timer *timer)
{
    struct tls_link *l = container_of(timer, struct tls_link, again);
    size_t rest;

    process_ciphertext(l, slice_of(l->unread + l->unread_at, l->unread_len - l->unread_at));
    rest = tls_unread_bytes(l->tls);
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

    if (l->dialled && !l->open && !l->closing) /* a client speaks first */
        start_handshake_step(l);
}

/* `done` may send more, which is canceled too. */
static void cancel_sends(struct out **list)
{
    struct out *o;

    while ((o = *list)) {
        *list = o->next;
        o->done(o, E_CANCELED);
    }
}

static enum err reason_for_close(const struct tls_link *l)
{
    bool peer_left = l->closed_why == E_EOF || l->closed_why == E_RESET;

    if (l->failed)
        return l->why;
    return peer_left && l->handshake != TLS_DONE && (l->heard || l->dialled) ? E_TLS : l->closed_why;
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

    if ((l && (l->writing || l->in_pool || l->failed)) || !sock_release(&s->sock, ticket))
        return false;
    if (l) {
        timer_stop(&l->again);
        l->stalled = true;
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
    if (l->unread || tls_has_plaintext(l->tls))
        timer_set(s->sock.loop, &l->again, loop_now(s->sock.loop));
    else
        sock_resume_reading(&s->sock);
}

void stream_close(struct stream *s)
{
    struct tls_link *l = s->tls;

    if (l && !l->open)
        pool_cancel(&l->job); /* so that evicted connections leave the queue quickly */
    if (!l) {
        sock_close(&s->sock);
    } else if (l->closed) {
        return; /* ops->closed() comes soon */
    } else if (!l->closing) {
        l->closing = true;
        if (!l->reading)
            link_flush(l);
    } else {
        l->ended = true;
        sock_close(&s->sock);
        sock_close(&s->sock);
    }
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
