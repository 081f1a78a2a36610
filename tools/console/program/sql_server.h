/* The commands that have to do with a SQL server. Both return an exit code. */
#pragma once
#include "tools/console/program/sql_shell.h"

extern const struct flag flags_sql_server[];
int console_sql_server(struct console *c);
/* After console_conf_end(): calls `run`, while the shell sends its statements to the URL of --server. */
int sql_shell_use_server(struct sql_shell *shell, int (*run)(struct sql_shell *shell));
