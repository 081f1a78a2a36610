/* The flag `--exit-with PID` ends a node when the process PID ends, for whatever reason. So a node that a
 * test has started doesn't outlive the test. */
#pragma once
#include "tools/cli/tool.h"
#include <sys/types.h>

/* Sets *out to the pid of --exit-with, or to 0 without that flag. Returns false after printing an error. */
bool exit_with_read_flag(struct tool *t, pid_t *out);

/* Arranges that this process is killed as soon as all threads of the process `pid` have ended. Returns 0 or
 * an errno. Call it once, and after io_uv_new(), because it starts a thread that must inherit the blocked
 * signals. */
int exit_with_process(pid_t pid);
