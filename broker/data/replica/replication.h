/* The replication state of one partition: this broker's role, the high watermark and the ISR.
 * Pure: no clock, no log, no socket. The caller passes in events and acts on the results.
 *
 *   leader                                                    follower
 *     the log grew ───► its end ──────┐                         the leader sent its high watermark
 *     a follower fetched ► its end ───┴► high watermark            └► ours, as far as the log reaches
 *                             └► ISR to propose ─► controller ─► image
 *
 * Always:
 *  1. The high watermark is never above the end of the log. A leader's high watermark never goes back. Neither
 *     does a leader epoch or a partition epoch.
 *  2. A leader's high watermark rises only to an offset that all of these have reached: the replicas in the ISR,
 *     those in a proposed ISR, followers that are about to join, and witnesses (metadata/election/witnesses.h).
 *  3. One ISR at a time is proposed. It contains the leader. A leader that owes its epoch proposes none: the witnesses that it would
 *     release may be the only ones whose logs show that its records were committed. If it can't store the epoch, its own disk is the
 *     bad one. It then admits followers, which have stored it, so that one of them can take over.
 *  4. A follower is proposed to join the ISR only when it has reached the high watermark and the start of the
 *     leader's epoch. The process that fetched must still be the registered one: its broker epoch is the image's.
 *  5. Below min.insync.replicas the high watermark stands still. So it does while the leader owes its epoch (followed_epoch.c).
 *  6. A follower that the controller has removed or refused is probably unhealthy (metadata/decide/change.h). The high watermark waits for it to join
 *     only if its lag is less than 1/100 of the time since the back-off after that ended: 10 ms after a second. So a quick follower soon
 *     joins a busy leader, and a slow one seldom holds up writes.
 *  7. A refused change is proposed again after a back-off that doubles, or when the partition has changed.
 *  8. A follower that the controller has taken out of the ISR stays a witness until the leader has proposed an ISR without it. Kafka's
 *     controllers leave it listed, so it also suffices that they accept the proposal. It is then repeated
 *     now and then, because a newer controller would believe the list.
 *  9. Tiered records are committed. A leader's high watermark passes them whatever rules 2 and 5 say.
 *
 * Not every fetch is an event: most leave out partitions that haven't changed (fetch_session.h). So fetched_ms and caught_up_ms may be
 * some seconds old, a small part of replica.lag.time.max.ms. */
#pragma once
#include "base/mem.h"

enum { REPLICAS_MAX = 64 };
enum partition_role { ROLE_NONE, ROLE_LEADER, ROLE_FOLLOWER };

struct replica {
    int32_t id;
    bool in_isr;          /* as the controller has decided */
    bool proposed;        /* in the proposed ISR; the same as in_isr if none is proposed */
    bool witness;         /* LastKnownElr lists it */
    bool released;        /* by rule 8 */
    bool active;          /* neither fenced nor about to shut down, by the image */
    bool is_barred;       /* from joining the ISR; the caller sets it before replication_propose_isr() */
    int64_t image_epoch;  /* its broker epoch in the image */
    int64_t broker_epoch; /* broker epoch of its last fetch; -1: no fetch in this leader epoch */
    int64_t end;          /* the first offset that it lacks; -1: not known */
    int64_t synced;       /* the first offset that isn't on its disk yet; 0: not known */
    int64_t start;        /* the first offset that it has; -1: not known */
    int64_t leader_end;   /* our log end offset at its last fetch */
    int64_t fetched_ms;   /* the time of its last fetch */
    int64_t caught_up_ms; /* when it last had all records */
    int64_t probation_ms; /* rule 6 counts from then; 0: it doesn't apply */
    int64_t retry_ms;     /* rule 7: it isn't proposed to join or leave before then */
    int32_t refusals;     /* since it last joined or left */
    int8_t fetches_owed;  /* until it has confirmed the leader: replication_confirm_end() */
};

struct replication {
    enum partition_role role;
    int32_t self;
    int32_t leader;
    int32_t leader_epoch;
    int32_t partition_epoch;
    int64_t epoch_start; /* the log end offset when this broker became leader */
    int64_t end;         /* log end offset; with log.durable, the end of the synced part */
    int64_t hw;
    int64_t tiered_end; /* rule 9 */
    int32_t min_isr;    /* min.insync.replicas, at most the number of replicas */
    int32_t lag_max_ms;
    int64_t end_asked, end_asked_ms; /* the last question of replication_confirm_end(); INT64_MAX: none */
    bool in_isr;
    bool owes_epoch;
    bool cannot_store_epoch;  /* the caller sets it before replication_propose_isr() */
    bool proposing;           /* an ISR was proposed, and neither refused nor seen in an image yet */
    int64_t proposed_ms;      /* the time of the last proposal */
    int64_t release_retry_ms; /* an unchanged ISR isn't proposed before then */
    int n;                    /* replicas besides this one */
    struct replica *followers;
};

void replication_init(struct replication *r, int32_t self, int64_t end, int64_t hw, int32_t lag_max_ms);
void replication_drop(struct replication *r, struct heap *h);

/* ---- events ---- */

/* The partition as the newest image has it. */
struct replication_state {
    int32_t leader, leader_epoch, partition_epoch;
    int32_t min_isr;                /* move_limit_min_isr() */
    int64_t log_end;                /* includes records that aren't synced yet */
    int64_t tiered_end;             /* 0: nothing is tiered */
    bool owes_epoch;                /* partition_owes_epoch() */
    bool is_replica;                /* this broker has a replica */
    bool in_isr;                    /* this process is, not an earlier one */
    int n;                          /* the number of other replicas */
    const struct replica *replicas; /* of each: id, in_isr, witness, active, image_epoch */
};
/* Applies new metadata, unless it is older than the known state. Returns true if the role, the leader or its epoch has changed. */
bool replication_apply_state(struct replication *r, struct heap *h, const struct replication_state *s,
                             int64_t now_ms);
/* The log grew, was flushed, or (a follower's) was truncated, and ends at `end`. true: the high watermark rose. */
bool replication_set_log_end(struct replication *r, int64_t end, int64_t now_ms);
void replication_on_epoch_stored(struct replication *r); /* the next event may raise the high watermark */
/* A follower fetches from `offset`: it has all records before it. true: the high watermark rose. */
bool replication_on_follower_fetch(struct replication *r, struct replica *f, int64_t broker_epoch,
                                   int64_t log_start, int64_t offset, int64_t now_ms);
/* A fetch response brought the leader's high watermark. true: ours rose. */
bool replication_follow_leader_hw(struct replication *r, int64_t leader_hw);

/* ---- the ISR ---- */

/* Checks whether the ISR should change. true: followers[].proposed is the new one, until an image has a newer partition epoch
 * or replication_on_proposal_refused() is called. false: it should stay as it is, or another one is proposed already. */
bool replication_propose_isr(struct replication *r, int64_t now_ms);
/* The controller has refused the proposed ISR. Don't call this if another copy of the request may have been accepted, or may still be. */
void replication_on_proposal_refused(struct replication *r, int64_t now_ms);
/* The controller has accepted an ISR of `size` members without this follower, in the current leader epoch. */
void replication_release_witness(struct replication *r, struct replica *f, int size);
/* True if a proposal would free the high watermark from a witness outside the ISR. */
bool replication_awaits_release(const struct replication *r);
/* True if the controller has refused each of the proposed changes before. */
bool replication_repeats_proposal(const struct replication *r);

/* ---- the end of the log ---- */

/* A leader may have been replaced without knowing it, and its successor may have committed `offset`. A consumer that was told that it is
 * out of range would skip or repeat records. So this returns true only when the ISR has gone on following this leader after the question
 * was first asked: each member has fetched twice, because its first fetch may have been on its way. Below min.insync.replicas a successor
 * may come from outside the ISR, so nothing is confirmed. A confirmation also serves higher offsets, until `valid_ms` after the question. */
bool replication_confirm_end(struct replication *r, int64_t offset, int64_t valid_ms, int64_t now_ms);

/* ---- queries ---- */

/* Returns NULL for this broker, and for one that has no replica. */
struct replica *replication_follower(const struct replication *r, int32_t id);
int replication_isr_size(const struct replication *r); /* with the leader */
/* Records below it are deleted on all live replicas. log_start: the leader's. */
int64_t replication_low_watermark(const struct replication *r, int64_t log_start);
/* What the fetch offset of a follower that owes the epoch counts for: too little to commit a record, or to join the ISR. */
int64_t replication_unacknowledged_offset(const struct replication *r, int64_t offset);
/* True if this broker leads, and a record that it appends now would commit without any follower. */
bool replication_commits_alone(const struct replication *r, int64_t now_ms);
/* True if enough replicas are in sync for acks=all. Checked before an append, and again when the high watermark has passed it. */
static inline bool replication_enough(const struct replication *r)
{
    return replication_isr_size(r) >= r->min_isr;
}
/* A new leader's high watermark may be lower than what clients have seen. It is exact once it has reached the start of the
 * leader's epoch. */
static inline bool replication_hw_known(const struct replication *r)
{
    return r->hw >= r->epoch_start;
}
