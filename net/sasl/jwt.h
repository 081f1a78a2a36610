/* Checks the signed JSON Web Tokens of clients that log in with OAUTHBEARER, as Kafka's BrokerJwtValidator does.
 *
 * A token must be signed by one of the keys, and have the claims `exp`, `iat` and the one that names the user. It must name
 * the expected issuer and one of the expected audiences, except where that setting is empty and sasl.oauthbearer.allow.unverified.*
 * is true. All times may differ by the clock skew.
 *
 * Loop:   any thread; rules and keys never change.
 * Limits: only the header is parsed before the signature has been verified, and it may have JWT_HEADER_MAX bytes. Parsed JSON takes up
 *         to 160 times the memory of its text. Tokens and key sets may be nested JWT_DEPTH_MAX levels deep. */
#pragma once
#include "base/crypto/crypto.h"
#include "base/err.h"
#include "net/security_settings.h"

enum { JWT_HEADER_MAX = 16 << 10, JWT_DEPTH_MAX = 32 };

struct jwt_rules;
struct jwt_keys;

/* Reads a JSON Web Key Set. NULL: it has no key that can verify signatures. */
struct jwt_keys *jwt_keys_new(struct heap *h, struct slice json);
void jwt_keys_drop(struct jwt_keys *k); /* NULL is fine */
/* True if none of them verified some token, so there may be newer keys. */
bool jwt_keys_need_refresh(const struct jwt_keys *k);

/* keys: a JSON Web Key Set, unless they are fetched. Settings: sasl.oauthbearer.*. E_INVALID_CONFIG: no key in it can be
 * used. */
enum err jwt_rules_new(struct heap *h, struct slice keys, const struct security_settings *settings, char *why,
                       size_t why_size, struct jwt_rules **out);
void jwt_rules_drop(struct jwt_rules *r);

struct jwt {
    struct slice user;
    int64_t expires_ms; /* wall clock */
};
/* fetched: the newest keys from a URL; NULL: there are none yet, or `r` has the keys. If it returns false, the token is
 * refused, and *why has the reason for the client. */
bool jwt_check(const struct jwt_rules *r, struct jwt_keys *fetched, struct slice token, int64_t now_ms,
               struct arena *a, struct jwt *out, const char **why);
