#include "broker/security/authentication.h"
#include "base/check.h"

enum { AGAIN_MS = 1000 }; /* a client may re-authenticate at most once in this time, as in Kafka */

struct auth_exchange {
    struct arena arena;
    struct sasl_server server;
    enum err err; /* the error of the last step */
    struct sasl_result result;
};

void auth_exchange_drop(struct auth_exchange *x, struct heap *h)
{
    if (!x)
        return;
    gssapi_drop(x->server.gssapi);
    arena_drop(&x->arena);
    heap_free(h, x);
}

static void exchange_drop(struct authentication *a, struct heap *h)
{
    auth_exchange_drop(a->exchange, h);
    a->exchange = NULL;
}

void authentication_free_finished_exchange(struct authentication *a, struct heap *h)
{
    if (a->state != AUTH_TOKENS)
        exchange_drop(a, h);
}

void authentication_begin(struct authentication *a, bool sasl)
{
    *a = (struct authentication){.state = sasl ? AUTH_HELLO : AUTH_READY};
}

void authentication_drop(struct authentication *a, struct heap *h)
{
    exchange_drop(a, h);
    heap_free(h, a->name.p);
    a->name = SLICE_NULL;
}

bool authentication_allows(const struct authentication *a, enum auth_request what, int64_t now_ns)
{
    bool ended = a->ends_ns && now_ns > a->ends_ns;

    switch (a->state) {
    case AUTH_READY:
        return !ended || what == AUTH_HANDSHAKE;
    case AUTH_HELLO:
        return what == AUTH_VERSIONS || what == AUTH_HANDSHAKE;
    case AUTH_TOKENS: /* during a re-authentication, the old session goes on until its end */
        return what == AUTH_TOKEN || (a->again && !ended && what == AUTH_OTHER);
    case AUTH_FAILED:
        break;
    }
    return false;
}

enum err authentication_handshake(struct authentication *a, const struct sasl_rules *rules, struct heap *h,
                                  struct slice mechanism, bool bare, int64_t now_ns)
{
    const bool again = a->state == AUTH_READY;
    enum sasl_mechanism m;

    if (!rules || a->state == AUTH_TOKENS || a->state == AUTH_FAILED)
        return E_ILLEGAL_SASL_STATE;
    /* Only a session that has an end can be renewed. */
    if (again && (!a->ends_ns || now_ns - a->begun_ns < AGAIN_MS * NS_PER_MS))
        return E_ILLEGAL_SASL_STATE;
    if (!sasl_find(mechanism, &m) || !sasl_is_enabled(rules, m))
        return E_UNSUPPORTED_SASL_MECHANISM;
    if (again && m != a->mechanism)
        return E_UNSUPPORTED_SASL_MECHANISM;
    ASSERT(!a->exchange);
    a->exchange = heap_alloc(h, sizeof(*a->exchange));
    arena_init(&a->exchange->arena, h, SIZE_MAX);
    a->exchange->server = (struct sasl_server){.rules = rules, .mechanism = m, .arena = &a->exchange->arena};
    if (m == SASL_GSSAPI)
        a->exchange->server.gssapi = gssapi_new(h, sasl_kerberos(rules), NULL);
    a->state = AUTH_TOKENS;
    a->mechanism = m;
    a->bare = bare;
    a->again = again;
    a->begun_ns = now_ns;
    return E_OK;
}

size_t authentication_bytes(const struct authentication *a)
{
    return a->exchange ? a->exchange->arena.used : 0;
}

struct auth_exchange *authentication_lend_exchange(struct authentication *a)
{
    struct auth_exchange *x = a->exchange;

    if (a->state != AUTH_TOKENS || !sasl_server_is_slow(&x->server))
        return NULL;
    a->exchange = NULL;
    x->err = E_BUSY; /* stays if the pool cancels the job before the step has run */
    x->result = (struct sasl_result){.token = SLICE("")};
    return x;
}

bool authentication_is_lent(const struct authentication *a)
{
    return a->state == AUTH_TOKENS && !a->exchange;
}

void authentication_return_exchange(struct authentication *a, struct auth_exchange *x)
{
    ASSERT(authentication_is_lent(a));
    a->exchange = x;
}

void auth_exchange_step(struct auth_exchange *x, struct slice token, const struct sasl_world *w)
{
    x->err = sasl_server_step(&x->server, token, w, &x->result);
}

/* Begins the user's session, which ends after `max_ms`. If `max_ms` is 0, the session has no end. */
static void session_begin(struct authentication *a, struct heap *h, struct slice name, int64_t max_ms,
                          int64_t now_ns, struct auth_result *out)
{
    if (!a->name.p)
        a->name = heap_copy(h, name);
    max_ms = min(max_ms, SASL_SESSION_MS_MAX);
    out->lifetime_ms = max_ms;
    a->by_token = a->exchange->server.scram.by_token;
    a->ends_ns = max_ms ? now_ns + max_ms * NS_PER_MS : 0;
    a->state = AUTH_READY;
}

/* Checks at the end of an exchange that the credential is still valid. SCRAM reads the credential at the
 * client's first message, and a client that re-authenticates can hold back its second message. Meanwhile the
 * password may have changed, or the delegation token may have been expired. */
static enum err confirm_credential(const struct sasl_server *s, const struct sasl_world *w,
                                   struct sasl_result *result)
{
    struct delegation_token token;
    struct scram_credential c;
    bool is_valid = true;

    if (s->scram.by_token) {
        is_valid = w->delegation_token(w->arg, s->user, &token);
        result->expires_ms = is_valid ? token.expires_ms : 0;
    } else if (s->mechanism == SASL_SCRAM_SHA_256 || s->mechanism == SASL_SCRAM_SHA_512) {
        is_valid = w->scram(w->arg, s->mechanism, s->user, &c) &&
                   slice_eq(c.stored_key, s->scram.credential.stored_key);
    }
    if (is_valid)
        return E_OK;
    result->token = SLICE("");
    return E_SASL_AUTHENTICATION_FAILED;
}

/* Decides whether the user of a successful exchange gets a session. A refusal sets result->why. */
static enum err admit_user(const struct authentication *a, const struct sasl_world *w,
                           struct sasl_result *result)
{
    const enum err err = confirm_credential(&a->exchange->server, w, result);

    if (err)
        return err;
    if (a->again && !slice_eq(a->name, result->user)) {
        result->why = "Cannot change principals during re-authentication";
        return E_SASL_AUTHENTICATION_FAILED;
    }
    if (!w->refusal)
        return E_OK;
    result->why = w->refusal(w->arg, result->user);
    if (!result->why)
        return E_OK;
    result->token = SLICE("");
    return E_SASL_AUTHENTICATION_FAILED;
}

/* Returns how long the session may last: `max_ms`, or until the user's token expires if that is earlier. 0
 * means for ever. */
static int64_t session_length_ms(const struct sasl_result *result, int64_t now_ms, int64_t max_ms)
{
    if (!result->expires_ms)
        return max_ms;
    const int64_t left_ms = result->expires_ms - now_ms;

    if (max_ms && left_ms >= max_ms)
        return max_ms;
    return max(left_ms, 1);
}

enum err authentication_process_token(struct authentication *a, struct slice token,
                                      const struct sasl_world *w, struct heap *h, int64_t max_ms,
                                      int64_t now_ns, struct auth_result *out)
{
    *out = (struct auth_result){.token = SLICE("")};
    if (a->state != AUTH_TOKENS)
        return E_ILLEGAL_SASL_STATE;
    if (!sasl_server_is_slow(&a->exchange->server)) /* the pool has already run a slow step */
        auth_exchange_step(a->exchange, token, w);
    enum err err = a->exchange->err;
    struct sasl_result response = a->exchange->result;

    if (!err && response.done)
        err = admit_user(a, w, &response);
    out->token = response.token;
    if (err) {
        out->user = response.user.len ? response.user : a->exchange->server.user;
        a->state = AUTH_FAILED;
        out->why = response.why;
        out->detail = response.detail;
    } else if (response.done) {
        session_begin(a, h, response.user, session_length_ms(&response, w->now_ms, max_ms), now_ns, out);
    }
    return err;
}
