/* Runs one of weir's commands for a request. The request's body is its stdin. The response has its stdout, and then a line with its exit
 * code and the end of its stderr.
 *
 * Loop:   the tool's NET loop.
 * Memory: one piece of output for each command. While the client doesn't read, the command waits.
 * Always: a command ends when its connection closes, or when this process ends in any way. */
#pragma once
#include "net/http/server.h"
#include "tools/cli/tool.h"

struct ui_commands {
    struct tool *tool;
    int n_stopping;      /* commands that have lost their connections, and still run */
    struct msg *stopped; /* is returned when the last of these ends; may be NULL */
};

void ui_command_run(struct ui_commands *all, struct http_request *r, char *const *argv);
