/* Moves replicas between the log directories of this broker (AlterReplicaLogDirs, KIP-113). For example, a
 * move of partition t-0:
 *
 *     <old>/t-0                    the replica's log, which serves until the copy is complete
 *     <new>/t-0.<hex>-future  ───► <new>/t-0        the copy; after its rename, <old>/t-0 is deleted
 *
 * The thread pool copies the log one piece at a time, while the replica serves appends and reads. In one last
 * step between two appends, the partition's loop copies the rest, and replaces the old log by the copy. After
 * a clean shutdown the copy continues where it was; after a crash the move starts over.
 *
 * Loop:   the partition's serving loop. The moves into one directory take turns, and don't delay the moves
 *         into other directories.
 * Memory: MOVE_BYTES for each directory while a piece is copied, and a small struct for each move.
 * Always: 1. Up to its end, the copy has the same records as the replica. If the replica was truncated since
 *            the last piece, the copy is truncated first.
 *         2. From before the response until the old log is deleted, <new> durably has a -future directory of
 *            the replica. That directory is the only record of the move. While the copy has its final name,
 *            an empty -future directory stands in: the placeholder.
 *         3. The rename of the old log ends the move. If the broker starts before that rename and finds two
 *            logs, it prefers the log that has no placeholder beside it.
 *         4. Until that rename is durable, every record that counts as synced is on disk in both logs. So the
 *            replica's own syncs wait while the move takes its last steps. */
#pragma once
#include "broker/data/storage/store.h"

struct move_request {
    struct partition_id id; /* its topic id is zero if the topic doesn't exist */
    struct slice topic;
    int dir;      /* the target directory, as an index in log.dirs */
    enum err err; /* the result */
    /* ---- storage's own ---- */
    const char *copy_name; /* the name of an intact copy to continue, or NULL to begin a new copy */
    struct store *store;
    struct msg *call;
    struct list link;
    /* True while the request waits for an earlier move to end, and not for its own move to start. */
    bool after_end;
};

/* Begins to move the replica `o` to the directory r->dir, and cancels an earlier move of that replica. If the
 * replica is already in that directory, only cancels the earlier move. Completes r->call when the change is
 * durable. `o` is NULL if the partition couldn't be loaded. */
void directory_move_start(struct move_request *r, struct open_log *o);

struct directory_moves;
struct directory_moves *directory_moves_new(struct store *st);
/* Closes the unfinished copies, and keeps their files so that the next start can continue the moves. */
void directory_moves_stop(struct directory_moves *all, struct msg *call);
void directory_moves_drop(struct directory_moves *all);

/* Fills in the future_* fields of `out`, which describe the log's move to another directory. Does nothing if
 * the log isn't being moved. */
void directory_move_describe(const struct open_log *o, struct replica_location *out);
/* Cancels any move of the log to another directory, and has the move's copy deleted soon. Call it when the
 * partition is removed from this broker. Completes `call` when no copy has the partition's name any more,
 * because a new partition of that name may be placed in the copy's directory. */
void directory_move_forget(struct open_log *o, struct msg *call);
