/* A library for LD_PRELOAD that makes the syncs in one directory take longer. The environment variable SLOW_SYNCS is the path of a
 * symbolic link whose target reads MILLISECONDS:DIRECTORY. Syncs are slow only while the link exists. */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/aio_abi.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { US_PER_MS = 1000, SYSCALL_ARGUMENTS = 6 };

/* Returns true if it has waited. */
static bool delay_if_slow(int fd)
{
    const char *link = getenv("SLOW_SYNCS");
    char of_fd[32], path[PATH_MAX] = "", target[PATH_MAX] = "", *colon;
    long ms;

    if (!link || readlink(link, target, sizeof(target) - 1) < 0)
        return false;
    ms = strtol(target, &colon, 10);
    snprintf(of_fd, sizeof(of_fd), "/proc/self/fd/%d", fd);
    if (readlink(of_fd, path, sizeof(path) - 1) < 0 || strncmp(path, colon + 1, strlen(colon + 1)) != 0)
        return false;
    usleep((useconds_t)(ms * US_PER_MS));
    return true;
}

#define NEXT(function) ((typeof(&function))dlsym(RTLD_NEXT, #function))

int fsync(int fd)
{
    delay_if_slow(fd);
    return NEXT(fsync)(fd);
}

int fdatasync(int fd)
{
    delay_if_slow(fd);
    return NEXT(fdatasync)(fd);
}

int syncfs(int fd)
{
    delay_if_slow(fd);
    return NEXT(syncfs)(fd);
}

int sync_file_range(int fd, off64_t at, off64_t len, unsigned flags)
{
    if (flags & (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER))
        delay_if_slow(fd);
    return NEXT(sync_file_range)(fd, at, len, flags);
}

/* Syncs that are submitted together run at the same time, so they share one delay. */
static void delay_submitted_syncs(struct iocb **requests, long n)
{
    for (long i = 0; i < n; i++) {
        const int opcode = requests[i]->aio_lio_opcode;
        const bool is_sync = opcode == IOCB_CMD_FDSYNC || opcode == IOCB_CMD_FSYNC;

        if (is_sync && delay_if_slow((int)requests[i]->aio_fildes))
            return;
    }
}

/* weir syncs several files at once with io_submit(), which the C library offers only through syscall(). */
long syscall(long number, ...)
{
    long a[SYSCALL_ARGUMENTS];
    va_list arguments;

    va_start(arguments, number);
    for (int i = 0; i < SYSCALL_ARGUMENTS; i++)
        a[i] = va_arg(arguments, long);
    va_end(arguments);
    if (number == SYS_io_submit)
        delay_submitted_syncs((struct iocb **)a[2], a[1]);
    return NEXT(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
