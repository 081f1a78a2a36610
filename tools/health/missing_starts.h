/* `weir scrub --accept-missing-starts` declares the oldest offsets of partitions lost for good, where no
 * replica has those offsets any more. An operator who has removed old segments by hand gets consumers going
 * again with this one command.
 *
 * Always: 1. The offsets that are given up begin at the partition's start, and end at the first offset that
 *            any replica can read.
 *         2. Offsets are given up only if every replica has answered, and the leader's repair has failed. A
 *            replica that is down may have the records.
 *         3. Both conditions are checked again after the user has confirmed, and no more is given up than the
 *            user has confirmed.
 *
 * The command sends DeleteRecords, which needs no disk space. Compacted and internal topics refuse that
 * request, so their offsets are skipped as by `weir scrub --skip`. The brokers authorize both kinds of
 * request as usual.
 *
 * Loop: the main thread, in a session with the cluster. */
#pragma once
#include "tools/cli/tool.h"

/* Runs the command. A null `topic` selects all topics, and `partition` -1 selects all partitions. */
void missing_starts_accept(struct tool *t, struct slice topic, int32_t partition);
