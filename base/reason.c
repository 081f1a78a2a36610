#include "base/reason.h"
#include "base/words.h"
#include <stdio.h>
#include <string.h>

void reason_vformat(char *why, size_t why_size, const char *format, va_list arguments)
{
    char text[WHY_BYTES_MAX]; /* An argument may point into `why`, which vsnprintf() doesn't allow. */

    if (why_size == 0)
        return;
    text[0] = '\0'; /* in case vsnprintf() fails */
    vsnprintf(text, min(why_size, sizeof(text)), format, arguments);
    memcpy(why, text, strlen(text) + 1);
}

bool fail_because(char *why, size_t why_size, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    reason_vformat(why, why_size, format, arguments);
    va_end(arguments);
    return false;
}

enum err error_because(enum err err, char *why, size_t why_size, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    reason_vformat(why, why_size, format, arguments);
    va_end(arguments);
    return err;
}

void reason_make_printable(char *why)
{
    for (char *c = why; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
}
