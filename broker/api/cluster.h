/* The cluster's brokers and partitions as a client sees them through one listener. Metadata, DescribeCluster
 * and DescribeTopicPartitions share this view. The header also has helpers for authorizing requests.
 * Loop:   the request's loop.
 * Memory: a view comes from the request's arena, and points into the loop's metadata image. So a view is
 *         valid during one callback, or for as long as a response that is built in several steps holds that
 *         image. */
#pragma once
#include "broker/control/controller/control.h"
#include "metadata/image.h"

struct node_view {
    int32_t id;
    const struct image_broker *broker;
    /* The broker's endpoint on the request's listener; NULL if it has none there. */
    const struct endpoint *at;
};

struct cluster_view {
    struct node_view *v; /* all registered brokers, sorted by id */
    int n;
};

void cluster_view_init(struct cluster_view *c, struct request *r);
/* Returns the broker with this id, or NULL if no such broker is registered. */
const struct node_view *cluster_node(const struct cluster_view *c, int32_t id);
static inline bool node_alive(const struct node_view *n)
{
    return n && n->at && !n->broker->reg.fenced;
}
/* Returns the id of the broker that responses name as the controller. That is normally this broker, because
 * every broker accepts the requests for the controller, and this broker is known to be alive. While this
 * broker is fenced, it is a random unfenced broker, or -1 if there is none. */
int32_t cluster_controller(const struct cluster_view *c, struct request *r);

/* A partition as clients see it: its leader and replicas, or the error that says why it has no leader. */
struct partition_view {
    enum err err;
    int32_t leader; /* -1 if there is no leader that can be reached through this listener */
    /* The broker ids of the replicas. The array points into the cluster's metadata or into the arena. */
    struct ids replicas;
    struct ids isr;
    struct ids offline;
};
/* How a request's version reports unreachable replicas. If `alive_only` is set, as for Metadata v0, replicas
 * without an endpoint are left out, and cause an error. `no_listener` is the error for a leader that has no
 * endpoint on the request's listener. */
struct partition_view_rules {
    bool alive_only;
    enum err no_listener;
};
void partition_view_init(struct partition_view *p, const struct cluster_view *c, struct arena *arena,
                         const struct image_partition *ip, const struct partition_view_rules *rules);
/* Points an int32 array of a generated response at `ids`, without copying. The encoder only reads it. */
#define IDS_LEND(array, ids) ((array).v = (int32_t *)(ids).v, (array).n = (ids).n)

/* Returns the client's IP address, formatted as Java formats it. */
const char *peer_ip_text(struct request *r);

/* Returns the operations that this client may do on the resource, with one bit for each of Kafka's ACL
 * operations. If the node has no authorizer, all operations are allowed. */
int32_t authorized_operations(const struct request *r, enum acl_resource type, struct slice name);
/* Returns the type of ACL resource whose rights cover the settings of `config_type` (enum config_resource).
 * The rights on the cluster cover all settings except those of topics and groups. */
enum acl_resource acl_resource_of_settings(int config_type);
/* Checks that the client may do `op` to the settings of the resource `name`. Returns E_OK, or the
 * authorization error for that type of resource. */
enum err authorize_settings(const struct request *r, enum acl_operation op, int config_type,
                            struct slice name);
/* Returns the value for the field ClusterAuthorizedOperations, which is 0 if the client may not describe the
 * cluster. */
int32_t cluster_authorized_operations(const struct request *r);
/* A callback that fills r->out with the error `err`. cluster_authorize_or_respond() returns true if the
 * client may do `op` on the cluster. Otherwise that function calls this callback, sends the response, and
 * returns false. */
typedef void (*cluster_failed_fn)(struct request *r, enum err err);
bool cluster_authorize_or_respond(struct request *r, enum acl_operation op, cluster_failed_fn failed);
/* Checks that the client may do `op` on the cluster. If so, passes the request to the controller, which
 * decides it with `decide` (control.h). Otherwise `failed` fills in the error, and the response is sent. */
void cluster_authorize_and_decide(struct request *r, enum acl_operation op, ctl_decide_fn decide,
                                  cluster_failed_fn failed);
