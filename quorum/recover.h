/* `weir quorum recover`: makes one remaining voter the only voter when the majority is lost for good. It works
 * offline: the caller holds the directory's lock, and no quorum runs on it. It has two steps:
 *
 *     inspect   reads every batch, as a start does; changes only what a start would repair (an incomplete last
 *               append)
 *     rewrite   writes a new weir-quorum-state with an epoch that the lost voters can't have reached; appends one batch
 *               with the new configuration (this node alone, kraft.version 1), and then the records of rule 4
 *
 *  1. The configuration is the first thing appended, as one batch. If a crash prevents that, the old configuration and
 *     the old log are still in force, at most with a higher epoch. Recovery can always be repeated.
 *  2. This directory gets a new server id. Old voters send their messages to the old id, and these are dropped.
 *     So an old voter that comes back can't vote here or truncate this log. But old voters that work must not
 *     meet this node again: without a leader, they would believe that they were removed.
 *  3. Everything in this log counts as committed from then on. What the others had committed beyond its end is
 *     lost, and this node can't know whether there was any.
 *  4. Logs, brokers and clients may have leader epochs, partition epochs and producer ids from the lost part. So all of these are
 *     raised beyond what it can have reached. Broker epochs aren't: a broker whose epoch is unknown registers again.
 *  5. If the majority was lost during a takeover from Kafka (takeover.h), this node first ends the takeover from its own log.
 *  6. A snapshot covers the new configuration. Kafka 3.9 refuses a log in which several voters leave at once.
 *  7. If the lost voters were brokers too, partitions that have another witness no longer wait for them (metadata/election/witnesses.h).
 *  8. Wrong stamps (stamp.h) are reported and accepted, because a backup must be usable when the cluster id is lost. The snapshot covers
 *     those batches, and they are no longer listed (stored_batches.h), so no node reads them again.
 *
 * Loop: a DISK loop, or a thread without one. */
#pragma once
#include "metadata/voters.h"
#include "quorum/quorum.h"

enum {
    RECOVER_EPOCHS = 1000, /* more elections than the lost voters can have held */
    RECOVER_EPOCH_MAX = INT32_MAX - 1000 * RECOVER_EPOCHS /* leaves epochs for later elections */
};

enum {
    RECOVER_VOTERS = 1, /* give up the other voters */
    RECOVER_END = 2     /* give up the end of the log, which this voter had stored and has lost */
};

struct recovery {
    struct voters voters;   /* the voters before the recovery */
    int64_t log_start, end; /* the log's first offset and its next offset */
    int32_t epoch;          /* the newest; after the rewrite, that of the configuration */
    int64_t committed;      /* everything before it has certainly committed; 0: unknown */
    int64_t reached;        /* where the log once ended; also set after E_OFFSET_OUT_OF_RANGE */
    bool votes;             /* this directory is among the voters */
    bool alone;             /* this directory was the only voter */
    bool lacked;            /* the end of the log was missing, and is given up now */
    bool has_wrong_stamps;  /* rule 8 */
    char what[600];         /* the file that failed, and what was being done */
};

/* settings: dir, node_id, directory_id and those of the log. gives_up: flags from above; 0: only inspect.
 * E_OFFSET_OUT_OF_RANGE    the end of the log is missing, and RECOVER_END isn't set
 * E_INVALID_REQUEST        this node is already the only voter, and no flag is set
 * E_UNKNOWN_LEADER_EPOCH   out->epoch is above RECOVER_EPOCH_MAX
 * E_NOENT                  there is no log
 * else                     a file is damaged; the log has a line with its name and the position */
enum err recover(struct io *io, const struct quorum_settings *settings, int gives_up, struct recovery *out);
