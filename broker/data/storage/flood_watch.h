/* Keeps one topic from taking a disk's last space (last_space.h). disk_growth.h decides which topics flood a
 * log directory's disk, and replica/floods.h refuses their producers. This file supplies the numbers, and
 * spreads the decision. It does so in a "survey" of one directory, which has these steps:
 *
 *     the pool reads the free space ─► each serving loop adds its logs' growth ─► the control loop decides,
 *     and reports the flooders for status and the metrics ─► each serving loop marks the flooders' logs
 *
 * A survey runs every two seconds while the directory gets appends or refuses a topic, and sooner if much is
 * appended. A flooder is marked long before the disk is short of space, and each append counts against the
 * free space of the last survey. So the refusal begins at the right byte, however fast the disk fills.
 *
 * Near and in the last space, the directory's file weir-disk-growth keeps the refusals across
 * restarts (disk_growth_save()). A file that can't be read counts as empty.
 *
 * Cost:   a survey looks at each partition once, and twice while a topic floods the disk.
 * Loop:   the control loop, and the open_log functions on the log's loop. A survey takes the directory's state
 *         from loop to loop, so only one loop at a time uses that state.
 * Memory: as in disk_growth.h. A log holds a reference to the account of its main writer. */
#pragma once
#include "broker/data/storage/log_dirs.h"
#include "broker/node/node.h"

#define DISK_GROWTH_FILE "weir-disk-growth"

struct account;
struct flood_watch;
struct open_log;

struct flood_watch *flood_watch_new(struct node *node, struct loop *control, const struct log_dirs *dirs);
/* Marks the logs of the topics that were refused before the restart. Call it for each serving loop's store,
 * when the store has its partitions, and before the loop's first image. */
void flood_watch_mark_found(struct flood_watch *w, struct store *st);
void flood_watch_start(struct flood_watch *w);
/* Completes `call` when the running surveys have ended. Call it while the serving loops still run. */
void flood_watch_stop(struct flood_watch *w, struct msg *call);
void flood_watch_drop(struct flood_watch *w);

/* Counts an append. `is_copy` says that the replica is catching up, so that the records are old ones. */
void open_log_count_append(struct open_log *o, size_t bytes, bool is_copy);
/* Notes which user has produced these bytes, so that status can name the user who writes most. */
void open_log_note_writer(struct open_log *o, struct account *user, size_t bytes);
/* Returns true if the log's disk is in its last space, and the log's topic floods that disk. */
bool open_log_lacks_space(const struct open_log *o);
