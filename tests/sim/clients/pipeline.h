/* A client that sends many requests of every kind on one connection without waiting for answers. It judges that each of them
 * is answered, or the connection closed, within PIPELINE_BOUND_S.
 * Loop:   the one it was made for.
 * Memory: pipeline_end() before the loop's machine ends; the connection is closed by then. */
#pragma once
#include "connection.h"
#include "tests/check.h"

enum { PIPELINE_MAX = 100, PIPELINE_BOUND_S = 60 };

struct pipeline {
    struct wire wire;
    struct wire_request asks[PIPELINE_MAX];
    int in_flight;
    uint64_t sent, answered, long_answers;
    void (*empty)(struct pipeline *p); /* nothing is in flight any more; may be NULL */
    void *arg;
};

void pipeline_init(struct pipeline *p, struct io *io, struct loop *loop);
void pipeline_end(struct pipeline *p);
/* For the next request; NULL: so many are in flight already. */
struct wire_request *pipeline_next(struct pipeline *p);
/* Sends it. What the broker may wait for (timeoutMs, maxWaitMs) is made a second at most. False: the connection is closed. */
bool pipeline_send(struct pipeline *p, struct wire_request *a, int version, void *in);
/* Chooses an API that a broker serves its clients, and one of its versions, by any two numbers. */
const struct proto_api *request_choose(uint64_t api, uint64_t version, int *chosen);
/* A message of random values, where half of the topics are `topic` and half of the partitions 0. */
void request_random(const struct proto_type *t, int version, struct test_random *r, struct slice topic,
                    struct arena *a, void *msg);
