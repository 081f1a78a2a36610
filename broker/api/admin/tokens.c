/* Delegation tokens (metadata/token.h): the controller creates, renews and expires them, and each node
 * describes them. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/request/audit.h"
#include "broker/request/long_response.h"
#include "metadata/mentions.h"
#include "metadata/token.h"
#include "proto/records/DelegationTokenRecord.h"
#include "proto/schema/CreateDelegationToken.h"
#include "proto/schema/DescribeDelegationToken.h"
#include "proto/schema/ExpireDelegationToken.h"
#include "proto/schema/RenewDelegationToken.h"

enum {
    REQUESTER_FROM = 3,   /* the first version of the responses that names a token's requester */
    TOKEN_STEPS = 8,      /* the work of describing one token: long_count_work() */
    BYTES_PER_STEP = 256, /* of names that are copied or hashed */
};

static struct slice requester_of(struct request *r)
{
    return principal_join(r->principal->type, r->principal->name, &r->arena);
}

/* Checks that the client may use the token APIs at all. A client that has logged in with a token may not, or
 * else it could outlast that token by creating another. */
static enum err check_token_request(const struct request *r)
{
    if (r->principal->by_token || slice_eq(r->principal->name, principal_anonymous.name))
        return E_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    return config_token_key(r->net->config).len ? E_OK : E_DELEGATION_TOKEN_AUTH_DISABLED;
}

/* Returns the value that Kafka puts into the timestamps of a response with this error. */
static int64_t no_time(enum err err)
{
    return err == E_DELEGATION_TOKEN_AUTH_DISABLED || err == E_DELEGATION_TOKEN_NOT_FOUND ? 0 : -1;
}

/* Responds with `err` if the checks have failed. Otherwise logs the request, and gives it to the controller
 * together with the settings for tokens. */
static void decide_or_refuse(struct request *r, enum err err, struct slice owner, ctl_decide_fn decide,
                             cluster_failed_fn failed)
{
    const struct config *c = r->net->node->config;

    if (err) {
        failed(r, err);
        request_respond(r);
        return;
    }
    audit_request(r);
    struct token_request *ask = arena_alloc(&r->arena, sizeof(*ask));

    *ask = (struct token_request){.request = r->in,
                                  .requester = requester_of(r),
                                  .owner = owner,
                                  .key = config_token_key(c),
                                  .lifetime_ms = config_int(c, C_delegation_token_max_lifetime_ms),
                                  .period_ms = config_int(c, C_delegation_token_expiry_time_ms)};
    control_decide_with_input(r, decide, ask, failed);
}

/* ---- CreateDelegationToken ---- */

static void set_create_error(struct request *r, enum err err)
{
    struct CreateDelegationTokenResponse *out = r->out;

    out->error_code = err_wire(err);
    out->issue_timestamp_ms = out->expiry_timestamp_ms = out->max_timestamp_ms = no_time(err);
    out->token_id = out->hmac = SLICE("");
}

/* Returns true if the names of the owner, the requester and the renewers exceed TOKEN_BYTES_MAX. Any user may
 * ask for a token, so a large request is refused here, before it takes the control loop's time. */
static bool is_too_large(const struct request *r, struct slice owner)
{
    const struct CreateDelegationTokenRequest *in = r->in;
    size_t bytes = owner.len + r->principal->name.len;

    for (int i = 0; i < in->renewers.n && bytes <= TOKEN_BYTES_MAX; i++)
        bytes += sizeof(struct slice) + in->renewers.v[i].principal_type.len +
                 in->renewers.v[i].principal_name.len;
    return bytes > TOKEN_BYTES_MAX;
}

static enum err check_creation(struct request *r, struct slice owner)
{
    const struct CreateDelegationTokenRequest *in = r->in;
    enum err err = check_token_request(r);

    if (err)
        return err;
    if (is_too_large(r, owner))
        return E_INVALID_REQUEST;
    if (!slice_eq(owner, requester_of(r)) && !authorize(r, OP_CREATE_TOKENS, RES_USER, owner))
        return E_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    /* A token logs in as a user. So a token for Group:admin would be one for User:admin. */
    if (!slice_eq(principal_split(owner).type, SLICE("User")))
        return E_INVALID_PRINCIPAL_TYPE;
    each (renewer, in->renewers)
        if (!slice_eq(renewer->principal_type, SLICE("User")))
            return E_INVALID_PRINCIPAL_TYPE;
    return E_OK;
}

void create_delegation_token(struct request *r)
{
    const struct CreateDelegationTokenRequest *in = r->in;
    struct CreateDelegationTokenResponse *out = r->out;
    struct slice owner = in->owner_principal_name.len
                             ? principal_join(in->owner_principal_type, in->owner_principal_name, &r->arena)
                             : requester_of(r);

    out->principal_type = principal_split(owner).type;
    out->principal_name = principal_split(owner).name;
    if (r->version >= REQUESTER_FROM) {
        out->token_requester_principal_type = r->principal->type;
        out->token_requester_principal_name = r->principal->name;
    }
    decide_or_refuse(r, check_creation(r, owner), owner, decide_create_token, set_create_error);
}

/* ---- RenewDelegationToken and ExpireDelegationToken ---- */

/* Any user may send these requests, so a large one must not reach the controller. */
static enum err check_change(const struct request *r, struct slice hmac)
{
    enum err err = check_token_request(r);

    return !err && hmac.len != TOKEN_HMAC_BYTES ? E_DELEGATION_TOKEN_NOT_FOUND : err;
}

static void set_renew_error(struct request *r, enum err err)
{
    *(struct RenewDelegationTokenResponse *)r->out = (struct RenewDelegationTokenResponse){
        .error_code = err_wire(err), .expiry_timestamp_ms = no_time(err)};
}

void renew_delegation_token(struct request *r)
{
    const struct RenewDelegationTokenRequest *in = r->in;

    decide_or_refuse(r, check_change(r, in->hmac), SLICE_NULL, decide_renew_token, set_renew_error);
}

static void set_expire_error(struct request *r, enum err err)
{
    *(struct ExpireDelegationTokenResponse *)r->out = (struct ExpireDelegationTokenResponse){
        .error_code = err_wire(err), .expiry_timestamp_ms = no_time(err)};
}

void expire_delegation_token(struct request *r)
{
    const struct ExpireDelegationTokenRequest *in = r->in;

    decide_or_refuse(r, check_change(r, in->hmac), SLICE_NULL, decide_expire_token, set_expire_error);
}

/* ---- DescribeDelegationToken ---- */

struct listing {
    struct image_tokens walk;
    struct slice requester;
    struct mentions wanted; /* the principals that the request names */
    int n_wanted;           /* how many of the request's owners are in `wanted`; each step adds one */
};

static bool is_wanted(const struct listing *l, const struct DelegationTokenRecord *t)
{
    each_value (renewer, t->renewers)
        if (mentions_find_count(&l->wanted, renewer))
            return true;
    return mentions_find_count(&l->wanted, t->owner) || mentions_find_count(&l->wanted, t->requester);
}

/* The response has the token's secret. So it is shown only to the token's owner, requester and renewers, and
 * to clients with an ACL for the token or its owner. */
static bool may_describe(struct request *r, struct slice requester, const struct DelegationTokenRecord *t)
{
    if (token_may_renew(t, requester) || slice_eq(t->requester, requester))
        return true;
    return may(r, OP_DESCRIBE, RES_DELEGATION_TOKEN, t->token_id) ||
           may(r, OP_DESCRIBE_TOKENS, RES_USER, t->owner);
}

static void add_token(struct long_response *a, struct request *r, const struct DelegationTokenRecord *t)
{
    uint8_t hmac[TOKEN_HMAC_BYTES];
    struct principal owner = principal_split(t->owner);
    struct principal requester = principal_split(r->version >= REQUESTER_FROM ? t->requester : SLICE(""));
    struct DescribeDelegationTokenResponse_DescribedDelegationToken out = {
        .principal_type = owner.type,
        .principal_name = owner.name,
        .token_requester_principal_type = requester.type,
        .token_requester_principal_name = requester.name,
        .issue_timestamp = t->issue_timestamp,
        .expiry_timestamp = t->expiration_timestamp,
        .max_timestamp = t->max_timestamp,
        .token_id = t->token_id,
        .hmac = token_hmac(config_token_key(r->net->config), t->token_id, hmac)};

    PROTO_ARRAY_NEW(long_scratch(a), DescribeDelegationTokenResponse_DescribedDelegationTokenRenewer,
                    out.renewers, t->renewers.n);
    for (int i = 0; i < t->renewers.n; i++) {
        out.renewers.v[i].principal_type = principal_split(t->renewers.v[i]).type;
        out.renewers.v[i].principal_name = principal_split(t->renewers.v[i]).name;
    }
    long_add(a, &DescribeDelegationTokenResponse_DescribedDelegationToken_type, &out);
}

/* One step of the response. The first steps each put one requested owner into l->wanted, because the list may
 * be long. Each later step looks at one token. */
static bool add_next_token(struct long_response *a, struct request *r, void *state)
{
    const struct DescribeDelegationTokenRequest *in = r->in;
    struct listing *l = state;

    if (l->n_wanted < in->owners.n) {
        int i = l->n_wanted++;
        struct slice name =
            principal_join(in->owners.v[i].principal_type, in->owners.v[i].principal_name, &r->arena);

        mentions_add(&l->wanted, name);
        long_count_work(a, 1 + (int)(name.len / BYTES_PER_STEP));
        return true;
    }
    const struct image_token *t = image_tokens_next(&l->walk);

    if (!t)
        return false;
    const bool is_requested = in->owners.n < 0 || is_wanted(l, &t->token);

    if (is_requested && may_describe(r, l->requester, &t->token))
        add_token(a, r, &t->token);
    long_count_work(a, TOKEN_STEPS + t->token.renewers.n);
    return true;
}

static void begin_listing(struct request *r, struct long_plan *plan)
{
    const struct DescribeDelegationTokenRequest *in = r->in;
    struct DescribeDelegationTokenResponse *out = r->out;
    struct listing *l = arena_alloc(&r->arena, sizeof(*l));
    uint64_t seed;

    io_random(r->net->node->io, &seed, sizeof(seed));
    l->walk = image_tokens_all(r->net->image);
    l->requester = requester_of(r);
    mentions_init(&l->wanted, &r->arena, seed, max(in->owners.n, 0));
    *plan = (struct long_plan){.array = &out->tokens, .step = add_next_token, .state = l};
}

void describe_delegation_token(struct request *r)
{
    const struct DescribeDelegationTokenRequest *in = r->in;
    struct DescribeDelegationTokenResponse *out = r->out;

    out->error_code = err_wire(in->owners.n > TOKENS_MAX ? E_INVALID_REQUEST : check_token_request(r));
    if (out->error_code)
        request_respond(r);
    else
        request_respond_long(r, begin_listing);
}
