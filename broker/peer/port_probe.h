/* Finds out whether another node's port refuses connections, which shows that the node's process is dead
 * while its machine is up. If the port accepts the connection, the probe closes the connection at once. A
 * host name may lead to an address that the node has left. So if the node was last seen at another address
 * (net/seen_addresses.h), the port must refuse there too.
 * Loop:    call the functions on the control loop. The callback `done` runs there, and never inside a
 *          function of this header. The connection lives on the loop given to port_prober_open().
 * Memory:  the caller keeps its struct port_probe until `done`, which may free the struct.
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
    bool refused; /* the result: true if the machine responds, and nothing listens on the port */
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
/* Sets the event loop on which the probes open their connections. Call it before the first probe. */
void port_prober_open(struct port_prober *k, struct net_loop *net);
void port_prober_start(struct port_prober *k, struct port_probe *one);
/* Starts no more probes, and completes `call` when the running probes have ended, which is soon. Call it only
 * once. */
void port_prober_stop(struct port_prober *k, struct msg *call);
void port_prober_drop(struct port_prober *k);
