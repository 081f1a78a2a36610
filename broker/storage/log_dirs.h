/* Opens the log directories of a node at its start, and marks them as cleanly closed at its end. Opening locks
 * them, reads their meta.properties, and finds out how the last process left them and which partitions they hold.
 * Each directory has one set of checkpoint files, which all DISK loops share. They are written here at the end.
 * Loop:   the control loop, while the node starts and stops. In between, checkpointer.h writes the
 *         checkpoints.
 * Memory: from the node's heap, until log_dirs_drop(). */
#pragma once
#include "broker/node/node.h"
#include "broker/voters/formatted.h"
#include "log/checkpoint.h"
#include "log/dir.h"
#include "metadata/controller.h"

struct locked_dir {
    const char *path;
    struct log_meta meta;
    struct log_dir_past past;
    struct file *lock;
    bool offline; /* it could not be read: the node goes on without it */
};

struct log_dirs {
    struct io *io;
    struct heap *heap;
    struct locked_dir *dirs; /* as log.dirs */
    int n;
    struct locked_dir metadata; /* where the metadata log lies; its lock is NULL if that is one of dirs */
    struct initial_features features; /* of a new cluster */
    struct initial_users users;       /* of a new cluster; from the arena */
    struct arena arena;
    struct formatted formatted; /* the first voters, if no setting names them */
    bool scanning; /* log_dirs_find() found partitions that have to be scanned after a power cut */
    char why[512]; /* why a function failed, as a message for the operator */
};

/* Locks all directories, reads their meta.properties, and how the last process left them. Writes nothing. After an error,
 * `why` has the reason, and no directory is locked. */
enum err log_dirs_open(struct log_dirs *b, struct io *io, const struct config *config);
/* Reserves space for metadata in each directory, or releases it if the disk is full (log/reserve.h). */
void log_dirs_reserve(struct log_dirs *b);
/* Call it before anything changes in a partition. Removes the clean marker of each directory and writes the kernel's boot id, by
 * which the next start can tell a crashed process from a power cut. Skips directories that still have to be scanned after a power
 * cut: log_dirs_recovered(). */
enum err log_dirs_running(struct log_dirs *b);
/* registered: this broker's newest registration, or NULL. Returns its epoch if no record can be missing since: the process that
 * registered closed each directory cleanly, or the machine hasn't restarted. Else -1. */
int64_t log_dirs_kept_epoch(const struct log_dirs *b, const struct image_broker *registered);
bool log_dirs_must_recover(
    const struct log_dirs *b); /* true: a power cut left directories that have to be scanned */
enum err log_dirs_recovered(struct log_dirs *b); /* log_dirs_running() for these, after all are scanned */
/* Fails if the image is that of a new cluster, but a directory has partitions: then the metadata log was lost. `why` has
 * the message. */
enum err log_dirs_begins(struct log_dirs *b, const struct image *image);
/* Finds all partitions on disk, and tells each to the loop that owns it. Those that the image doesn't have are left alone,
 * because the image may be incomplete. Logs which directories are missing, and what they have. */
void log_dirs_find(struct log_dirs *b, struct node *node, const struct image *image);
/* Writes a directory's checkpoint files, with the rows of all loops. */
enum err log_dirs_checkpoint(struct log_dirs *b, struct node *node, int dir);
/* Writes the clean marker in each directory whose logs were all closed. ok: dir_ok of partitions_close(), for each loop. The epoch
 * and the incarnation are this process's: log_dir_past. */
void log_dirs_clean(struct log_dirs *b, const bool *ok, int n_loops, int64_t broker_epoch,
                    struct uuid incarnation);
void log_dirs_drop(struct log_dirs *b);
