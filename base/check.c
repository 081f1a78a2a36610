#include "base/check.h"
#include <stdio.h>
#include <stdlib.h>

/* Writes to stderr without io.h, because nothing else can be trusted any more. */
[[noreturn]] void check_failed(const char *file, int line, const char *what)
{
    fprintf(stderr, "%s:%d: assertion failed: %s\n", file, line, what);
    abort();
}
