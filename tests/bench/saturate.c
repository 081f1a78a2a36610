/* A client that costs almost nothing, so that the brokers are the limit. Each connection repeats one request that is already encoded.
 *
 *   saturate SECONDS IN_FLIGHT RESPONSE_BYTES ERROR_AT PORT:FILE…
 *
 * There is one connection for each PORT:FILE, where FILE has the request. All responses have RESPONSE_BYTES bytes, with an error code of two
 * bytes at ERROR_AT. Prints the number of responses, and fails at the first that has an error. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { REQUEST_MAX = 1 << 20, EVENTS_AT_ONCE = 64, TIMEOUT_MS = 30000 };

struct connection {
    int fd;
    size_t request_len, received;
    char *request, responses[4096];
};

static size_t response_bytes, error_at;

static void check(bool ok, const char *what)
{
    if (ok)
        return;
    fprintf(stderr, "saturate: %s\n", what);
    exit(1);
}

static double now_s(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static void connection_open(struct connection *c, const char *port_and_file)
{
    char *file;
    const struct sockaddr_in at = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)strtol(port_and_file, &file, 10)),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    FILE *f = fopen(file + 1, "r");

    check(f && (c->request = malloc(REQUEST_MAX)), "can't read a request");
    c->request_len = fread(c->request, 1, REQUEST_MAX, f);
    fclose(f);
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    check(connect(c->fd, (const struct sockaddr *)&at, sizeof(at)) == 0, "can't connect");
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
}

static long send_requests(struct connection *c, long n)
{
    for (long i = 0; i < n; i++)
        check(write(c->fd, c->request, c->request_len) == (ssize_t)c->request_len, "can't send");
    return n;
}

/* Returns how many responses are complete. */
static long receive_responses(struct connection *c)
{
    const ssize_t got = read(c->fd, c->responses + c->received, sizeof(c->responses) - c->received);
    const char *next = c->responses;

    check(got > 0, "a broker has closed the connection");
    for (c->received += (size_t)got; c->received >= response_bytes; c->received -= response_bytes) {
        check(next[error_at] == 0 && next[error_at + 1] == 0, "a response has an error");
        next += response_bytes;
    }
    memmove(c->responses, next, c->received);
    return (next - c->responses) / (long)response_bytes;
}

int main(int argc, char **argv)
{
    check(argc > 5, "usage: saturate SECONDS IN_FLIGHT RESPONSE_BYTES ERROR_AT PORT:FILE...");
    const double end = now_s() + atof(argv[1]);
    const int poller = epoll_create1(0);
    long sent = 0, answered = 0;

    response_bytes = (size_t)atol(argv[3]);
    error_at = (size_t)atol(argv[4]);
    for (int i = 5; i < argc; i++) {
        struct connection *c = calloc(1, sizeof(*c));

        connection_open(c, argv[i]);
        epoll_ctl(poller, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){EPOLLIN, {.ptr = c}});
        sent += send_requests(c, atol(argv[2]));
    }
    while (answered < sent) {
        struct epoll_event v[EVENTS_AT_ONCE];
        const int n = epoll_wait(poller, v, EVENTS_AT_ONCE, TIMEOUT_MS);
        const bool goes_on = now_s() < end;

        check(n > 0, "the brokers don't respond");
        for (int i = 0; i < n; i++) {
            const long responses = receive_responses(v[i].data.ptr);

            answered += responses;
            sent += goes_on ? send_requests(v[i].data.ptr, responses) : 0;
        }
    }
    printf("%ld\n", answered);
    return 0;
}
