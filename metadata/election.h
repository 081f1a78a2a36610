/* Elects the leader of a partition whose ISR is empty, by comparing the logs of its replicas. Pure. tests/model checks the core of these rules.
 *
 * A witness is a replica that has received every committed record (witnesses.h). Its disk may have lost some without anyone noticing. But
 * of two witnesses one is intact.
 *
 * When:
 *  1. A whole witness whose process has been in the ISR leads at once. It knows its end from memory.
 *  2. Otherwise all replicas are awaited. After the timeout, two witnesses suffice, or the only one. One of several suffices if its log
 *     can't have changed: it was closed cleanly and matches its manifest. A running broker that still reads its log is awaited, until
 *     two witnesses have waited LOADING_TIMEOUTS times as long.
 *  3. An unclean election needs no witness. If none is left, it follows by itself when all replicas have reported.
 * Who:
 *  4. Only witnesses are ranked. Kafka and weir 0.1.0 store no epochs for rule 7, so another log may seem newer, and lack records.
 *  5. The best log that extends the best witness's leads. So what survives a power cut on any replica is kept.
 *  6. Of two logs that agree, the longer is better. Offsets that no replica can supply don't count.
 *  7. Of two logs that diverge, the better one has followed the later leader: it has a record of that epoch, or has stored the epoch
 *     (broker/replica/commit.c). But no CRC covers the epoch of a batch, so a batch in doubt doesn't outrank a witness that is as long.
 *     And no log outranks two witnesses that agree: one of them is intact.
 *  8. Nothing confirms a single witness, whose disk may have been put back to an earlier state. So verified logs are ranked with it.
 *  9. A replica that became a witness by rule 5 may have crashed before it stored its epoch, and so lose to a disk that was put back. If
 *     that may be why two witnesses diverge, the timeout doesn't end the wait for the others.
 *
 * Limit:  a single batch is in doubt if its epoch is damaged, but also if a power cut without log.durable took its note (log/epoch_note.h).
 *         The last epoch of an unverified log always is. Rule 7 then errs if the other witness was put back to a diverged state.
 *         Rule 8 errs if the only witness has a damaged epoch in one batch, and has also lost the next one.
 * Always: the leader has reported a log. The numbers in a report are only compared, so they may have any value. */
#pragma once
#include "metadata/ailments.h"

enum { SUMMARY_EPOCHS_MAX = 16, SUMMARY_DAMAGE_MAX = 4 };
enum { LOADING_TIMEOUTS = 6 };

/* A replica's log while its partition has no leader. Nothing appends to it or truncates it then. */
struct log_summary {
    struct uuid topic;
    int32_t index;
    int32_t leader_epoch; /* of the partition */
    bool offline;         /* the log can't be opened, and the rest is zero */
    bool verified, damaged;
    bool was_in_sync;         /* this process has had the log open as a member of the ISR */
    bool stopped_cleanly;     /* in the broker epoch that the controller knew before this one */
    bool last_epoch_in_doubt; /* no manifest, note or second batch confirms it */
    int32_t followed_epoch;   /* log_followed_epoch() */
    int64_t start, hw, end;
    int n_epochs, n_damage;
    struct summary_epoch {
        int32_t epoch;
        int64_t start;
    } epochs[SUMMARY_EPOCHS_MAX]; /* the newest ones, in rising order */
    struct summary_range {
        int64_t first, end;
    } damage[SUMMARY_DAMAGE_MAX]; /* the first ranges that reach the high watermark */
};

struct contender {
    int32_t id;
    enum {
        CONTENDER_AWAY,    /* its broker is down, or its disk hangs */
        CONTENDER_LOADING, /* its broker runs, and will report */
        CONTENDER_OFFLINE, /* its directory has failed or is gone */
        CONTENDER_REPORTED
    } state;
    bool is_witness;
    bool is_eligible; /* it is in the ELR, so no loss of records is known */
    enum replica_health health;
    const struct log_summary *log; /* NULL unless CONTENDER_REPORTED */
    int64_t reach;                 /* set by election_decide(): the log's end by rule 6 */
};

struct log_election {
    struct contender *v; /* the registered replicas. Of equals, the first leads */
    int n;
    bool timed_out;  /* no further replica has reported for leader.election.timeout.ms */
    bool is_overdue; /* nor for LOADING_TIMEOUTS times as long */
    enum {
        UNCLEAN_FORBIDDEN,
        UNCLEAN_ALLOWED, /* by the topic: after the timeout */
        UNCLEAN_REQUESTED /* by an operator: at once, and after the timeout also without a replica that is loading */
    } unclean;
};

struct election_result {
    enum election_outcome {
        ELECTION_WAITS,
        ELECTION_CLEAN,
        ELECTION_TIMED_OUT, /* clean, but without a witness that is away */
        ELECTION_UNCLEAN
    } outcome;
    int32_t leader; /* -1 if it waits */
};

struct election_result election_decide(struct log_election *e);
