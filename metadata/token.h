/* Delegation tokens (KIP-48): a user hands a temporary password to the workers of a job, which then act as that user.
 *
 * Always: 1. a token's secret isn't stored. It is the HMAC of the token's id, under the key that all nodes have in
 *            delegation.token.secret.key
 *         2. there are tokens only from WEIR_VERSION_TOKENS on, because weir 0.1.0 can't replay their records
 *         3. a token is worthless once it has expired, even before decide_remove_expired_tokens() removes it */
#pragma once
#include "metadata/acl.h"
#include "metadata/controller.h"

enum {
    TOKEN_HMAC_BYTES = 64,
    /* Clients name a token by its HMAC, so finding it takes a search through all of them. A user may take half of the places
     * that the other users have left. */
    TOKENS_MAX = 20000,
    TOKEN_BYTES_MAX = 4096, /* for the names of its owner, its requester and its renewers */
};

struct slice token_hmac(struct slice key, struct slice id, uint8_t to[TOKEN_HMAC_BYTES]);
bool token_is_expired(const struct DelegationTokenRecord *t, int64_t now_ms);
bool token_may_renew(const struct DelegationTokenRecord *t,
                     struct slice principal); /* its owner or a renewer */

/* The input of the next three decisions. Principals are texts such as User:ann. */
struct token_request {
    const void *request; /* the generated struct */
    struct slice requester;
    struct slice owner; /* of a new token; the caller has authorized it */
    struct slice key;
    int64_t lifetime_ms; /* delegation.token.max.lifetime.ms */
    int64_t period_ms;   /* delegation.token.expiry.time.ms */
};
void decide_create_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_renew_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_expire_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);

void decide_remove_expired_tokens(const struct image *tip, const void *in, void *out,
                                  struct ctl_out *o); /* in, out: unused */
