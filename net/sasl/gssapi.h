/* The SASL mechanism GSSAPI (RFC 4752): both sides authenticate with Kerberos, and then agree on a security
 * layer. As in Kafka, they always choose to have no security layer. So the data after the login is sent
 * unprotected, unless the connection uses TLS.
 *
 * Loop: call gssapi_step() in the thread pool, because Kerberos may wait for files and for other machines.
 *       Any loop may call the other functions. */
#pragma once
#include "base/kerberos.h"

struct gssapi;

/* Begins a GSSAPI login. For a client, `service` names the server, such as "kafka@broker.example". For a
 * server, `service` is NULL. `login` and `service` are copied. */
struct gssapi *gssapi_new(struct heap *h, const struct kerberos_login *login, const char *service);
void gssapi_drop(struct gssapi *g); /* `g` may be NULL */

/* The result of gssapi_step(). It is valid until the next step. */
struct gssapi_result {
    const char *why;    /* after an error, the reason for the node's log */
    struct slice token; /* the token to send to the peer; may be empty */
    bool done;          /* true if the login is complete; a client then has nothing more to send */
    /* On a server, once the login is complete: the client's principal, and this machine's Kerberos realm. */
    struct slice principal, realm;
};
/* Performs the next step of the login. `token` is the peer's latest token, and is null in a client's first
 * step. The errors are those of base/kerberos.h. */
enum err gssapi_step(struct gssapi *g, struct io *io, struct slice token, struct gssapi_result *out);
