/* Finds out whether a port refuses connections, because no process listens on it. If the port accepts the
 * connection, the probe closes it at once. A host name may lead to an address that the node has left, so if the node was last seen
 * elsewhere (net/seen_addresses.h), the port must refuse there too.
 * Loop:    called on the control loop; `done` runs there, never inside a call. The connection lives on a NET
 *          loop.
 * Memory:  the caller keeps its struct port_probe until `done`, which may free it.
 * Timeout: `timeout_ms`, but the lookup of a host name may take longer. */
#pragma once
#include "broker/node/node.h"

struct port_prober;

struct port_probe {
    int32_t node;
    const char *host;
    uint16_t port;
    int64_t timeout_ms;
    void (*done)(struct port_probe *k);
    bool refused; /* the result: the machine responds, and nothing listens on the port */
    /* private */
    struct port_prober *prober;
    struct msg msg;
    struct list link;
    struct timer timer;
    struct sock sock;
    struct lookup lookup;
    struct addr at;
};

struct port_prober *port_prober_new(struct node *node, struct loop *control);
void port_prober_open(struct port_prober *k, struct net_loop *net); /* call it before the first probe */
void port_prober_start(struct port_prober *k, struct port_probe *one);
/* Starts no more probes; those in progress end soon. Then `call` is returned. Call it once. */
void port_prober_stop(struct port_prober *k, struct msg *call);
void port_prober_drop(struct port_prober *k);
