/* A replicated topic on the nodes of three_nodes_world.h: its records, its replicas and their files. */
#pragma once
#include "metadata/record.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/three_nodes_world.h"

/* Creates the topic t with one setting. Its partitions have replicas on the first n nodes, and node 0 leads them. */
struct uuid three_nodes_topic(struct three_nodes *w, int partitions, int n, const char *setting,
                              const char *value);
/* Changes a setting of t. */
void three_nodes_set(struct three_nodes *w, const char *name, const char *value);
/* Sends one batch of n records to node i. */
struct ProduceRequest *three_nodes_produce_in(struct three_nodes *w, int i, struct uuid topic,
                                              int32_t partition, int16_t acks, int n);
void three_nodes_produce(struct three_nodes *w, int i, struct uuid topic, int32_t partition, int n);
/* The error in the response that connection i has received for a request of three_nodes_produce_in(). */
enum err three_nodes_produce_error(const struct three_nodes *w, int i);
/* Has node i delete the records of t's partition 0 before the offset. Returns the error code. */
int16_t three_nodes_delete_records(struct three_nodes *w, int i, int64_t before);
/* Requests the reassignment of t's partition to these brokers (1 to 3). Without brokers, cancels it. Returns the error code. */
int16_t three_nodes_reassign(struct three_nodes *w, int32_t partition, struct ids brokers);
/* The same, but the request goes to the node with the index `i`. */
int16_t three_nodes_reassign_at(struct three_nodes *w, int i, int32_t partition, struct ids brokers);
/* The size of the first segment of t's partition on node i. -1: the node has no such file. */
int64_t three_nodes_replica_size(const struct three_nodes *w, int i, int32_t partition);
/* Waits until the reassignment of t's partition has ended. */
void three_nodes_wait_reassigned(struct three_nodes *w, int32_t partition);
/* Removes the files of node i whose paths contain `part`. */
void three_nodes_remove_files(struct three_nodes *w, int i, const char *part);
void weir_node_remove_files(struct weir_node *node, const char *part);
