#include "net/sasl/jwt.h"
#include "base/reason.h"
#include "base/text/json_doc.h"
#include "base/text/text.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEYS_MAX = 64 };

struct jwt_key {
    struct slice id; /* null if the key has no id */
    struct public_key *key;
};

struct jwt_keys {
    struct arena arena;
    _Atomic bool missed; /* for jwt_keys_need_refresh() */
    int n;
    struct jwt_key v[KEYS_MAX];
};

struct jwt_rules {
    struct arena arena;
    struct jwt_keys *keys;          /* NULL if the keys are fetched from a URL */
    const char *audiences, *issuer; /* NULL if the setting is empty */
    const char *user_claim;
    bool any_audience, any_issuer; /* The operator has turned that check off. */
    int64_t skew_ms;
};

/* ---- JSON ---- */

/* Returns NULL if the text isn't valid JSON, or is nested too deeply. A duplicate name and a NUL in a string
 * are refused too, because other parsers might read them differently. */
static const struct doc *parse_json_strictly(struct arena *a, struct slice text)
{
    const struct doc_options options = {.depth_max = JWT_DEPTH_MAX, .refuses_duplicate_names = true};

    return doc_parse(a, text, &options, NULL);
}

static struct slice member_text(const struct doc *object, const char *name)
{
    return doc_string(doc_get(object, name));
}

/* ---- Keys and settings ---- */

static struct slice member_base64(const struct doc *object, const char *name, struct arena *a)
{
    struct slice text = member_text(object, name);

    return text.p ? base64_read(a, text) : SLICE_NULL;
}

/* Reads one JSON Web Key. Returns NULL if the key is invalid, isn't for signatures, or has an unknown
 * type. */
static struct public_key *key_read(const struct doc *jwk, struct arena *a)
{
    const struct slice type = member_text(jwk, "kty");
    const struct slice use = member_text(jwk, "use");
    const char *curve = doc_str(doc_get(jwk, "crv"));

    if (use.p && !slice_eq(use, SLICE("sig")))
        return NULL;
    if (slice_eq(type, SLICE("RSA")))
        return public_key_rsa(a->heap, member_base64(jwk, "n", a), member_base64(jwk, "e", a));
    if (slice_eq(type, SLICE("EC")) && curve)
        return public_key_ec(a->heap, curve, member_base64(jwk, "x", a), member_base64(jwk, "y", a));
    return NULL;
}

struct jwt_keys *jwt_keys_new(struct heap *h, struct slice json)
{
    struct jwt_keys *k = heap_alloc(h, sizeof(*k));
    struct arena scratch;

    arena_init(&k->arena, h, SIZE_MAX);
    arena_init(&scratch, h, SIZE_MAX);

    const struct doc *list = doc_get(parse_json_strictly(&scratch, json), "keys");

    for (int i = 0; i < doc_length(list) && k->n < KEYS_MAX; i++) {
        const struct doc *jwk = doc_at(list, i);
        struct public_key *key = key_read(jwk, &k->arena);

        if (key)
            k->v[k->n++] = (struct jwt_key){.id = arena_copy(&k->arena, member_text(jwk, "kid")), .key = key};
    }
    arena_drop(&scratch);
    if (k->n > 0)
        return k;
    jwt_keys_drop(k);
    return NULL;
}

void jwt_keys_drop(struct jwt_keys *k)
{
    if (!k)
        return;

    struct heap *h = k->arena.heap;

    for (int i = 0; i < k->n; i++)
        public_key_drop(k->v[i].key);
    arena_drop(&k->arena);
    heap_free(h, k);
}

bool jwt_keys_need_refresh(const struct jwt_keys *k)
{
    return atomic_load(&k->missed);
}

/* Returns true if the keys come from an http: or https: URL. jwt_check() is then given the newest keys. */
static bool jwt_keys_are_fetched(const char *url)
{
    return url && strncasecmp(url, "http", 4) == 0;
}

static const char *copy_setting(const struct security_settings *s, const char *name, struct arena *a)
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
                       size_t why_size, struct jwt_rules **out)
{
    struct jwt_rules *r = heap_alloc(h, sizeof(*r));
    const char *skew = security_setting(settings, "sasl.oauthbearer.clock.skew.seconds");
    const char *url = security_setting(settings, "sasl.oauthbearer.jwks.endpoint.url");

    arena_init(&r->arena, h, SIZE_MAX);
    r->keys = jwt_keys_new(h, keys);
    r->audiences = copy_setting(settings, "sasl.oauthbearer.expected.audience", &r->arena);
    r->issuer = copy_setting(settings, "sasl.oauthbearer.expected.issuer", &r->arena);
    r->any_audience = !r->audiences && is_true(settings, "sasl.oauthbearer.allow.unverified.audience");
    r->any_issuer = !r->issuer && is_true(settings, "sasl.oauthbearer.allow.unverified.issuer");
    r->user_claim = copy_setting(settings, "sasl.oauthbearer.sub.claim.name", &r->arena) ?: "sub";
    r->skew_ms = (skew ? strtoll(skew, NULL, 10) : 30) * 1000;
    *out = r;
    if (r->keys || jwt_keys_are_fetched(url))
        return E_OK;
    jwt_rules_drop(r);
    *out = NULL;
    return error_because(E_INVALID_CONFIG, why, why_size, "sasl.oauthbearer.jwks.endpoint.url%s",
                         url ? ": the file has no key that can verify signatures"
                             : " must be set: OAUTHBEARER needs the keys that verify tokens");
}

void jwt_rules_drop(struct jwt_rules *r)
{
    if (!r)
        return;

    struct heap *h = r->arena.heap;

    jwt_keys_drop(r->keys);
    arena_drop(&r->arena);
    heap_free(h, r);
}

/* ---- A token: header.claims.signature, each in base64 ---- */

/* Returns true if one of the keys has signed `text`. If both the token and a key have an id, the ids must be
 * equal. After a failure the keys count as possibly out of date. */
static bool has_valid_signature(struct jwt_keys *k, const struct doc *header, struct slice text,
                                struct slice signature)
{
    const struct slice algorithm = member_text(header, "alg");
    const struct slice id = member_text(header, "kid");

    for (int i = 0; i < k->n && algorithm.p; i++) {
        const struct jwt_key *key = &k->v[i];
        const bool may_be_meant = !id.p || !key->id.p || slice_eq(id, key->id);

        if (may_be_meant && signature_is_valid(key->key, algorithm, text, signature))
            return true;
    }
    atomic_store(&k->missed, true);
    return false;
}

static bool list_contains(const char *list, struct slice one)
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

/* The claim `aud` is one string or an array of strings. */
static bool has_expected_audience(const struct jwt_rules *r, const struct doc *audience)
{
    if (doc_is(audience, DOC_STRING))
        return list_contains(r->audiences, doc_string(audience));
    for (int i = 0; i < doc_length(audience); i++)
        if (list_contains(r->audiences, doc_string(doc_at(audience, i))))
            return true;
    return false;
}

/* Returns the seconds since 1970, or -1 if the claim is no number. */
static double claim_seconds(const struct doc *claims, const char *name)
{
    const struct doc *value = doc_get(claims, name);

    return doc_is(value, DOC_NUMBER) ? strtod((const char *)value->text.p, NULL) : -1;
}

static bool read_time_claim(const struct doc *claims, const char *name, int64_t *ms)
{
    const double s = claim_seconds(claims, name);

    if (s < 0 || s > 1e12) /* The limit keeps the milliseconds from overflowing. */
        return false;
    *ms = (int64_t)(s * 1000);
    return true;
}

/* Checks the claims of a token whose signature is valid, and fills in *out. Returns why the token is refused,
 * or NULL if it is accepted. */
static const char *claims_error_text(const struct jwt_rules *r, const struct doc *claims, int64_t now_ms,
                                     struct arena *a, struct jwt *out)
{
    int64_t issued;

    if (!doc_is(claims, DOC_OBJECT))
        return "the token's claims aren't a valid JSON object";
    if (!read_time_claim(claims, "exp", &out->expires_ms) || !read_time_claim(claims, "iat", &issued))
        return "the token doesn't say when it was issued and when it expires";
    if (now_ms - r->skew_ms >= out->expires_ms)
        return "the token has expired";
    if (doc_get(claims, "nbf") && !doc_is(doc_get(claims, "nbf"), DOC_NUMBER))
        return "the token's claim nbf isn't a number";
    if ((double)(now_ms + r->skew_ms) < claim_seconds(claims, "nbf") * 1000)
        return "the token isn't valid yet";
    if (!r->any_issuer && (!r->issuer || !slice_eq(member_text(claims, "iss"), SLICE(r->issuer))))
        return "the token is from another issuer";
    if (!r->any_audience && !has_expected_audience(r, doc_get(claims, "aud")))
        return "the token is for another audience";
    out->user = arena_copy(a, member_text(claims, r->user_claim));
    return out->user.len ? NULL : "the token names no user";
}

bool jwt_check(const struct jwt_rules *r, struct jwt_keys *fetched, struct slice token, int64_t now_ms,
               struct arena *a, struct jwt *out, const char **why)
{
    struct jwt_keys *keys = r->keys ? r->keys : fetched;
    struct slice rest = token, header, claims, signature;
    /* The JSON trees go here, because they are far larger than their texts, and `a` may live long. */
    struct arena scratch;

    *out = (struct jwt){0};
    *why = "the token isn't a signed JSON Web Token";
    if (!slice_cut(&rest, '.', &header) || !slice_cut(&rest, '.', &claims) ||
        !slice_cut(&rest, '.', &signature) || rest.p)
        return false;

    const struct slice signed_text = slice_of(token.p, header.len + 1 + claims.len);

    header = base64_read(a, header);
    claims = base64_read(a, claims);
    signature = base64_read(a, signature);
    if (!header.p || !claims.p || !signature.p)
        return false;
    *why = "the token's header is too long";
    if (header.len > JWT_HEADER_MAX)
        return false;
    *why = "this node hasn't yet received the keys that verify tokens: try again";
    if (!keys)
        return false;
    arena_init(&scratch, a->heap, SIZE_MAX);

    const struct doc *fields = parse_json_strictly(&scratch, header);

    /* `crit` lists extensions that may change what the token means (RFC 7515), and weir knows none. */
    if (doc_get(fields, "crit"))
        *why = "the token's header demands an extension (crit) that this node doesn't know";
    else if (has_valid_signature(keys, fields, signed_text, signature))
        *why = claims_error_text(r, parse_json_strictly(&scratch, claims), now_ms, a, out);
    else
        *why = "the token isn't signed by a key that this listener trusts";
    arena_drop(&scratch);
    return !*why;
}
