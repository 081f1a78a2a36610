/* GSSAPI (RFC 4752): after a login by Kerberos, both sides agree on a security layer. As in Kafka that is none: what follows
 * the login is sent as it is, or over TLS.
 *
 * Loop:   gssapi_step() in the pool, because Kerberos may wait for files and for other machines; the rest on any. */
#pragma once
#include "base/kerberos.h"

struct gssapi;

/* service: a client's "kafka@broker.example"; NULL: a server. Both arguments are copied. */
struct gssapi *gssapi_new(struct heap *h, const struct kerberos_login *login, const char *service);
void gssapi_drop(struct gssapi *g); /* NULL is fine */

/* The result of a step, valid until the next one. */
struct gssapi_result {
    const char *why;               /* after an error: for the log */
    struct slice token;            /* for the peer; may be empty */
    bool done;                     /* the login is complete; a client has nothing more to send */
    struct slice principal, realm; /* a server, when it is done: the client, and this machine's realm */
};
/* token: from the peer; null in a client's first step. The errors are those of base/kerberos.h. */
enum err gssapi_step(struct gssapi *g, struct io *io, struct slice token, struct gssapi_result *out);
