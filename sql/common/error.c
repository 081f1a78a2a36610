#include "sql/common/error.h"
#include "base/reason.h"

/* The new error is built aside, because an argument may be e->message. */
bool sql_fail(struct sql_error *e, const char *fmt, ...)
{
    struct sql_error error = {.place = SLICE_NULL};

    FORMAT_ARGUMENTS(error.message, fmt);
    *e = error;
    return false;
}

bool sql_fail_at(struct sql_error *e, struct slice place, const char *fmt, ...)
{
    struct sql_error error = {.place = place};

    FORMAT_ARGUMENTS(error.message, fmt);
    *e = error;
    return false;
}

bool sql_fail_interrupted(struct sql_error *e)
{
    sql_fail(e, "the query was interrupted");
    e->interrupted = true;
    return false;
}
