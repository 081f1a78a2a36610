#include "tools/client/http_get.h"
#include "net/http/response.h"
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { RESPONSE_MAX = 64 << 20 };

static int connect_to_url(const struct http_url *url, int timeout_s)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const struct timeval timeout = {.tv_sec = timeout_s};
    struct addrinfo *found = NULL;
    char port[8];
    int fd = -1;

    snprintf(port, sizeof(port), "%u", url->port);
    if (getaddrinfo(url->host, port, &hints, &found) != 0)
        return -1;
    for (const struct addrinfo *at = found; at && fd < 0; at = at->ai_next) {
        fd = socket(at->ai_family, at->ai_socktype | SOCK_CLOEXEC, at->ai_protocol);
        if (fd < 0)
            continue;
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)); /* also limits connect() */
        if (connect(fd, at->ai_addr, at->ai_addrlen) != 0) {
            close(fd);
            fd = -1;
        }
    }
    freeaddrinfo(found);
    return fd;
}

static bool request_send(int fd, const struct http_url *url, struct heap *heap)
{
    struct bytes request;

    bytes_init(&request, heap);
    http_write_get_request(url, "*/*", &request);
    bool sent = send(fd, request.p, request.len, MSG_NOSIGNAL) == (ssize_t)request.len;
    bytes_drop(&request);
    return sent;
}

/* The state stays HTTP_MORE after a timeout or an error of the socket. */
static void response_receive(int fd, struct http_response *r)
{
    for (ssize_t n = 1; n > 0 && r->state == HTTP_MORE;) {
        struct slice buffer = http_response_buffer(r);

        n = recv(fd, buffer.p, buffer.len, 0);
        if (n > 0)
            http_response_received(r, (size_t)n);
        else if (n == 0)
            http_response_ended(r);
    }
}

bool http_get(const char *text, int timeout_s, struct bytes *out)
{
    struct http_response r;
    struct http_url url;
    int fd = http_url_parse(text, &url) && !url.tls ? connect_to_url(&url, timeout_s) : -1;

    if (fd < 0)
        return false;
    http_response_init(&r, out->heap, RESPONSE_MAX);
    if (request_send(fd, &url, out->heap))
        response_receive(fd, &r);
    close(fd);
    bool done = r.state == HTTP_DONE;
    if (done && r.body.len)
        bytes_add(out, r.body.p, r.body.len);
    http_response_reset(&r);
    return done;
}
