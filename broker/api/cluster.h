/* The cluster as seen through one listener: shared by Metadata, DescribeCluster and DescribeTopicPartitions.
 * Loop:   the request's loop.
 * Memory: a view comes from the request's arena and uses the loop's image. It is valid for one callback, or
 *         as long as a long response holds that image. */
#pragma once
#include "broker/control/controller/control.h"
#include "metadata/image.h"

struct node_view {
    int32_t id;
    const struct image_broker *broker;
    const struct endpoint *at; /* on the request's listener; NULL: none */
};

struct cluster_view {
    struct node_view *v; /* all registered brokers, by id */
    int n;
};

void cluster_view_init(struct cluster_view *c, struct request *r);
const struct node_view *cluster_node(const struct cluster_view *c, int32_t id); /* NULL: not registered */
static inline bool node_alive(const struct node_view *n)
{
    return n && n->at && !n->broker->reg.fenced;
}
/* The broker that clients see as the controller: this one, because every broker accepts the controller's
 * requests and this one is alive. While it is fenced, a random unfenced one. -1: none. */
int32_t cluster_controller(const struct cluster_view *c, struct request *r);

/* A partition as clients see it: its leader, or why it has none. */
struct partition_view {
    enum err err;
    int32_t leader;      /* -1: none that can be reached through this listener */
    struct ids replicas; /* from the image or the arena */
    struct ids isr;
    struct ids offline;
};
/* alive_only: omits replicas without an endpoint and reports an error for them (Metadata v0). no_listener:
 * the error if the leader has no endpoint on this listener. */
struct partition_view_rules {
    bool alive_only;
    enum err no_listener;
};
void partition_view_init(struct partition_view *p, const struct cluster_view *c, struct arena *arena,
                         const struct image_partition *ip, const struct partition_view_rules *rules);
/* Points an int32 array of a generated response at `ids`, without copying. The encoder only reads it. */
#define IDS_LEND(array, ids) ((array).v = (int32_t *)(ids).v, (array).n = (ids).n)

/* The client's IP address, formatted as Java does. */
const char *peer_ip_text(struct request *r);

/* The operations that this client may do, one bit for each of Kafka's. All of them if the node has no authorizer. */
int32_t authorized_operations(const struct request *r, enum acl_resource type, struct slice name);
/* Returns true if the client may do `op` on the cluster. Otherwise `failed` fills r->out, and the response is sent. */
typedef void (*cluster_failed_fn)(struct request *r, enum err err);
bool cluster_authorize_or_respond(struct request *r, enum acl_operation op, cluster_failed_fn failed);
/* Calls cluster_authorize_or_respond(), then lets the controller decide (control.h). */
void cluster_authorize_and_decide(struct request *r, enum acl_operation op, ctl_decide_fn decide,
                                  cluster_failed_fn failed);
