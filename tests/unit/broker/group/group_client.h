/* Consumers of the new protocol as libraries write them, in group g of a group_world. */
#pragma once
#include "group_world.h"

enum { PARTITIONS_MAX = 64, TOPICS = 3 };
extern const char *const group_client_topics[TOPICS]; /* a, b, c */

struct group_client {
    const char *id;    /* NULL: it doesn't run */
    const char *group; /* NULL: g */
    const char *instance;
    const char *assignor;
    const char *regex; /* NULL: it doesn't say; see matching() */
    int topics;        /* bits: which of group_client_topics it subscribes to */
    int told;          /* … as the group knows */
    int32_t epoch;
    bool has[TOPICS][PARTITIONS_MAX];

    /* Of one that uses the classic protocol, and topic a alone. It gives up all it has before it joins again. */
    bool classic, member;
    struct group_ask *join, *sync;
};

/* One heartbeat. A member that is fenced gives up all it has and joins again with the next one. */
int16_t group_client_beat(struct group_world *w, struct group_client *c);
int group_client_owned(const struct group_client *c);
/* Among the members that run, nobody consumes what another one does. */
void group_clients_check_owners(const struct group_client *c, int n);
/* So many heartbeats of each, 5 s apart. */
void group_clients_run(struct group_world *w, struct group_client *c, int n, int times);
const char *group_client_state(struct group_world *w);
