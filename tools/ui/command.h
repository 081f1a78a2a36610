/* Runs one of weir's commands as a child process, for an HTTP request to `weir ui`. The request's body is the
 * command's stdin. The response has the command's stdout, and then a line with the exit code and the end of
 * stderr. The child process is either new, or a worker (worker.h) that has finished an earlier command.
 *
 * Loop:   the tool's NET loop.
 * Memory: one piece of output for each command. While the client doesn't read, the command waits.
 * Always: a command ends when its HTTP connection closes, or when this process ends in any way. A worker
 *         ends when it has been idle for a minute. */
#pragma once
#include "net/http/server.h"
#include "tools/cli/tool.h"

struct ui_commands {
    struct tool *tool;
    struct list idle_workers; /* the one that has finished last is at the end */
    int n_stopping;           /* the number of child processes that have been told to stop, but still run */
    /* While the server shuts down: a message that is returned to its sender when `n_stopping` falls to 0. May
     * be NULL. */
    struct msg *stopped;
};

void ui_command_run(struct ui_commands *all, struct http_request *r, char *const *argv, bool is_for_worker);
void ui_commands_stop_workers(struct ui_commands *all); /* stops the idle ones */
