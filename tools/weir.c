/* main() of `weir`. It gives the command its arguments, environment and terminal. It runs weir-console for
 * commands that need that program, and starts `weir` again when a server has to restart. */
#include "base/check.h"
#include "base/system/io_uv.h"
#include "base/system/io_uv_pipes.h"
#include "base/system/system.h"
#include "net/jaas.h"
#include "tools/cli/commands.h"
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

/* Writes all bytes, or ends the process. A closed pipe, as in `weir topics | head`, needs no message. */
static void terminal_write(void *arg, int fd, struct slice bytes)
{
    (void)arg;
    while (bytes.len) {
        ssize_t n = write(fd, bytes.p, bytes.len);

        if (n < 0 && errno == EPIPE)
            _exit(EXIT_PIPE_CLOSED);
        if (n <= 0) {
            if (fd != STDERR_FILENO)
                fprintf(stderr, "weir: the output can't be written: %s\n", strerror(errno));
            _exit(EXIT_FAILED);
        }
        bytes = slice_of(bytes.p + n, bytes.len - (size_t)n);
    }
}

static ssize_t try_write(void *arg, struct slice bytes)
{
    struct pollfd output = {.fd = STDOUT_FILENO};

    (void)arg;
    if (bytes.len == 0)
        return poll(&output, 1, 0) == 1 && (output.revents & POLLERR) ? -EPIPE : 0;
    const ssize_t n = write(STDOUT_FILENO, bytes.p, bytes.len);
    return n < 0 ? -errno : n;
}

static const char *get_env_variable(void *arg, const char *name)
{
    (void)arg;
    return getenv(name);
}

/* Returns the terminal's size, or zeros if stdout isn't a terminal. Some terminals, such as a serial console,
 * don't know their size, and count as 80 by 24. */
static struct winsize terminal_size(void)
{
    struct winsize size;

    if (!isatty(STDOUT_FILENO))
        return (struct winsize){0};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0)
        return (struct winsize){.ws_row = 24, .ws_col = 80};
    return size;
}

static int terminal_lines(void *arg)
{
    (void)arg;
    return terminal_size().ws_row;
}

static int terminal_columns(void *arg)
{
    (void)arg;
    return terminal_size().ws_col;
}

static bool read_line(void *arg, char *to, size_t capacity)
{
    (void)arg;
    return isatty(STDIN_FILENO) && fgets(to, (int)capacity, stdin) != NULL;
}

static bool read_password(const char *prompt, char *to, size_t capacity)
{
    struct termios usual;

    if (tcgetattr(STDIN_FILENO, &usual) != 0)
        return false;

    struct termios silent = usual;

    silent.c_lflag &= ~(tcflag_t)ECHO;
    if (tcsetattr(STDIN_FILENO, TCSANOW, &silent) != 0)
        return false;
    fputs(prompt, stderr);
    if (!fgets(to, (int)capacity, stdin))
        *to = 0;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &usual);
    fputs("\n", stderr);
    return true;
}

/* Unblocks all signals, so that Ctrl-C ends the process. io_uv_new() has blocked SIGINT and SIGTERM for its
 * loops. */
static void unblock_signals(void *arg)
{
    sigset_t all;

    (void)arg;
    sigfillset(&all);
    ASSERT(sigprocmask(SIG_UNBLOCK, &all, NULL) == 0);
}

/* Replaces this process by a program from the directory of weir's own file, after following links. The
 * program would inherit blocked and ignored signals, so those are reset first. */
static void program_exec(void *arg, const char *program, char **argv)
{
    char path[PATH_MAX];
    char *slash = system_locate_own_program(path) ? strrchr(path, '/') : NULL;

    (void)arg;
    if (!slash || strlen(program) >= (size_t)(path + sizeof(path) - (slash + 1)))
        return;
    memcpy(slash + 1, program, strlen(program) + 1);
    unblock_signals(NULL);
    ASSERT(signal(SIGPIPE, SIG_DFL) != SIG_ERR);
    execv(path, argv);
}

/* Java finds Kerberos's configuration by an option in KAFKA_OPTS, and libkrb5 by a variable. The environment may
 * change only while the process has one thread. */
static void pass_on_krb5_conf(void)
{
    const struct slice path = java_property(getenv("KAFKA_OPTS"), SLICE("java.security.krb5.conf"));
    char text[PATH_MAX];

    (void)snprintf(text, sizeof(text), "%.*s", STR(path));
    if (path.len > 0)
        ASSERT(setenv("KRB5_CONFIG", text, 1) == 0);
}

int main(int argc, char **argv)
{
    static const struct tool_world world = {.write = terminal_write,
                                            .try_write = try_write,
                                            .env = get_env_variable,
                                            .terminal_lines = terminal_lines,
                                            .terminal_columns = terminal_columns,
                                            .read_line = read_line,
                                            .exec = program_exec,
                                            .hand_down_pipes = pipe_hand_down_copies,
                                            .read_password = read_password,
                                            .socket_ticket = io_uv_socket_ticket,
                                            .interruptible = unblock_signals};

    pass_on_krb5_conf();
    struct io *io = io_uv_new();
    struct tool t;

    tool_init(&t, io, &world);
    command_run(&t, argc, argv);
    if (t.running && !t.lookup_hangs)
        io_uv_run(io);
    command_set_exit_code(&t);
    tool_flush(&t);
    if (t.lookup_hangs)
        _exit(t.exit);
    tool_end(&t);
    io_uv_drop(io);
    if (t.restart) { /* signals stay blocked, so a pending one reaches the new program */
        pipe_hand_down_copies();
        execv(system_own_program(), argv);
        return EXIT_FAILED;
    }
    return t.exit;
}
