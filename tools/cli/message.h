/* Keeps a name from forging a line of a command's output. The names of groups, clients, users and subjects
 * may have any bytes, and another user has chosen them. So only a format or a template can end a line. A line
 * feed in an argument or in a field becomes \u000a. tool_fail(), tool_usage(), tool_warn(), rows_printf() and
 * row_print() all follow this rule. Other control characters are escaped when the output is written. */
#pragma once
#include "base/mem.h"
#include <stdarg.h>

struct tool;

/* Appends `text` to `out`, with its line feeds escaped. */
void message_add_name(struct bytes *out, struct slice text);
/* Like bytes_vprintf(), but escapes the line feeds that come from the arguments. */
void message_vprintf(struct bytes *out, const char *fmt, va_list args) __attribute__((format(printf, 2, 0)));
/* These two are for a text of several lines that weir has put together. message_warn_lines() calls tool_warn()
 * for each line that isn't empty. message_fail_lines() calls tool_fail() for the first line instead. */
void message_fail_lines(struct tool *t, struct slice lines);
void message_warn_lines(struct tool *t, struct slice lines);
