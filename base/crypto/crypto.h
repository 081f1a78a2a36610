/* Cryptography on top of OpenSSL: hashes, password hashing for SCRAM, base64, signature checks, and the
 * cluster's own certificate authority. Any thread may call these functions. */
#pragma once
#include "base/mem.h"

enum digest { DIGEST_SHA256, DIGEST_SHA512 };
enum { DIGEST_MAX = 64 };

size_t digest_len(enum digest d);
void digest_make(enum digest d, struct slice in, uint8_t *to);
void hmac_make(enum digest d, struct slice key, struct slice in, uint8_t *to);
/* Derives a key from a password by PBKDF2 with HMAC, and writes the key to `to`. This is slow on purpose:
 * 4,096 iterations take about 2 ms. */
void password_stretch(enum digest d, struct slice password, struct slice salt, int iterations, uint8_t *to);

/* Computes StoredKey and ServerKey, which a SCRAM server (RFC 5802) stores instead of the password.
 * `stretched` is the result of password_stretch(). Each key has digest_len() bytes. */
void scram_keys_make(enum digest d, struct slice stretched, uint8_t *stored, uint8_t *server);

/* Returns true if two secrets are equal. The time that this takes doesn't depend on where they differ. */
bool secret_eq(struct slice a, struct slice b);

void base64_add(struct bytes *to, struct slice in);
/* Decodes base64. Also accepts the URL-safe alphabet, and text without padding. Returns a null slice if
 * `text` isn't base64. */
struct slice base64_read(struct arena *a, struct slice text);

/* A public key with which signatures are verified (crypto_sign.c). */
struct public_key;
/* Creates an RSA public key from the modulus `n` and the exponent `e`, both big-endian. Returns NULL if the
 * key is invalid. */
struct public_key *public_key_rsa(struct heap *h, struct slice n, struct slice e);
/* Creates an elliptic-curve public key from the point (x, y). `curve` is "P-256", "P-384" or "P-521". */
struct public_key *public_key_ec(struct heap *h, const char *curve, struct slice x, struct slice y);
void public_key_drop(struct public_key *k);
/* Returns true if `signature` is a valid signature of `text` for the key. `algorithm` is a name as in a JSON
 * Web Token: RS256 to RS512, or ES256 to ES512. Returns false if the key doesn't fit the algorithm. */
bool signature_is_valid(const struct public_key *k, struct slice algorithm, struct slice text,
                        struct slice signature);

/* Creates a self-signed certificate authority (crypto_certificate.c), and writes its private key and its
 * certificate to `pem` as PEM text. */
void authority_create(const char *name, int64_t now_s, struct bytes *pem);

/* In the functions below, `authority` is PEM text with the private key and the certificate of a certificate
 * authority. If that is an intermediate authority, the text may also have the certificates of its parent
 * authorities, in any order. */

/* Creates a new private key, and a certificate for that key which the authority signs for ten years. In
 * `certificate`, the certificates of any intermediate authorities follow the new certificate. `hosts` has the
 * subject alternative names, such as "DNS:a.example,IP:10.0.0.1". Returns false if the authority or a host
 * isn't valid. */
bool authority_issue(struct slice authority, const char *name, const char *hosts, int64_t now_s,
                     struct bytes *key, struct bytes *certificate);
/* Extracts the public certificate from the PEM text of a certificate authority. Returns false if the
 * authority isn't valid. */
bool authority_certificate(struct slice authority, struct bytes *certificate);
/* Extracts the public certificate of a certificate authority, followed by the certificates of its parent
 * authorities. Writes nothing if the authority isn't valid. */
void authority_chain(struct slice authority, struct bytes *certificates);
/* Derives a secret of digest_len(DIGEST_SHA256) bytes for `purpose` from the private key of a certificate
 * authority. Returns false if the authority isn't valid. */
bool authority_derive_secret(struct slice authority, const char *purpose, uint8_t to[DIGEST_MAX]);
