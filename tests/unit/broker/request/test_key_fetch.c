/* An OAUTHBEARER listener that fetches its verification keys from a URL, and a simulated server for these keys. */
#include "broker/request/key_fetch.h"
#include "tests/unit/broker/support/net_world.h"

#define KEYS                                                                                                 \
    "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","    \
    "\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\"}]}"

static const struct served {
    int status; /* 0: the server never responds */
    const char *body;
    bool endless, works;
} served[] = {
    {200, KEYS, false, true}, {200, "{}", false, false}, {404, KEYS, false, false},
    {200, KEYS, true, false}, {0, "", false, false},
};

struct key_server {
    const struct served *serves;
    int n_requests;
};

static int serve(void *arg, const char *url, struct slice *body)
{
    struct key_server *k = arg;

    CHECK(strstr(url, "http://node2:80/") == url);
    k->n_requests++;
    *body = slice_of(k->serves->body, k->serves->endless ? SIZE_MAX : strlen(k->serves->body));
    return k->serves->status;
}

/* An OAUTHBEARER listener opens before it has fetched the keys that verify tokens. A JWKS server that never responds, or responds
 * endlessly, neither delays the node's shutdown nor makes it use unlimited memory. */
TEST_EACH(key_fetch, a_listener_fetches_jwks_keys_in_the_background, served)
{
    struct key_server k = {.serves = row};
    struct net_world *w = net_world_make(1);
    const struct listener_security *s;

    w->properties = "listeners=SASL_PLAINTEXT://10.0.0.1:9092,CONTROLLER://:9093\n"
                    "sasl.enabled.mechanisms=OAUTHBEARER\n"
                    "sasl.oauthbearer.expected.issuer=us\nsasl.oauthbearer.expected.audience=kafka\n"
                    "sasl.oauthbearer.jwks.endpoint.url=http://node2:80/keys\n";
    sim_web_set(w->sim, serve, &k);
    net_world_start(w);
    s = w->shared->net_listeners[0].security;
    CHECK(!token_keys_newest(s->keys));
    net_world_run(w, 800);
    CHECK(k.n_requests > 0);
    CHECK_EQ(token_keys_newest(s->keys) != NULL, row->works);
    CHECK(heap_used(io_heap(w->io)) < w->heap_before + (1 << 20));
    net_world_drop(w);
}

#define SETTINGS                                                                                             \
    "listeners=SASL_PLAINTEXT://10.0.0.1:9092,CONTROLLER://:9093\nsasl.enabled.mechanisms=OAUTHBEARER\n"     \
    "sasl.oauthbearer.expected.issuer=us\nsasl.oauthbearer.expected.audience=kafka\n"                        \
    "sasl.oauthbearer.jwks.endpoint.url=http://node2:80/"

/* Applies changed settings, as after kafka-configs.sh. */
static void settings_change(struct loop *loop, void *arg)
{
    struct net_world *w = arg;
    const struct config_listener *l = w->shared->net_listeners[0].config;
    struct listener_security *changed;
    struct small_world settings;
    char why[300];

    (void)loop;
    CHECK_OK(
        listener_security_new(w->io, small_config(&settings, w->properties), l, why, sizeof(why), &changed));
    listener_security_set(w->shared, l, changed);
    heap_drop(settings.heap);
}

/* If the JWKS URL of an OAUTHBEARER listener changes, the listener fetches new keys at once. If its settings are reloaded with the same
 * URL, it keeps its keys. */
TEST(key_fetch, a_changed_jwks_url_takes_effect)
{
    struct key_server k = {.serves = &served[0]};
    struct net_world *w = net_world_make(1);
    const struct token_keys *first, *second;

    w->properties = SETTINGS "first\n";
    sim_web_set(w->sim, serve, &k);
    net_world_start(w);
    net_world_run(w, 800);
    first = w->shared->net_listeners[0].security->keys;
    CHECK(token_keys_newest(first) && k.n_requests == 1);
    CHECK(sim_call(w->sim, w->io, LOOP_NET, settings_change, w));
    CHECK(w->shared->net_listeners[0].security->keys == first);
    w->properties = SETTINGS "second\n";
    CHECK(sim_call(w->sim, w->io, LOOP_NET, settings_change, w));
    net_world_run(w, 800);
    second = w->shared->net_listeners[0].security->keys;
    CHECK(token_keys_newest(second) && k.n_requests == 2);
    net_world_drop(w);
}
