/* Reads the SASL settings of listeners and clients, and implements both sides of each mechanism. */
#include "net/sasl/sasl.h"
#include "base/check.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "net/jaas.h"
#include "net/sasl/jwt.h"
#include "net/sasl/name_rules.h"
#include <stdio.h>

static const struct {
    const char *name, *module;
} mechanisms[SASL_MECHANISMS] = {
    [SASL_PLAIN] = {"PLAIN", "PlainLoginModule"},
    [SASL_SCRAM_SHA_256] = {"SCRAM-SHA-256", "ScramLoginModule"},
    [SASL_SCRAM_SHA_512] = {"SCRAM-SHA-512", "ScramLoginModule"},
    [SASL_OAUTHBEARER] = {"OAUTHBEARER", "OAuthBearerLoginModule"},
    [SASL_GSSAPI] = {"GSSAPI", "Krb5LoginModule"},
};

struct sasl_rules {
    struct arena arena;
    bool enabled[SASL_MECHANISMS];
    uint8_t secret[SASL_SECRET]; /* for credential_invent() */
    struct jaas plain;           /* PLAIN's login module, with an option user_NAME="password" for each user */
    struct jwt_rules *tokens;
    struct kerberos_login kerberos;
    struct kerberos_rules *principals;
};

const char *sasl_name(enum sasl_mechanism m)
{
    return mechanisms[m].name;
}

bool sasl_find(struct slice name, enum sasl_mechanism *to)
{
    for (int i = 0; i < SASL_MECHANISMS; i++)
        if (slice_eq(name, SLICE(mechanisms[i].name))) {
            *to = (enum sasl_mechanism)i;
            return true;
        }
    return false;
}

/* ---- Settings ---- */

static const char *mechanism_setting(const struct security_settings *settings, enum sasl_mechanism m,
                                     const char *name)
{
    char own[160];

    (void)snprintf(own, sizeof(own), "%s.%s", mechanisms[m].name, name);
    return security_setting(settings, own);
}

const char *sasl_setting(const struct security_settings *settings, enum sasl_mechanism m, const char *name)
{
    const char *value = mechanism_setting(settings, m, name);

    return value ? value : security_setting(settings, name);
}

static const char *get_oauth_setting(const void *arg, const char *name)
{
    return sasl_setting(arg, SASL_OAUTHBEARER, name);
}

enum err sasl_module_read(const struct security_settings *settings, enum sasl_mechanism m, struct arena *a,
                          struct jaas *out, char *why, size_t why_size)
{
    const char *text = sasl_setting(settings, m, "sasl.jaas.config");
    char reason[200];

    /* On a listener, the JAAS file comes before a sasl.jaas.config that isn't for this mechanism alone. */
    if (!text || (settings->listener && !mechanism_setting(settings, m, "sasl.jaas.config"))) {
        if (!jaas_file_find(&settings->jaas, settings->listener, mechanisms[m].module, a, out, why, why_size))
            return E_INVALID_CONFIG;
        if (out->module || !text)
            return E_OK;
    }
    if (!jaas_parse(text, a, out, reason, sizeof(reason)))
        return error_because(E_INVALID_CONFIG, why, why_size, "sasl.jaas.config for %s: %s",
                             mechanisms[m].name, reason);
    /* OAUTHBEARER accepts any class, because it needs only the module's options for TLS. */
    if (jaas_is_module(out, mechanisms[m].module) || m == SASL_OAUTHBEARER)
        return E_OK;
    return error_because(E_INVALID_CONFIG, why, why_size, "sasl.jaas.config for %s names %s, not %s",
                         mechanisms[m].name, out->module, mechanisms[m].module);
}

/* Completes the message in `why` about a missing login module: if there is a JAAS file, the module may also
 * go there. */
static enum err report_missing_module(const struct security_settings *settings, char *why, size_t why_size)
{
    if (!settings->jaas.path)
        return E_INVALID_CONFIG;
    return error_because(E_INVALID_CONFIG, why, why_size,
                         "%s Or add this login module to the section %s of %s", why,
                         settings->listener ? "KafkaServer" : "KafkaClient", settings->jaas.path);
}

/* Reads the service name, which is the first part of the servers' principals. The name is in
 * sasl.kerberos.service.name or in the login module. If it is in both, they must agree. */
static enum err service_read(const struct security_settings *settings, const struct jaas *module,
                             const char **out, char *why, size_t why_size)
{
    const char *set = sasl_setting(settings, SASL_GSSAPI, "sasl.kerberos.service.name");
    const char *option = jaas_option(module, "serviceName");

    *out = set ? set : option;
    if (!*out)
        return error_because(
            E_INVALID_CONFIG, why, why_size,
            "GSSAPI needs sasl.kerberos.service.name, the first part of the brokers' principals: "
            "kafka for kafka/HOST@REALM");
    if (set && option && strcmp(set, option) != 0)
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "sasl.kerberos.service.name is %s, but serviceName in sasl.jaas.config is %s",
                             set, option);
    return E_OK;
}

static const char kerberos_form[] =
    "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
    "keyTab=\"/path/to/keytab\" principal=\"NAME@REALM\";";

/* Servers and clients use the same login module, because a broker also logs in to other brokers with it. */
static enum err kerberos_read(const struct security_settings *settings, struct arena *a,
                              struct kerberos_login *out, const char **service, char *why, size_t why_size)
{
    struct jaas module;
    enum err err = sasl_module_read(settings, SASL_GSSAPI, a, &module, why, why_size);

    if (err)
        return err;
    if (!module.module) {
        (void)snprintf(why, why_size, "GSSAPI needs its login: sasl.jaas.config=%s", kerberos_form);
        return report_missing_module(settings, why, why_size);
    }
    *out = (struct kerberos_login){.principal = jaas_option(&module, "principal"),
                                   .keytab = jaas_option(&module, "keyTab"),
                                   .has_tickets = jaas_option_is_true(&module, "useTicketCache"),
                                   .tickets = jaas_option(&module, "ticketCache")};
    if (out->keytab && strncmp(out->keytab, "file:", 5) == 0)
        out->keytab += 5;
    return service_read(settings, &module, service, why, why_size);
}

static enum err kerberos_enable(struct sasl_rules *r, const struct security_settings *settings, char *why,
                                size_t why_size)
{
    const char *service;
    enum err err = kerberos_read(settings, &r->arena, &r->kerberos, &service, why, why_size);

    if (err)
        return err;
    if (!r->kerberos.principal)
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "sasl.jaas.config for GSSAPI names no principal; it must be: %s", kerberos_form);
    return kerberos_rules_new(r->arena.heap,
                              sasl_setting(settings, SASL_GSSAPI, "sasl.kerberos.principal.to.local.rules"),
                              why, why_size, &r->principals);
}

/* Enables one mechanism of sasl.enabled.mechanisms, and reads the settings that the mechanism needs. */
static enum err mechanism_enable(struct sasl_rules *r, struct slice name,
                                 const struct security_settings *settings, struct slice key_set, char *why,
                                 size_t why_size)
{
    enum sasl_mechanism m;

    if (!sasl_find(name, &m))
        return error_because(E_INVALID_CONFIG, why, why_size, "sasl.enabled.mechanisms: %.*s isn't supported",
                             STR(name));
    r->enabled[m] = true;
    if (m == SASL_OAUTHBEARER)
        return jwt_rules_new(r->arena.heap, key_set,
                             &(struct security_settings){.get = get_oauth_setting, .arg = settings}, why,
                             why_size, &r->tokens);
    if (m == SASL_GSSAPI)
        return kerberos_enable(r, settings, why, why_size);
    if (m != SASL_PLAIN) /* SCRAM's users are in the metadata */
        return E_OK;

    const enum err err = sasl_module_read(settings, m, &r->arena, &r->plain, why, why_size);

    if (err || r->plain.module)
        return err;
    (void)snprintf(
        why, why_size,
        "PLAIN needs its users: listener.name.NAME.plain.sasl.jaas.config="
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_NAME=\"PASSWORD\";");
    return report_missing_module(settings, why, why_size);
}

enum err sasl_rules_new(struct heap *h, const struct security_settings *settings, const uint8_t *secret,
                        struct slice key_set, char *why, size_t why_size, struct sasl_rules **out)
{
    struct sasl_rules *r = heap_alloc(h, sizeof(*r));
    const char *at = security_setting(settings, "sasl.enabled.mechanisms");
    enum err err = E_OK;

    arena_init(&r->arena, h, SIZE_MAX);
    memcpy(r->secret, secret, sizeof(r->secret));
    for (at = at ? at : ""; *at && !err; at += strspn(at, ", ")) {
        size_t len = strcspn(at, ", ");

        if (len)
            err = mechanism_enable(r, slice_of(at, len), settings, key_set, why, why_size);
        at += len;
    }
    if (err) {
        sasl_rules_drop(r);
        r = NULL;
    }
    *out = r;
    return err;
}

void sasl_rules_drop(struct sasl_rules *r)
{
    if (!r)
        return;

    struct heap *h = r->arena.heap;

    jwt_rules_drop(r->tokens);
    kerberos_rules_drop(r->principals);
    arena_drop(&r->arena);
    heap_free(h, r);
}

bool sasl_is_enabled(const struct sasl_rules *r, enum sasl_mechanism m)
{
    return r->enabled[m];
}

/* Returns a user's password for PLAIN from the option <prefix><user>, or NULL if there is no such option. If
 * the option occurs twice, the last password counts. */
static const char *find_plain_password(const struct sasl_rules *r, const char *prefix, struct slice user)
{
    const char *password = NULL;

    if (user.len == 0)
        return NULL;
    each (option, r->plain)
        if (strncmp(option->name, prefix, strlen(prefix)) == 0 &&
            slice_is(user, option->name + strlen(prefix)))
            password = option->value;
    return password;
}

/* The option user_NAME is Kafka's. With other_password_NAME, a user has two passwords while one replaces the
 * other. */
static const char *const password_prefixes[] = {"user_", "other_password_"};
enum { PASSWORD_PREFIXES = sizeof(password_prefixes) / sizeof(password_prefixes[0]) };

bool sasl_is_plain_password(const struct sasl_rules *r, struct slice user, struct slice password)
{
    for (int i = 0; i < PASSWORD_PREFIXES && password.len > 0; i++) {
        const char *right = find_plain_password(r, password_prefixes[i], user);

        if (right && secret_eq(password, SLICE(right)))
            return true;
    }
    return false;
}

bool sasl_has_plain_user(const struct sasl_rules *r, struct slice user)
{
    for (int i = 0; i < PASSWORD_PREFIXES; i++)
        if (find_plain_password(r, password_prefixes[i], user))
            return true;
    return false;
}

const struct jwt_rules *sasl_token_rules(const struct sasl_rules *r)
{
    return r->tokens;
}

const struct kerberos_login *sasl_kerberos(const struct sasl_rules *r)
{
    return &r->kerberos;
}

enum err sasl_login_read(const struct security_settings *settings, const char *mechanism, struct slice token,
                         struct arena *a, char *why, size_t why_size, struct sasl_login *out)
{
    struct jaas module;
    enum err err;

    *out = (struct sasl_login){0};
    if (!sasl_find(SLICE(mechanism), &out->mechanism))
        return error_because(E_INVALID_CONFIG, why, why_size, "sasl.mechanism: %s isn't supported",
                             mechanism);
    if (out->mechanism == SASL_OAUTHBEARER) {
        out->token = token.len ? arena_str(a, token) : NULL;
        if (out->token)
            return E_OK;
        return error_because(
            E_INVALID_CONFIG, why, why_size,
            "sasl.oauthbearer.token.endpoint.url must name a file with a token, as file:/path");
    }
    if (out->mechanism == SASL_GSSAPI) {
        err = kerberos_read(settings, a, &out->kerberos, &out->service, why, why_size);
        if (err)
            return err;
        if (out->kerberos.has_tickets || (out->kerberos.keytab && out->kerberos.principal))
            return E_OK;
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "sasl.jaas.config for GSSAPI must be: %s Or with useTicketCache=true",
                             kerberos_form);
    }
    err = sasl_module_read(settings, out->mechanism, a, &module, why, why_size);
    if (err)
        return err;
    out->user = jaas_option(&module, "username");
    out->password = jaas_option(&module, "password");
    out->by_token = jaas_option_is_true(&module, "tokenauth");
    if (out->user && out->password)
        return E_OK;
    (void)snprintf(why, why_size,
                   "sasl.jaas.config must name a user: ...%s required username=\"NAME\" password=\"...\";",
                   mechanisms[out->mechanism].module);
    return report_missing_module(settings, why, why_size);
}

/* ---- PLAIN (RFC 4616): authorization id, user and password, separated by zero bytes ---- */

static const char plain_refused[] = "Authentication failed: Invalid username or password";

static enum err verify_plain_login(struct sasl_server *s, struct slice token, struct sasl_result *out)
{
    struct slice password = token;
    struct slice as, user;

    out->why = plain_refused;
    if (!slice_cut(&password, 0, &as) || !slice_cut(&password, 0, &user) || !password.p)
        return E_SASL_AUTHENTICATION_FAILED;
    out->user = arena_copy(s->arena, user);
    if (!sasl_is_plain_password(s->rules, user, password))
        return E_SASL_AUTHENTICATION_FAILED;
    if (as.len && !slice_eq(as, user)) {
        out->why =
            "Authentication failed: Client requested an authorization id that is different from username";
        return E_SASL_AUTHENTICATION_FAILED;
    }
    out->done = true;
    return E_OK;
}

/* ---- SCRAM ---- */

/* The longest message of a client. A usual message is a name, a nonce and a proof, of about 200 bytes. The
 * limit matters because the login keeps several copies of the message. */
enum { SCRAM_MESSAGE_MAX = 4096 };

/* Makes up a credential for a user who doesn't exist, so that a client can't find out which users exist. The
 * credential is the same each time, and no password matches it. */
static void credential_invent(struct sasl_server *s, struct slice user, struct scram_credential *out)
{
    enum digest d = s->scram.digest;
    uint8_t salt[DIGEST_MAX];

    hmac_make(d, slice_of(s->rules->secret, SASL_SECRET), user, salt);
    /* Equal salts with and without tokenauth would show that a user doesn't exist. */
    if (s->scram.by_token)
        digest_make(d, slice_of(salt, digest_len(d)), salt);
    *out = scram_credential_make(d, slice_of(salt, digest_len(d)), slice_of(salt, 20), SCRAM_ITERATIONS_MIN,
                                 s->arena);
}

/* Returns true if the client logs in with a delegation token that exists. No password is stretched for an
 * unknown token, because anybody can name one. The shorter time reveals nothing, because the ids of tokens
 * can't be guessed. */
static bool has_delegation_token(const struct sasl_server *s)
{
    return s->scram.by_token && !s->unknown;
}

static enum digest scram_digest(enum sasl_mechanism m)
{
    return m == SASL_SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256;
}

/* Handles the client's first message: looks up the user or the delegation token, and responds with the
 * challenge. An unknown user gets a challenge too. */
static enum err challenge_scram_client(struct sasl_server *s, struct slice token, const struct sasl_world *w,
                                       struct sasl_result *out)
{
    struct scram_credential c;
    uint8_t random[SCRAM_NONCE];

    s->scram = (struct scram){.arena = s->arena, .digest = scram_digest(s->mechanism)};
    if (scram_parse_client_first(&s->scram, token, &s->user) != E_OK)
        return E_SASL_AUTHENTICATION_FAILED;
    if (s->scram.by_token) {
        s->unknown = !w->delegation_token || !w->delegation_token(w->arg, s->user, &s->delegated);
        s->delegated.owner = arena_copy(s->arena, s->delegated.owner);
    } else {
        s->unknown = !w->scram(w->arg, s->mechanism, s->user, &c);
    }
    if (s->unknown || s->scram.by_token) /* A delegation token has no stored salt. */
        credential_invent(s, s->user, &c);
    w->random(w->arg, random, sizeof(random));
    out->token = scram_challenge(&s->scram, &c, random);
    return E_OK;
}

/* Handles the client's final message, which has the proof. A client with a delegation token logs in as the
 * token's owner. */
static enum err verify_scram_proof(struct sasl_server *s, struct slice token, struct sasl_result *out)
{
    if (has_delegation_token(s))
        scram_set_token(&s->scram, slice_of(s->delegated.hmac, sizeof(s->delegated.hmac)));
    out->user = s->user;
    if (scram_verify(&s->scram, token, &out->token) != E_OK || s->unknown)
        return E_SASL_AUTHENTICATION_FAILED;
    out->done = true;
    if (s->scram.by_token)
        out->user = s->delegated.owner;
    return E_OK;
}

static enum err process_scram_message(struct sasl_server *s, struct slice token, const struct sasl_world *w,
                                      struct sasl_result *out)
{
    if (token.len > SCRAM_MESSAGE_MAX)
        return E_SASL_AUTHENTICATION_FAILED;
    if (s->step++ == 0)
        return challenge_scram_client(s, token, w, out);
    return verify_scram_proof(s, token, out);
}

/* ---- OAUTHBEARER (RFC 7628): n,a=USER,\1auth=Bearer TOKEN\1\1 ---- */

static struct slice extract_bearer_token(struct slice message)
{
    static const char begin[] = "\1auth=Bearer ";
    const uint8_t *at = memmem(message.p, message.len, begin, sizeof(begin) - 1);

    if (!at)
        return SLICE_NULL;
    at += sizeof(begin) - 1;

    struct slice rest = slice_of(at, message.len - (size_t)(at - message.p));
    struct slice token;

    slice_cut(&rest, 1, &token);
    return rest.p ? token : SLICE_NULL; /* The byte 1 must end the token. */
}

/* A refused token doesn't fail the login at once. RFC 7628 has the server send an error as a token, which the
 * client acknowledges. */
static enum err process_oauth_message(struct sasl_server *s, struct slice token, const struct sasl_world *w,
                                      struct sasl_result *out)
{
    struct jwt jwt;

    if (s->step++ > 0) { /* the client acknowledges that its token was refused */
        out->why = s->why;
        return E_SASL_AUTHENTICATION_FAILED;
    }
    if (!jwt_check(s->rules->tokens, w->keys, extract_bearer_token(token), w->now_ms, s->arena, &jwt,
                   &s->why)) {
        out->token = SLICE("{\"status\":\"invalid_token\"}");
        return E_OK;
    }
    out->done = true;
    out->user = jwt.user;
    out->expires_ms = jwt.expires_ms;
    return E_OK;
}

/* ---- GSSAPI ---- */

static enum err process_kerberos_token(struct sasl_server *s, struct slice token, const struct sasl_world *w,
                                       struct sasl_result *out)
{
    struct gssapi_result result;
    struct bytes user;
    enum err err = gssapi_step(s->gssapi, w->io, token, &result);

    out->token = result.token;
    out->detail = result.why;
    if (err || !result.done)
        return err;
    bytes_init(&user, s->arena->heap);
    out->done = kerberos_rules_apply(s->rules->principals, result.principal, result.realm, &user);
    out->user = arena_copy(s->arena, bytes_slice(&user));
    bytes_drop(&user);
    if (out->done)
        return E_OK;
    out->detail = arena_printf(s->arena, "no rule of sasl.kerberos.principal.to.local.rules matches %.*s",
                               STR(result.principal));
    return E_SASL_AUTHENTICATION_FAILED;
}

bool sasl_server_is_slow(const struct sasl_server *s)
{
    return s->mechanism == SASL_GSSAPI || s->mechanism == SASL_OAUTHBEARER || has_delegation_token(s);
}

enum err sasl_server_step(struct sasl_server *s, struct slice token, const struct sasl_world *w,
                          struct sasl_result *out)
{
    *out = (struct sasl_result){.token = SLICE("")};
    if (s->mechanism == SASL_GSSAPI)
        return process_kerberos_token(s, token, w, out);
    if (s->mechanism == SASL_OAUTHBEARER)
        return process_oauth_message(s, token, w, out);
    if (s->mechanism == SASL_PLAIN)
        return verify_plain_login(s, token, out);
    return process_scram_message(s, token, w, out);
}

/* ---- The client's side ---- */

/* Returns a zero byte, the user, a zero byte, and the password. The authorization id in front is empty. */
static struct slice build_plain_token(const struct sasl_client *c)
{
    const size_t user = strlen(c->login->user);
    const size_t password = strlen(c->login->password);
    struct slice out = slice_of(arena_alloc(c->arena, user + password + 2), user + password + 2);

    memcpy(out.p + 1, c->login->user, user);
    memcpy(out.p + user + 2, c->login->password, password);
    return out;
}

enum err sasl_client_step(struct sasl_client *c, struct slice token, const uint8_t *random, struct slice *out,
                          bool *done)
{
    int step = c->step++;

    *out = SLICE_NULL;
    *done = false;
    if (c->gssapi) {
        struct gssapi_result result;
        enum err err = gssapi_step(c->gssapi, c->io, token, &result);

        c->why = result.why;
        *out = result.token;
        *done = result.done;
        return err;
    }
    if (c->login->mechanism == SASL_PLAIN) {
        if (step == 0)
            *out = build_plain_token(c);
        *done = step > 0;
        return E_OK;
    }
    if (c->login->mechanism == SASL_OAUTHBEARER) {
        *done = step > 0 && token.len == 0;
        if (step == 0)
            *out = SLICE(arena_printf(c->arena, "n,,\1auth=Bearer %s\1\1", c->login->token));
        else if (!*done)
            *out = SLICE("\1"); /* the token was refused; the server's next response has the reason */
        return E_OK;
    }
    if (step == 0) {
        c->scram = (struct scram){
            .arena = c->arena, .by_token = c->login->by_token, .digest = scram_digest(c->login->mechanism)};
        *out = scram_begin(&c->scram, SLICE(c->login->user), random);
        return E_OK;
    }
    c->why = "the server couldn't prove that it knows this user";
    if (step == 1)
        return scram_prove(&c->scram, token, SLICE(c->login->password), out);
    *done = true;
    return scram_check_server(&c->scram, token);
}
