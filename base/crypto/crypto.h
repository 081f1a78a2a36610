/* Hashes, passwords and base64. Any thread. */
#pragma once
#include "base/mem.h"

enum digest { DIGEST_SHA256, DIGEST_SHA512 };
enum { DIGEST_MAX = 64 };

size_t digest_len(enum digest d);
void digest_make(enum digest d, struct slice in, uint8_t *to);
void hmac_make(enum digest d, struct slice key, struct slice in, uint8_t *to);
/* PBKDF2 with HMAC. It is slow on purpose: 4,096 iterations take about 2 ms. */
void password_stretch(enum digest d, struct slice password, struct slice salt, int iterations, uint8_t *to);

/* The two keys that a SCRAM server (RFC 5802) stores instead of the password. Each has digest_len() bytes. */
void scram_keys_make(enum digest d, struct slice stretched, uint8_t *stored, uint8_t *server);

/* Compares secrets in a time that doesn't depend on where they differ. */
bool secret_eq(struct slice a, struct slice b);

void base64_add(struct bytes *to, struct slice in);
/* Also accepts the URL-safe alphabet and text without padding. Returns null if `text` isn't base64. */
struct slice base64_read(struct arena *a, struct slice text);

/* Public keys that check signatures (crypto_sign.c). */
struct public_key;
/* The numbers are big-endian. Returns NULL if the key is invalid. */
struct public_key *public_key_rsa(struct heap *h, struct slice n, struct slice e);
/* The curve is "P-256", "P-384" or "P-521". */
struct public_key *public_key_ec(struct heap *h, const char *curve, struct slice x, struct slice y);
void public_key_drop(struct public_key *k);
/* algorithm: RS256 to RS512 or ES256 to ES512, as in a JSON Web
 * Token. Returns false, too, if the key is for another algorithm. */
bool signature_is_valid(const struct public_key *k, struct slice algorithm, struct slice text,
                        struct slice signature);

/* Creates a self-signed certificate authority (crypto_certificate.c) as PEM text: a private key and a certificate. */
void authority_create(const char *name, int64_t now_s, struct bytes *pem);
/* For the functions below, the text may also have the certificates of the authorities above this one, in any order. */
/* Issues a new key and a certificate for it, which is valid for ten years. Those of intermediate authorities follow it.
 * hosts: "DNS:a.example,IP:10.0.0.1". False: the authority or a host isn't valid. */
bool authority_issue(struct slice authority, const char *name, const char *hosts, int64_t now_s,
                     struct bytes *key, struct bytes *certificate);
/* Extracts the authority's public certificate. False: the authority isn't valid. */
bool authority_certificate(struct slice authority, struct bytes *certificate);
/* The same, followed by those above it. Nothing if the authority isn't valid. */
void authority_chain(struct slice authority, struct bytes *certificates);
/* Derives a secret of digest_len(DIGEST_SHA256) bytes from the authority's private key. False: the authority isn't valid. */
bool authority_derive_secret(struct slice authority, const char *purpose, uint8_t to[DIGEST_MAX]);
