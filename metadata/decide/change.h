/* Changes the state of one partition: its ISR, ELR, leader, replicas and directories. Every decision of the
 * controller that changes a partition uses this module, so the rules for electing leaders (KIP-966) and for
 * reassignments (KIP-455) are in one place.
 *
 *   changer_init ─► changer_set_topic ─► changer_begin_change ─► set the new values in `struct change` ─► changer_emit_change
 *
 * changer_emit_change() writes one metadata record. It writes none if nothing has changed and ch->is_proposal
 * isn't set.
 *
 * A broker is *active* if it is registered, unfenced and not shutting down. A *witness* is a replica that has
 * received every committed record (election/witnesses.h). The *tip* is the newest metadata, including
 * uncommitted records.
 *
 * A replica may lead if it is in the ISR, its broker is active and its directory is online. A leader stays as
 * long as it may lead, except in a preferred election. If the ISR is empty, the replicas' logs are compared
 * (election/election.h). For a partition whose witnesses aren't tracked, a member of the ELR leads instead,
 * as in Kafka; if the ELR is empty too, the last leader leads.
 *
 * Every change also acts on the health that the brokers report for their replicas (broker_health.h):
 * 1. Of the replicas that may lead, one with the best health leads. So a leader hands over only to a
 *    healthier replica, and an unhealthy leader is better than no leader. A preferred election doesn't choose
 *    a less healthy replica. Replicas with a verified log are chosen before unverified ones, but no replica
 *    loses its leadership or leaves the ISR for being unverified.
 * 2. A follower leaves the ISR if it is less healthy than its leader, or can't reach its leader. The worst
 *    follower leaves first. But the ISR keeps min.insync.replicas members: with fewer, the high watermark
 *    stands still, which is no better than waiting for an unhealthy follower.
 * 3. The ISR is emptied if the leader's damaged records keep a follower from catching up, and the only
 *    healthier replica is a witness outside the ISR. That witness can then be elected.
 *
 * An unclean election must be allowed by the request or by unclean.leader.election.enable. It may choose any
 * active replica, makes that replica the whole ISR, and marks the partition as recovering.
 *
 * Memory: the lists in a record aren't copies. They point into the tip, the request or the decision's work
 *         arena.
 * Always: after changer_emit_change(), the ISR and the ELR are subsets of the replicas, and don't overlap.
 *         The leader is in the ISR, or is -1. */
#pragma once
#include "base/containers/map.h"
#include "metadata/decide/decide.h"
#include "metadata/decide/walk.h"

enum { NOBODY = -1 };

/* The context that all partition changes share which the controller makes for one request. `tip` is the
 * newest metadata. The context also names brokers whose state the same request changes, so that `tip` doesn't
 * show their new state yet. */
struct changer {
    const struct image *tip;
    struct ctl_out *out;
    /* The id of a broker that is to leave every ISR and may not lead, even if the metadata in `tip` shows
     * that broker as alive. NOBODY if there is no such broker. */
    int32_t removed;
    /* The id of a broker that may lead, although the metadata in `tip` still shows that broker as fenced.
     * NOBODY if there is no such broker. */
    int32_t added;
    /* The id of a broker that may have lost unsynced records, for example in a power cut; or NOBODY. That
     * broker leaves every ISR. It also leaves the ELR (KIP-966), except in topics with log.durable, whose
     * records are synced. */
    int32_t unclean;
    /* True if the broker in the field `unclean` has lost a whole disk, and not only unsynced records. That
     * broker then leaves the ELR even in topics with log.durable. */
    bool has_lost_disk;
    /* A broker that is gone for good, or NOBODY. That broker leaves the ELR, and no longer counts as having
     * all committed records. */
    int32_t unregistered;
    /* Counts the leaders that were elected only after a timeout, because a replica that had all committed
     * records didn't report its log (ELECTION_TIMED_OUT). */
    int timed_out;
    enum {
        ALONE_AS_OTHERS,
        ALONE_STAYS,    /* partitions with one replica aren't changed */
        ALONE_NEW_EPOCH /* partitions with one replica keep their leader, but get a new leader epoch */
    } alone;
    bool elr;       /* the feature eligible.leader.replicas.version is on */
    bool remembers; /* later changes of a partition in this decision see the earlier changes */
    /* Used only if `remembers` is set. Maps a topic id and a partition number to the partition's state after
     * the changes made so far for this request (struct seen). */
    struct map seen;
    const struct image_topic *topic;
    int min_isr;          /* min.insync.replicas of `topic`; a partition may have fewer replicas than that */
    bool unclean_allowed; /* unclean.leader.election.enable of `topic` */
    bool durable;         /* log.durable of `topic`: replicas sync records before they acknowledge them */
    /* The number of partitions of `topic` that an operator is reassigning. They are counted only if the topic
     * has replication throttles. */
    int moving;
};

enum election {
    ELECT_ONLINE,
    ELECT_PREFERRED,
    ELECT_UNCLEAN, /* an unclean election is allowed by the topic's settings */
    ELECT_FORCED,  /* an unclean election that an operator has asked for */
    ELECT_EMPTY    /* like ELECT_FORCED, but the new leader begins with an empty log */
};

/* One change of a partition. changer_begin_change() fills the fields with the partition's current state, and
 * the caller overwrites those that are to change. */
struct change {
    struct record_partition old;
    /* Begins as ELECT_UNCLEAN if the topic allows unclean elections, else as ELECT_ONLINE. */
    enum election election;
    struct ids replicas;
    struct ids isr;
    struct ids removing;
    struct ids adding;
    bool recovering;
    /* True if the partition's leader has proposed `isr` with an AlterPartition request. Then the partition
     * epoch always rises, and the leader keeps its leadership even if it is unhealthy. */
    bool is_proposal;
    int32_t dir_broker; /* the broker whose replica is now in the log directory `dir`, or NOBODY */
    struct uuid dir;
    /* The id of a broker that discards its replica and copies it anew, so that the replica no longer counts
     * as having all committed records. NOBODY if there is no such broker. */
    int32_t emptied;
    /* The results of changer_emit_change(). */
    struct record_partition now;
    bool is_unclean;
    bool has_made_up_isr; /* the field `isr` has a replica that may lack committed records */
};

/* Initializes `c` for the partition changes of one request to the controller. Set `remembers` if the request
 * may change the same partition twice, so that the second change sees the first. */
void changer_init(struct changer *c, const struct image *tip, struct ctl_out *o, bool remembers);
void changer_end(struct changer *c);
void changer_set_topic(struct changer *c, const struct image_topic *t);
/* Fills `ch` with the current state of partition `index` of the topic that changer_set_topic() has set.
 * Returns false if the topic has no such partition. */
bool changer_begin_change(struct changer *c, int32_t index, struct change *ch);
/* Removes unhealthy followers from ch->isr, the new ISR that the partition's leader has proposed (rule 2 at
 * the head of this file). Returns false if the removal leaves the same ISR as before the proposal. */
bool changer_filter_proposal(struct changer *c, struct change *ch);
/* Empties ch->isr if the leader's damaged records keep a follower from catching up, and the only healthier
 * replica with all committed records is outside the ISR. With an empty ISR, that replica can be elected (rule
 * 3 at the head of this file). */
void changer_depose_blocking_leader(struct changer *c, struct change *ch);
/* Returns the health of the replica on broker `id` as a follower of broker `leader`. A replica that can't
 * fetch from `leader` counts as HEALTH_CUT_OFF, or worse. If `leader` is NOBODY, returns the replica's health
 * as a leader. */
enum replica_health changer_health(const struct changer *c, const struct change *ch, int32_t id,
                                   int32_t leader);
/* Returns true if the replicas `gone` can be removed from the partition without risking records. Returns
 * false in three cases:
 * - The ISR would keep no replica that is known to have all committed records.
 * - A copy of the acknowledged records would be deleted, and fewer than min.insync.replicas would stay in
 *   sync. One power cut could then lose those records.
 * - Too few of the remaining replicas are undamaged, so they may need the replicas `gone` for their repair.
 *   This case doesn't keep a replica whose broker is unregistered. */
bool changer_may_remove(const struct changer *c, const struct change *ch, struct ids gone);
/* Completes the partition's reassignment if possible, elects a leader, and writes the change as a metadata
 * record. Returns false, and writes no record, if nothing has changed. */
bool changer_emit_change(struct changer *c, struct change *ch);

/* Selects the partitions that changer_walk() changes. In each selected partition, the walk removes the
 * brokers c->removed and c->unclean from the ISR, updates the ELR, and elects a leader. */
enum change_walk {
    /* The partitions that have c->removed as leader, in the ISR or in the ELR. c->unclean and c->unregistered
     * must be that broker too, or NOBODY. */
    WALK_ISR = 1,
    WALK_NO_LEADER = 2 /* the partitions without a leader */
};
/* Visits all partitions that `what` selects. In each, it takes the brokers c->removed and c->unclean out of
 * the ISR, elects a leader, and writes the record. The work is done in short steps, and `w` keeps the
 * position. Returns true when all partitions are done. After false, the calling decision must return, and
 * must call this function again in its next step. */
bool changer_walk(struct changer *c, struct walk *w, enum change_walk what);
/* Takes the broker c->removed out of the ISR, and elects a leader, in each partition whose replica on that
 * broker is in one of the log directories `dirs`. Like changer_walk(), it works in steps, and returns true
 * when all partitions are done. */
bool changer_walk_dirs(struct changer *c, struct walk *w, struct uuids dirs);

/* reassignment_start() begins to reassign a partition to the replicas `target`, which the caller has already
 * validated. reassignment_cancel() cancels the partition's reassignment. Both functions write the metadata
 * record themselves (reassign.c). */
void reassignment_start(struct changer *c, struct change *ch, struct ids target, enum election election);
struct api_error reassignment_cancel(struct changer *c, struct change *ch);
bool partition_is_reassigning(const struct record_partition *p);
struct ids ids_without(struct ctl_out *o, struct ids from, struct ids gone);

/* Returns true if metadata.version is new enough to record log directories (KIP-858). Before that, brokers
 * register no directories, and the directory ids of all replicas are zero. */
bool directories_recorded(const struct image *i);
/* Returns the log directory to record for a new replica on this broker. If the broker has only one directory,
 * that is the result. Otherwise the result is DIR_UNASSIGNED, until the broker reports which directory it has
 * chosen. */
struct uuid directory_for_new_replica(const struct image *tip, int32_t broker);
bool directory_is_online(const struct image_broker *b, struct uuid dir);
