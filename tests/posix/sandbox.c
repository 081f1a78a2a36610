/* `sandbox COMMAND…` runs the command as an old sandbox would: /proc is empty, and the kernel lacks Linux's own calls. Only epoll,
 * eventfd, futex and getrandom remain, which libuv and the C library need here. It needs root. */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOAD(field)           BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define SKIP_UNLESS(value, n) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, n)
#define FAIL(error)           BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))
#define MISSING(call)         LOAD(nr), SKIP_UNLESS(SYS_##call, 1), FAIL(ENOSYS)
#define INVALID(call, i, what)                                                                               \
    LOAD(nr), SKIP_UNLESS(SYS_##call, 3), LOAD(args[i]), SKIP_UNLESS(what, 1), FAIL(EINVAL)

static bool hide_proc(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("none", "/proc", "tmpfs", MS_RDONLY, NULL) == 0;
}

static bool forbid_calls(void)
{
    /* clang-format off */
    struct sock_filter rules[] = {
        MISSING(signalfd4), MISSING(timerfd_create), MISSING(pidfd_open), MISSING(prctl), MISSING(memfd_create),
        MISSING(accept4), MISSING(sendfile),
        MISSING(preadv2), MISSING(mincore), MISSING(readahead), MISSING(fadvise64), MISSING(sync_file_range), MISSING(io_setup),
        MISSING(fgetxattr), MISSING(fsetxattr),
        INVALID(fcntl, 1, F_OFD_SETLK), INVALID(lseek, 2, SEEK_DATA),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    /* clang-format on */
    const struct sock_fprog filter = {sizeof(rules) / sizeof(*rules), rules};

    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

int main(int argc, char **argv)
{
    if (argc > 1 && hide_proc() && forbid_calls())
        execvp(argv[1], argv + 1);
    perror("sandbox");
    return 127;
}
