/* Changes one partition: its ISR, ELR, leader, replicas and directories. Every decision that changes a partition
 * uses this, so the rules of leader election are in one place (KIP-966 and KIP-455).
 *
 *   changer_init ─► changer_set_topic ─► changer_begin_change ─► set the new values in `struct change` ─► changer_emit_change
 *
 * changer_emit_change() writes one record, or none if nothing has changed and ch->is_proposal isn't set.
 *
 * A replica may lead if it is in the ISR, its broker is active and its directory is online. A leader stays as long as it may lead, except
 * in a preferred election. If the ISR is empty, the logs are compared (election.h). Where no witnesses are kept (witnesses.h), a member of
 * the ELR leads instead, as in Kafka; if there is none, the last leader does.
 *
 * Every change also acts on the health of the replicas (broker_health.h):
 *  1. Of the replicas that may lead, one with the best health does. So a leader hands over only to a healthier replica, and an unhealthy one
 *     leads rather than none. A preferred election doesn't choose a worse replica. Verified replicas go first, but nobody
 *     hands over or leaves the ISR for being unverified.
 *  2. A follower that is less healthy than its leader, or can't reach it, leaves the ISR, the worst first. But the ISR keeps
 *     min.insync.replicas: below that the high watermark stands still, which is no better than waiting for an unhealthy follower.
 *  3. If the leader's damage keeps a follower from catching up, and only a witness outside the ISR is healthier, the ISR is emptied.
 *
 * An unclean election must be allowed by the request or by unclean.leader.election.enable. It may take any active
 * replica, makes it the whole ISR and marks the partition as recovering.
 *
 * Memory: the lists in a record aren't copies. They belong to the tip, the request or the decision's work
 *         arena.
 * Always: after changer_emit_change(), ISR and ELR are subsets of the replicas and don't overlap; the leader is in the
 *         ISR, or -1. */
#pragma once
#include "base/containers/map.h"
#include "metadata/decide/decide.h"
#include "metadata/decide/walk.h"

enum { NOBODY = -1 };

/* The context for the partition changes of one decision, including broker states that the tip doesn't show yet. */
struct changer {
    const struct image *tip;
    struct ctl_out *out;
    int32_t removed; /* this broker leaves every ISR and may not lead, whatever the tip says */
    int32_t added;   /* this broker may lead, though it is fenced in the tip */
    /* This broker may have lost unsynced records: it leaves every ISR, and the ELR unless the topic is
     * durable. */
    int32_t unclean;
    bool has_lost_disk;   /* that broker has, so it leaves the ELR of durable topics too */
    int32_t unregistered; /* this broker is gone for good: it leaves the ELR, and is no witness any more */
    int timed_out;        /* counts the leaders that were elected without a witness that is away */
    enum {
        ALONE_AS_OTHERS,
        ALONE_STAYS,    /* partitions with one replica aren't changed */
        ALONE_NEW_EPOCH /* their leader stays, with a new epoch */
    } alone;
    bool elr;        /* eligible.leader.replicas.version is on */
    bool remembers;  /* later changes of this decision see the earlier ones */
    struct map seen; /* topic id and partition number -> struct seen */
    const struct image_topic *topic;
    int min_isr;          /* of that topic; a partition may have fewer replicas */
    bool unclean_allowed; /* unclean.leader.election.enable of that topic */
    bool durable;         /* its log.durable: replicated records are on disk */
    int moving; /* how many of its partitions the operator moves; counted only if the topic has throttles */
};

enum election {
    ELECT_ONLINE,
    ELECT_PREFERRED,
    ELECT_UNCLEAN, /* the topic allows it */
    ELECT_FORCED,  /* an unclean one, on request */
    ELECT_EMPTY    /* the same, and the leader begins an empty log */
};

/* The new state of a partition; fields that aren't set stay as they are. */
struct change {
    struct record_partition old;
    enum election election; /* ELECT_UNCLEAN if the topic allows it, else ELECT_ONLINE */
    struct ids replicas;
    struct ids isr;
    struct ids removing;
    struct ids adding;
    bool recovering;
    /* The leader has proposed `isr`. Then the partition epoch always rises, and an unhealthy leader stays. */
    bool is_proposal;
    int32_t dir_broker; /* the broker whose replica is in `dir` now, or NOBODY */
    struct uuid dir;
    int32_t emptied; /* this broker copies its replica anew, and is no witness any more; or NOBODY */
    /* The results of changer_emit_change(). */
    struct record_partition now;
    bool is_unclean;
};

/* remembers: set it if the decision may change a partition twice. */
void changer_init(struct changer *c, const struct image *tip, struct ctl_out *o, bool remembers);
void changer_end(struct changer *c);
void changer_set_topic(struct changer *c, const struct image_topic *t);
bool changer_begin_change(struct changer *c, int32_t index, struct change *ch); /* false: no such partition */
/* Applies rule 2 to ch->isr, which a leader has proposed. Returns false if that undoes all of the proposed changes. */
bool changer_filter_proposal(struct changer *c, struct change *ch);
void changer_depose_blocking_leader(struct changer *c, struct change *ch); /* applies rule 3 to ch->isr */
/* The health of replica `id` as a follower of `leader`: it also counts as cut off if it can't fetch from that broker. With NOBODY, its
 * health as a leader. */
enum replica_health changer_health(const struct changer *c, const struct change *ch, int32_t id,
                                   int32_t leader);
/* False if removing these replicas would leave no witness in the ISR, or delete a copy of the acknowledged records and leave fewer than
 * min.insync.replicas in sync. One power cut could then lose those records. Also false while too few of those that stay are whole:
 * they may need the others for their repair. An unregistered broker isn't waited for. */
bool changer_may_remove(const struct changer *c, const struct change *ch, struct ids gone);
/* Completes a reassignment if possible, elects a leader, and writes the record. false: nothing has changed. */
bool changer_emit_change(struct changer *c, struct change *ch);

/* Selects the partitions that changer_walk() changes. The walk removes the brokers c->removed and c->unclean from their ISR and ELR,
 * and elects leaders. */
enum change_walk {
    WALK_ISR = 1,      /* those with one of these brokers in the ISR or ELR, or as leader */
    WALK_NO_LEADER = 2 /* those without a leader */
};
/* Works in steps. false: the decision must return, and continue here when it is called again. */
bool changer_walk(struct changer *c, struct walk *w, enum change_walk what);
/* The same for partitions whose replica on c->removed is in one of these directories. */
bool changer_walk_dirs(struct changer *c, struct walk *w, struct uuids dirs);

/* These two emit the change (reassign.c). The caller has checked `target`. */
void reassignment_start(struct changer *c, struct change *ch, struct ids target, enum election election);
struct api_error reassignment_cancel(struct changer *c, struct change *ch);
bool partition_is_reassigning(const struct record_partition *p);
struct ids ids_without(struct ctl_out *o, struct ids from, struct ids gone);

/* False while metadata.version is too old: brokers then have no directories, and those of replicas are all zeros. */
bool directories_recorded(const struct image *i);
/* The directory of a new replica: known if the broker has only one; else DIR_UNASSIGNED until the broker reports it. */
struct uuid directory_for_new_replica(const struct image *tip, int32_t broker);
bool directory_is_online(const struct image_broker *b, struct uuid dir);
