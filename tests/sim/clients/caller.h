/* A test client that is written as sequential code: a call waits for its answer, while the simulation goes on.
 *
 *     static void run(struct caller *c)
 *     {
 *         struct MetadataRequest *in = caller_in(c, API_Metadata);
 *         struct MetadataResponse *out = caller_ask(c, 2, 12, in);      node 2, version 12
 *         …
 *     }
 *
 * Loop:   a NET loop of the clients' machine, which never fails. run() has a stack of its own there, and may end.
 * Memory: a request lives until caller_ask(), an answer until the next caller_in(). */
#pragma once
#include "connection.h"
#include "tests/sim/io/fiber.h"

enum { CALLER_NODES = 8 };

struct caller {
    struct sim *s;
    struct io *io;
    struct loop *loop;
    void (*run)(struct caller *c);
    struct fibers fibers;
    struct fiber *fiber;
    struct wire wires[CALLER_NODES]; /* by node */
    int n;                           /* nodes 1 .. n */
    const struct wire *dials;        /* what run() waits for */
    struct wire_request ask;
    struct timer timer;
    struct msg start;
};

void caller_start(struct caller *c, struct sim *s, struct io *io, struct loop *loop, int nodes,
                  void (*run)(struct caller *c));
void caller_drop(struct caller *c); /* after its machine has ended */

/* ---- from inside of run() ---- */
void *caller_in(struct caller *c, int16_t key); /* a request with defaults */
/* NULL: no connection, or it ended before the answer; a moment has passed then. */
void *caller_ask(struct caller *c, int node, int version, const void *in);
void caller_sleep(struct caller *c, int64_t ns);
/* The leader of a partition, by whichever node answers; waits until there is one. */
int caller_leader(struct caller *c, const char *topic, int32_t partition);
/* The coordinator of a group (0) or a transactional id (1). */
int caller_coordinator(struct caller *c, int8_t key_type, const char *key);
