/* The *witnesses* of a partition are the replicas that have received every committed record. If the ISR
 * becomes empty, the controller compares the witnesses' logs to elect a leader (election.h). This module
 * derives the witnesses from Kafka's fields of a partition. The functions are pure.
 *
 * 1. A replica becomes a witness when a leader proposes an ISR that includes the replica. By then the replica
 *    has stored that leader's epoch, unless its disk is bad. Being elected leader doesn't make a replica a
 *    witness, unless no other witness is left, because its stored epoch may be older than the epoch in which
 *    the records were committed. The witnesses of a new partition are its ISR. If that ISR is only the
 *    leader, all replicas are witnesses, because none has missed a record yet.
 * 2. A replica stays a witness when the controller takes it out of the ISR, because the leader may have died
 *    at the same time. The leader commits no record that a witness lacks (broker/data/replica/replication.h).
 * 3. When a leader proposes an ISR of min.insync.replicas or more, only the members of that ISR stay
 *    witnesses. After an unclean election, the leader is the only witness. A replica that is removed,
 *    unregistered or copied anew stops being a witness.
 * 4. The metadata has no field for the witnesses. They are the ISR, the ELR and LastKnownElr together, except
 *    for a leader that a non-empty LastKnownElr leaves out. So the ELR keeps the meaning that it has in
 *    Kafka. LastKnownElr lists all witnesses whenever they differ from the ISR plus the ELR. Kafka elects
 *    from LastKnownElr only if it has exactly one entry, which Kafka takes for the last leader.
 *
 * Memory: results are in the arena, or point into the arguments. */
#pragma once
#include "metadata/image.h"

/* Returns true if the broker can report its logs for an election. That is so if its registration lists the
 * feature weir.version, which a Kafka broker's doesn't. */
bool broker_reports_logs(const struct image_broker *b);
/* Returns true if the controller tracks the witnesses (the replicas with all committed records) of a
 * partition with these replicas, and so can elect the partition's leader by comparing logs. Returns false if
 * Kafka's way of electing applies instead: the ELR feature is off, the partition has only one replica, or a
 * replica is on a Kafka broker. */
bool witnesses_are_kept(const struct image *image, struct ids replicas);
bool is_witness_of(const struct record_partition *p, int32_t broker);
/* Returns the replicas that have received every committed record, in the order of p->replicas. */
struct ids witnesses_of(struct arena *a, const struct record_partition *p);
/* Returns the value for the partition's field LastKnownElr, in which the metadata records the `witnesses`:
 * the replicas that have all committed records (rule 4). The partition is changing from the state `old` to
 * `now`. If the partition's newest leader is a witness, that leader is the first entry. */
struct ids witnesses_as_last_elr(struct arena *a, struct ids witnesses, const struct record_partition *old,
                                 const struct record_partition *now);
/* Returns true if the ELR of some partition may still list the broker because of records that the broker had
 * before its restart. `incarnation` is the incarnation id of the broker's current process. The function looks
 * at all partitions. */
bool witnesses_may_predate(const struct image *image, int32_t broker, struct uuid incarnation);
/* Removes the brokers in `lost`, which are gone for good, from the partition's ISR, ELR, LastKnownElr and
 * leadership, so that no election waits for them. Does nothing if that would leave no replica with all
 * committed records. The caller must raise the partition's epochs. */
void witnesses_give_up(struct arena *a, struct record_partition *p, struct ids lost);
