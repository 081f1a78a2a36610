/* Starts and stops the storage of a broker. server/ calls these functions in this order. The middle column
 * has the loop on which each runs.
 *
 *     log_storage_new()              control     refuses directories whose metadata log is lost; removes the
 *                                                clean markers
 *     log_storage_add_loop()         control     for each serving loop: creates the loop's store (store.h)
 *     log_storage_find_partitions()  control     lists the directories, and reads the checkpoint files
 *     log_storage_start_on_loop()    each loop   begins maintenance; after a power cut, scans every partition
 *     log_storage_registered()       control     begins to check whether directories are full or hang
 *                                                (dir_watch.h), and which topics flood them (flood_watch.h)
 *     log_storage_stop_watching()    control     ends these checks
 *     log_storage_stop()             each loop   ends loads, maintenance and checkpoints; the replicas close
 *                                                their logs next
 *     log_storage_mark_clean()       control     after the serving loops have ended: writes the last
 *                                                checkpoints and the clean markers
 *     log_storage_drop()             control
 *
 * A clean marker is the file which tells the next process that a directory was shut down cleanly. Each
 * directory also stores the kernel's boot id, and a process that finds another boot id there knows that the
 * page cache was lost, as in a power cut.
 *
 * Always: 1. A directory gets the clean marker only if all its logs were closed, and no log still needs a
 *            scan.
 *         2. After a power cut, the directories keep the old boot id, and no regular checkpoint is written,
 *            until all partitions are scanned and this broker has registered. The reason: only the
 *            registration tells the controller that records may be missing. If the broker crashed before
 *            that, and the next process found the current boot id, it would report that no record is
 *            missing. */
#pragma once
#include "broker/data/storage/log_dirs.h"
#include "broker/node/node.h"

struct log_storage;

/* Creates the broker's storage in *out, and marks the log directories as in use. Fails if the directories
 * have partitions although the metadata log was lost. The storage uses `dirs` until log_storage_drop(). After
 * an error, dirs->why has the message for the operator. */
enum err log_storage_new(struct node *node, struct loop *control, struct log_dirs *dirs,
                         const struct image *image, struct log_storage **out);
void log_storage_add_loop(struct log_storage *s, struct serving_loop *owner);
void log_storage_find_partitions(struct log_storage *s, const struct image *image);
/* Starts the background work on the logs of the event loop `owner`, such as retention, compaction and
 * scrubbing. After a power cut, also scans all the loop's partitions. Call it after the loop has received its
 * first metadata image. */
void log_storage_start_on_loop(struct serving_loop *owner);
void log_storage_registered(struct log_storage *s);
void log_storage_stop_watching(struct log_storage *s, struct msg *call);
void log_storage_stop(struct serving_loop *owner, struct msg *call);
/* Marks the log directories as closed cleanly. `broker_epoch` is 0 or less if the broker never registered.
 * `may_lack_records` says that the logs may still lack records because of an earlier crash. The broker's next
 * start then skips the logs' recovery, but a leader election treats the logs as if the broker had been
 * killed. */
void log_storage_mark_clean(struct log_storage *s, int64_t broker_epoch, bool may_lack_records);
/* Frees the storage, including the stores of all serving loops. */
void log_storage_drop(struct log_storage *s);

/* Returns the previous broker epoch to send in this broker's registration. That is the epoch that the broker
 * had before its restart if no record can have been lost since, and otherwise -1. */
int64_t log_storage_previous_epoch(const struct log_storage *s);
/* Returns the number of partitions that still have to be scanned after a power cut. May be called on any
 * loop. */
int log_storage_unscanned(const struct log_storage *s);
