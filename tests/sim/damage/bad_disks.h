/* The injector of damage. It has one rule: ONE NODE'S DISKS MAY SUFFER ANYTHING (file_faults.def), whether it runs or not.
 *
 * Its turn ends when it has started again, and so has read its files, and all replicas are whole (cluster_watch.h). Then it may be another
 * node's turn. A voter that silently forgets is outside Raft's model. So unless it loses its whole disk, its metadata is damaged only when
 * no election is under way and the other voters have all its entries, and is put back only while it is down.
 *
 * In a quarter of the seeds it follows another rule: it damages the segments of several replicas, at different offsets that all replicas
 * have checkpointed, and leaves one replica of a compacted log whole.
 *
 * Each seed draws its kinds of faults. An operator looks after the nodes with bad disks (recipes.h). */
#pragma once
#include "cluster_watch.h"

struct bad_disks;

/* The nodes are 1 .. n. only_node: no other node ever has a turn; 0: any. */
struct bad_disks *bad_disks_new(struct sim *s, struct weir_node *const *nodes, int n, int only_node);
void bad_disks_drop(struct bad_disks *b);                  /* before the nodes */
struct cluster_watch *bad_disks_view(struct bad_disks *b); /* add the topics to it */
void bad_disks_separate_metadata(struct bad_disks *b,
                                 int node); /* gives it a disk of its own, before the first start */

/* Causes a few faults. A new turn goes to a node that is down, if there is one. */
void bad_disks_damage(struct bad_disks *b);
uint32_t bad_disks_nodes(const struct bad_disks *b); /* those whose turn it is */
/* True if it was that node's turn at any moment from `since_ns` on. */
bool bad_disks_was_bad(const struct bad_disks *b, int node, int64_t since_ns);
bool bad_disks_has_offline_dir(const struct bad_disks *b, int node);
/* Returns why the cluster isn't whole, or NULL. The text is valid until the simulation continues. */
const char *bad_disks_find_flaw(struct bad_disks *b);
