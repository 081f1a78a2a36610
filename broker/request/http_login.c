#include "broker/request/http_login.h"
#include "base/text.h"
#include "metadata/acl.h"
#include "metadata/image.h"

static const struct {
    enum sasl_mechanism mechanism;
    int8_t stored_as;
    enum digest digest;
} scrams[] = {{SASL_SCRAM_SHA_512, SCRAM_SHA_512, DIGEST_SHA512},
              {SASL_SCRAM_SHA_256, SCRAM_SHA_256, DIGEST_SHA256}};
enum { SCRAMS = sizeof(scrams) / sizeof(scrams[0]) };

struct login {
    struct http_logins *all;
    struct http_request *request;
    http_login_done done;
    struct principal user;
    struct slice password;
    struct scram_credential credentials[SCRAMS];
    bool is_valid;
    struct pool_job job;
    int64_t refuse_at;
    struct timer refusal;
};

static bool read_name_and_password(struct login *l)
{
    struct slice encoded = http_header(l->request, "Authorization"), scheme;

    if (!slice_cut(&encoded, ' ', &scheme) || !slice_is_caseless(scheme, "Basic") || encoded.len == 0)
        return false;
    l->password = base64_read(&l->request->arena, slice_trim(encoded));
    return slice_cut(&l->password, ':', &l->user.name) && l->password.len > 0;
}

/* In place of a missing credential it returns one that takes as long to check, and that no password matches. */
static struct scram_credential copy_credential(const struct image_scram *s, struct arena *a)
{
    if (!s || s->scram.iterations <= 0)
        return (struct scram_credential){.salt = SLICE("the salt of nobody"),
                                         .iterations = SCRAM_ITERATIONS_MIN};
    return (struct scram_credential){.salt = arena_copy(a, s->scram.salt),
                                     .stored_key = arena_copy(a, s->scram.stored_key),
                                     .iterations = s->scram.iterations};
}

static void check_password(struct pool_job *job)
{
    struct login *l = container_of(job, struct login, job);

    for (int i = 0; i < SCRAMS && !l->is_valid; i++) {
        const struct scram_credential *c = &l->credentials[i];
        const enum digest d = scrams[i].digest;
        uint8_t stretched[DIGEST_MAX], stored_key[DIGEST_MAX], server_key[DIGEST_MAX];

        password_stretch(d, l->password, c->salt, c->iterations, stretched);
        scram_keys_make(d, slice_of(stretched, digest_len(d)), stored_key, server_key);
        l->is_valid = secret_eq(c->stored_key, slice_of(stored_key, digest_len(d)));
    }
}

static void refuse_login(struct timer *timer)
{
    struct login *l = container_of(timer, struct login, refusal);
    char name[CLIENT_NAME_MAX];

    TRACE_LIMITED(&l->all->log, &l->request->peer, net_refused_login, l->all->listener,
                  client_name_text(name, l->user.name), "HTTP", "the credentials are invalid");
    if (l->all->net->image)
        http_respond_text(l->request, 401, "The name or the password is wrong.\n");
    else
        http_respond_text(l->request, 503, "This node is starting, and doesn't know its users yet.\n");
}

static void on_password_checked(struct msg *call)
{
    struct login *l = container_of(call, struct login, job.call);

    if (l->is_valid)
        l->done(l->request, &l->user);
    else
        timer_set(l->all->net->loop, &l->refusal, l->refuse_at);
}

void http_login(struct http_logins *all, const struct listener_security *security, struct http_request *r,
                http_login_done done)
{
    const struct net_loop *net = all->net;
    struct login *l = arena_alloc(&r->arena, sizeof(*l));

    *l = (struct login){.all = all,
                        .request = r,
                        .done = done,
                        .user.type = SLICE("User"),
                        .refuse_at = loop_now(net->loop) + security->refusal_delay_ns,
                        .refusal.fire = refuse_login};
    if (!read_name_and_password(l)) {
        http_respond_text(r, 401, "Log in with the name and the password of a user of this cluster.\n");
        return;
    }
    l->is_valid = sasl_is_enabled(security->sasl, SASL_PLAIN) &&
                  sasl_is_plain_password(security->sasl, l->user.name, l->password);
    for (int i = 0; i < SCRAMS; i++) {
        const bool has_users = net->image && sasl_is_enabled(security->sasl, scrams[i].mechanism);

        l->credentials[i] = copy_credential(
            has_users ? image_scram(net->image, l->user.name, scrams[i].stored_as) : NULL, &r->arena);
    }
    pool_call(net->loop, &all->queue, &l->job, check_password, on_password_checked);
}

struct http_logins *http_logins_new(struct net_loop *net, const char *listener)
{
    struct http_logins *all = heap_alloc(net->node->heap, sizeof(*all));

    *all = (struct http_logins){
        .net = net, .listener = listener, .log = {.io = net->node->io, .loop = net->loop}};
    pool_queue_init(&all->queue, net->node->pool, 1);
    return all;
}

void http_logins_drop(struct http_logins *all)
{
    if (!all)
        return;
    client_log_flush(&all->log);
    heap_free(all->net->node->heap, all);
}
