/* A complete node in the simulator, and a client with several connections to it, each with one request at a time. */
#pragma once
#include "proto/batch.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Produce.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"

enum { NODE_CLIENT = 9, NODE_WIRES = 4 };

struct node_world {
    struct sim *sim;
    struct weir_node *whole;
    struct io *client;
    struct loop *loop;
    struct wire wires[NODE_WIRES];
    struct wire_request requests[NODE_WIRES]; /* the current request of each connection */
    bool responded[NODE_WIRES];
    struct slice raw;
    enum err end; /* the result of the last request */
};

/* Starts a node, waits until it is ready, and opens the client's connections. */
struct node_world *node_world_new(uint64_t seed, int n_dirs, const char *const *sets, int n_sets);
struct node_world *node_world_with(const struct sim_options *o, int n_dirs, const char *const *sets,
                                   int n_sets);
void node_world_start(struct node_world *w); /* waits until the node is ready */
bool node_world_try(struct node_world *w);   /* false: the start failed and the node is down again */
void node_world_stop(struct node_world *w);  /* a clean shutdown; checks that nothing has leaked */
void node_world_crash(struct node_world *w, enum sim_crash how);
void node_world_drop(struct node_world *w); /* stops the node if it is running */
void node_run(struct node_world *w, int64_t ms);

/* Returns a request with default values for connection i. It is valid until the next call for that connection. */
void *node_in(struct node_world *w, int i, int16_t key);
void node_send(struct node_world *w, int i, int version, const void *in); /* version -1: the newest */
bool node_has_response(const struct node_world *w, int i);
void *node_wait(struct node_world *w, int i,
                int64_t ms); /* returns the response; fails the test if none arrives in time */
void *node_request(struct node_world *w, int i, int version,
                   const void *in); /* node_send(), then node_wait() */

/* ---- common requests, on connection 0 ---- */
struct node_setting {
    const char *name, *value;
};
int16_t node_topic(struct node_world *w, const char *name, int partitions, const struct node_setting *v,
                   int n);
int16_t node_delete_topic(struct node_world *w, const char *name); /* returns the error code */
/* Changes one setting, over connection `wire`, and returns the error code. value NULL: deletes the setting. */
int16_t node_alter(struct node_world *w, int wire, enum config_resource type, const char *resource,
                   const char *name, const char *value);
/* Deletes the records before the offset. -1: all records. */
const struct DeleteRecordsResponse_DeleteRecordsPartitionResult *node_delete_records(struct node_world *w,
                                                                                     const char *topic,
                                                                                     int partition,
                                                                                     int64_t before);
struct node_batch {
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence;
    int n;                        /* records */
    int first;                    /* their values are "v<first>" … */
    size_t fill;                  /* padding bytes in each value */
    const char *transactional_id; /* NULL: it belongs to no transaction */
    const char *key;              /* of all records; may be NULL */
};
void node_produce_make(struct node_world *w, int i, const char *topic, int partition, int16_t acks,
                       const struct node_batch *b, const void **in);
struct ProduceResponse_PartitionProduceResponse *node_produce(struct node_world *w, const char *topic,
                                                              int partition, const struct node_batch *b);
void *node_fetch_in(struct node_world *w, int i, const char *topic, int partition, int64_t offset,
                    int wait_ms, int min_bytes);
struct FetchResponse_PartitionData *node_fetched(const void *fetch_response);
/* Counts the records in a Fetch response, and checks that from `offset` on their values are v<first>, v<first + 1> and so on. */
int node_records(struct node_world *w, const struct FetchResponse_PartitionData *p, int64_t offset,
                 int first);
/* Gives up the damaged offsets of a topic's partition 0, as `weir scrub --skip` does. */
void node_skip_damage(struct node_world *w, const char *topic);
/* Removes weir's feature from the node's registration, so that it takes itself for a Kafka broker. */
void node_pose_as_kafka(struct node_world *w);
int64_t node_offset(struct node_world *w, const char *topic, int partition,
                    int64_t timestamp); /* -1: LATEST */
