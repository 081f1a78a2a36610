/* The rules of replication for one partition: this broker's role, the high watermark and the ISR. The module
 * is pure: it has no clock, no log and no socket. The caller passes in events, and acts on the results.
 *
 *     leader                                                    follower
 *       the log grew ───► its end ──────┐                         the leader sent its high watermark
 *       a follower fetched ► its end ───┴► high watermark            └► ours, as far as the log reaches
 *                               └► ISR to propose ─► controller ─► image
 *
 * Two words are weir's own:
 * - A "witness" is a replica that has received every committed record, even if it has just left the ISR. If
 *   the ISR becomes empty, the controller elects a leader from the witnesses (metadata/election/witnesses.h).
 *   To "release" a witness is to end that status.
 * - A replica "owes" a leader epoch until it has stored on its disk where that epoch begins
 *   (followed_epoch.c).
 *
 * Always:
 * 1. The high watermark is never above the end of the log. A leader's high watermark never goes back. Neither
 *    does a leader epoch or a partition epoch.
 * 2. A leader's high watermark rises only to an offset that all of these have reached: the replicas in the
 *    ISR, the replicas in a proposed ISR, followers that are about to join, and witnesses.
 * 3. One ISR at a time is proposed, and it contains the leader. A leader that owes its epoch proposes no ISR,
 *    because the witnesses that the proposal would release may be the only replicas whose logs show that the
 *    leader's records were committed. The exception: if the leader can't store the epoch, its own disk is the
 *    bad disk. The leader then admits followers, which have stored the epoch, so that one of them can take
 *    over.
 * 4. A follower is proposed for the ISR only when it has reached the high watermark and the start of the
 *    leader's epoch. The process that fetched must still be the registered process: its broker epoch must be
 *    the one in the metadata image. A follower that the leader has dropped for its lag must also have copied
 *    something since. So a follower that stands still, for whatever reason, causes no further proposals.
 * 5. The high watermark stands still while the ISR is below min.insync.replicas, and while the leader owes
 *    its epoch.
 * 6. A follower that the controller has removed from the ISR, or refused to add, is probably unhealthy
 *    (metadata/decide/change.h). After a back-off, the high watermark waits for such a follower to join only
 *    if the follower's lag is less than a tenth of the time since the back-off ended. For example, a
 *    follower that lags by 2 s is awaited from 20 s after the back-off on. So a follower that the controller
 *    keeps refusing seldom holds up writes, and a follower that is only slow is back within a minute.
 * 7. A change that the controller has refused is proposed again after a back-off that doubles, or when the
 *    partition has changed.
 * 8. A follower that the controller has taken out of the ISR stays a witness until the leader has proposed an
 *    ISR without that follower. Kafka's controllers leave the follower listed even then, so it also suffices
 *    that they accept the proposal. The leader then repeats the proposal now and then, because a newer
 *    controller would believe the list.
 * 9. Tiered records are committed. A leader's high watermark passes them, whatever rules 2 and 5 say.
 *
 * Not every fetch is an event for this module, because most fetches leave out the partitions that haven't
 * changed (fetch_session.h). So fetched_ms and caught_up_ms may be some seconds old, which is a small part of
 * replica.lag.time.max.ms. */
#pragma once
#include "base/mem.h"

enum { REPLICAS_MAX = 64 };
enum partition_role { ROLE_NONE, ROLE_LEADER, ROLE_FOLLOWER };

struct replica {
    int32_t id;
    bool in_isr; /* true if the follower is in the ISR that the controller has decided */
    /* True if the follower is in the proposed ISR; equals `in_isr` while no ISR is proposed. */
    bool proposed;
    /* True if the metadata's LastKnownElr lists the follower as having all committed records. */
    bool witness;
    /* True if the high watermark no longer waits for this follower, which has left the ISR but is still
     * listed as having all committed records (`witness`, rule 8). */
    bool released;
    /* True if the metadata shows the follower's broker as neither fenced nor about to shut down. */
    bool active;
    /* If true, the follower may not join the ISR; the caller sets this before replication_propose_isr(). */
    bool is_barred;
    /* True if the follower's fetches say whether it has consumers (follower_reads.h). */
    bool reports_consumers;
    int64_t image_epoch; /* the follower's broker epoch in the metadata */
    /* The broker epoch in the follower's last fetch; -1 if it hasn't fetched in this leader epoch. */
    int64_t broker_epoch;
    int64_t end; /* the follower's log end offset; -1 if not known */
    /* The first offset that the follower hasn't synced to its disk yet; 0 if not known. */
    int64_t synced;
    int64_t start;        /* the follower's log start offset; -1 if not known */
    int64_t leader_end;   /* the leader's log end offset at the time of the follower's last fetch */
    int64_t fetched_ms;   /* the time of the follower's last fetch */
    int64_t caught_up_ms; /* when the follower last had all records of the leader */
    /* The follower's log end offset when it last counted as dropped for its lag (rule 4), or -1. */
    int64_t dropped_at;
    /* When the back-off ends that began when the controller removed this follower from the ISR, or refused to
     * add it (rule 6); 0 if there was no such back-off. */
    int64_t probation_ms;
    /* Before this time, the follower isn't proposed to join or leave the ISR (rule 7). */
    int64_t retry_ms;
    /* The proposals about this follower that the controller has refused since it last joined or left the
     * ISR. */
    int32_t refusals;
    /* How many more fetches this follower must send to prove that it still follows this leader. The leader
     * needs that proof before it tells a client that an offset is out of range
     * (replication_confirm_end()). */
    int8_t fetches_owed;
};

struct replication {
    enum partition_role role;
    int32_t self;
    int32_t leader;
    int32_t previous_leader; /* the broker that led before `leader`; -1 if that is unknown */
    int32_t leader_epoch;
    int32_t partition_epoch;
    int64_t epoch_start; /* the log end offset when this broker became leader */
    int64_t end;         /* the log end offset; with log.durable, the end of the synced part */
    int64_t hw;
    /* The last leader epoch that has ended with this broker as the leader, and the high watermark then. */
    int32_t led_epoch;
    int64_t led_hw;
    int64_t tiered_end; /* the end of the records in tiered storage, which count as committed (rule 9) */
    int32_t min_isr;    /* min.insync.replicas, but at most the number of replicas */
    int32_t lag_max_ms;
    /* The offset that replication_confirm_end() was last asked to confirm, and when. `end_asked` is INT64_MAX
     * if there is no such offset. */
    int64_t end_asked, end_asked_ms;
    bool in_isr;
    bool owes_epoch;
    bool is_handing_over; /* see replication_begin_handover() */
    /* True if this broker's writes of the epoch journal, the file that stores where leader epochs begin, are
     * stuck. The caller sets this field before replication_propose_isr(). */
    bool cannot_store_epoch;
    /* True if an ISR was proposed, and has been neither refused nor seen in the metadata yet. */
    bool proposing;
    int64_t proposed_ms; /* the time of the last proposal */
    /* Before this time, the leader doesn't propose the unchanged ISR again. Such a proposal ends the high
     * watermark's wait for a follower that the controller has taken out of the ISR (rule 8). */
    int64_t release_retry_ms;
    int n; /* the number of replicas besides this broker's */
    struct replica *followers;
};

void replication_init(struct replication *r, int32_t self, int64_t end, int64_t hw, int32_t lag_max_ms);
void replication_drop(struct replication *r, struct heap *h);

/* ---- events ---- */

/* The partition's state in the newest metadata image, as the argument of replication_apply_state(). */
struct replication_state {
    int32_t leader, leader_epoch, partition_epoch;
    int32_t min_isr;    /* min.insync.replicas, as limited by move_limit_min_isr() */
    int64_t log_end;    /* includes records that aren't synced yet */
    int64_t tiered_end; /* the end of the records in tiered storage; 0 if nothing is tiered */
    /* True if this replica hasn't stored the leader epoch on its disk yet (partition_owes_epoch()). */
    bool owes_epoch;
    bool is_replica; /* this broker has a replica */
    /* True if this process is in the ISR, and not just an earlier process of this broker. */
    bool in_isr;
    int n; /* the number of other replicas */
    /* The other replicas; only id, in_isr, witness, active and image_epoch are read. */
    const struct replica *replicas;
};
/* Applies new metadata, unless it is older than the known state. Returns true if the role, the leader or the
 * leader epoch has changed. */
bool replication_apply_state(struct replication *r, struct heap *h, const struct replication_state *s,
                             int64_t now_ms);
/* Sets the log's end offset to `end`, and moves the high watermark accordingly. Call it when the log has
 * grown or was synced, or when a follower's log was truncated. Returns true if the high watermark has
 * risen. */
bool replication_set_log_end(struct replication *r, int64_t end, int64_t now_ms);
/* Notes that the leader has stored on its disk where its leader epoch begins. The high watermark stands still
 * until then, and may rise with the next append or follower fetch. */
void replication_on_epoch_stored(struct replication *r);
/* Notes that the metadata has ended this leader's epoch. No follower can join the ISR in that epoch any more, so
 * the high watermark stops waiting for those that were about to, until the next replication_apply_state(). */
void replication_begin_handover(struct replication *r);
/* Makes a follower assume that its leader also leads the next leader epoch, which the metadata has passed. */
void replication_follow_next_epoch(struct replication *r);
/* Notes that the follower `f` fetches from `offset`, and so has all records before that offset. Returns true
 * if the high watermark has risen. */
bool replication_on_follower_fetch(struct replication *r, struct replica *f, int64_t broker_epoch,
                                   int64_t log_start, int64_t offset, int64_t now_ms);
/* On a follower, applies the high watermark from the leader's fetch response. Returns true if this replica's
 * high watermark has risen. */
bool replication_follow_leader_hw(struct replication *r, int64_t leader_hw);

/* ---- the ISR ---- */

/* Returns true if the leader should propose a new ISR to the controller now. followers[].proposed then has
 * that ISR, until the metadata has a newer partition epoch, or replication_on_proposal_refused() is called.
 * Returns false if the ISR should stay as it is, or if another proposal is still pending. */
bool replication_propose_isr(struct replication *r, int64_t now_ms);
/* Withdraws the proposed ISR because the controller has refused it, and starts a back-off before the same
 * changes are proposed again. Don't call it if another copy of the request may have been accepted, or may
 * still be accepted. */
void replication_on_proposal_refused(struct replication *r, int64_t now_ms);
/* Stops the high watermark from waiting for the follower `f`, which has left the ISR, provided that `size` is
 * at least min.insync.replicas (rule 8). Call it when the controller has accepted, in the current leader
 * epoch, an ISR of `size` members without `f`. */
void replication_release_witness(struct replication *r, struct replica *f, int size);
/* Returns true if the high watermark still waits for a follower outside the ISR, and proposing the ISR would
 * end that wait (rule 8). */
bool replication_awaits_release(const struct replication *r);
/* Returns true if the proposed ISR is only a retry: each follower that it adds or removes was already in a
 * proposal that the controller refused. */
bool replication_repeats_proposal(const struct replication *r);

/* ---- the end of the log ---- */

/* Returns true if this leader may tell a client that `offset` is beyond the end of the partition.
 *
 * A leader may have been replaced without knowing it, and its successor may have committed `offset`. A
 * consumer that was wrongly told that its offset is out of range would skip or repeat records. So this
 * function returns true only when the ISR has gone on following this leader after the first call for that
 * offset. Each member must have fetched twice, because its first fetch may have been on its way already.
 * While the ISR is below min.insync.replicas, a successor may come from outside the ISR, so the result is
 * false. A confirmation also serves for higher offsets, until `valid_ms` after the first call. */
bool replication_confirm_end(struct replication *r, int64_t offset, int64_t valid_ms, int64_t now_ms);

/* ---- queries ---- */

/* Returns the follower with the broker id `id`. Returns NULL for this broker itself, and for a broker that
 * has no replica. */
struct replica *replication_follower(const struct replication *r, int32_t id);
int replication_isr_size(const struct replication *r); /* The size includes the leader. */
/* Returns the offset below which all live replicas have deleted the records. `log_start` is the leader's log
 * start offset. */
int64_t replication_low_watermark(const struct replication *r, int64_t log_start);
/* Returns the offset to use in place of a follower's fetch offset, while that follower hasn't stored the
 * leader's epoch on its disk. The result is too low to commit a record, or to let the follower join the
 * ISR. */
int64_t replication_unacknowledged_offset(const struct replication *r, int64_t offset);
/* Returns true if this broker leads, and a record that it appends now would be committed without any
 * follower. */
bool replication_commits_alone(const struct replication *r, int64_t now_ms);
/* Returns true if this broker has appended the record at `offset` as the leader of `leader_epoch`, and has
 * seen that record commit. The broker needn't lead any more. */
bool replication_has_committed(const struct replication *r, int32_t leader_epoch, int64_t offset);
/* Returns true if this leader's followers have all records before `log_end`, and the high watermark has risen
 * as far as it can. A successor from the ISR then has every record that this leader has acknowledged.
 * Fenced followers don't count, because none of them can be elected. Bit i of `fenced` is for followers[i]. */
bool replication_is_drained(const struct replication *r, int64_t log_end, uint64_t fenced);
/* Returns true if this leader's epoch is younger than `wait_ms`, and a follower in the ISR hasn't fetched in it.
 * The previous leader doesn't count, because it may have lost its place for being unreachable. */
bool replication_awaits_first_fetch(const struct replication *r, int64_t wait_ms, int64_t now_ms);
/* Returns true if the ISR has at least min.insync.replicas members, as acks=all requires. This is checked
 * before an append, and again when the high watermark has passed the appended records. */
static inline bool replication_enough(const struct replication *r)
{
    return replication_isr_size(r) >= r->min_isr;
}
/* Returns true if the leader's high watermark is certain. A new leader's high watermark may be lower than
 * what clients have already seen, until it has reached the start of the leader's epoch. */
static inline bool replication_hw_known(const struct replication *r)
{
    return r->hw >= r->epoch_start;
}
