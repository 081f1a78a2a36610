/* The storage of a broker, from its start to its stop. server/ makes these calls, in this order:
 *
 *     log_storage_new()              control     refuses directories without their metadata; removes the clean markers
 *     log_storage_add_loop()         control     for each serving loop: creates its store (store.h)
 *     log_storage_find_partitions()  control     lists the directories, and reads the checkpoints
 *     log_storage_start_on_loop()    each loop   begins maintenance; after a power cut, scans every partition
 *     log_storage_registered()       control     begins to check whether directories are full or hang (dir_watch.h)
 *     log_storage_stop_watching()    control
 *     log_storage_stop()             each loop   ends loads, maintenance and checkpoints; the replicas close their logs next
 *     log_storage_mark_clean()       control     after the serving loops have ended: last checkpoints, clean markers
 *     log_storage_drop()             control
 *
 * Always: 1. A directory gets the clean marker only if all its logs were closed, and none of them still needs a scan.
 *         2. After a power cut, the directories keep the boot id from before it, and no regular checkpoint is written, until all
 *            partitions are scanned and this broker has registered. Only the registration tells the controller that records may be
 *            missing, and a process that finds the current boot id reports that none is. */
#pragma once
#include "broker/data/storage/log_dirs.h"
#include "broker/node/node.h"

struct log_storage;

/* `dirs` is borrowed until log_storage_drop(). After an error, dirs->why has the message. */
enum err log_storage_new(struct node *node, struct loop *control, struct log_dirs *dirs,
                         const struct image *image, struct log_storage **out);
void log_storage_add_loop(struct log_storage *s, struct serving_loop *owner);
void log_storage_find_partitions(struct log_storage *s, const struct image *image);
void log_storage_start_on_loop(struct serving_loop *owner); /* after the loop's first image */
void log_storage_registered(struct log_storage *s);
void log_storage_stop_watching(struct log_storage *s, struct msg *call);
void log_storage_stop(struct serving_loop *owner, struct msg *call);
/* Marks the directories as closed cleanly. broker_epoch is 0 or less if the broker never registered. may_lack_records: they may still lack records
 * from an earlier crash. The next process then skips their recovery, but an election counts them as after a kill. */
void log_storage_mark_clean(struct log_storage *s, int64_t broker_epoch, bool may_lack_records);
void log_storage_drop(struct log_storage *s); /* with the stores of all loops */

/* For the registration: the epoch of the previous process if no record can be missing since, else -1. */
int64_t log_storage_previous_epoch(const struct log_storage *s);
/* The number of partitions that still have to be scanned after a power cut. On any loop. */
int log_storage_unscanned(const struct log_storage *s);
