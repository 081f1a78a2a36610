/* Elects the leader of a partition whose ISR is empty, by comparing the logs of its replicas. Pure. tests/model checks these rules.
 *
 * When:
 *  1. A whole witness (witnesses.h) whose process has been in the ISR leads at once. It knows its log from memory.
 *  2. Otherwise all replicas are awaited. After the timeout, two witnesses suffice, or the only one, or one that was closed cleanly and
 *     matches its manifest, or one that has kept running and whose whole log counts by rule 3. An unclean election needs none.
 * Who:
 *  3. The longest log leads, of those that have lost at no fork. Damaged offsets that no replica can supply don't count, but their
 *     repair is awaited until the timeout. They do count before good records that may be committed.
 *  4. Where logs fork, a branch with two witnesses wins. Otherwise the one with the highest stored epoch does (followed_epoch), or else
 *     the one with the newest batch. What a replica has stored describes that leader's log, so it counts for any log that agrees with it.
 *  5. Kafka stores no epochs. So if a witness at the fork comes from Kafka, the others have a say only with an
 *     epoch that is at least that of its move to weir.
 *
 * No committed record is lost. Of two witnesses one is intact. It has the record, and has stored the epoch of the commit or a later one.
 * All leaders since then have had the record too. So a branch that forks off before it has only lower stored epochs, and no intact
 * witness: it loses. A disk may lose its stored epoch, but can't invent one. The logs that are left agree, so the longest has the record.
 * A power cut may take the record from the intact witness, but not its stored epoch, which then counts for the copy on the bad disk.
 *
 * That doesn't cover what Kafka has committed, until a witness has followed a leader on this version. Rule 5 keeps those records on intact
 * disks, and no rule can do more: of two logs from Kafka that differ, either may be the one that was damaged or put back.
 *
 * Always: the leader has reported a log. The numbers in a report are only compared, so they may have any value. */
#pragma once
#include "metadata/broker_health.h"

enum { SUMMARY_EPOCHS_MAX = 16, SUMMARY_DAMAGE_MAX = 4 };
/* In one heartbeat, and in one status. With their epochs and damage, they must stay within a client's limit of elements. */
enum { LOG_REPORTS_MAX = 1000 };
enum { LOADING_TIMEOUTS = 6 };

/* A replica's log while its partition has no leader. Nothing appends to it or truncates it then. */
struct log_summary {
    struct uuid topic;
    int32_t index;
    int32_t leader_epoch; /* of the partition */
    bool offline;         /* the log can't be opened, and the rest is zero */
    bool verified, damaged;
    bool durable;          /* log.durable */
    bool was_in_sync;      /* this process has had the log open as a member of the ISR */
    bool stopped_cleanly;  /* in the broker epoch that the controller knew before this one */
    bool written_by_kafka; /* Kafka has run up to followed_epoch, and nothing is stored */
    /* A checksum proves that the log up to followed_end is a part of the log of that epoch's leader. A replica stores this before it
     * acknowledges a record, and before it joins or proposes an ISR. */
    int32_t followed_epoch;
    int64_t followed_end;
    int64_t start, hw, end;
    int n_epochs, n_stored, n_damage;
    struct summary_epoch {
        int32_t epoch;
        int64_t start;
    } epochs[SUMMARY_EPOCHS_MAX];                    /* the newest ones, in rising order */
    struct summary_epoch stored[SUMMARY_EPOCHS_MAX]; /* the same for the log of followed_epoch's leader */
    struct summary_range {
        int64_t first, end;
    } damage[SUMMARY_DAMAGE_MAX]; /* the first ranges that reach the high watermark */
};

struct contender {
    int32_t id;
    enum {
        CONTENDER_AWAY,    /* its broker is down, or its disk hangs */
        CONTENDER_LOADING, /* it will report: its broker runs, or has been gone for less than the timeout */
        CONTENDER_OFFLINE, /* its directory has failed or is gone */
        CONTENDER_REPORTED
    } state;
    bool is_witness;
    bool is_eligible; /* it is in the ELR, so no loss of records is known */
    enum replica_health health;
    const struct log_summary *log; /* NULL unless CONTENDER_REPORTED */
    /* ---- election.c's own ---- */
    int64_t reach;        /* the log's end by rule 3 */
    int32_t stored_epoch; /* that counts for it at the fork that is being decided */
    bool has_lost;        /* at a fork */
};

struct log_election {
    struct contender *v; /* the registered replicas. Of equals, the first leads */
    int n;
    bool timed_out; /* no further replica has reported for leader.election.timeout.ms */
    /* LOADING_TIMEOUTS timeouts have passed, so two witnesses no longer wait for a log to load. */
    bool is_overdue;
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
