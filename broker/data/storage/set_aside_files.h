/* Counts and deletes the files with set-aside records. A replica sets records aside, which means saves them
 * in a separate file, before it truncates them from its log, for example after an unclean election
 * (log/set_aside.h). The files themselves are the only state. So the alarm about set-aside committed records
 * survives a restart, and ends when the operator has taken the files away.
 *
 * A file is deleted:
 * - after log.set.aside.retention.ms;
 * - when its topic is deleted;
 * - oldest first, while the files in its log directory have more than log.set.aside.max.bytes. Committed
 *   records are never deleted to make room. Instead, a replica that needs the room delays its truncation.
 *
 * The same check counts the partition directories that no replica uses: those of partitions that the metadata
 * doesn't know, and those whose name ends in -stray. The check removes none of these directories, but hands
 * the names of the -stray directories to replica/strays/strays.h.
 *
 * Loop:   the first serving loop, unless a function says otherwise. The thread pool lists and deletes the
 *         files.
 * Memory: during a check, the names of one directory's files. A directory with nothing to count has no
 *         timer. */
#pragma once
#include "base/pool.h"
#include "broker/data/storage/log_dirs.h"

struct set_aside_files;

/* Creates the state for counting and deleting the files in which replicas have saved truncated records. The
 * array `queues` has DIR_WORK_KINDS job queues for each directory. Call it on the control loop. */
struct set_aside_files *set_aside_files_new(struct node *node, const struct log_dirs *dirs,
                                            struct pool_queue *queues);
void set_aside_files_start(struct set_aside_files *all);
void set_aside_files_stop(struct set_aside_files *all, struct msg *call);
void set_aside_files_drop(struct set_aside_files *all);

/* set_aside_files_note_added() has the log directory `dir` checked again, because it has a new file of
 * truncated records or a new stray directory to count. set_aside_files_note_deleted_topic() has a deleted
 * topic's files of truncated records removed. Both functions, and set_aside_files_committed_bytes(), may be
 * called on any thread. */
void set_aside_files_note_added(struct set_aside_files *all, const char *dir);
void set_aside_files_note_deleted_topic(struct set_aside_files *all);
/* Returns the bytes of committed records that replicas have truncated and saved in separate files in
 * log.dirs[dir], as of the last check. */
int64_t set_aside_files_committed_bytes(const struct set_aside_files *all, int dir);
