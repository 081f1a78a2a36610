/* Follows the committed state of some partitions, and tells from the disks whether their replicas are whole.
 * The state comes from the newest image that a voter has in memory, because the metadata on the disks may be damaged.
 * The nodes 1 to 3 must be the voters. A set of nodes has a bit for each. */
#pragma once
#include "replica_files.h"
#include "tests/sim/node/weir_node.h"

enum { VIEW_VOTERS = 3, VIEW_NODES_MAX = 7, VIEW_PARTITIONS_MAX = 18 };
enum { TOPIC_COMPACTED = 1, TOPIC_TRIMMED = 2, TOPIC_PRUNED = 4 /* trimmed, whatever the timestamps */ };
#define EXPIRED_BEFORE_MS                                                                                    \
    INT64_C(1000000000) /* retention may delete records with earlier timestamps, and no others */
#define NODE_BIT(node) (UINT32_C(1) << (node))

uint32_t node_set_of(struct ids ids);

struct partition_state {
    int32_t leader, leader_epoch; /* a leader is above 0 */
    uint32_t replicas, isr, adding;
};

struct viewed_partition {
    struct partition_name name;
    struct uuid topic_id;
    char folder[40]; /* such as "/orders-0" */
    struct partition_state state;
    bool is_leader_witness; /* metadata/election/witnesses.h */
    uint32_t witnesses;
};

struct cluster_watch {
    struct sim_watcher watcher;
    struct sim *s;
    struct weir_node *const *nodes; /* 1 .. n */
    int n;
    struct viewed_partition partitions[VIEW_PARTITIONS_MAX];
    int n_partitions;
    /* The nodes that haven't started since their last damage, and so know nothing of files that it has added. */
    uint32_t unread;
    uint32_t absent; /* the nodes that haven't joined yet, or never return */
    int64_t offset;  /* in the metadata log */
    /* True if some partition with several replicas, followed or not, has fewer than two in its ISR. */
    bool has_exposed_partition;
};

void cluster_watch_init(struct cluster_watch *v, struct sim *s, struct weir_node *const *nodes, int n);
void cluster_watch_drop(struct cluster_watch *v);
void cluster_watch_add_topic(struct cluster_watch *v, const char *topic, int partitions,
                             int flags); /* the name isn't copied */

/* Returns why the partition isn't whole, or NULL. It is whole if
 *   - all replicas are in the ISR
 *   - every byte of every segment belongs to a valid batch, and no offset is missing
 *   - the indexes, the lists of aborted transactions and the leader epochs match the batches
 *   - the replicas agree on the offsets and the leader epoch of each committed batch, and on each record that compaction has left */
const char *cluster_watch_find_flaw(const struct cluster_watch *v, const struct viewed_partition *p,
                                    struct arena *a);
/* True if all voters run, vote, and have committed their whole logs. */
bool cluster_watch_has_all_voters(const struct cluster_watch *v);
bool cluster_watch_is_verified(const struct replica_files *r); /* by its manifest; it must have a folder */
