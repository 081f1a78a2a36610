/* Parses what clients send before they have authenticated, names in certificates, and keys from files and web servers.
 *
 *     input   one byte that selects the parser, then the bytes to parse
 *
 * FUZZ_CANARY: a server that fails on a SCRAM message that names a user and a nonce. */
#include "fuzz.h"
#include "net/jaas.h"
#include "net/sasl/jwt.h"
#include "net/sasl/name_rules.h"
#include "net/sasl/sasl.h"
#include "net/tls_internal.h"
#include "tests/unit/broker/support/stores.h"

enum {
    SCRAM_USER,
    SCRAM_PROOF,
    SCRAM_SERVER,
    PLAIN,
    KEYS,
    TRUST,
    NAME,
    LOGIN,
    RULES,
    PRINCIPAL,
    TOKEN,
    TOKEN_HEADER,
    KEY_SET,
    PARSER_COUNT
};

#ifdef FUZZ_CANARY
static void planted_bug(enum err err)
{
    ASSERT(err != E_OK);
}
#else
static void planted_bug(enum err err)
{
    (void)err;
}
#endif

static void scram(int parser, struct slice in, struct arena *a)
{
    static const uint8_t random[SCRAM_NONCE] = {1}, key[DIGEST_MAX] = {2};
    struct scram_credential c;
    struct scram s = {.arena = a, .digest = DIGEST_SHA256};
    struct slice user, out;

    if (parser == SCRAM_SERVER) {
        (void)scram_begin(&s, SLICE("alice"), random);
        if (scram_prove(&s, in, SLICE("secret"), &out) == E_OK)
            ASSERT(scram_check_server(&s, in) != E_OK);
    } else if (parser == SCRAM_USER) {
        planted_bug(scram_parse_client_first(&s, in, &user));
    } else {
        ASSERT(scram_parse_client_first(&s, SLICE("n,,n=alice,r=abc"), &user) == E_OK);
        c = scram_credential_make(DIGEST_SHA256, slice_of(key, 32), SLICE("salt"), 1,
                                  a); /* one iteration, because 4096 are slow */
        (void)scram_challenge(&s, &c, random);
        ASSERT(scram_verify(&s, in, &out) != E_OK); /* the fuzzer can't guess the proof */
    }
}

static const char *setting(const void *arg, const char *name)
{
    (void)arg;
    return strcmp(name, "sasl.enabled.mechanisms") == 0 ? "PLAIN"
           : strcmp(name, "sasl.jaas.config") == 0      ? "PlainLoginModule required user_a=\"0123456789\";"
                                                        : NULL;
}

static void plain(struct slice in, struct arena *a)
{
    static const uint8_t secret[SASL_SECRET] = {1};
    const struct security_settings settings = {.get = setting};
    struct sasl_server s = {.mechanism = SASL_PLAIN, .arena = a};
    struct sasl_rules *rules;
    struct sasl_result out;
    char why[200];

    ASSERT(sasl_rules_new(a->heap, &settings, secret, SLICE_NULL, why, sizeof(why), &rules) == E_OK);
    s.rules = rules;
    (void)sasl_server_step(&s, in, NULL, &out);
    sasl_rules_drop(rules);
}

#define ONE_KEY                                                                                              \
    "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","    \
    "\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\"}]}"

static const char *fetched(const void *arg, const char *name)
{
    (void)arg;
    return strstr(name, "jwks.endpoint.url") ? "http://a/" : NULL;
}

/* A client's token, the JSON of its header, and the keys that a web server sends. */
static void token(int parser, struct slice in, struct arena *a)
{
    struct jwt_keys *keys = jwt_keys_new(a->heap, parser == KEY_SET ? in : SLICE(ONE_KEY));
    const struct security_settings settings = {.get = fetched};
    struct jwt_rules *rules;
    struct jwt jwt;
    struct bytes text;
    const char *why;

    bytes_init(&text, a->heap);
    if (parser == TOKEN_HEADER) {
        base64_add(&text, in);
        bytes_printf(&text, ".e30.AAAA");
        in = bytes_slice(&text);
    }
    ASSERT(jwt_rules_new(a->heap, SLICE_NULL, &settings, NULL, 0, &rules) == E_OK);
    ASSERT(!jwt_check(rules, keys, in, 0, a, &jwt, &why)); /* the fuzzer can't guess the signature */
    jwt_rules_drop(rules);
    jwt_keys_drop(keys);
    bytes_drop(&text);
}

static void stores(int parser, struct slice in)
{
    STACK_OF(X509) *v = sk_X509_new_null();
    struct tls_keys k;
    char why[300];
    /* Without the store's password its checksum isn't checked, which would reject every mutation. */
    const char *password = in.len && in.p[in.len - 1] % 2 ? NULL : "store-secret";

    if (parser == TRUST)
        (void)tls_trust_parse(in, password, v, why, sizeof(why));
    else if (tls_keys_parse(in, password, "key-secret", &k, why, sizeof(why)))
        tls_keys_drop(&k);
    sk_X509_pop_free(v, X509_free);
}

static void name(struct slice in, struct heap *h)
{
    const unsigned char *at = in.p;
    X509_NAME *n = d2i_X509_NAME(NULL, &at, (long)in.len);
    struct bytes to;

    bytes_init(&to, h);
    if (n)
        tls_name_print(n, &to);
    bytes_drop(&to);
    X509_NAME_free(n);
}

/* Settings come from the operator, not from an attacker, but a mistake in them must lead to an error message. */
static void settings(int parser, struct slice in, struct arena *a)
{
    const char *text = arena_str(a, in);
    struct name_rules *rules;
    struct kerberos_rules *kerberos;
    struct bytes to;
    struct jaas j;
    char why[300];

    if (parser == LOGIN) {
        const struct jaas_file file = {.path = "jaas.conf", .text = text, .java_options = "-Dp=b"};

        (void)jaas_parse(text, a, &j, why, sizeof(why));
        (void)jaas_file_find(&file, "A", "PlainLoginModule", a, &j, why, sizeof(why));
        (void)jaas_file_path(text, a);
        return;
    }
    bytes_init(&to, a->heap);
    if (name_rules_new(a->heap, text, why, sizeof(why), &rules) == E_OK) {
        (void)name_rules_apply(rules, SLICE("CN=a,O=b"), &to);
        name_rules_drop(rules);
    }
    if (kerberos_rules_new(a->heap, text, why, sizeof(why), &kerberos) == E_OK) {
        (void)kerberos_rules_apply(kerberos, SLICE("alice@REALM"), SLICE("REALM"), &to);
        (void)kerberos_rules_apply(kerberos, SLICE("alice/admin@OTHER"), SLICE("REALM"), &to);
        kerberos_rules_drop(kerberos);
    }
    bytes_drop(&to);
}

/* Fuzzes a Kerberos principal name, which any holder of a ticket from any realm may have chosen. */
static void principal(struct slice in, struct heap *h)
{
    static const char text[] = "RULE:[1:$1;$0](.*;OTHER)s/;.*//L, RULE:[2:$1$2]s/[^a-z]*/-$0/g, DEFAULT";
    struct kerberos_rules *rules;
    struct bytes to;
    char why[300];

    bytes_init(&to, h);
    ASSERT(kerberos_rules_new(h, text, why, sizeof(why), &rules) == E_OK);
    if (kerberos_rules_apply(rules, in, SLICE("REALM"), &to))
        ASSERT(to.len && !memchr(to.p, '@', to.len) && !memchr(to.p, '/', to.len));
    kerberos_rules_drop(rules);
    bytes_drop(&to);
}

/* A valid input for each parser. Random bytes seldom get past the first character of a message. */
static const char *const valid[PARSER_COUNT] = {
    [SCRAM_USER] = "n,a=b=2Cc,n=b=2Cc,r=abc",
    [SCRAM_PROOF] =
        "c=biws,r=abcAQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA,p=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
    [SCRAM_SERVER] = "r=AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAxyz,s=c2FsdA==,i=4096",
    [PLAIN] = "a|a|0123456789", /* the mutator replaces each | with a zero byte */
    [KEYS] = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n",
    [TRUST] = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
    [NAME] = "\x30\x0c\x31\x0a\x30\x08\x06\x03\x55\x04\x03\x0c\x01\x61", /* CN=a */
    [LOGIN] = "a.PlainLoginModule required username=\"a\" password='b';",
    [RULES] = "RULE:^CN=(.*?),O=(.*)$/$1@$2/L,DEFAULT",
    [PRINCIPAL] = "alice/admin@REALM",
    [TOKEN] = "eyJhbGciOiJFUzI1NiJ9.e30."
              "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
    [TOKEN_HEADER] = "{\"alg\":\"ES256\",\"kid\":\"\\u0061\",\"x\":[{\"y\":[1e3,null]}]}",
    [KEY_SET] = ONE_KEY,
};

static struct slice valid_input(unsigned parser, unsigned choice)
{
    const struct slice files[] = {server_jks(), trust_jks(), server_p12(), legacy_p12(), open_p12()};
    size_t i = choice % 32;

    if ((parser == KEYS || parser == TRUST) && i < sizeof(files) / sizeof(files[0]))
        return files[i];
    if (parser == LOGIN && i % 2)
        return SLICE("/* */ a.KafkaServer { PlainLoginModule required a=\"${p}\"; // \n };");
    return SLICE(valid[parser]);
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    unsigned parser = seed / 8 % PARSER_COUNT;
    struct slice input = valid_input(parser, seed / 8 / PARSER_COUNT);
    size_t n = input.len;

    if (seed % 8 || max <= n)
        return LLVMFuzzerMutate(data, len, max);
    data[0] = (uint8_t)parser;
    memcpy(data + 1, input.p, n);
    for (size_t i = 1; i <= n && parser == PLAIN; i++)
        data[i] = data[i] == '|' ? 0 : data[i];
    return n + 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct heap *h = heap_new(false);
    struct arena a;
    int parser = len ? data[0] % PARSER_COUNT : 0;
    uint8_t *copy = heap_alloc(h, len + 1);
    struct slice in = slice_of(copy, len ? len - 1 : 0);

    if (in.len)
        memcpy(copy, data + 1, in.len);
    arena_init(&a, h, SIZE_MAX);
    if (parser <= SCRAM_SERVER)
        scram(parser, in, &a);
    else if (parser == PLAIN)
        plain(in, &a);
    else if (parser == TOKEN || parser == TOKEN_HEADER || parser == KEY_SET)
        token(parser, in, &a);
    else if (parser == KEYS || parser == TRUST)
        stores(parser, in);
    else if (parser == NAME)
        name(in, h);
    else if (parser == PRINCIPAL)
        principal(in, h);
    else
        settings(parser, in, &a);
    arena_drop(&a);
    heap_free(h, copy);
    heap_drop(h);
    return 0;
}
