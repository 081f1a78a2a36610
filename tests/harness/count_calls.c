/* A library for LD_PRELOAD that counts the system calls which a node makes while it serves records. Unlike strace, the library doesn't slow
 * the node down, which would change the counts. The environment variable COUNT_CALLS is the path of a file of zeros, into which the library
 * maps a `struct row` for each function. A new call on the path of a request belongs into the list below. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

/* clang-format off */
#define CALLS(X) \
    X(epoll_wait) X(epoll_pwait) X(epoll_ctl) X(poll) X(timerfd_settime) X(eventfd_read) X(eventfd_write) \
    X(recv) X(recvmsg) X(send) X(sendmsg) X(sendfile) X(getsockopt) X(setsockopt) X(ioctl) \
    X(read) X(write) X(pread) X(__pread_chk) X(preadv2) X(pwrite) X(pwritev) X(lseek) X(fstat) X(statvfs) X(close) \
    X(fsync) X(fdatasync) X(sync_file_range) X(posix_fadvise) X(madvise) X(mincore) X(getrandom) X(syscall)
/* clang-format on */

#define AS_INDEX(function) OF_##function,
enum { CALLS(AS_INDEX) OF_clock_gettime, ROWS };

static struct row {
    char name[24];
    _Atomic long calls;
} * rows;

[[gnu::constructor]] static void map_rows(void)
{
    struct row *mapped = mmap(NULL, ROWS * sizeof(*rows), PROT_READ | PROT_WRITE, MAP_SHARED,
                              open(getenv("COUNT_CALLS"), O_RDWR), 0);

    if (mapped == MAP_FAILED)
        abort();
#define SET_NAME(function) strcpy(mapped[OF_##function].name, #function);
    CALLS(SET_NAME)
    SET_NAME(clock_gettime)
    rows = mapped;
}

static void count_call(int row)
{
    if (rows) /* The constructors of other libraries may run first. */
        rows[row].calls++;
}

/* Each of these functions takes at most seven integers or pointers, so one prototype passes on the arguments of all. */
typedef long any_function(long, long, long, long, long, long, long);

#define WRAP(function)                                                                                       \
    any_function wrap_##function __asm__(#function);                                                         \
    long wrap_##function(long a, long b, long c, long d, long e, long f, long g)                             \
    {                                                                                                        \
        static any_function *_Atomic next;                                                                   \
                                                                                                             \
        if (!next)                                                                                           \
            next = (any_function *)dlsym(RTLD_NEXT, #function);                                              \
        count_call(OF_##function);                                                                           \
        return next(a, b, c, d, e, f, g);                                                                    \
    }
CALLS(WRAP)

/* The other clocks are read without a system call. */
int clock_gettime(clockid_t clock, struct timespec *time)
{
    static typeof(clock_gettime) *_Atomic next;

    if (!next)
        next = (typeof(clock_gettime) *)dlsym(RTLD_NEXT, "clock_gettime");
    if (clock == CLOCK_THREAD_CPUTIME_ID)
        count_call(OF_clock_gettime);
    return next(clock, time);
}
