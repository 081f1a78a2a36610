#include "switches.h"
#include "base/check.h"
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { TAKEN_OUT = 1, HAS_RUN = 2, HAS_DECIDED = 4 }; /* as in run.py */

static unsigned char *switches;

bool mutant_is_taken_out(int number)
{
    return switches[number] & TAKEN_OUT;
}

bool mutant_note(int number, bool neutral, bool value)
{
    switches[number] |= value == neutral ? HAS_RUN : HAS_RUN | HAS_DECIDED;
    return value;
}

/* Ends a test that hangs, after $MUTANT_SECONDS of processor time, so that a busy machine doesn't make a mutant seem noticed.
 * The timer is the thread's, because one of the process would make clock() count in whole ticks. */
static void limit_processor_time(void)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    const struct itimerspec limit = {.it_value.tv_sec = atoi(getenv("MUTANT_SECONDS"))};
    timer_t timer;

    ASSERT(timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer) == 0);
    ASSERT(timer_settime(timer, 0, &limit, NULL) == 0);
}

/* Each test runs in a child process, which shares the mapping. */
__attribute__((constructor)) static void map_switches(void)
{
    const int fd = open(getenv("MUTANT_SWITCHES"), O_RDWR);

    ASSERT(fd >= 0);
    switches = mmap(NULL, (size_t)lseek(fd, 0, SEEK_END), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    ASSERT(switches != MAP_FAILED);
    close(fd);
    ASSERT(pthread_atfork(NULL, NULL, limit_processor_time) == 0);
}
