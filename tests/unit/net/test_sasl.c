/* SASL without a network: login modules, SCRAM, and the rules for a connection that hasn't authenticated yet. */
#include "broker/security/authentication.h"
#include "net/jaas.h"
#include "net/sasl/name_rules.h"
#include "tests/check.h"
#include "tests/unit/broker/support/certificates.h"
#include <stdlib.h>

static struct slice part(const char *s)
{
    return SLICE(s);
}

static void check_text(struct slice got, const char *want)
{
    if (!slice_eq(got, SLICE(want)))
        test_fail(__FILE__, __LINE__, "%.*s", STR(got));
}

/* Client and server send exactly the messages of the example in RFC 7677. */
TEST(sasl, scram_follows_the_example_of_its_rfc)
{
    static const char server_first[] = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
                                       "s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
                      client_final[] = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
                                       "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
                      server_final[] = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
    struct heap *h = heap_new(true);
    struct arena a;
    struct scram client, server;
    struct slice salt, out;
    uint8_t salted[DIGEST_MAX];

    arena_init(&a, h, SIZE_MAX);
    client = (struct scram){.arena = &a,
                            .nonce = part("rOprNGfwEbeRWgbNEkqO"),
                            .client_first = part("n=user,r=rOprNGfwEbeRWgbNEkqO")};
    CHECK_OK(scram_prove(&client, part(server_first), part("pencil"), &out));
    check_text(out, client_final);
    CHECK_OK(scram_check_server(&client, part(server_final)));
    CHECK_EQ(scram_check_server(&client, part("v=AAAA")), E_SASL_AUTHENTICATION_FAILED);

    salt = base64_read(&a, part("W22ZaJ0SNY7soEsUEjb6gQ=="));
    password_stretch(DIGEST_SHA256, part("pencil"), salt, 4096, salted);
    server = (struct scram){.arena = &a,
                            .nonce = part("rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"),
                            .client_first = client.client_first,
                            .server_first = part(server_first),
                            .credential =
                                scram_credential_make(DIGEST_SHA256, slice_of(salted, 32), salt, 4096, &a)};
    CHECK_OK(scram_verify(&server, part(client_final), &out));
    check_text(out, server_final);
    heap_drop(h);
}

static const char *const weak_challenges[] = {"r=other-server,s=c2FsdA==,i=4096", "r=ours,s=c2FsdA==,i=4096",
                                              "r=ours-server,s=c2FsdA==,i=4095"};

/* A client proves nothing to a server that changes its nonce, adds no nonce of its own, or asks for a hash that is cheap to crack. */
TEST_EACH(sasl, scram_client_refuses_a_weak_challenge, weak_challenges)
{
    struct heap *h = heap_new(true);
    struct arena a;
    struct scram client = {.arena = &a, .nonce = part("ours"), .client_first = part("n=user,r=ours")};
    struct slice proof;

    arena_init(&a, h, SIZE_MAX);
    CHECK_EQ(scram_prove(&client, part(*row), part("pencil"), &proof), E_SASL_AUTHENTICATION_FAILED);
    heap_drop(h);
}

/* ---- exchanges between client and server ---- */

struct exchange {
    struct heap *heap;
    struct arena arena;
    struct sasl_rules *rules;
    struct authentication auth;
    struct scram_credential credential;
    bool is_revoked;
    int random;
};

static void random_fill(void *arg, void *to, size_t len)
{
    memset(to, ++((struct exchange *)arg)->random, len);
}

static bool alice(void *arg, enum sasl_mechanism m, struct slice user, struct scram_credential *out)
{
    struct exchange *x = arg;

    *out = x->credential;
    return slice_eq(user, SLICE("alice")) && m == SASL_SCRAM_SHA_256 && !x->is_revoked;
}

static const char *const listener[] = {
    "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256", "PLAIN.sasl.jaas.config",
    "x.PlainLoginModule required user_alice=\"secret\" user_bob=\"other\";", NULL};

static struct exchange *exchange_new(void)
{
    struct heap *h = heap_new(true);
    struct exchange *x = heap_alloc(h, sizeof(*x));
    const struct security_settings settings = settings_list(listener);
    uint8_t salted[DIGEST_MAX], secret[SASL_SECRET] = {1};
    char why[200];

    x->heap = h;
    arena_init(&x->arena, h, SIZE_MAX);
    CHECK_OK(sasl_rules_new(h, &settings, secret, SLICE_NULL, why, sizeof(why), &x->rules));
    password_stretch(DIGEST_SHA256, SLICE("secret"), SLICE("salt"), 4096, salted);
    x->credential =
        scram_credential_make(DIGEST_SHA256, slice_of(salted, 32), SLICE("salt"), 4096, &x->arena);
    authentication_begin(&x->auth, true);
    return x;
}

static void exchange_drop(struct exchange *x)
{
    struct heap *h = x->heap;

    authentication_drop(&x->auth, h);
    sasl_rules_drop(x->rules);
    arena_drop(&x->arena);
    heap_free(h, x);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}

/* Exchanges messages until the client has logged in or the server refuses it. */
static enum err login(struct exchange *x, enum sasl_mechanism m, const char *user, const char *password,
                      int64_t max_ms, int64_t now)
{
    const struct sasl_world world = {.random = random_fill, .scram = alice, .arg = x};
    const struct sasl_login as = {.mechanism = m, .user = user, .password = password};
    struct sasl_client client = {.login = &as, .arena = &x->arena};
    uint8_t random[SCRAM_NONCE] = {7};
    struct auth_result response = {.token = SLICE_NULL};
    struct slice token;
    bool done = false;
    enum err err = authentication_handshake(&x->auth, x->rules, x->heap, SLICE(sasl_name(m)), false, now);

    while (!err) {
        err = sasl_client_step(&client, response.token, random, &token, &done);
        if (err || done)
            break;
        err = authentication_process_token(&x->auth, token, &world, x->heap, max_ms, now, &response);
    }
    if (!err)
        CHECK_EQ(x->auth.state, AUTH_READY);
    authentication_free_finished_exchange(&x->auth, x->heap);
    return err;
}

static const struct attempt {
    enum sasl_mechanism mechanism;
    const char *user, *password;
    enum err err;
} attempts[] = {
    {SASL_PLAIN, "alice", "secret", E_OK},
    {SASL_PLAIN, "alice", "other", E_SASL_AUTHENTICATION_FAILED},
    {SASL_PLAIN, "carol", "secret", E_SASL_AUTHENTICATION_FAILED},
    {SASL_PLAIN, "alice", "", E_SASL_AUTHENTICATION_FAILED},
    {SASL_SCRAM_SHA_256, "alice", "secret", E_OK},
    {SASL_SCRAM_SHA_256, "alice", "Secret", E_SASL_AUTHENTICATION_FAILED},
    {SASL_SCRAM_SHA_256, "a=,b", "secret", E_SASL_AUTHENTICATION_FAILED},
    {SASL_SCRAM_SHA_512, "alice", "secret", E_UNSUPPORTED_SASL_MECHANISM},
};

/* A client can log in only as a known user with the right password. */
TEST_EACH(sasl, only_the_right_password_logs_in, attempts)
{
    struct exchange *x = exchange_new();

    CHECK_EQ(login(x, row->mechanism, row->user, row->password, 0, 1), row->err);
    CHECK_EQ(x->auth.state == AUTH_READY, row->err == E_OK);
    CHECK(row->err || slice_eq(x->auth.name, SLICE(row->user)));
    exchange_drop(x);
}

/* A SCRAM client can't find out whether a user exists: for an unknown user, the broker's first message looks like a real user's and has the
 * same salt at each attempt. */
TEST(sasl, an_unknown_user_gets_a_salt_too)
{
    const struct sasl_world world = {.random = random_fill, .scram = alice};
    struct slice salt[2];

    for (int i = 0; i < 2; i++) {
        struct exchange *x = exchange_new();
        struct sasl_world w = world;
        struct auth_result response;

        w.arg = x;
        CHECK_OK(authentication_handshake(&x->auth, x->rules, x->heap, SLICE("SCRAM-SHA-256"), false, 1));
        CHECK_OK(authentication_process_token(&x->auth, SLICE("n,,n=mallory,r=abc"), &w, x->heap, 0, 1,
                                              &response));
        CHECK(memmem(response.token.p, response.token.len, ",i=4096", 7) != NULL);
        salt[i] = slice_of(strndup((char *)response.token.p, response.token.len), response.token.len);
        exchange_drop(x);
    }
    CHECK(slice_eq(salt[0], salt[1]));
    free(salt[0].p);
    free(salt[1].p);
}

#define WITH_ZEROS(text) text, sizeof(text) - 1

static const struct {
    enum sasl_mechanism mechanism;
    const char *message;
    size_t len;
    enum err err;
} authorization_ids[] = {
    {SASL_PLAIN, WITH_ZEROS("alice\0alice\0secret"), E_OK},
    {SASL_PLAIN, WITH_ZEROS("bob\0alice\0secret"), E_SASL_AUTHENTICATION_FAILED},
    {SASL_SCRAM_SHA_256, WITH_ZEROS("n,a=alice,n=alice,r=abc"), E_OK},
    {SASL_SCRAM_SHA_256, WITH_ZEROS("n,a=bob,n=alice,r=abc"), E_SASL_AUTHENTICATION_FAILED},
};

/* A client that logs in as alice can't ask to act as bob: the authorization id of its first message must be its own name. */
TEST_EACH(sasl, a_user_cannot_act_as_another_user, authorization_ids)
{
    struct exchange *x = exchange_new();
    const struct sasl_world w = {.random = random_fill, .scram = alice, .arg = x};
    struct sasl_server server = {.rules = x->rules, .mechanism = row->mechanism, .arena = &x->arena};
    struct sasl_result result = {0};

    CHECK_EQ(sasl_server_step(&server, slice_of(row->message, row->len), &w, &result), row->err);
    CHECK(!row->err || !result.done);
    exchange_drop(x);
}

/* The broker makes up a credential for an unknown user. Even a client that has a valid proof for that credential is refused. */
TEST(sasl, an_unknown_user_is_refused_with_a_valid_proof)
{
    struct exchange *x = exchange_new();
    const struct sasl_world w = {.random = random_fill, .scram = alice, .arg = x};
    struct sasl_server server = {.rules = x->rules, .mechanism = SASL_SCRAM_SHA_256, .arena = &x->arena};
    struct scram client = {.arena = &x->arena, .digest = DIGEST_SHA256};
    const uint8_t random[SCRAM_NONCE] = {7};
    struct sasl_result result = {0};
    uint8_t salted[DIGEST_MAX];
    struct slice proof, signature;

    CHECK_OK(sasl_server_step(&server, scram_begin(&client, SLICE("mallory"), random), &w, &result));
    CHECK_OK(scram_prove(&client, result.token, SLICE("guess"), &proof));
    /* No password for the made-up credential is known, so the test replaces the credential. */
    const struct slice salt = server.scram.credential.salt;
    password_stretch(DIGEST_SHA256, SLICE("guess"), salt, 4096, salted);
    server.scram.credential =
        scram_credential_make(DIGEST_SHA256, slice_of(salted, 32), salt, 4096, &x->arena);
    CHECK_OK(scram_verify(&server.scram, proof, &signature));
    CHECK_EQ(sasl_server_step(&server, proof, &w, &result), E_SASL_AUTHENTICATION_FAILED);
    CHECK(!result.done);
    exchange_drop(x);
}

/* A proof counts only if it repeats the nonce of this exchange, even if the client knows the password. */
TEST(sasl, a_proof_needs_the_nonce_of_the_server)
{
    struct exchange *x = exchange_new();
    struct scram client = {.arena = &x->arena, .digest = DIGEST_SHA256}, server = client;
    const uint8_t random[SCRAM_NONCE] = {7};
    struct slice user, proof, signature;

    CHECK_OK(scram_parse_client_first(&server, scram_begin(&client, SLICE("alice"), random), &user));
    CHECK_OK(scram_prove(&client, scram_challenge(&server, &x->credential, random), SLICE("secret"), &proof));
    CHECK_OK(scram_verify(&server, proof, &signature));
    server.nonce = SLICE("another");
    CHECK_EQ(scram_verify(&server, proof, &signature), E_SASL_AUTHENTICATION_FAILED);
    exchange_drop(x);
}

/* Before a client has authenticated, it may only send ApiVersions and log in. */
TEST(sasl, nothing_is_served_before_the_login)
{
    struct exchange *x = exchange_new();

    CHECK(authentication_allows(&x->auth, AUTH_VERSIONS, 1));
    CHECK(authentication_allows(&x->auth, AUTH_HANDSHAKE, 1));
    CHECK(!authentication_allows(&x->auth, AUTH_TOKEN, 1));
    CHECK(!authentication_allows(&x->auth, AUTH_OTHER, 1));
    CHECK_OK(login(x, SASL_PLAIN, "alice", "secret", 0, 1));
    CHECK(authentication_allows(&x->auth, AUTH_OTHER, INT64_MAX));
    exchange_drop(x);
}

/* When its session expires, a client must log in again, by the same mechanism and as the same user. */
TEST(sasl, a_session_ends_unless_the_client_logs_in_again)
{
    struct exchange *x = exchange_new();

    CHECK_OK(login(x, SASL_PLAIN, "alice", "secret", 5000, 1));
    CHECK(authentication_allows(&x->auth, AUTH_OTHER, 4999 * NS_PER_MS));
    CHECK(!authentication_allows(&x->auth, AUTH_OTHER, 5001 * NS_PER_MS));
    CHECK(authentication_allows(&x->auth, AUTH_HANDSHAKE, 5001 * NS_PER_MS));
    CHECK_OK(login(x, SASL_PLAIN, "alice", "secret", 5000, 5001 * NS_PER_MS));
    CHECK(authentication_allows(&x->auth, AUTH_OTHER, 9000 * NS_PER_MS));
    CHECK_EQ(login(x, SASL_SCRAM_SHA_256, "alice", "secret", 5000, 9000 * NS_PER_MS),
             E_UNSUPPORTED_SASL_MECHANISM);
    CHECK_EQ(login(x, SASL_PLAIN, "bob", "other", 5000, 9000 * NS_PER_MS), E_SASL_AUTHENTICATION_FAILED);
    CHECK(!authentication_allows(&x->auth, AUTH_HANDSHAKE, 9000 * NS_PER_MS));
    exchange_drop(x);
}

static bool alices_token(void *arg, struct slice id, struct delegation_token *out)
{
    *out = (struct delegation_token){.owner = SLICE("alice"), .expires_ms = 5000};
    return !((struct exchange *)arg)->is_revoked;
}

static const struct revocation {
    bool by_token, is_revoked;
} revocations[] = {{false, false}, {false, true}, {true, false}, {true, true}};

/* A client can't outlast its password or its delegation token by holding back the last message of a login. */
TEST_EACH(sasl, a_credential_must_be_valid_when_the_login_ends, revocations)
{
    struct exchange *x = exchange_new();
    const struct sasl_world w = {
        .random = random_fill, .scram = alice, .delegation_token = alices_token, .arg = x};
    struct scram client = {.arena = &x->arena, .digest = DIGEST_SHA256, .by_token = row->by_token};
    const uint8_t random[SCRAM_NONCE] = {7};
    char zero_hmac[] = {[86] = '=', '=', 0}; /* in base64 */
    struct slice message = scram_begin(&client, SLICE("alice"), random);
    struct auth_result response;
    struct auth_exchange *lent;

    memset(zero_hmac, 'A', 86);
    CHECK_OK(authentication_handshake(&x->auth, x->rules, x->heap, SLICE("SCRAM-SHA-256"), false, 1));
    CHECK_OK(authentication_process_token(&x->auth, message, &w, x->heap, 0, 1, &response));
    CHECK_OK(scram_prove(&client, response.token, part(row->by_token ? zero_hmac : "secret"), &message));
    x->is_revoked = row->is_revoked;
    if ((lent = authentication_lend_exchange(&x->auth))) {
        auth_exchange_step(lent, message, &w);
        authentication_return_exchange(&x->auth, lent);
    }
    CHECK_EQ(authentication_process_token(&x->auth, message, &w, x->heap, 0, 1, &response),
             row->is_revoked ? E_SASL_AUTHENTICATION_FAILED : E_OK);
    CHECK_EQ(response.lifetime_ms, row->by_token && !row->is_revoked ? 5000 : 0);
    exchange_drop(x);
}

/* A session that lasts thousands of years, as with a token that expires in the year 9999, doesn't overflow the clock. */
TEST(sasl, a_session_may_be_very_long)
{
    const int64_t eight_thousand_years = INT64_C(8000) * 365 * 24 * 3600 * 1000;
    struct exchange *x = exchange_new();

    CHECK_OK(login(x, SASL_PLAIN, "alice", "secret", eight_thousand_years, 1));
    CHECK(authentication_allows(&x->auth, AUTH_OTHER, INT64_C(365) * 24 * 3600 * 1000 * NS_PER_MS));
    exchange_drop(x);
}

/* ---- login modules and names ---- */

static const struct {
    const char *text, *user;
} modules[] = {
    {"org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"b\";", "a"},
    {" PlainLoginModule   required\n username='it\\'s' ;", "it's"},
    {"PlainLoginModule required username=\"a\"", NULL},
    {"PlainLoginModule username=\"a\";", NULL},
    {"PlainLoginModule required username=;", NULL},
    {"PlainLoginModule required username=\"a;", NULL},
    {"PlainLoginModule required; x", NULL},
    {"", NULL},
};

/* JAAS configurations for Kafka's login modules are accepted, and mistakes in them are reported. */
TEST_EACH(sasl, jaas_configurations_are_parsed, modules)
{
    struct heap *h = heap_new(true);
    struct arena a;
    struct jaas j;
    char why[300] = "";

    arena_init(&a, h, SIZE_MAX);
    CHECK_EQ(jaas_parse(row->text, &a, &j, why, sizeof(why)), row->user != NULL);
    CHECK(!row->user || strcmp(jaas_option(&j, "username"), row->user) == 0);
    CHECK(row->user || why[0]);
    heap_drop(h);
}

static const struct {
    const char *rules, *name, *want; /* NULL: refused */
} mappings[] = {
    {NULL, "CN=a,O=b", "CN=a,O=b"},
    {"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "CN=kafka,OU=ServiceUsers,O=x", "kafka"},
    {"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, DEFAULT", "CN=kafka,O=x", "CN=kafka,O=x"},
    {"RULE:^CN=(.*?),O=(.*)$/$1@$2/L", "CN=Ann,O=X", "ann@x"},
    {"RULE:^CN=(.*?)$/$1/U,RULE:^.*$/other/", "CN=Ann", "ANN"},
    {"RULE:^CN=(.*?),O=y$/$1/", "CN=Ann,O=x", NULL},
    {"RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,DEFAULT", "CN=mallory,OU=CN\\=admin", "mallory"},
    {"RULE:(.*)*[!?]/guest/,RULE:.*/admin/", "CN=a name that takes the first rule too long", NULL},
};

/* The first rule of ssl.principal.mapping.rules that matches a certificate's whole distinguished name produces the user's name. */
TEST_EACH(sasl, names_of_certificates_follow_rules, mappings)
{
    struct heap *h = heap_new(true);
    struct name_rules *r;
    struct bytes to;
    char why[300];

    bytes_init(&to, h);
    CHECK_OK(name_rules_new(h, row->rules, why, sizeof(why), &r));
    CHECK_EQ(name_rules_apply(r, SLICE(row->name), &to), row->want != NULL);
    if (row->want)
        check_text(bytes_slice(&to), row->want);
    name_rules_drop(r);
    CHECK_EQ(name_rules_new(h, "RULE:^(/x/", why, sizeof(why), &r), E_INVALID_CONFIG);
    CHECK_EQ(name_rules_new(h, "CN=x", why, sizeof(why), &r), E_INVALID_CONFIG);
    heap_drop(h);
}

static const struct {
    const char *rules, *principal, *want; /* NULL: refused */
} principals[] = {
    {NULL, "alice@REALM", "alice"},
    {"DEFAULT", "kafka/a.example@REALM", "kafka"},
    {NULL, "alice@OTHER", NULL},
    {NULL, "alice/b/c@REALM", NULL},
    {NULL, "alice", NULL},
    {"RULE:[2:$2]", "mallory\\/admin@REALM", NULL}, /* one name that contains a slash */
    {"RULE:[1:$1](.*)s/.*/guest/,DEFAULT", "admin\xff@REALM", NULL},
    {"RULE:[1:$1@$0](.*@OTHER)s/@.*//, DEFAULT", "Bob@OTHER", "Bob"},
    {"RULE:[1:$1@$0](.*@OTHER)s/@.*///L , DEFAULT", "Bob@OTHER", "bob"},
    {"RULE:[1:$1@$0](.*@OTHER)s/@.*//,DEFAULT", "Bob@REALM", "Bob"},
    {"RULE:[2:$1]/U", "kafka/host@ANY", "KAFKA"},
    {"RULE:[2:$1;$2](^.*;admin$)s/;admin$//", "carol/admin@ANY", "carol"},
    {"RULE:[2:$1;$2](^.*;admin$)s/;admin$//", "carol/other@ANY", NULL},
    {"RULE:[1:$1](a.*)s/a/b/g", "aaxa@ANY", "bbxb"},
    {"RULE:[1:$1](a.*)s/a/b/", "aaxa@ANY", "baxa"},
    {"RULE:[1:$1]s/(.)(.)/$2$1/g", "abcde@ANY", "badce"},
    {"RULE:[1:$1]s/x*/-/g", "axb@ANY", "-a--b-"},
    {"RULE:[1:$1@$0], DEFAULT", "alice@REALM", NULL}, /* an @ is left */
    {"RULE:[1:$1](x)s/x//", "x@ANY", NULL},           /* nothing is left */
};

/* sasl.kerberos.principal.to.local.rules: the first matching rule produces the user's name, which must not contain / or @. */
TEST_EACH(sasl, names_of_kerberos_principals_follow_rules, principals)
{
    struct heap *h = heap_new(true);
    struct kerberos_rules *r;
    struct bytes to;
    char why[300];

    bytes_init(&to, h);
    CHECK_OK(kerberos_rules_new(h, row->rules, why, sizeof(why), &r));
    CHECK_EQ(kerberos_rules_apply(r, SLICE(row->principal), SLICE("REALM"), &to), row->want != NULL);
    if (row->want)
        check_text(bytes_slice(&to), row->want);
    kerberos_rules_drop(r);
    bytes_drop(&to);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}

static const char *const wrong_rules[] = {"RULE",         "RULE:[1:$1",  "RULE:[1:$1](a", "RULE:[1:$1]s/a/b",
                                          "RULE:[1:$1]x", "RULE:[3:$1]", "RULE:[1:$2]",   "RULE:[1:$1](()",
                                          "DEFAULT,",     "default"};

/* A mistake in sasl.kerberos.principal.to.local.rules is reported when the node starts. */
TEST_EACH(sasl, wrong_rules_for_principals_are_reported, wrong_rules)
{
    struct heap *h = heap_new(true);
    struct kerberos_rules *r;
    char why[300] = "";

    CHECK_EQ(kerberos_rules_new(h, *row, why, sizeof(why), &r), E_INVALID_CONFIG);
    CHECK(strstr(why, "sasl.kerberos.principal.to.local.rules") != NULL);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}

#define KERBEROS "com.sun.security.auth.module.Krb5LoginModule required "

static const struct {
    const char *jaas, *service, *why; /* NULL: fine */
} kerberos_settings[] = {
    {KERBEROS "keyTab=\"k\" principal=\"kafka/a\";", "kafka", NULL},
    {KERBEROS "keyTab=\"k\" principal=\"kafka/a\" serviceName=\"kafka\";", NULL, NULL},
    {KERBEROS "keyTab=\"k\" principal=\"kafka/a\";", NULL, "sasl.kerberos.service.name"},
    {KERBEROS "keyTab=\"k\" principal=\"kafka/a\" serviceName=\"kafka\";", "other", "serviceName"},
    {KERBEROS "keyTab=\"k\";", "kafka", "principal"},
    {NULL, "kafka", "sasl.jaas.config"},
    {"x.PlainLoginModule required user_a=\"b\";", "kafka", "Krb5LoginModule"},
};

/* GSSAPI needs a service name and the broker's principal. The error message names the missing setting. */
TEST_EACH(sasl, missing_kerberos_settings_are_named, kerberos_settings)
{
    const char *const list[] = {"sasl.enabled.mechanisms",
                                "GSSAPI",
                                row->jaas ? "sasl.jaas.config" : "x",
                                row->jaas,
                                row->service ? "sasl.kerberos.service.name" : "x",
                                row->service,
                                NULL};
    const struct security_settings settings = settings_list(list);
    uint8_t secret[SASL_SECRET] = {1};
    struct heap *h = heap_new(true);
    struct sasl_rules *rules;
    char why[400] = "";

    CHECK_EQ(sasl_rules_new(h, &settings, secret, SLICE_NULL, why, sizeof(why), &rules),
             row->why ? E_INVALID_CONFIG : E_OK);
    CHECK(!row->why || strstr(why, row->why));
    sasl_rules_drop(rules);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}
