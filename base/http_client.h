/* Sends one request to a web server. Like io.h it exists twice: by libcurl in io_uv_curl.c, and in tests/sim/io/http_client.c.
 * It follows no redirect.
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

/* Keeps connections, and the authorities that were read for them, from one call to the next. Any number of threads may use it at once. */
struct http_session;
struct http_session *http_session_new(struct io *io);
void http_session_drop(struct io *io, struct http_session *session);

/* The body of a successful response has only these bytes, even if the server sends all. `body_max` doesn't limit them. */
struct http_range {
    int64_t at;
    size_t len; /* 0: no range */
};

struct http_call {
    struct http_session *session; /* may be NULL */
    const char *method;           /* NULL: GET */
    const char *url;
    const char *content_type; /* NULL: only a PUT has a body */
    struct slice content;
    const char *accept;          /* a media type; NULL: any */
    const char *user, *password; /* NULL: no login */
    const char *token;           /* a bearer token, instead of a password */
    const char *const *headers;  /* further ones: "name:value" */
    int n_headers;
    struct http_range range;
    struct http_tls tls;
    bool uses_proxy;    /* as the variables https_proxy, http_proxy and no_proxy say */
    bool never_repeats; /* otherwise it is sent again if a kept connection closes without a response */
    int timeout_ms;     /* for connecting, and for a silence after that. 0: only TCP notices a dead server */
    int total_ms;       /* 0: no limit */
    size_t body_max;
    /* Any thread may set it. The call ends within HTTP_CANCEL_MS, or without a session after its lookup of a name. */
    atomic_bool canceled;
    const atomic_bool *canceled_with[2]; /* flags with the same effect; may be NULL */
    /* For a tool that reads an endless response: runs when bytes arrive, and at least every HTTP_CANCEL_MS. It may remove bytes from the
     * body. NULL: none. */
    void (*consume)(struct http_call *call, struct bytes *body);
    /* The result. */
    int status;
    char why[HTTP_WHY_MAX];
};

static inline bool http_is_canceled(const struct http_call *call)
{
    const atomic_bool *const *with = call->canceled_with;

    return call->canceled || (with[0] && *with[0]) || (with[1] && *with[1]);
}

/* Checks that the library is installed, and that `url` is an http: or https: URL without a password. */
bool http_check_url(const char *url, char why[HTTP_WHY_MAX]);
/* True: a whole response has come, with whatever status. `body` must be empty before. */
bool http_call(struct io *io, struct http_call *call, struct bytes *body);
