/* The client's connections: one for each bootstrap server and one to each node with calls. Only the files
 * client*.c include this header. */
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
        100 * 1000 * 1000, /* the delay between Metadata requests while a leader isn't elected yet */
};

enum peer_state { PEER_IDLE, PEER_LOOKUP, PEER_DIALING, PEER_VERSIONS, PEER_LOGIN, PEER_READY, PEER_CLOSING };

struct peer {
    struct client *client;
    struct list link;
    int32_t node; /* -1: bootstrap, or called by its address */
    char *host;
    uint16_t port;
    bool is_bootstrap;
    bool racing;   /* it connects for the calls that wait for any bootstrap server */
    bool resolved; /* this attempt has looked up the host */
    enum peer_state state;
    struct stream stream;
    struct lookup lookup;
    struct addr addrs[PEER_ADDRS_MAX];
    int n_addrs, addr;         /* how many there are, and how many this attempt has tried */
    int first_addr;            /* where an attempt begins */
    struct timer setup;        /* for the connection setup */
    struct timer skip_address; /* limits the wait for an address if another one remains */
    bool has_skipped;          /* that timer has fired in this attempt */
    bool second_round;         /* no address has worked, so each is tried again without that timer */
    struct {                   /* the address at which the node was last seen: "Names" in client.h */
        struct addr addr;
        bool dialled; /* it comes last in a round */
        int rounds;   /* of this attempt, in which an address of the name was skipped */
    } seen;
    bool logged_other_node;     /* since it was last ready */
    int silent;                 /* addresses in a row that didn't respond in time */
    enum err why;               /* why this side closes the connection */
    struct connect_error error; /* the last one; calls point to it */
    bool has_error;             /* `error` is of this attempt */
    struct list waiting;        /* calls, until the connection is ready */
    struct list pending;        /* calls that were sent, in order */
    int32_t next_correlation;
    struct client_call versions_call; /* ApiVersions */
    struct ApiVersionsRequest versions_request;
    const struct ApiVersionsResponse *versions; /* what the node supports */
    struct arena arena;                         /* for the above; reset by each connection attempt */
    bool was_ready;
    struct sasl_client login; /* client_login.c */
    struct client_call login_call;
    struct arena login_arena;
    struct {
        struct pool_job job; /* uses `login` and `login_arena` */
        bool running;
        struct slice in, out; /* the server's token, and the next one for it */
        bool done;
        enum err err;
    } login_step;
    bool login_closed;   /* the connection has closed while a step of the login still runs */
    int64_t login_again; /* when to log in again, before the session ends; 0: never */
    uint8_t head[4];
    uint8_t got;
    struct slice frame; /* shorter than `head` says while its response_buffer is paused */
    size_t read;
    size_t skip;       /* the remaining bytes of a response that is being discarded */
    uint64_t received; /* client_bytes_received() */
};

struct bootstrap { /* client_bootstrap.c */
    VECTOR(struct peer *) servers;
    struct list waiting; /* calls, during a race */
    int started;         /* servers that have begun this race; 0: there is none */
    bool in_grace;
    struct timer timer;  /* ends the head start, or the grace */
    struct peer *winner; /* of the last race; may be NULL */
};

struct client {
    struct heap *heap;
    struct client_options o;
    char *bootstrap_text;
    char *client_id;
    char *software_version;
    struct bootstrap bootstrap;
    struct list peers;
    struct map by_node;      /* node id -> peer */
    struct list all;         /* all calls */
    struct list fresh;       /* not yet routed */
    struct list unrouted;    /* wait for metadata */
    struct list local_calls; /* to this node itself */
    struct msg work;
    bool work_posted;
    struct timer timer; /* for deadlines and retry_at */
    int64_t timer_due;  /* INT64_MAX: not set */
    int64_t retry_at;   /* when to request metadata again; INT64_MAX: never */
    struct client_call metadata_call;
    bool metadata_busy;
    bool metadata_wanted;  /* request metadata at the end of this turn, once for all calls */
    int metadata_requests; /* how many were sent */
    struct arena metadata_arena;
    struct map topics; /* name -> topic_leaders */
    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
    struct stream_buffers tls_buffers;
    const char *why; /* client_error_text() */
    uint8_t scratch[RESPONSE_SMALL_MAX];
};

struct peer *peer_new(struct client *c, int32_t node, struct slice host, uint16_t port);
void peer_start(struct peer *p); /* connects; it must be idle */
/* Sets p->error, unless an earlier address of the host has told more. */
void peer_record_error(struct peer *p, enum err err, struct slice detail);
/* Sets a new address; the connection must be idle. */
void peer_set_address(struct peer *p, struct slice host, uint16_t port);
void peer_add_call(struct peer *p, struct client_call *call); /* sends it now or once it is connected */
void peer_fail(struct peer *p, enum err why);                 /* ends the connection and its calls */
void peer_transmit(struct peer *p, struct client_call *call);
void peer_login(struct peer *p); /* ends in peer_set_ready() or peer_fail() */
/* Returns false if a login step still runs in the pool. peer_end() is called when that step ends. */
bool peer_login_stop(struct peer *p);
void peer_end(struct peer *p); /* the connection has closed: tries the next address, or ends its calls */
void peer_set_ready(struct peer *p); /* the connection can carry calls, after a first or a repeated login */
void peer_free(struct peer *p);      /* it must be idle */

void bootstrap_add_call(struct client *c, struct client_call *call); /* a call to any node */
void bootstrap_expire_call(struct client *c, struct client_call *call);
void bootstrap_on_ready(struct peer *p);  /* of a peer that is racing */
void bootstrap_on_failed(struct peer *p); /* likewise */

void local_send(struct client *c, struct client_call *call); /* to this node itself */
void local_abandon(struct client_call *call);                /* the call ends; a later response is dropped */

size_t call_response_max(const struct client_call *call, size_t request_bytes);
void call_end(struct client_call *call, enum err err);
void calls_fail(struct list *calls, enum err why, const struct connect_error *error);
/* A connection has ended; client_close() may be waiting for it. */
void client_on_peer_idle(struct client *c);
