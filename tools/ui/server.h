/* Runs the HTTP server of `weir ui` on the tool's NET loop.
 * Loop: the main thread. All other threads must block SIGINT and SIGTERM. */
#pragma once
#include "tools/cli/tool.h"
#include "tools/ui/routes.h"

struct ui_server;
/* Starts the HTTP server at the address `at`. A port of 0 in `at` is replaced by a free port. The server is
 * allocated in the tool's arena. It copies `options`, and sets the callbacks in that copy itself. */
enum err ui_server_start(struct tool *t, const struct ui_options *options, struct addr *at,
                         struct ui_server **out);
/* Returns after SIGINT or SIGTERM, when the server has stopped and all commands have ended. */
void ui_server_wait(struct ui_server *s);
