/* A model of Kafka's controllers. It shares no code with quorum/, and starts on whatever the disks hold, weir's files too.
 *
 *     kafka_raft.c      KRaft: elections, fetches, truncation, snapshots, changes of the voters, metadata transactions
 *     kafka_files.c     Kafka's batches and files
 *     kafka_listener.c  what weir's nodes get from the controller port
 *
 * The controllers call each other directly, and lose calls at random. A running controller has its log in memory, and writes the segments
 * when it stops. */
#pragma once
#include "log_tree.h"

struct kafka_controller {
    struct kafka *kafka;
    int id;
    struct uuid directory_id;
    struct io *io; /* NULL: Kafka doesn't run on this machine */
    struct loop *loop;
    struct listener listener;
    struct stored_log log;
    int64_t high_watermark;
    bool leads;
    int64_t fetch_offsets[CONTROLLERS_MAX + 1]; /* on a leader */
};

struct kafka {
    struct sim *s;
    struct log_tree *tree;
    int n;
    struct kafka_controller v[CONTROLLERS_MAX + 1]; /* by node id */
    uint32_t isolated; /* a bit for each controller that the others can't reach */
    int markers;
};

/* ---- kafka_raft.c ---- */
void kafka_start(struct kafka_controller *c);
void kafka_stop(struct kafka_controller *c); /* if it runs */
/* Takes random steps, in no virtual time. */
void kafka_run(struct kafka *k, int steps);
bool kafka_grants_vote(const struct stored_log *voter, int candidate, int32_t epoch,
                       const struct tree_batch *last);

struct kafka_fetched {
    enum { FETCHED_BATCHES, FETCHED_DIVERGENCE, FETCHED_SNAPSHOT } kind;
    struct tree_batch *last; /* of the batches, of the leader's matching epoch, or of the snapshot */
};
/* The leader's response to a log that ends at that offset and epoch. The batches may be uncommitted. */
struct kafka_fetched kafka_fetch(const struct kafka_controller *leader, int64_t offset, int32_t epoch);

/* ---- kafka_files.c ---- */
/* The machines 1 .. n must have their meta.properties. */
void kafka_format(struct kafka *k, struct log_tree *t, int n);
void kafka_append_leader_change(struct kafka_controller *c, uint32_t votes);
void kafka_append_voters(struct kafka_controller *c, uint32_t voters);
void kafka_append_records(struct kafka_controller *c, const struct meta_record *v, int n);
/* Appends the bytes of a log from that offset on. */
void kafka_copy_batches(const struct tree_batch *last, int64_t from, struct bytes *out);
void kafka_write_snapshot(struct kafka_controller *c, struct tree_batch *last);
void kafka_copy_snapshot(struct kafka_controller *c, const struct kafka_controller *leader);
/* Writes the segments and quorum-state, and deletes the snapshots before the log's start. */
void kafka_write_log(struct kafka_controller *c);

/* ---- kafka_listener.c ---- */
void kafka_listen(struct loop *loop, void *controller);
