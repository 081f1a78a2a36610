/* A stream is a socket with optional TLS. Its functions and callbacks have the same contract as those of
 * `struct sock` (base/io.h). Without TLS, a stream is just the socket: nothing is copied, and files are sent
 * with sendfile. With TLS, the bytes flow like this:
 *
 *     socket ──► one read buffer of the loop ──► tls ──► ops->get_buffer() and ops->received()
 *     socket ◄── up to STREAM_SEALED_MAX bytes ◄── tls ◄── stream_send(), in pieces
 *
 * If a piece of a file that is to be encrypted isn't in the page cache, the thread pool reads it first.
 *
 * Loop:   a NET or SERVING loop. The steps of a TLS handshake run in the thread pool, because their
 *         signatures take milliseconds.
 * Memory: an idle TLS connection holds only its TLS state. While the connection sends, it also holds
 *         STREAM_SEALED_MAX encrypted bytes. While ops->get_buffer() supplies no buffer, it also holds the
 *         bytes of one read.
 * Order:  with TLS, ops->open() runs after the handshake. If the handshake fails, ops->closed() runs with
 *         E_TLS. */
#pragma once
#include "base/pool.h"
#include "net/tls.h"

enum { STREAM_SEALED_MAX = 128 * 1024 };

struct tls_link;

struct stream {
    /* The socket that is passed to the callbacks. With TLS, sock.sent counts the encrypted bytes. */
    struct sock sock;
    struct tls_link *tls; /* NULL if the stream doesn't use TLS */
};

struct stream_tls {
    /* The TLS context, or NULL for plain text. The stream takes its own reference. */
    struct tls_context *context;
    /* For a client, the host name that the server's certificate must have. The stream doesn't copy the
     * string. NULL for a server. */
    const char *host;
    struct io *io;
    struct pool_queue *handshakes;
    /* The pool's queue for reading files that are to be sent. NULL if the stream sends no files. */
    struct pool_queue *file_reads;
};

void stream_adopt(struct stream *s, struct loop *loop, const struct sock_ops *ops, int ticket,
                  const struct stream_tls *how);
void stream_dial(struct stream *s, struct loop *loop, const struct sock_ops *ops, const struct addr *to,
                 const struct stream_tls *how);
/* stream_move_out() and stream_move_in() move an open stream to another event loop. Call stream_move_out() on
 * the old loop. It sets *ticket to a number that identifies the connection, or returns false if the stream
 * can't move now, such as during a send. Then call stream_move_in() with that ticket, and
 * stream_resume_reading(), on the new loop. If the stream has no TLS, ops->open() is called again. */
bool stream_move_out(struct stream *s, int *ticket);
void stream_move_in(struct stream *s, struct loop *loop, int ticket);
void stream_send(struct stream *s, struct out *out);
void stream_resume_reading(struct stream *s);
void stream_close(struct stream *s);
void stream_reset(struct stream *s);

/* Returns what went wrong with TLS, as text. Call this in ops->closed() after E_TLS. */
const char *stream_error_text(const struct stream *s);
/* Returns the kind of the TLS failure. Call this in ops->closed() after E_TLS. */
enum tls_fault stream_tls_fault(const struct stream *s);
/* Writes the subject of the peer's TLS certificate to `to`. Returns false if the peer has no certificate.
 * Call this in ops->open() or later. */
bool stream_peer_name(const struct stream *s, struct bytes *to);
