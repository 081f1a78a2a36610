/* TLS without a socket: received bytes go in, and bytes for the peer come out. stream.h connects it to a socket.
 *
 *   struct tls_context   certificates, keys and rules of a listener or a client. It never changes, and
 *                        connections of any loop share it. For new certificates, a new context is made.
 *   struct tls           one connection, used by one thread at a time
 *
 * Memory: tls_receive() borrows its bytes until tls_receive_end(). OpenSSL itself allocates with
 *         malloc(): about 10 KB for each connection, and 34 KB more while records are in progress. A
 *         handshake takes about 50 KB; a hostile client can make it twice as much.
 * Errors: `why` and tls_error_text() are sentences for a log line. */
#pragma once
#include "base/io.h"
#include "net/security_settings.h"

struct tls;
struct tls_context;

/* Reads files, so it needs a DISK loop or the main thread. Settings: ssl.* with Kafka's names and defaults. The format
 * of a key store is found from its content, whatever ssl.keystore.type says.
 * E_INVALID_CONFIG, or the error of a file. */
enum err tls_context_new(struct io *io, const struct security_settings *settings, bool server, char *why,
                         size_t why_size, struct tls_context **out);
/* Converts a key store or trust store to PEM text, for client libraries that read only PEM. key: NULL for a trust
 * store. If it returns false, `why` has the reason. */
bool tls_store_as_pem(struct slice store, const char *store_password, const char *key_password,
                      struct bytes *certificates, struct bytes *key, char *why, size_t why_size);
/* Gives the HTTP client the certificates and rules of a client's context. */
struct http_tls;
void tls_context_export(const struct tls_context *c, struct arena *a, struct http_tls *out);
/* Lets clients choose between HTTP/2 and HTTP/1.1 by ALPN. Call it before the context has a connection. */
void tls_context_offer_http2(struct tls_context *c);
struct tls_context *tls_context_ref(struct tls_context *c); /* any thread */
void tls_context_unref(struct tls_context *c);              /* any thread; NULL is fine */

/* When the first certificate expires, in seconds since 1970; INT64_MAX: there is none. */
struct tls_expiry {
    int64_t chain;   /* of its own certificate and the issuers, in either store */
    int64_t trusted; /* of all in the trust store */
};
struct tls_expiry tls_context_expiry(const struct tls_context *c);

/* host: the name or address that the server's certificate must have (ssl.endpoint.identification.algorithm); NULL for
 * servers. */
struct tls *tls_new(struct tls_context *c, struct io *io, const char *host);
void tls_free(struct tls *t);

enum tls_result {
    TLS_DONE,
    TLS_MORE,   /* more bytes from the peer are needed */
    TLS_ENDED,  /* the peer has closed the connection cleanly */
    TLS_FAILED, /* close the connection after sending `out`, which may hold an alert with the reason */
};

void tls_receive(struct tls *t, struct slice in);
size_t tls_unread_bytes(const struct tls *t); /* bytes at the end of `in` that haven't been used */
void tls_receive_end(struct tls *t);          /* `in` isn't valid any more */
enum tls_result tls_handshake(struct tls *t);
enum tls_result tls_read(struct tls *t, struct slice to, size_t *got);
bool tls_has_plaintext(const struct tls *t); /* decrypted bytes wait for tls_read() */
enum tls_result tls_write(struct tls *t, struct slice from);
void tls_send_close_notify(struct tls *t);      /* adds the end of the connection to `out` */
struct bytes *tls_output_buffer(struct tls *t); /* for the peer; the caller empties it */
const char *tls_error_text(const struct tls *t);

enum tls_fault {
    TLS_FAULT_NO_HANDSHAKE, /* the peer has closed the connection, or sent something that isn't TLS */
    TLS_FAULT_AUTHORITY,    /* no trusted authority has issued its certificate */
    TLS_FAULT_HOST,         /* its certificate is for another host */
    TLS_FAULT_OTHER,
};
enum tls_fault tls_fault(const struct tls *t); /* the kind of tls_error_text() */
/* Explains why OpenSSL hasn't accepted a certificate. verdict: one of its X509_V_ERR_*. */
enum tls_fault tls_fault_of_verdict(long verdict, char *why, size_t why_size);

/* The subject of the peer's certificate as Java's X500Principal.getName() writes it: "CN=client,O=Example". False: the peer sent no
 * certificate. */
bool tls_peer_name(const struct tls *t, struct bytes *to);
