/* Carries Raft messages between the controllers of a cluster.
 *
 *     control loop             net[0]                                        net[0]              control loop
 *     raft_transport_send ──► one connection per controller ───────────► api/nodes/raft_messages.c ──► ops.received
 *          ▲                  first RaftHello, then Raft messages             checks the hello          │
 *          └── the message no longer counts as waiting ◄───────── response ◄────────────────────────────┘
 *
 * Peers:   any controller of this cluster may connect. Its hello names the cluster, its node id and its
 *          metadata directory. This node dials the voters, the nodes in controller.quorum.voters, and every
 *          controller that has connected here. It knows RAFT_PEERS_MAX controllers at most until the process
 *          ends.
 * Address: controller.quorum.voters comes first, then the controller's own hello, its registration, and what
 *          other controllers say. While a voter can't be reached, the controllers in
 *          controller.quorum.bootstrap.servers and all connected ones are asked for its address.
 * Loop:    functions and callbacks run on the control loop. The connections live on net[0]; an incoming
 *          one moves there with its hello. So one loop sees both directions of each peer.
 * Memory:  raft_transport_send() copies the bytes. At most RAFT_TRANSPORT_BYTES and RAFT_TRANSPORT_MESSAGES
 *          wait for the responses of one peer. A peer responds once its control loop has taken the message.
 * Order:   messages to one peer arrive in order or not at all. Nothing is sent twice; the quorum repeats what
 *          it needs. ops.hello comes before any message of that peer.
 * Failure: a peer is reported dead when its connections have ended and its port refuses. A peer that is
 *          silent, unreachable or accepts connections is not. */
#pragma once
#include "broker/node/node.h"
#include "broker/peer/channel.h"
#include "proto/schema/RaftHello.h"
#include "quorum/quorum.h"

enum { RAFT_TRANSPORT_BYTES = 4 << 20, RAFT_TRANSPORT_MESSAGES = 1024, RAFT_PEERS_MAX = 32 };

struct raft_transport;
struct request;

struct raft_transport_settings {
    struct uuid directory_id;          /* of this node's metadata directory */
    const struct config_voter *voters; /* from controller.quorum.voters; lent */
    int n_voters;
};

struct raft_transport_ops {
    /* Reports the metadata directory that a peer uses. Pass it to quorum_note_directory(). */
    void (*hello)(void *arg, int32_t node, const struct uuid *directory_id);
    /* A message from that node, lent for the call. Return false if it is malformed; its connection is closed
     * then. */
    bool (*received)(void *arg, int32_t node, struct slice bytes);
    void (*dead)(void *arg, int32_t node);
    void (*alive)(void *arg, int32_t node); /* it has accepted this node's hello */
    /* A hello has failed: see quorum_node_unreachable(). May be NULL. */
    void (*unreachable)(void *arg, int32_t node, enum err why);
    void *arg;
};

/* Starts to connect to the voters. net[0] must be running. */
struct raft_transport *raft_transport_start(struct node *node, struct loop *control,
                                            const struct raft_transport_settings *settings,
                                            const struct raft_transport_ops *ops);
/* The voters of the newest configuration. They are dialled from now on. */
void raft_transport_set_voters(struct raft_transport *l, const int32_t *nodes, int n);
/* Notes the address of a controller that an administrator has named. */
void raft_transport_set_address(struct raft_transport *l, int32_t node, struct slice host, uint16_t port);
/* Checks a future voter before the quorum changes. Call it on the control loop. The check is lent, with
 * `host`, until `done`, which never runs inside the call.
 *
 *     E_OK                  that node listens there with that directory, in this cluster, and supports kraft_version
 *     E_REQUEST_TIMED_OUT   no response within timeout_ms: refused, silent, or no such host
 *     E_INVALID_REQUEST     another node, directory or cluster; not a controller; another kraft.version; bad address
 *     E_NOT_CONTROLLER      the transport stops
 *
 * `why` explains an error in words. */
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
/* On net[0]: the address of a controller, lent for this callback. False: unknown. */
bool raft_transport_find_address(const struct raft_transport *l, int32_t node, struct slice *host,
                                 uint16_t *port);
/* On net[0]: the known addresses of the other controllers, lent for this callback. Returns their number. */
struct controller_address {
    int32_t node;
    struct slice host;
    uint16_t port;
};
int raft_transport_addresses(const struct raft_transport *l, struct controller_address out[RAFT_PEERS_MAX]);
/* False: the message was dropped, because there is no connection or too much is waiting. */
bool raft_transport_send(struct raft_transport *l, int32_t node, struct slice bytes);
/* Call it when no request of a peer is in progress here. Closes the connections and makes no more callbacks.
 * Returns `call` when the transport has been freed. */
void raft_transport_stop(struct raft_transport *l, struct msg *call);
