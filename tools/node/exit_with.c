/* PR_SET_PDEATHSIG can't do this job. It fires when the parent's thread ends, which happens early in Java and Go. And the test isn't
 * the parent if a script or `weir lab` has started the node. */
#include "tools/node/exit_with.h"
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

bool exit_with_read_flag(struct tool *t, pid_t *out)
{
    const int64_t pid = flag_number(&t->flags, "exit-with");

    if (pid < 0 || pid > INT32_MAX || (pid > 0 && kill((pid_t)pid, 0) != 0 && errno == ESRCH)) {
        tool_usage(t, "--exit-with %lld: there is no such process", (long long)pid);
        return false;
    }
    *out = (pid_t)pid;
    return true;
}

/* A clean shutdown could wait for other nodes that are ending too, or for a reader of the log. */
static void *kill_self_after_exit(void *pidfd)
{
    struct pollfd process = {.fd = (int)(intptr_t)pidfd, .events = POLLIN};

    while (poll(&process, 1, -1) != 1)
        continue;
    kill(getpid(), SIGKILL);
    return NULL;
}

int exit_with_process(pid_t pid)
{
    const int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    pthread_t thread;

    if (pidfd < 0)
        return errno;
    const int err = pthread_create(&thread, NULL, kill_self_after_exit, (void *)(intptr_t)pidfd);
    if (err)
        close(pidfd);
    else
        pthread_detach(thread);
    return err;
}
