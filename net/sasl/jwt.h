/* Validates the signed JSON Web Tokens of clients that log in with OAUTHBEARER (KIP-768), as Kafka's
 * BrokerJwtValidator does.
 *
 * A token must be signed with one of the trusted keys. The token must have the claims `exp` and `iat`, and
 * the claim that names the user. It must also name the expected issuer and one of the expected audiences. The
 * check of the issuer or the audience is skipped only if its setting is empty and the matching
 * sasl.oauthbearer.allow.unverified.* is true. All times may be off by the allowed clock skew. The claim
 * `nbf` is optional, but must be a number. A token whose header has `crit` is refused.
 *
 * Loop:   any thread, because rules and keys never change.
 * Memory: parsed JSON takes up to 160 times the memory of its text. So only the token's header is parsed
 *         before the signature has been verified, and the header may have at most JWT_HEADER_MAX bytes.
 *         Tokens and key sets may be nested at most JWT_DEPTH_MAX levels deep. */
#pragma once
#include "base/crypto/crypto.h"
#include "base/err.h"
#include "net/security_settings.h"

enum { JWT_HEADER_MAX = 16 << 10, JWT_DEPTH_MAX = 32 };

struct jwt_rules;
struct jwt_keys;

/* Parses a JSON Web Key Set. Returns NULL if the set has no key that can verify signatures. */
struct jwt_keys *jwt_keys_new(struct heap *h, struct slice json);
void jwt_keys_drop(struct jwt_keys *k); /* `k` may be NULL */
/* Returns true if a token has been seen that none of these keys could verify. The identity provider may then
 * have newer keys. */
bool jwt_keys_need_refresh(const struct jwt_keys *k);

/* Creates the rules for validating tokens from the settings sasl.oauthbearer.*. `keys` is the text of a JSON
 * Web Key Set, unless the keys are fetched from a URL. Returns E_INVALID_CONFIG if no key in `keys` can be
 * used. */
enum err jwt_rules_new(struct heap *h, struct slice keys, const struct security_settings *settings, char *why,
                       size_t why_size, struct jwt_rules **out);
void jwt_rules_drop(struct jwt_rules *r);

struct jwt {
    struct slice user;
    int64_t expires_ms; /* the wall-clock time at which the token expires */
};
/* Validates a token, and on success returns true and fills in *out. Otherwise returns false, and sets *why to
 * the reason to tell the client. `fetched` is the newest key set that was fetched from a URL. Pass NULL if
 * none has been fetched yet, or if the rules `r` have their own keys. */
bool jwt_check(const struct jwt_rules *r, struct jwt_keys *fetched, struct slice token, int64_t now_ms,
               struct arena *a, struct jwt *out, const char **why);
