#include "schema/work.h"
#include "base/reason.h"

enum { STEPS_PER_JSON_VALUE = 8, JSON_BYTES_PER_STEP = 4 };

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

    if (w->problems.n >= SCHEMA_PROBLEMS_MAX || w->exceeded)
        return false;
    FORMAT_ARGUMENTS(text, fmt);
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

const struct doc *schema_parse_json(struct schema_work *w, struct slice text)
{
    if (!schema_step(w, (int64_t)(text.len / JSON_BYTES_PER_STEP)))
        return NULL;

    /* The parser may have as many values as fit into the memory that is left. 0 would mean its default. */
    const size_t values_max = max((w->bytes_max - w->arena->used) / DOC_VALUE_BYTES, (size_t)1);
    const struct doc_options options = {
        .depth_max = SCHEMA_DEPTH_MAX, .values_max = values_max, .allows_nul = true};
    struct doc_outcome outcome;
    const struct doc *root = doc_parse(w->arena, text, &options, &outcome);

    if (!schema_step(w, (int64_t)outcome.n_values * STEPS_PER_JSON_VALUE))
        return NULL;
    if (root)
        return root;
    if (outcome.is_limit)
        schema_fail(w, "%s", outcome.why);
    else if (text.len > 0 && memchr(text.p, '\n', text.len))
        schema_fail(w, "line %d isn't valid JSON: %s", outcome.line, outcome.why);
    else /* a text of one line may be any line of the user's input, so it gets no number */
        schema_fail(w, "it isn't valid JSON: %s", outcome.why);
    return NULL;
}
