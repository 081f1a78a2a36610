/* Carries Raft messages between the controllers of a cluster. A *peer* is another controller. Each connection
 * begins with a RaftHello request, the *hello*, in which a controller says who it is. The connections live on
 * net[0], the event loop for traffic between the nodes' control planes.
 *
 *     control loop             net[0]                                        net[0]              control loop
 *     raft_transport_send ──► one connection per controller ───────────► api/nodes/raft_messages.c ──► ops.received
 *          ▲                  first RaftHello, then Raft messages             checks the hello          │
 *          └── the message no longer counts as waiting ◄───────── response ◄────────────────────────────┘
 *
 * Peers:   any controller of this cluster may connect. Its hello names the cluster, its node id and its
 *          metadata directory. This node connects to the voters, to the nodes in controller.quorum.voters,
 *          and to every controller that has connected here. It remembers at most RAFT_PEERS_MAX controllers,
 *          and forgets none until the process ends.
 * Address: a peer's address comes from controller.quorum.voters first, then from the peer's own hello, from
 *          its registration, and from what other controllers say. While a voter can't be reached, this node
 *          asks for that voter's address: it asks all connected controllers, and those in
 *          controller.quorum.bootstrap.servers. With cluster.nodes, the peer's own hello comes first.
 * Loop:    functions and callbacks run on the control loop. An incoming connection moves to net[0] with its
 *          hello, so one loop sees both directions of each peer.
 * Memory:  raft_transport_send() copies the bytes. At most RAFT_TRANSPORT_MESSAGES messages, with
 *          RAFT_TRANSPORT_BYTES bytes, wait for the responses of one peer. A peer responds once its control
 *          loop has taken the message.
 * Order:   messages to one peer arrive in order or not at all. Nothing is sent twice; the quorum repeats what
 *          it needs. ops.hello is called before any message of that peer is delivered.
 * Failure: a peer is reported as dead when its connections have ended and its port refuses new ones. A peer
 *          that is silent, is unreachable, or accepts connections is not reported as dead. */
#pragma once
#include "broker/node/node.h"
#include "broker/peer/channel.h"
#include "proto/schema/RaftHello.h"
#include "quorum/quorum.h"

enum { RAFT_TRANSPORT_BYTES = 4 << 20, RAFT_TRANSPORT_MESSAGES = 1024, RAFT_PEERS_MAX = 32 };

struct raft_transport;
struct request;

struct raft_transport_settings {
    struct uuid directory_id;          /* the id of this node's metadata directory */
    const struct config_voter *voters; /* from controller.quorum.voters; the array isn't copied */
    int n_voters;
};

struct raft_transport_ops {
    /* Called when the controller `node` has said in a RaftHello which metadata directory it uses. The
     * callback should pass its arguments on to quorum_note_directory(). */
    void (*hello)(void *arg, int32_t node, const struct uuid *directory_id);
    /* Delivers a Raft message from `node`. `bytes` is valid only during the call. Return false if the message
     * is malformed; the connection on which it came is then closed. */
    bool (*received)(void *arg, int32_t node, struct slice bytes);
    void (*dead)(void *arg, int32_t node);
    void (*alive)(void *arg, int32_t node); /* called when `node` has accepted this node's RaftHello */
    /* Called when a RaftHello request to `node` has failed. Pass the arguments on to
     * quorum_node_unreachable(). May be NULL. */
    void (*hello_failed)(void *arg, int32_t node, enum err why);
    void *arg;
};

/* Starts the transport, which begins to connect to the voters. The loop net[0], on which the connections
 * live, must be running. */
struct raft_transport *raft_transport_start(struct node *node, struct loop *control,
                                            const struct raft_transport_settings *settings,
                                            const struct raft_transport_ops *ops);
/* Sets the node ids of the quorum's newest list of voters. From now on, the transport connects to these
 * nodes. */
void raft_transport_set_voters(struct raft_transport *l, const int32_t *nodes, int n);
/* Stores an address that an administrator has given for the controller `node`. */
void raft_transport_set_address(struct raft_transport *l, int32_t node, struct slice host, uint16_t port);
/* A request for voter_check_start(), which checks a node before the quorum adds that node as a voter. Start
 * the check on the control loop. The struct and `host` must stay valid until `done`, which never runs inside
 * voter_check_start(). `done` gets:
 *
 *     E_OK                  the node listens at that address with that directory, in this cluster, and supports kraft_version
 *     E_REQUEST_TIMED_OUT   no response within timeout_ms: the port refuses, is silent, or there is no such host
 *     E_INVALID_REQUEST     another node, directory or cluster; not a controller; another kraft.version; a bad address
 *     E_NOT_CONTROLLER      the transport is stopping
 *
 * After an error, `why` explains the error in words. */
struct voter_check {
    int32_t node;
    struct uuid directory_id;
    struct slice host;
    uint16_t port;
    int kraft_version;
    int64_t timeout_ms;
    void (*done)(struct voter_check *v, enum err err);
    char why[QUORUM_WHY_MAX];
    /* private to the transport */
    struct raft_transport *transport;
    struct msg msg;
    struct node_call call;
    struct RaftHelloRequest hello;
    struct arena arena;
    char at[DIAL_TEXT_MAX];
    enum err err;
};
void voter_check_start(struct raft_transport *l, struct voter_check *v);
/* Looks up the address of the controller `node`. Returns false if the address isn't known. Call it only on
 * net[0], the event loop that has the connections between controllers. *host is valid only until the current
 * callback of that loop returns. */
bool raft_transport_find_address(const struct raft_transport *l, int32_t node, struct slice *host,
                                 uint16_t *port);
/* The address of another controller. raft_transport_addresses() puts all known addresses into `out`, and
 * returns their number. Call that function only on net[0], the event loop that has the connections between
 * controllers. The `host` strings are valid only until the current callback of that loop returns. */
struct controller_address {
    int32_t node;
    struct slice host;
    uint16_t port;
};
int raft_transport_addresses(const struct raft_transport *l, struct controller_address out[RAFT_PEERS_MAX]);
/* Sends a Raft message to `node`. Returns false if the message was dropped, because there is no connection,
 * or too many messages already wait for that node. */
bool raft_transport_send(struct raft_transport *l, int32_t node, struct slice bytes);
/* Closes the connections, and makes no more callbacks. Completes `call` (base/call.h) when the transport has
 * been freed. Call it only when no request from another controller is in progress on this node. */
void raft_transport_stop(struct raft_transport *l, struct msg *call);
