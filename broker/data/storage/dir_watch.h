/* Finds out which log directories are full or hang, and reports each change (node/reports.h). node/health_problem.h says when a health problem ends.
 *
 * Full:    from the first write that is refused for lack of space, or from the start. It ends only when there is a margin of free space.
 * Hanging: a long job and a busy disk look like a hang from outside. So if a queue of the directory, or a serving loop, has made no progress
 *          since the last check, the pool probes the directory: it writes and syncs one block. The directory hangs if that takes
 *          log.dir.hang.timeout.ms. A disk that has no work isn't probed, and may sleep. The reads of requests are short jobs, so
 *          the directory also hangs if none of them ends in that time.
 * Blocked: a serving loop hasn't run for that time, usually because it writes to a hanging directory. That stops its partitions in all
 *          directories. So does an epoch journal that has kept replicas waiting for that time, whether it hangs or fails.
 * With a bucket, each check also notes the free space, to say how long the disks last without tiered storage.
 * Waits are counted in checks and not by the clock, so a pause of the whole process doesn't count.
 *
 * Loop:    the control loop. */
#pragma once
#include "base/pool.h"
#include "broker/data/storage/epoch_writer.h"

struct dir_watch;

/* Reports the directories that are full already. `queues` has DIR_WORK_KINDS for each directory. */
struct dir_watch *dir_watch_new(struct node *node, struct loop *control, const struct log_dirs *dirs,
                                struct pool_queue *queues, const struct epoch_writer *epoch_writer);
void dir_watch_start(struct dir_watch *w); /* begins the periodic checks */
/* A write to the log directory `path` has found no space. On any thread. */
void dir_watch_note_full(struct dir_watch *w, const char *path);
/* True if the log directory `path` is full or hangs. On any thread. */
bool dir_watch_is_unhealthy(struct dir_watch *w, const char *path);
bool dir_watch_is_journal_blocked(const struct dir_watch *w); /* on any thread */
void dir_watch_stop(struct dir_watch *w, struct msg *call);   /* while the serving loops still run */
void dir_watch_drop(struct dir_watch *w);
