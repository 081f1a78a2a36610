/* The security settings of a listener: its certificates, its SASL mechanisms, and its limits for clients that
 * haven't authenticated yet.
 * Loop:   a listener_security is created on the control loop or in the pool, because that reads files. The
 *         struct never changes, so any loop may use it. When settings or certificates change, new connections
 *         get a new struct, and existing connections keep the old one.
 * Memory: the struct is reference-counted. */
#pragma once
#include "broker/request/key_fetch.h"
#include "config/config.h"
#include "net/sasl/name_rules.h"
#include "net/sasl/sasl.h"
#include "net/tls.h"

struct listener_security {
    struct heap *heap;
    _Atomic int refs;
    struct tls_context *tls; /* NULL for plain text */
    struct sasl_rules *sasl; /* NULL if clients don't authenticate by SASL */
    /* The keys that verify OAUTHBEARER tokens; NULL unless they come from an http: or https: URL. */
    struct token_keys *keys;
    struct name_rules *names;            /* the rules that map a certificate's name to a principal */
    int64_t session_ms[SASL_MECHANISMS]; /* connections.max.reauth.ms */
    int64_t refusal_delay_ns;            /* connection.failed.authentication.delay.ms */
    int32_t token_max;                   /* sasl.server.max.receive.size */
};

/* Creates the security of listener `l` from the settings. *out is NULL for plain text without SASL. Returns
 * E_INVALID_CONFIG for a bad setting, or the error from reading a file. */
enum err listener_security_new(struct io *io, const struct config *c, const struct config_listener *l,
                               char *why, size_t why_size, struct listener_security **out);
/* Computes a hash of the listener's security settings and of the files that the settings name, to detect
 * changes. Call it in the thread pool. */
void listener_security_digest(struct io *io, const struct config *c, const char *listener,
                              uint8_t to[DIGEST_MAX]);
/* Adds a reference; `s` may be NULL. */
struct listener_security *listener_security_ref(struct listener_security *s);
/* Drops a reference; `s` may be NULL. */
void listener_security_unref(struct listener_security *s);

/* Where the security code reads one listener's settings: listener.name.<listener>.* first, then the general
 * ones. */
struct listener_settings {
    const struct config *config;
    const char *listener;
};
struct security_settings listener_settings(const struct listener_settings *s);
