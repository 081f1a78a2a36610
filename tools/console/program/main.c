/* main() of weir-console, which has the commands that need librdkafka, and the prompt of
 * `weir metadata shell`. `weir` starts it, with the command's name as the first argument. */
#include "base/check.h"
#include "base/libc.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "base/time.h"
#include "tools/cli/moment.h"
#include "tools/cli/profile.h"
#include "tools/cli/short_form.h"
#include "tools/console/program/console.h"
#include "tools/console/program/shell.h"
#include "tools/console/program/sql_server.h"
#include <errno.h>
#include <locale.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

static volatile sig_atomic_t stopped;   /* the command shall end */
static volatile sig_atomic_t cancelled; /* after console_resume(): only its current work shall end */

static void on_signal(int number)
{
    if (stopped)
        _exit(128 + number); /* the second signal ends the process at once */
    stopped = 1;
}

bool console_is_interrupted(void)
{
    return stopped || cancelled;
}

static void on_cancel(int number)
{
    (void)number;
    cancelled = 1;
}

bool console_resume(void)
{
    ASSERT(sigaction(SIGINT, &(struct sigaction){.sa_handler = on_cancel}, NULL) == 0);
    cancelled = 0;
    return !stopped;
}

int console_terminal_width(int fd)
{
    struct winsize size;

    if (ioctl(fd, TIOCGWINSZ, &size) != 0)
        return 0;
    return size.ws_col > 0 ? size.ws_col : 80;
}

int64_t console_now_us(void)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    return (now.tv_sec * NS_PER_S + now.tv_nsec) / NS_PER_US;
}

int64_t console_wall_ms(void)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_REALTIME, &now) == 0);
    return (now.tv_sec * NS_PER_S + now.tv_nsec) / NS_PER_MS;
}

static atomic_bool warns_with_time;

void console_warn_with_time(void)
{
    warns_with_time = true;
}

void console_warn(const char *from, const char *text)
{
    char now[MOMENT_TEXT_LEN + 1];
    struct heap *heap = heap_new(false);
    struct bytes safe;

    bytes_init(&safe, heap);
    utf8_escape(&safe, SLICE(text), "\t");
    bytes_add(&safe, "", 1);
    if (warns_with_time)
        fprintf(stderr, "%s %s: %s\n", moment_format(console_wall_ms(), now), from, (char *)safe.p);
    else
        fprintf(stderr, "%s: %s\n", from, (char *)safe.p);
    bytes_drop(&safe);
    heap_drop(heap);
}

enum { MESSAGE_BYTES_MAX = 4096 };

static void report_failure(struct console *c, const char *text)
{
    console_flush(c);
    console_warn("weir", text);
    c->failed = true;
}

void console_fail(struct console *c, const char *fmt, ...)
{
    char text[MESSAGE_BYTES_MAX];

    FORMAT_ARGUMENTS(text, fmt);
    report_failure(c, text);
    c->exit = EXIT_FAILED;
}

void console_usage(struct console *c, const char *fmt, ...)
{
    char text[MESSAGE_BYTES_MAX];

    FORMAT_ARGUMENTS(text, fmt);
    report_failure(c, text);
    c->exit = EXIT_USAGE;
}

static void on_pipe_closed(struct console *c)
{
    c->pipe_closed = true;
    stopped = 1;
}

void console_flush(struct console *c)
{
    for (size_t at = 0; at < c->out.len && !c->pipe_closed;) {
        ssize_t n = write(STDOUT_FILENO, c->out.p + at, c->out.len - at);

        if (n > 0) {
            at += (size_t)n;
        } else if (errno == EPIPE) {
            on_pipe_closed(c);
        } else if (errno != EINTR) {
            fprintf(stderr, "weir: the output can't be written: %s\n", strerror(errno));
            _exit(EXIT_FAILED);
        }
    }
    c->out.len = 0;
}

void console_check_reader(struct console *c)
{
    struct pollfd output = {.fd = STDOUT_FILENO};

    if (poll(&output, 1, 0) == 1 && (output.revents & POLLERR))
        on_pipe_closed(c);
}

static const struct {
    const char *name;
    const struct flag *flags;
    int (*run)(struct console *c);
    int arguments_max;
} commands[] = {
    {"produce", flags_produce, console_produce, 0},
    {"consume", flags_consume, console_consume, 0},
    {"perf-produce", flags_perf_produce, console_perf_produce, 0},
    {"perf-consume", flags_perf_consume, console_perf_consume, 0},
    {"sql", flags_sql, console_sql, 1},
    {"sql-server", flags_sql_server, console_sql_server, 0},
};

/* Parses the flags of the command that argv[1] names, and runs that command. Returns the exit code. */
static int command_run(struct console *c, int argc, char **argv, const char *default_brokers)
{
    struct bytes why;

    bytes_init(&why, c->heap);
    for (size_t i = 0; argc > 1 && i < sizeof(commands) / sizeof(commands[0]); i++) {
        if (strcmp(commands[i].name, argv[1]) != 0)
            continue;
        const struct flag *rows = commands[i].flags;
        bool parsed;

        if (short_form_exists(argv[1])) {
            parsed = short_form_parse(&c->flags, argv[1], rows, argc - 2, argv + 2, &c->arena, &why);
            c->topic_must_exist = short_form_has_name(&c->flags);
        } else {
            parsed =
                flags_parse(&c->flags, rows, argc - 2, argv + 2, commands[i].arguments_max, &c->arena, &why);
        }
        if (!parsed) {
            console_usage(c, "%.*s", STR(why));
            bytes_drop(&why);
            return EXIT_USAGE;
        }
        if (default_brokers)
            flag_set_default(&c->flags, "bootstrap-server", default_brokers);
        rows_init(&c->rows, &c->out, flag_given(&c->flags, "json") ? ROWS_JSON : ROWS_PLAIN, 0);
        int code = commands[i].run(c);
        rows_drop(&c->rows);
        return code;
    }
    console_usage(c, "weir-console is run by `weir produce`, `consume`, `sql` and `perf`, not by itself");
    return EXIT_USAGE;
}

/* Removes DEFAULT_BROKERS_ARGUMENT from the arguments, and returns its value. Returns NULL if there is none. */
static const char *take_default_brokers(int *argc, char **argv)
{
    if (*argc < 3 || !slice_starts_with(SLICE(argv[2]), DEFAULT_BROKERS_ARGUMENT))
        return NULL;

    const char *brokers = argv[2] + strlen(DEFAULT_BROKERS_ARGUMENT);

    memmove(argv + 2, argv + 3, (size_t)(*argc - 2) * sizeof(*argv));
    (*argc)--;
    return brokers;
}

int main(int argc, char **argv)
{
    const char *default_brokers = take_default_brokers(&argc, argv);

    /* libedit and wcwidth() need UTF-8. The user's own locale could change what tolower() does to
     * keywords. */
    (void)setlocale(LC_CTYPE, UTF8_LOCALE);
    if (argc > 1 && strcmp(argv[1], "metadata-shell") == 0)
        return console_metadata_shell(argc - 2, argv + 2, default_brokers);

    struct heap *heap = heap_new(false);
    struct console c = {.heap = heap};
    struct sigaction action = {.sa_handler = on_signal};

    ASSERT(sigaction(SIGINT, &action, NULL) == 0 && sigaction(SIGTERM, &action, NULL) == 0);
    ASSERT(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    arena_init(&c.arena, heap, SIZE_MAX);
    bytes_init(&c.out, heap);
    int code = command_run(&c, argc, argv, default_brokers);
    console_flush(&c);
    if (c.pipe_closed)
        code = EXIT_PIPE_CLOSED;
    if (c.rk)
        console_destroy_client(&c, code);
    else if (c.conf) /* a client owns its settings */
        rd_kafka_conf_destroy(c.conf);
    console_close_registry(&c, code);
    console_close_id_client(&c, code);
    bytes_drop(&c.out);
    arena_drop(&c.arena);
    heap_drop(heap);
    return code;
}
