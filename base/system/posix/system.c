/* Implements system.h without Linux's own calls, and without /proc. The branches for Apple have been
 * compiled, but have never run on a Mac. */
#include "base/system/system.h"
#include "base/cover.h"
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>
#ifdef __APPLE__
#include <crt_externs.h>
#include <sys/sysctl.h>
#endif

enum { WATCH_MS = 50 };

const char *system_caveat(void)
{
    return "This build of weir is for development and tests. It lacks the protections of the Linux build: "
           "a crash of the machine or a failing disk can lose acknowledged records, even with log.durable.";
}

#ifdef __APPLE__

/* Apple's linker refuses a weak symbol that nobody defines. */
void cover_reached(const char *name)
{
}

void system_read_boot_id(char id[SYSTEM_BOOT_ID_MAX])
{
    if (sysctlbyname("kern.bootsessionuuid", id, &(size_t){SYSTEM_BOOT_ID_MAX}, NULL, 0) != 0)
        id[0] = '\0';
}

const char *system_invocation_name(void)
{
    return (*_NSGetArgv())[0];
}

#else

/* A sandbox on Linux may have this file. */
void system_read_boot_id(char id[SYSTEM_BOOT_ID_MAX])
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");

    if (!file || fscanf(file, "%39s", id) != 1)
        id[0] = '\0';
    if (file)
        fclose(file);
}

const char *system_invocation_name(void)
{
    return program_invocation_name;
}

#endif

/* ---- descriptors ---- */

/* A fork() by another thread could come between the creation of a descriptor and this call. No program of
 * ours has such a thread. */
static int close_on_exec(int fd)
{
    if (fd >= 0)
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    return fd;
}

int system_open_socket(int family, int type, bool is_nonblocking)
{
    const int fd = close_on_exec(socket(family, type, 0));

    if (fd >= 0 && is_nonblocking)
        (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    return fd;
}

void system_set_keepalive_idle(int fd, int seconds)
{
#ifdef __APPLE__
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPALIVE, &seconds, sizeof(seconds));
#else
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
#endif
}

bool system_open_socket_pair(int fds[2])
{
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, fds) != 0)
        return false;
    close_on_exec(fds[0]);
    close_on_exec(fds[1]);
    return true;
}

int system_open_nameless_file(void)
{
    const char *directory = getenv("TMPDIR");
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/weir-XXXXXX", directory && *directory ? directory : "/tmp");
    const int fd = close_on_exec(mkstemp(path));
    if (fd >= 0)
        (void)unlink(path);
    return fd;
}

bool system_wakeup_open(struct system_wakeup *w)
{
    int fds[2];
    const int error = -uv_pipe(fds, UV_NONBLOCK_PIPE, UV_NONBLOCK_PIPE);

    *w = error ? (struct system_wakeup){-1, -1} : (struct system_wakeup){fds[0], fds[1]};
    errno = error;
    return !error;
}

/* A full pipe is no error, because it wakes its reader too. */
bool system_wakeup_send(const struct system_wakeup *w)
{
    return write(w->write_fd, "", 1) == 1 || errno == EAGAIN;
}

void system_wakeup_clear(const struct system_wakeup *w)
{
    char bytes[256];

    while (read(w->read_fd, bytes, sizeof(bytes)) == sizeof(bytes))
        continue;
}

void system_wakeup_close(const struct system_wakeup *w)
{
    close(w->read_fd);
    close(w->write_fd);
}

/* ---- this process ---- */

/* Finds the program that argv[0] names, as a shell does. A relative path is still right, because no program
 * of weir changes its working directory. */
static bool find_invoked_program(char path[PATH_MAX])
{
    const char *name = system_invocation_name();
    char candidate[PATH_MAX];

    if (strchr(name, '/'))
        return realpath(name, path);
    for (const char *rest = getenv("PATH"); rest && *rest; rest += *rest == ':') {
        const int len = (int)strcspn(rest, ":");

        snprintf(candidate, sizeof(candidate), "%.*s/%s", len, rest, name);
        if (access(candidate, X_OK) == 0)
            return realpath(candidate, path);
        rest += len;
    }
    return false;
}

/* On Linux, libuv needs /proc for this, which a sandbox may lack. */
bool system_locate_own_program(char path[PATH_MAX])
{
    return uv_exepath(path, &(size_t){PATH_MAX}) == 0 || find_invoked_program(path);
}

static char own_program[PATH_MAX];

static void locate_own_program(void)
{
    if (!system_locate_own_program(own_program))
        own_program[0] = '\0';
}

const char *system_own_program(void)
{
    static uv_once_t once = UV_ONCE_INIT;

    uv_once(&once, locate_own_program);
    return own_program;
}

bool system_become_user(uid_t user, gid_t group)
{
    return setgroups(0, NULL) == 0 && setgid(group) == 0 && setuid(user) == 0;
}

/* POSIX has no such call. The child ends anyway at its next write to the parent, because nobody reads that
 * write. */
bool system_die_with_parent(void)
{
    return true;
}

int system_watch_begin(struct system_watch *w, pid_t pid)
{
    *w = (struct system_watch){.pid = pid, .is_parent = getppid() == pid};
    return 0;
}

/* kill() still finds a process that has ended and hasn't been reaped yet. So a child watches its parent in
 * another way: a child gets a new parent as soon as the old one ends. */
static bool is_running(const struct system_watch *w)
{
    if (w->is_parent)
        return getppid() == w->pid;
    return kill(w->pid, 0) == 0 || errno != ESRCH;
}

void system_watch_wait(const struct system_watch *w)
{
    while (is_running(w))
        (void)poll(NULL, 0, WATCH_MS);
}

/* ---- processes that outlive the command which has started them ----
 *
 * Such a process holds a lock on the file OWN_FILE.running. That file is empty while the process runs, and
 * has one byte while the process is paused. */

static const char *running_file(const char *own_file, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s.running", own_file);
    return path;
}

/* The lock of flock() belongs to the open file, so it passes to the child and ends with the child. */
int system_mark_process(const char *own_file, int *fd)
{
    char path[PATH_MAX];

    (void)unlink(running_file(own_file, path)); /* an earlier process may still hold that file */
    *fd = open(path, O_RDONLY | O_CREAT, S_IRUSR | S_IWUSR | S_IRGRP);
    if (*fd >= 0 && flock(*fd, LOCK_EX) == 0)
        return 0;
    const int error = errno;
    if (*fd >= 0)
        close(*fd);
    return error;
}

void system_note_pause(const char *own_file, bool is_paused)
{
    char path[PATH_MAX];

    (void)!truncate(running_file(own_file, path), is_paused);
}

enum process_state system_process_state(pid_t pid, const char *own_file)
{
    char path[PATH_MAX];
    struct stat st;
    const int fd = open(running_file(own_file, path), O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return PROCESS_GONE;
    const bool is_held = flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    const bool is_paused = fstat(fd, &st) == 0 && st.st_size > 0;
    close(fd);
    if (!is_held)
        return PROCESS_GONE;
    return is_paused ? PROCESS_PAUSED : PROCESS_RUNS;
}

/* ---- other processes of this machine ---- */

/* Parses a line of ps, which is "PID WORD WORD…". */
static struct system_process *parse_process(struct arena *a, const char *line)
{
    struct system_process *p = arena_alloc(a, sizeof(*p));
    char *rest;

    p->pid = (int)strtol(arena_str(a, SLICE(line)), &rest, 10);
    p->words = arena_array(a, *p->words, strlen(rest) / 2 + 2);
    for (char *word; (word = strsep(&rest, " \n"));)
        if (*word)
            p->words[p->n_words++] = word;
    return p;
}

/* Without -ww, ps cuts long lines off. */
struct system_process *system_list_processes(struct arena *a)
{
    FILE *ps = popen("ps -A -ww -o pid= -o args= 2>/dev/null", "r");
    struct system_process *first = NULL, **end = &first;
    char *line = NULL;

    if (!ps)
        return NULL;
    for (size_t capacity = 0; getline(&line, &capacity, ps) > 0; end = &(*end)->next)
        *end = parse_process(a, line);
    free(line);
    pclose(ps);
    return first;
}

const char *system_path_in_process(struct arena *a, int pid, const char *path)
{
    return *path == '/' ? path : "";
}

const char *system_path_of_stderr(struct arena *a, int pid)
{
    return "";
}

const char *system_find_open_file(struct arena *a, int pid, const char *suffix)
{
    return NULL;
}

bool system_process_listens(struct arena *a, int pid, uint16_t port)
{
    return false;
}
