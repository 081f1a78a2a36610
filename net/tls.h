/* TLS on OpenSSL, without a socket. The caller passes in the bytes that it has received, and takes out the
 * bytes to send to the peer. stream.h connects this module to a socket.
 *
 * - A struct tls_context has the certificates, keys and settings of a listener or a client. A context never
 *   changes, and connections on any loop share it. New certificates need a new context.
 * - A struct tls is one connection. Only one thread at a time may use it.
 *
 * Memory: the bytes that are passed to tls_receive() must stay valid until tls_receive_end(). OpenSSL itself
 *         allocates with malloc(): about 10 KB for each connection, and 34 KB more while TLS records are in
 *         progress. A handshake takes about 50 KB, and a hostile client can double that.
 * Errors: `why` and tls_error_text() give a sentence for a log line. */
#pragma once
#include "base/io.h"
#include "net/security_settings.h"

struct tls;
struct tls_context;

/* Creates a TLS context from the settings ssl.*, which have Kafka's names and defaults. This reads files, so
 * call it on a DISK loop or the main thread. The format of a key store is detected from its content, whatever
 * ssl.keystore.type says. Returns E_INVALID_CONFIG for an invalid setting, or the error from reading a
 * file. */
enum err tls_context_new(struct io *io, const struct security_settings *settings, bool server, char *why,
                         size_t why_size, struct tls_context **out);
/* Converts a key store or a trust store to PEM text, for client libraries that read only PEM. For a trust
 * store, pass NULL as `key`. After an error, returns false and writes the reason to `why`. */
bool tls_store_as_pem(struct slice store, const char *store_password, const char *key_password,
                      struct bytes *certificates, struct bytes *key, char *why, size_t why_size);
/* tls_context_export() copies the certificates and settings of a client's TLS context into the struct that
 * the HTTP client needs (base/http_client.h). */
struct http_tls;
void tls_context_export(const struct tls_context *c, struct arena *a, struct http_tls *out);
/* Lets clients choose between HTTP/2 and HTTP/1.1 by ALPN. Call this before any connection uses the
 * context. */
void tls_context_offer_http2(struct tls_context *c);
struct tls_context *tls_context_ref(struct tls_context *c); /* Adds a reference. Any thread may call this. */
/* Releases a reference. Any thread may call this, and `c` may be NULL. */
void tls_context_unref(struct tls_context *c);

/* The earliest expiry times among the certificates of a TLS context, in seconds since 1970. A time is
 * INT64_MAX if there is no such certificate. */
struct tls_expiry {
    /* The earliest expiry among the context's own certificate and that certificate's issuers, whether they
     * are in the key store or in the trust store. */
    int64_t chain;
    int64_t trusted; /* the earliest expiry among all certificates in the trust store */
};
struct tls_expiry tls_context_expiry(const struct tls_context *c);

/* Creates the TLS state of one connection. For a client, `host` is the name or address that the server's
 * certificate must have (see ssl.endpoint.identification.algorithm). For a server, `host` is NULL. */
struct tls *tls_new(struct tls_context *c, struct io *io, const char *host);
void tls_free(struct tls *t);

enum tls_result {
    TLS_DONE,
    TLS_MORE,  /* more bytes from the peer are needed */
    TLS_ENDED, /* the peer has closed the connection cleanly */
    /* TLS has failed. Send the output buffer, which may hold an alert with the reason, and then close the
     * connection. */
    TLS_FAILED,
};

void tls_receive(struct tls *t, struct slice in);
/* Returns how many bytes at the end of the input of tls_receive() haven't been consumed yet. */
size_t tls_unread_bytes(const struct tls *t);
/* Makes the connection forget the buffer that was passed to tls_receive(), so that the caller may reuse that
 * buffer. */
void tls_receive_end(struct tls *t);
enum tls_result tls_handshake(struct tls *t);
enum tls_result tls_read(struct tls *t, struct slice to, size_t *got);
bool tls_has_plaintext(const struct tls *t); /* Returns true if decrypted bytes are waiting for tls_read(). */
enum tls_result tls_write(struct tls *t, struct slice from);
/* Appends the alert that announces the connection's end to the output buffer. */
void tls_send_close_notify(struct tls *t);
/* Returns the buffer with the bytes to send to the peer. The caller empties the buffer. */
struct bytes *tls_output_buffer(struct tls *t);
const char *tls_error_text(const struct tls *t);

enum tls_fault {
    TLS_FAULT_NO_HANDSHAKE, /* the peer has closed the connection, or sent something that isn't TLS */
    TLS_FAULT_AUTHORITY,    /* no trusted certificate authority has issued the peer's certificate */
    TLS_FAULT_HOST,         /* the peer's certificate is for another host */
    TLS_FAULT_OTHER,
};
/* Returns the kind of the failure that tls_error_text() describes. */
enum tls_fault tls_fault(const struct tls *t);
/* Classifies why OpenSSL has rejected a certificate, and writes a message to `why`. `verdict` is one of
 * OpenSSL's X509_V_ERR_* codes. */
enum tls_fault tls_fault_of_verdict(long verdict, char *why, size_t why_size);

/* Writes the subject of the peer's certificate to `to`, as Java's X500Principal.getName() formats it:
 * "CN=client,O=Example". Returns false if the peer has sent no certificate. */
bool tls_peer_name(const struct tls *t, struct bytes *to);
