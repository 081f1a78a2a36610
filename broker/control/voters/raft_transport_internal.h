/* Shared by raft_transport.c (connections and sending), raft_peers.c (who the peers are and where),
 * raft_handshake.c (checks of future voters) and api/nodes/raft_messages.c (serving). Nobody else includes it. */
#pragma once
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/voters/raft_transport.h"
#include "net/backoff.h"
#include "proto/schema/RaftHello.h"
#include "proto/uuid.h"

/* Sources of a controller's address, the most trusted one first. */
enum address_source {
    ADDRESS_FROM_SETTINGS, /* controller.quorum.voters */
    ADDRESS_FROM_ITSELF,   /* the controller's own hello or registration */
    ADDRESS_FROM_OTHERS,   /* another controller, or an administrator's request */
    ADDRESS_SOURCES
};

struct peer_address {
    struct slice host; /* empty: unknown */
    uint16_t port;
};

enum { RAFT_PROBE_MS = 3000 }; /* between two probes of a connected peer; others are probed less often */
enum transport_peer_state { TRANSPORT_PEER_IDLE, TRANSPORT_PEER_HELLO, TRANSPORT_PEER_CONNECTED };

/* What this node knows about another controller. */
struct transport_peer {
    struct raft_transport *transport;
    int32_t node;
    /* ---- net[0] ---- */
    enum transport_peer_state state;
    struct node_call call; /* the hello */
    struct RaftHelloRequest hello;
    struct arena arena;
    bool calling;           /* the hello is in progress */
    struct backoff backoff; /* its timer also starts the probes */
    int64_t up_at;
    bool ended_soon; /* the last connection ended soon after the hello */
    struct peer_address addresses[ADDRESS_SOURCES];
    int tries; /* failed attempts since it was connected or heard; each attempt tries another address */
    bool from_others;        /* the last dial went to an address that other controllers gave */
    bool wanted;             /* it is a voter, or the settings name it */
    bool refused;            /* its port refused the last dial */
    bool dead;               /* reported dead */
    struct list inbound;     /* connections on which it said hello here: struct inbound_connection */
    int n_inbound;           /* how many of them belong to the peer's newest process */
    struct uuid incarnation; /* identifies that process */
    bool known;              /* directory_id is known */
    struct uuid directory_id;
    /* ---- control loop ---- */
    bool listed; /* in raft_transport.known_peers */
    bool up;
    int n_waiting; /* messages in flight */
    size_t bytes_waiting;
};

/* Asks a node for the addresses of the other controllers. */
struct controller_search {
    bool calling; /* the call is in progress */
    struct node_call call;
    struct RaftHelloRequest hello;
    struct arena arena;
    struct backoff backoff;
    int turn;
};

struct raft_transport {
    struct node *node;
    struct net_loop *first; /* net[0]; the array of all loops belongs to the control loop and may move */
    struct loop *control, *net;
    struct raft_transport_ops ops;
    struct uuid directory_id;
    struct uuid incarnation;           /* identifies this process */
    const struct config_listener *own; /* the listener where peers reach this node */
    /* ---- control loop ---- */
    struct transport_peer *known_peers[RAFT_PEERS_MAX]; /* peers that have said hello */
    int n_known_peers;
    bool stopping;
    /* ---- net[0] ---- */
    /* the other controllers; none is removed before the transport stops */
    struct transport_peer *peers[RAFT_PEERS_MAX];
    int n;
    struct controller_search search;
    struct channel *messages; /* a connection to each peer, for its hello and the quorum's messages */
    struct channel *queries;  /* for the search, and for checks of future voters */
    bool ending;
    struct msg begin, stop;
    struct msg *stopped;
};

/* ---- raft_peers.c: net[0] ---- */
struct transport_peer *transport_peer_find(const struct raft_transport *l, int32_t node);
/* NULL: the table is full */
struct transport_peer *transport_peer_add(struct raft_transport *l, int32_t node);
/* Notes an address and its source. Ignores one that can't be dialled. True: the address is new. */
bool peer_address_set(struct transport_peer *p, enum address_source source, struct slice host, uint16_t port);
/* The address to dial next, lent for this callback. from_others: other controllers gave it. False: unknown. */
bool peer_address_find(const struct transport_peer *p, struct peer_address *out, bool *from_others);
const char *peer_address_text(const struct peer_address *at, struct arena *a); /* host:port */
/* Learns from the response to a hello: who responded, and where other controllers are. `host` is the dialled
 * host. */
void known_controllers_learn(struct raft_transport *l, const struct RaftHelloResponse *out,
                             struct slice host);
void known_controllers_fill(const struct raft_transport *l, struct arena *a, struct RaftHelloResponse *out);
void raft_hello_fill(const struct raft_transport *l, int32_t node, struct RaftHelloRequest *out);
/* Searches for the addresses of voters that aren't connected. Call it after each change of the connections. */
void controller_search_schedule(struct raft_transport *l);
void controller_search_init(struct raft_transport *l);
void transport_peers_drop(struct raft_transport *l);

/* ---- raft_transport.c: net[0] ---- */
void transport_peer_connect(struct transport_peer *p); /* if it is idle and should be connected */
/* A hello named another directory for this peer: find out whether the known one is still in use. */
void transport_peer_verify(struct transport_peer *p);
/* The peer has said hello here, or such a connection has ended. */
void transport_peer_hello_received(struct transport_peer *p, const struct uuid *directory_id);
void transport_peer_disconnected(struct transport_peer *p);
void transport_peer_retry(struct timer *timer); /* the callback of the peer's back-off timer */
