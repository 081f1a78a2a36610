/* The TLS and SASL configuration of a Kafka client: the client's certificates, the certificate authorities
 * that it trusts, and its SASL login.
 *
 * Loop:   create and renew the configuration on a thread that may block, because that reads files. Any loop
 *         may use the configuration meanwhile.
 * Memory: a struct client_security has a reference count. */
#pragma once
#include "net/sasl/sasl.h"
#include "net/tls.h"

struct client_security;

/* Creates a client's security configuration from the settings ssl.* and sasl.jaas.config, or from a JAAS
 * file. `protocol` is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. `mechanism` is the SASL mechanism, and
 * matters only for the last two protocols. *out is NULL for PLAINTEXT. Returns E_INVALID_CONFIG for an
 * invalid setting, or the error from reading a file. */
enum err client_security_new(struct io *io, const struct security_settings *settings, const char *protocol,
                             const char *mechanism, char *why, size_t why_size, struct client_security **out);
/* Returns a configuration that has the TLS settings of `s`, but logs in as another user. The password is
 * copied. This function reads no file. */
struct client_security *client_security_for_user(const struct client_security *s,
                                                 enum sasl_mechanism mechanism, struct slice user,
                                                 struct slice password);
/* Adds a reference. `s` may be NULL. */
struct client_security *client_security_ref(struct client_security *s);
/* Releases a reference. `s` may be NULL. */
void client_security_unref(struct client_security *s);

/* Reloads `s` from the settings and their files. New connections use the new certificates, and new logins use
 * the new mechanism, password or token. After an error, the old configuration stays in use. */
enum err client_security_renew(struct io *io, const struct security_settings *settings, const char *mechanism,
                               struct client_security *s, char *why, size_t why_size);
/* Returns the TLS context, or NULL if the client doesn't use TLS. */
struct tls_context *client_security_tls(const struct client_security *s);
/* Returns the SASL login, or NULL if the client doesn't log in. */
const struct sasl_login *client_security_login(const struct client_security *s);
