/* A server in the simulator that responds to every request with values that fit the schema but may make no sense.
 * Most values are those of a small healthy cluster, so that a client gets far: nodes and partitions count from 0, and every
 * topic, group and user is called "t". The others are extreme, missing or repeated. */
#pragma once
#include "base/containers/list.h"
#include "proto/wire.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

#define HOSTILE_ADDRESS "10.0.0.1:9092"

struct hostile_broker {
    struct test_random random;
    uint32_t one_in; /* on average, one in this many values is hostile; 0: none */
    /* Changes a response before it is sent. May be NULL. */
    void (*edit)(int16_t key, void *response, struct arena *a);
    /* Makes the responses to all requests but ApiVersions, in place of the random ones. May be NULL. It returns E_OK to send
     * `response`, E_EOF to close the connection, or E_TIMEOUT to send nothing. */
    enum err (*respond)(struct hostile_broker *b, int16_t key, const void *request, void *response,
                        struct arena *a);
    uint16_t port;        /* 0: the port of HOSTILE_ADDRESS */
    uint32_t claimed_len; /* if not 0, each response is only a size prefix with this value */
    int responses;        /* the number of responses sent so far */
    /* private */
    struct listener listener;
    struct loop *loop;
    struct io *io;
    struct heap *heap;
};

/* Starts node 1 with this server on it. */
void hostile_broker_start(struct hostile_broker *b, struct sim *sim);
/* Starts one more server on the node of `first`. It needs a port of its own. */
void hostile_broker_add(struct hostile_broker *b, struct sim *sim, const struct hostile_broker *first);
