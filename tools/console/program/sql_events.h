/* `weir sql --events`, which `weir ui` runs: everything that the engine reports becomes a line of JSON on
 * stdout. tools/ui/README.md describes the lines. */
#pragma once
#include "tools/console/program/sql_shell.h"

/* Runs the statements of `text`, and returns the exit code. */
int sql_events_run(struct sql_shell *shell, struct slice text);
