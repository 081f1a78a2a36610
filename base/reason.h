/* Records why something failed, as a sentence for the operator or for a client:
 *
 *     if (port > 65535)
 *         return fail_because(why, why_size, "%d is no port", port);
 *     if (err)
 *         return error_because(err, why, why_size, "can't read %s: %s", path, err_text(err));
 *
 * The caller owns the buffer and chooses its size. A reason that is too long is cut, and always ends with a
 * NUL. Unlike with snprintf(), an argument may be the buffer itself, so a caller can add to the reason that a
 * callee has left there. Any thread may call these functions, and they allocate nothing. */
#pragma once
#include "base/err.h"
#include <stdarg.h>
#include <stddef.h>

enum { WHY_BYTES_MAX = 8192 }; /* No more bytes of a buffer are used, however large the buffer is. */

/* Formats the reason into `why`, and returns false. */
bool fail_because(char *why, size_t why_size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Formats the reason into `why`, and returns `err`. */
enum err error_because(enum err err, char *why, size_t why_size, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void reason_vformat(char *why, size_t why_size, const char *format, va_list arguments)
    __attribute__((format(printf, 3, 0)));

/* Formats the `...` of the surrounding function into an array of char. `format` is that function's last named
 * parameter. This is for a function that does more than record a reason, such as setting a status. */
#define FORMAT_ARGUMENTS(array, format)                                                                      \
    do {                                                                                                     \
        static_assert(sizeof(array) > sizeof(char *) && sizeof(array) <= WHY_BYTES_MAX, "needs an array");   \
        va_list arguments_;                                                                                  \
        va_start(arguments_, format);                                                                        \
        reason_vformat(array, sizeof(array), format, arguments_);                                            \
        va_end(arguments_);                                                                                  \
    } while (0)

/* Replaces each byte that isn't printable ASCII by '?'. Call this if the reason quotes a client or a server,
 * whose text could otherwise forge a log line or control a terminal. */
void reason_make_printable(char *why);
