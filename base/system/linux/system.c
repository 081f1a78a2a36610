/* Implements system.h with Linux's own calls, and with /proc. */
#include "base/system/system.h"
#include "base/check.h"
#include <dirent.h>
#include <errno.h>
#include <grp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

const char *system_caveat(void)
{
    return NULL;
}

void system_read_boot_id(char id[SYSTEM_BOOT_ID_MAX])
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");

    if (!file || fscanf(file, "%39s", id) != 1)
        id[0] = '\0';
    if (file)
        fclose(file);
}

/* ---- descriptors ---- */

int system_open_socket(int family, int type, bool is_nonblocking)
{
    return socket(family, type | SOCK_CLOEXEC | (is_nonblocking ? SOCK_NONBLOCK : 0), 0);
}

void system_set_keepalive_idle(int fd, int seconds)
{
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
}

bool system_open_socket_pair(int fds[2])
{
    return socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) == 0;
}

int system_open_nameless_file(void)
{
    return memfd_create("weir", MFD_CLOEXEC);
}

bool system_wakeup_open(struct system_wakeup *w)
{
    w->read_fd = w->write_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return w->read_fd >= 0;
}

bool system_wakeup_send(const struct system_wakeup *w)
{
    return eventfd_write(w->write_fd, 1) == 0;
}

void system_wakeup_clear(const struct system_wakeup *w)
{
    eventfd_t count;

    ASSERT(eventfd_read(w->read_fd, &count) == 0 || errno == EAGAIN);
}

void system_wakeup_close(const struct system_wakeup *w)
{
    close(w->read_fd);
}

/* ---- this process ---- */

const char *system_invocation_name(void)
{
    return program_invocation_name;
}

const char *system_own_program(void)
{
    return "/proc/self/exe";
}

bool system_locate_own_program(char path[PATH_MAX])
{
    const ssize_t n = readlink(system_own_program(), path, PATH_MAX - 1);

    path[n > 0 ? n : 0] = '\0';
    return n > 0;
}

bool system_become_user(uid_t user, gid_t group)
{
    return setgroups(0, NULL) == 0 && setgid(group) == 0 && setuid(user) == 0;
}

bool system_die_with_parent(void)
{
    return prctl(PR_SET_PDEATHSIG, SIGKILL) == 0;
}

int system_watch_begin(struct system_watch *w, pid_t pid)
{
    *w = (struct system_watch){.pid = pid, .fd = (int)syscall(SYS_pidfd_open, pid, 0)};
    return w->fd < 0 ? errno : 0;
}

void system_watch_wait(const struct system_watch *w)
{
    struct pollfd process = {.fd = w->fd, .events = POLLIN};

    while (poll(&process, 1, -1) != 1)
        continue;
}

/* ---- processes that outlive the command which has started them ---- */

int system_mark_process(const char *own_file, int *fd)
{
    *fd = -1;
    return 0;
}

void system_note_pause(const char *own_file, bool is_paused)
{
}

/* Reads /proc/PID/NAME as a string, and returns its length, or 0 if the file can't be read. */
static size_t read_proc_file(pid_t pid, const char *name, char *to, size_t size)
{
    char path[64];

    snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);

    FILE *f = fopen(path, "re");

    if (!f)
        return 0;
    const size_t len = fread(to, 1, size - 1, f);
    fclose(f);
    to[len] = 0;
    return len;
}

/* `arguments` has `len` bytes of strings, each of which ends with a NUL. */
static bool has_argument(const char *arguments, size_t len, const char *wanted)
{
    for (size_t at = 0; at < len; at += strlen(arguments + at) + 1)
        if (strcmp(arguments + at, wanted) == 0)
            return true;
    return false;
}

enum process_state system_process_state(pid_t pid, const char *own_file)
{
    char text[8192];
    char state;
    int session, threads;
    const size_t len = read_proc_file(pid, "cmdline", text, sizeof(text));

    if (len > 0 && !has_argument(text, len, own_file)) /* Another process has the pid now. */
        return PROCESS_GONE;
    if (!read_proc_file(pid, "stat", text, sizeof(text)))
        return PROCESS_GONE;

    const char *fields = strrchr(text, ')'); /* "PID (NAME) STATE …" */
    if (!fields || sscanf(fields, ") %c %*s %*s %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d",
                          &state, &session, &threads) != 3)
        return PROCESS_GONE;

    /* A process shows no arguments while it starts or exits, and then still counts. A thread of the kernel
     * shows none either, but doesn't lead a session. A zombie has ended once its other threads have. */
    const bool has_ended = state == 'Z' && threads <= 1;

    if (len == 0 && (session != pid || has_ended))
        return PROCESS_GONE;
    return state == 'T' || state == 't' ? PROCESS_PAUSED : PROCESS_RUNS;
}

/* ---- other processes of this machine ---- */

/* Returns NULL if the process has ended, or belongs to another user. */
static struct system_process *read_command_line(struct arena *a, int pid)
{
    FILE *f = fopen(arena_printf(a, "/proc/%d/cmdline", pid), "re");
    struct bytes text;

    if (!f)
        return NULL;
    struct system_process *p = arena_alloc(a, sizeof(*p));
    bytes_init(&text, a->heap);
    for (int c = fgetc(f); c != EOF; c = fgetc(f)) {
        *bytes_more(&text, 1) = (uint8_t)c;
        p->n_words += c == 0;
    }
    fclose(f);
    p->pid = pid;
    p->words = arena_array(a, *p->words, p->n_words + 1);
    char *word = arena_str(a, bytes_slice(&text));
    for (int i = 0; i < p->n_words; i++, word += strlen(word) + 1)
        p->words[i] = word;
    bytes_drop(&text);
    return p;
}

struct system_process *system_list_processes(struct arena *a)
{
    DIR *dir = opendir("/proc");
    struct system_process *first = NULL, **end = &first;

    for (struct dirent *e; dir && (e = readdir(dir));) {
        const int pid = atoi(e->d_name);
        struct system_process *process = pid > 0 ? read_command_line(a, pid) : NULL;

        if (process) {
            *end = process;
            end = &process->next;
        }
    }
    if (dir)
        closedir(dir);
    return first;
}

const char *system_path_in_process(struct arena *a, int pid, const char *path)
{
    return arena_printf(a, *path == '/' ? "/proc/%d/root%s" : "/proc/%d/cwd/%s", pid, path);
}

const char *system_path_of_stderr(struct arena *a, int pid)
{
    return arena_printf(a, "/proc/%d/fd/2", pid);
}

const char *system_find_open_file(struct arena *a, int pid, const char *suffix)
{
    DIR *dir = opendir(arena_printf(a, "/proc/%d/fd", pid));
    const ssize_t len = (ssize_t)strlen(suffix);
    const char *found = NULL;
    char path[PATH_MAX];

    for (struct dirent *e; dir && !found && (e = readdir(dir));) {
        ssize_t n = readlinkat(dirfd(dir), e->d_name, path, sizeof(path));

        if (n >= len && memcmp(path + n - len, suffix, (size_t)len) == 0)
            found = arena_str(a, slice_of(path, (size_t)(n - len)));
    }
    if (dir)
        closedir(dir);
    return found;
}

/* Returns true if `table`, which is one of the kernel's lists of TCP sockets, has a socket that listens on
 * the port and that the process has open. */
static bool listens_on_port(struct arena *a, int pid, const char *table, uint16_t port)
{
    enum { LISTENING = 0x0a };
    FILE *f = fopen(table, "re");
    char line[256];
    bool listens = false;

    while (f && !listens && fgets(line, sizeof(line), f)) {
        unsigned its_port, state;
        unsigned long inode;

        if (sscanf(line, "%*s %*[^:]:%x %*s %x %*s %*s %*s %*s %*s %lu", &its_port, &state, &inode) == 3 &&
            state == LISTENING && its_port == port)
            listens = system_find_open_file(a, pid, arena_printf(a, "socket:[%lu]", inode)) != NULL;
    }
    if (f)
        fclose(f);
    return listens;
}

bool system_process_listens(struct arena *a, int pid, uint16_t port)
{
    return listens_on_port(a, pid, "/proc/net/tcp", port) || listens_on_port(a, pid, "/proc/net/tcp6", port);
}
