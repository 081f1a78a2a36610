/* Deletes the files of dropped segments and the directories of deleted logs, after file.delete.delay.ms. They were renamed already, so
 * the next startup deletes whatever is left. Each log directory has its own list, so a slow disk delays no other.
 *
 * Loop: log_removals_take_due() on the environment's loop. The list that it fills belongs to the caller, and may go to any thread. */
#pragma once
#include "log/log.h"

/* Adds a directory …-delete that the start has found. It is due at once. */
void log_removals_add_found(struct log_env *env, struct log_dir *dir, const char *name);
/* Initializes `due`, and moves the removals that are due into it. Returns the wall time of the next one; INT64_MAX: there is none. */
int64_t log_removals_take_due(struct log_env *env, struct log_dir *dir, int64_t now_ms, struct list *due);
/* Deletes one file, or lists one directory. May block. `due` must not be empty. */
void log_removals_step(struct io *io, struct list *due);
void log_removals_drop(struct heap *heap, struct list *removals); /* deletes no file */

/* Gives the directory of a deleted log its -delete name, on any thread that may wait. If a full disk has no room for that name, the
 * records are removed first. */
enum err log_removals_rename_directory(struct io *io, const char *from, const char *to);
