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
 * Loop:   the partition's DISK loop.
 * Memory: MOVE_BYTES while a piece is copied, a small struct for each move.
 * Always: the copy holds what the replica holds, up to the copy's end. If the replica was truncated since the last
 *         piece, the copy is truncated first.
 *         From before the response until the old log is deleted, <new> durably has a -future directory of the replica. It is
 *         the only record of the move. While the copy takes its final name, an empty one stands in for it: the placeholder. */
#pragma once
#include "broker/replica/partitions.h"

enum { MOVE_BYTES = 1 << 20 };

struct directory_moves;

/* The copy of a replica in its new directory. */
struct directory_move {
    struct list link; /* of all moves of the loop */
    struct partition *partition;
    struct log *log;
    int dir;
    uint32_t cuts;     /* log_cuts() of the replica when the copy was last compared with it */
    int64_t unsynced;  /* bytes */
    char *placeholder; /* its path; NULL: there is none yet */
};

struct directory_moves *directory_moves_new(struct partitions *ps);
/* Begins to move a loaded replica to log.dirs[dir], and cancels an earlier move of it. If the replica is already there,
 * it only cancels. E_KAFKA_STORAGE_ERROR: the directory is offline. */
enum err directory_move_begin(struct partitions *ps, struct partition *p, int dir);
/* Called at the start of the broker for each unfinished copy in a log directory. `name` is copied. */
void directory_move_found(struct partitions *ps, int dir, const char *name);
/* Called at the start for a second log of a replica. Returns true if a crash kept it from replacing the first one. It is an
 * unfinished copy again then. */
bool directory_move_take_back(struct partitions *ps, int dir, const char *name);
void directory_moves_run(struct directory_moves *m); /* continues the moves that were found */
/* Ends the partition's move, if there is one, and deletes the copy. */
void directory_move_cancel(struct partitions *ps, struct partition *p);
/* Closes the copy and keeps it for the next start. Returns false
 * if it couldn't: then its directory wasn't closed cleanly. */
bool directory_move_close(struct partitions *ps, struct partition *p);
void directory_moves_stop(struct directory_moves *m);
bool directory_moves_stopped(const struct directory_moves *m); /* true: no step is in progress */
void directory_moves_drop(struct directory_moves *m);
