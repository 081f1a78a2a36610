/* Delegation tokens (KIP-48): a user hands a temporary password to the workers of a job, which then act as that user.
 *
 * Always: 1. a token's secret isn't stored. It is the HMAC of the token's id, under the key that all nodes have in
 *            delegation.token.secret.key
 *         2. a token is worthless once it has expired, even before decide_remove_expired_tokens() removes it */
#pragma once
#include "base/containers/map.h"
#include "metadata/acl.h"
#include "metadata/controller.h"
#include "proto/records/DelegationTokenRecord.h"

enum {
    TOKEN_HMAC_BYTES = 64,
    TOKENS_MAX = 20000,     /* a user may take half of the places that the other users have left */
    TOKEN_BYTES_MAX = 4096, /* for the names of its owner, its requester and its renewers */
};

struct slice token_hmac(struct slice key, struct slice id, uint8_t to[TOKEN_HMAC_BYTES]);
bool token_is_expired(const struct DelegationTokenRecord *t, int64_t now_ms);
/* True for the token's owner and its renewers. */
bool token_may_renew(const struct DelegationTokenRecord *t, struct slice principal);

/* Clients name a token by its HMAC, which no image has. Without this index, each request would cost an HMAC for every token.
 * The decisions fill it when they first need it. Clear it when the controller stops leading. */
struct token_index {
    struct map ids; /* a struct slice for each HMAC, also of some tokens that were removed */
    struct arena arena;
    bool is_complete;
};
void token_index_init(struct token_index *index, struct heap *heap);
void token_index_clear(struct token_index *index); /* frees all of its memory */

/* The input of the next three decisions. Principals are texts such as User:ann. */
struct token_request {
    const void *request; /* the generated struct */
    struct slice requester;
    struct slice owner; /* of a new token; the caller has authorized it, and checked TOKEN_BYTES_MAX */
    struct token_index *index;
    struct slice key;
    int64_t lifetime_ms; /* delegation.token.max.lifetime.ms */
    int64_t period_ms;   /* delegation.token.expiry.time.ms */
};
void decide_create_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_renew_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_expire_token(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* It has neither a request nor a response. */
void decide_remove_expired_tokens(const struct image *tip, const void *in, void *out, struct ctl_out *o);
