/* The budget and the findings of one piece of work on schemas. Schemas and records are hostile input, so all work pays steps, and all
 * recursion counts its depth.
 *
 * Loop:   one thread at a time. A node does this work in the pool.
 * Memory: everything lies in the arena, which has no limit of its own. schema_step() fails once it has grown beyond `bytes_max`.
 * Always: once a limit is exceeded, every later step fails, and schema_why() says which limit it was. */
#pragma once
#include "base/containers/vector.h"
#include "base/text/json_doc.h"

enum {
    SCHEMA_TEXT_MAX = 1 << 20,
    SCHEMA_DEPTH_MAX = 200,
    SCHEMA_STEPS_MAX = 10000000, /* a step takes about 100 ns at most */
    SCHEMA_BYTES_MAX = 32 << 20,
    SCHEMA_PROBLEMS_MAX = 10,
    SCHEMA_PROBLEM_LEN_MAX = 500
};

struct schema_work {
    struct arena *arena;
    uint64_t seed; /* for hash maps */
    int64_t steps_left;
    size_t bytes_max;
    int depth;
    const char *exceeded; /* NULL: no limit is. Like the problems, it may lie in the arena */
    /* Sentences for the user, without a full stop. To try an alternative, remember `n` and set it back. */
    VECTOR(const char *) problems;
};

struct schema_work schema_work_begin(struct arena *arena, uint64_t seed); /* with the limits above */
bool schema_step(struct schema_work *w, int64_t steps);                   /* false: a limit is exceeded */
/* Takes a step, and goes one level deeper. Call schema_leave() only after `true`. */
bool schema_enter(struct schema_work *w);
void schema_leave(struct schema_work *w);
/* Adds a problem, unless there are enough. Returns false. */
bool schema_fail(struct schema_work *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
const char *schema_why(struct schema_work *w); /* the exceeded limit, or else all problems in one text */

/* Parses JSON within the limits of the work. A string may contain a NUL. NULL: see schema_why(). */
const struct doc *schema_parse_json(struct schema_work *w, struct slice text);
