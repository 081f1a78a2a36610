/* A thread watches the other process. PR_SET_PDEATHSIG can't do this job: it fires when the parent's thread
 * ends, which happens early in Java and Go. And the test isn't the parent if a script or `weir lab` has
 * started the node. */
#include "tools/node/exit_with.h"
#include "base/system/system.h"
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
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

/* Uses SIGKILL, because a clean shutdown could wait for other nodes that are ending too, or for a reader of
 * the log. */
static void *kill_self_after_exit(void *watch)
{
    system_watch_wait(watch);
    kill(getpid(), SIGKILL);
    return NULL;
}

int exit_with_process(pid_t pid)
{
    static struct system_watch watch;
    pthread_t thread;
    int err = system_watch_begin(&watch, pid);

    if (!err)
        err = pthread_create(&thread, NULL, kill_self_after_exit, &watch);
    if (!err)
        pthread_detach(thread);
    return err;
}
