/* `weir scrub --accept-missing-starts`: gives up the oldest offsets of all partitions, as far as no replica has them. An operator who has
 * removed old segments by hand gets consumers going again with this one command.
 *
 * Always: 1. The offsets begin at the partition's start, and end at the first offset that any replica can read.
 *         2. Every replica has answered, and the leader's repair has failed. A replica that is down may have the records.
 *         3. Both are checked again after the confirmation, and no more is given up than was confirmed.
 *
 * It sends DeleteRecords, which needs no disk space. Compacted and internal topics refuse that request, so their offsets are skipped as by
 * `weir scrub --skip`. The brokers authorize both as always.
 *
 * Loop: the main thread, with a session. */
#pragma once
#include "tools/cli/tool.h"

/* A null topic, and a partition of -1, select all. */
void missing_starts_accept(struct tool *t, struct slice topic, int32_t partition);
