#include "metadata/token.h"
#include "base/crypto/crypto.h"
#include "metadata/decide/decide.h"
#include "proto/schema/CreateDelegationToken.h"
#include "proto/schema/ExpireDelegationToken.h"
#include "proto/schema/RenewDelegationToken.h"

struct slice token_hmac(struct slice key, struct slice id, uint8_t to[TOKEN_HMAC_BYTES])
{
    hmac_make(DIGEST_SHA512, key, id, to);
    return slice_of(to, TOKEN_HMAC_BYTES);
}

bool token_is_expired(const struct DelegationTokenRecord *t, int64_t now_ms)
{
    return t->expiration_timestamp < now_ms || t->max_timestamp < now_ms;
}

bool token_may_renew(const struct DelegationTokenRecord *t, struct slice principal)
{
    each_value (renewer, t->renewers)
        if (slice_eq(renewer, principal))
            return true;
    return slice_eq(t->owner, principal);
}

/* Returns the time that a client gets. A client may ask for less time than the setting allows. A request for
 * 0 or less asks for all of that time. */
static int64_t granted_ms(int64_t requested_ms, int64_t setting_ms)
{
    return requested_ms > 0 && requested_ms < setting_ms ? requested_ms : setting_ms;
}

/* Returns now_ms + period_ms, but at most `latest_ms`, which must not be in the past. The sum can't
 * overflow. */
static int64_t time_after(int64_t now_ms, int64_t period_ms, int64_t latest_ms)
{
    return period_ms < latest_ms - now_ms ? now_ms + period_ms : latest_ms;
}

/* The progress of a decision that visits all tokens. An iterator doesn't outlive a step's tip, so between the
 * steps only an id is kept. */
struct token_position {
    struct slice id; /* the token at which the next step begins; null during a step */
    struct image_tokens walk;
};

/* Returns the next token for a decision that visits all tokens in steps, and keeps the position in o->state.
 * Returns NULL after the last token, and also when the step has done enough work; o->more is then set. */
static const struct DelegationTokenRecord *next_token(const struct image *tip, struct ctl_out *o)
{
    struct token_position *at = o->state;

    if (!at) {
        at = o->state = arena_alloc(o->arena, sizeof(*at));
        at->id = SLICE("");
    }
    if (at->id.p) /* a step begins */
        *at = (struct token_position){.walk.it = pmap_from(&tip->tokens, at->id)};
    const struct image_token *t = image_tokens_next(&at->walk);

    if (t && ctl_pause(o)) {
        at->id = arena_copy(o->arena, t->token.token_id);
        return NULL;
    }
    o->cost++;
    return t ? &t->token : NULL;
}

/* ---- the index ---- */

void token_index_init(struct token_index *index, struct heap *heap)
{
    map_init(&index->ids, heap, 0);
    arena_init(&index->arena, heap, SIZE_MAX);
    index->is_complete = false;
}

void token_index_clear(struct token_index *index)
{
    struct token_index old = *index;

    token_index_init(index, old.ids.heap);
    map_drop(&old.ids);
    arena_drop(&old.arena);
}

static void index_add(struct token_index *index, struct slice key, struct slice id)
{
    struct slice *copy = arena_alloc(&index->arena, sizeof(*copy));

    *copy = arena_copy(&index->arena, id);
    (void)map_put(&index->ids, token_hmac(key, id, arena_alloc(&index->arena, TOKEN_HMAC_BYTES)), copy);
}

/* Returns the token with this HMAC, or NULL if there is no such token. The first search fills the index,
 * which may take several steps. Until the index is complete, the result is NULL and o->more is set. The
 * decision's next step then overwrites the error in the response. */
static const struct DelegationTokenRecord *find_by_hmac(const struct image *tip,
                                                        const struct token_request *ask, struct slice hmac,
                                                        struct ctl_out *o)
{
    struct token_index *index = ask->index;

    if (index->ids.count == 0) /* only an empty map can get a new seed */
        index->ids.seed = ctl_random(o);
    if (!index->is_complete) {
        for (const struct DelegationTokenRecord *t; (t = next_token(tip, o));)
            index_add(index, ask->key, t->token_id);
    }
    if (o->more)
        return NULL;
    index->is_complete = true;
    const struct slice *id = map_get(&index->ids, hmac);
    const struct image_token *found = id ? image_token(tip, *id) : NULL; /* it may have been removed */

    return found ? &found->token : NULL;
}

/* ---- creating ---- */

/* Returns true if the user `requester` may create another token. A user may have half of what the other users
 * leave of TOKENS_MAX, so the user's own tokens count twice. */
static bool has_room_for_token(const struct image *tip, struct slice requester, struct ctl_out *o)
{
    struct image_tokens w = image_tokens_all(tip);
    size_t own = 0;

    if (tip->tokens.count < TOKENS_MAX / 2) /* there is room even if all tokens are this user's */
        return true;
    for (const struct image_token *t; (t = image_tokens_next(&w));)
        own += slice_eq(t->token.requester, requester);
    o->cost += CTL_STEP_MAX;
    return tip->tokens.count + own < TOKENS_MAX;
}

/* Fills `t` with the record of the new token that the request asks for. Returns an error if the cluster's
 * metadata.version has no tokens, or if there is no room for the token. */
static enum err make_token(const struct image *tip, const struct token_request *ask, struct ctl_out *o,
                           struct DelegationTokenRecord *t)
{
    const struct CreateDelegationTokenRequest *req = ask->request;
    char id[UUID_TEXT_LEN + 1];

    if (image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_TOKENS)
        return E_UNSUPPORTED_VERSION;
    uuid_text(ctl_random_uuid(o), id);
    *t = (struct DelegationTokenRecord){
        .token_id = arena_copy(o->arena, SLICE(id)),
        .owner = ask->owner,
        .requester = ask->requester,
        .renewers = {arena_array(o->work, struct slice, req->renewers.n), req->renewers.n},
        .issue_timestamp = o->now_ms,
        .max_timestamp =
            time_after(o->now_ms, granted_ms(req->max_lifetime_ms, ask->lifetime_ms), INT64_MAX)};
    t->expiration_timestamp = time_after(o->now_ms, ask->period_ms, t->max_timestamp);
    for (int i = 0; i < req->renewers.n; i++)
        t->renewers.v[i] =
            principal_join(req->renewers.v[i].principal_type, req->renewers.v[i].principal_name, o->work);
    if (!has_room_for_token(tip, ask->requester, o))
        return E_POLICY_VIOLATION;
    /* Any user may create tokens. All tokens together count as one item (base/fairness/growth.h), so they
     * leave most of the memory to topics. */
    const struct growth growth = {
        .bytes = image_token_bytes(t), .item_bytes = tip->tokens.bytes, .is_new = true};

    return reserve_memory(tip, o, growth).err;
}

void decide_create_token(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct token_request *ask = in;
    struct CreateDelegationTokenResponse *resp = out;
    struct DelegationTokenRecord t;
    enum err err = make_token(tip, ask, o, &t);

    resp->error_code = err_wire(err);
    if (err)
        return;
    ctl_emit(o, RECORD_TOKEN, false)->token = t;
    /* The index keeps removed tokens. Once those are at least half of its entries, it is built anew. */
    if (ask->index->ids.count >= 2 * TOKENS_MAX)
        token_index_clear(ask->index);
    if (ask->index->is_complete)
        index_add(ask->index, ask->key, t.token_id);
    resp->issue_timestamp_ms = t.issue_timestamp;
    resp->expiry_timestamp_ms = t.expiration_timestamp;
    resp->max_timestamp_ms = t.max_timestamp;
    resp->token_id = t.token_id;
    resp->hmac = token_hmac(ask->key, t.token_id, arena_alloc(o->arena, TOKEN_HMAC_BYTES));
}

/* ---- renewing and expiring ---- */

/* Writes a record that lets the token expire `period_ms` from now, but not after its maximum lifetime.
 * Returns the new time of expiry. */
static int64_t emit_expiry(const struct DelegationTokenRecord *t, int64_t period_ms, struct ctl_out *o)
{
    struct DelegationTokenRecord *changed = &ctl_emit(o, RECORD_TOKEN, false)->token;

    *changed = image_token_copy(t, o->work); /* replay frees the original */
    changed->expiration_timestamp = time_after(o->now_ms, period_ms, t->max_timestamp);
    return changed->expiration_timestamp;
}

static void emit_removal(const struct DelegationTokenRecord *t, struct ctl_out *o)
{
    ctl_emit(o, RECORD_REMOVE_TOKEN, false)->remove_token.token_id = arena_copy(o->work, t->token_id);
}

void decide_renew_token(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct token_request *ask = in;
    const struct RenewDelegationTokenRequest *req = ask->request;
    struct RenewDelegationTokenResponse *resp = out;
    const struct DelegationTokenRecord *t = find_by_hmac(tip, ask, req->hmac, o);
    enum err err = E_OK;

    if (!t)
        err = E_DELEGATION_TOKEN_NOT_FOUND;
    else if (token_is_expired(t, o->now_ms))
        err = E_DELEGATION_TOKEN_EXPIRED;
    else if (!token_may_renew(t, ask->requester))
        err = E_DELEGATION_TOKEN_OWNER_MISMATCH;
    else
        resp->expiry_timestamp_ms = emit_expiry(t, granted_ms(req->renew_period_ms, ask->period_ms), o);
    resp->error_code = err_wire(err);
}

void decide_expire_token(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct token_request *ask = in;
    const struct ExpireDelegationTokenRequest *req = ask->request;
    struct ExpireDelegationTokenResponse *resp = out;
    const struct DelegationTokenRecord *t = find_by_hmac(tip, ask, req->hmac, o);
    enum err err = E_OK;

    if (!t) {
        err = E_DELEGATION_TOKEN_NOT_FOUND;
    } else if (!token_may_renew(t, ask->requester)) {
        err = E_DELEGATION_TOKEN_OWNER_MISMATCH;
    } else if (req->expiry_time_period_ms < 0) { /* a negative period removes the token at once */
        emit_removal(t, o);
        resp->expiry_timestamp_ms = o->now_ms;
    } else if (token_is_expired(t, o->now_ms)) {
        err = E_DELEGATION_TOKEN_EXPIRED;
    } else {
        resp->expiry_timestamp_ms = emit_expiry(t, req->expiry_time_period_ms, o);
    }
    resp->error_code = err_wire(err);
}

void decide_remove_expired_tokens(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct DelegationTokenRecord *t;

    while ((t = next_token(tip, o)))
        if (token_is_expired(t, o->now_ms))
            emit_removal(t, o);
}
