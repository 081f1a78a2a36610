#pragma once
#include "clients.h"
#include "reactions.h"
#include "tests/sim/scenario.h"

enum {
    PRODUCERS_MAX = 8,
    READERS_MAX = 6,
    TOPICS_MAX = 6,
    PARTS_MAX = 4,
    RECORDS_MAX = 12,
    AFTER_MAX_MS = 3600000 /* Kafka's default */,
    CHURN_MAX = 400
};

struct link { /* a connection that reconnects after a short delay */
    struct clients *c;
    int server;
    bool moving; /* it is reconnecting to `server`, which a response named */
    struct wire wire;
    struct timer again;
    struct timer tick;
    void (*ticked)(struct link *l);
    void (*fresh)(struct link *l); /* called when a new connection is open */
};

struct producer;
struct batch {
    struct wire_request ask;
    struct producer *producer;
    struct batch *next;
    uint32_t number; /* the number of its first record */
    int n;
    int32_t sequence;
    bool out;
    int durable; /* history.durable when the batch was sent */
    int power_losses;
    int tries;
    int64_t made_ns;
    bool overtaken; /* a later batch was acknowledged */
};

struct producer {
    struct link link;
    struct history *history;
    int16_t acks;
    bool idempotent;
    int64_t id; /* -1: none yet */
    int16_t epoch;
    int32_t sequence;
    int id_era; /* history.power_losses when it got its id */
    bool
        is_known; /* the partition has acknowledged the oldest batch, so it checks the sequences of this id */
    bool needs_epoch; /* it begins a new epoch when no batch is in flight */
    bool may_repeat;  /* the guarantees allow that the new epoch stores the unacknowledged batches again */
    uint32_t
        wrongly_refused; /* a record's number. The seed fails only at its end, so that duplicates show first */
    int32_t leader, leader_epoch; /* the newest that it has heard of */
    bool needs_leader;
    struct batch *first, *last; /* unacknowledged batches, oldest first */
    int flight;
    struct wire_request ask; /* Metadata or InitProducerId */
    int goal;
};

struct reader {
    struct link link;
    int server; /* to which the request went */
    char topic[16];
    int n;
    struct history *histories[PARTS_MAX];
    int64_t position[PARTS_MAX];
    int64_t session_position[PARTS_MAX];     /* the position last sent in the fetch session; -1: none */
    int64_t hw[PARTS_MAX], start[PARTS_MAX]; /* the latest values seen on this connection */
    bool needs_reset[PARTS_MAX];
    int32_t session, session_epoch;
    struct wire_request ask;
    int durable[PARTS_MAX];
    int power_losses[PARTS_MAX];
    int64_t promised[PARTS_MAX]; /* the history's promised_end when the request was sent */
    int64_t time[PARTS_MAX];     /* the timestamp in the ListOffsets request */
    int32_t epoch[PARTS_MAX];    /* the newest leader epoch seen */
    int32_t asked[PARTS_MAX];    /* the leader epoch in the ListOffsets request; -1: none */
    int32_t fetched[PARTS_MAX];  /* the leader epoch last sent in the fetch session; -1: none */
    bool from_start[PARTS_MAX];  /* for the goal: it has been reading from the log's start */
    bool done[PARTS_MAX];
    bool resting;
};

struct client_topic {
    char name[16];
    int partitions;
    const char *settings;
    bool made, grown; /* in a cluster, a topic is created with one partition and then grown */
    struct uuid id;
};

enum churn { CHURN_NONE, CHURN_MAYBE, CHURN_SURE, CHURN_LEAVING, CHURN_GONE };

struct admin {
    struct link link;
    struct wire_request ask;
    bool busy;
    int at; /* index of the topic in the current request */
    int64_t deleted_to;
    bool turns_durable;
    enum churn churn[CHURN_MAX];
    struct uuid ids[CHURN_MAX];
    int n_churn;
    int rounds, goal;
    bool all_led; /* with a goal: each partition of each topic has a leader and all its replicas in sync */
    bool on;
};

struct clients {
    struct sim *s;
    struct io *io;
    struct loop *loop;
    int node, server;
    struct producer *producers[PRODUCERS_MAX];
    int n_producers;
    struct reader *readers[READERS_MAX];
    int n_readers;
    struct admin *admin;
    struct client_topic topics[TOPICS_MAX];
    int n_topics;
    struct history histories[HISTORIES_MAX];
    int n_histories;
    struct clients_tally tally;
    int64_t clock_changed; /* when the server's wall clock last changed, in ns */
    int64_t ahead_ms;      /* how far the server's clock has been ahead since then */
    /* When the server's clock was last so far behind that batches were rejected, in ns. */
    int64_t behind_until;
    struct msg start;
    const struct bad_disks *injector; /* NULL: nothing is damaged */
    int slowness;
    bool one_of_several;
    bool moves;            /* the admin client moves replicas between brokers and directories */
    int brokers, replicas; /* for replicated topics; 0: topics have one replica */
    bool to_goal;          /* clients only do what the goal needs */
};

void link_init(struct link *l, struct clients *c);
void link_dial(struct link *l);
void link_tick(struct link *l, int64_t max_ns); /* schedules ticked() at a random time within max_ns */
/* Connects to `leader`, which leads the partition now; -1: to any broker. */
void link_move(struct link *l, int32_t leader);
enum promise promise_of(const struct history *b, int durable_then);
void producer_start(struct producer *m);
void reader_start(struct reader *r);
void admin_start(struct admin *a);
void admin_move(struct admin *a); /* admin_moves.c */
/* Without replication, only some of the errors that clients retry can have a cause. Fails the seed for the others. */
void check_error_has_cause(const struct clients *c, int16_t code);
bool topics_ready(const struct clients *c);
