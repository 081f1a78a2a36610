/* The SASL mechanisms, for servers and for clients. A login proceeds in steps: each step takes the peer's
 * latest token, and returns the next token for the peer. The caller handles the connections, the Kafka
 * requests and the timeouts.
 *
 *     struct sasl_rules    the mechanisms and users that a listener accepts. It never changes, so any
 *                          thread may use it
 *     struct sasl_server   the state of one client's login on a listener
 *     struct sasl_client   the state of one login of this process at another node
 *
 * Loop:   run a step in the thread pool if the step may block or take a millisecond. See
 *         sasl_server_is_slow() and sasl_client_step().
 * Memory: the returned tokens are allocated from the login's arena. A token from the peer has to be valid
 *         only during the call. */
#pragma once
#include "base/err.h"
#include "net/sasl/gssapi.h"
#include "net/sasl/scram.h"
#include "net/security_settings.h"

enum sasl_mechanism {
    SASL_PLAIN,
    SASL_SCRAM_SHA_256,
    SASL_SCRAM_SHA_512,
    SASL_OAUTHBEARER,
    SASL_GSSAPI,
    SASL_MECHANISMS
};
/* Returns the mechanism's name, such as "SCRAM-SHA-256". */
const char *sasl_name(enum sasl_mechanism m);
/* Finds a mechanism by its name. Returns false if the mechanism is unknown, or isn't part of this build. */
bool sasl_find(struct slice name, enum sasl_mechanism *to);

/* The longest SASL session: ten years. A longer session is cut to this length, because its end in nanoseconds
 * might not fit into 64 bits. */
#define SASL_SESSION_MS_MAX (INT64_C(3650) * 24 * 3600 * 1000)

/* ---- The listener's side ---- */

struct jwt_keys;
struct sasl_rules;
enum { SASL_SECRET = 32 };

/* Creates a listener's SASL rules from the setting sasl.enabled.mechanisms and each mechanism's
 * "<mechanism>.sasl.jaas.config". `secret` must be SASL_SECRET random bytes. `key_set` is the JSON Web Key
 * Set that verifies OAUTHBEARER tokens, or is null if there is no key set or the keys are fetched from a URL.
 * Returns E_INVALID_CONFIG, with the reason in `why`, if a setting is invalid. */
enum err sasl_rules_new(struct heap *h, const struct security_settings *settings, const uint8_t *secret,
                        struct slice key_set, char *why, size_t why_size, struct sasl_rules **out);
/* Returns the value of a setting for one SASL mechanism: that of "<mechanism>.<name>" if it is set, and
 * otherwise that of <name>. Returns NULL if neither is set. */
const char *sasl_setting(const struct security_settings *settings, enum sasl_mechanism m, const char *name);
/* Finds the JAAS login module for a mechanism. A listener uses the first of these that has a module:
 * "<mechanism>.sasl.jaas.config", the JAAS file, sasl.jaas.config. A client prefers sasl.jaas.config to the
 * JAAS file. out->module is NULL if there is no module. The result is allocated from the arena. Returns
 * E_INVALID_CONFIG, with the reason in `why`, if the module is invalid. */
enum err sasl_module_read(const struct security_settings *settings, enum sasl_mechanism m, struct arena *a,
                          struct jaas *out, char *why, size_t why_size);
void sasl_rules_drop(struct sasl_rules *r);
bool sasl_is_enabled(const struct sasl_rules *r, enum sasl_mechanism m);
bool sasl_is_plain_password(const struct sasl_rules *r, struct slice user, struct slice password);
bool sasl_has_plain_user(const struct sasl_rules *r, struct slice user);
/* Returns the listener's rules for validating OAUTHBEARER tokens. */
const struct jwt_rules *sasl_token_rules(const struct sasl_rules *r);
/* Returns the listener's own Kerberos principal and keytab, for GSSAPI. */
const struct kerberos_login *sasl_kerberos(const struct sasl_rules *r);

struct delegation_token {
    struct slice owner; /* the name of the user who owns the token */
    uint8_t hmac[DIGEST_MAX];
    int64_t expires_ms;
};

/* What the server's side of a SASL login needs from its caller: random bytes, the stored credentials, and the
 * time. */
struct sasl_world {
    void (*random)(void *arg, void *to, size_t len);
    /* Looks up the SCRAM credential that the cluster stores for the user. Returns false if there is no such
     * user. */
    bool (*scram)(void *arg, enum sasl_mechanism m, struct slice user, struct scram_credential *out);
    /* Looks up a delegation token by its id. Returns false if there is no such token, or the token has
     * expired. This callback may be NULL. */
    bool (*delegation_token)(void *arg, struct slice id, struct delegation_token *out);
    /* Returns the reason why a user with valid credentials may not log in on this listener, or NULL if the
     * user may log in. This callback may be NULL. */
    const char *(*refusal)(void *arg, struct slice user);
    void *arg;
    int64_t now_ms; /* the current wall-clock time */
    /* The newest OAUTHBEARER keys, if the listener fetches them from a URL. NULL if none have been fetched
     * yet. */
    struct jwt_keys *keys;
    struct io *io; /* needed only for Kerberos */
};

struct sasl_server {
    const struct sasl_rules *rules;
    enum sasl_mechanism mechanism;
    struct arena *arena;
    int step;
    struct slice user;
    struct scram scram;
    struct delegation_token delegated; /* the client's delegation token, if scram.by_token is set */
    struct gssapi *gssapi;             /* NULL unless the mechanism is GSSAPI */
    /* For OAUTHBEARER, why the token was refused. The reason is kept here because the login fails only after
     * the client has acknowledged the error. */
    const char *why;
    /* True if there is no such user. The login continues all the same, so that the client can't tell which
     * users exist. */
    bool unknown;
};

struct sasl_result {
    bool done;          /* true if the client has authenticated as `user` */
    struct slice token; /* the token to send to the client; may be empty */
    struct slice user;
    /* The wall-clock time at which the client must log in again, or 0 if the login never expires. */
    int64_t expires_ms;
    const char *why; /* after an error, the message for the client, or NULL if there is no message */
    /* After an error, a reason that is only for the node's log, because the client mustn't learn it. NULL if
     * there is no such reason. */
    const char *detail;
};

/* Returns true if the remaining steps of this login must run in the thread pool, because they may be slow.
 * Kerberos may block, a bearer token's signature may be checked against many keys, and a delegation token's
 * password needs PBKDF2. Of the struct sasl_world that is passed to sasl_server_step(), the slow steps use
 * only now_ms, keys and io. All other steps take microseconds. */
bool sasl_server_is_slow(const struct sasl_server *s);
/* Performs the server's next step of the login, with the client's latest token. Returns
 * E_SASL_AUTHENTICATION_FAILED if the login is refused, and E_BUSY if the client should connect and try
 * again. */
enum err sasl_server_step(struct sasl_server *s, struct slice token, const struct sasl_world *w,
                          struct sasl_result *out);

/* ---- The client's side ---- */

struct sasl_login {
    enum sasl_mechanism mechanism;
    const char *user, *password;
    /* For SCRAM, true if `user` and `password` are the id and the HMAC of a delegation token. */
    bool by_token;
    const char *token; /* the bearer token, for OAUTHBEARER */
    struct kerberos_login kerberos;
    /* For GSSAPI, the service name, which is the first part of the server's principal. */
    const char *service;
};

/* Reads a client's credentials from sasl.jaas.config into *out. `token` is the bearer token for OAUTHBEARER,
 * or is null if there is none. The result is allocated from the arena. */
enum err sasl_login_read(const struct security_settings *settings, const char *mechanism, struct slice token,
                         struct arena *a, char *why, size_t why_size, struct sasl_login *out);

struct sasl_client {
    const struct sasl_login *login;
    struct arena *arena;
    int step;
    struct scram scram;
    struct gssapi *gssapi; /* NULL unless the mechanism is GSSAPI */
    struct io *io;         /* needed only for Kerberos */
    /* After an error, a message with the details. NULL if there is nothing to add to the error code. */
    const char *why;
};
/* Performs the client's next step of the login. `token` is the server's latest token, and is null in the
 * first call. *out gets the next token for the server, and *done becomes true when there is nothing more to
 * send. `random` must be SCRAM_NONCE random bytes. Call this in the thread pool, because Kerberos may block,
 * and SCRAM's password hashing is slow. */
enum err sasl_client_step(struct sasl_client *c, struct slice token, const uint8_t *random, struct slice *out,
                          bool *done);
