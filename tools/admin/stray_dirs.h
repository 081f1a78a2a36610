/* `weir log-dirs --strays` lists the stray directories on brokers: those of partitions that the metadata no
 * longer assigns to that broker. With --remove, the command also removes the directories that it has
 * listed. */
#pragma once
#include "tools/cli/tool.h"

/* Lists or removes the stray directories of these brokers. Only the directories of `topics` count, or all if
 * that list is empty. If a broker can't be asked, the command fails, but only after it has handled the other
 * brokers. */
void stray_dirs_run(struct tool *t, const int32_t *brokers, int n_brokers, const struct properties *topics);
