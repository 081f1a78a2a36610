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

/* A client may ask for less time than the setting allows. With 0 or less it asks for all of it. */
static int64_t granted_ms(int64_t requested_ms, int64_t setting_ms)
{
    return requested_ms > 0 && requested_ms < setting_ms ? requested_ms : setting_ms;
}

/* Returns now + period, but at most `latest_ms`, which must not be in the past. */
static int64_t time_after(int64_t now_ms, int64_t period_ms, int64_t latest_ms)
{
    return period_ms < latest_ms - now_ms ? now_ms + period_ms : latest_ms;
}

/* Returns the next token of a decision that looks at all of them in steps. NULL: there are no more, or this
 * step is over (o->more). */
static const struct DelegationTokenRecord *next_token(const struct image *tip, struct ctl_out *o)
{
    struct position {
        struct slice id; /* where the next step begins; null during a step */
        struct image_tokens walk;
    } *at = o->state;
    const struct image_token *t;

    if (!at) {
        at = o->state = arena_alloc(o->arena, sizeof(*at));
        at->id = SLICE("");
    }
    if (at->id.p)
        *at = (struct position){.walk.it = pmap_from(&tip->tokens, at->id)};
    t = image_tokens_next(&at->walk);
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

/* NULL: there is none, or the index needs another step, which then writes the response again. */
static const struct DelegationTokenRecord *find_by_hmac(const struct image *tip,
                                                        const struct token_request *ask, struct slice hmac,
                                                        struct ctl_out *o)
{
    struct token_index *index = ask->index;
    const struct DelegationTokenRecord *t;
    const struct image_token *found;
    const struct slice *id;

    if (index->ids.count == 0) /* only an empty map can get a new seed */
        index->ids.seed = ctl_random(o);
    while (!index->is_complete && (t = next_token(tip, o)))
        index_add(index, ask->key, t->token_id);
    if (o->more)
        return NULL;
    index->is_complete = true;
    id = map_get(&index->ids, hmac);
    found = id ? image_token(tip, *id) : NULL;
    return found ? &found->token : NULL;
}

/* ---- creating ---- */

static bool has_room_for_token(const struct image *tip, struct slice requester, struct ctl_out *o)
{
    struct image_tokens w = image_tokens_all(tip);
    const struct image_token *t;
    size_t own = 0;

    if (tip->tokens.count < TOKENS_MAX / 2)
        return true;
    while ((t = image_tokens_next(&w)))
        own += slice_eq(t->token.requester, requester);
    o->cost += CTL_STEP_MAX;
    return tip->tokens.count + own < TOKENS_MAX;
}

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
    /* Any user may create tokens. Together they count as one item, so they leave most of the memory to
     * topics. */
    return reserve_memory(tip, o,
                          (struct growth){
                              .bytes = image_token_bytes(t), .item_bytes = tip->tokens.bytes, .is_new = true})
        .err;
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
    if (ask->index->ids.count >= 2 * TOKENS_MAX) /* at least half of its tokens are gone */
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

/* Lets the token expire `period_ms` from now, and returns that time. */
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
    } else if (req->expiry_time_period_ms < 0) {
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
