/* A simulated cluster of three voters, each with its metadata in /meta, and a client connection to each. The node with index i (0 to 2)
 * has the node id i + 1. */
#pragma once
#include "broker/controller/control.h"
#include "broker/controller/control_internal.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"

enum { N = 3, CLIENT = 9 };

struct trio {
    struct sim *sim;
    struct whole *v[N];
    struct io *client;
    struct wire wires[N];
    struct wire_ask asks[N];
    bool answered[N];
    int topics;
};

void trio_init(struct trio *w, uint64_t seed);
/* With more settings, "name=value". */
void trio_init_with(struct trio *w, uint64_t seed, const char *const *more, int n);
/* Like trio_init(), but without controller.quorum.voters: each directory is formatted with all three voters. */
void trio_init_formatted(struct trio *w, uint64_t seed);
/* Formats v's directory /meta with the voters 1 to n; v is down. */
void trio_format(struct sim *sim, struct whole *v, int n);
void trio_drop(struct trio *w);
/* These two run on the client's loop. */
void trio_client_begin(struct loop *loop, void *arg);
void trio_client_dial(struct loop *loop, void *arg);
void trio_dial(struct trio *w);
void trio_run(struct trio *w, int64_t ms);
/* How often node i has logged that event. */
int64_t trio_log_count(const struct trio *w, int i, enum trace_id id);
/* The index of the quorum's leader; -1: there is none. */
int trio_leader(const struct trio *w);
/* Sends a request to node i and returns the response. `in` comes from wire_in(&w->asks[i], …). */
const void *trio_ask(struct trio *w, int i, const void *in);
void trio_ask_begin(struct trio *w, int i, const void *in); /* doesn't wait: answered[i] becomes true at the end */
/* Sends node i a request to create a topic with a new name. */
void trio_create_begin(struct trio *w, int i);
/* A condition for sim_run(). arg: &answered[i]. */
bool trio_is_answered(void *arg);
/* Checks that the topic of trio_create_begin() is created within that time. */
void trio_created(struct trio *w, int i, int64_t ms);
void trio_deleted(struct trio *w, int i, int topic);
/* The offset of node i's image. */
int64_t trio_offset(const struct trio *w, int i);
/* True if all nodes have the same metadata offset. arg: the struct trio. */
bool trio_all_equal(void *arg);
/* True if the node is ready, is a voter and knows the leader. arg: the struct whole. */
bool trio_is_voter(void *arg);
/* Checks that node i stops because of an I/O error on this metadata file, and that its message names the file, the error and the remedy. */
void trio_check_stopped(const struct trio *w, int i, const char *file);
