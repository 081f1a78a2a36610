/* Finds out which log directories are full or hang, and reports each change to the controller
 * (node/reports.h), which can then move the leaders to healthier brokers. node/health_problem.h says when
 * such a problem counts as over. There are three problems:
 *
 * - Full. A directory is full from the first write that is refused for lack of space, or may be found full at
 *   the start. The problem ends only when the disk has a margin of free space again.
 * - Hanging. From outside, a long job or a busy disk looks like a hang. So if one of the directory's job
 *   queues, or a serving loop, has made no progress since the last check, the thread pool probes the
 *   directory: it writes and syncs one block. The directory hangs if the probe takes log.dir.hang.timeout.ms.
 *   The directory also hangs if no read for a request ends in that time, because such reads are short. A disk
 *   without work isn't probed, and may sleep.
 * - Blocked. A serving loop hasn't run for log.dir.hang.timeout.ms, and the probe of some directory is slow
 *   too. So the loop probably writes to that directory, which stops the loop's partitions in all directories.
 *   The broker also counts as blocked if replicas have waited that long for the epoch journal
 *   (epoch_writer.h), whether the journal hangs or fails.
 *
 * Busy is not blocked. If a serving loop is silent while all disks respond, the loop has much work, such as a
 * change of thousands of partitions on a slow processor. Moving the partitions would give the loop as much
 * work again, and so would their return. So the broker only reports that it is *busy*, which keeps its
 * followers' complaints from moving anything (metadata/broker_health.h). Only a silence of ten timeouts
 * counts as blocked in any case.
 *
 * If the cluster has a bucket, each check also notes the free space, to forecast how long the disks would
 * last without tiered storage. Waits are measured by counting checks and not by the clock, so a pause of the
 * whole process isn't taken for a hang.
 *
 * Loop: the control loop. */
#pragma once
#include "base/pool.h"
#include "broker/data/storage/epoch_writer.h"

struct dir_watch;

/* Creates the watcher of full and hanging log directories, and reports to the controller the directories that
 * are full already. The array `queues` has DIR_WORK_KINDS job queues for each directory. */
struct dir_watch *dir_watch_new(struct node *node, struct loop *control, const struct log_dirs *dirs,
                                struct pool_queue *queues, const struct epoch_writer *epoch_writer);
void dir_watch_start(struct dir_watch *w); /* begins the periodic checks */
/* Notes that a write to the log directory `path` has failed for lack of space. May be called on any
 * thread. */
void dir_watch_note_full(struct dir_watch *w, const char *path);
/* Returns true if the log directory `path` is full or hangs. May be called on any thread. */
bool dir_watch_is_unhealthy(struct dir_watch *w, const char *path);
/* Returns true if replicas have waited too long for a write of the epoch journal, the file that stores where
 * leader epochs begin. May be called on any thread. */
bool dir_watch_is_journal_blocked(const struct dir_watch *w);
/* Stops the periodic checks of the log directories, and completes `call` when the running checks have ended.
 * Call it while the serving loops still run. */
void dir_watch_stop(struct dir_watch *w, struct msg *call);
void dir_watch_drop(struct dir_watch *w);
