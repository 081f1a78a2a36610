/* Begins the moves of replicas between log directories, which directory_moves.h then carries out. A move
 * begins for one of two reasons: an AlterReplicaLogDirs request asks for it, or the broker starts and finds
 * an unfinished copy (a -future directory) that the last process has left.
 * Loop: the partition's serving loop, or the control loop while the broker starts. */
#pragma once
#include "broker/data/storage/directory_moves.h"

/* Validates one partition of an AlterReplicaLogDirs request, and begins to move the replica to the directory
 * r->dir (directory_move_start()). The caller must have had the partition loaded (partitions.h). Completes
 * `call` with the result in r->err. The errors are:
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
/* Undoes the last step of a move between log directories that a crash has interrupted. The starting broker
 * calls it if a replica has a second log, `name` in log.dirs[dir]. If that second log is the move's copy,
 * which already had its final name, the function renames the copy back to its -future name and returns
 * true. */
bool found_copies_take_back(struct found_copies *all, int dir, const char *name);
/* Continues the moves between log directories whose unfinished copies (-future directories) the broker has
 * found at its start. */
void found_copies_resume(struct found_copies *all);
void found_copies_stop(struct found_copies *all, struct msg *call);
void found_copies_drop(struct found_copies *all);
