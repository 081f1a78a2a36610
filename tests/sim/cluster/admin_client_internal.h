/* Shared by the clients of a cluster. admin_client.c sends requests about topics, and check_topic_responses.c checks the responses;
 * admin_other_requests.c does both for all other requests. */
#pragma once
#include "admin_client.h"
#include "tests/sim/clients/connection.h"

enum {
    TIMEOUT_MS = 4000,
    BROKER_CLIENTS = 4,
    CONTROLLER_CLIENTS = 2,
    ALL_CLIENTS = BROKER_CLIENTS + CONTROLLER_CLIENTS,
    OWNED_MAX = 400,
    OWNED_SURE = 8,
    PARTS_START_MAX = 3,
    CREATE_VERSION = 7,
    SETTING_TOPIC = 2
};

enum request_kind {
    REQ_CREATE,
    REQ_CREATE_AGAIN, /* creates an existing topic; must be rejected */
    REQ_CREATE_GONE,  /* validates the creation of a deleted topic; must succeed */
    REQ_DELETE,
    REQ_DELETE_GONE,
    REQ_GROW,
    REQ_SETTING,
    REQ_DESCRIBE,
    REQ_METADATA,
    REQ_CLUSTER,
    REQ_ELECT,
    REQ_MOVE, /* starts or cancels a reassignment */
    REQ_FEATURE,
    REQ_UNREGISTER,
    REQ_ISR,        /* an ISR, proposed in the leader's name */
    REQ_STALE_BEAT, /* a heartbeat with a stale broker epoch */
    REQUEST_KINDS
};

enum ownership { OWN_MAYBE, OWN_SURE, OWN_LEAVING, OWN_GONE };

struct owned {
    enum ownership is;
    struct uuid id;
    int parts; /* a lower bound of its number of partitions */
    bool growing;
    /* The client has sent another CreateTopics for this topic, which hasn't been rejected yet. That request may still wait in the socket
     * of a paused or starting broker, and would recreate the topic after a deletion. So the client doesn't delete it meanwhile. */
    bool create_pending;
    /* A request to create it may arrive late, so it is never deleted. */
    bool stays;
};

struct admin_client {
    struct admin_clients *c;
    int number;
    struct wire wire;
    struct timer again, tick;
    struct wire_request ask;
    bool direct;    /* connects to controllers instead of brokers */
    bool elsewhere; /* the last response was NOT_CONTROLLER */
    int broker;     /* the node that it is connected to */
    enum request_kind request_kind;
    int at; /* index of the topic in the current request */
    bool validate_only;
    /* The response took so long that the broker may have given up on a former leader and repeated the request. */
    bool may_arrive_late;
    char value[24];
    int64_t since; /* the committed offset when the request was sent */
    int part, target;
    uint32_t targets;
    int64_t knows; /* this connection has seen the metadata up to this offset */
    struct owned owned[OWNED_MAX];
    int n_owned;
    uint32_t to_ask, to_see; /* bit sets of the brokers that the goal still needs */
};

struct admin_clients {
    struct sim *s;
    struct io *io;
    struct loop *loop;
    int node, n_brokers, voters;
    int spared; /* the broker that is never unregistered; 0: none */
    uint32_t brokers;
    struct metadata_check *history;
    struct admin_client clients[ALL_CLIENTS];
    struct admin_clients_tally tally;
    int64_t values; /* a counter that makes setting values unique */
    bool to_goal;
    struct msg start;
};

void owned_name(const struct admin_client *a, int i, char name[MODEL_NAME]);
void admin_client_send(struct admin_client *a, enum request_kind q, int version, const void *in);
bool admin_client_pick_topic(struct admin_client *a,
                             enum ownership is); /* sets a->at to a random topic in that state */
/* Returns false if the request wasn't done, or its result isn't known. A broker forwards any request, so it never
 * returns NOT_CONTROLLER. */
bool admin_client_succeeded(struct admin_client *a, int16_t code);
void admin_client_check_error(struct admin_client *a, int16_t code,
                              enum err also); /* checks that `code` is success, a timeout or `also` */
/* Sends a random request of a kind from REQ_ELECT on. May send nothing. */
void admin_client_send_other(struct admin_client *a);
void admin_client_check_other(struct admin_client *a);
void admin_client_check_response(struct admin_client *a); /* checks the response */
