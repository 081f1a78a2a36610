/* Routes the HTTP requests to `weir ui`: each request gets a static file, the output of one of weir's
 * commands, or a refusal. README.md lists the requests. The *secret* is the random token in the address that
 * `weir ui` prints.
 *
 * Always: 1. Without the secret, a request gets only a static file of the page, or a refusal.
 *         2. The command to run comes from a fixed table. A request's parameter only ever becomes the value
 *            of a flag, as in --group=NAME.
 *         3. With `read_only`, no command changes the cluster.
 *         4. Only a request with the secret can keep a connection busy. So other users of the machine can
 *            neither use up the connections nor end a command. */
#pragma once
#include "net/http/server.h"

#define UI_DEFAULT_HOST "127.0.0.1"

enum { UI_BODY_MAX = 16 << 20 };

struct ui_options {
    const char *host; /* the IP address that the server listens on */
    const char *secret;
    const char *bootstrap;
    const char *command_config; /* the path for --command-config; may be NULL */
    /* The schema registry's URL; if NULL, the commands find the registry themselves. */
    const char *registry;
    const char *sql_server; /* the URL of a `weir sql server`; if NULL, statements run locally */
    const char *service_id; /* is used only without `sql_server`; NULL for the default */
    bool read_only;
    /* Counts the running commands, including those whose requests are still arriving. */
    int (*count_commands)(struct ui_options *options);
    /* Runs the command, and responds to the request. With `is_for_worker`, the command may share its process
     * with others (worker.h). */
    void (*run_command)(struct http_request *r, char *const *argv, bool is_for_worker);
};

struct http_options ui_http_options(struct ui_options *options); /* `options` must outlive the HTTP server */
