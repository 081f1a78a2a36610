/* Moves replicas between the log directories of this broker (AlterReplicaLogDirs).
 *
 *     <old>/t-0                    serves until the copy is complete
 *     <new>/t-0.<hex>-future  ───► <new>/t-0        then <old>/t-0 is deleted
 *
 * A move copies one piece of the log at a time, so that the loop can do other work between the pieces. In one last step
 * between two appends, it copies the rest and replaces the old log by the copy. If the broker crashes at any moment, one
 * of the two logs is complete and has its usual name. After a clean shutdown the copy continues where it was; after a
 * crash it starts over.
 *
 * Loop:   the partition's serving loop.
 * Memory: MOVE_BYTES while a piece is copied, a small struct for each move.
 * Always: the copy holds what the replica holds, up to the copy's end. If the replica was truncated since the last
 *         piece, the copy is truncated first.
 *         From before the response until the old log is deleted, <new> durably has a -future directory of the replica. It is
 *         the only record of the move. While the copy takes its final name, an empty one stands in for it: the placeholder. */
#pragma once
#include "broker/storage/store.h"

/* Begins to move a replica to log.dirs[dir], and cancels an earlier move of it. If the replica is already there, it only cancels.
 * E_REPLICA_NOT_AVAILABLE: this broker doesn't have the replica; if it gets it, it will create it in that directory.
 * E_INVALID_REPLICA_ASSIGNMENT (the directory is cordoned), E_UNKNOWN_TOPIC_OR_PARTITION, E_KAFKA_STORAGE_ERROR */
enum err directory_move_request(struct store *st, const struct partition_id *id, int dir);

/* ---- for storage/ ---- */

struct directory_moves;
struct directory_moves *directory_moves_new(struct store *st);
/* Called at the start of the broker for each unfinished copy in a log directory. `name` is copied. */
void directory_move_found(struct directory_moves *all, int dir, const char *name);
/* Called at startup for a second log of a replica. If a crash interrupted it while it replaced the first log, turns it back into an
 * unfinished copy and returns true. */
bool directory_move_take_back(struct directory_moves *all, int dir, const char *name);
void directory_moves_resume(struct directory_moves *all); /* continues the moves that were found */
void directory_moves_stop(struct directory_moves *all, struct msg *call);
void directory_moves_drop(struct directory_moves *all);

/* These do nothing if the log isn't being moved. */
void directory_move_configure(struct open_log *o, const struct log_config *config);
void directory_move_describe(const struct open_log *o, struct replica_location *out);
void directory_move_cancel(struct directory_moves *all, struct open_log *o); /* deletes the copy */
/* Closes the copy and keeps it for the next start. Returns its directory if that isn't clean now, else -1. */
int directory_move_close(struct directory_moves *all, struct open_log *o);
