/* Tests the value of loop_now() in socket callbacks. */
#include "world.h"
#include <netinet/in.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { IDLE_MS = 50 };

static struct io *io;
static struct loop *loop;
static struct listener listener;
static struct sock server;
static struct addr local = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 127, [15] = 1}};
static uint8_t buffer[16];
static pthread_t thread;
static _Atomic int64_t event_ns; /* just before the other thread connected or wrote */
static sem_t accepted;

static void pause_before_event(void)
{
    struct timespec ts;

    usleep(IDLE_MS * 1000);
    CHECK(clock_gettime(CLOCK_MONOTONIC, &ts) == 0);
    event_ns = ts.tv_sec * INT64_C(1000000000) + ts.tv_nsec;
}

static void check_time(void)
{
    CHECK(loop_now(loop) >= event_ns);
}

static void on_open(struct sock *s)
{
}

static struct slice on_get_buffer(struct sock *s)
{
    return slice_of(buffer, sizeof(buffer));
}

static void on_received(struct sock *s, size_t len)
{
    check_time();
    sock_close(s);
}

static void on_closed(struct sock *s, enum err why)
{
    listener_close(&listener);
    loop_stop(loop, NULL);
}

static const struct sock_ops ops = {
    .open = on_open, .get_buffer = on_get_buffer, .received = on_received, .closed = on_closed};

static void on_arrived(struct listener *l, int ticket, const struct addr *peer)
{
    check_time();
    sock_adopt(loop, &server, &ops, ticket);
    CHECK(sem_post(&accepted) == 0);
}

/* Runs on another thread. The loop is idle until this thread connects and, later, writes. */
static void *dial_late(void *arg)
{
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(local.port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    char byte;

    pause_before_event();
    CHECK(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0);
    CHECK(sem_wait(&accepted) == 0);
    pause_before_event();
    CHECK(write(fd, "x", 1) == 1);
    CHECK(read(fd, &byte, 1) == 0);
    close(fd);
    return NULL;
}

static void listen_idle(void *arg)
{
    listener.arrived = on_arrived;
    CHECK_OK(sock_listen(loop, &listener, &local));
    CHECK(pthread_create(&thread, NULL, dial_late, NULL) == 0);
}

/* A socket callback that wakes an idle loop sees the current time, not the time of the loop's last iteration. Otherwise a timeout that
 * it sets would expire at once. */
TEST(sock, callbacks_after_a_pause_see_the_present_time)
{
    CHECK(sem_init(&accepted, 0, 0) == 0);
    world_run(LOOP_NET, listen_idle, &io, &loop);
    CHECK(pthread_join(thread, NULL) == 0);
}
