#include "broker/request/http_login.h"
#include "broker/request/http_port.h"
#include "broker/request/refusal_events.h"
#include "metadata/acl.h"
#include "metadata/image.h"

static const struct {
    enum sasl_mechanism mechanism;
    int8_t stored_as;
    enum digest digest;
} scrams[] = {{SASL_SCRAM_SHA_512, SCRAM_SHA_512, DIGEST_SHA512},
              {SASL_SCRAM_SHA_256, SCRAM_SHA_256, DIGEST_SHA256}};
enum { SCRAMS = sizeof(scrams) / sizeof(scrams[0]) };

/* The login of one HTTP request. */
struct login {
    struct http_port *port;
    struct http_request *request;
    http_login_done done;
    struct login_turn at_gate; /* the turn lasts through the delay of a refusal */
    struct principal user;
    struct http_credentials given;
    struct scram_credential credentials[SCRAMS];
    struct cached_login cached;
    struct listener_security *security; /* a reference, while the pool works */
    bool is_valid;
    const char *why;
    struct pool_job job;
    int64_t refuse_at;
    struct timer refusal;
};

/* ---- passwords ---- */

/* Copies a credential for the pool. In place of a missing credential, returns one that takes as long to check
 * and that no password matches. So the response time doesn't show which users exist. */
static struct scram_credential copy_credential(const struct image_scram *s, struct arena *a)
{
    if (!s || s->scram.iterations <= 0)
        return (struct scram_credential){.salt = SLICE("the salt of nobody"),
                                         .iterations = SCRAM_ITERATIONS_MIN};
    return (struct scram_credential){.salt = arena_copy(a, s->scram.salt),
                                     .stored_key = arena_copy(a, s->scram.stored_key),
                                     .iterations = s->scram.iterations};
}

/* Copies the user's current credentials into `l`, and returns true if the same password was accepted before.
 * A cached login counts only while the credentials stay the same, so it needn't expire. */
static bool find_in_cache(struct login *l)
{
    const struct http_logins *all = l->port->logins;
    const struct sasl_rules *rules = l->port->security->sasl;
    const struct image *image = all->net->image;
    struct bytes stored = {.heap = l->request->arena.heap};

    if (l->given.token.p)
        return false;
    l->is_valid =
        sasl_is_enabled(rules, SASL_PLAIN) && sasl_is_plain_password(rules, l->user.name, l->given.password);
    bytes_printf(&stored, "%d", l->is_valid);
    for (int i = 0; i < SCRAMS; i++) {
        const bool has_users = image && sasl_is_enabled(rules, scrams[i].mechanism);
        struct scram_credential *c = &l->credentials[i];

        *c = copy_credential(has_users ? image_scram(image, l->user.name, scrams[i].stored_as) : NULL,
                             &l->request->arena);
        bytes_add(&stored, c->stored_key.p, c->stored_key.len);
    }

    const bool is_cached = login_cache_find(&all->gate.cache, l->request, &l->given, bytes_slice(&stored),
                                            loop_now(all->net->loop), &l->cached);

    bytes_drop(&stored);
    return is_cached;
}

/* Runs in the pool, because stretching a password takes milliseconds. */
static void check_password(struct pool_job *job)
{
    struct login *l = container_of(job, struct login, job);

    for (int i = 0; i < SCRAMS && !l->is_valid; i++) {
        const struct scram_credential *c = &l->credentials[i];
        const enum digest d = scrams[i].digest;
        uint8_t stretched[DIGEST_MAX], stored_key[DIGEST_MAX], server_key[DIGEST_MAX];

        password_stretch(d, l->given.password, c->salt, c->iterations, stretched);
        scram_keys_make(d, slice_of(stretched, digest_len(d)), stored_key, server_key);
        l->is_valid = secret_eq(c->stored_key, slice_of(stored_key, digest_len(d)));
    }
}

/* ---- tokens ---- */

static void check_token(struct pool_job *job)
{
    struct login *l = container_of(job, struct login, job);
    const struct listener_security *s = l->security;
    struct jwt jwt;

    l->why = "OAUTHBEARER isn't enabled";
    l->is_valid = sasl_is_enabled(s->sasl, SASL_OAUTHBEARER) &&
                  jwt_check(sasl_token_rules(s->sasl), token_keys_newest(s->keys), l->given.token,
                            io_wall_ms(l->port->net->node->io), &l->request->arena, &jwt, &l->why);
    l->user.name = l->is_valid ? jwt.user : SLICE("");
}

/* ---- a login ---- */

static void refuse_login(struct timer *timer)
{
    struct login *l = container_of(timer, struct login, refusal);
    struct http_logins *all = l->port->logins;
    struct http_request *r = l->request;

    login_gate_leave(&l->at_gate, false);
    tell_failed_login(&(struct failed_login){.net = all->net,
                                             .log = &all->log,
                                             .peer = &r->peer,
                                             .listener = all->listener,
                                             .mechanism = "HTTP",
                                             .why = l->why,
                                             .user = l->given.token.p ? SLICE_NULL : l->user.name,
                                             .claimed_at = l->port->security->sasl});
    if (l->given.token.p)
        http_respond_text(r, 401, arena_printf(&r->arena, "The token is refused: %s\n", l->why));
    else if (all->net->image)
        http_respond_text(r, 401, "The name or the password is wrong.\n");
    else
        http_respond_text(r, 503, "This node is starting, and doesn't know its users yet.\n");
}

static void accept_login(struct login *l)
{
    login_gate_leave(&l->at_gate, true);
    l->done(l->request, &l->user);
}

static void on_checked(struct msg *call)
{
    struct login *l = container_of(call, struct login, job.call);

    listener_security_unref(l->security);
    if (l->is_valid && !l->given.token.p)
        login_cache_add(&l->port->logins->gate.cache, &l->cached);
    if (l->is_valid)
        accept_login(l);
    else
        timer_set(l->port->net->loop, &l->refusal, l->refuse_at);
}

/* The login's turn has come. A refusal is sent a fixed time after this moment, however long the check
 * takes. */
static void begin_check(struct http_turn *turn)
{
    struct login *l = container_of(turn, struct login, at_gate.turn);
    struct loop *loop = l->port->net->loop;

    if (find_in_cache(l)) { /* an earlier request had the same password */
        accept_login(l);
        return;
    }
    l->security = listener_security_ref(l->port->security);
    l->refuse_at = loop_now(loop) + l->security->refusal_delay_ns;
    pool_call(loop, &l->port->logins->queue, &l->job, l->given.token.p ? check_token : check_password,
              on_checked);
}

void http_login(struct http_request *r, enum http_login_ways ways, http_login_done done)
{
    struct login *l = arena_alloc(&r->arena, sizeof(*l));

    *l = (struct login){.port = r->arg,
                        .request = r,
                        .done = done,
                        .at_gate.turn = {.request = r, .begin = begin_check},
                        .user.type = SLICE("User"),
                        .cached.expires = INT64_MAX,
                        .why = "the credentials are invalid",
                        .refusal.fire = refuse_login};

    const bool accepts_tokens = ways == LOGIN_BY_PASSWORD_OR_TOKEN;
    bool has_credentials = http_read_credentials(r, &l->given);

    if (l->given.token.p && !accepts_tokens)
        has_credentials = false;
    l->user.name = l->given.user;
    if (!has_credentials)
        http_respond_text(r, 401, "Log in with the name and the password of a user of this cluster.\n");
    else
        login_gate_enter(&l->port->logins->gate, &l->at_gate, &l->given);
}

struct http_logins *http_logins_new(struct net_loop *net, const char *listener, int conns_max)
{
    struct http_logins *all = heap_alloc(net->node->heap, sizeof(*all));

    *all = (struct http_logins){
        .net = net, .listener = listener, .log = {.io = net->node->io, .loop = net->loop}};
    pool_queue_init(&all->queue, net->node->pool, 1);
    login_gate_init(&all->gate, net->node->io, net->loop, conns_max);
    return all;
}

void http_logins_drop(struct http_logins *all)
{
    if (!all)
        return;
    client_log_flush(&all->log);
    login_gate_drop(&all->gate);
    heap_free(all->net->node->heap, all);
}
