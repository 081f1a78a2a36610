/* Kerberos logins for the SASL mechanism GSSAPI. Kerberos reads files and contacts other machines, so this
 * interface has two implementations: with libkrb5 in io_uv_kerberos.c, and with simulated tickets in
 * tests/sim/io/kerberos.c.
 *
 * Loop:   every function may block, so call it on a DISK loop (io.h). Only kerberos_end() may run on any
 *         loop.
 * Memory: whatever the structs point to must stay valid until kerberos_end(). Results are appended to `out`
 *         and `why`.
 * Errors: E_SASL_AUTHENTICATION_FAILED if the login fails. E_BUSY if the login is refused for now, but a new
 *         login may succeed. `why` gets the reason. */
#pragma once
#include "base/io.h"

struct kerberos_login {
    const char *principal; /* the principal to log in as, or NULL for the principal of the cached tickets */
    /* The path of a keytab file with the principal's key. If it is NULL, the system's default keytab is used,
     * or no keytab if `has_tickets` is set. */
    const char *keytab;
    bool has_tickets;    /* true if the client uses cached tickets that kinit has fetched */
    const char *tickets; /* the path of the ticket cache, or NULL for the user's default cache */
};

struct kerberos {
    struct io *io;
    const struct kerberos_login *login;
    /* For a client, the service to log in to, such as "kafka@broker.example". NULL for a server. */
    const char *service;
    void *impl;
};

/* Checks that a server can authenticate clients: the Kerberos library is installed, and the keytab has a key
 * of the principal. */
enum err kerberos_check(struct io *io, const struct kerberos_login *login, struct bytes *why);
/* Performs one step of the GSSAPI handshake. `token` is the peer's latest token, and is empty in a client's
 * first call. `out` gets the token to send to the peer, and stays empty if there is nothing to send. *ready
 * becomes true when both sides are authenticated. */
enum err kerberos_step(struct kerberos *k, struct slice token, struct bytes *out, bool *ready,
                       struct bytes *why);
/* After authentication, kerberos_seal() adds integrity protection to a message, and kerberos_unseal()
 * verifies a message from the peer. */
enum err kerberos_seal(struct kerberos *k, struct slice message, struct bytes *out, struct bytes *why);
enum err kerberos_unseal(struct kerberos *k, struct slice sealed, struct bytes *out, struct bytes *why);
/* For a server, after a login: appends the client's principal, such as alice@EXAMPLE.COM, to `principal`.
 * Appends this machine's default Kerberos realm, if there is one, to `realm`. */
void kerberos_client(struct kerberos *k, struct bytes *principal, struct bytes *realm);
void kerberos_end(struct kerberos *k);
