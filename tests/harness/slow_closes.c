/* A library for LD_PRELOAD that lets a SQL server's idle producers expire at once, and makes closing them hang.
 * librdkafka hangs in that way if one of a producer's threads waits for a name server.
 *
 * While the file that the variable SKIP_MINUTES names exists, the monotonic clock is three minutes ahead. While
 * the file that SLOW_CLOSES names exists, closing a caller's producer waits. */
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { SKIPPED_S = 180, POLL_US = 10000 };

#define NEXT(function) ((typeof(&function))dlsym(RTLD_NEXT, #function))

const char *rd_kafka_name(const void *client);
void rd_kafka_destroy(void *client);

static bool has_file(const char *variable)
{
    const char *path = getenv(variable);

    return path && access(path, F_OK) == 0;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    const int saved_errno = errno;
    const bool is_ahead = clock == CLOCK_MONOTONIC && has_file("SKIP_MINUTES");

    errno = saved_errno;
    if (NEXT(clock_gettime)(clock, now) != 0)
        return -1;
    if (is_ahead)
        now->tv_sec += SKIPPED_S;
    return 0;
}

/* The kernel's clock isn't ahead, so a timer for an absolute time would fire three minutes late. */
int timerfd_settime(int fd, int flags, const struct itimerspec *wanted, struct itimerspec *old)
{
    struct itimerspec real = *wanted;
    const bool is_absolute = flags & TFD_TIMER_ABSTIME;

    if (is_absolute && real.it_value.tv_sec > SKIPPED_S && has_file("SKIP_MINUTES"))
        real.it_value.tv_sec -= SKIPPED_S;
    return NEXT(timerfd_settime)(fd, flags, &real, old);
}

void rd_kafka_destroy(void *client)
{
    const char *name = NEXT(rd_kafka_name)(client);

    if (strstr(name, "weir-for:") && strstr(name, "#producer")) {
        fprintf(stderr, "closing %s\n", name);
        while (has_file("SLOW_CLOSES"))
            usleep(POLL_US);
    }
    NEXT(rd_kafka_destroy)(client);
}
