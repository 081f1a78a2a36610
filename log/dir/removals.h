/* Removes the files of deleted segments and the directories of deleted logs, once file.delete.delay.ms has
 * passed. Those files and directories are already renamed, so if the process stops first, the next start
 * removes them. Each log directory has its own list of pending removals, so that a slow disk delays no other
 * disk.
 *
 * Loop: call log_removals_take_due() on the loop of the log_env. The list that it fills belongs to the
 *       caller, who may pass the list to any thread. */
#pragma once
#include "log/log.h"

/* Schedules the immediate removal of `name`, a directory ending in -delete that was found at startup. */
void log_removals_add_found(struct log_env *env, struct log_dir *dir, const char *name);
/* Initializes the list `due`, and moves the directory's removals that are due into that list. Returns the
 * wall-clock time of the next removal, or INT64_MAX if none is waiting. */
int64_t log_removals_take_due(struct log_env *env, struct log_dir *dir, int64_t now_ms, struct list *due);
/* Does one small step of the removals in `due`: it deletes one file, or lists one directory. It may block.
 * `due` must not be empty. */
void log_removals_step(struct io *io, struct list *due);
/* Frees the list without deleting any file. */
void log_removals_drop(struct heap *heap, struct list *removals);

/* Renames the directory of a deleted log from `from` to `to`, its name that ends in -delete. If the disk is
 * too full for the rename, the log's records are removed first. Any thread that may block can call this. */
enum err log_removals_rename_directory(struct io *io, const char *from, const char *to);
