/* `weir roll --before-stop`: puts off the stop of a broker for as long as cluster/stop_guard.h advises.
 *
 * Loop:   the main thread.
 * Errors: reported by tool_fail(). The caller of the command stops the broker in any case. */
#pragma once
#include "tools/cli/tool.h"

/* Returns when the broker should stop. The command fails if the broker still had to wait after `timeout_ms`, or
 * if the cluster has no such node. */
void before_stop_wait(struct tool *t, int32_t node, int64_t timeout_ms);
