/* The injector of damage. It has one rule: ONE NODE'S DISKS MAY SUFFER ANYTHING (file_faults.def), whether it runs or not.
 * Two faults are left out. One is in misdirected.h. The other is a loss that looks like compaction, after all manifests were removed.
 *
 * Its turn ends when all replicas are whole (cluster_watch.h). If more than the bytes of their segments was hit, the node must also have
 * started again, and so have read its files. The replicas of topics that cluster_watch.h doesn't follow aren't compared, but
 * two of each partition must be in the ISR. Then it may be another node's turn.
 * A voter that silently forgets is outside Raft's model. So unless it loses its whole disk, its metadata is damaged only when
 * no election is under way and the other voters have all its entries, and is put back only while it is down.
 *
 * In a quarter of the seeds it follows another rule: it damages the segments of several replicas, at different offsets that all replicas
 * have checkpointed, and leaves one replica of a compacted log whole.
 *
 * Each seed draws its kinds of faults. Two compound ones are too rare by chance, and are aimed: damage together with the checksums that
 * would show it, and disks that go back to a moment at which a log had diverged. An operator looks after the nodes with bad disks (recipes.h). */
#pragma once
#include "cluster_watch.h"

/* Settings for a scenario that has no reason to choose others. Only the scrubber finds damage that nobody reads. The others give the
 * coordinators' topics checkpointed, closed and compacted segments. */
#define BAD_DISKS_SETTINGS                                                                                   \
    "log.flush.offset.checkpoint.interval.ms=1000", "log.scrub.interval.ms=8000", "log.roll.ms=6000",        \
        "log.cleaner.backoff.ms=5000", "log.cleaner.dedupe.buffer.size=1048576"
enum { BAD_DISKS_SETTINGS_N = 5 };

struct bad_disks;

/* The nodes are 1 .. n. only_node: no other node ever has a turn; 0: any.
 * Without log.durable, a power cut on one node and a bad disk on another can destroy both copies in an ISR of two. Only outages/ledger.h can
 * tell whether they have. A scenario that excuses no loss therefore gives both to the same node. */
struct bad_disks *bad_disks_new(struct sim *s, struct weir_node *const *nodes, int n, int only_node);
void bad_disks_drop(struct bad_disks *b);                  /* before the nodes */
struct cluster_watch *bad_disks_view(struct bad_disks *b); /* add the topics to it */
void bad_disks_separate_metadata(struct bad_disks *b,
                                 int node); /* gives it a disk of its own, before the first start */

/* Lets some seeds have misdirected batches. One can cost its whole segment, so only outages/ledger.h can judge them. */
void bad_disks_draw_misdirected_batches(struct bad_disks *b);
bool bad_disks_has_misdirected_batches(struct bad_disks *b); /* then the manifests must stay */
/* Leaves the logs of a stopped cluster as Kafka would. That is no damage. Under the second rule it does nothing. */
void bad_disks_remove_all_manifests(struct bad_disks *b);
/* Makes this seed follow the first rule, under which one node's disks may suffer anything. Call it before any damage. */
void bad_disks_hit_one_node(struct bad_disks *b);
/* Gives the node a new disk, or empties all files of a disk or of one log. The emptied files keep their names. If it is another
 * node's turn, that node is hit instead. */
void bad_disks_lose_disk(struct bad_disks *b, int node);

/* Causes a few faults. A new turn goes to a node that is down, if there is one. */
void bad_disks_damage(struct bad_disks *b);
/* Runs the simulation until a node changes a segment, and damages that folder at once: before a follower has fetched the batch, or in the
 * middle of a compaction, a repair or a move. */
void bad_disks_damage_during_a_change(struct bad_disks *b, int64_t limit_ns);
uint32_t bad_disks_nodes(const struct bad_disks *b); /* those whose turn it is */
/* True if it was that node's turn at any moment from `since_ns` on. */
bool bad_disks_was_bad(const struct bad_disks *b, int node, int64_t since_ns);
bool bad_disks_has_offline_dir(const struct bad_disks *b, int node);
/* Returns why the cluster isn't whole, or NULL. The text is valid until the simulation continues. */
const char *bad_disks_find_flaw(struct bad_disks *b);
/* Runs the simulation until the cluster is whole, and fails if that takes too long. No other fault may be left; start_nodes() starts those
 * that are down. It waits `throttled_ns` longer, for copies that a throttle slows down. A node that hasn't read its files since
 * the damage is then restarted, and must become whole again. Returns the number of faults so far. */
uint64_t bad_disks_await_repair(struct bad_disks *b, int64_t throttled_ns, void (*start_nodes)(void *arg),
                                void *arg);

/* ---- for consumers, which may get bad bytes until damage is found; `b` may be NULL ---- */

/* True if the node may have had unrepaired damage at any moment from `since_ns` on. */
bool bad_disks_was_damaged(const struct bad_disks *b, int node, int64_t since_ns);
bool bad_disks_was_hit(const struct bad_disks *b, int node, int64_t since_ns); /* by a new fault */
/* Returns the batches of the node's response up to the first that a fault has changed or misplaced. */
struct slice bad_disks_trim_records(const struct bad_disks *b, int node, int64_t asked_ns,
                                    struct slice records);
