/* Three whole nodes that vote, each with its metadata below /meta, and a client at each of them. Node i, 0 to 2, is i + 1 of the
 * simulator. */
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
/* The same, but no setting says who votes: each directory was formatted with all three. */
void trio_init_formatted(struct trio *w, uint64_t seed);
/* Formats v's directory /meta with the voters 1 to n; v is down. */
void trio_format(struct sim *sim, struct whole *v, int n);
void trio_drop(struct trio *w);
/* On the client's loop. */
void trio_client_begin(struct loop *loop, void *arg);
void trio_client_dial(struct loop *loop, void *arg);
void trio_dial(struct trio *w);
void trio_run(struct trio *w, int64_t ms);
/* How often node i told that. */
int64_t trio_log_count(const struct trio *w, int i, enum trace_id id);
/* -1: none. */
int trio_leader(const struct trio *w);
/* Node i's answer. `in` is of wire_in(&w->asks[i], …). */
const void *trio_ask(struct trio *w, int i, const void *in);
void trio_ask_begin(struct trio *w, int i, const void *in); /* answered[i] tells when it is over */
/* A topic, asked of node i. */
void trio_create_begin(struct trio *w, int i);
/* arg: answered[i]. */
bool trio_is_answered(void *arg);
/* It was, within that time. */
void trio_created(struct trio *w, int i, int64_t ms);
void trio_deleted(struct trio *w, int i, int topic);
/* The offset of node i's image. */
int64_t trio_offset(const struct trio *w, int i);
/* arg: the struct trio */
bool trio_all_equal(void *arg);
/* It is up, votes and knows who leads. arg: the struct whole */
bool trio_is_voter(void *arg);
/* Node i ends, because a file of its metadata directory has failed, and says which, why, and what to do. */
void trio_check_stopped(const struct trio *w, int i, const char *file);
