/* A transaction coordinator without a broker around it: each step is decided, appended to a log in memory and applied, and its responses are sent at once,
 * and markers are written at once, unless a test says otherwise. */
#pragma once
#include "broker/transaction/transaction.h"
#include "proto_gen.h"
#include "tests/check.h"

struct transaction_ask {
    struct step_request r;
    struct arena arena;
    void *who; /* transaction_world.who when it was asked */
    bool answered;
    bool committed; /* … when all that was appended before had committed */
};

/* A transaction whose markers aren't written yet. */
struct pending_end {
    const char *id;
    int64_t producer_id;
    int16_t epoch, version;
    bool commit;
    int partitions;
};

struct transaction_world {
    struct heap *heap;
    struct transactions *ts;
    struct transaction_config config;
    struct step_effects fx;
    struct step_time now;
    struct arena arena; /* of requests and of the log */
    struct batch_record *log;
    int log_n, log_room;
    enum err append;   /* what the next appends end with */
    bool hold_markers; /* they stay in `ends` until transaction_world_mark() */
    struct pending_end ends[64];
    int ends_n;
    int marked; /* partitions that got a marker */
    int64_t producer_ids;
    struct list asks; /* answered ones */
    int asked, answered;
    void *who; /* asks now */
    void (*on_answer)(struct transaction_world *w, struct transaction_ask *a);
    /* A transaction begins to end; loading: the former coordinator had decided it. */
    void (*on_end)(struct transaction_world *w, const struct pending_end *e, bool loading);
};

/* transaction.version: 1 or 2. */
void transaction_world_init(struct transaction_world *w, int16_t version);
/* Every request has its response then, and no memory is left. */
void transaction_world_drop(struct transaction_world *w);
/* Time passes, deadline by deadline. */
void transaction_world_run(struct transaction_world *w, int64_t ms);
/* Another broker loads the log, which has been compacted. */
void transaction_world_failover(struct transaction_world *w);
/* The markers that were held are written. */
void transaction_world_mark(struct transaction_world *w);
/* `in` lasts as long as the world. */
struct transaction_ask *transaction_world_ask(struct transaction_world *w, int16_t api, int16_t version,
                                              const void *in);

/* What a producer knows of itself, and the last error that it got. */
struct producer {
    int64_t id;
    int16_t epoch;
    int16_t error;
};
#define NEW_PRODUCER ((struct producer){.id = -1, .epoch = -1})

struct transaction_ask *ask_init(struct transaction_world *w, const char *id, struct producer p);
struct transaction_ask *ask_add(struct transaction_world *w, const char *id, struct producer p,
                                int32_t partition);
struct transaction_ask *ask_end(struct transaction_world *w, const char *id, struct producer p, bool commit,
                                int16_t version);

/* The same for requests that get their response at once. The timeout is 60 s. */
struct producer init_producer(struct transaction_world *w, const char *id, struct producer p);
int16_t add_partition(struct transaction_world *w, const char *id, struct producer p, int32_t partition);
int16_t verify_partition(struct transaction_world *w, const char *id, struct producer p, int32_t partition);
/* What the producer is afterwards. Up to version 4 it stays as it is. */
struct producer end_transaction(struct transaction_world *w, const char *id, struct producer p, bool commit,
                                int16_t version);
struct producer producer_of(const struct transaction_ask *a);               /* as a response says */
const char *transaction_state(struct transaction_world *w, const char *id); /* "": no such id */
