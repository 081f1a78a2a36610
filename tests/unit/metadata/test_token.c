#include "metadata/token.h"
#include "proto/schema/CreateDelegationToken.h"
#include "proto/schema/ExpireDelegationToken.h"
#include "proto/schema/RenewDelegationToken.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/unit/metadata/meta_world.h"

static struct token_index hmacs;

static void start_with_tokens(struct ctl_world *w)
{
    ctl_world_start(w);
    token_index_init(&hmacs, w->arena.heap);
}

static void stop(struct ctl_world *w)
{
    token_index_clear(&hmacs);
    ctl_world_stop(w);
}

static void call_as(struct ctl_world *w, const char *user, ctl_decide_fn decide, const void *in, void *out)
{
    struct token_request ask = {.request = in,
                                .requester = SLICE(user),
                                .owner = SLICE(user),
                                .index = &hmacs,
                                .key = SLICE("key"),
                                .lifetime_ms = INT64_MAX,
                                .period_ms = INT64_MAX};

    ctl_world_call(w, decide, &ask, out, 2);
}

static struct CreateDelegationTokenResponse create(struct ctl_world *w, const char *user, int64_t lifetime_ms)
{
    struct CreateDelegationTokenResponse out = {0};

    call_as(w, user, decide_create_token,
            &(struct CreateDelegationTokenRequest){.max_lifetime_ms = lifetime_ms}, &out);
    return out;
}

/* As in Kafka, tokens need no more than metadata.version 3.6-IV2. */
TEST(token, needs_only_the_level_of_kafka)
{
    struct ctl_world w;

    ctl_world_start_empty(&w);
    ctl_world_call(&w, decide_bootstrap, &(struct bootstrap){.features.metadata = METADATA_VERSION_TOKENS},
                   NULL, 0);
    token_index_init(&hmacs, w.arena.heap);
    CHECK_EQ(create(&w, "User:ann", 0).error_code, 0);
    stop(&w);
}

/* A user who creates tokens without end leaves room for the others. */
TEST(token, one_user_gets_half_of_the_places)
{
    struct ctl_world w;

    start_with_tokens(&w);
    for (int i = 0; i < TOKENS_MAX / 2; i++)
        CHECK_EQ(create(&w, "User:eve", 0).error_code, 0);
    CHECK_EQ(create(&w, "User:eve", 0).error_code, err_wire(E_POLICY_VIOLATION));
    CHECK_EQ(create(&w, "User:ann", 0).error_code, 0);
    stop(&w);
}

static void renew_in_one_step(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    decide_renew_token(tip, in, out, o);
    CHECK(!o->more);
}

/* A user can't keep the controller busy with wrong HMACs: only the first search looks at all tokens. */
TEST(token, a_wrong_hmac_costs_little)
{
    struct ctl_world w;
    struct RenewDelegationTokenRequest in = {.hmac = SLICE("wrong")};
    struct RenewDelegationTokenResponse out = {0};

    start_with_tokens(&w);
    for (int i = 0; i < 2 * CTL_STEP_MAX; i++)
        (void)create(&w, "User:eve", 0);
    call_as(&w, "User:eve", decide_renew_token, &in, &out);
    call_as(&w, "User:eve", renew_in_one_step, &in, &out);
    CHECK_EQ(out.error_code, err_wire(E_DELEGATION_TOKEN_NOT_FOUND));
    stop(&w);
}

/* A token is found among more than one step can look at, also by a new leader. The longest period doesn't overflow. */
TEST(token, is_renewed_among_many)
{
    struct ctl_world w;
    struct RenewDelegationTokenRequest in = {.renew_period_ms = INT64_MAX};
    struct RenewDelegationTokenResponse out = {0};

    start_with_tokens(&w);
    for (int i = 0; i < 4 * CTL_STEP_MAX; i++) {
        in.hmac = create(&w, "User:ann", 0).hmac;
        if (i % 50 > 0)
            continue;
        if (i % 100 == 0)
            token_index_clear(&hmacs);
        call_as(&w, "User:ann", decide_renew_token, &in, &out);
        CHECK(out.error_code == 0 && out.expiry_timestamp_ms == INT64_MAX);
    }
    stop(&w);
}

/* To know a token's HMAC isn't enough to renew the token, or to end it. */
TEST(token, another_user_can_neither_renew_nor_expire_it)
{
    struct ctl_world w;
    struct RenewDelegationTokenResponse renewed = {0};
    struct ExpireDelegationTokenResponse expired = {0};

    start_with_tokens(&w);
    const struct slice hmac = create(&w, "User:ann", 0).hmac;
    const struct ExpireDelegationTokenRequest at_once = {.hmac = hmac, .expiry_time_period_ms = -1};
    call_as(&w, "User:eve", decide_renew_token, &(struct RenewDelegationTokenRequest){.hmac = hmac},
            &renewed);
    CHECK_EQ(renewed.error_code, err_wire(E_DELEGATION_TOKEN_OWNER_MISMATCH));
    call_as(&w, "User:eve", decide_expire_token, &at_once, &expired);
    CHECK_EQ(expired.error_code, err_wire(E_DELEGATION_TOKEN_OWNER_MISMATCH));
    CHECK_EQ(ctl_image(w.c)->tokens.count, 1);
    call_as(&w, "User:ann", decide_expire_token, &at_once, &expired);
    CHECK_EQ(ctl_image(w.c)->tokens.count, 0);
    stop(&w);
}

static void remove_expired_a_second_later(const struct image *tip, const void *in, void *out,
                                          struct ctl_out *o)
{
    o->now_ms += 1000;
    decide_remove_expired_tokens(tip, in, out, o);
}

/* All expired tokens are removed, however many steps that takes, and no others. */
TEST(token, only_expired_ones_are_removed)
{
    struct ctl_world w;

    start_with_tokens(&w);
    for (int i = 0; i < 3000; i++)
        (void)create(&w, "User:ann", i % 3);
    ctl_world_call(&w, remove_expired_a_second_later, NULL, NULL, 0);
    CHECK_EQ(ctl_image(w.c)->tokens.count, 1000);
    stop(&w);
}
