/* A blocking HTTP client, which sends one request to a web server and follows no redirect. It has two
 * implementations: with libcurl in io_uv_curl.c, and for the simulator in tests/sim/io/http_client.c.
 *
 * Loop:   the calls block, so make them only on a DISK loop (io.h) or on a tool's main thread.
 * Memory: whatever the structs point to must stay valid during the call. */
#pragma once
#include "base/io.h"

enum { HTTP_WHY_MAX = 256, HTTP_CANCEL_MS = 50 };

/* The TLS settings for https: URLs. Each string may be NULL, and a zeroed struct gives the system's defaults.
 * net/tls.h fills this struct from the ssl.* settings. */
struct http_tls {
    /* The trusted CA certificates, the client's certificates, and the client's private key, all as PEM
     * text. */
    const char *authorities, *certificates, *key;
    /* The allowed ciphers for TLS 1.2 and TLS 1.3, in OpenSSL's syntax. */
    const char *ciphers_1_2, *ciphers_1_3;
    bool refuses_1_2, refuses_1_3;
    bool accepts_any_host;
    /* The file that `authorities` was read from, or NULL. A libcurl before 7.77 can use only that file. */
    const char *authorities_path;
};

/* A session keeps open connections, and the CA certificates that were loaded for them, for reuse by later
 * requests. Any number of threads may use a session at once. */
struct http_session;
struct http_session *http_session_new(struct io *io);
void http_session_drop(struct io *io, struct http_session *session);

/* Asks for only `len` bytes of a resource, from the position `at` on. The body of a successful response then
 * has only these bytes, even if the server ignores the range and sends everything. http_call.body_max doesn't
 * limit these bytes. */
struct http_range {
    int64_t at;
    size_t len; /* 0 to ask for the whole resource */
};

struct http_call {
    struct http_session *session; /* the session whose connections the request may reuse, or NULL */
    const char *method;           /* NULL means GET */
    const char *url;
    /* The media type of `content`. If it is NULL, the request has a body only if the method is PUT. */
    const char *content_type;
    struct slice content;
    const char *accept;          /* the media type for the Accept header, or NULL to accept any */
    const char *user, *password; /* NULL to send the request without a login */
    const char *token;           /* a bearer token to log in with, instead of a password */
    const char *const *headers;  /* additional request headers, each as "name:value" */
    int n_headers;
    struct http_range range;
    struct http_tls tls;
    bool uses_proxy; /* true to obey the environment variables https_proxy, http_proxy and no_proxy */
    /* If true, the request is never sent twice. If false, the request is sent again when a reused connection
     * closes without a response. */
    bool never_repeats;
    /* The timeout for connecting, and for each silence of the server after that. With 0, only TCP itself
     * notices a dead server. */
    int timeout_ms;
    int total_ms; /* the time limit for the whole request, or 0 for no limit */
    size_t body_max;
    /* Any thread may set this flag to cancel the request. http_call() then returns within HTTP_CANCEL_MS. If
     * the request has no session, a DNS lookup that is under way has to finish first. */
    atomic_bool canceled;
    /* Further flags that cancel the request, just like `canceled`. Each pointer may be NULL. */
    const atomic_bool *canceled_with[2];
    /* An optional callback, for a tool that reads an endless response. It runs when bytes arrive, and at
     * least every HTTP_CANCEL_MS. It may remove the bytes that it has handled from `body`. */
    void (*consume)(struct http_call *call, struct bytes *body);
    /* The results of http_call(): the HTTP status of the response, and the reason for a failure. */
    int status;
    char why[HTTP_WHY_MAX];
};

static inline bool http_is_canceled(const struct http_call *call)
{
    const atomic_bool *const *with = call->canceled_with;

    return call->canceled || (with[0] && *with[0]) || (with[1] && *with[1]);
}

/* Returns true if libcurl is installed, and `url` is an http: or https: URL without a password. Otherwise
 * `why` gets the reason. */
bool http_check_url(const char *url, char why[HTTP_WHY_MAX]);
/* Sends the request, and waits for the response. Returns true if a whole response has arrived, whatever its
 * HTTP status is. `body` must be empty before the call, and gets the response's body. */
bool http_call(struct io *io, struct http_call *call, struct bytes *body);
