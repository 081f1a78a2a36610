/* The security of a client's connections: its certificates, the authorities that it trusts, and its SASL login.
 * Loop:   created and renewed on a thread that may block, because that reads files. Any loop may use it meanwhile.
 * Memory: counted references. */
#pragma once
#include "net/sasl/sasl.h"
#include "net/tls.h"

struct client_security;

/* protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. mechanism: for the latter two. Settings: ssl.* and
 * sasl.jaas.config, or a JAAS file. *out is NULL for PLAINTEXT. E_INVALID_CONFIG, or the error of a file. */
enum err client_security_new(struct io *io, const struct security_settings *settings, const char *protocol,
                             const char *mechanism, char *why, size_t why_size, struct client_security **out);
/* Returns the TLS of `s` with another user's password, which it copies. It reads no file. */
struct client_security *client_security_for_user(const struct client_security *s,
                                                 enum sasl_mechanism mechanism, struct slice user,
                                                 struct slice password);
struct client_security *client_security_ref(struct client_security *s); /* NULL is fine */
void client_security_unref(struct client_security *s);                  /* NULL is fine */

/* Reads the settings and files again. New connections use the new certificates, and new logins the new mechanism, password or
 * token. After an error, the old ones stay in use. */
enum err client_security_renew(struct io *io, const struct security_settings *settings, const char *mechanism,
                               struct client_security *s, char *why, size_t why_size);
struct tls_context *client_security_tls(const struct client_security *s);        /* NULL: plain text */
const struct sasl_login *client_security_login(const struct client_security *s); /* NULL: none */
