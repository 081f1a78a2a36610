/* The private structs of the Kafka client. Only the files client*.c include this header.
 *
 * A "peer" is the client's connection to one server. There is one peer for each bootstrap server, and one for
 * each node to which calls are sent. An "attempt" is one try to connect a peer, which goes through all
 * addresses of the host. In a "race", the client connects to several bootstrap servers, and uses the first
 * that is ready (client_bootstrap.c). */
#pragma once
#include "base/check.h"
#include "base/containers/map.h"
#include "base/containers/vector.h"
#include "net/client/client.h"
#include "net/client/client_security.h"
#include "net/stream.h"
#include "proto/schema/ApiVersions.h"

enum {
    PEER_ADDRS_MAX = 8,
    RESPONSE_PER_REQUEST_BYTE = 16,
    CLIENT_RETRY_NS =
        100 * 1000 * 1000, /* The delay between Metadata requests while a partition has no leader yet. */
};

enum peer_state { PEER_IDLE, PEER_LOOKUP, PEER_DIALING, PEER_VERSIONS, PEER_LOGIN, PEER_READY, PEER_CLOSING };

struct peer {
    struct client *client;
    struct list link;
    /* The node's id. -1 for a bootstrap server, and for a server that is called by its address. */
    int32_t node;
    char *host;
    uint16_t port;
    bool is_bootstrap;
    /* True while this bootstrap server competes with the others to be the first with a ready connection. */
    bool racing;
    bool resolved; /* true if the current attempt to connect has looked up the host name */
    enum peer_state state;
    struct stream stream;
    struct lookup lookup;
    struct addr addrs[PEER_ADDRS_MAX];
    /* How many addresses `addrs` has, and how many of them the current attempt to connect has tried. */
    int n_addrs, addr;
    int first_addr;            /* the index in `addrs` that an attempt to connect tries first */
    struct timer setup;        /* the timeout of the connection setup */
    struct timer skip_address; /* Gives up waiting for one address, if another address remains to be tried. */
    /* True if the current attempt to connect has skipped one of the host's addresses, because that address
     * was slow to accept the connection. */
    bool has_skipped;
    /* True if no address of a bootstrap server has worked, and some were skipped as slow. Each address is
     * then tried a second time, and none is skipped. */
    bool is_second_try;
    /* The IP address from which the node has last sent a request (net/seen_addresses.h). The client tries
     * this address if connecting by the host name fails, because DNS may be out of date. */
    struct {
        struct addr addr;
        /* True once the client has tried the node's last seen IP address since the attempt last started over.
         * That address is tried after all addresses of the host name. */
        bool dialled;
        /* The number of times that the current attempt to connect has started over. The attempt starts over
         * if all addresses have failed, including `addr`, but one was skipped as slow and so may still work.
         * Each repetition waits twice as long before it skips an address, up to SKIP_NAME_MAX_MS. */
        int repetitions;
    } seen;
    /* True if the client has logged that a different node answers at this address. Reset when the connection
     * becomes ready. */
    bool logged_other_node;
    int silent;   /* how many addresses in a row haven't responded in time */
    enum err why; /* the error for which the client closes the connection */
    /* The latest failure of the connection. The connect_error of a failed call points here. */
    struct connect_error error;
    bool has_error;      /* true if `error` comes from the current attempt to connect */
    struct list waiting; /* calls that wait until the connection is ready */
    struct list pending; /* calls that were sent and await their responses, in the order of sending */
    int32_t next_correlation;
    struct client_call versions_call; /* the ApiVersions request of the connection setup */
    struct ApiVersionsRequest versions_request;
    const struct ApiVersionsResponse *versions; /* the API versions that the node supports */
    /* Holds the ApiVersions response. It is reset for each attempt to connect. */
    struct arena arena;
    bool was_ready;
    struct sasl_client login; /* the state of the SASL login (client_login.c) */
    struct client_call login_call;
    struct arena login_arena;
    struct {
        /* Runs one step of the login in the thread pool. The step uses `login` and `login_arena`. */
        struct pool_job job;
        bool running;
        struct slice in, out; /* the server's latest SASL token, and the next token to send to the server */
        bool done;
        enum err err;
    } login_step;
    /* True if the connection has closed while a step of the login is still running in the pool. */
    bool login_closed;
    /* When to re-authenticate, before the SASL session expires. 0 if the session doesn't expire. */
    int64_t login_again;
    uint8_t head[4];
    uint8_t got;
    /* The buffer for the response that is being read. While the caller has paused reading
     * (response_buffer.reserve()), this buffer is shorter than the response's length prefix in `head`
     * says. */
    struct slice frame;
    size_t read;
    size_t skip;       /* the remaining bytes of a response that is being discarded */
    uint64_t received; /* the bytes of all responses, for client_bytes_received() */
    int64_t heard_at;  /* when the connection last opened or received bytes */
};

/* The state of the search for a bootstrap server. The servers "race": the client connects to several, and
 * uses the first that is ready (client_bootstrap.c). */
struct bootstrap {
    VECTOR(struct peer *) servers;
    struct list waiting; /* calls that wait until one of the bootstrap servers is ready */
    /* How many servers the current search has begun to connect to. 0 if no search is running. */
    int started;
    bool in_grace;
    /* This timer has two uses. At first only one bootstrap server is tried, and the timer then starts the
     * others. Once a server has failed for a reason that a retry won't fix, the timer ends the wait for the
     * other servers (CONNECT_GRACE_MS). */
    struct timer timer;
    struct peer *winner; /* The bootstrap server that was ready first in the last search, or NULL. */
};

struct client {
    struct heap *heap;
    struct client_options o;
    char *bootstrap_text;
    char *client_id;
    char *software_version;
    struct bootstrap bootstrap;
    struct list peers;
    struct map by_node;      /* maps a node id to its struct peer */
    struct list all;         /* all calls that haven't ended */
    struct list fresh;       /* new calls, whose target node hasn't been determined yet */
    struct list unrouted;    /* calls that wait for a Metadata response to find their target node */
    struct list local_calls; /* calls of a broker to itself */
    struct msg work;
    bool work_posted;
    struct timer timer; /* fires at the earliest deadline of a call, or at retry_at */
    int64_t timer_due;  /* when `timer` fires, or INT64_MAX if it isn't set */
    int64_t retry_at;   /* when to request Metadata again, or INT64_MAX if no retry is planned */
    struct client_call metadata_call;
    bool metadata_busy;
    /* True if a Metadata request is to be sent once the event loop has handled its current events. That one
     * request serves all waiting calls. */
    bool metadata_wanted;
    int metadata_requests; /* how many Metadata requests were sent so far */
    struct arena metadata_arena;
    struct map topics; /* maps a topic's name to its struct topic_leaders */
    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
    const char *why; /* the text that client_error_text() returns */
    uint8_t scratch[RESPONSE_SMALL_MAX];
};

struct peer *peer_new(struct client *c, int32_t node, struct slice host, uint16_t port);
/* Begins to connect to the server. The connection `p` must be in the state PEER_IDLE. */
void peer_start(struct peer *p);
/* Stores a connection failure in p->error. But an earlier error is kept if it came from another address of
 * the same host, has a cause that a retry won't fix, and is at least as informative (see enum
 * connect_problem). */
void peer_record_error(struct peer *p, enum err err, struct slice detail);
/* Changes the server's host and port. The connection `p` must be in the state PEER_IDLE. */
void peer_set_address(struct peer *p, struct slice host, uint16_t port);
/* Sends the call on this connection, either now or as soon as the connection is ready. */
void peer_add_call(struct peer *p, struct client_call *call);
/* Closes the connection, and ends its calls, because of the error `why`. */
void peer_fail(struct peer *p, enum err why);
void peer_transmit(struct peer *p, struct client_call *call);
/* Begins the SASL login. The login ends with a call of peer_set_ready() or peer_fail(). */
void peer_login(struct peer *p);
/* Stops the login of a connection that has closed. Returns false if a step of the login is still running in
 * the thread pool. peer_end() is then called when that step ends. */
bool peer_login_stop(struct peer *p);
/* Handles a connection that has closed. Fails the calls that were already sent on the connection. If other
 * calls are waiting, tries the host's next address, or fails those calls too if no address is left. */
void peer_end(struct peer *p);
/* Marks the connection as ready for calls, after the first login or after a re-authentication. */
void peer_set_ready(struct peer *p);
void peer_free(struct peer *p); /* Frees the peer, which must be in the state PEER_IDLE. */

/* Sends a call that may go to any node, by way of a bootstrap server. */
void bootstrap_add_call(struct client *c, struct client_call *call);
void bootstrap_expire_call(struct client *c, struct client_call *call);
/* Reports to the search for a bootstrap server that the connection to this candidate is ready. */
void bootstrap_on_ready(struct peer *p);
/* Reports to the search for a bootstrap server that the connection to this candidate has failed. */
void bootstrap_on_failed(struct peer *p);

/* Sends a broker's call to the broker itself, without a socket. */
void local_send(struct client *c, struct client_call *call);
/* Detaches a broker's call to itself when the call ends early. A response that comes later is dropped. */
void local_abandon(struct client_call *call);

size_t call_response_max(const struct client_call *call, size_t request_bytes);
void call_end(struct client_call *call, enum err err);
void calls_fail(struct list *calls, enum err why, const struct connect_error *error);
/* Tells the client that one of its connections has closed, because client_close() finishes only when all
 * connections have closed. */
void client_on_peer_idle(struct client *c);
