/* Sends one request to a web server. Like io.h it exists twice: by libcurl in io_uv_curl.c, and in tests/sim/io/http_client.c.
 * It follows no redirect, and uses no proxy.
 *
 * Loop:   a DISK loop or a tool's main thread, because it waits.
 * Memory: what the structs point to is lent for the call. */
#pragma once
#include "base/io.h"

enum { HTTP_WHY_MAX = 256, HTTP_CANCEL_MS = 50 };

/* For https. Texts may be NULL, and all zero gives the system's defaults. net/tls.h makes one from ssl.* settings. */
struct http_tls {
    const char *authorities, *certificates, *key; /* PEM */
    const char *ciphers_1_2, *ciphers_1_3;        /* OpenSSL's lists */
    bool refuses_1_2, refuses_1_3;
    bool accepts_any_host;
};

struct http_call {
    const char *method; /* NULL: GET */
    const char *url;
    const char *content_type; /* NULL: the request has no body */
    struct slice content;
    const char *accept;          /* a media type; NULL: any */
    const char *user, *password; /* NULL: no login */
    const char *token;           /* a bearer token, instead of a password */
    struct http_tls tls;
    int timeout_ms; /* for connecting, and for a silence after that */
    int total_ms;   /* 0: no limit */
    size_t body_max;
    /* Any thread may set it. The call ends within HTTP_CANCEL_MS, or after its lookup of a name. */
    atomic_bool canceled;
    /* For a tool that reads an endless response: runs when bytes arrive, and at least every HTTP_CANCEL_MS. It may remove bytes from the
     * body. NULL: none. */
    void (*consume)(struct http_call *call, struct bytes *body);
    /* The result. */
    int status;
    char why[HTTP_WHY_MAX];
};

/* Checks that the library is installed, and that `url` is an http: or https: URL without a password. */
bool http_check_url(const char *url, char why[HTTP_WHY_MAX]);
/* True: a whole response has come, with whatever status. `body` must be empty before. */
bool http_call(struct io *io, struct http_call *call, struct bytes *body);
