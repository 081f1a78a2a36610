/* A simulated cluster of three voters, each with its metadata in /meta, and a client connection to each. The node with index i (0 to 2)
 * has the node id i + 1. */
#pragma once
#include "broker/control/controller/control.h"
#include "broker/control/controller/control_internal.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"

enum { N = 3, CLIENT = 9 };

struct three_nodes {
    struct sim *sim;
    struct weir_node *v[N];
    struct io *client;
    struct wire wires[N];
    struct wire_request requests[N];
    bool responded[N];
    int topics;
};

void three_nodes_init(struct three_nodes *w, uint64_t seed);
/* With more settings, "name=value". */
void three_nodes_init_with(struct three_nodes *w, uint64_t seed, const char *const *more, int n);
/* The same in a new simulation with options of its own, which three_nodes_drop() frees. */
void three_nodes_init_in(struct three_nodes *w, struct sim *sim, const char *const *more, int n);
/* With one more setting, which differs from node to node. */
void three_nodes_init_each(struct three_nodes *w, uint64_t seed, const char *const own[N]);
/* Like three_nodes_init(), but without controller.quorum.voters: each directory is formatted with all three voters. */
void three_nodes_init_formatted(struct three_nodes *w, uint64_t seed);
/* Formats v's directory /meta with the voters 1 to n; v is down. */
void three_nodes_format(struct sim *sim, struct weir_node *v, int n);
void three_nodes_drop(struct three_nodes *w);
/* These two run on the client's loop. */
void three_nodes_client_begin(struct loop *loop, void *arg);
void three_nodes_client_dial(struct loop *loop, void *arg);
void three_nodes_dial(struct three_nodes *w);
void three_nodes_run(struct three_nodes *w, int64_t ms);
/* Shuts node i down, and waits until it has ended. */
void three_nodes_stop(struct three_nodes *w, int i);
/* The node registers without the feature weir.version. So at its next start, it believes that Kafka has run in its place. */
void three_nodes_start_as_kafka(struct three_nodes *w, int i);
/* How often node i has logged that event. */
int64_t three_nodes_log_count(const struct three_nodes *w, int i, enum trace_id id);
/* The index of the quorum's leader; -1: there is none. */
int three_nodes_leader(const struct three_nodes *w);
/* Sends a request to node i and returns the response. `in` comes from wire_in(&w->requests[i], …). */
const void *three_nodes_request(struct three_nodes *w, int i, const void *in);
void three_nodes_send(struct three_nodes *w, int i,
                      const void *in); /* doesn't wait: responded[i] becomes true at the end */
/* Sends node i a request to create a topic with a new name. */
void three_nodes_create_begin(struct three_nodes *w, int i);
/* A condition for sim_run(). arg: &responded[i]. */
bool three_nodes_has_response(void *arg);
/* Checks that the topic of three_nodes_create_begin() is created within that time. */
void three_nodes_wait_created(struct three_nodes *w, int i, int64_t ms);
void three_nodes_delete_topic(struct three_nodes *w, int i, int topic);
/* The offset of node i's image. */
int64_t three_nodes_offset(const struct three_nodes *w, int i);
/* True if all nodes have the same metadata offset. arg: the struct three_nodes. */
bool three_nodes_all_equal(void *arg);
/* True if the node is ready, is a voter and knows the leader. arg: the struct weir_node. */
bool three_nodes_is_voter(void *arg);
/* Checks that node i stops because of an I/O error on this metadata file, and that its message names the file, the error and the remedy. */
void three_nodes_check_stopped(const struct three_nodes *w, int i, const char *file);
