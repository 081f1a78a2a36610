/* A test client that is written as sequential code: a call blocks until its response arrives, while the simulation continues.
 *
 *     static void run(struct caller *c)
 *     {
 *         struct MetadataRequest *in = caller_in(c, API_Metadata);
 *         struct MetadataResponse *out = caller_request(c, 2, 12, in);      node 2, version 12
 *         …
 *     }
 *
 * Loop:   a NET loop of the clients' machine, which never fails. run() has a stack of its own there, and may end.
 * Memory: a request is valid until caller_request(), a response until the next caller_in(). */
#pragma once
#include "produce_request.h"
#include "reactions.h"
#include "tests/sim/io/fiber.h"

struct caller {
    struct sim *s;
    struct io *io;
    struct loop *loop;
    void (*run)(struct caller *c);
    struct fibers fibers;
    struct fiber *fiber;
    struct wire *wires;       /* by node */
    int n;                    /* nodes 1 .. n */
    const uint32_t *absent;   /* NULL, or a bit for each node that is no part of the cluster now */
    uint16_t port;            /* 0: 9092 */
    const struct wire *dials; /* run() waits until this connection is open */
    struct wire_request ask;
    struct timer timer;
    struct msg start;
};

void caller_start(struct caller *c, struct sim *s, struct io *io, struct loop *loop, int nodes,
                  void (*run)(struct caller *c));
void caller_drop(struct caller *c); /* call it after the clients' machine has ended */

/* ---- to be called from run() ---- */
void *caller_in(struct caller *c, int16_t key); /* returns a request with default values */
/* Sends the request and returns its response. If the connection fails first, sleeps briefly and returns NULL. */
void *caller_request(struct caller *c, int node, int version, const void *in);
void caller_sleep(struct caller *c, int64_t ns);
/* Asks random nodes for the partition's leader until there is one. */
int caller_leader(struct caller *c, const char *topic, int32_t partition);
struct uuid caller_topic_id(struct caller *c, const char *topic); /* asks until a node knows the topic */
/* Finds the coordinator of a group (key_type 0) or of a transactional id (1). */
int caller_coordinator(struct caller *c, int8_t key_type, const char *key);
/* Retries until the topic exists. settings: "name=value,name=value". */
void caller_create_topic(struct caller *c, const char *name, int partitions, int replicas,
                         const char *settings);
/* Returns a batch of one record for the current request. Its key is its value. producer_id -1: not idempotent. */
struct slice caller_batch(struct caller *c, int64_t producer_id, int32_t sequence, struct slice value);
/* Sends a request with one batch, outside of a transaction. Returns the batch's offset, or -1 if it may not be stored. */
int64_t caller_produce(struct caller *c, int node, int version, const struct ProduceRequest *in);
