/* Test clients that behave like the consumers of client libraries. They join group "g" of a group_world. */
#pragma once
#include "group_world.h"

enum { PARTITIONS_MAX = 64, TOPICS = 3 };
extern const char *const group_client_topics[TOPICS]; /* a, b, c */

struct group_client {
    const char *id;    /* NULL: the client isn't running */
    const char *group; /* NULL: g */
    const char *instance;
    const char *assignor;
    const char *regex; /* NULL: none is sent. See matching() */
    int topics;        /* a bit for each of group_client_topics that it subscribes to */
    int topics_sent;   /* the value of `topics` that the group has accepted */
    int32_t epoch;
    bool has[TOPICS][PARTITIONS_MAX];

    /* Only for a client of the classic protocol, which subscribes to topic "a". It revokes all its partitions before it rejoins. */
    bool classic, member;
    struct group_request *join, *sync;
};

/* Sends one heartbeat. A fenced member drops all its partitions and rejoins with the next heartbeat. */
int16_t group_client_heartbeat(struct group_world *w, struct group_client *c);
int group_client_owned(const struct group_client *c);
/* Checks that no two running clients own the same partition. */
void group_clients_check_owners(const struct group_client *c, int n);
/* Each client sends `times` heartbeats, 5 s apart. */
void group_clients_run(struct group_world *w, struct group_client *c, int n, int times);
const char *group_client_state(struct group_world *w);
