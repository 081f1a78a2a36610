/* weir's own client inside weir-console, for what librdkafka can't do. */
#pragma once
#include "tools/console/program/console.h"

/* After console_conf_end(): gives the tool the console's flags and settings. It doesn't connect. A silent one prints nothing. */
void console_tool_open(struct console *c, struct tool *t, bool is_silent);
/* If the lookup of a host name hangs, the process ends with `exit_code` instead. */
void console_tool_close(struct tool *t, int exit_code);
