/* A node with the topic t, and one member of the share group g on each connection. Connection 0 also produces and changes settings. */
#pragma once
#include "broker/services/share/leader/in_flight.h"
#include "proto/schema/ShareFetch.h"
#include "tests/unit/broker/support/node_world.h"

struct share_world {
    struct node_world *node;
    struct slice group;
    struct uuid topic;
    int partitions;
    int32_t epochs[NODE_WIRES]; /* of each member's next request */
};

/* The group begins at offset 0. `setting` is one more for the broker, or NULL. memory_max is as in struct sim_options. */
struct share_world share_world_new(int partitions, const char *setting, int64_t memory_max);
void share_world_restart(struct share_world *w); /* after a kill */
/* Replaces the stored state of all partitions, as the group coordinator does. */
void share_initialize(struct share_world *w, int32_t state_epoch, int64_t start_offset);
void share_set(struct share_world *w, const char *name, const char *value); /* a setting of the group */
void share_set_for_topic(struct share_world *w, const char *name, const char *value);
void share_produce(struct share_world *w, int partition, int n); /* one batch */

/* A member's next fetch: up to 500 records of all partitions, within a second. */
struct ShareFetchRequest *share_fetch_in(struct share_world *w, int member);
/* Describes a ShareFetch response by its errors and its acquired ranges, as FIRST-LASTxCOUNT. Valid until the next call. */
const char *share_fetched(const struct ShareFetchResponse *out);
const char *share_fetch_next(struct share_world *w, int member); /* both */
/* Acknowledges records of partition 0, and returns the error code. */
int16_t share_ack(struct share_world *w, int member, int64_t first, int64_t last, enum ack_type type);
