/* Checks a caller's password by logging in to the cluster with it. A cluster may know one user by SCRAM and
 * another by PLAIN, so a login tries one mechanism after the other. */
#include "sql/server/logins.h"
#include "base/check.h"
#include "base/text/utf8.h"
#include "net/client/client_security.h"
#include "proto/schema/Metadata.h"

enum { REFUSAL_MS = 500 };
enum { CHOSEN_BROKER_MS = 2000 }; /* After this time, a login turns from the chosen broker to all brokers. */
enum { GATE_CONNS = 512 }; /* The port's other connections are for the requests that wait for a worker. */

static const enum sasl_mechanism mechanisms[] = {SASL_SCRAM_SHA_512, SASL_SCRAM_SHA_256, SASL_PLAIN};

struct sql_logins {
    struct client_options own;
    int n_mechanisms;
    struct login_gate gate;
    char *chosen_broker; /* NULL if there is none */
};

struct login {
    struct sql_logins *all;
    struct login_turn at_gate; /* is held through the delay of a refusal too, which slows a guesser down */
    void (*done)(struct http_request *r, const char *principal);
    struct http_credentials given;
    /* cached.hint is the index of the mechanism to try. The cache keeps it, so that the brokers log no failed
     * login the next time. */
    struct cached_login cached;
    int tries;
    bool is_refused;          /* A broker has refused the last try, as opposed to not responding. */
    bool has_given_up_chosen; /* The chosen broker has failed this login, which now asks all brokers. */
    bool asks_chosen;         /* The current try asks only the chosen broker. */
    struct client *client;
    struct client_call call;
    struct timer refusal;
    int64_t refuse_at;
};

/* Refuses a password with a NUL, which SASL can't carry, and a name that isn't printable, because it becomes
 * part of messages. */
static bool is_usable_password(const struct http_credentials *c)
{
    return c->password.p && !memchr(c->password.p, 0, c->password.len) && c->user.len > 0 &&
           utf8_printable_len(c->user) == c->user.len;
}

static void accept_login(struct login *l)
{
    struct http_request *r = l->at_gate.turn.request;

    login_gate_leave(&l->at_gate, true);
    l->done(r, arena_printf(&r->arena, "User:%.*s", STR(l->given.user)));
}

static void refuse_login(struct timer *timer)
{
    struct login *l = container_of(timer, struct login, refusal);

    login_gate_leave(&l->at_gate, false);
    if (l->is_refused)
        http_respond_text(l->at_gate.turn.request, 401, "The name or the password is wrong.");
    else
        http_respond_text(l->at_gate.turn.request, 503,
                          "The password can't be checked, because the cluster doesn't respond.");
}

static void try_mechanism(struct login *l);

/* Ends one try: accepts the login, tries other brokers or the next mechanism, or sends the refusal after its
 * delay. */
static void on_client_closed(void *login)
{
    struct login *l = login;

    if (l->call.err == E_OK) {
        l->cached.expires = loop_now(l->all->own.net) + SQL_LOGIN_CACHE_MS * NS_PER_MS;
        login_cache_add(&l->all->gate.cache, &l->cached);
        accept_login(l);
    } else if (l->asks_chosen && !l->is_refused) {
        l->has_given_up_chosen = true;
        sql_logins_choose_broker(l->all, NULL);
        try_mechanism(l);
    } else if (l->is_refused && ++l->tries < l->all->n_mechanisms) {
        l->cached.hint = (l->cached.hint + 1) % l->all->n_mechanisms;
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

/* Logs in with the caller's password, and asks for the metadata of no topics. That request needs no
 * permission, so it succeeds exactly if the login does. */
static void try_mechanism(struct login *l)
{
    struct arena *a = &l->at_gate.turn.request->arena;
    struct MetadataRequest *in = proto_new(&MetadataRequest_type, a, 1);
    struct client_options options = l->all->own;

    l->asks_chosen = l->all->chosen_broker && !l->has_given_up_chosen;
    if (l->asks_chosen) {
        options.bootstrap = l->all->chosen_broker;
        options.timeout_ns = CHOSEN_BROKER_MS * NS_PER_MS;
    }
    options.ready = NULL;
    options.security = client_security_for_user(options.security, mechanisms[l->cached.hint], l->given.user,
                                                l->given.password);
    ASSERT(client_new(&options, &l->client) == E_OK); /* The addresses have been parsed before. */
    client_security_unref(options.security);
    in->topics.n = 0;
    client_call_init(&l->call, API_Metadata, client_any(), in, a);
    l->call.done = on_response;
    client_send(l->client, &l->call);
}

static void begin_check(struct http_turn *turn)
{
    struct login *l = container_of(turn, struct login, at_gate.turn);
    const int64_t now = loop_now(l->all->own.net);

    if (login_cache_find(&l->all->gate.cache, turn->request, &l->given, SLICE(""), now, &l->cached)) {
        accept_login(l);
        return;
    }
    l->refuse_at = now + REFUSAL_MS * NS_PER_MS;
    try_mechanism(l);
}

void sql_log_in(struct sql_logins *all, struct http_request *r,
                void (*done)(struct http_request *r, const char *principal))
{
    struct login *l = arena_alloc(&r->arena, sizeof(*l));

    *l = (struct login){.all = all,
                        .at_gate.turn = {.request = r, .begin = begin_check},
                        .done = done,
                        .refusal.fire = refuse_login};
    if (http_read_credentials(r, &l->given) && is_usable_password(&l->given))
        login_gate_enter(&all->gate, &l->at_gate, &l->given);
    else
        http_respond_text(r, 401, "Log in with the name and the password of a user of this cluster.");
}

/* PLAIN sends the password itself. So without TLS, PLAIN is tried only if the server's own password travels
 * in the same way. */
struct sql_logins *sql_logins_new(const struct client_options *own)
{
    struct sql_logins *all = heap_alloc(io_heap(own->io), sizeof(*all));
    const bool skips_plain =
        !client_security_tls(own->security) && client_security_login(own->security)->mechanism != SASL_PLAIN;

    all->own = *own;
    all->n_mechanisms = (int)(sizeof(mechanisms) / sizeof(mechanisms[0])) - skips_plain;
    login_gate_init(&all->gate, own->io, own->net, GATE_CONNS);
    return all;
}

void sql_logins_choose_broker(struct sql_logins *all, const char *address)
{
    struct heap *heap = io_heap(all->own.io);
    struct slice host;
    uint16_t port;
    const bool is_usable = address && client_parse_address(SLICE(address), &host, &port);

    heap_free(heap, all->chosen_broker);
    all->chosen_broker = is_usable ? heap_str(heap, SLICE(address)) : NULL;
}

void sql_logins_stop(struct sql_logins *all)
{
    login_gate_stop(&all->gate);
}

void sql_logins_drop(struct sql_logins *all)
{
    login_gate_drop(&all->gate);
    heap_free(io_heap(all->own.io), all->chosen_broker);
    heap_free(io_heap(all->own.io), all);
}
