/* The two commands that involve a SQL server: `weir sql server`, and `weir sql --server`. Both functions
 * return an exit code. */
#pragma once
#include "tools/console/program/sql_shell.h"

extern const struct flag flags_sql_server[];
int console_sql_server(struct console *c);
/* Calls `run`, during which the shell sends its statements to the SQL server that --server names. Call it
 * after console_conf_end(). */
int sql_shell_use_server(struct sql_shell *shell, int (*run)(struct sql_shell *shell));
