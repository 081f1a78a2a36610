/* Tokens for OAUTHBEARER. The tests sign them with keys of their own. */
#include "broker/control/controller/control.h"
#include "net/sasl/jwt.h"
#include "net/sasl/sasl.h"
#include "tests/check.h"
#include "tests/sim/node/weir_node.h"
#include "tests/unit/broker/support/certificates.h"
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <stdlib.h>

enum { NOW_S = 1767225600, HALF = 32 };

static void url_base64(struct bytes *to, const void *p, size_t len)
{
    size_t from = to->len;

    base64_add(to, slice_of(p, len));
    for (size_t i = from; i < to->len; i++)
        to->p[i] = to->p[i] == '+' ? '-' : to->p[i] == '/' ? '_' : to->p[i];
    while (to->len > from && to->p[to->len - 1] == '=')
        to->len--;
}

static void key_set_add(struct bytes *to, const struct certificate *c)
{
    uint8_t point[1 + 2 * HALF];
    size_t len;

    CHECK(EVP_PKEY_get_octet_string_param(c->pkey, OSSL_PKEY_PARAM_PUB_KEY, point, sizeof(point), &len) &&
          len == sizeof(point));
    bytes_printf(to, "{\"keys\": [ {\"kty\":\"oct\"}, "
                     "{\"kty\":\"EC\",\"use\":\"sig\",\"kid\":\"one\",\"crv\":\"P-256\",\"x\":\"");
    url_base64(to, point + 1, HALF);
    bytes_printf(to, "\",\"y\":\"");
    url_base64(to, point + 1 + HALF, HALF);
    bytes_printf(to, "\"}]}");
}

static void token_add(struct bytes *to, const struct certificate *c, const char *header, const char *claims)
{
    uint8_t der[200], raw[2 * HALF];
    const uint8_t *at = der;
    size_t from = to->len, len = sizeof(der);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    ECDSA_SIG *s;

    url_base64(to, header, strlen(header));
    bytes_add(to, ".", 1);
    url_base64(to, claims, strlen(claims));
    CHECK(EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, c->pkey) == 1);
    CHECK(EVP_DigestSign(ctx, der, &len, to->p + from, to->len - from) == 1);
    EVP_MD_CTX_free(ctx);
    s = d2i_ECDSA_SIG(NULL, &at, (long)len);
    BN_bn2binpad(ECDSA_SIG_get0_r(s), raw, HALF);
    BN_bn2binpad(ECDSA_SIG_get0_s(s), raw + HALF, HALF);
    ECDSA_SIG_free(s);
    bytes_add(to, ".", 1);
    url_base64(to, raw, sizeof(raw));
}

#define ES256            "{\"alg\":\"ES256\",\"kid\":\"one\"}"
#define TIMES            "\"iss\":\"us\",\"iat\":1767225000,\"exp\":1767229200"
#define NESTED_31(inner) "[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[" inner "]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]"
#define REPEAT_16(s)     s s s s s s s s s s s s s s s s

static const struct token {
    const char *header, *claims, *audience;
    bool foreign;
    const char *why; /* the reason of the refusal; NULL: alice is accepted */
} tokens[] = {
    {ES256, "{\"sub\":\"alice\"," TIMES "}", NULL, false, NULL},
    {"{\"alg\":\"ES256\"}", "{" TIMES ",\"aud\":[\"x\",\"kafka\"],\"sub\":\"ali\\u0063e\"}", "kafka,b", false,
     NULL},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"aud\":\"kafka\"}", NULL, false, NULL},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":1767229200,\"iss\":\"other\"}", NULL, false, "issuer"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":1767229200}", NULL, false, "issuer"},
    {ES256, "{\"sub\":\"alice\"," TIMES "}", "kafka", false, "audience"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"aud\":\"other\"}", "kafka", false, "audience"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":1767225000}", NULL, false, "expired"},
    {ES256, "{\"sub\":\"alice\",\"exp\":1767229200}", NULL, false, "issued"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":nan}", NULL, false, "valid JSON"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":inf}", NULL, false, "valid JSON"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":-1}", NULL, false, "doesn't say"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":1e300}", NULL, false, "doesn't say"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":1e999}", NULL, false, "doesn't say"},
    {ES256, "{\"sub\":\"alice\",\"iat\":1,\"exp\":\"1767229200\"}", NULL, false, "doesn't say"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"id\":123456789012345678901234567890}", NULL, false, NULL},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"nbf\":1767229000}", NULL, false, "isn't valid yet"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"nbf\":1e999}", NULL, false, "isn't valid yet"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"sub\":\"admin\"}", NULL, false, "valid JSON"},
    {ES256, "{\"sub\":\"alice\\u0000x\"," TIMES "}", NULL, false, "valid JSON"},
    {ES256, "{\"sub\":\"alice\"," TIMES "} {}", NULL, false, "valid JSON"},
    {ES256, "[]", NULL, false, "valid JSON"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"x\":" NESTED_31("") "}", NULL, false, NULL},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"x\":" NESTED_31("[]") "}", NULL, false, "valid JSON"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"x\":\"\\\"" NESTED_31("[]") "\"}", NULL, false, NULL},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"x\":\"]\\\\\",\"y\":" NESTED_31("[]") "}", NULL, false,
     "valid JSON"},
    {"{\"alg\":\"ES256\",\"alg\":\"ES256\"}", "{\"sub\":\"alice\"," TIMES "}", NULL, false,
     "isn't signed by a key"},
    {"{\"alg\":\"ES256\",\"x\":" NESTED_31("[]") "}", "{\"sub\":\"alice\"," TIMES "}", NULL, false,
     "isn't signed by a key"},
    {"{\"alg\":\"ES256\",\"x\":\"" REPEAT_16(REPEAT_16(REPEAT_16("long"))) "\"}",
     "{\"sub\":\"alice\"," TIMES "}", NULL, false, "too long"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"nbf\":1767225000}", NULL, false, NULL},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"nbf\":\"1767229000\"}", NULL, false, "isn't a number"},
    {ES256, "{\"sub\":\"alice\"," TIMES ",\"nbf\":null}", NULL, false, "isn't a number"},
    {"{\"alg\":\"ES256\",\"crit\":[\"x\"],\"x\":1}", "{\"sub\":\"alice\"," TIMES "}", NULL, false, "crit"},
    {"{\"alg\":\"ES256\",\"crit\":\"x\"}", "{\"sub\":\"alice\"," TIMES "}", NULL, false, "crit"},
    {ES256, "{\"sub\":7," TIMES "}", NULL, false, "no user"},
    {ES256, "{" TIMES "}", NULL, false, "no user"},
    {ES256, "{\"sub\":\"alice\"," TIMES "}", NULL, true, "isn't signed by a key"},
    {"{\"alg\":\"none\"}", "{\"sub\":\"alice\"," TIMES "}", NULL, false, "isn't signed by a key"},
    {"{\"alg\":\"RS256\"}", "{\"sub\":\"alice\"," TIMES "}", NULL, false, "isn't signed by a key"},
};

/* An OAUTHBEARER token is accepted only if a trusted key has signed it, it is meant for this listener, and it hasn't expired. */
TEST_EACH(sasl, tokens_are_checked, tokens)
{
    const char *const list[] = {"sasl.enabled.mechanisms",
                                "OAUTHBEARER",
                                "sasl.oauthbearer.expected.audience",
                                row->audience ? row->audience : "",
                                "sasl.oauthbearer.allow.unverified.audience",
                                "true",
                                "sasl.oauthbearer.expected.issuer",
                                "us",
                                NULL};
    const struct security_settings settings = settings_list(list);
    struct certificate ours = certificate_make("CN=a", NULL, NULL, 0, 1),
                       other = certificate_make("CN=b", NULL, NULL, 0, 1);
    const struct sasl_world world = {.now_ms = NOW_S * INT64_C(1000)};
    uint8_t secret[SASL_SECRET] = {0};
    struct heap *h = heap_new(true);
    struct sasl_server s = {.mechanism = SASL_OAUTHBEARER};
    struct sasl_rules *rules;
    struct sasl_result out;
    struct bytes keys, message;
    struct arena a;
    char why[300];

    arena_init(&a, h, SIZE_MAX);
    bytes_init(&keys, h);
    bytes_init(&message, h);
    key_set_add(&keys, &ours);
    CHECK_OK(sasl_rules_new(h, &settings, secret, bytes_slice(&keys), why, sizeof(why), &rules));
    bytes_printf(&message, "n,,\1auth=Bearer ");
    token_add(&message, row->foreign ? &other : &ours, row->header, row->claims);
    bytes_printf(&message, "\1\1");
    s.rules = rules;
    s.arena = &a;
    CHECK_OK(sasl_server_step(&s, bytes_slice(&message), &world, &out));
    CHECK_EQ(out.done, row->why == NULL);
    if (row->why) {
        CHECK(memmem(out.token.p, out.token.len, "invalid_token", 13) != NULL);
        CHECK_EQ(sasl_server_step(&s, SLICE("\1"), &world, &out), E_SASL_AUTHENTICATION_FAILED);
        if (!strstr(out.why, row->why))
            test_fail(__FILE__, __LINE__, "%s", out.why);
    } else {
        CHECK(slice_eq(out.user, SLICE("alice")));
        CHECK_EQ(out.expires_ms, INT64_C(1767229200000));
    }
    sasl_rules_drop(rules);
    certificate_drop(&ours);
    certificate_drop(&other);
    heap_drop(h);
}

/* An OAUTHBEARER listener without a source of keys doesn't start, because it couldn't verify any token. */
TEST(sasl, tokens_need_keys)
{
    static const char *const list[] = {"sasl.enabled.mechanisms", "OAUTHBEARER", NULL};
    const struct security_settings settings = settings_list(list);
    uint8_t secret[SASL_SECRET] = {0};
    struct heap *h = heap_new(true);
    struct sasl_rules *rules;
    char why[300];

    CHECK_EQ(sasl_rules_new(h, &settings, secret, SLICE_NULL, why, sizeof(why), &rules), E_INVALID_CONFIG);
    CHECK(strstr(why, "jwks.endpoint.url must be set") != NULL);
    heap_drop(h);
}

/* ---- nodes that log in to each other by tokens ---- */

static void file_put(struct sim *sim, const char *path, const struct bytes *content)
{
    for (int node = 1; node <= 2; node++)
        CHECK_OK(sim_file_put(sim, node, path, content->p, content->len));
}

/* valid_s: from the simulator's start. */
static void token_put(struct sim *sim, struct heap *h, const struct certificate *c, int valid_s)
{
    struct bytes token;
    char claims[100];

    bytes_init(&token, h);
    snprintf(claims, sizeof(claims), "{\"sub\":\"node\",\"iat\":%d,\"exp\":%d}", NOW_S, NOW_S + valid_s);
    token_add(&token, c, ES256, claims);
    file_put(sim, "/token", &token);
    bytes_drop(&token);
}

#define SECONDS INT64_C(1000000000)

/* A broker logs in to other nodes with an OAUTHBEARER token from a file. If the file gets a new token, the broker stays in the cluster
 * after the first token has expired. */
TEST(sasl, nodes_use_their_renewed_tokens)
{
    static const char *const sets[] = {
        "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
        "sasl.enabled.mechanisms=OAUTHBEARER",
        "sasl.mechanism.controller.protocol=OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url=file:/keys",
        "sasl.oauthbearer.token.endpoint.url=file:/token",
        "sasl.oauthbearer.allow.unverified.audience=true",
        "sasl.oauthbearer.allow.unverified.issuer=true",
        "controller.quorum.voters=1@10.0.0.1:9093",
        "controller.quorum.bootstrap.servers="};
    struct certificate key = certificate_make("CN=a", NULL, NULL, 0, 1);
    struct heap *h = heap_new(true);
    struct sim *sim = sim_new(1);
    struct weir_node *v[] = {weir_node_new_as(sim, 1, WEIR_NODE_CONTROLLER, 1, sets, 9),
                             weir_node_new_as(sim, 2, WEIR_NODE_BROKER, 1, sets, 9)};
    const struct image_broker *broker;
    struct bytes keys;

    bytes_init(&keys, h);
    key_set_add(&keys, &key);
    file_put(sim, "/keys", &keys);
    token_put(sim, h, &key, 100);
    for (int i = 0; i < 2; i++) {
        weir_node_start(v[i]);
        CHECK(sim_run(sim, weir_node_up, v[i], 20 * SECONDS));
        if (!v[i]->ready)
            test_fail(__FILE__, __LINE__, "node %d did not start: %s", i + 1, v[i]->text);
    }
    token_put(sim, h, &key, DAY_S);
    (void)sim_run(sim, NULL, NULL, 300 * SECONDS);
    broker = image_broker(control_image(v[0]->node->control), 2);
    CHECK(broker && !broker->reg.fenced);
    for (int i = 1; i >= 0; i--) {
        weir_node_stop(v[i]);
        CHECK(sim_run(sim, weir_node_over, v[i], 20 * SECONDS));
        weir_node_drop(v[i]);
    }
    sim_drop(sim);
    certificate_drop(&key);
    heap_drop(h);
}
