/* Damages the replicas of partitions with three replicas, on running and on stopped nodes, and checks that the cluster repairs them.
 * The disks alone decide whether a damage is allowed (the rules are at the top of injector.c). The nodes 1 to 3 must be the voters. */
#pragma once
#include "tests/sim/sim.h"

/* Settings for a scenario that has no reason to choose others. The injector needs recent checkpoints. Only the scrubber finds damage that
 * nobody reads. The others give the coordinators' topics closed and compacted segments. */
#define INJECTOR_SETTINGS                                                                                    \
    "log.flush.offset.checkpoint.interval.ms=1000", "log.scrub.interval.ms=8000", "log.roll.ms=6000",        \
        "log.cleaner.backoff.ms=5000", "log.cleaner.dedupe.buffer.size=1048576"
enum { INJECTOR_SETTINGS_N = 5 };

struct injector;

enum damage_kind {
#define DAMAGE(name) DAMAGE_##name,
#include "kinds.def"
#undef DAMAGE
    DAMAGE_KINDS
};

struct injector_tally {
    uint64_t kinds[DAMAGE_KINDS];
    uint64_t running, stopped, crashed; /* the state of the node */
    uint64_t leaders, followers;
    uint64_t active, closed;   /* segments */
    uint64_t second, third;    /* one or two other replicas were damaged at that time */
    uint64_t compacted, plain; /* partitions */
};

/* nodes: the brokers are 1 .. nodes. moves: partitions get new replicas. */
struct injector *injector_new(struct sim *s, int nodes, bool moves);
void injector_drop(struct injector *j);
/* The name isn't copied. No record of the topic may be deleted by retention. */
void injector_add_topic(struct injector *j, const char *topic, int partitions, bool compacted);

/* Damages up to three replicas of one partition, as far as that is allowed now. It prefers nodes that are down. */
void injector_damage(struct injector *j);
void injector_damage_all(struct injector *j); /* the same for each partition */
/* Fails if the node has copied a batch with a wrong CRC from another node. It looks at the partitions that `text` names. Call it with each
 * log line about damage: a repair would soon remove the evidence. */
void injector_check_no_spread(struct injector *j, int node, const char *text);
/* Runs the simulation until all replicas are whole, and fails if that takes too long. No other fault may be left; start_nodes()
 * starts those that are down. Whole means:
 *   - every byte of every segment belongs to a valid batch, no offset is missing, and weir-damage lists none
 *   - the indexes and leader-epoch-checkpoint match the batches
 *   - the replicas agree on the offsets and the leader epoch of each committed batch, and on its bytes unless they are compacted
 * It waits `throttled_ns` longer, for reassignments that a throttle slows down. */
void injector_await_repair(struct injector *j, int64_t throttled_ns, void (*start_nodes)(void *arg),
                           void *arg);
const struct injector_tally *injector_tally(const struct injector *j);

/* ---- for clients; `j` may be NULL ---- */

/* A leader sends its files as they are, so a client may receive damage that no broker has found yet. Returns the batches of a response
 * up to the first that was damaged on purpose. If the partition was never damaged, it returns them all. */
struct slice injector_trim_records(const struct injector *j, const char *topic, int32_t index,
                                   struct slice records);
/* True if a replica of the partition may have been damaged at any moment from `since_ns` on. */
bool injector_was_damaged(const struct injector *j, const char *topic, int32_t index, int64_t since_ns);
