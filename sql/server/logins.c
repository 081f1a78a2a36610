/* A cluster may know one user by SCRAM and another by PLAIN, so a login tries one mechanism after the other. */
#include "sql/server/logins.h"
#include "base/check.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "net/client/client_security.h"
#include "net/http/queue.h"
#include "proto_gen.h"

enum { TURNS = 16, WAITING_MAX = 128, CACHED_MAX = 4096, KEY_BYTES = 32, REFUSAL_MS = 500 };

static const enum sasl_mechanism mechanisms[] = {SASL_SCRAM_SHA_512, SASL_SCRAM_SHA_256, SASL_PLAIN};

struct sql_logins {
    struct client_options own;
    int n_mechanisms;
    struct http_queue turns; /* of addresses */
    struct map cache;        /* the oldest first */
    uint8_t secret[KEY_BYTES];
};

struct cached {
    uint8_t key[KEY_BYTES];
    int64_t expires;
    int mechanism; /* is tried first the next time, so that the brokers log no failed login */
};

struct login {
    struct sql_logins *all;
    struct http_turn turn; /* it lasts through the delay of a refusal */
    void (*done)(struct http_request *r, const char *principal);
    struct slice user, password;
    struct cached entry;
    int tries;
    bool is_refused; /* by a broker, in the last try */
    struct client *client;
    struct client_call call;
    struct timer refusal;
    int64_t refuse_at;
};

/* The key has the client's address, so that the cache lets no other machine guess faster. */
static bool read_authorization(struct login *l)
{
    struct http_request *r = l->turn.request;
    struct slice rest = http_header(r, "Authorization"), scheme;
    uint8_t address_key[KEY_BYTES];

    if (!slice_cut(&rest, ' ', &scheme) || !slice_is_caseless(scheme, "Basic") || rest.len == 0)
        return false;
    l->password = base64_read(&r->arena, slice_trim(rest));
    if (l->password.len == 0 || memchr(l->password.p, 0, l->password.len))
        return false;
    hmac_make(DIGEST_SHA256, slice_of(l->all->secret, KEY_BYTES), slice_of(r->peer.ip, sizeof(r->peer.ip)),
              address_key);
    hmac_make(DIGEST_SHA256, slice_of(address_key, KEY_BYTES), l->password, l->entry.key);
    return slice_cut(&l->password, ':', &l->user) && l->user.len > 0 && l->password.len > 0 &&
           utf8_printable_len(l->user) == l->user.len;
}

/* ---- the cache ---- */

static bool find_in_cache(struct login *l)
{
    const struct cached *found = map_get(&l->all->cache, slice_of(l->entry.key, KEY_BYTES));

    if (found)
        l->entry = *found;
    return found && loop_now(l->all->own.net) < found->expires;
}

static void shrink_cache(struct map *cache, uint32_t max)
{
    for (uint32_t at = 0; cache->count > max;) {
        const struct cached *oldest = map_next(cache, &at);

        heap_free(cache->heap, map_remove(cache, slice_of(oldest->key, KEY_BYTES)));
    }
}

static void add_to_cache(struct login *l)
{
    struct map *cache = &l->all->cache;
    struct cached *entry = heap_alloc(cache->heap, sizeof(*entry));

    *entry = l->entry;
    entry->expires = loop_now(l->all->own.net) + SQL_LOGIN_CACHE_MS * NS_PER_MS;
    heap_free(cache->heap, map_put(cache, slice_of(entry->key, KEY_BYTES), entry));
    shrink_cache(cache, CACHED_MAX);
}

/* ---- a login ---- */

static void accept_login(struct login *l)
{
    struct http_request *r = l->turn.request;

    l->done(r, arena_printf(&r->arena, "User:%.*s", (int)l->user.len, l->user.p));
}

static void refuse_login(struct timer *timer)
{
    struct login *l = container_of(timer, struct login, refusal);

    http_turn_end(&l->turn);
    if (l->is_refused)
        http_respond_text(l->turn.request, 401, "The name or the password is wrong.");
    else
        http_respond_text(l->turn.request, 503,
                          "The password can't be checked, because the cluster doesn't respond.");
}

static void try_mechanism(struct login *l);

static void on_client_closed(void *login)
{
    struct login *l = login;

    if (l->call.err == E_OK) {
        add_to_cache(l);
        http_turn_end(&l->turn);
        accept_login(l);
    } else if (l->is_refused && ++l->tries < l->all->n_mechanisms) {
        l->entry.mechanism = (l->entry.mechanism + 1) % l->all->n_mechanisms;
        try_mechanism(l);
    } else {
        timer_set(l->all->own.net, &l->refusal, l->refuse_at);
    }
}

static void on_response(struct client_call *call)
{
    struct login *l = container_of(call, struct login, call);
    const enum connect_problem problem = call->connect_error ? call->connect_error->problem : CONNECT_FAILED;

    l->is_refused = problem == CONNECT_LOGIN_FAILED || problem == CONNECT_WRONG_MECHANISM;
    client_close(l->client, on_client_closed, l);
}

/* Every user may ask for the metadata of no topics, but only after its login. */
static void try_mechanism(struct login *l)
{
    struct arena *a = &l->turn.request->arena;
    struct MetadataRequest *in = proto_new(&MetadataRequest_type, a, 1);
    struct client_options options = l->all->own;

    options.ready = NULL;
    options.security =
        client_security_for_user(options.security, mechanisms[l->entry.mechanism], l->user, l->password);
    ASSERT(client_new(&options, &l->client) == E_OK); /* the server's own client has the same addresses */
    client_security_unref(options.security);
    in->topics.n = 0;
    client_call_init(&l->call, API_Metadata, client_any(), in, a);
    l->call.done = on_response;
    client_send(l->client, &l->call);
}

static void begin_check(struct http_turn *turn)
{
    struct login *l = container_of(turn, struct login, turn);

    if (find_in_cache(l)) {
        http_turn_end(turn);
        accept_login(l);
        return;
    }
    l->refuse_at = loop_now(l->all->own.net) + REFUSAL_MS * NS_PER_MS;
    try_mechanism(l);
}

/* A cached password takes a turn too. Otherwise a guesser would never have to wait for a refusal. */
void sql_log_in(struct sql_logins *all, struct http_request *r,
                void (*done)(struct http_request *r, const char *principal))
{
    struct login *l = arena_alloc(&r->arena, sizeof(*l));

    *l = (struct login){
        .all = all, .turn = {.request = r, .begin = begin_check}, .done = done, .refusal.fire = refuse_login};
    if (read_authorization(l))
        http_queue_add(&all->turns, slice_of(r->peer.ip, sizeof(r->peer.ip)), &l->turn);
    else
        http_respond_text(r, 401, "Log in with the name and the password of a user of this cluster.");
}

/* PLAIN sends the password itself. Without TLS it is tried only if the server's own password travels in the same way. */
struct sql_logins *sql_logins_new(const struct client_options *own)
{
    struct sql_logins *all = heap_alloc(io_heap(own->io), sizeof(*all));
    const bool skips_plain =
        !client_security_tls(own->security) && client_security_login(own->security)->mechanism != SASL_PLAIN;

    all->own = *own;
    all->n_mechanisms = (int)(sizeof(mechanisms) / sizeof(mechanisms[0])) - skips_plain;
    http_queue_init(&all->turns, own->io, own->net, TURNS, WAITING_MAX);
    map_init(&all->cache, io_heap(own->io), 0); /* no client knows its keys */
    io_random(own->io, all->secret, sizeof(all->secret));
    return all;
}

void sql_logins_stop(struct sql_logins *all)
{
    http_queue_stop(&all->turns);
}

void sql_logins_drop(struct sql_logins *all)
{
    http_queue_drop(&all->turns);
    shrink_cache(&all->cache, 0);
    map_drop(&all->cache);
    heap_free(io_heap(all->own.io), all);
}
