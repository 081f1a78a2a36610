/* Reloads changed certificates, keys and tokens while the node runs. The reader, which is a DISK loop, checks the files every
 * CHECK_NS, and at once when a setting changes. New connections use the new certificates; existing ones keep the old.
 * If the new certificates can't be used, the old ones stay in use and a warning says why. */
#include "broker/net/listener_security.h"
#include "broker/server/server_internal.h"

#define CHECK_NS (30 * NS_PER_S)

struct renewal {
    struct msg msg;
    struct server *server;
    const struct config_listener *listener;
    struct listener_security *security;
};

/* On the acceptor's loop. */
static void listener_renew(struct msg *msg)
{
    struct renewal *r = container_of(msg, struct renewal, msg);

    listener_security_set(r->server->node.net_shared, r->listener, r->security);
    heap_free(r->server->node.heap, r);
}

static void forward_renewal_to_acceptor(struct msg *msg)
{
    struct renewal *r = container_of(msg, struct renewal, msg);

    if (r->server->phase == STOPPING) {
        listener_security_unref(r->security);
        heap_free(r->server->node.heap, r);
        return;
    }
    loop_post(r->server->node.net[ACCEPTOR_LOOP]->loop, &r->msg, listener_renew);
}

static void reload_listener_if_changed(struct server *s, int i)
{
    const struct config_listener *l = s->listeners[i].config;
    struct listener_security *changed;
    uint8_t digest[DIGEST_MAX];
    struct renewal *r;
    char why[400];

    if (strcmp(l->protocol, "PLAINTEXT") == 0)
        return;
    listener_security_digest(s->node.io, s->certificates_config, l->name, NULL, digest);
    if (memcmp(digest, s->certificates[i], sizeof(digest)) == 0)
        return;
    memcpy(s->certificates[i], digest, sizeof(digest));
    if (!s->certificates_known)
        return;
    if (listener_security_new(s->node.io, s->certificates_config, l, why, sizeof(why), &changed)) {
        TRACE(s->node.io, net_certificates_bad, l->name, why);
        return;
    }
    TRACE(s->node.io, net_certificates_new, l->name);
    r = heap_alloc(s->node.heap, sizeof(*r));
    *r = (struct renewal){.server = s, .listener = l, .security = changed};
    loop_post(s->control_loop, &r->msg, forward_renewal_to_acceptor);
}

/* Reloads the credentials for this node's own connections to brokers or controllers if they have changed. The node may have no such
 * listener itself. */
static void reload_peer_credentials_if_changed(struct server *s, enum dial_to to)
{
    const struct config_peers *peers = dial_peer_settings(&s->node, to);
    uint8_t digest[DIGEST_MAX];

    if (strcmp(peers->protocol, "PLAINTEXT") == 0)
        return;
    listener_security_digest(s->node.io, s->certificates_config, peers->listener ? peers->listener : "",
                             "sasl.oauthbearer.token.endpoint.url", digest);
    if (s->certificates_known && memcmp(digest, s->peer_certificates[to], sizeof(digest)) != 0)
        dial_renew_credentials(&s->node, s->certificates_config, to);
    memcpy(s->peer_certificates[to], digest, sizeof(digest));
}

static void check_all_certificates(struct timer *timer)
{
    struct server *s = container_of(timer, struct server, certificates_tick);

    for (int i = 0; i < s->n_listeners; i++)
        reload_listener_if_changed(s, i);
    reload_peer_credentials_if_changed(s, DIAL_BROKERS);
    reload_peer_credentials_if_changed(s, DIAL_CONTROLLERS);
    s->certificates_known = true;
    timer_set(s->node.reader, timer, loop_now(s->node.reader) + CHECK_NS);
}

void certificates_on_config(struct server *s, const struct config *config)
{
    s->certificates_config = config;
    s->certificates_tick.fire = check_all_certificates;
    if (!s->certificates_known)
        list_init(&s->certificates_tick.link);
    check_all_certificates(&s->certificates_tick);
}
