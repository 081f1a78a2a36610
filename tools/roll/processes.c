#include "tools/roll/processes.h"
#include "base/io.h"
#include "base/time.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

extern char **environ;

enum { EXEC_MS = 10000 };

/* Resets the signals, because io_uv_new() blocks some and ignores SIGPIPE, and the new process would inherit that. */
static int spawn(char *const *argv, const char *output, pid_t *out)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    sigset_t none, all;
    int err;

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
    err = posix_spawnp(out, argv[0], &files, &how, argv, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return err;
}

int process_start(char *const *argv, const char *output, pid_t *out)
{
    int err = spawn(argv, output, out);

    while (argv[1])
        argv++;
    /* posix_spawn() returns before the kernel shows the new arguments. Until then, process_get_state() would return PROCESS_GONE. */
    for (int ms = 0; !err && ms < EXEC_MS && process_get_state(*out, *argv) == PROCESS_GONE; ms++) {
        if (!process_signal(*out, 0))
            break; /* it has ended */
        process_sleep(1);
    }
    return err;
}

/* posix_spawn() can't ask for a signal at the parent's death, so this function forks. */
int process_start_self(char *const *argv, const int fds[3], pid_t *out)
{
    const pid_t parent = getpid();

    *out = fork();
    if (*out != 0)
        return *out < 0 ? errno : 0;
    bool is_ready = prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent;
    for (int i = 0; i < 3; i++)
        is_ready = is_ready && dup2(fds[i], i) == i;
    if (is_ready)
        execv("/proc/self/exe", argv);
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

static size_t read_proc_file(pid_t pid, const char *name, char *to, size_t size)
{
    char path[64];
    size_t len;
    FILE *f;

    snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
    f = fopen(path, "re");
    if (!f)
        return 0;
    len = fread(to, 1, size - 1, f);
    fclose(f);
    to[len] = 0;
    return len;
}

enum process_state process_get_state(pid_t pid, const char *word)
{
    char text[8192];
    char state;
    int session, threads;
    size_t len, at = 0;

    if (pid <= 0)
        return PROCESS_GONE;
    (void)waitpid(pid, NULL, WNOHANG); /* reaps the process if it is a child that has ended */
    len = read_proc_file(pid, "cmdline", text, sizeof(text));
    while (at < len && strcmp(text + at, word) != 0)
        at += strlen(text + at) + 1;
    if ((len > 0 && at >= len) || !read_proc_file(pid, "stat", text, sizeof(text)))
        return PROCESS_GONE;
    const char *fields = strrchr(text, ')'); /* "PID (NAME) STATE …" */
    if (!fields || sscanf(fields, ") %c %*s %*s %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d",
                          &state, &session, &threads) != 3)
        return PROCESS_GONE;
    /* A process shows no arguments while it starts or exits. Nor does a thread of the kernel, but that leads no session. */
    if (len == 0 && (session != pid || (state == 'Z' && threads <= 1)))
        return PROCESS_GONE;
    return state == 'T' || state == 't' ? PROCESS_PAUSED : PROCESS_RUNS;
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
