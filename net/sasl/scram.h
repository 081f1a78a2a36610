/* The SASL mechanisms SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, KIP-84). The client proves that it knows the
 * password, and the server proves that it has the user's credential. The password is never sent, and the
 * server doesn't store it. The four messages are:
 *
 *     client: n,,n=alice,r=CLIENT_NONCE
 *     server: r=CLIENT_NONCE+SERVER_NONCE,s=SALT,i=ITERATIONS
 *     client: c=biws,r=CLIENT_NONCE+SERVER_NONCE,p=PROOF
 *     server: v=SIGNATURE
 *
 * Memory: the messages are allocated from scram.arena, which must have no limit. */
#pragma once
#include "base/crypto/crypto.h"
#include "base/err.h"

enum { SCRAM_ITERATIONS_MIN = 4096, SCRAM_ITERATIONS_MAX = 16384, SCRAM_NONCE = 24 };

/* The credential that the cluster stores for a user. */
struct scram_credential {
    struct slice salt, stored_key, server_key;
    int iterations;
};

/* Computes the credential to store for a user. `salted` is the password after password_stretch() with this
 * salt and these iterations. The result is allocated from the arena. */
struct scram_credential scram_credential_make(enum digest d, struct slice salted, struct slice salt,
                                              int iterations, struct arena *a);

struct scram {
    enum digest digest;
    struct arena *arena;
    /* True if the user's name is the id of a delegation token, as Kafka's SCRAM extension tokenauth=true
     * says. */
    bool by_token;
    /* At first the client's nonce. Later the client's nonce followed by the server's nonce. */
    struct slice nonce;
    struct slice client_first, server_first; /* the first two messages, which both sides sign */
    struct scram_credential credential;      /* the user's stored credential; only the server has it */
    struct slice signature;                  /* only on the client: the signature that the server must send */
};

/* The following functions are the server's steps, in their order. `random` must be SCRAM_NONCE random bytes.
 * The errors are E_SASL_AUTHENTICATION_FAILED and E_MALFORMED. */
enum err scram_parse_client_first(struct scram *s, struct slice client_first, struct slice *user);
struct slice scram_challenge(struct scram *s, const struct scram_credential *c, const uint8_t *random);
/* For a login with a delegation token: replaces the keys of the credential that was passed to
 * scram_challenge() with keys that are derived from the token's HMAC. This takes milliseconds. */
void scram_set_token(struct scram *s, struct slice hmac);
enum err scram_verify(struct scram *s, struct slice client_final, struct slice *server_final);

/* The following functions are the client's steps, in their order. */
struct slice scram_begin(struct scram *s, struct slice user, const uint8_t *random);
enum err scram_prove(struct scram *s, struct slice server_first, struct slice password,
                     struct slice *client_final);
enum err scram_check_server(struct scram *s, struct slice server_final);
