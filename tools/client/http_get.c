#include "tools/client/http_get.h"
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { ANSWER_MAX = 64 << 20 };

static int dial(const char *host, const char *port, int timeout_s)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const struct timeval patience = {.tv_sec = timeout_s};
    struct addrinfo *found = NULL;
    int fd = -1;

    if (getaddrinfo(host, port, &hints, &found) != 0)
        return -1;
    for (const struct addrinfo *at = found; at && fd < 0; at = at->ai_next) {
        fd = socket(at->ai_family, at->ai_socktype | SOCK_CLOEXEC, at->ai_protocol);
        if (fd < 0)
            continue;
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)); /* also limits connect() */
        if (connect(fd, at->ai_addr, at->ai_addrlen) != 0) {
            close(fd);
            fd = -1;
        }
    }
    freeaddrinfo(found);
    return fd;
}

bool http_get(const char *host, const char *port, const char *path, int timeout_s, struct bytes *out)
{
    char ask[512];
    int fd = dial(host, port, timeout_s);
    size_t before = out->len;
    ssize_t n = 1;

    if (fd < 0)
        return false;
    int len =
        snprintf(ask, sizeof(ask), "GET %s HTTP/1.0\r\nHost: %s\r\nConnection: close\r\n\r\n", path, host);
    bool ok = len < (int)sizeof(ask) && send(fd, ask, (size_t)len, MSG_NOSIGNAL) == len;
    while (ok && n > 0 && out->len - before < ANSWER_MAX) {
        uint8_t *to = bytes_more(out, 16384);

        n = recv(fd, to, 16384, 0);
        out->len -= 16384 - (size_t)(n > 0 ? n : 0);
    }
    close(fd);
    uint8_t *answer = out->p + before, *body = NULL;
    if (ok && n == 0 && out->len - before > 12 && memcmp(answer + 8, " 200", 4) == 0)
        body = memmem(answer, out->len - before, "\r\n\r\n", 4);
    if (!body) {
        out->len = before;
        return false;
    }
    body += 4;
    size_t left = (size_t)(out->p + out->len - body);
    memmove(answer, body, left);
    out->len = before + left;
    return true;
}
