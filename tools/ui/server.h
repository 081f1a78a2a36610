/* The HTTP server of `weir ui`: one request per connection. A command gets the request's body as its stdin and the connection itself as
 * its stdout. base/io.h can't give a socket to another process, so this server polls its descriptors itself.
 *
 * Loop:   the main thread. All other threads must block SIGINT and SIGTERM.
 * Always: a command ends when its connection closes, or when this process ends in any way. */
#pragma once
#include "tools/ui/routes.h"

struct ui_server;
/* Listens on options->host. Port 0 is replaced by a free one. Borrows `options`. NULL: errno says why. */
struct ui_server *ui_server_new(struct heap *heap, const struct ui_options *options, uint16_t *port);
void ui_server_run(struct ui_server *s); /* returns after SIGINT or SIGTERM, when all commands have ended */
void ui_server_drop(struct ui_server *s);
