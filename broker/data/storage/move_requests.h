/* Begins the moves of replicas between log directories, which directory_moves.h then carries out. A move
 * begins for one of two reasons: an AlterReplicaLogDirs request asks for it, or the broker starts and finds
 * an unfinished copy (a -future directory) that the last process has left.
 * Loop: the partition's serving loop, or the control loop while the broker starts. */
#pragma once
#include "broker/data/storage/directory_moves.h"

/* Checks one partition of an AlterReplicaLogDirs request, and calls directory_move_start(). The caller must
 * have had the partition loaded (partitions.h). Completes `call` with the result in r->err. The errors are:
 * - E_REPLICA_NOT_AVAILABLE, E_UNKNOWN_TOPIC_OR_PARTITION: this broker has no such replica. If it gets the
 *   replica later, it creates the replica in the requested directory.
 * - E_INVALID_REPLICA_ASSIGNMENT: the directory is cordoned.
 * - E_KAFKA_STORAGE_ERROR: the directory or the replica is offline. */
void directory_move_request(struct store *st, struct move_request *r, struct msg *call);

/* ---- for storage/ ---- */

struct found_copies;
struct found_copies *found_copies_new(struct store *st);
/* Notes an unfinished copy of a replica. Called at the start of the broker for each -future directory. `name`
 * is copied. */
void found_copies_add(struct found_copies *all, int dir, const char *name);
bool found_copies_have(const struct found_copies *all, int dir, const char *replica_name);
/* Called at the start if a replica has a second log, `name` in the directory `dir`. If that log is the copy
 * of a move, and a crash came while the copy was replacing the first log, renames the copy back to its
 * -future name and returns true. */
bool found_copies_take_back(struct found_copies *all, int dir, const char *name);
/* Continues the moves of all unfinished copies that the start has found. */
void found_copies_resume(struct found_copies *all);
void found_copies_stop(struct found_copies *all, struct msg *call);
void found_copies_drop(struct found_copies *all);
