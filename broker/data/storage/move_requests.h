/* What begins a move between log directories (directory_moves.h): an AlterReplicaLogDirs request, or a copy that the last process left.
 * Loop: the partition's serving loop; the control loop while the broker starts. */
#pragma once
#include "broker/data/storage/directory_moves.h"

/* Checks the request, and calls directory_move_start(). The partition was prepared (partitions.h). Returns `call` with the result in r->err.
 * E_REPLICA_NOT_AVAILABLE, E_UNKNOWN_TOPIC_OR_PARTITION: if this broker gets the replica later, it will create it in that directory.
 * E_INVALID_REPLICA_ASSIGNMENT (the directory is cordoned), E_KAFKA_STORAGE_ERROR */
void directory_move_request(struct store *st, struct move_request *r, struct msg *call);

/* ---- for storage/ ---- */

struct found_copies;
struct found_copies *found_copies_new(struct store *st);
/* Called at the start of the broker for each -future directory. `name` is copied. */
void found_copies_add(struct found_copies *all, int dir, const char *name);
bool found_copies_have(const struct found_copies *all, int dir, const char *replica_name);
/* Called at startup for a second log of a replica. If a crash interrupted it while it replaced the first log, turns it back into an
 * unfinished copy and returns true. */
bool found_copies_take_back(struct found_copies *all, int dir, const char *name);
void found_copies_resume(struct found_copies *all); /* continues their moves */
void found_copies_stop(struct found_copies *all, struct msg *call);
void found_copies_drop(struct found_copies *all);
