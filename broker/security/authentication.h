/* How far the client of a connection has authenticated.
 *
 *   AUTH_HELLO ──SaslHandshake──► AUTH_TOKENS ──the last token──► AUTH_READY ──┐
 *                                     ▲   └── refused ──► AUTH_FAILED          │
 *                                     └───────── SaslHandshake, again ─────────┘
 *
 * 1. Before AUTH_READY, a client may send ApiVersions, SaslHandshake and, after that, tokens. Anything else closes the
 *    connection.
 * 2. After SaslHandshake version 0, the client sends tokens without a request header (`bare`).
 * 3. If a client requests an unknown mechanism, the response lists the enabled ones, and the client may try again.
 * 4. A session may have an end (connections.max.reauth.ms, or a token that expires). Before that, the client must
 *    authenticate again on the same connection, with the same mechanism and as the same user. Once the session has
 *    ended, the server accepts only that.
 * 5. After a failed authentication, the server accepts nothing more.
 *
 * Loop:   the connection's, but auth_exchange_step() runs in the pool. Time is an argument.
 * Memory: an exchange and its tokens are on the heap until it ends. */
#pragma once
#include "net/sasl/sasl.h"

enum auth_state { AUTH_READY, AUTH_HELLO, AUTH_TOKENS, AUTH_FAILED };

struct auth_exchange;

struct authentication {
    enum auth_state state;
    bool bare;
    bool by_token; /* the session began with a delegation token */
    bool again;    /* the client authenticates again: it was AUTH_READY before */
    enum sasl_mechanism mechanism;
    struct auth_exchange *exchange; /* NULL in AUTH_TOKENS: it is lent */
    struct slice name;              /* on the heap */
    int64_t ends_ns;                /* of the session; 0: never */
    int64_t begun_ns;               /* of the last exchange */
};

void authentication_begin(struct authentication *a, bool sasl);
void authentication_drop(struct authentication *a, struct heap *h);

enum auth_request { AUTH_VERSIONS, AUTH_HANDSHAKE, AUTH_TOKEN, AUTH_OTHER };
/* Returns true if the client may send such a request now. */
bool authentication_allows(const struct authentication *a, enum auth_request what, int64_t now_ns);

/* E_UNSUPPORTED_SASL_MECHANISM, or E_ILLEGAL_SASL_STATE. */
enum err authentication_handshake(struct authentication *a, const struct sasl_rules *rules, struct heap *h,
                                  struct slice mechanism, bool bare, int64_t now_ns);

size_t authentication_bytes(const struct authentication *a); /* the memory of the exchange in progress */

/* A slow mechanism (sasl_server_is_slow()) gets each token twice. First the exchange is lent to a job of the pool, which calls
 * auth_exchange_step(). When it is back, authentication_process_token() acts on the result. Nothing may be read from the client in between.
 * If the connection closes meanwhile, the borrower drops the exchange.
 * Returns NULL if the next step isn't slow. */
struct auth_exchange *authentication_lend_exchange(struct authentication *a);
bool authentication_is_lent(const struct authentication *a);
void authentication_return_exchange(struct authentication *a, struct auth_exchange *x);
void auth_exchange_step(struct auth_exchange *x, struct slice token, const struct sasl_world *w);
void auth_exchange_drop(struct auth_exchange *x, struct heap *h); /* NULL is fine */

struct auth_result {
    struct slice token;  /* valid until authentication_free_finished_exchange() */
    struct slice user;   /* after an error: the name that the client claimed; empty: unknown */
    const char *why;     /* after an error: for the client */
    const char *detail;  /* after an error: for the log */
    int64_t lifetime_ms; /* of the session; 0: without an end */
};
/* max_ms: connections.max.reauth.ms; 0: none. E_SASL_AUTHENTICATION_FAILED, E_ILLEGAL_SASL_STATE, or
 * E_BUSY: close the connection without a response, so that the client tries again. */
enum err authentication_process_token(struct authentication *a, struct slice token,
                                      const struct sasl_world *w, struct heap *h, int64_t max_ms,
                                      int64_t now_ns, struct auth_result *out);
/* Frees a completed exchange. Call it when the response has been encoded. */
void authentication_free_finished_exchange(struct authentication *a, struct heap *h);
