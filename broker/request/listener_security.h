/* The security settings of a listener: its certificates, its SASL mechanisms, and its limits for clients that haven't
 * authenticated yet.
 * Loop:   created on the control loop or in the pool, because it reads files. It never changes, so any loop may use it. When settings or
 *         certificates change, a new one is made for new connections; existing connections keep the old one.
 * Memory: counted references. */
#pragma once
#include "broker/request/key_fetch.h"
#include "config/config.h"
#include "net/sasl/name_rules.h"
#include "net/sasl/sasl.h"
#include "net/tls.h"

struct listener_security {
    struct heap *heap;
    _Atomic int refs;
    struct tls_context *tls;             /* NULL: plain text */
    struct sasl_rules *sasl;             /* NULL: clients don't authenticate by SASL */
    struct token_keys *keys;             /* NULL: they don't come from an http: or https: URL */
    struct name_rules *names;            /* of certificates */
    int64_t session_ms[SASL_MECHANISMS]; /* connections.max.reauth.ms */
    int64_t refusal_delay_ns;            /* connection.failed.authentication.delay.ms */
    int32_t token_max;                   /* sasl.server.max.receive.size */
};

/* From the listener's settings. *out is NULL for plain text without SASL. E_INVALID_CONFIG, or the error of a file. */
enum err listener_security_new(struct io *io, const struct config *c, const struct config_listener *l,
                               char *why, size_t why_size, struct listener_security **out);
/* Makes a digest of the listener's security settings and of the files that they name, to detect changes. In the pool. */
void listener_security_digest(struct io *io, const struct config *c, const char *listener,
                              uint8_t to[DIGEST_MAX]);
struct listener_security *listener_security_ref(struct listener_security *s); /* NULL is fine */
void listener_security_unref(struct listener_security *s);                    /* NULL is fine */

/* Where the security code reads one listener's settings: listener.name.<listener>.* first, then the general ones. */
struct listener_settings {
    const struct config *config;
    const char *listener;
};
struct security_settings listener_settings(const struct listener_settings *s);
