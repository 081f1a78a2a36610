#include "base/system/io_uv_pipes.h"
#include "base/system/io_uv_internal.h"
#include "base/system/system.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* For a child process, the variable with this name and a copy's index has the value DESCRIPTOR:PATH. */
#define VARIABLE "WEIR_PIPE_%d"

enum { COPIES_MAX = 32, COPY_BYTES_MAX = 1 << 30 /* ends a pipe that never ends, such as /dev/zero */ };

/* A copy is complete before n_copies counts it, and never changes. So looking for a copy needs no lock. */
static struct {
    char *pipe_path, path[24];
    int fd;
} copies[COPIES_MAX];
static atomic_int n_copies;
static pthread_mutex_t copying = PTHREAD_MUTEX_INITIALIZER;

static void add_copy(const char *pipe_path, int fd)
{
    typeof(*copies) *copy = &copies[n_copies];

    copy->pipe_path = strdup(pipe_path);
    ASSERT(copy->pipe_path);
    copy->fd = fd;
    snprintf(copy->path, sizeof(copy->path), "/dev/fd/%d", fd);
    n_copies++;
}

static void inherit_copies(void)
{
    while (n_copies < COPIES_MAX) {
        char name[24];

        snprintf(name, sizeof(name), VARIABLE, n_copies);
        const char *value = getenv(name);
        if (!value || !strchr(value, ':'))
            return;
        add_copy(strchr(value, ':') + 1, atoi(value));
    }
}

static bool find_copy(const char **path)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, inherit_copies);
    for (int i = 0; i < n_copies; i++)
        if (strcmp(copies[i].pipe_path, *path) == 0) {
            *path = copies[i].path;
            return true;
        }
    return false;
}

static bool is_pipe(const struct stat *st)
{
    return S_ISFIFO(st->st_mode) || S_ISSOCK(st->st_mode) || S_ISCHR(st->st_mode);
}

static enum err copy_to_end(int from, int to)
{
    uint8_t block[16 << 10];

    for (off_t at = 0; at <= COPY_BYTES_MAX;) {
        const ssize_t n = read(from, block, sizeof(block));

        if (n <= 0)
            return n == 0 ? E_OK : err_of_errno(errno);
        if (pwrite(to, block, (size_t)n, at) != n)
            return E_FULL;
        at += n;
    }
    return E_UNSUITABLE;
}

static enum err make_copy(const char *path)
{
    if (n_copies == COPIES_MAX)
        return E_FILES;
    /* Node.js gives its children a socket as stdin, and a socket can't be opened by its path. */
    const bool is_stdin = strcmp(path, "/dev/stdin") == 0;
    const int from = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    const int to = from < 0 ? -1 : system_open_nameless_file();
    const enum err err = to < 0 ? err_of_errno(errno) : copy_to_end(from, to);

    if (from >= 0 && !is_stdin)
        close(from);
    if (!err)
        add_copy(path, to);
    else if (to >= 0)
        close(to);
    return err;
}

enum err pipe_replace_by_copy(const char **path)
{
    sigset_t stop, before;
    struct stat st;

    if (find_copy(path) || stat(*path, &st) != 0 || !is_pipe(&st))
        return E_OK;
    if (loop_current()) /* Even opening a FIFO waits for a writer. A device such as /dev/null counts as empty. */
        return S_ISFIFO(st.st_mode) ? E_UNSUITABLE : E_OK;
    /* io_uv_new() has blocked these signals, but Ctrl-C must end the wait for a writer. */
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_UNBLOCK, &stop, &before);
    pthread_mutex_lock(&copying);

    const char *pipe_path = *path;
    const enum err err =
        find_copy(&pipe_path) ? E_OK : make_copy(*path); /* another thread may have been first */

    pthread_mutex_unlock(&copying);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)find_copy(path);
    return err;
}

void pipe_hand_down_copies(void)
{
    for (int i = 0; i < n_copies; i++) {
        char name[24], value[PATH_MAX + 16];

        snprintf(name, sizeof(name), VARIABLE, i);
        snprintf(value, sizeof(value), "%d:%s", copies[i].fd, copies[i].pipe_path);
        if (fcntl(copies[i].fd, F_SETFD, 0) == 0)
            (void)setenv(name, value, 1);
    }
}
