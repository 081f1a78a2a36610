/* A library for LD_PRELOAD that makes the syncs in one directory take 2 s longer. The environment variable SLOW_SYNCS is the path of a
 * symbolic link to that directory. Syncs are slow only while the link exists. */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SYNC_S = 2 };

static void delay_if_slow(int fd)
{
    const char *link = getenv("SLOW_SYNCS");
    char of_fd[32], path[PATH_MAX], slow[PATH_MAX];
    ssize_t slow_len = link ? readlink(link, slow, sizeof(slow)) : -1;

    snprintf(of_fd, sizeof(of_fd), "/proc/self/fd/%d", fd);
    if (slow_len > 0 && readlink(of_fd, path, sizeof(path)) >= slow_len &&
        memcmp(path, slow, (size_t)slow_len) == 0)
        sleep(SYNC_S);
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
