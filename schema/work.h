/* A struct schema_work has the budget and the error messages of one piece of work on schemas, such as parsing
 * a schema or decoding a record. Schemas and records may come from an attacker, so time, memory and recursion
 * are limited. Time is counted in "steps": all code charges its steps with schema_step(), and all recursion
 * goes through schema_enter(). A "problem" is an error message for the user.
 *
 * Loop:   one thread at a time. A node does this work in its thread pool.
 * Memory: everything is allocated from the arena, which has no limit of its own. schema_step() fails once the
 *         arena has grown beyond `bytes_max`.
 * Always: once a limit is exceeded, every later step fails, and schema_why() says which limit was
 *         exceeded. */
#pragma once
#include "base/containers/vector.h"
#include "base/text/json_doc.h"

enum {
    SCHEMA_TEXT_MAX = 1 << 20,
    SCHEMA_DEPTH_MAX = 200,
    /* The time budget of one operation on schemas, such as parsing a schema, in steps. A step stands for at
     * most about 100 ns. */
    SCHEMA_STEPS_MAX = 10000000,
    SCHEMA_BYTES_MAX = 32 << 20,
    SCHEMA_PROBLEMS_MAX = 10,
    SCHEMA_PROBLEM_LEN_MAX = 500
};

struct schema_work {
    struct arena *arena;
    uint64_t seed; /* the seed for hash maps */
    int64_t steps_left;
    size_t bytes_max;
    int depth;
    /* A message that says which limit was exceeded, or NULL if none was. Like the texts in `problems`, it may
     * be allocated from the arena. */
    const char *exceeded;
    /* The error messages for the user, each a sentence without a full stop. To try an alternative without
     * reporting its errors, save problems.n, and restore it afterwards. */
    VECTOR(const char *) problems;
};

/* Returns the budget for a new operation on schemas, with the default limits on time and memory
 * (SCHEMA_STEPS_MAX and SCHEMA_BYTES_MAX). */
struct schema_work schema_work_begin(struct arena *arena, uint64_t seed);
/* Charges `steps` units of CPU time to the operation's budget `w`. Returns false if a limit of that budget is
 * exceeded. */
bool schema_step(struct schema_work *w, int64_t steps);
/* Counts one more level of recursion, and charges one step of time to the operation's budget `w`. Returns
 * false if a limit of that budget is exceeded. Call this before each recursive call, and call schema_leave()
 * afterwards only if this has returned true. */
bool schema_enter(struct schema_work *w);
void schema_leave(struct schema_work *w);
/* Adds an error message for the user to w->problems, unless that list already has SCHEMA_PROBLEMS_MAX
 * messages. Always returns false. */
bool schema_fail(struct schema_work *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Returns why the operation on a schema has failed: the exceeded limit, or else all error messages joined
 * into one text. */
const char *schema_why(struct schema_work *w);

/* Parses JSON within the limits on time, memory and depth in `w`. A string may contain a NUL. Returns NULL
 * after an error, which schema_why() then describes. */
const struct doc *schema_parse_json(struct schema_work *w, struct slice text);
