/* Kerberos logins for the SASL mechanism GSSAPI. Kerberos reads files and contacts other machines, so this interface is implemented
 * twice, like io.h: by libkrb5 in io_uv_kerberos.c, and with simulated tickets in tests/sim/io/kerberos.c.
 *
 * Loop:   a DISK loop, because everything may wait. kerberos_end() may run on any.
 * Memory: what the structs point to must stay valid until kerberos_end(). Results are appended to `out` and `why`.
 * Errors: E_SASL_AUTHENTICATION_FAILED; E_BUSY: refused for now, but a new login may succeed. `why` has the reason. */
#pragma once
#include "base/io.h"

struct kerberos_login {
    const char *principal; /* NULL: the principal of the tickets */
    /* A file with the principal's key; NULL: the system's, or none if there are tickets. */
    const char *keytab;
    bool has_tickets;    /* the client uses tickets that kinit has fetched */
    const char *tickets; /* the file with those tickets; NULL: the user's default */
};

struct kerberos {
    struct io *io;
    const struct kerberos_login *login;
    const char *service; /* for a client, e.g. "kafka@broker.example"; NULL for a server */
    void *impl;
};

/* Checks that a server can log clients in: the library is installed, and the keytab has a key of the principal. */
enum err kerberos_check(struct io *io, const struct kerberos_login *login, struct bytes *why);
/* Takes the peer's token, which is empty in a client's first call. An empty `out`: there is nothing to send. *ready: both sides are
 * authenticated. */
enum err kerberos_step(struct kerberos *k, struct slice token, struct bytes *out, bool *ready,
                       struct bytes *why);
/* After authentication, kerberos_seal() adds integrity protection to a message, and kerberos_unseal() verifies a message from the peer. */
enum err kerberos_seal(struct kerberos *k, struct slice message, struct bytes *out, struct bytes *why);
enum err kerberos_unseal(struct kerberos *k, struct slice sealed, struct bytes *out, struct bytes *why);
/* For a server: returns the client's principal, such as alice@EXAMPLE.COM, and this machine's realm, which may be empty. */
void kerberos_client(struct kerberos *k, struct bytes *principal, struct bytes *realm);
void kerberos_end(struct kerberos *k);
