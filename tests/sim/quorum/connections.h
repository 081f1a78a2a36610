/* The connections between the voters of a simulated quorum. Each node has a listener, and sends on its own connection to each other
 * node. A frame has: u32 length of the body, u8 kind, u8 sender, 2 zeros, the sender's directory id, the body.
 *
 * Loop:   its own NET loop. Call qnet_send() from the control loop, where `received` and `dead` run.
 * Order:  one node's frames arrive in order or not at all: when it opens a new connection, the rest of the old one is dropped.
 * Memory: the node's heap. The two loops share counters, which is safe because the simulator has one thread. */
#pragma once
#include "proto/uuid.h"
#include "tests/sim/sim.h"

enum { QNET_VOTERS = 8 };
enum { QNET_HELLO = 0 }; /* the kind of a connection's first frame, like RaftHello between real controllers */
struct qnet;

struct qlink {
    struct qnet *net;
    int to;
    struct sock sock;
    struct timer again;
    bool dialled, open, lost; /* lost: it was open, and is being reconnected for the first time */
    size_t waiting;           /* unsent bytes */
    uint8_t spare[8];         /* a read buffer that never receives anything */
};

struct qnet {
    struct sim *sim;
    struct io *io;
    int node, n;
    struct uuid directory;
    struct loop *control, *loop;
    struct listener listener;
    struct qlink links[QNET_VOTERS]; /* by node */
    struct list peers;               /* incoming connections */
    struct msg start;
    bool stopping;
    void (*received)(void *arg, int from, const struct uuid *directory, int kind, struct slice body);
    void (*dead)(void *arg, int node);
    void *arg;
};

void qnet_start(struct qnet *net); /* first fill in sim, io, node, n, control and the callbacks */
/* Sends head and body as one frame. false: there is no connection, or too much is queued on it. */
bool qnet_send(struct qnet *net, int to, int kind, struct slice head, struct slice body);
void qnet_stop(struct qnet *net, struct msg *gone); /* returns `gone` to the control loop */
