#include "tools/roll/processes.h"
#include "base/io.h"
#include "base/time.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

extern char **environ;

enum { EXEC_MS = 10000 };

/* Starts argv[0], and returns 0 or an errno. With an `output` file, the process gets a session of its own and
 * no stdin. The signals are reset, because io_uv_new() blocks some and ignores SIGPIPE, and the new process
 * would inherit that. */
static int spawn(char *const *argv, const char *output, pid_t *out)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    sigset_t none, all;

    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&how);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setsigdefault(&how, &all);
    posix_spawnattr_setflags(
        &how, (short)(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | (output ? POSIX_SPAWN_SETSID : 0)));
    posix_spawn_file_actions_init(&files);
    if (output) {
        posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
        posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, output, O_WRONLY | O_CREAT | O_APPEND,
                                         FILE_MODE);
        posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
    }
    const int err = posix_spawnp(out, argv[0], &files, &how, argv, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return err;
}

int process_start(char *const *argv, const char *identity, const char *output, pid_t *out)
{
    int inherited;
    int err = system_mark_process(identity, &inherited);

    if (err)
        return err;
    err = spawn(argv, output, out);
    if (inherited >= 0)
        close(inherited);
    /* posix_spawn() returns before the kernel shows the new arguments. Until then, process_get_state() would
     * return PROCESS_GONE. */
    for (int ms = 0; !err && ms < EXEC_MS && process_get_state(*out, identity) == PROCESS_GONE; ms++) {
        if (!process_signal(*out, 0))
            break; /* it has ended */
        process_sleep(1);
    }
    return err;
}

/* posix_spawn() can't ask for a signal at the parent's death, so this function forks. */
int process_start_self(char *const *argv, const int fds[3], pid_t *out)
{
    const char *program = system_own_program();
    const pid_t parent = getpid();

    *out = fork();
    if (*out != 0)
        return *out < 0 ? errno : 0;
    /* The parent may have died before the child asked for that signal. */
    bool is_ready = system_die_with_parent() && getppid() == parent;
    for (int i = 0; i < 3; i++)
        is_ready = is_ready && dup2(fds[i], i) == i;
    if (is_ready)
        execv(program, argv);
    _exit(PROCESS_NOT_RUN);
}

int process_wait(pid_t pid)
{
    int status;

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return PROCESS_NOT_RUN;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int process_run(char *const *argv, const char *output)
{
    pid_t pid;

    return spawn(argv, output, &pid) ? PROCESS_NOT_RUN : process_wait(pid);
}

int process_run_shell(const char *command)
{
    return process_run((char *[]){"/bin/sh", "-c", (char *)command, NULL}, NULL);
}

enum process_state process_get_state(pid_t pid, const char *identity)
{
    if (pid <= 0)
        return PROCESS_GONE;
    (void)waitpid(pid, NULL, WNOHANG); /* reaps the process if it is a child that has ended */
    return system_process_state(pid, identity);
}

bool process_signal(pid_t pid, int signal)
{
    return kill(pid, signal) == 0;
}

void process_sleep(int ms)
{
    const struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * NS_PER_MS};

    nanosleep(&time, NULL);
}
