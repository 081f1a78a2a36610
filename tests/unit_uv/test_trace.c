#include "base/trace.h"
#include "world.h"
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

/* Everything that was written to stderr. */
static char logged[8192];

static struct io *begin(char *path, size_t len)
{
    snprintf(path, len, "%s/stderr", test_dir());
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    CHECK(fd >= 0 && dup2(fd, STDERR_FILENO) == STDERR_FILENO);
    close(fd);
    return io_uv_new();
}

static void end(struct io *io, const char *path)
{
    io_uv_drop(io);
    FILE *f = fopen(path, "r");
    CHECK(f != NULL);
    logged[fread(logged, 1, sizeof(logged) - 1, f)] = '\0';
    CHECK(fclose(f) == 0);
}

static int logger(const char *name)
{
    for (int k = 0; k < trace_logger_count(); k++)
        if (strcmp(trace_logger_name(k), name) == 0)
            return k;
    CHECK(!"no such logger");
    return -1;
}

/* A trace event is logged as one line with time, level and logger. Control characters from a client can't split the line. */
TEST(trace, an_event_is_one_line)
{
    char path[512];
    struct io *io = begin(path, sizeof(path));
    int y, mo, d, h, mi, s, ms, n = 0;

    TRACE(io, server_stopping, "a\nb\tc\x7f\xc2\x9b\xff");
    end(io, path);
    CHECK(sscanf(logged, "%4d-%2d-%2dT%2d:%2d:%2d.%3dZ%n", &y, &mo, &d, &h, &mi, &s, &ms, &n) == 7);
    CHECK(y >= 2024 && mo >= 1 && mo <= 12 && d >= 1 && d <= 31 && h < 24 && mi < 60 && s < 60);
    CHECK_STR(logged + n, " INFO [server] stopping: a?b?c????\n");
}

/* A log line begins with the current date and time in UTC. */
TEST(trace, date_is_right)
{
    char path[512], date[32];
    struct io *io = begin(path, sizeof(path));
    time_t before = (time_t)(io_wall_ms(io) / 1000), after;
    struct tm tm;

    TRACE(io, server_stopped);
    after = (time_t)(io_wall_ms(io) / 1000);
    end(io, path);
    CHECK(strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", gmtime_r(&before, &tm)) > 0);
    CHECK(strncmp(logged, date, strlen(date)) >= 0);
    CHECK(strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", gmtime_r(&after, &tm)) > 0);
    CHECK(strncmp(logged, date, strlen(date)) <= 0);
}

/* A trace event below its logger's level is counted but not written to the log. Each logger has its own level. */
TEST(trace, levels_silence_but_count)
{
    char path[512];
    struct io *io = begin(path, sizeof(path));
    struct trace *t = io_trace(io);

    CHECK_EQ(trace_logger_level(t, logger("server")), TRACE_INFO);
    trace_logger_set(t, logger("server"), TRACE_WARN);
    TRACE(io, server_stopped);
    trace_logger_set(t, logger("server"), TRACE_INFO);
    trace_logger_set(t, logger("network"), TRACE_FATAL);
    TRACE(io, server_stopped);
    CHECK_EQ(trace_count(t, TR_server_stopped), 2);
    CHECK_EQ(trace_count(t, TR_server_started), 0);
    CHECK_STR(trace_name(TR_server_stopped), "server_stopped");
    end(io, path);
    CHECK(strchr(logged, '\n') == logged + strlen(logged) - 1);
}

/* A log line that is too long is truncated and ends with "...". */
TEST(trace, long_lines_are_truncated)
{
    char path[512], text[5000];
    struct io *io = begin(path, sizeof(path));

    memset(text, 'x', sizeof(text) - 1);
    text[sizeof(text) - 1] = '\0';
    TRACE(io, server_stopping, text);
    end(io, path);
    size_t len = strlen(logged);
    CHECK(len <= 1025 && strcmp(logged + len - 5, "x...\n") == 0);
}

/* trace_level_find() finds every log level by its name and rejects other names. */
TEST(trace, levels_have_names)
{
    enum trace_level level;

    for (int k = TRACE_FATAL; k <= TRACE_TRACE; k++)
        CHECK(trace_level_find(SLICE(trace_level_name((enum trace_level)k)), &level) && (int)level == k);
    CHECK(!trace_level_find(SLICE("LOUD"), &level) && !trace_level_find(SLICE_NULL, &level));
}
