/* SCRAM-SHA-256 and -512 (RFC 5802): the client proves that it knows the password, and the server proves that it has the
 * user's credential. The password is never sent, and the server doesn't store it.
 *
 *   client: n,,n=alice,r=NONCE          server: r=NONCE+OURS,s=SALT,i=ITERATIONS
 *   client: c=biws,r=NONCE+OURS,p=PROOF server: v=SIGNATURE
 *
 * Memory: messages are from the arena of their side, which must have no limit. */
#pragma once
#include "base/crypto/crypto.h"
#include "base/err.h"

enum { SCRAM_ITERATIONS_MIN = 4096, SCRAM_ITERATIONS_MAX = 16384, SCRAM_NONCE = 24 };

/* The credential that the cluster stores for a user. */
struct scram_credential {
    struct slice salt, stored_key, server_key;
    int iterations;
};

/* From the password stretched by password_stretch(). Memory: from the arena. */
struct scram_credential scram_credential_make(enum digest d, struct slice salted, struct slice salt,
                                              int iterations, struct arena *a);

struct scram {
    enum digest digest;
    struct arena *arena;
    bool by_token;      /* the user is the id of a delegation token: Kafka's extension tokenauth=true */
    struct slice nonce; /* the client's nonce, later followed by the server's */
    struct slice client_first, server_first; /* messages that both sides sign */
    struct scram_credential credential;      /* server only */
    struct slice signature;                  /* client only: the signature that the server must send */
};

/* The server. random: SCRAM_NONCE bytes. E_SASL_AUTHENTICATION_FAILED, or E_MALFORMED. */
enum err scram_parse_client_first(struct scram *s, struct slice client_first, struct slice *user);
struct slice scram_challenge(struct scram *s, const struct scram_credential *c, const uint8_t *random);
/* Replaces the keys of the challenge's credential with those of a delegation token. That takes milliseconds. */
void scram_set_token(struct scram *s, struct slice hmac);
enum err scram_verify(struct scram *s, struct slice client_final, struct slice *server_final);

/* The client. */
struct slice scram_begin(struct scram *s, struct slice user, const uint8_t *random);
enum err scram_prove(struct scram *s, struct slice server_first, struct slice password,
                     struct slice *client_final);
enum err scram_check_server(struct scram *s, struct slice server_final);
