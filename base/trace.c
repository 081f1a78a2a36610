#include "base/trace.h"
#include "base/check.h"
#include "base/text/calendar.h"
#include "base/text/utf8.h"
#include <stdatomic.h>
#include <stdio.h>

/* The loggers, which BROKER_LOGGER settings and the rows of trace.def name. */
#define LOGGERS(X) X(root) X(server) X(log) X(network) X(metadata) X(quorum) X(request) X(config) X(audit)

enum logger {
#define LOGGER_ENUM(name) LOGGER_##name,
    LOGGERS(LOGGER_ENUM)
#undef LOGGER_ENUM
        LOGGER_COUNT,
    AS_ROOT = UINT8_MAX /* a level that means: inherit the root logger's level */
};
static_assert((int)LOGGER_root == (int)TRACE_ROOT, "the root comes first");

static const char *const logger_names[LOGGER_COUNT] = {
#define LOGGER_NAME(name) [LOGGER_##name] = #name,
    LOGGERS(LOGGER_NAME)
#undef LOGGER_NAME
};

static const int syslog_priorities[] = {
    [TRACE_FATAL] = 2, [TRACE_ERROR] = 3, [TRACE_WARN] = 4,
    [TRACE_INFO] = 6,  [TRACE_DEBUG] = 7, [TRACE_TRACE] = 7,
};

static const char *const level_names[] = {
    [TRACE_FATAL] = "FATAL", [TRACE_ERROR] = "ERROR", [TRACE_WARN] = "WARN",
    [TRACE_INFO] = "INFO",   [TRACE_DEBUG] = "DEBUG", [TRACE_TRACE] = "TRACE",
};

/* One kind of log line, as trace.def declares it. */
struct row {
    const char *name;
    enum trace_level level;
    enum logger logger;
};

static const struct row rows[TR_COUNT] = {
#define TRACE_ROW(n, lv, lg, format) [TR_##n] = {.name = #n, .level = TRACE_##lv, .logger = LOGGER_##lg},
#include "base/trace.def"
#undef TRACE_ROW
};

struct trace {
    _Atomic uint8_t levels[LOGGER_COUNT];
    _Atomic uint64_t counts[TR_COUNT];
    _Atomic(struct trace_listener *) listener;
};

enum { LINE_MAX_BYTES = 1024 };

struct trace *trace_new(struct heap *h)
{
    struct trace *t = heap_alloc(h, sizeof(*t));

    for (int i = 0; i < LOGGER_COUNT; i++)
        atomic_init(&t->levels[i], i == LOGGER_root ? (uint8_t)TRACE_INFO : AS_ROOT);
    return t;
}

void trace_drop(struct trace *t, struct heap *h)
{
    heap_free(h, t);
}

/* Writes `number` with that many digits, followed by the character `behind`. */
static char *put_digits(char *to, int number, int digits, char behind)
{
    for (int i = digits - 1; i >= 0; i--, number /= 10)
        to[i] = (char)('0' + number % 10);
    to[digits] = behind;
    return to + digits + 1;
}

/* Writes the time, the level and the logger with which a line begins, and returns their length. This avoids
 * snprintf(), which is slow: one request may need thousands of lines in the audit log. */
static size_t write_line_prefix(char *line, int64_t wall_ms, const struct row *row)
{
    const struct date date = date_of_days(wall_ms / 86400000);
    const int ms = (int)(wall_ms % 86400000);
    char *to = line;

    to = put_digits(to, date.year, 4, '-');
    to = put_digits(to, date.month, 2, '-');
    to = put_digits(to, date.day, 2, 'T');
    to = put_digits(to, ms / 3600000, 2, ':');
    to = put_digits(to, ms / 60000 % 60, 2, ':');
    to = put_digits(to, ms / 1000 % 60, 2, '.');
    to = put_digits(to, ms % 1000, 3, 'Z');
    to = stpcpy(stpcpy(to, " "), level_names[row->level]);
    to = stpcpy(stpcpy(stpcpy(to, " ["), logger_names[row->logger]), "] ");
    return (size_t)(to - line);
}

static void replace_unprintable(char *line, size_t len)
{
    size_t at = utf8_printable_len(slice_of(line, len));

    while (at < len) {
        line[at] = '?';
        at += utf8_printable_len(slice_of(line + at, len - at));
    }
}

bool trace_is_enabled(struct io *io, enum trace_id id)
{
    ASSERT(id < TR_COUNT);
    return rows[id].level <= trace_logger_level(io_trace(io), rows[id].logger);
}

void trace_count_only(struct io *io, enum trace_id id)
{
    ASSERT(id < TR_COUNT);
    atomic_fetch_add_explicit(&io_trace(io)->counts[id], 1, memory_order_relaxed);
}

/* Counts the event, and formats its line only if the log or the listener wants the line. With `always`, no
 * log level hides the line, and the line is never dropped. */
__attribute__((format(printf, 5, 0))) static void format_and_log(struct io *io, enum trace_id id, bool always,
                                                                 const char *subject, const char *format,
                                                                 va_list ap)
{
    struct trace_listener *listener = atomic_load(&io_trace(io)->listener);
    const bool is_heard = listener && listener->wants[id];
    const bool is_logged = always || trace_is_enabled(io, id);
    char line[LINE_MAX_BYTES];

    trace_count_only(io, id);
    if (!is_logged && !is_heard)
        return;

    const size_t prefix = write_line_prefix(line, io_wall_ms(io), &rows[id]);
    size_t len = prefix;
    if (subject)
        len += (size_t)snprintf(line + len, sizeof(line) - len, "%.100s: ", subject);
    len += (size_t)vsnprintf(line + len, sizeof(line) - len, format, ap);
    if (len >= sizeof(line)) {
        len = sizeof(line) - 1;
        memcpy(line + len - 3, "...", 3);
    }
    replace_unprintable(line, len); /* Names from clients may have any bytes, but an event is one line. */
    if (always)
        io_log_always(io, syslog_priorities[rows[id].level], slice_of(line, len));
    else if (is_logged)
        io_log(io, syslog_priorities[rows[id].level], slice_of(line, len));
    if (is_heard)
        listener->hear(listener, id, line + prefix);
}

void trace_emit(struct io *io, enum trace_id id, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    format_and_log(io, id, false, NULL, format, ap);
    va_end(ap);
}

void trace_about(struct io *io, enum trace_id id, const char *subject, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    format_and_log(io, id, false, subject, format, ap);
    va_end(ap);
}

void trace_always(struct io *io, enum trace_id id, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    format_and_log(io, id, true, NULL, format, ap);
    va_end(ap);
}

uint64_t trace_count(const struct trace *t, enum trace_id id)
{
    ASSERT(id < TR_COUNT);
    return atomic_load_explicit(&t->counts[id], memory_order_relaxed);
}

const char *trace_name(enum trace_id id)
{
    ASSERT(id < TR_COUNT);
    return rows[id].name;
}

enum trace_level trace_level_of(enum trace_id id)
{
    ASSERT(id < TR_COUNT);
    return rows[id].level;
}

void trace_set_listener(struct trace *t, struct trace_listener *l)
{
    atomic_store(&t->listener, l);
}

int trace_logger_count(void)
{
    return LOGGER_COUNT;
}

const char *trace_logger_name(int logger)
{
    ASSERT(logger >= 0 && logger < LOGGER_COUNT);
    return logger_names[logger];
}

enum trace_level trace_logger_level(const struct trace *t, int logger)
{
    ASSERT(logger >= 0 && logger < LOGGER_COUNT);
    uint8_t level = atomic_load_explicit(&t->levels[logger], memory_order_relaxed);

    if (level == AS_ROOT)
        level = atomic_load_explicit(&t->levels[LOGGER_root], memory_order_relaxed);
    return (enum trace_level)level;
}

void trace_logger_set(struct trace *t, int logger, enum trace_level level)
{
    ASSERT(logger >= 0 && logger < LOGGER_COUNT);
    atomic_store_explicit(&t->levels[logger], (uint8_t)level, memory_order_relaxed);
}

void trace_logger_reset(struct trace *t, int logger)
{
    ASSERT(logger > LOGGER_root && logger < LOGGER_COUNT);
    atomic_store_explicit(&t->levels[logger], AS_ROOT, memory_order_relaxed);
}

const char *trace_level_name(enum trace_level level)
{
    return level_names[level];
}

bool trace_level_find(struct slice name, enum trace_level *out)
{
    for (int i = 0; i <= TRACE_TRACE; i++) {
        if (slice_eq(name, SLICE(level_names[i]))) {
            *out = (enum trace_level)i;
            return true;
        }
    }
    return false;
}
