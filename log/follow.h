/* How a replica comes to equal its source: a follower its leader, or the copy of a move the log that is moved. Pure.
 *
 *     the replica's end and last epoch ─► follow_answer() at the source ─► follow_decide() at the replica ─► one step, and again
 *
 * Both look only at claims, never at damage. Two logs that have the same leader epoch at an offset are equal up to it. The source may be
 * Kafka or a faulty node, so no answer fails an assertion.
 *
 * Always: 1. A replica appends, or raises its start, only if the source has found no difference.
 *            While a truncation waits for disk space, that holds for the part of the log that stays.
 *         2. A truncation removes at least one offset, and none before the start. So each replica converges, whatever it claims.
 *         3. A replica sets aside the records that it removes, unless nobody can miss them. That is so if its whole log lies before the
 *            source's start, or if it is in the ISR and removes nothing below its high watermark. The leader of an ISR has all
 *            committed records. Raising the start sets nothing aside: the source has deleted those records on purpose.
 *         4. The start never passes the replica's high watermark, except by a restart at the source's start.
 *         5. No replica removes records because of what an unverified source has read from its disk, until that source has looked
 *            for holes in its log. */
#pragma once
#include "log/log.h"

struct log_past;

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
    /* The records before it were deleted on purpose. Below log.start only if the log is unverified: it may have lost files. */
    int64_t confirmed_start;
    /* Up to here, the claim is only what the disk says; -1: followers may rely on all of it. */
    int64_t unverified_end;
    /* The offsets from the partition's start to the log's, which only the bucket has; empty as a rule. */
    struct offset_range offloaded;
    /* The leader epoch before the log's start, or else the one at it. It counts if the log lacks the epochs of those offsets. */
    int32_t epoch_at_start;
};

enum follow_verdict {
    FOLLOW_MATCHES,
    FOLLOW_DIVERGES,
    FOLLOW_OUT_OF_RANGE,
    FOLLOW_WITHHELD,
    FOLLOW_OFFLOADED /* `start` is that of the source's log, and no reason to delete anything */
};

struct follow_answer {
    enum follow_verdict verdict;
    int32_t leader_epoch;
    int64_t start; /* -1: not known. Kafka sends no offsets with an error */
    /* FOLLOW_DIVERGES: the last epoch that both may have, and its end at the source. */
    struct epoch_end diverging;
    struct offset_range batch; /* FOLLOW_MATCHES: the first batch that the source has read; empty: none */
};

/* Where `epoch` ends in a leader's log. Unlike epochs_end_of(), it knows the epochs in which nothing was appended. */
struct epoch_end follow_epoch_end(struct log_claim log, int32_t leader_epoch, int32_t epoch);
/* Answers a replica that ends at `offset`. last_epoch is -1 if it has none. The caller adds the batch. */
struct follow_answer follow_answer(const struct follow_source *source, int64_t offset, int32_t last_epoch);

/* ---- at the replica ---- */

struct follow_replica {
    struct log_claim log;
    int64_t hw;
    /* follow_confirmed_end(). A difference after it may be its own disk's fault, and so shows no loss. */
    int64_t vouched_end;
    int32_t unclean_epoch; /* of the last leader that is known to have been elected uncleanly; 0: none */
    bool in_isr;
    bool is_compacted; /* its topic is */
};

enum follow_action {
    FOLLOW_NOTHING,
    FOLLOW_APPEND,
    FOLLOW_RAISE_START,
    FOLLOW_TRUNCATE,
    FOLLOW_RESTART,   /* remove all records, and begin anew */
    FOLLOW_ASK_START, /* and decide again */
    FOLLOW_WAIT       /* the answer allows no step; ask again later */
};

struct follow_step {
    enum follow_action action;
    int64_t offset;              /* to raise the start to, truncate at, or restart at */
    bool sets_aside;             /* the records that it removes */
    int64_t committed_end;       /* of those, the ones before this offset count as committed */
    int64_t saved_end;           /* those before it are in the bucket, and aren't set aside */
    bool offloads;               /* FOLLOW_RESTART: the records before `offset` still exist (past.h) */
    const struct log_past *past; /* of those; NULL: it isn't known */
};

struct follow_step follow_decide(const struct follow_replica *replica, const struct follow_answer *answer);
/* The restart of a replica that doesn't continue the records in the bucket. */
struct follow_step follow_decide_for_past(const struct follow_replica *replica, const struct log_past *past);

/* ---- the entry by which a replica remembers its leader's epochs (broker/data/replica/followed_epoch.c) ---- */

/* For a log that agrees with the leader's, and has all records of earlier epochs. The entry also serves if it is cut down to `kept_end`. */
void follow_make_entry(struct log_claim log, int32_t leader_epoch, int64_t kept_end, struct epochs *out);
/* The log is a part of that leader's up to this offset; log.start: the entry shows nothing. */
int64_t follow_confirmed_end(struct log_claim log, const struct epochs *entry);
/* True if a new entry for the same leader would confirm more. In a copy of a compacted log, an epoch may begin later than expected. */
bool follow_entry_is_outdated(struct log_claim log, const struct epochs *entry);
/* One flipped bit in a leader epoch of the recovered tail (manifest.h) could make a fork look like the source's log. So a replica first
 * "probes": it fetches from the start of each epoch that the entry doesn't confirm. Returns the first such offset; -1: there is none. */
int64_t follow_probe_end(struct log_claim log, const struct epochs *entry, struct offset_range tail);
/* Truncates at the first of the source's batches that has another epoch here, or that differs from the replica's last batch. One wrong
 * epoch hides only one wrong batch, because the source rejects the epochs after that batch. last_crc is 0 if it isn't known. */
struct follow_step follow_decide_after_probe(const struct follow_replica *replica,
                                             const struct follow_answer *answer, struct slice batches,
                                             uint32_t last_crc);
