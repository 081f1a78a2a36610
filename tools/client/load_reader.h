/* Asks all brokers which clients, users, topics and partitions cause their load, and adds up the responses
 * (cluster/load.h).
 * Loop: the main thread, in a session with the cluster. Memory: from session_arena(). */
#pragma once
#include "cluster/load.h"
#include "tools/client/missing_nodes.h"

/* One broker's load per second: the bytes of records that clients write and read, and the clients' requests
 * and errors. */
struct broker_load {
    int32_t id;
    double bytes_in, bytes_out, requests, errors;
};

struct cluster_load {
    struct broker_load *brokers; /* has `n_brokers` elements */
    /* One ranking for each way of splitting up the load, such as by client or by topic. Each has at most
     * `limit` rows, the busiest first. */
    struct load_rows views[LOAD_VIEWS];
    struct missing_nodes missing;
    int n_brokers; /* the number of brokers that have responded */
};

/* Reads the load of all brokers. Returns false after printing an error. With `is_optional`, a user who may
 * not describe the cluster gets an empty result instead of an error. */
bool load_read(struct tool *t, enum load_order order, int limit, bool is_optional, struct cluster_load *out);
