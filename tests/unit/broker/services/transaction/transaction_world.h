/* Test fixture: a transaction coordinator without a broker. Each step is decided, appended to an in-memory log and applied. Responses
 * are sent at once. Markers are written at once unless hold_markers is set. */
#pragma once
#include "broker/services/step/owner.h"
#include "broker/services/transaction/transaction.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include "tests/check.h"

struct transaction_request {
    struct step_request r;
    struct arena arena;
    void *sender; /* transaction_world.sender when the request was sent */
    bool responded;
    bool committed; /* the response had to wait for the high watermark */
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
    struct account *user; /* of the next requests */
    struct step_effects fx;
    struct step_time now;
    struct arena arena; /* for requests and the log */
    struct batch_record *log;
    int log_n, log_capacity;
    enum err append;   /* the result of the next appends */
    bool hold_markers; /* markers stay in `ends` until transaction_world_write_markers() */
    struct pending_end ends[64];
    int ends_n;
    int marked; /* partitions that got a marker */
    int64_t producer_ids;
    struct list requests; /* requests that have their response */
    int sent, responded;
    void *sender;   /* the test's tag for the next requests */
    void *next_out; /* the next request's response, as a handler has prepared it; NULL: defaults */
    void (*on_response)(struct transaction_world *w, struct transaction_request *a);
    /* Called when a transaction needs its markers. `loading`: the previous coordinator had prepared it. */
    void (*on_end)(struct transaction_world *w, const struct pending_end *e, bool loading);
};

/* transaction.version: 1 or 2. */
void transaction_world_init(struct transaction_world *w, int16_t version);
/* Checks that every request got a response and nothing leaked. */
void transaction_world_drop(struct transaction_world *w);
void transaction_world_log_in(struct transaction_world *w, const char *user); /* "admin" is a super user */
/* Advances the clock and runs each tick that becomes due. */
void transaction_world_run(struct transaction_world *w, int64_t ms);
/* Another broker loads the log, which has been compacted. */
void transaction_world_failover(struct transaction_world *w);
/* Writes the markers that were held back. */
void transaction_world_write_markers(struct transaction_world *w);
/* Sends a request. `in` must stay valid as long as the world. */
struct transaction_request *transaction_world_send(struct transaction_world *w, int16_t api, int16_t version,
                                                   const void *in);

/* A producer's id and epoch, and the last error that it got. */
struct producer {
    int64_t id;
    int16_t epoch;
    int16_t error;
};
#define NEW_PRODUCER ((struct producer){.id = -1, .epoch = -1})

struct transaction_request *send_init(struct transaction_world *w, const char *id, struct producer p);
struct transaction_request *send_add(struct transaction_world *w, const char *id, struct producer p,
                                     int32_t partition);
struct transaction_request *send_end(struct transaction_world *w, const char *id, struct producer p,
                                     bool commit, int16_t version);

/* These send a request and expect its response at once. The transaction timeout is 60 s. */
struct producer init_producer(struct transaction_world *w, const char *id, struct producer p);
int16_t add_partition(struct transaction_world *w, const char *id, struct producer p, int32_t partition);
int16_t verify_partition(struct transaction_world *w, const char *id, struct producer p, int32_t partition);
/* Returns the producer's id and epoch afterwards. EndTxn up to version 4 doesn't change them. */
struct producer end_transaction(struct transaction_world *w, const char *id, struct producer p, bool commit,
                                int16_t version);
struct producer producer_of(const struct transaction_request *a);           /* from the response */
const char *transaction_state(struct transaction_world *w, const char *id); /* "": no such id */
