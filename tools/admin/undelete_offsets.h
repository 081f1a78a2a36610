/* The step of `weir topics undelete` that gives the groups their offsets back. */
#pragma once
#include "proto/schema/UndeleteOffsets.h"
#include "tools/cli/tool.h"

/* Has all group coordinators give their saved offsets to the undeleted topic `name`, which must still be closed
 * to clients. Prints how many groups have their offsets back, and warns of each group that got none because it
 * has members. Repeating this is harmless.
 *
 * Needs a session. Returns false after printing an error, for example if a partition of __consumer_offsets has
 * had no working coordinator for a minute. With `accepts_loss`, that case is only a warning. */
bool undelete_offsets(struct tool *t, const struct UndeleteOffsetsRequest *request, struct slice name,
                      bool accepts_loss);
