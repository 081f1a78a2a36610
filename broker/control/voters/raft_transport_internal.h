/* The private state of the transport that carries Raft messages between controllers (raft_transport.h). Only
 * four files include this header: raft_transport.c (connections and sending), raft_peers.c (the other
 * controllers and their addresses), raft_handshake.c (checks of future voters) and api/nodes/raft_messages.c
 * (the handler of incoming requests). */
#pragma once
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/voters/raft_transport.h"
#include "net/backoff.h"
#include "proto/schema/RaftHello.h"
#include "proto/uuid.h"

/* From where this node can learn another controller's address, the most trusted source first. */
enum address_source {
    ADDRESS_FROM_SETTINGS, /* controller.quorum.voters, or the peer's own entry in cluster.nodes */
    ADDRESS_FROM_ITSELF,   /* the controller's own RaftHello request or registration */
    ADDRESS_FROM_OTHERS,   /* another controller, or an administrator's request */
    ADDRESS_SOURCES
};

struct peer_address {
    struct slice host; /* empty if the address isn't known */
    uint16_t port;
};

/* The time between two probes of a connected controller. A probe is a repeated RaftHello request. Controllers
 * that aren't connected are probed less often. */
enum { RAFT_PROBE_MS = 3000 };
/* A peer that has sent nothing for this long no longer counts as connected. */
enum { RAFT_SILENT_MS = 3 * RAFT_PROBE_MS };
enum transport_peer_state { TRANSPORT_PEER_IDLE, TRANSPORT_PEER_HELLO, TRANSPORT_PEER_CONNECTED };

/* What this node knows about another controller. */
struct transport_peer {
    struct raft_transport *transport;
    int32_t node;
    /* ---- used only on the loop net[0] ---- */
    enum transport_peer_state state;
    struct node_call call; /* the call that sends the RaftHello request */
    struct RaftHelloRequest hello;
    struct arena arena;
    bool calling;           /* a RaftHello request to this peer is in progress */
    struct backoff backoff; /* delays the next attempt to connect; its timer also starts the probes */
    int64_t up_at;
    bool ended_soon; /* the last connection to this peer ended soon after its RaftHello */
    struct peer_address addresses[ADDRESS_SOURCES];
    /* The failed attempts to connect since this peer was last connected or heard from. Each attempt tries
     * another of the addresses. */
    int tries;
    bool is_confirmed; /* ADDRESS_FROM_SETTINGS comes from the peer's own cluster.nodes */
    bool from_others;  /* the last attempt to connect used an address that other controllers gave */
    bool wanted;       /* the peer is a voter, or the settings name it */
    bool refused;      /* the peer's port refused the last attempt to connect */
    bool dead;         /* the peer was reported as dead */
    /* True if the peer has refused the last hello because another machine runs as this node. The times are
     * those of the first and the last such refusal in a row, or else equal. */
    bool names_rival;
    int64_t rival_since, rival_until;
    /* The incoming connections on which the peer has sent a RaftHello to this node: a list of struct
     * inbound_connection. */
    struct list inbound;
    int n_inbound;           /* how many connections in `inbound` belong to the peer's newest process */
    struct uuid incarnation; /* identifies the peer's newest process */
    bool known;              /* directory_id is known */
    struct uuid directory_id;
    /* ---- used only on the control loop ---- */
    bool listed; /* the peer is in raft_transport.known_peers */
    bool up;
    int n_waiting; /* the messages that were sent to the peer, and have no response yet */
    size_t bytes_waiting;
};

/* The state of the search for voters whose addresses aren't known. The search asks one node at a time for the
 * addresses of the other controllers. */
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
    /* net[0], the event loop that has the connections between controllers. The pointer is copied here because
     * the array of all loops belongs to the control loop, and may be reallocated. */
    struct net_loop *first;
    struct loop *control, *net;
    struct raft_transport_ops ops;
    struct uuid directory_id;
    struct uuid incarnation;           /* identifies this process */
    const struct config_listener *own; /* the listener at which other controllers reach this node */
    /* ---- used only on the control loop ---- */
    struct transport_peer *known_peers[RAFT_PEERS_MAX]; /* the controllers that have sent a RaftHello */
    int n_known_peers;
    bool stopping;
    /* ---- used only on the loop net[0] ---- */
    /* The other controllers. None is removed before the transport stops. */
    struct transport_peer *peers[RAFT_PEERS_MAX];
    int n;
    struct controller_search search;
    struct channel *messages; /* one connection to each peer, for the RaftHello and the Raft messages */
    struct channel *queries;  /* connections for the search for addresses, and for checks of future voters */
    bool ending;
    struct msg begin, stop;
    struct msg *stopped;
};

/* ---- raft_peers.c, on the loop net[0] ---- */
struct transport_peer *transport_peer_find(const struct raft_transport *l, int32_t node);
/* Adds a controller to the table of peers. Returns NULL if the table is full. */
struct transport_peer *transport_peer_add(struct raft_transport *l, int32_t node);
/* Stores an address of the peer, with the address's source. Ignores an address to which no connection is
 * possible. Returns true if the address is new. */
bool peer_address_set(struct transport_peer *p, enum address_source source, struct slice host, uint16_t port);
/* Stores the address that the peer has for itself in cluster.nodes, in place of this node's entry for the
 * peer. */
void peer_address_confirm(struct transport_peer *p, struct slice host, uint16_t port);
/* Puts the peer's address that is to be tried next into *out, or returns false if no address is known.
 * *from_others is set if other controllers gave that address. The host is valid only until the loop's current
 * callback returns. */
bool peer_address_find(const struct transport_peer *p, struct peer_address *out, bool *from_others);
const char *peer_address_text(const struct peer_address *at, struct arena *a); /* returns "host:port" */
/* Learns from a RaftHello response which controller has responded, and where the other controllers are.
 * `host` is the host to which the request was sent. */
void known_controllers_learn(struct raft_transport *l, const struct RaftHelloResponse *out,
                             struct slice host);
void known_controllers_fill(const struct raft_transport *l, struct arena *a, struct RaftHelloResponse *out);
void raft_hello_fill(const struct raft_transport *l, int32_t node, struct RaftHelloRequest *out);
/* Schedules a search for the addresses of voters that aren't connected, if such a search is needed. The
 * search asks other controllers. Call this after each change of the connections. */
void controller_search_schedule(struct raft_transport *l);
void controller_search_init(struct raft_transport *l);
void transport_peers_drop(struct raft_transport *l);

/* ---- raft_transport.c, on the loop net[0] ---- */
/* Connects to the peer, if the peer has no connection yet and should have one. */
void transport_peer_connect(struct transport_peer *p);
/* Sends the peer (another controller) a RaftHello request, to find out whether the peer still uses the
 * metadata directory that this node knows of. Call this when an incoming RaftHello has named a different
 * directory for that peer. */
void transport_peer_verify(struct transport_peer *p);
/* These two functions count the incoming connections from a peer (another controller). Call
 * transport_peer_hello_received() when the peer has sent a RaftHello on such a connection. It marks the peer
 * as alive, stores the peer's directory id, and connects to the peer. Call transport_peer_disconnected() when
 * such a connection has ended. After the last connection, it checks whether the peer is dead. */
void transport_peer_hello_received(struct transport_peer *p, const struct uuid *directory_id);
void transport_peer_disconnected(struct transport_peer *p);
void transport_peer_retry(struct timer *timer); /* the callback of the peer's back-off timer */
