/* If this broker doesn't lead a requested partition, the response names the leader and its address (KIP-951).
 * The client can then go to the leader without a Metadata request.
 * Loop:   the request's loop.
 * Memory: the results lie in the request's arena and in the loop's metadata image, and are valid during one
 *         callback. */
#pragma once
#include "broker/api/cluster.h"

struct new_leaders {
    struct request *request;
    struct cluster_view cluster; /* The cluster's brokers. The first new_leaders_look_up() fills this in. */
    const struct node_view **v;  /* the leaders that the response names, each once */
    int n;
};

struct new_leader {
    int32_t id; /* the leader's broker id; -1 if this broker knows no leader */
    int32_t epoch;
};

/* Returns the partition's leader according to the newest metadata, and adds that broker to l->v. The id is -1
 * if the leader is unknown, fenced, not on the request's listener, or this broker itself. */
struct new_leader new_leaders_look_up(struct new_leaders *l, const struct uuid *topic_id, int32_t partition);

/* Fills `array`, which is the field node_endpoints of a response, with the addresses of the leaders that
 * new_leaders_look_up() has collected in `l`. */
#define NEW_LEADERS_FILL(l, type, array)                                                                     \
    do {                                                                                                     \
        PROTO_ARRAY_NEW(&(l)->request->arena, type, array, (l)->n);                                          \
        for (int i_ = 0; i_ < (l)->n; i_++)                                                                  \
            (array).v[i_] =                                                                                  \
                (struct type){.node_id = (l)->v[i_]->id,                                                     \
                              .host = arena_copy(&(l)->request->arena, (l)->v[i_]->at->host),                \
                              .port = (l)->v[i_]->at->port,                                                  \
                              .rack = arena_copy(&(l)->request->arena, (l)->v[i_]->broker->reg.rack)};       \
    } while (0)
