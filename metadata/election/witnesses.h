/* The witnesses of a partition: the replicas that have received every committed record. If the ISR becomes empty, their logs are compared
 * (election.h). Pure.
 *
 *  1. A replica becomes a witness when a leader proposes an ISR with it. It has then stored that leader's epoch, unless its disk is
 *     the bad one. Being elected isn't enough, unless no other witness is left: the stored epoch may be older than the records' commit.
 *     A new partition begins with its ISR. If that is only the leader, all replicas are witnesses: none has missed a record yet.
 *  2. It stays one when the controller takes it out of the ISR, because the leader may have died with it. The leader commits nothing that a
 *     witness lacks (broker/data/replica/replication.h).
 *  3. When a leader proposes an ISR of min.insync.replicas or more, only its members stay witnesses. After an unclean election only the
 *     leader does. A replica that is removed, unregistered or copied anew is no witness any more.
 *  4. The witnesses are the ISR, the ELR and LastKnownElr together, but without a leader that a non-empty LastKnownElr leaves out. So the
 *     ELR means what it means in Kafka. Kafka elects from LastKnownElr only if it has one entry, which Kafka takes for the
 *     last leader. It lists all witnesses if they differ from the ISR and the ELR.
 *
 * Memory: results are in the arena, or lent by the arguments. */
#pragma once
#include "metadata/image.h"

/* False if its registration lacks weir.version, as Kafka's does. */
bool broker_reports_logs(const struct image_broker *b);
/* False if the partition keeps Kafka's election: the ELR feature is off, it has one replica, or one on Kafka. */
bool witnesses_are_kept(const struct image *image, struct ids replicas);
bool is_witness_of(const struct record_partition *p, int32_t broker);
struct ids witnesses_of(struct arena *a, const struct record_partition *p); /* in the order of the replicas */
/* Returns LastKnownElr by rule 4 for a partition that changes from `old` to `now`. The newest leader is its first entry. */
struct ids witnesses_as_last_elr(struct arena *a, struct ids witnesses, const struct record_partition *old,
                                 const struct record_partition *now);
/* True if the broker may be in an ELR from before this process began. `incarnation` is that of the process. It looks at all partitions. */
bool witnesses_may_predate(const struct image *image, int32_t broker, struct uuid incarnation);
/* Lets the partition go on without the brokers `lost`, unless they are all its witnesses. The caller raises its epochs. */
void witnesses_give_up(struct arena *a, struct record_partition *p, struct ids lost);
