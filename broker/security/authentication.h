/* The state machine of a connection's SASL authentication. It decides which requests the client may send at
 * each stage. An "exchange" is one run of a SASL mechanism, and a "token" is one of the mechanism's messages.
 *
 *     AUTH_HELLO ──SaslHandshake──► AUTH_TOKENS ──the last token──► AUTH_READY ──┐
 *                                       ▲   └── refused ──► AUTH_FAILED          │
 *                                       └───────── SaslHandshake, again ─────────┘
 *
 * 1. Before AUTH_READY, a client may send ApiVersions, SaslHandshake and, after that, tokens. Anything else
 *    closes the connection.
 * 2. After SaslHandshake version 0, the client sends tokens without a request header (`bare`).
 * 3. If a client requests an unknown mechanism, the response lists the enabled mechanisms, and the client may
 *    try again.
 * 4. A session may have an end (connections.max.reauth.ms, or an OAUTHBEARER or delegation token that
 *    expires). Before the end, the client must authenticate again on the same connection, with the same
 *    mechanism and as the same user (KIP-368). Once the session has ended, the server accepts only such a
 *    re-authentication.
 * 5. After a failed authentication, the server accepts nothing more.
 *
 * Loop:   the connection's loop, but auth_exchange_step() runs in the thread pool. The caller passes the time
 *         in.
 * Memory: an exchange and its tokens are on the heap until the exchange ends. */
#pragma once
#include "net/sasl/sasl.h"

enum auth_state { AUTH_READY, AUTH_HELLO, AUTH_TOKENS, AUTH_FAILED };

struct auth_exchange;

struct authentication {
    enum auth_state state;
    bool bare;
    bool by_token; /* the session began with a delegation token */
    bool again;    /* this is a re-authentication: the state was AUTH_READY before */
    enum sasl_mechanism mechanism;
    /* The SASL exchange in progress. In the state AUTH_TOKENS, NULL means that a job of the thread pool is
     * working on the exchange. */
    struct auth_exchange *exchange;
    struct slice name; /* the user's name, on the heap */
    int64_t ends_ns;   /* when the session expires; 0 if it never does */
    int64_t begun_ns;  /* when the last SASL exchange began */
};

void authentication_begin(struct authentication *a, bool sasl);
void authentication_drop(struct authentication *a, struct heap *h);

enum auth_request { AUTH_VERSIONS, AUTH_HANDSHAKE, AUTH_TOKEN, AUTH_OTHER };
/* Returns true if the client may send such a request now. */
bool authentication_allows(const struct authentication *a, enum auth_request what, int64_t now_ns);

/* Handles a SaslHandshake request, which begins an exchange with `mechanism`. Can fail with
 * E_UNSUPPORTED_SASL_MECHANISM or E_ILLEGAL_SASL_STATE. */
enum err authentication_handshake(struct authentication *a, const struct sasl_rules *rules, struct heap *h,
                                  struct slice mechanism, bool bare, int64_t now_ns);

/* Returns how many bytes of memory the SASL exchange in progress uses. */
size_t authentication_bytes(const struct authentication *a);

/* Takes the SASL exchange out of `a`, so that a slow step (sasl_server_is_slow()) can run in the thread pool.
 * Returns NULL if the next step isn't slow.
 *
 * The client's token is then passed in twice. First, the pool's job calls auth_exchange_step(). Then, after
 * authentication_return_exchange(), authentication_process_token() acts on the result. Nothing may be read
 * from the client in between. If the connection closes meanwhile, whoever has taken the exchange must drop
 * it. */
struct auth_exchange *authentication_lend_exchange(struct authentication *a);
bool authentication_is_lent(const struct authentication *a);
void authentication_return_exchange(struct authentication *a, struct auth_exchange *x);
void auth_exchange_step(struct auth_exchange *x, struct slice token, const struct sasl_world *w);
/* Frees the SASL exchange. `x` may be NULL. */
void auth_exchange_drop(struct auth_exchange *x, struct heap *h);

struct auth_result {
    struct slice token;  /* the server's SASL reply; valid until authentication_free_finished_exchange() */
    struct slice user;   /* after an error: the name that the client claimed, or empty if unknown */
    const char *why;     /* after an error: the message for the client */
    const char *detail;  /* after an error: the message for the log */
    int64_t lifetime_ms; /* how long the session lasts; 0 if it has no end */
};
/* Processes one SASL token from the client, and puts the reply into `out`. max_ms is
 * connections.max.reauth.ms, or 0 for no limit. Can fail with E_SASL_AUTHENTICATION_FAILED,
 * E_ILLEGAL_SASL_STATE or E_BUSY. After E_BUSY, close the connection without a response, so that the client
 * tries again. */
enum err authentication_process_token(struct authentication *a, struct slice token,
                                      const struct sasl_world *w, struct heap *h, int64_t max_ms,
                                      int64_t now_ns, struct auth_result *out);
/* Frees a completed exchange. Call it when the response has been encoded. */
void authentication_free_finished_exchange(struct authentication *a, struct heap *h);
