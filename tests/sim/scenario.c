#include "scenario.h"
#include "io/sim_impl.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

[[noreturn]] void sim_check_failed(const char *file, int line, const char *what, const char *fmt, ...)
{
    va_list ap;

    fflush(stdout);
    fprintf(stderr, "%s:%d: check failed: %s: ", file, line, what);
    va_start(ap, fmt);
    vfprintf(stderr, fmt, ap);
    va_end(ap);
    fprintf(stderr, "\n");
    abort();
}

uint64_t sim_seed(const struct sim *s)
{
    return s->opt.seed;
}
