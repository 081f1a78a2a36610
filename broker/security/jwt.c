#include "broker/security/jwt.h"
#include "broker/security/json_read.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEYS_MAX = 64 };

struct jwt_key {
    struct slice id; /* null: it has none */
    struct public_key *key;
};

struct jwt_keys {
    struct arena arena;
    _Atomic bool missed;
    int n;
    struct jwt_key v[KEYS_MAX];
};

struct jwt_rules {
    struct arena arena;
    struct jwt_keys *keys;          /* NULL: they are fetched */
    const char *audiences, *issuer; /* NULL: any issuer, and no audience */
    const char *user_claim;
    bool any_audience, any_issuer;
    int64_t skew_ms;
};

/* ---- Keys and settings ---- */

static struct slice text_of(struct slice object, const char *name, struct arena *a)
{
    struct slice value;

    return json_member(object, name, &value) ? json_string(value, a) : SLICE_NULL;
}

static struct slice number_of(struct slice object, const char *name, struct arena *a)
{
    struct slice text = text_of(object, name, a);

    return text.p ? base64_read(a, text) : SLICE_NULL;
}

static struct public_key *key_read(struct slice jwk, struct arena *a)
{
    struct slice type = text_of(jwk, "kty", a), use = text_of(jwk, "use", a), curve = text_of(jwk, "crv", a);

    if (use.p && !slice_eq(use, SLICE("sig")))
        return NULL;
    if (slice_eq(type, SLICE("RSA")))
        return public_key_rsa(a->heap, number_of(jwk, "n", a), number_of(jwk, "e", a));
    if (slice_eq(type, SLICE("EC")) && curve.p)
        return public_key_ec(a->heap, arena_str(a, curve), number_of(jwk, "x", a), number_of(jwk, "y", a));
    return NULL;
}

struct jwt_keys *jwt_keys_new(struct heap *h, struct slice json)
{
    struct jwt_keys *k = heap_alloc(h, sizeof(*k));
    struct slice list, one;

    arena_init(&k->arena, h, SIZE_MAX);
    if (!json_member(json, "keys", &list))
        list = SLICE_NULL;
    while (k->n < KEYS_MAX && json_element(&list, &one)) {
        k->v[k->n] = (struct jwt_key){.id = text_of(one, "kid", &k->arena), .key = key_read(one, &k->arena)};
        k->n += k->v[k->n].key != NULL;
    }
    if (k->n > 0)
        return k;
    jwt_keys_drop(k);
    return NULL;
}

void jwt_keys_drop(struct jwt_keys *k)
{
    struct heap *h;

    if (!k)
        return;
    h = k->arena.heap;
    for (int i = 0; i < k->n; i++)
        public_key_drop(k->v[i].key);
    arena_drop(&k->arena);
    heap_free(h, k);
}

bool jwt_keys_missed(const struct jwt_keys *k)
{
    return atomic_load(&k->missed);
}

bool jwt_keys_are_fetched(const char *url)
{
    return url && strncasecmp(url, "http", 4) == 0;
}

static const char *setting(const struct security_settings *s, const char *name, struct arena *a)
{
    const char *value = security_setting(s, name);

    return value && *value ? arena_str(a, SLICE(value)) : NULL;
}

static bool is_true(const struct security_settings *s, const char *name)
{
    const char *value = security_setting(s, name);

    return value && strcmp(value, "true") == 0;
}

enum err jwt_rules_new(struct heap *h, struct slice keys, const struct security_settings *settings, char *why,
                       size_t room, struct jwt_rules **out)
{
    struct jwt_rules *r = heap_alloc(h, sizeof(*r));
    const char *skew = security_setting(settings, "sasl.oauthbearer.clock.skew.seconds");
    const char *url = security_setting(settings, "sasl.oauthbearer.jwks.endpoint.url");

    arena_init(&r->arena, h, SIZE_MAX);
    r->keys = jwt_keys_new(h, keys);
    r->audiences = setting(settings, "sasl.oauthbearer.expected.audience", &r->arena);
    r->issuer = setting(settings, "sasl.oauthbearer.expected.issuer", &r->arena);
    r->any_audience = !r->audiences && is_true(settings, "sasl.oauthbearer.allow.unverified.audience");
    r->any_issuer = !r->issuer && is_true(settings, "sasl.oauthbearer.allow.unverified.issuer");
    r->user_claim = setting(settings, "sasl.oauthbearer.sub.claim.name", &r->arena);
    r->user_claim = r->user_claim ? r->user_claim : "sub";
    r->skew_ms = (skew ? strtoll(skew, NULL, 10) : 30) * 1000;
    *out = r;
    if (r->keys || jwt_keys_are_fetched(url))
        return E_OK;
    (void)snprintf(why, room, "sasl.oauthbearer.jwks.endpoint.url%s",
                   url ? ": the file has no key that can verify signatures"
                       : " must be set: OAUTHBEARER needs the keys that verify tokens");
    jwt_rules_drop(r);
    *out = NULL;
    return E_INVALID_CONFIG;
}

void jwt_rules_drop(struct jwt_rules *r)
{
    struct heap *h;

    if (!r)
        return;
    h = r->arena.heap;
    jwt_keys_drop(r->keys);
    arena_drop(&r->arena);
    heap_free(h, r);
}

/* ---- A token: header.claims.signature, each in base64 ---- */

static bool part_take(struct slice *rest, struct slice *part)
{
    uint8_t *dot = rest->len ? memchr(rest->p, '.', rest->len) : NULL;

    *part = slice_of(rest->p, dot ? (size_t)(dot - rest->p) : rest->len);
    *rest = dot ? slice_of(dot + 1, rest->len - part->len - 1) : slice_of(rest->p + rest->len, 0);
    return dot != NULL;
}

static bool is_signed(struct jwt_keys *k, struct slice header, struct slice text, struct slice signature,
                      struct arena *a)
{
    struct slice algorithm = text_of(header, "alg", a), id = text_of(header, "kid", a);

    for (int i = 0; i < k->n && algorithm.p; i++)
        if ((!id.p || !k->v[i].id.p || slice_eq(id, k->v[i].id)) &&
            signature_is_valid(k->v[i].key, algorithm, text, signature))
            return true;
    atomic_store(&k->missed, true);
    return false;
}

static bool is_expected(const char *list, struct slice one)
{
    while (list && *list) {
        size_t len = strcspn(list, ",");

        if (slice_eq(slice_of(list, len), one))
            return true;
        list += len + (list[len] == ',');
        list += strspn(list, " ");
    }
    return false;
}

/* `aud` is one text or a list. */
static bool audience_fits(const struct jwt_rules *r, struct slice claims, struct arena *a)
{
    struct slice value, one;

    if (!json_member(claims, "aud", &value))
        return false;
    if (value.p[0] == '"')
        return is_expected(r->audiences, json_string(value, a));
    while (json_element(&value, &one))
        if (is_expected(r->audiences, json_string(one, a)))
            return true;
    return false;
}

static bool time_of(struct slice claims, const char *name, int64_t *ms)
{
    struct slice value;
    double s;

    if (!json_member(claims, name, &value) || !json_to_number(value, &s) || s < 0 || s > 1e12)
        return false;
    *ms = (int64_t)(s * 1000);
    return true;
}

static const char *claims_fault(const struct jwt_rules *r, struct slice claims, int64_t now_ms,
                                struct arena *a, struct jwt *out)
{
    int64_t issued, not_before;

    if (!time_of(claims, "exp", &out->expires_ms) || !time_of(claims, "iat", &issued))
        return "the token doesn't say when it was issued and when it expires";
    if (now_ms - r->skew_ms >= out->expires_ms)
        return "the token has expired";
    if (time_of(claims, "nbf", &not_before) && now_ms + r->skew_ms < not_before)
        return "the token isn't valid yet";
    if (!r->any_issuer && (!r->issuer || !slice_eq(text_of(claims, "iss", a), SLICE(r->issuer))))
        return "the token is from another issuer";
    if (!r->any_audience && !audience_fits(r, claims, a))
        return "the token is for another audience";
    out->user = text_of(claims, r->user_claim, a);
    return out->user.len ? NULL : "the token names no user";
}

bool jwt_check(const struct jwt_rules *r, struct jwt_keys *fetched, struct slice token, int64_t now_ms,
               struct arena *a, struct jwt *out, const char **why)
{
    struct jwt_keys *keys = r->keys ? r->keys : fetched;
    struct slice rest = token, header, claims, signature;

    *out = (struct jwt){0};
    *why = "the token isn't a signed JSON Web Token";
    if (!part_take(&rest, &header) || !part_take(&rest, &claims) || part_take(&rest, &signature))
        return false;
    token = slice_of(token.p, header.len + 1 + claims.len);
    header = base64_read(a, header);
    claims = base64_read(a, claims);
    signature = base64_read(a, signature);
    if (!header.p || !claims.p || !signature.p)
        return false;
    *why = "this node hasn't received the keys yet that verify tokens: try again";
    if (!keys)
        return false;
    *why = "the token isn't signed by a key that this listener trusts";
    if (!is_signed(keys, header, token, signature, a))
        return false;
    *why = claims_fault(r, claims, now_ms, a, out);
    return !*why;
}
