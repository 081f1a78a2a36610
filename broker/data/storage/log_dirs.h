/* Opens the log directories of a node at its start: locks each directory, reads its meta.properties, finds
 * out whether the last process stopped cleanly, and lists the partitions in the directory. A node without the
 * broker role has only its metadata directory.
 * Loop:   the control loop, unless a function says otherwise.
 * Memory: from the node's heap, until log_dirs_drop(). */
#pragma once
#include "broker/node/node.h"
#include "log/dir/dir.h"

struct locked_dir {
    const char *path;
    struct log_meta meta;
    struct log_dir_last_run past;
    struct file *lock;
    bool offline; /* true if the directory couldn't be read; the node then runs without the directory */
};

struct deleted_topics;

struct log_dirs {
    struct io *io;
    struct heap *heap;
    struct locked_dir *dirs; /* in the order of log.dirs */
    int n;
    /* The directory of the metadata log. Its `lock` is NULL if the directory is also one of `dirs`. */
    struct locked_dir metadata;
    /* The topics given to log_dirs_note_deleted(), kept until log_dirs_find_partitions(); NULL if there are
     * none. */
    struct deleted_topics *deleted;
    /* True if the file system of one of `dirs` ignores the case of letters in names
     * (metadata/letter_case.h). */
    bool ignores_case;
    /* True if log_dirs_find_partitions() has found partitions that must be scanned after a power cut. */
    bool scanning;
    char why[512]; /* why a function failed, as a message for the operator */
};

/* Locks all directories, reads their meta.properties, and finds out how the last process left them. Writes
 * nothing. After an error, all->why has the reason, and no directory is locked. */
enum err log_dirs_open(struct log_dirs *all, struct io *io, const struct config *config);
/* A dry run of log_dirs_open(): finds the problems that would make that function fail or take a directory
 * offline, but locks and writes nothing. If `formats` is true, a directory may be new, provided that it can
 * be created. Sets only all->why, and all->metadata if the metadata directory is formatted. The caller
 * needn't call log_dirs_drop(). */
enum err log_dirs_check(struct log_dirs *all, struct io *io, const struct config *config, bool formats);
/* In each directory, reserves disk space for metadata, or releases that space if the disk is full
 * (log/dir/reserve.h). */
void log_dirs_update_reserves(struct node *node, const struct log_dirs *all);
/* Reserves disk space for metadata in the directory `path`, or releases that space if the disk is full
 * (log/dir/reserve.h). Each checkpoint calls this function, in the thread pool. */
void log_dirs_update_reserve(struct node *node, const char *path);
/* Notes a topic that has certainly been deleted, perhaps while this node was down. Call it before
 * log_dirs_find_partitions(), which deletes the topic's directories. */
void log_dirs_note_deleted(struct log_dirs *all, const struct image_topic *topic);
void log_dirs_drop(struct log_dirs *all);

/* ---- for storage/ ---- */

/* Fails if `image` is the metadata of a new cluster although a log directory has partitions, which means that
 * the metadata log was lost. all->why then has the message. */
enum err log_dirs_match_metadata(struct log_dirs *all, const struct image *image);
/* Marks the directories as in use; call it before anything changes in a partition. Removes each directory's
 * marker of a clean shutdown, and writes the kernel's boot id, by which the next start can tell a crashed
 * process from a power cut. Skips the directories that must be scanned after a power cut. */
enum err log_dirs_mark_running(struct log_dirs *all);
/* Returns true if any directory must be scanned after a power cut. May be called on any loop. */
bool log_dirs_must_recover(const struct log_dirs *all);
/* Marks log.dirs[dir] as in use, after its partitions were scanned because of a power cut: removes the marker
 * of a clean shutdown, and writes the kernel's current boot id. Does nothing for a directory that had no
 * power cut. Runs in the thread pool. */
enum err log_dirs_mark_recovered(const struct log_dirs *all, int dir);
/* Returns the broker epoch of `registered`, which is this broker's newest registration, if no record can have
 * been lost since that registration. That is so if the process that registered has closed each directory
 * cleanly, or if the machine hasn't restarted. Otherwise, or if `registered` is NULL, returns -1. */
int64_t log_dirs_kept_epoch(const struct log_dirs *all, const struct image_broker *registered);
/* Finds all partitions on disk, and adds each partition to the store of its serving loop. Also adds the
 * partitions that only the checkpoint files still list. Deletes a partition's directory if its
 * partition.metadata has the id of a deleted topic. Other directories that `image` doesn't know are left
 * alone, because the metadata may have been restored from a backup. Logs each missing log directory, with its
 * partitions. */
void log_dirs_find_partitions(struct log_dirs *all, struct node *node, const struct image *image);
