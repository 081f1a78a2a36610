/* Delegation tokens (KIP-48): a user hands a temporary password to the workers of a job, and the workers then
 * act as that user.
 *
 * Always:
 * 1. A token's secret isn't stored. The secret is the HMAC of the token's id, under the key that all nodes
 *    have in delegation.token.secret.key.
 * 2. A token is worthless once it has expired, even before decide_remove_expired_tokens() removes it. */
#pragma once
#include "base/containers/map.h"
#include "metadata/acl.h"
#include "metadata/controller.h"
#include "proto/records/DelegationTokenRecord.h"

enum {
    TOKEN_HMAC_BYTES = 64,
    /* The most delegation tokens in a cluster. One user may have at most half of what the other users' tokens
     * leave of this limit. For example, if the others have 4,000 tokens, a user may have 8,000. */
    TOKENS_MAX = 20000,
    /* The most bytes for the names of one token's owner, requester and renewers together. */
    TOKEN_BYTES_MAX = 4096,
};

struct slice token_hmac(struct slice key, struct slice id, uint8_t to[TOKEN_HMAC_BYTES]);
bool token_is_expired(const struct DelegationTokenRecord *t, int64_t now_ms);
/* Returns true if `principal` is the token's owner, or one of the token's renewers. */
bool token_may_renew(const struct DelegationTokenRecord *t, struct slice principal);

/* An index from a token's HMAC to the token's id. Clients name a token by its HMAC, which the metadata
 * doesn't store. Without this index, each request would have to compute the HMAC of every token. The
 * controller's decisions fill the index when they first need it. Clear the index when the controller stops
 * leading. */
struct token_index {
    /* Maps each HMAC to a struct slice with the token's id. It may still have tokens that were removed. */
    struct map ids;
    struct arena arena;
    bool is_complete;
};
void token_index_init(struct token_index *index, struct heap *heap);
void token_index_clear(struct token_index *index); /* frees all memory of the index */

/* The input of the decisions that create, renew and expire a token. Principals are texts such as User:ann. */
struct token_request {
    const void *request; /* the decoded Kafka request, as its generated struct */
    struct slice requester;
    /* The owner of a new token. The caller has already authorized the request for this owner, and has checked
     * TOKEN_BYTES_MAX. */
    struct slice owner;
    struct token_index *index;
    struct slice key;
    int64_t lifetime_ms; /* delegation.token.max.lifetime.ms */
    int64_t period_ms;   /* delegation.token.expiry.time.ms */
};
void decide_create_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_renew_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_expire_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* Removes the tokens that have expired. `in` and `out` are unused. */
void decide_remove_expired_tokens(const struct image *tip, const void *in, void *out, struct ctl_out *o);
