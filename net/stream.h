/* A socket whose bytes may be encrypted. Its functions and callbacks have the contract of `struct sock` (base/io.h).
 * Without TLS they are those of the socket itself: nothing is copied, and files leave by sendfile.
 *
 *   socket ──► one read buffer of the loop ──► tls ──► ops->get_buffer() and ops->received()
 *   socket ◄── up to STREAM_SEALED_MAX bytes ◄── tls ◄── stream_send(), in pieces
 *
 * Loop:   a NET or SERVING loop. The steps of a handshake run in the pool, because their signatures take milliseconds.
 * Memory: a quiet TLS connection holds only its TLS state. While it sends, it holds STREAM_SEALED_MAX encrypted bytes.
 *         While its owner has no free buffer, it holds the bytes of one read.
 * Order:  with TLS, ops->open() comes after the handshake. If that fails, ops->closed() comes with E_TLS.
 * Files:  if a piece isn't in the page cache, the pool reads it first. */
#pragma once
#include "base/pool.h"
#include "net/tls.h"

enum { STREAM_SEALED_MAX = 128 * 1024 };

struct tls_link;

struct stream {
    struct sock sock;     /* what callbacks get; `sent` counts encrypted bytes */
    struct tls_link *tls; /* NULL: plain text */
};

/* Buffers that all TLS connections of an owner share. They are allocated when the first one needs them. */
struct stream_buffers {
    struct heap *heap;
    uint8_t *in;
    uint8_t *plain;
};
void stream_buffers_drop(struct stream_buffers *b);

struct stream_tls {
    struct tls_context *context; /* NULL: plain text. The stream takes a reference of its own */
    const char *host; /* the name that the server's certificate must have; NULL for servers; lent */
    struct io *io;
    struct stream_buffers *buffers;
    struct pool_queue *handshakes;
    struct pool_queue *file_reads; /* NULL: no files are sent */
};

void stream_adopt(struct stream *s, struct loop *loop, const struct sock_ops *ops, int ticket,
                  const struct stream_tls *how);
void stream_dial(struct stream *s, struct loop *loop, const struct sock_ops *ops, const struct addr *to,
                 const struct stream_tls *how);
/* Moves an open stream to another loop. Call stream_move_out() on the old loop; it fails like sock_release(). Then call
 * stream_move_in() and stream_resume_reading() on the new loop. Without TLS, ops->open() is called again. */
bool stream_move_out(struct stream *s, int *ticket);
void stream_move_in(struct stream *s, struct loop *loop, int ticket, struct stream_buffers *buffers);
void stream_send(struct stream *s, struct out *out);
void stream_resume_reading(struct stream *s);
void stream_close(struct stream *s);
void stream_reset(struct stream *s);

const char *stream_error_text(const struct stream *s);   /* in ops->closed() after E_TLS: what was wrong */
enum tls_fault stream_tls_fault(const struct stream *s); /* likewise */
/* In ops->open() and later: the subject of the peer's certificate. False: there is none. */
bool stream_peer_name(const struct stream *s, struct bytes *to);
