/* Implements `weir quorum recover`, which makes one remaining voter the only voter, when the majority of the
 * voters is lost for good. The recovery works offline: the caller holds the lock of the metadata directory,
 * and no quorum runs on that directory. There are two steps:
 *
 *     inspect   reads every batch, as a start does; changes only what a start would repair (an incomplete last
 *               append)
 *     rewrite   writes a new weir-quorum-state with an epoch that the lost voters can't have reached; appends one batch
 *               with the new configuration (this node as the only voter, kraft.version 1), and then the records of rule 4
 *
 * 1. The configuration is the first thing that is appended, as one batch. If a crash prevents that, the old
 *    configuration and the old log are still in force, at most with a higher epoch. A recovery can always be
 *    repeated.
 * 2. This directory gets a new Raft server id. Old voters send their messages to the old id, and those
 *    messages are dropped. So an old voter that comes back can't vote here, or truncate this log. But old
 *    voters that still work must not meet this node again: without a leader, they would believe that they
 *    were removed.
 * 3. From then on, everything in this log counts as committed. Whatever the other voters had committed beyond
 *    the end of this log is lost, and this node can't know whether anything was.
 * 4. Partition logs, brokers and clients may have leader epochs, partition epochs and producer ids from the
 *    lost part of the metadata. So all of these numbers are raised beyond what the lost part can have
 *    reached. Broker epochs aren't raised, because a broker whose epoch is unknown registers again.
 * 5. If the majority was lost during a takeover from Kafka (takeover.h), this node first completes the
 *    takeover from its own log.
 * 6. The recovery writes a snapshot that covers the new configuration, because Kafka 3.9 refuses a log in
 *    which several voters leave at once.
 * 7. If the lost voters were brokers too, a partition no longer waits for their replicas, provided that
 *    another replica has all its committed records (metadata/election/witnesses.h).
 * 8. Batches whose stamp (stamp.h) doesn't match this cluster are reported and accepted, because a backup
 *    must be usable when the cluster id is lost. The snapshot covers those batches, and the list in
 *    stored_batches.h drops them, so no node reads them again.
 *
 * Loop: a DISK loop, or a thread without a loop. */
#pragma once
#include "metadata/voters.h"
#include "quorum/quorum.h"

enum {
    /* A recovery of the quorum raises the Raft epoch by this much. That is more than the number of elections
     * that the missing voters can have held without this node. */
    RECOVER_EPOCHS = 1000,
    /* The highest epoch from which a recovery is allowed, so that epochs are left for later elections. */
    RECOVER_EPOCH_MAX = INT32_MAX - 1000 * RECOVER_EPOCHS
};

enum {
    RECOVER_VOTERS = 1, /* accept that the other voters are lost for good */
    /* The operator accepts that records at the end of the log, which this voter had once stored, are gone for
     * good. */
    RECOVER_END = 2
};

struct recovery {
    struct voters voters;   /* the voters before the recovery */
    int64_t log_start, end; /* the log's first offset and its next offset */
    int32_t epoch;          /* the newest epoch; after a rewrite, the epoch of the new list of voters */
    int64_t committed;      /* all records before this offset have certainly committed; 0 if unknown */
    /* The end offset that the log had when it was last synced. This field is set even if recover() returns
     * E_OFFSET_OUT_OF_RANGE, which means that the log now ends earlier. */
    int64_t reached;
    bool votes;  /* this directory is among the voters */
    bool alone;  /* this directory was the only voter */
    bool lacked; /* the end of the log was missing, and that loss is now accepted */
    /* Some batches are marked as belonging to another cluster, offset or epoch (rule 8). */
    bool has_wrong_stamps;
    char what[600]; /* the file that failed, and what was being done */
};

/* Makes this node the only voter of the quorum, or only inspects its metadata directory. `gives_up` says
 * which losses the operator accepts: the other voters (RECOVER_VOTERS), or the end of this log (RECOVER_END).
 * With 0, the directory is only inspected. Of `settings`, the function uses dir, node_id, directory_id and
 * the settings of the log. The errors:
 *   E_OFFSET_OUT_OF_RANGE    the end of the log is missing, and RECOVER_END isn't set
 *   E_INVALID_REQUEST        this node is already the only voter, and no flag is set
 *   E_UNKNOWN_LEADER_EPOCH   out->epoch is above RECOVER_EPOCH_MAX
 *   E_NOENT                  there is no metadata log
 *   any other                a file is damaged; a log line names the file and the position */
enum err recover(struct io *io, const struct quorum_settings *settings, int gives_up, struct recovery *out);

/* A recovery leaves an empty file in the metadata directory `dir`, so that the node can warn at its next start
 * of the records that may be lost. Returns true if that file was there, and removes it. */
bool quorum_take_recovery_note(struct io *io, const char *dir);
