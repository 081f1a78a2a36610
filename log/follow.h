/* The rules by which a replica's log becomes equal to the log of its source: when the replica appends,
 * truncates, starts anew or waits. The source of a follower is its leader. When a log moves to another
 * directory, the source of the new copy is the original log. These functions do no I/O.
 *
 *     the replica's end and last epoch ─► follow_answer() at the source ─► follow_decide() at the replica ─► one step, and again
 *
 * Both functions look only at each log's "claim": its start offset, end offset and leader epochs, whether or
 * not some records are damaged. Two logs that have the same leader epoch at an offset are equal up to that
 * offset. The source may be Kafka or a faulty node, so no answer can fail an assertion.
 *
 * Always:
 * 1. A replica appends, or raises its start offset, only if the source has found no difference between the
 *    logs. While a truncation waits for disk space, that holds for the part of the log that will stay.
 * 2. A truncation removes at least one offset, and none before the start offset. So each replica converges,
 *    whatever it claims.
 * 3. A replica saves a copy of the records that it removes (set_aside.h), except in two cases in which nobody
 *    can miss them. Either its whole log lies before the source's start offset. Or the replica is in the ISR
 *    and removes nothing below its high watermark, because the leader of an ISR has all committed records.
 *    Raising the start offset saves no copy, because the source has deleted those records on purpose.
 * 4. The replica's start offset never passes its high watermark, except when the replica restarts at the
 *    source's start offset.
 * 5. An unverified source (manifest.h) may have lost files. So no replica removes records because of offsets
 *    that such a source has read from its disk, until that source has looked for holes in its log. */
#pragma once
#include "log/log.h"

struct log_past;

/* Which records a log says it has: its start offset, end offset and leader epochs. That includes records that
 * are damaged. */
struct log_claim {
    int64_t start, end;
    const struct epochs *epochs;
};

static inline struct log_claim log_claim(const struct log *log)
{
    return (struct log_claim){log_start(log), log_end(log), log_epochs(log)};
}

/* ---- at the source ---- */

struct follow_source {
    struct log_claim log;
    int32_t leader_epoch;
    /* The records before this offset were deleted on purpose. It equals log.start, unless the log is
     * unverified (manifest.h): such a log may have lost its first files, so this offset may be lower. */
    int64_t confirmed_start;
    /* Up to this offset, the leader knows its offsets and epochs only from files that no manifest shows to be
     * complete. So followers must not truncate because of a difference below this offset. -1 if followers may
     * rely on the whole log. */
    int64_t unverified_end;
    /* The offsets of a tiered partition that only the bucket has: from the partition's start offset to the
     * local log's. Usually empty. */
    struct offset_range offloaded;
    /* The leader epoch of the record just before the local log's start offset, or else the epoch of the
     * record at that offset. It is used if the log doesn't know the leader epochs of the records that only
     * the bucket has. */
    int32_t epoch_at_start;
};

enum follow_verdict {
    FOLLOW_MATCHES,
    FOLLOW_DIVERGES,
    FOLLOW_OUT_OF_RANGE,
    FOLLOW_WITHHELD, /* the source has no answer that it can vouch for yet (invariant 5) */
    /* The replica needs records that only the bucket has. follow_answer.start is then the start of the
     * source's local log, and is no reason to delete records. */
    FOLLOW_OFFLOADED
};

struct follow_answer {
    enum follow_verdict verdict;
    int32_t leader_epoch;
    /* The start offset of the log that the replica copies from, or -1 if it isn't known: Kafka sends no
     * offsets with an error. */
    int64_t start;
    /* Only with FOLLOW_DIVERGES: the last leader epoch that both logs may share, and the offset at which that
     * epoch ends in the source's log. */
    struct epoch_end diverging;
    /* Only with FOLLOW_MATCHES: the offsets of the first batch that the source has read for the replica.
     * Empty if there is no batch. */
    struct offset_range batch;
};

/* Returns where `epoch` ends in the log of a leader whose current epoch is `leader_epoch`. Unlike
 * epochs_end_of(), it also answers for the latest epochs in which nothing was appended: those end at the
 * log's end. */
struct epoch_end follow_epoch_end(struct log_claim log, int32_t leader_epoch, int32_t epoch);
/* Compares a replica's log with the source's log, as for a Fetch request. The replica's log ends at `offset`,
 * and `last_epoch` is the leader epoch of its last batch, or -1 if it has none. The caller fills in the
 * result's `batch`. */
struct follow_answer follow_answer(const struct follow_source *source, int64_t offset, int32_t last_epoch);

/* ---- at the replica ---- */

struct follow_replica {
    struct log_claim log;
    int64_t hw;
    /* Up to this offset, the replica's log is known to be what the replica has copied from its last leader
     * (see follow_confirmed_end()). If the log differs from a new leader's log only after this offset, the
     * replica's own disk may be at fault. Such a difference therefore doesn't show that committed records
     * were lost. */
    int64_t vouched_end;
    /* The epoch of the last leader that is known to have been elected uncleanly, or 0 if there is none. */
    int32_t unclean_epoch;
    bool in_isr;
    bool is_compacted; /* the replica's topic is compacted */
};

enum follow_action {
    FOLLOW_NOTHING,
    FOLLOW_APPEND,
    FOLLOW_RAISE_START,
    FOLLOW_TRUNCATE,
    FOLLOW_RESTART,   /* remove all records, and restart the log at follow_step.offset */
    FOLLOW_ASK_START, /* ask the source for its start offset, and then decide again */
    FOLLOW_WAIT       /* the leader's answer lets the replica do nothing now; ask again later */
};

struct follow_step {
    enum follow_action action;
    int64_t offset;        /* the new start offset, or where to truncate or restart the log */
    bool sets_aside;       /* save a copy of the records that this step removes (set_aside.h) */
    int64_t committed_end; /* the removed records before this offset count as committed */
    /* Of the records that this step removes, those before this offset are in the bucket. So the replica
     * needn't save a copy of them. */
    int64_t saved_end;
    /* Only with FOLLOW_RESTART: the records before `offset` aren't deleted, but exist in the bucket
     * (past.h). */
    bool offloads;
    /* The leader epochs and producer state of the records in the bucket, or NULL if they aren't known. */
    const struct log_past *past;
};

struct follow_step follow_decide(const struct follow_replica *replica, const struct follow_answer *answer);
/* Returns the step that empties a replica's log and restarts it at past->end (FOLLOW_RESTART). It is for a
 * replica of a tiered partition whose local log doesn't continue the records in the bucket. `past` has the
 * end offset, the leader epochs and the producer state of those records. */
struct follow_step follow_decide_for_past(const struct follow_replica *replica, const struct log_past *past);

/* ---- the "entry": the leader epochs that a replica has stored when it began to follow a leader ----
 * After a crash, the entry shows which part of the log is that leader's (dir/epoch_journal.h,
 * broker/data/replica/followed_epoch.c). */

/* Fills `out` with the leader epochs that a follower stores on disk when it begins to follow a leader
 * (dir/epoch_journal.h), so that it can check its log after a crash. `out` gets the log's epochs from that of
 * the record before `kept_end` up to `leader_epoch`. So the stored epochs stay usable if the log is later
 * truncated to `kept_end`. The log must agree with the leader's log, and have all records of the epochs
 * before `leader_epoch`. */
void follow_make_entry(struct log_claim log, int32_t leader_epoch, int64_t kept_end, struct epochs *out);
/* Compares the log's leader epochs with `entry`, the epochs that the replica has stored for its last leader.
 * Returns the offset up to which they agree, so that the log is a part of that leader's log. Returns
 * log.start if the entry confirms nothing. */
int64_t follow_confirmed_end(struct log_claim log, const struct epochs *entry);
/* True if `entry`, the leader epochs that a follower has stored on disk for its leader, should be written
 * anew, because a new entry for the same leader would confirm more of the log. That happens in a copy of a
 * compacted log, where an epoch may begin later than the entry expected. */
bool follow_entry_is_outdated(struct log_claim log, const struct epochs *entry);
/* Returns the first offset from which a replica must fetch its own batches again, to compare them with the
 * leader's batches (a "probe"). Returns -1 if no probe is needed.
 * The reason: no checksum covers the leader epochs of `tail`, the batches that recovery has found beyond the
 * manifest (manifest.h, rule 8). One flipped bit there could make a diverged log look like the leader's log.
 * So the replica probes from the start of each epoch that `entry`, its epochs stored on disk, doesn't
 * confirm. */
int64_t follow_probe_end(struct log_claim log, const struct epochs *entry, struct offset_range tail);
/* Compares the replica's log with `batches`, which the replica has fetched again from its leader in order to
 * check its own batches (see follow_probe_end()). The returned step truncates at the first batch whose leader
 * epoch differs in the two logs, or whose CRC differs from that of the replica's last batch. `last_crc` is
 * that CRC, or 0 if it isn't known. One wrong epoch can hide only one wrong batch, because the leader rejects
 * the epochs after that batch. */
struct follow_step follow_decide_after_probe(const struct follow_replica *replica,
                                             const struct follow_answer *answer, struct slice batches,
                                             uint32_t last_crc);
