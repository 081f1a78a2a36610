#include "schema/work.h"
#include <stdarg.h>
#include <stdio.h>

struct schema_work schema_work_begin(struct arena *arena, uint64_t seed)
{
    return (struct schema_work){.arena = arena,
                                .seed = seed,
                                .steps_left = SCHEMA_STEPS_MAX,
                                .bytes_max = arena->used + SCHEMA_BYTES_MAX};
}

bool schema_step(struct schema_work *w, int64_t steps)
{
    if (w->exceeded)
        return false;
    w->steps_left -= steps;
    if (w->steps_left < 0)
        w->exceeded = "it takes too many steps to process";
    else if (w->arena->used > w->bytes_max)
        w->exceeded = "it takes too much memory to process";
    return !w->exceeded;
}

bool schema_enter(struct schema_work *w)
{
    if (w->depth >= SCHEMA_DEPTH_MAX && !w->exceeded)
        w->exceeded = "it is nested too deeply";
    if (!schema_step(w, 1))
        return false;
    w->depth++;
    return true;
}

void schema_leave(struct schema_work *w)
{
    w->depth--;
}

bool schema_fail(struct schema_work *w, const char *fmt, ...)
{
    char text[SCHEMA_PROBLEM_LEN_MAX];
    va_list args;

    if (w->problems.n >= SCHEMA_PROBLEMS_MAX || w->exceeded)
        return false;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    *vector_add(w->arena, &w->problems) = arena_str(w->arena, SLICE(text));
    return false;
}

const char *schema_why(struct schema_work *w)
{
    const char *all = "";

    for (int i = 0; i < w->problems.n; i++)
        all = arena_printf(w->arena, "%s%s%s", all, i > 0 ? "; " : "", w->problems.v[i]);
    return w->exceeded ? w->exceeded : all;
}
