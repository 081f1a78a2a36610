/* Decides what a request to `weir ui` gets. README.md lists the requests. Pure.
 *
 * Always: 1. Without the secret, a request gets a file of the page or a refusal.
 *         2. A command comes from a fixed table. A parameter becomes only the value of a flag, as in --group=NAME.
 *         3. With `read_only`, no command changes the cluster. */
#pragma once
#include "base/vector.h"

#define UI_DEFAULT_HOST "127.0.0.1"

enum { UI_BODY_MAX = 16 << 20 };

struct ui_options {
    const char *host; /* the IP address that the server listens on */
    const char *secret;
    const char *bootstrap;
    const char *command_config; /* a path; NULL: none */
    bool read_only;
};

struct ui_response {
    int status;
    const char *type;    /* the media type */
    struct slice text;   /* the body, unless a command writes it */
    VECTOR(char *) argv; /* the command, with NULL at the end; empty: none */
    int64_t input_len;   /* the length of the request's body, which is the command's stdin */
};

/* head: the request up to its body. The response is allocated from `a`. */
struct ui_response ui_route(const struct ui_options *options, struct slice head, struct arena *a);
struct ui_response ui_refusal(int status, const char *sentence);
