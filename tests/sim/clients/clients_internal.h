#pragma once
#include "clients.h"
#include "tests/sim/scenario.h"

enum {
    MAKERS_MAX = 8,
    READERS_MAX = 6,
    TOPICS_MAX = 6,
    PARTS_MAX = 4,
    RECORDS_MAX = 12,
    AFTER_MAX_MS = 3600000 /* Kafka's default */,
    CHURN_MAX = 400
};

struct link { /* a wire that is dialled again after a while */
    struct clients *c;
    int server;
    bool moving; /* to `server`, which it was told of */
    struct wire wire;
    struct timer again;
    struct timer tick;
    void (*ticked)(struct link *l);
    void (*fresh)(struct link *l); /* the connection is new */
};

struct maker;
struct batch {
    struct wire_request ask;
    struct maker *maker;
    struct batch *next;
    uint32_t number; /* of its first record */
    int n;
    int32_t sequence;
    bool out;
    bool durable; /* its topic was, when it was sent */
    int era;
    int tries;
    int opens; /* which connection it was first sent on */
};

struct maker {
    struct link link;
    struct book *book;
    int16_t acks;
    bool idempotent;
    int64_t id; /* -1: none yet */
    int16_t epoch;
    int32_t sequence;
    int id_era;
    bool overtaken;             /* the last batch that was answered as stored has an older one that wasn't */
    bool gives_up;              /* what became of its batches can't be found out any more */
    struct batch *first, *last; /* not answered yet, in order */
    int flight;
    struct wire_request ask_id;
    bool asking_id;
    int goal;
};

struct reader {
    struct link link;
    char topic[16];
    int n;
    struct book *books[PARTS_MAX];
    int64_t position[PARTS_MAX];
    int64_t told[PARTS_MAX];                 /* the position that the session knows; -1: none */
    int64_t hw[PARTS_MAX], start[PARTS_MAX]; /* on this connection */
    bool lost_place[PARTS_MAX];
    int32_t session, session_epoch;
    struct wire_request ask;
    bool durable[PARTS_MAX];
    int era[PARTS_MAX];
    int64_t promised[PARTS_MAX]; /* when the question was asked */
    int64_t time[PARTS_MAX];     /* that ListOffsets was asked for */
    int32_t epoch[PARTS_MAX];    /* the newest leader epoch that it has heard of */
    int32_t asked[PARTS_MAX];    /* the one that ListOffsets was asked with; -1: none */
    int32_t fetched[PARTS_MAX];  /* the one that the session was told; -1: none */
    bool from_start[PARTS_MAX];  /* the goal: all was read from the start on */
    bool done[PARTS_MAX];
    bool resting;
};

struct fixed {
    char name[16];
    int partitions;
    const char *settings;
    bool made, grown; /* in a cluster it begins with one partition */
    struct uuid id;
};

enum churn { CHURN_NONE, CHURN_MAYBE, CHURN_SURE, CHURN_LEAVING, CHURN_GONE };

struct admin {
    struct link link;
    struct wire_request ask;
    bool busy;
    int at; /* the topic that the question is about */
    int64_t deleted_to;
    bool threads_asked;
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
    struct maker *makers[MAKERS_MAX];
    int n_makers;
    struct reader *readers[READERS_MAX];
    int n_readers;
    struct admin *admin;
    struct fixed topics[TOPICS_MAX];
    int n_topics;
    struct book books[BOOKS_MAX];
    int n_books;
    struct clients_tally tally;
    int64_t clock_changed; /* ns: when the server's wall clock did last */
    int64_t ahead_ms;      /* of it since then */
    int64_t behind_until;  /* ns: when it last was so far behind that batches were refused */
    struct msg start;
    bool one_of_several;
    bool moves;            /* the admin client moves replicas between brokers and directories */
    int brokers, replicas; /* of topics with several replicas; 0: they have one */
    bool to_goal;          /* clients only do what the goal needs */
};

void link_init(struct link *l, struct clients *c);
void link_dial(struct link *l);
void link_tick(struct link *l, int64_t max_ns); /* some time within */
/* Connects to `leader`, which leads the partition now; -1: to any broker. */
void link_move(struct link *l, int32_t leader);
enum promise promise_of(const struct book *b, bool durable_then);
void maker_start(struct maker *m);
void reader_start(struct reader *r);
void admin_start(struct admin *a);
void admin_move(struct admin *a); /* admin_moves.c */
/* Is this a temporary error for a request about a partition? */
bool passing(const struct clients *c, int16_t code);
bool topics_ready(const struct clients *c);
