/* The program's diagnostic log. Each kind of log line is an "event", and is declared by one row of trace.def:
 * TRACE_ROW(name, LEVEL, logger, "format"). TRACE(io, name, …) logs an event, and the compiler checks the
 * arguments against the row's format. A line looks like `2026-11-21T10:15:02.123Z INFO [log] text`. Bytes
 * that aren't printable (utf8.h) become question marks.
 *
 * As in Kafka, a config of the resource type BROKER_LOGGER changes the level of the logger with that name. A
 * logger without a level of its own has the level of the logger `root`. Each event also has a counter, which
 * counts even if the logger's level hides the line.
 *
 * Loop: any thread. Lines go to io_log(), which never waits, and drops and counts lines if the output is too
 *       slow. */
#pragma once
#include "base/io.h"
#include <inttypes.h>
#include <stdarg.h>

enum trace_level { TRACE_FATAL, TRACE_ERROR, TRACE_WARN, TRACE_INFO, TRACE_DEBUG, TRACE_TRACE };

enum trace_id {
#define TRACE_ROW(name, level, logger, format) TR_##name,
#include "base/trace.def"
#undef TRACE_ROW
    TR_COUNT
};

#define TRACE_ROW(name, level, logger, format)                                                               \
    static const char TR_FORMAT_##name[] __attribute__((unused)) = format;
#include "base/trace.def"
#undef TRACE_ROW

#define TRACE(io, name, ...) trace_emit(io, TR_##name, TR_FORMAT_##name, ##__VA_ARGS__)

struct trace; /* A node's log levels, and its counters of logged events. io_trace() returns this struct. */
struct trace *trace_new(struct heap *h);
void trace_drop(struct trace *t, struct heap *h);
void trace_emit(struct io *io, enum trace_id id, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Like trace_emit(), but the line's text begins with `subject` and a colon. */
void trace_about(struct io *io, enum trace_id id, const char *subject, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Like TRACE(), but no log level hides this line, and the line isn't dropped when the output is slow. See
 * io_log_always(). */
#define TRACE_ALWAYS(io, name, ...) trace_always(io, TR_##name, TR_FORMAT_##name, ##__VA_ARGS__)
void trace_always(struct io *io, enum trace_id id, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Counts one occurrence of this kind of log line (`id`), without writing the line. */
void trace_count_only(struct io *io, enum trace_id id);
/* Returns true if the current log levels let this kind of log line (`id`) be written. Check this before you
 * compute something costly for the line. */
bool trace_is_enabled(struct io *io, enum trace_id id);
uint64_t trace_count(const struct trace *t, enum trace_id id);
const char *trace_name(enum trace_id id);
enum trace_level trace_level_of(enum trace_id id);

/* A listener gets the text of each log line whose event is set in `wants`, whatever the log levels are.
 * hear() runs on the thread that logs the line. */
struct trace_listener {
    bool wants[TR_COUNT];
    void (*hear)(struct trace_listener *l, enum trace_id id, const char *text);
};
/* Sets the one listener for log lines, or removes the listener if `l` is NULL. No other thread may log while
 * the listener is removed. */
void trace_set_listener(struct trace *t, struct trace_listener *l);

/* The index of the logger `root`. No log line belongs to this logger, which only supplies the default level
 * for the other loggers. */
enum { TRACE_ROOT = 0 };
int trace_logger_count(void);
const char *trace_logger_name(int logger);
enum trace_level trace_logger_level(const struct trace *t, int logger);
void trace_logger_set(struct trace *t, int logger, enum trace_level level);
/* Removes the logger's own level, so that the logger inherits the level of the logger `root` again. */
void trace_logger_reset(struct trace *t, int logger);
const char *trace_level_name(enum trace_level level); /* Returns FATAL, ERROR, WARN, INFO, DEBUG or TRACE. */
bool trace_level_find(struct slice name, enum trace_level *out);
