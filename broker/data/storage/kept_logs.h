/* Looks after the "kept logs": the directories of deleted topics' partitions, which stay on the disk so that
 * `weir topics undelete` can bring the topics back. unloading.c renames a deleted log to a kept log
 * (log/dir/kept.h), and loading.c takes it back. metadata/decide/undelete.c tells the whole story.
 *
 * 1. A log is kept for as long as the metadata remembers its topic (metadata/kinds/deleted_topics.h). So
 *    the controller decides when a topic expires or is purged, also for a broker that is down. Only if the controller
 *    is ten minutes late does a broker act on its own clock.
 * 2. Kept logs count as free space. All kept logs of a disk are removed when the space that is really free
 *    falls below twice the disk's last space (last_space.h), and so before any write is refused.
 * 3. A kept log is whole. It loses its name, durably, before any of its files is removed.
 *
 * The disk is the only list of kept logs. While a log directory has any, it is listed every few seconds.
 *
 * Loop: the first serving loop, unless a function says otherwise. */
#pragma once
#include "base/pool.h"
#include "broker/data/storage/log_dirs.h"

struct kept_logs;

/* The array `queues` has DIR_WORK_KINDS job queues for each directory. */
struct kept_logs *kept_logs_new(struct node *node, const struct log_dirs *dirs, struct pool_queue *queues);
void kept_logs_start(struct kept_logs *all);
void kept_logs_stop(struct kept_logs *all, struct msg *call);
void kept_logs_drop(struct kept_logs *all);

/* Announces that a log in log.dirs[dir] is about to be kept, because the image with this offset has deleted its
 * topic. kept_logs_note_added() follows when the log has its new name. Both may be called on any loop. */
void kept_logs_expect(struct kept_logs *all, int64_t image_offset);
void kept_logs_note_added(struct kept_logs *all, int dir);

/* Has the free space checked now, because logs in log.dirs[dir] have grown. A fast producer could otherwise
 * fill a small disk between two checks. */
void kept_logs_note_growth(struct kept_logs *all, int dir);

/* Like path_space(), but if `path` is a log directory, its kept logs count as free (rule 2). May be called on
 * any thread that may wait for the disk. */
enum err usable_space(struct node *node, const char *path, int64_t *bytes_free, int64_t *bytes);
