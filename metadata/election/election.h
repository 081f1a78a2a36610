/* Elects the leader of a partition whose ISR is empty, by comparing the logs that its replicas report. The
 * aim is to lose no committed record, even if one replica's disk is bad. The code is pure, and tests/model
 * checks these rules.
 *
 * Words:
 * - A *witness* is a replica that has received every committed record (witnesses.h).
 * - Two logs *fork* at the first offset where they have different records. The logs that agree with each
 *   other there form a *branch*.
 * - A replica's *stored epoch* (followed_epoch) is the epoch of the last leader that it has followed. The
 *   replica stores that epoch on its disk, with the epochs of that leader's log.
 * - The *timeout* is leader.election.timeout.ms.
 *
 * When a leader is elected:
 * 1. An undamaged witness leads at once if its current process has been in the ISR. Such a process knows its
 *    log from memory.
 * 2. Otherwise the election waits for the reports of all replicas. After the timeout, any of these suffices:
 *    two witnesses; the only witness; a witness whose log was closed cleanly and matches its manifest; a
 *    witness that has kept running, and whose whole log counts by rule 3. An unclean election needs no
 *    witness.
 * Who is elected:
 * 3. Of the logs that have lost at no fork, the longest leads. Damaged offsets that no replica can supply
 *    don't count towards a log's length, but the election waits for their repair until the timeout. Such
 *    offsets do count if good records follow them that may be committed.
 * 4. Where logs fork, a branch with two witnesses wins. Otherwise the branch with the highest stored epoch
 *    wins, or else the branch with the newest batch. What a replica has stored describes its leader's log, so
 *    the stored epoch counts for any log that agrees with that leader's log.
 * 5. Kafka writes no stored epoch. So if a witness at the fork was last written by Kafka, other replicas have
 *    a say only if their stored epoch is at least the epoch in which that witness moved to weir.
 *
 * Why no committed record is lost: of two witnesses, one has an intact disk. The intact witness has the
 * record, and has stored the epoch of the commit or a later epoch. All leaders since then have had the record
 * too. So a branch that forks off before the record has only lower stored epochs, and no intact witness, and
 * therefore loses. A bad disk may lose its stored epoch, but can't invent one. The remaining logs agree, so
 * the longest has the record. A power cut may take the record from the intact witness, but not the stored
 * epoch, which then counts for the copy on the bad disk.
 *
 * That argument doesn't cover records that Kafka has committed, until a witness has followed a leader on this
 * version of weir. Rule 5 keeps those records if the disks are intact. No rule can do more: if two logs from
 * Kafka differ, either may be the one that was damaged or put back to an older state.
 *
 * Always: the elected leader has reported a log. The numbers in a report are only compared, so they may have
 *         any value. */
#pragma once
#include "metadata/broker_health.h"

enum { SUMMARY_EPOCHS_MAX = 16, SUMMARY_DAMAGE_MAX = 4 };
/* The most logs that one heartbeat, or one status response, reports. Together with their lists of epochs and
 * damaged ranges, the reports must stay within a client's limit on the elements of a message. */
enum { LOG_REPORTS_MAX = 1000 };
enum { LOADING_TIMEOUTS = 6 };

/* What a broker reports about its replica's log while the partition has no leader. Without a leader, nothing
 * appends to the log or truncates it. */
struct log_summary {
    struct uuid topic;
    int32_t index;
    int32_t leader_epoch; /* the partition's leader epoch when the report was made */
    bool offline;         /* the log can't be opened; the fields below are then zero */
    bool verified, damaged;
    bool durable;     /* the topic has log.durable */
    bool was_in_sync; /* the broker's current process has had the log open as a member of the ISR */
    /* True if the broker's previous process has shut down cleanly, and that process had the last broker epoch
     * that the controller knew before the current epoch. */
    bool stopped_cleanly;
    /* True if Kafka has written this log up to the leader epoch in `followed_epoch`, and weir hasn't yet
     * stored on disk which leader this replica follows. */
    bool written_by_kafka;
    /* The epoch of the last leader that this replica has followed. A checksum proves that this log, up to the
     * offset followed_end, is a part of that leader's log. A replica stores both numbers on its disk before
     * it acknowledges a record, and before it joins or proposes an ISR. */
    int32_t followed_epoch;
    int64_t followed_end;
    int64_t start, hw, end;
    int n_epochs, n_stored, n_damage;
    struct summary_epoch {
        int32_t epoch;
        int64_t start;
    } epochs[SUMMARY_EPOCHS_MAX]; /* the log's newest leader epochs, in rising order */
    /* The newest leader epochs and their start offsets in the log of the last leader that this replica has
     * followed, in rising order. The replica has stored this list on its disk. `followed_epoch` is that
     * leader's epoch. */
    struct summary_epoch stored[SUMMARY_EPOCHS_MAX];
    struct summary_range {
        int64_t first, end;
        /* Damaged ranges that reach the high watermark or lie above it. Some may be left out. */
    } damage[SUMMARY_DAMAGE_MAX];
};

struct contender {
    int32_t id;
    enum {
        CONTENDER_AWAY, /* the replica's broker is down, or its disk hangs */
        /* The election still expects the broker to report its log of the partition. The broker runs, or has
         * been gone for less than leader.election.timeout.ms. */
        CONTENDER_LOADING,
        CONTENDER_OFFLINE, /* the replica's log directory has failed or is gone */
        CONTENDER_REPORTED
    } state;
    bool is_witness;
    bool is_eligible; /* the replica is in the ELR, so it isn't known to have lost records */
    enum replica_health health;
    const struct log_summary *log; /* NULL unless CONTENDER_REPORTED */
    /* ---- election.c's own ---- */
    /* The log's end offset, lowered if the log has damaged offsets that don't count towards its length (rule
     * 3). */
    int64_t reach;
    /* Where this log differs from another log: the epoch of the latest leader that is known to have had this
     * log's records there (rule 4). */
    int32_t stored_epoch;
    bool has_lost; /* this log differs from another log, and has lost against that log (rule 4) */
};

struct log_election {
    /* The replicas whose brokers are registered. Of equally good replicas, the first is elected. */
    struct contender *v;
    int n;
    bool timed_out; /* no further replica has reported for leader.election.timeout.ms */
    /* True once the election has waited LOADING_TIMEOUTS times leader.election.timeout.ms. If two replicas
     * with all committed records have reported their logs, the election then stops waiting for a broker that
     * is still loading its log. */
    bool is_overdue;
    enum {
        UNCLEAN_FORBIDDEN,
        UNCLEAN_ALLOWED, /* the topic allows an unclean election, which happens after the timeout */
        /* An operator has asked for an unclean election. It happens at once, unless a replica is still
         * loading its log; then it happens after the timeout. */
        UNCLEAN_REQUESTED
    } unclean;
};

struct election_result {
    enum election_outcome {
        ELECTION_WAITS,
        ELECTION_CLEAN,
        /* A leader was elected cleanly, but only after the timeout, because a replica that has all committed
         * records is absent and hasn't reported its log. */
        ELECTION_TIMED_OUT,
        ELECTION_UNCLEAN
    } outcome;
    int32_t leader; /* -1 if the outcome is ELECTION_WAITS */
};

struct election_result election_decide(struct log_election *e);
