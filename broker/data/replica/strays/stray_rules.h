/* Decides whether a stray may be removed. A stray (log/dir/stray.h) is the directory of a replica that the
 * metadata no longer assigns to this broker. A broker that finds that a replica was moved away in its absence
 * can't just delete the directory: the metadata may be from a backup, and the new replicas may have lost
 * records since the move. So the broker asks those replicas first. The function is pure, and its steps are:
 *
 * - Read the stray.
 * - Ask the leader where the stray's last leader epoch ends.
 * - Ask each follower whether its log is intact.
 * - Ask the leader for the shared batch.
 *
 * The "shared batch" is the stray's last batch before the offset at which the leader ends that epoch.
 * Normally it is the stray's very last batch. The "tail" is whatever follows the shared batch: records that a
 * killed leader hadn't replicated, or a torn append. A stray is removed if all of these hold:
 *
 * 1. The stray's name says that a move has left it behind, and the metadata has the stray's topic id.
 * 2. The partition has a leader, and all replicas are in the ISR, except those that a move is still adding.
 * 3. No unclean election has followed the shared batch. `weir quorum recover` counts as an unclean election.
 * 4. Each of those replicas says that its log is verified and undamaged, and reaches beyond the shared batch.
 * 5. There is a shared batch, and the leader has the same batch, byte for byte, or retention or compaction
 *    has removed it there. Comparing epochs alone would not do, because metadata that was restored without
 *    `weir quorum recover` uses the same epochs again. If the stray's own broker leads by now, a follower's
 *    batch is compared instead.
 * 6. The tail, if there is one, is short, and on the leader that epoch reaches the stray's high watermark.
 *    The tail is first saved in a separate file, as a follower would do before a truncation (log/follow.h).
 *
 * A stray without records needs only rules 1 and 2. If rule 2 or 4 fails, the stray waits for another try. If
 * rule 3, 5 or 6 fails, the stray is kept for good, because once retention has deleted these offsets on the
 * leader, a second look would find no difference. */
#pragma once
#include "log/dir/stray.h"
#include "log/epochs.h"

enum { STRAY_TAIL_MAX = 64 << 20 };

/* What the metadata says about the partition to which a stray directory belongs. */
struct stray_partition {
    bool is_current; /* true if this process has registered, so that its metadata isn't out of date */
    bool exists;
    /* True if the partition has a leader, and all replicas are in the ISR, except those that a move is
     * adding. */
    bool is_isr_full;
    bool has_kafka;    /* true if one of the replicas runs Apache Kafka, which can't describe its log */
    bool is_only_here; /* true if the partition has come back to this broker, and has no other replica */
    int32_t leader_epoch, unclean_epoch;
    int n_replicas; /* the number of replicas to ask */
};

struct replica_answer {
    bool is_whole; /* true if the replica's log is verified and undamaged, and matches the leader's log */
    bool may_be_compacted;
    int64_t start, end;
    /* True if `batch` is set. Only the replica that is asked last has to send a batch. */
    bool has_batch;
    /* The header of the replica's batch to compare with the stray directory: the first batch that doesn't end
     * before the last batch that the stray should share with the leader. */
    struct batch_view batch;
};

/* All that is known so far about one stray directory, which is the directory of a replica that this broker no
 * longer has. stray_decide() reads this struct and names the next step. The caller carries the step out, adds
 * the result here, and asks again, until the decision is final. */
struct stray_case {
    struct stray_note note;
    struct stray_partition partition;
    bool is_read, has_topic_id;
    struct stray_cut end; /* the position after the last valid batch in the stray directory */
    bool has_leader_end;
    /* The offset at which, in the leader's log, the leader epoch of the stray directory's last valid batch
     * ends. */
    struct epoch_end leader_end;
    bool has_shared;
    struct stray_cut shared;
    /* How many replicas have answered; the replica that sends its batch answers last. */
    int n_answers;
    struct replica_answer answer; /* the newest answer */
};

enum stray_action {
    STRAY_READ,
    STRAY_ASK_EPOCH_END,
    STRAY_FIND_SHARED, /* find the stray directory's last batch before the offset stray_case.leader_end.end */
    STRAY_ASK_REPLICA,
    /* STRAY_WAIT, STRAY_KEEP and STRAY_REMOVE are final decisions: try again later, keep the directory for
     * good, or remove it. */
    STRAY_WAIT,
    STRAY_KEEP,
    /* Remove the stray directory, after saving in a separate file the records that follow the last batch that
     * it shares with the leader (stray_case.shared). */
    STRAY_REMOVE
};

struct stray_step {
    enum stray_action action;
    enum stray_cause cause; /* with STRAY_KEEP, the cause to note in the directory's name */
    const char *why;        /* with STRAY_WAIT and STRAY_KEEP, the reason for the operator; a static string */
};

struct stray_step stray_decide(const struct stray_case *c);
