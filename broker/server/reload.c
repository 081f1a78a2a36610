/* Applies changed certificates, keys, tokens and connection limits while the node runs. A check begins every
 * CHECK_NS, and at once when a setting changes. One check runs at a time:
 *
 *   control: start_check() ──► pool: read_changes() ──► control ──► acceptor: apply_changes() ──► control: end_check()
 *
 * New connections use the new certificates; existing ones keep the old. If the new certificates can't be
 * used, the old ones stay in use and a warning says why. The old ones also stay if the node could connect to
 * itself with them, as it would to another node, and can't with the new ones. */
#include "broker/peer/security_trial.h"
#include "broker/request/listener_security.h"
#include "broker/server/server_internal.h"

#define CHECK_NS (30 * NS_PER_S)

struct reloader {
    struct server *server;
    struct image_slot slot;
    struct pool_queue queue;
    struct timer tick;
    bool settings_changed; /* since the last check began */
    struct msg *awaited;   /* the call of reloader_await() */

    /* The check in progress. */
    struct published *held; /* the settings that the check uses; NULL if no check is running */
    struct pool_job job;
    bool has_limits;
    struct net_limits limits;
    /* Or NULL if unchanged. */
    struct listener_security *renewed[LISTENERS_MAX], *renewed_http[HTTP_LISTENERS];

    /* Digests of settings and files, as the last check found them. */
    bool has_digests;
    uint8_t listeners[LISTENERS_MAX][DIGEST_MAX], http[HTTP_LISTENERS][DIGEST_MAX];
    struct peer_credentials {
        uint8_t digest[DIGEST_MAX];
        bool connected; /* the node has connected to itself with the credentials in use */
        /* The new credentials have failed that trial. Each check tries them again, because a certificate may
         * not be valid yet. */
        bool refused;
    } peers[2]; /* for each enum dial_to */
};

/* ---- in the pool ---- */

/* Updates the digest of a listener's settings and files. Returns true if they have changed since the last
 * check, or for the first check, if they differ from those that the node has started with. */
static bool update_digest(struct reloader *r, const char *listener, uint8_t *last)
{
    uint8_t digest[DIGEST_MAX];

    if (!r->has_digests)
        listener_security_digest(r->server->node.io, r->server->options.config, listener, last);
    listener_security_digest(r->server->node.io, r->held->config, listener, digest);
    const bool changed = memcmp(digest, last, DIGEST_MAX) != 0;

    memcpy(last, digest, DIGEST_MAX);
    return changed;
}

/* Returns a listener's new certificates and mechanisms, or NULL if the listener stays as it is. A listener
 * for nodes also stays as it is while the node's own new credentials for that listener are refused. */
static struct listener_security *read_listener_if_changed(struct reloader *r, const struct config_listener *l,
                                                          uint8_t *digest)
{
    struct io *io = r->server->node.io;
    struct listener_security *renewed;
    char why[400];

    for (enum dial_to to = DIAL_BROKERS; to <= DIAL_CONTROLLERS; to++)
        if (r->peers[to].refused && strcmp(l->name, dial_peer_settings(&r->server->node, to)->listener) == 0)
            return NULL;
    if (strcmp(l->protocol, "PLAINTEXT") == 0 || !update_digest(r, l->name, digest))
        return NULL;
    if (listener_security_new(io, r->held->config, l, why, sizeof(why), &renewed)) {
        TRACE(io, net_certificates_bad, l->name, why);
        return NULL;
    }
    TRACE(io, net_certificates_new, l->name);
    return renewed;
}

/* Renews the credentials for this node's own connections to brokers or controllers. The node may have no such
 * listener itself. */
static void renew_peer_credentials_if_changed(struct reloader *r, enum dial_to to)
{
    struct node *node = &r->server->node;
    const struct config_peers *peers = dial_peer_settings(node, to);
    struct peer_credentials *p = &r->peers[to];
    char why[400];

    if (strcmp(peers->protocol, "PLAINTEXT") == 0)
        return;
    if (!r->has_digests)
        p->connected = security_connects_to_itself(node, r->server->options.config, to, why, sizeof(why));
    if (!update_digest(r, peers->listener ? peers->listener : "", p->digest) && !p->refused)
        return;
    const bool connects = security_connects_to_itself(node, r->held->config, to, why, sizeof(why));

    p->refused = p->connected && !connects;
    p->connected |= connects;
    if (p->refused)
        TRACE(node->io, net_certificates_bad, peers->listener, why);
    else
        dial_renew_credentials(node, r->held->config, to);
}

static void read_changes(struct pool_job *job)
{
    struct reloader *r = container_of(job, struct reloader, job);
    struct server *s = r->server;

    renew_peer_credentials_if_changed(r, DIAL_BROKERS);
    renew_peer_credentials_if_changed(r, DIAL_CONTROLLERS);
    for (int i = 0; i < s->n_listeners; i++)
        r->renewed[i] = read_listener_if_changed(r, s->listeners[i].config, r->listeners[i]);
    for (enum http_listener i = 0; i < HTTP_LISTENERS; i++) {
        const struct config_listener l = config_http_listener(s->node.config, i);

        r->renewed_http[i] = read_listener_if_changed(r, &l, r->http[i]);
    }
    r->has_digests = true;
    if (r->has_limits) /* the limits may have host names, which are resolved here */
        net_limits_from_config(s->node.io, s->node.heap, r->held->config, &r->limits);
}

/* ---- on the acceptor's loop ---- */

/* Puts into use what the check has found. The previous limits are left in r->limits, and end_check() frees
 * them. */
static void apply_changes(struct msg *call)
{
    struct reloader *r = container_of(call, struct reloader, job.call);
    struct server *s = r->server;

    for (int i = 0; i < s->n_listeners; i++) {
        struct listener_open *l = &s->listeners[i];

        if (r->renewed[i] && l->security) { /* the listener isn't open yet */
            listener_security_unref(l->security);
            l->security = r->renewed[i];
        } else if (r->renewed[i]) {
            listener_security_set(s->node.net_shared, l->config, r->renewed[i]);
        }
        r->renewed[i] = NULL;
    }
    if (r->has_limits) {
        struct net_limits previous = s->limits;

        net_limits_set(s->node.net_shared, &r->limits);
        s->limits = r->limits;
        r->limits = previous;
    }
    loop_return(call);
}

/* ---- on the control loop ---- */

static void start_check(struct reloader *r);

static void renew_http_port(const struct server *s, struct http_port *port, struct listener_security *renewed)
{
    if (renewed && port && s->phase != STOPPING)
        http_port_renew_security(port, renewed);
    else
        listener_security_unref(renewed);
}

/* Renews the HTTP ports, frees what the check has left, and schedules the next check. */
static void end_check(struct msg *call)
{
    struct reloader *r = container_of(call, struct reloader, job.call);
    struct server *s = r->server;

    for (int i = 0; i < s->n_listeners; i++) /* these are unused only if the node is stopping */
        listener_security_unref(r->renewed[i]);
    renew_http_port(s, monitor_http_port(s->node.monitor), r->renewed_http[HTTP_METRICS]);
    renew_http_port(s, registry_http_port(s->node.registry_port), r->renewed_http[HTTP_REGISTRY]);
    if (r->has_limits)
        heap_free(s->node.heap, (void *)r->limits.per_ip);
    slot_release(&r->slot, r->held);
    r->held = NULL;
    if (r->settings_changed)
        start_check(r);
    else if (s->phase != STOPPING)
        timer_set(s->control_loop, &r->tick, loop_now(s->control_loop) + CHECK_NS);
    if (r->awaited)
        reloader_await(r, r->awaited);
}

static void on_changes_read(struct msg *call)
{
    struct server *s = container_of(call, struct reloader, job.call)->server;

    if (s->phase == STOPPING) /* the acceptor's loop may have ended */
        end_check(call);
    else
        loop_call(s->control_loop, s->node.net[ACCEPTOR_LOOP]->loop, call, apply_changes, end_check);
}

static void start_check(struct reloader *r)
{
    if (r->held || r->server->phase == STOPPING)
        return;
    r->held = slot_hold(&r->slot);
    r->has_limits = r->settings_changed;
    r->settings_changed = false;
    pool_call(r->server->control_loop, &r->queue, &r->job, read_changes, on_changes_read);
}

static void on_tick(struct timer *timer)
{
    start_check(container_of(timer, struct reloader, tick));
}

static void on_new_image(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct reloader *r = container_of(slot, struct reloader, slot);

    const struct config *before = old ? old->config : r->server->options.config;

    r->settings_changed |= now->config != before;
    if (r->settings_changed || !old)
        start_check(r);
}

struct reloader *reloader_start(struct server *s)
{
    struct reloader *r = heap_alloc(s->node.heap, sizeof(*r));

    r->server = s;
    r->tick.fire = on_tick;
    pool_queue_init(&r->queue, s->node.pool, 1);
    control_add_image_slot(s->node.control, &r->slot, s->control_loop, false, on_new_image);
    return r;
}

void reloader_await(struct reloader *r, struct msg *call)
{
    r->awaited = r->held ? call : NULL;
    if (!r->held)
        loop_return(call);
}

void reloader_stop(struct reloader *r, struct msg *call)
{
    timer_stop(&r->tick);
    reloader_await(r, call);
}
