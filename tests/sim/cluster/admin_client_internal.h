/* Shared by the clients of a cluster. admin_client.c sends requests about topics, and judge_topic_responses.c judges the
 * answers; admin_other_requests.c does both for all other requests. */
#pragma once
#include "admin_client.h"
#include "tests/sim/clients/connection.h"

enum {
    TIMEOUT_MS = 4000,
    ASKERS = 4,
    DIRECTS = 2,
    ALL_ASKERS = ASKERS + DIRECTS,
    OWNED_MAX = 400,
    OWNED_SURE = 8,
    PARTS_START_MAX = 3,
    CREATE_VERSION = 7,
    SETTING_TOPIC = 2
};

enum question {
    ASK_CREATE,
    ASK_CREATE_AGAIN, /* what is there: refused */
    ASK_CREATE_GONE,  /* what was deleted, to look only: not refused */
    ASK_DELETE,
    ASK_DELETE_GONE,
    ASK_GROW,
    ASK_SETTING,
    ASK_DESCRIBE,
    ASK_METADATA,
    ASK_CLUSTER,
    ASK_ELECT,
    ASK_MOVE, /* a reassignment, or the end of one */
    ASK_FEATURE,
    ASK_UNREGISTER,
    ASK_ISR,        /* an ISR, proposed in the leader's name */
    ASK_STALE_BEAT, /* a heartbeat in an epoch that isn't the broker's */
    QUESTIONS
};

enum ownership { OWN_MAYBE, OWN_SURE, OWN_LEAVING, OWN_GONE };

struct owned {
    enum ownership is;
    struct uuid id;
    int parts; /* at least */
    bool growing;
    /* The client has asked to create it again, and wasn't refused yet. That request may still lie in the socket of a
     * broker that is paused or starts, and would create the topic if it were deleted by then. So it isn't deleted
     * meanwhile. */
    bool asked_again;
    /* A request to create it may arrive late, so it is never deleted. */
    bool stays;
};

struct asker {
    struct cclients *c;
    int number;
    struct wire wire;
    struct timer again, tick;
    struct wire_request ask;
    bool direct;    /* asks controllers, of whom only the active one does what it is asked */
    bool elsewhere; /* it was told that this one isn't */
    int broker;     /* that it is connected to: a node */
    enum question question;
    int at; /* the topic that it is about */
    bool only_look;
    /* The response took so long that the broker may have given up on a former leader and repeated the request. */
    bool may_arrive_late;
    char value[24];
    int64_t since; /* what had committed when it asked */
    int part, target;
    uint32_t targets;
    int64_t knows; /* an offset whose state this connection has shown */
    struct owned owned[OWNED_MAX];
    int n_owned;
    uint32_t to_ask, to_see; /* brokers, as bits: the goal */
};

struct cclients {
    struct sim *s;
    struct io *io;
    struct loop *loop;
    int node, n_brokers, voters;
    int spared; /* 0: none */
    uint32_t brokers;
    struct cbook *book;
    struct asker askers[ALL_ASKERS];
    struct cclients_tally tally;
    int64_t values; /* given out */
    bool to_goal;
    struct msg start;
};

void owned_name(const struct asker *a, int i, char name[TRUTH_NAME]);
void asker_ask(struct asker *a, enum question q, int version, const void *in);
bool asker_pick(struct asker *a, enum ownership is); /* one of its topics in that state, into a->at */
/* Returns false if the request wasn't done, or its result isn't known. A broker forwards any request, so it never
 * answers NOT_CONTROLLER. */
bool asker_went_well(struct asker *a, int16_t code);
void asker_unknown(struct asker *a, int16_t code, enum err also); /* nothing else may be answered */
/* Sends a request of a kind from ASK_ELECT on, or none. */
void asker_ask_more(struct asker *a);
void asker_judge_more(struct asker *a);
void asker_answered(struct asker *a); /* judges a->ask */
