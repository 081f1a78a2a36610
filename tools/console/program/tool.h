/* Lets weir-console use weir's own Kafka client (a `struct tool`), for the requests that librdkafka can't
 * send. */
#pragma once
#include "tools/console/program/console.h"

/* Initializes `t` with the console's flags and settings, without connecting. With `is_silent`, the tool
 * prints nothing. Call it after console_conf_end(). */
void console_tool_open(struct console *c, struct tool *t, bool is_silent);
/* Frees the tool. If the lookup of a host name hangs, the process ends with `exit_code` instead. */
void console_tool_close(struct tool *t, int exit_code);
