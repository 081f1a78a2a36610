#include "sql/common/error.h"
#include <stdarg.h>
#include <stdio.h>

/* The arguments may point into `e`. */
static void set_error(struct sql_error *e, struct slice place, const char *fmt, va_list args)
{
    struct sql_error error = {.place = place};

    vsnprintf(error.message, sizeof(error.message), fmt, args);
    *e = error;
}

bool sql_fail(struct sql_error *e, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    set_error(e, SLICE_NULL, fmt, args);
    va_end(args);
    return false;
}

bool sql_fail_at(struct sql_error *e, struct slice place, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    set_error(e, place, fmt, args);
    va_end(args);
    return false;
}

bool sql_fail_interrupted(struct sql_error *e)
{
    sql_fail(e, "the query was interrupted");
    e->interrupted = true;
    return false;
}
