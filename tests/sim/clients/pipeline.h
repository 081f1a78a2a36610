/* A client that sends many requests of every kind on one connection without waiting for responses. It checks that within
 * PIPELINE_BOUND_S each request gets a response or the connection is closed.
 * Loop:   the loop passed to pipeline_init().
 * Memory: call pipeline_end() after the connection is closed and before the loop's machine ends. */
#pragma once
#include "connection.h"
#include "tests/check.h"

enum { PIPELINE_MAX = 100, PIPELINE_BOUND_S = 60 };

struct pipeline {
    struct wire wire;
    struct wire_request asks[PIPELINE_MAX];
    int in_flight;
    uint64_t sent, answered, long_responses;
    void (*empty)(struct pipeline *p); /* called when no request is in flight any more; may be NULL */
    void *arg;
};

void pipeline_init(struct pipeline *p, struct io *io, struct loop *loop);
void pipeline_end(struct pipeline *p);
/* Returns a free request; NULL: PIPELINE_MAX are in flight. */
struct wire_request *pipeline_next(struct pipeline *p);
/* Sends the request, with timeoutMs and maxWaitMs reduced to less than a second. False: the connection is closed. */
bool pipeline_send(struct pipeline *p, struct wire_request *a, int version, void *in);
/* Maps two arbitrary numbers to an API that brokers serve and to one of its versions. */
const struct proto_api *request_choose(uint64_t api, uint64_t version, int *chosen);
/* Fills a message with random values. Half of the topic names are `topic`, and half of the partitions are 0. */
void request_random(const struct proto_type *t, int version, struct test_random *r, struct slice topic,
                    struct arena *a, void *msg);
