/* Moves replicas between the log directories of this broker (AlterReplicaLogDirs).
 *
 *     <old>/t-0                    serves until the copy is complete
 *     <new>/t-0.<hex>-future  ───► <new>/t-0        then <old>/t-0 is deleted
 *
 * The pool copies the log one piece at a time, while the replica takes appends and reads. In one last step between two appends, the
 * partition's loop copies the rest and replaces the old log by the copy. After a clean shutdown the copy continues where it was; after a
 * crash it starts over.
 *
 * Loop:   the partition's serving loop. The moves into one directory take turns; those into other directories don't wait for them.
 * Memory: MOVE_BYTES for each directory while a piece is copied, a small struct for each move.
 * Always: 1. The copy holds what the replica holds, up to the copy's end. If the replica was truncated since the last
 *            piece, the copy is truncated first.
 *         2. From before the response until the old log is deleted, <new> durably has a -future directory of the replica. It is
 *            the only record of the move. While the copy has its final name, an empty one stands in for it: the placeholder.
 *         3. The rename of the old log ends the move. Until then a startup prefers the log that has no placeholder beside it.
 *         4. Every record that counts as synced is on disk in both logs, until that rename is durable. So the replica's own syncs wait
 *            while the move takes its last steps. */
#pragma once
#include "broker/data/storage/store.h"

struct move_request {
    struct partition_id id; /* without a topic id if the topic doesn't exist */
    struct slice topic;
    int dir;      /* index in log.dirs */
    enum err err; /* the result */
    /* ---- storage's own ---- */
    const char *copy_name; /* of an intact copy to continue; NULL: a new one */
    struct store *store;
    struct msg *call;
    struct list link;
    bool after_end; /* it waits for the end of an earlier move, and not for the start of its own */
};

/* Begins to move the replica `o` to r->dir, and cancels an earlier move of it. If the replica is already there, it only cancels. Returns
 * r->call when that is durable. `o` is NULL if the partition couldn't be loaded. */
void directory_move_start(struct move_request *r, struct open_log *o);

struct directory_moves;
struct directory_moves *directory_moves_new(struct store *st);
/* Closes the copies, and keeps them for the next start. */
void directory_moves_stop(struct directory_moves *all, struct msg *call);
void directory_moves_drop(struct directory_moves *all);

/* Does nothing if the log isn't being moved. */
void directory_move_describe(const struct open_log *o, struct replica_location *out);
/* The partition goes away, and its copy is deleted soon, if it has one. Returns `call` when no copy has the partition's name, because a new
 * partition of that name may be placed in the copy's directory. */
void directory_move_forget(struct open_log *o, struct msg *call);
