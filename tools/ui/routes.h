/* Decides what a request to `weir ui` gets. README.md lists the requests.
 *
 * Always: 1. Without the secret, a request gets a file of the page or a refusal.
 *         2. A command comes from a fixed table. A parameter becomes only the value of a flag, as in --group=NAME.
 *         3. With `read_only`, no command changes the cluster.
 *         4. Only a request with the secret keeps a connection busy. So other users of the machine can neither use up the connections nor
 *            end a command. */
#pragma once
#include "net/http/server.h"

#define UI_DEFAULT_HOST "127.0.0.1"

enum { UI_BODY_MAX = 16 << 20 };

struct ui_options {
    const char *host; /* the IP address that the server listens on */
    const char *secret;
    const char *bootstrap;
    const char *command_config; /* a path; NULL: none */
    const char *registry;       /* a URL; NULL: the commands find it */
    const char *sql_server;     /* the URL of a `weir sql server`; NULL: statements run locally */
    const char *service_id;     /* counts only without `sql_server`; NULL: the default */
    bool read_only;
    int (*count_commands)(struct ui_options *options); /* including those whose requests are still arriving */
    void (*run_command)(struct http_request *r, char *const *argv); /* responds */
};

struct http_options ui_http_options(struct ui_options *options); /* borrows `options` */
