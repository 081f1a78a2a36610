#include "broker/peer/port_probe.h"
#include "base/call.h"
#include "base/check.h"
#include "net/seen_addresses.h"

struct port_prober {
    struct node *node;
    struct loop *control;
    int n_running;
    struct msg *stopped;
    struct msg close;
    /* Only the NET loop uses the remaining fields. */
    struct loop *net;
    struct pool_queue *dialing;
    struct list open_probes;
    bool closing;
};

/* ---- the result, on the control loop ---- */

static void finish_stop_if_idle(struct port_prober *k)
{
    if (k->stopped && k->n_running == 0)
        loop_return(k->stopped);
}

static void on_probe_finished(struct msg *msg)
{
    struct port_probe *probe = container_of(msg, struct port_probe, msg);
    struct port_prober *k = probe->prober;

    k->n_running--;
    probe->done(probe); /* the caller may free it */
    finish_stop_if_idle(k);
}

/* ---- on the NET loop ---- */

static struct slice socket_buffer(struct sock *s)
{
    (void)s;
    return SLICE_NULL;
}

static void socket_received(struct sock *s, size_t len)
{
    (void)s;
    (void)len;
    ASSERT(false); /* socket_buffer() offers no buffer, so nothing is ever read */
}

/* The second call closes the socket at once, without waiting for the other side. */
static void socket_close(struct sock *s)
{
    sock_close(s);
    sock_close(s);
}

static void dial_address(struct port_probe *probe);

/* Ends the probe. But if the host name's address has refused, and the node was last seen at another address,
 * the probe tries that address too. */
static void on_socket_closed(struct sock *s, enum err why)
{
    struct port_probe *probe = container_of(s, struct port_probe, sock);
    const struct port_prober *k = probe->prober;

    probe->refused = why == E_REFUSED;
    timer_stop(&probe->timer);
    list_remove(&probe->link);
    const bool may_have_moved = probe->refused && !k->closing && host_may_move(SLICE(probe->host));
    const struct addr tried = probe->at;

    /* If the last seen address refuses too, it is the tried one in the next call, and the probe ends. */
    if (may_have_moved && seen_addresses_find_other(k->node->seen_addresses, probe->node, loop_now(k->net),
                                                    &tried, 1, probe->at.ip))
        dial_address(probe);
    else
        loop_return(&probe->msg);
}

static void on_timeout(struct timer *timer)
{
    socket_close(&container_of(timer, struct port_probe, timer)->sock);
}

static const struct sock_ops ops = {.open = socket_close,
                                    .get_buffer = socket_buffer,
                                    .received = socket_received,
                                    .closed = on_socket_closed};

static void dial_address(struct port_probe *probe)
{
    struct port_prober *k = probe->prober;

    list_add(&k->open_probes, &probe->link);
    probe->timer.fire = on_timeout;
    timer_set(k->net, &probe->timer, loop_now(k->net) + probe->timeout_ms * NS_PER_MS);
    sock_dial(k->net, &probe->sock, &ops, &probe->at);
}

static void dial_resolved_address(struct lookup *l)
{
    struct port_probe *probe = container_of(l, struct port_probe, lookup);

    if (probe->prober->closing || l->n == 0)
        loop_return(&probe->msg);
    else
        dial_address(probe);
}

static void start_host_lookup(struct msg *msg)
{
    struct port_probe *probe = container_of(msg, struct port_probe, msg);
    struct port_prober *k = probe->prober;

    probe->lookup = (struct lookup){.io = k->node->io,
                                    .host = probe->host,
                                    .port = probe->port,
                                    .v = &probe->at,
                                    .max = 1,
                                    .done = dial_resolved_address};
    host_lookup_start(k->net, k->dialing, &probe->lookup);
}

static void on_all_probes_closed(struct msg *msg)
{
    struct port_prober *k = container_of(msg, struct port_prober, close);

    k->n_running--;
    finish_stop_if_idle(k);
}

static void close_all_probes(struct msg *msg)
{
    struct port_prober *k = container_of(msg, struct port_prober, close);

    k->closing = true;
    list_each_safe (it, &k->open_probes)
        socket_close(&container_of(it, struct port_probe, link)->sock);
    loop_return(msg);
}

/* ---- on the control loop ---- */

void port_prober_start(struct port_prober *k, struct port_probe *probe)
{
    ASSERT(k->net && !k->stopped);
    probe->prober = k;
    probe->refused = false;
    k->n_running++;
    loop_call(k->control, k->net, &probe->msg, start_host_lookup, on_probe_finished);
}

void port_prober_stop(struct port_prober *k, struct msg *call)
{
    ASSERT(!k->stopped);
    k->stopped = call;
    if (k->net) {
        k->n_running++;
        loop_call(k->control, k->net, &k->close, close_all_probes, on_all_probes_closed);
    }
    finish_stop_if_idle(k);
}

struct port_prober *port_prober_new(struct node *node, struct loop *control)
{
    struct port_prober *k = heap_alloc(node->heap, sizeof(*k));

    k->node = node;
    k->control = control;
    list_init(&k->open_probes);
    return k;
}

void port_prober_open(struct port_prober *k, struct net_loop *net)
{
    k->net = net->loop;
    k->dialing = &net->dialing;
}

void port_prober_drop(struct port_prober *k)
{
    ASSERT(k->n_running == 0);
    heap_free(k->node->heap, k);
}
