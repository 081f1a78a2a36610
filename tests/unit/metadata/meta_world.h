/* For tests of metadata: random records, and a controller whose batches the test commits by hand. */
#pragma once
#include "metadata/controller.h"
#include "tests/check.h"
#include "tests/wire/requests.h"

/* A random record that makes sense on `draft`; lists and names live in the arena. */
void random_record(struct test_random *r, const struct image *draft, struct arena *a,
                   struct meta_record *out);

struct ctl_world {
    struct heap *heap;
    struct controller *c;
    struct ctl_rules rules;
    struct ctl_user user; /* of the next requests */
    struct arena arena;
    struct ctl_batch *proposed[CTL_FLIGHT_MAX];
    int n_proposed;
    size_t largest; /* size of the largest batch proposed so far, in bytes */
    uint64_t seed;
    int32_t broker_epoch;
};

struct ctl_call {
    struct ctl_request r;
    int done; /* 0 waits, 1 done */
    enum err err;
};

void ctl_world_start_empty(struct ctl_world *w); /* leads an empty log */
void ctl_world_start(struct ctl_world *w);       /* also writes the bootstrap records */
/* Registers and unfences broker `id` in `rack` (NULL: none). */
void ctl_world_broker(struct ctl_world *w, int32_t id, const char *rack);
void ctl_world_submit(struct ctl_world *w, struct ctl_call *call, ctl_decide_fn decide, const void *in,
                      void *out, int16_t version);
void ctl_world_turns(struct ctl_world *w);  /* runs ctl_decide_waiting() until it has no more work */
void ctl_world_commit(struct ctl_world *w); /* commits the oldest batch in flight */
void ctl_world_settle(struct ctl_world *w); /* runs and commits until the controller is idle */
/* Submits a request, commits its records, and checks that it got a response. */
void ctl_world_call(struct ctl_world *w, ctl_decide_fn decide, const void *in, void *out, int16_t version);
void ctl_world_stop(struct ctl_world *w); /* checks that nothing leaked */

/* Runs a CreateTopics request for one topic, and returns that topic's result. */
const struct CreateTopicsResponse_CreatableTopicResult *created(struct ctl_world *w,
                                                                const struct CreateTopicsRequest *req);
/* The same for a topic without settings. */
const struct CreateTopicsResponse_CreatableTopicResult *ctl_world_topic(struct ctl_world *w, const char *name,
                                                                        int partitions, int replicas);
