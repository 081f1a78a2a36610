/* Listeners and connection limits, all on the acceptor's loop.
 *
 *  1. A new connection is closed at once if its IP address has too many connections, or if the listener's
 *     queue is full.
 *  2. It waits in the listener's queue while max.connections are in use or connections arrive faster than
 *     allowed.
 *  3. Then it goes to the serving loop with the fewest connections.
 *  4. When it has closed, that loop notifies the acceptor's loop, which accepts the next one.
 *
 * The controller listener has separate limits, so that clients can't use up what the quorum needs. Its
 * connections are counted separately for each limit. They begin on the acceptor's loop, and may take a
 * sixteenth of the file descriptors. While its connections arrive too fast, that listener counts as full.
 *
 * Other nodes connect to the controller listener and, if there are several brokers, to the inter-broker
 * listener. When one of these is full, a new connection doesn't wait. It is accepted on trial (nodes.c), and
 * never counts for the connection limits. The same goes for a listener on which super users can log in. */
#include "broker/request/internal.h"
#include "broker/security/quotas.h"

/* A connection that proves to be a node's frees its trial slot without a message, so the acceptor polls. */
enum { TRIAL_POLL_NS = 10 * NS_PER_MS };

/* ---- Rates ---- */

static void rate_init(struct rate *r, int32_t per_second)
{
    *r = (struct rate){.per_second = per_second, .next = INT64_MIN};
}

/* Returns the time at which the next connection is allowed. */
static int64_t rate_due(const struct rate *r, int64_t now)
{
    return max(r->next, now);
}

static void count_against_rate(struct rate *r, int64_t now)
{
    if (r->per_second == INT32_MAX)
        return;
    if (r->next < now - NS_PER_S)
        r->next = now - NS_PER_S; /* an unused allowance lasts for a second */
    r->next += NS_PER_S / max(r->per_second, 1);
}

/* ---- Counts ---- */

static struct slice ip_key(const uint8_t *ip)
{
    return slice_of(ip, sizeof(((struct addr *)0)->ip));
}

static int32_t max_conns_for_ip(const struct net_limits *l, const struct addr *peer)
{
    for (int i = 0; i < l->n_per_ip; i++)
        if (memcmp(l->per_ip[i].ip, peer->ip, sizeof(peer->ip)) == 0)
            return l->per_ip[i].max;
    return l->per_ip_max;
}

/* Counts one more connection of the address. Returns false if the address has reached its limit. */
static bool ip_count_add(const struct net_listener *listener, const struct addr *peer)
{
    struct net_shared *s = listener->shared;
    struct ip_count *count = map_get(&s->ips[listener->early], ip_key(peer->ip));

    if ((count ? count->n : 0) >= max_conns_for_ip(&s->limits, peer))
        return false;
    if (!count) {
        count = heap_alloc(s->heap, sizeof(*count));
        memcpy(count->ip, peer->ip, sizeof(count->ip));
        (void)map_put(&s->ips[listener->early], ip_key(count->ip), count);
    }
    count->n++;
    return true;
}

static void ip_count_remove(const struct net_listener *listener, const struct addr *peer)
{
    struct map *ips = &listener->shared->ips[listener->early];
    struct ip_count *count = map_get(ips, ip_key(peer->ip));

    ASSERT(count && count->n > 0);
    if (--count->n == 0) {
        (void)map_remove(ips, ip_key(peer->ip));
        heap_free(listener->shared->heap, count);
    }
}

/* ---- Accepting ---- */

static void on_refused_open(struct sock *sock)
{
    (void)sock;
}

static struct slice refused_get_buffer(struct sock *sock)
{
    (void)sock;
    return SLICE_NULL;
}

static void on_refused_received(struct sock *sock, size_t len)
{
    (void)sock;
    ASSERT(len == 0);
}

static void on_refused_closed(struct sock *sock, enum err why)
{
    struct conn *c = container_of(sock, struct conn, stream.sock);

    (void)why;
    heap_free(c->net_listener->shared->heap, c);
}

static const struct sock_ops refused_ops = {.open = on_refused_open,
                                            .get_buffer = refused_get_buffer,
                                            .received = on_refused_received,
                                            .closed = on_refused_closed};

static void refuse_connection(struct conn *c, const char *why)
{
    struct net_shared *s = c->net_listener->shared;

    TRACE_CLIENT(s->acceptor, &c->peer, net_refused, why);
    sock_adopt(s->loop, &c->stream.sock, &refused_ops, c->ticket);
    sock_close(&c->stream.sock);
    sock_close(&c->stream.sock); /* the second call closes at once */
}

static bool is_full(const struct net_listener *listener, int64_t now)
{
    const struct net_shared *s = listener->shared;

    if (listener->n_conns >= listener->connections_max)
        return true;
    if (listener->early)
        return rate_due(&listener->rate, now) > now;
    return s->n_conns >= s->limits.connections_max;
}

/* Returns true if a full listener takes another connection on trial (nodes.c). It takes twice as many as the
 * loops have slots for, so that the loops can choose which ones to close. */
static bool admits_on_trial(const struct net_listener *listener)
{
    const struct net_shared *s = listener->shared;
    const struct image *image = s->acceptor->owner->image;
    bool has_nodes = listener->early || (listener->between_brokers && image && image->brokers.count > 1);
    bool has_super_users = listener->security && s->node->authorizer;

    if (!has_nodes && !has_super_users)
        return false;
    const int loops = listener->early ? 1 : s->n_targets;

    return atomic_load(&listener->n_on_trial) < 2 * TRIAL_SLOTS * loops;
}

/* Returns when the listener's next waiting connection may be admitted. Returns INT64_MAX if it must wait
 * until another connection has closed, or until the node serves clients. */
static int64_t admission_due(const struct net_listener *listener, int64_t now)
{
    const struct net_shared *s = listener->shared;

    if (is_full(listener, now) && !admits_on_trial(listener))
        return listener->early ? now + TRIAL_POLL_NS : INT64_MAX;
    if (listener->early)
        return now;
    if (s->n_targets == 0)
        return INT64_MAX;
    return max(rate_due(&listener->rate, now), rate_due(&s->rate, now));
}

static struct net *choose_net_loop(const struct conn *c)
{
    const struct net_shared *s = c->net_listener->shared;
    int best = 0;

    if (c->net_listener->early)
        return s->acceptor;
    for (int i = 1; i < s->n_targets; i++)
        if (s->targets[i]->n_admitted < s->targets[best]->n_admitted)
            best = i;
    return s->targets[best];
}

static void adjust_conn_counts(const struct conn *c, int n)
{
    struct net_listener *listener = c->net_listener;

    if (c->on_trial)
        atomic_fetch_add(&listener->n_on_trial, n);
    if (c->beyond_limits)
        return;
    listener->n_conns += n;
    if (!listener->early)
        listener->shared->n_conns += n;
}

/* Counts a connection against the limits and rates, and hands it to the loop that will serve it. */
static void admit_connection(struct conn *c)
{
    struct net_shared *s = c->net_listener->shared;
    int64_t now = loop_now(s->loop);

    c->beyond_limits = c->on_trial = is_full(c->net_listener, now);
    if (rate_due(&c->net_listener->rate, now) == now)
        count_against_rate(&c->net_listener->rate, now);
    if (!c->net_listener->early)
        count_against_rate(&s->rate, now);
    c->connections_max = s->limits.connections_max;
    adjust_conn_counts(c, 1);
    c->net = choose_net_loop(c);
    c->net->n_admitted++;
    c->security = listener_security_ref(c->net_listener->security);
    loop_post(c->net->loop, &c->msg, conn_adopt);
}

/* Accepts waiting connections and sets the timer for the next one that only a rate limit delays. */
static void admit_waiting(struct net_shared *s)
{
    if (s->n_net_listeners == 0)
        return; /* limits and loops may be set before the listeners open */
    const int64_t now = loop_now(s->loop);
    int64_t next = INT64_MAX;

    timer_stop(&s->again);
    for (int i = 0; i < s->n_net_listeners; i++) {
        struct net_listener *listener = &s->net_listeners[i];
        int64_t due = INT64_MAX;

        while (!list_empty(&listener->waiting)) {
            due = admission_due(listener, now);
            if (due > now)
                break;
            struct conn *c = container_of(listener->waiting.next, struct conn, link);

            list_remove(&c->link);
            listener->n_waiting--;
            admit_connection(c);
        }
        if (!list_empty(&listener->waiting) && due < next)
            next = due;
    }
    if (next < INT64_MAX)
        timer_set(s->loop, &s->again, next);
}

static void on_admission_timer(struct timer *timer)
{
    admit_waiting(container_of(timer, struct net_shared, again));
}

/* Checks the quota connection_creation_rate of an address. The controller listener has no such limit. */
static bool opens_too_fast(const struct net_listener *listener, const struct addr *peer)
{
    const struct net_shared *s = listener->shared;
    const struct image *image = s->acceptor->owner->image;

    return !listener->early && image && s->node->quotas &&
           quotas_charge_connection(s->node->quotas, image, peer->ip, loop_now(s->loop)) > 0;
}

static void on_connection_arrived(struct listener *l, int ticket, const struct addr *peer)
{
    struct net_listener *listener = container_of(l, struct net_listener, listener);
    struct net_shared *s = listener->shared;
    struct conn *c = heap_alloc(s->heap, sizeof(*c));

    c->net_listener = listener;
    c->peer = *peer;
    c->arrived_at = loop_now(s->loop);
    c->ticket = ticket;
    list_init(&c->link);
    if (listener->n_waiting >= s->limits.backlog) {
        refuse_connection(c, "too many connections wait to be accepted");
        return;
    }
    if (opens_too_fast(listener, peer)) {
        refuse_connection(c, "its address has reached its quota connection_creation_rate");
        return;
    }
    if (!ip_count_add(listener, peer)) {
        refuse_connection(c, "its address has reached max.connections.per.ip");
        return;
    }
    list_add(&listener->waiting, &c->link);
    listener->n_waiting++;
    admit_waiting(s);
}

void listener_conn_closed(struct msg *msg)
{
    struct conn *c = container_of(msg, struct conn, msg);
    struct net_listener *listener = c->net_listener;
    struct net_shared *s = listener->shared;

    c->net->n_admitted--;
    adjust_conn_counts(c, -1);
    ip_count_remove(listener, &c->peer);
    heap_free(s->heap, c);
    admit_waiting(s);
}

/* ---- Opening, changing, closing ---- */

static enum err net_listener_open(struct net_shared *s, struct net_listener *listener,
                                  struct listener_open *v)
{
    const struct listener_limit limit = s->limits.listeners[listener - s->net_listeners];
    enum err err;

    *listener =
        (struct net_listener){.shared = s, .config = v->config, .serve = v->serve, .security = v->security};
    v->security = NULL;
    listener->between_brokers = v->between_brokers;
    listener->cluster = v->cluster;
    listener->early = v->config && v->config->controller;
    listener->connections_max = limit.connections_max;
    listener->listener.arrived = on_connection_arrived;
    listener->listener.send_bytes = v->send_bytes;
    listener->listener.receive_bytes = v->receive_bytes;
    rate_init(&listener->rate, limit.creation_rate);
    list_init(&listener->waiting);
    err = sock_listen(s->loop, &listener->listener, &v->at);
    listener->open = !err;
    if (err)
        listener_security_unref(listener->security);
    else if (listener->security && listener->security->keys)
        listener->keys = key_fetch_start(s->acceptor, listener->security->keys, listener->config->name);
    return err;
}

static void net_listener_close(struct net_listener *listener)
{
    if (!listener->open)
        return;
    listener->open = false;
    while (!list_empty(&listener->waiting)) {
        struct conn *c = list_first(&listener->waiting, struct conn, link);

        list_remove(&c->link);
        listener->n_waiting--;
        ip_count_remove(listener, &c->peer);
        heap_free(listener->shared->heap, c); /* the listener refuses its ticket */
    }
    key_fetch_stop(listener->keys);
    listener->keys = NULL;
    listener_close(&listener->listener);
}

enum err listeners_add(struct net_shared *s, struct net_loop *acceptor, struct listener_open *v)
{
    enum err err;

    ASSERT(s->n_net_listeners < NET_LISTENERS_MAX);
    s->loop = acceptor->loop;
    s->acceptor = acceptor->net;
    if (!s->net_listeners)
        s->net_listeners = heap_array(s->heap, *s->net_listeners, NET_LISTENERS_MAX);
    err = net_listener_open(s, &s->net_listeners[s->n_net_listeners], v);
    if (!err)
        s->n_net_listeners++;
    return err;
}

void listeners_close(struct net_shared *s)
{
    for (int i = 0; i < s->n_net_listeners; i++)
        net_listener_close(&s->net_listeners[i]);
    timer_stop(&s->again);
}

void listeners_set_net_loops(struct net_shared *s, struct net_loop *const *v, int n)
{
    struct net **targets = heap_array(s->heap, struct net *, n);

    atomic_store(&s->serves, true);
    for (int i = 0; i < n; i++)
        targets[i] = v[i]->net;
    heap_free(s->heap, s->targets);
    s->targets = targets;
    s->n_targets = n;
    admit_waiting(s);
}

bool listener_tls(const struct net_shared *s, int i, const char **name, const struct tls_context **tls)
{
    if (i >= s->n_net_listeners)
        return false;
    *name = s->net_listeners[i].config->name;
    *tls = s->net_listeners[i].security ? s->net_listeners[i].security->tls : NULL;
    return true;
}

bool listener_connections(const struct net_shared *s, int i, const char **name, int *n)
{
    if (i >= s->n_net_listeners)
        return false;
    *name = s->net_listeners[i].config->name;
    *n = s->net_listeners[i].n_conns;
    return true;
}

void listener_security_set(struct net_shared *s, const struct config_listener *l,
                           struct listener_security *to)
{
    for (int i = 0; i < s->n_net_listeners; i++) {
        struct net_listener *listener = &s->net_listeners[i];
        struct listener_security *old = listener->security;

        if (listener->config != l)
            continue;
        listener->keys = key_fetch_renew(s->acceptor, listener->keys, &to->keys, l->name);
        listener->security = to;
        to = old; /* released below */
    }
    listener_security_unref(to);
}

void net_limits_set(struct net_shared *s, const struct net_limits *limits)
{
    s->limits.connections_max = limits->connections_max;
    s->limits.per_ip_max = limits->per_ip_max;
    s->limits.per_ip = limits->per_ip;
    s->limits.n_per_ip = limits->n_per_ip;
    if (limits->creation_rate != s->limits.creation_rate)
        rate_init(&s->rate, limits->creation_rate);
    s->limits.creation_rate = limits->creation_rate;
    for (int i = 0; i < s->n_net_listeners; i++) {
        s->net_listeners[i].connections_max = limits->listeners[i].connections_max;
        if (limits->listeners[i].creation_rate != s->limits.listeners[i].creation_rate)
            rate_init(&s->net_listeners[i].rate, limits->listeners[i].creation_rate);
    }
    memcpy(s->limits.listeners, limits->listeners, sizeof(s->limits.listeners));
    admit_waiting(s);
}

const struct handler *net_handler(const struct net_shared *s, int16_t api_key)
{
    return s->find_handler(api_key);
}

struct net_shared *net_shared_new(struct node *n, const struct net_limits *limits, handler_lookup find)
{
    struct net_shared *s = heap_alloc(n->heap, sizeof(*s));
    uint64_t seed;

    s->find_handler = find;
    s->node = n;
    s->io = n->io;
    s->heap = n->heap;
    s->limits = *limits;
    s->again.fire = on_admission_timer;
    rate_init(&s->rate, limits->creation_rate);
    io_random(n->io, &seed, sizeof(seed));
    for (int i = 0; i < 2; i++)
        map_init(&s->ips[i], n->heap, seed);
    budgets_init(&s->budgets, limits->queued_bytes_max, seed);
    return s;
}

void net_shared_drop(struct net_shared *s)
{
    ASSERT(s->n_conns == 0 && net_budget_used(s) == 0);
    for (int i = 0; i < s->n_net_listeners; i++)
        listener_security_unref(s->net_listeners[i].security);
    for (int i = 0; i < 2; i++)
        map_drop(&s->ips[i]);
    heap_free(s->heap, s->net_listeners);
    heap_free(s->heap, s->targets);
    heap_free(s->heap, s);
}

int64_t net_budget_used(const struct net_shared *s)
{
    return budgets_used(&s->budgets);
}

struct net_memory net_memory(const struct net_shared *s)
{
    return (struct net_memory){.request_max = budget_request_max(&s->budgets.clients),
                               .waited_at = atomic_load(&s->waited_at),
                               .exceeded_at = atomic_load(&s->exceeded_at)};
}
